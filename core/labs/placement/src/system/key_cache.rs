//! Generates and places the keys of every `place` cluster before the run starts.
//!
//! Generating and placing a million keys takes far longer than a UI frame, and the user edits the
//! scenario all the time. The cache is therefore filled in short steps, one cluster after another,
//! and it reuses what the previous version of the scenario has already computed. A key set is
//! reused if its `load` statements are the same, and a placement if its strategy, nodes and key set
//! are.
//!
//! For example, changing `place a: jump, 10 nodes` to 11 nodes keeps the key set, and places it
//! again for `a` alone. Adding `at 1s join n11` recomputes nothing.

use crate::Process;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_placement::Strategy;
use shardlab_placement::job::{InitialNode, InitialPlacement, PlacementInput, PlacementJob};
use shardlab_placement::keys::KeySet;
use shardlab_runtime::lab::{Builder, ClusterSpec, Precomputation};
use shardlab_runtime::scenario::{LoadSpec, Scenario};
use shardlab_runtime::session::build::initial_weight;
use shardlab_runtime::session::key_source::{Files, KeyCollector, estimate_key_count, loads_of};
use shardlab_runtime::session::precomputed::Progress;

/// Work units to generate one key.
const COST_PER_KEY: u64 = 8;

/// The initial keys and placements of a scenario, and the state of the work that computes them.
#[derive(Clone, Debug, Default)]
pub(crate) struct KeyCache {
    /// The input files from which keys are loaded.
    files: Rc<Files>,
    current: Entries,
    /// The entries of the scenario before its last edit; emptied once `current` is complete.
    previous: Entries,
    /// The key set that is being generated.
    key_collector: KeyCollector,
    unfinished_placement: Option<UnfinishedPlacement>,
    /// In work units.
    work_done: u64,
    /// The work that `previous` does not save, in work units.
    estimated_work: u64,
}

/// The finished key sets and placements of one version of a scenario.
#[derive(Clone, Debug, Default)]
struct Entries {
    key_sets: Vec<LoadedKeys>,
    /// In the order of the scenario's `place` clusters.
    placements: Vec<PlacedCluster>,
}

/// The keys that a list of `load` statements produces.
#[derive(Clone, Debug)]
struct LoadedKeys {
    loads: Vec<LoadSpec>,
    keys: Rc<KeySet>,
}

/// A cluster with the owner of each of its keys before any topology change.
#[derive(Clone, Debug)]
struct PlacedCluster {
    name: String,
    strategy: Strategy,
    input: PlacementInput,
}

/// The placement of a cluster that takes more than one step.
#[derive(Clone, Debug)]
struct UnfinishedPlacement {
    job: PlacementJob,
    /// Kept between steps, because formatting a thousand names would dominate a short step.
    nodes: Vec<InitialNode>,
}

impl Entries {
    /// The key set that these `load` statements produced, if it is cached.
    fn keys(&self, loads: &[&LoadSpec]) -> Option<Rc<KeySet>> {
        let entry =
            self.key_sets.iter().find(|entry| entry.loads.iter().eq(loads.iter().copied()))?;
        Some(entry.keys.clone())
    }

    /// Key sets are compared by address, which suffices because a reused set is never copied.
    fn placement(
        &self,
        strategy: &Strategy,
        nodes: &[InitialNode],
        keys: &Rc<KeySet>,
    ) -> Option<Rc<InitialPlacement>> {
        let entry = self.placements.iter().find(|entry| {
            entry.strategy == *strategy
                && entry.input.nodes == *nodes
                && Rc::ptr_eq(&entry.input.keys, keys)
        })?;
        Some(entry.input.initial.clone())
    }

    fn add_placement(&mut self, cluster: &ClusterSpec, input: PlacementInput) {
        let (name, strategy) = (cluster.name.clone(), cluster.common.strategy.clone());
        self.placements.push(PlacedCluster { name, strategy, input });
    }
}

impl KeyCache {
    /// Creates an empty cache for `scenario`, which `step` then fills.
    pub(crate) fn new(scenario: &Scenario, files: &Rc<Files>, previous: Option<&Self>) -> Self {
        // A file may have been replaced under the same name, so any change of files prevents reuse.
        let reusable = previous.filter(|previous| Rc::ptr_eq(files, &previous.files));
        let previous = reusable.map_or_default(|previous| previous.current.clone());
        let estimated_work = estimate_work(scenario, files, &previous);
        Self { files: files.clone(), previous, estimated_work, ..Self::default() }
    }

    pub(crate) fn stage(&self) -> StartupStage {
        StartupStage {
            clusters_done: self.current.placements.len(),
            is_placing_keys: self.unfinished_placement.is_some(),
        }
    }

    /// Takes one step towards the key set of `loads`.
    fn generate_keys(&mut self, loads: &[&LoadSpec], budget: u64) {
        // A reused set adds nothing to `work_done`, because `estimated_work` leaves it out.
        if let Some(keys) = self.previous.keys(loads).or_else(|| self.collect_keys(loads, budget)) {
            self.key_collector = KeyCollector::default();
            let loads = loads.iter().copied().cloned().collect();
            self.current.key_sets.push(LoadedKeys { loads, keys });
        }
    }

