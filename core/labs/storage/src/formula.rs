//! Textbook amplification estimates, shown beside the measurements.
//!
//! An LSM tree writes each entry once to the WAL and once to level 0. With fanout T, leveled
//! compaction rewrites T/2 to T other entries with it at each deeper level; tiered compaction
//! writes it once per level. A B-tree writes at worst one page per update, plus a journal copy
//! here. Under random inserts its pages are about 69% full (ln 2; Yao, 1978).

use serde::Serialize;
use shardlab_base::number::part;
use shardlab_storage::disk::lsm::Compaction;
use shardlab_storage::disk::{Engine, Setting};

/// Lower and upper estimate, in millionths.
pub type Span = (i64, i64);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Expected {
    pub write: Span,
    /// For point reads of existing keys.
    pub read: Span,
    pub space: Span,
}

const ONE: i64 = 1_000_000;

/// Estimates amplification at the engine's current depth.
#[must_use]
pub fn expected(engine: &Engine, setting: &Setting, entry: u64) -> Expected {
    match (setting, engine) {
        (Setting::Lsm(lsm), Engine::Lsm(tree)) => {
            let deeper = tree.levels().runs.len().saturating_sub(1) as i64;
            let (fanout, runs) = (
                i64::from(lsm.fanout),
                tree.levels().runs.iter().map(alloc::vec::Vec::len).sum::<usize>(),
            );
            let write = match lsm.compaction {
                Compaction::Levelled => {
                    (ONE * (2 + deeper * fanout / 2), ONE * (2 + deeper * (fanout + 1)))
                }
                Compaction::Tiered => (ONE * 2, ONE * (2 + deeper)),
            };
            // Bloom filters skip nearly all runs that lack the key.
            let read = if lsm.filter > 0 { (0, ONE * 11 / 10) } else { (0, ONE * runs as i64) };
            let space = match lsm.compaction {
                Compaction::Levelled => (ONE, ONE + ONE / fanout),
                Compaction::Tiered => (ONE, ONE * fanout),
            };
            Expected { write, read, space }
        }
        (Setting::Btree(btree), Engine::Btree(tree)) => {
            let page = part(u64::from(btree.page), entry.max(1));
            let height = ONE * i64::from(tree.height() + 1);
            let full = part(100, 69);
            Expected {
                write: (3 * ONE, ONE + 2 * page),
                read: (height, height),
                space: (ONE, 2 * full),
            }
        }
        _ => Expected { write: (0, 0), read: (0, 0), space: (0, 0) },
    }
}
