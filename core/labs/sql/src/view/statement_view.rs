//! The view model of a completed statement: result, annotated plan and per-shard costs.
//!
//! `view_model` calls this module for the statement that the user has selected.
//! `lib.rs` defines stages and hedged reads.

use crate::check::metrics::CompletedStatement;
use crate::system::cost::{CostEntry, StatementCost};
use crate::system::event::{Peer, StatementOutcome, StatementResult};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::Duration;
use shardlab_sharding::configuration::ShardId;
use shardlab_sql::distributed_planner::{ExplainNode as Plan, JoinStrategy};
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::parse::{ParsedStatement, parse};
use shardlab_sql::{Dialect, Reply, Value, csv};

/// Rows sampled to decide which columns are numeric.
const TYPE_SAMPLE_ROWS: usize = 50;

/// How a statement ended, without the details.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum CompletionStatus {
    Succeeded,
    /// The engine returned an error.
    Failed,
    /// The result lacks the rows of unresponsive shards.
    Partial,
    /// The statement timed out or lost its connection. It may have committed nevertheless.
    TimedOut,
}

impl CompletionStatus {
    pub(crate) fn from_result(result: &StatementResult) -> Self {
        match result {
            StatementResult::Done(_) => Self::Succeeded,
            StatementResult::Partial { .. } => Self::Partial,
            StatementResult::Error(_) => Self::Failed,
            StatementResult::TimedOut(_) | StatementResult::Unknown(_) => Self::TimedOut,
        }
    }
}

/// Everything that the page shows about one statement, except for its rows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StatementView {
    /// Sequence number of the completion event.
    pub seq: u32,
    pub client: String,
    pub text: String,
    pub status: CompletionStatus,
    /// A summary of the result, or the error with its position.
    pub message: String,
    /// Whether it is a read-only query that can be run again.
    pub is_rerunnable: bool,
    pub latency: Duration,
    pub columns: Vec<ResultColumnView>,
    /// The rows themselves are fetched with `CompletedStatement::cells`.
    pub row_count: usize,
    pub plan: Vec<PlanLine>,
    pub shards: Vec<ShardCostView>,
    /// Rows sent between the gateway and the shards, in both directions.
    pub transferred_rows: u64,
}

/// A column of a statement's result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ResultColumnView {
    pub name: String,
    /// Whether the first rows have only numbers and NULLs in this column.
    pub is_numeric: bool,
}

/// One operator of a plan, with the planner's estimate and the measured cost of its stage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PlanLine {
    /// The number of operators above this one, which is its indentation.
    pub depth: usize,
    /// If the line is a join plan that the planner rejected, the value of `SET join_strategy` that
    /// would force it.
    pub rejected_join_strategy: Option<&'static str>,
    pub text: String,
    /// The operator collects rows from shards, which its text names.
    pub is_gather: bool,
    /// `None` if the operator contacts no shard.
    pub cost: Option<CostEntry>,
    pub estimated_rows: u64,
    /// The share of each shard in `cost`.
    pub shard_costs: Vec<CostEntry>,
}

/// The part that one shard played in a statement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardCostView {
    pub name: String,
    /// `None` if the shard was not contacted.
    pub cost: Option<CostEntry>,
    pub is_slowest: bool,
    pub timed_out: bool,
}

/// Appends a line for each operator of `plan`, parents first.
fn flatten_plan(plan: &Plan, depth: usize, cost: &StatementCost, lines: &mut Vec<PlanLine>) {
    let mut child_depth = depth;
    // A node without text only groups its children.
    if !plan.text.is_empty() {
        let stage_cost =
            |stage: usize| cost.stages.iter().find(|entry| entry.index as usize == stage).copied();
        lines.push(PlanLine {
            depth,
            rejected_join_strategy: plan.rejected_strategy.map(JoinStrategy::keyword),
            estimated_rows: plan.estimated_rows,
            shard_costs: plan
                .stage
                .and_then(|stage| cost.stage_shards.get(stage))
                .cloned()
                .unwrap_or_default(),
            text: plan.text.clone(),
            is_gather: plan.stage.is_some(),
            cost: plan.stage.and_then(stage_cost),
        });
        child_depth += 1;
    }
    plan.children.iter().for_each(|child| flatten_plan(child, child_depth, cost, lines));
}

fn result_columns(reply: &Reply) -> Vec<ResultColumnView> {
    let is_numeric = |index: usize| {
        let mut cells = reply.rows.iter().take(TYPE_SAMPLE_ROWS).filter_map(|row| row.get(index));
        cells.all(Value::is_number_or_null)
    };
    let names = reply.columns.iter().enumerate();
    names
        .map(|(index, name)| ResultColumnView { name: name.clone(), is_numeric: is_numeric(index) })
        .collect()
}

