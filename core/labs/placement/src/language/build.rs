//! Builds a placement analysis from a scenario, and implements the hooks through which the runtime
//! drives it.
//!
//! An analysis has one simulated process, the analyzer. Each topology command of the scenario
//! becomes a request to it. Placing many keys is slow, so the runtime *precomputes* each request in
//! short steps while simulated time stands still. The crate's root defines *analysis* and *change*.

use super::explain::Explain;
use super::keywords;
use crate::system::key_cache::{self, KeyCache};
use crate::system::report::PlacementChange;
use crate::system::tables;
use crate::{Process, Request, Spec};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::{NodeId, Role};
use shardlab_placement::job::PlacementInput;
use shardlab_placement::{HashedKey, Placement, PlacementMap};
use shardlab_runtime::lab::hooks::{ClusterSyntax, CommandHooks, InspectionHooks, MetricHooks};
use shardlab_runtime::lab::setup::{Builder, CommonConfig, NoMode, Setup, TopologyChange};
use shardlab_runtime::lab::{
    AddressedCommand, Capabilities, CommandInfo, ComputedInfo, LabInfo, LabKind, ParsedCluster,
    Precomputation, PrecomputeHooks, WorkLimit,
};
use shardlab_runtime::lab::{ClusterSpec, ClusterView, KeyLocation, ScriptEvent, strategy};
use shardlab_runtime::scenario::{Command, MAX_PLACEMENT_COST, Scenario};
use shardlab_runtime::session::key_source::Files;
use shardlab_runtime::session::precomputed::{Precomputed, Progress};

/// Number of replicas listed when the user looks up a key.
const DISPLAYED_REPLICAS: usize = 3;

const OPTION_LIMITS: strategy::OptionLimits = strategy::OptionLimits {
    max_maglev_size: 5_000_011,
    replicas_error: Some(
        "`replicas` requires a simulated cluster; a placement analysis assigns each key to one node",
    ),
};

/// The handle through which the runtime reaches an analysis once it is built.
#[derive(Clone, Debug)]
pub struct AnalyzerCluster {
    pub analyzer: NodeId,
}

pub(crate) const INFO: LabInfo = LabInfo {
    kind: LabKind::Computed(&ComputedInfo { uses_placement: true, ignored_command_warning }),
    cluster_keywords: keywords::STATEMENTS,
    invariants: keywords::INVARIANTS,
    examples: keywords::EXAMPLES,
    commands: keywords::COMMANDS,
    declarations: Some(&tables::INFO),
    metrics: keywords::METRICS,
    suggested_expectation: keywords::SUGGESTED_EXPECTATION,
    ..LabInfo::DEFAULT
};

/// Warns about a command that needs simulated machines.
fn ignored_command_warning(command: &Command) -> Option<&'static str> {
    match command {
        Command::Join { .. }
        | Command::Leave(..)
        | Command::Weight { .. }
        | Command::Split { .. }
        | Command::Merge { .. }
        | Command::Move { .. }
        | Command::Caption(_)
        | Command::Stop => None,
        _ if command.is_report() => None,
        _ => Some(
            "a placement analysis has no machines; only `join`, `leave`, `weight`, `split`, \
             `merge` and `move` have an effect",
        ),
    }
}

impl Setup for Spec {
    type Built = AnalyzerCluster;
    type Process = Process;
    type Mode = NoMode;
    type Command = Explain;

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        Capabilities {
            tolerated_disk_losses: Some(common.replicas.saturating_sub(1)),
            ..Capabilities::new(common)
        }
    }

    fn build(&self, builder: &mut Builder<'_, Process>) -> AnalyzerCluster {
        // "survey" is the analyzer's node name in traces.
        let analyzer = builder.register_node("survey", Role::Analyzer);
        let PlacementInput { nodes, keys, initial } = key_cache::placement_input(builder);
        if keys.is_truncated() {
            builder.report_truncated_load(keys.len());
        }
        let config = self.analyzer_config(&builder.cluster().common.strategy, nodes, keys, initial);
        builder.install(analyzer, Rc::new(config));
        AnalyzerCluster { analyzer }
    }

    fn coordinator(built: &AnalyzerCluster) -> NodeId {
        built.analyzer
    }

    fn apply_changes(
        &self,
        built: &AnalyzerCluster,
        changes: &[TopologyChange],
        builder: &mut Builder<'_, Process>,
    ) {
        let steps: Vec<PlacementChange> = changes.iter().map(placement_change).collect();
        let change = match steps.as_slice() {
            [] => return,
            [step] => step.clone(),
            _ => PlacementChange::Batch(steps),
        };
        builder.request_after_precompute(built.analyzer, Request::ApplyChange(change));
    }
}

