//! Drops keys that moved away, and reconciles with the other owners after an outage.
//!
//! A node must not delete a copy that the owners lack, and after an outage it may hold versions
//! that never reached them. Both cases use the same exchange.
//!
//! The node sends each owner an `Offer` of keys and versions, transfers those that the `OfferReply`
//! lists as missing, and offers again until none are.
//!
//! For example, a key has moved from n1 to n4, but n4 has an older version. n4 lists the key as
//! missing, n1 sends it, and n4 confirms the repeated offer. Only then does n1 delete its copy.
//!
//! Invariant: a key is dropped only after every owner confirms that at least this version is
//! durable; if an owner is not serving, the key is kept. That the cluster map assigns the key
//! elsewhere is not enough: this node may have been down during the migration, and the owners may
//! have copied a staler replica.
//!
//! The [crate documentation](crate) defines the terms.

use super::Storage;
use super::retransmission::Transmission;
use super::window::{DelaySample, MAX_IN_FLIGHT_MESSAGES, SendWindow};
use crate::system::bugs::Bug;
use crate::system::machine::ProcessContext;
use crate::system::map::MigrationPhase;
use crate::system::message::{Batch, Message, OfferedKey};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_storage::{Key, Version};

const MAX_OFFER_KEYS: usize = 256;

/// Approximate size of a key and its version in an offer.
const OFFERED_KEY_BYTES: u64 = 20;

/// An offer that waits for room in the window.
#[derive(Clone, Debug)]
struct QueuedOffer {
    owners: Vec<NodeId>,
    keys: Vec<OfferedKey>,
}

/// A batch of keys with the same owners, which has been sent to them.
#[derive(Clone, Debug)]
struct Offer {
    keys: Rc<Vec<OfferedKey>>,
    /// Owners that have not yet confirmed every key.
    unconfirmed_owners: Vec<NodeId>,
    transmission: Transmission,
}

/// Cleanup progress, valid for the current epoch only.
#[derive(Clone, Debug, Default)]
pub(super) struct CleanupState {
    queue: VecDeque<QueuedOffer>,
    /// By request ID.
    in_flight: BTreeMap<u32, Offer>,
    /// Some keys were skipped because one of their owners is not serving.
    incomplete: bool,
    window: SendWindow,
}

impl CleanupState {
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    pub(super) fn has_offers_in_flight(&self) -> bool {
        !self.in_flight.is_empty()
    }
}

impl Storage {
    /// Queues offers for keys to drop or reconcile. Keys with a non-serving owner wait for a later
    /// epoch.
    pub(super) fn start_cleanup(&mut self, ctx: &mut ProcessContext<'_>) {
        self.cleanup.clear();
        // Cleanup waits until no migration is under way. `Settled` means that one has just
        // completed.
        if !matches!(self.cluster_map.phase, MigrationPhase::Idle | MigrationPhase::Settled) {
            return;
        }
        let (me, map) = (ctx.id, &self.cluster_map.ownership);
        // After an outage, the other owners may lack versions that this node stored while it or
        // they were considered down. `reconcile_from` is the time from which that is possible.
        // Versions are derived from the clock, so those written since then can be selected, and are
        // offered even for keys that this node still owns.
        let min_version_to_reconcile =
            self.reconcile_from.filter(|_| self.is_serving_incarnation(me)).map(Version::min_at);
        let mut by_owners: BTreeMap<Vec<NodeId>, Vec<OfferedKey>> = BTreeMap::new();
        for item in self.items.iter() {
            let owners = map.owners(&item.key);
            let all_serving = || owners.as_slice().iter().all(|node| map.serves(*node));
            let has_moved_away = !owners.contains(me);
            let needs_reconciling =
                min_version_to_reconcile.is_some_and(|since| item.version >= since);
            let needs_offer = has_moved_away || needs_reconciling;
            let mut others = owners.as_slice().to_vec();
            others.retain(|node| *node != me);
            if !needs_offer || others.is_empty() {
                continue;
            }
            if all_serving() {
                let offered = OfferedKey { key: item.key.clone(), version: item.version };
                by_owners.entry(others).or_default().push(offered);
            } else {
                self.cleanup.incomplete = true;
            }
        }
        for (owners, keys) in by_owners {
            for chunk in keys.chunks(MAX_OFFER_KEYS) {
                let offer = QueuedOffer { owners: owners.clone(), keys: chunk.to_vec() };
                self.cleanup.queue.push_back(offer);
            }
        }
        self.send_offers(ctx);
    }

    /// Sends queued offers while the window has room, and splits those that are too large for it.
    fn send_offers(&mut self, ctx: &mut ProcessContext<'_>) {
        let epoch = self.cluster_map.epoch;
        while self.cleanup.in_flight.len() < MAX_IN_FLIGHT_MESSAGES {
            let Some(QueuedOffer { owners, mut keys }) = self.cleanup.queue.pop_front() else {
                let complete = !self.cleanup.has_offers_in_flight() && !self.cleanup.incomplete;
                if complete && self.is_serving_incarnation(ctx.id) {
                    self.reconcile_from = None;
                }
                return;
            };
            let bytes_per_key = OFFERED_KEY_BYTES * owners.len() as u64;
            let max_keys = (self.cleanup.window.message_bytes() / bytes_per_key).max(1) as usize;
            if keys.len() > max_keys {
                let rest = QueuedOffer { owners: owners.clone(), keys: keys.split_off(max_keys) };
                self.cleanup.queue.push_front(rest);
            }
            let request_id = self.next_request_id();
            let keys = Rc::new(keys);
            for &owner in &owners {
                ctx.send(owner, Message::Offer { request_id, epoch, keys: keys.clone() });
            }
            let transmission = Transmission::new(ctx.now);
            let offer = Offer { keys, unconfirmed_owners: owners, transmission };
            self.cleanup.in_flight.insert(request_id, offer);
            self.retransmit_timer.ensure_set(ctx);
        }
    }

