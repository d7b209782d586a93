//! Notices an append that was applied to the wrong value.
//!
//! A put makes all earlier writes of its key irrelevant, so a read only has to return the newest
//! version. An append, however, must preserve them. For example, `append x a` is acknowledged and
//! then lost with the disks. `append x b` now stores `b` as the newest version, and every later read
//! misses `a`, until a put or delete replaces the value.
//!
//! The checker therefore looks at the *base* of each append, which is its result without the
//! appended suffix. The base should be the previous acknowledged value, where a deleted value counts
//! as empty. Writes that have not been acknowledged may have come between the two. An append among
//! them has extended the base, so the checker tries to strip its suffix. A put or delete among them
//! has legitimately replaced the previous value.

use super::staleness::WriteFingerprint;
use crate::metric::bloom::BloomFilter;
use crate::metric::write_history::WriteHistory;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_base::layered_map::LayeredMap;
use shardlab_storage::{Item, Key, Value, Version};

/// The text that an append finds in a key whose value is `value`.
pub(super) fn text_of(value: &Value) -> String {
    match value {
        Value::Tombstone => String::new(),
        Value::Text(_) | Value::Filler { .. } => value.format(),
    }
}

/// The indeterminate appends, to any key, that are too old to be listed.
#[derive(Clone, Debug, Default)]
pub(super) struct OldAppends {
    suffixes: BloomFilter,
    /// The lengths of the suffixes, which tell which ends of a text to look up.
    lengths: Rc<BTreeSet<usize>>,
}

impl OldAppends {
    pub(super) fn insert(&mut self, key_position: u64, suffix: &str) {
        self.suffixes.insert(&(key_position, suffix.as_bytes()));
        Rc::make_mut(&mut self.lengths).insert(suffix.len());
    }

    /// Whether `text` may end in one of the suffixes. Only a negative answer is certain.
    pub(super) fn may_end(&self, key_position: u64, text: &str) -> bool {
        self.lengths.range(..=text.len()).any(|len| {
            self.suffixes.may_contain(&(key_position, &text.as_bytes()[text.len() - len..]))
        })
    }
}

/// The writes of one key that are pending or indeterminate, and so may have taken effect.
#[derive(Debug, Default)]
pub(super) struct PossibleWrites {
    /// The hash of the key.
    pub(super) key_position: u64,
    /// The values of the puts and compare-and-swaps. A delete contributes the empty text.
    pub(super) replacements: Vec<String>,
    /// The replacements, of any key, that are too old to be listed.
    pub(super) old_replacements: BloomFilter,
    /// The suffixes of the appends.
    pub(super) suffixes: Vec<String>,
    pub(super) old_appends: OldAppends,
}

impl PossibleWrites {
    /// The texts from which any number of these appends lead to `text`, including `text` itself.
    fn origins_of<'t>(&self, text: &'t str) -> BTreeSet<&'t str> {
        let (mut origins, mut unvisited) = (BTreeSet::new(), Vec::from([text]));
        while let Some(origin) = unvisited.pop() {
            if origins.insert(origin) {
                let suffixes = self.suffixes.iter();
                unvisited.extend(suffixes.filter_map(|suffix| origin.strip_suffix(&**suffix)));
            }
        }
        origins
    }

    /// Whether these writes alone can have produced `text`, whatever the key held before.
    fn can_produce(&self, text: &str) -> bool {
        let origins = self.origins_of(text);
        self.replacements.iter().any(|replacement| origins.contains(&**replacement))
    }

    /// Whether `origins_of` may be incomplete, because it cannot strip the suffix of an old append.
    pub(super) fn may_have_old_suffix(&self, text: &str) -> bool {
        !self.old_appends.lengths.is_empty()
            && self
                .origins_of(text)
                .iter()
                .any(|origin| self.old_appends.may_end(self.key_position, origin))
    }

    /// Like `can_produce`, for the old replacements. Only a negative answer is certain.
    fn may_have_old_origin(&self, text: &str) -> bool {
        self.origins_of(text).iter().any(|origin| {
            self.old_replacements.may_contain(&WriteFingerprint::of_text(self.key_position, origin))
        })
    }
}

/// An acknowledged write that a later append did not preserve.
#[derive(Clone, Copy, Debug)]
struct DroppedWrite {
    acked_at: Time,
    /// When that append was acknowledged.
    dropped_at: Time,
}

/// The newest acknowledged write of a key.
#[derive(Clone, Debug)]
struct AckedValue {
    value: Value,
    version: Version,
    acked_at: Time,
    /// The first write that `value` wrongly lacks.
    dropped: Option<DroppedWrite>,
}

/// What is known about the other writes of a key, against which an append is checked.
#[derive(Clone, Copy, Debug)]
pub(super) struct OtherWrites<'w> {
    pub(super) possible: &'w PossibleWrites,
    pub(super) acknowledged: &'w WriteHistory,
}

