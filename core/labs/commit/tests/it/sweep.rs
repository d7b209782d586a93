//! Every commit protocol keeps its invariants under random faults.

use shardlab_base::{Rng, Time};
use shardlab_lab_commit::{Process, fact};
use shardlab_runtime::session::Session;
use shardlab_runtime::session::measure::computed;
use shardlab_testkit::{bugs, counters, run, scale};

use crate::LABS;

const DAY: &str = "\
network  WEATHER
nemesis  MIX, every 200ms..900ms, lasting 50ms..900ms, from 200ms, until 6s
end      20s
expect   bank-total
expect   all-or-nothing
expect   true-answers
expect   never-overdrawn
expect   no-lock-left
";

const BANKS: [&str; 9] = [
    "transfers 3 shards, 12 accounts = 20, 6 clients, two-phase, until 7s",
    "transfers 3 shards, 12 accounts = 20, 6 clients, percolator, until 7s",
    "transfers 3 shards, 12 accounts = 20, 6 clients, saga, until 7s",
    "transfers 4 shards, 8 accounts = 20, 4 clients, across 3, two-phase, at-first, until 7s",
    "transfers 4 shards, 40 accounts = 9, 4 clients, across 3, saga, at-first, until 7s",
    "transfers 5 shards, 40 accounts = 9, 8 clients, across 4, percolator, at-first, timeout 60ms, until 7s",
    "transfers 3 shards, 12 accounts = 20, 6 clients, parallel, until 7s",
    "transfers 5 shards, 40 accounts = 9, 8 clients, across 4, parallel, at-first, until 7s",
    "transfers 3 shards, 12 accounts = 20, 6 clients, queued, until 7s",
];

/// The length is coprime with the periods of `FAULT_MIXES` and `NETWORKS`, so consecutive seeds
/// cover all combinations.
const AUDITED: [&str; 23] = [
    "two-phase, snapshot-reads",
    "percolator, snapshot-reads",
    "percolator, hybrid 20ms, at-first",
    "percolator, commit-wait 20ms",
    "two-phase, commit-wait 20ms, at-first, across 3",
    "calvin, snapshot-reads",
    "calvin, snapshot-reads, across 3",
    "escrow, stock 2000",
    "counters, stock 2000",
    "two-phase, lock-wait, at-first, hybrid 20ms",
    "two-phase, lock-order, across 3",
    "two-phase, at-client, snapshot-reads",
    "parallel, stock 2000",
    "3 replicas, two-phase",
    "3 replicas, two-phase, commit-wait 20ms, at-first",
    "3 replicas, parallel, across 3",
    "3 replicas, parallel, at-first",
    "3 replicas, percolator, snapshot-reads",
    "3 replicas, percolator, hybrid 20ms, at-client",
    "3 replicas, calvin, snapshot-reads, across 3",
    "3 replicas, saga, across 3",
    "3 replicas, queued, at-first",
    "3 replicas, escrow, stock 2000",
];

const MOVING: [&str; 7] = [
    "two-phase, snapshot-reads, 2 movers",
    "two-phase, hybrid 20ms, at-first, 1 mover",
    "two-phase, lock-wait, commit-wait 20ms, 2 movers",
    "two-phase, lock-order, across 3, 2 movers",
    "two-phase, at-client, snapshot-reads, 3 movers",
    "3 replicas, two-phase, snapshot-reads, 2 movers",
    "3 replicas, two-phase, at-first, 1 mover",
];

const UNLOGGED: [&str; 5] = [
    "parallel, hybrid 20ms",
    "parallel, hybrid 20ms, at-first, across 3",
    "parallel, hybrid 20ms, at-client",
    "3 replicas, parallel, hybrid 20ms, across 3",
    "3 replicas, parallel, hybrid 20ms, at-first",
];

const MIXES: [&str; 4] = [
    "crash blackout pause cut one-way lose duplicate reorder slow tear double",
    "mix",
    "crash tear pause cut",
    "lose duplicate reorder double",
];

