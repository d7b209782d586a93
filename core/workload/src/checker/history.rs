//! Records one history per dataset and passes it to the isolation checker.

use super::Violation;
use crate::script::join;
use crate::{Access, Effects, Isolation, Outcome, TrafficEvent};
use alloc::string::{String, ToString};
use alloc::{collections::BTreeMap, format, rc::Rc, vec::Vec};
use core::cell::OnceCell;
use shardlab_base::{cow_log::CowLog, number::pluralize};
use shardlab_check::isolation::{
    self, Anomaly, IsolationReport, Level, MicroOp, Transaction, TxnHistory, TxnOutcome,
};
use shardlab_check::{ABSENT, OPEN, Symbol, SymbolTable};

/// Recording stops here to bound memory. The prefix is still a valid history.
const MAX_ACCESSES: usize = 2_000_000;

#[derive(Clone, Debug)]
struct Attempt {
    dataset: &'static str,
    txn: u64,
    begin_seq: u32,
    end_seq: Option<u32>,
    outcome: TxnOutcome,
    effects: Rc<Effects>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Verdict {
    pub(super) violation: Option<Violation>,
    /// One description for each history that has commits and no violation.
    passed: Vec<String>,
    is_undecided: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Histories {
    current_dataset: &'static str,
    /// The weakest level declared for each dataset.
    levels: BTreeMap<&'static str, Isolation>,
    open: BTreeMap<u64, Attempt>,
    ended: CowLog<Attempt>,
    access_count: usize,
    verdict: OnceCell<Verdict>,
}

impl Histories {
    pub(super) fn observe(&mut self, seq: u32, event: &TrafficEvent) {
        match event {
            _ if self.access_count >= MAX_ACCESSES => return,
            TrafficEvent::Started { dataset, level, .. } => {
                self.current_dataset = dataset;
                let weakest = self.levels.entry(dataset).or_insert(*level);
                *weakest = (*weakest).min(*level);
            }
            &TrafficEvent::Began { txn, .. } => {
                let attempt = Attempt {
                    dataset: self.current_dataset,
                    txn,
                    begin_seq: seq,
                    end_seq: None,
                    outcome: TxnOutcome::Unknown,
                    effects: Rc::default(),
                };
                self.open.insert(txn, attempt);
            }
            TrafficEvent::Committing { txn, effects } => {
                self.open.entry(*txn).and_modify(|attempt| attempt.effects = effects.clone());
            }
            TrafficEvent::Ended { txn, outcome, effects, .. } => {
                self.end(seq, *txn, outcome, effects);
            }
            _ => return,
        }
        self.verdict.take();
    }

    fn end(&mut self, seq: u32, txn: u64, outcome: &Outcome, effects: &Rc<Effects>) {
        let Some(attempt) = self.open.remove(&txn).filter(|_| !effects.accesses.is_empty()) else {
            return;
        };
        let outcome = match outcome {
            Outcome::Committed => TxnOutcome::Committed,
            Outcome::Unknown(_) => TxnOutcome::Unknown,
            _ => TxnOutcome::Aborted,
        };
        self.access_count += effects.accesses.len();
        self.ended.push(Attempt {
            end_seq: Some(seq),
            outcome,
            effects: effects.clone(),
            ..attempt
        });
    }

    pub(super) fn verdict(&self) -> &Verdict {
        self.verdict.get_or_init(|| {
            let mut verdict = Verdict::default();
            for (dataset, level) in &self.levels {
                self.check(dataset, checker_level(*level), &mut verdict);
            }
            verdict
        })
    }

    fn check(&self, dataset: &str, level: Level, verdict: &mut Verdict) {
        let all = self.ended.iter_from(0).chain(self.open.values());
        let mut attempts: Vec<_> = all.filter(|attempt| attempt.dataset == dataset).collect();
        attempts.sort_by_key(|attempt| attempt.call_time());
        let mut symbols = SymbolTable::default();
        let transactions = attempts.iter().map(|it| it.to_transaction(&mut symbols)).collect();
        let report = isolation::check(&TxnHistory { transactions, symbols });
        verdict.is_undecided |= report.hit_work_limit || report.undecided.contains(&level);
        if let Some(anomaly) = report.anomalies.iter().find(|anomaly| violates(anomaly, level)) {
            verdict.violation.get_or_insert_with(|| explain(anomaly, level, &attempts));
        } else if report.committed_count > 0 {
            let count = pluralize(report.committed_count, "committed transaction");
            verdict.passed.push(format!("no violation of {level} in {count} of {dataset}"));
        }
    }

    pub(super) fn vacuous_reason(&self) -> Option<&'static str> {
        let verdict = self.verdict();
        if verdict.is_undecided {
            return Some("the isolation checker could not decide within its work limit");
        }
        verdict
            .passed
            .is_empty()
            .then_some("no transaction of bank, append, SmallBank or YCSB committed")
    }

    pub(super) fn summary(&self) -> String {
        let is_full = self.access_count >= MAX_ACCESSES;
        self.verdict().passed.join("; ")
            + if is_full { "; later transactions were not recorded" } else { "" }
    }
}

/// A snapshot must include every commit acknowledged before it, hence the real-time variants.
fn checker_level(isolation: Isolation) -> Level {
    match isolation {
        Isolation::ReadCommitted => "read-committed",
        Isolation::RepeatableRead => "strong-snapshot-isolation",
        Isolation::Serializable => "strict-serializable",
    }
}

fn violates(anomaly: &Anomaly, level: Level) -> bool {
    !IsolationReport { anomalies: [anomaly.clone()].into(), ..IsolationReport::default() }
        .allows(level)
}

fn explain(anomaly: &Anomaly, level: Level, attempts: &[&Attempt]) -> Violation {
    let steps = anomaly.cycle.iter().map(|step| &step.description);
    let details = join([&anomaly.description].into_iter().chain(steps), "; ");
    // An anomaly without a cycle identifies its transactions only by name.
    let words = details.split(|c: char| !c.is_ascii_alphanumeric());
    let named: Vec<u32> = words.filter_map(|word| word.strip_prefix('T')?.parse().ok()).collect();
    let involved = attempts.iter().filter(|attempt| named.contains(&(attempt.txn as u32)));
    let mut evidence: Vec<u32> = involved.map(|it| it.end_seq.unwrap_or(it.begin_seq)).collect();
    evidence.sort_unstable();
    Violation { description: format!("{} violates {level}: {details}", anomaly.name), evidence }
}

impl Attempt {
    /// A stale read may take effect at any time before it returns.
    fn call_time(&self) -> u32 {
        if self.effects.may_be_stale { 0 } else { self.begin_seq }
    }

    fn to_transaction(&self, symbols: &mut SymbolTable) -> Transaction {
        let id = version_symbol(self.txn, symbols);
        Transaction {
            // Each attempt is its own session, because real-time order subsumes session order.
            client: id,
            call_time: self.call_time(),
            return_time: self
                .end_seq
                .filter(|_| self.outcome != TxnOutcome::Unknown)
                .unwrap_or(OPEN),
            outcome: self.outcome,
            accesses: self.effects.accesses.iter().map(|it| micro_op(it, id, symbols)).collect(),
            display_id: self.txn as u32,
        }
    }
}

fn version_symbol(version: u64, symbols: &mut SymbolTable) -> Symbol {
    if version == 0 { ABSENT } else { symbols.intern(&version.to_string()) }
}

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
            values: elements.iter().map(|it| version_symbol(*it, symbols)).collect(),
        },
        Access::Append { .. } => MicroOp::Append { key, value },
    }
}
