//! The black-box checker, which checks a database only by what the workload's clients saw.
//!
//! It decides two invariants. `audits` decides `consistent-tables` from queries that read the
//! tables, with a `ledger` of the totals that they may find. For example, the sum of all balances
//! must not change. `history` decides `isolated-transactions` by searching the recorded reads and
//! writes for anomalies, such as a lost update.
//!
//! An invariant has three possible results. It is *violated*, it holds, or it is *untested*: no
//! violation was found, but an [`EvidenceGap`] explains why that proves nothing. Clients alone
//! cannot recognize every gap. The caller therefore also reports writes by other users
//! (`foreign_writes`), and writes that a component has sent to a place that audits do not read
//! (`diversion`, `read_set`). `lib.rs` defines the other terms.
//!
//! One instance must observe all workloads that run on a cluster.

mod audits;
mod diversion;
mod foreign_writes;
mod freshness;
mod history;
mod ledger;
mod projection;
mod read_set;
mod subject;

pub use diversion::Diversion;
pub use foreign_writes::Writer;
pub use read_set::{ReadSet, TableScan};

use crate::script::Row;
use crate::{TrafficEvent, Workload};
use alloc::{format, rc::Rc, string::String, vec::Vec};
use audits::Audits;
use foreign_writes::ForeignWrites;
use history::Histories;
use shardlab_base::Time;
use shardlab_sql::SqlResult;
use shardlab_sql::catalog::Catalog;

/// An invariant that the checker decides.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrafficInvariant {
    /// Every audit finds its conditions intact, and totals that match the clients' results.
    ConsistentTables,
    /// The history has no anomaly that its isolation level forbids.
    IsolatedTransactions,
}

impl TrafficInvariant {
    /// In the order of [`crate::keywords::INVARIANTS`].
    pub const ALL: [Self; 2] = [Self::ConsistentTables, Self::IsolatedTransactions];

    #[must_use]
    pub fn from_keyword(name: &str) -> Option<Self> {
        let index =
            crate::keywords::INVARIANTS.iter().position(|invariant| invariant.keyword == name)?;
        Some(Self::ALL[index])
    }
}

#[derive(Clone, Debug)]
struct Violation {
    description: String,
    /// The sequence numbers of the events that show the violation.
    evidence: Vec<u32>,
}

/// The reason why the absence of a violation proves nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EvidenceGap {
    pub reason: &'static str,
    /// The particulars, such as the SQL error of a failed audit.
    pub detail: Option<String>,
}

impl EvidenceGap {
    #[must_use]
    pub fn new(reason: &'static str) -> Self {
        Self { reason, detail: None }
    }

    #[must_use]
    pub fn with_detail(reason: &'static str, detail: impl Into<String>) -> Self {
        Self { reason, detail: Some(detail.into()) }
    }

    #[must_use]
    pub fn describe(&self) -> String {
        let reason = self.reason;
        self.detail.as_ref().map_or_else(|| reason.into(), |detail| format!("{reason} ({detail})"))
    }
}

/// Checks the [`TrafficInvariant`]s of one database.
#[derive(Clone, Debug, Default)]
pub struct TrafficChecker {
    audits: Audits,
    histories: Histories,
    foreign_writes: ForeignWrites,
}

impl TrafficChecker {
    /// `seq` must increase from one event to the next.
    pub fn observe(&mut self, seq: u32, time: Time, event: &TrafficEvent) {
        self.foreign_writes.observe(event);
        self.audits.observe(seq, time, event, &self.foreign_writes);
        self.histories.observe(seq, time, event, &self.foreign_writes);
    }

    /// Makes verdicts cheap in a long run: once a window of the history has closed, they leave out
    /// the open window until [`Self::finish`] is called.
    pub fn defer_to_windows(&mut self) {
        self.histories.defers_to_windows = true;
    }

    /// Reports the end of the run, so that verdicts cover the last window too.
    pub fn finish(&mut self) {
        self.histories.finish();
    }

    /// Whether a closed window has violated `isolated-transactions`. Unlike [`Self::holds`], this
    /// never runs a check.
    #[must_use]
    pub fn has_violating_window(&self) -> bool {
        self.histories.has_violating_window()
    }

    /// The start of each workload's last complete audit, and the evidence of a violation.
    #[must_use]
    pub fn cited_audit_events(&self) -> Vec<u32> {
        self.audits.cited_events()
    }

    /// Reports a committed change to the rows of `table`, which outdates the audits so far.
    pub fn on_write(&mut self, seq: u32, time: Time, table: &str, writer: Writer<'_>) {
        self.foreign_writes.on_write(seq, time, table, writer);
        self.audits.invalidate();
    }

