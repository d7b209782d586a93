//! Turns what was observed of one expectation into its verdict.
//!
//! The temporal monitor decides whether the assertion held always, sometimes or eventually, but a
//! run can satisfy an assertion without testing it. For example, `expect p99 < 1s` is true of a run
//! without requests. [`VerdictInput::verdict`] therefore takes three steps:
//!
//! 1. It reads the assertion in the latest state. An assertion that names something undefined
//!    fails.
//! 2. It asks the monitor for its decision.
//! 3. It looks for a gap in the evidence, with one function for each kind of gap. If there is one,
//!    the verdict is untested, and its reason names the gap.
//!
//! Negation changes neither an undefined nor an untested verdict, because `expect not` would
//! otherwise pass whenever nothing was measured. The parent module defines the terms.

use super::assertion::{self, Measurement, ResolvedInvariant, VacuousCluster};
use super::{query_results, recovery_window, undecided_reason};
use crate::client::invariants::ClientInvariant;
use crate::lab::{InvariantKind, Registry};
use crate::scenario::{self, Assertion, Expectation, TemporalQuantifier};
use crate::session::Operands;
use crate::session::metric_source::MetricSource;
use crate::session::run::Truncation;
use crate::session::view_model::{Verdict, VerdictBasis};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::{Amount, pluralize};
use shardlab_base::{Duration, Time};
use shardlab_check::{Decision, PropertyMonitor, TemporalOperator, TracePosition};

/// Everything that is known about one expectation.
pub(super) struct VerdictInput<'a> {
    pub(super) source: &'a MetricSource<'a>,
    pub(super) expectation: &'a Expectation,
    /// The expectation's assertion, restricted to the cluster that decides it, if there is one.
    pub(super) assertion: &'a Assertion,
    /// The asserted invariant; `None` if the assertion compares a metric.
    pub(super) resolved: Option<&'a ResolvedInvariant>,
    pub(super) monitor: &'a PropertyMonitor,
    /// See `Tracker::optimistic_monitor`.
    pub(super) optimistic_monitor: &'a PropertyMonitor,
    /// The measurement at the first violation of an `always` expectation.
    pub(super) first_violation: Option<&'a Measurement>,
    /// See `Tracker::doubt`.
    pub(super) doubt: Option<&'static str>,
    /// See `Tracker::has_held_vacuously`.
    pub(super) has_held_vacuously: bool,
    /// See `Tracker::forbids_violations`.
    pub(super) forbids_violations: bool,
    /// Whether `Tracker::has_violated_history` decides the verdict before the end of the run.
    pub(super) has_violated_history: bool,
    /// The sequence number at which the run ended; `None` if it is unfinished or truncated.
    pub(super) end_seq: Option<u32>,
    pub(super) truncated: Option<Truncation>,
}

/// An assertion's value in the latest state of the run.
struct Reading {
    /// `None` if the assertion has no value.
    holds: Option<bool>,
    /// The scenario has no such metric, invariant or subject.
    is_undefined: bool,
    /// The reason why a compared metric has no samples.
    no_samples_reason: Option<&'static str>,
    measured: String,
    values: Vec<Amount>,
    remarks: Vec<String>,
}

