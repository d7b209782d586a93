//! Turns a logical plan into stages that run on the shards and at the gateway.
//!
//! Moving rows over the network is the dominant cost of a distributed query. The planner therefore
//! works from the scans upwards, and runs each operator where its input already is, for as long as
//! that is correct. When an operator needs rows from several shards at once, the planner ends the
//! shards' part of the plan and continues at the gateway.
//!
//! For example, `SELECT sum(total) FROM orders WHERE total > 900` becomes one stage and a root:
//!
//! ```text
//! stage 0, on every shard:   Scan orders -> Filter total > 900 -> partial sum
//! root, at the gateway:      output of stage 0 -> final sum
//! ```
//!
//! # Terms
//!
//! The crate root defines *gateway* and *stage*. A stage's output is collected at the gateway, and
//! later stages refer to it by its index in [`DistributedPlan::stages`].
//!
//! - A *fragment* is the physical plan under construction for one operator and its inputs, together
//!   with the *location* of its output: the gateway, some shards, every shard, or anywhere.
//! - To *gather* a fragment is to make it a stage, so that its rows arrive at the gateway.
//! - An *exchange* sends a stage's output from the gateway to shards. It either *broadcasts* all
//!   rows to each shard, or *repartitions* them by a key. Shards never send rows to each other.
//! - Rows are *co-located* if those that an operator must combine are already on the same shard.
//! - In the planning methods, `needed` holds the columns that the parent operator reads, and
//!   `required` adds those that the operator itself reads. Gathering drops all other columns.

mod aggregate;
mod compile;
mod cost;
mod distinct_on;
mod eager_aggregate;
mod explain;
mod filter;
mod function_scan;
mod generic;
mod index_match;
mod join;
mod join_movement;
mod join_order;
mod lateral;
mod lookup;
mod memory;
mod partitioning;
mod prune;
mod recursive;
mod scan;
mod selectivity;
mod semi_join;
mod set_operation;
mod sort_limit;
mod window;

pub use explain::ExplainNode;
pub use join::JoinStrategy;
pub use prune::prune_shards;
pub use scan::SEQ_SCAN_MAX_ROWS;

use crate::catalog::{Catalog, Table};
use crate::executor::{ColumnSlot, PhysicalExpr, PhysicalPlan};
use crate::optimizer::{has_subquery, has_volatile_call};
use crate::plan::size::{COLUMN_ID_BYTES, NODE_BYTES, columns_bytes, plan_bytes};
use crate::plan::{
    ColumnId, ColumnInfo, ColumnSet, Expr, LogicalOp, LogicalPlan, PlanExpr, format_expr,
};
use crate::statistics::Statistics;
use crate::storage::{Sharding, ShardingRule};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::cell::{Cell, RefCell};
use cost::NO_ROW_CAP;
use generic::ShardChoice;
use partitioning::Partitioning;
use shardlab_sql_value::logical_time::Timestamp;
use shardlab_sql_value::memory::MemoryBudget;
use shardlab_sql_value::{Dialect, SqlResult};

/// Everything that the gateway needs in order to run a query.
#[derive(Clone, Debug)]
pub struct DistributedPlan {
    /// Stages in dependency order.
    pub stages: Vec<Stage>,
    /// Runs at the gateway after all stages.
    pub root: PhysicalPlan,
    pub explain: ExplainNode,
    /// The names of the asynchronous indexes that the plan reads.
    pub async_indexes: Vec<String>,
    /// The memory to charge while the plan runs. This includes the logical plan, whose constants
    /// the stages share.
    pub size_bytes: u64,
    /// The choices of shards that a generic plan rests on. Empty for any other plan.
    shard_choices: Vec<ShardChoice>,
    /// The table of each scan in a generic plan. Empty for any other plan.
    pub scanned_tables: Vec<Rc<Table>>,
}

/// One step of a distributed plan, whose output later steps can read.
#[derive(Clone, Debug, PartialEq)]
pub struct Stage {
    pub kind: StageKind,
    /// Whether the output is collected into a hash set, for `IN (subquery)` lookups.
    pub builds_hash_set: bool,
}