fn placement_change(change: &TopologyChange) -> PlacementChange {
    match change {
        TopologyChange::Join(joining) => {
            PlacementChange::Join { name: joining.short_name.clone(), weight: joining.weight }
        }
        TopologyChange::Leave(node) => PlacementChange::Leave(node.clone()),
        TopologyChange::Weight { node, weight } => {
            PlacementChange::SetWeight { name: node.clone(), weight: *weight }
        }
        TopologyChange::Split(key) => PlacementChange::Split(key.clone()),
        TopologyChange::Merge(key) => PlacementChange::Merge(key.clone()),
        TopologyChange::Move { key, to: node } => {
            PlacementChange::Assign { key: key.clone(), node: node.clone() }
        }
    }
}

impl ClusterSyntax for Spec {
    /// Parses the text after `place a:`, such as `ring, 10 nodes, scans of 5%`.
    fn parse(_: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>> {
        let Some(token) = reader.next_token() else {
            return reader.fail(String::from(
                "expected a placement strategy, found end of line; for \
                 example, `place a: ring, 10 nodes`",
            ));
        };
        let Some(strategy) = strategy::from_keyword(token.raw) else {
            return reader.fail_unknown_keyword("strategy", token, strategy::STRATEGIES);
        };
        reader.accept(",");
        let (mut spec, mut common) = (Self::default(), CommonConfig::new(strategy));
        strategy::parse_options(reader, &mut common, OPTION_LIMITS, |reader, _| {
            spec.parse_option(reader)
        })?;
        Ok(ParsedCluster { spec, common })
    }
}

impl CommandHooks for Spec {
    /// Parses `explain`, the lab's only command. It is addressed to no node, so the list is empty.
    fn parse_command(
        _: &str,
        reader: &mut Reader<'_, '_>,
    ) -> ParseResult<AddressedCommand<Explain>> {
        Ok(AddressedCommand::untargeted(Explain::parse(reader)?))
    }

    fn describe_command(_: &Explain) -> CommandInfo<'_> {
        CommandInfo { kind: Explain::KIND, ..CommandInfo::default() }
    }

    fn report(command: &Explain, cluster: &ClusterSpec) -> Option<ScriptEvent> {
        command.report(cluster)
    }
}

/// This lab's implementation of the hooks that divide long computations into steps.
pub(crate) struct Hooks;

impl PrecomputeHooks<Process> for Hooks {
    fn plan(
        &self,
        scenario: &Scenario,
        files: &Rc<Files>,
        previous: &Precomputed,
    ) -> Box<dyn Precomputation> {
        Box::new(KeyCache::new(scenario, files, previous.get()))
    }

    /// Returns true once the change is fully computed.
    fn precompute_request(
        &self,
        analyzer: &mut Process,
        Request::ApplyChange(placement_change): &Request,
        budget: &mut u64,
    ) -> bool {
        analyzer.precompute_change(placement_change, budget)
    }

    /// Keys placed so far, and keys in total.
    fn precompute_progress(&self, analyzer: &Process) -> Option<Progress> {
        let placed_keys = analyzer.pending_keys_placed()?;
        Some(Progress { done: placed_keys as u64, total: analyzer.keys().len() as u64 })
    }

    /// An analysis spends one work unit per node, ring point or slot that it examines for a key.
    fn work_limit(&self) -> WorkLimit {
        WorkLimit { units: MAX_PLACEMENT_COST, subject: "placement analyses" }
    }
}

impl InspectionHooks for Spec {
    fn locate_key(
        cluster: ClusterView<'_, Process>,
        built: &AnalyzerCluster,
        key: &str,
    ) -> Option<KeyLocation> {
        let analyzer = cluster.machine(built.analyzer)?;
        let hashed_key = HashedKey::new(key.as_bytes());
        let owners = analyzer.placement().owners(hashed_key, DISPLAYED_REPLICAS);
        // With bounded loads, a key's owner depends on the keys placed before it. List the owner
        // that the analyzer recorded, if any, ahead of those derived from the hash alone.
        let assigned = match analyzer.placement() {
            PlacementMap::Bounded(_) => analyzer.assigned_owner(hashed_key),
            _ => None,
        };
        let others = owners.as_slice().iter().copied().filter(|node| Some(*node) != assigned);
        let owners = assigned.into_iter().chain(others).take(DISPLAYED_REPLICAS);
        let owners = owners.map(|node| String::from(analyzer.name(node))).collect();
        Some(KeyLocation::from_placement(analyzer.placement(), key, owners))
    }
}

impl MetricHooks for Spec {}
