//! A leader's periodic exchange with the metadata service. One reply gives it a fresh timestamp,
//! the horizon for garbage collection, and the transactions that are still alive.

use super::{SqlServer, Token, shard};
use crate::Message;
use crate::machine::ProcessContext;
use crate::message::{CallId, MetadataCall, MetadataReplies};
use crate::service::LogCommand;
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

/// A period in which this node has served a shard without interruption: the shard, and its group's
/// ID, term and configuration epoch.
type Tenure = (ShardId, GroupId, Term, u32);

#[derive(Clone, Debug, Default)]
pub(super) struct Maintenance {
    /// The tenures in which a timestamp was fetched. It exceeds every snapshot that the shard's
    /// previous leaders served.
    synced: BTreeSet<Tenure>,
    /// The outstanding request, and the tenures at the time when it was first sent.
    outstanding: Option<(CallId, BTreeSet<Tenure>)>,
    controller_leader: Option<NodeId>,
}

fn tenure(server: &SqlServer, group: GroupId, shard: ShardId) -> Option<Tenure> {
    Some((shard, group, server.leader_term(group)?, server.store(group)?.epoch()))
}

pub(super) fn has_fresh_floor(server: &SqlServer, group: GroupId, shard: ShardId) -> bool {
    tenure(server, group, shard).is_some_and(|it| server.handler.maintenance.synced.contains(&it))
}

fn led_shards(server: &SqlServer) -> impl Iterator<Item = (GroupId, ShardId, &ShardStore)> {
    server.replicas().filter(|(group, _)| server.leader_term(*group).is_some()).flat_map(
        |(group, replica)| {
            let store = &replica.state().store;
            store.served().filter_map(move |shard| Some((group, shard, store.served_shard(shard)?)))
        },
    )
}

pub(super) fn on_poll(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    if let Some((id, _)) = server.handler.maintenance.outstanding {
        server.handler.maintenance.controller_leader = None;
        return send(server, id, ctx);
    }
    let everything = GcHorizon { oldest_snapshot: Timestamp::MAX, ..GcHorizon::default() };
    let has_follower_reads = server.handler.config.spec.max_staleness.is_some();
    let has_work = led_shards(server).any(|(group, shard, store)| {
        has_follower_reads
            || store.active_txns().next().is_some()
            || store.has_garbage(&everything)
            || !has_fresh_floor(server, group, shard)
    });
    if has_work {
        request_retention(server, ctx);
    }
}

pub(super) fn request_retention(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    if server.handler.maintenance.outstanding.is_none() {
        let id = CallId { task: ctx.rng.next_u64(), ..CallId::default() };
        let tenures = led_shards(server)
            .filter_map(|(group, shard, _)| tenure(server, group, shard))
            .collect();
        server.handler.maintenance.outstanding = Some((id, tenures));
        send(server, id, ctx);
    }
}

fn send(server: &SqlServer, id: CallId, ctx: &mut ProcessContext<'_>) {
    let message = Message::Metadata(
        [MetadataCall { id, identity: None, requests: [MetadataRequest::Retention].into() }].into(),
    );
    let leader = server.handler.maintenance.controller_leader;
    for controller in server
        .handler
        .config
        .layout
        .controllers
        .iter()
        .filter(|it| leader.is_none_or(|leader| leader == **it))
    {
        ctx.send(*controller, message.clone());
    }
}

pub(super) fn on_reply(
    server: &mut SqlServer,
    from: NodeId,
    batch: &MetadataReplies,
    ctx: &mut ProcessContext<'_>,
) {
    let [(id, replies)] = &batch.replies[..] else { return };
    let [MetadataReply { now, response: Ok(MetadataResponse::Retention { live, horizon }), .. }] =
        &replies[..]
    else {
        return;
    };
    let handler = &mut server.handler;
    let Some((_, synced)) = handler.maintenance.outstanding.take_if(|(awaited, _)| awaited == id)
    else {
        return;
    };
    handler.maintenance = Maintenance { synced, outstanding: None, controller_leader: Some(from) };
    handler.requests.floor = handler.requests.floor.max(*now);
    shard::retry_parked(server, ctx);
    report_abandoned(server, live, ctx);
    propose_maintenance(server, *now, &Rc::new(horizon.clone()), ctx);
}

/// Any gateway can resolve a transaction. If the chosen one is down, the next poll picks again.
fn report_abandoned(server: &SqlServer, live: &LiveTxns, ctx: &mut ProcessContext<'_>) {
    let txns = led_shards(server)
        .flat_map(|(_, shard, store)| store.active_txns().map(move |txn| (shard, txn)));
    let abandoned: Rc<[_]> = txns
        .filter(|(_, txn)| !live.contains(txn.id))
        .map(|(shard, txn)| (shard, txn.clone()))
        .collect();
    if !abandoned.is_empty() {
        let gateways = &server.handler.config.gateways;
        let gateway = gateways[ctx.rng.below(gateways.len() as u64) as usize];
        ctx.send(gateway, Message::Abandoned(abandoned));
    }
}

fn propose_maintenance(
    server: &mut SqlServer,
    closed: Timestamp,
    horizon: &Rc<GcHorizon>,
    ctx: &mut ProcessContext<'_>,
) {
    let mut garbage: BTreeMap<GroupId, Vec<ShardId>> = BTreeMap::new();
    for (group, shard, store) in led_shards(server) {
        // A migration catches up from the shard's old versions.
        let is_leaving = server.latest_config().owner(shard) != Some(group);
        garbage
            .entry(group)
            .or_default()
            .extend((!is_leaving && store.has_garbage(horizon)).then_some(shard));
    }
    let has_follower_reads = server.handler.config.spec.max_staleness.is_some();
    for (group, shards) in
        garbage.into_iter().filter(|(_, shards)| has_follower_reads || !shards.is_empty())
    {
        server.propose(
            group,
            LogCommand::Maintain { closed, horizon: Rc::clone(horizon), shards: shards.into() },
            Token::None,
            ctx,
        );
    }
}
