//! Finds the tables whose changes can reach an audit, and so the background work that concerns it.
//!
//! An audit proves little if it runs before the parts have finished changing them
//! (`metrics::early_audits`). Work on unrelated tables must not devalue it, however. This module
//! starts from the tables that the audit names, and keeps adding the sources of their changes until
//! there are no new ones.
//!
//! For example, suppose that an audit reads `totals`, which a consumer derives from `posts`. Both
//! tables are inputs, so the audit is early while the consumer or a write buffer of `posts` has
//! work left. The expiry of `sessions` does not concern it.
//!
//! The search goes by the names in the SQL text, and errs on the side of including a table.
//!
//! The crate root defines *audit*.

use crate::parts::Deployment;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::parse::find_identifier;
use shardlab_sql::parse::statement::IndexScope;

/// The tables that an audit reads, and those from which changes flow into them.
pub(super) struct AuditInputs<'c> {
    catalog: &'c Catalog,
    names: BTreeSet<&'c str>,
}

/// The tables that `sql` names, either directly or by a partition. A view may stand for any table.
fn named_tables<'c>(sql: &str, catalog: &'c Catalog) -> BTreeSet<&'c str> {
    let is_named = |name: &String| !find_identifier(sql, name).is_empty();
    let names_view = catalog.views.keys().any(is_named);
    let named = catalog.tables.iter().filter(|(name, table)| {
        names_view || is_named(name) || table.partitions.partitions.keys().any(is_named)
    });
    named.map(|(name, _)| name.as_str()).collect()
}

impl<'c> AuditInputs<'c> {
    pub(super) fn new(queries: &[String], parts: &[Rc<Deployment>], catalog: &'c Catalog) -> Self {
        let names = queries.iter().flat_map(|sql| named_tables(sql, catalog)).collect();
        let mut inputs = Self { catalog, names };
        loop {
            let sources = inputs.sources(parts);
            if sources.is_subset(&inputs.names) {
                return inputs;
            }
            inputs.names.extend(sources);
        }
    }

    fn tables(&self) -> impl Iterator<Item = &'c Rc<Table>> {
        self.names.iter().filter_map(|name| self.catalog.tables.get(*name))
    }

    /// The tables whose changes a cascading foreign key or one of `parts` may pass on to an input.
    fn sources(&self, parts: &[Rc<Deployment>]) -> BTreeSet<&'c str> {
        let foreign_keys = self.tables().flat_map(|table| &table.foreign_keys);
        let mut sources: BTreeSet<&str> = foreign_keys.map(|key| &*key.referenced_table).collect();
        for part in parts.iter().filter(|part| self.may_be_changed_by(part)) {
            sources.extend(named_tables(part.footprint().source_table, self.catalog));
        }
        sources
    }

    pub(super) fn may_be_changed_by(&self, part: &Deployment) -> bool {
        let names_input = |sql: &str| !named_tables(sql, self.catalog).is_disjoint(&self.names);
        part.footprint().written_table.is_some_and(names_input)
            || part.footprint().statements.iter().any(|sql| names_input(sql))
    }

    pub(super) fn has_async_index(&self) -> bool {
        let mut indexes = self.tables().flat_map(|table| table.indexes.iter());
        indexes.any(|index| index.scope == IndexScope::GlobalAsync)
    }
}
