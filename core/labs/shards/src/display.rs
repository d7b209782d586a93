//! Formats the messages, timers and trace events of the sharded key-value store.
//!
//! Shards are written `s1` and Raft groups `g1`. A region is a shard that covers a key range. The
//! *controller* group publishes *configurations*, which assign shards to groups and are numbered by
//! epoch. Its *planner* decides on automatic splits, merges and moves. To *drain* a node is to move
//! its replicas elsewhere.
//!
//! A group *adopts* a configuration by applying it from its log. A migrating shard is copied in
//! *chunks*, *installed* by the target group once complete, and then *released* (deleted) by the
//! source. A *dual write* is a client write that the source also sends to the target meanwhile.
//!
//! Milestones go to the timeline's `Protocol` lane. Routine events go to its `Network` lane, even
//! if they involve no message.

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
pub fn config_change(config: &Configuration, nodes: &NodeTable) -> String {
    match config.reason {
        ConfigChange::Split { left: old, right: new, cause } => {
            let bounds = config.regions.as_ref().and_then(|it| it.bounds(new));
            let at_key = bounds.map_or_else(String::new, |(key, _)| format!(" at {key}"));
            format!("split s{}{at_key}, creating s{}{}", old.0, new.0, split_cause(cause))
        }
        ConfigChange::Merge { left, absorbed } => format!("merge s{} into s{}", absorbed.0, left.0),
        ConfigChange::BalanceLoad(shard, to, stats) => {
            format!("move s{} to {}: {}", shard.0, group_name(to), format_load(&stats))
        }
        ConfigChange::BalanceSize { shard, to, group_bytes: sizes } => {
            let [source_size, target_size] =
                sizes.map(|it| shardlab_base::number::Number::bytes(it).format());
            format!(
                "move s{} to {} ({target_size}) from a group with {source_size}",
                shard.0,
                group_name(to)
            )
        }
        ConfigChange::Colocate(shard, to) => {
            format!("move s{} to {} to merge it with its neighbour", shard.0, group_name(to))
        }
        ConfigChange::MoveReplica(id, [from, to], cause) => {
            format!(
                "move a replica of {} from {} to {}: {}",
                group_name(id),
                nodes.name(from),
                nodes.name(to),
                move_cause(&cause)
            )
        }
        ConfigChange::Drain { node, drained: true } => {
            format!("drain {}", nodes.name(node))
        }
        ConfigChange::Drain { node, drained: false } => format!("undrain {}", nodes.name(node)),
        ConfigChange::Initial => String::from("initial configuration"),
        ConfigChange::Join(id) => format!("{} joins", group_name(id)),
        ConfigChange::Ready(id) => format!("{} is ready to receive shards", group_name(id)),
        ConfigChange::Leave(id) => format!("{} leaves", group_name(id)),
        ConfigChange::Move(shard, to) => format!("move s{} to {}", shard.0, group_name(to)),
        ConfigChange::Cancel(shard, source) => {
            format!("cancel the migration of s{}, which stays on {}", shard.0, group_name(source))
        }
        ConfigChange::Pause(shard) => format!("pause the migration of s{}", shard.0),
        ConfigChange::Resume(shard) => format!("resume the migration of s{}", shard.0),
        ConfigChange::Throttle(limit) => rate_limit(limit),
        ConfigChange::NewDisk { node, .. } => {
            format!("{} restarted with an empty disk", nodes.name(node))
        }
    }
}

fn move_cause(cause: &MoveCause) -> String {
    match cause {
        MoveCause::Load(stats) => {
            format!("the busiest node has load {}, the mean is {}", stats.max, stats.mean)
        }
        MoveCause::NodeDown => String::from("the node is down"),
        MoveCause::SharedDomain => String::from("two replicas share a failure domain"),
        MoveCause::NodeDraining => String::from("the node is being drained"),
    }
}

fn split_cause(cause: SplitCause) -> String {
    match cause {
        SplitCause::Manual => String::new(),
        SplitCause::Size(bytes) => format!(" (size {})", Number::bytes(bytes).format()),
        SplitCause::Load(load) => format!(" (load {load} ops/s)"),
    }
}

