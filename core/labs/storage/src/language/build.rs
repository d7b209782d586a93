//! Builds a single-node storage engine from a scenario.
//!
//! The runtime calls the traits implemented here to parse an `engine` statement, to complete it in
//! the editor, to install the node, and to tell the metrics about faults. The node generates its
//! own workload, so the lab has no clients, and its only command is `change-workload`.

use super::{keywords, spec};
use crate::check::metrics::EngineMetrics;
use crate::system::bugs::{self, Bug};
use crate::system::machine::EngineNodeConfig;
use crate::system::preload;
use crate::system::workload::{EngineWorkload, WorkloadChange};
use crate::{Process, Request, Spec};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::{KeywordDoc, ReferenceSection};
use shardlab_base::{NodeId, Role};
use shardlab_placement::Strategy;
use shardlab_runtime::lab::ParsedCluster;
use shardlab_runtime::lab::hooks::{ClusterSyntax, CommandHooks, InspectionHooks, MetricHooks};
use shardlab_runtime::lab::setup::{Builder, CommonConfig, NoMode, Setup};
use shardlab_runtime::lab::{
    AddressedCommand, BuiltinWorkload, Capabilities, ClusterView, CommandInfo, CommandOptions,
    LabInfo, MetricInput, WallClockUse, shared_keywords,
};
use shardlab_sim::Fault;

pub(crate) const INFO: LabInfo = LabInfo {
    cluster_keywords: keywords::STATEMENTS,
    options: keywords::OPTIONS,
    invariants: keywords::INVARIANTS,
    events: keywords::EVENTS,
    examples: keywords::EXAMPLES,
    metrics: keywords::METRICS,
    suggested_expectation: keywords::SUGGESTED_EXPECTATION,
    commands: &[shared_keywords::CHANGE_WORKLOAD],
    command_options: &[CommandOptions {
        command: "change-workload",
        options: keywords::CHANGE_OPTIONS,
    }],
    plural_noun: "engines",
    max_clusters: 16,
    supports_join: false,
    ..LabInfo::DEFAULT
};

impl Setup for Spec {
    /// The workload in force.
    type Built = EngineWorkload;
    type Process = Process;
    type Mode = NoMode;
    type Command = WorkloadChange;

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        Capabilities {
            workload: BuiltinWorkload::Continuous,
            has_adjustable_rate: true,
            client_metrics: keywords::CLIENT_METRICS,
            wall_clock: WallClockUse::Never,
            // Random faults must not destroy the only disk.
            tolerated_disk_losses: Some(0),
            ..Capabilities::new(common)
        }
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> Self::Built {
        let node = builder.register_node("n1", Role::Storage);
        let enabled_bugs: Vec<Bug> = builder.bugs().collect();
        let config = EngineNodeConfig {
            engine: self.engine,
            bugs: bugs::engine_flags(&enabled_bugs),
            workload: self.workload,
        };
        builder.install(node, Rc::new(config));
        if self.workload.is_preloaded() {
            builder.preload(node, |disk| disk.files = preload::initial_files(self));
        }
        self.workload
    }
}

impl ClusterSyntax for Spec {
    fn parse(_: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>> {
        let mut spec = Self::parse(reader)?;
        while reader.accept(",") {
            spec.parse_option(reader)?;
        }
        spec.check_entry_size(reader)?;
        // The strategy is unused: this lab places no keys.
        let common = CommonConfig { nodes: 1, ..CommonConfig::new(Strategy::Directory) };
        Ok(ParsedCluster { spec, common })
    }

    /// Editor completions, given the words typed after `engine`, of which the first may be `name:`.
    fn completions(preceding: &[&str]) -> Vec<KeywordDoc> {
        match preceding {
            [] => spec::KINDS.to_vec(),
            [name] if name.ends_with(':') => spec::KINDS.to_vec(),
            [.., "lsm"] => spec::COMPACTIONS.to_vec(),
            _ => Vec::new(),
        }
    }

    fn reference_sections() -> Vec<ReferenceSection> {
        Vec::from([
            ReferenceSection::new(
                "Storage engine types",
                spec::KINDS,
                |KeywordDoc { keyword, .. }| format!("engine a: {keyword}, 10000 keys, reads 50%"),
            ),
            ReferenceSection::new(
                "LSM compaction styles",
                spec::COMPACTIONS,
                |KeywordDoc { keyword, .. }| {
                    format!("engine a: lsm {keyword}, 10000 keys, reads 50%")
                },
            ),
        ])
    }
}

impl CommandHooks for Spec {
    fn parse_command(
        _: &str,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<AddressedCommand<WorkloadChange>> {
        WorkloadChange::parse(reader).map(AddressedCommand::untargeted)
    }

    fn describe_command(_: &WorkloadChange) -> CommandInfo<'_> {
        CommandInfo { replaces_workload: true, ..CommandInfo::default() }
    }

    fn command_request(
        change: &WorkloadChange,
        workload: &mut Self::Built,
        _: ClusterView<'_, Process>,
        _: NodeId,
    ) -> Option<Request> {
        change.apply(workload);
        Some(Request::SetWorkload(*workload))
    }

    fn rate_request(_: &Rc<EngineNodeConfig>, rate_millionths: Option<u64>) -> Option<Request> {
        Some(Request::SetRate(rate_millionths))
    }
}

impl InspectionHooks for Spec {}

impl MetricHooks for Spec {
    #[inline]
    fn measure(metrics: &mut EngineMetrics, input: MetricInput<'_, Process>) {
        if let MetricInput::Fault { cluster, node, fault } = input {
            record_fault(metrics, &cluster, node, fault);
        }
    }
}

/// Faults are not among this lab's trace events, but the metrics need them to tell why no
/// operation completes, and when writes are lost.
fn record_fault(
    metrics: &mut EngineMetrics,
    cluster: &ClusterView<'_, Process>,
    node: NodeId,
    fault: Fault,
) {
    match fault {
        Fault::Crashed | Fault::Halted => metrics.on_crash(cluster.now()),
        Fault::Wiped => metrics.on_wipe(),
        Fault::Started => {
            if let Some(config) = cluster.config(node) {
                metrics.on_start(config.workload.workers, cluster.now());
            }
        }
        _ => {}
    }
}
