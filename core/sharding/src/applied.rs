//! Lets metrics and checkers count each log entry once. The trace reports an entry whenever a
//! replica applies it, which every replica does, and does again after a restart.

use alloc::collections::BTreeMap;
use shardlab_raft::Index;
use shardlab_raft::host::GroupId;

/// The highest log index that the trace has shown for each group.
#[derive(Clone, Debug, Default)]
pub struct AppliedIndexes(BTreeMap<GroupId, Index>);

impl AppliedIndexes {
    /// The highest index that any replica of the group has applied.
    #[must_use]
    pub fn highest(&self, group: GroupId) -> Index {
        self.0.get(&group).copied().unwrap_or_default()
    }

    /// Returns true for the first replica to apply `index`.
    pub fn advance(&mut self, group: GroupId, index: Index) -> bool {
        let highest = self.0.entry(group).or_default();
        let is_new = index > *highest;
        *highest = (*highest).max(index);
        is_new
    }
}
