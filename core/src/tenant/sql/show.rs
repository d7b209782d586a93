//! A statement as a screen shows it: its answer as cells, its plan with what each step moved, and its shards with their times.

use super::cost::Share;
use super::message::Came;
use super::tell;
use crate::base::{Span, Time};
use crate::sql::spread::Note as Plan;
use crate::sql::{Dialect, Value};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::measure::Ended;

/// So many rows of an answer are shown.
const ROWS: usize = 50;

/// What became of a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

/// A statement that has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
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
    /// How long it took.
    pub took: Span,
    /// The columns of the answer, each with whether it holds numbers.
    pub columns: Vec<(String, bool)>,
    /// Its first rows.
    pub rows: Vec<Vec<String>>,
    /// How many rows come after these.
    pub more: usize,
    /// The plan.
    pub plan: Vec<PlanLine>,
    /// All shards.
    pub shards: Vec<LaneFact>,
    /// Rows and bytes that travelled.
    pub moved: (u64, u64),
}

/// A step of a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanLine {
    /// How deep it stands.
    pub depth: usize,
    /// It is a way that was not taken.
    pub rejected: bool,
    /// What is done.
    pub text: String,
    /// What it moved, if shards were asked for it.
    pub share: Option<Share>,
}

/// A shard's part of a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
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

fn lines(plan: &Plan, depth: usize, stages: &[Share], all: &mut Vec<PlanLine>) {
    let mut deeper = depth;
    if !plan.text.is_empty() {
        let of = |stage: usize| stages.iter().find(|share| share.at as usize == stage).copied();
        all.push(PlanLine {
            depth,
            rejected: plan.rejected,
            text: plan.text.clone(),
            share: plan.stage.and_then(of),
        });
        deeper += 1;
    }
    plan.below.iter().for_each(|below| lines(below, deeper, stages, all));
}

impl StatementFact {
    /// A statement as it ended.
    #[must_use]
    pub fn of(ended: &Ended) -> Self {
        let outcome = &*ended.outcome;
        let (fate, silent): (Fate, &[u32]) = match &outcome.came {
            Came::Done(_) => (Fate::Answered, &[]),
            Came::Part(_, silent) => (Fate::Partial, silent),
            Came::Refused(_) => (Fate::Refused, &[]),
            Came::Silent(shards) | Came::Open(shards) => (Fate::Unanswered, shards),
        };
        let said = match &outcome.came {
            Came::Refused(problem) => problem.shown(&outcome.text),
            _ => tell::came(outcome),
        };
        let (mut columns, mut rows, mut more) = (Vec::new(), Vec::new(), 0);
        if let Some(reply) = outcome.came.reply() {
            let is_number = |at: usize| {
                let mut cells = reply.rows.iter().take(ROWS).filter_map(|row| row.get(at));
                cells.all(Value::is_number)
            };
            columns = reply.columns.iter().cloned().zip((0..).map(is_number)).collect();
            let cell = |value: &Value| match value {
                Value::Null => String::from("NULL"),
                value => value.shown(Dialect::Postgres),
            };
            let shown = reply.rows.iter().take(ROWS);
            rows = shown.map(|row| row.iter().map(cell).collect()).collect();
            more = reply.rows.len().saturating_sub(ROWS);
        }
        let (cost, mut plan) = (&outcome.cost, Vec::new());
        if let Some(tree) = &outcome.plan {
            lines(tree, 0, &cost.stages, &mut plan);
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
            fate,
            said,
            took: outcome.took,
            columns,
            rows,
            more,
            plan,
            shards: (0..cost.all).map(lane).collect(),
            moved: (cost.sum(|share| share.rows), cost.sum(|share| share.bytes)),
        }
    }
}
