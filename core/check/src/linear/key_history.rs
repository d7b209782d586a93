//! Compiles one key's operations into state transitions for the search.

use super::rows::Rows;
use super::space::{GONE, HIDDEN, Space, State};
use crate::history::{Access, History, Input, OPEN, Output};
use crate::symbol::Symbol;
use alloc::vec::Vec;

/// The state transition implied by an operation's input and output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Act {
    /// Read-only; legal only in this state.
    Keep(State),
    /// Read-only; legal in any other state.
    Avoid(State),
    /// Read-only; legal at any other version.
    AvoidVersion(u32),
    /// Never legal.
    Impossible,
    /// A blind write.
    Set(State),
    /// Legal only in the first state; produces the second.
    Swap(State, State),
    Append(Symbol),
    /// A write that is legal only at this version.
    PutAt(u32, Symbol),
    /// Batch steps that reduce to none of the above; indexes `KeyHistory::sequences`.
    Round(u32),
}

impl Act {
    pub(super) fn keeps(self) -> bool {
        matches!(self, Self::Keep(_) | Self::Avoid(_) | Self::AvoidVersion(_) | Self::Impossible)
    }

    /// Whether the effect may leave the `UNOBSERVED` state.
    pub(super) fn leads_out(self) -> bool {
        matches!(self, Self::Set(_) | Self::Round(_))
    }

    /// The only state in which the effect is legal, if there is just one.
    pub(super) fn wants(self) -> Option<State> {
        match self {
            Self::Keep(state) | Self::Swap(state, _) => Some(state),
            _ => None,
        }
    }
}

/// One access of a batch. The flag marks comparisons, which see the state before the batch.
type Turn = (bool, Act);

/// An operation without a return: history index, call time and effect.
pub(super) type Open = (u32, u32, Act);

/// One key's operations. Each completed operation has a row, in call order.
#[derive(Clone, Debug)]
pub(super) struct KeyHistory {
    pub(super) start: State,
    pub(super) rows: Rows,
    /// Indexed by row.
    pub(super) acts: Vec<Act>,
    /// Indexed by class.
    pub(super) act_of: Vec<Act>,
    /// Steps of batches that access this key more than once.
    rounds: Vec<Vec<Turn>>,
    /// Start of each class's entries in `produced_states`.
    makes: Vec<u32>,
    made_by: Vec<State>,
    /// Per state, the number of completed operations that require it.
    pub(super) need: Vec<u32>,
    /// Per state, the number of operations that may produce it.
    pub(super) made: Vec<u32>,
    /// Classes that become dead writes once their value has no consumers. A dead write can be
    /// linearized directly before any overwrite.
    pub(super) may_idle: Vec<bool>,
    /// Number of operations that may leave the `UNOBSERVED` state.
    pub(super) sets: u32,
    /// False if `producers` is incomplete and must not be used for pruning.
    pub(super) knows_makers: bool,
    /// Whether appends remain after `bind_appends`.
    appends: bool,
    pub(super) space: Space,
}

impl KeyHistory {
    /// Projects `operations`, given in call order, onto `key`. Operations that return after `until`
    /// count as open.
    pub(super) fn new(history: &History, key: Symbol, operations: &[u32], until: u32) -> Self {
        let (mut sheet, mut open) = Self::draft(history, key, operations, until);
        let useful = sheet.useful(&open);
        open.retain(|(_, _, act)| !sheet.is_useless(*act, &useful));
        sheet.finish(&open, history);
        sheet
    }

