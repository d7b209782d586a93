//! The view model of a group's close-up, which spells out its entries, values and messages.
//!
//! It complements [`ReplicaView`](crate::view::view_model::ReplicaView), which has the roles, terms and
//! timers. `recent` recovers from the trace what no node remembers, and `wording` finds the labels.

mod recent;
mod wording;

use crate::Process;
use crate::system::read_mode::ReadMode;
use crate::system::replica::{ReadCondition, Replica, session_owner};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use recent::RecentEvents;
use serde::Serialize;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::{self as raft, Index};
use shardlab_runtime::client::display::LatestRequest;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::scenario::ast::Command;
use shardlab_runtime::session::Session;
use shardlab_sim::SimEventKind;
use shardlab_storage::Value;

const MAX_LISTED_KEYS: usize = 3;
const MAX_LISTED_SESSIONS: usize = 3;
const MAX_LABELLED_MESSAGES: usize = 64;

/// The details of one group at the playhead.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct GroupCloseup {
    pub replicas: BTreeMap<NodeId, ReplicaDetails>,
    pub clients: BTreeMap<NodeId, ClientDetails>,
    /// The first distinct values that clients wrote, in order.
    pub written_values: Vec<String>,
    /// A client has appended to a value, which is the kind of command that a retry would corrupt.
    pub has_appends: bool,
    /// The latest operation of each client.
    pub requests: BTreeMap<NodeId, LatestRequest>,
    /// By the sequence number of the send. A routine heartbeat has an empty label. Besides the
    /// messages in flight, it has those with which a leader tried to confirm its latest read.
    pub message_labels: BTreeMap<u32, String>,
    /// An index that was committed, although the newest leader lacks that entry.
    pub lost_entry: Option<u64>,
    /// The ledger finds that an acknowledged write is lost.
    pub has_lost_write: bool,
    /// How much faster than true time each node's clock runs, in parts per million.
    pub clock_drift_ppm: BTreeMap<NodeId, i32>,
    /// The leases and promises, by their holders. `None` unless the group reads with leases.
    pub lease_periods: Option<BTreeMap<NodeId, LeasePeriod>>,
}

/// The contents of one replica. Only the log and the snapshot survive a crash.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct ReplicaDetails {
    /// By log index, limited to the range that the caller asked for.
    pub entries: BTreeMap<u64, LabelledEntry>,
    /// The labels of the entries that the replica last discarded in favor of a leader's, by index.
    pub erased_entries: BTreeMap<u64, String>,
    /// The other nodes whose votes have reached the replica since it last became a candidate.
    pub received_votes: BTreeSet<NodeId>,
    /// The last index that the snapshot covers, or 0.
    pub snapshot_end: u64,
    /// A few applied values, by key.
    pub state: BTreeMap<String, String>,
    /// `None` unless the replica has a read to show.
    pub read: Option<ReadProgress>,
    /// The number of the latest applied request of a few clients.
    pub session_table: BTreeMap<NodeId, u32>,
    /// The time since the replica was last known to be up to date, in microseconds.
    pub age_micros: Option<u64>,
}

/// The numbers that a client sends along with its requests.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct ClientDetails {
    /// The number of the latest request, which its retries repeat.
    pub request_number: Option<u32>,
    /// The entry that a replica must have applied to serve this client's reads, or 0.
    pub min_index: u64,
    /// Set if the client reads with bounded staleness.
    pub max_age_micros: Option<u64>,
}

/// Identifies the request from which a log entry was made.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct RequestId {
    pub client: NodeId,
    pub number: u32,
}

/// A log entry with its command in plain words, such as `x = 1`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LabelledEntry {
    pub label: String,
    /// One word for the command, such as `write`.
    pub kind: &'static str,
    /// The term of the leader that created the entry.
    pub term: u32,
    /// The entry is on the replica's disk, and not only in its memory.
    pub is_synced: bool,
    /// The replica recognized the command as a retry, and skipped it.
    pub is_duplicate: bool,
    /// `None` for an entry that no client asked for.
    pub request: Option<RequestId>,
    /// The value that the command's first operation writes.
    pub value: Option<String>,
}

/// A leader's lease, or a follower's promise not to vote, on which a lease rests.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LeasePeriod {
    /// The length on the node's own clock.
    pub local_micros: u64,
    /// The period in true time, assuming that the clock keeps its present speed.
    pub micros: Range<u64>,
}

/// How far a replica has got with its latest read.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct ReadProgress {
    /// A label such as `2 of 3 confirm`.
    pub text: String,
    pub is_waiting: bool,
    /// The commit index that a leader noted when the read arrived.
    pub read_index: Option<u64>,
    /// The voters that have confirmed the leadership for this read, including the leader.
    pub confirmed_by: Vec<NodeId>,
}