/// Explains why the planner takes no action.
#[must_use]
pub fn describe_hold_reason(reason: &HoldReason) -> String {
    match reason {
        HoldReason::Unsplittable(shard, cause) => {
            format!("s{} is hot but cannot be split: {}", shard.0, cause.message())
        }
        HoldReason::MergeBlocked(cause) => {
            format!("adjacent small regions are not merged: {}", cause.message())
        }
        HoldReason::NodeBalance { is_balanced: true } => {
            String::from("no moves needed: nodes are balanced")
        }
        HoldReason::NodeBalance { is_balanced: false } => {
            String::from("nodes are imbalanced, but no leader transfer or replica move would help")
        }
        HoldReason::DrainBlocked(id) => format!(
            "a replica of {} remains on a drained node: no replacement node is available",
            group_name(*id)
        ),
        HoldReason::Balanced => String::from("no moves needed: groups are balanced"),
        HoldReason::NoImprovement => {
            String::from("groups are imbalanced, but no shard move would help")
        }
    }
}

fn rate_limit(limit: Option<u64>) -> String {
    match limit {
        Some(limit) => {
            format!("throttle migrations to {}/s per node", Number::bytes(limit).format())
        }
        None => String::from("remove the migration rate limit"),
    }
}

fn format_operation(operation: &Op) -> String {
    let value = operation.value.as_ref().filter(|_| operation.kind != OpKind::Delete);
    let value = value.map_or_else(String::new, |value| format!(" {}", value.format()));
    format!("{} {}{value}", operation.kind.keyword(), operation.key.text())
}

fn chunk_summary(chunk: &super::chunk::MigrationChunk) -> String {
    match (chunk.key_count(), chunk.items.len() as u64) {
        // Deduplication entries and locks, which migrate with the shard.
        _ if chunk.client_states.is_some() => String::from("a batch of per-client state"),
        (keys, versions) if keys == versions => pluralize(keys, "key"),
        (keys, versions) => format!("{versions} versions of {}", pluralize(keys, "key")),
    }
}

fn format_snapshot_read(read: &SnapshotRead) -> String {
    match &read.outcome {
        Outcome::Refused => {
            format!(
                "snapshot too old, versions before {} were garbage-collected",
                read.horizon.to_duration()
            )
        }
        outcome => format_outcome(outcome),
    }
}

