//! The isolation checker, after Elle (Kingsbury and Alvaro, 2020), with the anomaly names of Adya
//! (1999).
//!
//! Searching for a serial order of the transactions would be expensive. The checker instead builds
//! a graph in which an edge says that one transaction must precede another. A cycle means that no
//! serial order exists, and the kinds of its edges tell which isolation levels forbid it. For
//! example, if T1 reads `x` and writes `y` while T2 reads `y` and writes `x`, and neither sees the
//! other's write, then each must precede the other. This write skew violates serializability, but
//! not snapshot isolation.
//!
//! The edges depend on the order of each key's versions. `check` infers that order from the reads
//! (`versions`), and `blind_writes` deals with what they leave open. `check_exact` is given the
//! order by the database instead, and also handles predicate reads. Both then search the graph
//! (`cycle`) for each class of cycle (`class`), and `level` maps the anomalies to the violated
//! levels. Showing that a graph has no cycle takes linear time. The searches for particular cycles
//! and version orders have work limits, and leave a level undecided if they reach them. A run
//! that is too long to check at once is checked through a sliding `window`.
//!
//! # Terms
//!
//! - A key holds a *register*, whose value a write replaces, or a *list*, to which transactions
//!   append. Its *version order* is the order in which the writes to it took effect.
//! - There is a *write dependency* (`ww`) from T1 to T2 if T2 overwrote T1's version, a *read
//!   dependency* (`wr`) if T2 read it, and an *anti-dependency* (`rw`) if T2 overwrote a version
//!   that T1 read.
//! - A *predicate* `rw` leads from a query to a later write that changes which rows match it (a
//!   phantom). Other `rw` edges are *item* anti-dependencies. All of these are *data edges*.
//! - Some levels also respect *session order*, the order of one client's transactions, or real-time
//!   order. Elle calls a session a *process*.
//! - The *premise* of an inferred edge is a third transaction on which the inference rests. For
//!   `rw`, it is the writer of the version read. For `ww`, it is the reader that reveals the order.
//! - A *hub* is a graph node that is no transaction. It stands for the edges from each of its
//!   predecessors to each of its successors.
//!
//! Transactions are identified by their index in the history.

mod blind_writes;
mod class;
mod cycle;
mod display;
mod exact;
mod graph;
mod history;
mod level;
mod versions;
mod window;

pub use exact::{StatementRead, Version, VisibleVersion, check_exact};
pub use history::{MicroOp, Transaction, TxnHistory, TxnOutcome};
pub use level::{LEVELS, Level, ViolatedLevels, implied_anomalies, weakest};
pub use window::{Coverage, Window};

use alloc::string::String;
use alloc::vec::Vec;

/// One occurrence of a phenomenon that some isolation level forbids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Anomaly {
    /// For example `G-single-item`.
    pub name: &'static str,
    pub description: String,
    /// One step per edge of a cycle found in the dependency graph; the last leads back to the
    /// first. Empty for anomalies that are detected without the cycle search, such as dirty reads
    /// and lost updates, even if their `edges` form a cycle.
    pub cycle: Vec<CycleStep>,
    /// The dependencies that make up the anomaly, parallel to `cycle` if that is not empty.
    /// Otherwise `check_exact` gives the `wr` edge of a forbidden read or the `rw` and `ww` edges
    /// of a lost update, and `check` gives none.
    pub edges: Vec<DependencyEdge>,
}

/// A human-readable edge of a cycle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CycleStep {
    /// Index of the source transaction.
    pub from: u32,
    pub description: String,
    /// Premises of an inferred edge; empty if observed directly.
    pub reasons: Vec<String>,
}

/// The reason why one transaction must precede another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
pub enum DependencyKind {
    /// Write dependency (`ww`).
    WriteWrite,
    /// Read dependency (`wr`).
    WriteRead,
    /// Item anti-dependency (`rw`).
    ReadWrite,
    /// Predicate anti-dependency (a phantom).
    PredicateReadWrite,
    /// Session or real-time order.
    Order,
}

/// Transaction `to` must be serialized after `from`.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct DependencyEdge {
    /// Transaction index.
    pub from: u32,
    /// Transaction index.
    pub to: u32,
    pub kind: DependencyKind,
    /// Empty for session and real-time edges.
    pub key: String,
    /// The value of `key` (for a list, the element) that witnesses the edge:
    /// - `wr`: the value that `from` wrote and `to` read.
    /// - `rw`: the value that `from` read and `to` superseded.
    /// - Predicate `rw`: the value that `to` wrote, which changes whether the row matches `from`'s
    ///   predicate.
    /// - `ww`: the value that `to` wrote, if its position in the version order is known or was
    ///   read from a list; otherwise the value that `from` wrote, or `null` if the order comes from
    ///   `blind_writes`.
    ///
    /// Meaningless for `Order`. Empty unless the edge corresponds to a step of `Anomaly::cycle`.
    pub value: String,
    /// For `rw`, the writer of the version read, unless it is the initial one. For an inferred
    /// `ww`, the transaction whose read reveals the order.
    pub premise_txn: Option<u32>,
}

