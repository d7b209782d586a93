//! MVCC: version chains, snapshot reads and garbage collection.
//!
//! A version is the leader's clock in milliseconds times `LOGICAL_RANGE`, plus a per-region write
//! counter. A read raises `max_read_ts`, and later writes are pushed above it regardless of clock
//! skew. This is CockroachDB's timestamp cache with one entry per region. The `ReadWindow` survives
//! splits, merges and migrations.
//!
//! Transactional writes are *backdated* to their commit timestamp, as with Percolator's write
//! column. That entry migrates in the same chunk as its version and is dropped once the GC horizon
//! passes the version.
//!
//! **Invariant:** of a key's versions at or below the GC horizon, only the newest is retained.

use super::Data;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::Fold;
use shardlab_base::{Span, Time};
use shardlab_runtime::client::Outcome;
use shardlab_storage::{CowMap, Item, Key, Keyed, Value, Version};

/// Modulus of the write counter within a version.
const WRITES: u64 = 1_000_000;

/// Wall-clock time in milliseconds.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Stamp(pub u64);

impl Stamp {
    #[must_use]
    pub fn before(wall: Time, ago: Span) -> Self {
        Self((wall.0.saturating_sub(ago.0) / 1_000).min(u64::MAX / WRITES / 2))
    }

    #[must_use]
    pub fn of(version: Version) -> Self {
        Self(version.0 / WRITES)
    }

    #[must_use]
    pub fn span(self) -> Span {
        Span(self.0 * 1_000)
    }
}

/// True if `version` belongs to the first write at or after `from`.
#[must_use]
pub fn is_next(from: u64, version: u64) -> bool {
    version.checked_sub(from).is_some_and(|gap| gap.is_multiple_of(WRITES))
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// Reads below this timestamp are rejected.
    pub horizon: Stamp,
    /// No new write gets a version at or below this timestamp.
    pub sealed: Stamp,
}

/// A version that is visible from an earlier timestamp than it encodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backdated {
    pub key: Key,
    pub version: Version,
    pub at: Stamp,
}

impl Backdated {
    pub const BYTES: u64 = 8;
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Older {
    key: Key,
    /// Superseded versions, oldest first.
    items: Vec<Item>,
    /// Oldest first; may include the newest version.
    backdated: Vec<Backdated>,
}

impl Older {
    fn of(key: &Key) -> Self {
        Self { key: key.clone(), items: Vec::new(), backdated: Vec::new() }
    }
}

fn backdating<'b>(all: &'b [Backdated], item: &Item) -> Option<&'b Backdated> {
    all.get(all.binary_search_by_key(&item.version, |it| it.version).ok()?)
}

