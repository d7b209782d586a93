//! Compares our isolation engine, an in-memory model of transactions over integer keys and values,
//! with PostgreSQL on random interleavings of sessions.
//!
//! A *trial* runs one interleaving on both engines, with one transaction per session.
//! `rng.bernoulli` takes a probability in parts per million.

use std::time::Duration;

use harness::postgres::{Client, Server, normalize_response};
use shardlab::base::Rng;
use shardlab::isolation::{
    Assignment, Engine, Filter, IsolationLevel, KeySet, KeyValue, ResumedStatement, SavepointOp,
    Statement, StatementOutput, StatementStatus, TransactionId, TxnError, WaitPolicy,
};
use shardlab_testkit::scale;

const INITIAL_ROWS: [KeyValue; 3] =
    [KeyValue::new(1, 10), KeyValue::new(2, 20), KeyValue::new(3, 30)];

fn condition(filter: Filter) -> String {
    match filter {
        Filter::All => String::from("true"),
        Filter::Key(key) => format!("id = {key}"),
        Filter::Range { first, count } => format!("id >= {first} and id < {first} + {count}"),
        Filter::Keys(key_set) => {
            // A `KeySet` is a bit set of the keys below 64.
            let keys: Vec<String> =
                (0..64).filter(|key| key_set.contains(*key)).map(|key| key.to_string()).collect();
            format!("id in ({})", keys.join(", "))
        }
        Filter::ValueEquals(value) => format!("value = {value}"),
        Filter::MultipleOf(divisor) => format!("value % {divisor} = 0"),
    }
}

fn sql(statement: Statement) -> String {
    let select_prefix = "select id || '=' || value from test where";
    match statement {
        Statement::Read(filter) => format!("{select_prefix} {};", condition(filter)),
        Statement::Lock(filter, wait_policy) => {
            let wait_policy = match wait_policy {
                WaitPolicy::Wait => "",
                WaitPolicy::NoWait => " nowait",
                WaitPolicy::Skip => " skip locked",
            };
            format!("{select_prefix} {} for update{wait_policy};", condition(filter))
        }
        Statement::Update(filter, change) => {
            let value = match change {
                Assignment::To(value) => value.to_string(),
                Assignment::By(delta) => format!("value + {delta}"),
            };
            format!("update test set value = {value} where {};", condition(filter))
        }
        Statement::Delete(filter) => format!("delete from test where {};", condition(filter)),
        Statement::Insert(key, value) => format!("insert into test values ({key}, {value});"),
    }
}

/// Formats our result the way that `normalize_response` formats PostgreSQL's.
fn format_status(status: &StatementStatus) -> String {
    match status {
        StatementStatus::Done(StatementOutput::Rows(rows)) => {
            let rows: Vec<String> =
                rows.iter().map(|KeyValue { key, value }| format!("{key}={value}")).collect();
            rows.join(",")
        }
        StatementStatus::Done(_) => String::new(),
        StatementStatus::Blocked(_) => String::from("blocked"),
        StatementStatus::Failed(TxnError::ConcurrentUpdate(_)) => String::from("concurrent-update"),
        StatementStatus::Failed(TxnError::Locked(_)) => String::from("lock-not-available"),
        StatementStatus::Failed(TxnError::SerializationFailure) => {
            String::from("serialization-failure")
        }
        StatementStatus::Failed(TxnError::Deadlock) => String::from("deadlock"),
        StatementStatus::Failed(TxnError::DuplicateKey) => String::from("unique-violation"),
        StatementStatus::Failed(TxnError::NoSavepoint) => String::from("invalid-savepoint"),
        StatementStatus::Failed(TxnError::Aborted) => String::from("aborted"),
        StatementStatus::Failed(other) => format!("{other:?}"),
    }
}

fn random_statement(rng: &mut Rng) -> Statement {
    let filter = |rng: &mut Rng| match rng.below(7) {
        0 => Filter::All,
        1 => Filter::ValueEquals(10 * rng.between(1, 4) as i64),
        2 => Filter::MultipleOf(rng.between(3, 4) as i64),
        3 => {
            let keys = KeySet::default().with(rng.between(1, 2) as i64);
            Filter::Keys(keys.with(rng.between(3, 4) as i64))
        }
        _ => Filter::Key(rng.between(1, 4) as i64),
    };
    let wait_policy = [WaitPolicy::Wait, WaitPolicy::NoWait, WaitPolicy::Skip];
    match rng.below(10) {
        0..=3 => Statement::Read(filter(rng)),
        4 => Statement::Lock(filter(rng), wait_policy[rng.below(3) as usize]),
        5 => Statement::Update(filter(rng), Assignment::By(5)),
        6 | 7 => Statement::Update(filter(rng), Assignment::To(10 * rng.between(1, 4) as i64)),
        8 => Statement::Delete(filter(rng)),
        _ => Statement::Insert(rng.between(1, 5) as i64, 10 * rng.between(1, 4) as i64),
    }
}

