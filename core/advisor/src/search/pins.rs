//! Validates the options, and decides which choices the user's pins allow.
//!
//! A pin fixes any of a table's placement, key and global indexes, and leaves the rest to the
//! search. Mistakes such as an unknown table are reported here. Whether a pinned backfill is
//! possible shows only once the choices are listed, in `choices::enforce_pins`.

use crate::model::{Options, Pin, Placement, Table};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::{format, vec, vec::Vec};
use shardlab_base::text::nearest;

const MAX_SHARDS: usize = 256;
const MAX_GROWTH: f64 = 1e9;

/// Returns one pin for each table, which is empty if the table is free.
pub(super) fn validate(tables: &[Table], options: &Options) -> Result<Vec<Pin>, String> {
    if tables.is_empty() {
        return Err("the input has no tables; add a schema dump".into());
    }
    if !(2..=MAX_SHARDS).contains(&options.shards) {
        return Err(format!("expected 2 to {MAX_SHARDS} shards, found {}", options.shards));
    }
    if !(options.growth > 0.0 && options.growth <= MAX_GROWTH) {
        return Err("the growth must be above 0 and at most one billion".into());
    }
    let by_name: BTreeMap<&str, usize> = tables.iter().map(|it| &*it.name).zip(0..).collect();
    let mut pins = vec![Pin::default(); tables.len()];
    for pin in &options.pins {
        let Some(&at) = by_name.get(&*pin.table) else {
            let hint = suggestion(&pin.table, by_name.keys().copied());
            return Err(error(pin, &format!("the schema has no such table{hint}")));
        };
        if !pins[at].table.is_empty() {
            return Err(error(pin, "it is pinned twice"));
        }
        check(pin, &tables[at]).map_err(|it| error(pin, &it))?;
        pins[at] = pin.clone();
    }
    Ok(pins)
}

fn check(pin: &Pin, table: &Table) -> Result<(), String> {
    let key = pin.key.as_deref().unwrap_or_default();
    let indexes = pin.global_indexes.as_deref().unwrap_or_default();
    if pin.key.is_some() && key.is_empty() {
        return Err("a key needs at least one column".into());
    }
    if pin.placement.is_some_and(|it| !it.has_key()) && key.len() + indexes.len() > 0 {
        return Err("only a sharded table has a key or global indexes".into());
    }
    // A single key column may come from a backfill.
    for names in [if key.len() > 1 { key } else { &[] }, indexes] {
        for (at, name) in names.iter().enumerate() {
            table.column(name).ok_or_else(|| missing_column(table, name, ""))?;
            if names[..at].contains(name) {
                return Err(format!("column `{name}` is listed twice"));
            }
        }
    }
    Ok(())
}

/// Whether a pin allows a placement with this key. A pin to `Sharded` also admits a backfill.
pub(super) fn admits(pin: &Pin, placement: Placement, key: &[String]) -> bool {
    let is_backfill = placement == Placement::Backfill;
    pin.placement.is_none_or(|it| it == placement || (it == Placement::Sharded && is_backfill))
        && pin.key.as_ref().is_none_or(|it| it == key)
        && (placement.has_key() || pin.global_indexes.as_ref().is_none_or(Vec::is_empty))
}

/// Explains why no choice fits a pin.
pub(super) fn unsatisfiable(pin: &Pin, table: &Table) -> String {
    let reason = match pin.key.as_deref() {
        Some([name]) if table.column(name).is_none() => {
            missing_column(table, name, ", and a backfill needs a parent that is sharded by it")
        }
        Some(_) => "it already has the key and needs no backfill".into(),
        None => "found no key for that placement; name one".into(),
    };
    error(pin, &reason)
}

pub(super) fn error(pin: &Pin, reason: &str) -> String {
    format!("cannot pin `{}`: {reason}", pin.table)
}

fn missing_column(table: &Table, name: &str, detail: &str) -> String {
    let hint = suggestion(name, table.columns.iter().map(|it| &*it.name));
    format!("it has no column `{name}`{detail}{hint}")
}

fn suggestion<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> String {
    nearest(name, known).map(|it| format!("; did you mean `{it}`?")).unwrap_or_default()
}
