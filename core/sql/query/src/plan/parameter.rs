//! The parameters of a *generic plan*, which serves all statements with the same template.
//!
//! The planner knows only the type of a parameter, so whatever it concludes holds for every value.
//! Before an execution, [`Arguments::fill`] replaces each parameter with its value, and folds the
//! constants that result. For example, `price = $1 * $2` becomes `price = 12` for 3 and 4. The plan
//! is then the same as one that was made for those values, and the executor knows no parameters.

use super::Expr;
use crate::bind::literal_type;
use crate::catalog::Catalog;
use crate::clock::readings;
use crate::executor::{PhysicalExpr, PhysicalPlan, ResourceMeter, SubPlan, evaluate_for_folding};
use crate::settings::Settings;
use crate::storage::AccessPath;
use alloc::vec::Vec;
use core::cell::Cell;
use core::mem::discriminant;
use shardlab_sql_syntax::Template;
use shardlab_sql_value::memory::MemoryBudget;
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value};

/// A value that each execution of a generic plan supplies anew.
#[derive(Clone, Debug, PartialEq)]
pub struct Parameter {
    /// The index of the argument. The two readings of the clock follow those of the template.
    pub slot: usize,
    /// The implicit casts that the binder would have applied to a literal, such as from text to date.
    pub casts: Vec<Type>,
    /// The converted value at the time of planning. Only its type may influence the plan.
    pub example: Value,
}

/// The values for the parameters of one execution.
#[derive(Debug)]
pub struct Arguments {
    values: Vec<Argument>,
    dialect: Dialect,
    /// The binder sets this if the plan depends on something else that varies, such as the session.
    pub is_plan_specific: Cell<bool>,
}

#[derive(Debug)]
struct Argument {
    value: Value,
    is_used: Cell<bool>,
}

/// The error of an attempt to use a parameter that has not been replaced by its value.
pub(crate) fn unknown_value() -> SqlError {
    SqlError::new(SqlState::InternalError, "the value of a parameter is not known")
}

impl Arguments {
    /// The arguments of a statement's template, and the clock of `settings`.
    #[must_use]
    pub fn new(template: &Template, settings: &Settings) -> Self {
        let values = template.arguments().cloned().chain(readings(settings));
        let values = values.map(|value| Argument { value, is_used: Cell::new(false) }).collect();
        Self { values, dialect: settings.dialect, is_plan_specific: Cell::new(false) }
    }

    pub(crate) fn parameter<C, Q>(&self, slot: usize) -> Expr<C, Q> {
        let example = self.values[slot].value.clone();
        Expr::Parameter(Parameter { slot, casts: Vec::new(), example }.into())
    }

    /// The parameters for the start times of the transaction and the statement.
    pub(crate) fn clock<C, Q>(&self) -> [Expr<C, Q>; 2] {
        [2, 1].map(|from_end| self.parameter(self.values.len() - from_end))
    }

    /// Whether every argument of the template has been filled in. One that the optimizer has removed
    /// would go unchecked, although an invalid date, for example, must fail the statement.
    #[must_use]
    pub fn are_all_used(&self) -> bool {
        let [of_template @ .., _txn_start, _statement_start] = &self.values[..] else {
            return true;
        };
        of_template.iter().all(|argument| argument.is_used.get())
    }

    /// Fails if the argument cannot be converted, or if it would have had another type as a literal.
    pub(crate) fn value(&self, parameter: &Parameter, catalog: &Catalog) -> SqlResult<Value> {
        let argument = self.values.get(parameter.slot).ok_or_else(unknown_value)?;
        argument.is_used.set(true);
        let mut value = argument.value.clone();
        for target in &parameter.casts {
            let meter = ResourceMeter::for_new_row(&MemoryBudget::default());
            value = catalog.declared_type(*target).cast(&value, self.dialect, &meter)?;
        }
        let has_planned_type = discriminant(&value) == discriminant(&parameter.example)
            && literal_type(&value) == literal_type(&parameter.example);
        if has_planned_type { Ok(value) } else { Err(unknown_value()) }
    }

