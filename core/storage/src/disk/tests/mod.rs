//! Model-based and crash tests for the disk engines.

mod crash;
mod driver;
mod model;

use super::engine::{EngineConfig, StorageBugs};
use super::{btree, lsm};

/// Small enough that a few hundred writes fill levels and split pages.
pub(crate) fn configs() -> [(&'static str, EngineConfig); 3] {
    let lsm = |compaction| {
        EngineConfig::Lsm(lsm::LsmConfig {
            compaction,
            memtable_bytes: 400,
            fanout: 3,
            bloom_bits_per_key: 10,
            block_bytes: 120,
            cache_bytes: 600,
        })
    };
    let btree = btree::BtreeConfig { page_bytes: 256, cache_bytes: 2_048, max_wal_bytes: 1_500 };
    [
        ("levelled", lsm(lsm::CompactionStyle::Levelled)),
        ("tiered", lsm(lsm::CompactionStyle::Tiered)),
        ("b-tree", EngineConfig::Btree(btree)),
    ]
}

/// Disables every planted bug, the deliberate defects that tests use to show that they catch
/// errors.
const NO_BUGS: StorageBugs = StorageBugs {
    early_ack: false,
    filter_omits_tombstones: false,
    early_tombstone_drop: false,
    early_manifest: false,
    no_journal: false,
    early_wal_truncation: false,
    gc_ignores_snapshots: false,
};
