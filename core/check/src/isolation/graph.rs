//! The graph of dependencies between transactions.
//!
//! `versions` and `exact` add the edges and call `build_index`, after which `cycle` can search the
//! graph with the help of its strongly connected `components`.
//!
//! Some dependencies relate many transactions to many others. For example, if 1,000 transactions
//! end before 1,000 others begin, real-time order has a million edges. A hub represents them with
//! 2,000: each source points to the hub, and the hub to each target. The parent module defines the
//! other terms.

mod components;

use super::history::{Transaction, TxnOutcome};
use crate::history::OPEN;
use crate::symbol::{ABSENT, Symbol};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;

/// The reason why an edge's source must precede its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EdgeKind {
    /// The target overwrote the source's write.
    Ww,
    /// The target read the source's write.
    Wr,
    /// Anti-dependency: the target overwrote a version that the source read.
    Rw,
    /// Session order: the same client (a "process" in Jepsen) ran the source before the target.
    Process,
    /// The target began after the source ended.
    Realtime,
    /// Leaves a hub. A path from one transaction through hubs to another counts as one dependency,
    /// of the kind of its first edge.
    FromHub,
    /// Predicate anti-dependency: the target changed whether a row matches a predicate that the
    /// source read.
    PredicateRw,
}

impl EdgeKind {
    const fn bit(self) -> u8 {
        1 << self as u8
    }
}

/// A bit set of `EdgeKind`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EdgeKinds(u8);

impl EdgeKinds {
    /// Includes `FromHub`, so that any set built on `WW` can follow paths through hubs.
    pub(super) const WW: Self = Self(EdgeKind::Ww.bit() | EdgeKind::FromHub.bit());
    pub(super) const WR: Self = Self(EdgeKind::Wr.bit());
    pub(super) const RW: Self = Self(EdgeKind::Rw.bit());
    pub(super) const PROCESS: Self = Self(EdgeKind::Process.bit());
    pub(super) const REALTIME: Self = Self(EdgeKind::Realtime.bit());
    pub(super) const PREDICATE_RW: Self = Self(EdgeKind::PredicateRw.bit());
    pub(super) const NONE: Self = Self(0);

    pub(super) const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) fn contains(self, kind: EdgeKind) -> bool {
        self.0 & kind.bit() != 0
    }
}

/// A dependency, with the key and value that witness it; `ABSENT` for session and real-time order.
#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) kind: EdgeKind,
    pub(super) key: Symbol,
    pub(super) value: Symbol,
    /// Index, within its transaction, of the read that witnesses the edge, or `UNKNOWN_STATEMENT`.
    statement_index: u16,
    /// A third transaction from which the edge was deduced. For `Rw`, the writer of the version
    /// read. For `Ww`, the transaction whose read reveals the order of the two writes.
    /// `NO_PREMISE_TXN` if there is none.
    premise_txn: u32,
}

// A graph may have millions of edges, so `Edge` uses reserved values instead of `Option`s. Its
// accessors hide them.
/// Stands for no statement, or for an index too large for a `u16`.
const UNKNOWN_STATEMENT: u16 = u16::MAX;
const NO_PREMISE_TXN: u32 = u32::MAX;

impl Edge {
    pub(super) fn statement_index(&self) -> Option<u16> {
        (self.statement_index != UNKNOWN_STATEMENT).then_some(self.statement_index)
    }

    pub(super) fn premise_txn(&self) -> Option<u32> {
        (self.premise_txn != NO_PREMISE_TXN).then_some(self.premise_txn)
    }
}

/// The read that witnesses a dependency.
#[derive(Clone, Copy, Debug)]
pub(super) struct Evidence {
    pub(super) key: Symbol,
    pub(super) value: Symbol,
    /// Statement index within the transaction.
    pub(super) statement_index: usize,
    pub(super) premise_txn: Option<u32>,
}

/// A transaction from which edges may start, with the evidence for them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Witness {
    pub(super) txn: u32,
    pub(super) evidence: Evidence,
}

/// The call or return of a transaction. The derived order is by time. At equal times, calls come
/// first, so that the transactions count as concurrent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct TxnEvent {
    time: u32,
    is_return: bool,
    txn: u32,
}

/// The dependencies of a history. Nodes `0..transaction_count` are transactions; the rest are hubs.
#[derive(Clone, Debug, Default)]
pub(super) struct DependencyGraph {
    pub(super) transaction_count: u32,
    pub(super) node_count: u32,
    pub(super) edges: Vec<Edge>,
    /// Start of each node's edges. Valid after `build_index`.
    edge_offsets: Vec<u32>,
}

impl DependencyGraph {
    /// A graph without edges.
    pub(super) fn new(transaction_count: u32) -> Self {
        Self { transaction_count, node_count: transaction_count, ..Self::default() }
    }

