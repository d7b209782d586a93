//! Builds the views of a database that the UI shows: a few lines about one node for the inspector,
//! and a `DatabaseView` of the sessions' history with its row versions, locks and anomalies. The
//! crate root defines the terms.
//!
//! The parts of a view refer to each other by index. Steps also serve as the clock, so fields
//! ending in `_step` are indexes into `DatabaseView::steps`.

use super::explain::SessionLockView;
use crate::Process;
use crate::check::history::{History, StepRecord, TransactionStatus};
use crate::check::metrics::DatabaseMetrics;
use crate::check::verdict::AnomalyFinding;
use crate::system::database::{Database, SessionStatus};
use crate::system::level::{self, LevelName};
use crate::system::machine::{Config, DatabaseDisk};
use crate::system::message::{ConflictDetail, NamedRow, StepResult};
use crate::system::step::SessionStep;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::{Serialize, Serializer};
use shardlab_base::{NodeId, NodeTable, Time};
use shardlab_check::isolation::weakest;
pub use shardlab_raft::Role;
use shardlab_runtime::lab::{ClusterView, Field, LabView};

fn format_rows(rows: impl Iterator<Item = NamedRow>) -> String {
    let rows: Vec<String> =
        rows.map(|NamedRow { name, value }| format!("{name} = {value}")).collect();
    if rows.is_empty() { String::from("no rows") } else { rows.join(", ") }
}

fn format_table(rows: &BTreeMap<Arc<str>, i64>) -> String {
    format_rows(rows.iter().map(|(name, &value)| NamedRow { name: name.clone(), value }))
}

/// A node's state as label-value pairs.
#[must_use]
pub fn describe_state(process: &Process, _: &NodeTable) -> Vec<Field> {
    let mut lines = Vec::new();
    let database = match process {
        Process::Database(database) => &**database,
        Process::Replica(replica) => {
            let raft = replica.raft();
            let role = format!("{}, term {}", raft.role().name(), raft.term().0);
            lines.push(Field::new("Role", role));
            // Only the leader runs a database with sessions; other replicas hold just the rows.
            let Some(database) = replica.database() else {
                let rows = format_table(&replica.table().rows);
                lines.push(Field::new("Committed", rows));
                return lines;
            };
            database
        }
        Process::SessionClients(clients) => {
            let waiting = clients.pending_steps().to_string();
            return Vec::from([Field::new("Unacknowledged steps", waiting)]);
        }
        Process::Clients(clients) => {
            let waiting = clients.waiting_count().to_string();
            return Vec::from([Field::new("Clients awaiting a response", waiting)]);
        }
    };
    lines.push(Field::new("Committed", format_rows(database.committed_rows())));
    for SessionStatus { name, is_in_transaction, blocked_step } in database.sessions() {
        let activity = match blocked_step {
            Some(step) => format!("blocked at \"{}\"", step.text()),
            None if is_in_transaction => String::from("idle in transaction"),
            None => String::from("idle"),
        };
        lines.push(Field::new(name, activity));
    }
    lines
}

/// Describes the durable state of a node that is down.
#[must_use]
pub fn describe_disk(config: &Config, durable: &DatabaseDisk) -> Option<String> {
    match config {
        Config::Database(_) => Some(format_table(&durable.rows)),
        Config::Replica(_) => {
            Some(format!("Raft log up to index {}", durable.log.log.last().index.0))
        }
        Config::Clients(_) | Config::SessionClients(_) => None,
    }
}

/// An emulated database product and its isolation level, such as `mysql` and `repeatable-read`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IsolationView {
    pub product: &'static str,
    pub level: &'static str,
}

/// Serialized as an array of the product and the level.
impl Serialize for IsolationView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.product, self.level).serialize(serializer)
    }
}

/// The history and current state of one database, up to the playback position.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct DatabaseView {
    pub name: String,
    pub isolation: IsolationView,
    /// In order of first appearance.
    pub sessions: Vec<Arc<str>>,
    /// In order of first execution.
    pub steps: Vec<SessionStepView>,
    pub transactions: Vec<TxnSpanView>,
    pub rows: Vec<VersionChainView>,
    /// Anomalies, most severe first.
    pub findings: Vec<AnomalyFinding>,
    pub is_serializable: bool,
    /// The rows whose committed value did not survive a crash or a failover.
    pub lost_rows: Vec<Arc<str>>,
    /// The weakest isolation levels that the history violates.
    pub weakest_violated_levels: Vec<&'static str>,
    /// The latest conflict that aborted a workload client's transaction.
    pub latest_conflict_description: Option<String>,
    /// Why the commits that sessions have requested are not among the steps yet.
    pub pending_commit_description: Option<String>,
    /// `None` without a workload.
    pub client_and_commit_counts: Option<WorkloadCounts>,
    /// Empty if the database is not replicated.
    pub replicas: Vec<DatabaseReplicaView>,
    pub locks: Vec<SessionLockView>,
    /// `None` if no transaction holds a snapshot.
    pub watermark: Option<WatermarkView>,
    pub snapshots: Vec<SnapshotView>,
}

