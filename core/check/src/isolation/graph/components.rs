//! The strongly connected components of the dependency graph (Tarjan, 1972).
//!
//! A component is a largest set of nodes that can all reach each other, so every cycle lies within
//! one. For example, the edges T1 → T2, T2 → T1 and T2 → T3 give the components {T1, T2} and {T3},
//! and `cycle` need search only the first. Finding the components takes linear time, so a history
//! without cycles is cheap to check. The `isolation` module defines *hub*.

use super::{DependencyGraph, Edge, EdgeKinds};
use alloc::vec::Vec;
use core::ops::Range;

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

    /// Visits the strongly connected components in reverse topological order.
    fn for_each_scc(&self, kinds: EdgeKinds, root_order: RootOrder, visit: &mut dyn FnMut(&[u32])) {
        let mut search = ComponentSearch::new(self, kinds);
        for index in 0..self.node_count {
            // Only the transactions are taken in reverse. The hubs come after them in either case.
            let is_reversed = root_order == RootOrder::LatestFirst && !self.is_hub(index);
            let root = if is_reversed { self.transaction_count - 1 - index } else { index };
            if search.discovery[root as usize] == UNSEEN {
                search.explore(root, visit);
            }
        }
    }
}

/// The discovery number of a node that the search has not reached.
const UNSEEN: u32 = u32::MAX;

/// Tarjan's depth-first search, which numbers the nodes as it discovers them.
///
/// A node's *lowlink* is the lowest number that it is known to reach among the nodes still on
/// `stack`. A node whose lowlink is its own number when its edges are exhausted is the root of a
/// component, which consists of that node and those above it on `stack`.
struct ComponentSearch<'g> {
    graph: &'g DependencyGraph,
    kinds: EdgeKinds,
    /// Indexed by node, like `lowlink` and `on_stack`.
    discovery: Vec<u32>,
    lowlink: Vec<u32>,
    on_stack: Vec<bool>,
    next_discovery: u32,
    /// The discovered nodes that belong to no finished component yet.
    stack: Vec<u32>,
    /// Replaces recursion, since a path can be as long as the history.
    path: Vec<PathEntry>,
}

/// A node whose edges are being explored.
struct PathEntry {
    node: u32,
    unexplored_edges: Range<usize>,
}

impl<'g> ComponentSearch<'g> {
    fn new(graph: &'g DependencyGraph, kinds: EdgeKinds) -> Self {
        let count = graph.node_count as usize;
        Self {
            graph,
            kinds,
            discovery: alloc::vec![UNSEEN; count],
            lowlink: alloc::vec![0; count],
            on_stack: alloc::vec![false; count],
            next_discovery: 0,
            stack: Vec::new(),
            path: Vec::new(),
        }
    }

    /// Visits the components that `root` reaches, except for those visited earlier.
    fn explore(&mut self, root: u32, visit: &mut dyn FnMut(&[u32])) {
        self.discover(root);
        while let Some(entry) = self.path.last_mut() {
            let node = entry.node;
            match entry.unexplored_edges.next() {
                Some(edge_index) => self.follow(self.graph.edges[edge_index]),
                None => self.leave(node, visit),
            }
        }
    }

    fn discover(&mut self, node: u32) {
        self.discovery[node as usize] = self.next_discovery;
        self.lowlink[node as usize] = self.next_discovery;
        self.next_discovery += 1;
        self.on_stack[node as usize] = true;
        self.stack.push(node);
        self.path.push(PathEntry { node, unexplored_edges: self.graph.out_edges(node) });
    }

    fn follow(&mut self, edge: Edge) {
        if !self.kinds.contains(edge.kind) {
            return;
        }
        let (from, to) = (edge.from as usize, edge.to as usize);
        if self.discovery[to] == UNSEEN {
            self.discover(edge.to);
        } else if self.on_stack[to] {
            self.lowlink[from] = self.lowlink[from].min(self.discovery[to]);
        }
    }

    /// Returns from `node` to its parent, and visits its component if it is the root of one.
    fn leave(&mut self, node: u32, visit: &mut dyn FnMut(&[u32])) {
        self.path.pop();
        let lowlink = self.lowlink[node as usize];
        if let Some(parent) = self.path.last() {
            let parent = parent.node as usize;
            self.lowlink[parent] = self.lowlink[parent].min(lowlink);
        }
        if lowlink != self.discovery[node as usize] {
            return;
        }
        let start = self.stack.iter().rposition(|member| *member == node).unwrap_or(0);
        for member in &self.stack[start..] {
            self.on_stack[*member as usize] = false;
        }
        visit(&self.stack[start..]);
        self.stack.truncate(start);
    }
}
