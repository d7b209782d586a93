//! Saga coordinator (Garcia-Molina and Salem, 1987). Steps commit one at a time; if one fails, the
//! earlier ones are compensated in reverse order.
//!
//! The coordinator logs only the start, the switch to compensation and the end. Recovery resends
//! steps from the last logged point, and shards deduplicate them.
//!
//! Invariant: a credit is never compensated, because it may already be spent. Debits, which can
//! fail, therefore run first, and only the last of them (the pivot) may also credit. A step with a
//! credit is retried until it is answered.

use super::books::Kept;
use super::message::{End, Leg, Message, Step, Timer, Transfer, Txn, What, Work};
use super::node::{Node, Out};
use super::open::{Open, Part, Phase};
use super::spec::Protocol;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

fn takes(part: &Part) -> bool {
    part.1.legs.iter().any(|leg| leg.by < 0)
}

/// Moves the credits of all debiting shards but the last into separate final steps. Debiting shards
/// already come first.
fn order(mut parts: Vec<Part>) -> Vec<Part> {
    let taking = parts.iter().filter(|part| takes(part)).count();
    let mut later = Vec::new();
    for (shard, work, _) in parts.iter_mut().take(taking.saturating_sub(1)) {
        let (less, more): (Vec<Leg>, Vec<Leg>) = work.legs.iter().partition(|leg| leg.by < 0);
        if !more.is_empty() {
            let part = |legs: Vec<Leg>| Rc::new(Work { legs: legs.into(), ..(**work).clone() });
            later.push((*shard, part(more), false));
            *work = part(less);
        }
    }
    parts.extend(later);
    parts
}

impl Node {
    pub(super) fn begin_saga(&mut self, from: NodeId, transfer: Rc<Transfer>, turn: Out<'_, '_>) {
        self.force(Kept::Saga(from, transfer.clone()), turn);
        let txn = transfer.txn;
        self.open_saga(from, transfer, Phase::Forward(0, false));
        self.ask_step(txn, turn);
    }

    fn open_saga(&mut self, from: NodeId, transfer: Rc<Transfer>, phase: Phase) {
        let parts = order(self.parts(&transfer, None, 0));
        self.open.insert(transfer.txn, Open { transfer, from, parts, phase, stamp: 0 });
    }

    pub(super) fn reopen_sagas(&mut self) {
        for saga in self.books.sagas.clone().values() {
            let back = saga.back.map(|(at, why)| Phase::Back(at, why));
            let phase = back.unwrap_or(Phase::Forward(0, true));
            self.open_saga(saga.from, saga.transfer.clone(), phase);
        }
    }

    fn ask_step(&mut self, txn: Txn, turn: Out<'_, '_>) {
        let Some(open) = self.open.get(&txn) else { return };
        let (at, message): (usize, fn(_) -> Message) = match open.phase {
            Phase::Back(at, _) => (at, Message::Undo),
            Phase::Forward(at, _) => (at, Message::Step),
            _ => return,
        };
        let Some((shard, work, _)) = open.parts.get(at).cloned() else { return };
        self.send(shard, message(work), turn);
        turn.arm(Timer::Waited(txn), self.setting.timeout);
    }

    fn is_at(&self, step: Step) -> Option<&Open> {
        let open = self.open.get(&step.0)?;
        let (Phase::Forward(at, _) | Phase::Back(at, _)) = open.phase else { return None };
        open.parts.get(at).is_some_and(|part| part.1.step() == step).then_some(open)
    }

    fn go(&mut self, txn: Txn, phase: Phase, turn: Out<'_, '_>) {
        if let Some(open) = self.open.get_mut(&txn) {
            open.phase = phase;
        }
        self.ask_step(txn, turn);
    }

    /// Compensates steps `index` down to 0. The decision is logged first, so that a stale success
    /// reply cannot resume the saga after a crash.
    fn turn_back(&mut self, txn: Txn, at: usize, why: End, turn: Out<'_, '_>) {
        self.force(Kept::Back(txn, at, why), turn);
        self.go(txn, Phase::Back(at, why), turn);
    }

    pub(super) fn stepped(&mut self, step: Step, end: End, turn: Out<'_, '_>) {
        let Some(open) = self.is_at(step) else { return };
        let txn = step.0;
        let Phase::Forward(at, again) = open.phase else { return };
        match end {
            End::Committed if at + 1 == open.parts.len() => self.end_saga(txn, end, turn),
            End::Committed => {
                let is_taken = takes(&open.parts[at]) && !open.parts[at + 1..].iter().any(takes);
                if is_taken && self.setting.protocol == Protocol::Queued {
                    // The remaining steps cannot fail, so respond early.
                    let client = open.from;
                    self.answer(client, txn, end, turn);
                }
                self.go(txn, Phase::Forward(at + 1, again), turn);
            }
            _ if at == 0 => self.end_saga(txn, end, turn),
            _ => self.turn_back(txn, at - 1, end, turn),
        }
    }

    pub(super) fn undone(&mut self, step: Step, turn: Out<'_, '_>) {
        let Some(open) = self.is_at(step) else { return };
        let txn = step.0;
        match open.phase {
            Phase::Back(0, why) => self.end_saga(txn, why, turn),
            Phase::Back(at, why) => self.go(txn, Phase::Back(at - 1, why), turn),
            _ => {}
        }
    }

    fn end_saga(&mut self, txn: Txn, end: End, turn: Out<'_, '_>) {
        let Some(open) = self.open.remove(&txn) else { return };
        turn.disarm(Timer::Waited(txn));
        // The response need not wait for the end record: replaying the steps yields the same
        // outcome.
        self.answer(open.from, txn, end, turn);
        self.note(txn, What::Decided(end == End::Committed), turn);
        self.jot(Kept::Forgotten(txn), turn);
    }

    pub(super) fn waited_saga(&mut self, txn: Txn, turn: Out<'_, '_>) {
        let Some(open) = self.open.get(&txn) else { return };
        match open.phase {
            Phase::Forward(at, false) if open.parts[at].1.legs.iter().all(|leg| leg.by < 0) => {
                self.turn_back(txn, at, End::Late, turn);
            }
            _ => self.ask_step(txn, turn),
        }
    }
}
