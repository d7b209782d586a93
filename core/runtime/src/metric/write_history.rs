//! Remembers the acknowledged writes of each key, to detect stale reads and measure their
//! staleness.
//!
//! A read is *stale* if it misses a write that was acknowledged before the read began, and that
//! follows the write which the read returned. One write *follows* another if it started after the
//! other was acknowledged, or if the two were concurrent and it has the higher version. A stale
//! read has been out of date since the first such acknowledgement.
//!
//! For example, x = a is acknowledged at 20 ms, and x = b starts at 30 ms and is acknowledged at 40
//! ms. A read that begins at 50 ms and returns a has been stale since 40 ms. That is so even if a
//! fast clock gave a the higher version.
//!
//! In the queries below, `found` is what a read returned. Of the key's writes that were
//! acknowledged by `read_start`, `newest` has the highest version, and `last_write_start` is the
//! latest time at which any of them started. A *preloaded* key was stored before the run began.
//!
//! Invariant: pruning removes a write only if a retained one follows it both in real time and by
//! version. A read of the pruned write is then recognized as stale by its version alone. The
//! limit on a key's writes follows the same rule whenever it can (see `eviction_position`).

use super::ledger::{LatestAck, ReplicaLedger};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::hash::StableHasher;
use shardlab_storage::{CowMap, Item, Key, Keyed, Value, Version};

/// A write whose success was reported to its client.
#[derive(Clone, Copy, Debug)]
struct AckedWrite {
    version: Version,
    /// The earliest acknowledgement of this or a newer version.
    older_versions_stale_since: Time,
    started_at: Time,
    acked_at: Time,
    /// The value of `WriteHistory::ack_count` after this acknowledgement; zero for a preloaded key.
    ack_number: u64,
    is_tombstone: bool,
    /// The hash of the value; `None` for a preloaded one.
    value_digest: Option<u64>,
}

impl AckedWrite {
    /// Represents a preloaded value as a write at time zero.
    fn preloaded(loaded: LatestAck) -> Self {
        Self {
            version: loaded.version,
            older_versions_stale_since: Time::ZERO,
            started_at: Time::ZERO,
            acked_at: Time::ZERO,
            ack_number: 0,
            is_tombstone: loaded.is_tombstone,
            value_digest: None,
        }
    }

    /// Orders writes by real time, and concurrent writes by version. Versions alone do not suffice:
    /// clock skew can give an earlier write a higher one.
    fn follows(&self, other: &Self) -> bool {
        self.starts_after(other.acked_at)
            || (self.version > other.version && !other.starts_after(self.acked_at))
    }

    /// Whether this write began after an acknowledgement at `acked_at`. A client starts a queued
    /// write in the very instant in which the previous one is acknowledged, and that counts too.
    fn starts_after(&self, acked_at: Time) -> bool {
        self.started_at >= acked_at && self.acked_at > acked_at
    }
}

/// The acknowledged writes of one key, sorted by version and then by time of acknowledgement.
///
/// A faulty store can give two writes the same version, for example if two groups serve one shard
/// and count independently. Such writes are told apart by their values.
#[derive(Clone, Debug)]
struct KeyHistory {
    key: Key,
    /// Shared to keep clones cheap: after a simulation checkpoint, updating one key of the
    /// copy-on-write map also clones its neighbors.
    writes: Rc<Vec<AckedWrite>>,
    highest_pruned_version: Option<Version>,
}

impl KeyHistory {
    /// The versions whose writes were overwritten before `horizon`, in ascending order.
    fn obsolete_versions(&self, horizon: Time, ledger: &ReplicaLedger) -> Vec<Version> {
        let Some(newest) = ledger.latest_ack(&self.key) else { return Vec::new() };
        let is_stored = |writes: &[AckedWrite]| ledger.has_copy(&self.key, writes[0].version);
        let by_version = self.writes.chunk_by(|left, right| left.version == right.version);
        // Reads are compared with the ledger's latest version, which can go back to an older one
        // after a loss or a purge. Versions above it therefore do not count as overwriting.
        let mut newest_first =
            by_version.rev().filter(|writes| writes[0].version <= newest.version).peekable();
        let (mut obsolete, mut last_overwrite_start) = (Vec::new(), Time::ZERO);
        while let Some(writes) = newest_first.next() {
            // A lagging replica may still serve an old version. Measuring the staleness of that
            // read takes both the old version and the next one, which made it stale.
            let is_needed_for_replica =
                is_stored(writes) || newest_first.peek().is_some_and(|older| is_stored(older));
            let is_overwritten = writes.iter().all(|write| write.acked_at < last_overwrite_start);
            if is_overwritten && !is_needed_for_replica {
                obsolete.push(writes[0].version);
            }
            for write in writes.iter().filter(|write| write.acked_at < horizon) {
                last_overwrite_start = last_overwrite_start.max(write.started_at);
            }
        }
        obsolete.reverse();
        obsolete
    }

