//! The simulator's `Machine` interface for `Host`. See the [module's terms](super#terms).
//!
//! A step hands its input to the groups that it concerns: each item of an envelope to its group, a
//! tick to every group with an expired timer, and a completed write to every group that had a part
//! in it. Their effects accumulate in the outbox, which `finish_step` flushes.
//!
//! `Timer` here is the host's timer type, and `crate::Timer` is that of a single group.

use super::outbox::NodeWriteId;
use super::timer_queue::ScheduledTimer;
use super::{
    App, Config, Durable, Envelope, EnvelopeItem, GroupId, GroupMessage, GroupWrite, Host,
    HostContext, HostEvent, Reply, Request, Timer, WakeReason, Write,
};
use crate::machine::{Reply as RaftReply, Request as RaftRequest};
use crate::{Body, Message, ReplicaId};
use alloc::rc::Rc;
use shardlab_base::machine::{Context, Input, Machine, RequestId};
use shardlab_base::{NodeId, Rng};

impl<A: App> Machine for Host<A> {
    type Config = Rc<Config>;
    type Durable = Durable<A>;
    type Write = Write<A>;
    type Message = Rc<Envelope<A>>;
    type Timer = Timer;
    type Request = Request<A>;
    type Reply = Reply;
    type TraceEvent = HostEvent<A>;

    fn boot(config: &Rc<Config>, durable: &Durable<A>, ctx: &mut Context<'_, Self>) -> Self {
        Self::start(config, durable, ctx)
    }

    fn apply_write(durable: &mut Durable<A>, write: Write<A>) {
        write.apply(durable);
    }

    fn step(&mut self, input: Input<Self>, ctx: &mut Context<'_, Self>) {
        self.timers.set_now(ctx.now);
        // `applied_outputs` holds only the outputs of the commands applied in the current step.
        self.applied_outputs.clear();
        self.applied_count = 0;
        match input {
            Input::Message { from, message } => self.on_envelope(from, &message, ctx),
            Input::Timer(Timer::Tick) => self.on_tick(ctx),
            Input::Timer(Timer::Flush) => self.outbox.flush_due = true,
            Input::Timer(Timer::Apply) => {
                for group in core::mem::take(&mut self.apply_backlog) {
                    self.step_group(group, ctx, |_, _| {});
                }
            }
            Input::Timer(Timer::Stored(batch_seq)) => self.on_stored(batch_seq, ctx),
            Input::Request { id, request } => self.on_request(id, request, ctx),
            // The disk state is unknown until recovery runs.
            Input::WriteFailed(_) => return ctx.halt(),
        }
        self.finish_step(ctx);
    }

    fn tear_write(write: Write<A>, rng: &mut Rng) -> Option<Write<A>> {
        write.tear(rng)
    }

    fn wiped_disk(_: &Self::Config) -> Durable<A> {
        Durable::blank()
    }

    fn corrupt(durable: &mut Durable<A>, rng: &mut Rng) -> bool {
        durable.corrupt(rng)
    }

    fn disk_bytes(durable: &Durable<A>) -> u64 {
        durable.bytes()
    }

    fn message_bytes(message: &Rc<Envelope<A>>) -> u64 {
        message.bytes()
    }

    fn message_entries(message: &Rc<Envelope<A>>) -> u64 {
        message.entry_count()
    }

    fn write_bytes(write: &Write<A>) -> u64 {
        write.bytes()
    }
}

impl<A: App> Host<A> {
    fn on_envelope(&mut self, from: NodeId, envelope: &Envelope<A>, ctx: &mut HostContext<'_, A>) {
        self.record_contact(from, envelope.incarnation, ctx);
        for EnvelopeItem { group, message } in envelope.items.iter() {
            match message {
                GroupMessage::Raft(message) => self.on_message(from, *group, message, ctx),
                GroupMessage::Quiesce { term, to, last } => {
                    self.on_quiesce(from, *group, *term, *to, *last, ctx);
                }
                GroupMessage::CheckQuiesced(term) => self.on_check_quiesced(from, *group, *term),
                GroupMessage::Unquiesce(term) => self.on_unquiesce(from, *group, *term, ctx),
                GroupMessage::ReplicaDestroyed(replica) => {
                    self.on_replica_destroyed(from, *group, *replica, ctx);
                }
            }
        }
        match envelope.liveness {
            Some(heartbeat) => self.on_liveness_heartbeat(from, heartbeat),
            None => self.check_overdue_digest(from),
        }
    }

