//! A client's routing: from a key to its shard, to that shard's group, and to the group's leader.
//!
//! The client caches a configuration and a guess at each leader. Both may be out of date, which is
//! safe because a group rejects what it does not serve. The client then corrects its cache and
//! retries with the same sequence number, so the request executes once wherever the shard is.
//!
//! For example, s0 moves from g1 to g2. g1 answers `NotServed`, so the client fetches the new
//! configuration and asks a replica of g2. That one answers `NotLeader` and names the leader, which
//! executes the request.
//!
//! Until a migration ends, a previous owner may still serve the shard. The client tries that group
//! if a rejection names it (`RoutingHint`), or if the owner is down.
//!
//! A scan proceeds in *rounds*: each asks one region, or all shards under hash sharding. The [crate
//! documentation](crate) defines the other terms.

use super::breaker::CircuitBreaker;
use super::data::{ClientId, ClientRequest, MvccTimestamp};
use super::machine::{Process, ProcessContext};
use super::message::{Message, OperationId, Request, ShardEvent, ShardingMessage, Timer};
use crate::configuration::{Configuration, ReplicaGroup, ShardId};
use crate::routing_hint::{Rejection, Rejections};
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId, Rng, Time};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::workload::Workload;
use shardlab_runtime::client::{
    self, Booted, ClientCommand, ClientTimer, InFlightOp, Incarnation, Op, OpKind, OpResponse,
    Outcome, ResponseAction, Router, ScanCursor, ScanRows, ValueCache,
};
use shardlab_storage::Key;

/// The runtime's client settings, together with those of this router.
pub type ClientConfig = client::Config<RouterConfig>;

/// The settings of a client's router.
#[derive(Clone, Debug)]
pub struct RouterConfig {
    pub controllers: Rc<[NodeId]>,
    pub initial_config: Rc<Configuration>,
    /// Consecutive timeouts that open a group's circuit breaker, after which requests fail fast.
    pub breaker_threshold: Option<u32>,
    /// If set, reads use a snapshot this far in the past.
    pub read_staleness: Option<Duration>,
}

/// A client's knowledge of the cluster. The runtime's client calls it to send each operation and to
/// interpret each reply.
#[derive(Clone, Debug)]
pub struct ShardRouter {
    settings: RouterConfig,
    client: ClientId,
    incarnation: Incarnation,
    configuration: Rc<Configuration>,
    /// The presumed leader of each group.
    leaders: BTreeMap<GroupId, NodeId>,
    /// Shards currently routed to a previous owner.
    route_overrides: BTreeMap<ShardId, ReplicaGroup>,
    /// The earliest owner that may still serve each reassigned shard.
    previous_owners: Rc<BTreeMap<ShardId, ReplicaGroup>>,
    /// Configuration requests sent; used to rotate through the controllers.
    refresh_count: usize,
    /// The last value observed for each key, for generating workload operations.
    value_cache: ValueCache,
    breaker: CircuitBreaker,
    timeout: Duration,
}

/// The routing state of an operation that has not completed.
#[derive(Clone, Debug)]
pub struct PendingRequest {
    request: Rc<ClientRequest>,
    redirects: u32,
    /// When the request started or last timed out.
    timeout_started_at: Time,
    /// The progress of a scan; `None` for other operations.
    scan: Option<Box<ScanCursor>>,
    /// Groups with an outstanding scan request.
    unanswered: BTreeSet<GroupId>,
    /// The `NotServed` replies to this request, from which the next group to try is chosen.
    rejections: BTreeMap<ShardId, Rejections>,
}

/// Every so many redirects, the client backs off instead of retrying at once.
const REDIRECTS_PER_BACKOFF: u32 = 3;
const RETRY_BACKOFF: Duration = Duration::millis(10);

