//! What workers know of the keys: what was acknowledged last, so that reads and recoveries can be held against it.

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
    /// What a read must see that began then; nothing if nobody remembers.
    fn at(&self, began: Time) -> Option<Entry> {
        let all = [Some(self.last), self.before];
        let mut older = all.into_iter().flatten().filter(|(at, _)| *at <= began);
        older.next().map(|(_, entry)| entry)
    }

    /// True if somebody who began then may have found this.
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

/// All keys that were ever written.
#[derive(Clone, Debug, Default)]
pub struct Known {
    keys: CowTree<Key, Acked>,
    /// The same when the open snapshot was taken.
    frozen: CowTree<Key, Acked>,
    /// Bytes of the entries that are still of use.
    pub live: u64,
}

fn live(entry: &Entry) -> u64 {
    entry.len.map_or(0, |_| entry.bytes())
}

impl Known {
    /// A write was acknowledged.
    fn ack(&mut self, at: Time, entry: Entry) {
        let before = self.keys.get(&entry.key).map(|(_, acked)| acked.last);
        self.live += live(&entry);
        self.live -= before.map_or(0, |(_, entry)| live(&entry));
        self.keys.put((entry.key, Acked { last: (at, entry), before }));
    }

    /// A snapshot was opened, or closed.
    pub fn freeze(&mut self, is_open: bool) {
        self.frozen = if is_open { self.keys.snapshot() } else { CowTree::default() };
    }

    /// Takes what an operation came to; false if it is a read that missed something.
    pub fn did(&mut self, at: Time, did: &Did) -> bool {
        if let (Some(count), Answer::Scanned(found)) = (did.versions.of_snapshot, &did.answer) {
            let all = self.frozen.scan((Bound::Included(&did.key), Bound::Unbounded));
            let there = all.map(|(_, acked)| &acked.last.1).filter(|it| it.len.is_some());
            return there.take(count as usize).eq(found);
        }
        // A version shows only once it is acknowledged, which may be later in the microsecond in which a read began.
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

    /// Holds what is on the disk after a crash against what was acknowledged, and goes on with what is there. Gives how
    /// many writes are lost.
    pub fn opened(&mut self, at: Time, opened: &Opened) -> u64 {
        let mut found = opened.found.iter().peekable();
        let mut lost = 0;
        for (key, acked) in self.keys.scan((Bound::Unbounded, Bound::Unbounded)) {
            while found.next_if(|entry| entry.key < *key).is_some() {}
            let (known, there) = (acked.last.1, found.next_if(|entry| entry.key == *key));
            let is_there = match there {
                // Of a deleted key an older tombstone may be left, in a log that is not deleted yet.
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
