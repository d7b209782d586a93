//! Summarizes how the workload uses each table and column.
//!
//! The `Profile` is the first stage of the search, and does not depend on any design. It counts
//! calls, filters and updates, resolves relations to positions, and thins the sampled transactions
//! so that the later stages stay fast.

use super::names;
use super::weights::{ASSUMED_CALLS, ASSUMED_PER_TRACED_CALL, ASSUMED_PER_UNTRACED_CALL};
use crate::access::{Analysis, Binding, Operation, Shape};
use crate::model::{Call, Column, Evidence, Input, Options, Relation, Table};
use crate::risks::{self, KeyRisk};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::{vec, vec::Vec};
use shardlab_base::hash::fnv1a_64;

const MAX_TRANSACTIONS: usize = 1000;
const MAX_SAMPLED_CALLS: usize = 20_000;
const MAX_LIST_VALUES: usize = 64;

/// The positions of a table and of one of its columns.
pub(super) type ColumnId = (usize, usize);

/// The input of the search, with the facts about it that hold for every design.
pub(super) struct Profile<'a> {
    pub input: &'a Input,
    pub analysis: &'a Analysis,
    pub options: &'a Options,
    pub tables: &'a [Table],
    pub usage: Vec<Usage>,
    /// By table and column, the risks of using the column as a key.
    pub risks: Vec<Vec<KeyRisk>>,
    /// By child table, the relations to its parents, without self-references.
    pub links: Vec<Vec<Link<'a>>>,
    /// A subset of the sampled transactions.
    pub sample: Vec<&'a [Call]>,
    /// The understood calls.
    pub calls: f64,
}

/// The calls that one table receives.
#[derive(Clone, Default)]
pub(super) struct Usage {
    /// A statement's calls are divided among its table references.
    pub calls: f64,
    pub writes: f64,
    pub columns: Vec<ColumnUsage>,
}

/// The calls that filter on or update one column.
#[derive(Clone, Default)]
pub(super) struct ColumnUsage {
    /// Calls that compare the column with values or join on it.
    pub filters: f64,
    pub updates: f64,
}

/// A relation with its names resolved.
pub(super) struct Link<'a> {
    pub relation: &'a Relation,
    pub parent: usize,
    /// The child is a part of the parent, as `invoice_line` is of `invoice`.
    pub is_composition: bool,
    /// Pairs of child and parent column.
    pub columns: Vec<(usize, usize)>,
}

impl Link<'_> {
    pub(super) fn is_declared(&self) -> bool {
        self.relation.evidence == Evidence::Declared
    }
}

impl<'a> Profile<'a> {
    pub(super) fn new(input: &'a Input, analysis: &'a Analysis, options: &'a Options) -> Self {
        let tables = &input.schema.tables[..];
        let unused = |table: &Table| Usage {
            columns: vec![ColumnUsage::default(); table.columns.len()],
            ..Usage::default()
        };
        let usage = tables.iter().map(unused).collect();
        let (links, sample) = (resolve_links(tables, &analysis.relations), thin_sample(input));
        let risks = risks::assess(input, analysis);
        let mut profile =
            Self { risks, input, analysis, options, tables, usage, links, sample, calls: 0.0 };
        for (_, shape, calls) in profile.shapes() {
            profile.count_calls(shape, calls);
        }
        profile
    }

    fn count_calls(&mut self, shape: &Shape, calls: f64) {
        self.calls += calls;
        let part = calls / shape.accesses.len() as f64;
        for access in &shape.accesses {
            let usage = &mut self.usage[access.table];
            usage.calls += part;
            if access.operation != Operation::Read {
                usage.writes += part;
            }
            if access.operation != Operation::Insert {
                access.equalities.iter().for_each(|it| usage.columns[it.0].filters += part);
            }
            access.updated.iter().for_each(|&it| usage.columns[it].updates += calls);
        }
    }

    /// The understood templates, each with its position and calls.
    pub(super) fn shapes(&self) -> impl Iterator<Item = (usize, &'a Shape, f64)> + use<'a> {
        let templates = self.analysis.shapes.iter().zip(&self.input.workload.templates).enumerate();
        templates.filter_map(|(at, (shape, it))| Some((at, shape.as_ref().ok()?, it.calls as f64)))
    }

    pub(super) fn shape(&self, call: &Call) -> Option<&'a Shape> {
        self.analysis.shapes.get(call.template)?.as_ref().ok()
    }

    /// The values that a call gives, each with its column.
    pub(super) fn bound_values(&self, call: &Call) -> Vec<(ColumnId, u64)> {
        let mut found = Vec::new();
        let Some(shape) = self.shape(call) else { return found };
        for access in &shape.accesses {
            for &(column, class) in &access.equalities {
                let values = values(&shape.classes[class], call);
                found.extend(values.into_iter().map(|it| ((access.table, column), it)));
            }
        }
        found
    }

