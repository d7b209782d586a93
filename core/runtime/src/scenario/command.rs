//! The abstract syntax tree of a scenario.

use super::nemesis::NemesisSpec;
use super::table::TableSpec;
use super::vary::VarySpec;
use crate::client;
use crate::client::Op;
use crate::client::workload::Choice;
use crate::client::workload::Writes;
pub use crate::lab::ClusterSpec;
use crate::lab::Forgery;
use crate::lab::Registry;
use crate::lab::{Bug, Own, Way};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::text::Entry;
use shardlab_base::{Span, Spread, Time};
use shardlab_placement::prune::Condition;
use shardlab_sim::{Change, Meddling, WorkChange};

/// The statements of a scenario that parsed successfully.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Scenario {
    /// The labs that the scenario was parsed with.
    pub labs: Registry,
    pub title: String,
    pub summary: String,
    pub tags: Vec<String>,
    pub seed: u64,
    pub end: Option<Time>,
    /// Ordered by `add_cluster`.
    pub clusters: Vec<ClusterSpec>,
    pub sites: Vec<SiteSpec>,
    /// Tables for vertical partitioning analysis.
    pub tables: Vec<TableSpec>,
    /// The parameter sweep.
    pub vary: Option<VarySpec>,
    /// Names for sets of nodes.
    pub groups: Vec<(String, Vec<String>)>,
    /// Enabled planted bugs.
    pub bugs: Vec<Bug>,
    pub loads: Vec<LoadSpec>,
    /// In source order.
    pub statements: Vec<Statement>,
    pub expectations: Vec<Expectation>,
    pub(super) printed: Vec<String>,
}

impl Scenario {
    /// Appends a cluster, keeping those that hold keys first. This order determines node IDs, and
    /// so the trace hash.
    pub fn add(&mut self, spec: ClusterSpec) {
        let at = match spec.kind.lab().holds_keys {
            true => self.stores().count(),
            false => self.clusters.len(),
        };
        self.clusters.insert(at, spec);
    }

    pub fn parties(&self) -> impl Iterator<Item = &str> {
        self.clusters.iter().map(|cluster| cluster.name.as_str())
    }

    #[must_use]
    pub fn party(&self, party: usize) -> Option<&ClusterSpec> {
        self.clusters.get(party)
    }

    /// The clusters that hold keys; a prefix of `clusters`.
    pub fn stores(&self) -> impl Iterator<Item = &ClusterSpec> {
        self.clusters.iter().filter(|cluster| cluster.kind.lab().holds_keys)
    }

    /// The clusters that hold keys, have a built-in workload or elect a leader.
    pub fn asked(&self) -> impl Iterator<Item = &ClusterSpec> {
        self.clusters.iter().filter(|cluster| {
            let kind = &cluster.kind;
            kind.lab().holds_keys || kind.capabilities().is_busy() || kind.capabilities().elects()
        })
    }

    /// Whether the cluster has traffic and all of it is closed-loop.
    #[must_use]
    pub fn is_closed_loop(&self, party: &str) -> bool {
        let all = self.statements.iter().filter_map(|statement| match &statement.what {
            Command::Traffic(it) if it.cluster.as_deref().is_none_or(|of| of == party) => Some(it),
            _ => None,
        });
        all.map(|it| it.closed.is_some()).reduce(|all, one| all && one) == Some(true)
    }

    /// Whether a sweep should plot placement instead of client metrics: there is no workload, or
    /// `vnodes` varies.
    #[must_use]
    pub fn varies_places(&self) -> bool {
        let is_asked = self.statements.iter().any(|it| matches!(it.what, Command::Traffic(_)))
            && !self.asked().all(|it| it.kind.lab().is_surveyed);
        let is_busy = self.asked().any(|it| it.kind.capabilities().is_busy());
        self.vary.as_ref().is_some_and(|it| it.word == "vnodes") || !is_asked && !is_busy
    }

    #[must_use]
    pub fn sampled(&self) -> Option<String> {
        self.loads.iter().find_map(LoadSpec::sampled)
    }

    #[must_use]
    pub fn has_law(&self, party: usize, word: &str) -> bool {
        let Some(kind) = self.party(party).map(|spec| &spec.kind) else { return false };
        is_of(kind.lab().invariants, word)
            || kind.lab().has_clients && is_of(client::words::LAWS, word)
    }

    #[must_use]
    pub fn has_metric(&self, party: usize, word: &str) -> bool {
        let Some(kind) = self.party(party).map(|spec| &spec.kind) else { return false };
        is_of(kind.lab().metrics, word)
            || kind.lab().has_clients && is_of(client::words::METRICS, word)
            || kind.capabilities().counts(word)
    }

