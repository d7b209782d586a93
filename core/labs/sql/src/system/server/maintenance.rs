//! A leader's periodic exchange with the metadata service.
//!
//! A shard cannot tell by itself which old versions are still needed, or which transactions have
//! lost their gateways. On each tick with something to do, a storage node therefore sends one
//! `Retention` request for all shards that it leads. The reply has three uses:
//!
//! - Its timestamp raises the node's floor (see `server/mod.rs`) and, with follower reads, is
//!   replicated as the shards' closed timestamp.
//! - Its list of live transactions reveals the abandoned ones, which a gateway is asked to resolve.
//! - Its horizon says which versions no snapshot can read, and a log entry removes them.
//!
//! A new leader does not know which snapshots its predecessor has served. If that one served a read
//! at timestamp 20 and the new one has seen only 10, a one-phase commit at 11 would change that
//! snapshot. A timestamp that is requested after taking over exceeds 20, so such commits wait for
//! one.

use super::{SqlServer, Token, shard};
use crate::Message;
use crate::system::machine::ProcessContext;
use crate::system::message::{AbandonedTxn, AnsweredCall, CallId, MetadataCall, MetadataReplies};
use crate::system::service::LogCommand;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_raft::Term;
use shardlab_raft::host::GroupId;
use shardlab_sharding::configuration::ShardId;
use shardlab_sql::metadata::{MetadataReply, MetadataRequest, MetadataResponse};
use shardlab_sql::shard::ShardStore;
use shardlab_sql::txn::{GcHorizon, LiveTxns, Timestamp};

/// A period in which this node has led and served a shard without interruption.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Tenure {
    shard: ShardId,
    group: GroupId,
    term: Term,
    /// The group's configuration epoch, which changes if the shard leaves and comes back.
    epoch: u32,
}

/// A `Retention` request that has not been answered.
#[derive(Clone, Debug)]
struct OutstandingRequest {
    id: CallId,
    /// The tenures at the time when the request was first sent.
    tenures: BTreeSet<Tenure>,
}

/// A shard that this node serves as the leader of `group`.
pub(super) struct LedShard<'a> {
    pub(super) group: GroupId,
    pub(super) shard: ShardId,
    pub(super) store: &'a ShardStore,
}

/// The state of a storage node's exchange with the metadata service.
#[derive(Clone, Debug, Default)]
pub(super) struct Maintenance {
    /// The tenures in which a timestamp was fetched. It exceeds every snapshot that the shard's
    /// previous leaders served.
    synced: BTreeSet<Tenure>,
    outstanding: Option<OutstandingRequest>,
    /// `None` if unknown, in which case a request goes to all controllers.
    controller_leader: Option<NodeId>,
}

fn tenure(server: &SqlServer, group: GroupId, shard: ShardId) -> Option<Tenure> {
    Some(Tenure {
        shard,
        group,
        term: server.leader_term(group)?,
        epoch: server.store(group)?.epoch(),
    })
}

/// Whether the node has fetched a timestamp since it began to serve the shard. One from the
/// previous epoch will do, because a shard needs two epochs to leave and come back.
pub(super) fn has_fresh_floor(server: &SqlServer, group: GroupId, shard: ShardId) -> bool {
    tenure(server, group, shard).is_some_and(|current| {
        let previous = Tenure { epoch: current.epoch.saturating_sub(1), ..current };
        server.handler.maintenance.synced.range(previous..=current).next().is_some()
    })
}

pub(super) fn led_shards(server: &SqlServer) -> impl Iterator<Item = LedShard<'_>> {
    let led_replicas = server.replicas().filter(|(group, _)| server.leader_term(*group).is_some());
    led_replicas.flat_map(|(group, replica)| {
        let group_store = &replica.state().store;
        group_store.served().filter_map(move |shard| {
            Some(LedShard { group, shard, store: group_store.served_shard(shard)? })
        })
    })
}

