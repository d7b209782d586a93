//! The controller's state machine: the history of configurations, and the commands that extend it.
//!
//! Every node must learn the same sequence of shard assignments, although the commands that ask for
//! them may be delayed or duplicated. The controller is therefore a Raft group. Each command in its
//! log either yields the next configuration or is rejected.
//!
//! A group joins in two steps, because shards would otherwise be unavailable while it starts. For
//! example, if g1 owns all ten shards, `Join` adds g2 in epoch 2 but gives it nothing. Once g2 has
//! elected a leader, it sends `Ready`, and epoch 3 assigns it five shards. Shards destined for
//! groups that are still joining stay with their present owners, so concurrent joins move no shard
//! twice.
//!
//! A leaving group gives its shards to ready groups, since joining ones may never become ready.
//! Some shards then move again. A group that never becomes ready leaves the assignment uneven until
//! it is removed.
//!
//! Duplicates are recognized by their IDs. The IDs of an *operator's* commands also follow the
//! order of issue, so a `Pause` that arrives after a later `Resume` is rejected. *Automatic*
//! commands come from a balancer, which wraps them in `IfEpoch` so that an outdated plan has no
//! effect.
//!
//! The [crate documentation](crate) defines the other terms.

mod command;
mod groups;
mod processed;
mod regions;
#[cfg(test)]
mod tests;

use self::processed::ProcessedCommands;
use super::configuration::{ConfigChange, Configuration, ReplicaGroup, ShardId};
use super::history::ConfigHistory;
use super::migration_control::last_move;
use super::topology::FailureDomains;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;

pub use command::{ControllerCommand, ControllerError, GroupSelector, IssuedCommand};

/// Includes groups that have left.
pub const MAX_GROUPS: usize = 200;

/// The constraints on the nodes of a new group.
#[derive(Clone, Copy)]
struct ReplicaPlacement<'a> {
    replicas: u32,
    candidates: &'a [NodeId],
    failure_domains: &'a FailureDomains,
}

/// The object that a command acts on. Of two commands on one subject, the later issued wins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum CommandSubject {
    Group(GroupId),
    Shard(ShardId),
    /// One shard's paused state, or the global rate limit if `None`.
    MigrationControl(Option<ShardId>),
    Key(Rc<str>),
    Machine(NodeId),
    /// The group that this node is yet to found, and which therefore has no ID.
    UnfoundedGroup(NodeId),
}

/// The replicated state of the controller group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Controller {
    history: ConfigHistory,
    processed: ProcessedCommands,
    /// Highest operator command ID per subject.
    latest_by_subject: BTreeMap<CommandSubject, u64>,
    /// Every group that ever joined, with its capacity once ready.
    groups: BTreeMap<GroupId, ReplicaGroup>,
}

impl Configuration {
    /// The next epoch, in which nothing has changed yet.
    fn successor(&self, reason: ConfigChange) -> Self {
        Self { epoch: self.epoch + 1, reason, ..self.clone() }
    }

    fn with_owner(self, shard: ShardId, owner: Option<GroupId>) -> Self {
        let mut owners = self.owners.to_vec();
        owners[shard.index()] = owner;
        Self { owners: owners.into(), ..self }
    }

    /// Lists the group with capacity 0, so that it gets no shards until it is ready.
    fn add_joining_group(&self, group: ReplicaGroup, failure_domains: &FailureDomains) -> Self {
        let mut next = self.successor(ConfigChange::Join(group.id));
        let mut groups = self.groups.to_vec();
        groups.push(ReplicaGroup { capacity: 0, ..group });
        next.groups = groups.into();
        next.topology.failure_domains = failure_domains.clone();
        next
    }

    /// Moves a shard for an operator. `Controller::execute` has waited until `to` is not joining.
    fn move_shard(&self, shard: ShardId, to: GroupId) -> Result<Self, ControllerError> {
        if self.group(to).is_none() {
            return Err(ControllerError::UnknownGroup);
        }
        if self.owner(shard).is_none_or(|owner| owner == to) {
            return Err(ControllerError::InvalidShard);
        }
        Ok(self.successor(ConfigChange::Move(shard, to)).with_owner(shard, Some(to)))
    }

