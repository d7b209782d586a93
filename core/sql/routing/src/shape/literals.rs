//! Treats the values in a parsed statement as its parameters.
//!
//! A log has templates and arguments, but a running server has syntax trees, in which the values
//! are literals or parameters that are already bound. Numbering those values gives the tree the
//! shape of its template without printing and parsing it again. For example, `id = 7 AND n > 2` is
//! analyzed like `id = $1 AND n > $2`, with the arguments `7` and `2`.
//!
//! Equal literals get different numbers, so that a shape never depends on a coincidence.

use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::{string::String, vec::Vec};
use shardlab_sql_syntax::ast::{Expr, ExprKind};
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_syntax::{Node, walk};
use shardlab_sql_value::{Dialect, Value};

/// The values of one statement other than NULL, numbered from 0.
pub(crate) struct Literals<'s> {
    values: Vec<&'s Value>,
    /// The number of the value that starts at each offset of the statement's text.
    by_offset: BTreeMap<u32, usize>,
}

/// The value of a literal or of a bound parameter.
pub(super) fn value_of(expr: &Expr) -> Option<&Value> {
    match &expr.kind {
        ExprKind::Literal(value) => Some(value),
        ExprKind::Parameter(parameter) => parameter.value.as_ref(),
        _ => None,
    }
}

impl<'s> Literals<'s> {
    pub(crate) fn of(statement: &'s Statement) -> Self {
        let mut literals = Self { values: Vec::new(), by_offset: BTreeMap::new() };
        // All occurrences of a parameter share one allocation, and get one number.
        let mut by_parameter = BTreeMap::new();
        walk(Node::Statement(statement), &mut |node| {
            let Node::Expr(expr) = node else { return };
            let Some(value) = value_of(expr).filter(|value| !value.is_null()) else { return };
            let unused_number = literals.values.len();
            let number = match &expr.kind {
                ExprKind::Parameter(parameter) => {
                    *by_parameter.entry(Rc::as_ptr(parameter)).or_insert(unused_number)
                }
                _ => unused_number,
            };
            if number == unused_number {
                literals.values.push(value);
            }
            literals.by_offset.insert(expr.span.start, number);
        });
        literals
    }

    pub(super) fn count(&self) -> usize {
        self.values.len()
    }

    /// The number of the value that `expr` is, if any. The values are compared too, because the
    /// offsets of a view's literals belong to another text.
    pub(super) fn number(&self, expr: &Expr) -> Option<usize> {
        let number = *self.by_offset.get(&expr.span.start)?;
        (value_of(expr)? == self.values[number]).then_some(number)
    }

    pub(crate) fn arguments(&self) -> Vec<String> {
        self.values.iter().map(|value| value.to_text(Dialect::Postgres)).collect()
    }
}
