//! Cost and crash recovery of audits, clocks, Raft groups, Calvin and escrow.
//!
//! `transfers` declares a bank whose accounts start at 100. Node `c` runs the clients. An *audit*
//! reads and sums all balances; `audit_subtotals` are the last audit's sums per shard. `hybrid 2ms`
//! selects hybrid logical clocks with that maximum error, and the *oracle* is the timestamp oracle.
//! `parallel` is CockroachDB's parallel commits, and `lock-order` acquires locks in shard order.
//!
//! `consistent-audits` requires an audit to see the correct total, and `fresh-audits` to see the
//! transfers committed before it began. The metrics `audits` and `transferred` count successful
//! audits and transfers.
//!
//! `single_transfer(options, shards, extra_lines)` builds a scenario with 1 ms links and the line
//! `at 10ms pay 60 from 1 to ...`, which touches one account on each shard.
//!
//! Under `escrow` and `counters`, all shards withdraw from account 1, the shared *stock*. With
//! `counters`, each shard counts its own withdrawals and learns of the others' by gossip. With
//! `escrow`, each may spend only its *share*, and can *grant* part of it to another. `stock-drift`
//! is the largest withdrawn amount that some shard has not learned of, and `oversold` is the
//! overdraft.

use shardlab_base::Time;
use shardlab_lab_commit::Process;
use shardlab_lab_commit::view::inspect;
use shardlab_runtime::session::Session;
use shardlab_testkit::{events, metric, metric_millionths, run, violations};

use crate::LABS;
use crate::transfers::{bank_violations, single_transfer};

const NO_VIOLATIONS: [String; 0] = [];

/// With replication each write is a consensus round: two message delays, a sync and one append per
/// follower. Messages between groups still match Gray and Lamport's count, plus one acknowledgment
/// per shard.
#[test]
fn replicated_protocols_have_expected_latency_messages_and_writes() {
    for (shards, replicas) in [(2, 3), (5, 3), (3, 5)] {
        // `delays` (one-way messages between groups) and consensus `rounds` count the sequential
        // steps before the client's response. The rest are totals: `messages` between groups,
        // `forced_writes` to the log, and `total_rounds` of consensus (`None` skips that check).
        for (protocol, delays, rounds, messages, forced_writes, total_rounds) in [
            ("two-phase", 4, 2, 4 * shards, 2 * shards + 1, Some(2 * shards + 2)),
            ("two-phase, client-coordinated", 2, 1, 4 * shards, 2 * shards + 1, Some(2 * shards)),
            ("parallel", 4, 1, 3 * shards, shards, Some(2 * shards)),
            ("calvin", 4, 1, 3 * shards, 1, None),
        ] {
            let scenario = single_transfer(
                &format!("{protocol}, {replicas} replicas"),
                shards as u32,
                "disk sync 0ms\nend 1s\n",
            );
            let scenario =
                scenario.replace("at 10ms", "at 200ms").replace("latency 1ms", "latency 10ms");
            let session = run(LABS, &scenario);
            assert_eq!(violations(&session), NO_VIOLATIONS);
            // Latency in milliseconds; each message delay is 10 ms.
            assert_eq!(
                metric_millionths(&session, "latency") / 1_000,
                (delays + 2 * rounds) * 10,
                "{scenario}"
            );
            let replication = metric(&session, "replication-messages");
            assert_eq!(metric(&session, "transfer-messages"), messages + replication, "{scenario}");
            assert_eq!(metric(&session, "transfer-writes"), forced_writes, "{scenario}");
            let transfer_events =
                events(&session).into_iter().filter(|event| event.at.0 >= 200_000);
            let appends = transfer_events
                .filter(|event| event.kind == "sent" && event.text.contains("append"))
                .count() as i64;
            // Each append has a reply. A heartbeat round can add an empty probe and its reply.
            assert!(
                (2 * appends..=4 * appends).contains(&replication),
                "{replication}: {scenario}"
            );
            assert!(
                total_rounds.is_none_or(|total_rounds| appends == total_rounds * (replicas - 1)),
                "{appends}\n{scenario}"
            );
        }
    }
}

