//! Coordinates quorum writes, including sloppy quorums (DeCandia et al., 2007). `quorum_read` does
//! the same for reads, and shares the choice of the quorum and the timeout.
//!
//! Waiting for all replicas would let one slow node stall every operation. The coordinator
//! therefore sends a write to every replica and a read to every eligible one, but answers the
//! client as soon as W or R have responded. A replica is *eligible* if it counts toward the
//! consistency level, which for a local level means that it is in the coordinator's region.
//!
//! A write stays pending after the reply, until all replicas have responded or it times out. It
//! then places a hint for each silent replica, and waits for one more timeout, in which the hints
//! of a sloppy quorum can still complete it.
//!
//! For example, with replicas n1, n2 and n3 and W = 2, n1 coordinates a write while n3 is down. It
//! answers once its own copy is durable and n2 has acknowledged. At the timeout it stores a hint
//! for n3. If n3 returns and answers a read before the hint arrives, that read repairs it.
//!
//! The [crate documentation](crate) defines the terms.

use super::Node;
use crate::system::bugs::Bug;
use crate::system::machine::ProcessContext;
use crate::system::message::{
    CoordinatedWrite, Message, PutRequest, QuorumEvent, ReplicationReason, Timer,
};
use crate::system::record::{Cell, Cells, Record, is_tombstone, resolve_lww};
use crate::system::replication::{ConsistencyLevel, Dot, PreferenceList, VersionVector};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::Admission;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_storage::Value;

/// An operation older than this many timeouts triggers no repair or hints: the node was paused, and
/// its data is too stale to propagate.
const STALE_AFTER_TIMEOUTS: u64 = 4;

pub(super) fn is_stale_operation(age: Duration, quorum_timeout: Duration) -> bool {
    age.0 > STALE_AFTER_TIMEOUTS * quorum_timeout.0
}

/// The responses that an operation waits for.
pub(super) struct Quorum {
    pub(super) needed: u32,
    /// The replicas whose responses count.
    pub(super) eligible: Vec<NodeId>,
}

/// A node that was asked to keep a write for the replica `target`.
#[derive(Clone, Copy, Debug)]
struct HintPlacement {
    /// A fallback, or the coordinator itself.
    holder: NodeId,
    target: NodeId,
}

/// A record that hinted handoff is to bring to the replica `target`.
pub(crate) struct HintDelivery<'n> {
    pub(crate) target: NodeId,
    pub(crate) record: &'n Record,
}

/// A write that some replica has yet to acknowledge.
#[derive(Clone, Debug)]
pub(super) struct PendingPut {
    client: NodeId,
    op: u32,
    record: Record,
    started_at: Time,
    unacked_replicas: Vec<NodeId>,
    /// Entries outlive their acknowledgement so that no peer is asked twice, because two hints on
    /// one disk are only one copy.
    hint_placements: Vec<HintPlacement>,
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

impl PendingPut {
    /// The acknowledgements that count toward `needed`.
    fn counted_acks(&self) -> u32 {
        let hints = if self.counts_hints { self.hinted_replicas.len() as u32 } else { 0 };
        self.eligible_acks + hints
    }
}

impl Node {
    /// As in Cassandra, an overloaded replica drops a request for which the coordinator no longer
    /// waits. A hint then brings a write to the replica.
    pub(super) fn replica_admission(&self) -> Admission {
        Admission::default().within(self.config.spec.coordinator_deadline())
    }

    /// The next round repeats a handoff or a comparison of trees, so it need not wait in a queue. It
    /// is dropped sooner than a client's request, which it would otherwise crowd out.
    pub(super) fn periodic_admission(&self) -> Admission {
        Admission::default().within(self.config.spec.quorum_timeout.scaled(/* percent */ 50))
    }

    /// The quorum at `level`. Without a level, it is `default_size` of all replicas.
    pub(super) fn quorum(
        &self,
        preference: &PreferenceList,
        level: Option<ConsistencyLevel>,
        default_size: u32,
        local_id: NodeId,
    ) -> Quorum {
        let layout = &self.config.layout;
        let region = layout.region(local_id);
        let replicas = &preference.replicas;
        let local: Vec<NodeId> =
            replicas.iter().copied().filter(|node| layout.region(*node) == region).collect();
        match level {
            None => Quorum { needed: default_size, eligible: replicas.clone() },
            Some(level) => Quorum {
                needed: level.required_responses(replicas.len(), local.len()) as u32,
                eligible: if level.is_local() { local } else { replicas.clone() },
            },
        }
    }

