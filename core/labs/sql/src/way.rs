//! A statement on its way: what shards were asked in this round, and who has answered.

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

/// A statement that somebody wants done.
#[derive(Clone, Debug)]
pub(super) struct Wish {
    /// Its number.
    pub number: u64,
    /// The number of the text that it is from.
    pub batch: u64,
    pub person: Rc<str>,
    pub text: Rc<str>,
    pub statement: Rc<Statement>,
    pub since: Time,
    /// The number of the person's session.
    pub session: u32,
    /// Whether it is part of a transaction, once it has begun; true if that has no other statement.
    pub within: Option<bool>,
    /// The client sent the statement inside a transaction block, so it must never run in autocommit mode.
    pub in_block: bool,
    /// The statement will not run. It stays queued to fail its transaction after the session's earlier statements.
    pub is_cancelled: bool,
}

impl Wish {
    /// Whether it may change something, so that it has to run alone.
    pub(super) fn is_change(&self) -> bool {
        !matches!(*self.statement, Statement::Query(_) | Statement::Explain(..))
    }

    /// Whether it begins or ends a transaction, or marks a place in one.
    pub(super) fn is_control(&self) -> bool {
        matches!(*self.statement, Statement::Control(_))
    }

    /// Whether it prepares a transaction under a name, or ends such a one.
    pub(super) fn is_two_phase(&self) -> bool {
        matches!(*self.statement, Statement::Control(Control::Prepare(_) | Control::Finish(..)))
    }

    /// Whether it takes locks within a transaction.
    pub(super) fn locks(&self) -> bool {
        match &*self.statement {
            Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_) => true,
            Statement::Query(query) => !query.locks.is_empty(),
            _ => false,
        }
    }

    /// Whether it does not wait for locks.
    pub(super) fn is_hasty(&self) -> bool {
        let Statement::Query(query) = &*self.statement else { return false };
        query.locks.iter().any(|lock| lock.busy != Busy::Wait)
    }
}

/// What a shard was asked in this round.
#[derive(Clone, Debug)]
pub(super) struct Slot {
    pub shard: u32,
    /// The stage of the plan.
    pub stage: Option<u32>,
    pub wanted: Rc<Wanted>,
    /// The replica that was asked first, and how many have been asked.
    first: u32,
    asks: u32,
    /// The replicas that have confirmed a change, a bit each.
    confirmed: u32,
    /// What the first of them said that could not make it: a replica may have forgotten what a transaction did before.
    refused: Option<Rc<Answer>>,
    /// The answer, how many rows were gone through for it, and how long it took.
    pub answer: Option<(Rc<Answer>, u64, Span)>,
}

impl Slot {
    pub(super) fn is_answered(&self) -> bool {
        self.answer.is_some()
    }

    /// Rows and bytes that travelled, rows that were gone through, and how long it took; `waited` so far.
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

    /// How many rows its answer has.
    pub(super) fn rows(&self) -> u64 {
        self.answer.as_ref().map_or(0, |(answer, ..)| answer.rows())
    }
}

/// Whether a request changes something on a shard.
fn changes(wanted: &Wanted) -> bool {
    match wanted {
        Wanted::Define(_) | Wanted::Forget(_) | Wanted::Change(..) => true,
        Wanted::Prepare(..) | Wanted::Commit(..) => true,
        Wanted::Within(_, request) => changes(request),
        Wanted::Run(..) | Wanted::Find(..) => false,
    }
}

/// A statement on its way.
#[derive(Clone, Debug)]
pub(super) struct Way {
    pub wish: Wish,
    pub job: Job,
    pub plan: Option<Rc<Plan>>,
    /// What the gateway knew before, if this may change it.
    pub before: Option<Box<Gateway>>,
    pub slots: Vec<Slot>,
    round: u32,
    began: Time,
    /// The number of the change that this round makes, if it makes one.
    pub change: Option<u64>,
    /// It has begun to change rows, so it goes on to its end.
    pub is_bound: bool,
    /// It waits for another transaction.
    pub waits: bool,
    /// How much the gateway had told when it began.
    pub begun: u64,
    /// How much it had told when it began to wait, or tried again last.
    pub tried: u64,
    /// Who asked was told that it is open.
    pub is_told: bool,
    pub cost: Cost,
    pub hedged: Hedged,
    /// Nodes that were silent and are left out from now on.
    pub missing: Vec<u32>,
}

