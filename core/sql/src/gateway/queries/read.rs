//! Executes a distributed plan stage by stage.
//!
//! A plan is a list of stages, followed by a root that computes the result at the gateway. A remote
//! stage sends its fragment to the shards, and the gateway keeps the rows that they return. An
//! *exchange* passes such rows on to the shards of a later stage, either whole (broadcast) or split
//! by a key (repartitioning). Consecutive remote stages that do not depend on each other share one
//! round trip.
//!
//! For example, a broadcast join takes two round trips. The first collects the rows of the smaller
//! table. The second sends them to the shards of the larger one, which join them with their own
//! rows.
//!
//! A stage runs before anyone knows whether its rows are needed. In `CASE WHEN n > 0 THEN (SELECT
//! 1 / 0) END`, PostgreSQL would run the subquery only for a row with `n > 0`. An error that the data
//! causes is therefore kept as the stage's output, and raised when that output is read.
//!
//! A recursive CTE repeats a range of stages until it yields no new rows (see `recursion`).
//!
//! The crate root defines *fragment*.

use super::explain::StageStats;
use super::recursion::RecursionState;
use crate::gateway::state::{RoutedRequest, ShardRequests};
use crate::metadata::PredicateLock;
use crate::shard::{ShardRequest, ShardResponse, StageInput};
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;
use core::cell::Cell;
use core::ops::Range;
use shardlab_sql_query::Settings;
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_query::distributed_planner::{
    DistributedPlan, Exchange, ExplainNode, Repartition, StageKind,
};
use shardlab_sql_query::executor::{Executor, PhysicalPlan, RowBlock, StageOutput};
use shardlab_sql_query::plan::Arguments;
use shardlab_sql_value::error::protocol_error;
use shardlab_sql_value::memory::{MemoryBudget, values_bytes};
use shardlab_sql_value::{Row, SqlError, SqlResult, Type};
use smallvec::SmallVec;

/// Tells `StageOutput::new` not to build a hash set of the rows. Only `IN` subqueries need one.
const NO_HASH_SET: bool = false;

/// A distributed plan and the progress of its execution.
#[derive(Clone, Debug)]
pub(crate) struct QueryExecution {
    /// Seeds the volatile functions of the next stage that runs at the gateway.
    pub(crate) random_seed: Cell<u64>,
    distributed_plan: DistributedPlan,
    /// Whether `advance` has charged the plan.
    is_plan_charged: bool,
    pub(crate) column_types: Vec<Type>,
    /// The output of each completed stage.
    stage_outputs: Vec<Option<Rc<StageOutput>>>,
    /// The memory that has been charged for each entry of `stage_outputs`.
    stage_bytes: Vec<u64>,
    /// Half-open range of the stages awaiting responses.
    pending_stages: Range<usize>,
    /// The outstanding requests, in the order in which their responses will come.
    outstanding: SmallVec<StageRequest, 1>,
    /// Collected only for EXPLAIN ANALYZE.
    pub(crate) stage_stats: Option<Vec<StageStats>>,
    /// The running recursive CTEs, innermost last.
    recursions: Vec<RunningRecursion>,
    settings: Settings,
    /// The rows processed at the gateway since the job last took this count.
    pub(crate) rows_processed: Cell<u64>,
    /// The predicates of the query's scans, for the certifier. Collected only under SERIALIZABLE.
    pub(crate) predicate_locks: Vec<PredicateLock>,
}

/// A recursive CTE whose loop has started and not finished.
#[derive(Clone, Debug)]
struct RunningRecursion {
    /// The `Iterate` stage that closes the loop.
    stage: usize,
    state: RecursionState,
}

/// Identifies the request that runs one stage on one shard.
#[derive(Clone, Copy, Debug)]
struct StageRequest {
    stage: usize,
    shard: usize,
}

/// The rows that an exchange delivers.
enum ExchangedRows {
    /// Every shard receives all rows.
    Broadcast(Rc<StageOutput>),
    /// Each shard receives the rows whose keys belong on it.
    ByShard(Vec<Rc<StageOutput>>),
}

impl ExchangedRows {
    fn for_shard(&self, shard: usize) -> &Rc<StageOutput> {
        match self {
            Self::Broadcast(rows) => rows,
            Self::ByShard(rows) => &rows[shard],
        }
    }
}

/// The outcome of advancing a query: another round of requests, or its complete result.
pub(crate) enum QueryStep {
    Send(ShardRequests),
    Rows(Vec<Row>),
}

impl QueryExecution {
    pub(crate) fn new(distributed_plan: DistributedPlan, settings: Settings) -> Self {
        let stage_outputs = vec![None; distributed_plan.stages.len()];
        Self {
            stage_bytes: vec![0; stage_outputs.len()],
            distributed_plan,
            is_plan_charged: false,
            column_types: Vec::new(),
            stage_outputs,
            pending_stages: 0..0,
            outstanding: SmallVec::new(),
            stage_stats: None,
            recursions: Vec::new(),
            settings,
            random_seed: Cell::new(0),
            rows_processed: Cell::new(0),
            predicate_locks: Vec::new(),
        }
    }

