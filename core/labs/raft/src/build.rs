//! Builds a Raft cluster from a scenario: initial replicas, clients and nodes that join later.

use super::bugs::Bug;
use super::reach::{ClientConfig, Start};
use super::read_mode::ReadMode;
use super::replica::ReplicaConfig;
use super::spec::{Founding, reading};
use super::words::READINGS;
use super::{Config, Message, Process, Request, Spec, fact, forgery, order, stale, words};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::text::{Chapter, Entry};
use shardlab_base::{NodeId, Role, Span};
use shardlab_placement::Strategy;
use shardlab_raft::config::Flaw;
use shardlab_raft::{self as raft, Membership};
use shardlab_runtime::lab::Deeds;
use shardlab_runtime::lab::setup::{Builder, Change, Head, Newcomer, Operation, Setup};
use shardlab_runtime::lab::{Bug as AnyBug, Forgery, Order, Past, Site, Step, Wish};
use shardlab_runtime::lab::{Capabilities, LabInfo};
use shardlab_sim::Power;
use shardlab_storage::Item;

const FURNITURE_MAX: usize = 100_000;
/// Time allowed for readmitting a replica that lost its disk, absent other faults.
const READMITTED: Span = Span::seconds(8);

/// Cluster-wide settings needed to configure replicas that join later.
#[derive(Clone, Debug)]
pub struct Built {
    pub founders: Rc<[NodeId]>,
    /// The state of every replica before the first log entry.
    pub preloaded: Rc<[Item]>,
}

pub(crate) const INFO: LabInfo = LabInfo {
    statements: words::STATEMENTS,
    options: words::OPTIONS,
    negatable_options: words::WITHOUT,
    operation_metrics: words::OF_OPERATIONS,
    duration_metrics: words::TIMES,
    events: words::EVENTS,
    examples: words::EXAMPLES,
    invariants: words::LAWS,
    combined_invariant: "agreement",
    metrics: words::METRICS,
    votes: true,
    suggested_expectation: words::CLAIM,
    holds_keys: true,
    has_clients: true,
    operation_modes: READINGS,
    commands: words::ORDERS,
    read_modes: READINGS,
    faults: &["transfer", "members", "snapshot", "campaign"],
    ..LabInfo::DEFAULT
};

impl Capabilities for Spec {
    fn flaw(&self, bugs: &[AnyBug]) -> Option<&'static str> {
        let shown = bugs.iter().any(|bug| bug.get::<Process>() == Some(Bug::LongLease));
        (self.leases_too_long() && !shown).then(|| Flaw::LeaseLong.words())
    }

    fn word(&self, _: &Head) -> &'static str {
        "raft"
    }

    fn nodes(&self, head: &Head) -> u32 {
        head.nodes + self.learners
    }

    fn bears(&self, head: &Head) -> Option<u32> {
        Some(head.nodes.saturating_sub(1) / 2)
    }

    fn heals(&self) -> Option<Span> {
        Some(READMITTED)
    }

    fn elects(&self) -> bool {
        true
    }

    fn reads_wall(&self, _: &Head, _: Deeds) -> bool {
        false
    }
}

impl Setup for Spec {
    type Built = Built;
    type Process = Process;
    type Way = ReadMode;
    type Own = order::Own;

    fn read(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)> {
        // Every replica holds every key.
        let (mut spec, mut head) = (Self::default(), Head::of(Strategy::ring(128)));
        head.options(reader, |reader, head| spec.option(reader, &mut head.nodes))?;
        spec.check(reader)?;
        head.replicas = head.nodes;
        Ok((spec, head))
    }

    fn way(reader: &mut Reader<'_, '_>) -> Read<ReadMode> {
        reading(reader)
    }

    fn read_order(word: &str, reader: &mut Reader<'_, '_>) -> Read<(Vec<String>, order::Own)> {
        order::read(word, reader)
    }

    fn obey(
        own: &order::Own,
        _: &mut Self::Built,
        site: Site<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        order::obey(own, site, node)
    }

    fn names(own: &order::Own) -> (Vec<&str>, bool) {
        order::names(own)
    }

    fn restores(
        own: &order::Own,
        head: &Head,
        stand_for: &dyn Fn(&str) -> Vec<String>,
    ) -> Option<bool> {
        order::restores(own, head, stand_for)
    }

    fn strained(
        &self,
        clocks: (i32, i32),
        ways: &mut dyn Iterator<Item = ReadMode>,
    ) -> Option<String> {
        let leases = ways.chain([self.reading]).any(|way| way == ReadMode::Lease);
        self.outlived(clocks).filter(|_| leases)
    }

