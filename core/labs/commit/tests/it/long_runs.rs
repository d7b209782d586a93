//! Runs in which shards expire their records, and the checkers discard their evidence.

use shardlab_base::Time;
use shardlab_lab_commit::Process;
use shardlab_runtime::session::{Limits, Session};
use shardlab_testkit::{assert_holds, run_headless, run_to_end, scale};

use crate::LABS;

const PROTOCOLS: [&str; 7] =
    ["two-phase", "percolator", "parallel", "saga", "saga, shard-coordinated", "queued", "calvin"];
const SAFETY: &str = "expect bank-total\nexpect atomic-commit\nexpect outcome-matches-reply\n\
    expect never-overdrawn";

/// Payments that never overlap, so that no planted bug has an effect before 60 s.
const QUIET_MINUTE: &str = "network latency 5ms\n\
    every 400ms from 100ms until 59s pay 1 from 1 to 2\n\
    every 400ms from 300ms until 59s pay 1 from 2 to 1";

#[test]
fn records_expire_and_late_duplicates_stay_harmless() {
    for protocol in PROTOCOLS.into_iter().filter(|protocol| !protocol.contains(',')) {
        // Percolator first fetches a timestamp, and the others may first write to their log.
        let sent_by = if protocol == "percolator" { 119 } else { 109 };
        let scenario = format!(
            "transfers 2 shards, 4 accounts = 100, {protocol}\n{QUIET_MINUTE}\n\
             at {sent_by}ms duplicate coordinator -> n1 1\n\
             at {sent_by}ms delay coordinator -> n1 2 by 55s\nend 60s\n{SAFETY}"
        );
        let session = run_to_end(LABS, &scenario);
        assert_holds(&session);
        assert_eq!(session.runtime_warnings(), [], "{protocol}");
        let cluster = session.lab_view::<Process>(0).unwrap().cluster;
        for disk in cluster.nodes().filter_map(|node| cluster.durable(node)) {
            // Each shard has taken part in almost 300 transfers.
            assert!(disk.state.outcomes.len() + disk.state.saga_steps.len() < 100, "{protocol}");
            assert!(disk.state.applied_legs.positions().len() < 200, "{protocol}");
        }
    }
}

#[test]
#[ignore = "full tier: simulates minutes of faults for each protocol"]
fn expiry_is_safe_under_faults_and_a_long_outage() {
    for replicas in ["", ", 3 replicas"] {
        scale::par_map(&PROTOCOLS, |protocol| {
            let scenario = format!(
                "transfers 3 shards, 24 accounts = 100, 3 clients, {protocol}{replicas}, \
                 until 150s\n\
                 network latency 10ms..20ms\n\
                 nemesis crash pause partition lose duplicate reorder replay, every 1s..3s, \
                 lasting 50ms..900ms, from 1s, until 90s\n\
                 at 95s crash n2\nat 140s restart n2\nend 160s\n{SAFETY}"
            );
            assert_holds(&run_headless(LABS, &scenario));
        });
    }
}

#[test]
fn an_anomaly_fails_a_run_without_an_end() {
    let scenario = "transfers 2 shards, 4 accounts = 100, two-phase\nbug unlock-at-prepare\n\
        at 1s pay 90 from 1 to 2\nat 1s pay 90 from 1 to 4\nend never\n\
        expect serializable-transfers";
    let mut session = Session::open(LABS, scenario).with_limits(Limits::INTERACTIVE);
    session.seek(Time(2_000_000));
    assert_eq!(session.verdicts().remove(0).holds, Some(false));
}

#[test]
fn abandoned_saga_is_reported_while_the_run_goes_on() {
    let scenario = format!(
        "transfers 2 shards, 4 accounts = 100, saga\nbug skip-coordinator-recovery\n\
         {QUIET_MINUTE}\n\
         at 40s pay 9 from 3 to 4\nat 40013ms crash coordinator\nat 40050ms restart coordinator\n\
         end 60s\nexpect atomic-commit"
    );
    let verdict = run_headless(LABS, &scenario).verdicts().remove(0);
    assert_eq!(verdict.holds, Some(false));
    assert!(verdict.at.is_some_and(|at| at.0 < 55_000_000), "{verdict:?}");
}