    pub(super) fn retransmit_offers(&mut self, ctx: &mut ProcessContext<'_>) {
        let epoch = self.cluster_map.epoch;
        let policy = &mut self.batch_retransmission;
        for (&request_id, offer) in &mut self.cleanup.in_flight {
            for owner in
                offer.transmission.retransmit_to(&offer.unconfirmed_owners, policy, ctx.now)
            {
                ctx.send(owner, Message::Offer { request_id, epoch, keys: offer.keys.clone() });
            }
        }
    }

    /// Replies with the indexes of the offered keys that are absent or older here.
    pub(super) fn on_offer(
        &mut self,
        from: NodeId,
        request_id: u32,
        epoch: u32,
        keys: &[OfferedKey],
        ctx: &mut ProcessContext<'_>,
    ) {
        if epoch < self.cluster_map.epoch {
            return self.reject(from, request_id, ctx);
        }
        if epoch > self.cluster_map.epoch {
            // This node has not yet received the newer map that the sender has. The sender will
            // retry.
            return;
        }
        // This planted bug skips forwarding writes during a migration. Comparing versions here
        // would repair the damage and hide the bug.
        let ignore_versions = self.config.bugs.contains(&Bug::NoForward);
        let is_missing = |offered: &OfferedKey| {
            let existing = self.items.get(&offered.key);
            existing.is_none_or(|existing| existing.version < offered.version && !ignore_versions)
        };
        let missing: Rc<[u32]> = (0..)
            .zip(keys)
            .filter(|(_, offered)| is_missing(offered))
            .map(|(index, _)| index)
            .collect();
        // The reply promises durability. If any of these keys has an unsynced write (tracked by
        // ring position), `fence` holds the reply back until the disk writes complete.
        if keys.iter().any(|offered| self.unsynced.contains(offered.key.position())) {
            ctx.fence();
        }
        ctx.send(from, Message::OfferReply { request_id, missing });
    }

    /// Sends the missing items, or records the owner's confirmation.
    pub(super) fn on_offer_reply(
        &mut self,
        from: NodeId,
        request_id: u32,
        missing: &[u32],
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(offer) = self.cleanup.in_flight.get_mut(&request_id) else { return };
        if !offer.unconfirmed_owners.contains(&from) {
            return;
        }
        offer.transmission.on_answer(from, &mut self.batch_retransmission, ctx.now);
        if !offer.transmission.was_repeated {
            let delay_micros = ctx.now.since(offer.transmission.last_sent_at).0 as i64;
            let bytes = OFFERED_KEY_BYTES * offer.keys.len() as u64;
            let sample = DelaySample { peer: from, delay_micros, bytes };
            self.cleanup.window.adjust(sample, self.config.target_queueing_delay());
        }
        if missing.is_empty() {
            offer.unconfirmed_owners.retain(|owner| *owner != from);
            if offer.unconfirmed_owners.is_empty() {
                self.complete_offer(request_id, ctx);
            }
            return;
        }
        // Send one message's worth. The repeated offer will reveal the rest as still missing.
        let (mut items, mut bytes) = (Vec::new(), 0);
        for index in missing {
            let Some(offered) = offer.keys.get(*index as usize) else { continue };
            let Some(item) = self.items.get(&offered.key) else { continue };
            if bytes < self.cleanup.window.message_bytes() {
                bytes += item.bytes();
                items.push(item.clone());
            }
        }
        if items.is_empty() {
            // The keys are already gone locally.
            self.cleanup.in_flight.remove(&request_id);
            return;
        }
        let (epoch, batch) = (self.cluster_map.epoch, Rc::new(Batch::new(ctx.id, items)));
        let records = self.recent_writes.records_for(&batch);
        ctx.send(from, Message::Batch { request_id, epoch, batch, records });
    }

    /// Repeats the offer once the owner has stored the missing items.
    pub(super) fn on_offer_batch_ack(
        &mut self,
        from: NodeId,
        request_id: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        let epoch = self.cluster_map.epoch;
        if let Some(offer) = self.cleanup.in_flight.get_mut(&request_id)
            && offer.unconfirmed_owners.contains(&from)
        {
            // The exchange is making progress, so a retransmission would only duplicate it.
            offer.transmission = Transmission::new(ctx.now);
            offer.transmission.was_repeated = true;
            ctx.send(from, Message::Offer { request_id, epoch, keys: offer.keys.clone() });
        }
    }

    /// Drops the confirmed keys, unless this node owns them or has since stored a newer version.
    fn complete_offer(&mut self, request_id: u32, ctx: &mut ProcessContext<'_>) {
        let Some(offer) = self.cleanup.in_flight.remove(&request_id) else { return };
        let can_drop = |offered: &&OfferedKey| {
            let existing = self.items.get(&offered.key);
            let not_owner = !self.cluster_map.ownership.owners(&offered.key).contains(ctx.id);
            not_owner && existing.is_some_and(|existing| existing.version <= offered.version)
        };
        let dropped: Vec<Key> =
            offer.keys.iter().filter(can_drop).map(|offered| offered.key.clone()).collect();
        // The next offers go first, because messages that follow a disk write wait for it.
        self.send_offers(ctx);
        if !dropped.is_empty() {
            self.drop_keys(dropped, ctx);
        }
    }
}