    pub(super) fn add_hub(&mut self) -> u32 {
        self.node_count += 1;
        self.node_count - 1
    }

    pub(super) fn add_edge(
        &mut self,
        from: u32,
        to: u32,
        kind: EdgeKind,
        key: Symbol,
        value: Symbol,
    ) {
        let statement_index = usize::from(UNKNOWN_STATEMENT);
        let evidence = Evidence { key, value, statement_index, premise_txn: None };
        self.add_edge_with_evidence(from, to, kind, evidence);
    }

    /// Adds an edge, unless it would make a transaction depend on itself.
    pub(super) fn add_edge_with_evidence(
        &mut self,
        from: u32,
        to: u32,
        kind: EdgeKind,
        evidence: Evidence,
    ) {
        if from == to {
            return;
        }
        self.edges.push(Edge {
            from,
            to,
            kind,
            key: evidence.key,
            value: evidence.value,
            statement_index: u16::try_from(evidence.statement_index).unwrap_or(UNKNOWN_STATEMENT),
            premise_txn: evidence.premise_txn.unwrap_or(NO_PREMISE_TXN),
        });
    }

    /// Adds session and real-time edges between the included transactions.
    pub(super) fn add_session_and_real_time_edges(
        &mut self,
        transactions: &[Transaction],
        include: impl Fn(usize) -> bool,
    ) {
        let mut last_by_client: BTreeMap<Symbol, u32> = BTreeMap::new();
        let mut events: Vec<TxnEvent> = Vec::new();
        for (txn, transaction) in (0..).zip(transactions) {
            if !include(txn as usize) {
                continue;
            }
            events.push(TxnEvent { time: transaction.call_time, is_return: false, txn });
            if let Some(previous) = last_by_client.get(&transaction.client) {
                self.add_edge(*previous, txn, EdgeKind::Process, ABSENT, ABSENT);
            }
            // Only an acknowledged commit precedes anything. Any other may take effect later.
            if transaction.return_time != OPEN && transaction.outcome == TxnOutcome::Committed {
                events.push(TxnEvent { time: transaction.return_time, is_return: true, txn });
                last_by_client.insert(transaction.client, txn);
            }
        }
        events.sort();
        self.add_real_time_edges(events);
    }

    /// Represents real-time order by a chain of hubs. Each commit points to the next hub in time,
    /// and each hub points to its successor and to the transactions that begin before that one.
    /// A path thus leads from a commit to every transaction that begins later. `events` must be
    /// sorted.
    fn add_real_time_edges(&mut self, events: Vec<TxnEvent>) {
        let (mut ended, mut time_hub): (Vec<u32>, Option<u32>) = (Vec::new(), None);
        for TxnEvent { is_return, txn, .. } in events {
            if is_return {
                ended.push(txn);
                continue;
            }
            if !ended.is_empty() {
                let next_hub = self.add_hub();
                if let Some(previous) = time_hub {
                    self.add_edge(previous, next_hub, EdgeKind::FromHub, ABSENT, ABSENT);
                }
                for previous in ended.drain(..) {
                    self.add_edge(previous, next_hub, EdgeKind::Realtime, ABSENT, ABSENT);
                }
                time_hub = Some(next_hub);
            }
            if let Some(time_hub) = time_hub {
                self.add_edge(time_hub, txn, EdgeKind::FromHub, ABSENT, ABSENT);
            }
        }
    }

    pub(super) fn is_hub(&self, node: u32) -> bool {
        node >= self.transaction_count
    }

    /// Sorts the edges by source node, with a counting sort. This must follow the last added edge
    /// and precede any search.
    pub(super) fn build_index(&mut self) {
        // Counts are stored two slots to the right. After the prefix sum, slot `n + 1` is the write
        // cursor of node `n`, which ends at the start of node `n + 1`.
        self.edge_offsets = alloc::vec![0; self.node_count as usize + 2];
        for edge in &self.edges {
            self.edge_offsets[edge.from as usize + 2] += 1;
        }
        for index in 2..self.edge_offsets.len() {
            self.edge_offsets[index] += self.edge_offsets[index - 1];
        }
        let mut sorted: Vec<Edge> = self.edges.clone();
        for edge in &self.edges {
            let offset = &mut self.edge_offsets[edge.from as usize + 1];
            sorted[*offset as usize] = *edge;
            *offset += 1;
        }
        self.edges = sorted;
    }

    /// The edges that leave `node`, as a range of indexes into `edges`.
    pub(super) fn out_edges(&self, node: u32) -> core::ops::Range<usize> {
        self.edge_offsets[node as usize] as usize..self.edge_offsets[node as usize + 1] as usize
    }
}