    /// The acknowledged write that stored `item`. If several have its version, this is the last one
    /// with its value, or else the first, which may be a preloaded one without a known value.
    fn write_of(&self, item: &Item) -> Option<&AckedWrite> {
        let start = self.writes.partition_point(|write| write.version < item.version);
        let end = self.writes.partition_point(|write| write.version <= item.version);
        let (first, later) = self.writes[start..end].split_first()?;
        let has_value =
            |write: &&AckedWrite| write.value_digest == Some(StableHasher::of(&item.value));
        Some(later.iter().rfind(has_value).unwrap_or(first))
    }
}

/// Versions kept per key. Staleness of older reads is measured from the oldest retained version.
const MAX_VERSIONS: usize = 1_024;
/// Most keys have only a few writes, so a list gets no spare capacity up to this length.
const EXACT_CAPACITY_LEN: usize = 8;

/// Chooses the write to forget when a key has too many: the lowest version that is also overwritten
/// in real time. The lowest version of all may be the latest write, if a slow clock stamped it.
///
/// If no write is overwritten in both orders, the one that was acknowledged first goes. The highest
/// version always stays, since reads of forgotten writes are recognized by being below it.
fn eviction_position(writes: &[AckedWrite]) -> usize {
    let candidates = 0..writes.len().saturating_sub(1);
    let is_overwritten = |position: &usize| {
        let acked_at = writes[*position].acked_at;
        writes[*position + 1..].iter().any(|higher| higher.starts_after(acked_at))
    };
    let overwritten = candidates.clone().find(is_overwritten);
    overwritten
        .or_else(|| candidates.min_by_key(|position| writes[*position].acked_at))
        .unwrap_or(0)
}

impl Keyed for KeyHistory {
    fn key(&self) -> &Key {
        &self.key
    }
}

/// The acknowledged versions of all keys that were written in the run.
#[derive(Clone, Debug, Default)]
pub struct WriteHistory {
    keys: CowMap<KeyHistory>,
    ack_count: u64,
}

impl WriteHistory {
    /// The number of acknowledgements so far. Unlike a time, it tells which of them precede a read
    /// that a client starts in the very instant in which its previous write is acknowledged.
    #[must_use]
    pub fn ack_count(&self) -> u64 {
        self.ack_count
    }

    /// Records an acknowledged write. `previous_ack` is the key's latest one before it.
    pub fn record_acked_write(
        &mut self,
        item: &Item,
        previous_ack: Option<LatestAck>,
        started_at: Time,
        now: Time,
    ) {
        self.ack_count += 1;
        if self.keys.get(&item.key).is_none() {
            // This is the key's first write in the run, so any earlier version was preloaded.
            let writes = Rc::new(previous_ack.map(AckedWrite::preloaded).into_iter().collect());
            self.keys.put(KeyHistory {
                key: item.key.clone(),
                writes,
                highest_pruned_version: None,
            });
        }
        let Some(history) = self.keys.get_mut(&item.key) else { return };
        let index = history.writes.partition_point(|write| write.version <= item.version);
        let is_tombstone = item.value == Value::Tombstone;
        let value_digest = Some(StableHasher::of(&item.value));
        let next = history.writes.get(index);
        let previous = history.writes[..index].last();
        if previous.is_some_and(|write| write.version == item.version && write.acked_at == now) {
            // A batch that writes a key twice gives both writes one version, and the last one wins.
            let write = &mut Rc::make_mut(&mut history.writes)[index - 1];
            write.is_tombstone = is_tombstone;
            write.value_digest = value_digest;
            return;
        }
        // If a newer version was acknowledged first, older ones have been stale since then.
        let older_versions_stale_since = next.map_or(now, |write| write.older_versions_stale_since);
        let write = AckedWrite {
            version: item.version,
            older_versions_stale_since,
            started_at,
            acked_at: now,
            ack_number: self.ack_count,
            is_tombstone,
            value_digest,
        };
        let writes = Rc::make_mut(&mut history.writes);
        if writes.len() < EXACT_CAPACITY_LEN {
            writes.reserve_exact(1);
        }
        writes.insert(index, write);
        if writes.len() > MAX_VERSIONS {
            let position = eviction_position(writes);
            let evicted = writes.remove(position).version;
            history.highest_pruned_version = history.highest_pruned_version.max(Some(evicted));
        }
    }

