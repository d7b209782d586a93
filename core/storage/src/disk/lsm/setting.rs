//! How an LSM is set up.

use super::levels;

/// How runs are merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Compaction {
    /// A level is one run: reads look into few runs, and data is written again more often.
    Levelled = 0,
    /// A level collects runs: data is written once a level, and reads look into more runs.
    Tiered = 1,
}

/// How an LSM is set up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setting {
    /// How runs are merged.
    pub compaction: Compaction,
    /// A memtable is full with so many bytes; a table is as large.
    pub memtable: u64,
    /// A level is so many times as large as the one above, or has so many runs.
    pub fanout: u32,
    /// Bits of a filter for each key; none without a filter.
    pub filter: u32,
    /// Bytes of a block.
    pub block: u32,
    /// Bytes of blocks that stay in memory.
    pub cache: u64,
}

impl Setting {
    /// How many bytes a level may have that is one run.
    #[must_use]
    pub fn limit(&self, level: usize) -> u64 {
        let times = u64::from(self.fanout).saturating_pow(level.max(1) as u32);
        self.memtable.saturating_mul(times)
    }

    /// How many bytes a level may have, if anything bounds them.
    #[must_use]
    pub fn bound(&self, level: usize) -> Option<u64> {
        (level > 0 && self.compaction == Compaction::Levelled).then(|| self.limit(level))
    }

    /// With so many runs of level 0 writes wait.
    #[must_use]
    pub fn most_waiting(&self) -> usize {
        match self.compaction {
            Compaction::Levelled => levels::GATHER * 3,
            Compaction::Tiered => self.fanout as usize * 3,
        }
    }
}
