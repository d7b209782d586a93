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
//!
//! The parent module defines choices, states and groups, and `cost` defines the objective.

use super::choices::Choice;
use super::cost::{CostModel, State};
use crate::model::Placement;
use alloc::collections::BTreeSet;
use alloc::vec::Vec;

/// Only this many of the most important groups are forced.
const MAX_FORCED_GROUPS: usize = 24;
/// The most times that each of those groups is forced.
const MAX_ROUNDS: usize = 2;
/// A descent stops after this many passes over the affected tables, even if it could still improve.
const MAX_SWEEPS: usize = 8;
const MAX_FINALISTS: usize = 3;
/// Finalists differ in tables with at least this share of the calls and data.
const MIN_DISTANCE: f64 = 0.15;
/// Smaller relative gains are rounding errors.
const TOLERANCE: f64 = 1e-12;

/// The result of a descent.
struct PricedState {
    state: State,
    cost: f64,
}

impl CostModel<'_> {
    /// Shards each table by the first column of its primary key, or not at all if it has none.
    pub(super) fn baseline(&self) -> State {
        let tables = self.space.profile.tables.iter().zip(&self.choices);
        let positions = tables.map(|(table, choices)| {
            // `candidate_keys` lists that column first, so it is the key at position 0.
            let key = if table.primary_key().is_empty() { None } else { Some(0) };
            // `choices` lists each key first without global indexes, and the unsharded placement
            // before all others. The first match is thus the plainest, as is the fallback.
            let fits =
                |choice: &Choice| choice.key == key && choice.placement != Placement::Backfill;
            choices.iter().position(fits).unwrap_or(0)
        });
        positions.collect()
    }

    /// The best designs that obey the pins and differ materially, best first.
    pub(super) fn finalists(&self) -> Vec<State> {
        let mut results = self.explore();
        results.sort_by(|left, right| left.cost.total_cmp(&right.cost));
        let baseline = self.baseline();
        let mut finalists: Vec<State> = Vec::new();
        for PricedState { state, .. } in results {
            // The baseline is listed anyway, so only the winner may resemble it.
            let differs_from = |other: &State| self.distance(other, &state) >= MIN_DISTANCE;
            if finalists.is_empty()
                || (differs_from(&baseline) && finalists.iter().all(differs_from))
            {
                finalists.push(state);
            }
            if finalists.len() == MAX_FINALISTS {
                break;
            }
        }
        finalists
    }

    /// Returns the result of every descent.
    fn explore(&self) -> Vec<PricedState> {
        let mut results: Vec<PricedState> = Vec::new();
        for mut state in self.starting_states() {
            let all_tables = (0..state.len()).collect();
            self.descend(&mut state, all_tables, /* held_group */ None);
            results.push(PricedState { cost: self.total(&state), state });
        }
        // The position of the cheapest result so far.
        let mut best: usize = if results[1].cost < results[0].cost { 1 } else { 0 };

        // Each group is forced on the best design so far, until a whole round brings no gain.
        let groups = self.groups_to_force();
        for _ in 0..MAX_ROUNDS {
            let best_before = best;
            for &group in &groups {
                for state in self.force_group(results[best].state.clone(), group) {
                    let cost = self.total(&state);
                    if cost < results[best].cost {
                        best = results.len();
                    }
                    results.push(PricedState { state, cost });
                }
            }
            if best == best_before {
                break;
            }
        }
        results
    }

    /// Two designs to descend from: each table's cheapest choice in isolation, and the baseline as
    /// far as the pins allow.
    fn starting_states(&self) -> [State; 2] {
        let tables = 0..self.choices.len();
        // Every table has a choice that obeys the pins, or else `CostModel::new` would have failed.
        let greedy: State =
            tables.map(|table| self.cheapest(table, |_| true).unwrap_or(0)).collect();
        let mut baseline = self.baseline();
        for (table, choice) in baseline.iter_mut().enumerate() {
            if !self.choices[table][*choice].is_allowed() {
                *choice = greedy[table];
            }
        }
        [greedy, baseline]
    }

    /// The position of the eligible choice that obeys the pins and has the lowest cost of its own,
    /// regardless of other tables.
    fn cheapest(&self, table: usize, is_eligible: impl Fn(&Choice) -> bool) -> Option<usize> {
        let choices = &self.choices[table];
        let own_cost = |position: usize| choices[position].cost.total();
        (0..choices.len())
            .filter(|&position| choices[position].is_allowed() && is_eligible(&choices[position]))
            .min_by(|&left, &right| own_cost(left).total_cmp(&own_cost(right)))
    }

    /// The group of a choice's key; `None` if the choice does not shard the table.
    fn group_of(&self, table: usize, choice: &Choice) -> Option<usize> {
        choice.key.map(|key| self.space.keys[table][key].group)
    }

    /// The sum of a table's shares of the calls and of the data.
    pub(super) fn importance(&self, table: usize) -> f64 {
        self.space.profile.weight(table) + self.space.data_shares[table]
    }

    /// The groups whose tables are most important, in that order. Lookups are not worth forcing.
    fn groups_to_force(&self) -> Vec<usize> {
        let groups = &self.space.groups;
        let importances: Vec<f64> = groups
            .iter()
            .map(|group| group.tables.iter().map(|&table| self.importance(table)).sum::<f64>())
            .collect();
        let mut positions: Vec<usize> =
            (0..groups.len()).filter(|&group| !groups[group].is_lookup).collect();
        positions.sort_by(|&left, &right| importances[right].total_cmp(&importances[left]));
        positions.truncate(MAX_FORCED_GROUPS);
        positions
    }

    /// Moves every possible table into a group. Returns the best design that keeps them there,
    /// and the one that results when they may leave again.
    pub(super) fn force_group(&self, mut state: State, group: usize) -> [State; 2] {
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
        self.descend(&mut state, pending, /* held_group */ None);
        [held, state]
    }

    /// Improves the `pending` tables one at a time, and then the neighbors of those that changed.
    /// The tables in `held_group` stay in it.
    fn descend(&self, state: &mut State, mut pending: BTreeSet<usize>, held_group: Option<usize>) {
        self.drop_broken_backfills(state, &mut pending);
        for _ in 0..MAX_SWEEPS {
            for table in core::mem::take(&mut pending) {
                let has_changed = self.improve(state, table, held_group);
                if has_changed {
                    pending.extend(self.neighbors(table).filter(|&neighbor| neighbor != table));
                }
            }
        }
    }

    /// Gives up the backfills whose parents no longer have the copied key, and adds the affected
    /// tables to `pending`. This may break further backfills, which are given up in turn. A pinned
    /// backfill never breaks, because its parents are pinned too.
    fn drop_broken_backfills(&self, state: &mut State, pending: &mut BTreeSet<usize>) {
        let needs_no_backfill = |choice: &Choice| choice.placement != Placement::Backfill;
        let mut suspects = pending.clone();
        while let Some(table) = suspects.pop_first() {
            if self.broken_link(state, table).is_some()
                && let Some(choice) = self.cheapest(table, needs_no_backfill)
            {
                state[table] = choice;
                suspects.extend(self.neighbors(table));
                pending.extend(self.neighbors(table));
            }
        }
    }

    /// Gives one table its cheapest allowed choice, given the others. Returns whether it changed.
    fn improve(&self, state: &mut State, table: usize, held_group: Option<usize>) -> bool {
        let current = state[table];
        let current_group = self.group_of(table, self.choice(state, table));
        let is_held = held_group.is_some_and(|group| current_group == Some(group));
        let mut best = current;
        let mut lowest_cost = self.local_cost(state, table, f64::INFINITY);
        for (position, choice) in self.choices[table].iter().enumerate() {
            let leaves_held_group = is_held && self.group_of(table, choice) != held_group;
            if position == current || !choice.is_allowed() || leaves_held_group {
                continue;
            }
            // The choice is tried in place, which avoids copying the state.
            state[table] = position;
            if self.broken_link(state, table).is_some() {
                continue;
            }
            let cost = self.local_cost(state, table, lowest_cost);
            if cost < lowest_cost * (1.0 - TOLERANCE) {
                best = position;
                lowest_cost = cost;
            }
        }
        state[table] = best;
        best != current
    }

    /// The share of the total importance that lies in tables whose keys differ between two designs.
    fn distance(&self, left: &[usize], right: &[usize]) -> f64 {
        let (mut different, mut total) = (0.0_f64, 0.0_f64);
        for table in 0..left.len() {
            let importance = self.importance(table);
            total += importance;
            if self.choice(left, table).key != self.choice(right, table).key {
                different += importance;
            }
        }
        different / total
    }
}