#[must_use]
pub fn message(message: &Message, nodes: &NodeTable) -> String {
    let kind = message.kind();
    match message {
        Message::Raft(envelope) => {
            // An envelope batches the Raft messages of several groups. Format it like its summary,
            // the compact form that the trace stores.
            self::message(
                &Message::RaftSummary(EnvelopeSummary::of(envelope, /* unused digest */ 0)),
                nodes,
            )
        }
        Message::RaftSummary(summary) => {
            let mut groups: Vec<String> = Vec::new();
            for id in summary.groups() {
                let name = group_name(*id);
                if !groups.contains(&name) {
                    groups.push(name);
                }
            }
            match groups.is_empty() {
                // An envelope without group messages is a liveness heartbeat between servers.
                true => String::from("heartbeat"),
                false => format!("{kind}: {}", groups.join(" ")),
            }
        }
        Message::Request(id, request) => match request.timestamp {
            Some(at) => {
                format!(
                    "{}: {} as of {}",
                    group_name(*id),
                    format_operation(&request.operation),
                    at.to_duration()
                )
            }
            None => format!("{}: {}", group_name(*id), locks::request(request)),
        },
        Message::Forward(forwarded) => {
            format!(
                "{}, for {}: {}",
                group_name(forwarded.group),
                nodes.name(forwarded.client),
                locks::request(&forwarded.request)
            )
        }
        Message::Response { outcome, .. } => format_outcome(outcome),
        Message::TxnResponse(result) => locks::status(result),
        Message::Locked { key, .. } => format!("{} is locked by another transaction", key.text()),
        Message::NotLeader { group: id, leader, .. } | Message::Redirect { group: id, leader } => {
            match leader {
                Some(leader) => format!("{} leads {}", nodes.name(*leader), group_name(*id)),
                None => format!("not the leader of {}", group_name(*id)),
            }
        }
        Message::NotServed { epoch, .. } => {
            format!("shard not served here in configuration {epoch}")
        }
        Message::GetConfigurations { after, .. } => {
            format!("get configurations after {after}")
        }
        Message::Controller { command, .. } => controller_command(command),
        Message::Configurations(items) => match items.last() {
            Some(last) => format_configuration(last, nodes),
            None => String::from("no newer configuration"),
        },
        Message::Chunk(chunk) if chunk.is_dual_write => {
            let keys = chunk.items.iter().map(|item| item.key.text().into());
            let keys: Vec<String> = keys.collect();
            format!(
                "dual write of {} in s{} to {}",
                keys.join(" "),
                chunk.shard.0,
                group_name(chunk.to)
            )
        }
        Message::Chunk(chunk) if chunk.is_probe() => {
            format!("get the copy progress of s{}", chunk.shard.0)
        }
        Message::Chunk(chunk) => {
            format!(
                "s{} for {}: {}, {} B",
                chunk.shard.0,
                group_name(chunk.to),
                chunk_summary(chunk),
                chunk.bytes()
            )
        }
        // A shard is copied in rounds, each up to a version. `last_key` is `None` between rounds.
        Message::ChunkAck { shard, cursor, .. } => match &cursor.last_key {
            Some(key) => format!("s{} copied up to key {}", shard.0, key.text()),
            None => format!("s{} copied up to version {}", shard.0, cursor.to_version),
        },
        Message::DualWriteAck { shard, version, .. } => {
            format!("dual write committed: version {version} of s{}", shard.0)
        }
        Message::Fetch { shard, key, .. } => format!("fetch {} from s{}", key.text(), shard.0),
        Message::AbortMigration { shard, epoch, .. } => {
            format!("abort the migration of s{} (configuration {epoch})", shard.0)
        }
        Message::MigrationAborted { shard, epoch, .. } => {
            format!("migration of s{} aborted (configuration {epoch})", shard.0)
        }
        Message::GetLoad { .. } => String::from("get shard sizes and load"),
        Message::NoLoadReport => String::from("no load to report: not the leader of any group"),
        Message::TransferLeader(id, _) => format!("transfer leadership of {}", group_name(*id)),
        Message::CheckMembership(id) => format!("check membership in {}", group_name(*id)),
        Message::RemoveReplica(id, _) => format!("remove the replica of {}", group_name(*id)),
        Message::LoadReport(report) => {
            let loads = report.shards.iter().filter_map(|it| it.load);
            let load: u64 = loads.map(|(mean, _peak)| mean).sum();
            format!("{} serves {load} ops/s", group_name(report.group))
        }
        Message::MigrationComplete { shard, epoch, .. } => {
            format!("migration of s{} complete (configuration {epoch})", shard.0)
        }
    }
}

#[must_use]
pub fn timer(timer: Timer) -> &'static str {
    match timer {
        Timer::Raft(_) => "Raft timer",
        Timer::RunTask => "run the next queued task",
        Timer::Poll => "poll for configurations",
        Timer::Throttle => "resume throttled migrations",
        Timer::Retry => "retry a rejected request",
        Timer::NextOperation => "start the next operation",
        Timer::Timeout(_) => "request timeout",
    }
}

#[must_use]
pub fn request(request: &Request) -> String {
    match request {
        Request::Execute(operation) => format_operation(operation),
        // A transaction always has exactly two operations.
        Request::Transaction(operations) => {
            format!("{} and {}", format_operation(&operations[0]), format_operation(&operations[1]))
        }
        Request::SnapshotRead(operation, staleness) => {
            format!("{} as of {staleness} ago", format_operation(operation))
        }
        Request::SetWorkload(Some(_)) => String::from("start workload"),
        Request::SetWorkload(None) => String::from("stop workload"),
        Request::Controller { command, .. } => controller_command(command),
    }
}

