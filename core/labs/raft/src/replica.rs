//! A replica: a Raft node, its key-value store and the handling of client requests.
//!
//! Writes go through the log. Reads follow the request's `ReadMode`:
//!
//! - `log`, `index` and `follower` are linearizable without clock assumptions.
//! - `lease` is linearizable if clock drift is bounded.
//! - `within` bounds staleness if clocks are synchronized.
//! - `session` and `monotonic` give per-client guarantees only.
//! - `local` can be arbitrarily stale.

mod members;

use super::kv::{Answer, Applied, ClientId, Command, Kv, Rules, Store};
use super::machine::{Process, ProcessTurn};
use super::message::{ClientRequest, Message, Note, Outcome, Reply, Request, Timer};
pub use super::read_mode::ReadMode;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::tagged;
use shardlab_base::machine::Embeds;
use shardlab_base::machine::Input;
use shardlab_base::{NodeId, Span, Time};
use shardlab_raft::{self as raft, EntryId, Index, Refusal, Role};
use shardlab_runtime::client::Noted;
use shardlab_runtime::client::{Op, Verb};
use shardlab_storage::Item;

#[derive(Clone, Debug)]
pub struct ReplicaConfig {
    pub raft: Rc<raft::Config>,
    /// Contacts for join and leave requests while the leader is unknown.
    pub founders: Rc<[NodeId]>,
    /// `None` for an initial member; otherwise whether to join as a voter or as a learner.
    pub joins: Option<bool>,
    /// Log size that triggers compaction.
    pub log_bytes: u64,
    pub preloaded: Rc<[Item]>,
    pub rules: Rules,
    /// Enables the planted bug `LocalRead`.
    pub reads_at_once: bool,
}

/// A client command that is in the log but not yet applied.
#[derive(Clone, Copy, Debug)]
struct Open {
    mark: EntryId,
    client: NodeId,
    op: u32,
}

#[derive(Clone, Debug)]
struct Read {
    number: u64,
    client: NodeId,
    call: Rc<ClientRequest>,
    /// The index to apply before replying. `None` until the read index is confirmed.
    floor: Option<Index>,
    since: Time,
}

/// An admin command that the leader executes as soon as it can.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Order {
    /// The new voters and learners.
    Members(Rc<[NodeId]>, Rc<[NodeId]>),
    /// Transfers leadership to this node.
    Transfer(NodeId),
}

tagged!(Order {
    0 Members(a, b),
    1 Transfer(a),
});

#[derive(Clone, Debug)]
pub struct Replica {
    config: Rc<ReplicaConfig>,
    log: raft::Replica<Kv>,
    open: Vec<Open>,
    reads: Vec<Read>,
    count: u64,
    /// The command and its arrival time. `Time::NEVER` marks one derived from a leave request.
    order: Option<(Order, Time)>,
    /// Nodes waiting to join, and whether as voters.
    guests: Vec<(NodeId, bool)>,
    leaves: bool,
    /// Suppresses repeated rejection events while a leaving node retries.
    refused: Option<Refusal>,
}

/// Limit on pending proposals plus reads. Further requests are redirected.
const WAITING_MAX: usize = 10_000;
/// A read still pending after this long is redirected.
const READ_TIMEOUT: Span = Span::millis(200);

impl From<raft::Message<Kv>> for Message {
    fn from(message: raft::Message<Kv>) -> Self {
        Self::Raft(Rc::new(message))
    }
}

impl From<raft::Timer> for Timer {
    fn from(timer: raft::Timer) -> Self {
        Self::Raft(timer)
    }
}

impl Embeds<raft::Node<Kv>> for crate::Process {
    fn lift_note(note: raft::Note<Kv>) -> Noted<Note> {
        Noted::Own(Note::Raft(note))
    }

    /// The embedded Raft node receives no requests, so its replies carry nothing.
    fn lift_reply(_: raft::machine::Reply) -> Self::Reply {
        Self::Reply::Noted
    }
}

impl Replica {
    /// Recovers from durable state.
    pub fn boot(
        config: &Rc<ReplicaConfig>,
        durable: &raft::Durable<Kv>,
        turn: &mut ProcessTurn<'_>,
    ) -> Self {
        let node = turn.within(|inner| raft::Node::start(&config.raft, durable, inner));
        let mut store = Store::default();
        for item in config.preloaded.iter() {
            store.preload(item.clone());
        }
        let mut replica = Self {
            config: config.clone(),
            log: raft::Replica::new(node, Rc::new(store), config.rules.clone()),
            open: Vec::new(),
            reads: Vec::new(),
            count: 0,
            order: None,
            guests: Vec::new(),
            leaves: false,
            refused: None,
        };
        if config.joins.is_some() {
            turn.arm(Timer::Hello, Span::ZERO);
        }
        replica.settle(turn);
        replica
    }

    #[must_use]
    pub fn raft(&self) -> &raft::Node<Kv> {
        self.log.node()
    }

