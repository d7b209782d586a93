//! Resumable backtracking search for a linearization (Wing and Gong, 1993), generic over a
//! `SearchModel`.

use super::memo::{Kept, Memo, Place, mark};
use super::rows::{Group, Rows};
use super::space::State;
use crate::history::{History, OPEN};
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Found,
    None,
    Full,
}

/// Whether a class writes only values that no remaining operation observes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Idle {
    No,
    /// Holds the key index.
    Of(usize),
    OfSeveral,
}

/// The result of a move, used for ranking.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ahead {
    pub(super) changes: bool,
    pub(super) arrives: bool,
}

/// State transitions and pruning rules. A class is a set of operations with the same effect.
pub(super) trait States {
    fn rows(&self) -> &Rows;
    fn keys(&self) -> usize;
    fn start(&self) -> State;
    /// Whether preprocessing already proves the history non-linearizable.
    fn contradict(&self) -> bool;
    fn keeps(&self, class: u32) -> bool;
    /// Whether the row is read-only and legal in `state`.
    fn fits(&self, row: u32, state: State) -> bool;
    /// The successor state, or `None` if the class is illegal.
    fn step(&mut self, state: State, class: u32, history: &History) -> Option<State>;
    /// Returns `None` if the move is illegal or violates a zone constraint.
    fn ahead(&mut self, state: State, class: u32, history: &History) -> Option<Ahead>;
    /// Targets the state that `row` requires.
    fn aim(&mut self, row: u32, state: State);
    /// Records that the class may precede the target row.
    fn may_come(&mut self, class: u32);
    fn is_reachable(&self) -> bool;
    fn idle(&self, class: u32) -> Idle;
    /// Whether the class includes a blind write.
    fn overwrites(&self, class: u32) -> bool;
    /// Whether `class` is a dead write that `by` overwrites completely.
    fn is_hidden(&self, class: u32, by: u32) -> bool;
    /// Updates consumer and producer counts when an operation is linearized (`placed`) or undone.
    fn count(&mut self, class: u32, returned: bool, placed: bool);
    /// Whether some required state can no longer be reached.
    fn is_dead(&self, state: State) -> bool;
    /// Memory used by states, in 32-bit words.
    fn words(&self) -> usize;
}

/// A configuration on the search stack; `first..last` indexes its moves.
#[derive(Clone, Copy, Debug)]
struct Frame {
    place: Place,
    marks: u64,
    trail: u32,
    first: u32,
    next: u32,
    last: u32,
}

#[derive(Clone, Debug)]
pub(super) struct Search<S> {
    states: S,
    /// All rows before the frontier are linearized, except `holes`.
    front: u32,
    state: State,
    holes: Vec<u32>,
    /// XOR of `hole_hash` over `holes`.
    marks: u64,
    /// Number of linearized operations per open group.
    used: Vec<u32>,
    /// Moves so far. A move is a row index, or the row count plus a group index.
    trail: Vec<u32>,
    frames: Vec<Frame>,
    moves: Vec<u32>,
    /// Per class: the last round of move generation that saw it, and its earliest return then.
    met: Vec<(u32, u32)>,
    /// Per key: the last round that saw a dead write.
    idle: Vec<u32>,
    round: u32,
    choice: Vec<(u64, u32)>,
    memo: Memo,
    work: u64,
    places: u64,
    end: Option<End>,
}

impl<S: States> Search<S> {
    /// `memory` is in 32-bit words.
    pub(super) fn new(states: S, history: &History, memory: usize) -> Self {
        let rows = states.rows();
        let groups = rows.groups.iter().map(|group| &group.class);
        let classes = rows.classes.iter().chain(groups).max().map_or(0, |last| *last as usize + 1);
        let mut search = Self {
            front: 0,
            state: states.start(),
            holes: Vec::new(),
            marks: 0,
            used: alloc::vec![0; rows.groups.len()],
            trail: Vec::new(),
            frames: Vec::new(),
            moves: Vec::new(),
            met: alloc::vec![(0, 0); classes],
            idle: alloc::vec![0; states.keys()],
            round: 0,
            choice: Vec::new(),
            memo: Memo::new(memory),
            work: 0,
            places: 0,
            end: None,
            states,
        };
        if search.states.contradict() {
            search.end = Some(End::None);
        } else {
            search.arrive(history);
        }
        search
    }

