//! Explains why an action had no measurable effect.
//!
//! Silence would leave a user wondering whether the click worked. Each reason given here is checked
//! against the run. If none applies, the sentence only gives the figures that stayed normal.

use super::leaders::name_nodes;
use super::traffic::{
    MIN_LATENCY_SAMPLES, MIN_PERIOD, rate, unattributed_failures, utilization, was_troubled,
};
use super::{ActionKind, Subject, targets, time};
use shardlab_runtime::lab::{GroupStatus, RequestCounts, WallClockUse};
use shardlab_runtime::scenario::Command;
use shardlab_runtime::session::{NodeId, Role};
use std::collections::BTreeSet;

pub(super) fn explanation(subject: &Subject<'_>) -> String {
    if let Some(reason) = unused_clock(subject) {
        return format!("no effect: {reason}");
    }
    let (before, during) = (subject.effect.before.traffic, subject.effect.during);
    if let Some(outcome) = analysis(subject).or_else(|| lone_request(subject)) {
        return outcome;
    }
    if during.duration < MIN_PERIOD {
        return subject
            .tense("no effect yet", "too little time passed to measure an effect")
            .into();
    }
    if !subject.effect.inherited_outages.is_empty() {
        return "no further effect could be measured, because a leader was already missing".into();
    }
    if let Some(failures) = unattributed_failures(subject) {
        return failures;
    }
    if during.requests.completed == 0 {
        let is_idle = [before.requests, during.requests] == [RequestCounts::default(); 2]
            && !was_troubled(subject);
        return match redundancy(subject) {
            Some(reason) if is_idle => format!("no request was affected: {reason}"),
            None if is_idle && subject.kind == ActionKind::Request => {
                format!("no transfer finished in the next {}", time(during.duration))
            }
            None if is_idle => {
                "its effect on clients is unknown, because no request finished meanwhile".into()
            }
            _ => format!("no request completed in the next {}", time(during.duration)),
        };
    }
    match (subject.kind, redundancy(subject)) {
        (_, Some(reason)) => format!("no request failed: {reason}"),
        (ActionKind::Load | ActionKind::Request, _) => steady_state(subject),
        (ActionKind::Fault, _) => format!("no request failed: {}", steady_state(subject)),
        _ if during.requests.completed < MIN_LATENCY_SAMPLES => {
            "too few requests finished to measure an effect on clients".into()
        }
        _ => format!("clients noticed no clear change: {}", steady_state(subject)),
    }
}

/// A placement analysis serves no requests, so only the owners of keys can change.
fn analysis(subject: &Subject<'_>) -> Option<String> {
    let mut nodes = subject.session.node_table().all().iter();
    let text = match subject.kind {
        ActionKind::Topology => subject.tense("no key has changed owner", "no key changed owner"),
        _ => "every key kept its owner",
    };
    let (before, after) = (&subject.effect.before.data, &subject.effect.after.data);
    (nodes.any(|node| node.cluster == subject.cluster && node.role == Role::Analyzer)
        && before.reassigned_keys == after.reassigned_keys)
        .then(|| text.to_owned())
}

/// The outcome of a request, if no other ended in its window.
fn lone_request(subject: &Subject<'_>) -> Option<String> {
    let during = subject.effect.during;
    let has_other_traffic = subject.effect.before.traffic.requests.completed > 1;
    if subject.kind != ActionKind::Request || has_other_traffic {
        return None;
    }
    match during.requests {
        RequestCounts { completed: 1, aborted: 0, failed: 0, .. } => {
            Some(format!("it completed after {}", time(during.max_latency)))
        }
        RequestCounts { completed: 0, aborted: 1, failed: 0, .. } => Some("it was aborted".into()),
        _ => None,
    }
}

fn steady_state(subject: &Subject<'_>) -> String {
    let after = subject.effect.after.traffic;
    let latency = after.p99.map(|p99| format!(" with a p99 of {}", time(p99))).unwrap_or_default();
    let headroom = after.busiest.map(|machine| {
        format!(
            ", and its busiest machine {} at {}",
            subject.tense("is", "was"),
            utilization(machine)
        )
    });
    format!(
        "the cluster {} {}{latency}{}",
        subject.tense("serves", "served"),
        rate(after.throughput()),
        headroom.unwrap_or_default()
    )
}

fn role(subject: &Subject<'_>, node: NodeId) -> Option<Role> {
    let entry = subject.session.node_table().get(node)?;
    (entry.cluster == subject.cluster).then_some(entry.role)
}

/// Drift is excluded, because it also changes the pace of timers.
fn unused_clock(subject: &Subject<'_>) -> Option<&'static str> {
    if subject.has_command(|command| !matches!(command, Command::Skew { .. })) {
        return None;
    }
    let skews_client =
        targets(subject.action).any(|node| role(subject, node) == Some(Role::Client));
    match subject.session.scenario().cluster(subject.cluster)?.capabilities().wall_clock {
        WallClockUse::Never => Some("nothing in this configuration depends on the time of day"),
        WallClockUse::OnDelete if !skews_client => {
            Some("writes take their timestamps from the clients' clocks, not the servers'")
        }
        WallClockUse::OnMigration => Some("clocks matter here only when a key changes its owner"),
        _ => None,
    }
}

/// The reason why the cluster could do without the servers that a fault hit.
fn redundancy(subject: &Subject<'_>) -> Option<String> {
    let is_stop = subject.has_command(|command| {
        matches!(command, Command::Crash(_) | Command::Pause(_) | Command::Wipe(_))
    });
    let is_partition = subject.has_command(|command| matches!(command, Command::Partition { .. }));
    let is_slowdown = subject.has_command(|command| matches!(command, Command::SetNodeCosts(..)));
    if subject.kind != ActionKind::Fault || !(is_stop || is_partition || is_slowdown) {
        return None;
    }
    let holds_data =
        |node: &NodeId| matches!(role(subject, *node), Some(Role::Storage | Role::Replica));
    let nodes: BTreeSet<NodeId> = targets(subject.action).filter(holds_data).collect();
    let groups = &subject.effect.before.groups;
    if nodes.is_empty() {
        return None;
    }
    let names = name_nodes(subject, &nodes);
    if groups.is_empty() {
        let is_replicated =
            subject.session.scenario().cluster(subject.cluster)?.common.replicas > 1;
        let has_answered = subject.effect.during.requests.completed > 0;
        return (is_stop && is_replicated && has_answered)
            .then(|| format!("the other replicas answered without {names}"));
    }
    let has_replica = |group: &GroupStatus| group.voters.iter().any(|node| nodes.contains(node));
    let is_led_by_other =
        |group: &GroupStatus| group.leader.is_some_and(|node| !nodes.contains(&node));
    if !groups.iter().any(has_replica) {
        Some(format!("{names} held no voting replica"))
    } else if groups.iter().filter(|group| has_replica(group)).all(is_led_by_other) {
        let role = if nodes.len() == 1 { "was only a follower" } else { "were only followers" };
        Some(format!("{names} {role}, and a leader needs just a majority"))
    } else {
        let has_leaders =
            groups.iter().filter(|group| has_replica(group)).all(|group| group.leader.is_some());
        (is_partition && has_leaders)
            .then(|| "every leader still had a majority on its side".into())
    }
}
