//! The data that a session hands to the page and the CLI, for the parts that all labs share.
//!
//! These are owned values that describe state, never presentation: no colors, positions or pixel
//! sizes. The [crate root](crate) and the [`session`](crate::session) module define *frontier*,
//! *lane*, *verdict* and `seq`.

pub use crate::lab::{Field, MemberStatus, StreamView};
pub use crate::metric::OperationBar;
pub use crate::metric::buckets::fill_last_bucket;
pub use crate::metric::histogram::CdfPoint;

use crate::scenario::{Assertion, MetricName};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
pub use shardlab_base::Role;
pub use shardlab_base::description::TimelineLane;
use shardlab_base::number::Amount;
use shardlab_base::text::Span;
use shardlab_base::{Duration, MessageClass, NodeId, Time};

/// The state of a run at one point in time.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Snapshot {
    pub now: Time,
    /// The clusters that store keys, in scenario order.
    pub clusters: Vec<ClusterSnapshot>,
    pub nodes: Vec<NodeSnapshot>,
    /// In-flight messages by arrival time, at most `MAX_LISTED_MESSAGES`.
    pub in_flight: Vec<InFlightMessageView>,
    /// Total in-flight messages, including unlisted ones.
    pub in_flight_count: u32,
    /// Active data transfers between nodes.
    pub streams: Vec<StreamView>,
    /// Active network partitions.
    pub partitions: Vec<NetworkPartitionView>,
    pub caption: Option<CaptionView>,
}

/// In-flight messages beyond this limit are counted but not listed.
pub const MAX_LISTED_MESSAGES: usize = 2_000;

/// The placement of one cluster's keys, and how many of them are at risk.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ClusterSnapshot {
    pub name: String,
    /// Placement strategy, such as `ring` or `modulo`; `raft` if every replica holds all keys.
    pub strategy: String,
    /// Virtual nodes per unit of weight; zero without a ring.
    pub vnodes: u32,
    /// Replication factor.
    pub replicas: u32,
    /// Version of the current placement map.
    pub epoch: u32,
    /// Current activity, such as `joining n5`; `None` in steady state.
    pub activity: Option<String>,
    /// Number of keys whose latest acknowledged write is not a deletion.
    pub live_keys: u64,
    /// Number of keys whose latest acknowledged write is on no running replica.
    pub unavailable_keys: u64,
    /// Number of keys whose latest acknowledged write has no surviving copy.
    pub lost_keys: u64,
    /// Keys moved by rebalancing so far.
    pub moved_keys: u64,
    /// Bytes streamed between nodes so far.
    pub moved_bytes: u64,
}

/// The state of one node, which may be a server, a client or a controller.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct NodeSnapshot {
    pub id: NodeId,
    /// `n3`, or `a.n3` if there are several clusters.
    pub name: String,
    /// Index into `Snapshot::clusters`.
    pub cluster: u32,
    pub role: Role,
    pub power: PowerState,
    /// Membership status. Clients and controllers are `NonMember`.
    pub member_status: MemberStatus,
    /// Whether the node can be decommissioned.
    pub may_leave: bool,
    /// Placement weight, in hundredths.
    pub weight: u32,
    pub keys: u64,
    pub bytes: u64,
    /// Owned share of the key space, in millionths.
    pub key_space_ppm: u32,
    /// The node's wall clock minus true time; positive if the clock is ahead.
    pub clock_error_micros: i64,
    /// Writes that are not yet durable.
    pub unsynced_writes: u32,
    /// Queued messages; `None` unless processing cost is simulated.
    pub cpu_queue_len: Option<u32>,
    /// Share of the elapsed time for which the CPU was busy, in millionths.
    pub utilization: u32,
    /// Like `utilization`, but over about the last second. Zero while the node is not running.
    pub recent_utilization: u32,
    /// Serialized as their labels.
    #[serde(rename = "fault_labels")]
    pub faults: Vec<super::HardwareFault>,
    /// Whether a slowdown factor applies to the node's links.
    pub has_slow_links: bool,
    /// The factor that `node … slow` applies to the CPU, in percent. Below 100, it is an upgrade.
    pub cpu_slowdown_percent: u32,
    /// Whether the node believes that it leads a replica group.
    pub is_leader: bool,
    /// All zero unless the node is a client.
    pub client_trouble: super::ClientTrouble,
    /// Internal state, for the inspector.
    pub state: Vec<Field>,
}