    /// Generates as many keys as `budget` allows, and returns the set once it is complete.
    fn collect_keys(&mut self, loads: &[&LoadSpec], budget: u64) -> Option<Rc<KeySet>> {
        let max_new_keys = usize::try_from(budget / COST_PER_KEY).unwrap_or(usize::MAX).max(1);
        let count_before = self.key_collector.count();
        let finished = self.key_collector.step(loads, &self.files, max_new_keys);
        // The collector is empty once it has handed over the finished set.
        let count_after = finished.as_ref().map_or(self.key_collector.count(), KeySet::len);
        self.work_done += COST_PER_KEY * count_after.saturating_sub(count_before) as u64;
        finished.map(Rc::new)
    }

    /// Reuses the cluster's previous placement if possible, and otherwise begins a new one.
    fn begin_placement(
        &mut self,
        cluster: &ClusterSpec,
        nodes: Vec<InitialNode>,
        keys: Rc<KeySet>,
    ) {
        let strategy = &cluster.common.strategy;
        match self.previous.placement(strategy, &nodes, &keys) {
            Some(initial) => {
                self.current.add_placement(cluster, PlacementInput { nodes, keys, initial });
            }
            None => {
                let job = PlacementJob::initial(strategy, &nodes, &keys);
                self.unfinished_placement = Some(UnfinishedPlacement { job, nodes });
            }
        }
    }
}

impl Precomputation for KeyCache {
    /// Works on the first cluster that has no placement yet. One call either generates keys, begins
    /// the placement or continues it. Returns true once every cluster is placed.
    fn step(&mut self, scenario: &Scenario, budget: u64) -> bool {
        let Some(index) = place_clusters(scenario).nth(self.current.placements.len()) else {
            self.previous = Entries::default();
            return true;
        };
        let cluster = &scenario.clusters[index];
        let loads = loads_of(scenario, &cluster.name);
        let Some(keys) = self.current.keys(&loads) else {
            self.generate_keys(&loads, budget);
            return false;
        };
        let Some(mut placement) = self.unfinished_placement.take() else {
            let nodes = initial_nodes(cluster, |name| initial_weight(scenario, index, name));
            self.begin_placement(cluster, nodes, keys);
            return false;
        };
        let mut remaining = budget;
        let is_placed = placement.job.step(&mut remaining);
        self.work_done = self.work_done.saturating_add(budget - remaining);
        if is_placed {
            let UnfinishedPlacement { job, nodes } = placement;
            let initial = Rc::new(InitialPlacement::from_job(job));
            self.current.add_placement(cluster, PlacementInput { nodes, keys, initial });
        } else {
            self.unfinished_placement = Some(placement);
        }
        false
    }

    fn progress(&self) -> Progress {
        Progress {
            // The estimate may be low; never report completion early.
            done: self.work_done.min(self.estimated_work.saturating_sub(1)),
            total: self.estimated_work,
        }
    }
}

/// The nodes, keys and placement of the cluster that is being built. While the cache is still being
/// filled, the cluster gets no keys, so that the page can already draw its nodes.
pub(crate) fn placement_input(builder: &Builder<'_, Process>) -> PlacementInput {
    let cluster = builder.cluster();
    if let Some(cache) = builder.precomputed().get::<KeyCache>()
        && let Some(entry) =
            cache.current.placements.iter().find(|entry| entry.name == cluster.name)
    {
        return entry.input.clone();
    }
    let nodes = initial_nodes(cluster, |name| builder.weight(name));
    let keys = Rc::new(KeySet::default());
    let initial = Rc::new(InitialPlacement::compute(&cluster.common.strategy, &nodes, &keys));
    PlacementInput { nodes, keys, initial }
}

/// The indexes of this lab's clusters in `Scenario::clusters`.
fn place_clusters(scenario: &Scenario) -> impl Iterator<Item = usize> {
    let indexes = 0..scenario.clusters.len();
    indexes.filter(move |index| scenario.clusters[*index].lab_spec.get::<Process>().is_some())
}

/// The nodes `n1`, `n2` and so on with which the cluster starts.
fn initial_nodes(cluster: &ClusterSpec, weight_of: impl Fn(&str) -> u32) -> Vec<InitialNode> {
    let names = (1..=cluster.common.nodes).map(|number| format!("n{number}"));
    names.map(|name| InitialNode { name: name.as_str().into(), weight: weight_of(&name) }).collect()
}

/// The work units needed to generate and place the keys that `previous` does not already have.
fn estimate_work(scenario: &Scenario, files: &Files, previous: &Entries) -> u64 {
    let mut work = 0;
    // Clusters with equal loads share one key set, which is generated only once.
    let mut counted_loads: Vec<Vec<&LoadSpec>> = Vec::new();
    for index in place_clusters(scenario) {
        let cluster = &scenario.clusters[index];
        let strategy = &cluster.common.strategy;
        let loads = loads_of(scenario, &cluster.name);
        let key_count: u64 = loads.iter().map(|load| estimate_key_count(load, files)).sum();
        let cached_keys = previous.keys(&loads);
        if cached_keys.is_none() && !counted_loads.contains(&loads) {
            work += COST_PER_KEY * key_count;
            counted_loads.push(loads);
        }
        let has_cached_placement = cached_keys.is_some_and(|keys| {
            let nodes = initial_nodes(cluster, |name| initial_weight(scenario, index, name));
            previous.placement(strategy, &nodes, &keys).is_some()
        });
        if !has_cached_placement {
            let cost = strategy.estimate_cost(u64::from(cluster.common.nodes));
            work += cost.initial_placement_work(key_count);
        }
    }
    work
}

/// The point that the initial placement has reached. It handles one analysis after another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct StartupStage {
    /// Number of clusters whose keys are placed.
    pub clusters_done: usize,
    /// False while the current cluster's keys are being generated, true while they are placed.
    pub is_placing_keys: bool,
}
