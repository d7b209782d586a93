//! Request arrivals and their assignment to clients.
//!
//! A closed loop gives each idle client a new request at once, so a slow database also slows its
//! load and hides its own stalls. An open loop instead draws arrivals from a Poisson process. A
//! request that finds no idle client waits in a queue, where its latency keeps growing, and is
//! *shed* if that is full. For example, at 200 requests per second, a stall of two seconds delays
//! about 400 requests, however few clients there are.
//!
//! In an open loop, retries add to the load. After a burst, many clients abort each other on the
//! same rows, and their retries keep them all busy although the burst is over. Each commit
//! therefore pays for one retry, and without such credit a conflict fails its request. A closed
//! loop needs no budget, because a retry merely takes the place of a new request.

use super::Context;
use super::client::Client;
use crate::script::Request;
use crate::{Origin, Outcome, RequestCost, TrafficEvent, Workload};
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use shardlab_base::{Duration, Rng, Time, fixed};
use shardlab_sql::{Reply, SqlError};

const MAX_QUEUED_REQUESTS: usize = 1_000;
/// Nobody waits longer than this for a request to begin. Serving such requests anyway would keep the
/// database overloaded long after a burst. A scenario that states its `backlog` has no such limit.
const MAX_QUEUE_WAIT: Duration = Duration::seconds(5);
/// By how many the retries of an open loop may outnumber its commits.
const RETRY_BUDGET: u32 = 200;
/// Bounds the work of one event after a set-up that has stalled for hours.
const MAX_SKIPPED_ARRIVALS: u32 = 1_000_000;
const MICROS_PER_SECOND: u128 = 1_000_000;
/// A rate is given in millionths of a request per second.
const MILLION: u128 = 1_000_000;

/// The clients of a workload, by number, and the requests that wait for them.
#[derive(Clone, Debug, Default)]
pub(super) struct ClientPool {
    busy: BTreeMap<u32, Client>,
    /// Longest idle first, which spreads an open loop over all clients.
    idle: VecDeque<u32>,
    /// When each pausing client continues.
    wakeups: BTreeSet<(Time, u32)>,
    queued: VecDeque<Request>,
    /// With a fixed rate or the `from` option, requests have their own random stream, which no
    /// result can perturb. Every cluster then gets the same requests at the same times.
    arrival_rng: Option<Rng>,
    /// The number of requests that `max_requests` still allows.
    remaining_arrivals: u64,
    /// `None` in a closed loop, and after the last arrival.
    next_arrival: Option<Time>,
    /// The end of the workload's duration.
    deadline: Option<Time>,
    /// Consumed sequence numbers, by dataset.
    sequences: BTreeMap<&'static str, u64>,
    /// The number of the latest attempt.
    last_txn: u64,
    /// The retries for which no commit has paid yet.
    unpaid_retries: u32,
}

impl ClientPool {
    /// Starts the arrivals of a workload that was requested at `requested_at`, and is now set up.
    ///
    /// The set-up takes longer in one cluster than in another, which must not shift the arrivals.
    /// They are therefore always drawn from the same moment on. With `from`, the overdue ones arrive
    /// late, and their wait counts as latency. Otherwise they never arrive.
    pub(super) fn start(&mut self, requested_at: Time, seed: u64, cx: &mut Context<'_>) {
        let spec = &cx.generator.spec;
        let origin = spec.start.map_or(requested_at, |from| from.max(requested_at));
        let start = if spec.start.is_some() { origin } else { cx.now };
        let has_own_stream = spec.start.is_some() || spec.rate_millionths.is_some();
        self.idle = (1..=spec.clients).collect();
        self.remaining_arrivals = spec.max_requests.unwrap_or(u64::MAX);
        self.deadline = spec.duration.map(|duration| start + duration);
        self.arrival_rng = has_own_stream.then(|| Rng::derive(seed, origin.0));
        // Attempt numbers are stored in rows as versions. Counting on from the time in microseconds
        // keeps them apart from the versions that an earlier driver has left in the tables.
        self.last_txn = self.last_txn.max(cx.now.0);
        self.schedule_arrival(origin, cx);
        for _ in 0..MAX_SKIPPED_ARRIVALS {
            let Some(missed) = self.next_arrival.filter(|time| *time < start) else { return };
            self.schedule_arrival(missed, cx);
            // A missed request uses up its unique IDs too, so that later ones have the same in every
            // cluster. YCSB's reads, however, assume that all earlier keys exist.
            let workload = &cx.generator.spec.workload;
            let sequence = self.sequences.entry(workload.dataset()).or_default();
            let mut unused = *sequence;
            let sequence =
                if matches!(workload, Workload::Ycsb { .. }) { &mut unused } else { sequence };
            cx.generator.draw(missed, sequence, self.arrival_rng.as_mut().unwrap_or(cx.rng));
        }
        self.schedule_arrival(start, cx);
    }

    /// Adopts a new rate and number of clients. A Poisson process has no memory, so the next
    /// arrival can be drawn again from the present time.
    pub(super) fn on_settings_changed(&mut self, cx: &mut Context<'_>) {
        let clients = 1..=cx.generator.spec.clients;
        self.idle = clients.filter(|id| !self.busy.contains_key(id)).collect();
        self.schedule_arrival(cx.now, cx);
    }

    pub(super) fn stop(&mut self) {
        self.queued.clear();
        self.next_arrival = None;
        self.deadline = None;
    }

    pub(super) fn is_idle(&self) -> bool {
        self.busy.is_empty()
    }

