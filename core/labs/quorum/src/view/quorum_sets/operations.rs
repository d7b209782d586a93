//! Reconstructs the latest reads and writes from the messages in the trace.
//!
//! A client's request starts an operation, the coordinator's messages to the replicas reveal its
//! token, and the responses with that token fill its set. The parent module defines *set*.

use super::{QuorumSet, ReadResult, StaleCause, ValueView};
use crate::system::message::ReplicationReason;
use crate::system::record::newest;
use crate::system::replication::{ConsistencyLevel, DefaultLevels};
use crate::{Message, Process};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::session::Session;
use shardlab_sim::trace::SimEventKind;
use shardlab_storage::Key;

/// Bounds the work per view. Older events of the trace are ignored.
pub(crate) const MAX_SCANNED_EVENTS: u32 = 20_000;

/// A response of another node to the coordinator.
struct Response<'t> {
    delivery_seq: u32,
    from: NodeId,
    message: &'t Message,
}

/// The coordinator's answer to the client.
#[derive(Clone, Copy)]
pub(crate) struct Reply<'t> {
    pub(crate) sent_seq: u32,
    pub(crate) sent_at: Time,
    pub(crate) message: &'t Message,
}

/// One coordinator's handling of a get or put. Each `seq` is an index into the trace.
pub(crate) struct Operation<'t> {
    pub(crate) coordinator: NodeId,
    pub(crate) client: NodeId,
    pub(crate) op: u32,
    pub(crate) key: &'t Key,
    pub(crate) request: &'t Message,
    /// When the client sent the request.
    request_seq: u32,
    /// When the client received the acknowledgement of a write.
    pub(crate) acknowledged_seq: Option<u32>,
    pub(crate) start_seq: u32,
    pub(crate) started_at: Time,
    /// Known once the coordinator has contacted a replica.
    token: Option<u32>,
    responses: Vec<Response<'t>>,
    /// When the coordinator's message first reached each other node.
    arrivals: BTreeMap<NodeId, Time>,
    /// The replica for which each fallback was asked to hold a hint.
    hint_targets: BTreeMap<NodeId, NodeId>,
    pub(crate) reply: Option<Reply<'t>>,
    /// The client has this read's result, and the checker has counted it as stale.
    pub(crate) is_stale: bool,
}

