//! Builds the view models that the page and the CLI show for Raft replicas and clients.
//!
//! A replica that is up is shown with the contents of its memory, and one that is down with those
//! of its disk. `cluster.machine(node)` is a node's running process, or `None` while it is down.
//! The [crate documentation](crate) defines the terms.

mod entries;

use self::entries::{older_entries, visible_entries};
use crate::system::kv::Kv;
use crate::system::replica::Replica;
use crate::{Config, Process};
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::{Serialize, Serializer};
use shardlab_base::number::pluralize;
use shardlab_base::{Duration, NodeId, NodeTable, Role, Time};
use shardlab_raft::display::format_membership;
use shardlab_raft::progress::{Peer, ProgressState};
use shardlab_raft::{self as raft, EntryData};
use shardlab_runtime::lab::{ClusterView, CommandGoal, Field};

pub use self::entries::{EntryKind, LogEntryView, MAX_VISIBLE_ENTRIES};
pub use shardlab_raft::Role as RaftRole;

/// Why an admin command has not reached its `goal` (its intended result), or `None` if it has.
#[must_use]
pub fn pending_reason(cluster: ClusterView<'_, Process>, goal: &CommandGoal) -> Option<String> {
    let replica = |node: NodeId| match cluster.machine(node) {
        Some(Process::Replica(replica)) => Some(&**replica),
        Some(Process::Client(_)) | None => None,
    };
    let running = || cluster.nodes().filter_map(replica);
    let has_leader = running().any(|member| member.raft().role() == raft::Role::Leader);
    let is_initial_member = |node: NodeId| match cluster.config(node) {
        Some(Config::Replica(config)) => config.joins_as.is_none(),
        Some(Config::Client(_)) | None => false,
    };
    // The replica with the highest commit index has the most reliable membership.
    let is_member = |node: NodeId| {
        let most_advanced = running().max_by_key(|member| member.raft().commit_index());
        match most_advanced {
            Some(member) => member.raft().members().contains(node),
            None => stored_membership(cluster)
                .map_or(is_initial_member(node), |members| members.contains(node)),
        }
    };
    let waiting_for_leader_reason = || {
        let reason =
            if has_leader { "the leader has not executed it yet" } else { "there is no leader" };
        String::from(reason)
    };
    // A joining or leaving node asks the leader itself, so its own state shows what is pending.
    let command = match goal {
        CommandGoal::Join(node) => match replica(*node) {
            Some(member) if member.has_membership_request(*node) => {
                return Some(waiting_for_leader_reason());
            }
            Some(_) if is_initial_member(*node) && !is_member(*node) => {
                let reason = "a removed initial member does not ask to rejoin; use `members`";
                return Some(String::from(reason));
            }
            Some(_) => return None,
            None => return (!is_member(*node)).then(|| String::from("the node is down")),
        },
        CommandGoal::Leave(node) => match replica(*node) {
            _ if !is_member(*node) => return None,
            Some(member) if member.is_leaving() => return Some(waiting_for_leader_reason()),
            Some(_) => return Some(String::from("the node is no longer requesting to leave")),
            None => return Some(String::from("the node is down")),
        },
        // These commands change data placement, which a single Raft group does not have.
        CommandGoal::Weight { .. }
        | CommandGoal::Split(_)
        | CommandGoal::Merge(_)
        | CommandGoal::Move { .. } => return None,
        // A Raft-specific command, such as a leadership transfer. `resolve` maps its node names to
        // IDs, and returns `None` if it gives this cluster's leader nothing to execute.
        CommandGoal::Lab(lab_command) => {
            crate::language::admin::resolve(lab_command.get::<Process>()?, cluster)?
        }
    };
    // A replica keeps such a command until it considers the command finished. Ignore removed
    // replicas: the leader no longer contacts them, so they never learn that it was executed.
    let mut members = cluster.nodes().filter(|node| is_member(*node)).filter_map(replica);
    members.any(|member| member.is_command_pending(&command)).then(waiting_for_leader_reason)
}

/// The latest membership on the most up-to-date disk, or `None` if that disk records none.
fn stored_membership(cluster: ClusterView<'_, Process>) -> Option<Rc<raft::Membership>> {
    let disks = cluster.nodes().filter_map(|node| cluster.durable(node));
    let disk = disks.max_by_key(|disk| (disk.log.last().term, disk.log.last().index))?;
    let mut latest = disk.snapshot.as_ref().map(|snapshot| snapshot.members.clone());
    for indexed in disk.log.iter_from(raft::Index(1)) {
        if let EntryData::Members(members) = &indexed.entry.data {
            latest = Some(members.clone());
        }
    }
    latest
}

