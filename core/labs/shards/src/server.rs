//! A server: hosts replicas of many groups and performs their leaders' duties.
//!
//! Leaders adopt configurations, send outgoing shards and propose incoming chunks. All commands are
//! idempotent and retried.
//!
//! **One write per step.** Each host input may issue a disk write and a step allows only one (see
//! `raft::host`), so a leader's own proposals are queued as tasks.

mod attend;
mod cancel;
mod double;
mod forward;
mod give;
mod order;
mod replica;
mod resolve;
mod take;
mod weigh;

use super::app::{Command, Happened, Shards};
use super::bugs::Bugs;
use super::configuration::{CONFIGURATIONS, CONTROLLER, Configuration, ShardId};
use super::controller::Order;
use super::copy::Piece;
use super::data::{Call, Stamp};
use super::machine::ProcessTurn;
use super::message::{Message, Note, Request, Timer};
use super::pace::Pace;
use super::region::plan::Policy;
use super::region::tally::Tally;
use super::store::{Founding, Manner};
use super::stream::Stream;
use super::way::Way;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::{Effect, Input, Machine, RequestId, Turn};
use shardlab_base::{NodeId, Span, Time};
use shardlab_raft::host::{self, Durable, GroupId, Host, Member};
use shardlab_raft::machine::{Reply as RaftReply, Request as RaftRequest};
use shardlab_raft::{self as raft, EntryId, Role};
use shardlab_runtime::client::{Outcome, Reply, Verb};
use shardlab_storage::Item;

#[derive(Clone, Debug)]
pub struct ServerConfig {
    pub host: Rc<host::Config>,
    pub controllers: Rc<[NodeId]>,
    pub machines: Rc<[NodeId]>,
    pub first: Rc<Configuration>,
    pub foundings: Vec<Rc<Founding>>,
    /// Non-empty only on the node that reports preloaded data.
    pub loaded: Rc<[Item]>,
    pub poll: Span,
    pub lock_ttl: Span,
    pub way: Way,
    /// Send a checksum with each migration's final chunk.
    pub verifies: bool,
    /// `None` disables automatic splitting, merging and balancing.
    pub policy: Option<Policy>,
    pub manner: Manner,
    pub bugs: Bugs,
}

#[derive(Clone, Debug)]
struct Open {
    group: GroupId,
    mark: EntryId,
    client: NodeId,
    call: Rc<Call>,
}

#[derive(Clone, Debug)]
enum Work {
    Propose(GroupId, u64, Command),
    Ask(host::Request<Shards>),
    Call(NodeId, GroupId, Rc<Call>),
}

/// A recent proposal. `entry_id` is at or shortly after its log position.
#[derive(Clone, Copy, Debug)]
struct Proposed {
    at: Time,
    group: GroupId,
    mark: Option<EntryId>,
}

#[derive(Clone, Debug)]
pub struct Server {
    config: Rc<ServerConfig>,
    host: Host<Shards>,
    /// Gapless history from epoch 1.
    known: Vec<Rc<Configuration>>,
    /// Index of the polled controller, and whether it has replied.
    asks: (usize, bool),
    orders: Vec<(u64, Rc<Order>)>,
    /// Set once the original disk has been lost.
    disk: Option<u64>,
    told_disk: Option<Time>,
    /// Local replicas have been created up to this epoch.
    placed: usize,
    open: Vec<Open>,
    work: VecDeque<Work>,
    /// Keyed by digest, to suppress duplicate proposals.
    proposed: BTreeMap<u64, Proposed>,
    /// Leader hints for other groups.
    leaders: BTreeMap<GroupId, NodeId>,
    hailed: BTreeMap<GroupId, Time>,
    /// Outgoing migrations by shard and epoch.
    copies: BTreeMap<(ShardId, u32), give::Copy>,
    /// Received but unapplied chunks, with their senders.
    arrived: BTreeMap<(ShardId, u32), (NodeId, Rc<Piece>)>,
    /// Requests waiting for a key or shard to arrive.
    held: Vec<take::Held>,
    pace: Pace,
    recalled: BTreeMap<(ShardId, u32), Time>,
    free_at: Time,
    streams: BTreeMap<(ShardId, u32), Stream>,
    doubled: Vec<double::Doubled>,
    doubling: Vec<(NodeId, Rc<Piece>)>,
    /// Start of each shard's pre-cutover write pause.
    pauses: BTreeMap<(GroupId, ShardId), Time>,
    still: Vec<double::Still>,
    watched: Vec<resolve::Watched>,
    tallies: BTreeMap<(GroupId, ShardId), Tally>,
    planner: weigh::Planner,
    /// Set if a locally led group had work since the last poll; the controller always has. Changes
    /// are reconciled immediately, so a poll can otherwise skip reconciliation.
    is_stirred: bool,
    /// Reused across steps to avoid allocation, as is `reconcile_buffer`.
    room: Vec<Effect<Host<Shards>>>,
    attended: VecDeque<GroupId>,
}

