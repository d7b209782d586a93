//! Finds the way in which each access of a statement reaches its shards.
//!
//! An access is first considered alone. It may give its shard key, bound an ordered key, or give
//! the columns of a global index. If it does none of these, it would ask every shard.
//!
//! A target with lookup joins can then do better. Once the rows of one table have been found, they
//! supply values for the columns with which they are joined. For example, in `orders o JOIN
//! products p ON p.id = o.product_id WHERE o.id = $1`, the order names the one product to fetch.
//! That product could in turn name a supplier, so the rule is applied until nothing changes.

use super::{Keys, Reach, Router};
use crate::shape::{Access, AccessColumn, Binding, Operation, Shape};
use crate::{ColumnDefault, GlobalIndexes, Joins, Sharding, TableLayout};
use alloc::vec::Vec;

/// The columns by which a global index can be searched.
struct SearchableIndex<'a> {
    columns: &'a [usize],
    /// Whether one value is expected to lead to one shard. The indexes that a design lists were
    /// chosen for that, whereas another index must be unique.
    is_selective: bool,
}

/// The access whose rows supply values for some columns, and the number of those values.
#[derive(Clone, Copy)]
struct Supply {
    source: usize,
    keys: Keys,
}

impl<'a> Router<'a> {
    /// The reach of each access.
    pub(super) fn reaches(&self, shape: &Shape) -> Vec<Reach> {
        let accesses = shape.accesses.iter();
        let mut reaches: Vec<Reach> =
            accesses.map(|access| self.own_reach(shape, access)).collect();
        while self.abilities.has_lookup_joins() && self.add_lookup_join(shape, &mut reaches) {}
        reaches
    }

    /// The reach of an access by its own conditions.
    fn own_reach(&self, shape: &Shape, access: &Access) -> Reach {
        let sharding = match self.layout.table(access.table) {
            TableLayout::Unsharded => return Reach::FirstShard,
            TableLayout::Reference
                if shape.locks_rows && self.abilities.locks_copies_on_first_shard =>
            {
                return Reach::FirstShard;
            }
            TableLayout::Reference => return Reach::AnyShard,
            TableLayout::Sharded(sharding) => sharding,
        };
        if access.operation == Operation::Insert {
            return self.insert_reach(shape, access, sharding);
        }
        if let Some(keys) = self.given_keys(shape, access, sharding) {
            return Reach::Key(keys);
        }
        let index_reach = self.searchable_indexes(access, sharding).find_map(|index| {
            let values = self.given_values(shape, access, index.columns)?;
            // A global index has no entries for NULL.
            if lists_null(access, index.columns, values) {
                return None;
            }
            Some(index.reach(values))
        });
        match index_reach {
            Some(reach) if self.abilities.global_indexes != GlobalIndexes::LookupTables => reach,
            _ if self.bounds_key(shape, access, sharding) => Reach::Range,
            _ if self.gives_one_level(shape, access, sharding) => Reach::Range,
            Some(Reach::Index { column, .. }) => Reach::EveryShard { lookup_column: Some(column) },
            _ => Reach::EveryShard { lookup_column: None },
        }
    }

    /// The reach of an INSERT, whose rows always have a key. A backfilled key that the statement
    /// lacks is assumed to be added, since the statement could not run otherwise.
    fn insert_reach(&self, shape: &Shape, access: &Access, sharding: &Sharding) -> Reach {
        let classes = sharding.key.iter().filter_map(|&column| access.class_of(column));
        let bindings = || classes.clone().map(|class| &shape.classes[class]);
        if bindings().any(|binding| *binding == Binding::Free) {
            let is_source = |other: &Access| {
                other.operation != Operation::Insert && self.are_joined_on_keys(access, other)
            };
            let stays_in_place = shape.accesses.iter().any(is_source);
            return if stays_in_place { Reach::Colocated } else { Reach::Computed };
        }
        // A default such as a sequence counts as one value, but gives each row its own key.
        let has_varying_default = sharding.key.iter().any(|&column| {
            let default = &self.table(access).columns[column].default;
            matches!(default, ColumnDefault::NewValue | ColumnDefault::Generated(_))
        });
        let generates_keys = access.inserts_several_rows
            && (has_varying_default || self.is_key_unique(access))
            && bindings().any(|binding| *binding == Binding::Constant);
        let is_one_key = bindings().all(Binding::is_one_value) && !generates_keys;
        Reach::Key(if is_one_key { Keys::One } else { Keys::Several })
    }

