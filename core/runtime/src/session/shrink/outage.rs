//! Measures the worst outage that a run's faults cause.
//!
//! A cluster that loses its majority fails many expectations, whether or not it has a bug. The
//! shrinker therefore rejects a smaller scenario whose outage is worse than the original's. For
//! example, if n1 and n2 of three nodes are down one after the other, a majority is always running.
//! In a scenario in which they are down together, the quorum is lost.
//!
//! The measure is the same for every lab: a majority is one of all data nodes of a cluster, and not
//! of a single replica group.

use crate::session::Session;
use crate::session::run::Run;
use alloc::vec::Vec;
use shardlab_sim::{Fault, PowerState, SimEventKind};

/// The extent to which a cluster's nodes are down or unreachable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum OutageSeverity {
    /// Some running node can reach a majority.
    #[default]
    QuorumAvailable,
    /// No running node can reach a majority.
    QuorumLost,
    /// No node is running.
    Total,
}

/// The connectivity check is quadratic, so larger clusters only count running nodes.
const MAX_CONNECTIVITY_NODES: usize = 64;

impl OutageSeverity {
    /// Runs the simulation to its end and returns the worst outage.
    pub(super) fn worst_in_run(session: &mut Session) -> Self {
        let (mut worst, mut next_seq) = (Self::QuorumAvailable, 0);
        loop {
            let ended = session.compute_without_checkpoints(/* max_events */ 1);
            let trace = session.trace();
            let mut may_have_worsened = false;
            while let Some(event) = trace.get(next_seq) {
                next_seq += 1;
                may_have_worsened |= matches!(
                    event.kind,
                    SimEventKind::Fault(
                        Fault::Crashed | Fault::Halted | Fault::Paused | Fault::Partitioned { .. }
                    )
                );
            }
            if may_have_worsened {
                worst = worst.max(Self::current(session.timeline.frontier()));
            }
            if ended {
                return worst;
            }
        }
    }

    /// The severity in the worst-affected cluster.
    fn current(run: &Run) -> Self {
        let mut clusters: Vec<Vec<_>> = Vec::new();
        for node in run.nodes.data_nodes() {
            let Some(entry) = run.nodes.get(node) else { continue };
            if clusters.len() <= entry.cluster {
                clusters.resize(entry.cluster + 1, Vec::new());
            }
            clusters[entry.cluster].push(node);
        }
        let network = run.world.network();
        let severity = |nodes: &Vec<_>| {
            let up = nodes.iter().copied().filter(|node| run.world.power(*node) == PowerState::Up);
            let up: Vec<_> = up.collect();
            let reachable_count = |node| {
                let is_connected = |other| {
                    !network.is_partitioned(node, other) && !network.is_partitioned(other, node)
                };
                up.iter().filter(|other| **other == node || is_connected(**other)).count()
            };
            let max_reachable = if nodes.len() > MAX_CONNECTIVITY_NODES {
                up.len()
            } else {
                up.iter().map(|node| reachable_count(*node)).max().unwrap_or(0)
            };
            if 2 * max_reachable > nodes.len() {
                Self::QuorumAvailable
            } else if max_reachable == 0 {
                Self::Total
            } else {
                Self::QuorumLost
            }
        };
        let severities = clusters.iter().filter(|nodes| !nodes.is_empty()).map(severity);
        severities.max().unwrap_or_default()
    }
}
