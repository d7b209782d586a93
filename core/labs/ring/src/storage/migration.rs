//! Streams keys to their next owners during a topology change.

use super::stream::{InFlightBatch, Stream};
use super::{BATCH_TIMEOUT, RETRANSMIT_INTERVAL, Storage};
use crate::bugs::Bug;
use crate::machine::ProcessContext;
use crate::map::{MigrationPhase, RingMemberStatus, TopologyTask};
use crate::message::{Batch, Message, RingEvent, Timer, Write};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_placement::Owners;
use shardlab_storage::{Item, Key, Version};

/// Soft limit: the last item may exceed it.
pub(super) const BATCH_BYTES: u64 = 64_000;
const MAX_BATCH_ITEMS: usize = 128;

/// Per stream.
const MAX_IN_FLIGHT_BATCHES: usize = 4;

/// Catch-up starts this much earlier than necessary, in case the disk lied about syncing.
const CATCH_UP_MARGIN: Duration = Duration::seconds(2);

impl Storage {
    /// Nodes that must persist a write before it is acknowledged: the serving owners and, while
    /// streaming, the next owners. The latter thus have every acknowledged write at cutover, even
    /// if nodes crash meanwhile.
    pub(super) fn write_set(&self, key: &Key) -> Owners {
        let mut owners = self.plan.map.serving_owners(key);
        if self.plan.phase == MigrationPhase::Streaming
            && !self.config.bugs.contains(&Bug::NoForward)
        {
            for &node in self.plan.stream_targets(key).as_slice() {
                owners.add(node);
            }
        }
        owners
    }

    /// Replicates or rejects each pending write under the new map.
    pub(super) fn restart_pending_writes(&mut self, me: NodeId, ctx: &mut ProcessContext<'_>) {
        let tokens: Vec<u32> = self.pending.keys().copied().collect();
        let version_floor = Version::at(self.plan.version_floor);
        let (mut renewed, mut local_tokens) = (Vec::new(), Vec::new());
        for token in tokens {
            let Some(mut write) = self.pending.remove(&token) else { continue };
            if !self.serves(me) || !self.plan.map.serving_owners(&write.item.key).contains(me) {
                let plan = self.plan.clone();
                ctx.send(write.client, Message::Rejected { op: write.op, plan });
                continue;
            }
            let mut token = token;
            let mut awaits_local_write = write.waiting.contains(&me);
            if write.item.version < version_floor {
                // Catch-up of a newly suspected member would skip a version below the floor, so
                // assign a new one.
                write.item = self.assign_version(me, &write.item, ctx.wall);
                self.put_if_newer(&write.item);
                renewed.push((*write.item).clone());
                self.token = self.token.wrapping_add(1);
                (token, awaits_local_write) = (self.token, true);
                local_tokens.push(token);
            }
            write.waiting = self.write_set(&write.item.key).as_slice().to_vec();
            write.waiting.retain(|node| *node != me || awaits_local_write);
            for &node in write.waiting.iter().filter(|node| **node != me) {
                let (epoch, item) = (self.plan.epoch, write.item.clone());
                ctx.send(node, Message::Replicate { token, epoch, item });
            }
            self.pending.insert(token, write);
            self.reply_if_replicated(token, ctx);
        }
        if !renewed.is_empty() {
            let stored: Vec<Rc<Item>> = renewed.iter().cloned().map(Rc::new).collect();
            self.persist(Write::Batch(Rc::new(Batch::new(me, renewed))), ctx);
            for item in stored {
                ctx.trace(RingEvent::Stored(item));
            }
            for token in local_tokens {
                ctx.send(me, Message::ReplicateAck { token });
            }
        }
    }

