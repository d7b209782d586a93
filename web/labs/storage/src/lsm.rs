//! Describes an LSM tree for the picture.
//!
//! Each file is a block that spans its key range. A flush adds one wide file to level 0, and a
//! compaction merges overlapping files into narrow ones on the next level. A level has a line for
//! each *sorted run*, which is a sequence of files that do not overlap.

use shardlab_lab_storage::view::inspect::{KeyRange, LsmView, TableView};
use shardlab_layout::unit;

use super::labels::{bytes, fraction};
use super::levels::{Block, Level};
use super::picture::Structure;

/// Levels are listed before they exist, so that a young tree shows where its data will go.
const MIN_LEVELS: usize = 3;

pub(crate) fn structure(lsm: &LsmView) -> Structure {
    let tables = lsm.levels.iter().flat_map(|level| level.runs.iter().flatten());
    let max_key = tables.map(|table| table.key_range.last).max().unwrap_or(0);
    let numbers = 0..lsm.levels.len().max(MIN_LEVELS);
    Structure {
        buffer_name: "Memtable",
        buffer_contents: format!("{} of {}", bytes(lsm.memtable.part), bytes(lsm.memtable.total)),
        buffer_fill: fraction(lsm.memtable.part, lsm.memtable.total),
        write_back: "flush when full",
        write_back_detail: ", then compact the sorted files downward",
        is_writing_back: lsm.flush.is_some(),
        levels: numbers.map(|number| level(lsm, number, max_key.saturating_add(1))).collect(),
    }
}

fn level(lsm: &LsmView, number: usize, key_count: u64) -> Level {
    let name = format!("Level {number}");
    let Some(level) = lsm.levels.get(number).filter(|level| level.bytes.size > 0) else {
        return Level { name, detail: "empty".to_owned(), ..Level::default() };
    };
    let is_compacting = lsm.compaction.is_some_and(|compaction| compaction.source_level == number);
    let detail = if is_compacting { "compacting".to_owned() } else { bytes(level.bytes.size) };
    let runs =
        level.runs.iter().map(|run| run.iter().map(|table| file(table, key_count)).collect());
    let file_count = level.runs.iter().flatten().count();
    let summary = Some(unit::quantity(file_count as u64, "sorted files"));
    Level { name, detail, summary, runs: runs.collect() }
}

fn file(table: &TableView, key_count: u64) -> Block {
    let KeyRange { first, last } = table.key_range;
    let range = format!("{}–{}", unit::with_commas(first), unit::with_commas(last));
    Block {
        left: fraction(first, key_count),
        right: fraction(last.saturating_add(1), key_count),
        is_changing: table.is_compacting,
        labels: vec![format!("keys {range}"), range],
    }
}
