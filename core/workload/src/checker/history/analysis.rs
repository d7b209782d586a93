//! Translates recorded attempts for the isolation checker of `shardlab_check`, and its anomalies
//! back into violations. `lib.rs` defines the terms.
//!
//! The checker knows keys and values, but not rows and versions. Each row therefore becomes a key,
//! and each attempt writes its own number as the value. For example, if attempt 5 replaces version
//! 3 of row 7, the checker sees T5 read the value `3` from the key `row 7` and then write `5`.

use super::Attempt;
use crate::checker::Violation;
use crate::script::join;
use crate::{Access, Isolation};
use alloc::{format, string::ToString, vec::Vec};
use shardlab_check::isolation::{
    self, Anomaly, IsolationReport, Level, MicroOp, Transaction, TxnHistory, TxnOutcome,
};
use shardlab_check::{ABSENT, OPEN, Symbol, SymbolTable};

/// Runs the isolation checker on `attempts`, which are sorted by their call times.
pub(super) fn analyze(attempts: &[&Attempt]) -> IsolationReport {
    let mut symbols = SymbolTable::default();
    let transactions =
        attempts.iter().map(|attempt| attempt.to_transaction(&mut symbols)).collect();
    isolation::check(&TxnHistory { transactions, symbols })
}

/// The first anomaly in `report` that `level` forbids.
pub(super) fn first_violation(
    report: &IsolationReport,
    level: Level,
    attempts: &[&Attempt],
) -> Option<Violation> {
    let anomaly = report.anomalies.iter().find(|anomaly| violates(anomaly, level))?;
    Some(explain(anomaly, level, attempts))
}

/// A snapshot must include every commit acknowledged before it, hence the real-time variants.
pub(super) fn checker_level(isolation: Isolation) -> Level {
    match isolation {
        Isolation::ReadCommitted => "read-committed",
        Isolation::RepeatableRead => "strong-snapshot-isolation",
        Isolation::Serializable => "strict-serializable",
    }
}

/// Only a report can say which levels it allows, so the anomaly is put into one of its own.
fn violates(anomaly: &Anomaly, level: Level) -> bool {
    let report =
        IsolationReport { anomalies: [anomaly.clone()].into(), ..IsolationReport::default() };
    !report.allows(level)
}

/// Describes an anomaly, with the events that ended its transactions as evidence.
fn explain(anomaly: &Anomaly, level: Level, attempts: &[&Attempt]) -> Violation {
    let steps = anomaly.cycle.iter().map(|step| &step.description);
    let details = join([&anomaly.description].into_iter().chain(steps), "; ").to_string();
    // An anomaly without a cycle identifies its transactions only by name, as in `T17`.
    let words = details.split(|character: char| !character.is_ascii_alphanumeric());
    let named: Vec<u32> = words.filter_map(|word| word.strip_prefix('T')?.parse().ok()).collect();
    let involved = attempts.iter().filter(|attempt| named.contains(&(attempt.txn as u32)));
    let mut evidence: Vec<u32> =
        involved.map(|attempt| attempt.end_seq.unwrap_or(attempt.begin_seq)).collect();
    evidence.sort_unstable();
    Violation { description: format!("{} violates {level}: {details}", anomaly.name), evidence }
}

impl Attempt {
    fn to_transaction(&self, symbols: &mut SymbolTable) -> Transaction {
        let id = version_symbol(self.txn, symbols);
        // An attempt with an unknown outcome may commit even after its client has given up.
        let return_time = match self.end_seq {
            Some(end_seq) if self.outcome != TxnOutcome::Unknown => end_seq,
            _ => OPEN,
        };
        let accesses = self.effects.accesses.iter().map(|access| micro_op(access, id, symbols));
        Transaction {
            // Each attempt is its own session, because real-time order subsumes session order.
            client: id,
            call_time: self.call_time(),
            return_time,
            outcome: self.outcome,
            accesses: accesses.collect(),
            display_id: self.txn as u32,
        }
    }
}

/// The checker's name for a version. To it, the initial version is the absence of a write.
fn version_symbol(version: u64, symbols: &mut SymbolTable) -> Symbol {
    if version == 0 { ABSENT } else { symbols.intern(&version.to_string()) }
}

/// Translates an access for the isolation checker. `value` stands for what the attempt writes.
fn micro_op(access: &Access, value: Symbol, symbols: &mut SymbolTable) -> MicroOp {
    let (Access::Read { key, .. }
    | Access::Write { key }
    | Access::ReadList { key, .. }
    | Access::Append { key }) = access;
    let key = symbols.intern(&format!("row {key}"));
    match access {
        Access::Read { version, .. } => {
            MicroOp::ReadRegister { key, value: version_symbol(*version, symbols) }
        }
        Access::Write { .. } => MicroOp::Write { key, value },
        Access::ReadList { elements, .. } => MicroOp::ReadList {
            key,
            values: elements.iter().map(|element| version_symbol(*element, symbols)).collect(),
        },
        Access::Append { .. } => MicroOp::Append { key, value },
    }
}
