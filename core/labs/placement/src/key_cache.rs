//! Caches the key sets and initial placements of placement analyses.
//!
//! A placement analysis is a cluster that only computes which node owns each key, without
//! simulating the nodes. Its keys come from the scenario's `load` statements (`LoadSpec`).
//! Clusters are identified by their index in `Scenario::clusters`.
//!
//! Generating and placing a million keys takes longer than a UI frame, so the cache is built
//! incrementally, and entries unaffected by an edit are reused.
//! Progress is counted in *work units*, an estimate of CPU time: one unit is about the cost of
//! examining one node, ring token or lookup table entry while placing a key.

use super::build::initial_weight;
use super::key_source::{Files, KeyCollector, loads_of};
use crate::scenario::{LoadSource, LoadSpec, Scenario};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_placement::Strategy;
use shardlab_placement::job::{InitialPlacement, PlacementInput, PlacementJob};
use shardlab_placement::keys::KeySet;

/// The most work units to spend in one blocking call; a larger cache is built incrementally.
const MAX_BLOCKING_WORK: u64 = 1_200_000;
/// Work units to generate one key.
const COST_PER_KEY: u64 = 8;

/// Each node's name and relative capacity, where 100 means a weight of 1.
pub type WeightedNodes = Vec<(Rc<str>, u32)>;

#[derive(Clone, Debug, Default)]
pub struct KeyCache {
    /// The input files from which the cached keys were loaded.
    files: Rc<Files>,
    complete: bool,
    /// Each list of `load` statements with the keys that it produces.
    key_sets: Vec<(Vec<LoadSpec>, Rc<KeySet>)>,
    /// The inputs of each placement and its result: who owns each key before any topology change.
    placements: Vec<(Strategy, WeightedNodes, Rc<KeySet>, Rc<InitialPlacement>)>,
}

impl KeyCache {
    /// Builds the whole cache, reusing entries from `previous`.
    #[must_use]
    pub fn build(scenario: &Scenario, files: &Rc<Files>, previous: &Self) -> Self {
        let mut builder = KeyCacheBuilder::new(scenario, files, previous);
        while !builder.step(scenario, u64::MAX) {}
        builder.key_cache
    }

    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.complete
    }

    fn keys(&self, loads: &[&LoadSpec]) -> Option<Rc<KeySet>> {
        let is_match = |(specs, _): &&(Vec<LoadSpec>, _)| specs.iter().eq(loads.iter().copied());
        self.key_sets.iter().find(is_match).map(|(_, keys)| keys.clone())
    }

    fn initial_placement(
        &self,
        strategy: &Strategy,
        nodes: &WeightedNodes,
        keys: &Rc<KeySet>,
    ) -> Option<Rc<InitialPlacement>> {
        let (.., initial) =
            self.placements.iter().find(|(cached_strategy, cached_nodes, cached_keys, _)| {
                cached_strategy == strategy
                    && cached_nodes == nodes
                    && Rc::ptr_eq(cached_keys, keys)
            })?;
        Some(initial.clone())
    }

    /// The input of a cluster's placement analysis. If its keys are not cached yet, the key set is
    /// empty. A placement that is not cached is computed here.
    #[must_use]
    pub fn placement_input(&self, scenario: &Scenario, cluster: usize) -> PlacementInput {
        let spec = &scenario.clusters[cluster];
        let nodes = initial_nodes(scenario, cluster);
        let keys = self.keys(&loads_of(scenario, &spec.name)).unwrap_or_default();
        let initial = self.initial_placement(&spec.common.strategy, &nodes, &keys);
        let compute = || Rc::new(InitialPlacement::compute(&spec.common.strategy, &nodes, &keys));
        let initial = initial.unwrap_or_else(compute);
        PlacementInput { nodes, keys, initial }
    }
}

fn initial_nodes(scenario: &Scenario, cluster: usize) -> WeightedNodes {
    let names = (1..=scenario.clusters[cluster].common.nodes).map(|number| format!("n{number}"));
    names.map(|name| (name.as_str().into(), initial_weight(scenario, cluster, &name))).collect()
}

/// Indexes of the placement analyses, whose keys are all placed before the run starts.
pub(super) fn precomputed_clusters(scenario: &Scenario) -> impl Iterator<Item = usize> {
    let clusters = scenario.clusters.iter().enumerate();
    clusters.filter(|(_, spec)| spec.lab_spec.lab().is_analysis()).map(|(index, _)| index)
}

fn estimate_key_count(load: &LoadSpec, files: &Files) -> u64 {
    match &load.source {
        LoadSource::Pattern(_) => u64::from(load.count),
        LoadSource::List(keys) => keys.len() as u64,
        // A file has one key per row; assume 12 bytes per row.
        LoadSource::File { name, .. } => files.get(name).map_or(0, |file| file.len() as u64 / 12),
    }
}

/// Progress of long-running work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Work units completed.
    pub done: u64,
    /// Estimated total work units.
    pub total: u64,
    /// Number of clusters whose keys are placed.
    pub clusters_done: usize,
    /// False while the current cluster's keys are being generated, true while they are placed.
    pub is_placing_keys: bool,
}

