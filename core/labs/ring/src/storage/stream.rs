//! Sender state of a batched key transfer.

use crate::message::Batch;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Span, Time};
use shardlab_storage::Item;

/// A snapshot of items for one target. Later writes reach the target through ordinary replication.
#[derive(Clone, Debug)]
pub(super) struct Stream {
    pub(super) items: Rc<Vec<Item>>,
    pub(super) done: usize,
    pub(super) flying: BTreeMap<u32, Flying>,
    pub(super) arrived_keys: u64,
    pub(super) arrived_bytes: u64,
    pub(super) began: Time,
}

#[derive(Clone, Debug)]
pub(super) struct Flying {
    pub(super) batch: Rc<Batch>,
    pub(super) sent: Time,
    pub(super) timeout: Span,
}

impl Stream {
    pub(super) fn new(items: Vec<Item>, began: Time) -> Self {
        Self {
            items: Rc::new(items),
            done: 0,
            flying: BTreeMap::new(),
            arrived_keys: 0,
            arrived_bytes: 0,
            began,
        }
    }

    pub(super) fn left(&self) -> usize {
        self.items.len() - self.done
    }

    /// Whether every item is durable on the target.
    pub(super) fn is_through(&self) -> bool {
        self.left() == 0 && self.flying.is_empty()
    }

    pub(super) fn next(&mut self) -> Option<Item> {
        let item = self.items.get(self.done)?;
        self.done += 1;
        Some(item.clone())
    }
}
