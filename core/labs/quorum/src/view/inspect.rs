//! Builds the view models that the page shows for a quorum cluster: the state of a node, the copies
//! of a key, the pending hints and the differences between Merkle trees.
//!
//! A node that is up is shown with the contents of its memory, and one that is down with those of
//! its disk. The [crate documentation](crate) defines the terms.

use super::display::{format_record, format_values, node_names};
use crate::system::node::{MERKLE_DEPTH, NodeConfig};
use crate::system::record::{Record, digest};
use crate::system::replication::{Hint, MerkleTree, VersionVector};
use crate::{Config, Durable, Process};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::pluralize;
use shardlab_base::{NodeId, NodeTable};
use shardlab_runtime::lab::{ClusterView, Field};
use shardlab_storage::{CowMap, Key};

/// Label-value pairs for the node inspector.
#[must_use]
pub fn state_rows(process: &Process, nodes: &NodeTable) -> Vec<Field> {
    match process {
        Process::Node(node) => {
            let suspects = node_names(node.suspects(), nodes);
            let suspects = if suspects.is_empty() { String::from("none") } else { suspects };
            let mut rows = Vec::from([
                Field::new("Stored", pluralize(node.records().len(), "record")),
                Field::new("Suspected down", suspects),
            ]);
            for hint in node.hints().iter().take(MAX_LISTED_HINTS) {
                rows.push(Field::new(
                    format!("Hint for {}", nodes.name(hint.target)),
                    format_record(&hint.payload),
                ));
            }
            rows
        }
        Process::Client(client) => Vec::from([Field::new(
            "Pending operations",
            format!("{}", client.pending_batch_count()),
        )]),
    }
}

/// Summarizes the disk of a node that is down.
#[must_use]
pub fn disk_summary(_: &Config, disk: &Durable) -> Option<String> {
    Some(format!(
        "{}, {}",
        pluralize(disk.records.len(), "record"),
        pluralize(disk.hints.len(), "hint")
    ))
}

/// The background work of a running node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct NodeBacklog {
    /// The writes that the node keeps for replicas that were down.
    pub hints: usize,
    /// The node has lost its disk, and is fetching its keys from the other replicas.
    pub is_rebuilding: bool,
}

#[must_use]
pub fn backlog(cluster: ClusterView<'_, Process>, node: NodeId) -> NodeBacklog {
    let Some(Process::Node(node)) = cluster.machine(node) else { return NodeBacklog::default() };
    NodeBacklog { hints: node.hints().len(), is_rebuilding: node.is_rebuilding() }
}

/// One node's state for one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct KeyReplicaView {
    pub node: NodeId,
    pub name: String,
    /// One-based rank in the preference list; `None` if the node is not a replica.
    pub preference_rank: Option<u32>,
    pub is_up: bool,
    /// Sibling values; empty if the node has no record.
    pub values: Vec<String>,
    /// Whether the node's causal context covers every stored or hinted write of the key.
    pub is_up_to_date: bool,
    /// The hints of this key that the node holds.
    pub hints: Vec<KeyHintView>,
}

/// One hinted write of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct KeyHintView {
    /// The name of the intended replica.
    pub target: String,
    pub value: String,
}

/// The copies of one key across a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct KeyReplicasView {
    pub key: String,
    /// Position on the 64-bit hash ring.
    pub position: u64,
    /// Replicas in preference order, then other nodes with a record or hint.
    pub copies: Vec<KeyReplicaView>,
    /// One-line summary of replica agreement.
    pub summary: String,
}

/// Number of hints that `holder` stores for the replica `target`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HintView {
    pub holder: NodeId,
    pub target: NodeId,
    pub count: u32,
}

/// The difference between two nodes' Merkle trees over their shared keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MerkleDiffView {
    pub node: String,
    pub peer: String,
    /// Indices of the differing leaves, each less than `MERKLE_LEAVES`.
    pub differing_leaves: Vec<u32>,
    /// The hashes of `node` and `peer` on the top three levels, level by level from the root.
    #[serde(skip)]
    pub top_hashes: Vec<[u64; 2]>,
}

/// The number of hashes on the top three levels of a binary tree.
const TOP_HASH_COUNT: usize = 7;

/// The number of hash ranges that anti-entropy compares.
pub const MERKLE_LEAVES: u32 = 1 << MERKLE_DEPTH;
/// Bounds the records scanned to build one view.
const MAX_SCANNED_RECORDS: u64 = 20_000;
/// Bounds the hints listed in the node inspector.
const MAX_LISTED_HINTS: usize = 8;

pub(crate) fn node_config(cluster: ClusterView<'_, Process>) -> Option<Rc<NodeConfig>> {
    cluster.nodes().find_map(|node| match cluster.config(node)? {
        Config::Node(config) => Some(config.clone()),
        Config::Client(_) => None,
    })
}

