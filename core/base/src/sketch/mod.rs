//! Streaming sketches, which summarize a stream of keys approximately in a fixed amount of memory.
//!
//! [`SpaceSaving`] finds the most frequent keys, [`CountMin`] estimates the frequency of any key,
//! and [`HyperLogLog`] estimates the number of distinct keys.
//!
//! Keys are identified by a 64-bit hash. Among a million keys, the probability of a collision is
//! about one in forty million.

mod count_min;
mod counter_index;
mod hyperloglog;
mod space_saving;

pub use count_min::CountMin;
pub use hyperloglog::HyperLogLog;
pub use space_saving::{HeavyHitter, SpaceSaving};
