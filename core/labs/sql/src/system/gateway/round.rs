//! One round of a job's requests: routing, redirects, retransmission and hedging.
//!
//! A job wants one answer to each request of a round, but messages get lost, leaders change and
//! shards move. Each request therefore has a *slot*, which schedules its next attempt until it is
//! answered. The first attempt goes to the presumed leader, or for a follower read to the nearest
//! replica. A rejection redirects the request. If the recipient falls silent, the request goes to
//! every replica that may have the shard.
//!
//! Shards recognize duplicates, but each one costs CPU time. A recipient that goes on serving other
//! requests is probably just busy, so it alone gets another copy, and only after the timeout and
//! within the budget that the router's `RetransmissionPolicy` sets.
//!
//! For example, if n1 has crashed and n2 now leads its group, a request goes to n1, times out, and
//! is broadcast to n1, n2 and n3. The rejection by n3 is ignored, and n2's reply teaches the router
//! the new leader. The round never gives up; `task` enforces the deadline.

use super::router::{Replica, Router};
use crate::Message;
use crate::system::event::Peer;
use crate::system::machine::ProcessContext;
use crate::system::message::{CallId, MetadataCall, ShardCall, ShardReply};
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::machine::Admission;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_sharding::configuration::{ReplicaGroup, ShardId};
use shardlab_sql::gateway::{Responses, Round, RoutedRequest};
use shardlab_sql::metadata::{MetadataReply, MetadataResponse};
use shardlab_sql::shard::{ShardRequest, ShardResponse};
use shardlab_sql::txn::TxnId;
use smallvec::SmallVec;

/// Added to the delay with each further rejection of a request.
const REDIRECT_BACKOFF: Duration = Duration::millis(2);
/// A lock wait is expected to be long, so it is retransmitted only after this percentage of the
/// usual retransmission timeout.
pub(super) const LOCK_WAIT_PERCENT: u32 = 300;

/// The same for the requests of schema jobs. They go to all shards at once, so their copies would
/// swamp a machine that is merely busy.
const JOB_REQUEST_PERCENT: u32 = 300;

/// A round that has been sent, and the answers that have arrived so far.
#[derive(Clone, Debug)]
pub(super) struct PendingRound {
    pub(super) started_at: Time,
    /// See [`RoundTerms::deadline`].
    deadline: Option<Time>,
    pub(super) slots: Vec<RequestSlot>,
    /// `None` once the call has been answered, or if the round has none.
    metadata_call: Option<AwaitedMetadata>,
    metadata_replies: Vec<MetadataReply>,
}

#[derive(Clone, Debug)]
struct AwaitedMetadata {
    call: MetadataCall,
    retransmit_at: Time,
}

impl AwaitedMetadata {
    /// Adds the call to the router's next batch.
    fn queue(call: MetadataCall, router: &mut Router, now: Time) -> Self {
        router.queued_metadata.push(call.clone());
        Self { call, retransmit_at: now + router.metadata_timeout() }
    }
}

/// One shard request of a round.
#[derive(Clone, Debug)]
pub(crate) struct RequestSlot {
    pub(crate) call: Rc<ShardCall>,
    /// Differs from the call's shard after a read of reference tables has failed over.
    pub(super) planned_shard: ShardId,
    /// The stage of the distributed plan that the request executes, if any.
    pub(crate) stage: Option<u32>,
    pub(crate) reply: Option<Rc<ShardReply>>,
    /// The time from the start of the round to the reply; `None` without a reply.
    pub(crate) latency: Option<Duration>,
    /// Whether the second replica answered first; `None` if the read was not hedged.
    pub(super) hedge_won: Option<bool>,
    /// Every copy of the request that was sent.
    pub(crate) sent_to: SmallVec<Replica, 2>,
    /// `None` once the slot is answered or skipped.
    next: Option<NextAttempt>,
    /// The latest copy that went to a replica which was expected to answer it.
    awaited_copy: Option<SentCopy>,
    /// The last attempt went to all replicas, so the followers' rejections are no news.
    was_broadcast: bool,
    rejections: u32,
}

/// Where to send a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    Leader,
    /// The nearest replica, for a follower read.
    Nearest,
    /// The second nearest replica, because the nearest is slow.
    Hedge,
    /// Every replica that may have the shard, because no leader is known.
    Broadcast,
    /// Whoever needs another copy, because the request is still unanswered (see `retransmit`).
    Retransmit,
}

#[derive(Clone, Copy, Debug)]
struct SentCopy {
    to: NodeId,
    at: Time,
}

#[derive(Clone, Copy, Debug)]
struct NextAttempt {
    attempt: Attempt,
    due_at: Time,
}