#[derive(Clone, Debug)]
pub struct KeyCacheBuilder {
    key_cache: KeyCache,
    previous: KeyCache,
    key_set_builder: KeyCollector,
    /// The cluster being built, as a position in `precomputed_clusters`.
    next_cluster: usize,
    /// The placement in progress for that cluster.
    current_job: Option<(PlacementJob, WeightedNodes)>,
    /// Work units completed, out of an estimated `total`.
    done: u64,
    total: u64,
}

impl KeyCacheBuilder {
    #[must_use]
    pub fn new(scenario: &Scenario, files: &Rc<Files>, previous: &KeyCache) -> Self {
        // A file may have been replaced under the same name.
        let previous =
            if Rc::ptr_eq(files, &previous.files) { previous.clone() } else { KeyCache::default() };
        let mut builder = Self {
            key_cache: KeyCache { files: files.clone(), ..KeyCache::default() },
            previous,
            key_set_builder: KeyCollector::default(),
            next_cluster: 0,
            current_job: None,
            done: 0,
            total: 0,
        };
        // Estimate the work that `previous` does not save. Clusters with equal loads share keys.
        let mut counted_loads: Vec<Vec<&LoadSpec>> = Vec::new();
        for cluster in precomputed_clusters(scenario) {
            let loads = loads_of(scenario, &scenario.clusters[cluster].name);
            let key_count: u64 = loads.iter().map(|load| estimate_key_count(load, files)).sum();
            let cached_keys = builder.previous.keys(&loads);
            let cached_placement = cached_keys.as_ref().and_then(|keys| {
                let nodes = initial_nodes(scenario, cluster);
                builder.previous.initial_placement(
                    &scenario.clusters[cluster].common.strategy,
                    &nodes,
                    keys,
                )
            });
            if cached_keys.is_none() && !counted_loads.contains(&loads) {
                builder.total += COST_PER_KEY * key_count;
                counted_loads.push(loads);
            }
            if cached_placement.is_none() {
                let spec = &scenario.clusters[cluster];
                builder.total += spec
                    .common
                    .strategy
                    .estimate_cost(u64::from(spec.common.nodes))
                    .initial_placement_work(key_count);
            }
        }
        builder
    }

    /// Whether the cache should be built incrementally.
    #[must_use]
    pub fn is_expensive(&self) -> bool {
        self.total > MAX_BLOCKING_WORK
    }

    #[must_use]
    pub fn progress(&self) -> Progress {
        // The estimate may be low; never report completion early.
        let done = self.done.min(self.total.saturating_sub(1));
        Progress {
            done,
            total: self.total,
            clusters_done: self.next_cluster,
            is_placing_keys: self.current_job.is_some(),
        }
    }

    /// Returns the cache, which may be incomplete.
    #[must_use]
    pub fn into_cache(self) -> KeyCache {
        self.key_cache
    }

    /// Generates or places keys for about `budget` work units. Returns true when done.
    pub fn step(&mut self, scenario: &Scenario, budget: u64) -> bool {
        let Some(cluster) = precomputed_clusters(scenario).nth(self.next_cluster) else {
            self.key_cache.complete = true;
            return true;
        };
        let spec = &scenario.clusters[cluster];
        let loads = loads_of(scenario, &spec.name);
        let Some(keys) = self.key_cache.keys(&loads) else {
            let files = self.key_cache.files.clone();
            let cached = self.previous.keys(&loads);
            let max_new_keys = usize::try_from(budget / COST_PER_KEY).unwrap_or(usize::MAX).max(1);
            let keys_before = self.key_set_builder.count();
            let set = cached
                .or_else(|| self.key_set_builder.step(&loads, &files, max_new_keys).map(Rc::new));
            match set {
                Some(set) => {
                    self.done += COST_PER_KEY * (set.len() - keys_before.min(set.len())) as u64;
                    self.key_set_builder = KeyCollector::default();
                    self.key_cache.key_sets.push((loads.into_iter().cloned().collect(), set));
                }
                None => {
                    self.done += COST_PER_KEY * (self.key_set_builder.count() - keys_before) as u64;
                }
            }
            return false;
        };
        // Keep the node list between steps: rebuilding a thousand names would dominate a short
        // step.
        let Some((mut job, nodes)) = self.current_job.take() else {
            let nodes = initial_nodes(scenario, cluster);
            match self.previous.initial_placement(&spec.common.strategy, &nodes, &keys) {
                Some(initial) => {
                    self.finish_cluster(spec.common.strategy.clone(), nodes, keys, initial);
                }
                None => {
                    let job = PlacementJob::initial(&spec.common.strategy, &nodes, &keys);
                    self.current_job = Some((job, nodes));
                }
            }
            return false;
        };
        let mut remaining = budget;
        let is_finished = job.step(&mut remaining);
        self.done = self.done.saturating_add(budget - remaining);
        if is_finished {
            let initial = Rc::new(InitialPlacement::from_job(job));
            self.finish_cluster(spec.common.strategy.clone(), nodes, keys, initial);
        } else {
            self.current_job = Some((job, nodes));
        }
        false
    }

    /// Stores the initial placement and advances to the next cluster.
    fn finish_cluster(
        &mut self,
        strategy: Strategy,
        nodes: WeightedNodes,
        keys: Rc<KeySet>,
        initial: Rc<InitialPlacement>,
    ) {
        self.key_cache.placements.push((strategy, nodes, keys, initial));
        self.next_cluster += 1;
    }
}
