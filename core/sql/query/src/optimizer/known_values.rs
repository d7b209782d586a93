//! Finds the columns that can hold only a few known values.

use crate::plan::{ColumnId, Expr, LogicalOp, LogicalPlan, PlanExpr};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{Dialect, Type, Value, cast};

/// Longer lists are not tracked. They would rarely exclude a shard.
const MAX_VALUES: usize = 4_096;

/// Sorted, without duplicates or NULL.
type ValueList = Rc<[Value]>;

/// **Invariant:** each column is NULL or equals one of its listed values. Allowing NULL keeps this
/// true through outer joins, and loses nothing, since NULL satisfies no equality.
#[derive(Clone, Debug, Default)]
pub(super) struct KnownValues(BTreeMap<ColumnId, ValueList>);

/// `None` if any value is unknown.
fn value_list<'v>(values: impl IntoIterator<Item = Option<&'v Value>>) -> Option<ValueList> {
    // Equality through an inexact type is not transitive: two decimals can equal the same double.
    let is_exact =
        |it: &&Value| !matches!(it, Value::Float4(_) | Value::Real(_) | Value::Numeric(_));
    let values = values.into_iter().take(MAX_VALUES + 1).map(|it| it.filter(is_exact).cloned());
    let mut values = values.collect::<Option<Vec<Value>>>().filter(|it| it.len() <= MAX_VALUES)?;
    values.retain(|it| !it.is_null());
    values.sort();
    values.dedup();
    Some(values.into())
}

fn column_equality(condition: &PlanExpr) -> Option<(ColumnId, ColumnId)> {
    let Expr::Compare(Comparison::Equal, operands) = condition else { return None };
    let (Expr::Column(left), Expr::Column(right)) = **operands else { return None };
    Some((left, right))
}

impl KnownValues {
    pub(super) fn get(&self, column: ColumnId) -> Option<&ValueList> {
        self.0.get(&column)
    }

    /// Keeps the shorter list, and returns whether that is the new one.
    pub(super) fn narrow(&mut self, column: ColumnId, values: Option<ValueList>) -> bool {
        let is_shorter = |new: &ValueList| self.get(column).is_none_or(|old| new.len() < old.len());
        let Some(values) = values.filter(is_shorter) else { return false };
        self.0.insert(column, values);
        true
    }

    /// Adds the lists of the columns that have none yet.
    pub(super) fn with(mut self, other: &Self) -> Self {
        for (column, values) in &other.0 {
            self.0.entry(*column).or_insert_with(|| Rc::clone(values));
        }
        self
    }

    pub(super) fn of_inputs(plan: &LogicalPlan) -> Self {
        let mut known = Self::default();
        plan.for_each_input(&mut |input| known.0.append(&mut Self::of_output(input).0));
        known
    }

    pub(super) fn of_output(plan: &LogicalPlan) -> Self {
        let mut known = match &plan.operation {
            LogicalOp::Values(rows) => Self::by_position(plan, |pos| {
                value_list(rows.iter().map(|row| row.get(pos)?.literal()))
            }),
            LogicalOp::Project(_, exprs) => Self::of_projection(plan, exprs),
            LogicalOp::Aggregate(aggregation) => Self::of_projection(plan, &aggregation.keys),
            LogicalOp::Filter(..) | LogicalOp::InnerJoin(..) => Self::of_matches(plan),
            LogicalOp::Lateral(lateral) => Self::of_output(&lateral.left),
            LogicalOp::OuterJoin(_)
            | LogicalOp::Window(..)
            | LogicalOp::Sort(..)
            | LogicalOp::Limit { .. }
            | LogicalOp::Distinct(_)
            | LogicalOp::DistinctOn(..) => Self::of_inputs(plan),
            _ => Self::default(),
        };
        known.0.retain(|id, _| plan.columns.contains(id));
        known
    }

    /// For the rows that satisfy the conditions of a filter or join. Includes outer references.
    fn of_matches(plan: &LogicalPlan) -> Self {
        let mut known = Self::of_inputs(plan);
        known.assume_literals(plan.conditions());
        known.assume_equalities(plan.conditions());
        known
    }

    fn of_projection(plan: &LogicalPlan, exprs: &[PlanExpr]) -> Self {
        let input = Self::of_inputs(plan);
        Self::by_position(plan, |pos| input.values_of(exprs.get(pos)?))
    }

    fn by_position(plan: &LogicalPlan, values: impl Fn(usize) -> Option<ValueList>) -> Self {
        let columns = plan.columns.iter().enumerate();
        Self(columns.filter_map(|(pos, id)| Some((*id, values(pos)?))).collect())
    }

