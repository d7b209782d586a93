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

mod regions;
#[cfg(test)]
mod tests;

use super::cause::{LoadStats, MoveCause, SplitCause};
use super::configuration::{ConfigChange, Configuration, ReplicaGroup, ShardId};
use super::migration_control::last_move;
use super::topology::FailureDomains;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;
use shardlab_base::hash::tagged;
use shardlab_raft::host::GroupId;

/// Includes groups that have left.
pub const MAX_GROUPS: usize = 200;
/// Bounds the controller's memory, since the history is never truncated.
const MAX_CONFIGURATIONS: usize = 10_000;

/// The way in which a command names a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GroupSelector {
    Group(GroupId),
    /// The group that was created because this node joined the cluster.
    FoundedBy(NodeId),
}

tagged!(GroupSelector { 0 Group(payload), 1 FoundedBy(payload) });

/// A request for a new configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControllerCommand {
    /// Adds a group, spread across failure domains on the nodes with the fewest replicas.
    Join {
        selector: GroupSelector,
        /// Relative weight in percent.
        capacity: u32,
        replicas: u32,
        /// Candidate nodes.
        machines: Rc<[NodeId]>,
        /// The failure domains of those nodes.
        zones: FailureDomains,
    },
    /// Reports that a joining group has a leader and has adopted this epoch. The epoch keeps a
    /// delayed report from activating the group after it has left and joined again.
    Ready(GroupId, u32),
    Leave(GroupSelector),
    Move(ShardId, GroupId),
    /// Records that a node restarted with an empty disk.
    NewDisk {
        node: NodeId,
        disk_id: u64,
    },
    /// Cancels the shard's migration. `Pause` and `Resume` also act on the migration.
    Cancel(ShardId),
    Pause(ShardId),
    Resume(ShardId),
    /// Sets or removes the migration rate limit, in bytes per second.
    Throttle(Option<u64>),
    Split {
        key: Rc<str>,
        cause: SplitCause,
    },
    /// Merges the key's region into its left neighbour.
    Merge(Rc<str>),
    /// Moves a shard to even out load. The statistics record the imbalance that prompted the move.
    BalanceLoad(ShardId, GroupId, LoadStats),
    BalanceSize {
        shard: ShardId,
        to: GroupId,
        /// Sizes of the source and the target group.
        group_bytes: [u64; 2],
    },
    /// Moves a region to its neighbour's group in preparation for a merge.
    Colocate(ShardId, GroupId),
    /// Moves one of the group's replicas from the first node to the second.
    MoveReplica(GroupId, [NodeId; 2], MoveCause),
    /// Marks or unmarks a node as one from which all leaders and replicas are to be moved away.
    Drain {
        node: NodeId,
        drained: bool,
    },
    /// Moves the region that contains the key at apply time.
    MoveKey(Rc<str>, GroupId),
    /// Runs the inner command only if the epoch is still current.
    IfEpoch(u32, Rc<Self>),
    /// Runs the inner `Cancel`, `Pause` or `Resume` on the region that contains the key at apply
    /// time. The inner command's shard ID is a placeholder.
    ForKey(Rc<str>, Rc<Self>),
    /// Creates an empty shard, which must have the next ID, in the ready group with the fewest
    /// shards. Only for services that address shards by ID, since no keys are rehashed.
    AddShard(ShardId),
}

tagged!(ControllerCommand {
    0 Join { selector, capacity, replicas, machines, zones },
    1 Leave(payload),
    2 Move(a, b),
    3 Ready(a, b),
    4 NewDisk { node, disk_id },
    5 Cancel(payload),
    6 Pause(payload),
    7 Resume(payload),
    8 Throttle(payload),
    9 Split { key, cause },
    10 Merge(payload),
    11 BalanceLoad(a, b, c),
    12 Colocate(a, b),
    13 MoveKey(a, b),
    14 IfEpoch(a, b),
    15 ForKey(a, b),
    16 BalanceSize { shard, to, group_bytes },
    17 MoveReplica(a, b, c),
    18 Drain { node, drained },
    19 AddShard(payload),
});

/// A command with the unique ID by which the controller recognizes its duplicates.
#[derive(Clone, Debug)]
pub struct IssuedCommand {
    pub id: u64,
    pub command: Rc<ControllerCommand>,
}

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
}

/// The reason why a command produced no configuration. See [`ControllerError::message`] for the
/// meaning of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum ControllerError {
    Duplicate = 0,
    AlreadyMember = 1,
    UnknownGroup = 2,
    LastGroup = 3,
    /// The shard does not exist or is already on the target.
    InvalidShard = 4,
    LimitReached = 5,
    Superseded = 6,
    /// The command stays pending until the joining group has a leader.
    GroupNotReady = 7,
    InvalidBoundary = 8,
    NotColocated = 9,
    HashSharded = 10,
    StaleEpoch = 11,
    /// The shard has not moved since its creation or last split, merge or cancellation.
    NoMigration = 12,
    Unchanged = 13,
}

