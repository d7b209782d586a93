//! Builds a bank cluster (shards, coordinator, oracle and clients) from a scenario.

use super::books::Books;
use super::bugs::Bug;
use super::clients;
use super::clock::Clock;
use super::escrow::STOCK;
use super::law::Laws;
use super::machine::Config;
use super::measure::Measures;
use super::order::{self, Deed};
use super::setting::Setting;
use super::spec::{NO_MOVES, PROTOCOLS, Protocol};
use super::{Process, Request, Spec, words};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::many;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::text::{Chapter, Entry};
use shardlab_base::{NodeId, Role};
use shardlab_placement::Strategy;
use shardlab_runtime::lab::Site;
use shardlab_runtime::lab::setup::{Builder, Deeds, Head, NoWay, Setup};
use shardlab_runtime::lab::{Capabilities, LabInfo};
use shardlab_sim::Fault;

/// The node that represents the cluster: the dedicated coordinator, or else the first shard.
#[derive(Clone, Copy, Debug)]
pub struct Desk(NodeId);

impl Spec {
    /// Registers the remaining replicas and returns the Raft groups; empty without replication.
    fn enroll_replicas(
        &self,
        firsts: &[NodeId],
        builder: &mut Builder<'_, Process>,
    ) -> Vec<Vec<NodeId>> {
        let (mut groups, mut number) = (Vec::new(), self.shards);
        for (place, first) in (0..).zip(firsts).filter(|_| self.replicas > 1) {
            let role = if place < self.shards { Role::Storage } else { Role::Controller };
            let mut group = Vec::from([*first]);
            for _ in 1..self.replicas {
                number += 1;
                group.push(builder.enroll(&format!("n{number}"), role));
            }
            groups.push(group);
        }
        groups
    }

    /// Initial balances of the node at `index`. Shards have the lowest indexes.
    fn opening(&self, place: u32, stock: i64) -> Books {
        let shards = i64::from(self.shards);
        let share = match self.protocol.has_shares() {
            true => Some(stock / shards + i64::from(i64::from(place) < stock % shards)),
            false => (place == 0).then_some(stock),
        };
        let own = (1..self.accounts).filter(|account| account % self.shards == place);
        let own = own.map(|account| (account, self.balance));
        Books::opened(share.map(|share| (STOCK, share)).into_iter().chain(own))
    }

    /// Installs all replicas in node ID order.
    fn install(
        &self,
        firsts: &[NodeId],
        setting: &Rc<Setting>,
        builder: &mut Builder<'_, Process>,
    ) {
        let others = (0..).zip(&setting.groups);
        let others = others.flat_map(|(place, it)| it[1..].iter().map(move |node| (place, node)));
        for (place, node) in (0..).zip(firsts).chain(others) {
            let books = self.opening(place, setting.stock);
            if self.replicas > 1 {
                builder.install(*node, Config::Member(setting.clone(), Rc::new(books)));
                builder.preload(*node, |disk| disk.log = Some(Box::default()));
            } else {
                builder.install(*node, Config::Node(setting.clone()));
                builder.preload(*node, |disk| disk.books = books);
            }
        }
    }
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
    plural: "banks",
    max_clusters: 12,
    holds_keys: false,
    has_clients: false,
    grows: false,
    named_nodes: &["coordinator", "oracle", "c"],
    ..LabInfo::DEFAULT
};

impl Capabilities for Spec {
    fn elects(&self) -> bool {
        self.replicas > 1
    }

    fn reads_wall(&self, _: &Head, _: Deeds) -> bool {
        self.clock != Clock::Oracle
    }

    fn is_busy(&self) -> bool {
        true
    }

    /// A single bank with only scripted transfers is a demonstration, not a benchmark.
    fn is_measured(&self, is_alone: bool) -> bool {
        self.clients > 0 || !is_alone
    }

    fn counts(&self, word: &str) -> bool {
        words::OF_CLIENTS.contains(&word)
    }

    fn word(&self, _: &Head) -> &'static str {
        "transfers"
    }

    fn bears(&self, _: &Head) -> Option<u32> {
        Some(0)
    }
}

impl Setup for Spec {
    type Built = Desk;
    type Process = Process;
    type Way = NoWay;
    type Own = Deed;

    fn read(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)> {
        let (mut spec, mut head) = (Self::default(), Head::of(Strategy::Directory));
        while reader.peek().is_some() {
            spec.option(reader, &mut head)?;
            if !reader.accept(",") {
                break;
            }
        }
        if let Some(why) = spec.clash(&head) {
            return reader.refuse(String::from(why));
        }
        head.nodes = spec.numbered();
        Ok((spec, head))
    }

