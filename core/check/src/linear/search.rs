//! Resumable backtracking search for a linearization (Wing and Gong, 1993), generic over a
//! `SearchModel`.
//!
//! - A *row* is a completed operation, numbered in call order. *Open* operations never returned;
//!   those with the same effect form a *group*.
//! - A *move* linearizes one row, or the next operation of one group.
//! - A *configuration* is a state and the set of linearized operations (see `memo`).
//! - The *target* is the state required by the unlinearized row that returns first.
//! - *Work* is counted in operation visits.

use super::memo::{ConfigId, Memo, MemoInsert, hole_hash};
use super::rows::{OpenGroup, OperationTable};
use super::space::StateId;
use crate::history::{History, OPEN};
use alloc::vec::Vec;

// Moves are tried in ascending order of rank, then of return time.
const RANK_REACHES_TARGET: u64 = 0;
/// The row that returns first, or an open operation that reaches the target.
const RANK_UNBLOCKS: u64 = 1;
const RANK_OTHER_ROW: u64 = 2;
const RANK_OTHER_OPEN: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SearchOutcome {
    Linearizable,
    NotLinearizable,
    OutOfMemory,
}

/// Whether a class writes only values that no remaining operation observes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DeadWrite {
    No,
    /// Holds the key index.
    SingleKey(usize),
    MultiKey,
}

/// The result of a move, used for ranking.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Lookahead {
    pub(super) changes: bool,
    pub(super) reaches_target: bool,
}

/// State transitions and pruning rules. A class is a set of operations with the same effect.
pub(super) trait SearchModel {
    fn rows(&self) -> &OperationTable;
    fn key_count(&self) -> usize;
    fn initial_state(&self) -> StateId;
    /// Whether preprocessing already proves the history non-linearizable.
    fn has_contradiction(&self) -> bool;
    fn is_read_only(&self, class: u32) -> bool;
    /// Whether the row is read-only and legal in `state`.
    fn read_matches(&self, row: u32, state: StateId) -> bool;
    /// The successor state, or `None` if the class is illegal.
    fn step(&mut self, state: StateId, class: u32, history: &History) -> Option<StateId>;
    /// Returns `None` if the move is illegal or violates a zone constraint (see `zone`).
    fn lookahead(&mut self, state: StateId, class: u32, history: &History) -> Option<Lookahead>;
    /// Targets the state that `row` requires.
    fn set_target(&mut self, row: u32, state: StateId);
    /// Records that the class may precede the target row.
    fn add_candidate(&mut self, class: u32);
    fn is_target_reachable(&self) -> bool;
    fn dead_write(&self, class: u32) -> DeadWrite;
    /// Whether the class includes a blind write.
    fn overwrites(&self, class: u32) -> bool;
    /// Whether `class` is a dead write that `by` overwrites completely.
    fn is_masked_by(&self, class: u32, by: u32) -> bool;
    /// Updates the pruning counters when an operation is linearized or, on backtracking, undone.
    fn update_counts(&mut self, class: u32, returned: bool, placed: bool);
    /// Whether some required state can no longer be reached.
    fn is_dead_end(&self, state: StateId) -> bool;
    /// Memory used by states, in 32-bit words.
    fn memory_words(&self) -> usize;
}

/// A configuration on the search stack; `moves_start..moves_end` indexes its moves.
#[derive(Clone, Copy, Debug)]
struct Frame {
    config: ConfigId,
    holes_hash: u64,
    trail: u32,
    first: u32,
    next: u32,
    last: u32,
}

#[derive(Clone, Debug)]
pub(super) struct Search<S> {
    model: S,
    /// All rows before the frontier are linearized, except `holes`.
    frontier: u32,
    state: StateId,
    holes: Vec<u32>,
    /// XOR of `hole_hash` over `holes`.
    holes_hash: u64,
    /// Number of linearized operations per open group.
    used: Vec<u32>,
    /// Moves so far. A move is a row index, or the row count plus a group index.
    trail: Vec<u32>,
    frames: Vec<Frame>,
    moves: Vec<u32>,
    /// Per class: the last round of move generation that saw it, and its earliest return then.
    class_seen: Vec<(u32, u32)>,
    /// Per key: the last round that saw a dead write.
    dead_write_round: Vec<u32>,
    round: u32,
    /// Scratch list of (sort key, move).
    candidates: Vec<(u64, u32)>,
    memo: Memo,
    work: u64,
    configurations: u64,
    outcome: Option<SearchOutcome>,
}

impl<S: SearchModel> Search<S> {
    /// `memory` is in 32-bit words.
    pub(super) fn new(model: S, history: &History, memory: usize) -> Self {
        let rows = model.rows();
        let groups = rows.groups.iter().map(|group| &group.class);
        let classes = rows.classes.iter().chain(groups).max().map_or(0, |last| *last as usize + 1);
        let mut search = Self {
            frontier: 0,
            state: model.initial_state(),
            holes: Vec::new(),
            holes_hash: 0,
            used: alloc::vec![0; rows.groups.len()],
            trail: Vec::new(),
            frames: Vec::new(),
            moves: Vec::new(),
            class_seen: alloc::vec![(0, 0); classes],
            dead_write_round: alloc::vec![0; model.key_count()],
            round: 0,
            candidates: Vec::new(),
            memo: Memo::new(memory),
            work: 0,
            configurations: 0,
            outcome: None,
            model,
        };
        if search.model.has_contradiction() {
            search.outcome = Some(SearchOutcome::NotLinearizable);
        } else {
            search.visit(history);
        }
        search
    }

