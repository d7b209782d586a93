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
mod key_lists;
mod known_values;
mod push_down_filter;
mod simplify;
mod volatility;
mod walk;

pub(crate) use constant_folding::{bare_literal, is_foldable};
pub use constant_folding::{compile_scalar, fold_constants};
pub(crate) use key_lists::MAX_UNHASHED_KEYS;
pub use push_down_filter::{has_subquery, push_down_filters};
pub use volatility::is_volatile_plan;
pub use volatility::{has_volatile_call, is_volatile};

use crate::plan::{ColumnInfo, LogicalPlan};
use shardlab_sql_value::Dialect;

/// Gives each scan the simplest and strongest filter, from which the planner selects shards and
/// indexes. `columns` describes the statement's columns, by ID.
pub fn optimize(mut plan: LogicalPlan, columns: &[ColumnInfo], dialect: Dialect) -> LogicalPlan {
    simplify::Simplifier { columns, dialect }.simplify_query(&mut plan);
    infer_filters::infer_filters(&mut plan, &known_values::KnownValues::default(), columns);
    plan
}
