//! Incremental startup of a run: preloads disks, starts nodes and records the loaded keys in the
//! metrics. A million replicated keys take seconds, so the UI must be able to render in between.

use super::build::{Out, order};
use super::run::Run;
use super::script::Script;
use super::source::{Cursor, loads_of};
use crate::lab::{Note, ScriptNote};
use crate::scenario::{ClusterSpec, LoadSource, Scenario};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_storage::{Batch, Item, Value};

/// Key limit per load for simulated clusters. Placement analyses allow more.
const RUNNING_KEYS_MAX: usize = 1_000_000;
/// Items per preloaded batch.
const ITEMS_AT_ONCE: usize = 50_000;
/// Work units to create, store or count one item.
const ITEM: u64 = 64;
/// Interactive sessions start incrementally above this much work.
const AT_ONCE: u64 = 10_000_000;

/// Interactive sessions also start incrementally above this cluster size.
const NODES_AT_ONCE: u32 = 150;

#[derive(Clone, Debug, Default)]
pub struct Start {
    stage: Stage,
    /// Preloaded batches, in the order in which they are traced.
    loaded: Vec<(NodeId, Rc<Batch>)>,
    done: u64,
}

#[derive(Clone, Debug)]
enum Stage {
    /// Assigning the keys of this cluster to its nodes.
    Deal(usize, Cursor, BTreeMap<NodeId, Vec<Item>>),
    /// Writing batches to disk, from this index on.
    Lay(usize),
    /// Observing the startup events: next event index and cascade count.
    Read(usize, u32),
}

impl Default for Stage {
    fn default() -> Self {
        Self::Deal(0, Cursor::default(), BTreeMap::new())
    }
}

/// Estimated work units to preload and count all keys.
#[must_use]
pub fn work(scenario: &Scenario) -> u64 {
    let laid = scenario.clusters.iter().filter(|cluster| deals(cluster));
    laid.map(|cluster| {
        let loads = loads_of(scenario, &cluster.name).into_iter();
        let keys: u64 = loads
            .map(|load| match &load.source {
                LoadSource::These(keys) => keys.len() as u64,
                LoadSource::Pattern(_) | LoadSource::File { .. } => u64::from(load.count),
            })
            .sum();
        keys * (lookup(cluster)
            + 3 * ITEM * u64::from(cluster.kind.capabilities().copies(&cluster.head)))
    })
    .fold(0, u64::saturating_add)
}

fn deals(cluster: &ClusterSpec) -> bool {
    cluster.kind.capabilities().copies(&cluster.head) > 0
}

/// Work units to find one key's replicas.
fn lookup(cluster: &ClusterSpec) -> u64 {
    cluster.kind.capabilities().work(&cluster.head).map_or(0, |work| work.lookup)
}

/// Whether startup should be incremental.
#[must_use]
pub fn is_long(scenario: &Scenario) -> bool {
    work(scenario) > AT_ONCE
        || scenario.clusters.iter().any(|it| deals(it) && it.head.nodes > NODES_AT_ONCE)
}

impl Start {
    #[must_use]
    pub fn done(&self) -> u64 {
        self.done
    }

    /// Spends about `work` units. Returns true once the run has started; until then the caller must
    /// not modify `out`.
    pub(super) fn step(
        &mut self,
        run: &mut Run,
        script: &Script,
        work: &mut u64,
        out: Out<'_>,
    ) -> bool {
        while *work > 0 {
            let before = *work;
            match &mut self.stage {
                Stage::Deal(cluster, cursor, items) => {
                    let Some(spec) = script.scenario.clusters.get(*cluster) else {
                        self.stage = Stage::Lay(0);
                        continue;
                    };
                    let dealt = !deals(spec) || deal(run, script, *cluster, cursor, items, work);
                    if dealt {
                        let items = core::mem::take(items);
                        (*cluster, *cursor) = (*cluster + 1, Cursor::default());
                        self.loaded.extend(batches(items));
                    }
                }
                Stage::Lay(next) => match self.loaded.get(*next) {
                    Some((node, batch)) => {
                        let party = run.nodes.get(*node).map_or(0, |actor| actor.cluster);
                        if let Some(spec) = script.scenario.party(party) {
                            run.world.preload(*node, |durable| spec.kind.lay(durable, batch));
                        }
                        *work = work.saturating_sub(ITEM * batch.items.len() as u64 + 1);
                        *next += 1;
                    }
                    None => {
                        self.turn_on(run, script, out);
                        self.stage = Stage::Read(0, 0);
                    }
                },
                Stage::Read(at, cascade) => {
                    let Some(event) = out.get(*at) else { return true };
                    let items = match &event.kind {
                        shardlab_sim::Kind::Noted(Note::Script(ScriptNote::Loaded(batch))) => {
                            batch.items.len() as u64
                        }
                        _ => 0,
                    };
                    run.read_one(script, out, at, cascade);
                    *work = work.saturating_sub(ITEM * (items + 1));
                }
            }
            self.done += before - *work;
        }
        false
    }

    /// Starts all nodes, traces the preloaded batches and executes the untimed statements.
    fn turn_on(&self, run: &mut Run, script: &Script, out: Out<'_>) {
        let mut preloaded = Vec::new();
        for node in (0..run.world.len() as u32).map(NodeId) {
            if let Some(items) = run.world.config(node).and_then(|config| config.preloaded()) {
                preloaded.push((node, Rc::new(Batch::new(NodeId::WORLD, items))));
            }
        }
        for node in 0..run.world.len() {
            run.world.start(NodeId(node as u32), out);
        }
        for (node, batch) in preloaded.iter().chain(&self.loaded) {
            run.world.note(*node, Note::Script(ScriptNote::Loaded(batch.clone())), out);
        }
        order(run, script, out);
    }
}

/// Assigns keys to their replicas until `work` runs out. Returns true when all are assigned.
fn deal(
    run: &Run,
    script: &Script,
    cluster: usize,
    cursor: &mut Cursor,
    items: &mut BTreeMap<NodeId, Vec<Item>>,
    work: &mut u64,
) -> bool {
    let scenario = &script.scenario;
    let spec = &scenario.clusters[cluster];
    let loads = loads_of(scenario, &spec.name);
    let lookup = lookup(spec);
    let Some(built) = run.built.get(cluster) else { return true };
    while *work > 0 {
        let Some((load, number, key)) = cursor.next(&loads, &script.files) else { return true };
        if number >= RUNNING_KEYS_MAX {
            cursor.skip_load();
            continue;
        }
        let value = Value::Filler { stamp: number as u32, bytes: loads[load].value_bytes };
        let item = Item::loaded(&String::from_utf8_lossy(key), value);
        let owners = built.homes(&item.key);
        for node in owners.as_slice() {
            items.entry(*node).or_default().push(item.clone());
        }
        *work = work.saturating_sub(lookup + ITEM * owners.len() as u64);
    }
    false
}

/// Splits each node's items into batches of at most `BATCH_SIZE`.
fn batches(items: BTreeMap<NodeId, Vec<Item>>) -> Vec<(NodeId, Rc<Batch>)> {
    let mut batches = Vec::new();
    for (node, mut items) in items {
        while !items.is_empty() {
            let rest = items.split_off(items.len().min(ITEMS_AT_ONCE));
            let part = core::mem::replace(&mut items, rest);
            batches.push((node, Rc::new(Batch::new(NodeId::WORLD, part))));
        }
    }
    batches
}
