//! The shard controller's state machine: the history of *configurations* (versions of the
//! shard-to-group assignment) and the commands that extend it.
//!
//! Shards are assigned to replica (Raft) groups. A group joins in two steps. `Join` assigns it
//! nothing, so it can create replicas and elect a leader; `Ready` assigns its share. Otherwise
//! shards would be unavailable while the group starts. Shards destined for groups that are still
//! joining stay with their present owners, so concurrent joins move no shard twice.
//!
//! A leaving group gives its shards to ready groups, since joining ones may never become ready;
//! some shards then move again. A group that never becomes ready leaves the assignment uneven until
//! it is removed.
//!
//! A joining group has zero capacity until it is ready. Configurations are numbered by *epoch*,
//! starting at 1. A *region* is a shard that covers a key range.
//!
//! *Operator* commands come from the user; *automatic* ones come from the balancer, which wraps
//! them in `IfEpoch`. "Machine" and "node" are synonyms. `tagged!` implements `Hash` with fixed
//! variant tags.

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
const MAX_CONFIGURATIONS: usize = 10_000;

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

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Controller {
    configurations: Vec<Rc<Configuration>>,
    /// IDs of executed or rejected commands.
    processed_command_ids: Vec<u64>,
    /// Highest operator command ID per subject.
    latest_by_subject: BTreeMap<CommandSubject, u64>,
    /// Every group that ever joined, with its capacity once ready.
    groups: BTreeMap<GroupId, ReplicaGroup>,
}

