//! Client metrics: operation counts, latency and staleness. The terms are defined in [`super`].
//!
//! The trace records an operation as two events, its invocation and its completion. Whether the
//! result is right depends on what had been acknowledged at the invocation, so that state is saved
//! in a `PendingOp` and compared with the outcome at the completion. For example, `get x` is
//! invoked at 50 ms, when version 2 of x is the newest acknowledged one. If it returns version 1 at
//! 53 ms, it counts as an answer with a latency of 3 ms, and also as a stale read.
//!
//! An operation ends in one of four ways:
//!
//! - It is *answered*. A write whose precondition fails is answered too.
//! - It *fails*, because its client gave up, or because it is a read that the store refused.
//! - It is *rejected* by its own client, and so is never invoked.
//! - It is *abandoned*, because its client crashes, and so never completes.
//!
//! The submodule `staleness` decides whether a read missed a write, and `appends` extends that to
//! appends. `retries` remembers whether a failed operation later succeeded, which a verdict on
//! recovery needs. `query` computes the values that expectations refer to by keyword, and
//! `pruning` bounds the memory of a long run.

mod appends;
mod pruning;
mod query;
pub(super) mod retries;
mod stale_bursts;
mod staleness;

pub use query::{NO_CHECKED_READS, aggregate, is_read_metric, vacuous_reason};
pub use stale_bursts::StaleBurst;

use super::pending_deletes::PendingDeletes;
use super::{ClientEvent, Invocation, OpKind, Outcome};
use crate::lab::EventMeta;
use crate::metric::bloom::BloomFilter;
use crate::metric::ledger::LatestAck;
use crate::metric::write_history::WriteHistory;
use crate::metric::{Backlog, CommonMetrics, Histogram, ReplicaLedger};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::ops::RangeInclusive;
use pruning::AbandonedWaits;
use retries::{OpSample, RetryTracker};
use shardlab_base::cadence::Ticker;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_storage::{Item, Key, Value};
use staleness::{UnacknowledgedWrites, WriteFingerprint};

/// The number of answers from which a throughput is meaningful, however short the run has been.
pub const MIN_THROUGHPUT_ANSWERS: u64 = 30;

/// The quantile of the largest sample, in thousandths, as `Histogram::quantile` takes it.
const MAXIMUM: u64 = 1_000;

/// The number of stale reads that are remembered individually. A picture shows far fewer.
const MAX_RECENT_STALE_READS: usize = 256;

/// Identifies an operation within a cluster. The operations of one client sort together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct OpId {
    client: NodeId,
    /// The client's own number for the operation.
    op: u32,
}

impl OpId {
    /// The range that contains every operation of `client`.
    fn all_of(client: NodeId) -> RangeInclusive<Self> {
        Self { client, op: 0 }..=Self { client, op: u32::MAX }
    }
}

/// An operation that has been invoked and has not completed.
#[derive(Clone, Debug)]
struct PendingOp {
    started_at: Time,
    queue_time: Duration,
    kind: OpKind,
    is_delete: bool,
    /// `None` for a read or a delete.
    fingerprint: Option<WriteFingerprint>,
    /// The operation reads at a past timestamp, and so may miss newer writes.
    is_historical: bool,
    key: Key,
    /// The key's newest acknowledged write when the operation started.
    latest_ack: Option<LatestAck>,
    /// The number of writes that had been acknowledged when the operation started.
    prior_ack_count: u64,
    sample: OpSample,
}

impl PendingOp {
    /// The time since the operation was submitted, including its time in the client's queue.
    fn latency(&self, now: Time) -> Duration {
        now.since(self.started_at) + self.queue_time
    }
}

/// Identifies a refused batch, all of whose operations complete on one client in one instant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Refusal {
    client: NodeId,
    at: Time,
}

/// An operation that has ended, as it is reported to a lab's own metrics.
#[derive(Clone, Debug)]
pub struct CompletedOp {
    pub key: Key,
    pub kind: OpKind,
    /// Includes queue time; zero for a rejected operation.
    pub latency: Duration,
    /// False if the operation failed or was rejected.
    pub is_answered: bool,
}

