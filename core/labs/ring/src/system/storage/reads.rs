//! Serves reads from one owner without returning stale values. Writes pass the same admission test.
//!
//! An owner cannot simply answer from its own copy. The controller may have suspected it without
//! being able to tell it so, and the other owners then acknowledge writes that it never sees. The
//! owner therefore needs one of two proofs that its map is still good enough:
//!
//! - A *lease* (Gray and Cheriton, 1989). Each heartbeat echoes the time at which the node sent its
//!   latest acknowledgement. The controller suspects nobody until `suspect_after` has passed since
//!   it received that message, so the node may answer alone for slightly less than that time.
//! - A confirmation from every *witness*, which is another owner of the key, that it has seen no
//!   newer epoch. A write that bypasses this node, or the migration that precedes it, involves at
//!   least one of them. This costs a round trip, but keeps reads available without the controller.
//!
//! For example, n1 and n2 own a key, and only the link between the controller and n1 is cut. The
//! controller suspects n1, and n2 starts to acknowledge writes alone. By then n1's lease has
//! expired, so it asks n2 before it answers. It receives the newer map, and redirects the client.
//!
//! A write needs the same proof before it gets a version. Otherwise n1, waking from a pause, could
//! store an old request that n2 has long since executed. The copy would carry a newer timestamp
//! than the writes that followed, and would overwrite them when the owners compare their keys.
//!
//! The [crate documentation](crate) defines the other terms.

use super::Storage;
use crate::system::bugs::Bug;
use crate::system::machine::ProcessContext;
use crate::system::map::{MigrationPhase, OwnershipMap};
use crate::system::message::{Message, WriteId};
use crate::system::scan::scan_local;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_storage::{Item, Key};

/// A write as its coordinator received it.
#[derive(Clone, Debug)]
pub(super) struct ClientWrite {
    pub(super) id: WriteId,
    /// The epoch of the client's map.
    pub(super) epoch: u32,
    pub(super) item: Rc<Item>,
    /// The timestamp for the write's version. It precedes the witnesses' confirmations, and so also
    /// precedes any write that bypasses this node.
    pub(super) timestamp: Time,
    pub(super) is_retry: bool,
}

/// The operation that a client asks for.
#[derive(Clone, Debug)]
pub(super) enum Query {
    Get(Key),
    Put(ClientWrite),
    /// Up to `count` keys, divided among the nodes according to the map of `epoch`.
    Scan {
        epoch: u32,
        from: Box<Key>,
        count: u16,
    },
}

/// A request that this node has received and not yet answered.
#[derive(Clone, Debug)]
pub(super) struct ClientRequest {
    pub(super) client: NodeId,
    /// The client's operation ID.
    pub(super) op: u32,
    pub(super) query: Query,
    pub(super) received_at: Time,
}

/// A request that waits for its witnesses to confirm the epoch.
#[derive(Clone, Debug)]
pub(super) struct PendingRequest {
    request: ClientRequest,
    unconfirmed_witnesses: Vec<NodeId>,
}

impl Storage {
    /// Executes the request, rejects it, or asks its witnesses first.
    pub(super) fn on_request(&mut self, request: ClientRequest, ctx: &mut ProcessContext<'_>) {
        // After a restart, the node has no map by which to serve or redirect the request.
        if self.awaits_map(ctx.id) {
            return;
        }
        if !self.is_responsible_for(&request.query, ctx.id) {
            return self.reject(request.client, request.op, ctx);
        }
        let witnesses = self.required_witnesses(&request.query, ctx.id, ctx.now);
        if witnesses.is_empty() {
            return self.answer(&request, ctx);
        }
        let request_id = self.next_request_id();
        let epoch = self.cluster_map.epoch;
        let version_time = self.version_clock.read(ctx.now);
        let write = match &request.query {
            Query::Put(write) => Some(write.id),
            Query::Get(_) | Query::Scan { .. } => None,
        };
        for &witness in &witnesses {
            let write = write.map(Box::new);
            ctx.send(witness, Message::ConfirmEpoch { request_id, epoch, version_time, write });
        }
        self.pending_requests
            .insert(request_id, PendingRequest { request, unconfirmed_witnesses: witnesses });
    }

    fn is_responsible_for(&self, query: &Query, me: NodeId) -> bool {
        let map = &self.cluster_map.ownership;
        match query {
            Query::Get(key) => self.serves(key, me),
            Query::Put(write) => self.serves(&write.item.key, me),
            Query::Scan { epoch, .. } => {
                self.is_serving_incarnation(me)
                    && *epoch == self.cluster_map.epoch
                    && !map.may_have_stranded_keys()
            }
        }
    }

    /// The nodes that must confirm the epoch before `query` is answered. A lease makes them
    /// unnecessary, except for a retry whose record only they may have (see `recent_writes`).
    fn required_witnesses(&self, query: &Query, me: NodeId, now: Time) -> Vec<NodeId> {
        let has_lease = now < self.lease_expires_at && !self.may_have_handed_over(query, me);
        let trusts_map = has_lease || self.config.bugs.contains(&Bug::NoLease);
        let is_unknown_retry = matches!(query, Query::Put(write)
            if write.is_retry && self.recent_writes.record_of(write.id).is_none());
        if trusts_map && !is_unknown_retry {
            return Vec::new();
        }
        let serving_owners = |map: &OwnershipMap| -> Vec<NodeId> {
            match query {
                Query::Get(key) => map.serving_owners(key).as_slice().to_vec(),
                Query::Put(write) => map.serving_owners(&write.item.key).as_slice().to_vec(),
                Query::Scan { .. } => map.serving_members().collect(),
            }
        };
        let mut witnesses = serving_owners(&self.cluster_map.ownership);
        if self.has_finished_streaming() {
            // The next map may already be active, and its owners may be taking writes.
            witnesses.extend(self.cluster_map.next_ownership.iter().flat_map(serving_owners));
        }
        witnesses.retain(|node| *node != me);
        witnesses.sort();
        witnesses.dedup();
        witnesses
    }

