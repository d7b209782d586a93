//! The client's side of the protocol, which chooses coordinators and tracks causality.
//!
//! The runtime's shared client handles timeouts and workloads, and calls this router to build
//! requests and interpret replies. A client sends each operation to one coordinator, and tries the
//! next after a failure. A read returns the sibling with the greatest version, and the client
//! remembers its causal context, so that its next write supersedes all siblings that it read.
//!
//! Each write gets a strictly increasing wall-clock version and a dot, whose actor ID is chosen at
//! random on the first boot and kept across restarts. Retries reuse both, so writes are idempotent
//! across coordinators.
//!
//! For example, a client's write times out at n1 and is retried at n2. Both may apply it, but the
//! two copies have the same dot, so they merge into one value instead of becoming siblings.
//!
//! The client also fixes a write's causal context before it first sends the write. If coordinators
//! supplied the context, a delayed attempt of a delete could supersede writes that began after the
//! delete had completed.
//!
//! A delete can thus remove only the values that its client has seen. The acknowledgement of a
//! write reveals no siblings, so a delete reads the key first, as in Riak. It skips that read if
//! the client has read the key since its last write, and under last write wins, which uses no
//! contexts. `prepare_delete` then makes the tombstone supersede whatever the read returned.
//!
//! The [crate documentation](crate) defines the terms.

use super::layout::Layout;
use super::machine::{Process, ProcessContext};
use super::message::{Message, PutRequest, QuorumEvent, Request, Timer, WriteInvocation};
use super::record::{Cell, Cells, VERSION_NODE_BITS, newest};
use crate::system::replication::{
    Actor, ConsistencyLevel, DefaultLevels, Dot, PreferenceList, VersionVector,
};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_base::machine::Admission;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::client::{
    self, Booted, ClientCommand, ClientTimer, InFlightOp, Op, OpKind, OpResponse, Outcome,
    ResponseAction, Router, ScanCursor,
};
use shardlab_storage::{CowMap, Item, Key, Keyed, Value, Version};

/// The shared client's timeouts, together with this lab's settings.
pub type ClientConfig = client::Config<QuorumRouterConfig>;

/// A client's knowledge of its cluster.
#[derive(Clone, Debug)]
pub struct QuorumRouterConfig {
    pub layout: Rc<Layout>,
    /// Last write wins; causal contexts are not tracked.
    pub lww: bool,
    /// Lets non-replicas coordinate after every replica has been tried.
    pub sloppy: bool,
    /// The client's geographic region, whose replicas are preferred as coordinators.
    pub region: u32,
    /// Default R.
    pub read_quorum: u32,
    /// Default W, which includes hints in a sloppy store.
    pub write_quorum: u32,
    /// The time after which a coordinator gives up on its replicas.
    pub coordinator_deadline: Duration,
    /// The levels in force when the client was created.
    pub levels: DefaultLevels,
}

/// A value or tombstone to write, with the identity that all of its retries share.
#[derive(Clone, Debug)]
struct PendingWrite {
    cell: Cell,
    dot: Dot,
}

/// Per-operation state that persists across retries.
#[derive(Clone, Debug)]
pub struct QuorumRouteState {
    level: Option<ConsistencyLevel>,
    /// `None` for reads and scans.
    write: Option<PendingWrite>,
    /// The writes that `write` supersedes.
    context: VersionVector,
    /// A delete that must first read the key to obtain its causal context.
    needs_read: bool,
    started_at: Time,
    retry_count: u32,
    /// Preference-list index at which coordinator selection starts.
    first_replica_index: u32,
    scan: Option<Box<ScanCursor>>,
}

/// The writes of one key that this client has read or made.
#[derive(Clone, Debug)]
struct ObservedKey {
    key: Key,
    context: VersionVector,
    newest_version: Version,
    /// Whether this client's last completed operation on the key was a read.
    read_since_write: bool,
}

impl Keyed for ObservedKey {
    fn key(&self) -> &Key {
        &self.key
    }
}

/// A client's identity as a writer, with its causal context for each key.
#[derive(Clone, Debug)]
pub struct QuorumRouter {
    config: Rc<ClientConfig>,
    pub(crate) levels: DefaultLevels,
    observed: CowMap<ObservedKey>,
    /// The greatest version that this client has assigned.
    last_version: Version,
    /// Identifies this client in dots.
    pub(crate) actor: Actor,
    /// The counter of the last dot assigned.
    write_count: u64,
}