    /// Forgets the writes that were overwritten before `horizon`. No pending read may have begun
    /// before that time.
    pub fn prune(&mut self, horizon: Time, ledger: &ReplicaLedger) {
        // Iterating over a clone leaves the unchanged keys shared with the checkpoints.
        let before = self.keys.clone();
        for history in before.iter().filter(|history| history.writes.len() > 1) {
            let obsolete = history.obsolete_versions(horizon, ledger);
            let Some(&highest) = obsolete.last() else { continue };
            let mut writes = history.writes.to_vec();
            writes.retain(|write| obsolete.binary_search(&write.version).is_err());
            writes.shrink_to_fit();
            self.keys.put(KeyHistory {
                key: history.key.clone(),
                writes: Rc::new(writes),
                highest_pruned_version: history.highest_pruned_version.max(Some(highest)),
            });
        }
    }

    /// The earliest acknowledgement, up to `read_start`, of a write that follows `found`; `None` if
    /// the read is fresh. An unacknowledged `found` is compared by version only.
    #[must_use]
    pub fn stale_since(&self, found: &Item, newest: LatestAck, read_start: Time) -> Option<Time> {
        let key = &found.key;
        let is_older_version = found.version < newest.version;
        // A key without history was only preloaded, at time zero.
        let Some(history) = self.keys.get(key) else {
            return is_older_version.then_some(Time::ZERO);
        };
        // An unacknowledged delete counts once its tombstone is purged, but only the ledger learns
        // of that. `newest` is then missing from the history and has no time of acknowledgement,
        // so the start of the last known write stands in for it.
        let is_newest_unlisted =
            history.writes.last().is_some_and(|write| write.version < newest.version);
        if is_older_version && is_newest_unlisted && newest.last_write_start <= read_start {
            return Some(newest.last_write_start);
        }
        let Some(observed) = history.write_of(found) else {
            return is_older_version
                .then(|| self.superseded_at(key, Some(found.version), newest.version));
        };
        // Fast path: no write has a higher version or started after `observed` was acknowledged, so
        // none follows it.
        if !is_older_version && observed.acked_at > newest.last_write_start {
            return None;
        }
        let later_writes = history
            .writes
            .iter()
            .filter(|write| write.acked_at <= read_start && write.follows(observed));
        later_writes.map(|write| write.acked_at).min()
    }

    /// The earliest acknowledgement, up to `read_start`, of a write that started after the value of
    /// `item` was last acknowledged. Unlike `stale_since`, this ignores versions.
    #[must_use]
    pub fn value_overwritten_at(&self, item: &Item, read_start: Time) -> Option<Time> {
        let digest = Some(StableHasher::of(&item.value));
        let writes = &self.keys.get(&item.key)?.writes;
        let same_value = writes.iter().filter(|write| write.value_digest == digest);
        let value_acked_at = same_value.map(|write| write.acked_at).max()?;
        let later_writes = writes
            .iter()
            .filter(|write| write.starts_after(value_acked_at) && write.acked_at <= read_start);
        later_writes.map(|write| write.acked_at).min()
    }

    /// Whether some acknowledged write stored the value of `item`, under any version. An item that
    /// is no newer than a pruned write gets the benefit of the doubt.
    #[must_use]
    pub fn may_contain_value(&self, item: &Item) -> bool {
        let digest = Some(StableHasher::of(&item.value));
        let Some(history) = self.keys.get(&item.key) else { return false };
        let is_forgotten =
            history.highest_pruned_version.is_some_and(|pruned| item.version <= pruned);
        is_forgotten || history.writes.iter().rev().any(|write| write.value_digest == digest)
    }

