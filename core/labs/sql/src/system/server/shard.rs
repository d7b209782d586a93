//! Serves shard requests: reads under the leader's lease or on a follower, commands through Raft.
//!
//! Reads bypass the log, yet a snapshot must never change once it has been read. The danger is a
//! one-phase commit, whose timestamp the shard chooses. The leader prevents it as TiKV does. It
//! stamps each command with its floor, and the commit lands above that. A read in turn waits for
//! the proposed commits whose floors are below its snapshot.
//!
//! For example, after a read at timestamp 20, a commit is stamped 20 and so stays invisible to that
//! snapshot. A read at 25 that arrives before the commit is applied may have to see it, and waits.
//! A new leader or holder first fetches a fresh timestamp (see `maintenance`).
//!
//! A call enters through `on_call`, and `advance` then serves, proposes or rejects it. A call that
//! has to wait is *parked*, and is advanced again after each applied entry.
//!
//! The parent module defines *floor*.

use super::{SqlServer, Token, controller, maintenance};
use crate::system::bugs::Bug;
use crate::system::cpu_costs::{CpuTime, Work};
use crate::system::machine::ProcessContext;
use crate::system::message::{CallId, MetadataCall, ShardCall, ShardReply};
use crate::system::service::{AppliedCall, LogCommand};
use crate::system::work::{Priority, WorkQueue};
use crate::{Message, Spec};
use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::Term;
use shardlab_raft::host::GroupId;
use shardlab_sharding::configuration::ShardId;
use shardlab_sql::shard::{ShardRequest, ShardResponse};
use shardlab_sql::txn::Timestamp;

/// A parked request is dropped after this many ticks. Its gateway retransmits if it still waits.
const MAX_PARKED_TICKS: u64 = 20;

/// The number of query results, and of commands, that are remembered for their retransmissions.
const MAX_RECENT_CALLS: usize = 256;
/// With more calls than this in progress, a node counts as busy.
const MAX_UNPAID_CALLS: usize = 8;
/// Cheaper commands cannot keep a node busy for long, however many it admits at once.
const MIN_PREPAID_NANOS: u64 = 500_000;
/// Results also expire, since a node that has lost its leadership would never replace them.
const READ_RETENTION: Duration = Duration::seconds(30);

/// Identifies a call and its retransmissions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct CallKey {
    gateway: NodeId,
    id: CallId,
}

/// A reply and its recipient.
#[derive(Clone, Debug)]
struct AddressedReply {
    gateway: NodeId,
    reply: Rc<ShardReply>,
    /// For a read, the time at which its gateway has given up, and the rest of the work is dropped.
    /// A command has already taken effect, and must be paid for in full.
    expires_at: Option<Time>,
}

impl AddressedReply {
    fn key(&self) -> CallKey {
        CallKey { gateway: self.gateway, id: self.reply.id }
    }
}

/// Something that waits for its CPU time to pass.
#[derive(Clone, Debug)]
enum Held {
    Reply(AddressedReply),
    /// A command that pays before it is proposed (see `must_prepay`).
    Call(PendingCall),
    /// A batch for the metadata service, on a controller.
    Metadata {
        from: NodeId,
        calls: Rc<[MetadataCall]>,
    },
    /// The work of applying another node's proposal, which has no reply.
    Nothing,
}

/// A query result that is kept to answer retransmissions.
#[derive(Clone, Debug)]
struct RecentRead {
    key: CallKey,
    served_at: Time,
    reply: Rc<ShardReply>,
}

/// A one-phase commit that has been proposed but not applied. Its timestamp will exceed `floor`.
#[derive(Clone, Copy, Debug)]
struct ProposedCommit {
    shard: ShardId,
    floor: Timestamp,
}

/// A shard call that this node has received and not yet answered.
#[derive(Clone, Debug)]
pub struct PendingCall {
    from: NodeId,
    group: GroupId,
    call: Rc<ShardCall>,
    /// The term in which this node accepted the call as leader; `None` for a follower read.
    term: Option<Term>,
    /// Whether this node was a follower when the call arrived, for the metrics.
    is_follower: bool,
    received_at: Time,
    /// The time that was charged before the command was proposed (see `must_prepay`).
    prepaid: CpuTime,
    /// `None` until the call's rows have been looked up in a limited memory.
    pub(super) memory_hit: Option<bool>,
}