    fn add_shard(&self, shard: ShardId) -> Result<Self, ControllerError> {
        let owner = self.place_new_shard(shard)?;
        let owners = self.owners.iter().copied().chain([Some(owner)]).collect();
        Ok(Self { owners, ..self.successor(ConfigChange::AddShard(shard, owner)) })
    }

    fn mark_for_drain(&self, node: NodeId, drained: bool) -> Result<Self, ControllerError> {
        if self.topology.is_marked_for_drain(node) == drained {
            return Err(ControllerError::Unchanged);
        }
        let others = self.topology.marked_for_drain.iter().copied().filter(|other| *other != node);
        let mut next = self.successor(ConfigChange::Drain { node, drained });
        next.topology.marked_for_drain = others.chain(drained.then_some(node)).collect();
        Ok(next)
    }
}

impl Controller {
    /// Publishes epoch 1.
    pub fn bootstrap(
        &mut self,
        initial_config: &Rc<Configuration>,
    ) -> Result<Rc<Configuration>, ControllerError> {
        if self.latest_config().is_some() {
            return Err(ControllerError::Duplicate);
        }
        for group in initial_config.groups.iter() {
            self.groups.insert(group.id, group.clone());
        }
        self.history.push(initial_config.clone());
        Ok(initial_config.clone())
    }

    #[must_use]
    pub fn latest_config(&self) -> Option<&Rc<Configuration>> {
        self.history.latest()
    }

    #[must_use]
    pub fn history(&self) -> &ConfigHistory {
        &self.history
    }

    /// Discards the configurations before `base_epoch`.
    pub(crate) fn compact(&mut self, base_epoch: u32) {
        if self.history.is_full() {
            // A balancer repeats a refused command under the same ID, and it may now succeed.
            self.processed.forget_hashed_ids();
        }
        self.history.compact(base_epoch);
        // Only keys are unlimited in number. An expired command supersedes only expired ones.
        self.latest_by_subject.retain(|subject, id| {
            !(matches!(subject, CommandSubject::Key(_)) && self.processed.has_expired(*id))
        });
    }

    /// The configurations after `epoch`, except for those that compaction has discarded.
    #[must_use]
    pub fn configs_after(&self, epoch: u32) -> &[Rc<Configuration>] {
        self.history.after(epoch)
    }

    /// Whether an operator's command with this ID is too old to be executed.
    #[must_use]
    pub fn has_expired(&self, id: u64) -> bool {
        self.processed.has_expired(id)
    }

    /// Whether the command is among the recent ones that were executed or rejected.
    #[must_use]
    pub fn has_processed(&self, id: u64) -> bool {
        self.processed.contains(id)
    }

    /// The subject of an operator command. Operator command IDs increase in order of issue, so
    /// comparing them tells which of two commands on a subject is the later.
    fn subject(&self, command: &ControllerCommand) -> Option<CommandSubject> {
        match command {
            ControllerCommand::Join { selector, .. } | ControllerCommand::Leave(selector) => {
                Some(match *selector {
                    GroupSelector::Group(id) => CommandSubject::Group(id),
                    GroupSelector::FoundedBy(node) => self
                        .resolve_group(*selector)
                        .map_or(CommandSubject::UnfoundedGroup(node), CommandSubject::Group),
                })
            }
            ControllerCommand::Move(shard, _) | ControllerCommand::Cancel(shard) => {
                Some(CommandSubject::Shard(*shard))
            }
            ControllerCommand::Pause(shard) | ControllerCommand::Resume(shard) => {
                Some(CommandSubject::MigrationControl(Some(*shard)))
            }
            ControllerCommand::Throttle(_) => Some(CommandSubject::MigrationControl(None)),
            ControllerCommand::Drain { node: machine, .. } => {
                Some(CommandSubject::Machine(*machine))
            }
            ControllerCommand::Split { key, .. } | ControllerCommand::Merge(key) => {
                Some(CommandSubject::Key(key.clone()))
            }
            ControllerCommand::Ready(..)
            | ControllerCommand::AddShard(_)
            | ControllerCommand::NewDisk { .. }
            | ControllerCommand::BalanceLoad(..)
            | ControllerCommand::BalanceSize { .. }
            | ControllerCommand::Colocate(..)
            | ControllerCommand::MoveReplica(..)
            | ControllerCommand::MoveKey(..)
            | ControllerCommand::ForKey(..)
            | ControllerCommand::IfEpoch(..) => None,
        }
    }

