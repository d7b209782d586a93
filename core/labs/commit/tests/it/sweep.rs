//! Every commit protocol keeps its invariants under random faults.
//!
//! A *bank* is a cluster declared by a `transfers` statement. Among its options:
//! - `12 accounts = 20` gives each account a balance of 20, and `across 3` spans three shards.
//! - `auditors` are clients that sum all balances.
//! - `stock` is the balance of an account that every transfer debits. The `stock-drift` metric is
//!   the amount withdrawn from it that some shard has not heard of.
//! - `escrow` divides that shared account among the shards. With `counters`, each shard counts its
//!   own withdrawals and gossips them, so the account can be overdrawn.
//! - `queued` is a saga with asynchronous credits, and `parallel` is parallel commits.
//! - `lock-wait` breaks deadlocks by timeout; `lock-order` avoids them by locking in shard order.
//! - `shard-coordinated` and `client-coordinated` replace the dedicated `coordinator` node.
//! - `hybrid 20ms` and `commit-wait 20ms` take snapshots from clocks with that error bound, so the
//!   tests search for `20ms` to detect either.
//!
//! Node `c` hosts the clients, and `oracle` issues timestamps. The `nemesis` injects random faults.
//! An *audit* is one sum of all balances. `consistent-audits` requires the correct total, and
//! `fresh-audits` forbids stale balances. `bug NAME` plants a deliberate protocol bug, which an
//! invariant must then detect.
//!
//! `scale::seeds(n, range)` yields `n` seeds of the range in a quick test run, and more in longer
//! ones. A parameter named `extra` holds additional scenario lines.

use shardlab_base::{Rng, Time};
use shardlab_lab_commit::Process;
use shardlab_lab_commit::view::inspect;
use shardlab_runtime::session::Session;
use shardlab_runtime::session::benchmark::run_events;
use shardlab_testkit::{SeedReport, bugs, counters, run, scale};

use crate::LABS;

const SCENARIO_TEMPLATE: &str = "\
network  NETWORK
nemesis  MIX, every 200ms..900ms, lasting 50ms..900ms, from 200ms, until 6s
end      20s
expect   bank-total
expect   atomic-commit
expect   outcome-matches-reply
expect   never-overdrawn
expect   no-orphaned-locks
";

const BANKS: [&str; 9] = [
    "transfers 3 shards, 12 accounts = 20, 6 clients, two-phase, until 7s",
    "transfers 3 shards, 12 accounts = 20, 6 clients, percolator, until 7s",
    "transfers 3 shards, 12 accounts = 20, 6 clients, saga, until 7s",
    "transfers 4 shards, 8 accounts = 20, 4 clients, across 3, two-phase, shard-coordinated, until 7s",
    "transfers 4 shards, 40 accounts = 9, 4 clients, across 3, saga, shard-coordinated, until 7s",
    "transfers 5 shards, 40 accounts = 9, 8 clients, across 4, percolator, shard-coordinated, timeout 60ms, until 7s",
    "transfers 3 shards, 12 accounts = 20, 6 clients, parallel, until 7s",
    "transfers 5 shards, 40 accounts = 9, 8 clients, across 4, parallel, shard-coordinated, until 7s",
    "transfers 3 shards, 12 accounts = 20, 6 clients, queued, until 7s",
];

/// Bank options for `audited_scenario`. The length is coprime with the 108 seeds after which
/// `fault_scenario` repeats its choice of faults and network, so enough seeds cover every pairing.
const AUDITED_OPTIONS: [&str; 23] = [
    "two-phase, snapshot-reads",
    "percolator, snapshot-reads",
    "percolator, hybrid 20ms, shard-coordinated",
    "percolator, commit-wait 20ms",
    "two-phase, commit-wait 20ms, shard-coordinated, across 3",
    "calvin, snapshot-reads",
    "calvin, snapshot-reads, across 3",
    "escrow, stock 2000",
    "counters, stock 2000",
    "two-phase, lock-wait, shard-coordinated, hybrid 20ms",
    "two-phase, lock-order, across 3",
    "two-phase, client-coordinated, snapshot-reads",
    "parallel, stock 2000",
    "3 replicas, two-phase",
    "3 replicas, two-phase, commit-wait 20ms, shard-coordinated",
    "3 replicas, parallel, across 3",
    "3 replicas, parallel, shard-coordinated",
    "3 replicas, percolator, snapshot-reads",
    "3 replicas, percolator, hybrid 20ms, client-coordinated",
    "3 replicas, calvin, snapshot-reads, across 3",
    "3 replicas, saga, across 3",
    "3 replicas, queued, shard-coordinated",
    "3 replicas, escrow, stock 2000",
];

