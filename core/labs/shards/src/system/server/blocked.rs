//! Holds the requests that reach a migration's target before their data does.
//!
//! Under the `on-demand` strategy, the target serves a shard before its keys have arrived. It
//! cannot answer that a key is absent, because the source may have it. It therefore holds the
//! request and fetches that one key ahead of the background copy. For example, a read of `x` sends
//! `Fetch` to the source, which replies with a chunk that holds only `x`. When that chunk is
//! applied, the read is handled again.
//!
//! With forwarding, a request may also wait here for its whole shard. The [crate
//! documentation](crate) defines the terms.

use super::{KvHandler, RoutedRequest, Server};
use crate::configuration::MigrationId;
use crate::system::app::KvService;
use crate::system::chunk::{CopyCursor, KvBatch, MigrationChunk};
use crate::system::machine::ProcessContext;
use crate::system::message::{Message, ShardEvent, ShardingMessage};
use crate::system::strategy::CopyStep;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_sharding::server::RETRY_INTERVAL;
use shardlab_storage::Key;

/// Blocked requests are dropped after this long, by when the client should have retried.
const MAX_BLOCK_TIME: Duration = Duration::seconds(1);

/// A request that waits for its key or its shard.
#[derive(Clone, Debug)]
pub(super) struct BlockedRequest {
    routed: RoutedRequest,
    since: Time,
    last_fetch_sent_at: Time,
    awaited: Awaited,
}

/// The data for which a request is blocked.
#[derive(Clone, Copy, Debug)]
enum Awaited {
    /// The request's key, which is being fetched from the source.
    Key,
    /// The whole shard. The group must first adopt `epoch`, and then receive the handoff.
    Shard { epoch: u32 },
}

impl BlockedRequest {
    fn new(routed: RoutedRequest, awaited: Awaited, now: Time) -> Self {
        Self { routed, since: now, last_fetch_sent_at: now, awaited }
    }

    /// Whether the first fetch went unanswered, so that `retry_fetches` has repeated it.
    fn is_retrying(&self) -> bool {
        self.last_fetch_sent_at > self.since
    }
}

impl KvHandler {
    /// Holds a request and fetches its key, unless an earlier attempt is already waiting.
    pub(super) fn block_on_key(
        server: &mut Server,
        routed: RoutedRequest,
        ctx: &mut ProcessContext<'_>,
    ) {
        if server.handler.blocked.iter().any(|blocked| blocked.routed.is_same_operation(&routed)) {
            return;
        }
        let key = routed.request.operation.key.clone();
        ctx.trace(ShardEvent::AwaitingKey { group: routed.group, shard: routed.shard, key });
        let blocked = BlockedRequest::new(routed, Awaited::Key, ctx.now);
        Self::fetch_key(server, &blocked, ctx);
        server.handler.blocked.push(blocked);
    }

    /// Holds a request until its group has adopted `epoch` and no longer awaits the shard.
    pub(super) fn block_on_shard(
        server: &mut Server,
        routed: RoutedRequest,
        epoch: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        server.discover_epoch(epoch, ctx);
        server.handler.blocked.retain(|blocked| !blocked.routed.is_same_operation(&routed));
        server.handler.blocked.push(BlockedRequest::new(routed, Awaited::Shard { epoch }, ctx.now));
    }

    fn fetch_key(server: &mut Server, blocked: &BlockedRequest, ctx: &mut ProcessContext<'_>) {
        let Some(replica) = server.local_leader(blocked.routed.group) else { return };
        let store = &replica.state().store;
        let key = blocked.routed.request.operation.key.clone();
        let Some(source_group) = KvService::pending_fetch_source(store, blocked.routed.shard, &key)
        else {
            return;
        };
        let epoch = store.epoch();
        // The presumed leader may be down, so a retry asks every replica. The followers answer with
        // redirects, which correct the guess for later fetches.
        let mut recipients = Vec::from_iter(server.presumed_leader(source_group, ctx.id));
        if blocked.is_retrying() {
            recipients.extend(server.machines(source_group).iter().copied());
            recipients.sort();
            recipients.dedup();
        }
        for to in recipients {
            let key = key.clone();
            Self::deliver(
                server,
                to,
                Message::Fetch { group: source_group, shard: blocked.routed.shard, epoch, key },
                ctx,
            );
        }
    }

    /// Retries the group's requests whose data has arrived.
    pub(super) fn unblock_requests(server: &mut Server, group: GroupId) {
        if server.handler.blocked.is_empty() {
            return;
        }
        let Some(replica) = server.replica(group) else { return };
        let state = replica.state().clone();
        let store = &state.store;
        let is_still_blocked = |blocked: &BlockedRequest| {
            let routed = &blocked.routed;
            if routed.group != group {
                return true;
            }
            let key = &routed.request.operation.key;
            match blocked.awaited {
                Awaited::Shard { epoch } => store.epoch() < epoch || store.awaits(routed.shard),
                Awaited::Key => KvService::pending_fetch_source(store, routed.shard, key).is_some(),
            }
        };
        let (blocked, unblocked): (Vec<BlockedRequest>, Vec<BlockedRequest>) =
            core::mem::take(&mut server.handler.blocked).into_iter().partition(is_still_blocked);
        server.handler.blocked = blocked;
        for request in unblocked {
            request.routed.retry(server);
        }
    }

    /// Drops the requests that have waited too long, and repeats the unanswered fetches of the
    /// others.
    pub(super) fn retry_fetches(server: &mut Server, ctx: &mut ProcessContext<'_>) {
        let now = ctx.now;
        server.handler.blocked.retain(|blocked| now.since(blocked.since) < MAX_BLOCK_TIME);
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
        migration: MigrationId,
        key: &Key,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(replica) = server.local_leader(group) else {
            let leader = server.remote_leader(group, ctx.id);
            return server.send_or_loopback(to, ShardingMessage::Redirect { group, leader }, ctx);
        };
        let store = &replica.state().store;
        let requested = store.outgoing_shards().find(|outgoing| outgoing.migration() == migration);
        let Some(outgoing) = requested.cloned() else { return };
        // An empty batch tells the target that the key does not exist.
        let items: Vec<_> =
            outgoing.data.old_versions(key).chain(outgoing.data.item(key)).cloned().collect();
        let cursor = CopyCursor::default();
        let batch = KvBatch { requested_key: Some(key.clone()), ..KvBatch::new(items) };
        let step = CopyStep { batch, end: cursor.clone(), handoff: None, is_final: false };
        let chunk = MigrationChunk::new(&outgoing, &cursor, step);
        server.send_or_loopback(to, ShardingMessage::Chunk(Rc::new(chunk)), ctx);
    }
}
