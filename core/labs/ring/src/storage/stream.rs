//! Sender state of a batched key transfer.

use crate::message::Batch;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, Time};
use shardlab_storage::Item;

/// A snapshot of items for one target. Later writes reach the target through ordinary replication.
#[derive(Clone, Debug)]
pub(super) struct Stream {
    pub(super) items: Rc<Vec<Item>>,
    pub(super) next_item_index: usize,
    /// Unacknowledged batches by batch ID.
    pub(super) in_flight: BTreeMap<u32, InFlightBatch>,
    pub(super) acked_keys: u64,
    pub(super) acked_bytes: u64,
    pub(super) started_at: Time,
}

#[derive(Clone, Debug)]
pub(super) struct InFlightBatch {
    pub(super) batch: Rc<Batch>,
    pub(super) sent_at: Time,
    pub(super) timeout: Duration,
}

impl Stream {
    pub(super) fn new(items: Vec<Item>, started_at: Time) -> Self {
        Self {
            items: Rc::new(items),
            next_item_index: 0,
            in_flight: BTreeMap::new(),
            acked_keys: 0,
            acked_bytes: 0,
            started_at,
        }
    }

    pub(super) fn unsent_items(&self) -> usize {
        self.items.len() - self.next_item_index
    }

    /// Whether every item is durable on the target.
    pub(super) fn is_complete(&self) -> bool {
        self.unsent_items() == 0 && self.in_flight.is_empty()
    }

    pub(super) fn next_item(&mut self) -> Option<Item> {
        let item = self.items.get(self.next_item_index)?;
        self.next_item_index += 1;
        Some(item.clone())
    }
}
