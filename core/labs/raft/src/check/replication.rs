//! Counts the keys that some member lacks, for the `replicated` invariant.
//!
//! A write is acknowledged once a majority has it, so the slowest member of a healthy group is
//! always a little behind. For example, a follower that is 80 ms away lacks the writes of the last
//! 80 ms whenever the run ends during traffic. That says nothing about replication, so the
//! invariant is then untested. A member that is down, cut off, or more than an election timeout
//! behind violates it. So does one whose log is corrupt, because a node notices and repairs that
//! only when it restarts.
//!
//! The ledger knows how far each disk's log reaches.
//!
//! `shardlab_runtime` defines *ledger*.

use crate::Process;
use crate::system::replica::Replica;
use alloc::collections::{BTreeSet, VecDeque};
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::{Index, Role};
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::metric::ReplicaLedger;

/// An advance of the group's commit index.
#[derive(Clone, Copy, Debug)]
struct Commit {
    at: Time,
    upto: Index,
}

/// The commits that a healthy follower may not have stored yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecentCommits {
    commits: VecDeque<Commit>,
    /// The commit index before the first of `commits`.
    expired_upto: Index,
}

impl RecentCommits {
    /// Notes that the commit index reached `upto` at the time `at`, and forgets overdue commits.
    pub(crate) fn record(&mut self, at: Time, upto: Index, leader: &Replica) {
        self.expired_upto = self.overdue_upto(at, leader);
        while self.commits.front().is_some_and(|commit| commit.upto <= self.expired_upto) {
            self.commits.pop_front();
        }
        self.commits.push_back(Commit { at, upto });
    }

    /// The index up to which every member should have stored the log by `now`.
    fn overdue_upto(&self, now: Time, leader: &Replica) -> Index {
        let max_lag = max_lag(leader);
        let overdue = self.commits.iter().take_while(|commit| now.since(commit.at) > max_lag);
        overdue.last().map_or(self.expired_upto, |commit| commit.upto)
    }
}

/// Raft assumes that replicating an entry takes far less than an election timeout.
fn max_lag(leader: &Replica) -> Duration {
    leader.raft().config().election_timeout.max
}

fn replica(cluster: ClusterView<'_, Process>, node: NodeId) -> Option<&Replica> {
    match cluster.machine(node)? {
        Process::Replica(replica) => Some(&**replica),
        Process::Client(_) => None,
    }
}

/// The members as of the latest commit, and those that the most advanced replica is adding. `None`
/// if every replica is down.
fn members(cluster: ClusterView<'_, Process>, ledger: &ReplicaLedger) -> Option<BTreeSet<NodeId>> {
    let replicas = cluster.nodes().filter_map(|node| replica(cluster, node)).map(Replica::raft);
    let most_advanced = replicas.max_by_key(|raft| (raft.commit_index(), raft.term()))?;
    Some(most_advanced.members().all_nodes().chain(ledger.members().iter().copied()).collect())
}

/// The number of keys of which `node` holds another value than was acknowledged, as after an
/// `edit`. Its log may have the full length, but it is no replica of those writes.
fn altered_keys(cluster: ClusterView<'_, Process>, ledger: &ReplicaLedger, node: NodeId) -> u64 {
    if !ledger.may_have_altered_copies() {
        return 0;
    }
    replica(cluster, node).map_or(0, |replica| {
        replica.store().items().filter(|item| ledger.is_altered(item)).count() as u64
    })
}

/// The number of keys that the least complete member lacks.
pub(crate) fn under_replicated(
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
) -> Option<u64> {
    let missing_keys =
        |node| ledger.keys_missing_from_log(node).max(altered_keys(cluster, ledger, node));
    members(cluster, ledger)?.into_iter().map(missing_keys).max()
}

/// Whether a restart would keep all of the node's log. Like the ledger, this counts the writes that
/// a lying disk has yet to sync.
fn has_intact_log(cluster: ClusterView<'_, Process>, node: NodeId) -> bool {
    let unsynced = cluster.acked_unsynced_state(node);
    let disk = unsynced.as_ref().or(cluster.durable(node));
    disk.is_some_and(|disk| !disk.loses_entries_on_recovery())
}

/// Whether some members lack writes, but only ones committed within the last `max_lag`, which
/// the leader is able to send them.
pub(crate) fn lacks_only_recent_writes(
    cluster: ClusterView<'_, Process>,
    ledger: &ReplicaLedger,
    recent_commits: &RecentCommits,
) -> bool {
    let running = cluster.nodes().filter(|node| cluster.running_machine(*node).is_some());
    let replicas = running.filter_map(|node| Some((node, replica(cluster, node)?)));
    let leaders = replicas.filter(|(_, replica)| replica.raft().role() == Role::Leader);
    let Some((leader_id, leader)) = leaders.max_by_key(|(_, leader)| leader.raft().term()) else {
        return false;
    };
    let Some(members) = members(cluster, ledger) else { return false };
    let overdue_upto = recent_commits.overdue_upto(cluster.now(), leader);
    let is_keeping_up = |node: NodeId| {
        cluster.running_machine(node).is_some()
            && (node == leader_id || !cluster.are_disconnected(leader_id, node))
            && has_intact_log(cluster, node)
            && ledger.durable_index(node).is_some_and(|last| last >= overdue_upto.0)
    };
    let mut lagging =
        members.iter().copied().filter(|node| ledger.keys_missing_from_log(*node) > 0).peekable();
    // An altered value is not lag, because no amount of waiting repairs it.
    lagging.peek().is_some()
        && lagging.all(is_keeping_up)
        && members.iter().all(|node| altered_keys(cluster, ledger, *node) == 0)
}