impl PendingCall {
    /// The work that is known before the call runs, in a group of this many replicas.
    fn fixed_work(&self, replicas: u32) -> Work {
        let call = &*self.call;
        let (is_read, is_statement) = (call.request.is_read(), executes_statement(call));
        Work {
            // A command also brings an acknowledgement from each follower.
            messages: if is_read { 1 } else { replicas.into() },
            reads: u64::from(is_statement && is_read),
            writes: u64::from(is_statement && !is_read),
            received_rows: call.size.rows,
            is_setup: call.is_setup,
            ..Work::default()
        }
    }

    fn key(&self) -> CallKey {
        CallKey { gateway: self.from, id: self.call.id }
    }
}

/// The shard calls that a storage node is handling.
#[derive(Clone, Debug)]
pub(super) struct Requests {
    /// The highest timestamp that this node has seen.
    pub(super) floor: Timestamp,
    /// The calls that are being handled, whose retransmissions are ignored.
    unanswered: BTreeSet<CallKey>,
    /// The calls that wait for another log entry, a fresh timestamp or the cold tier.
    parked: Vec<PendingCall>,
    /// The latest query results. An overloaded node has retransmissions in its queue, and would
    /// collapse if it executed them again.
    recent_reads: VecDeque<RecentRead>,
    /// The latest commands that were answered. The shard recognizes a copy of one, and so the copy
    /// must not be charged for rows that it does not touch.
    recent_commands: VecDeque<CallKey>,
    /// The one-phase commits in the Raft log, for which reads may have to wait.
    committing: BTreeMap<CallKey, ProposedCommit>,
    work: WorkQueue<Held>,
    spec: Spec,
    /// When this node last applied an entry of another leader.
    last_followed_at: Option<Time>,
}

