//! Cross-shard transfers: protocol costs and recovery from a crash at each step.
//!
//! `transfers` declares a bank. Its accounts are assigned round-robin to the shards, so account 1
//! is on n1, and `6 accounts = 100` gives each a balance of 100. `queued` is a saga whose credits
//! are asynchronous. `resolve` forces a heuristic decision, and `tear` makes a crash tear the
//! node's pending writes.
//!
//! `pay 60 from 1 2 to 3` moves a total of 60 from accounts 1 and 2 to account 3. `when n1 applied`
//! runs the rest of its line once n1 applies its part of a transfer. `bug` enables a deliberate
//! defect. `hybrid 2ms` selects hybrid logical clocks with that maximum error.
//!
//! The metric `transferred` counts acknowledged commits; `transfer-messages` and `transfer-writes`
//! count messages and forced log writes per commit. *Imbalance* is the difference between the sum
//! of all balances and the initial total.
//!
//! `metric_millionths` returns a metric times 1,000,000, so durations are in microseconds. An
//! imbalance series' `peaks` hold the largest imbalance in each time bucket. `c` is the client
//! node, and `audit` makes it sum all balances.

use shardlab_runtime::session::Session;
use shardlab_testkit::{events, metric_millionths, run, run_to_end, violations};

use crate::LABS;

const INVARIANTS: &str = "\
expect bank-total
expect atomic-commit
expect outcome-matches-reply
expect never-overdrawn
";

pub(crate) const PROTOCOLS: [&str; 6] =
    ["two-phase", "percolator", "parallel", "saga", "queued", "calvin"];

/// A scenario with one transfer that touches one account on each shard.
pub(crate) fn single_transfer(protocol: &str, shards: u32, extra: &str) -> String {
    let to: Vec<String> = (2..=shards).map(|account| account.to_string()).collect();
    let to = to.join(" ");
    let bank = format!("transfers {shards} shards, {shards} accounts, {protocol}");
    format!(
        "seed 1\nnetwork latency 1ms\n{bank}\nat 10ms pay 60 from 1 to {to}\n{extra}{INVARIANTS}"
    )
}

/// Gray and Lamport, Consensus on Transaction Commit, section 3.2: with the coordinator on one of n
/// participants, two-phase commit takes 3n - 3 messages and n + 1 writes. Presumed abort (Mohan et
/// al., 1986) adds n - 1 acknowledgments and n commit records.
#[test]
fn protocol_costs_match_literature() {
    for shards in 2..=7_u32 {
        let n = i64::from(shards);
        let session =
            run(LABS, &single_transfer("two-phase, shard-coordinated", shards, "end 1s\n"));
        assert_eq!(violations(&session), Vec::<String>::new());
        assert_eq!(metric_millionths(&session, "transferred"), 1_000_000);
        assert_eq!(
            metric_millionths(&session, "transfer-messages"),
            (3 * n - 3 + n - 1) * 1_000_000,
            "{n} shards"
        );
        assert_eq!(
            metric_millionths(&session, "transfer-writes"),
            (n + 1 + n) * 1_000_000,
            "{n} shards"
        );
        // With a dedicated coordinator, no message is local.
        let dedicated = run(LABS, &single_transfer("two-phase", shards, "end 1s\n"));
        assert_eq!(
            metric_millionths(&dedicated, "transfer-messages"),
            (3 * n + n) * 1_000_000,
            "{n} shards"
        );
        // Parallel commits force only the prepares and need no acknowledgments.
        let parallel = run(LABS, &single_transfer("parallel", shards, "end 1s\n"));
        assert_eq!(
            metric_millionths(&parallel, "transfer-messages"),
            3 * n * 1_000_000,
            "{n} shards"
        );
        assert_eq!(metric_millionths(&parallel, "transfer-writes"), n * 1_000_000, "{n} shards");
        assert!(
            metric_millionths(&parallel, "latency") < metric_millionths(&dedicated, "latency"),
            "{n} shards"
        );
        // Percolator also forces the primary's commit.
        let percolator = run(LABS, &single_transfer("percolator", shards, "end 1s\n"));
        assert_eq!(
            metric_millionths(&percolator, "transfer-writes"),
            (n + 1) * 1_000_000,
            "{n} shards"
        );
    }
}

