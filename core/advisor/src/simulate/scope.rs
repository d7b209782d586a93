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

/// The `max_templates` of a scope that only its number of tables limits.
pub(super) const ALL_TEMPLATES: usize = usize::MAX;

/// The part of the schema and workload that is simulated. Tables and templates keep the numbers
/// that they have in the input.
pub(super) struct Scope<'a> {
    pub(super) advisor: &'a Advisor,
    /// The selected tables. Parents precede their children, except in cycles.
    pub(super) tables: Vec<usize>,
    /// The selected templates, with their shapes.
    pub(super) templates: BTreeMap<usize, &'a Shape>,
    /// By table, the links to its parents. Declared links come first, and then wide links before
    /// narrow ones, which they often imply.
    pub(super) links: Vec<Vec<Link>>,
    /// The number of each table, by name.
    positions: BTreeMap<&'a str, usize>,
}

/// A template that a scope could select.
struct UnderstoodTemplate<'a> {
    /// The position in `Workload::templates`.
    template: usize,
    shape: &'a Shape,
}

/// A relation with positions in place of names.
pub(super) struct ResolvedRelation {
    /// The referencing table.
    pub(super) table: usize,
    pub(super) link: Link,
}

/// The positions of the named columns. Unknown names are skipped.
pub(super) fn positions(table: &Table, names: &[String]) -> Vec<usize> {
    names.iter().filter_map(|name| table.position(name)).collect()
}

/// The columns of each unique index. Unlike `access::unique_keys`, this includes partial indexes.
pub(super) fn unique_keys(table: &Table) -> Vec<Vec<usize>> {
    let unique = table.indexes.iter().filter(|index| index.is_unique || index.is_primary);
    unique.map(|index| positions(table, &index.columns)).filter(|key| !key.is_empty()).collect()
}

impl<'a> Scope<'a> {
    /// Takes the most frequent templates, then the largest tables, each with the parents it needs.
    pub(super) fn new(advisor: &'a Advisor, max_tables: usize, max_templates: usize) -> Self {
        let mut scope = Self::empty(advisor);
        let required = scope.required_parents();
        let mut selection = Selection { tables: BTreeSet::new(), required, max_tables };

        // A template is taken only if all of its tables fit.
        let mut templates: Vec<_> = scope.understood().collect();
        templates.sort_by_key(|understood| Reverse(scope.calls(understood.template)));
        for UnderstoodTemplate { template, shape } in templates {
            let tables = shape.accesses.iter().map(|access| access.table).collect();
            if scope.templates.len() < max_templates && selection.try_add(tables) {
                scope.templates.insert(template, shape);
            }
        }

        // Among tables of equal or unknown size, one with more parents is likely to be larger.
        let mut by_size: Vec<usize> = (0..advisor.input.schema.tables.len()).collect();
        by_size.sort_by_key(|&table| {
            Reverse((scope.table(table).rows, selection.required[table].len()))
        });
        for table in by_size {
            selection.try_add(vec![table]);
        }

        let mut unvisited = selection.tables;
        while let Some(&table) = unvisited.first() {
            scope.push_after_parents(table, &mut unvisited);
        }
        scope
    }

    /// A scope that selects nothing, but has the links of all tables.
    fn empty(advisor: &'a Advisor) -> Self {
        let tables = &advisor.input.schema.tables;
        let mut scope = Self {
            advisor,
            tables: Vec::new(),
            templates: BTreeMap::new(),
            links: vec![Vec::new(); tables.len()],
            positions: tables.iter().map(|table| table.name.as_str()).zip(0..).collect(),
        };
        for relation in &advisor.analysis.relations {
            if let Some(ResolvedRelation { table, link }) = scope.resolve(relation) {
                scope.links[table].push(link);
            }
        }
        for links in &mut scope.links {
            links.sort_by_key(|link| Reverse((link.is_declared, link.columns.len())));
        }
        scope
    }