    fn chapters() -> Vec<Chapter> {
        let read = |(word, _)| {
            let bound = if word == "within" { " 500ms" } else { "" };
            format!("at 1s    c1: get x by {word}{bound}")
        };
        let option = |(word, meaning): Entry| {
            let said = meaning.rsplit(": ").next().unwrap_or_default();
            let said = said.split(',').next().unwrap_or_default();
            match word {
                "nodes" => format!("raft     {said}"),
                _ => format!("raft     5 nodes, {said}"),
            }
        };
        Vec::from([
            Chapter::new("Ways to read", READINGS, read),
            Chapter::new("A replicated store", words::OPTIONS, option),
        ])
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> Built {
        let voters = builder.cluster().head.nodes;
        let all: Vec<NodeId> = (1..=voters + self.learners)
            .map(|number| builder.enroll(&format!("n{number}"), Role::Replica))
            .collect();
        let founders: Vec<NodeId> = all.iter().copied().take(voters as usize).collect();
        let mut members = Membership::of(founders.clone());
        members.learners = all.iter().copied().filter(|node| !members.votes(*node)).collect();
        let preloaded = builder.items(FURNITURE_MAX).into();
        let built = Built { founders: founders.into(), preloaded };
        let config = config(self, &built, members, None, builder);
        for node in all {
            builder.install(node, Config::Replica(config.clone()));
        }
        built
    }

    fn in_line(process: &Process) -> u64 {
        if let Process::Client(client) = process { client.in_line() } else { 0 }
    }

    fn desk(built: &Built) -> NodeId {
        built.founders.first().copied().unwrap_or(NodeId::WORLD)
    }

    fn preloaded(config: &Config) -> Option<Vec<Item>> {
        match config {
            Config::Replica(config) => Some(config.preloaded.to_vec()),
            Config::Client(_) => None,
        }
    }

    fn change(&self, built: &Built, change: &Change, builder: &mut Builder<'_, Process>) {
        match change {
            Change::Join(newcomer) => join(self, built, newcomer, builder),
            // There is no placement map to change. Leave requests go to the replica itself.
            Change::Leave(_)
            | Change::Weight(..)
            | Change::Split(_)
            | Change::Merge(_)
            | Change::Move(..) => {}
        }
    }

    fn client(&self, _: &str, _: &Built, builder: &Builder<'_, Process>) -> Option<Config> {
        let replicas = builder.of_role(Role::Replica).into();
        let start = Start { replicas, reading: self.reading };
        let config = ClientConfig::new(builder.cluster().head.timeout, start);
        Some(Config::Client(Rc::new(config)))
    }

    fn order(order: &Order) -> Option<Request> {
        Some(match order {
            Order::Leave => Request::Leave,
            Order::Work(work) => Request::Work(work.clone()),
            // Weights have no effect under full replication.
            Order::Weight(_) => return None,
        })
    }

    fn operate(operation: &Operation) -> Option<Request> {
        let request = match operation {
            Operation::Get(key) => Request::Get(key.clone()),
            Operation::Put(key, value) => Request::Put(key.clone(), value.clone()),
            Operation::Call(ops, None) => Request::Call(ops.clone(), None),
            Operation::Call(ops, Some(way)) => {
                Request::Call(ops.clone(), Some(*way.get::<Process>()?))
            }
        };
        Some(request)
    }

    fn leads(process: &Process) -> Option<u32> {
        let Process::Replica(replica) = process else { return None };
        let node = replica.raft();
        (node.role() == raft::Role::Leader).then(|| node.term().0)
    }

    fn waits(site: Site<'_, Process>, _: &Built, wish: &Wish) -> Option<String> {
        fact::waits(site, wish)
    }

    fn story_of(past: Past<'_>, seq: u32) -> Vec<Step> {
        stale::read(past, seq)
    }

    fn forge(message: &Message, forgery: &Forgery) -> Option<Message> {
        forgery::forge(message, forgery)
    }
}

fn config(
    spec: &Spec,
    built: &Built,
    members: Membership,
    joins: Option<bool>,
    builder: &Builder<'_, Process>,
) -> Rc<ReplicaConfig> {
    let bugs: Vec<_> = builder.bugs().collect();
    let (founders, preloaded) = (built.founders.clone(), built.preloaded.clone());
    Rc::new(spec.build(Founding { founders, members, preloaded, joins }, &bugs))
}

/// Starts a new node that requests membership, or restarts the existing node of that name.
fn join(spec: &Spec, built: &Built, newcomer: &Newcomer, builder: &mut Builder<'_, Process>) {
    if let Some(node) = builder.find(&newcomer.short) {
        if builder.world().power(node) == Power::Down {
            builder.start(node);
        }
        return;
    }
    let node = builder.enroll(&newcomer.short, Role::Replica);
    let config = config(spec, built, Membership::default(), Some(newcomer.votes), builder);
    builder.install(node, Config::Replica(config));
    builder.start(node);
}
