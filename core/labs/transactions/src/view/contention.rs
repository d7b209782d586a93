//! Shows where a workload's clients meet: the rows that they are using, and how many of them are
//! queued for a lock or backing off after an abort.

use crate::Process;
use crate::system::database::Database;
use crate::system::message::NamedRow;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_runtime::lab::LabView;

/// The state of a workload at the playback position.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ContentionView {
    /// Empty while the database is down.
    pub rows: Vec<RowContention>,
    /// Clients with a request under way that no lock holds up.
    pub working: usize,
    /// Clients that wait for a lock.
    pub queued: usize,
    /// Clients that pause before they retry a failed attempt.
    pub backing_off: usize,
    /// The attempts that the database has aborted so far.
    pub aborted: u64,
}

/// A committed row and the demand for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RowContention {
    pub name: String,
    pub value: i64,
    /// The clients whose current attempt uses the row.
    pub clients: usize,
}

pub(crate) fn contention(view: LabView<'_, Process>) -> Option<ContentionView> {
    let metrics = view.lab_metrics()?;
    let mut contention =
        ContentionView { aborted: metrics.workload.aborted, ..ContentionView::default() };
    let database: Option<&Database> =
        metrics.primary.and_then(|node| match view.cluster.machine(node)? {
            Process::Database(database) => Some(&**database),
            Process::Replica(replica) => replica.database(),
            Process::Clients(_) | Process::SessionClients(_) => None,
        });
    if let Some(database) = database {
        let unused_row = |NamedRow { name, value }| RowContention {
            name: String::from(&*name),
            value,
            clients: 0,
        };
        contention.rows = database.committed_rows().map(unused_row).collect();
        let locks = database.engine.list_locks();
        contention.queued = locks.iter().filter(|lock| !lock.granted).count();
    }
    let mut in_attempt = 0;
    for node in view.cluster.nodes() {
        let Some(Process::Clients(clients)) = view.cluster.machine(node) else { continue };
        in_attempt += clients.waiting_count();
        contention.backing_off += clients.backing_off_count();
        for name in clients.rows_in_use() {
            if let Some(row) = contention.rows.iter_mut().find(|row| row.name == name) {
                row.clients += 1;
            }
        }
    }
    // A client that has timed out leaves its request in the queue for a while.
    contention.queued = contention.queued.min(in_attempt);
    contention.working = in_attempt - contention.queued;
    Some(contention)
}
