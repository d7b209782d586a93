//! A storage node, which serves keys and replicates writes to their other owners.
//!
//! A node acts on its own copy of the cluster map, which may be outdated. Requests between nodes
//! therefore carry the sender's epoch. When a node adopts a newer map, it restarts its unfinished
//! reads and writes under that map, and does what the map's migration phase asks of it.
//!
//! The map is not stored on disk. A node that restarts sends `Hello` to the controller, and serves
//! no client until it has a map that lists its new incarnation. For example, n2 crashes and is back
//! before it is suspected. Its `Hello` reveals the restart, so the controller keeps it out of
//! service until it has caught up.
//!
//! This file holds the node's state, dispatches its inputs, registers it with the controller and
//! adopts new maps. `reads` decides whether the node may answer a request, `writes` replicates
//! writes, `migration` streams keys to their next owners, and `cleanup` drops those that moved. The
//! [crate documentation](crate) defines the terms.

mod cleanup;
mod held_reads;
mod migration;
mod range_split;
mod reads;
mod recent_writes;
mod requested_tasks;
mod retransmission;
mod stale_clients;
mod stream;
mod unsynced;
mod window;
mod writes;

use super::machine::{Disk, INITIAL_DISK_ID, Process, ProcessContext, UNFORMATTED_DISK_ID};
use super::map::{
    ClusterMap, Member, MigrationPhase, RingMemberStatus, SharedClusterMap, TopologyTask,
};
use super::message::{
    Batch, Hello, Message, Reply, Request, RingEvent, Timer, Write, WriteId, WriteRecord,
};
use crate::system::bugs::Bug;
use crate::system::incarnation;
use crate::system::version_clock::VersionClock;
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use cleanup::CleanupState;
use held_reads::HeldRead;
use reads::{ClientRequest, ClientWrite, PendingRequest, Query};
pub(crate) use recent_writes::RecentWrites;
use requested_tasks::RequestedTasks;
use retransmission::ResendQueues;
use shardlab_base::machine::Input;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_placement::failure_domain::FailureDomain;
use shardlab_runtime::client::RetransmissionPolicy;
use shardlab_storage::{CowMap, Item, Key, Version};
use stream::Stream;
use unsynced::UnsyncedWrites;

/// The settings with which a storage node boots.
#[derive(Clone, Debug)]
pub struct StorageConfig {
    pub controller: NodeId,
    /// Determines the node's ring tokens.
    pub name: Rc<str>,
    /// Placement weight, in hundredths.
    pub weight: u32,
    pub failure_domain: FailureDomain,
    /// The initial cluster map.
    pub cluster_map: SharedClusterMap,
    pub bugs: Rc<Vec<Bug>>,
    /// The silence after which the controller suspects a node.
    pub suspect_after: Duration,
    /// The time after which a client gives up on an operation.
    pub client_deadline: Duration,
}

impl StorageConfig {
    /// The lease is a tenth shorter than the controller's promise, as a margin for clock drift.
    fn lease_duration(&self) -> Duration {
        self.suspect_after.scaled(90)
    }

    /// The queueing delay that bulk transfers may cause without endangering heartbeats. A window
    /// shrinks above twice this target, which is still only a quarter of `suspect_after`.
    fn target_queueing_delay(&self) -> Duration {
        Duration(self.suspect_after.0 / 8)
    }
}

/// A write that this node coordinates.
#[derive(Clone, Debug)]
struct PendingWrite {
    id: WriteId,
    item: Rc<Item>,
    /// The records of the writes to the same key that were pending when this one began.
    earlier_records: Rc<Vec<WriteRecord>>,
    /// The nodes, possibly including this one, on which the write is not yet known to be durable.
    awaiting_acks: Vec<NodeId>,
    accepted_at: Time,
    /// Only the planted bug `early-ack` answers the client while the write is pending.
    replied: bool,
    sent_at: Time,
}