    /// Expands a group, rack or region to its nodes. Any other name resolves to itself.
    #[must_use]
    pub fn stand_for<'s>(&'s self, name: &'s str) -> Vec<&'s str> {
        if let Some((_, members)) = self.groups.iter().find(|(group, _)| group == name) {
            return members.iter().map(String::as_str).collect();
        }
        let there = self.sites.iter().filter(|site| site.name == name);
        let mut nodes: Vec<&str> = Vec::new();
        for node in there.flat_map(|site| &site.nodes) {
            if !nodes.contains(&node.as_str()) {
                nodes.push(node);
            }
        }
        if nodes.is_empty() { Vec::from([name]) } else { nodes }
    }

    /// True if a name is that of a group, a rack or a region.
    #[must_use]
    pub fn is_set(&self, name: &str) -> bool {
        self.groups.iter().any(|(group, _)| group == name)
            || self.sites.iter().any(|site| site.name == name)
    }

    /// The time of the next session step that has no explicit time.
    #[must_use]
    pub fn next_step(&self) -> Time {
        let steps = self.statements.iter().rev().filter(|statement| statement.what.is_step());
        let mut times = steps.filter_map(|statement| match statement.when {
            When::At(at) => Some(at),
            When::Start | When::Every { .. } | When::On { .. } => None,
        });
        times.next().unwrap_or(Time::ZERO) + PACE
    }

    /// An `expect` line to suggest when the scenario has none.
    #[must_use]
    pub fn claim(&self) -> Option<&'static str> {
        self.party(0).map(|spec| spec.kind.lab().suggested_expectation)
    }

    /// The distinct metrics that expectations name, in source order.
    #[must_use]
    pub fn expected_numbers(&self) -> Vec<String> {
        let mut words: Vec<String> = Vec::new();
        for expectation in &self.expectations {
            let Claim::Measure { metric, .. } = &expectation.claim else { continue };
            if !words.contains(&metric.word) {
                words.push(metric.word.clone());
            }
        }
        words
    }
}

fn is_of(words: &[Entry], word: &str) -> bool {
    words.iter().any(|(known, _)| *known == word)
}

/// Default delay between session steps.
pub const PACE: Span = Span::seconds(1);

/// A rack or a region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteSpec {
    pub region: bool,
    pub name: String,
    pub nodes: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoadSource {
    Pattern(String),
    These(Vec<String>),
    File {
        name: String,
        /// One-based index or header name.
        column: String,
    },
}

/// Keys to preload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadSpec {
    /// For which cluster; all if `None`.
    pub cluster: Option<String>,
    pub count: u32,
    /// The size of the full key set, if `count` is a sample.
    pub of: Option<u64>,
    pub source: LoadSource,
    pub value_bytes: u32,
}

impl LoadSpec {
    /// With a million hashed keys, shares are accurate to 0.1 % at 95 % confidence.
    #[must_use]
    pub fn sampled(&self) -> Option<String> {
        let [count, of] = [self.count.into(), self.of?].map(|it| Number::count(it).shown());
        Some(alloc::format!(
            "A sample: the first {count} keys stand for {of}. Where keys are hashed, a share of them is right within 0.1 %; counts and bytes are those of the sample."
        ))
    }
}

/// A `traffic` statement. The operation mix is in parts per million; the remainder is deletes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrafficSpec {
    pub name: String,
    /// For which cluster; all if `None`.
    pub cluster: Option<String>,
    /// Total operations per second, in millionths.
    pub rate: u64,
    /// Mean think time. If set, the loop is closed and `rate` is ignored.
    pub closed: Option<Span>,
    pub gets: u32,
    pub puts: u32,
    pub appends: u32,
    pub swaps: u32,
    pub scans: u32,
    pub writes: Writes,
    pub choice: Choice,
    /// Defaults to the number of loaded keys.
    pub count: Option<u32>,
    pub clients: u32,
    pub value_bytes: Option<u32>,
}

