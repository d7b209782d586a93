//! Client routing: key to shard to group to leader.
//!
//! On rejection the client refreshes its cached configuration and retries with the same sequence
//! number, so the request executes once wherever the shard is. It follows hints to a previous owner
//! that still serves the shard (`routing_hint`), and falls back to the previous owner it knew if
//! the current one is down.

mod pair;

pub use self::pair::{Few, is_pair};
use super::breaker::Breaker;
use super::configuration::{Configuration, Group, ShardId};
use super::data::{Call, ClientId, Stamp};
use super::machine::{Process, ProcessTurn};
use super::message::{Message, Note, Request, Timer};
use super::whereabouts::{Refusals, Whereabouts};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Rng, Span, Time};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::workload::Workload;
use shardlab_runtime::client::{
    self, Alarm, Belief, Heard, Op, Operation, Outcome, Reach, Scan, Verb, Wish,
};
use shardlab_storage::Key;

pub type ClientConfig = client::Config<Start>;

#[derive(Clone, Debug)]
pub struct Start {
    pub controllers: Rc<[NodeId]>,
    pub first: Rc<Configuration>,
    pub breaker: Option<u32>,
    pub reads: Option<Span>,
    /// Workload puts per million that become two-key transactions.
    pub pairs: u32,
}

#[derive(Clone, Debug)]
pub struct ByConfiguration {
    store: Start,
    client: ClientId,
    configuration: Rc<Configuration>,
    leaders: BTreeMap<GroupId, NodeId>,
    /// Shards currently routed to a previous owner.
    detours: BTreeMap<ShardId, Group>,
    /// The earliest owner that may still serve each reassigned shard.
    earlier: Rc<BTreeMap<ShardId, Group>>,
    asked: usize,
    /// Keyed by sequence number.
    unsettled: BTreeMap<u32, pair::Unsettled>,
    belief: Belief,
    breaker: Breaker,
    timeout: Span,
}

#[derive(Clone, Debug)]
pub struct Sent {
    call: Rc<Call>,
    hops: u32,
    /// Start time or latest timeout.
    since: Time,
    scan: Option<Box<Scan>>,
    /// Groups with an outstanding scan request.
    silent: BTreeMap<GroupId, ()>,
    refusals: BTreeMap<ShardId, Refusals>,
    locked: Stamp,
}

/// The client backs off after this many redirects.
const HOPS_MAX: u32 = 3;
const PAUSE: Span = Span::millis(10);

impl ByConfiguration {
    #[must_use]
    pub fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    fn ask(&mut self, turn: &mut ProcessTurn<'_>) {
        let controllers = &self.store.controllers;
        if controllers.is_empty() {
            return;
        }
        let to = controllers[(turn.id.index() + self.asked) % controllers.len()];
        self.asked += 1;
        let after = self.configuration.number;
        turn.send(to, Message::Ask { after, last: true });
    }

    fn server(&self, shard: ShardId) -> Option<GroupId> {
        self.detours.get(&shard).map(|it| it.id).or_else(|| self.configuration.owner(shard))
    }

    fn group(&self, key: &Key) -> Option<GroupId> {
        self.server(self.configuration.shard(key))
    }

    /// Also finds removed groups that still serve a shard.
    fn machines(&self, group: GroupId) -> Option<Rc<[NodeId]>> {
        let earlier = || self.detours.values().find(|it| it.id == group);
        self.configuration.group(group).or_else(earlier).map(|it| it.machines.clone())
    }

    /// Records a rejection. Returns true if there is a previous owner to try.
    fn is_led_on(
        &mut self,
        sent: &mut Sent,
        (number, said): (u32, Rc<Whereabouts>),
        now: Time,
    ) -> bool {
        let key = sent.scan.as_ref().map_or(&sent.call.what.key, |scan| &scan.from);
        let (shard, refuser) = (self.region(key).unwrap_or(said.shard), said.group);
        let holder =
            sent.refusals.entry(shard).or_default().lead(number, said, self.configuration.number);
        let holder = holder.filter(|it| self.breaker.open(now).all(|silent| silent != it.id));
        let holder = holder.filter(|it| Some(it.id) != self.configuration.owner(shard));
        if self.earlier.get(&shard).is_some_and(|it| it.id == refuser) {
            let earlier = Rc::make_mut(&mut self.earlier);
            earlier.remove(&shard);
            holder.into_iter().for_each(|next| drop(earlier.insert(shard, next.clone())));
        }
        match holder {
            Some(holder) => {
                self.detours.insert(shard, holder.clone());
                holder.id != refuser
            }
            None => {
                self.detours.remove(&shard);
                false
            }
        }
    }

