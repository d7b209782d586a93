//! Builds a quorum cluster from a scenario.
//!
//! `Spec` holds the options of a scenario's `quorum` statement. It implements the traits through
//! which the runtime parses, builds, drives and inspects the cluster.
//!
//! A node's *short name* lacks the cluster prefix: `n1`, not `a.n1`. An operation's *mode* is its
//! `by` clause, which in this lab names a consistency level. The [crate documentation](crate)
//! defines the other terms.

use super::keywords;
use crate::check::metrics::QuorumMetrics;
use crate::system::layout::{Layout, Member, VNODES};
use crate::system::replication::{ConsistencyLevel, DefaultLevels, NodeLocation};
use crate::{Config, Process, Request, Spec};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::{KeywordDoc, ReferenceSection};
use shardlab_base::{NodeId, Role};
use shardlab_placement::{Strategy, explain};
use shardlab_runtime::lab::hooks::{ClusterSyntax, CommandHooks, InspectionHooks, MetricHooks};
use shardlab_runtime::lab::setup::{Builder, CommonConfig, Setup};
use shardlab_runtime::lab::{
    AddressedCommand, Capabilities, CommandInfo, LabInfo, LabKind, MetricInput, ParsedCluster,
    WallClockUse,
};
use shardlab_runtime::lab::{ClusterView, KeyLocation};
use shardlab_sim::Fault;
use shardlab_storage::Key;

/// The state that the runtime keeps about a cluster once it is built, and passes to the hooks.
#[derive(Clone, Debug)]
pub struct QuorumCluster {
    pub layout: Rc<Layout>,
    pub levels: DefaultLevels,
}

/// A statement that only this lab has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuorumCommand {
    /// Makes a node run anti-entropy with all its peers immediately.
    Repair,
    /// Changes the clients' levels, like `CONSISTENCY` in cqlsh. A missing level stays as it is.
    Consistency(DefaultLevels),
}

pub(crate) const INFO: LabInfo = LabInfo {
    kind: LabKind::KeyValueStore(&super::key_value::INFO),
    cluster_keywords: keywords::STATEMENTS,
    options: keywords::OPTIONS,
    negatable_options: keywords::NEGATABLE_OPTIONS,
    events: keywords::EVENTS,
    examples: keywords::EXAMPLES,
    invariants: keywords::INVARIANTS,
    metrics: keywords::METRICS,
    suggested_expectation: keywords::SUGGESTED_EXPECTATION,
    commands: keywords::COMMANDS,
    supports_join: false,
    ..LabInfo::DEFAULT
};

impl Setup for Spec {
    type Built = QuorumCluster;
    type Process = Process;
    type Mode = ConsistencyLevel;
    type Command = QuorumCommand;

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        Capabilities {
            preloaded_replicas: common.replicas,
            needs_planned_operations: true,
            // Write timestamps come from the clients, so storage nodes only expire tombstones.
            wall_clock: WallClockUse::OnDelete,
            // An acknowledged write may exist on only W replicas.
            tolerated_disk_losses: Some(self.write_quorum().saturating_sub(1)),
            ..Capabilities::new(common)
        }
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> QuorumCluster {
        let common = builder.cluster().common.clone();
        let mut members = Vec::new();
        for number in 1..=common.nodes {
            let short_name = format!("n{number}");
            let node = builder.register_node(&short_name, Role::Storage);
            let location = node_location(&short_name, builder);
            members.push(Member { node, name: short_name.into(), location });
        }
        let layout = Rc::new(Layout::new(&members, common.replicas as usize));
        let bugs: Vec<_> = builder.bugs().collect();
        let config = Rc::new(self.node_config(layout.clone(), &bugs));
        for member in members {
            builder.install(member.node, Config::Node(config.clone()));
        }
        QuorumCluster { layout, levels: DefaultLevels::default() }
    }
}

impl ClusterSyntax for Spec {
    fn parse(_: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>> {
        // `Layout` always builds this ring, so the strategy reported to the runtime must be the
        // same.
        let (mut spec, mut common) = (Self::default(), CommonConfig::new(Strategy::ring(VNODES)));
        common
            .parse_options(reader, |reader, common| spec.parse_option(reader, &mut common.nodes))?;
        spec.validate(reader, common.nodes)?;
        common.replicas = spec.replicas;
        Ok(ParsedCluster { spec, common })
    }

    /// This lab's sections of the scenario language reference.
    fn reference_sections() -> Vec<ReferenceSection> {
        let option_example = |KeywordDoc { keyword, example, .. }| match keyword {
            "suspect-rounds" => format!("quorum   5 nodes, gossip 100ms, {example}"),
            "nodes" => format!("quorum   {example}"),
            "siblings" | "lww" | "sloppy" => format!("quorum   5 nodes, {keyword}"),
            _ => format!("quorum   5 nodes, {example}"),
        };
        let level_example = |doc: KeywordDoc| match doc.keyword {
            "ANY" => String::from("at 1s    c1: put x 1 by ANY"),
            keyword => format!("at 1s    c1: get x by {keyword}"),
        };
        Vec::from([
            ReferenceSection::new("Quorum cluster options", keywords::OPTIONS, option_example),
            ReferenceSection::new(
                "Consistency levels",
                keywords::CONSISTENCY_LEVELS,
                level_example,
            ),
        ])
    }
}

impl CommandHooks for Spec {
    fn restore_client(restarted: &mut Process, crashed: &Process) {
        if let (Process::Client(restarted), Process::Client(crashed)) = (restarted, crashed) {
            restarted.restore(crashed);
        }
    }