impl PendingRequest {
    /// Retries at once if there is a new place to try, except that every few redirects it backs
    /// off, in case they form a cycle.
    fn retry_delay(&self, has_new_target: bool) -> Option<Duration> {
        let is_immediate = has_new_target && !self.redirects.is_multiple_of(REDIRECTS_PER_BACKOFF);
        (!is_immediate).then_some(RETRY_BACKOFF)
    }
}

impl ShardRouter {
    #[must_use]
    pub fn configuration(&self) -> &Configuration {
        &self.configuration
    }

    fn refresh_config(&mut self, ctx: &mut ProcessContext<'_>) {
        let controllers = &self.settings.controllers;
        if controllers.is_empty() {
            return;
        }
        let to = controllers[(ctx.id.index() + self.refresh_count) % controllers.len()];
        self.refresh_count += 1;
        let after = self.configuration.epoch;
        ctx.send(
            to,
            Message::Sharding(ShardingMessage::GetConfigurations { after, latest_only: true }),
        );
    }

    fn serving_group(&self, shard: ShardId) -> Option<GroupId> {
        self.route_overrides
            .get(&shard)
            .map(|holder| holder.id)
            .or_else(|| self.configuration.owner(shard))
    }

    fn serving_group_of_key(&self, key: &Key) -> Option<GroupId> {
        self.serving_group(self.configuration.shard(key))
    }

    /// The nodes that host the group's replicas. Also finds removed groups that still serve a
    /// shard.
    fn machines(&self, group: GroupId) -> Option<Rc<[NodeId]>> {
        let overridden = || self.route_overrides.values().find(|holder| holder.id == group);
        self.configuration.group(group).or_else(overridden).map(|found| found.machines.clone())
    }

    /// Records a rejection and reroutes the shard. Returns true if there is a previous owner to
    /// try.
    fn follow_hint(
        &mut self,
        pending: &mut PendingRequest,
        rejection: Rejection,
        now: Time,
    ) -> bool {
        let key = pending.scan.as_ref().map_or(&pending.request.operation.key, |scan| &scan.from);
        // Splits and merges may make the server's region for this key differ from the client's, and
        // the override must be stored under the one by which the client routes.
        let shard = self.region(key).unwrap_or(rejection.hint.shard);
        let rejected_by = rejection.hint.group;
        let rejections = pending.rejections.entry(shard).or_default();
        let hinted_holder = rejections.next_target(rejection, self.configuration.epoch);
        let is_worth_trying = |holder: GroupId| {
            let has_open_breaker = self.breaker.open_groups(now).any(|group| group == holder);
            // Requests go to the current owner anyway, so it needs no override.
            let is_owner = Some(holder) == self.configuration.owner(shard);
            !has_open_breaker && !is_owner
        };
        let holder = hinted_holder.filter(|holder| is_worth_trying(holder.id));
        // The remembered previous owner no longer serves the shard; replace it with the holder.
        if self.previous_owners.get(&shard).is_some_and(|previous| previous.id == rejected_by) {
            let previous_owners = Rc::make_mut(&mut self.previous_owners);
            previous_owners.remove(&shard);
            if let Some(holder) = holder {
                previous_owners.insert(shard, holder.clone());
            }
        }
        match holder {
            Some(holder) => {
                self.route_overrides.insert(shard, holder.clone());
                holder.id != rejected_by
            }
            None => {
                self.route_overrides.remove(&shard);
                false
            }
        }
    }

    fn clear_overrides(&mut self, group: GroupId) {
        self.route_overrides.retain(|_, holder| holder.id != group);
    }

    fn on_timeout(&mut self, group: GroupId, now: Time) {
        self.breaker.record_timeout(group, now);
        self.clear_overrides(group);
        self.fall_back_to_previous_owners(group);
    }

    /// Routes the shards of a down group to their previous owners.
    fn fall_back_to_previous_owners(&mut self, group: GroupId) {
        let owner = self.configuration.group(group);
        if !owner.is_some_and(|owner| self.breaker.is_group_suspected(owner)) {
            return;
        }
        for (shard, previous) in self.previous_owners.iter() {
            if self.configuration.owner(*shard) == Some(group) {
                self.route_overrides.entry(*shard).or_insert_with(|| previous.clone());
            }
        }
    }

