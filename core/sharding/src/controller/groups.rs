//! The controller's commands that add and remove groups, and move their replicas. The parent module
//! explains why a group joins in two steps.
//!
//! A configuration lists only the present members, and gives the joining ones capacity 0.
//! `Controller::groups` also remembers the groups that have left, and each group's real capacity.

use super::{
    Controller, ControllerCommand, ControllerError, GroupSelector, MAX_GROUPS, ReplicaPlacement,
};
use crate::configuration::{ConfigChange, Configuration, ReplicaGroup};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;

impl Controller {
    /// Records a joining group and chooses its nodes. A returning group keeps its previous ones.
    pub(super) fn register_group(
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

    /// Gives a joining group its capacity, and with it its share of the shards.
    pub(super) fn activate_group(
        &self,
        latest: &Configuration,
        id: GroupId,
        adopted_epoch: u32,
    ) -> Result<Configuration, ControllerError> {
        let mut later_configs = self.configs_after(adopted_epoch).iter();
        let has_rejoined = later_configs.any(|config| config.reason == ConfigChange::Join(id));
        // Before the base, the history cannot tell. A group that is still joining reports again.
        if has_rejoined || adopted_epoch < self.history.base_epoch() {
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

    pub(super) fn remove_group(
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

    /// The groups after one replica of group `id` has moved.
    pub(super) fn move_replica(
        &mut self,
        latest_config: &Configuration,
        id: GroupId,
        [from, to]: [NodeId; 2],
    ) -> Result<Rc<[ReplicaGroup]>, ControllerError> {
        let mut groups = latest_config.groups.to_vec();
        let group =
            groups.iter_mut().find(|group| group.id == id).ok_or(ControllerError::UnknownGroup)?;
        // The move was planned for a placement that has since changed.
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

    /// Whether the command would send shards to a group that has no leader yet. It then stays
    /// pending, and is proposed again.
    pub(super) fn must_wait_for_joining_group(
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

    pub(super) fn resolve_group(&self, selector: GroupSelector) -> Option<GroupId> {
        match selector {
            GroupSelector::Group(id) => Some(id),
            GroupSelector::FoundedBy(founding_node) => self
                .groups
                .values()
                .find(|group| group.founding_node == Some(founding_node))
                .map(|group| group.id),
        }
    }
}
