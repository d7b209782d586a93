//! Human-readable descriptions of placement changes.
//!
//! The runtime calls these functions through `Lab::FORMAT` to fill the event log and the timeline.
//! The analyzer has no messages or timers, so the functions for them can never be called.

use crate::system::message::{AnalyzerEvent, Message, Request, Timer};
use crate::system::report::{PlacementChange, PlacementReport, Refusal};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::pluralize;
use shardlab_base::number::{DisplayUnit, Number};
use shardlab_base::{NodeId, NodeTable};
use shardlab_runtime::lab::Trigger;

#[must_use]
pub fn message(message: &Message, _: &NodeTable) -> String {
    match *message {}
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {}
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::ApplyChange(_) => String::from("apply placement change"),
    }
}

/// Like `describe_change`, followed by the percentage of keys that moved.
#[must_use]
pub fn describe_report(report: &PlacementReport) -> String {
    let change = describe_change(report);
    if matches!(report.change, PlacementChange::Initial) {
        return change;
    }
    let millionths = i64::from(report.moved) * 1_000_000 / i64::from(report.keys.max(1));
    format!("{change} ({})", Number { millionths, unit: DisplayUnit::Percent }.format())
}

/// For example, `n5 joins: 200 of 1000 keys move`.
#[must_use]
pub fn describe_change(report: &PlacementReport) -> String {
    let label = change_label(report);
    match report.change {
        PlacementChange::Initial => label,
        _ => format!("{label}: {} of {} keys move", report.moved, report.keys),
    }
}

/// Omits the moved keys, so that the label is the same for every strategy being compared.
pub(crate) fn change_label(report: &PlacementReport) -> String {
    match &report.change {
        PlacementChange::Initial => {
            format!(
                "{} on {}",
                pluralize(report.keys, "key"),
                pluralize(report.nodes.len(), "node")
            )
        }
        PlacementChange::Join { name, .. } => format!("{name} joins"),
        PlacementChange::Leave(name) => format!("{name} leaves"),
        PlacementChange::SetWeight { name, weight } => {
            // Weights are stored in hundredths.
            format!("{name} is reweighted to {}.{:02}", weight / 100, weight % 100)
        }
        PlacementChange::Split(boundary_key) => format!("split at {boundary_key}"),
        PlacementChange::Merge(boundary_key) => format!("merge at {boundary_key}"),
        PlacementChange::Assign { key, node: name } => format!("{key} is assigned to {name}"),
        PlacementChange::Batch(steps) => batch_label(steps, report),
    }
}

/// Counts only the steps that took effect, because a batch skips the nodes that are not members.
fn batch_label(steps: &[PlacementChange], report: &PlacementReport) -> String {
    let (count, singular, plural) = match steps.first() {
        Some(PlacementChange::Join { .. }) => (steps.len(), "joins", "join"),
        Some(PlacementChange::Leave(_)) => (report.removed_nodes.len(), "leaves", "leave"),
        _ => {
            let is_named =
                |name: &str| steps.iter().any(|step| step.required_member() == Some(name));
            let count = report.nodes.iter().filter(|load| is_named(&load.name)).count();
            (count, "is reweighted", "are reweighted")
        }
    };
    format!("{} {}", pluralize(count, "node"), if count == 1 { singular } else { plural })
}

fn describe_refusal(change: &PlacementChange, reason: Refusal) -> EventDescription {
    let names: Vec<&str> =
        change.steps().iter().filter_map(PlacementChange::required_member).collect();
    let subject = match change {
        PlacementChange::Split(key) | PlacementChange::Merge(key) => String::from(&**key),
        _ => names.join(" "),
    };
    let text = match reason {
        Refusal::NotAMember => format!("refuses to change {subject}: not a member"),
        Refusal::LastNode => format!("refuses to remove {subject}: the last node cannot leave"),
        Refusal::AlreadyABoundary => {
            format!("refuses to split at {subject}: a range already starts there")
        }
        Refusal::NotABoundary => format!("refuses to merge at {subject}: no two ranges meet there"),
    };
    EventDescription {
        // The node names or the key suffice to find the command's source line.
        rejected_command: Some(subject),
        ..EventDescription::new(TimelineLane::Protocol, "refused", text)
    }
}

#[must_use]
pub fn event(event: &AnalyzerEvent, _: &NodeTable) -> EventDescription {
    match event {
        AnalyzerEvent::Analyzed(report) => EventDescription {
            marker_label: Some(change_label(report)),
            ..EventDescription::new(TimelineLane::Protocol, "analyzed", describe_report(report))
        },
        AnalyzerEvent::Refused { change, reason } => describe_refusal(change, *reason),
    }
}

/// No event of this lab can fire a scenario's `when <node> <event>` statement.
#[must_use]
pub fn trigger(event: &AnalyzerEvent, _: NodeId) -> Option<Trigger> {
    match event {
        AnalyzerEvent::Analyzed(_) | AnalyzerEvent::Refused { .. } => None,
    }
}

/// Marks every change on the timeline, but not the initial placement.
#[must_use]
pub fn marker(event: &AnalyzerEvent) -> TimelineMarker {
    match event {
        AnalyzerEvent::Analyzed(report) if report.change == PlacementChange::Initial => {
            TimelineMarker::Hidden
        }
        AnalyzerEvent::Analyzed(_) => TimelineMarker::Plain,
        AnalyzerEvent::Refused { .. } => TimelineMarker::RejectedCommand,
    }
}
