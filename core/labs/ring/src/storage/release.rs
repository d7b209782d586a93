//! Drops keys that moved away, and reconciles with the other owners after an outage.
//!
//! The node sends each owner an `Offer` of keys and versions, transfers those that the `OfferReply`
//! lists as missing, and offers again until none are.
//!
//! Invariant: a key is dropped only after every owner, serving or not, confirms that at least this
//! version is durable. The map alone is not enough: this node may have been down during the
//! migration, and the owners may have copied a staler replica.

use super::handover::BATCH_BYTES;
use super::{AGAIN, BATCH_AGAIN, Storage};
use crate::bugs::Bug;
use crate::machine::ProcessTurn;
use crate::map::Step;
use crate::message::{Batch, Message, Timer};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span, Time};
use shardlab_storage::{Key, Version};

const OFFER_KEYS: usize = 256;

const WINDOW: usize = 4;

/// Caps the exponential backoff.
const OFFER_AGAIN_MAX: Span = Span::seconds(8);

type Held = Vec<(Key, Version)>;

/// A batch of keys with the same owners.
#[derive(Clone, Debug)]
struct Offer {
    keys: Rc<Held>,
    /// Owners that have not yet confirmed every key.
    waiting: Vec<NodeId>,
    sent: Time,
    timeout: Span,
}

/// Cleanup progress, valid for the current epoch only.
#[derive(Clone, Debug, Default)]
pub(super) struct Releases {
    /// Unsent offers and their recipients.
    queue: VecDeque<(Vec<NodeId>, Held)>,
    open: BTreeMap<u32, Offer>,
    /// Some keys were skipped because one of their owners is not serving.
    partly: bool,
}

impl Releases {
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }
}

impl Storage {
    /// Queues offers for keys to drop or reconcile. Keys with a non-serving owner wait for a later
    /// epoch.
    pub(super) fn begin_release(&mut self, turn: &mut ProcessTurn<'_>) {
        self.releases.clear();
        if !matches!(self.plan.step, Step::Idle | Step::Settled) {
            return;
        }
        let (me, map) = (turn.id, &self.plan.map);
        // Other owners may lack what this node wrote while it was suspected or they were declared
        // lost.
        let since = self.returned.filter(|_| self.serves(me)).map(Version::at);
        let mut found: BTreeMap<Vec<NodeId>, Held> = BTreeMap::new();
        for item in self.shelf.iter() {
            let owners = map.owners(&item.key);
            let serve = || owners.as_slice().iter().all(|node| map.serves(*node));
            let concerns = !owners.contains(me) || since.is_some_and(|since| item.version >= since);
            let mut others = owners.as_slice().to_vec();
            others.retain(|node| *node != me);
            if !concerns || others.is_empty() {
                continue;
            }
            if serve() {
                found.entry(others).or_default().push((item.key.clone(), item.version));
            } else {
                self.releases.partly = true;
            }
        }
        for (owners, keys) in found {
            for some in keys.chunks(OFFER_KEYS) {
                self.releases.queue.push_back((owners.clone(), some.to_vec()));
            }
        }
        self.offer(turn);
    }

    fn offer(&mut self, turn: &mut ProcessTurn<'_>) {
        let epoch = self.plan.epoch;
        while self.releases.open.len() < WINDOW {
            let Some((owners, keys)) = self.releases.queue.pop_front() else {
                let all = self.releases.is_empty() && !self.releases.partly;
                if all && self.serves(turn.id) {
                    self.returned = None;
                }
                return;
            };
            self.token = self.token.wrapping_add(1);
            let (number, keys) = (self.token, Rc::new(keys));
            for &owner in &owners {
                turn.send(owner, Message::Offer { number, epoch, keys: keys.clone() });
            }
            let offer = Offer { keys, waiting: owners, sent: turn.now, timeout: BATCH_AGAIN };
            self.releases.open.insert(number, offer);
            turn.arm(Timer::Again, AGAIN);
        }
    }

