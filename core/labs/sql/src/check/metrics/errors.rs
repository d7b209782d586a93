//! Raises an alert for each new kind of error, so that a count of failures has an explanation.
//!
//! Errors are of one kind if their messages differ only in digits. A thousand duplicate keys thus
//! become one alert that ends in "(and 999 similar)". The kinds after the first `MAX_KINDS` share a
//! single alert.

use crate::system::event::SqlEvent;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_runtime::lab::metrics::Alert;
use shardlab_sql::parse::scanner::scan;
use shardlab_workload::{Outcome, Traffic, TrafficEvent};

const MAX_KINDS: usize = 16;
const WORKLOAD_LOST: &str = "the workload ended when `clients` crashed, and a restart does not \
    resume it; start it again with `workload`";

/// The kinds of error that have occurred.
#[derive(Clone, Debug, Default)]
pub(super) struct ErrorLog {
    /// By message without its digits.
    kinds: BTreeMap<String, ErrorKind>,
    /// The errors for which `kinds` had no room.
    overflow: Option<ErrorKind>,
    /// Kept apart from `kinds`, so that other errors cannot crowd it out.
    lost_workloads: Option<ErrorKind>,
    is_workload_active: bool,
}

#[derive(Clone, Debug)]
struct ErrorKind {
    first: Alert,
    count: u64,
}

impl ErrorLog {
    pub(super) fn observe(&mut self, event: &SqlEvent, at: Time) {
        let Some(text) = describe_error(event) else { return };
        let kind = text.replace(|character: char| character.is_ascii_digit(), "");
        let new_kind = ErrorKind { first: Alert { at, text, is_resolved: false }, count: 0 };
        if self.kinds.len() < MAX_KINDS || self.kinds.contains_key(&kind) {
            self.kinds.entry(kind).or_insert(new_kind).count += 1;
        } else {
            self.overflow.get_or_insert(new_kind).count += 1;
        }
    }

    /// Raises an alert if an active workload has vanished, which only a crash of its node causes.
    pub(super) fn observe_workload(&mut self, workload: Option<&Traffic>, at: Time) {
        if self.is_workload_active && workload.is_none() {
            let first = Alert { at, text: WORKLOAD_LOST.into(), is_resolved: false };
            self.lost_workloads.get_or_insert(ErrorKind { first, count: 0 }).count += 1;
        }
        self.is_workload_active = workload.is_some_and(Traffic::has_future_requests);
    }

    pub(super) fn alerts(&self) -> Vec<Alert> {
        let with_count = |ErrorKind { first, count }: &ErrorKind, label: &str| match count - 1 {
            0 => first.clone(),
            more => Alert { text: format!("{} (and {more} {label})", first.text), ..*first },
        };
        let mut alerts: Vec<_> =
            self.kinds.values().map(|kind| with_count(kind, "similar")).collect();
        alerts.extend(self.overflow.iter().map(|kind| with_count(kind, "more, not listed")));
        alerts.extend(self.lost_workloads.iter().map(|kind| with_count(kind, "similar")));
        alerts.sort_by_key(|alert| alert.at);
        alerts
    }
}

fn describe_error(event: &SqlEvent) -> Option<String> {
    Some(match event {
        SqlEvent::Completed(outcome) if outcome.result.reply().is_none() => {
            // The statement's first word names it, as in `INSERT by ann`.
            let command = scan(&outcome.text).find(|token| token.text != "(")?.text.to_uppercase();
            format!("{command} by {}: {}", outcome.client, outcome.summary())
        }
        SqlEvent::Workload(TrafficEvent::SetupFailed { error }) => {
            format!("workload set-up: {error}")
        }
        SqlEvent::Workload(TrafficEvent::Ended {
            outcome: Outcome::Failed(error) | Outcome::Unknown(error),
            ..
        }) => format!("workload: {error}"),
        SqlEvent::Workload(TrafficEvent::AuditFailed { error }) => {
            format!("workload audit: {error}")
        }
        SqlEvent::PartError(alert) => String::from(&*alert.text),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_beyond_the_limit_are_counted() {
        let mut log = ErrorLog::default();
        for length in 1..=MAX_KINDS + 3 {
            log.observe(&SqlEvent::PartError("x".repeat(length).into()), Time::ZERO);
        }
        assert!(log.alerts()[MAX_KINDS].text.ends_with("(and 2 more, not listed)"));
    }
}
