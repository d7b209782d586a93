//! DROP of tables, partitions, views, indexes, sequences and change feeds. The named objects are
//! removed first, and the catalog is then searched for whatever that has broken. Such dependents
//! are dropped under CASCADE, and are an error otherwise. A dependent domain is always an error.
//!
//! For example, if the view `v` reads `t`, then `DROP TABLE t` fails, and `DROP TABLE t CASCADE`
//! drops both.

use super::SchemaEdit;
use crate::gateway::reply::command_complete;
use crate::gateway::state::JobState;
use alloc::{format, rc::Rc};
use shardlab_sql_query::bind::Binder;
use shardlab_sql_query::catalog::{Catalog, Column, Table};
use shardlab_sql_query::sequence::SequenceOwner;
use shardlab_sql_syntax::ast::Ident;
use shardlab_sql_syntax::statement::DropStatement;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// Reports that `dependent` blocks the drop, unless the statement has CASCADE.
pub(super) fn require_cascade(cascade: bool, kind: &str, dependent: &str) -> SqlResult<()> {
    if cascade {
        return Ok(());
    }
    let message = format!("cannot drop the object because {kind} \"{dependent}\" references it");
    Err(SqlError::new(SqlState::DependentObjectsStillExist, message)
        .hint(format!("drop that {kind} first")))
}

impl SchemaEdit<'_, '_> {
    pub(super) fn drop_objects(&mut self, statement: &DropStatement) -> SqlResult<JobState> {
        let DropStatement { kind, options, .. } = *statement;
        for name @ Ident { text, span } in &statement.names {
            let is_visible = self.cx.check_visible(text).is_ok();
            // Look in the catalog from before the statement, since an earlier name may have taken
            // this object with it, as a table takes its partitions.
            let committed = &self.cx.gateway.committed_catalog;
            let actual_kind = if is_visible { committed.relation_kind(text) } else { None };
            match actual_kind {
                Some(actual) if actual == kind => self.drop_object(name, options.cascade)?,
                Some(actual) => {
                    let hint =
                        format!("use DROP {} to remove this {actual}", actual.to_uppercase());
                    let error = self.cx.gateway.catalog.not_a(kind, text);
                    return Err(error.with_span(*span).hint(hint));
                }
                None if options.if_exists => {}
                None => {
                    let state = if matches!(kind, "index" | "changefeed") {
                        SqlState::UndefinedObject
                    } else {
                        SqlState::UndefinedTable
                    };
                    return Err(SqlError::at(
                        state,
                        *span,
                        format!("{kind} \"{text}\" does not exist"),
                    ));
                }
            }
        }
        self.drop_dependents(options.cascade)?;
        Ok(command_complete(&format!("DROP {}", kind.to_uppercase())))
    }

    /// Removes the object with this name, whatever its kind. A partition or an index has no entry
    /// of its own in the catalog, and is removed from its table.
    fn drop_object(&mut self, Ident { text: name, .. }: &Ident, cascade: bool) -> SqlResult<()> {
        let catalog = &mut self.cx.gateway.catalog;
        catalog.tables.remove(name);
        catalog.views.remove(name);
        catalog.sequences.remove(name);
        catalog.feeds.remove(name);
        if let Some(partition) = catalog.table(name) {
            return self.drop_partition(&partition, cascade);
        }
        let Some(mut table) = catalog.table_of_index(name).map(|table| Table::clone(table)) else {
            return Ok(());
        };
        if table.indexes.iter().any(|index| index.name == *name && index.is_constraint) {
            let message = "cannot drop the index of a primary key or unique constraint";
            return Err(SqlError::new(SqlState::DependentObjectsStillExist, message)
                .hint("use ALTER TABLE ... DROP CONSTRAINT"));
        }
        table.indexes.retain(|index| index.name != *name);
        for partition in Rc::make_mut(&mut table.partitions).partitions.values_mut() {
            partition.indexes.retain(|index| index != name);
        }
        self.store(table);
        Ok(())
    }

