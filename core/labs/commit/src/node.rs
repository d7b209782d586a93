//! The state machine shared by participants, coordinators and the timestamp oracle. Each protocol's
//! module adds its handlers.

use super::books::{Books, Kept, Line};
use super::bugs::Bug;
use super::machine::{Process, Write};
use super::message::{End, Message, Note, Purpose, Request, Timer, Transfer, Txn, What, Work};
use super::open::{Open, Part, Phase};
use super::sequencer::Ordered;
use super::setting::Setting;
use super::snapshot::PendingRead;
use super::spec::Protocol;
use super::waiting::{Locking, Waiter};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::{Input, Turn};
use shardlab_base::{NodeId, Span, Time};

#[derive(Clone, Debug)]
pub struct Node {
    pub(super) setting: Rc<Setting>,
    pub(super) books: Books,
    /// Transfers that this node coordinates.
    pub(super) open: BTreeMap<Txn, Open>,
    /// Boot time on a clock that is monotonic across crashes. In a Raft group, the term minus one.
    life: Time,
    /// Highest timestamp issued or seen in a vote.
    pub(super) stamp: u64,
    /// Reads blocked on locks, by auditor.
    pub(super) reads: BTreeMap<u32, PendingRead>,
    pub(super) waiters: Vec<Waiter>,
    /// Calvin: transfers received out of order, by their predecessor's sequence number.
    pub(super) ahead: BTreeMap<u64, Rc<Ordered>>,
    /// Calvin: whether each debited shard has sufficient funds.
    pub(super) covered: BTreeMap<Txn, BTreeMap<NodeId, bool>>,
    /// Records collected since `begin_batch`.
    batch: Option<Vec<Kept>>,
    /// Parallel commits: prepare timestamps collected from other participants while in doubt.
    pub(super) recalled: BTreeMap<Txn, BTreeMap<NodeId, u64>>,
    /// Messages and forced writes since the last trace event.
    spent: (u32, u32),
}

pub(super) type Out<'t, 'a> = &'t mut Turn<'a, Process>;

/// Timestamps that the oracle reserves per log write.
const STAMPS: u64 = 1_000;
const SOON: Span = Span::millis(1);

impl Node {
    pub(super) fn new(setting: &Rc<Setting>, held: &Books, life: Time) -> Self {
        let mut books = held.clone();
        if setting.bugs.contains(&Bug::Amnesia) {
            books.commits.clear();
            books.sagas.clear();
            books.ordered.clear();
        }
        Self {
            setting: setting.clone(),
            stamp: books.stamps,
            books,
            open: BTreeMap::new(),
            life,
            reads: BTreeMap::new(),
            waiters: Vec::new(),
            ahead: BTreeMap::new(),
            covered: BTreeMap::new(),
            batch: None,
            recalled: BTreeMap::new(),
            spent: (0, 0),
        }
    }

    /// Resumes the unfinished transfers in the durable state.
    pub(super) fn recover(&mut self, turn: Out<'_, '_>) {
        let books = &self.books;
        for txn in books.promises.keys() {
            turn.arm(Timer::Doubt(*txn), SOON);
        }
        for txn in books.commits.keys().chain(books.sagas.keys()).chain(books.ordered.keys()) {
            turn.arm(Timer::Waited(*txn), SOON);
        }
        self.reopen_sagas();
        for ordered in self.books.ordered.clone().values() {
            self.open_ordered(ordered);
        }
        if self.setting.protocol.has_shares() {
            self.reconcile_later(turn);
            self.note_tally(turn);
        }
    }

    pub(super) fn step(&mut self, input: Input<Process>, turn: Out<'_, '_>) {
        match input {
            Input::Message { from, message } => self.hear(from, message, turn),
            Input::Timer(timer) => self.ring(timer, turn),
            Input::Request { request: Request::Resolve(commit), .. } => self.resolve(commit, turn),
            Input::Request { .. } => {}
            Input::WriteFailed(_) => turn.halt(),
        }
        self.serve_reads(turn);
    }

    #[must_use]
    pub fn books(&self) -> &Books {
        &self.books
    }

    pub fn open(&self) -> impl Iterator<Item = &Open> {
        self.open.values()
    }

    pub(super) fn has(&self, bug: Bug) -> bool {
        self.setting.bugs.contains(&bug)
    }

    pub(super) fn send(&mut self, to: NodeId, message: Message, turn: Out<'_, '_>) {
        self.spent.0 += u32::from(to != turn.id && message.is_of_protocol());
        turn.send(to, message);
    }

    pub(super) fn answer(&mut self, client: NodeId, txn: Txn, end: End, turn: Out<'_, '_>) {
        self.send(client, Message::Answer(txn, end, self.life), turn);
    }

    /// Logs a record and counts it as a forced write. Later effects of this step wait until it is
    /// durable.
    pub(super) fn force(&mut self, kept: Kept, turn: Out<'_, '_>) {
        self.spent.1 += 1;
        self.jot(kept, turn);
    }

