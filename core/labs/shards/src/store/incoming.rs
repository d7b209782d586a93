//! A copy at a new owner that is not whole: how far it is, and single writes that came beyond that.

use crate::copy::{Mark, Piece};
use crate::data::{Data, is_next};
use alloc::collections::BTreeMap;
use serde::{Deserialize, Serialize};
use shardlab_storage::Key;

/// A copy that a new owner has, as far as it has come.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Copy {
    pub(super) mark: Mark,
    /// Until the shard is served.
    pub(super) data: Data,
    /// Keys that came out of turn, or that there are not.
    pub(super) fetched: BTreeMap<Key, ()>,
    /// The checksum of what has come in turn since the shard is served.
    pub(super) came: u64,
    /// Versions of single writes that came beyond the mark.
    doubled: BTreeMap<u64, ()>,
    /// There have been such writes.
    is_doubled: bool,
}

impl Copy {
    /// True if it goes on with a piece.
    pub(super) fn goes_on(&self, piece: &Piece) -> bool {
        if piece.clients.is_some() {
            // Single writes may have brought the keys on meanwhile.
            return (self.mark.round, self.mark.client) == (piece.after.round, piece.after.client);
        }
        self.mark == piece.after || self.is_doubled && self.mark.is_within(piece)
    }

    /// A single write has come. In what order they come does not matter.
    pub(super) fn double(&mut self, piece: &Piece, keeps: bool) {
        self.data.merge(&piece.items, &piece.backdated, keeps);
        self.is_doubled = true;
        for item in piece.items.iter() {
            self.doubled.insert(item.version.0, ());
        }
        self.join();
    }

    /// Single writes that follow upon what is there bring the mark on.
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