/// A write that another owner coordinates. The fields are those of its `PendingWrite`.
struct ReplicatedWrite {
    id: WriteId,
    item: Rc<Item>,
    earlier_records: Rc<Vec<WriteRecord>>,
}

impl PendingWrite {
    fn replicate_message(&self, request_id: u32, epoch: u32) -> Message {
        let (item, records) = (self.item.clone(), self.earlier_records.clone());
        Message::Replicate { request_id, epoch, id: self.id, item, records }
    }
}

/// The state of one outgoing stream, for display.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamProgress {
    pub to: NodeId,
    pub acked_keys: u64,
    pub acked_bytes: u64,
    /// Keys not yet sent.
    pub unsent_keys: u64,
    /// When the stream started, by the sender's clock.
    pub started_at: Time,
}

/// The one timer that all unacknowledged writes, batches and offers share.
#[derive(Clone, Debug, Default)]
struct RetransmitTimer {
    is_set: bool,
}

impl RetransmitTimer {
    /// Setting a running timer would postpone it, so that it never fired under steady writes.
    fn ensure_set(&mut self, ctx: &mut ProcessContext<'_>) {
        if !self.is_set {
            self.is_set = true;
            ctx.set_timer(Timer::Retransmit, RETRANSMIT_INTERVAL);
        }
    }
}

/// The memory of a running storage node. `items` and `recent_writes` mirror its disk.
#[derive(Clone, Debug)]
pub struct Storage {
    config: Rc<StorageConfig>,
    items: CowMap<Item>,
    /// The total size of `items`.
    bytes: u64,
    cluster_map: SharedClusterMap,
    /// Identifies this boot of the node.
    incarnation: u64,
    /// Whether the disk shows this to be an initial member's first boot.
    first_boot: bool,
    /// Identifies the disk's contents; a wiped or corrupted disk gets a new ID.
    disk_id: u64,
    /// False after a restart until a map arrives, since the configured one may be stale.
    has_map: bool,
    last_heartbeat: Time,
    /// Until this time, the controller will not suspect the node; see `reads`.
    lease_expires_at: Time,
    /// The highest epoch in any peer's message, which may exceed that of `cluster_map`.
    highest_peer_epoch: u32,
    /// Requests that wait for confirmations of the epoch, by request ID.
    pending_requests: BTreeMap<u32, PendingRequest>,
    held_reads: Vec<HeldRead>,
    /// Requests received in a primary's place since `stale_clients` last sent the map.
    primary_bypasses: u32,
    recent_writes: RecentWrites,
    /// The latest epoch at which this node entered service or another member left it. A write that
    /// was sent under an older map may have completed since, without an entry in `recent_writes`
    /// that is still valid. It is rejected, and a client that still waits for it sends it again.
    min_put_epoch: u32,
    /// Topology changes that this node resends to the controller until the map reflects them.
    requested_tasks: RequestedTasks,
    /// The writes that this node coordinates, by request ID.
    pending_writes: BTreeMap<u32, PendingWrite>,
    /// The last request ID. Starts at random, so that replies to an earlier incarnation do not
    /// match.
    last_request_id: u32,
    /// Outgoing migration streams, by destination. `fill_window` sends a stream's next batches.
    streams: BTreeMap<NodeId, Stream>,
    /// The last epoch whose phase this node reported as complete to the controller. `None` if no
    /// report was sent, or the last one is presumed lost.
    reported_epoch: Option<u32>,
    /// Cached key counts by range start; cleared on each new epoch.
    range_sizes: BTreeMap<Rc<[u8]>, u32>,
    /// Tracks which keys, by ring position, have a write that is not yet durable.
    unsynced: UnsyncedWrites,
    /// Whether the current step has issued a write or fenced a read, so that its further effects
    /// wait for the disk.
    step_awaits_disk: bool,
    cleanup: CleanupState,
    retransmit_timer: RetransmitTimer,
    retransmission: RetransmissionPolicy,
    resend_queues: ResendQueues,
    batch_retransmission: RetransmissionPolicy,
    version_clock: VersionClock,
    /// The node may have missed writes since this reading of the version clock. Versions begin
    /// with such a timestamp, and the later ones must be compared with the other owners' copies.
    /// After a restart the start of the outage is unknown, and zero selects all versions.
    reconcile_from: Option<u64>,
}

