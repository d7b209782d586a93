//! The CPU time that a storage node spends on each request that it serves.
//!
//! A real server saturates at thousands of requests a second, which is more than a browser can
//! simulate in real time. Raising the cost of every message or row would also slow heartbeats and
//! migrations to a crawl. The cluster option `request 25ms` instead charges only the replica that
//! answers a request, so that a machine saturates at 40 requests a second.
//!
//! The simulator charges CPU time for the entries of a message. A node therefore holds its response
//! back while it sends itself messages with enough entries. The time is cut into slices, so that
//! Raft's messages can interleave as they would under a preemptive scheduler.

use shardlab_base::Duration;
use shardlab_base::text::reader::{ParseResult, Reader};

/// The longest time for which the fixed cost of a request keeps other messages waiting.
pub const TIME_SLICE: Duration = Duration::millis(5);

/// Parses the time after `request`.
pub fn parse(reader: &mut Reader<'_, '_>) -> ParseResult<Duration> {
    let cost = reader.duration("a processing time per request")?;
    if cost > Duration::seconds(1) {
        return reader.expected("a processing time of at most 1s per request");
    }
    Ok(cost)
}

/// Deducts a slice from `remaining`, and returns the number of entries that take as long. Returns
/// `None` when less than one entry's time is left, or if entries are free.
pub fn take_slice(remaining: &mut Duration, entry_cost: Duration) -> Option<u64> {
    let slice = remaining.0.min(TIME_SLICE.0.max(entry_cost.0));
    let entries = slice.checked_div(entry_cost.0).filter(|entries| *entries > 0)?;
    remaining.0 -= entries * entry_cost.0;
    Some(entries)
}
