//! Streams keys to their next owners during a topology change.
//!
//! Copying takes time, and clients keep writing meanwhile. When a node adopts a map in the
//! `Streaming` phase, it therefore sends a snapshot of the keys for which it is the source, and
//! from then on replicates every write to the next owners as well. The next owners keep the higher
//! version of each key, so the order of arrival does not matter. Once all batches are acknowledged,
//! the node tells the controller, which can then activate the new map (*cutover*).
//!
//! For example, n4 joins and takes x over from n1. n1's snapshot holds `x = 1`, and a client then
//! writes `x = 2`, which n4 must acknowledge too. If the batch arrives later, n4 ignores its value.
//!
//! A catch-up uses the same streams, but sends a returning member only the versions from shortly
//! before its `synced_until` on. `Version::min_at(t)` is the lowest version with timestamp `t`. The
//! [crate documentation](crate) defines the other terms.
//!
//! Two planted bugs apply here: `NoForward` keeps new writes from the next owners, and `DropEarly`
//! deletes keys as soon as they are sent.

use super::Storage;
use super::retransmission::Transmission;
use super::stream::{InFlightBatch, Stream};
use crate::system::bugs::Bug;
use crate::system::machine::ProcessContext;
use crate::system::map::{MigrationPhase, RingMemberStatus};
use crate::system::message::{Batch, Message, RingEvent, Write, WriteRecord};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_placement::Owners;
use shardlab_storage::{Item, Key, Version};

const MAX_BATCH_ITEMS: usize = 128;

/// Catch-up also resends the writes from this long before `synced_until`, in case the member's disk
/// lost writes that it had reported as durable. The margin also covers the writes that were still
/// being replicated when the member was suspected, so that they can keep their versions.
const CATCH_UP_MARGIN: Duration = Duration::seconds(2);

/// The lowest version that catch-up sends to a member with this `synced_until`.
pub(super) fn oldest_resent_version(synced_until: u64) -> Version {
    Version::min_at((Time(synced_until) - CATCH_UP_MARGIN).0)
}

impl Storage {
    /// Nodes that must persist a write before it is acknowledged: the serving owners and, while
    /// streaming, the next owners. The latter thus have every acknowledged write at cutover, even
    /// if nodes crash meanwhile.
    pub(super) fn write_targets(&self, key: &Key) -> Owners {
        let mut owners = self.cluster_map.ownership.serving_owners(key);
        if self.cluster_map.phase == MigrationPhase::Streaming
            && !self.config.bugs.contains(&Bug::NoForward)
        {
            for &node in self.cluster_map.stream_targets(key).as_slice() {
                owners.add(node);
            }
        }
        owners
    }

    /// Replicates each pending write under the new map, or rejects it if `me` no longer serves it.
    pub(super) fn restart_pending_writes(&mut self, me: NodeId, ctx: &mut ProcessContext<'_>) {
        let request_ids: Vec<u32> = self.pending_writes.keys().copied().collect();
        let mut reversioned = Vec::new();
        let mut records = Vec::new();
        let mut local_request_ids = Vec::new();
        for mut request_id in request_ids {
            let Some(mut write) = self.pending_writes.remove(&request_id) else { continue };
            if !self.is_serving_incarnation(me)
                || !self.cluster_map.ownership.serving_owners(&write.item.key).contains(me)
            {
                self.reject(write.id.client, write.id.op, ctx);
                continue;
            }
            let mut awaits_local_write = write.awaiting_acks.contains(&me);
            if !self.may_keep_version(&write.item.key, write.item.version) {
                // A member that the new map suspects will miss this write, and its catch-up would
                // skip so old a version. Assign a new version, and a new request ID so
                // that acknowledgements of the old version do not count.
                let timestamp = self.version_clock.read(ctx.now);
                write.item = self.assign_version(me, &write.item, timestamp);
                self.put_if_newer(&write.item);
                let record = self.write_record(write.id, &write.item);
                self.recent_writes.insert(record);
                records.push(record);
                reversioned.push((*write.item).clone());
                request_id = self.next_request_id();
                awaits_local_write = true;
                local_request_ids.push(request_id);
            }
            // Peers must acknowledge again, under the new epoch. A durable local copy still counts.
            write.awaiting_acks = self.write_targets(&write.item.key).as_slice().to_vec();
            write.awaiting_acks.retain(|node| *node != me || awaits_local_write);
            for &node in write.awaiting_acks.iter().filter(|node| **node != me) {
                ctx.send(node, write.replicate_message(request_id, self.cluster_map.epoch));
            }
            self.pending_writes.insert(request_id, write);
            self.reply_if_replicated(request_id, ctx);
        }
        if !reversioned.is_empty() {
            self.persist_reversioned(me, reversioned, records, local_request_ids, ctx);
        }
    }

    /// Stores the pending writes that got a new version. They share one disk write, because a
    /// second one would wait for the first, and a later step's write could overtake it.
    fn persist_reversioned(
        &mut self,
        me: NodeId,
        items: Vec<Item>,
        records: Vec<WriteRecord>,
        request_ids: Vec<u32>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let stored: Vec<Rc<Item>> = items.iter().cloned().map(Rc::new).collect();
        let batch = Rc::new(Batch::new(me, items));
        self.persist(Write::Batch { batch, records }, ctx);
        for item in stored {
            ctx.trace(RingEvent::Stored(item));
        }
        // The node acknowledges to itself. These messages leave once the batch above is durable.
        for request_id in request_ids {
            ctx.send(me, Message::ReplicateAck { request_id });
        }
    }

