//! Helps a client find a shard whose groups lag behind the latest configuration.
//!
//! The configuration names a shard's owner, but a previous owner keeps serving the shard while it
//! copies it, or while an earlier migration finishes. A group that rejects a request therefore
//! names the likely holder. The client sends its requests there until that group rejects one too.
//!
//! For example, epoch 4 moves a shard from g1 to g2. During the copy, g2 rejects requests and names
//! g1. Once g1 has stopped serving, it names g2, and the two hints form a cycle. The client breaks
//! it by comparing epochs: g1 has rejected a request in epoch 4, the epoch in which it hands the
//! shard off, so g2's hint is out of date.
//!
//! The [crate documentation](crate) defines epochs, owners and holders.

use super::configuration::{ReplicaGroup, ShardId};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_raft::host::GroupId;

/// The part of a rejection that tells the client where to try next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoutingHint {
    /// The group that rejected the request.
    pub group: GroupId,
    pub shard: ShardId,
    /// `None` if the group knows of no other group to try.
    pub holder: Option<Holder>,
}

/// The group that probably has a shard's data now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    pub group: ReplicaGroup,
    /// The first epoch whose adoption could make the group hand the shard off.
    pub handoff_epoch: u32,
}

/// A group's answer to a request for a shard that it does not serve.
#[derive(Clone, Debug)]
pub struct Rejection {
    /// The epoch that the rejecting group has adopted.
    pub epoch: u32,
    pub hint: Rc<RoutingHint>,
}

/// Excluded from the trace hash: the hint follows from the request and epoch, which are hashed.
impl Hash for RoutingHint {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// The latest rejection from each group that an operation has tried.
#[derive(Clone, Debug, Default)]
pub struct Rejections(BTreeMap<GroupId, Rejection>);

impl Rejections {
    /// Records a rejection and returns the group to try next. `None` stands for the owner in the
    /// client's own configuration, whose epoch is `client_epoch`.
    pub fn next_target(
        &mut self,
        rejection: Rejection,
        client_epoch: u32,
    ) -> Option<&ReplicaGroup> {
        let mut group = rejection.hint.group;
        self.0.insert(group, rejection);
        // Follow the chain of hints. The bound on its length ends a cycle.
        for _ in 0..self.0.len() {
            let holder = self.0.get(&group)?.hint.holder.as_ref()?;
            // This group cannot lose the shard until after the client's epoch. The hint is thus no
            // news of a lagging migration, and the client follows its own configuration.
            if holder.handoff_epoch > client_epoch {
                return None;
            }
            // A rejection from before the handoff epoch may only mean that the holder had not yet
            // received the shard. A later one means that it has passed the shard on.
            let holder_rejection = self.0.get(&holder.group.id);
            let may_still_serve =
                holder_rejection.is_none_or(|rejection| rejection.epoch < holder.handoff_epoch);
            if may_still_serve {
                return Some(&holder.group);
            }
            group = holder.group.id;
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
            let (group, holder) = (GroupId(group), Some(Holder { group: holder, handoff_epoch }));
            let hint = Rc::new(RoutingHint { group, shard: ShardId(0), holder });
            next = history.next_target(Rejection { epoch, hint }, 4).map(|target| target.id.0);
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
