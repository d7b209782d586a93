//! A reference model of acknowledged writes, against which reads and crash recovery are checked.
//!
//! An engine answers a read only once the writes that it observed are durable, and therefore
//! acknowledged. For each key, a read must thus return a state that the key had at some moment
//! while the read ran. For example, if a key is overwritten and then deleted during a read, the
//! read may return the old value, the new value or nothing. It may never return a value that was
//! replaced before it began, nor one whose write has not been acknowledged.
//!
//! Recovery does not release the engine from this promise. If a crash loses an acknowledged write,
//! the model counts the loss once and keeps expecting that write, so every read that misses it is
//! wrong until the key is written again.
//!
//! The model numbers the acknowledgements, and each read reports how many occurred while it ran.
//! That tells which writes had been acknowledged when the read began. The model keeps only the last
//! two writes of each key. If both overlap a read that returns something older, the read is
//! `Unchecked`.
//!
//! An entry whose `value_len` is `None` is a tombstone. An entry's `seq` is the engine's own
//! sequence number for the write, which is unrelated to the model's numbers.

use crate::system::message::CompletedStorageOp;
use core::ops::Bound;
use shardlab_storage::disk::{Entry, Key, StorageResponse};
use shardlab_storage::{CowTree, OrderedStore};

/// The result of checking a read. The result of a scan is the greatest among those of its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReadCheck {
    /// The read found nothing where nothing was ever written, which any engine would do.
    Trivial,
    /// The read returned a state that the key had while it ran.
    Correct,
    /// The result may be that of a write which the model no longer retains.
    Unchecked,
    /// The read returned a stale value, or one that was never acknowledged.
    Wrong,
}

/// A write that the engine has confirmed to its worker.
#[derive(Clone, Copy, Debug)]
struct AckedWrite {
    /// One-based position among the acknowledgements since the last recovery; zero for a write that
    /// the recovery lost.
    number: u64,
    entry: Entry,
}

impl AckedWrite {
    /// The result of a read that observes this write.
    fn visible(self) -> Option<Entry> {
        self.entry.value_len.is_some().then_some(self.entry)
    }

    /// Compares a read's result, `found`, with this write. The read began after `acks_at_start`
    /// acknowledgements, and the caller has already ruled out the key's later writes. Returns
    /// `None` if the read may have seen an older write, which the caller must then try.
    fn decide(self, acks_at_start: u64, found: Option<Entry>) -> Option<ReadCheck> {
        if self.visible() == found {
            return Some(ReadCheck::Correct);
        }
        // If this write was acknowledged before the read began, the read may see nothing older.
        let older_writes_are_stale = self.number <= acks_at_start;
        // An entry that is not older than this write, yet matches none, was never acknowledged.
        let is_unacknowledged = found.is_some_and(|found| found.seq >= self.entry.seq);
        (older_writes_are_stale || is_unacknowledged).then_some(ReadCheck::Wrong)
    }
}

/// The result of a recovery that lost a key's last write.
#[derive(Clone, Copy, Debug)]
struct Loss {
    /// The older entry that the engine recovered instead, if any.
    survivor: Option<Entry>,
}

/// The last two acknowledged writes of a key.
#[derive(Clone, Copy, Debug)]
struct KeyHistory {
    last: AckedWrite,
    previous: Option<AckedWrite>,
    /// Set from a recovery that lost `last` until the key is written again.
    loss: Option<Loss>,
}

impl KeyHistory {
    /// The size of the value that the engine stores for this key.
    fn live_bytes(&self) -> u64 {
        let stored = self.loss.map_or(Some(self.last.entry), |loss| loss.survivor);
        stored.filter(|entry| entry.value_len.is_some()).map_or(0, |entry| entry.bytes())
    }

    /// Whether the `recovered` entry is the last write, or a later one that was not acknowledged.
    fn survives_in(&self, recovered: Option<Entry>) -> bool {
        let expected = self.last.entry;
        let Some(recovered) = recovered else { return expected.value_len.is_none() };
        // An engine reuses the sequence numbers of the writes that it lost, so after a loss they no
        // longer show which write is the later one. Any entry but the known survivor is then new.
        let is_current = match self.loss {
            Some(loss) => loss.survivor != Some(recovered),
            None => recovered.seq >= expected.seq,
        };
        // A WAL that is not yet truncated may hold an older tombstone of a deleted key.
        let are_both_tombstones = recovered.value_len.is_none() && expected.value_len.is_none();
        is_current || are_both_tombstones
    }