/// A node's records: from memory while it is up, otherwise from disk.
pub(crate) fn records(cluster: ClusterView<'_, Process>, node: NodeId) -> Option<&CowMap<Record>> {
    match cluster.machine(node) {
        Some(Process::Node(node)) => Some(node.records()),
        Some(Process::Client(_)) => None,
        None => Some(&cluster.durable(node)?.records),
    }
}

/// A node's hints: from memory while it is up, otherwise from disk.
pub(crate) fn hints_on(cluster: ClusterView<'_, Process>, node: NodeId) -> Vec<&Hint<Record>> {
    match cluster.machine(node) {
        Some(Process::Node(node)) => node.hints().iter().collect(),
        Some(Process::Client(_)) => Vec::new(),
        None => cluster.durable(node).into_iter().flat_map(|disk| disk.hints.values()).collect(),
    }
}

/// The state of `key` across the cluster; `None` if there are no storage nodes.
#[must_use]
pub fn key_replicas(cluster: ClusterView<'_, Process>, key: &str) -> Option<KeyReplicasView> {
    let node_config = node_config(cluster)?;
    let layout = &node_config.layout;
    let target_key = Key::new(key);
    let preference = layout.preference_list(&target_key);
    let record_on = |node: NodeId| {
        records(cluster, node)?.get(&target_key).filter(|record| record.key == target_key)
    };
    let key_hints_on = |node: NodeId| {
        let mut hints = hints_on(cluster, node);
        hints.retain(|hint| hint.payload.key == target_key);
        hints
    };
    // Collect every write of the key that exists anywhere, in a record or in a hint.
    let mut merged_context = VersionVector::default();
    for node in layout.nodes() {
        for hint in key_hints_on(node) {
            merged_context.join(hint.payload.cells.context());
        }
        if let Some(record) = record_on(node) {
            merged_context.join(record.cells.context());
        }
    }
    let view = |node: NodeId, rank: Option<u32>| {
        let record = record_on(node);
        let hints = key_hints_on(node).into_iter().map(|hint| KeyHintView {
            target: cluster.node_table().name(hint.target),
            value: format_values(&hint.payload.cells),
        });
        KeyReplicaView {
            node,
            name: cluster.node_table().name(node),
            preference_rank: rank,
            is_up: cluster.machine(node).is_some(),
            values: record.map_or_else(Vec::new, |record| {
                record.cells.iter().map(|cell| cell.value.format()).collect()
            }),
            is_up_to_date: match record {
                Some(record) => record.cells.context().includes(&merged_context),
                None => merged_context == VersionVector::default(),
            },
            hints: hints.collect(),
        }
    };
    let replicas = (1..).zip(&preference.replicas).map(|(rank, node)| view(*node, Some(rank)));
    let others = preference.fallbacks.iter().map(|node| view(*node, None));
    let others = others.filter(|view| !view.values.is_empty() || !view.hints.is_empty());
    let copies: Vec<KeyReplicaView> = replicas.chain(others).collect();
    let summary = summarize(&copies);
    Some(KeyReplicasView { key: key.to_string(), position: target_key.position(), copies, summary })
}

fn summarize(copies: &[KeyReplicaView]) -> String {
    let replicas = copies.iter().filter(|copy| copy.preference_rank.is_some());
    let replica_count = replicas.clone().count();
    let up_to_date_count = replicas.clone().filter(|copy| copy.is_up_to_date).count();
    if copies.iter().all(|copy| copy.values.is_empty() && copy.hints.is_empty()) {
        // The key may never have been written, or its copies may have been purged or lost.
        return String::from("No node stores this key.");
    }
    let siblings = copies.iter().map(|copy| copy.values.len()).max().unwrap_or(0);
    let mut summary = match up_to_date_count {
        0 if replica_count == 1 => String::from("The only replica is stale."),
        1 if replica_count == 1 => String::from("The only replica is up to date."),
        0 => format!("None of the {replica_count} replicas is up to date."),
        _ if up_to_date_count == replica_count => {
            format!("All {replica_count} replicas are up to date.")
        }
        _ => {
            let stale_names: Vec<&str> = replicas
                .filter(|copy| !copy.is_up_to_date)
                .map(|copy| copy.name.as_str())
                .collect();
            let verb = if up_to_date_count == 1 { "is" } else { "are" };
            format!(
                "{up_to_date_count} of {replica_count} replicas {verb} up to date; stale: {}.",
                stale_names.join(", ")
            )
        }
    };
    for copy in copies.iter().filter(|copy| !copy.hints.is_empty()) {
        let mut targets: Vec<&str> = Vec::new();
        for hint in &copy.hints {
            if !targets.contains(&hint.target.as_str()) {
                targets.push(&hint.target);
            }
        }
        summary += &format!(" {} holds a hint for {}.", copy.name, targets.join(", "));
    }
    if siblings > 1 {
        summary += &format!(" Concurrent writes left {siblings} siblings.");
    }
    summary
}

