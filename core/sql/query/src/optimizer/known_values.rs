//! Finds the columns that can hold only a few known values, which `infer_filters` turns into
//! filters.
//!
//! The analysis works from the leaves of a plan upwards. Lists of values start at literals: in
//! VALUES, in a projection, or in a condition such as `k IN (5, 6)`. They pass through operators
//! that leave the column unchanged, and spread along equalities. For example, after
//! `a.k = b.k AND b.k IN (5, 6)`, both `a.k` and `b.k` have the list `[5, 6]`.
//!
//! A list may hold more values than can really occur, but never fewer. Of two lists for one column,
//! the shorter is kept. Their intersection would be tighter, but either list is correct.

use crate::plan::{ColumnId, Expr, LogicalOp, LogicalPlan, PlanExpr};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::borrow::Borrow;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{Dialect, Type, Value, cast};

/// Longer lists are not tracked. They would rarely exclude a shard.
const MAX_VALUES: usize = 4_096;
/// A cast that changes the values needs its own copy of the list, and a statement may have
/// thousands of casts. Only lists up to this length are copied.
const MAX_CONVERTED_VALUES: usize = 64;

/// Literals in sorted order, without duplicates or NULL, or else the parameters of a generic plan.
type ValueList = Rc<[PlanExpr]>;

/// The possible values of some columns. A column without a list may hold anything.
///
/// **Invariant:** each column is NULL or equals one of its listed values. Allowing NULL keeps this
/// true through outer joins, and loses nothing, since NULL satisfies no equality.
#[derive(Clone, Debug, Default)]
pub(super) struct KnownValues {
    lists: BTreeMap<ColumnId, ValueList>,
}

/// Builds a list from items in which `None` stands for an unknown value. Returns `None` if any item
/// is not an exact literal or parameter, or if there are too many.
fn value_list(items: impl IntoIterator<Item = Option<impl Borrow<PlanExpr>>>) -> Option<ValueList> {
    let mut values = Vec::new();
    for item in items {
        let item = item?;
        let value = item.borrow().example()?;
        // Equality through an inexact type is not transitive: two decimals can equal one double.
        let is_inexact = matches!(value, Value::Float4(_) | Value::Real(_) | Value::Numeric(_));
        if is_inexact || values.len() == MAX_VALUES {
            return None;
        }
        if !value.is_null() {
            values.push(item.borrow().clone());
        }
    }
    values.sort_by(|left, right| left.literal().cmp(&right.literal()));
    values.dedup_by(|left, right| left.literal().is_some() && left.literal() == right.literal());
    Some(values.into())
}

impl KnownValues {
    pub(super) fn get(&self, column: ColumnId) -> Option<&ValueList> {
        self.lists.get(&column)
    }

    /// Gives `column` the list `values` if that is shorter than its present one, and returns
    /// whether it did. `None` says nothing about the column.
    pub(super) fn narrow(&mut self, column: ColumnId, values: Option<ValueList>) -> bool {
        let is_shorter = |new: &ValueList| self.get(column).is_none_or(|old| new.len() < old.len());
        let Some(values) = values.filter(is_shorter) else { return false };
        self.lists.insert(column, values);
        true
    }

    /// Adds the lists of the columns that have none yet.
    pub(super) fn with(mut self, other: &Self) -> Self {
        for (column, values) in &other.lists {
            self.lists.entry(*column).or_insert_with(|| Rc::clone(values));
        }
        self
    }

    /// The known values in the rows that enter the topmost operator of `plan`.
    pub(super) fn of_inputs(plan: &LogicalPlan) -> Self {
        let mut known = Self::default();
        plan.for_each_input(&mut |input| known.lists.append(&mut Self::of_output(input).lists));
        known
    }

