//! Describes the latest operations, as their coordinators count them and as their clients see them.
//!
//! The set of an unanswered operation comes from its coordinator's memory. Once the operation is
//! answered, the coordinator forgets it, and [`crate::view::quorum_sets`] recovers the set from the trace.
//!
//! The sets show why quorums work. With three replicas and R = W = 2, a write that n1 and n2
//! acknowledged and a later read that n2 and n3 answered share n2, so the read finds the write.

use super::versions::{SentWrites, is_behind};
use super::{ClusterCloseup, Events, Nodes, client_event, stored_cells, wording};
use crate::system::record::Cells;
use crate::system::replication::DefaultLevels;
use crate::view::inspect::node_config;
use crate::view::quorum_sets::ValueView;
use crate::view::quorum_sets::operations::{Operation, Operations};
use crate::{Message, Process, QuorumEvent};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::client::display::{LatestRequest, format_outcome};
use shardlab_runtime::client::{ClientEvent, Invocation, Outcome};
use shardlab_sim::{Fault, SimEventKind};
use shardlab_storage::Key;

const MAX_COMPARED_READS: usize = 8;

/// A coordinator's count of the responses to one operation.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Tally {
    /// A label such as `write x = 1`.
    pub request: String,
    pub client: NodeId,
    pub coordinator: NodeId,
    /// The value that the operation writes, unless it is a read.
    pub value: Option<String>,
    /// R or W.
    pub needed: u32,
    /// The nodes that counted. For a read, each has the value that it returned, if that is known.
    pub answers: BTreeMap<NodeId, Option<ValueView>>,
    pub state: TallyState,
}

/// Whether an operation has its quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum TallyState {
    Waiting,
    Reached,
    Failed,
}

/// A read that returned an older value than another read that had already ended. Neither is stale
/// if the newer value's write is unfinished, but together they are not linearizable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct BackwardRead {
    pub client: NodeId,
    pub earlier_client: NodeId,
}

/// Whose new request removes the previous tally while it travels to its coordinator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClearedBy {
    /// Suits a scripted lesson, in which the reader follows one request at a time.
    AnyClient,
    /// Suits a workload, in which some request is nearly always on its way.
    SameClient,
}

/// A client's latest read, with the record that it returned.
struct CompletedRead<'a> {
    client: NodeId,
    operation: &'a ClientOperation<'a>,
    cells: &'a Cells,
}

