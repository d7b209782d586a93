//! Cross-shard transfers: protocol costs and recovery from a crash at each step.

use shardlab_runtime::session::Session;
use shardlab_testkit::{events, metric_millionths, run, violations};

use crate::LABS;

const LAWS: &str = "\
expect bank-total
expect all-or-nothing
expect true-answers
expect never-overdrawn
";

const PROTOCOLS: [&str; 6] = ["two-phase", "percolator", "parallel", "saga", "queued", "calvin"];

/// A scenario with one transfer that touches one account on each shard.
pub(crate) fn one(protocol: &str, shards: u32, more: &str) -> String {
    let to: Vec<String> = (2..=shards).map(|account| account.to_string()).collect();
    let to = to.join(" ");
    let set = format!("transfers {shards} shards, {shards} accounts, {protocol}");
    format!("seed 1\nnetwork latency 1ms\n{set}\nat 10ms pay 60 from 1 to {to}\n{more}{LAWS}")
}

/// Gray and Lamport, Consensus on Transaction Commit, section 3.2: with the coordinator on one of n
/// participants, two-phase commit takes 3n - 3 messages and n + 1 writes. Presumed abort (Mohan et
/// al., 1986) adds n - 1 acknowledgments and n commit records.
#[test]
fn two_phase_commit_costs_what_the_papers_say() {
    for shards in 2..=7_u32 {
        let n = i64::from(shards);
        let session = run(LABS, &one("two-phase, at-first", shards, "end 1s\n"));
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
        let apart = run(LABS, &one("two-phase", shards, "end 1s\n"));
        assert_eq!(
            metric_millionths(&apart, "transfer-messages"),
            (3 * n + n) * 1_000_000,
            "{n} shards"
        );
        // Parallel commits force only the prepares and need no acknowledgments.
        let parallel = run(LABS, &one("parallel", shards, "end 1s\n"));
        assert_eq!(
            metric_millionths(&parallel, "transfer-messages"),
            3 * n * 1_000_000,
            "{n} shards"
        );
        assert_eq!(metric_millionths(&parallel, "transfer-writes"), n * 1_000_000, "{n} shards");
        assert!(
            metric_millionths(&parallel, "latency") < metric_millionths(&apart, "latency"),
            "{n} shards"
        );
        // Percolator also forces the primary's commit.
        let primary = run(LABS, &one("percolator", shards, "end 1s\n"));
        assert_eq!(
            metric_millionths(&primary, "transfer-writes"),
            (n + 1) * 1_000_000,
            "{n} shards"
        );
    }
}

#[test]
fn the_page_has_the_formulas_that_runs_come_to_and_the_total_that_readers_see() {
    use shardlab_lab_commit::Process;
    use shardlab_lab_commit::price::Price;
    let ways = [
        "two-phase",
        "two-phase, at-first",
        "two-phase, at-client",
        "two-phase, commit-wait 2ms",
        "parallel",
        "parallel, at-first",
        "two-phase, hybrid 2ms",
        "two-phase, snapshot-reads",
        "two-phase, at-first, snapshot-reads",
        "percolator",
        "percolator, at-first",
        "saga",
        "saga, at-first",
        "parallel, hybrid 2ms",
        "calvin",
    ];
    for (how, shards) in ways.into_iter().flat_map(|how| [(how, 2), (how, 5)]) {
        let session = run(LABS, &one(how, shards, "end 1s\n"));
        let price = session.final_views::<Process>().find_map(Price::of).expect("one is committed");
        let wanted = price.formulas.expect("it has some").map(|it| i64::from(it.1) * 1_000_000);
        let found =
            ["transfer-messages", "transfer-writes"].map(|name| metric_millionths(&session, name));
        assert_eq!((price.shards, found), ((shards, shards), wanted), "{how}");
    }
    for (from, to, wanted) in [("1 2 3", "4", Some(20)), ("1 2", "3 4", None)] {
        let pay = format!("at 10ms pay 30 from {from} to {to}");
        let session =
            run(LABS, &format!("transfers 4 shards, 4 accounts, calvin\n{pay}\nend 1s\n"));
        let price = session.final_views::<Process>().find_map(Price::of).expect("one is committed");
        assert_eq!(price.formulas.map(|it| it[0].1), wanted);
        let sent = metric_millionths(&session, "transfer-messages") / 1_000_000;
        assert_eq!(sent, i64::from(wanted.unwrap_or(16)));
    }
    let mixed = run(LABS, &one("two-phase", 3, "at 500ms pay 1 from 2 to 3\nend 1s\n"));
    let price = mixed.final_views::<Process>().find_map(Price::of).expect("two are committed");
    assert_eq!((price.shards, price.formulas), ((2, 3), None));
    for (how, most) in [("two-phase", 0), ("saga", 60)] {
        let session = run(LABS, &one(how, 2, "end 1s\n"));
        let view = session.final_views::<Process>().next().expect("there is a bank");
        let off = view.counts().expect("it is measured").off(view.site.now()).most;
        assert_eq!((off[0], off.iter().max(), off.last()), (0, Some(&most), Some(&0)), "{how}");
    }
}

