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

use super::{Server, Task};
use crate::configuration::{CONFIG_BATCH_SIZE, Configuration, ReplicaGroup, ShardId};
use crate::data::ClientRequest;
use crate::machine::ProcessContext;
use crate::message::{ForwardedRequest, Message, ShardEvent};
use crate::routing_hint::RoutingHint;
use crate::store::ShardPhase;
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::OpKind;
use shardlab_storage::Key;

const MAX_SEARCH_HOPS: u32 = 3;

impl Server {
    pub(super) fn not_served_reply(
        &self,
        request: &ClientRequest,
        group: GroupId,
        shard: ShardId,
    ) -> Message {
        let epoch = self.host.replica(group).map_or(0, |it| it.state().store.epoch());
        let holder = self.likely_holder(group, shard, &request.operation.key);
        let hint = Rc::new(RoutingHint { group, shard, holder });
        Message::NotServed { op: request.op, epoch, hint }
    }

    /// The shard's likely holder: the migration's source if `group` awaits the shard, else the
    /// group to which `group` recently sent it, else its owner.
    ///
    /// Also returns the first epoch that could assign the shard away from that holder. A group
    /// hands a shard off only once it *adopts* (applies) such a configuration.
    fn likely_holder(
        &self,
        group: GroupId,
        shard: ShardId,
        key: &Key,
    ) -> Option<(ReplicaGroup, u32)> {
        let store = &self.host.replica(group)?.state().store;
        let config = store.configuration()?;
        // Range shards (regions) split and merge, so look up the key's shard in each epoch.
        let owner =
            |it: &Configuration| it.owner(if it.regions.is_some() { it.shard(key) } else { shard });
        let owned_before_change = |pair: &&[Rc<Configuration>]| owner(&pair[0]) == Some(group);
        let adopted = self.configurations.get(..config.epoch as usize).unwrap_or_default();
        let (id, handoff_epoch) = match store.shard(shard).map(|it| it.phase) {
            Some(ShardPhase::Awaited(from)) => (from, config.epoch),
            _ => {
                // Each pair is two consecutive configurations. Only recent ones are searched.
                let handoff =
                    adopted.windows(2).rev().take(CONFIG_BATCH_SIZE).find(owned_before_change);
                let holder_config = handoff.map_or(config, |pair| &pair[1]);
                (owner(holder_config).filter(|owner| *owner != group)?, holder_config.epoch + 1)
            }
        };
        let holder =
            self.configurations.iter().rev().chain([config]).find_map(|it| it.group(id))?;
        Some((holder.clone(), handoff_epoch))
    }

    /// Scans are never forwarded, because the client must know which group answered for each shard.
    pub(super) fn should_forward(&self, request: &ClientRequest) -> bool {
        self.config.features.forward_requests && !matches!(request.operation.kind, OpKind::Scan(_))
    }

    /// Handles a request for a shard not served here. `forwarded_by` is the previous hop and its
    /// epoch.
    pub(super) fn forward_or_queue(
        &mut self,
        client: NodeId,
        (group, shard): (GroupId, ShardId),
        request: &Rc<ClientRequest>,
        forwarded_by: Option<(GroupId, u32)>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let config =
            self.local_leader(group).and_then(|it| it.state().store.configuration().cloned());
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
            self.block_on_shard(
                client,
                (group, shard),
                &forward.request,
                sender_epoch.max(config.epoch),
                ctx,
            );
            let sender = forwarded_by.map_or(group, |(sender, _)| sender);
            return self.search_previous_owner(&forward, (shard, sender), MAX_SEARCH_HOPS, ctx);
        };
        // If the shard was reassigned repeatedly, its data may not have reached `owner` yet.
        self.search_previous_owner(
            &ForwardedRequest { via: owner, ..forward.clone() },
            (shard, owner),
            MAX_SEARCH_HOPS,
            ctx,
        );
        let Some(target) = self.presumed_leader(owner, ctx.id) else { return };
        ctx.send(target, Message::Forward(Box::new(ForwardedRequest { group: owner, ..forward })));
        // Update the client's routing.
        ctx.send(client, Message::Configurations([config].into()));
    }

    /// Sends a copy to the shard's likely holder, unless that is `visited`, a group that already
    /// gets the request, or `hops_left` is zero. In an original request, `via` is the group that
    /// forwarded it; in a copy, it is the group that has the original.
    fn search_previous_owner(
        &self,
        forwarded: &ForwardedRequest,
        (shard, visited): (ShardId, GroupId),
        hops_left: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        let holder = self
            .likely_holder(forwarded.group, shard, &forwarded.request.operation.key)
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
        &mut self,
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
        let Some(replica) = self.local_leader(group) else {
            // A follower relays the request to its leader, but only once.
            if let Some(leader) = self.remote_leader(group, ctx.id).filter(|_| may_relay_to_leader)
            {
                let relayed = ForwardedRequest { may_relay_to_leader: false, ..forwarded.clone() };
                ctx.send(leader, Message::Forward(Box::new(relayed)));
            }
            return;
        };
        let store = &replica.state().store;
        let shard = store.shard_for(request);
        if store.serves(shard) {
            self.tasks.push_back(Task::Client(client, group, request.clone()));
            return self.schedule_tasks(ctx);
        }
        match hops_left {
            // Only a copy that searches for a previous owner has a hop budget.
            Some(hops_left) => {
                self.search_previous_owner(
                    forwarded,
                    (shard, via),
                    hops_left.saturating_sub(1),
                    ctx,
                );
            }
            None => self.forward_or_queue(client, (group, shard), request, Some((via, epoch)), ctx),
        }
    }
}
