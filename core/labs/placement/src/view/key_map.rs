//! Describes an analysis key by key, for the close-up. Nothing is stored in this lab, so each key
//! has exactly one copy, which is on its owner.

use crate::Process;
use crate::view::views;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_base::NodeId;
use shardlab_placement_view::{KeyCopy, KeyMap, MAX_SAMPLED_KEYS, NodeLoad, PlacedKey, Scheme};
use shardlab_runtime::session::Session;

/// The keys and their owners after the latest change. `None` until the keys have been placed.
#[must_use]
pub fn key_map(session: &Session, cluster: usize) -> Option<KeyMap> {
    let cluster = session.lab_view::<Process>(cluster)?.cluster;
    let analyzer = views::analyzer(cluster)?;
    let key_count = analyzer.keys().len();
    let sample = (0..key_count).step_by(key_count.div_ceil(MAX_SAMPLED_KEYS).max(1));
    let mut keys: Vec<PlacedKey> = sample.map(|index| placed_key(analyzer, index)).collect();
    keys.sort_by(|left, right| left.name.cmp(&right.name));
    Some(KeyMap {
        scheme: Scheme::new(analyzer.placement(), &keys),
        strategy: analyzer.strategy().keyword(),
        nodes: node_loads(analyzer, cluster.name())?,
        keys,
        key_count: key_count as u64,
        replicas: 1,
        ..KeyMap::default()
    })
}

/// The key with its single copy. If the latest change moved it, its source is the former owner.
fn placed_key(analyzer: &Process, index: usize) -> PlacedKey {
    let (node, previous) = (analyzer.owners()[index], analyzer.previous_owners()[index]);
    let copy = KeyCopy { node, source: (previous != node).then_some(previous), value: None };
    let key = PlacedKey::new(analyzer.placement(), analyzer.keys().hashed_key(index), &[node]);
    PlacedKey { copies: vec![copy], ..key }
}

/// Lists every node that the analyzer can name, indexed by ID. A node that is not a member has no
/// keys.
fn node_loads(analyzer: &Process, cluster: &str) -> Option<Vec<NodeLoad>> {
    let report = analyzer.report()?;
    let empty_nodes = analyzer.names().zip(0..).map(|(name, id)| NodeLoad {
        id: NodeId(id),
        name: name.into(),
        full_name: if cluster.is_empty() { name.into() } else { format!("{cluster}.{name}") },
        is_member: false,
        copies: 0,
        received: 0,
    });
    let mut nodes: Vec<NodeLoad> = empty_nodes.collect();
    // The report lists the members in the analyzer's order.
    for (member, load) in analyzer.nodes().iter().zip(&report.nodes) {
        let node = &mut nodes[member.node.index()];
        node.is_member = true;
        node.copies = load.keys.into();
    }
    for flow in &report.moves {
        if let Some(member) = analyzer.nodes().get(flow.to as usize) {
            nodes[member.node.index()].received += u64::from(flow.keys);
        }
    }
    Some(nodes)
}
