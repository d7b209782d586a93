//! Refuses the commands that would make a deployed part lose data.
//!
//! A part can be harmed in two ways. Another part may keep data where the first does not look: a
//! consumer of `posts` would miss the increments that `salt posts` diverts to a side table. Or
//! resharding may undo a placement on which the part depends: ADD SHARD takes rows from every
//! table, so the new shard would hold rows of both a standby and its source, and one crash would
//! lose both.
//!
//! In either case the later command is refused with an alert or an error, before it has any effect.

use super::Deployment;
use crate::config::ClusterConfig;
use crate::{Process, Request};
use alloc::format;
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_runtime::lab::ClusterView;
use shardlab_sharding::controller::ControllerCommand;
use shardlab_sql::parse::parse;
use shardlab_sql::parse::statement::{ReshardAction, Statement};
use shardlab_sql::{Dialect, SqlError, SqlState};

const MAX_PARTS: usize = 64;

const FIXED_PLACEMENT: &str = "shards cannot be added or moved while a standby is deployed, \
                               because its copy could end up on a machine of its source";

/// The request that `node` receives for the command that deploys `part`. An accepted part is added
/// to `config`.
///
/// Only one node gets a request. That is normally `clients`; if it is down, the first gateway
/// reports the refusal.
pub(crate) fn deployment_request(
    part: &Rc<Deployment>,
    config: &mut Rc<ClusterConfig>,
    cluster: ClusterView<'_, Process>,
    node: NodeId,
) -> Option<Request> {
    let refuse =
        |reason: &str| Request::Refuse(format!("refused `{}`: {reason}", part.label()).into());
    if cluster.machine(config.clients).is_none() {
        return (node == config.gateways[0])
            .then(|| refuse("`clients`, which deploys it, is down"));
    }
    if node != config.clients {
        return None;
    }
    let deployed = &config.deployments;
    if deployed.iter().any(|other| (other.layer, &other.name) == (part.layer, &part.name)) {
        return Some(refuse("it is already deployed"));
    }
    if deployed.len() == MAX_PARTS {
        return Some(refuse("the cluster has too many parts"));
    }
    if let Some(conflict) = deployed.iter().find_map(|other| part.describe_conflict(other)) {
        return Some(refuse(&conflict));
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
    if config.deployments.iter().any(|part| !part.spec.placed_tables().is_empty()) {
        |_, _| Request::Refuse(FIXED_PLACEMENT.into())
    } else {
        Request::Controller
    }
}

/// The error for a statement that would move the rows of a table whose placement matters to a part.
pub(super) fn resharding_error(sql: &str, deployed: &[Rc<Deployment>]) -> Option<SqlError> {
    let mut placed = deployed.iter().flat_map(|part| part.spec.placed_tables()).peekable();
    placed.peek()?;
    let statements = parse(sql, Dialect::Postgres).ok()?;
    let moves_placed_rows = match &statements.first()?.0 {
        Statement::Reshard(ReshardAction::ShardBy(table, _)) => {
            placed.any(|name| *name == *table.text)
        }
        // A split applies to all tables, or to all those with the same sharding rule.
        Statement::Reshard(_) => true,
        _ => false,
    };
    moves_placed_rows.then(|| SqlError::new(SqlState::FeatureNotSupported, FIXED_PLACEMENT))
}