impl RequestSlot {
    /// Makes an attempt, and schedules the next one in case it gets no answer. The task gives up at
    /// `deadline`.
    fn send(
        &mut self,
        attempt: Attempt,
        deadline: Option<Time>,
        router: &mut Router,
        ctx: &mut ProcessContext<'_>,
    ) {
        let already_sent = self.sent_to.len();
        match attempt {
            Attempt::Leader => self.sent_to.extend(router.presumed_leader(self.call.shard)),
            Attempt::Nearest => {
                self.sent_to.extend(router.nearby_replica(ctx.id, &self.call, /* rank */ 0));
            }
            Attempt::Hedge => {
                self.sent_to.extend(router.nearby_replica(ctx.id, &self.call, /* rank */ 1));
                self.hedge_won.get_or_insert(false);
            }
            Attempt::Broadcast => {
                self.fail_over();
                self.sent_to.extend(router.candidates(self.call.shard));
            }
            Attempt::Retransmit => self.retransmit(router, ctx.now),
        }
        if attempt != Attempt::Retransmit {
            self.was_broadcast = attempt == Attempt::Broadcast;
            self.awaited_copy = match self.sent_to[already_sent..] {
                [only] => Some(SentCopy { to: only.node, at: ctx.now }),
                _ => None,
            };
        }
        // A transaction that has begun must be able to end, so only new work can expire.
        let admission = match deadline {
            _ if !self.call.is_new_work => Admission::default(),
            Some(deadline) => Admission::NEW_WORK.within(deadline.since(ctx.now)),
            None => Admission::NEW_WORK,
        };
        for Replica { group, node } in &self.sent_to[already_sent..] {
            ctx.send_with(*node, Message::Shard(*group, Rc::clone(&self.call)), admission);
        }
        // Only the first attempt of a follower read is hedged.
        self.next = Some(match router.hedge_delay() {
            Some(delay) if attempt == Attempt::Nearest => {
                NextAttempt { attempt: Attempt::Hedge, due_at: ctx.now + delay }
            }
            _ => NextAttempt {
                attempt: Attempt::Retransmit,
                due_at: ctx.now + self.check_interval(router),
            },
        });
    }

    /// How often an unanswered request is examined. This is the shortest timeout, whatever has been
    /// measured, so that a busy period does not delay the discovery of a new leader.
    fn check_interval(&self, router: &Router) -> Duration {
        let percent = match self.call.request {
            ShardRequest::AwaitLock(_) => LOCK_WAIT_PERCENT,
            _ if self.call.context.is_background() => JOB_REQUEST_PERCENT,
            _ => 100,
        };
        router.config.retransmit_timeout().scaled(percent)
    }

    /// Adds the recipients of another copy to `sent_to`. There may be none.
    fn retransmit(&mut self, router: &mut Router, now: Time) {
        let is_at_nearest = self.call.is_stale_read() && self.rejections == 0;
        let expected = if is_at_nearest {
            self.sent_to.first().copied()
        } else {
            router.presumed_leader(self.call.shard)
        };
        let last_check = now - self.check_interval(router);
        let recipients: Vec<Replica> = match expected {
            Some(replica) if router.has_replied_since(replica, last_check) => Vec::from([replica]),
            _ => {
                self.fail_over();
                router.candidates(self.call.shard).collect()
            }
        };
        let is_broadcast = recipients.len() != 1 || recipients.first().copied() != expected;
        for replica in recipients {
            let is_expected = Some(replica) == expected;
            let may_be_queued = self.awaited_copy.is_some_and(|SentCopy { to, at }| {
                to == replica.node && !router.retransmission.is_overdue(to, at, now)
            });
            // The shard answers a lock wait when it is repeated, so that copy is no guess.
            let is_poll = is_expected && matches!(self.call.request, ShardRequest::AwaitLock(_));
            if is_poll
                || (!may_be_queued && router.retransmission.try_retransmit(replica.node, now))
            {
                self.sent_to.push(replica);
                self.was_broadcast = is_broadcast;
                if is_expected {
                    self.awaited_copy = Some(SentCopy { to: replica.node, at: now });
                }
            }
        }
    }

    /// Any shard can serve a read of reference tables, so a silent one is replaced by the next.
    fn fail_over(&mut self) {
        if matches!(self.call.request, ShardRequest::Run { any_shard: true, .. }) {
            let call = Rc::make_mut(&mut self.call);
            call.shard = ShardId((call.shard.0 + 1) % call.context.settings.shards as u16);
        }
    }

