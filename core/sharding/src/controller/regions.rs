//! The controller's commands that split, merge, create and balance shards. A command is checked
//! against the latest configuration, from which it derives the next. No data is touched here: the
//! groups split, merge or migrate their shards when they adopt that configuration.
//!
//! For example, splitting the only region s0 at `m` leaves it the keys below `m`, and creates s1
//! for the rest in the same group. If s1 then moves away, it must be brought back (*colocated*)
//! before the two can merge, because a merge happens within one group's log.
//!
//! The [crate documentation](crate) defines regions and epochs.

use super::{Controller, ControllerCommand, ControllerError};
use crate::cause::SplitCause;
use crate::configuration::{ConfigChange, Configuration, MAX_SHARDS, ReplicaGroup, ShardId};
use crate::region_table::{RegionMerge, RegionSplit};
use alloc::rc::Rc;
use shardlab_raft::host::GroupId;
use shardlab_storage::Key;

impl Configuration {
    /// Resolves a key-addressed command to the region that now contains the key.
    pub(super) fn resolve_key(&self, command: &ControllerCommand) -> ControllerCommand {
        let shard = |key: &Rc<str>| self.shard(&Key::new(key));
        match command {
            ControllerCommand::MoveKey(key, to) => ControllerCommand::Move(shard(key), *to),
            // `ForKey` wraps a command on the migration of the key's region. The wrapped command's
            // shard ID is a placeholder, which is replaced here.
            ControllerCommand::ForKey(key, command) => match &**command {
                ControllerCommand::Cancel(_) => ControllerCommand::Cancel(shard(key)),
                ControllerCommand::Pause(_) => ControllerCommand::Pause(shard(key)),
                ControllerCommand::Resume(_) => ControllerCommand::Resume(shard(key)),
                other => other.clone(),
            },
            other => other.clone(),
        }
    }

    /// Splits the key's region at that key. Both halves stay with the current owner.
    pub(super) fn split(&self, key: &str, cause: SplitCause) -> Result<Self, ControllerError> {
        let table = self.regions.as_ref().ok_or(ControllerError::HashSharded)?;
        // The ID of a merged region is never reused, so this limits all splits that ever happen.
        if self.owners.len() >= MAX_SHARDS as usize {
            return Err(ControllerError::LimitReached);
        }
        let right = ShardId(self.owners.len() as u16);
        let RegionSplit { table, left } =
            table.split(key, right).ok_or(ControllerError::InvalidBoundary)?;
        let mut owners = self.owners.to_vec();
        owners.push(self.owner(left));
        let next = self.successor(ConfigChange::Split { left, right, cause });
        Ok(Self { owners: owners.into(), regions: Some(Rc::new(table)), ..next })
    }

    /// Merges the key's region into its left neighbour. One group must own both.
    pub(super) fn merge(&self, key: &str) -> Result<Self, ControllerError> {
        let table = self.regions.as_ref().ok_or(ControllerError::HashSharded)?;
        let RegionMerge { table, left, absorbed } =
            table.merge(key).ok_or(ControllerError::InvalidBoundary)?;
        if self.owner(left) != self.owner(absorbed) {
            return Err(ControllerError::NotColocated);
        }
        let next = self.successor(ConfigChange::Merge { left, absorbed });
        Ok(Self { regions: Some(Rc::new(table)), ..next.with_owner(absorbed, None) })
    }

    /// The ready group with the fewest shards. `shard` must be the next unused ID.
    pub(super) fn place_new_shard(&self, shard: ShardId) -> Result<GroupId, ControllerError> {
        if shard.index() < self.owners.len() {
            return Err(ControllerError::Duplicate);
        }
        if shard.index() > self.owners.len() || self.regions.is_some() {
            return Err(ControllerError::InvalidShard);
        }
        if self.owners.len() >= MAX_SHARDS as usize {
            return Err(ControllerError::LimitReached);
        }
        let shard_count =
            |id: &GroupId| self.owners.iter().filter(|owner| **owner == Some(*id)).count();
        let ready = self.groups.iter().filter(|group| !group.is_joining()).map(|group| group.id);
        ready.min_by_key(shard_count).ok_or(ControllerError::UnknownGroup)
    }

    /// Moves a shard for a balancer. Unlike an operator's move, this does not wait for a joining
    /// group, but is rejected.
    pub(super) fn reassign(
        &self,
        shard: ShardId,
        to: GroupId,
        reason: ConfigChange,
    ) -> Result<Self, ControllerError> {
        if self.group(to).is_none_or(ReplicaGroup::is_joining) {
            return Err(ControllerError::UnknownGroup);
        }
        if self.owner(shard).is_none_or(|owner| owner == to) {
            return Err(ControllerError::InvalidShard);
        }
        Ok(self.successor(reason).with_owner(shard, Some(to)))
    }
}

impl Controller {
    pub(super) fn split_or_merged_since(&self, shard: ShardId, epoch: u32) -> bool {
        self.configs_after(epoch).iter().any(|config| match config.reason {
            ConfigChange::Split { left: old, right: new, .. } => old == shard || new == shard,
            ConfigChange::Merge { left, absorbed } => left == shard || absorbed == shard,
            _ => false,
        })
    }
}