const OPEN_MAX: usize = 10_000;
/// Bounds how far a read may be ahead of the leader's clock, as in CockroachDB, because it pushes
/// all later writes.
const AHEAD_MAX: Span = Span::millis(500);
const AGAIN: Span = Span::millis(250);

impl Server {
    pub fn boot(
        config: &Rc<ServerConfig>,
        durable: &Durable<Shards>,
        turn: &mut ProcessTurn<'_>,
    ) -> Self {
        // Stagger the polls of nodes that start together.
        let first = Span(turn.rng.below(config.poll.0.max(1)));
        turn.arm(Timer::Poll, first);
        let mut effects = Vec::new();
        let chance = turn.rng.bits();
        let own = Rc::new(host::Config { chance, ..(*config.host).clone() });
        let host = {
            let mut inner = Turn::new(turn.id, turn.now, turn.rng, &mut effects);
            (inner.wall, inner.landed) = (turn.wall, turn.landed);
            Host::boot(&own, durable, &mut inner)
        };
        let mut server = Self {
            config: config.clone(),
            host,
            known: Vec::from([config.first.clone()]),
            asks: (turn.id.index(), true),
            orders: Vec::new(),
            disk: durable.name,
            told_disk: None,
            placed: 1,
            open: Vec::new(),
            work: VecDeque::new(),
            proposed: BTreeMap::new(),
            leaders: BTreeMap::new(),
            hailed: BTreeMap::new(),
            copies: BTreeMap::new(),
            arrived: BTreeMap::new(),
            held: Vec::new(),
            pace: Pace::default(),
            recalled: BTreeMap::new(),
            free_at: Time::ZERO,
            streams: BTreeMap::new(),
            doubled: Vec::new(),
            doubling: Vec::new(),
            pauses: BTreeMap::new(),
            still: Vec::new(),
            watched: Vec::new(),
            tallies: BTreeMap::new(),
            planner: weigh::Planner::new(turn.now),
            is_stirred: false,
            room: Vec::new(),
            attended: VecDeque::new(),
        };
        server.settle(effects, None, turn);
        if durable.emptied && durable.name.is_none() {
            server.name_disk(turn);
        }
        server
    }

    #[must_use]
    pub fn config(&self) -> &ServerConfig {
        &self.config
    }

    pub fn replicas(&self) -> impl Iterator<Item = (GroupId, &Member<Shards>)> {
        self.host.members()
    }

    pub fn step(&mut self, input: Input<super::Process>, turn: &mut ProcessTurn<'_>) {
        match input {
            Input::Message { from, message: Message::Groups(message) } => {
                return self.drive(Input::Message { from, message }, None, turn);
            }
            Input::Message { from, message: Message::Call(group, call) } => {
                return self.call(from, group, &call, turn);
            }
            Input::Message { message: Message::Forward(it), .. } => {
                return self.forwarded(&it, turn);
            }
            Input::Timer(Timer::Groups(timer)) => {
                return self.drive(Input::Timer(timer), None, turn);
            }
            Input::Timer(Timer::Work) => return self.take_up(turn),
            Input::Message { from, message } => self.receive(from, message, turn),
            Input::Timer(Timer::Poll) => self.poll(turn),
            Input::Timer(Timer::Pace) => self.attend_all(turn),
            Input::Timer(Timer::Again | Timer::Next | Timer::Timeout(_)) => {}
            Input::Request { id, request } => {
                turn.reply(id, Reply::Noted);
                if let Request::Order(number, order) = request {
                    self.ordered(number, order, turn);
                }
            }
            Input::WriteFailed(_) => return turn.halt(),
        }
        self.go_on(turn);
    }

