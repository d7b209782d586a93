//! Builds a simulated cluster from a scenario's `shards` statement, by implementing the hooks that
//! the runtime calls on a lab's [`Spec`].
//!
//! Nodes are named n1, n2 and so on: storage nodes first, then controllers. The [crate
//! documentation](crate) defines groups, regions and the ledger.

use super::keywords;
use crate::admin::{self, ShardAdminCommand};
use crate::check::metrics::ShardMetrics;
use crate::configuration::{CONTROLLER, Configuration, ShardId};
use crate::system::app::ReplicaState;
use crate::system::bugs::{Bug, BugSet};
use crate::system::data::ShardData;
use crate::system::server::{ServerConfig, ShardingConfig};
use crate::system::store::GroupState;
use crate::topology::FailureDomains;
use crate::{Config, Process, Request, Spec};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::ReferenceSection;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{Duration, NodeId, Role, Time};
use shardlab_placement::Strategy;
use shardlab_placement::explain::LookupStep;
use shardlab_raft::host::{self, GroupId};
use shardlab_runtime::lab::hooks::{
    ClusterSyntax, CommandHooks, InspectionHooks, MetricHooks, ReferencedNodes,
};
use shardlab_runtime::lab::setup::{Builder, CommonConfig, Setup, TopologyChange};
use shardlab_runtime::lab::{
    AddressedCommand, Capabilities, ClusterUsage, ClusterView, CommandInfo, GroupStatus,
    KeyLocation, LabInfo, LabKind, MetricInput, ParsedCluster, WallClockUse,
};
use shardlab_sharding::build::{
    ClusterLayout, MAX_READMISSION_TIME, failure_domains, parse_group_or_controller, place_groups,
};
use shardlab_sharding::group_status::group_statuses;
use shardlab_sharding::region_table::RegionTable;
use shardlab_sim::{Fault, NodeCostChange};
use shardlab_storage::{Item, Key};

const MAX_PRELOADED_KEYS: usize = 100_000;

pub(crate) const INFO: LabInfo = LabInfo {
    kind: LabKind::KeyValueStore(&super::key_value::INFO),
    cluster_keywords: keywords::STATEMENTS,
    options: keywords::OPTIONS,
    invariants: keywords::INVARIANTS,
    events: keywords::EVENTS,
    examples: keywords::EXAMPLES,
    metrics: keywords::METRICS,
    suggested_expectation: keywords::SUGGESTED_EXPECTATION,
    // One event steps many Raft groups, so it is unusually slow to simulate.
    has_heavy_events: true,
    commands: shardlab_sharding::keywords::COMMANDS,
    background_messages: &["get configuration", "configuration", "processing"],
    ..LabInfo::DEFAULT
};

impl Setup for Spec {
    type Built = ClusterLayout;
    type Process = Process;
    /// The option that a scenario may attach to an operation: the staleness of a snapshot read.
    type Mode = Duration;
    type Command = ShardAdminCommand;

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        Capabilities {
            initial_groups: self.groups,
            is_group: |name| parse_group_or_controller(name).is_some(),
            repair_time: Some(MAX_READMISSION_TIME),
            has_leader: true,
            ignores_group_weights: self.planner_policy().is_some(),
            has_ranges: self.by_range,
            wall_clock: WallClockUse::only_if(self.version_retention.is_some()),
            // Every group tolerates the loss of a minority.
            tolerated_disk_losses: Some(self.replicas.min(self.controllers).saturating_sub(1) / 2),
            ..Capabilities::new(common)
        }
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> ClusterLayout {
        let machines: Vec<NodeId> = (1..=self.machines)
            .map(|number| builder.register_node(&format!("n{number}"), Role::Storage))
            .collect();
        let controllers: Vec<NodeId> = (self.machines + 1..=self.machines + self.controllers)
            .map(|number| builder.register_node(&format!("n{number}"), Role::Controller))
            .collect();
        let items = builder.items(MAX_PRELOADED_KEYS);
        let round_trip =
            builder.max_round_trip_with_newcomers(&[&machines[..], &controllers[..]].concat());
        let layout = self.layout(machines, controllers, &items, failure_domains(builder));
        let layout = ClusterLayout { round_trip, ..layout };
        for node in layout.storage_nodes.iter().chain(layout.controllers.iter()) {
            let config = self.server_config(&layout, *node, &items, bugs(builder));
            builder.install(*node, Config::Server(Rc::new(config)));
        }
        self.enable_request_costs(builder);
        layout
    }

