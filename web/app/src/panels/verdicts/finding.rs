//! Pairs each verdict with its sentence, and selects the most informative ones.
//!
//! A *finding* is a verdict in words: `lost(a) = 0` becomes "Modulo lost no keys." The wording is
//! in `shardlab_layout::verdict`, and this module translates the scenario's expectations for it.
//!
//! A run may have a dozen findings, but a headline has room for three, the *highlights*. Each
//! finding gets a `Priority`, and the best ones that do not repeat each other are taken while they
//! fit. For example, a failed `lost = 1` is shown first, then `keys(a) = 10`, then the invariant
//! `durable`. `keys(b) = 10` is skipped, since it reports the same value as `keys(a)`.
//!
//! A scenario with the tag `design` compares ways to build a system, and its first three
//! expectations have fixed *roles*. The *problem* is what goes wrong in the naive design, the
//! *cure* shows that another design avoids it, and the *cost* is the price of that design. If all
//! three hold and nothing else fails, they are the highlights.

use serde::Serialize;
use shardlab_base::number::{DisplayUnit, Number};
use shardlab_layout::verdict::subject::Clusters;
use shardlab_layout::verdict::{Check, Condition, Definition, Operand, Quantifier, Status};
use shardlab_layout::wording::{group_digits, readable};
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::keywords::{find_invariant, find_metric};
use shardlab_runtime::scenario::{
    Assertion, Comparison, Expectation, Expected, MetricName, TemporalQuantifier,
};
use shardlab_ui::player::session::{Operands, Outcome, Session, Verdict, VerdictBasis};
use shardlab_ui::player::stage_mode::is_design;

const MAX_HIGHLIGHTS: usize = 3;
/// Two lines beside the scenario's question, less the button that follows.
const MAX_HIGHLIGHT_CHARS: usize = 165;
/// The meaning of the first expectations of a scenario that has the tag `design`.
const DESIGN_ROLES: [&str; 3] = ["Problem", "Cure", "Cost"];

/// A verdict in words.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Finding {
    pub verdict: Verdict,
    pub sentence: String,
    /// Replaces `sentence` until playback reaches the verdict.
    pub(super) masked_sentence: String,
    pub(super) is_invariant: bool,
    /// One of `DESIGN_ROLES`. Set only if all three hold and no other expectation has failed.
    pub(super) role: Option<&'static str>,
    priority: Priority,
}

/// In order of decreasing interest to the reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
enum Priority {
    Failure,
    Inconclusive,
    ExpectedViolation,
    Measurement,
    /// A check such as `failed = 0`, which usually guards the scenario's real point.
    Guard,
    Invariant,
    /// An invariant that the lab checks without an `expect` statement.
    Implicit,
}

/// One finding per verdict, in the same order.
#[must_use]
pub fn findings(session: &Session) -> Vec<Finding> {
    describe_verdicts(session, &session.verdicts())
}

/// The expectations that an endless run has exercised, and that would hold if it ended now.
pub(super) fn holding_so_far(session: &Session) -> Vec<Finding> {
    if !session.is_endless() {
        return Vec::new();
    }
    let mut provisional = describe_verdicts(session, &session.provisional_verdicts());
    provisional.retain(|finding| finding.verdict.outcome() == Outcome::Held);
    provisional
}

fn describe_verdicts(session: &Session, verdicts: &[Verdict]) -> Vec<Finding> {
    let scenario = session.scenario();
    let clusters = Clusters::new(session.text(), scenario.cluster_names());
    let has_roles = has_design_roles(session, verdicts);
    let finding = |(index, verdict): (usize, &Verdict)| {
        let verdict = &Verdict { measured: readable_measurement(verdict), ..verdict.clone() };
        let expectation = scenario.expectations.get(index);
        let check = check(scenario.labs, verdict, expectation, &clusters);
        Finding {
            verdict: verdict.clone(),
            sentence: check.sentence(),
            is_invariant: check.condition.is_none(),
            role: if has_roles { DESIGN_ROLES.get(index).copied() } else { None },
            priority: priority(&check, expectation.is_none()),
            masked_sentence: Check { status: Status::Undecided, ..check }.sentence(),
        }
    };
    verdicts.iter().enumerate().map(finding).collect()
}