    /// Forgets previous owners once the current owner's leader has responded.
    fn confirm_owner(&mut self, shard: ShardId, responder: NodeId) {
        if !self.previous_owners.contains_key(&shard) {
            return;
        }
        // Under an override, the response came from a previous owner, even if the same node happens
        // to lead both groups.
        let was_sent_to_owner = !self.route_overrides.contains_key(&shard);
        let owner_leader = self.configuration.owner(shard).and_then(|id| self.leaders.get(&id));
        if was_sent_to_owner && owner_leader == Some(&responder) {
            Rc::make_mut(&mut self.previous_owners).remove(&shard);
        }
    }

    fn on_response(&mut self, key: &Key, responder: NodeId) {
        let shard = self.configuration.shard(key);
        if let Some(group) = self.serving_group(shard) {
            self.breaker.record_success(group);
        }
        self.confirm_owner(shard, responder);
    }

    /// Adds one group's rows to a scan. Returns `None` if the response is of no use.
    fn on_scan_response(
        &mut self,
        pending: &mut PendingRequest,
        rows: &ScanRows,
        responder: NodeId,
    ) -> Option<ResponseAction<[Outcome; 1]>> {
        let scan = pending.scan.as_mut()?;
        if !scan.add_response(rows) {
            return None;
        }
        let mut covered_shards = rows.partitions.iter().map(|index| ShardId(*index as u16));
        for shard in covered_shards.clone() {
            self.confirm_owner(shard, responder);
        }
        let group = covered_shards.next().and_then(|shard| self.serving_group(shard));
        if let Some(group) = group {
            self.breaker.record_success(group);
        }
        let config = &self.configuration;
        // A round asks only one region, or else every hash shard.
        let is_round_complete = config.regions.is_some()
            || config.shards().all(|shard| scan.has_responded(shard.0.into()));
        if is_round_complete {
            pending.unanswered.clear();
            return Some(scan.finish_round(rows));
        }
        // The group may have answered for only some of the shards expected of it. Removing it from
        // `unanswered` makes `send` ask for the rest, and the resulting rejection refreshes the
        // routing.
        let was_awaited = pending.unanswered.remove(&group?);
        was_awaited.then_some(ResponseAction::Continue)
    }

    /// Updates the guess at the group's leader, and returns how long to wait before retrying.
    fn on_not_leader(
        &mut self,
        pending: &mut PendingRequest,
        group: GroupId,
        leader: Option<NodeId>,
        now: Time,
    ) -> Option<Duration> {
        pending.redirects += 1;
        // A group that stays leaderless for a whole timeout counts as timed out.
        if now.since(pending.timeout_started_at) >= self.timeout {
            pending.timeout_started_at = now;
            self.on_timeout(group, now);
        }
        pending.unanswered.remove(&group);
        if let Some(leader) = leader {
            self.leaders.insert(group, leader);
        } else {
            self.rotate_leader(group);
        }
        let delay = pending.retry_delay(leader.is_some());
        // If this group is a previous owner and cannot answer promptly, try the current one next.
        if delay.is_some() {
            self.clear_overrides(group);
        }
        delay
    }

    /// Remembers the old owner of each reassigned shard, unless an even earlier one is remembered,
    /// which may still hold the data.
    fn adopt_configuration(&mut self, next: Rc<Configuration>) {
        let previous = core::mem::replace(&mut self.configuration, next);
        for shard in previous.shards() {
            let (old_owner, new_owner) = (previous.owner(shard), self.configuration.owner(shard));
            let earlier_owner = self.previous_owners.get(&shard);
            // If the shard has returned to the earlier owner, that is no longer an alternative.
            let keeps_earlier_owner =
                earlier_owner.is_some_and(|earlier| Some(earlier.id) != new_owner);
            if old_owner != new_owner
                && !keeps_earlier_owner
                && let Some(old_owner) = old_owner.and_then(|id| previous.group(id))
            {
                Rc::make_mut(&mut self.previous_owners).insert(shard, old_owner.clone());
            }
        }
    }

