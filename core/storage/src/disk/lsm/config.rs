//! The settings of an LSM tree, which a scenario chooses, and the limits that follow from them.
//!
//! The parent module defines the terms.

use super::levels;

/// Writes stall when level 0 has this many times the runs that trigger its compaction.
const L0_STALL_FACTOR: usize = 3;

/// How the tree trades the cost of writes against that of reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum CompactionStyle {
    /// One run per level: low read amplification, high write amplification.
    Levelled = 0,
    /// Several runs per level: low write amplification, high read amplification.
    Tiered = 1,
}

/// The settings of an LSM tree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LsmConfig {
    pub compaction: CompactionStyle,
    /// The size at which a memtable is flushed, and at which compaction starts a new SSTable.
    pub memtable_bytes: u64,
    /// Size ratio between levels (levelled) or runs per level (tiered).
    pub fanout: u32,
    /// Bloom filter bits per key; 0 disables filters.
    pub bloom_bits_per_key: u32,
    /// Block size in bytes.
    pub block_bytes: u32,
    /// Block cache size in bytes.
    pub cache_bytes: u64,
}

impl LsmConfig {
    /// Target size of a level under levelled compaction.
    #[must_use]
    pub fn target_bytes(&self, level: usize) -> u64 {
        let multiplier = u64::from(self.fanout).saturating_pow(level.max(1) as u32);
        self.memtable_bytes.saturating_mul(multiplier)
    }

    /// The size at which a level is compacted, or `None` if its number of runs decides that.
    #[must_use]
    pub fn level_capacity(&self, level: usize) -> Option<u64> {
        (level > 0 && self.compaction == CompactionStyle::Levelled)
            .then(|| self.target_bytes(level))
    }

    /// The number of level-0 runs at which memtable flushes stall.
    #[must_use]
    pub fn l0_stall_threshold(&self) -> usize {
        match self.compaction {
            CompactionStyle::Levelled => levels::L0_COMPACTION_TRIGGER * L0_STALL_FACTOR,
            CompactionStyle::Tiered => self.fanout as usize * L0_STALL_FACTOR,
        }
    }
}
