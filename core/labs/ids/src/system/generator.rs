//! A node that generates IDs at a fixed request rate from its wall clock.
//!
//! One event per ID would swamp the simulation at millions of IDs a second. The node therefore
//! ticks at most once per millisecond, and serves all the requests that have become due in one
//! batch. For example, at 2,500 requests a second the batches alternate between two and three IDs,
//! because the half request is carried over.
//!
//! The count of issued IDs is persisted before the batch is traced, so counters survive a crash. As
//! in production generators, the last timestamp is not persisted, so a node that restarts with an
//! earlier clock can repeat IDs. The crate's root defines *tick*, *batch*, *deferred* and
//! *rejected*.

use super::message::{GeneratorEvent, IdBatch, IssuedCount, Message, Request, Timer};
use super::queue::RequestQueue;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Rng;
use shardlab_base::machine::{Context, Input, Machine};
use shardlab_base::{Duration, Time};
use shardlab_ids::{ClockRegressionPolicy, GenerateError, IdGenerator, IdScheme};
use shardlab_runtime::client::{NodeEvent, Reply};

/// The settings of one generator, derived from its cluster's `ids` statement.
#[derive(Clone, Debug)]
pub struct GeneratorConfig {
    pub scheme: IdScheme,
    /// The node's number in its cluster, counted from 1.
    pub worker_id: u32,
    /// The number that most schemes embed in their IDs: `worker_id`, unless the node is a clone.
    pub embedded_worker_id: u32,
    /// Requests per second, times 1,000,000.
    pub rate_millionths: u64,
    /// Total number of requests; `None` if they never end.
    pub request_count: Option<u32>,
    /// Entries per page of the model B-tree index into which the metrics insert the IDs.
    pub page_capacity: u32,
    pub on_clock_regression: ClockRegressionPolicy,
}

/// Simulated time zero: 2026-01-01 00:00 UTC.
pub const START_UNIX_MILLIS: u64 = 1_767_225_600_000;

/// Timestamps count milliseconds, so more frequent ticks would gain nothing.
const MIN_INTERVAL: Duration = Duration::millis(1);
/// Caps the tick interval at about 35 years, so that time arithmetic cannot overflow.
const MAX_INTERVAL_MICROS: u128 = 1 << 50;
/// One request, in the unit of a rate (millionths per second) multiplied by microseconds.
const UNITS_PER_REQUEST: u128 = 1_000_000_000_000;

/// The state machine of one generator.
#[derive(Clone, Debug)]
pub struct GeneratorNode {
    config: Rc<GeneratorConfig>,
    generator: IdGenerator,
    /// The configured rate, unless `change-rate` has set another.
    rate_millionths: u64,
    /// The time between ticks.
    interval: Duration,
    next_tick: Time,
    /// Requests that have arrived so far.
    requested: u64,
    /// The part of a request carried over to the next tick, out of `UNITS_PER_REQUEST`.
    fractional_request: u64,
    /// Requests waiting for the clock to advance; retried on the next tick.
    deferred: u32,
    /// The arrival times of the deferred requests.
    queue: RequestQueue,
    issued: u64,
    last_id: Option<u128>,
    /// Why the previous tick could not issue all its IDs, so that only changes are reported.
    stall: Option<StallReason>,
}

/// The reason why a generator cannot serve all its requests. The discriminants are part of trace
/// hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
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

impl StallReason {
    fn from_error(error: GenerateError) -> Self {
        match error {
            GenerateError::WaitForSequence(_) => Self::SequenceExhausted,
            GenerateError::WaitForClock(_) => Self::WaitingForClock,
            GenerateError::ClockRegression(_) => Self::ClockRegressed,
            GenerateError::Exhausted
            | GenerateError::TimeOutOfRange
            | GenerateError::NodeOutOfRange => Self::FieldOverflow,
        }
    }

    /// Whether the unserved requests wait for a later tick, rather than being rejected.
    fn defers_requests(self) -> bool {
        matches!(self, Self::SequenceExhausted | Self::WaitingForClock)
    }
}

