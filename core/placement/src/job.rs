//! Incremental key placement, so that long computations can report progress and be cancelled.
//!
//! Work is counted in deterministic units of a few nanoseconds: one visit to a hash slot, ring
//! point or node. A `budget` is the work that remains for the current step.
//!
//! `Bounded` is consistent hashing with bounded loads: a key skips the ring points of full nodes. A
//! `KeySet` may repeat a key. Each occurrence is a *row*, and a key's rows form a *group* that must
//! stay on one node.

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

#[derive(Clone, Debug)]
pub struct PlacementJob {
    map: PlacementMap,
    keys: Rc<KeySet>,
    assignments: Vec<NodeId>,
    stage: Stage,
}

#[derive(Clone, Debug)]
enum Stage {
    /// `nodes` holds (name, weight) pairs; `next` is the index of the next node to join.
    JoinNodes {
        nodes: Rc<[(Rc<str>, u32)]>,
        next: usize,
    },
    /// Fills Maglev's lookup table; other strategies are ready once their nodes have joined. After
    /// an `initial` build, a strategy that depends on the key distribution is fitted to the keys.
    BuildTable {
        initial: bool,
    },
    LookUpKeys,
    /// Assigns keys under bounded loads. Holds the owners of the duplicated keys assigned so far.
    AssignBounded(Vec<Option<NodeId>>),
    /// Under bounded loads, moves already assigned keys after a membership change.
    Rebalance(RebalanceProgress),
    Done,
}

impl PlacementJob {
    /// `nodes` holds names and weights in hundredths.
    #[must_use]
    pub fn initial(strategy: &Strategy, nodes: &[(Rc<str>, u32)], keys: &Rc<KeySet>) -> Self {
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

    /// Keys placed and total keys.
    #[must_use]
    pub fn progress(&self) -> (usize, usize) {
        let done = match &self.stage {
            Stage::JoinNodes { .. } | Stage::BuildTable { .. } => 0,
            Stage::Rebalance(progress) => progress.rows_visited(),
            Stage::LookUpKeys | Stage::AssignBounded(_) | Stage::Done => self.assignments.len(),
        };
        (done, self.keys.len())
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

    /// Runs to completion and returns the map and each key's owner.
    #[must_use]
    pub fn finish(mut self) -> (PlacementMap, Vec<NodeId>) {
        let mut budget = u64::MAX;
        while !self.step(&mut budget) {}
        (self.map, self.assignments)
    }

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

    fn assign_bounded(&mut self, budget: &mut u64) {
        let (PlacementMap::Bounded(bounded), Stage::AssignBounded(group_owners)) =
            (&mut self.map, &mut self.stage)
        else {
            return;
        };
        let mut groups = KeyGroups::new(&self.keys, group_owners);
        // A position is a key's hash on the ring.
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

#[derive(Clone, Debug)]
pub struct InitialPlacement {
    pub map: Rc<PlacementMap>,
    /// The node of each key.
    pub assignments: Rc<Vec<NodeId>>,
}

impl InitialPlacement {
    #[must_use]
    pub fn compute(strategy: &Strategy, nodes: &[(Rc<str>, u32)], keys: &Rc<KeySet>) -> Self {
        Self::from_job(PlacementJob::initial(strategy, nodes, keys))
    }

    #[must_use]
    pub fn from_job(job: PlacementJob) -> Self {
        let (map, assignments) = job.finish();
        Self { map: Rc::new(map), assignments: Rc::new(assignments) }
    }
}

/// A cluster's initial nodes and keys, with their precomputed placement.
#[derive(Clone, Debug)]
pub struct PlacementInput {
    /// Names and weights in hundredths.
    pub nodes: Vec<(Rc<str>, u32)>,
    pub keys: Rc<KeySet>,
    pub initial: Rc<InitialPlacement>,
}

/// Joins the next node, or all of them if the strategy prefers a batch. Returns the cost.
fn join_next(map: &mut PlacementMap, nodes: &[(Rc<str>, u32)], next: &mut usize) -> u64 {
    let spec = |index: usize| {
        let (name, weight) = &nodes[index];
        NodeSpec { node: NodeId(index as u32), name, weight: *weight }
    };
    let (from, to) = match map.prefers_batch_join(nodes.len()) {
        true => (0, nodes.len()),
        false => (*next, (*next + 1).min(nodes.len())),
    };
    let specs: Vec<NodeSpec<'_>> = (from..to).map(spec).collect();
    // Any table rebuild is deferred to `Stage::BuildTable`.
    map.join_deferred(&specs);
    *next = to;
    map.membership_change_cost()
}