/// The Raft state of one replica. For a replica that is down, only the fields that its disk holds
/// are filled in.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ReplicaView {
    pub id: NodeId,
    pub name: String,
    /// Index of the cluster in the scenario.
    pub cluster: u32,
    /// `None` while the node is down.
    pub role: Option<RaftRole>,
    pub term: u32,
    /// The candidate voted for in the current term.
    pub voted_for: Option<NodeId>,
    pub leader: Option<NodeId>,
    pub membership: MembershipStatus,
    /// The election timer, from its start to its deadline.
    pub election_timer: Option<TimeSpan>,
    /// The leader lease, whose start is derived from its expiry.
    pub lease: Option<TimeSpan>,
    /// Responses received as a candidate.
    pub vote_responses: Vec<VoteView>,
    /// The last index that only the snapshot holds, or 0 if compaction has discarded no entry. The
    /// snapshot may reach further, because the log retains some entries for slow followers.
    pub snapshot_index: u64,
    pub last_index: u64,
    pub commit_index: u64,
    pub applied_index: u64,
    /// The tail of the log, at most `MAX_VISIBLE_ENTRIES` long.
    pub entries: Vec<LogEntryView>,
    /// The entries before the tail that lie near another replica's commit index or last index. They
    /// keep a replica comparable with the others long after it has crashed or been cut off.
    #[serde(skip)]
    pub older_entries: Vec<LogEntryView>,
    /// Replication progress of each peer. Empty unless this replica is the leader.
    pub progress: Vec<ProgressView>,
    /// The membership, formatted for display.
    pub membership_text: String,
    /// Voters of the old configuration during joint consensus.
    pub outgoing_voters: Vec<NodeId>,
    pub voters: Vec<NodeId>,
    pub learners: Vec<NodeId>,
    /// Target of the leadership transfer in progress.
    pub transferee: Option<NodeId>,
    /// Progress of the snapshot that the leader is sending, if any.
    pub snapshot_bytes_received: Option<u64>,
    /// The keys in the store, excluding deleted ones.
    pub key_count: u64,
    /// The disk lost acknowledged writes. Until the leader readmits the replica as if it were a new
    /// member, it neither votes nor counts towards a quorum.
    pub awaits_readmission: bool,
}

impl ReplicaView {
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.role == Some(RaftRole::Leader)
    }

    /// The entries that this view lists, in the order of their indexes.
    pub fn listed_entries(&self) -> impl Iterator<Item = &LogEntryView> {
        self.older_entries.iter().chain(&self.entries)
    }

    /// `None` if the log has no such entry, or if this view does not list it.
    #[must_use]
    pub fn entry(&self, index: u64) -> Option<&LogEntryView> {
        [&self.entries, &self.older_entries].into_iter().find_map(|entries| {
            entries.get(entries.binary_search_by_key(&index, |entry| entry.index).ok()?)
        })
    }

    fn empty(id: NodeId, name: &str, cluster: u32) -> Self {
        Self {
            id,
            name: String::from(name),
            cluster,
            role: None,
            term: 0,
            voted_for: None,
            leader: None,
            membership: MembershipStatus::NonMember,
            election_timer: None,
            lease: None,
            vote_responses: Vec::new(),
            snapshot_index: 0,
            last_index: 0,
            commit_index: 0,
            applied_index: 0,
            entries: Vec::new(),
            older_entries: Vec::new(),
            progress: Vec::new(),
            membership_text: String::new(),
            outgoing_voters: Vec::new(),
            voters: Vec::new(),
            learners: Vec::new(),
            transferee: None,
            snapshot_bytes_received: None,
            key_count: 0,
            awaits_readmission: false,
        }
    }
}

/// A period in global simulation time, as opposed to the time on a node's own clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeSpan {
    pub start: Time,
    pub end: Time,
}

/// Serialized as an array of the two fields.
impl Serialize for TimeSpan {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.start, self.end).serialize(serializer)
    }
}

/// A voter's response to a candidate or pre-candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VoteView {
    pub voter: NodeId,
    pub is_granted: bool,
}

/// Serialized as an array of the two fields.
impl Serialize for VoteView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.voter, self.is_granted).serialize(serializer)
    }
}

/// A replica's part in the group, according to its own log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum MembershipStatus {
    Voter,
    Learner,
    NonMember,
}