impl AckedValue {
    /// Whether `base` can have grown out of this value of `key`. `own_suffix` is the suffix of the
    /// append that found `base`, if that append is no longer among the possible writes.
    fn is_preserved_in(
        &self,
        base: &str,
        own_suffix: Option<&str>,
        key: &Key,
        others: OtherWrites<'_>,
    ) -> bool {
        let previous = text_of(&self.value);
        let origins = others.possible.origins_of(base);
        if origins.contains(&*previous) {
            return true;
        }
        // The test below needs all origins. The callers report this case as unchecked.
        if others.possible.may_have_old_suffix(base) {
            return false;
        }
        // A store that executes an append twice leaves surplus text, but has lost nothing. After a
        // delete, the append in question is the only one that can have been repeated.
        let may_have_duplicates = match self.value {
            Value::Tombstone => own_suffix.is_some_and(|suffix| base.starts_with(suffix)),
            Value::Text(_) | Value::Filler { .. } => base.starts_with(&previous),
        };
        // An older value can look the same: `ab` survives if a later `put x a` is lost.
        let is_overwritten = |origin: &&str| {
            let value = Value::Text((*origin).into());
            let item = Item { key: key.clone(), version: self.version, value };
            others.acknowledged.value_overwritten_at(&item, self.acked_at).is_some()
        };
        may_have_duplicates && !origins.iter().any(is_overwritten)
    }
}

/// The newest acknowledged value of each key, by the hash of the key.
#[derive(Clone, Debug, Default)]
pub(super) struct AppendChecker {
    newest: LayeredMap<AckedValue>,
}

impl AppendChecker {
    /// Records that a put, compare-and-swap or delete which began at `started_at` has stored `item`.
    pub(super) fn record_replacement(&mut self, item: &Item, started_at: Time, now: Time) {
        self.record(item, /* dropped */ None, started_at, now);
    }

    /// Records that an append of `suffix` which began at `started_at` has stored `item`.
    /// Returns whether it is uncertain if the append has dropped a write.
    pub(super) fn record_append(
        &mut self,
        item: &Item,
        suffix: &str,
        others: OtherWrites<'_>,
        started_at: Time,
        now: Time,
    ) -> bool {
        let result = text_of(&item.value);
        let base = result.trim_suffix(suffix);
        let dropped = match self.newest.get(&item.key.position()) {
            None => None,
            // An unacknowledged put or delete may have replaced all earlier writes.
            Some(_) if others.possible.can_produce(base) => None,
            // An append cannot bring back a write that an earlier one has dropped.
            Some(previous) if previous.dropped.is_some() => previous.dropped,
            Some(previous) => {
                // The writes of a batch share one version, which leaves their order open.
                let is_later = started_at > previous.acked_at || item.version > previous.version;
                let is_dropped =
                    is_later && !previous.is_preserved_in(base, Some(suffix), &item.key, others);
                is_dropped.then_some(DroppedWrite { acked_at: previous.acked_at, dropped_at: now })
            }
        };
        let is_uncertain = dropped.is_some()
            && (others.possible.may_have_old_origin(base)
                || others.possible.may_have_old_suffix(base));
        self.record(item, dropped.filter(|_| !is_uncertain), started_at, now);
        is_uncertain
    }

    fn record(&mut self, item: &Item, dropped: Option<DroppedWrite>, started_at: Time, now: Time) {
        // The acknowledgements of concurrent writes can arrive in either order.
        let is_superseded = self
            .newest
            .get(&item.key.position())
            .is_some_and(|newest| started_at <= newest.acked_at && item.version < newest.version);
        if !is_superseded {
            let (value, version) = (item.value.clone(), item.version);
            let acked = AckedValue { value, version, acked_at: now, dropped };
            self.newest.insert(item.key.position(), acked);
        }
    }

    /// Whether the newest acknowledged value of `key` wrongly lacks an earlier write.
    pub(super) fn has_dropped_write(&self, key: &Key) -> bool {
        self.newest.get(&key.position()).is_some_and(|newest| newest.dropped.is_some())
    }

    /// If a read that began at `started_at` and returned `found` misses a write because an append
    /// dropped it, returns when that write was acknowledged.
    pub(super) fn stale_since(
        &self,
        found: &Item,
        others: OtherWrites<'_>,
        started_at: Time,
    ) -> Option<Time> {
        let newest = self.newest.get(&found.key.position())?;
        let text = text_of(&found.value);
        if others.possible.can_produce(&text) || others.possible.may_have_old_origin(&text) {
            return None;
        }
        if let Some(dropped) = newest.dropped {
            return (dropped.dropped_at < started_at).then_some(dropped.acked_at);
        }
        // The client of the append may never learn its result, so a read can be the first to see it.
        let is_unacknowledged_append = found.version > newest.version
            && (others.possible.suffixes.iter().any(|suffix| text.ends_with(&**suffix))
                || others.possible.may_have_old_suffix(&text));
        let is_stale = is_unacknowledged_append
            && newest.acked_at < started_at
            && !newest.is_preserved_in(&text, /* own_suffix */ None, &found.key, others);
        is_stale.then_some(newest.acked_at)
    }
}
