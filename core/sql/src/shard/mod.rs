//! Shard storage and row placement.
//!
//! The gateway and a shard communicate only through `ShardRequest` and `ShardResponse` values,
//! independent of any transport.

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

#[derive(Clone, Debug, PartialEq)]
pub enum Access {
    All,
    /// Scans ranges of the index at this position.
    Index(usize, Vec<Reach>),
    /// Probes an index with the keys produced by an earlier stage.
    Batch {
        index: usize,
        stage: usize,
        /// Positions of the leading index columns in the stage's rows.
        places: Vec<usize>,
    },
}

/// An equality prefix of an index, with optional bounds on the next column.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reach {
    /// Values of the leading columns.
    pub equal: Vec<Code>,
    /// Inclusive lower bound; empty if unbounded.
    pub low: Vec<Code>,
    /// Inclusive upper bound; empty if unbounded.
    pub high: Vec<Code>,
}