/// Metrics of all clients of one cluster.
///
/// The large collections are behind an `Rc`, so that the checkpoints of a run can share them. Each
/// `first_*_seq` is the trace event that a verdict cites as evidence.
#[derive(Clone, Debug, Default)]
pub struct ClientMetrics {
    /// Latency of answered operations, including queue time.
    pub latency: Histogram,
    /// Operations that got no answer in time or were rolled back, and reads that were refused.
    pub failed: u64,
    /// Operations that their client dropped before starting them: the `shed-operations` metric.
    pub rejected: u64,
    /// The reads among the failed and the rejected operations.
    pub unanswered_reads: u64,
    pub first_rejected_seq: Option<u32>,
    /// Writes invoked.
    pub writes: u64,
    /// Whether any write was an append or a compare-and-swap. If such a write is executed twice,
    /// the store can hold a value that no acknowledgement shows.
    has_conditional_writes: bool,
    /// In a run with such writes, the values that a replica has stored but no acknowledgement has
    /// shown, and when. A reply with any other unknown value was altered on its way.
    unacknowledged_values: Rc<BTreeMap<WriteFingerprint, Time>>,
    /// The entries that were pruned from `unacknowledged_values`.
    old_unacknowledged_values: BloomFilter,
    appends: appends::AppendChecker,
    old_appends: appends::OldAppends,
    /// Reads whose key had an acknowledged write when they began. Only these can be stale.
    pub staleness_checked_reads: u64,
    /// Reads that missed a write acknowledged before they began.
    pub stale_reads: u64,
    pub(crate) stale_bursts: Vec<StaleBurst>,
    /// The latest of the `stale_reads`, oldest first.
    recent_stale_reads: Rc<VecDeque<OpId>>,
    /// Reads that are stale unless a match in one of the Bloom filters is genuine.
    pub(crate) unchecked_reads: u64,
    /// Stored values that have undone an acknowledged write unless such a match is genuine.
    pub(super) unchecked_values: u64,
    pub first_stale_read_seq: Option<u32>,
    pub first_failed_seq: Option<u32>,
    pub redirects: u64,
    pub retries: u64,
    /// Latency of answered reads, excluding queue time.
    pub read_latency: Histogram,
    /// Time from the overwrite of the returned value to the start of the read; zero for a fresh
    /// read.
    pub staleness: Histogram,
    /// The number of answered operations when the latest operation failed or was rejected.
    answers_at_last_failure: Option<u64>,
    /// The value of `staleness_checked_reads` after the latest stale read.
    checked_reads_at_last_stale_read: Option<u64>,
    /// When the latest operation failed or was rejected.
    pub last_failure_at: Option<Time>,
    /// The latest invocation time among the failed and the rejected operations.
    pub last_failed_start: Option<Time>,
    /// The latest invocation time among the answered operations.
    pub last_answered_start: Option<Time>,
    /// The latest invocation time among the `stale_reads`.
    pub last_stale_read_start: Option<Time>,
    /// For each key that has had a stale read, the latest invocation time among its checked reads.
    once_stale_keys: Rc<BTreeMap<Key, Time>>,
    /// The failed and the rejected operations, and the answers that followed them.
    pub(super) availability: RetryTracker,
    /// The stale reads, and the fresh ones that followed them.
    pub(super) freshness: RetryTracker,
    /// Whether a write was acknowledged while no replica had it on disk.
    pub has_unstored_ack: bool,
    /// Whether a client wrote a key while it was lost. That ends the loss without undoing it.
    pub(super) has_overwritten_loss: bool,
    /// The latest invocation time among the `staleness_checked_reads`.
    pub last_checked_read_start: Option<Time>,
    /// Whether any read, even a historical one, covered a key with an acknowledged write.
    has_read_written_key: bool,
    /// Invocation time of the first operation.
    started_at: Option<Time>,
    /// Acknowledged writes per key, used to find when the value of a stale read was overwritten.
    write_history: WriteHistory,
    /// Deletes that are unfinished or indeterminate, and so may explain an absent key.
    pending_deletes: PendingDeletes,
    /// The writes that are pending or have ended without a version. Any of them may have taken
    /// effect or may still do so.
    unacknowledged_writes: Rc<BTreeMap<WriteFingerprint, UnacknowledgedWrites>>,
    /// The entries that were pruned from `unacknowledged_writes`.
    old_indeterminate_writes: BloomFilter,
    /// By key hash, the newest stored item that repeats an acknowledged write under a higher
    /// version. It may undo a write whose acknowledgement is still on its way.
    repeated_writes: Rc<BTreeMap<u64, Item>>,
    /// The latest refusal of a write, by which the refused reads of its batch are recognized.
    last_refused_write: Option<Refusal>,
    pending: BTreeMap<OpId, PendingOp>,
    /// For each operation that was pending when its client crashed, how long it had waited.
    abandoned_waits: AbandonedWaits,
    /// The same for reads alone, without their time in the client's queue.
    abandoned_read_waits: AbandonedWaits,
    pruning: Ticker,
}

