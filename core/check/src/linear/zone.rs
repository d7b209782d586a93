//! Orders the values of a key by real time alone (Gibbons and Korach, *Testing Shared Memories*,
//! 1997).
//!
//! A value with only one producer is current for one contiguous interval, its *zone*. Each
//! operation that writes or reads the value takes effect within the zone. The zone thus starts no
//! later than their earliest return and ends no earlier than their latest call. Zones cannot
//! overlap, so zone A must precede zone B if A's earliest return is before B's latest call. If each
//! must precede the other, the history is not linearizable.
//!
//! For example, let `put 1`, `put 2`, `get = 2` and `get = 1` run one after another. The zone of 1
//! reaches from the first operation to the last, so the zone of 2 lies within it. This refutes the
//! history without any search.
//!
//! Zones also prune the search. A zone *begins* when its producer is linearized and is *pending*
//! until then. No zone may begin while a pending one must precede it. The parent module defines the
//! other terms.

use super::key_history::KeyHistory;
use super::space::StateId;
use crate::history::OPEN;
use alloc::vec::Vec;

/// The zones of one key, and which of them have begun in the search's current configuration.
#[derive(Clone, Debug, Default)]
pub(super) struct Zones {
    /// For each state, the index of its zone in `bounds`.
    zone_of: Vec<Option<u32>>,
    /// Sorted by earliest return.
    bounds: Vec<Bounds>,
    /// Bit set of the zones that have not begun.
    pending: Vec<u64>,
}

/// The extreme times among the operations that produce or consume a state.
#[derive(Clone, Copy, Debug)]
struct Bounds {
    earliest_return: u32,
    latest_call: u32,
}

/// The number of zones per element of `Zones::pending`.
const WORD_BITS: u32 = u64::BITS;

impl Zones {
    /// Creates a zone for each state with a consumer and exactly one producer. The initial state
    /// gets none, because it is also current before its producer runs. If the producer counts are
    /// incomplete, no zones are created.
    pub(super) fn new(key_history: &KeyHistory) -> Self {
        let state_bounds = bounds_by_state(key_history);
        let has_zone = |state: &usize| {
            let is_required =
                key_history.consumer_counts.get(*state).is_some_and(|consumers| *consumers > 0);
            key_history.producers_known
                && is_required
                && key_history.producer_counts[*state] == 1
                && *state != key_history.initial_state as usize
        };
        let mut states: Vec<usize> = (0..state_bounds.len()).filter(has_zone).collect();
        states.sort_by_key(|state| state_bounds[*state].earliest_return);

        let mut zone_of = alloc::vec![None; state_bounds.len()];
        let mut pending = alloc::vec![0_u64; states.len().div_ceil(WORD_BITS as usize)];
        for (zone, state) in (0_u32..).zip(&states) {
            zone_of[*state] = Some(zone);
            pending[(zone / WORD_BITS) as usize] |= 1 << (zone % WORD_BITS);
        }
        let bounds = states.iter().map(|state| state_bounds[*state]).collect();
        Self { zone_of, bounds, pending }
    }

    /// Whether two zones fit in neither order.
    pub(super) fn has_conflict(&self) -> bool {
        // The zones that must precede a given zone form a prefix of `bounds`. There is a conflict
        // if it must also precede the one of them with the latest call. The prefix may include the
        // zone itself, so record for each prefix the two zones with the latest calls.
        let latest_call = |zone: usize| self.bounds[zone].latest_call;
        let (mut latest, mut second_latest) = (None, None);
        let mut latest_in_prefix: Vec<[Option<usize>; 2]> = Vec::with_capacity(self.bounds.len());
        for zone in 0..self.bounds.len() {
            let is_later_than = |other: Option<usize>| {
                other.is_none_or(|other| latest_call(zone) >= latest_call(other))
            };
            if is_later_than(latest) {
                (latest, second_latest) = (Some(zone), latest);
            } else if is_later_than(second_latest) {
                second_latest = Some(zone);
            }
            latest_in_prefix.push([latest, second_latest]);
        }
        self.bounds.iter().enumerate().any(|(zone, bounds)| {
            // Of the other zones that must precede this one, take the one with the latest call.
            let preceding_count =
                self.bounds.partition_point(|other| other.earliest_return < bounds.latest_call);
            let Some(last) = preceding_count.checked_sub(1) else { return false };
            let other = latest_in_prefix[last].into_iter().flatten().find(|other| *other != zone);
            other.is_some_and(|other| bounds.earliest_return < latest_call(other))
        })
    }

    /// Records that the state's producer was linearized or, on backtracking, undone.
    pub(super) fn set_begun(&mut self, state: StateId, is_linearized: bool) {
        let Some(zone) = self.zone(state) else { return };
        let bit = 1 << (zone % WORD_BITS);
        let word = &mut self.pending[(zone / WORD_BITS) as usize];
        *word = if is_linearized { *word & !bit } else { *word | bit };
    }

