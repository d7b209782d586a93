//! Finds the queries that are valid only because a table has a primary key.
//!
//! A grouped query may normally use a column only if it groups by it or aggregates it. SQL makes an
//! exception for the columns of a table whose primary key is grouped, because the key determines
//! them. ORMs rely on that, as in `SELECT u.*, count(*) FROM users u JOIN … GROUP BY u.id`. A
//! coordinator that does not know the primary keys refuses such a query.

use super::AccessColumn;
use super::classes::TermId;
use super::expression::{is_immutable, operands};
use super::walker::{Result, Walker, find_column};
use alloc::{collections::BTreeSet, vec::Vec};
use shardlab_sql_syntax::ast::{Expr, ExprKind, OrderByExpr, Select, SelectItem};
use shardlab_sql_value::Value;

/// The expression of the output column that an item of GROUP BY names by its position, if any.
fn by_position<'s>(select: &'s Select, key: &Expr) -> Option<&'s Expr> {
    let ExprKind::Literal(Value::Integer(position)) = &key.kind else { return None };
    match select.items.get(usize::try_from(*position).ok()?.checked_sub(1)?)? {
        SelectItem::Expr(expr, _) => Some(expr),
        SelectItem::Star(..) => None,
    }
}

/// The expression of the output column that an item of GROUP BY or ORDER BY names by its alias.
fn by_alias<'s>(select: &'s Select, key: &Expr) -> Option<&'s Expr> {
    let ExprKind::Column { table: None, name } = &key.kind else { return None };
    select.items.iter().find_map(|item| match item {
        SelectItem::Expr(expr, Some(alias)) if alias.text == name.text => Some(expr),
        _ => None,
    })
}

impl Walker<'_> {
    /// Sets `Access::is_grouped_by_key` for the tables of a SELECT whose sources are in scope.
    pub(super) fn check_grouping(
        &mut self,
        select: &Select,
        order_by: &[OrderByExpr],
    ) -> Result<()> {
        if select.group_by.is_empty() {
            return Ok(());
        }
        let mut grouped = BTreeSet::new();
        for key in &select.group_by {
            let output = by_position(select, key).or_else(|| by_alias(select, key));
            let terms = self.bare_columns([key].into_iter().chain(output))?;
            for term in terms {
                grouped.extend(self.classes.terms[term].column);
                self.classes.mark(term, |access| &mut access.grouped);
            }
        }
        for used in self.used_columns(select, order_by)? {
            let Some(AccessColumn { access, column }) = self.classes.terms[used].column else {
                continue;
            };
            let is_grouped = |column: usize| grouped.contains(&AccessColumn { access, column });
            let table = &self.schema.tables()[self.classes.shape.accesses[access].table];
            let relies_on_key = !is_grouped(column) && table.identifies_row(is_grouped);
            self.classes.shape.accesses[access].is_grouped_by_key |= relies_on_key;
        }
        Ok(())
    }

    /// The columns that a grouped query uses outside its aggregates.
    fn used_columns(&mut self, select: &Select, order_by: &[OrderByExpr]) -> Result<Vec<TermId>> {
        let sort_keys = order_by.iter().map(|key| &key.expr);
        let sort_keys = sort_keys.filter(|key| by_alias(select, key).is_none());
        let mut used = self.bare_columns(sort_keys.chain(&select.having))?;
        for item in &select.items {
            match item {
                SelectItem::Expr(expr, _) => used.extend(self.bare_columns([expr])?),
                SelectItem::Star(table, _) => {
                    let sources = self.sources().iter();
                    let starred = sources.filter(|source| source.matches(table.as_ref()));
                    let columns = starred.flat_map(|source| &source.columns);
                    used.extend(columns.map(|column| column.term));
                }
            }
        }
        Ok(used)
    }

    /// The current query's columns in `exprs`. The arguments of a function that is not known to be
    /// a scalar one are skipped, because it may be an aggregate.
    fn bare_columns<'e>(
        &mut self,
        exprs: impl IntoIterator<Item = &'e Expr>,
    ) -> Result<Vec<TermId>> {
        let mut pending: Vec<&Expr> = exprs.into_iter().collect();
        let mut columns = Vec::new();
        while let Some(expr) = pending.pop() {
            self.charge(1)?;
            match &expr.kind {
                ExprKind::Column { table, name } => {
                    self.charge_lookups(1)?;
                    let sources = self.sources().iter();
                    let mut matching = sources.filter(|source| source.matches(table.as_ref()));
                    columns.extend(
                        matching.find_map(|source| find_column(&source.columns, &name.text)),
                    );
                }
                ExprKind::Cast(operand, _) => pending.push(operand),
                ExprKind::Call(call) if is_immutable(&call.name.text) => {
                    pending.extend(&call.arguments);
                }
                _ => pending.extend(operands(expr)),
            }
        }
        Ok(columns)
    }
}
