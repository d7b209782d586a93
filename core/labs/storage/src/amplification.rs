//! Textbook amplification estimates, shown beside the measurements.
//!
//! An LSM tree writes each entry once to the WAL and once to level 0. With fanout T, leveled
//! compaction rewrites T/2 to T other entries with it at each deeper level; tiered compaction
//! writes it once per level. A B-tree writes at worst one page per update, and ours first copies
//! that page to a doublewrite journal. Under random inserts, pages are about 69% full (ln 2; Yao,
//! 1978).

use serde::Serialize;
use shardlab_base::number::fraction_millionths;
use shardlab_storage::disk::lsm::CompactionStyle;
use shardlab_storage::disk::{DiskEngine, EngineConfig};

/// Lower and upper estimate, in millionths.
pub type AmplificationRange = (i64, i64);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct ExpectedAmplification {
    pub write: AmplificationRange,
    /// Blocks or pages accessed per point read of an existing key.
    pub read: AmplificationRange,
    pub space: AmplificationRange,
}

/// An amplification factor of 1, in millionths.
const ONE: i64 = 1_000_000;

/// Estimates amplification at the engine's current depth.
#[must_use]
pub fn expected(
    engine: &DiskEngine,
    config: &EngineConfig,
    entry_bytes: u64,
) -> ExpectedAmplification {
    match (config, engine) {
        (EngineConfig::Lsm(lsm), DiskEngine::Lsm(tree)) => {
            let levels_below_l0 = tree.levels().runs_by_level.len().saturating_sub(1) as i64;
            let (fanout, runs) = (
                i64::from(lsm.fanout),
                tree.levels().runs_by_level.iter().map(alloc::vec::Vec::len).sum::<usize>(),
            );
            let write = match lsm.compaction {
                CompactionStyle::Levelled => (
                    ONE * (2 + levels_below_l0 * fanout / 2),
                    ONE * (2 + levels_below_l0 * (fanout + 1)),
                ),
                CompactionStyle::Tiered => (ONE * 2, ONE * (2 + levels_below_l0)),
            };
            // A memtable hit reads no block. Otherwise a read costs up to one block per run, or
            // with Bloom filters one block plus a 10% allowance for false positives.
            let read = if lsm.bloom_bits_per_key > 0 {
                (0, ONE * 11 / 10)
            } else {
                (0, ONE * runs as i64)
            };
            let space = match lsm.compaction {
                CompactionStyle::Levelled => (ONE, ONE + ONE / fanout),
                CompactionStyle::Tiered => (ONE, ONE * fanout),
            };
            ExpectedAmplification { write, read, space }
        }
        (EngineConfig::Btree(btree), DiskEngine::Btree(tree)) => {
            let entries_per_page =
                fraction_millionths(u64::from(btree.page_bytes), entry_bytes.max(1));
            // `tree.height()` excludes the leaf level.
            let pages_per_lookup = ONE * i64::from(tree.height() + 1);
            let inverse_fill = fraction_millionths(100, 69);
            ExpectedAmplification {
                // One WAL write, plus the page and its journal copy. At best all of a page's
                // entries share those two writes; at worst one entry pays for them.
                write: (3 * ONE, ONE + 2 * entries_per_page),
                read: (pages_per_lookup, pages_per_lookup),
                // From full pages to twice the size at the typical 69% fill.
                space: (ONE, 2 * inverse_fill),
            }
        }
        // The configuration does not match the engine.
        _ => ExpectedAmplification { write: (0, 0), read: (0, 0), space: (0, 0) },
    }
}
