//! Sharding and workload keywords in a SQL scenario.

use shardlab_base::Time;
use shardlab_runtime::scenario::complete::complete;
use shardlab_testkit::open;

use crate::LABS;
use crate::cases::{ACCOUNTS, check};

#[test]
fn topology_commands_run_without_warnings() {
    check(&format!(
        r#"sql 8 shards, 4 groups, 3 replicas
        {ACCOUNTS}
        at 1s join n13
        at 2s move s1 to g5
        at 3s leave g2
        at 4s leave n3
        at 5s drain n1
        at 6s undrain n1
        at 7s crash g1.leader controller.leader
        at 8s bob: run "select sum(v) from a"
        end 9s
        expect shard-moves > 3
        expect result(bob) = 400"#
    ));
}

#[test]
fn a_move_can_be_paused_resumed_and_cancelled() {
    check(
        r#"sql resumed: 2 shards
        sql paused: 2 shards
        sql cancelled: 2 shards
        at 100ms ann: run "create table t as select i from generate_series(1, 8000) i"
        at 500ms throttle-moves 20kB/s
        at 1s move s0 to g2
        when shard-sent pause-move s0
        at 2s throttle-moves off
        at 3s resumed: resume-move s0
        at 3s cancelled: cancel-move s0
        at 4s cancelled.bob: run "select count(*) from t"
        end 5s
        expect shard-moves(resumed) = 1
        expect shard-moves(paused) = 0
        expect shard-moves(cancelled) = 0
        expect result(bob) = 8000"#,
    );
}

#[test]
fn a_workload_can_address_one_cluster() {
    check(
        "sql a: 1 shard
        sql b: 1 shard
        b: workload ycsb-a, 10 transactions
        expect commits(a) = 0
        expect commits(b) = 10",
    );
}

#[test]
fn the_default_end_follows_the_workload() {
    let end = |line| open(LABS, &format!("sql 2 shards\n{line}")).end();
    assert_eq!(end("workload bank"), Time(10_000_000));
    assert_eq!(end("at 1s workload bank, for 30s"), Time(36_000_000));
}

#[test]
fn inapplicable_commands_explain_the_alternative() {
    for (command, advice) in [
        ("split s0", "alter cluster split shard"),
        ("merge s0", "alter cluster merge shard"),
        ("weight n1 2", "fixed when it joins"),
        ("crash controller", "`controller1`"),
    ] {
        let warnings = open(LABS, &format!("sql 2 shards\nat 1s {command}")).diagnostics();
        assert!(
            matches!(&warnings[..], [warning] if warning.message.contains(advice)),
            "{warnings:?}"
        );
    }
}

#[test]
fn shared_keywords_and_workload_options_are_completed() {
    for (line, word) in [
        ("at 1s pause-", "pause-move"),
        ("when shard-i", "shard-installed"),
        ("expect rollb", "rollbacks"),
        ("a: work", "workload"),
        ("at 1s a: workload bank, iso", "isolation"),
    ] {
        let text = format!("sql a: 2 shards\n{line}");
        let completions = complete(LABS, &text, text.len() as u32);
        assert!(
            matches!(&completions[..], [completion] if completion.word == word),
            "{line}: {completions:?}"
        );
    }
}
