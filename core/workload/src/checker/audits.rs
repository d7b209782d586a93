//! Decides `consistent-tables`: whether an audit found a violation, and whether the audits suffice.
//!
//! An audit speaks only for the state that it read. The invariant therefore holds only if a
//! complete audit succeeded after the last commit and after the last loss of a disk. When the
//! traffic stops in time, the driver's final audit provides that evidence. Otherwise the caller
//! offers the final state of the database, and the same queries run on that.
//!
//! For example, suppose that an audit passes at 0.5 s, a disk is wiped at 1 s, and all later audits
//! time out. The first audit says nothing about the rows that are left, so it cannot make a pass.
//!
//! A `final-audit` is a condition that need only hold once the traffic has stopped. The end of the
//! run also stops the traffic, so the condition normally applies to the final state. The exception
//! is a request of several transactions, which the end may have cut in half. While such a request
//! is open, a `final-audit` that fails on the final state proves nothing.
//!
//! A write buffer, a consumer, a standby, a saga or a column migration may still be finishing the
//! workload's writes after the traffic has stopped. A `final-audit` that fails at that moment may
//! merely be too early, so with such a part it is repeated on the final state. The same goes for
//! row expiry, which deletes the workload's rows later.
//!
//! An audit can neither pass nor fail once a part has sent the workload's writes to a place that
//! the audit does not read, such as a promoted standby (see `diversion`).

use super::foreign_writes::ForeignWrites;
use super::ledger::Ledger;
use super::{Diversion, EvidenceGap, Violation};
use crate::driver::error_text;
use crate::script::Row;
use crate::workloads::{AuditRound, FINAL_AUDIT};
use crate::{Outcome, TrafficEvent, Workload};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{format, rc::Rc, string::String, vec, vec::Vec};
use shardlab_base::{Time, number::pluralize};
use shardlab_sql::SqlResult;
use shardlab_sql::parse::find_identifier;

/// The evidence about one built-in dataset, or about one workload of templates.
#[derive(Clone, Debug)]
struct Subject {
    /// The latest workload on the dataset.
    workload: Rc<Workload>,
    has_audit: bool,
    commits: u64,
    /// Whether anything but a set-up has changed a row since the workload began.
    has_changed_rows: bool,
    /// For each type of request that has committed or failed, whether all such requests failed.
    always_failed: BTreeMap<Rc<str>, bool>,
    /// A complete audit has passed, and nothing has changed since it began.
    is_audited: bool,
    /// This workload of templates passed its final audit, and the next workload has begun its
    /// set-up. Later changes to the tables therefore do not invalidate that audit.
    is_closed: bool,
    /// Set once the workload has committed while a part was sending its writes to a place that its
    /// audit does not read. The text explains this to the user.
    diversion: Option<&'static str>,
    /// The failure of the latest audit.
    failure: Option<EvidenceGap>,
    /// A discrepancy that followed a write from outside the workload, and so need not be the
    /// database's fault.
    doubt: Option<EvidenceGap>,
}

impl Subject {
    fn on_commit(&mut self, diversions: &BTreeSet<Diversion>) {
        self.commits += 1;
        if self.diversion.is_none() {
            let found = diversions.iter().find(|diversion| diversion.misleads(&self.workload));
            self.diversion = found.map(|diversion| diversion.reason);
        }
    }

    /// The reason why the audits of this subject prove nothing, if there is one.
    fn gap(&self) -> Option<EvidenceGap> {
        if let Some(reason) = self.diversion {
            return Some(EvidenceGap::new(reason));
        }
        let is_stale = self.commits > 0 && !self.is_audited;
        let stale =
            is_stale.then(|| EvidenceGap::new("no complete audit followed the last commit"));
        self.doubt.clone().or_else(|| self.failure.clone()).or(stale)
    }

    /// If a template that writes always fails, for example because of a typo, the other templates
    /// still commit their reads. The audits have then only seen the rows of the set-up.
    fn failed_template_gap(&self) -> Option<EvidenceGap> {
        if self.has_changed_rows || self.workload.is_built_in() {
            return None;
        }
        let (name, _) = self.always_failed.iter().find(|(_, has_failed)| **has_failed)?;
        let reason = "no row changed, and every request of a template failed";
        Some(EvidenceGap::with_detail(reason, &**name))
    }
}

