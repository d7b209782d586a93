//! Runs one saga until it ends or a statement fails. A later poll resumes it from its row.
//!
//! A crash or a second worker must not make a step take effect twice. Each step is therefore one
//! transaction that first claims the step, by a compare-and-set of the progress in the saga's row:
//!
//! ```text
//! begin
//! update trips set step = 1, state = 'running'
//!   where id = 7 and step = 0 and state = 'running' returning *
//! update drivers set trips = trips + 1 where id = 1
//! commit
//! ```
//!
//! If the step has already committed, the first UPDATE matches no row and the transaction rolls
//! back. If a constraint violation or a data error rejects the step, a separate transaction records
//! that, and the compensations then run in the same way.
//!
//! **Invariant:** a step commits only together with a successful compare-and-set of the progress.

use super::{NextStep, Progress, SagaSpec, State};
use crate::bugs::PartBug;
use crate::shape::{Equalities, identifier, literal, predicate};
use crate::{PartContext, PartResult, Payload, is_transient};
use alloc::collections::VecDeque;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::Duration;
use shardlab_sql::value::Type;
use shardlab_sql::{Reply, SqlError, Value};
use shardlab_workload::{parameter_names, substitute};

/// The event that an execution is waiting for, usually the result of its last statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The step's `wait` has yet to pass.
    Waiting,
    /// BEGIN has been sent.
    Beginning,
    /// The compare-and-set of the progress has been sent.
    Claiming,
    /// A statement of the step or compensation, or the final COMMIT, has been sent.
    Executing,
    /// Rolls back after an error or a failed claim. The execution then ends.
    RollingBack,
    /// Rolls back a rejected step, before the rejection is recorded.
    Rejecting,
    Ended,
}

/// The trace event of a step or compensation that has committed, or of a step that was rejected.
#[derive(Debug)]
struct SagaEvent {
    kind: &'static str,
    text: String,
}

impl Payload for SagaEvent {
    fn kind(&self) -> &'static str {
        self.kind
    }

    fn describe(&self) -> String {
        self.text.clone()
    }
}

/// The trace event of a step or compensation that has met an error that a retry cannot fix.
#[derive(Debug)]
pub(super) struct StepFailed;

impl Payload for StepFailed {
    fn kind(&self) -> &'static str {
        "saga-step-failed"
    }

    fn describe(&self) -> String {
        "cannot advance a saga".into()
    }
}

/// The state machine that advances one saga, on a database session of its own.
#[derive(Clone, Debug)]
pub(super) struct Execution {
    spec: Rc<SagaSpec>,
    /// The number of the session, which is also the token of its statements and of its timer.
    pub(super) session: u32,
    /// The condition that selects the saga's row.
    pub(super) key: String,
    /// The progress that the saga's row is expected to have.
    progress: Progress,
    /// The progress that the current transaction records.
    target: Progress,
    phase: Phase,
    /// The rest of the current transaction.
    statements: VecDeque<String>,
    /// Whether a claim has matched several rows.
    pub(super) found_duplicates: bool,
}

/// The reason why a polled row cannot be run as a saga.
#[derive(Debug)]
pub(super) enum InvalidRow {
    /// The table lacks this column, so no other row can run either.
    MissingColumn(String),
    /// The step is NULL or out of range in the row that the condition `key` selects.
    InvalidStep { key: String },
}

/// The values of a row by their column names.
fn by_name(columns: &[String], row: &[Value]) -> Equalities {
    columns.iter().cloned().zip(row.iter().cloned()).collect()
}

/// Renders a parameter as an expression of its column's type. With bare literals, `:price / 2`
/// would divide integers if the price is 5, and `:day + 1` would try to read a date as a number.
fn argument(value: &Value, data_type: Type) -> String {
    let text = literal(value);
    let element = data_type.element().unwrap_or(data_type);
    // A negative number needs the cast, because its sign binds more loosely than `::`.
    let is_plain_integer = data_type == Type::Integer && matches!(value, Value::Integer(0..));
    // These strings take their type from the context. Only the catalog could name an enum.
    let is_untyped = matches!(data_type, Type::Text | Type::Varchar(_))
        || matches!(element, Type::Enum(_) | Type::Any);
    if is_plain_integer || is_untyped {
        return text;
    }
    let brackets = if data_type.element().is_some() { "[]" } else { "" };
    format!("(cast({text} as {}{brackets}))", element.internal_name())
}

