//! Caps the rate of closed-loop clients, for `change-rate`.
//!
//! A closed-loop client sends a request when its previous one has finished, so it has no rate that
//! could be set. Instead, the clients share a sequence of start times, and each reserves the next
//! free one. At 100 requests per second, these are 10 ms apart: three clients that finish together
//! wait 0, 10 and 20 ms. Unused times are not saved up, so no burst follows a stall.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::Number;
use shardlab_base::{Duration, Time};

/// The start times that all clients of one workload share. By default there is no cap.
#[derive(Clone, Debug, Default)]
pub struct Pacer {
    interval: Option<Duration>,
    next_start: Time,
    /// Each client's latest reservation.
    reservations: BTreeMap<u32, Reservation>,
}

#[derive(Clone, Copy, Debug)]
struct Reservation {
    /// The time at which the client would have started without a cap.
    earliest: Time,
    start: Time,
}

/// A waiting client whose timer must be set again.
#[derive(Clone, Copy, Debug)]
pub struct Wakeup {
    pub client: u32,
    pub pause: Duration,
}

impl Pacer {
    /// The rate is in millionths of a request per second, and `None` means no cap. Waiting clients
    /// get new start times, because at a low rate their old ones can be minutes away.
    #[must_use]
    pub fn set_rate(&mut self, rate_millionths: Option<u64>, now: Time) -> Vec<Wakeup> {
        // The dividend is a million microseconds per second, times a million for the rate's unit.
        self.interval = rate_millionths.map(|rate| Duration(1_000_000_000_000 / rate.max(1)));
        let mut waiting = Vec::from_iter(core::mem::take(&mut self.reservations));
        waiting.retain(|(_, old)| old.start > now);
        waiting.sort_by_key(|(_, old)| old.start);
        // The next start keeps its time unless that is more than one new interval away. Resetting
        // it to `now` would grant an extra request each time that the rate is set.
        let first_start = waiting.first().map_or(self.next_start, |(_, old)| old.start);
        self.next_start = first_start.min(now + self.interval.unwrap_or(Duration::ZERO));
        let wakeups = waiting.into_iter().map(|(client, old)| Wakeup {
            client,
            pause: self.reserve(client, now, old.earliest.since(now)),
        });
        wakeups.collect()
    }

    /// Records when a client will send its first request. A node learns of a cap only after it has
    /// booted, and `set_rate` can postpone only the starts that it knows of.
    pub fn record_first_start(&mut self, client: u32, start: Time) {
        self.reservations.insert(client, Reservation { earliest: start, start });
    }

    /// Reserves a start time at least `min_pause` from now, and returns the pause until then.
    pub fn reserve(&mut self, client: u32, now: Time, min_pause: Duration) -> Duration {
        let Some(interval) = self.interval else { return min_pause };
        let earliest = now + min_pause;
        let start = self.next_start.max(earliest);
        self.next_start = start + interval;
        self.reservations.insert(client, Reservation { earliest, start });
        start.since(now)
    }
}

/// The text of a `change-rate` request in the trace.
#[must_use]
pub fn describe_rate_change(rate_millionths: Option<u64>) -> String {
    match rate_millionths {
        Some(rate) => format!("change the rate to {}", Number::rate(rate.into()).format()),
        None => "restore the declared rate".into(),
    }
}
