//! Decides whether a read was stale, and by how much. The terms are defined in [`crate::client`].
//!
//! The right answer to a read depends on the writes around it. When a read starts, the metrics note
//! the key's newest acknowledged write, which the ledger records. When the read ends, it is stale
//! if it returned something older. Its *staleness* is the time from the acknowledgement of the
//! first write that it missed to its own start.
//!
//! For example, `put x 1` is acknowledged at 10 ms and `put x 2` at 20 ms. A read that starts at 50
//! ms and returns 1 is 30 ms stale. One that starts at 15 ms may return either value.
//!
//! Comparing versions is not always enough, and most of this module deals with three exceptions:
//!
//! - A read that finds nothing has no version. It is correct if some delete may have come last.
//! - A store that executes a duplicate of the request `put x 1` writes the old value under a new
//!   version. Such a *repeated write* is recognized by its value.
//! - A message may be altered in flight, so that the version is right and the value wrong.
//!
//! In each case, a write that is pending or indeterminate may explain the result. Its version is
//! unknown, so such writes are remembered by value, as a `WriteFingerprint`.
//!
//! Even the newest version can miss a write if it results from an append; see `appends`.

use super::appends::{OtherWrites, PossibleWrites, text_of};
use super::retries::OpSample;
use super::{ClientMetrics, OpId, PendingOp};
use crate::client::{Invocation, OpKind, ScanRows};
use crate::lab::EventMeta;
use crate::metric::bloom::BloomFilter;
use crate::metric::ledger::LatestAck;
use crate::metric::{CommonMetrics, ReplicaLedger};
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Ordering;
use shardlab_base::Time;
use shardlab_base::hash::StableHasher;
use shardlab_storage::{Item, Key, Value, Version};

/// The value that a write would store, by which a read of it can be recognized without its version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct WriteFingerprint {
    /// The hash of the key.
    pub(super) key_position: u64,
    /// `None` for an append, of whose result only the end is known.
    value_digest: Option<u64>,
    /// The text that an append adds.
    pub(super) suffix: Option<Rc<str>>,
}

/// The pending or indeterminate writes that share one fingerprint.
#[derive(Clone, Debug, Default)]
pub(super) struct UnacknowledgedWrites {
    pub(super) count: u32,
    /// The value or suffix that they write.
    pub(super) value: Option<Value>,
    pub(super) last_invoked_at: Time,
    /// The newest item in which a replica has stored the value.
    pub(super) stored: Option<StoredVersion>,
}

/// An item without its value, which can be long after many appends.
#[derive(Clone, Debug)]
pub(super) struct StoredVersion {
    pub(super) key: Key,
    pub(super) version: Version,
}

impl UnacknowledgedWrites {
    fn record_stored(&mut self, item: &Item) {
        if self.stored.as_ref().is_none_or(|stored| stored.version < item.version) {
            self.stored = Some(StoredVersion { key: item.key.clone(), version: item.version });
        }
    }
}

/// The records of unacknowledged writes that may explain a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Recall {
    Exact,
    /// Includes the Bloom filters of pruned writes, which also match some other values.
    Approximate,
}

impl WriteFingerprint {
    fn new(key: &Key, value: Option<&Value>) -> Self {
        let value_digest = value.map(StableHasher::of);
        Self { key_position: key.position(), value_digest, suffix: None }
    }

    fn of_item(item: &Item) -> Self {
        Self::new(&item.key, Some(&item.value))
    }

    /// The fingerprint of a put of `text`.
    pub(super) fn of_text(key_position: u64, text: &str) -> Self {
        let value_digest = Some(StableHasher::of(&Value::Text(text.into())));
        Self { key_position, value_digest, suffix: None }
    }

    pub(super) fn is_append(&self) -> bool {
        self.value_digest.is_none()
    }

    /// The fingerprint of a write other than a delete.
    pub(super) fn of_invocation(invocation: &Invocation) -> Self {
        let Invocation { kind, key, value, .. } = invocation;
        if *kind != OpKind::Append {
            return Self::new(key, value.as_ref());
        }
        let suffix = value.as_ref().map(|suffix| Rc::from(suffix.format()));
        Self { suffix, ..Self::new(key, /* value */ None) }
    }
}