    pub(super) fn offer_again(&mut self, turn: &mut ProcessTurn<'_>) {
        let epoch = self.plan.epoch;
        for (number, offer) in self.releases.open.iter_mut() {
            if turn.now.since(offer.sent) >= offer.timeout {
                offer.sent = turn.now;
                offer.timeout = (offer.timeout + offer.timeout).min(OFFER_AGAIN_MAX);
                for &owner in &offer.waiting {
                    let (number, keys) = (*number, offer.keys.clone());
                    turn.send(owner, Message::Offer { number, epoch, keys });
                }
            }
        }
    }

    /// Replies with the offered keys that are absent or older here.
    pub(super) fn compare(
        &mut self,
        from: NodeId,
        number: u32,
        epoch: u32,
        keys: &[(Key, Version)],
        turn: &mut ProcessTurn<'_>,
    ) {
        if epoch < self.plan.epoch {
            turn.send(from, Message::Refused { op: number, plan: self.plan.clone() });
            return;
        }
        if epoch > self.plan.epoch {
            // The sender's map has not arrived yet; it will retry.
            return;
        }
        let blind = self.config.bugs.contains(&Bug::NoForward);
        let lacks = |key: &Key, version: Version| {
            let known = self.shelf.get(key);
            known.is_none_or(|known| known.version < version && !blind)
        };
        let missing: Rc<[u32]> =
            (0..).zip(keys).filter(|(_, (k, v))| lacks(k, *v)).map(|(at, _)| at).collect();
        if keys.iter().any(|(key, _)| self.under_way.concerns(key.position())) {
            turn.fence();
        }
        turn.send(from, Message::Lacks { number, missing });
    }

    /// Sends the missing items, or records the owner's confirmation.
    pub(super) fn hear_lacks(
        &mut self,
        from: NodeId,
        number: u32,
        missing: &[u32],
        turn: &mut ProcessTurn<'_>,
    ) {
        let Some(offer) = self.releases.open.get_mut(&number) else { return };
        if !offer.waiting.contains(&from) {
            return;
        }
        if missing.is_empty() {
            offer.waiting.retain(|owner| *owner != from);
            if offer.waiting.is_empty() {
                self.let_go(number, turn);
            }
            return;
        }
        let (mut items, mut bytes) = (Vec::new(), 0);
        for at in missing {
            let Some((key, _)) = offer.keys.get(*at as usize) else { continue };
            let Some(item) = self.shelf.get(key) else { continue };
            if bytes < BATCH_BYTES {
                bytes += item.bytes();
                items.push(item.clone());
            }
        }
        if items.is_empty() {
            // The keys are already gone locally.
            self.releases.open.remove(&number);
            return;
        }
        let (epoch, batch) = (self.plan.epoch, Rc::new(Batch::new(turn.id, items)));
        turn.send(from, Message::Batch { number, epoch, batch });
    }

    /// Repeats the offer once the owner has stored the missing items.
    pub(super) fn hear_taken(&mut self, from: NodeId, number: u32, turn: &mut ProcessTurn<'_>) {
        let epoch = self.plan.epoch;
        if let Some(offer) = self.releases.open.get(&number)
            && offer.waiting.contains(&from)
        {
            turn.send(from, Message::Offer { number, epoch, keys: offer.keys.clone() });
        }
    }

    /// Drops the confirmed keys, unless this node owns them or has since stored a newer version.
    fn let_go(&mut self, number: u32, turn: &mut ProcessTurn<'_>) {
        let Some(offer) = self.releases.open.remove(&number) else { return };
        let old = |(key, version): &&(Key, Version)| {
            let known = self.shelf.get(key);
            let others = !self.plan.map.owners(key).contains(turn.id);
            others && known.is_some_and(|known| known.version <= *version)
        };
        let gone: Vec<Key> = offer.keys.iter().filter(old).map(|(key, _)| key.clone()).collect();
        self.offer(turn);
        if !gone.is_empty() {
            self.drop_keys(gone, turn);
        }
    }
}