impl Controller {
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
        let (mut regions, mut topology) =
            (latest_config.regions.clone(), latest_config.topology.clone());
        let (reason, groups, owners) = match command {
            ControllerCommand::Join { selector, capacity, replicas, machines, zones } => {
                let group = self.register_group(
                    &latest_config,
                    *selector,
                    *capacity,
                    (*replicas, machines, zones),
                )?;
                topology.failure_domains = zones.clone();
                let id = group.id;
                let mut groups = latest_config.groups.to_vec();
                groups.push(ReplicaGroup { capacity: 0, ..group });
                (ConfigChange::Join(id), groups.into(), latest_config.owners.clone())
            }
            ControllerCommand::Ready(id, adopted_epoch) => {
                let mut later_configs = self.configs_after(*adopted_epoch).iter();
                if later_configs.any(|config| config.reason == ConfigChange::Join(*id)) {
                    return Err(ControllerError::StaleEpoch);
                }
                let capacity = self.groups.get(id).map_or(0, |group| group.capacity);
                let mut groups = latest_config.groups.to_vec();
                let is_pending = |group: &&mut ReplicaGroup| group.id == *id && group.capacity == 0;
                groups
                    .iter_mut()
                    .find(is_pending)
                    .ok_or(ControllerError::AlreadyMember)?
                    .capacity = capacity;
                let owners = self.rebalance_ready(&latest_config, &groups);
                (ConfigChange::Ready(*id), groups.into(), owners)
            }
            ControllerCommand::Leave(selector) => {
                let id =
                    self.resolve_group(*selector).filter(|id| latest_config.group(*id).is_some());
                let id = id.ok_or(ControllerError::UnknownGroup)?;
                let rest = latest_config.groups.iter().filter(|group| group.id != id);
                let groups: Vec<ReplicaGroup> = rest.cloned().collect();
                if groups.iter().all(|group| group.capacity == 0) {
                    return Err(ControllerError::LastGroup);
                }
                let owners = latest_config.rebalanced_owners(&groups);
                (ConfigChange::Leave(id), groups.into(), owners)
            }
            ControllerCommand::Move(shard, to) => {
                latest_config.group(*to).ok_or(ControllerError::UnknownGroup)?;
                if latest_config.owner(*shard).is_none_or(|owner| owner == *to) {
                    return Err(ControllerError::InvalidShard);
                }
                let mut owners = latest_config.owners.to_vec();
                owners[shard.index()] = Some(*to);
                (ConfigChange::Move(*shard, *to), latest_config.groups.clone(), owners.into())
            }
            ControllerCommand::AddShard(shard) => {
                let owner = latest_config.place_new_shard(*shard)?;
                let owners = latest_config.owners.iter().copied().chain([Some(owner)]).collect();
                (ConfigChange::AddShard(*shard, owner), latest_config.groups.clone(), owners)
            }
            ControllerCommand::Cancel(shard) => {
                let previous_owner =
                    self.migration_source(*shard).ok_or(ControllerError::NoMigration)?;
                latest_config
                    .group(previous_owner)
                    .filter(|it| it.capacity > 0)
                    .ok_or(ControllerError::UnknownGroup)?;
                let mut owners = latest_config.owners.to_vec();
                owners[shard.index()] = Some(previous_owner);
                (
                    ConfigChange::Cancel(*shard, previous_owner),
                    latest_config.groups.clone(),
                    owners.into(),
                )
            }
            ControllerCommand::Pause(shard) | ControllerCommand::Resume(shard)
                if latest_config.owner(*shard).is_none() =>
            {
                return Err(ControllerError::InvalidShard);
            }
            ControllerCommand::Pause(shard) => (
                ConfigChange::Pause(*shard),
                latest_config.groups.clone(),
                latest_config.owners.clone(),
            ),
            ControllerCommand::Resume(shard) => (
                ConfigChange::Resume(*shard),
                latest_config.groups.clone(),
                latest_config.owners.clone(),
            ),
            ControllerCommand::Throttle(limit) => (
                ConfigChange::Throttle(*limit),
                latest_config.groups.clone(),
                latest_config.owners.clone(),
            ),
            ControllerCommand::NewDisk { node, disk_id } => (
                ConfigChange::NewDisk { node: *node, disk_id: *disk_id },
                latest_config.groups.clone(),
                latest_config.owners.clone(),
            ),
            ControllerCommand::Drain { node: machine, drained } => {
                if topology.is_marked_for_drain(*machine) == *drained {
                    return Err(ControllerError::Unchanged);
                }
                let others = topology.marked_for_drain.iter().copied().filter(|it| it != machine);
                topology.marked_for_drain = others.chain(drained.then_some(*machine)).collect();
                (
                    ConfigChange::Drain { node: *machine, drained: *drained },
                    latest_config.groups.clone(),
                    latest_config.owners.clone(),
                )
            }
            ControllerCommand::MoveReplica(id, nodes, cause) => (
                ConfigChange::MoveReplica(*id, *nodes, *cause),
                self.move_replica(&latest_config, *id, *nodes)?,
                latest_config.owners.clone(),
            ),
            ControllerCommand::Split { .. }
            | ControllerCommand::Merge(_)
            | ControllerCommand::BalanceLoad(..)
            | ControllerCommand::BalanceSize { .. }
            | ControllerCommand::Colocate(..)
            | ControllerCommand::MoveKey(..)
            | ControllerCommand::ForKey(..)
            | ControllerCommand::IfEpoch(..) => {
                let (reason, owners, new_regions) = latest_config.apply_region_command(command)?;
                regions = new_regions;
                (reason, latest_config.groups.clone(), owners)
            }
        };
        let epoch = latest_config.epoch + 1;
        let next = Rc::new(Configuration { epoch, reason, owners, groups, regions, topology });
        self.configurations.push(next.clone());
        Ok(next)
    }

    /// Rebalances as if all groups were ready, but defers moves to those that are not.
    fn rebalance_ready(
        &self,
        latest_config: &Configuration,
        groups: &[ReplicaGroup],
    ) -> Rc<[Option<GroupId>]> {
        let with_full_capacity =
            |group: &ReplicaGroup| self.groups.get(&group.id).unwrap_or(group).clone();
        let planned = latest_config
            .rebalanced_owners(&groups.iter().map(with_full_capacity).collect::<Vec<_>>());
        let is_joining = |id| groups.iter().any(|it| Some(it.id) == id && it.capacity == 0);
        planned
            .iter()
            .zip(&*latest_config.owners)
            .map(|(to, from)| if is_joining(*to) { *from } else { *to })
            .collect()
    }

    fn move_replica(
        &mut self,
        latest_config: &Configuration,
        id: GroupId,
        [from, to]: [NodeId; 2],
    ) -> Result<Rc<[ReplicaGroup]>, ControllerError> {
        let mut groups = latest_config.groups.to_vec();
        let group =
            groups.iter_mut().find(|it| it.id == id).ok_or(ControllerError::UnknownGroup)?;
        if !group.machines.contains(&from) || group.machines.contains(&to) {
            return Err(ControllerError::StaleEpoch);
        }
        group.machines =
            group.machines.iter().map(|it| if *it == from { to } else { *it }).collect();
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
        self.groups.values().flat_map(|it| it.machines.iter().copied().chain(it.founding_node))
    }

    /// Source of the shard's latest migration. A cancellation cannot itself be cancelled.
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

    fn must_wait_for_joining_group(
        &self,
        latest_config: &Configuration,
        command: &ControllerCommand,
    ) -> bool {
        let is_joining = |group: &ReplicaGroup| group.capacity == 0;
        match command {
            ControllerCommand::Move(_, to) | ControllerCommand::MoveKey(_, to) => {
                latest_config.group(*to).is_some_and(is_joining)
            }
            ControllerCommand::Leave(selector) => {
                let id =
                    self.resolve_group(*selector).filter(|id| latest_config.group(*id).is_some());
                let mut rest =
                    latest_config.groups.iter().filter(|group| Some(group.id) != id).peekable();
                id.is_some() && rest.peek().is_some() && rest.all(is_joining)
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

    /// A returning group keeps its previous replica placement.
    fn register_group(
        &mut self,
        latest_config: &Configuration,
        selector: GroupSelector,
        capacity: u32,
        (replicas, machines, zones): (u32, &[NodeId], &FailureDomains),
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
        if self.groups.len() >= MAX_GROUPS || machines.is_empty() {
            return Err(ControllerError::LimitReached);
        }
        let (id, founding_node) = match selector {
            GroupSelector::Group(id) => (id, None),
            GroupSelector::FoundedBy(founding_node) => {
                let highest = self.groups.keys().map(|id| id.0).max().unwrap_or(0);
                (GroupId(highest + 1), Some(founding_node))
            }
        };
        let replica_count =
            |machine| self.groups.values().filter(|it| it.machines.contains(&machine)).count();
        let count = replicas.max(1) as usize;
        let undrained: Vec<NodeId> = machines
            .iter()
            .copied()
            .filter(|it| !latest_config.topology.is_marked_for_drain(*it))
            .collect();
        let machines = if undrained.len() < count { machines } else { &undrained };
        let machines = zones.place_replicas(count, machines, founding_node, &replica_count).into();
        let group = ReplicaGroup { id, capacity, machines, founding_node };
        self.groups.insert(id, group.clone());
        Ok(group)
    }
}
