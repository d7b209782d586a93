//! Binds references to CTEs (the queries of a WITH clause) and to views.
//!
//! A query is *inlined*: each reference binds its text again, with new column IDs, as if it were a
//! subquery in FROM. The optimizer can then move filters into it. That would be wrong for a CTE
//! that writes or calls a volatile function, which must run exactly once, so those become
//! substatements. For example, `WITH r AS (SELECT random()) SELECT * FROM r, r AS s` returns the
//! same number twice.

use super::from_clause::apply_column_aliases;
use super::substatement::ReadQuery;
use super::{Binder, BoundQuery, CteScope, Scope, SubstatementMode};
use crate::optimizer::is_volatile_plan;
use alloc::format;
use shardlab_sql_syntax::ast::{Cte, CteBody, Ident};
use shardlab_sql_value::error::Span;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, limits};

/// The CTEs that the one at `position` sees: the earlier ones, or all under WITH RECURSIVE.
pub(super) fn visible_ctes(ctes: &[Cte], position: usize) -> &[Cte] {
    let recursive_count = ctes[position..].iter().take_while(|cte| cte.recursive).count();
    &ctes[..position + recursive_count]
}

impl Binder<'_> {
    /// Looks for `name` in the enclosing WITH clauses from the inside out, then in that of the
    /// enclosing INSERT, UPDATE or DELETE, and then among the views. Returns `None` if it is none
    /// of those.
    pub(super) fn bind_cte_or_view(
        &mut self,
        name: &Ident,
        ctes: Option<&CteScope<'_>>,
    ) -> SqlResult<Option<BoundQuery>> {
        let find = |ctes: &[Cte]| ctes.iter().rposition(|cte| cte.name.text == name.text);
        for scope in core::iter::successors(ctes, |scope| scope.parent) {
            if let Some(recursive) = scope.recursive.filter(|cte| cte.name == name.text) {
                return self.bind_self_reference(recursive, name.span).map(Some);
            }
            if let Some(position) = find(scope.ctes) {
                return self
                    .bind_nested(name.span, |binder| binder.bind_cte(scope, position))
                    .map(Some);
            }
        }
        // The statement's CTEs are hidden while the body is bound: a view sees none of them, and a
        // CTE sees the earlier ones through `scope`.
        let visible_count = core::mem::take(&mut self.visible_statement_ctes);
        let ctes = &self.catalog.statement_ctes[..visible_count];
        let scope = CteScope { ctes, ..CteScope::default() };
        let bound = match find(ctes) {
            Some(position) => {
                self.bind_nested(name.span, |binder| binder.bind_cte(&scope, position)).map(Some)
            }
            None => self.bind_view(name),
        };
        self.visible_statement_ctes = visible_count;
        bound
    }

    fn bind_cte(&mut self, scope: &CteScope<'_>, position: usize) -> SqlResult<BoundQuery> {
        let cte = &scope.ctes[position];
        let first_column = self.next_column_id();
        let visible = CteScope { ctes: visible_ctes(scope.ctes, position), ..*scope };
        let start = self.bind_position();
        let mut bound = match &cte.body {
            CteBody::Write(_) => self.bind_writing_cte(scope.ctes, position)?,
            CteBody::Query(query) if cte.recursive => {
                self.bind_recursive_cte(cte, query, &visible)?
            }
            CteBody::Query(query) => self.bind_query(
                query,
                scope.outer_scope.unwrap_or(&Scope::default()),
                Some(&visible),
            )?,
        };
        // All references to a CTE must see the same random values, so it becomes a substatement.
        // EXPLAIN runs nothing, and shows the CTE inlined instead.
        if self.catalog.substatements.mode != SubstatementMode::Explain
            && is_volatile_plan(&bound.plan)
        {
            let feature = "a WITH query with a volatile function";
            let read = ReadQuery { query: bound, locking: None };
            bound = self.bind_read_substatement(cte.name.span, feature, start, |_| Ok(read))?;
        }
        self.cte_columns.push(first_column..self.next_column_id());
        apply_column_aliases(&mut bound, &cte.column_aliases)?;
        Ok(bound)
    }

    fn bind_view(&mut self, name: &Ident) -> SqlResult<Option<BoundQuery>> {
        let Some(view) = self.catalog.views.get(&name.text) else { return Ok(None) };
        self.catalog.check_visible(name)?;
        let mut bound = self.bind_nested(name.span, |binder| {
            // The error's own span refers to the view's definition.
            binder.bind(&view.query).map_err(|error| {
                error.with_context(&format!("view {}", name.text)).with_span(name.span)
            })
        })?;
        apply_column_aliases(&mut bound, &view.column_aliases)?;
        Ok(Some(bound))
    }

    /// Runs `bind` on the body of a view or CTE, enforcing the limits on references and nesting.
    fn bind_nested(
        &mut self,
        span: Span,
        bind: impl FnOnce(&mut Self) -> SqlResult<BoundQuery>,
    ) -> SqlResult<BoundQuery> {
        self.count_table_ref()?;
        self.depth += 1;
        if self.depth > limits::MAX_QUERY_DEPTH {
            let message = format!(
                "views and CTEs are nested more than {} levels deep",
                limits::MAX_QUERY_DEPTH
            );
            return Err(SqlError::at(SqlState::StatementTooComplex, span, message));
        }
        let bound = bind(self);
        self.depth -= 1;
        bound
    }
}