    /// Compiles the completed operations. The open ones are returned for filtering before `finish`.
    pub(super) fn draft(
        history: &History,
        key: Symbol,
        operations: &[u32],
        until: u32,
    ) -> (Self, Vec<Open>) {
        let words = &history.words;
        let seen_until = |at: &u32| {
            let mut operation = history.operations[*at as usize];
            if operation.back > until && operation.output != Output::Never {
                (operation.back, operation.output) = (OPEN, Output::Unknown);
            }
            (operation.call <= until && operation.output != Output::Never)
                .then_some((*at, operation))
        };
        let rows = || operations.iter().filter_map(seen_until);
        let versioned = rows().any(|(_, operation)| {
            matches!(operation.input, Input::PutAt(..))
                || matches!(operation.output, Output::FoundAt(..))
        });
        let mut seen = Vec::new();
        let mut appends = false;
        for (_, operation) in rows() {
            for access in history.each(&operation).filter(|access| access.key == key) {
                match access.input {
                    Input::Cas(from, _) => seen.push(from),
                    Input::Append(_) => appends = true,
                    _ => {}
                }
                if let Output::Found(found) = access.output {
                    seen.push(found);
                }
            }
        }
        let mut sheet = Self {
            start: GONE,
            rows: Rows::default(),
            acts: Vec::new(),
            act_of: Vec::new(),
            rounds: Vec::new(),
            makes: Vec::new(),
            made_by: Vec::new(),
            need: Vec::new(),
            made: Vec::new(),
            may_idle: Vec::new(),
            sets: 0,
            knows_makers: true,
            appends,
            space: Space::new(seen, words),
        };
        sheet.start = match versioned {
            true => sheet.space.version(0, history.start),
            false => sheet.space.holding(history.start, words),
        };
        let mut open = Vec::new();
        for (at, operation) in rows() {
            let accesses = history.each(&operation).filter(|access| access.key == key);
            let Some(act) = sheet.net(accesses, history) else { continue };
            if operation.is_open() {
                open.push((at, operation.call, act));
            } else {
                sheet.acts.push(act);
                sheet.rows.push(at, operation.call, operation.back);
            }
        }
        sheet.knows_makers = sheet.rounds.is_empty();
        // A sequential history has one candidate order, so there is nothing to prune.
        if appends && sheet.knows_makers && !sheet.is_lined_up(&open) {
            sheet.appends = sheet.bind(&mut open, words);
        }
        (sheet, open)
    }

    /// Adds the open operations and returns their classes.
    pub(super) fn finish(&mut self, open: &[Open], history: &History) -> Vec<u32> {
        let all = self.acts.iter().copied().chain(open.iter().map(|(_, _, act)| *act));
        let of_open = open.iter().map(|(operation, call, _)| (*operation, *call));
        let classes;
        (self.act_of, classes) = self.rows.classify(all.collect(), of_open);
        self.count(history);
        self.find_idle(open);
        classes
    }

    fn is_lined_up(&self, open: &[Open]) -> bool {
        let nexts = self.rows.calls.iter().skip(1);
        open.is_empty() && self.rows.backs.iter().zip(nexts).all(|(back, call)| back < call)
    }

    /// The combined effect of an operation's accesses; `None` if they neither write nor observe.
    fn net(
        &mut self,
        mut accesses: impl Iterator<Item = Access>,
        history: &History,
    ) -> Option<Act> {
        let first = accesses.next()?;
        let Some(second) = accesses.next() else { return self.act(first, history) };
        let mut round = Vec::new();
        for access in [first, second].into_iter().chain(accesses) {
            let Some(mut act) = self.act(access, history) else { continue };
            let compares = matches!(access.input, Input::Cas(..));
            // A CAS from a value to itself still overwrites the batch's earlier writes.
            match (access.output, act) {
                (Output::Done | Output::Unknown, Act::Keep(state)) if compares => {
                    act = Act::Swap(state, state);
                }
                _ => {}
            }
            round.push((compares, act));
        }
        (!round.is_empty()).then(|| self.together(round, history))
    }

