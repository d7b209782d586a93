//! Finds the equalities and ranges that a WHERE or ON condition implies.
//!
//! An equality can route a statement to a shard only if every matching row satisfies it. An AND
//! implies the equalities of all its operands, but an OR restricts a column only if every branch
//! does. For example, `a = $1 OR a = $2` limits `a` to a list of two values, whereas `a = $1 OR b =
//! $2` limits neither column. A NOT is moved inwards by De Morgan's laws, so `NOT (a <> $1)` gives
//! `a`. A condition that is not recognized implies nothing, and is only searched for subqueries.
//!
//! Conditions relate terms, which the parent module defines. To *equate* two terms records that
//! they are equal, which can route the statement. To *associate* them only notes which column a
//! parameter belongs to, so that the simulation can invent its arguments. To *mark* a column notes
//! it on its access, so that the report can explain why a range or an OR needs every shard.
//!
//! The crate root defines *access*.

use super::Binding;
use super::casts::{CastEffect, cast_effect, cast_type, compares_unconverted};
use super::classes::{Classes, EqualTerms, TermId};
use super::expression::{as_composite, calls, is_aggregate};
use super::literals::value_of;
use super::walker::{Result, Walker, column_terms, not_in_schema};
use alloc::{
    collections::{BTreeMap, BTreeSet},
    vec,
    vec::Vec,
};
use shardlab_sql_syntax::ast::{
    ChainLink, CompositeExpr, Expr, ExprKind, Ident, QuantifiedOperator, Query, ROW_ID_QUALIFIER,
};
use shardlab_sql_value::operator::{BinaryOp, Comparison};
use shardlab_sql_value::{Type, Value};

/// Names that a condition may use although the schema has no such column.
const SYSTEM_COLUMNS: [&str; 6] = ["ctid", "oid", "tableoid", "user", "xmax", "xmin"];

/// The equalities that hold whenever a condition is true.
type Equalities = Vec<EqualTerms>;

/// `Walker::implied` or `Walker::implied_by_negation`.
type Implication<'a> = fn(&mut Walker<'a>, &Expr) -> Result<Equalities>;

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

fn is_boolean(expr: &Expr, truth: bool) -> bool {
    value_of(expr) == Some(&Value::Boolean(truth))
}

/// The operands of a comparison by `operator`; `None` for any other expression.
fn compared(expr: &Expr, operator: Comparison) -> Option<[&Expr; 2]> {
    let ExprKind::Chain(left, rest) = &expr.kind else { return None };
    let [ChainLink { op, operand: right }] = &rest[..] else { return None };
    (*op == BinaryOp::Compare(operator)).then_some([left, right])
}

/// Whether the expression is an unqualified name in quotes. The parser removes the quotes from the
/// name's text, but its span still includes them.
fn is_quoted_name(expr: &Expr) -> bool {
    let ExprKind::Column { table: None, name } = &expr.kind else { return false };
    (name.span.end - name.span.start) as usize > name.text.len()
}

impl<'a> Walker<'a> {
    /// Records the equalities that a WHERE or ON condition implies.
    pub(super) fn record_condition(&mut self, condition: &Expr) -> Result<()> {
        self.reduce_joins_by_condition(condition)?;
        let equalities = self.implied(condition)?;
        self.record_equalities(&equalities)
    }

    pub(super) fn record_equalities(&mut self, equalities: &[EqualTerms]) -> Result<()> {
        for &equality in equalities {
            if !self.classes.terms[equality.right].is_null {
                self.reduce_joins_by_equality(equality)?;
                self.classes.equate(equality);
            } else if self.classes.is_filtered(equality.left) {
                // NULL equals nothing, so it neither passes through a join nor identifies a row.
                self.classes.mark(equality.left, |access| &mut access.null_filters);
            }
        }
        Ok(())
    }