    fn end_detours(&mut self, group: GroupId) {
        self.detours.retain(|_, it| it.id != group);
    }

    fn miss(&mut self, group: GroupId, now: Time) {
        self.breaker.silence(group, now);
        self.end_detours(group);
        self.go_round(group);
    }

    /// Routes the shards of a down group to their previous owners.
    fn go_round(&mut self, group: GroupId) {
        if !self.configuration.group(group).is_some_and(|it| self.breaker.is_down(it)) {
            return;
        }
        for (shard, earlier) in self.earlier.iter() {
            if self.configuration.owner(*shard) == Some(group) {
                self.detours.entry(*shard).or_insert_with(|| earlier.clone());
            }
        }
    }

    /// Forgets previous owners once the current owner's leader has responded.
    fn settle(&mut self, shard: ShardId, by: NodeId) {
        let leader = || self.leaders.get(&self.configuration.owner(shard)?);
        if self.earlier.contains_key(&shard)
            && !self.detours.contains_key(&shard)
            && leader() == Some(&by)
        {
            Rc::make_mut(&mut self.earlier).remove(&shard);
        }
    }

    fn answered(&mut self, key: &Key, by: NodeId) {
        let shard = self.configuration.shard(key);
        self.server(shard).into_iter().for_each(|group| self.breaker.answer(group));
        self.settle(shard, by);
    }

    fn adopt(&mut self, next: Rc<Configuration>) {
        let last = core::mem::replace(&mut self.configuration, next);
        for shard in last.shards() {
            let (had, has) = (last.owner(shard), self.configuration.owner(shard));
            let is_kept = || self.earlier.get(&shard).is_some_and(|it| Some(it.id) != has);
            if let Some(had) =
                had.filter(|_| had != has && !is_kept()).and_then(|it| last.group(it))
            {
                Rc::make_mut(&mut self.earlier).insert(shard, had.clone());
            }
        }
    }

    fn region(&self, key: &Key) -> Option<ShardId> {
        self.configuration.regions.as_ref().map(|regions| regions.region(key.text()))
    }

    /// Sends a request to the group's presumed leader.
    fn call(&mut self, group: GroupId, call: Rc<Call>, turn: &mut ProcessTurn<'_>) {
        let machines = self.machines(group).unwrap_or_default();
        if machines.is_empty() {
            return self.ask(turn);
        }
        let any = machines[turn.rng.below(machines.len() as u64) as usize];
        let to = *self.leaders.entry(group).or_insert(any);
        turn.send(to, Message::Call(group, call));
    }

    /// Groups still needed in this scan round, each with one missing shard.
    fn wanted(&self, scan: &Scan) -> BTreeMap<GroupId, ShardId> {
        let region = self.region(&scan.from);
        let is_wanted =
            |shard: &ShardId| region.map_or(!scan.has(shard.0.into()), |it| it == *shard);
        let shards = self.configuration.shards().filter(is_wanted);
        shards.filter_map(|shard| Some((self.server(shard)?, shard))).collect()
    }

    fn turn_to_next(&mut self, group: GroupId) {
        let Some(machines) = self.machines(group) else { return };
        let now = self.leaders.get(&group);
        let at = machines.iter().position(|it| Some(it) == now).unwrap_or(0);
        if let Some(next) = machines.get((at + 1) % machines.len().max(1)) {
            self.leaders.insert(group, *next);
        }
    }
}

impl From<Alarm> for Timer {
    fn from(alarm: Alarm) -> Self {
        match alarm {
            Alarm::Next => Self::Next,
            Alarm::Timeout(op) => Self::Timeout(op),
        }
    }
}

impl Reach for ByConfiguration {
    type Process = Process;
    type Note = Note;
    type Config = Start;
    type Ops = Few<Op>;
    type Answer = Few<Outcome>;
    type Way = Span;
    type Call = Sent;

    const OPEN_MAX: usize = 1;
    const LINE_MAX: usize = 256;
    const AGAIN: Option<Timer> = Some(Timer::Again);

    fn boot(config: &Rc<ClientConfig>, turn: &mut ProcessTurn<'_>) -> (Self, u32) {
        let way = Self {
            store: config.store.clone(),
            client: turn.rng.bits(),
            configuration: config.store.first.clone(),
            leaders: BTreeMap::new(),
            detours: BTreeMap::new(),
            earlier: Rc::default(),
            asked: 0,
            unsettled: BTreeMap::new(),
            belief: Belief::default(),
            breaker: Breaker::new(config.store.breaker),
            timeout: config.timeout,
        };
        (way, 0)
    }

