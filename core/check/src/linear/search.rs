//! Resumable backtracking search for a linearization (Wing and Gong, 1993), generic over a
//! `SearchModel`.
//!
//! - A *row* is a completed operation, numbered in call order. *Open* operations never returned;
//!   those with the same effect form a *group*.
//! - A *class* is the set of all operations, completed or open, with the same effect.
//! - The *frontier* is the row after the last linearized one. *Holes* are the unlinearized rows
//!   before it.
//! - A *dead write* writes only values that no remaining operation observes.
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
/// The row that returns first, which must be linearized before any operation called after that
/// return. An open operation that reaches the target shares this rank.
const RANK_UNBLOCKS: u64 = 1;
const RANK_OTHER_ROW: u64 = 2;
const RANK_OTHER_OPEN: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SearchOutcome {
    Linearizable,
    NotLinearizable,
    OutOfMemory,
}

/// Whether a class is a dead write and, if so, to how many keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DeadWrite {
    No,
    /// A dead write to the key with this index.
    SingleKey(usize),
    MultiKey,
}

/// The result of a move, used for ranking.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Lookahead {
    pub(super) changes_state: bool,
    pub(super) reaches_target: bool,
}

/// State transitions and pruning rules.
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
    /// Previews a move for ranking. Returns `None` if the move is illegal, or writes a value while
    /// real-time order requires another value to be written first (see the `zone` module).
    fn lookahead(&mut self, state: StateId, class: u32, history: &History) -> Option<Lookahead>;
    /// Targets the state that `row` requires.
    fn set_target(&mut self, row: u32, state: StateId);
    /// Records that the class may precede the target row.
    fn add_candidate(&mut self, class: u32);
    /// False if the classes passed to `add_candidate` cannot lead to the target.
    fn is_target_reachable(&self) -> bool;
    fn dead_write(&self, class: u32) -> DeadWrite;
    /// Whether the class includes a blind write, which replaces a key's value whatever it was.
    fn overwrites(&self, class: u32) -> bool;
    /// Whether `class` is a dead write that `overwriter` overwrites completely.
    fn is_masked_by(&self, class: u32, overwriter: u32) -> bool;
    /// Updates the model's counts of remaining operations, which drive pruning, when an operation
    /// is linearized or, on backtracking, undone.
    fn update_counts(&mut self, class: u32, is_completed: bool, is_linearized: bool);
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
    trail_len: u32,
    moves_start: u32,
    next_move: u32,
    moves_end: u32,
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
    use_counts: Vec<u32>,
    /// Moves so far. A move is a row index, or the row count plus a group index.
    trail: Vec<u32>,
    frames: Vec<Frame>,
    /// The moves to try from each frame, concatenated.
    moves: Vec<u32>,
    /// Per class: the last round of move generation that saw it, and its earliest return then.
    class_seen: Vec<(u32, u32)>,
    /// Per key: the last round that saw a dead write.
    dead_write_round: Vec<u32>,
    /// Number of `generate_moves` calls. Stamping entries with it avoids clearing the tables above.
    round: u32,
    /// Scratch list of (sort key, move).
    candidates: Vec<(u64, u32)>,
    memo: Memo,
    work: u64,
    configurations_visited: u64,
    outcome: Option<SearchOutcome>,
}

