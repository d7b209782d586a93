//! Tracks which expressions have a *refined type*: a domain, or a time with a declared precision.
//!
//! Operators and most functions work on a domain's base type, so `infer_type` reports only that.
//! But an expression that merely passes a value on, such as a subquery or a CASE whose results all
//! have the domain, keeps it. This shows in `pg_typeof`, and in the constraints that a column made
//! by CREATE TABLE AS enforces. A precision, as in `interval(3)`, is passed on in the same way.

use super::Binder;
use crate::plan::{ColumnId, ColumnSource, CompositeOp, Expr, Function, PlanExpr};
use crate::types::{DeclaredType, Refinement};

pub(super) fn is_domain(declared: &DeclaredType) -> bool {
    declared.refinement.domains().next().is_some()
}

pub(super) fn is_refined(declared: &DeclaredType) -> bool {
    is_domain(declared) || matches!(declared.refinement, Refinement::Precision(_))
}

/// The type of an array of `domain`.
pub(super) fn array_of_domain(domain: DeclaredType) -> Option<DeclaredType> {
    let Refinement::User(element) = domain.refinement else { return None };
    let data_type = domain.data_type.array_of()?;
    Some(DeclaredType { data_type, refinement: Refinement::UserArray(element) })
}

impl Binder<'_> {
    /// The type of `expr` including its refinement, or `None` if the type is unknown.
    pub fn declared_type_of(&self, expr: &PlanExpr) -> Option<DeclaredType> {
        self.refined_type_of(expr)
            .or_else(|| Some(self.catalog.declared_type(self.infer_type(expr)?)))
    }

    /// The type of `expr` if that is a refined type or an array of one.
    pub(super) fn refined_type_of(&self, expr: &PlanExpr) -> Option<DeclaredType> {
        match expr {
            Expr::Convert(_, target) if is_refined(target) => Some(DeclaredType::clone(target)),
            Expr::Column(id) => self.refined_type_of_column(*id),
            Expr::ScalarSubquery(plan) => self.refined_type_of_column(*plan.columns.first()?),
            // Without ELSE, one alternative is an untyped NULL.
            Expr::Case { arms, otherwise: Some(otherwise), .. } => {
                self.common_refined_type(arms.iter().map(|arm| &arm.then).chain([&**otherwise]))
            }
            Expr::Call(Function::Coalesce | Function::Least | Function::Greatest, args) => {
                self.common_refined_type(args)
            }
            Expr::Call(Function::Composite(CompositeOp::Array(_)), items) => {
                array_of_domain(self.common_refined_type(items)?)
            }
            Expr::Call(Function::Composite(CompositeOp::Element(data_type)), args) => {
                let Refinement::UserArray(element) =
                    self.refined_type_of(args.first()?)?.refinement
                else {
                    return None;
                };
                Some(DeclaredType { data_type: *data_type, refinement: Refinement::User(element) })
            }
            Expr::Call(Function::Composite(CompositeOp::Slice(_)), args) => {
                let array = self.refined_type_of(args.first()?)?;
                matches!(array.refinement, Refinement::UserArray(_)).then_some(array)
            }
            _ => None,
        }
    }

    /// Alternatives keep a refined type only if all of them have it.
    pub(super) fn common_refined_type<'e>(
        &self,
        alternatives: impl IntoIterator<Item = &'e PlanExpr>,
    ) -> Option<DeclaredType> {
        let mut refined_types = alternatives.into_iter().map(|expr| self.refined_type_of(expr));
        let first = refined_types.next()??;
        refined_types.all(|refined_type| refined_type.as_ref() == Some(&first)).then_some(first)
    }

    fn refined_type_of_column(&self, id: ColumnId) -> Option<DeclaredType> {
        let Some(ColumnSource { table, position, .. }) = &self.columns.get(id as usize)?.source
        else {
            return self.refined_columns.get(&id).cloned();
        };
        Some(table.columns.get(*position)?.declared_type()).filter(is_refined)
    }

    /// Records the refined type of a computed column.
    pub(super) fn set_refined_type(&mut self, id: ColumnId, refined_type: Option<DeclaredType>) {
        match refined_type {
            Some(refined_type) => self.refined_columns.insert(id, refined_type),
            None => self.refined_columns.remove(&id),
        };
    }
}