    pub(super) fn work(&self) -> u64 {
        self.work
    }

    /// Number of configurations visited.
    pub(super) fn configurations(&self) -> u64 {
        self.configurations
    }

    /// Runs for about `work` units. Returns `None` if unfinished.
    pub(super) fn advance(&mut self, history: &History, work: u64) -> Option<SearchOutcome> {
        let until = self.work.saturating_add(work);
        while self.outcome.is_none() && self.work < until {
            let Some(frame) = self.frames.last_mut() else {
                self.outcome = Some(SearchOutcome::NotLinearizable);
                break;
            };
            if frame.next == frame.last {
                self.moves.truncate(frame.first as usize);
                self.frames.pop();
                continue;
            }
            let step = self.moves[frame.next as usize];
            frame.next += 1;
            let frame = *frame;
            self.backtrack_to(frame);
            let class = self.class_of(step);
            let Some(state) = self.model.step(self.state, class, history) else { continue };
            if self.model.overwrites(class) {
                self.linearize_dead_writes(step, class);
            }
            self.state = state;
            self.linearize(step);
            self.visit(history);
        }
        self.outcome
    }

    /// The linearization found, as indexes into the history, including the open operations used.
    pub(super) fn order(&self) -> Vec<u32> {
        let mut used = alloc::vec![0_usize; self.used.len()];
        let rows = self.model.rows();
        let operation = |step: &u32| match (*step as usize).checked_sub(rows.len()) {
            None => rows.operations[*step as usize],
            Some(group) => {
                used[group] += 1;
                rows.groups[group].operations[used[group] - 1]
            }
        };
        self.trail.iter().map(operation).collect()
    }

    fn class_of(&self, step: u32) -> u32 {
        let rows = self.model.rows();
        match (step as usize).checked_sub(rows.len()) {
            None => rows.classes[step as usize],
            Some(group) => rows.groups[group].class,
        }
    }

    /// Linearizes legal reads, then expands the configuration unless it is final or pruned.
    fn visit(&mut self, history: &History) {
        self.linearize_reads();
        if self.frontier as usize == self.model.rows().len() && self.holes.is_empty() {
            self.outcome = Some(SearchOutcome::Linearizable);
            return;
        }
        if self.model.is_dead_end(self.state) {
            return;
        }
        let here = (self.frontier, self.state, &self.holes[..]);
        let memory_words = self.model.memory_words();
        let inserted =
            self.memo.insert(here, self.holes_hash, &self.used, memory_words, &mut self.work);
        match inserted {
            MemoInsert::Dominated => {}
            MemoInsert::Full => self.outcome = Some(SearchOutcome::OutOfMemory),
            MemoInsert::New(config) => {
                self.configurations += 1;
                let first = self.moves.len() as u32;
                self.generate_moves(history);
                let (trail, last) = (self.trail.len() as u32, self.moves.len() as u32);
                let holes_hash = self.holes_hash;
                self.frames.push(Frame { config, holes_hash, trail, first, next: first, last });
            }
        }
    }

    /// The earliest return among unlinearized rows, and its row if that is a hole (else
    /// `u32::MAX`).
    fn earliest_return(&self) -> (u32, u32) {
        let rows = self.model.rows();
        let mut limit = (rows.earliest_return[self.frontier as usize], u32::MAX);
        for hole in &self.holes {
            let return_time = rows.returns[*hole as usize];
            if return_time < limit.0 {
                limit = (return_time, *hole);
            }
        }
        limit
    }

    /// Greedily linearizes legal read-only operations; delaying them never helps. The state does
    /// not change, so each is tested once.
    fn linearize_reads(&mut self) {
        let mut at = 0;
        while at < self.holes.len() {
            let row = self.holes[at];
            if self.model.read_matches(row, self.state) {
                self.linearize(row);
            } else {
                at += 1;
            }
        }
        let mut row = self.frontier;
        loop {
            let (limit, _) = self.earliest_return();
            let from = row;
            while self.model.rows().calls.get(row as usize).is_some_and(|call| *call < limit) {
                if self.model.read_matches(row, self.state) {
                    self.linearize(row);
                }
                row += 1;
            }
            self.work += 1 + u64::from(row - from);
            if row == from {
                break;
            }
        }
        self.work += at as u64;
    }

