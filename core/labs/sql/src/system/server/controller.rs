//! Runs the metadata service on the leader of the controller group.
//!
//! Every transaction needs a timestamp, so a consensus round for each would be too slow. The leader
//! therefore runs the service in memory and answers under its lease. Only some requests, such as a
//! schema change, alter the service's durable metadata and raise its *revision*. The leader
//! proposes the whole new revision to Raft, and holds back the replies that may reveal it until
//! it is committed. A new leader starts a fresh service from the last committed revision.
//!
//! For example, if CREATE TABLE raises the revision to 5, its reply waits for revision 5. Other
//! transactions meanwhile get their timestamps with the old catalog. Should the leader crash first,
//! no gateway has seen the table, and the call is retransmitted.
//!
//! The leader also issues the commands that follow from its state: adding the shards that the
//! metadata requires, and moving replicas off drained machines.

use super::{SqlServer, Token, locality};
use crate::Message;
use crate::system::machine::ProcessContext;
use crate::system::message::{AnsweredCall, MetadataCall, MetadataReplies};
use crate::system::service::LogCommand;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_base::hash::StableHasher;
use shardlab_raft::Term;
use shardlab_sharding::cause::MoveCause;
use shardlab_sharding::configuration::{CONTROLLER, Configuration, ShardId};
use shardlab_sharding::controller::ControllerCommand;
use shardlab_sql::metadata::{
    Metadata, MetadataReply, MetadataRequest, MetadataResponse, MetadataService,
};

/// The metadata service as it runs during one term of leadership.
#[derive(Clone, Debug)]
pub(super) struct MetadataLeader {
    term: Term,
    service: MetadataService,
    /// The latest revision that has been proposed to Raft.
    proposed_revision: u64,
    /// Replies that wait for their revisions to commit, oldest first.
    held: Vec<HeldReplies>,
}

#[derive(Clone, Debug)]
struct HeldReplies {
    revision: u64,
    recipient: NodeId,
    replies: MetadataReplies,
}

impl MetadataLeader {
    /// Makes the leader propose its latest revision again, after a proposal has failed.
    pub(super) fn forget_proposal(&mut self) {
        self.proposed_revision = 0;
    }
}

impl super::SqlHandler {
    /// `None` unless this node leads the controllers and has served a call in its term.
    pub(crate) fn metadata_service(&self) -> Option<&MetadataService> {
        self.metadata.as_ref().map(|leader| &leader.service)
    }
}

fn committed_metadata(server: &SqlServer) -> Option<&Rc<Metadata>> {
    server.store(CONTROLLER)?.state.metadata.as_ref()
}

/// The latest shard map that this controller has applied.
pub(super) fn configuration(server: &SqlServer) -> &Rc<Configuration> {
    let latest =
        server.replica(CONTROLLER).and_then(|replica| replica.state().controller.latest_config());
    latest.unwrap_or(&server.handler.config.layout.initial_config)
}

/// Asks Raft to confirm leadership, which leads to `serve`. Followers stay silent, because a caller
/// that gets no reply sends to all controllers.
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

/// Drops the service and its held replies unless this node still leads in the same term.
pub(super) fn resign_if_deposed(server: &mut SqlServer) {
    let term = server.leader_term(CONTROLLER);
    if server.handler.metadata.as_ref().is_some_and(|leader| Some(leader.term) != term) {
        server.handler.metadata = None;
    }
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
    let committed = committed_metadata(server).cloned();
    let configuration = Rc::clone(configuration(server));
    let config = &server.handler.config;
    // The first call of a term starts the service.
    let MetadataLeader { service, held, .. } = server.handler.metadata.get_or_insert_with(|| {
        let metadata =
            committed.unwrap_or_else(|| Rc::new(Metadata::new(config.spec.shards as usize)));
        let proposed_revision = metadata.revision;
        let service = MetadataService::new(config.service_config(), metadata, term.0, ctx.now);
        MetadataLeader { term, service, proposed_revision, held: Vec::new() }
    });
    let handle = |call: &MetadataCall| {
        let replies = match &call.identity {
            Some(identity) => service.handle_call(identity, &call.requests, ctx.now),
            None => call.requests.iter().map(|request| service.handle(request, ctx.now)).collect(),
        };
        AnsweredCall { id: call.id, replies }
    };
    let replies = MetadataReplies {
        calls: calls.iter().map(handle).collect(),
        configuration,
        released_at: service.clock(),
    };
    // Asking the gateways for heartbeats spares a waiting statement the rest of a tick.
    let mut answered = calls.iter().zip(&replies.calls);
    let needs_reports = answered.any(|(call, answer)| awaits_reports(call, &answer.replies));
    let requests = calls.iter().flat_map(|call| call.requests.iter());
    let revision = requests.map(|request| service.revision_awaited_by(request)).max().unwrap_or(0);
    held.push(HeldReplies { revision, recipient: from, replies });
    if needs_reports {
        for gateway in config.gateways.iter() {
            ctx.send(*gateway, Message::ReportNow(service.clock()));
        }
    }
    replicate(server, ctx);
}

