//! The data that the page and the CLI show for a placement analysis, and for a comparison of
//! strategies.
//!
//! A view combines the analyzer's latest report with details of its placement map.
//! A comparison runs one analysis per strategy on the same keys, and each
//! contributes a row. The crate's root defines *analysis*, *change* and *fan-out*.

use super::display::change_label;
use crate::check::metrics::load_imbalance;
use crate::system::analyzer::PlacementAnalyzer;
use crate::system::report::{NodeKeyLoad, PlacementChange, PlacementReport};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::NodeId;
use shardlab_base::hash::StableHasher;
use shardlab_base::number::{DisplayUnit, Number};
use shardlab_placement::{Placement, PlacementMap, WeightedNode};
use shardlab_runtime::lab::ClusterView;

/// A benchmark stops once its keys total this size, so that very long keys cannot freeze the page.
const MAX_BENCHMARK_KEY_BYTES: usize = 16 << 20;

/// The keys that a change moved from one node to another, with the nodes given by name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NamedMove {
    pub from: String,
    pub to: String,
    pub keys: u32,
}

/// One member of an analysis and its load.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NodeLoadView {
    pub name: String,
    /// Local to this analysis; not a simulator node.
    pub node: NodeId,
    /// Relative capacity in hundredths: 100 is a weight of 1.
    pub weight: u32,
    pub keys: u32,
    /// Fraction of the key space owned, in millionths.
    pub key_space_ppm: u32,
}

/// The state of an analysis after its last change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct AnalysisView {
    pub name: String,
    pub strategy: &'static str,
    pub nodes: Vec<NodeLoadView>,
    pub keys: u32,
    /// Maximum keys per node; `None` unless the strategy is consistent hashing with bounded loads.
    pub max_keys_per_node: Option<u32>,
    /// Keys moved by the last change.
    pub moved: u32,
    /// Keys moved by all changes so far.
    pub total_moved: u64,
    /// Sum, over all changes so far, of the fraction of keys that each should move, in millionths.
    pub expected_total_moved_ppm: u64,
    /// The last change without its effect, such as `n5 joins`; `None` before the first.
    pub change_label: Option<String>,
    /// The nodes that joined in the last change.
    pub joined: Vec<String>,
    /// The nodes that left in the last change.
    pub removed: Vec<String>,
    /// The moves of the last change.
    pub moves: Vec<NamedMove>,
    /// The highest load of any node divided by the mean, where load is keys per unit of weight.
    pub max_to_mean_load: Number,
    /// Coefficient of variation of the load.
    pub load_cv: Number,
    /// Mean number of nodes per range query, in thousandths.
    pub fan_out_thousandths: u32,
    /// Size of the state needed to route a key, such as a ring or a lookup table.
    pub routing_bytes: u64,
}

/// The measurements of one analysis in the comparison table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ComparisonRow {
    pub name: String,
    pub strategy: &'static str,
    /// In the order of `COLUMNS`.
    pub cells: Vec<Number>,
}

/// Heading and description of each comparison column.
pub const COLUMNS: [(&str, &str); 6] = [
    ("balance", "max/mean load: keys on the fullest node divided by the mean"),
    ("load-cv", "standard deviation of keys per node divided by the mean"),
    ("moved when one joins", "share of keys that would move if one node joined"),
    ("moved when one leaves", "share of keys that would move if the first node left"),
    ("fan-out", "mean number of nodes per range query"),
    ("memory", "size of the routing state in bytes"),
];

/// Scenario syntax of every strategy that accepts arbitrary keys. `skeleton` is hierarchical
/// rendezvous hashing, `bounded` is consistent hashing with bounded loads, `slots` is Redis
/// Cluster's scheme, and `logical` maps a fixed number of logical shards to nodes.
pub const STRATEGIES: [&str; 13] = [
    "modulo",
    "ring, 150 vnodes",
    "rendezvous",
    "skeleton",
    "jump",
    "maglev",
    "multiprobe",
    "bounded",
    "anchor",
    "slots",
    "logical",
    "range",
    "directory",
];

/// The arguments of a `place` statement for each strategy, such as `jump: jump, 4 nodes`. The part
/// before the colon names the analysis after its strategy.
#[must_use]
pub fn place_arguments_per_strategy(nodes: usize) -> Vec<String> {
    let statement = |strategy: &str| {
        let (name, rest) = strategy.split_once(',').unwrap_or((strategy, ""));
        let comma = if rest.is_empty() { "" } else { "," };
        alloc::format!("{name}: {name}, {nodes} nodes{comma}{rest}")
    };
    STRATEGIES.into_iter().map(statement).collect()
}

pub(crate) fn analyzer(cluster: ClusterView<'_, PlacementAnalyzer>) -> Option<&PlacementAnalyzer> {
    cluster.nodes().find_map(|node| cluster.machine(node))
}