/// On the slow links, messages sent before a crash arrive after the restart.
const WEATHERS: [&str; 3] = [
    "latency 1ms..3ms",
    "latency 1ms..100ms, duplicate 30%",
    "latency longtail 5ms p99 100ms, duplicate 100%, loss 1%",
];

/// Crashes of the coordinator and oracle, which the nemesis does not target.
fn falls(seed: u64, bank: &str) -> String {
    let (mut rng, mut text, mut at) = (Rng::derive(seed, 0x7466), String::new(), 300);
    let has = |words: &[&str]| words.iter().any(|word| bank.contains(word));
    let first = match () {
        () if has(&["at-client"]) => "c",
        () if has(&["at-first", "escrow", "counters"]) => "n1",
        () => "coordinator",
    };
    let asks = has(&["percolator", "snapshot-reads"]) && !has(&["hybrid", "commit-wait", "calvin"]);
    let other = if asks { "oracle" } else { first };
    while at < 5_000 {
        at += rng.between(200, 2_000);
        let name = if rng.below(2) == 0 { first } else { other };
        let back = at + rng.between(1, 900);
        text += &format!("at {at}ms crash {name}\nat {back}ms restart {name}\n");
        at = back;
    }
    text
}

fn day(seed: u64, bank: &str, more: &str) -> String {
    let mix = MIXES[(seed / 9 % 4) as usize];
    let weather = WEATHERS[(seed / 36 % 3) as usize];
    let (falls, day) = (falls(seed, bank), DAY.replace("MIX", mix).replace("WEATHER", weather));
    // Audits count as transactions, and are serializable only with snapshot reads.
    let has = |words: &[&str]| words.iter().any(|word| bank.contains(word));
    let has_snapshots = has(&["snapshot-reads", "20ms"]) || !has(&["auditors"]);
    let is_serial = has_snapshots && !has(&["saga", "queued"]);
    let serial = if is_serial { "expect serializable-transfers\n" } else { "" };
    format!("seed {seed}\n{bank}\n{more}{day}{serial}{falls}")
}

/// Adds audits and clock jumps within the bound. The `mix` nemesis exceeds the bound, so audits may
/// then be stale, but never fractured.
fn audited_day(seed: u64, how: &str, more: &str) -> String {
    let bank =
        format!("transfers 3 shards, 12 accounts = 20, 4 clients, 2 auditors, {how}, until 7s");
    let mut text = day(seed, &bank, more).replace("end      20s", "end      15s");
    let has_clocks = how.contains("20ms");
    let mut rng = Rng::derive(seed, 0x636c);
    for node in ["n1", "n2", "n3", "c"].iter().filter(|_| has_clocks) {
        let mut off = 0;
        for at in [100, 1_500, 3_000, 4_500] {
            let next = rng.between(0, 40) as i64 - 20;
            text += &format!("at {at}ms skew {node} {}ms\n", next - off);
            off = next;
        }
    }
    if has_clocks || how.contains("snapshot-reads") {
        text += "expect one-snapshot\n";
    }
    if how.contains("snapshot-reads") || (has_clocks && !text.contains("mix,")) {
        text += "expect fresh-audits\n";
    }
    if how.contains("lock-order") {
        text += "expect lock-cycles = 0\n";
    }
    if how.contains("counters") {
        text = text.replace("never-overdrawn", "stock-drift = 0");
    }
    text + "every 300ms from 12s until 14s audit\n"
}

/// All faults have healed and no new transfer starts.
const CALM: Time = Time(7_000_000);

