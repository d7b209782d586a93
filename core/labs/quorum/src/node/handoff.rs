//! Hinted handoff (DeCandia et al., 2007): stores writes for unreachable replicas and delivers them
//! later.
//!
//! Hints are durable and age by the monotonic clock, so restarts and wall-clock jumps do not affect
//! them. A hint that counts toward a quorum never expires, because it may be the only copy.
//!
//! Expiry therefore cannot prevent resurrection. Instead, tombstone collection asks every possible
//! holder, which replaces shadowed hints with the tombstone and delivers that. Dropping the hint
//! would be unsafe: the tombstone and the value that it shadows may each be on only one disk.

use super::Node;
use crate::bugs::Bug;
use crate::machine::ProcessTurn;
use crate::message::{Message, NOBODY, Note, Timer, Why, Write};
use crate::record::{Record, is_dead, settle};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span, Time};
use shardlab_quorum::Hint;

const HANDOFF: Span = Span::millis(250);
const AT_ONCE: usize = 16;

impl Node {
    pub(super) fn arm_handoff(&self, turn: &mut ProcessTurn<'_>) {
        if !self.hints.is_empty() {
            turn.arm(Timer::Handoff, HANDOFF);
        }
    }

    /// Returns false if the hint store is full. A hint that counts toward a quorum never expires.
    pub(super) fn keep_hint(
        &mut self,
        home: NodeId,
        record: Record,
        counts: bool,
        turn: &mut ProcessTurn<'_>,
    ) -> bool {
        if self.has(Bug::DropHints) {
            return true;
        }
        self.give_up_old(turn);
        let idle = self.hints.is_empty();
        // A sloppy store's hint TTL is already infinite.
        let since = if counts && !self.config.spec.sloppy { Time::NEVER } else { turn.now };
        let Some(number) = self.hints.keep(home, record.clone(), (since, turn.now)) else {
            return false;
        };
        let hint = Hint { home, since, what: record.clone(), number };
        self.save(Write::Hint(Box::new(hint)), turn);
        turn.note(Note::Kept { number, home, record: Rc::new(record) });
        if idle {
            turn.arm(Timer::Handoff, HANDOFF);
        }
        true
    }

    pub(super) fn stand_in(
        &mut self,
        from: NodeId,
        token: u32,
        home: NodeId,
        record: Record,
        turn: &mut ProcessTurn<'_>,
    ) {
        let kept = self.keep_hint(home, record, false, turn);
        let answer = if kept { Message::Replicated { token } } else { Message::NoRoom { token } };
        turn.send(from, answer);
    }

    fn give_up_old(&mut self, turn: &mut ProcessTurn<'_>) {
        let (lasts, now) = (self.config.spec.lasts(), turn.now);
        self.give_up(|hint| now.since(hint.since) > lasts, turn);
    }

    /// Replaces the hints that `tombstone` shadows. Returns true only if no hint for its key is
    /// stored or possibly in flight.
    pub(super) fn is_free_of_hints(
        &mut self,
        tombstone: &Record,
        turn: &mut ProcessTurn<'_>,
    ) -> bool {
        let own = self.hints.iter().filter(|hint| hint.what.key == tombstone.key);
        let own: Vec<Hint<Record>> = own.cloned().collect();
        // A recently sent value may still be in flight.
        let grace = self.config.spec.grace;
        let sent = self.sent.get(&tombstone.key.position());
        let is_quiet = sent.is_none_or(|at| turn.now.since(*at) > grace);
        let is_free = own.is_empty() && is_quiet;
        for mut hint in own {
            let mut cells = (*tombstone.cells).clone();
            cells.merge(&hint.what.cells);
            if self.config.spec.lww {
                settle(&mut cells);
            }
            if cells.values() != tombstone.cells.values() || cells == *hint.what.cells {
                continue;
            }
            hint.what.cells = Rc::new(cells);
            self.hints.replace(hint.number, hint.what.clone());
            let (number, home, record) = (hint.number, hint.home, Rc::new(hint.what.clone()));
            self.save(Write::Hint(Box::new(hint)), turn);
            turn.note(Note::Kept { number, home, record });
        }
        is_free
    }

    fn give_up(&mut self, is: impl Fn(&Hint<Record>) -> bool, turn: &mut ProcessTurn<'_>) {
        let given_up = self.hints.iter().filter(|hint| is(hint));
        let numbers: Vec<u64> = given_up.map(|hint| hint.number).collect();
        if numbers.is_empty() {
            return;
        }
        for number in &numbers {
            self.hints.done(*number);
            self.save(Write::HintDone(*number), turn);
        }
        turn.note(Note::Expired { numbers: numbers.into() });
    }

    /// Sends each replica a batch of its hints, or a single probe if it is suspected.
    pub(super) fn hand_over(&mut self, turn: &mut ProcessTurn<'_>) {
        self.give_up_old(turn);
        let mut homes: Vec<NodeId> = self.hints.iter().map(|hint| hint.home).collect();
        homes.sort();
        homes.dedup();
        for home in homes {
            let most = if self.suspects.contains(&home) { 1 } else { AT_ONCE };
            let due: Vec<(u64, Record)> = self
                .hints
                .due(home, most, turn.now)
                .map(|hint| (hint.number, hint.what.clone()))
                .collect();
            for (number, record) in due {
                let known = self.handing.iter().find(|(_, under)| **under == number);
                let token = match known.map(|(token, _)| *token) {
                    Some(token) => token,
                    None => self.next_token(),
                };
                self.handing.insert(token, number);
                if !is_dead(&record.cells) {
                    self.sent.insert(record.key.position(), turn.now);
                }
                let (why, nobody) = (Why::Handoff, NOBODY);
                let record = Box::new(record);
                turn.send(home, Message::Replicate { token, record, why, home: nobody });
            }
        }
        self.arm_handoff(turn);
    }

    pub(super) fn handed_over(&mut self, token: u32, turn: &mut ProcessTurn<'_>) {
        let Some(number) = self.handing.remove(&token) else { return };
        let found = self.hints.iter().find(|hint| hint.number == number);
        let Some((home, key)) = found.map(|hint| (hint.home, hint.what.key.clone())) else {
            return;
        };
        self.hints.done(number);
        self.save(Write::HintDone(number), turn);
        turn.note(Note::HandedOver { number, home, key });
        if self.hints.iter().any(|hint| hint.home == home) && self.handing.is_empty() {
            // The replica is reachable, so send the next batch immediately.
            self.hand_over(turn);
        }
    }
}