/// The time of each event at a node, and the microsecond after it.
pub(crate) fn moments(session: &Session, node: &str) -> Vec<u64> {
    let own = events(session).into_iter().filter(|it| it.place == node && it.at.0 >= 10_000);
    let mut moments: Vec<u64> = own.flat_map(|it| [it.at.0, it.at.0 + 1]).collect();
    moments.sort_unstable();
    moments.dedup();
    moments
}

/// Crashes each node at each message and write, with and without a restart.
#[test]
fn whoever_falls_at_any_moment_money_is_neither_made_nor_lost() {
    for protocol in PROTOCOLS {
        for shards in [2, 3] {
            let whole = run(LABS, &one(protocol, shards, "end 1s\n"));
            let mut nodes: Vec<String> = (1..=shards).map(|at| format!("n{at}")).collect();
            nodes.push("coordinator".to_owned());
            nodes.extend((protocol == "percolator").then(|| "oracle".to_owned()));
            let (mut days, mut blocked, mut done) = (0, 0, 0);
            for node in &nodes {
                for at in moments(&whole, node) {
                    for back in [None, Some(at + 20_000), Some(at + 2_000_000)] {
                        let crash = format!("at {at}us crash {node}\n");
                        let restart = back.map(|at| format!("at {at}us restart {node}\n"));
                        let law = if back.is_some() { "expect no-lock-left\n" } else { "" };
                        let restart = restart.unwrap_or_default();
                        let more = format!("{crash}{restart}end 6s\n{law}");
                        let text = one(protocol, shards, &more);
                        let session = run(LABS, &text);
                        let broken = violations(&session);
                        assert!(broken.is_empty(), "{text}\n{broken:#?}");
                        days += 1;
                        blocked += u32::from(metric_millionths(&session, "doubt-time") > 1_000_000);
                        done += u32::from(metric_millionths(&session, "transferred") > 0);
                    }
                }
            }
            println!(
                "{protocol}, {shards} shards: {days} crashes, {done} committed, {blocked} in doubt for long"
            );
            assert!(days > 40 && done > 0 && done < days);
        }
    }
}

/// Runs a possibly indented scenario with `INVARIANTS` and returns the violations.
pub(crate) fn wrong(text: &str) -> Vec<String> {
    let network = if text.contains("network") { "" } else { "network latency 2ms\n" };
    let lines: Vec<&str> = text.lines().map(str::trim_start).collect();
    violations(&run(LABS, &format!("{network}{}\nend 6s\n{LAWS}", lines.join("\n"))))
}

/// `None` if the run is serializable.
fn anomaly(text: &str) -> Option<String> {
    let session = run(LABS, &format!("{text}\nexpect serializable-transfers\n"));
    let verdict = session.verdicts().pop().expect("it is expected");
    assert!(!verdict.is_untested(), "{}\n{text}", verdict.reason);
    (verdict.holds != Some(true)).then_some(verdict.reason)
}

#[test]
fn locks_and_an_order_make_transfers_serializable_and_sagas_do_not() {
    for protocol in PROTOCOLS {
        let bank = format!("transfers 3 shards, 6 accounts = 1000, 8 clients, {protocol}");
        let found = anomaly(&format!("network latency 1ms..9ms\n{bank}\nend 3s"));
        let is_saga = ["saga", "queued"].contains(&protocol);
        assert_eq!(
            found.as_ref().map(|it| it.contains("G1c")),
            is_saga.then_some(true),
            "{found:?}"
        );
    }
}

#[test]
fn each_anomaly_across_shards_is_named() {
    let bank = "network latency 2ms\nend 1s\ntransfers 4 shards, 8 accounts = 100";
    for (more, words) in [
        (
            "two-phase\nbug unlock-at-prepare\nat 100ms pay 8 from 1 to 2\nat 101ms pay 8 from 1 to 3",
            "account 1 that transfer 1.1 had replaced (lost update)",
        ),
        (
            "saga\nat 10ms pay 90 from 2 to 3\nat 100ms pay 100 from 1 2 to 4\nat 102ms pay 5 from 1 to 3",
            "that was taken back (G1a)",
        ),
        (
            "two-phase\nlink c n2 latency 60ms\nat 100ms audit\nat 110ms pay 30 from 1 to 2",
            "audit 1.1 found 830 in place of 800",
        ),
    ] {
        let found = anomaly(&format!("{bank}, {more}")).unwrap_or_default();
        assert!(found.contains(words), "{found}\n{more}");
    }
    // A compensated step that no transfer read is not an anomaly.
    let unseen = "saga\nat 10ms pay 90 from 2 to 3\nat 100ms pay 100 from 1 2 to 4\nat 500ms pay 5 from 1 to 3";
    assert_eq!(anomaly(&format!("{bank}, {unseen}")), None);
}

