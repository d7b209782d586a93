//! The sender's state of one stream, which transfers keys to another node in batches.
//!
//! `migration` takes items from the stream while its window has room. A batch stays in flight until
//! the receiver has stored it, and each acknowledgement adjusts the window (see `window`).
//!
//! For example, if two batches in flight fill the window, a third waits until an acknowledgement
//! makes room. A slow receiver thus slows the sender down instead of being flooded.

use super::retransmission::Transmission;
use super::window::{DelaySample, MAX_IN_FLIGHT_MESSAGES, SendWindow};
use crate::system::message::Batch;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_storage::Item;

/// A snapshot of items for one target. Later writes reach the target through ordinary replication.
#[derive(Clone, Debug)]
pub(super) struct Stream {
    pub(super) items: Rc<Vec<Item>>,
    pub(super) next_item_index: usize,
    /// Unacknowledged batches by request ID.
    pub(super) in_flight: BTreeMap<u32, InFlightBatch>,
    pub(super) acked_keys: u64,
    pub(super) acked_bytes: u64,
    pub(super) started_at: Time,
    pub(super) window: SendWindow,
}

/// A batch that is kept for retransmission until it is acknowledged.
#[derive(Clone, Debug)]
pub(super) struct InFlightBatch {
    pub(super) batch: Rc<Batch>,
    pub(super) transmission: Transmission,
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
            window: SendWindow::default(),
        }
    }

    pub(super) fn unsent_items(&self) -> usize {
        self.items.len() - self.next_item_index
    }

    /// Whether every item is durable on the target.
    pub(super) fn is_complete(&self) -> bool {
        self.unsent_items() == 0 && self.in_flight.is_empty()
    }

    pub(super) fn has_room_for_batch(&self) -> bool {
        let in_flight_bytes: u64 = self.in_flight.values().map(|sent| sent.batch.bytes()).sum();
        self.in_flight.len() < MAX_IN_FLIGHT_MESSAGES && in_flight_bytes < self.window.bytes()
    }

    /// Records that `peer` has stored a batch. Returns `None` if the batch was not in flight.
    pub(super) fn acknowledge(
        &mut self,
        peer: NodeId,
        request_id: u32,
        received_at: Time,
        target_delay: Duration,
    ) -> Option<Transmission> {
        let InFlightBatch { batch, transmission } = self.in_flight.remove(&request_id)?;
        let bytes = batch.bytes();
        self.acked_keys += batch.items.len() as u64;
        self.acked_bytes += bytes;
        // The delay is measured one way, because a round trip would include the receiver's disk.
        if !transmission.was_repeated {
            let delay_micros = received_at.0 as i64 - transmission.last_sent_at.0 as i64;
            self.window.adjust(DelaySample { peer, delay_micros, bytes }, target_delay);
        }
        Some(transmission)
    }

    pub(super) fn next_item(&mut self) -> Option<Item> {
        let item = self.items.get(self.next_item_index)?;
        self.next_item_index += 1;
        Some(item.clone())
    }
}
