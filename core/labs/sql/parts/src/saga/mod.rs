//! Sagas: sequences of transactions with compensations (Garcia-Molina and Salem, 1987).
//!
//! One long transaction would hold its locks from start to end. A saga commits each step by itself
//! instead. If a step is rejected, the earlier ones are undone in reverse order by their
//! compensations. For example, a trip first books a driver and then charges the rider. If the
//! rider's balance is too low, the booking is undone. Other transactions can see the states in
//! between.
//!
//! Each row of a table is one saga, and two of its columns hold the saga's *progress*: `step` is
//! the number of steps in effect, and `state` gives the direction. A successful trip goes from (0,
//! running) through (1, running) to (2, done). If its second step is rejected, it goes from (1,
//! running) through (1, undoing) to (0, undone). The application can also *cancel* a saga, by
//! setting its state to `undoing`.
//!
//! `worker` polls for unfinished rows, and `execution` advances one of them. `observer` checks the
//! committed progress, with the help of `commits`, and of `failover` if a standby has been
//! promoted. `schema_change` finds the DDL that a saga would not survive.
//!
//! The crate root defines *worker*, *observer* and *standby*.

mod commits;
mod execution;
mod failover;
mod observer;
mod schema_change;
mod worker;

use super::{Observer, Part, PartContext, PartKind, PartSpec};
use crate::bugs::PartBug;
use crate::kind::{BackgroundWork, option_help};
use crate::{ClusterOptions, Footprint, Impact};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::{InvariantDoc, KeywordDoc, MetricDoc, ParseResult, Reader};
use shardlab_base::{Duration, command_doc};
use shardlab_runtime::lab::BugDoc;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::parse::scanner::scan;
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::value::{Type, cast};
use shardlab_sql::{Dialect, Value};
use shardlab_workload::{read_sql, split_template, substitute};

pub(super) const KIND: PartKind = PartKind {
    command: command_doc!(
        "saga",
        "a worker runs steps for each row of a table with `id`, `step` and `state`",
        "saga orders, step count \"update posts set likes = likes + 1 where id = :id\""
    ),
    title: "Saga",
    example: "saga orders, step count \"update posts set likes = likes + 1 where id = :id\"",
    requires: "1 worker",
    background_work: BackgroundWork::Backlog("sagas-open"),
    options: &[
        option_help!(
            "step",
            "a named transaction, whose parameters are the saga's columns",
            "step count \"update posts set likes = likes + 1 where id = :id\""
        ),
        option_help!(
            "undo",
            "compensation of the preceding step",
            "undo \"update posts set likes = likes - 1 where id = :id\""
        ),
        option_help!("wait", "delay before the preceding step", "wait 200ms"),
        option_help!(
            "saga-key",
            "shard key of the saga's table, unless that is `id`",
            "saga-key city"
        ),
        option_help!(
            "saga-filter",
            "condition that limits polls to some shards",
            "saga-filter \"id < 1000\""
        ),
        option_help!("poll", "interval of polls and retries", "poll 50ms"),
        option_help!("concurrency", "most sagas in progress at a time", "concurrency 32"),
    ],
    metrics: &[
        MetricDoc::count(
            "sagas-completed",
            "sagas that ran all their steps",
            "{subject} completed {count} saga[s]",
        ),
        MetricDoc::count(
            "sagas-compensated",
            "sagas that were rejected and have undone their steps",
            "{subject} compensated {count} saga[s]",
        ),
        MetricDoc::count(
            "sagas-open",
            "sagas that have begun and not yet ended",
            "{subject} left {count} saga[s] unfinished",
        ),
        MetricDoc::time(
            "saga-time",
            "longest duration of a saga, including unfinished ones",
            "the slowest saga took {value}",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: "atomic-sagas",
        help: "each saga step and compensation commits once, in order, and together with the \
               saga's progress",
        held: "every saga step took effect once and in order",
        violated: "a saga lost track of its steps ({value})",
    }],
    events: &[
        KeywordDoc::new("saga-advanced", "a saga commits a step or a compensation"),
        KeywordDoc::new("saga-rejected", "a constraint rejects a saga's step"),
    ],
    bugs: &[BugDoc {
        bug: PartBug::SagaProgressApart,
        keyword: "saga-progress-apart",
        help: "a saga commits a step first and its progress afterwards, so a crash repeats the \
               step",
    }],
    parse,
};

/// One step of a saga. `action` and `undo` are SQL statements with parameters such as `:id`.
#[derive(Debug, Default)]
struct Step {
    name: String,
    action: Vec<String>,
    undo: Vec<String>,
    /// The delay before `action`. A compensation has none.
    wait: Duration,
}