/// The evidence for `consistent-tables` from all workloads of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Audits {
    ledger: Ledger,
    /// The current subject comes last.
    subjects: Vec<Subject>,
    setup_error: Option<Rc<str>>,
    pub(super) diversions: BTreeSet<Diversion>,
    /// The clients with an open request that consists of several transactions.
    clients_mid_request: BTreeSet<u32>,
    /// The type of each client's latest request.
    client_kinds: BTreeMap<u32, Rc<str>>,
    /// The event at which the latest audit began.
    audit_start_seq: u32,
    /// The running audit is a final one, and nothing has changed since it began.
    is_audit_conclusive: bool,
    passed: u64,
    failed: u64,
    has_read_final_state: bool,
    /// A part may finish the workload's writes after their requests have ended.
    pub(super) has_background_work: bool,
    /// The only violation is that of a `final-audit` on the final state.
    pub(super) fails_only_final_audit: bool,
    /// The first violation found.
    pub(super) violation: Option<Violation>,
}

impl Audits {
    pub(super) fn observe(
        &mut self,
        seq: u32,
        time: Time,
        event: &TrafficEvent,
        foreign: &ForeignWrites,
    ) {
        match event {
            TrafficEvent::SetupStarted => self.update_current(|subject| {
                subject.is_closed = subject.is_audited && !subject.workload.is_built_in();
            }),
            TrafficEvent::SetupFailed { error } => self.setup_error = Some(Rc::clone(error)),
            TrafficEvent::Started { workload, .. } => self.start(&workload.0),
            TrafficEvent::Began { client, kind, .. } => {
                self.client_kinds.insert(*client, Rc::clone(kind));
                let current = self.subjects.last();
                if current.is_some_and(|subject| subject.workload.commits_in_parts(kind)) {
                    self.clients_mid_request.insert(*client);
                }
            }
            TrafficEvent::Committing { txn, effects } => self.ledger.on_committing(*txn, effects),
            TrafficEvent::Ended { client, txn, outcome, .. } => {
                if !matches!(outcome, Outcome::Retrying(_)) {
                    self.clients_mid_request.remove(client);
                }
                self.ledger.on_ended(*txn, outcome);
                self.note_outcome(*client, outcome);
                if *outcome == Outcome::Committed
                    && let Some(subject) = self.subjects.last_mut()
                {
                    subject.on_commit(&self.diversions);
                }
            }
            TrafficEvent::AuditStarted { is_final } => {
                self.ledger.on_audit_started();
                self.audit_start_seq = seq;
                self.is_audit_conclusive = is_final.0;
            }
            TrafficEvent::AuditFinished { totals } => {
                let is_conclusive = self.is_audit_conclusive;
                self.passed += 1;
                self.update_current(|subject| {
                    subject.is_audited = is_conclusive;
                    subject.failure = None;
                });
                if let Err(problem) = self.ledger.check(totals) {
                    let evidence = vec![self.audit_start_seq, seq];
                    self.report_current(time, &problem, evidence, foreign);
                }
            }
            TrafficEvent::AuditFailed { error } => {
                self.failed += 1;
                let failure = EvidenceGap::with_detail("the last audit failed", &**error);
                self.update_current(|subject| subject.failure = Some(failure));
            }
            TrafficEvent::WrongResult { description }
                if self.has_background_work && description.ends_with(FINAL_AUDIT) =>
            {
                self.is_audit_conclusive = false;
            }
            TrafficEvent::WrongResult { description } => {
                self.report_current(time, description, vec![seq], foreign);
            }
            _ => {}
        }
    }

    fn note_outcome(&mut self, client: u32, outcome: &Outcome) {
        let has_failed = match outcome {
            Outcome::Committed => false,
            Outcome::Failed(_) => true,
            _ => return,
        };
        let Some(kind) = self.client_kinds.get(&client).cloned() else { return };
        self.update_current(|subject| {
            *subject.always_failed.entry(kind).or_insert(true) &= has_failed;
        });
    }

    pub(super) fn on_write_after_setup(&mut self) {
        self.update_current(|subject| subject.has_changed_rows |= !subject.is_closed);
    }