    fn raft_mut(&mut self) -> &mut raft::Node<Kv> {
        self.log.node_mut()
    }

    #[must_use]
    pub fn store(&self) -> &Store {
        self.log.state()
    }

    #[must_use]
    pub fn applied(&self) -> Index {
        self.log.applied()
    }

    pub fn step(&mut self, input: Input<Process>, turn: &mut ProcessTurn<'_>) {
        self.raft_mut().hold();
        match input {
            Input::Message { from, message } => self.receive(from, message, turn),
            Input::Timer(Timer::Raft(timer)) => {
                turn.within(|inner| self.raft_mut().ring(timer, inner));
            }
            Input::Timer(Timer::Hello) => self.knock(turn),
            Input::Timer(Timer::Again) => {}
            Input::Timer(_) => {}
            Input::WriteFailed(_) => return turn.halt(),
            Input::Request { id, request } => {
                turn.reply(id, Reply::Noted);
                self.request(request, turn);
            }
        }
        self.settle(turn);
    }

    fn request(&mut self, request: Request, turn: &mut ProcessTurn<'_>) {
        match request {
            Request::Order(order) => {
                self.order = Some((order, turn.now));
                self.refused = None;
            }
            Request::Leave => {
                self.leaves = true;
                self.knock(turn);
            }
            Request::Campaign if !self.raft().is_promotable() => {
                turn.note(Note::Refused(Refusal::NotVoter));
            }
            Request::Campaign => turn.within(|inner| self.raft_mut().campaign(inner)),
            Request::Compact => turn.within(|inner| self.log.compact(inner)),
            _ => {}
        }
    }

    fn receive(&mut self, from: NodeId, message: Message, turn: &mut ProcessTurn<'_>) {
        match message {
            Message::Raft(message) => {
                turn.within(|inner| self.raft_mut().receive(from, &message, inner));
            }
            Message::ClientRequest(call) => self.call(from, &call, turn),
            // Only the leader can change the membership.
            Message::Admit { .. } | Message::Release if self.raft().role() != Role::Leader => {
                let leader = self.raft().leader().filter(|leader| *leader != turn.id);
                turn.send(from, Message::NotLeader { op: 0, leader });
            }
            Message::Admit { voter } => self.admit(from, Some(voter)),
            Message::Release => self.admit(from, None),
            Message::NotLeader { leader: Some(leader), .. } => {
                if let Some(wish) = self.wish(turn.id) {
                    turn.send(leader, wish);
                }
            }
            _ => {}
        }
    }

    fn call(&mut self, client: NodeId, call: &Rc<ClientRequest>, turn: &mut ProcessTurn<'_>) {
        if self.open.len() + self.reads.len() >= WAITING_MAX {
            self.turn_away(client, call.op, turn);
        } else if call.reading == Some(ReadMode::Log) || call.reading.is_none() {
            self.propose(client, call, turn);
        } else {
            self.read(client, call, turn);
        }
    }

    /// Replies with a leader hint. A removed or departing replica hears from no leader, so it
    /// suggests a voter instead. Otherwise a client that knows only former members could never find
    /// the group.
    fn turn_away(&self, client: NodeId, op: u32, turn: &mut ProcessTurn<'_>) {
        let members = self.raft().members();
        // The newest voter is the most likely to still be a member.
        let others = || members.voters.iter().copied().filter(|node| *node != turn.id).max();
        let goes = !members.voters.contains(&turn.id) && !members.voters.is_empty();
        let leader = self.raft().leader().filter(|leader| *leader != turn.id);
        let leader = leader.or_else(|| others().filter(|_| goes));
        turn.send(client, Message::NotLeader { op, leader });
    }

    fn propose(&mut self, client: NodeId, call: &Rc<ClientRequest>, turn: &mut ProcessTurn<'_>) {
        let command = Rc::new(Command::new(call.session, call.op, call.acts.clone()));
        let proposed = turn.within(|inner| self.raft_mut().propose(alloc::vec![command], inner));
        match proposed {
            Ok(mark) => self.open.push(Open { mark, client, op: call.op }),
            Err(_) => self.turn_away(client, call.op, turn),
        }
    }