impl Requests {
    pub(super) fn new(spec: Spec) -> Self {
        Self {
            floor: Timestamp::default(),
            unanswered: BTreeSet::new(),
            parked: Vec::new(),
            recent_reads: VecDeque::new(),
            recent_commands: VecDeque::new(),
            committing: BTreeMap::new(),
            work: WorkQueue::new(),
            spec,
            last_followed_at: None,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.unanswered.len()
    }

    pub(super) fn expire_reads(&mut self, now: Time) {
        let kept =
            self.recent_reads.partition_point(|read| now.since(read.served_at) <= READ_RETENTION);
        self.recent_reads.truncate(kept);
    }

    /// Drops the work for a hedged read that another replica has answered.
    pub(super) fn cancel(&mut self, gateway: NodeId, id: CallId) {
        let key = CallKey { gateway, id };
        self.unanswered.remove(&key);
        self.work.cancel(|held| matches!(held, Held::Reply(reply) if reply.key() == key));
    }

    /// Continues the work `id`, and returns whatever has waited for its end.
    fn resume_work(&mut self, id: u64, ctx: &mut ProcessContext<'_>) -> Option<Held> {
        let has_expired = |held: &Held| matches!(held, Held::Reply(AddressedReply { expires_at: Some(at), .. }) if ctx.now > *at);
        if let Some(Held::Reply(expired)) = self.work.remove_if(id, has_expired) {
            // A copy of the request must not get the result without the work.
            self.unanswered.remove(&expired.key());
            self.recent_reads.retain(|read| read.key != expired.key());
            return None;
        }
        self.work.resume(id, ctx)
    }

    /// Charges `time` for `held`. Returns a call that need not wait.
    fn charge(
        &mut self,
        time: CpuTime,
        call: &ShardCall,
        held: Held,
        ctx: &mut ProcessContext<'_>,
    ) -> Option<PendingCall> {
        let priority = Priority::low_if(call.context.is_background() && !executes_statement(call));
        let held = self.work.charge(time, priority, held, ctx)?;
        self.release(held, ctx)
    }

    /// Sends a reply whose time has passed, or returns a call that has now paid.
    fn release(&mut self, held: Held, ctx: &mut ProcessContext<'_>) -> Option<PendingCall> {
        match held {
            Held::Reply(ready) => self.answer(ready.key(), Message::ShardReply(ready.reply), ctx),
            Held::Call(pending) => return Some(pending),
            Held::Metadata { .. } | Held::Nothing => {}
        }
        None
    }

    /// Whether a new command must pay for its CPU time before it enters the log.
    ///
    /// A command normally pays after it has been applied, when its rows are known. The CPU is idle
    /// while the log is written, so an overloaded node would admit its whole queue in that moment,
    /// and then finish all of those commands too late. Paying first admits them one by one.
    fn must_prepay(&self, pending: &PendingCall, cost: CpuTime) -> bool {
        let call = &pending.call;
        call.is_new_work
            && !call.request.is_read()
            && executes_statement(call)
            && !pending.is_follower
            && cost.total_nanos() >= MIN_PREPAID_NANOS
            && self.unanswered.len() > self.parked.len() + MAX_UNPAID_CALLS
            && !self.recent_commands.contains(&pending.key())
    }

    /// Sends a response once its CPU time has passed.
    fn respond(
        &mut self,
        pending: &PendingCall,
        response: ShardResponse,
        rows_scanned: u64,
        ctx: &mut ProcessContext<'_>,
    ) {
        let size = response.size();
        let work = Work { sent_rows: size.rows, ..pending.fixed_work(self.spec.replicas) };
        let work = with_rows(work, &pending.call.request, &response, rows_scanned);
        let is_read = pending.call.request.is_read();
        let mut cpu_nanos = work.total_nanos(&self.spec, ctx);
        if !is_read {
            // Each follower applies the command too (see `charge_follower`).
            let applying =
                Work { messages: 1, reads: 0, writes: 0, received_rows: 0, sent_rows: 0, ..work };
            let followers = u64::from(self.spec.replicas.saturating_sub(1));
            cpu_nanos = cpu_nanos
                .saturating_add(followers.saturating_mul(applying.total_nanos(&self.spec, ctx)));
        }
        let reply = Rc::new(ShardReply {
            cpu_nanos,
            id: pending.call.id,
            group: pending.group,
            size,
            response,
            rows_scanned,
            is_from_follower: pending.is_follower,
            memory_hit: pending.memory_hit,
        });
        let takes_time = ctx.entry_cost > Duration::ZERO;
        if !is_read && takes_time {
            if self.recent_commands.contains(&pending.key()) {
                return self.answer(pending.key(), Message::ShardReply(reply), ctx);
            }
            self.recent_commands.truncate(MAX_RECENT_CALLS - 1);
            self.recent_commands.push_front(pending.key());
        }
        let time_limit = pending.call.time_limit.filter(|_| is_read);
        let expires_at = time_limit.map(|limit| pending.received_at + limit);
        let addressed = AddressedReply { gateway: pending.from, reply, expires_at };
        if matches!(pending.call.request, ShardRequest::Run { .. }) {
            self.recent_reads.truncate(MAX_RECENT_CALLS - 1);
            let reply = Rc::clone(&addressed.reply);
            self.recent_reads.push_front(RecentRead {
                key: pending.key(),
                served_at: ctx.now,
                reply,
            });
        }
        let time = work.cpu_time(&self.spec, ctx).less(pending.prepaid);
        self.charge(time, &pending.call, Held::Reply(addressed), ctx);
    }

    /// Charges for applying a command that another node has proposed, and so will answer.
    fn charge_follower(&mut self, applied: &AppliedCall, ctx: &mut ProcessContext<'_>) {
        let AppliedCall { call, response, effects } = applied;
        // The entries that a replica applies at one time have come in one message, or from its disk.
        let is_first = self.last_followed_at.replace(ctx.now) != Some(ctx.now);
        let work = Work { messages: is_first.into(), is_setup: call.is_setup, ..Work::default() };
        let work = with_rows(work, &call.request, response, effects.rows_processed);
        self.charge(work.cpu_time(&self.spec, ctx), call, Held::Nothing, ctx);
    }

    fn answer(&mut self, key: CallKey, message: Message, ctx: &mut ProcessContext<'_>) {
        self.unanswered.remove(&key);
        ctx.send(key.gateway, message);
    }

    /// Whether a proposed one-phase commit may turn out to be visible to the call's snapshot.
    fn may_commit_below(&self, call: &ShardCall) -> bool {
        self.committing
            .values()
            .any(|commit| commit.shard == call.shard && commit.floor < call.context.snapshot)
    }
}

/// Adds the rows that a request has `processed`, as either scanned or written.
fn with_rows(work: Work, request: &ShardRequest, response: &ShardResponse, processed: u64) -> Work {
    let written_rows = match (request, response) {
        (ShardRequest::Modify(_), ShardResponse::Receipt(receipt)) => {
            processed.min(receipt.modified_rows as u64)
        }
        (ShardRequest::Modify(_), _) => 0,
        _ if request.is_read() => 0,
        _ => processed,
    };
    Work { scanned_rows: processed - written_rows, written_rows, ..work }
}

/// Whether the call reads or writes rows for a client, rather than locking or committing them.
fn executes_statement(call: &ShardCall) -> bool {
    match call.request {
        ShardRequest::Run { .. } => call.context.job.is_none(),
        ShardRequest::Modify(_) | ShardRequest::Write { .. } => !call.context.is_background(),
        _ => false,
    }
}

/// Accepts a call, unless this node is still handling it or remembers its result.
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
        prepaid: CpuTime::default(),
        memory_hit: None,
    };
    let is_new = server.handler.requests.unanswered.insert(pending.key());
    if !is_new {
        return on_retransmission(server, &pending, ctx);
    }
    // A query that has been answered before gets the same reply without being executed again.
    let requests = &mut server.handler.requests;
    let key = pending.key();
    if let Some(earlier) = requests.recent_reads.iter().find(|earlier| earlier.key == key) {
        let message = Message::ShardReply(Rc::clone(&earlier.reply));
        return requests.answer(key, message, ctx);
    }
    // A command processes the rows that it carries, and at least one.
    let work = pending.fixed_work(requests.spec.replicas);
    let work = Work { received_rows: work.received_rows.max(1), ..work };
    let prepaid = work.cpu_time(&requests.spec, ctx);
    if requests.must_prepay(&pending, prepaid) {
        let call = Rc::clone(&pending.call);
        let held = Held::Call(PendingCall { prepaid, ..pending });
        if let Some(paid) = requests.charge(prepaid, &call, held, ctx) {
            accept(server, paid, ctx);
        }
        return;
    }
    accept(server, pending, ctx);
}

