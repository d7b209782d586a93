//! Places a large key set in short steps, so that the work can report progress and be cancelled.
//!
//! A million lookups take far longer than one frame of the page. A [`PlacementJob`] is therefore a
//! state machine that works until its budget is spent and later continues where it stopped. It
//! joins the nodes, builds the lookup table if the strategy has one, and then looks up the keys in
//! batches. For example, a ring lookup costs 16 work units, so a budget of 16,000 places 1,000
//! keys.
//!
//! Consistent hashing with bounded loads has stages of its own, because there a key's owner depends
//! on the keys placed before it. The crate's root defines *work unit*, *budget* and *row*.

use super::bounded::{ASSIGN_COST, KeyGroups, RebalanceProgress};
use super::keys::KeySet;
use super::{NO_OWNER, NodeSpec, Placement, PlacementMap, Strategy};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// Fewest keys placed between two budget checks.
const MIN_BATCH: u64 = 256;
/// Replaces `MIN_BATCH` for the directory strategy (an explicit table from tenant to node), which
/// builds an index per batch.
const MIN_DIRECTORY_BATCH: u64 = 65_536;
/// Work per key for `fit_to_keys`, which chooses range split points or assigns tenants to nodes.
const FIT_COST_PER_KEY: u64 = 16;

/// One of the nodes with which a cluster starts. Its ID is its index among them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitialNode {
    pub name: Rc<str>,
    pub weight: u32,
}

/// The result of a [`PlacementJob`].
#[derive(Clone, Debug)]
pub struct PlacedKeys {
    pub map: PlacementMap,
    /// The owner of each key, in the order of the key set.
    pub assignments: Vec<NodeId>,
}

/// An unfinished computation of the owner of every key in a set.
#[derive(Clone, Debug)]
pub struct PlacementJob {
    map: PlacementMap,
    keys: Rc<KeySet>,
    /// The owners found so far, in the order of `keys`.
    assignments: Vec<NodeId>,
    stage: Stage,
}

#[derive(Clone, Debug)]
enum Stage {
    /// Adds the initial nodes to the map; `next` is the index of the next one to join.
    JoinNodes {
        nodes: Rc<[InitialNode]>,
        next: usize,
    },
    /// Fills Maglev's lookup table. No other strategy needs that. `initial` is false after a
    /// membership change; if it is true, ranges and directories are also fitted to the keys here.
    BuildTable {
        initial: bool,
    },
    LookUpKeys,
    /// Assigns keys under bounded loads. All rows of a key must go to one node, so this remembers
    /// the owner of each key that has several rows, once its first row is assigned.
    AssignBounded(Vec<Option<NodeId>>),
    /// Under bounded loads, moves already assigned keys after a membership change.
    Rebalance(RebalanceProgress),
    Done,
}

impl PlacementJob {
    /// A job that builds a map of `nodes` from nothing and places `keys` on it.
    #[must_use]
    pub fn initial(strategy: &Strategy, nodes: &[InitialNode], keys: &Rc<KeySet>) -> Self {
        let stage = Stage::JoinNodes { nodes: nodes.into(), next: 0 };
        Self {
            map: PlacementMap::new(strategy),
            keys: keys.clone(),
            assignments: Vec::new(),
            stage,
        }
    }

    /// Places keys again after a membership change, given their current owners.
    #[must_use]
    pub fn after_change(map: PlacementMap, keys: &Rc<KeySet>, assignments: &[NodeId]) -> Self {
        let (assignments, stage) = match &map {
            PlacementMap::Bounded(bounded) => {
                (assignments.to_vec(), Stage::Rebalance(bounded.begin_rebalance(assignments)))
            }
            _ => (Vec::new(), Stage::BuildTable { initial: false }),
        };
        Self { map, keys: keys.clone(), assignments, stage }
    }

    #[must_use]
    pub fn keys_placed(&self) -> usize {
        match &self.stage {
            Stage::JoinNodes { .. } | Stage::BuildTable { .. } => 0,
            Stage::Rebalance(progress) => progress.rows_visited(),
            Stage::LookUpKeys | Stage::AssignBounded(_) | Stage::Done => self.assignments.len(),
        }
    }

