//! Predicate pushdown.

use super::factor::factor;
use super::transitive::transitive;
use crate::plan::{
    ColumnId, Expr, Group, Ids, Lateral, Operation, Outer, Plan, PlanExpr, Recursive, Turn,
};
use crate::problem::Outcome;
use alloc::boxed::Box;
use alloc::vec::Vec;

/// Pushes the plan's filters, and the extra `conditions`, as close to the scans as possible.
pub fn push(plan: Plan, mut conditions: Vec<PlanExpr>) -> Plan {
    let Plan { operation, columns } = plan;
    let (operation, above) = match operation {
        Operation::Filter(input, mut own) => {
            own.append(&mut conditions);
            return push(*input, own);
        }
        Operation::Inner(inputs, mut on) => {
            on.append(&mut conditions);
            (below_inner(inputs, on), Vec::new())
        }
        Operation::Outer(outer) => below_outer(*outer, conditions),
        Operation::Project(input, exprs) => {
            let pairs = columns.iter().copied().zip(exprs.iter());
            let (down, above) = substituted(conditions, &pairs.collect::<Vec<_>>());
            (Operation::Project(push(*input, down).into(), exprs), above)
        }
        Operation::Group(group) => {
            let Group { input, keys, calls } = *group;
            // Only predicates on grouping keys commute with aggregation.
            let is_key = |condition: &PlanExpr| {
                let named = Ids::named(condition);
                !keys.is_empty() && !named.has_any(&columns[keys.len()..])
            };
            let (of_keys, mut above): (Vec<_>, Vec<_>) = conditions.into_iter().partition(is_key);
            let pairs = columns.iter().copied().zip(keys.iter());
            let (down, mut rest) = substituted(of_keys, &pairs.collect::<Vec<_>>());
            above.append(&mut rest);
            (Operation::Group(Group { input: push(input, down), keys, calls }.into()), above)
        }
        Operation::Sort(input, keys) => {
            (Operation::Sort(push(*input, conditions).into(), keys), Vec::new())
        }
        Operation::Distinct(input) => {
            (Operation::Distinct(push(*input, conditions).into()), Vec::new())
        }
        Operation::Limit(input, skip, count) => {
            (Operation::Limit(push(*input, Vec::new()).into(), skip, count), conditions)
        }
        Operation::First(input, keys) => {
            (Operation::First(push(*input, Vec::new()).into(), keys), conditions)
        }
        Operation::Lateral(lateral) => below_lateral(*lateral, conditions),
        // Filtering the input would change the window frames.
        Operation::Window(input, calls) => {
            (Operation::Window(push(*input, Vec::new()).into(), calls), conditions)
        }
        Operation::Set(operator, inputs) => {
            let is_plain = |it: &PlanExpr| !has_query(it);
            let (down, above): (Vec<_>, Vec<_>) = conditions.into_iter().partition(is_plain);
            let inputs = inputs.into_iter().map(|input| {
                let own: Vec<PlanExpr> = input.columns.iter().map(|id| Expr::Column(*id)).collect();
                let pairs = columns.iter().copied().zip(own.iter());
                let (down, _) = substituted(down.clone(), &pairs.collect::<Vec<_>>());
                push(input, down)
            });
            (Operation::Set(operator, inputs.collect()), above)
        }
        // Filtering one iteration would also drop the rows derived from it.
        Operation::Recursive(recursive) => {
            let (base, next) = (recursive.base, recursive.next);
            let (base, next) = (push(base, Vec::new()), push(next, Vec::new()));
            (Operation::Recursive(Recursive { base, next, ..*recursive }.into()), conditions)
        }
        operation @ (Operation::Scan(_)
        | Operation::Values(_)
        | Operation::Series(..)
        | Operation::Round(_)) => (operation, conditions),
    };
    let plan = Plan { operation, columns };
    if above.is_empty() {
        return plan;
    }
    Plan { columns: plan.columns.clone(), operation: Operation::Filter(plan.into(), above) }
}

pub fn has_query(expr: &PlanExpr) -> bool {
    let mut found = expr.own_query().is_some();
    expr.parts(&mut |part| found = found || has_query(part));
    found
}

fn asks_each(expr: &PlanExpr, source: &Plan) -> bool {
    let mut found = expr.own_query().is_some_and(|it| Ids::of_plan(it).has_any(&source.columns));
    expr.parts(&mut |part| found = found || asks_each(part, source));
    found
}

fn below_inner(inputs: Vec<Plan>, mut on: Vec<PlanExpr>) -> Operation {
    factor(&mut on);
    transitive(&mut on);
    let mut down: Vec<Vec<PlanExpr>> = inputs.iter().map(|_| Vec::new()).collect();
    let mut stay = Vec::new();
    for condition in on {
        let named = Ids::named(&condition);
        let mut about = (0..inputs.len()).filter(|at| named.has_any(&inputs[*at].columns));
        match (about.next(), about.next()) {
            // Correlated subqueries run after the join has reduced the rows.
            (Some(at), None) if inputs.len() == 1 || !asks_each(&condition, &inputs[at]) => {
                down[at].push(condition);
            }
            _ => stay.push(condition),
        }
    }
    let inputs = inputs.into_iter().zip(down).map(|(input, down)| push(input, down));
    Operation::Inner(inputs.collect(), stay)
}

