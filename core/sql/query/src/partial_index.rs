//! Partial index predicates, and the implication test that lets a query use such an index.

use crate::executor::{Executor, PhysicalExpr, ResourceMeter};
use crate::optimizer::compile_scalar;
use crate::plan::{ColumnId, ColumnSet, Expr, PlanExpr};
use alloc::vec::Vec;
use shardlab_sql_value::{Dialect, SqlResult, Value, limits};

#[derive(Clone, Debug, PartialEq)]
pub struct IndexPredicate {
    pub condition: PhysicalExpr,
    /// Positions of the referenced columns.
    pub columns: Vec<usize>,
    dialect: Dialect,
}

impl IndexPredicate {
    /// Compiles `condition`; `ids` lists the table's columns in order.
    pub fn new(condition: &PlanExpr, ids: &[ColumnId], dialect: Dialect) -> SqlResult<Self> {
        let referenced = ColumnSet::from_expr(condition);
        let columns = (0..ids.len()).filter(|i| referenced.contains(ids[*i])).collect();
        Ok(Self { condition: compile_scalar(condition, ids)?, columns, dialect })
    }

    /// Adds a conjunct on rows of `width` columns.
    pub fn restrict(
        this: Option<Self>,
        extra: PhysicalExpr,
        width: usize,
        dialect: Dialect,
    ) -> Self {
        let condition = Expr::And([extra].into_iter().chain(this.map(|it| it.condition)).collect());
        Self {
            columns: (0..width)
                .filter(|it| crate::constraints::references(&condition, *it))
                .collect(),
            condition,
            dialect,
        }
    }

    pub fn matches_row(&self, row: &[Value]) -> SqlResult<bool> {
        let meter = ResourceMeter::new(limits::DEFAULT_WORK_LIMIT);
        let executor = Executor {
            dialect: self.dialect,
            store: None,
            stage_outputs: &[],
            outer: None,
            meter: &meter,
        };
        Ok(executor.evaluate_predicate(&self.condition, row)? == Some(true))
    }

    /// Whether the index provably contains every row that satisfies `premise`.
    #[must_use]
    pub fn is_implied_by(&self, premise: &PhysicalExpr) -> bool {
        implies(premise, &self.condition)
    }
}

/// Sound but incomplete, after SQLite: terms must match syntactically, and a comparison implies
/// that its operands are not NULL.
fn implies(premise: &PhysicalExpr, conclusion: &PhysicalExpr) -> bool {
    match (premise, conclusion) {
        _ if premise == conclusion => true,
        (_, Expr::And(terms)) => terms.iter().all(|it| implies(premise, it)),
        (Expr::And(terms), _) => terms.iter().any(|it| implies(it, conclusion)),
        (_, Expr::Or(terms)) => terms.iter().any(|it| implies(premise, it)),
        (Expr::Compare(_, operands), Expr::IsNull { operand, negated: true }) => {
            operands.0 == **operand || operands.1 == **operand
        }
        _ => false,
    }
}