    /// Runs until `budget` is spent, possibly overshooting. Returns true when finished.
    pub fn step(&mut self, budget: &mut u64) -> bool {
        while *budget > 0 {
            match &mut self.stage {
                Stage::JoinNodes { nodes, next } => {
                    let cost = join_next(&mut self.map, nodes, next);
                    *budget = budget.saturating_sub(cost);
                    if *next == nodes.len() {
                        self.stage = Stage::BuildTable { initial: true };
                    }
                }
                Stage::BuildTable { initial } => {
                    if !self.map.advance_rebuild(budget) {
                        return false;
                    }
                    if *initial && self.map.needs_key_sample() {
                        self.map.fit_to_keys(self.keys.iter());
                        *budget = budget.saturating_sub(FIT_COST_PER_KEY * self.keys.len() as u64);
                    }
                    self.assignments.reserve_exact(self.keys.len());
                    self.stage = match self.map {
                        PlacementMap::Bounded(_) => Stage::AssignBounded(Vec::new()),
                        _ => Stage::LookUpKeys,
                    };
                }
                Stage::LookUpKeys => self.look_up(budget),
                Stage::AssignBounded(_) => self.assign_bounded(budget),
                Stage::Rebalance(progress) => {
                    let PlacementMap::Bounded(bounded) = &mut self.map else { return true };
                    if bounded.rebalance(progress, &self.keys, &mut self.assignments, budget) {
                        self.stage = Stage::Done;
                    }
                }
                Stage::Done => return true,
            }
        }
        matches!(self.stage, Stage::Done)
    }

    /// Does all the remaining work at once.
    #[must_use]
    pub fn finish(mut self) -> PlacedKeys {
        let mut budget = u64::MAX;
        while !self.step(&mut budget) {}
        PlacedKeys { map: self.map, assignments: self.assignments }
    }

    /// Places as many keys as the budget pays for, but at least a minimum batch.
    fn look_up(&mut self, budget: &mut u64) {
        let cost = self.map.lookup_cost();
        let min_batch = match self.map {
            PlacementMap::Directory(_) => MIN_DIRECTORY_BATCH,
            _ => MIN_BATCH,
        };
        let (from, total) = (self.assignments.len(), self.keys.len());
        let count = (*budget / cost).max(min_batch).min((total - from) as u64) as usize;
        self.map.place_keys(&self.keys, from..from + count, &mut self.assignments);
        *budget = budget.saturating_sub(count as u64 * cost);
        if self.assignments.len() == total {
            self.stage = Stage::Done;
        }
    }

    /// Places rows under bounded loads. Their cost depends on how many full nodes they pass, so it
    /// is charged after each batch.
    fn assign_bounded(&mut self, budget: &mut u64) {
        let (PlacementMap::Bounded(bounded), Stage::AssignBounded(group_owners)) =
            (&mut self.map, &mut self.stage)
        else {
            return;
        };
        let mut groups = KeyGroups::new(&self.keys, group_owners);
        let (positions, total) = (self.keys.positions(), self.keys.len());
        let bound = bounded.load_bound(total as u32);
        while self.assignments.len() < total && *budget > 0 {
            let (skipped_before, from) = (bounded.skipped_points(), self.assignments.len());
            let batch = &positions[from..total.min(from + MIN_BATCH as usize)];
            let place = |position: &u64| {
                bounded.assign_row(*position, bound, &mut groups).unwrap_or(NO_OWNER)
            };
            self.assignments.extend(batch.iter().map(place));
            *budget = budget.saturating_sub(
                ASSIGN_COST * batch.len() as u64 + bounded.skipped_points() - skipped_before,
            );
        }
        if self.assignments.len() == total {
            self.stage = Stage::Done;
        }
    }
}

/// The placement before any membership change. Runs of the same scenario share it.
#[derive(Clone, Debug)]
pub struct InitialPlacement {
    pub map: Rc<PlacementMap>,
    /// The node of each key.
    pub assignments: Rc<Vec<NodeId>>,
}

impl InitialPlacement {
    #[must_use]
    pub fn compute(strategy: &Strategy, nodes: &[InitialNode], keys: &Rc<KeySet>) -> Self {
        Self::from_job(PlacementJob::initial(strategy, nodes, keys))
    }

    #[must_use]
    pub fn from_job(job: PlacementJob) -> Self {
        let PlacedKeys { map, assignments } = job.finish();
        Self { map: Rc::new(map), assignments: Rc::new(assignments) }
    }
}

/// A cluster's initial nodes and keys, with their precomputed placement.
#[derive(Clone, Debug)]
pub struct PlacementInput {
    pub nodes: Vec<InitialNode>,
    pub keys: Rc<KeySet>,
    pub initial: Rc<InitialPlacement>,
}

/// Joins the next node, or all of them if the strategy prefers a batch. Returns the cost.
fn join_next(map: &mut PlacementMap, nodes: &[InitialNode], next: &mut usize) -> u64 {
    let spec = |index: usize| {
        let InitialNode { name, weight } = &nodes[index];
        NodeSpec { node: NodeId(index as u32), name, weight: *weight }
    };
    let joining = if map.prefers_batch_join(nodes.len()) {
        0..nodes.len()
    } else {
        *next..(*next + 1).min(nodes.len())
    };
    *next = joining.end;
    let specs: Vec<NodeSpec<'_>> = joining.map(spec).collect();
    // Any table rebuild is deferred to `Stage::BuildTable`.
    map.join_deferred(&specs);
    map.membership_change_cost()
}