    fn apply_changes(
        &self,
        layout: &ClusterLayout,
        changes: &[TopologyChange],
        builder: &mut Builder<'_, Process>,
    ) {
        let bugs = bugs(builder);
        let node_config =
            |node| Config::Server(Rc::new(self.server_config(layout, node, &[], bugs)));
        let request = |id, command| Request::Controller { id, command };
        for change in changes {
            layout.apply_change(change, self.replicas, builder, &node_config, request);
        }
        self.enable_request_costs(builder);
    }
}

impl ClusterSyntax for Spec {
    fn parse(_: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>> {
        let (mut spec, mut common) = (Self::default(), CommonConfig::new(Strategy::Directory));
        common.parse_options(reader, |reader, _| spec.parse_option(reader))?;
        spec.validate(reader)?;
        // The ledger treats each group as one holder, so every shard has one copy.
        (common.nodes, common.replicas) = (spec.machines + spec.controllers, 1);
        Ok(ParsedCluster { spec, common })
    }

    fn reference_sections() -> Vec<ReferenceSection> {
        Vec::from([ReferenceSection::new("Sharded store", keywords::OPTIONS, |entry| {
            let keyword = entry.keyword;
            // Options that the example needs in order to be valid.
            let prerequisites = match keyword {
                "split-size" | "split-load" | "versions" => "3 regions, ",
                "reads" => "3 regions, versions 5s, ",
                _ => "",
            };
            format!("shards   {prerequisites}{}", entry.example)
        })])
    }

    fn usage_warning(&self, usage: ClusterUsage<'_, Self>) -> Option<String> {
        match usage {
            ClusterUsage::Command(ShardAdminCommand::Drain { .. })
                if !self.features().group_per_shard =>
            {
                Some(String::from("draining a node requires `balance group-per-shard`"))
            }
            ClusterUsage::Mode(_) if self.version_retention.is_none() => {
                Some(String::from(super::spec::MVCC_REQUIRED))
            }
            _ => None,
        }
    }
}

impl CommandHooks for Spec {
    fn restore_client(restarted: &mut Process, crashed: &Process) {
        if let (Process::Client(restarted), Process::Client(crashed)) = (restarted, crashed) {
            restarted.restore(crashed);
        }
    }

    fn describe_command(command: &ShardAdminCommand) -> CommandInfo<'_> {
        let referenced_nodes = match command {
            ShardAdminCommand::Drain { node, .. } => ReferencedNodes::single(node),
            _ => ReferencedNodes::default(),
        };
        CommandInfo { is_intervention: true, referenced_nodes, ..CommandInfo::default() }
    }

    fn parse_command(
        keyword: &str,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<AddressedCommand<ShardAdminCommand>> {
        Ok(AddressedCommand::untargeted(admin::parse(keyword, reader)?))
    }

    fn command_request(
        command: &ShardAdminCommand,
        layout: &mut ClusterLayout,
        cluster: ClusterView<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        let issued = layout.admin_command(command, &cluster, node)?;
        Some(Request::Controller { id: issued.id, command: issued.command })
    }

    /// Whether the command undoes a change (`true`), makes one (`false`) or does neither. The
    /// scenario minimizer keeps a change together with its reversal.
    fn restores_initial_state(
        command: &ShardAdminCommand,
        _: &CommonConfig,
        _: &dyn Fn(&str) -> Vec<String>,
    ) -> Option<bool> {
        command.restores_default()
    }
}

impl InspectionHooks for Spec {
    fn raft_groups(cluster: ClusterView<'_, Process>) -> Vec<GroupStatus> {
        group_statuses(&cluster, |process| {
            if let Process::Server(server) = process { Some(&**server) } else { None }
        })
    }

