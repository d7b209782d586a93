//! Client metrics: operation counts, latency and staleness. The terms are defined in [`super`].
//!
//! Counts and latencies follow directly from the clients' events. Staleness is harder, because the
//! right answer to a read depends on the writes around it. When a read starts, this module notes
//! the key's newest acknowledged write, which the ledger records. When the read ends, it is stale
//! if it returned something older. Its *staleness* is the time from the acknowledgement of the
//! first write that it missed to its own start.
//!
//! For example, `put x 1` is acknowledged at 10 ms and `put x 2` at 20 ms. A read that starts at 50
//! ms and returns 1 is 30 ms stale. One that starts at 15 ms may return either value.
//!
//! Comparing versions is not always enough, and most of the code deals with three exceptions:
//!
//! - A read that finds nothing has no version. It is correct if some delete may have come last.
//! - A store that executes a duplicate of the request `put x 1` writes the old value under a new
//!   version. Such a *repeated write* is recognized by its value.
//! - A message may be altered in flight, so that the version is right and the value wrong.
//!
//! In each case, a write that is pending or indeterminate may explain the result. Its version is
//! unknown, so such writes are remembered by value, as a `WriteFingerprint`.

use super::pending_deletes::PendingDeletes;
use super::{ClientEvent, Invocation, OpKind, Outcome, ScanRows};
use crate::lab::EventMeta;
use crate::metric::ledger::LatestAck;
use crate::metric::write_history::WriteHistory;
use crate::metric::{Backlog, CommonMetrics, Histogram, ReplicaLedger};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::ops::RangeInclusive;
use shardlab_base::hash::StableHasher;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_storage::{Item, Key, Value};

/// The number of answers from which a throughput is meaningful, however short the run has been.
pub const MIN_THROUGHPUT_ANSWERS: u64 = 30;

/// Quantiles in thousandths, as `Histogram::quantile` takes them.
const P50: u64 = 500;
const P99: u64 = 990;
const P999: u64 = 999;
const MAXIMUM: u64 = 1_000;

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

/// The value that a write would store, by which a read of it can be recognized without its version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct WriteFingerprint {
    /// The hash of the key.
    key_position: u64,
    /// `None` for an append, of whose result only the end is known.
    value_digest: Option<u64>,
    /// The text that an append adds.
    suffix: Option<Rc<str>>,
}

impl WriteFingerprint {
    fn new(key: &Key, value: Option<&Value>) -> Self {
        let value_digest = value.map(StableHasher::of);
        Self { key_position: key.position(), value_digest, suffix: None }
    }

    fn of_item(item: &Item) -> Self {
        Self::new(&item.key, Some(&item.value))
    }

    /// The fingerprint of a write other than a delete.
    fn of_invocation(invocation: &Invocation) -> Self {
        let Invocation { kind, key, value, .. } = invocation;
        if *kind != OpKind::Append {
            return Self::new(key, value.as_ref());
        }
        let suffix = match value {
            Some(Value::Text(text)) => Some(text.clone()),
            _ => None,
        };
        Self { suffix, ..Self::new(key, /* value */ None) }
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
}

impl PendingOp {
    /// The time since the operation was submitted, including its time in the client's queue.
    fn latency(&self, now: Time) -> Duration {
        now.since(self.started_at) + self.queue_time
    }

