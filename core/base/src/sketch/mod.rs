//! Streaming sketches for heavy hitters, frequency and cardinality.
//!
//! Keys are identified by a 64-bit hash. Among a million keys, the probability of a collision is
//! about one in forty million.

mod count_min;
mod hyperloglog;
mod space_saving;

pub use count_min::CountMin;
pub use hyperloglog::HyperLogLog;
pub use space_saving::{HeavyHitter, SpaceSaving};
