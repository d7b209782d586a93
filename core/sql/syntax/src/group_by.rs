//! GROUP BY. ROLLUP, CUBE and GROUPING SETS are expanded into a flat list of sets.

use crate::Parser;
use crate::ast::{Expr, ExprKind};
use crate::lexer::TokenKind;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, limits};

/// Each set lists positions among the clause's expressions.
type GroupingSets = Vec<Vec<usize>>;

fn check_set_count(count: usize) -> SqlResult<()> {
    if count <= limits::MAX_GROUPING_SETS {
        return Ok(());
    }
    let message = format!("too many grouping sets present (maximum {})", limits::MAX_GROUPING_SETS);
    Err(SqlError::new(SqlState::StatementTooComplex, message))
}

fn cross_product(factors: impl IntoIterator<Item = GroupingSets>) -> SqlResult<GroupingSets> {
    factors.into_iter().try_fold(vec![Vec::new()], |sets: GroupingSets, factor| {
        check_set_count(sets.len() * factor.len())?;
        Ok(sets.iter().flat_map(|set| factor.iter().map(|it| [&set[..], it].concat())).collect())
    })
}

impl Parser<'_> {
    /// Returns no sets for a plain or absent clause.
    pub(crate) fn parse_group_by(&mut self) -> SqlResult<(Vec<Expr>, GroupingSets)> {
        let mut exprs = Vec::new();
        if !self.eat_keywords(&["group", "by"]) {
            return Ok((exprs, Vec::new()));
        }
        self.reject_keywords(&["distinct"], "GROUP BY DISTINCT")?;
        self.eat_keyword("all");
        let mut sets =
            cross_product(self.parse_comma_separated(|it| it.parse_grouping_element(&mut exprs))?)?;
        if sets.len() == 1 && !exprs.is_empty() {
            sets.clear();
        }
        Ok((exprs, sets))
    }

    fn parse_grouping_element(&mut self, exprs: &mut Vec<Expr>) -> SqlResult<GroupingSets> {
        let is_cube = self.at_keyword("cube");
        let sets = if self.eat_keywords(&["grouping", "sets"]) {
            self.expect_symbol("(")?;
            self.enter_nested()?;
            let elements = self.parse_comma_separated(|it| it.parse_grouping_element(exprs))?;
            self.depth -= 1;
            elements.concat()
        } else if (is_cube || self.at_keyword("rollup"))
            && self.peek_nth(1).kind == TokenKind::Symbol("(")
        {
            self.pos += 2;
            let units = self.parse_comma_separated(|it| it.parse_grouping_unit(exprs))?;
            check_set_count(units.len())?;
            match is_cube {
                true => cross_product(units.into_iter().map(|unit| vec![unit, Vec::new()]))?,
                false => (0..=units.len()).rev().map(|len| units[..len].concat()).collect(),
            }
        } else {
            return Ok(vec![self.parse_grouping_unit(exprs)?]);
        };
        self.expect_symbol(")")?;
        check_set_count(sets.len()).map(|()| sets)
    }

    /// Parses `a`, `(a, b)` or `()`.
    fn parse_grouping_unit(&mut self, exprs: &mut Vec<Expr>) -> SqlResult<Vec<usize>> {
        let (start, is_list) = (exprs.len(), self.at_symbol("("));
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
