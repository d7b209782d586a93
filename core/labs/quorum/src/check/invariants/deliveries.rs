//! Decides whether a replica lacks a write only because its delivery has not finished.
//!
//! Replicas always differ for a while, and how long depends on the links and disks. A fixed time
//! limit would therefore report a slow but correct cluster as divergent. Instead, the checker looks
//! for the missing write in the state of the cluster. The write is *on its way* to a running
//! replica in any of these cases:
//!
//! - The write is in the replica's memory, waiting for the disk, or in a message to the replica.
//! - A running node with a working link to the replica has a hint of the write, or will store one
//!   when it stops waiting for the replica's acknowledgement.
//! - The replica is rebuilding its disk, and still expects records from a running, connected node
//!   that holds the write.
//! - A running, connected node holds the write, and the write was first applied less than
//!   `MAX_REPLICATION_LAG` ago. Its coordinator may not have noticed a lost message yet.
//!
//! A caller that measures how long a repair takes passes `DeliveryScope::Writes`. Hints, rebuilds
//! and repair messages then excuse nothing.
//!
//! For example, if n3's disk takes 300 ms to sync and the run ends 200 ms after a write, the
//! `converged` and `replicated` invariants are reported as untested. If n3 is down or partitioned,
//! or could only learn of the write from a future read or round of anti-entropy, they fail.
//!
//! The [crate documentation](crate) defines the terms.

use super::state::{KeyState, MAX_REPLICATION_LAG, WriteRef};
use crate::system::message::ReplicationReason;
use crate::system::node::{HintDelivery, Node};
use crate::system::record::{Cells, Record};
use crate::{Message, Process};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_runtime::lab::ClusterView;
use shardlab_storage::Key;

/// The replication work that is unfinished at one moment.
pub(super) struct Deliveries<'w> {
    cluster: ClusterView<'w, Process>,
    /// The contents of messages and deliverable hints, by recipient and key.
    incoming: BTreeMap<(NodeId, Key), Vec<&'w Cells>>,
    scope: DeliveryScope,
}

/// The kinds of delivery that excuse a missing write.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DeliveryScope {
    /// Only the coordinator's own replication of a client's write.
    Writes,
    /// Also hints, rebuilds and the messages of read repair and anti-entropy.
    WritesAndRepairs,
}

impl<'w> Deliveries<'w> {
    pub(super) fn new(cluster: ClusterView<'w, Process>, scope: DeliveryScope) -> Self {
        let mut deliveries = Self { cluster, incoming: BTreeMap::new(), scope };
        for id in cluster.nodes() {
            let Some(node) = deliveries.running_node(id) else { continue };
            let messages = cluster.in_flight_to(id).filter_map(|message| message.get::<Process>());
            for record in messages.flat_map(|message| carried_records(message, scope)) {
                deliveries.add(id, record);
            }
            if scope == DeliveryScope::Writes {
                continue;
            }
            let stored_hints = node
                .hints()
                .iter()
                .map(|hint| HintDelivery { target: hint.target, record: &hint.payload });
            for HintDelivery { target, record } in stored_hints.chain(node.future_hints()) {
                if !cluster.is_link_dead(id, target) {
                    deliveries.add(target, record);
                }
            }
        }
        deliveries
    }

    fn add(&mut self, recipient: NodeId, record: &'w Record) {
        self.incoming.entry((recipient, record.key.clone())).or_default().push(&*record.cells);
    }

    fn running_node(&self, id: NodeId) -> Option<&'w Node> {
        match self.cluster.running_machine(id)? {
            Process::Node(node) => Some(&**node),
            Process::Client(_) => None,
        }
    }

    /// Whether the key's replicas differ only in writes that are on their way.
    pub(super) fn explains_divergence(&self, state: &KeyState) -> bool {
        let stored = state.stored_cells().flat_map(Cells::values);
        let lww = state.lww;
        let writes = stored.map(|sibling| WriteRef {
            dot: sibling.dot,
            version: sibling.value.version,
            lww,
        });
        self.are_missing_copies_on_their_way(state, writes)
    }

    /// Whether the key will be fully replicated once the writes that are on their way have arrived.
    pub(super) fn explains_under_replication(&self, state: &KeyState) -> bool {
        let acked = state.acked_writes.iter();
        let lww = state.lww;
        let writes = acked.map(|write| WriteRef { dot: write.dot, version: write.version, lww });
        state.corrupt_on.is_empty()
            && state.replicas.iter().all(|replica| self.running_node(*replica).is_some())
            && self.are_missing_copies_on_their_way(state, writes)
    }

    /// Whether every one of `writes` that a replica lacks is on its way there. Returns false if no
    /// copy is missing, because then something else is wrong with the key.
    fn are_missing_copies_on_their_way(
        &self,
        state: &KeyState,
        writes: impl Iterator<Item = WriteRef>,
    ) -> bool {
        let mut is_any_missing = false;
        for write in writes {
            for &replica in state.replicas.iter() {
                if state
                    .cells_on(replica)
                    .is_some_and(|cells| write.is_in(cells, &state.superseded_dots))
                {
                    continue;
                }
                if !self.is_on_its_way(write, replica, state) {
                    return false;
                }
                is_any_missing = true;
            }
        }
        is_any_missing
    }

    fn is_on_its_way(&self, write: WriteRef, replica: NodeId, state: &KeyState) -> bool {
        let Some(node) = self.running_node(replica) else { return false };
        let in_memory = node.records().get(&state.key).map(|record| &*record.cells);
        let incoming = self.incoming.get(&(replica, state.key.clone())).into_iter().flatten();
        let mut within_reach = incoming.copied().chain(in_memory);
        if within_reach.any(|cells| write.is_in(cells, &state.superseded_dots)) {
            return true;
        }
        // Otherwise, another node must hold the write and have a reason to send it.
        let is_recent = state.recent_writes.iter().any(|known| {
            known.dot == write.dot
                && self.cluster.now().since(known.applied_at) < MAX_REPLICATION_LAG
        });
        let will_send = |holder: NodeId| {
            let is_awaited_by_rebuild =
                self.scope == DeliveryScope::WritesAndRepairs && !node.has_rebuilt_from(&[holder]);
            (is_recent || is_awaited_by_rebuild)
                && self.running_node(holder).is_some()
                && !self.cluster.are_disconnected(holder, replica)
        };
        let holders = state.nodes_holding(|cells| write.is_in(cells, &state.superseded_dots));
        holders.into_iter().any(will_send)
    }
}

fn carried_records(message: &Message, scope: DeliveryScope) -> &[Record] {
    let is_write = matches!(message, Message::Replicate { reason: ReplicationReason::Write, .. });
    if scope == DeliveryScope::Writes && !is_write {
        return &[];
    }
    match message {
        Message::Replicate { record, .. } => core::slice::from_ref(&**record),
        Message::MissingRecords { records } => records,
        Message::TreeDiff(diff) => &diff.records,
        Message::RebuildReply(page) => &page.records,
        _ => &[],
    }
}