    /// Walks the HAVING clause of a query with a plain GROUP BY. A part without an aggregate keeps
    /// or removes whole groups, so planners treat it as a part of WHERE.
    pub(super) fn record_having(&mut self, condition: &Expr) -> Result<()> {
        if let ExprKind::And(parts) = &condition.kind {
            let mut parts = parts.iter();
            return self.nested(|walker| parts.try_for_each(|part| walker.record_having(part)));
        }
        if calls([condition], is_aggregate) {
            return self.visit([condition]);
        }
        // MySQL also allows the aliases of output columns here.
        self.has_unknown_columns = true;
        self.record_condition(condition)
    }

    /// Returns the equalities of a condition without recording them, since it may be a branch of an
    /// OR.
    fn implied(&mut self, condition: &Expr) -> Result<Equalities> {
        let first_term = self.classes.terms.len();
        let equalities = self.nested(|walker| match &condition.kind {
            ExprKind::And(operands) => Ok(walker.apply(Self::implied, operands)?.concat()),
            ExprKind::Or(branches) => {
                // An ORM writes FALSE for an empty list, and no row matches through that branch.
                let possible = branches.iter().filter(|branch| !is_boolean(branch, false));
                match possible.collect::<Vec<_>>()[..] {
                    [only] => walker.implied(only),
                    ref branches => walker.disjunction(Self::implied, branches),
                }
            }
            ExprKind::Not(operand) => walker.implied_by_negation(operand),
            ExprKind::Chain(left, rest) => match &rest[..] {
                [ChainLink { op: BinaryOp::Compare(Comparison::Equal), operand: right }]
                    if is_boolean(right, true) && compared(left, Comparison::Equal).is_some() =>
                {
                    walker.implied(left)
                }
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
            ExprKind::IsNull { operand, negated: false } => walker.null_test(operand),
            ExprKind::Between { operand, low, high, negated: false } => {
                walker.mark_range(operand, &[low, high])
            }
            ExprKind::InList { operand, list, negated: false } => walker.membership(operand, list),
            ExprKind::InSubquery { operand, query, negated: false } => {
                walker.semi_join(operand, query)
            }
            // The subquery records its own conditions, which may also filter the outer tables.
            ExprKind::Exists(query) => {
                let (first_access, subquery) = (walker.access_count(), walker.last_number + 1);
                walker.exists_query(query)?;
                for access in &mut walker.classes.shape.accesses[first_access..] {
                    access.is_in_semi_join |= access.subquery == subquery;
                }
                Ok(Vec::new())
            }
            _ => walker.other_condition(condition),
        });
        self.classes.end_predicate(first_term);
        equalities
    }

    /// The equalities that hold whenever `condition` is false.
    fn implied_by_negation(&mut self, condition: &Expr) -> Result<Equalities> {
        let first_term = self.classes.terms.len();
        let equalities = self.nested(|walker| match &condition.kind {
            ExprKind::Not(operand) => walker.implied(operand),
            ExprKind::Or(operands) => {
                Ok(walker.apply(Self::implied_by_negation, operands)?.concat())
            }
            ExprKind::And(branches) => {
                walker.disjunction(Self::implied_by_negation, &Vec::from_iter(branches))
            }
            ExprKind::InList { operand, list, negated: true } => walker.membership(operand, list),
            ExprKind::IsNull { operand, negated: true } => walker.null_test(operand),
            // Planners turn NOT EXISTS into a join, into which the outer values pass.
            ExprKind::Exists(query) => {
                walker.preserving_rows(|walker| walker.exists_query(query))?;
                Ok(Vec::new())
            }
            _ if let Some([left, right]) = compared(condition, Comparison::NotEqual) => {
                walker.membership(left, [right])
            }
            _ => walker.visit([condition]).map(|()| Vec::new()),
        });
        self.classes.end_predicate(first_term);
        equalities
    }

    /// The equalities of each of the `conditions`.
    fn apply<'e>(
        &mut self,
        implication: Implication<'a>,
        conditions: impl IntoIterator<Item = &'e Expr>,
    ) -> Result<Vec<Equalities>> {
        conditions.into_iter().map(|condition| implication(self, condition)).collect()
    }

