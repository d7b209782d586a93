//! Checks an unbounded history for linearizability in bounded memory.
//!
//! A history is linearizable if its operations can be put in one order, a *linearization*, that
//! explains every response and respects real time. Searching for that order needs all operations in
//! memory, which an endless run cannot afford. The recorder therefore hands them over in
//! *segments*, and this module forgets as many as it can after each.
//!
//! A *window* consists of the newest segment and of the older operations that its keys still
//! *retain*. After checking it, the checker *retires* the operations whose order no longer matters:
//! it drops them, and keeps only a summary for each key (see `retire`).
//!
//! An operation *pins* a key, and is called a *pin*, if it determines the key's value on its own. A
//! put or a get does so, but an append does not. The operations that returned before a pin was
//! called can be retired, so a busy key needs no moment of quiet. For example, if `put x 1` and
//! `put x 2` overlap, both are retained, because either value may be final. A later `get x = 1`
//! retires them.
//!
//! Retiring loses information, so the rest of the history is approximated from both sides:
//!
//! - The *strict* history commits to the order in which the retired operations were linearized, and
//!   starts from the values that this order leaves. If it is linearizable, so is the whole history.
//! - The *relaxed* history ignores every result that another order of the retired operations could
//!   explain (see `relax`). If it is not linearizable, neither is the whole history.
//!
//! Suppose that those two puts had to be retired before any read, in the order 1, 2. A later `get x
//! = 2` then passes in the strict history. `get x = 1` fails there, although the other order would
//! explain it, and so the relaxed history leaves that read out.
//!
//! Normally the strict history passes, and nothing else is searched. If neither history settles the
//! question, the window is *undecided*. The run can then no longer pass, and the later windows are
//! searched only for violations. The coverage counts the reads that those searches leave out.
//!
//! A write without a response is *indeterminate*: it may take effect at any later time, or never.
//! `expired` and `dormant` deal with such writes. All *sequence numbers* are those of trace events,
//! and serve as the times of calls and returns.
//!
//! Invariant: forgetting can make a verdict undecided, but never wrong.

mod dormant;
mod expired;
mod key_state;
mod relax;
mod retire;
#[cfg(test)]
mod tests;

use super::record::{Record, Tally};
use super::recorder::{Recorder, Segment};
use super::search::Search;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use dormant::DormantWrites;
use expired::ExpiredWrites;
use key_state::KeyState;
use retire::Retention;
use shardlab_base::Time;
use shardlab_check::{Budget, Verdict};
use shardlab_storage::{CowMap, Key};

/// The limit of one search, which is small because the search interrupts playback.
const BUDGET: Budget = Budget { work: 4_000_000, max_memory_words: 4 << 20 };
/// The limit on explaining a violation, which happens once.
const EXPLANATION_WORK: u64 = 10_000_000;
/// The most *recent* operations, which are not retired yet. They give a counterexample and the
/// history view their context.
pub(super) const OVERLAP: usize = 256;
/// The most keys among the recent operations. Every window searches these keys again, and
/// operations that are scattered over many keys give each other no context.
const MAX_RECENT_KEYS: usize = 24;
/// A window is *crowded* if it inherits more operations than this from earlier windows. It then
/// retires even those that might still matter, and risks an undecided verdict to save memory.
const CROWDED_LEN: usize = 8_192;
/// A window that inherits more operations than this gives up the strict history.
const MAX_INHERITED_LEN: usize = 2 * CROWDED_LEN;

/// The part of a run that has been checked.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Coverage {
    pub(super) windows: u64,
    /// The end of the last window.
    pub(super) until: Time,
    pub(super) undecided_windows: u64,
    /// The end of the first undecided window.
    pub(super) first_undecided: Option<Time>,
    /// The end of the last window up to which the history is known to be linearizable.
    pub(super) proven_until: Time,
    /// The answered reads after `proven_until` that were searched for violations.
    pub(super) searched_reads: u64,
    /// The answered reads after `proven_until` that the relaxed history left out, or whose search
    /// ran out of budget.
    pub(super) skipped_reads: u64,
    /// The end of the last window with one of the `skipped_reads`.
    pub(super) last_skipped: Option<Time>,
    /// The operations of all windows, including those still in flight.
    pub(super) tally: Tally,
    /// Whether some key was both written and read. Otherwise, a pass proves nothing.
    pub(super) has_read_of_written_key: bool,
}

