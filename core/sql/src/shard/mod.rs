//! A shard: its part of each table, and what a gateway may ask of it.
//!
//! A gateway and a shard know each other by [`Request`] and [`Answer`] alone, which are plain values: who carries them
//! is nobody's business here.

mod chunk;
mod open;
mod product;
mod sharding;
mod sight;
mod store;
mod wire;

pub use chunk::Chunk;
pub use open::{LOST, Open};
pub use product::Product;
pub use sharding::{Rule, Sharding, Sub};
pub use sight::{Rows, Sight};
pub use store::{Part, Store};
pub use wire::{Answer, Newest, Request, Scene, Snapshot, Tide};

use super::step::Code;
use alloc::vec::Vec;

/// How a table is read.
#[derive(Clone, Debug, PartialEq)]
pub enum Access {
    /// Row by row.
    All,
    /// By an index: which one, and which parts of it.
    Index(usize, Vec<Reach>),
    /// By an index, for a batch of keys that an earlier stage gave.
    Batch {
        /// Which index.
        index: usize,
        /// Which stage.
        stage: usize,
        /// Where the first columns of the index stand in its rows.
        places: Vec<usize>,
    },
}

/// A part of an index: some columns are equal to values, and the next one lies between two.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reach {
    /// What the first columns are equal to.
    pub equal: Vec<Code>,
    /// The least value of the next column, if there is one.
    pub low: Vec<Code>,
    /// The greatest value of the next column, if there is one.
    pub high: Vec<Code>,
}
