//! A storage node of the leaderless quorum store, which acts as both replica and coordinator.
//!
//! This file holds the node's state, dispatches its inputs, and implements the replica's part. A
//! replica never overwrites a record. It *merges* each record that it receives with its own, so
//! duplicates are harmless and replicas that receive the same writes in any order agree. For
//! example, a hint that arrives after a newer write changes nothing, and is still acknowledged.
//!
//! The submodules add the coordinator's part and the background tasks. The [crate
//! documentation](crate) defines the terms.
//!
//! Invariant: a node reports only durable state. A reply about a record with a pending disk write
//! waits behind a fence.
//!
//! Invariant: a step issues at most one record write, before any hint writes. Whatever a step does
//! after a write is delayed until that write is durable. A second record write could thus reach the
//! disk after a later step's newer one and overwrite it.

mod anti_entropy;
mod coordinator;
mod gossip;
mod handoff;
mod quorum_read;
mod rebuild;
mod scan;
mod tombstone_gc;

pub use gossip::PeerBelief;

use super::bugs::Bug;
use super::layout::Layout;
use super::machine::{Durable, Process, ProcessContext};
use super::message::{
    BootState, Message, QuorumEvent, RecoveredHint, ReplicationReason, Reply, Request, Timer, Write,
};
use super::record::{Cells, Record, is_tombstone, resolve_lww};
use crate::language::spec::Spec;
use crate::system::replication::HintStore;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use coordinator::PendingPut;
use quorum_read::PendingGet;
use rebuild::RebuildCursors;
use scan::PendingScan;
use shardlab_base::machine::Input;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{CowMap, Key};
use tombstone_gc::PendingPurge;

pub use anti_entropy::MERKLE_DEPTH;
pub(crate) use coordinator::HintDelivery;

/// The settings that all storage nodes of a cluster share.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// Assigns keys to replicas.
    pub layout: Rc<Layout>,
    pub spec: Spec,
    pub bugs: Rc<[Bug]>,
}

/// The memory of a running storage node. `records` and `hints` mirror its disk.
#[derive(Clone, Debug)]
pub struct Node {
    config: Rc<NodeConfig>,
    records: CowMap<Record>,
    hints: HintStore<Record>,
    /// Sequence number of the last disk write since startup.
    writes_issued: u32,
    /// Sequence number of the latest write to each ring position; cleared once all are durable.
    unsynced_write_seqs: BTreeMap<u64, u32>,
    /// The last token issued. A token is a request ID, not a ring token; it keys the maps below.
    last_token: u32,
    gets: BTreeMap<u32, PendingGet>,
    puts: BTreeMap<u32, PendingPut>,
    scans: BTreeMap<u32, PendingScan>,
    /// IDs of the hints being delivered, by token.
    in_flight_hints: BTreeMap<u32, u64>,
    /// Tombstones that await confirmation from other nodes before they are removed.
    pending_purges: BTreeMap<u32, PendingPurge>,
    /// When this incarnation first saw each tombstone, by ring position.
    tombstone_since: BTreeMap<u64, Time>,
    /// Nodes that timed out, or that gossip marked down, and have not been heard from since.
    suspects: Vec<NodeId>,
    gossip: gossip::Gossip,
    /// Round-robin index of the next anti-entropy peer.
    next_peer: usize,
    /// Per peer, the ring position at which a diff too large for one message resumes.
    diff_cursors: BTreeMap<NodeId, u64>,
    /// The rebuild's position at each peer that still has pages to send.
    rebuild_cursors: RebuildCursors,
    /// Identifies this incarnation's rebuild requests.
    rebuild_token: u32,
    /// The rebuild is durable once this many writes have completed.
    rebuild_write_seq: Option<u32>,
    /// The number of corrupt records found at startup, which the rebuild replaces.
    corrupt_records: u32,
    /// By ring position, when this node last sent a live value for a key that it does not
    /// replicate, as a hint holder or coordinator. Such a value could resurrect the key if it
    /// arrived after the key's tombstone was purged.
    value_forwarded_at: BTreeMap<u64, Time>,
    /// Tombstone collection resumes after this key.
    gc_cursor: Option<Key>,
}

