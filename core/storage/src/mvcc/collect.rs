//! Garbage collection: at or below the watermark only a key's newest version is kept, unless it is
//! a tombstone.

use super::key::{decode, seek};
use super::{Mvcc, Task, Timestamp};
use crate::disk::{Entry, Key, Op};

const SWEEPS: usize = 32;
const PART: u32 = 16;

impl Mvcc {
    /// Timestamp of the oldest open snapshot or in-flight read.
    #[must_use]
    pub fn watermark(&self) -> Timestamp {
        let reads = self.tasks.values().filter_map(|task| match task {
            Task::Read(reading) => Some(reading.at),
            Task::Write(_) | Task::Sweep(_) | Task::Remove(_) => None,
        });
        let snapshots = self.snapshots.iter().copied().filter(|_| !self.ignores_snapshots);
        reads.chain(snapshots).fold(self.now, Timestamp::min)
    }

    /// Begins to sweep the keys whose writes the watermark has passed.
    pub(super) fn collect(&mut self) {
        self.collected = self.collected.max(self.watermark());
        while let Some((_, key)) = self.written.pop_front_if(|(at, _)| *at <= self.collected) {
            self.due.insert(key, ());
        }
        while self.sweeps.len() < SWEEPS {
            // Round-robin, so that hot keys cannot starve the others.
            let round = self.due.range(self.cursor..).chain(self.due.iter());
            let Some(key) = round.map(|(key, ())| *key).find(|key| !self.sweeps.contains_key(key))
            else {
                return;
            };
            self.cursor = key + 1;
            self.due.remove(&key);
            self.sweeps.insert(key, 1);
            self.order(Op::Scan(seek(key, self.collected), PART), Task::Sweep(key));
        }
    }

    /// Removes the garbage among what a sweep has found.
    pub(super) fn sweep(&mut self, key: Key, entries: &[Entry]) {
        let own = entries.partition_point(|entry| decode(entry).key == key);
        let is_deleted = own > 0 && decode(&entries[0]).len.is_none();
        // Remove a tombstone last, in a separate sweep, or a crash could resurrect older versions.
        let kept = usize::from(!is_deleted || own > 1);
        if own == PART as usize || is_deleted && own > 1 {
            self.due.insert(key, ());
        }
        for entry in entries[..own].iter().skip(kept) {
            *self.sweeps.entry(key).or_default() += 1;
            self.order(Op::Delete(entry.key), Task::Remove(key));
        }
        self.swept(key);
    }

    pub(super) fn swept(&mut self, key: Key) {
        let left = self.sweeps.entry(key).or_default();
        *left -= 1;
        if *left == 0 {
            self.sweeps.remove(&key);
        }
    }
}
