//! Prepared transactions survive crashes.
//!
//! `ann`, `bob` and `cyd` are clients. `correct-results` compares every result with that of a
//! single-node reference database.

use shardlab_testkit::run_to_end;

use crate::LABS;
use crate::cluster::client_results;

const TABLE: &str =
    "create table t (id int primary key, n int); insert into t values (1, 0), (2, 0), (3, 0)";

#[test]
fn prepared_transactions_survive_crashes() {
    // Runs in which the PREPARE succeeded, and in which the crash made it fail.
    let (mut prepare_successes, mut prepare_failures) = (0, 0);
    for (node, decision) in
        ["gateway", "n1"].into_iter().flat_map(|node| [(node, "commit"), (node, "rollback")])
    {
        // Crash at roughly 1 ms intervals during the prepare (3 s) and the decision (4 s).
        for crash_time_us in
            (0..16).flat_map(|step| [3_000_000 + step * 997, 4_000_000 + step * 997])
        {
            // `bob` sends the decision twice, because the crash may interrupt the first attempt.
            let text = format!(
                "sql 2 shards, timeout 200ms\nnetwork latency 1ms\ndisk sync 3ms\n\
                at 1s ann: run \"{TABLE}; alter table t shard by range (id) at (2); begin; update t set n = 1\"\n\
                at 3s bob: run \"select 1\"\nat 3s ann: run \"prepare transaction 'a'\"\n\
                at {crash_time_us}us crash {node}\nat {}us restart {node}\n\
                at 4s bob: run \"{decision} prepared 'a'\"\nat 5s bob: run \"{decision} prepared 'a'\"\n\
                at 6s cyd: run \"update t set n = n + 10; select sum(n) from t\"\nend 7s\nexpect correct-results\n",
                crash_time_us + 400_000
            );
            let session = run_to_end(LABS, &text);
            assert!(
                session.verdicts().iter().all(|verdict| verdict.holds == Some(true)),
                "{text}{:?}",
                session.verdicts()
            );
            let (ann, bob) = (client_results(&session, "ann"), client_results(&session, "bob"));
            // If Ann never learned the outcome, Bob's decision reveals it.
            let is_prepared = match ann.last().expect("a result") {
                result if result.starts_with("Unknown") => {
                    bob.iter().any(|line| line.ends_with("PREPARED"))
                }
                result => result == "PREPARE TRANSACTION",
            };
            *(if is_prepared { &mut prepare_successes } else { &mut prepare_failures }) += 1;
            // `cyd` adds 10 to each of three rows, which hold 1 if the transaction committed.
            let sum = if is_prepared && decision == "commit" { "33" } else { "30" };
            assert_eq!(client_results(&session, "cyd"), ["UPDATE 3", sum], "{text}");
        }
    }
    // The crash times must cover both outcomes.
    assert!(
        prepare_successes > 70 && prepare_failures > 4,
        "{prepare_successes} prepares succeeded, {prepare_failures} failed"
    );
}
