//! Turns the scenario's commands into requests, or into refusals where a part objects to them.
//!
//! A part, such as a cache, may conflict with one that is already deployed, or depend on its tables
//! staying where they are. A command that would break it becomes a `Request::Refuse`, whose
//! recipient traces an alert.
//!
//! The node `clients` deploys the parts, and forgets them if it crashes. The list of accepted parts
//! is therefore kept in the runtime's `ClusterConfig`, and is sent along with the next deployment
//! or workload after such a crash.

use crate::config::ClusterConfig;
use crate::event::Alert;
use crate::parts::Deployment;
use crate::parts::admission::{FIXED_PLACEMENT, is_placement_fixed, refusal};
use crate::{Process, Request};
use alloc::format;
use alloc::rc::Rc;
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
        let servers = config.layout.storage_nodes.iter().chain(config.layout.controllers.iter());
        let mut candidates = config.gateways.iter().chain(servers).copied();
        let reporter = candidates.find(|other| cluster.running_machine(*other).is_some());
        return (node == reporter.unwrap_or(config.gateways[0]))
            .then(|| refuse("`clients`, which deploys it, is down"));
    }
    if node != config.clients {
        return None;
    }
    let running_part_refusal = || match cluster.machine(config.clients)? {
        Process::Clients(clients) => clients.deployment_refusal(part),
        _ => None,
    };
    if let Some(reason) = refusal(part, &config.deployments).or_else(running_part_refusal) {
        return Some(refuse(&reason));
    }
    let request = after_recovery(Request::Deploy(Rc::clone(part)), config, cluster);
    Rc::make_mut(config).deployments.push(Rc::clone(part));
    Some(request)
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
