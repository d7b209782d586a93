//! Streams keys to their next owners during a topology change.

use super::stream::{Flying, Stream};
use super::{AGAIN, BATCH_AGAIN, Storage};
use crate::bugs::Bug;
use crate::machine::ProcessTurn;
use crate::map::{Standing, Step, Task};
use crate::message::{Batch, Message, Note, Timer, Write};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span, Time};
use shardlab_placement::Owners;
use shardlab_storage::{Item, Key, Version};

/// Soft limit: the last item may exceed it.
pub(super) const BATCH_BYTES: u64 = 64_000;
const BATCH_ITEMS: usize = 128;

/// Per stream.
const WINDOW: usize = 4;

/// Catch-up starts this much earlier than necessary, in case the disk lied about syncing.
const MARGIN: Span = Span::seconds(2);

impl Storage {
    /// Nodes that must persist a write before it is acknowledged: the serving owners and, while
    /// streaming, the next owners. The latter thus have every acknowledged write at cutover, even
    /// if nodes crash meanwhile.
    pub(super) fn must_hold(&self, key: &Key) -> Owners {
        let mut owners = self.plan.map.serving(key);
        if self.plan.step == Step::Streaming && !self.config.bugs.contains(&Bug::NoForward) {
            for &node in self.plan.targets(key).as_slice() {
                owners.add(node);
            }
        }
        owners
    }

    /// Replicates or rejects each pending write under the new map.
    pub(super) fn redo_pending(&mut self, me: NodeId, turn: &mut ProcessTurn<'_>) {
        let tokens: Vec<u32> = self.pending.keys().copied().collect();
        let floor = Version::at(self.plan.floor);
        let (mut renewed, mut own) = (Vec::new(), Vec::new());
        for token in tokens {
            let Some(mut write) = self.pending.remove(&token) else { continue };
            if !self.serves(me) || !self.plan.map.serving(&write.item.key).contains(me) {
                let plan = self.plan.clone();
                turn.send(write.client, Message::Refused { op: write.op, plan });
                continue;
            }
            let mut token = token;
            let mut mine = write.waiting.contains(&me);
            if write.item.version < floor {
                // Catch-up of a newly suspected member would skip a version below the floor, so
                // assign a new one.
                write.item = self.versioned(me, &write.item, turn.wall);
                self.keep(&write.item);
                renewed.push((*write.item).clone());
                self.token = self.token.wrapping_add(1);
                (token, mine) = (self.token, true);
                own.push(token);
            }
            write.waiting = self.must_hold(&write.item.key).as_slice().to_vec();
            write.waiting.retain(|node| *node != me || mine);
            for &node in write.waiting.iter().filter(|node| **node != me) {
                let (epoch, item) = (self.plan.epoch, write.item.clone());
                turn.send(node, Message::Replicate { token, epoch, item });
            }
            self.pending.insert(token, write);
            self.finish(token, turn);
        }
        if !renewed.is_empty() {
            let notes: Vec<Rc<Item>> = renewed.iter().cloned().map(Rc::new).collect();
            self.save(Write::Batch(Rc::new(Batch::new(me, renewed))), turn);
            for item in notes {
                turn.note(Note::Stored(item));
            }
            for token in own {
                turn.send(me, Message::ReplicateAck { token });
            }
        }
    }

    /// Streams the keys for which this node is the source or, if it is joining, all keys left from
    /// an earlier membership.
    pub(super) fn gather(&mut self, me: NodeId, turn: &mut ProcessTurn<'_>) {
        self.streams.clear();
        if !self.is_meant(me) {
            return;
        }
        let plan = self.plan.clone();
        let next = plan.next.as_ref().unwrap_or(&plan.map);
        let joins = matches!(plan.task, Some(Task::Join(node, _)) if node == me);
        // Lower bound on the versions that a suspected member can have missed.
        let since = |node: NodeId| {
            let behind = plan.map.member(node).filter(|m| m.standing == Standing::Behind);
            behind.map_or(Version(0), |m| Version::at((Time(m.since) - MARGIN).0))
        };
        let mut found: BTreeMap<NodeId, Vec<Item>> = BTreeMap::new();
        for item in self.shelf.iter() {
            let key = &item.key;
            if joins && plan.map.member(me).is_none() {
                for &node in next.serving(key).as_slice() {
                    if node != me {
                        found.entry(node).or_default().push(item.clone());
                    }
                }
            } else if plan.map.sources(key).contains(me) {
                for &node in plan.targets(key).as_slice() {
                    if node != me && item.version >= since(node) {
                        found.entry(node).or_default().push(item.clone());
                    }
                }
            }
        }
        for (to, items) in found {
            let bytes = items.iter().map(Item::bytes).sum();
            turn.note(Note::Streaming { to, keys: items.len() as u32, bytes });
            self.streams.insert(to, Stream::new(items, turn.now));
        }
    }

    pub(super) fn pump(&mut self, me: NodeId, to: NodeId, turn: &mut ProcessTurn<'_>) {
        let epoch = self.plan.epoch;
        let early = self.config.bugs.contains(&Bug::DropEarly);
        let Some(stream) = self.streams.get_mut(&to) else { return };
        let mut gone = Vec::new();
        while stream.flying.len() < WINDOW && stream.left() > 0 {
            let mut items = Vec::new();
            let mut bytes = 0;
            while bytes < BATCH_BYTES && items.len() < BATCH_ITEMS {
                let Some(item) = stream.next() else { break };
                bytes += item.bytes();
                items.push(item);
            }
            if early {
                gone.extend(items.iter().map(|item| item.key.clone()));
            }
            let batch = Rc::new(Batch::new(me, items));
            self.token = self.token.wrapping_add(1);
            let number = self.token;
            let flying = Flying { batch: batch.clone(), sent: turn.now, timeout: BATCH_AGAIN };
            stream.flying.insert(number, flying);
            turn.send(to, Message::Batch { number, epoch, batch });
            // Any batch may be lost, so keep the retransmission timer set.
            turn.arm(Timer::Again, AGAIN);
        }
        if !gone.is_empty() {
            self.drop_keys(gone, turn);
        }
    }

    /// Reports a completed phase once. A node that restarted since the map was published must not
    /// report `Streamed`: the data may have been on another disk.
    pub(super) fn report(&mut self, me: NodeId, turn: &mut ProcessTurn<'_>) {
        if self.reported == self.plan.epoch {
            return;
        }
        let epoch = self.plan.epoch;
        let through = self.streams.values().all(Stream::is_through);
        let message = match self.plan.step {
            Step::Streaming if through && self.is_meant(me) => Message::Streamed { epoch },
            Step::Draining => Message::Drained { epoch },
            _ => return,
        };
        self.reported = epoch;
        turn.send(self.config.controller, message);
    }

    /// Repeats the report, which may have been lost, while heartbeats carry the same epoch.
    pub(super) fn report_again(&mut self, me: NodeId, epoch: u32, turn: &mut ProcessTurn<'_>) {
        if epoch == self.plan.epoch && self.reported == epoch {
            self.reported = 0;
            self.report(me, turn);
        }
    }

    pub(super) fn drop_keys(&mut self, gone: Vec<Key>, turn: &mut ProcessTurn<'_>) {
        for key in &gone {
            if let Some(item) = self.shelf.take(key) {
                self.bytes -= item.bytes();
            }
        }
        let gone = Rc::new(gone);
        self.save(Write::Drop(gone.clone()), turn);
        turn.note(Note::Dropped(gone));
    }
}
