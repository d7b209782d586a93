//! Cycle detection by breadth-first search within strongly connected components, smallest component
//! first. Reports one short cycle per anomaly class.
//!
//! The search runs over (node, path state) pairs. The path state is a small automaton that enforces
//! the class's `CycleShape`, its arrangement of anti-dependencies (`rw`); `CycleShape::Any` adds no
//! constraint. *Hubs* are synthetic nodes that stand for many-to-many dependencies between
//! transactions. As in Elle, *process* edges are session order.
//!
//! An anomaly *class* specifies the kind of a cycle's first edge, the kinds of its other edges, and
//! its shape. `NonAdjacent` has several `rw` but no two in a row. `Adjacent` starts with two `rw`,
//! and in `AdjacentPredicate` the second comes from a predicate read. `Remaining` is any
//! other cycle through a predicate read, so that every cycle has a class. The other shapes are
//! special cases of Adya's G-single (exactly one `rw`). In `SingleKey`, all edges are on one key.
//! In `EarlierRead` and `SameRead`, a transaction misses one write (the `rw`) although it observes
//! a write that depends on it (the closing `wr`), in an earlier or in the same statement.

use super::Anomaly;
use super::class::{CLASSES, CycleShape, DATA_EDGES};
use super::display::describe_cycle;
use super::graph::{DependencyGraph, Edge, EdgeKind, EdgeKinds};
use super::history::TxnHistory;
use super::level::{Level, allows};
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// A path state bit. For `NonAdjacent`, the last edge was `rw`, so the next must not be. For the
/// adjacent shapes, the path has only its first `rw` so far, so the next edge must be `rw` too.
const AFTER_RW: u8 = 1;
/// A path state bit for `NonAdjacent`: the path has at least two `rw`.
const SECOND_RW: u8 = 2;
/// Number of combinations of the path state bits.
const PATH_STATES: usize = 4;

/// Edges traversed before the search gives up.
const MAX_WORK: u64 = 200_000_000;

/// The weakest isolation level that forbids a cycle with session edges (first row) or real-time
/// edges (second row). The second column is for two adjacent `rw`, which snapshot isolation allows.
const WEAKEST_FORBIDDING_LEVELS: [[Level; 2]; 2] = [
    ["strong-session-snapshot-isolation", "strong-session-serializable"],
    ["strong-snapshot-isolation", "strict-serializable"],
];

/// The orders that a level may impose besides data dependencies.
pub(super) const ORDERS: [EdgeKinds; 3] =
    [EdgeKinds::NONE, EdgeKinds::PROCESS, EdgeKinds::REALTIME];

/// Appends at most one anomaly per class to `anomalies`. Returns true if the work limit was hit.
pub(super) fn find(
    history: &TxnHistory,
    graph: &DependencyGraph,
    anomalies: &mut Vec<Anomaly>,
) -> bool {
    find_from(0, history, graph, anomalies)
}

/// Like `find`, for a graph with data edges that were inferred from `ORDERS[first_order]`.
pub(super) fn find_from(
    first_order: usize,
    history: &TxnHistory,
    graph: &DependencyGraph,
    anomalies: &mut Vec<Anomaly>,
) -> bool {
    let all_edges = DATA_EDGES.union(EdgeKinds::PROCESS).union(EdgeKinds::REALTIME);
    let mut work = 0;
    if !graph.has_cycle(all_edges) {
        return false;
    }
    let has_predicate_edges = graph.edges.iter().any(|edge| edge.kind == EdgeKind::PredicateRw);
    // Search with data edges only, then with session order, then with real-time order (which
    // subsumes it). `class.names` has one anomaly name for each; an empty name skips the search.
    for (order_index, order_edges) in ORDERS.into_iter().enumerate().skip(first_order) {
        for class in &CLASSES {
            let needs_predicate = class.first_edge == EdgeKind::PredicateRw
                || class.shape == CycleShape::AdjacentPredicate;
            let already_reported =
                anomalies.iter().any(|anomaly| anomaly.name == class.names[order_index]);
            if class.names[order_index].is_empty()
                || already_reported
                || needs_predicate && !has_predicate_edges
            {
                continue;
            }
            // A special case of G-single can exist only if G-single itself was found.
            let is_g_single = |it: &Anomaly| matches!(it.name, "G-single" | "G-single-item");
            if class.shape.refines_g_single() && !anomalies.iter().any(is_g_single) {
                continue;
            }
            // A session or real-time cycle adds nothing if the level that forbids it is already
            // violated. The search with data edges only (index 0) is never skipped for this.
            let levels = order_index.checked_sub(1).map(|order| WEAKEST_FORBIDDING_LEVELS[order]);
            let level_column =
                usize::from(matches!(class.shape, CycleShape::Adjacent | CycleShape::Remaining));
            if levels.is_some_and(|levels| !allows(anomalies, levels[level_column])) {
                continue;
            }
            // The catch-all class would otherwise repeat a cycle that has a more precise name.
            if class.shape == CycleShape::Remaining && !allows(anomalies, "serializable") {
                continue;
            }
            let kinds = class.other_edges.union(order_edges);
            let scc_kinds = match class.first_edge {
                EdgeKind::Rw => kinds.union(EdgeKinds::RW),
                EdgeKind::PredicateRw => kinds.union(EdgeKinds::PREDICATE_RW),
                _ => kinds,
            };
            let mut search = CycleSearch::new(graph, kinds, class.shape);
            for component in graph.cyclic_components(scc_kinds) {
                if let Some(cycle) =
                    search.find_in_component(&component, class.first_edge, &mut work)
                {
                    anomalies.push(describe_cycle(history, class.names[order_index], &cycle));
                    break;
                }
                if work > MAX_WORK {
                    return true;
                }
            }
        }
    }
    false
}

