//! Coordinates quorum reads and read repair (DeCandia et al., 2007).
//!
//! Any one replica may have missed a write. The coordinator therefore asks every eligible replica
//! (see `coordinator`), and answers with the merge of the first R responses. The read then stays
//! pending until the others have responded or it times out. At that point, *read repair* sends the
//! merge of all responses to each replica that responded with less.
//!
//! For example, with R = 2, n1 and n2 return x = 2 and the client gets its answer. n3 later returns
//! the older x = 1, so the coordinator sends it x = 2.
//!
//! The order of disk writes within a step matters here, for the reason given in the parent module.
//! The [crate documentation](crate) defines the terms.

use super::Node;
use super::coordinator::{Quorum, is_stale_operation};
use crate::system::bugs::Bug;
use crate::system::machine::ProcessContext;
use crate::system::message::{Message, QuorumEvent, ReplicationReason, Timer};
use crate::system::record::{Cell, Cells, Record, resolve_lww};
use crate::system::replication::{ConsistencyLevel, QuorumStatus, QuorumTracker};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{Key, Value};

/// A read for which some replica has yet to respond.
#[derive(Clone, Debug)]
pub(super) struct PendingGet {
    client: NodeId,
    op: u32,
    key: Key,
    quorum: QuorumTracker<Cell>,
    started_at: Time,
    needed: u32,
    response_count: u32,
    /// Needed only by `Bug::RepairIgnoresVersions`.
    first_response: Option<Rc<Cells>>,
    /// The client has its answer, and further responses matter only for read repair.
    replied: bool,
}

impl PendingGet {
    /// The responders that lack something in the merge of all responses.
    fn stale_replicas(&self, is_expired_tombstone: bool) -> Vec<NodeId> {
        let mut stale = self.quorum.stale_replicas();
        if is_expired_tombstone {
            // A replica without the key does not need an expired tombstone.
            for response in self.quorum.responses().filter(|response| response.siblings.is_empty())
            {
                stale.retain(|replica| *replica != response.node);
            }
        }
        stale
    }
}

impl Node {
    /// The replicas that have responded so far to a read, if it is still unanswered.
    pub(crate) fn partial_read_set(&self, client: NodeId, op: u32) -> Option<Vec<NodeId>> {
        let get =
            self.gets.values().find(|get| get.client == client && get.op == op && !get.replied)?;
        Some(get.quorum.responses().map(|response| response.node).collect())
    }

    pub(super) fn coordinate_get(
        &mut self,
        client: NodeId,
        op: u32,
        key: Key,
        level: Option<ConsistencyLevel>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let preference = self.config.layout.preference_list(&key);
        let Quorum { needed, eligible: targets } =
            self.quorum(&preference, level, self.config.spec.read_quorum(), ctx.id);
        if needed as usize > targets.len() {
            ctx.trace(QuorumEvent::QuorumFailed { key, received: 0, needed });
            ctx.send(client, Message::Failed { op, received: 0, needed });
            return;
        }
        let token = self.next_token();
        let pending = PendingGet {
            client,
            op,
            key: key.clone(),
            quorum: QuorumTracker::new(targets.iter().copied(), needed as usize),
            started_at: ctx.now,
            needed,
            response_count: 0,
            first_response: None,
            replied: false,
        };
        self.gets.insert(token, pending);
        ctx.set_timer(Timer::QuorumTimeout { token }, self.config.spec.quorum_timeout);
        let local_id = ctx.id;
        for &node in targets.iter().filter(|node| **node != local_id) {
            ctx.send_with(
                node,
                Message::Read { token, key: key.clone() },
                self.replica_admission(),
            );
        }
        // The coordinator reads its own copy, unless it is still restoring that from its peers.
        if targets.contains(&local_id) && self.is_rebuilt(&key) {
            let cells = self.cells(&key);
            self.on_read_reply(local_id, token, &cells, ctx);
        } else if targets.contains(&local_id) {
            self.on_read_refused(local_id, token, ctx);
        }
    }

    /// Handles a refusal from a replica that is still rebuilding its data from its peers.
    pub(super) fn on_read_refused(
        &mut self,
        from: NodeId,
        token: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(pending) = self.gets.get_mut(&token) else { return };
        pending.quorum.record_failure(from);
        if pending.quorum.pending().is_empty() {
            ctx.cancel_timer(Timer::QuorumTimeout { token });
            self.finish_get(token, ctx);
        }
    }

