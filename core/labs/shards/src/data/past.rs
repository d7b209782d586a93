//! Versions: what keys held before, reads of a moment, and the collection of what nobody can read any more.
//!
//! ```text
//!   x   1 ──── 1200_000007 ──── 2500_000019 ──▶     a version is the leader's clock in milliseconds,
//!             horizon ▲     ▲ a read as of 2 s       and behind that a count of the region's writes
//! ```
//!
//! A read *seals* its moment: whatever a leader's clock shows, no later write gets a version at or before it. That is
//! CockroachDB's timestamp cache, with one entry for a region. Seal and horizon go with a region when it is cut, joined or moved.
//!
//! The versions that a pair writes are *backdated* to its moment, as by Percolator's write column. That goes with the version, in the
//! same piece of a copy, and is let go once the horizon has passed the version.
//!
//! **Invariant:** of the versions of a key up to the horizon only the newest is kept.

use super::Data;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::Fold;
use shardlab_base::{Span, Time};
use shardlab_runtime::client::Outcome;
use shardlab_storage::{CowMap, Item, Key, Keyed, Value, Version};

/// A version counts writes up to this, and then from nought again.
const WRITES: u64 = 1_000_000;

/// A moment on some clock, in milliseconds.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Stamp(pub u64);

impl Stamp {
    /// So long before a clock shows that.
    #[must_use]
    pub fn before(wall: Time, ago: Span) -> Self {
        Self((wall.0.saturating_sub(ago.0) / 1_000).min(u64::MAX / WRITES / 2))
    }

    /// When a version was written.
    #[must_use]
    pub fn of(version: Version) -> Self {
        Self(version.0 / WRITES)
    }

    /// How long after the clock's beginning it is.
    #[must_use]
    pub fn span(self) -> Span {
        Span(self.0 * 1_000)
    }
}

/// True if a version is that of the first write from another one on.
#[must_use]
pub fn is_next(from: u64, version: u64) -> bool {
    version.checked_sub(from).is_some_and(|gap| gap.is_multiple_of(WRITES))
}

/// Between which moments a region can be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Window {
    /// Not before this: older versions were collected.
    pub horizon: Stamp,
    /// What it held up to this does not change any more.
    pub sealed: Stamp,
}

/// A version that counts from an earlier moment than it shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backdated {
    /// Of which key.
    pub key: Key,
    /// Which version.
    pub version: Version,
    /// From which moment.
    pub at: Stamp,
}

impl Backdated {
    /// How many bytes it adds to its version.
    pub const BYTES: u64 = 8;
}

/// The past of a key.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Older {
    key: Key,
    /// The versions before its newest one, the oldest first.
    items: Vec<Item>,
    /// In the same order. The newest version may be among them.
    backdated: Vec<Backdated>,
}

impl Older {
    fn of(key: &Key) -> Self {
        Self { key: key.clone(), items: Vec::new(), backdated: Vec::new() }
    }
}

/// What is said of a version in a list of one key.
fn backdating<'b>(all: &'b [Backdated], item: &Item) -> Option<&'b Backdated> {
    all.get(all.binary_search_by_key(&item.version, |it| it.version).ok()?)
}

impl Keyed for Older {
    fn key(&self) -> &Key {
        &self.key
    }
}

/// What the keys of a region held before.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Past {
    older: CowMap<Older>,
    count: u64,
    bytes: u64,
}

impl Data {
    /// The versions of a key before its newest one, the oldest first.
    #[must_use]
    pub fn older(&self, key: &Key) -> &[Item] {
        self.past.as_ref().and_then(|past| past.older.get(key)).map_or(&[], |it| &it.items)
    }

    /// The versions of a key that are backdated.
    pub(super) fn backdated_of(&self, key: &Key) -> &[Backdated] {
        self.past.as_ref().and_then(|past| past.older.get(key)).map_or(&[], |it| &it.backdated)
    }

    /// Those among some versions that are backdated.
    #[must_use]
    pub fn backdated(&self, items: &[Item]) -> Vec<Backdated> {
        items.iter().filter_map(|it| backdating(self.backdated_of(&it.key), it)).cloned().collect()
    }

    /// Lets a version count from an earlier moment, unless no read could tell.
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

    /// All versions of a key whose newest one is that.
    pub fn versions<'d>(&'d self, newest: &'d Item) -> impl Iterator<Item = &'d Item> + Clone {
        self.older(&newest.key).iter().chain([newest])
    }

    /// All versions of all keys.
    pub fn all(&self) -> impl Iterator<Item = &Item> {
        self.items().flat_map(|newest| self.versions(newest))
    }

    /// How many old versions it keeps, and their bytes.
    #[must_use]
    pub fn kept(&self) -> (u64, u64) {
        self.past.as_ref().map_or((0, 0), |past| (past.count, past.bytes))
    }

    /// Between which moments it can be read.
    #[must_use]
    pub fn window(&self) -> Window {
        self.window
    }

    /// The same without old versions.
    #[must_use]
    pub fn without_past(&self) -> Self {
        Self { past: None, ..self.clone() }
    }

    /// The same without a memory of what was read.
    #[must_use]
    pub fn unsealed(&self) -> Self {
        Self { window: Window { sealed: self.window.horizon, ..self.window }, ..self.clone() }
    }

    /// The version of the next write, by a leader whose clock shows that.
    pub(super) fn next_version(&self, now: Stamp) -> u64 {
        let (next, at) = (self.version + 1, now.0.max(self.window.sealed.0 + 1));
        next.max(at * WRITES + next % WRITES)
    }

    /// Keeps a version that is not the newest of its key.
    pub(super) fn keep(&mut self, item: Item) {
        let past = Rc::make_mut(self.past.get_or_insert_default());
        let older = past.older.at(&item.key, || Older::of(&item.key));
        if let Err(at) = older.items.binary_search_by_key(&item.version, |it| it.version) {
            (past.count, past.bytes) = (past.count + 1, past.bytes + item.bytes());
            older.items.insert(at, item);
        }
    }

    /// Lets go of the versions of a key that no read from the horizon on finds.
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

    /// Goes by the later horizon and the later seal of two, and says how many versions are let go by that.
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

    /// Seals a moment; nothing if it lies before the horizon.
    fn seal(&mut self, at: Stamp) -> Option<()> {
        (at >= self.window.horizon).then(|| self.window.sealed = self.window.sealed.max(at))
    }

    /// What a key held at a moment.
    pub fn get_at(&mut self, key: &Key, at: Stamp) -> Option<Outcome> {
        self.seal(at)?;
        let found = self.item(key).and_then(|newest| held(self.past.as_deref(), newest, at));
        Some(found.map_or(Outcome::Absent, |item| Outcome::Found(Rc::new(item.clone()))))
    }

    /// The first so many keys from one on that had a value at a moment.
    pub fn scan_at(&mut self, from: &Key, count: u16, at: Stamp) -> Option<Vec<Item>> {
        self.seal(at)?;
        let all = self.items.by_text(from.text());
        let found = all.filter_map(|newest| held(self.past.as_deref(), newest, at));
        Some(found.take(count.into()).cloned().collect())
    }
}

/// The version that counted at a moment, unless it says that the key was deleted.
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