/// Handles the end of a slice of CPU time.
pub(super) fn resume_work(server: &mut SqlServer, id: u64, ctx: &mut ProcessContext<'_>) {
    let Some(held) = server.handler.requests.resume_work(id, ctx) else { return };
    if let Held::Metadata { from, calls } = held {
        controller::on_calls(server, from, calls, ctx);
    } else if let Some(pending) = server.handler.requests.release(held, ctx) {
        let term = server.leader_term(pending.group);
        accept(server, PendingCall { term, ..pending }, ctx);
    }
}

/// Hands a batch to the metadata service, once the CPU time of its message has passed.
pub(super) fn charge_metadata(
    server: &mut SqlServer,
    from: NodeId,
    calls: Rc<[MetadataCall]>,
    ctx: &mut ProcessContext<'_>,
) {
    let requests = &mut server.handler.requests;
    if requests.spec.cpu_scale.is_some() && calls.iter().any(MetadataCall::serves_client) {
        let time = Work { messages: 1, ..Work::default() }.cpu_time(&requests.spec, ctx);
        let held = Held::Metadata { from, calls: Rc::clone(&calls) };
        if requests.work.charge(time, Priority::Normal, held, ctx).is_none() {
            return;
        }
    }
    controller::on_calls(server, from, calls, ctx);
}

/// Handles a copy of a call that is still unanswered. The copy is ignored, unless the call waits
/// for a lock. That wait is answered now, which tells the gateway that the shard is alive.
fn on_retransmission(server: &mut SqlServer, pending: &PendingCall, ctx: &mut ProcessContext<'_>) {
    if matches!(pending.call.request, ShardRequest::AwaitLock(_)) {
        server.handler.requests.parked.retain(|parked| parked.key() != pending.key());
        serve_read(server, pending, ctx);
    }
}