    /// The execution of this generic plan with `arguments`, or `None` if it does not suit them.
    pub(super) fn specialize(
        &self,
        arguments: &Arguments,
        catalog: &Catalog,
        settings: Settings,
    ) -> Option<Self> {
        let mut read = Self::new(self.distributed_plan.specialize(arguments, catalog)?, settings);
        read.column_types.clone_from(&self.column_types);
        read.predicate_locks.clone_from(&self.predicate_locks);
        for condition in read.predicate_locks.iter_mut().flat_map(PredicateLock::conditions_mut) {
            arguments.fill_expr(condition, catalog).ok()?;
        }
        Some(read)
    }

    /// Whether both have the same plan, and yield columns of the same types.
    pub(super) fn computes_same_rows_as(&self, other: &Self) -> bool {
        let (ours, theirs) = (&self.distributed_plan, &other.distributed_plan);
        ours.stages == theirs.stages
            && ours.root == theirs.root
            && self.column_types == other.column_types
    }

    pub(crate) fn distributed_plan(&self) -> &DistributedPlan {
        &self.distributed_plan
    }

    /// The EXPLAIN tree; populated only if the planner was asked to build it.
    pub(crate) fn explain_tree(&self) -> &ExplainNode {
        &self.distributed_plan.explain
    }

    /// The stage of each outstanding request.
    pub(crate) fn outstanding_stages(&self) -> Vec<usize> {
        self.outstanding.iter().map(|request| request.stage).collect()
    }

    /// Enables per-shard row and byte counts, for EXPLAIN ANALYZE.
    pub(crate) fn with_stats(self) -> Self {
        Self { stage_stats: Some(Vec::new()), ..self }
    }

    /// Runs until shard requests are needed or the result is complete. The plan and the outputs of
    /// its stages are charged to `memory` while the query runs. The result stays charged.
    pub(crate) fn advance(
        &mut self,
        responses: Vec<ShardResponse>,
        memory: &MemoryBudget,
    ) -> SqlResult<QueryStep> {
        if !self.is_plan_charged {
            self.is_plan_charged = true;
            memory.charge(self.distributed_plan.size_bytes)?;
        }
        self.collect_responses(responses, memory)?;
        let mut stage_index = self.pending_stages.end;
        while let Some(stage) = self.distributed_plan.stages.get(stage_index) {
            match &stage.kind {
                StageKind::Local(fragment) => {
                    match self.run_locally(fragment, memory) {
                        Ok(rows) => self.store_output(stage_index, rows, Vec::new(), memory)?,
                        Err(error) => self.store_error(stage_index, error, memory)?,
                    }
                    stage_index += 1;
                }
                StageKind::Iterate { .. } => {
                    stage_index = self.iterate_recursion(stage_index, memory)?;
                }
                // Inside a recursive CTE, a loop-invariant stage keeps its first result.
                StageKind::Remote { .. } if self.stage_outputs[stage_index].is_some() => {
                    stage_index += 1;
                }
                StageKind::Remote { .. } => {
                    let count = self.parallel_stage_count(stage_index);
                    self.pending_stages = stage_index..stage_index + count;
                    let requests = self.build_requests();
                    if !requests.is_empty() {
                        return Ok(QueryStep::Send(requests));
                    }
                    // Every shard was pruned, so these stages complete with no rows.
                    self.collect_responses(Vec::new(), memory)?;
                    stage_index += count;
                }
            }
        }
        self.pending_stages = stage_index..stage_index;
        let rows = self.run_locally(&self.distributed_plan.root, memory)?;
        (0..self.stage_outputs.len()).for_each(|stage| self.drop_output(stage, memory));
        memory.charge_rows(&rows)?;
        memory.release(self.distributed_plan.size_bytes);
        Ok(QueryStep::Rows(rows))
    }

    /// The number of stages that can share a round trip with the remote stage `first`, including
    /// itself. The remote stages that follow it qualify for as long as their exchanges need only
    /// stages that have already finished.
    fn parallel_stage_count(&self, first: usize) -> usize {
        let is_ready = |stage: &usize| {
            let StageKind::Remote { exchanges, .. } = &self.distributed_plan.stages[*stage].kind
            else {
                return false;
            };
            self.stage_outputs[*stage].is_none()
                && exchanges.iter().all(|exchange| exchange.source_stage < first)
        };
        1 + (first + 1..self.stage_outputs.len()).take_while(is_ready).count()
    }

