//! The uniqueness invariant: no two IDs of one cluster are equal.
//!
//! For example, a Snowflake generator violates it if its clock is set back and it issues the IDs of
//! a past millisecond again. The metrics already insert every ID into a model index and count the
//! duplicates, so this module only turns that count into a verdict. The lab therefore needs no
//! *monitor*, which is the runtime's term for a checker with state of its own.

use crate::Process;
use crate::check::archive::PARTITION_IDS;
use crate::check::metrics::FORGOTTEN_IDS;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::number::pluralize;
use shardlab_runtime::lab::CheckInput;
pub use shardlab_runtime::lab::NoMonitor;
use shardlab_runtime::lab::{Coverage, Invariant, InvariantKind};

/// A property that a scenario can `expect` of its generators.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IdInvariant {
    /// No ID is generated twice within a cluster.
    Unique,
}

type IdCheckInput<'p> = CheckInput<'p, NoMonitor, super::metrics::IdMetrics>;

impl Invariant<Process> for IdInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        (keyword == "unique").then_some(Self::Unique)
    }

    fn kind(self) -> InvariantKind {
        InvariantKind::Safety
    }

    fn holds(self, input: IdCheckInput<'_>) -> bool {
        match self {
            Self::Unique => input.metrics.collisions == 0,
        }
    }

    fn coverage(self, input: IdCheckInput<'_>) -> Coverage {
        Coverage::from_gap(match self {
            Self::Unique if input.metrics.may_have_missed_collision() => Some(FORGOTTEN_IDS),
            Self::Unique => {
                (input.metrics.generated < 2).then_some("fewer than two IDs were generated")
            }
        })
    }

    fn describe(self, clusters: &[IdCheckInput<'_>], _: &NodeTable) -> String {
        match self {
            Self::Unique => {
                let collisions: u64 = clusters.iter().map(|input| input.metrics.collisions).sum();
                let generated: u64 = clusters.iter().map(|input| input.metrics.generated).sum();
                // Each cluster numbers its workers from one, so two may well issue the same IDs.
                let scope = if clusters.len() > 1 { "; not compared across clusters" } else { "" };
                let mut summary =
                    format!("{} among {generated}{scope}", pluralize(collisions, "duplicate ID"));
                let partly_checked: u64 =
                    clusters.iter().map(|input| input.metrics.partly_checked).sum();
                if partly_checked > 0 {
                    summary.push_str(&format!(
                        "; {partly_checked} compared only with the preceding {PARTITION_IDS}"
                    ));
                }
                let idle_nodes: usize =
                    clusters.iter().map(|input| input.metrics.idle_node_count()).sum();
                if collisions > 0 || idle_nodes == 0 {
                    return summary;
                }
                let nodes = pluralize(idle_nodes, "node");
                format!("{summary}; not checked: {nodes} that issued no ID")
            }
        }
    }

    /// Sequence numbers of the trace events of each cluster's first collision.
    fn evidence(self, clusters: &[IdCheckInput<'_>]) -> Vec<u32> {
        match self {
            Self::Unique => {
                let collisions =
                    clusters.iter().filter_map(|input| input.metrics.first_collision_event);
                let mut events: Vec<u32> = collisions.collect();
                events.sort();
                events
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::metrics::IdMetrics;
    use super::*;
    use shardlab_base::Time;

    #[test]
    fn uniqueness_is_vacuous_for_one_id_and_violated_by_collision() {
        let monitor = NoMonitor;
        let metrics_with = |generated, collisions, collision_event| {
            let mut metrics = IdMetrics::default();
            (metrics.generated, metrics.collisions) = (generated, collisions);
            metrics.first_collision_event = collision_event;
            metrics
        };
        let now = Time::ZERO;
        let vacuous_reason = |metrics: &IdMetrics| {
            IdInvariant::Unique.coverage(CheckInput { monitor: &monitor, metrics, now }).gap()
        };
        assert!(
            vacuous_reason(&metrics_with(0, 0, None)).is_some()
                && vacuous_reason(&metrics_with(1, 0, None)).is_some()
        );
        assert_eq!(vacuous_reason(&metrics_with(2, 0, None)), None);
        let (unique, colliding) = (metrics_with(2, 0, None), metrics_with(2, 1, Some(7)));
        let clusters =
            [&unique, &colliding].map(|metrics| CheckInput { monitor: &monitor, metrics, now });
        assert_eq!(clusters.map(|input| IdInvariant::Unique.holds(input)), [true, false]);
        assert_eq!(IdInvariant::Unique.evidence(&clusters), [7]);
    }
}
