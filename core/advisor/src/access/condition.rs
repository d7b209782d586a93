//! Finds the equalities and ranges that a condition implies.
//!
//! An equality can route a statement only if every matching row satisfies it. An AND implies the
//! equalities of all its operands, but an OR restricts a column only if every branch does. For
//! example, `a = $1 OR a = $2` limits `a` to a list of two values, whereas `a = $1 OR b = $2`
//! limits neither column. A condition that is not recognized implies nothing, and is only searched
//! for subqueries.

use super::Binding;
use super::classes::TermId;
use super::expression::as_composite;
use super::statement::{Result, Walker, not_in_schema};
use alloc::{collections::BTreeMap, vec, vec::Vec};
use shardlab_sql::operator::{BinaryOp, Comparison};
use shardlab_sql::parse::ast::{CompositeExpr, Expr, ExprKind, QuantifiedOperator, Query};

/// Names that a condition may use although the schema has no such column.
const SYSTEM_COLUMNS: [&str; 6] = ["ctid", "oid", "tableoid", "user", "xmax", "xmin"];

type Equalities = Vec<(TermId, TermId)>;

impl Walker<'_> {
    /// Records the equalities that a WHERE or ON condition implies.
    pub(super) fn filter(&mut self, condition: &Expr) -> Result<()> {
        for (left, right) in self.implied(condition)? {
            self.classes.equate(left, right);
        }
        Ok(())
    }

    /// The pairs of terms that are equal whenever `condition` is true.
    fn implied(&mut self, condition: &Expr) -> Result<Equalities> {
        self.nested(|walker| match &condition.kind {
            ExprKind::And(all) => Ok(walker.implied_by_each(all)?.concat()),
            ExprKind::Or(branches) => walker.disjunction(branches),
            ExprKind::Chain(left, rest) => match &rest[..] {
                [(BinaryOp::Compare(Comparison::Equal), right)] => walker.membership(left, [right]),
                [(BinaryOp::Compare(operator), right)] if *operator != Comparison::NotEqual => {
                    walker.range(left, &[right])
                }
                _ => walker.other_condition(condition),
            },
            ExprKind::IsDistinct { operands, negated: true } => {
                walker.membership(&operands.0, [&operands.1])
            }
            ExprKind::Between { operands, negated: false } => {
                walker.range(&operands.0, &[&operands.1, &operands.2])
            }
            ExprKind::InList { operand, list, negated: false } => walker.membership(operand, list),
            ExprKind::InSubquery { operand, query, negated: false } => {
                walker.semi_join(operand, query)
            }
            ExprKind::Exists(query) => walker.query(query).map(|_| Vec::new()),
            _ => walker.other_condition(condition),
        })
    }

    fn implied_by_each(&mut self, conditions: &[Expr]) -> Result<Vec<Equalities>> {
        conditions.iter().map(|it| self.implied(it)).collect()
    }

    /// Handles `x = ANY (array)`. Any other condition yields no equalities.
    fn other_condition(&mut self, condition: &Expr) -> Result<Equalities> {
        if let Some(CompositeExpr::Quantified { left, operator, all: false, right }) =
            as_composite(condition)
            && *operator == QuantifiedOperator::Compare(Comparison::Equal)
        {
            return Ok(vec![(self.term(left)?, self.elements(right)?)]);
        }
        self.term(condition).map(|_| Vec::new())
    }

    /// The fields of a row, or a scalar as a row of one field.
    fn row(&mut self, expr: &Expr) -> Result<Vec<TermId>> {
        match &expr.kind {
            ExprKind::Row(fields) => self.terms(fields),
            ExprKind::Subquery(query) => {
                Ok(self.preserving_rows(|it| it.query(query))?.iter().map(|it| it.1).collect())
            }
            ExprKind::Column { table, name }
                if self.resolve(table.as_ref(), &name.text).is_none()
                    && !self.has_unknown_columns
                    && !SYSTEM_COLUMNS.contains(&name.text.as_str()) =>
            {
                Err(not_in_schema("column", name))
            }
            _ => self.terms([expr]),
        }
    }

    /// Like `row`, but a quoted name that is no column is one of MySQL's double-quoted strings.
    fn right_operand(&mut self, expr: &Expr) -> Result<Vec<TermId>> {
        let is_quoted = matches!(&expr.kind, ExprKind::Column { table: None, name }
            if (name.span.end - name.span.start) as usize > name.text.len());
        match self.row(expr) {
            Err(_) if is_quoted => Ok(vec![self.classes.add(Binding::Constant)]),
            row => row,
        }
    }

    /// The equalities of `left IN (list)`, field by field. A plain `=` is a list of one item.
    fn membership<'e>(
        &mut self,
        left: &Expr,
        list: impl IntoIterator<Item = &'e Expr>,
    ) -> Result<Equalities> {
        let left = self.row(left)?;
        let rows = list.into_iter().map(|it| self.right_operand(it)).collect::<Result<Vec<_>>>()?;
        Ok(left.into_iter().zip(self.alternative_rows(&rows)).collect())
    }

    /// The equalities of `left IN (query)`, which pair its fields with the query's columns.
    fn semi_join(&mut self, left: &Expr, query: &Query) -> Result<Equalities> {
        // The parser expresses the LIMIT of UPDATE and DELETE as a subquery on the row ID.
        if matches!(&left.kind, ExprKind::Column { name, .. } if name.text == "rowid")
            && self.resolve(None, "rowid").is_none()
        {
            return Ok(Vec::new());
        }
        Ok(self.row(left)?.into_iter().zip(self.query(query)?.into_iter().map(|it| it.1)).collect())
    }

    /// Marks the columns of a comparison such as `<` or BETWEEN, which implies no equality.
    fn range(&mut self, left: &Expr, bounds: &[&Expr]) -> Result<Equalities> {
        let left = self.row(left)?;
        for bound in bounds {
            let right = self.right_operand(bound)?;
            left.iter().zip(&right).for_each(|(left, right)| self.classes.associate(*left, *right));
            // A row comparison bounds only its first field.
            for term in left.first().into_iter().chain(right.first()) {
                self.classes.mark(*term, |it| &mut it.ranges);
            }
        }
        Ok(Vec::new())
    }

    /// A disjunction restricts a column only if every branch does.
    fn disjunction(&mut self, branches: &[Expr]) -> Result<Equalities> {
        // For each unbound term, collect one value from every branch that equates it with
        // something.
        let mut values: BTreeMap<TermId, Vec<TermId>> = BTreeMap::new();
        for branch in self.preserving_rows(|walker| walker.implied_by_each(branches))? {
            let both_ways: BTreeMap<_, _> =
                branch.iter().flat_map(|it| [*it, (it.1, it.0)]).collect();
            for (term, value) in both_ways {
                self.classes.associate(term, value);
                if self.classes.terms[term].binding == Binding::Free {
                    values.entry(term).or_default().push(value);
                }
            }
        }
        let mut equalities = Vec::new();
        for (term, values) in values {
            if values.len() == branches.len() {
                equalities.push((term, self.classes.add_alternatives(&values)));
            } else {
                self.classes.mark(term, |it| &mut it.optional);
            }
        }
        Ok(equalities)
    }
}
