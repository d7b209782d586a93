//! The rows that the planted bug `early-wal-truncation` puts at risk.
//!
//! The close-up normally reads a frozen memtable from the WAL, and counts a file as deleted as soon as the
//! engine has asked for that. Under this bug, the frozen rows would thus be drawn nowhere, and the
//! log would seem gone while a crash could still replay it. So the rows are read from the table
//! that the flush is writing, and the log from what the disk has completed.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use shardlab_storage::disk::wal::Wal;
use shardlab_storage::disk::{Block, DiskEngine, Files, Lsm};

use super::{EngineCloseup, EntryView, RunPlace, Structure};
use crate::Process;

/// Changes nothing unless a flush is running whose rows have left the WAL.
pub(super) fn reveal(closeup: &mut EngineCloseup, process: &Process, durable_files: &Files) {
    let (Structure::Lsm(runs), DiskEngine::Lsm(tree)) = (&mut closeup.structure, process.engine())
    else {
        return;
    };
    let frozen_run = runs.iter_mut().find(|run| run.place == RunPlace::Frozen);
    let frozen = frozen_run.and_then(|run| run.files.first_mut());
    let Some(frozen) = frozen.filter(|file| file.entries.is_empty()) else { return };
    frozen.entries = flushed_entries(tree, process.files());

    let mut seen_keys = BTreeSet::new();
    for entry in runs.iter_mut().flat_map(|run| &mut run.files).flat_map(|file| &mut file.entries) {
        entry.is_superseded = !seen_keys.insert(entry.key);
    }
    let logged = Wal::recover(durable_files, /* first_segment */ 0).entries;
    // The log may be the only copy of these rows, so it shows as many entries as there are keys.
    closeup.omitted_log_entries = logged.len().saturating_sub(closeup.key_count as usize);
    closeup.log = logged.iter().skip(closeup.omitted_log_entries).map(EntryView::from).collect();
}

/// The entries of the tables that belong to no level yet. Empty during a compaction, whose output
/// cannot be told from that of the flush.
fn flushed_entries(tree: &Lsm, files: &Files) -> Vec<EntryView> {
    let mut entries = Vec::new();
    if tree.compaction_plan().is_some() {
        return entries;
    }
    let tables = tree.levels().runs_by_level.iter().flatten().flatten();
    let installed: BTreeSet<u32> = tables.map(|table| table.file).collect();
    for file in files.file_ids().into_iter().filter(|file| !installed.contains(file)) {
        for block in files.intact_prefix(file) {
            if let Block::Data(data) = block {
                entries.extend(data.iter().map(EntryView::from));
            }
        }
    }
    entries
}
