//! The functions through which the page reads a SQL cluster. They return owned, serializable data.
//!
//! A completed statement is identified by the sequence number of its trace event. Results can have
//! millions of rows, so they stay in the session and are fetched a window at a time.
//!
//! A `Session` is a simulation run, not a SQL session, and `cluster` is an index into the run's
//! clusters. The type parameter `Process` selects those of the SQL lab.

use crate::Process;
use crate::check::metrics::CompletedStatement;
use crate::system::event::{SqlEvent, StatementOutcome};
use crate::view::dry_run::run_on_copy;
use crate::view::inspect::{self, SqlClusterView, WorkloadView};
use crate::view::statement_view::{
    self, CompletionStatus, CostSummary, ExecutionPair, StatementView,
};
use crate::view::waterfall::traced;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::{Duration, ExecutionBudget, Time};
use shardlab_runtime::lab::LabView;
use shardlab_runtime::session::Session;

/// An entry in the list of completed statements.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StatementSummary {
    /// Sequence number of the completion event.
    pub seq: u32,
    /// The client that ran the statement.
    pub client: String,
    /// SQL text.
    pub text: String,
    /// Whether the statement succeeded.
    pub status: CompletionStatus,
    /// Time from submission to completion.
    pub latency: Duration,
}

/// A query execution that the selected one can be compared with.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
pub struct Baseline {
    /// Sequence number of the completion event.
    pub seq: u32,
    /// Completion time.
    pub at: Time,
    /// Cluster name.
    pub cluster: String,
    /// The client that ran the query.
    pub client: String,
    /// SQL text.
    pub text: String,
    /// Whether this is an earlier execution of the same query whose plan or estimates differ.
    pub plan_changed: bool,
}

/// The costs of two executions of a query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CostComparison {
    /// SQL text of the second execution.
    pub text: String,
    /// Costs of the first execution.
    pub before: CostSummary,
    /// Costs of the second execution.
    pub after: CostSummary,
}

impl CostComparison {
    fn new(ExecutionPair { before, after }: ExecutionPair<'_>) -> Self {
        Self {
            text: after.outcome.text.to_string(),
            before: before.cost_summary(),
            after: after.cost_summary(),
        }
    }
}

/// The effect of a DDL statement on query costs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SchemaChange {
    /// The DDL statement.
    pub text: String,
    /// The queries that ran both before and after it.
    pub queries: Vec<CostComparison>,
}

/// The current nodes, tables and open transactions of a cluster.
#[must_use]
pub fn cluster(session: &Session, cluster: usize) -> Option<SqlClusterView> {
    inspect::cluster_view(session.lab_view::<Process>(cluster)?)
}

/// The regions of a cluster and the traffic between them; `None` unless it spans several.
#[must_use]
pub fn region_map(session: &Session, cluster: usize) -> Option<inspect::RegionMapView> {
    inspect::region_map_view(session.lab_view::<Process>(cluster)?)
}

/// The status of a cluster's latest workload.
#[must_use]
pub fn workload(session: &Session, cluster: usize) -> Option<WorkloadView> {
    inspect::workload_view(session.lab_view::<Process>(cluster)?)
}

/// The recently completed statements of a cluster, oldest first.
#[must_use]
pub fn statements(session: &Session, cluster: usize) -> Vec<StatementSummary> {
    let summarize =
        |CompletedStatement { seq, outcome, .. }: &CompletedStatement| StatementSummary {
            seq: *seq,
            client: outcome.client.to_string(),
            text: outcome.text.to_string(),
            status: CompletionStatus::from_result(&outcome.result),
            latency: outcome.latency,
        };
    history(session, cluster).iter().map(summarize).collect()
}

/// The outcome, plan and per-shard costs of a statement, without its rows.
#[must_use]
pub fn statement(session: &Session, seq: u32) -> Option<StatementView> {
    find(session, seq).as_ref().map(StatementView::new)
}

/// The formatted cells of the result rows in `window`, which may extend past the last row.
#[must_use]
pub fn result_rows(session: &Session, seq: u32, window: Range<usize>) -> Vec<Vec<String>> {
    let Some(statement) = find(session, seq) else { return Vec::new() };
    window.map(|row| statement.cells(row)).take_while(|cells| !cells.is_empty()).collect()
}

/// The complete result of a statement as CSV.
#[must_use]
pub fn result_csv(session: &Session, seq: u32) -> Option<String> {
    find(session, seq).as_ref().map(CompletedStatement::csv)
}

/// The distinct read-only queries that a cluster ran recently.
#[must_use]
pub fn recent_queries(session: &Session, cluster: usize) -> Vec<String> {
    let queries = statement_view::latest_queries(history(session, cluster));
    queries.iter().map(|query| query.outcome.text.to_string()).collect()
}

