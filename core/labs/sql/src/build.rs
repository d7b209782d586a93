//! Parses a `sql` declaration and builds its gateway and shards.

use super::bugs::Bug;
use super::client::Clients;
use super::machine::{Config, Setting};
use super::order::{self, Deed};
use super::{Process, Request, Spec, words};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::{NodeId, Role, Span};
use shardlab_placement::Strategy;
use shardlab_runtime::lab::Deeds;
use shardlab_runtime::lab::Site;
use shardlab_runtime::lab::setup::{Builder, Head, NoWay, Setup};
use shardlab_runtime::lab::{Capabilities, LabInfo};
use shardlab_sim::WorkChange;

/// The state of a cluster outside its nodes: the gateway's address and its clients.
#[derive(Clone, Debug)]
pub struct Door {
    gateway: NodeId,
    clients: Clients,
}

pub(crate) const INFO: LabInfo = LabInfo {
    statements: words::STATEMENTS,
    options: words::OPTIONS,
    invariants: words::LAWS,
    duration_metrics: words::TIMES,
    events: words::EVENTS,
    examples: words::EXAMPLES,
    metrics: words::METRICS,
    suggested_expectation: words::CLAIM,
    commands: words::ORDERS,
    plural: "gateways",
    max_clusters: 8,
    holds_keys: false,
    has_clients: false,
    traffic_hint: Some("YCSB and TPC-C run on SQL by: cargo lab workload ycsb-a"),
    grows: false,
    named_nodes: &["gateway"],
    ..LabInfo::DEFAULT
};

impl Capabilities for Spec {
    /// Clients can send statements at any time, so faults always matter.
    fn is_busy(&self) -> bool {
        true
    }

    /// The lab is queried interactively rather than benchmarked.
    fn is_measured(&self, _: bool) -> bool {
        false
    }

    fn counts(&self, word: &str) -> bool {
        words::OF_CLIENTS.contains(&word)
    }

    fn word(&self, _: &Head) -> &'static str {
        "sql"
    }

    fn nodes(&self, head: &Head) -> u32 {
        head.nodes * self.replicas
    }

    fn bears(&self, _: &Head) -> Option<u32> {
        Some(0)
    }

    fn reads_wall(&self, _: &Head, _: Deeds) -> bool {
        false
    }
}

impl Setup for Spec {
    type Built = Door;
    type Process = Process;
    type Way = NoWay;
    type Own = Deed;

    fn read(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)> {
        let mut spec = Self::default();
        let timeout = (Span::seconds(1), Span::seconds(1));
        // The SQL engine places rows itself, so the strategy is unused.
        let mut head = Head { nodes: 4, timeout, ..Head::of(Strategy::Directory) };
        while reader.peek().is_some() {
            spec.option(reader, &mut head)?;
            if !reader.accept(",") {
                break;
            }
        }
        if spec.hedge.is_some() && spec.replicas == 1 {
            let such = "A question can only go to another replica if there is one: 2 replicas.";
            return reader.refuse(String::from(such));
        }
        Ok((spec, head))
    }

    fn read_order(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Vec<String>, Deed)> {
        Ok((Vec::new(), order::read(reader)?))
    }

    fn doer(deed: &Deed) -> Option<&str> {
        Some(&deed.person)
    }

    fn give(deed: &mut Deed, who: &str) {
        deed.person = who.into();
    }

    fn obey(
        deed: &Deed,
        built: &mut Door,
        site: Site<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        let is_gateway = matches!(site.config(node), Some(Config::Gateway(_)));
        is_gateway.then(|| Request::Run(deed.clone(), built.clients.send(deed)))
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> Door {
        let Head { nodes, timeout, .. } = builder.cluster().head;
        let own: Vec<Bug> = builder.bugs().collect();
        let gateway = builder.enroll("gateway", Role::Controller);
        let shards: Vec<NodeId> = (1..=nodes * self.replicas)
            .map(|at| builder.enroll(&format!("n{at}"), Role::Storage))
            .collect();
        let watch = builder.watch();
        let setting = Setting {
            watch,
            nodes: shards.as_slice().into(),
            replicas: self.replicas,
            hedge: self.hedge,
            timeout: timeout.0,
            partial: self.partial,
            hides: own.contains(&Bug::PartialAnswers),
        };
        builder.install(gateway, Config::Gateway(Rc::new(setting)));
        let early = own.contains(&Bug::EarlyConfirm);
        let config = Config::Shard { early, stops: self.replicas > 1, watch };
        shards.iter().for_each(|shard| builder.install(*shard, config.clone()));
        let world = builder.world();
        for node in core::iter::once(gateway).chain(shards) {
            // A service time set by the scenario takes precedence.
            if world.load(node).is_none() {
                let entry = Some(self.row);
                world.preset_work(node, WorkChange { entry, ..WorkChange::default() });
            }
        }
        Door { gateway, clients: Clients::default() }
    }

    fn desk(built: &Door) -> NodeId {
        built.gateway
    }
}