#[test]
fn cost_formulas_and_imbalance_match_measurements() {
    use shardlab_lab_commit::Process;
    use shardlab_lab_commit::view::cost::{CountRange, TransferCost};
    let variants = [
        "two-phase",
        "two-phase, shard-coordinated",
        "two-phase, client-coordinated",
        "two-phase, commit-wait 2ms",
        "parallel",
        "parallel, shard-coordinated",
        "two-phase, hybrid 2ms",
        "two-phase, snapshot-reads",
        "two-phase, shard-coordinated, snapshot-reads",
        "percolator",
        "percolator, shard-coordinated",
        "saga",
        "saga, shard-coordinated",
        "parallel, hybrid 2ms",
        "calvin",
    ];
    // `participant_count_range` is the minimum and maximum participant count. `cost.formulas`
    // predicts the messages and the writes, each as a formula's text and its value.
    for (options, shards) in variants.into_iter().flat_map(|options| [(options, 2), (options, 5)]) {
        let session = run(LABS, &single_transfer(options, shards, "end 1s\n"));
        let cost = session
            .final_lab_views::<Process>()
            .find_map(TransferCost::from_view)
            .expect("a transfer committed");
        let expected = cost
            .formulas
            .expect("the protocol has cost formulas")
            .map(|formula| i64::from(formula.value) * 1_000_000);
        let actual =
            ["transfer-messages", "transfer-writes"].map(|name| metric_millionths(&session, name));
        assert_eq!(
            (cost.participant_count_range, actual),
            (CountRange { min: shards, max: shards }, expected),
            "{options}"
        );
    }
    // Calvin's messages depend on how many shards are debited. The second case has no formula.
    for (from, to, predicted_messages, sent_messages) in
        [("1 2 3", "4", Some(20), 20), ("1 2", "3 4", None, 16)]
    {
        let pay = format!("at 10ms pay 30 from {from} to {to}");
        let session =
            run(LABS, &format!("transfers 4 shards, 4 accounts, calvin\n{pay}\nend 1s\n"));
        let cost = session
            .final_lab_views::<Process>()
            .find_map(TransferCost::from_view)
            .expect("a transfer committed");
        assert_eq!(cost.formulas.map(|[messages, _]| messages.value), predicted_messages);
        let sent = metric_millionths(&session, "transfer-messages") / 1_000_000;
        assert_eq!(sent, sent_messages);
    }
    // Transfers over three shards and over two have no single predicted cost.
    let mixed = run(LABS, &single_transfer("two-phase", 3, "at 500ms pay 1 from 2 to 3\nend 1s\n"));
    let cost = mixed
        .final_lab_views::<Process>()
        .find_map(TransferCost::from_view)
        .expect("two transfers committed");
    assert_eq!(
        (cost.participant_count_range, cost.formulas),
        (CountRange { min: 2, max: 3 }, None)
    );
    // A saga exposes the debit of 60 before the credit; two-phase commit never does.
    for (options, peak) in [("two-phase", 0), ("saga", 60)] {
        let session = run(LABS, &single_transfer(options, 2, "end 1s\n"));
        let view =
            session.final_lab_views::<Process>().next().expect("the scenario declares a bank");
        let imbalance = view
            .lab_metrics()
            .expect("the bank has metrics")
            .imbalance_series(view.cluster.now())
            .peaks;
        assert_eq!(
            (imbalance[0], imbalance.iter().max(), imbalance.last()),
            (0, Some(&peak), Some(&0)),
            "{options}"
        );
    }
}

