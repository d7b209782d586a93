//! Dates an event, to the second, without the trace.
//!
//! An invariant of a whole history is too costly to evaluate after every event, so nobody sees the
//! moment at which it breaks. Its evidence names the offending events, but those may have left the
//! trace cache. This index takes four bytes per simulated second, which checkpoints share.

use shardlab_base::cow_log::CowLog;
use shardlab_base::{Duration, Time};

const RESOLUTION: Duration = Duration::seconds(1);

/// An index from the sequence number of an event to the second in which it occurred.
#[derive(Clone, Debug, Default)]
pub(super) struct EventTimes {
    /// For each multiple of `RESOLUTION`, the sequence number of the first event after it.
    first_seqs: CowLog<u32>,
}

impl EventTimes {
    /// Notes that the next event is `seq`, and that it occurs no earlier than `at`.
    #[inline]
    pub(super) fn record(&mut self, at: Time, seq: u32) {
        while self.first_seqs.len() as u64 * RESOLUTION.0 < at.0 {
            self.first_seqs.push(seq);
        }
    }

    /// The time of event `seq`, rounded up.
    pub(super) fn time_of(&self, seq: u32) -> Time {
        let elapsed = self.first_seqs.iter_from(0).take_while(|first| **first <= seq);
        Time(elapsed.count() as u64 * RESOLUTION.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_rounded_up_even_before_a_silence() {
        let mut times = EventTimes::default();
        for (millis, seq) in [0, 400, 1_000, 1_001, 59_500].into_iter().zip(0..) {
            times.record(Time::ZERO + Duration::millis(millis), seq);
        }
        let seconds = [0, 1, 2, 3, 4].map(|seq| times.time_of(seq).0 / RESOLUTION.0);
        assert_eq!(seconds, [0, 1, 1, 2, 60]);
    }
}
