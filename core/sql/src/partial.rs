//! The WHERE of a partial index: which rows it has, and which queries may use it.

use super::dialect::Dialect;
use super::limit;
use super::plan::{ColumnId, Expr, Ids, PlanExpr};
use super::problem::Outcome;
use super::rule::plain;
use super::step::{Code, Meter, Run};
use super::value::Value;
use alloc::string::String;
use alloc::vec::Vec;

/// The WHERE of an index.
#[derive(Clone, Debug, PartialEq)]
pub struct Partial {
    /// What must be true of a row.
    pub condition: Code,
    /// The places of the columns that it names.
    pub columns: Vec<usize>,
    dialect: Dialect,
}

impl Partial {
    /// A condition on a table whose columns have these numbers.
    pub fn new(condition: &PlanExpr, ids: &[ColumnId], dialect: Dialect) -> Outcome<Self> {
        let named = Ids::named(condition);
        let columns = (0..ids.len()).filter(|at| named.has(ids[*at])).collect();
        Ok(Self { condition: plain(condition, ids)?, columns, dialect })
    }

    /// Whether a row belongs into the index.
    pub fn holds(&self, row: &[Value]) -> Outcome<bool> {
        let meter = Meter::new(limit::WORK);
        let run =
            Run { dialect: self.dialect, store: None, given: &[], outer: None, meter: &meter };
        Ok(run.truth(&self.condition, row)? == Some(true))
    }

    /// Whether the index has all rows for which a condition holds.
    #[must_use]
    pub fn follows_from(&self, known: &Code) -> bool {
        implies(known, &self.condition)
    }
}

/// SQLite's rules: terms must be written alike, and a comparison says that its sides are not NULL.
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

/// 2 and 2.0 are equal values, but `n / 2` is not `n / 2.0`.
fn is_same(one: &Code, other: &Code) -> bool {
    fn literals(code: &Code) -> String {
        let mut text = code.literal().map_or_else(String::new, |it| it.shown(Dialect::Sqlite));
        code.parts(&mut |part| text += &literals(part));
        text + ","
    }
    one == other && literals(one) == literals(other)
}
