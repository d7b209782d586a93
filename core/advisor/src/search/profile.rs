//! Summarizes how the workload uses each table and column.
//!
//! The `Profile` is the first stage of the search, and does not depend on any design. It counts
//! calls, filters and updates, resolves relations to positions, and thins the sampled transactions
//! so that the later stages stay fast.
//!
//! For example, 100 calls of a query that joins `orders` and `items` count as 50 calls on each
//! table, and as 50 filters on each of the joined columns.
//!
//! The parent module defines assumed calls, and the crate's documentation defines templates,
//! shapes, accesses and traced workloads.

use super::names;
use super::optional::NotNullUse;
use super::weights::{ASSUMED_CALLS, ASSUMED_PER_TRACED_CALL, ASSUMED_PER_UNTRACED_CALL};
use crate::access::names::columns_by_name;
use crate::access::{Analysis, ColumnId, Operation, Shape, positions};
use crate::model::{Call, Column, Input, Options, Relation, Table};
use crate::risks::{self, KeyRisk};
use crate::sizing::Outlook;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::{vec, vec::Vec};
use shardlab_routing::Abilities;

/// The sample is thinned to about this many transactions and calls, whichever limit is stricter.
const MAX_TRANSACTIONS: usize = 1000;
const MAX_SAMPLED_CALLS: usize = 20_000;
/// The extra cost of a scatter over three shards. Two are priced as three, since clusters grow.
const MIN_SCATTER_COST: f64 = 2.0;

/// The input of the search, with the facts about it that hold for every design.
pub(super) struct Profile<'a> {
    pub input: &'a Input,
    pub analysis: &'a Analysis,
    pub options: &'a Options,
    pub outlook: Outlook,
    pub tables: &'a [Table],
    pub not_null_use: NotNullUse,
    /// By table, the calls that it receives.
    pub usage: Vec<Usage>,
    /// By table and column, the risks of using the column as a key.
    pub risks: Vec<Vec<KeyRisk>>,
    /// By child table, the relations to its parents, without self-references.
    pub links: Vec<Vec<Link<'a>>>,
    /// A subset of the sampled transactions.
    pub sample: Vec<&'a [Call]>,
    /// The number of calls of the templates that the analysis understood.
    pub calls: f64,
}

/// The calls that one table receives. A statement's calls are divided evenly among its accesses.
#[derive(Clone, Default)]
pub(super) struct Usage {
    pub calls: f64,
    /// The part of `calls` that inserts, updates or deletes.
    pub writes: f64,
    /// The part of `writes` that updates.
    pub updates: f64,
    /// The part of `calls` that reads, updates or deletes, and so has to find rows.
    pub searches: f64,
    pub columns: Vec<ColumnUsage>,
}

/// The calls that filter on or update one column.
#[derive(Clone, Default)]
pub(super) struct ColumnUsage {
    /// The part of the table's calls that equates the column with values or joins on it.
    pub filters: f64,
    /// The calls that assign the column, other than with its whole row. These are not divided among
    /// the accesses.
    pub updates: f64,
}

/// A relation from a child table to its parent, with its names resolved to positions.
pub(super) struct Link<'a> {
    pub relation: &'a Relation,
    pub parent: usize,
    /// Whether the child is a part of the parent, as `invoice_line` is of `invoice`.
    pub is_composition: bool,
    /// Never empty.
    pub columns: Vec<LinkColumn>,
}

/// A column of a child table, and the parent's column to which it refers.
#[derive(Clone, Copy)]
pub(super) struct LinkColumn {
    pub child: usize,
    pub parent: usize,
}

/// A template that the analysis understood.
pub(super) struct UnderstoodTemplate<'a> {
    /// The position in `Workload::templates`.
    pub position: usize,
    pub shape: &'a Shape,
    pub calls: f64,
}

impl Link<'_> {
    /// Whether deleting a parent row leaves its children without a parent.
    pub(super) fn sets_null(&self) -> bool {
        self.relation.actions.contains("DELETE SET NULL")
    }

    /// Whether the child's `column` is one of those that refer to the parent.
    pub(super) fn uses(&self, column: usize) -> bool {
        self.columns.iter().any(|pair| pair.child == column)
    }
}

impl<'a> Profile<'a> {
    pub(super) fn new(
        input: &'a Input,
        analysis: &'a Analysis,
        options: &'a Options,
        outlook: Outlook,
    ) -> Self {
        let tables = &input.schema.tables[..];
        let unused = |table: &Table| Usage {
            columns: vec![ColumnUsage::default(); table.columns.len()],
            ..Usage::default()
        };
        let mut profile = Self {
            input,
            analysis,
            options,
            outlook,
            tables,
            not_null_use: NotNullUse::of(tables, &analysis.relations),
            usage: tables.iter().map(unused).collect(),
            risks: risks::assess(input, analysis),
            links: resolve_links(tables, &analysis.relations),
            sample: thin_sample(&input.workload.sample),
            calls: 0.0,
        };
        for template in profile.templates() {
            profile.count_calls(template.shape, template.calls);
        }
        profile
    }

    fn count_calls(&mut self, shape: &Shape, calls: f64) {
        self.calls += calls;
        let calls_per_access = calls / shape.accesses.len() as f64;
        for access in &shape.accesses {
            let usage = &mut self.usage[access.table];
            usage.calls += calls_per_access;
            if access.operation != Operation::Read {
                usage.writes += calls_per_access;
            }
            if access.operation == Operation::Update {
                usage.updates += calls_per_access;
            }
            // An INSERT gives every column a value, but filters by none.
            if access.operation != Operation::Insert {
                usage.searches += calls_per_access;
                for equality in &access.equalities {
                    usage.columns[equality.column].filters += calls_per_access;
                }
            }
            if !risks::assigns_whole_row(&self.tables[access.table], access) {
                for &column in &access.updated {
                    usage.columns[column].updates += calls;
                }
            }
        }
    }