    /// Linearizes the eligible dead writes that the next move overwrites.
    fn linearize_dead_writes(&mut self, step: u32, by: u32) {
        let is_masked = |search: &Self, row: u32| {
            let class = search.model.rows().classes[row as usize];
            row != step && search.model.is_masked_by(class, by)
        };
        loop {
            let (limit, _) = self.earliest_return();
            let before = self.trail.len();
            let mut at = 0;
            while at < self.holes.len() {
                let row = self.holes[at];
                if is_masked(self, row) {
                    self.linearize(row);
                } else {
                    at += 1;
                }
            }
            let mut row = self.frontier;
            while self.model.rows().calls.get(row as usize).is_some_and(|call| *call < limit) {
                if is_masked(self, row) {
                    self.linearize(row);
                }
                row += 1;
            }
            self.work += 1 + at as u64;
            if self.trail.len() == before {
                return;
            }
        }
    }

    /// Pushes the current configuration's moves, most promising first.
    fn generate_moves(&mut self, history: &History) {
        let (limit, mut blocked) = self.earliest_return();
        let rows = self.model.rows();
        let count = rows.len() as u32;
        self.round += 1;
        let mut candidates = core::mem::take(&mut self.candidates);
        let mut row = self.frontier;
        while row < count && rows.calls[row as usize] < limit {
            if rows.returns[row as usize] == limit {
                blocked = row;
            }
            row += 1;
        }
        let fresh = self.frontier..row;
        // The row that returns first blocks every operation called after its return.
        self.model.set_target(blocked, self.state);
        for at in 0..self.holes.len() + fresh.len() {
            let row = match self.holes.get(at) {
                Some(hole) => *hole,
                None => fresh.start + (at - self.holes.len()) as u32,
            };
            let rows = self.model.rows();
            let (class, return_time) = (rows.classes[row as usize], rows.returns[row as usize]);
            if self.model.is_read_only(class) {
                continue;
            }
            let class_seen = &mut self.class_seen[class as usize];
            // Of two equal effects, the one that was called and returned first goes first.
            if class_seen.0 == self.round && class_seen.1 <= return_time {
                continue;
            }
            *class_seen = (self.round, return_time);
            self.model.add_candidate(class);
            // A key's dead writes are linearized together, so one represents all.
            if let DeadWrite::SingleKey(key) = self.model.dead_write(class)
                && core::mem::replace(&mut self.dead_write_round[key], self.round) == self.round
            {
                continue;
            }
            let Some(lookahead) = self.model.lookahead(self.state, class, history) else {
                continue;
            };
            let rank = if lookahead.reaches_target {
                RANK_REACHES_TARGET
            } else if row == blocked {
                RANK_UNBLOCKS
            } else {
                RANK_OTHER_ROW
            };
            candidates.push((rank << 32 | u64::from(return_time), row));
        }
        for group in 0..self.used.len() {
            let used = self.used[group] as usize;
            let OpenGroup { class, ref calls, .. } = self.model.rows().groups[group];
            if calls.get(used).is_none_or(|call| *call >= limit) {
                continue;
            }
            self.model.add_candidate(class);
            // Prefer a completed operation with the same effect. An open dead write never helps.
            if self.class_seen[class as usize].0 == self.round
                || self.model.dead_write(class) != DeadWrite::No
            {
                continue;
            }
            let lookahead = self.model.lookahead(self.state, class, history);
            let Some(lookahead) = lookahead.filter(|lookahead| lookahead.changes) else { continue };
            let rank = if lookahead.reaches_target { RANK_UNBLOCKS } else { RANK_OTHER_OPEN };
            candidates.push((rank << 32 | u64::from(OPEN), count + group as u32));
        }
        self.work += (self.holes.len() + fresh.len() + self.used.len()) as u64;
        if self.model.is_target_reachable() {
            candidates.sort();
            self.moves.extend(candidates.iter().map(|(_, step)| *step));
        }
        candidates.clear();
        self.candidates = candidates;
    }

    /// Appends an operation to the linearization.
    fn linearize(&mut self, step: u32) {
        let rows = self.model.rows().len() as u32;
        self.trail.push(step);
        if step >= rows {
            self.used[(step - rows) as usize] += 1;
        } else if step >= self.frontier {
            self.holes_hash = (self.frontier..step)
                .fold(self.holes_hash, |holes_hash, hole| holes_hash ^ hole_hash(hole));
            self.holes.extend(self.frontier..step);
            self.frontier = step + 1;
        } else if let Ok(at) = self.holes.binary_search(&step) {
            self.holes_hash ^= hole_hash(step);
            self.holes.remove(at);
        }
        self.update_counts(step, true);
    }

    fn backtrack_to(&mut self, frame: Frame) {
        if self.trail.len() == frame.trail as usize {
            return;
        }
        let rows = self.model.rows().len() as u32;
        while self.trail.len() > frame.trail as usize {
            let Some(step) = self.trail.pop() else { return };
            if step >= rows {
                self.used[(step - rows) as usize] -= 1;
            }
            self.update_counts(step, false);
        }
        let (frontier, state, holes) = self.memo.read(frame.config);
        (self.frontier, self.state, self.holes_hash) = (frontier, state, frame.holes_hash);
        self.holes.clear();
        self.holes.extend_from_slice(holes);
    }

    fn update_counts(&mut self, step: u32, placed: bool) {
        let class = self.class_of(step);
        let returned = (step as usize) < self.model.rows().len();
        self.model.update_counts(class, returned, placed);
        self.work += u64::from(!self.model.is_read_only(class));
    }
}
