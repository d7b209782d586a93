//! Replicates each write to all serving owners of its key.
//!
//! A read asks only one owner, so every serving owner must have every acknowledged write. The owner
//! that receives a write therefore gives it a version, sends it to the others, and answers the
//! client once all of them have it on disk. It retransmits until they do, or until a new map takes
//! the silent owner out of service. Each copy carries the sender's epoch, and a node rejects an
//! older one by returning its own map, so no write completes under a map that an owner has
//! replaced.
//!
//! For example, n1 coordinates a write to a key that it shares with n2, but n2 has crashed. The
//! write stays pending until the controller suspects n2. n1 then restarts it under the new map, in
//! which it is the only serving owner, and answers.
//!
//! A client may retry a write at any owner. Each owner keeps a *record* of the version that a write
//! was given, so that a retry keeps that version instead of overwriting later writes (see
//! `recent_writes`).
//!
//! The [crate documentation](crate) defines the terms.

use super::migration::oldest_resent_version;
use super::reads::ClientWrite;
use super::{PendingWrite, ReplicatedWrite, Storage};
use crate::system::bugs::Bug;
use crate::system::machine::ProcessContext;
use crate::system::message::{Message, RingEvent, Write, WriteId, WriteRecord};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_storage::{Item, Key, Version};

/// An owner that leaves a write unacknowledged for this long is sent no new ones until it answers.
const MAX_REPLICATION_STALL: Duration = Duration::seconds(60);

impl Storage {
    /// Versions a client's write, stores it and sends it to the other owners.
    pub(super) fn coordinate_write(
        &mut self,
        me: NodeId,
        write: &ClientWrite,
        ctx: &mut ProcessContext<'_>,
    ) {
        let (id, item) = (write.id, &*write.item);
        let WriteId { client, op, .. } = id;
        if self.awaits_map(me) || self.recent_writes.is_expired(id, self.config.client_deadline) {
            return;
        }
        if write.epoch < self.min_put_epoch || !self.serves(&item.key, me) {
            return self.reject(client, op, ctx);
        }
        if self.has_stalled_peer(me, &item.key, ctx.now) {
            return;
        }

        let is_new_key = self.items.get(&item.key).is_none();
        let Some(item) = self.versioned_item(me, write) else { return };
        let record = self.write_record(id, &item);
        self.recent_writes.insert(record);
        self.put_if_newer(&item);
        let request_id = self.next_request_id();
        if is_new_key {
            self.split_range_if_full(me, &item.key, ctx);
        }
        let early_ack = self.config.bugs.contains(&Bug::EarlyAck);
        // This planted bug answers the client before the write is replicated or durable.
        if early_ack {
            ctx.send(client, Message::Response { op, found: Some(item.clone()) });
        }

        // Replicate before the local disk write, so that all disks work in parallel.
        let awaiting_acks: Vec<NodeId> = self.write_targets(&item.key).as_slice().to_vec();
        let has_peers = awaiting_acks.len() > 1;
        let write = PendingWrite {
            id,
            item: item.clone(),
            earlier_records: self.pending_records(&item.key),
            awaiting_acks,
            accepted_at: ctx.now,
            replied: early_ack,
            sent_at: ctx.now,
        };
        for &node in write.awaiting_acks.iter().filter(|node| **node != me) {
            ctx.send(node, write.replicate_message(request_id, self.cluster_map.epoch));
        }
        self.pending_writes.insert(request_id, write);
        self.retransmit_timer.ensure_set(ctx);
        self.persist(Write::Item { item: item.clone(), records: alloc::vec![record] }, ctx);
        ctx.trace(RingEvent::Stored(item.clone()));
        if has_peers {
            // Acknowledge to self, so that the local disk write counts like any other replica's.
            ctx.send(me, Message::ReplicateAck { request_id });
        } else {
            // The response follows the disk write, so it is sent only once that is durable.
            if !early_ack {
                ctx.send(client, Message::Response { op, found: Some(item) });
            }
            self.pending_writes.remove(&request_id);
        }
    }

    /// Whether a write of `key` would wait for an owner that has long been silent. The controller
    /// cannot see a broken link between two owners, so without this backpressure the pending writes
    /// and their retransmissions would grow for as long as the link is down.
    fn has_stalled_peer(&self, me: NodeId, key: &Key, now: Time) -> bool {
        let writes = self.pending_writes.values();
        let stalled = writes.filter(|write| now.since(write.accepted_at) > MAX_REPLICATION_STALL);
        let mut silent_nodes = stalled.flat_map(|write| &write.awaiting_acks);
        silent_nodes.any(|node| *node != me && self.write_targets(key).as_slice().contains(node))
    }

