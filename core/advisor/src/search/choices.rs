//! Lists the ways to place each table.
//!
//! A table can be unsharded, or sharded by one of its candidate keys. It can also be a reference
//! table, unless it may be large and the user has not pinned it so. A key is also offered with the
//! global indexes that would pay for themselves. For example, if `users` is sharded by `id` and
//! often read by its unique `email`, an index on `email` replaces a scatter with a lookup, at the
//! price of an extra write on each insert.
//!
//! A target without reference tables gets no such choice. One that partitions every table is
//! treated as if each table were pinned to be sharded.
//!
//! Choices that violate a pin are listed too, but marked. The search avoids them, whereas the
//! baseline ignores pins and may need them. The crate's documentation defines these terms.

use super::profile::is_unique;
use super::space::Space;
use super::statements::{Statement, gives_column};
use super::table_cost::{Pricer, TableCost};
use super::weights::{INDEX_LOOKUP, INDEX_UPKEEP, INDEX_WRITE};
use super::{names, pins};
use crate::access::positions;
use crate::model::{Kind, Pin, Placement, Table};
use alloc::string::String;
use alloc::{format, vec, vec::Vec};
use shardlab_routing::{Sharding, TableLayout};

const MAX_GLOBAL_INDEXES: usize = 2;
/// A lookup that finds more rows visits most shards anyway.
const MAX_ROWS_PER_INDEX_VALUE: f64 = 2.0;

/// One way to place a table.
pub(super) struct Choice {
    pub placement: Placement,
    /// The position among the table's candidate keys; `None` unless the table is sharded.
    pub key: Option<usize>,
    /// The columns with a global index.
    pub indexes: Vec<usize>,
    /// The three fields above, as the routing analysis needs them.
    pub layout: TableLayout,
    /// The part of the cost that does not depend on the choices of other tables.
    pub cost: TableCost,
    pub obeys_pins: bool,
    /// Whether `overload` has ruled out the choice, because no server could hold its fullest shard.
    pub is_ruled_out: bool,
    /// Whether the table is copied, and its logged writes are taken for seeds and not charged.
    pub is_static_copy: bool,
}

impl Choice {
    /// Whether the search may make this choice.
    pub(super) fn is_allowed(&self) -> bool {
        self.obeys_pins && !self.is_ruled_out
    }
}

/// A possible global index.
struct IndexCandidate {
    column: usize,
    /// The cost that the index would save, less the cost of maintaining it.
    net_saving: f64,
}

