//! Tracks unacknowledged deletes, to decide whether a read may find a key absent.
//!
//! A read is normally checked by the version that it returns, but an absent result has no version.
//! Such a result is correct if a delete may have been the key's last write. The acknowledged
//! deletes are in `crate::metric::write_history`. This module tracks the others: those that are *in
//! flight*, and those that are indeterminate.
//!
//! For example, `put x 1` is acknowledged, and `delete x` then times out. The delete may have taken
//! effect or may do so at any later time, so no read that finds x absent counts as stale for the
//! rest of the run. This can hide a stale read, but it never accuses a correct store.
//!
//! The parent module defines *indeterminate*.

use shardlab_storage::{CowMap, Key, Keyed};

/// The unresolved deletes of one key.
#[derive(Clone, Debug)]
struct KeyDeletes {
    key: Key,
    in_flight: u32,
    /// The outcome of some delete is unknown; it may take effect at any time.
    indeterminate: bool,
}

impl Keyed for KeyDeletes {
    fn key(&self) -> &Key {
        &self.key
    }
}

/// The deletes whose effect the clients of a cluster do not know, by key.
#[derive(Clone, Debug, Default)]
pub struct PendingDeletes(CowMap<KeyDeletes>);

impl PendingDeletes {
    pub fn begin(&mut self, key: &Key) {
        let new = || KeyDeletes { key: key.clone(), in_flight: 0, indeterminate: false };
        self.0.get_or_insert_with(key, new).in_flight += 1;
    }

    /// Records that a delete is no longer in flight. It is `indeterminate` if its client never
    /// learned the outcome.
    pub fn end(&mut self, key: &Key, indeterminate: bool) {
        if let Some(deletes) = self.0.get_mut(key) {
            deletes.in_flight = deletes.in_flight.saturating_sub(1);
            deletes.indeterminate |= indeterminate;
        }
    }

    /// The number of keys that may be absent for the rest of the run.
    #[must_use]
    pub fn indeterminate_key_count(&self) -> u64 {
        self.0.iter().filter(|deletes| deletes.indeterminate).count() as u64
    }

    /// Whether an unresolved delete may have removed the key.
    #[must_use]
    pub fn may_be_absent(&self, key: &Key) -> bool {
        let deletes = self.0.get(key);
        deletes.is_some_and(|deletes| deletes.in_flight > 0 || deletes.indeterminate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn in_flight_or_indeterminate_delete_explains_absence() {
        let (mut deletes, key) = (PendingDeletes::default(), Key::new("x"));
        assert!(!deletes.may_be_absent(&key));
        deletes.begin(&key);
        assert!(deletes.may_be_absent(&key) && !deletes.may_be_absent(&Key::new("y")));
        deletes.end(&key, /* indeterminate */ false);
        assert!(!deletes.may_be_absent(&key));
        deletes.begin(&key);
        deletes.end(&key, /* indeterminate */ true);
        assert!(deletes.may_be_absent(&key), "an indeterminate delete may still take effect");
    }
}
