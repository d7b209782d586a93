//! Generates rows that satisfy a schema's types, unique keys, CHECK constraints and foreign keys.
//!
//! The generator does not solve constraints. It proposes values, and the SQL engine accepts or
//! rejects them. The modules share these terms:
//!
//! - A *scratch cluster* is an in-process `Cluster` on which proposals are tried.
//! - The values of each type are *numbered* (`values`). Value 7 of a type is the same in every
//!   table, so keys differ if their numbers do, and a reference matches the key with its number.
//! - A *candidate* is a value that is likely to pass a CHECK constraint (`checks`).
//! - A foreign key leads from a *child* table or row to its *parent*.
//! - The *row number* is the variable `i` in `INSERT … SELECT … FROM generate_series(…) i`
//!   (`insert`).
//!
//! From these parts, the rows are built in two forms:
//!
//! - [`fill_script`] writes one `INSERT … SELECT` per table, whose values are expressions of the
//!   row number. A script is short enough for a scenario and its link, however many rows it adds.
//! - A [`Population`] holds the rows themselves. It can therefore include given rows, follow column
//!   statistics and be searched, which an expression of the row number cannot.
//!
//! Invariant: the same input gives the same rows.
#![no_std]

extern crate alloc;

mod checks;
mod insert;
pub mod population;
mod script;
mod values;

pub use insert::{InsertHead, with_conflict_fallback};
pub use population::Population;
pub use script::{Batch, FillScript, fill_script};
pub use values::{Cell, Values, to_cell};

#[cfg(test)]
mod tests;
