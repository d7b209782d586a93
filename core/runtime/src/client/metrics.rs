//! Client metrics: operation counts, latency and staleness.
//!
//! Reads are checked against `common.ledger`, which records each key's newest acknowledged write.
//! A `seq` is the sequence number of a trace event.

use super::pending_deletes::PendingDeletes;
use super::{ClientEvent, Invocation, OpKind, Outcome, ScanRows};
use crate::metric::ledger::LatestAck;
use crate::metric::write_history::WriteHistory;
use crate::metric::{Backlog, CommonMetrics, Histogram, ReplicaLedger};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use shardlab_base::hash::StableHasher;
use shardlab_base::number::{Number, fraction_millionths};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_storage::{Item, Key, Value};

/// The number of answers from which a throughput is meaningful, however short the run has been.
pub const MIN_THROUGHPUT_ANSWERS: u64 = 30;

/// The value that a write would store, by which a read of it can be recognized without its version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct WriteFingerprint {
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
}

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
    /// Keyed by client and operation ID.
    pending: BTreeMap<(NodeId, u32), PendingOp>,
    /// For each operation that was pending when its client crashed, how long it had waited.
    abandoned_waits: Vec<Duration>,
}

impl ClientMetrics {
    /// Returns the operation that the event completes, if any.
    pub fn record_event(
        &mut self,
        node: NodeId,
        at: Time,
        seq: u32,
        event: &ClientEvent,
        common: &mut CommonMetrics,
    ) -> Option<CompletedOp> {
        match event {
            ClientEvent::Invoked(invocation) => {
                let Invocation { op: op_id, kind, key, value, queue_time, is_historical, .. } =
                    &**invocation;
                let (kind, latest_ack) = (*kind, common.ledger.latest_ack(key));
                self.started_at.get_or_insert(at);
                self.writes += u64::from(!kind.is_read());
                self.has_conditional_writes |= matches!(kind, OpKind::Cas | OpKind::Append);
                let is_delete = kind == OpKind::Delete || *value == Some(Value::Tombstone);
                if is_delete {
                    self.pending_deletes.begin(key);
                }
                let stored_value = value.as_ref().filter(|_| kind != OpKind::Append);
                let is_value_write = !kind.is_read() && !is_delete;
                let suffix = match value {
                    Some(Value::Text(text)) if kind == OpKind::Append => Some(text.clone()),
                    _ => None,
                };
                let fingerprint = is_value_write.then(|| WriteFingerprint {
                    suffix,
                    ..WriteFingerprint::new(key, stored_value)
                });
                if let Some(fingerprint) = &fingerprint {
                    *Rc::make_mut(&mut self.unacknowledged_writes)
                        .entry(fingerprint.clone())
                        .or_default() += 1;
                }
                let (key, is_historical) = (key.clone(), *is_historical);
                let pending = PendingOp {
                    started_at: at,
                    queue_time: *queue_time,
                    kind,
                    is_delete,
                    fingerprint,
                    is_historical,
                    key,
                    latest_ack,
                    prior_ack_count: self.write_history.ack_count(),
                };
                self.pending.insert((node, *op_id), pending);
            }
            ClientEvent::Completed { op: op_id, outcome } => {
                return self.record_completion((node, at, seq), *op_id, outcome, common);
            }
            ClientEvent::Redirected { .. } => self.redirects += 1,
            ClientEvent::Retried { .. } => self.retries += 1,
            ClientEvent::Rejected { kind, key } => {
                self.rejected += 1;
                self.last_failure_at = Some(at);
                self.answers_at_last_failure = Some(self.answered_count());
                self.unanswered_reads += u64::from(kind.is_read());
                self.first_rejected_seq.get_or_insert(seq);
                common.series.bucket_mut(at).failed += 1;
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

    /// Abandons the operations of a client that crashed at `now`. Its writes become indeterminate.
    pub fn remove_client(&mut self, client: NodeId, now: Time) {
        for (_, pending) in self.pending.extract_if((client, 0)..=(client, u32::MAX), |_, _| true) {
            self.abandoned_waits.push(now.since(pending.started_at) + pending.queue_time);
            if pending.is_delete {
                self.pending_deletes.end(&pending.key, /* indeterminate */ true);
            }
        }
    }

    fn record_completion(
        &mut self,
        (node, now, seq): (NodeId, Time, u32),
        op_id: u32,
        outcome: &Outcome,
        common: &mut CommonMetrics,
    ) -> Option<CompletedOp> {
        let pending = self.pending.remove(&(node, op_id))?;
        let latency = now.since(pending.started_at) + pending.queue_time;
        // A timeout reports no version, so the ledger cannot order the write, and later reads may
        // legitimately see its effect.
        let is_indeterminate = *outcome == Outcome::Unknown;
        if let Some(fingerprint) = pending.fingerprint.as_ref().filter(|_| !is_indeterminate) {
            self.settle_write(fingerprint);
        }
        if pending.is_delete {
            self.pending_deletes.end(&pending.key, is_indeterminate);
        }
        let mut missed_write_at = None;
        let is_read_result = matches!(outcome, Outcome::Found(_) | Outcome::Absent);
        let is_checked =
            pending.kind == OpKind::Get && pending.latest_ack.is_some() && !pending.is_historical;
        // While a delete is unresolved, absence is accepted whatever was written, and proves nothing.
        let is_excused =
            *outcome == Outcome::Absent && self.pending_deletes.may_be_absent(&pending.key);
        self.staleness_checked_reads += u64::from(is_checked && is_read_result && !is_excused);
        self.has_read_written_key |=
            pending.kind == OpKind::Get && is_read_result && pending.latest_ack.is_some();
        let is_refused = *outcome == Outcome::Refused;
        if is_refused && !pending.kind.is_read() {
            self.last_refused_write = Some((node, now));
        }
        let is_batch_refusal = is_refused && self.is_in_conditional_batch(node, &pending, now);
        if outcome.is_failure(pending.kind) && !is_batch_refusal {
            self.failed += 1;
            self.last_failure_at = Some(now);
            self.answers_at_last_failure = Some(self.answered_count());
            self.unanswered_reads += u64::from(pending.kind.is_read());
            self.first_failed_seq.get_or_insert(seq);
            common.series.bucket_mut(now).failed += 1;
            return Some(CompletedOp {
                key: pending.key,
                kind: pending.kind,
                latency,
                is_answered: false,
            });
        }
        match outcome {
            Outcome::Written(item) => {
                self.record_acked_write(item, (pending.started_at, now), common);
                if !self.unacknowledged_values.is_empty() {
                    Rc::make_mut(&mut self.unacknowledged_values)
                        .remove(&WriteFingerprint::of_item(item));
                }
                // A later write of the batch may store another value under the same version.
                let mut rest = self.pending.range((node, 0)..=(node, u32::MAX));
                if rest.all(|(_, other)| other.key != item.key || other.kind.is_read()) {
                    common.ledger.record_acked_value(item, pending.requested_digest(&item.value));
                }
                self.check_repeated_write(&item.key, now, &mut common.ledger);
            }
            Outcome::Found(item) => {
                let (key, at) = (&pending.key, pending.started_at);
                missed_write_at =
                    self.stale_since(key, Some(item), pending.latest_ack, at, &common.ledger);
            }
            Outcome::Absent if pending.kind == OpKind::Get => {
                let (key, at) = (&pending.key, pending.started_at);
                missed_write_at =
                    self.stale_since(key, None, pending.latest_ack, at, &common.ledger);
            }
            Outcome::Rows(rows) => missed_write_at = self.scan_stale_since(&pending, rows, common),
            Outcome::Absent | Outcome::CasMismatch(_) | Outcome::Refused | Outcome::Unknown => {}
        }
        // A historical read contributes to staleness, but is no violation.
        let is_stale = missed_write_at.is_some() && !pending.is_historical;
        if is_stale {
            self.stale_reads += 1;
            self.last_stale_read_at = Some(now);
            self.checked_reads_at_last_stale_read = Some(self.staleness_checked_reads);
            self.first_stale_read_seq.get_or_insert(seq);
        }
        if pending.kind.is_read() && !is_refused {
            let staleness =
                missed_write_at.map_or(Duration::ZERO, |since| pending.started_at.since(since));
            // Unlike `latency`, this measures only the store, so the client's queue is excluded.
            self.read_latency.add(now.since(pending.started_at));
            self.staleness.add(staleness);
        }
        self.latency.add(latency);
        let bucket = common.series.bucket_mut(now);
        bucket.succeeded += u32::from(!is_stale);
        bucket.failed += u32::from(is_stale);
        bucket.wrong_results += u32::from(is_stale);
        bucket.latency_sum += latency.0;
        bucket.latency_max = bucket.latency_max.max(latency.0);
        Some(CompletedOp { key: pending.key, kind: pending.kind, latency, is_answered: true })
    }

    /// Whether `refused` shares a batch with a conditional write. A failed condition refuses the
    /// whole batch, which is a valid answer even to its reads. A batch completes in one instant, so
    /// the write is either still pending or has just been refused.
    fn is_in_conditional_batch(&self, client: NodeId, refused: &PendingOp, now: Time) -> bool {
        let mut rest = self.pending.range((client, 0)..=(client, u32::MAX));
        self.last_refused_write == Some((client, now))
            || rest.any(|(_, other)| {
                other.started_at == refused.started_at
                    && matches!(other.kind, OpKind::Cas | OpKind::Append)
            })
    }

    /// If a read that started at `at` missed a write, returns when that write was acknowledged.
    fn stale_since(
        &self,
        key: &Key,
        found: Option<&Item>,
        latest_ack: Option<LatestAck>,
        at: Time,
        ledger: &ReplicaLedger,
    ) -> Option<Time> {
        let (latest_ack, write_history) = (latest_ack?, &self.write_history);
        match found {
            Some(item) if self.has_altered_value(item, latest_ack, ledger) => {
                Some(write_history.superseded_at(key, /* found */ None, latest_ack.version))
            }
            Some(item) if item.version > latest_ack.version => self.replay_stale_since(item, at),
            Some(item) => write_history.stale_since(item, latest_ack, at),
            // Absence is correct if an unfinished or acknowledged delete may be the last write.
            None if self.pending_deletes.may_be_absent(key)
                || write_history.explains_absence(key, latest_ack.last_write_start, at) =>
            {
                None
            }
            // Treat the read as having returned the newest tombstone.
            None if latest_ack.is_tombstone => {
                let tombstone =
                    Item { key: key.clone(), version: latest_ack.version, value: Value::Tombstone };
                write_history.stale_since(&tombstone, latest_ack, at)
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
        // A write that overlaps the read explains its own value. After a fork, it may even have the
        // same version as the earlier write.
        let is_overlapping_write = self.unacknowledged_writes.contains_key(&fingerprint)
            || was_stored && self.may_be_unacknowledged(item);
        is_unexpected
            && !is_overlapping_write
            && ledger.latest_ack(&item.key).is_none_or(|ack| ack.value_digest != Some(digest))
    }

    /// Like `stale_since`, for an item whose version is above every acknowledged one.
    ///
    /// A duplicate request can store an old value under a new version, which would pass for a
    /// recent write. It is told apart by its value, unless an unacknowledged write has that too.
    fn replay_stale_since(&self, item: &Item, at: Time) -> Option<Time> {
        if self.may_be_unacknowledged(item) {
            return None;
        }
        self.write_history.value_overwritten_at(item, at)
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
        item: &Item,
        (started_at, now): (Time, Time),
        common: &mut CommonMetrics,
    ) {
        self.write_history.record_acked_write(
            item,
            common.ledger.latest_ack(&item.key),
            started_at,
            now,
        );
        common.ledger.record_acked_write(item, started_at, now);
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
            latency: now.since(pending.started_at) + pending.queue_time,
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
        for ((client, _), pending) in self.pending.iter() {
            if now.since(pending.started_at) + pending.queue_time > timeout {
                // A client's operations are adjacent in the map, and its queue counts only once.
                count += 1 + if previous_client.replace(client) == Some(client) {
                    0
                } else {
                    queued_count(*client)
                };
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
        let ordinary_wait = self.latency.quantile(1_000).min(timeout);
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
    let sum = |f: fn(&ClientMetrics) -> u64| -> u64 { clusters.clone().map(f).sum() };
    let (count, reason) = match name {
        "latency" | "p50" | "p99" | "p999" => {
            (sum(ClientMetrics::answered_count), "no operation was answered")
        }
        "available" | "failed" => {
            (sum(|m| m.answered_count() + m.failed + m.rejected), "no operation completed")
        }
        "stale-reads" => (sum(|m| m.staleness_checked_reads), NO_CHECKED_READS),
        _ if name.starts_with("staleness") && sum(|m| m.read_latency.sample_count()) > 0 => {
            (sum(|m| u64::from(m.has_read_written_key)), NO_CHECKED_READS)
        }
        _ if is_read_metric(name) => {
            (sum(|m| m.read_latency.sample_count()), "no read was answered")
        }
        _ => return None,
    };
    (count == 0).then_some(reason)
}

#[must_use]
pub fn is_read_metric(name: &str) -> bool {
    name.starts_with("read-p") || name.starts_with("staleness") || name == "messages-per-read"
}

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
    let sum = |f: fn(&ClientMetrics) -> u64| -> u64 { clusters.clone().map(f).sum() };
    let max_mean = |f: fn(&ClientMetrics) -> &Histogram| {
        Number::time(clusters.clone().map(|m| f(m).mean().0).max().unwrap_or(0))
    };
    let max_quantile = |f: fn(&ClientMetrics) -> &Histogram, per_mille| {
        Number::time(clusters.clone().map(|m| f(m).quantile(per_mille).0).max().unwrap_or(0))
    };
    let answered = || sum(ClientMetrics::answered_count);
    // Latency is undefined without answers, and availability without requests.
    let is_latency = matches!(name, "latency" | "p50" | "p99" | "p999");
    let none_answered = answered() == 0;
    let unanswered = || sum(|m| m.failed) + sum(|m| m.rejected) + overdue();
    if none_answered && (is_latency || name == "available" && unanswered() == 0) {
        return None;
    }
    Some(match name {
        "operations" => Number::count(answered() + sum(|m| m.failed)),
        "failed" => Number::count(sum(|m| m.failed)),
        "available" => {
            let total = answered() + unanswered();
            Number::fraction(fraction_millionths(answered(), total))
        }
        "shed-operations" => Number::count(sum(|m| m.rejected)),
        "stale-reads" => Number::count(sum(|m| m.stale_reads)),
        "latency" => max_mean(|m| &m.latency),
        "p50" => max_quantile(|m| &m.latency, 500),
        "p99" => max_quantile(|m| &m.latency, 990),
        "p999" => max_quantile(|m| &m.latency, 999),
        "read-p50" => max_quantile(|m| &m.read_latency, 500),
        "read-p99" => max_quantile(|m| &m.read_latency, 990),
        "read-p999" => max_quantile(|m| &m.read_latency, 999),
        "staleness" => max_mean(|m| &m.staleness),
        "staleness-p50" => max_quantile(|m| &m.staleness, 500),
        "staleness-p99" => max_quantile(|m| &m.staleness, 990),
        "staleness-p999" => max_quantile(|m| &m.staleness, 999),
        "staleness-max" => max_quantile(|m| &m.staleness, 1_000),
        "throughput" => {
            let started_at =
                clusters.clone().filter_map(|m| m.started_at).min().unwrap_or(Time::ZERO);
            // Converts operations per microsecond to millionths of an operation per second.
            Number::rate(
                u128::from(answered()) * 1_000_000_000_000
                    / u128::from(now.since(started_at).0.max(1)),
            )
        }
        "redirects" => Number::count(sum(|m| m.redirects)),
        "retries" => Number::count(sum(|m| m.retries)),
        _ => return None,
    })
}