struct CycleSearch<'g> {
    graph: &'g DependencyGraph,
    /// The kinds of edge that may follow the first one.
    kinds: EdgeKinds,
    shape: CycleShape,
    /// Generation of the last visit, by node and path state.
    visited: Vec<[u32; PATH_STATES]>,
    /// (incoming edge index, previous path state), by node and path state.
    predecessor: Vec<[(u32, u8); PATH_STATES]>,
    /// Incremented for each search, so that `visited` never needs clearing.
    generation: u32,
    /// Component ID by node.
    component: Vec<u32>,
    current_component_id: u32,
    /// By node, the rank of its strongly connected component in reverse topological order, so no
    /// edge of `kinds` leads to a greater height. A node lower than the start of the cycle cannot
    /// lead back to it, so the search skips that node.
    heights: Vec<u32>,
}

impl<'g> CycleSearch<'g> {
    fn new(graph: &'g DependencyGraph, kinds: EdgeKinds, shape: CycleShape) -> Self {
        let nodes = graph.node_count as usize;
        Self {
            graph,
            kinds,
            shape,
            visited: alloc::vec![[0; PATH_STATES]; nodes],
            predecessor: alloc::vec![[(0, 0); PATH_STATES]; nodes],
            generation: 0,
            component: alloc::vec![0; nodes],
            current_component_id: 0,
            heights: graph.heights(kinds),
        }
    }

    /// Finds a cycle that starts with an edge of kind `first`.
    fn find_in_component(
        &mut self,
        component: &[u32],
        first: EdgeKind,
        work: &mut u64,
    ) -> Option<Vec<Edge>> {
        self.current_component_id += 1;
        for node in component {
            self.component[*node as usize] = self.current_component_id;
        }
        let graph = self.graph;
        for node in component.iter().filter(|node| !graph.is_hub(**node)) {
            for edge_index in graph.out_edges(*node) {
                let edge = graph.edges[edge_index];
                if edge.kind != first
                    || self.component[edge.to as usize] != self.current_component_id
                {
                    continue;
                }
                if let Some(cycle) = self.shortest_cycle(edge, work) {
                    return Some(cycle);
                }
                if *work > MAX_WORK {
                    return None;
                }
            }
        }
        None
    }

    /// The path state after an edge, or `None` if the shape forbids the edge.
    fn transition(&self, state: u8, kind: EdgeKind) -> Option<u8> {
        let after_rw = state & AFTER_RW != 0;
        match (self.shape, kind) {
            // An edge out of a hub only continues the dependency that entered the hub.
            (_, EdgeKind::FromHub)
            | (
                CycleShape::Any
                | CycleShape::Remaining
                | CycleShape::SingleKey
                | CycleShape::EarlierRead
                | CycleShape::SameRead,
                _,
            ) => Some(state),
            (CycleShape::NonAdjacent, EdgeKind::Rw | EdgeKind::PredicateRw) => {
                (!after_rw).then_some(AFTER_RW | SECOND_RW)
            }
            (CycleShape::NonAdjacent, _) => Some(state & SECOND_RW),
            (CycleShape::Adjacent, EdgeKind::Rw)
            | (CycleShape::Adjacent | CycleShape::AdjacentPredicate, EdgeKind::PredicateRw) => {
                Some(0)
            }
            (CycleShape::Adjacent | CycleShape::AdjacentPredicate, _) => (!after_rw).then_some(0),
        }
    }

