//! Rule-based rewrites of logical plans, applied between the binder and the distributed planner.
//!
//! The planner can skip shards and use indexes only if a scan has a filter directly above it that
//! compares a bare column with constants. The rewrites here produce such filters:
//!
//! 1. `simplify` folds constants and removes needless casts and terms.
//! 2. `push_down_filter` moves each condition as close to the scans as is correct.
//! 3. `infer_filters` adds conditions that the others imply.
//!
//! For example, in `a JOIN b ON a.k = b.k WHERE b.k = 2 + 3`, the filter becomes `b.k = 5`, moves
//! to the scan of `b`, and gives the scan of `a` the filter `a.k = 5`.
//!
//! No rewrite here consults statistics. Choices that depend on cost, such as the join order, belong
//! to the distributed planner.

mod constant_folding;
mod disjunctions;
mod infer_filters;
mod inlining;
mod key_lists;
mod known_values;
mod push_down_filter;
mod simplify;
mod volatility;
mod walk;

pub(crate) use constant_folding::{bare_literal, is_foldable};
pub use constant_folding::{compile_scalar, fold_constants};
pub(crate) use key_lists::MAX_UNHASHED_KEYS;
pub use push_down_filter::has_subquery;
pub(crate) use push_down_filter::{push_conditions, treats_equals_alike};
pub use volatility::is_volatile_plan;
pub use volatility::{has_volatile_call, is_volatile};

use crate::plan::{ColumnInfo, LogicalPlan, PlanExpr};
use alloc::vec::Vec;
use shardlab_sql_value::Dialect;
use shardlab_sql_value::limits::MAX_OPTIMIZER_GROWTH_BYTES;
use shardlab_sql_value::memory::MemoryBudget;

/// The state that all rewrites of one plan share.
#[derive(Clone, Copy)]
pub(crate) struct RewriteContext<'c> {
    /// The statement's columns, by ID.
    pub(crate) columns: &'c [ColumnInfo],
    /// Pays for the conditions that rewrites copy or derive (see `plan::size`).
    pub(crate) memory: &'c MemoryBudget,
}

impl RewriteContext<'_> {
    /// Charges a rewrite that adds `bytes` to the plan. Returns false if it must be skipped.
    fn try_grow(self, bytes: u64) -> bool {
        self.memory.charge(bytes).is_ok()
    }
}

/// Runs only predicate pushdown, on the plan's filters and the extra `conditions`.
pub fn push_down_filters(
    plan: LogicalPlan,
    conditions: Vec<PlanExpr>,
    columns: &[ColumnInfo],
) -> LogicalPlan {
    let memory = MemoryBudget::new(MAX_OPTIMIZER_GROWTH_BYTES);
    push_conditions(plan, conditions, RewriteContext { columns, memory: &memory })
}

/// Gives each scan the simplest and strongest filter, from which the planner selects shards and
/// indexes. `columns` describes the statement's columns, by ID.
pub fn optimize(plan: LogicalPlan, columns: &[ColumnInfo], dialect: Dialect) -> LogicalPlan {
    optimize_within(plan, columns, dialect, &MemoryBudget::default())
}

/// Like `optimize`, for a statement that has the budget `memory`. Nothing is charged to it yet.
pub fn optimize_within(
    mut plan: LogicalPlan,
    columns: &[ColumnInfo],
    dialect: Dialect,
    memory: &MemoryBudget,
) -> LogicalPlan {
    // Rewrites are optional, so they get at most a quarter of the budget. The rest is needed to
    // compile their results and to run the query.
    let allowance = MAX_OPTIMIZER_GROWTH_BYTES.min(memory.available() / 4);
    let memory = MemoryBudget::new(allowance);
    let context = RewriteContext { columns, memory: &memory };
    simplify::Simplifier { context, dialect }.simplify_query(&mut plan);
    infer_filters::infer_filters(&mut plan, &known_values::KnownValues::default(), context);
    plan
}
