//! Finds one short cycle of each class in the dependency graph.
//!
//! Knowing that the graph has a cycle is not enough, because the violated levels depend on its
//! class (see `class`), and a person can follow only a short one. For each class, the search
//! therefore takes each edge that may begin such a cycle and looks for a path back to the edge's
//! source, breadth first. It stays within one strongly connected component, and tries the smallest
//! component first.
//!
//! Some classes constrain the arrangement of the `rw` edges, so whether a path may continue depends
//! on how it got to a node. The search therefore visits pairs of a node and a *path state*, which
//! is the state of a small automaton. For example, the edges `rw`, `wr`, `rw` and `wr` of a
//! G-nonadjacent cycle lead through the four values of `PathState` in turn.
//!
//! A cycle may thus pass through a transaction twice, in different path states. That cannot change
//! a verdict: such a cycle splits into simple ones, one of which violates the same levels or more.
//!
//! The parent module defines the kinds of edge and *hub*.

use super::Anomaly;
use super::class::{CLASSES, CycleClass, CycleShape, DATA_EDGES, ExtraOrder};
use super::display::describe_cycle;
use super::graph::{DependencyGraph, Edge, EdgeKind, EdgeKinds};
use super::history::TxnHistory;
use super::level::allows;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// How far a path has come towards the arrangement of `rw` edges that its shape requires.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum PathState {
    /// The path consists of its first `rw`. The next edge must be another `rw` for the adjacent
    /// shapes, and must not be one for `NonAdjacent`.
    AfterFirstRw,
    /// For `NonAdjacent`: other edges have followed the first `rw`, so a second one may come.
    AwaitingSecondRw,
    /// For `NonAdjacent`: the last edge is a further `rw`. The cycle may not close yet, since that
    /// edge would be adjacent to the first.
    AfterLaterRw,
    /// The cycle may close. Shapes that do not constrain adjacency are always in this state.
    #[default]
    Complete,
}

/// The number of variants of `PathState`.
const PATH_STATES: usize = 4;

/// Edges traversed before the search gives up.
const MAX_WORK: u64 = 200_000_000;

/// Appends at most one anomaly per class to `anomalies`. Returns true if the work limit was hit.
pub(super) fn find(
    history: &TxnHistory,
    graph: &DependencyGraph,
    anomalies: &mut Vec<Anomaly>,
) -> bool {
    find_from(ExtraOrder::None, history, graph, anomalies)
}

