//! Recovers the version vector of each single value.
//!
//! A replica stores one causal context for all siblings of a key, so it cannot say what each writer
//! had seen. The writer's request can. For example, if Ann and Bob both overwrite Ann's first value,
//! the record's context is `ann:2 bob:1`, but their requests carried `ann:2` and `ann:1 bob:1`.
//! Only the requests show that neither value includes the other.
//!
//! A request eventually leaves the recent trace. A value without siblings then takes the record's
//! context as its vector. Of a sibling, only the counter of its own writer remains known.

use super::{Nodes, wording};
use crate::system::message::PutRequest;
use crate::system::record::{Cell, Cells};
use crate::system::replication::{Actor, Dot, Sibling, VersionVector};
use crate::view::quorum_sets::operations::MAX_SCANNED_EVENTS;
use crate::{Message, Process};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::NodeId;
use shardlab_runtime::session::Session;
use shardlab_sim::SimEventKind;

/// A value with both kinds of version that its writer gave it.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct VersionedValue {
    pub value: String,
    /// In microseconds on the writer's clock.
    pub timestamp: u64,
    /// The known counters, by client.
    pub vector: BTreeMap<NodeId, u64>,
    /// A client that is missing from a complete vector has the counter 0.
    pub is_vector_complete: bool,
}

impl VersionedValue {
    /// The number of `writer`'s writes that this value includes; `None` if that is unknown.
    #[must_use]
    pub fn counter(&self, writer: NodeId) -> Option<u64> {
        self.vector.get(&writer).copied().or(self.is_vector_complete.then_some(0))
    }
}

/// The writes that clients have recently sent.
#[derive(Default)]
pub(super) struct SentWrites<'t> {
    by_dot: BTreeMap<(Actor, u64), &'t PutRequest>,
    /// By the client and its number for the operation.
    by_operation: BTreeMap<(NodeId, u32), &'t PutRequest>,
    clients: BTreeMap<Actor, NodeId>,
}

impl<'t> SentWrites<'t> {
    pub(super) fn scan(session: &'t Session, nodes: Nodes<'_>) -> Self {
        let trace = session.trace();
        let seqs = trace.recent(session.playback_run().world.next_event_seq(), MAX_SCANNED_EVENTS);
        let mut writes = Self::default();
        for node in nodes.nodes() {
            if let Some(Process::Client(client)) = nodes.machine(node) {
                writes.clients.insert(client.router().actor, node);
            }
        }
        for event in trace.since(seqs.start).take(seqs.len()) {
            if let SimEventKind::Sent { message, .. } = &event.kind
                && nodes.contains(event.node)
                && let Some(Message::Put(put)) = message.get::<Process>()
            {
                writes.by_dot.insert((put.dot.actor, put.dot.counter), put.as_ref());
                writes.by_operation.insert((event.node, put.op), put.as_ref());
                writes.clients.insert(put.dot.actor, event.node);
            }
        }
        writes
    }

    pub(super) fn siblings(&self, cells: &Cells) -> Vec<VersionedValue> {
        let stored_context = (cells.values().len() == 1).then(|| cells.context());
        let describe = |sibling: &Sibling<Cell>| {
            let request = self.by_dot.get(&(sibling.dot.actor, sibling.dot.counter));
            let context = request.map(|put| &put.context).or(stored_context);
            self.describe(sibling.dot, &sibling.value, context)
        };
        cells.values().iter().map(describe).collect()
    }

    /// `None` unless `op` is a recent write of the client.
    pub(super) fn written_by(&self, client: NodeId, op: u32) -> Option<VersionedValue> {
        let put = self.by_operation.get(&(client, op))?;
        Some(self.describe(put.dot, &put.cell, Some(&put.context)))
    }

    /// `context` is what the writer had seen, if that is known.
    fn describe(&self, own: Dot, cell: &Cell, context: Option<&VersionVector>) -> VersionedValue {
        let seen = context.into_iter().flat_map(|context| context.dots().iter().copied());
        let counters =
            seen.chain([own]).filter_map(|dot| Some((*self.clients.get(&dot.actor)?, dot.counter)));
        VersionedValue {
            value: wording::value(&cell.value),
            timestamp: cell.version.timestamp(),
            vector: counters.collect(),
            is_vector_complete: context.is_some(),
        }
    }
}

/// Whether `other` has replaced one of the values in `cells`, or has a value whereas `cells` has none.
pub(super) fn is_behind(cells: &Cells, other: &Cells) -> bool {
    let is_replaced = |sibling: &Sibling<Cell>| {
        other.context().covers(sibling.dot) && !other.contains(sibling.dot)
    };
    cells.values().iter().any(is_replaced) || (cells.is_empty() && !other.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::view::closeup::stored_cells;
    use crate::view::closeup::tests::session_at;
    use shardlab_storage::Key;

    /// The values of x on a replica, as if all requests had left the recent trace.
    fn values_without_requests(script: &str) -> Vec<VersionedValue> {
        let text = alloc::format!("network latency 10ms\nquorum 3 nodes\n{script}\nend 1s");
        let session = session_at(&text, 900);
        let nodes = session.lab_view::<Process>(0).unwrap().cluster;
        let mut writes = SentWrites::scan(&session, nodes);
        writes.by_dot.clear();
        let cells = nodes.nodes().find_map(|node| stored_cells(nodes, node, &Key::new("x")));
        writes.siblings(cells.unwrap())
    }

    #[test]
    fn an_old_value_keeps_its_vector() {
        let script = "at 100ms c1: put x 1\nat 300ms c2: get x\nat 500ms c2: put x 2";
        let values = values_without_requests(script);
        assert!(values[0].is_vector_complete);
        assert_eq!(Vec::from_iter(values[0].vector.values().copied()), [1, 1]);
    }

    #[test]
    fn an_old_sibling_has_unknown_counters_instead_of_zeros() {
        let values = values_without_requests("at 100ms c1: put x 1\nat 100ms c2: put x 2");
        let writer = *values[0].vector.keys().next().unwrap();
        assert_eq!((values[0].counter(writer), values[1].counter(writer)), (Some(1), None));
    }
}
