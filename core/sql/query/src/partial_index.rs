//! Partial index predicates, and the implication test that lets a query use such an index.
//!
//! A partial index holds only the rows that satisfy its predicate, so a query may use it only if
//! the query's filter implies the predicate. Like SQLite, we test that by comparing the structure
//! of the two conditions. The test is sound but incomplete: a missed implication costs a table
//! scan, and never gives a wrong result.
//!
//! For example, an index `WHERE price IS NOT NULL` serves the filter `price > 5 AND color = 'red'`.
//! An index `WHERE price > 0` does not, because the test knows no arithmetic.

use crate::constraints::references;
use crate::executor::{Executor, PhysicalExpr, ResourceMeter};
use crate::optimizer::compile_scalar;
use crate::plan::{ColumnId, ColumnSet, Expr, PlanExpr};
use alloc::vec::Vec;
use shardlab_sql_value::{Dialect, SqlResult, Value};

/// The WHERE clause of a partial index, compiled for the rows of its table.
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
        let columns =
            (0..ids.len()).filter(|position| referenced.contains(ids[*position])).collect();
        Ok(Self { condition: compile_scalar(condition, ids)?, columns, dialect })
    }

    /// The predicate `extra AND existing`, for a table with `width` columns.
    pub fn restrict(
        existing: Option<Self>,
        extra: PhysicalExpr,
        width: usize,
        dialect: Dialect,
    ) -> Self {
        let existing = existing.map(|predicate| predicate.condition);
        let condition = Expr::And([extra].into_iter().chain(existing).collect());
        let columns = (0..width).filter(|position| references(&condition, *position)).collect();
        Self { condition, columns, dialect }
    }

    /// Recovers `existing` from a result of [`Self::restrict`].
    #[must_use]
    pub fn unrestrict(mut self) -> Option<Self> {
        let Expr::And(terms) = &self.condition else { return Some(self) };
        let condition = terms.get(1)?.clone();
        self.columns.retain(|position| references(&condition, *position));
        Some(Self { condition, ..self })
    }

    /// Whether the predicate is true for `row`, as opposed to false or NULL.
    pub fn matches_row(&self, row: &[Value], meter: &ResourceMeter) -> SqlResult<bool> {
        let executor = Executor::scalar(self.dialect, meter);
        Ok(executor.evaluate_predicate(&self.condition, row)? == Some(true))
    }

    /// Whether the index provably contains every row that satisfies `premise`.
    #[must_use]
    pub fn is_implied_by(&self, premise: &PhysicalExpr) -> bool {
        implies(premise, &self.condition)
    }
}

/// Whether `conclusion` is certainly true for every row for which `premise` is true.
fn implies(premise: &PhysicalExpr, conclusion: &PhysicalExpr) -> bool {
    match (premise, conclusion) {
        _ if premise == conclusion => true,
        // The conclusion is split first, because each of its terms may follow from a different term
        // of the premise, as when `a AND b` implies `b AND a`.
        (_, Expr::And(terms)) => terms.iter().all(|term| implies(premise, term)),
        (Expr::And(terms), _) => terms.iter().any(|term| implies(term, conclusion)),
        (_, Expr::Or(terms)) => terms.iter().any(|term| implies(premise, term)),
        // A comparison can be true only if neither operand is NULL.
        (Expr::Compare(_, operands), Expr::IsNull { operand, negated: true }) => {
            let (left, right) = &**operands;
            *left == **operand || *right == **operand
        }
        _ => false,
    }
}