    /// Logs a record without counting it toward protocol cost. Later effects of this step still
    /// wait for it.
    pub(super) fn jot(&mut self, kept: Kept, turn: Out<'_, '_>) {
        if let Some(batch) = &mut self.batch {
            self.books.write(&kept);
            return batch.push(kept);
        }
        let line = Line(self.books.lines, kept);
        self.books.read(&line);
        turn.save(Write::Line(line));
    }

    /// Starts collecting records into one write. A second write in one step could be overtaken by a
    /// later step's write.
    pub(super) fn begin_batch(&mut self) {
        self.batch = Some(Vec::new());
    }

    pub(super) fn end_batch(&mut self, turn: Out<'_, '_>) {
        if let Some(all) = self.batch.take().filter(|all| !all.is_empty()) {
            turn.save(Write::Line(Line(self.books.lines, Kept::All(all.into()))));
            self.books.lines += 1;
        }
    }

    pub(super) fn note(&mut self, txn: Txn, what: What, turn: Out<'_, '_>) {
        let (sent, forced) = core::mem::take(&mut self.spent);
        turn.note(Note { txn, what, sent, forced });
    }

    /// Returns one branch per shard, in leg order. `decider` defaults to the first shard.
    pub(super) fn parts(
        &self,
        transfer: &Transfer,
        decider: Option<NodeId>,
        start: u64,
    ) -> Vec<Part> {
        let shards = self.setting.shards_of(&transfer.legs);
        let Some(decider) = decider.or_else(|| shards.first().copied()) else { return Vec::new() };
        let all: Rc<[NodeId]> = shards.as_slice().into();
        let part = |shard: &NodeId| {
            let own = transfer.legs.iter().filter(|leg| self.setting.shard_of(leg) == *shard);
            let legs = own.copied().collect();
            (
                *shard,
                Rc::new(Work { txn: transfer.txn, legs, decider, shards: all.clone(), start }),
                false,
            )
        };
        shards.iter().map(part).collect()
    }

    /// Prepares all participants, or only the next one under ordered locking and for migrations.
    pub(super) fn ask_all(&mut self, txn: Txn, turn: Out<'_, '_>) {
        let Some(open) = self.open.get_mut(&txn) else { return };
        open.phase = Phase::Voting;
        let mut parts = open.parts.clone();
        if txn.is_move() {
            parts.retain(|part| !part.2);
            parts.truncate(1);
        } else if self.setting.locking == Locking::InOrder {
            let next = parts.iter().filter(|part| !part.2).map(|part| part.0).min();
            parts.retain(|part| Some(part.0) == next);
        }
        for (shard, work, _) in parts {
            self.send(shard, Message::Prepare(work), turn);
        }
        turn.arm(Timer::Waited(txn), self.setting.timeout);
    }

    fn hear_vote(&mut self, from: NodeId, txn: Txn, (end, stamp): (End, u64), turn: Out<'_, '_>) {
        self.stamp = self.stamp.max(stamp);
        if self.setting.protocol == Protocol::Parallel {
            self.vote_parallel(from, txn, (end, stamp), turn);
        } else if self.vote(from, txn, end, turn) {
            self.stamp_commit(txn, turn);
        }
    }

    /// Returns true once all participants have voted yes. A no vote aborts the transfer.
    pub(super) fn vote(&mut self, from: NodeId, txn: Txn, end: End, turn: Out<'_, '_>) -> bool {
        let Some(open) = self.open.get_mut(&txn).filter(|open| open.phase == Phase::Voting) else {
            return false;
        };
        if end != End::Committed {
            self.give_up(txn, end, turn);
            return false;
        }
        let is_new = open.parts.iter().any(|part| part.0 == from && !part.2);
        for part in &mut open.parts {
            part.2 |= part.0 == from;
        }
        let is_last = open.parts.iter().all(|part| part.2);
        let in_turn = self.setting.locking == Locking::InOrder || txn.is_move();
        if is_new && !is_last && in_turn {
            self.ask_all(txn, turn);
        }
        is_last
    }

    /// Aborts a transfer if it is still active.
    pub(super) fn give_up(&mut self, txn: Txn, why: End, turn: Out<'_, '_>) {
        let Some(open) = self.open.remove(&txn) else { return };
        turn.disarm(Timer::Waited(txn));
        for (shard, ..) in open.parts {
            self.send(shard, Message::Decide(txn, false, 0), turn);
        }
        self.answer(open.from, txn, why, turn);
        self.note(txn, What::Decided(false), turn);
    }

    fn give_stamp(&mut self, to: NodeId, txn: Txn, purpose: Purpose, turn: Out<'_, '_>) {
        self.stamp += 1;
        if self.stamp > self.books.stamps {
            self.jot(Kept::Stamps(self.stamp + STAMPS), turn);
        } else {
            // The reservation covering this timestamp may not be durable yet.
            turn.fence();
        }
        turn.send(to, Message::Stamped(txn, self.stamp, purpose));
    }

