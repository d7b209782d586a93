//! The measurements that a lab supplies so that a session can say what an action did.
//!
//! Labs have different clients and protocols, but a user asks the same of each: did requests fail,
//! was data lost, and was there a leader? These types hold the answers in a common form.

use super::{ClusterView, Lab};
use crate::metric::Merge;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Debug;
use shardlab_base::{NodeId, Role, Time};

/// The requests of a cluster's clients during some period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequestCounts {
    /// New requests, including those that were queued or shed. Only an open loop must count them.
    pub arrived: u64,
    pub completed: u64,
    /// Requests that ended without an answer, or with an error.
    pub failed: u64,
    /// The part of `failed` for which the client gave up waiting.
    pub timed_out: u64,
    /// The part of `failed` that the client dropped without sending it.
    pub shed: u64,
    /// Requests that were sent more than once.
    pub retried: u64,
    /// Transactions that lost a conflict. A healthy database has some, so they are not `failed`.
    pub aborted: u64,
}

impl Merge for RequestCounts {
    fn merge(&mut self, other: &Self) {
        self.arrived += other.arrived;
        self.completed += other.completed;
        self.failed += other.failed;
        self.timed_out += other.timed_out;
        self.shed += other.shed;
        self.retried += other.retried;
        self.aborted += other.aborted;
    }
}

/// Requests that arrived together. A lab with too many to trace one by one reports them this way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestGroup {
    pub arrived_at: Time,
    pub count: u32,
}

/// The meaning of a lab's trace event for the measurement of actions.
#[derive(Clone, Copy, Debug, Default)]
pub struct EventEffect<'e> {
    pub requests: RequestCounts,
    /// The completed requests, if the event reports a batch rather than one attempt's outcome.
    pub batch: Option<&'e [RequestGroup]>,
    /// Some Raft group may have gained or lost its leader.
    pub changes_leader: bool,
    pub statement: Option<StatementReport<'e>>,
    pub query: Option<QueryReport<'e>>,
}

/// A result that is put into words only if an action waits for it.
pub trait ReportedResult: Debug {
    /// Describes the result without repeating the request, which the action's title names.
    fn answer_text(&self) -> String;
}

/// The progress of a *query*, which is a read outside any session, such as the audit of a bank.
#[derive(Clone, Copy, Debug)]
pub struct QueryReport<'e> {
    /// Tells apart the queries that one node runs at the same time.
    pub client: u32,
    pub stage: QueryStage<'e>,
}

/// The step of a query that an event reports.
#[derive(Clone, Copy, Debug)]
pub enum QueryStage<'e> {
    Started,
    Answered(&'e dyn ReportedResult),
    Failed,
}

/// Identifies the statement of a scripted session whose result an event reports.
#[derive(Clone, Copy, Debug)]
pub struct StatementReport<'e> {
    pub session: &'e str,
    /// `None` for a step that is not SQL.
    pub sql: Option<&'e str>,
    /// `None` if the text of the event describes the result well enough.
    pub result: Option<&'e dyn ReportedResult>,
    pub has_failed: bool,
    /// Whether the statement waits for a lock, so that another report will follow.
    pub is_blocked: bool,
}

/// The condition of a cluster's data. Unless noted, a field is a total since the start of the run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DataCounts {
    pub stale_reads: u64,
    /// Acknowledged writes of which no copy survives.
    pub lost_writes: u64,
    /// Writes that a storage engine has restored from its log after crashes.
    pub replayed_writes: u64,
    pub moved_bytes: u64,
    /// The keys to which a placement analysis, which stores no data, has given a new owner.
    pub reassigned_keys: u64,
    /// The value of `reassigned_keys` that theory predicts, as far as it predicts any.
    pub expected_reassigned_keys: u64,
    /// The keys of a placement analysis.
    pub placed_keys: u64,
    /// Writes that a node has kept for an unreachable replica.
    pub hints: u64,
    pub duplicate_ids: u64,
    /// IDs that are smaller than an earlier one.
    pub out_of_order_ids: u64,
    /// Whether the IDs contain a time, without which no clock can affect their order.
    pub has_timestamped_ids: bool,
    /// The keys that are now on no running replica.
    pub unavailable_keys: u64,
    /// The prepared transactions that are now asking for their outcome.
    pub in_doubt: u64,
}