    /// Checks a read that began after `acks_at_start` acknowledgements and returned `found`.
    fn check(&self, acks_at_start: u64, found: Option<Entry>) -> ReadCheck {
        // Go back through the key's states until one matches or the older ones are ruled out.
        if let Some(result) = self.last.decide(acks_at_start, found) {
            return result;
        }
        match self.previous {
            Some(previous) => previous.decide(acks_at_start, found).unwrap_or(ReadCheck::Unchecked),
            // The key was absent before its first write.
            None if found.is_none() => ReadCheck::Correct,
            None => ReadCheck::Wrong,
        }
    }
}

/// The contents that the engine must have, according to the writes that it has acknowledged.
#[derive(Clone, Debug, Default)]
pub struct ReferenceModel {
    keys: CowTree<Key, KeyHistory>,
    /// A copy of `keys` from when the open MVCC snapshot was taken.
    snapshot: CowTree<Key, KeyHistory>,
    /// The number of the latest acknowledgement. A recovery starts over, and counts each recovered
    /// entry as one.
    ack_count: u64,
    /// Whether any key has had a value since the last recovery, even if it was deleted later.
    pub(crate) has_held_values: bool,
    /// The total size of the values that the engine stores.
    pub live_bytes: u64,
}

impl ReferenceModel {
    pub(crate) fn record_write(&mut self, entry: Entry) {
        self.ack_count += 1;
        let last = AckedWrite { number: self.ack_count, entry };
        let previous = self.keys.get(&entry.key).map(|(_, history)| history.last);
        self.replace_history(KeyHistory { last, previous, loss: None });
    }

    fn replace_history(&mut self, history: KeyHistory) {
        let key = history.last.entry.key;
        self.has_held_values |= history.last.visible().is_some();
        self.live_bytes += history.live_bytes();
        self.live_bytes -= self.keys.get(&key).map_or(0, |(_, old)| old.live_bytes());
        self.keys.put((key, history));
    }

    pub(crate) fn set_snapshot_open(&mut self, is_open: bool) {
        self.snapshot = if is_open { self.keys.snapshot() } else { CowTree::default() };
    }

    /// Checks a get or a scan. A write is `Trivial`.
    pub(crate) fn check_read(&self, read: &CompletedStorageOp) -> ReadCheck {
        let acks_at_start = self.ack_count.saturating_sub(read.context.overlapping_writes);
        let limit = read.context.scan_limit as usize;
        match &read.response {
            StorageResponse::Written(_) => ReadCheck::Trivial,
            StorageResponse::GetResult(found) => match self.keys.get(&read.key) {
                Some((_, history)) => history.check(acks_at_start, *found),
                None if found.is_none() => ReadCheck::Trivial,
                None => ReadCheck::Wrong,
            },
            StorageResponse::Scanned(found) if found.len() > limit => ReadCheck::Wrong,
            StorageResponse::Scanned(found) => {
                // A scan that did not reach its limit claims that no further key exists.
                let last = if found.len() == limit { found.last() } else { None };
                let range = read.key..=last.map_or(Key::MAX, |entry| entry.key);
                if read.context.is_snapshot_scan {
                    // No write overlaps the snapshot, so only the last of each key is allowed.
                    check_scan(&self.snapshot, range, /* acks_at_start */ u64::MAX, found)
                } else {
                    check_scan(&self.keys, range, acks_at_start, found)
                }
            }
        }
    }

    /// Returns the number of acknowledged writes that are newly missing from `recovered`, and
    /// adopts the recovered entries of all keys that have lost nothing.
    pub(crate) fn check_recovery(&mut self, recovered: &[Entry]) -> u64 {
        let before = core::mem::take(self);
        recovered.iter().for_each(|entry| self.record_write(*entry));
        let mut newly_lost = 0;
        for (key, history) in before.keys.scan(..) {
            let survivor = self.keys.get(key).map(|(_, found)| found.last.entry);
            if !history.survives_in(survivor) {
                // An earlier recovery may already have counted this loss. The number 0 puts the
                // write before every future read, so that each must return it.
                newly_lost += u64::from(history.loss.is_none());
                let last = AckedWrite { number: 0, entry: history.last.entry };
                let loss = Some(Loss { survivor });
                self.replace_history(KeyHistory { last, previous: None, loss });
            }
        }
        newly_lost
    }
}

