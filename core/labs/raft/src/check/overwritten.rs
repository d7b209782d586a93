//! Finds the acknowledged writes that were lost because another entry replaced theirs.
//!
//! A write's *version* is its log index, and the ledger assumes that every log which reaches that
//! index holds the write. This is sound only until the log *forks*. For example, a client is told
//! that `x = 1` is entry 5, and two of three disks then forget it. Their nodes can elect a leader
//! that commits another entry 5. Every log reaches that index again, but the write is gone.
//!
//! After a fork, the monitor in [`crate::check::invariants`] therefore looks up each acknowledged write in
//! the stores. The write is lost in either of two cases:
//!
//! - The new entry 5 does not write x. The newest leader has then applied index 5, yet its version
//!   of x is older or absent.
//! - The new entry 5 is `x = 2`. The version is then right and only the value differs, and such a
//!   copy is called *altered*. The write is lost once every replica whose disk reaches index 5
//!   holds an altered copy.
//!
//! Only the stores of running nodes can be inspected, so a crash can hide the evidence of a loss.
//! A key that was reported therefore stays lost until a store shows that write or a later one.
//!
//! `shardlab_runtime` defines *ledger*.

use crate::{Process, ReplicaEvent};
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
    let replicas = || {
        cluster.nodes().filter_map(|node| match cluster.machine(node)? {
            Process::Replica(replica) => Some(replica),
            Process::Client(_) => None,
        })
    };
    let leaders = replicas().filter(|replica| replica.raft().role() == raft::Role::Leader);
    let leader = leaders.max_by_key(|leader| leader.raft().term());
    let ledger = &common.ledger;
    let has_intact_copy = |key: &Key, version: Version| {
        replicas().any(|replica| {
            let copy = replica.store().latest_write(key);
            copy.is_some_and(|item| item.version >= version && !ledger.is_altered(item))
        })
    };
    let is_overwritten = |&(key, version): &(&Key, Version)| {
        let is_missing = leader.is_some_and(|leader| {
            version.0 <= leader.applied().0
                && leader.store().version(key).is_none_or(|stored| stored < version)
        });
        // Without a leader, an intact copy may be on the side of the fork that will be discarded.
        let is_still_lost =
            ledger.is_reported_lost(key) && (leader.is_none() || !has_intact_copy(key, version));
        is_missing || is_still_lost || has_only_altered_copies(key, version, cluster, ledger)
    };
    let overwritten = ledger.acked_versions().filter(is_overwritten);
    let overwritten = overwritten.map(|(key, _)| key.clone()).collect();
    let lost_before = common.ledger.lost();
    common.ledger.report_lost(overwritten);
    common.ledger.lost() != lost_before
}

/// Whether every node whose durable log reaches `version` is running, and has an altered copy of
/// `key` in its store. A node that is down may still hold the acknowledged value.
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
pub(crate) fn may_reveal_overwrite(observation: Observation<'_, Process>) -> bool {
    matches!(
        observation,
        Observation::Client(ClientEvent::Completed { outcome: Outcome::Written(_), .. })
            | Observation::Lab(ReplicaEvent::Raft(raft::RaftEvent::Committed { .. }))
            | Observation::Fault(Fault::Wiped)
    )
}
