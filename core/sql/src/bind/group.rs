//! Binds GROUP BY and validates references to ungrouped columns.

use super::Binder;
use crate::plan::{
    Aggregate, AggregateCall, ColumnId, Expr, Group, Ids, Operation, Plan, PlanExpr, Turn,
};
use crate::problem::{Outcome, Problem, Span};
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;

/// Replaces each grouping expression with its output column.
struct Keyed<'k>(&'k [(PlanExpr, ColumnId)]);

impl Turn<ColumnId, Box<Plan>, ColumnId, Box<Plan>> for Keyed<'_> {
    fn column(&mut self, column: &ColumnId) -> Outcome<PlanExpr> {
        Ok(Expr::Column(*column))
    }

    fn query(&mut self, query: &Box<Plan>) -> Outcome<Box<Plan>> {
        Ok(query.clone())
    }

    fn whole(&mut self, part: &PlanExpr) -> Option<PlanExpr> {
        let key = self.0.iter().find(|(key, _)| key == part)?;
        Some(Expr::Column(key.1))
    }
}

impl Binder<'_> {
    /// Plans the aggregation and rewrites `outputs` in terms of its columns.
    pub(super) fn grouped(
        &mut self,
        input: Plan,
        keys: Vec<PlanExpr>,
        found: Vec<(AggregateCall, ColumnId)>,
        outputs: &mut [(PlanExpr, Span)],
    ) -> Outcome<Plan> {
        let mut columns = Vec::with_capacity(keys.len() + found.len());
        let mut made = Vec::new();
        for key in &keys {
            if let Expr::Column(id) = key {
                columns.push(*id);
            } else {
                let id = self.made("key", key);
                columns.push(id);
                made.push((key.clone(), id));
            }
        }
        if !made.is_empty() {
            for (output, _) in &mut *outputs {
                *output = output.turn(&mut Keyed(&made))?;
            }
        }
        let mut known = Ids::of(&columns);
        let mut calls = Vec::with_capacity(found.len());
        for (call, id) in found {
            columns.push(id);
            calls.push(call);
        }
        let inside = Ids::of(&input.columns);
        for (output, span) in outputs.iter() {
            for id in Ids::named(output).iter().filter(|it| inside.has(*it)) {
                if known.has(id) {
                    continue;
                }
                if !self.dialect.is_sqlite() && !self.follows(id, &keys) {
                    let name = &self.columns[id as usize].name;
                    let message = format!("{name} is neither in GROUP BY nor in an aggregate");
                    return Err(Problem::at(*span, message)
                        .hint("a group has many rows: add it to GROUP BY, or take max() of it"));
                }
                // Take an ungrouped column from the group's first row.
                known.add(id);
                columns.push(id);
                calls.push(AggregateCall {
                    function: Aggregate::First,
                    argument: Some(Expr::Column(id)),
                    separator: None,
                    distinct: false,
                    filter: None,
                });
            }
        }
        Ok(Plan { operation: Operation::Group(Group { input, keys, calls }.into()), columns })
    }

    /// Whether `keys` include the primary key of the column's table.
    fn follows(&self, id: ColumnId, keys: &[PlanExpr]) -> bool {
        let Some((table, _, first)) = &self.columns[id as usize].source else { return false };
        let has = |at: &usize| keys.contains(&Expr::Column(first + *at as ColumnId));
        table.indexes.iter().any(|index| index.primary && index.columns.iter().all(has))
    }
}
