//! Engines whose data lies on a disk: a B-tree of pages, and a log-structured merge tree (LSM).
//!
//! ```text
//!            ask ─▶ ┌────────┐ ─▶ answers
//! blocks: fetched ─▶ │ engine │ ─▶ reads     ─▶ the owner reads blocks, and hands them over
//!   safe: landed  ─▶ └────────┘ ─▶ changes   ─▶ the owner writes them, and says when they are safe
//! ```
//!
//! An engine does nothing by itself: it has no disk, no clock and no thread. What goes on in the background goes on
//! whenever something that was ordered is done. So the owner decides how long things take, and a test can let the power go
//! between any two writes.
//!
//! A value is known by the number of the write that made it, and takes so many bytes: that is all that an engine needs to
//! know of it.
//!
//! **Invariant:** what was acknowledged is there when the disk is opened again, whatever became of writes that were under
//! way: each of them may be there, gone or torn, later ones without earlier ones.

pub mod btree;
pub mod cache;
pub mod engine;
pub mod entry;
pub mod files;
pub mod log;
pub mod lsm;
#[cfg(test)]
pub(super) mod tests;
pub mod wait;

pub use btree::Btree;
pub use engine::{Answer, Cost, Engine, Mistakes, Op, Out, Setting, Work};
pub use entry::{Entry, Key};
pub use files::{Block, Change, Files, Place, Read};
pub use lsm::Lsm;