    /// The client's item with the version under which it is to be stored. Returns `None` for a
    /// duplicate of a write that is still pending here, since the original will answer the client.
    fn versioned_item(&self, me: NodeId, write: &ClientWrite) -> Option<Rc<Item>> {
        let item = &*write.item;
        let is_pending = || self.pending_writes.values().any(|pending| pending.id == write.id);
        match self.recent_writes.version_of(write.id) {
            Some(_) if is_pending() => None,
            Some(version) if self.may_keep_version(&item.key, version) => {
                Some(Rc::new(Item { version, ..item.clone() }))
            }
            Some(_) | None => Some(self.assign_version(me, item, write.timestamp)),
        }
    }

    /// Stores a write that the owner `from` coordinates, and acknowledges it once it is durable.
    pub(super) fn on_replicate(
        &mut self,
        from: NodeId,
        request_id: u32,
        epoch: u32,
        write: ReplicatedWrite,
        ctx: &mut ProcessContext<'_>,
    ) {
        let ReplicatedWrite { id, item, earlier_records } = write;
        if epoch < self.cluster_map.epoch {
            return self.reject(from, request_id, ctx);
        }
        self.observe_epoch(epoch);
        // The map is not stored on disk, so a restarted node may have forgotten a newer epoch, and
        // cannot trust the check above. It stays silent until its map is from after the restart.
        let is_listed = self.cluster_map.ownership.member(ctx.id).is_some();
        if !self.has_map || (is_listed && !self.is_incarnation_in_map(ctx.id)) {
            return;
        }
        // This node may be coordinating another attempt of the same write, with a higher version.
        // If the sender answered the client now, that attempt could overwrite the client's next
        // write. This node therefore stays silent, and the sender retransmits.
        let has_higher_version =
            |write: &PendingWrite| write.id == id && write.item.version > item.version;
        if self.pending_writes.values().any(has_higher_version) {
            return;
        }
        // Conversely, a retry with a higher version supersedes this node's own attempt. The sender
        // answers the client, which thus learns the version under which its write took effect.
        self.pending_writes.retain(|_, write| write.id != id || write.item.version == item.version);
        let mut records = earlier_records.to_vec();
        records.push(self.write_record(id, &item));
        let mut has_new_record = false;
        for record in &records {
            has_new_record |= self.recent_writes.insert(*record);
        }
        if self.put_if_newer(&item) {
            self.persist(Write::Item { item: item.clone(), records }, ctx);
            ctx.trace(RingEvent::Stored(item));
        } else if has_new_record {
            // The disk keeps the newer item, but a retry must still find this write's record.
            self.persist(Write::Item { item, records }, ctx);
        } else {
            // The stored version, which the acknowledgement relies on, may not be durable.
            ctx.fence();
        }
        ctx.send(from, Message::ReplicateAck { request_id });
    }

    pub(super) fn reply_if_replicated(&mut self, request_id: u32, ctx: &mut ProcessContext<'_>) {
        if self.pending_writes.get(&request_id).is_some_and(|write| write.awaiting_acks.is_empty())
            && let Some(write) = self.pending_writes.remove(&request_id)
            && !write.replied
        {
            let response = Message::Response { op: write.id.op, found: Some(write.item) };
            ctx.send(write.id.client, response);
        }
    }

    /// The records of the pending writes to `key`, which the other owners may not have yet.
    fn pending_records(&self, key: &Key) -> Rc<Vec<WriteRecord>> {
        let writes = self.pending_writes.values().filter(|write| write.item.key == *key);
        Rc::new(writes.map(|write| self.write_record(write.id, &write.item)).collect())
    }

    pub(super) fn write_record(&self, id: WriteId, item: &Item) -> WriteRecord {
        let expires_at = id.started_at + self.config.client_deadline;
        WriteRecord { id, version: item.version, key_position: item.key.position(), expires_at }
    }

    /// Assigns a version (timestamp and node ID) above the stored one. The map's `version_floor` is
    /// the minimum timestamp, so a slow clock cannot date the write before the map was published.
    pub(super) fn assign_version(&self, me: NodeId, item: &Item, timestamp: Time) -> Rc<Item> {
        let existing = self.items.get(&item.key);
        let existing = existing.map_or(Version(0), |existing| existing.version);
        // Raising the timestamp, and not merely the version, keeps this node's ID in the version.
        // Two owners that overwrite the same value at once would otherwise choose the same version.
        let earliest = self.cluster_map.version_floor.max(existing.timestamp() + 1);
        let version = Version::next(timestamp.0.max(earliest), me.0, existing);
        Rc::new(Item { version, ..item.clone() })
    }

    /// Whether a write that is retried or restarted keeps its `version`.
    ///
    /// It normally must. The write may have completed at another owner, and a new version would
    /// lift it above the writes that followed. The exception is a version so old that the catch-up
    /// of a suspected member would skip it. That member would never receive the write, so it gets a
    /// new version, unless a later write has overwritten it already.
    pub(super) fn may_keep_version(&self, key: &Key, version: Version) -> bool {
        version >= oldest_resent_version(self.cluster_map.version_floor)
            || self.items.get(key).is_some_and(|stored| stored.version > version)
    }
}