    /// Call before issuing a write, or the timer would wait for that write.
    fn go_on(&self, turn: &mut ProcessTurn<'_>) {
        if !self.work.is_empty() {
            turn.arm(Timer::Work, Span::ZERO);
        }
    }

    /// Excludes the controller group.
    pub(super) fn groups_led(&self) -> u32 {
        let groups = self.host.members().map(|(group, _)| group);
        groups.filter(|group| *group != CONTROLLER && self.led(*group).is_some()).count() as u32
    }

    pub(super) fn led(&self, group: GroupId) -> Option<&Member<Shards>> {
        self.host.member(group).filter(|it| it.node().role() == Role::Leader)
    }

    // --- The host --------------------------------------------------------------------------------

    /// Call at most once per step. `client` is the originator of a proposal.
    fn drive(
        &mut self,
        input: Input<Host<Shards>>,
        client: Option<(GroupId, NodeId, &Rc<Call>)>,
        turn: &mut ProcessTurn<'_>,
    ) {
        let mut effects = core::mem::take(&mut self.room);
        {
            let mut inner = Turn::new(turn.id, turn.now, turn.rng, &mut effects);
            (inner.wall, inner.landed) = (turn.wall, turn.landed);
            self.host.step(input, &mut inner);
        }
        self.settle(effects, client, turn);
    }

    /// Responds to applied entries before emitting the host's effects: committed results need not
    /// wait for this step's write.
    fn settle(
        &mut self,
        mut effects: Vec<Effect<Host<Shards>>>,
        client: Option<(GroupId, NodeId, &Rc<Call>)>,
        turn: &mut ProcessTurn<'_>,
    ) {
        let mut led = core::mem::take(&mut self.attended);
        for effect in &effects {
            match effect {
                Effect::Reply { reply: host::Reply::Group(reply), .. } => {
                    let Some((group, client, call)) = client else { continue };
                    match reply {
                        RaftReply::Proposed(mark) => {
                            self.open.push(Open { group, mark: *mark, client, call: call.clone() });
                        }
                        _ => self.turn_away(group, client, call.op, turn),
                    }
                }
                Effect::Note(host::Note::Raft(group, raft::Note::Became { role, term, .. })) => {
                    let (group, role, term) = (*group, *role, *term);
                    turn.note(Note::Became { group, role, term });
                    led.push_back(group);
                }
                _ => {}
            }
        }
        while let Some((group, mark, what)) = self.host.take_applied() {
            if self.led(group).is_some() && !led.contains(&group) {
                led.push_back(group);
            }
            self.answer(group, mark, &what, turn);
            self.confirm(group, &what, turn);
            if what != Happened::Nothing {
                turn.note(Note::Applied { group, index: mark.index, what });
            }
        }
        self.close(turn);
        while let Some(group) = led.pop_front() {
            self.attend(group, turn);
        }
        self.attended = led;
        self.go_on(turn);
        for effect in effects.drain(..) {
            say(effect, turn);
        }
        self.room = effects;
    }

    /// Batches consecutive proposals for the same group.
    #[cold]
    fn take_up(&mut self, turn: &mut ProcessTurn<'_>) {
        let request = match self.work.pop_front() {
            None => return,
            Some(Work::Ask(request)) => request,
            Some(Work::Call(client, group, call)) => {
                self.call(client, group, &call, turn);
                return self.go_on(turn);
            }
            Some(Work::Propose(group, digest, command)) => {
                let (mut digests, mut commands) = (Vec::from([digest]), Vec::from([command]));
                while let Some(Work::Propose(next, ..)) = self.work.front()
                    && *next == group
                    && let Some(Work::Propose(_, digest, command)) = self.work.pop_front()
                {
                    digests.push(digest);
                    commands.push(command);
                }
                let request = host::Request::Group(group, RaftRequest::Propose(commands));
                self.drive(Input::Request { id: RequestId(0), request }, None, turn);
                let mark = self.led(group).map(|it| it.node().log().last());
                for digest in digests {
                    if let Some(proposed) = self.proposed.get_mut(&digest) {
                        proposed.mark = mark;
                    }
                }
                return;
            }
        };
        self.drive(Input::Request { id: RequestId(0), request }, None, turn);
    }