/// The first read that returned an older value than a read that had ended before it began.
fn backward_read(reads: &[CompletedRead<'_>]) -> Option<BackwardRead> {
    reads.iter().find_map(|later| {
        let earlier = reads.iter().find(|earlier| {
            earlier.operation.invocation.key == later.operation.invocation.key
                && earlier
                    .operation
                    .completed_at
                    .is_some_and(|end| end < later.operation.invoked_at)
                && is_behind(later.cells, earlier.cells)
        })?;
        Some(BackwardRead { client: later.client, earlier_client: earlier.client })
    })
}

impl ClusterCloseup {
    /// Adds the latest operation of each client.
    pub(super) fn add_requests(
        &mut self,
        events: &Events<'_>,
        finished: &[Operation<'_>],
        writes: &SentWrites<'_>,
    ) {
        let operations = latest_operations(events);
        let mut reads = Vec::new();
        for (&client, latest) in &operations {
            self.requests.insert(client, latest.describe(client, finished));
            self.latest_writes.extend(
                writes.written_by(client, latest.invocation.op).map(|write| (client, write)),
            );
            let reply = latest.attempt(client, finished).and_then(|attempt| attempt.reply);
            if latest.outcome.is_some()
                && reads.len() < MAX_COMPARED_READS
                && let Some(Message::GetReply { cells, .. }) = reply.map(|reply| reply.message)
            {
                reads.push(CompletedRead { client, operation: latest, cells });
            }
        }
        self.backward_read = backward_read(&reads);
    }

    /// Adds the tally of the operation that began last. A read comes with the preceding write of
    /// its key, so that the two sets can be compared. While a newer request is on its way to its
    /// coordinator, an older tally of that kind is left out, because it would be mistaken for the new one.
    pub(super) fn add_tallies(
        &mut self,
        nodes: Nodes<'_>,
        events: &Events<'_>,
        operations: &Operations<'_>,
        cleared_by: ClearedBy,
    ) {
        let open =
            operations.pending.iter().filter(|operation| members(nodes, operation).is_some());
        let mut started: Vec<_> = operations.finished.iter().chain(open).collect();
        started.sort_by_key(|operation| operation.start_seq);
        let Some(latest) = started.last() else { return };
        let later_events = events.iter().rev().take_while(|event| event.seq > latest.start_seq);
        let mut clearing_events = later_events
            .filter(|event| cleared_by == ClearedBy::AnyClient || event.node == latest.client);
        let approaching = clearing_events.find_map(|event| match client_event(event)? {
            ClientEvent::Invoked(invocation) => Some(invocation),
            _ => None,
        });
        if approaching.is_some_and(|invocation| invocation.value.is_some()) {
            return;
        }
        let write = started.iter().rfind(|write| !write.is_read() && write.key == latest.key);
        self.write = write.and_then(|write| tally(nodes, events, write));
        if latest.is_read() && approaching.is_none() {
            self.read = tally(nodes, events, latest);
            let acknowledged_seq = write.and_then(|write| write.acknowledged_seq);
            self.read_follows_write = acknowledged_seq.is_some_and(|seq| seq < latest.start_seq);
        }
    }
}

/// The nodes that count toward the operation's quorum. `None` if the coordinator has forgotten the
/// operation without answering it, as after a crash.
fn members(nodes: Nodes<'_>, operation: &Operation<'_>) -> Option<Vec<NodeId>> {
    if let Some(set) = operation.to_set(DefaultLevels::default()) {
        return Some(set.members);
    }
    let Process::Node(coordinator) = nodes.machine(operation.coordinator)? else { return None };
    if operation.is_read() {
        coordinator.partial_read_set(operation.client, operation.op)
    } else {
        coordinator.partial_write_set(operation.client, operation.op)
    }
}

/// The record of `key` that `node` held before the event `seq`. A coordinator's own answer to a read
/// is in no message, so it is recovered in this way. `None` if the recent trace does not determine
/// the record, as after a fault that may have destroyed it. A mere crash keeps every stored record.
fn record_before(events: &Events<'_>, node: NodeId, key: &Key, seq: u32) -> Option<ValueView> {
    for event in events.iter().rev().filter(|event| event.node == node && event.seq < seq) {
        match &event.kind {
            SimEventKind::Fault(
                Fault::Wiped
                | Fault::Corrupted
                | Fault::WritesTorn { .. }
                | Fault::UnsyncedWritesLost { .. },
            ) => return None,
            SimEventKind::Traced(traced) => match traced.get::<Process>() {
                Some(QuorumEvent::Stored(record, _)) if record.key == *key => {
                    return Some(ValueView::of_cells(&record.cells));
                }
                Some(QuorumEvent::TombstonePurged(record)) if record.key == *key => {
                    return Some(ValueView::Absent);
                }
                Some(QuorumEvent::RemovedWithoutTombstone(removed)) if removed == key => {
                    return Some(ValueView::Absent);
                }
                _ => {}
            },
            _ => {}
        }
    }
    None
}

fn tally(nodes: Nodes<'_>, events: &Events<'_>, operation: &Operation<'_>) -> Option<Tally> {
    let config = node_config(nodes)?;
    // A consistency level in the request overrides the cluster's R or W.
    let (level, declared) = match operation.request {
        Message::Get { level, .. } => (*level, config.spec.read_quorum()),
        Message::Put(put) => (put.level, config.spec.write_quorum()),
        _ => return None,
    };
    let replicas = config.layout.replicas(operation.key);
    let region = config.layout.region(operation.coordinator);
    let local_count = replicas.iter().filter(|node| config.layout.region(**node) == region).count();
    let members = members(nodes, operation)?.into_iter();
    let answer = |node: NodeId| {
        let is_own_read = operation.is_read() && node == operation.coordinator;
        operation.answer_of(node).or_else(|| {
            is_own_read
                .then(|| record_before(events, node, operation.key, operation.start_seq))
                .flatten()
        })
    };
    Some(Tally {
        client: operation.client,
        value: match operation.request {
            Message::Put(put) => Some(wording::value(&put.cell.value)),
            _ => None,
        },
        request: wording::message(operation.request, nodes),
        coordinator: operation.coordinator,
        needed: level
            .map_or(declared, |level| level.required_responses(replicas.len(), local_count) as u32),
        answers: members.map(|node| (node, answer(node))).collect(),
        state: match operation.reply {
            None => TallyState::Waiting,
            Some(_) if operation.has_failed() => TallyState::Failed,
            Some(_) => TallyState::Reached,
        },
    })
}

/// The events of one operation at its client.
struct ClientOperation<'t> {
    invocation: &'t Invocation,
    invoked_at: Time,
    completed_at: Option<Time>,
    retries: u32,
    outcome: Option<&'t Outcome>,
    /// The event that completed the operation or, until then, the one that invoked it.
    last_seq: u32,
}

/// The latest operation of each client. A client may have many in flight, so events are matched by
/// operation ID.
fn latest_operations<'t>(events: &Events<'t>) -> BTreeMap<NodeId, ClientOperation<'t>> {
    let mut by_client = BTreeMap::<NodeId, ClientOperation<'_>>::new();
    for event in events {
        match (client_event(event), by_client.get_mut(&event.node)) {
            (Some(ClientEvent::Invoked(invocation)), _) => {
                by_client.insert(
                    event.node,
                    ClientOperation {
                        invocation,
                        invoked_at: event.at,
                        completed_at: None,
                        retries: 0,
                        outcome: None,
                        last_seq: event.seq,
                    },
                );
            }
            (Some(ClientEvent::Retried { op }), Some(latest)) if *op == latest.invocation.op => {
                latest.retries += 1;
            }
            (Some(ClientEvent::Completed { op, outcome }), Some(latest))
                if *op == latest.invocation.op =>
            {
                latest.outcome = Some(outcome);
                latest.completed_at = Some(event.at);
                latest.last_seq = event.seq;
            }
            _ => {}
        }
    }
    by_client
}

