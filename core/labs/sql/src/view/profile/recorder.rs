//! Collects the costs of statements from the trace, and keeps the messages of a few executions.
//!
//! The trace is only a cache, so a picture cannot rely on finding an old request in it. Keeping all
//! requests would take too much memory. The recorder therefore keeps every recent scripted statement,
//! but only one *sample* of each kind of a workload's requests, which it renews now and then.
//!
//! The sample is the first typical request in each period of time. Both runs of a what-if get the same
//! arrivals, so they usually sample the very same request.

use super::Cost;
use super::diagnosis::MIN_TWO_PHASE_PERCENT;
use crate::Message;
use crate::parts::ClientId;
use crate::system::event::{SqlEvent, StatementOutcome};
use crate::system::message::{CallId, ShardCall, ShardReply};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::lab::EventMeta;
use shardlab_runtime::lab::hooks::Transmission;
use shardlab_sql::shard::ShardRequest;
use shardlab_sql::txn::Timestamp;
use shardlab_workload::{Origin, Outcome, RequestCost, TrafficEvent, TrafficMetrics};

const SAMPLE_PERIOD: Duration = Duration::seconds(3);
/// The first requests do extra work, such as gathering statistics, so their samples are soon replaced.
const WARM_UP_REQUESTS: u64 = 4;
/// A resharding can make any number of calls.
const MAX_CALLS: usize = 1_024;

/// A request to a shard, and its first reply.
#[derive(Clone, Debug)]
pub(crate) struct RecordedCall {
    pub(crate) sent: EventMeta,
    pub(crate) request: Rc<ShardCall>,
    pub(crate) reply: Option<Rc<ShardReply>>,
}

/// One execution of a statement.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recording {
    /// One for each of its SQL statements.
    pub(crate) outcomes: Vec<Rc<StatementOutcome>>,
    /// By gateway and ID, which orders the calls of one connection by time.
    pub(crate) calls: BTreeMap<(NodeId, CallId), RecordedCall>,
}

impl Recording {
    pub(crate) fn is_abridged(&self) -> bool {
        self.calls.len() == MAX_CALLS
    }
}

/// Sums over some executions.
#[derive(Clone, Copy, Debug, Default)]
struct Sums {
    executions: u64,
    shards: u64,
    rows_read: u64,
    rows_shipped: u64,
    cpu_nanos: u64,
    two_phase_commits: u64,
    failures: u64,
}

impl Sums {
    fn add(&mut self, cost: &RequestCost, has_failed: bool) {
        self.executions += 1;
        self.shards += cost.shards.len() as u64;
        self.rows_read += cost.rows_read;
        self.rows_shipped += cost.usage.0.rows_shipped;
        self.cpu_nanos = self.cpu_nanos.saturating_add(cost.usage.0.cpu_nanos);
        self.two_phase_commits += u64::from(cost.usage.0.has_prepared);
        self.failures += u64::from(has_failed);
    }

    fn mean(&self) -> Cost {
        let mean = |sum: u64| sum.saturating_add(self.executions / 2) / self.executions.max(1);
        Cost {
            shards: mean(self.shards),
            rows_read: mean(self.rows_read),
            rows_shipped: mean(self.rows_shipped),
            cpu_nanos: mean(self.cpu_nanos),
            two_phase_percent: mean(100 * self.two_phase_commits),
            failure_percent: mean(100 * self.failures),
        }
    }
}

pub(super) fn cost_of(outcome: &StatementOutcome) -> Cost {
    let mut sums = Sums::default();
    sums.add(&outcome.cost.totals, outcome.result.reply().is_none());
    sums.mean()
}

/// The workload's requests of one kind.
#[derive(Clone, Debug, Default)]
pub(super) struct Kind {
    /// The requests that have ended since the workload began.
    pub(super) count: u64,
    /// Covers only the requests under `design`, so that an old design does not blur the means.
    sums: Sums,
    design: Design,
    pub(super) sample: Option<Rc<Recording>>,
    next_sample_at: Time,
    is_sampling: bool,
}

impl Kind {
    pub(super) fn mean_cost(&self) -> Cost {
        self.sums.mean()
    }
}

/// Changes whenever the same request may begin to take another path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Design {
    catalog_version: Timestamp,
    deployments: u32,
}

/// The costs and recordings of one cluster.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recorder {
    pub(super) kinds: BTreeMap<Rc<str>, Kind>,
    /// The last scripted statements, by the sequence numbers of their completion events.
    pub(super) scripted: BTreeMap<u32, Rc<Recording>>,
    /// The executions that are being recorded, by the name of their client.
    running: BTreeMap<Rc<str>, Recording>,
    /// The kind that each of those workload clients is sampling.
    sampling: BTreeMap<u32, Rc<str>>,
    design: Design,
}

