//! Builds a cluster from a scenario's `sql` statement.
//!
//! The runtime knows the lab through the traits that [`Spec`] implements. `ClusterSyntax` parses
//! the statement, and `Setup` describes the cluster, creates its nodes and adds or
//! removes machines later. The scenario's other commands go through `dispatch`.

use crate::language::admission;
use crate::language::command::Command;
use crate::language::dispatch::{command_report, command_reporter};
use crate::language::keywords;
use crate::system::config::{ClusterConfig, GatewayLink};
use crate::system::cpu_costs::{ENTRY_COST, MESSAGE_COST};
use crate::system::geography::{self, Geography, Placement};
use crate::{Process, Spec};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::ReferenceSection;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{Duration, NodeId, Role};
use shardlab_placement::Strategy;
use shardlab_runtime::lab::hooks::{ClusterSyntax, InspectionHooks};
use shardlab_runtime::lab::setup::{Builder, CommonConfig, NoMode, Setup, TopologyChange};
use shardlab_runtime::lab::{
    BuiltinWorkload, Capabilities, ClusterNames, ClusterUsage, ClusterView, GroupStatus, LabInfo,
    ParsedCluster, WallClockUse,
};
use shardlab_sharding::build::{
    ClusterLayout, MAX_READMISSION_TIME, failure_domains, parse_group_or_controller, place_groups,
};
use shardlab_sharding::configuration::Configuration;
use shardlab_sharding::group_status::group_statuses;
use shardlab_sharding::topology::FailureDomains;
use shardlab_sim::{NodeCostChange, PowerState};

const CLIENTS_NODE: &str = "clients";

/// The keywords and limits that the runtime needs to parse and document this lab's scenarios.
pub(crate) const INFO: LabInfo = LabInfo {
    cluster_keywords: keywords::STATEMENTS,
    options: keywords::OPTIONS,
    invariants: keywords::INVARIANTS,
    implicit_invariants: keywords::IMPLICIT_INVARIANTS,
    events: keywords::EVENTS,
    examples: keywords::EXAMPLES,
    metrics: keywords::METRICS,
    suggested_expectation: keywords::SUGGESTED_EXPECTATION,
    commands: keywords::COMMANDS,
    command_options: keywords::COMMAND_OPTIONS,
    unsupported_split_hint: Some(
        "SQL shards split with `ann: run \"alter cluster split shard s0\"`, \
         and merge with `ann: run \"alter cluster merge shard s1 into s0\"`",
    ),
    plural_noun: "SQL clusters",
    max_clusters: 8,
    unsupported_traffic_hint: Some("generate SQL traffic with `workload`, as in `workload ycsb-a`"),
    named_nodes: &[CLIENTS_NODE],
    has_heavy_events: true,
    background_messages: crate::system::message::BACKGROUND_KINDS,
    ..LabInfo::DEFAULT
};

impl Spec {
    /// The first shard map, in which shard `s` belongs to group `s % groups`. If the groups cannot
    /// be placed within regions as requested, they are spread and `placement_error` is set.
    ///
    /// Unless the scenario declares racks or regions, the first machines lead one group each, and
    /// the followers come after them. With two groups on six machines, g1 has n1, n3 and n5.
    fn initial_configuration(
        &self,
        machines: &[NodeId],
        domains: FailureDomains,
        geography: &Geography,
        placement_error: &mut Option<String>,
    ) -> Configuration {
        let mut groups = place_groups(self.groups(), self.replicas, machines, &domains);
        let (group_count, replicas) = (groups.len(), self.replicas as usize);
        for (index, group) in groups.iter_mut().enumerate() {
            if domains.0.is_empty() {
                // The distance between a group's replicas. It shrinks on few machines, so that the
                // replicas never wrap around onto the same one.
                let stride = group_count.min(machines.len() / replicas);
                group.machines = (0..replicas)
                    .map(|replica| machines[(index + replica * stride) % machines.len()])
                    .collect();
            }
            group.founding_node = group.machines.first().copied();
        }
        if self.placement != Placement::Spread {
            match geography::place_groups(geography, &groups, machines) {
                Ok(regional) => groups = regional,
                Err(reason) => *placement_error = Some(reason),
            }
        }
        let owners =
            (0..self.shards as usize).map(|shard| Some(groups[shard % group_count].id)).collect();
        Configuration { owners, ..Configuration::initial(groups, self.shards as usize, domains) }
    }