/// The first pause before trying another coordinator, after one has reported a failure.
const RETRY_DELAY: Duration = Duration::millis(20);

impl QuorumRouter {
    /// The R or W that `op` requests: the size of its `level`, or else the cluster's default.
    fn quorum_size(&self, op: &Op, level: Option<ConsistencyLevel>) -> u32 {
        let QuorumRouterConfig { layout, region, .. } = &self.config.router;
        let replicas = layout.preference_list(&op.key).replicas;
        let is_local = |node: &&NodeId| layout.region(**node) == *region;
        match level {
            Some(level) => {
                let local_count = replicas.iter().filter(is_local).count();
                level.required_responses(replicas.len(), local_count) as u32
            }
            None if op.value.is_some() => self.config.router.write_quorum,
            None => self.config.router.read_quorum,
        }
    }

    /// Adds a completed read or write to the key's causal context.
    fn observe(
        &mut self,
        key: &Key,
        context: &VersionVector,
        version: Version,
        read_since_write: bool,
    ) {
        if self.config.router.lww {
            return;
        }
        let new_entry = || ObservedKey {
            key: key.clone(),
            context: VersionVector::default(),
            newest_version: Version(0),
            read_since_write: false,
        };
        let observed = self.observed.get_or_insert_with(key, new_entry);
        observed.context.join(context);
        observed.read_since_write = read_since_write;
        observed.newest_version = observed.newest_version.max(version);
    }

    /// For a level such as `LOCAL_QUORUM`, tells the invariant checker which replicas could count.
    fn trace_local_quorum(
        &self,
        op: u32,
        key: &Key,
        level: Option<ConsistencyLevel>,
        coordinator: NodeId,
        ctx: &mut ProcessContext<'_>,
    ) {
        if !level.is_some_and(ConsistencyLevel::is_local) {
            return;
        }
        let layout = &self.config.router.layout;
        let region = layout.region(coordinator);
        let mut replicas = layout.preference_list(key).replicas;
        replicas.retain(|replica| layout.region(*replica) == region);
        ctx.trace(QuorumEvent::LocalQuorumUsed { op, replicas: replicas.into() });
    }

    fn was_read_since_write(&self, key: &Key) -> bool {
        self.observed.get(key).is_some_and(|observed| observed.read_since_write)
    }

    /// The nodes that may coordinate an operation on `key`, in the order in which they are tried:
    /// local replicas, remote replicas, and then fallbacks for sloppy or `ANY` operations.
    fn coordinator_candidates(&self, key: &Key, route: &QuorumRouteState) -> Vec<NodeId> {
        let QuorumRouterConfig { layout, sloppy, region, .. } = &self.config.router;
        let PreferenceList { mut replicas, fallbacks } = layout.preference_list(key);
        if replicas.is_empty() {
            return Vec::new();
        }
        let first = route.first_replica_index as usize % replicas.len();
        replicas.rotate_left(first);
        let is_remote = |node: &NodeId| layout.region(*node) != *region;
        let (remote, mut candidates): (Vec<NodeId>, Vec<NodeId>) =
            replicas.into_iter().partition(is_remote);
        // A remote coordinator would form its local quorum in the wrong region.
        let is_local_level = route.level.is_some_and(ConsistencyLevel::is_local);
        if !is_local_level || candidates.is_empty() {
            candidates.extend(remote);
        }
        if route.level == Some(ConsistencyLevel::Any) || (*sloppy && !is_local_level) {
            candidates.extend(fallbacks);
        }
        candidates
    }

    /// Prepares a delete with the `cells` that its preliminary read returned, so that its tombstone
    /// supersedes them by both dot and version.
    fn prepare_delete(
        &mut self,
        op: u32,
        route: &mut QuorumRouteState,
        cells: &Cells,
        ctx: &mut ProcessContext<'_>,
    ) {
        route.needs_read = false;
        route.context.join(cells.context());
        let Some(PendingWrite { cell, dot }) = &mut route.write else { return };
        // The value to delete may be newer than the delete; the tombstone must outrank it.
        let mut newest_seen = newest_version(cells);
        // If this client began other writes during the read, they have later dots and would
        // supersede the tombstone, even where its raised version is higher. Move the delete behind
        // them in both orders.
        let has_later_writes = dot.counter < self.write_count;
        if has_later_writes {
            self.write_count += 1;
            dot.counter = self.write_count;
            newest_seen = newest_seen.max(self.last_version);
        }
        if cell.version <= newest_seen {
            cell.version = Version(newest_seen.0 + 1);
            self.last_version = self.last_version.max(cell.version);
            ctx.trace(QuorumEvent::TombstoneVersionRaised { op, version: cell.version });
        }
    }

