//! Frees the commit records that failed gateways have left behind.
//!
//! A transaction's primary shard keeps its commit record while another participant may ask for the
//! outcome. A shard's *resolved timestamp* says that it has applied all its two-phase commits below
//! that timestamp, so records below the minimum over all shards can go. The module `settlement` of
//! [`shardlab_sql::shard`] has an example.
//!
//! In a *round*, once a minute, a leader reports its shards' resolved timestamps to the metadata
//! service. It gets the minimum and the current timestamp in return, and replicates both. A record
//! normally goes within three rounds. In the first, idle shards *close* the current timestamp,
//! which lets their resolved timestamps pass the commit. In the second they report that, and in the
//! third the primary learns the new minimum.

use super::maintenance::{LedShard, led_shards};
use super::{SqlServer, Token};
use crate::Message;
use crate::system::machine::ProcessContext;
use crate::system::message::{CallId, MetadataCall, MetadataReplies};
use crate::system::service::LogCommand;
use alloc::collections::BTreeSet;
use alloc::rc::Rc;
use shardlab_base::{Duration, Time};
use shardlab_raft::host::GroupId;
use shardlab_sql::metadata::{MetadataReply, MetadataRequest, MetadataResponse};
use shardlab_sql::shard::ResolvedTimestamps;

/// Orphaned records are small and rare, whereas each round wakes the quiescent groups.
const ROUND_INTERVAL: Duration = Duration::seconds(60);

/// The result of a storage node's latest round.
#[derive(Clone, Debug, Default)]
pub(super) struct Settlement {
    /// Zero after a restart, so that frequent crashes cannot postpone the next round.
    completed_at: Time,
    resolved: ResolvedTimestamps,
}

impl Settlement {
    fn is_due(&self, now: Time) -> bool {
        now.since(self.completed_at) > ROUND_INTERVAL
    }
}

/// Sends a report on each tick for as long as a round is due.
pub(super) fn on_poll(server: &SqlServer, ctx: &mut ProcessContext<'_>) {
    if !server.handler.settlement.is_due(ctx.now) || led_shards(server).next().is_none() {
        return;
    }
    let mut resolved = server.handler.settlement.resolved.clone();
    for LedShard { shard, store, .. } in led_shards(server) {
        resolved.advance(shard.index(), store.resolved_timestamp());
    }
    // A reply is valid however late it comes, so the call needs no ID of its own.
    let requests = [MetadataRequest::Settle(Rc::new(resolved))].into();
    let call = MetadataCall { id: CallId::default(), identity: None, requests, is_setup: false };
    let message = Message::Metadata([call].into());
    for controller in server.handler.config.layout.controllers.iter() {
        ctx.send(*controller, message.clone());
    }
}

/// Completes the round if `batch` answers a report.
pub(super) fn on_reply(
    server: &mut SqlServer,
    batch: &MetadataReplies,
    ctx: &mut ProcessContext<'_>,
) {
    let Some(MetadataReply { now, response, .. }) = batch.replies().next() else { return };
    let Ok(MetadataResponse::Settled { below, resolved }) = response else { return };
    let handler = &mut server.handler;
    // The report was sent repeatedly and to every controller, but only the first reply counts.
    if !handler.settlement.is_due(ctx.now) {
        return;
    }
    handler.settlement.completed_at = ctx.now;
    handler.settlement.resolved.merge(resolved);
    handler.requests.floor = handler.requests.floor.max(*now);
    let groups: BTreeSet<GroupId> = led_shards(server).map(|led| led.group).collect();
    for group in groups {
        server.propose(group, LogCommand::Settle { closed: *now, below: *below }, Token::None, ctx);
    }
}
