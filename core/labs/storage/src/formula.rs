//! What the literature expects of an engine, beside what is measured.
//!
//! With a fanout of T and L levels below level 0, an entry is written once into the log and once into level 0. *Levelled*, it
//! is then merged into each level, and takes T/2 to T entries along each time. *Tiered*, it is written once in each level.
//! A B-tree writes a page for a changed entry, at worst, and here a copy of it into the journal. Its pages are two thirds
//! full, if keys come by chance (ln 2, Yao 1978).

use serde::Serialize;
use shardlab_base::number::part;
use shardlab_storage::disk::lsm::Compaction;
use shardlab_storage::disk::{Engine, Setting};

/// From so much to so much, in millionths.
pub type Span = (i64, i64);

/// What is expected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Expected {
    /// Of write amplification.
    pub write: Span,
    /// Of read amplification, for reads of keys that are there.
    pub read: Span,
    /// Of space amplification.
    pub space: Span,
}

const ONE: i64 = 1_000_000;

/// What is expected of an engine that is so deep, with entries of so many bytes.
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
            // A filter lets nearly all runs be left out that do not have the key.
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
