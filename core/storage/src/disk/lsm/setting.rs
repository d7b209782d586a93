//! LSM configuration.

use super::levels;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Compaction {
    /// One run per level: low read amplification, high write amplification.
    Levelled = 0,
    /// Several runs per level: low write amplification, high read amplification.
    Tiered = 1,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    pub compaction: Compaction,
    /// Memtable and SSTable size in bytes.
    pub memtable: u64,
    /// Size ratio between levels (levelled) or runs per level (tiered).
    pub fanout: u32,
    /// Bloom filter bits per key; 0 disables filters.
    pub filter: u32,
    /// Block size in bytes.
    pub block: u32,
    /// Block cache size in bytes.
    pub cache: u64,
}

impl Setting {
    /// Target size of a level under levelled compaction.
    #[must_use]
    pub fn limit(&self, level: usize) -> u64 {
        let times = u64::from(self.fanout).saturating_pow(level.max(1) as u32);
        self.memtable.saturating_mul(times)
    }

    /// `None` for levels limited by run count instead of bytes.
    #[must_use]
    pub fn bound(&self, level: usize) -> Option<u64> {
        (level > 0 && self.compaction == Compaction::Levelled).then(|| self.limit(level))
    }

    #[must_use]
    pub fn most_waiting(&self) -> usize {
        match self.compaction {
            Compaction::Levelled => levels::GATHER * 3,
            Compaction::Tiered => self.fanout as usize * 3,
        }
    }
}
