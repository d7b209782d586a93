//! Explains why an action had no measurable effect.
//!
//! Silence would leave a user wondering whether the click worked. Each reason given here is checked
//! against the run. If none applies, the sentence only gives the figures that stayed normal.

use super::blame::{no_failures, unattributed_failures, was_troubled};
use super::leaders::{leaderless_throughout, name_nodes};
use super::traffic::{
    MIN_LATENCY_SAMPLES, MIN_PERIOD, final_period, has_load_ended, has_partial_load, hits_client,
    rate, utilization,
};
use super::{ActionKind, Subject, targets, time};
use shardlab_layout::unit::quantity;
use shardlab_runtime::lab::{GroupStatus, RequestCounts, WallClockUse};
use shardlab_runtime::scenario::Command;
use shardlab_runtime::session::{ActionEffect, Duration, NodeId, Role};
use std::collections::BTreeSet;

/// The sentence of an action without findings, from the most specific reason to the least.
pub(super) fn explanation(subject: &Subject<'_>) -> String {
    if let Some(reason) = unused_clock(subject) {
        return format!("no effect: {reason}");
    }
    let during = subject.effect.during;
    if let Some(outcome) = analysis(subject).or_else(|| lone_request(subject)) {
        return outcome;
    }
    if during.duration < MIN_PERIOD && subject.action.is_measuring {
        return "it is too early to measure the effect".into();
    }
    if !leaderless_throughout(subject).is_empty() {
        return "its effect on requests is unknown, because a leader was already missing".into();
    }
    if let Some(failures) = unattributed_failures(subject) {
        return failures;
    }
    if during.requests.completed == 0 {
        return silence(subject);
    }
    if let Some(reason) = redundancy(subject) {
        return format!("{}: {reason}", no_failures(subject));
    }
    if let Some(followers) = returned_followers(subject) {
        return format!("{followers}, and {}", no_failures(subject));
    }
    if has_idle_tail(subject) {
        let requests = quantity(during.requests.completed, "requests");
        return format!("{requests} completed, and the load came to an end");
    }
    let recent = subject.effect.after.traffic.requests.completed;
    if during.duration < MIN_PERIOD || recent < MIN_LATENCY_SAMPLES || has_partial_load(subject) {
        return few_requests(subject);
    }
    if let Some(earlier) = much_lower_earlier_p99(subject) {
        return format!("{}. Before, its p99 was {}", steady_state(subject), time(earlier));
    }
    match subject.kind {
        ActionKind::Load | ActionKind::Request => steady_state(subject),
        ActionKind::Fault => format!("{}: {}", no_failures(subject), steady_state(subject)),
        _ => format!("clients noticed no clear change: {}", steady_state(subject)),
    }
}

/// Whether a scripted load ran out within the window, whose final rate would then be too low.
pub(super) fn has_idle_tail(subject: &Subject<'_>) -> bool {
    /// A gap in which fewer requests were due could be chance.
    const MIN_MISSING_REQUESTS: f64 = 10.0;
    /// A few scripted queries may follow the load.
    const MAX_PROBES: u64 = 2;
    let (action, during) = (subject.action, subject.effect.during);
    if subject.session.is_endless() || subject.kind == ActionKind::Fault {
        return false;
    }
    let buckets = subject.session.activity(subject.cluster, action.at, action.until).buckets;
    let last_active =
        buckets.iter().rfind(|bucket| bucket.completed > MAX_PROBES || bucket.offered > Some(0));
    buckets.iter().any(|bucket| bucket.offered.is_some())
        && last_active.is_some_and(|bucket| {
            let idle_seconds = action.until.0.saturating_sub(bucket.until.0) as f64 / 1e6;
            idle_seconds * during.throughput() >= MIN_MISSING_REQUESTS
        })
}

/// A doubled p99 may be chance and is no finding, but the sentence must not deny it either.
fn much_lower_earlier_p99(subject: &Subject<'_>) -> Option<Duration> {
    let (old, new) = (subject.effect.before.traffic.p99?, subject.effect.after.traffic.p99?);
    (new.0 > 2 * old.0).then_some(old)
}

/// Counts requests that are too few for a rate or percentile, and points out a collapse.
fn few_requests(subject: &Subject<'_>) -> String {
    const COLLAPSE_FACTOR: u64 = 5;
    let (usual, during) = (subject.effect.before.traffic.throughput(), subject.effect.during);
    let completed = during.requests.completed;
    let (period, requests) = (time(during.duration), quantity(completed, "requests"));
    if subject.kind == ActionKind::Fault && during.per_second(completed * COLLAPSE_FACTOR) < usual {
        format!("in the next {period}, only {requests} completed, down from {}", rate(usual))
    } else {
        format!("in the next {period}, {requests} completed and none failed")
    }
}

