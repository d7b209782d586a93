//! UI views of ID generators.

use super::Process;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::NodeTable;
use shardlab_base::machine::Machine;
use shardlab_base::number::many;
use shardlab_runtime::lab::View;

/// Label-value pairs for the node inspector.
#[must_use]
pub fn rows(process: &Process, _: &NodeTable) -> Vec<(String, String)> {
    let line = |label: &str, value: String| (String::from(label), value);
    let (given, waiting, last) = process.given();
    let mut lines = alloc::vec![
        line("Makes", String::from(process.kind().name())),
        line("Has made", many(given, "id")),
        line("Put off", waiting.to_string()),
    ];
    if let Some(id) = last {
        lines.push(line("The last one", process.kind().text(id)));
    }
    lines
}

#[must_use]
pub fn on_disk(
    _: &<Process as Machine>::Config,
    given: &<Process as Machine>::Durable,
) -> Option<String> {
    Some(format!("{} given", many(*given, "id")))
}

/// A cluster of generators and the B-tree index that receives their IDs.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct IdsFact {
    pub name: String,
    pub kind: &'static str,
    pub party: u32,
    pub made: u64,
    pub collisions: u64,
    /// IDs smaller than an earlier one.
    pub out_of_order: u64,
    pub refused: u64,
    /// Requests that were deferred.
    pub waits: u64,
    /// Each node's name and its most recent ID.
    pub last: Vec<(String, String)>,
    pub page: u32,
    /// Fill factor in thousandths of at most `MAX_SAMPLED_LEAVES` evenly sampled leaves, in key
    /// order.
    pub leaves: Vec<u32>,
    pub leaf_count: u64,
    pub splits: u64,
    /// Leaves touched per thousand inserts, in millionths.
    pub touched: u64,
}

pub const LEAVES_MAX: usize = 400;

#[must_use]
pub fn makers(view: View<'_, Process>) -> Option<IdsFact> {
    let (site, ids) = (view.site, view.counts()?);
    let spec = view.spec.kind.get::<Process>()?;
    let last = site.nodes().filter_map(|node| {
        let maker = site.machine(node)?;
        let (_, _, id) = maker.given();
        Some((site.table().name(node), maker.kind().text(id?)))
    });
    let leaf_count = ids.leaves.leaves();
    let step = (leaf_count as usize).div_ceil(LEAVES_MAX).max(1);
    let fills = ids.leaves.fills().step_by(step);
    Some(IdsFact {
        name: view.spec.name.clone(),
        kind: spec.kind.name(),
        party: site.party() as u32,
        made: ids.made,
        collisions: ids.collisions,
        out_of_order: ids.out_of_order,
        refused: ids.refused,
        waits: ids.waits,
        last: last.collect(),
        page: spec.page,
        leaves: fills.map(|len| (len as u64 * 1_000 / u64::from(spec.page)) as u32).collect(),
        leaf_count,
        splits: ids.leaves.splits(),
        touched: ids.leaves.touched(),
    })
}
