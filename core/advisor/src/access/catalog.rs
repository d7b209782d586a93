//! Looks up tables and views. An exact name wins; otherwise case is ignored, as MySQL may.

use super::rewrite;
use crate::model::Schema;
use alloc::{collections::BTreeMap, string::String};
use shardlab_sql::parse::statement::{CreateView, Statement};

pub(super) struct Catalog<'a> {
    pub schema: &'a Schema,
    tables: BTreeMap<String, usize>,
    views: BTreeMap<String, CreateView>,
}

impl<'a> Catalog<'a> {
    pub(super) fn new(schema: &'a Schema) -> Self {
        let names = || schema.tables.iter().map(|it| &it.name);
        let folded = names().map(|it| it.to_lowercase()).zip(0..);
        let tables = folded.chain(names().cloned().zip(0..)).collect();
        let mut catalog = Self { schema, tables, views: BTreeMap::new() };
        for sql in &schema.views {
            if let Ok((Statement::CreateView(view), _)) = rewrite::parse_template(&catalog, sql) {
                catalog.views.insert(view.name.text.to_lowercase(), view);
            }
        }
        catalog
    }

    pub(super) fn table(&self, name: &str) -> Option<usize> {
        self.tables.get(name).or_else(|| self.tables.get(&name.to_lowercase())).copied()
    }

    pub(super) fn view(&self, name: &str) -> Option<&CreateView> {
        self.views.get(&name.to_lowercase())
    }
}
