//! Timers and trace events of ID generators, which receive no messages.

use super::generator::StallReason;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::tagged;
use shardlab_base::{MessageClass, Time};
use shardlab_ids::IdScheme;
use shardlab_runtime::lab::RequestGroup;

/// Has no values, because generators never communicate.
#[derive(Clone, Debug, Hash)]
pub enum Message {}

impl Message {
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match *self {}
    }

    #[must_use]
    pub fn class(&self) -> MessageClass {
        match *self {}
    }
}

/// A command of the scenario to a node, which generates its own load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Request {
    /// Requests per second, in millionths. `None` restores the declared load.
    SetRate(Option<u64>),
}

tagged!(Request { 0 SetRate(rate) });

/// The timer that drives a generator's ticks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Timer {
    /// The next batch is due. The discriminant is part of the trace hash and must not change.
    NextBatch = 3,
}

/// An event that a generator records in the trace.
#[derive(Clone, Debug)]
pub enum GeneratorEvent {
    /// A tick issued, rejected or deferred at least one ID.
    Generated(Rc<IdBatch>),
    /// The generator stopped keeping up, or the reason changed.
    Stalled(StallReason),
}

// Implements `Hash` with fixed variant tags, which keeps trace hashes stable.
tagged!(GeneratorEvent {
    18 Generated(batch),
    19 Stalled(reason),
});

/// The IDs that a generator issued in one tick of its `NextBatch` timer.
#[derive(Clone, Debug)]
pub struct IdBatch {
    /// The true time at which the generator read its clock. The batch is traced later, once the
    /// count of issued IDs is on disk.
    pub generated_at: Time,
    /// The time that the generator's own clock showed at `generated_at`.
    pub clock_reading: Time,
    pub scheme: IdScheme,
    pub worker_id: u32,
    /// Entries per page of the simulated database index into which the IDs are inserted.
    pub page_capacity: u32,
    /// Whether the cluster issues `unlimited ids`, so that the index cannot keep them all.
    pub is_unlimited: bool,
    /// In generation order.
    pub ids: Vec<u128>,
    /// The number of new requests in this tick.
    pub arrived: u32,
    /// The requests that `ids` answer. Each has waited for the disk, and perhaps for the clock.
    pub served: Vec<RequestGroup>,
    /// The number of IDs refused in this tick, for example because the clock went backwards.
    pub rejected: u32,
    /// The number of IDs newly postponed in this tick until the clock advances.
    pub deferred: u32,
}

impl Hash for IdBatch {
    /// Omits `generated_at`, because the trace already contains that time in the timer's event,
    /// and the fields that concern only the metrics.
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self {
            generated_at: _,
            clock_reading: _,
            is_unlimited: _,
            arrived: _,
            served: _,
            scheme,
            worker_id,
            page_capacity,
            ids,
            rejected,
            deferred,
        } = self;
        (scheme, worker_id, page_capacity, ids, rejected, deferred).hash(state);
    }
}

/// The disk write: the total number of IDs issued.
#[derive(Clone, Copy, Debug)]
pub struct IssuedCount(pub u64);
