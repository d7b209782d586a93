//! Dry runs of statements on a copy of the cluster.
//!
//! A simulation event cannot be interrupted, so a slow statement would freeze the page. The copy
//! has no network or clock, and its `ExecutionBudget` reports progress and can cancel it. The UI
//! can thus learn what a statement costs before adding it to the scenario.

use super::inspect::shard_store;
use super::{Process, display};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{ExecutionBudget, Role, Time};
use shardlab_runtime::lab::LabView;
pub use shardlab_sql::limits::DEFAULT_WORK_LIMIT;
use shardlab_sql::parse::parse;
use shardlab_sql::{Cluster, Dialect, Progress, Reply, SqlResult};

/// Runs SQL statements as `client`. Returns the first error or the last result; `None` if they do
/// not parse, the gateway is down or a statement would block.
#[must_use]
pub fn run_on_copy(
    view: LabView<'_, Process>,
    (client, sql): (&str, &str),
    budget: &'static ExecutionBudget,
) -> Option<SqlResult<Reply>> {
    let (mut gateway, mut shards) = (None, Vec::new());
    for node in view.cluster.nodes() {
        if let Some(Process::Gateway(process)) = view.cluster.machine(node) {
            gateway = Some(process);
        } else if view.cluster.node_table().get(node)?.role == Role::Storage {
            shards.push(shard_store(view, node).cloned().unwrap_or_default());
        }
    }
    // `engine` is the gateway's SQL state, such as the catalog. If the client's session is busy,
    // `idle_session_id` returns an unused session.
    let (engine, session) = (gateway?.engine().clone(), gateway?.idle_session_id(client));
    // Storage nodes are ordered with the first replica of every shard first; keep only those.
    shards.truncate(engine.settings.shards);
    let (mut copy, mut last_result) = (Cluster::from_parts(engine, shards), None);
    copy.set_budget(Some(budget));
    for (statement, _) in parse(sql, Dialect::Postgres).ok()? {
        let Progress::Done(result) = copy.start(session, &statement) else { return None };
        if last_result.insert(result).is_err() {
            break;
        }
    }
    last_result
}

#[must_use]
pub fn summarize(result: &SqlResult<Reply>) -> String {
    match result {
        Err(error) => {
            let hint = error.hint.as_ref().map(|hint| format!("; {hint}"));
            format!("{error}{}", hint.unwrap_or_default())
        }
        Ok(reply) => summarize_reply(reply),
    }
}

fn summarize_reply(reply: &Reply) -> String {
    let [row] = &reply.rows[..] else { return reply.command_tag.clone() };
    let values: Vec<String> = row.iter().map(|it| it.to_text(Dialect::Postgres)).collect();
    values.join(", ")
}

/// Summarizes the first statement that completed at or after `at`.
#[must_use]
pub fn first_result_since(view: LabView<'_, Process>, at: Time) -> Option<String> {
    let outcome = &view.lab_metrics()?.completed.iter().find(|it| it.at >= at)?.outcome;
    let result =
        outcome.result.reply().map_or_else(|| display::describe_outcome(outcome), summarize_reply);
    Some(format!("Result of “{}”: {result}", display::abbreviate(&outcome.text)))
}