/// Where a stage runs, and what it computes.
#[derive(Clone, Debug, PartialEq)]
pub enum StageKind {
    /// Runs on shards and gathers the results.
    Remote {
        physical_plan: Rc<PhysicalPlan>,
        shards: Vec<usize>,
        /// The outputs of earlier stages that the shards receive along with the plan.
        exchanges: Vec<Exchange>,
        /// The stage reads only reference tables, so any one shard can stand in for `shards`.
        any_shard: bool,
    },
    /// Runs at the gateway.
    Local(PhysicalPlan),
    /// Evaluates a recursive CTE: repeats the stages after `work_table_stage` until
    /// `physical_plan`, the recursive term, yields no rows. Outputs the rows of all iterations.
    Iterate {
        physical_plan: PhysicalPlan,
        /// Stage holding the previous iteration's rows; initially the non-recursive term.
        work_table_stage: usize,
        /// Stages that run only once.
        loop_invariant_stages: Vec<usize>,
        union_all: bool,
        /// A pushed-down LIMIT: iteration stops once this many rows are produced.
        limit: Option<u64>,
    },
}

/// Sends the output of an earlier stage to shards.
#[derive(Clone, Debug, PartialEq)]
pub struct Exchange {
    pub source_stage: usize,
    /// `None` sends all rows to every shard.
    pub repartition: Option<Repartition>,
}

/// Routes each row of an exchange to the shard that would store it in a table with this sharding.
#[derive(Clone, Debug, PartialEq)]
pub struct Repartition {
    pub sharding: Sharding,
    pub shard_count: usize,
}

/// Where the rows of a fragment are.
#[derive(Clone, Debug, PartialEq)]
enum Location {
    /// Computable on whichever node consumes it: reads no table, or is part of a subquery that runs
    /// on a shard and reads that shard's tables.
    Anywhere,
    Gateway,
    /// Every shard has all rows.
    Replicated,
    /// Spread over these shards, with the partitioning if it is known.
    Shards(Vec<usize>, Option<Partitioning>),
}

/// A physical subplan and the location of its output.
#[derive(Clone, Debug)]
struct Fragment {
    physical_plan: PhysicalPlan,
    /// The column at each position of the output rows.
    columns: Vec<ColumnId>,
    location: Location,
    estimated_rows: u64,
    /// Outputs of earlier stages that must be sent to the shards along with this subplan.
    exchanges: Vec<Exchange>,
    explain: ExplainNode,
}

/// The columns of the outer row that a correlated subquery can reference, in row order.
#[derive(Clone, Debug)]
struct OuterScope {
    columns: Vec<ColumnId>,
}

/// Optional rewrites, applied wherever valid regardless of cost.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rewrites {
    /// Turns EXISTS into a join if shards cannot evaluate it locally.
    pub semi_join: bool,
    /// Aggregates a join's input before the join.
    pub eager_aggregate: bool,
}

/// Plans one query. Set the public fields, and then call [`Planner::build_plan`].
#[derive(Debug)]
pub struct Planner<'p> {
    pub shard_count: usize,
    /// Places the rows of a join that repartitions both inputs.
    pub repartition_rule: ShardingRule,
    /// Row counts by table and shard.
    pub row_counts: &'p BTreeMap<String, Vec<u64>>,
    /// Column statistics by table.
    pub statistics: &'p BTreeMap<String, Statistics>,
    /// The statement's columns, by ID.
    pub column_info: &'p [ColumnInfo],
    pub dialect: Dialect,
    /// Whether to build EXPLAIN output.
    pub explain_enabled: bool,
    /// The strategy for every join that supports it, overriding the cost model's choice.
    pub forced_join: Option<JoinStrategy>,
    pub rewrites: Rewrites,
    /// Whether the plan may use asynchronous indexes, which can miss recent rows.
    pub allows_stale_indexes: bool,
    /// The snapshot of the read. A global index that was built later lacks entries there.
    pub snapshot: Timestamp,
    /// The first column of each scan whose rows the statement locks.
    pub locked_scans: &'p [ColumnId],
    /// Restricts the scans of sharded tables to one shard.
    pub target_shard: Option<usize>,
    /// The budget that the plan must fit into, beside what is already charged to it.
    pub memory: MemoryBudget,
    /// Set for a generic plan, to the catalog that holds the statement's arguments.
    pub catalog: Option<&'p Catalog>,
    shard_choices: RefCell<Vec<ShardChoice>>,
    scanned_tables: Vec<Rc<Table>>,
    /// The size of the plan so far (see `memory.rs`).
    size_bytes: Cell<u64>,
    stages: Vec<Stage>,
    /// The names of the asynchronous indexes that the stages read.
    async_indexes: Vec<String>,
    /// EXPLAIN trees of the subqueries planned so far.
    subquery_explains: Vec<ExplainNode>,
    /// One scope for each correlated subquery that encloses the operator being planned.
    outer_scopes: Vec<OuterScope>,
    /// Set while planning a correlated subquery that runs entirely on a shard.
    in_shard_subquery: bool,
    /// The recursive CTEs that are being planned.
    active_ctes: Vec<recursive::ActiveCte>,
}

