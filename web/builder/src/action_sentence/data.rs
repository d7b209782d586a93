//! Findings about a cluster's data: whether it is correct, available and in the same place.
//!
//! Most of these figures are totals since the start of the run, so an action's share is their
//! growth during its window. Unlike a rate, such a count is reported however small it is: one lost
//! write is not noise.

use super::blame::was_troubled;
use super::leaders::{later, name_nodes, name_shards};
use super::{ActionKind, Finding, MAX_LISTED, Subject, count_was, time};
use crate::consistency::Quorums;
use shardlab_layout::unit::{bytes, percent, quantity, with_commas};
use shardlab_runtime::lab::{DataCounts, GroupName, GroupStatus};
use shardlab_runtime::scenario::Command;
use shardlab_runtime::session::{Duration, NodeId};
use std::collections::{BTreeMap, BTreeSet};

/// Fewer requests than this say nothing about whether stale reads have stopped.
const MIN_FRESH_REQUESTS: u64 = 50;
/// Stale reads count as over once there has been none for this long.
const FRESH_PERIOD: Duration = Duration::seconds(5);

/// How much a count grew in the window; `None` if it did not.
fn growth(subject: &Subject<'_>, count: fn(&DataCounts) -> u64) -> Option<u64> {
    let (before, after) = (count(&subject.effect.before.data), count(&subject.effect.after.data));
    after.checked_sub(before).filter(|growth| *growth > 0)
}

pub(super) fn corruption(subject: &Subject<'_>) -> Option<Finding> {
    if let Some(lost) = growth(subject, |data| data.lost_writes) {
        // The ledger counts keys, each of which may have lost several writes.
        let writes = count_was(lost, "acknowledged writes");
        // A cure only brings the loss to light.
        let cause = if subject.kind == ActionKind::Cure { " to an earlier fault" } else { "" };
        return Some(Finding::harm(format!("at least {writes} lost{cause}")));
    }
    if let Some(lost) = lost_at_restart(subject) {
        let writes = count_was(lost, "acknowledged writes");
        return Some(Finding::harm(format!("the restart showed that at least {writes} lost")));
    }
    let duplicates = growth(subject, |data| data.duplicate_ids)?;
    let noun = if subject.effect.before.data.duplicate_ids > 0 { "more IDs" } else { "IDs" };
    Some(Finding::harm(format!("{} issued twice", count_was(duplicates, noun))))
}

/// The writes that a crash has destroyed may be missed only once the next action restarts the node.
fn lost_at_restart(subject: &Subject<'_>) -> Option<u64> {
    let next = subject.next?;
    let is_crash = subject.has_command(|command| matches!(command, Command::Crash(_)));
    let only_restarts =
        next.commands.iter().all(|executed| matches!(*executed.command, Command::Restart(_)));
    let effect = &next.effects[subject.cluster];
    let lost = effect.after.data.lost_writes.saturating_sub(effect.before.data.lost_writes);
    (is_crash && only_restarts && lost > 0).then_some(lost)
}

/// Only a change of a clock is held responsible for the order of IDs.
pub(super) fn disorder(subject: &Subject<'_>) -> Option<Finding> {
    let changes_clock = subject
        .has_command(|command| matches!(command, Command::Skew { .. } | Command::Drift { .. }));
    if !changes_clock || !subject.effect.after.data.has_timestamped_ids {
        return None;
    }
    let had_disorder = subject.effect.before.data.out_of_order_ids > 0;
    let completed = subject.effect.during.requests.completed;
    let Some(count) = growth(subject, |data| data.out_of_order_ids) else {
        return (had_disorder && completed >= MIN_FRESH_REQUESTS)
            .then(|| Finding::help(format!("the next {} in order", count_was(completed, "IDs"))));
    };
    let (count, issued) = (with_commas(count), quantity(completed, "IDs"));
    Some(Finding::harm(if had_disorder {
        format!("another {count} of {issued} came out of order")
    } else {
        format!("IDs sort by their timestamps, so {count} of {issued} came out of order")
    }))
}

