//! Decides how PostgreSQL plans each kind of subquery, which limits the constants that pass into it
//! and out of it. `propagation` explains the three kinds of `Planning`.
//!
//! A plain SELECT in FROM, EXISTS or IN becomes a join. Anything that needs the subquery's rows as
//! a whole, such as grouping or a LIMIT, prevents that. For example, the key in `WHERE c.id = $1`
//! reaches `EXISTS (SELECT FROM orders WHERE customer_id = c.id)`, but not a subquery that counts
//! the same orders.

use super::propagation::Planning;
use super::walker::{Columns, Result, Walker};
use shardlab_sql_syntax::ast::{Query, QueryTerm, Select};

/// The planning that a query's clauses allow. The functions that it calls may restrict it further.
pub(super) fn planning(query: &Query) -> Planning {
    let is_grouped = |select: &Select| {
        select.distinct || !select.distinct_on.is_empty() || !select.group_by.is_empty()
    };
    if query.limit.is_some() || query.offset.is_some() {
        Planning::Separate
    } else if !query.order_by.is_empty() || first_select(query).is_some_and(is_grouped) {
        Planning::Filtered
    } else {
        planning_of_exists(query)
    }
}

/// Like `planning`, but without the clauses that cannot change whether the query has any row.
fn planning_of_exists(query: &Query) -> Planning {
    let is_plain = query.with.is_empty()
        && query.set_operations.is_empty()
        && query.locks.is_empty()
        && query.offset.is_none()
        && first_select(query).is_none_or(|select| select.having.is_none());
    if is_plain { Planning::Flattened } else { Planning::Filtered }
}

fn first_select(query: &Query) -> Option<&Select> {
    if let QueryTerm::Select(select) = &query.first { Some(select) } else { None }
}

impl Walker<'_> {
    /// Runs `walk` in a unit that no constant enters or leaves.
    pub(super) fn separately<T>(&mut self, walk: impl FnOnce(&mut Self) -> T) -> T {
        self.classes.propagation.enter(Planning::Separate);
        let result = walk(self);
        self.classes.propagation.leave([].into());
        result
    }

    /// Runs `walk` in a unit of its own. A filter may be pushed down to the columns that it
    /// returns, unless they are fenced.
    pub(super) fn in_unit(
        &mut self,
        planning: Planning,
        walk: impl FnOnce(&mut Self) -> Result<Columns>,
    ) -> Result<Columns> {
        self.classes.propagation.enter(planning);
        let columns = if planning == Planning::Flattened {
            walk(self)
        } else {
            self.keeping_outer_joins(walk)
        }?;
        let outputs = columns.iter().map(|column| column.term);
        let unfenced = outputs.filter(|&term| !self.classes.terms[term].is_fenced).collect();
        self.classes.propagation.leave(unfenced);
        Ok(columns)
    }

    /// Walks a subquery in an expression, or a lateral one, and gives it its `Access::subquery`.
    pub(super) fn expression_query(
        &mut self,
        query: &Query,
        planning: Planning,
    ) -> Result<Columns> {
        let outer = self.subquery;
        if !query.takes_locks {
            self.last_number += 1;
            self.subquery = self.last_number;
        }
        let columns = self.planned_query(query, planning);
        self.subquery = outer;
        columns
    }

    /// Walks a subquery that is used as a value. Its conditions do not filter the outer tables,
    /// and it runs in full whatever its result is compared with.
    pub(super) fn scalar_query(&mut self, query: &Query) -> Result<Columns> {
        let columns =
            self.preserving_rows(|walker| walker.expression_query(query, Planning::Separate))?;
        // The new scope makes the current query an enclosing one, whose columns stay open.
        self.scoped(|walker| walker.fence(&columns, /* exempt */ &[]))?;
        Ok(columns)
    }

    /// Walks the subquery of an EXISTS in a WHERE or ON condition.
    pub(super) fn exists_query(&mut self, query: &Query) -> Result<()> {
        let unit = self.classes.propagation.next_unit();
        let _output_columns = self.expression_query(query, planning_of_exists(query))?;
        if !self.classes.propagation.is_flattened(unit) {
            self.classes.propagation.restrict(unit, Planning::Separate);
        }
        Ok(())
    }

    /// Walks the subquery of an IN, which becomes a join only if it is not correlated.
    pub(super) fn in_query(&mut self, query: &Query) -> Result<Columns> {
        let (unit, last_outer_block) = (self.classes.propagation.next_unit(), self.last_number);
        let columns =
            self.keeping_outer_joins(|walker| walker.expression_query(query, planning(query)))?;
        self.charge_lookups(1)?;
        if self.is_correlated_after(last_outer_block) {
            self.classes.propagation.restrict(unit, Planning::Separate);
        }
        Ok(columns)
    }
}
