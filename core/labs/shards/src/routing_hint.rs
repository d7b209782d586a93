//! Routing hints for shards whose groups lag behind the latest configuration.
//!
//! An epoch is the number of a configuration, which assigns shards to Raft groups. A previous owner
//! may keep serving a shard while copying it (pre-copy) or while an earlier migration finishes. A
//! rejection therefore names the likely holder, which the client uses until rejected there too.

use super::configuration::{ReplicaGroup, ShardId};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_raft::host::GroupId;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoutingHint {
    /// The group that rejected the request.
    pub group: GroupId,
    pub shard: ShardId,
    /// The likely holder and the first epoch at which it may hand the shard off.
    pub holder: Option<(ReplicaGroup, u32)>,
}

/// Excluded from the trace hash: the hint follows from the request and epoch, which are hashed.
impl Hash for RoutingHint {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// Latest epoch and hint from each group that rejected an operation.
#[derive(Clone, Debug, Default)]
pub(super) struct Rejections(BTreeMap<GroupId, (u32, Rc<RoutingHint>)>);

impl Rejections {
    /// Records a rejection and returns the group to try, or `None` for the configured owner. A
    /// holder known to be past its handoff epoch is skipped in favour of its own hint.
    pub(super) fn next_target(
        &mut self,
        epoch: u32,
        hint: Rc<RoutingHint>,
        client_epoch: u32,
    ) -> Option<&ReplicaGroup> {
        let mut group = hint.group;
        self.0.insert(group, (epoch, hint));
        for _ in 0..self.0.len() {
            let (_, hint) = self.0.get(&group)?;
            let (holder, handoff_epoch) = hint.holder.as_ref()?;
            if *handoff_epoch > client_epoch {
                return None;
            }
            if self.0.get(&holder.id).is_none_or(|(epoch, _)| epoch < handoff_epoch) {
                return Some(holder);
            }
            group = holder.id;
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Next target at epoch 4. Each rejection is (group, epoch, holder, handoff epoch).
    fn next(rejections: &[(u32, u32, u32, u32)]) -> Option<u32> {
        let (mut history, mut next) = (Rejections::default(), None);
        for &(group, epoch, id, handoff_epoch) in rejections {
            let holder = ReplicaGroup {
                id: GroupId(id),
                capacity: 100,
                machines: Rc::default(),
                founding_node: None,
            };
            let (group, holder) = (GroupId(group), Some((holder, handoff_epoch)));
            let hint = Rc::new(RoutingHint { group, shard: ShardId(0), holder });
            next = history.next_target(epoch, hint, 4).map(|it| it.id.0);
        }
        next
    }

    #[test]
    fn follows_hints_without_looping() {
        // The source is still pre-copying.
        assert_eq!(next(&[(2, 4, 1, 4)]), Some(1));
        // The source has stopped, so wait at the target.
        assert_eq!(next(&[(2, 4, 1, 4), (1, 4, 2, 5)]), None);
        assert_eq!(next(&[(1, 4, 2, 5), (2, 4, 1, 4)]), None);
        // The shard moves from 1 via 2 to 3, which lags; the hint from 1 leads to 2.
        assert_eq!(next(&[(1, 2, 2, 3), (3, 1, 1, 2)]), Some(2));
        // Wait at 2 while the shard is in transit to it.
        assert_eq!(next(&[(1, 2, 2, 3), (2, 2, 1, 2)]), Some(2));
    }
}
