//! Caches the key sets and initial placements of placement analyses.
//!
//! Generating and placing a million keys takes longer than a frame, so the cache is built
//! incrementally, and entries unaffected by an edit are reused.

use super::build::start_weight;
use super::source::{Files, Gathering, loads_of};
use crate::scenario::{LoadSource, LoadSpec, Scenario};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_placement::Strategy;
use shardlab_placement::keys::KeySet;
use shardlab_placement::placing::{Given, Placing, Start};

/// A cache that needs more work than this is built incrementally.
const AT_ONCE: u64 = 1_200_000;
/// Work units to generate one key.
const GATHER: u64 = 8;

/// Node names and weights in hundredths.
pub type Nodes = Vec<(Rc<str>, u32)>;

#[derive(Clone, Debug, Default)]
pub struct KeyCache {
    files: Rc<Files>,
    full: bool,
    sets: Vec<(Vec<LoadSpec>, Rc<KeySet>)>,
    starts: Vec<(Strategy, Nodes, Rc<KeySet>, Rc<Start>)>,
}

impl KeyCache {
    /// Builds the whole cache, reusing entries from `previous`.
    #[must_use]
    pub fn full(scenario: &Scenario, files: &Rc<Files>, other: &Self) -> Self {
        let mut filling = Filling::new(scenario, files, other);
        while !filling.step(scenario, u64::MAX) {}
        filling.key_cache
    }

    #[must_use]
    pub fn is_full(&self) -> bool {
        self.full
    }

    fn keys(&self, loads: &[&LoadSpec]) -> Option<Rc<KeySet>> {
        let fits = |set: &&(Vec<LoadSpec>, _)| set.0.iter().eq(loads.iter().copied());
        self.sets.iter().find(fits).map(|(_, keys)| keys.clone())
    }

    fn start(&self, strategy: &Strategy, nodes: &Nodes, keys: &Rc<KeySet>) -> Option<Rc<Start>> {
        let fits = |one: &&(Strategy, Nodes, Rc<KeySet>, _)| {
            one.0 == *strategy && one.1 == *nodes && Rc::ptr_eq(&one.2, keys)
        };
        self.starts.iter().find(fits).map(|(.., start)| start.clone())
    }

    /// The initial input of a cluster's placement analysis. The key set is empty if not cached yet.
    #[must_use]
    pub fn survey(&self, scenario: &Scenario, cluster: usize) -> Given {
        let spec = &scenario.clusters[cluster];
        let nodes = nodes(scenario, cluster);
        let keys = self.keys(&loads_of(scenario, &spec.name)).unwrap_or_default();
        let start = self.start(&spec.head.strategy, &nodes, &keys);
        let make = || Rc::new(Start::of(&spec.head.strategy, &nodes, &keys));
        let start = start.unwrap_or_else(make);
        Given { nodes, keys, start }
    }
}

fn nodes(scenario: &Scenario, cluster: usize) -> Nodes {
    let names = (1..=scenario.clusters[cluster].head.nodes).map(|number| format!("n{number}"));
    names.map(|name| (name.as_str().into(), start_weight(scenario, cluster, &name))).collect()
}

pub(super) fn surveys(scenario: &Scenario) -> impl Iterator<Item = usize> {
    let clusters = scenario.clusters.iter().enumerate();
    clusters.filter(|(_, spec)| spec.kind.lab().is_surveyed).map(|(at, _)| at)
}

fn guess(load: &LoadSpec, files: &Files) -> u64 {
    match &load.source {
        LoadSource::Pattern(_) => u64::from(load.count),
        LoadSource::These(keys) => keys.len() as u64,
        // Assume at least 12 bytes per row.
        LoadSource::File { name, .. } => files.get(name).map_or(0, |file| file.len() as u64 / 12),
    }
}

/// Progress of long-running work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Work units completed.
    pub done: u64,
    /// Estimated total work units.
    pub all: u64,
    /// Number of clusters whose keys are placed.
    pub surveys: usize,
    /// Whether the next cluster's keys are generated and now being placed.
    pub placing: bool,
}

#[derive(Clone, Debug)]
pub struct Filling {
    key_cache: KeyCache,
    other: KeyCache,
    gathering: Gathering,
    /// Index into `precomputed_clusters`.
    survey: usize,
    /// The placement in progress for that cluster.
    placing: Option<(Placing, Nodes)>,
    /// Work units completed, out of an estimated `total`.
    done: u64,
    all: u64,
}