/// The report's moves, with names in place of node indexes.
#[must_use]
pub fn named_moves(report: &PlacementReport) -> Vec<NamedMove> {
    let name = |index: u32| {
        let removed_index = (index as usize).checked_sub(report.nodes.len());
        let node_name = match removed_index {
            Some(removed_index) => report.removed_nodes.get(removed_index),
            None => report.nodes.get(index as usize).map(|node| &node.name),
        };
        node_name.map_or_else(String::new, ToString::to_string)
    };
    report
        .moves
        .iter()
        .map(|flow| NamedMove { from: name(flow.from), to: name(flow.to), keys: flow.keys })
        .collect()
}

/// `None` if the cluster is not a placement analysis.
#[must_use]
pub fn analysis_view(cluster: ClusterView<'_, PlacementAnalyzer>) -> Option<AnalysisView> {
    let analyzer = analyzer(cluster)?;
    let report = analyzer.report()?;
    let imbalance = load_imbalance(report);
    let ratio = |millionths| Number { millionths, unit: DisplayUnit::Ratio };
    // The report lists the members in the analyzer's order.
    let members = report.nodes.iter().zip(analyzer.nodes());
    let joined = report.change.steps().iter().filter_map(|step| match step {
        PlacementChange::Join { name, .. } => Some(name.to_string()),
        _ => None,
    });
    Some(AnalysisView {
        max_to_mean_load: ratio(imbalance.peak_to_mean),
        load_cv: ratio(imbalance.coefficient_of_variation),
        name: String::from(cluster.name()),
        strategy: analyzer.strategy().keyword(),
        nodes: members.map(|(load, member)| node_load_view(load, *member)).collect(),
        keys: report.keys,
        max_keys_per_node: match analyzer.placement() {
            PlacementMap::Bounded(bounded) => Some(bounded.load_bound(report.keys)),
            _ => None,
        },
        moved: report.moved,
        total_moved: report.total_moved,
        expected_total_moved_ppm: report.expected_total_moved_ppm,
        change_label: (report.change != PlacementChange::Initial).then(|| change_label(report)),
        joined: joined.collect(),
        removed: report.removed_nodes.iter().map(ToString::to_string).collect(),
        moves: named_moves(report),
        fan_out_thousandths: report.range_query_fan_out(),
        routing_bytes: report.routing_bytes,
    })
}

fn node_load_view(load: &NodeKeyLoad, member: WeightedNode) -> NodeLoadView {
    NodeLoadView {
        name: load.name.to_string(),
        node: member.node,
        weight: load.weight,
        keys: load.keys,
        key_space_ppm: load.key_space_ppm,
    }
}

/// A cheap hash that changes whenever `analysis_view` does.
#[must_use]
pub fn fingerprint(cluster: ClusterView<'_, PlacementAnalyzer>) -> u64 {
    let report = analyzer(cluster).and_then(PlacementAnalyzer::report);
    report.map_or(0, |report| StableHasher::of(&**report))
}

/// Measures the `COLUMNS` of one analysis, trying a join and a leave on copies of its placement.
#[must_use]
pub fn comparison_row(cluster: ClusterView<'_, PlacementAnalyzer>) -> Option<ComparisonRow> {
    let analyzer = analyzer(cluster)?;
    let report = analyzer.report()?;
    let imbalance = load_imbalance(report);
    let number = |millionths, unit| Number { millionths, unit };
    Some(ComparisonRow {
        name: String::from(cluster.name()),
        strategy: analyzer.strategy().keyword(),
        cells: alloc::vec![
            number(imbalance.peak_to_mean, DisplayUnit::Ratio),
            number(imbalance.coefficient_of_variation, DisplayUnit::Ratio),
            number(i64::from(analyzer.moved_by_join_ppm()), DisplayUnit::Percent),
            number(i64::from(analyzer.moved_by_leave_ppm()), DisplayUnit::Percent),
            // `Number` holds millionths; the fan-out is in thousandths and the size in whole bytes.
            number(i64::from(report.range_query_fan_out()) * 1_000, DisplayUnit::Ratio),
            number(report.routing_bytes as i64 * 1_000_000, DisplayUnit::Bytes),
        ],
    })
}

/// The outcome of [`benchmark_lookups`].
#[derive(Clone, Copy, Debug, Default)]
pub struct LookupRun {
    pub lookup_count: usize,
    /// Depends on every result, which keeps the lookups from being optimized away.
    pub checksum: u64,
}

/// Runs up to `count` lookups for the caller to time, fewer if keys are very long.
#[must_use]
pub fn benchmark_lookups(cluster: ClusterView<'_, PlacementAnalyzer>, count: usize) -> LookupRun {
    let Some(analyzer) = analyzer(cluster) else { return LookupRun::default() };
    let (keys, placement) = (analyzer.keys(), analyzer.placement());
    if keys.is_empty() {
        return LookupRun::default();
    }
    let (mut checksum, mut bytes) = (0, 0);
    for done in 0..count {
        let hashed_key = keys.hashed_key(done % keys.len());
        bytes += hashed_key.key.len();
        if bytes > MAX_BENCHMARK_KEY_BYTES {
            return LookupRun { lookup_count: done, checksum };
        }
        checksum += placement.owner(hashed_key).map_or(0, |node| u64::from(node.0));
    }
    LookupRun { lookup_count: count, checksum }
}
