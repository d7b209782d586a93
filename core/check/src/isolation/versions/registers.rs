//! Infers version orders and dependencies from keys that hold registers.
//!
//! A read of a register shows only one version, so it reveals less than a read of a list. Two rules
//! order the versions: the initial, absent version precedes all others, and a transaction that
//! reads a version and then writes the key creates a later one.
//!
//! For example, let T1 write `x = 1`, T2 read 1 and write 2, and T3 read 1. Both readers have a
//! `wr` edge from T1. T2's read shows that its version follows T1's, which gives a `ww` edge from
//! T1 to T2 and an `rw` edge from T3 to T2. If T2 had written without reading, the order would be
//! open, and the register would be left to `blind_writes`.
//!
//! The `isolation` module defines the terms.

use super::{AcknowledgedTxn, Analyzer, ReadModifyWrite};
use crate::isolation::MicroOp;
use crate::isolation::blind_writes::Register;
use crate::isolation::graph::{EdgeKind, Evidence, Witness};
use crate::symbol::{ABSENT, Symbol};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;

/// A version of a register, identified by its value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct VersionId {
    key: Symbol,
    value: Symbol,
}

/// The committed transactions that read a version, not counting reads after their own write of the
/// key.
#[derive(Default)]
struct VersionUses {
    reads: Vec<Read>,
    /// The transactions whose first read of the key returned this version, and which then wrote it.
    overwriters: Vec<u32>,
}

#[derive(Clone, Copy)]
struct Read {
    txn: u32,
    statement_index: usize,
}

/// What a transaction has done to a key so far.
#[derive(Clone, Copy)]
enum KeyUse {
    /// It has only read the key, and this was the first value.
    Read(Symbol),
    Written,
}

/// A transaction's write of a register.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct KeyWrite {
    key: Symbol,
    txn: u32,
}