/// Like `find`, for a graph with data edges that were inferred from `first_order`. Its cycles say
/// nothing about levels that do not respect that order, so the weaker orders are skipped.
pub(super) fn find_from(
    first_order: ExtraOrder,
    history: &TxnHistory,
    graph: &DependencyGraph,
    anomalies: &mut Vec<Anomaly>,
) -> bool {
    let all_edges = DATA_EDGES.union(EdgeKinds::PROCESS).union(EdgeKinds::REALTIME);
    if !graph.has_cycle(all_edges) {
        return false;
    }
    let has_predicate_edges = graph.edges.iter().any(|edge| edge.kind == EdgeKind::PredicateRw);
    let mut work = 0;
    for order in ExtraOrder::ALL.into_iter().filter(|order| *order >= first_order) {
        for class in &CLASSES {
            let Some(name) = class.name(order) else { continue };
            let is_reported = anomalies.iter().any(|anomaly| anomaly.name == name);
            let lacks_edges = class.needs_predicate_edge() && !has_predicate_edges;
            if is_reported || lacks_edges || !is_worth_searching(class, order, anomalies) {
                continue;
            }
            let kinds = class.other_edges.union(order.edges());
            // The components must also contain the cycle's first edge.
            let component_kinds = match class.first_edge {
                EdgeKind::Rw => kinds.union(EdgeKinds::RW),
                EdgeKind::PredicateRw => kinds.union(EdgeKinds::PREDICATE_RW),
                _ => kinds,
            };
            let mut search = CycleSearch::new(graph, kinds, class.shape);
            for component in graph.cyclic_components(component_kinds) {
                if let Some(cycle) =
                    search.find_in_component(&component, class.first_edge, &mut work)
                {
                    anomalies.push(describe_cycle(history, name, &cycle));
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

/// Whether a cycle of this class and order could add anything to the anomalies found so far.
fn is_worth_searching(class: &CycleClass, order: ExtraOrder, found: &[Anomaly]) -> bool {
    // A special case of G-single can exist only if G-single itself was found.
    let is_g_single = |anomaly: &Anomaly| matches!(anomaly.name, "G-single" | "G-single-item");
    if class.shape.refines_g_single() && !found.iter().any(is_g_single) {
        return false;
    }
    // The catch-all class would otherwise repeat a cycle that has a more precise name.
    if class.shape == CycleShape::Remaining && !allows(found, "serializable") {
        return false;
    }
    // A session or real-time cycle adds nothing if the weakest level that forbids it is already
    // violated. Snapshot isolation allows two adjacent `rw`, so those take a serializable level.
    let has_adjacent_rw = matches!(class.shape, CycleShape::Adjacent | CycleShape::Remaining);
    let forbidding_level = match order {
        ExtraOrder::None => return true,
        ExtraOrder::Session if has_adjacent_rw => "strong-session-serializable",
        ExtraOrder::Session => "strong-session-snapshot-isolation",
        ExtraOrder::RealTime if has_adjacent_rw => "strict-serializable",
        ExtraOrder::RealTime => "strong-snapshot-isolation",
    };
    allows(found, forbidding_level)
}

/// A node together with the path state in which the search has reached it.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Position {
    node: u32,
    state: PathState,
}

/// How the search first reached a `Position`.
#[derive(Clone, Copy, Default)]
struct Arrival {
    edge_index: u32,
    /// The path state at the edge's source.
    previous_state: PathState,
}

/// The search for a cycle of one class. Its tables are reused for all starting edges.
struct CycleSearch<'g> {
    graph: &'g DependencyGraph,
    /// The kinds of edge that may follow the first one.
    kinds: EdgeKinds,
    shape: CycleShape,
    /// Generation of the last visit, by node and path state.
    visited: Vec<[u32; PATH_STATES]>,
    /// Indexed by node and path state.
    arrivals: Vec<[Arrival; PATH_STATES]>,
    /// Incremented for each search, so that `visited` never needs clearing.
    generation: u32,
    /// For each node, the ID of the last component that contained it.
    component: Vec<u32>,
    /// The ID of the component being searched.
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
            arrivals: alloc::vec![[Arrival::default(); PATH_STATES]; nodes],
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
    fn transition(&self, state: PathState, kind: EdgeKind) -> Option<PathState> {
        // An edge out of a hub only continues the dependency that entered the hub.
        if kind == EdgeKind::FromHub {
            return Some(state);
        }
        let is_rw = matches!(kind, EdgeKind::Rw | EdgeKind::PredicateRw);
        let is_complete = state == PathState::Complete;
        match self.shape {
            CycleShape::Any
            | CycleShape::Remaining
            | CycleShape::SingleKey
            | CycleShape::EarlierRead
            | CycleShape::SameRead => Some(state),
            // The second edge must complete the pair, after which any edge may follow.
            CycleShape::Adjacent => (is_complete || is_rw).then_some(PathState::Complete),
            CycleShape::AdjacentPredicate => {
                (is_complete || kind == EdgeKind::PredicateRw).then_some(PathState::Complete)
            }
            CycleShape::NonAdjacent if is_rw => match state {
                PathState::AfterFirstRw | PathState::AfterLaterRw => None,
                PathState::AwaitingSecondRw | PathState::Complete => Some(PathState::AfterLaterRw),
            },
            CycleShape::NonAdjacent => Some(match state {
                PathState::AfterFirstRw | PathState::AwaitingSecondRw => {
                    PathState::AwaitingSecondRw
                }
                PathState::AfterLaterRw | PathState::Complete => PathState::Complete,
            }),
        }
    }

    /// Whether closing the cycle with `last` gives the required shape.
    fn accepts(&self, state: PathState, first: Edge, last: Edge) -> bool {
        // Two statements of the transaction that starts the cycle: one observes a write (`last`),
        // and one misses a write (`first`).
        let observing_read = if last.kind == EdgeKind::Wr { last.statement_index() } else { None };
        let statements = observing_read.zip(first.statement_index());
        match self.shape {
            CycleShape::Any | CycleShape::Remaining | CycleShape::SingleKey => true,
            CycleShape::EarlierRead => {
                statements.is_some_and(|(observing_read, stale_read)| observing_read < stale_read)
            }
            CycleShape::SameRead => {
                statements.is_some_and(|(observing_read, stale_read)| observing_read == stale_read)
            }
            CycleShape::NonAdjacent | CycleShape::Adjacent | CycleShape::AdjacentPredicate => {
                state == PathState::Complete
            }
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
        let start_state =
            if tracks_adjacency { PathState::AfterFirstRw } else { PathState::Complete };
        let start = Position { node: first.to, state: start_state };
        let mut queue = VecDeque::from([start]);
        self.visited[first.to as usize][start_state as usize] = self.generation;
        while let Some(position) = queue.pop_front() {
            let Position { node, state } = position;
            // A hub must not make a transaction depend on itself, so note who entered it.
            let came_from = graph.is_hub(node).then(|| {
                if position == start {
                    first.from
                } else {
                    graph.edges[self.arrival(position).edge_index as usize].from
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
                    let is_hub_loop = node == first.to && graph.is_hub(node);
                    if is_hub_loop || !self.accepts(next_state, first, edge) {
                        continue;
                    }
                    return Some(self.reconstruct_path(first, start, position, edge));
                }
                let visited = &mut self.visited[edge.to as usize][next_state as usize];
                if *visited != self.generation {
                    *visited = self.generation;
                    self.arrivals[edge.to as usize][next_state as usize] =
                        Arrival { edge_index: edge_index as u32, previous_state: state };
                    queue.push_back(Position { node: edge.to, state: next_state });
                }
            }
        }
        None
    }

    fn arrival(&self, position: Position) -> Arrival {
        self.arrivals[position.node as usize][position.state as usize]
    }

    /// The cycle that consists of `first`, the path found from `start` to `end`, and `last`.
    fn reconstruct_path(
        &self,
        first: Edge,
        start: Position,
        end: Position,
        last: Edge,
    ) -> Vec<Edge> {
        let mut edges = Vec::from([last]);
        let mut position = end;
        while position != start {
            let arrival = self.arrival(position);
            let edge = self.graph.edges[arrival.edge_index as usize];
            edges.push(edge);
            position = Position { node: edge.from, state: arrival.previous_state };
        }
        edges.push(first);
        edges.reverse();
        edges
    }
}