impl<S: SearchModel> Search<S> {
    /// `max_memory_words` is in 32-bit words.
    pub(super) fn new(model: S, history: &History, max_memory_words: usize) -> Self {
        let rows = model.rows();
        let groups = rows.open_groups.iter().map(|group| &group.class);
        let class_count =
            rows.classes.iter().chain(groups).max().map_or(0, |max_class| *max_class as usize + 1);
        let mut search = Self {
            frontier: 0,
            state: model.initial_state(),
            holes: Vec::new(),
            holes_hash: 0,
            use_counts: alloc::vec![0; rows.open_groups.len()],
            trail: Vec::new(),
            frames: Vec::new(),
            moves: Vec::new(),
            class_seen: alloc::vec![(0, 0); class_count],
            dead_write_round: alloc::vec![0; model.key_count()],
            round: 0,
            candidates: Vec::new(),
            memo: Memo::new(max_memory_words),
            work: 0,
            configurations_visited: 0,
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
    pub(super) fn configurations_visited(&self) -> u64 {
        self.configurations_visited
    }

    /// Runs for about `work` units. Returns `None` if unfinished.
    pub(super) fn advance(&mut self, history: &History, work: u64) -> Option<SearchOutcome> {
        let work_limit = self.work.saturating_add(work);
        while self.outcome.is_none() && self.work < work_limit {
            let Some(frame) = self.frames.last_mut() else {
                self.outcome = Some(SearchOutcome::NotLinearizable);
                break;
            };
            if frame.next_move == frame.moves_end {
                self.moves.truncate(frame.moves_start as usize);
                self.frames.pop();
                continue;
            }
            let move_id = self.moves[frame.next_move as usize];
            frame.next_move += 1;
            let frame = *frame;
            self.backtrack_to(frame);
            let class = self.class_of(move_id);
            let Some(state) = self.model.step(self.state, class, history) else { continue };
            if self.model.overwrites(class) {
                self.linearize_dead_writes(move_id, class);
            }
            self.state = state;
            self.linearize(move_id);
            self.visit(history);
        }
        self.outcome
    }

    /// The linearization found, as indexes into the history, including the open operations used.
    pub(super) fn linearization(&self) -> Vec<u32> {
        let mut use_counts = alloc::vec![0_usize; self.use_counts.len()];
        let rows = self.model.rows();
        let operation = |move_id: &u32| match (*move_id as usize).checked_sub(rows.len()) {
            None => rows.operations[*move_id as usize],
            Some(group) => {
                use_counts[group] += 1;
                rows.open_groups[group].operations[use_counts[group] - 1]
            }
        };
        self.trail.iter().map(operation).collect()
    }

    fn class_of(&self, move_id: u32) -> u32 {
        let rows = self.model.rows();
        match (move_id as usize).checked_sub(rows.len()) {
            None => rows.classes[move_id as usize],
            Some(group) => rows.open_groups[group].class,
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
        let configuration = (self.frontier, self.state, &self.holes[..]);
        let memory_words = self.model.memory_words();
        let inserted = self.memo.insert(
            configuration,
            self.holes_hash,
            &self.use_counts,
            memory_words,
            &mut self.work,
        );
        match inserted {
            // Already visited, with the same or fewer open operations used up.
            MemoInsert::Dominated => {}
            MemoInsert::Full => self.outcome = Some(SearchOutcome::OutOfMemory),
            MemoInsert::New(config) => {
                self.configurations_visited += 1;
                let moves_start = self.moves.len() as u32;
                self.generate_moves(history);
                let (trail_len, moves_end) = (self.trail.len() as u32, self.moves.len() as u32);
                let holes_hash = self.holes_hash;
                self.frames.push(Frame {
                    config,
                    holes_hash,
                    trail_len,
                    moves_start,
                    next_move: moves_start,
                    moves_end,
                });
            }
        }
    }

    /// The earliest return among unlinearized rows, and its row if that is a hole (else
    /// `u32::MAX`).
    fn earliest_return(&self) -> (u32, u32) {
        let rows = self.model.rows();
        // `rows.earliest_return[i]` is the earliest return among rows `i..`.
        let mut min_return = (rows.earliest_return[self.frontier as usize], u32::MAX);
        for hole in &self.holes {
            let return_time = rows.return_times[*hole as usize];
            if return_time < min_return.0 {
                min_return = (return_time, *hole);
            }
        }
        min_return
    }

    /// Greedily linearizes legal read-only operations; delaying them never helps. The state does
    /// not change, so each is tested once.
    fn linearize_reads(&mut self) {
        let mut index = 0;
        while index < self.holes.len() {
            let row = self.holes[index];
            if self.model.read_matches(row, self.state) {
                self.linearize(row);
            } else {
                index += 1;
            }
        }
        let mut row = self.frontier;
        loop {
            let (min_return, _) = self.earliest_return();
            let first_row = row;
            while self
                .model
                .rows()
                .call_times
                .get(row as usize)
                .is_some_and(|call| *call < min_return)
            {
                if self.model.read_matches(row, self.state) {
                    self.linearize(row);
                }
                row += 1;
            }
            self.work += 1 + u64::from(row - first_row);
            if row == first_row {
                break;
            }
        }
        // `index` is the number of holes that the first loop examined and left in place.
        self.work += index as u64;
    }

    /// Linearizes the dead writes that real-time order allows now and that the next move
    /// overwrites. No operation can observe them there, so other positions need not be tried.
    fn linearize_dead_writes(&mut self, move_id: u32, overwriter: u32) {
        let is_masked = |search: &Self, row: u32| {
            let class = search.model.rows().classes[row as usize];
            row != move_id && search.model.is_masked_by(class, overwriter)
        };
        loop {
            let (min_return, _) = self.earliest_return();
            let trail_len = self.trail.len();
            let mut index = 0;
            while index < self.holes.len() {
                let row = self.holes[index];
                if is_masked(self, row) {
                    self.linearize(row);
                } else {
                    index += 1;
                }
            }
            let mut row = self.frontier;
            while self
                .model
                .rows()
                .call_times
                .get(row as usize)
                .is_some_and(|call| *call < min_return)
            {
                if is_masked(self, row) {
                    self.linearize(row);
                }
                row += 1;
            }
            self.work += 1 + index as u64;
            if self.trail.len() == trail_len {
                return;
            }
        }
    }

    /// Pushes the current configuration's moves, most promising first.
    fn generate_moves(&mut self, history: &History) {
        let (min_return, mut blocking_row) = self.earliest_return();
        let rows = self.model.rows();
        let row_count = rows.len() as u32;
        self.round += 1;
        let mut candidates = core::mem::take(&mut self.candidates);
        let mut row = self.frontier;
        while row < row_count && rows.call_times[row as usize] < min_return {
            if rows.return_times[row as usize] == min_return {
                blocking_row = row;
            }
            row += 1;
        }
        let new_rows = self.frontier..row;
        // The row that returns first blocks every operation called after its return.
        self.model.set_target(blocking_row, self.state);
        for index in 0..self.holes.len() + new_rows.len() {
            let row = match self.holes.get(index) {
                Some(hole) => *hole,
                None => new_rows.start + (index - self.holes.len()) as u32,
            };
            let rows = self.model.rows();
            let (class, return_time) =
                (rows.classes[row as usize], rows.return_times[row as usize]);
            if self.model.is_read_only(class) {
                continue;
            }
            let (seen_round, seen_return_time) = self.class_seen[class as usize];
            // Skip a row if another of its class was called and returned no later. They have the
            // same effect, and linearizing the more urgent one first rules out no order.
            if seen_round == self.round && seen_return_time <= return_time {
                continue;
            }
            self.class_seen[class as usize] = (self.round, return_time);
            self.model.add_candidate(class);
            // Trying one dead write per key suffices: `linearize_dead_writes` places the others
            // just before it.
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
            } else if row == blocking_row {
                RANK_UNBLOCKS
            } else {
                RANK_OTHER_ROW
            };
            candidates.push((rank << 32 | u64::from(return_time), row));
        }
        for group in 0..self.use_counts.len() {
            let use_count = self.use_counts[group] as usize;
            let OpenGroup { class, ref call_times, .. } = self.model.rows().open_groups[group];
            // A group's operations are used in call order. Its next one must have been called
            // before the blocking row returns.
            if call_times.get(use_count).is_none_or(|call| *call >= min_return) {
                continue;
            }
            self.model.add_candidate(class);
            // Open operations are optional. Skip one if a completed operation, which is mandatory,
            // has the same effect, or if nothing would observe its write.
            let (seen_round, _) = self.class_seen[class as usize];
            if seen_round == self.round || self.model.dead_write(class) != DeadWrite::No {
                continue;
            }
            let lookahead = self.model.lookahead(self.state, class, history);
            let Some(lookahead) = lookahead.filter(|lookahead| lookahead.changes_state) else {
                continue;
            };
            let rank = if lookahead.reaches_target { RANK_UNBLOCKS } else { RANK_OTHER_OPEN };
            candidates.push((rank << 32 | u64::from(OPEN), row_count + group as u32));
        }
        self.work += (self.holes.len() + new_rows.len() + self.use_counts.len()) as u64;
        if self.model.is_target_reachable() {
            candidates.sort();
            self.moves.extend(candidates.iter().map(|(_, move_id)| *move_id));
        }
        candidates.clear();
        self.candidates = candidates;
    }

    /// Appends an operation to the linearization.
    fn linearize(&mut self, move_id: u32) {
        let row_count = self.model.rows().len() as u32;
        self.trail.push(move_id);
        if move_id >= row_count {
            self.use_counts[(move_id - row_count) as usize] += 1;
        } else if move_id >= self.frontier {
            self.holes_hash = (self.frontier..move_id)
                .fold(self.holes_hash, |holes_hash, hole| holes_hash ^ hole_hash(hole));
            self.holes.extend(self.frontier..move_id);
            self.frontier = move_id + 1;
        } else if let Ok(index) = self.holes.binary_search(&move_id) {
            self.holes_hash ^= hole_hash(move_id);
            self.holes.remove(index);
        }
        self.update_counts(move_id, /* is_linearized */ true);
    }

    fn backtrack_to(&mut self, frame: Frame) {
        if self.trail.len() == frame.trail_len as usize {
            return;
        }
        let row_count = self.model.rows().len() as u32;
        while self.trail.len() > frame.trail_len as usize {
            let Some(move_id) = self.trail.pop() else { return };
            if move_id >= row_count {
                self.use_counts[(move_id - row_count) as usize] -= 1;
            }
            self.update_counts(move_id, /* is_linearized */ false);
        }
        let (frontier, state, holes) = self.memo.read(frame.config);
        (self.frontier, self.state, self.holes_hash) = (frontier, state, frame.holes_hash);
        self.holes.clear();
        self.holes.extend_from_slice(holes);
    }

    fn update_counts(&mut self, move_id: u32, is_linearized: bool) {
        let class = self.class_of(move_id);
        let is_completed = (move_id as usize) < self.model.rows().len();
        self.model.update_counts(class, is_completed, is_linearized);
        self.work += u64::from(!self.model.is_read_only(class));
    }
}
