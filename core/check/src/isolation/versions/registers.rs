//! Infers dependencies from registers.

use super::Analyzer;
use crate::isolation::MicroOp;
use crate::isolation::blind_writes::Register;
use crate::isolation::graph::{EdgeKind, Evidence};
use crate::symbol::{ABSENT, Symbol};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;

impl Analyzer<'_> {
    /// Returns the registers whose version order remains open.
    pub(super) fn infer_register_edges(&mut self) -> Vec<Register> {
        // Per version (key, value): the reads that precede any write of the key by the reader, as
        // (transaction, statement index), and the readers that then wrote the key.
        let mut readers: BTreeMap<(Symbol, Symbol), Vec<(u32, usize)>> = BTreeMap::new();
        let mut overwriters: BTreeMap<(Symbol, Symbol), Vec<u32>> = BTreeMap::new();
        let mut registers = self.registers();
        for (txn_index, transaction) in self.acknowledged_transactions() {
            // Per key: the first value read, or `None` once the transaction has written the key.
            let mut first_reads: BTreeMap<Symbol, Option<Symbol>> = BTreeMap::new();
            for (statement_index, access) in transaction.accesses.iter().enumerate() {
                match access {
                    MicroOp::ReadRegister { key, value } if !first_reads.contains_key(key) => {
                        first_reads.insert(*key, Some(*value));
                        readers
                            .entry((*key, *value))
                            .or_default()
                            .push((txn_index, statement_index));
                    }
                    // A repeated read before any own write.
                    MicroOp::ReadRegister { key, value } if first_reads.get(key) != Some(&None) => {
                        readers
                            .entry((*key, *value))
                            .or_default()
                            .push((txn_index, statement_index));
                    }
                    MicroOp::Write { key, .. } => {
                        if let Some(value) = first_reads.entry(*key).or_insert(None).take() {
                            overwriters.entry((*key, value)).or_default().push(txn_index);
                        }
                    }
                    _ => {}
                }
            }
        }
        let mut read_modify_writes = Vec::new();
        let mut predecessors = BTreeMap::new();
        for ((key, value), readers) in readers {
            let writer = self.writer(key, value).filter(|_| value != ABSENT).map(|write| write.txn);
            let mut next_writers = overwriters.remove(&(key, value)).unwrap_or_default();
            read_modify_writes
                .extend(next_writers.iter().map(|txn_index| ((key, value.0), *txn_index)));
            let read =
                |statement_index| Evidence { key, value, statement_index, premise_txn: writer };
            for (txn_index, statement_index) in &readers {
                if let Some(writer) = writer {
                    self.graph.add_edge_with_evidence(
                        (writer, *txn_index),
                        EdgeKind::Wr,
                        read(*statement_index),
                    );
                    if let Some(reads) =
                        registers.get_mut(&key).and_then(|it| it.versions.get_mut(&writer))
                    {
                        reads.push((*txn_index, read(*statement_index)));
                    }
                }
            }
            // An overwriter's own read proves the order. The index of that statement is not kept,
            // so the evidence uses 0.
            for txn_index in &next_writers {
                if let Some(writer) = writer {
                    self.graph.add_edge_with_evidence(
                        (writer, *txn_index),
                        EdgeKind::Ww,
                        Evidence { premise_txn: Some(*txn_index), ..read(0) },
                    );
                    self.check_dirty_update(key, writer, *txn_index);
                    if writer != *txn_index {
                        predecessors.insert((key, *txn_index), writer);
                    }
                }
            }
            // Every write follows the initial, absent version.
            if value == ABSENT
                && let Some(register) = registers.get(&key)
            {
                next_writers = register.versions.keys().copied().collect();
            }
            if !next_writers.is_empty() {
                let hub = self.graph.add_hub();
                for (txn_index, statement_index) in readers {
                    self.graph.add_edge_with_evidence(
                        (txn_index, hub),
                        EdgeKind::Rw,
                        read(statement_index),
                    );
                }
                for txn_index in next_writers {
                    self.graph.add_edge((hub, txn_index), EdgeKind::FromHub, key, value);
                }
            }
        }
        self.check_cyclic_versions(&predecessors);
        self.check_lost_updates(read_modify_writes);
        // The order is known only if the versions form a single chain, which has one end. A blind
        // write starts another chain, and a lost update forks one.
        let overwritten: BTreeSet<(Symbol, u32)> =
            predecessors.iter().map(|((key, _), writer)| (*key, *writer)).collect();
        registers.retain(|key, register| {
            let writers = register.versions.keys();
            writers.filter(|writer| !overwritten.contains(&(*key, **writer))).count() > 1
        });
        registers.into_values().collect()
    }

    /// The committed writers of each register, including inferred commits.
    fn registers(&self) -> BTreeMap<Symbol, Register> {
        let mut registers = BTreeMap::new();
        for (txn, transaction) in (0..).zip(&self.history.transactions) {
            for access in transaction.accesses.iter().filter(|_| self.committed[txn as usize]) {
                if let MicroOp::Write { key, .. } = *access {
                    let empty = Register { key, versions: BTreeMap::new() };
                    registers.entry(key).or_insert(empty).versions.insert(txn, Vec::new());
                }
            }
        }
        registers
    }

    /// Reports a cycle in a register's version order. `predecessors` maps (key, writer) to the
    /// previous version's writer.
    fn check_cyclic_versions(&mut self, predecessors: &BTreeMap<(Symbol, u32), u32>) {
        // Maps each visited write to the start of the walk that first reached it. A walk that ends
        // at one of its own writes has found a cycle.
        let mut reached_from: BTreeMap<(Symbol, u32), u32> = BTreeMap::new();
        for &(key, start) in predecessors.keys() {
            let mut txn_index = start;
            while let Some(next) = predecessors
                .get(&(key, txn_index))
                .filter(|_| !reached_from.contains_key(&(key, txn_index)))
            {
                reached_from.insert((key, txn_index), start);
                txn_index = *next;
            }
            if reached_from.get(&(key, txn_index)) == Some(&start) {
                return self.report_once("cyclic-versions", |this| {
                    format!(
                        "the version order of {} has a cycle through the write by {}",
                        this.symbol(key),
                        this.txn_name(txn_index)
                    )
                });
            }
        }
    }
}