const PARALLEL_SNAPSHOT_OPTIONS: [&str; 5] = [
    "parallel, hybrid 20ms",
    "parallel, hybrid 20ms, shard-coordinated, across 3",
    "parallel, hybrid 20ms, client-coordinated",
    "3 replicas, parallel, hybrid 20ms, across 3",
    "3 replicas, parallel, hybrid 20ms, shard-coordinated",
];

const ONE_PHASE_OPTIONS: [&str; 5] = [
    "across 1",
    "across 1, hybrid 20ms",
    "across 1, hybrid 20ms, lock-wait",
    "3 replicas, across 1, hybrid 20ms",
    "across 1, client-coordinated, lock-order",
];

/// Fault kinds for the nemesis. `blackout` crashes all nodes, `one-way` is a one-way partition,
/// `lose` drops messages, `tear` is a crash with torn writes, and `replay` delivers late
/// duplicates. `mix` stands for a random subset of all kinds.
const FAULT_MIXES: [&str; 4] = [
    "crash blackout pause partition one-way lose duplicate reorder slow tear replay",
    "mix",
    "crash tear pause partition",
    "lose duplicate reorder replay",
];

/// On the slow links, messages sent before a crash arrive after the restart.
const NETWORKS: [&str; 3] = [
    "latency 1ms..3ms",
    "latency 1ms..100ms, duplicate 30%",
    "latency longtail 5ms p99 100ms, duplicate 100%, loss 1%",
];

/// Crashes of the coordinator and oracle in every run, whichever faults the nemesis picks.
fn coordinator_crashes(seed: u64, bank: &str) -> String {
    let (mut rng, mut scenario, mut at_millis) =
        (Rng::derive(seed, /* stream */ 0x7466), String::new(), 300);
    let has_any_option = |options: &[&str]| options.iter().any(|option| bank.contains(option));
    let coordinator = match () {
        () if has_any_option(&["client-coordinated"]) => "c",
        () if has_any_option(&["shard-coordinated", "escrow", "counters"]) => "n1",
        () => "coordinator",
    };
    let uses_oracle = has_any_option(&["percolator", "snapshot-reads"])
        && !has_any_option(&["hybrid", "commit-wait", "calvin"]);
    let second_target = if uses_oracle { "oracle" } else { coordinator };
    while at_millis < 5_000 {
        at_millis += rng.between(200, 2_000);
        let name = if rng.below(2) == 0 { coordinator } else { second_target };
        let restart_at = at_millis + rng.between(1, 900);
        scenario += &format!("at {at_millis}ms crash {name}\nat {restart_at}ms restart {name}\n");
        at_millis = restart_at;
    }
    scenario
}

fn fault_scenario(seed: u64, bank: &str, extra: &str) -> String {
    // The seed is a mixed-radix number: 9 banks, then 4 fault mixes, then 3 networks.
    let mix = FAULT_MIXES[(seed / 9 % 4) as usize];
    let network = NETWORKS[(seed / 36 % 3) as usize];
    let (coordinator_crashes, filled_template) = (
        coordinator_crashes(seed, bank),
        SCENARIO_TEMPLATE.replace("MIX", mix).replace("NETWORK", network),
    );
    // Audits count as transactions, and are serializable only with snapshot reads.
    let has_any_option = |options: &[&str]| options.iter().any(|option| bank.contains(option));
    let all_reads_are_isolated =
        has_any_option(&["snapshot-reads", "20ms"]) || !has_any_option(&["auditors"]);
    let is_serializable = all_reads_are_isolated && !has_any_option(&["saga", "queued"]);
    let serializability_expectation =
        if is_serializable { "expect serializable-transfers\n" } else { "" };
    format!(
        "seed {seed}\n{bank}\n{extra}{filled_template}{serializability_expectation}{coordinator_crashes}"
    )
}

