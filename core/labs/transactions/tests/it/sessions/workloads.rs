//! Generated workloads under contention and faults.

use super::*;

#[test]
fn only_unlocked_read_committed_transfers_lose_updates_under_faults() {
    let mut runs_with_drift = 0;
    let seeds = scale::seeds(/* quick */ 4, /* full */ 1..=40);
    for seed in &seeds {
        let session = run_strict(LABS, &format!("seed {seed}\n{BANK}"));
        for name in ["serializable", "optimistic", "locks", "pessimistic"] {
            assert_eq!(
                metric_value(&session, &format!("total({name})")),
                2_000,
                "{name}, seed {seed}"
            );
            assert!(
                metric_value(&session, &format!("commits({name})")) > 50,
                "{name}, seed {seed}"
            );
        }
        for db in views(&session) {
            let found: Vec<String> = db
                .findings
                .iter()
                .map(shardlab_lab_transactions::check::verdict::AnomalyFinding::text)
                .collect();
            let has_drift = db.name == "unlocked" && metric_value(&session, "drift(unlocked)") > 0;
            assert!(db.is_serializable || db.name == "unlocked", "{seed} {found:?}");
            let has_lost_update = found.iter().any(|finding| finding.starts_with("lost update"));
            assert!(has_lost_update || !has_drift, "{seed}: {found:?}");
        }
        runs_with_drift += usize::from(metric_value(&session, "drift(unlocked)") > 0);
    }
    // A replay runs a single seed, which is too few for a claim about three quarters of the runs.
    assert!(
        scale::is_replay() || 4 * runs_with_drift > 3 * seeds.len(),
        "read committed loses updates in only {runs_with_drift} runs"
    );
}

#[test]
fn early_commit_bug_loses_writes() {
    let text = "end 2s\nnetwork latency 1ms\ndisk sync 20ms\ndatabase a: read-committed, 4 rows, 8 clients add\n\
        at 1s crash n1\nafter 100ms restart n1\n";
    let session = run_strict(LABS, text);
    assert_eq!(metric_value(&session, "drift"), 0);
    assert!(metric_value(&session, "total") >= metric_value(&session, "commits"));
    // The planted bug acknowledges a commit before it is durable.
    let session = run_strict(LABS, &format!("{text}bug early-commit\n"));
    assert!(metric_value(&session, "drift") > 0);
    assert!(metric_value(&session, "total") < metric_value(&session, "commits"));
}

#[test]
fn ycsb_workloads_have_expected_write_ratio_and_survive_a_crash() {
    for (letter, write_percent_range) in
        [("a", 40..60), ("b", 2..9), ("c", 0..1), ("d", 2..9), ("e", 2..9), ("f", 40..60)]
    {
        let session = run_strict(
            LABS,
            &format!(
                "end 1500ms\nnetwork latency 1ms\ndatabase a: serializable, 30 rows, 4 clients ycsb {letter}\n\
             at 300ms crash n1\nat 400ms restart n1\nexpect serializable\nexpect recovered\nexpect drift = 0\n"
            ),
        );
        // Workload C only reads, so it exercises neither `serializable` nor `recovered`.
        let verdicts = session.verdicts();
        let untested_count = if letter == "c" { 2 } else { 0 };
        assert!(verdicts[..untested_count].iter().all(Verdict::is_untested));
        assert!(
            verdicts.iter().skip(untested_count).all(|verdict| verdict.holds == Some(true)),
            "{letter} {verdicts:?}"
        );
        // Rows start at zero and each write adds one, so `total` counts the writes.
        let write_percent =
            100 * metric_value(&session, "total") / metric_value(&session, "commits");
        assert!(write_percent_range.contains(&write_percent), "{letter}: {write_percent} %");
        // Only workloads D and E insert rows.
        assert_eq!(views(&session)[0].rows.len() > 30, matches!(letter, "d" | "e"));
    }
}

#[test]
fn row_count_and_skew_edits_change_contention() {
    let mut session = run_strict(
        LABS,
        "end 300ms\nnetwork latency 1ms\ndatabase serializable, 9 rows, 8 clients transfer, zipf 1, backoff 1ms..9ms # zipf 7\nvary zipf 3 4\n",
    );
    let commits = [(1, "0", 0), (200, "1.5", 1_500), (200, "0", 0)].map(
        |(rows, exponent_text, exponent_thousandths)| {
            // The first edit sets the number before `rows`, the second the one after `zipf`.
            session.rewrite(&Edit::NumberBeforeOption {
                keyword: "database",
                option: "rows",
                value: rows,
            });
            session.rewrite(&Edit::ValueAfterOption {
                keyword: "database",
                option: "zipf",
                value: exponent_text,
            });
            assert_eq!(zipf_thousandths(&session), Some(exponent_thousandths));
            while !session.compute(/* max_events */ 1_000) {}
            assert_eq!(metric_value(&session, "drift"), 0, "{rows} rows");
            metric_value(&session, "commits")
        },
    );
    assert!(commits[0] < commits[1] && commits[1] < commits[2], "{commits:?}");
    // The edits must leave alone the `zipf` in the comment and in the `vary` (parameter sweep)
    // line.
    assert!(session.text().ends_with("# zipf 7\nvary zipf 3 4\n"));
}

#[test]
fn commits_reach_disk_in_order() {
    // t1's commit unblocks t2, which commits while the node is still handling t1's request.
    let common_steps = "t1: write x = 1\nt2: write x = 2\nt2: commit\nat 4s t1: commit\nend 10s\n";
    for rest in [
        "database x = 0\nat 4s t3: write x = x + 10\nat 4s t3: commit\nat 6s crash n1\nat 7s restart n1\n\
         at 8s t5: begin\nat 9s t5: read x\nexpect recovered\nexpect last-read(t5.x) = 12\n",
        "database like locking serializable, x = 0\nat 4s t1: write x = 3\nat 5s t1: commit\n\
         expect strict-serializable\nexpect value(x) = 3\n",
    ] {
        let session = run_strict(LABS, &format!("{common_steps}{rest}"));
        assert!(session.all_expectations_hold(), "{rest}{:?}", session.verdicts());
    }
}

#[test]
fn late_duplicate_does_not_continue_a_transaction_across_a_restart() {
    // Only the first statements are slowed, so some of their duplicates arrive after the restart.
    let text = "seed 1\nend 1s\nnetwork latency 1ms..40ms, duplicate 100%, reorder 100%\n\
        database repeatable-read, 500 rows = 100, 300 clients transfer\n\
        at 0s slow n1 5x\nat 3ms slow n1 1x\nat 120ms crash n1\nat 121ms restart n1\n";
    assert_eq!(metric_value(&run_strict(LABS, text), "total"), 50_000);
}

#[test]
fn the_reported_skew_follows_every_kind_of_change() {
    for trigger in ["at 100ms", "every 100ms", "at 100ms crash n1\nwhen crashed"] {
        let cluster = "database 9 rows, 1 client add, zipf 1\nend 300ms";
        let mut session = run_strict(LABS, &format!("{cluster}\n{trigger} change-workload zipf 2"));
        assert_eq!(zipf_thousandths(&session), Some(2_000), "{trigger}");
        session.seek(Time(1_000));
        assert_eq!(zipf_thousandths(&session), Some(1_000), "{trigger}");
        // A slider's change shows at once, even while playback is paused.
        session.insert_statement("change-workload zipf 3");
        assert_eq!(zipf_thousandths(&session), Some(3_000), "{trigger}");
    }
}