    /// Reports that the latest write was made by or on behalf of a request. The checker cannot
    /// infer this from the time of the write, because a shard may apply the set-up's last commit
    /// after the traffic has begun.
    pub fn on_traffic_write(&mut self) {
        self.audits.on_traffic_write();
    }

    /// Reports an event that may have changed any table without a commit, such as the loss of a
    /// disk.
    pub fn invalidate_audits(&mut self) {
        self.audits.invalidate();
    }

    /// Reports that a part has begun to send the workload's writes to a place that audits do not
    /// read.
    pub fn on_diversion(&mut self, diversion: Diversion) {
        self.audits.diversions.insert(diversion);
    }

    /// Whether an audit query of some workload names this table or view.
    #[must_use]
    pub fn audit_mentions(&self, name: &str) -> bool {
        self.audits.mentions(name)
    }

    /// Reports a committed schema change, which outdates the audits so far and may alter what their
    /// queries read.
    pub fn on_catalog(&mut self, catalog: &Rc<Catalog>) {
        self.audits.on_catalog(catalog);
    }

    /// Reports that a cache may answer the workload's point reads of `table` from now on.
    pub fn on_cache(&mut self, table: &str) {
        self.histories.cached_datasets.extend(Workload::dataset_of_table(table));
    }

    /// Reports, as an audit starts, whether the tables that it reads are subject to background work.
    pub fn set_background_work(&mut self, has_background_work: bool) {
        self.audits.has_background_work = has_background_work;
    }

    /// The queries of the current workload's final audit.
    #[must_use]
    pub fn audit_queries(&self) -> Vec<String> {
        self.audits.current_queries()
    }

    /// Whether a user's `final-audit` applies to the final state.
    #[must_use]
    pub fn has_open_final_audit(&self) -> bool {
        self.audits.has_open_final_audit()
    }

    /// The events that began the last audits of the workloads that others have since replaced.
    /// These audits cannot be repeated on the final state.
    #[must_use]
    pub fn closing_audits(&self) -> Vec<u32> {
        self.audits.closing_audits()
    }

    /// Whether the only violation is that of a `final-audit` on the final state, which work that
    /// the end of the run cut short might have repaired.
    #[must_use]
    pub fn fails_only_final_audit(&self) -> bool {
        self.audits.fails_only_final_audit && self.audits.violation.is_some()
    }

    /// Whether the driver's own audits have left the final state of some tables unchecked.
    #[must_use]
    pub fn needs_final_state(&self) -> bool {
        self.audits.needs_final_state()
    }

    /// Runs the outstanding audits through `query`, which must read the final state of the
    /// database, including every acknowledged commit.
    pub fn audit_final_state(&mut self, query: &mut dyn FnMut(&str) -> SqlResult<Vec<Row>>) {
        self.audits.audit_final_state(query, &self.foreign_writes);
    }

    /// The `audit` and `final-audit` queries of the current workload, while it awaits a conclusive
    /// audit. A built-in workload has none.
    #[must_use]
    pub fn pending_user_queries(&self) -> Vec<String> {
        self.audits.pending_user_queries()
    }

    fn history_verdict(&self) -> &history::Verdict {
        self.histories.verdict(&self.foreign_writes)
    }

    fn violation(&self, invariant: TrafficInvariant) -> Option<&Violation> {
        match invariant {
            TrafficInvariant::ConsistentTables => self.audits.violation.as_ref(),
            TrafficInvariant::IsolatedTransactions => self.history_verdict().violation.as_ref(),
        }
    }

    #[must_use]
    pub fn holds(&self, invariant: TrafficInvariant) -> bool {
        self.violation(invariant).is_none()
    }

    /// `None` if the invariant is violated, or holds with sufficient evidence.
    #[must_use]
    pub fn evidence_gap(&self, invariant: TrafficInvariant) -> Option<EvidenceGap> {
        match invariant {
            _ if !self.holds(invariant) => None,
            TrafficInvariant::ConsistentTables => self.audits.gap(),
            TrafficInvariant::IsolatedTransactions => self.history_verdict().gap.clone(),
        }
    }

    /// The violation, or else the gap, or else a summary of what was checked.
    #[must_use]
    pub fn describe(&self, invariant: TrafficInvariant) -> String {
        if let Some(violation) = self.violation(invariant) {
            return violation.description.clone();
        }
        if let Some(gap) = self.evidence_gap(invariant) {
            return gap.describe();
        }
        match invariant {
            TrafficInvariant::ConsistentTables => self.audits.summary(),
            TrafficInvariant::IsolatedTransactions => self.history_verdict().passed.join("; "),
        }
    }

    /// Sequence numbers of the events that show the violation.
    #[must_use]
    pub fn evidence(&self, invariant: TrafficInvariant) -> Vec<u32> {
        self.violation(invariant).map_or_default(|violation| violation.evidence.clone())
    }
}