fn tick_interval(rate_millionths: u64) -> Duration {
    let micros_per_request = UNITS_PER_REQUEST / u128::from(rate_millionths.max(1));
    Duration(micros_per_request.clamp(MIN_INTERVAL.0.into(), MAX_INTERVAL_MICROS) as u64)
}

impl GeneratorNode {
    /// Resumes after `issued` IDs. Only that count survives a crash, so every request that got no
    /// ID arrives again, whether it was deferred or rejected.
    fn start(config: &Rc<GeneratorConfig>, issued: u64, ctx: &mut Context<'_, Self>) -> Self {
        let generator = IdGenerator::new(
            config.scheme,
            u64::from(config.embedded_worker_id),
            config.on_clock_regression,
        );
        let mut node = Self {
            config: config.clone(),
            generator: generator.with_issued(issued),
            rate_millionths: config.rate_millionths,
            interval: tick_interval(config.rate_millionths),
            next_tick: ctx.now,
            requested: issued,
            fractional_request: 0,
            deferred: 0,
            queue: RequestQueue::default(),
            issued,
            last_id: None,
            stall: None,
        };
        node.schedule_next(node.interval, ctx);
        node
    }

    #[must_use]
    pub fn scheme(&self) -> IdScheme {
        self.config.scheme
    }

    /// The number of IDs issued, including those before a restart.
    #[must_use]
    pub fn issued(&self) -> u64 {
        self.issued
    }

    /// The number of requests that are waiting for the clock.
    #[must_use]
    pub fn deferred(&self) -> u32 {
        self.deferred
    }

    /// `None` until the first ID since the node started.
    #[must_use]
    pub fn last_id(&self) -> Option<u128> {
        self.last_id
    }

    #[must_use]
    pub fn stall(&self) -> Option<StallReason> {
        self.stall
    }

    fn requests_yet_to_arrive(&self) -> u32 {
        let remaining = |total: u32| u64::from(total).saturating_sub(self.requested) as u32;
        self.config.request_count.map_or(u32::MAX, remaining)
    }

    fn schedule_next(&mut self, pause: Duration, ctx: &mut Context<'_, Self>) {
        if self.requests_yet_to_arrive() > 0 || self.deferred > 0 {
            self.next_tick = ctx.now + pause;
            ctx.set_timer(Timer::NextBatch, pause);
        }
    }

    /// Returns the number of requests that have arrived since the last tick.
    fn admit_requests(&mut self) -> u32 {
        let due = u128::from(self.fractional_request)
            + u128::from(self.rate_millionths) * u128::from(self.interval.0);
        let yet_to_arrive = self.requests_yet_to_arrive();
        let new_requests = (due / UNITS_PER_REQUEST).min(u128::from(yet_to_arrive)) as u32;
        self.fractional_request = (due % UNITS_PER_REQUEST) as u64;
        self.requested += u64::from(new_requests);
        new_requests
    }

    /// Fills `batch` with `count` IDs. Returns the reason if the generator stalls before that.
    fn issue_ids(
        &mut self,
        count: u32,
        batch: &mut IdBatch,
        ctx: &mut Context<'_, Self>,
    ) -> Option<StallReason> {
        let now_millis = unix_millis(ctx.wall);
        for _ in 0..count {
            match self.generator.generate(now_millis, ctx.rng) {
                Ok(id) => batch.ids.push(id),
                Err(error) => return Some(StallReason::from_error(error)),
            }
        }
        None
    }

