//! Compares the owners of all keys before and after a change, for the analyzer's report.
//!
//! There can be a million keys, so each is counted with a single increment in a matrix of old and
//! new owners. The column sums are then the nodes' loads, and the cells off the diagonal are the
//! moves. With so many nodes that the matrix would be huge, a map of the moves replaces it.
//!
//! For example, if n1 keeps 60 keys and gives 40 to a new node n2, its row is `[60, 40]` and that
//! of n2 is `[0, 0]`. The loads are 60 and 40, and 40 keys have moved.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_placement::NO_OWNER;

/// Above this many node pairs, moves are counted in a map instead of a matrix.
const MAX_DENSE_PAIRS: usize = 1 << 20;

/// The keys that moved from one node to another.
pub(crate) struct Move {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) keys: u32,
}

/// The effect of one change on the keys.
pub(crate) struct MoveCounts {
    /// The loads after the change, by node ID. One extra entry counts the keys without an owner.
    pub(crate) keys_per_node: Vec<u32>,
    /// Sorted by source and then by destination.
    pub(crate) moves: Vec<Move>,
}

/// `before` and `after` hold the owner of each key, which is `NO_OWNER` or below `node_count`.
pub(crate) fn count_moves(before: &[NodeId], after: &[NodeId], node_count: usize) -> MoveCounts {
    if (node_count + 1).pow(2) > MAX_DENSE_PAIRS {
        count_in_map(before, after, node_count)
    } else {
        count_in_matrix(before, after, node_count)
    }
}

fn count_in_map(before: &[NodeId], after: &[NodeId], node_count: usize) -> MoveCounts {
    let mut keys_per_node = alloc::vec![0_u32; node_count + 1];
    let mut keys_per_pair: BTreeMap<(NodeId, NodeId), u32> = BTreeMap::new();
    for (from, to) in before.iter().zip(after) {
        keys_per_node[to.index().min(node_count)] += 1;
        if from != to {
            *keys_per_pair.entry((*from, *to)).or_default() += 1;
        }
    }
    let moves = keys_per_pair.into_iter().map(|((from, to), keys)| Move { from, to, keys });
    MoveCounts { keys_per_node, moves: moves.collect() }
}

fn count_in_matrix(before: &[NodeId], after: &[NodeId], node_count: usize) -> MoveCounts {
    // The extra row and column stand for `NO_OWNER`, which also sorts last.
    let width = node_count + 1;
    let index_of = |node: NodeId| node.index().min(node_count);
    let node_at = |index: usize| if index == node_count { NO_OWNER } else { NodeId(index as u32) };
    let mut matrix = alloc::vec![0_u32; width * width];
    for (from, to) in before.iter().zip(after) {
        matrix[index_of(*from) * width + index_of(*to)] += 1;
    }
    let mut counts = MoveCounts { keys_per_node: alloc::vec![0; width], moves: Vec::new() };
    for (cell, keys) in matrix.into_iter().enumerate().filter(|(_, keys)| *keys > 0) {
        let (row, column) = (cell / width, cell % width);
        counts.keys_per_node[column] += keys;
        if row != column {
            counts.moves.push(Move { from: node_at(row), to: node_at(column), keys });
        }
    }
    counts
}
