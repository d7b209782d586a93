//! Decides which side of a network partition a picture marks as cut off.
//!
//! A partition separates both sides equally, but marking every node would tell the reader nothing.
//! The picture marks the side with fewer machines, which is the likelier to lack a majority. For
//! example, if n1 and 16 clients are separated from n2 and n3, then n1 and the clients are cut off.

use std::cmp::Ordering;

use crate::player::session::{NetworkPartitionView, NodeId, Role, Snapshot};

/// The nodes that a drawing marks as cut off.
pub(super) fn cut_off_nodes(snapshot: &Snapshot) -> Vec<NodeId> {
    let nodes = snapshot.nodes.iter();
    let machines = nodes.filter(|node| matches!(node.role, Role::Storage | Role::Replica));
    let machines: Vec<NodeId> = machines.map(|node| node.id).collect();
    let sides = snapshot.partitions.iter().map(|partition| cut_off_side(partition, &machines));
    sides.flatten().copied().collect()
}

/// The only side that is named, or else the side with fewer machines. Clients merely break a tie,
/// because one machine with 16 clients is still a minority.
fn cut_off_side<'p>(partition: &'p NetworkPartitionView, machines: &[NodeId]) -> &'p [NodeId] {
    let weight = |side: &[NodeId]| match side {
        [] => usize::MAX,
        // Clients that lose only one machine are not cut off, so they weigh as much as it does.
        _ => side.iter().filter(|node| machines.contains(node)).count().max(1),
    };
    match weight(&partition.left).cmp(&weight(&partition.right)) {
        Ordering::Less => &partition.left,
        Ordering::Greater => &partition.right,
        Ordering::Equal => partition.smaller_side(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    fn assert_cut_off(side: &[u32], from: &[u32]) {
        let ids = |numbers: &[u32]| numbers.iter().copied().map(NodeId).collect::<Vec<_>>();
        for [left, right] in [[side, from], [from, side]] {
            let partition =
                NetworkPartitionView { left: ids(left), right: ids(right), one_way: false };
            assert_eq!(cut_off_side(&partition, &ids(&[1, 2, 3])).to_vec(), ids(side));
        }
    }

    /// Nodes 1 to 3 are machines, and the others are clients.
    #[wasm_bindgen_test]
    fn clients_do_not_outnumber_machines() {
        assert_cut_off(&[1, 10, 11, 12], &[2, 3]);
        assert_cut_off(&[1, 10, 11, 12], &[]);
        assert_cut_off(&[10, 11, 12, 13], &[1, 2, 3]);
        assert_cut_off(&[1], &[10, 11, 12]);
    }
}