impl NodeSnapshot {
    /// Labels for the active hardware faults, such as `disk full` or `slow 10×`.
    #[must_use]
    pub fn fault_labels(&self) -> Vec<String> {
        self.faults.iter().map(ToString::to_string).collect()
    }
}

pub use shardlab_sim::PowerState;

/// A message that has been sent but has not arrived yet.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct InFlightMessageView {
    /// Sequence number of the send event, which identifies the message.
    pub seq: u32,
    pub from: NodeId,
    pub to: NodeId,
    pub sent_at: Time,
    /// Arrival time.
    pub due: Time,
    pub bytes: u32,
    /// Message type, such as `get` or `put`.
    pub kind: String,
    pub class: MessageClass,
    /// One-line summary of the payload.
    pub text: String,
    /// One-based position among the link's in-flight messages, by arrival time. The scenario
    /// command `drop n1 -> n2 2` drops the message at position 2.
    pub arrival_rank: u32,
}

/// Two sets of nodes between which the network drops messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NetworkPartitionView {
    /// Empty means all nodes not in `right`.
    pub left: Vec<NodeId>,
    /// Empty means all nodes not in `left`.
    pub right: Vec<NodeId>,
    /// Whether only traffic from `left` to `right` is blocked.
    pub one_way: bool,
}

impl NetworkPartitionView {
    /// Whether the two nodes are on opposite sides, so that messages are lost in some direction.
    #[must_use]
    pub fn separates(&self, [first, second]: [NodeId; 2]) -> bool {
        let Self { left, right, .. } = self;
        let is_on = |node: NodeId, side: &[NodeId], other_side: &[NodeId]| {
            if side.is_empty() { !other_side.contains(&node) } else { side.contains(&node) }
        };
        let crosses = |from: NodeId, to: NodeId| is_on(from, left, right) && is_on(to, right, left);
        crosses(first, second) || crosses(second, first)
    }

    /// The side that is drawn as cut off. An empty side stands for all other nodes, so it counts as
    /// the larger one.
    #[must_use]
    pub fn smaller_side(&self) -> &[NodeId] {
        let sides = [&self.left[..], &self.right[..]].into_iter();
        sides.filter(|side| !side.is_empty()).min_by_key(|side| side.len()).unwrap_or_default()
    }
}

/// Narration from a scenario's `caption` statement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CaptionView {
    pub at: Time,
    pub text: String,
}

/// The delivery of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    pub from: NodeId,
    pub to: NodeId,
    pub class: MessageClass,
}

/// Lab-independent classification of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum EventCategory {
    Sent(MessageClass),
    Delivered,
    Lost,
    /// A timer fired.
    TimerFired,
    /// A disk write completed.
    WriteCompleted,
    /// An external request arrived.
    Requested,
    /// A node answered an external request.
    Replied,
    /// A machine emitted a trace event.
    Traced,
    /// A multi-line query plan was printed.
    Explained,
    /// A fault was injected or healed.
    Fault,
}

/// A trace event, formatted for the event log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EventView {
    pub seq: u32,
    pub at: Time,
    /// `NodeId::WORLD` for events that belong to no node.
    pub node: NodeId,
    /// The node's name, or `world`.
    pub node_name: String,
    /// Sequence number of the causing event.
    pub cause: Option<u32>,
    /// The row of the timeline to which the event belongs.
    pub lane: TimelineLane,
    pub category: EventCategory,
    /// A keyword such as `sent`, `crashed` or `joined`.
    pub kind: &'static str,
    /// Human-readable description.
    pub text: String,
}