    /// Records the output of a stage, in place of any earlier one.
    fn store_output(
        &mut self,
        stage: usize,
        rows: Vec<Row>,
        partial_aggregates: Vec<RowBlock>,
        memory: &MemoryBudget,
    ) -> SqlResult<()> {
        self.drop_output(stage, memory);
        let builds_hash_set = self.distributed_plan.stages[stage].builds_hash_set;
        let used_before = memory.used();
        memory.charge_rows(&rows)?;
        if builds_hash_set {
            // The hash set holds a copy of each row.
            memory.charge_rows(&rows)?;
        }
        for row in partial_aggregates.iter().flat_map(RowBlock::rows) {
            memory.charge(values_bytes(row))?;
        }
        self.stage_bytes[stage] = memory.used() - used_before;
        let output = StageOutput::new(rows, builds_hash_set).with_blocks(partial_aggregates);
        self.stage_outputs[stage] = Some(Rc::new(output));
        Ok(())
    }

    /// Defers an error that the data has caused, and returns any other.
    fn store_error(
        &mut self,
        stage: usize,
        error: SqlError,
        memory: &MemoryBudget,
    ) -> SqlResult<()> {
        if !error.state.is_caused_by_data() {
            return Err(error);
        }
        self.drop_output(stage, memory);
        self.stage_outputs[stage] = Some(Rc::new(StageOutput::failed(error)));
        Ok(())
    }

    fn drop_output(&mut self, stage: usize, memory: &MemoryBudget) {
        self.stage_outputs[stage] = None;
        memory.release(core::mem::take(&mut self.stage_bytes[stage]));
    }

    /// Finishes one iteration of a recursive CTE and returns the stage to run next.
    ///
    /// The output of `work_table_stage` holds the previous iteration's rows. The stages between it
    /// and `stage_index` are the loop body, of which the `loop_invariant_stages` run only once. For
    /// example, if stage 0 is the work table, 1 joins it with a table on the shards and 2 is the
    /// `Iterate` stage, then the stages run in the order 0, 1, 2, 1, 2 until no row is new.
    fn iterate_recursion(&mut self, stage_index: usize, memory: &MemoryBudget) -> SqlResult<usize> {
        let StageKind::Iterate {
            physical_plan: fragment,
            work_table_stage,
            loop_invariant_stages,
            union_all,
            limit,
        } = &self.distributed_plan.stages[stage_index].kind
        else {
            return Ok(stage_index + 1);
        };
        let work_table = *work_table_stage;
        let is_first_visit = self.recursions.last().is_none_or(|last| last.stage != stage_index);
        if is_first_visit {
            // At this point the work table holds the rows of the non-recursive term.
            let base =
                self.stage_outputs[work_table].as_deref().map(StageOutput::checked).transpose()?;
            let state = RecursionState::new(base.map_or(&[], StageOutput::rows), *union_all);
            self.recursions.push(RunningRecursion { stage: stage_index, state });
        }
        let Some(RunningRecursion { state: recursion, .. }) = self.recursions.last_mut() else {
            return Ok(stage_index + 1);
        };
        let limit_reached = |recursion: &RecursionState| {
            limit.is_some_and(|limit| recursion.rows.len() as u64 >= limit)
        };
        // Evaluate the recursive term once, unless the query's LIMIT is already satisfied.
        let mut new_rows = Vec::new();
        if !limit_reached(recursion) {
            let meter = recursion
                .meter(&self.settings, memory)
                .with_random_seed(next_seed(&self.random_seed));
            let executor = Executor {
                dialect: self.settings.dialect,
                store: None,
                stage_outputs: &self.stage_outputs,
                outer: None,
                prefetched: None,
                meter: &meter,
            };
            let before = meter.rows_processed();
            new_rows = executor.collect_rows(fragment)?;
            self.rows_processed.update(|rows| rows + meter.rows_processed() - before);
            recursion.add_iteration(&mut new_rows, *union_all, &meter, memory)?;
        }
        if new_rows.is_empty() || limit_reached(recursion) {
            let rows = core::mem::take(&mut recursion.rows);
            self.recursions.pop();
            self.stage_outputs[stage_index] = Some(Rc::new(StageOutput::new(rows, NO_HASH_SET)));
            return Ok(stage_index + 1);
        }
        // Run the loop body again, with the new rows as the work table.
        let is_recomputed = |stage: &usize| !loop_invariant_stages.contains(stage);
        let recomputed: Vec<usize> = (work_table + 1..stage_index).filter(is_recomputed).collect();
        recomputed.into_iter().for_each(|stage| self.drop_output(stage, memory));
        self.stage_outputs[work_table] = Some(Rc::new(StageOutput::new(new_rows, NO_HASH_SET)));
        Ok(work_table + 1)
    }

