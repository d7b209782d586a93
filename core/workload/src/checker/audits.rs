//! Decides the invariant `consistent-tables`: the workload's tables satisfy their conditions.
//!
//! An audit searches for rows that break a condition, and reads totals that `ledger` compares with
//! the clients' results. For example, transfers between accounts must preserve the sum of all
//! balances. If only the debit of one transfer has committed, the next audit finds money missing,
//! which is a violation.
//!
//! Finding nothing proves less, because an audit speaks only for the state that it read. Suppose
//! that an audit passes at 0.5 s, a disk is wiped at 1 s, and all later audits time out. Nobody has
//! then checked the rows that are left. A pass therefore needs a complete audit that began after
//! the last commit and the last loss of a disk. If the traffic stops in time, the driver's final
//! audit is one. Otherwise the caller offers the final state of the database, and the same queries
//! run on that. Failing both, the invariant is *untested*.
//!
//! A correct database can also fail an audit, in four cases:
//!
//! - Someone else has written to the tables (see `foreign_writes`). The invariant is then untested.
//! - A part has sent the workload's writes to a place that the audit does not read (see
//!   `diversion`). The invariant is untested here too.
//! - A user's `final-audit` is a condition that need only hold once the traffic has stopped. The
//!   end of the run may interrupt a request between two of its transactions. A `final-audit` that
//!   fails while such a request is open proves nothing.
//! - Background work, such as flushing a write buffer, may continue after the traffic. A failed
//!   `final-audit` may then be too early, and so may a pass. Both are repeated on the final state.
//!
//! The evidence is kept per *subject*, which is one set of tables (see `subject`).
//!
//! The crate root defines *audit* and *part*.

use super::foreign_writes::ForeignWrites;
use super::ledger::Ledger;
use super::subject::{Coverage, Subject};
use super::{Diversion, EvidenceGap, Violation};
use crate::driver::error_text;
use crate::script::Row;
use crate::workloads::{AuditRound, FINAL_AUDIT};
use crate::{Outcome, Total, TrafficEvent, Workload};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{format, rc::Rc, string::String, vec, vec::Vec};
use shardlab_base::{Time, number::pluralize};
use shardlab_sql::SqlResult;
use shardlab_sql::catalog::Catalog;
use shardlab_sql::parse::find_identifier;

