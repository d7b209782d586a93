//! A client's attempts at one request.
//!
//! The client asks the request's transaction for its next statement (see `script`), sends it, and
//! adds the result to those that the transaction replays. An attempt ends when the transaction
//! finishes or a statement fails, and an open block is then rolled back. For example, a transfer
//! that hits a serialization failure rolls back, pauses, and starts again with the same accounts.
//! Only conflicts are retried: a commit with an unknown outcome might otherwise happen twice.
//!
//! Methods that return `Option<Time>` give `None` while a statement is outstanding, and otherwise
//! the time at which the client retries or becomes idle.

use super::{Context, error_text, timed_out};
use crate::script::{Interrupt, Request, Row, Script, StatementRole};
use crate::{Effects, Origin, Outcome, RequestCost, TrafficEvent, Unhashed};
use alloc::{format, rc::Rc, string::String, vec::Vec};
use shardlab_base::{Duration, Time};
use shardlab_runtime::client::Backoff;
use shardlab_sql::{Reply, SqlError, SqlState};

const MAX_RETRIES: u32 = 50;
/// The pauses must be able to grow until all clients together retry less often than one contended
/// row can commit. Otherwise the retries of a past burst would keep aborting each other.
const RETRY_BACKOFF: Backoff = Backoff { initial: Duration::millis(2), max: Duration::seconds(4) };
/// The pause before the next request. A failed request is not retried, so this never grows.
const FAILURE_PAUSE: Backoff = Backoff::uncapped(Duration::millis(50));

#[derive(Clone, Copy, Debug)]
enum State {
    /// Awaits the result of one of the transaction's statements.
    Executing(StatementRole),
    /// The attempt has ended, and the client awaits the result of its ROLLBACK.
    RollingBack { resume_at: Time },
    /// No statement is outstanding.
    Pausing,
}

/// A client that is working on a request.
#[derive(Clone, Debug)]
pub(super) struct Client {
    request: Request,
    /// The total of all attempts so far.
    pub(super) cost: RequestCost,
    /// The number of the current attempt.
    txn: u64,
    state: State,
    /// The rows of each statement that has succeeded so far.
    results: Vec<Vec<Row>>,
    /// The leading results that belong to committed transactions, which a retry must not repeat.
    committed_results: usize,
    effects: Rc<Effects>,
    /// Whether the connection may be in a transaction block, which would need a ROLLBACK.
    in_block: bool,
    retries: u32,
    /// How the latest attempt ended.
    pub(super) outcome: Option<Outcome>,
}

impl Client {
    pub(super) fn new(request: Request) -> Self {
        Self {
            request,
            cost: RequestCost::default(),
            committed_results: 0,
            txn: 0,
            state: State::Pausing,
            results: Vec::new(),
            effects: Rc::default(),
            in_block: false,
            retries: 0,
            outcome: None,
        }
    }

    pub(super) fn will_retry(&self) -> bool {
        matches!(self.outcome, Some(Outcome::Retrying(_)))
    }

    /// Starts an attempt with the number `txn`.
    pub(super) fn begin(&mut self, txn: u64, origin: Origin, cx: &mut Context<'_>) -> Option<Time> {
        self.txn = txn;
        self.results.truncate(self.committed_results);
        let (client, kind) = (self.request.client, self.request.kind.clone());
        cx.emit(TrafficEvent::Began { client, txn, kind, origin });
        self.resume(cx)
    }

    pub(super) fn on_result(
        &mut self,
        result: &Result<Reply, SqlError>,
        has_retry_budget: bool,
        cx: &mut Context<'_>,
    ) -> Option<Time> {
        match (self.state, result) {
            (State::Pausing, _) => None,
            (State::RollingBack { resume_at }, _) => {
                self.in_block = timed_out(result);
                self.leave_block(resume_at, cx)
            }
            // PostgreSQL answers the COMMIT of a failed block with this tag, and not with an error.
            (State::Executing(StatementRole::Commit), Ok(reply))
                if reply.command_tag == "ROLLBACK" =>
            {
                self.end(Outcome::Failed("COMMIT rolled the transaction back".into()), cx)
            }
            (State::Executing(role), Ok(reply)) => {
                self.results.push(reply.rows.clone());
                if commits(role) {
                    self.committed_results = self.results.len();
                }
                self.resume(cx)
            }
            (State::Executing(role), Err(error)) => {
                let outcome = self.classify(error, role, has_retry_budget);
                // Only a conflict proves that a failed COMMIT arrived and ended its block.
                if role == StatementRole::Commit && !is_conflict(error) {
                    self.in_block = true;
                }
                self.end(outcome, cx)
            }
        }
    }

