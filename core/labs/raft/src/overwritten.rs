//! Finds the acknowledged writes that were lost because another entry replaced theirs.
//!
//! The *ledger* is the runtime's record of which node holds which write. It identifies a write by
//! its log index, which is sound only until the log *forks*. For example, if two of three disks
//! forget entry 5, their nodes can elect a leader that commits another entry 5. Every log then
//! reaches that index, but the write is gone.
//!
//! After a fork, the monitor in [`crate::invariants`] therefore looks up each acknowledged write in
//! the store of the newest leader. It also compares values, because the other entry 5 may write the
//! same key. A copy with the acknowledged version but another value is called *altered*.

use super::{Process, ReplicaEvent};
use shardlab_base::NodeId;
use shardlab_raft as raft;
use shardlab_runtime::client::{ClientEvent, Outcome};
use shardlab_runtime::lab::{ClusterView, Observation};
use shardlab_runtime::metric::{CommonMetrics, ReplicaLedger};
use shardlab_sim::Fault;
use shardlab_storage::{Key, Version};

/// Reports as lost each acknowledged write that the newest leader lacks, although it has applied
/// the log up to the write's index, and each write of which only altered copies remain. Returns
/// whether the number of lost keys changed.
pub(crate) fn report_overwritten_keys(
    cluster: &ClusterView<'_, Process>,
    common: &mut CommonMetrics,
) -> bool {
    let replicas = cluster.nodes().filter_map(|node| match cluster.machine(node)? {
        Process::Replica(replica) => Some(replica),
        Process::Client(_) => None,
    });
    let leaders = replicas.filter(|replica| replica.raft().role() == raft::Role::Leader);
    let Some(leader) = leaders.max_by_key(|leader| leader.raft().term()) else { return false };
    let is_overwritten = |(key, version): &(&Key, Version)| {
        let is_missing = version.0 <= leader.applied().0
            && leader.store().version(key).is_none_or(|stored| stored < *version);
        is_missing || has_only_altered_copies(key, *version, cluster, &common.ledger)
    };
    let overwritten = common.ledger.acked_versions().filter(is_overwritten);
    let overwritten = overwritten.map(|(key, _)| key.clone()).collect();
    let lost_before = common.ledger.lost();
    common.ledger.report_lost(overwritten);
    common.ledger.lost() != lost_before
}

/// Whether every disk whose log reaches `version` is known to hold another value of `key` there.
fn has_only_altered_copies(
    key: &Key,
    version: Version,
    cluster: &ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) -> bool {
    let is_altered = |node: NodeId| match cluster.machine(node) {
        Some(Process::Replica(replica)) => {
            replica.store().latest_write(key).is_some_and(|item| ledger.is_altered(item))
        }
        _ => false,
    };
    let lacks_entry = |node: NodeId| ledger.durable_index(node).is_none_or(|last| last < version.0);
    cluster.nodes().any(is_altered)
        && cluster.nodes().all(|node| lacks_entry(node) || is_altered(node))
}

/// Whether the event acknowledges a write, extends a committed log or erases a disk.
pub(crate) fn may_reveal_overwrite(observation: Observation<'_, ReplicaEvent>) -> bool {
    matches!(
        observation,
        Observation::Client(ClientEvent::Completed { outcome: Outcome::Written(_), .. })
            | Observation::Lab(ReplicaEvent::Raft(raft::RaftEvent::Committed { .. }))
            | Observation::Fault(Fault::Wiped)
    )
}
