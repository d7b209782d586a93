//! Finds the nodes that answered a read and the preceding write of its key, so that the page can
//! show how the two quorums overlap.
//!
//! A request goes to every replica, but its *set* holds only the nodes whose responses the
//! coordinator had when it answered the client. No node records that, so this module replays the
//! latest messages of the trace. A client's request starts an operation, the coordinator's messages
//! to the replicas reveal its token, and the responses with that token fill its set.
//!
//! For example, n1 coordinates a write and answers once n2 has acknowledged, so the set is
//! {n1, n2}, although n3 acknowledges later. A read with the set {n2, n3} overlaps it in n2.
//!
//! The [crate documentation](crate) defines the terms.

use crate::display::format_values;
use crate::inspect::KeyReplicaView;
use crate::message::ReplicationReason;
use crate::replication::{ConsistencyLevel, DefaultLevels};
use crate::{Message, Process, view_model};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::session::Session;
use shardlab_sim::trace::SimEventKind;
use shardlab_storage::Key;

/// Bounds the work per frame. Older events of the trace are ignored.
const MAX_SCANNED_EVENTS: u32 = 20_000;
/// A read and write of one key are shown in preference to a lone operation at most this much newer.
const PAIR_LIFETIME: Duration = Duration::millis(500);
/// Under traffic, a stale read is shown for this long, because fresh ones would replace it at once.
const STALE_READ_LIFETIME: Duration = Duration::seconds(2);
/// With more recent operations than this, a viewer cannot follow each of them.
const BUSY_OPERATION_COUNT: usize = 40;
/// The length of [`QuorumSetsView::recent_reads`].
pub const MAX_RECENT_READS: usize = 100;

/// The sets of one read and one write of a key, either of which may be missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct QuorumSetsView {
    /// N, and the R and W in force.
    pub replicas: u32,
    pub read_quorum: u32,
    pub write_quorum: u32,
    pub is_sloppy: bool,
    pub key: String,
    /// The present state of the key's replicas and of the other members of either set.
    pub nodes: Vec<KeyReplicaView>,
    pub write: Option<QuorumSet>,
    pub read: Option<QuorumSet>,
    /// The read's causal context includes the write.
    pub read_covers_write: bool,
    /// The client of the write had its acknowledgement before the read was sent, and yet the read
    /// returned only older values.
    pub is_stale: bool,
    /// The results of the latest reads, oldest first. Empty unless there is steady traffic.
    pub recent_reads: Vec<ReadResult>,
    /// The cluster's stale reads since the start of the run.
    pub stale_read_count: u64,
    pub last_stale_read_at: Option<Time>,
}

/// What became of one attempt to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ReadResult {
    Fresh,
    Stale,
    NoQuorum,
}

/// The nodes whose responses decided one operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct QuorumSet {
    pub members: Vec<NodeId>,
    /// The value written or returned; `None` if the operation missed its quorum.
    pub value: Option<String>,
    /// The consistency level, if the request overrode R or W.
    pub level: Option<&'static str>,
}

/// A response of another node to the coordinator.
struct Response {
    delivery_seq: u32,
    from: NodeId,
}

/// The coordinator's answer to the client.
#[derive(Clone, Copy)]
struct Reply<'t> {
    sent_seq: u32,
    message: &'t Message,
}

/// One coordinator's handling of a get or put. Each `seq` is an index into the trace.
struct Operation<'t> {
    coordinator: NodeId,
    client: NodeId,
    op: u32,
    key: &'t Key,
    request: &'t Message,
    /// When the client sent the request.
    request_seq: u32,
    /// When the client received the acknowledgement of a write.
    acknowledged_seq: Option<u32>,
    start_seq: u32,
    started_at: Time,
    /// Known once the coordinator has contacted a replica.
    token: Option<u32>,
    responses: Vec<Response>,
    /// The replica for which each fallback was asked to hold a hint.
    hint_targets: BTreeMap<NodeId, NodeId>,
    reply: Option<Reply<'t>>,
}

