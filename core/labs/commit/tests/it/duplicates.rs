//! A delayed duplicate of any message never acts on a later transfer.

use shardlab_testkit::replay::late_duplicates;
use shardlab_testkit::{assert_holds, run_headless, scale};

use crate::LABS;
use crate::transfers::PROTOCOLS;

/// One client makes three attempts on the same accounts: a commit, a refusal and another commit.
const PAYMENTS: &str = "\
at 10ms  pay 60 from 1 to 2
at 50ms  pay 900 from 1 to 2
at 100ms pay 30 from 1 to 2
expect   transferred = 2
expect   refused-transfers = 1
";

#[test]
fn late_duplicates_leave_later_operations_intact() {
    let transfers = PROTOCOLS.map(|protocol| (protocol, PAYMENTS));
    let others =
        [("two-phase, snapshot-reads", PAYMENTS), ("two-phase, shard-coordinated", PAYMENTS)];
    // Duplicates arrive in each phase of the second and third operations.
    let phases = [500, 1_500, 3_000, 4_500, 6_000, 8_000];
    let arrival_times: Vec<u64> =
        [50_000, 100_000].iter().flat_map(|start| phases.map(|phase| start + phase)).collect();
    for (options, operations) in transfers.into_iter().chain(others) {
        let scenario = format!(
            "network latency 900us..1100us\ntransfers 3 shards, 3 accounts = 100, {options}\n\
             {operations}at 300ms audit\nend 1s\nexpect bank-total\nexpect atomic-commit\n\
             expect outcome-matches-reply\nexpect consistent-audits\nexpect fresh-audits"
        );
        let replays = late_duplicates(LABS, &scenario, |_| true, &arrival_times);
        assert!(replays.len() > 50, "{options}: only {} duplicates", replays.len());
        scale::par_map(&replays, |replay| {
            let session = run_headless(LABS, &replay.text);
            assert_holds(&session);
            assert_eq!(session.runtime_warnings(), [], "{}", replay.text);
        });
    }
}

#[test]
fn restarted_clients_never_reuse_an_attempt_number() {
    // On so fast a network, attempt numbers could outrun the clock from which they restart. The
    // shard would then take every later request for a duplicate, and ignore it.
    let scenario = "network latency 5us\ndisk write 1us, sync 1us\n\
        transfers 2 shards, 4 accounts = 1000, 1 client, across 1\n\
        at 10ms crash c\nat 11ms restart c\nend 60ms\nexpect transferred > 1500";
    assert_holds(&run_headless(LABS, scenario));
}

#[test]
fn duplicate_abort_during_backoff_counts_once() {
    // Only the first attempt of the payment is addressed to the coordinator's old incarnation.
    let scenario = "network latency 1ms\ntransfers 2 shards\n\
        link coordinator -> c latency 1ms, duplicate 100%\n\
        at 10ms crash coordinator\nat 20ms restart coordinator\n\
        at 100ms pay 5 from 1 to 2\nend 1s\nexpect retries = 1";
    assert_holds(&run_headless(LABS, scenario));
}