/// Adds audits and, if snapshots come from clocks, clock jumps within the 20 ms error bound. The
/// `mix` nemesis can exceed that bound, so audits may then be stale, but never see half a transfer.
fn audited_scenario(seed: u64, options: &str, extra: &str) -> String {
    let bank =
        format!("transfers 3 shards, 12 accounts = 20, 4 clients, 2 auditors, {options}, until 7s");
    let mut scenario = fault_scenario(seed, &bank, extra).replace("end      20s", "end      15s");
    let uses_clock_snapshots = options.contains("20ms");
    let mut rng = Rng::derive(seed, /* stream */ 0x636c);
    for node in ["n1", "n2", "n3", "c"].iter().filter(|_| uses_clock_snapshots) {
        let mut offset = 0;
        for at_millis in [100, 1_500, 3_000, 4_500] {
            let next = rng.between(0, 40) as i64 - 20;
            scenario += &format!("at {at_millis}ms skew {node} {}ms\n", next - offset);
            offset = next;
        }
    }
    if uses_clock_snapshots || options.contains("snapshot-reads") {
        scenario += "expect consistent-audits\n";
    }
    if options.contains("snapshot-reads") || (uses_clock_snapshots && !scenario.contains("mix,")) {
        scenario += "expect fresh-audits\n";
    }
    // A transfer within one shard takes its locks in one step, so the metric is undefined there.
    if options.contains("lock-order") && !options.contains("across 1") {
        scenario += "expect deadlocks = 0\n";
    }
    if options.contains("counters") {
        scenario = scenario.replace("never-overdrawn", "stock-drift = 0");
    }
    scenario + "every 300ms from 12s until 14s audit\n"
}

const NOT_RECOVERED: &str = "the cluster has not recovered";

/// All faults have healed and no new transfer starts.
const FAULTS_END: Time = Time(7_000_000);

/// On a slowed long-tail link, a rare message takes 20 s and blocks those behind it, like a
/// partition. Returns the scenario with its end and final audits postponed by the time that the
/// message outlasts `FAULTS_END`, or `None` if that is less than 3 s.
fn extend_for_late_message(scenario: &str) -> Option<String> {
    let mut session = run_events(LABS, scenario, /* event limit */ u32::MAX);
    session.seek(FAULTS_END);
    let last_arrival = session.snapshot().in_flight.iter().map(|message| message.due).max()?;
    let extra_seconds =
        Some(last_arrival.since(FAULTS_END).0 / 1_000_000).filter(|seconds| *seconds >= 3)?;
    let end = session.end().0 / 1_000_000;
    let scenario = scenario
        .replace(&format!("end      {end}s"), &format!("end      {}s", end + extra_seconds));
    Some(scenario.replace(
        "from 12s until 14s",
        &format!("from {}s until {}s", 12 + extra_seconds, 14 + extra_seconds),
    ))
}

/// Whether the balances add up, no Calvin transfer waits for locks (a shard's `queued` count), each
/// of the 12 accounts exists once, and the last audit matches the final state. The account list is
/// not checked if the bank has a shared (`stock`) account.
fn has_recovered(session: &mut Session) -> bool {
    session.seek(session.end());
    let bank = session
        .lab_views::<Process>()
        .find_map(inspect::bank)
        .expect("the scenario declares a bank");
    let sums =
        bank.shards.iter().map(|shard| shard.accounts.iter().map(|account| account.balance).sum());
    let sums: Vec<i64> = sums.collect();
    let is_idle = bank.shards.iter().all(|shard| shard.queued_transfers == 0);
    let accounts = bank.shards.iter().flat_map(|shard| &shard.accounts);
    let mut account_numbers: Vec<u32> = accounts.map(|account| account.number).collect();
    account_numbers.sort_unstable();
    let has_all_accounts = bank.shared_account.is_some() || account_numbers.into_iter().eq(1..=12);
    is_idle
        && has_all_accounts
        && sums.iter().sum::<i64>() == bank.initial_total
        && bank.audit_subtotals == sums
}

/// The number of transfers that committed in a run, and the invariants that it violated.
struct RunResult {
    committed: u64,
    failures: Vec<String>,
}

