//! The view model of a completed statement: result, annotated plan and per-shard costs.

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

/// Rows sampled to decide which columns are numeric.
const ROWS: usize = 50;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Fate {
    Answered,
    /// The engine returned an error.
    Refused,
    /// The result lacks the rows of unresponsive shards.
    Partial,
    /// The statement timed out.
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

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StatementFact {
    /// Sequence number and time of the completion event.
    pub event: (u32, Time),
    pub person: String,
    pub text: String,
    pub fate: Fate,
    /// A summary of the result, or the error with its position.
    pub said: String,
    /// Whether it is a read-only query that can be run again.
    pub is_repeatable: bool,
    pub took: Span,
    /// Column names, each with whether the column is numeric.
    pub columns: Vec<(String, bool)>,
    /// Row count. Fetch rows with `CompletedStatement::cells`.
    pub rows: usize,
    pub plan: Vec<PlanLine>,
    pub shards: Vec<LaneFact>,
    /// Rows and bytes sent over the network.
    pub moved: (u64, u64),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PlanLine {
    pub depth: usize,
    /// For a rejected alternative, the `join_strategy` that would force it.
    pub rejected: Option<&'static str>,
    pub text: String,
    /// `None` if the operator contacts no shard.
    pub share: Option<Share>,
    pub estimate: u64,
    pub parts: Vec<Share>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct LaneFact {
    pub name: String,
    /// `None` if the shard was not contacted.
    pub share: Option<Share>,
    pub is_slowest: bool,
    pub is_silent: bool,
    /// Set if the read was hedged; true if the hedge won.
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
    /// The formatted cells of a result row; empty if out of range.
    #[must_use]
    pub fn cells(&self, row: usize) -> Vec<String> {
        let cell = |value: &Value| match value {
            Value::Null => String::from("NULL"),
            value => value.shown(Dialect::Postgres),
        };
        let row = self.outcome.came.reply().and_then(|reply| reply.rows.get(row));
        row.map_or_else(Vec::new, |row| row.iter().map(cell).collect())
    }

    /// The complete result with a header line.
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

    /// Whether this is a successful read-only query, which is safe to run again.
    #[must_use]
    pub fn is_repeatable(&self) -> bool {
        let reply = self.outcome.came.reply();
        reply.is_some_and(|it| it.done.starts_with("SELECT") && !it.columns.is_empty())
            && self.outcome.plan.is_some()
    }

    /// Shards contacted, rows scanned, bytes transferred and latency in microseconds.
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

pub const FORCED: &str = "forced";

/// The latest execution of each distinct query, ignoring forced plans.
#[must_use]
pub fn queries(ended: &[Ended]) -> Vec<&Ended> {
    let mut all: Vec<&Ended> = Vec::new();
    for one in ended.iter().filter(|it| it.is_repeatable() && &*it.outcome.person != FORCED) {
        all.retain(|it| it.outcome.text != one.outcome.text);
        all.push(one);
    }
    all
}

/// The last ALTER or index statement, and the queries that ran both before and after it.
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