impl Operation<'_> {
    fn is_read(&self) -> bool {
        matches!(self.request, Message::Get { .. })
    }

    /// Whether `node` holds a hint that stopped counting, because its replica responded after all.
    fn holds_redundant_hint(&self, node: NodeId) -> bool {
        let target = self.hint_targets.get(&node);
        self.responses.iter().any(|response| Some(&response.from) == target)
    }

    /// The latest write among `operations` that makes this read stale.
    fn missed_write<'a>(&self, operations: &'a [Self]) -> Option<&'a Self> {
        let Message::GetReply { cells, .. } = self.reply?.message else { return None };
        operations.iter().rfind(|write| {
            let Message::Put(put) = write.request else { return false };
            write.acknowledged_seq.is_some_and(|seq| seq < self.request_seq)
                && write.key == self.key
                && !cells.context().covers(put.dot)
                && cells.iter().all(|cell| cell.version < put.cell.version)
        })
    }

    fn read_result(&self, operations: &[Self]) -> ReadResult {
        if self.reply.is_some_and(|reply| matches!(reply.message, Message::Failed { .. })) {
            ReadResult::NoQuorum
        } else if self.missed_write(operations).is_some() {
            ReadResult::Stale
        } else {
            ReadResult::Fresh
        }
    }

    fn to_set(&self, defaults: DefaultLevels) -> Option<QuorumSet> {
        let (count, value) = match (self.request, self.reply?.message) {
            (_, Message::GetReply { cells, copies, .. }) => (*copies, Some(format_values(cells))),
            (Message::Put(put), Message::PutReply { copies, hints, .. }) => {
                (copies + hints, Some(put.cell.value.format()))
            }
            (_, Message::Failed { received, .. }) => (*received, None),
            _ => return None,
        };
        let level = match self.request {
            Message::Get { level, .. } => *level,
            Message::Put(put) => put.level,
            _ => None,
        };
        // The coordinator's own copy sends no message, and accounts for the rest of the count.
        let responders = self.responses.iter().map(|response| response.from);
        let responders = responders.filter(|node| !self.holds_redundant_hint(*node));
        let responders = responders.chain([self.coordinator]);
        let default = if self.is_read() { defaults.read } else { defaults.write };
        let level = level.filter(|level| level.is_local() || Some(*level) != default);
        let level = level.map(ConsistencyLevel::keyword);
        Some(QuorumSet { members: responders.take(count as usize).collect(), value, level })
    }
}

#[derive(Default)]
struct Operations<'t> {
    pending: Vec<Operation<'t>>,
    finished: Vec<Operation<'t>>,
}

