//! Keeps the reads of a key's only owner linearizable while the key moves.
//!
//! During a migration, the owner stores a write and forwards it to the next owner. If that message
//! is lost and the map is then activated, the next owner knows neither the write nor its record
//! (see `recent_writes`), and executes the client's retry as a new write. That is harmless only if
//! nobody has seen the first attempt. The owner therefore holds back a response that could reveal
//! such a write until the next owner has acknowledged it.
//!
//! For example, n1 stores `x = 1` and cannot reach n4, which is taking x over. If n1 returned 1 to
//! a reader, a later read at n4 would find the older value again.
//!
//! A key with several serving owners gains nothing from waiting, because the owners that do not
//! coordinate the write cannot know whether it is complete, and reveal it anyway.

use super::reads::{ClientRequest, Query};
use super::{PendingWrite, Storage};
use crate::system::machine::ProcessContext;
use crate::system::map::MigrationPhase;
use crate::system::message::Message;
use alloc::vec::Vec;

/// A read that has been executed, and whose response waits for forwarded writes.
#[derive(Clone, Debug)]
pub(super) struct HeldRead {
    pub(super) request: ClientRequest,
    response: Message,
    /// The request IDs of the pending writes that the response may reveal.
    awaited_writes: Vec<u32>,
}

impl Storage {
    /// Sends the response to a read, or holds it if it may reveal a write that is being forwarded.
    pub(super) fn respond_to_read(
        &mut self,
        request: &ClientRequest,
        response: Message,
        ctx: &mut ProcessContext<'_>,
    ) {
        let awaited_writes = self.forwarded_writes_visible_to(&request.query);
        if awaited_writes.is_empty() {
            ctx.send(request.client, response);
        } else {
            self.held_reads.push(HeldRead { request: request.clone(), response, awaited_writes });
        }
    }

    fn forwarded_writes_visible_to(&self, query: &Query) -> Vec<u32> {
        if self.cluster_map.phase != MigrationPhase::Streaming {
            return Vec::new();
        }
        let must_await = |write: &PendingWrite| {
            let key = &write.item.key;
            let reads_another_key = matches!(query, Query::Get(read_key) if read_key != key);
            !reads_another_key
                && self.cluster_map.ownership.serving_owners(key).as_slice().len() == 1
        };
        let awaited = self.pending_writes.iter().filter(|(_, write)| must_await(write));
        awaited.map(|(request_id, _)| *request_id).collect()
    }

    /// Sends the held responses whose writes have all completed.
    pub(super) fn release_held_reads(&mut self, ctx: &mut ProcessContext<'_>) {
        let is_ready = |read: &mut HeldRead| {
            read.awaited_writes.iter().all(|write| !self.pending_writes.contains_key(write))
        };
        let ready_reads: Vec<HeldRead> = self.held_reads.extract_if(.., is_ready).collect();
        if !ready_reads.is_empty() {
            // A scan may also have read other writes that are not durable yet.
            ctx.fence();
        }
        for read in ready_reads {
            ctx.send(read.request.client, read.response);
        }
    }
}