#[test]
fn money_that_doubles_with_each_move_does_not_outgrow_its_numbers() {
    for bug in ["move-locked", "unlock-at-prepare"] {
        let session = run(
            LABS,
            &format!("transfers 4 movers, 4 clients\nbug {bug}\nend 20s\nexpect bank-total\n"),
        );
        assert_eq!(violations(&session).len(), 1);
    }
}

/// n2 replies late, so its step is compensated. The coordinator crashes during compensation and
/// then receives the stale reply.
#[test]
fn a_saga_that_has_turned_back_never_goes_on() {
    for protocol in ["saga", "queued"] {
        let text = format!(
            "transfers 3 shards, 6 accounts = 100, {protocol}
            at 100ms pay 60 from 1 2 to 3
            when n2 applied delay n2 -> coordinator by 294ms
            at 361ms crash coordinator
            at 400ms restart coordinator"
        );
        assert_eq!(wrong(&text), Vec::<String>::new(), "{protocol}");
    }
}

/// All client traffic is duplicated and delayed by up to 500 ms.
#[test]
fn what_was_meant_for_a_coordinator_before_it_fell_is_not_begun_again() {
    for protocol in ["two-phase", "percolator", "parallel"] {
        let (oracle, quick) = (protocol == "percolator", "latency 2ms, duplicate 0%\n");
        let mut links = format!("link coordinator n1 {quick}link coordinator n2 {quick}");
        links += &format!("link n1 n2 {quick}");
        links += &if oracle { format!("link coordinator oracle {quick}") } else { String::new() };
        for seed in 1..=40 {
            let text = format!(
                "seed {seed}
                network latency 5ms..500ms, duplicate 100%
                {links}transfers 2 shards, 4 accounts = 100, {protocol}
                at 100ms pay 40 from 1 to 2
                when n2 prepared cut coordinator n1 -> n2
                when n1 applied crash coordinator
                after 10ms restart coordinator
                after 5ms heal
                expect no-lock-left"
            );
            assert_eq!(wrong(&text), Vec::<String>::new(), "{protocol}, seed {seed}");
        }
    }
}

/// A step with insufficient funds arrives three times. The second copy arrives while the rejection
/// is being logged; n1 then crashes and has the funds by the third.
#[test]
fn a_shard_refuses_a_step_only_once_that_is_on_its_disk() {
    let text = "transfers 3 shards, 6 accounts = 100, saga
        at 100ms pay 130 from 1 to 2
        at 104ms duplicate coordinator -> n1
        at 104ms duplicate coordinator -> n1
        at 104ms delay coordinator -> n1 by 500ms
        at 105600us crash n1
        at 200ms restart n1
        at 300ms pay 200 from 3 6 to 1";
    assert_eq!(wrong(text), Vec::<String>::new());
}

/// n3 is down, and account 2 has already spent its credit.
#[test]
fn a_saga_does_not_take_back_what_it_gave() {
    let text = "transfers 4 shards, 8 accounts = 10, saga
        at 50ms crash n3
        at 100ms pay 9 from 1 to 2 3 4
        at 150ms pay 12 from 2 to 5
        at 1s restart n3
        at 2s pay 1 from 1 to 2";
    assert_eq!(wrong(text), Vec::<String>::new());
    // Two shards both debit and credit, and the third has no funds.
    let text = "transfers 3 shards, 6 accounts = 10, saga
        at 50ms pay 10 from 3 to 1
        at 100ms pay 9 from 1 2 3 to 4 5
        at 111ms pay 14 from 4 to 6
        at 2s pay 1 from 1 to 4";
    assert_eq!(wrong(text), Vec::<String>::new());
}

/// The last debited shard has no funds.
#[test]
fn a_queued_transfer_is_answered_once_all_money_is_taken() {
    let text = "transfers 3 shards, 6 accounts = 100, queued
        at 100ms pay 100 from 3 to 5
        at 300ms pay 90 from 1 2 3 to 4
        expect transferred = 1";
    assert_eq!(wrong(text), Vec::<String>::new());
}

