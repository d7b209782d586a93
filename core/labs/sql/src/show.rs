//! A statement as a screen shows it: its answer as cells, its plan with what each step moved, and its shards with their times.

use super::cost::{Cost, Share};
use super::message::Came;
use super::tell;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Span, Time};
use shardlab_sql::spread::{JoinStrategy, Note as Plan};
use shardlab_sql::{Dialect, Value, csv};

use super::measure::Ended;

/// So many rows of an answer tell which columns hold numbers.
const ROWS: usize = 50;

/// What became of a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Fate {
    /// It was answered.
    Answered,
    /// The engine refuses it.
    Refused,
    /// It was answered without the rows of silent shards.
    Partial,
    /// A shard was silent.
    Unanswered,
}

impl Fate {
    pub(crate) fn of(result: &Came) -> Self {
        match result {
            Came::Done(_) => Self::Answered,
            Came::Part(..) => Self::Partial,
            Came::Refused(_) => Self::Refused,
            Came::Silent(_) | Came::Open(_) => Self::Unanswered,
        }
    }
}

/// A statement that has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StatementFact {
    /// The event that tells it, and when that was.
    pub event: (u32, Time),
    /// Who asked.
    pub person: String,
    /// The statement.
    pub text: String,
    /// What became of it.
    pub fate: Fate,
    /// The same in words. Of a mistake, with its place in the statement.
    pub said: String,
    /// Whether it is a read-only query that can be run again.
    pub is_repeatable: bool,
    /// How long it took.
    pub took: Span,
    /// The columns of the answer, each with whether it holds numbers.
    pub columns: Vec<(String, bool)>,
    /// How many rows it has; [`Ended::cells`] gives them.
    pub rows: usize,
    /// The plan.
    pub plan: Vec<PlanLine>,
    /// All shards.
    pub shards: Vec<LaneFact>,
    /// Rows and bytes that travelled.
    pub moved: (u64, u64),
}

/// A step of a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PlanLine {
    /// How deep it stands.
    pub depth: usize,
    /// It is a way that was not taken, and this `join_strategy` would force it.
    pub rejected: Option<&'static str>,
    /// What is done.
    pub text: String,
    /// What it moved, if shards were asked for it.
    pub share: Option<Share>,
    /// How many rows the planner expected of them.
    pub estimate: u64,
    /// What each of them did, and how many rows it gave.
    pub parts: Vec<Share>,
}

/// A shard's part of a statement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LaneFact {
    /// Its name.
    pub name: String,
    /// What it did, if it was asked.
    pub share: Option<Share>,
    /// It took longest of several.
    pub is_slowest: bool,
    /// It has not answered in time.
    pub is_silent: bool,
    /// Another replica was asked, too; true if that one answered first.
    pub hedged: Option<bool>,
}

fn lines(plan: &Plan, depth: usize, cost: &Cost, all: &mut Vec<PlanLine>) {
    let mut deeper = depth;
    if !plan.text.is_empty() {
        let of =
            |stage: usize| cost.stages.iter().find(|share| share.at as usize == stage).copied();
        all.push(PlanLine {
            depth,
            rejected: JoinStrategy::ALL
                .iter()
                .find(|it| it.1.is_some() && it.1 == plan.rejected)
                .map(|it| it.0),
            estimate: plan.estimate,
            parts: plan.stage.and_then(|stage| cost.parts.get(stage)).cloned().unwrap_or_default(),
            text: plan.text.clone(),
            share: plan.stage.and_then(of),
        });
        deeper += 1;
    }
    plan.below.iter().for_each(|below| lines(below, deeper, cost, all));
}

