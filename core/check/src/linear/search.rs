//! The backtracking search for a linearization (Wing and Gong, 1993).
//!
//! The search extends a linearization by one *move* at a time. A move linearizes a row, or the next
//! open operation of a group. It is allowed if the operation was called before every remaining row
//! returns, and if its result is legal in the current state. The search succeeds when no row
//! remains, and backtracks when no move does. It keeps its own stack, so that it can be suspended.
//!
//! For example, let `put 1` and `put 2` overlap, followed by `get = 1`. If the search linearizes
//! `put 1` first, then `put 2` must come next, and the read is illegal. The search backtracks,
//! tries `put 2` first, and succeeds.
//!
//! Four rules avoid most of the branching without losing a linearization:
//!
//! - A legal read is linearized at once. It changes no state, so postponing it gains nothing.
//! - Of two rows with the same effect, the one that was both called and completed earlier goes
//!   first. Swapping the two in a linearization changes no state and respects real-time order.
//! - A dead write is linearized directly before a write that replaces it, where nothing can see it.
//! - A configuration is abandoned if it was visited before (`memo`), or if the `SearchModel` shows
//!   that a required state can no longer be reached.
//!
//! The parent module defines the terms, except for *frontier* and *hole*, which `memo` explains.

use super::memo::{ConfigId, ConfigKey, Memo, MemoInsert, hole_hash};
use super::rows::{OpenGroup, OperationTable};
use super::space::StateId;
use crate::history::{History, OPEN};
use alloc::vec::Vec;

/// How promising a move is, from most to least. Ranks affect the speed of the search, but not its
/// verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// A row that produces the target.
    ReachesTarget,
    /// The blocking row itself, or an open operation that produces the target.
    Unblocks,
    OtherRow,
    OtherOpen,
}

/// The meaning of a move ID. The search stores very many moves, so it numbers them: first the rows,
/// then the groups.
#[derive(Clone, Copy)]
enum Move {
    Row(u32),
    /// The next open operation of the group with this index.
    Group(usize),
}

/// A move that is worth trying. The derived order is the order in which moves are tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RankedMove {
    rank: Rank,
    return_time: u32,
    move_id: u32,
}

/// The return of the blocking row. Only operations called before it may be linearized next.
#[derive(Clone, Copy, Debug)]
struct Deadline {
    time: u32,
    /// The blocking row, or `None` if it has not been located.
    row: Option<u32>,
}

/// When move generation last accepted a row of some class.
#[derive(Clone, Copy, Debug, Default)]
struct ClassSeen {
    round: u32,
    /// The earliest return among the class's rows in that round.
    return_time: u32,
}

/// How a search ended.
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

/// The state transitions and pruning rules for one key (`single_key`) or several (`multi_key`).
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
    /// Begins a round of move generation in `state`: targets the state that the blocking row
    /// requires, and forgets the earlier candidates.
    fn set_target(&mut self, blocking_row: Option<u32>, state: StateId);
    /// Records that the class may be linearized before the blocking row.
    fn add_candidate(&mut self, class: u32);
    /// False if the classes passed to `add_candidate` cannot lead to the target.
    fn is_target_reachable(&self) -> bool;
    fn dead_write(&self, class: u32) -> DeadWrite;
    /// Whether the class includes a blind write, which replaces a key's value whatever it was.
    fn overwrites(&self, class: u32) -> bool;
    /// Whether `class` is a dead write that `overwriter` overwrites completely.
    fn is_masked_by(&self, class: u32, overwriter: u32) -> bool;
    /// Updates the model's counts of remaining operations, which drive pruning. `is_linearized` is
    /// false when backtracking undoes the operation, and `is_completed` is false if it is open.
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
    /// The length of `Search::trail` in this configuration.
    trail_len: u32,
    moves_start: u32,
    next_move: u32,
    moves_end: u32,
}