    /// Streams the keys for which this node is the source, normally as their first serving owner. A
    /// joining node instead sends any keys left from its earlier time in the cluster to their next
    /// owners. A node that restarted since the map was published (a new incarnation) sends nothing.
    pub(super) fn start_streams(&mut self, me: NodeId, ctx: &mut ProcessContext<'_>) {
        self.streams.clear();
        if !self.is_incarnation_in_map(me) {
            return;
        }
        let cluster_map = self.cluster_map.clone();
        let next = cluster_map.next_or_current_ownership();
        let is_joining = cluster_map.changes().iter().any(|change| change.is_join_of(me));
        // A member that is catching up needs only the versions that it may have missed, and a new
        // owner needs all.
        let min_version = |node: NodeId| match cluster_map.ownership.member(node) {
            Some(member) if member.status == RingMemberStatus::CatchingUp => {
                oldest_resent_version(member.synced_until)
            }
            Some(_) | None => Version(0),
        };
        let mut by_target: BTreeMap<NodeId, Vec<Item>> = BTreeMap::new();
        for item in self.items.iter() {
            let key = &item.key;
            if is_joining && cluster_map.ownership.member(me).is_none() {
                for &node in next.serving_owners(key).as_slice() {
                    if node != me {
                        by_target.entry(node).or_default().push(item.clone());
                    }
                }
            } else if cluster_map.ownership.stream_sources(key).contains(me) {
                for &node in cluster_map.stream_targets(key).as_slice() {
                    if node != me && item.version >= min_version(node) {
                        by_target.entry(node).or_default().push(item.clone());
                    }
                }
            }
        }
        for (to, items) in by_target {
            let bytes = items.iter().map(Item::bytes).sum();
            ctx.trace(RingEvent::StreamStarted { to, keys: items.len() as u32, bytes });
            self.streams.insert(to, Stream::new(items, ctx.now));
        }
    }

    /// Sends batches to `to` until its window is full or no items remain.
    pub(super) fn fill_window(&mut self, me: NodeId, to: NodeId, ctx: &mut ProcessContext<'_>) {
        let epoch = self.cluster_map.epoch;
        let drop_early = self.config.bugs.contains(&Bug::DropEarly);
        let Some(stream) = self.streams.get_mut(&to) else { return };
        let mut dropped = Vec::new();
        while stream.has_room_for_batch() && stream.unsent_items() > 0 {
            let mut items = Vec::new();
            let mut bytes = 0;
            while bytes < stream.window.message_bytes() && items.len() < MAX_BATCH_ITEMS {
                let Some(item) = stream.next_item() else { break };
                bytes += item.bytes();
                items.push(item);
            }
            if drop_early {
                dropped.extend(items.iter().map(|item| item.key.clone()));
            }
            let batch = Rc::new(Batch::new(me, items));
            // `next_request_id` cannot be called while `stream` is borrowed.
            self.last_request_id = self.last_request_id.wrapping_add(1);
            let request_id = self.last_request_id;
            let transmission = Transmission::new(ctx.now);
            stream
                .in_flight
                .insert(request_id, InFlightBatch { batch: batch.clone(), transmission });
            let records = self.recent_writes.records_for(&batch);
            ctx.send(to, Message::Batch { request_id, epoch, batch, records });
            // Any batch may be lost, so keep the retransmission timer set.
            self.retransmit_timer.ensure_set(ctx);
        }
        if !dropped.is_empty() {
            self.drop_keys(dropped, ctx);
        }
    }

    pub(super) fn retransmit_batches(&mut self, ctx: &mut ProcessContext<'_>) {
        let epoch = self.cluster_map.epoch;
        for (&to, stream) in &mut self.streams {
            for (&request_id, in_flight) in &mut stream.in_flight {
                let policy = &mut self.batch_retransmission;
                for to in in_flight.transmission.retransmit_to(&[to], policy, ctx.now) {
                    let batch = in_flight.batch.clone();
                    let records = self.recent_writes.records_for(&batch);
                    ctx.send(to, Message::Batch { request_id, epoch, batch, records });
                }
            }
        }
    }

    /// Reports a completed phase to the controller, once per epoch. A node that restarted since the
    /// map was published must not report `Streamed`: it may have lost its disk, and with it the
    /// keys that the controller expects it to send.
    pub(super) fn report_phase_done(&mut self, me: NodeId, ctx: &mut ProcessContext<'_>) {
        if self.reported_epoch == Some(self.cluster_map.epoch) {
            return;
        }
        let epoch = self.cluster_map.epoch;
        let complete = self.streams.values().all(Stream::is_complete);
        let message = match self.cluster_map.phase {
            MigrationPhase::Streaming if complete && self.is_incarnation_in_map(me) => {
                Message::Streamed { epoch }
            }
            MigrationPhase::Draining => Message::MapAdopted { epoch },
            _ => return,
        };
        self.reported_epoch = Some(epoch);
        ctx.send(self.config.controller, message);
    }

    /// Repeats the phase report if the controller's heartbeat still carries the reported `epoch`:
    /// the phase has not advanced, so the report may have been lost.
    pub(super) fn resend_phase_report(
        &mut self,
        me: NodeId,
        epoch: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        if epoch == self.cluster_map.epoch && self.reported_epoch == Some(epoch) {
            // Forget the earlier report, so that it is sent again.
            self.reported_epoch = None;
            self.report_phase_done(me, ctx);
        }
    }

    pub(super) fn drop_keys(&mut self, dropped: Vec<Key>, ctx: &mut ProcessContext<'_>) {
        for key in &dropped {
            if let Some(item) = self.items.remove(key) {
                self.bytes -= item.bytes();
            }
        }
        let dropped = Rc::new(dropped);
        self.persist(Write::DeleteKeys(dropped.clone()), ctx);
        ctx.trace(RingEvent::KeysDropped(dropped));
    }
}
