//! Draws a HyperLogLog sketch as a strip of registers, with a mark on each that is in use.
//!
//! The sketch estimates a number of distinct values. Each value's hash picks a register, so equal
//! values mark the same place on every shard's strip. A register also keeps a rank, which is not
//! drawn, because it hardly affects the estimate while most registers are empty.
//!
//! A nearly empty sketch travels as three bytes per register in use: a big-endian index and a rank
//! (`executor/sketch.rs` in the query crate). For example, `\x043102` has rank 2 in register 1073.

use std::collections::BTreeSet;

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::{CloseupView, ColumnLabel, Grid, ShardCard};

use super::grid::hue;

const REGISTER_COUNT: u16 = 4_096;
const ENTRY_HEX_DIGITS: usize = 6;

/// The indexes of a sketch's registers that are in use.
pub(super) type Registers = BTreeSet<u16>;

/// `None` unless the cell holds a whole sketch. The model abbreviates longer ones.
pub(super) fn in_cell(column: &ColumnLabel, cell: &str) -> Option<Registers> {
    if column.name == "sketch" && column.table.is_none() { decode(cell) } else { None }
}

/// The sketch of a reply that consists of nothing else.
pub(super) fn in_reply(reply: &Grid) -> Option<Registers> {
    let ([column], [row]) = (&reply.columns[..], &reply.rows[..]) else { return None };
    in_cell(column, row.cells.first()?)
}

pub(super) fn strip(model: &CloseupView, registers: &Registers) -> AnyView {
    let mark = |index: &u16| {
        let position = format!("{:.3}", f64::from(*index) / f64::from(REGISTER_COUNT));
        let owner = owner(model, *index);
        let color = hue(owner.and_then(|name| model.name_colors.get(name).copied()));
        view! { <i style=("--position", position) style=("--hue", color) data-value=owner.cloned()></i> }
    };
    let marks: Vec<_> = registers.iter().map(mark).collect();
    let label = format!("Slots in use: {}", marks.len());
    view! { <span class="rows-sketch" role="img" aria-label=label>{marks}</span> }.into_any()
}

/// The value that has marked a register. A sketch does not record it, so this is the only colored
/// text that is stored on exactly those shards whose sketches use the register, if there is one.
fn owner(model: &CloseupView, register: u16) -> Option<&String> {
    let is_marked_by = |shard: &ShardCard| {
        let in_flight = shard.traffic.flights.iter().flat_map(|flight| &flight.payload);
        let registers = in_flight.chain(&shard.traffic.replies).find_map(in_reply)?;
        Some(registers.contains(&register))
    };
    let stores = |shard: &ShardCard, value: &String| {
        let mut rows = shard.tables.iter().flatten().flat_map(|table| &table.rows);
        rows.any(|row| row.cells.contains(value))
    };
    let mut candidates = model.name_colors.keys().filter(|value| {
        model.shards.iter().all(|shard| is_marked_by(shard) == Some(stores(shard, value)))
    });
    let first = candidates.next()?;
    candidates.next().is_none().then_some(first)
}

fn decode(cell: &str) -> Option<Registers> {
    let digits = cell.strip_prefix("\\x")?;
    let register = |start: usize| {
        let entry = digits.get(start..start + ENTRY_HEX_DIGITS)?;
        let [_, high, low, _rank] = u32::from_str_radix(entry, 16).ok()?.to_be_bytes();
        let index = u16::from_be_bytes([high, low]);
        (index < REGISTER_COUNT).then_some(index)
    };
    (0..digits.len()).step_by(ENTRY_HEX_DIGITS).map(register).collect()
}

#[cfg(test)]
mod tests {
    use super::{Registers, decode};
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn only_a_whole_sketch_is_decoded() {
        assert_eq!(decode("\\x043102"), Some(Registers::from([1073])));
        assert_eq!(decode("\\x043102…"), None);
    }
}
