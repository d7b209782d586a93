//! Cycle detection by breadth-first search within strongly connected components, smallest component
//! first. Reports one short cycle per anomaly class.

use super::Anomaly;
use super::class::{ANTI, CLASSES, Form};
use super::graph::{Edge, Graph, Kind, Kinds};
use super::history::Transactions;
use super::level::{Level, missed};
use super::tell::told;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// Path state bits. `AFTER_RW`: the last edge was `rw` (for adjacent shapes, the next must be too).
/// `SECOND_RW`: the path has a second `rw`.
const BY_RW: u8 = 1;
const SECOND: u8 = 2;

/// Edges traversed before the search gives up.
const WORK_MAX: u64 = 200_000_000;

/// Weakest level that forbids a cycle, indexed by order (session, real time) and by whether two
/// `rw` are adjacent.
const ORDERED: [[Level; 2]; 2] = [
    ["strong-session-snapshot-isolation", "strong-session-serializable"],
    ["strong-snapshot-isolation", "strict-serializable"],
];

/// Appends at most one anomaly per class to `found`. Returns true if the work limit was hit.
pub(super) fn find(history: &Transactions, graph: &Graph, found: &mut Vec<Anomaly>) -> bool {
    let all = ANTI.and(Kinds::PROCESS).and(Kinds::REALTIME);
    let mut work = 0;
    if !graph.has_knot(all) {
        return false;
    }
    let searches = graph.edges.iter().any(|edge| edge.kind == Kind::Search);
    // Real-time order subsumes session order.
    let orders = [Kinds::NONE, Kinds::PROCESS, Kinds::REALTIME];
    for (order, extra) in orders.into_iter().enumerate() {
        for class in &CLASSES {
            let sought = class.first == Kind::Search || class.form == Form::Sought;
            let known = found.iter().any(|anomaly| anomaly.name == class.names[order]);
            if class.names[order].is_empty() || known || sought && !searches {
                continue;
            }
            let is_single = |it: &Anomaly| matches!(it.name, "G-single" | "G-single-item");
            if class.form.is_special() && !found.iter().any(is_single) {
                continue;
            }
            // Skip the class if the level that forbids it is already violated.
            let levels = order.checked_sub(1).map(|order| ORDERED[order]);
            let joined = usize::from(class.form == Form::Joined);
            if levels.is_some_and(|levels| is_missed(found, levels[joined])) {
                continue;
            }
            let kinds = class.others.and(extra);
            let within = match class.first {
                Kind::Rw => kinds.and(Kinds::RW),
                Kind::Search => kinds.and(Kinds::SEARCH),
                _ => kinds,
            };
            let mut search = Search::new(graph, kinds, class.form);
            for knot in graph.knots(within) {
                if let Some(cycle) = search.within(&knot, class.first, &mut work) {
                    found.push(told(history, class.names[order], &cycle));
                    break;
                }
                if work > WORK_MAX {
                    return true;
                }
            }
        }
    }
    false
}

fn is_missed(found: &[Anomaly], level: Level) -> bool {
    let (weakest, stronger) = missed(found.iter().map(|anomaly| anomaly.name));
    weakest.contains(&level) || stronger.contains(&level)
}

struct Search<'g> {
    graph: &'g Graph,
    kinds: Kinds,
    form: Form,
    /// Generation of the last visit, by node and path state.
    reached: Vec<[u32; 4]>,
    by: Vec<[(u32, u8); 4]>,
    round: u32,
    /// Component ID by node.
    knot: Vec<u32>,
    knots: u32,
    /// Topological heights. A node below the target cannot reach it, which keeps the search local.
    heights: Vec<u32>,
}

impl<'g> Search<'g> {
    fn new(graph: &'g Graph, kinds: Kinds, form: Form) -> Self {
        let nodes = graph.nodes as usize;
        Self {
            graph,
            kinds,
            form,
            reached: alloc::vec![[0; 4]; nodes],
            by: alloc::vec![[(0, 0); 4]; nodes],
            round: 0,
            knot: alloc::vec![0; nodes],
            knots: 0,
            heights: graph.heights(kinds),
        }
    }