    /// Makes `workload` the current subject. It inherits the evidence of an earlier run on the same
    /// tables.
    fn start(&mut self, workload: &Rc<Workload>) {
        let is_continued = |earlier: &Subject| {
            earlier.workload == *workload
                || (workload.is_built_in() && earlier.workload.dataset() == workload.dataset())
        };
        let earlier = self.subjects.iter().position(is_continued);
        let earlier = earlier.map(|position| self.subjects.remove(position));
        self.setup_error = None;
        self.clients_mid_request.clear();
        self.subjects.push(Subject {
            workload: Rc::clone(workload),
            has_audit: !workload.audit(AuditRound::Final).is_empty(),
            commits: earlier.as_ref().map_or(0, |subject| subject.commits),
            has_changed_rows: earlier.as_ref().is_some_and(|subject| subject.has_changed_rows),
            always_failed: earlier
                .as_ref()
                .map(|subject| subject.always_failed.clone())
                .unwrap_or_default(),
            is_audited: false,
            is_closed: false,
            diversion: earlier.as_ref().and_then(|subject| subject.diversion),
            failure: earlier.as_ref().and_then(|subject| subject.failure.clone()),
            doubt: earlier.and_then(|subject| subject.doubt),
        });
    }

    fn update_current(&mut self, update: impl FnOnce(&mut Subject)) {
        if let Some(subject) = self.subjects.last_mut() {
            update(subject);
        }
    }

    /// The positions of the subjects whose conditions still apply. Those of earlier templates ended
    /// with them, because the next workload may use the same tables differently.
    fn live_subjects(&self) -> impl Iterator<Item = usize> {
        (0..self.subjects.len()).filter(|position| {
            let subject = &self.subjects[*position];
            subject.has_audit
                && (subject.workload.is_built_in() || position + 1 == self.subjects.len())
        })
    }

    /// Notes that the tables may have changed, so that no audit so far speaks for their present
    /// state.
    pub(super) fn invalidate(&mut self) {
        self.is_audit_conclusive = false;
        let built_in = self.subjects.iter_mut().filter(|subject| subject.workload.is_built_in());
        built_in.for_each(|subject| subject.is_audited = false);
        self.update_current(|subject| subject.is_audited &= subject.is_closed);
    }

    fn report_current(
        &mut self,
        time: Time,
        problem: &str,
        evidence: Vec<u32>,
        foreign: &ForeignWrites,
    ) {
        let violation = Violation { description: format!("at {time}, {problem}"), evidence };
        self.report(self.subjects.len().saturating_sub(1), violation, foreign);
    }

    /// Records a violation for the subject at `position`. After a diversion it is ignored, and
    /// after a foreign write it only raises a doubt.
    fn report(&mut self, position: usize, violation: Violation, foreign: &ForeignWrites) {
        if self.subjects.get(position).is_some_and(|subject| subject.diversion.is_some()) {
            return;
        }
        if let Some(subject) = self.subjects.get_mut(position)
            && let Some(write) = foreign.first(subject.workload.dataset())
        {
            subject.doubt.get_or_insert_with(|| write.excuse(&violation.description));
        } else {
            self.violation.get_or_insert(violation);
        }
    }

    fn unaudited_subjects(&self) -> impl Iterator<Item = usize> {
        self.live_subjects().filter(|position| !self.subjects[*position].is_audited)
    }

    pub(super) fn needs_final_state(&self) -> bool {
        self.violation.is_none() && self.unaudited_subjects().next().is_some()
    }

    pub(super) fn audit_final_state(
        &mut self,
        query: &mut dyn FnMut(&str) -> SqlResult<Vec<Row>>,
        foreign: &ForeignWrites,
    ) {
        self.ledger.on_audit_started();
        self.has_read_final_state = true;
        for position in Vec::from_iter(self.unaudited_subjects()) {
            let finding = self.run_queries(&self.subjects[position].workload, query);
            let subject = &mut self.subjects[position];
            match finding {
                Ok(()) => {
                    subject.is_audited = true;
                    self.passed += 1;
                }
                Err(AuditError::Inconclusive(gap)) => {
                    subject.failure.get_or_insert(gap);
                }
                Err(AuditError::Violated(problem)) => {
                    self.fails_only_final_audit =
                        self.violation.is_none() && problem.ends_with(FINAL_AUDIT);
                    let description = format!("at the end of the run, {problem}");
                    self.report(position, Violation { description, evidence: Vec::new() }, foreign);
                }
            }
        }
    }

