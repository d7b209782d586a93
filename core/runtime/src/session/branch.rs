//! Saved variants of a scenario, and the search for the event at which two runs diverge.
//!
//! A user saves a *branch* to try something else and compare the outcomes. Because runs are
//! deterministic, a branch needs only the scenario's text. [`TraceDiff`] simulates that text beside
//! the open session and compares the digests of their events one by one. For example, if only the
//! branch enables a planted bug, the first differing event shows where that bug took effect.
//!
//! The [`session`](crate::session) module explains why a run may *halt*.

use super::{EventStream, Session, StreamStatus, TraceDivergence};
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
    branch_text: String,
    branch: EventStream,
    /// Recomputes the session's own events, once one of them is missing from its cache.
    replay: Option<EventStream>,
    /// Number of leading events known to match.
    common_prefix: u32,
}

/// How far a [`TraceDiff`] has got.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TraceDiffStatus {
    /// This many events match so far. Two endless runs that never differ keep this status.
    InProgress(u32),
    /// This many events match; then one run exceeds the wall-clock limit or the memory budget.
    Halted(u32),
    Identical,
    Diverged(Box<TraceDivergence>),
}

impl TraceDiff {
    /// Starts comparing `text` with `session`. Editing the session invalidates the comparison.
    #[must_use]
    pub fn new(session: &Session, text: &str) -> Self {
        let branch = EventStream::of_variant(session, text, /* max_skipped */ u32::MAX);
        Self { branch_text: text.into(), common_prefix: branch.next_seq(), branch, replay: None }
    }

    /// Compares about `max_events` more events, as far as `session` has been simulated.
    pub fn step(&mut self, session: &Session, max_events: u32) -> TraceDiffStatus {
        if session.text == self.branch_text {
            return TraceDiffStatus::Identical;
        }
        let mut budget = max_events;
        for seq in self.common_prefix..self.common_prefix.saturating_add(max_events) {
            let ours = own_event_source(session, &mut self.replay, seq, &mut budget);
            let theirs = self.branch.simulate_through(seq, &mut budget);
            let obstacles = [ours.err(), theirs.err()];
            if obstacles.contains(&Some(StreamStatus::Stopped)) {
                return TraceDiffStatus::Halted(seq);
            }
            if obstacles.contains(&Some(StreamStatus::InProgress)) {
                break;
            }
            // A run that has no such event has ended.
            let sources = [ours.ok(), theirs.ok()];
            match sources.map(|source| source?.trace().get(seq).map(Event::digest)) {
                [None, None] => return TraceDiffStatus::Identical,
                [our_digest, their_digest] if our_digest == their_digest => self.common_prefix += 1,
                _ => {
                    let [ours, theirs] = sources.map(|source| source?.event(seq));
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

/// The session whose cache has event `seq` of `session`'s run: that session itself, or its `replay`.
fn own_event_source<'s>(
    session: &'s Session,
    replay: &'s mut Option<EventStream>,
    seq: u32,
    budget: &mut u32,
) -> Result<&'s Session, StreamStatus> {
    if session.startup_progress().is_some() || seq >= session.event_count() {
        return Err(if session.is_complete() {
            StreamStatus::Ended
        } else if session.timeline.is_at_halt(&session.script) {
            StreamStatus::Stopped
        } else {
            StreamStatus::InProgress
        });
    }
    if session.trace().get_cached(seq).is_some() {
        return Ok(session);
    }
    replay.get_or_insert_with(|| EventStream::replay(session, seq)).simulate_through(seq, budget)
}
