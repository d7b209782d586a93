//! Tracks keys with pending disk writes.
//!
//! Memory is updated before the disk, so reads and acknowledgements of these keys must wait behind
//! a fence.

use super::Storage;
use crate::machine::ProcessTurn;
use crate::message::Write;
use alloc::collections::{BTreeMap, VecDeque};

#[derive(Clone, Debug, Default)]
pub(super) struct UnderWay {
    ordered: u32,
    /// Sequence number of the latest pending write to each ring position.
    last: BTreeMap<u64, u32>,
    /// Sequence numbers and positions, in completion order.
    queue: VecDeque<(u32, u64)>,
}

impl UnderWay {
    pub(super) fn settle(&mut self, landed: u32) {
        while let Some((number, position)) = self.queue.front().copied() {
            if number > landed {
                return;
            }
            self.queue.pop_front();
            if self.last.get(&position) == Some(&number) {
                self.last.remove(&position);
            }
        }
    }

    pub(super) fn concerns(&self, position: u64) -> bool {
        self.last.contains_key(&position)
    }

    fn order(&mut self, write: &Write) {
        self.ordered += 1;
        let number = self.ordered;
        let mut note = |position| {
            self.last.insert(position, number);
            self.queue.push_back((number, position));
        };
        match write {
            Write::Item(item) => note(item.key.position()),
            Write::Batch(batch) => batch.items.iter().for_each(|item| note(item.key.position())),
            Write::Drop(keys) => keys.iter().for_each(|key| note(key.position())),
            Write::Format(_) | Write::ClusterMap(_) => {}
        }
    }
}

impl Storage {
    /// Issues a disk write, at most one per step. Subsequent effects wait until it is durable.
    pub(super) fn save(&mut self, write: Write, turn: &mut ProcessTurn<'_>) {
        self.under_way.order(&write);
        turn.save(write);
    }
}
