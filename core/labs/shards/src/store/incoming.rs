//! A partial copy of a shard at the target.

use crate::copy::{Mark, Piece};
use crate::data::{Data, is_next};
use alloc::collections::BTreeMap;
use serde::{Deserialize, Serialize};
use shardlab_storage::Key;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Copy {
    pub(super) mark: Mark,
    /// Staging area until the shard is served.
    pub(super) data: Data,
    /// Keys fetched on demand, including absent ones.
    pub(super) fetched: BTreeMap<Key, ()>,
    /// Covers the in-order chunks received since serving began.
    pub(super) came: u64,
    /// Dual writes beyond the cursor.
    doubled: BTreeMap<u64, ()>,
    is_doubled: bool,
}

impl Copy {
    pub(super) fn goes_on(&self, piece: &Piece) -> bool {
        if piece.clients.is_some() {
            // Dual writes may have advanced the cursor's versions.
            return (self.mark.round, self.mark.client) == (piece.after.round, piece.after.client);
        }
        self.mark == piece.after || self.is_doubled && self.mark.is_within(piece)
    }

    /// Dual writes may arrive in any order.
    pub(super) fn double(&mut self, piece: &Piece, keeps: bool) {
        self.data.merge(&piece.items, &piece.backdated, keeps);
        self.is_doubled = true;
        for item in piece.items.iter() {
            self.doubled.insert(item.version.0, ());
        }
        self.join();
    }

    /// Advances over contiguous dual writes.
    pub(super) fn join(&mut self) {
        if self.mark.round == 0 || self.mark.cursor.is_some() || !self.is_doubled {
            return;
        }
        for version in self.doubled.keys() {
            if is_next(self.mark.from, *version) {
                (self.mark.upto, self.mark.from) = (*version, version + 1);
            }
        }
        let from = self.mark.from;
        self.doubled.retain(|version, ()| *version > from);
    }
}