/// The evidence for `consistent-tables` from all workloads of a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Audits {
    ledger: Ledger,
    /// The current subject comes last.
    subjects: Vec<Subject>,
    setup_error: Option<Rc<str>>,
    pub(super) diversions: BTreeSet<Diversion>,
    /// The latest committed catalog, against which the audits' queries are bound.
    catalog: Rc<Catalog>,
    /// The clients with an open request that consists of several transactions.
    clients_mid_request: BTreeSet<u32>,
    /// The type of each client's latest request.
    client_kinds: BTreeMap<u32, Rc<str>>,
    /// The event at which the latest audit began.
    audit_start_seq: u32,
    /// The running audit is a final one, and nothing has changed since it began.
    is_audit_conclusive: bool,
    /// The number of audits that ran all their queries.
    passed: u64,
    /// The number of audits that an SQL error, such as a timeout, cut short.
    failed: u64,
    has_read_final_state: bool,
    /// The tables that the latest audit reads are subject to background work.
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
            TrafficEvent::SetupStarted => self.update_current(Subject::close),
            TrafficEvent::SetupFailed { error } => self.setup_error = Some(Rc::clone(error)),
            TrafficEvent::Started { workload, .. } => self.start(&workload.0),
            TrafficEvent::Began { client, txn, kind, .. } => {
                self.ledger.on_began(*client, *txn);
                self.client_kinds.insert(*client, Rc::clone(kind));
                let current = self.subjects.last();
                if current.is_some_and(|subject| subject.workload.commits_in_parts(kind)) {
                    self.clients_mid_request.insert(*client);
                }
            }
            TrafficEvent::Committing { txn, effects } => self.ledger.on_committing(*txn, effects),
            TrafficEvent::Ended { client, txn, outcome, .. } => {
                self.on_attempt_ended(*client, *txn, outcome);
            }
            TrafficEvent::AuditStarted { is_final } => {
                self.ledger.on_audit_started();
                self.audit_start_seq = seq;
                self.is_audit_conclusive = is_final.0;
            }
            TrafficEvent::AuditFinished { totals } => {
                self.on_audit_finished(seq, time, totals, foreign);
            }
            TrafficEvent::AuditFailed { error } => {
                self.failed += 1;
                let failure = EvidenceGap::with_detail("the last audit failed", &**error);
                self.update_current(|subject| subject.failure = Some(failure));
            }
            // A part may yet finish the writes that satisfy this `final-audit`. Leaving the subject
            // unaudited makes the audit run again on the final state.
            TrafficEvent::WrongResult { description, .. }
                if self.has_background_work && is_final_audit_failure(description) =>
            {
                self.is_audit_conclusive = false;
            }
            TrafficEvent::WrongResult { description, .. } => {
                self.report_current(time, description, vec![seq], foreign);
            }
            _ => {}
        }
    }

    fn on_attempt_ended(&mut self, client: u32, txn: u64, outcome: &Outcome) {
        if !matches!(outcome, Outcome::Retrying(_)) {
            self.clients_mid_request.remove(&client);
        }
        self.ledger.on_ended(txn, outcome);
        self.note_outcome(client, outcome);
        if *outcome == Outcome::Committed
            && let Some(subject) = self.subjects.last_mut()
        {
            subject.on_commit(&self.diversions, &self.catalog);
        }
    }

    /// Records how far an audit that ran all its queries covers the tables, and checks its totals.
    fn on_audit_finished(
        &mut self,
        seq: u32,
        time: Time,
        totals: &[Total],
        foreign: &ForeignWrites,
    ) {
        let coverage = if !self.is_audit_conclusive {
            Coverage::Unaudited
        } else if self.has_background_work {
            Coverage::Provisional
        } else {
            Coverage::Audited
        };
        let audit_seq = self.audit_start_seq;
        self.passed += 1;
        self.update_current(|subject| {
            subject.coverage = coverage;
            subject.audit_seq = Some(audit_seq);
            subject.failure = None;
        });
        if let Err(problem) = self.ledger.check(totals) {
            let evidence = vec![self.audit_start_seq, seq];
            self.report_current(time, &problem, evidence, foreign);
        }
    }

    /// Records which kinds of request have ever committed, and which have ever failed.
    fn note_outcome(&mut self, client: u32, outcome: &Outcome) {
        let Some(kind) = self.client_kinds.get(&client) else { return };
        let Some(subject) = self.subjects.last_mut() else { return };
        let kinds = match outcome {
            Outcome::Committed => &mut subject.committed_kinds,
            Outcome::Failed(_) => &mut subject.failed_kinds,
            Outcome::RolledBack | Outcome::Retrying(_) | Outcome::Unknown(_) => return,
        };
        kinds.insert(Rc::clone(kind));
    }

    pub(super) fn on_catalog(&mut self, catalog: &Rc<Catalog>) {
        self.catalog = Rc::clone(catalog);
        self.invalidate();
        for position in Vec::from_iter(self.live_subjects()) {
            self.subjects[position].check_diversions(catalog);
        }
    }

    /// Notes that a request has changed a row, so that audits see more than the set-up's rows.
    pub(super) fn on_traffic_write(&mut self) {
        self.update_current(|subject| {
            subject.has_changed_rows |= subject.coverage != Coverage::Closed;
        });
    }

    /// Makes `workload` the current subject. It inherits the evidence of an earlier run on the same
    /// tables.
    fn start(&mut self, workload: &Rc<Workload>) {
        self.update_current(Subject::close);
        let earlier = self.subjects.iter().position(|subject| subject.is_continued_by(workload));
        let subject = match earlier {
            Some(position) => self.subjects.remove(position).continue_with(workload),
            None => Subject::new(workload),
        };
        self.subjects.push(subject);
        self.setup_error = None;
        self.clients_mid_request.clear();
    }

    fn update_current(&mut self, update: impl FnOnce(&mut Subject)) {
        if let Some(subject) = self.subjects.last_mut() {
            update(subject);
        }
    }

    /// The positions of the subjects whose conditions still apply. The conditions of a built-in
    /// workload last for the whole run. A user's conditions end when another workload starts,
    /// because that one may use the same tables differently.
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
        built_in.for_each(Subject::invalidate);
        // Of the workloads of templates, only the current one still has conditions to satisfy.
        self.update_current(Subject::invalidate);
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
        self.live_subjects().filter(|position| self.subjects[*position].needs_audit())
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
                    subject.coverage = Coverage::Audited;
                    subject.failure = None;
                    self.passed += 1;
                }
                Err(AuditError::Inconclusive(gap)) => {
                    subject.failure.get_or_insert(gap);
                }
                Err(AuditError::Violated(problem)) => {
                    self.fails_only_final_audit =
                        self.violation.is_none() && is_final_audit_failure(&problem);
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
        let mut totals = Vec::new();
        let mut final_problem = None;
        for audit_query in workload.audit(AuditRound::Final) {
            let rows = query(audit_query.sql()).map_err(|error| {
                let reason = "the audit of the final state failed";
                AuditError::Inconclusive(EvidenceGap::with_detail(reason, &*error_text(&error)))
            })?;
            let Err(problem) = audit_query.read(&rows, &mut totals) else { continue };
            // The conditions of a built-in workload and a user's `audit` hold after every commit.
            let must_always_hold = workload.is_built_in() || periodic.contains(&audit_query);
            if must_always_hold {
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

    /// The audit queries of the current workload, if it is a user's and still needs an audit.
    pub(super) fn pending_user_queries(&self) -> Vec<String> {
        let is_pending =
            |subject: &&Subject| subject.needs_audit() && !subject.workload.is_built_in();
        self.subjects.last().filter(is_pending).map_or_default(Subject::queries)
    }

    pub(super) fn current_queries(&self) -> Vec<String> {
        self.subjects.last().map_or_default(Subject::queries)
    }

    /// Whether the current workload has a `final-audit` that applies to the final state.
    pub(super) fn has_open_final_audit(&self) -> bool {
        self.subjects.last().is_some_and(|Subject { workload, coverage, .. }| {
            *coverage != Coverage::Closed
                && !workload.is_built_in()
                && workload.audit(AuditRound::Final) != workload.audit(AuditRound::Periodic(0))
        })
    }

    /// The events that began the last audits of the workloads that others have since replaced.
    pub(super) fn closing_audits(&self) -> Vec<u32> {
        let closed =
            self.auditable_subjects().filter(|subject| subject.coverage == Coverage::Closed);
        closed.filter_map(|subject| subject.audit_seq).collect()
    }

    pub(super) fn cited_events(&self) -> Vec<u32> {
        let evidence =
            self.violation.iter().flat_map(|violation| violation.evidence.iter().copied());
        self.subjects.iter().filter_map(|subject| subject.audit_seq).chain(evidence).collect()
    }

    pub(super) fn mentions(&self, name: &str) -> bool {
        let mut queries =
            self.auditable_subjects().flat_map(|subject| subject.workload.audit(AuditRound::Final));
        queries.any(|query| !find_identifier(query.sql(), name).is_empty())
    }

    /// The subjects that have an audit, whether or not it has run.
    fn auditable_subjects(&self) -> impl Iterator<Item = &Subject> {
        self.subjects.iter().filter(|subject| subject.has_audit)
    }

    /// The reason why the invariant is untested, if there is one.
    pub(super) fn gap(&self) -> Option<EvidenceGap> {
        if let Some(error) = &self.setup_error {
            return Some(EvidenceGap::with_detail("the workload's set-up failed", &**error));
        }
        let reason = if self.subjects.is_empty() {
            "no workload ran"
        } else if self.auditable_subjects().next().is_none() {
            "the workload has no audit"
        } else if let Some(gap) = self.auditable_subjects().find_map(Subject::gap) {
            return Some(gap);
        } else if self.auditable_subjects().all(|subject| subject.commits == 0) {
            "no transaction of the workload committed"
        } else {
            return self.auditable_subjects().find_map(Subject::failed_template_gap);
        };
        Some(EvidenceGap::new(reason))
    }

    /// Describes the audits that passed, for a verdict without a violation.
    pub(super) fn summary(&self) -> String {
        let commits: u64 = self.auditable_subjects().map(|subject| subject.commits).sum();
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
        text += "; not checked: the states between audits";
        if all_commits > commits {
            let unaudited = pluralize(all_commits - commits, "commit");
            text += &format!(", {unaudited} of workloads without an audit");
        }
        for kind in self.auditable_subjects().flat_map(Subject::always_failed_kinds) {
            text += &format!("; every `{kind}` request failed");
        }
        text
    }
}

/// Whether a problem that `AuditQuery::read` has described concerns a `final-audit`. Such a
/// description ends with the name of the violated condition.
fn is_final_audit_failure(description: &str) -> bool {
    description.ends_with(FINAL_AUDIT)
}

/// The reason why an audit of the final state did not pass.
enum AuditError {
    Violated(String),
    Inconclusive(EvidenceGap),
}
