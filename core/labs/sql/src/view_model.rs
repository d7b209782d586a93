//! Owned, serializable data for the lab's UI.
//!
//! A completed statement is identified by the sequence number of its trace event. Results can have millions of rows, so
//! they stay in the session and are fetched a window at a time.

use crate::Process;
use crate::fact::{self, SqlFact};
use crate::measure::Ended;
use crate::rehearse::rehearse;
use crate::show::{self, Fate, StatementFact};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::ops::Range;
use serde::Serialize;
use shardlab_base::{Patience, Span, Time};
use shardlab_runtime::lab::View;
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
    pub fate: Fate,
    /// Time from submission to completion.
    pub latency: Span,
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
    /// Whether this is an earlier execution of the same query with a different plan.
    pub plan_changed: bool,
}

/// The costs of two executions, each in the order of `CompletedStatement::cost_summary`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CostComparison {
    /// SQL text of the second execution.
    pub text: String,
    /// Costs of the first execution.
    pub before: [u64; 4],
    /// Costs of the second execution.
    pub after: [u64; 4],
}

impl CostComparison {
    fn new([before, after]: [&Ended; 2]) -> Self {
        Self {
            text: after.outcome.text.to_string(),
            before: before.figures(),
            after: after.figures(),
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
pub fn cluster(session: &Session, cluster: usize) -> Option<SqlFact> {
    fact::sql(session.cluster_view::<Process>(cluster)?)
}

/// The recently completed statements of a cluster, oldest first.
#[must_use]
pub fn statements(session: &Session, cluster: usize) -> Vec<StatementSummary> {
    let summarize = |Ended { seq, outcome, .. }: &Ended| StatementSummary {
        seq: *seq,
        client: outcome.person.to_string(),
        text: outcome.text.to_string(),
        fate: Fate::of(&outcome.came),
        latency: outcome.took,
    };
    history(session, cluster).iter().map(summarize).collect()
}

/// The outcome, plan and per-shard costs of a statement, without its rows.
#[must_use]
pub fn statement(session: &Session, seq: u32) -> Option<StatementFact> {
    find(session, seq).map(StatementFact::of)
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
    find(session, seq).map(Ended::csv)
}

/// The distinct read-only queries that a cluster ran recently.
#[must_use]
pub fn recent_queries(session: &Session, cluster: usize) -> Vec<String> {
    let queries = show::queries(history(session, cluster));
    queries.iter().map(|query| query.outcome.text.to_string()).collect()
}

/// The other read-only queries of all clusters. Empty unless `seq` is a read-only query itself.
#[must_use]
pub fn baselines(session: &Session, seq: u32) -> Vec<Baseline> {
    let Some(selected) = find(session, seq).filter(|it| it.is_repeatable()) else {
        return Vec::new();
    };
    let baselines = session.views::<Process>().flat_map(|view| {
        let others = completed(view).iter().filter(|it| it.seq != seq && it.is_repeatable());
        others.map(move |other| Baseline {
            seq: other.seq,
            at: other.at,
            cluster: view.site.name().into(),
            client: other.outcome.person.to_string(),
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
pub fn compare_costs(session: &Session, before: u32, after: u32) -> Option<CostComparison> {
    Some(CostComparison::new([find(session, before)?, find(session, after)?]))
}

/// The latest schema change, if some query ran both before and after it.
#[must_use]
pub fn schema_change(session: &Session, cluster: usize) -> Option<SchemaChange> {
    let history = history(session, cluster);
    let changed_at = show::around_change(history)?.0.seq;
    // Keep only the first execution after the change: later ones may meet unrelated faults.
    let mut kept: Vec<Ended> = Vec::new();
    for statement in history {
        if !kept.iter().any(|it| it.seq > changed_at && it.outcome.text == statement.outcome.text) {
            kept.push(statement.clone());
        }
    }
    let (change, pairs) = show::around_change(&kept)?;
    Some(SchemaChange {
        text: change.outcome.text.to_string(),
        queries: pairs.into_iter().map(CostComparison::new).collect(),
    })
}

/// Runs `sql` on a copy of every cluster until `budget` is spent, and returns the last cluster's error message, if any.
#[must_use]
pub fn dry_run(
    session: &Session,
    client: &str,
    sql: &str,
    budget: &'static Patience,
) -> Option<String> {
    let mut error = None;
    for view in session.views::<Process>() {
        error = rehearse(view, (client, sql), budget).and_then(Result::err);
    }
    error.map(|error| error.shown(sql))
}

fn completed(view: View<'_, Process>) -> &[Ended] {
    view.counts().map_or(&[], |measures| &measures.ended)
}

fn history(session: &Session, cluster: usize) -> &[Ended] {
    session.cluster_view(cluster).map_or(&[], completed)
}

fn find(session: &Session, seq: u32) -> Option<&Ended> {
    session.views::<Process>().flat_map(completed).find(|statement| statement.seq == seq)
}