/// Explains a window in which no request completed, which is bad only if there were requests.
fn silence(subject: &Subject<'_>) -> String {
    let (before, during) = (subject.effect.before.traffic, subject.effect.during);
    let period = time(during.duration);
    // A closed loop that waits for a stopped machine sends nothing, and only seems idle.
    let is_stalled = !subject.effect.before.stopped_nodes.is_empty()
        && subject.previous.is_some_and(|previous| {
            let traffic = previous.effects[subject.cluster].before.traffic;
            traffic.offered.is_none() && traffic.requests.completed >= MIN_LATENCY_SAMPLES
        });
    let was_idle =
        before.requests == RequestCounts::default() && !is_stalled && !was_troubled(subject);
    let is_idle = during.requests == RequestCounts::default()
        && (was_idle || has_only_answered_probes(subject) || has_load_ended(subject));
    let is_between_arrivals = during.duration < MIN_PERIOD
        && during.offered.is_some()
        && subject.kind != ActionKind::Load;
    match redundancy(subject) {
        _ if subject.is_bank() && !is_idle => format!("no transfer committed in the next {period}"),
        _ if !is_idle || is_between_arrivals => {
            format!("no request completed in the next {period}")
        }
        Some(reason) => format!("no request was affected: {reason}"),
        None if subject.kind == ActionKind::Request || subject.is_bank() => {
            format!("no transfer finished in the next {period}")
        }
        None if subject.kind == ActionKind::Load && has_load_ended(subject) => {
            "the clients sent no more requests".into()
        }
        None if subject.action.effects.iter().any(has_lost_writes) => "no write was lost".into(),
        // An open transaction is counted only once it ends.
        None if subject.is_lab("database") => {
            format!("no transaction committed in the next {period}")
        }
        None => "there was no traffic at the time".into(),
    }
}

/// Whether the cluster has had no load, only single requests that were answered before the action.
fn has_only_answered_probes(subject: &Subject<'_>) -> bool {
    let requests = subject.earlier.iter().filter(|action| action.is_request);
    let probes = Vec::from_iter(requests.flat_map(|action| &action.commands));
    let are_answered = probes.iter().all(|probe| {
        !probe.is_waiting() && probe.answers.values().all(|answer| answer.at <= subject.action.at)
    });
    let is_unloaded = subject.earlier.iter().chain([subject.action]).all(|action| {
        let traffic = action.effects[subject.cluster].before.traffic;
        let count = traffic.requests.arrived.max(traffic.requests.completed);
        traffic.offered.is_none() && count <= probes.len() as u64
    });
    are_answered && is_unloaded && !subject.is_bank() && !subject.session.is_endless()
}

/// A loss is a finding, so in a sentence without findings it can only be another cluster's.
fn has_lost_writes(effect: &ActionEffect) -> bool {
    effect.after.data.lost_writes > effect.before.data.lost_writes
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
    let latency = after
        .p99
        .map_or_default(|p99| format!(" with a p99 of {} {}", time(p99), final_period(subject)));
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

/// Whether the action cannot have had any effect, whatever happened in its window.
pub(super) fn is_inert(subject: &Subject<'_>) -> bool {
    skewed_clock_use(subject) == Some(WallClockUse::Never)
}

/// The cluster's use of clocks, if the action only steps them. A drift would also affect timers.
fn skewed_clock_use(subject: &Subject<'_>) -> Option<WallClockUse> {
    let cluster = subject.session.scenario().cluster(subject.cluster)?;
    let only_skews = !subject.has_command(|command| !matches!(command, Command::Skew { .. }));
    only_skews.then(|| cluster.capabilities().wall_clock)
}

fn unused_clock(subject: &Subject<'_>) -> Option<&'static str> {
    match skewed_clock_use(subject)? {
        WallClockUse::Never => Some("nothing in this configuration depends on the time of day"),
        WallClockUse::OnDelete if !hits_client(subject) => {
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
    let is_slowdown = subject
        .has_command(|command| matches!(command, Command::SetNodeCosts(..) | Command::Link { .. }));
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
    let can_do_without = |group: &GroupStatus| {
        let is_spared = |node: &NodeId| {
            !nodes.contains(node) && !subject.effect.before.stopped_nodes.contains(node)
        };
        let spared = group.voters.iter().copied().filter(is_spared).count();
        group.leader.as_ref().is_some_and(is_spared) && 2 * spared > group.voters.len()
    };
    if !groups.iter().any(has_replica) {
        Some(format!("{names} held no voting replica"))
    } else if groups.iter().filter(|group| has_replica(group)).all(can_do_without) {
        let role = if nodes.len() == 1 { "was only a follower" } else { "were only followers" };
        Some(format!("{names} {role}, and a leader needs just a majority"))
    } else {
        let has_leaders =
            groups.iter().filter(|group| has_replica(group)).all(|group| group.leader.is_some());
        (is_partition && has_leaders)
            .then(|| "every leader still had a majority on its side".into())
    }
}

/// Names the stopped replicas that a cure has brought back, if none of them leads a group.
fn returned_followers(subject: &Subject<'_>) -> Option<String> {
    let (before, after) = (&subject.effect.before, &subject.effect.after);
    let has_returned = |node: &NodeId| {
        !after.stopped_nodes.contains(node)
            && after.groups.iter().any(|group| group.voters.contains(node))
    };
    let nodes = BTreeSet::from_iter(before.stopped_nodes.iter().copied().filter(has_returned));
    let is_led_by_other =
        |group: &GroupStatus| group.leader.is_some_and(|leader| !nodes.contains(&leader));
    let role = if nodes.len() == 1 { "a follower" } else { "followers" };
    (subject.kind == ActionKind::Cure
        && !nodes.is_empty()
        && after.groups.iter().all(is_led_by_other))
    .then(|| format!("{} came back as {role}", name_nodes(subject, &nodes)))
}
