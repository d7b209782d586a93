//! Turns a cycle that the search has found into an `Anomaly` that a person can follow.
//!
//! Each edge becomes a sentence, such as "T1 read x = 1, which was overwritten by T2". An inferred
//! edge also gives its premise. The parent module defines *premise* and *hub*.

use super::graph::{Edge, EdgeKind};
use super::history::TxnHistory;
use super::{Anomaly, CycleStep, DependencyEdge, DependencyKind};
use crate::symbol::ABSENT;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Describes the cycle that consists of `edges`, in that order.
pub(super) fn describe_cycle(history: &TxnHistory, name: &'static str, edges: &[Edge]) -> Anomaly {
    let txn_count = history.transactions.len() as u32;
    let (mut cycle, mut dependencies) = (Vec::new(), Vec::new());
    let mut edges = edges.iter();
    while let Some(edge) = edges.next() {
        // Nodes beyond the transactions are hubs. Follow them to the next transaction.
        let mut to = edge.to;
        while to >= txn_count {
            let Some(next_edge) = edges.next() else { break };
            to = next_edge.to;
        }
        let dependency = dependency_edge(history, edge, to);
        cycle.push(describe_step(history, edge, &dependency));
        dependencies.push(dependency);
    }
    let steps: Vec<String> = cycle.iter().map(format_step).collect();
    Anomaly { name, description: steps.join("; "), cycle, edges: dependencies }
}

/// The public form of an edge that leads, perhaps through hubs, to the transaction `to`.
fn dependency_edge(history: &TxnHistory, edge: &Edge, to: u32) -> DependencyEdge {
    let kind = match edge.kind {
        EdgeKind::Ww => DependencyKind::WriteWrite,
        EdgeKind::Wr => DependencyKind::WriteRead,
        EdgeKind::Rw => DependencyKind::ReadWrite,
        EdgeKind::PredicateRw => DependencyKind::PredicateReadWrite,
        EdgeKind::Process | EdgeKind::Realtime | EdgeKind::FromHub => DependencyKind::Order,
    };
    let key = if kind == DependencyKind::Order { "" } else { history.symbols.display(edge.key) };
    let value = history.symbols.display(edge.value);
    // A premise that is one of the edge's ends adds nothing, except that the read which orders two
    // writes may well be by one of the writers.
    let is_informative = |txn: &u32| edge.kind == EdgeKind::Ww || ![edge.from, to].contains(txn);
    let premise_txn = edge.premise_txn().filter(is_informative);
    DependencyEdge { from: edge.from, to, kind, key: key.into(), value: value.into(), premise_txn }
}

fn describe_step(history: &TxnHistory, edge: &Edge, dependency: &DependencyEdge) -> CycleStep {
    let display_id =
        |node: u32| history.transactions.get(node as usize).map_or(0, |txn| txn.display_id);
    let DependencyEdge { key, value, .. } = dependency;
    let relation = match edge.kind {
        EdgeKind::Ww => format!("wrote {key}, which was overwritten by"),
        EdgeKind::Wr => format!("wrote {key} = {value}, which was read by"),
        EdgeKind::Rw if edge.value == ABSENT => format!("missed the write of {key} by"),
        EdgeKind::Rw => format!("read {key} = {value}, which was overwritten by"),
        EdgeKind::PredicateRw => {
            format!("ran a predicate read that missed {key} = {value}, written by")
        }
        EdgeKind::Process => String::from("ran in the same session before"),
        EdgeKind::Realtime | EdgeKind::FromHub => String::from("completed before the start of"),
    };
    let (from_id, to_id) = (display_id(dependency.from), display_id(dependency.to));
    let reasons = match (edge.kind, dependency.premise_txn.map(display_id)) {
        (EdgeKind::Rw | EdgeKind::PredicateRw, Some(writer)) => Vec::from([
            format!("wr: T{from_id} read T{writer}'s write of {key}"),
            format!("ww: T{to_id} wrote {key} after T{writer}"),
        ]),
        (EdgeKind::Ww, Some(reader)) => {
            Vec::from([format!("order inferred from T{reader}'s read of {key}")])
        }
        _ => Vec::new(),
    };
    CycleStep { from: edge.from, description: format!("T{from_id} {relation} T{to_id}"), reasons }
}

fn format_step(step: &CycleStep) -> String {
    if step.reasons.is_empty() {
        return step.description.clone();
    }
    format!("{} ({})", step.description, step.reasons.join(", "))
}
