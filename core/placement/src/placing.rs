//! Incremental key placement, so that long computations can report progress and be cancelled.
//!
//! Work is counted in deterministic units of a few nanoseconds: one visit to a slot, point or node.

use super::bounded::{Rows, Settling};
use super::keys::KeySet;
use super::{Place, Placed, Placement, Strategy};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

const KEYS_AT_ONCE: u64 = 256;
/// Larger, because a directory builds an index per batch.
const ENTRIES_AT_ONCE: u64 = 65_536;
const LEARN: u64 = 16;

#[derive(Clone, Debug)]
pub struct Placing {
    placed: Placed,
    keys: Rc<KeySet>,
    held: Vec<NodeId>,
    stage: Stage,
}

#[derive(Clone, Debug)]
enum Stage {
    /// The nodes and the index of the next to join.
    Nodes(Rc<[(Rc<str>, u32)]>, usize),
    /// True for the initial placement, which then fits the strategy to the keys.
    Table(bool),
    Keys,
    /// Owners of duplicated keys assigned so far.
    Deal(Vec<Option<NodeId>>),
    Settle(Settling),
    Done,
}

impl Placing {
    /// `nodes` holds names and weights in hundredths.
    #[must_use]
    pub fn first(strategy: &Strategy, nodes: &[(Rc<str>, u32)], keys: &Rc<KeySet>) -> Self {
        let stage = Stage::Nodes(nodes.into(), 0);
        Self { placed: Placed::new(strategy), keys: keys.clone(), held: Vec::new(), stage }
    }

    /// Places keys again after a membership change, given their current owners.
    #[must_use]
    pub fn again(placed: Placed, keys: &Rc<KeySet>, held: &[NodeId]) -> Self {
        let (held, stage) = match &placed {
            Placed::Bounded(bounded) => (held.to_vec(), Stage::Settle(bounded.settling(held))),
            _ => (Vec::new(), Stage::Table(false)),
        };
        Self { placed, keys: keys.clone(), held, stage }
    }

    /// Keys placed and total keys.
    #[must_use]
    pub fn progress(&self) -> (usize, usize) {
        let done = match &self.stage {
            Stage::Nodes(..) | Stage::Table(_) => 0,
            Stage::Settle(settling) => settling.done(),
            Stage::Keys | Stage::Deal(_) | Stage::Done => self.held.len(),
        };
        (done, self.keys.len())
    }

    /// Runs until `budget` is spent, possibly overshooting. Returns true when finished.
    pub fn step(&mut self, work: &mut u64) -> bool {
        while *work > 0 {
            match &mut self.stage {
                Stage::Nodes(nodes, next) => {
                    let cost = enter(&mut self.placed, nodes, next);
                    *work = work.saturating_sub(cost);
                    if *next == nodes.len() {
                        self.stage = Stage::Table(true);
                    }
                }
                Stage::Table(first) => {
                    if !self.placed.advance(work) {
                        return false;
                    }
                    if *first && self.placed.learns() {
                        self.placed.learn(self.keys.iter());
                        *work = work.saturating_sub(LEARN * self.keys.len() as u64);
                    }
                    self.held.reserve_exact(self.keys.len());
                    self.stage = match self.placed {
                        Placed::Bounded(_) => Stage::Deal(Vec::new()),
                        _ => Stage::Keys,
                    };
                }
                Stage::Keys => self.look_up(work),
                Stage::Deal(_) => self.deal(work),
                Stage::Settle(settling) => {
                    let Placed::Bounded(bounded) = &mut self.placed else { return true };
                    if bounded.settle(settling, &self.keys, &mut self.held, work) {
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
    pub fn finish(mut self) -> (Placed, Vec<NodeId>) {
        let mut work = u64::MAX;
        while !self.step(&mut work) {}
        (self.placed, self.held)
    }

    fn look_up(&mut self, work: &mut u64) {
        let cost = self.placed.lookup_cost();
        let least = match self.placed {
            Placed::Directory(_) => ENTRIES_AT_ONCE,
            _ => KEYS_AT_ONCE,
        };
        let (from, all) = (self.held.len(), self.keys.len());
        let count = (*work / cost).max(least).min((all - from) as u64) as usize;
        self.placed.place(&self.keys, from..from + count, &mut self.held);
        *work = work.saturating_sub(count as u64 * cost);
        if self.held.len() == all {
            self.stage = Stage::Done;
        }
    }

    fn deal(&mut self, work: &mut u64) {
        let (Placed::Bounded(bounded), Stage::Deal(homes)) = (&mut self.placed, &mut self.stage)
        else {
            return;
        };
        let mut rows = Rows::new(&self.keys, homes);
        let (positions, all) = (self.keys.positions(), self.keys.len());
        let bound = bounded.bound(all as u32);
        while self.held.len() < all && *work > 0 {
            let (before, from) = (bounded.steps(), self.held.len());
            let next = &positions[from..all.min(from + KEYS_AT_ONCE as usize)];
            let place = |at: &u64| bounded.deal(*at, bound, &mut rows).unwrap_or(NodeId::WORLD);
            self.held.extend(next.iter().map(place));
            *work = work.saturating_sub(16 * next.len() as u64 + bounded.steps() - before);
        }
        if self.held.len() == all {
            self.stage = Stage::Done;
        }
    }
}

#[derive(Clone, Debug)]
pub struct Start {
    pub placed: Rc<Placed>,
    /// The node of each key.
    pub held: Rc<Vec<NodeId>>,
}

impl Start {
    #[must_use]
    pub fn of(strategy: &Strategy, nodes: &[(Rc<str>, u32)], keys: &Rc<KeySet>) -> Self {
        Self::placed(Placing::first(strategy, nodes, keys))
    }

    #[must_use]
    pub fn placed(placing: Placing) -> Self {
        let (placed, held) = placing.finish();
        Self { placed: Rc::new(placed), held: Rc::new(held) }
    }
}

#[derive(Clone, Debug)]
pub struct Given {
    /// Names and weights in hundredths.
    pub nodes: Vec<(Rc<str>, u32)>,
    pub keys: Rc<KeySet>,
    pub start: Rc<Start>,
}

/// Joins the next node, or all of them if the strategy prefers a batch. Returns the cost.
fn enter(placed: &mut Placed, nodes: &[(Rc<str>, u32)], next: &mut usize) -> u64 {
    let place = |number: usize| {
        let (name, weight) = &nodes[number];
        Place { node: NodeId(number as u32), name, weight: *weight }
    };
    let (from, to) = match placed.joins_together(nodes.len()) {
        true => (0, nodes.len()),
        false => (*next, (*next + 1).min(nodes.len())),
    };
    let places: Vec<Place<'_>> = (from..to).map(place).collect();
    placed.join_later(&places);
    *next = to;
    placed.change_cost()
}
