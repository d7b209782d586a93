//! Binds the FROM clause: tables, views, CTEs, subqueries and joins.
//!
//! Each item yields a plan and the relations that it brings into scope. Inner joins are flattened
//! into one operator with many inputs, so that the planner is free to order them. For example,
//! `FROM a, b JOIN c ON b.x = c.x` becomes one join of three scans with one condition.
//!
//! A *lateral* item may refer to the items before it, and must then run once for each of their
//! rows. It is bound with those items in scope, and becomes the right side of a `Lateral` operator
//! only if its plan really uses one of their columns.

use super::call_collector::{CallCollector, ScalarContext};
use super::scope::{ColumnVisibility, RowPresence, ScopeColumn, ScopeRelation};
use super::{Binder, BoundQuery, CteScope, Scope, with_same_columns};
use crate::plan::size::{NODE_BYTES, column_bytes, plan_bytes};
use crate::plan::{
    ColumnId, ColumnInfo, ColumnSet, Expr, Function, LateralJoin, LogicalOp, LogicalPlan,
    OuterJoin, PlanExpr,
};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::ops::Range;
use shardlab_sql_syntax::ast::{
    Ident, Join, JoinConstraint, JoinKind, TableRef, TableRefKind, TableWithJoins,
};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::operator::Comparison;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

/// A plan and the relations that it brings into scope.
pub(super) struct BoundFrom {
    pub(super) plan: LogicalPlan,
    pub(super) relations: Vec<ScopeRelation>,
}

/// A relation in a FROM clause, as the locking clauses need to know it.
#[derive(Debug)]
pub(super) struct FromItem {
    /// Identifies the item in the syntax tree.
    pub(super) span: Span,
    /// All the columns that were defined while the item was bound, including those of nested items.
    pub(super) columns: Range<ColumnId>,
}

/// A column that USING or NATURAL names, which both sides of the join have.
struct UsingColumn {
    name: String,
    left: ColumnId,
    right: ColumnId,
}