    /// Schedules another attempt after a rejection: at once the first time, then ever later.
    fn redirect(&mut self, attempt: Attempt, router: &Router, now: Time) {
        let delay = Duration(REDIRECT_BACKOFF.0 * u64::from(self.rejections));
        let max_delay = router.config.retransmit_timeout().scaled(/* percent */ 25);
        self.rejections += 1;
        // Hints can form a cycle, so a long chase ends in a broadcast, which includes the shard's
        // owner.
        let attempt = if delay > max_delay { Attempt::Broadcast } else { attempt };
        self.next = Some(NextAttempt { attempt, due_at: now + delay.min(max_delay) });
    }
}

/// What a task tells the round that it starts.
#[derive(Clone, Copy)]
pub(super) struct RoundTerms {
    pub(super) id: CallId,
    /// The time at which the task gives up, if the shards are to know it.
    pub(super) deadline: Option<Time>,
    /// See [`ShardCall::is_new_work`].
    pub(super) is_new_work: bool,
    pub(super) is_setup: bool,
}

impl PendingRound {
    /// Sends a round, except for its requests to `skipped` shards. `stages` has the plan stage of
    /// each request, if the round belongs to a query.
    pub(super) fn start(
        RoundTerms { id, deadline, is_new_work, is_setup }: RoundTerms,
        round: Round,
        stages: &[usize],
        skipped: &[Peer],
        router: &mut Router,
        ctx: &mut ProcessContext<'_>,
    ) -> Self {
        let context = Rc::new(round.context);
        let start_slot = |(index, RoutedRequest { shard, request }): (usize, RoutedRequest)| {
            let (id, shard) = (CallId { slot: index as u32, ..id }, ShardId(shard as u16));
            let call = Rc::new(ShardCall {
                id,
                shard,
                context: Rc::clone(&context),
                size: request.size(),
                time_limit: deadline.map(|deadline| deadline.since(ctx.now)),
                is_new_work,
                is_setup,
                request,
            });
            let attempt = if call.is_stale_read() { Attempt::Nearest } else { Attempt::Leader };
            let stage = stages.get(index).map(|stage| *stage as u32);
            let mut slot = RequestSlot {
                call,
                planned_shard: shard,
                stage,
                reply: None,
                latency: None,
                hedge_won: None,
                sent_to: SmallVec::new(),
                next: None,
                awaited_copy: None,
                was_broadcast: false,
                rejections: 0,
            };
            if !skipped.contains(&Peer::Shard(shard)) {
                slot.send(attempt, deadline, router, ctx);
            }
            slot
        };
        let slots = round.shards.into_iter().enumerate().map(start_slot).collect();
        let mut metadata_call = None;
        if !round.metadata.is_empty() {
            let call = router.calls.open(id, round.metadata.into(), round.sent_after);
            let call = MetadataCall { is_setup, ..call };
            metadata_call = Some(AwaitedMetadata::queue(call, router, ctx.now));
        }
        Self { started_at: ctx.now, deadline, slots, metadata_call, metadata_replies: Vec::new() }
    }

    /// The time of the next retransmission; `None` if the round is complete.
    pub(super) fn next_attempt(&self) -> Option<Time> {
        let shard_attempts = self.slots.iter().filter_map(|slot| slot.next).map(|next| next.due_at);
        let metadata_attempt = self.metadata_call.as_ref().map(|awaited| awaited.retransmit_at);
        shard_attempts.chain(metadata_attempt).min()
    }