    /// Reduces batch steps to a simple effect where possible.
    fn together(&mut self, round: Vec<Turn>, history: &History) -> Act {
        let changes = |turn: &Turn| !turn.1.keeps();
        let begins = round.iter().position(changes).unwrap_or(round.len());
        let looked = |(at, turn): (usize, &Turn)| turn.1.wants().filter(|_| turn.0 || at < begins);
        if let Some(before) = round.iter().enumerate().find_map(looked) {
            return match self.play(&round, before, history) {
                None => Act::Impossible,
                Some(after) if after == before => Act::Keep(before),
                Some(after) => Act::Swap(before, after),
            };
        }
        // After a blind write, the prior state is irrelevant.
        let whole = round.iter().position(|turn| matches!(turn.1, Act::Set(_)));
        let blind = |turns: &[Turn]| turns.iter().all(|turn| matches!(turn.1, Act::Append(_)));
        let compares = round.iter().any(|turn| turn.0);
        if !compares && whole.is_some_and(|at| blind(&round[..at])) {
            return self.play(&round, HIDDEN, history).map_or(Act::Impossible, Act::Set);
        }
        self.rounds.push(round);
        Act::Round(self.rounds.len() as u32 - 1)
    }

    /// Returns `None` if any step is illegal.
    fn play(&mut self, round: &[Turn], before: State, history: &History) -> Option<State> {
        let mut state = before;
        for (compares, act) in round {
            match act {
                Act::Swap(from, to) => state = (*from == before).then_some(*to)?,
                act if *compares => {
                    self.step(before, *act, history)?;
                }
                act => state = self.step(state, *act, history)?,
            }
        }
        Some(state)
    }

    /// Returns `None` if the access neither writes nor observes.
    fn act(&mut self, access: Access, history: &History) -> Option<Act> {
        let words = &history.words;
        let space = &mut self.space;
        Some(match (access.input, access.output) {
            (Input::Transaction(_) | Input::Batch(..), _) | (Input::Get, Output::Unknown) => {
                return None;
            }
            (Input::Get, Output::Found(found)) => Act::Keep(space.holding(found, words)),
            (Input::Get, Output::FoundAt(version, found)) => {
                Act::Keep(space.version(version, found))
            }
            (Input::Get, _) => Act::Impossible,
            (Input::Put(value), _) => Act::Set(space.holding(value, words)),
            (Input::Delete, _) => Act::Set(GONE),
            (Input::Append(more), _) => Act::Append(more),
            (Input::Cas(from, _), Output::Differs) => Act::Avoid(space.holding(from, words)),
            (Input::Cas(from, _), Output::Found(found)) if found == from => Act::Impossible,
            (Input::Cas(..), Output::Found(found)) => Act::Keep(space.holding(found, words)),
            (Input::Cas(from, to), _) if from == to => Act::Keep(space.holding(from, words)),
            (Input::Cas(from, to), _) => {
                Act::Swap(space.holding(from, words), space.holding(to, words))
            }
            (Input::PutAt(version, _), Output::Differs) => Act::AvoidVersion(version),
            (Input::PutAt(version, value), _) => Act::PutAt(version, value),
        })
    }

    /// Whether an operation may observe that the key does not hold some value.
    fn avoids(&self) -> bool {
        !self.rounds.is_empty() || self.acts.iter().any(|act| matches!(act, Act::Avoid(_)))
    }

    /// Marks the states that may enable some operation.
    pub(super) fn useful(&self, open: &[Open]) -> Vec<bool> {
        let mut useful = alloc::vec![self.avoids(); self.space.len()];
        for act in self.acts.iter().chain(open.iter().map(|(_, _, act)| act)) {
            if let Some(state) = act.wants() {
                useful[state as usize] = true;
            }
        }
        useful
    }

    /// Whether an open operation can always be omitted: it is read-only or writes an unobserved
    /// value.
    pub(super) fn is_useless(&self, act: Act, useful: &[bool]) -> bool {
        match act {
            Act::Set(to) | Act::Swap(_, to) => {
                !useful[to as usize] && (!self.appends || to == HIDDEN)
            }
            act => act.keeps(),
        }
    }

