//! Decides whether an action is responsible for what followed it.
//!
//! A run cannot tell what would have happened without an action, and damage often shows late: a
//! request fails at its deadline, seconds after the fault that doomed it. The rules here therefore
//! look for signs of earlier trouble, and claim less if they find any.
//!
//! For example, n1 crashes at 5 s and restarts at 6 s, and ten requests time out at 7 s. The crash
//! must not say "no request failed", and the restart must not be blamed for those ten.

use super::traffic::{MIN_PERIOD, saturated};
use super::{ActionKind, Finding, Subject, count_was, time};
use shardlab_layout::unit::quantity;
use shardlab_runtime::client::Outcome;
use shardlab_runtime::session::{
    ActionView, AnswerResult, Duration, LeaderOutage, Time, TrafficPeriod,
};

/// The time that it may take a doomed request to fail.
const FAILURE_DELAY: Duration = Duration::seconds(5);

/// Whether earlier trouble would have harmed requests even without the action.
pub(super) fn was_troubled(subject: &Subject<'_>) -> bool {
    let before = &subject.effect.before;
    let hit_traffic_recently = |fault: &ActionView| {
        subject.action.at.since(fault.at) < FAILURE_DELAY
            && fault.effects[subject.cluster].before.traffic.requests.completed > 0
    };
    let cures_recent_fault =
        subject.kind == ActionKind::Cure && subject.previous.is_some_and(hit_traffic_recently);
    is_overloaded(&before.traffic)
        || cures_recent_fault
        || before.traffic.requests.failed > 0
        || before.data.unavailable_keys + before.data.in_doubt > 0
        || !subject.effect.inherited_outages.is_empty()
        || before.groups.iter().any(|group| group.is_cut_off_from_clients)
}

/// Whether requests arrive faster than they can be served. A closed loop waits instead.
fn is_overloaded(period: &TrafficPeriod) -> bool {
    /// Allows for the requests that are in flight at the end of the period.
    const SLACK: u64 = 10;
    period.offered.is_some_and(|offered| {
        saturated(period).is_some() || period.requests.completed + offered / 5 + SLACK < offered
    })
}

/// Whether the period before the action includes the start of the run or the previous change. Its
/// figures are then often poor for reasons that would have passed anyway.
fn has_unsteady_baseline(subject: &Subject<'_>) -> bool {
    let disturbed_at = subject.previous.map_or(Time::ZERO, |previous| previous.at);
    let baseline_from = subject.action.at - subject.effect.before.traffic.duration;
    baseline_from.since(disturbed_at) < Duration::millis(500)
}

/// Reports a change for the worse, unless it is the aftermath of a fault that the action cures.
pub(super) fn blame(subject: &Subject<'_>, text: String) -> Option<Finding> {
    let is_aftermath = subject.kind == ActionKind::Cure && was_troubled(subject);
    (!is_aftermath).then(|| Finding::harm(text))
}

/// Reports a change for the better, unless it probably just coincides with the action.
pub(super) fn credit(subject: &Subject<'_>, text: String) -> Option<Finding> {
    let is_coincidence = match subject.kind {
        ActionKind::Fault => true,
        ActionKind::Cure => false,
        _ => has_unsteady_baseline(subject) && saturated(&subject.effect.before.traffic).is_none(),
    };
    (!is_coincidence).then(|| Finding::help(text))
}

/// Whether it is worth saying that a fault or a change of topology made no request fail.
pub(super) fn is_unscathed(subject: &Subject<'_>) -> bool {
    let effect = subject.effect;
    let is_over =
        |outage: &LeaderOutage| outage.until.is_some_and(|until| until < subject.action.until);
    matches!(subject.kind, ActionKind::Fault | ActionKind::Topology)
        && effect.during.duration >= MIN_PERIOD
        && effect.during.requests.failed == 0
        && effect.after.traffic.requests.completed > 0
        && effect.outages.iter().all(is_over)
}

/// Says that the window had no failures, without ruling out any that were still to come.
pub(super) fn no_failures(subject: &Subject<'_>) -> &'static str {
    let is_early = subject.effect.during.duration < FAILURE_DELAY;
    let fails_later =
        subject.next.is_some_and(|next| next.effects[subject.cluster].during.requests.failed > 0);
    if is_early && subject.action.is_measuring {
        "no request has failed yet"
    } else if is_early && fails_later {
        "no request had failed yet"
    } else {
        "no request failed"
    }
}

/// Whether every failure in the window is the error of a later statement, such as a typing mistake.
pub(super) fn has_only_statement_errors(subject: &Subject<'_>) -> bool {
    let commands = subject.later.iter().flat_map(|action| &action.commands);
    let errors = commands
        .filter_map(|executed| executed.answers.get(&subject.cluster))
        .filter(|answer| answer.at <= subject.action.until)
        .filter(|answer| match &answer.result {
            AnswerResult::Described { has_failed, .. } => *has_failed,
            AnswerResult::KeyValue(outcome) => {
                matches!(outcome, Outcome::Refused) && subject.kind != ActionKind::Fault
            }
        });
    let requests = subject.effect.during.requests;
    requests.failed > 0 && requests.timed_out == 0 && requests.failed == errors.count() as u64
}

/// Counts the failed requests for which the action cannot be blamed.
pub(super) fn unattributed_failures(subject: &Subject<'_>) -> Option<String> {
    let during = subject.effect.during;
    if has_only_statement_errors(subject) {
        let has_statements = subject.is_lab("sql") || subject.is_lab("database");
        if !has_statements {
            return Some(format!(
                "{} refused, but nothing else failed",
                count_was(during.requests.failed, "later requests")
            ));
        }
        let statements = quantity(during.requests.failed, "later statements");
        return Some(format!("no request failed, apart from {statements}"));
    }
    (during.requests.failed > 0 && was_troubled(subject)).then(|| {
        let (requests, period) = (subject.count_failed(), time(during.duration));
        format!("{requests} failed in the next {period}, but the trouble had begun earlier")
    })
}
