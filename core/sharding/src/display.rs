//! Formats the messages, timers and trace events of this crate for the timeline. Each lab's own
//! `display` module delegates to these functions.
//!
//! Milestones go to the timeline's `Protocol` lane. Routine events go to its `Network` lane, even
//! if they involve no message. Shards are written `s1` and groups `g1`. The [crate
//! documentation](crate) defines the terms.

use crate::app::ApplyResult;
use crate::cause::{LoadStats, MoveCause, SplitCause};
use crate::configuration::{CONTROLLER, ConfigChange, Configuration, ShardId};
use crate::controller::{ControllerCommand, ControllerError, GroupSelector};
use crate::message::{ShardingEvent, ShardingMessage, ShardingTimer};
use crate::service::Service;
use crate::store::ConfigTransition;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::description::{EventDescription, TimelineLane, TimelineMarker};
use shardlab_base::number::Number;
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::Role;
use shardlab_raft::host::{EnvelopeSummary, GroupId};
use shardlab_runtime::lab::Trigger;

/// The words for a service's own types.
pub trait DescribeService: Service {
    /// For example, `12 rows`.
    fn describe_batch(batch: &Self::Batch) -> String;

    /// Completes the phrase `copied up to`.
    fn describe_cursor(cursor: &Self::Cursor) -> String;

    /// Describes an applied command for the timeline.
    fn describe_output(group: GroupId, output: &Self::Output) -> EventDescription;
}

#[must_use]
pub fn message<S: DescribeService>(message: &ShardingMessage<S>, nodes: &NodeTable) -> String {
    let kind = message.kind();
    match message {
        ShardingMessage::Raft(envelope) => {
            // An envelope batches the Raft messages of several groups. Format it like its summary,
            // the compact form that the trace stores.
            self::message::<S>(
                &ShardingMessage::RaftSummary(EnvelopeSummary::of(
                    envelope, /* unused digest */ 0,
                )),
                nodes,
            )
        }
        ShardingMessage::RaftSummary(summary) => {
            let mut groups: Vec<String> = Vec::new();
            for id in summary.groups() {
                let name = group_name(*id);
                if !groups.contains(&name) {
                    groups.push(name);
                }
            }
            if groups.is_empty() {
                // An envelope without group messages is a liveness heartbeat between servers.
                String::from("heartbeat")
            } else {
                format!("{kind}: {}", groups.join(" "))
            }
        }
        ShardingMessage::Redirect { group: id, leader } => match leader {
            Some(leader) => format!("{} leads {}", nodes.name(*leader), group_name(*id)),
            None => format!("not the leader of {}", group_name(*id)),
        },
        ShardingMessage::GetConfigurations { after, .. } => {
            format!("get configurations after {after}")
        }
        ShardingMessage::Watch { after, .. } => format!("watch for configurations after {after}"),
        ShardingMessage::WatchAccepted { .. } => String::from("watch accepted"),
        ShardingMessage::GetProgress => String::from("get the progress of the groups"),
        ShardingMessage::Progress(_) => {
            String::from("the last configuration that each group finished")
        }
        ShardingMessage::CompactedHistory(history) => {
            format!("new configurations, and a summary up to {}", history.summary.base_epoch())
        }
        ShardingMessage::WakeWatcher => String::from("the configuration may have changed"),
        ShardingMessage::Controller { command, .. } => controller_command(command),
        ShardingMessage::Configurations(items) => match items.last() {
            Some(last) => format_configuration(last, nodes),
            None => String::from("no newer configuration"),
        },
        ShardingMessage::Chunk(chunk) if chunk.is_probe() => {
            format!("get the copy progress of s{}", chunk.shard.0)
        }
        ShardingMessage::Chunk(chunk) => {
            format!(
                "s{} for {}: {}, {} B",
                chunk.shard.0,
                group_name(chunk.to),
                S::describe_batch(&chunk.batch),
                chunk.bytes()
            )
        }
        ShardingMessage::ChunkAck { shard, cursor, .. } => {
            format!("s{} copied up to {}", shard.0, S::describe_cursor(cursor))
        }
        ShardingMessage::AbortMigration { shard, epoch, .. } => {
            format!("abort the migration of s{} (configuration {epoch})", shard.0)
        }
        ShardingMessage::MigrationAborted { shard, epoch, .. } => {
            format!("migration of s{} aborted (configuration {epoch})", shard.0)
        }
        ShardingMessage::TransferLeader(id, _) => {
            format!("transfer leadership of {}", group_name(*id))
        }
        ShardingMessage::CheckMembership(id) => format!("check membership in {}", group_name(*id)),
        ShardingMessage::RemoveReplica(id, _) => {
            format!("remove the replica of {}", group_name(*id))
        }
        ShardingMessage::MigrationComplete { shard, epoch, .. } => {
            format!("migration of s{} complete (configuration {epoch})", shard.0)
        }
    }
}

