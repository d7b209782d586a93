//! Runs a Thompson NFA from `regex-automata`.
//!
//! The crate's own engines report one match, chosen by Perl's rules. PostgreSQL's rules choose among
//! all the places where a match can end.

use alloc::string::String;
use alloc::vec::Vec;
use alloc::{format, vec};
use core::cell::{Cell, OnceCell};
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
    pub(super) fn charge(&self, steps: usize) -> SqlResult<()> {
        self.steps.set(self.steps.get() + steps as u64);
        if self.steps.get() > MAX_REGEX_STEPS {
            let message = format!("regular expression takes more than {MAX_REGEX_STEPS} steps");
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        Ok(())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Search {
    /// Only matches at the start of the range.
    Anchored,
    Leftmost,
    /// Reports only the first end.
    LeftmostShortest,
}

/// A pattern in the syntax of `regex-automata`, compiled on first use.
#[derive(Clone, Debug, Default)]
pub(super) struct Automaton {
    pub(super) source: String,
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

    /// The leftmost start of a match, and the ends of the matches from there in ascending order.
    /// There are no ends if nothing matches.
    pub(super) fn search(
        &self,
        haystack: &Haystack<'_>,
        range: Range<usize>,
        search: Search,
    ) -> SqlResult<(usize, Vec<usize>)> {
        let (nfa, bytes) = (self.nfa()?, haystack.text.as_bytes());
        haystack.charge(nfa.states().len())?;
        let mut visited_at = vec![usize::MAX; nfa.states().len()];
        let (mut leftmost, mut ends) = (usize::MAX, Vec::new());
        // A thread is a state and the start of its match. Threads run in the order of their starts.
        let (mut threads, mut stack): (Vec<(StateID, usize)>, _) = (Vec::new(), Vec::new());
        for pos in range.start..=range.end {
            let may_start = pos == range.start || search != Search::Anchored && ends.is_empty();
            if may_start && haystack.text.is_char_boundary(pos) {
                threads.push((nfa.start_anchored(), pos));
            } else if !may_start && threads.is_empty() {
                break;
            }
            stack.extend(threads.drain(..).rev());
            while let Some((id, start)) = stack.pop() {
                haystack.charge(1)?;
                let is_beaten =
                    start > leftmost || start == leftmost && search == Search::LeftmostShortest;
                if is_beaten || core::mem::replace(&mut visited_at[id.as_usize()], pos) == pos {
                    continue;
                }
                match nfa.state(id) {
                    State::Match { .. } if start == leftmost => ends.push(pos),
                    State::Match { .. } => (leftmost, ends) = (start, vec![pos]),
                    State::Look { look, next } if nfa.look_matcher().matches(*look, bytes, pos) => {
                        stack.push((*next, start));
                    }
                    State::Union { alternates } => {
                        stack.extend(alternates.iter().map(|it| (*it, start)));
                    }
                    State::BinaryUnion { alt1, alt2 } => {
                        stack.extend([(*alt1, start), (*alt2, start)]);
                    }
                    state => threads.extend(consume(state, bytes, pos).map(|next| (next, start))),
                }
            }
        }
        Ok((leftmost, ends))
    }
}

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