    /// Streams the keys for which this node is the source or, if it is joining, all keys left from
    /// an earlier membership.
    pub(super) fn start_streams(&mut self, me: NodeId, ctx: &mut ProcessContext<'_>) {
        self.streams.clear();
        if !self.is_listed(me) {
            return;
        }
        let plan = self.plan.clone();
        let next = plan.next.as_ref().unwrap_or(&plan.map);
        let joins = matches!(plan.task, Some(TopologyTask::Join(node, _)) if node == me);
        // Lower bound on the versions that a suspected member can have missed.
        let min_version = |node: NodeId| {
            let behind = plan.map.member(node).filter(|m| m.status == RingMemberStatus::CatchingUp);
            behind.map_or(Version(0), |m| Version::at((Time(m.synced_until) - CATCH_UP_MARGIN).0))
        };
        let mut by_target: BTreeMap<NodeId, Vec<Item>> = BTreeMap::new();
        for item in self.items.iter() {
            let key = &item.key;
            if joins && plan.map.member(me).is_none() {
                for &node in next.serving_owners(key).as_slice() {
                    if node != me {
                        by_target.entry(node).or_default().push(item.clone());
                    }
                }
            } else if plan.map.stream_sources(key).contains(me) {
                for &node in plan.stream_targets(key).as_slice() {
                    if node != me && item.version >= min_version(node) {
                        by_target.entry(node).or_default().push(item.clone());
                    }
                }
            }
        }
        for (to, items) in by_target {
            let bytes = items.iter().map(Item::bytes).sum();
            ctx.trace(RingEvent::Streaming { to, keys: items.len() as u32, bytes });
            self.streams.insert(to, Stream::new(items, ctx.now));
        }
    }

    pub(super) fn fill_window(&mut self, me: NodeId, to: NodeId, ctx: &mut ProcessContext<'_>) {
        let epoch = self.plan.epoch;
        let drop_early = self.config.bugs.contains(&Bug::DropEarly);
        let Some(stream) = self.streams.get_mut(&to) else { return };
        let mut dropped = Vec::new();
        while stream.in_flight.len() < MAX_IN_FLIGHT_BATCHES && stream.remaining() > 0 {
            let mut items = Vec::new();
            let mut bytes = 0;
            while bytes < BATCH_BYTES && items.len() < MAX_BATCH_ITEMS {
                let Some(item) = stream.next_item() else { break };
                bytes += item.bytes();
                items.push(item);
            }
            if drop_early {
                dropped.extend(items.iter().map(|item| item.key.clone()));
            }
            let batch = Rc::new(Batch::new(me, items));
            self.token = self.token.wrapping_add(1);
            let number = self.token;
            let in_flight =
                InFlightBatch { batch: batch.clone(), sent_at: ctx.now, timeout: BATCH_TIMEOUT };
            stream.in_flight.insert(number, in_flight);
            ctx.send(to, Message::Batch { number, epoch, batch });
            // Any batch may be lost, so keep the retransmission timer set.
            ctx.set_timer(Timer::Retransmit, RETRANSMIT_INTERVAL);
        }
        if !dropped.is_empty() {
            self.drop_keys(dropped, ctx);
        }
    }

    /// Reports a completed phase once. A node that restarted since the map was published must not
    /// report `Streamed`: the data may have been on another disk.
    pub(super) fn report_phase_done(&mut self, me: NodeId, ctx: &mut ProcessContext<'_>) {
        if self.reported_epoch == self.plan.epoch {
            return;
        }
        let epoch = self.plan.epoch;
        let complete = self.streams.values().all(Stream::is_complete);
        let message = match self.plan.phase {
            MigrationPhase::Streaming if complete && self.is_listed(me) => {
                Message::Streamed { epoch }
            }
            MigrationPhase::Draining => Message::Drained { epoch },
            _ => return,
        };
        self.reported_epoch = epoch;
        ctx.send(self.config.controller, message);
    }

    /// Repeats the report, which may have been lost, while heartbeats carry the same epoch.
    pub(super) fn resend_phase_report(
        &mut self,
        me: NodeId,
        epoch: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        if epoch == self.plan.epoch && self.reported_epoch == epoch {
            self.reported_epoch = 0;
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
        self.persist(Write::Drop(dropped.clone()), ctx);
        ctx.trace(RingEvent::Dropped(dropped));
    }
}