/// The leader's replication state for one peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ProgressView {
    pub node: NodeId,
    pub match_index: u64,
    pub next_index: u64,
    /// `probe`, `replicate` or `snapshot`.
    pub state: &'static str,
    /// Number of unacknowledged appends.
    pub in_flight: u32,
    /// Whether the peer has responded since the leader's last quorum check.
    pub recently_active: bool,
}

/// Where a client sends its requests, and how many are outstanding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClientView {
    pub id: NodeId,
    /// The replica that receives the next request, if already chosen.
    pub target: Option<NodeId>,
    /// Requests in flight or queued. A batch of operations counts as one.
    pub pending_requests: u32,
}

/// The clients of a cluster that are up.
pub fn clients(cluster: ClusterView<'_, Process>) -> impl Iterator<Item = ClientView> {
    cluster.nodes().filter_map(move |id| match cluster.machine(id)? {
        Process::Client(client) => Some(ClientView {
            id,
            target: client.router().presumed_leader(),
            pending_requests: client.pending_batch_count() as u32,
        }),
        Process::Replica(_) => None,
    })
}

/// All replicas of a cluster, including crashed ones.
pub fn replicas(cluster: ClusterView<'_, Process>) -> impl Iterator<Item = ReplicaView> {
    let nodes = cluster.nodes().filter_map(move |id| Some((id, cluster.node_table().get(id)?)));
    let replicas = nodes.filter(|(_, entry)| entry.role == Role::Replica);
    let views = replicas.map(move |(id, entry)| {
        let empty = ReplicaView::empty(id, &entry.name, entry.cluster as u32);
        match cluster.machine(id) {
            Some(Process::Replica(replica)) => running_view(cluster, id, replica, empty),
            Some(Process::Client(_)) | None => crashed_view(cluster, id, empty),
        }
    });
    let views: Vec<ReplicaView> = views.collect();
    let landmarks: BTreeSet<u64> =
        views.iter().flat_map(|view| [view.commit_index, view.last_index]).collect();
    views.into_iter().map(move |view| {
        let log = match cluster.machine(view.id) {
            Some(Process::Replica(replica)) => Some(replica.raft().log()),
            Some(Process::Client(_)) | None => cluster.durable(view.id).map(|disk| &disk.log),
        };
        let older_entries = log.map_or_default(|log| older_entries(log, &landmarks));
        ReplicaView { older_entries, ..view }
    })
}

fn running_view(
    cluster: ClusterView<'_, Process>,
    id: NodeId,
    replica: &Replica,
    empty: ReplicaView,
) -> ReplicaView {
    let raft = replica.raft();
    let members = raft.members();
    // The node's deadlines are relative to its local clock.
    let local_now = cluster.clock(id);
    let to_simulation_time = |local: Time| {
        if local >= local_now {
            cluster.now() + local.since(local_now)
        } else {
            cluster.now() - Duration(local_now.since(local).0.min(cluster.now().0))
        }
    };
    let election_timer = raft.election_deadline().map(|until| TimeSpan {
        start: to_simulation_time(raft.election_timer_start()),
        end: to_simulation_time(until),
    });
    let log = raft.log();
    let membership = if members.is_voter(id) {
        MembershipStatus::Voter
    } else if members.contains(id) {
        MembershipStatus::Learner
    } else {
        MembershipStatus::NonMember
    };
    let votes =
        raft.votes().iter().map(|vote| VoteView { voter: vote.voter, is_granted: vote.granted });
    let progress = raft.progress().iter().map(progress_view);
    ReplicaView {
        role: Some(raft.role()),
        term: raft.term().0,
        voted_for: raft.vote(),
        leader: raft.leader(),
        membership,
        election_timer,
        lease: raft.lease_until().map(|until| {
            let length = raft.config().lease.unwrap_or_default();
            let until = to_simulation_time(until);
            TimeSpan { start: until - Duration(length.0.min(until.0)), end: until }
        }),
        vote_responses: votes.collect(),
        snapshot_index: log.base().index.0,
        last_index: log.last().index.0,
        commit_index: raft.commit_index().0,
        applied_index: replica.applied().0,
        entries: visible_entries(log),
        progress: progress.collect(),
        membership_text: format_membership(members, cluster.node_table()),
        outgoing_voters: members.outgoing.clone(),
        voters: members.voters.clone(),
        learners: members.learners.clone(),
        transferee: raft.transferee(),
        snapshot_bytes_received: raft.incoming_snapshot().map(|incoming| incoming.received_bytes),
        key_count: replica.store().key_count() as u64,
        awaits_readmission: raft.needs_readmission(),
        ..empty
    }
}