#[derive(Debug, PartialEq, Eq)]
enum TrialOutcome {
    Same,
    /// Only one engine reported a deadlock in a session; the choice of victim depends on timing.
    Deadlock,
    /// Several sessions were unblocked at once, so their order depends on timing.
    Race,
    /// Only one engine reported a serialization failure at this step.
    SerializationMismatch {
        /// True if our engine reported the failure, and false if PostgreSQL did.
        only_ours_failed: bool,
    },
}

#[derive(Clone, Copy, Debug)]
enum SessionOp {
    Statement(Statement),
    Savepoint(SavepointOp),
}

/// A transaction's operations with our engine's results; `None` if one failed or is still blocked.
type TxnHistory = Vec<(SessionOp, Option<StatementOutput>)>;

/// Whether some serial order reproduces the transactions' results and the final rows.
fn has_serial_order(engine: &Engine, remaining: &[TxnHistory], final_rows: &[KeyValue]) -> bool {
    if remaining.is_empty() {
        return engine.committed_rows() == final_rows;
    }
    (0..remaining.len()).any(|first| {
        let (mut engine, mut remaining) = (engine.clone(), remaining.to_vec());
        let id = engine.begin(IsolationLevel::ReadCommitted);
        let is_same = remaining.remove(first).into_iter().all(|step| match step {
            // A failed operation has no result to reproduce. Skipping locked rows is not
            // serializable, by design.
            (_, None) | (SessionOp::Statement(Statement::Lock(_, WaitPolicy::Skip)), _) => true,
            (SessionOp::Statement(statement), Some(output)) => {
                engine.execute(id, statement) == StatementStatus::Done(output)
            }
            (SessionOp::Savepoint(savepoint), Some(output)) => {
                engine.savepoint(id, savepoint) == StatementStatus::Done(output)
            }
        });
        engine.commit(id);
        is_same && has_serial_order(&engine, &remaining, final_rows)
    })
}

struct Trial<'c> {
    clients: &'c mut [Client],
    /// An extra connection that sets up the table and detects blocked sessions.
    control: &'c mut Client,
    engine: Engine,
    txn_ids: Vec<TransactionId>,
    is_session_blocked: Vec<bool>,
    transcript: Vec<String>,
    /// Once this is not `Same`, PostgreSQL gets no more statements and our engine finishes alone.
    outcome: TrialOutcome,
    txn_histories: Vec<TxnHistory>,
    committed: Vec<TxnHistory>,
    /// Whether our engine aborted a transaction because of a conflict.
    had_conflict_abort: bool,
}

