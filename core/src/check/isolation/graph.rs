//! A graph of dependencies: transactions, and hubs through which many depend on many.

use crate::base::order;
use crate::check::symbol::Symbol;
use alloc::vec::Vec;

/// How one transaction depends on another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// It has replaced what the other one wrote.
    Ww,
    /// It has read what the other one wrote.
    Wr,
    /// It has replaced what the other one read.
    Rw,
    /// It came later, of the same client.
    Process,
    /// It came later.
    Realtime,
    /// It goes on from a hub.
    Pass,
    /// It let a row fit that the other one had looked for, and not found.
    Search,
}

impl Kind {
    const fn bit(self) -> u8 {
        1 << self as u8
    }
}

/// Several kinds of dependencies.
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

/// One dependency, with the key and the value that show it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) kind: Kind,
    pub(super) key: Symbol,
    pub(super) value: Symbol,
}

/// The dependencies of a history. Nodes below `transactions` are these, the others are hubs.
#[derive(Clone, Debug, Default)]
pub(super) struct Graph {
    pub(super) transactions: u32,
    pub(super) nodes: u32,
    pub(super) edges: Vec<Edge>,
    /// Where the edges of each node begin, once they are in order.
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

    pub(super) fn add(&mut self, (from, to): (u32, u32), kind: Kind, key: Symbol, value: Symbol) {
        if from != to {
            self.edges.push(Edge { from, to, kind, key, value });
        }
    }

    pub(super) fn is_hub(&self, node: u32) -> bool {
        node >= self.transactions
    }

    /// Puts the edges in the order of the nodes that they leave.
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

    /// The places of the edges that leave a node.
    pub(super) fn of(&self, node: u32) -> core::ops::Range<usize> {
        self.starts[node as usize] as usize..self.starts[node as usize + 1] as usize
    }

    /// Sets of nodes that all lead to each other by these kinds of edges, each of two transactions at least; the
    /// smallest first. Tarjan's way, without recursion.
    pub(super) fn knots(&self, kinds: Kinds) -> Vec<Vec<u32>> {
        self.knots_from(kinds, false)
    }

    /// True if there is such a set. Most edges lead to later transactions, so a search from the last one stays shallow.
    pub(super) fn has_knot(&self, kinds: Kinds) -> bool {
        !self.knots_from(kinds, true).is_empty()
    }

    fn knots_from(&self, kinds: Kinds, backwards: bool) -> Vec<Vec<u32>> {
        const UNSEEN: u32 = u32::MAX;
        let count = self.nodes as usize;
        let (mut order, mut low) = (alloc::vec![UNSEEN; count], alloc::vec![0_u32; count]);
        let mut waiting = alloc::vec![false; count];
        let (mut stack, mut path): (Vec<u32>, Vec<(u32, usize)>) = (Vec::new(), Vec::new());
        let (mut next, mut knots) = (0, Vec::new());
        for root in 0..self.nodes {
            let root = if backwards { self.nodes - 1 - root } else { root };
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
                    let knot = stack.split_off(from);
                    knot.iter().for_each(|it| waiting[*it as usize] = false);
                    if knot.iter().filter(|it| !self.is_hub(**it)).count() > 1 {
                        knots.push(knot);
                    }
                }
            }
        }
        order::sort_by_key(&mut knots, Vec::len);
        knots
    }
}