impl Node {
    pub fn boot(config: &Rc<NodeConfig>, disk: &Durable, ctx: &mut ProcessContext<'_>) -> Self {
        let spec = &config.spec;
        let stored_hints = disk.hints.values().cloned();
        let mut node = Self {
            config: config.clone(),
            records: disk.records.clone(),
            hints: HintStore::restored(
                spec.max_hints as usize,
                spec.effective_hint_ttl(),
                stored_hints,
            ),
            writes_issued: 0,
            unsynced_write_seqs: BTreeMap::new(),
            // Random, so that replies to an earlier incarnation do not match.
            last_token: ctx.rng.next_u64() as u32,
            gets: BTreeMap::new(),
            puts: BTreeMap::new(),
            scans: BTreeMap::new(),
            in_flight_hints: BTreeMap::new(),
            pending_purges: BTreeMap::new(),
            tombstone_since: BTreeMap::new(),
            suspects: Vec::new(),
            gossip: gossip::Gossip::default(),
            next_peer: 0,
            diff_cursors: BTreeMap::new(),
            rebuild_cursors: RebuildCursors::new(),
            rebuild_token: 0,
            rebuild_write_seq: None,
            corrupt_records: disk.corrupt_records,
            value_forwarded_at: BTreeMap::new(),
            gc_cursor: None,
        };
        node.trace_boot(disk, ctx);
        node.start_gossip(ctx);
        node.schedule_handoff(ctx);
        node.start_anti_entropy(ctx);
        node.schedule_gc(ctx);
        node.start_rebuild(disk, ctx);
        node
    }

    /// Reports the recovered state, with each record's replicas, to the checker.
    fn trace_boot(&self, disk: &Durable, ctx: &mut ProcessContext<'_>) {
        let layout = &self.config.layout;
        let replicas_of = |record: &Record| -> Rc<[NodeId]> {
            layout.preference_list(&record.key).replicas.into()
        };
        ctx.trace(QuorumEvent::Booted(Box::new(BootState {
            records: self.records.iter().cloned().collect(),
            hints: self.hints.iter().map(RecoveredHint::from).collect(),
            replicas_by_record: self.records.iter().map(replicas_of).collect(),
            needs_rebuild: disk.needs_rebuild(),
        })));
    }

    #[must_use]
    pub fn records(&self) -> &CowMap<Record> {
        &self.records
    }

    #[must_use]
    pub fn hints(&self) -> &HintStore<Record> {
        &self.hints
    }

    /// Nodes suspected to be down.
    #[must_use]
    pub fn suspects(&self) -> &[NodeId] {
        &self.suspects
    }

    #[must_use]
    pub fn is_rebuilding(&self) -> bool {
        !self.rebuild_cursors.is_empty()
    }

    #[must_use]
    pub fn config(&self) -> &NodeConfig {
        &self.config
    }

    fn has_bug(&self, bug: Bug) -> bool {
        self.config.bugs.contains(&bug)
    }

    pub fn step(&mut self, input: Input<Process>, ctx: &mut ProcessContext<'_>) {
        if self.writes_issued == ctx.completed_writes {
            self.unsynced_write_seqs.clear();
        }
        match input {
            Input::Message { from, message } => {
                // Any message shows that its sender is alive.
                self.suspects.retain(|node| *node != from);
                self.on_message(from, message, ctx);
            }
            Input::Timer(timer) => match timer {
                Timer::QuorumTimeout { token } => self.on_quorum_timeout(token, ctx),
                Timer::LocalWriteDurable { token } => self.on_local_write_durable(token, ctx),
                Timer::LocalHintDurable { token } => self.on_local_hint_durable(token, ctx),
                Timer::Gossip => self.gossip_round(ctx),
                Timer::Handoff => self.deliver_hints(ctx),
                Timer::AntiEntropy => self.sync_with_next_peer(ctx),
                Timer::TombstoneGc => self.collect_tombstones(ctx),
                Timer::Rebuild => self.request_rebuild_pages(ctx),
                // Only clients set these timers.
                Timer::NextOp | Timer::Timeout { .. } => {}
            },
            Input::Request { id, request } => {
                if request == Request::Repair {
                    self.sync_with_all_peers(ctx);
                }
                ctx.reply(id, Reply::Accepted);
            }
            // The disk's contents are unknown after a failed write, so the node must restart.
            Input::WriteFailed(_) => ctx.halt(),
        }
    }

