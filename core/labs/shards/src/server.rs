//! A machine: replicas of many groups, and what their leaders do beside their logs.
//!
//! A leader goes to the next configuration, sends shards that were given away until they are confirmed,
//! and proposes those that have come. All of this is done again if it was lost: every command counts once.
//!
//! **One write a turn.** A host orders one write for each thing that it is given, and a turn may order one
//! only (see `raft::host`). So what leaders propose by themselves waits in a line, for a turn of its own.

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

/// What a machine is told at first.
#[derive(Clone, Debug)]
pub struct ServerConfig {
    /// The replicas that it has from the start.
    pub host: Rc<host::Config>,
    /// The machines that keep the configurations.
    pub controllers: Rc<[NodeId]>,
    /// The machines that the store begins with.
    pub machines: Rc<[NodeId]>,
    /// The first configuration.
    pub first: Rc<Configuration>,
    /// How its groups begin.
    pub foundings: Vec<Rc<Founding>>,
    /// What is there at the start, if this node is the one to tell it.
    pub loaded: Rc<[Item]>,
    /// How often it asks for configurations.
    pub poll: Span,
    /// A lock that has stood for so long is resolved.
    pub lock_ttl: Span,
    /// How its groups give shards away.
    pub way: Way,
    /// The last piece of each has a checksum of all its keys.
    pub verifies: bool,
    /// What a controller decides by itself; nothing if it only does what it is told.
    pub policy: Option<Policy>,
    /// How its groups work.
    pub manner: Manner,
    /// Mistakes that it makes.
    pub bugs: Bugs,
}

/// A client's call that stands in a log.
#[derive(Clone, Debug)]
struct Open {
    group: GroupId,
    mark: EntryId,
    client: NodeId,
    call: Rc<Call>,
}

/// Something that a leader wants to have done.
#[derive(Clone, Debug)]
enum Work {
    Propose(GroupId, u64, Command),
    Ask(host::Request<Shards>),
    Call(NodeId, GroupId, Rc<Call>),
}

/// Something that was proposed: when, and where it stands in its group's log, or shortly before that.
#[derive(Clone, Copy, Debug)]
struct Proposed {
    at: Time,
    group: GroupId,
    mark: Option<EntryId>,
}

/// The machine.
#[derive(Clone, Debug)]
pub struct Server {
    config: Rc<ServerConfig>,
    host: Host<Shards>,
    /// All configurations that it has heard of, from the first one on.
    known: Vec<Rc<Configuration>>,
    /// Which controller it asks, and whether that one has answered.
    asks: (usize, bool),
    /// Orders that the controller has not carried out as far as this machine knows.
    orders: Vec<(u64, Rc<Order>)>,
    /// The name of its disk, if that is not the first one.
    disk: Option<u64>,
    /// When it said last that its disk is another one.
    told_disk: Option<Time>,
    /// It has replicas by so many of the configurations that it knows.
    placed: usize,
    open: Vec<Open>,
    work: VecDeque<Work>,
    /// What was proposed lately, by its digest: it is on its way through the log.
    proposed: BTreeMap<u64, Proposed>,
    /// Who leads other groups, as far as it was told.
    leaders: BTreeMap<GroupId, NodeId>,
    /// When it said last that a group is ready.
    hailed: BTreeMap<GroupId, Time>,
    /// How far the copies of shards are that its groups give away.
    copies: BTreeMap<(ShardId, u32), give::Copy>,
    /// Pieces of shards that have come and are not in the log, with their senders.
    arrived: BTreeMap<(ShardId, u32), (NodeId, Rc<Piece>)>,
    /// Calls that wait for keys.
    held: Vec<take::Held>,
    /// What was ordered about moves.
    pace: Pace,
    /// When it asked last for shards whose moves were cancelled.
    recalled: BTreeMap<(ShardId, u32), Time>,
    /// The next piece may be sent then, if copies are not to take all.
    free_at: Time,
    /// What was written since copies began, where the way is to send that in order.
    streams: BTreeMap<(ShardId, u32), Stream>,
    /// Answers that wait until the new owner has the write, too.
    doubled: Vec<double::Doubled>,
    /// Writes of other machines that wait for their entries here, each with who sent it.
    doubling: Vec<(NodeId, Rc<Piece>)>,
    /// Since when writes of a shard wait for it to change hands.
    pauses: BTreeMap<(GroupId, ShardId), Time>,
    /// These writes.
    still: Vec<double::Still>,
    /// The locks of the groups that are led here.
    watched: Vec<resolve::Watched>,
    /// How busy the shards are that are led here.
    tallies: BTreeMap<(GroupId, ShardId), Tally>,
    /// What groups have said to the controller, if that is led here.
    planner: weigh::Planner,
    /// Since the last poll, a group that is led here was found not to be at rest; the controller never is. Every change
    /// of a group is attended to at once, so without that a poll has nothing to find.
    is_stirred: bool,
    /// Room for what the host says, kept from turn to turn.
    room: Vec<Effect<Host<Shards>>>,
    /// And for the groups that are attended to after that.
    attended: VecDeque<GroupId>,
}

