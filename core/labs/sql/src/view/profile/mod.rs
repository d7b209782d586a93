//! The profile of a cluster's statements: what each costs, where it goes, why, and what might help.
//!
//! A slow cluster says little about its design. The useful question is which statement causes the
//! work, and PostgreSQL answers it with `pg_stat_statements`. A profile is the same list, with three
//! additions that a sharded database needs:
//!
//! 1. `recorder` sums up the costs of each statement, and keeps the messages of one execution.
//! 2. `diagnosis` names the cause of a high cost, and `cures` proposes changes to the design.
//! 3. `assessment` compares the profiles of two runs, which gives a cure's gain and its price.
//!
//! For example, a customer's orders may take 61 % of the CPU because all four shards are asked. One
//! cure shards `orders` by customer. The run with that change shows that the query then asks one
//! shard, but that a lookup of an order by its ID asks two.
//!
//! A *statement* is here either one kind of a workload's requests, which may be a whole transaction,
//! or one SQL statement that a scripted client has run.

mod assessment;
mod cures;
mod diagnosis;
mod recorder;

pub use assessment::{Assessment, assess};
pub use cures::Cure;
pub use diagnosis::{Cause, Finding};
pub(crate) use recorder::{RecordedCall, Recorder, Recording};

use super::heat;
use super::inspect::closeup::{Execution, execution};
use crate::Process;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::cmp::Reverse;
use diagnosis::Diagnoser;
use serde::{Deserialize, Serialize};
use shardlab_runtime::lab::LabView;
use shardlab_runtime::session::Session;

/// Names a statement in a way that holds in another run of a similar scenario.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum StatementId {
    /// The workload's requests of the kind with this name.
    Workload(String),
    /// The last execution of this SQL by a scripted client.
    Scripted(String),
}

/// The mean cost of one execution of a statement, including its retries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cost {
    pub shards: u64,
    pub rows_read: u64,
    /// The rows sent between the gateway and the shards, in both directions.
    pub rows_shipped: u64,
    /// The time of the gateway and of all replicas. Waiting in a queue or for a disk is not included.
    pub cpu_nanos: u64,
    pub two_phase_percent: u64,
    pub failure_percent: u64,
}

/// All that is known about one statement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatementProfile {
    pub id: StatementId,
    /// The number of executions.
    pub count: u64,
    pub cost: Cost,
    /// A typical execution.
    pub execution: Execution,
    /// The causes of its cost, the most serious first. Empty if the statement is cheap.
    pub findings: Vec<Finding>,
    pub cures: Vec<Cure>,
    /// False if some of its SQL could not be analyzed, so that findings may be missing.
    pub is_diagnosed: bool,
}

/// The statements of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// The costliest first.
    pub workload: Vec<StatementProfile>,
    /// The latest first.
    pub scripted: Vec<StatementProfile>,
    /// The last error of a workload that has not completed any request.
    pub setup_error: Option<String>,
}

impl StatementProfile {
    /// The CPU time of all executions.
    #[must_use]
    pub fn total_cpu_nanos(&self) -> u64 {
        self.count.saturating_mul(self.cost.cpu_nanos)
    }

    /// The most notable thing about the statement in a few words, such as "asks all 4 shards".
    #[must_use]
    pub fn label(&self) -> String {
        match (self.findings.first(), self.cost.shards) {
            _ if self.cost.failure_percent >= 50 => "fails".into(),
            (Some(finding), _) => finding.label.clone(),
            (None, 0) => "asks no shard".into(),
            (None, shards) => alloc::format!("asks {}", assessment::amount(shards, "shard")),
        }
    }
}

impl Profile {
    #[must_use]
    pub fn get(&self, id: &StatementId) -> Option<&StatementProfile> {
        self.workload.iter().chain(&self.scripted).find(|statement| statement.id == *id)
    }

    /// The workload's statements at the playhead.
    #[must_use]
    pub fn of_workload(session: &Session, cluster: usize) -> Self {
        session.lab_view(cluster).map_or_default(|view| Self::new(view, /* max_scripted */ 0))
    }

    /// All statements of the first SQL cluster, as far as the run has been computed.
    #[must_use]
    pub fn of_run(session: &Session) -> Self {
        session
            .final_lab_views()
            .next()
            .map_or_default(|view| Self::new(view, /* max_scripted */ usize::MAX))
    }

    fn new(view: LabView<'_, Process>, max_scripted: usize) -> Self {
        let Some(metrics) = view.lab_metrics() else { return Self::default() };
        let (mut diagnoser, hot_key) = (Diagnoser::new(view), heat::hot_key(view));
        let mut workload = Vec::new();
        for (name, kind) in &metrics.recorder.kinds {
            let Some(sample) = &kind.sample else { continue };
            let (id, cost) = (StatementId::Workload(name.to_string()), kind.mean_cost());
            let diagnosis = diagnoser.diagnose(sample, &cost, hot_key.as_ref());
            workload.push(StatementProfile {
                id,
                count: kind.count,
                cost,
                execution: execution(view, sample),
                findings: diagnosis.findings,
                cures: diagnosis.cures,
                is_diagnosed: diagnosis.is_complete,
            });
        }
        workload.sort_by_key(|statement| Reverse(statement.total_cpu_nanos()));
        let latest = metrics.recorder.scripted.values().rev().take(max_scripted);
        let scripted = latest.filter_map(|recording| scripted(view, &mut diagnoser, recording));
        let error = metrics.workload.last_error().filter(|_| workload.is_empty());
        Self {
            workload,
            scripted: scripted.collect(),
            setup_error: error.map(|error| error.event.describe()),
        }
    }
}

fn scripted(
    view: LabView<'_, Process>,
    diagnoser: &mut Diagnoser,
    recording: &Recording,
) -> Option<StatementProfile> {
    let outcome = recording.outcomes.last()?;
    let cost = recorder::cost_of(outcome);
    let diagnosis = diagnoser.diagnose(recording, &cost, /* hot_key */ None);
    Some(StatementProfile {
        id: StatementId::Scripted(outcome.text.to_string()),
        count: 1,
        cost,
        execution: execution(view, recording),
        findings: diagnosis.findings,
        cures: diagnosis.cures,
        is_diagnosed: diagnosis.is_complete,
    })
}

/// The profile of the scripted statement that trace event `seq` completes, even ahead of the playhead.
#[must_use]
pub fn of_scripted(session: &Session, seq: u32) -> Option<StatementProfile> {
    let mut views = session.lab_views::<Process>().chain(session.final_lab_views::<Process>());
    views.find_map(|view| {
        let recording = view.lab_metrics()?.recorder.scripted.get(&seq)?;
        scripted(view, &mut Diagnoser::new(view), recording)
    })
}
