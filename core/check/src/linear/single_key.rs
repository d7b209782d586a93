//! The search model for one key, with the counters used for pruning.
//!
//! A *class* is a set of operations with the same effect. A state's *consumers* are legal only in
//! that state; its *producers* may result in it.

use super::key_history::{Effect, KeyHistory};
use super::rows::OperationTable;
use super::search::{DeadWrite, Lookahead, SearchModel};
use super::space::{StateId, UNOBSERVED};
use super::zone::Zones;
use crate::history::History;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct SingleKeyModel {
    pub(super) key_history: KeyHistory,
    /// Per state, the consumers and producers that are not yet linearized.
    consumers: Vec<u32>,
    producers: Vec<u32>,
    total_consumers: u32,
    /// Remaining operations that may move the key out of the `UNOBSERVED` state.
    resets: u32,
    /// Number of states that have consumers but no producer left.
    unproducible: u32,
    zones: Zones,
    /// The state required by the next operation to return.
    target: Option<StateId>,
    reachable: bool,
}

impl SingleKeyModel {
    pub(super) fn new(key_history: KeyHistory) -> Self {
        let mut model = Self {
            consumers: key_history.consumers.clone(),
            producers: key_history.producers.clone(),
            total_consumers: key_history.consumers.iter().sum(),
            resets: key_history.resets,
            unproducible: 0,
            zones: Zones::new(&key_history),
            target: None,
            reachable: true,
            key_history,
        };
        let states = 0..model.consumers.len() as StateId;
        model.unproducible = states.filter(|state| model.is_unproducible(*state)).count() as u32;
        model
    }

    pub(super) fn effect(&self, class: u32) -> Effect {
        self.key_history.class_effects[class as usize]
    }

    /// See `Zones::may_begin`.
    pub(super) fn may_begin(&self, state: StateId) -> bool {
        self.zones.may_begin(state)
    }

    /// Whether no remaining operation observes the value that the class writes.
    pub(super) fn is_dead_write(&self, class: u32) -> bool {
        self.key_history.may_be_dead[class as usize]
            && matches!(self.effect(class), Effect::Set(to) if self.consumers[to as usize] == 0)
    }

    fn is_unproducible(&self, state: StateId) -> bool {
        let at = state as usize;
        self.consumers.get(at).is_some_and(|consumers| *consumers > 0) && self.producers[at] == 0
    }

    fn update_unproducible(&mut self, state: StateId, before: bool) {
        match (before, self.is_unproducible(state)) {
            (false, true) => self.unproducible += 1,
            (true, false) => self.unproducible -= 1,
            _ => {}
        }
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
        self.key_history.start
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
        let ahead = Lookahead { changes: next != state, reaches_target: self.target == Some(next) };
        self.zones.may_begin(next).then_some(ahead)
    }

    fn set_target(&mut self, row: u32, state: StateId) {
        self.target =
            self.key_history.effects.get(row as usize).and_then(|effect| effect.required_state());
        self.reachable =
            !self.key_history.producers_known || self.target.is_none_or(|it| it == state);
    }

    fn add_candidate(&mut self, class: u32) {
        self.reachable |=
            self.target.is_some_and(|it| self.key_history.produces(class).contains(&it));
    }

    fn is_target_reachable(&self) -> bool {
        self.reachable
    }

    fn dead_write(&self, class: u32) -> DeadWrite {
        if self.is_dead_write(class) { DeadWrite::SingleKey(0) } else { DeadWrite::No }
    }

    fn overwrites(&self, class: u32) -> bool {
        matches!(self.effect(class), Effect::Set(_))
    }

    fn is_masked_by(&self, class: u32, _: u32) -> bool {
        self.is_dead_write(class)
    }

    fn update_counts(&mut self, class: u32, returned: bool, placed: bool) {
        let effect = self.effect(class);
        if let Some(state) = effect.required_state().filter(|_| returned) {
            let before = self.is_unproducible(state);
            adjust_count(&mut self.consumers[state as usize], placed);
            adjust_count(&mut self.total_consumers, placed);
            self.update_unproducible(state, before);
        }
        if effect.is_read_only() {
            return;
        }
        if effect.may_reset() {
            adjust_count(&mut self.resets, placed);
        }
        for at in 0..self.key_history.produces(class).len() {
            let state = self.key_history.produces(class)[at];
            let before = self.is_unproducible(state);
            adjust_count(&mut self.producers[state as usize], placed);
            self.zones.begin(state, placed);
            self.update_unproducible(state, before);
        }
    }

    fn is_dead_end(&self, state: StateId) -> bool {
        // The current state needs no producer.
        let here = u32::from(self.key_history.producers_known && self.is_unproducible(state));
        self.key_history.producers_known && self.unproducible > here
            || state == UNOBSERVED && self.total_consumers > 0 && self.resets == 0
    }

    fn memory_words(&self) -> usize {
        0
    }
}

fn adjust_count(number: &mut u32, placed: bool) {
    if placed {
        *number -= 1;
    } else {
        *number += 1;
    }
}
