//! The invariants of a SQL cluster.

use crate::{Process, SqlEvent};
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_runtime::lab::{
    ClusterView, EventMeta, Invariant, Monitor, MonitorResult, Observation, Observed,
};
use shardlab_runtime::metric::CommonMetrics;
use shardlab_workload::{TrafficChecker, TrafficInvariant};

#[derive(Clone, Debug, Default)]
pub struct Checkers {
    workload: TrafficChecker,
}

impl Monitor<Process> for Checkers {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, SqlEvent>,
        _: &ClusterView<'_, Process>,
        _: &mut CommonMetrics,
    ) -> MonitorResult {
        if let Observation::Lab(SqlEvent::Workload(event)) = observation {
            self.workload.observe(meta.seq, meta.at, event);
        }
        MonitorResult::default()
    }
}

// TODO(checker): `correct-results` is a placeholder.
#[derive(Clone, Copy, Debug)]
pub struct SqlInvariant(TrafficInvariant);

impl Invariant<Process> for SqlInvariant {
    fn from_keyword(word: &str) -> Option<Self> {
        TrafficInvariant::from_keyword(if word == crate::keywords::CORRECT_RESULTS {
            "consistent-tables"
        } else {
            word
        })
        .map(Self)
    }
    fn is_checked_at_end(self) -> bool {
        self.0.is_checked_at_end()
    }
    fn holds(self, cluster: Observed<'_, Process>) -> bool {
        cluster.monitor.workload.holds(self.0)
    }
    fn vacuous_reason(self, cluster: Observed<'_, Process>) -> Option<&'static str> {
        cluster.monitor.workload.vacuous_reason(self.0)
    }
    fn describe(self, clusters: &[Observed<'_, Process>], _: &NodeTable) -> String {
        clusters.iter().map(|it| it.monitor.workload.describe(self.0)).collect()
    }
    fn evidence(self, clusters: &[Observed<'_, Process>]) -> Vec<u32> {
        clusters.iter().flat_map(|it| it.monitor.workload.evidence(self.0)).collect()
    }
}
