//! Relaxes real-time order for the reads that are allowed to be stale.
//!
//! In real-time order, a transaction must see every commit that ended before it began. A follower
//! read promises less, so the history treats it as if it had begun earlier by the staleness bound.
//! For example, with a bound of 100 ms, a read that begins at 500 ms must see a commit that ended
//! at 390 ms, but may miss one that ended at 410 ms.

use alloc::{format, string::String, vec::Vec};
use shardlab_base::{Duration, Time, cow_log::CowLog, number::pluralize};

/// The commits that an attempt must see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Freshness {
    /// The attempt must see every commit that ended before it began.
    Current,
    /// The read may miss the commits that ended within the staleness bound before it began.
    FollowerRead,
    /// The read may miss any commit, because `cache-freshness` checks its age instead.
    CacheHit,
}

#[derive(Clone, Copy, Debug)]
struct TimedEvent {
    seq: u32,
    time: Time,
}

/// Translates the staleness bound into sequence numbers, which serve as the times of a history.
#[derive(Clone, Debug, Default)]
pub(super) struct Horizon {
    /// The events within the bound, oldest first.
    events: CowLog<TimedEvent>,
}

impl Horizon {
    /// Records an event, and returns the earliest event that precedes it by at most `bound`.
    pub(super) fn advance(&mut self, seq: u32, time: Time, bound: Duration) -> u32 {
        self.events.push(TimedEvent { seq, time });
        let expired =
            self.events.iter_from(0).take_while(|event| time.since(event.time) > bound).count();
        self.events.drop_front(expired);
        self.events.get(0).map_or(seq, |event| event.seq)
    }
}

/// Counts the reads that were allowed to be stale.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Exemptions {
    follower_reads: u64,
    cache_hits: u64,
}

impl Exemptions {
    pub(super) fn count(&mut self, freshness: Freshness) {
        match freshness {
            Freshness::Current => {}
            Freshness::FollowerRead => self.follower_reads += 1,
            Freshness::CacheHit => self.cache_hits += 1,
        }
    }

    /// The clause with which a verdict names these reads, if there are any.
    pub(super) fn describe(self, bound: Duration) -> Option<String> {
        let Self { follower_reads, cache_hits } = self;
        let mut clauses = Vec::new();
        if follower_reads > 0 {
            let count = pluralize(follower_reads, "autocommit read");
            clauses.push(format!("{count} to be up to {bound} stale"));
        }
        if cache_hits > 0 {
            clauses.push(format!("{} to be of any age", pluralize(cache_hits, "cache hit")));
        }
        (!clauses.is_empty()).then(|| format!(", allowing {}", clauses.join(" and ")))
    }
}
