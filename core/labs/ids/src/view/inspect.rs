//! The data that the page shows for ID generators: the inspector's fields for one node, and a view
//! of a whole cluster with the index that receives its IDs.

use crate::Process;
use crate::check::metrics::{IdOrder, IssuedId, Refusal};
use crate::system::generator::StallReason;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::NodeTable;
use shardlab_base::machine::Machine;
use shardlab_base::number::pluralize;
use shardlab_ids::IdScheme;
use shardlab_runtime::lab::{Field, LabView};

/// Label-value pairs for the node inspector.
#[must_use]
pub fn state_fields(process: &Process, _: &NodeTable) -> Vec<Field> {
    let mut fields = alloc::vec![
        Field::new("Scheme", String::from(process.scheme().name())),
        Field::new("Issued", pluralize(process.issued(), "id")),
        Field::new("Deferred requests", process.deferred().to_string()),
    ];
    if let Some(id) = process.last_id() {
        fields.push(Field::new("Last ID", process.scheme().format(id)));
    }
    fields
}

#[must_use]
pub fn describe_disk(
    _: &<Process as Machine>::Config,
    issued: &<Process as Machine>::Durable,
) -> Option<String> {
    Some(format!("{} issued", pluralize(*issued, "id")))
}

/// A cluster of generators and the B-tree index that receives their IDs.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct GeneratorsView {
    pub name: String,
    pub scheme: &'static str,
    pub cluster_index: u32,
    pub generated: u64,
    pub collisions: u64,
    /// IDs smaller than an earlier one.
    pub out_of_order: u64,
    /// Requests for which the generator refused to issue an ID.
    pub rejected: u64,
    /// Requests that had to wait for the clock to advance.
    pub deferred: u64,
    /// One entry for each node that is up.
    pub nodes: Vec<GeneratorView>,
    /// The latest IDs, in the order in which they were handed out.
    pub recent: Vec<IdView>,
    /// The latest refusals, oldest first.
    pub recent_refusals: Vec<Refusal>,
    /// IDs per leaf page.
    pub page_capacity: u32,
    /// At most `MAX_SAMPLED_LEAVES` leaves, sampled evenly and in key order.
    pub leaves: Vec<LeafView>,
    pub leaf_count: u64,
    /// Whether the leaves are only those of the latest of several partitions.
    pub is_partitioned: bool,
    /// Number of leaf page splits.
    pub splits: u64,
    /// Insert locality: the mean number of distinct leaves per 1,000 inserts, times 1,000,000.
    pub leaves_per_window_millionths: u64,
}

/// The state of one running generator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GeneratorView {
    pub name: String,
    pub issued: u64,
    /// The requests that are now waiting for the clock.
    pub deferred: u32,
    pub stall: Option<StallReason>,
}

/// An ID that has been handed out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct IdView {
    /// The ID in its scheme's text form.
    pub text: String,
    /// The ID in big-endian order, because JSON has no numbers of 128 bits.
    pub bytes: [u8; 16],
    /// The number of the node that issued the ID, counted from 1.
    pub worker_id: u32,
    pub order: IdOrder,
}

impl IdView {
    fn new(issued: &IssuedId, scheme: IdScheme) -> Self {
        let IssuedId { id, worker_id, order } = *issued;
        Self { text: scheme.format(id), bytes: id.to_be_bytes(), worker_id, order }
    }
}

/// One leaf page of the index.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct LeafView {
    pub fill_per_mille: u32,
    /// Whether the page is one half of a page that an ID out of order split.
    pub was_halved: bool,
}

/// The most leaves that a view lists, since the page draws each of them.
pub const MAX_SAMPLED_LEAVES: usize = 400;

/// Describes one cluster; `None` if it belongs to another lab.
#[must_use]
pub fn generators(view: LabView<'_, Process>) -> Option<GeneratorsView> {
    let (cluster, metrics) = (view.cluster, view.lab_metrics()?);
    let spec = view.spec.lab_spec.get::<Process>()?;
    let nodes = cluster.nodes().filter_map(|node| {
        let generator = cluster.machine(node)?;
        Some(GeneratorView {
            name: cluster.node_table().name(node),
            issued: generator.issued(),
            deferred: generator.deferred(),
            stall: generator.stall(),
        })
    });
    let leaf_count = metrics.leaves.leaf_count();
    let step = (leaf_count as usize).div_ceil(MAX_SAMPLED_LEAVES).max(1);
    let sampled = metrics.leaves.leaf_sizes().zip(metrics.leaves.halved_leaves()).step_by(step);
    let leaves = sampled.map(|(size, was_halved)| LeafView {
        fill_per_mille: (size as u64 * 1_000 / u64::from(spec.page_capacity)) as u32,
        was_halved,
    });
    Some(GeneratorsView {
        name: view.spec.name.clone(),
        scheme: spec.scheme.name(),
        cluster_index: cluster.cluster_index() as u32,
        generated: metrics.generated,
        collisions: metrics.collisions,
        out_of_order: metrics.out_of_order,
        rejected: metrics.rejected,
        deferred: metrics.deferred,
        nodes: nodes.collect(),
        recent: metrics.recent.iter().map(|issued| IdView::new(issued, spec.scheme)).collect(),
        recent_refusals: metrics.recent_refusals.iter().copied().collect(),
        page_capacity: spec.page_capacity,
        leaves: leaves.collect(),
        leaf_count,
        is_partitioned: !metrics.archive.is_empty(),
        splits: metrics.leaves.splits(),
        leaves_per_window_millionths: metrics.leaves.leaves_per_window_millionths(),
    })
}
