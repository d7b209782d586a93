//! Formats messages, timers and trace events.

mod locks;

use super::app::ApplyResult;
use super::configuration::{CONTROLLER, ConfigChange, Configuration, ShardId};
use super::controller::{ControllerCommand, ControllerError, GroupSelector};
use super::message::{Message, Request, ShardEvent, Timer};
use super::region::placement_driver::MoveCause;
use super::region::plan::{HoldReason, SplitCause, format_load};
use super::store::{ConfigTransition, SnapshotRead};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::{Number, pluralize};
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::Role;
use shardlab_raft::host::{EnvelopeSummary, GroupId};
use shardlab_runtime::client::display::format_outcome;
use shardlab_runtime::client::{Op, OpKind, Outcome};

#[must_use]
pub fn group_name(id: GroupId) -> String {
    if id == CONTROLLER { String::from("the controller") } else { format!("g{}", id.0) }
}

#[must_use]
pub fn reason(config: &Configuration, nodes: &NodeTable) -> String {
    match config.reason {
        ConfigChange::Split(old, new, cause) => {
            let first = config.regions.as_ref().and_then(|it| it.bounds(new));
            let at = first.map_or_else(String::new, |(key, _)| format!(" at {key}"));
            format!("s{} is cut{at}, s{} begins there{}", old.0, new.0, split_cause(cause))
        }
        ConfigChange::Merge(left, absorbed) => format!("s{} is joined to s{}", absorbed.0, left.0),
        ConfigChange::BalanceLoad(shard, to, stats) => {
            format!("s{} goes to {}: {}", shard.0, group_name(to), format_load(&stats))
        }
        ConfigChange::BalanceSize(shard, to, sizes) => {
            let [source_size, target_size] =
                sizes.map(|it| shardlab_base::number::Number::bytes(it).format());
            format!(
                "s{} goes to {}, which has {target_size}, from a group with {source_size}",
                shard.0,
                group_name(to)
            )
        }
        ConfigChange::Colocate(shard, to) => {
            format!("s{} goes to {}, to be joined with its neighbour", shard.0, group_name(to))
        }
        ConfigChange::MoveReplica(id, [from, to], stats) => {
            format!(
                "a replica of {} goes from {} to {}: {}",
                group_name(id),
                nodes.name(from),
                nodes.name(to),
                move_cause(&stats)
            )
        }
        ConfigChange::Drain(node, true) => {
            format!("{} is drained of its replicas", nodes.name(node))
        }
        ConfigChange::Drain(node, false) => format!("{} may have replicas again", nodes.name(node)),
        ConfigChange::Initial => String::from("the first one"),
        ConfigChange::Join(id) => format!("{} joins", group_name(id)),
        ConfigChange::Ready(id) => format!("{} is ready for its share", group_name(id)),
        ConfigChange::Leave(id) => format!("{} leaves", group_name(id)),
        ConfigChange::Move(shard, to) => format!("s{} is laid on {}", shard.0, group_name(to)),
        ConfigChange::Cancel(shard, back) => {
            format!("s{} stays with {}", shard.0, group_name(back))
        }
        ConfigChange::Pause(shard) => format!("the copy of s{} is to stand still", shard.0),
        ConfigChange::Resume(shard) => format!("the copy of s{} is to go on", shard.0),
        ConfigChange::Throttle(limit) => rate_limit(limit),
        ConfigChange::NewDisk(node, _) => {
            format!("{} came back with an empty disk", nodes.name(node))
        }
    }
}

fn move_cause(move_cause: &MoveCause) -> String {
    match move_cause {
        MoveCause::Load(stats) => {
            format!("the busiest machine bears {}, the mean is {}", stats.max, stats.mean)
        }
        MoveCause::NodeDown => String::from("its machine does not answer"),
        MoveCause::SharedDomain => String::from("it is too near to another one"),
        MoveCause::Drained => String::from("its machine is drained"),
    }
}

