//! Partitions columns into *domains*: sets of columns that hold the same kind of identifier.
//!
//! Tables are co-located by sharding them on columns of one domain, such as `customers.id`,
//! `orders.customer_id` and `invoices.customer_id`. Many schemas declare no foreign keys, so the
//! domains must be inferred.
//!
//! Each column starts in a domain of its own. Domains are then merged on evidence, strongest first:
//! declared relations, inferred relations, shared names, joins, and values that occur together in
//! transactions. A merge is refused if it would unite the identifiers of two entities. Thus a
//! polymorphic `owner_id` that is joined to both `users.id` and `teams.id` does not unite those
//! two.

use super::names;
use super::profile::{ColumnId, Profile};
use crate::access::{Binding, Operation};
use crate::model::Kind;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{vec, vec::Vec};

/// Fewer shared values may be a coincidence.
const MIN_SHARED_VALUES: usize = 3;
const MIN_AGREEMENT: f64 = 0.7;
/// Bounds the pairs that one value of one transaction yields.
const MAX_COLUMNS_PER_VALUE: usize = 12;

/// A partition of all columns of the schema.
pub(super) struct Domains {
    /// By table and column, the position of the column's domain in `all`.
    by_column: Vec<Vec<usize>>,
    all: Vec<Domain>,
}

/// A set of columns that hold the same identifier. It is left empty when merged into another.
#[derive(Default)]
pub(super) struct Domain {
    pub members: Vec<ColumnId>,
    /// The unique column that the other members refer to.
    pub owner: Option<ColumnId>,
}

impl Domains {
    /// Applies the evidence from strongest to weakest.
    pub(super) fn new(profile: &Profile<'_>) -> Self {
        let mut domains = Self::singletons(profile);
        for is_declared in [true, false] {
            for (table, links) in profile.links.iter().enumerate() {
                for link in links.iter().filter(|it| it.is_declared() == is_declared) {
                    for &(own, referenced) in &link.columns {
                        domains.merge(profile, (link.parent, referenced), (table, own));
                    }
                }
            }
        }
        domains.merge_names(profile);
        domains.merge_joins(profile);
        if profile.input.workload.is_traced {
            domains.merge_cooccurring(profile);
        }
        domains
    }

    fn singletons(profile: &Profile<'_>) -> Self {
        let mut domains = Self { by_column: Vec::new(), all: Vec::new() };
        let links = profile.links.iter().flatten().filter(|it| it.columns.len() == 1);
        let referenced: BTreeSet<_> = links.map(|it| (it.parent, it.columns[0].1)).collect();
        for (at, table) in profile.tables.iter().enumerate() {
            domains.by_column.push((domains.all.len()..).take(table.columns.len()).collect());
            for (position, column) in table.columns.iter().enumerate() {
                let mut referring = profile.links[at].iter().flat_map(|it| &it.columns);
                let is_identity = table.primary_key() == [column.name.as_str()]
                    || column.name.eq_ignore_ascii_case("id")
                    || referenced.contains(&(at, position));
                let is_owner = is_identity && referring.all(|it| it.0 != position);
                let id = (at, position);
                domains.all.push(Domain { members: vec![id], owner: is_owner.then_some(id) });
            }
        }
        domains
    }

    pub(super) fn id(&self, (table, column): ColumnId) -> usize {
        self.by_column[table][column]
    }

    pub(super) fn get(&self, id: usize) -> &Domain {
        &self.all[id]
    }

    pub(super) fn of(&self, column: ColumnId) -> &Domain {
        self.get(self.id(column))
    }

    /// Unites the domains of two columns of the same kind. Two domains that both have an owner stay
    /// apart, unless the owners have the same specific name, such as `tenant_id`.
    fn merge(&mut self, profile: &Profile<'_>, left: ColumnId, right: ColumnId) {
        let (mut kept, mut emptied) = (self.id(left), self.id(right));
        if kept == emptied || profile.column(left).kind != profile.column(right).kind {
            return;
        }
        let owners = (self.all[kept].owner, self.all[emptied].owner);
        let name = |it| names::normalize(&profile.column(it).name);
        if matches!(owners, (Some(a), Some(b)) if name(a).is_none() || name(a) != name(b)) {
            return;
        }
        if self.all[kept].members.len() < self.all[emptied].members.len() {
            (kept, emptied) = (emptied, kept);
        }
        for (table, column) in core::mem::take(&mut self.all[emptied]).members {
            self.by_column[table][column] = kept;
            self.all[kept].members.push((table, column));
        }
        self.all[kept].owner = owners.0.or(owners.1);
    }

