//! The transaction dependency graph. Synthetic hub nodes represent many-to-many dependencies with a
//! linear number of edges.

use super::history::{Fate, Transaction};
use crate::history::OPEN;
use crate::symbol::{ABSENT, Symbol};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// The target overwrote the source's write.
    Ww,
    /// The target read the source's write.
    Wr,
    /// Anti-dependency: the target overwrote a version that the source read.
    Rw,
    /// Session order.
    Process,
    /// The target began after the source ended.
    Realtime,
    /// Continues the edge that entered a hub.
    Pass,
    /// The target made a row match the source's predicate read.
    Search,
}

impl Kind {
    const fn bit(self) -> u8 {
        1 << self as u8
    }
}

/// A bit set of `EdgeKind`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Kinds(u8);

impl Kinds {
    pub(super) const WW: Self = Self(Kind::Ww.bit() | Kind::Pass.bit());
    pub(super) const WR: Self = Self(Kind::Wr.bit());
    pub(super) const RW: Self = Self(Kind::Rw.bit());
    pub(super) const PROCESS: Self = Self(Kind::Process.bit());
    pub(super) const REALTIME: Self = Self(Kind::Realtime.bit());
    pub(super) const SEARCH: Self = Self(Kind::Search.bit());
    pub(super) const NONE: Self = Self(0);

    pub(super) const fn and(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) fn has(self, kind: Kind) -> bool {
        self.0 & kind.bit() != 0
    }
}

/// A dependency, with the key and value that witness it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) kind: Kind,
    pub(super) key: Symbol,
    pub(super) value: Symbol,
    /// Index of the reading statement, or `UNKNOWN_STEP`.
    step: u16,
    /// See `DependencyEdge::source`; `NO_SOURCE` if absent.
    source: u32,
}

/// Statement indexes saturate at this value.
const LATE: u16 = u16::MAX;
const NOBODY: u32 = u32::MAX;

impl Edge {
    pub(super) fn step(&self) -> Option<u16> {
        (self.step != LATE).then_some(self.step)
    }

    pub(super) fn source(&self) -> Option<u32> {
        (self.source != NOBODY).then_some(self.source)
    }
}

/// The read that witnesses a dependency.
#[derive(Clone, Copy, Debug)]
pub(super) struct Evidence {
    pub(super) key: Symbol,
    pub(super) value: Symbol,
    /// Statement index within the transaction.
    pub(super) step: usize,
    pub(super) source: Option<u32>,
}

/// Nodes `0..transactions` are transactions; the rest are hubs.
#[derive(Clone, Debug, Default)]
pub(super) struct Graph {
    pub(super) transactions: u32,
    pub(super) nodes: u32,
    pub(super) edges: Vec<Edge>,
    /// Start of each node's edges. Valid after `build_index`.
    starts: Vec<u32>,
}

impl Graph {
    pub(super) fn new(transactions: u32) -> Self {
        Self { transactions, nodes: transactions, ..Self::default() }
    }

    pub(super) fn hub(&mut self) -> u32 {
        self.nodes += 1;
        self.nodes - 1
    }

    pub(super) fn add(&mut self, ends: (u32, u32), kind: Kind, key: Symbol, value: Symbol) {
        self.derive(ends, kind, Evidence { key, value, step: usize::MAX, source: None });
    }

    pub(super) fn derive(&mut self, (from, to): (u32, u32), kind: Kind, by: Evidence) {
        if from != to {
            let (step, source) =
                (u16::try_from(by.step).unwrap_or(LATE), by.source.unwrap_or(NOBODY));
            self.edges.push(Edge { from, to, kind, key: by.key, value: by.value, step, source });
        }
    }

    /// Adds session and real-time edges between the included transactions.
    pub(super) fn order(&mut self, all: &[Transaction], counts: impl Fn(usize) -> bool) {
        let mut last: BTreeMap<Symbol, u32> = BTreeMap::new();
        let mut moments: Vec<(u32, bool, u32)> = Vec::new();
        for (at, transaction) in (0..).zip(all) {
            if !counts(at as usize) {
                continue;
            }
            moments.push((transaction.call, false, at));
            if transaction.back != OPEN && transaction.fate == Fate::Committed {
                moments.push((transaction.back, true, at));
                if let Some(before) = last.insert(transaction.client, at) {
                    self.add((before, at), Kind::Process, ABSENT, ABSENT);
                }
            }
        }
        moments.sort();
        // Time is a chain of hubs: each commit points to the next hub, and each hub to the
        // transactions that begin after it.
        let (mut ended, mut moment): (Vec<u32>, Option<u32>) = (Vec::new(), None);
        for (_, ends, at) in moments {
            if ends {
                ended.push(at);
                continue;
            }
            if !ended.is_empty() {
                let next = self.hub();
                if let Some(before) = moment {
                    self.add((before, next), Kind::Pass, ABSENT, ABSENT);
                }
                for before in ended.drain(..) {
                    self.add((before, next), Kind::Realtime, ABSENT, ABSENT);
                }
                moment = Some(next);
            }
            if let Some(moment) = moment {
                self.add((moment, at), Kind::Pass, ABSENT, ABSENT);
            }
        }
    }

