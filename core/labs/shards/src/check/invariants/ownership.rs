//! Checks that a shard is served by at most one group at a time.
//!
//! Two groups that serve one shard can each accept writes that the other never sees. The checker is
//! told whenever an applied log entry makes a group start or stop serving a shard. For example, if
//! g2 starts serving s0 before g1 has stopped, it records a `DualOwnership`.

use crate::configuration::ShardId;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_raft::host::GroupId;

/// Two groups that served one shard at the same time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct DualOwnership {
    pub(super) shard: ShardId,
    pub(super) first: GroupId,
    pub(super) second: GroupId,
    /// The trace event at which the second group started serving.
    pub(super) seq: u32,
}

/// The servers of each shard in one cluster, and the first violation among them.
#[derive(Clone, Debug, Default)]
pub(super) struct OwnershipChecker {
    /// The groups that serve each shard now. More than one is a violation.
    pub(super) serving_groups: Rc<BTreeMap<ShardId, Vec<GroupId>>>,
    pub(super) violation: Option<DualOwnership>,
}

impl OwnershipChecker {
    pub(super) fn start_serving(&mut self, shard: ShardId, group: GroupId, seq: u32) {
        let groups = Rc::make_mut(&mut self.serving_groups).entry(shard).or_default();
        if let Some(other) = groups.iter().find(|other| **other != group)
            && self.violation.is_none()
        {
            self.violation = Some(DualOwnership { shard, first: *other, second: group, seq });
        }
        groups.push(group);
    }

    pub(super) fn stop_serving(&mut self, shard: ShardId, group: GroupId) {
        Rc::make_mut(&mut self.serving_groups)
            .entry(shard)
            .or_default()
            .retain(|other| *other != group);
    }
}