/// Lists the choices of a table. `statements` are those that use the table.
pub(super) fn list(
    pricer: &Pricer<'_>,
    table: usize,
    statements: &[&Statement<'_>],
) -> Vec<Choice> {
    let space = pricer.space;
    let (definition, pin) = (&space.profile.tables[table], &space.pins[table]);
    let pinned_indexes = pin.global_indexes.as_ref().and_then(|names| positions(definition, names));

    let abilities = space.profile.abilities();
    // The baseline may need an unsharded table, and so does a table without any candidate key.
    let may_stay_whole = abilities.keeps_tables_whole || space.keys[table].is_empty();
    let mut choices = vec![Choice {
        placement: Placement::Unsharded,
        key: None,
        indexes: Vec::new(),
        layout: TableLayout::Unsharded,
        cost: pricer.unsharded(table),
        obeys_pins: may_stay_whole && pins::admits(pin, Placement::Unsharded, &[]),
        is_ruled_out: false,
        is_static_copy: false,
    }];
    let is_copyable =
        space.sizes[table].allows_copies() || pin.placement == Some(Placement::Reference);
    if abilities.copies_tables && is_copyable {
        choices.push(Choice {
            placement: Placement::Reference,
            key: None,
            indexes: Vec::new(),
            layout: TableLayout::Reference,
            cost: pricer.reference(table),
            obeys_pins: pins::admits(pin, Placement::Reference, &[]),
            is_ruled_out: false,
            is_static_copy: pricer.is_presumed_static(table),
        });
    }

    for (position, key) in space.keys[table].iter().enumerate() {
        // A key is offered without indexes, and then with the pinned ones or with the best few.
        let mut index_sets: Vec<Vec<usize>> = vec![Vec::new()];
        match &pinned_indexes {
            Some(pinned) if pinned.is_empty() => {}
            Some(pinned) => index_sets.push(pinned.clone()),
            None => {
                let useful = useful_indexes(space, table, position, statements);
                index_sets.extend((1..=useful.len()).map(|count| useful[..count].to_vec()));
            }
        }
        let is_key_allowed =
            pins::admits(pin, key.placement(), &key.names) && space.ancestors_obey_pins(key);
        for indexes in index_sets {
            let are_indexes_allowed =
                pinned_indexes.as_ref().is_none_or(|pinned| *pinned == indexes);
            choices.push(Choice {
                placement: key.placement(),
                key: Some(position),
                layout: TableLayout::Sharded(Sharding {
                    key: key.columns.clone(),
                    group: key.group,
                    is_ordered: false,
                    partition_columns: 0,
                    is_backfilled: key.backfill.is_some(),
                    global_indexes: indexes.iter().map(|&column| vec![column]).collect(),
                }),
                cost: pricer.sharded(table, key, indexes.len()),
                indexes,
                obeys_pins: is_key_allowed && are_indexes_allowed,
                is_ruled_out: false,
                is_static_copy: false,
            });
        }
    }
    choices
}

/// The columns whose global index would save more than it costs if the table were sharded by the
/// candidate key at position `key`. The best comes first.
fn useful_indexes(
    space: &Space<'_>,
    table: usize,
    key: usize,
    statements: &[&Statement<'_>],
) -> Vec<usize> {
    let profile = &space.profile;
    let net_saving = |column: usize| {
        let mut saving = -INDEX_UPKEEP;
        for Statement { shape, routings, share, .. } in statements {
            for (access, routing_by_key) in shape.accesses.iter().zip(routings) {
                if access.table != table {
                    continue;
                }
                if !routing_by_key[key].gives_key() && gives_column(shape, access, column) {
                    saving += share * (profile.scatter_cost() - INDEX_LOOKUP);
                }
                if access.writes_any(&[column]) {
                    saving -= share * INDEX_WRITE;
                }
            }
        }
        saving
    };
    let mut candidates: Vec<IndexCandidate> = Vec::new();
    for id in profile.column_ids(table) {
        let column = id.column;
        if profile.column_usage(id).filters > 0.0 && is_selective(&profile.tables[table], column) {
            candidates.push(IndexCandidate { column, net_saving: net_saving(column) });
        }
    }
    candidates.retain(|index| index.net_saving > 0.0);
    candidates.sort_by(|left, right| right.net_saving.total_cmp(&left.net_saving));
    candidates.iter().take(MAX_GLOBAL_INDEXES).map(|index| index.column).collect()
}

/// Whether one value of the column finds so few rows that a global index can avoid a scatter.
fn is_selective(table: &Table, position: usize) -> bool {
    if is_unique(table, position) {
        return true;
    }
    let column = &table.columns[position];
    if let (Some(stats), Some(rows)) = (&column.stats, table.rows) {
        // No lookup finds the rows in which the column is NULL.
        let rows_with_value = rows as f64 * (1.0 - stats.null_share);
        return stats.distinct * MAX_ROWS_PER_INDEX_VALUE >= rows_with_value;
    }
    // Without statistics, indexed text that is neither a reference nor a category is taken for a
    // name, which is nearly unique.
    column.kind == Kind::Text
        && table.indexes.iter().any(|index| index.columns.last() == Some(&column.name))
        && !names::is_lookup(&column.name)
        && !names::is_identifier(&column.name)
}

/// Fails if a pin cannot be met. `choices` has the choices of each table, and those that conflict
/// with a pinned backfill are marked here.
pub(super) fn enforce_pins(space: &Space<'_>, choices: &mut [Vec<Choice>]) -> Result<(), String> {
    for (table, pin) in space.pins.iter().enumerate() {
        let allowed = || choices[table].iter().filter(|choice| choice.obeys_pins);
        let cheapest =
            allowed().min_by(|left, right| left.cost.total().total_cmp(&right.cost.total()));
        let Some(cheapest) = cheapest else {
            return Err(pins::unsatisfiable(pin, &space.profile.tables[table]));
        };
        // If the pin leaves only backfills, one of them is fixed now, together with the keys of its
        // ancestors. Otherwise the search could move an ancestor and leave no valid choice here.
        let needs_backfill = allowed().all(|choice| choice.placement == Placement::Backfill);
        if needs_backfill && let Some(key) = cheapest.key {
            require_key(space, choices, pin, table, key)?;
        }
    }
    Ok(())
}

/// Allows a table only the candidate key at position `key`, for the sake of `pin`. A backfill needs
/// a parent that is sharded by the copied key, so the restriction continues up the chain.
fn require_key(
    space: &Space<'_>,
    choices: &mut [Vec<Choice>],
    pin: &Pin,
    table: usize,
    key: usize,
) -> Result<(), String> {
    for choice in &mut choices[table] {
        choice.obeys_pins &= choice.key == Some(key);
    }
    if !choices[table].iter().any(|choice| choice.obeys_pins) {
        let name = &space.profile.tables[table].name;
        return Err(pins::error(pin, &format!("another pin needs a different key for `{name}`")));
    }
    match space.keys[table][key].backfill {
        Some(backfill) => require_key(space, choices, pin, backfill.parent, backfill.parent_key),
        None => Ok(()),
    }
}