/// A search in progress. The fields from `frontier` to `trail` describe the current configuration.
#[derive(Clone, Debug)]
pub(super) struct Search<S> {
    model: S,
    /// All rows before the frontier are linearized, except `holes`.
    frontier: u32,
    state: StateId,
    /// In ascending order. Real-time order always allows a hole to come next, because it was called
    /// before a row that is already linearized. Holes therefore need no test against the deadline.
    holes: Vec<u32>,
    /// XOR of `hole_hash` over `holes`.
    holes_hash: u64,
    /// Number of linearized operations per open group.
    use_counts: Vec<u32>,
    /// The IDs of the moves so far; see `Move`.
    trail: Vec<u32>,
    /// The configurations on the path to the current one, from which moves remain to be tried.
    frames: Vec<Frame>,
    /// The moves to try from each frame, concatenated.
    moves: Vec<u32>,
    /// Indexed by class.
    class_seen: Vec<ClassSeen>,
    /// Per key: the last round that saw a dead write.
    dead_write_round: Vec<u32>,
    /// Number of `generate_moves` calls. Stamping entries with it avoids clearing the tables above.
    round: u32,
    /// The moves of the current round. The vector is kept to reuse its allocation.
    ranked_moves: Vec<RankedMove>,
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
            class_seen: alloc::vec![ClassSeen::default(); class_count],
            dead_write_round: alloc::vec![0; model.key_count()],
            round: 0,
            ranked_moves: Vec::new(),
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
        let operation = |move_id: &u32| match self.decode(*move_id) {
            Move::Row(row) => rows.operations[row as usize],
            Move::Group(group) => {
                use_counts[group] += 1;
                rows.open_groups[group].operations[use_counts[group] - 1]
            }
        };
        self.trail.iter().map(operation).collect()
    }

    fn decode(&self, move_id: u32) -> Move {
        match (move_id as usize).checked_sub(self.model.rows().len()) {
            None => Move::Row(move_id),
            Some(group) => Move::Group(group),
        }
    }

    fn class_of(&self, move_id: u32) -> u32 {
        let rows = self.model.rows();
        match self.decode(move_id) {
            Move::Row(row) => rows.classes[row as usize],
            Move::Group(group) => rows.open_groups[group].class,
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
        let configuration =
            ConfigKey { frontier: self.frontier, state: self.state, holes: &self.holes };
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

    /// The earliest return among the remaining rows. `Deadline::row` is set only if the blocking
    /// row is a hole. Otherwise `generate_moves` finds that row as it scans from the frontier.
    fn deadline(&self) -> Deadline {
        let rows = self.model.rows();
        let mut deadline =
            Deadline { time: rows.earliest_return[self.frontier as usize], row: None };
        for hole in &self.holes {
            let return_time = rows.return_times[*hole as usize];
            if return_time < deadline.time {
                deadline = Deadline { time: return_time, row: Some(*hole) };
            }
        }
        deadline
    }

    /// Whether `row` exists and was called before the deadline.
    fn is_called_before(&self, row: u32, deadline: Deadline) -> bool {
        let call_time = self.model.rows().call_times.get(row as usize);
        call_time.is_some_and(|call_time| *call_time < deadline.time)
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
        // Linearizing a read may move the deadline and so admit further rows.
        let mut row = self.frontier;
        loop {
            let deadline = self.deadline();
            let first_row = row;
            while self.is_called_before(row, deadline) {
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
            let deadline = self.deadline();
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
            while self.is_called_before(row, deadline) {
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
        self.round += 1;
        // The rows that may come next are the holes and those from the frontier up to `end_row`.
        let mut deadline = self.deadline();
        let mut end_row = self.frontier;
        while self.is_called_before(end_row, deadline) {
            if self.model.rows().return_times[end_row as usize] == deadline.time {
                deadline.row = Some(end_row);
            }
            end_row += 1;
        }
        let new_rows = self.frontier..end_row;
        self.work += (self.holes.len() + new_rows.len() + self.use_counts.len()) as u64;

        self.model.set_target(deadline.row, self.state);
        for index in 0..self.holes.len() {
            self.consider_row(self.holes[index], deadline, history);
        }
        for row in new_rows {
            self.consider_row(row, deadline, history);
        }
        for group in 0..self.use_counts.len() {
            self.consider_group(group, deadline, history);
        }

        if self.model.is_target_reachable() {
            self.ranked_moves.sort();
            self.moves.extend(self.ranked_moves.iter().map(|ranked| ranked.move_id));
        }
        self.ranked_moves.clear();
    }

    /// Adds the move for `row` to `ranked_moves`, unless it is illegal or redundant.
    fn consider_row(&mut self, row: u32, deadline: Deadline, history: &History) {
        let rows = self.model.rows();
        let (class, return_time) = (rows.classes[row as usize], rows.return_times[row as usize]);
        // `linearize_reads` has already taken the reads that are legal now.
        if self.model.is_read_only(class) {
            return;
        }
        // Skip a row if another of its class was called and returned no later. They have the same
        // effect, and linearizing the more urgent one first rules out no order.
        let seen = self.class_seen[class as usize];
        if seen.round == self.round && seen.return_time <= return_time {
            return;
        }
        self.class_seen[class as usize] = ClassSeen { round: self.round, return_time };
        self.model.add_candidate(class);
        // Trying one dead write per key suffices: `linearize_dead_writes` places the others just
        // before it.
        if let DeadWrite::SingleKey(key) = self.model.dead_write(class) {
            if self.dead_write_round[key] == self.round {
                return;
            }
            self.dead_write_round[key] = self.round;
        }
        let Some(lookahead) = self.model.lookahead(self.state, class, history) else { return };
        let rank = if lookahead.reaches_target {
            Rank::ReachesTarget
        } else if deadline.row == Some(row) {
            Rank::Unblocks
        } else {
            Rank::OtherRow
        };
        self.ranked_moves.push(RankedMove { rank, return_time, move_id: row });
    }

    /// Adds the move for the group's next open operation to `ranked_moves`, if it can be of use.
    fn consider_group(&mut self, group: usize, deadline: Deadline, history: &History) {
        let rows = self.model.rows();
        let move_id = (rows.len() + group) as u32;
        let OpenGroup { class, ref call_times, .. } = rows.open_groups[group];
        // A group's operations are used in call order.
        let next_call = call_times.get(self.use_counts[group] as usize);
        if next_call.is_none_or(|call_time| *call_time >= deadline.time) {
            return;
        }
        self.model.add_candidate(class);
        // Open operations are optional. Skip one if a completed operation, which is mandatory, has
        // the same effect, or if nothing would observe its write.
        let has_equivalent_row = self.class_seen[class as usize].round == self.round;
        if has_equivalent_row || self.model.dead_write(class) != DeadWrite::No {
            return;
        }
        let lookahead = self.model.lookahead(self.state, class, history);
        let Some(lookahead) = lookahead.filter(|lookahead| lookahead.changes_state) else { return };
        let rank = if lookahead.reaches_target { Rank::Unblocks } else { Rank::OtherOpen };
        self.ranked_moves.push(RankedMove { rank, return_time: OPEN, move_id });
    }

    /// Appends an operation to the linearization.
    fn linearize(&mut self, move_id: u32) {
        self.trail.push(move_id);
        match self.decode(move_id) {
            Move::Group(group) => self.use_counts[group] += 1,
            Move::Row(row) if row >= self.frontier => {
                // The rows that the frontier passes over become holes.
                for hole in self.frontier..row {
                    self.holes_hash ^= hole_hash(hole);
                }
                self.holes.extend(self.frontier..row);
                self.frontier = row + 1;
            }
            // A remaining row before the frontier is a hole, which is now filled.
            Move::Row(row) => {
                if let Ok(index) = self.holes.binary_search(&row) {
                    self.holes_hash ^= hole_hash(row);
                    self.holes.remove(index);
                }
            }
        }
        self.update_counts(move_id, /* is_linearized */ true);
    }

    /// Undoes the moves made since `frame`, and restores its configuration from the memo.
    fn backtrack_to(&mut self, frame: Frame) {
        if self.trail.len() == frame.trail_len as usize {
            return;
        }
        while self.trail.len() > frame.trail_len as usize {
            let Some(move_id) = self.trail.pop() else { return };
            if let Move::Group(group) = self.decode(move_id) {
                self.use_counts[group] -= 1;
            }
            self.update_counts(move_id, /* is_linearized */ false);
        }
        let ConfigKey { frontier, state, holes } = self.memo.read(frame.config);
        self.frontier = frontier;
        self.state = state;
        self.holes_hash = frame.holes_hash;
        self.holes.clear();
        self.holes.extend_from_slice(holes);
    }

    fn update_counts(&mut self, move_id: u32, is_linearized: bool) {
        let class = self.class_of(move_id);
        let is_completed = matches!(self.decode(move_id), Move::Row(_));
        self.model.update_counts(class, is_completed, is_linearized);
        self.work += u64::from(!self.model.is_read_only(class));
    }
}
