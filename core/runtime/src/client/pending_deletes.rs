//! Tracks unacknowledged deletes, to decide whether a read may find a key absent.
//!
//! An absent result carries no version. It is correct if it can be explained by a sufficiently
//! recent acknowledged delete (tracked in `crate::metric`), or by a delete that is in flight or
//! indeterminate (tracked here).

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