impl Keyed for Older {
    fn key(&self) -> &Key {
        &self.key
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Past {
    older: CowMap<Older>,
    count: u64,
    bytes: u64,
}

impl Data {
    /// Superseded versions, oldest first.
    #[must_use]
    pub fn older(&self, key: &Key) -> &[Item] {
        self.past.as_ref().and_then(|past| past.older.get(key)).map_or(&[], |it| &it.items)
    }

    pub(super) fn backdated_of(&self, key: &Key) -> &[Backdated] {
        self.past.as_ref().and_then(|past| past.older.get(key)).map_or(&[], |it| &it.backdated)
    }

    #[must_use]
    pub fn backdated(&self, items: &[Item]) -> Vec<Backdated> {
        items.iter().filter_map(|it| backdating(self.backdated_of(&it.key), it)).cloned().collect()
    }

    /// Records a commit timestamp, unless no read could observe the difference.
    pub(super) fn backdate(&mut self, new: &Backdated) {
        if Stamp::of(new.version) <= new.at.max(self.window.horizon) {
            return;
        }
        let past = Rc::make_mut(self.past.get_or_insert_default());
        let all = &mut past.older.at(&new.key, || Older::of(&new.key)).backdated;
        if let Err(at) = all.binary_search_by_key(&new.version, |it| it.version) {
            past.bytes += Backdated::BYTES;
            all.insert(at, new.clone());
        }
    }

    pub fn versions<'d>(&'d self, newest: &'d Item) -> impl Iterator<Item = &'d Item> + Clone {
        self.older(&newest.key).iter().chain([newest])
    }

    pub fn all(&self) -> impl Iterator<Item = &Item> {
        self.items().flat_map(|newest| self.versions(newest))
    }

    /// Count and bytes of retained old versions.
    #[must_use]
    pub fn kept(&self) -> (u64, u64) {
        self.past.as_ref().map_or((0, 0), |past| (past.count, past.bytes))
    }

    #[must_use]
    pub fn window(&self) -> Window {
        self.window
    }

    #[must_use]
    pub fn without_past(&self) -> Self {
        Self { past: None, ..self.clone() }
    }

    #[must_use]
    pub fn unsealed(&self) -> Self {
        Self { window: Window { sealed: self.window.horizon, ..self.window }, ..self.clone() }
    }

    pub(super) fn next_version(&self, now: Stamp) -> u64 {
        let (next, at) = (self.version + 1, now.0.max(self.window.sealed.0 + 1));
        next.max(at * WRITES + next % WRITES)
    }

    pub(super) fn keep(&mut self, item: Item) {
        let past = Rc::make_mut(self.past.get_or_insert_default());
        let older = past.older.at(&item.key, || Older::of(&item.key));
        if let Err(at) = older.items.binary_search_by_key(&item.version, |it| it.version) {
            (past.count, past.bytes) = (past.count + 1, past.bytes + item.bytes());
            older.items.insert(at, item);
        }
    }

    pub(super) fn trim(&mut self, key: &Key) {
        let Some(newest) = self.item(key) else { return };
        let is_behind = |version| Stamp::of(version) <= self.window.horizon;
        let gone =
            self.versions(newest).take_while(|it| is_behind(it.version)).count().saturating_sub(1);
        let passed = self.backdated_of(key).partition_point(|it| is_behind(it.version));
        let Some(past) = self.past.as_mut().filter(|_| gone + passed > 0).map(Rc::make_mut) else {
            return;
        };
        let Some(older) = past.older.get_mut(key) else { return };
        past.bytes -= Backdated::BYTES * older.backdated.drain(..passed).len() as u64;
        for item in older.items.drain(..gone) {
            (past.count, past.bytes) = (past.count - 1, past.bytes - item.bytes());
        }
    }

    /// Raises the window to at least `other` and collects garbage. Returns the number of versions
    /// dropped.
    pub fn collect(&mut self, other: Window) -> u64 {
        let horizon = self.window.horizon.max(other.horizon);
        let window = Window { horizon, sealed: self.window.sealed.max(other.sealed).max(horizon) };
        if core::mem::replace(&mut self.window, window) != window {
            self.digest = Fold::of(&(self.digest, horizon));
        }
        let before = self.kept().0;
        let older = self.past.iter().flat_map(|past| past.older.iter());
        let keys: Vec<Key> = older.map(|it| it.key.clone()).collect();
        for key in &keys {
            self.trim(key);
        }
        let after = self.kept().0;
        self.past.take_if(|past| past.bytes == 0);
        before - after
    }

    /// Returns `None` if `at` is below the GC horizon.
    fn seal(&mut self, at: Stamp) -> Option<()> {
        (at >= self.window.horizon).then(|| self.window.sealed = self.window.sealed.max(at))
    }

    pub fn get_at(&mut self, key: &Key, at: Stamp) -> Option<Outcome> {
        self.seal(at)?;
        let found = self.item(key).and_then(|newest| held(self.past.as_deref(), newest, at));
        Some(found.map_or(Outcome::Absent, |item| Outcome::Found(Rc::new(item.clone()))))
    }

    pub fn scan_at(&mut self, from: &Key, count: u16, at: Stamp) -> Option<Vec<Item>> {
        self.seal(at)?;
        let all = self.items.by_text(from.text());
        let found = all.filter_map(|newest| held(self.past.as_deref(), newest, at));
        Some(found.take(count.into()).cloned().collect())
    }
}

/// Returns `None` for a tombstone.
fn held<'i>(past: Option<&'i Past>, newest: &'i Item, at: Stamp) -> Option<&'i Item> {
    let past = past.and_then(|past| past.older.get(&newest.key));
    let (older, backdated) = past.map_or((&[][..], &[][..]), |it| (&it.items, &it.backdated));
    let since = |item| backdating(backdated, item).map_or(Stamp::of(item.version), |it| it.at);
    let mut all = older.iter().chain([newest]).rev();
    all.find(|it| since(it) <= at).filter(|it| it.value != Value::Gone)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::copy::{Mark, checksum};
    use crate::data::Call;
    use shardlab_runtime::client::Op;

    fn put(data: &mut Data, key: &str, value: &str, at: u64) {
        let what = Op::put(Key::new(key), Value::Text(value.into()));
        data.apply(&Call {
            client: data.version,
            op: 1,
            what,
            region: None,
            at: Some(Stamp(at)),
            step: None,
        });
    }

    fn get(data: &mut Data, key: &str, at: u64) -> Option<alloc::string::String> {
        data.get_at(&Key::new(key), Stamp(at)).map(|outcome| match outcome {
            Outcome::Found(item) => item.value.shown(),
            _ => "nothing".into(),
        })
    }

    fn three() -> Data {
        let mut data = Data::default();
        for (value, at) in [("a", 10), ("b", 20), ("c", 30)] {
            put(&mut data, "x", value, at);
            put(&mut data, "y", value, at + 1);
        }
        data
    }

    #[test]
    fn a_read_finds_what_was_there_until_that_is_collected() {
        let mut data = three();
        let found = [9, 10, 29, 30].map(|at| get(&mut data, "x", at));
        assert_eq!(found, ["nothing", "a", "b", "c"].map(|it| Some(it.into())));
        assert_eq!(data.collect(Window { horizon: Stamp(25), ..Window::default() }), 2);
        assert_eq!((get(&mut data, "x", 24), get(&mut data, "x", 25)), (None, Some("b".into())));
    }

    #[test]
    fn a_slow_clock_does_not_write_beneath_a_read() {
        let mut data = three();
        let read = get(&mut data, "x", 90);
        let (mut left, _) = data.cut("y");
        put(&mut left, "x", "late", 40);
        assert_eq!((get(&mut left, "x", 90), get(&mut left, "x", 91)), (read, Some("late".into())));
        assert!(is_next(data.version() + 1, left.version()));
    }

    #[test]
    fn versions_go_with_cuts_joins_and_copies() {
        let data = three();
        let (mut left, right) = data.cut("y");
        assert_eq!((left.kept().0, right.kept().0), (2, 2));
        left.join(&right);
        let (mut copy, mut mark) = (Data::default(), Mark::default());
        while !mark.covers(&left) {
            let (mut items, upto) = left.lacking(&mark, 1).expect("it is behind");
            items.reverse();
            copy.merge(&items, &[], true);
            mark = upto;
        }
        assert_eq!((checksum(copy.all()), copy.kept()), (checksum(data.all()), data.kept()));
    }
}
