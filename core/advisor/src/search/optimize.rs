//! Local search that moves single tables and whole groups.
//!
//! The basic step, a *descent*, gives one table its cheapest choice while the others stay fixed,
//! and then revisits the tables that share a cost term with it. Descent alone gets stuck. If
//! `orders` and `order_items` are both sharded by order, moving either one to the customer's key
//! breaks their join, even though moving both might be best.
//!
//! The search therefore also forces each large co-location group on all tables that can join it,
//! and descends from there. It remembers every result. The finalists are the cheapest results that
//! differ enough from each other to be real alternatives.

use super::choices::Choice;
use super::cost::{CostModel, State};
use crate::model::Placement;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

const MAX_SEED_GROUPS: usize = 24;
const MAX_ROUNDS: usize = 2;
const MAX_SWEEPS: usize = 8;
const MAX_FINALISTS: usize = 3;
/// Finalists differ in tables with at least this share of the calls and data.
const MIN_DISTANCE: f64 = 0.15;
/// Smaller relative gains are rounding errors.
const TOLERANCE: f64 = 1e-12;

impl CostModel<'_> {
    /// Shards each table by the first column of its primary key, or not at all if it has none.
    pub(super) fn baseline(&self) -> State {
        let tables = self.space.profile.tables.iter().zip(&self.choices);
        let choices = tables.map(|(table, choices)| {
            let key = (!table.primary_key().is_empty()).then_some(0);
            choices.iter().position(|it| it.key == key && it.placement != Placement::Backfill)
        });
        choices.map(Option::unwrap_or_default).collect()
    }

    /// The best designs that obey the pins and differ materially, best first.
    pub(super) fn finalists(&self) -> Vec<State> {
        let mut visited = self.explore();
        visited.sort_by(|a, b| a.0.total_cmp(&b.0));
        let mut finalists: Vec<State> = Vec::new();
        let baseline = self.baseline();
        for (_, state) in visited {
            // The baseline is listed anyway.
            let is_new = finalists.is_empty() || self.distance(&baseline, &state) >= MIN_DISTANCE;
            if is_new
                && finalists.len() < MAX_FINALISTS
                && finalists.iter().all(|it| self.distance(it, &state) >= MIN_DISTANCE)
            {
                finalists.push(state);
            }
        }
        finalists
    }

    /// Returns the result of every descent, with its cost.
    fn explore(&self) -> Vec<(f64, State)> {
        let mut visited = Vec::from(self.starts().map(|mut state| {
            self.descend(&mut state, (0..self.choices.len()).collect(), None);
            (self.total(&state), state)
        }));
        let mut best = usize::from(visited[1].0 < visited[0].0);
        let groups = self.seed_groups();
        for _ in 0..MAX_ROUNDS {
            let before = best;
            for &group in &groups {
                for state in self.move_group(visited[best].1.clone(), group) {
                    let cost = self.total(&state);
                    if cost < visited[best].0 {
                        best = visited.len();
                    }
                    visited.push((cost, state));
                }
            }
            if best == before {
                break;
            }
        }
        visited
    }

    /// Each table's cheapest choice in isolation, and the baseline as far as the pins allow.
    fn starts(&self) -> [State; 2] {
        let tables = 0..self.choices.len();
        let greedy: State =
            tables.clone().map(|it| self.cheapest(it, |_| true).unwrap_or(0)).collect();
        let baseline = self.baseline();
        let pinned = tables.map(|it| {
            if self.choice(&baseline, it).obeys_pins { baseline[it] } else { greedy[it] }
        });
        let pinned = pinned.collect();
        [greedy, pinned]
    }

    fn cheapest(&self, table: usize, filter: impl Fn(&Choice) -> bool) -> Option<usize> {
        let allowed =
            self.choices[table].iter().enumerate().filter(|it| it.1.obeys_pins && filter(it.1));
        allowed.min_by(|a, b| a.1.cost.total().total_cmp(&b.1.cost.total())).map(|it| it.0)
    }

    fn group_of(&self, table: usize, choice: &Choice) -> Option<usize> {
        choice.key.map(|it| self.space.keys[table][it].group)
    }

    /// The sum of a table's shares of the calls and of the data.
    pub(super) fn importance(&self, table: usize) -> f64 {
        self.space.profile.weight(table) + self.space.data_shares[table]
    }

    /// The groups that are worth forcing, most important first.
    fn seed_groups(&self) -> Vec<usize> {
        let groups = self.space.groups.iter().enumerate().filter(|it| !it.1.is_lookup);
        let importance =
            |tables: &[usize]| tables.iter().map(|&it| self.importance(it)).sum::<f64>();
        let mut groups: Vec<_> = groups.map(|(at, it)| (at, importance(&it.tables))).collect();
        groups.sort_by(|a, b| b.1.total_cmp(&a.1));
        groups.into_iter().map(|it| it.0).take(MAX_SEED_GROUPS).collect()
    }

    /// Moves every possible table into a group. Returns the best design that keeps them there,
    /// and the one that results when they may leave again.
    fn move_group(&self, mut state: State, group: usize) -> [State; 2] {
        let mut pending = BTreeSet::new();
        for &table in &self.space.groups[group].tables {
            let is_member = |choice: &Choice| self.group_of(table, choice) == Some(group);
            if !is_member(self.choice(&state, table))
                && let Some(choice) = self.cheapest(table, is_member)
            {
                state[table] = choice;
                pending.extend(self.neighbors(table).chain([table]));
            }
        }
        self.descend(&mut state, pending.clone(), Some(group));
        let held = state.clone();
        self.descend(&mut state, pending, None);
        [held, state]
    }

    /// Gives up backfills whose parents have moved. Pinned backfills have pinned parents.
    fn drop_broken_backfills(&self, state: &mut State, pending: &mut BTreeSet<usize>) {
        let mut suspects = pending.clone();
        while let Some(table) = suspects.pop_first() {
            if self.broken_link(state, table).is_some()
                && let Some(choice) = self.cheapest(table, |it| it.placement != Placement::Backfill)
            {
                state[table] = choice;
                suspects.extend(self.neighbors(table));
                pending.extend(self.neighbors(table));
            }
        }
    }

    /// Improves one table at a time. The tables in the `held` group stay in it.
    fn descend(&self, state: &mut State, mut pending: BTreeSet<usize>, held: Option<usize>) {
        self.drop_broken_backfills(state, &mut pending);
        for _ in 0..MAX_SWEEPS {
            for table in core::mem::take(&mut pending) {
                if self.improve(state, table, held) {
                    pending.extend(self.neighbors(table).filter(|&it| it != table));
                }
            }
        }
    }

    /// Gives one table its cheapest allowed choice, given the others. Returns whether it changed.
    fn improve(&self, state: &mut State, table: usize, held: Option<usize>) -> bool {
        let current = state[table];
        let is_held = held.is_some() && held == self.group_of(table, self.choice(state, table));
        let (mut best, mut lowest) = (current, self.local_cost(state, table, f64::INFINITY));
        for (at, choice) in self.choices[table].iter().enumerate() {
            if at == current
                || !choice.obeys_pins
                || (is_held && self.group_of(table, choice) != held)
            {
                continue;
            }
            state[table] = at;
            if self.broken_link(state, table).is_none() {
                let cost = self.local_cost(state, table, lowest);
                if cost < lowest * (1.0 - TOLERANCE) {
                    (best, lowest) = (at, cost);
                }
            }
        }
        state[table] = best;
        best != current
    }

    /// The share of the total importance that lies in tables whose keys differ between two designs.
    fn distance(&self, left: &[usize], right: &[usize]) -> f64 {
        let differs =
            |&table: &usize| self.choice(left, table).key != self.choice(right, table).key;
        let different: f64 = (0..left.len()).filter(differs).map(|it| self.importance(it)).sum();
        different / (0..left.len()).map(|it| self.importance(it)).sum::<f64>()
    }
}