impl ClientOperation<'_> {
    /// A retried operation has several attempts. The last one that was answered before the client
    /// completed is taken to have supplied the outcome.
    fn attempt<'a, 't>(
        &self,
        client: NodeId,
        finished: &'a [Operation<'t>],
    ) -> Option<&'a Operation<'t>> {
        finished.iter().rfind(|attempt| {
            attempt.client == client
                && attempt.op == self.invocation.op
                && attempt.reply.is_some_and(|reply| reply.sent_seq < self.last_seq)
        })
    }

    fn describe(&self, client: NodeId, finished: &[Operation<'_>]) -> LatestRequest {
        let Invocation { key, value, .. } = self.invocation;
        let attempt = self.attempt(client, finished);
        let reply = attempt.and_then(|attempt| attempt.reply).map(|reply| reply.message);
        let answer = self.outcome.map(|outcome| match (outcome, reply) {
            // An outcome holds only the newest of the siblings that the client received.
            (Outcome::Found(_), Some(Message::GetReply { cells, .. })) => wording::siblings(cells),
            (Outcome::Absent, _) => "no value".into(),
            (Outcome::Written(_), _) => "done".into(),
            (Outcome::Unknown, Some(Message::Failed { .. })) => "no quorum".into(),
            _ => format_outcome(outcome),
        });
        let has_failed = matches!(self.outcome, Some(Outcome::Unknown | Outcome::Refused));
        LatestRequest {
            request: wording::request(key, value.as_ref()),
            answer,
            retries: self.retries,
            has_failed,
            invoked_at: self.invoked_at.0,
            completed_at: self.completed_at.map(|time| time.0),
            is_stale: attempt.is_some_and(|read| read.is_stale),
        }
    }
}

/// Reports the latest acknowledged write if an earlier write has beaten it by timestamp.
pub(super) fn discarded_write(nodes: Nodes<'_>, finished: &[Operation<'_>]) -> Option<String> {
    let write = finished.iter().rfind(|write| write.acknowledged_seq.is_some())?;
    let Message::Put(put) = write.request else { return None };
    // The coordinator may hold no copy, or may have missed the earlier write.
    let copies =
        Vec::from_iter(nodes.nodes().filter_map(|node| stored_cells(nodes, node, write.key)));
    let has_won = |earlier: &Operation<'_>| {
        let Message::Put(rival) = earlier.request else { return false };
        earlier.acknowledged_seq.is_some_and(|seq| seq < write.start_seq)
            && rival.cell.version > put.cell.version
            && copies.iter().any(|stored| stored.contains(rival.dot))
    };
    let request = wording::message(write.request, nodes);
    finished.iter().any(has_won).then(|| {
        format!(
            "“{request}” was acknowledged but discarded: an earlier write has a later timestamp."
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::view::closeup::recent_events;
    use crate::view::closeup::tests::session_at;

    fn final_record_on_n1(script: &str) -> Option<ValueView> {
        let text = format!(
            "network latency 10ms\nquorum 3 nodes, no anti-entropy\n\
             at 100ms c1: put x 1\n{script}\nend 1s"
        );
        let session = session_at(&text, 900);
        let nodes = session.lab_view::<Process>(0).unwrap().cluster;
        let n1 = nodes.nodes().find(|node| wording::name(nodes, *node) == "n1").unwrap();
        record_before(&recent_events(&session, nodes), n1, &Key::new("x"), u32::MAX)
    }

    #[test]
    fn a_record_survives_a_crash() {
        let record = final_record_on_n1("at 300ms crash n1\nat 400ms restart n1");
        assert_eq!(record, Some(ValueView::Text("1".into())));
    }

    #[test]
    fn a_record_on_a_wiped_disk_is_not_reported() {
        assert_eq!(final_record_on_n1("at 300ms crash n1\nat 400ms wipe n1"), None);
    }

    #[test]
    fn a_removed_record_is_absent() {
        let record = final_record_on_n1("bug no-tombstones\nat 300ms c1: delete x");
        assert_eq!(record, Some(ValueView::Absent));
    }
}
