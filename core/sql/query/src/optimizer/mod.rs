//! Rule-based rewrites of logical plans.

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

/// Brings each scan the simplest and strongest filter, from which the planner selects shards and
/// indexes.
pub fn optimize(mut plan: LogicalPlan, columns: &[ColumnInfo], dialect: Dialect) -> LogicalPlan {
    simplify::Simplifier { columns, dialect }.simplify_query(&mut plan);
    infer_filters::infer_filters(&mut plan, &known_values::KnownValues::default());
    plan
}
