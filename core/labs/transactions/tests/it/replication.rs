//! Transactions on a replicated database during failover.
//!
//! In the scenarios, `t1: ...` is one step of a scripted session, and `nemesis` injects the listed
//! faults at random. `total` is the sum of all committed rows, and `drift` is its difference from
//! the expected sum, which reveals lost updates. `expect recovered` checks that committed rows
//! survive an outage. If there was none, its verdict does not count as passed, but its `measured`
//! text is still "nothing lost".
//!
//! `20 rows = 100` creates 20 rows of value 100. Clients run one of three workloads: `transfer`
//! moves an amount between two rows, `increment` reads a row and writes it back plus one, and `add`
//! increments in a single statement. Among the faults, `lose` drops messages, `slow` delays them
//! and `one-way` partitions in one direction. The Rust type `Session` is a whole simulation run.

use shardlab_lab_transactions::Process;
use shardlab_lab_transactions::check::history::TransactionStatus;
use shardlab_lab_transactions::system::message::{NamedRow, StepError, StepResult};
use shardlab_lab_transactions::view::inspect::{
    DatabaseView, SessionStepView, VersionPosition, database,
};
use shardlab_runtime::session::Session;
use shardlab_testkit::{metric, run_strict, scale};

use crate::LABS;

/// A session at its end, and the view of its database.
struct FinishedRun {
    session: Session,
    db: DatabaseView,
}

fn run(text: &str) -> FinishedRun {
    let session = run_strict(LABS, text);
    let db = session.lab_views::<Process>().find_map(database).expect("a database");
    FinishedRun { session, db }
}

fn transcript(db: &DatabaseView) -> Vec<String> {
    let format_step = |step: &SessionStepView| {
        format!("{}: {} {:?}", db.sessions[step.session], step.step.text(), step.result)
    };
    db.steps.iter().map(format_step).collect()
}

#[test]
fn replicated_database_matches_single_node() {
    let steps = "t1: read x\nt2: write x = x + 1\nt1: write x = 5\nt2: commit\nt1: commit\nt3: read x y\nt3: commit\n";
    let FinishedRun { db: single_node, .. } =
        run(&format!("database a: repeatable-read, x = 1, y = 1\n{steps}end 12s\n"));
    let FinishedRun { db: replicated, .. } =
        run(&format!("database a: repeatable-read, x = 1, y = 1, 3 replicas\n{steps}end 12s\n"));
    assert_eq!(transcript(&single_node), transcript(&replicated));
    assert!(single_node.steps.len() >= 7);
}

#[test]
fn leader_crash_aborts_open_transactions() {
    let FinishedRun { db, .. } = run("database a: repeatable-read, x = 1, 3 replicas\n\
         t1: write x = 5\nat 1500ms crash leader\nat 4s t1: commit\nat 5s t2: read x\nend 8s\n");
    assert!(
        matches!(db.steps[1].result, StepResult::Failed(StepError::ConnectionLost)),
        "{:?}",
        transcript(&db)
    );
    assert!(
        matches!(&db.steps[2].result, StepResult::Rows(rows) if rows[0].value == 1),
        "{:?}",
        transcript(&db)
    );
    assert_eq!(db.transactions[0].status, TransactionStatus::Aborted);
}

#[test]
fn workloads_stay_serializable_and_durable_under_faults() {
    for seed in scale::seeds(/* quick run */ 4, /* full run */ 1..=12) {
        let txn_kind = ["transfer", "increment", "add", "transfer for update"][seed as usize % 4];
        let expected_total =
            if txn_kind.starts_with("transfer") { "total = 2000" } else { "total > 2000" };
        let FinishedRun { session, .. } = run(&format!(
            "seed {seed}\ndatabase a: serializable, 20 rows = 100, 8 clients {txn_kind}, backoff 1ms..20ms, 3 replicas\n\
             nemesis crash pause partition one-way lose duplicate reorder slow, every 300ms..1s, lasting 50ms..700ms, from 500ms, until 7s\n\
             expect {expected_total}\nexpect commits > 100\nexpect serializable\nexpect recovered\nexpect drift = 0\nend 10s\n"
        ));
        for verdict in session.verdicts() {
            // Without a failover, `expect recovered` is untested rather than true; accept that.
            let holds = verdict.holds == Some(true) || verdict.measured.starts_with("nothing lost");
            assert!(holds, "seed {seed}: {verdict:?}");
        }
    }
}