    fn read(&mut self, client: NodeId, call: &Rc<ClientRequest>, turn: &mut ProcessTurn<'_>) {
        let mut reading = call.reading.unwrap_or_default();
        let leads = self.raft().role() == Role::Leader;
        if reading.needs_leader() && !leads {
            self.turn_away(client, call.op, turn);
            return;
        }
        if self.config.reads_at_once {
            reading = ReadMode::Local;
        }
        let mut read = Read {
            number: 0,
            client,
            call: call.clone(),
            floor: Some(call.floor),
            since: turn.now,
        };
        match reading {
            ReadMode::Log | ReadMode::Index | ReadMode::Lease | ReadMode::Follower => {
                self.count += 1;
                read.number = self.count;
                read.floor = None;
                let (number, name) = (self.count, call.session);
                self.reads.push(read);
                let lease = reading == ReadMode::Lease;
                turn.within(|inner| self.raft_mut().read(number, name, lease, inner));
                return;
            }
            ReadMode::Within(span) => {
                let fresh = self.raft().fresh().is_some_and(|stamp| turn.now.since(stamp) <= span);
                if !fresh {
                    turn.note(Note::TooStale { op: call.op });
                    self.turn_away(client, call.op, turn);
                    return;
                }
                read.floor = Some(self.raft().commit());
            }
            ReadMode::Local => read.floor = Some(Index(0)),
            ReadMode::Session | ReadMode::Monotonic => {}
        }
        self.reads.push(read);
    }

    fn answer(&self, client: NodeId, op: u32, answer: Answer, turn: &mut ProcessTurn<'_>) {
        turn.send(client, Message::ClientReply { op, answer, index: self.applied() });
    }

    /// Runs after every input: applies committed entries, replies to clients, compacts the log and
    /// advances admin commands.
    fn settle(&mut self, turn: &mut ProcessTurn<'_>) {
        if self.log.restore() {
            let items: Vec<Item> = self.store().items().cloned().collect();
            let (index, digest) = (self.applied(), self.store().state_digest());
            turn.note(Note::Restored { index, items: items.into(), digest });
        }
        while let Some((mark, applied)) = self.log.apply() {
            if let Some(applied) = applied {
                self.applied_one(mark, &applied, turn);
            }
        }
        self.close(turn);
        while let Some((number, index)) = self.raft_mut().next_read() {
            self.read_at(number, index, turn);
        }
        self.answer_reads(turn);
        turn.within(|inner| self.log.compact_beyond(self.config.log_bytes, inner));
        if self.raft().role() == Role::Leader {
            self.carry_out(turn);
        } else {
            // Joining nodes will retry with the new leader.
            self.guests.clear();
            self.forget_done();
        }
        turn.within(|inner| self.raft_mut().release(inner));
    }

    fn applied_one(&mut self, mark: EntryId, applied: &Applied, turn: &mut ProcessTurn<'_>) {
        let again = !matches!(applied, Applied::Now(_));
        let (Applied::Now(answer) | Applied::Before(answer)) = applied else { return };
        let written = answer.iter().filter_map(|outcome| match outcome {
            Outcome::Written(item) => Some(item.clone()),
            _ => None,
        });
        let (items, digest) = (written.collect(), self.store().state_digest());
        turn.note(Note::Applied { index: mark.index, again, items, digest });
        if let Some(place) = self.open.iter().position(|open| open.mark == mark) {
            let open = self.open.swap_remove(place);
            self.answer(open.client, open.op, answer.clone(), turn);
        }
    }

    /// Redirects clients whose log index was passed without a reply, as when another leader
    /// overwrote the entry.
    fn close(&mut self, turn: &mut ProcessTurn<'_>) {
        let applied = self.applied();
        if self.open.iter().all(|open| open.mark.index > applied) {
            return;
        }
        let (gone, kept): (Vec<Open>, Vec<Open>) =
            self.open.iter().partition(|open| open.mark.index <= applied);
        self.open = kept;
        for open in gone {
            self.turn_away(open.client, open.op, turn);
        }
    }

    fn read_at(&mut self, number: u64, index: Result<Index, Refusal>, turn: &mut ProcessTurn<'_>) {
        let Some(place) = self.reads.iter().position(|read| read.number == number) else { return };
        match index {
            Ok(index) => self.reads[place].floor = Some(index),
            Err(_) => {
                let read = self.reads.swap_remove(place);
                self.turn_away(read.client, read.call.op, turn);
            }
        }
    }

    fn answer_reads(&mut self, turn: &mut ProcessTurn<'_>) {
        let (applied, now) = (self.applied(), turn.now);
        let is_ready = |read: &Read| read.floor.is_some_and(|floor| floor <= applied);
        let is_late = |read: &Read| now.since(read.since) > READ_TIMEOUT;
        if !self.reads.iter().any(|read| is_ready(read) || is_late(read)) {
            return;
        }
        let mut kept = Vec::new();
        for read in core::mem::take(&mut self.reads) {
            if is_ready(&read) {
                let look = |act: &Op| match act.verb {
                    Verb::Scan(count) => Rc::make_mut(self.log.state_mut()).scan(&act.key, count),
                    _ => self.store().look(&act.key),
                };
                let found = read.call.acts.iter().map(look).collect();
                self.answer(read.client, read.call.op, found, turn);
            } else if is_late(&read) {
                self.turn_away(read.client, read.call.op, turn);
            } else {
                kept.push(read);
            }
        }
        self.reads = kept;
    }
}

#[must_use]
pub fn session(node: NodeId, life: u64) -> ClientId {
    u64::from(node.0) << 32 | life & 0xffff_ffff
}