    /// Replaces the parameters in the operators that are common in repeated statements. Any in
    /// others remain, so the caller must check once that the plan has become the expected one.
    pub fn fill(&self, plan: &mut PhysicalPlan, catalog: &Catalog) -> SqlResult<()> {
        let fill_all = |exprs: &mut dyn Iterator<Item = &mut PhysicalExpr>| {
            for expr in exprs {
                self.fill_expr(expr, catalog)?;
            }
            Ok(())
        };
        match plan {
            PhysicalPlan::Values(rows) => fill_all(&mut rows.iter_mut().flatten()),
            PhysicalPlan::Scan(_, AccessPath::Index { ranges, .. }, _) => {
                ranges.iter_mut().try_for_each(|range| {
                    fill_all(
                        &mut range.prefix.iter_mut().chain(&mut range.low).chain(&mut range.high),
                    )
                })
            }
            PhysicalPlan::Filter(input, exprs) | PhysicalPlan::Project(input, exprs) => {
                fill_all(&mut exprs.iter_mut())?;
                self.fill(input, catalog)
            }
            PhysicalPlan::Join(join) => {
                fill_all(&mut join.residual.iter_mut())?;
                self.fill(&mut join.left, catalog)?;
                self.fill(&mut join.right, catalog)
            }
            PhysicalPlan::Aggregate(aggregate) => self.fill(&mut aggregate.input, catalog),
            PhysicalPlan::Window(input, _)
            | PhysicalPlan::Sort { input, .. }
            | PhysicalPlan::Limit { input, .. }
            | PhysicalPlan::Distinct(input)
            | PhysicalPlan::DistinctOn(input, _) => self.fill(input, catalog),
            PhysicalPlan::Set(_, inputs) => {
                inputs.iter_mut().try_for_each(|input| self.fill(input, catalog))
            }
            _ => Ok(()),
        }
    }

    /// Replaces the parameters of one expression.
    pub fn fill_expr(&self, expr: &mut PhysicalExpr, catalog: &Catalog) -> SqlResult<()> {
        if self.substitute(expr, catalog)? == Operands::Parameters {
            self.fold(expr);
        }
        Ok(())
    }

    /// Replaces parameters, and folds each largest subexpression that they make constant. If that
    /// is `expr` itself, the caller must fold it.
    fn substitute(&self, expr: &mut PhysicalExpr, catalog: &Catalog) -> SqlResult<Operands> {
        match expr {
            Expr::Literal(_) => return Ok(Operands::Literals),
            Expr::Column(_) => return Ok(Operands::Variables),
            Expr::Parameter(parameter) => {
                *expr = Expr::Literal(self.value(parameter, catalog)?);
                return Ok(Operands::Parameters);
            }
            _ => {}
        }
        let mut operands = Operands::Literals;
        if let Some(query) = expr.subquery_mut() {
            operands = Operands::Variables;
            if let SubPlan::Correlated { plan, .. } = query {
                self.fill(plan, catalog)?;
            }
        }
        // The children that are constant now, but are not yet literals.
        let mut unfolded = Vec::new();
        expr.try_for_each_child_mut(&mut |child| {
            let of_child = self.substitute(child, catalog)?;
            operands = operands.max(of_child);
            if of_child == Operands::Parameters && child.literal().is_none() {
                unfolded.push(child);
            }
            Ok(())
        })?;
        if operands == Operands::Variables {
            unfolded.into_iter().for_each(|child| self.fold(child));
        }
        Ok(operands)
    }

    /// As in the binder, an expression that fails is left for the executor, which may not reach it.
    fn fold(&self, expr: &mut PhysicalExpr) {
        if expr.literal().is_none()
            && let Ok(value) = evaluate_for_folding(expr, self.dialect)
        {
            *expr = Expr::Literal(value);
        }
    }
}

/// The least constant kind of leaf in an expression.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Operands {
    Literals,
    Parameters,
    /// Columns or subqueries.
    Variables,
}
