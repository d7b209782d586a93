//! Predicts the effects of the log entries that a shard has acknowledged but not yet applied.
//!
//! The checkers normally add a commit to the history when a shard applies it. With the planted bug
//! `shard-ack-before-sync`, a shard answers before that. The client then moves on, so a schema
//! change or the end of the run can overtake the commit. That alone loses nothing, because the
//! entry is still in the log. To avoid reporting a loss, the checkers run the rest of each log on a
//! copy of the replica at those two moments.
//!
//! For example, an INSERT waits for a slow disk while the following ALTER TABLE commits its
//! catalog. The shard will apply both in order, so the history must add the row before it adds the
//! column.
//!
//! On a correct shard, an entry that is not applied has promised nothing, and may yet be
//! overwritten. A prediction is therefore used only on evidence of an early acknowledgement: a
//! transaction or schema change has committed, although a shard has yet to apply one of its writes.
//!
//! The parent module defines *history*.

use super::commits::CommitChecker;
use super::logs::{Logs, ShardCommit, shard_call};
use crate::Process;
use crate::system::message::ShardCall;
use crate::system::service::{AppliedCall, LogOutput, SqlService};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_raft::{App, EntryData, Index, IndexedEntry};
use shardlab_runtime::lab::ClusterView;
use shardlab_sharding::app::{ApplyResult, ShardsApp};
use shardlab_sharding::store::GroupStore;
use shardlab_sql::shard::{ShardRequest, ShardStore};

/// What the shards will do unless they lose the ends of their logs.
#[derive(Debug, Default)]
pub(super) struct EarlyAcks {
    /// The calls of each group are in the order of its log.
    pub(super) calls: Vec<Rc<AppliedCall>>,
    /// The state of each affected shard after its last call.
    pub(super) shards: BTreeMap<usize, ShardStore>,
    /// The transactions of which a shard first learns through one of the calls.
    opened: BTreeSet<ShardCommit>,
}

fn shard_commit(call: &ShardCall) -> ShardCommit {
    ShardCommit { txn: call.context.txn.id, shard: call.shard.index() }
}

/// Whether the transaction of `call` is open on the call's shard.
fn is_open(group: &GroupStore<SqlService>, call: &ShardCall) -> bool {
    let store = group.served_shard(call.shard);
    store.is_some_and(|store| store.active_txns().any(|txn| txn.id == call.context.txn.id))
}

impl EarlyAcks {
    /// Empty unless some shard has evidently acknowledged a write before applying it.
    pub(super) fn predict(
        logs: &Logs,
        commits: &CommitChecker,
        cluster: &ClusterView<'_, Process>,
    ) -> Self {
        let is_committed_write = |call: &ShardCall| match &call.request {
            ShardRequest::StageSchema(_) => {
                commits.history.publications.contains_key(&call.context.txn.id)
                    && !logs.has_staged_schema(call)
            }
            request => {
                (request.is_write() || request.commits_in_one_phase())
                    && commits.commit_timestamp(call.context.txn.id).is_some()
            }
        };
        if !logs.unapplied_calls(cluster).iter().any(|call| is_committed_write(call)) {
            return Self::default();
        }
        let prediction = Self::run_logs(logs, cluster);
        // A retransmission may follow the commit even on a correct shard, but it has no effect. An
        // original write that matches no row still opens its transaction on the shard.
        let has_effect = |applied: &AppliedCall| {
            matches!(applied.call.request, ShardRequest::StageSchema(_))
                || applied.effects.rows_processed > 0
                || applied.effects.ended.is_some()
                || prediction.opened.contains(&shard_commit(&applied.call))
        };
        let mut calls = prediction.calls.iter();
        let has_early_ack =
            calls.any(|applied| is_committed_write(&applied.call) && has_effect(applied));
        if has_early_ack { prediction } else { Self::default() }
    }

    /// Applies the rest of each group's best log to a copy of that replica, and keeps the calls
    /// that the checkers have not seen.
    fn run_logs(logs: &Logs, cluster: &ClusterView<'_, Process>) -> Self {
        let mut prediction = Self::default();
        for (group, last_seen) in logs.last_indexes() {
            let replicas = cluster.nodes().filter_map(|node| match cluster.machine(node)? {
                Process::Server(server) => server.replica(group),
                _ => None,
            });
            // The most up-to-date log is the one that would win an election.
            let Some(replica) = replicas.max_by_key(|replica| replica.node().log().last()) else {
                continue;
            };
            let mut state = Rc::clone(replica.state());
            let next = Index(replica.node().applied_index().0 + 1);
            for IndexedEntry { index, entry } in replica.node().log().iter_from(next) {
                let EntryData::Command(command) = &entry.data else { continue };
                let was_open = shard_call(command).is_some_and(|call| is_open(&state.store, &call));
                let result = ShardsApp::<SqlService>::apply(&mut state, index, command, &());
                if let ApplyResult::Service(LogOutput::Shard(applied)) = result
                    && index > last_seen
                    && let Some(store) = state.store.served_shard(applied.call.shard)
                {
                    prediction.shards.insert(applied.call.shard.index(), store.clone());
                    if !was_open && is_open(&state.store, &applied.call) {
                        prediction.opened.insert(shard_commit(&applied.call));
                    }
                    prediction.calls.push(applied);
                }
            }
        }
        prediction
    }
}