impl Recorder {
    /// `workload` must not have seen the event yet. At most `max_scripted` statements are kept.
    pub(crate) fn on_event(
        &mut self,
        event: &SqlEvent,
        meta: EventMeta,
        workload: &TrafficMetrics,
        max_scripted: usize,
    ) {
        match event {
            SqlEvent::Started { client, .. } => {
                self.running.insert(client.clone(), Recording::default());
            }
            SqlEvent::Completed(outcome) => {
                let mut recording = self.running.remove(&outcome.client).unwrap_or_default();
                recording.outcomes = [outcome.clone()].into();
                self.scripted.insert(meta.seq, Rc::new(recording));
                if self.scripted.len() > max_scripted {
                    self.scripted.pop_first();
                }
            }
            SqlEvent::Deployed(_) => self.design.deployments += 1,
            SqlEvent::Workload(TrafficEvent::SetupStarted) => {
                self.kinds.clear();
                self.sampling.clear();
                self.running.retain(|client, _| !ClientId::is_workload(client));
            }
            SqlEvent::Workload(TrafficEvent::Began { client, kind, origin, .. })
                if *origin != Origin::Retry =>
            {
                self.begin_request(*client, kind, meta.at);
            }
            SqlEvent::Workload(TrafficEvent::Ended { client, outcome, cost, .. }) => {
                if let Some(name) = workload.kind_in_progress(*client) {
                    self.end_attempt(*client, name, outcome, cost, meta.at);
                }
            }
            _ => {}
        }
    }

    fn begin_request(&mut self, client: u32, name: &Rc<str>, now: Time) {
        // The client's last request has no end if the clients' machine has crashed.
        self.stop_sampling(client);
        let kind = self.kinds.entry(name.clone()).or_default();
        if !kind.is_sampling && (now >= kind.next_sample_at || kind.design != self.design) {
            kind.is_sampling = true;
            self.sampling.insert(client, name.clone());
            self.running.insert(ClientId::workload_name(client).into(), Recording::default());
        }
    }

    fn stop_sampling(&mut self, client: u32) -> Option<Recording> {
        let name = self.sampling.remove(&client)?;
        self.kinds.get_mut(&name)?.is_sampling = false;
        self.running.remove(&*ClientId::workload_name(client))
    }

    fn end_attempt(
        &mut self,
        client: u32,
        name: &str,
        outcome: &Outcome,
        cost: &RequestCost,
        now: Time,
    ) {
        let recording = self.stop_sampling(client);
        let Some(kind) = self.kinds.get_mut(name) else { return };
        let has_failed = match outcome {
            // The cost of the last attempt includes that of this one.
            Outcome::Retrying(_) => return,
            Outcome::Committed | Outcome::RolledBack => false,
            Outcome::Failed(_) | Outcome::Unknown(_) => true,
        };
        if kind.design != self.design {
            (kind.design, kind.sums, kind.next_sample_at) = (self.design, Sums::default(), now);
        }
        kind.count += 1;
        kind.sums.add(cost, has_failed);

        // Two keys may share a shard by chance, and such a request would hide what most others do.
        let Some(recording) = recording else { return };
        let mean = kind.mean_cost();
        let is_typical = cost.shards.len() as u64 >= mean.shards
            && (cost.usage.0.has_prepared || mean.two_phase_percent < MIN_TWO_PHASE_PERCENT)
            && has_failed == (mean.failure_percent >= 50);
        if is_typical {
            kind.sample = Some(Rc::new(recording));
            if kind.sums.executions > WARM_UP_REQUESTS {
                kind.next_sample_at = Time((now.0 + 1).next_multiple_of(SAMPLE_PERIOD.0));
            }
        }
    }

    pub(crate) fn on_sent(
        &mut self,
        message: &Message,
        Transmission { sent, to, .. }: Transmission,
    ) {
        match message {
            Message::Shard(_, request) => {
                // Locks are released in the background, perhaps during the client's next statement.
                let is_clean_up = matches!(
                    request.request,
                    ShardRequest::Finish(_) | ShardRequest::Release | ShardRequest::AbortUnprepared
                );
                if let Some(recording) = self.running.get_mut(&request.context.txn.client)
                    && !is_clean_up
                    && !recording.is_abridged()
                {
                    let key = (sent.node, request.id);
                    let call = RecordedCall { sent, request: request.clone(), reply: None };
                    recording.calls.entry(key).or_insert(call);
                }
            }
            Message::ShardReply(reply) => {
                for recording in self.running.values_mut() {
                    if let Some(call) = recording.calls.get_mut(&(to, reply.id)) {
                        call.reply.get_or_insert_with(|| reply.clone());
                    }
                }
            }
            Message::Result { outcome, .. } => {
                if let Some(catalog) = &outcome.catalog {
                    self.design.catalog_version = self.design.catalog_version.max(catalog.version);
                }
                // A scripted statement ends with its event, which a timeout has too.
                if let Some(recording) = self.running.get_mut(&outcome.client)
                    && ClientId::is_workload(&outcome.client)
                    && !recording.outcomes.last().is_some_and(|last| Rc::ptr_eq(last, outcome))
                {
                    recording.outcomes.push(outcome.clone());
                }
            }
            _ => {}
        }
    }
}
