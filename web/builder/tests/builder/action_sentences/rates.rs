//! A sentence quotes no average that the strip contradicts.

use super::{assert_says, report, run};

fn assert_omits(example: &str, index: usize, words: &str) {
    let path = format!("{}/../../static/scenarios/{example}.lab", env!("CARGO_MANIFEST_DIR"));
    let sentence = report(&run(&std::fs::read_to_string(path).unwrap(), ""), index).sentence;
    assert!(!sentence.contains(words), "{example}: {sentence}");
}

#[test]
fn a_fault_is_not_blamed_for_an_earlier_collapse() {
    let storm = "sql 1 shard, row 5ms, timeout 200ms\nretry driver, attempts 4\n\
                 workload 80/s, from 500ms, 200 clients, \
                 setup \"create table t (id int primary key); insert into t values (1)\", \
                 \"select id from t where id = 1\"\n";
    // The retries have stopped all work by 2 s.
    let sentence = report(&run(storm, "at 3s crash gateway\nend 5s"), 0).sentence;
    assert!(!sentence.contains("Throughput fell"), "{sentence}");
}

#[test]
fn a_restart_is_not_credited_with_a_recovery_that_had_begun() {
    assert_omits("sql/design-schema-change", 3, "p99 fell");
    assert_omits("shards/shards-dual-write", 3, "p99 fell");
}

#[test]
fn a_load_that_ran_out_has_no_rate() {
    assert_omits("sql/design-friends", 2, "/s served");
    assert_omits("sql/design-leaderboard", 2, "/s");
}

#[test]
fn the_first_load_is_not_compared_with_an_idle_cluster() {
    let session = run("raft 3 nodes\n", "at 1s traffic c: 40/s, 100% get, 4 clients\nend 3s");
    assert_says(&report(&session, 0), "The cluster served");
}
