//! A node: it keeps accounts, coordinates transfers, and gives out timestamps, whatever it is asked for.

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

/// A node.
#[derive(Clone, Debug)]
pub struct Node {
    pub(super) setting: Rc<Setting>,
    pub(super) books: Books,
    pub(super) open: BTreeMap<Txn, Open>,
    /// When it started, by its clock, which no crash sets back. In a group: the number of earlier terms.
    life: Time,
    /// The last timestamp that it has given out, or seen in a vote.
    pub(super) stamp: u64,
    /// The read of each auditor that waits for locks.
    pub(super) reads: BTreeMap<u32, PendingRead>,
    /// Parts that wait for locks.
    pub(super) waiters: Vec<Waiter>,
    /// Ordered transfers that came too early, by the place of the one before.
    pub(super) ahead: BTreeMap<u64, Rc<Ordered>>,
    /// Of ordered transfers: whether shards have the money.
    pub(super) covered: BTreeMap<Txn, BTreeMap<NodeId, bool>>,
    /// Records that are collected for one write.
    batch: Option<Vec<Kept>>,
    /// Of transfers that it is in doubt about: the other shards that have promised their parts, and by which timestamps.
    pub(super) recalled: BTreeMap<Txn, BTreeMap<NodeId, u64>>,
    /// What it has spent since its last note: messages, and writes that something waited for.
    spent: (u32, u32),
}

pub(super) type Out<'t, 'a> = &'t mut Turn<'a, Process>;

/// So many timestamps are reserved by one write.
const STAMPS: u64 = 1_000;
/// Whoever starts anew goes on with what it finds after so long.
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

    /// Goes on with what its books have open.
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

    /// What it remembers.
    #[must_use]
    pub fn books(&self) -> &Books {
        &self.books
    }

    /// The transfers that it coordinates.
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

    /// Tells a client how its transfer ended.
    pub(super) fn answer(&mut self, client: NodeId, txn: Txn, end: End, turn: Out<'_, '_>) {
        self.send(client, Message::Answer(txn, end, self.life), turn);
    }

    /// Writes a record; what is said later in this turn waits for it.
    pub(super) fn force(&mut self, kept: Kept, turn: Out<'_, '_>) {
        self.spent.1 += 1;
        self.jot(kept, turn);
    }

    /// Writes a record for which nothing waits.
    pub(super) fn jot(&mut self, kept: Kept, turn: Out<'_, '_>) {
        if let Some(batch) = &mut self.batch {
            self.books.write(&kept);
            return batch.push(kept);
        }
        let line = Line(self.books.lines, kept);
        self.books.read(&line);
        turn.save(Write::Line(line));
    }

    /// Collects records for one write. A second write in a turn could be overtaken by that of a later turn.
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

    /// Divides a transfer among shards, in the order of its accounts.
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

    /// Asks all shards of a transfer for their votes, or the next one if locks are taken in order or an account moves.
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

    /// A vote; true if it was the last one that was missing.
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

    /// Ends a transfer that is not decided: it is aborted.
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
            // The record that allows it may still be on its way.
            turn.fence();
        }
        turn.send(to, Message::Stamped(txn, self.stamp, purpose));
    }

    /// A client wants money moved. What was meant for this node before it fell may have begun then, and is not begun again:
    /// old votes and decisions are still about.
    fn pay(&mut self, from: NodeId, transfer: Rc<Transfer>, life: Time, turn: Out<'_, '_>) {
        // A leader that was deposed knows nothing of what is meant for a later one.
        if life > self.life || !self.books.begin(transfer.txn) {
            return;
        }
        match self.setting.protocol {
            // Here each vote is on a disk and holds for good, whoever asks for it.
            Protocol::Parallel => self.begin(from, transfer, turn),
            Protocol::Percolator => self.begin_stamped(from, transfer, life == self.life, turn),
            // All that has begun for good would be in the log.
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
                // An oracle notes nothing, so its message counts here.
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