    /// The round trip from each gateway to each storage node. The map is empty without follower
    /// reads, because only they choose a replica by its distance from the gateway.
    fn replica_distances(
        &self,
        gateways: &[NodeId],
        storage_nodes: &[NodeId],
        builder: &mut Builder<'_, Process>,
    ) -> BTreeMap<GatewayLink, Duration> {
        let mut distances = BTreeMap::new();
        if self.max_staleness.is_some() {
            for &gateway in gateways {
                for &node in storage_nodes {
                    let round_trip = builder.max_round_trip(&[gateway, node]);
                    distances.insert(GatewayLink { gateway, node }, round_trip);
                }
            }
        }
        distances
    }

    /// Sets the CPU costs that no `node` statement has set. The simulator charges per message and
    /// per entry of a message, which is also the flat cost of a row.
    fn set_default_costs(&self, node: NodeId, builder: &mut Builder<'_, Process>) {
        let stated = builder.world().cpu_load(node);
        let per_message = stated.is_none().then_some(MESSAGE_COST);
        let lacks_row_cost = stated.is_none_or(|load| load.per_entry == Duration::ZERO);
        let per_entry = lacks_row_cost.then_some(self.time_per_row.unwrap_or(ENTRY_COST));
        builder.world().preset_costs(
            node,
            NodeCostChange { per_message, per_entry, ..NodeCostChange::default() },
        );
    }

    fn apply_change(
        &self,
        config: &Rc<ClusterConfig>,
        change: &TopologyChange,
        builder: &mut Builder<'_, Process>,
    ) {
        let old_machine_count = builder.nodes_with_role(Role::Storage).len();
        let request = admission::placement_request(config);
        // A command's ID is that of its first request. If the next ID is unchanged afterwards, the
        // change needed no command.
        let command_id = u64::from(builder.world().next_request_id().0);
        config.layout.apply_change(change, self.replicas, builder, &|_| Rc::clone(config), request);
        let was_sent = u64::from(builder.world().next_request_id().0) > command_id;
        // If no controller is running, another node reports the command (see `dispatch`).
        let reporter =
            command_reporter(config, |node| builder.world().power(node) == PowerState::Up);
        if was_sent && let Some(node) = reporter {
            let is_down = |other: NodeId| builder.world().power(other) == PowerState::Down;
            let report = command_report(config, command_id, is_down);
            builder.request(node, report);
        }
        // Machines that have just joined need their costs too.
        for node in builder.nodes_with_role(Role::Storage).into_iter().skip(old_machine_count) {
            self.set_default_costs(node, builder);
        }
    }
}

