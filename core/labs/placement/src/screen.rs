//! UI views of a placement analysis, and the strategy comparison table.

use super::finding::Finding;
use super::measure::evenness;
use super::survey::Survey;
use super::tell::change_text;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::NodeId;
use shardlab_base::hash::{Family, Fold};
use shardlab_base::number::{Number, Reading};
use shardlab_placement::keys::{STRETCHES, stretch};
use shardlab_placement::ring::Circle;
use shardlab_placement::way::circle;
use shardlab_placement::{Placed, Placement};
use shardlab_runtime::lab::Site;

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HoldingFact {
    pub name: String,
    /// Local to this analysis; not a simulator node.
    pub node: NodeId,
    /// In hundredths.
    pub weight: u32,
    pub keys: u32,
    /// Fraction of the key space owned, in millionths.
    pub share: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RangeFact {
    /// Inclusive.
    pub start: String,
    pub node: NodeId,
    pub keys: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DotFact {
    pub key: String,
    /// Position on the 64-bit ring under the strategy's hash function.
    pub position: u64,
    pub node: NodeId,
    /// The owner before the last change.
    pub was: NodeId,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SurveyFact {
    pub name: String,
    pub strategy: &'static str,
    pub nodes: Vec<HoldingFact>,
    pub keys: u32,
    /// Maximum keys per node under bounded loads.
    pub bound: Option<u32>,
    /// Keys moved by the last change.
    pub moved: u32,
    pub moved_all: u64,
    /// Theoretical fraction of keys moved by all changes so far, in millionths.
    pub expected_all: u64,
    /// Description of the last change.
    pub change: String,
    /// Source, destination and key count for the last change.
    pub pairs: Vec<(String, String, u32)>,
    /// Max/mean load, normalized by weight.
    pub balance: Number,
    /// Coefficient of variation of the load.
    pub spread: Number,
    /// Mean number of nodes per range query, in thousandths.
    pub fan_out: u32,
    pub bytes: u64,
    /// Ring tokens in position order; empty for other strategies.
    pub points: Vec<(u64, NodeId)>,
    /// Empty unless the strategy has fixed slots.
    pub pieces: Vec<NodeId>,
    /// In key order; empty unless range-partitioned.
    pub ranges: Vec<RangeFact>,
    /// Key counts in 360 equal arcs of the ring.
    pub density: Vec<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RowFact {
    pub name: String,
    pub strategy: &'static str,
    /// In the order of `COLUMNS`.
    pub cells: Vec<Number>,
}

/// Heading and description of each comparison column.
pub const COLUMNS: [(&str, &str); 6] = [
    ("balance", "max/mean load: the most keys on a node, over the mean"),
    ("spread", "deviation of the nodes' keys over their mean"),
    ("moved when one joins", "share of the keys that one more node would move"),
    ("moved when one leaves", "share of the keys that the first node's leaving would move"),
    ("fan-out", "nodes that a query for neighbouring keys asks"),
    ("memory", "bytes that a router must remember"),
];

/// Scenario syntax of every strategy that accepts arbitrary keys.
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

/// The arguments of a `place` statement for each strategy.
#[must_use]
pub fn all_strategies(nodes: usize) -> Vec<String> {
    let placed = |strategy: &str| {
        let (name, rest) = strategy.split_once(',').unwrap_or((strategy, ""));
        let comma = if rest.is_empty() { "" } else { "," };
        alloc::format!("{name}: {name}, {nodes} nodes{comma}{rest}")
    };
    STRATEGIES.into_iter().map(placed).collect()
}

fn survey(site: Site<'_, Survey>) -> Option<&Survey> {
    site.nodes().find_map(|node| site.machine(node))
}

#[must_use]
pub fn pairs(finding: &Finding) -> Vec<(String, String, u32)> {
    let name = |at: u32| {
        let holding = finding.nodes.get(at as usize).map(|holding| &holding.name);
        holding.or(finding.left.as_ref()).map_or_else(String::new, ToString::to_string)
    };
    finding.pairs.iter().map(|(from, to, count)| (name(*from), name(*to), *count)).collect()
}

/// `None` if the cluster is not a placement analysis.
#[must_use]
pub fn survey_of(site: Site<'_, Survey>) -> Option<SurveyFact> {
    let survey = survey(site)?;
    let finding = survey.finding()?;
    let circle = circle(survey.placed());
    let keys = survey.keys();
    // The precomputed density assumes XXH3; recompute it for other hash functions.
    let mut density = keys.density().to_vec();
    density.resize(STRETCHES, 0);
    if let Some(circle) = circle.filter(|circle| *circle != Circle::Wide(Family::Xxh3)) {
        density.fill(0);
        for at in 0..keys.len() {
            density[stretch(circle.of(keys.spot(at)))] += 1;
        }
    }
    let mut ranges = Vec::new();
    if let Placed::Range(range) = survey.placed() {
        let counts = range.counts(keys);
        ranges = range
            .pieces()
            .iter()
            .zip(counts)
            .map(|(piece, keys)| RangeFact {
                start: String::from_utf8_lossy(&piece.start).into_owned(),
                node: piece.node,
                keys,
            })
            .collect();
    }
    let (balance, spread) = evenness(finding);
    let ratio = |millionths| Number { millionths, unit: Reading::Ratio };
    Some(SurveyFact {
        balance: ratio(balance),
        spread: ratio(spread),
        name: String::from(site.name()),
        strategy: survey.strategy().word(),
        nodes: finding
            .nodes
            .iter()
            .zip(survey.nodes())
            .map(|(holding, (node, _))| HoldingFact {
                name: holding.name.to_string(),
                node: *node,
                weight: holding.weight,
                keys: holding.keys,
                share: holding.share,
            })
            .collect(),
        keys: finding.keys,
        bound: match survey.placed() {
            Placed::Bounded(bounded) => Some(bounded.bound(finding.keys)),
            _ => None,
        },
        moved: finding.moved,
        moved_all: finding.moved_all,
        expected_all: finding.expected_all,
        change: change_text(finding),
        pairs: pairs(finding),
        fan_out: finding.asked(),
        bytes: finding.bytes,
        points: survey.placed().points().to_vec(),
        pieces: survey.placed().pieces().to_vec(),
        ranges,
        density,
    })
}

/// A cheap hash that changes whenever `analysis_view` does.
#[must_use]
pub fn stamp(site: Site<'_, Survey>) -> u64 {
    let finding = survey(site).and_then(Survey::finding);
    finding.map_or(0, |finding| Fold::of(&**finding))
}

/// At most `limit` evenly sampled keys.
#[must_use]
pub fn dots(site: Site<'_, Survey>, most: usize) -> Vec<DotFact> {
    let Some(survey) = survey(site) else { return Vec::new() };
    let (keys, circle) = (survey.keys(), circle(survey.placed()));
    let step = keys.len().div_ceil(most.max(1)).max(1);
    (0..keys.len())
        .step_by(step)
        .map(|at| DotFact {
            key: String::from_utf8_lossy(keys.key(at)).into_owned(),
            position: circle.map_or_else(|| keys.positions()[at], |c| c.of(keys.spot(at))),
            node: survey.held()[at],
            was: survey.before()[at],
        })
        .collect()
}

/// Simulates a join and a leave on copies of the placement.
#[must_use]
pub fn row(site: Site<'_, Survey>) -> Option<RowFact> {
    let survey = survey(site)?;
    let finding = survey.finding()?;
    let (balance, spread) = evenness(finding);
    let (joins, leaves) = survey.trials();
    let number = |millionths, unit| Number { millionths, unit };
    Some(RowFact {
        name: String::from(site.name()),
        strategy: survey.strategy().word(),
        cells: alloc::vec![
            number(balance, Reading::Ratio),
            number(spread, Reading::Ratio),
            number(i64::from(joins), Reading::Share),
            number(i64::from(leaves), Reading::Share),
            number(i64::from(finding.asked()) * 1_000, Reading::Ratio),
            number(finding.bytes as i64 * 1_000_000, Reading::Bytes),
        ],
    })
}

/// Runs up to `count` lookups for the caller to time, fewer if keys are very long. Returns the
/// number run and a checksum that keeps them from being optimized away.
#[must_use]
pub fn lookups(site: Site<'_, Survey>, count: usize) -> (usize, u64) {
    const BYTES: usize = 16 << 20;
    let Some(survey) = survey(site) else { return (0, 0) };
    let (keys, placed) = (survey.keys(), survey.placed());
    if keys.is_empty() {
        return (0, 0);
    }
    let (mut sum, mut bytes) = (0, 0);
    for done in 0..count {
        let spot = keys.spot(done % keys.len());
        bytes += spot.key.len();
        if bytes > BYTES {
            return (done, sum);
        }
        sum += placed.owner(spot).map_or(0, |node| u64::from(node.0));
    }
    (count, sum)
}