/// The size and progress of a database's workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkloadCounts {
    pub clients: u32,
    /// The transactions that all clients together have committed.
    pub committed: u64,
}

/// Serialized as an array of the two fields.
impl Serialize for WorkloadCounts {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.clients, self.committed).serialize(serializer)
    }
}

/// The garbage collection watermark, which the oldest snapshot holds back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatermarkView {
    /// The session with the oldest snapshot.
    pub session: Arc<str>,
    /// The first step whose commit that snapshot cannot see. Versions superseded before this step
    /// can be garbage-collected.
    pub first_invisible_step: u32,
}

/// Serialized as an array of the session and the step.
impl Serialize for WatermarkView {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (&self.session, self.first_invisible_step).serialize(serializer)
    }
}

/// The snapshot of an open transaction. Both fields index `DatabaseView::transactions`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SnapshotView {
    pub transaction: usize,
    /// The committed transactions that the snapshot excludes.
    pub later_commits: Vec<usize>,
}

/// One Raft replica of a database.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct DatabaseReplicaView {
    pub name: String,
    /// `None` if the node is down.
    pub role: Option<Role>,
    /// Index of the last applied log entry.
    pub applied: u64,
}

fn replicas(cluster: ClusterView<'_, Process>) -> Vec<DatabaseReplicaView> {
    let replica_view = |node: NodeId| {
        let is_replica = matches!(cluster.config(node), Some(Config::Replica(_)));
        let replica = match cluster.machine(node) {
            Some(Process::Replica(replica)) => Some(replica),
            _ => None,
        };
        is_replica.then(|| DatabaseReplicaView {
            name: cluster.node_table().name(node),
            role: replica.map(|replica| replica.raft().role()),
            applied: replica.map_or(0, |replica| replica.applied_index()),
        })
    };
    cluster.nodes().filter_map(replica_view).collect()
}

/// A transaction's extent, in step indexes.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct TxnSpanView {
    /// Index into `DatabaseView::sessions`.
    pub session: usize,
    /// The session's name, such as `T1`. Its later transactions are `T1 (2)`, `T1 (3)` and so on.
    pub name: String,
    pub start_step: u32,
    pub end_step: Option<u32>,
    pub status: TransactionStatus,
}

/// A step with its latest result, and the versions that it touched.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SessionStepView {
    /// Index into `DatabaseView::sessions`.
    pub session: usize,
    /// Index into `DatabaseView::transactions`.
    pub transaction: Option<usize>,
    /// Simulated time, not a step index.
    pub at: Time,
    /// Sequence number of the trace event that reported the result.
    pub seq: u32,
    pub step: SessionStep,
    pub result: StepResult,
    /// The sessions that this step waited for.
    pub blocked_by: Vec<Arc<str>>,
    /// The step during which this one completed: itself, or a later step if it had to wait.
    /// `None` while it is still blocked.
    pub completed_during_step: Option<u32>,
    /// The versions that the step returned.
    pub reads: Vec<VersionPosition>,
    pub writes: Vec<VersionPosition>,
    /// Versions examined, whether or not they matched the predicate.
    pub examined: Vec<VersionPosition>,
    pub conflict: ConflictDetail,
}

/// Locates a version in a `DatabaseView`. It is serialized as a pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(into = "[usize; 2]")]
pub struct VersionPosition {
    /// Index into `DatabaseView::rows`.
    pub row: usize,
    /// Index into that row's `versions`.
    pub version: usize,
}

impl From<VersionPosition> for [usize; 2] {
    fn from(position: VersionPosition) -> Self {
        [position.row, position.version]
    }
}

/// All versions that one row has had, whether committed or not.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct VersionChainView {
    pub name: Arc<str>,
    /// Oldest first.
    pub versions: Vec<RowVersionView>,
}

/// One version of a row, and the span of steps during which it mattered.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct RowVersionView {
    /// `None` for a deletion.
    pub value: Option<i64>,
    /// Transaction index; `None` for an initial version or one written by the workload.
    pub writer: Option<usize>,
    /// The step that wrote the version.
    pub written_at_step: u32,
    /// The step at which the version was committed or rolled back.
    pub resolved_at_step: Option<u32>,
    /// The step at which a newer version was committed.
    pub superseded_at_step: Option<u32>,
    pub status: TransactionStatus,
}

