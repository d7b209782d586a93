//! Finds everything that a statement may do to one table.
//!
//! A [`Shape`](super::shape::Shape) describes the simple statements that a part can speed up. A
//! part that keeps data outside the table must also notice all other statements that touch it, or
//! it would serve stale or partial data. `with gone as (delete from posts) select 1` has no shape,
//! for example, but it deletes rows.
//!
//! The analysis walks the syntax tree and the views that it names. It resolves no column to its
//! table, so it may report a use that is not there. Apart from TRUNCATE CASCADE, it does not follow
//! foreign keys, so a delete that cascades into the table from another goes unnoticed.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::ast::{
    CompositeExpr, Cte, ExprKind, Ident, JoinConstraint, SelectItem, TableRef, TableRefKind,
};
use shardlab_sql::parse::statement::{Assignment, ConflictResolution, Statement};
use shardlab_sql::parse::{Node, walk};

/// The ways in which a statement may use a table.
#[derive(Debug, Default)]
pub(super) struct Usage<'s> {
    /// The number of places that read or write the table.
    pub mentions: usize,
    pub inserts: bool,
    /// Includes ON CONFLICT DO UPDATE.
    pub updates: bool,
    pub deletes: bool,
    /// Whether the statement has a clause such as FOR UPDATE.
    pub takes_locks: bool,
    /// A part can substitute other rows for the table by prepending a CTE with its name, which
    /// *shadows* it. This flag says that the technique would fail: a view or a partition reaches
    /// the table without that name, WITH RECURSIVE would make the CTE refer to itself, or the
    /// statement already has a CTE of that name.
    pub defeats_shadowing: bool,
    /// The columns that an UPDATE of the table assigns.
    assigned: BTreeSet<&'s str>,
    /// The names of all columns that the statement reads, from any table.
    pub read: BTreeSet<&'s str>,
    /// The names under which the table appears. As a column, each denotes a whole row.
    aliases: BTreeSet<&'s str>,
    /// Whether `*`, a natural join or a whole-row value may read columns without naming them.
    reads_all_columns: bool,
}

impl<'s> Usage<'s> {
    pub(super) fn of(statement: &'s Statement, table: &str, catalog: &'s Catalog) -> Self {
        let mut finder = Finder {
            table,
            catalog,
            usage: Self::default(),
            is_in_view: false,
            views: BTreeSet::new(),
            pending: vec![Node::Statement(statement)],
        };
        while let Some(root) = finder.pending.pop() {
            walk(root, &mut |node| finder.visit(node));
            // Every tree after the statement itself is the query of a view.
            finder.is_in_view = true;
        }
        finder.usage
    }

    pub(super) fn writes(&self) -> bool {
        self.inserts || self.updates || self.deletes
    }

    pub(super) fn assigns(&self, column: &str) -> bool {
        self.assigned.contains(column)
    }

    /// Whether the statement may read or assign the column.
    pub(super) fn uses(&self, column: &str) -> bool {
        let reads_whole_rows = self.reads_all_columns || !self.read.is_disjoint(&self.aliases);
        reads_whole_rows || self.read.contains(column) || self.assigns(column)
    }
}

/// The walk that collects a `Usage`, first from the statement and then from the views it names.
struct Finder<'t, 's> {
    table: &'t str,
    catalog: &'s Catalog,
    usage: Usage<'s>,
    is_in_view: bool,
    /// The views found so far. Each is visited once.
    views: BTreeSet<&'s str>,
    /// The syntax trees that have yet to be walked.
    pending: Vec<Node<'s>>,
}