/// So many calls wait at a machine; more are refused.
const OPEN_MAX: usize = 10_000;
/// A read may be of a moment so far ahead of a leader's clock, as in CockroachDB. All later writes come behind that moment.
const AHEAD_MAX: Span = Span::millis(500);
/// What is not confirmed for so long is done again.
const AGAIN: Span = Span::millis(250);

impl Server {
    /// Starts from what survived.
    pub fn boot(
        config: &Rc<ServerConfig>,
        durable: &Durable<Shards>,
        turn: &mut ProcessTurn<'_>,
    ) -> Self {
        // Machines that start together do not all ask at once.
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

    /// What it was told at first.
    #[must_use]
    pub fn config(&self) -> &ServerConfig {
        &self.config
    }

    /// Its replicas.
    pub fn replicas(&self) -> impl Iterator<Item = (GroupId, &Member<Shards>)> {
        self.host.members()
    }

    /// Takes one input.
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

    /// Sees to it that what waits in line has its turn. Behind a write it would wait for that.
    fn go_on(&self, turn: &mut ProcessTurn<'_>) {
        if !self.work.is_empty() {
            turn.arm(Timer::Work, Span::ZERO);
        }
    }

    /// How many of the groups that hold shards it leads.
    pub(super) fn groups_led(&self) -> u32 {
        let groups = self.host.members().map(|(group, _)| group);
        groups.filter(|group| *group != CONTROLLER && self.led(*group).is_some()).count() as u32
    }

    /// The replica of a group here, if it leads.
    pub(super) fn led(&self, group: GroupId) -> Option<&Member<Shards>> {
        self.host.member(group).filter(|it| it.node().role() == Role::Leader)
    }

    // --- The host --------------------------------------------------------------------------------

    /// Gives the host one thing, the only one in this turn. `client` is who wants it.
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

    /// Answers who waits for what was applied, and then says what the host says: what is committed needs
    /// no write of this turn.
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

    /// Does the next thing in line, with all others that are for the same group.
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

    /// Says who leads a group.
    #[cold]
    fn turn_away(&self, group: GroupId, client: NodeId, op: u32, turn: &mut ProcessTurn<'_>) {
        let leader = self.leader(group, turn.id).or_else(|| self.successor(group, op, turn.id));
        turn.send(client, Message::NotLeader { op, group, leader });
    }

    /// Who else leads a group, as far as its replica here knows.
    fn leader(&self, group: GroupId, own: NodeId) -> Option<NodeId> {
        let member = self.host.member(group)?;
        member.node().leader().filter(|leader| *leader != own)
    }

    /// Answers the client whose call stood there.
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
            // It stood in the log behind the entry with which the shard went.
            Happened::NotServed(_) if self.forwards(&call) => {
                self.work.push_back(Work::Call(client, group, call));
            }
            Happened::NotServed(shard) => {
                turn.send(client, self.not_served(&call, group, *shard));
                // Where calls are passed on, the entry alone does not tell that one was refused.
                if self.config.manner.forwards {
                    turn.note(Note::TurnedAway {
                        group,
                        shard: *shard,
                        key: call.what.key.clone(),
                    });
                }
            }
            // Who has gone on waits for nothing.
            _ => {}
        }
    }

    /// Calls in whose place another entry was committed will never be done.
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

    /// Tells somebody the configurations behind a number, or the last one.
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

/// Says what a host says. Its notes and replies were read.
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