impl ControllerError {
    #[must_use]
    pub fn message(self) -> &'static str {
        match self {
            Self::Duplicate => "the command was already executed",
            Self::AlreadyMember => "the group is already a member",
            Self::UnknownGroup => "the group is not a member",
            Self::LastGroup => "the last group cannot leave",
            Self::InvalidShard => "the shard does not exist or is already on that group",
            Self::LimitReached => "there are too many groups or configurations",
            Self::GroupNotReady => "the group has no leader yet",
            Self::InvalidBoundary => "no region can be split or merged at that key",
            Self::NotColocated => "the regions belong to different groups; move one of them first",
            Self::HashSharded => "splits and merges require range sharding",
            Self::StaleEpoch => "the command is based on an outdated configuration",
            Self::NoMigration => "the shard has no migration to cancel",
            Self::Unchanged => "the setting is already in effect",
            Self::Superseded => "a later conflicting command was already executed",
        }
    }
}

/// The replicated state of the controller group.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Controller {
    /// The configuration of epoch `n` is at index `n - 1`.
    configurations: Vec<Rc<Configuration>>,
    /// IDs of executed or rejected commands.
    processed_command_ids: Vec<u64>,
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
        if !self.configurations.is_empty() {
            return Err(ControllerError::Duplicate);
        }
        for group in initial_config.groups.iter() {
            self.groups.insert(group.id, group.clone());
        }
        self.configurations.push(initial_config.clone());
        Ok(initial_config.clone())
    }

    #[must_use]
    pub fn latest_config(&self) -> Option<&Rc<Configuration>> {
        self.configurations.last()
    }

    #[must_use]
    pub fn configs_after(&self, epoch: u32) -> &[Rc<Configuration>] {
        self.configurations.get(epoch as usize..).unwrap_or_default()
    }

    #[must_use]
    pub fn has_processed(&self, id: u64) -> bool {
        self.processed_command_ids.contains(&id)
    }

    /// The subject of an operator command. Operator command IDs increase in order of issue, so
    /// comparing them tells which of two commands on a subject is the later.
    fn subject(&self, command: &ControllerCommand) -> Option<CommandSubject> {
        match command {
            ControllerCommand::Join { selector, .. } | ControllerCommand::Leave(selector) => {
                self.resolve_group(*selector).map(CommandSubject::Group)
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
        // IDs of automatic commands are hashes and carry no order.
        let is_automatic = matches!(command, ControllerCommand::IfEpoch(..));
        let command = match command {
            ControllerCommand::IfEpoch(epoch, command) if *epoch == latest_config.epoch => command,
            ControllerCommand::IfEpoch(..) => {
                self.processed_command_ids.push(command_id);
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
        self.processed_command_ids.push(command_id);
        if self.configurations.len() >= MAX_CONFIGURATIONS {
            return Err(ControllerError::LimitReached);
        }
        if let Some(subject) = self.subject(command).filter(|_| !is_automatic) {
            // A later command on this subject may have overtaken this one in the network.
            if *self.latest_by_subject.entry(subject.clone()).or_default() > command_id {
                return Err(ControllerError::Superseded);
            }
            self.latest_by_subject.insert(subject, command_id);
        }
        let next = Rc::new(self.next_config(&latest_config, command)?);
        self.configurations.push(next.clone());
        Ok(next)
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
                let mut next = latest.successor(ConfigChange::Join(group.id));
                let mut groups = latest.groups.to_vec();
                groups.push(ReplicaGroup { capacity: 0, ..group });
                next.groups = groups.into();
                next.topology.failure_domains = zones.clone();
                Ok(next)
            }
            ControllerCommand::Ready(id, adopted_epoch) => {
                self.activate_group(latest, *id, *adopted_epoch)
            }
            ControllerCommand::Leave(selector) => self.remove_group(latest, *selector),
            ControllerCommand::Move(shard, to) => {
                latest.group(*to).ok_or(ControllerError::UnknownGroup)?;
                if latest.owner(*shard).is_none_or(|owner| owner == *to) {
                    return Err(ControllerError::InvalidShard);
                }
                Ok(latest.successor(ConfigChange::Move(*shard, *to)).with_owner(*shard, Some(*to)))
            }
            ControllerCommand::AddShard(shard) => {
                let owner = latest.place_new_shard(*shard)?;
                let owners = latest.owners.iter().copied().chain([Some(owner)]).collect();
                Ok(Configuration {
                    owners,
                    ..latest.successor(ConfigChange::AddShard(*shard, owner))
                })
            }
            ControllerCommand::Cancel(shard) => {
                let source = self.migration_source(*shard).ok_or(ControllerError::NoMigration)?;
                if latest.group(source).is_none_or(ReplicaGroup::is_joining) {
                    return Err(ControllerError::UnknownGroup);
                }
                let next = latest.successor(ConfigChange::Cancel(*shard, source));
                Ok(next.with_owner(*shard, Some(source)))
            }
            ControllerCommand::Pause(shard) | ControllerCommand::Resume(shard)
                if latest.owner(*shard).is_none() =>
            {
                Err(ControllerError::InvalidShard)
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
            ControllerCommand::Split { .. }
            | ControllerCommand::Merge(_)
            | ControllerCommand::BalanceLoad(..)
            | ControllerCommand::BalanceSize { .. }
            | ControllerCommand::Colocate(..)
            | ControllerCommand::MoveKey(..)
            | ControllerCommand::ForKey(..)
            | ControllerCommand::IfEpoch(..) => latest.apply_region_command(command),
        }
    }

    /// Gives a joining group its capacity, and with it its share of the shards.
    fn activate_group(
        &self,
        latest: &Configuration,
        id: GroupId,
        adopted_epoch: u32,
    ) -> Result<Configuration, ControllerError> {
        let mut later_configs = self.configs_after(adopted_epoch).iter();
        let has_rejoined = later_configs.any(|config| config.reason == ConfigChange::Join(id));
        if has_rejoined {
            return Err(ControllerError::StaleEpoch);
        }
        let mut groups = latest.groups.to_vec();
        let joining = groups.iter_mut().find(|group| group.id == id && group.is_joining());
        let joining = joining.ok_or(ControllerError::AlreadyMember)?;
        joining.capacity = self.groups.get(&id).map_or(0, |group| group.capacity);
        let owners = self.rebalance_ready(latest, &groups);
        Ok(Configuration {
            owners,
            groups: groups.into(),
            ..latest.successor(ConfigChange::Ready(id))
        })
    }

    fn remove_group(
        &self,
        latest: &Configuration,
        selector: GroupSelector,
    ) -> Result<Configuration, ControllerError> {
        let id = self.resolve_member(latest, selector).ok_or(ControllerError::UnknownGroup)?;
        let rest = latest.groups.iter().filter(|group| group.id != id);
        let groups: Vec<ReplicaGroup> = rest.cloned().collect();
        if groups.iter().all(ReplicaGroup::is_joining) {
            return Err(ControllerError::LastGroup);
        }
        let owners = latest.rebalanced_owners(&groups);
        Ok(Configuration {
            owners,
            groups: groups.into(),
            ..latest.successor(ConfigChange::Leave(id))
        })
    }

    /// Rebalances as if all groups were ready, but defers moves to those that are not.
    fn rebalance_ready(
        &self,
        latest_config: &Configuration,
        groups: &[ReplicaGroup],
    ) -> Rc<[Option<GroupId>]> {
        let with_full_capacity =
            |group: &ReplicaGroup| self.groups.get(&group.id).unwrap_or(group).clone();
        let all_ready: Vec<ReplicaGroup> = groups.iter().map(with_full_capacity).collect();
        let planned_owners = latest_config.rebalanced_owners(&all_ready);
        let is_joining = |id| groups.iter().any(|group| Some(group.id) == id && group.is_joining());
        let owners = planned_owners.iter().zip(&*latest_config.owners);
        owners
            .map(|(planned, current)| if is_joining(*planned) { *current } else { *planned })
            .collect()
    }

    /// The groups after one replica of group `id` has moved.
    fn move_replica(
        &mut self,
        latest_config: &Configuration,
        id: GroupId,
        [from, to]: [NodeId; 2],
    ) -> Result<Rc<[ReplicaGroup]>, ControllerError> {
        let mut groups = latest_config.groups.to_vec();
        let group =
            groups.iter_mut().find(|group| group.id == id).ok_or(ControllerError::UnknownGroup)?;
        if !group.machines.contains(&from) || group.machines.contains(&to) {
            return Err(ControllerError::StaleEpoch);
        }
        group.machines =
            group.machines.iter().map(|node| if *node == from { to } else { *node }).collect();
        if let Some(registered) = self.groups.get_mut(&id) {
            registered.machines = group.machines.clone();
        }
        Ok(groups.into())
    }

    /// Whether an operator's command has named the group. If it is no member, only an operator
    /// should bring it back.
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
    /// shard's keys.
    fn migration_source(&self, shard: ShardId) -> Option<GroupId> {
        // Merged-away regions have no owner.
        self.latest_config()?.owner(shard)?;
        let move_config = last_move(&self.configurations, shard)?;
        if self.split_or_merged_since(shard, move_config.epoch) {
            return None;
        }
        // Epoch `n` is at index `n - 1`, so this is the configuration before the move.
        let before = self.configurations.get(move_config.epoch as usize - 2)?;
        let is_cancellation = matches!(move_config.reason, ConfigChange::Cancel(..));
        before.owner(shard).filter(|_| !is_cancellation)
    }

    /// Whether the command would send shards to a group that has no leader yet. It then stays
    /// pending, and is proposed again.
    fn must_wait_for_joining_group(
        &self,
        latest_config: &Configuration,
        command: &ControllerCommand,
    ) -> bool {
        match command {
            ControllerCommand::Move(_, to) | ControllerCommand::MoveKey(_, to) => {
                latest_config.group(*to).is_some_and(ReplicaGroup::is_joining)
            }
            ControllerCommand::Leave(selector) => {
                let Some(leaving) = self.resolve_member(latest_config, *selector) else {
                    return false;
                };
                // The last group must not wait for anyone, since its command is to be rejected.
                let is_last_group = latest_config.groups.len() == 1;
                let mut others = latest_config.groups.iter().filter(|group| group.id != leaving);
                !is_last_group && others.all(ReplicaGroup::is_joining)
            }
            ControllerCommand::Join { .. }
            | ControllerCommand::Ready(..)
            | ControllerCommand::AddShard(_)
            | ControllerCommand::NewDisk { .. }
            | ControllerCommand::Cancel(_)
            | ControllerCommand::Pause(_)
            | ControllerCommand::Resume(_)
            | ControllerCommand::Throttle(_)
            | ControllerCommand::Split { .. }
            | ControllerCommand::Merge(_)
            | ControllerCommand::BalanceLoad(..)
            | ControllerCommand::BalanceSize { .. }
            | ControllerCommand::Colocate(..)
            | ControllerCommand::MoveReplica(..)
            | ControllerCommand::Drain { .. }
            | ControllerCommand::ForKey(..)
            | ControllerCommand::IfEpoch(..) => false,
        }
    }

    /// The selected group, unless it has left or never joined.
    fn resolve_member(&self, config: &Configuration, selector: GroupSelector) -> Option<GroupId> {
        self.resolve_group(selector).filter(|id| config.group(*id).is_some())
    }

    fn resolve_group(&self, selector: GroupSelector) -> Option<GroupId> {
        match selector {
            GroupSelector::Group(id) => Some(id),
            GroupSelector::FoundedBy(founding_node) => self
                .groups
                .values()
                .find(|group| group.founding_node == Some(founding_node))
                .map(|group| group.id),
        }
    }

    /// Records a joining group and chooses its nodes. A returning group keeps its previous ones.
    fn register_group(
        &mut self,
        latest_config: &Configuration,
        selector: GroupSelector,
        capacity: u32,
        placement: ReplicaPlacement<'_>,
    ) -> Result<ReplicaGroup, ControllerError> {
        let registered = self.resolve_group(selector).and_then(|id| self.groups.get(&id)).cloned();
        if let Some(registered) = registered {
            return match latest_config.group(registered.id) {
                Some(_) => Err(ControllerError::AlreadyMember),
                None => {
                    let group = ReplicaGroup { capacity, ..registered };
                    self.groups.insert(group.id, group.clone());
                    Ok(group)
                }
            };
        }
        let ReplicaPlacement { replicas, candidates, failure_domains } = placement;
        if self.groups.len() >= MAX_GROUPS || candidates.is_empty() {
            return Err(ControllerError::LimitReached);
        }
        let (id, founding_node) = match selector {
            GroupSelector::Group(id) => (id, None),
            GroupSelector::FoundedBy(founding_node) => {
                let highest = self.groups.keys().map(|id| id.0).max().unwrap_or(0);
                (GroupId(highest + 1), Some(founding_node))
            }
        };
        let replica_count = |machine| {
            self.groups.values().filter(|group| group.machines.contains(&machine)).count()
        };
        let count = replicas.max(1) as usize;
        let undrained: Vec<NodeId> = candidates
            .iter()
            .copied()
            .filter(|node| !latest_config.topology.is_marked_for_drain(*node))
            .collect();
        // Drained nodes are used only if there are too few others.
        let candidates = if undrained.len() < count { candidates } else { &undrained };
        let machines =
            failure_domains.place_replicas(count, candidates, founding_node, &replica_count).into();
        let group = ReplicaGroup { id, capacity, machines, founding_node };
        self.groups.insert(id, group.clone());
        Ok(group)
    }
}