/// A labelled point on the timeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MarkerView {
    pub at: Time,
    /// Sequence number of the underlying event, if any.
    pub seq: Option<u32>,
    /// A short label, such as `n5 joined`.
    pub text: String,
    /// Whether this marks recovery from a fault.
    pub is_recovery: bool,
}

/// Timeline contents up to the frontier.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TimelineLanes {
    pub faults: Vec<MarkerView>,
    /// Notable trace events emitted by machines.
    pub protocol_events: Vec<MarkerView>,
    pub captions: Vec<MarkerView>,
    /// Leader terms in order of election.
    pub terms: Vec<LeaderTermView>,
    /// Operation counts per time bucket, from zero to the frontier. The last bucket may have
    /// elapsed only in part; see [`fill_last_bucket`].
    pub operations: Vec<OperationBar>,
    pub bucket_width: Duration,
    /// The time at which `operations` ends.
    pub until: Time,
    /// Verdicts, each at its decision time.
    pub verdicts: Vec<VerdictMarkerView>,
}

/// A verdict on the timeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct VerdictMarkerView {
    pub marker: MarkerView,
    pub outcome: Outcome,
}

/// The interval during which one node led its replica group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LeaderTermView {
    /// Cluster index.
    pub cluster: u32,
    pub term: u32,
    pub leader: NodeId,
    pub leader_name: String,
    pub from: Time,
    /// When the leader stepped down or crashed; `None` while it still leads.
    pub until: Option<Time>,
    /// Sequence number of the election event.
    pub seq: u32,
}

/// The result of checking one expectation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Verdict {
    /// The expectation's source text.
    pub text: String,
    /// Half-open byte range of the expectation in the scenario's text.
    pub span: Span,
    /// `None` while undecided.
    pub holds: Option<bool>,
    /// The measurement in words, such as `18.9 %`. A view that needs a fact takes it from `operands`.
    pub measured: String,
    #[serde(skip)]
    pub operands: Operands,
    /// One-sentence explanation.
    pub reason: String,
    /// `reason` without its leading measurement; `None` if there is no such shorter form.
    pub short_reason: Option<String>,
    /// Decision time.
    pub at: Option<Time>,
    /// Sequence numbers of the supporting events.
    pub evidence: Vec<u32>,
    pub basis: VerdictBasis,
    /// Whether the scenario expects the assertion to be false.
    pub negated: bool,
}

/// What a verdict is about, and what was measured.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Operands {
    /// The keyword of the invariant, or of the first metric.
    pub keyword: String,
    /// The subject that the expectation names, or else the cluster that decided the verdict.
    pub subject: Option<String>,
    /// The value of each compared metric. Empty for an invariant, and if a metric has no value.
    pub values: Vec<Amount>,
    /// Anything that the measurement has left out.
    pub remarks: Vec<String>,
}

impl Operands {
    pub(super) fn of(assertion: &Assertion) -> Self {
        let (Assertion::Invariant(keyword, subject)
        | Assertion::Metric { metric: MetricName { keyword, subject }, .. }) = assertion;
        Self { keyword: keyword.clone(), subject: subject.clone(), ..Self::default() }
    }
}

/// One of the invariants that an expectation combines, which the run never exercised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UntestedConjunct {
    /// The invariant's keyword.
    pub name: &'static str,
    /// What the run lacked to test the invariant.
    pub reason: &'static str,
}

/// A verdict's result, which takes negation and vacuous checks into account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Outcome {
    Held,
    /// An expected violation occurred.
    ExpectedViolation,
    Failed,
    /// The run never exercised the expectation.
    Untested,
    /// The run is unfinished or truncated, or a checker gave up.
    Undecided,
}

