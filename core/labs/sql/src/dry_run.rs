//! Dry runs of statements on a copy of the cluster.
//!
//! A simulation event cannot be interrupted, so a slow statement would freeze the page. The copy
//! has no network or clock, and its `ExecutionBudget` reports progress and can cancel it. The UI
//! can thus learn what a statement costs before adding it to the scenario.

use super::inspect::{ClusterState, running_gateways};
use super::{Process, display};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{ExecutionBudget, Time};
use shardlab_runtime::lab::LabView;
use shardlab_sharding::configuration::ShardId;
pub use shardlab_sql::limits::DEFAULT_WORK_LIMIT;
use shardlab_sql::metadata::Metadata;
use shardlab_sql::parse::parse;
use shardlab_sql::shard::ShardStore;
use shardlab_sql::txn::Timestamp;
use shardlab_sql::{Cluster, Dialect, Progress, Reply, SqlResult};

/// Runs SQL statements as `client`. Returns the first error or the last result; `None` if they do
/// not parse, a part of the cluster is down or a statement would block.
#[must_use]
pub fn run_on_copy(
    view: LabView<'_, Process>,
    (client, sql): (&str, &str),
    budget: &'static ExecutionBudget,
) -> Option<SqlResult<Reply>> {
    let (mut copy, session) = copy_cluster(view, client)?;
    let mut last_result = None;
    copy.set_budget(Some(budget));
    for (statement, _) in parse(sql, Dialect::Postgres).ok()? {
        let Progress::Done(result) = copy.start(session, &statement) else { return None };
        if last_result.insert(result).is_err() {
            break;
        }
    }
    last_result
}

/// Returns the copy and the client's session in it.
pub(crate) fn copy_cluster(view: LabView<'_, Process>, client: &str) -> Option<(Cluster, u32)> {
    // A client that is new or busy gets an unused session.
    let connected =
        running_gateways(view).find_map(|gateway| Some((gateway, gateway.idle_session(client)?)));
    let (gateway, session) = connected.or(running_gateways(view).next().zip(Some(u32::MAX)))?;
    let (state, engine) = (ClusterState::new(view)?, gateway.engine().clone());
    let is_new = engine.catalog().version == Timestamp::ZERO;
    let initial = || is_new.then(|| Metadata::new(engine.settings.shards).into());
    let metadata = state.metadata().cloned().or_else(initial)?;
    let shard = |id: usize| {
        // A shard that its group has yet to create is empty.
        let may_be_missing = metadata.revision == 0 || id >= metadata.catalog.layout.shard_count();
        state
            .shard(ShardId(id as u16))
            .cloned()
            .or_else(|| may_be_missing.then(ShardStore::default))
    };
    let shards = (0..metadata.required_shards).map(shard).collect::<Option<_>>()?;
    Some((Cluster::from_parts(engine, metadata, shards), session))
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