    /// If the key's shard is being routed to a previous owner, forgets that owner.
    fn route_to_current_owner(&mut self, key: &Key) {
        let shard = self.configuration.shard(key);
        if self.route_overrides.remove(&shard).is_some() {
            Rc::make_mut(&mut self.previous_owners).remove(&shard);
        }
    }

    /// The key's region; `None` under hash sharding.
    fn region(&self, key: &Key) -> Option<ShardId> {
        self.configuration.regions.as_ref().map(|regions| regions.region(key.text()))
    }

    /// Sends a request to the group's presumed leader.
    fn send_to_leader(
        &mut self,
        group: GroupId,
        request: Rc<ClientRequest>,
        ctx: &mut ProcessContext<'_>,
    ) {
        let machines = self.machines(group).unwrap_or_default();
        if machines.is_empty() {
            return self.refresh_config(ctx);
        }
        let random_replica = machines[ctx.rng.below(machines.len() as u64) as usize];
        let to = *self.leaders.entry(group).or_insert(random_replica);
        ctx.send(to, Message::Request(group, request));
    }

    /// The groups still needed in this round of a scan, each with one shard that has not answered.
    fn scan_targets(&self, scan: &ScanCursor) -> BTreeMap<GroupId, ShardId> {
        let region = self.region(&scan.from);
        let is_wanted = |shard: &ShardId| match region {
            Some(region) => *shard == region,
            None => !scan.has_responded(shard.0.into()),
        };
        let shards = self.configuration.shards().filter(is_wanted);
        shards.filter_map(|shard| Some((self.serving_group(shard)?, shard))).collect()
    }

    /// Guesses that the group's next replica is its leader.
    fn rotate_leader(&mut self, group: GroupId) {
        let Some(machines) = self.machines(group) else { return };
        let current = self.leaders.get(&group);
        let index = machines.iter().position(|node| Some(node) == current).unwrap_or(0);
        if let Some(next) = machines.get((index + 1) % machines.len().max(1)) {
            self.leaders.insert(group, *next);
        }
    }
}

impl From<ClientTimer> for Timer {
    fn from(timer: ClientTimer) -> Self {
        match timer {
            ClientTimer::NextOp => Self::NextOperation,
            ClientTimer::Timeout(op) => Self::Timeout(op),
        }
    }
}

impl Router for ShardRouter {
    type Process = Process;
    type Event = ShardEvent;
    type Config = RouterConfig;
    type Ops = [Op; 1];
    type Outcomes = [Outcome; 1];
    /// The staleness of a snapshot read.
    type Mode = Duration;
    type RouteState = PendingRequest;

    const MAX_IN_FLIGHT: usize = 1;
    const MAX_QUEUED: usize = 256;
    const RESEND_TIMER: Option<Timer> = Some(Timer::Retry);

    fn boot(config: &Rc<ClientConfig>, ctx: &mut ProcessContext<'_>) -> Booted<Self> {
        let router = Self {
            settings: config.router.clone(),
            client: ctx.rng.next_u64(),
            incarnation: Incarnation::new(ctx.id, ctx.restart_count),
            configuration: config.router.initial_config.clone(),
            leaders: BTreeMap::new(),
            route_overrides: BTreeMap::new(),
            previous_owners: Rc::default(),
            refresh_count: 0,
            value_cache: ValueCache::default(),
            breaker: CircuitBreaker::new(config.router.breaker_threshold),
            timeout: config.timeout,
        };
        Booted { router, last_op_id: 0 }
    }