/// On a slowed long-tail link, a rare message takes 20 s and blocks those behind it, like a
/// partition. Returns the scenario with the recovery period counted from that message's arrival.
fn prolonged(text: &str) -> Option<String> {
    let mut session = computed(LABS, text, u32::MAX);
    session.seek(CALM);
    let last = session.snapshot().flights.iter().map(|it| it.due).max()?;
    let late = Some(last.since(CALM).0 / 1_000_000).filter(|seconds| *seconds >= 3)?;
    let end = session.end().0 / 1_000_000;
    let text = text.replace(&format!("end      {end}s"), &format!("end      {}s", end + late));
    Some(text.replace("from 12s until 14s", &format!("from {}s until {}s", 12 + late, 14 + late)))
}

/// Whether nothing is partial or queued, every account exists once, and the last audit matches the
/// final state.
fn has_recovered(session: &mut Session) -> bool {
    session.seek(session.end());
    let bank = session.views::<Process>().find_map(fact::bank).expect("there is a bank");
    let sums = bank.shards.iter().map(|it| it.accounts.iter().map(|it| it.balance).sum());
    let sums: Vec<i64> = sums.collect();
    let is_idle = bank.shards.iter().all(|it| it.queued == 0);
    let numbers = crate::migration::accounts(session).into_iter().map(|it| it.0);
    let is_whole = bank.stock.is_some() || numbers.eq(1..=12);
    is_idle && is_whole && sums.iter().sum::<i64>() == bank.total && bank.audit == sums
}

/// Returns the number of committed transfers and the violations.
fn play(text: &str) -> (u64, Vec<String>) {
    let mut session = run(LABS, text);
    let [done] = counters(&session, ["transferred"]);
    let verdicts = session.verdicts().into_iter();
    // Heavy faults may leave an invariant untested. Serializability must be tested once transfers
    // commit, unless an account is shared.
    let has_order = done > 10 && !text.contains("escrow") && !text.contains("counters");
    let is_owed = |law: &str| has_order && law.contains("serializable-transfers");
    let wrong =
        verdicts.filter(|it| it.holds != Some(true) && (!it.is_untested() || is_owed(&it.text)));
    let mut wrong: Vec<_> = wrong.map(|it| format!("{}: {}", it.text, it.reason)).collect();
    let may_be_stale = text.contains("skew") && !text.contains("fresh-audits");
    if text.contains("auditors") && !may_be_stale && !has_recovered(&mut session) {
        wrong.push("the cluster has not recovered".into());
    }
    (done, wrong)
}

/// Like `run_scenario`, but annotates a failure that a longer recovery period would avoid. It still
/// fails.
fn play_out(text: &str) -> (u64, Vec<String>) {
    let (done, mut wrong) = play(text);
    if !wrong.is_empty() && prolonged(text).is_some_and(|longer| play(&longer).1.is_empty()) {
        wrong[0] += " It holds if its time to recover counts from its slowest message.";
    }
    (done, wrong)
}

fn off_at_end(text: &str) -> Option<u64> {
    let session = computed(LABS, text, u32::MAX);
    let view = session.final_views::<Process>().next()?;
    view.counts()?.off(view.site.now()).most.last().copied()
}

#[test]
fn what_a_leader_has_not_told_does_not_stay_in_the_chart() {
    for seed in [19, 42, 62, 88] {
        let day = audited_day(seed, AUDITED[seed as usize % AUDITED.len()], "");
        assert_eq!(off_at_end(&day), Some(0), "{day}");
    }
}

#[test]
fn a_day_is_prolonged_only_for_a_message_that_is_still_under_way() {
    let of = |seed| day(seed, BANKS[7], "").replace(MIXES[2], MIXES[0]);
    assert!(play_out(&of(2_797)).1[0].ends_with("from its slowest message."));
    assert_eq!(prolonged(&of(7)), None);
}

#[test]
fn whatever_the_seed_no_money_is_made_or_lost_and_no_lock_left() {
    sweep(&scale::seeds(BANKS.len(), 1..=180), |seed| day(seed, BANKS[(seed % 9) as usize], ""));
}

#[test]
fn whatever_the_seed_audits_are_right_and_groups_recover() {
    sweep(&scale::seeds(8, 1..=90), |seed| {
        audited_day(seed, AUDITED[seed as usize % AUDITED.len()], "")
    });
}

