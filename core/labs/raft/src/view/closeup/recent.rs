//! Recovers from the trace what a close-up keeps on screen after the nodes have forgotten it.
//!
//! For example, a leader forgets a read as soon as a majority has confirmed it, which is the very
//! moment at which a reader wants to count the confirmations. The trace still shows the read's
//! arrival and the first heartbeat round after it, and the leader knows who has answered that round.

use super::{ReadProgress, wording};
use crate::system::kv::Kv;
use crate::system::read_mode::ReadMode;
use crate::system::replica::Replica;
use crate::view::entry_history::lab_event;
use crate::{ClientRequest, Message, Process, ReplicaEvent};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_raft::{Body, Entry, RaftEvent, Role, Term};
use shardlab_runtime::client::display::LatestRequest;
use shardlab_runtime::client::metrics::ClientMetrics;
use shardlab_runtime::client::{ClientEvent, Invocation, Op, OpKind, Outcome};
use shardlab_runtime::lab::{self, ClusterView, TraceEvent};
use shardlab_runtime::session::Session;
use shardlab_sim::{Event, Fault, SimEventKind};
use shardlab_storage::Value;

/// Bounds the work per view. Older events are ignored.
const MAX_SCANNED_EVENTS: u32 = 10_000;
const MAX_LISTED_VALUES: usize = 32;

/// The facts about one group that a single pass over its recent events has collected.
#[derive(Default)]
pub(super) struct RecentEvents<'t> {
    replicas: BTreeMap<NodeId, ReplicaHistory<'t>>,
    operations: BTreeMap<NodeId, Operation<'t>>,
    /// The latest event in which any client began an operation.
    last_invocation_seq: u32,
    /// The term of the entry that was first committed at an index.
    pub(super) committed_terms: BTreeMap<u64, Term>,
    /// The latest request that each client has sent.
    pub(super) sent_requests: BTreeMap<NodeId, &'t ClientRequest>,
    /// The sends of the messages that the scenario has delayed.
    pub(super) delayed_sends: BTreeSet<u32>,
    pub(super) written_values: Vec<String>,
    pub(super) has_appends: bool,
}

/// A client's latest operation. A Raft client sends one request at a time, so every later retry
/// belongs to it.
struct Operation<'t> {
    invocation: &'t Invocation,
    invoked_at: Time,
    completed_at: Option<Time>,
    retries: u32,
    outcome: Option<&'t Outcome>,
}

/// One replica's log and reads, as far as the scanned events reveal them.
#[derive(Default)]
struct ReplicaHistory<'t> {
    /// Unlike `entries`, this includes the last entry of an installed snapshot.
    entry_terms: BTreeMap<u64, Term>,
    entries: BTreeMap<u64, &'t Entry<Kv>>,
    /// The entries that the latest truncation removed.
    erased_entries: BTreeMap<u64, &'t Entry<Kv>>,
    /// The term of the replica's latest candidacy.
    campaign_term: Option<Term>,
    /// The votes that have arrived for that term. A voter's own state would not do, because it
    /// forgets its vote in a later term, or through a planted bug.
    received_votes: BTreeSet<NodeId>,
    /// The entries that the state machine recognized as retries and did not apply.
    skipped_indexes: BTreeSet<u64>,
    commit_index: Option<u64>,
    /// The replica has changed its role, and has committed nothing since.
    awaits_first_commit: bool,
    /// The highest heartbeat round that the replica has sent in its present role.
    last_round: u64,
    read: Option<LeaderRead>,
}

/// The latest read for which a replica had to know that it leads.
struct LeaderRead {
    delivery_seq: u32,
    /// The commit index on arrival, if the scanned events reveal it.
    index: Option<u64>,
    /// The confirming heartbeat round, once it has started.
    round: Option<u64>,
    /// The sends of that round's heartbeats.
    question_seqs: Vec<u32>,
    /// The reply was sent while the request was being handled, as happens under a lease.
    was_answered_at_once: bool,
}

fn sent_message(event: &Event<lab::Process>) -> Option<&Message> {
    let SimEventKind::Sent { message, .. } = &event.kind else { return None };
    message.get::<Process>()
}

/// Whether `message` asks for a read that only a replica that is sure to lead may answer.
fn needs_leadership(message: &Message) -> bool {
    match message {
        Message::ClientRequest(request) => matches!(
            request.read_mode,
            Some(ReadMode::Index | ReadMode::Lease | ReadMode::Follower)
        ),
        Message::Raft(message) => matches!(message.body, Body::ReadIndex { .. }),
        _ => false,
    }
}

