//! SQL transactions stay atomic despite gateway crashes and statement timeouts.
//!
//! Each `run "..."` is one *request*; an error skips its remaining statements. A *block* is the
//! statements from BEGIN to COMMIT or ROLLBACK. They fail with `TRANSACTION_LOST` once the
//! connection on which the block began has broken.

use std::fmt::Write as _;

use shardlab_base::Rng;
use shardlab_lab_sql::system::clients::TRANSACTION_LOST;
use shardlab_lab_sql::system::event::StatementResult;
use shardlab_runtime::session::Session;
use shardlab_sql::Dialect;
use shardlab_testkit::scale;

use crate::LABS;
use crate::cluster::completed_statements;

const ACCOUNTS: &str = "create table a (id int primary key, v int) shard by range (id) at (2, 3, 4); \
    insert into a values (1, 100), (2, 100), (3, 100), (4, 100)";
const DEBIT: &str = "update a set v = v - 30 where id = 1";
const CREDIT: &str = "update a set v = v + 30 where id = 2";
const UNCHANGED: &str = "100 100 100 100";
const TRANSFERRED: &str = "70 130 100 100";
const TIMEOUT: &str = "timeout";
const UNKNOWN: &str = "unknown";
const ABORTED: &str =
    "current transaction is aborted, commands ignored until end of transaction block";

/// Locks account 1 from 1 s to 5 s. While a client's statement waits for that lock, the client's
/// later requests queue behind it. Outside a block, they time out after 1 s.
const HOLD_LOCK: &str = r#"at 1s ann: run "begin; select v from a where id = 1 for update"
    at 5s ann: run "commit""#;

/// Makes a credit between 1 s and 4 s time out.
const ISOLATE_N2: &str = "at 1s partition n2 | gateway\nat 5s heal";

/// A finished run over four accounts, one per shard: account 1 is on node `n1`, and so on.
struct Bank {
    scenario: String,
    session: Session,
}

impl Bank {
    fn run(events: &str) -> Self {
        let scenario = format!(
            r#"sql 4 shards
            at 100ms admin: run "{ACCOUNTS}"
            {events}
            at 20s auditor: run "select v from a order by id"
            end 21s
            expect correct-results"#
        );
        // An indented line would continue the previous one.
        let scenario = scenario.lines().map(str::trim).collect::<Vec<_>>().join("\n");
        let mut session = Session::open(LABS, &scenario);
        let errors: Vec<_> =
            session.diagnostics().into_iter().filter(|diagnostic| !diagnostic.is_warning).collect();
        assert_eq!(errors, [], "{scenario}");
        while !session.compute(/* max_events */ 10_000) {}
        session.seek(session.end());
        Self { scenario, session }
    }

    /// The results of a client's statements, in order of completion.
    fn results(&self, client: &str) -> Vec<String> {
        let statements = completed_statements(&self.session);
        let client_statements =
            statements.iter().filter(|statement| &*statement.outcome.client == client);
        client_statements
            .map(|statement| match &statement.outcome.result {
                StatementResult::Done(reply) if reply.columns.is_empty() => {
                    reply.command_tag.clone()
                }
                StatementResult::Done(reply) => {
                    let values = reply.rows.iter().map(|row| row[0].to_text(Dialect::Postgres));
                    values.collect::<Vec<_>>().join(" ")
                }
                StatementResult::Error(error) => error.message.clone(),
                StatementResult::TimedOut(_) => TIMEOUT.into(),
                StatementResult::Unknown(_) => UNKNOWN.into(),
                other => format!("{other:?}"),
            })
            .collect()
    }

    fn balances(&self) -> String {
        self.results("auditor").concat()
    }

    /// Asserts the final balances, the results of Bob's statements and the checker's verdict.
    #[track_caller]
    fn assert(&self, balances: &str, bob_results: &[&str]) {
        assert_eq!(self.balances(), balances, "{}", self.scenario);
        assert_eq!(self.results("bob"), bob_results, "{}", self.scenario);
        let verdict = &self.session.verdicts()[0];
        assert_eq!(verdict.holds, Some(true), "{}\n{}", self.scenario, verdict.measured);
    }
}

#[test]
fn transaction_ids_are_not_reused_after_restarts() {
    // If Bob's transaction reused one of Ann's IDs, shards would take her uncommitted write for
    // his.
    for restarts in 1..=3 {
        let mut events = String::new();
        for n in 2..2 + restarts {
            let _ = writeln!(
                events,
                r#"at {n}s ann: run "rollback; begin; update a set v = 666 where id = 1"
                at {n}.5s crash gateway
                at {n}.6s restart gateway"#
            );
        }
        events += r#"at 5s bob: run "begin; update a set v = 101 where id = 1; commit""#;
        Bank::run(&events).assert("101 100 100 100", &["BEGIN", "UPDATE 1", "COMMIT"]);
    }
}

