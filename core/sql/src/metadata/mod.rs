//! The metadata service, which makes the decisions that need a view of the whole cluster.
//!
//! Gateways do not talk to each other, and each shard knows only its own rows. Whatever they must
//! agree on is therefore kept in this one service, which answers the [`MetadataRequest`]s of the
//! gateways. The crate root defines the terms.
//!
//! | Module | Subject |
//! | --- | --- |
//! | this one | The timestamp oracle, deadlock detection, row IDs and change feed cursors |
//! | `liveness` | Which transactions are still running |
//! | `ssi` | The certifier of SERIALIZABLE transactions |
//! | `predicate_lock` | The reads and writes that the certifier compares |
//! | `jobs`, `job_record` | The jobs that change the catalog |
//! | `leases` | Which versions of each table are in use |
//! | `sequences` | The positions of SQL sequences |
//! | `prepared` | The transactions of PREPARE TRANSACTION |
//! | `calls` | Protection against duplicated and delayed requests |
//!
//! The service runs on the leader of one Raft group. Only [`Metadata`] is replicated, so most
//! requests need no consensus round. The rest is rebuilt after a failover or fails safe: gateways
//! report their transactions and lock waits again, and serializable transactions that the new
//! leader does not know are aborted.
//!
//! For example, a timestamp is the Raft term followed by a counter. If the leader of term 3 crashes
//! after issuing 3.900, its successor in term 4 begins at 4.1. Time moves forwards although the
//! counter was lost.

mod calls;
mod job_record;
mod jobs;
mod leases;
mod liveness;
mod predicate_lock;
mod prepared;
mod sequences;
mod ssi;
mod wire;

pub use calls::{CallIdentity, Caller};
pub use job_record::{JobId, JobLocks, JobPhase, JobProgress, ScanProgress, SchemaJob};
pub(crate) use job_record::{ScanPurpose, SchemaObject};
pub use jobs::{JobRequest, StepRequest};
pub use leases::{Lease, LeaseQuery, ReportedLease};
pub(crate) use predicate_lock::predicate_locks;
pub use predicate_lock::{PredicateLock, WrittenRow};
pub use sequences::SequenceUpdate;
pub(crate) use wire::ReportSeq;
pub use wire::{
    DecidedTxn, GatewayReport, MetadataReply, MetadataRequest, MetadataResponse, Participants,
    PreparedTxn, SerializableMode,
};

use crate::shard::ResolvedTimestamps;
use crate::txn::{GcHorizon, LiveTxns, Timestamp, TxnId, restart_error};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_query::sequence::SequenceId;
use shardlab_sql_query::statistics::Estimates;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The part of the service's state that is replicated, and so survives a failover.
#[derive(Clone, Debug, Default)]
pub struct Metadata {
    /// Grows with every change. See `MetadataService::revision_awaited_by`.
    pub revision: u64,
    pub catalog: Rc<Catalog>,
    /// The number of logical shards that must exist, including one that resharding is filling.
    pub required_shards: usize,
    /// The first unreserved row ID of each table, by `Table::created_at`.
    row_ids: BTreeMap<Timestamp, i64>,
    sequence_states: BTreeMap<SequenceId, sequences::SequenceState>,
    /// When `setval` last moved each sequence.
    setval_times: Rc<BTreeMap<SequenceId, Timestamp>>,
    /// By change feed, the timestamp up to which its consumer has acknowledged the changes.
    feed_cursors: BTreeMap<String, Timestamp>,
    /// The transactions of PREPARE TRANSACTION, by the names that their clients gave them.
    prepared: BTreeMap<String, prepared::Registration>,
    jobs: jobs::JobRegistry,
    /// The replies to the calls that changed this state and may still be retransmitted.
    calls: calls::CallLog,
}

impl Metadata {
    #[must_use]
    pub fn new(shards: usize) -> Self {
        Self { catalog: Rc::new(Catalog::new(shards)), required_shards: shards, ..Self::default() }
    }