    pub(super) fn templates(&self) -> impl Iterator<Item = UnderstoodTemplate<'a>> + use<'a> {
        let templates = self.input.workload.templates.iter().zip(&self.analysis.shapes);
        templates.enumerate().filter_map(|(position, (template, shape))| {
            let shape = shape.as_ref().ok()?;
            Some(UnderstoodTemplate { position, shape, calls: template.calls as f64 })
        })
    }

    /// The shape of a call's template; `None` if the template was not understood.
    pub(super) fn shape(&self, call: &Call) -> Option<&'a Shape> {
        self.analysis.shapes.get(call.template)?.as_ref().ok()
    }

    pub(super) fn is_traced(&self) -> bool {
        self.input.workload.is_traced
    }

    /// Every column of one table, in the order of their names.
    pub(super) fn column_ids(&self, table: usize) -> impl Iterator<Item = ColumnId> + use<> {
        columns_by_name(&self.tables[table])
            .into_iter()
            .map(move |column| ColumnId { table, column })
    }

    /// The other tables that refer to `table`.
    pub(super) fn children(&self, table: usize) -> impl Iterator<Item = usize> {
        (0..self.links.len())
            .filter(move |&child| self.links[child].iter().any(|link| link.parent == table))
    }

    pub(super) fn column(&self, id: ColumnId) -> &'a Column {
        &self.tables[id.table].columns[id.column]
    }

    pub(super) fn column_usage(&self, id: ColumnId) -> &ColumnUsage {
        &self.usage[id.table].columns[id.column]
    }

    pub(super) fn abilities(&self) -> &'static Abilities {
        self.options.target.abilities()
    }

    pub(super) fn shards(&self) -> f64 {
        self.options.shards as f64
    }

    /// The extra cost of asking every shard instead of one.
    pub(super) fn scatter_cost(&self) -> f64 {
        (self.shards() - 1.0).max(MIN_SCATTER_COST)
    }

    /// Converts calls to a share of the workload. Without statements, the assumed calls make up the
    /// workload.
    pub(super) fn share(&self, calls: f64) -> f64 {
        let assumed_total = ASSUMED_CALLS * self.tables.len() as f64;
        calls / if self.calls > 0.0 { self.calls } else { assumed_total }
    }

    /// A table's share of the workload, including a few assumed calls so that it is never zero.
    pub(super) fn weight(&self, table: usize) -> f64 {
        self.share(self.usage[table].calls + ASSUMED_CALLS)
    }

    /// The assumed calls on a table, as a share of the workload. More are assumed if the input does
    /// not show transactions.
    pub(super) fn assumed_weight(&self, table: usize) -> f64 {
        let per_call =
            if self.is_traced() { ASSUMED_PER_TRACED_CALL } else { ASSUMED_PER_UNTRACED_CALL };
        self.share(self.usage[table].calls * per_call + ASSUMED_CALLS)
    }
}

/// Keeps a subset of the transactions, of about the size that the limits allow.
fn thin_sample(transactions: &[Vec<Call>]) -> Vec<&[Call]> {
    let calls: usize = transactions.iter().map(Vec::len).sum();
    let keep_one_in =
        transactions.len().div_ceil(MAX_TRANSACTIONS).max(calls.div_ceil(MAX_SAMPLED_CALLS));
    systematic_sample(transactions.iter().map(Vec::as_slice).collect(), keep_one_in)
}

/// Sorts the items and keeps one in every `stride`. The result does not depend on their order, and
/// cannot fall in step with a periodic log. Similar items are neighbors after sorting, so each kind
/// also gets its share more exactly than in a random sample.
pub(super) fn systematic_sample<T: Ord>(mut items: Vec<T>, stride: usize) -> Vec<T> {
    items.sort_unstable();
    items.into_iter().step_by(stride.max(1)).collect()
}

/// Lists the relations under their child tables. A self-reference is left out, because it says
/// nothing about which tables belong together.
fn resolve_links<'a>(tables: &[Table], relations: &'a [Relation]) -> Vec<Vec<Link<'a>>> {
    let by_name: BTreeMap<&String, usize> =
        tables.iter().map(|table| &table.name).zip(0..).collect();
    let mut links: Vec<Vec<Link<'a>>> = tables.iter().map(|_| Vec::new()).collect();
    for relation in relations {
        if let Some(&child) = by_name.get(&relation.table)
            && let Some(&parent) = by_name.get(&relation.parent)
            && child != parent
            && let Some(columns) = link_columns(relation, &tables[child], &tables[parent])
        {
            let is_composition = names::is_part_of(&relation.table, &relation.parent);
            links[child].push(Link { relation, parent, is_composition, columns });
        }
    }
    links
}

/// Resolves the columns of a relation; `None` if it has none, or names an unknown one.
fn link_columns(relation: &Relation, child: &Table, parent: &Table) -> Option<Vec<LinkColumn>> {
    let child_columns = positions(child, &relation.columns)?;
    let parent_columns = positions(parent, &relation.parent_columns)?;
    let pairs = child_columns.into_iter().zip(parent_columns);
    let columns: Vec<_> = pairs.map(|(child, parent)| LinkColumn { child, parent }).collect();
    (!columns.is_empty()).then_some(columns)
}

/// Whether the column alone has a unique index.
pub(super) fn is_unique(table: &Table, column: usize) -> bool {
    let name = table.columns[column].name.as_str();
    table.indexes.iter().any(|index| index.is_unique && index.columns == [name])
}