/// One replica's own view of its Raft group.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaClaim<'r> {
    pub node: NodeId,
    pub term: u32,
    pub is_leader: bool,
    pub voters: &'r [NodeId],
    /// The old voters during joint consensus; otherwise empty.
    pub outgoing: &'r [NodeId],
}

/// Identifies a Raft group within its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupName {
    /// The cluster is a single group.
    Sole,
    /// The group that owns the shard map.
    Controller,
    /// A group that holds shards.
    Numbered(u32),
    /// A replicated server, which is known by its first replica.
    Server(NodeId),
}

/// A Raft group as an observer of the whole cluster sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupStatus {
    pub name: GroupName,
    /// The leader that can commit. One that is cut off from its majority does not count, although
    /// it may still believe that it leads.
    pub leader: Option<NodeId>,
    /// Whether some running replica reaches a majority, as it must to win an election.
    pub can_elect: bool,
    /// Whether the network separates `leader` from some client.
    pub is_cut_off_from_clients: bool,
    pub voters: Vec<NodeId>,
    /// The number of voters that are neither down nor paused.
    pub running_voters: usize,
    /// The IDs of the shards that the group serves.
    pub shards: Vec<u16>,
}

impl GroupStatus {
    /// The status of a group without shards. `replicas` lists those that have not crashed.
    #[must_use]
    pub fn new<L: Lab>(
        name: GroupName,
        replicas: &[ReplicaClaim<'_>],
        cluster: &ClusterView<'_, L>,
    ) -> Self {
        let usable = replicas
            .iter()
            .filter(|replica| replica.is_leader && reaches_majority(replica, replicas, cluster));
        let leader = usable.max_by_key(|replica| replica.term);
        let best_informed = leader.or_else(|| replicas.iter().max_by_key(|replica| replica.term));
        let voters = best_informed.map_or_else(Vec::new, |replica| replica.voters.to_vec());
        let is_running = |node: &&NodeId| cluster.running_machine(**node).is_some();
        let is_client = |node: &NodeId| {
            cluster.node_table().get(*node).is_some_and(|entry| entry.role == Role::Client)
        };
        let is_cut_off = |leader: &ReplicaClaim<'_>| {
            let mut clients = cluster.nodes().filter(is_client);
            clients.any(|client| !can_exchange(cluster, client, leader.node))
        };
        Self {
            name,
            leader: leader.map(|replica| replica.node),
            can_elect: leader.is_some()
                || replicas.iter().any(|replica| reaches_majority(replica, &[], cluster)),
            is_cut_off_from_clients: !cluster.is_fully_connected()
                && leader.is_some_and(is_cut_off),
            running_voters: voters.iter().filter(is_running).count(),
            voters,
            shards: Vec::new(),
        }
    }
}

fn can_exchange<L: Lab>(cluster: &ClusterView<'_, L>, first: NodeId, second: NodeId) -> bool {
    first == second || !(cluster.is_link_dead(first, second) || cluster.is_link_dead(second, first))
}

/// Whether a majority would receive and acknowledge the messages of `claimant`. Those of `rivals`
/// that have a later term would refuse. A candidate has no rivals, because it can raise its term.
fn reaches_majority<L: Lab>(
    claimant: &ReplicaClaim<'_>,
    rivals: &[ReplicaClaim<'_>],
    cluster: &ClusterView<'_, L>,
) -> bool {
    let would_acknowledge = |voter: NodeId| {
        let has_later_term =
            rivals.iter().any(|replica| replica.node == voter && replica.term > claimant.term);
        !has_later_term
            && cluster.running_machine(voter).is_some()
            && can_exchange(cluster, claimant.node, voter)
    };
    let has_majority = |voters: &[NodeId]| {
        2 * voters.iter().filter(|voter| would_acknowledge(**voter)).count() > voters.len()
    };
    cluster.running_machine(claimant.node).is_some()
        && has_majority(claimant.voters)
        && (claimant.outgoing.is_empty() || has_majority(claimant.outgoing))
}
