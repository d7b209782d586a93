//! Sweeps of scripted SQL under random faults.
//!
//! `nemesis` injects the faults: `lose` drops messages, `one-way` partitions in one direction,
//! `slow` delays a node's links, and `tear` crashes a node with torn writes. The cluster option
//! `partial` allows results that omit unresponsive shards, and `hedge 4ms` repeats a slow read on
//! another replica. `cluster` explains the rest of the notation.
//!
//! Upper-case words such as `TOPOLOGY` are placeholders that the tests replace.
//! `scale::seeds(n, range)` yields `n` seeds in a quick run and more of the range in longer ones.

use std::fmt::Write as _;

use shardlab_base::Rng;
use shardlab_testkit::{run_to_end, scale};
use shardlab_testkit_sql::concurrent;

use crate::LABS;
use crate::cluster::{client_results, summaries};

/// A continuous workload under random faults.
const FAULT_SCENARIO: &str = "\
network  latency 1ms..3ms
sql      TOPOLOGY, timeout 150ms, row 1us
at 100ms ann: run \"create table a (id int primary key, k int, n int) shard by hash (k); create table b (id int, k int)\"
at 200ms ann: run \"insert into a select i, i % 20, 0 from generate_series(1, 200) as i; insert into b select i, i % 20 from generate_series(1, 100) as i\"
every 70ms  from 500ms until 9s  ann: run \"update a set n = n + 1 where k < 12\"
every 110ms from 500ms until 9s  bob: run \"insert into b select max(id) + 1, 3 from b\"
every 130ms from 500ms until 9s  cyd: run \"update a set k = k + 1 where id % 50 = 0\"
every 230ms from 500ms until 9s  cyd: run \"insert into a (k, n) values (5, 5), (6, 6)\"
every 30ms  from 500ms until 11s dan: run \"select count(*), sum(n), sum(k) from a\"
every 40ms  from 500ms until 11s eve: run \"select sum(n) from a where k = 5\"
every 90ms  from 500ms until 11s eve: run \"select count(*) from a join b on a.k = b.k\"
nemesis  FAULTS, every 200ms..900ms, lasting 50ms..800ms, from 1s, until 9s
at 12s   eve: run \"select count(*) from a\"
end      13s
expect   correct-results
expect   statement-timeouts(eve) >= 0
";

#[test]
fn results_are_correct_under_faults() {
    let seeds = scale::seeds(4, 1..=24);
    let runs = seeds.len() as u64;
    let fault_mixes = [
        "crash pause partition lose duplicate reorder slow tear",
        "crash",
        "partition one-way lose",
        "duplicate reorder slow crash",
    ];
    let topologies =
        ["4 shards", "3 shards, 3 replicas, hedge 4ms", "3 shards, 3 replicas, partial"];
    let (mut answered, mut timed_out) = (0_u64, 0_u64);
    for seed in seeds {
        let topology = topologies[(seed % topologies.len() as u64) as usize];
        let fault_mix = fault_mixes[(seed % fault_mixes.len() as u64) as usize];
        let text = format!(
            "seed {seed}\n{}",
            FAULT_SCENARIO.replace("FAULTS", fault_mix).replace("TOPOLOGY", topology)
        );
        let session = run_to_end(LABS, &text);
        let failures: Vec<_> =
            session.verdicts().into_iter().filter(|verdict| verdict.holds != Some(true)).collect();
        assert!(failures.is_empty(), "{text}\n{failures:?}");
        let lines = summaries(&session);
        // The leading number of an expectation's measured value. Expectation 0 counts the checked
        // results. Expectation 1 always holds and exists only to count Eve's timeouts.
        let measured = |index: usize| {
            let measured = session.verdicts()[index].measured.replace(',', "");
            measured.split(' ').next().and_then(|word| word.parse::<u64>().ok()).unwrap_or(0)
        };
        answered += measured(0);
        timed_out += measured(1);
        // The final query must succeed, with a summary such as "1 row from 4 of 4 shards".
        assert!(lines.last().is_some_and(|line| line.contains("row from")), "{seed}: {lines:?}");
    }
    // Both outcomes must be common, unless a single seed is being replayed.
    assert!(
        scale::is_replay() || answered > 300 * runs && timed_out > 10 * runs,
        "{answered} completed, {timed_out} timed out"
    );
    println!("{runs} runs: {answered} statements completed, {timed_out} of Eve's timed out");
}

