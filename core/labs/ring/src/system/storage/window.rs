//! Congestion control for bulk transfers, after LEDBAT (RFC 6817).
//!
//! Batches share a node's network card with its heartbeat acknowledgements. A fixed window that
//! fills a fast card delays those messages by seconds on a slow one. The controller would then
//! suspect the sender and abort the migration, on every attempt.
//!
//! The sender therefore starts with a small window and measures how long each message takes. The
//! smallest delay so far is that of an idle path, and any excess is time spent in a queue. The
//! window doubles per round trip while the excess is below a target, and shrinks above twice the
//! target. For example, with a target of 50 ms and a card of 100 kB/s, it settles at 5 to 10 kB.

use alloc::collections::BTreeMap;
use shardlab_base::{Duration, NodeId};

/// The window is divided among this many messages.
pub(super) const MAX_IN_FLIGHT_MESSAGES: usize = 4;

const MIN_WINDOW_BYTES: u64 = 2_000;
const MAX_WINDOW_BYTES: u64 = 256_000;

/// A measurement of the path to one peer.
#[derive(Clone, Copy, Debug)]
pub(super) struct DelaySample {
    pub(super) peer: NodeId,
    /// The arrival time minus the send time. The two may come from different clocks, whose offset
    /// cancels out when samples are compared.
    pub(super) delay_micros: i64,
    /// The size of the measured message.
    pub(super) bytes: u64,
}

/// The limit on the unacknowledged bytes of one transfer.
#[derive(Clone, Debug)]
pub(super) struct SendWindow {
    bytes: u64,
    /// The smallest delay so far to each peer, which stands for an idle path.
    base_delay_micros: BTreeMap<NodeId, i64>,
}

impl Default for SendWindow {
    fn default() -> Self {
        Self { bytes: MIN_WINDOW_BYTES, base_delay_micros: BTreeMap::new() }
    }
}

impl SendWindow {
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The size of one message. This is a soft limit: the last item may exceed it.
    pub(super) fn message_bytes(&self) -> u64 {
        self.bytes / MAX_IN_FLIGHT_MESSAGES as u64
    }

    /// One round trip acknowledges a whole window. Adding the size of each message thus doubles the
    /// window per round trip, and subtracting half of it halves the window.
    pub(super) fn adjust(&mut self, sample: DelaySample, target_delay: Duration) {
        let base = self.base_delay_micros.entry(sample.peer).or_insert(sample.delay_micros);
        *base = sample.delay_micros.min(*base);
        let queueing_delay = Duration(sample.delay_micros.abs_diff(*base));
        if queueing_delay <= target_delay {
            self.bytes = (self.bytes + sample.bytes).min(MAX_WINDOW_BYTES);
        } else if self.bytes == MIN_WINDOW_BYTES {
            // So small a window builds no queue, which means that the path itself has slowed down.
            *base = sample.delay_micros;
        } else if queueing_delay > target_delay + target_delay {
            self.bytes = self.bytes.saturating_sub(sample.bytes / 2).max(MIN_WINDOW_BYTES);
        }
    }
}