/// The other read-only queries of all clusters. Empty unless `seq` is a read-only query itself.
#[must_use]
pub fn baselines(session: &Session, seq: u32) -> Vec<Baseline> {
    let Some(selected) = &find(session, seq).filter(CompletedStatement::is_rerunnable) else {
        return Vec::new();
    };
    let baselines = session.lab_views::<Process>().flat_map(|view| {
        let others =
            completed(view).iter().filter(|other| other.seq != seq && other.is_rerunnable());
        others.map(move |other| Baseline {
            seq: other.seq,
            at: other.at,
            cluster: view.cluster.name().into(),
            client: other.outcome.client.to_string(),
            text: other.outcome.text.to_string(),
            plan_changed: other.seq < seq
                && other.outcome.text == selected.outcome.text
                && other.outcome.plan != selected.outcome.plan,
        })
    });
    baselines.collect()
}

/// Compares the costs of two statements.
#[must_use]
pub fn compare_costs(session: &Session, before_seq: u32, after_seq: u32) -> Option<CostComparison> {
    let before = &find(session, before_seq)?;
    let after = &find(session, after_seq)?;
    Some(CostComparison::new(ExecutionPair { before, after }))
}

/// The latest schema change, if some query ran both before and after it.
#[must_use]
pub fn schema_change(session: &Session, cluster: usize) -> Option<SchemaChange> {
    let history = history(session, cluster);
    let ddl_seq = statement_view::queries_around_ddl(history)?.ddl.seq;
    // Keep only each query's first execution after the change, so that the comparison is not skewed
    // by faults injected later in the run.
    let mut relevant: Vec<CompletedStatement> = Vec::new();
    for statement in history {
        let is_repetition = relevant
            .iter()
            .any(|kept| kept.seq > ddl_seq && kept.outcome.text == statement.outcome.text);
        if !is_repetition {
            relevant.push(statement.clone());
        }
    }
    let change = statement_view::queries_around_ddl(&relevant)?;
    Some(SchemaChange {
        text: change.ddl.outcome.text.to_string(),
        queries: change.executions.into_iter().map(CostComparison::new).collect(),
    })
}

/// Runs `sql` on a copy of every cluster, and returns the last cluster's result. `budget` cancels a
/// statement that takes too much real time.
///
/// `None` if the cost is unknown: the SQL does not parse or would block, or a cluster is partly
/// down.
#[must_use]
pub fn dry_run(
    session: &Session,
    client: &str,
    sql: &str,
    budget: &'static ExecutionBudget,
) -> Option<Result<(), String>> {
    let mut result = Ok(());
    for view in session.lab_views::<Process>() {
        result = run_on_copy(view, client, sql, budget)?.map(drop);
    }
    Some(result.map_err(|error| error.render(sql)))
}

/// Whether trace event `seq` completes a statement of `client`, successfully or not.
#[must_use]
pub fn completes_statement(session: &Session, seq: u32, client: &str) -> bool {
    traced_outcome(session, seq, client).is_some()
}

/// Whether trace event `seq` completes the last statement that `client` has queued.
#[must_use]
pub fn completes_script(session: &Session, seq: u32, client: &str) -> bool {
    // A client starts its next statement in the event right after the completion.
    let next = session.trace().get(seq + 1).and_then(traced);
    completes_statement(session, seq, client) && !matches!(next, Some(SqlEvent::Started { .. }))
}

/// Whether trace event `seq` returns a result set to `client`.
#[must_use]
pub fn completes_query(session: &Session, seq: u32, client: &str) -> bool {
    let reply = traced_outcome(session, seq, client).and_then(|outcome| outcome.result.reply());
    reply.is_some_and(|reply| !reply.columns.is_empty())
}

/// Reads the trace, because the metrics retain only the most recent statements.
fn traced_outcome<'s>(
    session: &'s Session,
    seq: u32,
    client: &str,
) -> Option<&'s StatementOutcome> {
    match traced(session.trace().get(seq)?)? {
        SqlEvent::Completed(outcome) if &*outcome.client == client => Some(outcome),
        _ => None,
    }
}

fn completed(view: LabView<'_, Process>) -> &[CompletedStatement] {
    view.lab_metrics().map_or(&[], |metrics| &metrics.completed)
}

fn history(session: &Session, cluster: usize) -> &[CompletedStatement] {
    session.lab_view(cluster).map_or(&[], completed)
}

/// Prefers the metrics, which keep the latest statements long after the trace has evicted them. The
/// trace has the others, such as a statement into which the user has sought back.
fn find(session: &Session, seq: u32) -> Option<CompletedStatement> {
    let views = session.lab_views::<Process>().chain(session.final_lab_views::<Process>());
    if let Some(statement) = views.flat_map(completed).find(|statement| statement.seq == seq) {
        return Some(statement.clone());
    }
    let event = session.trace().get(seq)?;
    let SqlEvent::Completed(outcome) = traced(event)? else { return None };
    Some(CompletedStatement { at: event.at, seq, outcome: outcome.clone() })
}