#[test]
fn saga_that_visits_a_shard_twice_has_no_cost_formula() {
    // Account 3 shares a shard with the first debit, and account 4 with the last.
    for (payee, has_formula) in [(3, false), (4, true)] {
        let pay = format!("at 10ms pay 30 from 1 2 to {payee}");
        let session = run(LABS, &format!("transfers 2 shards, 4 accounts, saga\n{pay}\nend 1s\n"));
        let costs = shardlab_lab_commit::view::view_model::transfer_costs(&session);
        assert_eq!(costs[0].formulas.is_some(), has_formula, "{pay}");
    }
}

/// The time of each event at a node from the transfer's start (10 ms), and the microsecond after.
pub(crate) fn crash_points(session: &Session, node: &str) -> Vec<u64> {
    let node_events =
        events(session).into_iter().filter(|event| event.node_name == node && event.at.0 >= 10_000);
    let mut crash_points: Vec<u64> =
        node_events.flat_map(|event| [event.at.0, event.at.0 + 1]).collect();
    crash_points.sort_unstable();
    crash_points.dedup();
    crash_points
}

/// Crashes each server at each message and write, with and without a restart.
#[test]
fn money_is_conserved_at_every_crash_point() {
    for protocol in PROTOCOLS {
        for shards in [2, 3] {
            let baseline = run(LABS, &single_transfer(protocol, shards, "end 1s\n"));
            let mut nodes: Vec<String> = (1..=shards).map(|number| format!("n{number}")).collect();
            nodes.push("coordinator".to_owned());
            nodes.extend((protocol == "percolator").then(|| "oracle".to_owned()));
            let (mut runs, mut blocked, mut committed) = (0, 0, 0);
            for node in &nodes {
                for at in crash_points(&baseline, node) {
                    for restart_at in [None, Some(at + 20_000), Some(at + 2_000_000)] {
                        let crash = format!("at {at}us crash {node}\n");
                        let restart = restart_at.map(|at| format!("at {at}us restart {node}\n"));
                        let invariant =
                            if restart_at.is_some() { "expect no-orphaned-locks\n" } else { "" };
                        let restart = restart.unwrap_or_default();
                        let extra = format!("{crash}{restart}end 6s\n{invariant}");
                        let scenario = single_transfer(protocol, shards, &extra);
                        let session = run(LABS, &scenario);
                        let failures = violations(&session);
                        assert!(failures.is_empty(), "{scenario}\n{failures:#?}");
                        runs += 1;
                        blocked +=
                            u32::from(metric_millionths(&session, "in-doubt-time") > 1_000_000);
                        committed += u32::from(metric_millionths(&session, "transferred") > 0);
                    }
                }
            }
            println!(
                "{protocol}, {shards} shards: {runs} crashes, {committed} committed, {blocked} \
                 in doubt for over 1s"
            );
            assert!(runs > 40 && committed > 0 && committed < runs);
        }
    }
}

/// Runs a possibly indented scenario with `INVARIANTS` and returns the violations.
pub(crate) fn bank_violations(scenario: &str) -> Vec<String> {
    let network = if scenario.contains("network") { "" } else { "network latency 2ms\n" };
    let lines: Vec<&str> = scenario.lines().map(str::trim_start).collect();
    violations(&run(LABS, &format!("{network}{}\nend 6s\n{INVARIANTS}", lines.join("\n"))))
}

/// Describes the run's isolation anomaly; `None` if it is serializable.
fn anomaly(scenario: &str) -> Option<String> {
    let session = run(LABS, &format!("{scenario}\nexpect serializable-transfers\n"));
    let verdict = session.verdicts().pop().expect("the scenario has an expectation");
    assert!(!verdict.is_untested(), "{}\n{scenario}", verdict.reason);
    (verdict.holds != Some(true)).then_some(verdict.reason)
}

