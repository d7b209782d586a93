//! The evidence that audits have gathered about one set of tables.
//!
//! A run may start several workloads in turn. `audits` keeps one *subject* for each built-in
//! dataset and one for each workload of templates. A subject remembers whether an audit speaks for
//! the present state of its tables, and every reason why a passed audit might prove nothing.
//! `lib.rs` defines the other terms.

use super::{Diversion, EvidenceGap};
use crate::Workload;
use crate::workloads::AuditRound;
use alloc::{collections::BTreeSet, rc::Rc, string::String, vec::Vec};
use shardlab_sql::catalog::Catalog;

/// Whether an audit speaks for a subject's tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Coverage {
    /// No complete audit has passed, or the tables may have changed since it began.
    Unaudited,
    /// A complete audit has passed, and nothing has changed since it began.
    Audited,
    /// Like `Audited`, but the tables are subject to background work. The audit may have read
    /// outdated rows, so it is repeated on the final state.
    Provisional,
    /// This workload of templates was audited when the next workload began its set-up. That one may
    /// use the same tables differently, so later changes do not outdate the audit.
    Closed,
}

/// The evidence about one built-in dataset, or about one workload of templates.
#[derive(Clone, Debug)]
pub(super) struct Subject {
    /// The latest workload on the dataset.
    pub(super) workload: Rc<Workload>,
    /// False for templates without an `audit` or a `final-audit`.
    pub(super) has_audit: bool,
    pub(super) coverage: Coverage,
    /// The event at which the latest complete audit began.
    pub(super) audit_seq: Option<u32>,
    pub(super) commits: u64,
    /// Whether a request or a part has changed a row since the workload began.
    pub(super) has_changed_rows: bool,
    /// The kinds of request of which at least one has committed.
    pub(super) committed_kinds: BTreeSet<Rc<str>>,
    /// The kinds of request of which at least one has failed.
    pub(super) failed_kinds: BTreeSet<Rc<str>>,
    /// The diversions that were in force at some commit of the workload.
    diversions_at_commits: BTreeSet<Diversion>,
    /// Set once the workload has committed while a part was sending its writes to a place that its
    /// audit does not read. The text explains this to the user.
    pub(super) diversion: Option<&'static str>,
    /// The failure of the latest audit.
    pub(super) failure: Option<EvidenceGap>,
    /// A discrepancy that followed a write from outside the workload, and so need not be the
    /// database's fault.
    pub(super) doubt: Option<EvidenceGap>,
}

impl Subject {
    pub(super) fn new(workload: &Rc<Workload>) -> Self {
        Self {
            workload: Rc::clone(workload),
            has_audit: has_audit(workload),
            coverage: Coverage::Unaudited,
            audit_seq: None,
            commits: 0,
            has_changed_rows: false,
            committed_kinds: BTreeSet::new(),
            failed_kinds: BTreeSet::new(),
            diversions_at_commits: BTreeSet::new(),
            diversion: None,
            failure: None,
            doubt: None,
        }
    }

    /// Whether `workload` runs on this subject's tables. Built-in workloads share a dataset
    /// whatever their size or mix, whereas templates continue only an identical workload.
    pub(super) fn is_continued_by(&self, workload: &Workload) -> bool {
        if workload.is_built_in() {
            self.workload.dataset() == workload.dataset()
        } else {
            *self.workload == *workload
        }
    }

    /// Keeps the evidence so far, but requires a new audit of what `workload` will write.
    pub(super) fn continue_with(self, workload: &Rc<Workload>) -> Self {
        Self {
            workload: Rc::clone(workload),
            has_audit: has_audit(workload),
            coverage: Coverage::Unaudited,
            ..self
        }
    }

    /// The SQL of a final audit.
    pub(super) fn queries(&self) -> Vec<String> {
        self.workload.audit(AuditRound::Final).iter().map(|query| query.sql().into()).collect()
    }

    pub(super) fn needs_audit(&self) -> bool {
        matches!(self.coverage, Coverage::Unaudited | Coverage::Provisional)
    }

    fn has_current_audit(&self) -> bool {
        matches!(self.coverage, Coverage::Audited | Coverage::Provisional)
    }

    /// Notes that the next workload has begun its set-up. A built-in dataset never closes, because
    /// its conditions apply for the whole run.
    pub(super) fn close(&mut self) {
        if self.has_current_audit() && !self.workload.is_built_in() {
            self.coverage = Coverage::Closed;
        }
    }

    /// Notes that the tables may have changed since the last audit began.
    pub(super) fn invalidate(&mut self) {
        if self.has_current_audit() {
            self.coverage = Coverage::Unaudited;
        }
    }

    pub(super) fn on_commit(&mut self, diversions: &BTreeSet<Diversion>, catalog: &Catalog) {
        self.commits += 1;
        if self.diversions_at_commits != *diversions {
            self.diversions_at_commits.clone_from(diversions);
            self.check_diversions(catalog);
        }
    }

    /// Looks for a diversion that misleads the audit under `catalog`. A schema change can reveal
    /// one even after the last commit, for example by defining a view that the audit reads.
    pub(super) fn check_diversions(&mut self, catalog: &Catalog) {
        if self.diversion.is_none() && self.coverage != Coverage::Closed {
            let mut diversions = self.diversions_at_commits.iter();
            let found = diversions.find(|diversion| diversion.misleads(&self.workload, catalog));
            self.diversion = found.map(|diversion| diversion.reason);
        }
    }

    /// The reason why the audits of this subject prove nothing, if there is one.
    pub(super) fn gap(&self) -> Option<EvidenceGap> {
        if let Some(reason) = self.diversion {
            return Some(EvidenceGap::new(reason));
        }
        if let Some(gap) = self.doubt.as_ref().or(self.failure.as_ref()) {
            return Some(gap.clone());
        }
        let has_unaudited_commits = self.commits > 0 && self.needs_audit();
        has_unaudited_commits
            .then(|| EvidenceGap::new("no complete audit followed the last commit"))
    }

    /// The kinds of request that have failed and never committed.
    pub(super) fn always_failed_kinds(&self) -> impl Iterator<Item = &Rc<str>> {
        self.failed_kinds.difference(&self.committed_kinds)
    }

    /// If a template that writes always fails, for example because of a typo, the other templates
    /// still commit their reads. The audits have then only seen the rows of the set-up.
    pub(super) fn failed_template_gap(&self) -> Option<EvidenceGap> {
        if self.has_changed_rows || self.workload.is_built_in() {
            return None;
        }
        let always_failed = self.always_failed_kinds().next()?;
        let reason = "the traffic changed no row, and every request of a template failed";
        Some(EvidenceGap::with_detail(reason, &**always_failed))
    }
}

fn has_audit(workload: &Workload) -> bool {
    !workload.audit(AuditRound::Final).is_empty()
}
