//! The schema changes and reshardings of a cluster, for the page's list of jobs and its diagram.
//!
//! No node knows all about a job. The controllers have its record, the gateway that runs it knows
//! which transactions it is waiting for, and every gateway has its own leases. This module joins
//! the three. For example, the record says that an index is delete-only in version 2, the runner
//! awaits transaction 70, and gateway2 has that transaction open for bob under version 1. The page
//! then shows that the job waits for bob, and that gateway2 still uses a version without the index.

use super::state::{ClusterState, running_gateways};
use crate::Process;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use serde::Serialize;
use shardlab_base::NodeId;
use shardlab_base::number::pluralize;
use shardlab_sql::SqlState;
use shardlab_sql::catalog::Table;
use shardlab_sql::gateway::RunningJob;
use shardlab_sql::metadata::{JobId, JobPhase, JobProgress, SchemaJob};
use shardlab_sql::parse::statement::Statement;
use shardlab_sql::table_version::IndexState;
use shardlab_sql::txn::TxnId;

const MAX_ENDED_JOBS: usize = 3;
const MAX_NAMED_CLIENTS: usize = 3;

/// A job that is unfinished, or that has ended recently after reading rows or with an error.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct JobView {
    pub id: JobId,
    /// The command and its objects, such as `CREATE INDEX (orders)`.
    pub description: String,
    pub is_resharding: bool,
    pub status: JobStatus,
    /// The name of the current phase, or of the outcome.
    pub phase: &'static str,
    /// The phases of an unfinished job in order, as far as they are known.
    pub phases: Vec<&'static str>,
    /// The rows and changes that the job has processed, in words.
    pub work_done: String,
    /// Ordered by shard, and empty unless the job is scanning.
    pub scans: Vec<ScanView>,
    /// The throttle.
    pub rows_per_second: Option<u32>,
    /// Completes the sentence "The job waits for".
    pub waits_for: Option<String>,
    /// Completes the sentence "The job holds back".
    pub holds_back: Option<String>,
    pub error: Option<String>,
    /// The table to which `leases` refers. Of several, this is the one that the job indexes or
    /// validates, or else the first.
    pub table: Option<String>,
    /// One entry for each running gateway.
    pub leases: Vec<GatewayLeaseView>,
}

/// Whether a job is going forward, going back or over.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub enum JobStatus {
    #[default]
    Running,
    /// The job has been cancelled or has met an error, and has yet to roll back.
    Stopping,
    Ended,
}

/// The progress of a job's scans on one shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ScanView {
    pub shard: usize,
    /// This rests on an estimate of the rows, but is 100 only when the scans have finished.
    pub percent: u64,
}

/// The versions of a job's table that one gateway and its transactions lease.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct GatewayLeaseView {
    pub gateway: String,
    /// Oldest first, and empty if the gateway has not used the table.
    pub versions: Vec<VersionView>,
    /// The gateway leases an old version, so the job cannot publish another.
    pub is_behind: bool,
}

/// One version of a job's table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct VersionView {
    pub number: u32,
    /// The state of the new index in this version; `None` unless one is being built.
    pub index_state: Option<&'static str>,
}

/// A job, and a gateway that believes that it is running the job.
#[derive(Clone, Copy)]
struct Runner<'w> {
    node: NodeId,
    running: RunningJob<'w>,
}

impl<'w> ClusterState<'w> {
    /// The unfinished jobs from the oldest, and then the ended ones from the latest.
    pub(super) fn job_views(&self) -> Vec<JobView> {
        let unfinished: Vec<&SchemaJob> = match self.metadata() {
            Some(metadata) => metadata.jobs().map(|job| &**job).collect(),
            None => self.runners().map(|runner| runner.running.job).collect(),
        };
        let ended = self.metadata().into_iter().flat_map(|metadata| metadata.ended_jobs().rev());
        let notable = ended
            .filter(|job| job.progress.scanned_rows() > 0 || job.progress.error.is_some())
            .take(MAX_ENDED_JOBS)
            .map(|job| record_view(job, &job.progress));
        unfinished.iter().map(|job| self.unfinished_view(job, &unfinished)).chain(notable).collect()
    }

    fn runners(&self) -> impl Iterator<Item = Runner<'w>> + use<'w> {
        let cluster = self.view.cluster;
        let by_gateway = self.config.gateways.iter().filter_map(move |&node| {
            let Process::Gateway(gateway) = cluster.machine(node)? else { return None };
            Some(gateway.engine().running_jobs().map(move |running| Runner { node, running }))
        });
        by_gateway.flatten()
    }