    pub(super) fn is_hub(&self, node: u32) -> bool {
        node >= self.transactions
    }

    /// Counting-sorts the edges by source node.
    pub(super) fn settle(&mut self) {
        self.starts = alloc::vec![0; self.nodes as usize + 2];
        for edge in &self.edges {
            self.starts[edge.from as usize + 2] += 1;
        }
        for at in 2..self.starts.len() {
            self.starts[at] += self.starts[at - 1];
        }
        let mut placed: Vec<Edge> = self.edges.clone();
        for edge in &self.edges {
            let place = &mut self.starts[edge.from as usize + 1];
            placed[*place as usize] = *edge;
            *place += 1;
        }
        self.edges = placed;
    }

    /// A range of indexes into `edges`.
    pub(super) fn of(&self, node: u32) -> core::ops::Range<usize> {
        self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize
    }

    /// Strongly connected components with at least two transactions, smallest first.
    pub(super) fn knots(&self, kinds: Kinds) -> Vec<Vec<u32>> {
        let mut knots = Vec::new();
        self.components(kinds, false, &mut |nodes| {
            if self.is_knot(nodes) {
                knots.push(nodes.to_vec());
            }
        });
        knots.sort_by_key(Vec::len);
        knots
    }

    fn is_knot(&self, nodes: &[u32]) -> bool {
        nodes.iter().filter(|it| !self.is_hub(**it)).count() > 1
    }

    /// Most edges point to later transactions, so starting at the last one keeps the search
    /// shallow.
    pub(super) fn has_knot(&self, kinds: Kinds) -> bool {
        let mut has = false;
        self.components(kinds, true, &mut |nodes| has |= self.is_knot(nodes));
        has
    }

    /// Ranks nodes so that no edge of these kinds leads upwards. Later transactions tend to rank
    /// lower.
    pub(super) fn heights(&self, kinds: Kinds) -> Vec<u32> {
        let (mut heights, mut next) = (alloc::vec![0; self.nodes as usize], 0);
        self.components(kinds, true, &mut |nodes| {
            nodes.iter().for_each(|node| heights[*node as usize] = next);
            next += 1;
        });
        heights
    }

    /// Visits strongly connected components in reverse topological order (Tarjan, 1972; iterative).
    fn components(&self, kinds: Kinds, backwards: bool, found: &mut dyn FnMut(&[u32])) {
        const UNSEEN: u32 = u32::MAX;
        let count = self.nodes as usize;
        let (mut order, mut low) = (alloc::vec![UNSEEN; count], alloc::vec![0_u32; count]);
        let mut waiting = alloc::vec![false; count];
        let (mut stack, mut path): (Vec<u32>, Vec<(u32, usize)>) = (Vec::new(), Vec::new());
        let mut next = 0;
        for root in 0..self.nodes {
            let root =
                if backwards && !self.is_hub(root) { self.transactions - 1 - root } else { root };
            if order[root as usize] != UNSEEN {
                continue;
            }
            path.push((root, self.of(root).start));
            while let Some((node, at)) = path.last_mut() {
                let (node, of) = (*node as usize, self.of(*node));
                if order[node] == UNSEEN {
                    (order[node], low[node], waiting[node]) = (next, next, true);
                    next += 1;
                    stack.push(node as u32);
                }
                if *at < of.end {
                    let edge = self.edges[*at];
                    *at += 1;
                    let to = edge.to as usize;
                    if !kinds.has(edge.kind) {
                        continue;
                    }
                    if order[to] == UNSEEN {
                        path.push((edge.to, self.of(edge.to).start));
                    } else if waiting[to] {
                        low[node] = low[node].min(order[to]);
                    }
                    continue;
                }
                path.pop();
                if let Some((before, _)) = path.last() {
                    let before = *before as usize;
                    low[before] = low[before].min(low[node]);
                }
                if low[node] == order[node] {
                    let from = stack.iter().rposition(|it| *it as usize == node).unwrap_or(0);
                    stack[from..].iter().for_each(|it| waiting[*it as usize] = false);
                    found(&stack[from..]);
                    stack.truncate(from);
                }
            }
        }
    }
}
