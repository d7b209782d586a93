//! State of queued and running statements, including the shard requests of the current round.

use super::cost::Cost;
use super::message::{Asked, Hedged, Place, Told};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Span, Time};
use shardlab_sql::gateway::{Gateway, Job};
use shardlab_sql::parse::ast::Busy;
use shardlab_sql::parse::statement::{Control, Statement};
use shardlab_sql::shard::{Answer, Request as Wanted};
use shardlab_sql::spread::Note as Plan;

#[derive(Clone, Debug)]
pub(super) struct Wish {
    pub number: u64,
    /// ID of the first statement in the same client request.
    pub batch: u64,
    pub person: Rc<str>,
    pub text: Rc<str>,
    pub statement: Rc<Statement>,
    pub since: Time,
    pub session: u32,
    /// Set on start: `None` outside a transaction, `Some(true)` in a single-statement one,
    /// `Some(false)` in a block.
    pub within: Option<bool>,
    /// The client sent the statement inside a transaction block, so it must never run in autocommit mode.
    pub in_block: bool,
    /// The statement will not run. It stays queued to fail its transaction after the session's earlier statements.
    pub is_cancelled: bool,
}

impl Wish {
    /// Whether the statement may modify state, and so must run alone.
    pub(super) fn is_change(&self) -> bool {
        !matches!(*self.statement, Statement::Query(_) | Statement::Explain(..))
    }

    /// Whether this is transaction control, including savepoints.
    pub(super) fn is_control(&self) -> bool {
        matches!(*self.statement, Statement::Control(_))
    }

    /// Whether this is PREPARE TRANSACTION, COMMIT PREPARED or ROLLBACK PREPARED.
    pub(super) fn is_two_phase(&self) -> bool {
        matches!(*self.statement, Statement::Control(Control::Prepare(_) | Control::Finish(..)))
    }

    pub(super) fn locks(&self) -> bool {
        match &*self.statement {
            Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_) => true,
            Statement::Query(query) => !query.locks.is_empty(),
            _ => false,
        }
    }

    /// Whether the query uses NOWAIT or SKIP LOCKED.
    pub(super) fn is_hasty(&self) -> bool {
        let Statement::Query(query) = &*self.statement else { return false };
        query.locks.iter().any(|lock| lock.busy != Busy::Wait)
    }
}

/// One shard request of the current round.
#[derive(Clone, Debug)]
pub(super) struct Slot {
    pub shard: u32,
    pub stage: Option<u32>,
    pub wanted: Rc<Wanted>,
    first: u32,
    asks: u32,
    /// One bit per replica that has acknowledged the write.
    confirmed: u32,
    /// An error from any replica fails the write: that replica may have lost the transaction's
    /// earlier writes.
    refused: Option<Rc<Answer>>,
    /// The response, rows scanned and latency.
    pub answer: Option<(Rc<Answer>, u64, Span)>,
}

impl Slot {
    pub(super) fn is_answered(&self) -> bool {
        self.answer.is_some()
    }

    /// Rows and bytes transferred, rows scanned, and latency (`waited` if unanswered).
    pub(super) fn moved(&self, waited: Span) -> (u64, u64, u64, Span) {
        let asks = u64::from(self.asks);
        let (rows, bytes) = (asks * self.wanted.rows(), asks * self.wanted.bytes());
        match &self.answer {
            Some((answer, work, took)) => {
                (rows + answer.rows(), bytes + answer.bytes(), *work, *took)
            }
            None => (rows, bytes, 0, waited),
        }
    }

    pub(super) fn rows(&self) -> u64 {
        self.answer.as_ref().map_or(0, |(answer, ..)| answer.rows())
    }
}

fn changes(wanted: &Wanted) -> bool {
    match wanted {
        Wanted::Define(_) | Wanted::Forget(_) | Wanted::Change(..) => true,
        Wanted::Prepare(..) | Wanted::Commit(..) => true,
        Wanted::Within(_, request) => changes(request),
        Wanted::Run(..) | Wanted::Find(..) => false,
    }
}

#[derive(Clone, Debug)]
pub(super) struct Way {
    pub wish: Wish,
    pub job: Job,
    pub plan: Option<Rc<Plan>>,
    /// Engine state to restore if a non-transactional write times out.
    pub before: Option<Box<Gateway>>,
    pub slots: Vec<Slot>,
    round: u32,
    began: Time,
    /// Set if the current round writes.
    pub change: Option<u64>,
    /// The statement can no longer be rolled back and must run to completion.
    pub is_bound: bool,
    /// The statement is waiting for a lock.
    pub waits: bool,
    /// The gateway's `event_seq` when the statement started.
    pub begun: u64,
    /// The gateway's `event_seq` at the last attempt to acquire the lock.
    pub tried: u64,
    pub is_told: bool,
    pub cost: Cost,
    pub hedged: Hedged,
    /// Nodes that timed out. Later rounds skip their shards.
    pub missing: Vec<u32>,
}

/// The effect of one response on the current round.
#[derive(Debug, Default)]
pub(super) struct Taken {
    /// Set only for reads.
    pub took: Option<Span>,
    pub is_last: bool,
    /// Nodes still working on the same hedged read.
    pub others: Vec<u32>,
}

impl Way {
    pub(super) fn new(
        wish: Wish,
        job: Job,
        before: Option<Box<Gateway>>,
        (shards, replicas): (usize, u32),
    ) -> Self {
        let plan = job.plan().map(|plan| Rc::new(plan.clone()));
        Self {
            wish,
            job,
            plan,
            before,
            slots: Vec::new(),
            round: 0,
            began: Time::ZERO,
            change: None,
            is_bound: false,
            waits: false,
            begun: 0,
            tried: 0,
            is_told: false,
            cost: Cost { all: shards as u32, ..Cost::default() },
            hedged: Hedged { replicas, ..Hedged::default() },
            missing: Vec::new(),
        }
    }

