//! Cycles of dependencies, by the names that they have.
//!
//! | name | a cycle |
//! | --- | --- |
//! | G0 | of `ww` alone |
//! | G1c | of `ww` and `wr` |
//! | G-single | with one `rw` |
//! | G-nonadjacent | with several `rw`, of which no two follow each other |
//! | G2 | with any |
//!
//! Each is called `-item` if no search for rows is needed for it. Each may need that a client sees its own transactions in their order (`-process`), or all see all in the order in
//! which they were (`-realtime`). For each name the first cycle in the smallest knot is told, as short as it goes.

use super::graph::{Edge, Graph, Kind, Kinds};
use super::history::Transactions;
use super::level::{Level, missed};
use super::{Anomaly, Dependence, Link};
use crate::check::symbol::ABSENT;
use alloc::collections::VecDeque;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// What a cycle is made of.
struct Class {
    /// Its names: by dependencies alone, with the order of each client, with the order of all.
    names: [&'static str; 3],
    /// The kind of edge that there must be.
    first: Kind,
    /// The kinds of the others.
    others: Kinds,
    /// How its `rw` lie, those of searches among them.
    form: Form,
}

/// How the `rw` of a cycle lie to each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// There is one at most.
    Any,
    /// There are several, and no two follow each other.
    Apart,
    /// Two follow each other.
    Joined,
    /// A search follows the first one.
    Sought,
}

/// How far a way has come: by a `rw` just now (or still to come, where two must follow each other), and by a second one.
const BY_RW: u8 = 1;
const SECOND: u8 = 2;

const PLAIN: Kinds = Kinds::WW.and(Kinds::WR);
/// The same with what somebody has replaced, or let fit.
const ANTI: Kinds = PLAIN.and(Kinds::RW).and(Kinds::SEARCH);

const CLASSES: [Class; 9] = [
    Class {
        names: ["G0", "G0-process", "G0-realtime"],
        first: Kind::Ww,
        others: Kinds::WW,
        form: Form::Any,
    },
    Class {
        names: ["G1c", "G1c-process", "G1c-realtime"],
        first: Kind::Wr,
        others: PLAIN,
        form: Form::Any,
    },
    Class {
        names: ["G-single-item", "G-single-item-process", "G-single-item-realtime"],
        first: Kind::Rw,
        others: PLAIN,
        form: Form::Any,
    },
    Class {
        names: ["G-nonadjacent-item", "G-nonadjacent-item-process", "G-nonadjacent-item-realtime"],
        first: Kind::Rw,
        others: PLAIN.and(Kinds::RW),
        form: Form::Apart,
    },
    Class {
        names: ["G2-item", "G2-item-process", "G2-item-realtime"],
        first: Kind::Rw,
        others: PLAIN.and(Kinds::RW),
        form: Form::Joined,
    },
    Class { names: ["G-single", "", ""], first: Kind::Search, others: PLAIN, form: Form::Any },
    Class {
        names: ["G-nonadjacent", "", ""],
        first: Kind::Search,
        others: ANTI,
        form: Form::Apart,
    },
    Class { names: ["G2", "", ""], first: Kind::Search, others: ANTI, form: Form::Joined },
    // The search may be the second of two that follow each other.
    Class { names: ["G2", "", ""], first: Kind::Rw, others: ANTI, form: Form::Sought },
];

/// So many edges are followed before the search is given up.
const WORK_MAX: u64 = 200_000_000;

/// The weakest levels that forbid cycles which need an order of each client, or of all: those with two `rw` that
/// follow each other are allowed by more.
const ORDERED: [[Level; 2]; 2] = [
    ["strong-session-snapshot-isolation", "strong-session-serializable"],
    ["strong-snapshot-isolation", "strict-serializable"],
];