    /// Whether this node has told the controller that it may activate the next map.
    fn has_finished_streaming(&self) -> bool {
        self.cluster_map.phase == MigrationPhase::Streaming
            && self.reported_epoch == Some(self.cluster_map.epoch)
    }

    /// Whether the queried keys may already belong to their next owners. A lease does not rule that
    /// out, because the controller activates the next map without waiting for leases to expire.
    fn may_have_handed_over(&self, query: &Query, me: NodeId) -> bool {
        let Some(next) = &self.cluster_map.next_ownership else { return false };
        self.has_finished_streaming()
            && match query {
                Query::Get(key) => !next.owners(key).contains(me),
                Query::Put(write) => !next.owners(&write.item.key).contains(me),
                Query::Scan { .. } => true,
            }
    }

    fn answer(&mut self, request: &ClientRequest, ctx: &mut ProcessContext<'_>) {
        let op = request.op;
        match &request.query {
            Query::Get(key) => {
                let found = self.items.get(key).map(|item| Rc::new(item.clone()));
                // Do not reveal a value that a crash could still lose.
                if self.unsynced.contains(key.position()) {
                    self.fence_read(ctx);
                }
                self.respond_to_read(request, Message::Response { op, found }, ctx);
            }
            // A new map restarts many requests in one step, but a step may write to the disk only
            // once (see `persist`). If this step already waits for the disk, the put moves to a
            // later one. A put from before `min_put_epoch` is only rejected, so it need not move.
            Query::Put(write) if self.step_awaits_disk && write.epoch >= self.min_put_epoch => {
                self.answer_in_later_step(request.clone(), ctx);
            }
            Query::Put(write) => self.coordinate_write(ctx.id, write, ctx),
            Query::Scan { epoch, from, count } => {
                let map = &self.cluster_map.ownership;
                let rows = scan_local(map, ctx.id, &mut self.items, from, *count);
                self.fence_read(ctx);
                self.respond_to_read(request, Message::ScanReply { op, epoch: *epoch, rows }, ctx);
            }
        }
    }

    /// Delays the response to a read until the writes that it may reveal are durable.
    fn fence_read(&mut self, ctx: &mut ProcessContext<'_>) {
        self.step_awaits_disk = true;
        ctx.fence();
    }

    /// Gives the request a step of its own, by making it wait for a confirmation from this node.
    fn answer_in_later_step(&mut self, request: ClientRequest, ctx: &mut ProcessContext<'_>) {
        let me = ctx.id;
        let request_id = self.next_request_id();
        let pending = PendingRequest { request, unconfirmed_witnesses: Vec::from([me]) };
        self.pending_requests.insert(request_id, pending);
        ctx.send(me, Message::EpochConfirmed { request_id, record: None });
    }

    /// Extends the lease, unless the controller has a newer map, in which it may suspect this node.
    pub(super) fn renew_lease(&mut self, controller_epoch: u32, lease_start: Time) {
        if controller_epoch <= self.cluster_map.epoch {
            let expires_at = lease_start + self.config.lease_duration();
            self.lease_expires_at = self.lease_expires_at.max(expires_at);
        }
    }

    /// Acts as a witness. A restarted node has forgotten the epochs that it saw, so it stays silent
    /// until it has a map that was published after the restart. It also stays silent if a peer has
    /// revealed a newer epoch, whose map it does not have yet.
    pub(super) fn on_confirm_epoch(
        &self,
        from: NodeId,
        request_id: u32,
        epoch: u32,
        write: Option<&WriteId>,
        ctx: &mut ProcessContext<'_>,
    ) {
        if epoch < self.cluster_map.epoch {
            // The rejection carries the asking owner's request ID in place of a client's `op`.
            self.reject(from, request_id, ctx);
        } else if self.highest_peer_epoch <= epoch && self.is_incarnation_in_map(ctx.id) {
            let record = write.and_then(|id| self.recent_writes.record_of(*id)).map(Box::new);
            ctx.send(from, Message::EpochConfirmed { request_id, record });
        }
    }

    pub(super) fn on_epoch_confirmed(
        &mut self,
        witness: NodeId,
        request_id: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(pending) = self.pending_requests.get_mut(&request_id) else { return };
        pending.unconfirmed_witnesses.retain(|node| *node != witness);
        if pending.unconfirmed_witnesses.is_empty()
            && let Some(pending) = self.pending_requests.remove(&request_id)
        {
            self.answer(&pending.request, ctx);
        }
    }

    /// Starts the unanswered requests again under a new map. Held responses are discarded, because
    /// the writes that they reveal may have been abandoned.
    pub(super) fn restart_pending_requests(&mut self, ctx: &mut ProcessContext<'_>) {
        let held_reads = core::mem::take(&mut self.held_reads);
        for pending in core::mem::take(&mut self.pending_requests).into_values() {
            self.on_request(pending.request, ctx);
        }
        for read in held_reads {
            self.on_request(read.request, ctx);
        }
    }

    /// Forgets the requests whose clients have stopped waiting.
    pub(super) fn expire_pending_requests(&mut self, now: Time) {
        let deadline = self.config.client_deadline;
        self.pending_requests
            .retain(|_, pending| now.since(pending.request.received_at) <= deadline);
        self.held_reads.retain(|read| now.since(read.request.received_at) <= deadline);
    }
}