    fn read_order(word: &str, reader: &mut Reader<'_, '_>) -> Read<(Vec<String>, Deed)> {
        order::read(word, reader)
    }

    fn obey(
        deed: &Deed,
        _: &mut Self::Built,
        site: Site<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        deed.request(matches!(site.config(node)?, Config::Clients(_)))
    }

    fn lacks(&self, deed: &Deed) -> Option<String> {
        let last = match deed {
            Deed::Pay(legs)
                if self.protocol.has_shares()
                    && !matches!(**legs, [from, _] if from.account == STOCK) =>
            {
                return Some(String::from(
                    "Without coordination only account 1 pays, to one other.",
                ));
            }
            Deed::Pay(legs) => legs.iter().map(|leg| leg.account + 1).max()?,
            Deed::Relocate(..) if self.protocol != Protocol::TwoPhase => {
                return Some(String::from(NO_MOVES));
            }
            Deed::Relocate(_, to) if u32::from(*to) >= self.shards => {
                return Some(format!("The shards are n1 to n{}.", self.shards));
            }
            Deed::Relocate(account, _) => account + 1,
            Deed::Resolve(_) | Deed::Audit => return None,
        };
        let there = many(self.accounts as usize, "account");
        (last > self.accounts).then(|| format!("There is no account {last}: {there} in all."))
    }

    fn harmed(counts: &mut Measures, site: &Site<'_, Process>, node: NodeId, fault: Fault) {
        // For a Raft group, the next leader's takeover event reports the locks instead.
        if let (Fault::Crashed | Fault::Halted, Some(Config::Node(_)), Some(disk)) =
            (fault, site.config(node), site.durable(node))
        {
            let promised: Vec<_> = disk.books.promises.keys().copied().collect();
            counts.fell(node, &promised, site.now());
        }
    }

    fn survey(counts: &mut Measures, laws: &Laws, site: &Site<'_, Process>) {
        counts.survey(laws.lost(), site);
    }

    fn chapters() -> Vec<Chapter> {
        let entries: Vec<Entry> = PROTOCOLS.iter().map(|(_, entry)| *entry).collect();
        let mut options = words::OPTIONS.to_vec();
        options.retain(|option| entries.iter().all(|it| it.0 != option.0));
        Vec::from([
            Chapter::new("How money is moved across shards", &entries, |(word, _)| {
                format!("transfers a: 3 shards, 12 accounts, 4 clients, {word}")
            }),
            Chapter::new("Options of transfers", &options, |entry| {
                format!("transfers {}", Chapter::example(entry))
            }),
        ])
    }

    fn leads(process: &Process) -> Option<u32> {
        let Process::Member(member) = process else { return None };
        member.leads.as_ref().map(|_| 1)
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> Desk {
        let (nodes, timeout) = (self.shards, builder.cluster().head.timeout);
        let bugs = builder.bugs().collect::<Vec<Bug>>();
        let shards: Vec<NodeId> =
            (1..=nodes).map(|at| builder.enroll(&format!("n{at}"), Role::Storage)).collect();
        let mut others = Vec::new();
        let mut also = |is_there: bool, name: &str, builder: &mut Builder<'_, Process>| {
            is_there.then(|| {
                let node = builder.enroll(name, Role::Controller);
                others.push(node);
                node
            })
        };
        let coordinator = also(self.has_coordinator(), "coordinator", builder);
        let oracle = also(self.has_oracle(), "oracle", builder);
        let firsts: Vec<NodeId> = shards.iter().chain(&others).copied().collect();
        let groups = self.enroll_replicas(&firsts, builder);
        let stock = self.stock.unwrap_or(self.balance);
        let clients = builder.enroll("c", Role::Client);
        let setting = Rc::new(Setting {
            protocol: self.protocol,
            shards: shards.as_slice().into(),
            oracle,
            clock: self.clock,
            locking: self.locking,
            groups,
            clients,
            stock,
            total: i64::from(self.accounts - 1) * self.balance + stock,
            timeout: timeout.0,
            bugs: bugs.into(),
        });
        self.install(&firsts, &setting, builder);
        let config = clients::Config {
            setting,
            coordinator: coordinator.or(self.at_client.then_some(clients)),
            clients: self.clients,
            movers: self.movers,
            auditors: self.auditors,
            stamper: oracle.or(coordinator).filter(|_| self.snapshots),
            from_stock: self.stock.is_some() || self.protocol.has_shares(),
            accounts: self.accounts,
            across: self.across,
            deadline: timeout.1,
            until: self.until,
        };
        builder.install(clients, Config::Clients(Rc::new(config)));
        Desk(coordinator.unwrap_or(shards[0]))
    }

    fn desk(built: &Desk) -> NodeId {
        built.0
    }
}