/// Crashes the leader at each stage of a commit: request, disk write, replication and response.
#[test]
fn commit_outcome_is_reported_after_leader_crash() {
    let (mut committed_runs, mut uncommitted_runs) = (0, 0);
    for crash_delay_micros in (0..12_000).step_by(250) {
        let FinishedRun { db, .. } = run(&format!(
            "database a: repeatable-read, x = 1, 3 replicas\nat 1s t1: write x = 5\nat 2s t1: commit\n\
             at {}us crash leader\nat 5s t2: read x\nend 8s\n",
            2_000_000 + crash_delay_micros
        ));
        let lines = transcript(&db);
        let read_value = db.steps.iter().find_map(|step| match &step.result {
            StepResult::Rows(rows) => Some(rows[0].value),
            _ => None,
        });
        let status = db.transactions[0].status;
        assert_eq!(
            read_value,
            Some(if status == TransactionStatus::Committed { 5 } else { 1 }),
            "{crash_delay_micros} {lines:?}"
        );
        assert!(
            lines.iter().any(|step| step.starts_with("t1: commit")),
            "{crash_delay_micros} {lines:?}"
        );
        if status == TransactionStatus::Committed {
            committed_runs += 1;
        } else {
            uncommitted_runs += 1;
        }
    }
    assert!(committed_runs > 2 && uncommitted_runs > 2, "{committed_runs}, {uncommitted_runs}");
}

#[test]
fn commits_survive_disk_wipe_and_full_outage() {
    for seed in 1..=8 {
        let FinishedRun { session, .. } = run(&format!(
            "seed {seed}\ndatabase a: serializable, 20 rows = 100, 8 clients transfer, backoff 1ms..20ms, 3 replicas\n\
             at 1s wipe leader\nat 1200ms restart n1 n2 n3\nat 4s crash n1 n2 n3\nat 5s restart n1 n2 n3\n\
             expect total = 2000\nexpect commits > 100\nexpect serializable\nexpect recovered\nexpect drift = 0\nend 9s\n"
        ));
        for verdict in session.verdicts() {
            assert_eq!(verdict.holds, Some(true), "seed {seed}: {verdict:?}");
        }
    }
}

/// Uses enough commits for the earliest transactions to be garbage-collected.
#[test]
fn scripted_commits_survive_a_crash() {
    for replicas in [1, 3] {
        for commits in [16, 17, 40] {
            let mut text =
                format!("end 30s\ndatabase a: read-committed, x = 0, {replicas} replicas\n");
            for commit_index in 0..commits {
                let write_time_ms = 1_000 + commit_index * 200;
                text += &format!(
                    "at {write_time_ms}ms t1: write x = x + 1\nat {}ms t1: commit\n",
                    write_time_ms + 100
                );
            }
            text += "at 20s crash n1 n2 n3\nat 21s restart n1 n2 n3\nat 25s t2: begin\nat 26s t2: read x\n";
            let text = if replicas == 1 { text.replace("n1 n2 n3", "n1") } else { text };
            let FinishedRun { session, db } = run(&format!("{text}expect recovered\n"));
            assert_eq!(session.verdicts()[0].holds, Some(true), "{commits}");
            let last = db.steps.last().map(|step| step.result.clone());
            let rows = Vec::from([NamedRow { name: "x".into(), value: commits }]);
            assert_eq!(last, Some(StepResult::Rows(rows)), "{commits} commits on {replicas}");
        }
    }
}

/// The leader is partitioned while a commit is replicating, and the client resends the commit.
#[test]
fn commit_outcome_matches_later_read_after_leader_partition() {
    for seed in 1..=30 {
        let FinishedRun { db, .. } = run(&format!(
            "seed {seed}\nend 10s\ndatabase a: read-committed, x = 10, 3 replicas\nnetwork latency 5ms\n\
             at 2s t1: write x = 11\nat 4004ms partition leader | others\nat 4s t1: commit\nat 5s heal\n\
             at 6s t2: read x\n"
        ));
        let lines = transcript(&db);
        let commit = db.steps.iter().find(|step| step.step.text() == "commit");
        let result = &commit.unwrap_or_else(|| panic!("{seed} {lines:?}")).result;
        let expected_value =
            matches!(result, StepResult::Ended { committed: true }).then_some(11).unwrap_or(10);
        let rows = Vec::from([NamedRow { name: "x".into(), value: expected_value }]);
        assert!(
            db.steps.iter().any(|step| step.result == StepResult::Rows(rows.clone())),
            "{seed} {lines:?}"
        );
    }
}

