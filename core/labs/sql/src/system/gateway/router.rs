//! A gateway's cached knowledge of where shards and leaders are, and its batches of metadata calls.
//!
//! A request must reach the leader of the group that holds its shard, and both change without
//! notice. The router only guesses, starting from the shard map, and `round` corrects it with every
//! answer. For example, after s0 has moved from g1 to g2, g1 rejects a request and names g2, which
//! the router then remembers as the holder. A wrong guess costs time, but never correctness.

use super::calls::Calls;
use crate::Message;
use crate::language::spec::HedgePolicy;
use crate::system::config::{ClusterConfig, GatewayLink};
use crate::system::machine::ProcessContext;
use crate::system::message::{CallId, MetadataCall, MetadataReplies, ShardCall};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::RetransmissionPolicy;
use shardlab_runtime::metric::Histogram;
use shardlab_sharding::configuration::{Configuration, ReplicaGroup, ShardId};
use shardlab_sql::metadata::{Caller, MetadataRequest};

/// Further calls wait and share a message, so the oracle's load grows with the number of gateways
/// rather than with the number of clients.
const MAX_BATCHES_IN_FLIGHT: usize = 2;
/// Samples required before hedging on a latency percentile.
const MIN_LATENCY_SAMPLES: u64 = 50;

/// Chooses the recipients of a gateway's requests.
#[derive(Clone, Debug)]
pub(super) struct Router {
    pub(super) config: Rc<ClusterConfig>,
    /// The latest shard map that the controllers have sent.
    configuration: Rc<Configuration>,
    /// The nodes of every group seen so far. A group that has left may still hold shards.
    replicas: BTreeMap<GroupId, Rc<[NodeId]>>,
    /// The group that last served each shard. The configuration runs ahead of a migration.
    holders: BTreeMap<ShardId, GroupId>,
    leaders: BTreeMap<GroupId, NodeId>,
    /// When each replica last served a request, even one for which nobody waited any more.
    last_replies: BTreeMap<Replica, Time>,
    pub(super) retransmission: RetransmissionPolicy,
    /// `None` if unknown, in which case calls go to all controllers.
    controller_leader: Option<NodeId>,
    pub(super) calls: Calls,
    /// The calls for the next batch.
    pub(super) queued_metadata: Vec<MetadataCall>,
    /// The batches that have not been answered.
    batches: Vec<SentBatch>,
    /// The latencies of follower reads, for hedging on a percentile.
    pub(super) read_latencies: Histogram,
}

/// A recipient of shard calls. One node can host replicas of several groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Replica {
    pub(super) group: GroupId,
    pub(super) node: NodeId,
}

#[derive(Clone, Debug)]
struct SentBatch {
    /// The first call identifies the batch, because replies keep the order of the calls.
    calls: Rc<[MetadataCall]>,
    sent_at: Time,
}

impl Router {
    pub(super) fn new(config: &Rc<ClusterConfig>, caller: Caller, gateway: NodeId) -> Self {
        let configuration = Rc::clone(&config.layout.initial_config);
        Self {
            config: Rc::clone(config),
            replicas: configuration
                .groups
                .iter()
                .map(|group| (group.id, group.machines.clone()))
                .collect(),
            configuration,
            holders: BTreeMap::new(),
            leaders: BTreeMap::new(),
            last_replies: BTreeMap::new(),
            retransmission: config.retransmission_policy(gateway),
            controller_leader: None,
            calls: Calls::new(caller),
            queued_metadata: Vec::new(),
            batches: Vec::new(),
            read_latencies: Histogram::default(),
        }
    }

    /// The number of groups that accept shards.
    pub(super) fn ready_groups(&self) -> usize {
        self.configuration.groups.iter().filter(|group| group.capacity > 0).count()
    }

    fn holder(&self, shard: ShardId) -> Option<GroupId> {
        self.holders.get(&shard).copied().or(self.configuration.owner(shard))
    }

    /// Follows a group's hint about where a shard has gone. Without one, the shard map applies.
    pub(super) fn set_holder(&mut self, shard: ShardId, holder: Option<&ReplicaGroup>) {
        self.holders.remove(&shard);
        if let Some(holder) = holder {
            self.replicas.entry(holder.id).or_insert_with(|| holder.machines.clone());
            self.holders.insert(shard, holder.id);
        }
    }

    pub(super) fn set_leader(&mut self, shard: ShardId, group: GroupId, leader: NodeId) {
        self.holders.insert(shard, group);
        self.leaders.insert(group, leader);
    }

    pub(super) fn note_reply(&mut self, group: GroupId, node: NodeId, now: Time) {
        self.last_replies.insert(Replica { group, node }, now);
    }

    pub(super) fn has_replied_since(&self, replica: Replica, time: Time) -> bool {
        self.last_replies.get(&replica).is_some_and(|at| *at > time)
    }

    /// The last known leader of the shard's holder, or else its first replica.
    pub(super) fn presumed_leader(&self, shard: ShardId) -> Option<Replica> {
        let group = self.holder(shard)?;
        let node = *self.leaders.get(&group).or(self.replicas.get(&group)?.first())?;
        Some(Replica { group, node })
    }

    /// The shard's replica with this rank by distance from `gateway`, where 0 is the nearest. Ties
    /// rotate between tasks, which spreads the load.
    pub(super) fn nearby_replica(
        &self,
        gateway: NodeId,
        call: &ShardCall,
        rank: usize,
    ) -> Option<Replica> {
        let group = self.holder(call.shard)?;
        let mut nodes = self.replicas.get(&group)?.to_vec();
        let rotation = (call.id.task + u64::from(call.shard.0)) % nodes.len() as u64;
        nodes.rotate_left(rotation as usize);
        nodes.sort_by_key(|node| self.distance(gateway, *node));
        Some(Replica { group, node: *nodes.get(rank)? })
    }