    /// Whether no other pending zone must start before this state's zone ends.
    pub(super) fn may_begin(&self, state: StateId) -> bool {
        let Some(zone) = self.zone(state) else { return true };
        let latest_call = self.bounds[zone as usize].latest_call;
        // Zones are sorted by earliest return, so checking the first other pending one suffices.
        let other = self.pending().find(|other| *other != zone);
        other.is_none_or(|other| self.bounds[other as usize].earliest_return > latest_call)
    }

    /// The state's zone. States that the search interned later have none.
    fn zone(&self, state: StateId) -> Option<u32> {
        self.zone_of.get(state as usize).copied().flatten()
    }

    /// Pending zones, by earliest return.
    fn pending(&self) -> impl Iterator<Item = u32> {
        (0_u32..).zip(&self.pending).flat_map(|(word_index, word)| {
            let mut rest = *word;
            core::iter::from_fn(move || {
                let bit = (rest != 0).then(|| rest.trailing_zeros())?;
                // Clear the lowest set bit.
                rest &= rest - 1;
                Some(WORD_BITS * word_index + bit)
            })
        })
    }
}

/// The bounds of every state, whether or not it has a zone.
fn bounds_by_state(key_history: &KeyHistory) -> Vec<Bounds> {
    let no_operations = Bounds { earliest_return: OPEN, latest_call: 0 };
    let mut state_bounds = alloc::vec![no_operations; key_history.producer_counts.len()];
    let mut include = |state: StateId, call_time: u32, return_time: u32| {
        let bounds = &mut state_bounds[state as usize];
        bounds.earliest_return = bounds.earliest_return.min(return_time);
        bounds.latest_call = bounds.latest_call.max(call_time);
    };
    let rows = &key_history.rows;
    for (row, effect) in key_history.effects.iter().enumerate() {
        let produced = key_history.producible_states(rows.classes[row]);
        for state in produced.iter().copied().chain(effect.required_state()) {
            include(state, rows.call_times[row], rows.return_times[row]);
        }
    }
    for group in &rows.open_groups {
        for state in key_history.producible_states(group.class) {
            for call_time in &group.call_times {
                include(*state, *call_time, OPEN);
            }
        }
    }
    state_bounds
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{HistoryRecorder, Input, OPEN, Output};

    const SEQUENTIAL: bool = false;
    const CONCURRENT: bool = true;

    /// Builds zones from `(verb, value)` puts (`p`) and gets (`g`).
    fn zones(ops: &[(char, &str)], concurrent: bool) -> Zones {
        let mut recorder = HistoryRecorder::new(/* initial_value */ None);
        let client_names = ["c0", "c1", "c2", "c3", "c4"];
        let key = recorder.intern("x");
        let source_line = 0;
        let complete = |recorder: &mut HistoryRecorder, name: &str, (verb, text): (char, &str)| {
            let found = Output::Found(recorder.intern(text));
            let output = if verb == 'g' { found } else { Output::Done };
            recorder.complete(name, output, source_line).expect("call should be pending");
        };
        for (name, (verb, text)) in client_names.iter().zip(ops) {
            let value = recorder.intern(text);
            let input = if *verb == 'g' { Input::Get } else { Input::Put(value) };
            recorder.call(name, key, input, source_line).expect("client should be idle");
            if !concurrent {
                complete(&mut recorder, name, (*verb, text));
            }
        }
        if concurrent {
            client_names.iter().zip(ops).for_each(|(name, op)| complete(&mut recorder, name, *op));
        }
        let operations: Vec<u32> = (0..ops.len() as u32).collect();
        let cutoff_time = OPEN;
        Zones::new(&KeyHistory::new(&recorder.into_history(), key, &operations, cutoff_time))
    }

    #[test]
    fn stale_read_is_a_zone_conflict() {
        let ops = [('p', "1"), ('p', "2"), ('g', "2"), ('g', "1")];
        assert!(zones(&ops, SEQUENTIAL).has_conflict());
        assert!(!zones(&ops, CONCURRENT).has_conflict());
        assert!(!zones(&ops[..3], SEQUENTIAL).has_conflict());
        let rewritten = [('p', "1"), ('p', "2"), ('g', "2"), ('p', "1"), ('g', "1")];
        assert!(
            !zones(&rewritten, SEQUENTIAL).has_conflict(),
            "a value with two producers may recur"
        );
    }

    #[test]
    fn zone_waits_for_earlier_zones() {
        let mut zones = zones(&[('p', "1"), ('g', "1"), ('p', "2"), ('g', "2")], SEQUENTIAL);
        let state = |index: u32| zones.zone_of.iter().position(|zone| *zone == Some(index));
        let [first_state, second_state] =
            [0, 1].map(|index| state(index).expect("zone should have a state") as StateId);
        assert!(zones.may_begin(first_state) && !zones.may_begin(second_state));
        zones.set_begun(first_state, true);
        assert!(zones.may_begin(second_state));
        zones.set_begun(first_state, false);
        assert!(!zones.may_begin(second_state));
    }
}
