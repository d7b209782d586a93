//! The gateway, which plans statements and coordinates transactions. It does no I/O, and has no
//! state that must survive a crash.
//!
//! A driver runs each statement as a `Job`. Every step of the job returns a *round*, a set of
//! requests to the shards and the metadata service, and the driver passes the responses to the next
//! step. `Cluster` drives one gateway in process. The SQL lab drives many over the simulated
//! network.
//!
//! Start with `job` and `state`, which hold that state machine. Each step runs in a
//! `SessionContext` (`context`), and the last one returns a `Reply` (`reply`). The folders hold the
//! states' code, by subject:
//!
//! | Folder | Subject |
//! | --- | --- |
//! | `connections` | Sessions, with their variables, prepared statements and cursors |
//! | `transactions` | Snapshots, lock waits and the commit protocol |
//! | `queries` | The execution of distributed plans, EXPLAIN and change feeds |
//! | `dml` | The planning of reads and writes, row locks and constraints |
//! | `ddl` | The edits of the catalog that DDL statements stand for |
//! | `jobs` | The durable jobs that apply those edits while traffic continues |
//! | `resharding` | Moving rows between shards while traffic continues |
//! | `routing` | The classification of statements by the shards that they need |
//! | `cluster` | The in-process driver |
//!
//! For example, an UPDATE obtains a snapshot from the oracle, which is the clock of the metadata
//! service (`transactions::snapshot`). It plans a query for its rows (`dml::update_delete`), runs
//! the query (`queries::read`) and locks the rows (`dml::row_locks`). It then sends their new
//! versions (`dml::write`) and commits (`transactions::commit`).
//!
//! The crate root defines the terms that the modules share, such as *write intent* and *primary*.
//! Three more describe what a gateway exchanges with the metadata service:
//!
//! - A *report* lists the gateway's live transactions. Every heartbeat carries one.
//! - A *grant* is a timestamp in the reply to a heartbeat, from which local transactions derive
//!   their IDs (`transactions::local`).
//! - A *survey* waits for a fresh report from every gateway (`transactions::survey`).

mod cluster;
mod connections;
mod context;
mod ddl;
mod dml;
mod job;
mod jobs;
mod queries;
mod reply;
mod resharding;
mod routing;
mod state;
mod transactions;

pub use cluster::client_session::BlockStatus;
pub use cluster::{Cluster, Progress, Resumed};
pub use connections::describe::ColumnDescription;
pub use connections::prepared_statement::{PreparedStatement, PreparedStatements};
pub use dml::constraint_modes::ConstraintModes;
pub use job::{Job, JobStep, Responses, Round};
pub use jobs::{JobSettings, JobSummary, RunningJob};
pub use reply::{Reply, Traffic};
pub use routing::{AnalyzedCall, SCATTER_DISABLED_MESSAGE};
pub use state::RoutedRequest;
pub use transactions::footprint::Footprint;
pub use transactions::trace::{CommitInfo, TxnTrace};

use crate::metadata::{GatewayReport, MetadataReply, MetadataRequest, MetadataResponse, ReportSeq};
use crate::shard::RowInterner;
use crate::txn::{LiveTxns, Timestamp, TxnId};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use connections::session::Session;
use context::SessionContext;
use core::cell::Cell;
use core::ops::Range;
use shardlab_base::Time;
use shardlab_base::hash::StableHasher;
use shardlab_sql_query::Settings;
use shardlab_sql_query::catalog::Catalog;
use shardlab_sql_query::sequence::SequenceId;
use shardlab_sql_query::statistics::Estimates;
use shardlab_sql_query::table_version::TableId;