impl ClientMetrics {
    /// Returns the operation that the event completes, if any.
    pub fn record_event(
        &mut self,
        meta: EventMeta,
        event: &ClientEvent,
        common: &mut CommonMetrics,
    ) -> Option<CompletedOp> {
        self.prune_if_due(meta.at, &common.ledger);
        match event {
            ClientEvent::Invoked(invocation) => {
                self.record_invocation(meta, invocation, &common.ledger);
            }
            ClientEvent::Completed { op, outcome } => {
                return self.record_completion(meta, *op, outcome, common);
            }
            ClientEvent::Redirected { .. } => self.redirects += 1,
            ClientEvent::Retried { .. } => self.retries += 1,
            ClientEvent::Rejected { kind, key, origin } => {
                let sample = OpSample::new(meta.node, *kind, origin, meta.at);
                self.availability.record_failure(key, &sample);
                self.rejected += 1;
                self.first_rejected_seq.get_or_insert(meta.seq);
                self.record_unanswered(*kind, /* started_at */ meta.at, meta.at, common);
                return Some(CompletedOp {
                    key: key.clone(),
                    kind: *kind,
                    latency: Duration::ZERO,
                    is_answered: false,
                });
            }
        }
        None
    }

    /// Remembers an operation, with the acknowledged state against which its result is checked.
    fn record_invocation(
        &mut self,
        meta: EventMeta,
        invocation: &Invocation,
        ledger: &ReplicaLedger,
    ) {
        let (kind, key) = (invocation.kind, &invocation.key);
        self.started_at.get_or_insert(meta.at);
        self.writes += u64::from(!kind.is_read());
        self.has_overwritten_loss |= !kind.is_read() && ledger.is_lost(key);
        self.has_conditional_writes |= matches!(kind, OpKind::Cas | OpKind::Append);

        // From now on, a read may see this write although it is not acknowledged.
        let is_delete = kind == OpKind::Delete || invocation.value == Some(Value::Tombstone);
        if is_delete {
            self.pending_deletes.begin(key);
        }
        let writes_value = !kind.is_read() && !is_delete;
        let fingerprint = writes_value.then(|| WriteFingerprint::of_invocation(invocation));
        if let Some(fingerprint) = &fingerprint {
            let writes = Rc::make_mut(&mut self.unacknowledged_writes);
            let same = writes.entry(fingerprint.clone()).or_default();
            same.count += 1;
            same.value.clone_from(&invocation.value);
            same.last_invoked_at = meta.at;
        }

        let pending = PendingOp {
            started_at: meta.at,
            queue_time: invocation.queue_time,
            kind,
            is_delete,
            fingerprint,
            is_historical: invocation.is_historical,
            key: key.clone(),
            latest_ack: ledger.latest_ack(key),
            prior_ack_count: self.write_history.ack_count(),
            sample: OpSample::new(meta.node, kind, &invocation.origin, meta.at),
        };
        self.pending.insert(OpId { client: meta.node, op: invocation.op }, pending);
    }

    /// Abandons the operations of a client that crashed at `now`. Its writes become indeterminate.
    pub fn remove_client(&mut self, client: NodeId, now: Time) {
        for (_, pending) in self.pending.extract_if(OpId::all_of(client), |_, _| true) {
            self.abandoned_waits.push(pending.latency(now));
            if pending.kind.is_read() {
                self.abandoned_read_waits.push(now.since(pending.started_at));
            }
            if pending.is_delete {
                self.pending_deletes.end(&pending.key, /* indeterminate */ true);
            }
        }
    }

