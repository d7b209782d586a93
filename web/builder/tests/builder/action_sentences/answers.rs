//! Each statement is listed with its own result, and a scenario's set-up is not listed at all.

use super::{assert_says, report, run};
use shardlab_builder::action_sentence::{Voice, reports};

const TABLE: &str = r#"sql 1 shard
at 100ms ann: run "create table t (id int primary key, n int)"
at 500ms ann: run "insert into t values (1, 0)"
"#;

#[test]
fn set_up_has_no_number_and_a_schema_change_gives_its_result() {
    let session = run(TABLE, "at 1s ann: run \"create index on t (n)\"\nend 4s");
    assert_eq!(session.actions().len(), 3);
    let [index] = &reports(&session, Voice::Narrator)[..] else { panic!("not one action") };
    assert_eq!(index.number, 1);
    assert_says(index, "CREATE INDEX");
}

#[test]
fn a_script_is_answered_by_its_first_error_or_its_last_statement() {
    let statements = r#"at 1s ann: run "select 1/0; select 2"
at 2s ann: run "select 2; select * from generate_series(1, 3); -- three rows"
end 3s"#;
    let session = run(TABLE, statements);
    assert_says(&report(&session, 0), "division by zero");
    assert_says(&report(&session, 1), "3 rows");
}

#[test]
fn a_repeated_statement_does_not_end_its_script_early() {
    let session = run(TABLE, "at 1s ann: run \"select 2; select 1/0; select 2\"\nend 2s");
    assert_says(&report(&session, 0), "division by zero");
}

#[test]
fn a_step_that_waited_for_a_lock_does_not_answer_the_next_one() {
    let session = run(
        "database read-committed, x = 10, y = 77\n",
        "at 1s t1: write x = 1\nat 2s t2: write x = 2\nat 3s t2: read y\nat 4s t1: commit\nend 5s",
    );
    assert_says(&report(&session, 2), "77");
}

#[test]
fn each_cluster_of_a_comparison_gives_its_own_answer() {
    let session = run(
        "database dirty: like mysql read-uncommitted, x = 10\ndatabase clean: read-committed, x = 10\n",
        "at 1s t1: write x = 11\nat 2s t2: read x\nend 3s",
    );
    let sentence = report(&session, 1).sentence;
    let (dirty, clean) = sentence.split_once('\n').expect(&sentence);
    assert!(dirty.starts_with("dirty: ") && dirty.contains("11"), "{dirty}");
    assert!(clean.starts_with("clean: ") && clean.contains("10"), "{clean}");
}

#[test]
fn a_mistake_in_a_statement_is_not_blamed_on_the_action_before_it() {
    let session = run(TABLE, "at 1s slow n1 2x\nat 2s ann: run \"select 1/0\"\nend 3s");
    assert_says(&report(&session, 0), "apart from 1 later statement");
}

#[test]
fn simultaneous_requests_each_get_their_own_answer() {
    let session =
        run("quorum 3 nodes, 3 replicas\n", "at 1s c1: put x one\nat 1s c2: get y\nend 3s");
    let sentence = report(&session, 0).sentence;
    let (put, get) = sentence.split_once('\n').expect("two lines");
    assert!(put.contains("acknowledged") && !get.contains("acknowledged"), "{sentence}");
}

#[test]
fn numbers_do_not_shift_once_the_set_up_is_forgotten() {
    let session = run(
        "database read-committed, x = 10\nt1: read x\n",
        "every 1s from 2s restart n1\nend 71500ms",
    );
    assert!(session.actions().iter().all(|action| !action.is_setup));
    assert_eq!(report(&session, 63).number, 70);
}

#[test]
fn an_answer_gives_a_single_value_and_does_not_repeat_the_sql() {
    let statements = r#"at 1s ann: run "begin; select count(*) from t where n = 5"
at 1s bob: run "select 7"
end 2s"#;
    let both = report(&run(TABLE, statements), 0);
    assert_says(&both, "returned “0”");
    assert_says(&both, "returned “7”");
    assert!(!both.sentence.contains("select"), "{both:?}");
}

#[test]
fn overlapping_audits_each_report_their_own_total() {
    let session = run(
        "network latency 2ms\ntransfers 3 shards, 6 accounts = 100, two-phase\nlink c n2 latency 60ms\n",
        "at 100ms audit\nat 110ms pay 30 from 1 to 2\nat 150ms audit\nend 400ms",
    );
    assert_says(&report(&session, 0), "a total of 630");
    assert_says(&report(&session, 2), "a total of 600");
}

#[test]
fn a_title_leaves_out_the_options_of_a_consumer() {
    let session = run(
        &TABLE.replace("1 shard", "1 shard, 1 worker"),
        "at 1s consumer feed, from t, batch 10, apply \"delete from t where id < 0\"\nend 1100ms",
    );
    assert_eq!(report(&session, 0).title, "You started the consumer “feed”");
}

#[test]
fn quorums_are_numbers_and_come_with_a_warning_until_they_overlap() {
    let session = run(
        "quorum 3 nodes, 3 replicas, read 1, write 1\ntraffic c: 40/s, 50% get 50% put\n",
        "at 1s consistency read QUORUM\nat 3s consistency write QUORUM\nend 5s",
    );
    let [weak, strict] = &reports(&session, Voice::User)[..] else { panic!("not two actions") };
    assert_eq!(weak.title, "You set R = 2");
    assert_says(weak, "not guaranteed, because W + R = 1 + 2 ≤ 3");
    assert!(!strict.sentence.contains("not guaranteed"), "{strict:?}");
}
