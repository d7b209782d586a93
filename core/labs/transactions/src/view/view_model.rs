//! The functions through which the UI reads the transactions lab. They return owned data, so the UI
//! holds no reference into the simulation.
//!
//! `Session` is the running simulation, not a database session. Each of its clusters that runs
//! this lab's `Process` is one database, and `cluster` is an index among all its clusters.
//!
//! The views defined in `inspect` hold names as `Arc<str>`, so that they can share them with the
//! simulation and still be `Send`.

use crate::Process;
use crate::system::machine::Config;
use crate::system::workload::TxnWorkload;
use crate::view::contention::{self, ContentionView};
use crate::view::inspect::{self, DatabaseView};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_runtime::session::Session;

/// The history of one database up to the current time.
#[must_use]
pub fn database(session: &Session, cluster: usize) -> Option<DatabaseView> {
    inspect::database(session.lab_view::<Process>(cluster)?)
}

/// The rows that would survive a crash, such as `x = 70, y = 130`; `None` for a replicated database.
#[must_use]
pub fn rows_on_disk(session: &Session, cluster: usize) -> Option<String> {
    let cluster = session.lab_view::<Process>(cluster)?.cluster;
    let node =
        cluster.nodes().find(|node| matches!(cluster.config(*node), Some(Config::Database(_))))?;
    inspect::describe_disk(cluster.config(node)?, cluster.durable(node)?)
}

/// What the workload's clients are doing in one database; `None` without a workload.
#[must_use]
pub fn contention(session: &Session, cluster: usize) -> Option<ContentionView> {
    let view = session.lab_view::<Process>(cluster)?;
    view.spec.lab_spec.get::<Process>()?.workload.and_then(|_| contention::contention(view))
}

/// The highest count of committed or of aborted attempts in any database, up to the furthest time
/// simulated. Bars that use it as their scale can be compared across databases and over time.
#[must_use]
pub fn max_attempt_count(session: &Session) -> u64 {
    let metrics = session.final_lab_views::<Process>().filter_map(|view| view.lab_metrics());
    let counts = metrics.map(|metrics| metrics.workload.committed.max(metrics.workload.aborted));
    counts.max().unwrap_or(0)
}

/// The history of every database up to the current time.
#[must_use]
pub fn databases(session: &Session) -> Vec<DatabaseView> {
    session.lab_views::<Process>().filter_map(inspect::database).collect()
}

/// The history of the first database up to the furthest time simulated.
#[must_use]
pub fn frontier_database(session: &Session) -> Option<DatabaseView> {
    inspect::database(session.final_lab_views::<Process>().next()?)
}

/// Whether any database runs a generated workload.
#[must_use]
pub fn has_workload(session: &Session) -> bool {
    workloads(session).next().is_some()
}

/// The Zipf exponent (key skew) of the first workload that specifies one, in thousandths.
#[must_use]
pub fn zipf_thousandths(session: &Session) -> Option<u32> {
    workloads(session).find_map(|workload| workload.zipf_thousandths)
}

/// The number of rows to which `change-workload` has confined the clients, in the first database
/// where it has.
#[must_use]
pub fn active_rows(session: &Session) -> Option<u32> {
    workloads(session).find_map(|workload| workload.active_rows)
}

/// The most rows that one `change-workload` can ask of all databases. `None` if no such statement
/// applies, because the run has not begun or a database has no workload.
#[must_use]
pub fn max_active_rows(session: &Session) -> Option<u32> {
    let specs = || {
        session.scenario().clusters.iter().filter_map(|cluster| cluster.lab_spec.get::<Process>())
    };
    if session.seek_target() == Time::ZERO || specs().any(|spec| spec.workload.is_none()) {
        return None;
    }
    specs().map(|spec| spec.rows.len() as u32).min()
}

/// The workloads in force at the playhead.
fn workloads(session: &Session) -> impl Iterator<Item = TxnWorkload> {
    let clusters = session.scenario().clusters.iter().enumerate();
    clusters.filter_map(move |(cluster, spec)| match session.cluster_state::<Process>(cluster) {
        Some(workload) => *workload,
        // During startup, the cluster may not have been built yet.
        None => spec.lab_spec.get::<Process>()?.workload,
    })
}