fn controller_command(command: &ControllerCommand) -> String {
    match command {
        ControllerCommand::Join { .. } => String::from("add a group"),
        ControllerCommand::Ready(id) => format!("{} is ready", group_name(*id)),
        ControllerCommand::Leave(_) => String::from("remove a group"),
        ControllerCommand::Cancel(shard) => format!("cancel the migration of s{}", shard.0),
        ControllerCommand::Pause(shard) => format!("pause the migration of s{}", shard.0),
        ControllerCommand::Resume(shard) => format!("resume the migration of s{}", shard.0),
        ControllerCommand::Throttle(limit) => rate_limit(*limit),
        ControllerCommand::Drain { drained: true, .. } => String::from("drain a node"),
        ControllerCommand::Drain { drained: false, .. } => String::from("undrain a node"),
        ControllerCommand::NewDisk { .. } => String::from("register a replacement disk"),
        ControllerCommand::Split { key, .. } => format!("split a region at {key}"),
        ControllerCommand::IfEpoch(_, command) => controller_command(command),
        ControllerCommand::ForKey(key, command) => match &**command {
            ControllerCommand::Cancel(_) => {
                format!("cancel the migration of the region containing {key}")
            }
            ControllerCommand::Pause(_) => {
                format!("pause the migration of the region containing {key}")
            }
            ControllerCommand::Resume(_) => {
                format!("resume the migration of the region containing {key}")
            }
            other => controller_command(other),
        },
        ControllerCommand::MoveKey(key, to) => {
            format!("move the region containing {key} to {}", group_name(*to))
        }
        ControllerCommand::Merge(key) => {
            format!("merge the region containing {key} into its left neighbour")
        }
        ControllerCommand::BalanceLoad(shard, to, _)
        | ControllerCommand::BalanceSize { shard, to, .. }
        | ControllerCommand::Colocate(shard, to) => {
            format!("move s{} to {}", shard.0, group_name(*to))
        }
        ControllerCommand::MoveReplica(id, ..) => format!("move a replica of {}", group_name(*id)),
        ControllerCommand::Move(shard, to) => format!("move s{} to {}", shard.0, group_name(*to)),
    }
}

fn format_shard_list(items: impl Iterator<Item = ShardId>) -> String {
    let names: Vec<String> = items.map(|shard| format!("s{}", shard.0)).collect();
    names.join(" ")
}

fn format_configuration(next: &Configuration, nodes: &NodeTable) -> String {
    format!("configuration {}: {}", next.epoch, config_change(next, nodes))
}

fn format_adoption(id: GroupId, transition: &ConfigTransition) -> String {
    let mut text =
        format!("{} adopts configuration {}", group_name(id), transition.configuration.epoch);
    if !transition.outgoing.is_empty() {
        text += &format!(
            ", hands off {}",
            format_shard_list(transition.outgoing.iter().map(|(shard, _)| *shard))
        );
    }
    if !transition.awaited.is_empty() {
        text += &format!(
            ", awaits {}",
            format_shard_list(transition.awaited.iter().map(|(shard, _)| *shard))
        );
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
                Role::Candidate => "starts an election in",
                Role::PreCandidate => "starts a pre-vote in",
                Role::Follower => "becomes a follower in",
            };
            (lane, role.name(), format!("{action} {}, term {}", group_name(*id), term.0))
        }
        ShardEvent::Rejected { group: id, shard, .. } => (
            TimelineLane::Network,
            "not-served",
            format!("{} does not serve s{}", group_name(*id), shard.0),
        ),
        ShardEvent::AwaitingKey { group: id, shard, key } => {
            let text = format!(
                "{} asks the migration source of s{} for {}",
                group_name(*id),
                shard.0,
                key.text()
            );
            (TimelineLane::Network, "awaiting-key", text)
        }
        ShardEvent::WritePaused { shard, key, .. } => {
            let text =
                format!("write of {} is paused until the cutover of s{}", key.text(), shard.0);
            (TimelineLane::Network, "paused", text)
        }
        ShardEvent::MigrationStarted(chunk) => (
            TimelineLane::Protocol,
            "shard-sent",
            format!(
                "{} sends s{} to {}",
                group_name(chunk.from),
                chunk.shard.0,
                group_name(chunk.to)
            ),
        ),
        ShardEvent::LeaderTransfer(transfer) => {
            let ((leader_move, cause), name) = (&**transfer, |node| nodes.name(node));
            // The move's `region` field holds the ID of a Raft group.
            let text = format!(
                "transfers leadership of {} to {} from {}: {}",
                group_name(leader_move.region),
                name(leader_move.to),
                name(leader_move.from),
                move_cause(cause)
            );
            (TimelineLane::Protocol, "leader-transfer", text)
        }
        ShardEvent::Forwarded { shard, key, to } => {
            let text = match to {
                Some(to) => {
                    format!("forwards the request for {} to {}", key.text(), group_name(*to))
                }
                None => format!("holds the request for {} until s{} arrives", key.text(), shard.0),
            };
            (TimelineLane::Network, "forwarded", text)
        }
        ShardEvent::FutureTimestampRejected(offset) => (
            TimelineLane::Protocol,
            "refused",
            format!("rejects a read whose timestamp is {offset} ahead of the local clock"),
        ),
        ShardEvent::ReplicaRemoved(id) => (
            TimelineLane::Protocol,
            "replica-removed",
            format!("deletes its replica of {}", group_name(*id)),
        ),
        ShardEvent::PlannerIdle(hold_reasons) => {
            let reasons: Vec<String> = hold_reasons.iter().map(describe_hold_reason).collect();
            (TimelineLane::Protocol, "planner-idle", reasons.join("; "))
        }
        ShardEvent::Applied { group: id, result, .. } => describe_applied_entry(*id, result, nodes),
    };
    let rejected_command = match event {
        ShardEvent::Applied { result: ApplyResult::Rejected(command, _), .. } => {
            Some(controller_command(command))
        }
        _ => None,
    };
    EventDescription { lane, kind, text, marker_label: None, rejected_command }
}

