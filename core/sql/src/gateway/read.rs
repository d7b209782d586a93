//! Executes a distributed plan stage by stage. Consecutive independent shard stages share one
//! round.

use super::Settings;
use super::explain::Actual;
use super::rounds::Rounds;
use super::serial::Look;
use crate::problem::{Outcome, Problem};
use crate::shard::{Answer, Request};
use crate::spread::{Note, Schedule, Ship, Stage, Work};
use crate::step::{Given, Meter, Run, Step};
use crate::value::Row;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use smallvec::SmallVec;

#[derive(Clone, Debug)]
pub(super) struct Read {
    schedule: Schedule,
    /// The output of each completed stage.
    given: Vec<Option<Rc<Given>>>,
    /// Half-open range of the stages awaiting responses.
    asked: (usize, usize),
    /// Stage and shard of each outstanding request.
    sent: SmallVec<[(usize, usize); 1]>,
    /// Collected only for EXPLAIN ANALYZE.
    pub(super) actual: Option<Vec<Actual>>,
    /// Stack of running recursive CTEs, each with its final stage.
    open: Vec<(usize, Rounds)>,
    settings: Settings,
    /// Collected only under SERIALIZABLE.
    pub(super) looks: Vec<Look>,
}

pub(super) enum Next {
    Ask(Vec<(usize, Request)>),
    Rows(Vec<Row>),
}

impl Read {
    pub(super) fn new(schedule: Schedule, settings: Settings) -> Self {
        let given = vec![None; schedule.stages.len()];
        Self {
            schedule,
            given,
            asked: (0, 0),
            sent: SmallVec::new(),
            actual: None,
            open: Vec::new(),
            settings,
            looks: Vec::new(),
        }
    }

    pub(super) fn schedule(&self) -> &Schedule {
        &self.schedule
    }

    /// The EXPLAIN tree; populated only if the planner kept it.
    pub(super) fn plan(&self) -> &Note {
        &self.schedule.note
    }

    /// The stage of each outstanding request.
    pub(super) fn stages(&self) -> Vec<usize> {
        self.sent.iter().map(|(stage, _)| *stage).collect()
    }

    /// Keeps count of what each shard sends, for EXPLAIN ANALYZE.
    pub(super) fn analyzed(self) -> Self {
        Self { actual: Some(Vec::new()), ..self }
    }

    /// Runs until shard requests are needed or the result is complete.
    pub(super) fn next(&mut self, answers: Vec<Answer>) -> Outcome<Next> {
        self.take(answers)?;
        let mut at = self.asked.1;
        while let Some(stage) = self.schedule.stages.get(at) {
            match &stage.work {
                Work::Compute(step) => {
                    let rows = self.run(step)?;
                    self.given[at] = Some(Rc::new(Given::new(rows, stage.is_set)));
                    at += 1;
                }
                Work::Repeat { .. } => at = self.repeat(at)?,
                // Reuse the result of an earlier iteration.
                Work::Ask { .. } if self.given[at].is_some() => at += 1,
                Work::Ask { .. } => {
                    let stages = &self.schedule.stages;
                    let is_free = |(stage, given): &(&Stage, &Option<_>)| match &stage.work {
                        Work::Ask { ships, .. } => {
                            given.is_none() && ships.iter().all(|ship| ship.stage < at)
                        }
                        _ => false,
                    };
                    let next = stages[at + 1..].iter().zip(&self.given[at + 1..]);
                    let count = 1 + next.take_while(is_free).count();
                    self.asked = (at, at + count);
                    let requests = self.requests();
                    if !requests.is_empty() {
                        return Ok(Next::Ask(requests));
                    }
                    // No key was routed to any shard.
                    self.take(Vec::new())?;
                    at += count;
                }
            }
        }
        self.asked = (at, at);
        self.run(&self.schedule.last).map(Next::Rows)
    }

