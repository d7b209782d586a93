//! Audits: read-only transactions that sum all accounts on all shards.
//!
//! With snapshot reads, the read timestamp comes from the oracle, the Calvin sequencer or the
//! auditor's clock. A hybrid clock may lag a completed commit, so shards report commits within the
//! uncertainty interval and the audit restarts at the newest, as in CockroachDB. One restart
//! suffices: a commit that no shard knew in the first round cannot have completed before the audit
//! began.

use super::clients::Clients;
use super::clock::{Clock, stamp_at};
use super::message::{Message, Note, Purpose, Timer, Txn, What};
use super::node::Out;
use super::snapshot::{LATEST, Query, Subtotal};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span, Time};

const PAUSE: (u64, u64) = (5_000, 50_000);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Audit {
    pub parts: Vec<Subtotal>,
    pub took: Span,
}

impl Audit {
    #[must_use]
    pub fn sum(&self) -> i64 {
        self.parts.iter().map(|part| part.sum).sum()
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Auditor {
    /// Monotonically increasing audit number.
    turn: u32,
    /// `None` while idle.
    began: Option<Time>,
    /// Request and response, by shard index.
    asked: Vec<(Query, Option<Subtotal>)>,
}

impl Clients {
    /// Runs a scripted audit on an idle auditor outside the background workload.
    pub(super) fn audit_by_hand(&mut self, turn: Out<'_, '_>) {
        let mut number = self.config.auditors;
        while self.auditors.get(&number).is_some_and(|it| it.began.is_some()) {
            number += 1;
        }
        self.begin_audit(number, turn);
    }

    /// Times out the running audit, or starts the next one.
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
            // This clock may lag by `bound` while the writer's leads by `bound`.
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

    /// `read_ts` holds either one timestamp for all shards or one per shard.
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