    /// Executes a command at most once; `command_id` is its unique ID.
    #[cold]
    pub fn execute(
        &mut self,
        command_id: u64,
        command: &ControllerCommand,
    ) -> Result<Rc<Configuration>, ControllerError> {
        let latest_config = self.latest_config().cloned().ok_or(ControllerError::UnknownGroup)?;
        if self.has_processed(command_id) {
            return Err(ControllerError::Duplicate);
        }
        let is_from_operator = command.is_from_operator();
        if is_from_operator && self.has_expired(command_id) {
            self.processed.insert(command_id, is_from_operator);
            return Err(ControllerError::Expired);
        }
        // IDs of automatic commands are hashes and carry no order.
        let is_automatic = matches!(command, ControllerCommand::IfEpoch(..));
        let command = match command {
            ControllerCommand::IfEpoch(epoch, command) if *epoch == latest_config.epoch => command,
            ControllerCommand::IfEpoch(..) => {
                self.processed.insert(command_id, is_from_operator);
                return Err(ControllerError::StaleEpoch);
            }
            command => command,
        };
        // Rewrite `MoveKey` and `ForKey` as commands on the shard that now contains the key.
        let command = &latest_config.resolve_key(command);
        // A waiting command is not marked as processed, so that it is proposed again.
        if self.must_wait_for_joining_group(&latest_config, command) {
            return Err(ControllerError::GroupNotReady);
        }
        self.processed.insert(command_id, is_from_operator);
        if !is_automatic && let Some(subject) = self.subject(command) {
            // A later command on this subject may have overtaken this one in the network.
            if *self.latest_by_subject.entry(subject.clone()).or_default() > command_id {
                return Err(ControllerError::Superseded);
            }
            self.latest_by_subject.insert(subject, command_id);
        }
        if self.history.is_full() && !self.is_essential(command) {
            return Err(ControllerError::HistoryFull);
        }
        let next = Rc::new(self.next_config(&latest_config, command)?);
        // A group that a node has just founded had no ID under which to record the command above.
        if !is_automatic && let ConfigChange::Join(id) = next.reason {
            self.latest_by_subject.insert(CommandSubject::Group(id), command_id);
        }
        self.history.push(next.clone());
        Ok(next)
    }

    /// Whether the command is accepted even when the history is full, because it helps a stuck
    /// group to catch up or because a server waits for it. Repeating such a command adds nothing.
    fn is_essential(&self, command: &ControllerCommand) -> bool {
        match command {
            ControllerCommand::Resume(shard) => self.history.migration_control().is_paused(*shard),
            ControllerCommand::Throttle(new_limit) => {
                let old_limit = self.history.migration_control().rate_limit;
                new_limit.unwrap_or(u64::MAX) > old_limit.unwrap_or(u64::MAX)
            }
            ControllerCommand::Cancel(_)
            | ControllerCommand::Ready(..)
            | ControllerCommand::NewDisk { .. }
            | ControllerCommand::AddShard(_) => true,
            _ => false,
        }
    }