impl<'p> Planner<'p> {
    #[must_use]
    pub fn new(
        shard_count: usize,
        row_counts: &'p BTreeMap<String, Vec<u64>>,
        statistics: &'p BTreeMap<String, Statistics>,
        column_info: &'p [ColumnInfo],
        dialect: Dialect,
        explain_enabled: bool,
    ) -> Self {
        Self {
            shard_count,
            row_counts,
            statistics,
            column_info,
            dialect,
            explain_enabled,
            repartition_rule: ShardingRule::Hash,
            forced_join: None,
            allows_stale_indexes: false,
            snapshot: Timestamp::MAX,
            locked_scans: &[],
            target_shard: None,
            rewrites: Rewrites::default(),
            memory: MemoryBudget::default(),
            catalog: None,
            shard_choices: RefCell::default(),
            scanned_tables: Vec::new(),
            size_bytes: Cell::new(0),
            stages: Vec::new(),
            async_indexes: Vec::new(),
            subquery_explains: Vec::new(),
            outer_scopes: Vec::new(),
            in_shard_subquery: false,
            active_ctes: Vec::new(),
        }
    }

    pub fn build_plan(mut self, plan: &LogicalPlan) -> SqlResult<DistributedPlan> {
        self.charge(plan_bytes(plan) + columns_bytes(self.column_info))?;
        let fragment = self.plan_at_gateway(plan)?;
        self.charge(self.stages.iter().map(|stage| memory::request_bytes(&stage.kind)).sum())?;
        // EXPLAIN shows the main plan first, and then the subqueries.
        self.subquery_explains.insert(0, fragment.explain);
        let explain = ExplainNode { children: self.subquery_explains, ..ExplainNode::default() };
        Ok(DistributedPlan {
            stages: self.stages,
            root: fragment.physical_plan,
            explain,
            async_indexes: self.async_indexes,
            size_bytes: self.size_bytes.get(),
            shard_choices: self.shard_choices.into_inner(),
            scanned_tables: self.scanned_tables,
        })
    }

    /// Plans a whole query or subquery, so that exactly its columns arrive at the gateway. Within a
    /// subquery that runs on a shard, they stay on that shard.
    fn plan_at_gateway(&mut self, plan: &LogicalPlan) -> SqlResult<Fragment> {
        let needed = ColumnSet::from_columns(&plan.columns);
        let fragment = self.plan_node(plan, &needed)?;
        Ok(self.gather(self.project_columns(fragment, &plan.columns), &needed))
    }

    /// Plans an operator. Columns outside `needed` may be dropped.
    fn plan_node(&mut self, plan: &LogicalPlan, needed: &ColumnSet) -> SqlResult<Fragment> {
        self.charge(NODE_BYTES + COLUMN_ID_BYTES * plan.columns.len() as u64)?;
        match &plan.operation {
            LogicalOp::Values(rows) => self.plan_values(plan, rows),
            LogicalOp::Scan(table) => {
                self.plan_scan(table, &plan.columns, /* conditions */ &[], needed)
            }
            LogicalOp::Filter(input, conditions) => self.plan_filter(input, conditions, needed),
            LogicalOp::Project(input, exprs) => self.plan_project(plan, input, exprs, needed),
            LogicalOp::InnerJoin(inputs, on) => {
                self.plan_inner_join(inputs, on, needed, NO_ROW_CAP)
            }
            LogicalOp::OuterJoin(outer) => self.plan_outer_join(outer, needed, NO_ROW_CAP),
            LogicalOp::Aggregate(aggregation) => self.plan_aggregate(plan, aggregation),
            LogicalOp::Window(input, calls) => self.plan_window(plan, input, calls, needed),
            LogicalOp::FunctionScan { calls, with_ordinality } => {
                self.plan_function_scan(plan, calls, *with_ordinality)
            }
            LogicalOp::DistinctOn(input, keys) => self.plan_distinct_on(input, keys, needed),
            LogicalOp::Lateral(lateral) => self.plan_lateral(lateral, needed),
            LogicalOp::Sort(input, keys) => self.plan_sort(input, keys, needed),
            LogicalOp::Limit { input, offset, count } => {
                self.plan_limit(input, *offset, *count, needed)
            }
            LogicalOp::Distinct(input) => self.plan_distinct(input),
            LogicalOp::Set(operator, inputs) => self.plan_set_operation(plan, *operator, inputs),
            LogicalOp::Recursive(recursive) => self.plan_recursive_cte(plan, recursive),
            LogicalOp::WorkTable(cte_id) => self.plan_work_table(plan, *cte_id),
        }
    }

