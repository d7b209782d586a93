//! Keeps a change of workload from saturating a cluster of small machines.
//!
//! Such a cluster is sized for requests that read one row. A bank transfer or a TPC-C order runs
//! several statements, and a scan visits every shard, so the same rate would overload it at once.
//! The user would then see the overload and learn nothing about the workload.
//!
//! For example, choosing TPC-C at 200 requests a second also lowers the load to 10, and a note says
//! why. Choosing a light workload afterwards restores the declared rate.

use super::sliders::{millionths, small_cluster};
use super::workload::rate_in_force;
use crate::Kind;
use crate::field::Field;
use crate::live::Past;
use crate::statement::{Statement, statements};

const HEAVY_RATE: &str = "10/s";
/// Scans and audits cost one request per shard, so a cluster with more shards gets a lower rate.
const MANY_SHARDS: u32 = 8;
const HEAVY_RATE_WITH_MANY_SHARDS: &str = "2/s";

/// Explains why the menu's choice `workload` is heavy. `None` if it is light, or if the machines are
/// not small.
pub(super) fn note(all: &[Statement<'_>], workload: &str) -> Option<&'static str> {
    small_cluster(all)?;
    match workload {
        "bank" => Some("Transfers cost more and need a lower load."),
        "tpcc" => Some("Orders cost more and need a lower load."),
        "ycsb-e" => Some("Scans cost more and need a lower load."),
        _ => None,
    }
}

/// The rate at which the workload `new` takes over from `old`, unless it keeps the rate in force.
pub(super) fn adjusted_rate(past: &Past, text: &str, old: &str, new: &str) -> Option<String> {
    let all = statements(text);
    let shards = Field::Count(&["shard"]).read(small_cluster(&all)?);
    let has_many_shards = shards.and_then(|count| count.parse::<u32>().ok()) > Some(MANY_SHARDS);
    let heavy_rate = if has_many_shards { HEAVY_RATE_WITH_MANY_SHARDS } else { HEAVY_RATE };
    let in_force = rate_in_force(past, &all);
    if note(&all, new).is_some() {
        let is_low_enough =
            in_force.is_some_and(|rate| millionths(&rate) <= millionths(heavy_rate));
        return (!is_low_enough).then(|| heavy_rate.to_owned());
    }
    // A rate that the user has chosen in the meantime stays.
    let was_lowered = note(&all, old).is_some() && in_force.as_deref() == Some(heavy_rate);
    let declared = all.iter().find(|start| Kind::of(start) == Some(Kind::Workload))?;
    Field::Rate.read(declared).filter(|_| was_lowered)
}
