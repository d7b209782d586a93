//! One round of a job's requests: routing, redirects, retransmission and hedging.

use super::router::Router;
use crate::Message;
use crate::event::Peer;
use crate::machine::ProcessContext;
use crate::message::{CallId, MetadataCall, ShardCall, ShardReply};
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_sharding::configuration::{ReplicaGroup, ShardId};
use shardlab_sql::gateway::{Responses, Round};
use shardlab_sql::metadata::{MetadataReply, MetadataResponse};
use shardlab_sql::shard::{ShardRequest, ShardResponse};
use shardlab_sql::txn::TxnId;

/// Added to the delay with each further rejection of a request.
const REDIRECT_BACKOFF: Duration = Duration::millis(2);
/// A lock wait is expected to be long, so it is retransmitted after this percentage of the timeout.
pub(super) const LOCK_WAIT_PERCENT: u32 = 300;

#[derive(Clone, Debug)]
pub(super) struct PendingRound {
    pub(super) started_at: Time,
    pub(super) slots: Vec<RequestSlot>,
    /// The unanswered metadata call, and when to retransmit it.
    metadata_call: Option<(MetadataCall, Time)>,
    metadata_replies: Vec<MetadataReply>,
}

/// One shard request of a round.
#[derive(Clone, Debug)]
pub(crate) struct RequestSlot {
    pub(crate) call: Rc<ShardCall>,
    /// Differs from the call's shard after a read of reference tables has failed over.
    pub(super) planned_shard: ShardId,
    /// The stage of the distributed plan that the request executes, if any.
    pub(crate) stage: Option<u32>,
    /// The reply and its latency.
    pub(crate) reply: Option<(Rc<ShardReply>, Duration)>,
    /// Whether the second replica answered first; `None` if the read was not hedged.
    pub(super) hedge_won: Option<bool>,
    /// Every copy of the request that was sent.
    pub(crate) sent_to: Vec<(GroupId, NodeId)>,
    /// The next attempt and its time; `None` once the slot is answered or skipped.
    next: Option<(Attempt, Time)>,
    /// The last attempt went to all replicas, so the followers' rejections are no news.
    was_broadcast: bool,
    rejections: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    Leader,
    Nearest,
    Hedge,
    /// No leader is known, or the presumed one is silent.
    Broadcast,
}

impl RequestSlot {
    fn send(&mut self, attempt: Attempt, router: &Router, ctx: &mut ProcessContext<'_>) {
        if attempt == Attempt::Broadcast
            && matches!(self.call.request, ShardRequest::Run { any_shard: true, .. })
        {
            let call = Rc::make_mut(&mut self.call);
            call.shard = ShardId((call.shard.0 + 1) % call.context.settings.shards as u16);
        }
        let already_sent = self.sent_to.len();
        match attempt {
            Attempt::Leader => self.sent_to.extend(router.presumed_leader(self.call.shard)),
            Attempt::Nearest => self.sent_to.extend(router.nearby_replica(ctx.id, &self.call, 0)),
            Attempt::Hedge => self.sent_to.extend(router.nearby_replica(ctx.id, &self.call, 1)),
            Attempt::Broadcast => self.sent_to.extend(router.candidates(self.call.shard)),
        }
        for (group, node) in &self.sent_to[already_sent..] {
            ctx.send(*node, Message::Shard(*group, Rc::clone(&self.call)));
        }
        self.was_broadcast = attempt == Attempt::Broadcast;
        self.hedge_won = self.hedge_won.or((attempt == Attempt::Hedge).then_some(false));
        let percent = if matches!(self.call.request, ShardRequest::AwaitLock(_)) {
            LOCK_WAIT_PERCENT
        } else {
            100
        };
        self.next = Some(match router.hedge_delay().filter(|_| attempt == Attempt::Nearest) {
            Some(delay) => (Attempt::Hedge, ctx.now + delay),
            None => {
                (Attempt::Broadcast, ctx.now + router.config.retransmit_timeout().scaled(percent))
            }
        });
    }

    /// Schedules another attempt after a rejection: at once the first time, then ever later.
    fn redirect(&mut self, attempt: Attempt, router: &Router, now: Time) {
        let (delay, limit) = (
            Duration(REDIRECT_BACKOFF.0 * u64::from(self.rejections)),
            router.config.retransmit_timeout().scaled(25),
        );
        self.rejections += 1;
        // Hints can lead in a circle, so a long chase includes the configured owner.
        self.next = Some((
            if delay > limit { Attempt::Broadcast } else { attempt },
            now + delay.min(limit),
        ));
    }
}

impl PendingRound {
    /// Sends a round, except for its requests to `skipped` shards.
    pub(super) fn start(
        id: CallId,
        round: Round,
        stages: &[usize],
        skipped: &[Peer],
        router: &mut Router,
        ctx: &mut ProcessContext<'_>,
    ) -> Self {
        let context = Rc::new(round.context);
        let start_slot = |(index, (shard, request)): (usize, (usize, ShardRequest))| {
            let (id, shard) = (CallId { slot: index as u32, ..id }, ShardId(shard as u16));
            let call = Rc::new(ShardCall {
                id,
                shard,
                context: Rc::clone(&context),
                size: request.size(),
                request,
            });
            let attempt = if call.is_stale_read() { Attempt::Nearest } else { Attempt::Leader };
            let stage = stages.get(index).map(|stage| *stage as u32);
            let mut slot = RequestSlot {
                call,
                planned_shard: shard,
                stage,
                reply: None,
                hedge_won: None,
                sent_to: Vec::new(),
                next: None,
                was_broadcast: false,
                rejections: 0,
            };
            if !skipped.contains(&Peer::Shard(shard)) {
                slot.send(attempt, router, ctx);
            }
            slot
        };
        let slots = round.shards.into_iter().enumerate().map(start_slot).collect();
        let call = (!round.metadata.is_empty())
            .then(|| router.calls.open(id, round.metadata.into(), round.sent_after));
        router.queued_metadata.extend(call.clone());
        let metadata_call = call.map(|call| (call, ctx.now + router.config.retransmit_timeout()));
        Self { started_at: ctx.now, slots, metadata_call, metadata_replies: Vec::new() }
    }

