//! Parses a scenario's `sql` declaration and builds its shards and its gateway, the node that
//! receives SQL statements and coordinates the shards.

use super::bugs::Bug;
use super::client::Clients;
use super::command::{self, SqlCommand};
use super::machine::{Config, GatewayConfig};
use super::{Process, Request, Spec, keywords};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{Duration, NodeId, Role};
use shardlab_placement::Strategy;
use shardlab_runtime::lab::ClusterView;
use shardlab_runtime::lab::ScenarioActivity;
use shardlab_runtime::lab::hooks::{
    ClusterSyntax, CommandHooks, InspectionHooks, MetricHooks, RequestHooks,
};
use shardlab_runtime::lab::setup::{Builder, CommonConfig, NoMode, Setup};
use shardlab_runtime::lab::{Capabilities, LabInfo};
use shardlab_sim::NodeCostChange;

/// The state of a cluster outside its nodes: the gateway's address and its clients.
#[derive(Clone, Debug)]
pub struct SqlClusterHandle {
    gateway: NodeId,
    clients: Clients,
}

pub(crate) const INFO: LabInfo = LabInfo {
    cluster_keywords: keywords::STATEMENTS,
    options: keywords::OPTIONS,
    invariants: keywords::INVARIANTS,
    duration_metrics: keywords::DURATION_METRICS,
    events: keywords::EVENTS,
    examples: keywords::EXAMPLES,
    metrics: keywords::METRICS,
    suggested_expectation: keywords::SUGGESTED_EXPECTATION,
    commands: keywords::COMMANDS,
    // Diagnostics call this lab's clusters "gateways", since each cluster has exactly one.
    plural_noun: "gateways",
    max_clusters: 8,
    // The key-value statements `load` and `traffic` do not apply; scenarios send SQL with `run`.
    holds_keys: false,
    has_clients: false,
    unsupported_traffic_hint: Some(
        "run YCSB or TPC-C on SQL from the command line: `cargo lab workload ycsb-a`",
    ),
    supports_join: false,
    named_nodes: &["gateway"],
    ..LabInfo::DEFAULT
};

impl Capabilities for Spec {
    /// True makes the cluster a target of random fault injection. It generates no load itself, but
    /// the user can send statements at any time.
    fn has_builtin_workload(&self) -> bool {
        true
    }

    /// The page does not lead with metrics, since this lab is queried rather than benchmarked.
    fn shows_metrics_first(&self, _is_only_cluster: bool) -> bool {
        false
    }

    fn reports_client_metric(&self, keyword: &str) -> bool {
        keywords::CLIENT_METRICS.contains(&keyword)
    }

    fn keyword(&self, _: &CommonConfig) -> &'static str {
        "sql"
    }

    fn nodes(&self, common: &CommonConfig) -> u32 {
        // In this lab, `common.nodes` is the number of shards.
        common.nodes * self.replicas
    }

    fn tolerated_disk_losses(&self, _: &CommonConfig) -> Option<u32> {
        Some(0)
    }

    fn uses_wall_clock(&self, _: &CommonConfig, _: ScenarioActivity) -> bool {
        false
    }
}

impl Setup for Spec {
    type Built = SqlClusterHandle;
    type Process = Process;
    type Mode = NoMode;
    type Command = SqlCommand;

    fn build(&self, builder: &mut Builder<'_, Process>) -> SqlClusterHandle {
        let CommonConfig { nodes, timeout_and_deadline: (attempt_timeout, _), .. } =
            builder.cluster().common;
        let bugs: Vec<Bug> = builder.bugs().collect();
        let gateway = builder.register_node("gateway", Role::Controller);
        let storage_nodes: Vec<NodeId> = (1..=nodes * self.replicas)
            .map(|index| builder.register_node(&format!("n{index}"), Role::Storage))
            .collect();
        // The real-time limit on processing one event, which stops a long-running query.
        let budget = builder.budget();
        let gateway_config = GatewayConfig {
            budget,
            nodes: storage_nodes.as_slice().into(),
            replicas: self.replicas,
            hedge: self.hedge,
            timeout: attempt_timeout,
            allow_partial: self.allow_partial,
            // This planted bug drops unresponsive shards' rows without marking the result partial.
            omit_partial_flag: bugs.contains(&Bug::HiddenPartialResults),
        };
        builder.install(gateway, Config::Gateway(Rc::new(gateway_config)));
        // With this planted bug, a shard acknowledges a write before it is durable.
        let early_ack = bugs.contains(&Bug::EarlyAck);
        // Only hedged reads are cancelled, and hedging needs a second replica.
        let config = Config::Shard { early_ack, cancellable: self.replicas > 1, budget };
        storage_nodes.iter().for_each(|shard| builder.install(*shard, config.clone()));
        let world = builder.world();
        for node in core::iter::once(gateway).chain(storage_nodes) {
            // `cpu_load` is `Some` if the scenario set the node's CPU costs, which take precedence.
            if world.cpu_load(node).is_none() {
                // The simulator charges per message entry, which in this lab is a row.
                let per_entry = Some(self.time_per_row);
                world.preset_costs(node, NodeCostChange { per_entry, ..NodeCostChange::default() });
            }
        }
        SqlClusterHandle { gateway, clients: Clients::default() }
    }

    fn coordinator(handle: &SqlClusterHandle) -> NodeId {
        handle.gateway
    }
}

impl ClusterSyntax for Spec {
    fn parse(_: &str, reader: &mut Reader<'_, '_>) -> ParseResult<(Self, CommonConfig)> {
        let mut spec = Self::default();
        // The per-attempt timeout and the overall deadline.
        let timeout_and_deadline = (Duration::seconds(1), Duration::seconds(1));
        // The SQL engine places rows itself, so the strategy is unused.
        let mut common = CommonConfig {
            nodes: 4,
            timeout_and_deadline,
            ..CommonConfig::new(Strategy::Directory)
        };
        while reader.peek().is_some() {
            spec.parse_option(reader, &mut common)?;
            if !reader.accept(",") {
                break;
            }
        }
        if spec.hedge.is_some() && spec.replicas == 1 {
            let message = "`hedge` requires more than one replica; add `2 replicas`";
            return reader.fail(String::from(message));
        }
        Ok((spec, common))
    }
}

impl CommandHooks for Spec {
    fn parse_command(
        _: &str,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<(Vec<String>, SqlCommand)> {
        // An empty target list means all nodes; `command_request` then selects the gateway.
        Ok((Vec::new(), command::parse_command(reader)?))
    }

    fn session(command: &SqlCommand) -> Option<&str> {
        Some(&command.client)
    }

    fn set_session(command: &mut SqlCommand, client: &str) {
        command.client = client.into();
    }

    fn command_request(
        command: &SqlCommand,
        handle: &mut SqlClusterHandle,
        cluster: ClusterView<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        let is_gateway = matches!(cluster.config(node), Some(Config::Gateway(_)));
        // `record_request` returns the status that the client had before this command.
        is_gateway.then(|| Request::Run(command.clone(), handle.clients.record_request(command)))
    }
}

impl RequestHooks for Spec {}

impl InspectionHooks for Spec {}

impl MetricHooks for Spec {}
