//! Requests that wait at a migration's target for their shard or key. If the target serves a shard
//! before all its keys have arrived, it fetches a missing key from the source on demand.

use super::{KvHandler, Server};
use crate::app::KvService;
use crate::chunk::{CopyCursor, KvBatch, MigrationChunk};
use crate::configuration::ShardId;
use crate::data::ClientRequest;
use crate::machine::ProcessContext;
use crate::message::{Message, ShardEvent, ShardingMessage};
use crate::store::OutgoingShard;
use crate::strategy::CopyStep;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_sharding::server::RETRY_INTERVAL;

/// Blocked requests are dropped after this long, by when the client should have retried.
const MAX_BLOCK_TIME: Duration = Duration::seconds(1);

#[derive(Clone, Debug)]
pub(super) struct BlockedRequest {
    group: GroupId,
    shard: ShardId,
    client: NodeId,
    request: Rc<ClientRequest>,
    since: Time,
    last_fetch_sent_at: Time,
    /// If set, the request waits until the group has adopted this epoch and the shard has been
    /// handed off. Otherwise it waits only for its key.
    awaited_epoch: Option<u32>,
}

impl KvHandler {
    pub(super) fn block_on_key(
        server: &mut Server,
        client: NodeId,
        (group, shard): (GroupId, ShardId),
        request: &Rc<ClientRequest>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let is_known = |it: &BlockedRequest| (it.client, it.request.op) == (client, request.op);
        if server.handler.blocked.iter().any(is_known) {
            return;
        }
        let key = request.operation.key.clone();
        ctx.trace(ShardEvent::AwaitingKey { group, shard, key });
        let (since, last_fetch_sent_at) = (ctx.now, ctx.now);
        let blocked = BlockedRequest {
            group,
            shard,
            client,
            request: request.clone(),
            since,
            last_fetch_sent_at,
            awaited_epoch: None,
        };
        Self::fetch_key(server, &blocked, ctx);
        server.handler.blocked.push(blocked);
    }

    pub(super) fn block_on_shard(
        server: &mut Server,
        client: NodeId,
        (group, shard): (GroupId, ShardId),
        request: &Rc<ClientRequest>,
        epoch: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        server.discover_epoch(epoch, ctx);
        server.handler.blocked.retain(|it| (it.client, it.request.op) != (client, request.op));
        let (since, last_fetch_sent_at, awaited_epoch) = (ctx.now, ctx.now, Some(epoch));
        server.handler.blocked.push(BlockedRequest {
            group,
            shard,
            client,
            request: request.clone(),
            since,
            last_fetch_sent_at,
            awaited_epoch,
        });
    }

    fn fetch_key(server: &mut Server, blocked: &BlockedRequest, ctx: &mut ProcessContext<'_>) {
        let Some(replica) = server.local_leader(blocked.group) else { return };
        let store = &replica.state().store;
        let key = blocked.request.operation.key.clone();
        let Some(source_group) = KvService::pending_fetch_source(store, blocked.shard, &key) else {
            return;
        };
        let epoch = store.epoch();
        // The presumed leader may be down, so a retry asks every replica. The followers answer with
        // redirects, which correct the guess for later fetches.
        let mut recipients = Vec::from_iter(server.presumed_leader(source_group, ctx.id));
        if blocked.last_fetch_sent_at > blocked.since {
            recipients.extend(server.machines(source_group).iter().copied());
            recipients.sort();
            recipients.dedup();
        }
        for to in recipients {
            let key = key.clone();
            Self::deliver(
                server,
                to,
                Message::Fetch { group: source_group, shard: blocked.shard, epoch, key },
                ctx,
            );
        }
    }

    pub(super) fn unblock_requests(server: &mut Server, group: GroupId) {
        if server.handler.blocked.is_empty() {
            return;
        }
        let Some(replica) = server.replica(group) else { return };
        let state = replica.state().clone();
        let store = &state.store;
        let is_still_blocked = |it: &BlockedRequest| match it.awaited_epoch {
            _ if it.group != group => true,
            Some(epoch) => store.epoch() < epoch || store.awaits(it.shard),
            None => KvService::pending_fetch_source(store, it.shard, &it.request.operation.key)
                .is_some(),
        };
        let (blocked, unblocked): (Vec<BlockedRequest>, Vec<BlockedRequest>) =
            core::mem::take(&mut server.handler.blocked).into_iter().partition(is_still_blocked);
        server.handler.blocked = blocked;
        for it in unblocked {
            server.defer(it.group, (it.client, it.request));
        }
    }

    pub(super) fn retry_fetches(server: &mut Server, ctx: &mut ProcessContext<'_>) {
        let now = ctx.now;
        server.handler.blocked.retain(|it| now.since(it.since) < MAX_BLOCK_TIME);
        for index in 0..server.handler.blocked.len() {
            if now.since(server.handler.blocked[index].last_fetch_sent_at) >= RETRY_INTERVAL {
                server.handler.blocked[index].last_fetch_sent_at = now;
                let blocked = server.handler.blocked[index].clone();
                Self::fetch_key(server, &blocked, ctx);
            }
        }
    }

    /// Sends one key that the target requested during an on-demand migration.
    pub(super) fn on_fetch(
        server: &mut Server,
        to: NodeId,
        group: GroupId,
        (shard, epoch): (ShardId, u32),
        key: &shardlab_storage::Key,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(replica) = server.local_leader(group) else {
            let leader = server.remote_leader(group, ctx.id);
            return server.send_or_loopback(to, ShardingMessage::Redirect { group, leader }, ctx);
        };
        let is_requested_migration =
            |it: &&Rc<OutgoingShard>| (it.shard, it.epoch) == (shard, epoch);
        let Some(outgoing) =
            replica.state().store.outgoing_shards().find(is_requested_migration).cloned()
        else {
            return;
        };
        let items: Vec<_> =
            outgoing.data.old_versions(key).chain(outgoing.data.item(key)).cloned().collect();
        let cursor = CopyCursor::default();
        let batch = KvBatch { requested_key: Some(key.clone()), ..KvBatch::new(items) };
        let step = CopyStep { batch, end: cursor.clone(), handoff: None, is_final: false };
        let chunk = MigrationChunk::new(&outgoing, &cursor, step);
        server.send_or_loopback(to, ShardingMessage::Chunk(Rc::new(chunk)), ctx);
    }
}