    /// Makes the attempts that are due.
    pub(super) fn retransmit(&mut self, router: &mut Router, ctx: &mut ProcessContext<'_>) {
        for slot in &mut self.slots {
            if let Some(next) = slot.next.filter(|next| next.due_at <= ctx.now) {
                slot.send(next.attempt, self.deadline, router, ctx);
            }
        }
        if let Some(awaited) =
            self.metadata_call.take_if(|awaited| awaited.retransmit_at <= ctx.now)
        {
            self.metadata_call = Some(if router.is_pending(awaited.call.id, ctx.now) {
                AwaitedMetadata {
                    retransmit_at: ctx.now + router.config.retransmit_timeout(),
                    ..awaited
                }
            } else {
                router.forget_controller_leader();
                AwaitedMetadata::queue(awaited.call, router, ctx.now)
            });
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
        // The time of a lock wait or of a job's page says nothing about the next request.
        let is_ordinary = !matches!(slot.call.request, ShardRequest::AwaitLock(_))
            && !slot.call.context.is_background();
        let copy_count = slot.sent_to.iter().filter(|replica| replica.node == from).count();
        if let Some(SentCopy { to, at }) = slot.awaited_copy
            && is_ordinary
            && to == from
            && copy_count == 1
        {
            router.retransmission.on_round_trip(from, ctx.now.since(at));
            if slot.call.is_new_work {
                router.retransmission.on_dequeued(from, at, ctx.now);
            }
        }
        // Any replica answers a follower read, and a read of reference tables may have changed its
        // shard since it was sent. Only the other replies reveal a shard's leader.
        if slot.call.is_stale_read() {
            router.read_latencies.add(latency);
        } else if !matches!(slot.call.request, ShardRequest::Run { any_shard: true, .. }) {
            router.set_leader(slot.call.shard, reply.group, from);
        }
        if let Some(won) = &mut slot.hedge_won {
            *won = slot.sent_to.first().is_some_and(|first| first.node != from);
            for loser in slot.sent_to.iter().filter(|replica| replica.node != from) {
                ctx.send(loser.node, Message::Cancel(reply.id));
            }
        }
        slot.reply = Some(reply);
        slot.latency = Some(latency);
        slot.next = None;
    }

    pub(super) fn on_not_leader(
        &mut self,
        id: CallId,
        from: NodeId,
        leader: Option<NodeId>,
        router: &mut Router,
        ctx: &ProcessContext<'_>,
    ) {
        let Some(slot) = self.unanswered(id) else { return };
        slot.awaited_copy.take_if(|copy| copy.to == from);
        if slot.was_broadcast {
            return;
        }
        if let Some((rejecter, leader)) = slot.sent_to.last().zip(leader) {
            router.set_leader(slot.call.shard, rejecter.group, leader);
        }
        let attempt = if leader.is_some() { Attempt::Leader } else { Attempt::Broadcast };
        slot.redirect(attempt, router, ctx.now);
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

    /// Takes the replies to the metadata call. The service answers `Outdated` if the call might be
    /// a late copy, which only its sender can rule out. The requests are then sent again as a new
    /// call.
    pub(super) fn on_metadata(
        &mut self,
        id: CallId,
        replies: &[MetadataReply],
        router: &mut Router,
        ctx: &ProcessContext<'_>,
    ) {
        let is_answer =
            |awaited: &mut AwaitedMetadata| awaited.call.id == id && !replies.is_empty();
        let Some(AwaitedMetadata { call, .. }) = self.metadata_call.take_if(is_answer) else {
            return;
        };
        if let [MetadataReply { now, response: Ok(MetadataResponse::Outdated), .. }] = replies {
            let renewed =
                router.calls.open(CallId { slot: id.slot + 1, ..id }, call.requests, *now);
            self.metadata_call = Some(AwaitedMetadata::queue(renewed, router, ctx.now));
        } else {
            self.metadata_replies = replies.to_vec();
        }
    }

    /// Whether the round would have been its transaction's first to reach a shard.
    pub(super) fn is_unanswered_new_work(&self) -> bool {
        self.slots.iter().all(|slot| slot.call.is_new_work && slot.reply.is_none())
    }

    pub(super) fn is_lock_wait(&self) -> bool {
        self.slots.iter().any(|slot| matches!(slot.call.request, ShardRequest::AwaitLock(_)))
    }

    /// Whether the round waits for a lock that this transaction holds.
    pub(super) fn is_blocked_by(&self, txn: TxnId) -> bool {
        self.slots.iter().any(|slot| match &slot.call.request {
            ShardRequest::AwaitLock(blockers) => blockers.iter().any(|blocker| blocker.id == txn),
            _ => false,
        })
    }

    /// Whether the round is a lock wait, and the shard has answered that no blockers are left.
    pub(super) fn ends_lock_wait(&self) -> bool {
        self.slots.iter().any(|slot| {
            let response = slot.reply.as_ref().map(|reply| &reply.response);
            matches!(slot.call.request, ShardRequest::AwaitLock(_))
                && matches!(response, Some(ShardResponse::Done))
        })
    }

    /// The shards and the controller, as far as they have not answered.
    pub(super) fn unresponsive(&self) -> Vec<Peer> {
        let unanswered = self.slots.iter().filter(|slot| slot.next.is_some());
        let shards = unanswered.map(|slot| Peer::Shard(slot.call.shard));
        let mut peers: BTreeSet<Peer> = shards.collect();
        if self.metadata_call.is_some() {
            peers.insert(Peer::Controller);
        }
        peers.into_iter().collect()
    }

    /// The answers for the job. A shard that has not answered contributes no rows.
    pub(super) fn into_responses(self) -> Responses {
        let response = |slot: RequestSlot| {
            slot.reply.map_or(ShardResponse::Rows(Vec::new()), |reply| {
                Rc::unwrap_or_clone(reply).response
            })
        };
        Responses {
            shards: self.slots.into_iter().map(response).collect(),
            metadata: self.metadata_replies,
        }
    }
}
