//! Clients that add up all accounts: they ask every shard, and with snapshot reads all at one timestamp.
//!
//! That timestamp is the oracle's, a place in the sequencer's order, or from the auditor's own clock. A hybrid clock may be behind
//! that of a commit which has happened already. So shards report such uncertain commits, and the audit starts again above the
//! newest. Once is enough: what no shard knew of in the first round cannot have ended before the audit began.

use super::clients::Clients;
use super::clock::{Clock, stamp_at};
use super::message::{Message, Note, Purpose, Timer, Txn, What};
use super::node::Out;
use super::snapshot::{LATEST, Query, Subtotal};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span, Time};

/// Between two audits an auditor pauses for this long, in microseconds.
const PAUSE: (u64, u64) = (5_000, 50_000);

/// An audit that has ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Audit {
    /// What each shard said.
    pub parts: Vec<Subtotal>,
    /// How long it took.
    pub took: Span,
}

impl Audit {
    /// What it found in all.
    #[must_use]
    pub fn sum(&self) -> i64 {
        self.parts.iter().map(|part| part.sum).sum()
    }
}

/// One auditor.
#[derive(Clone, Debug, Default)]
pub(super) struct Auditor {
    /// The number of its audit, which only grows.
    turn: u32,
    /// Since when that is open, if it is.
    began: Option<Time>,
    /// What each shard was asked, and has answered.
    asked: Vec<(Query, Option<Subtotal>)>,
}

impl Clients {
    /// Each order has an auditor of its own.
    pub(super) fn audit_by_hand(&mut self, turn: Out<'_, '_>) {
        let mut number = self.config.auditors;
        while self.auditors.get(&number).is_some_and(|it| it.began.is_some()) {
            number += 1;
        }
        self.begin_audit(number, turn);
    }

    /// The pause of an auditor is over, or its deadline has come.
    pub(super) fn audit_due(&mut self, number: u32, turn: Out<'_, '_>) {
        if let Some(open) = self.auditors.get(&number).filter(|it| it.began.is_some()) {
            self.end_audit(Txn { client: number, turn: open.turn }, What::Unaudited, turn);
        } else if turn.now < self.config.until {
            self.begin_audit(number, turn);
        }
    }

    fn begin_audit(&mut self, number: u32, turn: Out<'_, '_>) {
        let last = self.auditors.get(&number).map_or(self.first, |it| it.turn);
        let audit = Txn { client: number, turn: last.wrapping_add(1) };
        let auditor = Auditor { turn: audit.turn, began: Some(turn.now), asked: Vec::new() };
        self.auditors.insert(number, auditor);
        turn.note(Note::free(audit, What::Auditing));
        turn.arm(Timer::Audit(number), self.config.deadline);
        let (at, limit) = match (self.config.setting.clock, self.config.stamper) {
            (Clock::Oracle, Some(to)) => {
                return self.routes.send(to, Message::Stamp(audit, Purpose::Read), turn);
            }
            (Clock::Oracle, None) => (LATEST, 0),
            // This clock may be behind by the bound, and another one ahead.
            (Clock::Hybrid(bound), _) => {
                (stamp_at(turn.wall), stamp_at(turn.wall + bound + bound + Span(1)))
            }
            (Clock::CommitWait(bound), _) => (stamp_at(turn.wall + bound), 0),
        };
        self.read_all(audit, &[at], limit, turn);
    }

    fn open_audit(&mut self, audit: Txn) -> Option<&mut Auditor> {
        self.auditors
            .get_mut(&audit.client)
            .filter(|it| it.turn == audit.turn && it.began.is_some())
    }

    /// An audit has its timestamp, or one for each shard.
    pub(super) fn audit_stamped(&mut self, audit: Txn, at: &[u64], turn: Out<'_, '_>) {
        if self.open_audit(audit).is_some_and(|it| it.asked.is_empty()) {
            self.read_all(audit, at, 0, turn);
        }
    }

    fn read_all(&mut self, audit: Txn, at: &[u64], limit: u64, turn: Out<'_, '_>) {
        let mut asked = Vec::new();
        for (shard, at) in self.config.setting.shards.iter().zip(at.iter().cycle()) {
            let query = Query { audit, at: *at, limit };
            self.routes.send(*shard, Message::Read(Rc::new(query)), turn);
            asked.push((query, None));
        }
        if let Some(auditor) = self.open_audit(audit) {
            auditor.asked = asked;
        }
    }

    /// A shard has answered.
    pub(super) fn add_up(&mut self, from: NodeId, answer: (Query, Subtotal), turn: Out<'_, '_>) {
        let (query, found) = answer;
        let place = self.config.setting.shards.iter().position(|shard| *shard == from);
        let (Some(place), Some(auditor)) = (place, self.open_audit(query.audit)) else { return };
        if let Some(asked) = auditor.asked.get_mut(place).filter(|it| it.0 == query) {
            asked.1 = Some(found);
        }
        let parts: Option<Vec<Subtotal>> = auditor.asked.iter().map(|it| it.1).collect();
        let (Some(parts), Some(began)) = (parts, auditor.began) else { return };
        match parts.iter().map(|part| part.uncertain).max() {
            None => {}
            Some(0) => {
                let audit = Rc::new(Audit { parts, took: turn.now.since(began) });
                self.end_audit(query.audit, What::Audited(audit), turn);
            }
            Some(newest) => {
                turn.note(Note::free(query.audit, What::Uncertain));
                self.read_all(query.audit, &[newest], 0, turn);
            }
        }
    }

    pub(super) fn end_audit(&mut self, audit: Txn, what: What, turn: Out<'_, '_>) {
        let Some(auditor) = self.open_audit(audit) else { return };
        auditor.began = None;
        turn.note(Note::free(audit, what));
        turn.disarm(Timer::Audit(audit.client));
        if audit.client < self.config.auditors {
            Self::pause_auditor(audit.client, turn);
        }
    }

    pub(super) fn pause_auditor(number: u32, turn: Out<'_, '_>) {
        let pause = Span(turn.rng.between(PAUSE.0, PAUSE.1));
        turn.arm(Timer::Audit(number), pause);
    }
}