impl Binder<'_> {
    /// Cross-joins the FROM items. An empty list yields one row without columns.
    pub(super) fn bind_from(
        &mut self,
        sources: &[TableWithJoins],
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundFrom> {
        let (mut plans, mut visible) = (Vec::new(), Vec::new());
        for source in sources {
            let scope =
                Scope { relations: core::mem::take(&mut visible), parent: Some(outer_scope) };
            let BoundFrom { plan, mut relations } =
                self.bind_table_with_joins(source, &mut plans, &scope, outer_scope, ctes)?;
            plans.push(plan);
            visible = scope.relations;
            visible.append(&mut relations);
        }
        check_unique_aliases(&visible, sources)?;
        let plan = if plans.is_empty() {
            LogicalPlan { operation: LogicalOp::Values(vec![Vec::new()]), columns: Vec::new() }
        } else {
            inner_join(plans, Vec::new())
        };
        Ok(BoundFrom { plan, relations: visible })
    }

    /// Binds one item of the FROM list with its JOINs, from left to right.
    ///
    /// `preceding_plans` are the plans of the earlier items of the list, and `lateral_scope` has
    /// their relations. Those items are normally cross-joined with this one afterwards. But a
    /// lateral reference needs them below itself in the plan, so it moves them out of
    /// `preceding_plans` into the result. For example, `FROM a, b JOIN LATERAL f(a.x) ON c` is
    /// planned as `(a CROSS JOIN b) JOIN LATERAL f(a.x) ON c`.
    fn bind_table_with_joins(
        &mut self,
        from: &TableWithJoins,
        preceding_plans: &mut Vec<LogicalPlan>,
        lateral_scope: &Scope<'_>,
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundFrom> {
        let mut left = self.bind_table_ref(&from.first, lateral_scope, outer_scope, ctes)?;
        let mut includes_preceding_items =
            may_be_lateral(&from.first) && references_any(&left.plan, preceding_plans);
        if includes_preceding_items {
            let preceding = inner_join(core::mem::take(preceding_plans), Vec::new());
            left.plan =
                lateral_join(preceding, left.plan, Vec::new(), /* preserve_unmatched */ false);
        }
        for join in &from.joins {
            let (right, is_lateral);
            if may_be_lateral(&join.source) {
                // The right side sees both the preceding items and the left side of its own join.
                let mut relations = lateral_scope.relations.clone();
                relations.extend(left.relations.iter().cloned());
                let scope = Scope { relations, parent: Some(outer_scope) };
                right = self.bind_table_ref(&join.source, &scope, outer_scope, ctes)?;
                if references_any(&right.plan, preceding_plans) {
                    preceding_plans.push(left.plan);
                    left.plan = inner_join(core::mem::take(preceding_plans), Vec::new());
                    includes_preceding_items = true;
                }
                is_lateral = references_any(&right.plan, core::slice::from_ref(&left.plan));
            } else {
                right = self.bind_table_ref(&join.source, lateral_scope, outer_scope, ctes)?;
                is_lateral = false;
            }
            // RIGHT and FULL joins keep the right rows that match no left row. A lateral right side
            // has no rows without a left row. And if the left side includes the preceding items,
            // the join would wrongly pad those with NULLs too.
            let keeps_unmatched_right = matches!(join.kind, JoinKind::Right | JoinKind::Full);
            if keeps_unmatched_right && (is_lateral || includes_preceding_items) {
                return Err(lateral_join_error(join));
            }
            left = self.bind_join(left, right, join, is_lateral, outer_scope, ctes)?;
        }
        Ok(left)
    }

    /// Joins two bound sides. `is_lateral` says that `right` refers to columns of `left`.
    fn bind_join(
        &mut self,
        left: BoundFrom,
        right: BoundFrom,
        join: &Join,
        is_lateral: bool,
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundFrom> {
        let BoundFrom { plan: left, mut relations } = left;
        let BoundFrom { plan: right, relations: mut right_relations } = right;

        // USING and NATURAL stand for an equality of each pair of columns.
        let using_names = match &join.on {
            JoinConstraint::Using(names) => names.clone(),
            JoinConstraint::Natural => {
                natural_join_columns(&relations, &right_relations, join.source.span)
            }
            _ => Vec::new(),
        };
        let mut on = Vec::new();
        let mut using_columns: Vec<UsingColumn> = Vec::new();
        for name in &using_names {
            if using_columns.iter().any(|earlier| earlier.name == name.text) {
                let message = format!("join column \"{}\" appears more than once", name.text);
                return Err(SqlError::at(SqlState::DuplicateColumn, name.span, message));
            }
            let find = |sources: &[ScopeRelation]| {
                Scope { relations: sources.to_vec(), parent: None }
                    .resolve(/* table */ None, name)
            };
            let column = UsingColumn {
                name: name.text.clone(),
                left: find(&relations)?,
                right: find(&right_relations)?,
            };
            let (mut left, mut right) = (Expr::Column(column.left), Expr::Column(column.right));
            self.coerce_comparison(&mut left, &mut right, name.span)?;
            on.push(Expr::Compare(Comparison::Equal, (left, right).into()));
            using_columns.push(column);
        }
        let left_relation_count = relations.len();
        relations.append(&mut right_relations);
        if let JoinConstraint::On(condition) = &join.on {
            let scope = Scope { relations, parent: Some(outer_scope) };
            let calls = &mut CallCollector::forbidden(ScalarContext::JoinCondition);
            let bound = self.bind_condition(condition, &scope, ctes, calls)?;
            relations = scope.relations;
            split_conjuncts(bound, &mut on);
        }

        // A RIGHT JOIN pads the left side with NULLs, and a LEFT JOIN the right side.
        let (left_relations, right_relations) = relations.split_at_mut(left_relation_count);
        if matches!(join.kind, JoinKind::Right | JoinKind::Full) {
            self.mark_null_extended(left_relations);
        }
        if matches!(join.kind, JoinKind::Left | JoinKind::Full) {
            self.mark_null_extended(right_relations);
        }
        let preserve_unmatched = join.kind == JoinKind::Left;
        let plan = match join.kind {
            _ if is_lateral => lateral_join(left, right, on, preserve_unmatched),
            JoinKind::Inner => inner_join(vec![left, right], on),
            JoinKind::Left => outer_join(left, right, /* full */ false, on),
            JoinKind::Right => outer_join(right, left, /* full */ false, on),
            JoinKind::Full => outer_join(left, right, /* full */ true, on),
        };
        self.merge_using_columns(BoundFrom { plan, relations }, using_columns, join)
    }

    /// Replaces each pair of USING columns with one column, which comes first in `*`.
    fn merge_using_columns(
        &mut self,
        joined: BoundFrom,
        using_columns: Vec<UsingColumn>,
        join: &Join,
    ) -> SqlResult<BoundFrom> {
        if using_columns.is_empty() {
            return Ok(joined);
        }
        let BoundFrom { mut plan, mut relations } = joined;
        let mut columns = Vec::new();
        let (mut computed_exprs, mut computed_ids) = (Vec::new(), Vec::new());
        for UsingColumn { name, left, right } in using_columns {
            for column in relations.iter_mut().flat_map(|relation| &mut relation.columns) {
                if [left, right].contains(&column.id) && column.name == name {
                    column.visibility = ColumnVisibility::QualifiedOnly;
                }
            }
            let merged_expr = self.merged_using_column(left, right, join)?;
            // A cast or a COALESCE needs a column of its own.
            let id = if let Expr::Column(id) = merged_expr {
                id
            } else {
                let id = self.add_computed_column(&name, &merged_expr);
                computed_exprs.push(merged_expr);
                computed_ids.push(id);
                id
            };
            columns.push(ScopeColumn { name, id, visibility: ColumnVisibility::Normal });
        }
        if !computed_ids.is_empty() {
            plan = with_columns(plan, computed_exprs, computed_ids);
            self.memory.charge(NODE_BYTES * plan.columns.len() as u64)?;
        }
        relations.insert(0, ScopeRelation { name: None, columns, presence: RowPresence::Always });
        Ok(BoundFrom { plan, relations })
    }

    /// The value of a USING column, as in PostgreSQL's `buildMergedJoinVar`. It comes from the side
    /// that is not padded with NULLs, or from either in a full join.
    ///
    /// An inner join takes the left side, unless only the right one has exactly the common type.
    /// The choice shows, because equal values can print differently. For example, 1 and 1.00 merge
    /// into 1.00. But 1 and `1::numeric(5,2)` merge into 1, since neither is a plain NUMERIC.
    fn merged_using_column(
        &self,
        left: ColumnId,
        right: ColumnId,
        join: &Join,
    ) -> SqlResult<PlanExpr> {
        let mut sides = [Expr::Column(left), Expr::Column(right)];
        // Unless both sides have the same domain or precision, the plain base type takes its place.
        let loses_refinement = sides
            .each_ref()
            .map(|side| self.refined_type_of(side) != self.common_refined_type(&sides));
        let mut common =
            if self.dialect.is_sqlite() { None } else { self.common_type(sides.iter()) };
        if loses_refinement.contains(&true) {
            common = common.map(Type::without_precision);
        }
        let [left_needs_cast, right_needs_cast] = [0, 1].map(|side| {
            common.is_some() && (loses_refinement[side] || self.infer_type(&sides[side]) != common)
        });
        self.unify_types(&mut sides.each_mut(), join.source.span)?;
        let [left, right] = sides;
        let (merged, needs_cast) = match join.kind {
            JoinKind::Inner if left_needs_cast && !right_needs_cast => (right, right_needs_cast),
            JoinKind::Inner | JoinKind::Left => (left, left_needs_cast),
            JoinKind::Right => (right, right_needs_cast),
            JoinKind::Full => (
                Expr::Call(Function::Coalesce, vec![left, right]),
                loses_refinement.contains(&true),
            ),
        };
        // `unify_types` adds no cast between numbers with the same representation. Their types
        // still matter, to overflow checks and to the choice in a further join.
        Ok(match common {
            Some(common)
                if needs_cast && common.is_number() && !matches!(merged, Expr::Cast(..)) =>
            {
                Expr::Cast(merged.into(), common)
            }
            _ => merged,
        })
    }

    /// Binds one relation, and records the columns that it defines for the locking clauses.
    fn bind_table_ref(
        &mut self,
        source: &TableRef,
        lateral_scope: &Scope<'_>,
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundFrom> {
        let first_column = self.next_column_id();
        let bound = self.bind_relation(source, lateral_scope, outer_scope, ctes)?;
        let visible = bound.relations.iter().flat_map(|relation| &relation.columns);
        self.memory.charge(visible.map(|column| column_bytes(&column.name)).sum())?;
        if source.lateral {
            // The planner copies a lateral item at each level of nesting.
            self.memory.charge(plan_bytes(&bound.plan))?;
        }
        if !matches!(source.kind, TableRefKind::NestedJoin(_)) {
            let columns = first_column..self.next_column_id();
            self.from_items.push(FromItem { span: source.span, columns });
        }
        Ok(bound)
    }

    fn bind_relation(
        &mut self,
        source: &TableRef,
        lateral_scope: &Scope<'_>,
        outer_scope: &Scope<'_>,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<BoundFrom> {
        let alias = source.alias.as_ref().map(|alias| alias.text.clone());
        let (bound, name) = match &source.kind {
            TableRefKind::NestedJoin(from) => {
                let BoundFrom { plan, relations } = self.bind_table_with_joins(
                    from,
                    &mut Vec::new(),
                    lateral_scope,
                    outer_scope,
                    ctes,
                )?;
                check_unique_aliases(&relations, core::slice::from_ref(from))?;
                return Ok(BoundFrom { plan, relations: apply_join_alias(relations, source)? });
            }
            TableRefKind::Subquery(query) => {
                // Without LATERAL, only enclosing queries are in scope.
                let scope = if source.lateral { lateral_scope } else { outer_scope };
                (self.bind_query(query, scope, ctes)?, None)
            }
            TableRefKind::JsonRecords(call) => {
                return self.bind_json_records(call, lateral_scope, ctes);
            }
            TableRefKind::Functions { calls, with_ordinality } => {
                return self.bind_table_functions(
                    source,
                    calls,
                    *with_ordinality,
                    lateral_scope,
                    ctes,
                );
            }
            TableRefKind::Named(name) => match self.bind_cte_or_view(name, ctes)? {
                Some(bound) => (bound, Some(name.text.clone())),
                None => return self.bind_table(name, source),
            },
        };
        self.resolve_unknown_types(&bound.plan);
        let names = aliased_names(bound.output_names.iter().map(String::as_str), source)?;
        let named_ids = names.into_iter().zip(&bound.plan.columns);
        let columns = named_ids
            .map(|(name, id)| ScopeColumn { name, id: *id, visibility: ColumnVisibility::Normal })
            .collect();
        let relation =
            ScopeRelation { name: alias.or(name), columns, presence: RowPresence::Always };
        Ok(BoundFrom { plan: bound.plan, relations: vec![relation] })
    }

    /// Binds a scan of the table or partition `name`.
    fn bind_table(&mut self, name: &Ident, source: &TableRef) -> SqlResult<BoundFrom> {
        let Some(table) = self.catalog.table(&name.text) else {
            return Err(self.unknown_table_error(name));
        };
        self.catalog.check_visible(name)?;
        let is_same_table = |info: &ColumnInfo| {
            info.source.as_ref().is_some_and(|source| source.table.name == table.name)
        };
        let is_repeated = self.columns.iter().any(is_same_table);
        let plan = self.bind_scan(&table)?;
        // Display names are `table.column`. Replacing the table with its alias lets EXPLAIN
        // distinguish scans of the same table.
        if is_repeated && let Some(alias) = &source.alias {
            for id in &plan.columns {
                self.memory.charge(alias.text.len() as u64)?;
                let display_name = &mut self.columns[*id as usize].name;
                *display_name = format!("{}{}", alias.text, &display_name[table.name.len()..]);
            }
        }
        let names = aliased_names(table.columns.iter().map(|column| column.name.as_str()), source)?;
        let relation_name = source.alias.as_ref().unwrap_or(name).text.clone();
        let relation = ScopeRelation::new(
            Some(relation_name),
            names.iter().map(String::as_str),
            &plan.columns,
        );
        Ok(BoundFrom { plan, relations: vec![relation] })
    }
}

/// Renames the leading outputs of a view or CTE, as in `WITH t(a, b) AS …`.
pub(super) fn apply_column_aliases(bound: &mut BoundQuery, names: &[Ident]) -> SqlResult<()> {
    if let Some(extra) = names.get(bound.output_names.len()) {
        let message = format!(
            "too many column names specified: the query has {} column(s)",
            bound.output_names.len()
        );
        return Err(SqlError::at(SqlState::InvalidColumnReference, extra.span, message));
    }
    for (name, alias) in bound.output_names.iter_mut().zip(names) {
        name.clone_from(&alias.text);
    }
    Ok(())
}

/// An alias on a parenthesized join hides the relations inside.
fn apply_join_alias(
    relations: Vec<ScopeRelation>,
    source: &TableRef,
) -> SqlResult<Vec<ScopeRelation>> {
    let Some(alias) = &source.alias else { return Ok(relations) };
    let columns = relations
        .iter()
        .flat_map(|relation| &relation.columns)
        .filter(|column| column.visibility == ColumnVisibility::Normal);
    let names = aliased_names(columns.clone().map(|column| column.name.as_str()), source)?;
    let ids: Vec<_> = columns.map(|column| column.id).collect();
    Ok(vec![ScopeRelation::new(Some(alias.text.clone()), names.iter().map(String::as_str), &ids)])
}

/// The column names of a FROM item after its aliases are applied, as in `FROM t AS u(a, b)`.
pub(super) fn aliased_names<'n>(
    names: impl Iterator<Item = &'n str>,
    source: &TableRef,
) -> SqlResult<Vec<String>> {
    let mut names: Vec<String> = names.map(String::from).collect();
    if let Some(extra) = source.column_aliases.get(names.len()) {
        let message =
            format!("too many column aliases specified: the table has {} column(s)", names.len());
        return Err(SqlError::at(SqlState::InvalidColumnReference, extra.span, message));
    }
    for (name, alias) in names.iter_mut().zip(&source.column_aliases) {
        name.clone_from(&alias.text);
    }
    Ok(names)
}

/// The names that both sides have, in the order of the left side.
fn natural_join_columns(left: &[ScopeRelation], right: &[ScopeRelation], span: Span) -> Vec<Ident> {
    let visible_names = |sources: &[ScopeRelation]| -> Vec<String> {
        let columns = sources.iter().flat_map(|relation| &relation.columns);
        columns
            .filter(|column| column.visibility == ColumnVisibility::Normal)
            .map(|column| column.name.clone())
            .collect()
    };
    let right = visible_names(right);
    let mut names = visible_names(left);
    names.retain(|name| right.contains(name));
    names.into_iter().map(|text| Ident { text, span }).collect()
}

/// Fails if two relations have the same name.
pub(super) fn check_unique_aliases(
    visible: &[ScopeRelation],
    sources: &[TableWithJoins],
) -> SqlResult<()> {
    for (index, relation) in visible.iter().enumerate() {
        let is_duplicate = visible[..index].iter().any(|earlier| earlier.name == relation.name);
        if is_duplicate && let Some(name) = &relation.name {
            let table_refs = sources.iter().flat_map(|item| {
                core::iter::once(&item.first).chain(item.joins.iter().map(|join| &join.source))
            });
            let span = table_refs.last().map_or_else(Span::default, |table_ref| table_ref.span);
            return Err(SqlError::at(
                SqlState::DuplicateAlias,
                span,
                format!("table name \"{name}\" specified more than once"),
            )
            .hint("use AS to give one of them an alias"));
        }
    }
    Ok(())
}

/// Keeps the rows of `input` that satisfy `condition`.
pub(super) fn filter(input: LogicalPlan, condition: PlanExpr) -> LogicalPlan {
    let mut conjuncts = Vec::new();
    split_conjuncts(condition, &mut conjuncts);
    with_same_columns(input, |input| LogicalOp::Filter(input, conjuncts))
}

fn split_conjuncts(condition: PlanExpr, conjuncts: &mut Vec<PlanExpr>) {
    match condition {
        Expr::And(parts) => parts.into_iter().for_each(|part| split_conjuncts(part, conjuncts)),
        condition => conjuncts.push(condition),
    }
}

/// Builds an n-ary inner join, flattening nested inner joins.
pub(super) fn inner_join(plans: Vec<LogicalPlan>, mut on: Vec<PlanExpr>) -> LogicalPlan {
    let columns = plans.iter().flat_map(|plan| plan.columns.iter().copied()).collect();
    let mut flat = Vec::with_capacity(plans.len());
    for plan in plans {
        match plan.operation {
            LogicalOp::InnerJoin(mut inputs, mut conditions) => {
                flat.append(&mut inputs);
                on.append(&mut conditions);
            }
            _ => flat.push(plan),
        }
    }
    if flat.len() == 1 && on.is_empty() {
        return flat.remove(0);
    }
    LogicalPlan { operation: LogicalOp::InnerJoin(flat, on), columns }
}

fn outer_join(left: LogicalPlan, right: LogicalPlan, full: bool, on: Vec<PlanExpr>) -> LogicalPlan {
    let columns = left.columns.iter().chain(&right.columns).copied().collect();
    LogicalPlan {
        operation: LogicalOp::OuterJoin(OuterJoin { left, right, full, on }.into()),
        columns,
    }
}

/// Functions in FROM are implicitly lateral.
fn may_be_lateral(source: &TableRef) -> bool {
    match &source.kind {
        TableRefKind::Functions { .. } | TableRefKind::JsonRecords(_) => true,
        TableRefKind::NestedJoin(from) => {
            may_be_lateral(&from.first)
                || from.joins.iter().any(|join| may_be_lateral(&join.source))
        }
        _ => source.lateral,
    }
}

fn references_any(plan: &LogicalPlan, others: &[LogicalPlan]) -> bool {
    let referenced = ColumnSet::from_plan(plan);
    others.iter().any(|other| referenced.contains_any(&other.columns))
}

fn lateral_join_error(join: &Join) -> SqlError {
    SqlError::at(
        SqlState::InvalidColumnReference,
        join.source.span,
        "the combining JOIN type must be INNER or LEFT for a LATERAL reference",
    )
    .hint("rewrite the join as a LEFT JOIN")
}

/// Builds a join that evaluates `right`, filtered by `on`, for each row of `left`.
pub(super) fn lateral_join(
    left: LogicalPlan,
    right: LogicalPlan,
    on: Vec<PlanExpr>,
    preserve_unmatched: bool,
) -> LogicalPlan {
    let columns = left.columns.iter().chain(&right.columns).copied().collect();
    let right = if on.is_empty() {
        right
    } else {
        with_same_columns(right, |input| LogicalOp::Filter(input, on))
    };
    LogicalPlan {
        operation: LogicalOp::Lateral(LateralJoin { left, right, preserve_unmatched }.into()),
        columns,
    }
}

/// Appends the columns `ids`, whose values are `computed`.
fn with_columns(plan: LogicalPlan, computed: Vec<PlanExpr>, ids: Vec<ColumnId>) -> LogicalPlan {
    let mut exprs: Vec<PlanExpr> =
        plan.columns.iter().map(|column| Expr::Column(*column)).collect();
    let mut columns = plan.columns.clone();
    exprs.extend(computed);
    columns.extend(ids);
    LogicalPlan { operation: LogicalOp::Project(plan.into(), exprs), columns }
}