impl<'s> Finder<'_, 's> {
    fn visit(&mut self, node: Node<'s>) {
        let usage = &mut self.usage;
        match node {
            Node::Statement(statement) => self.visit_statement(statement),
            Node::Source(source) => self.visit_source(source),
            Node::Cte(cte) => {
                usage.defeats_shadowing |= cte.recursive || cte.name.text == self.table;
            }
            Node::Query(query) => usage.takes_locks |= query.takes_locks,
            Node::Select(select) => self.visit_items(&select.items),
            Node::Join(join) => match &join.on {
                JoinConstraint::Natural => usage.reads_all_columns = true,
                JoinConstraint::Using(names) => {
                    usage.read.extend(names.iter().map(|name| &*name.text));
                }
                JoinConstraint::Cross | JoinConstraint::On(_) => {}
            },
            Node::Expr(expr) => match &expr.kind {
                ExprKind::Column { name, .. } => {
                    usage.read.insert(&name.text);
                }
                ExprKind::Composite(composite) => {
                    usage.reads_all_columns |= matches!(**composite, CompositeExpr::WholeRow(_));
                }
                _ => {}
            },
        }
    }

    /// Counts a mention if `name` is the table or one of its partitions, and returns whether it is.
    fn mention(&mut self, name: &'s Ident, alias: Option<&'s Ident>) -> bool {
        let is_table = name.text == self.table;
        let is_partition =
            || self.catalog.table(&name.text).is_some_and(|root| root.name == self.table);
        if !is_table && !is_partition() {
            return false;
        }
        self.usage.mentions += 1;
        self.usage.defeats_shadowing |= !is_table || self.is_in_view;
        self.usage.aliases.insert(&alias.unwrap_or(name).text);
        true
    }

    fn visit_source(&mut self, source: &'s TableRef) {
        // Column aliases rename columns by their position, and a join's alias names its whole rows.
        let renames_columns = !source.column_aliases.is_empty();
        match &source.kind {
            TableRefKind::Named(name) => {
                if self.mention(name, source.alias.as_ref()) {
                    self.usage.reads_all_columns |= renames_columns;
                } else if let Some(view) = self.catalog.views.get(&name.text)
                    && self.views.insert(&name.text)
                {
                    self.pending.push(Node::Query(&view.query));
                }
            }
            TableRefKind::NestedJoin(_) => self.usage.reads_all_columns |= source.alias.is_some(),
            _ => {}
        }
    }

    fn visit_statement(&mut self, statement: &'s Statement) {
        match statement {
            Statement::Insert(insert) => {
                if self.mention(&insert.table, insert.alias.as_ref()) {
                    self.usage.inserts = true;
                    self.usage.deletes |= insert.default_resolution == ConflictResolution::Replace;
                    let upsert =
                        insert.on_conflict.as_ref().and_then(|clause| clause.do_update.as_ref());
                    if let Some(upsert) = upsert {
                        self.assign(&upsert.assignments);
                    }
                }
                self.visit_items(&insert.returning);
            }
            Statement::Update(update) => {
                if self.mention(&update.table, update.alias.as_ref()) {
                    self.usage.deletes |= update.conflict_resolution == ConflictResolution::Replace;
                    self.assign(&update.assignments);
                }
                self.visit_items(&update.returning);
            }
            Statement::Delete(delete) => {
                self.usage.deletes |= self.mention(&delete.table, delete.alias.as_ref());
                self.visit_items(&delete.returning);
            }
            Statement::Truncate(truncate) => {
                for name in &truncate.tables {
                    self.usage.deletes |= self.mention(name, None);
                }
                // CASCADE may reach the table through any of its foreign keys.
                let table = self.catalog.tables.get(self.table);
                if truncate.cascade && table.is_none_or(|table| !table.foreign_keys.is_empty()) {
                    self.usage.mentions += 1;
                    self.usage.deletes = true;
                }
            }
            _ => {}
        }
    }

    fn assign(&mut self, assignments: &'s [Assignment]) {
        self.usage.updates = true;
        self.usage.assigned.extend(assignments.iter().map(|assignment| &*assignment.column.text));
    }

    fn visit_items(&mut self, items: &[SelectItem]) {
        self.usage.reads_all_columns |=
            items.iter().any(|item| matches!(item, SelectItem::Star(..)));
    }
}

/// The tables into which the statement inserts without a column list.
pub(super) fn positional_inserts(statement: &Statement) -> Vec<&str> {
    let mut tables = Vec::new();
    walk(Node::Statement(statement), &mut |node| {
        if let Node::Statement(Statement::Insert(insert)) = node
            && insert.columns.is_empty()
        {
            tables.push(insert.table.text.as_str());
        }
    });
    tables
}

/// The names that a statement reads from or writes to.
#[derive(Default)]
pub(super) struct Relations<'s> {
    /// The names of tables, views and CTEs alike.
    pub used: BTreeSet<&'s str>,
    /// The names that the statement defines in WITH clauses.
    pub ctes: BTreeSet<&'s str>,
    /// The names that denote a table or a view somewhere. A CTE may have the same name: in
    /// `with t as (select * from t) select * from t`, the inner query reads the table.
    pub stored: BTreeSet<&'s str>,
    /// The offsets in the text of the FROM items that denote a CTE.
    cte_references: BTreeSet<u32>,
}

impl<'s> Relations<'s> {
    pub(super) fn of(statement: &'s Statement) -> Self {
        let mut relations = Self::default();
        walk(Node::Statement(statement), &mut |node| relations.visit(node));
        relations
    }

    fn visit(&mut self, node: Node<'s>) {
        // The walk reaches the owner of a WITH clause before any name in its scope.
        match node {
            Node::Statement(statement) => self.resolve_ctes(node, statement.ctes()),
            Node::Query(query) => self.resolve_ctes(node, &query.with),
            _ => {}
        }
        match node {
            Node::Cte(cte) => {
                self.ctes.insert(&cte.name.text);
            }
            Node::Source(source) => {
                if let TableRefKind::Named(name) = &source.kind {
                    self.add(name);
                }
            }
            Node::Statement(Statement::Insert(insert)) => self.add(&insert.table),
            Node::Statement(Statement::Update(update)) => self.add(&update.table),
            Node::Statement(Statement::Delete(delete)) => self.add(&delete.table),
            Node::Statement(Statement::Truncate(truncate)) => {
                truncate.tables.iter().for_each(|name| self.add(name));
            }
            _ => {}
        }
    }

    fn add(&mut self, name: &'s Ident) {
        self.used.insert(&name.text);
        if !self.cte_references.contains(&name.span.start) {
            self.stored.insert(&name.text);
        }
    }

    /// Records the references to `ctes`, which are the WITH clause of `owner`.
    fn resolve_ctes(&mut self, owner: Node<'s>, ctes: &'s [Cte]) {
        if ctes.is_empty() {
            return;
        }
        let mut references = sources_named_like(owner, ctes);
        // Without RECURSIVE, the body of a CTE sees neither that CTE nor the later ones.
        for (position, cte) in ctes.iter().enumerate().filter(|(_, cte)| !cte.recursive) {
            for offset in sources_named_like(Node::Cte(cte), &ctes[position..]) {
                references.remove(&offset);
            }
        }
        self.cte_references.extend(references);
    }
}

/// The offsets in the text of the FROM items under `root` that have the name of one of `ctes`.
fn sources_named_like(root: Node<'_>, ctes: &[Cte]) -> BTreeSet<u32> {
    let mut offsets = BTreeSet::new();
    walk(root, &mut |node| {
        if let Node::Source(source) = node
            && let TableRefKind::Named(name) = &source.kind
            && ctes.iter().any(|cte| cte.name.text == name.text)
        {
            offsets.insert(name.span.start);
        }
    });
    offsets
}
