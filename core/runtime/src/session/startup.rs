//! Brings a newly built run to its initial state, in steps between which the page can render.
//!
//! A scenario such as `load 1000000 keys` starts with data in its clusters. Writing that through
//! the protocol would use up the whole run, so startup places it directly on the disks. Even that
//! takes seconds, so [`Startup`] is a state machine with three stages:
//!
//! 1. It assigns each key to its replicas.
//! 2. It writes each node's items to its disk, and then boots the nodes.
//! 3. It shows the resulting events to the metrics, which learn from them where the keys are.
//!
//! The [`session`](crate::session) module defines *work units*, *untimed* statements and `out`.

use super::build::{EventBuffer, execute_initial_statements};
use super::key_source::{LoadCursor, LoadedKey, estimate_key_count, loads_of};
use super::run::Run;
use super::script::Script;
use crate::lab::{ScriptEvent, TraceEvent};
use crate::scenario::ClusterSpec;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_storage::{Batch, Item, Value};

/// The budget that all `load file` statements share in a cluster whose nodes are simulated and
/// store the keys. The parser has already limited the keys of the other loads.
const MAX_SIMULATED_FILE_KEYS: usize = 1_000_000;
/// Items per preloaded batch.
const BATCH_SIZE: usize = 50_000;
/// Work units for one pass over an item: creating it, storing it or adding it to the metrics.
const COST_PER_ITEM: u64 = 64;
/// Interactive simulation sessions start incrementally above this much work.
const MAX_BLOCKING_WORK: u64 = 10_000_000;

/// Interactive sessions also start incrementally above this cluster size.
const MAX_BLOCKING_NODES: u32 = 150;

/// The progress of one run's startup.
#[derive(Clone, Debug, Default)]
pub struct Startup {
    stage: Stage,
    /// The batches of all clusters, in the order in which they are traced.
    batches_to_preload: Vec<NodeBatch>,
    work_done: u64,
}

/// Items that `node` holds from the start.
#[derive(Clone, Debug)]
struct NodeBatch {
    node: NodeId,
    batch: Rc<Batch>,
}

#[derive(Clone, Debug)]
enum Stage {
    /// Assigning the keys of this cluster to its nodes.
    Assign { cluster: usize, cursor: LoadCursor, items: BTreeMap<NodeId, Vec<Item>> },
    /// Writing batches to disk, from this index on.
    Preload(usize),
    /// Passing the startup events to the metrics and to the scenario's `when` statements (event
    /// triggers), from index `next_event` on. `cascade_len` counts the statements triggered so far.
    Observe { next_event: usize, cascade_len: u32 },
}

impl Default for Stage {
    fn default() -> Self {
        Self::Assign { cluster: 0, cursor: LoadCursor::default(), items: BTreeMap::new() }
    }
}

/// Estimated work units to preload and count all keys.
#[must_use]
pub fn estimated_work(script: &Script) -> u64 {
    let preloaded = script.scenario.clusters.iter().filter(|cluster| preloads_keys(cluster));
    preloaded.map(|cluster| estimated_cluster_work(script, cluster)).fold(0, u64::saturating_add)
}

fn estimated_cluster_work(script: &Script, cluster: &ClusterSpec) -> u64 {
    let loads = loads_of(&script.scenario, &cluster.name).into_iter();
    let key_counts = loads.map(|load| estimate_key_count(load, &script.files));
    let replicas = u64::from(cluster.capabilities().preloaded_replicas);
    // Each replica is created, stored and counted, which makes three passes.
    let work_per_key = lookup_cost(cluster) + 3 * COST_PER_ITEM * replicas;
    key_counts.sum::<u64>() * work_per_key
}

fn preloads_keys(cluster: &ClusterSpec) -> bool {
    cluster.capabilities().preloaded_replicas > 0
}

/// Work units to find one key's replicas.
fn lookup_cost(cluster: &ClusterSpec) -> u64 {
    cluster.placement_cost().map_or(0, |work| work.lookup)
}

/// Whether startup should be incremental.
#[must_use]
pub fn is_expensive(script: &Script) -> bool {
    estimated_work(script) > MAX_BLOCKING_WORK
        || script
            .scenario
            .clusters
            .iter()
            .any(|cluster| preloads_keys(cluster) && cluster.common.nodes > MAX_BLOCKING_NODES)
}

impl Startup {
    #[must_use]
    pub fn work_done(&self) -> u64 {
        self.work_done
    }