    /// The known values in the rows that `plan` produces.
    pub(super) fn of_output(plan: &LogicalPlan) -> Self {
        let mut known = match &plan.operation {
            LogicalOp::Values(rows) => Self::by_position(plan, |position| {
                value_list(rows.iter().map(|row| row.get(position)))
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
        known.lists.retain(|id, _| plan.columns.contains(id));
        known
    }

    /// The known values in the rows that satisfy the conditions of a filter or join. The result
    /// also covers the columns of enclosing queries that the conditions mention.
    fn of_matches(plan: &LogicalPlan) -> Self {
        let mut known = Self::of_inputs(plan);
        known.assume_literals(plan.conditions());
        known.assume_equalities(plan.conditions());
        known
    }

    fn of_projection(plan: &LogicalPlan, exprs: &[PlanExpr]) -> Self {
        let input = Self::of_inputs(plan);
        Self::by_position(plan, |position| input.values_of(exprs.get(position)?))
    }

    /// Gives each output column of `plan` the list that `values_at` returns for its position.
    fn by_position(plan: &LogicalPlan, values_at: impl Fn(usize) -> Option<ValueList>) -> Self {
        let mut known = Self::default();
        for (position, id) in plan.columns.iter().enumerate() {
            if let Some(values) = values_at(position) {
                known.lists.insert(*id, values);
            }
        }
        known
    }

    /// The values to which `expr` can evaluate; `None` if they are unknown.
    fn values_of(&self, expr: &PlanExpr) -> Option<ValueList> {
        match expr {
            Expr::Literal(_) | Expr::Parameter(_) => value_list([Some(expr)]),
            Expr::Column(id) => self.get(*id).cloned(),
            Expr::Cast(operand, to @ (Type::Integer | Type::BigInt | Type::Uuid)) => {
                // Where these casts succeed in PostgreSQL, they do not depend on the dialect.
                let convert = |value: &PlanExpr| {
                    cast(value.literal()?, *to, Dialect::Postgres).ok().map(Expr::Literal)
                };
                let values = self.values_of(operand)?;
                let converted = value_list(values.iter().map(convert))?;
                // An unchanged list is shared instead of copied, so it may have any length.
                if converted == values {
                    return Some(values);
                }
                (converted.len() <= MAX_CONVERTED_VALUES).then_some(converted)
            }
            Expr::ScalarSubquery(query) => Self::of_first_column(query),
            _ => None,
        }
    }

    pub(super) fn of_first_column(query: &LogicalPlan) -> Option<ValueList> {
        Self::of_output(query).lists.remove(query.columns.first()?)
    }

    /// Narrows the columns that `conditions` compare with literals, as in `k = 5` or `k IN (5, 6)`.
    /// The lists then describe only the rows that satisfy all the conditions.
    pub(super) fn assume_literals(&mut self, conditions: &[PlanExpr]) {
        for condition in conditions {
            match condition {
                Expr::Compare(Comparison::Equal, operands) => {
                    let (left, right) = &**operands;
                    self.narrow_operand(left, value_list([Some(right)]));
                    self.narrow_operand(right, value_list([Some(left)]));
                }
                Expr::In { operand, list, negated: false } => {
                    self.narrow_operand(operand, value_list(list.iter().map(Some)));
                }
                Expr::InKeys(operands, keys) => {
                    for (position, operand) in operands.iter().enumerate() {
                        let values = value_list(
                            keys.keys().map(|key| key.get(position).cloned().map(Expr::Literal)),
                        );
                        self.narrow_operand(operand, values);
                    }
                }
                Expr::And(terms) => self.assume_literals(terms),
                Expr::Or(branches) => self.assume_any(branches),
                _ => {}
            }
        }
    }

    /// Narrows `operand` if it is a bare column.
    fn narrow_operand(&mut self, operand: &PlanExpr, values: Option<ValueList>) {
        if let Expr::Column(id) = operand {
            self.narrow(*id, values);
        }
    }

    /// Adds what an OR implies: a column that every branch restricts has the union of their lists.
    fn assume_any(&mut self, branches: &[PlanExpr]) {
        let mut cases = alloc::vec![Self::default(); branches.len()];
        for (case, branch) in cases.iter_mut().zip(branches) {
            case.assume_literals(core::slice::from_ref(branch));
        }
        let Some(first_case) = cases.first() else { return };
        for &column in first_case.lists.keys() {
            let lists: Option<Vec<_>> = cases.iter().map(|case| case.get(column)).collect();
            let Some(lists) = lists else { continue };
            let union = lists.iter().flat_map(|list| list.iter());
            self.narrow(column, value_list(union.map(Some)));
        }
    }

    /// Passes values along the equalities with other columns and with subqueries.
    pub(super) fn assume_equalities(&mut self, conditions: &[PlanExpr]) {
        let mut equal_columns: BTreeMap<ColumnId, Vec<ColumnId>> = BTreeMap::new();
        for condition in conditions {
            self.assume_equality(condition);
            if let Expr::Compare(Comparison::Equal, operands) = condition
                && let (Expr::Column(left), Expr::Column(right)) = **operands
            {
                equal_columns.entry(left).or_default().push(right);
                equal_columns.entry(right).or_default().push(left);
            }
        }
        // One pass in the order of the conditions is not enough for a chain such as
        // `a = b AND b = c AND c = 5`, so spread the lists until none gets shorter.
        let mut worklist: Vec<ColumnId> = self.lists.keys().copied().collect();
        while let Some(source) = worklist.pop() {
            for target in equal_columns.get(&source).into_iter().flatten() {
                if self.narrow(*target, self.get(source).cloned()) {
                    worklist.push(*target);
                }
            }
        }
    }

    /// Narrows the columns that one condition equates with an expression or with the rows of a
    /// subquery, through `=`, IN or EXISTS.
    fn assume_equality(&mut self, condition: &PlanExpr) {
        match condition {
            Expr::Compare(Comparison::Equal, operands) => {
                let (left, right) = &**operands;
                self.narrow_operand(left, self.values_of(right));
                self.narrow_operand(right, self.values_of(left));
            }
            Expr::InSubquery { operand, query, negated: false } => {
                // In `(a, b) IN (subquery)`, the operand is a call that packs `a` and `b`.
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

    /// Adds what the existence of a row in `query` implies about its outer references. For example,
    /// `EXISTS (SELECT FROM b WHERE b.k = a.k AND b.k = 5)` implies that `a.k` is 5.
    fn assume_has_rows(&mut self, query: &LogicalPlan) {
        match &query.operation {
            LogicalOp::Project(input, _) | LogicalOp::Limit { input, .. } => {
                self.assume_has_rows(input);
            }
            LogicalOp::Filter(..) => {
                for (id, values) in Self::of_matches(query).lists {
                    let is_outer_reference = !query.columns.contains(&id);
                    if is_outer_reference {
                        self.narrow(id, Some(values));
                    }
                }
            }
            _ => {}
        }
    }
}
