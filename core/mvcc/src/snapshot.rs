//! The two rules of snapshot isolation: what a transaction sees, and when its write conflicts.
//!
//! A reader should neither wait for writers nor see half of a transaction. It therefore reads the
//! database as it was at one timestamp, together with its own writes. [`Snapshot::read`] is this
//! *visibility rule*.
//!
//! A writer may have computed its value from what it saw. If another transaction has committed a
//! write to the same key since, overwriting that would lose an update. [`Snapshot::conflict`] finds
//! such a write, and the first committer wins. The caller takes the key's lock before it asks, so
//! that no further commit can come in between. The crate root has an example of both rules.
//!
//! The intents of other transactions play no part. Their writers will commit after the snapshot,
//! unless they have already prepared, in which case the caller must wait for their outcome.

use crate::{Intents, SeqSet, VersionHistory};

/// One transaction's view of a table.
#[derive(Debug)]
pub struct Snapshot<'a, K: Ord, T: Ord, V, W> {
    pub timestamp: T,
    /// `None` if the table has no superseded versions.
    pub history: Option<&'a VersionHistory<K, T, V>>,
    /// `None` if the transaction has not written the table.
    pub own_writes: Option<&'a Intents<K, W>>,
    /// The transaction's commands that the reader must not see, such as those of its own statement.
    pub hidden: &'a SeqSet,
}

/// The version of a key that a snapshot sees.
#[derive(Debug, PartialEq, Eq)]
pub enum Visible<'a, V, W> {
    OwnWrite(&'a W),
    /// The version that the first commit after the snapshot replaced.
    Superseded(&'a V),
    /// The latest committed version, which the table itself stores.
    Latest,
}

impl<'a, K: Ord + Clone, T: Ord + Copy, V, W> Snapshot<'a, K, T, V, W> {
    /// The visibility rule: a transaction sees its own last write to a key, and otherwise the last
    /// one that was committed at or before its timestamp.
    pub fn read(&self, key: &K) -> Visible<'a, V, W> {
        if let Some(write) = self.own_writes.and_then(|own| own.latest(key, self.hidden)) {
            return Visible::OwnWrite(write);
        }
        let superseded = self.history.and_then(|history| history.visible_at(key, self.timestamp));
        superseded.map_or(Visible::Latest, Visible::Superseded)
    }

    /// The keys for which `read` may not answer `Latest`, some of them repeatedly. There are usually
    /// few, so a scan reads the table as it is and corrects only these.
    pub fn changed_keys(&self) -> impl Iterator<Item = &'a K> {
        let committed =
            self.history.into_iter().flat_map(|history| history.keys_after(self.timestamp));
        committed.chain(self.own_writes.into_iter().flat_map(Intents::keys))
    }

    /// The write conflict rule: the history's entry for the latest commit to `key` that the snapshot
    /// does not see. A transaction that has written the key since has already dealt with that commit.
    pub fn conflict(&self, key: &K) -> Option<&'a V> {
        let unseen = self.history?.versions_after(key, self.timestamp).last()?;
        let is_overwritten = self.own_writes.is_some_and(|own| own.contains(key));
        (!is_overwritten).then_some(&unseen.version)
    }
}