    fn on_message(&mut self, from: NodeId, message: Message, ctx: &mut ProcessContext<'_>) {
        match message {
            Message::Get { op, key, level } => self.coordinate_get(from, op, key, level, ctx),
            Message::Put(put) => self.coordinate_put(from, *put, ctx),
            Message::Scan { op, from: start_key, count } => {
                self.coordinate_scan(from, op, start_key, count, ctx);
            }
            Message::ReadRange { token, from: start_key, count } => {
                if let Some(records) = self.read_range(&start_key, count) {
                    // Any record in the range may have a pending write.
                    ctx.fence();
                    ctx.send(from, Message::ReadRangeReply { token, records });
                }
            }
            Message::ReadRangeReply { token, records } => {
                self.on_range_reply(from, token, records, ctx);
            }
            Message::Read { token, key } => self.on_read(from, token, &key, ctx),
            Message::ReadReply { token, cells } => self.on_read_reply(from, token, &cells, ctx),
            Message::Rebuilding { token } => self.on_read_refused(from, token, ctx),
            Message::Rebuild { token, after } => self.on_rebuild_request(from, token, after, ctx),
            Message::RebuildReply(page) if page.token == self.rebuild_token => {
                self.on_rebuild_page(from, &page, ctx);
            }
            // Addressed to an earlier incarnation; the disk may have been wiped again since.
            Message::RebuildReply(_) => {}
            Message::Replicate { token, record, reason, hint_target } => {
                self.on_replicate(from, token, *record, reason, hint_target, ctx);
            }
            Message::ReplicateAck { token } => {
                // The token belongs to at most one of these; the others ignore it.
                self.on_replicate_ack(from, token, ctx);
                self.on_hint_delivered(token, ctx);
                self.on_tombstone_confirmed(from, token, ctx);
            }
            Message::Gossip { heartbeats, is_reply } => {
                self.merge_heartbeats(&heartbeats, ctx);
                if !is_reply {
                    self.send_heartbeats(from, /* is_reply */ true, ctx);
                }
            }
            Message::CompareTree { tree } => self.on_compare_tree(from, &tree, ctx),
            Message::TreeDiff(page) => self.on_tree_diff(from, &page, ctx),
            Message::MissingRecords { records } => {
                self.merge_from_peer(from, &records, ReplicationReason::Repair, ctx);
            }
            // A rejected hint does not count toward the quorum; keep waiting.
            Message::HintStoreFull { .. } => {}
            // Addressed to clients only.
            Message::ScanReply { .. }
            | Message::GetReply { .. }
            | Message::PutReply { .. }
            | Message::Failed { .. } => {}
        }
    }

    /// Answers a coordinator with the local copy of `key`. A node that is still rebuilding the key
    /// refuses, because it may have lost a write that it had acknowledged.
    fn on_read(&self, from: NodeId, token: u32, key: &Key, ctx: &mut ProcessContext<'_>) {
        if !self.is_rebuilt(key) {
            ctx.send(from, Message::Rebuilding { token });
            return;
        }
        let cells = self.cells(key);
        self.fence_if_unsynced(key, ctx);
        ctx.send(from, Message::ReadReply { token, cells });
    }

    /// Handles a record from another node. An acknowledgement is sent only once the state on which
    /// it relies is durable.
    fn on_replicate(
        &mut self,
        from: NodeId,
        token: u32,
        record: Record,
        reason: ReplicationReason,
        hint_target: NodeId,
        ctx: &mut ProcessContext<'_>,
    ) {
        match reason {
            // This node is a fallback, and is to keep the record for `hint_target`.
            ReplicationReason::Hint => self.on_hint_request(from, token, hint_target, record, ctx),
            // The sender asks whether it may purge a tombstone. Silence means no.
            ReplicationReason::ConfirmTombstone => {
                if self.confirm_tombstone(&record, ctx) {
                    self.fence_if_unsynced(&record.key, ctx);
                    ctx.send(from, Message::ReplicateAck { token });
                }
            }
            ReplicationReason::Write
            | ReplicationReason::Repair
            | ReplicationReason::Handoff
            | ReplicationReason::Rebuild => {
                // An unchanged record causes no write, but an earlier one may be pending.
                if !self.merge_record(&record, reason, ctx) {
                    self.fence_if_unsynced(&record.key, ctx);
                }
                ctx.send(from, Message::ReplicateAck { token });
            }
        }
    }

    /// The local values of `key`; empty if absent.
    fn cells(&self, key: &Key) -> Rc<Cells> {
        let record = self.records.get(key);
        record.map_or_else(Rc::default, |record| record.cells.clone())
    }

    /// Delays subsequent effects until the last write to `key` is durable.
    fn fence_if_unsynced(&self, key: &Key, ctx: &mut ProcessContext<'_>) {
        let last_write_seq = self.unsynced_write_seqs.get(&key.position());
        if last_write_seq.is_some_and(|write_seq| *write_seq > ctx.completed_writes) {
            ctx.fence();
        }
    }

    /// Issues a disk write, and notes which keys are unsynced until it completes.
    fn persist(&mut self, write: Write, ctx: &mut ProcessContext<'_>) {
        self.writes_issued = self.writes_issued.wrapping_add(1);
        match &write {
            Write::Record(record) => self.mark_unsynced(record.key.position()),
            Write::Records(records) => {
                records.iter().for_each(|record| self.mark_unsynced(record.key.position()));
            }
            Write::RemoveKey(key) => self.mark_unsynced(key.position()),
            Write::Hint(_) | Write::RemoveHint { .. } | Write::RebuildComplete { .. } => {}
        }
        ctx.persist(write);
    }

    fn mark_unsynced(&mut self, position: u64) {
        self.unsynced_write_seqs.insert(position, self.writes_issued);
    }

    fn next_token(&mut self) -> u32 {
        self.last_token = self.last_token.wrapping_add(1);
        self.last_token
    }