impl Filling {
    #[must_use]
    pub fn new(scenario: &Scenario, files: &Rc<Files>, other: &KeyCache) -> Self {
        // A file may have been replaced under the same name.
        let other =
            if Rc::ptr_eq(files, &other.files) { other.clone() } else { KeyCache::default() };
        let mut filling = Self {
            key_cache: KeyCache { files: files.clone(), ..KeyCache::default() },
            other,
            gathering: Gathering::default(),
            survey: 0,
            placing: None,
            done: 0,
            all: 0,
        };
        let mut seen: Vec<Vec<&LoadSpec>> = Vec::new();
        for cluster in surveys(scenario) {
            let loads = loads_of(scenario, &scenario.clusters[cluster].name);
            let keys: u64 = loads.iter().map(|load| guess(load, files)).sum();
            let known = filling.other.keys(&loads);
            let placed = known.as_ref().and_then(|keys| {
                let nodes = nodes(scenario, cluster);
                filling.other.start(&scenario.clusters[cluster].head.strategy, &nodes, keys)
            });
            if known.is_none() && !seen.contains(&loads) {
                filling.all += GATHER * keys;
                seen.push(loads);
            }
            if placed.is_none() {
                let spec = &scenario.clusters[cluster];
                filling.all += spec.head.strategy.work(u64::from(spec.head.nodes)).first(keys);
            }
        }
        filling
    }

    /// Whether the cache should be built incrementally.
    #[must_use]
    pub fn is_long(&self) -> bool {
        self.all > AT_ONCE
    }

    #[must_use]
    pub fn progress(&self) -> Progress {
        // The estimate may be low; never report completion early.
        let done = self.done.min(self.all.saturating_sub(1));
        Progress { done, all: self.all, surveys: self.survey, placing: self.placing.is_some() }
    }

    /// Returns the cache, which may be incomplete.
    #[must_use]
    pub fn into_stock(self) -> KeyCache {
        self.key_cache
    }

    /// Generates or places keys for about `budget` work units. Returns true when done.
    pub fn step(&mut self, scenario: &Scenario, most: u64) -> bool {
        let Some(cluster) = surveys(scenario).nth(self.survey) else {
            self.key_cache.full = true;
            return true;
        };
        let spec = &scenario.clusters[cluster];
        let loads = loads_of(scenario, &spec.name);
        let Some(keys) = self.key_cache.keys(&loads) else {
            let files = self.key_cache.files.clone();
            let known = self.other.keys(&loads);
            let count = usize::try_from(most / GATHER).unwrap_or(usize::MAX).max(1);
            let before = self.gathering.count();
            let set = known.or_else(|| self.gathering.more(&loads, &files, count).map(Rc::new));
            match set {
                Some(set) => {
                    self.done += GATHER * (set.len() - before.min(set.len())) as u64;
                    self.gathering = Gathering::default();
                    self.key_cache.sets.push((loads.into_iter().cloned().collect(), set));
                }
                None => self.done += GATHER * (self.gathering.count() - before) as u64,
            }
            return false;
        };
        // Keep the node list between steps: rebuilding a thousand names would dominate a short
        // step.
        let Some((mut placing, nodes)) = self.placing.take() else {
            let nodes = nodes(scenario, cluster);
            match self.other.start(&spec.head.strategy, &nodes, &keys) {
                Some(start) => self.begins(spec.head.strategy.clone(), nodes, keys, start),
                None => {
                    let placing = Placing::first(&spec.head.strategy, &nodes, &keys);
                    self.placing = Some((placing, nodes));
                }
            }
            return false;
        };
        let mut left = most;
        let placed = placing.step(&mut left);
        self.done = self.done.saturating_add(most - left);
        if placed {
            let start = Rc::new(Start::placed(placing));
            self.begins(spec.head.strategy.clone(), nodes, keys, start);
        } else {
            self.placing = Some((placing, nodes));
        }
        false
    }

    /// Stores the initial placement and advances to the next cluster.
    fn begins(&mut self, strategy: Strategy, nodes: Nodes, keys: Rc<KeySet>, start: Rc<Start>) {
        self.key_cache.starts.push((strategy, nodes, keys, start));
        self.survey += 1;
    }
}
