//! The status of the deployed parts, such as caches, as their observers report it. A limit on the
//! storage nodes' memory is listed like a part.

use crate::Process;
use crate::parts::StatusLine;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::{Serialize, Serializer};
use shardlab_base::number::Number;
use shardlab_runtime::lab::LabView;

/// One part's card on the page.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PartView {
    /// The kind of part.
    pub title: &'static str,
    pub name: String,
    /// Labels and their current values, such as a hit rate.
    #[serde(serialize_with = "serialize_as_pairs")]
    pub status: Vec<StatusLine>,
}

/// Serializes each line as an array of its label and its value.
fn serialize_as_pairs<S: Serializer>(
    lines: &[StatusLine],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(lines.iter().map(|line| (line.label, &line.value)))
}

/// `memory` is the cluster's memory per storage node in bytes, if that is limited.
pub(super) fn part_views(view: LabView<'_, Process>, memory: Option<u64>) -> Vec<PartView> {
    let parts = view.lab_metrics().into_iter().flat_map(|metrics| metrics.parts.iter());
    parts
        .filter(|part| part.is_in_force)
        .map(|part| PartView {
            title: part.deployment.kind().title,
            name: part.deployment.name.to_string(),
            status: part.observer.status(view.cluster.now()),
        })
        .chain(memory.and_then(|bytes| memory_view(view, bytes)))
        .collect()
}

fn memory_view(view: LabView<'_, Process>, bytes: u64) -> Option<PartView> {
    let load = &view.lab_metrics()?.shard_load;
    let hit_rate = load.get("memory-hit-rate").map_or_else(|| "–".into(), |rate| rate.format());
    let misses = Number::count(load.memory_misses()).format();
    Some(PartView {
        title: "Memory per machine",
        name: Number::bytes(bytes).format(),
        status: Vec::from([
            StatusLine { label: "Hit rate", value: hit_rate },
            StatusLine { label: "Disk reads", value: misses },
        ]),
    })
}
