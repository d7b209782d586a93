//! Formats dependency cycles. An inferred edge also names its *premise* transaction: for `rw`, the
//! writer of the version read; for `ww`, the reader that reveals the order of the writes.

use super::graph::{Edge, EdgeKind};
use super::history::TxnHistory;
use super::{Anomaly, CycleStep, DependencyEdge, DependencyKind};
use crate::symbol::ABSENT;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

pub(super) fn describe_cycle(history: &TxnHistory, name: &'static str, edges: &[Edge]) -> Anomaly {
    let txn_count = history.transactions.len() as u32;
    let display_id =
        |node: u32| history.transactions.get(node as usize).map_or(0, |it| it.display_id);
    let (mut cycle, mut dependencies) = (Vec::new(), Vec::new());
    let mut edges = edges.iter().peekable();
    while let Some(edge) = edges.next() {
        let mut to = edge.to;
        // Nodes beyond the transactions are hubs, synthetic nodes that stand for many-to-many
        // dependencies. Follow them to the next transaction.
        while to >= txn_count {
            let Some(next_edge) = edges.next() else { break };
            to = next_edge.to;
        }
        let (key, value) = (history.symbols.display(edge.key), history.symbols.display(edge.value));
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
        let (from_id, to_id) = (display_id(edge.from), display_id(to));
        let premise_txn = edge
            .premise_txn()
            .filter(|it| edge.kind == EdgeKind::Ww || ![edge.from, to].contains(it));
        let reasons = match (edge.kind, premise_txn.map(display_id)) {
            (EdgeKind::Rw | EdgeKind::PredicateRw, Some(writer)) => Vec::from([
                format!("wr: T{from_id} read T{writer}'s write of {key}"),
                format!("ww: T{to_id} wrote {key} after T{writer}"),
            ]),
            (EdgeKind::Ww, Some(reader)) => {
                Vec::from([format!("order inferred from T{reader}'s read of {key}")])
            }
            _ => Vec::new(),
        };
        cycle.push(CycleStep {
            from: edge.from,
            description: format!("T{from_id} {relation} T{to_id}"),
            reasons,
        });
        let kind = match edge.kind {
            EdgeKind::Ww => DependencyKind::WriteWrite,
            EdgeKind::Wr => DependencyKind::WriteRead,
            EdgeKind::Rw => DependencyKind::ReadWrite,
            EdgeKind::PredicateRw => DependencyKind::PredicateReadWrite,
            EdgeKind::Process | EdgeKind::Realtime | EdgeKind::FromHub => DependencyKind::Order,
        };
        let key = if kind == DependencyKind::Order { "" } else { key };
        let (key, value) = (String::from(key), String::from(value));
        dependencies.push(DependencyEdge { from: edge.from, to, kind, key, value, premise_txn });
    }
    let format_step = |cycle_step: &CycleStep| match cycle_step.reasons.is_empty() {
        true => cycle_step.description.clone(),
        false => format!("{} ({})", cycle_step.description, cycle_step.reasons.join(", ")),
    };
    let steps: Vec<String> = cycle.iter().map(format_step).collect();
    Anomaly { name, description: steps.join("; "), cycle, edges: dependencies }
}
