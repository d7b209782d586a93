//! Serves shard requests: reads under the leader's lease or on a follower, commands through Raft.
//!
//! Reads bypass the log, so the leader keeps them repeatable as TiKV does. It stamps each command
//! with the highest timestamp that it has seen, and a read waits for the one-phase commits that
//! were stamped lower. A new leader or owner first fetches a fresh timestamp (see `maintenance`).

use super::{SqlServer, Token, maintenance};
use crate::Message;
use crate::bugs::Bug;
use crate::machine::ProcessContext;
use crate::message::{CallId, ShardCall, ShardReply};
use crate::service::{AppliedCall, LogCommand};
use crate::work::WorkQueue;
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_raft::Term;
use shardlab_raft::host::GroupId;
use shardlab_sharding::configuration::ShardId;
use shardlab_sql::shard::{ShardRequest, ShardResponse};
use shardlab_sql::txn::Timestamp;

/// A parked request is dropped after this many ticks. Its gateway retransmits if it still waits.
const MAX_PARKED_TICKS: u64 = 20;

const MAX_RECENT_READS: usize = 256;

type CallKey = (NodeId, CallId);

#[derive(Clone, Debug)]
pub struct PendingCall {
    from: NodeId,
    group: GroupId,
    call: Rc<ShardCall>,
    /// The term in which this node accepted the call as leader; `None` for a follower read.
    term: Option<Term>,
    is_follower: bool,
    received_at: Time,
    /// `None` until the call's rows have been looked up in a limited memory.
    pub(super) memory_hit: Option<bool>,
}