    // --- Clients ---------------------------------------------------------------------------------

    fn call(
        &mut self,
        client: NodeId,
        group: GroupId,
        call: &Rc<Call>,
        turn: &mut ProcessTurn<'_>,
    ) {
        let Some(member) = self.led(group).filter(|_| self.open.len() < OPEN_MAX) else {
            return self.turn_away(group, client, call.op, turn);
        };
        let ahead = call.at.map_or(Span::ZERO, |at| Time(at.span().0).since(turn.wall));
        if ahead > AHEAD_MAX {
            turn.note(Note::Ahead(ahead));
            return turn.send(client, Message::Answer { op: call.op, outcome: Outcome::Refused });
        }
        let store = &member.state().store;
        let shard = store.configuration().map(|_| store.meant(call));
        match shard {
            Some(shard) if store.serves(shard) => {
                let scans = matches!(call.what.verb, Verb::Scan(_));
                if !scans && store.lacks(shard, &call.what.key).is_some() {
                    return self.hold(client, (group, shard), call, turn);
                }
                if self.holds_back(client, (group, shard), call, turn) {
                    return;
                }
            }
            Some(shard) if self.forwards(call) => {
                return self.pass_on(client, (group, shard), call, None, turn);
            }
            _ => {
                let (shard, key) = (shard.unwrap_or_default(), call.what.key.clone());
                turn.send(client, self.not_served(call, group, shard));
                turn.note(Note::TurnedAway { group, shard, key });
                return;
            }
        }
        if let Some(shard) = shard {
            self.tally((group, shard), &call.what.key, turn);
        }
        let mut entry = call.clone();
        if self.config.manner.versions.is_some() && !call.what.verb.reads() {
            Rc::make_mut(&mut entry).at = Some(Stamp::before(turn.wall, Span::ZERO));
        }
        let propose = RaftRequest::Propose(Vec::from([Command::Call(entry)]));
        let request = host::Request::Group(group, propose);
        let client = Some((group, client, call));
        self.drive(Input::Request { id: RequestId(0), request }, client, turn);
    }

    #[cold]
    fn turn_away(&self, group: GroupId, client: NodeId, op: u32, turn: &mut ProcessTurn<'_>) {
        let leader = self.leader(group, turn.id).or_else(|| self.successor(group, op, turn.id));
        turn.send(client, Message::NotLeader { op, group, leader });
    }

    fn leader(&self, group: GroupId, own: NodeId) -> Option<NodeId> {
        let member = self.host.member(group)?;
        member.node().leader().filter(|leader| *leader != own)
    }

    fn answer(
        &mut self,
        group: GroupId,
        mark: EntryId,
        what: &Happened,
        turn: &mut ProcessTurn<'_>,
    ) {
        let is_it = |open: &Open| open.group == group && open.mark == mark;
        let at = self.open.iter().position(is_it);
        let open = at.map(|at| self.open.swap_remove(at));
        let waits = open.as_ref().map(|it| (it.client, it.call.op));
        if let Happened::Stepped(_) | Happened::Locked(_) = what {
            return self.answer_lock(group, waits, what, turn);
        }
        if self.follow_write(group, waits, what, turn) {
            return;
        }
        let Some(Open { client, call, .. }) = open else { return };
        let op = call.op;
        match what {
            Happened::Done { outcome, .. } => {
                turn.send(client, Message::Answer { op, outcome: outcome.clone() });
            }
            Happened::Read(read) => {
                turn.send(client, Message::Answer { op, outcome: read.outcome.clone() });
            }
            // The request was logged after the entry that handed the shard off.
            Happened::NotServed(_) if self.forwards(&call) => {
                self.work.push_back(Work::Call(client, group, call));
            }
            Happened::NotServed(shard) => {
                turn.send(client, self.not_served(&call, group, *shard));
                // With forwarding on, metrics cannot infer a rejection from the entry alone.
                if self.config.manner.forwards {
                    turn.note(Note::TurnedAway {
                        group,
                        shard: *shard,
                        key: call.what.key.clone(),
                    });
                }
            }
            // A stale request needs no response.
            _ => {}
        }
    }

