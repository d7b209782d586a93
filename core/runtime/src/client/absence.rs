//! Tracks unacknowledged deletes, to decide whether a read may find a key absent.
//!
//! An absent result carries no version. It is correct if it can be explained by a sufficiently
//! recent acknowledged delete (tracked in `metric`), or by a delete that is in flight or
//! indeterminate (tracked here).

use shardlab_storage::{CowMap, Key, Keyed};

#[derive(Clone, Debug)]
struct Deletes {
    key: Key,
    open: u32,
    /// The outcome of some delete is unknown; it may take effect at any time.
    unknown: bool,
}

impl Keyed for Deletes {
    fn key(&self) -> &Key {
        &self.key
    }
}

#[derive(Clone, Debug, Default)]
pub struct Absence(CowMap<Deletes>);

impl Absence {
    pub fn begin(&mut self, key: &Key) {
        let new = || Deletes { key: key.clone(), open: 0, unknown: false };
        self.0.at(key, new).open += 1;
    }

    pub fn end(&mut self, key: &Key, unknown: bool) {
        if let Some(deletes) = self.0.get_mut(key) {
            deletes.open = deletes.open.saturating_sub(1);
            deletes.unknown |= unknown;
        }
    }

    #[must_use]
    pub fn is_possible(&self, key: &Key) -> bool {
        let deletes = self.0.get(key);
        deletes.is_some_and(|it| it.open > 0 || it.unknown)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_may_be_absent_beside_a_delete_and_after_one_that_nobody_knows_of() {
        let (mut absence, key) = (Absence::default(), Key::new("x"));
        assert!(!absence.is_possible(&key));
        absence.begin(&key);
        assert!(absence.is_possible(&key) && !absence.is_possible(&Key::new("y")));
        absence.end(&key, false);
        assert!(!absence.is_possible(&key));
        absence.begin(&key);
        absence.end(&key, true);
        assert!(absence.is_possible(&key), "it may still happen");
    }
}
