//! Turns expressions into terms, and finds the subqueries in them.
//!
//! The analysis never evaluates an expression; it only needs to know whether the expression has one
//! value for the whole call. For example, `$1 + 1` does and becomes a constant, whereas `price + 1`
//! varies by row and is free. Casts are ignored, so `$1::uuid` is still the parameter `$1`.

use super::Binding;
use super::classes::TermId;
use super::rewrite::parameter_position;
use super::statement::{Result, Walker};
use crate::model::Kind;
use alloc::{vec, vec::Vec};
use shardlab_sql::Value;
use shardlab_sql::operator::BinaryOp;
use shardlab_sql::parse::ast::{CompositeExpr, Expr, ExprKind, FunctionCall, Query};

/// Functions whose arguments are of the same domain as their result.
const DOMAIN_PRESERVING: [&str; 7] =
    ["coalesce", "greatest", "ifnull", "least", "lower", "nullif", "upper"];
/// Built-in functions that are known not to run statements on the user's tables.
const SESSION_FUNCTIONS: [&str; 8] = [
    "currval",
    "database",
    "found_rows",
    "last_insert_id",
    "lastval",
    "nextval",
    "setval",
    "version",
];

fn operands(expr: &Expr) -> Vec<&Expr> {
    match &expr.kind {
        ExprKind::Chain(first, rest) => {
            [&**first].into_iter().chain(rest.iter().map(|it| &it.1)).collect()
        }
        ExprKind::And(all) | ExprKind::Or(all) | ExprKind::Row(all) => all.iter().collect(),
        ExprKind::Not(operand)
        | ExprKind::Negate(operand)
        | ExprKind::BitNot(operand)
        | ExprKind::IsNull { operand, .. }
        | ExprKind::IsTruth { operand, .. } => vec![operand],
        ExprKind::IsDistinct { operands, .. } => vec![&operands.0, &operands.1],
        ExprKind::Between { operands, .. } => vec![&operands.0, &operands.1, &operands.2],
        ExprKind::InList { operand, list, .. } => [&**operand].into_iter().chain(list).collect(),
        ExprKind::Like(operands, _) => vec![&operands.0, &operands.1],
        ExprKind::Case { operand, arms, else_result } => {
            let arms = arms.iter().flat_map(|it| [&it.0, &it.1]);
            arms.chain(operand.as_deref()).chain(else_result.as_deref()).collect()
        }
        ExprKind::Composite(composite) => match &**composite {
            CompositeExpr::Array(elements) => elements.iter().collect(),
            CompositeExpr::Quantified { left, right, .. } => vec![left, right],
            CompositeExpr::Subscript(value, _)
            | CompositeExpr::Field(value, _)
            | CompositeExpr::Assign { value, .. } => vec![value],
            CompositeExpr::ArraySubquery(_) | CompositeExpr::WholeRow(_) => Vec::new(),
        },
        _ => Vec::new(),
    }
}

pub(super) fn as_composite(expr: &Expr) -> Option<&CompositeExpr> {
    if let ExprKind::Composite(composite) = &expr.kind { Some(composite) } else { None }
}

