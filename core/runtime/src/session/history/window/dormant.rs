//! Keeps the indeterminate writes of an outage until a response shows which of them took effect.
//!
//! A long outage leaves too many such writes to search in every window, so they expire. Yet a leader
//! without a majority may have logged them all, and commit them minutes later. An expired write that
//! the strict history has not used therefore stays *dormant* until its key is pinned again. It is
//! *revived*, and joins the window, if a response contains its text.
//!
//! For example, `append x a` and `append x b` time out and expire. When the cluster has recovered,
//! `get x = b` revives the second append. The first is dropped once that read is retired.
//!
//! Invariant: the strict history has not committed to a dormant write, so none takes effect twice.

use crate::session::history::record::{KeyAccess, Record, Request, text_of};
use alloc::borrow::Cow;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_storage::Key;

/// The most dormant writes of one cluster. Further ones are known only to the Bloom filter.
const MAX_LEN: usize = 16_384;

/// The dormant writes of one cluster. Checkpoints share them.
#[derive(Clone, Debug, Default)]
pub(super) struct DormantWrites {
    by_key: Rc<BTreeMap<Key, Vec<Rc<Record>>>>,
    len: usize,
}

impl DormantWrites {
    /// Keeps `write` if there is room. A batch is ignored, since the window that revives it might
    /// lack its other keys.
    pub(super) fn insert(&mut self, write: &Rc<Record>) {
        if !write.is_batch && self.len < MAX_LEN {
            let key = write.accesses[0].key.clone();
            Rc::make_mut(&mut self.by_key).entry(key).or_default().push(write.clone());
            self.len += 1;
        }
    }

    /// Drops the writes that had timed out before `retired` pinned their key.
    pub(super) fn drop_superseded(&mut self, retired: &Record) {
        for key in retired.keys().filter(|key| retired.pinned_value(key).is_some()) {
            self.remove_if(key, |write| write.end < retired.call);
        }
    }

    /// Removes and returns the writes that the `finished` operations may have seen.
    pub(super) fn revive(&mut self, finished: &[Rc<Record>]) -> Vec<Rc<Record>> {
        let mut seen_by_key: BTreeMap<&Key, BTreeSet<Cow<'_, str>>> = BTreeMap::new();
        let executed = finished.iter().filter(|record| record.was_executed());
        for access in executed.flat_map(|record| &record.accesses) {
            if self.by_key.contains_key(&access.key) {
                seen_by_key.entry(&access.key).or_default().extend(access.seen_text());
            }
        }
        let mut revived = Vec::new();
        for (key, texts) in seen_by_key {
            // Appends make each value a prefix of the next, so searching the longest suffices. In
            // descending order, a prefix follows its extensions, where `dedup_by` removes it.
            let mut longest: Vec<&str> = texts.iter().rev().map(|text| &**text).collect();
            longest.dedup_by(|text, kept| kept.starts_with(*text));
            revived.extend(self.remove_if(key, |write| {
                longest.iter().any(|seen| may_explain(&write.accesses[0], seen))
            }));
        }
        revived
    }

    fn remove_if(&mut self, key: &Key, is_removed: impl Fn(&Record) -> bool) -> Vec<Rc<Record>> {
        let Some(writes) = self.by_key.get(key) else { return Vec::new() };
        let (removed, kept): (Vec<Rc<Record>>, Vec<Rc<Record>>) =
            writes.iter().cloned().partition(|write| is_removed(write));
        self.len -= removed.len();
        if kept.is_empty() {
            Rc::make_mut(&mut self.by_key).remove(key);
        } else if !removed.is_empty() {
            Rc::make_mut(&mut self.by_key).insert(key.clone(), kept);
        }
        removed
    }
}

/// Whether `write` may have contributed to the value `seen`.
fn may_explain(write: &KeyAccess, seen: &str) -> bool {
    match &write.request {
        Request::Append(suffix) => seen.contains(&*text_of(suffix)),
        _ => write.replacement().is_some_and(|value| seen.starts_with(&*text_of(&value))),
    }
}
