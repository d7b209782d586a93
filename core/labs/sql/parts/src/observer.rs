//! Measures and checks parts from outside, using only the trace and the committed rows.
//!
//! An observer is not part of the simulated system, so it sees all nodes and survives their
//! crashes. Each deployed part has one `Observer`, which this module defines together with its
//! input, the `Observation`, and its `Verdict`. The module `observers` drives all of them.
//!
//! The crate root defines the terms of checking, such as *untested*, and a shard's *share* of a
//! commit.

use crate::egress::Charge;
use crate::geography::Geography;
use crate::limits::TokenLevel;
use crate::limits::pool::QueuedTask;
use crate::limits::throttle::Throttle;
use crate::{AppliedRequest, Disks, Payload, SentMessage, Tables};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;
use dyn_clone::DynClone;
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{Duration, NodeId, NodeTable, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_runtime::lab::hooks::Transmission;
use shardlab_sim::Fault;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::gateway::TxnTrace;
use shardlab_sql::metadata::Metadata;
use shardlab_sql::shard::SharedChange;
use shardlab_sql::txn::TxnId;
use shardlab_workload::TrafficEvent;

/// Background work that makes no progress for this long, beyond its own interval, has stopped.
/// A verdict about the work that was done would then hide the work that was not.
pub(super) const STALL_TIME: Duration = Duration::seconds(2);

/// Something that happened in the run, as it is presented to one observer.
#[derive(Clone, Copy)]
pub enum Observation<'a> {
    /// An event of the observed part.
    Own(&'a dyn Payload),
    /// A shard's share of a commit, reported once. Rows have the columns of the latest
    /// `Catalog`, and end in their row ID.
    Committed {
        shard: usize,
        txn: TxnId,
        changes: &'a [SharedChange],
        /// The transaction, if it is an autocommit statement that a part ran with `query`.
        part_query: Option<TxnId>,
    },
    /// The catalog at deployment, and each later version.
    Catalog(&'a Rc<Catalog>),
    /// A fault of the event's node, such as a crash.
    Fault(Fault),
    /// An event of another part.
    OtherPart(&'a dyn Payload),
    /// A shard's leader has applied a request from its log. A later leader may report it again.
    /// The shard may have rejected the request, and its rows may have older columns.
    Applied(AppliedRequest<'a>),
    /// A step of the workload, such as the start of a request.
    Workload(&'a TrafficEvent),
    /// The workload or a part was told that its transaction committed.
    Acknowledged(&'a TxnTrace),
    /// A scripted statement has succeeded, and may have committed its transaction.
    ScriptSucceeded(&'a TxnTrace),
    /// A state that the controllers have stored. It precedes any `Catalog` from it.
    Metadata(&'a Metadata),
    /// The event's message is charged as traffic between regions.
    Charged(Charge, &'a Geography),
    /// The state of the cluster after each event and fault.
    Cluster(ClusterState<'a>),
    /// At deployment, the observer of each earlier version of the part.
    Predecessor(&'a dyn Any),
    /// The part has been changed or removed, and only finishes its work from now on.
    Retired,
    /// Any other event, which shows only that time has passed.
    Other,
}

/// The state that the trace does not show.
#[derive(Clone, Copy)]
pub struct ClusterState<'a> {
    pub nodes: &'a NodeTable,
    pub disks: &'a dyn Disks,
    pub geography: &'a Rc<Geography>,
    /// The tasks that wait for a pooled connection. The trace shows a wait only when it ends.
    pub queued_tasks: &'a [QueuedTask],
}

/// The state of a part that the lab draws, or adds to its own metrics.
#[derive(Clone, Copy, Debug)]
pub enum ObserverView<'a> {
    Buffer {
        /// The node that holds the buffer, once it has accepted a write.
        worker: Option<NodeId>,
        /// The rows, in millionths, that were written later on behalf of each kind of request.
        deferred_rows: &'a BTreeMap<Rc<str>, i64>,
    },
    Throttle(Throttle),
    /// The retries that a retry policy has saved up.
    RetryBudget(TokenLevel),
}

/// The outcome of checking an invariant. The variants are ordered by severity, so the maximum of
/// several verdicts is the worst.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// Says what was checked, such as "212 cache hits were fresh".
    Holds(String),
    /// Says why the run proves nothing.
    Untested(&'static str),
    /// Describes the first violation, with the trace event that shows it.
    Violated(String, u32),
}

impl Verdict {
    /// A verdict that holds for what `checked` describes, and that admits to the `unchecked` rest,
    /// which it counts in units of `noun`.
    #[must_use]
    pub fn holds_except(checked: String, unchecked: u64, noun: &str) -> Self {
        Self::Holds(match unchecked {
            0 => checked,
            count => alloc::format!("{checked}; {} unchecked", pluralize(count, noun)),
        })
    }
}

/// The summary that the page shows for a part.
pub type Status = Vec<StatusLine>;

/// One line of a part's summary, such as "Hit rate" with the value "93 %".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatusLine {
    pub label: &'static str,
    pub value: String,
}

impl StatusLine {
    pub(crate) fn new(label: &'static str, value: String) -> Self {
        Self { label, value }
    }
}

/// Derives the metrics, status and verdict of one deployed part from the events of a run.
///
/// Checkpoints clone observers, so large state should be copy-on-write.
pub trait Observer: Any + DynClone + Debug {
    fn observe(&mut self, meta: EventMeta, observation: Observation<'_>);

    /// Sees every message. Those of Raft are only summaries.
    fn on_sent(&mut self, _message: &SentMessage<'_>, _transmission: Transmission) {}

    /// A shard's share of a commit on one of the part's own sessions. It precedes the
    /// `Observation::Committed` of the same share. Changes to a reference table are reported for
    /// the first shard only.
    fn on_own_commit(&mut self, _meta: EventMeta, _txn: TxnId, _changes: &[SharedChange]) {}

    /// Offers the committed rows at deployment, after each schema change and after the promotion
    /// of a standby. No row event shows the effects of these.
    fn reload_rows(&mut self, _tables: Tables<'_>) {}

    /// Checks and then drops the records that are no longer needed (see `pruning`).
    fn prune(&mut self, _tables: Tables<'_>) {}

    /// The current value of a metric. `None` if the part lacks that metric or has no value for it.
    fn metric(&self, keyword: &str, now: Time) -> Option<Number>;

    /// The reason why the part cannot tell the metric's present value, if there is one.
    fn unknown_value_reason(&self, _keyword: &str) -> Option<&'static str> {
        None
    }

    /// For a metric that is a quotient, its denominator. The values of several parts are averaged
    /// with these weights.
    fn metric_weight(&self, _keyword: &str) -> u64 {
        0
    }

    /// Whether the part has work left that no backlog metric counts, such as rows that predate it,
    /// or rows that it will delete once they are old enough.
    fn has_uncounted_work(&self, _: Tables<'_>) -> bool {
        false
    }

    /// Whether the verdict assumes that the shards still store the committed rows of `table`.
    fn relies_on_rows(&self, _table: &str) -> bool {
        true
    }

    /// Whether the part may have done wrong without a proven violation. A pass of another version
    /// of the part must not hide that (see `versions`).
    fn has_doubt(&self, _now: Time) -> bool {
        false
    }

    /// Evaluates an invariant as if the run ended now. `None` if it does not concern this part.
    fn verdict(&self, keyword: &str, tables: Tables<'_>) -> Option<Verdict>;

    /// Up to five lines for the part's card on the page.
    fn status(&self, now: Time) -> Status;

    /// The state that the lab's pictures and metrics need beyond `status` and `metric`.
    fn view(&self) -> Option<ObserverView<'_>> {
        None
    }
}
dyn_clone::clone_trait_object!(Observer);

/// One line of a status that shows a metric.
pub(super) struct MetricLine {
    pub label: &'static str,
    pub keyword: &'static str,
}

/// A status that consists of the observer's metrics. Those without a value are left out.
pub(super) fn status_of_metrics(
    observer: &dyn Observer,
    lines: &[MetricLine],
    now: Time,
) -> Status {
    let mut status = Status::new();
    for line in lines {
        if let Some(value) = observer.metric(line.keyword, now) {
            status.push(StatusLine::new(line.label, value.format()));
        }
    }
    status
}