#[test]
fn delete_before_crash_is_not_an_anomaly() {
    let FinishedRun { session, .. } = run("end 8s\ndatabase a: serializable, x = 1, y = 1\n\
         at 1s t1: remove x\nat 1100ms t1: commit\nat 2s crash n1\nat 2500ms restart n1\n\
         at 4s t2: begin\nat 4100ms t2: read x y\nat 4200ms t2: read all\nat 4300ms t2: commit\nexpect serializable\n");
    let verdicts = session.verdicts();
    assert_eq!(verdicts[0].holds, Some(true), "{verdicts:?}");
}

#[test]
fn throughput_stays_above_70_percent_with_one_replica_down() {
    let commits = |fault: &str| {
        let FinishedRun { session, .. } = run(&format!(
            "seed 2\nend 12s\ndatabase a: read-committed, 10 rows = 100, 30 clients add, backoff 1ms..20ms, 3 replicas\n\
             network latency 5ms\n{fault}expect commits > 1\n"
        ));
        session.verdicts()[0].measured.replace(',', "").parse::<u32>().expect("a number")
    };
    let (baseline_commits, degraded_commits) = (commits(""), commits("at 3s crash leader\n"));
    assert!(
        degraded_commits * 10 > baseline_commits * 7,
        "{degraded_commits} of {baseline_commits}"
    );
}

#[test]
fn longer_election_timeout_tolerates_slow_links() {
    let FinishedRun { db, .. } =
        run("end 20s\ndatabase a: read-committed, x = 1, 3 replicas, election 1s..2s\n\
         network latency 160ms\nat 8s t1: write x = 2\nat 10s t1: commit\n");
    assert_eq!(db.transactions[0].status, TransactionStatus::Committed);
}

#[test]
fn scripted_writes_do_not_count_as_drift() {
    for replicas in [1, 3] {
        let FinishedRun { session, .. } = run(&format!(
            "end 6s\ndatabase a: read-committed, x = 1000, y = 1000, z = 1000, 30 clients add, {replicas} replicas\n\
             network latency 10ms\nat 3s t1: write x = x + 500\nat 3100ms t1: commit\nexpect drift = 0\n"
        ));
        let verdicts = session.verdicts();
        assert_eq!(verdicts[0].holds, Some(true), "{verdicts:?}");
    }
}

/// The old leader, n2, has a slow clock, so it keeps serving after another has been elected.
/// (`clock … drift` sets a clock's rate; it is unrelated to the `drift` metric.)
#[test]
fn history_includes_deposed_leader_responses() {
    let FinishedRun { session, db } =
        run("end 12s\ndatabase a: serializable, x = 1, 3 replicas, election 1s..1400ms\n\
         at 3s t1: read x\nat 3100ms clock leader drift -50%\nat 4s partition n2 | n1 n3\n\
         at 5600ms t1: write x = 2\nat 5650ms t2: read x\nat 7s heal\nat 9s t1: commit\n");
    let events = session.events(/* from */ 0, /* count */ 100_000);
    // Only a leader runs the database, so the last opening marks the new leader's takeover.
    let opened = events
        .iter()
        .rfind(|event| event.text.contains("opens the database"))
        .expect("the new leader should open the database");
    assert_eq!(db.steps.len(), 4, "{:?}", transcript(&db));
    assert!(opened.at > db.steps[0].at && opened.at < db.steps[1].at, "{opened:?}");
    // The old leader answers both `t1`'s write, as part of transaction 0, and `t2`'s read.
    assert_eq!(
        (&db.steps[1].result, db.steps[1].transaction),
        (&StepResult::RowsAffected(1), Some(0))
    );
    let initial_version_of_x = VersionPosition { row: 0, version: 0 };
    assert_eq!(db.steps[2].reads, [initial_version_of_x]);
    assert!(db.transactions.iter().all(|txn| txn.status == TransactionStatus::Aborted));
}

