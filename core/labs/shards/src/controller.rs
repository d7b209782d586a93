//! The shard controller's state machine: the configuration history and the commands that extend it.
//!
//! A group joins in two steps. `Join` assigns it nothing, so it can create replicas and elect a
//! leader; `Ready` assigns its share. Otherwise shards would be unavailable while the group starts.
//! Shares of other joining groups stay in place, so concurrent joins move no shard twice.
//!
//! A leaving group gives its shards to ready groups, since joining ones may never become ready;
//! some shards then move again. A group that never becomes ready leaves the assignment uneven until
//! it is removed.

mod regions;
#[cfg(test)]
mod tests;

use super::configuration::{ConfigChange, Configuration, ReplicaGroup, ShardId};
use super::migration_control::last_move;
use super::region::balance::LoadStats;
use super::region::placement_driver::MoveCause;
use super::region::plan::SplitCause;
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
    /// The group created when this node joined.
    Home(NodeId),
}

tagged!(GroupSelector { 0 Group(a), 1 Home(a) });

/// See `ConfigChange` for the meaning of the payloads.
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
    Ready(GroupId),
    Leave(GroupSelector),
    Move(ShardId, GroupId),
    NewDisk(NodeId, u64),
    Cancel(ShardId),
    Pause(ShardId),
    Resume(ShardId),
    Throttle(Option<u64>),
    Split(Rc<str>, SplitCause),
    /// Merges the key's region into its left neighbour.
    Merge(Rc<str>),
    BalanceLoad(ShardId, GroupId, LoadStats),
    BalanceSize(ShardId, GroupId, [u64; 2]),
    Colocate(ShardId, GroupId),
    MoveReplica(GroupId, [NodeId; 2], MoveCause),
    Drain(NodeId, bool),
    /// Moves the region that contains the key at apply time.
    MoveKey(Rc<str>, GroupId),
    /// Runs the inner command only if the epoch is still current.
    IfEpoch(u32, Rc<Self>),
    /// Runs the inner command on the region that contains the key at apply time.
    ForKey(Rc<str>, Rc<Self>),
}

tagged!(ControllerCommand {
    0 Join { selector, capacity, replicas, machines, zones },
    1 Leave(a),
    2 Move(a, b),
    3 Ready(a),
    4 NewDisk(a, b),
    5 Cancel(a),
    6 Pause(a),
    7 Resume(a),
    8 Throttle(a),
    9 Split(a, b),
    10 Merge(a),
    11 BalanceLoad(a, b, c),
    12 Colocate(a, b),
    13 MoveKey(a, b),
    14 IfEpoch(a, b),
    15 ForKey(a, b),
    16 BalanceSize(a, b, c),
    17 MoveReplica(a, b, c),
    18 Drain(a, b),
});

/// Of two commands with the same subject, the one issued later wins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum CommandSubject {
    Group(GroupId),
    Shard(ShardId),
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
            Self::HashSharded => {
                "splits and merges require range sharding"
            }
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
    processed: Vec<u64>,
    /// Highest operator command ID per subject.
    latest_by_subject: BTreeMap<CommandSubject, u64>,
    /// Every group that ever joined, with its capacity once ready.
    groups: BTreeMap<GroupId, ReplicaGroup>,
}

impl Controller {
    pub fn bootstrap(
        &mut self,
        first: &Rc<Configuration>,
    ) -> Result<Rc<Configuration>, ControllerError> {
        if !self.configurations.is_empty() {
            return Err(ControllerError::Duplicate);
        }
        for group in first.groups.iter() {
            self.groups.insert(group.id, group.clone());
        }
        self.configurations.push(first.clone());
        Ok(first.clone())
    }

    #[must_use]
    pub fn last(&self) -> Option<&Rc<Configuration>> {
        self.configurations.last()
    }

    #[must_use]
    pub fn after(&self, epoch: u32) -> &[Rc<Configuration>] {
        self.configurations.get(epoch as usize..).unwrap_or_default()
    }

    #[must_use]
    pub fn has_processed(&self, id: u64) -> bool {
        self.processed.contains(&id)
    }