    /// Reports a read to the checker, remembers its context, and returns its newest sibling.
    fn complete_read(
        &mut self,
        op: u32,
        key: Key,
        cells: &Cells,
        responding_replicas: u32,
        ctx: &mut ProcessContext<'_>,
    ) -> Outcome {
        let versions: Vec<Version> = cells.iter().map(|cell| cell.version).collect();
        let live_count = cells.iter().filter(|cell| cell.value != Value::Tombstone).count();
        ctx.trace(QuorumEvent::ReadCompleted {
            op,
            versions: versions.into(),
            live_count: live_count as u32,
            copies: responding_replicas,
        });
        self.observe(
            &key,
            cells.context(),
            newest_version(cells),
            /* read_since_write */ true,
        );
        match newest(cells) {
            Some(cell) if cell.value != Value::Tombstone => {
                let (version, value) = (cell.version, cell.value.clone());
                Outcome::Found(Rc::new(Item { key, version, value }))
            }
            Some(_) | None => Outcome::Absent,
        }
    }
}

fn newest_version(cells: &Cells) -> Version {
    newest(cells).map_or(Version(0), |cell| cell.version)
}

impl From<ClientTimer> for Timer {
    fn from(timer: ClientTimer) -> Self {
        match timer {
            ClientTimer::NextOp => Self::NextOp,
            ClientTimer::Timeout(op) => Self::Timeout { op },
        }
    }
}

impl Router for QuorumRouter {
    type Process = Process;
    type Event = QuorumEvent;
    type Config = QuorumRouterConfig;
    // Each request is a single operation; this store has no atomic batches.
    type Ops = [Op; 1];
    type Outcomes = [Outcome; 1];
    type Mode = ConsistencyLevel;
    type RouteState = QuorumRouteState;

    const MAX_IN_FLIGHT: usize = 256;
    /// Operations beyond `MAX_IN_FLIGHT` are rejected rather than queued.
    const MAX_QUEUED: usize = 0;

    /// Returns the router and its first operation ID. IDs start at random, so that replies to an
    /// earlier incarnation do not match.
    fn boot(config: &Rc<ClientConfig>, ctx: &mut ProcessContext<'_>) -> Booted<Self> {
        let nonce = ctx.rng.next_u64();
        let actor = Actor(StableHasher::of(&(ctx.id, nonce)));
        let router = Self {
            config: config.clone(),
            levels: config.router.levels,
            observed: CowMap::default(),
            last_version: Version(0),
            actor,
            write_count: 0,
        };
        Booted { router, last_op_id: nonce as u32 }
    }

    /// Remains the same writer, so that restarts add no entries to version vectors. The actor is
    /// safe to reuse only together with its counter, last version and contexts. To the store, the
    /// crash then looks as if the client had given up on its pending operations.
    fn restore(&mut self, crashed: &Self) {
        self.clone_from(crashed);
    }

    fn client_timer(timer: Timer) -> Option<ClientTimer> {
        match timer {
            Timer::NextOp => Some(ClientTimer::NextOp),
            Timer::Timeout { op } => Some(ClientTimer::Timeout(op)),
            Timer::QuorumTimeout { .. }
            | Timer::LocalWriteDurable { .. }
            | Timer::LocalHintDurable { .. }
            | Timer::Handoff
            | Timer::AntiEntropy
            | Timer::Gossip
            | Timer::TombstoneGc
            | Timer::Rebuild => None,
        }
    }

    fn client_command(request: Request) -> ClientCommand<Self> {
        match request {
            Request::Get(key, level) => ClientCommand::Execute([Op::get(key)], level),
            Request::Scan { from, count } => ClientCommand::Execute([Op::scan(from, count)], None),
            Request::Put(key, value, level) => {
                ClientCommand::Execute([Op::put(key, *value)], level)
            }
            Request::SetWorkload(workload) => ClientCommand::SetWorkload(workload),
            // A repair is meant for storage nodes, and `Process::step` has applied the levels.
            Request::Repair | Request::SetLevels(_) => ClientCommand::Other,
        }
    }

