//! What was ordered about moves: which stand still, which were cancelled, and how fast copies may go.
//!
//! Orders are configurations without a change of owners, so every machine learns of them, one that was off among them. It
//! counts what was ordered last, also if a group has not come so far.

use super::configuration::{Configuration, Reason, ShardId};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;

/// The orders that hold.
#[derive(Clone, Debug, Default)]
pub struct Pace {
    /// Shards whose copies stand still.
    paused: BTreeMap<ShardId, ()>,
    /// Moves that were cancelled, by the configurations that had ordered them.
    cancelled: BTreeMap<(ShardId, u32), ()>,
    /// So many bytes a second.
    pub limit: Option<u64>,
}

/// The last configuration, of these in order, with which a shard got another owner.
#[must_use]
pub fn last_move(known: &[Rc<Configuration>], shard: ShardId) -> Option<&Rc<Configuration>> {
    let changes = |pair: &&[Rc<Configuration>]| pair[0].owner(shard) != pair[1].owner(shard);
    known.windows(2).rev().find(changes).map(|pair| &pair[1])
}

impl Pace {
    /// Learns of the next configuration. `ordered` tells with which one a shard got its last owner before.
    pub fn learn(&mut self, next: &Configuration, ordered: impl FnOnce(ShardId) -> Option<u32>) {
        match next.reason {
            Reason::Pause(shard) => drop(self.paused.insert(shard, ())),
            Reason::Resume(shard) => drop(self.paused.remove(&shard)),
            Reason::Throttle(limit) => self.limit = limit,
            Reason::Cancel(shard, _) => {
                if let Some(number) = ordered(shard) {
                    self.cancelled.insert((shard, number), ());
                }
                self.paused.remove(&shard);
            }
            // Nobody can name it any more, and its groups would wait for its copy for ever.
            Reason::Merge(_, gone) => drop(self.paused.remove(&gone)),
            _ => {}
        }
    }

    /// True if the copy of a shard stands still.
    #[must_use]
    pub fn is_paused(&self, shard: ShardId) -> bool {
        self.paused.contains_key(&shard)
    }

    /// True if a move was cancelled.
    #[must_use]
    pub fn is_cancelled(&self, shard: ShardId, number: u32) -> bool {
        self.cancelled.contains_key(&(shard, number))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_raft::host::GroupId;

    #[test]
    fn a_region_that_was_joined_stands_still_no_more() {
        let mut pace = Pace::default();
        let next = |reason| {
            let (owners, groups) = (Rc::new([Some(GroupId(1)), None]), Rc::default());
            Configuration {
                number: 2,
                reason,
                owners,
                groups,
                regions: None,
                estate: crate::estate::Estate::default(),
            }
        };
        let (left, gone) = (ShardId(0), ShardId(1));
        for shard in [left, gone] {
            pace.learn(&next(Reason::Pause(shard)), |_| None);
        }
        pace.learn(&next(Reason::Merge(left, gone)), |_| None);
        assert!(pace.is_paused(left) && !pace.is_paused(gone));
    }
}