    /// With negative reads any write may matter, so none is dead.
    fn find_idle(&mut self, open: &[Open]) {
        let avoids = self.avoids();
        let mut compared = alloc::vec![false; self.space.len()];
        for state in open.iter().filter_map(|(_, _, act)| act.wants()) {
            compared[state as usize] = true;
        }
        let can = |act: &Act| match act {
            Act::Set(HIDDEN) => !avoids,
            Act::Set(to) => !avoids && !self.appends && !compared[*to as usize],
            _ => false,
        };
        self.may_idle = self.act_of.iter().map(can).collect();
    }

    /// Counts each state's consumers and producers.
    fn count(&mut self, history: &History) {
        // Intern versioned states before sizing the per-state vectors.
        for class in 0..self.act_of.len() {
            if let Act::PutAt(version, value) = self.act_of[class] {
                self.space.version(version.saturating_add(1), value);
            }
        }
        self.need = alloc::vec![0; self.space.len()];
        for act in &self.acts {
            if let Some(state) = act.wants() {
                self.need[state as usize] += 1;
            }
        }
        let enders = self.enders(&history.words);
        for class in 0..self.act_of.len() {
            self.makes.push(self.made_by.len() as u32);
            match self.act_of[class] {
                Act::Set(to) | Act::Swap(_, to) => self.made_by.push(to),
                Act::PutAt(version, value) => {
                    let to = self.space.version(version.saturating_add(1), value);
                    self.made_by.push(to);
                }
                Act::Append(_) => {
                    let from = enders.partition_point(|(one, _)| (*one as usize) < class);
                    let mine = enders[from..].iter().take_while(|(one, _)| *one as usize == class);
                    self.made_by.extend(mine.map(|(_, state)| *state));
                }
                _ => {}
            }
        }
        self.makes.push(self.made_by.len() as u32);
        self.made = alloc::vec![0; self.space.len()];
        let groups = self.rows.groups.iter();
        let members = groups.map(|group| (group.class, group.calls.len() as u32));
        let rows = self.rows.classes.iter().map(|class| (*class, 1));
        for (class, times) in rows.chain(members) {
            let (from, to) = (self.makes[class as usize], self.makes[class as usize + 1]);
            for state in &self.made_by[from as usize..to as usize] {
                self.made[*state as usize] += times;
            }
            if self.act_of[class as usize].leads_out() {
                self.sets += times;
            }
        }
    }

    /// The states that a class may produce.
    pub(super) fn makes(&self, class: u32) -> &[State] {
        let (from, to) = (self.makes[class as usize], self.makes[class as usize + 1]);
        &self.made_by[from as usize..to as usize]
    }

    /// Whether the effect is read-only and legal in `state`.
    pub(super) fn fits(&self, act: Act, state: State) -> bool {
        match act {
            Act::Keep(wanted) => wanted == state,
            Act::Avoid(unwanted) => unwanted != state,
            Act::AvoidVersion(version) => self.space.version_of(state) != version,
            Act::Impossible
            | Act::Set(_)
            | Act::Swap(..)
            | Act::Append(_)
            | Act::PutAt(..)
            | Act::Round(_) => false,
        }
    }

    /// The successor state, or `None` if the effect is illegal.
    pub(super) fn step(&mut self, state: State, act: Act, history: &History) -> Option<State> {
        match act {
            Act::Keep(wanted) => (wanted == state).then_some(state),
            Act::Avoid(unwanted) => (unwanted != state).then_some(state),
            Act::AvoidVersion(version) => {
                (self.space.version_of(state) != version).then_some(state)
            }
            Act::Impossible => None,
            Act::Set(to) => Some(to),
            Act::Swap(from, to) => (from == state).then_some(to),
            Act::Append(more) => Some(self.space.append(state, more, &history.words)),
            Act::PutAt(version, value) => (self.space.version_of(state) == version)
                .then(|| self.space.version(version.saturating_add(1), value)),
            Act::Round(at) => {
                let round = core::mem::take(&mut self.rounds[at as usize]);
                let after = self.play(&round, state, history);
                self.rounds[at as usize] = round;
                after
            }
        }
    }
}
