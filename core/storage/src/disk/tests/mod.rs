//! Model-based and crash tests for the disk engines.

mod crash;
mod driver;
mod model;

use super::engine::{Mistakes, Setting};
use super::{btree, lsm};

/// Small enough that a few hundred writes fill levels and split pages.
pub(crate) fn settings() -> [(&'static str, Setting); 3] {
    let lsm = |compaction| {
        let (memtable, fanout, filter, block, cache) = (400, 3, 10, 120, 600);
        Setting::Lsm(lsm::Setting { compaction, memtable, fanout, filter, block, cache })
    };
    let btree = btree::Setting { page: 256, cache: 2_048, log: 1_500 };
    [
        ("levelled", lsm(lsm::Compaction::Levelled)),
        ("tiered", lsm(lsm::Compaction::Tiered)),
        ("b-tree", Setting::Btree(btree)),
    ]
}

const NONE: Mistakes = Mistakes {
    early_ack: false,
    blind_filter: false,
    early_drop: false,
    early_manifest: false,
    no_journal: false,
    early_cut: false,
    early_collect: false,
};
