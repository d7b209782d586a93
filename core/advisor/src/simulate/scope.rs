//! Selects the tables and templates that fit a simulation.
//!
//! A schema may have more tables than a simulation can load. The selection is greedy: it takes the
//! most frequent templates with their tables, and then fills up with the largest tables. A table is
//! taken only together with the parents that its rows require. For example, a query on
//! `order_items` also brings `orders` if the foreign key between them is NOT NULL.

use crate::Advisor;
use crate::access::Shape;
use crate::model::{Evidence, Relation, Table};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{format, string::String, vec, vec::Vec};
use core::cmp::Reverse;
use shardlab_sql_datagen::population::Link;

/// The part of the schema and workload that is simulated. Tables and templates keep the numbers
/// that they have in the input.
#[derive(Clone)]
pub(super) struct Scope<'a> {
    pub(super) advisor: &'a Advisor,
    /// The selected tables. Parents precede their children, except in cycles.
    pub(super) tables: Vec<usize>,
    pub(super) templates: BTreeMap<usize, &'a Shape>,
    /// By table, the links to its parents. Declared links come first, and then wide links before
    /// narrow ones, which they often imply.
    pub(super) links: Vec<Vec<Link>>,
    positions: BTreeMap<&'a str, usize>,
}

pub(super) fn positions(table: &Table, names: &[String]) -> Vec<usize> {
    names.iter().filter_map(|name| table.position(name)).collect()
}

/// The columns of each unique index. Unlike `access::unique_keys`, this includes partial indexes.
pub(super) fn unique_keys(table: &Table) -> Vec<Vec<usize>> {
    let unique = table.indexes.iter().filter(|it| it.is_unique || it.is_primary);
    unique.map(|it| positions(table, &it.columns)).filter(|it| !it.is_empty()).collect()
}

impl<'a> Scope<'a> {
    /// Takes the most frequent templates, then the largest tables, each with the parents it needs.
    pub(super) fn new(advisor: &'a Advisor, max_tables: usize, max_templates: usize) -> Self {
        let mut scope = Self::empty(advisor);
        let required = scope.required_parents();
        let mut selected = BTreeSet::new();
        let mut select = |tables| select(&mut selected, tables, &required, max_tables);
        let mut templates: Vec<_> = scope.understood().collect();
        templates.sort_by_key(|it| Reverse(scope.calls(it.0)));
        for (template, shape) in templates {
            let tables = shape.accesses.iter().map(|it| it.table).collect();
            if scope.templates.len() < max_templates && select(tables) {
                scope.templates.insert(template, shape);
            }
        }
        let mut by_size: Vec<usize> = (0..scope.links.len()).collect();
        by_size.sort_by_key(|it| Reverse((scope.table(*it).rows, required[*it].len())));
        for table in by_size {
            select(vec![table]);
        }
        while let Some(&table) = selected.first() {
            scope.push_after_parents(table, &mut selected);
        }
        scope
    }

    fn empty(advisor: &'a Advisor) -> Self {
        let tables = &advisor.input.schema.tables;
        let mut scope = Self {
            advisor,
            tables: Vec::new(),
            templates: BTreeMap::new(),
            links: vec![Vec::new(); tables.len()],
            positions: tables.iter().map(|it| it.name.as_str()).zip(0..).collect(),
        };
        for relation in &advisor.analysis.relations {
            if let Some((table, link)) = scope.resolve(relation) {
                scope.links[table].push(link);
            }
        }
        for links in &mut scope.links {
            links.sort_by_key(|it| Reverse((it.is_declared, it.columns.len())));
        }
        scope
    }

    /// The referencing table and its link.
    pub(super) fn resolve(&self, relation: &Relation) -> Option<(usize, Link)> {
        let table = *self.positions.get(relation.table.as_str())?;
        let parent = *self.positions.get(relation.parent.as_str())?;
        let columns = positions(self.table(table), &relation.columns);
        let parent_columns = positions(self.table(parent), &relation.parent_columns);
        let is_declared = relation.evidence == Evidence::Declared;
        (!columns.is_empty() && columns.len() == parent_columns.len())
            .then_some((table, Link { columns, parent, parent_columns, is_declared }))
    }

    /// By table, the targets of NOT NULL foreign keys and the sources of any finalist's backfills.
    fn required_parents(&self) -> Vec<BTreeSet<usize>> {
        let mut required = vec![BTreeSet::new(); self.links.len()];
        for (table, links) in self.links.iter().enumerate() {
            let is_not_null = |column: &usize| self.table(table).columns[*column].not_null;
            let links =
                links.iter().filter(|it| it.is_declared && it.columns.iter().all(is_not_null));
            required[table].extend(links.map(|it| it.parent));
        }
        let designs = self.advisor.ranking.candidates.iter().flat_map(|it| &it.design.tables);
        for (table, link) in designs.filter_map(|it| self.resolve(it.backfill.as_ref()?)) {
            required[table].insert(link.parent);
        }
        required
    }

    fn push_after_parents(&mut self, table: usize, unvisited: &mut BTreeSet<usize>) {
        if unvisited.remove(&table) {
            for link in 0..self.links[table].len() {
                self.push_after_parents(self.links[table][link].parent, unvisited);
            }
            self.tables.push(table);
        }
    }

    fn understood(&self) -> impl Iterator<Item = (usize, &'a Shape)> {
        let shapes = self.advisor.analysis.shapes.iter().enumerate();
        shapes
            .filter_map(|(template, shape)| Some((template, shape.as_ref().ok()?)))
            .filter(|(template, shape)| self.calls(*template) > 0 && !shape.accesses.is_empty())
    }

    pub(super) fn table(&self, table: usize) -> &'a Table {
        &self.advisor.input.schema.tables[table]
    }

    pub(super) fn sql(&self, template: usize) -> &'a str {
        &self.advisor.input.workload.templates[template].sql
    }

    pub(super) fn calls(&self, template: usize) -> u64 {
        self.advisor.input.workload.templates[template].calls
    }

    /// The templates' share of the understood calls.
    pub(super) fn share(&self, templates: impl Iterator<Item = usize>) -> f64 {
        let total: f64 = self.understood().map(|it| self.calls(it.0) as f64).sum();
        templates.fold(0.0, |sum, it| sum + self.calls(it) as f64) / total.max(1.0)
    }

    /// A sentence for the report on the size of the selection; `None` if no table is left out.
    pub(super) fn note(&self) -> Option<String> {
        let (selected, all) = (self.tables.len(), self.links.len());
        let mut note = format!("The run is limited to {selected} of {all} tables");
        if !self.templates.is_empty() {
            let percent = self.share(self.templates.keys().copied()) * 100.0;
            note += &format!(", which get {percent:.0} % of the calls");
        }
        (selected < all).then(|| note + ".")
    }
}

/// Adds `pending` and their required ancestors, unless that would exceed `limit`.
fn select(
    selected: &mut BTreeSet<usize>,
    mut pending: Vec<usize>,
    required: &[BTreeSet<usize>],
    limit: usize,
) -> bool {
    let mut added = BTreeSet::new();
    while let Some(table) = pending.pop() {
        if !selected.contains(&table) && added.insert(table) {
            pending.extend(&required[table]);
        }
        if selected.len() + added.len() > limit {
            return false;
        }
    }
    selected.extend(added);
    true
}
