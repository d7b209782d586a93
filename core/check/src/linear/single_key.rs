//! The search's model of one key, which detects dead ends early.
//!
//! A wrong move often shows only much later, when some read cannot be linearized. To notice it at
//! once, the model counts each state's remaining consumers and producers. If a state other than the
//! current one has a consumer but no producer left, the search cannot succeed from here. For
//! example, once the only `put 1` is linearized and then overwritten, a remaining `get = 1` can
//! never become legal.
//!
//! The model also rejects a write that comes too early for its zone (see `zone`), and tells the
//! search if no candidate can produce the target. The parent module defines the terms.

use super::key_history::{Effect, KeyHistory};
use super::rows::OperationTable;
use super::search::{DeadWrite, Lookahead, SearchModel};
use super::space::{StateId, UNOBSERVED};
use super::zone::Zones;
use crate::history::History;
use alloc::vec::Vec;

/// A key's compiled operations, with the counters that follow the search's current configuration.
#[derive(Clone, Debug)]
pub(super) struct SingleKeyModel {
    pub(super) key_history: KeyHistory,
    /// Per state, the number of consumers and producers that are not yet linearized.
    remaining_consumers: Vec<u32>,
    remaining_producers: Vec<u32>,
    /// The sum of `remaining_consumers`.
    total_consumers: u32,
    /// Remaining operations that may move the key out of the `UNOBSERVED` state.
    remaining_unobserved_exits: u32,
    /// Number of states that have consumers but no producer left.
    unproducible_count: u32,
    zones: Zones,
    /// `None` if the blocking row requires no particular state.
    target: Option<StateId>,
    /// False if `target` is known to be neither the current state nor produced by any candidate.
    target_reachable: bool,
}

impl SingleKeyModel {
    pub(super) fn new(key_history: KeyHistory) -> Self {
        let mut model = Self {
            remaining_consumers: key_history.consumer_counts.clone(),
            remaining_producers: key_history.producer_counts.clone(),
            total_consumers: key_history.consumer_counts.iter().sum(),
            remaining_unobserved_exits: key_history.unobserved_exit_count,
            unproducible_count: 0,
            zones: Zones::new(&key_history),
            target: None,
            target_reachable: true,
            key_history,
        };
        let states = 0..model.remaining_consumers.len() as StateId;
        model.unproducible_count =
            states.filter(|state| model.is_unproducible(*state)).count() as u32;
        model
    }

    pub(super) fn effect(&self, class: u32) -> Effect {
        self.key_history.class_effects[class as usize]
    }

    /// Whether the key may enter `state` now, because no other zone has to come first.
    pub(super) fn may_enter_state(&self, state: StateId) -> bool {
        self.zones.may_begin(state)
    }

    /// Whether no remaining operation observes the value that the class writes.
    pub(super) fn is_dead_write(&self, class: u32) -> bool {
        let Effect::Set(written) = self.effect(class) else { return false };
        self.key_history.may_be_dead[class as usize]
            && self.remaining_consumers[written as usize] == 0
    }

    /// Whether the state has a remaining consumer but no remaining producer.
    fn is_unproducible(&self, state: StateId) -> bool {
        let index = state as usize;
        self.remaining_consumers.get(index).is_some_and(|consumers| *consumers > 0)
            && self.remaining_producers[index] == 0
    }

    /// Brings `unproducible_count` up to date after a count of `state` has changed.
    fn update_unproducible(&mut self, state: StateId, was_unproducible: bool) {
        self.unproducible_count += u32::from(self.is_unproducible(state));
        self.unproducible_count -= u32::from(was_unproducible);
    }
}

impl SearchModel for SingleKeyModel {
    fn rows(&self) -> &OperationTable {
        &self.key_history.rows
    }

    fn key_count(&self) -> usize {
        1
    }

    fn initial_state(&self) -> StateId {
        self.key_history.initial_state
    }

