//! Remembers when stale reads occurred, so that the page can mark them without the trace.
//!
//! A weakly consistent store may return thousands of stale reads. Those within a second of the
//! first are therefore counted as one *burst*, and only the first and the latest bursts are kept.
//! For example, stale reads at 4.5 s, 4.9 s and 7 s make a burst of two and a burst of one.

use alloc::vec::Vec;
use shardlab_base::{Duration, Time};

const BURST_DURATION: Duration = Duration::seconds(1);
const MAX_BURSTS: usize = 64;

/// Stale reads that occurred in quick succession.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StaleBurst {
    /// The time at which the first of the reads returned.
    pub at: Time,
    /// The trace event of that response.
    pub seq: u32,
    pub count: u64,
}

/// Adds the stale read that returned in event `seq`.
pub(super) fn record(bursts: &mut Vec<StaleBurst>, at: Time, seq: u32) {
    match bursts.last_mut() {
        Some(last) if at < last.at + BURST_DURATION => last.count += 1,
        _ => bursts.push(StaleBurst { at, seq, count: 1 }),
    }
    if bursts.len() > MAX_BURSTS {
        // The first burst stays, because verdicts cite it as their evidence.
        bursts.remove(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_and_the_latest_bursts_are_kept() {
        let mut bursts = Vec::new();
        for seq in 0..1_000 {
            record(&mut bursts, Time(u64::from(seq) * 500_000), seq);
        }
        assert_eq!(bursts.len(), MAX_BURSTS);
        assert_eq!(bursts[0], StaleBurst { at: Time::ZERO, seq: 0, count: 2 });
        assert_eq!(bursts[MAX_BURSTS - 1].seq, 998);
    }
}
