//! Where people sit who work on a replicated database, step by step. What they type goes to whoever leads; a step that is not
//! answered is sent again, perhaps to another machine, and is done once.

use super::message::{Message, Timer, Typed};
use super::step::Deed;
use super::{Process, step::Step};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::sync::Arc;
use shardlab_base::machine::Turn;
use shardlab_base::{NodeId, Span};

/// What is not answered for so long is sent again.
const AGAIN: Span = Span::millis(250);
/// Who hears that nobody leads asks again after so long.
const PAUSE: Span = Span::millis(50);

/// One of them.
#[derive(Clone, Debug, Default)]
struct Terminal {
    /// The number of the step that is done, or comes next.
    number: u32,
    /// What is still to be done, that one first.
    line: VecDeque<Step>,
}

/// All of them.
#[derive(Clone, Debug)]
pub struct Terminals {
    replicas: Rc<[NodeId]>,
    /// The place of the machine that is asked.
    to: usize,
    /// That one has said something since it was asked.
    heard: bool,
    all: BTreeMap<Arc<str>, Terminal>,
}

type Out<'t, 'a> = &'t mut Turn<'a, Process>;

impl Terminals {
    /// Those of a database on these machines.
    pub(super) fn new(replicas: Rc<[NodeId]>) -> Self {
        Self { replicas, to: 0, heard: false, all: BTreeMap::new() }
    }

    /// How many steps are not answered.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.all.values().map(|terminal| terminal.line.len()).sum()
    }

    /// Somebody types something.
    pub(super) fn take(&mut self, deed: &Deed, turn: Out<'_, '_>) {
        let terminal = self.all.entry(deed.session.clone()).or_default();
        terminal.line.push_back(deed.step.clone());
        if terminal.line.len() == 1 {
            terminal.number += 1;
            self.send(&deed.session, turn);
            turn.arm(Timer::Type, AGAIN);
        }
    }

    /// Sends the step that is to be done in a session.
    fn send(&self, session: &Arc<str>, turn: Out<'_, '_>) {
        let Some(terminal) = self.all.get(session) else { return };
        if let (Some(to), Some(step)) = (self.replicas.get(self.to), terminal.line.front()) {
            let (session, number, step) = (session.clone(), terminal.number, step.clone());
            turn.send(*to, Message::Type(Rc::new(Typed { session, number, step })));
        }
    }

    /// Sends again what was not answered; who has said nothing at all may be off.
    pub(super) fn again(&mut self, turn: Out<'_, '_>) {
        if self.waiting() > 0 {
            if !core::mem::take(&mut self.heard) {
                self.to = (self.to + 1) % self.replicas.len().max(1);
            }
            self.all.keys().for_each(|session| self.send(session, turn));
            turn.arm(Timer::Type, AGAIN);
        }
    }

    /// A machine says who leads, if it knows: perhaps itself.
    pub(super) fn elsewhere(&mut self, leader: Option<NodeId>, turn: Out<'_, '_>) {
        let place = leader.and_then(|it| self.replicas.iter().position(|known| *known == it));
        self.heard = place.is_some();
        if place == Some(self.to) {
            return;
        }
        self.to = place.unwrap_or(self.to);
        turn.arm(Timer::Type, if self.heard { Span::ZERO } else { PAUSE });
    }

    /// A step was answered.
    pub(super) fn answered(&mut self, session: &Arc<str>, number: u32, turn: Out<'_, '_>) {
        let Some(terminal) = self.all.get_mut(session).filter(|it| it.number == number) else {
            return;
        };
        terminal.line.pop_front();
        if !terminal.line.is_empty() {
            terminal.number += 1;
            self.send(session, turn);
        }
    }
}