    /// Compare-and-set and append are unsupported and become plain puts.
    fn supported_kind(kind: OpKind) -> OpKind {
        match kind {
            OpKind::Get | OpKind::Put | OpKind::Delete | OpKind::Scan(_) => kind,
            OpKind::Cas | OpKind::Append => OpKind::Put,
        }
    }

    /// Fixes everything that the operation's retries must share, and reports it to the checker.
    fn begin(
        &mut self,
        op_id: u32,
        [op]: &[Op; 1],
        level: Option<ConsistencyLevel>,
        ctx: &mut ProcessContext<'_>,
    ) -> QuorumRouteState {
        let level = level.or(self.levels.of(op.kind));
        let key = op.key.clone();
        let (context, newest_seen) = match self.observed.get(&key) {
            // Reads return the greatest sibling, so a new version must exceed every observed one.
            Some(observed) if !self.config.router.lww => {
                (observed.context.clone(), observed.newest_version)
            }
            _ => (VersionVector::default(), Version(0)),
        };
        // Keep versions increasing within one instant and across backward clock jumps.
        // A version is a timestamp followed by `VERSION_NODE_BITS` bits of the writer's ID.
        let timestamp = ctx.wall.0.max((self.last_version.0 >> VERSION_NODE_BITS) + 1);
        let version = Version::next(timestamp, ctx.id.0, newest_seen);
        if op.value.is_some() {
            self.last_version = version;
            self.write_count += 1;
        }
        let dot = Dot { actor: self.actor, counter: self.write_count };
        let replica_count = self.config.router.layout.preference_list(&key).replicas.len() as u64;
        let requested_quorum = self.quorum_size(op, level);
        let counts_hints =
            level == Some(ConsistencyLevel::Any) || (level.is_none() && self.config.router.sloppy);
        let is_delete = op.value == Some(Value::Tombstone);
        let needs_read = is_delete && !self.config.router.lww && !self.was_read_since_write(&key);
        let scan = ScanCursor::for_op(op);
        // The monitor follows scans by the events of the shared client instead.
        if scan.is_none() {
            ctx.trace(match op.value {
                None => QuorumEvent::ReadInvoked { op: op_id, key, read_quorum: requested_quorum },
                Some(_) => QuorumEvent::WriteInvoked(Box::new(WriteInvocation {
                    op: op_id,
                    key,
                    version,
                    requested_quorum,
                    counts_hints,
                })),
            });
        }
        // A random first coordinator spreads the load over the replicas.
        let first_replica_index = ctx.rng.below(replica_count.max(1)) as u32;
        let write =
            op.value.clone().map(|value| PendingWrite { cell: Cell { version, value }, dot });
        QuorumRouteState {
            level,
            write,
            context,
            needs_read,
            started_at: ctx.now,
            retry_count: 0,
            first_replica_index,
            scan,
        }
    }

    /// Tries the candidate coordinators in rotation. The last retry before the deadline goes to all
    /// nodes that have not been tried, so that an operation does not fail while one of them could
    /// complete it.
    fn send(&mut self, op: u32, operation: &mut InFlightOp<Self>, ctx: &mut ProcessContext<'_>) {
        let [Op { key, .. }] = &operation.ops;
        let route = &operation.route_state;
        let candidates = self.coordinator_candidates(key, route);
        if candidates.is_empty() {
            return;
        }
        let attempt = route.retry_count as usize;
        // The next attempt would start at this one's timeout, and needs a whole timeout itself.
        let next_attempt_start = ctx.now.since(route.started_at) + self.config.timeout;
        let is_last_retry =
            attempt > 0 && next_attempt_start + self.config.timeout > self.config.deadline;
        let coordinators = if is_last_retry && attempt < candidates.len() {
            &candidates[attempt..]
        } else {
            core::slice::from_ref(&candidates[attempt % candidates.len()])
        };
        let (key, level) = (key.clone(), route.level);
        let message = match &route.write {
            None if let Some(scan) = &route.scan => {
                Message::Scan { op, from: scan.from.clone(), count: scan.remaining_rows }
            }
            None => Message::Get { op, key, level },
            // Hints do not serve reads, so `ANY` becomes `ONE`.
            Some(_) if route.needs_read => {
                let level = level.map(|level| {
                    if level == ConsistencyLevel::Any { ConsistencyLevel::One } else { level }
                });
                Message::Get { op, key, level }
            }
            Some(PendingWrite { cell, dot }) => {
                let (cell, dot, context) = (cell.clone(), *dot, route.context.clone());
                Message::Put(Box::new(PutRequest { op, key, cell, dot, context, level }))
            }
        };
        // A coordinator that is further behind than this would store the write and its hints, and
        // still miss its quorum.
        let admission = Admission::NEW_WORK.within(self.config.router.coordinator_deadline);
        for coordinator in coordinators {
            ctx.send_with(*coordinator, message.clone(), admission);
        }
    }

