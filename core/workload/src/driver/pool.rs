//! Request arrivals and their assignment to clients.

use super::Context;
use super::client::Client;
use crate::{Origin, TrafficEvent};
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use shardlab_base::{Duration, Time, fixed};
use shardlab_sql::{Reply, SqlError};

const MAX_QUEUED_REQUESTS: usize = 1_000;

#[derive(Clone, Debug, Default)]
pub(super) struct ClientPool {
    busy: BTreeMap<u32, Client>,
    /// Longest idle first, which spreads an open loop over all clients.
    idle: VecDeque<u32>,
    /// When each pausing client continues.
    wakeups: BTreeSet<(Time, u32)>,
    /// Arrival times.
    queued: VecDeque<Time>,
    remaining_arrivals: u64,
    next_arrival: Option<Time>,
    deadline: Option<Time>,
    /// Consumed sequence numbers, by dataset.
    sequences: BTreeMap<&'static str, u64>,
    last_txn: u64,
}

impl ClientPool {
    pub(super) fn start(&mut self, cx: &mut Context<'_>) {
        let spec = &cx.generator.spec;
        self.idle = (1..=spec.clients).collect();
        self.remaining_arrivals = spec.max_requests.unwrap_or(u64::MAX);
        self.deadline = spec.duration.map(|duration| cx.now + duration);
        // Starting at the clock keeps IDs apart from those that an earlier driver left in tables.
        self.last_txn = self.last_txn.max(cx.now.0);
        self.schedule_arrival(cx.now, cx);
    }

    pub(super) fn stop(&mut self) {
        (self.queued, self.next_arrival, self.deadline) = (VecDeque::new(), None, None);
    }

    pub(super) fn is_idle(&self) -> bool {
        self.busy.is_empty()
    }

    pub(super) fn is_exhausted(&self, now: Time) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= now)
            || self.remaining_arrivals == 0 && self.queued.is_empty() && self.is_idle()
    }

    pub(super) fn next_wakeup(&self) -> Option<Time> {
        let client = self.wakeups.first().map(|(time, _)| *time);
        [client, self.next_arrival, self.deadline].into_iter().flatten().min()
    }

    pub(super) fn on_result(
        &mut self,
        id: u32,
        result: &Result<Reply, SqlError>,
        cx: &mut Context<'_>,
    ) {
        if let Some(time) = self.busy.get_mut(&id).and_then(|client| client.on_result(result, cx)) {
            self.wakeups.insert((time, id));
        }
    }

    pub(super) fn wake_clients(&mut self, cx: &mut Context<'_>) {
        while let Some(&(_, id)) = self.wakeups.first().filter(|(time, _)| *time <= cx.now) {
            self.wakeups.pop_first();
            match self.busy.remove(&id).filter(Client::will_retry) {
                Some(client) => self.begin_attempt(id, client, Origin::Retry, cx),
                None => self.idle.push_back(id),
            }
        }
    }

    pub(super) fn admit_requests(&mut self, cx: &mut Context<'_>) {
        while let Some(&arrival) = self.queued.front()
            && self.assign(Origin::Queue, arrival, cx)
        {
            self.queued.pop_front();
        }
        let is_closed_loop = cx.generator.spec.rate_millionths.is_none();
        while is_closed_loop && self.remaining_arrivals > 0 && self.assign(Origin::New, cx.now, cx)
        {
            self.remaining_arrivals -= 1;
        }
        while let Some(arrival) = self.next_arrival.filter(|time| *time <= cx.now) {
            self.remaining_arrivals -= 1;
            self.schedule_arrival(arrival, cx);
            if !self.assign(Origin::New, cx.now, cx) {
                let has_room = self.queued.len() < MAX_QUEUED_REQUESTS;
                self.queued.extend(has_room.then_some(cx.now));
                cx.emit(if has_room { TrafficEvent::Queued } else { TrafficEvent::Shed });
            }
        }
    }

    fn schedule_arrival(&mut self, previous: Time, cx: &mut Context<'_>) {
        let rate = cx.generator.spec.rate_millionths.filter(|_| self.remaining_arrivals > 0);
        self.next_arrival = rate.map(|rate| {
            let sample = u128::from(fixed::exponential(cx.rng.next_u64()));
            let (micros, one) =
                (sample * 1_000_000_000_000 / u128::from(rate), u128::from(fixed::ONE));
            previous + Duration(((micros + one / 2) / one) as u64)
        });
    }

    /// Gives a request to an idle client, if there is one.
    fn assign(&mut self, origin: Origin, arrival: Time, cx: &mut Context<'_>) -> bool {
        let Some(id) = self.idle.pop_front() else { return false };
        let sequence = self.sequences.entry(cx.generator.spec.workload.dataset()).or_default();
        let client = Client::new(cx.generator.draw(id, sequence, cx.rng), arrival);
        self.begin_attempt(id, client, origin, cx);
        true
    }

    fn begin_attempt(&mut self, id: u32, mut client: Client, origin: Origin, cx: &mut Context<'_>) {
        self.last_txn += 1;
        self.wakeups.extend(client.begin(self.last_txn, origin, cx).map(|time| (time, id)));
        self.busy.insert(id, client);
    }
}
