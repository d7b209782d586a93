//! A node that generates IDs at a fixed request rate from its wall clock.
//!
//! Each tick produces one batch and one trace event. The count of issued IDs is persisted before
//! the batch is emitted, so counters survive a crash. As in production generators, the last
//! timestamp is not persisted.

use super::message::{GeneratorEvent, IdBatch, IssuedCount, Message, Request, Timer};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_base::{Duration, Time};
use shardlab_ids::{ClockRegressionPolicy, GenerateError, IdGenerator, IdScheme};
use shardlab_runtime::client::{NodeEvent, Reply};

#[derive(Clone, Debug)]
pub struct GeneratorConfig {
    pub scheme: IdScheme,
    /// One-based.
    pub worker_id: u32,
    /// Requests per second, times 1,000,000.
    pub rate_millionths: u64,
    /// Total number of requests.
    pub request_count: u32,
    /// Entries per page of the model B-tree index into which the metrics insert the IDs.
    pub page_capacity: u32,
    pub on_clock_regression: ClockRegressionPolicy,
}

/// Simulated time zero: 2026-01-01 00:00 UTC.
pub const START_UNIX_MILLIS: u64 = 1_767_225_600_000;

const MIN_INTERVAL: Duration = Duration::millis(1);
/// Caps the tick interval at about 35 years, so that time arithmetic cannot overflow.
const MAX_INTERVAL_MICROS: u128 = 1 << 50;
/// One request, in the unit of a rate (millionths per second) multiplied by microseconds.
const UNITS_PER_REQUEST: u128 = 1_000_000_000_000;

#[derive(Clone, Debug)]
pub struct GeneratorNode {
    config: Rc<GeneratorConfig>,
    generator: IdGenerator,
    interval: Duration,
    /// Requests that have arrived so far.
    requested: u32,
    /// The part of a request carried over to the next tick, out of `UNITS_PER_REQUEST`.
    fractional_request: u64,
    /// Requests waiting for the clock to advance; retried on the next tick.
    deferred: u32,
    issued: u32,
    last_id: Option<u128>,
    /// Why the previous tick could not issue all its IDs, so that only changes are reported.
    stall: Option<StallReason>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum StallReason {
    /// All IDs of the current millisecond are used.
    SequenceExhausted = 0,
    /// The clock went backwards; requests are deferred.
    WaitingForClock = 1,
    /// The clock went backwards; requests are rejected.
    ClockRegressed = 2,
    /// The timestamp, worker ID or counter does not fit its bit field.
    FieldOverflow = 3,
}

impl GeneratorNode {
    /// Resumes after `issued` IDs.
    fn start(config: &Rc<GeneratorConfig>, issued: u32, ctx: &mut Context<'_, Self>) -> Self {
        let rate_millionths = u128::from(config.rate_millionths.max(1));
        let interval = Duration(
            (UNITS_PER_REQUEST / rate_millionths).clamp(MIN_INTERVAL.0.into(), MAX_INTERVAL_MICROS)
                as u64,
        );
        let generator = IdGenerator::new(
            config.scheme,
            u64::from(config.worker_id),
            config.on_clock_regression,
        );
        let node = Self {
            config: config.clone(),
            generator: generator.with_issued(u64::from(issued)),
            interval,
            requested: issued,
            fractional_request: 0,
            deferred: 0,
            issued,
            last_id: None,
            stall: None,
        };
        node.schedule_next(ctx);
        node
    }

    #[must_use]
    pub fn scheme(&self) -> IdScheme {
        self.config.scheme
    }

    /// Returns the issued count, the deferred count and the last ID.
    #[must_use]
    pub fn counts_and_last_id(&self) -> (u32, u32, Option<u128>) {
        (self.issued, self.deferred, self.last_id)
    }

    #[must_use]
    pub fn stall(&self) -> Option<StallReason> {
        self.stall
    }

    fn schedule_next(&self, ctx: &mut Context<'_, Self>) {
        if self.requested < self.config.request_count || self.deferred > 0 {
            ctx.set_timer(Timer::NextBatch, self.interval);
        }
    }