impl Trial<'_> {
    /// Returns `None` if the results agree, or else the tolerated reason why they differ. Panics on
    /// any other difference.
    fn compare(
        &mut self,
        session: usize,
        ours: &str,
        theirs: &str,
        level: IsolationLevel,
    ) -> Option<TrialOutcome> {
        self.transcript.push(format!("{}: {ours} | {theirs}", session + 1));
        if ours == theirs {
            return None;
        }
        if ours == "deadlock" || theirs == "deadlock" {
            return Some(TrialOutcome::Deadlock);
        }
        let is_serialization_failure = |result: &str| result == "serialization-failure";
        if level == IsolationLevel::Serializable
            && (is_serialization_failure(ours) || is_serialization_failure(theirs))
        {
            return Some(TrialOutcome::SerializationMismatch {
                only_ours_failed: is_serialization_failure(ours),
            });
        }
        panic!("{level:?}: results differ (ours | PostgreSQL)\n{}", self.transcript.join("\n"));
    }

    /// Records our result and compares it with PostgreSQL's.
    fn record_result(&mut self, session: usize, ours: &StatementStatus, level: IsolationLevel) {
        self.is_session_blocked[session] = matches!(ours, StatementStatus::Blocked(_));
        match (ours, self.txn_histories[session].last_mut()) {
            (StatementStatus::Done(StatementOutput::Ended { committed: true }), _) => {
                self.committed.push(self.txn_histories[session].clone());
            }
            (StatementStatus::Done(output), Some((_, last))) => *last = Some(output.clone()),
            (
                StatementStatus::Failed(
                    TxnError::SerializationFailure
                    | TxnError::ConcurrentUpdate(_)
                    | TxnError::Deadlock,
                ),
                _,
            ) => {
                self.had_conflict_abort = true;
            }
            _ => {}
        }
        if self.outcome == TrialOutcome::Same {
            let mut output = Vec::new();
            let completed = self.clients[session].finishes_unblocked(self.control, &mut output);
            let theirs =
                if completed { normalize_response(&output) } else { String::from("blocked") };
            self.outcome = self
                .compare(session, &format_status(ours), &theirs, level)
                .unwrap_or(TrialOutcome::Same);
        }
    }

    /// Compares one statement and the one that it unblocks. Unblocking several is a `Race`.
    fn step(&mut self, session: usize, text: &str, ours: &StatementStatus, level: IsolationLevel) {
        self.transcript.push(format!("{} {text}", session + 1));
        if self.outcome == TrialOutcome::Same {
            self.clients[session].send(text);
        }
        self.record_result(session, ours, level);
        let unblocked: Vec<ResumedStatement> =
            std::iter::from_fn(|| self.engine.resume_next()).collect();
        if unblocked.len() > 1 && self.outcome == TrialOutcome::Same {
            self.outcome = TrialOutcome::Race;
        }
        for ResumedStatement { id, status } in unblocked {
            let other = self
                .txn_ids
                .iter()
                .position(|known| *known == id)
                .expect("the transaction belongs to this trial");
            self.record_result(other, &status, level);
        }
    }
}

/// The result of one random interleaving on both databases.
struct TrialReport {
    outcome: TrialOutcome,
    had_conflict_abort: bool,
}

