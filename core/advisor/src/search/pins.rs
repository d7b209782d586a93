//! Validates the options, and decides which choices the user's pins allow.
//!
//! A pin fixes any of a table's placement, key and global indexes, and leaves the rest to the
//! search. Mistakes such as an unknown table are reported here. Whether a pinned backfill is
//! possible shows only once the choices are listed, in `choices::enforce_pins`.
//!
//! For example, `--pin orders=tenant_id` fixes only the key. The search still decides on the global
//! indexes, and backfills the key from a parent if `orders` has no such column.

use crate::model::{Options, Pin, Placement, Table};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::{format, vec, vec::Vec};
use shardlab_base::text::nearest;

/// Returns one pin for each table, in the order of `tables`. A table that the user has not pinned
/// gets the default pin, which fixes nothing.
pub(super) fn validate(tables: &[Table], options: &Options) -> Result<Vec<Pin>, String> {
    if tables.is_empty() {
        return Err("the input has no tables; add a schema dump".into());
    }
    let (shards, max_shards) = (options.shards, Options::MAX_SHARDS);
    if !(2..=max_shards).contains(&shards) {
        return Err(format!("expected 2 to {max_shards} shards, found {shards}"));
    }
    let by_name: BTreeMap<&str, usize> = tables.iter().map(|table| &*table.name).zip(0..).collect();
    let mut pins = vec![Pin::default(); tables.len()];
    let mut pinned_tables = BTreeSet::new();
    for pin in &options.pins {
        let Some(&position) = by_name.get(&*pin.table) else {
            let hint = suggestion(&pin.table, by_name.keys().copied());
            return Err(error(pin, &format!("the schema has no such table{hint}")));
        };
        if !pinned_tables.insert(position) {
            return Err(error(pin, "it is pinned twice"));
        }
        check(pin, &tables[position]).map_err(|reason| error(pin, &reason))?;
        // The user may have switched targets since making the pin. The summary mentions this.
        if !options.target.can_follow(pin) {
            continue;
        }
        pins[position] = pin.clone();
        // The shard key already routes a lookup, so a global index on it would only cost writes.
        if let Some([key]) = pin.key.as_deref()
            && let Some(indexes) = &mut pins[position].global_indexes
        {
            indexes.retain(|column| column != key);
        }
    }
    Ok(pins)
}

/// Fails with a reason if a pin contradicts itself or its table.
fn check(pin: &Pin, table: &Table) -> Result<(), String> {
    let key = pin.key.as_deref().unwrap_or_default();
    let indexes = pin.global_indexes.as_deref().unwrap_or_default();
    if pin.key.is_some() && key.is_empty() {
        return Err("a key needs at least one column".into());
    }
    let forbids_key = pin.placement.is_some_and(|placement| !placement.has_key());
    if forbids_key && !(key.is_empty() && indexes.is_empty()) {
        return Err("only a sharded table has a key or global indexes".into());
    }
    // A single key column need not exist, because it may come from a backfill.
    if key.len() > 1 {
        check_columns(table, key)?;
    }
    check_columns(table, indexes)
}

fn check_columns(table: &Table, names: &[String]) -> Result<(), String> {
    for (position, name) in names.iter().enumerate() {
        if table.column(name).is_none() {
            return Err(missing_column(table, name, /* detail */ ""));
        }
        if names[..position].contains(name) {
            return Err(format!("column `{name}` is listed twice"));
        }
    }
    Ok(())
}

/// Whether a pin allows a placement with this key. A pin to `Sharded` also admits a backfill.
pub(super) fn admits(pin: &Pin, placement: Placement, key: &[String]) -> bool {
    let placement_fits = match pin.placement {
        None => true,
        Some(Placement::Sharded) => placement.has_key(),
        Some(pinned) => pinned == placement,
    };
    let key_fits = pin.key.as_ref().is_none_or(|pinned| pinned == key);
    // Only a sharded table can have global indexes.
    let needs_key = pin.global_indexes.as_ref().is_some_and(|columns| !columns.is_empty());
    placement_fits && key_fits && (placement.has_key() || !needs_key)
}

/// Explains why no choice fits a pin.
pub(super) fn unsatisfiable(pin: &Pin, table: &Table) -> String {
    let reason = match pin.key.as_deref() {
        Some([name]) if table.column(name).is_none() => {
            missing_column(table, name, ", and a backfill needs a parent that is sharded by it")
        }
        // A key of the table's own columns is always a choice, so the placement must be the cause.
        Some(_) => "it already has the key and needs no backfill".into(),
        None => "found no key for that placement; name one".into(),
    };
    error(pin, &reason)
}

/// The message for a pin that cannot be met.
pub(super) fn error(pin: &Pin, reason: &str) -> String {
    format!("cannot pin `{}`: {reason}", pin.table)
}

fn missing_column(table: &Table, name: &str, detail: &str) -> String {
    let hint = suggestion(name, table.columns.iter().map(|column| &*column.name));
    format!("it has no column `{name}`{detail}{hint}")
}

/// A hint at the known name that is closest to a misspelled one; empty if none is close.
fn suggestion<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> String {
    nearest(name, known).map_or_default(|similar| format!("; did you mean `{similar}`?"))
}
