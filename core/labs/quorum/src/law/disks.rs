//! Tracks disk contents to check durability and convergence.

use super::copies::OnDisks;
use super::state::{Acked, Open, State, has, keeps, miss};
use super::{Law, Watch};
use crate::record::{Cells, Record, newest};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Span, Time};
use shardlab_storage::{Key, Version};

/// Shorter divergence is ordinary replication lag and does not count as coverage.
const BEHIND: Span = Span::millis(100);

impl Watch {
    pub(super) fn stored(&mut self, node: NodeId, record: &Record, at: Time, seq: u32) {
        let state = self.state(&record.key);
        match state.holders.iter_mut().find(|(holder, _)| *holder == node) {
            Some((_, cells)) => *cells = record.cells.clone(),
            None => state.holders.push((node, record.cells.clone())),
        }
        state.got(node, &record.cells);
        self.look_for_lost(&record.key, seq);
        self.compare(&record.key, at);
    }

    pub(super) fn collected(&mut self, node: NodeId, record: &Record, at: Time) {
        let state = self.state(&record.key);
        state.holders.retain(|(holder, _)| *holder != node);
        state.forgotten.join(record.cells.context());
        let last = newest(&record.cells).map_or(Version(0), |cell| cell.version);
        state.forgotten_last = state.forgotten_last.max(last);
        let replaced = &state.replaced;
        state.acked.retain(|acked| !has(&record.cells, acked, replaced));
        self.compare(&record.key, at);
    }

    /// Applies a destructive `change` to every key and counts the lost copies. `detected` is true
    /// for a wipe, which the node notices.
    fn lose(&mut self, seq: u32, notices: bool, change: impl Fn(&mut State)) {
        let (mut lost, mut losses) = (Vec::new(), 0);
        let open = self.disks_of_open();
        self.keys.change(|state| {
            let disks = |state: &State| -> Vec<Vec<NodeId>> {
                let has = |acked: &Acked| state.disks(|cells| has(cells, acked, &state.replaced));
                state.acked.iter().map(has).collect()
            };
            let before = disks(state);
            let on = |state: &State| -> Vec<OnDisks> {
                let last = state.last.iter().map(|last| last.copies.on(&state.holders, last.dot));
                let deleted = state.deleted.iter();
                last.chain(deleted.map(|it| it.copies.on(&state.holders, it.by))).collect()
            };
            let on_before = on(state);
            change(state);
            let on_after = on(state);
            let last = state.last.iter_mut().map(|last| &mut last.copies);
            let copies = last.chain(state.deleted.iter_mut().map(|deleted| &mut deleted.copies));
            for ((copies, before), after) in copies.zip(on_before).zip(on_after) {
                copies.lose(before, after, notices);
            }
            let after = disks(state);
            for ((acked, before), after) in state.acked.iter_mut().zip(before).zip(after) {
                let gone = miss(&mut acked.lost, &before, &after);
                losses += gone;
                if gone > 0 && after.is_empty() {
                    lost.push(state.key.clone());
                }
            }
        });
        self.tested.losses += losses;
        let after = self.disks_of_open();
        for ((open, before), after) in self.open.values_mut().zip(open).zip(after) {
            miss(&mut open.lost, &before, &after);
        }
        for key in lost {
            self.look_for_lost(&key, seq);
        }
    }

    /// For each pending operation, the disks that hold its write.
    fn disks_of_open(&self) -> Vec<Vec<NodeId>> {
        let of = |open: &Open| {
            let state = self.keys.get(&open.key)?;
            let covers =
                |cells: &Cells| open.taken.iter().any(|taking| cells.context().covers(taking.dot));
            Some(state.disks(covers))
        };
        self.open.values().map(|open| of(open).unwrap_or_default()).collect()
    }

    /// Records each key's replicas and treats records that no client wrote as preloaded.
    pub(super) fn load(&mut self, records: &[Record], homes: &[Rc<[NodeId]>]) {
        for (record, homes) in records.iter().zip(homes) {
            let state = self.state(&record.key);
            state.homes = homes.clone();
            if state.writes == 0 && state.holders.is_empty() {
                state.load(homes, &record.cells);
            }
        }
    }

    /// Reconciles the model with a node's disk at startup; anything missing counts as lost.
    pub(super) fn booted(
        &mut self,
        node: NodeId,
        (records, hints): (&[Record], &[(u64, Record)]),
        notices: bool,
        at: Time,
        seq: u32,
    ) {
        let found: BTreeMap<(u64, &str), &Rc<Cells>> = records
            .iter()
            .map(|record| ((record.key.position(), record.key.text()), &record.cells))
            .collect();
        self.lose(seq, notices, |state| {
            state.holders.retain(|(holder, _)| *holder != node);
            if let Some(cells) = found.get(&(state.key.position(), state.key.text())) {
                state.holders.push((node, (*cells).clone()));
            }
            let kept = |number: u64| hints.iter().any(|(known, _)| *known == number);
            state.hints.retain(|(keeper, number, _)| *keeper != node || kept(*number));
        });
        let keys: Vec<Key> = self.keys.iter().map(|state| state.key.clone()).collect();
        for key in keys {
            self.compare(&key, at);
        }
    }

    /// Reports acknowledged writes that are on no disk although fewer disks failed than
    /// acknowledged them.
    pub(super) fn look_for_lost(&mut self, key: &Key, seq: u32) {
        let state = self.state(key);
        let is_lost = |acked: &Acked| !keeps(state, acked);
        let lost: Vec<Acked> = state.acked.iter().filter(|acked| is_lost(acked)).cloned().collect();
        if lost.is_empty() {
            return;
        }
        state.acked.retain(|acked| !lost.iter().any(|lost| lost.dot == acked.dot));
        let (early, gone): (Vec<_>, Vec<_>) =
            lost.iter().partition(|acked| (acked.lost.len() as u32) < acked.copies);
        self.tested.gone += gone.len() as u64;
        for acked in early {
            let words = format!(
                "a write of {} was acknowledged with {} copies; {} were lost, and none is left",
                key.text(),
                acked.copies,
                acked.lost.len()
            );
            self.break_law(Law::Kept, seq, words);
        }
    }

    pub(super) fn compare(&mut self, key: &Key, at: Time) {
        let state = self.state(key);
        let before = state.differs;
        let agrees = state.agrees();
        state.differs = if agrees { None } else { Some(before.unwrap_or(at)) };
        match (before, agrees) {
            (None, false) => self.differing += 1,
            (Some(since), true) => {
                self.differing -= 1;
                self.tested.healed += u64::from(at.since(since) >= BEHIND);
            }
            (None, true) | (Some(_), false) => {}
        }
    }
}