/// Additional workload that uses and rebuilds global indexes.
const RESHARDING: &str = "\
at 300ms ann: run \"create index by_id on a (id) global; create index by_k on b (k) global\"
every 60ms  from 500ms until 11s fay: run \"select * from a where id in (50, 100); select count(*) from b where k = 3\"
every 150ms from 500ms until 11s fay: run \"select n from b join a using (id) where b.id = 50\"
every 900ms from 1s    until 9s  gus: run \"alter table a shard by ring (n); alter table b add x int default 1\"
every 900ms from 1.4s  until 9s  gus: run \"alter table a shard by hash (k); alter table b drop x\"
";

#[test]
fn global_indexes_and_resharding_survive_faults() {
    for seed in scale::seeds(2, 1..=2) {
        let topology = ["4 shards", "3 shards, 3 replicas"][seed as usize % 2];
        let scenario = FAULT_SCENARIO
            .replace("FAULTS", "crash pause partition lose duplicate reorder slow")
            .replace("TOPOLOGY", topology);
        // Crash the gateway within 60 ms of the first resharding, which starts at 1 s.
        let crashes =
            format!("at {}ms crash gateway\nat 1200ms restart gateway\n", 1_000 + seed * 7 % 60);
        let text = format!("seed {seed}\n{scenario}{RESHARDING}{crashes}");
        let session = run_to_end(LABS, &text);
        let verdicts = session.verdicts();
        assert!(verdicts.iter().all(|verdict| verdict.holds == Some(true)), "{text}\n{verdicts:?}");
        assert!(summaries(&session).last().is_some_and(|line| line.contains("row from")), "{seed}");
    }
}

/// Cross-shard bank transfers under faults. Each first rolls back any aborted transaction.
const TRANSFERS: &str = "\
network  latency 1ms..3ms
sql      TOPOLOGY, timeout 150ms, row 1us
at 100ms ann: run \"create table a (id int primary key, n int); insert into a select i, 100 from generate_series(1, 12) as i\"
every 90ms  from 500ms until 9s ann: run \"rollback; begin; update a set n = n - 1 where id = 1; update a set n = n + 1 where id = 2; commit\"
every 110ms from 500ms until 9s bob: run \"rollback; begin isolation level repeatable read; update a set n = n - 2 where id = 2; update a set n = n + 2 where id = 1; commit\"
every 130ms from 500ms until 9s cyd: run \"rollback; begin isolation level serializable; select sum(n) from a; update a set n = n - 3 where id = 3; update a set n = n + 3 where id = 1; commit\"
every 170ms from 500ms until 9s eve: run \"update a set n = n + 1 where id in (4, 9)\"
every 50ms  from 500ms until 9s dan: run \"select sum(n) from a where id < 4\"
nemesis  FAULTS, every 200ms..900ms, lasting 50ms..500ms, from 1s, until 9s
at 12s   ann: run \"rollback\"
at 12s   bob: run \"rollback\"
at 12s   cyd: run \"rollback\"
at 13s   dan: run \"select sum(n) from a where id < 4\"
end      14s
expect   correct-results
expect   result(dan) = 300
";

#[test]
fn transfers_are_atomic_under_faults() {
    let seeds = scale::seeds(8, 1..=12);
    let fault_mixes =
        ["crash", "partition lose duplicate reorder", "crash pause partition slow", "slow"];
    let topologies = ["4 shards", "3 shards, 3 replicas"];
    for seed in seeds {
        let topology = topologies[(seed % 2) as usize];
        let fault_mix = fault_mixes[(seed / 2 % 4) as usize];
        let text = TRANSFERS.replace("FAULTS", fault_mix).replace("TOPOLOGY", topology);
        let text = format!("seed {seed}\n{text}");
        let session = run_to_end(LABS, &text);
        let verdicts = session.verdicts();
        assert!(verdicts.iter().all(|verdict| verdict.holds == Some(true)), "{text}\n{verdicts:?}");
    }
}