fn split_cause(cause: SplitCause) -> String {
    match cause {
        SplitCause::Manual => String::new(),
        SplitCause::Size(bytes) => format!(", as it has {}", Number::bytes(bytes).format()),
        SplitCause::Load(load) => format!(", as it bears {load} operations a second"),
    }
}

#[must_use]
pub fn hold_reason(hold_reason: &HoldReason) -> String {
    match hold_reason {
        HoldReason::Unsplittable(shard, why) => {
            format!("s{} is busy, and is not cut: {}", shard.0, why.message())
        }
        HoldReason::MergeBlocked(why) => {
            format!("small neighbours are not joined: {}", why.message())
        }
        HoldReason::NodeBalance(true) => {
            String::from("nothing moves: no machine bears much more than the others")
        }
        HoldReason::NodeBalance(false) => String::from(
            "a machine bears more than the others, and no move of a leader or a replica helps",
        ),
        HoldReason::DrainBlocked(id) => format!(
            "a replica of {} stays on a machine that is drained: no other machine can take it",
            group_name(*id)
        ),
        HoldReason::Balanced => {
            String::from("nothing moves: no group bears much more than the others")
        }
        HoldReason::NoImprovement => String::from(
            "nothing moves: one group bears more than others, and no move would change that",
        ),
    }
}

fn rate_limit(limit: Option<u64>) -> String {
    match limit {
        Some(limit) => {
            format!("copies take at most {}/s from each machine", Number::bytes(limit).format())
        }
        None => String::from("copies take what they get"),
    }
}

fn op(op: &Op) -> String {
    let value = op.value.as_ref().filter(|_| op.verb != OpKind::Delete);
    let value = value.map_or_else(String::new, |value| format!(" {}", value.format()));
    format!("{} {}{value}", op.verb.keyword(), op.key.text())
}

fn chunk_summary(chunk: &super::chunk::MigrationChunk) -> String {
    match (chunk.key_count(), chunk.items.len() as u64) {
        _ if chunk.clients.is_some() => String::from("a part of what it knows of its clients"),
        (keys, all) if keys == all => pluralize(keys, "key"),
        (keys, all) => format!("{all} versions of {}", pluralize(keys, "key")),
    }
}

fn snapshot(read: &SnapshotRead) -> String {
    match &read.outcome {
        Outcome::Refused => {
            format!("too old, versions before {} were collected", read.horizon.to_duration())
        }
        outcome => format_outcome(outcome),
    }
}