/// Checks a scan as one read of each key in `range` that was ever written. A key that is missing
/// from `found` counts as having been read as absent.
fn check_scan(
    keys: &CowTree<Key, KeyHistory>,
    range: core::ops::RangeInclusive<Key>,
    acks_at_start: u64,
    found: &[Entry],
) -> ReadCheck {
    if range.is_empty() {
        return ReadCheck::Wrong;
    }
    let mut unmatched = found.iter().copied().peekable();
    let written = keys.scan((Bound::Included(range.start()), Bound::Included(range.end())));
    let results = written.map(|(key, history)| {
        history.check(acks_at_start, unmatched.next_if(|entry| entry.key == *key))
    });
    let worst = results.max().unwrap_or(ReadCheck::Trivial);
    // An entry is left over if it is out of order or its key was never written.
    if unmatched.next().is_some() { ReadCheck::Wrong } else { worst }
}

#[cfg(test)]
mod tests {
    use super::ReadCheck::{Correct, Trivial, Unchecked, Wrong};
    use super::*;
    use crate::system::message::OpContext;
    use shardlab_base::Duration;
    use shardlab_storage::disk::IoCost;

    const fn put(key: Key, seq: u32) -> Entry {
        Entry { key, seq, value_len: Some(1) }
    }

    /// Key 1 is written once. Key 2 is written, deleted and written again.
    const WRITES: [Entry; 4] =
        [put(1, 1), put(2, 2), Entry { key: 2, seq: 3, value_len: None }, put(2, 4)];

    fn check(key: Key, response: StorageResponse, context: OpContext) -> ReadCheck {
        let mut model = ReferenceModel::default();
        WRITES.into_iter().for_each(|entry| model.record_write(entry));
        model.check_read(&CompletedStorageOp {
            worker: 0,
            key,
            latency: Duration::ZERO,
            response,
            cost: IoCost::default(),
            bytes_written: 0,
            bytes_read: 0,
            file_bytes: 0,
            context,
        })
    }

    #[test]
    fn get_must_return_a_state_that_overlaps_it() {
        for (key, found, overlapping_writes, expected) in [
            (2, Some(put(2, 4)), 0, Correct),
            (2, None, 0, Wrong),
            (2, None, 1, Correct),
            (2, Some(put(2, 2)), 1, Wrong),
            (2, Some(put(2, 2)), 2, Unchecked),
            (2, Some(put(2, 5)), 2, Wrong),
            (1, None, 3, Wrong),
            (1, None, 4, Correct),
            (3, None, 0, Trivial),
            (3, Some(put(3, 1)), 0, Wrong),
        ] {
            let context = OpContext { overlapping_writes, ..OpContext::default() };
            let actual = check(key, StorageResponse::GetResult(found), context);
            assert_eq!(actual, expected, "{key} {found:?} {overlapping_writes}");
        }
    }

    #[test]
    fn scan_must_return_every_key_up_to_its_limit_and_no_other() {
        let (one, two) = (put(1, 1), put(2, 4));
        let cases: [(Key, u32, &[Entry], ReadCheck); 9] = [
            (0, 5, &[one, two], Correct),
            (0, 1, &[one], Correct),
            (3, 5, &[], Trivial),
            (0, 5, &[], Wrong),
            (0, 5, &[one], Wrong),
            (0, 1, &[one, two], Wrong),
            (0, 5, &[two, one], Wrong),
            (2, 1, &[one], Wrong),
            (0, 5, &[one, two, put(3, 5)], Wrong),
        ];
        for (start, scan_limit, found, expected) in cases {
            let context = OpContext { scan_limit, ..OpContext::default() };
            let actual = check(start, StorageResponse::Scanned(found.to_vec()), context);
            assert_eq!(actual, expected, "{start} {scan_limit} {found:?}");
        }
    }
}