/// A satisfied checker reports only amounts. A counterexample may open with a count, but its other
/// numbers can be keys, values or IDs, which must stay as they are.
fn readable_measurement(verdict: &Verdict) -> String {
    let text = readable(&verdict.measured);
    match text.split_once(' ') {
        Some((first_word, rest)) if verdict.outcome() != Outcome::Held => {
            format!("{} {rest}", group_digits(first_word))
        }
        _ => group_digits(&text),
    }
}

/// Whether the first verdicts may be presented as the problem, cure and cost of a design.
fn has_design_roles(session: &Session, verdicts: &[Verdict]) -> bool {
    // Implicit verdicts follow the written ones, and cannot fill a role.
    let has_expectation_per_role = session.scenario().expectations.len() >= DESIGN_ROLES.len();
    let roles_hold =
        verdicts.iter().take(DESIGN_ROLES.len()).all(|verdict| verdict.holds == Some(true));
    // The headline of a design shows only its roles, so it would hide any other failure.
    let has_failure = verdicts.iter().any(|verdict| verdict.outcome() == Outcome::Failed);
    is_design(session) && has_expectation_per_role && roles_hold && !has_failure
}

/// Describes a verdict in the form from which its sentence is worded. `expectation` is `None` for
/// an invariant that the lab checks implicitly.
fn check<'a>(
    labs: Registry,
    verdict: &'a Verdict,
    expectation: Option<&'a Expectation>,
    clusters: &Clusters<'_>,
) -> Check<'a> {
    let metric_operand = |name: &'a MetricName| Operand {
        keyword: &name.keyword,
        definition: find_metric(labs, &name.keyword).map(Definition::Metric),
        subject: clusters.subject(name.subject.as_deref()),
    };
    let Operands { keyword, subject, values, remarks } = &verdict.operands;
    let definition = find_invariant(labs, keyword).map(Definition::Invariant);
    let mut operand =
        Operand { keyword, definition, subject: clusters.subject(subject.as_deref()) };
    let mut condition = None;
    if let Some(Assertion::Metric { comparison, expected, .. }) =
        expectation.map(|expectation| &expectation.assertion)
    {
        let metric = find_metric(labs, keyword);
        operand.definition = metric.map(Definition::Metric);
        let unit = metric.map_or(DisplayUnit::Ratio, |metric| metric.unit);
        let bound = |millionths: &i64| Number { millionths: *millionths, unit };
        let (other, bounds) = match expected {
            Expected::Metric(other) => (Some(metric_operand(other)), Vec::new()),
            Expected::Number(constant) => (None, vec![bound(constant)]),
            Expected::Range(low, high) => (None, vec![bound(low), bound(high)]),
        };
        condition = Some(Condition { relation: relation(*comparison), other, bounds });
    }
    Check {
        text: &verdict.text,
        operand,
        condition,
        quantifier: expectation.map_or(Quantifier::AtEnd, quantifier),
        negated: verdict.negated,
        status: status(verdict),
        finding: &verdict.measured,
        values,
        remarks,
    }
}

/// The words for a comparison, or `None` for equality, which needs none.
fn relation(comparison: Comparison) -> Option<&'static str> {
    match comparison {
        Comparison::Less => Some("less than"),
        Comparison::AtMost => Some("at most"),
        Comparison::Equal => None,
        Comparison::NotEqual => Some("more or less than"),
        Comparison::AtLeast => Some("at least"),
        Comparison::Greater => Some("more than"),
        Comparison::InRange => Some("between"),
    }
}

fn quantifier(expectation: &Expectation) -> Quantifier {
    match expectation.quantifier {
        TemporalQuantifier::AtEnd => Quantifier::AtEnd,
        TemporalQuantifier::Always => Quantifier::Always,
        TemporalQuantifier::Sometimes => Quantifier::Sometimes,
        TemporalQuantifier::Eventually(within) => Quantifier::Eventually(within),
    }
}

fn status(verdict: &Verdict) -> Status {
    match verdict.outcome() {
        Outcome::Held | Outcome::ExpectedViolation => Status::AsExpected,
        Outcome::Failed if verdict.basis == VerdictBasis::UnknownName => Status::Undefined,
        Outcome::Failed => Status::Failed,
        Outcome::Untested => Status::Untested,
        Outcome::Undecided => Status::Undecided,
    }
}

