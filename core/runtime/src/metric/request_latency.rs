//! Request latency of closed-loop clients, including the requests that never finish.
//!
//! Sampling only successes hides starvation, because the clients that wait longest contribute
//! nothing. The wait of an unfinished request is a lower bound on its latency. It counts as a
//! sample if it exceeds the mean, so that a request that has just begun cannot lower the mean.
//!
//! For example, one client completes nine requests in 10 ms each, while another has waited 910 ms
//! for a lock. The successes alone have a mean of 10 ms, but with that wait the mean is 100 ms.

use super::{Backlog, Histogram};
use alloc::collections::BTreeMap;
use shardlab_base::{Duration, Time};

/// A request that takes at least this long counts as starved.
const STARVATION_THRESHOLD: Duration = Duration::seconds(1);

/// The latencies and outcomes of requests. Each client has at most one open request, which lasts
/// through all of its retries.
#[derive(Clone, Debug, Default)]
pub struct RequestLatency {
    /// The latencies of the successful requests, and the long waits of abandoned ones.
    samples: Histogram,
    /// Start of the first attempt of each client's open request.
    open: BTreeMap<u32, Time>,
    /// The latencies of the successful requests alone.
    successes: Histogram,
    abandoned: u64,
    /// Starved requests that are no longer open.
    starved: u64,
}

impl RequestLatency {
    /// Opens a request, unless the client is retrying an open one.
    pub fn begin(&mut self, client: u32, now: Time) {
        self.open.entry(client).or_insert(now);
    }

    /// Closes a successful request with the latency that its client measured.
    pub fn succeed(&mut self, client: u32, latency: Duration, now: Time) {
        self.close(client, now);
        self.successes.add(latency);
        self.samples.add(latency);
    }

    /// Closes a request that received a final refusal. Refusals are not sampled.
    pub fn refuse(&mut self, client: u32, now: Time) {
        self.close(client, now);
    }

    /// Closes a request whose client stopped waiting for a final outcome.
    pub fn abandon(&mut self, client: u32, now: Time) {
        let Some(wait) = self.close(client, now) else { return };
        self.abandoned += 1;
        if wait > self.samples.mean() {
            self.samples.add(wait);
        }
    }

    pub fn abandon_all(&mut self, now: Time) {
        while let Some((&client, _)) = self.open.first_key_value() {
            self.abandon(client, now);
        }
    }

    /// Returns how long the client has waited, or `None` if it has no open request.
    fn close(&mut self, client: u32, now: Time) -> Option<Duration> {
        let wait = now.since(self.open.remove(&client)?);
        self.starved += u64::from(wait >= STARVATION_THRESHOLD);
        Some(wait)
    }

    fn open_waits(&self, now: Time) -> impl Iterator<Item = Duration> {
        self.open.values().map(move |start| now.since(*start))
    }

    #[must_use]
    pub fn succeeded(&self) -> u64 {
        self.successes.sample_count()
    }

    /// Requests that are open or were abandoned.
    #[must_use]
    pub fn unfinished(&self) -> u64 {
        self.abandoned + self.open.len() as u64
    }

    /// Requests, finished or not, whose client has waited for a second or more.
    #[must_use]
    pub fn starved(&self, now: Time) -> u64 {
        self.starved
            + self.open_waits(now).filter(|wait| *wait >= STARVATION_THRESHOLD).count() as u64
    }

    #[must_use]
    pub fn backlog(&self, now: Time) -> Backlog {
        // Only successes show what an ordinary wait is. If a timeout counted as one, no later
        // request could wait long enough to be stalled.
        let stalled = Backlog::new(&self.successes, self.open_waits(now)).stalled;
        Backlog { answered: self.samples.sample_count(), stalled }
    }

    /// The samples so far, together with the waits of the open requests that exceed their mean.
    #[must_use]
    pub fn histogram(&self, now: Time) -> Histogram {
        let mut histogram = self.samples.clone();
        for wait in self.open_waits(now).filter(|wait| *wait > self.samples.mean()) {
            histogram.add(wait);
        }
        histogram
    }
}
