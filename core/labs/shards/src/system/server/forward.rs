//! Forwards the requests for a migrating shard instead of rejecting them, if a scenario has the
//! option `forward`.
//!
//! A rejection costs the client a round trip and often a backoff. With forwarding, the source
//! passes on the requests that arrive after it has handed the shard off, and the target queues them
//! until the shard arrives. For example, g1 forwards a write to g2, which holds it for a few
//! milliseconds, executes it and responds directly to the client.
//!
//! Groups adopt configurations at different times, which causes two problems. First, the recipient
//! may still take the sender for the owner, and would send the request back. A forwarded request
//! therefore carries the sender's epoch, and a recipient that is behind queues it until it has
//! adopted that epoch.
//!
//! Second, the shard may not be on its way yet. If s0 is assigned to g1, then g2 and then g3, g1
//! may still serve it while a request waits at g3. A group that forwards or queues a request
//! therefore also sends a copy that *searches* for the previous owner which holds the shard.
//!
//! Both are safe because the network may delay or duplicate any request anyway. If the original and
//! the copy both reach the shard, its deduplication table suppresses the second execution. The
//! [crate documentation](crate) defines owners, holders and epochs.

use super::{KvHandler, RoutedRequest, Server};
use crate::configuration::ShardId;
use crate::routing_hint::Rejection;
use crate::system::app::KvService;
use crate::system::data::ClientRequest;
use crate::system::machine::ProcessContext;
use crate::system::message::{ForwardedRequest, Message, ShardEvent, ShardingMessage};
use alloc::boxed::Box;
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::OpKind;

/// The number of groups that a search for a previous owner may visit.
const MAX_SEARCH_HOPS: u32 = 3;

/// The group that forwarded a request, and the epoch that it had adopted.
#[derive(Clone, Copy)]
pub(super) struct PreviousHop {
    group: GroupId,
    epoch: u32,
}

impl KvHandler {
    pub(super) fn not_served_reply(
        server: &Server,
        request: &ClientRequest,
        group: GroupId,
        shard: ShardId,
    ) -> Message {
        let Rejection { epoch, hint } =
            server.rejection(group, shard, Some(&request.operation.key));
        Message::NotServed { op: request.op, epoch, hint }
    }

    /// Scans are never forwarded, because the client must know which group answered for each shard.
    pub(super) fn should_forward(&self, request: &ClientRequest) -> bool {
        self.config.features.forward_requests && !matches!(request.operation.kind, OpKind::Scan(_))
    }

    /// Handles a request for a shard that is not served here. `previous_hop` is `None` if the
    /// request comes from its client.
    pub(super) fn forward_or_queue(
        server: &mut Server,
        routed: RoutedRequest,
        previous_hop: Option<PreviousHop>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let RoutedRequest { client, group, shard, .. } = routed;
        let Some(replica) = server.local_leader(group) else { return };
        let Some(config) = replica.state().store.configuration().cloned() else { return };
        let sender_epoch = previous_hop.map_or(0, |hop| hop.epoch);
        // A group that is behind the sender knows an outdated owner, perhaps the sender itself.
        let is_up_to_date = config.epoch >= sender_epoch;
        let next_owner = config.owner(shard).filter(|owner| *owner != group && is_up_to_date);
        let key = routed.request.operation.key.clone();
        ctx.trace(ShardEvent::Forwarded { shard, key, to: next_owner });
        let forward = ForwardedRequest {
            client,
            group,
            request: routed.request.clone(),
            epoch: config.epoch,
            may_relay_to_leader: true,
            via: group,
            hops_left: None,
        };
        // Queue the request if this group owns the shard, or has not reached the sender's epoch.
        let Some(owner) = next_owner else {
            Self::block_on_shard(server, routed, sender_epoch.max(config.epoch), ctx);
            let sender = previous_hop.map_or(group, |hop| hop.group);
            return Self::search_previous_owner(
                server,
                &forward,
                shard,
                sender,
                MAX_SEARCH_HOPS,
                ctx,
            );
        };
        // If the shard was reassigned repeatedly, its data may not have reached `owner` yet.
        // The copy names `owner` as the group that has the original, so the search skips it.
        let search = ForwardedRequest { via: owner, ..forward.clone() };
        Self::search_previous_owner(server, &search, shard, owner, MAX_SEARCH_HOPS, ctx);
        let Some(target) = server.presumed_leader(owner, ctx.id) else { return };
        ctx.send(target, Message::Forward(Box::new(ForwardedRequest { group: owner, ..forward })));
        // Update the client's routing.
        ctx.send(client, Message::Sharding(ShardingMessage::Configurations([config].into())));
    }

    /// Sends a copy of the request to the shard's likely holder, which may still serve it.
    ///
    /// No copy goes to `visited`, a group that has seen the request or is about to. The search also
    /// ends when `hops_left` is zero, since groups at different epochs could name each other.
    fn search_previous_owner(
        server: &Server,
        forwarded: &ForwardedRequest,
        shard: ShardId,
        visited: GroupId,
        hops_left: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        let holder = server
            .likely_holder(forwarded.group, shard, Some(&forwarded.request.operation.key))
            .map(|holder| holder.group);
        let Some(holder) = holder.filter(|holder| hops_left > 0 && holder.id != visited) else {
            return;
        };
        ctx.trace(ShardEvent::Forwarded {
            shard,
            key: forwarded.request.operation.key.clone(),
            to: Some(holder.id),
        });
        // The previous owner's leader is unknown, so send to all its replicas.
        let copy = ForwardedRequest {
            group: holder.id,
            may_relay_to_leader: false,
            hops_left: Some(hops_left),
            ..forwarded.clone()
        };
        for machine in holder.machines.iter() {
            ctx.send(*machine, Message::Forward(Box::new(copy.clone())));
        }
    }

    /// Executes a forwarded request if the shard is served here. Otherwise an original is forwarded
    /// again or queued, whereas a searching copy only continues its search.
    pub(super) fn on_forwarded(
        server: &mut Server,
        forwarded: &ForwardedRequest,
        ctx: &mut ProcessContext<'_>,
    ) {
        let ForwardedRequest {
            client,
            group,
            ref request,
            epoch,
            may_relay_to_leader,
            via,
            hops_left,
        } = *forwarded;
        let Some(replica) = server.local_leader(group) else {
            // A follower relays the request to its leader, but only once.
            if may_relay_to_leader && let Some(leader) = server.remote_leader(group, ctx.id) {
                let relayed = ForwardedRequest { may_relay_to_leader: false, ..forwarded.clone() };
                ctx.send(leader, Message::Forward(Box::new(relayed)));
            }
            return;
        };
        let store = &replica.state().store;
        let shard = KvService::shard_for(store, request);
        let routed = RoutedRequest { client, group, shard, request: request.clone() };
        if store.serves(shard) {
            routed.retry(server);
            return server.schedule_tasks(ctx);
        }
        match hops_left {
            // Only a copy that searches for a previous owner has a hop budget.
            Some(hops_left) => {
                Self::search_previous_owner(
                    server,
                    forwarded,
                    shard,
                    via,
                    hops_left.saturating_sub(1),
                    ctx,
                );
            }
            None => {
                Self::forward_or_queue(
                    server,
                    routed,
                    Some(PreviousHop { group: via, epoch }),
                    ctx,
                );
            }
        }
    }
}