/// The subject of a close-up, which decides how its messages are worded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topic {
    Log,
    /// The log is not drawn, so a new leader's no-op and its acknowledgements do not mention it.
    Election,
    /// Like `Election`, but each message also states its sender's term.
    Terms,
    /// Appends and requests for votes name the entry that the receiver compares with its own log.
    LogChecks,
    /// Like `Log`, but a heartbeat states the commit index that it carries.
    Commits,
}

/// Describes a group, with the log entries at `indexes`.
#[must_use]
pub fn group(session: &Session, cluster: usize, indexes: &[u64], topic: Topic) -> GroupCloseup {
    let Some(lab) = session.lab_view::<Process>(cluster) else { return GroupCloseup::default() };
    let nodes = lab.cluster;
    let recent = RecentEvents::scan(session, nodes);
    let in_flight = session.playback_run().world.in_flight();
    let labels = in_flight.filter(|sent| nodes.contains(sent.from)).filter_map(|sent| {
        let message = sent.message.get::<Process>()?;
        let confirms_read = recent.confirms_read(message, sent.from, sent.to);
        let mut label = wording::message(message, topic, confirms_read, nodes.node_table());
        if !label.is_empty() && recent.delayed_sends.contains(&sent.send_seq) {
            label.push_str("\n(delayed)");
        }
        Some((sent.send_seq, label))
    });
    let questions = recent.read_questions().map(|seq| (seq, wording::READ_QUESTION.into()));
    let details = |node| Some((node, replica_details(nodes, node, indexes, &recent)?));
    let mut running = nodes.nodes().filter_map(|node| running_replica(nodes, node));
    let uses_leases = running.any(|replica| replica.raft().config().lease.is_some());
    let period = |node| Some((node, lease_period(session, nodes, node)?));
    GroupCloseup {
        replicas: nodes.nodes().filter_map(details).collect(),
        clients: nodes
            .nodes()
            .filter_map(|node| Some((node, client_details(nodes, node, &recent)?)))
            .collect(),
        written_values: recent.written_values.clone(),
        has_appends: recent.has_appends,
        requests: recent.requests(&lab.metrics.client),
        message_labels: questions.chain(labels.take(MAX_LABELLED_MESSAGES)).collect(),
        clock_drift_ppm: nodes.nodes().map(|node| (node, nodes.drift_ppm(node))).collect(),
        lost_entry: lost_entry(nodes, &recent),
        has_lost_write: lab.metrics.common.ledger.lost() > 0,
        lease_periods: uses_leases.then(|| nodes.nodes().filter_map(period).collect()),
    }
}

/// Whether the scenario adds a node or changes the members of a group at any time.
#[must_use]
pub fn changes_members(session: &Session) -> bool {
    session.scenario().statements.iter().any(|statement| match &statement.command {
        Command::Join { .. } => true,
        Command::Lab(targeted) => targeted.command.info().replaces_membership,
        _ => false,
    })
}

/// The label of the message that the event `send_seq` sent, even if it is no longer in flight.
#[must_use]
pub fn sent_label(session: &Session, cluster: usize, send_seq: u32) -> Option<String> {
    let nodes = session.lab_view::<Process>(cluster)?.cluster;
    let SimEventKind::Sent { message, .. } = &session.trace().get(send_seq)?.kind else {
        return None;
    };
    let message = message.get::<Process>()?;
    Some(wording::message(message, Topic::Log, /* confirms_read */ false, nodes.node_table()))
}

/// `None` unless `node` is a running client. Its latest read may have overridden the default mode.
fn client_details(
    nodes: ClusterView<'_, Process>,
    node: NodeId,
    recent: &RecentEvents<'_>,
) -> Option<ClientDetails> {
    let Process::Client(client) = nodes.machine(node)? else { return None };
    let request = recent.sent_requests.get(&node);
    let router = client.router();
    let mode = request.and_then(|request| request.read_mode).unwrap_or(router.default_read_mode());
    Some(ClientDetails {
        request_number: request.map(|request| request.op),
        min_index: router.min_index(mode).0,
        max_age_micros: match mode {
            ReadMode::Within(max_age) => Some(max_age.0),
            _ => None,
        },
    })
}

/// The leader's lease or a follower's promise; `None` if the node has neither.
///
/// Each node measures its period on its own clock, but a lease is safe only if it ends before the
/// promises do in true time. The period is therefore converted. For example, a lease of 100 ms on a
/// clock that runs at half speed lasts for 200 ms.
fn lease_period(
    session: &Session,
    nodes: ClusterView<'_, Process>,
    node: NodeId,
) -> Option<LeasePeriod> {
    let state = running_replica(nodes, node)?.raft();
    let (local_end, length) = if state.role() == raft::Role::Leader {
        (state.lease_until()?, state.config().lease?)
    } else {
        // Contact with the leader restarts the election timer. A vote does too, but promises nothing.
        let start = state.election_timer_start();
        if !state.has_leader_contact_since(Time(start.0.saturating_sub(1))) {
            return None;
        }
        let length = state.config().election_timeout.min;
        (start + length, length)
    };
    let clock = session.playback_run().world.clock(node);
    let (now, local_now) = (nodes.now().0, nodes.clock(node).0);
    let true_time = |local: u64| {
        let distance = clock.true_duration(Duration(local.abs_diff(local_now))).0;
        if local < local_now { now.saturating_sub(distance) } else { now.saturating_add(distance) }
    };
    let micros = true_time(local_end.0.saturating_sub(length.0))..true_time(local_end.0);
    Some(LeasePeriod { local_micros: length.0, micros })
}