/// Retransmits the outstanding request, or sends a new one if its reply would be of use.
pub(super) fn on_poll(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    if let Some(OutstandingRequest { id, .. }) = server.handler.maintenance.outstanding {
        server.handler.maintenance.controller_leader = None;
        return send(server, id, ctx);
    }
    // This horizon finds every old version that some later horizon could collect.
    let unlimited_horizon = GcHorizon { oldest_snapshot: Timestamp::MAX, ..GcHorizon::default() };
    let has_follower_reads = server.handler.config.spec.max_staleness.is_some();
    let has_work = led_shards(server).any(|LedShard { group, shard, store }| {
        has_follower_reads
            || store.active_txns().next().is_some()
            || store.has_garbage(&unlimited_horizon)
            || tenure(server, group, shard)
                .is_none_or(|tenure| !server.handler.maintenance.synced.contains(&tenure))
    });
    if has_work {
        request_retention(server, ctx);
    }
}

pub(super) fn request_retention(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    if server.handler.maintenance.outstanding.is_none() {
        let id = CallId { task: ctx.rng.next_u64(), ..CallId::default() };
        let tenures =
            led_shards(server).filter_map(|led| tenure(server, led.group, led.shard)).collect();
        server.handler.maintenance.outstanding = Some(OutstandingRequest { id, tenures });
        send(server, id, ctx);
    }
}

fn send(server: &SqlServer, id: CallId, ctx: &mut ProcessContext<'_>) {
    let requests = [MetadataRequest::Retention].into();
    let call = MetadataCall { id, identity: None, requests, is_setup: false };
    let message = Message::Metadata([call].into());
    let leader = server.handler.maintenance.controller_leader;
    for controller in server.handler.config.layout.controllers.iter() {
        if leader.is_none_or(|leader| leader == *controller) {
            ctx.send(*controller, message.clone());
        }
    }
}

/// Handles the reply to the outstanding request. Only the tenures that began before the request
/// count as synced, because a later one may follow a leader that has served a newer snapshot.
pub(super) fn on_reply(
    server: &mut SqlServer,
    from: NodeId,
    batch: &MetadataReplies,
    ctx: &mut ProcessContext<'_>,
) {
    let [AnsweredCall { id, replies }] = &batch.calls[..] else { return };
    let [MetadataReply { now, response: Ok(MetadataResponse::Retention { live, horizon }), .. }] =
        &replies[..]
    else {
        return;
    };
    let handler = &mut server.handler;
    let Some(request) = handler.maintenance.outstanding.take_if(|request| request.id == *id) else {
        return;
    };
    handler.maintenance =
        Maintenance { synced: request.tenures, outstanding: None, controller_leader: Some(from) };
    handler.requests.floor = handler.requests.floor.max(*now);
    shard::retry_parked(server, ctx);
    report_abandoned(server, live, ctx);
    propose_maintenance(server, *now, &Rc::new(horizon.clone()), ctx);
}

/// Any gateway can resolve a transaction. If the chosen one is down, the next poll picks again.
fn report_abandoned(server: &SqlServer, live: &LiveTxns, ctx: &mut ProcessContext<'_>) {
    let mut abandoned = Vec::new();
    for LedShard { shard, store, .. } in led_shards(server) {
        let txns = store.active_txns().filter(|txn| !live.contains(txn.id));
        abandoned.extend(txns.map(|txn| AbandonedTxn { shard, txn: txn.clone() }));
    }
    if !abandoned.is_empty() {
        let gateways = &server.handler.config.gateways;
        let gateway = gateways[ctx.rng.below(gateways.len() as u64) as usize];
        ctx.send(gateway, Message::Abandoned(abandoned.into()));
    }
}

/// Proposes an entry that closes the timestamp and collects garbage, in each group that needs
/// either.
fn propose_maintenance(
    server: &mut SqlServer,
    closed: Timestamp,
    horizon: &Rc<GcHorizon>,
    ctx: &mut ProcessContext<'_>,
) {
    let mut garbage: BTreeMap<GroupId, Vec<ShardId>> = BTreeMap::new();
    for LedShard { group, shard, store } in led_shards(server) {
        // A migration catches up from the shard's old versions, so a leaving shard keeps them.
        let is_leaving = server.latest_config().owner(shard) != Some(group);
        let shards = garbage.entry(group).or_default();
        if !is_leaving && store.has_garbage(horizon) {
            shards.push(shard);
        }
    }
    let has_follower_reads = server.handler.config.spec.max_staleness.is_some();
    for (group, shards) in garbage {
        if has_follower_reads || !shards.is_empty() {
            let command =
                LogCommand::Maintain { closed, horizon: Rc::clone(horizon), shards: shards.into() };
            server.propose(group, command, Token::None, ctx);
        }
    }
}