    /// The outcome of an attempt whose statement has failed.
    fn classify(&self, error: &SqlError, role: StatementRole, has_retry_budget: bool) -> Outcome {
        match error.state {
            _ if is_conflict(error) && has_retry_budget && self.retries < MAX_RETRIES => {
                Outcome::Retrying(error_text(error))
            }
            SqlState::StatementCompletionUnknown | SqlState::TransactionResolutionUnknown
                if commits(role) =>
            {
                Outcome::Unknown(error_text(error))
            }
            _ => Outcome::Failed(error_text(error)),
        }
    }

    /// Replays the transaction with the results so far, and sends its next statement or ends it.
    fn resume(&mut self, cx: &mut Context<'_>) -> Option<Time> {
        let mut script = Script {
            id: self.txn,
            request: &self.request,
            rng: self.request.rng.clone(),
            effects: Effects::default(),
            isolation: cx.generator.spec.isolation,
            stale_reads: cx.stale_reads,
            results: self.results.iter(),
        };
        let step = self.request.generator.run(&mut script);
        self.effects = Rc::new(script.effects);
        let outcome = match step {
            Err(Interrupt::Execute(sql, role)) => {
                self.send(sql, role, cx);
                return None;
            }
            Ok(()) => Outcome::Committed,
            Err(Interrupt::Rollback) => Outcome::RolledBack,
            Err(Interrupt::WrongResult(problem)) => {
                let description =
                    format!("T{} ({}): {problem}", self.txn, self.request.kind).into();
                cx.emit(TrafficEvent::WrongResult { txn: Unhashed(Some(self.txn)), description });
                // Outside a block, the statement with the wrong result has already committed.
                if self.in_block { Outcome::Failed(problem.into()) } else { Outcome::Committed }
            }
        };
        self.end(outcome, cx)
    }

    fn send(&mut self, sql: String, role: StatementRole, cx: &mut Context<'_>) {
        // From now on, an audit may see this attempt's changes to the totals, so the checker must
        // learn of them before the outcome is known.
        if commits(role) && !self.effects.deltas.is_empty() {
            cx.emit(TrafficEvent::Committing { txn: self.txn, effects: self.effects.clone() });
        }
        self.state = State::Executing(role);
        self.in_block = role == StatementRole::InBlock;
        cx.execute(self.request.client, sql);
    }

    fn end(&mut self, outcome: Outcome, cx: &mut Context<'_>) -> Option<Time> {
        let resume_at = match outcome {
            Outcome::Committed | Outcome::RolledBack => cx.now,
            Outcome::Retrying(_) => cx.retry_time(RETRY_BACKOFF, self.retries),
            Outcome::Failed(_) | Outcome::Unknown(_) => {
                cx.retry_time(FAILURE_PAUSE, /* earlier_retries */ 0)
            }
        };
        self.outcome = Some(outcome.clone());
        self.retries += u32::from(self.will_retry());
        let (client, txn, effects) = (self.request.client, self.txn, self.effects.clone());
        let latency = cx.now.since(self.request.arrived_at);
        let cost = Rc::new(self.cost.clone());
        cx.emit(TrafficEvent::Ended { client, txn, outcome, latency, cost, effects });
        self.leave_block(resume_at, cx)
    }

    /// Rolls back if a block may be open, and then pauses until `resume_at`.
    fn leave_block(&mut self, resume_at: Time, cx: &mut Context<'_>) -> Option<Time> {
        if self.in_block {
            self.state = State::RollingBack { resume_at };
            cx.execute(self.request.client, "rollback");
            return None;
        }
        self.state = State::Pausing;
        Some(resume_at)
    }
}

fn commits(role: StatementRole) -> bool {
    matches!(role, StatementRole::Commit | StatementRole::AutocommitWrite)
}

fn is_conflict(error: &SqlError) -> bool {
    matches!(error.state, SqlState::SerializationFailure | SqlState::DeadlockDetected)
}