#[must_use]
pub fn message(message: &Message, nodes: &NodeTable) -> String {
    let kind = message.kind();
    match message {
        Message::Raft(envelope) => {
            self::message(&Message::Label(EnvelopeSummary::of(envelope, 0)), nodes)
        }
        Message::Label(label) => {
            let mut groups: Vec<String> = Vec::new();
            for id in label.groups() {
                let name = group_name(*id);
                if !groups.contains(&name) {
                    groups.push(name);
                }
            }
            match groups.is_empty() {
                true => String::from("alive"),
                false => format!("{kind}: {}", groups.join(" ")),
            }
        }
        Message::Request(id, call) => match call.timestamp {
            Some(at) => {
                format!("{}: {} as of {}", group_name(*id), op(&call.operation), at.to_duration())
            }
            None => format!("{}: {}", group_name(*id), locks::request(call)),
        },
        Message::Forward(it) => {
            format!(
                "{}, for {}: {}",
                group_name(it.group),
                nodes.name(it.client),
                locks::request(&it.request)
            )
        }
        Message::Response { outcome, .. } => format_outcome(outcome),
        Message::TxnResponse(it) => locks::status(it),
        Message::Locked(_, key) => format!("{} is locked by another write", key.text()),
        Message::NotLeader { group: id, leader, .. } | Message::Redirect { group: id, leader } => {
            match leader {
                Some(leader) => format!("{} leads {}", nodes.name(*leader), group_name(*id)),
                None => format!("I do not lead {}", group_name(*id)),
            }
        }
        Message::NotServed { epoch, .. } => {
            format!("that shard is not served here by configuration {epoch}")
        }
        Message::GetConfigurations { after, .. } => {
            format!("is there anything behind configuration {after}?")
        }
        Message::Controller(_, command) => controller_command(command),
        Message::Configurations(list) => match list.last() {
            Some(last) => configured(last, nodes),
            None => String::from("nothing new"),
        },
        Message::Chunk(it) if it.is_dual_write => {
            let keys = it.items.iter().map(|item| item.key.text().into());
            let keys: Vec<String> = keys.collect();
            format!(
                "{} was written in s{}, {} is to have it, too",
                keys.join(" "),
                it.shard.0,
                group_name(it.to)
            )
        }
        Message::Chunk(it) if it.is_probe() => format!("how far is your copy of s{}?", it.shard.0),
        Message::Chunk(it) => {
            format!(
                "s{} for {}: {}, {} B",
                it.shard.0,
                group_name(it.to),
                chunk_summary(it),
                it.bytes()
            )
        }
        Message::ChunkAck { shard, cursor, .. } => match &cursor.last_key {
            Some(key) => format!("the copy of s{} is at {}", shard.0, key.text()),
            None => format!("the copy of s{} has version {}", shard.0, cursor.upto_version),
        },
        Message::DualWriteAck { shard, version, .. } => {
            format!("version {version} of s{} is on our disks, too", shard.0)
        }
        Message::Fetch { shard, key, .. } => format!("{} of s{} is wanted", key.text(), shard.0),
        Message::AbortMigration { shard, epoch, .. } => {
            format!("the move of s{} by configuration {epoch} is cancelled", shard.0)
        }
        Message::MigrationAborted { shard, epoch, .. } => {
            format!("we never take s{} by configuration {epoch}", shard.0)
        }
        Message::GetLoad(_) => String::from("how large and how busy are your shards?"),
        Message::Idle => String::from("I lead no group"),
        Message::TransferLeader(id, _) => format!("let another replica lead {}", group_name(*id)),
        Message::CheckMembership(id) => format!("does {} still need my replica?", group_name(*id)),
        Message::RemoveReplica(id, _) => format!("{} does not need your replica", group_name(*id)),
        Message::LoadReport(report) => {
            let load: u64 = report.shards.iter().filter_map(|it| Some(it.load?.0)).sum();
            format!("{} bears {load} operations a second", group_name(report.group))
        }
        Message::MigrationComplete { shard, epoch, .. } => {
            format!("s{} of configuration {epoch} is on our disks", shard.0)
        }
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Raft(_) => "a group has something to do",
        Timer::Work => "a leader has something to propose",
        Timer::Poll => "ask for a new configuration",
        Timer::Throttle => "copies may go on",
        Timer::Retry => "send again what was refused",
        Timer::Next => "the next operation",
        Timer::Timeout(_) => "no answer yet",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Execute(it) => op(it),
        Request::Transaction(it) => format!("{} and {}", op(&it[0]), op(&it[1])),
        Request::SnapshotRead(it, ago) => format!("{} as it was {ago} ago", op(it)),
        Request::SetWorkload(Some(_)) => String::from("work"),
        Request::SetWorkload(None) => String::from("stop working"),
        Request::Controller(_, command) => controller_command(command),
    }
}