#[test]
fn only_saga_and_queued_protocols_are_not_serializable() {
    for protocol in PROTOCOLS {
        let bank = format!("transfers 3 shards, 6 accounts = 1000, 8 clients, {protocol}");
        let actual = anomaly(&format!("network latency 1ms..9ms\n{bank}\nend 3s"));
        let is_saga = ["saga", "queued"].contains(&protocol);
        // G1c is Adya's circular information flow: a cycle of write and read dependencies.
        assert_eq!(
            actual.as_ref().map(|description| description.contains("G1c")),
            is_saga.then_some(true),
            "{actual:?}"
        );
    }
}

#[test]
fn cross_shard_anomalies_are_classified() {
    let bank = "network latency 2ms\nend 1s\ntransfers 4 shards, 8 accounts = 100";
    // In the messages, `1.1` is the first attempt of client 1, and G1a is an aborted read.
    for (extra, expected) in [
        (
            "two-phase\nbug unlock-at-prepare\nat 100ms pay 8 from 1 to 2\nat 101ms pay 8 from 1 to 3",
            "account 1 that transfer 1.1 had overwritten (lost update)",
        ),
        (
            "saga\nat 10ms pay 90 from 2 to 3\nat 100ms pay 100 from 1 2 to 4\nat 102ms pay 5 from 1 to 3",
            "that was later compensated (G1a)",
        ),
        (
            "two-phase\nlink c n2 latency 60ms\nat 100ms audit\nat 110ms pay 30 from 1 to 2",
            "audit 1 by auditor 1 read a total of 830 instead of 800",
        ),
    ] {
        let actual = anomaly(&format!("{bank}, {extra}")).unwrap_or_default();
        assert!(actual.contains(expected), "{actual}\n{extra}");
    }
    // A compensated step that no transfer read is not an anomaly.
    let unread_compensation = "saga\nat 10ms pay 90 from 2 to 3\nat 100ms pay 100 from 1 2 to 4\nat 500ms pay 5 from 1 to 3";
    assert_eq!(anomaly(&format!("{bank}, {unread_compensation}")), None);
}

/// n2 replies late, so its step is compensated. The coordinator crashes during compensation and
/// then receives the stale reply.
#[test]
fn compensating_saga_never_resumes() {
    for protocol in ["saga", "queued"] {
        let scenario = format!(
            "transfers 3 shards, 6 accounts = 100, {protocol}
            at 100ms pay 60 from 1 2 to 3
            when n2 applied delay n2 -> coordinator by 294ms
            at 361ms crash coordinator
            at 400ms restart coordinator"
        );
        assert_eq!(bank_violations(&scenario), Vec::<String>::new(), "{protocol}");
    }
}

/// A late duplicate of a request from before the coordinator's restart must not run the transfer
/// again. All client traffic is duplicated and delayed by up to 500 ms.
#[test]
fn duplicate_request_from_before_coordinator_restart_does_not_run_again() {
    for protocol in ["two-phase", "percolator", "parallel"] {
        let (has_oracle, fast_link) = (protocol == "percolator", "latency 2ms, duplicate 0%\n");
        let mut links = format!("link coordinator n1 {fast_link}link coordinator n2 {fast_link}");
        links += &format!("link n1 n2 {fast_link}");
        links += &if has_oracle {
            format!("link coordinator oracle {fast_link}")
        } else {
            String::new()
        };
        for seed in 1..=40 {
            let scenario = format!(
                "seed {seed}
                network latency 5ms..500ms, duplicate 100%
                {links}transfers 2 shards, 4 accounts = 100, {protocol}
                at 100ms pay 40 from 1 to 2
                when n2 prepared partition coordinator n1 -> n2
                when n1 applied crash coordinator
                after 10ms restart coordinator
                after 5ms heal
                expect no-orphaned-locks"
            );
            assert_eq!(bank_violations(&scenario), Vec::<String>::new(), "{protocol}, seed {seed}");
        }
    }
}

