//! Decides isolation levels when blind writes leave the version order open.
//!
//! If T1 and T2 both write `x` without reading it, the history does not say which version came
//! first, and each order gives a different graph. A level holds if some version order has no
//! forbidden cycle, which is NP-complete to decide (Papadimitriou, 1979). Each level therefore
//! starts as undecided, and three methods try to settle it:
//!
//! - One complete order without a forbidden cycle *confirms* the level. A few likely orders are
//!   tried, such as the order of the commits, and so is a search for a linearization.
//! - A forbidden cycle among edges that every permitted order has *refutes* it. For example, if T2
//!   read some write of T1, then T2's version of `x` must be the later one, since the opposite
//!   order would itself be a forbidden cycle.
//! - A small history has few enough orders to try them all.
//!
//! The parent module defines the terms.

use super::class::ExtraOrder;
use super::graph::{DependencyGraph, EdgeKind, EdgeKinds, Witness};
use super::level::{LEVELS, Level, allows};
use super::{Anomaly, IsolationReport, MicroOp, TxnHistory, TxnOutcome, cycle};
use crate::{ABSENT, Access, Budget, History, Input, Operation, Output, Symbol};
use crate::{LinearizabilityChecker, ModelKind, Verdict};
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::vec::Vec;

/// Edges traversed per inference pass, shared among all writes.
const INFERENCE_WORK: usize = 4_000_000;
/// Even in a huge history, each write may look this far for its successors.
const MIN_WORK_PER_WRITE: usize = 64;
/// Later writers recorded per write. More distant ones usually follow by transitivity.
const MAX_SUCCESSORS: usize = 8;
/// All version orders are tried if their number times the transaction count is at most this.
const ENUMERATION_WORK: usize = 50_000;
/// The budget of the linearizability checker, in its units of work.
const LINEARIZATION_WORK: u64 = 20_000_000;

/// The edges along which information flows. Every level from read committed up forbids their
/// cycles.
const FLOW_EDGES: EdgeKinds = EdgeKinds::WW.union(EdgeKinds::WR);

/// A register whose reads do not determine its version order. The unread end of a list counts as a
/// register without readers.
#[derive(Clone, Debug)]
pub(super) struct Register {
    pub(super) key: Symbol,
    /// For each committed writer, the reads of its version.
    pub(super) versions: BTreeMap<u32, Vec<Witness>>,
}

/// For each register, its writers from first to last.
type VersionOrder = Vec<Vec<u32>>;

/// A history with the dependencies that are known and the registers whose order is not.
pub(super) struct BlindWrites<'a> {
    pub(super) history: &'a TxnHistory,
    pub(super) graph: &'a DependencyGraph,
    pub(super) registers: &'a [Register],
}

impl Register {
    /// Adds the edges that follow if the version of `later` comes after that of `earlier`.
    fn add_succession(&self, graph: &mut DependencyGraph, earlier: u32, later: u32) {
        graph.add_edge(earlier, later, EdgeKind::Ww, self.key, ABSENT);
        for read in &self.versions[&earlier] {
            graph.add_edge_with_evidence(read.txn, later, EdgeKind::Rw, read.evidence);
        }
    }

    /// The nearest other writers that `writer` reaches by edges of `kinds`, found by a
    /// breadth-first search of at most `work` edges.
    fn successors(
        &self,
        graph: &DependencyGraph,
        writer: u32,
        kinds: EdgeKinds,
        mut work: usize,
    ) -> Vec<u32> {
        let (mut seen, mut queue) = (BTreeSet::from([writer]), VecDeque::from([writer]));
        let mut found = Vec::new();
        while found.len() < MAX_SUCCESSORS
            && let Some(node) = queue.pop_front()
        {
            for edge in graph.edges[graph.out_edges(node)].iter().take(work) {
                work -= 1;
                if kinds.contains(edge.kind) && seen.insert(edge.to) {
                    if self.versions.contains_key(&edge.to) {
                        found.push(edge.to);
                    } else {
                        queue.push_back(edge.to);
                    }
                }
            }
        }
        found
    }
}

