//! The abstract syntax tree of a scenario.
//!
//! The parser produces a [`Scenario`], and the session turns it into a run. The tree still refers
//! to nodes by name, because nodes get their IDs only when they join the run. The terms are defined
//! in [`super`].
//!
//! A cluster's `lab_spec.lab()` gives the fixed properties of its lab, and its `capabilities()`
//! those that depend on the cluster's options.

use super::change::{TrafficChange, TrafficSetting};
use super::nemesis::{FaultPlan, NemesisSpec};
use super::vary::VarySpec;
use crate::client;
use crate::client::Op;
use crate::client::workload::{HotKey, KeyDistribution, WritePattern};
pub use crate::lab::ClusterSpec;
use crate::lab::Registry;
use crate::lab::{Bug, CommandKind, Declarations, LabCommand, OperationMode};
use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use shardlab_base::number::Number;
use shardlab_base::text::{Span, contains_keyword};
use shardlab_base::{DelayDistribution, Duration, NodeSet, Time};
use shardlab_sim::{LinkChange, MessageFault, NodeCostChange};

/// The statements of a scenario that parsed successfully.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Scenario {
    /// The labs that the scenario was parsed with.
    pub labs: Registry,
    pub title: String,
    pub summary: String,
    pub tags: Vec<String>,
    pub seed: u64,
    /// `None` if the scenario has no `end` line, so that the runtime chooses when the run ends.
    /// `end never` is `Time::NEVER`.
    pub end: Option<Time>,
    /// The time until which the runs of a what-if are compared, if the scenario names one.
    pub compare_until: Option<Time>,
    /// Ordered by `add_cluster`.
    pub clusters: Vec<ClusterSpec>,
    pub locations: Vec<LocationSpec>,
    /// Has an entry for each registered lab with declarations, even if the scenario uses none.
    pub declarations: Vec<Box<dyn Declarations>>,
    /// The parameter sweep.
    pub vary: Option<VarySpec>,
    pub scale: Option<super::scale::Scale>,
    pub evidence: super::evidence::EvidenceSpec,
    /// The sets that `group` statements define.
    pub groups: Vec<NodeSet>,
    /// Deliberate protocol bugs that the scenario enables, for the checkers to catch.
    pub bugs: Vec<Bug>,
    pub loads: Vec<LoadSpec>,
    /// In source order.
    pub statements: Vec<Statement>,
    /// The faults of long nemeses that `statements` lacks, and that the run draws as it proceeds.
    pub(crate) later_faults: Option<FaultPlan>,
    pub expectations: Vec<Expectation>,
    /// The source lines with normalized whitespace, kept for printing the scenario back as text.
    pub(super) canonical_lines: Vec<String>,
}

impl Scenario {
    /// Whether any statement starts generated requests.
    #[must_use]
    pub fn declares_traffic(&self) -> bool {
        self.statements.iter().any(|statement| match &statement.command {
            Command::Traffic(_) => true,
            Command::Lab(command) => command.keyword == "workload",
            _ => false,
        })
    }

    /// Adds a cluster, keeping those that `load` can fill with keys first. This order determines
    /// node IDs, and so the hash of the run's events, which tests pin.
    pub fn add_cluster(&mut self, spec: ClusterSpec) {
        let index = if spec.lab_spec.lab().holds_keys() {
            self.key_holding_clusters().count()
        } else {
            self.clusters.len()
        };
        self.clusters.insert(index, spec);
    }

    pub fn cluster_names(&self) -> impl Iterator<Item = &str> {
        self.clusters.iter().map(|cluster| cluster.name.as_str())
    }

    #[must_use]
    pub fn cluster(&self, cluster: usize) -> Option<&ClusterSpec> {
        self.clusters.get(cluster)
    }

    /// The declarations of type `T`; `None` if their lab is not registered.
    #[must_use]
    pub fn declared<T: Declarations>(&self) -> Option<&T> {
        self.declarations.iter().find_map(|declared| (&**declared as &dyn Any).downcast_ref())
    }

    /// The names of the objects that the labs' declarations have introduced.
    pub fn declared_names(&self) -> impl Iterator<Item = &str> {
        self.declarations.iter().flat_map(|declared| declared.names())
    }