/// One entry for each shard of the cluster, whether or not the statement contacted it.
fn shard_cost_views(outcome: &StatementOutcome) -> Vec<ShardCostView> {
    let unresponsive: &[Peer] = match &outcome.result {
        StatementResult::Done(_) | StatementResult::Error(_) => &[],
        StatementResult::Partial { unresponsive: peers, .. }
        | StatementResult::TimedOut(peers)
        | StatementResult::Unknown(peers) => peers,
    };
    let cost = &outcome.cost;
    let slowest = cost.slowest().map(|entry| entry.index);
    let shard_view = |index: u32| ShardCostView {
        name: format!("s{index}"),
        cost: cost.shards.iter().find(|entry| entry.index == index).copied(),
        is_slowest: slowest == Some(index),
        timed_out: unresponsive.contains(&Peer::Shard(ShardId(index as u16))),
    };
    (0..cost.shard_count).map(shard_view).collect()
}

impl StatementView {
    #[must_use]
    pub fn new(completed: &CompletedStatement) -> Self {
        let outcome = &*completed.outcome;
        let (reply, cost) = (outcome.result.reply(), &outcome.cost);
        let message = match &outcome.result {
            StatementResult::Error(error) => error.render(&outcome.text),
            _ => outcome.summary(),
        };
        let mut plan = Vec::new();
        if let Some(tree) = &outcome.plan {
            flatten_plan(tree, /* depth */ 0, cost, &mut plan);
        }
        Self {
            seq: completed.seq,
            client: String::from(&*outcome.client),
            text: String::from(&*outcome.text),
            status: CompletionStatus::from_result(&outcome.result),
            is_rerunnable: completed.is_rerunnable(),
            message,
            latency: outcome.latency,
            columns: reply.map_or_default(result_columns),
            row_count: reply.map_or(0, |reply| reply.rows.len()),
            plan,
            shards: shard_cost_views(outcome),
            transferred_rows: cost.sum(|entry| entry.rows),
        }
    }
}

/// Whether a statement with the command tag SELECT writes in a WITH clause. The text shows that
/// even if no row matched this time, whereas for an EXECUTE only the cost does.
fn writes_rows(outcome: &StatementOutcome) -> bool {
    let has_writing_cte = |parsed: &ParsedStatement| match &parsed.statement {
        Statement::Query(query) => query.has_writing_cte(),
        _ => false,
    };
    outcome.cost.totals.rows_written > 0
        || parse(&outcome.text, Dialect::Postgres).unwrap_or_default().iter().any(has_writing_cte)
}

impl CompletedStatement {
    /// The formatted cells of a result row; empty if out of range.
    #[must_use]
    pub fn cells(&self, row: usize) -> Vec<String> {
        let cell = |value: &Value| match value {
            Value::Null => String::from("NULL"),
            value => value.to_text(Dialect::Postgres),
        };
        let row = self.outcome.result.reply().and_then(|reply| reply.rows.get(row));
        row.map_or_else(Vec::new, |row| row.iter().map(cell).collect())
    }

    /// The complete result with a header line.
    #[must_use]
    pub fn csv(&self) -> String {
        let Some(reply) = self.outcome.result.reply() else { return String::new() };
        let header: Vec<Value> = reply.columns.iter().map(|name| Value::text(name)).collect();
        let mut text = csv::format_record(&header, Dialect::Postgres);
        for row in &reply.rows {
            text += &csv::format_record(row, Dialect::Postgres);
        }
        text
    }

    /// Whether this is a successful query that changes no rows, so that it can be run again.
    #[must_use]
    pub fn is_rerunnable(&self) -> bool {
        let Some(reply) = self.outcome.result.reply() else { return false };
        let is_query = reply.command_tag.starts_with("SELECT") && !reply.columns.is_empty();
        is_query && self.outcome.plan.is_some() && !writes_rows(&self.outcome)
    }
}

/// The client name under which the UI reruns a query with a forced join strategy.
pub const FORCED_PLAN_CLIENT: &str = "forced";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_select_can_write_in_its_with_clause() {
        let writes = |sql: &str| {
            let result = StatementResult::Done(Reply::default());
            writes_rows(&StatementOutcome::new("ann".into(), sql.into(), result))
        };
        assert!(writes("with gone as (delete from t returning id) select count(*) from gone"));
        assert!(!writes("with kept as (select id from t) select count(*) from kept"));
    }
}
