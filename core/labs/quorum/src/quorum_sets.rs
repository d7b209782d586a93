//! The nodes that answered a recent read and the preceding write, reconstructed from the trace.
//!
//! A request goes to every replica. Its *set* holds only the nodes whose responses the coordinator
//! had when it answered the client.

use crate::display::format_values;
use crate::inspect::KeyReplicaView;
use crate::{Message, Process, view_model};
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::session::Session;
use shardlab_sim::trace::SimEventKind;
use shardlab_storage::Key;

const MAX_SCANNED_EVENTS: u32 = 20_000;
/// A read and write of one key are shown in preference to a lone operation at most this much newer.
const PAIR_LIFETIME: Duration = Duration::millis(500);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct QuorumSetsView {
    /// The configured N, R and W.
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
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct QuorumSet {
    pub members: Vec<NodeId>,
    /// The value written or returned; `None` if the operation missed its quorum.
    pub value: Option<String>,
    /// The consistency level, if the request overrode R or W.
    pub level: Option<&'static str>,
}

struct Operation<'t> {
    coordinator: NodeId,
    client_and_op: (NodeId, u32),
    key: &'t Key,
    request: &'t Message,
    start_seq: u32,
    started_at: Time,
    token: Option<u32>,
    /// Remote responders, with the sequence number of each delivery.
    responses: Vec<(u32, NodeId)>,
    reply: Option<(u32, &'t Message)>,
}

impl Operation<'_> {
    fn is_read(&self) -> bool {
        matches!(self.request, Message::Get { .. })
    }

    fn to_set(&self) -> Option<QuorumSet> {
        let (count, value) = match (self.request, self.reply?.1) {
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
        let responders = self.responses.iter().map(|(_, node)| *node).chain([self.coordinator]);
        let level = level.map(crate::replication::ConsistencyLevel::keyword);
        Some(QuorumSet { members: responders.take(count as usize).collect(), value, level })
    }
}

#[derive(Default)]
struct Operations<'t> {
    pending: Vec<Operation<'t>>,
    finished: Vec<Operation<'t>>,
}

impl<'t> Operations<'t> {
    fn scan(session: &'t Session, cluster: usize) -> Vec<Operation<'t>> {
        let (trace, nodes) =
            (session.timeline().trace(), session.cluster_nodes::<Process>(cluster));
        let message_sent_at = |seq| match &trace.get(seq)?.kind {
            SimEventKind::Sent { message, .. } => message.get::<Process>(),
            _ => None,
        };
        let end = session.playback_run().world.next_event_seq();
        let events =
            trace.since(end.saturating_sub(MAX_SCANNED_EVENTS)).take_while(|it| it.seq < end);
        let mut operations = Self::default();
        for event in events.filter(|event| nodes.contains(event.node)) {
            if let SimEventKind::Delivered { from } = event.kind
                && let Some(message) = message_sent_at(event.cause)
            {
                operations.on_delivery(event.seq, event.at, from, event.node, message);
            } else if let SimEventKind::Sent { to, .. } = event.kind
                && let Some(message) = message_sent_at(event.seq)
            {
                operations.on_send(event.seq, event.cause, event.node, to, message);
            }
        }
        operations.finished
    }

    fn on_delivery(&mut self, seq: u32, at: Time, from: NodeId, to: NodeId, message: &'t Message) {
        let (op, key) = match message {
            Message::Get { op, key, .. } => (*op, key),
            Message::Put(put) => (put.op, &put.key),
            Message::ReadReply { token, .. } | Message::ReplicateAck { token } => {
                let operation = self
                    .pending
                    .iter_mut()
                    .rfind(|it| (it.coordinator, it.token) == (to, Some(*token)));
                if let Some(operation) = operation
                    && operation.responses.iter().all(|(_, node)| *node != from)
                {
                    operation.responses.push((seq, from));
                }
                return;
            }
            _ => return,
        };
        self.pending.push(Operation {
            coordinator: to,
            client_and_op: (from, op),
            key,
            request: message,
            start_seq: seq,
            started_at: at,
            token: None,
            responses: Vec::new(),
            reply: None,
        });
    }

    fn on_send(&mut self, seq: u32, cause: u32, from: NodeId, to: NodeId, message: &'t Message) {
        match message {
            Message::Read { token, .. } | Message::Replicate { token, .. } => {
                if let Some(operation) = self.pending.iter_mut().rfind(|it| it.start_seq == cause) {
                    operation.token.get_or_insert(*token);
                }
            }
            Message::GetReply { op, .. }
            | Message::PutReply { op, .. }
            | Message::Failed { op, .. } => {
                // A duplicated request has several entries, of which the best answered one replied.
                let entries = self
                    .pending
                    .extract_if(.., |it| (it.coordinator, it.client_and_op) == (from, (to, *op)));
                let Some(mut operation) = entries.max_by_key(|it| it.responses.len()) else {
                    return;
                };
                // Responses that arrived while the reply waited for the disk did not count.
                operation.responses.retain(|(delivery, _)| *delivery <= cause);
                operation.reply = Some((seq, message));
                self.finished.push(operation);
            }
            _ => {}
        }
    }
}

/// The write and the read to show. The write finished before the read began.
fn latest_pair<'a, 't>(operations: &'a [Operation<'t>]) -> [Option<&'a Operation<'t>>; 2] {
    let Some(latest) = operations.last() else { return [None, None] };
    let recent =
        operations.iter().rev().take_while(|it| it.started_at + PAIR_LIFETIME > latest.started_at);
    let pair = recent.filter(|it| it.is_read()).find_map(|read| {
        let write = operations.iter().rfind(|it| {
            !it.is_read()
                && it.key == read.key
                && it.reply.is_some_and(|(seq, _)| seq < read.start_seq)
        })?;
        Some([Some(write), Some(read)])
    });
    pair.unwrap_or(if latest.is_read() { [None, Some(latest)] } else { [Some(latest), None] })
}

/// The sets of `key`, or of the latest key if `key` is empty.
#[must_use]
pub fn quorum_sets(session: &Session, cluster: usize, key: &str) -> Option<QuorumSetsView> {
    let spec = session.lab_view::<Process>(cluster)?.spec.lab_spec.get::<Process>()?;
    let mut operations = Operations::scan(session, cluster);
    operations.retain(|it| key.is_empty() || it.key.text() == key);
    let [write, read] = latest_pair(&operations);
    let key = read.or(write).map_or(key, |it| it.key.text());
    let read_covers_write = matches!(
        (write.map(|it| it.request), read.and_then(|it| it.reply)),
        (Some(Message::Put(put)), Some((_, Message::GetReply { cells, .. }))) if cells.context().covers(put.dot)
    );
    let [write, read] = [write, read].map(|operation| operation?.to_set());
    let mut nodes = if key.is_empty() {
        Vec::new()
    } else {
        view_model::key_replicas(session, cluster, key)?.copies
    };
    // A fallback node no longer has a copy once it has delivered its hint.
    for &node in write.iter().flat_map(|set| &set.members) {
        if nodes.iter().all(|it| it.node != node) {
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
        read_quorum: spec.read_quorum(),
        write_quorum: spec.write_quorum(),
        is_sloppy: spec.sloppy,
        key: key.into(),
        nodes,
        write,
        read,
        read_covers_write,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_runtime::lab::Registry;

    static LABS: Registry = Registry::new(&[&crate::LAB]);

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
