//! Parses a `database` declaration and builds its nodes.

use super::bugs::{self, Bug};
use super::clients;
use super::level::Book;
use super::machine::{Config, Held, Setting};
use super::measure::Measures;
use super::replica;
use super::step::{self, Deed, Step};
use super::{Process, Request, Spec, level, load, words};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_base::text::{Chapter, Entry};
use shardlab_base::{NodeId, Role, Span};
use shardlab_placement::Strategy;
use shardlab_raft::{self as raft, Membership, Role as RaftRole};
use shardlab_runtime::lab::Site;
use shardlab_runtime::lab::setup::{Builder, Deeds, Head, NoWay, Setup};
use shardlab_runtime::lab::{Capabilities, LabInfo};
use shardlab_sim::Fault;

pub(crate) const INFO: LabInfo = LabInfo {
    statements: words::STATEMENTS,
    options: words::OPTIONS,
    invariants: words::LAWS,
    events: words::EVENTS,
    examples: words::EXAMPLES,
    metrics: words::METRICS,
    suggested_expectation: words::CLAIM,
    commands: words::ORDERS,
    plural: "databases",
    max_clusters: 16,
    holds_keys: false,
    has_clients: false,
    grows: false,
    ..LabInfo::DEFAULT
};

impl Capabilities for Spec {
    fn elects(&self) -> bool {
        self.replicas > 1
    }

    fn reads_wall(&self, _: &Head, _: Deeds) -> bool {
        self.hybrid
    }

    fn things(&self) -> Vec<&str> {
        self.rows.iter().map(|(name, _)| &**name).collect()
    }

    fn is_busy(&self) -> bool {
        self.load.is_some()
    }

    fn counts(&self, word: &str) -> bool {
        self.load.is_some() && words::OF_CLIENTS.contains(&word)
    }

    fn word(&self, _: &Head) -> &'static str {
        "database"
    }

    fn bears(&self, _: &Head) -> Option<u32> {
        Some(self.replicas.saturating_sub(1) / 2)
    }
}

impl Setup for Spec {
    type Built = NodeId;
    type Process = Process;
    type Way = NoWay;
    type Own = Deed;

    fn harmed(counts: &mut Measures, site: &Site<'_, Process>, node: NodeId, fault: Fault) {
        if matches!(fault, Fault::Crashed | Fault::Halted | Fault::Wiped) {
            counts.fell(node);
        }
        let is_empty = |held: &Held| held.rows.is_empty() && held.log.log.last().index.0 == 0;
        if fault == Fault::Wiped && site.nodes().filter_map(|it| site.durable(it)).all(is_empty) {
            counts.lose_all();
        }
    }

    fn read(_: &str, reader: &mut Reader<'_, '_>) -> Read<(Self, Head)> {
        let mut spec = Self::default();
        while reader.peek().is_some() {
            spec.option(reader)?;
            if !reader.accept(",") {
                break;
            }
        }
        if spec.load.is_some() && spec.rows.is_empty() {
            return reader
                .refuse(String::from("On which rows do the clients work? Such as: 100 rows = 10"));
        }
        // The database is not sharded, so the strategy is unused.
        Ok((spec.clone(), Head { nodes: spec.replicas, ..Head::of(Strategy::Directory) }))
    }

    fn read_order(word: &str, reader: &mut Reader<'_, '_>) -> Read<(Vec<String>, Deed)> {
        let step = step::read(word, reader)?;
        Ok((Vec::new(), Deed { session: Arc::default(), step }))
    }

    fn doer(deed: &Deed) -> Option<&str> {
        Some(&deed.session)
    }

    fn give(deed: &mut Deed, who: &str) {
        deed.session = who.into();
    }

    fn made(deed: &Deed) -> Vec<&str> {
        match &deed.step {
            Step::Insert(name, _) => Vec::from([&**name]),
            _ => Vec::new(),
        }
    }