    fn on_message(
        &mut self,
        from: NodeId,
        group: GroupId,
        message: &Message<A>,
        ctx: &mut HostContext<'_, A>,
    ) {
        if let Some(tombstone) = self.tombstones.get(&group) {
            let reply = GroupMessage::ReplicaDestroyed(tombstone.replica);
            // The reply follows the tombstone if both are in one batch, but may overtake a write
            // in flight. That is safe: if a crash then revives the replica, the leader merely
            // readmits it under a new id.
            let after_write = true;
            self.outbox.send(from, group, reply, after_write);
            return;
        }
        let quiesced = self.replica(group).filter(|hosted| hosted.quiesced);
        let is_quiesced = quiesced.is_some();
        // A reply that was still in flight when the group quiesced must not wake it again.
        if quiesced.is_some_and(|hosted| hosted.node().is_redundant_reply(from, message)) {
            return;
        }
        if matches!(message.body, Body::ReadIndex { .. }) {
            // A follower's read counts as a request, which also resets an awake group's idle time.
            self.wake(group, WakeReason::Request, ctx);
        }
        if is_quiesced {
            self.wake(group, WakeReason::Message, ctx);
        }
        self.step_group(group, ctx, |node, node_ctx| node.receive(from, message, node_ctx));
    }

    /// Handles the news that `from` destroyed its replica. A leader treats that as a follower's
    /// data loss, unless it tracks a different replica of the group on that host.
    #[inline(never)]
    fn on_replica_destroyed(
        &mut self,
        from: NodeId,
        group: GroupId,
        replica: ReplicaId,
        ctx: &mut HostContext<'_, A>,
    ) {
        self.wake(group, WakeReason::Message, ctx);
        self.step_group(group, ctx, |node, node_ctx| {
            if node.progress_of(from).is_some_and(|progress| progress.replica == replica) {
                node.on_follower_data_loss(from, node_ctx);
            }
        });
    }

    /// Handles the host's timer by firing every group's timer that is due.
    #[inline(never)]
    fn on_tick(&mut self, ctx: &mut HostContext<'_, A>) {
        self.timers.on_fired();
        self.check_liveness(ctx);
        while let Some(ScheduledTimer { group, timer, .. }) = self.timers.pop_expired() {
            if timer == crate::Timer::Heartbeat && self.try_quiesce(group, ctx) {
                continue;
            }
            self.step_group(group, ctx, |node, node_ctx| node.on_timer(timer, node_ctx));
        }
    }

    /// Tells each node whose write was part of the batch that it is durable.
    fn on_stored(&mut self, batch_seq: u32, ctx: &mut HostContext<'_, A>) {
        while let Some(NodeWriteId { group, generation, write_seq }) =
            self.outbox.pop_completed(batch_seq)
        {
            // Ignore writes of an earlier, destroyed replica of the same group.
            if self.replicas.get(&group).is_some_and(|hosted| hosted.generation == generation) {
                let timer = crate::Timer::Stored(write_seq);
                self.step_group(group, ctx, |node, node_ctx| node.on_timer(timer, node_ctx));
            }
        }
    }

    #[inline(never)]
    fn on_request(&mut self, id: RequestId, request: Request<A>, ctx: &mut HostContext<'_, A>) {
        let reply = match request {
            Request::Group(group, request) => self.on_group_request(id, group, request, ctx),
            Request::Create(group, voters) => {
                // If this host's disk was wiped, it may have held a replica of the group that
                // voted. The new one then needs a fresh ID, so that no ID votes twice in a term.
                let may_have_existed = self.wiped;
                Some(self.create(group, voters, may_have_existed, ctx))
            }
            Request::Bootstrap(group, voters) => {
                // The caller knows that the group is new.
                let may_have_existed = false;
                Some(self.create(group, voters, may_have_existed, ctx))
            }
            Request::SetDiskId(disk_id) => {
                // The disk ID belongs to no group, so the group ID is a placeholder.
                self.outbox.write(GroupId::default(), GroupWrite::SetDiskId(disk_id));
                Some(Reply::Accepted)
            }
            Request::Destroy(group) => {
                Some(if self.destroy(group, ctx) { Reply::Accepted } else { Reply::UnknownGroup })
            }
        };
        if let Some(reply) = reply {
            self.outbox.reply(id, reply);
        }
    }

    /// Returns `None` for reads, which are answered asynchronously.
    fn on_group_request(
        &mut self,
        id: RequestId,
        group: GroupId,
        request: RaftRequest<A>,
        ctx: &mut HostContext<'_, A>,
    ) -> Option<Reply> {
        self.wake(group, WakeReason::Request, ctx);
        let is_read = matches!(request, RaftRequest::Read { .. });
        let reply = self
            .step_group(group, ctx, |node, node_ctx| node.handle_request(id, request, node_ctx));
        match reply {
            None => Some(Reply::UnknownGroup),
            Some(RaftReply::Accepted) if is_read => None,
            Some(reply) => Some(Reply::Group(reply)),
        }
    }
}