impl<'t> RecentEvents<'t> {
    /// Replays the events before the playhead, oldest first, so that later facts replace earlier
    /// ones.
    pub(super) fn scan(session: &'t Session, nodes: ClusterView<'_, Process>) -> Self {
        let trace = session.trace();
        let seqs = trace.recent(session.playback_run().world.next_event_seq(), MAX_SCANNED_EVENTS);
        let mut recent = Self::default();
        for event in
            trace.since(seqs.start).take(seqs.len()).filter(|event| nodes.contains(event.node))
        {
            let replica = recent.replicas.entry(event.node).or_default();
            match &event.kind {
                SimEventKind::Traced(TraceEvent::Client(step)) => {
                    recent.on_client_event(event, step);
                }
                // Looking up a message that was sent long ago would cause a replay.
                SimEventKind::Delivered { from } if seqs.contains(&event.cause) => {
                    if let Some(message) = trace.get(event.cause).and_then(sent_message) {
                        replica.on_delivery(event.seq, *from, message);
                    }
                }
                SimEventKind::Fault(Fault::MessageDelayed { .. }) => {
                    recent.delayed_sends.insert(event.cause);
                }
                SimEventKind::Sent { .. } => {
                    replica.on_send(event);
                    if let Some(Message::ClientRequest(request)) = sent_message(event) {
                        recent.sent_requests.insert(event.node, request.as_ref());
                    }
                }
                _ => match lab_event(event) {
                    Some(ReplicaEvent::Raft(step)) => {
                        replica.on_raft_event(step, &mut recent.committed_terms);
                    }
                    Some(ReplicaEvent::Applied { index, is_duplicate: true, .. }) => {
                        replica.skipped_indexes.insert(index.0);
                    }
                    _ => {}
                },
            }
        }
        recent
    }

    fn on_client_event(&mut self, event: &Event<lab::Process>, step: &'t ClientEvent) {
        if let ClientEvent::Invoked(invocation) = step {
            self.last_invocation_seq = event.seq;
            self.has_appends |= invocation.kind == OpKind::Append;
            if self.written_values.len() < MAX_LISTED_VALUES
                && let Some(value) = invocation.value.as_ref().map(Value::short_label)
                && !self.written_values.contains(&value)
            {
                self.written_values.push(value);
            }
            let operation = Operation {
                invocation,
                invoked_at: event.at,
                completed_at: None,
                retries: 0,
                outcome: None,
            };
            self.operations.insert(event.node, operation);
        }
        let Some(latest) = self.operations.get_mut(&event.node) else { return };
        match step {
            ClientEvent::Retried { .. } => latest.retries += 1,
            ClientEvent::Completed { op, outcome } if *op == latest.invocation.op => {
                latest.outcome = Some(outcome);
                latest.completed_at = Some(event.at);
            }
            _ => {}
        }
    }

    /// The latest operation of each client.
    pub(super) fn requests(&self, metrics: &ClientMetrics) -> BTreeMap<NodeId, LatestRequest> {
        let operations = self.operations.iter();
        operations
            .map(|(client, operation)| (*client, operation.describe(*client, metrics)))
            .collect()
    }

    pub(super) fn was_skipped(&self, node: NodeId, index: u64) -> bool {
        self.replicas.get(&node).is_some_and(|replica| replica.skipped_indexes.contains(&index))
    }

    /// The labels of the entries at `indexes` that `node` last erased.
    pub(super) fn erased_entries(
        &self,
        node: NodeId,
        indexes: &[u64],
        nodes: &NodeTable,
    ) -> BTreeMap<u64, String> {
        let erased =
            self.replicas.get(&node).into_iter().flat_map(|replica| &replica.erased_entries);
        let visible = erased.filter(|(index, _)| indexes.contains(*index));
        visible.map(|(index, entry)| (*index, wording::entry(entry, nodes))).collect()
    }

    pub(super) fn received_votes(&self, node: NodeId) -> BTreeSet<NodeId> {
        self.replicas.get(&node).map_or_default(|replica| replica.received_votes.clone())
    }

    /// The sends with which each leader asked to have its latest read confirmed.
    pub(super) fn read_questions(&self) -> impl Iterator<Item = u32> {
        let reads = self.replicas.values().filter_map(|replica| replica.read.as_ref());
        reads.flat_map(|read| read.question_seqs.iter().copied())
    }

    /// Whether `message` is a heartbeat that checks the leadership for a read, or the reply to one.
    pub(super) fn confirms_read(&self, message: &Message, from: NodeId, to: NodeId) -> bool {
        let Message::Raft(message) = message else { return false };
        let read_round = |leader: NodeId| self.replicas.get(&leader)?.read.as_ref()?.round;
        match message.body {
            Body::Heartbeat { round, .. } => read_round(from) == Some(round),
            Body::HeartbeatReply { round } => read_round(to) == Some(round),
            _ => false,
        }
    }

    /// The leader's latest read. Once finished, it remains until a client starts another operation.
    pub(super) fn leader_read(&self, node: NodeId, leader: &Replica) -> Option<ReadProgress> {
        let history = self.replicas.get(&node)?;
        let read = history.read.as_ref()?;
        let progress = if read.was_answered_at_once {
            ReadProgress { text: "read answered without asking".into(), ..ReadProgress::default() }
        } else if history.awaits_first_commit {
            let text = "read waits for the no-op".into();
            ReadProgress { text, is_waiting: true, ..ReadProgress::default() }
        } else {
            read.confirmations(node, leader)
        };
        (progress.is_waiting || read.delivery_seq > self.last_invocation_seq).then_some(progress)
    }
}

