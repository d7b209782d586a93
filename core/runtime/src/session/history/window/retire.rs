//! Removes from a checked window the operations that later windows are unlikely to need.
//!
//! Retiring too little lets windows grow, and retiring too much leaves them undecided. The aim is
//! to retire exactly the operations that can no longer affect a response.
//!
//! Each key has a *horizon*, the point before which its history is complete: the recent operations
//! ended after it, and those in flight were called after it. The key's *pivot* is its last pin that
//! returned by the horizon, and the writes that overlap the pivot are its *rivals*. An operation
//! that returned before the pivot and its rivals were called is *superseded*: the later operations
//! alone decide which values a future response can show.
//!
//! For example, `put x 1` returns, and then `put x 2` and `put x 3` overlap. The last is the pivot
//! and `put x 2` is its rival. Both stay, since x may be 2 or 3, but `put x 1` is superseded.
//! Without the rival, x would have one possible value, and the pivot would be retired as well.
//!
//! An indeterminate write has no return. If the linearization uses it, the return of the next pin
//! takes that place. For example, if `put x 4` times out and `get x = 4` follows, the put had taken
//! effect when the get returned. Another write of 4 might also explain that read, so a further
//! search *confirms* that the history fails without the put. Any other indeterminate write
//! eventually expires (see `expired`).
//!
//! The choice of operations affects only how often a window is undecided. The parent module defines
//! the other terms.

use super::dormant::DormantWrites;
use super::expired::ExpiredWrites;
use super::key_state::KeyState;
use super::{BUDGET, Window, relax};
use crate::session::history::record::{Moment, Record};
use crate::session::history::search::Search;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_check::{Budget, Verdict};
use shardlab_storage::Key;

/// How long an indeterminate write is retained after its client gave up.
const INDETERMINATE_RETENTION: Duration = Duration::millis(30_000);
/// Until a key is pinned again, this many of its first and of its last indeterminate writes outlive
/// their retention. The writes at the edges of an outage are the likeliest to have taken effect.
const OUTAGE_EDGE_LEN: usize = 8;
/// The limit on confirming the indeterminate writes of one window.
const CONFIRMATION_WORK: u64 = 1_000_000;

/// The circumstances that decide which operations a window retains.
#[derive(Clone, Copy)]
pub(super) struct Retention {
    /// The operations that ended after this sequence number are recent.
    pub(super) aged_seq: u32,
    /// The sequence number of the call of the oldest scan in flight, which may read any key.
    pub(super) oldest_scan: Option<u32>,
    pub(super) now: Time,
    /// Whether the window is so large that memory comes before precision (see `CROWDED_LEN`).
    pub(super) is_crowded: bool,
    /// Whether the linearization is one of the strict history.
    pub(super) is_strict: bool,
}

/// The return of the first pin that follows an indeterminate write in the linearization.
struct NextPin {
    key: Key,
    seq: u32,
}

/// By the ID of the indeterminate write.
type NextPins = BTreeMap<u64, NextPin>;

impl Window {
    /// Retires operations according to the linearization that `search` found, if any. Returns the
    /// work spent.
    pub(super) fn retire(
        &mut self,
        search: &Search,
        retention: Retention,
        expired: &mut ExpiredWrites,
        dormant: &mut DormantWrites,
    ) -> u64 {
        let order: Vec<Rc<Record>> =
            search.linearization().filter_map(|id| self.records.get(&id).cloned()).collect();
        let mut next_pins = find_next_pins(&order);
        let mut retained = BTreeSet::new();
        for state in self.keys.values() {
            retained.extend(retention.needed_by(state, &next_pins));
        }
        if retention.is_strict {
            self.commit_prefix(&order, &mut retained);
        }
        next_pins.retain(|id, _| !retained.contains(id));
        let work = self.keep_confirmed(&mut next_pins, expired);
        let linearized_open_writes: BTreeSet<u64> =
            order.iter().filter(|record| record.is_open()).map(|record| record.id).collect();
        // Each retired operation leaves a trace: in its keys' summaries if it is known to have
        // taken effect, and otherwise among the expired writes.
        for record in core::mem::take(&mut self.records).into_values() {
            if retained.contains(&record.id) || record.is_inert() {
                continue;
            }
            if !record.is_open() {
                dormant.drop_superseded(&record);
            } else if retention.is_strict && !linearized_open_writes.contains(&record.id) {
                dormant.insert(&record);
            }
            self.update_keys(&record, |state| match effect_seq(&record, &next_pins) {
                Some(seq) => state.summarize(&record, seq),
                None => {
                    state.is_modified = true;
                    for access in record.accesses_to(&state.key) {
                        expired.insert(access, &mut state.expired_lengths);
                    }
                }
            });
        }
        for state in self.keys.values_mut() {
            state.records.retain(|record| retained.contains(&record.id));
        }
        work
    }

    /// The first moment at which `record` can take effect in the strict history.
    pub(super) fn earliest_effect(&self, record: &Record) -> Moment {
        record.keys().map(|key| self.keys[key].committed_at).fold(record.call, Ord::max)
    }