/// Whether a call could not complete, perhaps for want of the gateways' next heartbeats.
fn awaits_reports(call: &MetadataCall, replies: &[MetadataReply]) -> bool {
    match replies.last().and_then(|reply| reply.response.as_ref().ok()) {
        Some(MetadataResponse::Awaited(_)) => true,
        Some(MetadataResponse::RetryLater) => {
            matches!(call.requests.last(), Some(MetadataRequest::Survey(_)))
        }
        _ => false,
    }
}

/// Proposes the latest revision, and sends the replies whose revisions are committed.
fn replicate(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    resign_if_deposed(server);
    let committed = committed_metadata(server).cloned();
    let Some(leader) = &mut server.handler.metadata else { return };
    if let Some(committed) = &committed {
        leader.service.on_replicated(committed);
    }
    let committed = committed.map_or(0, |metadata| metadata.revision);
    for held in leader.held.extract_if(.., |held| held.revision <= committed) {
        let replies = MetadataReplies { released_at: leader.service.clock(), ..held.replies };
        ctx.send(held.recipient, Message::MetadataReplies(Rc::new(replies)));
    }
    let metadata = Rc::clone(leader.service.durable());
    if metadata.revision > leader.proposed_revision {
        leader.proposed_revision = metadata.revision;
        server.propose(CONTROLLER, LogCommand::SetMetadata(metadata), Token::None, ctx);
    }
}

/// Issues the next command that the cluster's state calls for. Runs after each applied entry and
/// each poll interval, so a command that gets lost is issued again.
pub(super) fn reconcile(server: &mut SqlServer, ctx: &mut ProcessContext<'_>) {
    replicate(server, ctx);
    if server.leader_term(CONTROLLER).is_some()
        && let Some(command) = missing_shard(server).or_else(|| drain_step(server))
    {
        // The condition makes the command harmless if the shard map changes before it is applied.
        let command = ControllerCommand::IfEpoch(configuration(server).epoch, Rc::new(command));
        server.on_command(StableHasher::of(&command), Rc::new(command), ctx);
    }
}

/// Adds the next shard to the shard map, if a resharding has asked for more.
fn missing_shard(server: &SqlServer) -> Option<ControllerCommand> {
    let existing = configuration(server).owners.len();
    (committed_metadata(server)?.required_shards > existing)
        .then_some(ControllerCommand::AddShard(ShardId(existing as u16)))
}

/// Moves a replica from a drained machine to the one that best spreads its group and the load.
fn drain_step(server: &SqlServer) -> Option<ControllerCommand> {
    let Configuration { groups, topology, .. } = &**configuration(server);
    let controller = &server.replica(CONTROLLER)?.state().controller;
    let config = &server.handler.config;
    let replica_count = |node| groups.iter().filter(|group| group.machines.contains(&node)).count();
    groups.iter().find_map(|group| {
        let from = *group.machines.iter().find(|node| topology.is_marked_for_drain(**node))?;
        let machines = config.layout.storage_nodes.iter().copied().chain(controller.machines());
        let candidates = machines
            .filter(|node| locality::may_move_replica(config, from, *node))
            .filter(|node| !group.machines.contains(node) && !topology.is_marked_for_drain(*node));
        let to = candidates.min_by_key(|to| {
            let colocation =
                topology.failure_domains.colocation_after_move(&group.machines, from, *to);
            (colocation, replica_count(*to))
        })?;
        Some(ControllerCommand::MoveReplica(group.id, [from, to], MoveCause::NodeDraining))
    })
}