/// Returns the outcome, and whether our engine aborted a transaction because of a conflict.
fn run_trial(clients: &mut [Client], control: &mut Client, seed: u64) -> TrialReport {
    let mut rng = Rng::derive(seed, /* stream */ 15);
    let (level, begin) = [
        (IsolationLevel::ReadCommitted, "begin isolation level read committed;"),
        (IsolationLevel::RepeatableRead, "begin isolation level repeatable read;"),
        (IsolationLevel::Serializable, "begin isolation level serializable;"),
    ][(seed % 3) as usize];
    let values = INITIAL_ROWS.map(|KeyValue { key, value }| format!("({key}, {value})")).join(", ");
    control.query(&format!(
        "drop table if exists test; create table test (id int primary key, value int); insert into test values {values};"
    ));
    let mut engine = Engine::new(INITIAL_ROWS);
    let session_count = rng.between(2, 4) as usize;
    let clients = &mut clients[..session_count];
    let txn_ids: Vec<TransactionId> = (0..session_count).map(|_| engine.begin(level)).collect();
    for client in clients.iter_mut() {
        client.query(begin);
    }
    let mut remaining_steps: Vec<u64> = (0..session_count).map(|_| rng.between(2, 7)).collect();
    let (is_session_blocked, transcript) =
        (vec![false; session_count], vec![format!("seed {seed}, {level:?}")]);
    let mut trial = Trial {
        clients,
        control,
        engine,
        txn_ids,
        is_session_blocked,
        transcript,
        outcome: TrialOutcome::Same,
        txn_histories: vec![Vec::new(); session_count],
        committed: Vec::new(),
        had_conflict_abort: false,
    };
    loop {
        let runnable: Vec<usize> = (0..session_count)
            .filter(|session| remaining_steps[*session] > 0 && !trial.is_session_blocked[*session])
            .collect();
        let Some(session) = runnable.get(rng.below(runnable.len().max(1) as u64) as usize).copied()
        else {
            break;
        };
        remaining_steps[session] -= 1;
        let id = trial.txn_ids[session];
        // A session's last step ends its transaction.
        match remaining_steps[session] {
            0 if rng.bernoulli(150_000) => {
                trial.engine.abort(id);
                trial.step(
                    session,
                    "rollback;",
                    &StatementStatus::Done(StatementOutput::Ended { committed: false }),
                    level,
                );
            }
            0 => {
                let ours = trial.engine.commit(id);
                trial.step(session, "commit;", &ours, level);
            }
            _ if rng.bernoulli(250_000) => {
                let label = rng.below(2) as u32;
                let (savepoint, keyword) = match rng.below(5) {
                    0 | 1 => (SavepointOp::Set(label), "savepoint"),
                    2 | 3 => (SavepointOp::RollbackTo(label), "rollback to"),
                    _ => (SavepointOp::Release(label), "release"),
                };
                trial.txn_histories[session].push((SessionOp::Savepoint(savepoint), None));
                let ours = trial.engine.savepoint(id, savepoint);
                trial.step(session, &format!("{keyword} s{label};"), &ours, level);
            }
            _ => {
                let statement = random_statement(&mut rng);
                trial.txn_histories[session].push((SessionOp::Statement(statement), None));
                let ours = trial.engine.execute(id, statement);
                trial.step(session, &sql(statement), &ours, level);
            }
        }
    }
    if level == IsolationLevel::Serializable {
        let is_serial = has_serial_order(
            &Engine::new(INITIAL_ROWS),
            &trial.committed,
            &trial.engine.committed_rows(),
        );
        assert!(
            is_serial,
            "no serial order explains {:?}\n{}",
            trial.committed,
            trial.transcript.join("\n")
        );
    }
    let (outcome, had_conflict_abort) = (trial.outcome, trial.had_conflict_abort);
    let (waiting, transcript, ours) =
        (trial.is_session_blocked, trial.transcript, trial.engine.committed_rows());
    if outcome == TrialOutcome::Same {
        assert!(waiting.iter().all(|is_waiting| !is_waiting), "{}", transcript.join("\n"));
        let rows = normalize_response(&control.query(&sql(Statement::Read(Filter::All))));
        let ours = format_status(&StatementStatus::Done(StatementOutput::Rows(ours.into())));
        assert_eq!(ours, rows, "{}", transcript.join("\n"));
    } else {
        // Sessions may still be blocked, so cancel before rolling back.
        for client in clients.iter() {
            control.query(&format!("select pg_cancel_backend({});", client.pid()));
        }
        for client in clients.iter_mut() {
            client.send("rollback;");
            let mut output = Vec::new();
            while client.read_response(&mut output, Duration::from_millis(100)) {}
        }
    }
    TrialReport { outcome, had_conflict_abort }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn interleavings_match_postgres() {
    let Some(server) = Server::start_or_skip() else { return };
    // A quick test run samples 30 of these seeds.
    let seeds = scale::seeds(30, 0..=299);
    let trials = seeds.len();
    let mut clients: Vec<Client> = (0..4).map(|_| Client::open(&server)).collect();
    let mut control = Client::open(&server);
    let (mut same, mut timing_dependent, mut failed_only_in_ours, mut failed_only_in_postgres) =
        (0, 0, 0, 0);
    let mut false_positives = 0;
    for seed in seeds {
        let TrialReport { outcome, had_conflict_abort } =
            run_trial(&mut clients, &mut control, seed);
        // PostgreSQL aborted needlessly if our engine completed the same trial without an abort.
        false_positives += u32::from(
            outcome == TrialOutcome::SerializationMismatch { only_ours_failed: false }
                && !had_conflict_abort,
        );
        match outcome {
            TrialOutcome::Same => same += 1,
            TrialOutcome::Deadlock | TrialOutcome::Race => timing_dependent += 1,
            TrialOutcome::SerializationMismatch { only_ours_failed: true } => {
                failed_only_in_ours += 1;
            }
            TrialOutcome::SerializationMismatch { only_ours_failed: false } => {
                failed_only_in_postgres += 1;
            }
        }
    }
    println!(
        "{trials} trials: {same} identical, {timing_dependent} identical until a deadlock or \
         race; serialization failures: {failed_only_in_ours} only here, {failed_only_in_postgres} only in PostgreSQL"
    );
    // Every third seed runs at the serializable level.
    let percent_of_serializable = |count: u32| 100.0 * f64::from(count) / (trials as f64 / 3.0);
    println!(
        "all serializable trials have a serial order; we aborted first in {:.2}%; PostgreSQL had \
         {false_positives} false positives ({:.2}%)",
        percent_of_serializable(failed_only_in_ours),
        percent_of_serializable(false_positives)
    );
    // Most trials must be compared to their end, unless a single seed is being replayed.
    assert!(scale::is_replay() || same > trials * 7 / 10, "{same} of {trials}");
}