impl Analyzer<'_> {
    /// Adds the edges of all registers, and returns those whose version order remains open.
    pub(super) fn infer_register_edges(&mut self) -> Vec<Register> {
        let mut registers = self.registers();
        let mut updates = Vec::new();
        // For each write, the writer of the version that it is known to have replaced.
        let mut predecessors: BTreeMap<KeyWrite, u32> = BTreeMap::new();
        for (VersionId { key, value }, VersionUses { reads, overwriters }) in self.version_uses() {
            // A read of `ABSENT` counts as one of the initial version, which has no writer.
            let write = if value == ABSENT { None } else { self.writer(key, value) };
            let writer = write.map(|write| write.txn);
            let evidence =
                |statement_index| Evidence { key, value, statement_index, premise_txn: writer };
            for &txn in &overwriters {
                updates.push(ReadModifyWrite { key, version: value.0, txn });
            }

            // The version's readers and overwriters follow its writer.
            if let Some(writer) = writer {
                let mut known_reads =
                    registers.get_mut(&key).and_then(|register| register.versions.get_mut(&writer));
                for &Read { txn, statement_index } in &reads {
                    let evidence = evidence(statement_index);
                    self.graph.add_edge_with_evidence(writer, txn, EdgeKind::Wr, evidence);
                    if let Some(known_reads) = &mut known_reads {
                        known_reads.push(Witness { txn, evidence });
                    }
                }
                for &txn in &overwriters {
                    // An overwriter's own read proves the order. The index of that statement is
                    // not kept, so the evidence uses 0.
                    let own_read = Evidence { premise_txn: Some(txn), ..evidence(0) };
                    self.graph.add_edge_with_evidence(writer, txn, EdgeKind::Ww, own_read);
                    self.check_dirty_update(key, writer, txn);
                    if writer != txn {
                        predecessors.insert(KeyWrite { key, txn }, writer);
                    }
                }
            }

            // Its readers precede the later writers. Every write follows the initial version.
            let later_writers: Vec<u32> = match registers.get(&key) {
                Some(register) if value == ABSENT => register.versions.keys().copied().collect(),
                _ => overwriters,
            };
            if !later_writers.is_empty() {
                let hub = self.graph.add_hub();
                for Read { txn, statement_index } in reads {
                    self.graph.add_edge_with_evidence(
                        txn,
                        hub,
                        EdgeKind::Rw,
                        evidence(statement_index),
                    );
                }
                for txn in later_writers {
                    self.graph.add_edge(hub, txn, EdgeKind::FromHub, key, value);
                }
            }
        }
        self.check_cyclic_versions(&predecessors);
        self.check_lost_updates(updates);
        unordered_registers(registers, &predecessors)
    }

    /// Groups the reads by version. A read that follows its transaction's own write of the key says
    /// nothing about other transactions, and is left out.
    fn version_uses(&self) -> BTreeMap<VersionId, VersionUses> {
        let mut uses: BTreeMap<VersionId, VersionUses> = BTreeMap::new();
        for AcknowledgedTxn { txn, accesses } in self.acknowledged_transactions() {
            let mut key_uses: BTreeMap<Symbol, KeyUse> = BTreeMap::new();
            for (statement_index, access) in accesses.iter().enumerate() {
                match *access {
                    MicroOp::ReadRegister { key, value } => {
                        if let KeyUse::Read(_) = key_uses.entry(key).or_insert(KeyUse::Read(value))
                        {
                            let version = uses.entry(VersionId { key, value }).or_default();
                            version.reads.push(Read { txn, statement_index });
                        }
                    }
                    MicroOp::Write { key, .. } => {
                        if let Some(KeyUse::Read(value)) = key_uses.insert(key, KeyUse::Written) {
                            uses.entry(VersionId { key, value }).or_default().overwriters.push(txn);
                        }
                    }
                    MicroOp::Append { .. } | MicroOp::ReadList { .. } => {}
                }
            }
        }
        uses
    }

    /// The committed writers of each register, including inferred commits.
    fn registers(&self) -> BTreeMap<Symbol, Register> {
        let mut registers = BTreeMap::new();
        for (txn, transaction) in (0..).zip(&self.history.transactions) {
            if !self.committed[txn as usize] {
                continue;
            }
            for access in &transaction.accesses {
                if let MicroOp::Write { key, .. } = *access {
                    let empty = Register { key, versions: BTreeMap::new() };
                    registers.entry(key).or_insert(empty).versions.insert(txn, Vec::new());
                }
            }
        }
        registers
    }

    /// Reports a cycle in a register's version order, by walking back from each write.
    fn check_cyclic_versions(&mut self, predecessors: &BTreeMap<KeyWrite, u32>) {
        // Maps each visited write to the start of the walk that first reached it. A walk that ends
        // at one of its own writes has found a cycle.
        let mut reached_from: BTreeMap<KeyWrite, KeyWrite> = BTreeMap::new();
        for &start in predecessors.keys() {
            let mut write = start;
            while !reached_from.contains_key(&write)
                && let Some(&previous_writer) = predecessors.get(&write)
            {
                reached_from.insert(write, start);
                write.txn = previous_writer;
            }
            if reached_from.get(&write) == Some(&start) {
                return self.report_once("cyclic-versions", |analyzer| {
                    let (key, writer) = (analyzer.symbol(write.key), analyzer.txn_name(write.txn));
                    format!("the version order of {key} has a cycle through the write by {writer}")
                });
            }
        }
    }
}

/// The registers whose order `predecessors` leaves open. The order is known only if the versions
/// form a single chain, which has one end. A blind write starts another chain, and a lost update
/// forks one.
fn unordered_registers(
    registers: BTreeMap<Symbol, Register>,
    predecessors: &BTreeMap<KeyWrite, u32>,
) -> Vec<Register> {
    let overwritten: BTreeSet<KeyWrite> =
        predecessors.iter().map(|(write, &txn)| KeyWrite { key: write.key, txn }).collect();
    let has_several_ends = |register: &Register| {
        let writes = register.versions.keys().map(|&txn| KeyWrite { key: register.key, txn });
        writes.filter(|write| !overwritten.contains(write)).count() > 1
    };
    registers.into_values().filter(has_several_ends).collect()
}
