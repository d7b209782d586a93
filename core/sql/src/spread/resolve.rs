//! Compiles logical expressions: resolves column IDs to row offsets and plans subqueries.

use super::prune::pruned;
use super::{By, Frame, Place, Placed, Planner, Ship, Stage, Work};
use crate::operator::Comparison;
use crate::plan::{ColumnId, Expr, Ids, Operation, Plan, PlanExpr, Turn};
use crate::problem::{Outcome, Problem};
use crate::step::{Code, Inner, Slot};
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;

struct Resolve<'a, 'p> {
    planner: &'a mut Planner<'p>,
    columns: &'a [ColumnId],
    on_shards: bool,
    ships: &'a mut Vec<Ship>,
    /// Whether the next subquery is the operand of IN.
    is_set: bool,
}

impl Turn<ColumnId, Box<Plan>, Slot, Inner> for Resolve<'_, '_> {
    fn column(&mut self, column: &ColumnId) -> Outcome<Code> {
        if let Some(at) = self.columns.iter().position(|it| it == column) {
            return Ok(Expr::Column(Slot::Here(at)));
        }
        for (up, frame) in self.planner.frames.iter().rev().enumerate() {
            if let Some(at) = frame.columns.iter().position(|it| it == column) {
                return Ok(Expr::Column(Slot::Up(up, at)));
            }
        }
        let name = self.planner.known.get(*column as usize).map_or("?", |it| it.name.as_str());
        Err(Problem::new(format!("the planner has lost column {name}")))
    }

    fn query(&mut self, query: &Box<Plan>) -> Outcome<Inner> {
        let is_set = core::mem::take(&mut self.is_set);
        let planner = &mut *self.planner;
        let named = Ids::of_plan(query);
        let is_own = named.has_any(self.columns);
        if !is_own && !planner.frames.iter().any(|it| named.has_any(&it.columns)) {
            // Uncorrelated: run once, as an earlier stage.
            let stage = planner.compute(query, is_set)?;
            if self.on_shards {
                self.ships.push(Ship { stage, split: None });
            }
            return Ok(Inner::Done(stage));
        }
        planner.frames.push(Frame { columns: self.columns.to_vec() });
        let was_inside = core::mem::replace(&mut planner.inside, self.on_shards);
        let needed = Ids::of(&query.columns);
        let placed = planner.place(query, &needed)?;
        let mut placed = planner.gather(Planner::aligned(placed, &query.columns), &needed);
        planner.inside = was_inside;
        planner.frames.pop();
        self.ships.append(&mut placed.ships);
        let note = planner.note(|| "for each such row:".into(), alloc::vec![placed.note]);
        planner.queries.push(note);
        let own = (0..self.columns.len()).filter(|at| named.has(self.columns[*at]));
        Ok(Inner::Run(placed.step.into(), own.collect()))
    }

    fn whole(&mut self, part: &PlanExpr) -> Option<Code> {
        self.is_set |= matches!(part, Expr::InQuery(..));
        None
    }
}

