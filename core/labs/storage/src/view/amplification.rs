//! Textbook estimates of amplification, which the page shows beside the measurements.
//!
//! An LSM tree writes each entry once to the WAL and once to level 0. With fanout T, leveled
//! compaction then costs between T/2 and T + 1 writes at each deeper level, because it also
//! rewrites the entries that are already there. Tiered compaction costs at most one. For example,
//! leveled compaction with a fanout of 4 and two deeper levels writes each byte 6 to 12 times.
//!
//! A B-tree writes at worst one page per update, and ours first copies that page to a doublewrite
//! journal. The crate's root defines the three kinds of amplification.

use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::fraction_millionths;
use shardlab_storage::disk::lsm::{CompactionStyle, LsmConfig};
use shardlab_storage::disk::{Btree, DiskEngine, EngineConfig, Lsm};

/// A lower and an upper estimate in millionths, which are serialized as an array of two.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(into = "[i64; 2]")]
pub struct AmplificationRange {
    pub low: i64,
    pub high: i64,
}

impl From<AmplificationRange> for [i64; 2] {
    fn from(range: AmplificationRange) -> Self {
        [range.low, range.high]
    }
}

fn between(low: i64, high: i64) -> AmplificationRange {
    AmplificationRange { low, high }
}

/// The range in which each kind of amplification should lie.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ExpectedAmplification {
    pub write: AmplificationRange,
    /// Blocks or pages accessed per point read of an existing key.
    pub read: AmplificationRange,
    pub space: AmplificationRange,
}

/// An amplification factor of 1, in millionths.
const ONE: i64 = 1_000_000;
/// The writes of an LSM entry before any compaction: one to the WAL and one to level 0.
const WRITES_BEFORE_COMPACTION: i64 = 2;
/// The blocks that a read costs with Bloom filters: one, plus an allowance for false positives.
const FILTERED_READ: i64 = ONE * 11 / 10;
/// How full a B-tree's pages are under random inserts (ln 2; Yao, 1978).
const TYPICAL_FILL_PERCENT: u64 = 69;

/// Estimates amplification at the engine's current depth. `entry_bytes` is the size of one entry.
#[must_use]
pub fn expected(
    engine: &DiskEngine,
    config: &EngineConfig,
    entry_bytes: u64,
) -> ExpectedAmplification {
    match (config, engine) {
        (EngineConfig::Lsm(lsm), DiskEngine::Lsm(tree)) => expected_for_lsm(tree, lsm),
        (EngineConfig::Btree(btree), DiskEngine::Btree(tree)) => {
            expected_for_btree(tree, btree.page_bytes, entry_bytes)
        }
        // The configuration does not match the engine.
        _ => ExpectedAmplification::default(),
    }
}

fn expected_for_lsm(tree: &Lsm, config: &LsmConfig) -> ExpectedAmplification {
    let runs_by_level = &tree.levels().runs_by_level;
    let deeper_levels = runs_by_level.len().saturating_sub(1) as i64;
    let run_count: usize = runs_by_level.iter().map(Vec::len).sum();
    let fanout = i64::from(config.fanout);
    let writes = |by_compaction: i64| ONE * (WRITES_BEFORE_COMPACTION + by_compaction);
    // A memtable hit reads no block. Without filters, any other read may cost one block per run.
    let has_filters = config.bloom_bits_per_key > 0;
    let read = between(0, if has_filters { FILTERED_READ } else { ONE * run_count as i64 });
    match config.compaction {
        CompactionStyle::Levelled => ExpectedAmplification {
            write: between(
                writes(deeper_levels * fanout / 2),
                writes(deeper_levels * (fanout + 1)),
            ),
            read,
            // The upper levels, about 1/T of the last, may all overwrite keys that it holds.
            space: between(ONE, ONE + ONE / fanout),
        },
        CompactionStyle::Tiered => ExpectedAmplification {
            write: between(writes(0), writes(deeper_levels)),
            read,
            // Each of the T runs in the last level may hold a version of every key.
            space: between(ONE, ONE * fanout),
        },
    }
}

fn expected_for_btree(tree: &Btree, page_bytes: u32, entry_bytes: u64) -> ExpectedAmplification {
    let entries_per_page = fraction_millionths(u64::from(page_bytes), entry_bytes.max(1));
    // `tree.height()` excludes the leaf level.
    let pages_per_lookup = ONE * i64::from(tree.height() + 1);
    let inverse_fill = fraction_millionths(100, TYPICAL_FILL_PERCENT);
    ExpectedAmplification {
        // One WAL write, plus the page and its journal copy. At best all of a page's entries share
        // those two writes; at worst one entry pays for them.
        write: between(3 * ONE, ONE + 2 * entries_per_page),
        read: between(pages_per_lookup, pages_per_lookup),
        // From full pages to twice the size at the typical fill.
        space: between(ONE, 2 * inverse_fill),
    }
}
