//! Parses GROUP BY, and expands ROLLUP, CUBE and GROUPING SETS into one flat list of sets.
//!
//! Each element of the clause stands for a list of sets. A plain expression is one set, ROLLUP
//! gives every prefix of its arguments, and CUBE every subset. The whole clause is the cross
//! product of these lists. For example, `GROUP BY a, ROLLUP (b, c)` combines `(a)` with `(b, c)`,
//! `(b)` and `()`, which gives `(a, b, c)`, `(a, b)` and `(a)`.

use crate::Parser;
use crate::ast::{Expr, ExprKind};
use crate::lexer::TokenKind;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, limits};

/// Each set lists positions among the clause's expressions.
type GroupingSets = Vec<Vec<usize>>;

/// A GROUP BY clause after its expansion.
#[derive(Default)]
pub(crate) struct GroupBy {
    pub(crate) exprs: Vec<Expr>,
    /// Empty for a plain clause, which groups by all of `exprs`.
    pub(crate) sets: GroupingSets,
}

fn check_set_count(count: usize) -> SqlResult<()> {
    if count <= limits::MAX_GROUPING_SETS {
        return Ok(());
    }
    let message = format!("too many grouping sets present (maximum {})", limits::MAX_GROUPING_SETS);
    Err(SqlError::new(SqlState::StatementTooComplex, message))
}

/// Every way to choose one set from each factor, with the chosen sets concatenated.
fn cross_product(factors: impl IntoIterator<Item = GroupingSets>) -> SqlResult<GroupingSets> {
    let mut sets: GroupingSets = vec![Vec::new()];
    for factor in factors {
        check_set_count(sets.len() * factor.len())?;
        let mut extended = Vec::new();
        for set in &sets {
            extended.extend(factor.iter().map(|choice| [&set[..], &choice[..]].concat()));
        }
        sets = extended;
    }
    Ok(sets)
}

impl Parser<'_> {
    /// Parses an optional GROUP BY clause.
    pub(crate) fn parse_group_by(&mut self) -> SqlResult<GroupBy> {
        if !self.eat_keywords(&["group", "by"]) {
            return Ok(GroupBy::default());
        }
        self.reject_keywords(&["distinct"], "GROUP BY DISTINCT")?;
        self.eat_keyword("all");
        let mut exprs = Vec::new();
        let elements =
            self.parse_comma_separated(|parser| parser.parse_grouping_element(&mut exprs))?;
        let mut sets = cross_product(elements)?;
        // A single set makes a plain clause. Only `GROUP BY ()` keeps it, to differ from no clause.
        if sets.len() == 1 && !exprs.is_empty() {
            sets.clear();
        }
        Ok(GroupBy { exprs, sets })
    }

    /// Appends the expressions of one element to `exprs`, and returns the sets that it stands for.
    fn parse_grouping_element(&mut self, exprs: &mut Vec<Expr>) -> SqlResult<GroupingSets> {
        let is_cube = self.at_keyword("cube");
        let sets = if self.eat_keywords(&["grouping", "sets"]) {
            self.expect_symbol("(")?;
            self.enter_nested()?;
            let elements =
                self.parse_comma_separated(|parser| parser.parse_grouping_element(exprs))?;
            self.depth -= 1;
            elements.concat()
        } else if (is_cube || self.at_keyword("rollup"))
            && self.peek_nth(1).kind == TokenKind::Symbol("(")
        {
            self.skip_word_and_parenthesis();
            let units = self.parse_comma_separated(|parser| parser.parse_grouping_unit(exprs))?;
            check_set_count(units.len())?;
            if is_cube {
                // Each unit is either in a set or not.
                cross_product(units.into_iter().map(|unit| vec![unit, Vec::new()]))?
            } else {
                (0..=units.len()).rev().map(|len| units[..len].concat()).collect()
            }
        } else {
            return Ok(vec![self.parse_grouping_unit(exprs)?]);
        };
        self.expect_symbol(")")?;
        check_set_count(sets.len())?;
        Ok(sets)
    }

    /// Parses `a`, `(a, b)` or `()`, and returns the positions at which it has been added to
    /// `exprs`.
    fn parse_grouping_unit(&mut self, exprs: &mut Vec<Expr>) -> SqlResult<Vec<usize>> {
        let start = exprs.len();
        let is_list = self.at_symbol("(");
        if is_list && self.peek_nth(1).kind == TokenKind::Symbol(")") {
            self.pos += 2;
            return Ok(Vec::new());
        }
        match self.parse_expr()? {
            Expr { kind: ExprKind::Row(members), .. } if is_list => exprs.extend(members),
            expr => exprs.push(expr),
        }
        if exprs.len() > limits::MAX_COLUMNS {
            let message = format!("GROUP BY has more than {} entries", limits::MAX_COLUMNS);
            return Err(SqlError::at(SqlState::TooManyColumns, self.prev_span(), message));
        }
        Ok((start..exprs.len()).collect())
    }
}