    fn obey(
        deed: &Deed,
        _: &mut Self::Built,
        site: Site<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        let config = site.config(node);
        let sits = matches!(config, Some(Config::Database(_) | Config::Terminals(_)));
        sits.then(|| Request::Do(deed.clone()))
    }

    fn next(behind: &[&str]) -> Vec<Entry> {
        let levels = || level::WORDS.to_vec();
        let books = || level::BOOKS.iter().map(|(_, entry)| *entry).collect();
        let like = ("like", "whose rules hold: like mysql repeatable-read");
        match behind {
            [] => levels().into_iter().chain([like]).collect(),
            [name] if name.ends_with(':') => levels().into_iter().chain([like]).collect(),
            [.., "like"] => books(),
            [.., "like", _] => levels(),
            [.., "clients"] => load::DEALS.to_vec(),
            _ => Vec::new(),
        }
    }

    fn chapters() -> Vec<Chapter> {
        let line = |(word, _)| {
            let of = |book: Book| book.level(word).map(|_| book.word());
            let all = level::BOOKS.iter().filter_map(|(book, _)| of(*book));
            let like = all.into_iter().next().unwrap_or_default();
            format!("database a: like {like} {word}, x = 10, y = 20")
        };
        let books: Vec<Entry> = level::BOOKS.iter().map(|(_, entry)| *entry).collect();
        Vec::from([
            Chapter::new("Levels of isolation", level::WORDS, line),
            Chapter::new("What clients of a database do", load::DEALS, |(word, _)| {
                format!("database a: like locking, 100 rows = 10, 32 clients {word}")
            }),
            Chapter::new("Whose rules hold in a database", &books, |(word, _)| {
                format!("database a: like {word}, x = 10, y = 20")
            }),
        ])
    }

    fn leads(process: &Process) -> Option<u32> {
        let Process::Replica(replica) = process else { return None };
        let node = replica.raft();
        (node.role() == RaftRole::Leader).then(|| node.term().0)
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> NodeId {
        let role = if self.replicas > 1 { Role::Replica } else { Role::Storage };
        let nodes: Rc<[NodeId]> =
            (1..=self.replicas).map(|number| builder.enroll(&format!("n{number}"), role)).collect();
        let Self { book, level, deadlocks, hybrid, .. } = *self;
        let own: Vec<Bug> = builder.bugs().collect();
        let (bugs, early) = (bugs::of_engine(&own), own.contains(&Bug::EarlyCommit));
        let (rows, is_busy) = (self.rows.as_slice().into(), self.load.is_some());
        let confirms = self.replicas > 1;
        let setting = Rc::new(Setting {
            book,
            level,
            bugs,
            early,
            rows,
            is_busy,
            confirms,
            deadlocks,
            hybrid,
        });
        let terminals = (self.replicas > 1).then(|| builder.enroll("s", Role::Client));
        let load = self.load.map(|load| {
            let rows = self.rows.iter().map(|(name, _)| name.clone()).collect();
            let of = builder.enroll("c", Role::Client);
            (of, Config::Clients(Rc::new(clients::Config { databases: nodes.clone(), load, rows })))
        });
        match terminals {
            None => builder.install(nodes[0], Config::Database(setting)),
            Some(terminals) => {
                let members = Rc::new(Membership::of(nodes.to_vec()));
                let raft = Rc::new(raft::Config {
                    members,
                    election: self.election,
                    heartbeat: Span(self.election.0.0 / 5),
                    ..raft::Config::default()
                });
                let config = Rc::new(replica::Config { raft, setting });
                for node in nodes.iter() {
                    builder.install(*node, Config::Replica(config.clone()));
                }
                builder.install(terminals, Config::Terminals(nodes.clone()));
            }
        }
        if let Some((of, config)) = load {
            builder.install(of, config);
        }
        terminals.unwrap_or(nodes[0])
    }

    fn desk(built: &NodeId) -> NodeId {
        *built
    }
}
