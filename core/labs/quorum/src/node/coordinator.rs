//! Coordinates quorum reads and writes, including read repair and sloppy quorums (DeCandia et al.,
//! 2007).
//!
//! Writes go to every replica and reads to every eligible one; the consistency level sets how many
//! responses the client waits for. An operation stays pending after the reply, until all have
//! responded or it times out: late responses drive read repair, and unresponsive replicas get
//! hints.
//!
//! A `Cell` is one version of a key, and `Cells` are its siblings with their causal context. `op`
//! is the client's operation ID, and `token` is the coordinator's request ID (not a ring token). A
//! `Dot` identifies one write. A replica is *eligible* if it counts toward the consistency level,
//! which for a local level means that it is in the coordinator's region.
//!
//! A *step* is the handling of one message or timer, and its *effects* are the sends, timers and
//! disk writes issued through `ctx`. Effects that follow a disk write in the same step wait until
//! that write is durable. A *fence* makes them wait in the same way for a write of an earlier step.
//! The node infers which records are durable by counting completed writes, so record writes must
//! reach the disk in the order in which they were issued.
//!
//! A `Bug` is a deliberate defect that a scenario can enable to test the checkers.

use super::Node;
use crate::bugs::Bug;
use crate::machine::ProcessContext;
use crate::message::{
    CoordinatedWrite, Message, NO_HINT_TARGET, PutRequest, QuorumEvent, ReplicationReason, Timer,
};
use crate::record::{Cell, Cells, Record, is_tombstone, resolve_lww};
use crate::replication::{
    ConsistencyLevel, Dot, PreferenceList, QuorumStatus, QuorumTracker, VersionVector,
};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{Key, Value};

/// An operation older than this many timeouts triggers no repair or hints: the node was paused, and
/// its data is too stale to propagate.
const STALE_AFTER_TIMEOUTS: u64 = 4;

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
    replied: bool,
}

#[derive(Clone, Debug)]
pub(super) struct PendingPut {
    client: NodeId,
    op: u32,
    record: Record,
    started_at: Time,
    unacked_replicas: Vec<NodeId>,
    /// Pairs of hint holder (possibly the coordinator) and intended replica. Entries outlive their
    /// acknowledgement so that no peer is asked twice: two hints on one disk are one copy.
    hint_placements: Vec<(NodeId, NodeId)>,
    /// Fallback nodes (non-replicas that hold a hint) that have acknowledged.
    fallback_acks: Vec<NodeId>,
    /// Replicas that count toward the consistency level.
    eligible: Vec<NodeId>,
    needed: u32,
    /// Hints count toward the quorum: the level is `ANY`, or unspecified in a sloppy store.
    counts_hints: bool,
    /// Acknowledgements from all replicas, eligible or not.
    replica_acks: u32,
    eligible_acks: u32,
    /// Unacknowledged replicas covered by a durable hint.
    hinted_replicas: Vec<NodeId>,
    /// The coordinator already counts as one copy, as a replica or through a hint, so a further
    /// hint on its disk does not count.
    local_disk_counted: bool,
    replied: bool,
    /// The first timeout has fired and placed hints.
    hints_placed: bool,
}