    fn plan_values(&mut self, plan: &LogicalPlan, rows: &[Vec<PlanExpr>]) -> SqlResult<Fragment> {
        // Only rows without outer references, subqueries and volatile calls can be evaluated on any
        // node.
        let is_constant = rows.iter().flatten().all(|expr| {
            expr.literal().is_some()
                || (ColumnSet::from_expr(expr) == ColumnSet::default()
                    && !has_subquery(expr)
                    && !has_volatile_call(expr))
        });
        let mut exchanges = Vec::new();
        let mut compiled = Vec::with_capacity(rows.len());
        for row in rows {
            compiled.push(self.compile_exprs(
                row,
                /* input columns */ &[],
                self.in_shard_subquery,
                &mut exchanges,
            )?);
        }
        let location = if is_constant || self.in_shard_subquery {
            Location::Anywhere
        } else {
            Location::Gateway
        };
        let explain =
            self.explain_node(|| format!("Values Scan (rows={})", rows.len()), Vec::new());
        Ok(Fragment {
            physical_plan: PhysicalPlan::Values(compiled),
            columns: plan.columns.clone(),
            location,
            estimated_rows: rows.len() as u64,
            exchanges,
            explain,
        })
    }

    fn plan_project(
        &mut self,
        plan: &LogicalPlan,
        input: &LogicalPlan,
        exprs: &[PlanExpr],
        needed: &ColumnSet,
    ) -> SqlResult<Fragment> {
        // Compute only the columns that the parent reads, and each of them once.
        let mut required = ColumnSet::default();
        let (mut columns, mut retained) = (Vec::new(), Vec::new());
        for (id, expr) in plan.columns.iter().zip(exprs) {
            if needed.contains(*id) && !columns.contains(id) {
                required.add_expr(expr);
                columns.push(*id);
                retained.push(expr);
            }
        }
        let mut fragment = self.plan_node(input, &required)?;
        // Elide an identity projection.
        if columns.iter().zip(&retained).all(|(id, expr)| **expr == Expr::Column(*id)) {
            return Ok(fragment);
        }
        if !retained.iter().all(|expr| self.can_evaluate_at(expr, &fragment)) {
            fragment = self.gather(fragment, &required);
        }
        let compiled = self.compile_all_for_fragment(retained.iter().copied(), &mut fragment)?;
        fragment.physical_plan = PhysicalPlan::Project(fragment.physical_plan.into(), compiled);
        // Pass-through columns preserve the partitioning.
        if let Location::Shards(_, Some(partitioning)) = &mut fragment.location {
            partitioning.retain_columns(&|id| retained.contains(&&Expr::Column(id)));
        }
        fragment.columns = columns;
        Ok(fragment)
    }

    /// Makes the fragment's rows consist of exactly `columns`, in that order.
    fn project_columns(&self, mut fragment: Fragment, columns: &[ColumnId]) -> Fragment {
        if fragment.columns == columns {
            return fragment;
        }
        self.record_growth(NODE_BYTES * columns.len() as u64);
        // The executor reads a position beyond the end of the row as NULL.
        let position = |id: &ColumnId| fragment.position_of(*id).unwrap_or(usize::MAX);
        let compiled: Vec<PhysicalExpr> =
            columns.iter().map(|id| Expr::Column(ColumnSlot::Local(position(id)))).collect();
        fragment.physical_plan = PhysicalPlan::Project(fragment.physical_plan.into(), compiled);
        fragment.columns = columns.to_vec();
        fragment
    }