/// A planted bug or heuristic decision leaves a transfer partial, and no later event mentions it.
#[test]
fn laws_see_what_is_half_done_and_locked_whatever_comes_after() {
    let found = |text: &str, law: &str| {
        let broken = wrong(&format!("{text}\nexpect no-lock-left"));
        assert!(broken.iter().any(|it| it.contains(law)), "{law} holds: {broken:?}\n{text}");
    };
    let set = "transfers 3 shards, 6 accounts = 100,";
    let forgets = format!(
        "bug forget-all\n{set} saga
        at 100ms pay 30 from 1 to 2
        when n1 applied crash coordinator
        after 100ms restart coordinator"
    );
    found(&forgets, "all-or-nothing");
    let guesses = format!(
        "{set} two-phase
        at 100ms pay 30 from 1 to 2
        when n2 prepared cut coordinator -> n2
        every 50ms from 200ms until 2s pay 1 from 3 to 6
        at 3s resolve n2 abort"
    );
    found(&guesses, "all-or-nothing");
    let waits =
        format!("{set} parallel, at-first\nat 50ms crash n2\nat 100ms pay 30 from 1 to 2\n");
    found(&waits, "no-lock-left");
}

const PAYS: &str = "transfers 2 shards, 4 accounts = 100, two-phase\nat 100ms pay 30 from 1 to 2\n";

#[test]
fn a_promise_that_is_forgotten_leaves_half_a_transfer_and_a_false_answer() {
    let text = format!("{PAYS}when n2 prepared crash n2\nat 1s restart n2\n");
    assert_eq!(wrong(&text), Vec::<String>::new());
    let found = wrong(&format!("{text}bug prepare-unlogged")).concat();
    assert!(found.contains("all-or-nothing") && found.contains("true-answers"), "{found}");
}

#[test]
fn a_shard_is_in_doubt_from_its_vote_on() {
    let fall = "when n2 prepared crash coordinator\nat 400ms restart coordinator";
    let session = run(LABS, &format!("{PAYS}{fall}\nend 2s\n"));
    assert_eq!(
        metric_millionths(&session, "doubt-time"),
        metric_millionths(&session, "longest-lock")
    );
}

#[test]
fn an_operator_is_told_where_nothing_is_to_be_resolved() {
    let remarks = run(LABS, &format!("{PAYS}at 1s resolve n2 abort\nend 2s\n")).remarks();
    assert!(remarks.iter().any(|it| it.line == 3 && it.message.contains("nothing to resolve")));
}

/// Account 2 receives 5 and prepares a debit of 9; n2 crashes while both records are being written.
#[test]
fn a_promise_does_not_outlive_the_record_that_it_rests_on() {
    for seed in 1..=40 {
        let text = format!(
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
        assert_eq!(wrong(&text), Vec::<String>::new(), "seed {seed}");
    }
}

#[test]
fn nobody_pays_an_account_that_is_not_there() {
    let text = "transfers 3 shards, 6 accounts, saga\nat 100ms pay 30 from 1 to 99\nend 1s\n";
    let problems = Session::open(LABS, text).diagnostics();
    assert!(problems.iter().any(|it| !it.mild && it.line == 2), "{problems:?}");
}

/// Both accounts are on n1, so there is no other participant to query.
#[test]
fn a_parallel_commit_on_one_shard_ends_without_its_coordinator() {
    let text = "transfers 3 shards, 6 accounts = 100, parallel
        at 100ms pay 30 from 1 to 4
        when n1 prepared crash coordinator
        expect no-lock-left";
    assert_eq!(wrong(text), Vec::<String>::new());
}

/// n1 prepares a third transfer while logging the heuristic abort of two others.
#[test]
fn what_is_written_after_an_operator_has_ended_several_transfers_survives() {
    let text = "transfers 2 shards, 6 accounts = 100, two-phase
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
    assert_eq!(wrong(text), Vec::<String>::new());
}

#[test]
fn money_that_is_lost_without_a_note_is_in_the_chart_and_in_the_wrong_time() {
    use shardlab_lab_commit::Process;
    for story in [
        "bug prepare-unlogged\nwhen n2 prepared crash n2\nat 1s restart n2",
        "bug move-locked\nat 101ms relocate 2 to n3",
    ] {
        let bank = "network latency 2ms\ntransfers 3 shards, 6 accounts = 100, two-phase";
        let session = run(LABS, &format!("{bank}\nat 100ms pay 30 from 1 to 2\n{story}\nend 3s\n"));
        let view = session.final_views::<Process>().next().expect("there is a bank");
        let off = view.counts().expect("it is measured").off(view.site.now()).most;
        assert_eq!((off[0], off.last()), (0, Some(&30)), "{story}");
        assert!(metric_millionths(&session, "wrong-time") > 0, "{story}");
    }
}