/// Builds the view of a crashed node from its durable state.
fn crashed_view(cluster: ClusterView<'_, Process>, id: NodeId, empty: ReplicaView) -> ReplicaView {
    let Some(durable) = cluster.durable(id) else { return empty };
    let log = &durable.log;
    ReplicaView {
        term: durable.hard_state.term.0,
        voted_for: durable.hard_state.vote,
        snapshot_index: log.base().index.0,
        last_index: log.last().index.0,
        entries: visible_entries(log),
        ..empty
    }
}

fn progress_view(peer: &Peer<Kv>) -> ProgressView {
    let progress = &peer.progress;
    ProgressView {
        node: peer.node,
        match_index: progress.matched.0,
        next_index: progress.next.0,
        state: match progress.state {
            ProgressState::Probe { .. } => "probe",
            ProgressState::Replicate => "replicate",
            ProgressState::Snapshot { .. } => "snapshot",
        },
        in_flight: progress.inflight_count() as u32,
        recently_active: progress.recently_active,
    }
}

/// Label-value pairs for the node inspector.
#[must_use]
pub fn state_fields(process: &Process, nodes: &NodeTable) -> Vec<Field> {
    match process {
        Process::Replica(replica) => replica_fields(replica, nodes),
        Process::Client(client) => {
            let target = client.router().presumed_leader();
            let target =
                target.map_or_else(|| String::from("any replica"), |node| nodes.name(node));
            alloc::vec![
                Field::new("Target", target),
                Field::new("Pending operations", client.pending_batch_count().to_string()),
            ]
        }
    }
}

fn replica_fields(replica: &Replica, nodes: &NodeTable) -> Vec<Field> {
    let raft = replica.raft();
    let name =
        |node: Option<NodeId>| node.map_or_else(|| String::from("none"), |node| nodes.name(node));
    let mut fields = alloc::vec![
        Field::new("Role", String::from(raft.role().name())),
        Field::new("Term", raft.term().0.to_string()),
        Field::new("Voted for", name(raft.vote())),
        Field::new("Leader", name(raft.leader())),
        Field::new(
            "Log",
            format!("{} to {}", raft.log().base().index.0 + 1, raft.log().last().index.0)
        ),
        Field::new("Committed", raft.commit_index().0.to_string()),
        Field::new("Applied", replica.applied().0.to_string()),
        Field::new("Members", format_membership(raft.members(), nodes)),
        Field::new("Stored", pluralize(replica.store().key_count(), "key")),
        Field::new("Client sessions", replica.store().session_count().to_string()),
    ];
    if raft.needs_readmission() {
        let text =
            "lost acknowledged data; neither votes nor counts toward a quorum until readmitted";
        fields.push(Field::new("Excluded", String::from(text)));
    }
    for Peer { node, progress } in raft.progress() {
        let text = format!("matchIndex {}, nextIndex {}", progress.matched.0, progress.next.0);
        fields.push(Field::new(format!("Progress of {}", nodes.name(*node)), text));
    }
    fields
}

/// Summarizes the disk of a node that is down.
#[must_use]
pub fn describe_disk(_: &Config, durable: &raft::Durable<Kv>) -> Option<String> {
    Some(format_disk(durable))
}

fn format_disk(durable: &raft::Durable<Kv>) -> String {
    let last_index = durable.log.last().index.0;
    match &durable.snapshot {
        None => pluralize(last_index, "entry"),
        Some(snapshot) => {
            let snapshot_index = snapshot.last_included.index.0;
            format!("snapshot up to index {snapshot_index}, log up to index {last_index}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raft::{EntryId, Index, Term};

    #[test]
    fn disk_summary_names_snapshot_that_overlaps_log() {
        let mut disk = raft::Durable::<Kv>::default();
        let entries: Rc<[raft::Entry<Kv>]> =
            (0..9).map(|_| raft::Entry::new(Term(1), EntryData::Noop)).collect();
        disk.log.append(&entries);
        disk.log.compact(Index(2));
        let last_included = EntryId::new(Index(7), Term(1));
        let snapshot = raft::Snapshot::<Kv>::new(last_included, Rc::default(), Rc::default());
        disk.snapshot = Some(Rc::new(snapshot));
        assert_eq!(format_disk(&disk), "snapshot up to index 7, log up to index 9");
    }
}