    /// Counts a response, and answers the client if that completes the quorum.
    pub(super) fn on_read_reply(
        &mut self,
        from: NodeId,
        token: u32,
        cells: &Rc<Cells>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let lww = self.config.spec.lww;
        let Some(pending) = self.gets.get_mut(&token) else { return };
        if !pending.quorum.pending().contains(&from) {
            return;
        }
        pending.response_count += 1;
        pending.first_response.get_or_insert_with(|| cells.clone());
        let status = pending.quorum.record_response(from, (**cells).clone());
        let all_responded = pending.quorum.pending().is_empty();
        let should_reply = status == QuorumStatus::Reached && !pending.replied;
        pending.replied |= should_reply;
        let (client, op, key) = (pending.client, pending.op, pending.key.clone());
        let response_count = pending.response_count;
        let merged = should_reply.then(|| pending.quorum.merged());
        if all_responded {
            // `finish_get` may write a repair to the local disk, so it must precede the fence
            // below. If the fence delayed that write, a later step's write could overtake it.
            ctx.cancel_timer(Timer::QuorumTimeout { token });
            self.finish_get(token, ctx);
        }
        let Some(mut cells) = merged else { return };
        if lww {
            resolve_lww(&mut cells);
        }
        // The reply may include a local version that a crash could still lose.
        self.fence_if_unsynced(&key, ctx);
        let live_count = cells.iter().filter(|cell| cell.value != Value::Tombstone).count();
        if live_count > 1 {
            ctx.trace(QuorumEvent::Siblings { key, count: live_count as u32 });
        }
        ctx.send(client, Message::GetReply { op, cells: Rc::new(cells), copies: response_count });
    }

    /// Fails the read if it missed its quorum, then performs read repair.
    pub(super) fn finish_get(&mut self, token: u32, ctx: &mut ProcessContext<'_>) {
        let Some(pending) = self.gets.remove(&token) else { return };
        for node in pending.quorum.pending() {
            self.suspect(node);
        }
        if !pending.replied {
            let (received, needed) = (pending.response_count, pending.needed);
            ctx.trace(QuorumEvent::QuorumFailed { key: pending.key.clone(), received, needed });
            ctx.send(pending.client, Message::Failed { op: pending.op, received, needed });
        }
        let spec = &self.config.spec;
        let is_stale = is_stale_operation(ctx.now.since(pending.started_at), spec.quorum_timeout);
        if spec.read_repair && !is_stale {
            self.read_repair(pending, ctx);
        }
    }

    /// Sends the merge of a read's responses to the replicas that responded with less.
    fn read_repair(&mut self, pending: PendingGet, ctx: &mut ProcessContext<'_>) {
        let spec = self.config.spec;
        // This bug overwrites replicas with the first response instead of the merged versions.
        let has_blind_repair_bug = self.has_bug(Bug::RepairIgnoresVersions);
        let mut cells = match &pending.first_response {
            Some(first_response) if has_blind_repair_bug => (**first_response).clone(),
            _ => pending.quorum.merged(),
        };
        if spec.lww {
            resolve_lww(&mut cells);
        }
        let record = Record { key: pending.key.clone(), cells: Rc::new(cells) };
        let outdated_replicas: Vec<NodeId> = if has_blind_repair_bug {
            let responses = pending.quorum.responses();
            let differing = responses.filter(|response| *response.siblings != *record.cells);
            differing.map(|response| response.node).collect()
        } else {
            pending.stale_replicas(record.is_expired_tombstone(spec.gc_grace, ctx.wall))
        };
        if outdated_replicas.is_empty() {
            return;
        }
        ctx.trace(QuorumEvent::ReadRepair {
            key: pending.key,
            stale_replicas: Rc::new(outdated_replicas.clone()),
        });
        let (token, local_id) = (self.next_token(), ctx.id);
        for &node in outdated_replicas.iter().filter(|node| **node != local_id) {
            ctx.send(node, Message::replicate(token, record.clone(), ReplicationReason::Repair));
        }
        // The local repair comes last, because the effects after a disk write wait for it.
        if outdated_replicas.contains(&local_id) {
            self.merge_record(&record, ReplicationReason::Repair, ctx);
        }
    }
}