    fn unfinished_view(&self, job: &SchemaJob, unfinished: &[&SchemaJob]) -> JobView {
        // A gateway that is cut off may not know that it has lost the job.
        let runner = self.runners().find(|runner| {
            job.step.is_some()
                && runner.running.job.id == job.id
                && runner.running.job.resumptions == job.resumptions
        });
        let progress = runner.map_or(&job.progress, |runner| runner.running.progress);
        let table = self.table_of(job).filter(|_| !job.is_queued());
        let gateways = self.config.gateways.iter();
        let mut view = JobView {
            phases: self.phases(job, progress.phase, table),
            scans: scan_views(progress),
            holds_back: runner
                .filter(|runner| runner.running.is_holding)
                .map(|_| self.describe_hold(job)),
            table: table.map(|table| table.name.clone()),
            leases: gateways.filter_map(|node| self.lease_view(*node, table?)).collect(),
            ..record_view(job, progress)
        };
        view.waits_for = match runner {
            Some(Runner { node, .. }) if job.is_queued() => {
                describe_jobs_ahead(job, unfinished).or_else(|| self.describe_outage(&view, node))
            }
            // An outage comes first, since it keeps the job from hearing that a transaction ended.
            Some(Runner { node, running }) => self
                .describe_outage(&view, node)
                .or_else(|| self.describe_awaited(running.awaited))
                .or_else(|| self.describe_late_reports(job.id, node)),
            // The gateway has yet to hear that the job is its own.
            None if job.step.is_some_and(|step| self.client_of(step).is_some()) => None,
            None => self
                .describe_delayed_resumption(job)
                .or_else(|| Some("a gateway to resume it".into())),
        };
        view
    }

    fn table_of(&self, job: &SchemaJob) -> Option<&'w Table> {
        let catalog = self.catalog()?;
        let table = match job.progress.table {
            Some(id) => catalog.table_by_id(id),
            None => job.object_names().find_map(|name| catalog.tables.get(name)),
        };
        table.map(|table| &**table)
    }

    fn skips_delete_only(&self) -> bool {
        self.config.settings().bugs.skip_delete_only
    }

    fn phases(
        &self,
        job: &SchemaJob,
        current: JobPhase,
        table: Option<&Table>,
    ) -> Vec<&'static str> {
        use JobPhase::{
            Backfill, CatchUp, Copy, CutOver, DeleteOnly, Pending, Validate, Verify, WriteOnly,
        };
        let builds_index = matches!(job.statement.as_deref(), Some(Statement::CreateIndex(_)))
            || table.and_then(new_index_state).is_some();
        let mut phases = if job.is_resharding() {
            vec![Pending, Copy, CatchUp, Verify, CutOver]
        } else if builds_index {
            vec![Pending, DeleteOnly, WriteOnly, Backfill, Validate]
        } else {
            vec![Pending]
        };
        phases.retain(|phase| *phase != DeleteOnly || !self.skips_delete_only());
        if current == JobPhase::RollingBack {
            phases = vec![current];
        } else if !phases.contains(&current) {
            phases = vec![Pending, current];
        }
        phases.into_iter().map(JobPhase::name).collect()
    }

    /// `None` if the gateway is down.
    fn lease_view(&self, node: NodeId, table: &Table) -> Option<GatewayLeaseView> {
        let Process::Gateway(gateway) = self.view.cluster.machine(node)? else { return None };
        let leases = gateway.engine().leases().into_iter().map(|reported| reported.lease);
        let numbers: BTreeSet<u32> = leases
            .filter(|lease| lease.table == table.created_at)
            .map(|lease| lease.version)
            .collect();
        let version = |number| VersionView { number, index_state: self.index_state(table, number) };
        Some(GatewayLeaseView {
            gateway: self.view.cluster.node_table().name(node),
            is_behind: numbers.first().is_some_and(|oldest| *oldest < table.version.number),
            versions: numbers.into_iter().map(version).collect(),
        })
    }

    /// The state of the table's new index in `version`. Old definitions are not kept, but each
    /// state takes exactly one version, so an earlier state can be found by counting back.
    fn index_state(&self, table: &Table, version: u32) -> Option<&'static str> {
        let latest = new_index_state(table)?;
        if latest == IndexState::Abandoned {
            // The state from which the job has fallen back is no longer known.
            return (version == table.version.number).then(|| index_state_name(latest));
        }
        let mut past_states = [IndexState::Validating, IndexState::WriteOnly]
            .into_iter()
            .chain((!self.skips_delete_only()).then_some(IndexState::DeleteOnly))
            .filter(|state| *state <= latest);
        let age = table.version.number.saturating_sub(version);
        Some(past_states.nth(age as usize).map_or("no index", index_state_name))
    }

    fn client_of(&self, txn: TxnId) -> Option<&'w str> {
        running_gateways(self.view).find_map(|gateway| gateway.engine().client_of(txn))
    }

    /// Such as `2 transactions (ann, bob)`. A prepared transaction has no client, and neither has
    /// one whose gateway is down.
    fn describe_awaited(&self, awaited: &BTreeSet<TxnId>) -> Option<String> {
        if awaited.is_empty() {
            return None;
        }
        let clients: BTreeSet<_> = awaited.iter().filter_map(|txn| self.client_of(*txn)).collect();
        let more = (clients.len() > MAX_NAMED_CLIENTS).then_some("…");
        let names: Vec<_> = clients.into_iter().take(MAX_NAMED_CLIENTS).chain(more).collect();
        let count = pluralize(awaited.len(), "transaction");
        Some(if names.is_empty() { count } else { format!("{count} ({})", names.join(", ")) })
    }

    fn describe_hold(&self, job: &SchemaJob) -> String {
        if job.is_resharding() {
            return "writes to the keys that move".into();
        }
        let catalog = self.catalog();
        let is_table =
            |name: &&str| catalog.is_some_and(|catalog| catalog.tables.contains_key(*name));
        let tables: Vec<&str> = job.object_names().filter(is_table).collect();
        format!("statements on {}", tables.join(", "))
    }
}