    /// Finds a cycle that starts with an edge of kind `first`.
    fn within(&mut self, knot: &[u32], first: Kind, work: &mut u64) -> Option<Vec<Edge>> {
        self.knots += 1;
        for node in knot {
            self.knot[*node as usize] = self.knots;
        }
        let graph = self.graph;
        for node in knot.iter().filter(|node| !graph.is_hub(**node)) {
            for at in graph.of(*node) {
                let edge = graph.edges[at];
                if edge.kind != first || self.knot[edge.to as usize] != self.knots {
                    continue;
                }
                if let Some(cycle) = self.back(edge, work) {
                    return Some(cycle);
                }
                if *work > WORK_MAX {
                    return None;
                }
            }
        }
        None
    }

    /// The path state after an edge, or `None` if the shape forbids the edge.
    fn onward(&self, state: u8, kind: Kind) -> Option<u8> {
        let by_rw = state & BY_RW != 0;
        match (self.form, kind) {
            (_, Kind::Pass)
            | (Form::Any | Form::OneKey | Form::EarlierRead | Form::SameRead, _) => Some(state),
            (Form::Apart, Kind::Rw | Kind::Search) => (!by_rw).then_some(BY_RW | SECOND),
            (Form::Apart, _) => Some(state & SECOND),
            (Form::Joined, Kind::Rw) | (Form::Joined | Form::Sought, Kind::Search) => Some(0),
            (Form::Joined | Form::Sought, _) => (!by_rw).then_some(0),
        }
    }

    /// Whether closing the cycle with `last` gives the required shape.
    fn ends(&self, state: u8, first: Edge, last: Edge) -> bool {
        let steps = last.step().zip(first.step()).filter(|_| last.kind == Kind::Wr);
        match self.form {
            Form::Any | Form::OneKey => true,
            Form::EarlierRead => steps.is_some_and(|(saw, missed)| saw < missed),
            Form::SameRead => steps.is_some_and(|(saw, missed)| saw == missed),
            Form::Apart => state == SECOND,
            Form::Joined | Form::Sought => state == 0,
        }
    }

    /// Finds the shortest cycle that starts with `first`.
    fn back(&mut self, first: Edge, work: &mut u64) -> Option<Vec<Edge>> {
        self.round += 1;
        let graph = self.graph;
        let start = if self.form == Form::Any || self.form.is_special() { 0 } else { BY_RW };
        let mut line = VecDeque::from([(first.to, start)]);
        self.reached[first.to as usize][start as usize] = self.round;
        while let Some((node, state)) = line.pop_front() {
            // A hub must not make a transaction depend on itself.
            let came_from = graph.is_hub(node).then(|| match (node, state) == (first.to, start) {
                true => first.from,
                false => graph.edges[self.by[node as usize][state as usize].0 as usize].from,
            });
            for at in graph.of(node) {
                *work += 1;
                let edge = graph.edges[at];
                if !self.kinds.has(edge.kind) || self.knot[edge.to as usize] != self.knots {
                    continue;
                }
                let is_below = self.heights[edge.to as usize] < self.heights[first.from as usize];
                let strays = self.form == Form::OneKey && edge.key != first.key;
                if is_below || strays || came_from == Some(edge.to) {
                    continue;
                }
                let Some(now) = self.onward(state, edge.kind) else { continue };
                if edge.to == first.from {
                    // Passing the same hub twice is a lost update, which is reported separately.
                    if node == first.to && graph.is_hub(node) || !self.ends(now, first, edge) {
                        continue;
                    }
                    return Some(self.path(first, start, (node, state), edge));
                }
                let reached = &mut self.reached[edge.to as usize][now as usize];
                if *reached != self.round {
                    *reached = self.round;
                    self.by[edge.to as usize][now as usize] = (at as u32, state);
                    line.push_back((edge.to, now));
                }
            }
        }
        None
    }

    fn path(&self, first: Edge, start: u8, end: (u32, u8), last: Edge) -> Vec<Edge> {
        let (mut node, mut state) = end;
        let mut way = Vec::from([last]);
        while (node, state) != (first.to, start) {
            let (at, before) = self.by[node as usize][state as usize];
            let edge = self.graph.edges[at as usize];
            way.push(edge);
            (node, state) = (edge.from, before);
        }
        way.push(first);
        way.reverse();
        way
    }
}