/// Adds the cycles of a history to what else was found, each name once; true if the search was given up.
pub(super) fn find(history: &Transactions, graph: &Graph, found: &mut Vec<Anomaly>) -> bool {
    let all = ANTI.and(Kinds::PROCESS).and(Kinds::REALTIME);
    let mut work = 0;
    if !graph.has_knot(all) {
        return false;
    }
    let searches = graph.edges.iter().any(|edge| edge.kind == Kind::Search);
    // Who sees all in their order sees its own so, too.
    let orders = [Kinds::NONE, Kinds::PROCESS, Kinds::REALTIME];
    for (order, extra) in orders.into_iter().enumerate() {
        for class in &CLASSES {
            let sought = class.first == Kind::Search || class.form == Form::Sought;
            let known = found.iter().any(|anomaly| anomaly.name == class.names[order]);
            if class.names[order].is_empty() || known || sought && !searches {
                continue;
            }
            // What forbids it is ruled out already: it says no more.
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

/// A search for the shortest way back.
struct Search<'g> {
    graph: &'g Graph,
    kinds: Kinds,
    form: Form,
    /// In which search a node was reached last, by how far the way had come; and by which edge.
    reached: Vec<[u32; 4]>,
    by: Vec<[(u32, u8); 4]>,
    round: u32,
    /// In which knot a node is, by its number.
    knot: Vec<u32>,
    knots: u32,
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
        }
    }

    /// A cycle in a knot with an edge of that kind.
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

    /// How far a way has come by one more edge; nothing if it may not take it.
    fn onward(&self, state: u8, kind: Kind) -> Option<u8> {
        let by_rw = state & BY_RW != 0;
        match (self.form, kind) {
            (_, Kind::Pass) | (Form::Any, _) => Some(state),
            (Form::Apart, Kind::Rw | Kind::Search) => (!by_rw).then_some(BY_RW | SECOND),
            (Form::Apart, _) => Some(state & SECOND),
            (Form::Joined, Kind::Rw) | (Form::Joined | Form::Sought, Kind::Search) => Some(0),
            (Form::Joined | Form::Sought, _) => (!by_rw).then_some(0),
        }
    }

    /// True if a cycle may end so.
    fn ends(&self, state: u8) -> bool {
        match self.form {
            Form::Any => true,
            Form::Apart => state == SECOND,
            Form::Joined | Form::Sought => state == 0,
        }
    }

    /// The shortest way from the end of an edge to its beginning, with that edge before it.
    fn back(&mut self, first: Edge, work: &mut u64) -> Option<Vec<Edge>> {
        self.round += 1;
        let graph = self.graph;
        let start = if self.form == Form::Any { 0 } else { BY_RW };
        let mut line = VecDeque::from([(first.to, start)]);
        self.reached[first.to as usize][start as usize] = self.round;
        while let Some((node, state)) = line.pop_front() {
            for at in graph.of(node) {
                *work += 1;
                let edge = graph.edges[at];
                if !self.kinds.has(edge.kind) || self.knot[edge.to as usize] != self.knots {
                    continue;
                }
                let Some(now) = self.onward(state, edge.kind) else { continue };
                if edge.to == first.from {
                    // From a hub one does not go back to where one came from.
                    let turns = node == first.to && graph.is_hub(node);
                    if turns || !self.ends(now) {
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

/// A cycle in words.
fn told(history: &Transactions, name: &'static str, edges: &[Edge]) -> Anomaly {
    let count = history.all.len() as u32;
    let place = |node: u32| history.all.get(node as usize).map_or(0, |it| it.place);
    let (mut cycle, mut links) = (Vec::new(), Vec::new());
    let mut edges = edges.iter().peekable();
    while let Some(edge) = edges.next() {
        let mut to = edge.to;
        // A hub is no transaction: what counts is whom it leads to.
        while to >= count {
            let Some(onward) = edges.next() else { break };
            to = onward.to;
        }
        let (key, value) = (history.words.shown(edge.key), history.words.shown(edge.value));
        let words = match edge.kind {
            Kind::Ww => format!("has its write of {key} replaced by"),
            Kind::Wr => format!("wrote {key} = {value}, which was read by"),
            Kind::Rw if edge.value == ABSENT => format!("did not see {key} as written by"),
            Kind::Rw => format!("read {key} up to {value}, which was replaced by"),
            Kind::Search => format!("did not find {key} = {value} as written by"),
            Kind::Process => String::from("was before, of the same client,"),
            Kind::Realtime | Kind::Pass => String::from("had ended before the beginning of"),
        };
        cycle.push((edge.from, format!("{words} T{}", place(to))));
        let how = match edge.kind {
            Kind::Ww => Dependence::Replaced,
            Kind::Wr => Dependence::Read,
            Kind::Rw => Dependence::Outdated,
            Kind::Search => Dependence::Appeared,
            Kind::Process | Kind::Realtime | Kind::Pass => Dependence::Later,
        };
        let key = if how == Dependence::Later { "" } else { key };
        let (key, value) = (String::from(key), String::from(value));
        links.push(Link { from: edge.from, to, how, key, value });
    }
    let steps: Vec<String> =
        cycle.iter().map(|(from, words)| format!("T{} {words}", place(*from))).collect();
    Anomaly { name, words: steps.join("; "), cycle, links }
}