impl StatementFact {
    /// A statement as it ended.
    #[must_use]
    pub fn of(ended: &Ended) -> Self {
        let outcome = &*ended.outcome;
        let silent: &[u32] = match &outcome.came {
            Came::Done(_) | Came::Refused(_) => &[],
            Came::Part(_, shards) | Came::Silent(shards) | Came::Open(shards) => shards,
        };
        let said = match &outcome.came {
            Came::Refused(problem) => problem.shown(&outcome.text),
            _ => tell::came(outcome),
        };
        let (mut columns, mut rows) = (Vec::new(), 0);
        if let Some(reply) = outcome.came.reply() {
            let is_number = |at: usize| {
                let mut cells = reply.rows.iter().take(ROWS).filter_map(|row| row.get(at));
                cells.all(Value::is_number)
            };
            columns = reply.columns.iter().cloned().zip((0..).map(is_number)).collect();
            rows = reply.rows.len();
        }
        let (cost, mut plan) = (&outcome.cost, Vec::new());
        if let Some(tree) = &outcome.plan {
            lines(tree, 0, cost, &mut plan);
        }
        let slowest = cost.slowest().map(|share| share.at);
        let replicas = outcome.hedged.replicas.max(1);
        let name = |at: u32| {
            let nodes = (0..replicas).map(|it| format!("n{}", at + it * cost.all + 1));
            nodes.collect::<Vec<_>>().join(" ")
        };
        let lane = |at: u32| LaneFact {
            name: name(at),
            share: cost.shards.iter().find(|share| share.at == at).copied(),
            is_slowest: slowest == Some(at),
            is_silent: silent.iter().any(|node| node % cost.all == at),
            hedged: outcome.hedged.shards.iter().rev().find(|it| it.0 == at).map(|it| it.1),
        };
        Self {
            event: (ended.seq, ended.at),
            person: String::from(&*outcome.person),
            text: String::from(&*outcome.text),
            fate: Fate::of(&outcome.came),
            is_repeatable: ended.is_repeatable(),
            said,
            took: outcome.took,
            columns,
            rows,
            plan,
            shards: (0..cost.all).map(lane).collect(),
            moved: (cost.sum(|share| share.rows), cost.sum(|share| share.bytes)),
        }
    }
}

impl Ended {
    /// A row of the answer as it reads.
    #[must_use]
    pub fn cells(&self, row: usize) -> Vec<String> {
        let cell = |value: &Value| match value {
            Value::Null => String::from("NULL"),
            value => value.shown(Dialect::Postgres),
        };
        let row = self.outcome.came.reply().and_then(|reply| reply.rows.get(row));
        row.map_or_else(Vec::new, |row| row.iter().map(cell).collect())
    }

    /// All of the answer, below the names of its columns.
    #[must_use]
    pub fn csv(&self) -> String {
        let Some(reply) = self.outcome.came.reply() else { return String::new() };
        let head: Vec<Value> = reply.columns.iter().map(|name| Value::text(name)).collect();
        let mut text = csv::record(&head, Dialect::Postgres);
        for row in &reply.rows {
            text += &csv::record(row, Dialect::Postgres);
        }
        text
    }

    /// True if it was answered, read from shards and changed nothing: it may be run again.
    #[must_use]
    pub fn is_repeatable(&self) -> bool {
        let reply = self.outcome.came.reply();
        reply.is_some_and(|it| it.done.starts_with("SELECT") && !it.columns.is_empty())
            && self.outcome.plan.is_some()
    }

    /// The shards that it asked, the rows that they read, the bytes that moved, and its microseconds.
    #[must_use]
    pub fn figures(&self) -> [u64; 4] {
        let cost = &self.outcome.cost;
        [
            cost.shards.len() as u64,
            cost.sum(|it| it.work),
            cost.sum(|it| it.bytes),
            self.outcome.took.0,
        ]
    }
}

/// Who runs a query when a plan is forced.
pub const FORCED: &str = "forced";

/// Of each query its last run with the planner's own plan.
#[must_use]
pub fn queries(ended: &[Ended]) -> Vec<&Ended> {
    let mut all: Vec<&Ended> = Vec::new();
    for one in ended.iter().filter(|it| it.is_repeatable() && &*it.outcome.person != FORCED) {
        all.retain(|it| it.outcome.text != one.outcome.text);
        all.push(one);
    }
    all
}

/// The last statement that altered a table or made an index, and the queries that ran both before and after it.
#[must_use]
pub fn around_change(ended: &[Ended]) -> Option<(&Ended, Vec<[&Ended; 2]>)> {
    let changes = |done: &str| done.starts_with("ALTER") || done.ends_with("INDEX");
    let at =
        ended.iter().rposition(|it| it.outcome.came.reply().is_some_and(|it| changes(&it.done)))?;
    let (before, mut pairs) = (queries(&ended[..at]), Vec::new());
    for after in queries(&ended[at..]) {
        if let Some(before) = before.iter().find(|it| it.outcome.text == after.outcome.text) {
            pairs.push([*before, after]);
        }
    }
    (!pairs.is_empty()).then(|| (&ended[at], pairs))
}
