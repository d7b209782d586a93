//! Saved variants of a scenario, and the search for the event at which two runs diverge.

use super::{Difference, Session};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sim::Event;

const BRANCHES_MAX: usize = 12;

impl Session {
    /// The saved branches as `(name, source)`.
    #[must_use]
    pub fn branches(&self) -> Vec<(String, String)> {
        self.branches.clone()
    }

    /// Saves the current source as a branch, evicting the oldest if necessary.
    pub fn fork(&mut self) {
        let name = format!("{} at {}", self.title(), self.now());
        if self.branches.len() == BRANCHES_MAX {
            self.branches.remove(0);
        }
        self.branches.push((name, self.text.clone()));
        self.revision += 1;
    }

    /// Swaps the current source with that of a saved branch.
    pub fn switch(&mut self, branch: u32) {
        let Some((name, text)) = self.branches.get(branch as usize).cloned() else { return };
        self.branches[branch as usize] = (name, self.text.clone());
        self.edit(&text);
        self.revision += 1;
    }
}

/// Finds the first event that differs between a session and a branch. Incremental, because the
/// branch must be simulated up to that event.
#[derive(Debug)]
pub struct Comparison {
    other: Session,
    /// Number of leading events known to match.
    same: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Compared {
    /// This many events match so far.
    SoFar(u32),
    /// This many events match, after which one run halts.
    Halts(u32),
    Same,
    Differs(Box<Difference>),
}

impl Comparison {
    /// Starts comparing `text` with `session`. Editing the session invalidates the comparison.
    #[must_use]
    pub fn new(session: &Session, text: &str) -> Self {
        let mut other = session.beside(text);
        // A branch shares most statements, so it would halt at the same slow event.
        if session.timeline.insists() {
            other.insist();
        }
        Self { other, same: 0 }
    }

    /// Compares about `max_events` more events, up to the session's frontier.
    pub fn step(&mut self, session: &Session, most: u32) -> Compared {
        if session.text == self.other.text {
            return Compared::Same;
        }
        if self.other.preparing().is_some() || self.other.event_count() <= self.same {
            self.other.compute(most);
        }
        let other = &self.other;
        let halts =
            |it: &Session| it.timeline.is_at_halt(&it.script) && it.event_count() <= self.same;
        if halts(session) || halts(other) {
            return Compared::Halts(self.same);
        }
        if session.preparing().or(other.preparing()).is_some() {
            return Compared::SoFar(0);
        }
        let mut here = session.timeline.trace().since(self.same).map(Event::digest);
        let mut there = other.timeline.trace().since(self.same).map(Event::digest);
        for seq in self.same..self.same.saturating_add(most) {
            match (here.next(), there.next()) {
                (None, _) if !session.is_complete() => break,
                (_, None) if !other.is_complete() => break,
                (None, None) => return Compared::Same,
                (one, two) if one == two => self.same += 1,
                _ => {
                    let (here, there) = (session.event(seq), other.event(seq));
                    return Compared::Differs(Box::new(Difference { seq, here, there }));
                }
            }
        }
        Compared::SoFar(self.same)
    }
}