    /// Rejects requests whose log position was taken by another entry.
    fn close(&mut self, turn: &mut ProcessTurn<'_>) {
        let host = &self.host;
        let is_gone = |open: &Open| {
            host.member(open.group).is_none_or(|it| it.node().applied() >= open.mark.index)
        };
        if !self.open.iter().any(is_gone) {
            return;
        }
        let (gone, kept): (Vec<Open>, Vec<Open>) =
            core::mem::take(&mut self.open).into_iter().partition(is_gone);
        self.open = kept;
        for open in gone {
            self.turn_away(open.group, open.client, open.call.op, turn);
        }
    }

    // --- Others ----------------------------------------------------------------------------------

    #[cold]
    fn receive(&mut self, from: NodeId, message: Message, turn: &mut ProcessTurn<'_>) {
        match message {
            Message::Ask { after, last } => self.tell(from, after, last, turn),
            Message::Configurations(list) => self.learn(&list, turn),
            Message::Order(number, order) => self.ordered(number, order, turn),
            Message::Piece(piece) => self.piece(from, &piece, turn),
            Message::Copied { shard, number, mark, awaited, .. } => {
                self.copied((shard, number), (*mark, awaited), turn);
            }
            Message::Doubled { group, shard, number, version, mark } => {
                self.has_doubled((shard, number), (version, *mark), turn);
                self.attend(group, turn);
            }
            Message::Recall { group, shard, number } => {
                self.recalls(from, group, (shard, number), turn);
            }
            Message::Forgone { group, shard, number } => {
                self.keeps(from, group, (shard, number), turn);
            }
            Message::Taken { group, shard, number } => self.taken(group, (shard, number), turn),
            Message::Fetch { group, shard, number, key } => {
                self.fetch(from, group, (shard, number), &key, turn);
            }
            Message::Elsewhere { group, leader } => self.elsewhere(group, leader, turn),
            Message::Weigh(number) => self.weigh(from, number, turn),
            Message::Weighed(report) => self.planner.hear(from, Some(&report), turn.now),
            Message::Idle => self.planner.hear(from, None, turn.now),
            Message::Lead(group, to) => self.ask_raft(group, RaftRequest::Transfer(to)),
            Message::Spare(group) => self.spare(from, group, turn),
            Message::Retire(group, index) => self.retire(group, index, turn),
            Message::Stepped(it) => self.checked(&it, turn.id),
            Message::Groups(_)
            | Message::Label(_)
            | Message::Locked(..)
            | Message::Call(..)
            | Message::Forward(_)
            | Message::Answer { .. }
            | Message::NotLeader { .. }
            | Message::NotServed { .. } => {}
        }
    }

    fn tell(&self, to: NodeId, after: u32, last: bool, turn: &mut ProcessTurn<'_>) {
        let Some(member) = self.host.member(CONTROLLER) else { return };
        let news = member.state().controller.after(after);
        let news = match last {
            true => &news[news.len().saturating_sub(1)..],
            false => &news[..news.len().min(CONFIGURATIONS)],
        };
        turn.send(to, Message::Configurations(news.into()));
    }
}

/// Trace events and replies were already consumed by `process_effects`.
fn say(effect: Effect<Host<Shards>>, turn: &mut ProcessTurn<'_>) {
    match effect {
        Effect::Send { to, message } => turn.send(to, Message::Groups(message)),
        Effect::Arm { timer, after } => turn.arm(Timer::Groups(timer), after),
        Effect::Disarm(timer) => turn.disarm(Timer::Groups(timer)),
        Effect::Fetch { timer, bytes } => turn.fetch(Timer::Groups(timer), bytes),
        Effect::Save(write) => turn.save(write),
        Effect::Fence => turn.fence(),
        Effect::Halt => turn.halt(),
        Effect::Reply { .. } | Effect::Note(_) => {}
    }
}