/// The part of a job's view that does not depend on the rest of the cluster.
fn record_view(job: &SchemaJob, progress: &JobProgress) -> JobView {
    let status = if progress.phase.has_ended() {
        JobStatus::Ended
    } else if job.is_cancelled || progress.error.is_some() {
        JobStatus::Stopping
    } else {
        JobStatus::Running
    };
    // A cancellation is stored as an error, but nothing has gone wrong.
    let error = progress.error.as_ref().filter(|error| error.state != SqlState::QueryCanceled);
    JobView {
        id: job.id,
        description: job.description.clone(),
        is_resharding: job.is_resharding(),
        status,
        phase: progress.phase.name(),
        work_done: describe_work(progress),
        rows_per_second: job.rows_per_second,
        error: error.map(|error| error.message.clone()),
        ..JobView::default()
    }
}

fn describe_work(progress: &JobProgress) -> String {
    let clause = |count: u64, noun, verb: &str| {
        (count > 0).then(|| format!("{} {verb}", pluralize(count, noun)))
    };
    let clauses = [
        clause(progress.scanned_rows(), "row", "scanned"),
        clause(progress.copied_rows, "row", "copied"),
        clause(progress.replayed_changes, "change", "replayed"),
    ];
    clauses.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

fn scan_views(progress: &JobProgress) -> Vec<ScanView> {
    #[derive(Default)]
    struct Totals {
        scanned_rows: u64,
        total_rows: u64,
        is_unfinished: bool,
    }
    let mut by_shard = BTreeMap::<usize, Totals>::new();
    for scan in &progress.scans {
        let totals = by_shard.entry(scan.shard).or_default();
        totals.scanned_rows += scan.scanned_rows;
        totals.total_rows += scan.total_rows;
        totals.is_unfinished |= scan.next_row_id.is_some();
    }
    if progress.error.is_some() || !by_shard.values().any(|totals| totals.is_unfinished) {
        return Vec::new();
    }
    let views = by_shard.into_iter().map(|(shard, totals)| {
        let estimate = totals.scanned_rows * 100 / totals.total_rows.max(1);
        ScanView { shard, percent: if totals.is_unfinished { estimate.min(99) } else { 100 } }
    });
    views.collect()
}

/// Names the jobs that have, or will first get, an object that the queued `job` wants.
fn describe_jobs_ahead(job: &SchemaJob, unfinished: &[&SchemaJob]) -> Option<String> {
    let ahead = unfinished.iter().filter(|other| job.is_blocked_by(other));
    let names: Vec<_> = ahead.map(|other| format!("job {}", other.id)).collect();
    (!names.is_empty()).then(|| names.join(" and "))
}

/// The state of the indexes that a job is adding to the table, which advance together.
fn new_index_state(table: &Table) -> Option<IndexState> {
    table.indexes.iter().map(|index| index.state).find(|state| !state.is_public())
}

pub(super) fn index_state_name(state: IndexState) -> &'static str {
    match state {
        IndexState::Abandoned => "abandoned",
        IndexState::DeleteOnly => "delete-only",
        IndexState::WriteOnly => "write-only",
        IndexState::Validating => "validating",
        IndexState::Public { .. } => "public",
    }
}