    fn client_timer(timer: Timer) -> Option<ClientTimer> {
        match timer {
            Timer::NextOperation => Some(ClientTimer::NextOp),
            Timer::Timeout(op) => Some(ClientTimer::Timeout(op)),
            Timer::Sharding(_) | Timer::Retry => None,
        }
    }

    fn client_command(request: Request) -> ClientCommand<Self> {
        match request {
            Request::Execute(op) => ClientCommand::Execute([op], None),
            Request::SnapshotRead(op, staleness) => ClientCommand::Execute([op], Some(staleness)),
            Request::SetWorkload(workload) => ClientCommand::SetWorkload(workload),
            Request::Controller { .. } => ClientCommand::Other,
        }
    }

    fn generate_op(
        &mut self,
        kind: OpKind,
        key: Key,
        workload: &Workload,
        write_count: &mut u64,
        rng: &mut Rng,
    ) -> Op {
        self.value_cache.generate_op(kind, key, workload, write_count, rng)
    }

    fn begin(
        &mut self,
        op: u32,
        [client_op]: &[Op; 1],
        staleness: Option<Duration>,
        ctx: &mut ProcessContext<'_>,
    ) -> PendingRequest {
        let region = self.region(&client_op.key);
        // All retries and scan rounds share one read timestamp.
        let timestamp = match staleness.or(self.settings.read_staleness) {
            Some(staleness) if client_op.kind.is_read() => {
                Some(MvccTimestamp::before(ctx.wall, staleness))
            }
            _ => None,
        };
        let (scan, unanswered) = (ScanCursor::for_op(client_op), BTreeSet::new());
        PendingRequest {
            request: Rc::new(ClientRequest {
                client: self.client,
                incarnation: self.incarnation,
                op,
                operation: client_op.clone(),
                region,
                timestamp,
            }),
            redirects: 0,
            timeout_started_at: ctx.now,
            scan,
            unanswered,
            rejections: BTreeMap::new(),
        }
    }

    /// Whether a read targets a snapshot in the past.
    fn is_historical(&self, staleness: Option<&Duration>) -> bool {
        staleness
            .copied()
            .or(self.settings.read_staleness)
            .is_some_and(|staleness| staleness > Duration::ZERO)
    }

    fn send(&mut self, op: u32, operation: &mut InFlightOp<Self>, ctx: &mut ProcessContext<'_>) {
        let timestamp = operation.route_state.request.timestamp;
        if let PendingRequest { scan: Some(scan), unanswered, .. } = &mut operation.route_state {
            for (group, shard) in self.scan_targets(scan) {
                let is_first_request = unanswered.insert(group);
                if is_first_request {
                    let request = ClientRequest {
                        client: self.client,
                        incarnation: self.incarnation,
                        op,
                        operation: Op::scan(scan.from.clone(), scan.remaining_rows),
                        region: Some(shard),
                        timestamp,
                    };
                    self.send_to_leader(group, Rc::new(request), ctx);
                }
            }
            return;
        }
        // A split or merge may have changed the key's region since the last attempt.
        let region = self.region(&operation.route_state.request.operation.key);
        if operation.route_state.request.region != region {
            Rc::make_mut(&mut operation.route_state.request).region = region;
        }
        let request = operation.route_state.request.clone();
        let Some(group) = self.serving_group_of_key(&request.operation.key) else {
            return self.refresh_config(ctx);
        };
        self.send_to_leader(group, request, ctx);
    }