fn controller_command(command: &ControllerCommand) -> String {
    match command {
        ControllerCommand::Join { .. } => String::from("let a group join"),
        ControllerCommand::Ready(id) => format!("{} is ready", group_name(*id)),
        ControllerCommand::Leave(_) => String::from("let a group leave"),
        ControllerCommand::Cancel(shard) => format!("cancel the move of s{}", shard.0),
        ControllerCommand::Pause(shard) => format!("let the copy of s{} stand still", shard.0),
        ControllerCommand::Resume(shard) => format!("let the copy of s{} go on", shard.0),
        ControllerCommand::Throttle(limit) => rate_limit(*limit),
        ControllerCommand::Drain(_, true) => String::from("drain a machine"),
        ControllerCommand::Drain(_, false) => String::from("let a machine have replicas again"),
        ControllerCommand::NewDisk(..) => String::from("my disk was emptied"),
        ControllerCommand::Split(key, _) => format!("cut a region at {key}"),
        ControllerCommand::IfEpoch(_, command) => controller_command(command),
        ControllerCommand::ForKey(key, command) => match &**command {
            ControllerCommand::Cancel(_) => format!("cancel the move of the region of {key}"),
            ControllerCommand::Pause(_) => {
                format!("let the copy of the region of {key} stand still")
            }
            ControllerCommand::Resume(_) => format!("let the copy of the region of {key} go on"),
            other => controller_command(other),
        },
        ControllerCommand::MoveKey(key, to) => {
            format!("lay the region of {key} on {}", group_name(*to))
        }
        ControllerCommand::Merge(key) => format!("join the region of {key} to the one before it"),
        ControllerCommand::BalanceLoad(shard, to, _)
        | ControllerCommand::BalanceSize(shard, to, _)
        | ControllerCommand::Colocate(shard, to) => {
            format!("let s{} go to {}", shard.0, group_name(*to))
        }
        ControllerCommand::MoveReplica(id, ..) => format!("move a replica of {}", group_name(*id)),
        ControllerCommand::Move(shard, to) => format!("lay s{} on {}", shard.0, group_name(*to)),
    }
}

fn shards(list: impl Iterator<Item = ShardId>) -> String {
    let names: Vec<String> = list.map(|shard| format!("s{}", shard.0)).collect();
    names.join(" ")
}

fn configured(next: &Configuration, nodes: &NodeTable) -> String {
    format!("configuration {}: {}", next.epoch, reason(next, nodes))
}

fn adopted(id: GroupId, it: &ConfigTransition) -> String {
    let mut text = format!("{} goes by configuration {}", group_name(id), it.configuration.epoch);
    if !it.outgoing.is_empty() {
        text += &format!(", gives away {}", shards(it.outgoing.iter().map(|(shard, _)| *shard)));
    }
    if !it.awaited.is_empty() {
        text += &format!(", awaits {}", shards(it.awaited.iter().map(|(shard, _)| *shard)));
    }
    text
}

#[must_use]
pub fn event(event: &ShardEvent, nodes: &NodeTable) -> EventDescription {
    let (lane, kind, text) = match event {
        ShardEvent::RoleChanged { group: id, role, term } => {
            let lane =
                if *role == Role::Leader { TimelineLane::Protocol } else { TimelineLane::Network };
            let action = match role {
                Role::Leader => "leads",
                Role::Candidate => "stands for election in",
                Role::PreCandidate => "asks whether it would win",
                Role::Follower => "follows in",
            };
            (lane, role.name(), format!("{action} {}, term {}", group_name(*id), term.0))
        }
        ShardEvent::Rejected { group: id, shard, .. } => (
            TimelineLane::Network,
            "turned-away",
            format!("{} does not serve s{}", group_name(*id), shard.0),
        ),
        ShardEvent::AwaitingKey { group: id, shard, key } => {
            let text = format!(
                "{} asks the old owner of s{} for {}",
                group_name(*id),
                shard.0,
                key.text()
            );
            (TimelineLane::Network, "held", text)
        }
        ShardEvent::WritePaused { shard, key, .. } => {
            let text =
                format!("the write of {} waits until s{} has changed hands", key.text(), shard.0);
            (TimelineLane::Network, "paused", text)
        }
        ShardEvent::MigrationStarted(it) => (
            TimelineLane::Protocol,
            "shard-sent",
            format!("{} sends s{} to {}", group_name(it.from), it.shard.0, group_name(it.to)),
        ),
        ShardEvent::LeaderTransfer(it) => {
            let ((step, stats), name) = (&**it, |node| nodes.name(node));
            let text = format!(
                "{} is to be led by {}, not {}: {}",
                group_name(step.region),
                name(step.to),
                name(step.from),
                move_cause(stats)
            );
            (TimelineLane::Protocol, "hands-over", text)
        }
        ShardEvent::Forwarded { shard, key, to } => {
            let text = match to {
                Some(to) => format!("passes the call for {} on to {}", key.text(), group_name(*to)),
                None => format!("the call for {} waits until s{} is here", key.text(), shard.0),
            };
            (TimelineLane::Network, "forwarded", text)
        }
        ShardEvent::FutureRead(by) => (
            TimelineLane::Protocol,
            "refused",
            format!("refuses to read a moment that is {by} ahead of its clock"),
        ),
        ShardEvent::ReplicaRemoved(id) => (
            TimelineLane::Protocol,
            "retired",
            format!("deletes its replica of {}", group_name(*id)),
        ),
        ShardEvent::PlannerIdle(hold_reasons) => {
            let all: Vec<String> = hold_reasons.iter().map(hold_reason).collect();
            (TimelineLane::Protocol, "left-as-is", all.join("; "))
        }
        ShardEvent::Applied { group: id, result, .. } => applied(*id, result, nodes),
    };
    EventDescription::new(lane, kind, text)
}

