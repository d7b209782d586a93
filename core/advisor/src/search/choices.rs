//! Lists the ways to place each table.
//!
//! Every table can be unsharded, a reference table, or sharded by one of its candidate keys. A key
//! is also offered with the global indexes that would pay for themselves. For example, if `users`
//! is sharded by `id` and often read by its unique `email`, an index on `email` replaces a scatter
//! with a lookup, at the price of an extra write on each insert.

use super::profile::{is_unique, positions};
use super::space::Space;
use super::statements::{Statement, gives_column, writes_index};
use super::table_cost::{Pricer, TableCost};
use super::weights::{INDEX_LOOKUP, INDEX_UPKEEP, INDEX_WRITE};
use super::{names, pins};
use crate::model::{Kind, Placement, Table};
use alloc::string::String;
use alloc::{format, vec, vec::Vec};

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
    /// The part of the cost that does not depend on the choices of other tables.
    pub cost: TableCost,
    pub obeys_pins: bool,
}

/// Lists the choices of a table, including those that violate its pin. `statements` are those that
/// use the table.
pub(super) fn list(
    pricer: &Pricer<'_>,
    table: usize,
    statements: &[&Statement<'_>],
) -> Vec<Choice> {
    let space = pricer.space;
    let (pin, keys) = (&space.pins[table], &space.keys[table]);
    let pinned =
        pin.global_indexes.as_ref().and_then(|it| positions(&space.profile.tables[table], it));
    let new = |placement, key: Option<usize>, indexes: Vec<usize>| Choice {
        cost: pricer.price(table, placement, key.map(|it| &keys[it]), indexes.len()),
        obeys_pins: pins::admits(pin, placement, key.map_or(&[], |it| &keys[it].names))
            && key.and_then(|it| keys[it].backfill).is_none_or(|it| space.obeys_pins(it))
            && pinned.as_ref().is_none_or(|it| *it == indexes),
        placement,
        key,
        indexes,
    };
    let mut choices =
        vec![new(Placement::Unsharded, None, vec![]), new(Placement::Reference, None, vec![])];
    for (at, key) in keys.iter().enumerate() {
        choices.push(new(key.placement(), Some(at), vec![]));
        let indexes =
            pinned.clone().unwrap_or_else(|| useful_indexes(space, table, at, statements));
        let fewest = if pinned.is_some() { indexes.len().max(1) } else { 1 };
        let prefixes = (fewest..=indexes.len()).map(|count| indexes[..count].to_vec());
        choices.extend(prefixes.map(|it| new(key.placement(), Some(at), it)));
    }
    choices
}

/// The columns whose global index would save more than it costs, best first.
fn useful_indexes(
    space: &Space<'_>,
    at: usize,
    key: usize,
    statements: &[&Statement<'_>],
) -> Vec<usize> {
    let profile = &space.profile;
    let saving = |column: usize| {
        let mut saving = -INDEX_UPKEEP;
        for Statement { shape, routings, share, .. } in statements {
            for (access, routings) in
                shape.accesses.iter().zip(routings).filter(|it| it.0.table == at)
            {
                if routings[key].fanout.is_none() && gives_column(shape, access, column) {
                    saving += share * (profile.scatter_cost() - INDEX_LOOKUP);
                }
                saving -= share * INDEX_WRITE * f64::from(writes_index(access, column));
            }
        }
        saving
    };
    let (table, usage) = (&profile.tables[at], &profile.usage[at].columns);
    let columns = (0..usage.len()).filter(|&it| usage[it].filters > 0.0 && is_selective(table, it));
    let mut savings: Vec<_> = columns.map(|it| (it, saving(it))).filter(|it| it.1 > 0.0).collect();
    savings.sort_by(|a, b| b.1.total_cmp(&a.1));
    savings.into_iter().map(|it| it.0).take(MAX_GLOBAL_INDEXES).collect()
}

/// Whether one value of the column finds so few rows that a global index can avoid a scatter.
fn is_selective(table: &Table, at: usize) -> bool {
    let column = &table.columns[at];
    match column.stats.as_ref().zip(table.rows) {
        _ if is_unique(table, at) => true,
        Some((stats, rows)) => stats.distinct * MAX_ROWS_PER_INDEX_VALUE >= rows as f64,
        // Indexed text that is neither a reference nor a category is taken for a name.
        None => {
            column.kind == Kind::Text
                && table.indexes.iter().any(|it| it.columns.last() == Some(&column.name))
                && !names::is_lookup(&column.name)
                && !names::is_identifier(&column.name)
        }
    }
}

/// Fails if a pin cannot be met. A pinned backfill also fixes the keys of the tables that it copies
/// from.
pub(super) fn enforce_pins(space: &Space<'_>, choices: &mut [Vec<Choice>]) -> Result<(), String> {
    for (table, pin) in space.pins.iter().enumerate() {
        let allowed = choices[table].iter().filter(|it| it.obeys_pins);
        let Some(best) = allowed.clone().min_by(|a, b| a.cost.total().total_cmp(&b.cost.total()))
        else {
            return Err(pins::unsatisfiable(pin, &space.profile.tables[table]));
        };
        let needs_backfill = allowed.clone().all(|it| it.placement == Placement::Backfill);
        let mut next = best.key.filter(|_| needs_backfill).map(|key| (table, key));
        while let Some((table, key)) = next {
            choices[table].iter_mut().for_each(|it| it.obeys_pins &= it.key == Some(key));
            if !choices[table].iter().any(|it| it.obeys_pins) {
                let name = &space.profile.tables[table].name;
                return Err(pins::error(
                    pin,
                    &format!("another pin needs a different key for `{name}`"),
                ));
            }
            next = space.keys[table][key].backfill.map(|it| (it.parent, it.parent_key));
        }
    }
    Ok(())
}
