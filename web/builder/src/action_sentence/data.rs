//! Findings about a cluster's data: whether it is correct, available and in the same place.

use super::leaders::{later, name_nodes, name_shards};
use super::traffic::was_troubled;
use super::{ActionKind, Finding, Subject, count_was, time};
use shardlab_layout::unit::{bytes, quantity};
use shardlab_runtime::lab::{DataCounts, GroupStatus, WallClockUse};
use shardlab_runtime::scenario::{Command, MetricName};
use shardlab_runtime::session::NodeId;
use std::collections::BTreeSet;

/// Fewer requests than this say nothing about whether stale reads have stopped.
const MIN_FRESH_REQUESTS: u64 = 50;

/// How much a count grew in the window; `None` if it did not.
fn growth(subject: &Subject<'_>, count: fn(&DataCounts) -> u64) -> Option<u64> {
    let (before, after) = (count(&subject.effect.before.data), count(&subject.effect.after.data));
    after.checked_sub(before).filter(|growth| *growth > 0)
}

pub(super) fn corruption(subject: &Subject<'_>) -> Option<Finding> {
    if let Some(lost) = growth(subject, |data| data.lost_writes) {
        return Some(Finding::harm(format!("{} lost", count_was(lost, "acknowledged writes"))));
    }
    let duplicates = growth(subject, |data| data.duplicate_ids)?;
    let noun = if subject.effect.before.data.duplicate_ids > 0 { "more IDs" } else { "IDs" };
    Some(Finding::harm(format!("{} issued twice", count_was(duplicates, noun))))
}

/// IDs out of order are counted for the whole run and not for each window, so the wording says so.
pub(super) fn disorder(subject: &Subject<'_>) -> Option<Finding> {
    let scenario = subject.session.scenario();
    let cluster = scenario.cluster(subject.cluster)?;
    let harms_clock = subject.kind == ActionKind::Fault
        && subject
            .has_command(|command| matches!(command, Command::Skew { .. } | Command::Drift { .. }));
    let uses_clock = cluster.capabilities().wall_clock != WallClockUse::Never;
    if cluster.keyword() != "ids" || !harms_clock || !uses_clock {
        return None;
    }
    let name = (scenario.clusters.len() > 1).then(|| cluster.name.clone());
    let metric = MetricName { keyword: "out-of-order".to_owned(), subject: name };
    let count = subject.session.final_measurement(&metric).filter(|count| count != "0")?;
    // The total keeps growing after the window, when the sentence must no longer change.
    let is_current = subject.action.is_measuring && subject.now == subject.session.frontier_time();
    let total = if is_current { format!(" ({count} so far)") } else { String::new() };
    Some(Finding::harm(format!("IDs came out of order in this run{total}")))
}

pub(super) fn in_doubt(subject: &Subject<'_>) -> Option<Finding> {
    let effect = subject.effect;
    let (before, after) = (effect.before.data.in_doubt, effect.after.data.in_doubt);
    if after > before {
        let transactions = count_was(after - before, "transactions");
        Some(Finding::harm(format!("{transactions} left in doubt with locks held")))
    } else if after < before {
        let transactions = count_was(before - after, "in-doubt transactions");
        Some(Finding::help(format!("{transactions} resolved")))
    } else {
        let peak = effect.peak_in_doubt.checked_sub(before).filter(|peak| *peak > 0)?;
        Some(Finding::harm(format!("{} in doubt for a while", count_was(peak, "transactions"))))
    }
}

pub(super) fn unavailable(subject: &Subject<'_>) -> Option<Finding> {
    let effect = subject.effect;
    // With Raft, the missing leader has already said this.
    if !effect.before.groups.is_empty() {
        return None;
    }
    if let Some(keys) = growth(subject, |data| data.unavailable_keys) {
        return Some(Finding::harm(format!("{} became unavailable", quantity(keys, "keys"))));
    }
    let restored = effect.before.data.unavailable_keys - effect.after.data.unavailable_keys;
    (restored > 0 && subject.kind == ActionKind::Cure)
        .then(|| Finding::help(format!("{} became available again", quantity(restored, "keys"))))
}