    /// The declarations that provide the metric; `None` for a metric of clusters or nodes.
    pub(crate) fn declarations_with_metric(&self, keyword: &str) -> Option<&dyn Declarations> {
        let declared =
            self.declarations.iter().find(|declared| declared.info().has_metric(keyword))?;
        Some(&**declared)
    }

    /// The clusters that hold keys; a prefix of `clusters`.
    pub fn key_holding_clusters(&self) -> impl Iterator<Item = &ClusterSpec> {
        self.clusters.iter().filter(|cluster| cluster.lab_spec.lab().holds_keys())
    }

    /// The clusters that hold keys, generate their own workload without `traffic`, or elect a
    /// leader.
    pub fn active_clusters(&self) -> impl Iterator<Item = &ClusterSpec> {
        self.clusters.iter().filter(|cluster| {
            let lab_spec = &cluster.lab_spec;
            lab_spec.lab().holds_keys()
                || cluster.capabilities().has_builtin_workload()
                || cluster.capabilities().has_leader
        })
    }

    /// Whether the cluster has traffic and all of it is closed-loop.
    #[must_use]
    pub fn is_closed_loop(&self, cluster: &str) -> bool {
        let traffic = self.statements.iter().filter_map(|statement| match &statement.command {
            Command::Traffic(spec)
                if spec.cluster.as_deref().is_none_or(|name| name == cluster) =>
            {
                Some(spec)
            }
            Command::ChangeTraffic(change)
                if change.names(TrafficSetting::Pace) && change.applies_to(cluster) =>
            {
                Some(&change.values)
            }
            _ => None,
        });
        let mut traffic = traffic.peekable();
        traffic.peek().is_some() && traffic.all(|spec| spec.think_time.is_some())
    }

    /// Whether a sweep should plot key distribution instead of client metrics: there is no
    /// workload, or the swept parameter is the number of virtual nodes.
    #[must_use]
    pub fn is_placement_sweep(&self) -> bool {
        let varies_vnodes = self.vary.as_ref().is_some_and(|vary| vary.parameter == "vnodes");
        let is_traffic = |statement: &Statement| matches!(statement.command, Command::Traffic(_));
        // Only simulated nodes serve requests.
        let has_traffic = self.statements.iter().any(is_traffic)
            && self.active_clusters().any(|cluster| cluster.lab_spec.lab().simulates_nodes());
        let has_builtin_workload =
            self.active_clusters().any(|cluster| cluster.capabilities().has_builtin_workload());
        varies_vnodes || !(has_traffic || has_builtin_workload)
    }

    /// A notice for the user if some `load` stores only a sample of its keys.
    #[must_use]
    pub fn sampling_notice(&self) -> Option<String> {
        self.loads.iter().find_map(LoadSpec::sampling_notice)
    }

    /// Whether the cluster with this index checks the invariant.
    #[must_use]
    pub fn has_invariant(&self, cluster: usize, keyword: &str) -> bool {
        let Some(lab_spec) = self.cluster(cluster).map(|spec| &spec.lab_spec) else { return false };
        contains_keyword(lab_spec.lab().invariants, keyword)
            || (lab_spec.lab().reports_history && keyword == crate::session::history::LINEARIZABLE)
            || (lab_spec.lab().simulates_nodes()
                && keyword == crate::session::recovery::SERVICE_RESTORED.keyword)
            || (lab_spec.lab().has_clients()
                && contains_keyword(client::keywords::INVARIANTS, keyword))
    }

    /// Whether the cluster with this index reports the metric.
    #[must_use]
    pub fn has_metric(&self, cluster: usize, keyword: &str) -> bool {
        let Some(cluster) = self.cluster(cluster) else { return false };
        let lab_spec = &cluster.lab_spec;
        contains_keyword(lab_spec.lab().metrics, keyword)
            || (lab_spec.lab().has_clients()
                && contains_keyword(client::keywords::METRICS, keyword))
            || cluster.capabilities().client_metrics.contains(&keyword)
    }

    /// Expands a node set, rack or geographic region to its nodes. Other names stay as they are.
    #[must_use]
    pub fn resolve_nodes<'s>(&'s self, name: &'s str) -> Vec<&'s str> {
        if let Some(group) = self.groups.iter().find(|group| group.name == name) {
            return group.members.iter().map(String::as_str).collect();
        }
        let locations = self.locations.iter().filter(|location| location.name == name);
        let mut nodes: Vec<&str> = Vec::new();
        for node in locations.flat_map(|location| &location.nodes) {
            if !nodes.contains(&node.as_str()) {
                nodes.push(node);
            }
        }
        if nodes.is_empty() { Vec::from([name]) } else { nodes }
    }