impl Setup for Spec {
    type Built = Rc<ClusterConfig>;
    type Process = Process;
    type Mode = NoMode;
    type Command = Command;

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        Capabilities {
            initial_groups: self.groups(),
            is_group: |name| parse_group_or_controller(name).is_some(),
            repair_time: Some(MAX_READMISSION_TIME),
            has_leader: true,
            workload: BuiltinWorkload::Interactive,
            client_metrics: shardlab_workload::keywords::CLIENT_METRICS,
            // Gateways read the wall clock for `now()`.
            wall_clock: WallClockUse::Always,
            // A majority of each group must keep its log.
            tolerated_disk_losses: Some(self.replicas.saturating_sub(1) / 2),
            ..Capabilities::new(common)
        }
    }

    fn names(&self) -> ClusterNames<'_> {
        let servers = self
            .gateway_names()
            .chain(self.controller_names())
            .chain(self.cache_names())
            .chain(self.worker_names())
            .collect();
        ClusterNames { servers, ..ClusterNames::default() }
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> Rc<ClusterConfig> {
        // Every server that stores no shards has the simulator's role of a controller.
        let gateways: Rc<[NodeId]> = self
            .gateway_names()
            .map(|name| builder.register_node(&name, Role::Controller))
            .collect();
        let storage_nodes: Rc<[NodeId]> = (1..=self.machines())
            .map(|number| builder.register_node(&format!("n{number}"), Role::Storage))
            .collect();
        let controllers: Rc<[NodeId]> = self
            .controller_names()
            .map(|name| builder.register_node(&name, Role::Controller))
            .collect();
        let clients = builder.register_node(CLIENTS_NODE, Role::Client);
        let mut register = |name: String| builder.register_node(&name, Role::Controller);
        let caches: Rc<[NodeId]> = self.cache_names().map(&mut register).collect();
        let workers: Rc<[NodeId]> = self.worker_names().map(register).collect();
        let nodes =
            [&gateways[..], &storage_nodes, &controllers, &[clients], &caches, &workers].concat();
        let geography = Geography::new(builder, &nodes);
        let mut placement_error = None;
        let distances = self.replica_distances(&gateways, &storage_nodes, builder);
        let config = Rc::new(ClusterConfig {
            spec: *self,
            distances,
            round_trip: builder.max_round_trip_with_newcomers(&nodes),
            layout: ClusterLayout {
                initial_config: Rc::new(self.initial_configuration(
                    &storage_nodes,
                    failure_domains(builder),
                    &geography,
                    &mut placement_error,
                )),
                round_trip: builder
                    .max_round_trip_with_newcomers(&[&storage_nodes[..], &controllers].concat()),
                controllers,
                storage_nodes,
            },
            geography,
            placement_error,
            gateways,
            clients,
            caches,
            workers,
            deployments: Vec::new(),
            bugs: builder.bugs().collect(),
            // Before the first event, the trace hash depends only on the seed.
            workload_seed: builder.world().trace_hash(),
            budget: builder.budget(),
        });
        for node in nodes {
            builder.install(node, Rc::clone(&config));
            if node != clients {
                self.set_default_costs(node, builder);
            }
        }
        config
    }

    fn apply_changes(
        &self,
        config: &Rc<ClusterConfig>,
        changes: &[TopologyChange],
        builder: &mut Builder<'_, Process>,
    ) {
        for change in changes {
            self.apply_change(config, change, builder);
        }
    }
}

impl ClusterSyntax for Spec {
    fn reference_sections() -> Vec<ReferenceSection> {
        keywords::reference_sections()
    }

    fn parse(_: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>> {
        let spec = Self::parse_options(reader)?;
        // The SQL engine places rows itself, so the strategy is unused.
        let common =
            CommonConfig { nodes: spec.machines(), ..CommonConfig::new(Strategy::Directory) };
        Ok(ParsedCluster { spec, common })
    }

    fn usage_warning(&self, usage: ClusterUsage<'_, Self>) -> Option<String> {
        match usage {
            ClusterUsage::Command(Command::Deploy(part)) => {
                part.spec.misconfiguration(&self.options_for_parts())
            }
            ClusterUsage::Sequence { command, mut earlier } => {
                crate::language::dispatch::unmet_precondition(command, &mut earlier)
            }
            _ => None,
        }
    }
}

impl InspectionHooks for Spec {
    fn raft_groups(cluster: ClusterView<'_, Process>) -> Vec<GroupStatus> {
        group_statuses(&cluster, |process| {
            if let Process::Server(server) = process { Some(&**server) } else { None }
        })
    }

    fn runs_open_loop(process: &Process) -> bool {
        let Process::Clients(clients) = process else { return false };
        clients.workload().is_some_and(|workload| {
            workload.has_future_requests() && workload.spec().rate_millionths.is_some()
        })
    }

    fn waiting_statements(process: &Process) -> usize {
        match process {
            Process::Clients(clients) => clients.queued_statements(),
            Process::Server(server) => server.pending_command_count(),
            Process::Gateway(_) => 0,
        }
    }

    /// A scenario's `leader` is the node that leads the most data groups.
    fn leader_rank(process: &Process) -> Option<u32> {
        let Process::Server(server) = process else { return None };
        Some(server.data_groups_led()).filter(|count| *count > 0)
    }

    fn group_leader_term(process: &Process, name: &str) -> Option<u32> {
        let Process::Server(server) = process else { return None };
        Some(server.leader_term(parse_group_or_controller(name)?)?.0)
    }
}