/// The first argument of `Controller::execute` is the command ID. Operator commands are numbered in
/// the order of issue, so one that arrives after a higher ID was delayed.
#[cfg(test)]
mod tests {
    use super::*;
    use crate::region_table::RegionTable;
    use alloc::vec::Vec;

    fn initial_config() -> Configuration {
        let group = |id| ReplicaGroup {
            id: GroupId(id),
            capacity: 100,
            machines: Rc::default(),
            founding_node: None,
        };
        Configuration {
            epoch: 1,
            reason: ConfigChange::Initial,
            owners: Rc::new([Some(GroupId(1))]),
            groups: Rc::new([group(1), group(2)]),
            regions: Some(Rc::new(RegionTable::evenly_split(
                /* keys */ Vec::new(),
                /* count */ 1,
            ))),
            topology: crate::topology::Topology::default(),
        }
    }

    #[test]
    fn split_and_merge_preserve_ownership() {
        let mut controller = Controller::default();
        controller.bootstrap(&Rc::new(initial_config())).expect("bootstrap should succeed");
        let split = controller
            .execute(1, &ControllerCommand::Split { key: "m".into(), cause: SplitCause::Manual })
            .expect("split should succeed");
        assert_eq!((split.owner(ShardId(1)), split.shards().count()), (Some(GroupId(1)), 2));
        assert_eq!(
            controller.execute(
                2,
                &ControllerCommand::Split { key: "m".into(), cause: SplitCause::Manual }
            ),
            Err(ControllerError::InvalidBoundary)
        );
        controller
            .execute(3, &ControllerCommand::Move(ShardId(1), GroupId(2)))
            .expect("move should succeed");
        assert_eq!(
            controller.execute(4, &ControllerCommand::Merge("m".into())),
            Err(ControllerError::NotColocated)
        );
        controller
            .execute(5, &ControllerCommand::Colocate(ShardId(1), GroupId(1)))
            .expect("colocation should succeed");
        let merged = controller
            .execute(6, &ControllerCommand::Merge("m".into()))
            .expect("colocated regions should merge");
        assert_eq!(
            (merged.owner(ShardId(1)), merged.shards_in_key_order()),
            (None, Vec::from([ShardId(0)]))
        );
        // Four changes have succeeded, so the epoch is 5 and a command decided at epoch 4 is stale.
        let stale = ControllerCommand::IfEpoch(
            4,
            Rc::new(ControllerCommand::Split { key: "c".into(), cause: SplitCause::Manual }),
        );
        assert_eq!(controller.execute(9, &stale), Err(ControllerError::StaleEpoch));
        // Region 1 has been merged away, so it has no migration left to cancel.
        assert_eq!(
            controller.execute(7, &ControllerCommand::Cancel(ShardId(1))),
            Err(ControllerError::NoMigration)
        );
        // When group 1 leaves, region 0 is reassigned; the merged-away region 1 stays unowned.
        let after_leave = controller
            .execute(8, &ControllerCommand::Leave(super::super::GroupSelector::Group(GroupId(1))));
        assert_eq!(
            after_leave.map(|config| config.owners.to_vec()),
            Ok(Vec::from([Some(GroupId(2)), None]))
        );
    }

    #[test]
    fn delayed_split_does_not_undo_later_merge() {
        let mut controller = Controller::default();
        controller.bootstrap(&Rc::new(initial_config())).expect("bootstrap should succeed");
        let split = ControllerCommand::Split { key: "m".into(), cause: SplitCause::Manual };
        // The merge fails because it overtook the split, but it still supersedes that split.
        assert_eq!(
            controller.execute(20, &ControllerCommand::Merge("m".into())),
            Err(ControllerError::InvalidBoundary)
        );
        assert_eq!(controller.execute(10, &split), Err(ControllerError::Superseded));
        controller.execute(30, &split).expect("split should succeed");
        let move_to = |to| ControllerCommand::MoveKey("x".into(), GroupId(to));
        controller.execute(50, &move_to(2)).expect("move should succeed");
        assert_eq!(controller.execute(40, &move_to(1)), Err(ControllerError::Superseded));
        // The balancer wraps its automatic commands in `IfEpoch`, here with the current epoch, 3.
        // Even with the highest ID, they do not supersede operator commands.
        let automatic = ControllerCommand::IfEpoch(
            3,
            Rc::new(ControllerCommand::Split { key: "t".into(), cause: SplitCause::Size(9) }),
        );
        controller.execute(u64::MAX, &automatic).expect("split should succeed");
        controller
            .execute(60, &ControllerCommand::Merge("t".into()))
            .expect("merge should succeed");
    }

    #[test]
    fn key_is_resolved_at_apply_time() {
        let mut controller = Controller::default();
        controller.bootstrap(&Rc::new(initial_config())).expect("bootstrap should succeed");
        controller
            .execute(1, &ControllerCommand::Split { key: "m".into(), cause: SplitCause::Manual })
            .expect("split should succeed");
        // Key "x" is now in region 1, which replaces the placeholder `ShardId(0)`.
        let pause =
            ControllerCommand::ForKey("x".into(), Rc::new(ControllerCommand::Pause(ShardId(0))));
        let paused = controller.execute(2, &pause).map(|config| config.reason);
        assert_eq!(paused, Ok(ConfigChange::Pause(ShardId(1))));
    }
}