    /// The newest write of `key` among the first `ack_count` acknowledgements. `current` is the
    /// newest one now.
    #[must_use]
    pub fn latest_ack_before(
        &self,
        key: &Key,
        ack_count: u64,
        current: LatestAck,
    ) -> Option<LatestAck> {
        let writes = self.keys.get(key).map_or(&[][..], |history| history.writes.as_slice());
        if writes.iter().all(|write| write.ack_number <= ack_count) {
            return Some(current);
        }
        let mut earlier = writes.iter().filter(|write| write.ack_number <= ack_count);
        let last_write_start = earlier.clone().map(|write| write.started_at).max()?;
        let AckedWrite { version, is_tombstone, value_digest, .. } = *earlier.next_back()?;
        Some(LatestAck { version, is_tombstone, last_write_start, value_digest })
    }

    /// Whether a read may find `key` absent: some acknowledged delete is followed by no write
    /// acknowledged by `read_start`. `last_write_start` is the latest start time of those writes.
    #[must_use]
    pub fn explains_absence(&self, key: &Key, last_write_start: Time, read_start: Time) -> bool {
        let Some(history) = self.keys.get(key) else { return false };
        let newest_first = history.writes.iter().rev();
        // A delete that was acknowledged before another write started is certainly overwritten.
        let mut candidates =
            newest_first.filter(|write| write.is_tombstone && write.acked_at >= last_write_start);
        let is_overwritten = |delete: &AckedWrite| {
            history.writes.iter().any(|write| write.acked_at <= read_start && write.follows(delete))
        };
        candidates.any(|delete| !is_overwritten(delete))
    }