/// The view of the database in `view`; `None` if that cluster belongs to another lab.
#[must_use]
pub fn database(view: LabView<'_, Process>) -> Option<DatabaseView> {
    let (spec, metrics) = (view.spec.lab_spec.get::<Process>()?, view.lab_metrics()?);
    let (history, verdict) = (&metrics.history, &metrics.verdict);
    let chains = VersionChains::new(history);
    let mut sessions: Vec<Arc<str>> = Vec::new();
    let steps = step_views(history, &chains, &mut sessions);
    let transactions = transaction_views(history, &mut sessions);
    let LevelName { product, keyword } = level::name_of(spec.level);
    // Locks and the watermark are shown only for scripted sessions, from the primary's live state.
    let scripted_primary = if spec.workload.is_none() { metrics.primary } else { None };
    let scripted_database = scripted_primary.and_then(|node| match view.cluster.machine(node)? {
        Process::Database(database) => Some(&**database),
        Process::Replica(replica) => replica.database(),
        Process::Clients(_) | Process::SessionClients(_) => None,
    });
    let conflict = &metrics.workload.last_conflict;
    let latest_conflict_description = conflict
        .detail
        .text
        .as_ref()
        .map(|reason| format!("client {}: {reason}", conflict.client + 1));
    Some(DatabaseView {
        name: view.spec.name.clone(),
        isolation: IsolationView { product: product.keyword(), level: keyword },
        sessions,
        steps,
        transactions,
        rows: chains.rows,
        findings: verdict.findings.clone(),
        lost_rows: history.lost_rows.clone(),
        client_and_commit_counts: spec.workload.map(|workload| WorkloadCounts {
            clients: workload.clients,
            committed: metrics.workload.committed,
        }),
        weakest_violated_levels: weakest(&verdict.violated_levels),
        latest_conflict_description,
        pending_commit_description: describe_pending_commits(view.cluster, metrics),
        replicas: replicas(view.cluster),
        locks: scripted_database.map_or_default(Database::locks),
        watermark: scripted_database.and_then(|database| watermark(database, history)),
        snapshots: scripted_database.map_or_default(|database| snapshots(database, history)),
        is_serializable: !verdict.violated_levels.contains(&"serializable"),
    })
}

/// Says what the sessions' unanswered commits are waiting for; `None` if there are none.
pub(crate) fn describe_pending_commits(
    cluster: ClusterView<'_, Process>,
    metrics: &DatabaseMetrics,
) -> Option<String> {
    let mut reasons = Vec::new();
    if !metrics.is_down {
        for session in metrics.in_doubt.sessions() {
            reasons.push(format!("{session}'s commit is still being written to disk"));
        }
    }
    for node in cluster.nodes() {
        let Some(Process::SessionClients(clients)) = cluster.machine(node) else { continue };
        for session in clients.committing_sessions() {
            reasons.push(format!("{session}'s commit has not been acknowledged by a leader"));
        }
    }
    (!reasons.is_empty()).then(|| reasons.join("; "))
}

/// The index of `name` in `sessions`, to which it is appended if it is new.
fn intern_session(sessions: &mut Vec<Arc<str>>, name: &Arc<str>) -> usize {
    if let Some(index) = sessions.iter().position(|existing| existing == name) {
        return index;
    }
    sessions.push(name.clone());
    sessions.len() - 1
}

fn step_views(
    history: &History,
    chains: &VersionChains,
    sessions: &mut Vec<Arc<str>>,
) -> Vec<SessionStepView> {
    let views = history.steps.iter().map(|record| {
        let outcome = &record.outcome;
        SessionStepView {
            session: intern_session(sessions, &outcome.session),
            transaction: record.transaction.map(|index| index as usize),
            at: record.at,
            seq: record.seq,
            step: outcome.step.clone(),
            result: outcome.result.clone(),
            blocked_by: record.blocked_by.clone(),
            completed_during_step: record.completion_step,
            reads: chains.reads(history, record),
            writes: chains.writes(history, record),
            examined: chains.examined(history, record),
            conflict: outcome.conflict.clone(),
        }
    });
    views.collect()
}

fn transaction_views(history: &History, sessions: &mut Vec<Arc<str>>) -> Vec<TxnSpanView> {
    let views = history.transactions.iter().map(|txn| TxnSpanView {
        session: intern_session(sessions, &txn.session),
        name: txn.name(),
        start_step: txn.start_step,
        end_step: txn.end_step,
        status: txn.status,
    });
    views.collect()
}

fn snapshots(database: &Database, history: &History) -> Vec<SnapshotView> {
    let index = |id: shardlab_isolation::TransactionId| history.transaction_position(id.0);
    let snapshots = database.engine.active_snapshots().filter_map(|snapshot| {
        let later_commits = snapshot.later_commits.into_iter().filter_map(index).collect();
        Some(SnapshotView { transaction: index(snapshot.holder)?, later_commits })
    });
    snapshots.collect()
}

