//! Reads the parts of a cluster picture that are the same in every lab: the location and faults of
//! each node, and descriptions of network partitions.

use shardlab_layout::picture::model::Zone;
use shardlab_layout::picture::model::{Load, Node};
use shardlab_layout::unit;
use shardlab_layout::wording::readable;

use super::cut_off::cut_off_nodes;
use crate::player::session::{
    HardwareFault, NetworkPartitionView, NodeId, NodeSnapshot, PowerState, Role, Session, Snapshot,
    TroubleCounts,
};
use crate::views::display::{short_name, trouble_label};

/// The nodes of one cluster, with their state at the playhead. A workload can have dozens of
/// clients, so those that differ only in their number become one node.
#[must_use]
pub fn cluster_nodes(session: &Session, snapshot: &Snapshot, cluster: usize) -> Vec<Node> {
    let mut nodes: Vec<Node> = Vec::new();
    let mut troubles: Vec<TroubleCounts> = Vec::new();
    let cut_off = cut_off_nodes(snapshot);
    for state in snapshot.nodes.iter().filter(|node| node.cluster as usize == cluster) {
        let node = node(session, state, &cut_off);
        if let Some(index) = nodes.iter().position(|first| first.can_stand_for(&node)) {
            nodes[index].folded_clients.push(node.id);
            troubles[index] += state.client_trouble.recent;
        } else {
            nodes.push(node);
            troubles.push(state.client_trouble.recent);
        }
    }
    for (node, trouble) in nodes.iter_mut().zip(troubles) {
        if node.warning.is_none() {
            node.warning = trouble_label(trouble);
            node.lost_requests = trouble.timeouts + trouble.failures;
        }
    }
    nodes
}

fn node(session: &Session, node: &NodeSnapshot, cut_off: &[NodeId]) -> Node {
    let cpu_percent = (node.recent_utilization + 5_000) / 10_000;
    Node {
        id: node.id.0,
        name: node.name.clone(),
        zone: zone(session, &node.name),
        is_client: node.role == Role::Client,
        folded_clients: Vec::new(),
        is_down: node.power == PowerState::Down,
        is_cut_off: cut_off.contains(&node.id),
        warning: match node.power {
            PowerState::Paused => Some("paused".to_owned()),
            _ => main_fault(&node.faults).map(|fault| readable(&fault.to_string())),
        },
        lost_requests: 0,
        speedup: node.faults.iter().copied().find_map(speedup),
        load: node.cpu_queue_len.map(|queued| Load { cpu_percent, queued }),
    }
}

/// A card has room for one fault. Slow down affects the links far more than the CPU, so the CPU
/// comes last.
fn main_fault(faults: &[HardwareFault]) -> Option<HardwareFault> {
    let harmful = faults.iter().copied().filter(|fault| speedup(*fault).is_none());
    harmful.min_by_key(|fault| matches!(fault, HardwareFault::SlowCpu { .. }))
}

/// A slowdown factor below 1 stands for better hardware: `slow 0.25×` is a speedup of `4×`.
fn speedup(fault: HardwareFault) -> Option<String> {
    let HardwareFault::SlowCpu { percent } = fault else { return None };
    (percent < 100).then(|| format!("{}×", unit::significant(100.0 / percent as f64)))
}

fn zone(session: &Session, node: &str) -> Zone {
    let mut zone = Zone::default();
    // The last declaration wins, as it does when replicas are placed.
    for location in session.scenario().locations.iter().rev() {
        // A declaration may name a node with or without its cluster.
        if !location.nodes.iter().any(|name| name == node || name == short_name(node)) {
            continue;
        }
        let level = if location.is_region { &mut zone.region } else { &mut zone.rack };
        level.get_or_insert_with(|| location.name.clone());
    }
    zone
}

/// A sentence about the partition, or `None` if it concerns another cluster than that of `nodes`.
pub fn describe_partition(partition: &NetworkPartitionView, nodes: &[Node]) -> Option<String> {
    let names = |side: &[NodeId]| {
        if side.is_empty() {
            return Some("the others".to_owned());
        }
        let names: Vec<_> = nodes.iter().filter_map(|node| title_within(node, side)).collect();
        (!names.is_empty()).then(|| names.join(", "))
    };
    let (left, right) = (names(&partition.left)?, names(&partition.right)?);
    Some(if partition.one_way {
        format!("Messages from {left} to {right} are lost.")
    } else {
        format!("A partition separates {left} from {right}.")
    })
}

/// Names as much of `node` as is on one side of a partition, which can divide folded clients.
fn title_within(node: &Node, side: &[NodeId]) -> Option<String> {
    match node.ids().filter(|id| side.contains(&NodeId(*id))).count() {
        0 => None,
        count if count == node.ids().count() => Some(node.title()),
        count => Some(format!("{count} of {}", node.title())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn a_card_prefers_slow_links_and_does_not_warn_of_an_upgrade() {
        let links = HardwareFault::SlowLinks { percent: 2000 };
        assert_eq!(main_fault(&[HardwareFault::SlowCpu { percent: 200 }, links]), Some(links));
        assert_eq!(main_fault(&[HardwareFault::SlowCpu { percent: 25 }]), None);
    }

    #[wasm_bindgen_test]
    fn partition_counts_the_folded_clients_that_it_affects() {
        let nodes = [
            Node { id: 1, name: "n1".into(), ..Node::default() },
            Node { id: 2, is_client: true, folded_clients: vec![3], ..Node::default() },
        ];
        for client in [2, 3].map(NodeId) {
            let partition =
                NetworkPartitionView { left: vec![NodeId(1)], right: vec![client], one_way: false };
            let sentence = describe_partition(&partition, &nodes);
            assert_eq!(sentence.as_deref(), Some("A partition separates n1 from 1 of 2 clients."));
        }
    }

    #[wasm_bindgen_test]
    fn partial_partition_separates_only_its_sides() {
        let mut partition =
            NetworkPartitionView { left: vec![NodeId(1)], right: vec![NodeId(2)], one_way: false };
        assert!(partition.separates([2, 1].map(NodeId)));
        assert!(!partition.separates([1, 3].map(NodeId)));
        partition.right.clear();
        assert!(partition.separates([1, 3].map(NodeId)));
        assert!(!partition.separates([2, 3].map(NodeId)));
    }
}