    /// Handles a client request. One addressed to an earlier incarnation must not start afresh: it
    /// may already have run, and its votes and decisions may still be in flight.
    fn pay(&mut self, from: NodeId, transfer: Rc<Transfer>, life: Time, turn: Out<'_, '_>) {
        // A deposed leader ignores requests addressed to a successor.
        if life > self.life || !self.books.begin(transfer.txn) {
            return;
        }
        match self.setting.protocol {
            // Votes are durable and final, so collecting them again is safe.
            Protocol::Parallel => self.begin(from, transfer, turn),
            Protocol::Percolator => self.begin_stamped(from, transfer, life == self.life, turn),
            // A transfer that took effect would be in the log, and was deduplicated above.
            _ if life != self.life => self.answer(from, transfer.txn, End::Fallen, turn),
            Protocol::TwoPhase => self.begin(from, transfer, turn),
            Protocol::Saga | Protocol::Queued => self.begin_saga(from, transfer, turn),
            Protocol::Calvin => self.sequence(from, transfer, turn),
            Protocol::Escrow | Protocol::Counters => self.sell(from, &transfer, turn),
        }
    }

    pub(super) fn hear(&mut self, from: NodeId, message: Message, turn: Out<'_, '_>) {
        match message {
            Message::Pay(transfer, life) => self.pay(from, transfer, life, turn),
            Message::Vote(txn, end) => self.hear_vote(from, txn, (end, 0), turn),
            Message::VoteAt(txn, end, stamp) => self.hear_vote(from, txn, (end, stamp), turn),
            Message::Leaves(txn, balance, stamp) => self.leaves(from, txn, (balance, stamp), turn),
            Message::Done(txn, ok) => match self.setting.protocol {
                Protocol::Percolator => self.primary_done(from, txn, ok, turn),
                Protocol::Calvin => self.ran(from, txn, ok, turn),
                _ => self.confirmed(from, txn, turn),
            },
            Message::Doubt(txn) => match self.setting.protocol {
                Protocol::Percolator => self.primary_asked(from, txn, turn),
                _ => self.asked(from, txn, turn),
            },
            Message::Prepare(work) => self.prepare(from, &work, turn),
            Message::Decide(txn, commit, stamp) => self.decide(from, txn, (commit, stamp), turn),
            Message::Step(work) => self.do_step(from, &work, turn),
            Message::Undo(work) => self.undo_step(from, &work, turn),
            Message::Stepped(step, end) => self.stepped(step, end, turn),
            Message::Undone(step) => self.undone(step, turn),
            Message::Recall(txn) => self.recall(from, txn, turn),
            Message::Stamp(txn, _) if self.setting.protocol == Protocol::Calvin => {
                self.give_cut(from, txn, turn);
            }
            Message::Stamp(txn, purpose) => self.give_stamp(from, txn, purpose, turn),
            Message::Stamped(txn, stamp, purpose) => {
                // The oracle emits no events, so its reply is counted here.
                self.spent.0 += 1;
                self.stamped(txn, stamp, purpose, turn);
            }
            Message::Read(query) => self.read(from, *query, turn),
            Message::Run(ordered) => self.enqueue(ordered, turn),
            Message::Covered(txn, has) => self.hear_read(from, txn, has, turn),
            Message::Reread(txn) => self.reread(from, txn, turn),
            Message::Counters(counters) => self.reconcile(from, *counters, turn),
            Message::Answer(..) | Message::Sum(_) | Message::TooOld(_) | Message::Cut(..) => {}
            Message::Raft(_) | Message::Leader(_) | Message::Elsewhere(..) => {}
        }
    }

    fn ring(&mut self, timer: Timer, turn: Out<'_, '_>) {
        match timer {
            Timer::Doubt(txn) => self.doubt(txn, turn),
            Timer::Waited(txn) => self.time_out(txn, turn),
            Timer::Wake => self.wake(turn),
            Timer::Reconcile => self.gossip(turn),
            Timer::Next(_) | Timer::Again(_) | Timer::Silent(_) | Timer::Audit(_) => {}
            Timer::Raft(_) => {}
        }
    }

    fn time_out(&mut self, txn: Txn, turn: Out<'_, '_>) {
        if let Some(Phase::Waiting(stamp)) = self.open.get(&txn).map(|open| open.phase) {
            return self.wait_out(txn, stamp, turn);
        }
        match self.setting.protocol {
            Protocol::TwoPhase => self.waited(txn, turn),
            Protocol::Percolator => self.waited_stamped(txn, turn),
            Protocol::Parallel => self.waited_parallel(txn, turn),
            Protocol::Saga | Protocol::Queued => self.waited_saga(txn, turn),
            Protocol::Calvin => self.send_ordered(txn, turn),
            Protocol::Escrow | Protocol::Counters => {}
        }
    }
}
