//! Builds view models from the state of a quorum cluster.

use super::node::{DEPTH, NodeConfig};
use super::record::{Record, digest};
use super::tell::{names, shown, values};
use super::{Config, Durable, Process};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::many;
use shardlab_base::{NodeId, NodeTable};
use shardlab_quorum::{Context, Tree};
use shardlab_runtime::lab::Site;
use shardlab_storage::{CowMap, Key};

/// Label-value pairs for the node inspector.
#[must_use]
pub fn rows(process: &Process, nodes: &NodeTable) -> Vec<(String, String)> {
    let line = |label: &str, value: String| (String::from(label), value);
    match process {
        Process::Node(node) => {
            let suspects = names(node.suspects(), nodes);
            let suspects = if suspects.is_empty() { String::from("nobody") } else { suspects };
            let mut lines = Vec::from([
                line("Holds", many(node.records().len(), "record")),
                line("Believes to be away", suspects),
            ]);
            for hint in node.hints().iter().take(8) {
                lines.push((format!("Keeps for {}", nodes.name(hint.home)), shown(&hint.what)));
            }
            lines
        }
        Process::Client(client) => {
            Vec::from([line("Open operations", format!("{}", client.open()))])
        }
    }
}

/// Summarizes the disk of a node that is down.
#[must_use]
pub fn on_disk(_: &Config, disk: &Durable) -> Option<String> {
    Some(format!("{}, {}", many(disk.records.len(), "record"), many(disk.hints.len(), "hint")))
}

#[must_use]
pub fn signs(process: &Process) -> Vec<String> {
    let Process::Node(node) = process else { return Vec::new() };
    let hints = match node.hints().len() {
        0 => None,
        1 => Some(String::from("1 hint")),
        count => Some(many(count, "hint")),
    };
    // Runs on every frame, so large stores are not scanned.
    let few = (node.records().len() <= RECORDS_MAX).then(|| node.records().iter());
    let records = few.into_iter().flatten();
    let beside = records.filter(|record| record.cells.values().len() > 1).count();
    let siblings = (beside > 0).then(|| format!("{beside} × siblings"));
    let refilling = node.is_refilling().then(|| String::from("refilling"));
    [refilling, hints, siblings].into_iter().flatten().collect()
}

/// One node's state for one key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct CopyFact {
    pub node: NodeId,
    pub name: String,
    /// One-based rank in the preference list; `None` if the node is not a replica.
    pub place: Option<u32>,
    pub is_up: bool,
    /// Sibling values; empty if the node has no record.
    pub values: Vec<String>,
    /// Whether the node's causal context covers every stored or hinted write of the key.
    pub is_newest: bool,
    /// Intended replica name and value of each hint.
    pub hints: Vec<(String, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct KeyCopies {
    pub key: String,
    /// Position on the 64-bit hash ring.
    pub position: u64,
    /// Replicas in preference order, then other nodes with a record or hint.
    pub copies: Vec<CopyFact>,
    /// One-line summary of replica agreement.
    pub said: String,
}

/// Number of hints that `keeper` stores for the replica `home`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HintFact {
    pub keeper: NodeId,
    pub home: NodeId,
    pub count: u32,
}

/// Two nodes whose Merkle trees over their shared keys differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TreeFact {
    pub one: String,
    pub other: String,
    /// Indices of the differing leaves, below `MERKLE_LEAVES`.
    pub leaves: Vec<u32>,
}

pub const LEAVES: u32 = 1 << DEPTH;
/// Bounds the records scanned to build one view.
const RECORDS_MAX: u64 = 20_000;

fn setup(site: Site<'_, Process>) -> Option<Rc<NodeConfig>> {
    site.nodes().find_map(|node| match site.config(node)? {
        Config::Node(config) => Some(config.clone()),
        Config::Client(_) => None,
    })
}

/// A node's records: from memory while it is up, otherwise from disk.
fn records(site: Site<'_, Process>, node: NodeId) -> Option<&CowMap<Record>> {
    match site.machine(node) {
        Some(Process::Node(node)) => Some(node.records()),
        Some(Process::Client(_)) => None,
        None => Some(&site.durable(node)?.records),
    }
}

/// A node's hints, each with its intended replica.
fn kept(site: Site<'_, Process>, node: NodeId) -> Vec<(NodeId, &Record)> {
    match site.machine(node) {
        Some(Process::Node(node)) => {
            node.hints().iter().map(|hint| (hint.home, &hint.what)).collect()
        }
        Some(Process::Client(_)) => Vec::new(),
        None => {
            let hints = site.durable(node).into_iter().flat_map(|disk| disk.hints.values());
            hints.map(|hint| (hint.home, &hint.what)).collect()
        }
    }
}

