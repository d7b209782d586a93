//! Holds back a read until the writes that it reveals are on all owners.
//!
//! A write reaches its owners one after another, and those that have it may all leave service
//! before the others get it. The others then know neither the write nor its record (see
//! `recent_writes`), and execute the client's retry as a new write. That is harmless only if nobody
//! has seen the first attempt. Otherwise the write appears, is overwritten, and appears again.
//!
//! An owner therefore reveals a recent write only once it is *confirmed*, which means that this
//! owner knows it to be durable on all of the key's `write_targets`. The coordinator learns that
//! from their acknowledgements, so its reads just wait. Any other owner first replicates the write
//! again, which is the *write-back* of ABD (Attiya, Bar-Noy and Dolev, 1995). Write-backs are rare,
//! because clients send both reads and writes to the primary while it answers.
//!
//! For example, n1 stores `x = 1` and cannot reach n2, so a read at n1 waits. If n1 now crashes,
//! n2 executes the retry, and the write takes effect once as far as any client can tell.
//!
//! Invariant: if a client has read a write that may still be retried, every serving owner has the
//! write's record.

use super::reads::ClientRequest;
use super::{PendingWrite, RETRANSMIT_INTERVAL, Storage, WritePurpose};
use crate::bugs::Bug;
use crate::machine::ProcessContext;
use crate::message::{Message, Timer};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_storage::Item;

/// A read that has been executed, and whose response waits for writes to be confirmed.
#[derive(Clone, Debug)]
pub(super) struct HeldRead {
    pub(super) request: ClientRequest,
    response: Message,
    /// The request IDs of the pending writes that the response reveals.
    awaited_writes: Vec<u32>,
}

impl Storage {
    /// Sends the response to a read once the `revealed` items, on which it is based, are confirmed.
    pub(super) fn respond_to_read<'i>(
        &mut self,
        request: &ClientRequest,
        response: Message,
        revealed: impl Iterator<Item = &'i Item>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let awaited_writes: Vec<u32> =
            revealed.filter_map(|item| self.ensure_replicating(item, ctx)).collect();
        if awaited_writes.is_empty() {
            ctx.send(request.client, response);
        } else {
            self.held_reads.push(HeldRead { request: request.clone(), response, awaited_writes });
        }
    }

    /// The request ID of the pending write that will confirm `item`. Starts a write-back if there
    /// is no such write, and returns `None` if the item may be revealed at once.
    fn ensure_replicating(&mut self, item: &Item, ctx: &mut ProcessContext<'_>) -> Option<u32> {
        // This planted bug answers without asking anybody. A write-back would check its map.
        if self.config.bugs.contains(&Bug::NoLease) {
            return None;
        }
        let id = self.recent_writes.unconfirmed_write(item)?;
        let is_same_attempt =
            |write: &PendingWrite| write.id == id && write.item.version == item.version;
        if let Some((request_id, _)) =
            self.pending_writes.iter().find(|(_, write)| is_same_attempt(write))
        {
            return Some(*request_id);
        }
        let mut awaiting_acks = self.write_targets(&item.key).as_slice().to_vec();
        awaiting_acks.retain(|node| *node != ctx.id);
        if awaiting_acks.is_empty() {
            return None;
        }
        let (request_id, epoch) = (self.next_request_id(), self.cluster_map.epoch);
        let item = Rc::new(item.clone());
        for &node in &awaiting_acks {
            ctx.send(node, Message::Replicate { request_id, epoch, id, item: item.clone() });
        }
        let purpose = WritePurpose::WriteBack;
        let write = PendingWrite { id, item, awaiting_acks, purpose, sent_at: ctx.now };
        self.pending_writes.insert(request_id, write);
        ctx.set_timer(Timer::Retransmit, RETRANSMIT_INTERVAL);
        Some(request_id)
    }

    /// Sends the held responses whose writes have all completed.
    pub(super) fn release_held_reads(&mut self, ctx: &mut ProcessContext<'_>) {
        let is_ready = |read: &mut HeldRead| {
            read.awaited_writes.iter().all(|write| !self.pending_writes.contains_key(write))
        };
        let ready_reads: Vec<HeldRead> = self.held_reads.extract_if(.., is_ready).collect();
        if !ready_reads.is_empty() {
            // A write-back does not wait for the local disk.
            ctx.fence();
        }
        for read in ready_reads {
            ctx.send(read.request.client, read.response);
        }
    }

    /// Executes the reads again that wait for `abandoned_writes`, which will never be confirmed.
    pub(super) fn restart_held_reads(
        &mut self,
        abandoned_writes: &[u32],
        ctx: &mut ProcessContext<'_>,
    ) {
        let is_affected = |read: &mut HeldRead| {
            abandoned_writes.iter().any(|write| read.awaited_writes.contains(write))
        };
        let reads: Vec<HeldRead> = self.held_reads.extract_if(.., is_affected).collect();
        for read in reads {
            self.on_request(read.request, ctx);
        }
    }
}
