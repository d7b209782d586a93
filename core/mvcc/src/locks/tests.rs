//! Tests of the lock table's conflict rules, queue order and partial release.

use super::LockMode::{self, KeyShare, NoKeyUpdate, Share, Update};
use alloc::vec::Vec;

type Table = super::LockTable<char, &'static str>;

/// Locks `x`, or queues for it and returns the blockers.
fn request(table: &mut Table, owner: &'static str, mode: LockMode) -> Vec<&'static str> {
    let result = table.try_acquire(owner, &'x', mode, 1);
    result.inspect_err(|_| table.enqueue(owner, &'x', mode, 1)).err().unwrap_or_default()
}

fn held_by_ann(mode: LockMode) -> Table {
    let mut table = Table::default();
    assert!(request(&mut table, "ann", mode).is_empty());
    table
}

/// The table "Conflicting Row-Level Locks" of PostgreSQL's manual.
#[test]
fn modes_conflict_as_in_postgres() {
    let modes = [KeyShare, Share, NoKeyUpdate, Update];
    for (held, row) in modes.into_iter().zip(["...X", "..XX", ".XXX", "XXXX"]) {
        for (wanted, cell) in modes.into_iter().zip(row.chars()) {
            let is_blocked = request(&mut held_by_ann(held), "bob", wanted) == ["ann"];
            assert_eq!(is_blocked, cell == 'X', "{held:?}, then {wanted:?}");
            assert!(request(&mut held_by_ann(held), "ann", wanted).is_empty());
            assert_eq!(held_by_ann(held).try_acquire("bob", &'y', wanted, 1), Ok(()));
        }
    }
}

#[test]
fn released_lock_is_reserved_in_arrival_order() {
    let mut table = held_by_ann(Update);
    assert_eq!(request(&mut table, "bob", Update), ["ann"]);
    assert_eq!(request(&mut table, "cyd", Update), ["bob"]);
    // A retry keeps its position.
    assert_eq!(request(&mut table, "bob", Update), ["ann"]);
    table.release("ann", |_| true);
    assert!(table.waits_for("bob").is_empty());
    assert_eq!(request(&mut table, "cyd", Update), ["bob"]);
    assert_eq!(request(&mut table, "dan", Update), ["cyd"]);
    for owner in ["bob", "cyd", "dan"] {
        assert!(request(&mut table, owner, Update).is_empty());
        table.release(owner, |_| true);
    }
    assert_eq!(table, Table::default());
}

#[test]
fn abandoned_wait_gives_up_its_reservation() {
    let mut table = held_by_ann(Update);
    for owner in ["bob", "cyd", "dan"] {
        request(&mut table, owner, Update);
    }
    table.release("cyd", |_| true);
    assert_eq!(table.waits_for("dan"), ["bob"]);
    table.enqueue("bob", &'y', Update, 2);
    assert_eq!(table.waits_for("dan"), ["ann"]);
}

#[test]
fn upgrade_waits_for_holders_but_not_for_the_queue() {
    let mut table = held_by_ann(Share);
    request(&mut table, "bob", Share);
    assert_eq!(request(&mut table, "cyd", Update), ["ann", "bob"]);
    assert_eq!(request(&mut table, "ann", Update), ["bob"]);
    table.release("bob", |_| true);
    assert!(request(&mut table, "ann", Update).is_empty());
}

#[test]
fn partial_release_restores_the_earlier_mode() {
    let mut table = held_by_ann(Share);
    for key in ['x', 'y'] {
        assert_eq!(table.try_acquire("ann", &key, Update, 2), Ok(()));
    }
    assert_eq!(request(&mut table, "bob", Share), ["ann"]);
    table.release("ann", |seq| seq > 1);
    assert!(table.keys().eq(&['x']));
    assert!(request(&mut table, "bob", Share).is_empty());
    assert_eq!(request(&mut table, "bob", Update), ["ann"]);
}