    /// Works until `remaining_work` is used up. Returns true once the run has started. Until then
    /// the caller must not modify `out`, because `Stage::Observe` holds an index into it.
    pub(super) fn step(
        &mut self,
        run: &mut Run,
        script: &Script,
        remaining_work: &mut u64,
        out: EventBuffer<'_>,
    ) -> bool {
        while *remaining_work > 0 {
            let before = *remaining_work;
            match &mut self.stage {
                Stage::Assign { cluster, cursor, items } => {
                    let Some(spec) = script.scenario.clusters.get(*cluster) else {
                        self.stage = Stage::Preload(0);
                        continue;
                    };
                    let assigned = !preloads_keys(spec)
                        || assign_keys(run, script, *cluster, cursor, items, remaining_work);
                    if assigned {
                        let items = core::mem::take(items);
                        *cluster += 1;
                        *cursor = LoadCursor::default();
                        self.batches_to_preload.extend(batches(items));
                    }
                }
                Stage::Preload(next) => match self.batches_to_preload.get(*next) {
                    Some(NodeBatch { node, batch }) => {
                        let cluster_index = run.nodes.get(*node).map_or(0, |entry| entry.cluster);
                        if let Some(spec) = script.scenario.cluster(cluster_index) {
                            run.world
                                .preload(*node, |durable| spec.lab_spec.preload(durable, batch));
                        }
                        *remaining_work = remaining_work
                            .saturating_sub(COST_PER_ITEM * batch.items.len() as u64 + 1);
                        *next += 1;
                    }
                    None => {
                        self.start_nodes(run, script, out);
                        self.stage = Stage::Observe { next_event: 0, cascade_len: 0 };
                    }
                },
                Stage::Observe { next_event, cascade_len } => {
                    let Some(event) = out.get(*next_event) else { return true };
                    let item_count = match &event.kind {
                        shardlab_sim::SimEventKind::Traced(TraceEvent::Script(
                            ScriptEvent::Loaded(batch),
                        )) => batch.items.len() as u64,
                        _ => 0,
                    };
                    run.observe_event(script, out, next_event, cascade_len);
                    *remaining_work =
                        remaining_work.saturating_sub(COST_PER_ITEM * (item_count + 1));
                }
            }
            self.work_done += before - *remaining_work;
        }
        false
    }

    /// Starts all nodes, traces the preloaded batches and executes the untimed statements.
    fn start_nodes(&self, run: &mut Run, script: &Script, out: EventBuffer<'_>) {
        // Some labs put their initial items in the node's configuration. `NodeId::WORLD` marks a
        // batch that comes from no node.
        let mut preloaded = Vec::new();
        for node in (0..run.world.len() as u32).map(NodeId) {
            if let Some(items) = run.world.config(node).and_then(|config| config.preloaded()) {
                preloaded
                    .push(NodeBatch { node, batch: Rc::new(Batch::new(NodeId::WORLD, items)) });
            }
        }
        for node in 0..run.world.len() {
            run.world.start(NodeId(node as u32), out);
        }
        for NodeBatch { node, batch } in preloaded.iter().chain(&self.batches_to_preload) {
            run.world.record_event(
                *node,
                TraceEvent::Script(ScriptEvent::Loaded(batch.clone())),
                out,
            );
        }
        run.expectation_checker.begin_at(run.world.next_event_seq().saturating_sub(1));
        execute_initial_statements(run, script, out);
    }
}

/// Assigns keys to their replicas until the work runs out. Returns true when all are assigned.
/// Skips the keys from files beyond the first `MAX_SIMULATED_FILE_KEYS`.
fn assign_keys(
    run: &mut Run,
    script: &Script,
    cluster: usize,
    cursor: &mut LoadCursor,
    items: &mut BTreeMap<NodeId, Vec<Item>>,
    remaining_work: &mut u64,
) -> bool {
    let scenario = &script.scenario;
    let spec = &scenario.clusters[cluster];
    let loads = loads_of(scenario, &spec.name);
    let lookup = lookup_cost(spec);
    let Some(state) = run.clusters.get(cluster) else { return true };
    while *remaining_work > 0 {
        let Some(LoadedKey { load_index, key_index, file_key_index, bytes: key }) =
            cursor.next(&loads, &script.files)
        else {
            return true;
        };
        if file_key_index.is_some_and(|index| index >= MAX_SIMULATED_FILE_KEYS) {
            // The `count` of a file is zero, and the other loads are stored in full.
            let other_keys: usize = loads.iter().map(|load| load.count as usize).sum();
            run.truncated_loads.insert(cluster, MAX_SIMULATED_FILE_KEYS + other_keys);
            cursor.skip_load();
            continue;
        }
        // A filler is a synthetic value of the given size; `stamp` tells such values apart.
        let value = Value::Filler { stamp: key_index as u32, bytes: loads[load_index].value_bytes };
        let item = Item::preloaded(&String::from_utf8_lossy(key), value);
        let owners = state.initial_replicas(&item.key);
        for node in owners.as_slice() {
            items.entry(*node).or_default().push(item.clone());
        }
        *remaining_work =
            remaining_work.saturating_sub(lookup + COST_PER_ITEM * owners.len() as u64);
    }
    false
}

/// Splits each node's items into batches of at most `BATCH_SIZE`.
fn batches(items: BTreeMap<NodeId, Vec<Item>>) -> Vec<NodeBatch> {
    let mut batches = Vec::new();
    for (node, mut items) in items {
        while !items.is_empty() {
            let rest = items.split_off(items.len().min(BATCH_SIZE));
            let part = core::mem::replace(&mut items, rest);
            batches.push(NodeBatch { node, batch: Rc::new(Batch::new(NodeId::WORLD, part)) });
        }
    }
    batches
}
