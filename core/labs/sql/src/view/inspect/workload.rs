//! The status and live metrics of a workload, for the page's workload panel.

use crate::Process;
use alloc::string::String;
use serde::Serialize;
use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::LabView;
use shardlab_workload::Phase;

/// The latest workload. The counts cover all workloads of the run so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct WorkloadView {
    pub summary: String,
    pub status: &'static str,
    pub can_stop: bool,
    /// Throughput and p99 cover the last second while traffic runs, and otherwise the whole run.
    pub is_running: bool,
    pub commits_per_second: u64,
    /// `None` without requests.
    pub p99: Option<Duration>,
    pub commits: u64,
    pub retries: u64,
    pub failed: u64,
    /// Requests whose commit may or may not have happened.
    pub unknown: u64,
    /// Arrivals that were dropped because the clients could not keep up.
    pub shed: u64,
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
    let now = view.cluster.now();
    let whole_number =
        |keyword| metrics.get(keyword, now).map_or(0, |value| value.millionths as u64 / 1_000_000);
    let totals = metrics.totals();
    let is_running = traffic.phase() == Phase::Running;
    let (commits_per_second, latencies) = if is_running {
        (metrics.recent_throughput(now), metrics.recent_latencies(now))
    } else {
        (whole_number("throughput"), metrics.latencies(now))
    };
    let (status, can_stop) = match traffic.phase() {
        Phase::New | Phase::Setup => ("setting up", true),
        Phase::Running => ("running", true),
        Phase::Draining | Phase::FinalAudit => ("stopping", false),
        Phase::Finished => ("stopped", false),
    };
    Some(WorkloadView {
        summary: traffic.spec().summary(),
        status,
        can_stop,
        is_running,
        commits_per_second,
        p99: (latencies.sample_count() > 0).then(|| latencies.quantile(/* permille */ 990)),
        commits: totals.committed,
        retries: totals.retries,
        failed: totals.failed,
        unknown: totals.unknown,
        shed: whole_number("shed-operations"),
        last_error: metrics
            .last_error()
            .map(|error| WorkloadError { at: error.at, text: error.event.describe() }),
    })
}