impl Coverage {
    /// Counts the reads of `segment` by whether the `relaxed` search has examined them.
    fn count_reads(&mut self, segment: &Segment, relaxed: &Search) {
        let new_ids: BTreeSet<u64> = segment.finished.iter().map(|record| record.id).collect();
        let searched = if relaxed.checker.verdict() == Some(Verdict::Unknown) {
            0
        } else {
            answered_reads(relaxed.records.iter().filter(|record| new_ids.contains(&record.id)))
        };
        let skipped = answered_reads(segment.finished.iter()) - searched;
        self.searched_reads += searched;
        self.skipped_reads += skipped;
        if skipped > 0 {
            self.last_skipped = Some(segment.end);
        }
    }
}

fn answered_reads<'r>(records: impl Iterator<Item = &'r Rc<Record>>) -> u64 {
    let executed = records.filter(|record| record.was_executed());
    executed.flat_map(|record| &record.accesses).filter(|access| access.reads()).count() as u64
}

/// The state that one cluster's check carries from window to window.
#[derive(Clone, Debug)]
pub(super) struct WindowChecker {
    keys: CowMap<Rc<KeyState>>,
    /// The last operations to finish, within the limits of `overlap` and `MAX_RECENT_KEYS`.
    recent: VecDeque<Rc<Record>>,
    /// The greatest length of `recent` (see `OVERLAP`).
    overlap: usize,
    /// The operations that ended up to this sequence number are no longer recent.
    aged_seq: u32,
    expired: ExpiredWrites,
    dormant: DormantWrites,
    finished_tally: Tally,
    pub(super) coverage: Coverage,
    /// The search of the window with the violation, or else of the last window.
    pub(super) latest: Rc<Search>,
}

/// The operations that are checked together.
struct Window {
    /// By ID.
    records: BTreeMap<u64, Rc<Record>>,
    /// Every key of `records`.
    keys: BTreeMap<Key, KeyState>,
}

impl WindowChecker {
    pub(super) fn new(overlap: usize) -> Self {
        Self {
            keys: CowMap::default(),
            recent: VecDeque::new(),
            overlap,
            aged_seq: 0,
            expired: ExpiredWrites::default(),
            dormant: DormantWrites::default(),
            finished_tally: Tally::default(),
            coverage: Coverage::default(),
            latest: Rc::new(Search::new(Vec::new(), BUDGET)),
        }
    }

    /// Checks the window that ends with `segment`, and returns the work spent. `recorder` supplies
    /// the loaded values.
    pub(super) fn check(&mut self, segment: &Segment, recorder: &Recorder) -> u64 {
        // No later operation can repair a violation.
        if self.latest.violation.is_some() {
            return 0;
        }
        let mut window = self.inherit(segment, recorder);
        let inherited_len = window.records.len();
        let revived = self.dormant.revive(&segment.finished);
        for record in revived.iter().chain(&segment.finished).chain(&segment.in_flight) {
            window.insert(record);
        }
        self.count(segment);
        let mut work = 0;
        let mut search = self.search(&window, inherited_len, &mut work);
        if search.checker.verdict() == Some(Verdict::NotLinearizable) {
            window.explain(&mut search);
        } else {
            let is_strict = self.coverage.first_undecided.is_none();
            if is_strict {
                self.coverage.proven_until = segment.end;
            } else {
                self.coverage.count_reads(segment, &search);
            }
            let retention = Retention {
                aged_seq: self.aged_seq,
                oldest_scan: segment.oldest_scan,
                now: segment.end,
                is_crowded: inherited_len > CROWDED_LEN,
                is_strict,
            };
            work += window.retire(&search, retention, &mut self.expired, &mut self.dormant);
            self.store(window);
        }
        work += search.work();
        if search.checker.verdict() == Some(Verdict::Unknown) {
            // An abandoned search still holds its memory, which checkpoints must not retain.
            search = Search::new(search.records, BUDGET);
        }
        self.latest = Rc::new(search);
        work
    }

    /// Collects the operations that are retained by the keys of the new and the recent operations,
    /// and by the keys that retained batches connect to those.
    fn inherit(&self, segment: &Segment, recorder: &Recorder) -> Window {
        let mut window = Window { records: BTreeMap::new(), keys: BTreeMap::new() };
        let mut unvisited: Vec<Key> = Vec::new();
        for record in self.recent.iter().chain(&segment.finished).chain(&segment.in_flight) {
            unvisited.extend(record.keys().cloned());
        }
        while let Some(key) = unvisited.pop() {
            window.keys.entry(key).or_insert_with_key(|key| {
                let Some(state) = self.keys.get(key) else {
                    return KeyState::new(key, recorder.initial_write(key));
                };
                for record in &state.records {
                    let is_new = window.records.insert(record.id, record.clone()).is_none();
                    if is_new && record.is_batch {
                        unvisited.extend(record.keys().cloned());
                    }
                }
                KeyState::clone(state)
            });
        }
        window
    }