fn split_or_merge(it: &ConfigTransition) -> Option<(&'static str, String)> {
    match it.configuration.reason {
        ConfigChange::Split(old, new, _) if it.started.contains(&new) => {
            Some(("region-cut", format!("s{} becomes s{} and s{}", old.0, old.0, new.0)))
        }
        ConfigChange::Merge(left, absorbed) if it.stopped.contains(&absorbed) => {
            Some(("region-joined", format!("s{} and s{} become s{}", left.0, absorbed.0, left.0)))
        }
        _ => None,
    }
}

fn applied(
    id: GroupId,
    result: &ApplyResult,
    nodes: &NodeTable,
) -> (TimelineLane, &'static str, String) {
    match result {
        ApplyResult::NoOp => {
            (TimelineLane::Network, "applied", format!("{}: nothing to do", group_name(id)))
        }
        ApplyResult::Configured(next) => {
            (TimelineLane::Protocol, "configured", configured(next, nodes))
        }
        ApplyResult::Rejected(command, why) => {
            let why = match (&**command, why) {
                (
                    ControllerCommand::Leave(GroupSelector::Home(_)),
                    ControllerError::UnknownGroup,
                ) => {
                    "that machine has no group of its own. Name a group (leave g1), or drain the machine"
                }
                _ => why.message(),
            };
            let text = format!("does not do \"{}\": {why}", controller_command(command));
            (TimelineLane::Protocol, "refused", text)
        }
        ApplyResult::Bootstrapped(_) => {
            (TimelineLane::Protocol, "founded", format!("{} begins", group_name(id)))
        }
        ApplyResult::Executed { shard, is_duplicate: true, .. } => {
            let text = format!("{}: that was done before in s{}", group_name(id), shard.0);
            (TimelineLane::Network, "applied", text)
        }
        ApplyResult::Executed { shard, outcome, .. } => {
            let text = format!("{}, s{}: {}", group_name(id), shard.0, format_outcome(outcome));
            (TimelineLane::Network, "applied", text)
        }
        ApplyResult::Read(it) => {
            let (lane, at) = (
                if it.outcome == Outcome::Refused {
                    TimelineLane::Protocol
                } else {
                    TimelineLane::Network
                },
                it.at.to_duration(),
            );
            (
                lane,
                "applied",
                format!("{}, s{} as of {at}: {}", group_name(id), it.shard.0, snapshot(it)),
            )
        }
        ApplyResult::TxnStep(it) => locks::applied(&group_name(id), it),
        ApplyResult::Locked(lock) => (
            TimelineLane::Network,
            "locked",
            format!("{}: a call meets the lock on {}", group_name(id), lock.key.text()),
        ),
        ApplyResult::Collected(horizon, count) => {
            let (versions, horizon) = (pluralize(*count, "old version"), horizon.to_duration());
            (
                TimelineLane::Network,
                "collected",
                format!("{} collects {versions} up to {horizon}", group_name(id)),
            )
        }
        ApplyResult::NotServed(shard) => (
            TimelineLane::Network,
            "turned-away",
            format!("{} does not serve s{}", group_name(id), shard.0),
        ),
        ApplyResult::Adopted(it) => match split_or_merge(it) {
            Some((keyword, text)) => {
                (TimelineLane::Protocol, keyword, format!("{}: {text}", group_name(id)))
            }
            None => (TimelineLane::Protocol, "adopted", adopted(id, it)),
        },
        ApplyResult::Installed(it) => {
            let text = format!("{} has s{} now", group_name(id), it.chunk.shard.0);
            (TimelineLane::Protocol, "shard-installed", text)
        }
        ApplyResult::Copied(it) => {
            let text = format!("{} copies s{}: {}", group_name(id), it.shard.0, chunk_summary(it));
            (TimelineLane::Network, "copied", text)
        }
        ApplyResult::ChecksumMismatch(it) => {
            let (shard, from) = (it.shard.0, group_name(it.from));
            let text = format!(
                "{}: the copy of s{shard} is not what {from} has, and begins again",
                group_name(id)
            );
            (TimelineLane::Protocol, "copy-differs", text)
        }
        ApplyResult::IncomingAborted(shard, epoch) => {
            let text =
                format!("{} never takes s{} by configuration {epoch}", group_name(id), shard.0);
            (TimelineLane::Network, "forgone", text)
        }
        ApplyResult::OutgoingAborted(shard, ..) => (
            TimelineLane::Protocol,
            "move-cancelled",
            format!("{} keeps s{}", group_name(id), shard.0),
        ),
        ApplyResult::Released(it, _) => (
            TimelineLane::Protocol,
            "shard-deleted",
            format!("{} deletes s{}", group_name(id), it.shard.0),
        ),
    }
}