/// Generates a scenario of random concurrent transactions under random faults.
fn random_sessions(seed: u64, uses_prepared_txns: bool) -> String {
    let rng_stream = 21;
    let mut rng = Rng::derive(seed, rng_stream);
    let fault_mixes =
        ["slow", "crash", "partition lose duplicate reorder", "crash pause partition slow"];
    let topologies = ["4 shards", "3 shards, 3 replicas", "1 shards, 3 replicas", "2 shards"];
    let (fault_mix, topology) =
        (fault_mixes[rng.below(4) as usize], topologies[rng.below(4) as usize]);
    let has_foreign_keys = rng.bernoulli(500_000); // Parts per million.
    let rules = concurrent::REFERENTIAL_ACTIONS[rng.below(4) as usize];
    let tables = match has_foreign_keys {
        true => format!(
            "{} {}",
            concurrent::CREATE_TEST_TABLE,
            concurrent::CREATE_CHILD_TABLE.replace("RULES", rules)
        ),
        false => concurrent::CREATE_TEST_TABLE.to_owned(),
    };
    let tables =
        if seed.is_multiple_of(3) { concurrent::with_global_indexes(&tables) } else { tables };
    let tables = tables.replace('\n', " ");
    let mut text = format!(
        "seed {seed}\nnetwork latency 1ms..3ms\nsql {topology}, timeout 150ms\nat 100ms ann: run \"{tables}\"\n\
        nemesis {fault_mix}, every 200ms..900ms, lasting 50ms..500ms, from 1s, until 9s\n"
    );
    for client in ["ann", "bob", "cyd"] {
        let (mut time_ms, mut in_transaction) = (500, false);
        while time_ms < 9_500 {
            let levels = ["read committed", "repeatable read", "serializable"];
            let line = match rng.below(12) {
                4..7 if uses_prepared_txns && in_transaction => {
                    format!("prepare transaction 'p{}'", rng.below(2))
                }
                4..8 if uses_prepared_txns && !in_transaction => format!(
                    "{} prepared 'p{}'",
                    ["commit", "rollback"][rng.below(2) as usize],
                    rng.below(2)
                ),
                8 if uses_prepared_txns && !in_transaction => {
                    "begin isolation level serializable read only deferrable".to_owned()
                }
                0..3 if !in_transaction => {
                    format!("begin isolation level {}", levels[rng.below(3) as usize])
                }
                0 => "commit".to_owned(),
                1 => "rollback".to_owned(),
                2 if in_transaction => format!("savepoint s{}", rng.below(2)),
                3 if in_transaction => format!("rollback to s{}", rng.below(2)),
                _ if has_foreign_keys => concurrent::foreign_key_statement(&mut rng),
                _ => concurrent::statement(&mut rng),
            };
            in_transaction = !matches!(&*line, "commit" | "rollback")
                && !line.starts_with("prepare")
                && (in_transaction || line.starts_with("begin"));
            let _ = writeln!(text, "at {time_ms}ms {client}: run \"{line}\"");
            time_ms += rng.between(10, 300);
        }
        let _ = writeln!(text, "at 12s {client}: run \"rollback\"");
    }
    if uses_prepared_txns {
        text += "every 310ms from 1s until 12s eve: run \"commit prepared 'p0'\"\n\
            every 430ms from 1s until 12s fay: run \"rollback prepared 'p1'\"\n";
    }
    text + "at 13s dan: run \"select * from test\"\nend 14s\nexpect correct-results\n"
}

#[test]
fn random_sessions_are_correct_under_faults() {
    let seeds = scale::seeds(8, 1..=40);
    let mut failures = Vec::new();
    // Regression: with seed 441, statements acquired locks that a transaction was still releasing.
    for seed in seeds.into_iter().chain([441]) {
        let uses_prepared_txns = seed % 4 == 1;
        let text = random_sessions(seed, uses_prepared_txns);
        let session = run_to_end(LABS, &text);
        let verdicts = session.verdicts();
        let last = client_results(&session, "dan");
        let is_answered = last.len() == 1 && !last[0].contains("TimedOut");
        if !is_answered || verdicts.iter().any(|verdict| verdict.holds != Some(true)) {
            failures.push(format!("{text}\n{last:?}\n{verdicts:?}"));
        }
    }
    assert!(failures.is_empty(), "{} seeds fail, first: {}", failures.len(), failures[0]);
}