    /// Whether the workload has reached its duration or completed its number of requests.
    pub(super) fn is_exhausted(&self, now: Time) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= now)
            || (self.remaining_arrivals == 0 && self.queued.is_empty() && self.is_idle())
    }

    pub(super) fn next_wakeup(&self) -> Option<Time> {
        let client = self.wakeups.first().map(|(time, _)| *time);
        [client, self.next_arrival, self.deadline].into_iter().flatten().min()
    }

    pub(super) fn add_cost(&mut self, id: u32, cost: &RequestCost) {
        if let Some(client) = self.busy.get_mut(&id) {
            client.cost.add(cost);
        }
    }

    pub(super) fn on_result(
        &mut self,
        id: u32,
        result: &Result<Reply, SqlError>,
        cx: &mut Context<'_>,
    ) {
        let Some(client) = self.busy.get_mut(&id) else { return };
        let is_closed_loop = cx.generator.spec.rate_millionths.is_none();
        let has_retry_budget = is_closed_loop || self.unpaid_retries < RETRY_BUDGET;
        let Some(resume_at) = client.on_result(result, has_retry_budget, cx) else { return };
        self.wakeups.insert((resume_at, id));
        match client.outcome {
            Some(Outcome::Retrying(_)) if !is_closed_loop => self.unpaid_retries += 1,
            Some(Outcome::Committed) => self.unpaid_retries = self.unpaid_retries.saturating_sub(1),
            _ => {}
        }
    }

    /// Lets the clients whose pauses have ended retry or become idle.
    pub(super) fn wake_clients(&mut self, cx: &mut Context<'_>) {
        while let Some(&(_, id)) = self.wakeups.first().filter(|(time, _)| *time <= cx.now) {
            self.wakeups.pop_first();
            match self.busy.remove(&id).filter(Client::will_retry) {
                Some(client) => self.begin_attempt(id, client, Origin::Retry, cx),
                None if id <= cx.generator.spec.clients => self.idle.push_back(id),
                // A change has reduced the number of clients.
                None => {}
            }
        }
    }

    /// Gives queued requests to idle clients, and then creates the requests that are due.
    pub(super) fn admit_requests(&mut self, cx: &mut Context<'_>) {
        while !self.idle.is_empty()
            && let Some(request) = self.queued.pop_front()
        {
            let has_limit = cx.generator.spec.overrides.backlog.is_none();
            if has_limit && cx.now.since(request.arrived_at) > MAX_QUEUE_WAIT {
                cx.emit(TrafficEvent::Expired);
            } else {
                self.assign(request, Origin::Queue, cx);
            }
        }
        let is_closed_loop = cx.generator.spec.rate_millionths.is_none();
        while is_closed_loop && self.remaining_arrivals > 0 && !self.idle.is_empty() {
            self.remaining_arrivals -= 1;
            self.arrive(cx.now, cx);
        }
        while let Some(arrival) = self.next_arrival.filter(|time| *time <= cx.now) {
            self.remaining_arrivals -= 1;
            self.schedule_arrival(arrival, cx);
            self.arrive(arrival, cx);
        }
    }

    fn arrive(&mut self, arrival: Time, cx: &mut Context<'_>) {
        let sequence = self.sequences.entry(cx.generator.spec.workload.dataset()).or_default();
        let request =
            cx.generator.draw(arrival, sequence, self.arrival_rng.as_mut().unwrap_or(cx.rng));
        self.assign(request, Origin::New, cx);
    }

    /// Draws the time of an open loop's next arrival. The gaps of a Poisson process are
    /// exponential, and those of a `steady` workload are equal.
    fn schedule_arrival(&mut self, previous: Time, cx: &mut Context<'_>) {
        self.next_arrival = None;
        if self.remaining_arrivals == 0 {
            return;
        }
        let Some(rate) = cx.generator.spec.rate_millionths else { return };
        let rng = self.arrival_rng.as_mut().unwrap_or(cx.rng);
        // The sample has a mean of 1, in fixed point, so that every platform computes the same gap.
        let sample = if cx.generator.spec.overrides.is_steady {
            u128::from(fixed::ONE)
        } else {
            u128::from(fixed::exponential(rng.next_u64()))
        };
        let fixed_micros = sample * MICROS_PER_SECOND * MILLION / u128::from(rate);
        let one = u128::from(fixed::ONE);
        let rounded_micros = (fixed_micros + one / 2) / one;
        self.next_arrival = Some(previous + Duration(rounded_micros as u64));
    }

    /// Gives a request to an idle client, or else queues or sheds it.
    fn assign(&mut self, request: Request, origin: Origin, cx: &mut Context<'_>) {
        let spec = &cx.generator.spec;
        let max_queued = spec
            .overrides
            .backlog
            .map_or(MAX_QUEUED_REQUESTS, |backlog| backlog * spec.clients as usize);
        if let Some(client) = self.idle.pop_front() {
            self.begin_attempt(client, Client::new(Request { client, ..request }), origin, cx);
        } else if self.queued.len() < max_queued {
            cx.emit(TrafficEvent::Queued { kind: request.kind.clone() });
            self.queued.push_back(request);
        } else {
            cx.emit(TrafficEvent::Shed { kind: request.kind });
        }
    }

    fn begin_attempt(&mut self, id: u32, mut client: Client, origin: Origin, cx: &mut Context<'_>) {
        self.last_txn += 1;
        if let Some(time) = client.begin(self.last_txn, origin, cx) {
            self.wakeups.insert((time, id));
        }
        self.busy.insert(id, client);
    }
}