#[must_use]
pub fn timer(timer: ShardingTimer) -> &'static str {
    match timer {
        ShardingTimer::Raft(_) => "Raft timer",
        ShardingTimer::RunTask => "run the next queued task",
        ShardingTimer::Poll => "poll for configurations",
        ShardingTimer::Throttle => "resume throttled migrations",
    }
}

#[must_use]
pub fn event<S: DescribeService>(event: &ShardingEvent<S>, nodes: &NodeTable) -> EventDescription {
    let (lane, kind, text) = match event {
        ShardingEvent::RoleChanged { group: id, role, term } => {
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
        ShardingEvent::MigrationStarted(chunk) => (
            TimelineLane::Protocol,
            "shard-sent",
            format!(
                "{} sends s{} to {}",
                group_name(chunk.from),
                chunk.shard.0,
                group_name(chunk.to)
            ),
        ),
        ShardingEvent::ReplicaRemoved(id) => (
            TimelineLane::Protocol,
            "replica-removed",
            format!("deletes its replica of {}", group_name(*id)),
        ),
        ShardingEvent::Applied { group: id, result, .. } => {
            return describe_applied_entry(*id, result, nodes);
        }
    };
    EventDescription::new(lane, kind, text)
}

/// The name by which a scenario's `when` statement refers to this event, and the event's node.
#[must_use]
pub fn trigger<S: DescribeService>(event: &ShardingEvent<S>, node: NodeId) -> Option<Trigger> {
    let keyword = match event {
        ShardingEvent::RoleChanged { role: Role::Leader, .. } => "leader",
        ShardingEvent::MigrationStarted(_) => "shard-sent",
        ShardingEvent::Applied { result, .. } => match result {
            ApplyResult::Configured(_) => "configured",
            ApplyResult::Adopted(transition) => {
                split_or_merge(transition).map_or("adopted", |description| description.kind)
            }
            ApplyResult::Installed(..) => "shard-installed",
            ApplyResult::Released { .. } => "shard-deleted",
            ApplyResult::OutgoingAborted { .. } => "move-cancelled",
            ApplyResult::ChecksumMismatch(_) => "checksum-mismatch",
            ApplyResult::Service(output) => S::output_trigger(output)?,
            _ => return None,
        },
        ShardingEvent::RoleChanged { .. } | ShardingEvent::ReplicaRemoved(_) => return None,
    };
    Some(Trigger { keyword, node })
}

/// The event's timeline marker.
#[must_use]
pub fn marker<S: DescribeService>(event: &ShardingEvent<S>) -> TimelineMarker {
    match event {
        ShardingEvent::Applied {
            result: ApplyResult::Configured(_) | ApplyResult::ChecksumMismatch(_),
            ..
        } => TimelineMarker::Plain,
        ShardingEvent::Applied { result: ApplyResult::Rejected(..), .. } => {
            TimelineMarker::RejectedCommand
        }
        ShardingEvent::MigrationStarted(_) => TimelineMarker::Plain,
        _ => TimelineMarker::Hidden,
    }
}

fn describe_applied_entry<S: DescribeService>(
    id: GroupId,
    result: &ApplyResult<S>,
    nodes: &NodeTable,
) -> EventDescription {
    let (lane, kind, text) = match result {
        ApplyResult::Service(output) => return S::describe_output(id, output),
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
            let command = scenario_command(command, nodes);
            let description = EventDescription::new(TimelineLane::Protocol, "refused", text);
            return EventDescription { rejected_command: Some(command), ..description };
        }
        ApplyResult::Bootstrapped(_) => {
            (TimelineLane::Protocol, "bootstrapped", format!("{} is bootstrapped", group_name(id)))
        }
        ApplyResult::Adopted(transition) => match split_or_merge(transition) {
            Some(EventDescription { lane, kind, text, .. }) => {
                (lane, kind, format!("{}: {text}", group_name(id)))
            }
            None => (TimelineLane::Protocol, "adopted", format_adoption(id, transition)),
        },
        ApplyResult::Installed(installed) => {
            let text = format!("{} installs s{}", group_name(id), installed.chunk.shard.0);
            (TimelineLane::Protocol, "shard-installed", text)
        }
        ApplyResult::Copied(chunk) => {
            let text = format!(
                "{} copies s{}: {}",
                group_name(id),
                chunk.shard.0,
                S::describe_batch(&chunk.batch)
            );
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
    };
    EventDescription::new(lane, kind, text)
}

#[must_use]
pub fn group_name(id: GroupId) -> String {
    if id == CONTROLLER { String::from("the controller") } else { format!("g{}", id.0) }
}

/// Describes the change that produced `config`.
#[must_use]
pub fn config_change(config: &Configuration, nodes: &NodeTable) -> String {
    match config.reason {
        ConfigChange::Split { left: old, right: new, cause } => {
            let bounds = config.regions.as_ref().and_then(|table| table.bounds(new));
            let at_key = bounds.map_or_else(String::new, |range| format!(" at {}", range.start));
            format!("split s{}{at_key}, creating s{}{}", old.0, new.0, split_cause(cause))
        }
        ConfigChange::Merge { left, absorbed } => format!("merge s{} into s{}", absorbed.0, left.0),
        ConfigChange::BalanceLoad(shard, to, stats) => {
            format!("move s{} to {}: {}", shard.0, group_name(to), format_load(&stats))
        }
        ConfigChange::BalanceSize { shard, to, group_bytes: sizes } => {
            let [source_size, target_size] = sizes.map(|bytes| Number::bytes(bytes).format());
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
        ConfigChange::AddShard(shard, owner) => {
            format!("create s{} in {}", shard.0, group_name(owner))
        }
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

pub fn move_cause(cause: &MoveCause) -> String {
    match cause {
        MoveCause::Load(stats) => {
            format!("the busiest node has load {}, the mean is {}", stats.max, stats.mean)
        }
        MoveCause::NodeDown => String::from("the node is down"),
        MoveCause::NodeUnreachable => String::from("the group cannot reach the node"),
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

fn rate_limit(limit: Option<u64>) -> String {
    match limit {
        Some(limit) => {
            format!("throttle migrations to {}/s per node", Number::bytes(limit).format())
        }
        None => String::from("remove the migration rate limit"),
    }
}

/// The command as a scenario would spell it, from which the runtime finds its source line.
fn scenario_command(command: &ControllerCommand, nodes: &NodeTable) -> String {
    let selected = |selector: &GroupSelector| match *selector {
        GroupSelector::Group(id) => group_name(id),
        GroupSelector::FoundedBy(node) => nodes.name(node),
    };
    match command {
        ControllerCommand::Join { selector, .. } => format!("join {}", selected(selector)),
        ControllerCommand::Leave(selector) => format!("leave {}", selected(selector)),
        ControllerCommand::Drain { node, drained } => {
            format!("{} {}", if *drained { "drain" } else { "undrain" }, nodes.name(*node))
        }
        ControllerCommand::Cancel(shard) => format!("cancel-move s{}", shard.0),
        ControllerCommand::Pause(shard) => format!("pause-move s{}", shard.0),
        ControllerCommand::Resume(shard) => format!("resume-move s{}", shard.0),
        ControllerCommand::Throttle(None) => String::from("throttle-moves off"),
        ControllerCommand::Throttle(Some(rate)) => format!("throttle-moves {rate}B/s"),
        ControllerCommand::Split { key, .. } => format!("split {key}"),
        ControllerCommand::Merge(key) => format!("merge {key}"),
        ControllerCommand::MoveKey(key, to) => format!("move {key} to {}", group_name(*to)),
        ControllerCommand::IfEpoch(_, inner) => scenario_command(inner, nodes),
        ControllerCommand::ForKey(key, inner) => {
            // The key takes the place of the inner command's placeholder shard.
            let inner = scenario_command(inner, nodes);
            format!("{} {key}", inner.split(' ').next().unwrap_or_default())
        }
        _ => controller_command(command),
    }
}

pub fn controller_command(command: &ControllerCommand) -> String {
    match command {
        ControllerCommand::Join { selector: GroupSelector::Group(id), .. } => {
            format!("add {}", group_name(*id))
        }
        ControllerCommand::Join { .. } => String::from("add a group"),
        ControllerCommand::AddShard(shard) => format!("create s{}", shard.0),
        ControllerCommand::Ready(id, _) => format!("{} is ready", group_name(*id)),
        ControllerCommand::Leave(GroupSelector::Group(id)) => format!("remove {}", group_name(*id)),
        ControllerCommand::Leave(_) => String::from("remove a group"),
        ControllerCommand::Cancel(shard) => format!("cancel the migration of s{}", shard.0),
        ControllerCommand::Pause(shard) => format!("pause the migration of s{}", shard.0),
        ControllerCommand::Resume(shard) => format!("resume the migration of s{}", shard.0),
        ControllerCommand::Throttle(limit) => rate_limit(*limit),
        ControllerCommand::Drain { drained: true, .. } => String::from("drain a node"),
        ControllerCommand::Drain { drained: false, .. } => String::from("undrain a node"),
        ControllerCommand::NewDisk { .. } => String::from("register a replacement disk"),
        ControllerCommand::Split { key, .. } => format!("split a range at {key}"),
        ControllerCommand::IfEpoch(_, command) => controller_command(command),
        ControllerCommand::ForKey(key, command) => match &**command {
            ControllerCommand::Cancel(_) => {
                format!("cancel the migration of the range containing {key}")
            }
            ControllerCommand::Pause(_) => {
                format!("pause the migration of the range containing {key}")
            }
            ControllerCommand::Resume(_) => {
                format!("resume the migration of the range containing {key}")
            }
            other => controller_command(other),
        },
        ControllerCommand::MoveKey(key, to) => {
            format!("move the range containing {key} to {}", group_name(*to))
        }
        ControllerCommand::Merge(key) => {
            format!("merge the range containing {key} into its left neighbour")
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
            format_shard_list(transition.outgoing.iter().map(|moving| moving.shard))
        );
    }
    if !transition.awaited.is_empty() {
        text += &format!(
            ", awaits {}",
            format_shard_list(transition.awaited.iter().map(|moving| moving.shard))
        );
    }
    text
}

/// Describes the transition if it splits or merges one of the group's own regions.
fn split_or_merge(transition: &ConfigTransition) -> Option<EventDescription> {
    // `started` and `stopped` list the shards that this group starts and stops serving.
    let (kind, text) = match transition.configuration.reason {
        ConfigChange::Split { left, right, .. } if transition.started.contains(&right) => {
            ("region-split", format!("s{} splits into s{} and s{}", left.0, left.0, right.0))
        }
        ConfigChange::Merge { left, absorbed } if transition.stopped.contains(&absorbed) => {
            ("region-merged", format!("s{} and s{} merge into s{}", left.0, absorbed.0, left.0))
        }
        _ => return None,
    };
    Some(EventDescription::new(TimelineLane::Protocol, kind, text))
}

#[must_use]
pub fn format_load(stats: &LoadStats) -> String {
    format!("the busiest group has load {}, the mean is {}", stats.max, stats.mean)
}