/// A single client has no conflicts, so only the transaction that the crash interrupts can fail. It
/// is unknown if the client had sent its commit, and aborted otherwise.
#[test]
fn transaction_interrupted_by_crash_counts_as_either_aborted_or_unknown() {
    let mut unknown = 0;
    for crash_time_ms in 100..112 {
        let FinishedRun { session, .. } = run(&format!(
            "end 1200ms\nnetwork latency 2ms\ndatabase a: 1 rows, 1 clients add\nat {crash_time_ms}ms crash n1\n"
        ));
        assert_eq!(
            metric(&session, "aborts") + metric(&session, "unknown-commits"),
            1,
            "{crash_time_ms}"
        );
        unknown += metric(&session, "unknown-commits");
    }
    // Each outcome occurs at two or more of the twelve crash times.
    assert!((2..11).contains(&unknown), "{unknown}");
}

#[test]
fn wiping_all_disks_violates_durability() {
    let verdict = |wiped: &str| {
        let FinishedRun { session, .. } = run(&format!(
            "end 6s\ndatabase a: x = 1, 3 replicas\nat 1s t1: write x = 2\nat 1s t1: commit\n\
             at 2s crash n1 n2 n3\nat 2100ms wipe {wiped}\nat 3s restart n1 n2 n3\nexpect recovered\n"
        ));
        session.verdicts().remove(0)
    };
    let all_wiped = verdict("n1 n2 n3");
    assert_eq!((all_wiped.holds, all_wiped.measured.as_str()), (Some(false), "lost: x"));
    assert!(format!("{:?}", verdict("n1 n2")).contains("has not recovered"));
    assert_eq!(verdict("n1").holds, Some(true));
}

/// `like` selects the database to model. `blackout` crashes all nodes, `skew` and `jump` shift
/// clocks, `tear` tears in-flight writes, `full` fills a disk, `lie` makes a disk acknowledge
/// writes early, and `replay` delivers a late duplicate of a message.
#[test]
fn transfers_preserve_total_under_all_fault_kinds() {
    let seeds = scale::seeds(/* quick run */ 7, /* full run */ 0..=6);
    let (mut commits, mut violations) = (0, Vec::new());
    for &seed in &seeds {
        let options = [
            "serializable",
            "repeatable-read",
            "like locking",
            "like locking, deadlocks wound-wait",
            "like locking, deadlocks wait-die",
            "like foundationdb",
            "like cockroachdb",
        ][seed as usize % 7];
        let text = format!(
            "seed {seed}\nend 4s\nnetwork latency 8ms\n\
             database a: {options}, timestamps hybrid, 100 rows = 100, 50 clients transfer, backoff 20ms..200ms, 3 replicas\n\
             nemesis crash blackout pause wipe partition one-way lose duplicate reorder slow skew jump corrupt tear full lie replay, \
             every 100ms..400ms, lasting 50ms..600ms, from 500ms, until 3s\n\
             expect total = 10000\nexpect drift = 0\nexpect serializable\nexpect recovered\n"
        );
        let mut session = Session::open(LABS, &text);
        assert_eq!(session.diagnostics(), []);
        while !session.compute(/* max_events */ 100_000) {}
        commits += metric(&session, "commits") as usize;
        // Without an outage, `expect recovered` is untested rather than true; accept that.
        let failed = session.verdicts().into_iter().filter(|verdict| {
            verdict.holds != Some(true) && !verdict.measured.starts_with("nothing lost")
        });
        violations.extend(failed.map(|verdict| format!("seed {seed}: {verdict:?}")));
    }
    println!("{commits} commits");
    assert!(violations.is_empty() && commits > 50 * seeds.len(), "{}", violations.join("\n"));
}

#[test]
fn clients_that_time_out_together_find_the_new_leader() {
    let scenario = "seed 2\ndatabase read-committed, 100 rows, 3 clients add, 3 replicas\n\
         at 1s crash leader\nend 8s\nexpect commits > 1000";
    shardlab_testkit::assert_holds(&run_strict(LABS, scenario));
}