/// The state of one gateway node: its sessions, and its cached copies of the catalog, the
/// statistics and the oracle's time.
#[derive(Clone, Debug, Default)]
pub struct Gateway {
    /// `settings.shards` follows the catalog. The start times are unused here, because each session
    /// has its own (see `SessionContext::settings`).
    pub settings: Settings,
    /// If set, autocommit queries read this earlier snapshot, which followers can serve.
    pub stale_snapshot: Option<Timestamp>,
    /// The driver's latest reading of the wall clock. Only SQL functions such as `now()` depend on
    /// it; the order of transactions comes from the oracle.
    pub wall_clock: Time,
    pub job_settings: JobSettings,
    /// If set, FETCH CHANGES and REFRESH INDEX read about this many bytes of changes at a time.
    pub feed_page_bytes: Option<u64>,
    /// The latest known version of each table that this gateway has used.
    leases: BTreeMap<TableId, u32>,
    has_unreported_leases: bool,
    /// The steps of jobs on this gateway that have asked to publish a catalog, and have not ended.
    publishing_steps: BTreeSet<TxnId>,
    /// The source of IDs for transactions that do not ask the oracle for one.
    grant: transactions::local::Grant,
    /// The number of this gateway in the cluster.
    index: usize,
    /// The position of the latest heartbeat among this gateway's reports.
    report_seq: ReportSeq,
    random_seeds_issued: u64,
    /// The latest timestamp received from the oracle.
    oracle_time: Timestamp,
    /// The timestamp of the latest reply from the metadata service. Reports carry it, so that a
    /// survey can tell what this gateway has heard.
    informed_at: Timestamp,
    /// When `setval` last moved each sequence, which invalidates the blocks reserved before.
    setval_times: Rc<BTreeMap<SequenceId, Timestamp>>,
    committed_catalog: Rc<Catalog>,
    /// A copy of `committed_catalog` that planning may modify within one step.
    catalog: Catalog,
    /// The description of the catalog with which a statement's route was last analyzed.
    design: Option<Rc<routing::Design>>,
    /// The planner's statistics.
    estimates: Rc<Estimates>,
    /// By `Table::created_at`, the unused part of this gateway's block of each table's row IDs.
    row_ids: BTreeMap<Timestamp, Range<i64>>,
    sequence_blocks: BTreeMap<SequenceId, dml::sequence_calls::SequenceBlock>,
    plan_cache: queries::plan_cache::PlanCache,
    /// The number of distributed plans that have been made.
    plan_count: Cell<u64>,
    /// The clients' sessions by number, except one that a `SessionContext` is borrowing.
    sessions: BTreeMap<u32, Box<Session>>,
    background_jobs: VecDeque<Job>,
    /// By primary shard, the commits that all participants have applied. The next `Commit` request
    /// to that shard tells it to forget their records.
    settled_commits: BTreeMap<usize, Vec<TxnId>>,
    /// The serializable transactions that have committed since the last report.
    serializable_commits: Vec<TxnId>,
    /// Accompanies each pushed-down UPDATE, so that the replicas of a shard share its rows.
    row_interner: RowInterner,
}

impl Gateway {
    /// Starts gateway number `index`. `incarnation` must grow with each restart.
    #[must_use]
    pub fn new(settings: Settings, index: usize, incarnation: u64) -> Self {
        let catalog = Catalog::new(settings.shards);
        let committed_catalog = Rc::new(catalog.clone());
        Self {
            settings,
            index,
            report_seq: ReportSeq { incarnation, count: 0 },
            catalog,
            committed_catalog,
            ..Self::default()
        }
    }

    #[must_use]
    pub fn catalog(&self) -> &Rc<Catalog> {
        &self.committed_catalog
    }

    /// The number of times that this gateway has run the planner.
    #[must_use]
    pub fn plan_count(&self) -> u64 {
        self.plan_count.get()
    }

    /// The table's last known row count on each shard.
    #[must_use]
    pub fn row_counts(&self, table: &str) -> Option<&[u64]> {
        self.estimates.row_counts.get(table).map(Vec::as_slice)
    }

    /// Takes a job that releases locks or completes a commit. The caller must run it, but may give
    /// up on an unreachable shard, which later reports the transaction as abandoned.
    pub fn take_background_job(&mut self) -> Option<Job> {
        self.background_jobs.pop_front()
    }

    /// Learns the time and the catalog from a reply of the metadata service.
    ///
    /// While a catalog is being replicated, the oracle issues later snapshots with the old one, and
    /// nothing may commit below those under the new one. If a reply was held back for replication,
    /// the driver must therefore first pass the time of its release to `observe_timestamp`.
    pub fn observe(&mut self, reply: &MetadataReply) {
        self.observe_timestamp(reply.now);
        if reply.now > self.informed_at {
            self.informed_at = reply.now;
            self.setval_times = Rc::clone(&reply.setval_times);
            self.discard_reservations_before_setval();
        }
        if reply.catalog.version > self.catalog.version {
            self.install_catalog(&reply.catalog);
        }
        if let Ok(MetadataResponse::Gossip { is_grant, estimates, .. }) = &reply.response {
            self.grant.renew(reply.now, *is_grant);
            // Statistics are kept by table name, which may mean another table in another version.
            if estimates.schema_version == self.catalog.version {
                Estimates::merge(&mut self.estimates, estimates);
            }
        }
    }