pub(super) fn staleness(subject: &Subject<'_>) -> Option<Finding> {
    let had_stale_reads = subject.effect.before.data.stale_reads > 0;
    if let Some(reads) = growth(subject, |data| data.stale_reads) {
        let reads = quantity(reads, if had_stale_reads { "more reads" } else { "reads" });
        return Some(Finding::harm(format!("{reads} returned stale data")));
    }
    let completed = subject.effect.during.requests.completed;
    let may_help = matches!(subject.kind, ActionKind::Cure | ActionKind::Setting);
    (had_stale_reads && may_help && completed >= MIN_FRESH_REQUESTS).then(|| {
        Finding::help(format!(
            "none of the next {} returned stale data",
            quantity(completed, "requests")
        ))
    })
}

pub(super) fn hints(subject: &Subject<'_>) -> Option<Finding> {
    let is_new_fault = subject.kind == ActionKind::Fault
        && !was_troubled(subject)
        && subject.effect.before.traffic.requests.retried == 0;
    let hints = growth(subject, |data| data.hints).filter(|_| is_new_fault)?;
    Some(Finding::neutral(format!(
        "other machines kept {} for later delivery",
        quantity(hints, "hints")
    )))
}

pub(super) fn movement(subject: &Subject<'_>) -> Option<Finding> {
    // Data that moves after a fault or under load may belong to an earlier migration.
    if matches!(subject.kind, ActionKind::Fault | ActionKind::Load) {
        return None;
    }
    if let Some(keys) = growth(subject, |data| data.reassigned_keys) {
        return Some(Finding::neutral(format!("{} changed owner", quantity(keys, "keys"))));
    }
    let size = growth(subject, |data| data.moved_bytes).map(|moved| bytes(moved as f64));
    let text = shard_changes(subject, size.as_deref())
        .or_else(|| replica_changes(subject))
        .or_else(|| {
            let elapsed = subject.effect.last_move_at?.since(subject.action.at);
            Some(format!("{} of data moved within {}", size?, time(elapsed)))
        })?;
    Some(Finding::neutral(text))
}

fn shard_changes(subject: &Subject<'_>, size: Option<&str>) -> Option<String> {
    let (before, after) = (&subject.effect.before.groups, &subject.effect.after.groups);
    let (mut moved, mut created) = (BTreeSet::new(), BTreeSet::new());
    for group in after.iter() {
        for shard in &group.shards {
            match before.iter().find(|earlier| earlier.shards.contains(shard)) {
                Some(earlier) if earlier.name == group.name => continue,
                Some(_) => moved.insert(*shard),
                None => created.insert(*shard),
            };
        }
    }
    if !moved.is_empty() {
        let size = size.map(|size| format!(" ({size})")).unwrap_or_default();
        let receivers =
            after.iter().filter(|group| group.shards.iter().any(|shard| moved.contains(shard)));
        let leaders: Option<BTreeSet<NodeId>> = receivers.map(|group| group.leader).collect();
        let destination =
            leaders.map(|leaders| format!(" to replicas led by {}", name_nodes(subject, &leaders)));
        return Some(format!(
            "{}{size} moved{}",
            name_shards(&moved),
            destination.unwrap_or_default()
        ));
    }
    (!created.is_empty() && subject.kind != ActionKind::Cure)
        .then(|| format!("{} began to serve requests", name_shards(&created)))
}

fn replica_changes(subject: &Subject<'_>) -> Option<String> {
    let only_in = |group: &GroupStatus, other: &GroupStatus| -> Vec<NodeId> {
        group.voters.iter().copied().filter(|node| !other.voters.contains(node)).collect()
    };
    let (mut gained, mut dropped) = (Vec::new(), Vec::new());
    // The voters of a group are certain only while it has a leader.
    for group in subject.effect.before.groups.iter().filter(|group| group.leader.is_some()) {
        if let Some(later) = later(subject, group).filter(|later| later.leader.is_some()) {
            gained.extend(only_in(later, group));
            dropped.extend(only_in(group, later));
        }
    }
    let (nodes, verb) = if gained.is_empty() { (dropped, "gave up") } else { (gained, "received") };
    let replicas = quantity(nodes.len() as u64, "replicas");
    (!nodes.is_empty())
        .then(|| format!("{} {verb} {replicas}", name_nodes(subject, &nodes.into_iter().collect())))
}
