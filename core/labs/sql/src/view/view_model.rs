//! The functions through which the page reads a SQL cluster. They return owned, serializable data.
//!
//! A completed statement is identified by the sequence number of its trace event. Results can have
//! millions of rows, so they stay in the session and are fetched a window at a time.
//!
//! A `Session` is a simulation run, not a SQL session, and `cluster` is an index into the run's
//! clusters. The type parameter `Process` selects those of the SQL lab.

use crate::Process;
use crate::check::metrics::CompletedStatement;
use crate::language::command::InvalidSql;
use crate::system::event::{SqlEvent, StatementOutcome};
use crate::view::dry_run::run_on_copy;
use crate::view::inspect::{self, SqlClusterView, WorkloadView};
use crate::view::statement_view::{CompletionStatus, StatementView};
use crate::view::waterfall::traced;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::{Duration, ExecutionBudget};
use shardlab_runtime::lab::LabView;
use shardlab_runtime::session::Session;
use shardlab_sql::Dialect;

/// The SQLSTATE class of syntax errors and unknown names.
const SYNTAX_OR_NAME_CLASS: &str = "42";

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

/// The lines of the plan that the planner would now choose for `sql`, or else of its error.
#[must_use]
pub fn explain(session: &Session, cluster: usize, sql: &str) -> Vec<String> {
    static UNLIMITED: ExecutionBudget = ExecutionBudget::new(|_| 0);
    let explained = session.lab_view::<Process>(cluster).and_then(|view| {
        run_on_copy(view, /* client */ "", &alloc::format!("explain {sql}"), &UNLIMITED)
    });
    match explained {
        Some(Ok(reply)) => {
            let cells = reply.rows.iter().filter_map(|row| row.first());
            cells.map(|line| line.to_text(Dialect::Postgres)).collect()
        }
        Some(Err(error)) => [error.to_string()].into(),
        None => ["No plan can be made while a part of the cluster is down.".into()].into(),
    }
}

/// Runs `sql` on a copy of every cluster. `budget` cancels a statement that takes too much real time.
/// The error is a mistake in the text, such as an unknown column. Any other, such as a duplicate key,
/// is a result that is worth seeing in the run.
///
/// `None` if the cost is unknown: the SQL does not parse or would block, or a cluster is partly
/// down.
#[must_use]
pub fn dry_run(
    session: &Session,
    client: &str,
    sql: &str,
    budget: &'static ExecutionBudget,
) -> Option<Result<(), InvalidSql>> {
    let mut result = Ok(());
    for view in session.lab_views::<Process>() {
        result = run_on_copy(view, client, sql, budget)?.map(drop);
    }
    Some(match result {
        Err(error)
            if error.span.is_some() && error.state.code().starts_with(SYNTAX_OR_NAME_CLASS) =>
        {
            Err(InvalidSql::new(&error, sql))
        }
        _ => Ok(()),
    })
}

/// Whether trace event `seq` completes a statement of `client`, successfully or not.
#[must_use]
pub fn completes_statement(session: &Session, seq: u32, client: &str) -> bool {
    traced_outcome(session, seq, client).is_some()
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