    /// Handles `operand IS NULL` like an equality with NULL, which has a shard as any value does.
    /// On the padded side of an outer join, the test instead asks for the rows without a partner,
    /// and finding those takes the whole table.
    fn null_test(&mut self, operand: &Expr) -> Result<Equalities> {
        let term = self.term(operand)?;
        self.classes.mark(term, |access| &mut access.null_tests);
        if self.classes.terms[term].column.is_none() || self.outer_joins.is_padded(term) {
            return Ok(Vec::new());
        }
        let null = self.classes.add_null();
        self.classes.fold(/* operands */ &[], null);
        Ok(vec![EqualTerms::new(term, null)])
    }

    /// Handles `x = ANY (array)`. Any other condition yields no equalities.
    fn other_condition(&mut self, condition: &Expr) -> Result<Equalities> {
        if let Some(CompositeExpr::Quantified { left, operator, all: false, right }) =
            as_composite(condition)
            && *operator == QuantifiedOperator::Compare(Comparison::Equal)
        {
            self.reject_missing_column(left)?;
            let equality = EqualTerms::new(self.term(left)?, self.elements(right)?);
            let element_type = cast_type(right).and_then(Type::element);
            let is_converted = self.mark_if_converted(left, equality.left, element_type);
            return Ok(opaque_if(is_converted, vec![equality]));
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
                let (field_type, value_type) =
                    (self.type_of(left, *field), self.type_of(item, *value));
                converts_column |= self.mark_if_converted(left, *field, value_type);
                converts_column |= self.mark_if_converted(item, *value, field_type);
            }
            rows.push(row);
        }
        let values = self.alternative_rows(&rows, Classes::add_filter_values);
        Ok(opaque_if(converts_column, equate_fields(&fields, &values)))
    }

    /// The type of `expr`, whose term is `term`, if it is a cast or a column. A bare parameter
    /// takes the type of whatever it is compared with.
    fn type_of(&self, expr: &Expr, term: TermId) -> Option<Type> {
        cast_type(expr).or_else(|| self.column_type(term))
    }

    /// Whether `operand`, whose term is `term`, is a column that gets another type when it is
    /// compared with a value of the type `other`. Such a column is marked as converted.
    fn mark_if_converted(&mut self, operand: &Expr, term: TermId, other: Option<Type>) -> bool {
        let Some(stored) = self.column_type(term) else { return false };
        let compared = cast_type(operand).unwrap_or(stored);
        let is_converted = cast_effect(stored, compared) != CastEffect::Relabels
            || other.is_some_and(|other| !compares_unconverted(compared, other));
        if is_converted {
            self.classes.mark(term, |access| &mut access.converted);
        }
        is_converted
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
        let last_block = self.last_number;
        let columns = self.in_query(query)?;
        // A correlated subquery does not become a join, so the planner sees no equality.
        let is_correlated = self.is_correlated_after(last_block);
        Ok(opaque_if(is_correlated, equate_fields(&fields, &column_terms(&columns))))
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
    fn disjunction(
        &mut self,
        implication: Implication<'a>,
        branches: &[&Expr],
    ) -> Result<Equalities> {
        // For each term without a value, collect one alternative from each branch that has one.
        let mut alternatives: BTreeMap<TermId, Vec<TermId>> = BTreeMap::new();
        let first_subquery = self.classes.propagation.next_unit();
        let first_access = self.access_count();
        let by_branch =
            self.preserving_rows(|walker| walker.apply(implication, branches.iter().copied()))?;
        // A subquery under an OR cannot become a join.
        self.classes.propagation.separate_children(first_subquery);
        for access in &mut self.classes.shape.accesses[first_access..] {
            access.is_in_semi_join = false;
        }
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