    /// The position of each change feed in the catalog.
    pub fn feeds(&self) -> impl Iterator<Item = FeedPosition<'_>> {
        self.catalog.feeds.iter().map(|(name, feed)| {
            let acknowledged = self.feed_cursors.get(name).copied().unwrap_or_default();
            let cursor = acknowledged.max(feed.created_at);
            FeedPosition { name: name.as_str(), table: feed.table.as_str(), cursor }
        })
    }
}

/// How far the consumer of a change feed has read.
#[derive(Clone, Copy, Debug)]
pub struct FeedPosition<'m> {
    pub name: &'m str,
    pub table: &'m str,
    /// The consumer still needs the changes after this timestamp.
    pub cursor: Timestamp,
}

/// The parameters of the service, which are the same for every leader.
#[derive(Clone, Copy, Debug)]
pub struct ServiceConfig {
    /// The number of gateways in the cluster.
    pub gateways: usize,
    /// The transactions of a gateway that is silent for longer are considered abandoned.
    pub gateway_lease: Duration,
}

/// The service during one leader's term. All fields but `durable` are lost in a failover.
#[derive(Clone, Debug)]
pub struct MetadataService {
    config: ServiceConfig,
    durable: Rc<Metadata>,
    /// The state before the first change to the jobs or the catalog that is still being replicated.
    /// Transactions are answered from it, so that they need not wait for that consensus round.
    before_schema_change: Option<Rc<Metadata>>,
    /// The latest revision that changed anything else.
    general_revision: u64,
    /// The replies to all calls that may still be retransmitted, including those in `durable`.
    calls: calls::CallLog,
    /// The latest timestamp issued.
    clock: Timestamp,
    /// The latest report of each gateway, indexed by the gateway's number.
    reports: Vec<liveness::ReceivedReport>,
    live: LiveTxns,
    /// The waits-for graph: the transactions that block each waiting one.
    waits_for: BTreeMap<TxnId, Vec<TxnId>>,
    ssi: ssi::SsiTracker,
    /// The planner's statistics, merged from the reports of all gateways.
    estimates: Rc<Estimates>,
    /// Merged from the reports of all storage nodes.
    resolved: Rc<ResolvedTimestamps>,
}

impl MetadataService {
    /// Takes over in a Raft term. `durable` must include all changes of earlier terms.
    #[must_use]
    pub fn new(config: ServiceConfig, durable: Rc<Metadata>, term: u32, now: Time) -> Self {
        let clock = Timestamp { term, ..Timestamp::ZERO };
        // An empty report counts every transaction as live. Each gateway thus has one lease period
        // to report to the new leader before its transactions are abandoned.
        let empty_report = liveness::ReceivedReport { received_at: now, report: Rc::default() };
        Self {
            config,
            calls: durable.calls.clone(),
            durable,
            clock,
            before_schema_change: None,
            general_revision: 0,
            reports: vec![empty_report; config.gateways],
            live: LiveTxns::default(),
            waits_for: BTreeMap::new(),
            ssi: ssi::SsiTracker::default(),
            estimates: Rc::default(),
            resolved: Rc::default(),
        }
    }

    /// The state that the driver must replicate before it sends the replies that depend on it.
    #[must_use]
    pub fn durable(&self) -> &Rc<Metadata> {
        &self.durable
    }

    /// The latest timestamp issued.
    #[must_use]
    pub fn clock(&self) -> Timestamp {
        self.clock
    }

    /// The replicated state, for a change. Counting a revision makes the driver replicate it.
    fn durable_mut(&mut self) -> &mut Metadata {
        let durable = Rc::make_mut(&mut self.durable);
        durable.revision += 1;
        self.general_revision = durable.revision;
        durable
    }

