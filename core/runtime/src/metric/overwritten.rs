//! Acknowledged writes per key, used to detect stale reads and measure their staleness.

use super::ledger::Newest;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_storage::{CowMap, Item, Key, Keyed, Value, Version};

#[derive(Clone, Copy, Debug)]
struct Mark {
    version: Version,
    /// The earliest acknowledgement of this or a newer version.
    since: Time,
    began: Time,
    acked: Time,
    gone: bool,
}

impl Mark {
    /// Orders writes by real time, and concurrent writes by version. Versions alone do not suffice:
    /// clock skew can give an earlier write a higher one.
    fn follows(&self, other: &Self) -> bool {
        self.began > other.acked || (self.version > other.version && other.began <= self.acked)
    }
}

/// The acknowledged writes of one key, sorted by version.
#[derive(Clone, Debug)]
struct Past {
    key: Key,
    /// Shared because a write after a checkpoint also clones the neighboring map entries.
    marks: Rc<Vec<Mark>>,
}

/// Versions kept per key. Staleness of older reads is measured from the oldest retained version.
const MARKS_MAX: usize = 1_024;

impl Keyed for Past {
    fn key(&self) -> &Key {
        &self.key
    }
}

/// The acknowledged versions of all keys that were written in the run.
#[derive(Clone, Debug, Default)]
pub struct Overwritten(CowMap<Past>);

impl Overwritten {
    /// Records an acknowledged write. `before` is the key's previous latest acknowledgement.
    pub fn acknowledge(&mut self, item: &Item, before: Option<Newest>, began: Time, now: Time) {
        if self.0.get(&item.key).is_none() {
            // A version acknowledged without a write was preloaded.
            let mark = |newest: Newest| Mark {
                version: newest.version,
                since: Time::ZERO,
                began: Time::ZERO,
                acked: Time::ZERO,
                gone: newest.gone,
            };
            let marks = Rc::new(before.map(mark).into_iter().collect());
            self.0.put(Past { key: item.key.clone(), marks });
        }
        let Some(past) = self.0.get_mut(&item.key) else { return };
        let place = past.marks.partition_point(|mark| mark.version < item.version);
        let next = past.marks.get(place);
        if next.is_some_and(|mark| mark.version == item.version) {
            return;
        }
        // If a newer version was acknowledged first, older ones have been stale since then.
        let since = next.map_or(now, |mark| mark.since);
        let gone = item.value == Value::Gone;
        let mark = Mark { version: item.version, since, began, acked: now, gone };
        let marks = Rc::make_mut(&mut past.marks);
        marks.insert(place, mark);
        if marks.len() > MARKS_MAX {
            marks.remove(0);
        }
    }

    /// The earliest acknowledgement, up to `at`, of a write that follows `found`; `None` if the
    /// read is fresh. An unacknowledged `found` is compared by version only.
    #[must_use]
    pub fn missed(&self, key: &Key, found: Version, newest: Newest, at: Time) -> Option<Time> {
        let by_version = found < newest.version;
        let Some(past) = self.0.get(key) else {
            return by_version.then_some(Time::ZERO);
        };
        let place = past.marks.partition_point(|mark| mark.version < found);
        let Some(own) = past.marks.get(place).filter(|mark| mark.version == found) else {
            return by_version.then(|| self.since(key, Some(found), newest.version));
        };
        if !by_version && own.acked >= newest.began {
            return None;
        }
        let after = past.marks.iter().filter(|mark| mark.acked <= at && mark.follows(own));
        after.map(|mark| mark.acked).min()
    }

    /// Whether a write to `key` was acknowledged at or after `at`.
    #[must_use]
    pub fn is_written_since(&self, key: &Key, at: Time) -> bool {
        self.0.get(key).is_some_and(|past| past.marks.iter().any(|mark| mark.acked >= at))
    }

    /// Whether some acknowledged delete is followed by no write acknowledged by `at`. `last` is the
    /// latest start time of those writes.
    #[must_use]
    pub fn explains_absence(&self, key: &Key, (last, at): (Time, Time)) -> bool {
        let Some(past) = self.0.get(key) else { return false };
        let mut deletes = past.marks.iter().rev().filter(|mark| mark.gone && mark.acked >= last);
        deletes.any(|delete| !past.marks.iter().any(|it| it.acked <= at && it.follows(delete)))
    }