/// The key with the most siblings, else the first divergent key, else the first key. Scans at most
/// `MAX_SCANNED_RECORDS` records.
#[must_use]
pub fn most_divergent_key(cluster: ClusterView<'_, Process>) -> Option<String> {
    let node_config = node_config(cluster)?;
    let layout = &node_config.layout;
    let mut best: Option<(usize, &Record)> = None;
    let all_records =
        layout.nodes().filter_map(|node| records(cluster, node)).flat_map(CowMap::iter);
    for record in all_records.take(MAX_SCANNED_RECORDS as usize) {
        let sibling_count = record.cells.values().len();
        let has_same_record = |node: &NodeId| {
            let stored = records(cluster, *node);
            let stored = stored.and_then(|stored| stored.get(&record.key));
            stored.is_some_and(|stored| stored == record)
        };
        // 0 if the replicas agree, 1 if a single value differs among them, else the sibling count.
        let divergence = match sibling_count {
            0 | 1 if layout.preference_list(&record.key).replicas.iter().all(has_same_record) => 0,
            sibling_count => sibling_count,
        };
        if best.is_none_or(|(best_divergence, _)| divergence > best_divergence) {
            best = Some((divergence, record));
        }
    }
    best.map(|(_, record)| String::from(record.key.text()))
}

/// Hint counts by holder and intended replica.
#[must_use]
pub fn hints(cluster: ClusterView<'_, Process>) -> Vec<HintView> {
    let mut views: Vec<HintView> = Vec::new();
    for holder in cluster.nodes() {
        for hint in hints_on(cluster, holder) {
            let target = hint.target;
            match views.iter_mut().find(|view| view.holder == holder && view.target == target) {
                Some(view) => view.count += 1,
                None => views.push(HintView { holder, target, count: 1 }),
            }
        }
    }
    views
}

/// Node pairs whose Merkle trees differ; `None` above `MAX_SCANNED_RECORDS` records.
#[must_use]
pub fn merkle_diffs(cluster: ClusterView<'_, Process>) -> Option<Vec<MerkleDiffView>> {
    let mut pairs = merkle_comparisons(cluster)?;
    pairs.retain(|pair| !pair.differing_leaves.is_empty());
    Some(pairs)
}

/// Like `merkle_diffs`, but lists every pair that shares a stored key, even if its trees are equal.
pub(crate) fn merkle_comparisons(cluster: ClusterView<'_, Process>) -> Option<Vec<MerkleDiffView>> {
    let node_config = node_config(cluster)?;
    let (layout, tombstone_grace_period) = (&node_config.layout, node_config.spec.gc_grace);
    let nodes: Vec<NodeId> = layout.nodes().collect();
    let record_count: u64 =
        nodes.iter().filter_map(|node| records(cluster, *node)).map(CowMap::len).sum();
    if record_count > MAX_SCANNED_RECORDS {
        return None;
    }
    // Each pair of nodes, lower ID first, maps to the trees that the two would compare. Most pairs
    // in a large cluster share no key, so the pairs are derived from the records.
    let mut trees_by_pair: BTreeMap<[NodeId; 2], [MerkleTree; 2]> = BTreeMap::new();
    for node in nodes {
        for record in records(cluster, node).into_iter().flat_map(CowMap::iter) {
            let replicas = layout.preference_list(&record.key).replicas;
            // Skip expired tombstones, as anti-entropy does.
            let is_expired =
                record.is_expired_tombstone(tombstone_grace_period, cluster.wall_clock(node));
            if is_expired || !replicas.contains(&node) {
                continue;
            }
            for peer in replicas.into_iter().filter(|peer| *peer != node) {
                let [lower_tree, higher_tree] = trees_by_pair
                    .entry([node.min(peer), node.max(peer)])
                    .or_insert_with(|| [MERKLE_DEPTH; 2].map(MerkleTree::new));
                let tree = if node < peer { lower_tree } else { higher_tree };
                tree.add(record.key.position(), digest(&record.cells));
            }
        }
    }
    let name = |node: NodeId| cluster.node_table().name(node);
    let mut diffs = Vec::new();
    for ([node, peer], [tree, peer_tree]) in trees_by_pair {
        let differing_leaves = tree.difference(&peer_tree)?.differing_leaves;
        let hashes = tree.hashes().iter().zip(peer_tree.hashes());
        let top_hashes = hashes.take(TOP_HASH_COUNT).map(|(own, other)| [*own, *other]).collect();
        diffs.push(MerkleDiffView {
            node: name(node),
            peer: name(peer),
            differing_leaves,
            top_hashes,
        });
    }
    Some(diffs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_names_each_hint_target_once() {
        let hint = |target: &str| KeyHintView { target: target.into(), value: "1".into() };
        let holder = KeyReplicaView {
            node: NodeId::WORLD,
            name: "n1".into(),
            preference_rank: Some(1),
            is_up: true,
            values: Vec::new(),
            is_up_to_date: true,
            hints: Vec::from(["n2", "n3", "n2", "n3"].map(hint)),
        };
        let summary = summarize(&[holder]);
        assert_eq!(summary, "The only replica is up to date. n1 holds a hint for n2, n3.");
    }
}