    /// Like `durable_mut`, for a change that transactions do not see until it has been replicated.
    fn schema_mut(&mut self) -> &mut Metadata {
        self.before_schema_change.get_or_insert_with(|| Rc::clone(&self.durable));
        let durable = Rc::make_mut(&mut self.durable);
        durable.revision += 1;
        durable
    }

    /// The jobs and the catalog that are certain to survive a failover.
    fn replicated_schema(&self) -> &Metadata {
        self.before_schema_change.as_ref().unwrap_or(&self.durable)
    }

    /// The driver must call this when it has replicated a revision, before it sends the replies
    /// that were waiting for it.
    pub fn on_replicated(&mut self, metadata: &Rc<Metadata>) {
        if metadata.revision > self.replicated_schema().revision {
            self.before_schema_change =
                (metadata.revision < self.durable.revision).then(|| Rc::clone(metadata));
        }
    }

    /// The revision that must be replicated before the reply to `request` may be sent.
    #[must_use]
    pub fn revision_awaited_by(&self, request: &MetadataRequest) -> u64 {
        if request.needs_latest_schema() { self.durable.revision } else { self.general_revision }
    }

    /// Executes a request. One that a network may have duplicated or delayed needs `handle_call`.
    pub fn handle(&mut self, request: &MetadataRequest, now: Time) -> MetadataReply {
        self.clock.tick = self.clock.tick.saturating_add(1);
        let response = self.dispatch(request, now);
        let mut reply = self.reply(response);
        if request.needs_latest_schema() {
            reply.catalog = Rc::clone(&self.durable.catalog);
        }
        reply
    }

    fn reply(&self, response: SqlResult<MetadataResponse>) -> MetadataReply {
        MetadataReply {
            now: self.clock,
            catalog: Rc::clone(&self.replicated_schema().catalog),
            setval_times: Rc::clone(&self.durable.setval_times),
            response,
        }
    }

    fn dispatch(&mut self, request: &MetadataRequest, now: Time) -> SqlResult<MetadataResponse> {
        use MetadataRequest as Request;
        use MetadataResponse as Response;
        let done = |()| Response::Done;
        match request {
            Request::Timestamp => Ok(Response::Timestamp(self.clock)),
            Request::Begin(mode) => self.begin(*mode),
            Request::Certify { txn, reads, writes } => {
                self.ssi.certify(*txn, reads, writes).map(done)
            }
            Request::SafeSnapshot(txn) => {
                Ok(self.ssi.safe_snapshot(*txn)?.map_or(Response::RetryLater, Response::Timestamp))
            }
            Request::CertifyOnePhase(txn) => {
                self.ssi.prepare_one_phase(*txn, self.clock).map(Response::Timestamp)
            }
            // A prepared transaction was certified earlier, possibly by another leader.
            Request::CommitSerializable(txn)
                if self.is_prepared(*txn) && !self.ssi.is_tracked(*txn) =>
            {
                Ok(Response::Timestamp(self.clock))
            }
            Request::CommitSerializable(txn) => {
                self.ssi.commit(*txn, self.clock).map(Response::Timestamp)
            }
            Request::Abort(txn) => {
                self.ssi.abort(*txn, &mut self.clock);
                self.waits_for.remove(txn);
                Ok(Response::Done)
            }
            Request::WaitFor { txn, blockers } => self.wait_for(*txn, blockers).map(done),
            Request::UpdateSequence(sequence, update) => self.update_sequence(sequence, *update),
            Request::Allocate { table, min_start, count } => {
                let next = self.durable_mut().row_ids.entry(*table).or_insert(1);
                let start = *next;
                *next = start.max(*min_start).saturating_add(*count);
                Ok(Response::Block(start..*next))
            }
            Request::RegisterPrepared { name, txn } => self.register_prepared(name, txn).map(done),
            Request::DecidePrepared { name, commit } => {
                self.decide_prepared(name, *commit).map(Response::Decided)
            }
            Request::ForgetPrepared(txn) => {
                self.forget_prepared(*txn);
                Ok(Response::Done)
            }
            Request::Job(request) => self.handle_job_request(request, now),
            Request::AdvanceFeed { name, acknowledged } => {
                self.advance_feed(name, *acknowledged).map(Response::Timestamp)
            }
            Request::Heartbeat(report) => Ok(self.heartbeat(report, now)),
            Request::Survey(since) => Ok(self.survey(*since, now)),
            Request::Settle(resolved) => Ok(self.settle(resolved)),
            Request::Retention => {
                self.expire_txns(now);
                Ok(Response::Retention { live: self.live.clone(), horizon: self.gc_horizon(now) })
            }
        }
    }