/// How often the node looks for unacknowledged writes, batches and offers.
const RETRANSMIT_INTERVAL: Duration = Duration::millis(200);
/// The longest that a slow peer is given to acknowledge a write before it is sent again.
const MAX_WRITE_TIMEOUT: Duration = Duration::seconds(2);
/// The bounds of the timeout of batches and offers, which is longer because they queue.
const MIN_BATCH_TIMEOUT: Duration = Duration::seconds(1);
const MAX_BATCH_TIMEOUT: Duration = Duration::seconds(60);
/// How often `Hello` is resent in the absence of heartbeats.
const HELLO_INTERVAL: Duration = Duration::millis(500);
/// After this long without a heartbeat, the node assumes that the controller has forgotten it.
const MAX_HEARTBEAT_SILENCE: Duration = Duration::seconds(1);

impl Storage {
    pub fn boot(config: &Rc<StorageConfig>, disk: &Disk, ctx: &mut ProcessContext<'_>) -> Self {
        let first_boot = disk.id == INITIAL_DISK_ID && !disk.has_booted;
        let intact = disk.id != UNFORMATTED_DISK_ID && !disk.corrupted;
        let incarnation = incarnation::generate(ctx.now, ctx.rng);
        // A new ID tells the controller that data may be missing. It avoids the two reserved IDs.
        let disk_id = if intact { disk.id } else { ctx.rng.next_u64().max(INITIAL_DISK_ID + 1) };
        let mut storage = Self {
            config: config.clone(),
            bytes: disk.items.iter().map(Item::bytes).sum(),
            items: disk.items.clone(),
            cluster_map: config.cluster_map.clone(),
            incarnation,
            first_boot,
            disk_id,
            has_map: first_boot,
            last_heartbeat: ctx.now,
            // The controller starts no earlier than time zero, and counts silence from its start.
            lease_expires_at: Time::ZERO + config.lease_duration(),
            highest_peer_epoch: 0,
            pending_requests: BTreeMap::new(),
            held_reads: Vec::new(),
            primary_bypasses: 0,
            recent_writes: disk.recent_writes.clone(),
            min_put_epoch: 0,
            requested_tasks: RequestedTasks::default(),
            pending_writes: BTreeMap::new(),
            last_request_id: ctx.rng.next_u64() as u32,
            streams: BTreeMap::new(),
            reported_epoch: None,
            range_sizes: BTreeMap::new(),
            unsynced: UnsyncedWrites::default(),
            step_awaits_disk: false,
            cleanup: CleanupState::default(),
            retransmit_timer: RetransmitTimer::default(),
            retransmission: RetransmissionPolicy::new(
                ctx.id,
                RETRANSMIT_INTERVAL,
                MAX_WRITE_TIMEOUT,
            ),
            resend_queues: ResendQueues::new(),
            batch_retransmission: RetransmissionPolicy::new(
                ctx.id,
                MIN_BATCH_TIMEOUT,
                MAX_BATCH_TIMEOUT,
            ),
            version_clock: VersionClock::default(),
            reconcile_from: (!first_boot).then_some(0),
        };
        ctx.set_timer(Timer::Hello, HELLO_INTERVAL);
        storage.send_hello(ctx);
        if first_boot || !intact {
            storage.persist(Write::Format(disk_id), ctx);
        }
        storage
    }