impl BlindWrites<'_> {
    /// Refutes or confirms the levels that `report` does not yet rule out.
    pub(super) fn decide(&self, report: &mut IsolationReport) {
        report.undecided = LEVELS.into_iter().filter(|level| report.allows(level)).collect();
        // Most databases install versions in the order of their commits.
        let transactions = &self.history.transactions;
        self.try_order(&self.sorted_by(|txn| transactions[txn].return_time), report);
        if report.undecided.is_empty() {
            return;
        }
        for order in ExtraOrder::ALL {
            if report.allows(inference_level(order)) {
                self.infer(order, report);
            }
        }
        report.undecided.retain(|level| allows(&report.anomalies, level));
        // A topological order of the edges that a level respects is likely to satisfy that level.
        let data_edges = FLOW_EDGES.union(EdgeKinds::RW);
        let session_edges = data_edges.union(EdgeKinds::PROCESS);
        for kinds in [FLOW_EDGES, data_edges, session_edges] {
            let heights = self.graph.heights(kinds);
            self.try_order(&self.sorted_by(|txn| u32::MAX - heights[txn]), report);
        }
        // Strict serializability implies every other level.
        if report.undecided.contains(&"strict-serializable") && self.is_linearizable() {
            report.undecided.clear();
        }
        self.enumerate(report);
    }

    /// Looks for cycles that every permitted version order has. A writer that depends on another,
    /// or follows it in `order`, must have written the later version.
    fn infer(&self, order: ExtraOrder, report: &mut IsolationReport) {
        let kinds = FLOW_EDGES.union(order.edges());
        let writes: usize = self.registers.iter().map(|register| register.versions.len()).sum();
        let work = (INFERENCE_WORK / writes).max(MIN_WORK_PER_WRITE);
        let mut graph = self.graph.clone();
        for register in self.registers {
            for &earlier in register.versions.keys() {
                for later in register.successors(self.graph, earlier, kinds, work) {
                    register.add_succession(&mut graph, earlier, later);
                }
            }
        }
        graph.build_index();
        // An incomplete search leaves the levels undecided.
        cycle::find_from(order, self.history, &graph, &mut report.anomalies);
    }

    /// The version order in which each register's writers are sorted by `key`, a function of the
    /// transaction's index.
    fn sorted_by(&self, key: impl Fn(usize) -> u32) -> VersionOrder {
        let sort = |register: &Register| {
            let mut writers: Vec<u32> = register.versions.keys().copied().collect();
            writers.sort_by_key(|txn| key(*txn as usize));
            writers
        };
        self.registers.iter().map(sort).collect()
    }

    /// Confirms the levels that hold under `order`, and returns its cycles. `None` if no level is
    /// undecided or the search was incomplete.
    fn try_order(
        &self,
        order: &VersionOrder,
        report: &mut IsolationReport,
    ) -> Option<Vec<Anomaly>> {
        if report.undecided.is_empty() {
            return None;
        }
        let mut graph = self.graph.clone();
        for (register, writers) in self.registers.iter().zip(order) {
            for pair in writers.windows(2) {
                register.add_succession(&mut graph, pair[0], pair[1]);
            }
        }
        graph.build_index();
        let mut anomalies = Vec::new();
        let hit_work_limit = cycle::find(self.history, &graph, &mut anomalies);
        report.undecided.retain(|level| hit_work_limit || !allows(&anomalies, level));
        (!hit_work_limit).then_some(anomalies)
    }

    /// Tries every version order of a small history, and refutes the levels that none confirms.
    fn enumerate(&self, report: &mut IsolationReport) {
        // The number of orders is the product of the factorials of the registers' writer counts.
        let mut factors = self.registers.iter().flat_map(|register| 1..=register.versions.len());
        let limit = ENUMERATION_WORK / self.history.transactions.len();
        let order_count = factors.try_fold(1, usize::checked_mul);
        let Some(order_count) = order_count.filter(|count| *count <= limit) else { return };

        // Keep the first anomaly of each name that any order shows.
        let mut examples = BTreeMap::new();
        for index in 0..order_count {
            let Some(anomalies) = self.try_order(&self.nth_order(index), report) else { return };
            for anomaly in anomalies {
                examples.entry(anomaly.name).or_insert(anomaly);
            }
        }

        // The levels that are still undecided fail in every order. Report examples that show this,
        // but none that would also condemn a level that some order has confirmed.
        for mut example in examples.into_values() {
            let refutes = |level: &Level| !allows(core::slice::from_ref(&example), level);
            let is_confirmed = |level: &Level| report.verdict(level) == Some(true);
            if report.undecided.iter().any(refutes)
                && !LEVELS.iter().any(|level| refutes(level) && is_confirmed(level))
            {
                report.undecided.retain(|level| !refutes(level));
                let remark = "every other order of the writes also has a cycle";
                example.description += &["; ", remark].concat();
                let Some(last_step) = example.cycle.last_mut() else { return };
                last_step.reasons.push(remark.into());
                report.anomalies.push(example);
            }
        }
    }

    /// Numbers all version orders from zero, by reading `index` as the choices of a Fisher-Yates
    /// shuffle of each register's writers.
    fn nth_order(&self, mut index: usize) -> VersionOrder {
        let mut order = self.sorted_by(|txn| txn as u32);
        for writers in &mut order {
            for last in 0..writers.len() {
                writers.swap(last, last - index % (last + 1));
                index /= last + 1;
            }
        }
        order
    }

    /// Strict serializability is linearizability with each transaction as one operation.
    fn is_linearizable(&self) -> bool {
        let budget = Budget { work: LINEARIZATION_WORK, ..Budget::default() };
        let Some(batches) = as_batches(self.history) else { return false };
        let checker = LinearizabilityChecker::new(batches.into(), ModelKind::Register, budget);
        checker.is_ok_and(|mut checker| checker.decide() == Verdict::Linearizable)
    }
}