fn below_outer(outer: Outer, conditions: Vec<PlanExpr>) -> (Operation, Vec<PlanExpr>) {
    let Outer { left, right, full, mut on } = outer;
    let is_about = |condition: &PlanExpr, side: &Plan, other: &Plan| {
        let named = Ids::named(condition);
        named.has_any(&side.columns) && !named.has_any(&other.columns) && !has_query(condition)
    };
    // A null-rejecting predicate reduces a left join to an inner join.
    let refuses = |it: &PlanExpr| refuses_null(it, &Ids::of(&right.columns));
    if !full && conditions.iter().any(refuses) {
        on.extend(conditions);
        return (below_inner(alloc::vec![left, right], on), Vec::new());
    }
    let (mut to_left, mut to_right, mut above, mut stay) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for condition in conditions {
        let place =
            if !full && is_about(&condition, &left, &right) { &mut to_left } else { &mut above };
        place.push(condition);
    }
    for condition in on {
        let place =
            if !full && is_about(&condition, &right, &left) { &mut to_right } else { &mut stay };
        place.push(condition);
    }
    let (left, right) = (push(left, to_left), push(right, to_right));
    (Operation::Outer(Outer { left, right, full, on: stay }.into()), above)
}

/// The right side sees the left row, so it can evaluate predicates on both.
fn below_lateral(lateral: Lateral, conditions: Vec<PlanExpr>) -> (Operation, Vec<PlanExpr>) {
    let Lateral { left, right, outer } = lateral;
    let (mut to_left, mut to_right, mut above) = (Vec::new(), Vec::new(), Vec::new());
    for condition in conditions {
        let is_own = !Ids::named(&condition).has_any(&right.columns);
        let place = match has_query(&condition) {
            true => &mut above,
            false if is_own => &mut to_left,
            false if outer => &mut above,
            false => &mut to_right,
        };
        place.push(condition);
    }
    let (left, right) = (push(left, to_left), push(right, to_right));
    (Operation::Lateral(Lateral { left, right, outer }.into()), above)
}

/// Whether `condition` cannot be true when all `columns` are NULL.
fn refuses_null(condition: &PlanExpr, columns: &Ids) -> bool {
    fn is_null(expr: &PlanExpr, columns: &Ids) -> bool {
        match expr {
            Expr::Column(id) => columns.has(*id),
            Expr::Negate(it) | Expr::Cast(it, _) | Expr::Prefer(it, _) => is_null(it, columns),
            Expr::Chain(first, rest) => {
                is_null(first, columns) || rest.iter().any(|(_, it)| is_null(it, columns))
            }
            _ => false,
        }
    }
    match condition {
        Expr::Compare(_, both) => is_null(&both.0, columns) || is_null(&both.1, columns),
        Expr::Between(all, false) => is_null(&all.0, columns),
        Expr::In(it, list, _) => !list.is_empty() && is_null(it, columns),
        Expr::IsNull(it, true) => is_null(it, columns),
        Expr::Like(all, _) => is_null(&all.0, columns),
        Expr::All(parts) => parts.iter().any(|it| refuses_null(it, columns)),
        Expr::Any(parts) => parts.iter().all(|it| refuses_null(it, columns)),
        _ => false,
    }
}

struct Below<'p>(&'p [(ColumnId, &'p PlanExpr)]);

impl Turn<ColumnId, Box<Plan>, ColumnId, Box<Plan>> for Below<'_> {
    fn column(&mut self, column: &ColumnId) -> Outcome<PlanExpr> {
        let made = self.0.iter().find(|(id, _)| id == column);
        Ok(made.map_or(Expr::Column(*column), |(_, expr)| (*expr).clone()))
    }

    fn query(&mut self, query: &Box<Plan>) -> Outcome<Box<Plan>> {
        Ok(query.clone())
    }
}

fn size(expr: &PlanExpr) -> usize {
    let mut all = 1;
    expr.parts(&mut |part| all += size(part));
    all
}

/// Inlines column definitions. Returns the pushable and the retained predicates.
fn substituted(
    conditions: Vec<PlanExpr>,
    pairs: &[(ColumnId, &PlanExpr)],
) -> (Vec<PlanExpr>, Vec<PlanExpr>) {
    let (mut down, mut above) = (Vec::new(), Vec::new());
    for condition in conditions {
        let named = Ids::named(&condition);
        let mut made = pairs.iter().filter(|(id, _)| named.has(*id));
        let changes = made.clone().any(|(id, expr)| **expr != Expr::Column(*id));
        // Never duplicate a subquery.
        let is_dear = made.any(|(_, expr)| has_query(expr));
        if !changes {
            down.push(condition);
        } else if is_dear || has_query(&condition) {
            above.push(condition);
        } else {
            match condition.turn(&mut Below(pairs)) {
                // Nested projections could grow the predicate exponentially.
                Ok(turned) if size(&turned) <= size(&condition) + 256 => down.push(turned),
                _ => above.push(condition),
            }
        }
    }
    (down, above)
}