    /// The round trip to a storage node. One that has joined later is taken to be as far away as
    /// the initial nodes of its region, or to be nearest if it is the first in the gateway's region.
    fn distance(&self, gateway: NodeId, node: NodeId) -> Duration {
        let ClusterConfig { distances, geography, layout, round_trip, .. } = &*self.config;
        let stated = |node| distances.get(&GatewayLink { gateway, node }).copied();
        let by_region = || {
            let region = Some(geography.locate(node, &self.configuration)?);
            let mut initial_nodes = layout.storage_nodes.iter().copied();
            match initial_nodes.find(|other| geography.region_of(*other) == region) {
                Some(neighbor) => stated(neighbor),
                None => (geography.region_of(gateway) == region).then_some(Duration::ZERO),
            }
        };
        stated(node).or_else(by_region).unwrap_or(*round_trip)
    }

    /// Every replica that may serve the shard: those of its presumed holder and of its owner.
    pub(super) fn candidates(&self, shard: ShardId) -> impl Iterator<Item = Replica> {
        let holder = self.holder(shard);
        let owner = self.configuration.owner(shard).filter(|owner| Some(*owner) != holder);
        holder.into_iter().chain(owner).flat_map(|group| {
            let nodes = self.replicas.get(&group).into_iter().flat_map(|nodes| nodes.iter());
            nodes.map(move |node| Replica { group, node: *node })
        })
    }

    /// The delay before a follower read is also sent to another replica.
    pub(super) fn hedge_delay(&self) -> Option<Duration> {
        match self.config.spec.hedge? {
            HedgePolicy::After(delay) => Some(delay),
            HedgePolicy::Quantile(permille) => {
                let has_samples = self.read_latencies.sample_count() >= MIN_LATENCY_SAMPLES;
                has_samples.then(|| self.read_latencies.quantile(permille.into()))
            }
        }
    }

    /// How long a metadata call may go unanswered. Batching is the budget of these calls, since
    /// their copies share at most `MAX_BATCHES_IN_FLIGHT` messages in this time.
    pub(super) fn metadata_timeout(&self) -> Duration {
        let timeouts =
            self.config.layout.controllers.iter().map(|node| self.retransmission.timeout(*node));
        timeouts.max().unwrap_or_default()
    }

    pub(super) fn forget_controller_leader(&mut self) {
        self.controller_leader = None;
    }

    /// Sends the queued calls as one batch, unless too many batches are in flight.
    pub(super) fn flush_metadata(&mut self, ctx: &mut ProcessContext<'_>) {
        // The reply to a job's call waits for a consensus round, and would hold up the rest of a
        // batch.
        let is_for_job =
            |call: &mut MetadataCall| matches!(call.requests.last(), Some(MetadataRequest::Job(_)));
        let job_calls: Vec<_> = self.queued_metadata.extract_if(.., is_for_job).collect();
        if !job_calls.is_empty() {
            self.send_metadata(&job_calls.into(), ctx);
        }
        if !self.queued_metadata.is_empty()
            && self.batches_in_flight(ctx.now).count() < MAX_BATCHES_IN_FLIGHT
        {
            // An overdue batch is remembered for a while, so that a late reply still gets measured.
            let retention = self.config.statement_timeout().max(self.metadata_timeout());
            self.batches.retain(|batch| ctx.now.since(batch.sent_at) < retention);
            let calls = core::mem::take(&mut self.queued_metadata).into();
            self.send_metadata(&calls, ctx);
            self.batches.push(SentBatch { calls, sent_at: ctx.now });
        }
    }

    /// The unanswered batches that are not overdue.
    fn batches_in_flight(&self, now: Time) -> impl Iterator<Item = &SentBatch> {
        let timeout = self.metadata_timeout();
        self.batches.iter().filter(move |batch| now.since(batch.sent_at) < timeout)
    }

    /// Whether a metadata call is in a batch that is not overdue, or waits behind such batches.
    pub(super) fn is_pending(&self, id: CallId, now: Time) -> bool {
        let sent = self.batches_in_flight(now).flat_map(|batch| &*batch.calls);
        sent.chain(&self.queued_metadata).any(|call| call.id == id)
    }

    pub(super) fn send_metadata(&self, calls: &Rc<[MetadataCall]>, ctx: &mut ProcessContext<'_>) {
        let controllers = self.config.layout.controllers.iter();
        for node in
            controllers.filter(|node| self.controller_leader.is_none_or(|leader| leader == **node))
        {
            ctx.send(*node, Message::Metadata(Rc::clone(calls)));
        }
    }

    pub(super) fn on_metadata_replies(&mut self, from: NodeId, batch: &MetadataReplies, now: Time) {
        self.controller_leader = Some(from);
        for call in &batch.calls {
            self.calls.on_answered(call.id);
        }
        if let Some(first) = batch.calls.first() {
            let is_answered = |sent: &mut SentBatch| {
                sent.calls[0].id == first.id && sent.calls.len() == batch.calls.len()
            };
            // If the same batch was sent twice, nobody knows which copy was answered.
            if let [sent] = &Vec::from_iter(self.batches.extract_if(.., is_answered))[..] {
                self.retransmission.on_round_trip(from, now.since(sent.sent_at));
            }
        }
        if batch.configuration.epoch > self.configuration.epoch {
            self.configuration = Rc::clone(&batch.configuration);
            self.replicas.extend(
                self.configuration.groups.iter().map(|group| (group.id, group.machines.clone())),
            );
        }
    }
}
