//! A storage node: serves keys, replicates writes to the other owners and migrates data.

mod handover;
mod release;
mod stream;
mod under_way;

use super::machine::{Disk, GIVEN, Process, ProcessTurn};
use super::map::{ClusterMap, Edit, Member, Plan, Standing, Step, Task};
use super::message::{Batch, Hello, Message, Note, Reply, Request, Timer, Write};
use crate::bugs::Bug;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use release::Releases;
use shardlab_base::machine::Input;
use shardlab_base::{NodeId, Span, Time};
use shardlab_placement::site::Site;
use shardlab_placement::{Placed, Strategy};
use shardlab_storage::{CowMap, Item, Key, Version};
use stream::{Flying, Stream};
use under_way::UnderWay;

#[derive(Clone, Debug)]
pub struct StorageConfig {
    pub controller: NodeId,
    /// Determines the node's ring tokens.
    pub name: Rc<str>,
    /// In hundredths.
    pub weight: u32,
    pub site: Site,
    /// The initial cluster map.
    pub plan: Plan,
    pub bugs: Rc<Vec<Bug>>,
}

/// A write that this node coordinates.
#[derive(Clone, Debug)]
struct PendingWrite {
    client: NodeId,
    op: u32,
    item: Rc<Item>,
    waiting: Vec<NodeId>,
    answered: bool,
    sent: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    pub to: NodeId,
    /// Keys acknowledged.
    pub keys: u64,
    /// Bytes acknowledged.
    pub bytes: u64,
    /// Keys not yet sent.
    pub left: u64,
    /// By the sender's clock.
    pub began: Time,
}

#[derive(Clone, Debug)]
pub struct Storage {
    config: Rc<StorageConfig>,
    shelf: CowMap<Item>,
    bytes: u64,
    plan: Plan,
    /// Random ID chosen at startup.
    life: u64,
    /// Whether the disk shows this to be a founding member's first boot.
    first: bool,
    disk: u64,
    /// False after a restart until a map arrives, since the configured one may be stale.
    told: bool,
    heard: Time,
    orders: Vec<Task>,
    pending: BTreeMap<u32, PendingWrite>,
    /// The last request ID. Starts at random, so that replies to an earlier incarnation do not
    /// match.
    token: u32,
    streams: BTreeMap<NodeId, Stream>,
    reported: u32,
    /// Cached key counts by range start; cleared on each new epoch.
    grown: BTreeMap<Rc<[u8]>, u32>,
    under_way: UnderWay,
    releases: Releases,
    /// After an outage, versions from this time on must be compared with the other owners. Zero
    /// after a restart, which forgets the time.
    returned: Option<u64>,
}

const AGAIN: Span = Span::millis(200);
/// Initial batch timeout; longer because batches queue, and doubled on each retry.
const BATCH_AGAIN: Span = Span::seconds(1);
/// How often `Hello` is resent in the absence of heartbeats.
const HELLO: Span = Span::millis(500);

impl Storage {
    pub fn boot(config: &Rc<StorageConfig>, disk: &Disk, turn: &mut ProcessTurn<'_>) -> Self {
        let first = disk.number == GIVEN && !disk.used;
        let whole = disk.number != 0 && !disk.damaged;
        let mut draw = || turn.rng.bits().max(GIVEN + 1);
        let life = draw();
        let number = if whole { disk.number } else { draw() };
        let mut storage = Self {
            config: config.clone(),
            bytes: disk.shelf.iter().map(Item::bytes).sum(),
            shelf: disk.shelf.clone(),
            plan: config.plan.clone(),
            life,
            first,
            disk: number,
            told: first,
            heard: turn.now,
            orders: Vec::new(),
            pending: BTreeMap::new(),
            token: turn.rng.bits() as u32,
            streams: BTreeMap::new(),
            reported: 0,
            grown: BTreeMap::new(),
            under_way: UnderWay::default(),
            releases: Releases::default(),
            returned: (!first).then_some(0),
        };
        turn.arm(Timer::Hello, HELLO);
        storage.say_hello(turn);
        if first || !whole {
            storage.save(Write::Format(number), turn);
        }
        storage
    }