/// The state of `key` across the cluster; `None` if there are no storage nodes.
#[must_use]
pub fn copies(site: Site<'_, Process>, key: &str) -> Option<KeyCopies> {
    let setup = setup(site)?;
    let layout = &setup.layout;
    let sought = Key::new(key);
    let preference = layout.preference(&sought);
    let record = |node: NodeId| records(site, node)?.get(&sought).filter(|it| it.key == sought);
    let mut known = Context::default();
    for node in layout.nodes() {
        let hints = kept(site, node).into_iter().filter(|(_, what)| what.key == sought);
        let contexts = hints.map(|(_, what)| what.cells.context());
        for context in contexts.chain(record(node).map(|record| record.cells.context())) {
            known.join(context);
        }
    }
    let fact = |node: NodeId, place: Option<u32>| {
        let record = record(node);
        let hints = kept(site, node).into_iter().filter(|(_, what)| what.key == sought);
        CopyFact {
            node,
            name: site.table().name(node),
            place,
            is_up: site.machine(node).is_some(),
            values: record.map_or_else(Vec::new, |record| {
                record.cells.values().iter().map(|(_, cell)| cell.value.shown()).collect()
            }),
            is_newest: record.is_some_and(|record| record.cells.context().includes(&known)),
            hints: hints
                .map(|(home, what)| (site.table().name(home), values(&what.cells)))
                .collect(),
        }
    };
    let homes = (1..).zip(&preference.homes).map(|(place, node)| fact(*node, Some(place)));
    let others = preference.others.iter().map(|node| fact(*node, None));
    let others = others.filter(|fact| !fact.values.is_empty() || !fact.hints.is_empty());
    let copies: Vec<CopyFact> = homes.chain(others).collect();
    let said = sentence(&copies);
    Some(KeyCopies { key: key.to_string(), position: sought.position(), copies, said })
}

fn sentence(copies: &[CopyFact]) -> String {
    let homes = copies.iter().filter(|copy| copy.place.is_some());
    let (all, newest) =
        (homes.clone().count(), homes.clone().filter(|copy| copy.is_newest).count());
    if copies.iter().all(|copy| copy.values.is_empty() && copy.hints.is_empty()) {
        return String::from("Nobody has written this key.");
    }
    let siblings = copies.iter().map(|copy| copy.values.len()).max().unwrap_or(0);
    let mut said = match newest {
        0 => format!("None of its {all} homes has everything."),
        _ if newest == all => format!("All {all} homes have everything."),
        _ => {
            let behind: Vec<&str> =
                homes.filter(|copy| !copy.is_newest).map(|copy| copy.name.as_str()).collect();
            format!("{newest} of {all} homes have everything; {} not.", behind.join(", "))
        }
    };
    for copy in copies.iter().filter(|copy| !copy.hints.is_empty()) {
        let mut for_whom: Vec<&str> = copy.hints.iter().map(|(home, _)| home.as_str()).collect();
        for_whom.dedup();
        said += &format!(" {} keeps it for {}.", copy.name, for_whom.join(", "));
    }
    if siblings > 1 {
        said += &format!(" {siblings} values stand side by side: no writer had seen the other's.");
    }
    said
}

/// The key with the most siblings, else the first divergent key, else the first key. Scans at most
/// `MAX_RECORDS` records.
#[must_use]
pub fn notable(site: Site<'_, Process>) -> Option<String> {
    let setup = setup(site)?;
    let layout = &setup.layout;
    let mut best: Option<(usize, &Record)> = None;
    let all = layout.nodes().filter_map(|node| records(site, node)).flat_map(CowMap::iter);
    for record in all.take(RECORDS_MAX as usize) {
        let beside = record.cells.values().len();
        let same = |node: &NodeId| {
            let held = records(site, *node);
            let held = held.and_then(|held| held.get(&record.key));
            held.is_some_and(|held| held == record)
        };
        let weight = match beside {
            0 | 1 if layout.preference(&record.key).homes.iter().all(same) => 0,
            beside => beside,
        };
        if best.is_none_or(|(most, _)| weight > most) {
            best = Some((weight, record));
        }
    }
    best.map(|(_, record)| String::from(record.key.text()))
}

/// Hint counts by holder and intended replica.
#[must_use]
pub fn hints(site: Site<'_, Process>) -> Vec<HintFact> {
    let mut all: Vec<HintFact> = Vec::new();
    for keeper in site.nodes() {
        for (home, _) in kept(site, keeper) {
            let same = |fact: &&mut HintFact| fact.keeper == keeper && fact.home == home;
            match all.iter_mut().find(same) {
                Some(fact) => fact.count += 1,
                None => all.push(HintFact { keeper, home, count: 1 }),
            }
        }
    }
    all
}

/// Node pairs whose Merkle trees differ; `None` above `MAX_RECORDS` records.
#[must_use]
pub fn trees(site: Site<'_, Process>) -> Option<Vec<TreeFact>> {
    let setup = setup(site)?;
    let (layout, grace) = (&setup.layout, setup.spec.grace);
    let nodes: Vec<NodeId> = layout.nodes().collect();
    let all: u64 = nodes.iter().filter_map(|node| records(site, *node)).map(CowMap::len).sum();
    if all > RECORDS_MAX {
        return None;
    }
    let tree = |node: NodeId, other: NodeId| {
        let mut tree = Tree::new(DEPTH);
        for record in records(site, node).into_iter().flat_map(CowMap::iter) {
            let homes = layout.preference(&record.key).homes;
            // Skip expired tombstones, as anti-entropy does.
            let is_past = record.is_past(grace, site.wall(node));
            if homes.contains(&node) && homes.contains(&other) && !is_past {
                tree.add(record.key.position(), digest(&record.cells));
            }
        }
        tree
    };
    let mut facts = Vec::new();
    for (at, one) in nodes.iter().enumerate() {
        for other in &nodes[at + 1..] {
            let found = tree(*one, *other).difference(&tree(*other, *one));
            let mut leaves = found.map_or_else(Vec::new, |found| found.leaves);
            if !leaves.is_empty() {
                leaves.sort();
                let name = |node: NodeId| site.table().name(node);
                facts.push(TreeFact { one: name(*one), other: name(*other), leaves });
            }
        }
    }
    Some(facts)
}