/// Whether the database has rejected the data of a step, as opposed to failing to run it. SQLSTATE
/// class 22 holds the data exceptions, and class 23 the constraint violations.
fn is_rejection(error: &SqlError) -> bool {
    matches!(&error.state.code()[..2], "22" | "23")
}

impl Execution {
    /// Resumes a saga from its polled row. Fails if a column is missing or the progress is invalid.
    pub(super) fn new(
        spec: &Rc<SagaSpec>,
        session: u32,
        columns: &[String],
        row: &[Value],
    ) -> Result<Self, InvalidRow> {
        let mut row = by_name(columns, row);
        let templates = spec.steps.iter().flat_map(|step| step.action.iter().chain(&step.undo));
        let mut required = templates
            .flat_map(|template| parameter_names(template))
            .chain(["step", "state"])
            .chain(spec.shard_key.as_deref());
        if let Some(missing) = required.find(|name| !row.contains_key(*name)) {
            return Err(InvalidRow::MissingColumn(missing.into()));
        }
        let progress = Progress::from_values(&row["step"], &row["state"])
            .filter(|found| *found == Progress::CANCELLED_EARLY || spec.next(*found).is_some());
        // The condition identifies the saga's row by `id`. With the shard key in it too, each claim
        // goes to a single shard.
        row.retain(|name, _| name == "id" || Some(name) == spec.shard_key.as_ref());
        let key = predicate(&row);
        let Some(progress) = progress else { return Err(InvalidRow::InvalidStep { key }) };
        Ok(Self {
            spec: Rc::clone(spec),
            session,
            key,
            progress,
            target: progress,
            phase: Phase::Waiting,
            statements: VecDeque::new(),
            found_duplicates: false,
        })
    }

    /// The condition by which the next transaction claims the saga's row.
    pub(super) fn claim_condition(&self) -> String {
        format!("{} and {}", self.key, self.progress.to_sql(" and "))
    }

    pub(super) fn has_ended(&self) -> bool {
        self.phase == Phase::Ended
    }

    /// Starts the next step or compensation, after its delay.
    pub(super) fn schedule(&mut self, cx: &mut PartContext<'_>) {
        // A saga that was cancelled before its first step has nothing to compensate. Its only
        // transaction updates the progress.
        if self.progress == Progress::CANCELLED_EARLY {
            self.target = Progress::undoing(0);
            return self.begin(cx);
        }
        let Some(NextStep { step, target }) = self.spec.next(self.progress) else {
            self.phase = Phase::Ended;
            return;
        };
        let is_forward = self.progress.state == State::Running;
        let templates = if is_forward { &step.action } else { &step.undo };
        self.target = target;
        self.phase = Phase::Waiting;
        self.statements = templates.clone().into();
        if is_forward && step.wait > Duration::ZERO {
            cx.set_timer(self.session.into(), step.wait);
        } else {
            self.begin(cx);
        }
    }

    pub(super) fn begin(&mut self, cx: &mut PartContext<'_>) {
        self.send(Phase::Beginning, "begin", cx);
    }

    fn send(&mut self, phase: Phase, sql: &str, cx: &mut PartContext<'_>) {
        self.phase = phase;
        cx.execute(self.session, sql, self.session.into());
    }

    /// The UPDATE that records `new`, and returns the saga's row, if the progress is still as
    /// expected.
    fn compare_and_set(&self, new: Progress) -> String {
        let table = identifier(&self.spec.table);
        let new = new.to_sql(", ");
        format!("update {table} set {new} where {} returning *", self.claim_condition())
    }