    /// The time at which a version newer than `found` was first acknowledged. `None` stands for the
    /// latest tombstone before `newest`.
    #[must_use]
    pub fn since(&self, key: &Key, found: Option<Version>, newest: Version) -> Time {
        let Some(past) = self.0.get(key) else { return Time::ZERO };
        let mut gone = past.marks.iter().rev().filter(|mark| mark.gone && mark.version < newest);
        let absent = || gone.next().map(|mark| mark.version);
        let found = found.or_else(absent).unwrap_or_default();
        let place = past.marks.partition_point(|mark| mark.version <= found);
        past.marks.get(place).map_or(Time::ZERO, |mark| mark.since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::format;

    fn item(version: u64, value: Option<&str>) -> Item {
        let value = value.map_or(Value::Gone, |text| Value::Text(text.into()));
        Item { key: Key::new("x"), value, version: Version(version) }
    }

    #[test]
    fn a_value_is_old_since_the_first_newer_one_was_acknowledged() {
        let mut past = Overwritten::default();
        let loaded = Newest { version: Version(1), gone: false, began: Time::ZERO };
        past.acknowledge(&item(3, Some("a")), Some(loaded), Time(30), Time(30));
        past.acknowledge(&item(7, Some("c")), None, Time(60), Time(60));
        // Version 5 is acknowledged after version 7.
        past.acknowledge(&item(5, Some("b")), None, Time(80), Time(80));
        let since = |found| past.since(&Key::new("x"), Some(Version(found)), Version(7));
        assert_eq!([since(1), since(3), since(5)], [Time(30), Time(60), Time(60)]);
        // A read that misses a preloaded key is stale from time zero.
        assert_eq!(past.since(&Key::new("x"), None, Version(7)), Time::ZERO);
        assert_eq!(past.since(&Key::new("y"), None, Version(1)), Time::ZERO);
    }

    #[test]
    fn an_absent_key_is_as_old_as_what_came_after_its_removal() {
        let mut past = Overwritten::default();
        past.acknowledge(&item(1, Some("a")), None, Time(10), Time(10));
        past.acknowledge(&item(2, None), None, Time(20), Time(20));
        past.acknowledge(&item(3, Some("b")), None, Time(30), Time(30));
        past.acknowledge(&item(4, None), None, Time(40), Time(40));
        let since = |newest| past.since(&Key::new("x"), None, Version(newest));
        assert_eq!((since(3), since(1)), (Time(30), Time(10)));
        let explained = |at| past.explains_absence(&Key::new("x"), (Time(at), Time(at)));
        assert_eq!([explained(25), explained(35), explained(45)], [true, true, false]);
    }

    #[test]
    fn the_past_of_a_key_is_bounded() {
        let mut past = Overwritten::default();
        for version in 1..=2 * MARKS_MAX as u64 {
            past.acknowledge(
                &item(version, Some(&format!("{version}"))),
                None,
                Time(version),
                Time(version),
            );
        }
        let since = past.since(&Key::new("x"), Some(Version(5)), Version(2 * MARKS_MAX as u64));
        assert_eq!(since, Time(MARKS_MAX as u64 + 1));
    }

    #[test]
    fn what_began_after_an_acknowledgement_comes_after_it_whatever_the_clock_says() {
        // A clock that runs ahead gave the first write the newer version.
        let mut past = Overwritten::default();
        past.acknowledge(&item(7, Some("a")), None, Time(10), Time(20));
        past.acknowledge(&item(3, Some("b")), None, Time(30), Time(40));
        let key = Key::new("x");
        let newest = |began| Newest { version: Version(7), gone: false, began: Time(began) };
        let missed = |found, last, at| past.missed(&key, Version(found), newest(last), Time(at));
        assert_eq!(missed(7, 30, 50), Some(Time(40)), "it was asked for before b, and b was over");
        assert_eq!(missed(3, 30, 50), None, "b is the last one, whatever the store thinks");
        assert_eq!(missed(7, 10, 35), None, "b was still under way");
        // Concurrent writes are ordered by version.
        let mut past = Overwritten::default();
        past.acknowledge(&item(7, Some("a")), None, Time(10), Time(25));
        past.acknowledge(&item(3, Some("b")), None, Time(20), Time(40));
        let missed = |found| past.missed(&key, Version(found), newest(20), Time(50));
        assert_eq!([missed(7), missed(3)], [None, Some(Time(25))]);
        // Deletes follow the same rules.
        let mut past = Overwritten::default();
        past.acknowledge(&item(7, None), None, Time(10), Time(20));
        past.acknowledge(&item(3, Some("b")), None, Time(30), Time(40));
        let explained = |last, at| past.explains_absence(&key, (Time(last), Time(at)));
        assert_eq!([explained(30, 50), explained(10, 35)], [false, true]);
    }
}