/// A step with insufficient funds arrives three times. The second copy arrives while the rejection
/// is being logged; n1 then crashes and has the funds by the third.
#[test]
fn step_rejection_is_durable_before_reply() {
    let scenario = "transfers 3 shards, 6 accounts = 100, saga
        at 100ms pay 130 from 1 to 2
        at 104ms duplicate coordinator -> n1
        at 104ms duplicate coordinator -> n1
        at 104ms delay coordinator -> n1 by 500ms
        at 105600us crash n1
        at 200ms restart n1
        at 300ms pay 200 from 3 6 to 1";
    assert_eq!(bank_violations(scenario), Vec::<String>::new());
}

/// n3 is down, and account 2 has already spent its credit, so taking the credit back would overdraw
/// the account.
#[test]
fn saga_never_compensates_a_credit() {
    let scenario = "transfers 4 shards, 8 accounts = 10, saga
        at 50ms crash n3
        at 100ms pay 9 from 1 to 2 3 4
        at 150ms pay 12 from 2 to 5
        at 1s restart n3
        at 2s pay 1 from 1 to 2";
    assert_eq!(bank_violations(scenario), Vec::<String>::new());
    // Two shards both debit and credit, and the third has no funds.
    let scenario = "transfers 3 shards, 6 accounts = 10, saga
        at 50ms pay 10 from 3 to 1
        at 100ms pay 9 from 1 2 3 to 4 5
        at 111ms pay 14 from 4 to 6
        at 2s pay 1 from 1 to 4";
    assert_eq!(bank_violations(scenario), Vec::<String>::new());
}

/// The second transfer's last debited shard has no funds, so it must not be acknowledged.
#[test]
fn queued_transfer_is_not_acknowledged_if_its_last_debit_fails() {
    let scenario = "transfers 3 shards, 6 accounts = 100, queued
        at 100ms pay 100 from 3 to 5
        at 300ms pay 90 from 1 2 3 to 4
        expect transferred = 1";
    assert_eq!(bank_violations(scenario), Vec::<String>::new());
}

/// Each case leaves a transfer unfinished. The checkers must notice without any further event.
#[test]
fn invariants_detect_partial_commits_and_leaked_locks() {
    let assert_violates = |scenario: &str, invariant: &str| {
        let failures = bank_violations(&format!("{scenario}\nexpect no-orphaned-locks"));
        assert!(
            failures.iter().any(|failure| failure.contains(invariant)),
            "expected a violation of {invariant}, found {failures:?}\n{scenario}"
        );
    };
    let bank = "transfers 3 shards, 6 accounts = 100,";
    let abandoned_saga = format!(
        "bug skip-coordinator-recovery\n{bank} saga
        at 100ms pay 30 from 1 to 2
        when n1 applied crash coordinator
        after 100ms restart coordinator"
    );
    assert_violates(&abandoned_saga, "atomic-commit");
    let heuristic_abort = format!(
        "{bank} two-phase
        at 100ms pay 30 from 1 to 2
        when n2 prepared partition coordinator -> n2
        every 50ms from 200ms until 2s pay 1 from 3 to 6
        at 3s resolve n2 abort"
    );
    assert_violates(&heuristic_abort, "atomic-commit");
    let blocked_participant = format!(
        "{bank} parallel, shard-coordinated\nat 50ms crash n2\nat 100ms pay 30 from 1 to 2\n"
    );
    assert_violates(&blocked_participant, "no-orphaned-locks");
}

const ONE_TRANSFER: &str =
    "transfers 2 shards, 4 accounts = 100, two-phase\nat 100ms pay 30 from 1 to 2\n";

#[test]
fn lost_prepare_violates_atomic_commit_and_outcome_matches_reply() {
    let scenario = format!("{ONE_TRANSFER}when n2 prepared crash n2\nat 1s restart n2\n");
    assert_eq!(bank_violations(&scenario), Vec::<String>::new());
    let actual = bank_violations(&format!("{scenario}bug prepare-unlogged")).concat();
    assert!(
        actual.contains("atomic-commit") && actual.contains("outcome-matches-reply"),
        "{actual}"
    );
}

