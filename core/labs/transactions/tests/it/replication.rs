//! Transactions on a replicated database during failover.

use shardlab_lab_transactions::Process;
use shardlab_lab_transactions::fact::{DatabaseFact, StepFact, database};
use shardlab_lab_transactions::history::Fate;
use shardlab_lab_transactions::message::{Came, Row, Trouble};
use shardlab_runtime::session::Session;
use shardlab_testkit::{metric, run_strict, scale};

use crate::LABS;

fn run(text: &str) -> (Session, DatabaseFact) {
    let session = run_strict(LABS, text);
    let fact = session.views::<Process>().find_map(database).expect("a database");
    (session, fact)
}

fn told(fact: &DatabaseFact) -> Vec<String> {
    let of = |step: &StepFact| {
        format!("{}: {} {:?}", fact.sessions[step.session], step.step.text(), step.came)
    };
    fact.steps.iter().map(of).collect()
}

#[test]
fn several_machines_say_what_one_says() {
    let steps = "t1: read x\nt2: write x = x + 1\nt1: write x = 5\nt2: commit\nt1: commit\nt3: read x y\nt3: commit\n";
    let (_, one) = run(&format!("database a: repeatable-read, x = 1, y = 1\n{steps}end 12s\n"));
    let (_, three) =
        run(&format!("database a: repeatable-read, x = 1, y = 1, 3 replicas\n{steps}end 12s\n"));
    assert_eq!(told(&one), told(&three));
    assert!(one.steps.len() >= 7);
}

#[test]
fn a_transaction_that_is_open_when_its_leader_falls_is_no_more() {
    let (_, fact) = run("database a: repeatable-read, x = 1, 3 replicas\n\
         t1: write x = 5\nat 1500ms crash leader\nat 4s t1: commit\nat 5s t2: read x\nend 8s\n");
    assert!(matches!(fact.steps[1].came, Came::Failed(Trouble::Gone)), "{:?}", told(&fact));
    assert!(
        matches!(&fact.steps[2].came, Came::Rows(rows) if rows[0].value == 1),
        "{:?}",
        told(&fact)
    );
    assert_eq!(fact.transactions[0].fate, Fate::Aborted);
}

#[test]
fn money_stays_the_same_whatever_befalls_the_machines() {
    for seed in scale::seeds(4, 1..=12) {
        let deal = ["transfer", "increment", "add", "transfer for update"][seed as usize % 4];
        let total = if seed % 4 == 0 || seed % 4 == 3 { "total = 2000" } else { "total > 2000" };
        let (session, _) = run(&format!(
            "seed {seed}\ndatabase a: serializable, 20 rows = 100, 8 clients {deal}, backoff 1ms..20ms, 3 replicas\n\
             nemesis crash pause cut one-way lose duplicate reorder slow, every 300ms..1s, lasting 50ms..700ms, from 500ms, until 7s\n\
             expect {total}\nexpect commits > 100\nexpect serializable\nexpect recovered\nexpect drift = 0\nend 10s\n"
        ));
        for verdict in session.verdicts() {
            // A mild fault schedule may cause no failover.
            let holds = verdict.holds == Some(true) || verdict.measured == "nothing lost";
            assert!(holds, "seed {seed}: {verdict:?}");
        }
    }
}

/// Crashes the leader at each stage of a commit: request, disk write, replication and response.
#[test]
fn whoever_commits_while_the_leader_falls_learns_what_became_of_it() {
    let mut fates = [0; 2];
    for after in (0..12_000).step_by(250) {
        let (_, fact) = run(&format!(
            "database a: repeatable-read, x = 1, 3 replicas\nat 1s t1: write x = 5\nat 2s t1: commit\n\
             at {}us crash leader\nat 5s t2: read x\nend 8s\n",
            2_000_000 + after
        ));
        let told = told(&fact);
        let seen = fact.steps.iter().find_map(|step| match &step.came {
            Came::Rows(rows) => Some(rows[0].value),
            _ => None,
        });
        let fate = fact.transactions[0].fate;
        assert_eq!(seen, Some(if fate == Fate::Committed { 5 } else { 1 }), "{after} {told:?}");
        assert!(told.iter().any(|step| step.starts_with("t1: commit")), "{after} {told:?}");
        fates[usize::from(fate == Fate::Committed)] += 1;
    }
    assert!(fates.iter().all(|count| *count > 2), "{fates:?}");
}