    /// Runs a final audit through `query`. A user's `final-audit` condition counts last, because
    /// the end of the run may excuse it.
    fn run_queries(
        &self,
        workload: &Workload,
        query: &mut dyn FnMut(&str) -> SqlResult<Vec<Row>>,
    ) -> Result<(), AuditError> {
        let periodic = workload.audit(AuditRound::Periodic(0));
        let (mut totals, mut final_problem) = (Vec::new(), None);
        for audit_query in workload.audit(AuditRound::Final) {
            let rows = query(audit_query.sql()).map_err(|error| {
                let reason = "the audit of the final state failed";
                AuditError::Inconclusive(EvidenceGap::with_detail(reason, &*error_text(&error)))
            })?;
            let Err(problem) = audit_query.read(&rows, &mut totals) else { continue };
            if workload.is_built_in() || periodic.contains(&audit_query) {
                return Err(AuditError::Violated(problem));
            }
            final_problem.get_or_insert(problem);
        }
        self.ledger.check(&totals).map_err(AuditError::Violated)?;
        let Some(problem) = final_problem else { return Ok(()) };
        if self.clients_mid_request.is_empty() {
            return Err(AuditError::Violated(problem));
        }
        let reason = "the `final-audit` fails, but the run ended in the middle of a request \
                      of several transactions";
        Err(AuditError::Inconclusive(EvidenceGap::with_detail(reason, problem)))
    }

    pub(super) fn pending_user_queries(&self) -> Vec<String> {
        let is_pending =
            |subject: &&Subject| !subject.is_audited && !subject.workload.is_built_in();
        let Some(subject) = self.subjects.last().filter(is_pending) else { return Vec::new() };
        subject.workload.audit(AuditRound::Final).iter().map(|query| query.sql().into()).collect()
    }

    pub(super) fn mentions(&self, name: &str) -> bool {
        let mut queries =
            self.audited().flat_map(|subject| subject.workload.audit(AuditRound::Final));
        queries.any(|query| !find_identifier(query.sql(), name).is_empty())
    }

    fn audited(&self) -> impl Iterator<Item = &Subject> {
        self.subjects.iter().filter(|subject| subject.has_audit)
    }

    /// The reason why the invariant is untested, if there is one.
    pub(super) fn gap(&self) -> Option<EvidenceGap> {
        if let Some(error) = &self.setup_error {
            return Some(EvidenceGap::with_detail("the workload's set-up failed", &**error));
        }
        let reason = if self.subjects.is_empty() {
            "no workload ran"
        } else if self.audited().next().is_none() {
            "the workload has no audit"
        } else if let Some(gap) = self.audited().find_map(Subject::gap) {
            return Some(gap);
        } else if self.audited().all(|subject| subject.commits == 0) {
            "no transaction of the workload committed"
        } else {
            return self.audited().find_map(Subject::failed_template_gap);
        };
        Some(EvidenceGap::new(reason))
    }

    /// Whether templates were meant to write, but no row changed while an audited workload ran.
    pub(super) fn has_only_ineffective_writes(&self) -> bool {
        self.audited().any(|subject| subject.workload.has_writing_template())
            && !self.audited().any(|subject| subject.has_changed_rows)
    }

    /// Describes the audits that passed, for a verdict without a violation.
    pub(super) fn summary(&self) -> String {
        let commits: u64 = self.audited().map(|subject| subject.commits).sum();
        let all_commits: u64 = self.subjects.iter().map(|subject| subject.commits).sum();
        let last = if self.has_read_final_state { "on the final state, after" } else { "after" };
        let mut text = format!(
            "{} passed, the last {last} {}",
            pluralize(self.passed, "audit"),
            pluralize(commits, "commit")
        );
        if self.failed > 0 {
            text += &format!("; {} could not finish", pluralize(self.failed, "earlier audit"));
        }
        if all_commits > commits {
            let unaudited = pluralize(all_commits - commits, "commit");
            text += &format!("; not checked: {unaudited} of workloads without an audit");
        }
        text
    }
}

/// The reason why an audit of the final state did not pass.
enum AuditError {
    Violated(String),
    Inconclusive(EvidenceGap),
}
