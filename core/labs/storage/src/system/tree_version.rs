//! Identifies the state of an LSM tree that a read has searched.

use core::hash::{Hash, Hasher};
use shardlab_base::hash::StableHasher;
use shardlab_storage::disk::lsm::Lsm;

/// Identifies the arrangement of a tree's memtables and files, on which the path of a read depends.
///
/// The engine does not record which files a read consults, so the close-up repeats the search. That
/// yields the real path only in the tree that the read saw. For example, a read may find its key in
/// the frozen memtable, whereas the same search finds it in level 0 once the flush has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TreeVersion {
    /// A digest of the files and their levels.
    files: u64,
    /// A stalled write can reach the memtable after a later read has begun.
    logged_writes: u64,
    is_flushing: bool,
}

impl TreeVersion {
    pub(crate) fn of(tree: &Lsm) -> Self {
        let mut hasher = StableHasher::default();
        for (level, runs) in tree.levels().runs_by_level.iter().enumerate() {
            for table in runs.iter().flatten() {
                (level, table.file).hash(&mut hasher);
            }
        }
        Self {
            files: hasher.finish(),
            logged_writes: tree.logged_writes(),
            is_flushing: tree.flush_progress().is_some(),
        }
    }
}