    fn describe_command(command: &QuorumCommand) -> CommandInfo<'_> {
        let is_repair = *command == QuorumCommand::Repair;
        CommandInfo {
            is_intervention: is_repair,
            replaces_workload: !is_repair,
            ..CommandInfo::default()
        }
    }

    fn parse_command(
        keyword: &str,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<AddressedCommand<QuorumCommand>> {
        if keyword == "consistency" {
            let levels = parse_levels(reader)?;
            return Ok(AddressedCommand::untargeted(QuorumCommand::Consistency(levels)));
        }
        let targets = reader.names("node names, such as `n1 n2`")?;
        Ok(AddressedCommand { targets, command: QuorumCommand::Repair })
    }

    fn command_request(
        command: &QuorumCommand,
        state: &mut Self::Built,
        cluster: ClusterView<'_, Process>,
        node: NodeId,
    ) -> Option<Request> {
        let is_client = matches!(cluster.config(node)?, Config::Client(_));
        let QuorumCommand::Consistency(change) = command else {
            return (!is_client).then_some(Request::Repair);
        };
        state.levels.read = change.read.or(state.levels.read);
        state.levels.write = change.write.or(state.levels.write);
        // Storage nodes merely acknowledge the request. It leaves an event even if no client
        // exists yet, so that the command is not reported as having had no effect.
        Some(Request::SetLevels(state.levels))
    }
}

/// Parses `read ONE, write QUORUM`, or either half of it.
fn parse_levels(reader: &mut Reader<'_, '_>) -> ParseResult<DefaultLevels> {
    let level_keywords = ConsistencyLevel::KEYWORDS.map(|(keyword, _)| keyword);
    let mut levels = DefaultLevels::default();
    loop {
        let is_read = reader.one_of(&["read", "write"])? == "read";
        let level = ConsistencyLevel::from_keyword(reader.one_of(&level_keywords)?);
        if !is_read {
            levels.write = level;
        } else if level == Some(ConsistencyLevel::Any) {
            return reader.fail(String::from("`ANY` applies only to writes"));
        } else {
            levels.read = level;
        }
        if !reader.accept(",") {
            return Ok(levels);
        }
    }
}

impl InspectionHooks for Spec {
    fn locate_key(
        cluster: ClusterView<'_, Process>,
        state: &QuorumCluster,
        key: &str,
    ) -> Option<KeyLocation> {
        let key = Key::new(key);
        let replicas = state.layout.preference_list(&key).replicas;
        let owners = replicas.into_iter().map(|node| cluster.node_table().name(node)).collect();
        let lookup_steps = explain::ring_steps(key.position(), state.layout.points());
        Some(KeyLocation { position: key.position(), lookup_steps, owners })
    }
}

impl MetricHooks for Spec {
    #[inline]
    fn measure(metrics: &mut QuorumMetrics, input: MetricInput<'_, Process>) {
        match input {
            MetricInput::Fault { cluster, node, fault } => {
                record_fault(metrics, &cluster, node, fault);
            }
            MetricInput::Sent { transmission, .. } => metrics.last_sent_at = transmission.sent.at,
            MetricInput::Checked { monitor, .. } => monitor.copy_findings(metrics),
            _ => {}
        }
    }
}

fn record_fault(
    metrics: &mut QuorumMetrics,
    cluster: &ClusterView<'_, Process>,
    node: NodeId,
    fault: Fault,
) {
    if let (Fault::Crashed | Fault::Halted, Some(Config::Node(config))) =
        (fault, cluster.config(node))
    {
        metrics.detection_time = config.spec.detection_time().unwrap_or_default();
    }
}

/// The region and rack that the scenario assigns to a node or client.
pub(crate) fn node_location(short_name: &str, builder: &Builder<'_, Process>) -> NodeLocation {
    let location = builder.location(short_name, &builder.full_name(short_name));
    NodeLocation { region: location.region.into(), rack: location.rack.into() }
}