/// Crashes each node at each of its events during a transfer with concurrent audits. A later
/// transfer and audit must succeed, even if a replica stays down.
fn assert_survives_every_crash_point(options: &str, invariants: &str) {
    let build_scenario = |faults: &str| {
        let audits = "at 31ms audit\nat 35ms audit\nat 2s pay 1 from 1 to 2\nat 2300ms audit";
        let extra = format!("{audits}\n{faults}end 2400ms\nexpect no-orphaned-locks\n{invariants}");
        single_transfer(options, 2, &extra).replace("at 10ms pay 60", "at 30ms pay 40")
    };
    let baseline = events(&run(LABS, &build_scenario("")));
    // Crash from the transfer's start at 30 ms. Options that set a short timeout get a longer
    // window, which includes its expiry.
    let window_end_micros = if options.contains("timeout") { 90_000 } else { 60_000 };
    let window_events =
        baseline.iter().filter(|event| (30_000..window_end_micros).contains(&event.at.0));
    let mut crash_points: Vec<_> = window_events
        .flat_map(|event| [(&event.node_name, event.at.0), (&event.node_name, event.at.0 + 1)])
        .collect();
    crash_points.retain(|(node, _)| !node.is_empty());
    crash_points.sort_unstable();
    crash_points.dedup();
    let (mut aborted_runs, mut committed_runs) = (0, 0);
    for (node, at) in &crash_points {
        let is_replica = options.contains("replicas") && *node != "c";
        // Try a 2 ms outage and a long one. The long one lasts 900 ms, or forever for a replica.
        for restart_at in [Some(at + 2_000), (!is_replica).then_some(at + 900_000)] {
            let restart = restart_at.map_or_default(|at| format!("at {at}us restart {node}\n"));
            let scenario = build_scenario(&format!("at {at}us crash {node}\n{restart}"));
            let mut session = run(LABS, &scenario);
            assert_eq!(violations(&session), NO_VIOLATIONS, "{scenario}");
            session.seek(Time(2_400_000));
            let bank = session
                .lab_views::<Process>()
                .find_map(inspect::bank)
                .expect("the scenario declares a bank");
            let balance = bank.shards[1].accounts.last().expect("n2 has account 2").balance;
            // The later transfer always adds 1. The interrupted one adds 40 if it committed.
            assert!(balance == 101 || balance == 141, "account 2 has {balance}\n{scenario}");
            let sums = bank
                .shards
                .iter()
                .map(|shard| shard.accounts.iter().map(|account| account.balance).sum());
            assert_eq!(bank.audit_subtotals, sums.collect::<Vec<i64>>(), "{scenario}");
            if balance == 141 {
                committed_runs += 1;
            } else {
                aborted_runs += 1;
            }
        }
    }
    let summary = format!("{options}: {aborted_runs} aborted, {committed_runs} committed");
    println!("{summary}");
    assert!(aborted_runs > 0 && committed_runs > 0, "{summary}");
}

const AUDIT_INVARIANTS: &str = "expect consistent-audits\nexpect fresh-audits\n";

#[test]
fn audits_are_consistent_at_every_crash_point() {
    for protocol in [
        "two-phase",
        "percolator",
        "two-phase, client-coordinated",
        "percolator, client-coordinated",
    ] {
        for clock in ["snapshot-reads", "hybrid 2ms", "commit-wait 2ms"] {
            assert_survives_every_crash_point(&format!("{protocol}, {clock}"), AUDIT_INVARIANTS);
        }
    }
    for coordinator in ["", ", shard-coordinated", ", client-coordinated"] {
        assert_survives_every_crash_point(
            &format!("parallel, hybrid 2ms{coordinator}"),
            AUDIT_INVARIANTS,
        );
    }
    assert_survives_every_crash_point("calvin, snapshot-reads", AUDIT_INVARIANTS);
    assert_survives_every_crash_point("two-phase, lock-order, hybrid 2ms", AUDIT_INVARIANTS);
}

#[test]
fn raft_groups_survive_permanent_replica_crash() {
    for options in
        ["two-phase, commit-wait 2ms", "percolator, hybrid 2ms", "calvin, snapshot-reads"]
    {
        assert_survives_every_crash_point(&format!("{options}, 3 replicas"), AUDIT_INVARIANTS);
    }
    assert_survives_every_crash_point("parallel, 3 replicas", "");
    assert_survives_every_crash_point("parallel, hybrid 2ms, 3 replicas", AUDIT_INVARIANTS);
}

#[test]
fn escrow_and_counters_converge_at_every_crash_point() {
    assert_survives_every_crash_point("escrow, timeout 40ms", "expect stock-drift = 0\n");
    assert_survives_every_crash_point("counters, timeout 40ms", "expect stock-drift = 0\n");
}

