//! Describes the reads and writes of SERIALIZABLE transactions, so that `ssi` can find conflicts.
//!
//! Recording the rows that a query returned would miss *phantoms*: rows that another transaction
//! inserts or changes so that the query would have returned them. A predicate lock therefore
//! records the conditions of a table scan, and a write conflicts with it if the row may satisfy
//! them before or after the write. PostgreSQL approximates this with tuple and page locks.
//!
//! For example, `SELECT * FROM t WHERE n > 10` conflicts with the insertion of a row with n = 12,
//! and with an update of n from 12 to 5, but not with an update from 3 to 5.

use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::Table;
use shardlab_sql_query::contents::{ValueVisitor, visit_expr};
use shardlab_sql_query::executor::{PhysicalExpr, may_satisfy};
use shardlab_sql_query::optimizer::compile_scalar;
use shardlab_sql_query::plan::size::NODE_BYTES;
use shardlab_sql_query::plan::{LogicalOp, LogicalPlan, PlanExpr};
use shardlab_sql_value::memory::values_bytes;
use shardlab_sql_value::{Dialect, Row, Value};

/// A record that a transaction has read the rows of a table that satisfy all `conditions`. Like
/// PostgreSQL's SIREAD locks, it blocks nobody.
#[derive(Clone, Debug)]
pub struct PredicateLock {
    table: Rc<str>,
    /// The `TableVersion::row_format` to whose columns the conditions refer.
    row_format: u32,
    conditions: Vec<PhysicalExpr>,
    /// The dialect in which the read evaluated `conditions`, which decides the result of a cast.
    dialect: Dialect,
    /// Restricts the lock to one row.
    row_id: Option<Value>,
}

/// The before or after image of a row that a transaction has written.
#[derive(Clone, Debug)]
pub struct WrittenRow {
    pub table: Rc<str>,
    /// The `TableVersion::row_format` of the image.
    pub row_format: u32,
    /// `None` if the gateway does not have the image, which then matches every predicate.
    pub image: Option<Row>,
}

/// Returns one lock for each table scan in the plan, including subqueries.
pub(crate) fn predicate_locks(plan: &LogicalPlan, dialect: Dialect) -> Vec<PredicateLock> {
    let mut locks = Vec::new();
    collect_locks(plan, dialect, &mut locks);
    locks
}

fn collect_locks(plan: &LogicalPlan, dialect: Dialect, locks: &mut Vec<PredicateLock>) {
    let lock = |table: &Table, conditions| PredicateLock {
        table: table.name.as_str().into(),
        row_format: table.version.row_format(),
        conditions,
        dialect,
        row_id: None,
    };
    match &plan.operation {
        LogicalOp::Scan(table) => locks.push(lock(table, Vec::new())),
        LogicalOp::Filter(input, conditions) => match &input.operation {
            LogicalOp::Scan(table) => {
                // A condition with a subquery does not compile. Dropping it is safe: it only widens
                // the lock.
                let predicates = conditions
                    .iter()
                    .filter_map(|condition| compile_scalar(condition, &input.columns).ok());
                locks.push(lock(table, predicates.collect()));
            }
            _ => collect_locks(input, dialect, locks),
        },
        _ => plan.for_each_input(&mut |input| collect_locks(input, dialect, locks)),
    }
    plan.for_each_expr(&mut |expr| collect_subquery_locks(expr, dialect, locks));
}

fn collect_subquery_locks(expr: &PlanExpr, dialect: Dialect, locks: &mut Vec<PredicateLock>) {
    if let Some(query) = expr.subquery() {
        collect_locks(query, dialect, locks);
    }
    expr.for_each_child(&mut |child| collect_subquery_locks(child, dialect, locks));
}

impl PredicateLock {
    /// The memory that the lock keeps until the certifier forgets its transaction. That outlasts
    /// the plan, so the constants in its conditions count too.
    pub(crate) fn memory_bytes(&self) -> u64 {
        fn condition_bytes(condition: &PhysicalExpr) -> u64 {
            let mut bytes = NODE_BYTES;
            condition.for_each_child(&mut |child| bytes += condition_bytes(child));
            bytes
        }
        let mut bytes = NODE_BYTES + self.conditions.iter().map(condition_bytes).sum::<u64>();
        self.visit_values(&mut |_table, values| bytes += values_bytes(values));
        bytes
    }

    pub(crate) fn visit_values(&self, visit: ValueVisitor<'_>) {
        self.conditions.iter().for_each(|condition| visit_expr(condition, visit));
    }

    pub(crate) fn conditions_mut(&mut self) -> &mut [PhysicalExpr] {
        &mut self.conditions
    }

    pub(crate) fn on_row(table: &Table, row: &Row) -> Self {
        Self {
            table: table.name.as_str().into(),
            row_format: table.version.row_format(),
            conditions: Vec::new(),
            dialect: Dialect::default(),
            row_id: row.last().cloned(),
        }
    }

    /// Whether the write may have changed the result of the read.
    pub(super) fn covers(&self, written: &WrittenRow) -> bool {
        if self.table != written.table {
            return false;
        }
        let Some(row) = &written.image else { return true };
        // The conditions say nothing about a row with other columns, so it is assumed to match.
        self.row_id.as_ref().is_none_or(|id| row.last() == Some(id))
            && (self.row_format != written.row_format
                || may_satisfy(row, &self.conditions, self.dialect))
    }
}

#[cfg(test)]
mod tests {
    use super::{Dialect, PhysicalExpr, PredicateLock, Value, WrittenRow};
    use alloc::{boxed::Box, vec};
    use shardlab_sql_query::executor::ColumnSlot;
    use shardlab_sql_value::{Type, operator::Comparison};

    #[test]
    fn conditions_are_evaluated_in_the_dialect_of_the_read() {
        let column = Box::new(PhysicalExpr::Column(ColumnSlot::Local(0)));
        let operands =
            (PhysicalExpr::Cast(column, Type::Integer), PhysicalExpr::Literal(Value::Integer(1)));
        let conditions = vec![PhysicalExpr::Compare(Comparison::Equal, Box::new(operands))];
        let lock = PredicateLock {
            table: "t".into(),
            row_format: 1,
            conditions,
            dialect: Dialect::Sqlite,
            row_id: None,
        };
        // SQLite truncates 1.7 to 1, whereas PostgreSQL rounds it to 2.
        assert!(lock.covers(&WrittenRow {
            table: "t".into(),
            row_format: 1,
            image: Some([Value::Real(1.7)].into())
        }));
    }
}