impl PendingCall {
    fn key(&self) -> CallKey {
        (self.from, self.call.id)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Requests {
    /// The highest timestamp that this node has seen.
    pub(super) floor: Timestamp,
    /// The calls that are being handled, whose retransmissions are ignored.
    unanswered: BTreeSet<CallKey>,
    /// The calls that wait for another log entry or for a fresh timestamp, in arrival order.
    parked: Vec<PendingCall>,
    /// The latest query results. An overloaded node has retransmissions in its queue, and would
    /// collapse if it executed them again.
    recent_reads: VecDeque<(NodeId, Rc<ShardReply>)>,
    /// The shard and floor of each proposed one-phase commit.
    committing: BTreeMap<CallKey, (ShardId, Timestamp)>,
    /// Replies and their recipients. A follower's work has none.
    work: WorkQueue<Option<(NodeId, Rc<ShardReply>)>>,
}

impl Requests {
    pub(super) fn new() -> Self {
        let (floor, unanswered, parked, committing, recent_reads) = Default::default();
        Self { floor, unanswered, parked, committing, recent_reads, work: WorkQueue::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.unanswered.len()
    }

    pub(super) fn cancel(&mut self, from: NodeId, id: CallId) {
        self.unanswered.remove(&(from, id));
        self.work.cancel(|reply| {
            reply.as_ref().is_some_and(|(to, reply)| (*to, reply.id) == (from, id))
        });
    }

    pub(super) fn resume_work(&mut self, id: u64, ctx: &mut ProcessContext<'_>) {
        if let Some(Some((to, reply))) = self.work.resume(id, ctx) {
            self.answer((to, reply.id), Message::ShardReply(reply), ctx);
        }
    }

    fn respond(
        &mut self,
        pending: &PendingCall,
        response: ShardResponse,
        rows_scanned: u64,
        ctx: &mut ProcessContext<'_>,
    ) {
        let reply = Rc::new(ShardReply {
            id: pending.call.id,
            group: pending.group,
            size: response.size(),
            response,
            rows_scanned,
            is_from_follower: pending.is_follower,
            memory_hit: pending.memory_hit,
        });
        if matches!(pending.call.request, ShardRequest::Run { .. }) {
            self.recent_reads.truncate(MAX_RECENT_READS - 1);
            self.recent_reads.push_front((pending.from, Rc::clone(&reply)));
        }
        if let Some(Some((_, reply))) = self.work.charge(
            pending.call.size.rows + rows_scanned,
            Some((pending.from, reply)),
            ctx,
        ) {
            self.answer(pending.key(), Message::ShardReply(reply), ctx);
        }
    }

    fn answer(&mut self, key @ (to, _): CallKey, message: Message, ctx: &mut ProcessContext<'_>) {
        self.unanswered.remove(&key);
        ctx.send(to, message);
    }

    fn may_commit_below(&self, call: &ShardCall) -> bool {
        self.committing
            .values()
            .any(|(shard, floor)| *shard == call.shard && *floor < call.context.snapshot)
    }
}

pub(super) fn on_call(
    server: &mut SqlServer,
    from: NodeId,
    group: GroupId,
    call: Rc<ShardCall>,
    ctx: &mut ProcessContext<'_>,
) {
    let term = server.leader_term(group);
    let pending = PendingCall {
        from,
        group,
        call,
        term,
        is_follower: term.is_none(),
        received_at: ctx.now,
        memory_hit: None,
    };
    let (call, handler) = (&*pending.call, &mut server.handler);
    let is_lock_wait = matches!(call.request, ShardRequest::AwaitLock(_));
    if !handler.requests.unanswered.insert(pending.key()) {
        // Answering a retransmitted lock wait tells the gateway that the shard is alive.
        if is_lock_wait {
            handler.requests.parked.retain(|it| it.key() != pending.key());
            serve_read(server, &pending, ctx);
        }
        return;
    }
    let mut recent = handler.requests.recent_reads.iter();
    if let Some((_, reply)) = recent.find(|(to, reply)| (*to, reply.id) == pending.key()) {
        return handler.requests.answer(pending.key(), Message::ShardReply(Rc::clone(reply)), ctx);
    }
    let seen = if let ShardRequest::Commit { timestamp, .. } = call.request {
        timestamp
    } else {
        call.context.snapshot
    };
    handler.requests.floor = handler.requests.floor.max(seen);
    let ignores_closed = handler.config.has_bug(Bug::UnclosedFollowerReads);
    let is_closed = server
        .served_shard(group, call.shard)
        .is_some_and(|it| ignores_closed || seen <= it.closed_timestamp());
    let is_retained = server.handler.regional_load.retained_groups.contains(&group);
    if call.is_stale_read() && is_closed || is_retained && call.request.is_read() {
        advance(server, PendingCall { term: None, ..pending }, ctx);
    } else if pending.term.is_none() {
        reject_as_follower(server, &pending, ctx);
    } else if call.request.is_read() && !is_lock_wait {
        server.read(group, /* lease */ true, Token::Shard(pending), ctx);
    } else {
        advance(server, pending, ctx);
    }
}

/// Returns the call unless it has to wait for the disk.
fn fetch_rows(
    server: &mut SqlServer,
    pending: PendingCall,
    ctx: &mut ProcessContext<'_>,
) -> Option<PendingCall> {
    if pending.memory_hit.is_some() || server.handler.memory.is_none() {
        return Some(pending);
    }
    let call = &pending.call;
    let store = server.served_shard_mut(pending.group, call.shard);
    match store.and_then(|it| it.scanned_rows(&call.context, &call.request)) {
        Some(rows) => server.handler.memory.as_mut()?.fetch(pending, &rows, ctx),
        None => Some(pending),
    }
}

pub(super) fn on_disk_read(server: &mut SqlServer, id: u64, ctx: &mut ProcessContext<'_>) {
    let Some(pending) = server.handler.memory.as_mut().and_then(|it| it.finish_read(id)) else {
        return;
    };
    if server.handler.config.has_bug(Bug::ServeAfterDiskRead) && pending.call.request.is_read() {
        return serve_read(server, &pending, ctx);
    }
    advance(server, pending, ctx);
}

/// Serves, proposes, parks or rejects a call.
pub(super) fn advance(server: &mut SqlServer, pending: PendingCall, ctx: &mut ProcessContext<'_>) {
    let Some(pending) = fetch_rows(server, pending, ctx) else { return };
    let (group, call) = (pending.group, &*pending.call);
    if pending.term.is_some() && pending.term != server.leader_term(group) {
        return reject_as_follower(server, &pending, ctx);
    }
    let Some(store) = server.served_shard(group, call.shard) else {
        let holder =
            server.likely_holder(group, call.shard, None).map(|holder| Rc::new(holder.group));
        return server.handler.requests.answer(
            pending.key(),
            Message::NotServed { id: call.id, holder },
            ctx,
        );
    };
    let fetched_at = pending.received_at + server.handler.config.spec.cold_read;
    if ctx.now < fetched_at && store.reads_cold_tier(&call.request) {
        ctx.set_timer(crate::Timer::ColdRead(pending.received_at), fetched_at.since(ctx.now));
        server.handler.requests.parked.push(pending);
    } else if store.must_wait(&call.context, &call.request)
        || call.request.is_read() && server.handler.requests.may_commit_below(call)
    {
        server.handler.requests.parked.push(pending);
    } else if call.request.is_read() {
        serve_read(server, &pending, ctx);
    } else if call.request.commits_in_one_phase()
        && !maintenance::has_fresh_floor(server, group, call.shard)
    {
        maintenance::request_retention(server, ctx);
        server.handler.requests.parked.push(pending);
    } else {
        propose(server, pending, ctx);
    }
}

fn serve_read(server: &mut SqlServer, pending: &PendingCall, ctx: &mut ProcessContext<'_>) {
    let call = &pending.call;
    let Some(store) = server.served_shard_mut(pending.group, call.shard) else {
        return reject_as_follower(server, pending, ctx);
    };
    let read = store.read(&call.context, &call.request);
    server.handler.requests.respond(pending, read.response, read.rows_processed, ctx);
}

fn propose(server: &mut SqlServer, pending: PendingCall, ctx: &mut ProcessContext<'_>) {
    let (group, call) = (pending.group, Rc::clone(&pending.call));
    let mut floor = server.handler.requests.floor;
    if call.request.commits_in_one_phase() {
        server.handler.requests.committing.insert(pending.key(), (call.shard, floor));
    }
    if server.handler.config.has_bug(Bug::CommitBelowReads) {
        floor = Timestamp::ZERO;
    }
    if server.handler.config.has_bug(Bug::EarlyAck)
        && let Some(mut copy) = server.served_shard(group, call.shard).cloned()
    {
        copy.close(floor);
        let response = copy.apply(&call.context, &call.request).response;
        server.handler.requests.respond(&pending, response, 0, ctx);
    }
    server.propose(group, LogCommand::Shard { call, floor }, Token::Shard(pending), ctx);
}

pub(super) fn reject_as_follower(
    server: &mut SqlServer,
    pending: &PendingCall,
    ctx: &mut ProcessContext<'_>,
) {
    let leader = server.remote_leader(pending.group, ctx.id);
    server.handler.requests.committing.remove(&pending.key());
    server.handler.requests.answer(
        pending.key(),
        Message::NotLeader { id: pending.call.id, leader },
        ctx,
    );
}

/// Handles any applied entry of a data group. `pending` is set if this node proposed it.
pub(super) fn on_applied(
    server: &mut SqlServer,
    applied: Option<&AppliedCall>,
    pending: Option<PendingCall>,
    ctx: &mut ProcessContext<'_>,
) {
    let requests = &mut server.handler.requests;
    if let Some(pending) = &pending {
        requests.committing.remove(&pending.key());
    }
    match (applied, pending) {
        (Some(applied), Some(pending)) => requests.respond(
            &pending,
            applied.response.clone(),
            applied.effects.rows_processed,
            ctx,
        ),
        (Some(applied), None) => {
            drop(requests.work.charge(applied.effects.rows_processed, None, ctx));
        }
        (None, pending) => requests.parked.extend(pending),
    }
    retry_parked(server, ctx);
}

pub(super) fn retry_parked(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    for pending in core::mem::take(&mut server.handler.requests.parked) {
        advance(server, pending, ctx);
    }
}

pub(super) fn expire_parked(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    let (limit, requests) =
        (server.handler.config.ticks(MAX_PARKED_TICKS), &mut server.handler.requests);
    for expired in requests.parked.extract_if(.., |it| ctx.now.since(it.received_at) > limit) {
        requests.unanswered.remove(&expired.key());
    }
    retry_parked(server, ctx);
}