    pub(super) fn on_result(&mut self, result: PartResult, cx: &mut PartContext<'_>) {
        match (self.phase, result) {
            (Phase::Beginning, Ok(_)) => {
                // The planted bug only locks the row here, and records the progress after COMMIT.
                let new = if cx.config.has_bug(PartBug::SagaProgressApart) {
                    self.progress
                } else {
                    self.target
                };
                self.send(Phase::Claiming, &self.compare_and_set(new), cx);
            }
            (Phase::Claiming, Ok(reply)) => self.on_claimed(&reply, cx),
            // A COMMIT that could not commit succeeds with the tag ROLLBACK.
            (Phase::Executing, Ok(reply)) if reply.command_tag != "ROLLBACK" => {
                self.execute_next(cx);
            }
            (Phase::Rejecting, Ok(_)) => {
                // A transaction without statements of its own records the rejection.
                self.target = Progress::undoing(self.progress.step);
                self.statements.clear();
                self.begin(cx);
            }
            (Phase::Beginning | Phase::Claiming | Phase::Executing, Err(error)) => {
                self.on_error(&error, cx);
            }
            // The transaction has rolled back, or its ROLLBACK has failed. Either way the saga's
            // row keeps its progress, from which a later poll resumes.
            (Phase::Executing, Ok(_)) | (Phase::RollingBack, _) | (Phase::Rejecting, Err(_)) => {
                self.phase = Phase::Ended;
            }
            // No statement is outstanding in these phases, so no result is expected.
            (Phase::Waiting | Phase::Ended, _) => self.phase = Phase::Ended,
        }
    }

    /// Binds the step's parameters to the saga's row, which the claim has locked, and starts the
    /// step. Rolls back unless the claim matched exactly one row.
    fn on_claimed(&mut self, reply: &Reply, cx: &mut PartContext<'_>) {
        if reply.rows.len() > 1 {
            self.found_duplicates = true;
            cx.report_error(format!("saga {}: several rows have {}", self.spec.table, self.key));
        }
        let [row] = &reply.rows[..] else { return self.send(Phase::RollingBack, "rollback", cx) };
        for sql in &mut self.statements {
            *sql = substitute(sql, |name| {
                match reply.columns.iter().position(|column| column == name) {
                    // The space separates the value from a preceding keyword, as in `limit:n`.
                    Some(index) => format!(" {}", argument(&row[index], reply.column_types[index])),
                    // The column has been dropped or renamed since the poll. The unbound parameter
                    // fails the statement, and the next poll reports the column.
                    None => format!(":{name}"),
                }
            });
        }
        self.statements.push_back("commit".into());
        if cx.config.has_bug(PartBug::SagaProgressApart) {
            self.statements.push_back(self.compare_and_set(self.target));
        }
        self.execute_next(cx);
    }

    /// Sends the transaction's next statement. If none is left, the transaction has committed.
    fn execute_next(&mut self, cx: &mut PartContext<'_>) {
        if let Some(sql) = self.statements.pop_front() {
            return self.send(Phase::Executing, &sql, cx);
        }
        if self.target.step != self.progress.step {
            let verb =
                if self.progress.state == State::Running { "committed" } else { "compensated" };
            cx.trace(SagaEvent {
                kind: "saga-advanced",
                text: format!("{} {verb}", self.describe("step")),
            });
        }
        self.progress = self.target;
        self.schedule(cx);
    }

    /// Rolls back. A rejected step then starts the compensations, whereas any other error leaves
    /// the saga to a later poll.
    fn on_error(&mut self, error: &SqlError, cx: &mut PartContext<'_>) {
        // Only a step can be rejected. A compensation has no alternative, and must be retried.
        let is_forward = self.phase == Phase::Executing && self.target.step > self.progress.step;
        if is_forward && is_rejection(error) {
            cx.trace(SagaEvent {
                kind: "saga-rejected",
                text: format!("{} rejected: {error}", self.describe("step")),
            });
            return self.send(Phase::Rejecting, "rollback", cx);
        }
        let noun = if self.progress.state == State::Undoing { "undo of step" } else { "step" };
        if !is_transient(error) {
            cx.trace(StepFailed);
            cx.report_error(format!("{}: {error}", self.describe(noun)));
        }
        self.send(Phase::RollingBack, "rollback", cx);
    }

    /// Names the current step for a message, as in "saga trips (id = 7), step book".
    fn describe(&self, noun: &str) -> String {
        let name = self.spec.next(self.progress).map_or("", |next| &next.step.name);
        format!("saga {} ({}), {noun} {name}", self.spec.table, self.key)
    }
}
