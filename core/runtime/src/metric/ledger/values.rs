//! Losses that the versions on record do not show.
//!
//! The ledger assumes that a copy with the acknowledged version holds the acknowledged value, and
//! that a copy with a higher version holds a newer write. Three things break these assumptions:
//!
//! - In a forked log, two writes share an index, and therefore a version. For example, x = 1 is
//!   acknowledged as entry 3, but a damaged message has given the followers x = 9 as entry 3.
//! - A duplicate request stores an old value under a new version. For example, x = 1 and then x = 2
//!   are acknowledged, and a delayed copy of the first request sets x = 1 again.
//! - An append extends a value from which an acknowledged write has been lost. The result has a new
//!   version, but still lacks that write.
//!
//! For the first case, the ledger keeps a hash of each acknowledged value, with which `is_altered`
//! compares a copy. The client metrics detect the other two from the history of writes, and report
//! them here. A key with a wrong value counts as lost until it is written again.

use super::ReplicaLedger;
use alloc::rc::Rc;
use shardlab_base::hash::StableHasher;
use shardlab_storage::{Item, Key};

impl ReplicaLedger {
    /// Notes the value of an acknowledged write for `is_altered`. This applies only to a replicated
    /// log, because other stores may give one version to concurrent writes.
    ///
    /// `requested_digest` is the hash of the value that the client sent, if the write stores that
    /// value as it is. If a damaged request has stored another one, the write is lost.
    pub fn record_acked_value(&mut self, item: &Item, requested_digest: Option<u64>) {
        if self.logs.is_some()
            && let Some(entry) = self.entries.get_mut(&item.key)
            && entry.highest_acked_version == item.version
        {
            let stored_digest = StableHasher::of(&item.value);
            let digest = requested_digest.unwrap_or(stored_digest);
            entry.acked_value_digest = Some(digest);
            if digest != stored_digest {
                self.record_wrong_value(&item.key);
            }
        }
    }

    /// Counts `key` as lost until it is written again, because its newest version holds a value
    /// that its acknowledged writes do not explain.
    pub fn record_wrong_value(&mut self, key: &Key) {
        Rc::make_mut(&mut self.with_wrong_value).insert(key.clone());
    }

    /// Whether the store is a replicated log, in which a version identifies a single value.
    #[must_use]
    pub fn is_replicated_log(&self) -> bool {
        self.logs.is_some()
    }

    /// Records that the replicas of a log may hold different entries at one index from now on.
    pub fn record_possible_fork(&mut self) {
        self.may_have_forked = true;
    }

    /// Whether a fork or a damaged request may have altered a copy. If not, a caller need not test
    /// every key with `is_altered`.
    #[must_use]
    pub fn may_have_altered_copies(&self) -> bool {
        self.may_have_forked || !self.reported_lost.is_empty() || !self.with_wrong_value.is_empty()
    }

    /// Whether `item` has the highest acknowledged version of its key, but another value.
    #[must_use]
    pub fn is_altered(&self, item: &Item) -> bool {
        let Some(entry) = self.entries.get(&item.key) else { return false };
        self.logs.is_some()
            && entry.highest_acked_version == item.version
            && entry.acked_value_digest.is_some_and(|acked| acked != StableHasher::of(&item.value))
    }

    /// Records that a replica has replaced the acknowledged write of `key` with an earlier one. The
    /// write is lost once no replica has it, or at once if all replicas apply the same log.
    pub fn record_replay(&mut self, key: &Key) {
        let Some(entry) = self.entries.get(key) else { return };
        let mut copies = entry.replicas.iter();
        if self.logs.is_some() || copies.all(|copy| copy.version != entry.highest_acked_version) {
            self.record_wrong_value(key);
        }
    }
}