#[test]
fn transaction_ids_are_not_reused_if_the_first_write_never_reached_the_disk() {
    Bank::run(
        r#"at 1s disk sync 100ms
        at 2s ann: run "begin"
        at 2001ms ann: run "update a set v = 666 where id = 1"
        at 2090ms crash gateway
        at 3s restart gateway
        at 4s bob: run "begin; update a set v = 101 where id = 1; commit""#,
    )
    .assert("101 100 100 100", &["BEGIN", "UPDATE 1", "COMMIT"]);
}

#[test]
fn the_rest_of_a_transaction_fails_after_a_restart() {
    for second_restart in ["", "at 4.2s crash gateway\nat 4.4s restart gateway"] {
        Bank::run(&format!(
            r#"at 2s bob: run "begin; {DEBIT}"
            at 3s crash gateway
            at 4s restart gateway
            {second_restart}
            at 5s bob: run "{CREDIT}; commit""#
        ))
        .assert(UNCHANGED, &["BEGIN", "UPDATE 1", TRANSACTION_LOST]);
    }
}

#[test]
fn a_lost_transaction_fails_until_its_block_ends_and_can_then_be_retried() {
    let lost = TRANSACTION_LOST;
    for (end, result) in
        [("commit", lost), ("prepare transaction 'p'", lost), ("rollback", "ROLLBACK")]
    {
        let failed = ["BEGIN", "UPDATE 1", "SAVEPOINT", lost, lost, result];
        Bank::run(&format!(
            r#"at 2s bob: run "begin; {DEBIT}; savepoint s"
            at 3s crash gateway
            at 4s restart gateway
            at 5s bob: run "rollback to s"
            at 6s bob: run "{CREDIT}"
            at 7s bob: run "{end}"
            at 8s bob: run "begin; {DEBIT}; {CREDIT}; commit""#
        ))
        .assert(TRANSFERRED, &[&failed[..], &["BEGIN", "UPDATE 1", "UPDATE 1", "COMMIT"]].concat());
    }
}

#[test]
fn a_transaction_begun_while_the_gateway_is_down_fails() {
    Bank::run(&format!(
        r#"at 2s crash gateway
        at 3s bob: run "begin; {DEBIT}"
        at 4.5s restart gateway
        at 5s bob: run "{CREDIT}; commit""#
    ))
    .assert(UNCHANGED, &[TIMEOUT, TRANSACTION_LOST]);
}

#[test]
fn a_block_ended_while_the_gateway_is_down_leaves_the_session_usable() {
    Bank::run(&format!(
        r#"at 1s bob: run "begin; {DEBIT}"
        at 2s crash gateway
        at 3s bob: run "{CREDIT}; commit"
        at 4s restart gateway
        at 5s bob: run "select sum(v) from a""#
    ))
    .assert(UNCHANGED, &["BEGIN", "UPDATE 1", TRANSACTION_LOST, "400"]);
}

#[test]
fn a_wiped_gateway_does_not_acknowledge_a_lost_commit() {
    let bank = Bank::run(&format!(
        r#"at 2s bob: run "begin; {DEBIT}"
        at 3s wipe gateway
        at 4s restart gateway
        at 5s bob: run "commit""#
    ));
    assert_eq!(bank.results("bob"), ["BEGIN", "UPDATE 1", TRANSACTION_LOST]);
}

#[test]
fn a_timeout_aborts_the_transaction() {
    Bank::run(&format!(
        r#"{ISOLATE_N2}
        at 2s bob: run "begin; {DEBIT}"
        at 3s bob: run "{CREDIT}"
        at 6s bob: run "select 1"
        at 7s bob: run "commit""#
    ))
    .assert(UNCHANGED, &["BEGIN", "UPDATE 1", TIMEOUT, ABORTED, "ROLLBACK"]);
}

#[test]
fn a_commit_or_rollback_waits_behind_a_blocked_statement() {
    for (end, balances) in [("COMMIT", TRANSFERRED), ("ROLLBACK", UNCHANGED)] {
        Bank::run(&format!(
            r#"{HOLD_LOCK}
            at 2s bob: run "begin; {DEBIT}"
            at 3s bob: run "{CREDIT}; {end}"
            at 6s bob: run "begin; select sum(v) from a; commit""#
        ))
        .assert(balances, &["BEGIN", "UPDATE 1", "UPDATE 1", end, "BEGIN", "400", "COMMIT"]);
    }
}

#[test]
fn a_begin_that_times_out_fails_its_own_block_only() {
    Bank::run(&format!(
        r#"{HOLD_LOCK}
        at 2s bob: run "begin; {DEBIT}; {CREDIT}; commit"
        at 3s bob: run "begin"
        at 3.5s bob: run "{DEBIT}"
        at 6s bob: run "{CREDIT}; commit""#
    ))
    .assert(
        TRANSFERRED,
        &["BEGIN", "UPDATE 1", "UPDATE 1", "COMMIT", TIMEOUT, TRANSACTION_LOST, TRANSACTION_LOST],
    );
}

#[test]
fn a_savepoint_recovers_from_a_timeout() {
    Bank::run(&format!(
        r#"{ISOLATE_N2}
        at 2s bob: run "begin; {DEBIT}; savepoint s"
        at 3s bob: run "{CREDIT}"
        at 6s bob: run "rollback to s; {CREDIT}; commit""#
    ))
    .assert(
        TRANSFERRED,
        &["BEGIN", "UPDATE 1", "SAVEPOINT", TIMEOUT, "ROLLBACK", "UPDATE 1", "COMMIT"],
    );
}

