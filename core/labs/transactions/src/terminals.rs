//! The client side of scripted sessions on a replicated database. Steps are retransmitted until the
//! leader acknowledges them, and deduplicated by sequence number.

use super::message::{Message, Timer, Typed};
use super::step::Deed;
use super::{Process, step::Step};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::sync::Arc;
use shardlab_base::machine::Turn;
use shardlab_base::{NodeId, Span};

const AGAIN: Span = Span::millis(250);
/// Retry delay while no leader is known.
const PAUSE: Span = Span::millis(50);

#[derive(Clone, Debug, Default)]
struct Terminal {
    /// Sequence number of the latest step sent.
    number: u32,
    /// Unacknowledged steps. Only the first is in flight.
    line: VecDeque<Step>,
}

#[derive(Clone, Debug)]
pub struct Terminals {
    replicas: Rc<[NodeId]>,
    /// Index of the presumed leader in `replicas`.
    to: usize,
    heard: bool,
    all: BTreeMap<Arc<str>, Terminal>,
}

type Out<'t, 'a> = &'t mut Turn<'a, Process>;

impl Terminals {
    pub(super) fn new(replicas: Rc<[NodeId]>) -> Self {
        Self { replicas, to: 0, heard: false, all: BTreeMap::new() }
    }

    #[must_use]
    pub fn waiting(&self) -> usize {
        self.all.values().map(|terminal| terminal.line.len()).sum()
    }

    pub(super) fn take(&mut self, deed: &Deed, turn: Out<'_, '_>) {
        let terminal = self.all.entry(deed.session.clone()).or_default();
        terminal.line.push_back(deed.step.clone());
        if terminal.line.len() == 1 {
            terminal.number += 1;
            self.send(&deed.session, turn);
            turn.arm(Timer::Type, AGAIN);
        }
    }

    fn send(&self, session: &Arc<str>, turn: Out<'_, '_>) {
        let Some(terminal) = self.all.get(session) else { return };
        if let (Some(to), Some(step)) = (self.replicas.get(self.to), terminal.line.front()) {
            let (session, number, step) = (session.clone(), terminal.number, step.clone());
            turn.send(*to, Message::Type(Rc::new(Typed { session, number, step })));
        }
    }

    /// Resends unacknowledged steps, to the next replica if the target has not responded.
    pub(super) fn again(&mut self, turn: Out<'_, '_>) {
        if self.waiting() > 0 {
            if !core::mem::take(&mut self.heard) {
                self.to = (self.to + 1) % self.replicas.len().max(1);
            }
            self.all.keys().for_each(|session| self.send(session, turn));
            turn.arm(Timer::Type, AGAIN);
        }
    }

    /// Handles a leader hint, which may name its sender.
    pub(super) fn elsewhere(&mut self, leader: Option<NodeId>, turn: Out<'_, '_>) {
        let place = leader.and_then(|it| self.replicas.iter().position(|known| *known == it));
        self.heard = place.is_some();
        if place == Some(self.to) {
            return;
        }
        self.to = place.unwrap_or(self.to);
        turn.arm(Timer::Type, if self.heard { Span::ZERO } else { PAUSE });
    }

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
