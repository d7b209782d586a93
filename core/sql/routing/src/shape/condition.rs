//! Finds the equalities and ranges that a WHERE or ON condition implies.
//!
//! An equality can route a statement to a shard only if every matching row satisfies it. An AND
//! implies the equalities of all its operands, but an OR restricts a column only if every branch
//! does. For example, `a = $1 OR a = $2` limits `a` to a list of two values, whereas `a = $1 OR b =
//! $2` limits neither column. A condition that is not recognized implies nothing, and is only
//! searched for subqueries.
//!
//! Conditions relate terms, which the parent module defines. To *equate* two terms records that
//! they are equal, which can route the statement. To *associate* them only notes which column a
//! parameter belongs to, so that the simulation can invent its arguments. To *mark* a column notes
//! it on its access, so that the report can explain why a range or an OR needs every shard.
//!
//! The crate root defines *access*.

use super::Binding;
use super::classes::{Classes, EqualTerms, TermId};
use super::expression::as_composite;
use super::walker::{Result, Walker, column_terms, not_in_schema};
use crate::ColumnKind;
use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec,
    vec::Vec,
};
use shardlab_sql_syntax::ast::{
    ChainLink, CompositeExpr, Expr, ExprKind, Ident, QuantifiedOperator, Query, ROW_ID_QUALIFIER,
};
use shardlab_sql_value::Type;
use shardlab_sql_value::operator::{BinaryOp, Comparison};

/// Names that a condition may use although the schema has no such column.
const SYSTEM_COLUMNS: [&str; 6] = ["ctid", "oid", "tableoid", "user", "xmax", "xmin"];

/// The equalities that hold whenever a condition is true.
type Equalities = Vec<EqualTerms>;

/// Equates two rows field by field.
fn equate_fields(left: &[TermId], right: &[TermId]) -> Equalities {
    left.iter().zip(right).map(|(&left, &right)| EqualTerms::new(left, right)).collect()
}

/// Marks the equalities as opaque if `is_opaque` holds.
fn opaque_if(is_opaque: bool, mut equalities: Equalities) -> Equalities {
    for equality in &mut equalities {
        equality.is_opaque |= is_opaque;
    }
    equalities
}

/// The type to which an expression casts its operand; `None` if it is no cast to a built-in type.
fn cast_type(expr: &Expr) -> Option<Type> {
    if let ExprKind::Cast(_, type_name) = &expr.kind { type_name.builtin() } else { None }
}

/// Whether the expression is an unqualified name in quotes. The parser removes the quotes from the
/// name's text, but its span still includes them.
fn is_quoted_name(expr: &Expr) -> bool {
    let ExprKind::Column { table: None, name } = &expr.kind else { return false };
    (name.span.end - name.span.start) as usize > name.text.len()
}