    /// Merges the namesakes of identifiers and of columns that lead a primary key.
    fn merge_names(&mut self, profile: &Profile<'_>) {
        let mut namesakes: BTreeMap<_, Vec<ColumnId>> = BTreeMap::new();
        for (at, table) in profile.tables.iter().enumerate() {
            for (position, column) in table.columns.iter().enumerate() {
                if let Some(name) = names::normalize(&column.name) {
                    namesakes.entry((name, column.kind)).or_default().push((at, position));
                }
            }
        }
        for columns in namesakes.values().filter(|it| can_identify(profile, it[0])) {
            let name = |it| &profile.column(it).name;
            let leads =
                |&it: &ColumnId| profile.tables[it.0].primary_key().first() == Some(name(it));
            if names::is_identifier(name(columns[0])) || columns.iter().any(leads) {
                columns.iter().for_each(|&it| self.merge(profile, columns[0], it));
            }
        }
    }

    fn merge_joins(&mut self, profile: &Profile<'_>) {
        for (_, shape, _) in profile.shapes() {
            let mut first_in_class = BTreeMap::new();
            for access in shape.accesses.iter().filter(|it| it.operation != Operation::Insert) {
                for &(column, class) in &access.equalities {
                    let id = (access.table, column);
                    let first = *first_in_class.entry(class).or_insert(id);
                    let is_join = first.0 != id.0 && shape.classes[class] != Binding::Constant;
                    if is_join && can_identify(profile, id) {
                        self.merge(profile, first, id);
                    }
                }
            }
        }
    }

    /// Merges columns that mostly have the same values when one transaction uses both.
    fn merge_cooccurring(&mut self, profile: &Profile<'_>) {
        // By column and transaction, the number of distinct values that the column was given.
        let mut counts: BTreeMap<ColumnId, BTreeMap<usize, usize>> = BTreeMap::new();
        // By pair of columns, a value for each time that a transaction gave it to both.
        let mut matches: BTreeMap<(ColumnId, ColumnId), Vec<u64>> = BTreeMap::new();
        for (transaction, calls) in profile.sample.iter().enumerate() {
            let bound = calls.iter().flat_map(|it| profile.bound_values(it));
            let bound = bound.filter(|it| can_identify(profile, it.0));
            let uses = Vec::from_iter(bound.map(|it| (it.1, it.0)).collect::<BTreeSet<_>>());
            for (at, &(value, left)) in uses.iter().enumerate() {
                *counts.entry(left).or_default().entry(transaction).or_default() += 1;
                let equal = uses[at + 1..].iter().take_while(|it| it.0 == value);
                for &(_, right) in equal.take(MAX_COLUMNS_PER_VALUE) {
                    if left.0 != right.0 && self.id(left) != self.id(right) {
                        matches.entry((left, right)).or_default().push(value);
                    }
                }
            }
        }
        for ((left, right), values) in matches {
            let others = &counts[&right];
            // Each transaction that uses both columns counts with the larger of their numbers of
            // values, so that a long list does not agree with a single value by containing it.
            let chances = counts[&left].iter().filter_map(|(at, it)| Some(it.max(others.get(at)?)));
            if BTreeSet::from_iter(&values).len() >= MIN_SHARED_VALUES
                && values.len() as f64 >= MIN_AGREEMENT * chances.sum::<usize>() as f64
            {
                self.merge(profile, left, right);
            }
        }
    }
}

fn can_identify(profile: &Profile<'_>, column: ColumnId) -> bool {
    use Kind::{Bytes, Integer, Numeric, Text, Uuid};
    matches!(profile.column(column).kind, Integer | Numeric | Text | Uuid | Bytes)
}