    fn values_of(&self, expr: &PlanExpr) -> Option<ValueList> {
        match expr {
            Expr::Literal(value) => value_list([Some(value)]),
            Expr::Column(id) => self.get(*id).cloned(),
            Expr::Cast(operand, to @ (Type::Integer | Type::BigInt | Type::Uuid)) => {
                // Where these casts succeed in PostgreSQL, they do not depend on the dialect.
                let convert = |it| cast(it, *to, Dialect::Postgres).ok();
                let values = self.values_of(operand)?;
                let converted: Vec<_> = values.iter().map(convert).collect();
                value_list(converted.iter().map(Option::as_ref))
            }
            Expr::ScalarSubquery(query) => Self::of_first_column(query),
            _ => None,
        }
    }

    pub(super) fn of_first_column(query: &LogicalPlan) -> Option<ValueList> {
        Self::of_output(query).0.remove(query.columns.first()?)
    }

    /// Adds the values that `conditions` spell out.
    pub(super) fn assume_literals(&mut self, conditions: &[PlanExpr]) {
        for condition in conditions {
            if let Some((id, Comparison::Equal, value)) = condition.as_column_comparison() {
                self.narrow(*id, value_list([Some(value)]));
            }
            match condition {
                Expr::In { operand, list, negated: false } => {
                    self.narrow_operand(operand, value_list(list.iter().map(Expr::literal)));
                }
                Expr::InKeys(operands, keys) => {
                    for (pos, operand) in operands.iter().enumerate() {
                        self.narrow_operand(operand, value_list(keys.keys().map(|it| it.get(pos))));
                    }
                }
                Expr::And(terms) => self.assume_literals(terms),
                Expr::Or(branches) => self.assume_any(branches),
                _ => {}
            }
        }
    }

    fn narrow_operand(&mut self, operand: &PlanExpr, values: Option<ValueList>) {
        if let Expr::Column(id) = operand {
            self.narrow(*id, values);
        }
    }

    fn assume_any(&mut self, branches: &[PlanExpr]) {
        let mut cases = alloc::vec![Self::default(); branches.len()];
        for (case, branch) in cases.iter_mut().zip(branches) {
            case.assume_literals(core::slice::from_ref(branch));
        }
        for id in cases.iter().take(1).flat_map(|it| it.0.keys()) {
            if let Some(lists) = cases.iter().map(|it| it.get(*id)).collect::<Option<Vec<_>>>() {
                self.narrow(*id, value_list(lists.iter().flat_map(|it| it.iter().map(Some))));
            }
        }
    }

    /// Passes values along the equalities with other columns and with subqueries.
    pub(super) fn assume_equalities(&mut self, conditions: &[PlanExpr]) {
        let mut equal_columns: BTreeMap<ColumnId, Vec<ColumnId>> = BTreeMap::new();
        for condition in conditions {
            self.assume_equality(condition);
            if let Some((left, right)) = column_equality(condition) {
                equal_columns.entry(left).or_default().push(right);
                equal_columns.entry(right).or_default().push(left);
            }
        }
        let mut worklist: Vec<ColumnId> = self.0.keys().copied().collect();
        while let Some(source) = worklist.pop() {
            for target in equal_columns.get(&source).into_iter().flatten() {
                if self.narrow(*target, self.get(source).cloned()) {
                    worklist.push(*target);
                }
            }
        }
    }

    fn assume_equality(&mut self, condition: &PlanExpr) {
        match condition {
            Expr::Compare(Comparison::Equal, operands) => {
                self.narrow_operand(&operands.0, self.values_of(&operands.1));
                self.narrow_operand(&operands.1, self.values_of(&operands.0));
            }
            Expr::InSubquery { operand, query, negated: false } => {
                let operands = match &**operand {
                    Expr::Call(_, members) if query.columns.len() > 1 => members,
                    scalar => core::slice::from_ref(scalar),
                };
                let known = Self::of_output(query);
                for (operand, id) in operands.iter().zip(&query.columns) {
                    self.narrow_operand(operand, known.get(*id).cloned());
                }
            }
            Expr::Exists(query) => self.assume_has_rows(query),
            _ => {}
        }
    }

    /// Adds what the existence of a row in `query` implies about its outer references.
    fn assume_has_rows(&mut self, query: &LogicalPlan) {
        match &query.operation {
            LogicalOp::Project(input, _) | LogicalOp::Limit { input, .. } => {
                self.assume_has_rows(input);
            }
            LogicalOp::Filter(..) => {
                for (id, values) in Self::of_matches(query).0 {
                    self.narrow(id, Some(values).filter(|_| !query.columns.contains(&id)));
                }
            }
            _ => {}
        }
    }
}