impl VerdictInput<'_> {
    pub(super) fn verdict(&self) -> Verdict {
        let reading = self.reading();
        let decision = self.decision(&reading);
        let missing_evidence = self.missing_evidence(&reading, decision);
        // An undefined name fails only at the end, because its subject may still join the run.
        let cannot_pass =
            missing_evidence.is_some() || (reading.is_undefined && self.end_seq.is_some());
        let holds = if cannot_pass {
            Some(false)
        } else {
            decision.map(|decision| decision.holds != self.expectation.negated)
        };
        let basis = match holds {
            _ if reading.is_undefined => VerdictBasis::UnknownName,
            _ if missing_evidence.is_some() => VerdictBasis::Vacuous,
            None if self.truncated.is_some() => VerdictBasis::Truncated,
            _ => VerdictBasis::Measured,
        };
        let special_reason = missing_evidence
            .map(|problem| format!("{problem}. This does not count as a pass."))
            .or_else(|| self.temporal_reason(&reading, decision?));
        let has_short_reason = special_reason.is_none() && holds.is_some() && !reading.is_undefined;
        let labs = self.source.scenario.labs;
        let earlier = self.earlier_violation(&reading);
        Verdict {
            text: self.expectation.text.clone(),
            span: self.expectation.span,
            negated: self.expectation.negated,
            holds,
            reason: special_reason.unwrap_or_else(|| self.plain_reason(&reading, holds)),
            short_reason: has_short_reason.then(|| describe_assertion(labs, self.assertion)),
            measured: earlier.map_or(reading.measured, |earlier| earlier.text.clone()),
            operands: Operands {
                values: earlier.map_or(reading.values, |earlier| earlier.values.clone()),
                remarks: reading.remarks,
                ..Operands::of(&self.expectation.assertion)
            },
            at: decision.map(|decision| decision.at),
            evidence: self.evidence(decision),
            basis,
        }
    }

    fn reading(&self) -> Reading {
        let holds = assertion::evaluate(self.source, self.assertion, self.resolved);
        // A subject may disappear, as a node does that leaves. `always` and `sometimes` can still
        // be decided from the time in which it existed.
        let is_decided_by_past = self.monitor.has_samples()
            && matches!(
                self.monitor.operator(),
                TemporalOperator::Always | TemporalOperator::Sometimes
            );
        let mut no_samples_reason = assertion::metric_vacuous_reason(self.source, self.assertion);
        // Unless an earlier state has settled the result, an unknown value could still change it.
        if no_samples_reason.is_none() && !self.is_settled() {
            no_samples_reason = self.unknown_value_reason();
        }
        let Measurement { text, values } = match (holds, no_samples_reason) {
            (None, Some(_)) => Measurement { text: "no samples".into(), values: Vec::new() },
            _ => assertion::measure(self.source, self.assertion, self.resolved),
        };
        let remarks =
            Vec::from_iter(self.unchecked_remarks().into_iter().chain(self.pacing_remark()));
        let measured = remarks.iter().fold(text, |text, remark| format!("{text}; {remark}"));
        let is_undefined = holds.is_none() && no_samples_reason.is_none() && !is_decided_by_past;
        Reading { holds, is_undefined, no_samples_reason, measured, values, remarks }
    }

    /// Says so if a temporal operator has not seen every state.
    fn pacing_remark(&self) -> Option<String> {
        let interval = super::pacing::interval(self.resolved?.examined_keys(self.source));
        let is_followed = self.monitor.operator() != TemporalOperator::AtEnd && !self.is_settled();
        (is_followed && interval > Duration::ZERO).then(|| format!("checked every {interval}"))
    }

    /// Lists what a pass of `available` or of `eventually fresh` has not checked. For example, some
    /// faults show only in writes, so the verdict says if no write followed the last fault.
    fn unchecked_remarks(&self) -> Vec<String> {
        let mut remarks = Vec::new();
        let (Some(invariant), Some(resolved), Some(seq)) =
            (self.client_invariant(), self.resolved, self.end_seq)
        else {
            return remarks;
        };
        let is_about_faults = matches!(
            (invariant, self.monitor.operator()),
            (
                ClientInvariant::Available,
                TemporalOperator::Always | TemporalOperator::Eventually(_)
            ) | (ClientInvariant::Fresh, TemporalOperator::Eventually(_))
        );
        let decision = self.monitor.decision(Some(TracePosition { time: self.source.now, seq }));
        if !is_about_faults || !decision.is_some_and(|decision| decision.holds) {
            return remarks;
        }
        if let Some(window) = recovery_window(self.monitor) {
            for cluster in resolved.inputs(self.source) {
                remarks.extend(invariant.unchecked_remarks(&cluster.client(), window));
            }
        }
        remarks.extend(self.untried_fault_remark(resolved));
        remarks
    }

    /// Names the kind of operation that did not follow the last fault, if there was a fault.
    fn untried_fault_remark(&self, resolved: &ResolvedInvariant) -> Option<String> {
        let last_fault = self.monitor.last_fault();
        if last_fault == Time::ZERO {
            return None;
        }
        let missing = resolved.unexercised_since(self.source, last_fault).or_else(|| {
            let mut clusters = resolved.inputs(self.source);
            clusters
                .find_map(|cluster| cluster.client().untried_access_since(last_fault))
                .map(String::from)
        })?;
        Some(format!("{missing} after {}", self.deadline_origin()))
    }

    fn client_invariant(&self) -> Option<ClientInvariant> {
        ClientInvariant::from_keyword(assertion_keyword(self.assertion))
    }

    /// Whether an earlier state has decided the result for good, as a violation does for `always`.
    fn is_settled(&self) -> bool {
        self.monitor.decision(/* ended */ None).is_some()
    }

    /// The reason why an operand that exists has no value that could be compared.
    fn unknown_value_reason(&self) -> Option<&'static str> {
        assertion::operands(self.assertion)
            .find_map(|metric| self.source.unknown_value_reason(metric))
            .or_else(|| {
                query_results::is_incomparable(self.source, self.assertion)
                    .then_some("the query returned no number to compare")
            })
    }

    /// The result before negation, if it is already certain.
    fn decision(&self, reading: &Reading) -> Option<Decision> {
        let at = self.source.now;
        if self.has_violated_history {
            return Some(Decision { holds: false, at, seq: self.source.world.next_event_seq() });
        }
        // If every state was withheld from the monitor, as in a very short run, the last one
        // decides.
        let is_unobserved =
            self.resolved.is_none() && reading.holds.is_some() && !self.monitor.has_samples();
        if self.monitor.operator() == TemporalOperator::AtEnd || is_unobserved {
            return self.end_seq.map(|seq| Decision {
                holds: reading.holds == Some(true),
                at,
                seq,
            });
        }
        self.monitor.decision(self.end_seq.map(|seq| TracePosition { time: at, seq }))
    }

    /// Explains why a finished run neither confirms nor refutes the expectation.
    fn missing_evidence(&self, reading: &Reading, decision: Option<Decision>) -> Option<String> {
        if self.end_seq.is_none() || reading.is_undefined {
            return None;
        }
        let decision = decision?;
        if let Some(reason) = reading.no_samples_reason {
            return Some(format!("The metric has no samples: {reason}"));
        }
        if self.lacks_first_latency(reading) {
            return Some(String::from("The metric has no samples: no request succeeded"));
        }
        if self.resolved.is_some_and(|resolved| !resolved.invariant.kind().can_recover())
            && let Some(problem) = super::untracked_recovery(self.expectation, decision.holds)
        {
            return Some(String::from(problem));
        }
        let gap = match self.monitor.operator() {
            // The monitor of `sometimes` is only shown states that exercised the assertion. The
            // others do not confirm it, but they do contradict the claim that it never held.
            TemporalOperator::Sometimes if !decision.holds && self.has_held_vacuously => {
                self.unexercised_invariant().or_else(|| {
                    Some(String::from("The invariant held only before anything exercised it"))
                })
            }
            TemporalOperator::Sometimes if self.monitor.has_samples() => None,
            TemporalOperator::Sometimes => self.unexercised_invariant(),
            _ if decision.holds => self.unexercised_invariant(),
            TemporalOperator::Eventually(Some(within)) => {
                self.unobserved_deadline(within, &reading.measured)
            }
            // A violation in one cluster stands, even if another cluster was idle.
            _ => None,
        };
        // Any one gap makes the verdict untested, so the order only decides which is named.
        gap.or_else(|| self.unanswered_cluster(decision))
            .or_else(|| self.unchecked_reads(decision))
            .or_else(|| self.skipped_result(decision))
            .or_else(|| self.stalled_requests(reading, decision))
            .or_else(|| self.unchecked_past(reading, decision))
            .or_else(|| self.unsampled_states(decision))
            .or_else(|| self.unproven_recovery(decision))
            .or_else(|| self.unobserved_recovery(decision))
            .or_else(|| self.unobserved_fault(decision))
            .or_else(|| self.unexercised_after_deadline(decision))
            .or_else(|| self.unretried_failure(decision))
    }

    /// A failed statement or a doubtful state leaves a gap in a claim about all states.
    fn skipped_result(&self, decision: Decision) -> Option<String> {
        // A verdict that one state has decided stands, whatever the other states were. Only a
        // verdict about every state, such as a confirmed `always`, suffers from a skipped one.
        let covers_all_results = match self.monitor.operator() {
            TemporalOperator::Always => decision.holds,
            TemporalOperator::Sometimes => !decision.holds,
            TemporalOperator::Eventually(_) => self.unobserved_recovery(decision).is_some(),
            TemporalOperator::AtEnd => false,
        };
        if covers_all_results && let Some(doubt) = self.doubt {
            return Some(format!("Not every state could be judged, because {doubt}"));
        }
        let has_gap = assertion::operands(self.assertion)
            .any(|metric| self.source.has_failed_statement(metric));
        (covers_all_results && has_gap)
            .then(|| String::from("A statement failed, so not every result could be compared"))
    }

    /// A cluster has not failed to recover merely because no client has tried it again in time.
    fn unobserved_recovery(&self, decision: Decision) -> Option<String> {
        let TemporalOperator::Eventually(_) = self.monitor.operator() else { return None };
        let end = TracePosition { time: self.source.now, seq: self.end_seq? };
        let optimistic = self.optimistic_monitor.decision(Some(end))?;
        if decision.holds || !optimistic.holds {
            return None;
        }
        let problem = "No operation showed in time whether the cluster had recovered";
        let (last_fault, origin) = (self.monitor.last_fault(), self.deadline_origin());
        if self.monitor.is_late() {
            let delay = decision.at.since(last_fault);
            return Some(format!("{problem}: that became evident only {delay} after {origin}"));
        }
        let missing =
            self.resolved.and_then(|resolved| resolved.unexercised_since(self.source, last_fault));
        Some(match missing {
            Some(missing) => format!("{problem}: {missing} after {origin}"),
            None => String::from(problem),
        })
    }

    /// A fault takes time to have an effect. If the assertion has held since before the last fault,
    /// that proves nothing until the deadline has passed.
    fn unobserved_fault(&self, decision: Decision) -> Option<String> {
        let TemporalOperator::Eventually(Some(within)) = self.monitor.operator() else {
            return None;
        };
        let last_fault = self.monitor.last_fault();
        let is_unaffected = decision.holds && decision.at < last_fault;
        (is_unaffected && self.source.now < last_fault + within).then(|| {
            format!(
                "The run ended before the deadline, {within} after {}, so the fault may not have \
                 taken effect yet",
                self.deadline_origin()
            )
        })
    }

    /// A deadline claims that no violation follows it, which earlier operations cannot show. For
    /// example, the last read before a partition heals may be fresh by chance.
    /// Without a deadline, the operations must at least follow the last fault.
    fn unexercised_after_deadline(&self, decision: Decision) -> Option<String> {
        if !decision.holds {
            return None;
        }
        let window = recovery_window(self.monitor)?;
        let missing = self.resolved?.unexercised_since(self.source, window.end())?;
        let moment = match window.within {
            Some(within) => format!("the deadline, {within} after {}", self.deadline_origin()),
            None => self.deadline_origin(),
        };
        Some(format!("No operation exercised the invariant after {moment}: {missing}"))
    }

    /// Operations confirm a recovery only if they are like those that suffered from the fault.
    fn unretried_failure(&self, decision: Decision) -> Option<String> {
        if !decision.holds {
            return None;
        }
        let window = recovery_window(self.monitor)?;
        let invariant = self.client_invariant()?;
        let mut clusters = self.resolved?.inputs(self.source);
        clusters.find_map(|cluster| invariant.unretried_failure(&cluster.client(), window.end()))
    }

    /// A few correct operations at the end of a run may be a mere pause between two violations.
    fn unproven_recovery(&self, decision: Decision) -> Option<String> {
        let TemporalOperator::Eventually(within) = self.monitor.operator() else { return None };
        let has_deadline_passed =
            within.is_some_and(|within| self.monitor.last_fault() + within <= self.source.now);
        if !decision.holds || has_deadline_passed || !self.resolved?.was_violated(self.source) {
            return None;
        }
        Some(format!(
            "The invariant has held again since {}, but only a deadline (`within`) that passes \
             during the run can show that the violations have stopped",
            Duration(decision.at.0)
        ))
    }

    /// A verdict that rests on the final state is unproven if stalled requests could overturn it.
    fn stalled_requests(&self, reading: &Reading, decision: Decision) -> Option<String> {
        if self.is_settled() || reading.holds != Some(decision.holds) {
            return None;
        }
        let metric = assertion::stalled_operand(self.source, self.assertion, decision.holds)?;
        if self.source.omits_most_operations(metric) {
            return Some(String::from(
                "Most operations failed or were shed, and the metric leaves them out",
            ));
        }
        let requests = pluralize(self.source.stalled_count(metric), "request");
        Some(format!(
            "The run ended with {requests} stalled, whose outcome could change the result"
        ))
    }

    /// Whether the verdict would rest on the latency of requests of which none has succeeded.
    fn lacks_first_latency(&self, reading: &Reading) -> bool {
        !self.is_settled()
            && reading.holds.is_some_and(|holds| {
                assertion::awaits_first_latency(self.source, self.assertion, holds)
            })
    }

    /// Some invariants are checked only on the final state. A violation there refutes `always`, and
    /// a success confirms `sometimes`, but the opposite verdicts would depend on earlier states.
    /// For the same reason, a success does not show that a deadline was met.
    fn unchecked_past(&self, reading: &Reading, decision: Decision) -> Option<String> {
        let kind = self.resolved?.invariant.kind();
        if !kind.is_checked_once() {
            return None;
        }
        let depends_on_earlier_states = match self.expectation.quantifier {
            TemporalQuantifier::Eventually(Some(within)) if !decision.holds => {
                return self.unobserved_deadline(within, &reading.measured);
            }
            // A correct history has no incorrect prefix.
            TemporalQuantifier::Always if kind != InvariantKind::FinalState => false,
            TemporalQuantifier::Always | TemporalQuantifier::Eventually(Some(_)) => decision.holds,
            TemporalQuantifier::Sometimes => !decision.holds,
            TemporalQuantifier::AtEnd | TemporalQuantifier::Eventually(None) => false,
        };
        depends_on_earlier_states.then(|| {
            String::from(
                "The invariant is checked only at the end of the run, so earlier states are unknown",
            )
        })
    }

    /// One sample can refute `always` or confirm `sometimes`, but the opposite verdicts are claims
    /// about the states between the samples too.
    fn unsampled_states(&self, decision: Decision) -> Option<String> {
        let covers_all_states = match self.expectation.quantifier {
            TemporalQuantifier::Always => decision.holds,
            TemporalQuantifier::Sometimes => !decision.holds,
            TemporalQuantifier::AtEnd | TemporalQuantifier::Eventually(_) => false,
        };
        (covers_all_states && self.resolved?.invariant.kind().is_audited()).then(|| {
            String::from("The checker only samples the data, so the states in between are unknown")
        })
    }

    /// An invariant that had nothing to check, such as durability without a write, proves nothing.
    fn unexercised_invariant(&self) -> Option<String> {
        let resolved = self.resolved?;
        let VacuousCluster { index, reason } = resolved.first_vacuous_cluster(self.source)?;
        let in_cluster = match self.source.scenario.cluster(index) {
            Some(spec) if resolved.cluster_ids.len() > 1 && !spec.name.is_empty() => {
                format!(" in cluster {}", spec.name)
            }
            _ => String::new(),
        };
        Some(format!("The invariant was never exercised{in_cluster}: {reason}"))
    }

    /// A metric of several clusters is their sum or maximum, so an upper bound on it is unproven
    /// while one of them has left all its operations unanswered. Confirming `p99 < 1s` and refuting
    /// `p99 > 1s` both state such a bound.
    fn unanswered_cluster(&self, decision: Decision) -> Option<String> {
        let bounded = assertion::bounded_operands(self.source, self.assertion, decision.holds);
        let name =
            bounded.into_iter().find_map(|metric| self.source.cluster_without_answers(metric))?;
        Some(format!("The metric has no samples in cluster {name}: no operation was answered"))
    }

    /// An upper bound on staleness is unproven if some reads may or may not have been stale.
    fn unchecked_reads(&self, decision: Decision) -> Option<String> {
        let bounded = assertion::bounded_operands(self.source, self.assertion, decision.holds);
        let count =
            bounded.into_iter().map(|metric| self.source.unchecked_read_count(metric)).max()?;
        (count > 0 && !self.is_settled()).then(|| {
            let reads = pluralize(count, "read");
            format!("Not checked: {reads} that may have seen a write that timed out too long ago")
        })
    }

    /// A deadline counts as missed only if the assertion was seen to be false too late.
    fn unobserved_deadline(&self, within: Duration, measured: &str) -> Option<String> {
        let deadline = format!("the deadline, {within} after {}", self.deadline_origin());
        if self.monitor.is_first_sample_late() {
            Some(format!("The metric had no samples yet at {deadline}"))
        } else if self.source.now < self.monitor.last_fault() + within {
            Some(format!("The value was {measured}, but the run ended before {deadline}"))
        } else {
            None
        }
    }

    /// Names the moment from which a `within` deadline counts.
    fn deadline_origin(&self) -> String {
        match self.monitor.last_fault() {
            Time::ZERO => String::from("the start"),
            fault_at => format!("the last fault at {}", Duration(fault_at.0)),
        }
    }

    /// The measurement at the first violation, if it says more than the current one. An invariant
    /// that is still violated is described as it is now.
    fn earlier_violation(&self, reading: &Reading) -> Option<&Measurement> {
        let is_informative = self.resolved.is_none() || reading.holds == Some(true);
        self.first_violation.filter(|earlier| is_informative && earlier.text != reading.measured)
    }

    /// The reason for a verdict that an earlier state decided, and that the current measurement
    /// therefore does not explain.
    fn temporal_reason(&self, reading: &Reading, decision: Decision) -> Option<String> {
        let at = Duration(decision.at.0);
        let past = match self.monitor.operator() {
            TemporalOperator::Always => {
                format!("Measured {} at {at}", self.earlier_violation(reading)?.text)
            }
            TemporalOperator::Sometimes if decision.holds && reading.holds != Some(true) => {
                format!("Satisfied at {at}")
            }
            TemporalOperator::Eventually(Some(within))
                if self.monitor.is_late() && !reading.is_undefined =>
            {
                let delay = decision.at.since(self.monitor.last_fault());
                let origin = self.deadline_origin();
                // An invariant that is merely excused at the end of the run has not recovered.
                if self.unexercised_invariant().is_some() {
                    let measured = &reading.measured;
                    return Some(format!(
                        "Still violated at the deadline, {within} after {origin}. Now {measured}."
                    ));
                }
                // One correct operation ends a violation for the monitor, but proves no recovery.
                let change = match self.client_invariant() {
                    Some(ClientInvariant::Available | ClientInvariant::Fresh) => {
                        "Not seen to hold again until"
                    }
                    _ => "Satisfied only since",
                };
                format!("{change} {at}, {delay} after {origin}, and not within {within}")
            }
            _ => return None,
        };
        let description = keyword_description(self.source.scenario.labs, self.assertion);
        Some(format!("{past}. Now {}: {description}.", reading.measured))
    }

    /// The reason for a verdict that the current measurement explains.
    fn plain_reason(&self, reading: &Reading, holds: Option<bool>) -> String {
        let (labs, assertion) = (self.source.scenario.labs, self.assertion);
        let reason = if reading.is_undefined {
            undefined_reason(self.source, assertion)
        } else if holds.is_none() && self.is_unviolated_so_far(reading) {
            let (now, measured) = (Duration(self.source.now.0), &reading.measured);
            format!("No violation up to {now}: {measured}. {}", describe_assertion(labs, assertion))
        } else {
            default_reason(labs, assertion, &reading.measured, holds)
        };
        match self.truncated {
            Some(truncated) if holds.is_none() => undecided_reason(&truncated, &reason),
            _ => reason,
        }
    }

    fn is_unviolated_so_far(&self, reading: &Reading) -> bool {
        self.forbids_violations && self.truncated.is_none() && reading.holds == Some(true)
    }

    fn evidence(&self, decision: Option<Decision>) -> Vec<u32> {
        let mut evidence = assertion::evidence(self.source, self.assertion, self.resolved);
        if evidence.is_empty() && !self.has_violated_history {
            // Fall back to the deciding event, unless it was the end of the run that decided.
            let deciding_seq = decision.map(|decision| decision.seq);
            evidence.extend(deciding_seq.filter(|seq| Some(*seq) != self.end_seq));
        }
        evidence
    }
}