/// The settings of a `saga` command.
#[derive(Debug)]
struct SagaSpec {
    table: Rc<str>,
    steps: Vec<Step>,
    /// The column by which the table is sharded, unless that is `id`.
    shard_key: Option<String>,
    /// A further condition for the WHERE clause of a poll.
    filter: Option<String>,
    poll: Duration,
    /// The most sagas that a worker advances at a time.
    concurrency: u32,
}

/// The value of a saga's `state` column. `Running` ends in `Done`, and `Undoing` in `Undone`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Running,
    Undoing,
    Done,
    Undone,
}

impl State {
    fn name(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Undoing => "undoing",
            Self::Done => "done",
            Self::Undone => "undone",
        }
    }
}

/// The position of a saga, as its row stores it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Progress {
    /// The number of steps that are in effect.
    step: usize,
    state: State,
}

/// The work that a saga has to do next.
#[derive(Clone, Copy, Debug)]
struct NextStep<'s> {
    /// The step to run, or to undo if the saga is being undone.
    step: &'s Step,
    /// The saga's progress afterwards.
    target: Progress,
}

impl Progress {
    /// A saga that was cancelled before its first step, and so has nothing to undo.
    const CANCELLED_EARLY: Self = Self { step: 0, state: State::Undoing };

    /// Both values are cast, because the step may be a NUMERIC and the state an enum.
    fn from_values(step: &Value, state: &Value) -> Option<Self> {
        // The cast rounds, but the compare-and-set would never match a rounded step.
        let step =
            cast(step, Type::BigInt, Dialect::Postgres).ok().filter(|whole| whole == step)?;
        let state = cast(state, Type::Text, Dialect::Postgres).ok()?;
        let (Value::Integer(step), Value::Text(name)) = (&step, &state) else { return None };
        let states = [State::Running, State::Undoing, State::Done, State::Undone];
        let state = states.into_iter().find(|state| *state.name() == **name)?;
        // A small type rejects negative and absurd steps alike on 32-bit and 64-bit targets.
        Some(Self { step: u16::try_from(*step).ok()?.into(), state })
    }

    /// Whether the worker has more to do.
    fn is_open(self) -> bool {
        matches!(self.state, State::Running | State::Undoing)
    }

    /// Whether some steps are in effect although the saga has not ended.
    fn is_half_done(self) -> bool {
        self.is_open() && self.step > 0
    }

    /// Whether a change to `to` cancels the saga: it starts undoing, or is undone at once if no
    /// step is in effect. The step must stay, so that exactly the steps in effect are undone. The
    /// old state does not matter, because even a saga that is done may be cancelled.
    fn is_cancelled_by(self, to: Self) -> bool {
        let has_nothing_to_undo = to.state == State::Undone && to.step == 0;
        to.step == self.step && (to.state == State::Undoing || has_nothing_to_undo)
    }

    /// The progress of a saga that has `step` steps left to undo.
    fn undoing(step: usize) -> Self {
        Self { step, state: if step == 0 { State::Undone } else { State::Undoing } }
    }

    /// Renders the two columns as assignments or as a condition, depending on `separator`.
    fn to_sql(self, separator: &str) -> String {
        format!("step = {}{separator}state = '{}'", self.step, self.state.name())
    }
}

fn parse(table: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut spec = SagaSpec {
        table,
        steps: Vec::new(),
        shard_key: None,
        filter: None,
        poll: Duration::millis(50),
        concurrency: 32,
    };
    while reader.accept(",") {
        spec.parse_option(reader)?;
    }
    if spec.steps.is_empty() {
        return reader.expected_next("a step, as in `, step pay \"update ...\"`");
    }
    Ok(Rc::new(spec))
}

/// Reads the SQL of a step or a compensation, and splits it into its statements.
fn parse_statements(reader: &mut Reader<'_, '_>) -> ParseResult<Vec<String>> {
    let sql = read_sql(reader)?;
    let statements = split_template(&sql).or_else(|message| reader.fail(message))?;
    // Any value will do for the parameters, since only the kinds of statement matter here.
    let parsed = shardlab_sql::parse::parse(&substitute(&sql, |_| "1".into()), Dialect::Postgres);
    let is_dml = |statement: &Statement| {
        matches!(
            statement,
            Statement::Query(..)
                | Statement::Insert(..)
                | Statement::Update(..)
                | Statement::Delete(..)
        )
    };
    // A syntax error has been reported above, so `flatten` hides none.
    if !parsed.iter().flatten().all(|parsed| is_dml(&parsed.statement)) {
        let message = "a step is one transaction of SELECT, INSERT, UPDATE and DELETE, \
                       without BEGIN or COMMIT";
        return reader.fail(message.into());
    }
    Ok(statements)
}