/// Raises the floor for a new call, and advances the call once this node may serve it. A follower
/// rejects everything but follower reads of closed snapshots.
fn accept(server: &mut SqlServer, pending: PendingCall, ctx: &mut ProcessContext<'_>) {
    let (group, call, handler) = (pending.group, &*pending.call, &mut server.handler);
    let is_lock_wait = matches!(call.request, ShardRequest::AwaitLock(_));

    // Raise the floor before the call is served, so that later commits land above it.
    let seen = match call.request {
        ShardRequest::Commit { timestamp, .. } => timestamp,
        _ => call.context.snapshot,
    };
    handler.requests.floor = handler.requests.floor.max(seen);

    // Any replica can serve a closed snapshot. Everything else needs the leader.
    let ignores_closed = handler.config.has_bug(Bug::UnclosedFollowerReads);
    let is_closed = server
        .served_shard(group, call.shard)
        .is_some_and(|store| ignores_closed || seen <= store.closed_timestamp());
    // Only the planted bug `ReadAfterHandover` retains groups.
    let is_retained = server.handler.regional_load.retained_groups.contains(&group);
    if (call.is_stale_read() && is_closed) || (is_retained && call.request.is_read()) {
        // Without a term, the call does not depend on this node's leadership.
        advance(server, PendingCall { term: None, ..pending }, ctx);
    } else if pending.term.is_none() {
        reject_as_follower(server, &pending, ctx);
    } else if call.request.is_read() && !is_lock_wait {
        // A deposed leader would miss newer commits, so the read waits for confirmation.
        server.read(group, /* lease */ true, Token::Shard(pending), ctx);
    } else {
        // Raft confirms a command by committing it, and a lock wait returns no data.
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
    match store.and_then(|store| store.scanned_rows(&call.context, &call.request)) {
        Some(rows) => server.handler.memory.as_mut()?.fetch(pending, &rows, ctx),
        None => Some(pending),
    }
}

pub(super) fn on_disk_read(server: &mut SqlServer, id: u64, ctx: &mut ProcessContext<'_>) {
    let Some(pending) = server.handler.memory.as_mut().and_then(|memory| memory.finish_read(id))
    else {
        return;
    };
    if server.handler.config.has_bug(Bug::ServeAfterDiskRead) && pending.call.request.is_read() {
        return serve_read(server, &pending, ctx);
    }
    advance(server, pending, ctx);
}

/// Serves, proposes, parks or rejects a call. All conditions are checked again each time, because
/// leadership and shards can move while the call waits.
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
    let is_read = call.request.is_read();
    let fetched_at = pending.received_at + server.handler.config.spec.cold_read;
    if ctx.now < fetched_at && store.reads_cold_tier(&call.request) {
        // Partitions in the cold tier arrive a fixed time after the call.
        ctx.set_timer(crate::Timer::ColdRead(pending.received_at), fetched_at.since(ctx.now));
        server.handler.requests.parked.push(pending);
    } else if store.must_wait(&call.context, &call.request)
        || (is_read && server.handler.requests.may_commit_below(call))
    {
        // The answer depends on another transaction: one that the store knows of, or a one-phase
        // commit that is still in the log. Commands follow that commit in the log anyway.
        server.handler.requests.parked.push(pending);
    } else if is_read {
        serve_read(server, &pending, ctx);
    } else if call.request.commits_in_one_phase()
        && !maintenance::has_fresh_floor(server, group, call.shard)
    {
        // The floor may still be below a snapshot that the shard's previous leader has served.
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

/// Stamps a command with the floor and proposes it. `on_applied` sends the reply.
fn propose(server: &mut SqlServer, pending: PendingCall, ctx: &mut ProcessContext<'_>) {
    let (group, call) = (pending.group, Rc::clone(&pending.call));
    let mut floor = server.handler.requests.floor;
    if call.request.commits_in_one_phase() {
        server
            .handler
            .requests
            .committing
            .insert(pending.key(), ProposedCommit { shard: call.shard, floor });
    }
    if server.handler.config.has_bug(Bug::CommitBelowReads) {
        floor = Timestamp::ZERO;
    }
    // This planted bug answers from a copy of the shard, before the entry is even proposed.
    if server.handler.config.has_bug(Bug::EarlyAck)
        && let Some(mut copy) = server.served_shard(group, call.shard).cloned()
    {
        copy.close(floor);
        let response = copy.apply(&call.context, &call.request).response;
        server.handler.requests.respond(&pending, response, /* rows_scanned */ 0, ctx);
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

/// Handles any applied entry of a data group. `applied` is set if the entry was a shard call that
/// took effect, and `pending` if this node proposed it.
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
        (Some(applied), None) => requests.charge_follower(applied, ctx),
        // The entry had no effect, so a call that this node proposed is tried again.
        (None, pending) => requests.parked.extend(pending),
    }
    retry_parked(server, ctx);
}

pub(super) fn retry_parked(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    for pending in core::mem::take(&mut server.handler.requests.parked) {
        advance(server, pending, ctx);
    }
}

/// Drops the calls that have been parked for too long, and retries the others.
pub(super) fn expire_parked(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    let limit = server.handler.config.ticks(MAX_PARKED_TICKS);
    let requests = &mut server.handler.requests;
    for expired in
        requests.parked.extract_if(.., |parked| ctx.now.since(parked.received_at) > limit)
    {
        requests.unanswered.remove(&expired.key());
    }
    retry_parked(server, ctx);
}
