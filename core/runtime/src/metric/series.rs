//! Counters and gauges in equal time buckets.

use alloc::vec::Vec;
use shardlab_base::{Span, Time};

pub const STRETCHES: u64 = 240;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stretch {
    pub good: u32,
    /// Operations with no response or a wrong result.
    pub bad: u32,
    /// Included in `failed` and in the latency totals.
    pub wrong: u32,
    /// Peak number of unavailable keys.
    pub unavailable: u32,
    /// Bytes streamed between nodes.
    pub moved_bytes: u64,
    /// In microseconds.
    pub latency_sum: u64,
    /// In microseconds.
    pub latency_max: u64,
    /// Elections won.
    pub elections: u32,
    /// Log entries known to be committed.
    pub committed: u64,
    pub log: u64,
}

/// Buckets from time zero up to the latest recorded event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Series {
    stretch: u64,
    stretches: Vec<Stretch>,
}

impl Series {
    #[must_use]
    pub fn new(end: Time) -> Self {
        Self { stretch: end.0.div_ceil(STRETCHES).max(1), stretches: Vec::new() }
    }

    #[must_use]
    pub fn stretch(&self) -> Span {
        Span(self.stretch)
    }

    #[must_use]
    pub fn stretches(&self) -> &[Stretch] {
        &self.stretches
    }

    /// The bucket containing `time`, created along with any earlier ones if needed.
    pub fn at(&mut self, moment: Time) -> &mut Stretch {
        let place = (moment.0 / self.stretch).min(STRETCHES) as usize;
        while self.stretches.len() <= place {
            // Gauges carry over; counters start at zero.
            let last = self.stretches.last().copied().unwrap_or_default();
            let Stretch { unavailable, committed, log, .. } = last;
            self.stretches.push(Stretch { unavailable, committed, log, ..Stretch::default() });
        }
        &mut self.stretches[place]
    }
}