impl LeaderRead {
    /// Counts the voters that have answered the read's heartbeat round. During joint consensus, the
    /// read waits for a majority of both the old and the new voters.
    fn confirmations(&self, node: NodeId, leader: &Replica) -> ReadProgress {
        let has_confirmed = |voter: &&NodeId| {
            let peer = leader.raft().progress().iter().find(|peer| peer.node == **voter);
            **voter == node
                || peer
                    .zip(self.round)
                    .is_some_and(|(peer, round)| peer.progress.acked_heartbeat_round >= round)
        };
        let count = |voters: &[NodeId]| voters.iter().filter(has_confirmed).count();
        let lacks_majority =
            |voters: &[NodeId]| !voters.is_empty() && count(voters) <= voters.len() / 2;
        let members = leader.raft().members();
        ReadProgress {
            text: format!("{} of {} confirm", count(&members.voters), members.voters.len()),
            read_index: self.index,
            confirmed_by: members.voters.iter().filter(has_confirmed).copied().collect(),
            is_waiting: lacks_majority(&members.voters) || lacks_majority(&members.outgoing),
        }
    }
}

impl Operation<'_> {
    fn describe(&self, client: NodeId, metrics: &ClientMetrics) -> LatestRequest {
        let Invocation { op, kind, key, value, expected, .. } = self.invocation.clone();
        LatestRequest {
            request: wording::request(&Op { kind, key, value, expected }),
            answer: self.outcome.map(wording::answer),
            retries: self.retries,
            has_failed: matches!(
                self.outcome,
                Some(Outcome::Unknown | Outcome::Refused | Outcome::CasMismatch(_))
            ),
            is_stale: metrics.was_stale(client, op),
            invoked_at: self.invoked_at.0,
            completed_at: self.completed_at.map(|time| time.0),
        }
    }
}

impl<'t> ReplicaHistory<'t> {
    fn on_delivery(&mut self, delivery_seq: u32, from: NodeId, message: &Message) {
        if needs_leadership(message) {
            self.start_read(delivery_seq);
        }
        if let Message::Raft(message) = message
            && matches!(message.body, Body::Vote { granted: true, pre_vote: false, .. })
            && self.campaign_term == Some(message.term)
        {
            self.received_votes.insert(from);
        }
    }

    fn start_read(&mut self, delivery_seq: u32) {
        self.read = Some(LeaderRead {
            delivery_seq,
            index: self.commit_index,
            round: None,
            question_seqs: Vec::new(),
            was_answered_at_once: false,
        });
    }

    /// Links a waiting read to the first heartbeat round that starts after it. An earlier round
    /// proves nothing, because the leader may have been replaced between that round and the read.
    fn on_send(&mut self, event: &Event<lab::Process>) {
        let waiting_read = self.read.as_mut().filter(|read| !read.was_answered_at_once);
        match (sent_message(event), waiting_read) {
            (Some(Message::ClientReply { .. }), Some(read)) => {
                read.was_answered_at_once = event.cause == read.delivery_seq;
            }
            (Some(Message::Raft(message)), read) => {
                let Body::Heartbeat { round, .. } = message.body else { return };
                if let Some(read) = read {
                    if round > self.last_round {
                        read.round.get_or_insert(round);
                    }
                    if read.round == Some(round) {
                        read.question_seqs.push(event.seq);
                    }
                }
                self.last_round = self.last_round.max(round);
            }
            _ => {}
        }
    }

    fn on_raft_event(
        &mut self,
        event: &'t RaftEvent<Kv>,
        committed_terms: &mut BTreeMap<u64, Term>,
    ) {
        match event {
            RaftEvent::RoleChanged { role, term, .. } => {
                if *role == Role::Candidate {
                    self.campaign_term = Some(*term);
                    self.received_votes.clear();
                }
                self.read = None;
                self.last_round = 0;
                self.awaits_first_commit = true;
            }
            RaftEvent::Appended { after, entries } => {
                self.entry_terms
                    .extend((after.0 + 1..).zip(entries.iter().map(|entry| entry.term)));
                self.entries.extend((after.0 + 1..).zip(entries.iter()));
            }
            RaftEvent::Truncated { after } => {
                self.erased_entries = self.entries.split_off(&(after.0 + 1));
            }
            RaftEvent::SnapshotInstalled { last_included, .. } => {
                self.entry_terms.insert(last_included.index.0, last_included.term);
            }
            RaftEvent::Committed { upto, .. } => {
                self.commit_index = Some(upto.0);
                // A follower may commit a snapshot, or a log that a crash has rolled back, so only
                // the first node to commit an index is sure to have appended that very entry.
                let is_first = committed_terms.range(upto.0..).next().is_none();
                if is_first && let Some(term) = self.entry_terms.get(&upto.0) {
                    committed_terms.insert(upto.0, *term);
                }
                // A new leader defers its reads until it has committed an entry.
                if core::mem::take(&mut self.awaits_first_commit)
                    && let Some(read) = &mut self.read
                {
                    read.index = self.commit_index;
                    read.round = None;
                    read.question_seqs.clear();
                }
            }
            _ => {}
        }
    }
}