#[test]
fn whatever_the_seed_accounts_move_and_none_is_lost() {
    sweep(&scale::seeds(5, 1..=30), |seed| {
        audited_day(seed, MOVING[seed as usize % MOVING.len()], "")
    });
}

#[test]
fn whatever_the_seed_parallel_commits_have_snapshots() {
    sweep(&scale::seeds(5, 1..=30), |seed| {
        audited_day(seed, UNLOGGED[seed as usize % UNLOGGED.len()], "")
    });
}

fn sweep(seeds: &[u64], day: fn(u64) -> String) {
    // Where locks hide partial transfers, readers must never see a wrong total.
    let of = |seed| {
        let text = day(seed);
        let shows = ["saga", "calvin", "queued", "escrow"].iter().any(|word| text.contains(word));
        if shows { text } else { text + "expect wrong-time = 0ms\n" }
    };
    let [transfers] = shardlab_testkit::sweep(seeds, |seed| {
        let (transfers, violations) = play_out(&of(seed));
        ([transfers], violations)
    });
    assert!(scale::is_replay() || transfers > seeds.len() as u64 * 50);
}

#[test]
#[ignore = "full tier: searches seeds for bugs that `tests/bugs` pins"]
fn each_mistake_is_found() {
    for (mistake, bank) in [
        ("prepare-unlogged", 0),
        ("commit-unlogged", 0),
        ("forget-commit", 0),
        ("unlock-at-prepare", 0),
        ("forget-all", 0),
        ("forget-all", 2),
        ("primary-last", 1),
        ("undo-twice", 4),
    ] {
        // A slow sync widens the window between sending and durability.
        let bug = format!("bug {mistake}\ndisk sync 40ms\n");
        let wrong = |seed: &u64| !play(&day(*seed, BANKS[bank], &bug)).1.is_empty();
        let found = (1..=60).find(wrong);
        println!("{mistake}: found with seed {found:?}");
        let seed = found.unwrap_or_else(|| panic!("{mistake} was not found in 60 days"));
        bugs::assert_shrinks_when_soaking(LABS, &day(seed, BANKS[bank], &bug));
    }
}

#[test]
#[ignore = "full tier: searches seeds for bugs that `tests/bugs` pins"]
fn each_wrong_audit_is_found_and_mistakes_in_groups() {
    for (how, more, law) in [
        ("two-phase", "expect one-snapshot", "one-snapshot"),
        ("calvin", "expect one-snapshot", "one-snapshot"),
        ("queued", "expect fresh-audits", "fresh-audits"),
        ("percolator, hybrid 20ms, at-first", "bug wall-stamps", "one-snapshot"),
        ("parallel, hybrid 20ms", "bug wall-stamps", "one-snapshot"),
        ("percolator, hybrid 20ms", "skew c -100ms", "fresh-audits"),
        ("percolator, commit-wait 20ms", "bug no-commit-wait", "fresh-audits"),
        ("two-phase, lock-wait, at-first", "expect lock-cycles = 0", "lock-cycles"),
        ("calvin", "bug forget-all", "bank-total"),
        ("two-phase, 2 movers", "bug move-locked", "bank-total"),
        ("3 replicas, two-phase", "bug forget-all", "all-or-nothing"),
        ("3 replicas, two-phase", "bug prepare-unlogged", "bank-total"),
    ] {
        let broken = |seed| play(&audited_day(seed, how, &format!("{more}\n"))).1;
        let found = (1..=60).find(|seed| broken(*seed).iter().any(|it| it.contains(law)));
        println!("{how}, {more}: found with seed {found:?}");
        let seed = found.unwrap_or_else(|| panic!("{how}, {more}: {law} held for 60 days"));
        if more.starts_with("bug") {
            bugs::assert_shrinks_when_soaking(LABS, &audited_day(seed, how, &format!("{more}\n")));
        }
    }
}
