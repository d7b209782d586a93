//! Routing hints for shards whose groups lag behind the latest configuration.
//!
//! An epoch is the number of a configuration, which assigns shards to Raft groups. A previous owner
//! may keep serving a shard while copying it (pre-copy) or while an earlier migration finishes. A
//! group that rejects a request therefore names the likely *holder*, the group that has the shard's
//! data now. The client sends its requests there until that group rejects one too.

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
    /// The group that probably has the shard's data now, and the first epoch at which that group
    /// may hand the shard off.
    pub holder: Option<(ReplicaGroup, u32)>,
}

/// Excluded from the trace hash: the hint follows from the request and epoch, which are hashed.
impl Hash for RoutingHint {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// Latest epoch and hint from each group that rejected an operation.
#[derive(Clone, Debug, Default)]
pub struct Rejections(BTreeMap<GroupId, (u32, Rc<RoutingHint>)>);

impl Rejections {
    /// Records a rejection by a group that has reached `epoch`. Returns the group to try next, or
    /// `None` for the owner in the client's configuration, whose number is `client_epoch`. A holder
    /// that has itself rejected at or after its handoff epoch is skipped in favour of its own hint.
    pub fn next_target(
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
            // A holder that keeps the shard beyond the client's epoch is no previous owner, so the
            // client's configuration is followed.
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

    /// The group that a client at epoch 4 tries next. Each rejection is `(rejecting group, its
    /// epoch, hinted holder, the holder's handoff epoch)`.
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
        // Epoch 4 moves the shard from group 1 to group 2. Group 1 is still pre-copying.
        assert_eq!(next(&[(2, 4, 1, 4)]), Some(1));
        // Group 1 has stopped serving, so the client retries at group 2, the configured owner.
        assert_eq!(next(&[(2, 4, 1, 4), (1, 4, 2, 5)]), None);
        assert_eq!(next(&[(1, 4, 2, 5), (2, 4, 1, 4)]), None);
        // The shard moves from group 1 to 2 in epoch 2, and later to 3. Group 3 lags and names
        // group 1, which has already handed the shard off and names group 2.
        assert_eq!(next(&[(1, 2, 2, 3), (3, 1, 1, 2)]), Some(2));
        // Groups 1 and 2 name each other while the shard is in transit; retry at group 2.
        assert_eq!(next(&[(1, 2, 2, 3), (2, 2, 1, 2)]), Some(2));
    }
}
