//! Runs a Thompson NFA from `regex-automata`.
//!
//! The crate's own engines report one match, chosen by Perl's rules. PostgreSQL's rules choose
//! among all the places where a match can end. For example, Perl matches `a|ab` against `ab` as
//! `a`, but PostgreSQL takes the longer `ab`. A search here therefore reports both ends.
//!
//! The search reads the text once, and keeps the set of states that the automaton can be in, each
//! with the offset at which its match began (Thompson, 1968). If two such *threads* reach the same
//! state, they will behave alike from then on, so only the one that began earlier is kept. The work
//! is thus at most the length of the text times the number of states.

use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::cell::{Cell, OnceCell};
use core::cmp::Ordering;
use core::ops::Range;
use regex_automata::nfa::thompson::{NFA, State, WhichCaptures};
use regex_automata::util::primitives::StateID;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::limits::{MAX_REGEX_NFA_BYTES, MAX_REGEX_STEPS};
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// The searched text, and the work that one function call has spent on it.
pub(super) struct Haystack<'t> {
    pub(super) text: &'t str,
    pub(super) steps: Cell<u64>,
}

impl Haystack<'_> {
    /// Counts `steps` of work, and fails once the call has done too much.
    pub(super) fn charge(&self, steps: usize) -> SqlResult<()> {
        self.steps.set(self.steps.get() + steps as u64);
        if self.steps.get() > MAX_REGEX_STEPS {
            let message = format!("regular expression takes more than {MAX_REGEX_STEPS} steps");
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        Ok(())
    }
}

/// The matches that a search looks for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Search {
    /// Only matches at the start of the range.
    Anchored,
    /// The matches that start earliest.
    Leftmost,
    /// Like `Leftmost`, but reports only the first end.
    LeftmostShortest,
}

/// The matches that begin at the leftmost possible offset.
pub(super) struct Matches {
    pub(super) start: usize,
    /// In ascending order, and never empty.
    pub(super) ends: Vec<usize>,
}

impl Matches {
    /// Whether a thread that began at `start` can no longer contribute to the result of `search`.
    fn supersede(&self, start: usize, search: Search) -> bool {
        match start.cmp(&self.start) {
            // An earlier start wins, however late its match ends.
            Ordering::Less => false,
            // The thread could only add a later end.
            Ordering::Equal => search == Search::LeftmostShortest,
            Ordering::Greater => true,
        }
    }
}

/// A match in progress.
struct Thread {
    state: StateID,
    /// The offset at which the match began.
    start: usize,
}

/// A pattern in the syntax of `regex-automata`, compiled on first use.
#[derive(Clone, Debug, Default)]
pub(super) struct Automaton {
    pub(super) source: String,
    /// Holds `None` if the automaton would be too large.
    nfa: OnceCell<Option<NFA>>,
}

impl Automaton {
    pub(super) fn new(source: String) -> Self {
        Self { source, nfa: OnceCell::new() }
    }

    fn nfa(&self) -> SqlResult<&NFA> {
        let nfa = self.nfa.get_or_init(|| {
            let config = NFA::config()
                .which_captures(WhichCaptures::None)
                .nfa_size_limit(Some(MAX_REGEX_NFA_BYTES));
            NFA::compiler().configure(config).build(&self.source).ok()
        });
        nfa.as_ref().ok_or_else(too_complex)
    }

    /// Finds the leftmost matches within `range`, which is in bytes. `None` if there are none.
    pub(super) fn search(
        &self,
        haystack: &Haystack<'_>,
        range: Range<usize>,
        search: Search,
    ) -> SqlResult<Option<Matches>> {
        let nfa = self.nfa()?;
        let bytes = haystack.text.as_bytes();
        haystack.charge(nfa.states().len())?;
        // For each state, the latest offset at which a thread has reached it.
        let mut visited_at: Vec<Option<usize>> = vec![None; nfa.states().len()];
        let mut leftmost: Option<Matches> = None;
        // `threads` will continue at the next offset, and `stack` holds those still to be followed
        // at this one. Threads run in the order of their starts.
        let (mut threads, mut stack): (Vec<Thread>, Vec<Thread>) = (Vec::new(), Vec::new());
        for pos in range.start..=range.end {
            // Once a match has been found, a later start cannot be the leftmost.
            let may_start =
                pos == range.start || (search != Search::Anchored && leftmost.is_none());
            if may_start && haystack.text.is_char_boundary(pos) {
                threads.push(Thread { state: nfa.start_anchored(), start: pos });
            } else if !may_start && threads.is_empty() {
                break;
            }
            stack.extend(threads.drain(..).rev());
            while let Some(Thread { state: id, start }) = stack.pop() {
                haystack.charge(1)?;
                if leftmost.as_ref().is_some_and(|found| found.supersede(start, search)) {
                    continue;
                }
                // A thread that began no later has already been in this state at this offset.
                if visited_at[id.as_usize()].replace(pos) == Some(pos) {
                    continue;
                }
                let thread = |state| Thread { state, start };
                // A transition that reads no byte continues at this offset, through `stack`.
                match nfa.state(id) {
                    State::Match { .. } => match &mut leftmost {
                        Some(found) if found.start == start => found.ends.push(pos),
                        _ => leftmost = Some(Matches { start, ends: vec![pos] }),
                    },
                    State::Look { look, next } if nfa.look_matcher().matches(*look, bytes, pos) => {
                        stack.push(thread(*next));
                    }
                    State::Union { alternates } => {
                        stack.extend(alternates.iter().copied().map(thread));
                    }
                    State::BinaryUnion { alt1, alt2 } => {
                        stack.extend([thread(*alt1), thread(*alt2)]);
                    }
                    state => threads.extend(consume(state, bytes, pos).map(thread)),
                }
            }
        }
        Ok(leftmost)
    }
}

/// The state that follows `state` on reading the byte at `pos`, if it accepts that byte.
fn consume(state: &State, bytes: &[u8], pos: usize) -> Option<StateID> {
    match state {
        State::ByteRange { trans } => trans.matches(bytes, pos).then_some(trans.next),
        State::Sparse(transitions) => transitions.matches(bytes, pos),
        State::Dense(transitions) => transitions.matches(bytes, pos),
        _ => None,
    }
}

pub(super) fn too_complex() -> SqlError {
    unsupported("a regular expression of this size")
}
