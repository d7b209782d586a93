//! Records the transactions of a cluster's clients, and checks their isolation.
//!
//! The checker of `shardlab_check::isolation` needs only what the clients saw, so it works whatever
//! concurrency control the program has invented. Its input here is a prefix of the run: a long run
//! stops recording at a limit, and the transactions that are then open count as indeterminate.
//! Stopping everything at once matters, because a recorded read of an unrecorded write would look
//! like a read of garbage.

use crate::system::message::ProgramEvent;
use crate::system::protocol::{Access, AccessKind, Ending, sanitize};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_check::isolation::{
    self, Anomaly, IsolationReport, Level, MicroOp, Transaction, TxnHistory, TxnOutcome,
};
use shardlab_check::{ABSENT, OPEN, SymbolTable};

/// The check runs in one piece, and its time is quadratic if all transactions overwrite the same
/// version. This limit on transactions and accesses together keeps the pause short in that case.
const MAX_RECORDED_ACCESSES: usize = 3_000;
/// Bounds the memory of the values; see `Access::item_count`.
const MAX_RECORDED_ITEMS: usize = 200_000;
const MAX_EXPLANATION_CHARS: usize = 900;

/// The result of checking a history against one level.
#[derive(Clone, Debug)]
pub(super) enum IsolationFinding {
    Held(String),
    Violated {
        text: String,
        /// The trace event at which the last transaction of the anomaly ended.
        seq: Option<u32>,
    },
    Untested(&'static str),
}

/// A transaction as its client reported it. Times are the sequence numbers of trace events.
#[derive(Clone, Debug)]
struct Record {
    began_at: u32,
    ended_at: Option<u32>,
    outcome: TxnOutcome,
    accesses: Rc<[Access]>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct TransactionLog {
    /// By transaction number.
    records: Rc<BTreeMap<u32, Record>>,
    recorded_accesses: usize,
    recorded_items: usize,
    has_stopped: bool,
}

impl TransactionLog {
    pub(super) fn observe(&mut self, seq: u32, event: &ProgramEvent) {
        match event {
            _ if self.has_stopped => {}
            // A client that has restarted uses its numbers again, and probably its values too.
            ProgramEvent::TransactionBegan(number) if self.records.contains_key(number) => {
                self.has_stopped = true;
            }
            ProgramEvent::TransactionBegan(number) => {
                let (outcome, accesses) = (TxnOutcome::Unknown, Rc::default());
                let record = Record { began_at: seq, ended_at: None, outcome, accesses };
                Rc::make_mut(&mut self.records).insert(*number, record);
                self.count(/* accesses */ 1, /* items */ 1);
            }
            ProgramEvent::TransactionAccessed { number, accesses } => {
                if let Some(record) = Rc::make_mut(&mut self.records).get_mut(number) {
                    let added = accesses.len().saturating_sub(record.accesses.len());
                    record.accesses = accesses.clone();
                    self.count(added, accesses.iter().map(Access::item_count).sum());
                }
            }
            ProgramEvent::OperationEnded { ending, transaction: Some(number), .. } => {
                if let Some(record) = Rc::make_mut(&mut self.records).get_mut(number) {
                    record.outcome = match ending {
                        Ending::Ok => TxnOutcome::Committed,
                        Ending::Aborted | Ending::Failed => TxnOutcome::Aborted,
                        Ending::Unknown => return,
                    };
                    record.ended_at = Some(seq);
                }
            }
            _ => {}
        }
    }

    fn count(&mut self, accesses: usize, items: usize) {
        self.recorded_accesses += accesses;
        self.recorded_items += items;
        self.has_stopped = self.recorded_accesses > MAX_RECORDED_ACCESSES
            || self.recorded_items > MAX_RECORDED_ITEMS;
    }

    pub(super) fn check(&self, level: Level) -> IsolationFinding {
        let history = self.history();
        let report = isolation::check(&history);
        let violates_level = |anomaly: &&Anomaly| {
            !IsolationReport { anomalies: Vec::from([(*anomaly).clone()]), ..Default::default() }
                .allows(level)
        };
        if let Some(anomaly) = report.anomalies.iter().find(violates_level) {
            return explain(anomaly, level, &history);
        }
        if !history.has_read_of_written_key() {
            return IsolationFinding::Untested("no committed transaction read what another wrote");
        }
        if report.verdict(level).is_none() {
            return IsolationFinding::Untested(
                "the checker could not determine the order of writes",
            );
        }
        let committed = pluralize(report.committed_count, "committed transaction");
        let scope = if self.has_stopped { "; later ones were not checked" } else { "" };
        IsolationFinding::Held(format!("{committed}, without a violation of {level}{scope}"))
    }

    fn history(&self) -> TxnHistory {
        let mut history = TxnHistory::default();
        for (number, record) in self.records.iter() {
            let symbols = &mut history.symbols;
            // The reads of a transaction that did not commit are only placeholders.
            let is_meaningful = |access: &MicroOp| {
                record.outcome == TxnOutcome::Committed || access.written_value().is_some()
            };
            let accesses = record.accesses.iter().map(|access| micro_op(access, symbols));
            let accesses = accesses.filter(is_meaningful).collect();
            history.transactions.push(Transaction {
                // A client may run several transactions at once, so each is a session of its own.
                client: symbols.intern(&format!("T{number}")),
                call_time: record.began_at,
                return_time: record.ended_at.unwrap_or(OPEN),
                outcome: record.outcome,
                accesses,
                display_id: *number,
            });
        }
        history.transactions.sort_by_key(|transaction| transaction.call_time);
        history
    }
}

fn micro_op(access: &Access, symbols: &mut SymbolTable) -> MicroOp {
    let key = symbols.intern(&access.key);
    let intern =
        |value: &Option<Rc<str>>| value.as_ref().map_or(ABSENT, |text| symbols.intern(text));
    let values: Vec<_> = access.values.iter().map(intern).collect();
    let value = values.last().copied().unwrap_or(ABSENT);
    match access.kind {
        AccessKind::Get => MicroOp::ReadRegister { key, value },
        AccessKind::ReadList => MicroOp::ReadList { key, values },
        AccessKind::Append => MicroOp::Append { key, value },
        AccessKind::Put | AccessKind::Delete | AccessKind::Cas => MicroOp::Write { key, value },
    }
}

fn explain(anomaly: &Anomaly, level: Level, history: &TxnHistory) -> IsolationFinding {
    let mut text = format!("{level} is violated ({}): {}", anomaly.name, anomaly.description);
    let steps: Vec<&str> = anomaly.cycle.iter().map(|step| step.description.as_str()).collect();
    if !steps.is_empty() {
        text = format!("{}: {}", text.trim_end_matches('.'), steps.join("; "));
    }
    // Anomalies without a cycle identify their transactions only in their description.
    let words: BTreeSet<&str> = text.split(|ch: char| !ch.is_ascii_alphanumeric()).collect();
    let involved = history.transactions.iter().filter(|txn| words.contains(txn.name().as_str()));
    let seq = involved.map(|txn| txn.return_time).filter(|time| *time != OPEN).max();
    IsolationFinding::Violated {
        text: sanitize(text.trim_end_matches('.'), MAX_EXPLANATION_CHARS),
        seq,
    }
}