impl Walker<'_> {
    /// Records the equalities that a WHERE or ON condition implies.
    pub(super) fn record_condition(&mut self, condition: &Expr) -> Result<()> {
        for equality in self.implied(condition)? {
            self.classes.equate(equality);
        }
        Ok(())
    }

    /// Like `record_condition`, for the ON condition of an outer join.
    pub(super) fn record_outer_join(&mut self, condition: &Expr) -> Result<()> {
        let equalities = self.implied(condition)?;
        for &equality in &equalities {
            self.classes.equate(equality);
        }
        // The keys are noted last, because the join's own values must not pass through them.
        for equality in equalities {
            self.classes.add_outer_join_key(equality);
        }
        Ok(())
    }

    /// Returns the equalities of a condition without recording them, since it may be a branch of an
    /// OR.
    fn implied(&mut self, condition: &Expr) -> Result<Equalities> {
        let first_term = self.classes.terms.len();
        let equalities = self.nested(|walker| match &condition.kind {
            ExprKind::And(operands) => Ok(walker.implied_by_each(operands)?.concat()),
            ExprKind::Or(branches) => walker.disjunction(branches),
            ExprKind::Chain(left, rest) => match &rest[..] {
                [ChainLink { op: BinaryOp::Compare(Comparison::Equal), operand: right }] => {
                    walker.membership(left, [right])
                }
                [ChainLink { op: BinaryOp::Compare(operator), operand: right }]
                    if *operator != Comparison::NotEqual =>
                {
                    walker.mark_range(left, &[right])
                }
                _ => walker.other_condition(condition),
            },
            ExprKind::IsDistinct { left, right, negated: true } => {
                Ok(opaque_if(true, walker.membership(left, [&**right])?))
            }
            ExprKind::IsNull { operand, negated: false } => {
                let term = walker.term(operand)?;
                walker.classes.mark(term, |access| &mut access.null_tests);
                Ok(Vec::new())
            }
            ExprKind::Between { operand, low, high, negated: false } => {
                walker.mark_range(operand, &[low, high])
            }
            ExprKind::InList { operand, list, negated: false } => walker.membership(operand, list),
            ExprKind::InSubquery { operand, query, negated: false } => {
                walker.semi_join(operand, query)
            }
            // The subquery records its own conditions, which may also filter the outer tables.
            ExprKind::Exists(query) => {
                walker.exists_query(query)?;
                Ok(Vec::new())
            }
            // Planners turn NOT EXISTS into a join, into which the outer values pass.
            ExprKind::Not(operand) if let ExprKind::Exists(query) = &operand.kind => {
                walker.preserving_rows(|walker| walker.exists_query(query))?;
                Ok(Vec::new())
            }
            _ => walker.other_condition(condition),
        });
        self.classes.end_predicate(first_term);
        equalities
    }

    fn implied_by_each(&mut self, conditions: &[Expr]) -> Result<Vec<Equalities>> {
        conditions.iter().map(|condition| self.implied(condition)).collect()
    }

    /// Handles `x = ANY (array)`. Any other condition yields no equalities.
    fn other_condition(&mut self, condition: &Expr) -> Result<Equalities> {
        if let Some(CompositeExpr::Quantified { left, operator, all: false, right }) =
            as_composite(condition)
            && *operator == QuantifiedOperator::Compare(Comparison::Equal)
        {
            self.reject_missing_column(left)?;
            let equality = EqualTerms::new(self.term(left)?, self.elements(right)?);
            return Ok(opaque_if(self.is_converted(left, equality.left), vec![equality]));
        }
        self.visit([condition])?;
        Ok(Vec::new())
    }

    /// The fields of a comparison's operand; a scalar is a row of one field.
    fn operand_fields(&mut self, expr: &Expr) -> Result<Vec<TermId>> {
        match &expr.kind {
            ExprKind::Row(fields) => {
                // A quoted name may be one of MySQL's double-quoted strings.
                for field in fields.iter().filter(|field| !is_quoted_name(field)) {
                    self.reject_missing_column(field)?;
                }
                self.terms(fields)
            }
            ExprKind::Subquery(query) => {
                let columns = self.scalar_query(query)?;
                Ok(column_terms(&columns))
            }
            _ => {
                self.reject_missing_column(expr)?;
                self.terms([expr])
            }
        }
    }

    /// Fails if the operand of a comparison is a column that does not exist. Ignoring that column
    /// might hide a filter on the shard key.
    fn reject_missing_column(&self, operand: &Expr) -> Result<()> {
        match &operand.kind {
            ExprKind::Column { table, name } if self.is_missing(table.as_ref(), name) => {
                Err(not_in_schema("column", name))
            }
            _ => Ok(()),
        }
    }

    /// Whether a column certainly does not exist. A name that does not resolve may still be a
    /// system column, or belong to a source whose columns are unknown, such as a function.
    fn is_missing(&self, qualifier: Option<&Ident>, name: &Ident) -> bool {
        let may_exist_unlisted =
            self.has_unknown_columns || SYSTEM_COLUMNS.contains(&name.text.as_str());
        !may_exist_unlisted && self.lookup(qualifier, &name.text).is_none()
    }

    /// Like `operand_fields`, but a quoted name that is no column is taken for one of MySQL's
    /// double-quoted strings. A template does not record its dialect, so the rule applies to all.
    fn right_operand(&mut self, expr: &Expr) -> Result<Vec<TermId>> {
        match self.operand_fields(expr) {
            Err(_) if is_quoted_name(expr) => Ok(vec![self.classes.add(Binding::Constant)]),
            fields => fields,
        }
    }

    /// The equalities of `left IN (list)`, field by field. A plain `=` is a list of one item.
    fn membership<'e>(
        &mut self,
        left: &Expr,
        list: impl IntoIterator<Item = &'e Expr>,
    ) -> Result<Equalities> {
        let fields = self.operand_fields(left)?;
        let mut rows = Vec::new();
        let mut converts_column = false;
        for item in list {
            let row = self.right_operand(item)?;
            if let ([field], [value]) = (&fields[..], &row[..]) {
                converts_column |= self.converts_column(left, *field, item)
                    || self.converts_column(item, *value, left);
            }
            rows.push(row);
        }
        let values = self.alternative_rows(&rows, Classes::add_filter_values);
        Ok(opaque_if(converts_column, equate_fields(&fields, &values)))
    }

    /// Whether `operand`, whose term is `term`, is a column that is converted before it is compared
    /// with `other`. An integer is converted implicitly if `other` may have a fraction.
    fn converts_column(&self, operand: &Expr, term: TermId, other: &Expr) -> bool {
        let has_fraction = |target: Type| target.is_number() && !target.is_integer();
        let is_integer = self.column_kind(term) == Some(ColumnKind::Integer);
        self.is_converted(operand, term)
            || (is_integer && cast_type(other).is_some_and(has_fraction))
    }

    /// Whether `operand`, whose term is `term`, casts a column that holds numbers or timestamps.
    /// The values stay equal, but to a planner the result is no longer the partition key.
    fn is_converted(&self, operand: &Expr, term: TermId) -> bool {
        use ColumnKind::{Fractional, Integer, Timestamp};
        cast_type(operand).is_some()
            && matches!(self.column_kind(term), Some(Integer | Fractional | Timestamp))
    }

    /// The equalities of `left IN (query)`, which pair its fields with the query's columns.
    fn semi_join(&mut self, left: &Expr, query: &Query) -> Result<Equalities> {
        // The parser expresses the LIMIT of UPDATE and DELETE as a subquery on the row ID. That
        // subquery is not part of the user's statement, so it must not add an access.
        if let ExprKind::Column { table, name } = &left.kind
            && name.text == "rowid"
            && (table.as_ref().is_some_and(|table| table.text == ROW_ID_QUALIFIER)
                || self.lookup(None, "rowid").is_none())
        {
            return Ok(Vec::new());
        }
        let fields = self.operand_fields(left)?;
        let columns = self.in_query(query)?;
        Ok(equate_fields(&fields, &column_terms(&columns)))
    }

    /// Marks the columns of a comparison such as `<` or BETWEEN, which implies no equality.
    /// Each bound is only associated with its column: `price < $1` shows that `$1` is a price.
    fn mark_range(&mut self, left: &Expr, bounds: &[&Expr]) -> Result<Equalities> {
        let fields = self.operand_fields(left)?;
        for bound in bounds {
            let limits = self.right_operand(bound)?;
            for (&field, &limit) in fields.iter().zip(&limits) {
                self.classes.associate(field, limit);
            }
            // A row comparison bounds only its first field. The column may be on either side.
            for &term in fields.first().into_iter().chain(limits.first()) {
                self.classes.mark(term, |access| &mut access.ranges);
            }
            if let (Some(&field), Some(&limit)) = (fields.first(), limits.first()) {
                self.classes.bound(field, limit);
                self.classes.bound(limit, field);
            }
        }
        Ok(Vec::new())
    }

    /// The equalities of an OR. A term that every branch equates with something equals one of those
    /// alternatives. A column that only some branches equate is marked as optional.
    fn disjunction(&mut self, branches: &[Expr]) -> Result<Equalities> {
        // For each term without a value, collect one alternative from each branch that has one.
        let mut alternatives: BTreeMap<TermId, Vec<TermId>> = BTreeMap::new();
        let first_subquery = self.classes.propagation.next_unit();
        let by_branch = self.preserving_rows(|walker| walker.implied_by_each(branches))?;
        // A subquery under an OR cannot become a join.
        self.classes.propagation.separate_children(first_subquery);
        let mut opaque_terms = BTreeSet::new();
        for branch in by_branch {
            // The term that this branch equates with each term, in both directions. A branch must
            // count only once for a term, so the last of several equalities wins. Each of them
            // holds on its own, so dropping the others can only overestimate the shards.
            let mut counterparts = BTreeMap::new();
            for EqualTerms { left, right, is_opaque } in branch {
                if is_opaque {
                    opaque_terms.extend([left, right]);
                }
                counterparts.insert(left, right);
                counterparts.insert(right, left);
            }
            for (term, counterpart) in counterparts {
                self.classes.associate(term, counterpart);
                if self.classes.terms[term].binding == Binding::Free {
                    alternatives.entry(term).or_default().push(counterpart);
                }
            }
        }

        let mut equalities = Vec::new();
        for (term, values) in alternatives {
            if values.len() == branches.len() {
                let any_value = self.classes.add_filter_values(&values);
                let is_opaque = opaque_terms.contains(&term);
                equalities.push(EqualTerms { left: term, right: any_value, is_opaque });
            } else {
                self.classes.mark(term, |access| &mut access.optional);
            }
        }
        Ok(equalities)
    }
}