/// The keys that a placement analysis has moved, compared with the average for its strategy.
fn reassignment(subject: &Subject<'_>, keys: u64) -> String {
    let share =
        |keys: u64| percent(keys as f64 / subject.effect.after.data.placed_keys.max(1) as f64);
    let moved = format!("{} ({}) changed owner", quantity(keys, "keys"), share(keys));
    // Several analyses are compared with each other instead.
    let is_alone = subject.session.scenario().clusters.len() == 1;
    match growth(subject, |data| data.expected_reassigned_keys).filter(|_| is_alone) {
        Some(expected) => {
            format!("{moved}, against an average of {} for this strategy", share(expected))
        }
        None => moved,
    }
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
        // A key whose latest write is lost also counts as unavailable, and has been reported.
        let are_lost = growth(subject, |data| data.lost_writes) == Some(keys);
        return (!are_lost)
            .then(|| Finding::harm(format!("{} became unavailable", quantity(keys, "keys"))));
    }
    let remaining = effect.after.data.unavailable_keys;
    let restored = effect.before.data.unavailable_keys - remaining;
    if restored == 0 || subject.kind != ActionKind::Cure {
        return None;
    }
    Some(if effect.before.data.lost_writes > 0 && remaining > restored {
        // The few lost keys that clients have since overwritten are no recovery.
        Finding::harm(format!("{} still unavailable", count_was(remaining, "keys")))
    } else if effect.after.traffic.requests.failed > 0 {
        // The ledger knows who holds a key, but not whether that machine serves it.
        Finding::neutral(format!("{} on a running machine again", count_was(restored, "keys")))
    } else {
        Finding::help(format!("{} became available again", quantity(restored, "keys")))
    })
}

/// Tells stale reads that began with the action from those that went on or stopped.
pub(super) fn staleness(subject: &Subject<'_>) -> Option<Finding> {
    let (action, effect) = (subject.action, subject.effect);
    let stale_reads = growth(subject, |data| data.stale_reads);
    let was_stale =
        effect.before.last_stale_read_at.is_some_and(|at| action.at.since(at) < FRESH_PERIOD);
    if !was_stale {
        let reads = quantity(stale_reads?, "reads");
        return Some(Finding::harm(format!("{reads} returned stale data")));
    }
    let completed = effect.during.requests.completed;
    let may_have_helped = matches!(subject.kind, ActionKind::Cure | ActionKind::Setting)
        && completed >= MIN_FRESH_REQUESTS;
    let Some(stale_reads) = stale_reads else {
        let requests = quantity(completed, "requests");
        return may_have_helped
            .then(|| Finding::help(format!("none of the next {requests} returned stale data")));
    };
    // A cure comes too late for the requests that are already in flight.
    let last_at = effect.after.last_stale_read_at?;
    Some(if may_have_helped && action.until.since(last_at) >= FRESH_PERIOD {
        Finding::help(format!("stale reads stopped after {}", time(last_at.since(action.at))))
    } else {
        let (reads, period) = (quantity(stale_reads, "more reads"), time(effect.during.duration));
        Finding::harm(format!("{reads} returned stale data in the next {period}"))
    })
}

/// Warns that new quorums need not overlap, since a spell without stale reads would suggest a cure.
pub(super) fn overlap_warning(subject: &Subject<'_>) -> Option<String> {
    let sets_quorums = subject.has_command(
        |command| matches!(command, Command::Lab(targeted) if targeted.keyword == "consistency"),
    );
    if !sets_quorums {
        return None;
    }
    let Quorums { replicas, read, write } = Quorums::at(subject.session, subject.action.at)?;
    (read + write <= replicas).then(|| {
        format!("fresh reads are not guaranteed, because W + R = {write} + {read} ≤ {replicas}")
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
        return Some(Finding::neutral(reassignment(subject, keys)));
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
    let old_owners: BTreeMap<u16, GroupName> = before
        .iter()
        .flat_map(|group| group.shards.iter().map(|shard| (*shard, group.name)))
        .collect();
    let (mut moved, mut created) = (BTreeSet::new(), BTreeSet::new());
    for group in after.iter() {
        for shard in &group.shards {
            match old_owners.get(shard) {
                Some(owner) if *owner == group.name => continue,
                Some(_) => moved.insert(*shard),
                None => created.insert(*shard),
            };
        }
    }
    if !moved.is_empty() {
        let size = size.map_or_default(|size| format!(" ({size})"));
        let receivers =
            after.iter().filter(|group| group.shards.iter().any(|shard| moved.contains(shard)));
        let destination = destination(subject, &Vec::from_iter(receivers)).unwrap_or_default();
        // A cancellation returns a shard that had been reassigned, but whose data never left.
        let cancels = subject.has_command(|command| matches!(command, Command::Lab(targeted) if targeted.keyword == "cancel-move"));
        let verb = if cancels { "ended up assigned" } else { "moved" };
        return Some(format!("{}{size} {verb}{destination}", name_shards(&moved)));
    }
    (!created.is_empty() && subject.kind != ActionKind::Cure)
        .then(|| format!("{} began to serve requests", name_shards(&created)))
}

/// Names a few groups by their leaders, which the picture shows, and only counts more of them.
fn destination(subject: &Subject<'_>, receivers: &[&GroupStatus]) -> Option<String> {
    if receivers.len() > MAX_LISTED {
        return Some(format!(" to {} groups", receivers.len()));
    }
    let leaders: Option<BTreeSet<NodeId>> = receivers.iter().map(|group| group.leader).collect();
    Some(format!(" to replicas led by {}", name_nodes(subject, &leaders?)))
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