#[test]
fn commit_wait_costs_twice_the_clock_error_and_oracle_two_round_trips() {
    let latency_ms = |options: &str| {
        metric_millionths(
            &run(LABS, &single_transfer(options, 2, "disk sync 0ms\nend 1s\n")),
            "latency",
        ) / 1_000
    };
    let hybrid = latency_ms("percolator, hybrid 7ms");
    assert_eq!(latency_ms("percolator, commit-wait 7ms"), hybrid + 14);
    assert_eq!(latency_ms("percolator"), hybrid + 4);
}

/// n1 serves an audit at a timestamp from the auditor's clock, which is 1 s ahead, and then
/// crashes. A shard's prepare vote proposes a commit timestamp. If n1 forgot the audit and proposed
/// one from its own clock, the transfer would commit below the audit's timestamp. The audit, which
/// reaches n2 later, would then see the credit without the debit.
#[test]
fn vote_timestamp_exceeds_read_served_before_crash() {
    let scenario = "transfers 2 shards, 2 accounts, two-phase, hybrid 1ms
        link c n2 latency 100ms
        skew c 1s
        at 100ms audit
        at 110ms crash n1
        at 115ms restart n1
        at 120ms pay 30 from 1 to 2
        expect audits = 1
        expect consistent-audits";
    assert_eq!(bank_violations(scenario), NO_VIOLATIONS);
}

/// Both shards prepare with widely skewed clocks, and the coordinator stays down. Each derives the
/// commit timestamp itself, even after a crash. An audit between the two clock values must see all
/// of the transfer or none.
#[test]
fn in_doubt_shards_derive_same_parallel_commit_timestamp() {
    for (fast_clock_node, crashed) in
        [("n1", ""), ("n2", ""), ("n1", "n1"), ("n1", "n2"), ("n2", "n1")]
    {
        let crash = format!("at 200ms crash {crashed}\nat 300ms restart {crashed}");
        let scenario = format!(
            "transfers 2 shards, 2 accounts, parallel, hybrid 1ms
            network latency 10ms
            skew {fast_clock_node} 3s
            at 100ms pay 30 from 1 to 2
            at 125ms crash coordinator
            {}
            at 2s audit
            at 4s audit
            end 5s
            expect audits = 2
            expect in-doubt-time > 0ms
            expect consistent-audits",
            if crashed.is_empty() { "" } else { &crash }
        );
        let mut session = run(LABS, &scenario.replace("            ", ""));
        assert_eq!(violations(&session), NO_VIOLATIONS, "{scenario}");
        // The fast clock puts the commit timestamp at about 3.1 s, so only the second audit sees
        // it.
        for (at, sums) in [(3_000_000, [100, 100]), (5_000_000, [70, 130])] {
            session.seek(Time(at));
            let bank = session
                .lab_views::<Process>()
                .find_map(inspect::bank)
                .expect("the scenario declares a bank");
            assert_eq!(bank.audit_subtotals, sums, "{scenario}");
        }
    }
}

/// n1, n3 and n4 replicate one shard. n1 is partitioned and has a slow clock, so it still acts as
/// leader while the others commit a transfer. The auditor hears only from n1, so no audit
/// completes.
#[test]
fn deposed_leader_does_not_serve_audit_reads() {
    let scenario = "transfers 2 shards, 2 accounts, two-phase, 3 replicas
        clock n1 drift -50%
        at 50ms partition n3 n4 -> c
        at 620ms partition n1 | n3 n4
        at 1s pay 30 from 1 to 2
        at 1050ms audit
        expect transferred = 1
        expect audits = 0";
    assert_eq!(bank_violations(scenario), NO_VIOLATIONS);
}

/// The oracle's replies are duplicated, and some are delayed.
#[test]
fn duplicate_start_timestamp_is_not_used_for_commit() {
    let scenario = "transfers 2 shards, 200 accounts, 16 clients, 4 auditors, percolator, snapshot-reads, until 2s
        link coordinator oracle latency 1ms..100ms, duplicate 100%
        link c n2 latency 60ms
        expect consistent-audits";
    assert_eq!(bank_violations(scenario), NO_VIOLATIONS);
}

/// The second transfer waits for account 1 and will then empty account 3. The last two must queue
/// behind it, although account 3 is not locked yet, and so fail for lack of funds.
#[test]
fn calvin_does_not_overtake_blocked_transfer() {
    let scenario = "transfers 2 shards, 4 accounts, calvin
        link n1 n2 latency 50ms
        at 100ms pay 1 from 2 to 1
        at 105ms pay 100 from 3 to 1
        at 110ms pay 10 from 3 to 4
        at 115ms pay 10 from 3 to 4
        expect transferred = 2";
    assert_eq!(bank_violations(scenario), NO_VIOLATIONS);
}