impl<'t> Operations<'t> {
    /// The operations that began and were answered within the recent events of the trace, in the
    /// order of their replies.
    fn scan(session: &'t Session, cluster: usize) -> Vec<Operation<'t>> {
        let trace = session.trace();
        let nodes = session.cluster_nodes::<Process>(cluster);
        let message_sent_at = |seq| match &trace.get(seq)?.kind {
            SimEventKind::Sent { message, .. } => message.get::<Process>(),
            _ => None,
        };
        let end = session.playback_run().world.next_event_seq();
        let recent = trace.recent(end, MAX_SCANNED_EVENTS);
        let events = trace.since(recent.start).take(recent.len());
        let mut operations = Self::default();
        for event in events.filter(|event| nodes.contains(event.node)) {
            // Looking up a message that was sent long ago would cause a replay.
            if let SimEventKind::Delivered { from } = event.kind
                && recent.contains(&event.cause)
                && let Some(message) = message_sent_at(event.cause)
            {
                operations.on_delivery(event.seq, event.cause, event.at, from, event.node, message);
            } else if let SimEventKind::Sent { to, .. } = event.kind
                && let Some(message) = message_sent_at(event.seq)
            {
                operations.on_send(event.seq, event.cause, event.node, to, message);
            }
        }
        operations.finished
    }

    fn on_delivery(
        &mut self,
        seq: u32,
        sent_seq: u32,
        at: Time,
        from: NodeId,
        to: NodeId,
        message: &'t Message,
    ) {
        let (op, key) = match message {
            Message::Get { op, key, .. } => (*op, key),
            Message::Put(put) => (put.op, &put.key),
            Message::ReadReply { token, .. } | Message::ReplicateAck { token } => {
                let operation = self.pending.iter_mut().rfind(|operation| {
                    operation.coordinator == to && operation.token == Some(*token)
                });
                if let Some(operation) = operation
                    && operation.responses.iter().all(|response| response.from != from)
                {
                    operation.responses.push(Response { delivery_seq: seq, from });
                }
                return;
            }
            Message::PutReply { .. } => {
                let write = self
                    .finished
                    .iter_mut()
                    .rfind(|write| write.reply.is_some_and(|reply| reply.sent_seq == sent_seq));
                if let Some(write) = write {
                    write.acknowledged_seq.get_or_insert(seq);
                }
                return;
            }
            _ => return,
        };
        self.pending.push(Operation {
            coordinator: to,
            client: from,
            op,
            key,
            request: message,
            request_seq: sent_seq,
            acknowledged_seq: None,
            start_seq: seq,
            started_at: at,
            token: None,
            responses: Vec::new(),
            hint_targets: BTreeMap::new(),
            reply: None,
        });
    }

    /// `cause` is the trace event, such as a delivery, that made the node send `message`.
    fn on_send(&mut self, seq: u32, cause: u32, from: NodeId, to: NodeId, message: &'t Message) {
        match message {
            Message::Replicate { token, reason: ReplicationReason::Hint, hint_target, .. } => {
                let operation = self.pending.iter_mut().rfind(|operation| {
                    operation.coordinator == from && operation.token == Some(*token)
                });
                if let Some(operation) = operation {
                    operation.hint_targets.insert(to, *hint_target);
                }
            }
            Message::Read { token, .. } | Message::Replicate { token, .. } => {
                let mut pending = self.pending.iter_mut();
                if let Some(operation) = pending.rfind(|operation| operation.start_seq == cause) {
                    operation.token.get_or_insert(*token);
                }
            }
            Message::GetReply { op, .. }
            | Message::PutReply { op, .. }
            | Message::Failed { op, .. } => {
                // The network may have duplicated the request, and each copy has an entry. The
                // reply is attributed to the entry with the most responses.
                let entries = self.pending.extract_if(.., |entry| {
                    entry.coordinator == from && entry.client == to && entry.op == *op
                });
                let Some(mut operation) = entries.max_by_key(|entry| entry.responses.len()) else {
                    return;
                };
                // Responses that arrived while the reply waited for the disk did not count.
                operation.responses.retain(|response| response.delivery_seq <= cause);
                operation.reply = Some(Reply { sent_seq: seq, message });
                self.finished.push(operation);
            }
            _ => {}
        }
    }
}

/// The operations to show. If there are both, the write finished before the read began.
#[derive(Default)]
struct Selection<'a, 't> {
    write: Option<&'a Operation<'t>>,
    read: Option<&'a Operation<'t>>,
}

impl<'a, 't> Selection<'a, 't> {
    /// The latest read that follows a write of its key, if it began less than `PAIR_LIFETIME`
    /// before the latest operation. Otherwise, the latest operation alone.
    fn latest(operations: &'a [Operation<'t>]) -> Self {
        let Some(latest) = operations.last() else { return Self::default() };
        let newest_first = operations.iter().rev();
        let recent = newest_first
            .filter(|operation| operation.started_at + PAIR_LIFETIME > latest.started_at);
        for read in recent.filter(|operation| operation.is_read()) {
            let preceding_write = operations.iter().rfind(|write| {
                !write.is_read()
                    && write.key == read.key
                    && write.reply.is_some_and(|reply| reply.sent_seq < read.start_seq)
            });
            if preceding_write.is_some() {
                return Self { write: preceding_write, read: Some(read) };
            }
        }
        if latest.is_read() {
            Self { write: None, read: Some(latest) }
        } else {
            Self { write: Some(latest), read: None }
        }
    }