    /// True if a name is that of a group, a rack or a region.
    #[must_use]
    pub fn is_node_set(&self, name: &str) -> bool {
        self.groups.iter().any(|group| group.name == name)
            || self.locations.iter().any(|location| location.name == name)
    }

    /// The default time of the next session step (a statement such as `t1: commit`).
    #[must_use]
    pub fn next_step_time(&self) -> Time {
        let steps =
            self.statements.iter().rev().filter(|statement| statement.command.is_session_step());
        let mut times = steps.filter_map(|statement| match statement.when {
            When::At(time) => Some(time),
            When::Start | When::Every { .. } | When::On { .. } => None,
        });
        times.next().unwrap_or(Time::ZERO) + STEP_INTERVAL
    }

    /// An `expect` line to suggest when the scenario has none.
    #[must_use]
    pub fn suggested_expectation(&self) -> Option<&'static str> {
        self.cluster(0).map(|spec| spec.lab_spec.lab().suggested_expectation)
    }

    /// The distinct metrics that expectations name, in source order.
    #[must_use]
    pub fn expected_metrics(&self) -> Vec<String> {
        let mut keywords: Vec<String> = Vec::new();
        for expectation in &self.expectations {
            let Assertion::Metric { metric, .. } = &expectation.assertion else { continue };
            if !keywords.contains(&metric.keyword) {
                keywords.push(metric.keyword.clone());
            }
        }
        keywords
    }
}

/// Default delay between session steps.
pub const STEP_INTERVAL: Duration = Duration::seconds(1);

/// A rack or a region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocationSpec {
    pub is_region: bool,
    pub name: String,
    pub nodes: Vec<String>,
}

/// Where the keys of a `load` statement come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoadSource {
    /// A key template such as `user:{n}`.
    Pattern(String),
    /// Keys that the statement lists, as in `load these ann bob`.
    List(Vec<String>),
    /// A column of a CSV file.
    File {
        name: String,
        /// One-based index or header name.
        column: String,
    },
}

/// Keys to preload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadSpec {
    /// The target cluster; all clusters if `None`.
    pub cluster: Option<String>,
    pub count: u32,
    /// The size of the full key set, if `count` is a sample.
    pub full_key_count: Option<u64>,
    pub source: LoadSource,
    pub value_bytes: u32,
}

impl LoadSpec {
    /// A notice for the user if only a sample is loaded. With a million hashed keys, each node's
    /// fraction of the keys is accurate to 0.1 % at 95 % confidence.
    #[must_use]
    pub fn sampling_notice(&self) -> Option<String> {
        let total = Number::count(self.full_key_count?).format();
        let count = Number::count(self.count.into()).format();
        Some(alloc::format!(
            "sampling the first {count} of {total} keys; with hash placement, percentages are \
             accurate to 0.1 %, but counts and sizes cover only the sample"
        ))
    }
}

/// A `traffic` statement. The operation mix is in parts per million; the remainder is deletes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrafficSpec {
    /// The prefix of the clients' names: `c` gives `c1`, `c2` and so on.
    pub name: String,
    /// The target cluster; all clusters if `None`.
    pub cluster: Option<String>,
    /// Total operations per second, in millionths.
    pub rate_millionths: u64,
    /// Mean pause between a response and the client's next request. If set, clients run in a closed
    /// loop and `rate_millionths` is ignored.
    pub think_time: Option<Duration>,
    /// The requests of an open loop arrive at equal intervals instead of random ones.
    pub is_steady: bool,
    /// Lowers the number of operations that may wait at each client.
    pub backlog: Option<u32>,
    pub get_ppm: u32,
    pub put_ppm: u32,
    pub append_ppm: u32,
    pub compare_and_swap_ppm: u32,
    pub scan_ppm: u32,
    pub write_pattern: WritePattern,
    pub distribution: KeyDistribution,
    /// Defaults to the number of loaded keys.
    pub key_count: Option<u32>,
    pub hot_key: Option<HotKey>,
    pub clients: u32,
    pub value_bytes: Option<u32>,
}

