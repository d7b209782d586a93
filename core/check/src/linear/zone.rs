//! Zone constraints (Gibbons and Korach, *Testing Shared Memories*, 1997).
//!
//! A value that only one operation (its *producer*) can write is current for one contiguous
//! interval, its *zone*. Each operation that writes or reads the value takes effect within the
//! zone. The zone thus starts no later than their earliest return and ends no earlier than their
//! latest call. Zones cannot overlap, so zone A must precede zone B if A's earliest return is
//! before B's latest call. If each must precede the other, the history is not linearizable.
//!
//! During the search, a zone *begins* when its producer is linearized and is *pending* until then.
//! No zone may begin while a pending one must precede it.
//!
//! A *state* is an interned value of the key, and its *consumers* are the operations that require
//! it. `KeyHistory` has a *row* per completed operation; those with equal effects share a *class*.

use super::key_history::KeyHistory;
use super::space::StateId;
use crate::history::OPEN;
use alloc::vec::Vec;

#[derive(Clone, Debug, Default)]
pub(super) struct Zones {
    /// Zone index by state, or `NONE`.
    zone_of: Vec<u32>,
    /// (earliest return, latest call) per zone, sorted by the former.
    intervals: Vec<(u32, u32)>,
    /// Bit set of the zones that have not begun.
    pending: Vec<u64>,
}

const NONE: u32 = u32::MAX;

impl Zones {
    /// Creates a zone for each state with a consumer and exactly one producer. The initial state
    /// gets none, because it is also current before its producer runs. In `key_history`,
    /// `producer_counts` and `consumer_counts` count operations by state. If the producer counts are
    /// incomplete (`producers_known` is false), no zones are created.
    pub(super) fn new(key_history: &KeyHistory) -> Self {
        let state_count = key_history.producer_counts.len();
        // (earliest return, latest call) by state. `OPEN` is later than any real time.
        let mut bounds = alloc::vec![(OPEN, 0); state_count];
        let mut include = |state: StateId, call_time: u32, return_time: u32| {
            let (min_return, max_call) = &mut bounds[state as usize];
            (*min_return, *max_call) = ((*min_return).min(return_time), (*max_call).max(call_time));
        };
        for (row, effect) in key_history.effects.iter().enumerate() {
            let (call_time, return_time) =
                (key_history.rows.call_times[row], key_history.rows.return_times[row]);
            for state in key_history
                .producible_states(key_history.rows.classes[row])
                .iter()
                .copied()
                .chain(effect.required_state())
            {
                include(state, call_time, return_time);
            }
        }
        // Operations that never returned have no row and are kept in `open_groups`, by class. `OPEN` is
        // their infinite return time.
        for group in &key_history.rows.open_groups {
            for state in key_history.producible_states(group.class) {
                group.call_times.iter().for_each(|call_time| include(*state, *call_time, OPEN));
            }
        }
        let has_zone = |state: &usize| {
            let required =
                key_history.consumer_counts.get(*state).is_some_and(|consumers| *consumers > 0);
            key_history.producers_known
                && required
                && key_history.producer_counts[*state] == 1
                && *state != key_history.initial_state as usize
        };
        let mut sorted: Vec<(u32, u32)> = (0..state_count)
            .filter(has_zone)
            .map(|state| (bounds[state].0, state as u32))
            .collect();
        sorted.sort();
        let mut zone_of = alloc::vec![NONE; state_count];
        for (index, (_, state)) in (0..).zip(&sorted) {
            zone_of[*state as usize] = index;
        }
        let intervals: Vec<_> = sorted.iter().map(|(_, state)| bounds[*state as usize]).collect();
        let mut pending = alloc::vec![u64::MAX; intervals.len().div_ceil(64)];
        if let Some(last) = pending.last_mut() {
            // Clear the bits beyond the last zone.
            *last >>= (64 - intervals.len() % 64) % 64;
        }
        Self { zone_of, intervals, pending }
    }

    /// Whether two zones fit in neither order.
    pub(super) fn has_conflict(&self) -> bool {
        // The zones that must precede a given zone form a prefix of `intervals`. There is a
        // conflict if it must also precede the one with the latest call. The prefix may include the
        // zone itself, so record each prefix's two latest calls, as (call time, zone index).
        let (mut latest, mut second_latest) = ((0, NONE), (0, NONE));
        let mut latest_calls = Vec::with_capacity(self.intervals.len());
        for (index, (_, max_call)) in (0..).zip(&self.intervals) {
            if *max_call >= latest.0 {
                (latest, second_latest) = ((*max_call, index), latest);
            } else if *max_call >= second_latest.0 {
                second_latest = (*max_call, index);
            }
            latest_calls.push((latest, second_latest));
        }
        (0..).zip(&self.intervals).any(|(index, (min_return, max_call))| {
            let preceding_count = self.intervals.partition_point(|(other, _)| other < max_call);
            preceding_count.checked_sub(1).is_some_and(|last| {
                let (latest, second_latest) = latest_calls[last];
                let (_, latest_zone) = latest;
                let (other_call, other_zone) =
                    if latest_zone == index { second_latest } else { latest };
                other_zone != NONE && other_call > *min_return
            })
        })
    }

    /// Records that the state's producer was linearized or, on backtracking, undone.
    pub(super) fn set_begun(&mut self, state: StateId, is_linearized: bool) {
        if let Some(index) = self.zone_of.get(state as usize).filter(|index| **index != NONE) {
            let bit = 1 << (index % 64);
            let word = &mut self.pending[*index as usize / 64];
            *word = if is_linearized { *word & !bit } else { *word | bit };
        }
    }

    /// Whether no other pending zone must start before this state's zone ends.
    pub(super) fn may_begin(&self, state: StateId) -> bool {
        let Some(index) = self.zone_of.get(state as usize).filter(|index| **index != NONE) else {
            return true;
        };
        let (_, max_call) = self.intervals[*index as usize];
        // Zones are sorted by earliest return, so checking the first other pending one suffices.
        let other = self.pending().find(|other| other != index);
        other.is_none_or(|other| {
            let (other_min_return, _) = self.intervals[other as usize];
            other_min_return > max_call
        })
    }

    /// Pending zones, by earliest return.
    fn pending(&self) -> impl Iterator<Item = u32> {
        (0..).zip(&self.pending).flat_map(|(word_index, word)| {
            let mut rest = *word;
            core::iter::from_fn(move || {
                let bit = (rest != 0).then(|| rest.trailing_zeros())?;
                rest &= rest - 1;
                Some(64 * word_index + bit)
            })
        })
    }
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
            client_names.iter().zip(ops).for_each(|(name, it)| complete(&mut recorder, name, *it));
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
        let state = |index: u32| zones.zone_of.iter().position(|zone| *zone == index);
        let [first_state, second_state] =
            [0, 1].map(|index| state(index).expect("zone should have a state") as StateId);
        assert!(zones.may_begin(first_state) && !zones.may_begin(second_state));
        zones.set_begun(first_state, true);
        assert!(zones.may_begin(second_state));
        zones.set_begun(first_state, false);
        assert!(!zones.may_begin(second_state));
    }
}