    /// Finishes one iteration of a recursive CTE and returns the stage to run next.
    fn repeat(&mut self, at: usize) -> Outcome<usize> {
        let Work::Repeat { step, from, fixed, all, most } = &self.schedule.stages[at].work else {
            return Ok(at + 1);
        };
        let (from, base) = (*from, self.given[*from].clone());
        if self.open.last().is_none_or(|(stage, _)| *stage != at) {
            let rounds = Rounds::new(base.as_ref().map_or(&[], |it| it.rows()), *all);
            self.open.push((at, rounds));
        }
        let Some((_, rounds)) = self.open.last_mut() else { return Ok(at + 1) };
        let is_enough = |rounds: &Rounds| most.is_some_and(|most| rounds.all.len() as u64 >= most);
        let mut new = Vec::new();
        if !is_enough(rounds) {
            let meter = rounds.meter(self.settings.work).watched(self.settings.watch);
            let run = Run {
                dialect: self.settings.dialect,
                store: None,
                given: &self.given,
                outer: None,
                meter: &meter,
            };
            new = run.all(step)?;
            rounds.take(&mut new, *all, &meter)?;
        }
        if new.is_empty() || is_enough(rounds) {
            let rows = core::mem::take(&mut rounds.all);
            self.open.pop();
            self.given[at] = Some(Rc::new(Given::new(rows, false)));
            return Ok(at + 1);
        }
        for stage in (from + 1..at).filter(|it| !fixed.contains(it)) {
            self.given[stage] = None;
        }
        self.given[from] = Some(Rc::new(Given::new(new, false)));
        Ok(from + 1)
    }

    fn take(&mut self, answers: Vec<Answer>) -> Outcome<()> {
        let sent = core::mem::take(&mut self.sent);
        if let Some(actual) = &mut self.actual {
            for (&(stage, shard), answer) in sent.iter().zip(&answers) {
                actual.push(Actual { stage, shard, rows: answer.rows(), bytes: answer.bytes() });
            }
        }
        let mut answers = answers.into_iter();
        for at in self.asked.0..self.asked.1 {
            let stage = &self.schedule.stages[at];
            let (mut rows, mut blocks) = (Vec::new(), Vec::new());
            for _ in sent.iter().filter(|it| it.0 == at) {
                match answers.next() {
                    Some(Answer::Rows(mut more)) if rows.is_empty() => {
                        core::mem::swap(&mut rows, &mut more);
                    }
                    Some(Answer::Rows(mut more)) => rows.append(&mut more),
                    Some(Answer::Groups(block)) => blocks.push(block),
                    Some(Answer::Failed(problem)) => return Err(problem),
                    Some(Answer::Done) | None => {
                        return Err(Problem::new("a shard did not send rows"));
                    }
                }
            }
            self.given[at] = Some(Rc::new(Given::new(rows, stage.is_set).with(blocks)));
        }
        Ok(())
    }

    fn requests(&mut self) -> Vec<(usize, Request)> {
        let mut requests = Vec::new();
        for at in self.asked.0..self.asked.1 {
            let stage = &self.schedule.stages[at];
            let Work::Ask { step, shards, ships } = &stage.work else { continue };
            let pieces: Vec<_> = ships.iter().map(|ship| self.pieces(ship)).collect();
            for shard in shards {
                let given = ships.iter().zip(&pieces);
                let is_empty = |pieces: &[Rc<Given>]| {
                    pieces.get(*shard).is_some_and(|it| it.rows().is_empty())
                };
                if given.clone().any(|(ship, pieces)| is_empty(pieces) && ship.routes(step)) {
                    continue;
                }
                self.sent.push((at, *shard));
                let given = given.map(|(ship, pieces)| {
                    (ship.stage, Rc::clone(&pieces[if pieces.len() == 1 { 0 } else { *shard }]))
                });
                requests.push((*shard, Request::Run(Rc::clone(step), given.collect())));
            }
        }
        requests
    }

    /// Splits an earlier stage's output by destination shard. A single partition is broadcast.
    fn pieces(&self, ship: &Ship) -> Vec<Rc<Given>> {
        let Some(given) = &self.given[ship.stage] else {
            return vec![Rc::new(Given::new(Vec::new(), false))];
        };
        let Some((sharding, shards)) = &ship.split else { return vec![Rc::clone(given)] };
        let mut pieces: Vec<Vec<Row>> = vec![Vec::new(); *shards];
        for row in given.rows() {
            pieces[sharding.shard(row, *shards)].push(Rc::clone(row));
        }
        pieces.into_iter().map(|rows| Rc::new(Given::new(rows, false))).collect()
    }

    fn run(&self, step: &Step) -> Outcome<Vec<Row>> {
        let meter = Meter::new(self.settings.work).watched(self.settings.watch);
        let run = Run {
            dialect: self.settings.dialect,
            store: None,
            given: &self.given,
            outer: None,
            meter: &meter,
        };
        run.all(step)
    }
}