    /// Moves the `needed` columns to the gateway. If the rows are on shards, the fragment becomes a
    /// stage, and the returned fragment reads that stage's output.
    fn gather(&mut self, mut fragment: Fragment, needed: &ColumnSet) -> Fragment {
        let shards = match &fragment.location {
            // Such a subquery finds all its rows on its shard, and returns its result there.
            _ if self.in_shard_subquery => return fragment,
            Location::Gateway => return fragment,
            Location::Anywhere => {
                fragment.location = Location::Gateway;
                return fragment;
            }
            Location::Replicated => vec![0],
            Location::Shards(shards, _) => shards.clone(),
        };
        let any_shard = fragment.location == Location::Replicated;
        let retained: Vec<ColumnId> =
            fragment.columns.iter().copied().filter(|id| needed.contains(*id)).collect();
        let mut fragment = self.project_columns(fragment, &retained);
        let input_explain = core::mem::take(&mut fragment.explain);
        let mut explain =
            self.explain_node(|| self.describe_gather(&fragment, &shards), vec![input_explain]);
        let stage = self.add_stage(StageKind::Remote {
            physical_plan: Rc::new(fragment.physical_plan),
            shards,
            exchanges: fragment.exchanges,
            any_shard,
        });
        explain.stage = Some(stage);
        explain.estimated_rows = fragment.estimated_rows;
        Fragment {
            physical_plan: PhysicalPlan::StageOutput(stage),
            columns: fragment.columns,
            location: Location::Gateway,
            estimated_rows: fragment.estimated_rows,
            exchanges: Vec::new(),
            explain,
        }
    }

    fn describe_gather(&self, fragment: &Fragment, shards: &[usize]) -> String {
        let rows = fragment.estimated_rows;
        // In a repartitioned lookup join, shards that receive no keys are skipped at run time.
        if fragment.exchanges.iter().any(|exchange| exchange.prunes_shards(&fragment.physical_plan))
        {
            return format!("Gather (rows={rows}) from the shards that own a lookup key");
        }
        let (target_count, shard_count) = (shards.len(), self.shard_count);
        let targets = if target_count == 0 {
            "no shards".into()
        } else if target_count == shard_count {
            "all shards".into()
        } else if fragment.location == Location::Replicated {
            "any shard".into()
        } else {
            let names: Vec<String> = shards.iter().map(|shard| format!("s{shard}")).collect();
            names.join(", ")
        };
        format!("Gather (rows={rows}) from {targets} ({target_count} of {shard_count})")
    }

    /// Appends a stage whose output is a plain list of rows, and returns its index.
    fn add_stage(&mut self, kind: StageKind) -> usize {
        self.stages.push(Stage { kind, builds_hash_set: false });
        self.stages.len() - 1
    }

    /// The columns in `needed`, and those that `exprs` reference.
    fn required_columns<'e>(
        needed: &ColumnSet,
        exprs: impl IntoIterator<Item = &'e PlanExpr>,
    ) -> ColumnSet {
        let mut required = needed.clone();
        exprs.into_iter().for_each(|expr| required.add_expr(expr));
        required
    }

    fn format_conjunction(&self, conditions: &[&PlanExpr]) -> String {
        let terms = conditions.iter().map(|condition| format_expr(condition, self.column_info));
        terms.collect::<Vec<_>>().join(" AND ")
    }

    /// Builds a node of the EXPLAIN tree. `label` is called only if that tree is wanted.
    fn explain_node(
        &self,
        label: impl FnOnce() -> String,
        children: Vec<ExplainNode>,
    ) -> ExplainNode {
        if self.explain_enabled {
            let text = label();
            self.record_growth(NODE_BYTES + text.len() as u64);
            ExplainNode { text, children, ..ExplainNode::default() }
        } else {
            ExplainNode::default()
        }
    }
}

impl Fragment {
    fn position_of(&self, column: ColumnId) -> Option<usize> {
        self.columns.iter().position(|id| *id == column)
    }

    /// Whether rows that are equal on the columns accepted by `includes_column` share a shard.
    fn is_partitioned_by(&self, includes_column: &dyn Fn(ColumnId) -> bool) -> bool {
        match &self.location {
            Location::Shards(_, Some(partitioning)) => partitioning.is_covered_by(includes_column),
            _ => false,
        }
    }

    /// Whether one node has all rows.
    fn is_single_node(&self) -> bool {
        match &self.location {
            Location::Shards(shards, _) => shards.len() <= 1,
            _ => true,
        }
    }
}