    /// The latest stale read with the write that it missed, unless that was long before `now`.
    fn latest_stale(operations: &'a [Operation<'t>], now: Time) -> Option<Self> {
        let newest_first = operations.iter().rev();
        let mut recent = newest_first.filter(|read| read.started_at + STALE_READ_LIFETIME > now);
        recent.find_map(|read| {
            Some(Self { write: Some(read.missed_write(operations)?), read: Some(read) })
        })
    }

    fn is_stale(&self) -> bool {
        let pair = self.read.zip(self.write);
        pair.is_some_and(|(read, write)| read.missed_write(core::slice::from_ref(write)).is_some())
    }

    fn read_covers_write(&self) -> bool {
        let request = self.write.map(|write| write.request);
        let reply = self.read.and_then(|read| read.reply).map(|reply| reply.message);
        match (request, reply) {
            (Some(Message::Put(put)), Some(Message::GetReply { cells, .. })) => {
                cells.context().covers(put.dot)
            }
            _ => false,
        }
    }
}

fn recent_reads(operations: &[Operation<'_>]) -> Vec<ReadResult> {
    let reads: Vec<_> = operations.iter().filter(|operation| operation.is_read()).collect();
    let recent = &reads[reads.len().saturating_sub(MAX_RECENT_READS)..];
    recent.iter().map(|read| read.read_result(operations)).collect()
}

/// The R or W that results from a default level, or else the `declared` one.
fn quorum_in_force(level: Option<ConsistencyLevel>, declared: u32, replicas: u32) -> u32 {
    let replicas = replicas as usize;
    level.map_or(declared, |level| level.required_responses(replicas, replicas) as u32)
}

/// The sets of `key`, or of the latest key if `key` is empty.
#[must_use]
pub fn quorum_sets(session: &Session, cluster: usize, key: &str) -> Option<QuorumSetsView> {
    let spec = session.lab_view::<Process>(cluster)?.spec.lab_spec.get::<Process>()?;
    let mut operations = Operations::scan(session, cluster);
    let levels = session.cluster_state::<Process>(cluster)?.levels;
    let client_metrics = &session.playback_run().metrics.clusters().get(cluster)?.client;
    let is_busy = operations.len() > BUSY_OPERATION_COUNT;
    let recent_reads = if is_busy { recent_reads(&operations) } else { Vec::new() };
    operations.retain(|operation| key.is_empty() || operation.key.text() == key);
    let stale = if is_busy { Selection::latest_stale(&operations, session.now()) } else { None };
    let selection = stale.unwrap_or_else(|| Selection::latest(&operations));
    let key = selection.read.or(selection.write).map_or(key, |operation| operation.key.text());
    let read_covers_write = selection.read_covers_write();
    let write = selection.write.and_then(|write| write.to_set(levels));
    let read = selection.read.and_then(|read| read.to_set(levels));
    let mut nodes = if key.is_empty() {
        Vec::new()
    } else {
        view_model::key_replicas(session, cluster, key)?.copies
    };
    // A fallback node no longer has a copy once it has delivered its hint.
    for &node in write.iter().flat_map(|set| &set.members) {
        if nodes.iter().all(|listed| listed.node != node) {
            let is_up = session.cluster_nodes::<Process>(cluster).machine(node).is_some();
            nodes.push(KeyReplicaView {
                node,
                name: session.node_name(node),
                preference_rank: None,
                is_up,
                values: Vec::new(),
                is_up_to_date: false,
                hints: Vec::new(),
            });
        }
    }
    Some(QuorumSetsView {
        replicas: spec.replicas,
        read_quorum: quorum_in_force(levels.read, spec.read_quorum(), spec.replicas),
        write_quorum: quorum_in_force(levels.write, spec.write_quorum(), spec.replicas),
        is_sloppy: levels.write.map_or(spec.sloppy, |level| level == ConsistencyLevel::Any),
        key: key.into(),
        nodes,
        write,
        read,
        read_covers_write,
        is_stale: selection.is_stale(),
        recent_reads,
        stale_read_count: client_metrics.stale_reads,
        last_stale_read_at: client_metrics.last_stale_read_start,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_runtime::lab::Registry;

    static LABS: Registry = Registry::new(&[&crate::LAB]);

    #[test]
    fn replica_that_responds_replaces_its_fallback() {
        // The read makes n4 suspect n2, so the write also places a hint on n1, which answers first.
        let text = "network latency 1ms\nquorum 4 nodes, write 3, sloppy, no anti-entropy\n\
                    link n4 | n3 latency 10ms\nlink n4 | n2 latency 5ms\n\
                    at 100ms partition c1 | n1 n2 n3\nat 100ms crash n2\nat 200ms c1: get x\n\
                    at 1500ms restart n2\nat 2s c1: put x 1\nend 3s";
        let mut session = Session::open(LABS, text);
        session.run_to_end();
        session.seek(Time(2_900_000));
        let members = quorum_sets(&session, 0, "x").unwrap().write.unwrap().members;
        let names: Vec<String> = members.iter().map(|node| session.node_name(*node)).collect();
        assert_eq!(names, ["n2", "n3", "n4"]);
    }

    #[test]
    fn no_replica_of_an_unwritten_key_is_stale() {
        let mut session = Session::open(LABS, "quorum 3 nodes\nend 1s");
        session.run_to_end();
        session.seek(Time(500_000));
        let nodes = quorum_sets(&session, 0, "x").unwrap().nodes;
        assert_eq!(nodes.iter().filter(|node| node.is_up_to_date).count(), 3);
    }

    #[test]
    fn consistency_command_starts_and_ends_stale_reads() {
        let text = "quorum 3 nodes, lww\nlink n1 n2 n3 | n1 n2 n3 latency 10ms..20ms\nload 1 keys\n\
                    traffic c: 100/s, 70% get 30% put, 2 clients\n\
                    at 1s consistency read ONE, write ONE\nat 3s consistency read ALL\n\
                    at 4s change-traffic c: 4 clients\nend 7s";
        let mut session = Session::open(LABS, text);
        let [before, weak, cured, later] = [990, 2_990, 3_200, 6_900].map(|millis| {
            session.seek(Time(millis * 1_000));
            quorum_sets(&session, 0, "").unwrap()
        });
        assert_eq!((before.read_quorum, before.stale_read_count), (2, 0));
        assert!(weak.is_stale && weak.recent_reads.contains(&ReadResult::Stale));
        assert!(weak.stale_read_count > 0);
        assert_eq!((later.read_quorum, later.write_quorum), (3, 1));
        assert_eq!(later.stale_read_count, cured.stale_read_count);
        assert_eq!(later.recent_reads, [ReadResult::Fresh; MAX_RECENT_READS]);
    }

    #[test]
    fn majority_sets_always_overlap() {
        let text = "network latency 1ms..20ms\nquorum 5 nodes, 3 replicas, read 2, write 2\n\
                    load 4 keys\ntraffic c: 100/s, 50% get 50% put\nend 3s";
        let mut session = Session::open(LABS, text);
        session.run_to_end();
        for tenths in 10..30 {
            session.seek(Time(tenths * 100_000));
            let sets = quorum_sets(&session, 0, "").unwrap();
            let (write, read) = (sets.write.unwrap().members, sets.read.unwrap().members);
            assert_eq!((write.len(), read.len(), sets.nodes.len()), (2, 2, 3));
            assert!(sets.read_covers_write && write.iter().any(|node| read.contains(node)));
        }
    }
}
