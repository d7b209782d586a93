//! Executes a distributed plan stage by stage. Consecutive independent shard stages share one
//! round.

use super::Settings;
use super::explain::StageStats;
use super::recursion::RecursionState;
use super::ssi::PredicateLock;
use crate::SqlState;
use crate::distributed_planner::{DistributedPlan, Exchange, ExplainNode, Stage, StageKind};
use crate::error::{SqlError, SqlResult};
use crate::executor::{Executor, PhysicalPlan, ResourceMeter, StageOutput};
use crate::shard::{ShardRequest, ShardResponse};
use crate::value::Row;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;
use smallvec::SmallVec;

#[derive(Clone, Debug)]
pub(super) struct QueryExecution {
    schedule: DistributedPlan,
    /// The output of each completed stage.
    results: Vec<Option<Rc<StageOutput>>>,
    /// Half-open range of the stages awaiting responses.
    pending_stages: Range<usize>,
    /// Stage and shard of each outstanding request.
    sent: SmallVec<[(usize, usize); 1]>,
    /// Collected only for EXPLAIN ANALYZE.
    pub(super) stage_stats: Option<Vec<StageStats>>,
    /// Stack of running recursive CTEs, each with its final stage.
    recursions: Vec<(usize, RecursionState)>,
    settings: Settings,
    /// Collected only under SERIALIZABLE.
    pub(super) predicate_locks: Vec<PredicateLock>,
}

pub(super) enum QueryStep {
    Send(Vec<(usize, ShardRequest)>),
    Rows(Vec<Row>),
}

impl QueryExecution {
    pub(super) fn new(schedule: DistributedPlan, settings: Settings) -> Self {
        let results = vec![None; schedule.stages.len()];
        Self {
            schedule,
            results,
            pending_stages: 0..0,
            sent: SmallVec::new(),
            stage_stats: None,
            recursions: Vec::new(),
            settings,
            predicate_locks: Vec::new(),
        }
    }

    pub(super) fn schedule(&self) -> &DistributedPlan {
        &self.schedule
    }

    /// The EXPLAIN tree; populated only if the planner kept it.
    pub(super) fn plan(&self) -> &ExplainNode {
        &self.schedule.explain
    }

    /// The stage of each outstanding request.
    pub(super) fn stages(&self) -> Vec<usize> {
        self.sent.iter().map(|(stage, _)| *stage).collect()
    }

    /// Enables per-shard row and byte counts, for EXPLAIN ANALYZE.
    pub(super) fn with_stats(self) -> Self {
        Self { stage_stats: Some(Vec::new()), ..self }
    }

    /// Runs until shard requests are needed or the result is complete.
    pub(super) fn advance(&mut self, responses: Vec<ShardResponse>) -> SqlResult<QueryStep> {
        self.collect_responses(responses)?;
        let mut at = self.pending_stages.end;
        while let Some(stage) = self.schedule.stages.get(at) {
            match &stage.kind {
                StageKind::Local(step) => {
                    let rows = self.run(step)?;
                    self.results[at] = Some(Rc::new(StageOutput::new(rows, stage.is_set)));
                    at += 1;
                }
                StageKind::Iterate { .. } => at = self.iterate_recursion(at)?,
                // Reuse the result of an earlier iteration.
                StageKind::Remote { .. } if self.results[at].is_some() => at += 1,
                StageKind::Remote { .. } => {
                    let stages = &self.schedule.stages;
                    let is_ready = |(stage, results): &(&Stage, &Option<_>)| match &stage.kind {
                        StageKind::Remote { exchanges, .. } => {
                            results.is_none()
                                && exchanges.iter().all(|exchange| exchange.stage < at)
                        }
                        _ => false,
                    };
                    let next = stages[at + 1..].iter().zip(&self.results[at + 1..]);
                    let count = 1 + next.take_while(is_ready).count();
                    self.pending_stages = at..at + count;
                    let requests = self.requests();
                    if !requests.is_empty() {
                        return Ok(QueryStep::Send(requests));
                    }
                    // No key was routed to any shard.
                    self.collect_responses(Vec::new())?;
                    at += count;
                }
            }
        }
        self.pending_stages = at..at;
        self.run(&self.schedule.root).map(QueryStep::Rows)
    }