impl Walker<'_> {
    pub(super) fn terms<'e>(
        &mut self,
        exprs: impl IntoIterator<Item = &'e Expr>,
    ) -> Result<Vec<TermId>> {
        exprs.into_iter().map(|it| self.term(it)).collect()
    }

    /// The term that stands for an expression. Subqueries in it add their accesses to the shape.
    pub(super) fn term(&mut self, expr: &Expr) -> Result<TermId> {
        self.nested(|walker| match &expr.kind {
            ExprKind::Literal(Value::Text(text)) => {
                // `rewrite` has turned each parameter into a string such as `'$1'`. A parameter's
                // position is also its term ID.
                let count = walker.classes.shape.parameters.len();
                let parameter = parameter_position(text).filter(|it| *it < count);
                Ok(parameter.unwrap_or_else(|| walker.classes.add(Binding::Constant)))
            }
            ExprKind::Column { table, name } => {
                let column = walker.resolve(table.as_ref(), &name.text);
                Ok(column.unwrap_or_else(|| walker.classes.add(Binding::Free)))
            }
            ExprKind::Cast(operand, _) => walker.term(operand),
            ExprKind::Call(call) => walker.call(call),
            ExprKind::Subquery(query) => walker.subquery(query),
            ExprKind::SubqueryColumn { query, position: 0, .. } => walker.subquery(query),
            ExprKind::Exists(query) | ExprKind::InSubquery { query, .. } => {
                walker.subquery(query)?;
                Ok(walker.classes.add(Binding::Free))
            }
            _ => walker.operator(expr),
        })
    }

    fn subquery(&mut self, query: &Query) -> Result<TermId> {
        let columns = self.preserving_rows(|walker| walker.query(query))?;
        Ok(columns.first().map_or_else(|| self.classes.add(Binding::Free), |it| it.1))
    }

    fn operator(&mut self, expr: &Expr) -> Result<TermId> {
        if let Some(CompositeExpr::ArraySubquery(query)) = as_composite(expr) {
            self.subquery(query)?;
            return Ok(self.classes.add(Binding::Free));
        }
        let terms = self.terms(operands(expr))?;
        // In a comparison or in arithmetic on a number, such as `balance + $1`, the parameters are
        // values of the same kind as the first operand's column.
        let shares_domain = match &expr.kind {
            ExprKind::Chain(_, rest) => {
                matches!(rest[..], [(BinaryOp::Compare(_), _)]) || self.is_number(terms[0])
            }
            ExprKind::IsDistinct { .. }
            | ExprKind::Between { .. }
            | ExprKind::InList { .. }
            | ExprKind::Like(..) => true,
            _ => false,
        };
        if shares_domain {
            terms.iter().for_each(|it| self.classes.associate(terms[0], *it));
        }
        Ok(self.computed(&terms))
    }

    fn is_number(&self, term: TermId) -> bool {
        self.classes.origin(term).is_some_and(|(table, column)| {
            let kind = self.catalog.schema.tables[table].columns[column].kind;
            matches!(kind, Kind::Integer | Kind::Numeric | Kind::Float)
        })
    }

    /// A term for the result of an operation: constant if each operand has one value, or else free.
    fn computed(&mut self, operands: &[TermId]) -> TermId {
        let is_constant = operands.iter().all(|it| self.classes.terms[*it].binding.is_one_value());
        self.classes.add(if is_constant { Binding::Constant } else { Binding::Free })
    }

    fn call(&mut self, call: &FunctionCall) -> Result<TermId> {
        let name = call.name.text.as_str();
        if let ("unnest", [array]) = (name, &call.arguments[..]) {
            return self.elements(array);
        }
        let arguments = self.terms(call.arguments.iter().chain(&call.filter))?;
        let returns_set = name.starts_with("generate_s") || name.contains("_array_elements");
        if call.star || call.over.is_some() || returns_set {
            return Ok(self.classes.add(Binding::Free));
        }
        let result = self.computed(&arguments);
        if DOMAIN_PRESERVING.contains(&name) {
            let parameters =
                arguments.iter().filter_map(|it| self.classes.terms[*it].parameters.first());
            self.classes.terms[result].parameters = parameters.copied().collect();
        } else if !name.starts_with("pg_") && !SESSION_FUNCTIONS.contains(&name) {
            self.opaque_function.get_or_insert_with(|| name.into());
        }
        Ok(result)
    }

    /// A term that equals one of the elements of an array.
    pub(super) fn elements(&mut self, array: &Expr) -> Result<TermId> {
        match (&array.kind, as_composite(array)) {
            (ExprKind::Cast(operand, _), _) => self.elements(operand),
            (_, Some(CompositeExpr::ArraySubquery(query))) => self.subquery(query),
            (_, Some(CompositeExpr::Array(elements))) => {
                let elements = self.terms(elements)?;
                Ok(self.classes.add_alternatives(&elements))
            }
            _ => {
                let array = self.term(array)?;
                let binding = match self.classes.terms[array].binding {
                    Binding::Parameter(position) => Binding::Array(position),
                    _ => Binding::Free,
                };
                Ok(self.classes.add(binding))
            }
        }
    }
}