impl Node {
    /// The quorum size and the replicas that count toward it.
    fn quorum(
        &self,
        preference: &PreferenceList,
        level: Option<ConsistencyLevel>,
        default_size: u32,
        local_id: NodeId,
    ) -> (u32, Vec<NodeId>) {
        let layout = &self.config.layout;
        let region = layout.region(local_id);
        let replicas = &preference.replicas;
        let local: Vec<NodeId> =
            replicas.iter().copied().filter(|node| layout.region(*node) == region).collect();
        match level {
            None => (default_size, replicas.clone()),
            Some(level) => {
                let needed = level.required_responses(replicas.len(), local.len()) as u32;
                (needed, if level.is_local() { local } else { replicas.clone() })
            }
        }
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
        let (needed, targets) =
            self.quorum(&preference, level, self.config.spec.read_quorum(), ctx.id);
        if needed as usize > targets.len() {
            ctx.trace(QuorumEvent::QuorumFailed { key, received: 0, needed });
            ctx.send(client, Message::Failed { op, received: 0, needed });
            return;
        }
        let token = self.next_token();
        let quorum = QuorumTracker::new(targets.iter().copied(), needed as usize);
        let (started_at, response_count, first_response) = (ctx.now, 0, None);
        let pending = PendingGet {
            client,
            op,
            key: key.clone(),
            quorum,
            started_at,
            needed,
            response_count,
            first_response,
            replied: false,
        };
        self.gets.insert(token, pending);
        ctx.set_timer(Timer::QuorumTimeout { token }, self.config.spec.quorum_timeout);
        let local_id = ctx.id;
        for &node in targets.iter().filter(|node| **node != local_id) {
            ctx.send(node, Message::Read { token, key: key.clone() });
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
        let (response_count, merged) =
            (pending.response_count, should_reply.then(|| pending.quorum.merged()));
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
        let count =
            cells.values().iter().filter(|(_, cell)| cell.value != Value::Tombstone).count();
        if count > 1 {
            let count = count as u32;
            ctx.trace(QuorumEvent::Siblings { key, count });
        }
        ctx.send(client, Message::GetReply { op, cells: Rc::new(cells), copies: response_count });
    }

    /// Fails the read if it missed its quorum, then performs read repair.
    fn finish_get(&mut self, token: u32, ctx: &mut ProcessContext<'_>) {
        let Some(pending) = self.gets.remove(&token) else { return };
        let spec = self.config.spec;
        for node in pending.quorum.pending() {
            self.suspect(node);
        }
        if !pending.replied {
            let (received, needed) = (pending.response_count, pending.needed);
            ctx.trace(QuorumEvent::QuorumFailed { key: pending.key.clone(), received, needed });
            ctx.send(pending.client, Message::Failed { op: pending.op, received, needed });
        }
        let is_stale_operation =
            ctx.now.since(pending.started_at).0 > STALE_AFTER_TIMEOUTS * spec.quorum_timeout.0;
        if !spec.read_repair || is_stale_operation {
            return;
        }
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
        let expired = record.is_expired_tombstone(spec.gc_grace, ctx.wall);
        let outdated_replicas: Vec<NodeId> = match has_blind_repair_bug {
            true => {
                let differs = |(_, response): &(NodeId, &Cells)| **response != *record.cells;
                pending.quorum.responses().filter(differs).map(|(node, _)| node).collect()
            }
            false => {
                let mut stale = pending.quorum.stale_replicas();
                // A replica without the key does not need an expired tombstone.
                stale.retain(|node| {
                    let response = pending.quorum.responses().find(|(other, _)| other == node);
                    !expired || response.is_some_and(|(_, cells)| !cells.is_empty())
                });
                stale
            }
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
            let (record, reason, hint_target) =
                (record.clone(), ReplicationReason::Repair, NO_HINT_TARGET);
            let record = Box::new(record);
            ctx.send(node, Message::Replicate { token, record, reason, hint_target });
        }
        // Last, because effects after a disk write wait for it.
        if outdated_replicas.contains(&local_id) {
            self.merge_record(&record, ReplicationReason::Repair, ctx);
        }
    }

    pub(super) fn coordinate_put(
        &mut self,
        client: NodeId,
        request: PutRequest,
        ctx: &mut ProcessContext<'_>,
    ) {
        let PutRequest { op, key, cell, dot, context, level } = request;
        if self.puts.values().any(|pending| (pending.client, pending.op) == (client, op)) {
            return;
        }
        let preference = self.config.layout.preference_list(&key);
        let (needed, eligible) =
            self.quorum(&preference, level, self.config.spec.write_quorum(), ctx.id);
        let is_level_any = level == Some(ConsistencyLevel::Any);
        if needed as usize > eligible.len() && !is_level_any {
            ctx.trace(QuorumEvent::QuorumFailed { key, received: 0, needed });
            ctx.send(client, Message::Failed { op, received: 0, needed });
            return;
        }
        let token = self.next_token();
        let is_replica = preference.replicas.contains(&ctx.id);
        let mut cells = if is_replica { self.cells(&key) } else { Rc::default() };
        // If this write or a later one from its client is already applied, only replicate again.
        let is_duplicate = cells.context().covers(dot);
        if !is_duplicate {
            let (version, is_delete) = (cell.version, cell.value == Value::Tombstone);
            let (written, context) = self.apply_put(&cells, cell, dot, context);
            cells = Rc::new(written);
            ctx.trace(QuorumEvent::WriteCoordinated(Box::new(CoordinatedWrite {
                client,
                op,
                key: key.clone(),
                version,
                dot,
                superseded_writes: (!self.config.spec.lww).then_some(context),
                is_delete,
                replicas: preference.replicas.clone().into(),
            })));
        }
        let record = Record { key: key.clone(), cells };
        if !is_replica && !is_tombstone(&record.cells) {
            // Note the time, by key hash, to postpone purging the key's tombstone: if this value
            // arrived after the purge, it would resurrect the key.
            self.value_forwarded_at.insert(key.position(), ctx.now);
        }
        self.puts.insert(
            token,
            PendingPut {
                client,
                op,
                record: record.clone(),
                started_at: ctx.now,
                unacked_replicas: preference.replicas.clone(),
                hint_placements: Vec::new(),
                fallback_acks: Vec::new(),
                eligible,
                needed,
                counts_hints: is_level_any || self.config.spec.sloppy && level.is_none(),
                replica_acks: 0,
                eligible_acks: 0,
                hinted_replicas: Vec::new(),
                local_disk_counted: is_replica,
                replied: false,
                hints_placed: false,
            },
        );
        ctx.set_timer(Timer::QuorumTimeout { token }, self.config.spec.quorum_timeout);
        let local_id = ctx.id;
        for &replica in preference.replicas.iter().filter(|replica| **replica != local_id) {
            let (record, reason, hint_target) =
                (record.clone(), ReplicationReason::Write, NO_HINT_TARGET);
            let record = Box::new(record);
            ctx.send(replica, Message::Replicate { token, record, reason, hint_target });
        }
        if is_replica {
            match is_duplicate {
                true => self.fence_if_unsynced(&key, ctx),
                false => self.store_record(record, ReplicationReason::Write, ctx),
            }
            // Set after the write, so the timer fires once it is durable.
            ctx.set_timer(Timer::LocalWriteDurable { token }, shardlab_base::Duration::ZERO);
        }
        // Place hints after the local record write. A step's second disk write waits for its first,
        // so a later step's write can overtake it. That is harmless for a hint, but not for a
        // record (see the module documentation).
        if self.config.spec.sloppy {
            let suspected = |replica: &NodeId| self.suspects.contains(replica);
            let suspected: Vec<NodeId> =
                preference.replicas.iter().copied().filter(suspected).collect();
            for replica in suspected {
                self.place_hint(token, replica, ctx);
            }
        }
    }

    /// Returns the new sibling set and the causal context that the write superseded.
    fn apply_put(
        &self,
        existing: &Cells,
        cell: Cell,
        dot: Dot,
        context: VersionVector,
    ) -> (Cells, VersionVector) {
        let mut cells = existing.clone();
        let lww = self.config.spec.lww;
        // Under last-write-wins, the higher version prevails and the causal context is unused.
        let context = if lww { VersionVector::default() } else { context };
        cells.apply(&context, dot, cell);
        if lww {
            resolve_lww(&mut cells);
        }
        (cells, context)
    }

    pub(super) fn on_local_write_durable(&mut self, token: u32, ctx: &mut ProcessContext<'_>) {
        self.on_replicate_ack(ctx.id, token, ctx);
    }

    pub(super) fn on_local_hint_durable(&mut self, token: u32, ctx: &mut ProcessContext<'_>) {
        let local_id = ctx.id;
        if let Some(put) = self.puts.get_mut(&token)
            && !put.local_disk_counted
            && let waiting = &put.unacked_replicas
            && let Some((_, replica)) = put
                .hint_placements
                .iter()
                .find(|(node, replica)| *node == local_id && waiting.contains(replica))
        {
            put.local_disk_counted = true;
            put.hinted_replicas.push(*replica);
        }
        self.reply_if_quorum(token, ctx);
    }

    /// Counts an acknowledgement from a replica or fallback node.
    pub(super) fn on_replicate_ack(
        &mut self,
        from: NodeId,
        token: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        let has_hints_as_replicas_bug = self.has_bug(Bug::HintsCountAsReplicas);
        let Some(put) = self.puts.get_mut(&token) else { return };
        if let Some(index) = put.unacked_replicas.iter().position(|replica| *replica == from) {
            put.unacked_replicas.remove(index);
            // Each replica counts once, either directly or through a hint.
            put.hinted_replicas.retain(|replica| *replica != from);
            put.replica_acks += 1;
            put.eligible_acks += u32::from(put.eligible.contains(&from));
        } else if let Some((_, replica)) =
            put.hint_placements.iter().find(|(node, _)| *node == from)
            && !put.fallback_acks.contains(&from)
        {
            let replica = *replica;
            put.fallback_acks.push(from);
            match has_hints_as_replicas_bug {
                true => {
                    (put.replica_acks, put.eligible_acks) =
                        (put.replica_acks + 1, put.eligible_acks + 1);
                }
                false if put.unacked_replicas.contains(&replica) => {
                    put.hinted_replicas.push(replica);
                }
                false => {}
            }
        } else {
            return;
        }
        self.reply_if_quorum(token, ctx);
    }

    fn reply_if_quorum(&mut self, token: u32, ctx: &mut ProcessContext<'_>) {
        let Some(put) = self.puts.get_mut(&token) else { return };
        let hints = if put.counts_hints { put.hinted_replicas.len() as u32 } else { 0 };
        if put.eligible_acks + hints >= put.needed && !put.replied {
            put.replied = true;
            let (op, copies, hints) = (put.op, put.replica_acks, put.hinted_replicas.len() as u32);
            ctx.send(put.client, Message::PutReply { op, copies, hints });
        }
        if put.unacked_replicas.is_empty() {
            self.puts.remove(&token);
            ctx.cancel_timer(Timer::QuorumTimeout { token });
        }
    }

    /// Ends a read or scan. A write places hints on its first timeout and ends on its second.
    pub(super) fn on_quorum_timeout(&mut self, token: u32, ctx: &mut ProcessContext<'_>) {
        self.finish_get(token, ctx);
        self.fail_scan(token, ctx);
        let timeout = self.config.spec.quorum_timeout;
        let Some(put) = self.puts.get_mut(&token) else { return };
        if !put.hints_placed {
            put.hints_placed = true;
            // After a long pause the write is old, but its hint would get a full lifetime and could
            // deliver it long after it was overwritten or deleted.
            let is_stale_operation =
                ctx.now.since(put.started_at).0 > STALE_AFTER_TIMEOUTS * timeout.0;
            let unresponsive =
                if is_stale_operation { Vec::new() } else { put.unacked_replicas.clone() };
            ctx.set_timer(Timer::QuorumTimeout { token }, timeout);
            for replica in unresponsive {
                self.suspect(replica);
                self.place_hint(token, replica, ctx);
            }
            return;
        }
        if let Some(put) = self.puts.remove(&token)
            && !put.replied
        {
            let hints = if put.counts_hints { put.hinted_replicas.len() as u32 } else { 0 };
            let (received, needed) = (put.eligible_acks + hints, put.needed);
            ctx.trace(QuorumEvent::QuorumFailed { key: put.record.key, received, needed });
            ctx.send(put.client, Message::Failed { op: put.op, received, needed });
        }
    }

    /// The replicas that have yet to acknowledge a write, each with the record that a hint will
    /// bring them if they stay silent.
    pub(crate) fn future_hints(&self) -> impl Iterator<Item = (NodeId, &Record)> {
        let puts = self.puts.values().filter(|_| self.config.spec.hinted_handoff);
        puts.flat_map(|put| put.unacked_replicas.iter().map(move |replica| (*replica, &put.record)))
    }

    /// Marks a node as probably down. Sloppy writes then place its hints without waiting.
    fn suspect(&mut self, node: NodeId) {
        if !self.suspects.contains(&node) {
            self.suspects.push(node);
        }
    }

    /// Stores a hint for `replica` on the next unsuspected fallback node under a sloppy quorum,
    /// otherwise on the coordinator.
    fn place_hint(&mut self, token: u32, replica: NodeId, ctx: &mut ProcessContext<'_>) {
        let sloppy = self.config.spec.sloppy;
        let Some(put) = self.puts.get(&token) else { return };
        let has_hint = put.hint_placements.iter().any(|(_, other)| *other == replica);
        if has_hint || !self.config.spec.hinted_handoff || replica == ctx.id {
            return;
        }
        let (key, record, counts_for_quorum) =
            (put.record.key.clone(), put.record.clone(), put.counts_hints);
        let candidates = self.config.layout.preference_list(&key).fallbacks;
        let is_used = |node: &NodeId| put.hint_placements.iter().any(|(other, _)| other == node);
        let is_available = |node: &&NodeId| !is_used(node) && !self.suspects.contains(node);
        let candidate =
            candidates.iter().find(|node| is_available(node) && **node != ctx.id).copied();
        let fallback = candidate.filter(|_| sloppy).unwrap_or(ctx.id);
        if let Some(put) = self.puts.get_mut(&token) {
            put.hint_placements.push((fallback, replica));
        }
        if fallback != ctx.id {
            let reason = ReplicationReason::Hint;
            let record = Box::new(record);
            ctx.send(fallback, Message::Replicate { token, record, reason, hint_target: replica });
        } else if self.store_hint(replica, record, counts_for_quorum, ctx) {
            ctx.set_timer(Timer::LocalHintDurable { token }, shardlab_base::Duration::ZERO);
        }
    }
}