    #[must_use]
    pub fn keys(&self) -> u64 {
        self.shelf.len()
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    #[must_use]
    pub fn plan(&self) -> &ClusterMap {
        &self.plan
    }

    pub fn progress(&self) -> impl Iterator<Item = Progress> {
        self.streams.iter().map(|(to, stream)| Progress {
            to: *to,
            keys: stream.arrived_keys,
            bytes: stream.arrived_bytes,
            left: stream.left() as u64,
            began: stream.began,
        })
    }

    #[must_use]
    pub fn open_writes(&self) -> usize {
        self.pending.len()
    }

    pub fn step(&mut self, me: NodeId, input: Input<Process>, turn: &mut ProcessTurn<'_>) {
        self.under_way.settle(turn.landed);
        match input {
            Input::Message { from, message } => self.hear(me, from, message, turn),
            Input::Timer(Timer::Hello) => self.greet(me, turn),
            Input::Timer(Timer::Again) => self.again(me, turn),
            Input::Timer(_) => {}
            Input::WriteFailed(_) => turn.halt(),
            Input::Request { id, request } => {
                match request {
                    Request::Leave => self.orders.push(Task::Leave(me)),
                    Request::Weight(weight) => self.orders.push(Task::Weight(me, weight)),
                    _ => {}
                }
                turn.reply(id, Reply::Noted);
                self.send_orders(turn);
                turn.arm(Timer::Hello, HELLO);
            }
        }
    }

    fn hear(&mut self, me: NodeId, from: NodeId, message: Message, turn: &mut ProcessTurn<'_>) {
        match message {
            Message::Get { op, key } => {
                if self.is_in_doubt(me) {
                    return;
                }
                if self.plan.map.owners(&key).contains(me) && self.serves(me) {
                    let found = self.shelf.get(&key);
                    let found = found.map(|item| Rc::new(item.clone()));
                    if self.under_way.concerns(key.position()) {
                        turn.fence();
                    }
                    turn.send(from, Message::Answer { op, found });
                } else {
                    turn.send(from, Message::Refused { op, plan: self.plan.clone() });
                }
            }
            Message::Scan { .. } if self.is_in_doubt(me) => {}
            Message::Scan { op, epoch, .. } if epoch != self.plan.epoch || !self.serves(me) => {
                turn.send(from, Message::Refused { op, plan: self.plan.clone() });
            }
            Message::Scan { op, epoch, from: first, count } => {
                let rows =
                    super::scan::answer(&self.plan.map, me, &mut self.shelf, (&first, count));
                turn.fence();
                turn.send(from, Message::Rows { op, epoch, rows });
            }
            Message::Put { op, item } => self.write(me, from, op, &item, turn),
            Message::Replicate { token, epoch, item } => {
                if epoch < self.plan.epoch {
                    turn.send(from, Message::Refused { op: token, plan: self.plan.clone() });
                    return;
                }
                self.mind(epoch);
                if !self.told {
                    return;
                }
                if self.keep(&item) {
                    self.save(Write::Item(item.clone()), turn);
                    turn.note(Note::Stored(item.clone()));
                } else {
                    turn.fence();
                }
                turn.send(from, Message::ReplicateAck { token });
            }
            Message::ReplicateAck { token } => {
                if let Some(write) = self.pending.get_mut(&token) {
                    write.waiting.retain(|node| *node != from);
                    self.finish(token, turn);
                }
            }
            Message::Refused { plan, .. } | Message::ClusterMap(plan) => self.adopt(me, plan, turn),
            Message::Batch { number, epoch, batch } => {
                self.mind(epoch);
                let fresh: Vec<Item> =
                    batch.items.iter().filter(|item| self.keep(item)).cloned().collect();
                if !fresh.is_empty() {
                    let fresh = if fresh.len() == batch.items.len() {
                        batch
                    } else {
                        Rc::new(Batch::new(batch.from, fresh))
                    };
                    self.save(Write::Batch(fresh.clone()), turn);
                    turn.note(Note::BatchStored(fresh));
                } else {
                    turn.fence();
                }
                turn.send(from, Message::BatchAck { number, epoch });
            }
            Message::BatchAck { number, epoch } => {
                if let Some(stream) =
                    self.streams.get_mut(&from).filter(|_| epoch <= self.plan.epoch)
                    && let Some(Flying { batch, .. }) = stream.flying.remove(&number)
                {
                    stream.arrived_keys += batch.items.len() as u64;
                    stream.arrived_bytes += batch.bytes();
                    self.pump(me, from, turn);
                    self.report(me, turn);
                } else {
                    self.hear_taken(from, number, turn);
                }
            }
            Message::Offer { number, epoch, keys } => {
                self.mind(epoch);
                self.compare(from, number, epoch, &keys, turn);
            }
            Message::Lacks { number, missing } => self.hear_lacks(from, number, &missing, turn),
            Message::Heartbeat { epoch } => {
                self.heard = turn.now;
                let (life, first, disk) = (self.life, self.first, self.disk);
                let mine = self.plan.epoch.min(epoch);
                turn.send(from, Message::HeartbeatAck { epoch: mine, life, first, disk });
                self.report_again(me, epoch, turn);
            }
            _ => {}
        }
    }

    fn is_me(&self, member: Option<&Member>) -> bool {
        member.is_some_and(|member| member.is_in_life(self.life, self.first))
    }

    /// Whether the map lists this incarnation as serving.
    fn serves(&self, me: NodeId) -> bool {
        let member = self.plan.map.member(me);
        self.is_me(member) && member.is_some_and(|member| member.standing == Standing::Serving)
    }

    /// Whether the current or next map lists this incarnation.
    fn is_meant(&self, me: NodeId) -> bool {
        let next = self.plan.next.as_ref().and_then(|next| next.member(me));
        self.is_me(self.plan.map.member(me)) || self.is_me(next)
    }

    /// Whether the node has restarted and has no map that reflects this. It ignores clients until
    /// one arrives.
    fn is_in_doubt(&self, me: NodeId) -> bool {
        !self.told || self.plan.map.serves(me) && !self.serves(me)
    }

    /// Cancels cleanup if a peer has a newer epoch, because ownership may have changed.
    fn mind(&mut self, epoch: u32) {
        if epoch > self.plan.epoch {
            self.releases.clear();
        }
    }

    /// Assigns a version above the stored one and no lower than the map's version floor.
    fn versioned(&self, me: NodeId, item: &Item, wall: Time) -> Rc<Item> {
        let known = self.shelf.get(&item.key);
        let known = known.map_or(Version(0), |known| known.version);
        let version = Version::next(wall.0.max(self.plan.floor), me.0, known);
        Rc::new(Item { version, ..item.clone() })
    }

    /// Updates memory only; returns whether the item was newer.
    fn keep(&mut self, item: &Item) -> bool {
        let known = self.shelf.get(&item.key);
        if known.is_some_and(|known| known.version >= item.version) {
            return false;
        }
        self.bytes += item.bytes();
        if let Some(old) = self.shelf.put(item.clone()) {
            self.bytes -= old.bytes();
        }
        true
    }

    fn write(
        &mut self,
        me: NodeId,
        client: NodeId,
        op: u32,
        item: &Item,
        turn: &mut ProcessTurn<'_>,
    ) {
        if self.is_in_doubt(me) {
            return;
        }
        if !self.serves(me) || !self.plan.map.serving(&item.key).contains(me) {
            turn.send(client, Message::Refused { op, plan: self.plan.clone() });
            return;
        }
        let fresh = self.shelf.get(&item.key).is_none();
        let item = self.versioned(me, item, turn.wall);
        self.keep(&item);
        self.token = self.token.wrapping_add(1);
        let token = self.token;
        if fresh {
            self.mind_range(me, &item.key, turn);
        }
        let early = self.config.bugs.contains(&Bug::EarlyAck);
        if early {
            turn.send(client, Message::Answer { op, found: Some(item.clone()) });
        }
        let waiting: Vec<NodeId> = self.must_hold(&item.key).as_slice().to_vec();
        let others = waiting.len() > 1;
        for &node in waiting.iter().filter(|node| **node != me) {
            let epoch = self.plan.epoch;
            turn.send(node, Message::Replicate { token, epoch, item: item.clone() });
        }
        let sent = turn.now;
        let write = PendingWrite { client, op, item: item.clone(), waiting, answered: early, sent };
        self.pending.insert(token, write);
        turn.arm(Timer::Again, AGAIN);
        self.save(Write::Item(item.clone()), turn);
        turn.note(Note::Stored(item.clone()));
        if others {
            // Acknowledge to self, so that the local disk write counts like any other replica's.
            turn.send(me, Message::ReplicateAck { token });
        } else {
            if !early {
                turn.send(client, Message::Answer { op, found: Some(item) });
            }
            self.pending.remove(&token);
        }
    }

    /// Counts a new key and requests a median split if its range exceeds the limit.
    fn mind_range(&mut self, me: NodeId, key: &Key, turn: &mut ProcessTurn<'_>) {
        let map = &self.plan.map;
        let (Strategy::Range { most: Some(most), .. }, Placed::Range(range)) =
            (&**map.strategy(), map.placed())
        else {
            return;
        };
        let at = range.find(key.text().as_bytes());
        let Some(piece) = range.pieces().get(at).filter(|piece| piece.node == me) else { return };
        let end = range.pieces().get(at + 1).map(|next| next.start.clone());
        let within = |item: &&Item| {
            let key = item.key.text().as_bytes();
            *piece.start <= *key && end.as_ref().is_none_or(|end| *key < **end)
        };
        let count = match self.grown.get(&piece.start) {
            Some(count) => count + 1,
            None => self.shelf.iter().filter(within).count() as u32,
        };
        if count <= *most || self.orders.iter().any(|order| matches!(order, Task::Edit(_))) {
            self.grown.insert(piece.start.clone(), count);
            return;
        }
        let mut keys: Vec<&str> =
            self.shelf.iter().filter(within).map(|item| item.key.text()).collect();
        keys.sort();
        if let Some(middle) = keys.get(keys.len() / 2) {
            let order = Task::Edit(Edit::Split(Rc::from(*middle)));
            self.grown.insert(piece.start.clone(), count);
            self.orders.push(order.clone());
            turn.send(self.config.controller, Message::Order(order));
        }
    }

    fn finish(&mut self, token: u32, turn: &mut ProcessTurn<'_>) {
        if self.pending.get(&token).is_some_and(|write| write.waiting.is_empty())
            && let Some(write) = self.pending.remove(&token)
            && !write.answered
        {
            turn.send(write.client, Message::Answer { op: write.op, found: Some(write.item) });
        }
    }

    /// Switches to `plan` if its epoch is newer.
    fn adopt(&mut self, me: NodeId, plan: Plan, turn: &mut ProcessTurn<'_>) {
        self.told |= plan.epoch >= self.plan.epoch;
        if plan.epoch <= self.plan.epoch {
            return;
        }
        self.plan = plan;
        self.forget_orders(me);
        self.grown.clear();
        self.releases.clear();
        if let Some(member) = self.plan.map.member(me).filter(|_| !self.serves(me)) {
            self.returned = Some(self.returned.map_or(member.since, |from| from.min(member.since)));
        }
        self.redo_pending(me, turn);
        match self.plan.step {
            Step::Streaming => {
                self.gather(me, turn);
                let targets: Vec<NodeId> = self.streams.keys().copied().collect();
                for target in targets {
                    self.pump(me, target, turn);
                }
                turn.arm(Timer::Again, AGAIN);
            }
            Step::Draining => {}
            Step::Idle | Step::Settled => {
                self.streams.clear();
                self.begin_release(turn);
            }
        }
        self.report(me, turn);
    }

    fn greet(&mut self, me: NodeId, turn: &mut ProcessTurn<'_>) {
        turn.arm(Timer::Hello, HELLO);
        if turn.now.since(self.heard) > HELLO + HELLO || self.is_in_doubt(me) {
            self.say_hello(turn);
        }
        self.forget_orders(me);
        self.send_orders(turn);
    }

    /// Drops completed requests, so that a node that rejoins does not ask to leave again.
    fn forget_orders(&mut self, me: NodeId) {
        let map = &self.plan.map;
        self.orders.retain(|order| match order {
            Task::Leave(_) => map.member(me).is_some(),
            Task::Weight(_, weight) => map.member(me).is_some_and(|m| m.weight != *weight),
            Task::Edit(edit) => map.edited(edit).is_some(),
            Task::Join(..) | Task::Replace(_) | Task::Repair => false,
        });
    }

    fn say_hello(&self, turn: &mut ProcessTurn<'_>) {
        let (name, weight, site) = (self.config.name.clone(), self.config.weight, self.config.site);
        let (life, first, disk) = (self.life, self.first, self.disk);
        let hello = Hello { name, weight, site, life, first, disk };
        turn.send(self.config.controller, Message::Hello(Box::new(hello)));
    }

    fn send_orders(&self, turn: &mut ProcessTurn<'_>) {
        for order in &self.orders {
            turn.send(self.config.controller, Message::Order(order.clone()));
        }
    }

    fn again(&mut self, me: NodeId, turn: &mut ProcessTurn<'_>) {
        let epoch = self.plan.epoch;
        for (token, write) in self.pending.iter_mut() {
            if turn.now.since(write.sent) >= AGAIN {
                write.sent = turn.now;
                for &node in write.waiting.iter().filter(|node| **node != me) {
                    let item = write.item.clone();
                    turn.send(node, Message::Replicate { token: *token, epoch, item });
                }
            }
        }
        for (to, stream) in self.streams.iter_mut() {
            for (number, flying) in stream.flying.iter_mut() {
                if turn.now.since(flying.sent) >= flying.timeout {
                    flying.sent = turn.now;
                    flying.timeout = flying.timeout + flying.timeout;
                    let batch = flying.batch.clone();
                    turn.send(*to, Message::Batch { number: *number, epoch, batch });
                }
            }
        }
        self.offer_again(turn);
        let streams = self.streams.values().any(|stream| !stream.is_through());
        if !self.pending.is_empty() || streams || !self.releases.is_empty() {
            turn.arm(Timer::Again, AGAIN);
        }
    }
}