    /// The hash of the value that this write sent, for comparison with the `stored` one. An append
    /// may store anything that ends in its suffix, and then yields `None`.
    fn requested_digest(&self, stored: &Value) -> Option<u64> {
        let write = self.fingerprint.as_ref()?;
        match (&write.suffix, stored) {
            (Some(suffix), Value::Text(text)) if !text.ends_with(&**suffix) => {
                Some(StableHasher::of(&Value::Text(suffix.clone())))
            }
            _ => write.value_digest,
        }
    }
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
    /// shown. A reply with any other unknown value was altered on its way.
    unacknowledged_values: Rc<BTreeSet<WriteFingerprint>>,
    /// Reads whose key had an acknowledged write when they began. Only these can be stale.
    pub staleness_checked_reads: u64,
    /// Reads that missed a write acknowledged before they began.
    pub stale_reads: u64,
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
    /// When the latest stale read was answered.
    pub last_stale_read_at: Option<Time>,
    /// Whether any read, even a historical one, covered a key with an acknowledged write.
    has_read_written_key: bool,
    /// Invocation time of the first operation.
    started_at: Option<Time>,
    /// Acknowledged writes per key, used to find when the value of a stale read was overwritten.
    write_history: WriteHistory,
    /// Deletes that are unfinished or indeterminate, and so may explain an absent key.
    pending_deletes: PendingDeletes,
    /// Counts the writes that are pending or have ended without a version. Any of them may have
    /// taken effect or may still do so.
    unacknowledged_writes: Rc<BTreeMap<WriteFingerprint, u32>>,
    /// By key hash, the newest stored item that repeats an acknowledged write under a higher
    /// version. It may undo a write whose acknowledgement is still on its way.
    repeated_writes: Rc<BTreeMap<u64, Item>>,
    /// The client and the time of the latest refusal of a write.
    last_refused_write: Option<(NodeId, Time)>,
    pending: BTreeMap<OpId, PendingOp>,
    /// For each operation that was pending when its client crashed, how long it had waited.
    abandoned_waits: Vec<Duration>,
}

impl ClientMetrics {
    /// Returns the operation that the event completes, if any.
    pub fn record_event(
        &mut self,
        meta: EventMeta,
        event: &ClientEvent,
        common: &mut CommonMetrics,
    ) -> Option<CompletedOp> {
        match event {
            ClientEvent::Invoked(invocation) => {
                self.record_invocation(meta, invocation, &common.ledger);
            }
            ClientEvent::Completed { op, outcome } => {
                return self.record_completion(meta, *op, outcome, common);
            }
            ClientEvent::Redirected { .. } => self.redirects += 1,
            ClientEvent::Retried { .. } => self.retries += 1,
            ClientEvent::Rejected { kind, key } => {
                self.rejected += 1;
                self.first_rejected_seq.get_or_insert(meta.seq);
                self.record_unanswered(*kind, meta.at, common);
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
            *writes.entry(fingerprint.clone()).or_default() += 1;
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
        };
        self.pending.insert(OpId { client: meta.node, op: invocation.op }, pending);
    }

    /// Abandons the operations of a client that crashed at `now`. Its writes become indeterminate.
    pub fn remove_client(&mut self, client: NodeId, now: Time) {
        for (_, pending) in self.pending.extract_if(OpId::all_of(client), |_, _| true) {
            self.abandoned_waits.push(pending.latency(now));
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
        self.count_checked_read(&pending, outcome);

        let is_refused = *outcome == Outcome::Refused;
        if is_refused && !pending.kind.is_read() {
            self.last_refused_write = Some((client, now));
        }
        let is_batch_refusal = is_refused && self.is_in_conditional_batch(client, &pending, now);
        let is_answered = !outcome.is_failure(pending.kind) || is_batch_refusal;
        if is_answered {
            self.record_answer(meta, &pending, outcome, common);
        } else {
            self.failed += 1;
            self.first_failed_seq.get_or_insert(meta.seq);
            self.record_unanswered(pending.kind, now, common);
        }
        let latency = pending.latency(now);
        Some(CompletedOp { key: pending.key, kind: pending.kind, latency, is_answered })
    }

    /// Counts a completed `get` if it could have turned out stale. Without any such read, the
    /// `fresh` invariant is untested.
    fn count_checked_read(&mut self, pending: &PendingOp, outcome: &Outcome) {
        let has_result = matches!(outcome, Outcome::Found(_) | Outcome::Absent);
        if pending.kind != OpKind::Get || !has_result || pending.latest_ack.is_none() {
            return;
        }
        self.has_read_written_key = true;
        // While a delete is unresolved, absence is accepted whatever was written, and proves
        // nothing.
        let is_excused =
            *outcome == Outcome::Absent && self.pending_deletes.may_be_absent(&pending.key);
        self.staleness_checked_reads += u64::from(!pending.is_historical && !is_excused);
    }

    /// Updates the metrics that failed and rejected operations have in common.
    fn record_unanswered(&mut self, kind: OpKind, now: Time, common: &mut CommonMetrics) {
        self.last_failure_at = Some(now);
        self.answers_at_last_failure = Some(self.answered_count());
        self.unanswered_reads += u64::from(kind.is_read());
        common.series.bucket_mut(now).failed += 1;
    }

    /// Records the latency of an answered operation, and the staleness of a read.
    fn record_answer(
        &mut self,
        meta: EventMeta,
        pending: &PendingOp,
        outcome: &Outcome,
        common: &mut CommonMetrics,
    ) {
        let now = meta.at;
        let get_stale_since = |found| {
            let PendingOp { key, latest_ack, started_at, .. } = pending;
            self.stale_since(key, found, *latest_ack, *started_at, &common.ledger)
        };
        let missed_write_at = match outcome {
            Outcome::Found(item) => get_stale_since(Some(&**item)),
            Outcome::Absent if pending.kind == OpKind::Get => get_stale_since(None),
            Outcome::Rows(rows) => self.scan_stale_since(pending, rows, common),
            Outcome::Written(item) => {
                self.record_acked_write(meta, pending, item, &mut common.ledger);
                None
            }
            Outcome::Absent | Outcome::CasMismatch(_) | Outcome::Refused | Outcome::Unknown => None,
        };

        // A historical read contributes to staleness, but is no violation.
        let is_stale = missed_write_at.is_some() && !pending.is_historical;
        if is_stale {
            self.stale_reads += 1;
            self.last_stale_read_at = Some(now);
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
        let bucket = common.series.bucket_mut(now);
        bucket.succeeded += u32::from(!is_stale);
        bucket.failed += u32::from(is_stale);
        bucket.wrong_results += u32::from(is_stale);
        bucket.latency_sum += latency.0;
        bucket.latency_max = bucket.latency_max.max(latency.0);
    }

    /// Whether `refused` shares a batch with a conditional write. A failed condition refuses the
    /// whole batch, which is a valid answer even to its reads. A batch completes in one instant, so
    /// the write is either still pending or has just been refused.
    fn is_in_conditional_batch(&self, client: NodeId, refused: &PendingOp, now: Time) -> bool {
        let mut rest = self.pending.range(OpId::all_of(client));
        self.last_refused_write == Some((client, now))
            || rest.any(|(_, other)| {
                other.started_at == refused.started_at
                    && matches!(other.kind, OpKind::Cas | OpKind::Append)
            })
    }

    /// If a read missed a write, returns when that write was acknowledged. The read began at
    /// `started_at`, when `latest_ack` was the key's newest acknowledged write, and returned
    /// `found`.
    fn stale_since(
        &self,
        key: &Key,
        found: Option<&Item>,
        latest_ack: Option<LatestAck>,
        started_at: Time,
        ledger: &ReplicaLedger,
    ) -> Option<Time> {
        let (latest_ack, write_history) = (latest_ack?, &self.write_history);
        match found {
            Some(item) if self.has_altered_value(item, latest_ack, ledger) => {
                Some(write_history.superseded_at(key, /* found */ None, latest_ack.version))
            }
            Some(item) if item.version > latest_ack.version => {
                self.replay_stale_since(item, started_at)
            }
            Some(item) => write_history.stale_since(item, latest_ack, started_at),
            // Absence is correct if an unfinished or acknowledged delete may be the last write.
            None if self.pending_deletes.may_be_absent(key)
                || write_history.explains_absence(key, latest_ack.last_write_start, started_at) =>
            {
                None
            }
            // Treat the read as having returned the newest tombstone.
            None if latest_ack.is_tombstone => {
                let tombstone =
                    Item { key: key.clone(), version: latest_ack.version, value: Value::Tombstone };
                write_history.stale_since(&tombstone, latest_ack, started_at)
            }
            // No delete explains the absence, so the read missed a write.
            None => {
                Some(write_history.superseded_at(key, /* found */ None, latest_ack.version))
            }
        }
    }

    /// Whether a read returned a sufficiently recent version, but not the value that was written.
    /// `latest_ack` is the key's newest acknowledged write when the read began.
    fn has_altered_value(
        &self,
        item: &Item,
        latest_ack: LatestAck,
        ledger: &ReplicaLedger,
    ) -> bool {
        // Only in a replicated log does a version identify a single value.
        if !ledger.is_replicated_log() {
            return false;
        }
        let digest = StableHasher::of(&item.value);
        let fingerprint = WriteFingerprint::of_item(item);
        let was_stored = self.unacknowledged_values.contains(&fingerprint);
        let is_unexpected = match item.version.cmp(&latest_ack.version) {
            Ordering::Less => false,
            Ordering::Equal => latest_ack.value_digest.is_some_and(|acked| acked != digest),
            Ordering::Greater => !was_stored && !self.write_history.may_contain_value(item),
        };
        // A write that overlaps the read explains its own value. If the log has diverged, it
        // may even have the same version as the earlier write.
        let is_overlapping_write = self.unacknowledged_writes.contains_key(&fingerprint)
            || (was_stored && self.may_be_unacknowledged(item));
        // So does a write that has been acknowledged while the read was in flight.
        let is_acknowledged_now =
            || ledger.latest_ack(&item.key).is_some_and(|ack| ack.value_digest == Some(digest));
        is_unexpected && !is_overlapping_write && !is_acknowledged_now()
    }

    /// Like `stale_since`, for an item whose version is above every acknowledged one.
    ///
    /// A duplicate request can store an old value under a new version, which would pass for a
    /// recent write. It is told apart by its value, unless an unacknowledged write has that too.
    fn replay_stale_since(&self, item: &Item, started_at: Time) -> Option<Time> {
        if self.may_be_unacknowledged(item) {
            return None;
        }
        self.write_history.value_overwritten_at(item, started_at)
    }

    /// Stops counting a write as unacknowledged, because its client has learned its outcome.
    fn settle_write(&mut self, fingerprint: &WriteFingerprint) {
        let writes = Rc::make_mut(&mut self.unacknowledged_writes);
        match writes.get_mut(fingerprint) {
            Some(count) if *count > 1 => *count -= 1,
            _ => {
                writes.remove(fingerprint);
            }
        }
    }

    /// Whether a write that is pending or indeterminate could have stored the value of `item`.
    fn may_be_unacknowledged(&self, item: &Item) -> bool {
        if item.value == Value::Tombstone {
            return self.pending_deletes.may_be_absent(&item.key);
        }
        let ends_with = |suffix: &Rc<str>| match &item.value {
            Value::Text(text) => text.ends_with(&**suffix),
            _ => false,
        };
        // The appends to a key sort before its other writes, because they have no digest.
        let mut appends = self
            .unacknowledged_writes
            .range(WriteFingerprint::new(&item.key, None)..)
            .map(|(write, _)| write)
            .take_while(|write| {
                write.key_position == item.key.position() && write.value_digest.is_none()
            });
        self.unacknowledged_writes.contains_key(&WriteFingerprint::of_item(item))
            || appends.any(|append| append.suffix.as_ref().is_none_or(ends_with))
    }

    /// Tells the ledger which of `common.stored_writes` undo an acknowledged write by repeating an
    /// earlier one. Their high versions would otherwise hide the loss.
    pub fn check_stored_writes(&mut self, now: Time, common: &mut CommonMetrics) {
        for item in common.stored_writes.drain(..) {
            if self.has_conditional_writes && !self.write_history.may_contain_value(&item) {
                Rc::make_mut(&mut self.unacknowledged_values)
                    .insert(WriteFingerprint::of_item(&item));
            }
            let latest_ack = common.ledger.latest_ack(&item.key);
            let is_above_acked = latest_ack.is_some_and(|ack| item.version > ack.version);
            if !is_above_acked || self.may_be_unacknowledged(&item) {
                continue;
            }
            let key = item.key.clone();
            let known = self.repeated_writes.get(&key.position());
            if known.is_none_or(|known| known.version < item.version) {
                Rc::make_mut(&mut self.repeated_writes).insert(key.position(), item);
            }
            self.check_repeated_write(&key, now, &mut common.ledger);
        }
    }

    /// Checks every repeated write again, after a fault has destroyed copies of the later ones.
    pub fn check_repeated_writes(&self, now: Time, ledger: &mut ReplicaLedger) {
        for item in self.repeated_writes.values() {
            self.check_repeated_write(&item.key, now, ledger);
        }
    }

    /// Tells the ledger if a repeated write of `key` has replaced a later, acknowledged one.
    fn check_repeated_write(&self, key: &Key, now: Time, ledger: &mut ReplicaLedger) {
        if let Some(item) = self.repeated_writes.get(&key.position())
            && ledger.latest_ack(key).is_some_and(|ack| item.version > ack.version)
            && self.write_history.value_overwritten_at(item, now).is_some()
        {
            ledger.record_replay(key);
        }
    }

    /// Applies `stale_since` to every key that a scan covers, as if each were read on its own.
    fn scan_stale_since(
        &mut self,
        pending: &PendingOp,
        rows: &ScanRows,
        common: &mut CommonMetrics,
    ) -> Option<Time> {
        let OpKind::Scan(limit) = pending.kind else { return None };
        let (mut is_checked, mut missed_at) = (false, Vec::new());
        for key in common.ledger.keys_from(&pending.key, &|key| rows.covers(limit, key)) {
            // The scan could not note every key's state when it began, so look that state up now.
            let latest_ack = common.ledger.latest_ack(&key).and_then(|current| {
                self.write_history.latest_ack_before(&key, pending.prior_ack_count, current)
            });
            let found = rows.get(&key);
            let is_excused = found.is_none() && self.pending_deletes.may_be_absent(&key);
            is_checked |= latest_ack.is_some() && !is_excused;
            missed_at.extend(self.stale_since(
                &key,
                found,
                latest_ack,
                pending.started_at,
                &common.ledger,
            ));
        }
        self.staleness_checked_reads += u64::from(is_checked && !pending.is_historical);
        self.has_read_written_key |= is_checked;
        missed_at.into_iter().min()
    }

    /// Records an acknowledged write, against which later reads are checked.
    fn record_acked_write(
        &mut self,
        meta: EventMeta,
        pending: &PendingOp,
        item: &Item,
        ledger: &mut ReplicaLedger,
    ) {
        let (started_at, now) = (pending.started_at, meta.at);
        self.write_history.record_acked_write(item, ledger.latest_ack(&item.key), started_at, now);
        ledger.record_acked_write(item, started_at, now);
        if !self.unacknowledged_values.is_empty() {
            Rc::make_mut(&mut self.unacknowledged_values).remove(&WriteFingerprint::of_item(item));
        }
        // A later write of the batch may store another value under the same version.
        let mut rest = self.pending.range(OpId::all_of(meta.node));
        if rest.all(|(_, other)| other.key != item.key || other.kind.is_read()) {
            ledger.record_acked_value(item, pending.requested_digest(&item.value));
        }
        self.check_repeated_write(&item.key, now, ledger);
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
        count + self.abandoned_waits.iter().filter(|wait| **wait > timeout).count() as u64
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
        Backlog::new(&self.read_latency, reads.map(|read| now.since(read.started_at)))
    }

    /// Whether a client crashed with an operation pending, which might never have been answered.
    #[must_use]
    pub fn has_abandoned_op(&self) -> bool {
        !self.abandoned_waits.is_empty()
    }

    /// Whether an operation has waited for longer than `timeout` or than any answered one, so that
    /// it cannot pass for ordinary traffic in flight, although it has not reached its deadline yet.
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

/// Explains why the named metric has no samples; `None` if it has some.
#[must_use]
pub fn vacuous_reason<'m>(
    name: &str,
    clusters: &(impl Iterator<Item = &'m ClientMetrics> + Clone),
) -> Option<&'static str> {
    let sum = |count: fn(&ClientMetrics) -> u64| -> u64 { clusters.clone().map(count).sum() };
    let (count, reason) = match name {
        "latency" | "p50" | "p99" | "p999" => {
            (sum(ClientMetrics::answered_count), "no operation was answered")
        }
        "available" | "failed" => (
            sum(|metrics| metrics.answered_count() + metrics.failed + metrics.rejected),
            "no operation completed",
        ),
        "stale-reads" => (sum(|metrics| metrics.staleness_checked_reads), NO_CHECKED_READS),
        _ if name.starts_with("staleness")
            && sum(|metrics| metrics.read_latency.sample_count()) > 0 =>
        {
            (sum(|metrics| u64::from(metrics.has_read_written_key)), NO_CHECKED_READS)
        }
        _ if is_read_metric(name) => {
            (sum(|metrics| metrics.read_latency.sample_count()), "no read was answered")
        }
        _ => return None,
    };
    (count == 0).then_some(reason)
}

/// Whether the named metric is sampled only from reads.
#[must_use]
pub fn is_read_metric(name: &str) -> bool {
    name.starts_with("read-p") || name.starts_with("staleness") || name == "messages-per-read"
}

/// The reason why a verdict on staleness is untested.
pub const NO_CHECKED_READS: &str = "no key was read after an acknowledged write to it";

/// Aggregates a metric over clusters. Latency and staleness are those of the worst cluster.
/// `overdue` counts operations pending past their timeout, which reduce availability.
#[must_use]
pub fn aggregate<'m>(
    name: &str,
    clusters: &(impl Iterator<Item = &'m ClientMetrics> + Clone),
    now: Time,
    overdue: impl Fn() -> u64,
) -> Option<Number> {
    let sum = |count: fn(&ClientMetrics) -> u64| -> u64 { clusters.clone().map(count).sum() };
    let max_mean = |histogram: fn(&ClientMetrics) -> &Histogram| {
        let means = clusters.clone().map(|metrics| histogram(metrics).mean().0);
        Number::time(means.max().unwrap_or(0))
    };
    let max_quantile = |histogram: fn(&ClientMetrics) -> &Histogram, per_mille| {
        let quantiles = clusters.clone().map(|metrics| histogram(metrics).quantile(per_mille).0);
        Number::time(quantiles.max().unwrap_or(0))
    };
    let answered = || sum(ClientMetrics::answered_count);
    // Latency is undefined without answers, and availability without requests.
    let is_latency = matches!(name, "latency" | "p50" | "p99" | "p999");
    let none_answered = answered() == 0;
    let unanswered = || sum(|metrics| metrics.failed) + sum(|metrics| metrics.rejected) + overdue();
    if none_answered && (is_latency || (name == "available" && unanswered() == 0)) {
        return None;
    }
    Some(match name {
        "operations" => Number::count(answered() + sum(|metrics| metrics.failed)),
        "failed" => Number::count(sum(|metrics| metrics.failed)),
        "available" => {
            let total = answered() + unanswered();
            Number::fraction(fraction_millionths(answered(), total))
        }
        "shed-operations" => Number::count(sum(|metrics| metrics.rejected)),
        "stale-reads" => Number::count(sum(|metrics| metrics.stale_reads)),
        "latency" => max_mean(|metrics| &metrics.latency),
        "p50" => max_quantile(|metrics| &metrics.latency, P50),
        "p99" => max_quantile(|metrics| &metrics.latency, P99),
        "p999" => max_quantile(|metrics| &metrics.latency, P999),
        "read-p50" => max_quantile(|metrics| &metrics.read_latency, P50),
        "read-p99" => max_quantile(|metrics| &metrics.read_latency, P99),
        "read-p999" => max_quantile(|metrics| &metrics.read_latency, P999),
        "staleness" => max_mean(|metrics| &metrics.staleness),
        "staleness-p50" => max_quantile(|metrics| &metrics.staleness, P50),
        "staleness-p99" => max_quantile(|metrics| &metrics.staleness, P99),
        "staleness-p999" => max_quantile(|metrics| &metrics.staleness, P999),
        "staleness-max" => max_quantile(|metrics| &metrics.staleness, MAXIMUM),
        "throughput" => {
            let started_at = clusters
                .clone()
                .filter_map(|metrics| metrics.started_at)
                .min()
                .unwrap_or(Time::ZERO);
            // Converts operations per microsecond to millionths of an operation per second.
            Number::rate(
                u128::from(answered()) * 1_000_000_000_000
                    / u128::from(now.since(started_at).0.max(1)),
            )
        }
        "redirects" => Number::count(sum(|metrics| metrics.redirects)),
        "retries" => Number::count(sum(|metrics| metrics.retries)),
        _ => return None,
    })
}