/// When a statement executes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum When {
    /// Before the first event. This is the timing of a command without a timing clause.
    Start,
    At(Time),
    Every {
        interval: Duration,
        from: Time,
        /// Defaults to the end of the run.
        until: Option<Time>,
    },
    /// Triggered by an event.
    On {
        /// Any node if `None`.
        node: Option<String>,
        event: String,
        /// Fires on every occurrence, not only the first.
        repeats: bool,
        /// Earlier events are ignored.
        from: Time,
        /// The time from the event to the execution, which `after` adds.
        delay: Duration,
    },
}

/// A command with its timing and its place in the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// Byte range in the source.
    pub span: Span,
    /// One-based.
    pub line: u32,
    pub when: When,
    /// Whether this is a session's step without a timing clause, for which the parser chose `when`.
    pub has_default_time: bool,
    pub command: Command,
}

/// The action of a statement. Every `Vec<String>` lists names of nodes or node sets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    Crash(Vec<String>),
    Restart(Vec<String>),
    Pause(Vec<String>),
    Resume(Vec<String>),
    /// Crashes nodes and erases their disks.
    Wipe(Vec<String>),
    /// Corrupts data on the nodes' disks.
    Corrupt(Vec<String>),
    /// Makes the next crash tear in-flight writes.
    EnableTornWrites(Vec<String>),
    /// Shifts wall clocks, in microseconds.
    Skew {
        nodes: Vec<String>,
        offset_micros: i64,
    },
    /// Sets clock drift, in parts per million.
    Drift {
        nodes: Vec<String>,
        drift_ppm: i32,
    },
    Disk(Vec<String>, DiskChange),
    /// Sets processing costs and network card bandwidth.
    SetNodeCosts(Vec<String>, NodeCostChange),
    /// Partitions the network; an empty side means all other nodes.
    Partition {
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
        bidirectional: bool,
        change: LinkChange,
    },
    /// Drops, delays or duplicates an in-flight message.
    Intercept {
        from: String,
        to: String,
        /// Which of the link's in-flight messages: 1 is the next to arrive.
        arrival_rank: u32,
        action: MessageFault,
    },
    /// Adds nodes with this weight, in hundredths.
    Join {
        nodes: Vec<String>,
        weight: u32,
    },
    Leave(Vec<String>),
    /// Sets the weight of nodes, in hundredths.
    Weight {
        nodes: Vec<String>,
        weight: u32,
    },
    /// Splits a range at the key.
    Split {
        cluster: Subject,
        key: String,
    },
    /// Merges the range that starts at the key into its predecessor.
    Merge {
        cluster: Subject,
        key: String,
    },
    /// Moves a key's partition to the named node.
    Move {
        cluster: Subject,
        key: String,
        destination: String,
    },
    Get {
        client: String,
        key: String,
    },
    Put {
        client: String,
        key: String,
        value: String,
    },
    Delete {
        client: String,
        key: String,
    },
    /// Client operations that execute atomically.
    Batch {
        client: String,
        ops: Vec<Op>,
        /// A lab-specific suffix, such as `by lease`.
        mode: Option<OperationMode>,
    },
    /// A command that a lab defines.
    Lab(TargetedCommand),
    Traffic(TrafficSpec),
    ChangeTraffic(TrafficChange),
    /// Sets the rate of a workload that is declared with its cluster.
    ChangeRate {
        cluster: Subject,
        /// Requests per second, in millionths. `None` restores the declared load.
        rate_millionths: Option<u64>,
    },
    /// Stops the traffic with this name.
    StopTraffic(String),
    /// Injects randomly generated faults.
    Nemesis(NemesisSpec),
    /// Shows a line of narration during playback.
    Caption(String),
    /// Ends the run.
    Stop,
}

impl Command {
    /// Whether a following `after` clause counts from this command. A nemesis has no one time, and
    /// adding or expanding it must not move the statement below it.
    #[must_use]
    pub fn is_anchor(&self) -> bool {
        !matches!(self, Self::Nemesis(_))
    }

    /// Whether the command is a step of a session, such as `t1: commit`.
    #[must_use]
    pub fn is_session_step(&self) -> bool {
        matches!(self, Self::Lab(targeted) if targeted.command.info().session.is_some())
    }

    /// Whether the command only reports on clusters, as `explain` does.
    #[must_use]
    pub fn is_report(&self) -> bool {
        let Self::Lab(targeted) = self else { return false };
        matches!(targeted.command.info().kind, CommandKind::Report { .. })
    }