    /// Applies a client's write to the key's siblings, and sends the result to every replica.
    pub(super) fn coordinate_put(
        &mut self,
        client: NodeId,
        request: PutRequest,
        ctx: &mut ProcessContext<'_>,
    ) {
        let (op, key, level) = (request.op, request.key.clone(), request.level);
        // A retry of a write that is still pending here is answered together with the original.
        if self.puts.values().any(|pending| (pending.client, pending.op) == (client, op)) {
            return;
        }
        let preference = self.config.layout.preference_list(&key);
        let Quorum { needed, eligible } =
            self.quorum(&preference, level, self.config.spec.write_quorum(), ctx.id);
        let is_level_any = level == Some(ConsistencyLevel::Any);
        // Too few replicas doom the write, except at `ANY`, which a hint alone satisfies.
        if needed as usize > eligible.len() && !is_level_any {
            ctx.trace(QuorumEvent::QuorumFailed { key, received: 0, needed });
            ctx.send(client, Message::Failed { op, received: 0, needed });
            return;
        }

        // Build the new record.
        let token = self.next_token();
        let is_replica = preference.replicas.contains(&ctx.id);
        let existing = if is_replica { self.cells(&key) } else { Rc::default() };
        // If this write or a later one from its client is already applied, only replicate again.
        let is_duplicate = existing.context().covers(request.dot);
        let cells = if is_duplicate {
            existing
        } else {
            Rc::new(self.apply_put(client, request, &existing, &preference.replicas, ctx))
        };
        let record = Record { key: key.clone(), cells };
        if !is_replica && !is_tombstone(&record.cells) {
            // Note the time, by key hash, to postpone purging the key's tombstone: if this value
            // arrived after the purge, it would resurrect the key.
            self.value_forwarded_at.insert(key.position(), ctx.now);
        }

        // Replicate it, and wait for the acknowledgements.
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
                counts_hints: is_level_any || (self.config.spec.sloppy && level.is_none()),
                replica_acks: 0,
                eligible_acks: 0,
                hinted_replicas: Vec::new(),
                local_disk_counted: is_replica,
                replied: false,
                hints_placed: false,
            },
        );
        ctx.set_timer(Timer::QuorumTimeout { token }, self.config.spec.quorum_timeout);
        self.replicate_put(token, record, &preference.replicas, is_duplicate, ctx);
    }

    /// Returns the `existing` siblings after the requested write, and reports the write to the
    /// checker. Nothing is stored yet.
    fn apply_put(
        &self,
        client: NodeId,
        request: PutRequest,
        existing: &Cells,
        replicas: &[NodeId],
        ctx: &mut ProcessContext<'_>,
    ) -> Cells {
        let PutRequest { op, key, cell, dot, context, .. } = request;
        let (version, is_delete) = (cell.version, cell.value == Value::Tombstone);
        // Under last write wins, the higher version prevails and the causal context is unused.
        let superseded_writes = (!self.config.spec.lww).then_some(context);
        let cells = with_write(existing, cell, dot, superseded_writes.as_ref());
        ctx.trace(QuorumEvent::WriteCoordinated(Box::new(CoordinatedWrite {
            client,
            op,
            key,
            version,
            dot,
            superseded_writes,
            is_delete,
            replicas: replicas.into(),
        })));
        cells
    }

    /// Sends `record` to the other replicas, stores the local copy, and then places hints.
    ///
    /// The order matters, because whatever follows a disk write in a step waits for that write. The
    /// messages go first, so that all disks work in parallel. The record precedes the hints, since
    /// a later step's write can overtake a delayed one, which is harmless only for a hint.
    fn replicate_put(
        &mut self,
        token: u32,
        record: Record,
        replicas: &[NodeId],
        is_duplicate: bool,
        ctx: &mut ProcessContext<'_>,
    ) {
        let local_id = ctx.id;
        for &replica in replicas.iter().filter(|replica| **replica != local_id) {
            let request = Message::replicate(token, record.clone(), ReplicationReason::Write);
            ctx.send_with(replica, request, self.replica_admission());
        }
        if replicas.contains(&local_id) {
            if is_duplicate {
                self.fence_if_unsynced(&record.key, ctx);
            } else {
                self.store_record(record, ReplicationReason::Write, ctx);
            }
            // The timer is set after the write, so it fires once that is durable.
            ctx.set_timer(Timer::LocalWriteDurable { token }, Duration::ZERO);
        }
        // A sloppy quorum does not wait for suspected replicas to time out.
        if self.config.spec.sloppy {
            let is_suspected = |replica: &NodeId| self.suspects.contains(replica);
            let suspected: Vec<NodeId> = replicas.iter().copied().filter(is_suspected).collect();
            for replica in suspected {
                self.place_hint(token, replica, ctx);
            }
        }
    }

    pub(super) fn on_local_write_durable(&mut self, token: u32, ctx: &mut ProcessContext<'_>) {
        self.on_replicate_ack(ctx.id, token, ctx);
    }

    /// Counts a hint on the coordinator's own disk, unless that disk already counts as a copy.
    pub(super) fn on_local_hint_durable(&mut self, token: u32, ctx: &mut ProcessContext<'_>) {
        let local_id = ctx.id;
        if let Some(put) = self.puts.get_mut(&token)
            && !put.local_disk_counted
            && let Some(placement) = put.hint_placements.iter().find(|placement| {
                placement.holder == local_id && put.unacked_replicas.contains(&placement.target)
            })
        {
            put.local_disk_counted = true;
            put.hinted_replicas.push(placement.target);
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
        } else if let Some(placement) =
            put.hint_placements.iter().find(|placement| placement.holder == from)
            && !put.fallback_acks.contains(&from)
        {
            let target = placement.target;
            put.fallback_acks.push(from);
            if has_hints_as_replicas_bug {
                // Planted bug: the hint counts as a replica, although no read will consult it.
                put.replica_acks += 1;
                put.eligible_acks += 1;
            } else if put.unacked_replicas.contains(&target) {
                put.hinted_replicas.push(target);
            }
        } else {
            return;
        }
        self.reply_if_quorum(token, ctx);
    }

    /// Answers the client once a write has its quorum, and forgets the write once it has all
    /// replicas.
    fn reply_if_quorum(&mut self, token: u32, ctx: &mut ProcessContext<'_>) {
        let Some(put) = self.puts.get_mut(&token) else { return };
        if put.counted_acks() >= put.needed && !put.replied {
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
        // The token belongs to one operation, and the handlers for the other kinds ignore it.
        self.finish_get(token, ctx);
        self.fail_scan(token, ctx);
        let timeout = self.config.spec.quorum_timeout;
        let Some(put) = self.puts.get_mut(&token) else { return };
        if !put.hints_placed {
            put.hints_placed = true;
            // After a long pause the write is old, but its hint would get a full lifetime and could
            // deliver it long after it was overwritten or deleted.
            let is_stale = is_stale_operation(ctx.now.since(put.started_at), timeout);
            let unresponsive = if is_stale { Vec::new() } else { put.unacked_replicas.clone() };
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
            let (received, needed) = (put.counted_acks(), put.needed);
            ctx.trace(QuorumEvent::QuorumFailed { key: put.record.key, received, needed });
            ctx.send(put.client, Message::Failed { op: put.op, received, needed });
        }
    }

    /// The nodes that count so far toward the quorum of a write, if it is still unanswered.
    pub(crate) fn partial_write_set(&self, client: NodeId, op: u32) -> Option<Vec<NodeId>> {
        let put =
            self.puts.values().find(|put| put.client == client && put.op == op && !put.replied)?;
        let replicas = put.eligible.iter().filter(|node| !put.unacked_replicas.contains(node));
        let hints = put
            .hint_placements
            .iter()
            .filter(|hint| put.counts_hints && put.hinted_replicas.contains(&hint.target));
        Some(replicas.copied().chain(hints.map(|hint| hint.holder)).collect())
    }

    /// The hints that pending writes will leave if their unacknowledged replicas stay silent.
    pub(crate) fn future_hints(&self) -> Vec<HintDelivery<'_>> {
        if !self.config.spec.hinted_handoff {
            return Vec::new();
        }
        let mut hints = Vec::new();
        for put in self.puts.values() {
            for &target in &put.unacked_replicas {
                hints.push(HintDelivery { target, record: &put.record });
            }
        }
        hints
    }

    /// Marks a node as probably down. Sloppy writes then place its hints without waiting.
    pub(super) fn suspect(&mut self, node: NodeId) {
        if !self.suspects.contains(&node) {
            self.suspects.push(node);
        }
    }

    /// Stores a hint for `replica` on the next unsuspected fallback node under a sloppy quorum,
    /// otherwise on the coordinator.
    fn place_hint(&mut self, token: u32, replica: NodeId, ctx: &mut ProcessContext<'_>) {
        let sloppy = self.config.spec.sloppy;
        let Some(put) = self.puts.get(&token) else { return };
        let has_hint = put.hint_placements.iter().any(|placement| placement.target == replica);
        if has_hint || !self.config.spec.hinted_handoff || replica == ctx.id {
            return;
        }
        let (record, counts_for_quorum) = (put.record.clone(), put.counts_hints);
        let fallbacks = self.config.layout.preference_list(&record.key).fallbacks;
        let can_hold_hint = |node: &NodeId| {
            let is_used = put.hint_placements.iter().any(|placement| placement.holder == *node);
            !is_used && !self.suspects.contains(node) && *node != ctx.id
        };
        let fallback = if sloppy { fallbacks.into_iter().find(can_hold_hint) } else { None };
        let holder = fallback.unwrap_or(ctx.id);
        if let Some(put) = self.puts.get_mut(&token) {
            put.hint_placements.push(HintPlacement { holder, target: replica });
        }
        if holder != ctx.id {
            let reason = ReplicationReason::Hint;
            let record = Box::new(record);
            ctx.send(holder, Message::Replicate { token, record, reason, hint_target: replica });
        } else if self.store_hint(replica, record, counts_for_quorum, ctx) {
            ctx.set_timer(Timer::LocalHintDurable { token }, Duration::ZERO);
        }
    }
}

/// The `existing` siblings after a write of `cell`. The write supersedes those that its `context`
/// covers. Without a context, the last write wins.
fn with_write(existing: &Cells, cell: Cell, dot: Dot, context: Option<&VersionVector>) -> Cells {
    let mut cells = existing.clone();
    if let Some(context) = context {
        cells.apply(context, dot, cell);
    } else {
        cells.apply(&VersionVector::default(), dot, cell);
        resolve_lww(&mut cells);
    }
    cells
}