    /// Counts a completed operation as failed or answered. Returns `None` if it was not pending.
    fn record_completion(
        &mut self,
        meta: EventMeta,
        op: u32,
        outcome: &Outcome,
        common: &mut CommonMetrics,
    ) -> Option<CompletedOp> {
        let (client, now) = (meta.node, meta.at);
        let pending = self.pending.remove(&OpId { client, op })?;

        // A timeout reports no version, so the ledger cannot order the write, and later reads may
        // legitimately see its effect. Such a write stays unacknowledged for ever.
        let is_indeterminate = *outcome == Outcome::Unknown;
        if !is_indeterminate && let Some(fingerprint) = &pending.fingerprint {
            self.settle_write(fingerprint);
        }
        if pending.is_delete {
            self.pending_deletes.end(&pending.key, is_indeterminate);
        }

        let is_refused = *outcome == Outcome::Refused;
        if is_refused && !pending.kind.is_read() {
            self.last_refused_write = Some(Refusal { client, at: now });
        }
        let is_batch_refusal = is_refused && self.is_in_conditional_batch(client, &pending, now);
        let is_answered = !outcome.is_failure(pending.kind) || is_batch_refusal;
        if is_answered {
            self.record_answer(meta, op, &pending, outcome, common);
            self.record_answered_retry(&pending, now);
        } else {
            self.failed += 1;
            self.availability.record_failure(&pending.key, &pending.sample);
            self.first_failed_seq.get_or_insert(meta.seq);
            self.record_unanswered(pending.kind, pending.started_at, now, common);
        }
        let latency = pending.latency(now);
        Some(CompletedOp { key: pending.key, kind: pending.kind, latency, is_answered })
    }

    /// Counts an answer as a retry of the similar operations that have failed or may yet time out.
    fn record_answered_retry(&mut self, answered: &PendingOp, now: Time) {
        self.availability.record_success(&answered.key, &answered.sample, now);
        for (_, other) in self.pending.range_mut(OpId::all_of(answered.sample.class.client)) {
            if other.key == answered.key {
                other.sample.observe_success(&answered.sample, now);
            }
        }
    }

    /// Counts a completed `get` if it could have turned out stale. Without any such read, the
    /// `fresh` invariant is untested.
    fn count_checked_read(
        &mut self,
        pending: &PendingOp,
        outcome: &Outcome,
        is_stale: bool,
        now: Time,
    ) {
        let has_result = matches!(outcome, Outcome::Found(_) | Outcome::Absent);
        if pending.kind != OpKind::Get || !has_result || pending.latest_ack.is_none() {
            return;
        }
        self.has_read_written_key = true;
        // While a delete is unresolved, absence is accepted whatever was written, and proves
        // nothing.
        let is_excused =
            *outcome == Outcome::Absent && self.pending_deletes.may_be_absent(&pending.key);
        if !pending.is_historical && !is_excused {
            self.record_checked_read(pending.started_at);
            self.record_key_read(&pending.key, pending, is_stale, now);
        }
    }

    fn record_checked_read(&mut self, started_at: Time) {
        self.staleness_checked_reads += 1;
        self.last_checked_read_start = self.last_checked_read_start.max(Some(started_at));
    }

    /// Updates the metrics that failed and rejected operations have in common.
    fn record_unanswered(
        &mut self,
        kind: OpKind,
        started_at: Time,
        now: Time,
        common: &mut CommonMetrics,
    ) {
        self.last_failed_start = self.last_failed_start.max(Some(started_at));
        self.last_failure_at = Some(now);
        self.answers_at_last_failure = Some(self.answered_count());
        self.unanswered_reads += u64::from(kind.is_read());
        common.series.bucket_mut(now).failed += 1;
    }