impl PendingOp {
    /// The hash that the `stored` value should have, if this write arrived unaltered.
    ///
    /// An append may store anything that ends in its suffix, which yields `None`. If the stored
    /// text ends otherwise, the hash of the suffix serves as one that is sure not to match.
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

impl ClientMetrics {
    /// Like `stale_since`, but counts a read that only a Bloom filter explains as unchecked.
    pub(super) fn check_read(
        &mut self,
        key: &Key,
        found: Option<&Item>,
        latest_ack: Option<LatestAck>,
        read: &PendingOp,
        ledger: &ReplicaLedger,
    ) -> Option<Time> {
        let stale_since =
            |recall| self.stale_since(key, found, latest_ack, read.started_at, ledger, recall);
        stale_since(Recall::Exact)?;
        let missed_at = stale_since(Recall::Approximate);
        self.unchecked_reads += u64::from(missed_at.is_none() && !read.is_historical);
        missed_at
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
        recall: Recall,
    ) -> Option<Time> {
        let (latest_ack, write_history) = (latest_ack?, &self.write_history);
        if let Some(acked_at) = self.append_stale_since(found, started_at, recall) {
            return Some(acked_at);
        }
        match found {
            // An altered value belongs to no write, so it counts like a read that found nothing.
            Some(item) if self.has_altered_value(item, latest_ack, ledger, recall) => {
                Some(write_history.superseded_at(key, /* found */ None, latest_ack.version))
            }
            Some(item) if item.version > latest_ack.version => {
                self.replay_stale_since(item, started_at, recall)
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

    /// Like `stale_since`, for a write that an append has dropped.
    fn append_stale_since(
        &self,
        found: Option<&Item>,
        started_at: Time,
        recall: Recall,
    ) -> Option<Time> {
        if !self.has_conditional_writes {
            return None;
        }
        let found = found?;
        let possible = self.possible_writes(&found.key, recall);
        if recall == Recall::Approximate && possible.may_have_old_suffix(&text_of(&found.value)) {
            return None;
        }
        let others = OtherWrites { possible: &possible, acknowledged: &self.write_history };
        self.appends.stale_since(found, others, started_at)
    }

    /// Whether a read returned the version of `latest_ack` or a higher one, but a wrong value.
    /// `latest_ack` is the key's newest acknowledged write when the read began.
    fn has_altered_value(
        &self,
        item: &Item,
        latest_ack: LatestAck,
        ledger: &ReplicaLedger,
        recall: Recall,
    ) -> bool {
        // Only in a replicated log does a version identify a single value.
        if !ledger.is_replicated_log() {
            return false;
        }
        let digest = StableHasher::of(&item.value);
        let fingerprint = WriteFingerprint::of_item(item);
        let was_stored = self.unacknowledged_values.contains_key(&fingerprint)
            || (recall == Recall::Approximate
                && self.old_unacknowledged_values.may_contain(&fingerprint));
        let is_unexpected = match item.version.cmp(&latest_ack.version) {
            // An older version is simply stale, whatever its value.
            Ordering::Less => false,
            // The acknowledged version must come with the acknowledged value.
            Ordering::Equal => latest_ack.value_digest.is_some_and(|acked| acked != digest),
            // A newer version must hold a value that some write has produced.
            Ordering::Greater => !was_stored && !self.write_history.may_contain_value(item),
        };
        if !is_unexpected {
            return false;
        }
        // A write that overlaps the read explains its own value. If the log has diverged, it
        // may even have the same version as the earlier write. The result of an append is known
        // only by its end, so it also has to have been seen on a replica.
        let is_overlapping_write = self.has_unacknowledged_write(&fingerprint, recall)
            || (was_stored && self.may_be_unacknowledged(item, recall));
        if is_overlapping_write {
            return false;
        }
        // A write that was acknowledged while the read was in flight also explains its value.
        let acked_digest = ledger.latest_ack(&item.key).and_then(|ack| ack.value_digest);
        acked_digest != Some(digest)
    }

    /// Like `stale_since`, for an item whose version is above every acknowledged one.
    ///
    /// A duplicate request can store an old value under a new version, which would pass for a
    /// newer write. It is told apart by its value, unless an unacknowledged write has that too.
    fn replay_stale_since(&self, item: &Item, started_at: Time, recall: Recall) -> Option<Time> {
        if self.may_be_unacknowledged(item, recall) {
            return None;
        }
        self.write_history.value_overwritten_at(item, started_at)
    }

    /// Stops counting a write as unacknowledged, because its client has learned its outcome.
    pub(super) fn settle_write(&mut self, fingerprint: &WriteFingerprint) {
        let writes = Rc::make_mut(&mut self.unacknowledged_writes);
        match writes.get_mut(fingerprint) {
            Some(same) if same.count > 1 => same.count -= 1,
            _ => {
                writes.remove(fingerprint);
            }
        }
    }

    fn has_unacknowledged_write(&self, fingerprint: &WriteFingerprint, recall: Recall) -> bool {
        self.unacknowledged_writes.contains_key(fingerprint)
            || (recall == Recall::Approximate
                && self.old_indeterminate_writes.may_contain(fingerprint))
    }

    /// Whether a write that is pending or indeterminate could have stored the value of `item`.
    fn may_be_unacknowledged(&self, item: &Item, recall: Recall) -> bool {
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
            .take_while(|write| write.key_position == item.key.position() && write.is_append());
        self.has_unacknowledged_write(&WriteFingerprint::of_item(item), recall)
            || appends.any(|append| append.suffix.as_ref().is_none_or(ends_with))
            || (recall == Recall::Approximate
                && self.old_appends.may_end(item.key.position(), &text_of(&item.value)))
    }

    /// The writes of `key` that are pending or indeterminate.
    fn possible_writes(&self, key: &Key, recall: Recall) -> PossibleWrites {
        let mut possible = PossibleWrites {
            key_position: key.position(),
            old_replacements: match recall {
                Recall::Exact => BloomFilter::default(),
                Recall::Approximate => self.old_indeterminate_writes.clone(),
            },
            old_appends: self.old_appends.clone(),
            ..PossibleWrites::default()
        };
        let writes = self
            .unacknowledged_writes
            .range(WriteFingerprint::new(key, /* value */ None)..)
            .take_while(|(fingerprint, _)| fingerprint.key_position == key.position());
        for (fingerprint, write) in writes {
            let texts = match fingerprint.value_digest {
                Some(_) => &mut possible.replacements,
                None => &mut possible.suffixes,
            };
            texts.extend(write.value.as_ref().map(Value::format));
        }
        if self.pending_deletes.may_be_absent(key) {
            possible.replacements.push(String::new());
        }
        possible
    }

    /// Tells the ledger which of `common.stored_writes` undo an acknowledged write by repeating an
    /// earlier one. Their high versions would otherwise hide the loss.
    pub fn check_stored_writes(&mut self, now: Time, common: &mut CommonMetrics) {
        for item in common.stored_writes.drain(..) {
            self.record_stored_value(&item);
            if self.has_conditional_writes && !self.write_history.may_contain_value(&item) {
                Rc::make_mut(&mut self.unacknowledged_values)
                    .insert(WriteFingerprint::of_item(&item), now);
            }
            // A write above the acknowledged version is either still awaiting its acknowledgement,
            // or repeats one that has already had it. Only the second kind is of interest.
            let latest_ack = common.ledger.latest_ack(&item.key);
            let is_above_acked = latest_ack.is_some_and(|ack| item.version > ack.version);
            if !is_above_acked || self.may_be_unacknowledged(&item, Recall::Exact) {
                continue;
            }
            if self.may_be_unacknowledged(&item, Recall::Approximate) {
                self.unchecked_values += u64::from(self.write_history.may_contain_value(&item));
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

    /// Notes that the unacknowledged writes that can have stored `item` have taken effect.
    pub(super) fn record_stored_value(&mut self, item: &Item) {
        let unacknowledged = Rc::make_mut(&mut self.unacknowledged_writes);
        if let Some(writes) = unacknowledged.get_mut(&WriteFingerprint::of_item(item)) {
            writes.record_stored(item);
        }
        let Value::Text(text) = &item.value else { return };
        let appends = unacknowledged
            .range_mut(WriteFingerprint::new(&item.key, /* value */ None)..)
            .take_while(|(write, _)| {
                write.key_position == item.key.position() && write.is_append()
            });
        for (append, writes) in appends {
            if append.suffix.as_deref().is_some_and(|suffix| text.ends_with(suffix)) {
                writes.record_stored(item);
            }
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
    pub(super) fn scan_stale_since(
        &mut self,
        pending: &PendingOp,
        rows: &ScanRows,
        now: Time,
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
            let unchecked_before = self.unchecked_reads;
            let stale_since = self.check_read(&key, found, latest_ack, pending, &common.ledger);
            let is_key_checked =
                latest_ack.is_some() && !is_excused && self.unchecked_reads == unchecked_before;
            is_checked |= is_key_checked;
            missed_at.extend(stale_since);
            if is_key_checked && !pending.is_historical {
                self.record_key_read(&key, pending, stale_since.is_some(), now);
            }
        }
        if is_checked && !pending.is_historical {
            self.record_checked_read(pending.started_at);
        }
        self.has_read_written_key |= is_checked;
        missed_at.into_iter().min()
    }

    /// Notes a checked read of `key`. A stale one has to be retried before a recovery is confirmed.
    pub(super) fn record_key_read(
        &mut self,
        key: &Key,
        read: &PendingOp,
        is_stale: bool,
        now: Time,
    ) {
        let started_at = read.started_at;
        if is_stale {
            // A retry that has overtaken this read was answered, but may have been stale too.
            let sample = OpSample { retry_succeeded_at: None, ..read.sample.clone() };
            self.freshness.record_failure(key, &sample);
            Rc::make_mut(&mut self.once_stale_keys).entry(key.clone()).or_insert(started_at);
        } else {
            self.freshness.record_success(key, &read.sample, now);
        }
        if self.once_stale_keys.get(key).is_some_and(|last_read| *last_read < started_at) {
            Rc::make_mut(&mut self.once_stale_keys).insert(key.clone(), started_at);
        }
    }

    /// A key that has had a stale read, and no checked read that began at or after `time`.
    #[must_use]
    pub fn stale_key_unread_since(&self, time: Time) -> Option<&Key> {
        self.once_stale_keys.iter().find(|(_, last_read)| **last_read < time).map(|(key, _)| key)
    }

    /// Records an acknowledged write, against which later reads are checked.
    pub(super) fn record_acked_write(
        &mut self,
        meta: EventMeta,
        pending: &PendingOp,
        item: &Item,
        ledger: &mut ReplicaLedger,
    ) {
        let (started_at, now) = (pending.started_at, meta.at);
        self.write_history.record_acked_write(item, ledger.latest_ack(&item.key), started_at, now);
        let lost_before = ledger.lost();
        ledger.record_acked_write(item, started_at, now);
        self.has_unstored_ack |= ledger.lost() > lost_before;
        if !self.unacknowledged_values.is_empty() {
            Rc::make_mut(&mut self.unacknowledged_values).remove(&WriteFingerprint::of_item(item));
        }
        // A later write of the batch may store another value under the same version, so only the
        // client's last write of the key determines the value that reads must return.
        let mut unfinished_ops = self.pending.range(OpId::all_of(meta.node));
        let is_written_again =
            unfinished_ops.any(|(_, other)| other.key == item.key && !other.kind.is_read());
        if !is_written_again {
            ledger.record_acked_value(item, pending.requested_digest(&item.value));
        }
        // Only the stores with a replicated log support appends.
        if ledger.is_replicated_log() {
            self.check_append(pending, item, now, ledger);
        }
        self.check_repeated_write(&item.key, now, ledger);
    }

    /// Passes an acknowledged write to the append checker, and any loss that it finds to the ledger.
    fn check_append(
        &mut self,
        write: &PendingOp,
        item: &Item,
        now: Time,
        ledger: &mut ReplicaLedger,
    ) {
        match write.fingerprint.as_ref().and_then(|fingerprint| fingerprint.suffix.as_deref()) {
            Some(suffix) => {
                let possible = self.possible_writes(&item.key, Recall::Approximate);
                let others = OtherWrites { possible: &possible, acknowledged: &self.write_history };
                self.unchecked_values += u64::from(self.appends.record_append(
                    item,
                    suffix,
                    others,
                    write.started_at,
                    now,
                ));
            }
            None => self.appends.record_replacement(item, write.started_at, now),
        }
        if self.appends.has_dropped_write(&item.key) {
            ledger.record_wrong_value(&item.key);
        }
    }
}