/// The event kind and text, if the transition splits or merges one of the group's regions.
fn split_or_merge(transition: &ConfigTransition) -> Option<(&'static str, String)> {
    // `started` and `stopped` list the shards that this group starts and stops serving.
    match transition.configuration.reason {
        ConfigChange::Split { left: old, right: new, .. } if transition.started.contains(&new) => {
            Some(("region-split", format!("s{} splits into s{} and s{}", old.0, old.0, new.0)))
        }
        ConfigChange::Merge { left, absorbed } if transition.stopped.contains(&absorbed) => Some((
            "region-merged",
            format!("s{} and s{} merge into s{}", left.0, absorbed.0, left.0),
        )),
        _ => None,
    }
}

/// The timeline lane, event kind and text for an applied log entry.
fn describe_applied_entry(
    id: GroupId,
    result: &ApplyResult,
    nodes: &NodeTable,
) -> (TimelineLane, &'static str, String) {
    match result {
        ApplyResult::NoOp => {
            (TimelineLane::Network, "applied", format!("{}: no-op", group_name(id)))
        }
        ApplyResult::Configured(next) => {
            (TimelineLane::Protocol, "configured", format_configuration(next, nodes))
        }
        ApplyResult::Rejected(command, cause) => {
            let cause = match (&**command, cause) {
                // `leave n4` removes the group that was created when node n4 joined.
                (
                    ControllerCommand::Leave(GroupSelector::FoundedBy(_)),
                    ControllerError::UnknownGroup,
                ) => {
                    "the node has no group of its own; name a group (`leave g1`) or drain the node"
                }
                _ => cause.message(),
            };
            let text = format!("rejects \"{}\": {cause}", controller_command(command));
            (TimelineLane::Protocol, "refused", text)
        }
        ApplyResult::Bootstrapped(_) => {
            (TimelineLane::Protocol, "bootstrapped", format!("{} is bootstrapped", group_name(id)))
        }
        ApplyResult::Executed { shard, is_duplicate: true, .. } => {
            let text = format!("{}: duplicate request in s{}", group_name(id), shard.0);
            (TimelineLane::Network, "applied", text)
        }
        ApplyResult::Executed { shard, outcome, .. } => {
            let text = format!("{}, s{}: {}", group_name(id), shard.0, format_outcome(outcome));
            (TimelineLane::Network, "applied", text)
        }
        ApplyResult::SnapshotRead(read) => {
            let (lane, at) = (
                if read.outcome == Outcome::Refused {
                    TimelineLane::Protocol
                } else {
                    TimelineLane::Network
                },
                read.read_ts.to_duration(),
            );
            (
                lane,
                "applied",
                format!(
                    "{}, s{} as of {at}: {}",
                    group_name(id),
                    read.shard.0,
                    format_snapshot_read(read)
                ),
            )
        }
        ApplyResult::TxnStep(step) => locks::describe_applied_step(&group_name(id), step),
        ApplyResult::BlockedByLock(lock) => (
            TimelineLane::Network,
            "locked",
            format!("{}: a request is blocked by the lock on {}", group_name(id), lock.key.text()),
        ),
        ApplyResult::GarbageCollected { horizon, dropped_versions: count } => {
            let (versions, horizon) = (pluralize(*count, "old version"), horizon.to_duration());
            (
                TimelineLane::Network,
                "garbage-collected",
                format!("{} garbage-collects {versions} up to {horizon}", group_name(id)),
            )
        }
        ApplyResult::NotServed(shard) => (
            TimelineLane::Network,
            "not-served",
            format!("{} does not serve s{}", group_name(id), shard.0),
        ),
        ApplyResult::Adopted(transition) => match split_or_merge(transition) {
            Some((keyword, text)) => {
                (TimelineLane::Protocol, keyword, format!("{}: {text}", group_name(id)))
            }
            None => (TimelineLane::Protocol, "adopted", format_adoption(id, transition)),
        },
        ApplyResult::Installed(installed) => {
            let text = format!("{} installs s{}", group_name(id), installed.chunk.shard.0);
            (TimelineLane::Protocol, "shard-installed", text)
        }
        ApplyResult::Copied(chunk) => {
            let text =
                format!("{} copies s{}: {}", group_name(id), chunk.shard.0, chunk_summary(chunk));
            (TimelineLane::Network, "copied", text)
        }
        ApplyResult::ChecksumMismatch(chunk) => {
            let (shard, from) = (chunk.shard.0, group_name(chunk.from));
            let text = format!(
                "{}: checksum of s{shard} differs from that of {from}, restarting the copy",
                group_name(id)
            );
            (TimelineLane::Protocol, "checksum-mismatch", text)
        }
        ApplyResult::IncomingAborted { shard, epoch } => {
            let text = format!(
                "{} aborts the incoming migration of s{} (configuration {epoch})",
                group_name(id),
                shard.0
            );
            (TimelineLane::Network, "incoming-aborted", text)
        }
        ApplyResult::OutgoingAborted { shard, .. } => (
            TimelineLane::Protocol,
            "move-cancelled",
            format!("{} keeps s{}", group_name(id), shard.0),
        ),
        ApplyResult::Released { outgoing, .. } => (
            TimelineLane::Protocol,
            "shard-deleted",
            format!("{} deletes s{}", group_name(id), outgoing.shard.0),
        ),
    }
}

