//! Ranks designs on a cost model.
//!
//! Metrics count the shards that a call touches, including those of global indexes. A read of
//! reference tables alone is a single-shard call and adds no shard to its transaction. A write to
//! one touches every shard but is not a scatter. The largest tenant is the key value with the
//! largest share of all rows of sharded tables, or of all calls.

mod ranking;

use crate::access::Analysis;
use crate::model::*;
use alloc::string::String;
pub use ranking::{Evaluation, Plan, Ranking, Route};

pub fn rank(_input: &Input, _analysis: &Analysis, _options: &Options) -> Result<Ranking, String> {
    todo!()
}

/// Lets the measurements correct the order, once all finalists have one.
pub fn rerank(_ranking: &mut Ranking) {}