    pub(super) fn work(&self) -> u64 {
        self.work
    }

    /// Number of configurations visited.
    pub(super) fn places(&self) -> u64 {
        self.places
    }

    /// Runs for about `work` units. Returns `None` if unfinished.
    pub(super) fn advance(&mut self, history: &History, work: u64) -> Option<End> {
        let until = self.work.saturating_add(work);
        while self.end.is_none() && self.work < until {
            let Some(frame) = self.frames.last_mut() else {
                self.end = Some(End::None);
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
            self.return_to(frame);
            let class = self.class_of(step);
            let Some(state) = self.states.step(self.state, class, history) else { continue };
            if self.states.overwrites(class) {
                self.place_idle(step, class);
            }
            self.state = state;
            self.place(step);
            self.arrive(history);
        }
        self.end
    }

    /// The linearization found, as indexes into the history, including the open operations used.
    pub(super) fn order(&self) -> Vec<u32> {
        let mut used = alloc::vec![0_usize; self.used.len()];
        let rows = self.states.rows();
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
        let rows = self.states.rows();
        match (step as usize).checked_sub(rows.len()) {
            None => rows.classes[step as usize],
            Some(group) => rows.groups[group].class,
        }
    }

    /// Linearizes legal reads, then expands the configuration unless it is final or pruned.
    fn arrive(&mut self, history: &History) {
        self.settle();
        if self.front as usize == self.states.rows().len() && self.holes.is_empty() {
            self.end = Some(End::Found);
            return;
        }
        if self.states.is_dead(self.state) {
            return;
        }
        let here = (self.front, self.state, &self.holes[..]);
        let words = self.states.words();
        let kept = self.memo.keep(here, self.marks, &self.used, words, &mut self.work);
        match kept {
            Kept::Known => {}
            Kept::Full => self.end = Some(End::Full),
            Kept::New(place) => {
                self.places += 1;
                let first = self.moves.len() as u32;
                self.choose(history);
                let (trail, last) = (self.trail.len() as u32, self.moves.len() as u32);
                let marks = self.marks;
                self.frames.push(Frame { place, marks, trail, first, next: first, last });
            }
        }
    }

    /// The earliest return among unlinearized rows, and its row if that is a hole (else
    /// `u32::MAX`).
    fn limit(&self) -> (u32, u32) {
        let rows = self.states.rows();
        let mut limit = (rows.least_back[self.front as usize], u32::MAX);
        for hole in &self.holes {
            let back = rows.backs[*hole as usize];
            if back < limit.0 {
                limit = (back, *hole);
            }
        }
        limit
    }

    /// Greedily linearizes legal read-only operations; delaying them never helps. The state does
    /// not change, so each is tested once.
    fn settle(&mut self) {
        let mut at = 0;
        while at < self.holes.len() {
            let row = self.holes[at];
            if self.states.fits(row, self.state) {
                self.place(row);
            } else {
                at += 1;
            }
        }
        let mut row = self.front;
        loop {
            let (limit, _) = self.limit();
            let from = row;
            while self.states.rows().calls.get(row as usize).is_some_and(|call| *call < limit) {
                if self.states.fits(row, self.state) {
                    self.place(row);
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
    fn place_idle(&mut self, step: u32, by: u32) {
        let hidden = |search: &Self, row: u32| {
            let class = search.states.rows().classes[row as usize];
            row != step && search.states.is_hidden(class, by)
        };
        loop {
            let (limit, _) = self.limit();
            let before = self.trail.len();
            let mut at = 0;
            while at < self.holes.len() {
                let row = self.holes[at];
                if hidden(self, row) {
                    self.place(row);
                } else {
                    at += 1;
                }
            }
            let mut row = self.front;
            while self.states.rows().calls.get(row as usize).is_some_and(|call| *call < limit) {
                if hidden(self, row) {
                    self.place(row);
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
    fn choose(&mut self, history: &History) {
        let (limit, mut blocked) = self.limit();
        let rows = self.states.rows();
        let count = rows.len() as u32;
        self.round += 1;
        let mut choice = core::mem::take(&mut self.choice);
        let mut row = self.front;
        while row < count && rows.calls[row as usize] < limit {
            if rows.backs[row as usize] == limit {
                blocked = row;
            }
            row += 1;
        }
        let fresh = self.front..row;
        // The row that returns first blocks every operation called after its return.
        self.states.aim(blocked, self.state);
        for at in 0..self.holes.len() + fresh.len() {
            let row = match self.holes.get(at) {
                Some(hole) => *hole,
                None => fresh.start + (at - self.holes.len()) as u32,
            };
            let rows = self.states.rows();
            let (class, back) = (rows.classes[row as usize], rows.backs[row as usize]);
            if self.states.keeps(class) {
                continue;
            }
            let met = &mut self.met[class as usize];
            // Of two equal effects, the one that was called and returned first goes first.
            if met.0 == self.round && met.1 <= back {
                continue;
            }
            *met = (self.round, back);
            self.states.may_come(class);
            // A key's dead writes are linearized together, so one represents all.
            if let Idle::Of(key) = self.states.idle(class)
                && core::mem::replace(&mut self.idle[key], self.round) == self.round
            {
                continue;
            }
            let Some(ahead) = self.states.ahead(self.state, class, history) else { continue };
            let rank = if ahead.arrives { 0 } else { 1 + u64::from(row != blocked) };
            choice.push((rank << 32 | u64::from(back), row));
        }
        for group in 0..self.used.len() {
            let used = self.used[group] as usize;
            let Group { class, ref calls, .. } = self.states.rows().groups[group];
            if calls.get(used).is_none_or(|call| *call >= limit) {
                continue;
            }
            self.states.may_come(class);
            // Prefer a completed operation with the same effect. An open dead write never helps.
            if self.met[class as usize].0 == self.round || self.states.idle(class) != Idle::No {
                continue;
            }
            let ahead = self.states.ahead(self.state, class, history);
            let Some(ahead) = ahead.filter(|ahead| ahead.changes) else { continue };
            let rank = if ahead.arrives { 1 } else { 3 };
            choice.push((rank << 32 | u64::from(OPEN), count + group as u32));
        }
        self.work += (self.holes.len() + fresh.len() + self.used.len()) as u64;
        if self.states.is_reachable() {
            choice.sort();
            self.moves.extend(choice.iter().map(|(_, step)| *step));
        }
        choice.clear();
        self.choice = choice;
    }

    /// Appends an operation to the linearization.
    fn place(&mut self, step: u32) {
        let rows = self.states.rows().len() as u32;
        self.trail.push(step);
        if step >= rows {
            self.used[(step - rows) as usize] += 1;
        } else if step >= self.front {
            self.marks = (self.front..step).fold(self.marks, |marks, hole| marks ^ mark(hole));
            self.holes.extend(self.front..step);
            self.front = step + 1;
        } else if let Ok(at) = self.holes.binary_search(&step) {
            self.marks ^= mark(step);
            self.holes.remove(at);
        }
        self.count(step, true);
    }

    fn return_to(&mut self, frame: Frame) {
        if self.trail.len() == frame.trail as usize {
            return;
        }
        let rows = self.states.rows().len() as u32;
        while self.trail.len() > frame.trail as usize {
            let Some(step) = self.trail.pop() else { return };
            if step >= rows {
                self.used[(step - rows) as usize] -= 1;
            }
            self.count(step, false);
        }
        let (front, state, holes) = self.memo.read(frame.place);
        (self.front, self.state, self.marks) = (front, state, frame.marks);
        self.holes.clear();
        self.holes.extend_from_slice(holes);
    }

    fn count(&mut self, step: u32, placed: bool) {
        let class = self.class_of(step);
        let returned = (step as usize) < self.states.rows().len();
        self.states.count(class, returned, placed);
        self.work += u64::from(!self.states.keeps(class));
    }
}
