//! The properties of a cluster that depend on its options. The fixed ones are in
//! [`super::LabInfo`].
//!
//! The runtime checks a scenario and plans its faults before any node exists, so it must learn
//! about a cluster from its statement alone. For example, `raft 5 nodes` has a leader, which makes
//! `crash leader` valid, and survives the loss of two disks, so a nemesis destroys no more.

use super::CommonConfig;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Duration;

/// What one cluster can do and tolerate. A lab states only what differs from [`Self::new`].
#[derive(Clone, Copy, Debug)]
pub struct Capabilities {
    /// Initial count of the nodes `n1`, `n2` and so on.
    pub nodes: u32,
    /// The cluster elects a leader, so statements can use the name `leader`.
    pub has_leader: bool,
    /// Initial count of the replica groups `g1`, `g2` and so on, which `join` and `leave` can name.
    pub initial_groups: u32,
    /// Whether a name denotes a current or future replica group.
    pub is_group: fn(&str) -> bool,
    /// Shards are spread evenly over the replica groups, whatever weights they joined with.
    pub ignores_group_weights: bool,
    /// Ranges can be split and merged manually, regardless of the placement strategy.
    pub has_ranges: bool,
    /// Number of disks to which the runtime writes each loaded key.
    pub preloaded_replicas: u32,
    pub workload: BuiltinWorkload,
    /// `change-rate` applies to the cluster.
    pub has_adjustable_rate: bool,
    /// The metrics of the shared client, such as `p99`, that the built-in workload also reports.
    pub client_metrics: &'static [&'static str],
    /// The cluster's availability depends on its [`super::PlannedOperation`]s.
    pub needs_planned_operations: bool,
    pub wall_clock: WallClockUse,
    /// Number of disks that may be lost at once; `None` if random fault injection does not apply.
    pub tolerated_disk_losses: Option<u32>,
    /// Time to re-replicate a lost disk; `None` without automatic repair.
    pub repair_time: Option<Duration>,
}

impl Capabilities {
    /// Base value for struct update syntax: plain nodes, none of which may lose its disk.
    #[must_use]
    pub fn new(common: &CommonConfig) -> Self {
        Self {
            nodes: common.nodes,
            has_leader: false,
            initial_groups: 0,
            is_group: |_| false,
            ignores_group_weights: false,
            has_ranges: false,
            preloaded_replicas: 0,
            workload: BuiltinWorkload::None,
            has_adjustable_rate: false,
            client_metrics: &[],
            needs_planned_operations: false,
            wall_clock: WallClockUse::Always,
            tolerated_disk_losses: Some(0),
            repair_time: None,
        }
    }

    /// Whether the cluster has its own load, and so receives random faults even without `traffic`.
    #[must_use]
    pub fn has_builtin_workload(&self) -> bool {
        self.workload != BuiltinWorkload::None
    }

    /// Whether the page shows this cluster's metrics first.
    pub(crate) fn shows_metrics_first(&self, is_only_cluster: bool) -> bool {
        match self.workload {
            BuiltinWorkload::None | BuiltinWorkload::Interactive => false,
            BuiltinWorkload::Scripted => !is_only_cluster,
            BuiltinWorkload::Continuous => true,
        }
    }
}

/// The load that a cluster has apart from the shared key-value client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BuiltinWorkload {
    None,
    /// Clients can connect at any time, and their results matter more than the metrics.
    Interactive,
    /// A few scripted operations, whose metrics matter only in a comparison of clusters.
    Scripted,
    /// The cluster generates load by itself, as a benchmark does.
    Continuous,
}

/// When a cluster's nodes act on their wall clocks. Otherwise, shifting a clock has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WallClockUse {
    Never,
    /// Only if keys are deleted, to expire their tombstones.
    OnDelete,
    /// Only if keys migrate, to order the versions that different owners assigned.
    OnMigration,
    Always,
}

impl WallClockUse {
    /// `Always` if the condition holds, and otherwise `Never`.
    #[must_use]
    pub fn only_if(condition: bool) -> Self {
        if condition { Self::Always } else { Self::Never }
    }
}

/// The names that a cluster statement introduces, apart from numbered nodes and groups. They are
/// separate from [`Capabilities`], which is read during a run and therefore allocates nothing.
#[derive(Clone, Debug, Default)]
pub struct ClusterNames<'s> {
    /// Short names of servers such as a coordinator. The nemesis targets them, but never destroys
    /// their disks, and they pay the default `node` costs.
    pub servers: Vec<String>,
    /// The nodes that run a declared workload or the sessions, if only some clusters of the lab have
    /// them. Statements can name them, but the names are not reserved, so a region may be called `c`.
    pub client_nodes: Vec<&'s str>,
    /// Objects other than nodes, such as rows, that have their own metrics.
    pub objects: Vec<&'s str>,
}
