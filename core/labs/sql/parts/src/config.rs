//! The facts about a cluster that its parts may depend on.
//!
//! The SQL lab derives them from the scenario, and a part reads them through its `PartContext`. The
//! crate root defines the kinds of node.

use crate::bugs::PartBug;
use crate::geography::Geography;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{BudgetRef, Duration, NodeId};

/// The limit on the number of cache nodes, and likewise on that of workers.
pub const MAX_PART_NODES: u32 = 16;

/// The options of the scenario's `sql` statement that decide whether a part can run. They are known
/// before the cluster is built, so a part that lacks a worker is an error in the scenario.
#[derive(Clone, Copy, Debug)]
pub struct ClusterOptions {
    /// The initial number of logical shards.
    pub shards: u32,
    /// The initial number of Raft groups.
    pub groups: u32,
    pub gateways: u32,
    pub caches: u32,
    pub workers: u32,
    /// The staleness bound of follower reads; `None` if only leaders serve reads.
    pub max_staleness: Option<Duration>,
    /// The window over which leaders count requests by region, if they follow the load.
    pub follow_the_sun: Option<Duration>,
}

/// The nodes and timeouts of a running cluster, which are the same on every application node.
#[derive(Clone, Debug)]
pub struct PartConfig {
    pub options: ClusterOptions,
    pub geography: Geography,
    pub gateways: Rc<[NodeId]>,
    /// The node that runs the workload.
    pub clients: NodeId,
    pub caches: Rc<[NodeId]>,
    pub workers: Rc<[NodeId]>,
    /// The interval of keep-alives and announcements.
    pub tick: Duration,
    /// How long a statement may run before it fails.
    pub statement_timeout: Duration,
    /// How long a node waits for a reply before it sends a message again.
    pub retransmit_timeout: Duration,
    /// The planted bugs that the scenario has switched on.
    pub bugs: Vec<PartBug>,
    /// The real-time limit on one event, for an observer that executes SQL itself.
    pub budget: BudgetRef,
}

impl PartConfig {
    pub(crate) fn has_bug(&self, bug: PartBug) -> bool {
        self.bugs.contains(&bug)
    }

    /// The nodes that run parts, beginning with `clients`.
    pub(crate) fn application_nodes(&self) -> impl Iterator<Item = NodeId> {
        core::iter::once(self.clients).chain(self.caches_and_workers())
    }

    /// The application nodes other than `clients`.
    pub(crate) fn caches_and_workers(&self) -> impl Iterator<Item = NodeId> {
        self.caches.iter().chain(self.workers.iter()).copied()
    }

    /// The duration of `count` ticks.
    pub(crate) fn ticks(&self, count: u64) -> Duration {
        Duration(self.tick.0.saturating_mul(count))
    }
}
