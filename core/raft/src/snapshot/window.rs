//! Flow control for one snapshot transfer: go-back-N with a delay-based window, after TCP Vegas.
//!
//! Chunks share links with heartbeats, so a fixed window that fills a fast link would cause
//! elections on a slow one. A transfer of several chunks therefore opens with an empty one, which
//! measures the round-trip time of the idle link. Whatever a later chunk takes beyond that is its
//! *queueing delay*, and the window grows only while that delay is small.
//!
//! For example, with a minimum election timeout of 150 ms, the window doubles in each round trip
//! while chunks queue for less than 30 ms, and halves while they queue for more than 60 ms.
//!
//! The follower accepts chunks only in order. If it reports a gap, or nothing is acknowledged for
//! an election timeout, the window shrinks and everything from the first missing byte is sent
//! again.

use crate::config::Config;
use alloc::collections::VecDeque;
use core::ops::Range;
use shardlab_base::{Duration, Time};

/// The queueing delay below which the window grows, as a percentage of the minimum election
/// timeout.
const TARGET_DELAY_PERCENT: u32 = 20;
/// The queueing delay above which the window shrinks, as a percentage of the target delay.
const EXCESSIVE_DELAY_PERCENT: u32 = 200;

/// A chunk that has been sent and not yet acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct InflightChunk {
    offset: u64,
    sent_at: Time,
    /// The window size when the chunk was sent. `None` for a retransmission, whose round-trip time
    /// is ambiguous (Karn's algorithm).
    window_size: Option<u64>,
}

/// The leader's state for one transfer. Offsets are in bytes from the start of the snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SendWindow {
    /// Limit on `inflight`, in chunks.
    size: u64,
    inflight: VecDeque<InflightChunk>,
    /// The length of the prefix that the follower has confirmed.
    acked_bytes: u64,
    next_offset: u64,
    /// Chunks before this offset have been sent at least once.
    first_unsent_offset: u64,
    /// Round-trip time of the opening chunk; `None` until that is acknowledged.
    base_round_trip: Option<Duration>,
    /// Every chunk behind a gap reports it, but only the first report causes a retransmission.
    retransmitted_gap: Option<u64>,
    /// Start of the retransmission timeout.
    last_progress_at: Time,
}

impl SendWindow {
    pub(crate) fn new(now: Time) -> Self {
        Self {
            size: 1,
            inflight: VecDeque::new(),
            acked_bytes: 0,
            next_offset: 0,
            first_unsent_offset: 0,
            base_round_trip: None,
            retransmitted_gap: None,
            last_progress_at: now,
        }
    }

    /// The byte range to send next, if the window has room. The range then counts as in flight.
    pub(super) fn next_chunk(
        &mut self,
        total_bytes: u64,
        now: Time,
        config: &Config,
    ) -> Option<Range<u64>> {
        let offset = self.next_offset;
        if self.inflight.len() as u64 >= self.size || offset >= total_bytes {
            return None;
        }
        let is_opening =
            self.base_round_trip.is_none() && total_bytes > config.snapshot_chunk_bytes;
        // The opening chunk is empty, so it does not advance the offset.
        if !is_opening {
            self.next_offset = total_bytes.min(offset + config.snapshot_chunk_bytes);
        }
        let is_first_transmission = offset >= self.first_unsent_offset;
        let window_size = is_first_transmission.then_some(self.size);
        self.first_unsent_offset = self.first_unsent_offset.max(self.next_offset);
        self.inflight.push_back(InflightChunk { offset, sent_at: now, window_size });
        Some(offset..self.next_offset)
    }

    /// Handles the reply to the chunk at `chunk_offset`. `received` is the length of the follower's
    /// prefix of the snapshot, which decreases if the follower restarts.
    pub(super) fn on_ack(&mut self, chunk_offset: u64, received: u64, now: Time, config: &Config) {
        let Some(&chunk) = self.inflight.iter().find(|sent| sent.offset == chunk_offset) else {
            return;
        };
        let round_trip = now.since(chunk.sent_at);
        let Some(base_round_trip) = self.base_round_trip else {
            // This was the opening chunk.
            self.base_round_trip = Some(round_trip);
            return self.resume_from(received, now);
        };
        if received > chunk_offset {
            // The follower accepted the chunk.
            self.inflight.retain(|sent| sent.offset >= received);
            self.acked_bytes = received;
            self.next_offset = self.next_offset.max(received);
            self.last_progress_at = now;
            let queueing_delay = Duration(round_trip.0.saturating_sub(base_round_trip.0));
            self.resize(chunk, queueing_delay, config);
        } else if received < chunk_offset && self.retransmitted_gap != Some(received) {
            // An earlier chunk is missing.
            self.retransmitted_gap = Some(received);
            self.size = self.size.div_ceil(2);
            self.resume_from(received, now);
        }
    }

    /// Treats all chunks in flight as lost if none was acknowledged for an election timeout.
    pub(super) fn check_timeout(&mut self, now: Time, config: &Config) {
        if now.since(self.last_progress_at) >= config.min_election_timeout() {
            self.retransmitted_gap = None;
            self.size = 1;
            self.resume_from(self.acked_bytes, now);
        }
    }

    fn resume_from(&mut self, offset: u64, now: Time) {
        self.inflight.clear();
        self.acked_bytes = offset;
        self.next_offset = offset;
        self.last_progress_at = now;
    }

    /// Changes the window by one chunk, and by at most a factor of two per round trip.
    fn resize(&mut self, acked: InflightChunk, queueing_delay: Duration, config: &Config) {
        let Some(size_when_sent) = acked.window_size else { return };
        let target = config.min_election_timeout().scaled(TARGET_DELAY_PERCENT);
        let max_size = config.max_inflight_bytes / config.snapshot_chunk_bytes;
        let max_size = max_size.min(config.max_inflight_appends.into());
        // The chunk was sent one round trip ago, so comparing with the size at that time limits the
        // change per round trip.
        let can_grow = self.size < max_size.min(2 * size_when_sent);
        let can_shrink = self.size > size_when_sent.div_ceil(2);
        if queueing_delay < target && can_grow {
            self.size += 1;
        } else if queueing_delay > target.scaled(EXCESSIVE_DELAY_PERCENT) && can_shrink {
            self.size -= 1;
        }
    }
}
