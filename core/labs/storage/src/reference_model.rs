//! A reference model of acknowledged writes, against which reads and crash recovery are checked.
//!
//! An entry whose `value_len` is `None` is a tombstone.

use super::message::{CompletedStorageOp, RecoveryReport};
use core::ops::Bound;
use shardlab_base::Time;
use shardlab_storage::disk::{Entry, Key, StorageResponse};
use shardlab_storage::{CowTree, OrderedStore};

/// The last two acknowledged writes of a key, each with its acknowledgment time.
#[derive(Clone, Copy, Debug)]
struct AckedWrites {
    last: (Time, Entry),
    previous: Option<(Time, Entry)>,
}

impl AckedWrites {
    /// The newest write acknowledged by `started_at`; `None` if the retained writes are all later.
    fn acked_as_of(&self, started_at: Time) -> Option<Entry> {
        let all = [Some(self.last), self.previous];
        let mut older = all.into_iter().flatten().filter(|(at, _)| *at <= started_at);
        older.next().map(|(_, entry)| entry)
    }

    /// Whether a read that began at `started_at` may return `found`.
    fn allows(&self, started_at: Time, found: Option<Entry>) -> bool {
        let Some(oldest_allowed) = self.acked_as_of(started_at) else { return true };
        match found {
            Some(found) => found.seq >= oldest_allowed.seq,
            None => {
                oldest_allowed.value_len.is_none()
                    || [Some(self.last), self.previous]
                        .into_iter()
                        .flatten()
                        .any(|(_, entry)| entry.value_len.is_none())
            }
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct ReferenceModel {
    keys: CowTree<Key, AckedWrites>,
    /// A copy of `keys` from when the open MVCC snapshot was taken.
    snapshot: CowTree<Key, AckedWrites>,
    pub live_bytes: u64,
}

fn live_bytes(entry: &Entry) -> u64 {
    entry.value_len.map_or(0, |_| entry.bytes())
}

impl ReferenceModel {
    fn ack(&mut self, at: Time, entry: Entry) {
        let previous = self.keys.get(&entry.key).map(|(_, acked)| acked.last);
        self.live_bytes += live_bytes(&entry);
        self.live_bytes -= previous.map_or(0, |(_, entry)| live_bytes(&entry));
        self.keys.put((entry.key, AckedWrites { last: (at, entry), previous }));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    pub fn set_snapshot_open(&mut self, is_open: bool) {
        self.snapshot = if is_open { self.keys.snapshot() } else { CowTree::default() };
    }

    /// Records a write or checks a read. Returns false if the read is incorrect.
    pub fn record_or_check(&mut self, at: Time, completed: &CompletedStorageOp) -> bool {
        // A scan of the open snapshot must return exactly the snapshot's live entries.
        if let (Some(count), StorageResponse::Scanned(found)) =
            (completed.mvcc.snapshot_scan_limit, &completed.response)
        {
            let all = self.snapshot.scan((Bound::Included(&completed.key), Bound::Unbounded));
            let present = all.map(|(_, acked)| &acked.last.1).filter(|it| it.value_len.is_some());
            return present.take(count as usize).eq(found);
        }
        // With MVCC (`version_count` is set), a write becomes visible on acknowledgment. One
        // acknowledged in the microsecond in which the read began may have come after the read, so
        // move the start back by a microsecond to allow the read to miss it.
        let started_at = Time(at.0.saturating_sub(
            completed.latency.0 + u64::from(completed.mvcc.version_count.is_some()),
        ));
        let is_valid = |key: &Key, found: Option<Entry>| {
            self.keys.get(key).is_none_or(|(_, acked)| acked.allows(started_at, found))
        };
        match &completed.response {
            StorageResponse::Written(entry) => {
                self.ack(at, *entry);
                true
            }
            StorageResponse::GetResult(found) => is_valid(&completed.key, *found),
            StorageResponse::Scanned(found) => {
                let Some(last) = found.last() else { return true };
                let bounds = (Bound::Included(&completed.key), Bound::Included(&last.key));
                let mut rest = found.iter().peekable();
                self.keys.scan(bounds).all(|(key, acked)| {
                    while rest.next_if(|entry| entry.key < *key).is_some() {}
                    acked.allows(started_at, rest.next_if(|entry| entry.key == *key).copied())
                })
            }
        }
    }

    /// Returns the number of acknowledged writes missing after recovery, and resets the model to
    /// the recovered contents.
    pub fn check_recovery(&mut self, at: Time, recovered: &RecoveryReport) -> u64 {
        let mut found = recovered.entries.iter().peekable();
        let mut lost = 0;
        for (key, acked) in self.keys.scan((Bound::Unbounded, Bound::Unbounded)) {
            while found.next_if(|entry| entry.key < *key).is_some() {}
            let (expected, present) = (acked.last.1, found.next_if(|entry| entry.key == *key));
            let survived = match present {
                // A WAL that is not yet truncated may hold an older tombstone of a deleted key.
                Some(present) => {
                    present.seq >= expected.seq
                        || (present.value_len, expected.value_len) == (None, None)
                }
                None => expected.value_len.is_none(),
            };
            lost += u64::from(!survived);
        }
        *self = Self::default();
        recovered.entries.iter().for_each(|entry| self.ack(at, *entry));
        lost
    }
}