    fn has_contradiction(&self) -> bool {
        self.key_history.effects.contains(&Effect::Impossible) || self.zones.has_conflict()
    }

    fn is_read_only(&self, class: u32) -> bool {
        self.effect(class).is_read_only()
    }

    fn read_matches(&self, row: u32, state: StateId) -> bool {
        self.key_history.read_matches(self.key_history.effects[row as usize], state)
    }

    fn step(&mut self, state: StateId, class: u32, history: &History) -> Option<StateId> {
        self.key_history.step(state, self.effect(class), history)
    }

    fn lookahead(&mut self, state: StateId, class: u32, history: &History) -> Option<Lookahead> {
        let next = self.step(state, class, history)?;
        let lookahead =
            Lookahead { changes_state: next != state, reaches_target: self.target == Some(next) };
        self.zones.may_begin(next).then_some(lookahead)
    }

    fn set_target(&mut self, blocking_row: Option<u32>, state: StateId) {
        let effects = &self.key_history.effects;
        self.target = blocking_row.and_then(|row| effects[row as usize].required_state());
        self.target_reachable =
            !self.key_history.producers_known || self.target.is_none_or(|target| target == state);
    }

    fn add_candidate(&mut self, class: u32) {
        self.target_reachable |= self
            .target
            .is_some_and(|target| self.key_history.producible_states(class).contains(&target));
    }

    fn is_target_reachable(&self) -> bool {
        self.target_reachable
    }

    fn dead_write(&self, class: u32) -> DeadWrite {
        let key_index = 0;
        if self.is_dead_write(class) { DeadWrite::SingleKey(key_index) } else { DeadWrite::No }
    }

    fn overwrites(&self, class: u32) -> bool {
        matches!(self.effect(class), Effect::Set(_))
    }

    /// With a single key, any overwrite completely hides a dead write.
    fn is_masked_by(&self, class: u32, _overwriter: u32) -> bool {
        self.is_dead_write(class)
    }

    /// `is_linearized` is false when backtracking undoes the operation. An operation that never
    /// completed need not be linearized at all, so it is not a consumer.
    fn update_counts(&mut self, class: u32, is_completed: bool, is_linearized: bool) {
        let effect = self.effect(class);
        if is_completed && let Some(state) = effect.required_state() {
            let was_unproducible = self.is_unproducible(state);
            adjust_count(&mut self.remaining_consumers[state as usize], is_linearized);
            adjust_count(&mut self.total_consumers, is_linearized);
            self.update_unproducible(state, was_unproducible);
        }
        if effect.is_read_only() {
            return;
        }
        if effect.may_exit_unobserved_state() {
            adjust_count(&mut self.remaining_unobserved_exits, is_linearized);
        }
        for index in 0..self.key_history.producible_states(class).len() {
            let state = self.key_history.producible_states(class)[index];
            let was_unproducible = self.is_unproducible(state);
            adjust_count(&mut self.remaining_producers[state as usize], is_linearized);
            self.zones.set_begun(state, is_linearized);
            self.update_unproducible(state, was_unproducible);
        }
    }

    fn is_dead_end(&self, state: StateId) -> bool {
        // The current state needs no producer, so it does not count.
        let lacks_producer = self.key_history.producers_known
            && self.unproducible_count > u32::from(self.is_unproducible(state));
        // No consumer accepts `UNOBSERVED`, and appends alone never lead out of it.
        let is_stuck_unobserved =
            state == UNOBSERVED && self.total_consumers > 0 && self.remaining_unobserved_exits == 0;
        lacks_producer || is_stuck_unobserved
    }

    /// Only the multi-key model allocates states that count against the search's memory limit.
    fn memory_words(&self) -> usize {
        0
    }
}

/// Takes an operation off a count of remaining operations, or puts it back when it is undone.
fn adjust_count(remaining: &mut u32, is_linearized: bool) {
    if is_linearized {
        *remaining -= 1;
    } else {
        *remaining += 1;
    }
}