#[test]
fn a_block_resumed_from_a_savepoint_is_lost_in_a_restart() {
    let bank = Bank::run(&format!(
        r#"at 1s bob: run "begin; {DEBIT}; savepoint s; select 1 / 0; commit"
        at 2s bob: run "rollback to s"
        at 3s crash gateway
        at 4s restart gateway
        at 5s bob: run "{CREDIT}; commit""#
    ));
    assert_eq!(bank.balances(), UNCHANGED);
}

#[test]
fn only_a_durable_commit_record_decides_an_abandoned_transaction() {
    // The credit comes first, so n2 holds the record. Preparing takes until after 5.2 s.
    for (crash, balances) in [("at 5100ms", UNCHANGED), ("when n2 commit-recorded", TRANSFERRED)] {
        Bank::run(&format!(
            r#"at 2s disk n1 n2 sync 200ms
            at 3s bob: run "begin; {CREDIT}; {DEBIT}"
            at 5s bob: run "commit"
            {crash} crash gateway n2
            at 7s restart gateway n2"#
        ))
        .assert(balances, &["BEGIN", "UPDATE 1", "UPDATE 1", UNKNOWN]);
    }
}

/// Three clients send bank transfers, split randomly into requests, as the gateway keeps crashing.
fn random_transfers(seed: u64) -> String {
    let mut rng = Rng::derive(seed, /* stream */ 0);
    let sync_ms = rng.between(1, 40);
    let mut events = format!("seed {seed}\nnetwork latency 1ms..9ms\ndisk sync {sync_ms}ms\n");
    for client in ["ann", "bob", "cyd"] {
        let mut time_ms = 1_000;
        while time_ms < 12_000 {
            let amount = rng.between(1, 50);
            let [debit, credit] = ['-', '+'].map(|sign| {
                format!("update a set v = v {sign} {amount} where id = {}", 1 + rng.below(4))
            });
            let statements = ["rollback; begin", &debit, &credit, "commit"];
            for request in statements.chunks(1 + rng.below(4) as usize) {
                let _ =
                    writeln!(events, r#"at {time_ms}ms {client}: run "{}""#, request.join("; "));
                let longest_pause = if rng.below(8) == 0 { 2_000 } else { 300 };
                time_ms += rng.between(1, longest_pause);
            }
        }
    }
    let mut time_ms = 1_000;
    while time_ms < 10_000 {
        time_ms += rng.between(10, 4_000);
        let _ = writeln!(events, "at {time_ms}ms crash gateway");
        time_ms += rng.between(1, 300);
        let _ = writeln!(events, "at {time_ms}ms restart gateway");
    }
    events
}

#[test]
fn random_transfers_preserve_the_total_across_gateway_crashes() {
    // A quick test run uses 8 of these seeds, and a full run all of them.
    for seed in scale::seeds(8, 1..=24) {
        let bank = Bank::run(&random_transfers(seed));
        let balances = bank.balances();
        let total: i64 =
            balances.split(' ').map(|balance| balance.parse::<i64>().expect("a balance")).sum();
        assert_eq!(total, 400, "{}", bank.scenario);
        assert_ne!(balances, UNCHANGED, "no transfer committed:\n{}", bank.scenario);
    }
}

#[test]
fn commit_does_not_overtake_statements_buffered_during_a_pause() {
    let bank = Bank::run(&format!(
        r#"at 1s ann: run "begin; {DEBIT}"
        at 3.8s pause gateway
        at 3.9s ann: run "{CREDIT}"
        at 4s resume gateway
        at 4s ann: run "commit""#
    ));
    assert_eq!(bank.balances(), TRANSFERRED);
}

#[test]
fn a_rejected_begin_does_not_hide_the_block_that_a_savepoint_resumes() {
    // The division fails the block and skips its COMMIT, so the second BEGIN is rejected too. The
    // first block is thus still open at the crash, and the credit must not commit on its own.
    let bank = Bank::run(&format!(
        r#"at 1s ann: run "begin; {DEBIT}; savepoint s; select 1/0; commit"
        at 2s ann: run "begin; select 1; commit"
        at 3s ann: run "rollback to s"
        at 4s crash gateway
        at 5s restart gateway
        at 6s ann: run "{CREDIT}; commit""#
    ));
    assert_eq!(bank.balances(), UNCHANGED);
}

#[test]
fn many_lock_waiters_do_not_block_the_lock_holder() {
    let mut events = HOLD_LOCK.to_owned();
    for client in 0..64 {
        let time_ms = 2000 + 10 * client;
        write!(events, "\nat {time_ms}ms p{client}: run \"begin; {DEBIT}; {CREDIT}; commit\"")
            .unwrap();
    }
    // All 64 transfers of 30 commit.
    assert_eq!(Bank::run(&events).balances(), "-1820 2020 100 100");
}
