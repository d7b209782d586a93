//! SQL over tables that are spread over shards.
//!
//! ```text
//! text ─parse─▶ statement ─bind─▶ plan ─rule─▶ plan ─spread─▶ stages ─▶ Request ─▶ shard
//!                                                               ▲                    │
//!                                             rows ◀─step───────┴────── Answer ◀─────┘
//! ```
//!
//! `parse` reads a text, safe on deep and long ones. `bind` finds out what names mean. A `plan` says what is asked for, and
//! the rules in `rule` make it better. `spread` decides what shards do, what travels, and what the gateway does in the end.
//! A `step` does one thing with rows, on whatever node. `shard` keeps rows, and `gateway` leads a statement from one round
//! of messages to the next. `adopt` makes statements of ours out of another database's schema.
//!
//! **Invariant:** the answer does not depend on how many shards there are, nor on how tables are spread over them (but for
//! an index that was told to lag). No
//! statement brings a node down: what is too much is refused with the limit that it broke (`limit`).
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod adopt;
pub mod bind;
pub mod catalog;
pub mod csv;
pub mod dialect;
pub mod gateway;
pub mod limit;
pub mod measure;
pub mod operator;
pub mod parse;
pub mod partial;
pub mod plan;
pub mod problem;
pub mod rule;
pub mod shard;
pub mod spread;
pub mod statistics;
pub mod step;
pub mod value;

#[cfg(test)]
mod tests;

pub use dialect::Dialect;
pub use gateway::{Cluster, Progress, Reply, Settings, Spread};
pub use problem::{Outcome, Problem};
pub use value::Value;