fn run_scenario(scenario: &str) -> RunResult {
    let mut session = run(LABS, scenario);
    let [committed] = counters(&session, ["transferred"]);
    let verdicts = session.verdicts().into_iter();
    // Heavy faults may leave an invariant untested. Serializability must be tested once transfers
    // commit, except under `escrow` and `counters`.
    let expects_serializability =
        committed > 10 && !scenario.contains("escrow") && !scenario.contains("counters");
    let must_be_tested =
        |invariant: &str| expects_serializability && invariant.contains("serializable-transfers");
    let failures = verdicts.filter(|verdict| {
        verdict.holds != Some(true) && (!verdict.is_untested() || must_be_tested(&verdict.text))
    });
    let mut failures: Vec<_> =
        failures.map(|verdict| format!("{}: {}", verdict.text, verdict.reason)).collect();
    let may_be_stale = scenario.contains("skew") && !scenario.contains("fresh-audits");
    if scenario.contains("auditors") && !may_be_stale && !has_recovered(&mut session) {
        failures.push(NOT_RECOVERED.into());
    }
    RunResult { committed, failures }
}

fn violations(scenario: &str) -> Vec<String> {
    let RunResult { failures, .. } = run_scenario(scenario);
    failures
}

/// Like `run_scenario`, but gives the cluster its full recovery period after the last fault, which
/// may be a message that is still in flight. Only the failure to recover can be excused that way.
fn run_with_full_recovery_period(scenario: &str) -> RunResult {
    let RunResult { committed, failures } = run_scenario(scenario);
    let is_liveness_failure =
        |failure: &String| failure.starts_with("no-orphaned-locks") || failure == NOT_RECOVERED;
    if !failures.is_empty()
        && failures.iter().all(is_liveness_failure)
        && let Some(longer) = extend_for_late_message(scenario)
    {
        return run_scenario(&longer);
    }
    RunResult { committed, failures }
}

/// The difference between the true total and the total that a reader would see at the end. The
/// metric is derived from trace events, some of which a crashed or deposed leader never emits.
fn final_imbalance(scenario: &str) -> Option<u64> {
    let session = run_events(LABS, scenario, /* event limit */ u32::MAX);
    let view = session.final_lab_views::<Process>().next()?;
    view.lab_metrics()?.imbalance_series(view.cluster.now()).peaks.last().copied()
}

#[test]
fn imbalance_metric_recovers_from_trace_events_lost_in_failover() {
    for seed in [19, 42, 62, 88] {
        let fault_scenario =
            audited_scenario(seed, AUDITED_OPTIONS[seed as usize % AUDITED_OPTIONS.len()], "");
        assert_eq!(final_imbalance(&fault_scenario), Some(0), "{fault_scenario}");
    }
}

#[test]
fn run_is_extended_only_for_in_flight_message() {
    let scenario_for =
        |seed| fault_scenario(seed, BANKS[7], "").replace(FAULT_MIXES[2], FAULT_MIXES[0]);
    // Seed 2797 leaves a very slow message in flight when the faults end; seed 7 does not.
    assert_ne!(violations(&scenario_for(2_797)), [""; 0]);
    let RunResult { failures, .. } = run_with_full_recovery_period(&scenario_for(2_797));
    assert_eq!(failures, [""; 0]);
    assert_eq!(extend_for_late_message(&scenario_for(7)), None);
}

#[test]
fn random_faults_conserve_money_and_release_locks() {
    sweep(&scale::seeds(BANKS.len(), 1..=180), |seed| {
        fault_scenario(seed, BANKS[(seed % 9) as usize], "")
    });
}

#[test]
fn random_faults_keep_audits_correct_and_groups_recover() {
    sweep(&scale::seeds(8, 1..=90), |seed| {
        audited_scenario(seed, AUDITED_OPTIONS[seed as usize % AUDITED_OPTIONS.len()], "")
    });
}

#[test]
fn random_faults_keep_parallel_commit_snapshots_consistent() {
    sweep(&scale::seeds(5, 1..=30), |seed| {
        audited_scenario(
            seed,
            PARALLEL_SNAPSHOT_OPTIONS[seed as usize % PARALLEL_SNAPSHOT_OPTIONS.len()],
            "",
        )
    });
}

#[test]
fn random_faults_keep_one_phase_commits_serializable() {
    sweep(&scale::seeds(5, 1..=60), |seed| {
        audited_scenario(seed, ONE_PHASE_OPTIONS[seed as usize % ONE_PHASE_OPTIONS.len()], "")
    });
}