    /// The time of the next retransmission; `None` if the round is complete.
    pub(super) fn next_attempt(&self) -> Option<Time> {
        let slots = self.slots.iter().filter_map(|slot| slot.next).map(|(_, at)| at);
        slots.chain(self.metadata_call.as_ref().map(|(_, at)| *at)).min()
    }

    pub(super) fn retransmit(&mut self, router: &mut Router, ctx: &mut ProcessContext<'_>) {
        for slot in &mut self.slots {
            if let Some((attempt, _)) = slot.next.filter(|(_, at)| *at <= ctx.now) {
                slot.send(attempt, router, ctx);
            }
        }
        if let Some((call, at)) = self.metadata_call.as_mut().filter(|(_, at)| *at <= ctx.now) {
            *at = ctx.now + router.config.retransmit_timeout();
            router.forget_controller_leader();
            router.queued_metadata.retain(|queued| queued.id != call.id);
            router.queued_metadata.push(call.clone());
        }
    }

    fn unanswered(&mut self, id: CallId) -> Option<&mut RequestSlot> {
        self.slots.get_mut(id.slot as usize).filter(|slot| slot.next.is_some())
    }

    pub(super) fn on_reply(
        &mut self,
        from: NodeId,
        reply: Rc<ShardReply>,
        router: &mut Router,
        ctx: &mut ProcessContext<'_>,
    ) {
        let latency = ctx.now.since(self.started_at);
        let Some(slot) = self.unanswered(reply.id) else { return };
        if slot.call.is_stale_read() {
            router.read_latencies.add(latency);
        } else if !matches!(slot.call.request, ShardRequest::Run { any_shard: true, .. }) {
            router.set_leader(slot.call.shard, reply.group, from);
        }
        if let Some(won) = &mut slot.hedge_won {
            *won = slot.sent_to.first().is_some_and(|(_, first)| *first != from);
            slot.sent_to
                .iter()
                .filter(|(_, node)| *node != from)
                .for_each(|(_, node)| ctx.send(*node, Message::Cancel(reply.id)));
        }
        (slot.reply, slot.next) = (Some((reply, latency)), None);
    }

    pub(super) fn on_not_leader(
        &mut self,
        id: CallId,
        leader: Option<NodeId>,
        router: &mut Router,
        ctx: &ProcessContext<'_>,
    ) {
        let Some(slot) = self.unanswered(id).filter(|slot| !slot.was_broadcast) else { return };
        if let Some(((group, _), leader)) = slot.sent_to.last().zip(leader) {
            router.set_leader(slot.call.shard, *group, leader);
        }
        slot.redirect(
            if leader.is_some() { Attempt::Leader } else { Attempt::Broadcast },
            router,
            ctx.now,
        );
    }

    pub(super) fn on_not_served(
        &mut self,
        id: CallId,
        holder: Option<&ReplicaGroup>,
        router: &mut Router,
        ctx: &ProcessContext<'_>,
    ) {
        let Some(slot) = self.unanswered(id) else { return };
        router.set_holder(slot.call.shard, holder);
        slot.redirect(Attempt::Leader, router, ctx.now);
    }

    pub(super) fn on_metadata(
        &mut self,
        id: CallId,
        replies: &[MetadataReply],
        router: &mut Router,
        ctx: &ProcessContext<'_>,
    ) {
        let is_answer = |(call, _): &mut (MetadataCall, Time)| call.id == id && !replies.is_empty();
        let Some((call, _)) = self.metadata_call.take_if(is_answer) else { return };
        if let [MetadataReply { now, response: Ok(MetadataResponse::Outdated), .. }] = replies {
            let renewed =
                router.calls.open(CallId { slot: id.slot + 1, ..id }, call.requests, *now);
            router.queued_metadata.push(renewed.clone());
            self.metadata_call = Some((renewed, ctx.now + router.config.retransmit_timeout()));
        } else {
            self.metadata_replies = replies.to_vec();
        }
    }

    /// Whether the round waits for a lock that this transaction holds.
    pub(super) fn is_blocked_by(&self, txn: TxnId) -> bool {
        self.slots.iter().any(|slot| match &slot.call.request {
            ShardRequest::AwaitLock(blockers) => blockers.iter().any(|blocker| blocker.id == txn),
            _ => false,
        })
    }

    pub(super) fn unresponsive(&self) -> Vec<Peer> {
        let shards = self
            .slots
            .iter()
            .filter(|slot| slot.next.is_some())
            .map(|slot| Peer::Shard(slot.call.shard));
        let peers: BTreeSet<Peer> =
            shards.chain(self.metadata_call.as_ref().map(|_| Peer::Controller)).collect();
        peers.into_iter().collect()
    }

    /// A shard that has not answered contributes no rows.
    pub(super) fn into_responses(self) -> Responses {
        let response = |slot: RequestSlot| {
            slot.reply.map_or(ShardResponse::Rows(Vec::new()), |(reply, _)| {
                Rc::unwrap_or_clone(reply).response
            })
        };
        Responses {
            shards: self.slots.into_iter().map(response).collect(),
            metadata: self.metadata_replies,
        }
    }
}