/// The grounds for a verdict. When a failing scenario is minimized, a smaller one reproduces the
/// failure only if its verdict has the same basis.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub enum VerdictBasis {
    /// A metric value or a checker result.
    #[default]
    Measured,
    /// The expectation refers to a name or metric that does not exist.
    UnknownName,
    /// The check is vacuous: nothing relevant happened.
    Vacuous,
    /// The checker reached its limit on search work or memory.
    BudgetExhausted,
    /// The run stopped early, before the expectation could be decided.
    Truncated,
}

/// The value of one metric, both as a number and as text.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct MetricView {
    /// Name in scenario syntax, such as `moved-keys(b)`.
    pub name: String,
    /// The metric's keyword, such as `moved-keys`.
    pub keyword: &'static str,
    /// The cluster or table that is measured, if named: `b` in `moved-keys(b)`.
    pub subject: Option<String>,
    /// Formatted value with unit, such as `18.9 %`.
    pub formatted: String,
    /// The value times 1,000,000: a duration is thus in microseconds, and 100 % is 1,000,000.
    pub value: i64,
    /// One-sentence description.
    pub description: &'static str,
    /// The term to show beside the keyword, from the metric's definition.
    #[serde(skip)]
    pub label: Option<&'static str>,
    /// The words that replace the keyword in captions, from the metric's definition.
    #[serde(skip)]
    pub title: Option<&'static str>,
}

/// A metric over time, in equal buckets starting at zero.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct SeriesView {
    pub name: String,
    /// For example `/s` or `keys`.
    pub unit: &'static str,
    pub bucket_width: Duration,
    /// One value per bucket, up to the frontier.
    pub values: Vec<f64>,
    /// The range that an expectation allows, if any.
    pub expected_range: Option<ExpectedRange>,
}

/// The bounds that an expectation sets for a metric, which a chart draws as a band.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct ExpectedRange {
    /// Zero if there is only an upper bound.
    pub low: f64,
    /// Infinite if there is only a lower bound.
    pub high: f64,
}

/// Client latency of one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LatencyView {
    /// Cluster index.
    pub cluster: usize,
    pub name: String,
    pub bucket_width: Duration,
    /// The end of the data, which may lie inside the last bucket; see [`fill_last_bucket`].
    pub until: Time,
    /// p50, p99 and p99.9 per bucket; `None` for buckets without a response.
    pub percentiles: Vec<Option<[Duration; 3]>>,
    /// Answered operations per bucket.
    pub completed: Vec<u32>,
    /// Unanswered operations per bucket.
    pub failed: Vec<u32>,
    /// Operations pending past the timeout, plus those queued behind them.
    pub overdue: u64,
    /// Cumulative distribution: each latency, with the number of operations at or below it.
    pub cdf: Vec<CdfPoint>,
    /// The client's request timeout, but only if retries put p99 just above it. p99 then reflects
    /// that setting rather than the speed of the servers.
    pub timeout_dominating_p99: Option<Duration>,
    /// Whether each client waits for a response before it sends its next request.
    pub closed_loop: bool,
}

/// An interval during which some node was down, paused, partitioned or slowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct FaultInterval {
    pub from: Time,
    /// `None` while ongoing.
    pub until: Option<Time>,
}

/// One node's load in one time bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct LoadCell {
    /// Messages received.
    pub messages: u32,
    /// Bytes received.
    pub bytes: u64,
    /// Client operations answered.
    pub completed: u32,
    /// Total latency of the answered operations.
    pub total_latency: Duration,
    /// CPU time of the messages that were finished, which may have begun in an earlier bucket.
    pub busy_time: Duration,
    /// Peak queue length, including the message in service. Zero unless processing cost is
    /// simulated.
    pub peak_queue_len: u32,
}

/// Per-node load of one cluster over time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClusterLoadView {
    pub name: String,
    pub bucket_width: Duration,
    pub nodes: Vec<NodeLoadSeries>,
}

/// The load of one node over time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeLoadSeries {
    pub name: String,
    /// One cell per time bucket.
    pub cells: Vec<LoadCell>,
}