/// Reads a condition without its trailing comment, which would swallow the rest of the poll.
fn parse_filter(reader: &mut Reader<'_, '_>) -> ParseResult<String> {
    let sql = read_sql(reader)?;
    let Some(end) = scan(&sql).last().map(|token| token.end()) else {
        return reader.fail("`saga-filter` needs a condition".into());
    };
    Ok(sql[..end].into())
}

impl SagaSpec {
    fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let option = reader.one_of(&[
            "step",
            "undo",
            "wait",
            "saga-key",
            "saga-filter",
            "poll",
            "concurrency",
        ])?;
        match (option, self.steps.last_mut()) {
            ("step", _) => {
                let name = reader.word("the step's name")?.into();
                self.steps.push(Step {
                    name,
                    action: parse_statements(reader)?,
                    ..Step::default()
                });
            }
            ("undo", Some(step)) if step.undo.is_empty() => step.undo = parse_statements(reader)?,
            ("wait", Some(step)) if step.wait == Duration::ZERO => {
                step.wait = reader.duration("a delay")?;
            }
            ("saga-key", _) => self.shard_key = Some(reader.word("a column")?.into()),
            ("saga-filter", _) => self.filter = Some(parse_filter(reader)?),
            ("poll", _) => self.poll = reader.interval("a poll interval")?,
            ("concurrency", _) => {
                self.concurrency = reader.count("a number of sagas", 1, 256)? as u32;
            }
            _ => return reader.fail(format!("each `{option}` must follow its own `step`")),
        }
        Ok(())
    }

    /// Whether one transaction of the worker may change a saga's progress in this way.
    fn is_legal(&self, from: Progress, to: Progress) -> bool {
        let records_rejection = from.is_cancelled_by(to);
        // The SQL of a step may go on to cancel its own saga, in the same transaction.
        let runs_next_step = self
            .next(from)
            .is_some_and(|next| next.target == to || next.target.is_cancelled_by(to));
        records_rejection || runs_next_step
    }

    /// `None` if the saga has ended, has no step to undo, or names a step that does not exist.
    fn next(&self, from: Progress) -> Option<NextStep<'_>> {
        match from.state {
            State::Running => {
                let step = from.step + 1;
                let state = if step == self.steps.len() { State::Done } else { State::Running };
                Some(NextStep {
                    step: self.steps.get(from.step)?,
                    target: Progress { step, state },
                })
            }
            State::Undoing => {
                let step = from.step.checked_sub(1)?;
                Some(NextStep { step: self.steps.get(step)?, target: Progress::undoing(step) })
            }
            State::Done | State::Undone => None,
        }
    }

    fn statements(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().flat_map(|step| step.action.iter().chain(&step.undo)).map(String::as_str)
    }
}

/// The positions of `step` and `state` in the rows of a saga's table.
#[derive(Clone, Copy, Debug)]
struct ProgressColumns {
    step: usize,
    state: usize,
}

impl ProgressColumns {
    fn of(table: &Table) -> Option<Self> {
        Some(Self { step: table.column_position("step")?, state: table.column_position("state")? })
    }

    /// The cast keeps the step readable after a change of the column's type.
    fn step(self, row: &[Value]) -> Option<Value> {
        cast(row.get(self.step)?, Type::BigInt, Dialect::Postgres)
            .ok()
            .filter(|step| !step.is_null())
    }

    fn progress(self, row: &[Value]) -> Option<Progress> {
        Progress::from_values(row.get(self.step)?, row.get(self.state)?)
    }
}

impl PartSpec for SagaSpec {
    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String> {
        (cluster.workers == 0).then(|| "a saga runs on a worker; add `1 worker`".into())
    }

    fn footprint<'a>(&'a self, name: &'a str) -> Footprint<'a> {
        Footprint { statements: self.statements().collect(), ..Footprint::of_table(name) }
    }

    fn is_broken_by(&self, impact: &Impact, _: &Catalog) -> bool {
        self.loses_progress(impact) || self.has_invalidated_sql(impact)
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        cx.is_worker().then(|| Box::new(worker::Worker::start(self, cx)) as _)
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(observer::SagaObserver::new(self))
    }
}
