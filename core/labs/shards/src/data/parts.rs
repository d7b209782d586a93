//! Splitting and merging shard contents.
//!
//! Both halves inherit the deduplication table, because its entries do not record their keys, and
//! the version counter, so that each key's versions keep increasing.

use super::Data;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::Fold;
use shardlab_storage::{Item, Value};

impl Data {
    /// `key` belongs to the right half.
    #[must_use]
    pub fn cut(&self, key: &str) -> (Self, Self) {
        let part = |behind: bool| {
            let mut data = Self { version: self.version, window: self.window, ..Self::default() };
            data.take(self, |item| (item.key.text() >= key) == behind);
            data.take_locks(self.locks.as_deref(), &|own| (own.text() >= key) == behind);
            data.told = self.told.clone();
            data.digest = Fold::of(&(self.digest, key, behind));
            data
        };
        (part(false), part(true))
    }

    fn take(&mut self, other: &Self, is_own: impl Fn(&&Item) -> bool) {
        for item in other.items().filter(is_own) {
            self.put(item.clone());
            for older in other.older(&item.key) {
                self.keep(older.clone());
            }
            other.backdated_of(&item.key).iter().for_each(|it| self.backdate(it));
        }
    }

    pub fn join(&mut self, other: &Self) {
        self.take(other, |_| true);
        self.take_locks(other.locks.as_deref(), &|_| true);
        self.collect(other.window);
        for (client, (op, outcome)) in other.told.flat().iter() {
            if self.told.get(client).is_none_or(|(known, _)| known < op) {
                self.told.insert(*client, (*op, outcome.clone()));
            }
        }
        self.version = self.version.max(other.version);
        self.digest = Fold::of(&(self.digest, other.digest));
    }

    #[must_use]
    pub fn sizes(&self) -> Vec<(Rc<str>, u64)> {
        let mut all: Vec<&Item> = self.items().collect();
        all.sort_by_key(|item| item.key.text());
        let bytes = |item| self.versions(item).map(Item::bytes).sum();
        all.iter().map(|item| (item.key.text().into(), bytes(item))).collect()
    }

    /// Size of non-deleted keys plus retained old versions.
    #[must_use]
    pub fn live_bytes(&self) -> u64 {
        let live = self.items().filter(|item| item.value != Value::Gone);
        live.map(Item::bytes).sum::<u64>() + self.kept().1
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::{Call, Done};
    use shardlab_runtime::client::{Op, Verb};
    use shardlab_storage::Key;

    fn call(client: u64, op: u32, key: &str) -> Call {
        let value = Some(Value::Text("a".into()));
        let what = Op { verb: Verb::Append, key: Key::new(key), value, expected: None };
        Call { client, op, what, region: None, at: None, step: None }
    }

    #[test]
    fn both_parts_know_what_clients_were_told() {
        let mut data = Data::default();
        let Done::Now(first) = data.apply(&call(1, 1, "b")) else { panic!() };
        data.apply(&call(2, 1, "x"));
        let (mut left, mut right) = data.cut("m");
        assert_eq!((left.keys(), right.keys(), left.version()), (1, 1, 2));
        assert_eq!(left.apply(&call(1, 1, "b")), Done::Before(first.clone()));
        // The client continues in the right half; then the halves merge.
        right.apply(&call(1, 2, "y"));
        left.join(&right);
        assert_eq!((left.keys(), left.version()), (3, 3));
        assert_eq!(left.apply(&call(1, 1, "b")), Done::Stale);
        assert!(matches!(left.apply(&call(1, 2, "y")), Done::Before(_)));
    }
}
