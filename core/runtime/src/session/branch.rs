//! What-ifs: a text kept beside this one, and where the two runs part.

use super::{Difference, Session};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sim::Event;

/// So many what-ifs are kept.
const BRANCHES_MAX: usize = 12;

impl Session {
    /// What-ifs that are kept: a name and a text each.
    #[must_use]
    pub fn branches(&self) -> Vec<(String, String)> {
        self.branches.clone()
    }

    /// Keeps the text as it is now, so that what follows is a what-if beside it.
    pub fn fork(&mut self) {
        let name = format!("{} at {}", self.title(), self.now());
        if self.branches.len() == BRANCHES_MAX {
            self.branches.remove(0);
        }
        self.branches.push((name, self.text.clone()));
        self.revision += 1;
    }

    /// Goes over to a what-if that was kept, and keeps this text in its place.
    pub fn switch(&mut self, branch: u32) {
        let Some((name, text)) = self.branches.get(branch as usize).cloned() else { return };
        self.branches[branch as usize] = (name, self.text.clone());
        self.edit(&text);
        self.revision += 1;
    }
}

/// The search for the first event in which a what-if differs from a run. It goes in slices, as the what-if has to be
/// worked out that far.
#[derive(Debug)]
pub struct Comparison {
    other: Session,
    /// So many events are the same in both.
    same: u32,
}

/// What a comparison has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Compared {
    /// So many events are the same, and there are more.
    SoFar(u32),
    /// So many events are the same, and one of the runs halts behind them.
    Halts(u32),
    /// Both runs are the same to their end.
    Same,
    /// They diverge.
    Differs(Box<Difference>),
}

impl Comparison {
    /// Begins to compare a text with that of a session. An edit of the session needs a new comparison.
    #[must_use]
    pub fn new(session: &Session, text: &str) -> Self {
        let mut other = session.beside(text);
        // A fork has mostly the same statements.
        if session.timeline.insists() {
            other.insist();
        }
        Self { other, same: 0 }
    }

    /// Compares about so many more events, as far as the session knows its run.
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