#[test]
fn a_lost_disk_and_a_dark_room_cost_nothing_that_was_committed() {
    for seed in 1..=8 {
        let (session, _) = run(&format!(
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
fn every_commit_of_a_session_outlives_a_fall() {
    for replicas in [1, 3] {
        for commits in [16, 17, 40] {
            let mut text =
                format!("end 30s\ndatabase a: read-committed, x = 0, {replicas} replicas\n");
            for number in 0..commits {
                let at = 1_000 + number * 200;
                text += &format!("at {at}ms t1: write x = x + 1\nat {}ms t1: commit\n", at + 100);
            }
            text += "at 20s crash n1 n2 n3\nat 21s restart n1 n2 n3\nat 25s t2: begin\nat 26s t2: read x\n";
            let text = if replicas == 1 { text.replace("n1 n2 n3", "n1") } else { text };
            let (session, fact) = run(&format!("{text}expect recovered\n"));
            assert_eq!(session.verdicts()[0].holds, Some(true), "{commits}");
            let last = fact.steps.last().map(|step| step.came.clone());
            let rows = Vec::from([Row { name: "x".into(), value: commits }]);
            assert_eq!(last, Some(Came::Rows(rows)), "{commits} commits on {replicas}");
        }
    }
}

/// The leader is partitioned while a commit is replicating, and the step is retransmitted.
#[test]
fn no_step_is_answered_before_a_majority_has_it() {
    for seed in 1..=30 {
        let (_, fact) = run(&format!(
            "seed {seed}\nend 10s\ndatabase a: read-committed, x = 10, 3 replicas\nnetwork latency 5ms\n\
             at 2s t1: write x = 11\nat 4004ms cut leader | others\nat 4s t1: commit\nat 5s heal\n\
             at 6s t2: read x\n"
        ));
        let told = told(&fact);
        let commit = fact.steps.iter().find(|step| step.step.text() == "commit");
        let came = &commit.unwrap_or_else(|| panic!("{seed} {told:?}")).came;
        let seen = matches!(came, Came::Ended(true)).then_some(11).unwrap_or(10);
        let rows = Vec::from([Row { name: "x".into(), value: seen }]);
        assert!(
            fact.steps.iter().any(|step| step.came == Came::Rows(rows.clone())),
            "{seed} {told:?}"
        );
    }
}

#[test]
fn a_row_that_was_deleted_before_a_fall_has_not_vanished() {
    let (session, _) = run("end 8s\ndatabase a: serializable, x = 1, y = 1\n\
         at 1s t1: remove x\nat 1100ms t1: commit\nat 2s crash n1\nat 2500ms restart n1\n\
         at 4s t2: begin\nat 4100ms t2: read x y\nat 4200ms t2: read all\nat 4300ms t2: commit\nexpect serializable\n");
    let verdicts = session.verdicts();
    assert_eq!(verdicts[0].holds, Some(true), "{verdicts:?}");
}

#[test]
fn a_machine_that_stays_off_costs_no_throughput() {
    let commits = |fault: &str| {
        let (session, _) = run(&format!(
            "seed 2\nend 12s\ndatabase a: read-committed, 10 rows = 100, 30 clients add, backoff 1ms..20ms, 3 replicas\n\
             network latency 5ms\n{fault}expect commits > 1\n"
        ));
        session.verdicts()[0].measured.replace(',', "").parse::<u32>().expect("a number")
    };
    let (all, two) = (commits(""), commits("at 3s crash leader\n"));
    assert!(two * 10 > all * 7, "{two} of {all}");
}

#[test]
fn slow_links_need_a_longer_election() {
    let (_, fact) =
        run("end 20s\ndatabase a: read-committed, x = 1, 3 replicas, election 1s..2s\n\
         network latency 160ms\nat 8s t1: write x = 2\nat 10s t1: commit\n");
    assert_eq!(fact.transactions[0].fate, Fate::Committed);
}

#[test]
fn what_a_session_writes_beside_clients_is_no_drift() {
    for replicas in [1, 3] {
        let (session, _) = run(&format!(
            "end 6s\ndatabase a: read-committed, x = 1000, y = 1000, z = 1000, 30 clients add, {replicas} replicas\n\
             network latency 10ms\nat 3s t1: write x = x + 500\nat 3100ms t1: commit\nexpect drift = 0\n"
        ));
        let verdicts = session.verdicts();
        assert_eq!(verdicts[0].holds, Some(true), "{verdicts:?}");
    }
}

/// The old leader's clock is slow, so it keeps serving after the majority has elected another.
#[test]
fn what_a_deposed_leader_answers_is_in_the_history() {
    let (session, fact) =
        run("end 12s\ndatabase a: serializable, x = 1, 3 replicas, election 1s..1400ms\n\
         at 3s t1: read x\nat 3100ms clock leader drift -50%\nat 4s cut n2 | n1 n3\n\
         at 5600ms t1: write x = 2\nat 5650ms t2: read x\nat 7s heal\nat 9s t1: commit\n");
    let events = session.events(0, 100_000);
    let opened =
        events.iter().rfind(|event| event.text.contains("is open with")).expect("it opens");
    assert_eq!(fact.steps.len(), 4, "{:?}", told(&fact));
    assert!(opened.at > fact.steps[0].at && opened.at < fact.steps[1].at, "{opened:?}");
    assert_eq!((&fact.steps[1].came, fact.steps[1].transaction), (&Came::Changed(1), Some(0)));
    assert_eq!(fact.steps[2].read, [(0, 0)]);
    assert!(fact.transactions.iter().all(|it| it.fate == Fate::Aborted));
}

/// A single client has no conflicts, so only a timeout aborts a transaction.
#[test]
fn a_commit_without_an_answer_is_unknown_and_no_abort() {
    let mut unknown = 0;
    for at in 100..112 {
        let (session, _) = run(&format!(
            "end 1200ms\nnetwork latency 2ms\ndatabase a: 1 rows, 1 clients add\nat {at}ms crash n1\n"
        ));
        assert_eq!(metric(&session, "aborts") + metric(&session, "unknown-commits"), 1, "{at}");
        unknown += metric(&session, "unknown-commits");
    }
    assert!((2..11).contains(&unknown), "{unknown}");
}

#[test]
fn wiping_all_disks_is_a_loss() {
    let verdict = |wiped: &str| {
        let (session, _) = run(&format!(
            "end 6s\ndatabase a: x = 1, 3 replicas\nat 2s crash n1 n2 n3\nat 2100ms wipe {wiped}\nat 3s restart n1 n2 n3\nexpect recovered\n"
        ));
        session.verdicts().remove(0)
    };
    let all = verdict("n1 n2 n3");
    assert_eq!((all.holds, all.measured.as_str()), (Some(false), "lost: x"));
    assert!(format!("{:?}", verdict("n1 n2")).contains("has not opened again"));
    assert_eq!(verdict("n1").holds, Some(true));
}

#[test]
fn a_bank_keeps_its_total_under_the_full_nemesis() {
    let seeds = scale::seeds(7, 0..=6);
    let (mut commits, mut broken) = (0, Vec::new());
    for &seed in &seeds {
        let rules = [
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
             database a: {rules}, timestamps hybrid, 100 rows = 100, 50 clients transfer, backoff 20ms..200ms, 3 replicas\n\
             nemesis crash blackout pause wipe cut one-way lose duplicate reorder slow skew jump corrupt tear full lie double, \
             every 100ms..400ms, lasting 50ms..600ms, from 500ms, until 3s\n\
             expect total = 10000\nexpect drift = 0\nexpect serializable\nexpect recovered\n"
        );
        let mut session = Session::open(LABS, &text);
        assert_eq!(session.diagnostics(), []);
        while !session.compute(100_000) {}
        commits += metric(&session, "commits") as usize;
        // A mild fault schedule may never take the database down.
        let wrong = session
            .verdicts()
            .into_iter()
            .filter(|it| it.holds != Some(true) && it.measured != "nothing lost");
        broken.extend(wrong.map(|it| format!("seed {seed}: {it:?}")));
    }
    println!("{commits} commits");
    assert!(broken.is_empty() && commits > 50 * seeds.len(), "{}", broken.join("\n"));
}