/// What an answer means for the statement.
#[derive(Debug, Default)]
pub(super) struct Taken {
    /// How long it took, if it answers a question.
    pub took: Option<Span>,
    /// Whether it was the last one of its round.
    pub is_last: bool,
    /// Nodes that work on the same question for nothing.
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

    /// Begins a round.
    pub(super) fn ask(&mut self, requests: Vec<(usize, Wanted)>, now: Time) {
        let (stages, replicas) = (self.job.stages(), self.hedged.replicas);
        let slot = |(at, (shard, wanted)): (usize, (usize, Wanted))| {
            let is_missing = self.missing.iter().any(|node| node % self.cost.all == shard as u32);
            let nothing = || (Rc::new(Answer::Rows(Vec::new())), 0, Span::ZERO);
            Slot {
                shard: shard as u32,
                stage: stages.get(at).map(|stage| *stage as u32),
                wanted: Rc::new(wanted),
                // Statements take turns, so that replicas share the work.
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
            // Every replica makes a change.
            self.slots.iter_mut().for_each(|slot| slot.asks = replicas);
        } else {
            self.hedged.questions += self.slots.len() as u32;
        }
    }

    /// Whether all questions of the round are answered.
    pub(super) fn is_answered(&self) -> bool {
        self.slots.iter().all(Slot::is_answered)
    }

    /// Whether this round changes something on shards.
    pub(super) fn changes(&self) -> bool {
        self.slots.iter().any(|slot| changes(&slot.wanted))
    }

    /// The place of a replica of a shard among all nodes.
    fn node(&self, shard: u32, replica: u32) -> u32 {
        shard + replica % self.hedged.replicas * self.cost.all
    }

    /// The nodes that are to answer a question: the one that was asked last, or all that have not confirmed a change.
    fn wanted_of(&self, slot: &Slot) -> Vec<u32> {
        if self.change.is_none() {
            return [self.node(slot.shard, slot.first + slot.asks - 1)].into();
        }
        let open = (0..self.hedged.replicas).filter(|it| slot.confirmed & 1 << it == 0);
        open.map(|replica| self.node(slot.shard, replica)).collect()
    }

    /// The requests that nobody has answered, each with the node that is to do it.
    pub(super) fn open(&self) -> impl Iterator<Item = (u32, Asked)> {
        let open = self.slots.iter().enumerate().filter(|(_, slot)| !slot.is_answered());
        open.flat_map(|(at, slot)| {
            let (statement, round) = (self.wish.number, self.round);
            let place = Place { statement, round, slot: at as u32 };
            let asked = Asked { place, change: self.change, wanted: slot.wanted.clone() };
            self.wanted_of(slot).into_iter().map(move |node| (node, asked.clone()))
        })
    }

    /// Lets the next replica answer what is open. False if there is no other one.
    pub(super) fn turn_to_others(&mut self) -> bool {
        let replicas = self.hedged.replicas;
        if replicas == 1 || self.change.is_some() {
            return false;
        }
        let open = self.slots.iter_mut().filter(|slot| !slot.is_answered());
        open.for_each(|slot| slot.asks += 1);
        true
    }

    /// The nodes that have not answered.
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

    /// Takes an answer of a node. The first one to a question counts; a change is done when all replicas have made it.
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

    /// Ends the round: its answers, where there is none, no rows.
    pub(super) fn answers(&mut self, now: Time) -> Vec<Answer> {
        self.cost.add(&self.slots, now.since(self.began));
        let slots = core::mem::take(&mut self.slots);
        let answer = |slot: Slot| match slot.answer {
            Some((answer, ..)) => Rc::unwrap_or_clone(answer),
            None => Answer::Rows(Vec::new()),
        };
        slots.into_iter().map(answer).collect()
    }

    /// Goes on after the gateway was off. What was asked under way is asked again.
    pub(super) fn resume(&mut self, now: Time) {
        (self.began, self.wish.since, self.is_told) = (now, now, true);
    }
}
