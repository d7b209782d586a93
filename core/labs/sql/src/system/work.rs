//! Charges a node simulated CPU time for the rows that it processes.
//!
//! A node computes a result within one step, which takes no simulated time. The simulator charges
//! only for messages, so the node holds the result back and sends itself `Message::Work`. Long work
//! is sliced to let heartbeats and other requests interleave, as they would under a preemptive
//! scheduler. At 1 µs per row, a scan of 5,000 rows becomes messages for 2,000, 2,000 and 1,000
//! rows.
//!
//! The work of schema jobs has a low priority. Its slices are as short as a typical request, so a
//! client's request that arrives during a backfill finds little ahead of it.
//!
//! An overloaded node finishes the work that it has begun before it admits more (see `Admission`).
//! Long work and that of jobs must not use this to shut clients out, so their slices queue with the
//! new requests. A job's slice then grows with its wait, so that the job still makes progress.
//!
//! A row costs the node's current `entry` time, which the cluster's `row` option only presets.

use crate::Message;
use crate::system::machine::ProcessContext;
use alloc::collections::BTreeMap;
use shardlab_base::machine::Admission;
use shardlab_base::{Duration, Time};
use shardlab_sharding::request_cost;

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

    /// Each slice is a message, so it must be long enough to outweigh the cost of one. The
    /// previous slice has `waited` for its turn and its CPU time.
    fn time_slice(self, message_cost: Duration, waited: Duration) -> Duration {
        match self {
            Self::Normal => TIME_SLICE,
            Self::Low => message_cost
                .scaled(/* percent */ 500)
                .clamp(MIN_WORK, TIME_SLICE)
                .max(waited.scaled(LOW_PRIORITY_SHARE)),
        }
    }
}

/// Results that are computed, but held back until their work has been charged.
#[derive(Clone, Debug)]
pub(crate) struct WorkQueue<T> {
    /// Rows of earlier results that were too few to be charged.
    uncharged_rows: u64,
    /// The cost of a row when `uncharged_rows` were processed.
    row_cost: Duration,
    last_id: u64,
    pending: BTreeMap<u64, HeldResult<T>>,
}

#[derive(Clone, Debug)]
struct HeldResult<T> {
    /// The rows that remain to be charged after the current slice.
    remaining_rows: u64,
    /// The rest of the fixed cost of a request, which is charged before its rows.
    request_time: Duration,
    priority: Priority,
    /// The CPU time that has been charged for rows.
    row_time: Duration,
    /// When the current slice entered the CPU's queue.
    queued_at: Option<Time>,
    result: T,
}

impl<T> HeldResult<T> {
    fn new(remaining_rows: u64, request_time: Duration, priority: Priority, result: T) -> Self {
        Self {
            remaining_rows,
            request_time,
            priority,
            row_time: Duration::ZERO,
            queued_at: None,
            result,
        }
    }
}

impl<T> WorkQueue<T> {
    pub(crate) fn new() -> Self {
        Self { uncharged_rows: 0, row_cost: Duration::ZERO, last_id: 0, pending: BTreeMap::new() }
    }

    /// Charges for `rows`. Returns `result` if it need not wait; otherwise `resume` returns it
    /// later.
    pub(crate) fn charge(
        &mut self,
        rows: u64,
        priority: Priority,
        result: T,
        ctx: &mut ProcessContext<'_>,
    ) -> Option<T> {
        // The remainder from before a change of cost is negligible, but would not be at the new
        // cost.
        if self.row_cost != ctx.entry_cost {
            self.row_cost = ctx.entry_cost;
            self.uncharged_rows = 0;
        }
        self.uncharged_rows += rows;
        if self.uncharged_rows.saturating_mul(ctx.entry_cost.0) < MIN_WORK.0 {
            return Some(result);
        }
        self.last_id += 1;
        let remaining_rows = core::mem::take(&mut self.uncharged_rows);
        let held = HeldResult::new(remaining_rows, Duration::ZERO, priority, result);
        self.pending.insert(self.last_id, held);
        self.resume(self.last_id, ctx)
    }

    /// Holds the result of a request that costs `request_time` besides its `rows`. The caller
    /// starts the work by passing the returned ID to `resume`.
    pub(crate) fn hold_request(&mut self, request_time: Duration, rows: u64, result: T) -> u64 {
        self.last_id += 1;
        let held = HeldResult::new(rows, request_time, Priority::Normal, result);
        self.pending.insert(self.last_id, held);
        self.last_id
    }

    /// Handles the arrival of `Message::Work`: starts the next slice, or returns the result after
    /// the last one.
    pub(crate) fn resume(&mut self, id: u64, ctx: &mut ProcessContext<'_>) -> Option<T> {
        let HeldResult {
            remaining_rows: remaining,
            request_time,
            priority,
            row_time,
            queued_at,
            ..
        } = self.pending.get_mut(&id)?;
        if let Some(entries) = request_cost::take_slice(request_time, ctx.entry_cost) {
            ctx.send(ctx.id, Message::RequestWork { id, entries });
            return None;
        }
        if *remaining == 0 {
            return self.pending.remove(&id).map(|held| held.result);
        }
        let waited = ctx.now.since(queued_at.replace(ctx.now).unwrap_or(ctx.now));
        let rows = (priority.time_slice(ctx.message_cost, waited).0 / ctx.entry_cost.0.max(1))
            .clamp(1, *remaining);
        *remaining -= rows;
        let yields = matches!(priority, Priority::Low) || *row_time >= LONG_WORK;
        *row_time = *row_time + Duration(rows.saturating_mul(ctx.entry_cost.0));
        let admission = if yields { Admission::NEW_WORK } else { Admission::default() };
        ctx.send_with(ctx.id, Message::Work { id, rows }, admission);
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