    /// Whether closing the cycle with `last` gives the required shape.
    fn accepts(&self, state: u8, first: Edge, last: Edge) -> bool {
        // Two statements of the transaction that starts the cycle: one observes a write (`last`),
        // and one misses a write (`first`).
        let statements = last
            .statement_index()
            .zip(first.statement_index())
            .filter(|_| last.kind == EdgeKind::Wr);
        match self.shape {
            CycleShape::Any | CycleShape::Remaining | CycleShape::SingleKey => true,
            CycleShape::EarlierRead => {
                statements.is_some_and(|(observing_read, stale_read)| observing_read < stale_read)
            }
            CycleShape::SameRead => {
                statements.is_some_and(|(observing_read, stale_read)| observing_read == stale_read)
            }
            // `AFTER_RW` must be clear: a final `rw` would be adjacent to the first one.
            CycleShape::NonAdjacent => state == SECOND_RW,
            CycleShape::Adjacent | CycleShape::AdjacentPredicate => state == 0,
        }
    }

    /// Finds the shortest cycle that starts with `first`.
    fn shortest_cycle(&mut self, first: Edge, work: &mut u64) -> Option<Vec<Edge>> {
        self.generation += 1;
        let graph = self.graph;
        let tracks_adjacency = matches!(
            self.shape,
            CycleShape::NonAdjacent | CycleShape::Adjacent | CycleShape::AdjacentPredicate
        );
        let start_state = if tracks_adjacency { AFTER_RW } else { 0 };
        let mut queue = VecDeque::from([(first.to, start_state)]);
        self.visited[first.to as usize][start_state as usize] = self.generation;
        while let Some((node, state)) = queue.pop_front() {
            // A hub must not make a transaction depend on itself.
            let came_from =
                graph.is_hub(node).then(|| match (node, state) == (first.to, start_state) {
                    true => first.from,
                    false => {
                        let (incoming_edge, _) = self.predecessor[node as usize][state as usize];
                        graph.edges[incoming_edge as usize].from
                    }
                });
            for edge_index in graph.out_edges(node) {
                *work += 1;
                let edge = graph.edges[edge_index];
                if !self.kinds.contains(edge.kind)
                    || self.component[edge.to as usize] != self.current_component_id
                {
                    continue;
                }
                let is_below = self.heights[edge.to as usize] < self.heights[first.from as usize];
                let wrong_key = self.shape == CycleShape::SingleKey && edge.key != first.key;
                if is_below || wrong_key || came_from == Some(edge.to) {
                    continue;
                }
                let Some(next_state) = self.transition(state, edge.kind) else { continue };
                if edge.to == first.from {
                    // Skip a cycle that enters a hub and leaves it straight back to the start.
                    // Lost updates, in which transactions overwrite the version that they all
                    // read, are reported separately.
                    if node == first.to && graph.is_hub(node)
                        || !self.accepts(next_state, first, edge)
                    {
                        continue;
                    }
                    return Some(self.reconstruct_path(first, start_state, (node, state), edge));
                }
                let visited = &mut self.visited[edge.to as usize][next_state as usize];
                if *visited != self.generation {
                    *visited = self.generation;
                    self.predecessor[edge.to as usize][next_state as usize] =
                        (edge_index as u32, state);
                    queue.push_back((edge.to, next_state));
                }
            }
        }
        None
    }

    /// Follows predecessors back from `end`, a (node, path state) pair.
    fn reconstruct_path(
        &self,
        first: Edge,
        start_state: u8,
        end: (u32, u8),
        last: Edge,
    ) -> Vec<Edge> {
        let (mut node, mut state) = end;
        let mut edges = Vec::from([last]);
        while (node, state) != (first.to, start_state) {
            let (edge_index, previous_state) = self.predecessor[node as usize][state as usize];
            let edge = self.graph.edges[edge_index as usize];
            edges.push(edge);
            (node, state) = (edge.from, previous_state);
        }
        edges.push(first);
        edges.reverse();
        edges
    }
}