    /// Switches to a newer catalog, and drops the cached state that it invalidates.
    fn install_catalog(&mut self, catalog: &Rc<Catalog>) {
        Rc::make_mut(&mut self.estimates).change_catalog(&self.catalog, catalog);
        let previous = core::mem::replace(&mut self.committed_catalog, Rc::clone(catalog));
        self.plan_with(catalog);
        self.renew_leases(&previous, catalog);
        self.plan_cache = Default::default();
        // The blocks of altered sequences must go. The service already has the new definitions, and
        // would ignore the requests that give their values back.
        let _unsent_releases = self.release_values(catalog);
        self.row_ids.retain(|created_at, _| {
            catalog.tables.values().any(|table| table.created_at == *created_at)
        });
    }

    /// Replaces the working copy of the catalog.
    fn plan_with(&mut self, catalog: &Catalog) {
        self.catalog = catalog.clone();
        self.settings.shards = catalog.layout.shard_count();
    }

    /// Returns a seed for functions such as `random()` that differs between calls, gateways and
    /// restarts.
    fn next_random_seed(&mut self) -> u64 {
        self.random_seeds_issued += 1;
        let incarnation = self.report_seq.incarnation;
        StableHasher::of(&(self.index as u64, incarnation, self.random_seeds_issued))
    }

    pub fn observe_timestamp(&mut self, timestamp: Timestamp) {
        self.oracle_time = self.oracle_time.max(timestamp);
    }

    /// Reports the running transactions, and shares the planner's statistics with other gateways.
    pub fn heartbeat(&mut self) -> MetadataRequest {
        let estimates = Some(Rc::clone(&self.estimates));
        MetadataRequest::Heartbeat(Rc::new(GatewayReport {
            estimates,
            ..self.report(/* executing */ None)
        }))
    }

    /// Lists the transactions that may be running here. The metadata service treats any other as
    /// finished or abandoned, so the report must err on the side of liveness. A caller
    /// that has borrowed a session passes it as `executing`, since `sessions` then lacks it.
    ///
    /// Building a report has two effects: it retires the grants that the report declares finished,
    /// and takes the pending `serializable_commits`. Those need not survive a lost report, because
    /// each is also sent as a `CommitSerializable` request (see `finish_commit`).
    fn report(&mut self, executing: Option<&Session>) -> GatewayReport {
        self.report_seq.count += 1;
        self.has_unreported_leases = false;
        let sessions = self.sessions.values().map(Box::as_ref).chain(executing);
        let txns = sessions.map(|session| &session.txn);
        // The report lists the IDs that are known, and declares all from `unreported_from` on to be
        // live as well. That bound starts after the latest timestamp that the gateway has seen, and
        // is lowered for two reasons.
        //
        // First, an ID that is still on its way from the oracle cannot be listed. For example, if
        // it was requested at 10 and the gateway has since seen 15, it may turn out to be 12.
        let pending_begins = txns.clone().filter_map(|txn| txn.begins_after);
        let mut live = LiveTxns {
            unreported_from: pending_begins.fold(self.oracle_time, Ord::min).successor(),
            reported: txns.clone().filter_map(|txn| txn.id).collect(),
        };
        // Second, a local transaction may begin after this report and still get an old ID. With a
        // grant of 10 and the oracle at 15, the next ID is 10 plus a logical count, which
        // `whole_tick` removes again. The bound must therefore cover the current grant, and those
        // of the running local transactions.
        let local_ids = live.reported.iter().filter(|id| id.is_local());
        let grants_in_use = local_ids.chain(&self.grant.last_id).map(|id| id.whole_tick());
        live.unreported_from = grants_in_use.fold(live.unreported_from, Ord::min);
        // An earlier grant is hereby reported as finished, and must be refused if it arrives late.
        self.grant.valid_from = self.grant.valid_from.max(live.unreported_from);
        // Stale reads have no ID, so garbage collection must learn their oldest snapshot instead.
        let stale_snapshot = txns
            .filter(|txn| txn.is_stale_read)
            .map(|txn| txn.snapshot)
            .chain(self.stale_snapshot)
            .min();
        GatewayReport {
            gateway: self.index,
            seq: self.report_seq,
            informed_at: self.informed_at,
            written_after: self.oracle_time,
            live,
            leases: self.list_leases(executing),
            stale_snapshot,
            serializable_commits: core::mem::take(&mut self.serializable_commits),
            estimates: None,
            wants_grant: self.settings.local_timestamps,
        }
    }
}
