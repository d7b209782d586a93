//! Generates rows that satisfy a schema's types, unique keys, CHECK constraints and foreign keys.
//!
//! The generator does not solve constraints. It proposes values, and a scratch cluster of the SQL
//! engine accepts or rejects them. Three modules do the work that every caller needs:
//!
//! - `values` *numbers* the values of each type. Value 7 of a type is the same in every table, so
//!   keys are unique and references match if their numbers do.
//! - `checks` proposes *candidates* for a column from the literals of a CHECK constraint.
//! - `insert` writes the INSERT statements.
//!
//! The rows come in two forms:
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
pub use script::{FillScript, fill_script};
pub use values::{Cell, Values, to_cell};

#[cfg(test)]
mod tests;