    pub(super) fn ask(&mut self, requests: Vec<(usize, Wanted)>, now: Time) {
        let (stages, replicas) = (self.job.stages(), self.hedged.replicas);
        let slot = |(at, (shard, wanted)): (usize, (usize, Wanted))| {
            let is_missing = self.missing.iter().any(|node| node % self.cost.all == shard as u32);
            let nothing = || (Rc::new(Answer::Rows(Vec::new())), 0, Span::ZERO);
            Slot {
                shard: shard as u32,
                stage: stages.get(at).map(|stage| *stage as u32),
                wanted: Rc::new(wanted),
                // Rotate by statement to balance load across replicas.
                first: (self.wish.number.wrapping_add(shard as u64) % u64::from(replicas)) as u32,
                asks: 1,
                confirmed: 0,
                refused: None,
                answer: is_missing.then(nothing),
            }
        };
        self.slots = requests.into_iter().enumerate().map(slot).collect();
        self.round += 1;
        self.began = now;
        if self.changes() {
            // Writes go to every replica.
            self.slots.iter_mut().for_each(|slot| slot.asks = replicas);
        } else {
            self.hedged.questions += self.slots.len() as u32;
        }
    }

    pub(super) fn is_answered(&self) -> bool {
        self.slots.iter().all(Slot::is_answered)
    }

    pub(super) fn changes(&self) -> bool {
        self.slots.iter().any(|slot| changes(&slot.wanted))
    }

    fn node(&self, shard: u32, replica: u32) -> u32 {
        shard + replica % self.hedged.replicas * self.cost.all
    }

    /// For a read, the replica tried last. For a write, all replicas that have not acknowledged it.
    fn wanted_of(&self, slot: &Slot) -> Vec<u32> {
        if self.change.is_none() {
            return [self.node(slot.shard, slot.first + slot.asks - 1)].into();
        }
        let open = (0..self.hedged.replicas).filter(|it| slot.confirmed & 1 << it == 0);
        open.map(|replica| self.node(slot.shard, replica)).collect()
    }

    /// Unanswered requests with their target node indexes.
    pub(super) fn open(&self) -> impl Iterator<Item = (u32, Asked)> {
        let open = self.slots.iter().enumerate().filter(|(_, slot)| !slot.is_answered());
        open.flat_map(|(at, slot)| {
            let (statement, round) = (self.wish.number, self.round);
            let place = Place { statement, round, slot: at as u32 };
            let asked = Asked { place, change: self.change, wanted: slot.wanted.clone() };
            self.wanted_of(slot).into_iter().map(move |node| (node, asked.clone()))
        })
    }

    /// Redirects unanswered reads to the next replica. Returns false for writes and unreplicated
    /// shards.
    pub(super) fn turn_to_others(&mut self) -> bool {
        let replicas = self.hedged.replicas;
        if replicas == 1 || self.change.is_some() {
            return false;
        }
        let open = self.slots.iter_mut().filter(|slot| !slot.is_answered());
        open.for_each(|slot| slot.asks += 1);
        true
    }

    pub(super) fn silent(&self) -> Vec<u32> {
        let mut silent = Vec::new();
        for slot in self.slots.iter().filter(|slot| !slot.is_answered()) {
            match self.change {
                Some(_) => silent.append(&mut self.wanted_of(slot)),
                None => {
                    let asked = 0..slot.asks.min(self.hedged.replicas);
                    silent.extend(asked.map(|it| self.node(slot.shard, slot.first + it)));
                }
            }
        }
        silent.sort();
        silent.dedup();
        silent
    }

    /// A read completes on its first response, a write when all replicas have responded.
    pub(super) fn take(&mut self, from: u32, told: &Told, now: Time) -> Taken {
        let (replicas, all) = (self.hedged.replicas, self.cost.all);
        let took = now.since(self.began);
        let mut taken = Taken::default();
        let is_now = told.place.round == self.round;
        let slot = self.slots.get_mut(told.place.slot as usize);
        let Some(slot) = slot.filter(|slot| is_now && !slot.is_answered()) else { return taken };
        if self.change.is_some() {
            slot.confirmed |= 1 << (from / all);
            if matches!(*told.answer, Answer::Failed(_)) {
                slot.refused.get_or_insert_with(|| told.answer.clone());
            }
            if slot.confirmed.count_ones() < replicas {
                return taken;
            }
        } else {
            taken.took = Some(took);
            let asked = (0..slot.asks.min(replicas)).map(|it| (slot.first + it) % replicas);
            taken.others = asked.map(|it| slot.shard + it * all).filter(|it| *it != from).collect();
            if !taken.others.is_empty() {
                let is_second = from != slot.shard + slot.first * all;
                self.hedged.shards.push((slot.shard, is_second));
            }
        }
        let answer = slot.refused.take().unwrap_or_else(|| told.answer.clone());
        slot.answer = Some((answer, told.work, took));
        taken.is_last = self.is_answered();
        taken
    }

    /// Returns the round's responses, with an empty row set for each missing one.
    pub(super) fn answers(&mut self, now: Time) -> Vec<Answer> {
        self.cost.add(&self.slots, now.since(self.began));
        let slots = core::mem::take(&mut self.slots);
        let answer = |slot: Slot| match slot.answer {
            Some((answer, ..)) => Rc::unwrap_or_clone(answer),
            None => Answer::Rows(Vec::new()),
        };
        slots.into_iter().map(answer).collect()
    }

    /// Resets timing after a gateway restart.
    pub(super) fn resume(&mut self, now: Time) {
        (self.began, self.wish.since, self.is_told) = (now, now, true);
    }
}