#[test]
fn in_doubt_time_equals_longest_lock_after_coordinator_crash() {
    let crash = "when n2 prepared crash coordinator\nat 400ms restart coordinator";
    let session = run(LABS, &format!("{ONE_TRANSFER}{crash}\nend 2s\n"));
    assert_eq!(
        metric_millionths(&session, "in-doubt-time"),
        metric_millionths(&session, "longest-lock")
    );
}

#[test]
fn resolve_warns_if_nothing_is_prepared() {
    let warnings =
        run(LABS, &format!("{ONE_TRANSFER}at 1s resolve n2 abort\nend 2s\n")).runtime_warnings();
    assert!(
        warnings
            .iter()
            .any(|warning| warning.line == 3 && warning.message.contains("nothing to resolve"))
    );
}

/// Account 2 receives 5 and prepares a debit of 9; n2 crashes while both records are being written.
/// If the credit is lost but the later prepare survives, replaying it would overdraw the account.
#[test]
fn prepare_after_wal_gap_is_discarded() {
    for seed in 1..=40 {
        let scenario = format!(
            "seed {seed}
            network latency 1ms
            disk sync 4ms
            transfers 2 shards, 4 accounts = 5, parallel
            at 99ms pay 1 from 3 to 4
            at 100ms pay 5 from 1 to 2
            at 110ms pay 9 from 2 to 3
            at 112200us tear n2
            at 112300us crash n2
            at 130ms restart n2"
        );
        assert_eq!(bank_violations(&scenario), Vec::<String>::new(), "seed {seed}");
    }
}

#[test]
fn unknown_account_is_rejected() {
    let scenario = "transfers 3 shards, 6 accounts, saga\nat 100ms pay 30 from 1 to 99\nend 1s\n";
    let diagnostics = Session::open(LABS, scenario).diagnostics();
    assert!(
        diagnostics.iter().any(|diagnostic| !diagnostic.is_warning && diagnostic.line == 2),
        "{diagnostics:?}"
    );
}

/// Both accounts are on n1, so there is no other participant to query.
#[test]
fn single_shard_parallel_commit_survives_coordinator_crash() {
    let scenario = "transfers 3 shards, 6 accounts = 100, parallel
        at 100ms pay 30 from 1 to 4
        when n1 prepared crash coordinator
        expect no-orphaned-locks";
    assert_eq!(bank_violations(scenario), Vec::<String>::new());
}

/// n1 prepares a third transfer while logging the heuristic abort of two others.
#[test]
fn write_after_batched_resolve_survives_crash() {
    let scenario = "transfers 2 shards, 6 accounts = 100, two-phase
        disk sync 10ms
        at 100ms pay 1 from 1 to 2
        at 100ms pay 1 from 3 to 4
        at 106ms crash coordinator
        at 150ms restart coordinator
        at 160ms pay 1 from 5 to 6
        at 300ms pay 1 from 5 to 6
        at 302ms resolve n1 abort
        at 1s crash n1
        at 2s restart n1";
    assert_eq!(bank_violations(scenario), Vec::<String>::new());
}

#[test]
fn silent_loss_appears_in_imbalance_metrics() {
    use shardlab_lab_commit::Process;
    // The credit of 30 is lost, because n2 forgets its prepare.
    // `inconsistent-time` is how long readers would have seen a wrong total.
    let script = "bug prepare-unlogged\nwhen n2 prepared crash n2\nat 1s restart n2";
    let bank = "network latency 2ms\ntransfers 3 shards, 6 accounts = 100, two-phase";
    let session = run(LABS, &format!("{bank}\nat 100ms pay 30 from 1 to 2\n{script}\nend 3s\n"));
    let view = session.final_lab_views::<Process>().next().expect("the scenario declares a bank");
    let imbalance = view
        .lab_metrics()
        .expect("the bank has metrics")
        .imbalance_series(view.cluster.now())
        .peaks;
    assert_eq!((imbalance[0], imbalance.last()), (0, Some(&30)));
    assert!(metric_millionths(&session, "inconsistent-time") > 0);
}

