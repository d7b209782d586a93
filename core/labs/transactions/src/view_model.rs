//! The functions through which the UI reads the transactions lab. They return owned data, so the UI
//! holds no reference into the simulation.
//!
//! `Session` is the running simulation, not a database session. Each of its clusters that runs
//! this lab's `Process` is one database, and `cluster` is an index among all its clusters.
//!
//! The views defined in `inspect` hold names as `Arc<str>`, so that they can share them with the
//! simulation and still be `Send`.
//!
//! Workload settings are read from the scenario, and omit changes made under `when` or `every`.

use crate::Process;
use crate::build::DatabaseCommand;
use crate::inspect::{self, DatabaseView};
use crate::workload::TxnWorkload;
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_runtime::scenario::{Command, When};
use shardlab_runtime::session::Session;

/// The history of one database up to the current time.
#[must_use]
pub fn database(session: &Session, cluster: usize) -> Option<DatabaseView> {
    inspect::database(session.lab_view::<Process>(cluster)?)
}

/// The history of every database up to the current time.
#[must_use]
pub fn databases(session: &Session) -> Vec<DatabaseView> {
    session.lab_views::<Process>().filter_map(inspect::database).collect()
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

/// The workloads with their changes up to the playhead, except those under `when` or `every`.
fn workloads(session: &Session) -> impl Iterator<Item = TxnWorkload> {
    // A statement that is inserted at the playhead may be 1 µs ahead of it.
    let playhead = Time(session.seek_target().0.saturating_add(1));
    let mut changes = Vec::new();
    for statement in &session.scenario().statements {
        let time = match statement.when {
            When::Start => None,
            When::At(at) if at <= playhead => Some(at),
            _ => continue,
        };
        if let Command::Lab(targeted) = &statement.command
            && let Some(DatabaseCommand::ChangeWorkload(change)) = targeted.command.get::<Process>()
        {
            changes.push((time, targeted.cluster.as_deref(), change));
        }
    }
    changes.sort_by_key(|(time, ..)| *time);
    session.lab_views::<Process>().filter_map(move |view| {
        let mut workload = view.spec.lab_spec.get::<Process>()?.workload?;
        for &(_, scope, change) in &changes {
            if scope.is_none_or(|name| name == view.spec.name) {
                change.apply(&mut workload);
            }
        }
        Some(workload)
    })
}
