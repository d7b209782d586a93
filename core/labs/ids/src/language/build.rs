//! Builds a cluster of ID generators from a scenario.
//!
//! The runtime calls the traits implemented here to parse an `ids` statement, to complete it in the
//! editor, and to install one generator per node. The lab has no commands or clients, so most
//! other hooks keep their defaults.

use super::spec::MAX_IDS;
use super::{keywords, spec};
use crate::check::metrics::IdMetrics;
use crate::system::generator::GeneratorConfig;
use crate::{Process, Request, Spec};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::Role;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::{KeywordDoc, ReferenceSection};
use shardlab_placement::Strategy;
use shardlab_runtime::lab::hooks::{ClusterSyntax, CommandHooks, InspectionHooks, MetricHooks};
use shardlab_runtime::lab::setup::{Builder, CommonConfig, NoCommand, NoMode, Setup};
use shardlab_runtime::lab::{Capabilities, ClusterUsage, LabInfo, MetricInput, ParsedCluster};

pub(crate) const INFO: LabInfo = LabInfo {
    cluster_keywords: keywords::STATEMENTS,
    invariants: keywords::INVARIANTS,
    metrics: keywords::METRICS,
    events: keywords::EVENTS,
    examples: keywords::EXAMPLES,
    suggested_expectation: keywords::SUGGESTED_EXPECTATION,
    plural_noun: "ID generators",
    max_clusters: 8,
    supports_join: false,
    ..LabInfo::DEFAULT
};

impl Setup for Spec {
    type Built = ();
    type Process = Process;
    type Mode = NoMode;
    type Command = NoCommand;

    fn capabilities(&self, common: &CommonConfig) -> Capabilities {
        Capabilities {
            has_adjustable_rate: true,
            // Random fault injection does not apply to this lab.
            tolerated_disk_losses: None,
            ..Capabilities::new(common)
        }
    }

    fn build(&self, builder: &mut Builder<'_, Process>) {
        for worker_id in 1..=self.nodes {
            let node = builder.register_node(&format!("n{worker_id}"), Role::IdGenerator);
            builder.install(node, Rc::new(self.node_config(worker_id)));
        }
    }
}

impl ClusterSyntax for Spec {
    fn parse(_: &str, reader: &mut Reader<'_, '_>) -> ParseResult<ParsedCluster<Self>> {
        let spec = Self::parse(reader)?;
        // The strategy is unused: this lab places no keys.
        let common = CommonConfig { nodes: spec.nodes, ..CommonConfig::new(Strategy::Directory) };
        Ok(ParsedCluster { spec, common })
    }

    fn completions(preceding: &[&str]) -> Vec<KeywordDoc> {
        match preceding {
            [] => spec::schemes().to_vec(),
            // The scheme also follows a cluster name, as in `ids a: snowflake`.
            [name] if name.ends_with(':') => spec::schemes().to_vec(),
            // The `backwards` option sets what a generator does when its clock moves backwards.
            [.., "backwards"] => spec::regression_policies().to_vec(),
            _ => Vec::new(),
        }
    }

    fn reference_sections() -> Vec<ReferenceSection> {
        let example = |KeywordDoc { keyword: scheme, .. }| {
            format!("ids      a: {scheme}, 3 nodes, 1000/s each, 10000 ids")
        };
        Vec::from([ReferenceSection::new("ID schemes", &spec::schemes(), example)])
    }

    fn usage_warning(&self, usage: ClusterUsage<'_, Self>) -> Option<String> {
        let ClusterUsage::Alongside(others) = usage else { return None };
        let requested = |spec: &Self| spec.request_count.map_or(0, u64::from);
        let total = requested(self) + others.iter().copied().map(requested).sum::<u64>();
        (total > MAX_IDS).then(|| format!("a scenario may request at most {MAX_IDS} IDs in total"))
    }
}

impl CommandHooks for Spec {
    fn rate_request(_: &Rc<GeneratorConfig>, rate_millionths: Option<u64>) -> Option<Request> {
        Some(Request::SetRate(rate_millionths))
    }
}

impl InspectionHooks for Spec {
    /// A generator is a library whose callers run on the same machine, and so stop if that crashes.
    fn runs_open_loop(_: &Process) -> bool {
        true
    }
}

impl MetricHooks for Spec {
    #[inline]
    fn measure(metrics: &mut IdMetrics, input: MetricInput<'_, Process>) {
        if let MetricInput::Fault { node, .. } = input {
            // A node's start is reported as a fault too, so the metrics learn of every node here.
            metrics.register_node(node);
        }
    }
}
