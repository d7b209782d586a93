//! Linearizable reads without log entries: ReadIndex and leases (dissertation §6.4).
//!
//! The leader records its commit index and confirms its leadership with a later heartbeat round.
//! The read may be served once that index is applied. Followers request the index from the leader.

use super::bug::Bug;
use super::entry::Payload;
use super::entry_id::Index;
use super::message::{Body, Refusal};
use super::node::{Node, NodeTurn, Role};
use super::quorum::{self, Tally};
use alloc::collections::VecDeque;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Rng};

/// A read id and the index to apply before serving the read.
pub(super) type Answer = (u64, Result<Index, Refusal>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Asker {
    Own(u64),
    Node(NodeId, u64),
}

#[derive(Clone, Copy, Debug)]
struct Waiting {
    asker: Asker,
    /// The confirming heartbeat round; `None` until the leader has committed in its term.
    round: Option<u64>,
    index: Index,
    /// Used only by `Bug::ReusedRead`.
    name: u64,
}

#[derive(Clone, Debug)]
pub(super) struct PendingReads {
    waiting: VecDeque<Waiting>,
    /// Reads forwarded to the leader: message id and read id.
    asked: Vec<(u64, u64)>,
    pub answers: VecDeque<Answer>,
    /// Random high bits of message ids, so that replies from before a restart are ignored.
    life: u64,
    count: u64,
    named: Vec<(u64, NodeId)>,
}

impl PendingReads {
    pub(super) fn new(rng: &mut Rng) -> Self {
        Self {
            waiting: VecDeque::new(),
            asked: Vec::new(),
            answers: VecDeque::new(),
            life: rng.bits() << 32,
            count: 0,
            named: Vec::new(),
        }
    }

    pub(super) fn waits(&self) -> usize {
        self.waiting.len() + self.asked.len()
    }

    pub(super) fn forget_asked(&mut self) {
        for (_, own) in self.asked.drain(..) {
            self.answers.push_back((own, Err(Refusal::NotLeader(None))));
        }
    }

    pub(super) fn forget_waiting(&mut self) {
        self.named.clear();
        for waiting in self.waiting.drain(..) {
            if let Asker::Own(own) = waiting.asker {
                self.answers.push_back((own, Err(Refusal::NotLeader(None))));
            }
        }
    }
}

impl<P: Payload> Node<P> {
    /// Requests a read index. `next_read` returns the result under `read_id`.
    pub fn read(&mut self, own: u64, name: u64, lease: bool, turn: &mut NodeTurn<'_, P>) {
        if self.role == Role::Leader {
            let holds = self.lease_until().is_some_and(|until| turn.now < until);
            if lease && holds && self.has_committed_own() {
                self.reading.answers.push_back((own, Ok(self.commit)));
            } else {
                self.enqueue(Asker::Own(own), name, turn);
            }
        } else if let Some(leader) = self.leader {
            self.reading.count += 1;
            let id = self.reading.life | self.reading.count;
            if self.reading.asked.len() >= ASKED_MAX {
                let (_, oldest) = self.reading.asked.remove(0);
                self.reading.answers.push_back((oldest, Err(Refusal::Full)));
            }
            self.reading.asked.push((id, own));
            self.say(leader, Body::ReadIndex { id }, turn);
        } else {
            self.reading.answers.push_back((own, Err(Refusal::NotLeader(None))));
        }
    }

    pub(super) fn on_read_index(&mut self, from: NodeId, id: u64, turn: &mut NodeTurn<'_, P>) {
        if self.role == Role::Leader {
            self.enqueue(Asker::Node(from, id), id, turn);
        } else {
            self.say(from, Body::ReadIndexReply { id, index: None }, turn);
        }
    }

    pub(super) fn on_read_index_reply(&mut self, id: u64, index: Option<Index>) {
        let Some(place) = self.reading.asked.iter().position(|(asked, _)| *asked == id) else {
            return;
        };
        let (_, own) = self.reading.asked.swap_remove(place);
        let answer = index.ok_or(Refusal::NotLeader(None));
        self.reading.answers.push_back((own, answer));
    }

    /// Until this holds, the leader's commit index may trail its predecessor's.
    pub(super) fn has_committed_own(&self) -> bool {
        self.commit >= self.leading.start || self.makes(Bug::EarlyRead)
    }

    fn enqueue(&mut self, asker: Asker, name: u64, turn: &mut NodeTurn<'_, P>) {
        let mut waiting = Waiting { asker, round: None, index: self.commit, name };
        if !self.has_committed_own() {
            self.reading.waiting.push_back(waiting);
            return;
        }
        if self.makes(Bug::ReusedRead) {
            waiting.round = Some(u64::MAX);
            self.reading.waiting.push_back(waiting);
            self.say_beat(name.max(1), turn);
            self.confirm_by_name(self.id, name.max(1), turn);
            return;
        }
        self.give_round(&mut waiting, turn);
        self.reading.waiting.push_back(waiting);
        self.confirm(turn);
    }

    /// Only a round started after a read arrived can confirm it. Reads share the next round if too
    /// many are in flight.
    fn give_round(&mut self, waiting: &mut Waiting, turn: &mut NodeTurn<'_, P>) {
        waiting.round = Some(self.leading.round + 1);
        if self.leading.rounds.len() < ROUNDS_AT_ONCE {
            self.beat(turn);
        }
    }

    /// Starts the reads that arrived before the first commit of the term.
    pub(super) fn release_early_reads(&mut self, turn: &mut NodeTurn<'_, P>) {
        if !self.has_committed_own() || self.reading.waiting.iter().all(|w| w.round.is_some()) {
            return;
        }
        for waiting in core::mem::take(&mut self.reading.waiting) {
            match waiting.round {
                Some(_) => self.reading.waiting.push_back(waiting),
                None => self.enqueue(waiting.asker, waiting.name, turn),
            }
        }
    }

    /// Renews the lease and completes reads for the rounds that a quorum has acknowledged.
    pub(super) fn confirm(&mut self, turn: &mut NodeTurn<'_, P>) {
        if self.leading.rounds.is_empty() && self.reading.waiting.is_empty() {
            return;
        }
        let members = self.members();
        let leading = &self.leading;
        let answered = |node: NodeId| {
            if node == self.id {
                return leading.round;
            }
            let known = leading.progress.iter().find(|(id, _)| *id == node);
            known
                .filter(|(node, progress)| self.relies_on(*node, progress))
                .map_or(0, |(_, progress)| progress.round)
        };
        let confirmed = quorum::joint_reached(&members.voters, &members.outgoing, answered).0;
        while let Some((_, left)) = self.leading.rounds.front().filter(|(r, _)| *r <= confirmed) {
            let until = self.config.lease.map(|lease| *left + lease);
            self.leading.lease_until = self.leading.lease_until.max(until);
            self.leading.led_at = self.leading.led_at.max(Some(*left));
            self.leading.rounds.pop_front();
        }
        let is_confirmed = |waiting: &Waiting| waiting.round.is_some_and(|r| r <= confirmed);
        if self.reading.waiting.iter().any(is_confirmed) {
            let mut kept = VecDeque::new();
            for waiting in core::mem::take(&mut self.reading.waiting) {
                match is_confirmed(&waiting) {
                    true => self.answer(waiting, turn),
                    false => kept.push_back(waiting),
                }
            }
            self.reading.waiting = kept;
        }
        let newest = self.leading.round;
        let wants = |waiting: &Waiting| waiting.round.is_some_and(|r| r > newest && r != u64::MAX);
        let wants_round = self.reading.waiting.iter().any(wants);
        if wants_round && self.leading.rounds.is_empty() {
            self.beat(turn);
        }
    }

    fn answer(&mut self, waiting: Waiting, turn: &mut NodeTurn<'_, P>) {
        match waiting.asker {
            Asker::Own(own) => self.reading.answers.push_back((own, Ok(waiting.index))),
            Asker::Node(node, id) => {
                let index = Some(waiting.index);
                self.say(node, Body::ReadIndexReply { id, index }, turn);
            }
        }
    }

    /// Implements `Bug::ReusedRead`: any past acknowledgement of a token counts for every read with
    /// that token.
    #[cold]
    pub(super) fn confirm_by_name(&mut self, from: NodeId, name: u64, turn: &mut NodeTurn<'_, P>) {
        let named = &mut self.reading.named;
        if !named.contains(&(name, from)) {
            named.push((name, from));
        }
        let named = core::mem::take(&mut self.reading.named);
        let (done, kept): (Vec<Waiting>, Vec<Waiting>) =
            self.reading.waiting.iter().copied().partition(|waiting| {
                let answered =
                    |node| Some(node == self.id || named.contains(&(waiting.name.max(1), node)));
                waiting.round.is_some() && self.tally(answered) == Tally::Won
            });
        self.reading.named = named;
        self.reading.waiting = kept.into();
        for waiting in done {
            self.answer(waiting, turn);
        }
    }
}

const ASKED_MAX: usize = 1_024;

const ROUNDS_AT_ONCE: usize = 4;
