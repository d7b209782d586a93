//! The client's side of the protocol, which routes requests by a cached cluster map.
//!
//! Asking the controller before each request would make it a bottleneck, so a client sends a
//! request straight to a serving owner according to the map that it has. That map may be outdated.
//! A node that is not responsible rejects the request and attaches its own map, which the client
//! adopts if it is newer. After a timeout, the client tries the next owner and asks the controller.
//! An owner that is no longer the primary still answers, but also sends its map now and then.
//!
//! For example, a key has moved from n1 to n4. The client still asks n1, receives the new map with
//! the rejection, and repeats the request at n4 without delay.
//!
//! A scan proceeds in *rounds*. Each asks the owner of the next key range or, if keys are not
//! placed by range, all serving nodes. The [crate documentation](crate) defines the other terms.

use super::machine::{Process, ProcessContext};
use super::map::{ClusterMap, SharedClusterMap};
use super::message::{
    Message, OpKind, Outcome, Request, RingEvent, Timer, UNASSIGNED_VERSION, WriteId,
};
use super::scan::scan_targets;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_runtime::client::{
    self, Booted, ClientCommand, ClientTimer, InFlightOp, Op, OpResponse, ResponseAction, Router,
    ScanCursor,
};
use shardlab_storage::{Item, Value};

/// The shared client's timeouts, together with this lab's settings.
pub type ClientConfig = client::Config<RingRouterConfig>;

/// What a client knows about its cluster when it boots.
#[derive(Clone, Debug)]
pub struct RingRouterConfig {
    pub controller: NodeId,
    /// The initial cluster map.
    pub cluster_map: SharedClusterMap,
}

/// The part of a client that is specific to this lab. The runtime's shared client handles timeouts
/// and workloads, and calls this to build requests and interpret replies.
#[derive(Clone, Debug)]
pub struct RingRouter {
    config: Rc<ClientConfig>,
    cluster_map: SharedClusterMap,
}

/// Per-operation state that persists across retries.
#[derive(Clone, Debug)]
pub struct RingRouteState {
    /// The item to write; `None` for a read.
    item: Option<Rc<Item>>,
    started_at: Time,
    /// Rejected or timed-out attempts so far; selects the next owner in the rotation.
    failed_attempts: u32,
    /// Target of the last attempt; `None` before the first attempt and after a rejection.
    last_target: Option<NodeId>,
    /// Map epoch of the last attempt.
    last_epoch: u32,
    /// Rejections under `last_epoch`.
    rejections: usize,
    /// The epoch of the map in which the last attempt found no node to ask, if it found none.
    unowned_in_epoch: Option<u32>,
    scan: Option<Box<ScanCursor>>,
}

/// Retry delay once every owner has rejected a request.
const REJECTION_BACKOFF: Duration = Duration::millis(20);

impl RingRouter {
    #[must_use]
    pub fn cluster_map(&self) -> &ClusterMap {
        &self.cluster_map
    }

    fn adopt_if_newer(&mut self, cluster_map: SharedClusterMap) {
        if cluster_map.epoch > self.cluster_map.epoch {
            self.cluster_map = cluster_map;
        }
    }

    /// Retries at once if there is a newer map or an untried owner, and otherwise after a delay.
    /// A get or put ignores a rejection from any node but its last target and returns `None`, since
    /// a retry would multiply requests. A scan has several targets, so it heeds every rejection.
    fn on_rejected(
        &self,
        from: NodeId,
        operation: &mut InFlightOp<Self>,
    ) -> Option<ResponseAction<[Outcome; 1]>> {
        let owner_count =
            self.cluster_map.ownership.serving_owners(&operation.first_op()?.key).as_slice().len();
        let route = &mut operation.route_state;
        let is_newer_epoch = self.cluster_map.epoch > route.last_epoch;
        let is_scan = route.scan.is_some();
        if !is_scan {
            if route.last_target != Some(from) {
                return None;
            }
            route.failed_attempts += 1;
            route.rejections = if is_newer_epoch { 0 } else { route.rejections + 1 };
            // Forget the target, so that a duplicate of this rejection is ignored.
            route.last_target = None;
        }
        // A scan has no other owner to try, so only a newer map can help it.
        let has_untried_owner = !is_scan && route.rejections < owner_count;
        let retry_now = is_newer_epoch || has_untried_owner;
        let backoff =
            if retry_now { None } else { Some(self.config.timeout.min(REJECTION_BACKOFF)) };
        Some(ResponseAction::Redirect(backoff))
    }
}