/// When a statement executes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum When {
    Start,
    At(Time),
    Every {
        every: Span,
        from: Time,
        /// Until when; to the end if `None`.
        until: Option<Time>,
    },
    /// Triggered by an event.
    On {
        /// Any node if `None`.
        node: Option<String>,
        event: String,
        /// Fires on every occurrence, not only the first.
        again: bool,
        delay: Span,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// Byte range in the source.
    pub span: (u32, u32),
    /// One-based.
    pub line: u32,
    pub when: When,
    pub what: Command,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    Crash(Vec<String>),
    Restart(Vec<String>),
    Pause(Vec<String>),
    Resume(Vec<String>),
    /// Crashes nodes and erases their disks.
    Wipe(Vec<String>),
    Corrupt(Vec<String>),
    /// Makes the next crash tear in-flight writes.
    Tear(Vec<String>),
    /// Shifts wall clocks, in microseconds.
    Skew(Vec<String>, i64),
    /// Sets clock drift, in parts per million.
    Drift(Vec<String>, i32),
    Disk(Vec<String>, DiskChange),
    /// Sets processing costs and network card bandwidth.
    Node(Vec<String>, WorkChange),
    /// Partitions the network; an empty side means all other nodes.
    Cut {
        left: Vec<String>,
        right: Vec<String>,
        /// Only from left to right.
        one_way: bool,
    },
    /// Heals all partitions.
    Heal,
    /// Changes link properties. An empty side means all other nodes; two empty sides mean all
    /// links.
    Link {
        from: Vec<String>,
        to: Vec<String>,
        both: bool,
        change: Change,
    },
    /// Drops, delays or duplicates an in-flight message.
    Meddle {
        from: String,
        to: String,
        /// One-based position on the link, by arrival time.
        number: u32,
        meddling: Meddling,
    },
    /// Modifies an in-flight message.
    Forge {
        from: String,
        to: String,
        /// One-based position on the link, by arrival time.
        number: u32,
        forgery: Forgery,
    },
    /// Adds nodes with this weight, in hundredths.
    Join(Vec<String>, u32),
    Learn(Vec<String>),
    Leave(Vec<String>),
    /// Give nodes another weight, in hundredths.
    Weight(Vec<String>, u32),
    /// Splits a range at the key.
    Split(Subject, String),
    /// Merges the range that starts at the key into its predecessor.
    Merge(Subject, String),
    /// Moves a key's partition to the named node.
    Move(Subject, String, String),
    /// Shows partition pruning for a query.
    Explain(Subject, Vec<Condition>),
    /// Client and key.
    Get(String, String),
    /// Client, key and value.
    Put(String, String, String),
    /// Client and key.
    Delete(String, String),
    /// Client, atomic batch and mode.
    Operate(String, Vec<Op>, Option<Way>),
    Own(OwnOrder),
    Traffic(TrafficSpec),
    Quiet(String),
    Nemesis(NemesisSpec),
    /// Show a caption.
    Say(String),
    /// End the run.
    Stop,
}

impl Command {
    /// Whether the command is a step of a session, such as `t1: commit`.
    #[must_use]
    pub fn is_step(&self) -> bool {
        matches!(self, Self::Own(it) if it.own.doer().is_some())
    }
}

/// Changes to a disk profile; `None` leaves a property unchanged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskChange {
    /// How long a write takes.
    pub write: Option<Spread>,
    /// How long a sync takes.
    pub sync: Option<Spread>,
    /// How many syncs run at once.
    pub depth: Option<u32>,
    /// Whether one sync covers all that was written before it began.
    pub grouped: Option<bool>,
    /// Bytes a second; 0 for no limit.
    pub bandwidth: Option<u64>,
    /// Delay between acknowledging a write and making it durable; `Some(None)` for an honest disk.
    pub lie: Option<Option<Span>>,
    /// Capacity in bytes; `Some(None)` for no limit.
    pub size: Option<Option<u64>>,
    /// Failing writes, in parts per million.
    pub fails: Option<u32>,
}

/// An `expect` statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expectation {
    /// Byte range in the source.
    pub span: (u32, u32),
    pub text: String,
    pub negated: bool,
    pub mood: Mood,
    pub claim: Claim,
}

/// When an expectation must hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mood {
    AtEnd,
    Always,
    Sometimes,
    /// From some point until the end, optionally starting within this time of the last fault.
    Eventually(Option<Span>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Claim {
    Law(String, Subject),
    Measure { metric: MetricName, comparison: Comparison, expected: Expected },
}

/// A lab-specific command with its targets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnOrder {
    pub of: Subject,
    /// Target nodes; all if empty.
    pub names: Vec<String>,
    pub word: &'static str,
    pub own: Own,
}

/// A cluster or node name; `None` means all clusters.
pub type Subject = Option<String>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetricName {
    pub word: String,
    pub of: Subject,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    Less,
    AtMost,
    Equal,
    Differs,
    AtLeast,
    More,
    Within,
}

/// The right-hand side of a comparison. Constants are in millionths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Expected {
    Number(i64),
    /// A range, both ends included.
    Range(i64, i64),
    Metric(MetricName),
}
