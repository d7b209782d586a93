//! The status of a workload, which the page shows below the list of its statements.

use crate::Process;
use alloc::string::String;
use serde::Serialize;
use shardlab_base::Time;
use shardlab_runtime::lab::LabView;
use shardlab_workload::Phase;

/// The latest workload. The counts cover all workloads of the run so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct WorkloadView {
    pub status: &'static str,
    pub commits: u64,
    /// Includes the requests whose commit may or may not have happened.
    pub failed: u64,
    /// The latest failure of the set-up, a transaction or an audit.
    pub last_error: Option<WorkloadError>,
}

/// A failure in a workload, and when it occurred.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct WorkloadError {
    pub at: Time,
    pub text: String,
}

/// `None` until a workload is started, and after the clients have crashed.
#[must_use]
pub fn workload_view(view: LabView<'_, Process>) -> Option<WorkloadView> {
    let traffic = view.cluster.nodes().find_map(|node| match view.cluster.machine(node)? {
        Process::Clients(clients) => clients.workload(),
        _ => None,
    })?;
    let metrics = &view.lab_metrics()?.workload;
    let totals = metrics.totals();
    let status = match traffic.phase() {
        Phase::New | Phase::Setup => "setting up",
        Phase::Running => "running",
        Phase::Draining | Phase::FinalAudit => "stopping",
        Phase::Finished => "stopped",
    };
    Some(WorkloadView {
        status,
        commits: totals.committed,
        failed: totals.failed + totals.unknown,
        last_error: metrics
            .last_error()
            .map(|error| WorkloadError { at: error.at, text: error.event.describe() }),
    })
}