    /// The configuration that results from applying `command` to `latest`.
    fn next_config(
        &mut self,
        latest: &Configuration,
        command: &ControllerCommand,
    ) -> Result<Configuration, ControllerError> {
        match command {
            ControllerCommand::Join { selector, capacity, replicas, machines, zones } => {
                let placement = ReplicaPlacement {
                    replicas: *replicas,
                    candidates: machines,
                    failure_domains: zones,
                };
                let group = self.register_group(latest, *selector, *capacity, placement)?;
                Ok(latest.add_joining_group(group, zones))
            }
            ControllerCommand::Ready(id, adopted_epoch) => {
                self.activate_group(latest, *id, *adopted_epoch)
            }
            ControllerCommand::Leave(selector) => self.remove_group(latest, *selector),
            ControllerCommand::Move(shard, to) => latest.move_shard(*shard, *to),
            ControllerCommand::AddShard(shard) => latest.add_shard(*shard),
            ControllerCommand::Cancel(shard) => self.cancel_migration(latest, *shard),
            ControllerCommand::Pause(shard) | ControllerCommand::Resume(shard)
                if latest.owner(*shard).is_none() =>
            {
                Err(ControllerError::InvalidShard)
            }
            // A restarted node announces its disk again, perhaps after the ID has been forgotten.
            ControllerCommand::NewDisk { node, disk_id }
                if self.history.disk_epoch(*node, *disk_id).is_some() =>
            {
                Err(ControllerError::Duplicate)
            }
            // The next four change no assignment. They are published only so that every node learns
            // of them, even one that is down now.
            ControllerCommand::Pause(shard) => Ok(latest.successor(ConfigChange::Pause(*shard))),
            ControllerCommand::Resume(shard) => Ok(latest.successor(ConfigChange::Resume(*shard))),
            ControllerCommand::Throttle(limit) => {
                Ok(latest.successor(ConfigChange::Throttle(*limit)))
            }
            ControllerCommand::NewDisk { node, disk_id } => {
                Ok(latest.successor(ConfigChange::NewDisk { node: *node, disk_id: *disk_id }))
            }
            ControllerCommand::Drain { node, drained } => latest.mark_for_drain(*node, *drained),
            ControllerCommand::MoveReplica(id, nodes, cause) => {
                let groups = self.move_replica(latest, *id, *nodes)?;
                let reason = ConfigChange::MoveReplica(*id, *nodes, *cause);
                Ok(Configuration { groups, ..latest.successor(reason) })
            }
            ControllerCommand::Split { key, cause } => latest.split(key, *cause),
            ControllerCommand::Merge(key) => latest.merge(key),
            &ControllerCommand::BalanceLoad(shard, to, stats) => {
                latest.reassign(shard, to, ConfigChange::BalanceLoad(shard, to, stats))
            }
            &ControllerCommand::BalanceSize { shard, to, group_bytes } => {
                latest.reassign(shard, to, ConfigChange::BalanceSize { shard, to, group_bytes })
            }
            &ControllerCommand::Colocate(shard, to) => {
                latest.reassign(shard, to, ConfigChange::Colocate(shard, to))
            }
            // `execute` has unwrapped these, so only a wrongly nested command gets here.
            ControllerCommand::MoveKey(..)
            | ControllerCommand::ForKey(..)
            | ControllerCommand::IfEpoch(..) => Err(ControllerError::InvalidShard),
        }
    }

    /// Assigns the shard to its previous owner again. The controller does not know how far the
    /// migration has come, so the two groups decide whether to abort it or to move the shard back.
    fn cancel_migration(
        &self,
        latest: &Configuration,
        shard: ShardId,
    ) -> Result<Configuration, ControllerError> {
        let source = self.migration_source(shard).ok_or(ControllerError::NoMigration)?;
        if latest.group(source).is_none_or(ReplicaGroup::is_joining) {
            return Err(ControllerError::UnknownGroup);
        }
        Ok(latest.successor(ConfigChange::Cancel(shard, source)).with_owner(shard, Some(source)))
    }

    /// Whether an operator has ever told the group to join or leave. A balancer should not add such
    /// a group again, since that would undo the operator's decision.
    #[must_use]
    pub fn is_operator_managed(&self, id: GroupId) -> bool {
        self.latest_by_subject.contains_key(&CommandSubject::Group(id))
    }

    /// Includes groups that have left.
    #[must_use]
    pub fn group(&self, id: GroupId) -> Option<&ReplicaGroup> {
        self.groups.get(&id)
    }

    /// For every group that ever joined, its replicas' nodes and the node whose join created it.
    pub fn machines(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.groups
            .values()
            .flat_map(|group| group.machines.iter().copied().chain(group.founding_node))
    }

    /// The group to which cancelling the shard's latest migration would return it. Returns `None`
    /// if that migration was itself a cancellation, or if a split or merge has since changed the
    /// shard's keys, or if it ended so long ago that compaction has discarded it.
    fn migration_source(&self, shard: ShardId) -> Option<GroupId> {
        let is_merged_away = self.latest_config()?.owner(shard).is_none();
        let move_config = last_move(self.history.retained(), shard)?;
        let is_cancellation = matches!(move_config.reason, ConfigChange::Cancel(..));
        if is_merged_away || is_cancellation || self.split_or_merged_since(shard, move_config.epoch)
        {
            return None;
        }
        self.history.get(move_config.epoch - 1)?.owner(shard)
    }
}