    fn alarm(timer: Timer) -> Option<Alarm> {
        match timer {
            Timer::Next => Some(Alarm::Next),
            Timer::Timeout(op) => Some(Alarm::Timeout(op)),
            Timer::Groups(_) | Timer::Work | Timer::Poll | Timer::Pace | Timer::Again => None,
        }
    }

    fn wish(request: Request) -> Wish<Self> {
        match request {
            Request::Do(op) => Wish::Do([op].into(), None),
            Request::Pair(ops) => Wish::Do(Few::Two(ops), None),
            Request::Past(op, ago) => Wish::Do([op].into(), Some(ago)),
            Request::Work(work) => Wish::Work(work),
            Request::Order(..) => Wish::Other,
        }
    }

    fn compose(
        &mut self,
        (verb, key): (Verb, Key),
        work: &Workload,
        made: &mut u64,
        rng: &mut Rng,
    ) -> Op {
        self.belief.compose((verb, key), work, made, rng)
    }

    fn widen(&mut self, op: Op, work: &Workload, made: &mut u64, rng: &mut Rng) -> Few<Op> {
        if self.store.pairs > 0 && op.verb == Verb::Put && rng.chance(self.store.pairs) {
            let key = work.keys.key(work.keys.draw(Verb::Put, rng, *made, work.turn));
            if key != op.key {
                return Few::Two(Box::new([op, self.compose((Verb::Put, key), work, made, rng)]));
            }
        }
        [op].into()
    }

    fn begin(
        &mut self,
        op: u32,
        ops: &Few<Op>,
        ago: Option<Span>,
        turn: &mut ProcessTurn<'_>,
    ) -> Sent {
        let (what, step) = self.first(ops, turn);
        let region = self.region(&what.key);
        // All retries and scan rounds share one read timestamp.
        let ago = ago.or(self.store.reads).filter(|_| what.verb.reads());
        let at = ago.map(|ago| Stamp::before(turn.wall, ago));
        let (scan, silent) = (Scan::of(&what), BTreeMap::new());
        Sent {
            call: Rc::new(Call { client: self.client, op, what, region, at, step }),
            locked: Stamp(0),
            hops: 0,
            since: turn.now,
            scan,
            silent,
            refusals: BTreeMap::new(),
        }
    }

    fn is_of_past(&self, ago: Option<&Span>) -> bool {
        ago.copied().or(self.store.reads).is_some_and(|ago| ago > Span::ZERO)
    }

    fn send(&mut self, op: u32, operation: &mut Operation<Self>, turn: &mut ProcessTurn<'_>) {
        let at = operation.call.call.at;
        if let Sent { scan: Some(scan), silent, .. } = &mut operation.call {
            for (group, shard) in self.wanted(scan).iter() {
                if silent.insert(*group, ()).is_none() {
                    let (what, region) = (Op::scan(scan.from.clone(), scan.count), Some(*shard));
                    self.call(
                        *group,
                        Rc::new(Call { client: self.client, op, what, region, at, step: None }),
                        turn,
                    );
                }
            }
            return;
        }
        let region = self.region(&operation.call.call.what.key);
        if operation.call.call.region != region {
            Rc::make_mut(&mut operation.call.call).region = region;
        }
        let call = operation.call.call.clone();
        let Some(group) = self.group(&call.what.key) else { return self.ask(turn) };
        self.call(group, call, turn);
    }

