//! Plans CREATE VIEW and CREATE OR REPLACE VIEW.
//!
//! A view is only a syntax tree in the catalog, which is bound again on every use, so the shards
//! have no steps to take. Replacing a view can therefore change the views that are built on it. If
//! it would alter their columns, the statement is refused.

use crate::gateway::SessionContext;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_query::bind::Binder;
use shardlab_sql_query::catalog::{Catalog, View};
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_syntax::statement::CreateView;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

impl SessionContext<'_> {
    pub(crate) fn create_view(&mut self, create: &CreateView) -> SqlResult<JobState> {
        let mut view = View {
            column_aliases: create.column_aliases.clone(),
            query: create.query.clone(),
            temporary_id: None,
        };
        // As in PostgreSQL, a view of a temporary relation is itself temporary.
        let is_temporary = create.is_temporary || self.reads_temporary_relation(&view)?;
        self.check_persistence(&create.name, is_temporary)?;
        let is_replaced =
            create.or_replace && self.gateway.catalog.views.contains_key(&create.name.text);
        if !is_replaced && self.gateway.check_name_conflict(&create.name, create.if_not_exists)? {
            return Ok(command_complete("CREATE VIEW"));
        }
        // Bind the query now to reject an invalid view at creation. DDL sees the temporary
        // relations of all sessions, but the query may name only those of its own.
        let own_temporaries = Some(self.session.temporaries.clone());
        let catalog = Catalog { own_temporaries, ..self.gateway.catalog.clone() };
        let bound = Binder::new(&catalog, &self.settings())
            .charging(&self.session.memory)
            .bind(&create.query)?;
        if let Some(extra) = create.column_aliases.get(bound.output_names.len()) {
            return Err(SqlError::at(
                SqlState::SyntaxError,
                extra.span,
                "CREATE VIEW specifies more column names than columns",
            ));
        }
        view.temporary_id = self.claim_if(is_temporary);
        self.check_view_columns(&create.name, &view)?;
        self.gateway.catalog.views.insert(create.name.text.clone(), Rc::new(view));
        if is_replaced {
            self.require_views_unchanged()?;
        }
        Ok(command_complete("CREATE VIEW"))
    }

    /// Whether `view` is valid only while the session's temporary relations are visible.
    fn reads_temporary_relation(&self, view: &View) -> SqlResult<bool> {
        let is_valid_with = |visible| -> SqlResult<bool> {
            let catalog =
                Catalog { own_temporaries: Some(visible), ..self.gateway.catalog.clone() };
            Ok(self.rebind_view(view, &catalog)?.is_some())
        };
        let own = &self.session.temporaries;
        Ok(!own.is_empty() && !is_valid_with(Vec::new())? && is_valid_with(own.clone())?)
    }

    /// Refuses a replacement that changes the columns of a view, or makes it too large to bind.
    /// That includes the replaced view, which no longer binds if it refers to itself.
    fn require_views_unchanged(&self) -> SqlResult<()> {
        match self.affected_views()?.first() {
            None => Ok(()),
            Some(view) => Err(unsupported(format_args!(
                "replacing a view in a way that alters view \"{view}\""
            ))),
        }
    }

    /// Column names must be distinct, and a replacement may only append columns.
    fn check_view_columns(&self, name: &Ident, view: &View) -> SqlResult<()> {
        let columns = |view| self.binder().within(&self.session.memory).view_columns(view);
        let new = columns(view)?;
        let old = self.gateway.catalog.views.get(&name.text).and_then(|old| columns(old).ok());
        let is_repeated = |&position: &usize| {
            new[..position].iter().any(|earlier| earlier.name == new[position].name)
        };
        if !self.gateway.settings.dialect.is_sqlite()
            && let Some(position) = (1..new.len()).find(is_repeated)
        {
            return Err(SqlError::at(
                SqlState::DuplicateColumn,
                name.span,
                format!("column \"{}\" specified more than once", new[position].name),
            ));
        }
        if old.is_some_and(|old| !new.starts_with(&old)) {
            return Err(SqlError::at(
                SqlState::InvalidTableDefinition,
                name.span,
                "cannot drop or change the columns of a view",
            ));
        }
        Ok(())
    }
}