/// The sequencer (node `coordinator`) crashes before sequence number 1 is durable, then gives that
/// number to another transfer. The first audit must not have been told to read at it.
#[test]
fn audit_reads_only_at_durable_sequence_numbers() {
    let scenario = "transfers 3 shards, 3 accounts, calvin, snapshot-reads
        disk sync 20ms
        at 100ms pay 1 from 1 to 2
        at 105ms audit
        at 110ms crash coordinator
        at 120ms restart coordinator
        at 200ms pay 5 from 1 to 3
        at 300ms pay 7 from 2 to 3
        at 2s audit
        expect consistent-audits";
    assert_eq!(bank_violations(scenario), NO_VIOLATIONS);
}

/// n1 crashes while logging a grant to n2, forgets it, and spends its entire share. Had n2 already
/// received the grant, the last payment would succeed and overdraw the account.
#[test]
fn escrow_grant_is_durable_before_it_is_sent() {
    let scenario = "transfers 2 shards, 3 accounts, escrow, timeout 20ms
        disk n1 sync 50ms
        at 5ms pay 50 from 1 to 2
        at 50ms crash n1
        at 55ms partition n1 | n2
        at 60ms restart n1
        at 100ms pay 50 from 1 to 3
        at 100ms pay 25 from 1 to 2
        expect transferred = 2";
    assert_eq!(bank_violations(scenario), NO_VIOLATIONS);
}

/// All withdrawals go to n2, whose share is 50. The first exhausts it, the second is refused, and
/// the third succeeds after a grant from n1.
#[test]
fn escrow_refuses_beyond_its_share_until_it_is_granted_more() {
    let scenario = "transfers 2 shards, 2 accounts, escrow
        at 10ms pay 50 from 1 to 2
        at 20ms pay 20 from 1 to 2
        at 1s pay 20 from 1 to 2";
    assert_eq!(bank_violations(&format!("{scenario}\nexpect transferred = 2")), NO_VIOLATIONS);
    let with_counters = scenario.replace("escrow", "counters");
    assert_eq!(bank_violations(&format!("{with_counters}\nexpect transferred = 3")), NO_VIOLATIONS);
}

#[test]
fn counters_diverge_in_partition_and_converge_after_heal() {
    let run_partitioned = |extra: &str| {
        let pay = "at 10ms pay 70 from 1 to 2\nat 1s pay 60 from 1 to 3";
        run(
            LABS,
            &format!(
                "transfers 2 shards, counters\nat 1ms partition n1 | n2\n{pay}\n{extra}end 3s\n"
            ),
        )
    };
    let drift_and_overdraft =
        |extra| ["stock-drift", "oversold"].map(|name| metric(&run_partitioned(extra), name));
    assert_eq!(drift_and_overdraft(""), [70, 30]);
    assert_eq!(drift_and_overdraft("at 2s heal\n"), [0, 30]);
    assert_eq!(drift_and_overdraft("at 500ms heal\n"), [0, 0]);
}

/// The read reaches n2 after the versions it needs have been evicted.
#[test]
fn a_snapshot_that_is_too_old_fails() {
    let bank = "transfers 2 shards, 2000 accounts, 16 clients, calvin, snapshot-reads";
    for (delay, audits) in [(50, 1), (400, 0)] {
        let links = format!("network latency 1ms\nlink c n2 latency {delay}ms");
        let session =
            run(LABS, &format!("{bank}\n{links}\nat 10ms audit\nend 900ms\n{AUDIT_INVARIANTS}"));
        assert_eq!(violations(&session), NO_VIOLATIONS);
        assert_eq!(metric(&session, "audits"), audits);
    }
}

#[test]
fn incompatible_options_are_rejected() {
    for options in [
        "saga, snapshot-reads",
        "saga, hybrid 1ms",
        "parallel, snapshot-reads",
        "parallel, commit-wait 1ms",
        "commit-wait 100ms",
        "percolator, lock-wait",
        "calvin, shard-coordinated",
        "escrow, client-coordinated",
        "across 4",
        "stock 100, across 3",
        "saga\nat 1ms pay 1 from 1 to 2 3",
        "escrow\nat 1ms pay 1 from 2 to 3",
    ] {
        let diagnostics =
            Session::open(LABS, &format!("transfers 3 shards, {options}\nend 1s\n")).diagnostics();
        assert!(diagnostics.iter().any(|diagnostic| !diagnostic.is_warning), "{options}");
    }
}
