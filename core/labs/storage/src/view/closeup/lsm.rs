//! The memtables and files of an LSM tree, and the ones that a read of some key must consult.
//!
//! A read searches the runs from the newest to the oldest, and stops at the first entry for its
//! key. For example, a read of key 7 may miss in the memtable, skip a file in level 0 because of
//! its Bloom filter, and find the key in level 1. The same pass marks each entry whose key a newer
//! run has already shown as superseded. Such entries take up space until a compaction drops them.

use super::EntryView;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_storage::disk::entry::sort_and_keep_newest;
use shardlab_storage::disk::lsm::table::SsTable;
use shardlab_storage::disk::wal::Wal;
use shardlab_storage::disk::{Block, Entry, Files, Key, Lsm};

/// A memtable, or a sequence of files whose key ranges do not overlap.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SortedRunView {
    pub place: RunPlace,
    /// A memtable counts as one file.
    pub files: Vec<SortedFile>,
}

/// The position of a run in the tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum RunPlace {
    Memtable,
    /// The full memtable that is being flushed.
    Frozen,
    Level(usize),
}

/// The entries of an SSTable or a memtable, in key order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SortedFile {
    pub entries: Vec<EntryView>,
    /// The file is an input of the running compaction.
    pub is_compacting: bool,
    /// The file has a Bloom filter. A memtable never has one.
    pub has_filter: bool,
    /// `None` if the read ends earlier, if its key is outside the file's range, or if the tree has
    /// changed since the read began.
    pub lookup: Option<Lookup>,
}

/// The result of asking one file for a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Lookup {
    /// The Bloom filter rules the key out, so no block is read.
    Filtered,
    /// The file was searched in vain, because it has no filter or the filter gave a false positive.
    Missed,
    /// The file has a value for the key, which ends the read.
    Found,
    /// The file has a tombstone, which ends the read and hides any older value.
    Deleted,
}

/// A visit of all files from the newest to the oldest.
#[derive(Default)]
struct Walk {
    /// The key of the read, until it is found.
    sought: Option<Key>,
    /// The keys of the files visited so far, which supersede those of all older files.
    seen_keys: BTreeSet<Key>,
}

impl Walk {
    /// `table` is `None` for a memtable.
    fn visit(&mut self, entries: &[Entry], table: Option<&SsTable>) -> SortedFile {
        let lookup = self.look_up(entries, table);
        let entries = entries.iter().map(|entry| EntryView {
            is_superseded: !self.seen_keys.insert(entry.key),
            ..EntryView::from(entry)
        });
        let has_filter = table.is_some_and(|table| table.filter.bytes() > 0);
        SortedFile { entries: entries.collect(), is_compacting: false, has_filter, lookup }
    }

    fn look_up(&mut self, entries: &[Entry], table: Option<&SsTable>) -> Option<Lookup> {
        let key = self.sought.filter(|key| table.is_none_or(|table| table.overlaps(*key, *key)))?;
        if table.is_some_and(|table| !table.filter.may_contain(key)) {
            return Some(Lookup::Filtered);
        }
        let Some(entry) = entries.iter().find(|entry| entry.key == key) else {
            return Some(Lookup::Missed);
        };
        self.sought = None;
        Some(if entry.is_tombstone() { Lookup::Deleted } else { Lookup::Found })
    }
}

/// The entries in a table's file or a WAL segment.
fn read_entries(files: &Files, file: u32) -> Vec<Entry> {
    let mut entries = Vec::new();
    for block in files.intact_prefix(file) {
        match block {
            Block::Data(data) => entries.extend_from_slice(data),
            Block::WalRecord(record) => entries.extend_from_slice(record),
            _ => {}
        }
    }
    entries
}

/// Freezing a memtable starts a new WAL segment, so the frozen entries are those of the segments
/// that precede the `active` memtable's.
fn frozen_entries(files: &Files, active: &[Entry]) -> Vec<Entry> {
    let segments = Wal::recover(files, /* first_segment */ 0).segments;
    let contents = segments.into_iter().map(|segment| read_entries(files, segment));
    let older = contents.take_while(|logged| !logged.iter().any(|entry| active.contains(entry)));
    let mut entries = older.flatten().collect();
    sort_and_keep_newest(&mut entries);
    entries
}

/// Lists the runs from the newest to the oldest. The lookups repeat the search for `read_key` in
/// the present tree, so the caller must check that the read saw this `TreeVersion`.
pub(super) fn runs(tree: &Lsm, files: &Files, read_key: Option<Key>) -> Vec<SortedRunView> {
    let mut walk = Walk { sought: read_key, ..Walk::default() };
    let mut in_memory = |place, entries: &[Entry]| SortedRunView {
        place,
        files: Vec::from([walk.visit(entries, None)]),
    };
    let active: Vec<Entry> = tree.memtable().entries.values().copied().collect();
    let mut runs = Vec::from([in_memory(RunPlace::Memtable, &active)]);
    if tree.flush_progress().is_some() {
        runs.push(in_memory(RunPlace::Frozen, &frozen_entries(files, &active)));
    }
    let inputs = tree.compaction_plan().map_or_default(|plan| plan.inputs.as_slice());
    for (level, level_runs) in tree.levels().runs_by_level.iter().enumerate() {
        let place = RunPlace::Level(level);
        if level_runs.is_empty() {
            runs.push(SortedRunView { place, files: Vec::new() });
        }
        for run in level_runs {
            let tables = run.iter().map(|table| SortedFile {
                is_compacting: inputs.iter().any(|input| input.file == table.file),
                ..walk.visit(&read_entries(files, table.file), Some(table))
            });
            runs.push(SortedRunView { place, files: tables.collect() });
        }
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tombstone_ends_a_read_and_supersedes_the_value() {
        let mut walk = Walk { sought: Some(7), ..Walk::default() };
        assert_eq!(walk.visit(&[], None).lookup, Some(Lookup::Missed));
        let newer = walk.visit(&[Entry { key: 7, seq: 2, value_len: None }], None);
        let older = walk.visit(&[Entry { key: 7, seq: 1, value_len: Some(10) }], None);
        assert_eq!((newer.lookup, older.lookup), (Some(Lookup::Deleted), None));
        assert!(older.entries[0].is_superseded && !newer.entries[0].is_superseded);
    }
}