impl DependencyEdge {
    /// The `wr` and `ww` edges from which an anti-dependency is derived.
    #[must_use]
    pub fn premises(&self) -> Option<[Self; 2]> {
        if !matches!(self.kind, DependencyKind::ReadWrite | DependencyKind::PredicateReadWrite) {
            return None;
        }
        let from = self.premise_txn?;
        let edge = |to, kind| Self {
            from,
            to,
            kind,
            key: self.key.clone(),
            value: String::new(),
            premise_txn: None,
        };
        Some([
            edge(self.from, DependencyKind::WriteRead),
            edge(self.to, DependencyKind::WriteWrite),
        ])
    }
}

/// The result of checking a history. It answers for all isolation levels at once.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IsolationReport {
    /// At most one of each kind.
    pub anomalies: Vec<Anomaly>,
    /// Number of committed transactions.
    pub committed_count: usize,
    /// The search hit its work limit, so `anomalies` may be incomplete.
    pub hit_work_limit: bool,
    /// Levels that depend on an order of writes that could not be determined, on whether an
    /// indeterminate transaction committed, or on whether a G-single cycle is a fractured read.
    pub undecided: Vec<Level>,
}

impl IsolationReport {
    /// The levels that the anomalies rule out.
    #[must_use]
    pub fn violated_levels(&self) -> ViolatedLevels {
        level::violated_levels(self.anomalies.iter().map(|anomaly| anomaly.name))
    }

    /// Whether no anomaly found violates `level`.
    #[must_use]
    pub fn allows(&self, level: Level) -> bool {
        level::allows(&self.anomalies, level)
    }

    /// Whether the history satisfies `level`; `None` if that is unknown.
    #[must_use]
    pub fn verdict(&self, level: Level) -> Option<bool> {
        if !self.allows(level) {
            return Some(false);
        }
        let is_unknown =
            self.hit_work_limit || self.committed_count == 0 || self.undecided.contains(&level);
        (!is_unknown).then_some(true)
    }

    /// Records that `level` cannot be confirmed, unless an anomaly already refutes it.
    fn leave_undecided(&mut self, level: Level) {
        if self.allows(level) && !self.undecided.contains(&level) {
            self.undecided.push(level);
        }
    }

    /// The two atomic levels forbid fractured reads, which see only a part of another transaction's
    /// writes. Every fractured read is a G-single cycle, but the search does not tell it from the
    /// others. These levels are therefore confirmed only if the history certainly has no G-single
    /// cycle, which is what consistent view guarantees.
    fn account_for_fractured_reads(&mut self) {
        if !self.allows("consistent-view") || self.undecided.contains(&"consistent-view") {
            self.leave_undecided("read-atomic");
            self.leave_undecided("update-atomic");
        }
    }

    /// An indeterminate transaction is taken to have committed if its write was read. Under read
    /// uncommitted, it may have aborted instead, so a G0 cycle through it refutes only read
    /// committed. Such a cycle is reported under the more general name G1c.
    fn weaken_uncertain_write_cycle(&mut self, history: &TxnHistory) {
        let is_indeterminate = |step: &CycleStep| {
            history.transactions[step.from as usize].outcome == TxnOutcome::Unknown
        };
        let is_uncertain =
            |anomaly: &Anomaly| anomaly.name == "G0" && anomaly.cycle.iter().any(is_indeterminate);
        let Some(index) = self.anomalies.iter().position(is_uncertain) else { return };
        if self.anomalies.iter().any(|anomaly| anomaly.name == "G1c") {
            self.anomalies.remove(index);
        } else {
            self.anomalies[index].name = "G1c";
        }
        self.leave_undecided("read-uncommitted");
    }
}

/// Finds isolation anomalies, inferring version orders from reads.
#[must_use]
pub fn check(history: &TxnHistory) -> IsolationReport {
    let inferred = versions::infer_dependencies(history);
    let mut anomalies = inferred.anomalies;
    let hit_work_limit = cycle::find(history, &inferred.graph, &mut anomalies);
    let committed_count = inferred.committed_count;
    let mut report =
        IsolationReport { anomalies, committed_count, hit_work_limit, undecided: Vec::new() };
    let mut unordered = inferred.unordered_registers;
    // If the graph has no cycle, appends that nobody read can follow any serial order, so their
    // order does not matter. But a weaker level may tolerate a cycle, and every order of the
    // appends may turn that cycle into one that the level forbids. Only cursor stability, monotonic
    // view and the levels above them are affected. Neither of the two implies the other, so both
    // are tested.
    let may_depend_on_order = report.allows("cursor-stability") || report.allows("monotonic-view");
    if !report.anomalies.is_empty() && may_depend_on_order {
        unordered.extend(inferred.unordered_lists);
    }
    if !unordered.is_empty() && !hit_work_limit {
        blind_writes::BlindWrites { history, graph: &inferred.graph, registers: &unordered }
            .decide(&mut report);
    }
    // A read that was left out of the graph might have revealed a dirty write.
    if inferred.has_unplaced_dirty_read {
        report.leave_undecided("read-uncommitted");
    }
    report.weaken_uncertain_write_cycle(history);
    report.account_for_fractured_reads();
    report
}

#[cfg(test)]
mod tests;