    pub(super) fn column(&self, (table, column): ColumnId) -> &'a Column {
        &self.tables[table].columns[column]
    }

    pub(super) fn shards(&self) -> f64 {
        self.options.shards as f64
    }

    /// The extra cost of asking every shard. Two shards are priced as three, since clusters grow.
    pub(super) fn scatter_cost(&self) -> f64 {
        (self.shards() - 1.0).max(2.0)
    }

    /// Converts calls to a share of the workload.
    pub(super) fn share(&self, calls: f64) -> f64 {
        calls / if self.calls > 0.0 { self.calls } else { ASSUMED_CALLS * self.tables.len() as f64 }
    }

    /// A table's share of the workload, including a few assumed calls so that it is never zero.
    pub(super) fn weight(&self, table: usize) -> f64 {
        self.share(self.usage[table].calls + ASSUMED_CALLS)
    }

    /// The assumed calls on a table, as a share of the workload. More are assumed if the input does
    /// not show transactions.
    pub(super) fn assumed_weight(&self, table: usize) -> f64 {
        let is_traced = self.input.workload.is_traced;
        let rate = if is_traced { ASSUMED_PER_TRACED_CALL } else { ASSUMED_PER_UNTRACED_CALL };
        self.share(self.usage[table].calls * rate + ASSUMED_CALLS)
    }
}

fn thin_sample(input: &Input) -> Vec<&[Call]> {
    let sample = &input.workload.sample;
    let calls: usize = sample.iter().map(Vec::len).sum();
    let step = sample.len().div_ceil(MAX_TRANSACTIONS).max(calls.div_ceil(MAX_SAMPLED_CALLS));
    // A fixed stride could fall in step with a periodic log.
    let is_kept = |at: u64| shardlab_base::hash::mix(at).is_multiple_of(step as u64);
    sample.iter().zip(0..).filter(|it| is_kept(it.1)).map(|it| &it.0[..]).collect()
}

fn resolve_links<'a>(tables: &[Table], relations: &'a [Relation]) -> Vec<Vec<Link<'a>>> {
    let by_name: BTreeMap<_, usize> = tables.iter().map(|it| &it.name).zip(0..).collect();
    let resolve = |relation: &'a Relation| {
        let (child, parent) = (*by_name.get(&relation.table)?, *by_name.get(&relation.parent)?);
        let own = positions(&tables[child], &relation.columns)?;
        let referenced = positions(&tables[parent], &relation.parent_columns)?;
        let columns: Vec<_> = own.into_iter().zip(referenced).collect();
        let is_usable = child != parent && !columns.is_empty();
        let is_composition = names::is_part_of(&relation.table, &relation.parent);
        is_usable.then_some((child, Link { relation, is_composition, parent, columns }))
    };
    let mut links: Vec<Vec<Link<'_>>> = tables.iter().map(|_| Vec::new()).collect();
    for (child, link) in relations.iter().filter_map(resolve) {
        links[child].push(link);
    }
    links
}

pub(super) fn positions(table: &Table, names: &[String]) -> Option<Vec<usize>> {
    names.iter().map(|it| table.position(it)).collect()
}

pub(super) fn is_unique(table: &Table, column: usize) -> bool {
    let name = table.columns[column].name.as_str();
    table.indexes.iter().any(|it| it.is_unique && it.columns == [name])
}

/// The hashes of the distinct values that a call gives; empty if they are unknown.
pub(super) fn values(binding: &Binding, call: &Call) -> Vec<u64> {
    let argument = |at: &usize| call.arguments.get(*at).map(String::as_str);
    let literals: Vec<&str> = match binding {
        Binding::Free | Binding::Constant => Vec::new(),
        Binding::Parameter(at) => argument(at).into_iter().collect(),
        Binding::List(list) => list.iter().filter_map(argument).take(MAX_LIST_VALUES).collect(),
        Binding::Array(at) => {
            argument(at).iter().flat_map(|it| it.split(',')).take(MAX_LIST_VALUES).collect()
        }
    };
    let mut hashes: Vec<u64> = literals.into_iter().map(hash_literal).collect();
    hashes.sort_unstable();
    hashes.dedup();
    hashes
}

/// Hashes a value without its quotes or array brackets, so that `'7'` and `7` agree.
pub(super) fn hash_literal(literal: &str) -> u64 {
    let text = literal.trim_start_matches("ARRAY[").trim_matches(['\'', '"', '{', '}', ']', ' ']);
    fnv1a_64(&text.as_bytes()[..text.len().min(256)])
}
