//! Node-local storage: copy-on-write collections, disk engines and MVCC.
//!
//! The crate has two independent parts. The replicated stores of the labs keep their data in the
//! in-memory collections [`CowMap`] and [`CowTree`], often as [`Item`]s. These are *copy-on-write*:
//! a clone shares all data with the original, and a later write copies only the part that it
//! changes. That keeps the simulator's checkpoints cheap. The storage lab studies the engines in
//! [`disk`] and the [`mvcc`] layer above them; `disk` defines their terms.
//!
//! **Invariant:** a store is a plain value without I/O or clocks, and clones share unmodified data.
//!
//! # Example
//!
//! A clone is a snapshot:
//!
//! ```
//! use shardlab_storage::{CowTree, OrderedStore};
//!
//! let mut tree = CowTree::<u32, &str>::default();
//! tree.put((1, "old"));
//! let snapshot = tree.clone();
//! tree.put((1, "new"));
//! assert_eq!(snapshot.get(&1), Some(&(1, "old")));
//! assert_eq!(tree.get(&1), Some(&(1, "new")));
//! ```
#![no_std]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod batch;
pub mod disk;
pub mod engine;
pub mod item;
pub mod map;
pub mod mvcc;
mod text_index;
pub mod tree;

pub use batch::Batch;
pub use engine::OrderedStore;
pub use item::{Item, Key, Value, Version};
pub use map::{CowMap, Keyed};
pub use tree::CowTree;