    fn waiting_statements(process: &Process) -> usize {
        match process {
            Process::Server(server) => server.pending_command_count(),
            Process::Client(_) => 0,
        }
    }

    /// The number of data groups that the node leads. In a scenario, the name `leader` means the
    /// node with the highest rank.
    fn leader_rank(process: &Process) -> Option<u32> {
        let Process::Server(server) = process else { return None };
        Some(server.data_groups_led()).filter(|count| *count > 0)
    }

    fn group_leader_term(process: &Process, name: &str) -> Option<u32> {
        let Process::Server(server) = process else { return None };
        Some(server.local_leader(parse_group_or_controller(name)?)?.node().term().0)
    }

    /// Looks the key up in the newest configuration that any running controller has.
    fn locate_key(
        cluster: ClusterView<'_, Process>,
        layout: &ClusterLayout,
        key: &str,
    ) -> Option<KeyLocation> {
        let key = Key::new(key);
        let latest_on = |node: NodeId| match cluster.machine(node)? {
            Process::Server(server) => {
                let state: &ReplicaState = server.replica(CONTROLLER)?.state();
                state.controller.latest_config().cloned()
            }
            Process::Client(_) => None,
        };
        let configs = layout.controllers.iter().filter_map(|node| latest_on(*node));
        let latest = configs
            .max_by_key(|config| config.epoch)
            .unwrap_or_else(|| layout.initial_config.clone());
        let shard = latest.shard(&key);
        let group = latest.owner(shard);
        let machines = group.and_then(|group| latest.group(group));
        let machines = machines.map_or_default(|group| group.machines.clone());
        let name = |group: GroupId| format!("g{}", group.0);
        // The stages of the lookup, as labels and values for display.
        let lookup_steps = Vec::from([
            LookupStep::new("shard", format!("s{}", shard.0)),
            LookupStep::new("configuration", format!("{}", latest.epoch)),
            LookupStep::new("group", group.map_or_else(|| String::from("none"), name)),
        ]);
        let owners = machines.iter().map(|node| cluster.node_table().name(*node)).collect();
        Some(KeyLocation { position: u64::from(shard.0), lookup_steps, owners })
    }
}

impl MetricHooks for Spec {
    #[inline]
    fn measure(metrics: &mut ShardMetrics, input: MetricInput<'_, Process>) {
        match input {
            MetricInput::Fault { cluster, node, fault } => {
                record_fault(metrics, &cluster, node, fault);
            }
            MetricInput::Checked { cluster, .. } if metrics.needs_partition_check => {
                metrics.needs_partition_check = false;
                metrics.update_partitioned_leaders(&cluster);
            }
            MetricInput::Processed { message, elapsed, at } => {
                metrics.record_cpu(message, elapsed, at);
            }
            MetricInput::Completed { operation, at } => metrics.record_completion(operation, at),
            MetricInput::Ended => metrics.record_end(),
            _ => {}
        }
    }
}

fn record_fault(
    metrics: &mut ShardMetrics,
    cluster: &ClusterView<'_, Process>,
    node: NodeId,
    fault: Fault,
) {
    if let (Time::ZERO, Some(Config::Server(config))) = (cluster.now(), cluster.config(node)) {
        metrics.on_startup(&config.sharding.layout.initial_config);
    }
    metrics.on_fault(node, fault, cluster.now());
    metrics.update_partitioned_leaders(cluster);
}

fn bugs(builder: &Builder<'_, Process>) -> BugSet {
    BugSet::of(&builder.bugs().collect::<Vec<Bug>>())
}

impl Spec {
    /// The `request` time is charged in entries, so these must not be free on any storage node.
    fn enable_request_costs(&self, builder: &mut Builder<'_, Process>) {
        if self.time_per_request == Duration::ZERO {
            return;
        }
        let change =
            NodeCostChange { per_entry: Some(Duration::micros(1)), ..NodeCostChange::default() };
        for node in builder.nodes_with_role(Role::Storage) {
            if builder.world().cpu_load(node).is_none_or(|load| load.per_entry == Duration::ZERO) {
                builder.world().preset_costs(node, change);
            }
        }
    }