    /// The subject of an operator command. IDs of such commands increase with time.
    fn subject(&self, order: &ControllerCommand) -> Option<CommandSubject> {
        match order {
            ControllerCommand::Join { selector: which, .. } | ControllerCommand::Leave(which) => {
                self.resolve_group(*which).map(CommandSubject::Group)
            }
            ControllerCommand::Move(shard, _) | ControllerCommand::Cancel(shard) => {
                Some(CommandSubject::Shard(*shard))
            }
            ControllerCommand::Pause(shard) | ControllerCommand::Resume(shard) => {
                Some(CommandSubject::MigrationControl(Some(*shard)))
            }
            ControllerCommand::Throttle(_) => Some(CommandSubject::MigrationControl(None)),
            ControllerCommand::Drain(machine, _) => Some(CommandSubject::Machine(*machine)),
            ControllerCommand::Split(key, _) | ControllerCommand::Merge(key) => {
                Some(CommandSubject::Key(key.clone()))
            }
            ControllerCommand::Ready(_)
            | ControllerCommand::NewDisk(..)
            | ControllerCommand::BalanceLoad(..)
            | ControllerCommand::BalanceSize(..)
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
        number: u64,
        command: &ControllerCommand,
    ) -> Result<Rc<Configuration>, ControllerError> {
        let last = self.last().cloned().ok_or(ControllerError::UnknownGroup)?;
        if self.has_processed(number) {
            return Err(ControllerError::Duplicate);
        }
        // IDs of automatic commands are hashes and carry no order.
        let is_automatic = matches!(command, ControllerCommand::IfEpoch(..));
        let command = match command {
            ControllerCommand::IfEpoch(seen, command) if *seen == last.epoch => command,
            ControllerCommand::IfEpoch(..) => {
                self.processed.push(number);
                return Err(ControllerError::StaleEpoch);
            }
            command => command,
        };
        let command = &last.resolve_key(command);
        if self.must_wait(&last, command) {
            return Err(ControllerError::GroupNotReady);
        }
        self.processed.push(number);
        if self.configurations.len() >= MAX_CONFIGURATIONS {
            return Err(ControllerError::LimitReached);
        }
        if let Some(subject) = self.subject(command).filter(|_| !is_automatic) {
            // The command was delayed, for example by a partition.
            if *self.latest_by_subject.entry(subject.clone()).or_default() > number {
                return Err(ControllerError::Superseded);
            }
            self.latest_by_subject.insert(subject, number);
        }
        let (mut regions, mut topology) = (last.regions.clone(), last.topology.clone());
        let (reason, groups, owners) = match command {
            ControllerCommand::Join { selector: which, capacity, replicas, machines, zones } => {
                let group =
                    self.register_group(&last, *which, *capacity, (*replicas, machines, zones))?;
                topology.zones = zones.clone();
                let id = group.id;
                let mut groups = last.groups.to_vec();
                groups.push(ReplicaGroup { capacity: 0, ..group });
                (ConfigChange::Join(id), groups.into(), last.owners.clone())
            }
            ControllerCommand::Ready(id) => {
                let capacity = self.groups.get(id).map_or(0, |group| group.capacity);
                let mut groups = last.groups.to_vec();
                let is_pending = |group: &&mut ReplicaGroup| group.id == *id && group.capacity == 0;
                groups
                    .iter_mut()
                    .find(is_pending)
                    .ok_or(ControllerError::AlreadyMember)?
                    .capacity = capacity;
                let owners = self.rebalance_ready(&last, &groups);
                (ConfigChange::Ready(*id), groups.into(), owners)
            }
            ControllerCommand::Leave(which) => {
                let id = self.resolve_group(*which).filter(|id| last.group(*id).is_some());
                let id = id.ok_or(ControllerError::UnknownGroup)?;
                let rest = last.groups.iter().filter(|group| group.id != id);
                let groups: Vec<ReplicaGroup> = rest.cloned().collect();
                if groups.iter().all(|group| group.capacity == 0) {
                    return Err(ControllerError::LastGroup);
                }
                let owners = last.rebalanced(&groups);
                (ConfigChange::Leave(id), groups.into(), owners)
            }
            ControllerCommand::Move(shard, to) => {
                last.group(*to).ok_or(ControllerError::UnknownGroup)?;
                if last.owner(*shard).is_none_or(|owner| owner == *to) {
                    return Err(ControllerError::InvalidShard);
                }
                let mut owners = last.owners.to_vec();
                owners[shard.index()] = Some(*to);
                (ConfigChange::Move(*shard, *to), last.groups.clone(), owners.into())
            }
            ControllerCommand::Cancel(shard) => {
                let previous_owner =
                    self.migration_source(*shard).ok_or(ControllerError::NoMigration)?;
                last.group(previous_owner)
                    .filter(|it| it.capacity > 0)
                    .ok_or(ControllerError::UnknownGroup)?;
                let mut owners = last.owners.to_vec();
                owners[shard.index()] = Some(previous_owner);
                (ConfigChange::Cancel(*shard, previous_owner), last.groups.clone(), owners.into())
            }
            ControllerCommand::Pause(shard) | ControllerCommand::Resume(shard)
                if last.owner(*shard).is_none() =>
            {
                return Err(ControllerError::InvalidShard);
            }
            ControllerCommand::Pause(shard) => {
                (ConfigChange::Pause(*shard), last.groups.clone(), last.owners.clone())
            }
            ControllerCommand::Resume(shard) => {
                (ConfigChange::Resume(*shard), last.groups.clone(), last.owners.clone())
            }
            ControllerCommand::Throttle(limit) => {
                (ConfigChange::Throttle(*limit), last.groups.clone(), last.owners.clone())
            }
            ControllerCommand::NewDisk(node, name) => {
                (ConfigChange::NewDisk(*node, *name), last.groups.clone(), last.owners.clone())
            }
            ControllerCommand::Drain(machine, drains) => {
                if topology.is_drained(*machine) == *drains {
                    return Err(ControllerError::Unchanged);
                }
                let others = topology.drained.iter().copied().filter(|it| it != machine);
                topology.drained = others.chain(drains.then_some(*machine)).collect();
                (ConfigChange::Drain(*machine, *drains), last.groups.clone(), last.owners.clone())
            }
            ControllerCommand::MoveReplica(id, nodes, seen) => (
                ConfigChange::MoveReplica(*id, *nodes, *seen),
                self.move_replica(&last, *id, *nodes)?,
                last.owners.clone(),
            ),
            ControllerCommand::Split(..)
            | ControllerCommand::Merge(_)
            | ControllerCommand::BalanceLoad(..)
            | ControllerCommand::BalanceSize(..)
            | ControllerCommand::Colocate(..)
            | ControllerCommand::MoveKey(..)
            | ControllerCommand::ForKey(..)
            | ControllerCommand::IfEpoch(..) => {
                let (reason, owners, table) = last.apply_region_command(command)?;
                regions = table;
                (reason, last.groups.clone(), owners)
            }
        };
        let number = last.epoch + 1;
        let next =
            Rc::new(Configuration { epoch: number, reason, owners, groups, regions, topology });
        self.configurations.push(next.clone());
        Ok(next)
    }

    /// Rebalances as if all groups were ready, but defers moves to those that are not.
    fn rebalance_ready(
        &self,
        last: &Configuration,
        groups: &[ReplicaGroup],
    ) -> Rc<[Option<GroupId>]> {
        let ready = |group: &ReplicaGroup| self.groups.get(&group.id).unwrap_or(group).clone();
        let planned = last.rebalanced(&groups.iter().map(ready).collect::<Vec<_>>());
        let is_joining = |id| groups.iter().any(|it| Some(it.id) == id && it.capacity == 0);
        planned
            .iter()
            .zip(&*last.owners)
            .map(|(to, from)| if is_joining(*to) { *from } else { *to })
            .collect()
    }

    fn move_replica(
        &mut self,
        last: &Configuration,
        id: GroupId,
        [from, to]: [NodeId; 2],
    ) -> Result<Rc<[ReplicaGroup]>, ControllerError> {
        let mut groups = last.groups.to_vec();
        let group =
            groups.iter_mut().find(|it| it.id == id).ok_or(ControllerError::UnknownGroup)?;
        if !group.machines.contains(&from) || group.machines.contains(&to) {
            return Err(ControllerError::StaleEpoch);
        }
        group.machines =
            group.machines.iter().map(|it| if *it == from { to } else { *it }).collect();
        if let Some(known) = self.groups.get_mut(&id) {
            known.machines = group.machines.clone();
        }
        Ok(groups.into())
    }

    /// Includes groups that have left.
    #[must_use]
    pub fn group(&self, id: GroupId) -> Option<&ReplicaGroup> {
        self.groups.get(&id)
    }

    /// Replica and home nodes of every group that ever joined.
    pub fn machines(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.groups.values().flat_map(|it| it.machines.iter().copied().chain(it.home))
    }

    /// Source of the shard's latest migration. A cancellation cannot itself be cancelled.
    fn migration_source(&self, shard: ShardId) -> Option<GroupId> {
        // Merged-away regions have no owner.
        self.last()?.owner(shard)?;
        let move_config = last_move(&self.configurations, shard)?;
        if self.split_or_merged_since(shard, move_config.epoch) {
            return None;
        }
        let before = self.configurations.get(move_config.epoch as usize - 2)?;
        let is_cancellation = matches!(move_config.reason, ConfigChange::Cancel(..));
        before.owner(shard).filter(|_| !is_cancellation)
    }

    fn must_wait(&self, last: &Configuration, order: &ControllerCommand) -> bool {
        let is_joining = |group: &ReplicaGroup| group.capacity == 0;
        match order {
            ControllerCommand::Move(_, to) | ControllerCommand::MoveKey(_, to) => {
                last.group(*to).is_some_and(is_joining)
            }
            ControllerCommand::Leave(which) => {
                let id = self.resolve_group(*which).filter(|id| last.group(*id).is_some());
                let mut rest = last.groups.iter().filter(|group| Some(group.id) != id).peekable();
                id.is_some() && rest.peek().is_some() && rest.all(is_joining)
            }
            ControllerCommand::Join { .. }
            | ControllerCommand::Ready(_)
            | ControllerCommand::NewDisk(..)
            | ControllerCommand::Cancel(_)
            | ControllerCommand::Pause(_)
            | ControllerCommand::Resume(_)
            | ControllerCommand::Throttle(_)
            | ControllerCommand::Split(..)
            | ControllerCommand::Merge(_)
            | ControllerCommand::BalanceLoad(..)
            | ControllerCommand::BalanceSize(..)
            | ControllerCommand::Colocate(..)
            | ControllerCommand::MoveReplica(..)
            | ControllerCommand::Drain(..)
            | ControllerCommand::ForKey(..)
            | ControllerCommand::IfEpoch(..) => false,
        }
    }

    fn resolve_group(&self, which: GroupSelector) -> Option<GroupId> {
        match which {
            GroupSelector::Group(id) => Some(id),
            GroupSelector::Home(home) => {
                self.groups.values().find(|group| group.home == Some(home)).map(|group| group.id)
            }
        }
    }

    /// A returning group keeps its previous replica placement.
    fn register_group(
        &mut self,
        last: &Configuration,
        which: GroupSelector,
        capacity: u32,
        (replicas, machines, zones): (u32, &[NodeId], &FailureDomains),
    ) -> Result<ReplicaGroup, ControllerError> {
        let known = self.resolve_group(which).and_then(|id| self.groups.get(&id)).cloned();
        if let Some(known) = known {
            return match last.group(known.id) {
                Some(_) => Err(ControllerError::AlreadyMember),
                None => {
                    let group = ReplicaGroup { capacity, ..known };
                    self.groups.insert(group.id, group.clone());
                    Ok(group)
                }
            };
        }
        if self.groups.len() >= MAX_GROUPS || machines.is_empty() {
            return Err(ControllerError::LimitReached);
        }
        let (id, home) = match which {
            GroupSelector::Group(id) => (id, None),
            GroupSelector::Home(home) => {
                let highest = self.groups.keys().map(|id| id.0).max().unwrap_or(0);
                (GroupId(highest + 1), Some(home))
            }
        };
        let load =
            |machine| self.groups.values().filter(|it| it.machines.contains(&machine)).count();
        let count = replicas.max(1) as usize;
        let free: Vec<NodeId> =
            machines.iter().copied().filter(|it| !last.topology.is_drained(*it)).collect();
        let machines = if free.len() < count { machines } else { &free };
        let machines = zones.place_replicas(count, machines, home, &load).into();
        let group = ReplicaGroup { id, capacity, machines, home };
        self.groups.insert(id, group.clone());
        Ok(group)
    }
}