    /// The names of the nodes that the command adds; `None` if it is not such a command.
    pub(crate) fn joining_nodes(&self) -> Option<&[String]> {
        match self {
            Self::Join { nodes, .. } => Some(nodes),
            Self::Lab(targeted)
                if matches!(targeted.command.info().kind, CommandKind::AddNodes) =>
            {
                Some(&targeted.target_nodes)
            }
            _ => None,
        }
    }

    /// The in-flight message that a lab's command alters; `None` if it is not such a command.
    pub(crate) fn edited_message(&self) -> Option<MessageTarget> {
        let Self::Lab(targeted) = self else { return None };
        let CommandKind::EditMessage { arrival_rank } = targeted.command.info().kind else {
            return None;
        };
        let [from, to] = &targeted.target_nodes[..] else { return None };
        Some(MessageTarget { from: from.clone(), to: to.clone(), arrival_rank })
    }
}

/// An in-flight message as a scenario names it, such as `n1 -> n2 3`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageTarget {
    pub from: String,
    pub to: String,
    /// Which of the link's in-flight messages: 1 is the next to arrive.
    pub arrival_rank: u32,
}

/// Changes to a disk profile; `None` leaves a property unchanged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskChange {
    /// Latency per seek; sets `DiskProfile::access_latency`.
    pub write_latency: Option<DelayDistribution>,
    /// Fsync latency.
    pub sync_latency: Option<DelayDistribution>,
    /// Queue depth: the maximum number of concurrent fsyncs.
    pub sync_depth: Option<u32>,
    /// Whether one fsync covers all writes issued before it started.
    pub group_commit: Option<bool>,
    /// Bytes per second; 0 for no limit.
    pub bandwidth: Option<u64>,
    /// Makes fsync lie: writes are acknowledged before their sync and become durable this long
    /// after it. `Some(None)` makes the disk honest again.
    pub durability_lag: Option<Option<Duration>>,
    /// Capacity in bytes; `Some(None)` for no limit.
    pub capacity: Option<Option<u64>>,
    /// Probability that a write fails, in parts per million.
    pub failure_ppm: Option<u32>,
}

/// An `expect` statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expectation {
    /// Byte range in the source.
    pub span: Span,
    /// The expectation as written, without the keyword `expect`.
    pub text: String,
    pub negated: bool,
    pub quantifier: TemporalQuantifier,
    pub assertion: Assertion,
}

/// When an expectation must hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TemporalQuantifier {
    AtEnd,
    Always,
    Sometimes,
    /// From some point until the end, optionally starting within this time of the last fault.
    Eventually(Option<Duration>),
}

/// The condition that an expectation tests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Assertion {
    /// The invariant with this keyword holds for the subject.
    Invariant(String, Subject),
    Metric {
        metric: MetricName,
        comparison: Comparison,
        expected: Expected,
    },
}

/// A lab-specific command with its targets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetedCommand {
    pub cluster: Subject,
    /// The names of nodes or node sets. Their meaning depends on the [`CommandKind`].
    pub target_nodes: Vec<String>,
    pub keyword: &'static str,
    pub command: LabCommand,
}

/// A cluster or node name; `None` means all clusters.
pub type Subject = Option<String>;

/// A metric with the cluster, node or object that it measures, as in `moved(b)`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetricName {
    pub keyword: String,
    pub subject: Subject,
}

/// The operator of a comparison, such as `<=`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    Less,
    AtMost,
    Equal,
    NotEqual,
    AtLeast,
    Greater,
    /// Inside an `Expected::Range`.
    InRange,
}

impl Comparison {
    /// Whether the comparison is true when its left side has this order relative to its right side.
    /// A range has two bounds, so no single order satisfies `InRange`.
    #[must_use]
    pub fn accepts(self, ordering: core::cmp::Ordering) -> bool {
        match self {
            Self::Less => ordering.is_lt(),
            Self::AtMost => ordering.is_le(),
            Self::Equal => ordering.is_eq(),
            Self::NotEqual => ordering.is_ne(),
            Self::AtLeast => ordering.is_ge(),
            Self::Greater => ordering.is_gt(),
            Self::InRange => false,
        }
    }
}

/// The right-hand side of a comparison. Constants are in millionths.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Expected {
    Number(i64),
    /// Inclusive lower and upper bounds.
    Range(i64, i64),
    Metric(MetricName),
}
