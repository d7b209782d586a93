//! Runs that outlast the online checker's window, and commits at the very end of a run.

use shardlab_lab_transactions::view::view_model;
use shardlab_runtime::session::Outcome;
use shardlab_testkit::evidence::verdict_on;
use shardlab_testkit::{assert_holds, files, metric, run_headless, run_to_end, scale, violations};

use crate::LABS;

const FAST_HARDWARE: &str = "network latency 100us\ndisk write 10us, sync 10us";

#[test]
fn commit_at_the_end_says_what_it_waits_for() {
    for (options, reason) in [
        ("", "t1's commit is still being written to disk"),
        (", 3 replicas", "t1's commit has not been acknowledged by a leader"),
    ] {
        let scenario = format!(
            "database like postgres, x = 10, y = 20{options}\n\
             at 20s t1: begin\nat 20s t1: write x = 42\nat 20s t1: commit"
        );
        let session = run_to_end(LABS, &format!("{scenario}\nend 20s"));
        let warnings = session.runtime_warnings();
        assert!(warnings.iter().any(|warning| warning.message.ends_with(reason)), "{warnings:?}");
        let view = view_model::database(&session, 0).unwrap();
        assert_eq!(view.pending_commit_description.as_deref(), Some(reason));

        let session = run_to_end(LABS, &format!("{scenario}\nend 21s"));
        assert_eq!(session.runtime_warnings(), []);
        assert_eq!(view_model::database(&session, 0).unwrap().pending_commit_description, None);
    }
}

#[test]
fn verdict_states_its_coverage() {
    let scenario =
        format!("{FAST_HARDWARE}\ndatabase serializable, 20 rows, 4 clients transfer\nend 3s");
    let verdict = verdict_on(LABS, "serializable", &scenario);
    assert_eq!(verdict.outcome(), Outcome::Held, "{}", verdict.reason);
    assert!(format!("{verdict:?}").contains("overlapping windows"), "{verdict:?}");
}

#[test]
fn repeated_steps_are_checked_in_a_window() {
    let repeating = "database like postgres read-committed, x = 10, y = 20\nend 50s\n\
        at 1s t0: read y\nat 1s t0: commit\n\
        every 100ms from 30010ms until 46s t1: write x = 11\n\
        every 100ms from 30020ms until 46s t1: commit\n\
        expect serializable\nexpect commits(t1) = 160\nexpect last-read(t0.y) = 20";
    let session = run_to_end(LABS, repeating);
    assert_holds(&session);
    assert!(view_model::database(&session, 0).unwrap().steps.len() <= 256);

    let lost_update = "at 47s t2: read y\nat 48s t3: write y = 21\nat 48s t3: commit\n\
        at 49s t2: write y = 22\nat 49s t2: commit";
    let session = run_headless(LABS, &format!("{repeating}\n{lost_update}"));
    assert_eq!(session.verdicts().remove(0).outcome(), Outcome::Failed);
}

#[test]
fn window_slides_past_open_transactions() {
    // Across the cut, t0 holds a lock and an old snapshot, and t2 waits for that lock.
    let repeating = "database like postgres repeatable-read, x = 10, y = 20, z = 30\nend 50s\n\
        at 1s t0: write y = 21\nat 2s t2: write y = 22\n\
        every 10ms from 30001ms until 41s t1: write x = 11\n\
        every 500ms from 30495ms until 41s t1: commit\n\
        at 42s t0: read x\nat 42s t0: commit\nat 43s t2: abort\n\
        at 44s t3: read y\nat 44s t3: commit\n\
        expect serializable\nexpect commits(t1) = 22\nexpect commits(t0) = 1\n\
        expect lock-waits(t2) = 1\nexpect last-read(t0.x) = 10\nexpect last-read(t3.y) = 21";
    let session = run_to_end(LABS, repeating);
    assert_holds(&session);
    assert!(view_model::database(&session, 0).unwrap().steps.len() <= 3 * 256);
    let verdict = format!("{:?}", session.verdicts().remove(0));
    assert!(verdict.contains("4 transactions that the window split"), "{verdict}");

    let write_skew = "at 45s t4: read y\nat 45s t5: read z\nat 46s t4: write z = 1\n\
        at 46s t5: write y = 1\nat 47s t4: commit\nat 47s t5: commit";
    let session = run_headless(LABS, &format!("{repeating}\n{write_skew}"));
    assert_eq!(session.verdicts().remove(0).outcome(), Outcome::Failed);
}

#[test]
fn restarted_clients_insert_new_rows() {
    // A sole client has no conflicts, so only a duplicate key could make it retry.
    let scenario = "database serializable, 20 rows, 1 client ycsb d\n\
        at 1s restart c\nend 2s\nexpect retries = 0\nexpect serializable";
    assert_holds(&run_headless(LABS, scenario));
}

#[test]
fn paced_clients_are_not_starved_and_resume_at_once() {
    let paced = "database serializable, 100 rows, 16 clients add\nat 10ms change-rate 1/s";
    let slow = run_headless(LABS, &format!("{paced}\nend 3500ms\nexpect p99 < 500ms"));
    assert_eq!(violations(&slow), Vec::<String>::new());
    let resumed = run_headless(LABS, &format!("{paced}\nat 3300ms change-rate off\nend 3500ms"));
    assert!(metric(&resumed, "commits") > metric(&slow, "commits") + 16);
}

#[test]
#[ignore = "full tier: runs three windows of transactions for each bug"]
fn late_bugs_are_reported_during_the_run() {
    let cases = files::scenarios(&files::root().join("core/labs/transactions/tests/late_bugs"));
    scale::par_map(&cases, |case| {
        let scenario = format!("{}bug {}", case.text, case.name);
        let session = run_headless(LABS, &scenario);
        assert!(metric(&session, "commits") > 3 * 2_048, "{scenario}");
        let verdict = session.verdicts().remove(0);
        assert_eq!(verdict.outcome(), Outcome::Failed, "{scenario}");
        let is_timely = verdict.at.is_some_and(|at| (3_000_000..3_500_000).contains(&at.0));
        assert!(is_timely, "{verdict:?}\n{scenario}");
    });
}
