//! Partial index predicates, and the implication test that lets a query use such an index.

use super::dialect::Dialect;
use super::limit;
use super::plan::{ColumnId, Expr, Ids, PlanExpr};
use super::problem::Outcome;
use super::rule::plain;
use super::step::{Code, Meter, Run};
use super::value::Value;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq)]
pub struct Partial {
    pub condition: Code,
    /// Positions of the referenced columns.
    pub columns: Vec<usize>,
    dialect: Dialect,
}

impl Partial {
    /// Compiles `condition`; `ids` lists the table's columns in order.
    pub fn new(condition: &PlanExpr, ids: &[ColumnId], dialect: Dialect) -> Outcome<Self> {
        let named = Ids::named(condition);
        let columns = (0..ids.len()).filter(|at| named.has(ids[*at])).collect();
        Ok(Self { condition: plain(condition, ids)?, columns, dialect })
    }

    pub fn holds(&self, row: &[Value]) -> Outcome<bool> {
        let meter = Meter::new(limit::WORK);
        let run =
            Run { dialect: self.dialect, store: None, given: &[], outer: None, meter: &meter };
        Ok(run.truth(&self.condition, row)? == Some(true))
    }

    /// Whether the index provably contains every row that satisfies `premise`.
    #[must_use]
    pub fn follows_from(&self, known: &Code) -> bool {
        implies(known, &self.condition)
    }
}

/// Sound but incomplete, after SQLite: terms must match syntactically, and a comparison implies
/// that its operands are not NULL.
fn implies(known: &Code, wanted: &Code) -> bool {
    match (known, wanted) {
        _ if is_same(known, wanted) => true,
        (_, Expr::All(terms)) => terms.iter().all(|it| implies(known, it)),
        (Expr::All(terms), _) => terms.iter().any(|it| implies(it, wanted)),
        (_, Expr::Any(terms)) => terms.iter().any(|it| implies(known, it)),
        (Expr::Compare(_, both), Expr::IsNull(it, true)) => {
            is_same(&both.0, it) || is_same(&both.1, it)
        }
        _ => false,
    }
}

/// Stricter than `==`: 2 equals 2.0, but `n / 2` differs from `n / 2.0`.
fn is_same(one: &Code, other: &Code) -> bool {
    fn literals(code: &Code) -> String {
        let mut text = code.literal().map_or_else(String::new, |it| it.shown(Dialect::Sqlite));
        code.parts(&mut |part| text += &literals(part));
        text + ","
    }
    one == other && literals(one) == literals(other)
}