    /// The number of shard keys that the statement gives, where NULL may count as a value.
    fn given_keys(&self, shape: &Shape, access: &Access, sharding: &Sharding) -> Option<Keys> {
        let key = &sharding.key;
        if !self.abilities.routes_null_keys {
            let keys = self.given_values(shape, access, key)?;
            return (!lists_null(access, key, keys)).then_some(keys);
        }
        if !key.iter().any(|column| access.null_filters.contains(column)) {
            return self.given_values(shape, access, key);
        }
        let has_one_value = |column: &usize| {
            access.null_filters.contains(column)
                || self.given_values(shape, access, &[*column]) == Some(Keys::One)
        };
        key.iter().all(has_one_value).then_some(Keys::One)
    }

    /// The number of values that the target knows for `columns` before it reads any row; `None` if
    /// it lacks a value for one of them.
    fn given_values(&self, shape: &Shape, access: &Access, columns: &[usize]) -> Option<Keys> {
        let classes = self.given_classes(shape, access, columns)?;
        let is_one_value = |&class: &usize| shape.classes[class].is_one_value();
        if classes.iter().all(is_one_value) {
            return Some(Keys::One);
        }
        // PostgreSQL hashes a composite key only if each alternative names all of its columns, as
        // in `(a, b) IN (…)`. It does not combine `a = $1` with the items of `b IN (…)`.
        let lists_whole_keys = classes.iter().all(|class| {
            !is_one_value(class) && shape.predicates[*class] == shape.predicates[classes[0]]
        });
        (lists_whole_keys || self.abilities.joins != Joins::OnCoordinator).then_some(Keys::Several)
    }

    /// For each of `columns`, the class from which the target takes its values before it reads any
    /// row. `None` if it lacks a value for one of them, or if there are no columns.
    #[must_use]
    pub fn given_classes(
        &self,
        shape: &Shape,
        access: &Access,
        columns: &[usize],
    ) -> Option<Vec<usize>> {
        let classes = columns.iter().map(|&column| self.given_class(shape, access, column));
        classes.collect::<Option<Vec<_>>>().filter(|classes| !classes.is_empty())
    }

    /// The class of a column's values, if the target's planner sees that the statement gives any.
    fn given_class(&self, shape: &Shape, access: &Access, column: usize) -> Option<usize> {
        if !self.abilities.filters_full_joins && access.fully_joined.contains(&column) {
            return None;
        }
        let needs_constant = self.abilities.joins == Joins::OnCoordinator
            || (self.abilities.materializes_ctes && access.is_materialized)
            || (!self.abilities.routes_converted_keys && access.converted.contains(&column));
        if needs_constant && access.operation != Operation::Insert {
            let constant = access.constants.iter().find(|constant| constant.column == column)?;
            return Some(constant.class);
        }
        access.class_of(column).filter(|&class| shape.classes[class] != Binding::Free)
    }

    /// Whether the shards hold ranges, and the statement restricts the first column of the key.
    fn bounds_key(&self, shape: &Shape, access: &Access, sharding: &Sharding) -> bool {
        let is_bounded = |&column: &usize| {
            access.bounded.contains(&column) || self.given_class(shape, access, column).is_some()
        };
        sharding.is_ordered && sharding.key.first().is_some_and(is_bounded)
    }

    /// Whether the key has two levels, and the statement gives the columns of one of them.
    fn gives_one_level(&self, shape: &Shape, access: &Access, sharding: &Sharding) -> bool {
        let (outer, inner) = sharding.key.split_at(sharding.partition_columns);
        let is_given = |columns| self.given_values(shape, access, columns).is_some();
        !outer.is_empty() && (is_given(outer) || is_given(inner))
    }

    /// The design's global indexes, and on some targets every other index too. Those are ordered,
    /// so their first column is enough.
    fn searchable_indexes(
        &self,
        access: &Access,
        sharding: &'a Sharding,
    ) -> impl Iterator<Item = SearchableIndex<'a>> + use<'a> {
        let table = self.table(access);
        let listed =
            sharding.global_indexes.iter().filter(|columns| table.indexes_all_rows(columns));
        let prefixes = listed.clone().filter(|columns| columns.len() > 1);
        let searches_prefixes = self.abilities.searches_index_prefixes;
        let prefixes = prefixes
            .filter(move |_| searches_prefixes)
            .map(|columns| SearchableIndex { columns: &columns[..1], is_selective: false });
        let listed =
            listed.map(|columns| SearchableIndex { columns, is_selective: true }).chain(prefixes);
        let are_all_global = self.abilities.global_indexes == GlobalIndexes::All;
        let others = if are_all_global { &table.indexes[..] } else { &[] };
        let others = others.iter().filter(|index| !index.is_partial && !index.columns.is_empty());
        let unique = others.clone().filter(|index| index.is_unique);
        listed
            .chain(
                unique.map(|index| SearchableIndex { columns: &index.columns, is_selective: true }),
            )
            .chain(
                others.map(|index| SearchableIndex {
                    columns: &index.columns[..1],
                    is_selective: false,
                }),
            )
    }

