//! Charges a node simulated CPU time for the work that it does (see `cpu_costs`).
//!
//! A node computes a result within one step, which takes no simulated time. The simulator charges
//! only for messages, so the node holds the result back and sends itself `Message::Work`. Long work
//! is sliced to let heartbeats and other requests interleave, as they would under a preemptive
//! scheduler. For example, a scan that takes 5 ms becomes messages for 2, 2 and 1 ms.
//!
//! The work of schema jobs has a low priority. Its slices are as short as a typical request, so a
//! client's request that arrives during a backfill finds little ahead of it.
//!
//! An overloaded node finishes the work that it has begun before it admits more (see `Admission`).
//! Long work and that of jobs must not use this to shut clients out, so their slices queue with the
//! new requests. A job's slice then grows with its wait, so that the job still makes progress.

use crate::Message;
use crate::system::cpu_costs::{CpuTime, NANOS_PER_MICRO};
use crate::system::machine::ProcessContext;
use alloc::collections::BTreeMap;
use shardlab_base::machine::Admission;
use shardlab_base::{Duration, Time};
use shardlab_sharding::request_cost::TIME_SLICE as REQUEST_TIME_SLICE;

const TIME_SLICE: Duration = Duration::millis(2);
/// The rows of a request count as long work once they have taken this much CPU time.
const LONG_WORK: Duration = Duration::millis(50);
/// The least share of a busy CPU that the work of a job gets, in percent.
const LOW_PRIORITY_SHARE: u32 = 10;
/// Shorter work accumulates until it is worth a message.
const MIN_WORK: Duration = Duration::micros(100);

/// Determines for how long some work may keep other messages waiting.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Priority {
    Normal,
    Low,
}

impl Priority {
    pub(crate) fn low_if(is_background: bool) -> Self {
        if is_background { Self::Low } else { Self::Normal }
    }
}

/// Each slice is a message, so it must be long enough to outweigh the cost of one. The previous
/// slice has `waited` for its turn and its CPU time.
fn low_priority_slice(message_cost: Duration, waited: Duration) -> Duration {
    let shortest = message_cost.scaled(/* percent */ 500).clamp(MIN_WORK, TIME_SLICE);
    shortest.max(waited.scaled(LOW_PRIORITY_SHARE))
}

/// Results that are computed, but held back until their work has been charged.
#[derive(Clone, Debug)]
pub(crate) struct WorkQueue<T> {
    /// The work for earlier results that was too short to be charged.
    uncharged_nanos: u64,
    last_id: u64,
    pending: BTreeMap<u64, HeldResult<T>>,
}

#[derive(Clone, Debug)]
struct HeldResult<T> {
    /// The work that remains after the current slice. The simulator charges for the entries of a
    /// message, so it is counted in those, and follows any change of the node's cost for an entry.
    remaining_entries: u64,
    /// The time that has been charged, including the current slice.
    charged: Duration,
    /// The fixed cost of the request, which is charged before its rows.
    request_time: Duration,
    priority: Priority,
    /// When the current slice entered the CPU's queue.
    queued_at: Option<Time>,
    result: T,
}

impl<T> WorkQueue<T> {
    pub(crate) fn new() -> Self {
        Self { uncharged_nanos: 0, last_id: 0, pending: BTreeMap::new() }
    }

    /// Charges `time`. Returns `result` if it need not wait; otherwise `resume` returns it later.
    pub(crate) fn charge(
        &mut self,
        time: CpuTime,
        priority: Priority,
        result: T,
        ctx: &mut ProcessContext<'_>,
    ) -> Option<T> {
        self.uncharged_nanos = self.uncharged_nanos.saturating_add(time.total_nanos());
        let due = Duration(self.uncharged_nanos / NANOS_PER_MICRO);
        if due < MIN_WORK || time.total_nanos() == 0 {
            return Some(result);
        }
        // Whatever does not fill an entry is carried over to the next result.
        self.uncharged_nanos %= NANOS_PER_MICRO.saturating_mul(ctx.entry_cost.0.max(1));
        self.last_id += 1;
        let request_time = Duration(time.request_nanos / NANOS_PER_MICRO);
        let (charged, queued_at) = (Duration::ZERO, None);
        let remaining_entries = due.0.checked_div(ctx.entry_cost.0).unwrap_or(0);
        let held =
            HeldResult { remaining_entries, charged, request_time, priority, queued_at, result };
        self.pending.insert(self.last_id, held);
        self.resume(self.last_id, ctx)
    }

    /// Handles the arrival of `Message::Work`: starts the next slice, or returns the result after
    /// the last one.
    pub(crate) fn resume(&mut self, id: u64, ctx: &mut ProcessContext<'_>) -> Option<T> {
        let held = self.pending.get_mut(&id)?;
        if held.remaining_entries == 0 {
            return self.pending.remove(&id).map(|held| held.result);
        }
        let waited = ctx.now.since(held.queued_at.replace(ctx.now).unwrap_or(ctx.now));
        let (slice, yields) = match held.priority {
            Priority::Normal if held.charged < held.request_time => (REQUEST_TIME_SLICE, false),
            Priority::Normal => (TIME_SLICE, held.charged >= held.request_time + LONG_WORK),
            Priority::Low => (low_priority_slice(ctx.message_cost, waited), true),
        };
        let entries = (slice.0 / ctx.entry_cost.0.max(1)).clamp(1, held.remaining_entries);
        held.remaining_entries -= entries;
        held.charged = held.charged + Duration(entries * ctx.entry_cost.0);
        let admission = if yields { Admission::NEW_WORK } else { Admission::default() };
        ctx.send_with(ctx.id, Message::Work { id, entries }, admission);
        None
    }

    /// Removes the work with this ID, if `is_unwanted` says so of its result, and returns that.
    pub(crate) fn remove_if(&mut self, id: u64, is_unwanted: impl Fn(&T) -> bool) -> Option<T> {
        let mut removed = self.pending.extract_if(id..=id, |_, held| is_unwanted(&held.result));
        removed.next().map(|(_, held)| held.result)
    }

    pub(crate) fn cancel(&mut self, is_cancelled: impl Fn(&T) -> bool) {
        self.pending.retain(|_, held| !is_cancelled(&held.result));
    }
}