    /// Makes each key's part of `order` final, up to its first retained operation. All that follow
    /// are retained too, because a single starting value can stand only for a prefix of the order.
    fn commit_prefix(&mut self, order: &[Rc<Record>], retained: &mut BTreeSet<u64>) {
        let mut blocked: BTreeSet<&Key> = BTreeSet::new();
        for record in order {
            if retained.contains(&record.id) || record.keys().any(|key| blocked.contains(key)) {
                retained.insert(record.id);
                blocked.extend(record.keys());
            } else {
                let moment = self.earliest_effect(record);
                self.update_keys(record, |state| state.commit(record, moment));
            }
        }
    }

    /// Keeps the writes without which the responses up to their next pin have no explanation.
    /// Returns the work spent.
    fn keep_confirmed(&self, next_pins: &mut NextPins, expired: &ExpiredWrites) -> u64 {
        if next_pins.is_empty() {
            return 0;
        }
        let relaxed = self.relaxed_history(expired);
        let mut work = 0;
        next_pins.retain(|id, pin| {
            if work >= CONFIRMATION_WORK {
                return false;
            }
            let mut others = relax::project(&relaxed, &pin.key, pin.seq);
            others.retain(|record| record.id != *id);
            let mut probe =
                Search::new(others, Budget { work: CONFIRMATION_WORK - work, ..BUDGET });
            let verdict = probe.checker.decide();
            work += probe.work() + relaxed.len() as u64;
            verdict == Verdict::NotLinearizable
        });
        work
    }
}

impl Retention {
    /// The last sequence number at which a pivot or a retired operation of this key may return.
    fn horizon(self, state: &KeyState) -> u32 {
        if self.is_crowded {
            return self.aged_seq;
        }
        let in_flight = state.records.iter().filter(|record| record.is_in_flight);
        in_flight
            .map(|record| record.call.seq)
            .chain(self.oldest_scan)
            .fold(self.aged_seq, u32::min)
    }

    /// The IDs of the operations that one key wants to retain.
    fn needed_by(self, state: &KeyState, next_pins: &NextPins) -> Vec<u64> {
        let (key, horizon) = (&state.key, self.horizon(state));
        let is_pin = |record: &Record| record.pinned_value(key).is_some();
        let pins =
            state.records.iter().filter(|record| record.end.seq <= horizon && is_pin(record));
        let pivot = pins.max_by_key(|record| record.call);
        let rival_call = pivot.and_then(|pivot| first_rival_call(pivot, state, next_pins));
        let has_one_value = rival_call.is_none();
        let first_call = pivot.map(|pivot| pivot.call.seq).into_iter().chain(rival_call).min();
        let is_superseded = |seq: u32| first_call.is_some_and(|call| seq < call);

        let mut needed = Vec::new();
        let mut outage_writes = Vec::new();
        for record in &state.records {
            let is_needed = if record.is_in_flight || record.end.seq > self.aged_seq {
                true
            } else if record.is_inert() {
                false
            } else if let Some(seq) = effect_seq(record, next_pins) {
                let is_pivot = pivot.is_some_and(|pivot| pivot.id == record.id);
                let is_settled = has_one_value && (is_pivot || !record.may_write(key));
                // Two overlapping puts are cheap to retain. However, unread appends pile up, and a
                // batch holds back the operations on its other keys.
                let is_evicted = self.is_crowded && (record.is_batch || !is_pin(record));
                seq > horizon || !(is_superseded(seq) || is_settled || is_evicted)
            } else {
                // This write is indeterminate. If no pin has followed it, the key may still be
                // unavailable (see `OUTAGE_EDGE_LEN`).
                if !is_superseded(record.end.seq) {
                    outage_writes.push(record.id);
                }
                !self.is_crowded && self.now < record.end.at + INDETERMINATE_RETENTION
            };
            if is_needed {
                needed.push(record.id);
            }
        }
        let edge_len = if self.is_crowded { 1 } else { OUTAGE_EDGE_LEN };
        needed.extend(outage_writes.iter().take(edge_len));
        needed.extend(outage_writes.iter().rev().take(edge_len));
        needed
    }
}

/// The earliest call of a write that may take effect either before or after `pivot`.
fn first_rival_call(pivot: &Record, state: &KeyState, next_pins: &NextPins) -> Option<u32> {
    let rivals = state.records.iter().filter(|other| {
        other.id != pivot.id
            && other.may_write(&state.key)
            && other.call < pivot.end
            && effect_seq(other, next_pins).is_some_and(|seq| seq > pivot.call.seq)
    });
    rivals.map(|rival| rival.call.seq).min()
}

/// The sequence number by which an operation has taken effect, if it has.
fn effect_seq(record: &Record, next_pins: &NextPins) -> Option<u32> {
    if record.was_executed() {
        Some(record.end.seq)
    } else {
        next_pins.get(&record.id).map(|pin| pin.seq)
    }
}

/// Finds the next pin of each indeterminate write, by walking the linearization backward.
fn find_next_pins(order: &[Rc<Record>]) -> NextPins {
    let mut next_pins = NextPins::new();
    let mut pin_returns: BTreeMap<&Key, u32> = BTreeMap::new();
    for record in order.iter().rev() {
        if record.is_open() {
            let written = record.keys().filter(|key| record.may_write(key));
            let pins = written
                .filter_map(|key| Some(NextPin { key: key.clone(), seq: *pin_returns.get(key)? }));
            next_pins.extend(pins.min_by_key(|pin| pin.seq).map(|pin| (record.id, pin)));
        }
        for key in record.keys().filter(|key| record.pinned_value(key).is_some()) {
            pin_returns.insert(key, record.end.seq);
        }
    }
    next_pins
}