    /// The time at which a version newer than `found` was first acknowledged. If the read found
    /// nothing (`None`), it is taken to have seen the latest tombstone before `newest`, or else the
    /// state before any write. The result is time zero if the newer version was preloaded, or if
    /// the history holds none.
    #[must_use]
    pub fn superseded_at(&self, key: &Key, found: Option<Version>, newest: Version) -> Time {
        let Some(history) = self.keys.get(key) else { return Time::ZERO };
        let mut tombstones = history
            .writes
            .iter()
            .rev()
            .filter(|write| write.is_tombstone && write.version < newest);
        let latest_tombstone = || tombstones.next().map(|write| write.version);
        let found = found.or_else(latest_tombstone).unwrap_or_default();
        let index = history.writes.partition_point(|write| write.version <= found);
        history.writes.get(index).map_or(Time::ZERO, |write| write.older_versions_stale_since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    fn item(version: u64, value: Option<&str>) -> Item {
        let value = value.map_or(Value::Tombstone, |text| Value::Text(text.into()));
        Item { key: Key::new("x"), value, version: Version(version) }
    }

    #[test]
    fn staleness_starts_at_first_newer_ack() {
        let mut history = WriteHistory::default();
        let loaded = LatestAck {
            version: Version(1),
            is_tombstone: false,
            last_write_start: Time::ZERO,
            value_digest: None,
        };
        history.record_acked_write(&item(3, Some("a")), Some(loaded), Time(30), Time(30));
        history.record_acked_write(&item(7, Some("c")), None, Time(60), Time(60));
        // Version 5 is acknowledged after version 7.
        history.record_acked_write(&item(5, Some("b")), None, Time(80), Time(80));
        let since = |found| history.superseded_at(&Key::new("x"), Some(Version(found)), Version(7));
        assert_eq!([since(1), since(3), since(5)], [Time(30), Time(60), Time(60)]);
        // A read that misses a preloaded key is stale from time zero.
        assert_eq!(history.superseded_at(&Key::new("x"), None, Version(7)), Time::ZERO);
        assert_eq!(history.superseded_at(&Key::new("y"), None, Version(1)), Time::ZERO);
    }

    #[test]
    fn absence_is_stale_after_next_write() {
        let mut history = WriteHistory::default();
        history.record_acked_write(&item(1, Some("a")), None, Time(10), Time(10));
        history.record_acked_write(&item(2, None), None, Time(20), Time(20));
        history.record_acked_write(&item(3, Some("b")), None, Time(30), Time(30));
        history.record_acked_write(&item(4, None), None, Time(40), Time(40));
        let since = |newest| history.superseded_at(&Key::new("x"), None, Version(newest));
        assert_eq!((since(3), since(1)), (Time(30), Time(10)));
        // The delete at 40 explains an absence unless `last_write_start` is later than that.
        let explained = |read_start| {
            history.explains_absence(&Key::new("x"), Time(read_start), Time(read_start))
        };
        assert_eq!([explained(25), explained(35), explained(45)], [true, true, false]);
    }

    #[test]
    fn history_is_bounded() {
        let mut history = WriteHistory::default();
        for version in 1..=2 * MAX_VERSIONS as u64 {
            history.record_acked_write(
                &item(version, Some(&format!("{version}"))),
                None,
                Time(version),
                Time(version),
            );
        }
        let since = history.superseded_at(
            &Key::new("x"),
            Some(Version(5)),
            Version(2 * MAX_VERSIONS as u64),
        );
        assert_eq!(since, Time(MAX_VERSIONS as u64 + 1));
    }

    #[test]
    fn a_full_history_keeps_the_latest_write_of_a_slow_clock() {
        let highest = 1_000 + MAX_VERSIONS as u64;
        let rising: Vec<u64> = (1_001..=highest).collect();
        let falling: Vec<u64> = (1_001..=highest).rev().collect();
        for versions in [rising, falling] {
            let mut history = WriteHistory::default();
            for (version, time) in versions.into_iter().zip(1..) {
                history.record_acked_write(&item(version, Some("a")), None, Time(time), Time(time));
            }
            history.record_acked_write(&item(5, Some("a")), None, Time(30_000), Time(30_010));
            let newest = LatestAck {
                version: Version(highest),
                is_tombstone: false,
                last_write_start: Time(30_000),
                value_digest: None,
            };
            let since = |found| history.stale_since(&item(found, Some("a")), newest, Time(40_000));
            assert_eq!(since(5), None);
            assert!((1_001..=highest).all(|found| since(found).is_some()));
        }
    }

    #[test]
    fn pruning_hides_no_stale_read() {
        let (mut history, mut ledger) = (WriteHistory::default(), ReplicaLedger::default());
        ledger.record_replica(shardlab_base::NodeId(0), &item(5, Some("a")), Time::ZERO);
        for version in 1..=100 {
            let write = item(version, Some("a"));
            let (started_at, acked_at) = (Time(10 * version - 5), Time(10 * version));
            history.record_acked_write(&write, None, started_at, acked_at);
            ledger.record_acked_write(&write, started_at, acked_at);
        }
        history.prune(Time(985), &ledger);
        let key = Key::new("x");
        let writes = history.keys.get(&key).unwrap().writes.iter();
        assert_eq!(writes.map(|write| write.version.0).collect::<Vec<_>>(), [5, 6, 98, 99, 100]);
        let newest = ledger.latest_ack(&key).unwrap();
        let since = |found| history.stale_since(&item(found, Some("a")), newest, Time(2_000));
        assert!((1..100).all(|found| since(found).is_some()));
        assert_eq!([since(5), since(100)], [Some(Time(60)), None]);
    }

    #[test]
    fn real_time_order_overrides_version_order() {
        // A clock that runs ahead gave the first write the newer version.
        let mut history = WriteHistory::default();
        history.record_acked_write(&item(7, Some("a")), None, Time(10), Time(20));
        history.record_acked_write(&item(3, Some("b")), None, Time(30), Time(40));
        let key = Key::new("x");
        let newest = |started_at| LatestAck {
            version: Version(7),
            is_tombstone: false,
            last_write_start: Time(started_at),
            value_digest: None,
        };
        let stale_since = |found, last_write_start, read_start| {
            history.stale_since(&item(found, None), newest(last_write_start), Time(read_start))
        };
        assert_eq!(
            stale_since(7, 30, 50),
            Some(Time(40)),
            "reading a is stale once the later write b is acknowledged"
        );
        assert_eq!(
            stale_since(3, 30, 50),
            None,
            "b is the latest write in real time, despite its lower version"
        );
        assert_eq!(stale_since(7, 10, 35), None, "b was not yet acknowledged when the read began");
        // Concurrent writes are ordered by version.
        let mut history = WriteHistory::default();
        history.record_acked_write(&item(7, Some("a")), None, Time(10), Time(25));
        history.record_acked_write(&item(3, Some("b")), None, Time(20), Time(40));
        let stale_since = |found| history.stale_since(&item(found, None), newest(20), Time(50));
        assert_eq!([stale_since(7), stale_since(3)], [None, Some(Time(25))]);
        // Deletes follow the same rules.
        let mut history = WriteHistory::default();
        history.record_acked_write(&item(7, None), None, Time(10), Time(20));
        history.record_acked_write(&item(3, Some("b")), None, Time(30), Time(40));
        let explained = |last_write_start, read_start| {
            history.explains_absence(&key, Time(last_write_start), Time(read_start))
        };
        assert_eq!([explained(30, 50), explained(10, 35)], [false, true]);
    }
}