    /// Finishes one iteration of a recursive CTE and returns the stage to run next.
    fn iterate_recursion(&mut self, at: usize) -> SqlResult<usize> {
        let StageKind::Iterate {
            step,
            work_table: from,
            loop_invariant: fixed,
            union_all: all,
            limit,
        } = &self.schedule.stages[at].kind
        else {
            return Ok(at + 1);
        };
        let (from, base) = (*from, self.results[*from].clone());
        if self.recursions.last().is_none_or(|(stage, _)| *stage != at) {
            let recursion = RecursionState::new(base.as_ref().map_or(&[], |it| it.rows()), *all);
            self.recursions.push((at, recursion));
        }
        let Some((_, recursion)) = self.recursions.last_mut() else { return Ok(at + 1) };
        let limit_reached = |recursion: &RecursionState| {
            limit.is_some_and(|limit| recursion.rows.len() as u64 >= limit)
        };
        let mut new = Vec::new();
        if !limit_reached(recursion) {
            let meter = recursion.meter(self.settings.work_limit).with_watch(self.settings.budget);
            let run = Executor {
                dialect: self.settings.dialect,
                store: None,
                stage_outputs: &self.results,
                outer: None,
                meter: &meter,
            };
            new = run.collect_rows(step)?;
            recursion.add_iteration(&mut new, *all, &meter)?;
        }
        if new.is_empty() || limit_reached(recursion) {
            let rows = core::mem::take(&mut recursion.rows);
            self.recursions.pop();
            self.results[at] = Some(Rc::new(StageOutput::new(rows, false)));
            return Ok(at + 1);
        }
        for stage in (from + 1..at).filter(|it| !fixed.contains(it)) {
            self.results[stage] = None;
        }
        self.results[from] = Some(Rc::new(StageOutput::new(new, false)));
        Ok(from + 1)
    }

    fn collect_responses(&mut self, responses: Vec<ShardResponse>) -> SqlResult<()> {
        let sent = core::mem::take(&mut self.sent);
        if let Some(stage_stats) = &mut self.stage_stats {
            for (&(stage, shard), response) in sent.iter().zip(&responses) {
                stage_stats.push(StageStats {
                    stage,
                    shard,
                    rows: response.rows(),
                    bytes: response.bytes(),
                });
            }
        }
        let mut responses = responses.into_iter();
        for at in self.pending_stages.clone() {
            let stage = &self.schedule.stages[at];
            let (mut rows, mut blocks) = (Vec::new(), Vec::new());
            for _ in sent.iter().filter(|it| it.0 == at) {
                match responses.next() {
                    Some(ShardResponse::Rows(mut more)) if rows.is_empty() => {
                        core::mem::swap(&mut rows, &mut more);
                    }
                    Some(ShardResponse::Rows(mut more)) => rows.append(&mut more),
                    Some(ShardResponse::Groups(block)) => blocks.push(block),
                    Some(ShardResponse::Failed(error)) => return Err(error),
                    Some(ShardResponse::Done) | None => {
                        return Err(SqlError::new(SqlState::InternalError, "expected rows in the shard response"));
                    }
                }
            }
            self.results[at] =
                Some(Rc::new(StageOutput::new(rows, stage.is_set).with_blocks(blocks)));
        }
        Ok(())
    }

    fn requests(&mut self) -> Vec<(usize, ShardRequest)> {
        let mut requests = Vec::new();
        for at in self.pending_stages.clone() {
            let stage = &self.schedule.stages[at];
            let StageKind::Remote { step, shards, exchanges } = &stage.kind else { continue };
            let partitions: Vec<_> =
                exchanges.iter().map(|exchange| self.partitions(exchange)).collect();
            for shard in shards {
                let results = exchanges.iter().zip(&partitions);
                let is_empty = |partitions: &[Rc<StageOutput>]| {
                    partitions.get(*shard).is_some_and(|it| it.rows().is_empty())
                };
                if results.clone().any(|(exchange, partitions)| {
                    is_empty(partitions) && exchange.prunes_shards(step)
                }) {
                    continue;
                }
                self.sent.push((at, *shard));
                let results = results.map(|(exchange, partitions)| {
                    (
                        exchange.stage,
                        Rc::clone(&partitions[if partitions.len() == 1 { 0 } else { *shard }]),
                    )
                });
                requests.push((*shard, ShardRequest::Run(Rc::clone(step), results.collect())));
            }
        }
        requests
    }

    /// Splits an earlier stage's output by destination shard. A single partition is broadcast.
    fn partitions(&self, exchange: &Exchange) -> Vec<Rc<StageOutput>> {
        let Some(results) = &self.results[exchange.stage] else {
            return vec![Rc::new(StageOutput::new(Vec::new(), false))];
        };
        let Some((sharding, shards)) = &exchange.repartition else {
            return vec![Rc::clone(results)];
        };
        let mut partitions: Vec<Vec<Row>> = vec![Vec::new(); *shards];
        for row in results.rows() {
            partitions[sharding.shard(row, *shards)].push(Rc::clone(row));
        }
        partitions.into_iter().map(|rows| Rc::new(StageOutput::new(rows, false))).collect()
    }

    fn run(&self, step: &PhysicalPlan) -> SqlResult<Vec<Row>> {
        let meter = ResourceMeter::new(self.settings.work_limit).with_watch(self.settings.budget);
        let run = Executor {
            dialect: self.settings.dialect,
            store: None,
            stage_outputs: &self.results,
            outer: None,
            meter: &meter,
        };
        run.collect_rows(step)
    }
}