fn priority(check: &Check<'_>, is_implicit: bool) -> Priority {
    let is_zero = matches!(check.values, [value] if value.number == Some(Number::count(0)));
    let is_guard = is_zero && check.operand.subject.cluster.is_none();
    match check.status {
        Status::Failed | Status::Undefined => Priority::Failure,
        Status::Untested | Status::Undecided => Priority::Inconclusive,
        Status::AsExpected if check.negated => Priority::ExpectedViolation,
        Status::AsExpected if is_implicit => Priority::Implicit,
        Status::AsExpected if check.condition.is_none() => Priority::Invariant,
        Status::AsExpected if is_guard => Priority::Guard,
        Status::AsExpected => Priority::Measurement,
    }
}

impl Finding {
    /// An invariant was violated if a plain `expect` failed, or if a negated one held.
    pub(super) fn is_violation(&self) -> bool {
        let Verdict { basis, holds, negated, .. } = self.verdict;
        self.is_invariant && basis == VerdictBasis::Measured && holds == Some(negated)
    }

    /// Whether `other` would tell a reader of this finding nothing new.
    fn covers(&self, other: &Self) -> bool {
        // Two checks of the same metric or invariant may differ only in their subject. An invariant
        // has no value to compare, so its priority, which reflects its outcome, must suffice.
        let is_same_check = self.verdict.operands.keyword == other.verdict.operands.keyword
            && self.priority == other.priority;
        let has_same_value = self.is_invariant || self.verdict.measured == other.verdict.measured;
        // A violation such as "(19 stale reads)" already quotes the matching metric.
        let quotes_value = other.priority == Priority::Measurement
            && self.sentence.contains(&format!("({} ", other.verdict.measured));
        (is_same_check && has_same_value) || quotes_value
    }
}

/// The few findings that best sum up a run: failures first, then the leading result and its
/// counterparts in other clusters. A design is summed up by its problem, cure and cost.
/// Empty only if there are no findings.
#[must_use]
pub fn highlights(mut findings: Vec<Finding>) -> Vec<Finding> {
    if findings.iter().any(|finding| finding.role.is_some()) {
        findings.retain(|finding| finding.role.is_some());
        return findings;
    }
    findings.sort_by_key(|finding| finding.priority);
    let Some(lead) = findings.first().cloned() else { return findings };
    // A counterpart measures the same thing as the lead, usually in another cluster. The sort is
    // stable and puts `false` first, so this moves counterparts ahead of the other passing checks.
    findings.sort_by_key(|finding| {
        let needs_attention = finding.priority <= Priority::Inconclusive;
        let is_counterpart = finding.verdict.operands.keyword == lead.verdict.operands.keyword;
        !(needs_attention || is_counterpart)
    });
    let mut length = lead.sentence.chars().count();
    let mut selected = vec![lead];
    for finding in findings {
        // The lead is still in the list, and is skipped here because it covers itself.
        let is_repetition = selected.iter().any(|earlier| earlier.covers(&finding));
        if finding.priority == Priority::Implicit || is_repetition {
            continue;
        }
        length += finding.sentence.chars().count();
        if length > MAX_HIGHLIGHT_CHARS || selected.len() == MAX_HIGHLIGHTS {
            break;
        }
        selected.push(finding);
    }
    selected
}

/// Something that happened in the run, worded for screen readers.
pub struct Announcement {
    /// The simulated time at which it happened.
    pub micros: u64,
    pub text: String,
}

/// Announces the latest verdicts that were decided up to the time `now`, if there are any.
#[must_use]
pub fn announcement(findings: &[Finding], now: u64) -> Option<Announcement> {
    let decision_times = findings.iter().filter_map(|finding| finding.verdict.at);
    let time = decision_times.filter(|time| time.0 <= now).max()?;
    let latest: Vec<_> =
        findings.iter().filter(|finding| finding.verdict.at == Some(time)).cloned().collect();
    let passed = latest.iter().filter(|finding| finding.verdict.holds == Some(true)).count();
    let tally = match (passed, latest.len()) {
        (1, 1) => "As expected.".to_owned(),
        (0, 1) => "Not as expected.".to_owned(),
        (_, total) => format!("{passed} of {total} expectations hold."),
    };
    let sentences = highlights(latest).into_iter().map(|finding| finding.sentence);
    let text = sentences.chain([tally]).collect::<Vec<_>>().join(" ");
    Some(Announcement { micros: time.0, text })
}