    /// Replaces one scatter with a lookup join, and returns whether there was such a scatter.
    fn add_lookup_join(&self, shape: &Shape, reaches: &mut [Reach]) -> bool {
        for position in 0..reaches.len() {
            if reaches[position].is_scatter()
                && let Some(reach) = self.joined_reach(shape, reaches, position)
            {
                reaches[position] = reach;
                return true;
            }
        }
        false
    }

    /// The reach of an access whose key or global index gets its values from a join.
    fn joined_reach(&self, shape: &Shape, reaches: &[Reach], position: usize) -> Option<Reach> {
        let access = &shape.accesses[position];
        let sharding = self.sharding(access)?;
        if !self.abilities.filters_full_joins && !access.fully_joined.is_empty() {
            return None;
        }
        if let Some(Supply { source, keys }) = self.supply(shape, reaches, position, &sharding.key)
        {
            let is_colocated = self.are_joined_on_keys(access, &shape.accesses[source]);
            return Some(if is_colocated {
                Reach::Colocated
            } else {
                Reach::Join { source, keys }
            });
        }
        if self.abilities.global_indexes == GlobalIndexes::LookupTables
            || self.abilities.has_only_direct_lookups
        {
            return None;
        }
        self.searchable_indexes(access, sharding).find_map(|index| {
            Some(index.reach(self.supply(shape, reaches, position, index.columns)?.keys))
        })
    }

    /// The supply for `columns` of the access at `position`, if each of them is either given or
    /// joined with an access whose rows can be found without a scatter.
    fn supply(
        &self,
        shape: &Shape,
        reaches: &[Reach],
        position: usize,
        columns: &[usize],
    ) -> Option<Supply> {
        let access = &shape.accesses[position];
        let mut last_source = None;
        let mut is_one_key = true;
        for &column in columns {
            let binding = shape.binding(access, column);
            if *binding != Binding::Free {
                is_one_key &= binding.is_one_value();
                continue;
            }
            let target = AccessColumn { access: position, column };
            let filters = shape.join_filters.iter().filter(|filter| filter.target == target);
            let mut sources = filters.map(|filter| filter.source.access);
            let source = sources.find(|&source| {
                is_narrow(shape, reaches, source)
                    && self.can_supply(&shape.accesses[source], access)
            })?;
            is_one_key &= self.is_one_row(shape, reaches, source);
            last_source = Some(source);
        }
        let keys = if is_one_key { Keys::One } else { Keys::Several };
        Some(Supply { source: last_source?, keys })
    }

    /// Whether the target can use the rows of `source` to narrow the shards of `access`.
    fn can_supply(&self, source: &Access, access: &Access) -> bool {
        if !self.abilities.has_only_direct_lookups {
            return true;
        }
        let is_same_block = source.block == access.block;
        if self.are_joined_on_keys(source, access) {
            // A correlated subquery runs on the shards of its outer rows, but does not choose them.
            return source.subquery == access.subquery
                || (is_same_block && source.subquery < access.subquery);
        }
        source.subquery == access.subquery
            && access.operation == Operation::Read
            && (is_same_block || !access.is_grouped)
    }

    /// Whether an access yields at most one row, because it fixes a unique key.
    fn is_one_row(&self, shape: &Shape, reaches: &[Reach], position: usize) -> bool {
        let access = &shape.accesses[position];
        let is_supplied_once = |column: usize| match reaches[position] {
            Reach::Join { source, keys: Keys::One } => shape.join_filters.iter().any(|filter| {
                filter.source.access == source
                    && filter.target == AccessColumn { access: position, column }
            }),
            _ => false,
        };
        self.table(access).identifies_row(|column| {
            shape.binding(access, column).is_one_value() || is_supplied_once(column)
        })
    }
}

impl SearchableIndex<'_> {
    /// The reach of an access that searches this index for a number of `values`.
    fn reach(&self, values: Keys) -> Reach {
        let keys = if self.is_selective { values } else { Keys::Several };
        Reach::Index { column: self.columns[0], keys }
    }
}

/// Whether NULL is among the `values` of `columns`, as in `a = $1 OR a IS NULL`.
fn lists_null(access: &Access, columns: &[usize], values: Keys) -> bool {
    values == Keys::Several && columns.iter().any(|column| access.null_tests.contains(column))
}

/// Whether an access selects only a part of its table. Looking up a key for every row of a whole
/// table would reach every shard after all.
fn is_narrow(shape: &Shape, reaches: &[Reach], position: usize) -> bool {
    let access = &shape.accesses[position];
    match reaches[position] {
        Reach::EveryShard { .. } | Reach::Computed => false,
        Reach::AnyShard | Reach::FirstShard => {
            access.equalities.iter().any(|equality| shape.classes[equality.class] != Binding::Free)
        }
        _ => true,
    }
}
