//! The result of the search.
//!
//! These types carry the finalists to the later stages, together with the reasons for their order:
//! the parts of each design's cost, and how each statement is routed under it. The crate's
//! documentation defines finalists, pins, templates and the baseline.

use crate::model::{Candidate, KeyCandidate};
use alloc::vec::Vec;

/// The designs that the search recommends, and the keys that it considered.
#[derive(Clone, Debug, Default)]
pub struct Ranking {
    /// The finalists, best first. The first obeys the pins.
    pub candidates: Vec<Candidate>,
    /// One for each candidate, in the same order.
    pub evaluations: Vec<Evaluation>,
    /// The possible keys of each table, in the order of the tables.
    pub keys: Vec<KeyCandidate>,
}

/// The cost model's view of one design.
#[derive(Clone, Debug, Default)]
pub struct Evaluation {
    /// The plan of each template; `None` for one that was not understood.
    pub plans: Vec<Option<Plan>>,
    /// The parts of `Candidate::cost`, in the same order for every design.
    pub costs: Vec<CostPart>,
    /// Whether the design satisfies all pins. Only the baseline may violate them.
    pub obeys_pins: bool,
}

/// One summand of a design's cost.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CostPart {
    /// The phrase by which the report refers to the part, such as `migration effort`.
    pub name: &'static str,
    pub cost: f64,
}

/// The way in which a statement runs under a design. The statement is taken as it is written,
/// except that an INSERT supplies a backfilled key.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    pub route: Route,
    /// The cost of one call, where 1 is a call to one shard. `Candidate::cost` includes it,
    /// multiplied by the template's share of the understood calls.
    pub cost: f64,
    /// The positions of the tables that the statement must look for on every shard.
    pub unrouted_tables: Vec<usize>,
    /// Whether the statement combines tables whose rows are on different shards.
    pub has_distributed_join: bool,
}

/// How a statement reaches its shards. If several variants apply, the last one is reported.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Route {
    #[default]
    SingleShard,
    /// Gives several key values, or also writes a global index.
    MultiShard,
    /// Finds the shard through a global index.
    GlobalIndex,
    /// Writes every copy of a reference table.
    ReferenceWrite,
    /// Goes to every shard for lack of a key.
    Scatter,
}
