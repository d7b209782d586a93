//! Client-side routing: one request at a time, sent to the last known leader.
//!
//! Retries reuse the sequence number, so the store can deduplicate them. Reads that need no leader
//! go to a random replica.

use super::kv::{Answer, ClientId};
use super::machine::{Process, ProcessTurn};
use super::message::{ClientRequest, Message, Note, Outcome, Request, Timer, Verb};
use super::read_mode::ReadMode;
use super::replica::session;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Rng, Span};
use shardlab_raft::Index;
use shardlab_runtime::client::workload::Workload;
use shardlab_runtime::client::{self, Alarm, Belief, Heard, Op, Operation, Reach, Wish};
use shardlab_storage::{Key, Value};

pub type ClientConfig = client::Config<Start>;

#[derive(Clone, Debug)]
pub struct Start {
    pub replicas: Rc<[NodeId]>,
    /// Default for reads that specify no mode.
    pub reading: ReadMode,
}

#[derive(Clone, Debug)]
pub struct ByLeader {
    config: Rc<ClientConfig>,
    session: ClientId,
    target: Option<NodeId>,
    /// Lower bound for read-your-writes; `last_seen_index` is the bound for monotonic reads.
    wrote: Index,
    saw: Index,
    belief: Belief,
}

#[derive(Clone, Debug)]
pub struct Call {
    request: Rc<ClientRequest>,
    hops: u32,
}

const HOPS_MAX: u32 = 3;
const PAUSE: Span = Span::millis(20);
impl ByLeader {
    /// The presumed leader.
    #[must_use]
    pub fn target(&self) -> Option<NodeId> {
        self.target
    }

    fn next_replica(&self) -> Option<NodeId> {
        let replicas = &self.config.store.replicas;
        let at = replicas.iter().position(|replica| Some(*replica) == self.target);
        replicas.get(at.map_or(0, |at| (at + 1) % replicas.len())).copied()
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

impl Reach for ByLeader {
    type Process = Process;
    type Note = Note;
    type Config = Start;
    type Ops = Rc<[Op]>;
    type Answer = Answer;
    type Way = ReadMode;
    type Call = Call;

    const OPEN_MAX: usize = 1;
    const LINE_MAX: usize = 256;
    const AGAIN: Option<Timer> = Some(Timer::Again);
    const NOTES_FIRST: bool = true;

    fn boot(config: &Rc<ClientConfig>, turn: &mut ProcessTurn<'_>) -> (Self, u32) {
        let session = session(turn.id, turn.rng.bits());
        let (target, belief) = (None, Belief::default());
        let (wrote, saw) = (Index(0), Index(0));
        (Self { config: config.clone(), session, target, wrote, saw, belief }, 0)
    }

    fn alarm(timer: Timer) -> Option<Alarm> {
        match timer {
            Timer::Next => Some(Alarm::Next),
            Timer::Timeout(op) => Some(Alarm::Timeout(op)),
            Timer::Hello | Timer::Again | Timer::Raft(_) => None,
        }
    }

    fn wish(request: Request) -> Wish<Self> {
        match request {
            Request::Get(key) => Wish::Do([Op::get(key)].into(), None),
            Request::Put(key, Value::Gone) => {
                let delete = Op { verb: Verb::Delete, key, value: None, expected: None };
                Wish::Do([delete].into(), None)
            }
            Request::Put(key, value) => Wish::Do([Op::put(key, value)].into(), None),
            Request::Call(ops, reading) => Wish::Do(ops, reading),
            Request::Work(work) => Wish::Work(work),
            Request::Leave | Request::Order(_) | Request::Campaign | Request::Compact => {
                Wish::Other
            }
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

    fn begin(
        &mut self,
        op: u32,
        ops: &Rc<[Op]>,
        way: Option<ReadMode>,
        _: &mut ProcessTurn<'_>,
    ) -> Call {
        let reads = ops.iter().all(|op| op.verb.reads());
        let reading = reads.then(|| way.unwrap_or(self.config.store.reading));
        let floor = match reading {
            Some(ReadMode::Session) => self.wrote,
            Some(ReadMode::Monotonic) => self.saw.max(self.wrote),
            _ => Index(0),
        };
        // Clearing the target makes `send` pick a random replica.
        if reading.is_some_and(|reading| !reading.needs_leader()) {
            self.target = None;
        }
        let (session, acts) = (self.session, ops.clone());
        let request = Rc::new(ClientRequest { op, session, acts, reading, floor });
        Call { request, hops: 0 }
    }

    fn send(&mut self, _: u32, operation: &mut Operation<Self>, turn: &mut ProcessTurn<'_>) {
        let replicas = &self.config.store.replicas;
        if replicas.is_empty() {
            return;
        }
        let to = *self
            .target
            .get_or_insert_with(|| replicas[turn.rng.below(replicas.len() as u64) as usize]);
        turn.send(to, Message::ClientRequest(operation.call.request.clone()));
    }

    fn hear(
        &mut self,
        _: NodeId,
        message: Message,
        open: &mut BTreeMap<u32, Operation<Self>>,
        _: &mut ProcessTurn<'_>,
    ) -> Option<(u32, Heard<Answer>)> {
        match message {
            Message::ClientReply { op, answer, index } => {
                open.get(&op)?;
                self.saw = self.saw.max(index);
                Some((op, Heard::Ended(answer)))
            }
            Message::NotLeader { op, leader } => {
                let call = &mut open.get_mut(&op)?.call;
                call.hops += 1;
                let known = leader.filter(|leader| Some(*leader) != self.target);
                self.target = known.or_else(|| self.next_replica());
                let at_once = known.is_some() && !call.hops.is_multiple_of(HOPS_MAX);
                Some((op, Heard::Elsewhere((!at_once).then_some(PAUSE))))
            }
            Message::Raft(_)
            | Message::ClientRequest(_)
            | Message::Admit { .. }
            | Message::Release => None,
        }
    }

    fn retry(&mut self, _: &mut Operation<Self>, _: &mut ProcessTurn<'_>) {
        self.target = self.next_replica();
    }

    fn learn(&mut self, op: &Op, outcome: &Outcome) {
        if let Outcome::Written(item) = outcome {
            self.wrote = self.wrote.max(Index(item.version.0));
        }
        self.belief.learn(op, outcome);
    }
}
