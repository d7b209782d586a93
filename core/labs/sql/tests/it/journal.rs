//! The journal from which the page draws its diagrams reports what a run did.

use crate::LABS;
use shardlab_lab_sql::view::inspect::journal::Journal;
use shardlab_runtime::session::{Limits, Session};

const SEATS: &str = r#"sql 2 shards, 1 worker, timeout 300ms
at 0s    setup: run "create table seats (seat int primary key, name text) shard by range (seat) at (100);"
         "create table standby (seat int primary key, name text) shard by range (seat) at (0);"
         "insert into seats values (1, 'Eve')"
"#;

const RESHARDING: &str = r#"sql 3 shards
at 100ms setup: run "create table orders (id int, customer text) shard by hash (id);"
         "insert into orders values (1, 'Ann'), (2, 'Ben'), (3, 'Ann'), (4, 'Ann'), (5, 'Dan')"
at 500ms admin: run "alter table orders shard by hash (customer)"
end      1s"#;

fn journal_of(scenario: &str) -> Journal {
    let mut session = Session::open(LABS, scenario);
    session.run_to_end();
    Journal::of(&session, 0).unwrap()
}

fn seats_with(lines: &str) -> Journal {
    journal_of(&format!("{SEATS}{lines}\nend 2s"))
}

#[test]
fn a_standby_without_promote_after_has_the_default_timeout() {
    let journal = seats_with("at 200ms standby spare, from seats, into standby");
    assert_eq!(journal.promotion_timeout, Some(1_000_000));
    assert!(!journal.probe_answers(0).is_empty());
    assert_eq!(journal.table_count, 2);
    assert_eq!(seats_with("# promote-after 5s").promotion_timeout, None);
}

#[test]
fn a_rolled_back_insert_is_not_among_the_committed_rows() {
    let journal = seats_with(
        "at 500ms ann: run \"begin; insert into seats values (2, 'Ann'); rollback\"\n\
         at 600ms bob: run \"begin; insert into seats values (3, 'Bob'); commit\"",
    );
    assert_eq!(journal.committed_rows(0, journal.end).unwrap(), [["1", "Eve"], ["3", "Bob"]]);
}

#[test]
fn the_committed_rows_are_unknown_after_a_deletion() {
    let journal = seats_with("at 500ms ann: run \"delete from seats where seat = 1\"");
    assert_eq!(journal.committed_rows(0, journal.end), None);
}

#[test]
fn a_resharding_reports_its_keys_and_the_verdict_of_its_checksums() {
    let mut journal = journal_of(RESHARDING);
    assert_eq!(journal.shard_keys, ["id", "customer"]);
    assert!(journal.verification().unwrap().is_match);
    let term = journal.exchanges.iter_mut().find_map(|call| call.checksum.as_mut()).unwrap();
    *term ^= 1;
    assert!(!journal.verification().unwrap().is_match);
}

#[test]
fn an_endless_run_has_no_journal() {
    let session =
        Session::open(LABS, &format!("{SEATS}end never")).with_limits(Limits::INTERACTIVE);
    assert_eq!(Journal::of(&session, 0), None);
}

#[test]
fn a_large_value_is_abbreviated() {
    let journal = seats_with("at 500ms ann: run \"select repeat('x', 100000)\"");
    assert!(format!("{:?}", journal.statements.last().unwrap()).len() < 1_000);
}