impl Operation<'_> {
    pub(crate) fn is_read(&self) -> bool {
        matches!(self.request, Message::Get { .. })
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.reply.is_some_and(|reply| matches!(reply.message, Message::Failed { .. }))
    }

    /// Whether this is a write that reached its quorum with the help of a fallback.
    pub(crate) fn is_sloppy(&self) -> bool {
        self.reply
            .is_some_and(|reply| matches!(reply.message, Message::PutReply { hints: 1.., .. }))
    }

    pub(crate) fn arrival_at(&self, node: NodeId) -> Option<Time> {
        if node == self.coordinator {
            return Some(self.started_at);
        }
        self.arrivals.get(&node).copied()
    }

    /// The value that `node` contributed to this read. The coordinator's own copy is in no message,
    /// so it is known only if the read's newest value came from no other node.
    pub(crate) fn answer_of(&self, node: NodeId) -> Option<ValueView> {
        let mut answers = self.responses.iter().filter_map(|response| match response.message {
            Message::ReadReply { cells, .. } => Some((response.from, cells)),
            _ => None,
        });
        if node != self.coordinator {
            let (_, cells) = answers.find(|(from, _)| *from == node)?;
            return Some(ValueView::of_cells(cells));
        }
        let Message::GetReply { cells: merged, .. } = self.reply?.message else { return None };
        if self.responses.is_empty() {
            return Some(ValueView::of_cells(merged));
        }
        let latest = newest(merged)?;
        answers.all(|(_, cells)| newest(cells) != Some(latest)).then(|| ValueView::of_cell(latest))
    }

    /// Whether `node` holds a hint that stopped counting, because its replica responded after all.
    fn holds_redundant_hint(&self, node: NodeId) -> bool {
        let target = self.hint_targets.get(&node);
        self.responses.iter().any(|response| Some(&response.from) == target)
    }

    /// Among `operations`, a write that this stale read should have returned: one that its replicas
    /// lacked, or else the last to begin of those that were acknowledged before the read.
    pub(crate) fn missed_write<'a>(&self, operations: &'a [Self]) -> Option<&'a Self> {
        let Message::GetReply { cells, .. } = self.reply?.message else { return None };
        let is_candidate = |write: &&Self| {
            write.key == self.key
                && write.acknowledged_seq.is_some_and(|seq| seq < self.request_seq)
                && matches!(write.request, Message::Put(put) if newest(cells) != Some(&put.cell))
        };
        operations.iter().filter(is_candidate).max_by_key(|write| {
            (self.stale_cause(Some(write)) == StaleCause::ReplicasLackedWrite, write.request_seq)
        })
    }

    /// Explains why this stale read did not return the write `missed`, if that is still known.
    pub(crate) fn stale_cause(&self, missed: Option<&Self>) -> StaleCause {
        let reply = self.reply.map(|reply| reply.message);
        let (Some(Message::GetReply { cells, .. }), Some(Message::Put(put))) =
            (reply, missed.map(|write| write.request))
        else {
            return StaleCause::Unknown;
        };
        if cells.contains(put.dot) {
            StaleCause::ClientKeptOlderSibling
        } else if newest(cells).is_some_and(|returned| returned.version > put.cell.version) {
            StaleCause::EarlierWriteWon
        } else {
            StaleCause::ReplicasLackedWrite
        }
    }

    pub(crate) fn read_result(&self) -> ReadResult {
        if self.has_failed() {
            ReadResult::NoQuorum
        } else if self.is_stale {
            ReadResult::Stale
        } else {
            ReadResult::Fresh
        }
    }

    pub(crate) fn to_set(&self, defaults: DefaultLevels) -> Option<QuorumSet> {
        let (count, value) = match (self.request, self.reply?.message) {
            (_, Message::GetReply { cells, copies, .. }) => {
                (*copies, Some(ValueView::of_cells(cells)))
            }
            (Message::Put(put), Message::PutReply { copies, hints, .. }) => {
                (copies + hints, Some(ValueView::of_cell(&put.cell)))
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
        Some(QuorumSet {
            members: responders.take(count as usize).collect(),
            value,
            level,
            client: self.client,
            started_at: self.started_at,
        })
    }
}

#[derive(Default)]
pub(crate) struct Operations<'t> {
    pub(crate) pending: Vec<Operation<'t>>,
    pub(crate) finished: Vec<Operation<'t>>,
}

impl<'t> Operations<'t> {
    /// The operations that began and were answered within the recent events of the trace, in the
    /// order of their replies.
    pub(crate) fn scan(session: &'t Session, cluster: usize) -> Vec<Operation<'t>> {
        Self::scan_with_pending(session, cluster).finished
    }

    /// Like [`Self::scan`], but keeps the operations that have not been answered.
    pub(crate) fn scan_with_pending(session: &'t Session, cluster: usize) -> Self {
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
                operations.on_send(event.seq, event.at, event.cause, event.node, to, message);
            }
        }
        let metrics = &session.playback_run().metrics.clusters()[cluster].client;
        for read in operations.finished.iter_mut().filter(|operation| operation.is_read()) {
            read.is_stale = !read.has_failed() && metrics.was_stale(read.client, read.op);
        }
        operations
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
                    operation.responses.push(Response { delivery_seq: seq, from, message });
                }
                return;
            }
            Message::Read { token, .. }
            | Message::Replicate {
                token,
                reason: ReplicationReason::Write | ReplicationReason::Hint,
                ..
            } => return self.on_arrival(from, *token, to, at),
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
            arrivals: BTreeMap::new(),
            hint_targets: BTreeMap::new(),
            reply: None,
            is_stale: false,
        });
    }

    /// A replica outside the set may receive the request after the operation has finished.
    fn on_arrival(&mut self, coordinator: NodeId, token: u32, replica: NodeId, at: Time) {
        let mut operations = self.finished.iter_mut().chain(&mut self.pending);
        let operation = operations.rfind(|operation| {
            operation.coordinator == coordinator && operation.token == Some(token)
        });
        if let Some(operation) = operation {
            operation.arrivals.entry(replica).or_insert(at);
        }
    }

    /// `cause` is the trace event, such as a delivery, that made the node send `message`.
    fn on_send(
        &mut self,
        seq: u32,
        at: Time,
        cause: u32,
        from: NodeId,
        to: NodeId,
        message: &'t Message,
    ) {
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
                operation.reply = Some(Reply { sent_seq: seq, sent_at: at, message });
                self.finished.push(operation);
            }
            _ => {}
        }
    }
}