/// The `when` keyword that an event triggers, and its node.
#[must_use]
pub fn trigger(event: &ShardEvent, node: NodeId) -> Option<(&'static str, NodeId)> {
    let keyword = match event {
        ShardEvent::RoleChanged { role: Role::Leader, .. } => "leader",
        ShardEvent::MigrationStarted(_) => "shard-sent",
        ShardEvent::Applied { result, .. } => match result {
            ApplyResult::Configured(_) => "configured",
            ApplyResult::Adopted(it) => {
                split_or_merge(it).map_or("adopted", |(keyword, _)| keyword)
            }
            ApplyResult::Installed(..) => "shard-installed",
            ApplyResult::Released(..) => "shard-deleted",
            ApplyResult::OutgoingAborted(..) => "move-cancelled",
            ApplyResult::ChecksumMismatch(_) => "copy-differs",
            ApplyResult::TxnStep(it) => locks::trigger(it)?,
            _ => return None,
        },
        ShardEvent::RoleChanged { .. }
        | ShardEvent::Rejected { .. }
        | ShardEvent::AwaitingKey { .. }
        | ShardEvent::PlannerIdle(_)
        | ShardEvent::LeaderTransfer(_)
        | ShardEvent::ReplicaRemoved(_)
        | ShardEvent::FutureRead(_)
        | ShardEvent::Forwarded { .. }
        | ShardEvent::WritePaused { .. } => return None,
    };
    Some((keyword, node))
}

/// The event's timeline marker.
#[must_use]
pub fn mark(event: &ShardEvent) -> TimelineMarker {
    match event {
        ShardEvent::Applied {
            result: ApplyResult::Configured(_) | ApplyResult::ChecksumMismatch(_),
            ..
        } => TimelineMarker::Plain,
        ShardEvent::Applied { result: ApplyResult::Rejected(..), .. } => TimelineMarker::Rejected,
        ShardEvent::MigrationStarted(_) | ShardEvent::LeaderTransfer(_) => TimelineMarker::Plain,
        _ => TimelineMarker::Hidden,
    }
}