/// The weakest level that forbids cycles of `FLOW_EDGES` and `order`. Inferences from those edges
/// are valid for this level and the stronger ones.
fn inference_level(order: ExtraOrder) -> Level {
    match order {
        ExtraOrder::None => "read-committed",
        ExtraOrder::Session => "strong-session-snapshot-isolation",
        ExtraOrder::RealTime => "strong-snapshot-isolation",
    }
}

/// The history with each transaction as one batch, or `None` if it also has lists.
fn as_batches(history: &TxnHistory) -> Option<History> {
    let mut batches =
        History { symbols: history.symbols.clone(), initial_value: ABSENT, ..History::default() };
    for txn in history.transactions.iter().filter(|txn| !txn.accesses.is_empty()) {
        let (output, return_time) = match txn.outcome {
            TxnOutcome::Committed => (Output::Done, txn.return_time),
            TxnOutcome::Unknown => (Output::Unknown, crate::OPEN),
            TxnOutcome::Aborted => continue,
        };
        batches.operations.push(Operation {
            client: batches.clients.len() as u32,
            key: txn.accesses[0].key(),
            input: Input::Batch {
                offset: batches.accesses.len() as u32,
                len: txn.accesses.len() as u32,
            },
            output,
            call_time: txn.call_time,
            return_time,
            call_ref: txn.display_id,
            return_ref: txn.display_id,
        });
        batches.clients.push(txn.client);
        for access in &txn.accesses {
            let (input, output) = match *access {
                MicroOp::Write { value, .. } => (Input::Put(value), Output::Done),
                MicroOp::ReadRegister { value, .. } => (Input::Get, Output::Found(value)),
                MicroOp::Append { .. } | MicroOp::ReadList { .. } => return None,
            };
            batches.accesses.push(Access { key: access.key(), input, output });
        }
    }
    batches.operations.sort_by_key(|operation| operation.call_time);
    Some(batches)
}