/// The help text of the asserted invariant or metric.
fn keyword_description(labs: Registry, assertion: &Assertion) -> &'static str {
    let keyword = assertion_keyword(assertion);
    let help = match assertion {
        Assertion::Invariant(..) => {
            scenario::keywords::find_invariant(labs, keyword).map(|invariant| invariant.help)
        }
        Assertion::Metric { .. } => {
            scenario::keywords::find_metric(labs, keyword).map(|metric| metric.help)
        }
    };
    help.unwrap_or_default()
}

fn assertion_keyword(assertion: &Assertion) -> &str {
    match assertion {
        Assertion::Invariant(invariant, _) => invariant,
        Assertion::Metric { metric, .. } => &metric.keyword,
    }
}

/// Explains why an assertion has no value, with advice for the common causes.
fn undefined_reason(source: &MetricSource<'_>, assertion: &Assertion) -> String {
    // Either side of a comparison may be the undefined one.
    let operand = assertion::operands(assertion).find(|metric| source.evaluate(metric).is_none());
    match operand.map_or(assertion_keyword(assertion), |metric| metric.keyword.as_str()) {
        // These metrics measure a node's processing queue and utilization.
        keyword @ ("queue" | "busy") => format!(
            "`{keyword}` is undefined because processing takes no time. Set a cost, such as \
             `node message 50us`."
        ),
        "nic-queue" => String::from(
            "`nic-queue` is undefined because no network card has a rate limit. Set one, \
             such as `node nic 10MB/s`.",
        ),
        "result" => String::from(
            "`result` is undefined because the client ran no statement, or its last one failed \
             or was not a query.",
        ),
        invariant if matches!(assertion, Assertion::Invariant(_, Some(_))) => {
            format!("No cluster of that name defines the invariant `{invariant}`.")
        }
        keyword => match operand.and_then(|metric| metric.subject.as_deref()) {
            Some(subject) => format!(
                "`{keyword}` has no value for `{subject}`. Either the metric does not apply to \
                 that kind of subject, as many apply only to whole clusters, or the subject does \
                 not exist at the end of the run."
            ),
            None => format!("`{keyword}` is undefined in this scenario."),
        },
    }
}

fn default_reason(
    labs: Registry,
    assertion: &Assertion,
    measured: &str,
    holds: Option<bool>,
) -> String {
    match holds {
        None => format!("So far {measured}: {}.", keyword_description(labs, assertion)),
        Some(_) if matches!(assertion, Assertion::Invariant(..)) => {
            format!("Measured: {measured}. {}", describe_assertion(labs, assertion))
        }
        Some(_) => format!("Measured {measured}: {}", describe_assertion(labs, assertion)),
    }
}

/// The description that follows the measurement in a verdict's reason.
fn describe_assertion(labs: Registry, assertion: &Assertion) -> String {
    let prefix = if matches!(assertion, Assertion::Invariant(..)) { "Invariant: " } else { "" };
    format!("{prefix}{}.", keyword_description(labs, assertion))
}