    /// The result of merging `record` with the local one; `None` if nothing changes.
    fn merged(
        &self,
        record: &Record,
        reason: ReplicationReason,
        ctx: &ProcessContext<'_>,
    ) -> Option<Record> {
        let existing = self.records.get(&record.key);
        let stores_if_absent = match reason {
            // Store even a tombstone that has expired by the local clock. The sender of a write or
            // hint relies on this copy, and a rebuild may be restoring one of only a few copies.
            ReplicationReason::Write
            | ReplicationReason::Handoff
            | ReplicationReason::Hint
            | ReplicationReason::Rebuild => true,
            // An expired tombstone (one older than `gc_grace`) for an absent key was either purged
            // here already or has nothing to delete. Storing it would undo garbage collection.
            ReplicationReason::Repair | ReplicationReason::ConfirmTombstone => {
                !record.is_expired_tombstone(self.config.spec.gc_grace, ctx.wall)
            }
        };
        if existing.is_none() && !stores_if_absent {
            return None;
        }
        let mut cells = existing.map_or_default(|existing| (*existing.cells).clone());
        if reason == ReplicationReason::Repair && self.has_bug(Bug::RepairIgnoresVersions) {
            // Planted bug: overwrite the local record without comparing versions.
            return (cells != *record.cells).then(|| record.clone());
        }
        let has_changed = cells.merge(&record.cells);
        if self.config.spec.lww {
            resolve_lww(&mut cells);
        }
        has_changed.then(|| Record { key: record.key.clone(), cells: Rc::new(cells) })
    }

    /// Returns whether the merge changed the record, in which case a disk write was issued.
    fn merge_record(
        &mut self,
        record: &Record,
        reason: ReplicationReason,
        ctx: &mut ProcessContext<'_>,
    ) -> bool {
        let Some(merged) = self.merged(record, reason, ctx) else { return false };
        self.store_record(merged, reason, ctx);
        true
    }

    fn put_in_memory(&mut self, record: Record) {
        if !is_tombstone(&record.cells) {
            // The key's next tombstone must not inherit the age of its previous one.
            self.tombstone_since.remove(&record.key.position());
        }
        self.records.put(record);
    }

    /// Overwrites the local record without merging.
    fn store_record(
        &mut self,
        record: Record,
        reason: ReplicationReason,
        ctx: &mut ProcessContext<'_>,
    ) {
        if self.has_bug(Bug::NoTombstones) && is_tombstone(&record.cells) {
            // Planted bug: remove the record instead of storing its tombstone.
            let key = record.key;
            if self.records.remove(&key).is_some() {
                self.persist(Write::RemoveKey(Box::new(key.clone())), ctx);
                ctx.trace(QuorumEvent::RemovedWithoutTombstone(key));
            }
            return;
        }
        self.put_in_memory(record.clone());
        self.persist(Write::Record(Box::new(record.clone())), ctx);
        ctx.trace(QuorumEvent::Stored(record, reason));
    }

    /// Merges `records` in one disk write. If the peer sent a value that an expired local tombstone
    /// deletes, sends that tombstone back: Merkle trees omit expired tombstones, so anti-entropy
    /// would not deliver it.
    fn merge_from_peer(
        &mut self,
        from: NodeId,
        records: &[Record],
        reason: ReplicationReason,
        ctx: &mut ProcessContext<'_>,
    ) {
        let (grace, wall) = (self.config.spec.gc_grace, ctx.wall);
        let shadowing_tombstone = |record: &Record| {
            let local = self.records.get(&record.key)?;
            (local.is_expired_tombstone(grace, wall) && local.cells != record.cells)
                .then(|| local.clone())
        };
        let tombstones: Vec<Record> = records.iter().filter_map(shadowing_tombstone).collect();
        self.merge_batch(records, reason, ctx);
        if !tombstones.is_empty() {
            ctx.send(from, Message::MissingRecords { records: tombstones.into() });
        }
    }

    fn merge_batch(
        &mut self,
        records: &[Record],
        reason: ReplicationReason,
        ctx: &mut ProcessContext<'_>,
    ) {
        let changed: Vec<Record> =
            records.iter().filter_map(|record| self.merged(record, reason, ctx)).collect();
        if self.has_bug(Bug::NoTombstones) {
            // The planted bug is in `store_record`, which the batched write below would bypass.
            for record in changed {
                self.store_record(record, reason, ctx);
            }
            return;
        }
        if changed.is_empty() {
            return;
        }
        let changed = Rc::new(changed);
        for record in changed.iter() {
            self.put_in_memory(record.clone());
        }
        self.persist(Write::Records(changed.clone()), ctx);
        for record in changed.iter() {
            ctx.trace(QuorumEvent::Stored(record.clone(), reason));
        }
    }
}