    /// Stores the shards' responses as the outputs of the pending stages.
    fn collect_responses(
        &mut self,
        responses: Vec<ShardResponse>,
        memory: &MemoryBudget,
    ) -> SqlResult<()> {
        let outstanding = core::mem::take(&mut self.outstanding);
        if let Some(stage_stats) = &mut self.stage_stats {
            for (&StageRequest { stage, shard }, response) in outstanding.iter().zip(&responses) {
                stage_stats.push(StageStats {
                    stage,
                    shard,
                    rows: response.size().rows,
                    bytes: response.size().bytes,
                });
            }
        }
        let mut responses = responses.into_iter();
        for stage_index in self.pending_stages.clone() {
            let (mut rows, mut partial_aggregates, mut failure) = (Vec::new(), Vec::new(), None);
            for _ in outstanding.iter().filter(|request| request.stage == stage_index) {
                match responses.next() {
                    // Taking over the first shard's vector saves copying it.
                    Some(ShardResponse::Rows(mut shard_rows)) if rows.is_empty() => {
                        core::mem::swap(&mut rows, &mut shard_rows);
                    }
                    Some(ShardResponse::Rows(mut shard_rows)) => rows.append(&mut shard_rows),
                    Some(ShardResponse::PartialAggregates(block)) => partial_aggregates.push(block),
                    Some(ShardResponse::Failed(error)) => failure = failure.or(Some(error)),
                    _ => return Err(protocol_error()),
                }
            }
            match failure {
                Some(error) => self.store_error(stage_index, error, memory)?,
                None => self.store_output(stage_index, rows, partial_aggregates, memory)?,
            }
        }
        Ok(())
    }

    /// Builds a request for each pending stage and each of its shards, with that shard's part of
    /// the exchanged rows.
    fn build_requests(&mut self) -> ShardRequests {
        let mut requests = Vec::new();
        for stage_index in self.pending_stages.clone() {
            let stage = &self.distributed_plan.stages[stage_index];
            let StageKind::Remote { physical_plan: fragment, shards, exchanges, any_shard } =
                &stage.kind
            else {
                continue;
            };
            let exchanged: Vec<_> =
                exchanges.iter().map(|exchange| self.exchanged_rows(exchange)).collect();
            for shard in shards {
                let inputs = exchanges.iter().zip(&exchanged);
                // Skip a shard that gets no input rows if the fragment would then return nothing.
                let is_pruned = inputs.clone().any(|(exchange, rows)| {
                    let is_empty =
                        rows.for_shard(*shard).checked().is_ok_and(|input| input.rows().is_empty());
                    is_empty && exchange.prunes_shards(fragment)
                });
                if is_pruned {
                    continue;
                }
                self.outstanding.push(StageRequest { stage: stage_index, shard: *shard });
                let shard_inputs = inputs.map(|(exchange, rows)| StageInput {
                    stage: exchange.source_stage,
                    output: Rc::clone(rows.for_shard(*shard)),
                });
                let request = ShardRequest::Run {
                    fragment: Rc::clone(fragment),
                    inputs: shard_inputs.collect(),
                    any_shard: *any_shard,
                };
                requests.push(RoutedRequest::new(*shard, request));
            }
        }
        requests
    }

    /// Prepares the output of an earlier stage for the shards of a later one.
    fn exchanged_rows(&self, exchange: &Exchange) -> ExchangedRows {
        let Some(results) = &self.stage_outputs[exchange.source_stage] else {
            return ExchangedRows::Broadcast(Rc::new(StageOutput::new(Vec::new(), NO_HASH_SET)));
        };
        let repartition = exchange.repartition.as_ref().filter(|_| results.checked().is_ok());
        let Some(Repartition { sharding, shard_count }) = repartition else {
            return ExchangedRows::Broadcast(Rc::clone(results));
        };
        let mut partitions: Vec<Vec<Row>> = vec![Vec::new(); *shard_count];
        for row in results.rows() {
            partitions[sharding.shard(row, *shard_count)].push(Rc::clone(row));
        }
        let outputs =
            partitions.into_iter().map(|rows| Rc::new(StageOutput::new(rows, NO_HASH_SET)));
        ExchangedRows::ByShard(outputs.collect())
    }

    fn run_locally(&self, fragment: &PhysicalPlan, memory: &MemoryBudget) -> SqlResult<Vec<Row>> {
        let meter =
            self.settings.meter_within(memory).with_random_seed(next_seed(&self.random_seed));
        let executor = Executor {
            stage_outputs: &self.stage_outputs,
            ..Executor::scalar(self.settings.dialect, &meter)
        };
        let rows = executor.collect_rows(fragment);
        self.rows_processed.update(|total| total + meter.rows_processed());
        rows
    }
}

/// Returns the seed and advances it, so that each stage draws different random numbers.
fn next_seed(seed: &Cell<u64>) -> u64 {
    seed.replace(seed.get().wrapping_add(1))
}
