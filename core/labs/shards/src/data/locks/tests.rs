//! Lock table tests.

use super::*;
use crate::copy::Mark;
use crate::data::{Done, Window};
use crate::way::{Source, WAYS};
use shardlab_runtime::client::{Op, Outcome};

fn call(client: u64, key: &str, now: u64) -> Call {
    let what = Op::put(Key::new(key), Value::Text("new".into()));
    Call { client, op: 1, what, region: None, at: Some(Stamp(now)), step: None }
}

/// Runs a step of client 1's transaction, whose primary is "a".
fn step(data: &mut Data, key: &str, step: &Step, now: u64) -> Fate {
    data.step(&call(1, key, now), step).expect("no other pair is in the way").0
}

fn lock() -> Step {
    Step::Lock(Key::new("a"), Rc::default())
}

/// The primary is committed at 20; the secondary is still locked.
fn half() -> Data {
    let mut data = Data::default();
    assert_eq!(step(&mut data, "a", &lock(), 10), Fate::Locked(Stamp(10)));
    assert_eq!(step(&mut data, "x", &lock(), 20), Fate::Locked(Stamp(20)));
    assert!(is_committed(step(&mut data, "a", &Step::Commit(Stamp(20)), 30)));
    data
}

fn is_committed(fate: Fate) -> bool {
    matches!(fate, Fate::Committed(Stamp(20), _))
}

fn becomes_whole(mut data: Data) {
    assert!(matches!(data.apply(&call(2, "x", 40)), Done::Locked(_)));
    assert!(is_committed(step(&mut data, "a", &Step::Check, 50)));
    assert!(is_committed(step(&mut data, "x", &Step::RollForward(Stamp(20)), 60)));
    for key in [Key::new("a"), Key::new("x")] {
        assert_eq!(data.get_at(&key, Stamp(19)), Some(Outcome::Absent));
        assert!(matches!(data.get_at(&key, Stamp(20)), Some(Outcome::Found(_))));
    }
    assert!(matches!(data.apply(&call(2, "x", 70)), Done::Now(_)));
}

#[test]
fn a_step_that_comes_late_or_twice_changes_nothing() {
    let mut data = half();
    assert!(data.step(&call(2, "x", 40), &lock()).is_err());
    let digest = data.digest();
    for late in [lock(), Step::RollBack, Step::Commit(Stamp(99))] {
        assert!(is_committed(step(&mut data, "a", &late, 40)));
    }
    assert_eq!(data.digest(), digest);
    let mut data = Data::default();
    step(&mut data, "a", &lock(), 10);
    for late in [Step::RollBack, lock(), Step::Commit(Stamp(20))] {
        assert_eq!(step(&mut data, "a", &late, 40), Fate::RolledBack);
    }
    assert_eq!((data.keys(), data.locks().len()), (0, 0));
}

fn write_again(data: &mut Data, op: u32, unsettled: &[u32]) {
    let (now, keys) = (100 * u64::from(op), ["b", "y"]);
    for step in [Step::Lock(Key::new("b"), unsettled.into()), Step::Commit(Stamp(now + 5))] {
        for key in keys {
            let now = if step == Step::Commit(Stamp(now + 5)) { now + 9 } else { now };
            data.step(&Call { op, ..call(1, key, now) }, &step).expect("it is alone");
        }
    }
}

#[test]
fn a_record_stays_while_its_pair_is_unsettled_and_no_longer() {
    let mut data = half();
    write_again(&mut data, 2, &[1]);
    let bytes = data.ending().bytes();
    (3..500).for_each(|op| write_again(&mut data, op, &[1]));
    assert_eq!(data.ending().bytes(), bytes);
    becomes_whole(data.clone());
    step(&mut data, "x", &Step::Commit(Stamp(20)), 60);
    write_again(&mut data, 500, &[]);
    // Late steps are still rejected after a split or merge.
    let ((left, right), mut joined) = (data.cut("m"), Data::default());
    joined.join(&right);
    for (mut data, key) in [(left, "a"), (right, "x"), (joined, "x")] {
        let digest = data.digest();
        for late in [lock(), Step::Commit(Stamp(20)), Step::Check, Step::RollBack] {
            assert_eq!(step(&mut data, key, &late, 70), Fate::Forgotten);
        }
        assert_eq!((data.digest(), data.locks().len()), (digest, 0));
    }
}

#[test]
fn a_version_is_backdated_until_the_horizon_has_passed_it() {
    let mut data = Data::default();
    (1..4).for_each(|op| write_again(&mut data, op, &[]));
    let found = |data: &mut Data, at| match data.get_at(&Key::new("y"), Stamp(at)) {
        Some(Outcome::Found(item)) => Stamp::of(item.version).0,
        _ => 0,
    };
    data.collect(Window { horizon: Stamp(204), ..Window::default() });
    assert_eq!([204, 205, 304, 305].map(|at| found(&mut data, at)), [109, 209, 209, 309]);
    data.collect(Window { horizon: Stamp(306), ..Window::default() });
    assert_eq!(found(&mut data, 306), 309);
    data.collect(Window { horizon: Stamp(309), ..Window::default() });
    assert_eq!((found(&mut data, 309), data.kept()), (309, (0, 0)));
}

#[test]
fn a_lock_comes_behind_what_was_read() {
    let mut data = Data::default();
    data.get_at(&Key::new("a"), Stamp(90));
    assert_eq!(step(&mut data, "a", &lock(), 10), Fate::Locked(Stamp(91)));
}

#[test]
fn locks_and_records_go_with_cuts_and_joins() {
    let (mut left, right) = half().cut("m");
    assert_eq!((left.locks().len(), right.locks().len()), (0, 1));
    let mut forgetful = right.clone().unlocked();
    assert_eq!(step(&mut forgetful, "x", &Step::Commit(Stamp(20)), 40), Fate::RolledBack);
    let mut other = right.clone();
    left.join(&right);
    other.join(&half().cut("m").0);
    assert_eq!(left.bytes(), half().bytes());
    becomes_whole(left);
    becomes_whole(other);
}

#[test]
fn locks_and_records_go_with_every_way_to_move() {
    let data = half();
    for (way, ..) in WAYS {
        let (mut copy, mut mark, mut is_whole) = (Data::default(), Mark::default(), false);
        while !is_whole {
            let source = Source { data: &data, stream: None, doubled: None };
            let load = way.migration().next(source, &mark, true, 1).expect("it goes on");
            copy.merge(&load.items, &data.backdated(&load.items), true);
            load.ending.iter().for_each(|ending| copy.end(ending));
            (mark, is_whole) = (load.upto, load.whole);
        }
        becomes_whole(copy);
    }
}