    /// Serves the new and the deferred requests, until all are done or the generator stalls.
    fn generate_batch(&mut self, ctx: &mut Context<'_, Self>) {
        let new_requests = self.admit_requests();
        let requests = self.deferred.saturating_add(new_requests);
        let mut batch = IdBatch::new(&self.config, ctx.true_time, ctx.wall);
        let stall = self.issue_ids(requests, &mut batch, ctx);
        batch.arrived = new_requests;
        self.queue.push(new_requests, ctx.true_time);
        batch.served = self.queue.pop(batch.ids.len() as u32);
        let unserved = requests - batch.ids.len() as u32;
        if stall.is_some_and(StallReason::defers_requests) {
            // Earlier batches have reported the existing backlog, so only its growth counts.
            batch.deferred = unserved.saturating_sub(self.deferred);
            self.deferred = unserved;
        } else {
            batch.rejected = unserved;
            self.deferred = 0;
            self.queue.clear();
        }
        self.issued += batch.ids.len() as u64;
        self.last_id = batch.ids.last().copied().or(self.last_id);

        // A stall that lasts for many ticks is traced only when it begins.
        if stall != self.stall
            && let Some(reason) = stall
        {
            ctx.trace(GeneratorEvent::Stalled(reason));
        }
        self.stall = stall;
        if !batch.ids.is_empty() {
            ctx.persist(IssuedCount(self.issued));
        }
        if !batch.is_empty() {
            ctx.trace(GeneratorEvent::Generated(Rc::new(batch)));
        }
    }
}

impl Machine for GeneratorNode {
    type Config = Rc<GeneratorConfig>;
    /// The number of IDs issued.
    type Durable = u64;
    type Write = IssuedCount;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Reply = Reply;
    type TraceEvent = NodeEvent<GeneratorEvent>;

    fn boot(config: &Rc<GeneratorConfig>, issued: &u64, ctx: &mut Context<'_, Self>) -> Self {
        Self::start(config, *issued, ctx)
    }

    fn apply_write(durable: &mut u64, IssuedCount(issued): IssuedCount) {
        *durable = issued;
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        match input {
            Input::Timer(Timer::NextBatch) => {
                // Set the timer first: effects after a write wait until it is durable.
                self.schedule_next(self.interval, ctx);
                self.generate_batch(ctx);
            }
            Input::WriteFailed(_) => ctx.halt(),
            Input::Request { request: Request::SetRate(rate), .. } => {
                self.rate_millionths = rate.unwrap_or(self.config.rate_millionths);
                // Keep the progress of the current tick, or frequent changes would starve it.
                let interval = tick_interval(self.rate_millionths);
                let remaining = u128::from(self.next_tick.since(ctx.now).0);
                let pause = remaining * u128::from(interval.0) / u128::from(self.interval.0);
                self.interval = interval;
                self.schedule_next(Duration(pause as u64), ctx);
            }
            Input::Message { message, .. } => match message {},
        }
    }

    /// The count is written atomically, so no part of an interrupted write survives.
    fn tear_write(_: IssuedCount, _: &mut Rng) -> Option<IssuedCount> {
        None
    }

    /// Disk corruption is not modeled for this node.
    fn corrupt(_: &mut u64, _: &mut Rng) -> bool {
        false
    }

    /// The count is modeled as taking no space, so it never fills a size-limited disk.
    fn disk_bytes(_: &u64) -> u64 {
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

/// Converts a simulated time, in microseconds, to Unix milliseconds.
#[must_use]
pub fn unix_millis(now: Time) -> u64 {
    START_UNIX_MILLIS.saturating_add(now.0 / 1_000)
}

impl IdBatch {
    fn new(config: &GeneratorConfig, generated_at: Time, clock_reading: Time) -> Self {
        let GeneratorConfig { scheme, worker_id, page_capacity, .. } = *config;
        Self {
            generated_at,
            clock_reading,
            scheme,
            worker_id,
            page_capacity,
            is_unlimited: config.request_count.is_none(),
            ids: Vec::new(),
            arrived: 0,
            served: Vec::new(),
            rejected: 0,
            deferred: 0,
        }
    }

    /// Whether the tick has nothing at all to report.
    fn is_empty(&self) -> bool {
        self.ids.is_empty() && self.rejected == 0 && self.deferred == 0
    }
}