    /// Returns `None` if the schema lacks the relation's tables, or its columns do not pair up.
    pub(super) fn resolve(&self, relation: &Relation) -> Option<ResolvedRelation> {
        let table = *self.positions.get(relation.table.as_str())?;
        let parent = *self.positions.get(relation.parent.as_str())?;
        let columns = positions(self.table(table), &relation.columns);
        let parent_columns = positions(self.table(parent), &relation.parent_columns);
        let is_declared = relation.evidence == Evidence::Declared;
        let is_paired = !columns.is_empty() && columns.len() == parent_columns.len();
        let link = Link { columns, parent, parent_columns, is_declared };
        is_paired.then_some(ResolvedRelation { table, link })
    }

    /// By table, the targets of NOT NULL foreign keys and the sources of any finalist's backfills.
    fn required_parents(&self) -> Vec<BTreeSet<usize>> {
        let mut required = vec![BTreeSet::new(); self.links.len()];
        for (table, links) in self.links.iter().enumerate() {
            let is_not_null = |column: &usize| self.table(table).columns[*column].not_null;
            let is_required =
                |link: &&Link| link.is_declared && link.columns.iter().all(is_not_null);
            required[table].extend(links.iter().filter(is_required).map(|link| link.parent));
        }
        let finalists = self.advisor.ranking.candidates.iter();
        let table_designs = finalists.flat_map(|finalist| &finalist.design.tables);
        for backfill in table_designs.filter_map(|placed| placed.backfill.as_ref()) {
            if let Some(ResolvedRelation { table, link }) = self.resolve(backfill) {
                required[table].insert(link.parent);
            }
        }
        required
    }

    /// Appends `table` after its unvisited ancestors, in depth-first order.
    fn push_after_parents(&mut self, table: usize, unvisited: &mut BTreeSet<usize>) {
        if unvisited.remove(&table) {
            for link in 0..self.links[table].len() {
                self.push_after_parents(self.links[table][link].parent, unvisited);
            }
            self.tables.push(table);
        }
    }

    /// The templates that were analyzed, were called and use a table, with their shapes.
    fn understood(&self) -> impl Iterator<Item = UnderstoodTemplate<'a>> {
        let shapes = self.advisor.analysis.shapes.iter().enumerate();
        shapes.filter_map(|(template, shape)| {
            let shape = shape.as_ref().ok()?;
            let has_effect = self.calls(template) > 0 && !shape.accesses.is_empty();
            has_effect.then_some(UnderstoodTemplate { template, shape })
        })
    }

    pub(super) fn table(&self, table: usize) -> &'a Table {
        &self.advisor.input.schema.tables[table]
    }

    pub(super) fn sql(&self, template: usize) -> &'a str {
        &self.advisor.input.workload.templates[template].sql
    }

    /// How often a template ran in the real workload.
    pub(super) fn calls(&self, template: usize) -> u64 {
        self.advisor.input.workload.templates[template].calls
    }

    /// The templates' share of the understood calls.
    pub(super) fn share(&self, templates: impl Iterator<Item = usize>) -> f64 {
        let total: f64 =
            self.understood().map(|understood| self.calls(understood.template) as f64).sum();
        templates.fold(0.0, |sum, template| sum + self.calls(template) as f64) / total.max(1.0)
    }

    /// A sentence for the report on the size of the selection; `None` if no table is left out.
    pub(super) fn note(&self) -> Option<String> {
        let (selected, all) = (self.tables.len(), self.links.len());
        let mut note = format!("The run is limited to {selected} of {all} tables");
        if !self.templates.is_empty() {
            let percent = self.share(self.templates.keys().copied()) * 100.0;
            note += &format!(", which get {percent:.0} % of the understood calls");
        }
        (selected < all).then(|| note + ".")
    }
}

/// A bounded set of tables that includes the required parents of each of its members.
struct Selection {
    tables: BTreeSet<usize>,
    /// By table, the parents without which its rows cannot be loaded.
    required: Vec<BTreeSet<usize>>,
    max_tables: usize,
}

impl Selection {
    /// Adds the `pending` tables and their required ancestors, or nothing if they do not all fit.
    /// Returns whether they were added.
    fn try_add(&mut self, mut pending: Vec<usize>) -> bool {
        let mut added = BTreeSet::new();
        while let Some(table) = pending.pop() {
            if !self.tables.contains(&table) && added.insert(table) {
                pending.extend(&self.required[table]);
            }
            if self.tables.len() + added.len() > self.max_tables {
                return false;
            }
        }
        self.tables.extend(added);
        true
    }
}
