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
            memtable: 400,
            fanout: 3,
            filter: 10,
            block: 120,
            cache: 600,
        })
    };
    let btree = btree::BtreeConfig { page: 256, cache: 2_048, log: 1_500 };
    [
        ("levelled", lsm(lsm::CompactionStyle::Levelled)),
        ("tiered", lsm(lsm::CompactionStyle::Tiered)),
        ("b-tree", EngineConfig::Btree(btree)),
    ]
}

const NO_BUGS: StorageBugs = StorageBugs {
    early_ack: false,
    filter_omits_tombstones: false,
    early_tombstone_drop: false,
    early_manifest: false,
    no_journal: false,
    early_wal_truncation: false,
    early_gc: false,
};