    /// Computes the initial shard-to-group assignment. `items` are the preloaded keys and values.
    #[must_use]
    pub fn layout(
        &self,
        machines: Vec<NodeId>,
        controllers: Vec<NodeId>,
        items: &[Item],
        zones: FailureDomains,
    ) -> ClusterLayout {
        let initial_config = Rc::new(self.initial_config(&machines, items, zones));
        ClusterLayout {
            initial_config,
            controllers: controllers.into(),
            storage_nodes: machines.into(),
            round_trip: Duration::ZERO,
        }
    }

    fn initial_config(
        &self,
        machines: &[NodeId],
        items: &[Item],
        failure_domains: FailureDomains,
    ) -> Configuration {
        let groups = place_groups(self.groups, self.replicas, machines, &failure_domains);
        let keys = || items.iter().map(|item| item.key.text()).collect();
        let regions =
            self.by_range.then(|| Rc::new(RegionTable::evenly_split(keys(), self.shards as usize)));
        let shards = regions.as_ref().map_or(self.shards as usize, |table| table.len());
        Configuration { regions, ..Configuration::initial(groups, shards, failure_domains) }
    }

    #[must_use]
    pub fn server_config(
        &self,
        layout: &ClusterLayout,
        node: NodeId,
        items: &[Item],
        bugs: BugSet,
    ) -> ServerConfig {
        // One node reports the preloaded data to the ledger.
        let preload_node = layout.controllers.first().copied().unwrap_or(NodeId::WORLD);
        let features = self.features();
        let host = host::Config {
            raft: self.timing.config(layout.round_trip),
            max_log_bytes: self.max_log_bytes,
            max_log_age: self.max_log_age,
            ..host::Config::default()
        };
        let sharding = ShardingConfig {
            preloaded_shards: preloaded_shards(&layout.initial_config, node, items),
            initial_state: GroupState { features, bugs, preload_node: Some(preload_node) },
            poll_interval: self.poll_interval,
            verify_checksums: self.verify_checksums,
            moves_replicas: features.group_per_shard,
            campaign_on_first_boot: self.has_preferred_leaders,
            has_preferred_leaders: self.has_preferred_leaders && !features.group_per_shard,
            bugs: bugs.protocol_bugs(),
            ..ShardingConfig::new(layout, node, host)
        };
        ServerConfig {
            sharding: Rc::new(sharding),
            preloaded: if node == preload_node { items.into() } else { Rc::default() },
            strategy: self.strategy,
            time_per_request: self.time_per_request,
            policy: self.planner_policy(),
            features,
            bugs,
        }
    }
}

/// Distributes `items` over the shards of the groups that `node` hosts.
fn preloaded_shards(
    config: &Configuration,
    node: NodeId,
    items: &[Item],
) -> BTreeMap<ShardId, Rc<ShardData>> {
    let mut by_shard: BTreeMap<ShardId, Vec<&Item>> = BTreeMap::new();
    for item in items {
        by_shard.entry(config.shard(&item.key)).or_default().push(item);
    }
    let owner = |shard| config.group(config.owner(shard)?);
    by_shard
        .into_iter()
        .filter(|(shard, _)| owner(*shard).is_some_and(|group| group.machines.contains(&node)))
        .map(|(shard, items)| (shard, Rc::new(ShardData::from_items(items.into_iter()))))
        .collect()
}