fn running_replica(nodes: ClusterView<'_, Process>, node: NodeId) -> Option<&Replica> {
    match nodes.machine(node)? {
        Process::Replica(replica) => Some(replica),
        Process::Client(_) => None,
    }
}

/// A replica that is down shows the log on its disk, and no applied values. `None` for a client.
fn replica_details(
    nodes: ClusterView<'_, Process>,
    node: NodeId,
    indexes: &[u64],
    recent: &RecentEvents<'_>,
) -> Option<ReplicaDetails> {
    let (replica, disk) = (running_replica(nodes, node), nodes.durable(node));
    let log = replica.map(|replica| replica.raft().log()).or(disk.map(|disk| &disk.log))?;
    let entries = indexes.iter().filter_map(|&index| {
        let entry = log.get(Index(index))?;
        let label = wording::entry(entry, nodes.node_table());
        let is_duplicate = recent.was_skipped(node, index);
        let command = match &entry.data {
            raft::EntryData::Command(command) => Some(command),
            _ => None,
        };
        let request = command.map(|command| RequestId {
            client: session_owner(command.session),
            number: command.seq,
        });
        let value =
            command.and_then(|command| command.ops.first()?.value.as_ref()).map(Value::short_label);
        let id = raft::EntryId::new(Index(index), entry.term);
        let is_synced = disk.is_some_and(|disk| disk.covers(id));
        let term = entry.term.0;
        Some((
            index,
            LabelledEntry {
                label,
                kind: wording::entry_kind(entry),
                term,
                is_synced,
                is_duplicate,
                request,
                value,
            },
        ))
    });
    let items = replica.into_iter().flat_map(|replica| replica.store().items());
    let listed = items.filter(|item| item.value != Value::Tombstone).take(MAX_LISTED_KEYS);
    let snapshot = disk.and_then(|disk| disk.snapshot.as_ref());
    let sessions = replica.into_iter().flat_map(|replica| replica.store().session_table());
    let sessions = sessions.map(|(session, number)| (session_owner(session), number));
    let safe_time = replica.and_then(|replica| replica.raft().safe_time());
    Some(ReplicaDetails {
        session_table: sessions.take(MAX_LISTED_SESSIONS).collect(),
        age_micros: safe_time.map(|time| nodes.clock(node).0.saturating_sub(time.0)),
        entries: entries.collect(),
        erased_entries: recent.erased_entries(node, indexes, nodes.node_table()),
        received_votes: recent.received_votes(node),
        snapshot_end: snapshot.map_or(0, |snapshot| snapshot.last_included.index.0),
        state: listed.map(|item| (item.key.text().into(), item.value.short_label())).collect(),
        read: replica.and_then(|replica| read_progress(replica, node, recent)),
    })
}

/// A follower knows what its read waits for. A leader forgets a confirmed read, so its progress
/// comes from the trace.
fn read_progress(
    replica: &Replica,
    node: NodeId,
    recent: &RecentEvents<'_>,
) -> Option<ReadProgress> {
    let text = match replica.read_condition() {
        Some(ReadCondition::Applied(index)) => format!("read waits for entry {}", index.0),
        _ if replica.raft().role() == raft::Role::Leader => {
            return recent.leader_read(node, replica);
        }
        Some(ReadCondition::ReadIndex { .. }) => "read waits for the leader".into(),
        None => return None,
    };
    Some(ReadProgress { text, is_waiting: true, ..ReadProgress::default() })
}

/// The first index at which the leader lacks an entry that was committed, which Raft's Leader
/// Completeness rules out. A deposed leader may lack its successor's entries, so only a leader of
/// the highest term counts.
fn lost_entry(nodes: ClusterView<'_, Process>, recent: &RecentEvents<'_>) -> Option<u64> {
    let disks = nodes.nodes().filter_map(|node| nodes.durable(node));
    let highest_term = disks.map(|disk| disk.hard_state.term).max()?;
    let running: Vec<_> =
        nodes.nodes().filter_map(|node| running_replica(nodes, node)).map(Replica::raft).collect();
    let leader = running
        .iter()
        .find(|node| node.role() == raft::Role::Leader && node.term() >= highest_term)?;
    // Entries up to the log's base are in the snapshot, where their terms cannot be compared.
    let mut committed = recent.committed_terms.range(leader.log().base().index.0 + 1..);
    let (index, _) =
        committed.find(|(index, term)| leader.log().term(Index(**index)) != Some(**term))?;
    Some(*index)
}