impl From<ClientTimer> for Timer {
    fn from(timer: ClientTimer) -> Self {
        match timer {
            ClientTimer::NextOp => Self::NextOp,
            ClientTimer::Timeout(op) => Self::Timeout(op),
        }
    }
}

impl Router for RingRouter {
    type Process = Process;
    type Event = RingEvent;
    type Config = RingRouterConfig;
    type Ops = [Op; 1];
    type Outcomes = [Outcome; 1];
    /// Ring operations take no per-operation option, such as a consistency level.
    type Mode = ();
    type RouteState = RingRouteState;

    const MAX_IN_FLIGHT: usize = 256;
    /// Operations beyond `MAX_IN_FLIGHT` are rejected rather than queued.
    const MAX_QUEUED: usize = 0;

    /// Operation IDs start at random, so that replies to an earlier incarnation do not match.
    fn boot(config: &Rc<ClientConfig>, ctx: &mut ProcessContext<'_>) -> Booted<Self> {
        let last_op_id = ctx.rng.next_u64() as u32;
        let cluster_map = config.router.cluster_map.clone();
        Booted { router: Self { config: config.clone(), cluster_map }, last_op_id }
    }

    fn client_timer(timer: Timer) -> Option<ClientTimer> {
        match timer {
            Timer::NextOp => Some(ClientTimer::NextOp),
            Timer::Timeout(op) => Some(ClientTimer::Timeout(op)),
            Timer::Heartbeat | Timer::Hello | Timer::Retransmit => None,
        }
    }

    fn client_command(request: Request) -> ClientCommand<Self> {
        let mode = None;
        match request {
            Request::Get(key) => ClientCommand::Execute([Op::get(key)], mode),
            Request::Scan { from, count } => ClientCommand::Execute([Op::scan(from, count)], mode),
            Request::Put(key, value) => ClientCommand::Execute([Op::put(key, value)], mode),
            Request::SetWorkload(workload) => ClientCommand::SetWorkload(workload),
            // Topology changes are not addressed to clients.
            Request::Leave | Request::Weight(_) | Request::Edit(_) | Request::ChangeTopology(_) => {
                ClientCommand::Other
            }
        }
    }

    fn begin(
        &mut self,
        _op_id: u32,
        [op]: &[Op; 1],
        _mode: Option<()>,
        ctx: &mut ProcessContext<'_>,
    ) -> RingRouteState {
        let item = |value: &Value| {
            Rc::new(Item { key: op.key.clone(), version: UNASSIGNED_VERSION, value: value.clone() })
        };
        let item = op.value.as_ref().map(item);
        RingRouteState {
            item,
            started_at: ctx.now,
            failed_attempts: 0,
            last_target: None,
            last_epoch: 0,
            rejections: 0,
            unowned_in_epoch: None,
            scan: ScanCursor::for_op(op),
        }
    }