fn sweep(seeds: &[u64], fault_scenario: fn(u64) -> String) {
    // Where locks hide partial transfers, readers must never see a wrong total. The metric
    // `inconsistent-time` measures for how long they would have.
    let scenario_for = |seed| {
        let scenario = fault_scenario(seed);
        let exposes_partial_state =
            ["saga", "calvin", "queued", "escrow"].iter().any(|option| scenario.contains(option));
        if exposes_partial_state { scenario } else { scenario + "expect inconsistent-time = 0ms\n" }
    };
    let [transfers] = shardlab_testkit::sweep(seeds, |seed| {
        let RunResult { committed: transfers, failures: violations } =
            run_with_full_recovery_period(&scenario_for(seed));
        SeedReport { counts: [transfers], violations }
    });
    // The runs must average over 50 committed transfers, unless a single seed is being replayed.
    assert!(scale::is_replay() || transfers > seeds.len() as u64 * 50);
}

#[test]
#[ignore = "slow: searches seeds for the bugs whose failing cases are pinned in `tests/bugs`"]
fn planted_bugs_are_detected() {
    // Indices into `BANKS`.
    let (two_phase, percolator, saga, three_shard_saga) = (0, 1, 2, 4);
    for (bug_name, bank_index) in [
        ("prepare-unlogged", two_phase),
        ("commit-unlogged", two_phase),
        ("forget-commit", two_phase),
        ("unlock-at-prepare", two_phase),
        ("skip-coordinator-recovery", two_phase),
        ("skip-coordinator-recovery", saga),
        ("primary-last", percolator),
        ("compensate-twice", three_shard_saga),
    ] {
        // A slow sync widens the window between sending and durability.
        let bug = format!("bug {bug_name}\ndisk sync 40ms\n");
        let fails =
            |seed: &u64| !violations(&fault_scenario(*seed, BANKS[bank_index], &bug)).is_empty();
        let failing_seed = (1..=60).find(fails);
        println!("{bug_name}: found with seed {failing_seed:?}");
        let seed = failing_seed.unwrap_or_else(|| panic!("{bug_name} was not found in 60 seeds"));
        bugs::assert_found_failure_shrinks(LABS, &fault_scenario(seed, BANKS[bank_index], &bug));
    }
}

#[test]
#[ignore = "slow: searches seeds for the bugs whose failing cases are pinned in `tests/bugs`"]
fn audit_anomalies_and_replicated_bugs_are_detected() {
    // `extra` plants a bug, breaks the clock bound, or expects a guarantee that the options do not
    // provide. Some seed must then violate `invariant`.
    for (options, extra, invariant) in [
        ("two-phase", "expect consistent-audits", "consistent-audits"),
        ("calvin", "expect consistent-audits", "consistent-audits"),
        ("queued", "expect fresh-audits", "fresh-audits"),
        (
            "percolator, hybrid 20ms, shard-coordinated",
            "bug wall-clock-timestamps",
            "consistent-audits",
        ),
        ("parallel, hybrid 20ms", "bug wall-clock-timestamps", "consistent-audits"),
        ("percolator, hybrid 20ms", "skew c -100ms", "fresh-audits"),
        ("percolator, commit-wait 20ms", "bug no-commit-wait", "fresh-audits"),
        ("two-phase, lock-wait, shard-coordinated", "expect deadlocks = 0", "deadlocks"),
        ("calvin", "bug skip-coordinator-recovery", "bank-total"),
        ("3 replicas, two-phase", "bug skip-coordinator-recovery", "atomic-commit"),
        ("3 replicas, two-phase", "bug prepare-unlogged", "bank-total"),
    ] {
        let violations_for =
            |seed| violations(&audited_scenario(seed, options, &format!("{extra}\n")));
        let failing_seed = (1..=60).find(|seed| {
            violations_for(*seed).iter().any(|violation| violation.contains(invariant))
        });
        println!("{options}, {extra}: found with seed {failing_seed:?}");
        let seed = failing_seed
            .unwrap_or_else(|| panic!("{options}, {extra}: {invariant} held for 60 seeds"));
        if extra.starts_with("bug") {
            bugs::assert_found_failure_shrinks(
                LABS,
                &audited_scenario(seed, options, &format!("{extra}\n")),
            );
        }
    }
}