    fn generate_batch(&mut self, ctx: &mut Context<'_, Self>) {
        let due = u128::from(self.fractional_request)
            + u128::from(self.config.rate_millionths) * u128::from(self.interval.0);
        let new_requests = (due / UNITS_PER_REQUEST)
            .min(u128::from(self.config.request_count.saturating_sub(self.requested)))
            as u32;
        self.fractional_request = (due % UNITS_PER_REQUEST) as u64;
        self.requested += new_requests;
        let mut batch = IdBatch::new(&self.config, ctx.true_time);
        let (mut remaining, mut stall) = (self.deferred + new_requests, None);
        while remaining > 0 {
            match self.generator.generate(unix_millis(ctx.wall), ctx.rng) {
                Ok(id) => {
                    batch.ids.push(id);
                    remaining -= 1;
                }
                Err(GenerateError::WaitUntil(until)) => {
                    let is_next_millisecond = until <= unix_millis(ctx.wall) + 1;
                    stall = Some(if is_next_millisecond {
                        StallReason::SequenceExhausted
                    } else {
                        StallReason::WaitingForClock
                    });
                    // The batch reports only newly deferred requests; earlier batches reported the
                    // rest.
                    batch.deferred = remaining - self.deferred.min(remaining);
                    break;
                }
                Err(error) => {
                    stall = Some(match error {
                        GenerateError::ClockRegression(_) => StallReason::ClockRegressed,
                        _ => StallReason::FieldOverflow,
                    });
                    batch.rejected = remaining;
                    remaining = 0;
                }
            }
        }
        self.deferred = remaining;
        self.issued += batch.ids.len() as u32;
        self.last_id = batch.ids.last().copied().or(self.last_id);
        if let Some(stall) = stall.filter(|_| stall != self.stall) {
            ctx.trace(GeneratorEvent::Stalled(stall));
        }
        self.stall = stall;
        if !batch.is_empty() {
            if !batch.ids.is_empty() {
                ctx.persist(IssuedCount(self.issued));
            }
            ctx.trace(GeneratorEvent::Generated(Rc::new(batch)));
        }
    }
}

impl Machine for GeneratorNode {
    type Config = Rc<GeneratorConfig>;
    /// The number of IDs issued.
    type Durable = u32;
    type Write = IssuedCount;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<GeneratorEvent>;

    fn boot(config: &Rc<GeneratorConfig>, issued: &u32, ctx: &mut Context<'_, Self>) -> Self {
        Self::start(config, *issued, ctx)
    }

    fn apply_write(durable: &mut u32, IssuedCount(issued): IssuedCount) {
        *durable = issued;
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match input {
            Input::Timer(Timer::NextBatch) => {
                // Set the timer first: effects after a write wait until it is durable.
                self.schedule_next(ctx);
                self.generate_batch(ctx);
            }
            Input::WriteFailed(_) => ctx.halt(),
            Input::Request { request, .. } => match request {},
            Input::Message { message, .. } => match message {},
        }
    }

    /// The count is written atomically, so no part of an interrupted write survives.
    fn tear_write(_: IssuedCount, _: &mut Rng) -> Option<IssuedCount> {
        None
    }

    /// Disk corruption is not modeled for this node.
    fn corrupt(_: &mut u32, _: &mut Rng) -> bool {
        false
    }

    /// The count is modeled as taking no space, so it never fills a size-limited disk.
    fn disk_bytes(_: &u32) -> u64 {
        0
    }

    fn message_bytes(message: &Message) -> u64 {
        match *message {}
    }

    /// The size that the simulated disk charges for writing the count.
    fn write_bytes(_: &IssuedCount) -> u64 {
        8
    }
}

#[must_use]
pub fn unix_millis(now: Time) -> u64 {
    START_UNIX_MILLIS.saturating_add(now.0 / 1_000)
}

impl IdBatch {
    fn new(config: &GeneratorConfig, generated_at: Time) -> Self {
        let GeneratorConfig { scheme, worker_id, page_capacity, .. } = *config;
        Self {
            generated_at,
            scheme,
            worker_id,
            page_capacity,
            ids: Vec::new(),
            rejected: 0,
            deferred: 0,
        }
    }

    fn is_empty(&self) -> bool {
        self.ids.is_empty() && self.rejected == 0 && self.deferred == 0
    }
}
