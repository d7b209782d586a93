//! The progress of shard moves, for the page's progress bars.
//!
//! A move has no single owner, so it is inferred: a shard is moving if the shard map assigns it to
//! a group that does not hold it yet.

use super::state::ClusterState;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_raft::host::GroupId;
use shardlab_sharding::configuration::{ConfigChange, Configuration, MigrationId, ShardId};
use shardlab_sharding::display::group_name;
use shardlab_sql::shard::ShardStore;

/// A shard on its way from one group to another.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct MoveView {
    pub shard: usize,
    pub from: String,
    pub to: String,
    pub copied_rows: u64,
    /// `None` while the source group is down.
    pub total_rows: Option<u64>,
    /// False if the move undoes a cancelled one, or if its source group has left.
    pub can_cancel: bool,
}

/// The source and target of a shard's move.
pub(super) struct Move<'w> {
    pub(super) from: GroupId,
    to: GroupId,
    /// The configuration that ordered the move.
    configuration: &'w Configuration,
}

impl ClusterState<'_> {
    /// The shard's latest move, unless its target already serves it.
    pub(super) fn unfinished_move(&self, shard: ShardId) -> Option<Move<'_>> {
        let to = self.configuration().owner(shard)?;
        // Find the latest change of the shard map that gave the shard to its present owner.
        let change =
            self.configurations.windows(2).rfind(|pair| pair[0].owner(shard) != Some(to))?;
        let (from, configuration) = (change[0].owner(shard)?, &*change[1]);
        let is_unfinished = match self.holders.get(&shard) {
            Some(holder) => holder.group != to,
            // No running node has the shard. If the target runs and the source is down, the
            // shard must still be at the source. Otherwise no move is shown.
            None => self.stores.contains_key(&to) && !self.stores.contains_key(&from),
        };
        is_unfinished.then_some(Move { from, to, configuration })
    }

    pub(super) fn move_views(&self) -> Vec<MoveView> {
        self.shard_ids().filter_map(|shard| self.move_view(shard)).collect()
    }

    fn move_view(&self, shard: ShardId) -> Option<MoveView> {
        let Move { from, to, configuration } = self.unfinished_move(shard)?;
        let copy = self.stores.get(&to).and_then(|store| {
            store.incoming.get(&MigrationId { shard, epoch: configuration.epoch })
        });
        Some(MoveView {
            shard: shard.index(),
            from: group_name(from),
            to: group_name(to),
            copied_rows: copy.map_or(0, |copy| copy.data.row_count()),
            total_rows: self.shard(shard).map(ShardStore::row_count),
            can_cancel: !matches!(configuration.reason, ConfigChange::Cancel(..))
                && self.configuration().group(from).is_some(),
        })
    }
}