    /// Records an answered operation: its latency, and the staleness of a read or the
    /// acknowledgement of a write.
    fn record_answer(
        &mut self,
        meta: EventMeta,
        op: u32,
        pending: &PendingOp,
        outcome: &Outcome,
        common: &mut CommonMetrics,
    ) {
        let now = meta.at;
        let id = OpId { client: meta.node, op };
        let unchecked_before = self.unchecked_reads;
        let missed_write_at = match outcome {
            Outcome::Found(item) => self.get_stale_since(id, pending, Some(&**item), common),
            Outcome::Absent if pending.kind == OpKind::Get => {
                self.get_stale_since(id, pending, /* found */ None, common)
            }
            Outcome::Rows(rows) => self.scan_stale_since(pending, rows, now, common),
            Outcome::Written(item) => {
                self.record_acked_write(meta, pending, item, &mut common.ledger);
                None
            }
            Outcome::Absent | Outcome::CasMismatch(_) | Outcome::Refused | Outcome::Unknown => None,
        };

        // A historical read contributes to staleness, but is no violation.
        let is_stale = missed_write_at.is_some() && !pending.is_historical;
        if is_stale || self.unchecked_reads == unchecked_before {
            self.count_checked_read(pending, outcome, is_stale, now);
        }
        if is_stale {
            self.stale_reads += 1;
            stale_bursts::record(&mut self.stale_bursts, now, meta.seq);
            let recent = Rc::make_mut(&mut self.recent_stale_reads);
            if recent.len() == MAX_RECENT_STALE_READS {
                recent.pop_front();
            }
            recent.push_back(id);
            self.last_stale_read_start = self.last_stale_read_start.max(Some(pending.started_at));
            self.checked_reads_at_last_stale_read = Some(self.staleness_checked_reads);
            self.first_stale_read_seq.get_or_insert(meta.seq);
        }
        if pending.kind.is_read() && *outcome != Outcome::Refused {
            let staleness =
                missed_write_at.map_or(Duration::ZERO, |since| pending.started_at.since(since));
            // Unlike `latency`, this measures only the store, so the client's queue is excluded.
            self.read_latency.add(now.since(pending.started_at));
            self.staleness.add(staleness);
        }

        let latency = pending.latency(now);
        self.latency.add(latency);
        self.last_answered_start = self.last_answered_start.max(Some(pending.started_at));
        let bucket = common.series.bucket_mut(now);
        bucket.succeeded += u32::from(!is_stale);
        bucket.failed += u32::from(is_stale);
        bucket.wrong_results += u32::from(is_stale);
        bucket.latency_sum += latency.0;
        bucket.latency_max = bucket.latency_max.max(latency.0);
    }

    /// Whether the recent operation `op` of `client` was counted as a stale read. Pictures ask here
    /// instead of judging a read themselves, so that they cannot contradict the verdict.
    #[must_use]
    pub fn was_stale(&self, client: NodeId, op: u32) -> bool {
        self.recent_stale_reads.contains(&OpId { client, op })
    }

    /// If a `get` that returned `found` missed a write, returns when that write was acknowledged.
    /// The write may also be a concurrent one (a sibling), whose absence only the lab can detect.
    fn get_stale_since(
        &mut self,
        id: OpId,
        read: &PendingOp,
        found: Option<&Item>,
        common: &CommonMetrics,
    ) -> Option<Time> {
        let missed_sibling =
            common.missed_sibling.filter(|missed| missed.client == id.client && missed.op == id.op);
        self.check_read(&read.key, found, read.latest_ack, read, &common.ledger)
            .or(missed_sibling.map(|missed| missed.acked_at))
    }

    /// Whether `refused` shares a batch with a conditional write. A failed condition refuses the
    /// whole batch, which is a valid answer even to its reads. A batch completes in one instant, so
    /// the write is either still pending or has just been refused.
    fn is_in_conditional_batch(&self, client: NodeId, refused: &PendingOp, now: Time) -> bool {
        if self.last_refused_write == Some(Refusal { client, at: now }) {
            return true;
        }
        self.pending.range(OpId::all_of(client)).any(|(_, other)| {
            let is_in_same_batch = other.started_at == refused.started_at;
            is_in_same_batch && matches!(other.kind, OpKind::Cas | OpKind::Append)
        })
    }

    /// Sequence numbers of the events that best explain a metric.
    #[must_use]
    pub fn evidence(&self, name: &str, common: &CommonMetrics) -> [Option<u32>; 2] {
        match name {
            "available" => {
                [common.first_unavailable_seq, self.first_failed_seq.or(self.first_rejected_seq)]
            }
            "shed-operations" => [self.first_rejected_seq, None],
            "failed" => [self.first_failed_seq, None],
            "stale-reads" => [self.first_stale_read_seq, None],
            _ => [None, None],
        }
    }

