//! Names the result columns that have no alias, as PostgreSQL's `FigureColname` does.
//!
//! Drivers that return rows as objects use these names as keys. A column, a function or a subquery
//! gives its name to the casts around it, so `count(*)::text` is called `count`. Only an expression
//! without such a name is called after its type or keyword, as `1::text` is called `text`.

use super::Binder;
use crate::functions::is_operator;
use crate::plan::PlanExpr;
use alloc::string::String;
use shardlab_sql_syntax::ast::{CompositeExpr, Expr, ExprKind};

impl Binder<'_> {
    /// `expr` must have been bound already, because that finds the names of its subqueries.
    pub(super) fn default_column_name(&self, expr: &Expr) -> String {
        self.derived_name(expr).unwrap_or_else(|| "?column?".into())
    }

    /// The name that `expr` suggests for a result column or an index key, if any.
    #[must_use]
    pub fn derived_name(&self, expr: &Expr) -> Option<String> {
        let expr = self.unary_plus_operand(expr).unwrap_or(expr);
        let name = self.inherited_name(expr).map(String::from);
        name.or_else(|| self.fallback_name(expr))
    }

    /// The name that `expr` takes from a column, function or subquery, and passes on to casts.
    fn inherited_name<'n>(&'n self, expr: &'n Expr) -> Option<&'n str> {
        // SQLite passes no name out of these, and a new name could capture an ORDER BY key.
        let is_postgres = !self.dialect.is_sqlite();
        match &expr.kind {
            ExprKind::Column { name, .. } => Some(&name.text),
            ExprKind::Call(call) if !is_operator(&call.name.text) => Some(&call.name.text),
            ExprKind::Cast(operand, _) => self.inherited_name(operand),
            ExprKind::Case { else_result: Some(result), .. } if is_postgres => {
                self.inherited_name(result)
            }
            ExprKind::Subquery(_) if is_postgres => {
                let latest = self.subquery_names.iter().rfind(|(span, _)| *span == expr.span);
                latest.map(|(_, name)| name.as_str())
            }
            ExprKind::Composite(composite) => match &**composite {
                CompositeExpr::Array(_) | CompositeExpr::ArraySubquery(_) => Some("array"),
                CompositeExpr::Subscript(array, _) => self.inherited_name(array),
                CompositeExpr::Field(_, Some(name)) | CompositeExpr::WholeRow(name) => {
                    Some(&name.text)
                }
                _ => None,
            },
            ExprKind::Row(_) => Some("row"),
            ExprKind::Clock(function) => Some(function.name),
            ExprKind::Exists(_) => Some("exists"),
            _ => None,
        }
    }

    /// The name of an expression that inherits none.
    fn fallback_name(&self, expr: &Expr) -> Option<String> {
        match &expr.kind {
            ExprKind::Cast(_, target) => Some(target.column_name().into()),
            // The parser has already applied the cast in `DATE '2020-01-01'`.
            ExprKind::Literal(value) if value.is_temporal() => {
                Some(self.infer_type(&PlanExpr::Literal(value.clone()))?.internal_name().into())
            }
            ExprKind::Case { .. } => Some("case".into()),
            ExprKind::Composite(composite) => match &**composite {
                CompositeExpr::Subscript(array, _) => self.fallback_name(array),
                _ => None,
            },
            _ => None,
        }
    }
}