    #[must_use]
    pub fn key_count(&self) -> u64 {
        self.items.len()
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    #[must_use]
    pub fn cluster_map(&self) -> &ClusterMap {
        &self.cluster_map
    }

    pub fn stream_progress(&self) -> impl Iterator<Item = StreamProgress> {
        self.streams.iter().map(|(to, stream)| StreamProgress {
            to: *to,
            acked_keys: stream.acked_keys,
            acked_bytes: stream.acked_bytes,
            unsent_keys: stream.unsent_items() as u64,
            started_at: stream.started_at,
        })
    }

    #[must_use]
    pub fn pending_writes(&self) -> usize {
        self.pending_writes.len()
    }

    /// Whether the node is still asking for a change to its own membership or weight.
    pub(crate) fn has_requested_changes(&self) -> bool {
        self.requested_tasks.has_own_changes()
    }

    /// Whether the node has `version` of `key`, or a newer one, in memory.
    pub(crate) fn holds(&self, key: &Key, version: Version) -> bool {
        self.items.get(key).is_some_and(|stored| stored.version >= version)
    }

    /// Whether the node's own map makes it a serving owner of `key`.
    pub(crate) fn serves(&self, key: &Key, me: NodeId) -> bool {
        let map = &self.cluster_map.ownership;
        self.is_serving_incarnation(me) && map.owners(key).contains(me) && !map.is_stranded(key)
    }

    pub fn step(&mut self, me: NodeId, input: Input<Process>, ctx: &mut ProcessContext<'_>) {
        self.unsynced.mark_durable(ctx.completed_writes);
        self.step_awaits_disk = false;
        match input {
            Input::Message { from, message } => self.on_message(me, from, message, ctx),
            Input::Timer(Timer::Hello) => self.on_hello_timer(me, ctx),
            Input::Timer(Timer::Retransmit) => self.retransmit(me, ctx),
            // Only the controller and clients set these timers.
            Input::Timer(Timer::Heartbeat | Timer::NextOp | Timer::Timeout(_)) => {}
            Input::WriteFailed(_) => ctx.halt(),
            Input::Request { id, request } => {
                let task = match request {
                    Request::Leave => Some(TopologyTask::Leave(me)),
                    Request::Weight(weight) => Some(TopologyTask::Weight { node: me, weight }),
                    Request::ChangeTopology(task) => Some(task),
                    _ => None,
                };
                if let Some(task) = task {
                    let is_member = self.cluster_map.ownership.member(me).is_some();
                    self.requested_tasks.push_own_change(task, is_member);
                }
                ctx.reply(id, Reply::Accepted);
                self.send_requested_tasks(ctx);
                ctx.set_timer(Timer::Hello, HELLO_INTERVAL);
            }
        }
    }

    fn on_message(
        &mut self,
        me: NodeId,
        from: NodeId,
        message: Message,
        ctx: &mut ProcessContext<'_>,
    ) {
        match message {
            Message::Get { op, key } => {
                self.refresh_stale_client(from, &key, ctx);
                let query = Query::Get(key);
                let request = ClientRequest { client: from, op, query, received_at: ctx.now };
                self.on_request(request, ctx);
            }
            Message::Scan { op, epoch, from: start, count } => {
                let query = Query::Scan { epoch, from: start, count };
                let request = ClientRequest { client: from, op, query, received_at: ctx.now };
                self.on_request(request, ctx);
            }
            Message::ConfirmEpoch { request_id, epoch, version_time, write } => {
                self.version_clock.observe(version_time, ctx.now);
                self.on_confirm_epoch(from, request_id, epoch, write.as_deref(), ctx);
            }
            Message::EpochConfirmed { request_id, record } => {
                if let Some(record) = record {
                    // The record reaches the disk with the retry that waits for this confirmation.
                    self.recent_writes.insert(*record);
                }
                self.on_epoch_confirmed(from, request_id, ctx);
            }
            // The client has given up, and the record that would expose a duplicate may be gone.
            Message::Put { id, .. }
                if self.recent_writes.is_expired(id, self.config.client_deadline) => {}
            Message::Put { id, epoch, item, is_retry } => {
                if epoch < self.cluster_map.epoch {
                    self.refresh_stale_client(id.client, &item.key, ctx);
                }
                let timestamp = self.version_clock.read(ctx.now);
                let query = Query::Put(ClientWrite { id, epoch, item, timestamp, is_retry });
                let request =
                    ClientRequest { client: id.client, op: id.op, query, received_at: ctx.now };
                self.on_request(request, ctx);
            }
            Message::Replicate { request_id, epoch, id, item, records } => {
                let write = ReplicatedWrite { id, item, earlier_records: records };
                self.on_replicate(from, request_id, epoch, write, ctx);
            }
            Message::ReplicateAck { request_id } => self.on_replicate_ack(from, request_id, ctx),
            Message::Rejected { cluster_map, .. } | Message::ClusterMap(cluster_map) => {
                self.adopt_cluster_map(me, cluster_map, ctx);
            }
            Message::Batch { request_id, epoch, batch, records } => {
                self.observe_epoch(epoch);
                self.store_batch(batch, &records, ctx);
                ctx.send(from, Message::BatchAck { request_id, epoch, received_at: ctx.now });
            }
            Message::BatchAck { request_id, epoch, received_at } => {
                self.on_batch_ack(me, from, request_id, epoch, received_at, ctx);
            }
            Message::Offer { request_id, epoch, keys } => {
                self.observe_epoch(epoch);
                self.on_offer(from, request_id, epoch, &keys, ctx);
            }
            Message::OfferReply { request_id, missing } => {
                self.on_offer_reply(from, request_id, &missing, ctx);
            }
            Message::Heartbeat { epoch, lease_start, version_time } => {
                self.version_clock.observe(version_time, ctx.now);
                self.renew_lease(epoch, lease_start);
                self.last_heartbeat = ctx.now;
                self.acknowledge_heartbeat(from, epoch, ctx);
                self.resend_phase_report(me, epoch, ctx);
            }
            // The other messages are addressed to the controller and clients.
            _ => {}
        }
    }

    /// Notes that a pending write is durable on `from`, which may be this node itself.
    fn on_replicate_ack(&mut self, from: NodeId, request_id: u32, ctx: &mut ProcessContext<'_>) {
        let Some(write) = self.pending_writes.get_mut(&request_id) else { return };
        let is_progress = write.awaiting_acks.contains(&from);
        write.awaiting_acks.retain(|node| *node != from);
        if is_progress {
            if write.sent_at == write.accepted_at {
                self.retransmission.on_round_trip(from, ctx.now.since(write.sent_at));
            }
            self.retransmission.on_answer(from);
            self.resend_queued(from, ctx);
        }
        self.reply_if_replicated(request_id, ctx);
        self.release_held_reads(ctx);
    }

    /// Continues the transfer that a batch belongs to, which is either a stream or an offer.
    fn on_batch_ack(
        &mut self,
        me: NodeId,
        from: NodeId,
        request_id: u32,
        epoch: u32,
        received_at: Time,
        ctx: &mut ProcessContext<'_>,
    ) {
        let target_delay = self.config.target_queueing_delay();
        if epoch <= self.cluster_map.epoch
            && let Some(stream) = self.streams.get_mut(&from)
            && let Some(sent) = stream.acknowledge(from, request_id, received_at, target_delay)
        {
            sent.on_answer(from, &mut self.batch_retransmission, ctx.now);
            self.fill_window(me, from, ctx);
            self.report_phase_done(me, ctx);
        } else {
            self.on_offer_batch_ack(from, request_id, ctx);
        }
    }

    /// Stores the items and records that are new to this node. Whatever the step sends next
    /// waits until all of the batch's keys are durable.
    fn store_batch(
        &mut self,
        batch: Rc<Batch>,
        records: &[WriteRecord],
        ctx: &mut ProcessContext<'_>,
    ) {
        let mut new_records = Vec::new();
        for &record in records {
            if self.recent_writes.insert(record) {
                new_records.push(record);
            }
        }
        let mut newer_items = Vec::new();
        for item in &batch.items {
            if self.put_if_newer(item) {
                newer_items.push(item.clone());
            }
        }
        if newer_items.is_empty() && new_records.is_empty() {
            // The batch adds nothing, but the earlier writes of its keys may still be pending.
            ctx.fence();
            return;
        }
        let stored = if newer_items.len() == batch.items.len() {
            batch
        } else {
            Rc::new(Batch::new(batch.from, newer_items))
        };
        self.persist(Write::Batch { batch: stored.clone(), records: new_records }, ctx);
        if !stored.items.is_empty() {
            ctx.trace(RingEvent::BatchStored(stored));
        }
    }

    fn acknowledge_heartbeat(&self, controller: NodeId, epoch: u32, ctx: &mut ProcessContext<'_>) {
        let ack = Message::HeartbeatAck {
            // The controller resends its map if the acknowledged epoch is behind its own.
            epoch: self.cluster_map.epoch.min(epoch),
            incarnation: self.incarnation,
            first_boot: self.first_boot,
            disk_id: self.disk_id,
            sent_at: ctx.now,
            version_time: self.version_clock.read(ctx.now),
        };
        ctx.send(controller, ack);
    }

    /// Refuses a misrouted or outdated request, and shows its sender this node's map. `op` is the
    /// client's operation ID or the node's request ID.
    fn reject(&self, sender: NodeId, op: u32, ctx: &mut ProcessContext<'_>) {
        ctx.send(sender, Message::Rejected { op, cluster_map: self.cluster_map.clone() });
    }

    fn next_request_id(&mut self) -> u32 {
        self.last_request_id = self.last_request_id.wrapping_add(1);
        self.last_request_id
    }

    fn is_this_incarnation(&self, member: Option<&Member>) -> bool {
        member.is_some_and(|member| member.is_incarnation(self.incarnation, self.first_boot))
    }

    /// Whether the map lists this incarnation as serving.
    fn is_serving_incarnation(&self, me: NodeId) -> bool {
        let member = self.cluster_map.ownership.member(me);
        self.is_this_incarnation(member)
            && member.is_some_and(|member| member.status == RingMemberStatus::Serving)
    }

    /// Whether the current or next map lists this incarnation.
    fn is_incarnation_in_map(&self, me: NodeId) -> bool {
        let next = self.cluster_map.next_ownership.as_ref().and_then(|next| next.member(me));
        self.is_this_incarnation(self.cluster_map.ownership.member(me))
            || self.is_this_incarnation(next)
    }

    /// Whether the node has restarted and either has no map yet, or its map still lists the
    /// previous incarnation as serving. It ignores clients until a newer map arrives.
    pub(crate) fn awaits_map(&self, me: NodeId) -> bool {
        !self.has_map || (self.cluster_map.ownership.serves(me) && !self.is_serving_incarnation(me))
    }

    /// Notes the epoch in a peer's message. An epoch beyond this node's map cancels cleanup,
    /// because ownership may have changed.
    fn observe_epoch(&mut self, epoch: u32) {
        self.highest_peer_epoch = self.highest_peer_epoch.max(epoch);
        if epoch > self.cluster_map.epoch {
            self.cleanup.clear();
        }
    }

    /// Updates memory only; returns whether the item was newer.
    fn put_if_newer(&mut self, item: &Item) -> bool {
        let existing = self.items.get(&item.key);
        if existing.is_some_and(|existing| existing.version >= item.version) {
            return false;
        }
        self.bytes += item.bytes();
        if let Some(old) = self.items.put(item.clone()) {
            self.bytes -= old.bytes();
        }
        true
    }

    /// Switches to `cluster_map` if its epoch is newer.
    fn adopt_cluster_map(
        &mut self,
        me: NodeId,
        cluster_map: SharedClusterMap,
        ctx: &mut ProcessContext<'_>,
    ) {
        // Even a map of the same epoch shows a restarted node that its own is not outdated.
        self.has_map |= cluster_map.epoch >= self.cluster_map.epoch;
        if cluster_map.epoch <= self.cluster_map.epoch {
            return;
        }
        // The controller raises the version floor whenever a member stops serving.
        let has_member_stopped_serving =
            cluster_map.version_floor != self.cluster_map.version_floor;
        if !self.is_serving_incarnation(me) || has_member_stopped_serving {
            self.min_put_epoch = cluster_map.epoch;
        }
        self.cluster_map = cluster_map;
        self.requested_tasks.prune(&self.cluster_map.ownership, me);
        self.range_sizes.clear();
        self.cleanup.clear();
        // A member that is not serving is only known to have the writes before `synced_until`.
        if let Some(member) = self.cluster_map.ownership.member(me)
            && !self.is_serving_incarnation(me)
        {
            let earlier = self.reconcile_from.unwrap_or(member.synced_until);
            self.reconcile_from = Some(earlier.min(member.synced_until));
        }
        self.restart_pending_writes(me, ctx);
        match self.cluster_map.phase {
            MigrationPhase::Streaming => {
                self.start_streams(me, ctx);
                let targets: Vec<NodeId> = self.streams.keys().copied().collect();
                for target in targets {
                    self.fill_window(me, target, ctx);
                }
                self.retransmit_timer.ensure_set(ctx);
            }
            MigrationPhase::Draining => {}
            MigrationPhase::Idle | MigrationPhase::Settled => {
                self.streams.clear();
                self.start_cleanup(ctx);
            }
        }
        self.report_phase_done(me, ctx);
        self.restart_pending_requests(ctx);
    }

    /// Repeats whatever the controller may have missed: the node's registration and its requests.
    fn on_hello_timer(&mut self, me: NodeId, ctx: &mut ProcessContext<'_>) {
        ctx.set_timer(Timer::Hello, HELLO_INTERVAL);
        self.expire_pending_requests(ctx.now);
        // A node that was removed as failed still receives heartbeats, but must ask to join again.
        if ctx.now.since(self.last_heartbeat) > MAX_HEARTBEAT_SILENCE
            || self.cluster_map.task == Some(TopologyTask::RemoveFailed(me))
            || self.awaits_map(me)
        {
            self.send_hello(ctx);
        }
        self.requested_tasks.prune(&self.cluster_map.ownership, me);
        self.send_requested_tasks(ctx);
    }

    fn send_hello(&self, ctx: &mut ProcessContext<'_>) {
        let hello = Hello {
            name: self.config.name.clone(),
            weight: self.config.weight,
            failure_domain: self.config.failure_domain,
            incarnation: self.incarnation,
            first_boot: self.first_boot,
            disk_id: self.disk_id,
        };
        ctx.send(self.config.controller, Message::Hello(Box::new(hello)));
    }

    fn send_requested_tasks(&self, ctx: &mut ProcessContext<'_>) {
        for task in self.requested_tasks.due() {
            self.request_task(task, ctx);
        }
    }

    fn request_task(&self, task: TopologyTask, ctx: &mut ProcessContext<'_>) {
        let (task, epoch) = (Box::new(task), self.cluster_map.epoch);
        ctx.send(self.config.controller, Message::RequestTask { task, epoch });
    }

    /// Resends the writes, batches and offers that have timed out.
    fn retransmit(&mut self, me: NodeId, ctx: &mut ProcessContext<'_>) {
        self.retransmit_timer.is_set = false;
        self.retransmit_writes(me, ctx);
        self.retransmit_batches(ctx);
        self.retransmit_offers(ctx);
        let has_open_streams = self.streams.values().any(|stream| !stream.is_complete());
        if !self.pending_writes.is_empty()
            || has_open_streams
            || self.cleanup.has_offers_in_flight()
        {
            self.retransmit_timer.ensure_set(ctx);
        }
    }
}