    fn handle_message(
        &mut self,
        from: NodeId,
        message: Message,
        in_flight: &mut BTreeMap<u32, InFlightOp<Self>>,
        ctx: &mut ProcessContext<'_>,
    ) -> Option<OpResponse<[Outcome; 1]>> {
        match message {
            Message::GetReply { op, cells, .. } if in_flight.get(&op)?.route_state.needs_read => {
                let operation = in_flight.get_mut(&op)?;
                self.prepare_delete(op, &mut operation.route_state, &cells, ctx);
                self.send(op, operation, ctx);
                None
            }
            Message::GetReply { op, cells, copies } => {
                // A second reply to a delete's preliminary read must not complete the delete.
                let operation = in_flight.get(&op)?;
                let request = operation.first_op().filter(|request| request.kind == OpKind::Get)?;
                self.trace_local_quorum(op, &request.key, operation.route_state.level, from, ctx);
                let outcome = self.complete_read(op, request.key.clone(), &cells, copies, ctx);
                Some(OpResponse::new(op, ResponseAction::Complete([outcome])))
            }
            Message::PutReply { op, copies, hints } => {
                let operation = in_flight.get(&op)?;
                let PendingWrite { cell, dot } = operation.route_state.write.as_ref()?;
                let key = operation.first_op()?.key.clone();
                self.trace_local_quorum(op, &key, operation.route_state.level, from, ctx);
                ctx.trace(QuorumEvent::WriteAcked { op, dot: *dot, copies, hints });
                let mut context = operation.route_state.context.clone();
                context.observe(*dot);
                let (version, value) = (cell.version, cell.value.clone());
                self.observe(&key, &context, version, /* read_since_write */ false);
                let written = Outcome::Written(Rc::new(Item { key, version, value }));
                Some(OpResponse::new(op, ResponseAction::Complete([written])))
            }
            Message::ScanReply { op, rows } => {
                let scan = in_flight.get_mut(&op)?.route_state.scan.as_mut()?;
                // A scan fetches rows in rounds. Ignore a reply to an earlier round; otherwise
                // start the next round or complete the scan.
                if !scan.add_response(&rows) {
                    return None;
                }
                Some(OpResponse::new(op, scan.finish_round(&rows)))
            }
            Message::Failed { op, .. } => {
                in_flight.get(&op)?;
                Some(OpResponse::new(op, ResponseAction::RetryAfter(RETRY_DELAY)))
            }
            // Addressed to storage nodes only.
            Message::Get { .. }
            | Message::Scan { .. }
            | Message::ReadRange { .. }
            | Message::ReadRangeReply { .. }
            | Message::Put(_)
            | Message::Read { .. }
            | Message::ReadReply { .. }
            | Message::Replicate { .. }
            | Message::ReplicateAck { .. }
            | Message::Gossip { .. }
            | Message::HintStoreFull { .. }
            | Message::CompareTree { .. }
            | Message::TreeDiff(_)
            | Message::MissingRecords { .. }
            | Message::Rebuilding { .. }
            | Message::Rebuild { .. }
            | Message::RebuildReply(_) => None,
        }
    }

    fn before_retry(&mut self, operation: &mut InFlightOp<Self>, _: &mut ProcessContext<'_>) {
        operation.route_state.retry_count += 1;
    }

    fn on_give_up(&mut self, op: u32, ctx: &mut ProcessContext<'_>) {
        ctx.trace(QuorumEvent::Abandoned { op });
    }
}
