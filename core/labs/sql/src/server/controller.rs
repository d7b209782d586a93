//! Runs the metadata service on the leader of the controller group.
//!
//! The leader serves requests under its lease, so timestamps need no consensus round. When a request
//! changes the replicated state, replies are held back until that revision is committed.

use super::{SqlHandler, SqlServer, Token, locality};
use crate::Message;
use crate::machine::ProcessContext;
use crate::message::{MetadataCall, MetadataReplies};
use crate::service::LogCommand;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_base::hash::StableHasher;
use shardlab_raft::Term;
use shardlab_sharding::cause::MoveCause;
use shardlab_sharding::configuration::{CONTROLLER, Configuration, ShardId};
use shardlab_sharding::controller::ControllerCommand;
use shardlab_sql::metadata::{
    Metadata, MetadataReply, MetadataRequest, MetadataResponse, MetadataService,
};
use shardlab_sql::txn::TxnId;

#[derive(Clone, Debug)]
pub(super) struct MetadataLeader {
    term: Term,
    service: MetadataService,
    proposed_revision: u64,
    /// Replies with the revisions that they wait for, and their recipients.
    held: VecDeque<(u64, NodeId, Rc<MetadataReplies>)>,
}

impl MetadataLeader {
    pub(super) fn forget_proposal(&mut self) {
        self.proposed_revision = 0;
    }
}

impl SqlHandler {
    /// The transaction for which a schema change is waiting. Only the controllers' leader knows it.
    pub(crate) fn awaited_txn(&self) -> Option<TxnId> {
        self.metadata.as_ref()?.service.awaited_txn()
    }
}

fn committed_metadata(server: &SqlServer) -> Option<&Rc<Metadata>> {
    server.store(CONTROLLER)?.state.metadata.as_ref()
}

pub(super) fn configuration(server: &SqlServer) -> &Rc<Configuration> {
    let latest = server.replica(CONTROLLER).and_then(|it| it.state().controller.latest_config());
    latest.unwrap_or(&server.handler.config.layout.initial_config)
}

/// Followers stay silent. A caller that gets no reply sends to all controllers.
pub(super) fn on_calls(
    server: &mut SqlServer,
    from: NodeId,
    calls: Rc<[MetadataCall]>,
    ctx: &mut ProcessContext<'_>,
) {
    if let Some(term) = server.leader_term(CONTROLLER) {
        server.read(CONTROLLER, /* lease */ true, Token::Metadata { from, term, calls }, ctx);
    }
}

pub(super) fn resign_if_deposed(server: &mut SqlServer) {
    let term = server.leader_term(CONTROLLER);
    server.handler.metadata.take_if(|leader| Some(leader.term) != term);
}

/// Handles calls once leadership in `term` is confirmed.
pub(super) fn serve(
    server: &mut SqlServer,
    from: NodeId,
    term: Term,
    calls: &[MetadataCall],
    ctx: &mut ProcessContext<'_>,
) {
    resign_if_deposed(server);
    if server.leader_term(CONTROLLER) != Some(term) {
        return;
    }
    let (committed, configuration) =
        (committed_metadata(server).cloned(), Rc::clone(configuration(server)));
    let config = &server.handler.config;
    let MetadataLeader { service, held, .. } = server.handler.metadata.get_or_insert_with(|| {
        let metadata =
            committed.unwrap_or_else(|| Rc::new(Metadata::new(config.spec.shards as usize)));
        let proposed_revision = metadata.revision;
        let service = MetadataService::new(config.service_config(), metadata, term.0, ctx.now);
        MetadataLeader { term, service, proposed_revision, held: VecDeque::new() }
    });
    let handle = |call: &MetadataCall| {
        let replies = match &call.identity {
            Some(identity) => service.handle_call(identity, &call.requests, ctx.now),
            None => call.requests.iter().map(|request| service.handle(request, ctx.now)).collect(),
        };
        (call.id, replies)
    };
    let replies =
        Rc::new(MetadataReplies { replies: calls.iter().map(handle).collect(), configuration });
    let mut answered = calls.iter().zip(&replies.replies);
    let needs_reports = answered.any(|(call, (_, replies))| awaits_reports(service, call, replies));
    held.push_back((service.durable().revision, from, replies));
    if needs_reports {
        config
            .gateways
            .iter()
            .for_each(|gateway| ctx.send(*gateway, Message::ReportNow(service.clock())));
    }
    replicate(server, ctx);
}

/// Whether a call could not complete for want of the gateways' next heartbeats.
fn awaits_reports(
    service: &MetadataService,
    call: &MetadataCall,
    replies: &[MetadataReply],
) -> bool {
    let response = replies.last().and_then(|reply| reply.response.as_ref().ok());
    match call.requests.last() {
        Some(MetadataRequest::Drain(_)) => service.awaits_reports(),
        Some(MetadataRequest::Survey(_)) => matches!(response, Some(MetadataResponse::RetryLater)),
        _ => false,
    }
}

/// Proposes the latest revision, and sends the replies whose revisions are committed.
fn replicate(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    resign_if_deposed(server);
    let committed = committed_metadata(server).map_or(0, |it| it.revision);
    let Some(leader) = &mut server.handler.metadata else { return };
    while let Some((_, to, replies)) =
        leader.held.pop_front_if(|(revision, ..)| *revision <= committed)
    {
        ctx.send(to, Message::MetadataReplies(replies));
    }
    let metadata = Rc::clone(leader.service.durable());
    if metadata.revision > leader.proposed_revision {
        leader.proposed_revision = metadata.revision;
        server.propose(CONTROLLER, LogCommand::SetMetadata(metadata), Token::None, ctx);
    }
}

/// Runs after each applied entry and each poll interval.
pub(super) fn reconcile(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    replicate(server, ctx);
    if server.leader_term(CONTROLLER).is_some()
        && let Some(command) = missing_shard(server).or_else(|| drain_step(server))
    {
        let command = ControllerCommand::IfEpoch(configuration(server).epoch, Rc::new(command));
        server.on_command(StableHasher::of(&command), Rc::new(command), ctx);
    }
}

fn missing_shard(server: &SqlServer) -> Option<ControllerCommand> {
    let existing = configuration(server).owners.len();
    (committed_metadata(server)?.required_shards > existing)
        .then_some(ControllerCommand::AddShard(ShardId(existing as u16)))
}

/// Moves a replica from a drained machine to the one that best spreads its group and the load.
fn drain_step(server: &SqlServer) -> Option<ControllerCommand> {
    let (Configuration { groups, topology, .. }, state) =
        (&**configuration(server), server.replica(CONTROLLER)?.state());
    let replica_count = |node| groups.iter().filter(|group| group.machines.contains(&node)).count();
    groups.iter().find_map(|group| {
        let from = *group.machines.iter().find(|node| topology.is_marked_for_drain(**node))?;
        let machines = server
            .handler
            .config
            .layout
            .storage_nodes
            .iter()
            .copied()
            .chain(state.controller.machines());
        let candidates = machines
            .filter(|node| locality::may_move_replica(&server.handler.config, from, *node))
            .filter(|node| !group.machines.contains(node) && !topology.is_marked_for_drain(*node));
        let to = candidates.min_by_key(|to| {
            (
                topology.failure_domains.colocation_after_move(&group.machines, from, *to),
                replica_count(*to),
            )
        })?;
        Some(ControllerCommand::MoveReplica(group.id, [from, to], MoveCause::NodeDraining))
    })
}
