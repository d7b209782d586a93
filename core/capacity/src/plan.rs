//! Chooses the simplest design that meets the demand.
//!
//! Sharding is costly to operate, so it is the last resort. The planner first tries an index, a
//! larger machine, read replicas and a cache, in that order, each in every combination with the
//! earlier ones. It keeps the best design for each remedy, and the first of those that fits wins,
//! even if a later one costs less.
//!
//! For example, suppose that reads overload even the largest machine. If a machine of twice the
//! size with three replicas serving reads fits, that is the plan, and the cache and shards are only
//! listed as alternatives. The crate's root defines *design* and *fits*.

use crate::model::{ceil, one_plus};
use crate::{Demand, Design, Inputs, Sizing};
use alloc::vec;
use alloc::vec::Vec;
use serde::{Serialize, Serializer};

const MAX_SHARDS: u64 = 100_000;
/// Keeps a rounding error from choosing a shard count that just exceeds the utilization limit.
const ROUNDING_MARGIN: f64 = 1e-9;

/// A way to gain capacity, in order of operational complexity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Remedy {
    /// One database on the given machine.
    None,
    Index,
    LargerMachine,
    ReadReplicas,
    Cache,
    Shards,
    /// The shard count that the user entered.
    Manual,
}

/// The best design that uses a remedy, possibly together with simpler ones.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Alternative {
    pub remedy: Remedy,
    pub sizing: Sizing,
}

/// The CLI's JSON output lists an alternative as a pair.
impl Serialize for Alternative {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.remedy, self.sizing).serialize(serializer)
    }
}

/// The recommended design for some inputs, with the alternatives that were considered.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Plan {
    pub inputs: Inputs,
    pub first_month: Demand,
    pub last_month: Demand,
    /// One entry for each applicable remedy, the simplest first.
    pub alternatives: Vec<Alternative>,
    /// The remedy of the chosen alternative.
    pub remedy: Remedy,
    /// The chosen design under the demand of the last month.
    pub sizing: Sizing,
}

impl Plan {
    #[must_use]
    pub fn new(inputs: Inputs) -> Self {
        let last_month = Demand::in_month(inputs.months, &inputs);
        let base = Design {
            shards: 1,
            replicas: inputs.replicas,
            machine_size: 1,
            adds_index: false,
            follower_reads: false,
            has_cache: false,
        };
        let mut alternatives = unsharded(base, &inputs, &last_month);
        let last_resort = sharded(base, &inputs, &last_month);
        // A shard count that the user entered overrides the search.
        let simplest_fit = match inputs.manual_shards() {
            None => {
                alternatives.iter().find(|alternative| alternative.sizing.fits(&inputs)).copied()
            }
            Some(_) => None,
        };
        let Alternative { remedy, sizing } = simplest_fit.unwrap_or(last_resort);
        alternatives.push(last_resort);
        let first_month = Demand::in_month(1, &inputs);
        Self { inputs, first_month, last_month, alternatives, remedy, sizing }
    }

    /// Whether every resource stays within the utilization limit.
    #[must_use]
    pub fn fits(&self) -> bool {
        self.sizing.fits(&self.inputs)
    }
}

/// The alternatives that keep all data on one shard, the simplest first.
fn unsharded(base: Design, inputs: &Inputs, demand: &Demand) -> Vec<Alternative> {
    // Every combination of the remedies tried so far.
    let mut designs = vec![base];
    let mut alternatives =
        vec![Alternative { remedy: Remedy::None, sizing: base.size(inputs, demand) }];
    for remedy in [Remedy::Index, Remedy::LargerMachine, Remedy::ReadReplicas, Remedy::Cache] {
        let added: Vec<Design> =
            designs.iter().flat_map(|design| apply(remedy, *design, inputs)).collect();
        let sizings = added.iter().map(|design| design.size(inputs, demand));
        if let Some(sizing) = sizings.reduce(|best, other| better(best, other, inputs)) {
            alternatives.push(Alternative { remedy, sizing });
        }
        designs.extend(added);
    }
    alternatives
}

/// The ways to add a remedy to an unsharded design; empty if the inputs rule it out.
fn apply(remedy: Remedy, design: Design, inputs: &Inputs) -> Vec<Design> {
    match remedy {
        Remedy::Index if inputs.scanned_rows > 0.0 => vec![Design { adds_index: true, ..design }],
        Remedy::LargerMachine => {
            (2..=inputs.max_size).map(|machine_size| Design { machine_size, ..design }).collect()
        }
        // Serving reads needs a follower, and must not lower the replication that the user chose.
        Remedy::ReadReplicas => (inputs.replicas.max(2)..=inputs.read_replicas)
            .map(|replicas| Design { replicas, follower_reads: true, ..design })
            .collect(),
        Remedy::Cache if inputs.hit_percent > 0.0 => vec![Design { has_cache: true, ..design }],
        // There is no scan for an index to replace, or the cache would never be hit.
        Remedy::Index | Remedy::Cache => Vec::new(),
        // These add nothing to an unsharded design.
        Remedy::None | Remedy::Shards | Remedy::Manual => Vec::new(),
    }
}

/// The better of the sharded designs with and without an added index.
fn sharded(base: Design, inputs: &Inputs, demand: &Demand) -> Alternative {
    let manual_shards = inputs.manual_shards();
    let shard = |design: Design| {
        let shards = manual_shards.unwrap_or_else(|| shards_needed(design, inputs, demand));
        Design { shards, ..design }.size(inputs, demand)
    };
    let plain = shard(Design { adds_index: false, ..base });
    let indexed = shard(Design { adds_index: true, ..base });
    let remedy = if manual_shards.is_some() { Remedy::Manual } else { Remedy::Shards };
    Alternative { remedy, sizing: better(plain, indexed, inputs) }
}

/// The fewest shards, but at least two, over which the load of an unsharded design must be spread
/// for the busiest of them to fit.
fn shards_needed(design: Design, inputs: &Inputs, demand: &Demand) -> u32 {
    // If one machine would be 300 % busy and the skew is 10 %, the busiest of n shards is 330 % / n
    // busy. A limit of 70 % then requires five.
    let load = design.size(inputs, demand).utilization() * one_plus(inputs.skew_percent);
    ceil(load / inputs.target() + ROUNDING_MARGIN).clamp(2, MAX_SHARDS) as u32
}

/// The cheaper design that fits or, if neither does, the less overloaded one. Ties go to `first`.
fn better(first: Sizing, second: Sizing, inputs: &Inputs) -> Sizing {
    // All designs that fit count as equally loaded, so that their cost decides.
    let rank = |sizing: &Sizing| (sizing.utilization().max(inputs.target()), sizing.monthly_cost);
    if rank(&second) < rank(&first) { second } else { first }
}
