//! The state besides keys that a migration's target needs before it can serve a shard.
//!
//! The keys alone would not let the target continue where the source stopped. Without the
//! deduplication table, it would execute a retried append a second time. Without the shard's
//! version, it would number new writes below old ones. Without the read window, it could commit a
//! write into a snapshot that a client has already read.
//!
//! For example, the source applies a client's append, the response is lost, and the shard moves.
//! The target finds the retry in the table that it received, and returns the recorded outcome
//! without appending again.
//!
//! The source sends this state only after it has stopped serving, so that no request can change it
//! any more. The deduplication table grows with the number of clients, so a large one is sent ahead
//! in several chunks, in the order of client IDs. The [crate documentation](crate) defines the
//! terms.

use super::{ClientId, DedupEntry, ReadWindow, ShardData};
use crate::system::chunk::checksum;
use alloc::collections::BTreeMap;
use serde::{Deserialize, Serialize};
use shardlab_base::hash::StableHasher;

/// The size that the simulation charges for one deduplication entry.
pub(super) const DEDUP_ENTRY_BYTES: u64 = 20;
/// Two timestamps.
const READ_WINDOW_BYTES: u64 = 16;
const CHECKSUM_BYTES: u64 = 8;

/// The metadata a target needs before it can serve.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HandoffState {
    /// The state of the clients that earlier chunks did not cover.
    pub client_states: ClientStates,
    /// Version of the shard's latest write.
    version: u64,
    /// The garbage collection horizon and the highest read timestamp, which keep snapshot reads
    /// repeatable.
    pub read_window: ReadWindow,
    /// The source's [`ShardData::handoff_checksum`], if the scenario has the option `verify`. It
    /// also covers the client state that earlier chunks carried.
    pub checksum: Option<u64>,
}

impl HandoffState {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let uses_mvcc = self.read_window != ReadWindow::default();
        self.client_states.bytes()
            + self.checksum.map_or(0, |_| CHECKSUM_BYTES)
            + if uses_mvcc { READ_WINDOW_BYTES } else { 0 }
    }
}

/// The deduplication entries of a set of clients.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClientStates {
    dedup_table: BTreeMap<ClientId, DedupEntry>,
}

impl ClientStates {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        DEDUP_ENTRY_BYTES * self.dedup_table.len() as u64
    }

    pub fn retain(&mut self, keep: &dyn Fn(ClientId) -> bool) {
        self.dedup_table.retain(|client, _| keep(*client));
    }

    /// Fills a chunk of `max_bytes` in client ID order and returns the first client that does not
    /// fit, if any. A chunk always takes at least one client.
    #[must_use]
    pub fn first_client_beyond(&self, max_bytes: u64) -> Option<ClientId> {
        let clients_per_chunk = (max_bytes / DEDUP_ENTRY_BYTES).max(1);
        self.dedup_table.keys().nth(usize::try_from(clients_per_chunk).ok()?).copied()
    }
}

impl ShardData {
    #[must_use]
    pub fn handoff_state(&self) -> HandoffState {
        let client_states = ClientStates { dedup_table: self.dedup_table.to_map() };
        HandoffState {
            client_states,
            version: self.version,
            read_window: self.read_window,
            checksum: None,
        }
    }

    /// A checksum of the state that a handoff transfers.
    #[must_use]
    pub fn handoff_checksum(&self) -> u64 {
        let dedup_table = checksum(self.dedup_table.to_map().iter());
        let ReadWindow { gc_horizon, max_read_ts } = self.read_window;
        StableHasher::of(&(dedup_table, self.version, gc_horizon, max_read_ts))
    }

    /// Adds deduplication entries from the source. They overwrite any stored entries of the same
    /// clients, so call this only before the shard is served.
    pub fn import_clients(&mut self, clients: &ClientStates) {
        for (client, entry) in clients.dedup_table.iter() {
            self.record_request(*client, entry.clone());
        }
    }

    pub fn apply_handoff(&mut self, handoff: &HandoffState) {
        self.advance_read_window(handoff.read_window);
        self.version = handoff.version;
        self.import_clients(&handoff.client_states);
    }
}