impl Planner<'_> {
    pub(super) fn codes(
        &mut self,
        exprs: &[PlanExpr],
        columns: &[ColumnId],
        on_shards: bool,
        ships: &mut Vec<Ship>,
    ) -> Outcome<Vec<Code>> {
        let mut codes = Vec::with_capacity(exprs.len());
        for expr in exprs {
            codes.push(self.code(expr, columns, on_shards, ships)?);
        }
        Ok(codes)
    }

    pub(super) fn code(
        &mut self,
        expr: &PlanExpr,
        columns: &[ColumnId],
        on_shards: bool,
        ships: &mut Vec<Ship>,
    ) -> Outcome<Code> {
        expr.turn(&mut Resolve { planner: self, columns, on_shards, ships, is_set: false })
    }

    pub(super) fn code_at(&mut self, expr: &PlanExpr, placed: &mut Placed) -> Outcome<Code> {
        let on_shards = self.inside || matches!(placed.place, Place::Copied | Place::Shards(..));
        // Subqueries and outer references pin the fragment to the gateway.
        if placed.place == Place::Free && !on_shards && self.is_bound(expr) {
            placed.place = Place::Gateway;
        }
        let columns = core::mem::take(&mut placed.columns);
        let code = self.code(expr, &columns, on_shards, &mut placed.ships);
        placed.columns = columns;
        code
    }

    pub(super) fn is_bound(&self, expr: &PlanExpr) -> bool {
        let is_named = || {
            let named = Ids::named(expr);
            self.frames.iter().any(|it| named.has_any(&it.columns))
        };
        crate::rule::has_query(expr) || !self.frames.is_empty() && is_named()
    }

    /// Adds a gateway stage for `query` and returns its index.
    fn compute(&mut self, query: &Plan, is_set: bool) -> Outcome<usize> {
        let frames = core::mem::take(&mut self.frames);
        let was_inside = core::mem::replace(&mut self.inside, false);
        let needed = Ids::of(&query.columns);
        let placed = self.place(query, &needed)?;
        let placed = self.gather(Self::aligned(placed, &query.columns), &needed);
        self.frames = frames;
        self.inside = was_inside;
        let note = self.note(|| "once, before the rest:".into(), alloc::vec![placed.note]);
        self.queries.push(note);
        self.stages.push(Stage { work: Work::Compute(placed.step), is_set });
        Ok(self.stages.len() - 1)
    }

    pub(super) fn is_known(&self, expr: &PlanExpr, placed: &Placed) -> bool {
        if self.inside || matches!(placed.place, Place::Gateway | Place::Free) {
            return true;
        }
        // The outer rows are at the gateway.
        let named = Ids::named(expr);
        if self.frames.iter().any(|it| named.has_any(&it.columns)) {
            return false;
        }
        self.has_queries_at_hand(expr, placed)
    }

    fn has_queries_at_hand(&self, expr: &PlanExpr, placed: &Placed) -> bool {
        let mut is_known = true;
        if let Some(query) = expr.own_query()
            && Ids::of_plan(query).has_any(&placed.columns)
        {
            is_known = self.is_at_hand(query, &[], placed);
        }
        expr.parts(&mut |part| is_known = is_known && self.has_queries_at_hand(part, placed));
        is_known
    }

    /// Whether the outer row's shard has all rows that `query` reads.
    fn is_at_hand(&self, query: &Plan, conditions: &[PlanExpr], placed: &Placed) -> bool {
        let mut at_hand = true;
        match &query.operation {
            Operation::Scan(table) => {
                let rule = &table.sharding.rule;
                if self.shards == 1 || *rule == crate::shard::Rule::Reference {
                    return true;
                }
                let Place::Shards(shards, by) = &placed.place else { return false };
                let key = table.sharding.key(&query.columns);
                if let (1, Some(found)) =
                    (shards.len(), pruned(rule, &key, self.shards, conditions))
                {
                    return found == *shards;
                }
                let mut pairs = Vec::new();
                for condition in conditions {
                    if let Expr::Compare(Comparison::Equal, both) = condition {
                        pairs.push((&both.0, &both.1));
                        pairs.push((&both.1, &both.0));
                    }
                }
                return by.as_ref().is_some_and(|by| by.is_with(&By::new(rule, key), &pairs));
            }
            Operation::Filter(input, conditions) => {
                at_hand = self.is_at_hand(input, conditions, placed);
            }
            _ => {
                query.inputs(&mut |input| at_hand = at_hand && self.is_at_hand(input, &[], placed));
            }
        }
        // Nested subqueries must be local too.
        query.expressions(&mut |it| at_hand = at_hand && self.is_all_at_hand(it, placed));
        at_hand
    }

    fn is_all_at_hand(&self, expr: &PlanExpr, placed: &Placed) -> bool {
        let mut at_hand = expr.own_query().is_none_or(|query| self.is_at_hand(query, &[], placed));
        expr.parts(&mut |part| at_hand = at_hand && self.is_all_at_hand(part, placed));
        at_hand
    }
}