    /// Adds the segment to the coverage and to the recent operations.
    fn count(&mut self, segment: &Segment) {
        self.coverage.windows += 1;
        self.coverage.until = segment.end;
        for record in &segment.finished {
            self.finished_tally.add(record);
            self.recent.push_back(record.clone());
        }
        self.trim_recent();
        self.coverage.tally = self.finished_tally;
        for record in &segment.in_flight {
            self.coverage.tally.add(record);
        }
    }

    /// Drops the oldest of the recent operations until both limits hold, so that they can retire.
    fn trim_recent(&mut self) {
        let mut keys: BTreeSet<&Key> = BTreeSet::new();
        let mut aged_len = self.recent.len();
        for record in self.recent.iter().rev().take(self.overlap) {
            keys.extend(record.keys());
            if keys.len() > MAX_RECENT_KEYS {
                break;
            }
            aged_len -= 1;
        }
        for aged in self.recent.drain(..aged_len) {
            self.aged_seq = self.aged_seq.max(aged.end.seq);
        }
    }

    /// Returns the search of the strict history if it passes, and otherwise that of the relaxed
    /// one. The cost of a failed attempt is added to `work`.
    fn search(&mut self, window: &Window, inherited_len: usize, work: &mut u64) -> Search {
        let coverage = &mut self.coverage;
        let can_pass = coverage.first_undecided.is_none();
        if can_pass && inherited_len <= MAX_INHERITED_LEN {
            let mut strict = Search::new(window.strict_history(), BUDGET);
            if strict.checker.decide() == Verdict::Linearizable {
                coverage.has_read_of_written_key =
                    coverage.has_read_of_written_key || strict.history().has_read_of_written_key();
                return strict;
            }
            *work += strict.work();
        }
        let mut relaxed = Search::new(window.relaxed_history(&self.expired), BUDGET);
        let is_undecided = match relaxed.checker.decide() {
            Verdict::NotLinearizable => false,
            // A relaxed pass proves nothing. Only the window in which the strict history was lost
            // is counted for that, since the later ones do not attempt a proof.
            Verdict::Linearizable => can_pass,
            Verdict::Unknown => true,
        };
        if is_undecided {
            coverage.undecided_windows += 1;
            coverage.first_undecided.get_or_insert(coverage.until);
        }
        relaxed
    }

    /// Saves the state of the window's keys for later windows.
    fn store(&mut self, window: Window) {
        for (key, mut state) in window.keys {
            if state.is_initial() {
                self.keys.remove(&key);
            } else {
                // The next segment lists the operations in flight again.
                state.records.retain(|record| !record.is_in_flight);
                state.records.shrink_to_fit();
                self.keys.put(Rc::new(state));
            }
        }
    }
}

impl Window {
    fn insert(&mut self, record: &Rc<Record>) {
        self.records.insert(record.id, record.clone());
        self.update_keys(record, |state| state.records.push(record.clone()));
    }

    fn update_keys(&mut self, record: &Record, mut update: impl FnMut(&mut KeyState)) {
        for key in record.keys() {
            if let Some(state) = self.keys.get_mut(key) {
                update(state);
            }
        }
    }

    /// The operations, with their calls delayed until the retired operations on their keys have
    /// taken effect, and a write of each value that those have left.
    fn strict_history(&self) -> Vec<Rc<Record>> {
        let mut history: Vec<Rc<Record>> =
            self.keys.values().filter_map(KeyState::committed_write).map(Rc::new).collect();
        for record in self.records.values() {
            let call = self.earliest_effect(record);
            history.push(if call == record.call || record.is_inert() {
                record.clone()
            } else {
                Rc::new(Record { call, ..Record::clone(record) })
            });
        }
        history
    }

    /// Finds a counterexample. A read of a value whose write has been retired fails on its own, so
    /// the last operation that had shown another value is added, to make clear why.
    fn explain(&self, search: &mut Search) {
        search.checker.advance(EXPLANATION_WORK);
        let Some(mut violation) = search.checker.violation().cloned() else { return };
        let key = Key::new(search.history().symbols.text(violation.keys[0]));
        let has_retired_write = self.keys.get(&key).is_some_and(|state| state.is_modified);
        if violation.counterexample.len() == 1 && has_retired_write {
            let culprit = &search.records[violation.culprit as usize];
            let last_pin = search.records.iter().rposition(|record| {
                record.end < culprit.call && record.pinned_value(&key).is_some()
            });
            if let Some(index) = last_pin {
                violation.counterexample.insert(0, index as u32);
            }
        }
        search.violation = Some(violation);
    }
}