fn watermark(database: &Database, history: &History) -> Option<WatermarkView> {
    let snapshot = database.engine.watermark_holder()?;
    let first_invisible_step = snapshot
        .later_commits
        .iter()
        .filter_map(|id| history.transaction_by_id(id.0)?.end_step)
        .min();
    Some(WatermarkView {
        session: database.session_name_of(snapshot.holder),
        first_invisible_step: first_invisible_step.unwrap_or(history.steps.len() as u32),
    })
}

/// The versions of a history, regrouped by row.
struct VersionChains {
    rows: Vec<VersionChainView>,
    /// Where each of `History::versions` has ended up in `rows`.
    positions: Vec<VersionPosition>,
}

impl VersionChains {
    fn new(history: &History) -> Self {
        let mut rows: Vec<VersionChainView> = Vec::new();
        let mut positions = Vec::new();
        for version in &history.versions {
            let existing = rows.iter().position(|row| row.name == version.row);
            let row = existing.unwrap_or_else(|| {
                rows.push(VersionChainView { name: version.row.clone(), versions: Vec::new() });
                rows.len() - 1
            });
            let writer = version.writer.map(|writer| &history.transactions[writer as usize]);
            let writer_status = writer.map_or(TransactionStatus::Committed, |writer| writer.status);
            let status = if version.rollback_step.is_some() {
                TransactionStatus::Aborted
            } else {
                writer_status
            };
            let resolved_at_step = version
                .rollback_step
                .or(writer.map_or(Some(version.write_step), |writer| writer.end_step));
            let versions = &mut rows[row].versions;
            if status == TransactionStatus::Committed {
                let is_current = |version: &&mut RowVersionView| {
                    version.status == TransactionStatus::Committed
                        && version.superseded_at_step.is_none()
                };
                for superseded in versions.iter_mut().filter(is_current) {
                    superseded.superseded_at_step = resolved_at_step;
                }
            }
            positions.push(VersionPosition { row, version: versions.len() });
            versions.push(RowVersionView {
                value: version.value,
                writer: version.writer.map(|writer| writer as usize),
                written_at_step: version.write_step,
                resolved_at_step,
                superseded_at_step: None,
                status,
            });
        }
        Self { rows, positions }
    }

    /// The versions that a step returned.
    fn reads(&self, history: &History, record: &StepRecord) -> Vec<VersionPosition> {
        let (Some(txn), Some(examined)) = (record.transaction, &record.outcome.examined) else {
            return Vec::new();
        };
        let StepResult::Rows(rows) = &record.outcome.result else { return Vec::new() };
        let returned =
            examined.iter().filter(|version| rows.iter().any(|row| row.name == version.row));
        let positions = returned.filter_map(|version| history.version_index(txn, version.id));
        positions.map(|index| self.positions[index]).collect()
    }

    fn examined(&self, history: &History, record: &StepRecord) -> Vec<VersionPosition> {
        let examined = record.outcome.examined.iter().flatten();
        let positions =
            examined.filter_map(|version| history.version_index(record.transaction?, version.id));
        positions.map(|index| self.positions[index]).collect()
    }

    fn writes(&self, history: &History, record: &StepRecord) -> Vec<VersionPosition> {
        let Some(txn) = record.transaction else { return Vec::new() };
        let writes = record.writes.iter();
        let positions = writes.filter_map(|written| history.version_index(txn, written.version));
        positions.map(|index| self.positions[index]).collect()
    }
}

/// One line of the table that compares several databases.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct AlignedStepView {
    pub session: Arc<str>,
    pub step: SessionStep,
    /// The step's index in each database; `None` where it did not run.
    pub step_indexes: Vec<Option<usize>>,
}

/// Builds a comparison table with a column per database, in which equal steps share a line. All
/// databases receive the same steps, but one that blocks a session runs them in another order or
/// not at all. A step without a line yet is inserted after its database's previous step.
#[must_use]
pub fn align_steps(databases: &[DatabaseView]) -> Vec<AlignedStepView> {
    let mut lines: Vec<AlignedStepView> = Vec::new();
    for (column, database) in databases.iter().enumerate() {
        let mut insert_at = 0;
        for (index, step_view) in database.steps.iter().enumerate() {
            let session = &database.sessions[step_view.session];
            let is_same_step = |line: &AlignedStepView| {
                line.step_indexes[column].is_none()
                    && line.session == *session
                    && line.step == step_view.step
            };
            let line_index = lines.iter().position(is_same_step).unwrap_or_else(|| {
                let step_indexes = alloc::vec![None; databases.len()];
                let (session, step) = (session.clone(), step_view.step.clone());
                lines.insert(insert_at, AlignedStepView { session, step, step_indexes });
                insert_at
            });
            lines[line_index].step_indexes[column] = Some(index);
            insert_at = line_index + 1;
        }
    }
    lines
}
