//! The static configuration that all nodes of a cluster share, and the timeouts derived from it.
//!
//! Each default timeout suits a data center, but has a lower bound in round trips, so that a
//! cluster that spans continents works without tuning.

use crate::Spec;
use crate::parts::{Deployment, PartConfig};
use crate::system::bugs::Bug;
use crate::system::geography::Geography;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{BudgetRef, Duration, NodeId};
use shardlab_runtime::client::RetransmissionPolicy;
use shardlab_sharding::build::ClusterLayout;
use shardlab_sql::Settings;
use shardlab_sql::bugs::PlantedBugs;
use shardlab_sql::gateway::JobSettings;
use shardlab_sql::metadata::ServiceConfig;

/// A default timeout leaves room for this many round trips, since a statement needs several rounds.
const TIMEOUT_ROUND_TRIPS: u64 = 40;
/// The metadata service considers a gateway dead after this many ticks without a heartbeat.
const GATEWAY_LEASE_TICKS: u64 = 10;

/// The network path from a gateway to a storage node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct GatewayLink {
    pub gateway: NodeId,
    pub node: NodeId,
}

/// Everything that a node knows when it boots. `build` creates it from the scenario.
#[derive(Clone, Debug)]
pub struct ClusterConfig {
    pub spec: Spec,
    /// The controllers, the initial storage nodes and the initial shard map.
    pub layout: ClusterLayout,
    pub geography: Geography,
    /// The reason why the groups could not be placed within regions.
    pub(crate) placement_error: Option<String>,
    pub gateways: Rc<[NodeId]>,
    /// The node that hosts all clients.
    pub clients: NodeId,
    pub caches: Rc<[NodeId]>,
    pub workers: Rc<[NodeId]>,
    /// The parts that the scenario has deployed so far. Only the runtime's copy of the
    /// configuration is kept up to date, so that the list survives the crash of any node.
    pub(crate) deployments: Vec<Rc<Deployment>>,
    /// The longest round trip between any two nodes, which scales the default timeouts.
    pub round_trip: Duration,
    /// With follower reads, the round trip from each gateway to each initial storage node.
    pub distances: BTreeMap<GatewayLink, Duration>,
    /// The planted bugs that the scenario has enabled.
    pub bugs: Vec<Bug>,
    /// Seeds the workload. It is the same for all clusters of a scenario, unlike the nodes' random
    /// streams, so that they can be compared under the same traffic.
    pub workload_seed: u64,
    /// The real-time limit on one event. The runtime discards an event that exceeds it, so it never
    /// decides the result of a Raft entry.
    pub budget: BudgetRef,
}

impl ClusterConfig {
    pub(crate) fn has_bug(&self, bug: Bug) -> bool {
        self.bugs.contains(&bug)
    }

    /// The nodes that connect to the gateways and run parts, beginning with `clients`.
    pub(crate) fn application_nodes(&self) -> impl Iterator<Item = NodeId> {
        [&self.clients].into_iter().chain(&*self.caches).chain(&*self.workers).copied()
    }

    fn round_trips(&self, count: u64) -> Duration {
        Duration(self.round_trip.0.saturating_mul(count))
    }

    /// The interval of gateway heartbeats, client keep-alives and shard maintenance.
    pub(crate) fn tick(&self) -> Duration {
        Duration::millis(100).max(self.round_trip)
    }

    pub(crate) fn ticks(&self, count: u64) -> Duration {
        Duration(self.tick().0.saturating_mul(count))
    }

    /// How long a statement waits for silent nodes before it fails.
    pub(crate) fn statement_timeout(&self) -> Duration {
        self.spec
            .timeout
            .unwrap_or_else(|| Duration::seconds(1).max(self.round_trips(TIMEOUT_ROUND_TRIPS)))
    }

    /// The timeout of a scripted statement, which may scan or load a whole table. On slowed CPUs, it
    /// gets as long as a tenth of a second of real work would take.
    pub(crate) fn script_timeout(&self) -> Duration {
        let scale = self.spec.cpu_scale.filter(|_| self.spec.timeout.is_none()).unwrap_or(0);
        self.statement_timeout().max(Duration::millis(100 * u64::from(scale)))
    }

    /// The shortest time for which a sender waits for an answer before it sends a request again.
    /// Unless the network is too slow for that, a statement gets at least four attempts.
    pub(crate) fn retransmit_timeout(&self) -> Duration {
        let quarter_timeout = self.statement_timeout().scaled(/* percent */ 25);
        Duration::millis(100).min(quarter_timeout).max(self.round_trips(3))
    }

    /// The longest timeout leaves a statement two attempts.
    pub(crate) fn retransmission_policy(&self, sender: NodeId) -> RetransmissionPolicy {
        let longest = self.statement_timeout().scaled(/* percent */ 50);
        RetransmissionPolicy::new(sender, self.retransmit_timeout(), longest)
    }

    pub(crate) fn for_parts(&self) -> PartConfig {
        let part_bugs = self.bugs.iter().filter_map(|bug| match bug {
            Bug::Part(bug) => Some(*bug),
            _ => None,
        });
        PartConfig {
            options: self.spec.options_for_parts(),
            geography: self.geography.clone(),
            gateways: Rc::clone(&self.gateways),
            clients: self.clients,
            caches: Rc::clone(&self.caches),
            workers: Rc::clone(&self.workers),
            tick: self.tick(),
            statement_timeout: self.statement_timeout(),
            retransmit_timeout: self.retransmit_timeout(),
            bugs: part_bugs.collect(),
            budget: self.budget,
        }
    }

    /// The settings of the metadata service.
    pub(crate) fn service_config(&self) -> ServiceConfig {
        ServiceConfig {
            gateways: self.gateways.len(),
            gateway_lease: self.ticks(GATEWAY_LEASE_TICKS),
        }
    }

    pub(crate) fn job_settings(&self) -> JobSettings {
        JobSettings {
            rows_per_second: self.spec.backfill_rate,
            hold_timeout: Duration::millis(500).max(self.round_trips(TIMEOUT_ROUND_TRIPS)),
        }
    }

    /// The settings of the SQL engine.
    pub(crate) fn settings(&self) -> Settings {
        let bugs = PlantedBugs {
            read_past_prepared: self.has_bug(Bug::ReadPastPrepared),
            stale_local_snapshots: self.has_bug(Bug::StaleLocalSnapshots),
            abort_without_record: self.has_bug(Bug::AbortWithoutRecord),
            round_partitions_up: self.has_bug(Bug::RoundPartitionsUp),
            reapply_retransmissions: self.has_bug(Bug::ReapplyRetransmissions),
            skip_final_catch_up: self.has_bug(Bug::SkipFinalCatchUp),
            skip_delete_only: self.has_bug(Bug::SkipDeleteOnly),
            allow_three_versions: self.has_bug(Bug::AllowThreeVersions),
            blind_backfill: self.has_bug(Bug::BlindBackfill),
        };
        Settings {
            shards: self.spec.shards as usize,
            local_timestamps: self.spec.local_timestamps,
            // One process holds every replica's copy of a write, as well as the log, the trace and
            // the checkers' copies, and that process may be a browser tab.
            memory_limit: shardlab_sql::limits::DEFAULT_MEMORY_LIMIT / 2,
            budget: self.budget,
            bugs,
            ..Settings::default()
        }
    }
}
