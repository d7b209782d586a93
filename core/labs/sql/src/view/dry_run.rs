//! Dry runs of statements on a copy of the cluster.
//!
//! A simulation event cannot be interrupted, so a slow statement would freeze the page. The copy
//! has no network or clock, and its `ExecutionBudget` reports progress and can cancel it. The UI
//! can thus learn what a statement costs before adding it to the scenario.

use super::display;
use super::inspect::{ClusterState, running_gateways};
use crate::Process;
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
    client: &str,
    sql: &str,
    budget: &'static ExecutionBudget,
) -> Option<SqlResult<Reply>> {
    let ClusterCopy { mut cluster, session } = copy_cluster(view, client)?;
    let mut last_result = None;
    cluster.set_budget(Some(budget));
    for parsed in parse(sql, Dialect::Postgres).ok()? {
        let Progress::Done(result) = cluster.start(session, &parsed.statement) else { return None };
        if result.is_err() {
            return Some(result);
        }
        last_result = Some(result);
    }
    last_result
}

/// A single-process copy of a simulated cluster's current state.
pub(crate) struct ClusterCopy {
    pub(crate) cluster: Cluster,
    /// The client's session in the copy, which may have an open transaction.
    pub(crate) session: u32,
}

/// Copies a gateway's engine, the metadata and all shards. Returns `None` if one of them is down.
pub(crate) fn copy_cluster(view: LabView<'_, Process>, client: &str) -> Option<ClusterCopy> {
    /// For a client that is new or busy.
    const UNUSED_SESSION: u32 = u32::MAX;
    let connected =
        running_gateways(view).find_map(|gateway| Some((gateway, gateway.idle_session(client)?)));
    let (gateway, session) = match connected {
        Some(connected) => connected,
        None => (running_gateways(view).next()?, UNUSED_SESSION),
    };
    let (state, engine) = (ClusterState::new(view)?, gateway.engine().clone());

    // The controllers store no metadata until the first schema change.
    let is_new = engine.catalog().version == Timestamp::ZERO;
    let initial_metadata = || is_new.then(|| Metadata::new(engine.settings.shards).into());
    let metadata = state.metadata().cloned().or_else(initial_metadata)?;

    let copy_shard = |id: usize| {
        // A group may have yet to create the shard, which is then empty: either nothing has been
        // stored anywhere, or resharding is only adding it. Any other missing shard is down.
        let is_being_added = id >= metadata.catalog.layout.shard_count();
        let may_be_missing = metadata.revision == 0 || is_being_added;
        let store = state.shard(ShardId(id as u16)).cloned();
        store.or_else(|| may_be_missing.then(ShardStore::default))
    };
    let shards = (0..metadata.required_shards).map(copy_shard).collect::<Option<_>>()?;
    Some(ClusterCopy { cluster: Cluster::from_parts(engine, metadata, shards), session })
}

/// One line for a result: the error, the values of its only row, or else its command tag.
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
    let values: Vec<String> = row.iter().map(|value| value.to_text(Dialect::Postgres)).collect();
    values.join(", ")
}

/// Summarizes the first statement that completed at or after `at`.
#[must_use]
pub fn first_result_since(view: LabView<'_, Process>, at: Time) -> Option<String> {
    let completed = &view.lab_metrics()?.completed;
    let outcome = &completed.iter().find(|statement| statement.at >= at)?.outcome;
    let result = outcome.result.reply().map_or_else(|| outcome.summary(), summarize_reply);
    Some(format!("Result of “{}”: {result}", display::abbreviate(&outcome.text)))
}
