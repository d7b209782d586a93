//! Request forwarding while a shard migrates between Raft groups, enabled by the scenario option
//! `forward`. The target queues requests until the shard arrives, and the source forwards
//! those that come after it has handed the shard off. Responses go directly to the client.
//!
//! Configurations assign shards to groups and are numbered by *epoch*. A shard's *owner* is the
//! group so assigned; its *holder* is the group that has its data, which may be a previous owner.
//!
//! Forwarding is safe because the network may delay or duplicate any request anyway. A forwarded
//! request carries the sender's epoch. A group with an older configuration might send it back, so
//! it queues the request until it reaches that epoch.
//!
//! A previous owner that lags behind may still serve the shard, so a copy of the request *searches*
//! for it. If both execute, the shard's deduplication table suppresses the second execution.

use super::{KvHandler, Server};
use crate::app::KvService;
use crate::configuration::ShardId;
use crate::data::ClientRequest;
use crate::machine::ProcessContext;
use crate::message::{ForwardedRequest, Message, ShardEvent, ShardingMessage};
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::OpKind;

const MAX_SEARCH_HOPS: u32 = 3;

impl KvHandler {
    pub(super) fn not_served_reply(
        server: &Server,
        request: &ClientRequest,
        group: GroupId,
        shard: ShardId,
    ) -> Message {
        let (epoch, hint) = server.routing_hint(group, shard, Some(&request.operation.key));
        Message::NotServed { op: request.op, epoch, hint }
    }

    /// Scans are never forwarded, because the client must know which group answered for each shard.
    pub(super) fn should_forward(&self, request: &ClientRequest) -> bool {
        self.config.features.forward_requests && !matches!(request.operation.kind, OpKind::Scan(_))
    }

    /// Handles a request for a shard not served here. `forwarded_by` is the previous hop and its
    /// epoch.
    pub(super) fn forward_or_queue(
        server: &mut Server,
        client: NodeId,
        (group, shard): (GroupId, ShardId),
        request: &Rc<ClientRequest>,
        forwarded_by: Option<(GroupId, u32)>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let config =
            server.local_leader(group).and_then(|it| it.state().store.configuration().cloned());
        let Some(config) = config else { return };
        let sender_epoch = forwarded_by.map_or(0, |(_, sender_epoch)| sender_epoch);
        let to =
            config.owner(shard).filter(|owner| *owner != group && config.epoch >= sender_epoch);
        ctx.trace(ShardEvent::Forwarded { shard, key: request.operation.key.clone(), to });
        let (request, via) = (request.clone(), group);
        let forward = ForwardedRequest {
            client,
            group,
            request,
            epoch: config.epoch,
            may_relay_to_leader: true,
            via,
            hops_left: None,
        };
        // Queue the request if this group owns the shard, or has not reached the sender's epoch.
        let Some(owner) = to else {
            Self::block_on_shard(
                server,
                client,
                (group, shard),
                &forward.request,
                sender_epoch.max(config.epoch),
                ctx,
            );
            let sender = forwarded_by.map_or(group, |(sender, _)| sender);
            return Self::search_previous_owner(
                server,
                &forward,
                (shard, sender),
                MAX_SEARCH_HOPS,
                ctx,
            );
        };
        // If the shard was reassigned repeatedly, its data may not have reached `owner` yet.
        Self::search_previous_owner(
            server,
            &ForwardedRequest { via: owner, ..forward.clone() },
            (shard, owner),
            MAX_SEARCH_HOPS,
            ctx,
        );
        let Some(target) = server.presumed_leader(owner, ctx.id) else { return };
        ctx.send(target, Message::Forward(Box::new(ForwardedRequest { group: owner, ..forward })));
        // Update the client's routing.
        ctx.send(client, Message::Sharding(ShardingMessage::Configurations([config].into())));
    }

    /// Sends a copy to the shard's likely holder, unless that is `visited`, a group that already
    /// gets the request, or `hops_left` is zero. In an original request, `via` is the group that
    /// forwarded it; in a copy, it is the group that has the original.
    fn search_previous_owner(
        server: &Server,
        forwarded: &ForwardedRequest,
        (shard, visited): (ShardId, GroupId),
        hops_left: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        let holder = server
            .likely_holder(forwarded.group, shard, Some(&forwarded.request.operation.key))
            .map(|(holder, _)| holder);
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
            if let Some(leader) =
                server.remote_leader(group, ctx.id).filter(|_| may_relay_to_leader)
            {
                let relayed = ForwardedRequest { may_relay_to_leader: false, ..forwarded.clone() };
                ctx.send(leader, Message::Forward(Box::new(relayed)));
            }
            return;
        };
        let store = &replica.state().store;
        let shard = KvService::shard_for(store, request);
        if store.serves(shard) {
            server.defer(group, (client, request.clone()));
            return server.schedule_tasks(ctx);
        }
        match hops_left {
            // Only a copy that searches for a previous owner has a hop budget.
            Some(hops_left) => {
                Self::search_previous_owner(
                    server,
                    forwarded,
                    (shard, via),
                    hops_left.saturating_sub(1),
                    ctx,
                );
            }
            None => Self::forward_or_queue(
                server,
                client,
                (group, shard),
                request,
                Some((via, epoch)),
                ctx,
            ),
        }
    }
}