    fn handle_message(
        &mut self,
        from: NodeId,
        message: Message,
        in_flight: &mut BTreeMap<u32, InFlightOp<Self>>,
        ctx: &mut ProcessContext<'_>,
    ) -> Option<OpResponse<[Outcome; 1]>> {
        match message {
            // This response answers an operation from before the client restarted.
            Message::Response { id, .. } if id.client != self.client => None,
            Message::Response { id: OperationId { op, .. }, outcome: Outcome::Rows(rows) } => {
                let pending = &mut in_flight.get_mut(&op)?.route_state;
                Some(OpResponse::new(op, self.on_scan_response(pending, &rows, from)?))
            }
            Message::Response { id: OperationId { op, .. }, outcome } => {
                self.on_response(&in_flight.get(&op)?.route_state.request.operation.key, from);
                Some(OpResponse::new(op, ResponseAction::Complete([outcome])))
            }
            Message::NotLeader { op, group, leader } => {
                let pending = &mut in_flight.get_mut(&op)?.route_state;
                // Stale reply: another node has been tried since.
                if self.leaders.get(&group) != Some(&from) {
                    return None;
                }
                let delay = self.on_not_leader(pending, group, leader, ctx.now);
                Some(OpResponse::new(op, ResponseAction::Redirect(delay)))
            }
            Message::NotServed { op, epoch, hint } => {
                let pending = &mut in_flight.get_mut(&op)?.route_state;
                pending.unanswered.retain(|group| self.leaders.get(group) != Some(&from));
                self.refresh_config(ctx);
                let has_alternative = self.follow_hint(pending, Rejection { epoch, hint }, ctx.now);
                pending.redirects += u32::from(has_alternative);
                Some(OpResponse::new(
                    op,
                    ResponseAction::Redirect(pending.retry_delay(has_alternative)),
                ))
            }
            Message::Sharding(ShardingMessage::Configurations(list)) => {
                if let Some(latest) = list.last()
                    && latest.epoch > self.configuration.epoch
                {
                    self.adopt_configuration(latest.clone());
                }
                // A configuration from a data node means that it forwarded the request and no
                // longer serves the shard.
                if !self.settings.controllers.contains(&from) {
                    for operation in in_flight.values() {
                        self.route_to_current_owner(&operation.route_state.request.operation.key);
                    }
                }
                None
            }
            Message::Sharding(_)
            | Message::Request(..)
            | Message::Forward(_)
            | Message::Fetch { .. }
            | Message::DualWriteAck { .. }
            | Message::GetLoad { .. }
            | Message::TransferLeader { .. }
            | Message::LoadReport(_)
            | Message::RequestWork { .. }
            | Message::NoLoadReport => None,
        }
    }

    /// After a timeout, either the leader or the owner may have changed, so both are refreshed.
    fn before_retry(&mut self, operation: &mut InFlightOp<Self>, ctx: &mut ProcessContext<'_>) {
        let pending = &mut operation.route_state;
        pending.timeout_started_at = ctx.now;
        let mut silent_groups = core::mem::take(&mut pending.unanswered);
        if pending.scan.is_none() {
            silent_groups.extend(self.serving_group_of_key(&pending.request.operation.key));
        }
        for group in silent_groups {
            self.rotate_leader(group);
            self.on_timeout(group, ctx.now);
        }
        self.refresh_config(ctx);
    }

    fn should_fail_fast(&self, [op]: &[Op; 1], now: Time) -> bool {
        let scatters = self.configuration.needs_scatter(op.kind);
        let is_needed = |group: GroupId| {
            if scatters {
                self.configuration.shards().any(|shard| self.serving_group(shard) == Some(group))
            } else {
                self.serving_group_of_key(&op.key) == Some(group)
            }
        };
        self.breaker.open_groups(now).any(is_needed)
    }

    /// A range scan may reach a group with an open breaker partway through.
    fn should_abandon(&self, operation: &InFlightOp<Self>, now: Time) -> bool {
        self.breaker.open_groups(now).any(|group| match &operation.route_state.scan {
            Some(scan) => self.scan_targets(scan).contains_key(&group),
            None => {
                self.serving_group_of_key(&operation.route_state.request.operation.key)
                    == Some(group)
            }
        })
    }

    fn record_outcome(&mut self, op: &Op, outcome: &Outcome) {
        self.value_cache.record_outcome(op, outcome);
    }
}
