//! Builds the toy lab's token ring from a scenario. Each node holds the token for `hold_time` and
//! then passes it to its successor. The first node starts with the token.

use super::keywords;
use crate::system::bugs;
use crate::system::machine::Config;
use crate::{Process, Request, Spec};
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{Duration, NodeId, Role};
use shardlab_placement::Strategy;
use shardlab_runtime::lab::hooks::{ClusterSyntax, CommandHooks, InspectionHooks, MetricHooks};
use shardlab_runtime::lab::setup::{Builder, CommonConfig, NoMode, Setup};
use shardlab_runtime::lab::{AddressedCommand, BuiltinWorkload, ClusterView, ParsedCluster};
use shardlab_runtime::lab::{Capabilities, LabInfo};

const DEFAULT_HOLD_TIME: Duration = Duration::millis(100);

/// The keywords that this lab adds to the scenario language.
pub(crate) const INFO: LabInfo = LabInfo {
    cluster_keywords: keywords::STATEMENTS,
    options: keywords::OPTIONS,
    invariants: keywords::INVARIANTS,
    events: keywords::EVENTS,
    examples: keywords::EXAMPLES,
    metrics: keywords::METRICS,
    suggested_expectation: keywords::SUGGESTED_EXPECTATION,
    commands: keywords::COMMANDS,
    supports_join: false,
    ..LabInfo::DEFAULT
};

impl Setup for Spec {
    type Built = ();
    type Process = Process;
    type Mode = NoMode;
    /// The lab's only command makes a named node that has the token keep it for this long.
    type Command = Duration;

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        Capabilities {
            // The token circulates without clients, so faults always have an effect.
            workload: BuiltinWorkload::Continuous,
            // Random faults must not wipe a disk, because a lost token is never regenerated.
            tolerated_disk_losses: Some(0),
            ..Capabilities::new(common)
        }
    }

    fn build(&self, builder: &mut Builder<'_, Process>) {
        let count = builder.cluster().common.nodes;
        let duplicates_token = builder.bugs().any(|bug| bug == bugs::Bug::DoubleToken);
        let numbers = 1..=count;
        let nodes: Vec<NodeId> = numbers
            .map(|number| builder.register_node(&format!("n{number}"), Role::Storage))
            .collect();
        let successors = nodes.iter().cycle().skip(1);
        for (node, successor) in nodes.iter().zip(successors) {
            let config = Config {
                successor: *successor,
                hold_time: self.hold_time,
                starts_with_token: *node == nodes[0],
                duplicates_token,
            };
            builder.install(*node, config);
        }
    }
}

impl ClusterSyntax for Spec {
    /// Parses the options after `toy a:`.
    fn parse(_: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>> {
        // The strategy is unused: this lab stores no keys.
        let mut common = CommonConfig::new(Strategy::Directory);
        let mut spec = Self { hold_time: DEFAULT_HOLD_TIME };
        while reader.peek().is_some() {
            spec.parse_option(reader, &mut common.nodes)?;
            if !reader.accept(",") {
                break;
            }
        }
        Ok(ParsedCluster { spec, common })
    }
}

impl CommandHooks for Spec {
    /// Parses the arguments of `hold n2 500ms`: the nodes that it addresses, and the command
    /// itself.
    fn parse_command(
        _: &str,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<AddressedCommand<Duration>> {
        let targets = reader.names("a node name")?;
        Ok(AddressedCommand { targets, command: reader.duration("a hold time")? })
    }

    /// The request that an addressed node receives when the command is due.
    fn command_request(
        duration: &Duration,
        (): &mut Self::Built,
        _: ClusterView<'_, Process>,
        _: NodeId,
    ) -> Option<Request> {
        Some(Request::Hold(*duration))
    }
}

// The remaining hooks keep their defaults.
impl InspectionHooks for Spec {}

impl MetricHooks for Spec {}
