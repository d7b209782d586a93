//! The strongly connected components of the dependency graph (Tarjan, 1972).
//!
//! A component is a largest set of nodes that can all reach each other, so every cycle lies within
//! one. For example, the edges T1 → T2, T2 → T1 and T2 → T3 give the components {T1, T2} and {T3},
//! and `cycle` need search only the first. Finding the components takes linear time, so a history
//! without cycles is cheap to check. The `isolation` module defines *hub*.

use super::{DependencyGraph, EdgeKinds};
use alloc::vec::Vec;

/// The order in which the transactions are tried as roots of a depth-first search.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RootOrder {
    EarliestFirst,
    /// Most edges point to later transactions, so this order keeps the search shallow.
    LatestFirst,
}

impl DependencyGraph {
    /// Strongly connected components with at least two transactions, smallest first.
    pub(in crate::isolation) fn cyclic_components(&self, kinds: EdgeKinds) -> Vec<Vec<u32>> {
        let mut components = Vec::new();
        self.for_each_scc(kinds, RootOrder::EarliestFirst, &mut |nodes| {
            if self.is_cyclic(nodes) {
                components.push(nodes.to_vec());
            }
        });
        components.sort_by_key(Vec::len);
        components
    }

    /// Whether a component contains a cycle between transactions. A single transaction that reaches
    /// itself through a hub is none.
    fn is_cyclic(&self, nodes: &[u32]) -> bool {
        nodes.iter().filter(|node| !self.is_hub(**node)).count() > 1
    }

    /// Whether edges of these kinds form a cycle between transactions.
    pub(in crate::isolation) fn has_cycle(&self, kinds: EdgeKinds) -> bool {
        let mut found = false;
        self.for_each_scc(kinds, RootOrder::LatestFirst, &mut |nodes| {
            found |= self.is_cyclic(nodes);
        });
        found
    }

    /// Numbers the strongly connected components in reverse topological order, and returns each
    /// node's number as its *height*. A node cannot reach a higher one by edges of these kinds.
    /// Later transactions tend to be lower.
    pub(in crate::isolation) fn heights(&self, kinds: EdgeKinds) -> Vec<u32> {
        let (mut heights, mut height) = (alloc::vec![0; self.node_count as usize], 0);
        self.for_each_scc(kinds, RootOrder::LatestFirst, &mut |nodes| {
            nodes.iter().for_each(|node| heights[*node as usize] = height);
            height += 1;
        });
        heights
    }

    /// Visits the strongly connected components in reverse topological order (Tarjan, 1972). A
    /// depth-first search numbers the nodes as it discovers them. A node's *lowlink* is the lowest
    /// number that it is known to reach among the nodes still on `stack`. A node whose lowlink is
    /// its own number when its edges are exhausted is the root of a component, which consists of
    /// that node and those above it on `stack`. The search is iterative, since a path can be as
    /// long as the history.
    fn for_each_scc(&self, kinds: EdgeKinds, root_order: RootOrder, visit: &mut dyn FnMut(&[u32])) {
        const UNSEEN: u32 = u32::MAX;
        let count = self.node_count as usize;
        let (mut discovery, mut lowlink) = (alloc::vec![UNSEEN; count], alloc::vec![0_u32; count]);
        let mut on_stack = alloc::vec![false; count];
        // `path` replaces the recursion: it holds each node being visited and its next edge.
        let (mut stack, mut path): (Vec<u32>, Vec<(u32, usize)>) = (Vec::new(), Vec::new());
        let mut next_discovery = 0;
        for root in 0..self.node_count {
            // Only the transactions are taken in reverse. The hubs come after them in either case.
            let root = if root_order == RootOrder::LatestFirst && !self.is_hub(root) {
                self.transaction_count - 1 - root
            } else {
                root
            };
            if discovery[root as usize] != UNSEEN {
                continue;
            }
            path.push((root, self.out_edges(root).start));
            while let Some((node, edge_index)) = path.last_mut() {
                let (node, edge_range) = (*node as usize, self.out_edges(*node));
                if discovery[node] == UNSEEN {
                    (discovery[node], lowlink[node], on_stack[node]) =
                        (next_discovery, next_discovery, true);
                    next_discovery += 1;
                    stack.push(node as u32);
                }
                if *edge_index < edge_range.end {
                    let edge = self.edges[*edge_index];
                    *edge_index += 1;
                    let to = edge.to as usize;
                    if !kinds.contains(edge.kind) {
                        continue;
                    }
                    if discovery[to] == UNSEEN {
                        path.push((edge.to, self.out_edges(edge.to).start));
                    } else if on_stack[to] {
                        lowlink[node] = lowlink[node].min(discovery[to]);
                    }
                    continue;
                }
                // All edges of the node are explored, so return to its parent.
                path.pop();
                if let Some((parent, _)) = path.last() {
                    let parent = *parent as usize;
                    lowlink[parent] = lowlink[parent].min(lowlink[node]);
                }
                if lowlink[node] == discovery[node] {
                    let component_start =
                        stack.iter().rposition(|member| *member as usize == node).unwrap_or(0);
                    for member in &stack[component_start..] {
                        on_stack[*member as usize] = false;
                    }
                    visit(&stack[component_start..]);
                    stack.truncate(component_start);
                }
            }
        }
    }
}