    /// Drops the sequences that have lost their owners and, under CASCADE, whatever else is broken.
    pub(super) fn drop_dependents(&mut self, cascade: bool) -> SqlResult<()> {
        let catalog = &mut self.cx.gateway.catalog;
        let tables = &catalog.tables;
        let column_exists = |owner: &SequenceOwner| {
            tables.values().any(|table| {
                table.created_at == owner.table_created_at
                    && table.column_position(&owner.column).is_some()
            })
        };
        catalog.sequences.retain(|_, sequence| sequence.owner.as_ref().is_none_or(column_exists));
        self.drop_dangling_keys(cascade)?;
        self.check_domain_defaults(cascade)?;
        self.update_dangling_defaults(|edit, column| {
            // An identity column cannot do without its sequence, even under CASCADE.
            require_cascade(cascade && column.identity.is_none(), "column", &column.name)?;
            edit.set_default_expr(column, None)
        })?;
        // SQLite keeps a view whose table is gone. Dropping a view can break further ones.
        while !self.cx.gateway.settings.dialect.is_sqlite()
            && let Some(view) = self.cx.affected_views()?.pop()
        {
            require_cascade(cascade, "view", &view)?;
            self.cx.gateway.catalog.views.remove(&view);
        }
        Ok(())
    }

    /// Fails if the statement has dropped a sequence that the default of a domain uses. CASCADE is
    /// refused too, since columns and other domains embed copies of that default.
    fn check_domain_defaults(&self, cascade: bool) -> SqlResult<()> {
        let (gateway, settings) = (&self.cx.gateway, self.cx.settings());
        for (name, user_type) in &gateway.catalog.types {
            let default = user_type.domain().and_then(|domain| domain.default.as_ref());
            let Some(default) = default else { continue };
            let lacks_sequence = |catalog: &Catalog| {
                let binder = Binder::new(catalog, &settings).within(&self.cx.session.memory);
                let bound = binder.bind_default(default);
                bound.is_err_and(|error| error.state == SqlState::UndefinedTable)
            };
            if lacks_sequence(&gateway.catalog) && !lacks_sequence(&gateway.committed_catalog) {
                require_cascade(cascade, "domain", name)?;
                return Err(unsupported(format_args!(
                    "DROP ... CASCADE of a sequence used by domain \"{name}\""
                )));
            }
        }
        Ok(())
    }

    /// Applies `update` to each column whose default names a sequence that is gone.
    pub(super) fn update_dangling_defaults(
        &mut self,
        update: impl Fn(&Self, &mut Column) -> SqlResult<()>,
    ) -> SqlResult<()> {
        let mut tables = self.cx.gateway.catalog.tables.clone();
        let is_dangling = |column: &Column| {
            column
                .sequences()
                .iter()
                .any(|name| !self.cx.gateway.catalog.sequences.contains_key(name))
        };
        for table in tables.values_mut().filter(|table| table.columns.iter().any(is_dangling)) {
            for column in &mut Rc::make_mut(table).columns {
                if is_dangling(column) {
                    update(self, column)?;
                }
            }
        }
        self.cx.gateway.catalog.tables = tables;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::Cluster;
    use shardlab_sql_query::Settings;
    use shardlab_sql_value::SqlState;

    #[test]
    fn a_domain_default_keeps_its_sequence() {
        let mut cluster = Cluster::new(Settings::default());
        cluster.run("create sequence s").unwrap();
        cluster.run("create domain d as bigint default nextval('s')").unwrap();
        let error = cluster.run("drop sequence s").unwrap_err();
        assert_eq!(error.state, SqlState::DependentObjectsStillExist);
        let error = cluster.run("drop sequence s cascade").unwrap_err();
        assert_eq!(error.state, SqlState::FeatureNotSupported);
        cluster.run("drop domain d").unwrap();
        cluster.run("drop sequence s").unwrap();
    }
}
