//! Eager aggregation (Yan and Larson, 1995): `SET eager_aggregate = on`.
//!
//! If all aggregates read one join input, it is partially aggregated by its join and grouping
//! columns. A partial state with two matches is merged twice, just as its rows would have counted
//! twice.

use super::{Place, Placed, Planner};
use crate::plan::{Aggregate, ColumnId, Expr, Group, Ids, Operation, Plan, PlanExpr};
use crate::problem::Outcome;
use crate::step::Phase;
use alloc::vec::Vec;

fn column(expr: &PlanExpr) -> Option<ColumnId> {
    if let Expr::Column(id) = expr { Some(*id) } else { None }
}

/// Arguments must be plain columns: an expression could fail on a row that the join discards.
fn is_about(group: &Group, source: &Plan) -> bool {
    let is_own = |it: &PlanExpr| column(it).is_some_and(|id| source.columns.contains(&id));
    group.calls.iter().all(|it| {
        let is_plain = !it.distinct && it.filter.is_none() && it.function != Aggregate::First;
        is_plain && it.function.is_split() && it.argument.as_ref().is_none_or(is_own)
    })
}

impl Planner<'_> {
    /// Returns keys and partial states at the gateway, or `None` if no input qualifies.
    pub(super) fn eager(&mut self, group: &Group, wanted: &Ids) -> Outcome<Option<Placed>> {
        let Operation::Inner(inputs, on) = &group.input.operation else { return Ok(None) };
        let mut columns: Vec<ColumnId> = group.keys.iter().filter_map(column).collect();
        let is_plain = |it: &PlanExpr| matches!(it, Expr::Compare(_, both) if column(&both.0).and(column(&both.1)).is_some());
        let above = Self::wanted(&Ids::of(&columns), on);
        let fits = |source: &Plan| above.has_any(&source.columns) && is_about(group, source);
        if columns.len() < group.keys.len() || !on.iter().all(is_plain) || !inputs.iter().any(fits)
        {
            return Ok(None);
        }
        let mut sources = self.sources(inputs, &Self::wanted(wanted, on))?;
        let largest = (0..inputs.len()).max_by_key(|at| (fits(&inputs[*at]), sources[*at].1.rows));
        let (bit, source) = sources.remove(largest.unwrap_or(0));
        let mut own = source.columns.clone();
        own.retain(|id| above.has(*id));
        let keys: Vec<PlanExpr> = own.iter().map(|id| Expr::Column(*id)).collect();
        let text = "group below the join, a part on each shard".into();
        let mut part = self.grouped(source, &keys, &group.calls, Phase::Partial, text)?;
        if let Place::Shards(_, Some(by)) = &mut part.place {
            by.keep(&|id| own.contains(&id));
        }
        // Allocate fresh column IDs for the partial states.
        let first = self.known.len() as ColumnId;
        for id in first..first + group.width() as ColumnId {
            own.push(id);
            columns.push(id);
        }
        sources.push((bit, Placed { columns: own, rows: (part.rows / 10).max(1), ..part }));
        let needed = Ids::of(&columns);
        let joined = self.in_turn(sources, inputs, on, &needed, u64::MAX)?;
        Ok(Some(self.gather(Self::aligned(joined, &columns), &needed)))
    }
}
