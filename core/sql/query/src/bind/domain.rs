//! Tracks which expressions have a domain as their type.
//!
//! Operators and most functions work on a domain's base type, so `infer_type` reports only that.
//! But an expression that merely passes a value on, such as a subquery or a CASE whose results all
//! have the domain, keeps it. This shows in `pg_typeof`, and in the constraints that a column made
//! by CREATE TABLE AS enforces.

use super::Binder;
use crate::plan::{ColumnId, ColumnSource, CompositeOp, Expr, Function, PlanExpr};
use crate::types::{DeclaredType, Refinement};

pub(super) fn is_domain(declared: &DeclaredType) -> bool {
    declared.refinement.domains().next().is_some()
}

/// The type of an array of `domain`.
pub(super) fn array_of_domain(domain: DeclaredType) -> Option<DeclaredType> {
    let Refinement::User(element) = domain.refinement else { return None };
    let data_type = domain.data_type.array_of()?;
    Some(DeclaredType { data_type, refinement: Refinement::UserArray(element) })
}

impl Binder<'_> {
    /// The type of `expr` including its domain, or `None` if the type is unknown.
    pub fn declared_type_of(&self, expr: &PlanExpr) -> Option<DeclaredType> {
        self.domain_of(expr).or_else(|| Some(self.catalog.declared_type(self.infer_type(expr)?)))
    }

    /// The type of `expr` if that is a domain or an array of one.
    pub(super) fn domain_of(&self, expr: &PlanExpr) -> Option<DeclaredType> {
        match expr {
            Expr::Convert(_, target) if is_domain(target) => Some(DeclaredType::clone(target)),
            Expr::Column(id) => self.domain_of_column(*id),
            Expr::ScalarSubquery(plan) => self.domain_of_column(*plan.columns.first()?),
            // Without ELSE, one alternative is an untyped NULL.
            Expr::Case { arms, otherwise: Some(otherwise), .. } => {
                self.common_domain(arms.iter().map(|(_, result)| result).chain([&**otherwise]))
            }
            Expr::Call(Function::Coalesce | Function::Least | Function::Greatest, args) => {
                self.common_domain(args)
            }
            Expr::Call(Function::Composite(CompositeOp::Array(_)), items) => {
                array_of_domain(self.common_domain(items)?)
            }
            Expr::Call(Function::Composite(CompositeOp::Element(data_type)), args) => {
                let Refinement::UserArray(element) = self.domain_of(args.first()?)?.refinement
                else {
                    return None;
                };
                Some(DeclaredType { data_type: *data_type, refinement: Refinement::User(element) })
            }
            _ => None,
        }
    }

    /// Alternatives keep a domain only if all of them have it.
    pub(super) fn common_domain<'e>(
        &self,
        alternatives: impl IntoIterator<Item = &'e PlanExpr>,
    ) -> Option<DeclaredType> {
        let mut domains = alternatives.into_iter().map(|expr| self.domain_of(expr));
        let first = domains.next()??;
        domains.all(|domain| domain.as_ref() == Some(&first)).then_some(first)
    }

    fn domain_of_column(&self, id: ColumnId) -> Option<DeclaredType> {
        let Some(ColumnSource { table, position, .. }) = &self.columns.get(id as usize)?.source
        else {
            return self.column_domains.get(&id).cloned();
        };
        Some(table.columns.get(*position)?.declared_type()).filter(is_domain)
    }

    /// Records the domain of a computed column.
    pub(super) fn set_domain(&mut self, id: ColumnId, domain: Option<DeclaredType>) {
        match domain {
            Some(domain) => self.column_domains.insert(id, domain),
            None => self.column_domains.remove(&id),
        };
    }
}
