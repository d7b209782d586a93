//! Replicated state changes for cancelled migrations.

use super::{Phase, Shard, Store};
use crate::configuration::ShardId;

impl Store {
    #[must_use]
    pub fn has_forgone(&self, shard: ShardId, number: u32) -> bool {
        self.forgone.contains_key(&(shard, number))
    }

    #[must_use]
    pub fn is_cancelled(&self, shard: ShardId, number: u32) -> bool {
        self.kept.contains_key(&(shard, number)) || self.has_forgone(shard, number)
    }

    /// Returns false if the shard is already served or the migration already aborted.
    pub fn forgo(&mut self, shard: ShardId, number: u32) -> bool {
        let is_awaited = self.number() < number || self.number() == number && self.awaits(shard);
        if !is_awaited || self.has_forgone(shard, number) {
            return false;
        }
        if self.number() == number {
            self.shards.remove(&shard);
        }
        self.copies.remove(&(shard, number));
        self.forgone.insert((shard, number), ());
        true
    }

    /// Retains the shard. Returns whether serving resumes, or `None` for a duplicate.
    pub fn keep(&mut self, shard: ShardId, number: u32) -> Option<bool> {
        if let Some(parcel) = self.parcels.remove(&(shard, number)) {
            let held = Shard { phase: Phase::Serving, data: parcel.data.clone() };
            self.shards.insert(shard, held);
            return Some(true);
        }
        let is_news = number > self.number() && !self.kept.contains_key(&(shard, number));
        is_news.then(|| {
            self.kept.insert((shard, number), ());
            false
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bugs::Bugs;
    use crate::configuration::{Configuration, Reason};
    use crate::data::Data;
    use crate::store::{Founding, Manner};
    use alloc::rc::Rc;
    use alloc::vec::Vec;
    use shardlab_base::NodeId;
    use shardlab_raft::host::GroupId;

    const SHARD: ShardId = ShardId(0);

    fn owned(number: u32, owner: u32) -> Rc<Configuration> {
        let owners = Rc::from([Some(GroupId(owner))]);
        let (reason, groups) = (Reason::Founded, Rc::default());
        Rc::new(Configuration {
            number,
            reason,
            owners,
            groups,
            regions: None,
            estate: crate::estate::Estate::default(),
        })
    }

    fn founded(group: u32) -> Store {
        let shards = match group {
            1 => Vec::from([(SHARD, Rc::new(Data::default()))]),
            _ => Vec::new(),
        };
        let (first, teller, bugs) = (owned(1, 1), NodeId(0), Bugs::default());
        let mut store = Store::default();
        store.found(&Founding {
            group: GroupId(group),
            first,
            shards,
            teller,
            bugs,
            manner: Manner::default(),
        });
        store
    }

    #[test]
    fn an_old_owner_that_has_not_stopped_serves_all_the_time() {
        let (mut old, mut new) = (founded(1), founded(2));
        assert!(new.forgo(SHARD, 2));
        assert_eq!((old.keep(SHARD, 2), old.keep(SHARD, 2)), (Some(false), None));
        for next in [owned(2, 2), owned(3, 1)] {
            assert!(old.adopt(&next).is_some() && new.adopt(&next).is_some());
            assert!(old.serves(SHARD) && !new.serves(SHARD));
        }
        assert!(old.is_settled() && new.is_settled());
    }

    #[test]
    fn an_old_owner_that_has_stopped_begins_again() {
        let (mut old, mut new) = (founded(1), founded(2));
        assert!(old.adopt(&owned(2, 2)).is_some() && new.adopt(&owned(2, 2)).is_some());
        assert!(!old.serves(SHARD) && new.awaits(SHARD));
        assert!(new.forgo(SHARD, 2) && new.is_settled());
        // The source may already have adopted the configuration that returns the shard.
        assert!(old.adopt(&owned(3, 1)).is_some() && old.awaits(SHARD));
        assert_eq!(old.keep(SHARD, 2), Some(true));
        assert!(old.serves(SHARD) && old.is_settled() && old.parcels().next().is_none());
    }
}