    /// Tries the serving owners in rotation, starting with the primary.
    fn send(&mut self, op: u32, operation: &mut InFlightOp<Self>, ctx: &mut ProcessContext<'_>) {
        let [Op { key, .. }] = &operation.ops;
        let route = &mut operation.route_state;
        if let Some(scan) = &mut route.scan {
            let epoch = self.cluster_map.epoch;
            // Responses under different maps could overlap or leave gaps.
            if core::mem::replace(&mut route.last_epoch, epoch) != epoch {
                scan.reset_round();
            }
            let targets = scan_targets(&self.cluster_map.ownership, &scan.from);
            for to in targets.into_iter().filter(|to| !scan.has_responded(to.0)) {
                let (from, count) = (Box::new(scan.from.clone()), scan.remaining_rows);
                ctx.send(to, Message::Scan { op, epoch, from, count });
            }
            return;
        }
        let serving = self.cluster_map.ownership.serving_owners(key);
        let owners = serving.as_slice();
        let is_unowned = owners.is_empty() || self.cluster_map.ownership.is_stranded(key);
        route.unowned_in_epoch = is_unowned.then_some(self.cluster_map.epoch);
        if is_unowned {
            // No node may serve the key under this map. A newer map or the timeout will try again.
            ctx.send(self.config.router.controller, Message::GetClusterMap);
            return;
        }
        let to = owners[route.failed_attempts as usize % owners.len()];
        let message = match &route.item {
            None => Message::Get { op, key: key.clone() },
            Some(item) => {
                let id = WriteId { client: ctx.id, started_at: route.started_at, op };
                let is_retry = route.failed_attempts > 0;
                Message::Put { id, epoch: self.cluster_map.epoch, item: item.clone(), is_retry }
            }
        };
        ctx.send(to, message);
        route.last_target = Some(to);
        route.last_epoch = self.cluster_map.epoch;
    }

    fn handle_message(
        &mut self,
        from: NodeId,
        message: Message,
        in_flight: &mut BTreeMap<u32, InFlightOp<Self>>,
        _: &mut ProcessContext<'_>,
    ) -> Option<OpResponse<[Outcome; 1]>> {
        match message {
            Message::Response { op, found } => {
                let outcome = match (in_flight.get(&op)?.first_op()?.kind, found) {
                    (OpKind::Get, Some(item)) if item.value == Value::Tombstone => Outcome::Absent,
                    (OpKind::Get, Some(item)) => Outcome::Found(item),
                    (OpKind::Get, None) => Outcome::Absent,
                    (_, Some(item)) => Outcome::Written(item),
                    // A write's response must carry the stored item; ignore one that does not.
                    (_, None) => return None,
                };
                Some(OpResponse::new(op, ResponseAction::Complete([outcome])))
            }
            Message::ScanReply { op, epoch, rows } => {
                let route = &mut in_flight.get_mut(&op)?.route_state;
                if epoch != route.last_epoch {
                    // The reply belongs to a round that was discarded.
                    return None;
                }
                let scan = route.scan.as_mut()?;
                if epoch != self.cluster_map.epoch {
                    // The map changed during this round, so repeat the round without delay.
                    return Some(OpResponse::new(op, ResponseAction::Redirect(/* backoff */ None)));
                }
                if !scan.add_response(&rows) {
                    return None;
                }
                let complete = scan_targets(&self.cluster_map.ownership, &scan.from)
                    .iter()
                    .all(|node| scan.has_responded(node.0));
                complete.then(|| OpResponse::new(op, scan.finish_round(&rows)))
            }
            Message::Rejected { op, cluster_map } => {
                self.adopt_if_newer(cluster_map);
                Some(OpResponse::new(op, self.on_rejected(from, in_flight.get_mut(&op)?)?))
            }
            Message::ClusterMap(cluster_map) => {
                self.adopt_if_newer(cluster_map);
                // Each operation that found no owner has asked for a map, so each reply resumes one.
                let (op, _) = in_flight.iter().find(|(_, operation)| {
                    let asked_at = operation.route_state.unowned_in_epoch;
                    asked_at.is_some_and(|epoch| epoch < self.cluster_map.epoch)
                })?;
                Some(OpResponse::new(*op, ResponseAction::Redirect(/* backoff */ None)))
            }
            // The other messages are addressed to storage nodes and the controller.
            _ => None,
        }
    }

    /// Called after a timeout, before the resend. Moves to the next owner and refreshes the map.
    fn before_retry(&mut self, operation: &mut InFlightOp<Self>, ctx: &mut ProcessContext<'_>) {
        operation.route_state.failed_attempts += 1;
        operation.route_state.rejections = 0;
        ctx.send(self.config.router.controller, Message::GetClusterMap);
    }
}