/// The name by which a scenario's `when` statement refers to this event, and the event's node.
#[must_use]
pub fn trigger(event: &ShardEvent, node: NodeId) -> Option<(&'static str, NodeId)> {
    let keyword = match event {
        ShardEvent::RoleChanged { role: Role::Leader, .. } => "leader",
        ShardEvent::MigrationStarted(_) => "shard-sent",
        ShardEvent::Applied { result, .. } => match result {
            ApplyResult::Configured(_) => "configured",
            ApplyResult::Adopted(transition) => {
                split_or_merge(transition).map_or("adopted", |(keyword, _)| keyword)
            }
            ApplyResult::Installed(..) => "shard-installed",
            ApplyResult::Released { .. } => "shard-deleted",
            ApplyResult::OutgoingAborted { .. } => "move-cancelled",
            ApplyResult::ChecksumMismatch(_) => "checksum-mismatch",
            ApplyResult::TxnStep(step) => locks::trigger(step)?,
            _ => return None,
        },
        ShardEvent::RoleChanged { .. }
        | ShardEvent::Rejected { .. }
        | ShardEvent::AwaitingKey { .. }
        | ShardEvent::PlannerIdle(_)
        | ShardEvent::LeaderTransfer(_)
        | ShardEvent::ReplicaRemoved(_)
        | ShardEvent::FutureTimestampRejected(_)
        | ShardEvent::Forwarded { .. }
        | ShardEvent::WritePaused { .. } => return None,
    };
    Some((keyword, node))
}

/// The event's timeline marker.
#[must_use]
pub fn marker(event: &ShardEvent) -> TimelineMarker {
    match event {
        ShardEvent::Applied {
            result: ApplyResult::Configured(_) | ApplyResult::ChecksumMismatch(_),
            ..
        } => TimelineMarker::Plain,
        ShardEvent::Applied { result: ApplyResult::Rejected(..), .. } => {
            TimelineMarker::RejectedCommand
        }
        ShardEvent::MigrationStarted(_) | ShardEvent::LeaderTransfer(_) => TimelineMarker::Plain,
        _ => TimelineMarker::Hidden,
    }
}