    fn hear(
        &mut self,
        from: NodeId,
        message: Message,
        open: &mut BTreeMap<u32, Operation<Self>>,
        turn: &mut ProcessTurn<'_>,
    ) -> Option<(u32, Heard<Few<Outcome>>)> {
        match message {
            Message::Answer { op, outcome: Outcome::Rows(rows) } => {
                let Sent { scan: Some(scan), silent, .. } = &mut open.get_mut(&op)?.call else {
                    return None;
                };
                scan.hear(&rows)?;
                rows.parts.iter().for_each(|part| self.settle(ShardId(*part as u16), from));
                let store = &self.configuration;
                let owner = rows.parts.first().and_then(|it| self.server(ShardId(*it as u16)));
                owner.into_iter().for_each(|group| self.breaker.answer(group));
                if store.regions.is_some() || store.shards().all(|shard| scan.has(shard.0.into())) {
                    silent.clear();
                    return Some((op, scan.turn(&rows)));
                }
                // The group may lack some expected shards. Asking again for those yields a
                // rejection.
                silent.remove(&owner?)?;
                Some((op, Heard::Further))
            }
            Message::Answer { op, outcome } => {
                self.answered(&open.get(&op)?.call.call.what.key, from);
                Some((op, Heard::Ended([outcome].into())))
            }
            Message::Stepped(it) => {
                self.note_settled(&it);
                let op = it.call.op;
                Some((op, self.stepped(from, &it, open.get_mut(&op)?, turn)?))
            }
            Message::Locked(op, key) => {
                let sent = &mut open.get_mut(&op)?.call;
                sent.silent.retain(|group, ()| self.leaders.get(group) != Some(&from));
                self.answered(&key, from);
                Some((op, Heard::Failed(PAUSE)))
            }
            Message::NotLeader { op, group, leader } => {
                let sent = &mut open.get_mut(&op)?.call;
                // Stale reply: another node has been tried since.
                if self.leaders.get(&group) != Some(&from) {
                    return None;
                }
                sent.hops += 1;
                // A group that stays leaderless for a whole timeout counts as timed out.
                if turn.now.since(sent.since) >= self.timeout {
                    sent.since = turn.now;
                    self.miss(group, turn.now);
                }
                sent.silent.remove(&group);
                match leader {
                    Some(leader) => drop(self.leaders.insert(group, leader)),
                    None => self.turn_to_next(group),
                }
                let at_once = leader.is_some() && !sent.hops.is_multiple_of(HOPS_MAX);
                if !at_once {
                    self.end_detours(group);
                }
                Some((op, Heard::Elsewhere((!at_once).then_some(PAUSE))))
            }
            Message::NotServed { op, number, whereabouts } => {
                let sent = &mut open.get_mut(&op)?.call;
                sent.silent.retain(|group, ()| self.leaders.get(group) != Some(&from));
                self.ask(turn);
                let is_led_on = self.is_led_on(sent, (number, whereabouts), turn.now);
                sent.hops += u32::from(is_led_on);
                let at_once = is_led_on && !sent.hops.is_multiple_of(HOPS_MAX);
                Some((op, Heard::Elsewhere((!at_once).then_some(PAUSE))))
            }
            Message::Configurations(list) => {
                if let Some(last) = list.last()
                    && last.number > self.configuration.number
                {
                    self.adopt(last.clone());
                }
                // A configuration from a data node means that it forwarded the request and no
                // longer serves the shard.
                if !self.store.controllers.contains(&from) {
                    for operation in open.values() {
                        let shard = self.configuration.shard(&operation.call.call.what.key);
                        if self.detours.remove(&shard).is_some() {
                            Rc::make_mut(&mut self.earlier).remove(&shard);
                        }
                    }
                }
                None
            }
            Message::Groups(_)
            | Message::Label(_)
            | Message::Call(..)
            | Message::Forward(_)
            | Message::Ask { .. }
            | Message::Piece(_)
            | Message::Copied { .. }
            | Message::Fetch { .. }
            | Message::Taken { .. }
            | Message::Doubled { .. }
            | Message::Recall { .. }
            | Message::Forgone { .. }
            | Message::Order(..)
            | Message::Weigh(_)
            | Message::Weighed(_)
            | Message::Idle
            | Message::Lead(..)
            | Message::Spare(_)
            | Message::Retire(..)
            | Message::Elsewhere { .. } => None,
        }
    }

    /// Either the leader or the owner may have changed.
    fn retry(&mut self, operation: &mut Operation<Self>, turn: &mut ProcessTurn<'_>) {
        operation.call.since = turn.now;
        let mut silent = core::mem::take(&mut operation.call.silent);
        if let (None, Some(group)) =
            (&operation.call.scan, self.group(&operation.call.call.what.key))
        {
            silent.insert(group, ());
        }
        for group in silent.keys() {
            self.turn_to_next(*group);
            self.miss(*group, turn.now);
        }
        self.ask(turn);
    }

    fn spares(&self, ops: &Few<Op>, now: Time) -> bool {
        let ops = ops.as_ref();
        let scatters = ops.iter().any(|op| self.configuration.scatters(op.verb));
        let is_needed = |group: GroupId| match scatters {
            true => self.configuration.shards().any(|it| self.server(it) == Some(group)),
            false => ops.iter().any(|op| self.group(&op.key) == Some(group)),
        };
        self.breaker.open(now).any(is_needed)
    }

    /// A range scan may reach a group with an open breaker partway through.
    fn is_hopeless(&self, operation: &Operation<Self>, now: Time) -> bool {
        self.breaker.open(now).any(|group| match &operation.call.scan {
            Some(scan) => self.wanted(scan).contains_key(&group),
            None => self.group(&operation.call.call.what.key) == Some(group),
        })
    }

    fn learn(&mut self, op: &Op, outcome: &Outcome) {
        self.belief.learn(op, outcome);
    }
}
