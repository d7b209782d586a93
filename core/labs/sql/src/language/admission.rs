//! Turns the scenario's commands into requests, or into refusals where a part objects to them.
//!
//! A part, such as a cache, may conflict with one that is already deployed, or depend on its tables
//! staying where they are. A command that would break it becomes a `Request::Refuse`, whose
//! recipient traces an alert.
//!
//! The node `clients` deploys the parts, and forgets them if it crashes. The list of accepted parts
//! is therefore kept in the runtime's `ClusterConfig`, and is sent along with the next deployment,
//! script or workload after such a crash.

use crate::parts::admission::{FIXED_PLACEMENT, is_placement_fixed, refusal, revise};
use crate::parts::{Deployment, Revision};
use crate::system::config::ClusterConfig;
use crate::system::event::Alert;
use crate::view::inspect::served_metadata;
use crate::{Process, Request};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::NodeId;
use shardlab_runtime::lab::ClusterView;
use shardlab_sharding::controller::ControllerCommand;

/// The request that `node` receives for the command that deploys `part`. An accepted part is added
/// to `config`.
///
/// Only one node gets a request. That is normally `clients`; if it is down, the first running
/// gateway or server reports the refusal, so that the checkers learn of it.
pub(crate) fn deployment_request(
    part: &Rc<Deployment>,
    config: &mut Rc<ClusterConfig>,
    cluster: ClusterView<'_, Process>,
    node: NodeId,
) -> Option<Request> {
    let refuse = |reason: &str| {
        let text = format!("refused `{}`: {reason}", part.label()).into();
        Request::Refuse(Alert { text, refused_part: Some(Rc::clone(part)) })
    };
    if cluster.machine(config.clients).is_none() {
        return (node == reporter(config, cluster))
            .then(|| refuse("`clients`, which deploys it, is down"));
    }
    if node != config.clients {
        return None;
    }
    let reason = refusal(part, &config.deployments);
    if let Some(reason) = reason.or_else(|| live_state_refusal(part, config, cluster)) {
        return Some(refuse(&reason));
    }
    Some(accept(part, config, cluster))
}

/// Like [`deployment_request`], for a command that changes or removes a part.
pub(crate) fn revision_request(
    revision: &Revision,
    config: &mut Rc<ClusterConfig>,
    cluster: ClusterView<'_, Process>,
    node: NodeId,
) -> Option<Request> {
    let refuse = |reason: &str| {
        let text = format!("refused to change or remove `{}`: {reason}", revision.label());
        Request::Refuse(text.into())
    };
    if cluster.machine(config.clients).is_none() {
        return (node == reporter(config, cluster)).then(|| refuse("`clients` is down"));
    }
    if node != config.clients {
        return None;
    }
    Some(match revise(revision, &config.deployments, &config.spec.options_for_parts()) {
        Ok(next) if let Some(reason) = live_state_refusal(&next, config, cluster) => {
            refuse(&reason)
        }
        Ok(next) => accept(&Rc::new(next), config, cluster),
        Err(reason) => refuse(&reason),
    })
}

/// The conflict of `part` with a setting that a running part has inferred, or with an unfinished
/// schema change. The controllers are consulted because a job can outlive its statement.
fn live_state_refusal(
    part: &Deployment,
    config: &ClusterConfig,
    cluster: ClusterView<'_, Process>,
) -> Option<String> {
    let Process::Clients(clients) = cluster.machine(config.clients)? else { return None };
    clients.deployment_refusal(part, served_metadata(cluster))
}

/// The node that reports a refusal while `clients` is down.
fn reporter(config: &ClusterConfig, cluster: ClusterView<'_, Process>) -> NodeId {
    let servers = config.layout.storage_nodes.iter().chain(config.layout.controllers.iter());
    let mut candidates = config.gateways.iter().chain(servers).copied();
    candidates.find(|other| cluster.running_machine(*other).is_some()).unwrap_or(config.gateways[0])
}

/// Records a deployment, and returns the request with which `clients` starts it.
fn accept(
    part: &Rc<Deployment>,
    config: &mut Rc<ClusterConfig>,
    cluster: ClusterView<'_, Process>,
) -> Request {
    let request = after_recovery(Request::Deploy(Rc::clone(part)), config, cluster);
    Rc::make_mut(config).deployments.push(Rc::clone(part));
    request
}

/// Makes `clients` restart any parts that it has forgotten before it runs `request`.
pub(crate) fn after_recovery(
    request: Request,
    config: &ClusterConfig,
    cluster: ClusterView<'_, Process>,
) -> Request {
    match cluster.machine(config.clients) {
        Some(Process::Clients(clients)) if clients.part_count() < config.deployments.len() => {
            Request::Recover(config.deployments[..].into(), Rc::new(request))
        }
        _ => request,
    }
}

/// Chooses the constructor of the request for an operator's command that moves shards or replicas.
/// The request is a refusal while any part depends on the placement of its tables.
pub(crate) fn placement_request(
    config: &ClusterConfig,
) -> fn(u64, Rc<ControllerCommand>) -> Request {
    if is_placement_fixed(&config.deployments) {
        |_, _| Request::Refuse(FIXED_PLACEMENT.into())
    } else {
        Request::Controller
    }
}