#[test]
fn calvin_lanes_mention_no_votes() {
    let summaries = |text: &str| -> Vec<String> {
        let bank = shardlab_lab_commit::view::view_model::bank(&run_to_end(LABS, text), 0).unwrap();
        bank.transfers[0].lanes.iter().map(|lane| lane.summary.clone()).collect()
    };
    let funded = single_transfer("calvin", 2, "end 1s\n");
    for summary in summaries(&funded) {
        assert!(summary.ends_with("applied in sequence order"), "{summary}");
    }
    let overdrawn = summaries(&funded.replace("pay 60", "pay 60000"));
    assert_eq!(overdrawn[0], "aborted (insufficient funds)");
    assert!(!overdrawn[1].contains("voted"), "{overdrawn:?}");
    for summary in summaries(&single_transfer("two-phase", 2, "end 1s\n")) {
        assert!(summary.starts_with("voted yes"), "{summary}");
    }
}

/// The summary of n1's lane in the attempt `name`, at the end of the run.
fn first_lane(scenario: &str, name: &str) -> String {
    let bank = shardlab_lab_commit::view::view_model::bank(&run_to_end(LABS, scenario), 0).unwrap();
    let transfer = bank.transfers.iter().find(|transfer| transfer.name == name).unwrap();
    transfer.lanes[0].summary.clone()
}

#[test]
fn lanes_show_waits_and_locks_that_end_without_an_event() {
    let blocked = "network latency 1ms\ntransfers 2 shards, lock-wait\nat 50ms crash n2\n\
        at 100ms pay 5 from 1 to 2\nat 110ms crash coordinator\n\
        at 120ms pay 5 from 1 to 3\nend 500ms";
    assert_eq!(first_lane(blocked, "transfer 2.1"), "waited for a lock held by transfer 1.1");
    assert_eq!(first_lane(blocked, "transfer 2.2"), "waiting for a lock held by transfer 1.1");
    let crashed = format!("{ONE_TRANSFER}bug prepare-unlogged\nwhen n1 prepared crash n1\nend 1s");
    assert_eq!(first_lane(&crashed, "transfer 1.1"), "no longer locked after a crash");
}

#[test]
fn calvin_shard_reports_a_missing_account() {
    let scenario = "transfers 2 shards, calvin\nat 10ms wipe n1\nat 20ms restart n1\n\
        at 100ms pay 5 from 1 to 2\nend 1s";
    assert_eq!(first_lane(scenario, "transfer 1.1"), "aborted (account not found)");
}

#[test]
fn scripted_payment_is_retried_after_the_workload_ends() {
    let scenario = "transfers 2 shards, until 50ms
        at 100ms pay 5 from 1 to 2
        at 100ms pay 5 from 1 to 2
        expect transferred = 2";
    assert_eq!(bank_violations(scenario), Vec::<String>::new());
}

/// Account 2 has spent its credit by the time that n3, which has lost its disk, refuses its own.
#[test]
fn refused_credit_does_not_undo_an_earlier_one() {
    let scenario = "network latency 1ms\ntransfers 3 shards, 6 accounts = 10, saga\n\
        at 10ms wipe n3\nat 100ms pay 10 from 1 to 2 3\nat 150ms pay 15 from 2 to 4\n\
        at 200ms restart n3\nend 2s\nexpect never-overdrawn";
    assert_eq!(violations(&run(LABS, scenario)), Vec::<String>::new());
}

#[test]
fn resolve_warns_on_a_follower() {
    let scenario = "transfers 2 shards, 3 replicas\nat 500ms resolve n3 abort\nend 1s";
    let warnings = run(LABS, scenario).runtime_warnings();
    assert!(warnings.iter().any(|warning| warning.message.contains("does not lead")));
}