    /// Starts a transaction whose ID is the current timestamp. `mode` is `None` below SERIALIZABLE.
    fn begin(&mut self, mode: Option<SerializableMode>) -> SqlResult<MetadataResponse> {
        if let Some(mode) = mode {
            // The certifier could not detect a conflict with a transaction whose reads it has lost.
            if self.has_uncertified_prepared() {
                return Err(restart_error(
                    "a serializable transaction was prepared before the controller failed over, \
                     and must be finished first",
                ));
            }
            self.ssi.register(self.clock, mode);
        }
        Ok(MetadataResponse::Timestamp(self.clock))
    }

    /// Replaces the edges from `txn` in the waits-for graph. If a search from its blockers leads
    /// back to `txn`, the new edges would close a cycle, and `txn` fails as the deadlock's victim.
    fn wait_for(&mut self, txn: TxnId, blockers: &[TxnId]) -> SqlResult<()> {
        self.waits_for.remove(&txn);
        if self.with_blockers(blockers.to_vec()).contains(&txn) {
            return Err(SqlError::new(SqlState::DeadlockDetected, "deadlock detected"));
        }
        if !blockers.is_empty() {
            self.waits_for.insert(txn, blockers.to_vec());
        }
        Ok(())
    }

    fn advance_feed(&mut self, name: &str, acknowledged: Timestamp) -> SqlResult<Timestamp> {
        let feed = self.durable.feeds().find(|feed| feed.name == name);
        let Some(FeedPosition { cursor, .. }) = feed else {
            return Err(restart_error("the change feed was dropped"));
        };
        if acknowledged > cursor {
            self.durable_mut().feed_cursors.insert(name.into(), acknowledged);
        }
        Ok(cursor.max(acknowledged))
    }

    fn settle(&mut self, reported: &ResolvedTimestamps) -> MetadataResponse {
        Rc::make_mut(&mut self.resolved).merge(reported);
        // A shard that is added later takes part only in commits after the current timestamp.
        let below = self.resolved.settled_below(self.durable.required_shards).min(self.clock);
        MetadataResponse::Settled { below, resolved: Rc::clone(&self.resolved) }
    }

    /// The oldest versions that a live transaction, a stale read, a feed or a job may still need.
    pub(crate) fn gc_horizon(&self, now: Time) -> GcHorizon {
        let stale_snapshots = self.current_reports(now).filter_map(|report| report.stale_snapshot);
        let mut horizon = GcHorizon {
            oldest_snapshot: stale_snapshots.fold(self.live.oldest(), Ord::min),
            ..GcHorizon::default()
        };
        let mut retain = |table: &str, cursor: Timestamp| {
            let slowest = horizon.feed_cursors.entry(table.into()).or_insert(cursor);
            *slowest = cursor.min(*slowest);
        };
        // A change that is being replicated may or may not survive, so both states count.
        for metadata in self.before_schema_change.iter().chain([&self.durable]) {
            metadata.feeds().for_each(|feed| retain(feed.table, feed.cursor));
            for job in metadata.jobs() {
                horizon.jobs.insert(job.id);
                job.progress.retained.iter().for_each(|(table, since)| retain(table, *since));
            }
        }
        horizon
    }
}
