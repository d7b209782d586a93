//! A reference model of acknowledged writes, against which reads and crash recovery are checked.

use super::message::{Did, Opened};
use core::ops::Bound;
use shardlab_base::Time;
use shardlab_storage::disk::{Answer, Entry, Key};
use shardlab_storage::{CowTree, Engine};

/// The last two acknowledged writes of a key.
#[derive(Clone, Copy, Debug)]
struct Acked {
    last: (Time, Entry),
    before: Option<(Time, Entry)>,
}

impl Acked {
    /// The newest write acknowledged by `started_at`; `None` if it is not retained.
    fn at(&self, began: Time) -> Option<Entry> {
        let all = [Some(self.last), self.before];
        let mut older = all.into_iter().flatten().filter(|(at, _)| *at <= began);
        older.next().map(|(_, entry)| entry)
    }

    /// Whether a read that began at `started_at` may return `found`.
    fn allows(&self, began: Time, found: Option<Entry>) -> bool {
        let Some(floor) = self.at(began) else { return true };
        match found {
            Some(found) => found.seq >= floor.seq,
            None => {
                floor.len.is_none()
                    || [Some(self.last), self.before]
                        .into_iter()
                        .flatten()
                        .any(|it| it.1.len.is_none())
            }
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Known {
    keys: CowTree<Key, Acked>,
    /// A copy of `keys` from when the open snapshot was taken.
    frozen: CowTree<Key, Acked>,
    pub live: u64,
}

fn live(entry: &Entry) -> u64 {
    entry.len.map_or(0, |_| entry.bytes())
}

impl Known {
    fn ack(&mut self, at: Time, entry: Entry) {
        let before = self.keys.get(&entry.key).map(|(_, acked)| acked.last);
        self.live += live(&entry);
        self.live -= before.map_or(0, |(_, entry)| live(&entry));
        self.keys.put((entry.key, Acked { last: (at, entry), before }));
    }

    pub fn freeze(&mut self, is_open: bool) {
        self.frozen = if is_open { self.keys.snapshot() } else { CowTree::default() };
    }

    /// Records a write or checks a read. Returns false if the read is incorrect.
    pub fn did(&mut self, at: Time, did: &Did) -> bool {
        if let (Some(count), Answer::Scanned(found)) = (did.versions.of_snapshot, &did.answer) {
            let all = self.frozen.scan((Bound::Included(&did.key), Bound::Unbounded));
            let there = all.map(|(_, acked)| &acked.last.1).filter(|it| it.len.is_some());
            return there.take(count as usize).eq(found);
        }
        // An MVCC version becomes visible on acknowledgment, which may come later within the
        // microsecond in which the read began.
        let began = Time(at.0.saturating_sub(did.took.0 + u64::from(did.versions.kept.is_some())));
        let fits = |key: &Key, found: Option<Entry>| {
            self.keys.get(key).is_none_or(|(_, acked)| acked.allows(began, found))
        };
        match &did.answer {
            Answer::Written(entry) => {
                self.ack(at, *entry);
                true
            }
            Answer::Found(found) => fits(&did.key, *found),
            Answer::Scanned(found) => {
                let Some(last) = found.last() else { return true };
                let bounds = (Bound::Included(&did.key), Bound::Included(&last.key));
                let mut rest = found.iter().peekable();
                self.keys.scan(bounds).all(|(key, acked)| {
                    while rest.next_if(|entry| entry.key < *key).is_some() {}
                    acked.allows(began, rest.next_if(|entry| entry.key == *key).copied())
                })
            }
        }
    }

    /// Returns the number of acknowledged writes missing after recovery, and resets the model to
    /// the recovered contents.
    pub fn opened(&mut self, at: Time, opened: &Opened) -> u64 {
        let mut found = opened.found.iter().peekable();
        let mut lost = 0;
        for (key, acked) in self.keys.scan((Bound::Unbounded, Bound::Unbounded)) {
            while found.next_if(|entry| entry.key < *key).is_some() {}
            let (known, there) = (acked.last.1, found.next_if(|entry| entry.key == *key));
            let is_there = match there {
                // A WAL that is not yet truncated may hold an older tombstone of a deleted key.
                Some(there) => there.seq >= known.seq || (there.len, known.len) == (None, None),
                None => known.len.is_none(),
            };
            lost += u64::from(!is_there);
        }
        *self = Self::default();
        opened.found.iter().for_each(|entry| self.ack(at, *entry));
        lost
    }
}