    /// The operations still in flight, each as if it had failed at `now`.
    pub fn pending_as_failed(&self, now: Time) -> impl Iterator<Item = CompletedOp> {
        self.pending.values().map(move |pending| CompletedOp {
            key: pending.key.clone(),
            kind: pending.kind,
            latency: pending.latency(now),
            is_answered: false,
        })
    }

    /// The invocation times of the operations still in flight.
    pub fn pending_starts(&self) -> impl Iterator<Item = Time> {
        self.pending.values().map(|pending| pending.started_at)
    }

    /// Counts operations pending for longer than `timeout`, plus those queued behind them. An
    /// operation that was overdue when its client crashed still counts.
    #[must_use]
    pub fn overdue_op_count(
        &self,
        now: Time,
        timeout: Duration,
        queued_count: &dyn Fn(NodeId) -> u64,
    ) -> u64 {
        let (mut count, mut previous_client) = (0, None);
        for (id, pending) in &self.pending {
            if pending.latency(now) <= timeout {
                continue;
            }
            count += 1;
            // A client's operations are adjacent in the map, and its queue counts only once.
            if previous_client != Some(id.client) {
                count += queued_count(id.client);
                previous_client = Some(id.client);
            }
        }
        count + self.abandoned_waits.count_above(timeout)
    }

    /// The stalled operations, including those queued behind them.
    #[must_use]
    pub fn backlog(&self, now: Time, queued_count: &dyn Fn(NodeId) -> u64) -> Backlog {
        let threshold = Backlog::stall_threshold(&self.latency);
        let stalled = self.overdue_op_count(now, threshold, queued_count);
        Backlog { answered: self.answered_count(), stalled }
    }

    /// The stalled reads. Like `read_latency`, this leaves out the client's queue.
    #[must_use]
    pub fn read_backlog(&self, now: Time) -> Backlog {
        let reads = self.pending.values().filter(|pending| pending.kind.is_read());
        let waits = reads.map(|read| now.since(read.started_at));
        let mut backlog = Backlog::new(&self.read_latency, waits);
        let threshold = Backlog::stall_threshold(&self.read_latency);
        backlog.stalled += self.abandoned_read_waits.count_above(threshold);
        backlog
    }

    /// Whether any client has started or rejected an operation.
    #[must_use]
    pub fn has_requests(&self) -> bool {
        self.started_at.is_some() || self.rejected > 0
    }

    /// Whether a client crashed with an operation pending, which might never have been answered.
    #[must_use]
    pub fn has_abandoned_op(&self) -> bool {
        !self.abandoned_waits.is_empty()
    }

    /// Whether a pending operation has waited too long to pass for ordinary traffic in flight:
    /// longer than `timeout`, or longer than the slowest answered operation.
    #[must_use]
    pub fn has_stalled_op(&self, now: Time, timeout: Duration) -> bool {
        let ordinary_wait = self.latency.quantile(MAXIMUM).min(timeout);
        self.pending.values().any(|pending| now.since(pending.started_at) > ordinary_wait)
    }

    /// Whether an operation was answered after the latest failure, or there was no failure.
    #[must_use]
    pub fn was_last_op_answered(&self) -> bool {
        self.answers_at_last_failure != Some(self.answered_count())
    }

    /// Whether a read was found fresh after the latest stale read, or no read was stale.
    #[must_use]
    pub fn was_last_read_fresh(&self) -> bool {
        self.checked_reads_at_last_stale_read != Some(self.staleness_checked_reads)
    }

    /// Whether enough answers or enough time have passed to measure a rate. A first answer after
    /// 2 ms amounts to 500 per second, however rarely the clients send.
    #[must_use]
    pub fn has_stable_throughput(&self, now: Time) -> bool {
        const MIN_DURATION: Duration = Duration::millis(1_000);
        self.answered_count() >= MIN_THROUGHPUT_ANSWERS
            || self.started_at.is_some_and(|started_at| now.since(started_at) >= MIN_DURATION)
    }

    #[must_use]
    pub fn answered_count(&self) -> u64 {
        self.latency.sample_count()
    }
}
