//! Looks up the tables and views that a statement names, for the analysis of its table accesses.
//!
//! A table or view with exactly the given name wins. Otherwise case is ignored, as MySQL may do.

use super::rewrite;
use crate::model::Schema;
use alloc::{collections::BTreeMap, string::String};
use shardlab_sql::parse::statement::{CreateView, Statement};

/// A name may have this prefix, which tells a table or view from a CTE of the same name.
pub(super) const DEFAULT_SCHEMA_PREFIX: &str = "public.";

/// A schema's tables and parsed views, by name. A view that does not parse is left out.
pub(super) struct Catalog<'a> {
    pub schema: &'a Schema,
    /// Positions in `Schema::tables`, under both the exact and the lowercase name.
    tables: BTreeMap<String, usize>,
    /// The views, under their exact names.
    views: BTreeMap<String, CreateView>,
}

impl<'a> Catalog<'a> {
    pub(super) fn new(schema: &'a Schema) -> Self {
        // The exact names come last, so that they replace another table's lowercase name.
        let names = || schema.tables.iter().map(|table| &table.name);
        let lowercase = names().map(|name| name.to_lowercase()).zip(0..);
        let exact = names().cloned().zip(0..);
        let tables = lowercase.chain(exact).collect();
        let mut catalog = Self { schema, tables, views: BTreeMap::new() };
        for sql in &schema.views {
            if let Ok(parsed) = rewrite::parse_template(&catalog, sql)
                && let Statement::CreateView(view) = parsed.statement
            {
                catalog.views.insert(view.name.text.clone(), view);
            }
        }
        catalog
    }

    /// The position of the named table in `Schema::tables`.
    pub(super) fn table(&self, name: &str) -> Option<usize> {
        let name = name.strip_prefix(DEFAULT_SCHEMA_PREFIX).unwrap_or(name);
        if self.views.contains_key(name) && self.schema.table(name).is_none() {
            return None;
        }
        let lowercase = name.to_lowercase();
        // The importer names `schema.table` as `schema_table` if another schema has a namesake.
        let imported = lowercase.replacen('.', "_", 1);
        let spellings = [name, lowercase.as_str(), imported.as_str()];
        spellings.into_iter().find_map(|spelling| self.tables.get(spelling)).copied()
    }

    pub(super) fn view(&self, name: &str) -> Option<&CreateView> {
        let name = name.strip_prefix(DEFAULT_SCHEMA_PREFIX).unwrap_or(name);
        self.views.get(name).or_else(|| {
            let lowercase = name.to_lowercase();
            self.views.values().find(|view| view.name.text.to_lowercase() == lowercase)
        })
    }
}
