//! Saved variants of a scenario, and the search for the event at which two runs diverge.
//!
//! A user saves a *branch* to try something else and compare the outcomes. Because runs are
//! deterministic, a branch needs only the scenario's text. [`TraceDiff`] simulates that text beside
//! the open session and compares the digests of their events one by one. For example, if only the
//! branch enables a planted bug, the first differing event shows where that bug took effect.
//!
//! The [`session`](crate::session) module explains why a run may *halt*.

use super::{Session, TraceDivergence};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sim::Event;

const MAX_BRANCHES: usize = 12;

/// A saved variant of the scenario.
#[derive(Clone, Debug, PartialEq, Eq, Hash, serde::Serialize)]
pub struct Branch {
    pub name: String,
    /// The scenario's text.
    pub source: String,
}

impl Session {
    /// The saved branches, oldest first.
    #[must_use]
    pub fn branches(&self) -> Vec<Branch> {
        self.branches.clone()
    }

    /// Saves the current source as a branch, evicting the oldest if necessary.
    pub fn fork(&mut self) {
        if self.branches.len() == MAX_BRANCHES {
            self.branches.remove(0);
        }
        self.branches.push(self.to_branch());
        self.revision += 1;
    }

    /// Swaps the current source with that of a saved branch.
    pub fn switch_branch(&mut self, branch: u32) {
        let current = self.to_branch();
        let Some(branch) = self.branches.get_mut(branch as usize) else { return };
        let opened = core::mem::replace(branch, current);
        self.edit(&opened.source);
        self.revision += 1;
    }

    fn to_branch(&self) -> Branch {
        Branch { name: format!("{} at {}", self.title(), self.now()), source: self.text.clone() }
    }
}

/// Finds the first event that differs between a session and a branch. Incremental, because the
/// branch must be simulated up to that event.
#[derive(Debug)]
pub struct TraceDiff {
    branch_session: Session,
    /// Number of leading events known to match.
    common_prefix: u32,
}

/// How far a [`TraceDiff`] has got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TraceDiffStatus {
    /// This many events match so far.
    InProgress(u32),
    /// This many events match; then one run stops at an event that exceeds the wall-clock limit.
    Halted(u32),
    Identical,
    Diverged(Box<TraceDivergence>),
}

impl TraceDiff {
    /// Starts comparing `text` with `session`. Editing the session invalidates the comparison.
    #[must_use]
    pub fn new(session: &Session, text: &str) -> Self {
        let mut branch_session = session.open_sibling(text);
        // A branch shares most statements, so it probably needs the limit lifted too.
        if session.timeline.is_time_limit_lifted() {
            branch_session.lift_time_limit();
        }
        Self { branch_session, common_prefix: 0 }
    }

    /// Compares about `max_events` more events, as far as `session` has been simulated.
    pub fn step(&mut self, session: &Session, max_events: u32) -> TraceDiffStatus {
        if session.text == self.branch_session.text {
            return TraceDiffStatus::Identical;
        }
        // `startup_progress` is `Some` while a session is still preparing its run.
        if self.branch_session.startup_progress().is_some()
            || self.branch_session.event_count() <= self.common_prefix
        {
            self.branch_session.compute(max_events);
        }
        let other = &self.branch_session;
        let halts = |candidate: &Session| {
            candidate.timeline.is_at_halt(&candidate.script)
                && candidate.event_count() <= self.common_prefix
        };
        if halts(session) || halts(other) {
            return TraceDiffStatus::Halted(self.common_prefix);
        }
        if session.startup_progress().or(other.startup_progress()).is_some() {
            return TraceDiffStatus::InProgress(0);
        }
        let mut ours = session.timeline.trace().since(self.common_prefix).map(Event::digest);
        let mut theirs = other.timeline.trace().since(self.common_prefix).map(Event::digest);
        for seq in self.common_prefix..self.common_prefix.saturating_add(max_events) {
            match (ours.next(), theirs.next()) {
                // One run has not been simulated this far, so a later step continues from here.
                (None, _) if !session.is_complete() => break,
                (_, None) if !other.is_complete() => break,
                (None, None) => return TraceDiffStatus::Identical,
                (our_digest, their_digest) if our_digest == their_digest => self.common_prefix += 1,
                _ => {
                    let (ours, theirs) = (session.event(seq), other.event(seq));
                    return TraceDiffStatus::Diverged(Box::new(TraceDivergence {
                        seq,
                        ours,
                        theirs,
                    }));
                }
            }
        }
        TraceDiffStatus::InProgress(self.common_prefix)
    }
}
