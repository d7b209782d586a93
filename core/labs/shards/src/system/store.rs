//! Executes key-value requests on the replicated state of a data group.
//!
//! `shardlab_sharding` defines that state, and decides which shards the group serves. The functions
//! here and in the submodules change it only when a log entry is applied, so every replica gets the
//! same result.
//!
//! A request can be executed only if the group serves its shard and knows the value of its key. The
//! second condition matters under the `on-demand` strategy, where a migration's target serves a
//! shard before the keys arrive. For example, a read of `x` must not answer "absent" while `x` may
//! still be at the source. The [crate documentation](crate) defines the terms.

#[cfg(test)]
mod cancel_tests;
mod incoming;
mod mvcc;
mod regions;
mod scan;
#[cfg(test)]
mod tests;

use super::app::KvService;
use super::bugs::BugSet;
use super::data::{ClientRequest, ExecResult};
use crate::configuration::{MigrationId, ShardId};
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_base::{Duration, NodeId};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::OpKind;
use shardlab_storage::Key;

pub use self::incoming::CopyState;
pub use self::mvcc::SnapshotRead;
pub use shardlab_sharding::store::{ConfigTransition, ShardPhase};

/// The initial state of a data group.
pub type GroupBootstrap = shardlab_sharding::store::GroupBootstrap<KvService>;
/// The shards of one data group.
pub type GroupStore = shardlab_sharding::store::GroupStore<KvService>;
/// A partial copy of a shard at the target of a migration.
pub type IncomingShard = shardlab_sharding::store::IncomingShard<KvService>;
/// The effect of a chunk on the target.
pub type InstallResult = shardlab_sharding::store::InstallResult<KvService>;
/// A shard that a group owns or serves.
pub type LocalShard = shardlab_sharding::store::LocalShard<KvService>;
/// A shard that its source is sending.
pub type OutgoingShard = shardlab_sharding::store::OutgoingShard<KvService>;

/// The optional behaviours that a scenario has switched on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreFeatures {
    /// `None` disables MVCC.
    pub version_retention: Option<Duration>,
    /// Hold or forward requests for migrating shards.
    pub forward_requests: bool,
    /// Each shard has its own Raft group. Also enables leader and replica movement.
    pub group_per_shard: bool,
}

/// A group's replicated state outside of its shards.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct GroupState {
    pub features: StoreFeatures,
    pub bugs: BugSet,
    /// The node to which the metrics attribute preloaded keys until the group starts.
    pub preload_node: Option<NodeId>,
}

impl GroupState {
    pub(crate) fn keeps_versions(&self) -> bool {
        self.features.version_retention.is_some()
    }
}

/// The result of a request, and the shard that produced it.
#[derive(Clone, Debug)]
pub struct Execution {
    pub shard: ShardId,
    pub result: ExecResult,
}

impl KvService {
    /// The group to fetch `key` from, if the shard is served but the key has not arrived.
    #[must_use]
    pub fn pending_fetch_source(store: &GroupStore, shard: ShardId, key: &Key) -> Option<GroupId> {
        let local = store.shards.get(&shard)?;
        let ShardPhase::Fetching(from) = local.phase else { return None };
        let copy = store.incoming.get(&MigrationId { shard, epoch: store.epoch() });
        // A key that is missing although the copy has covered it does not exist.
        let is_known_absent = |copy: &IncomingShard| {
            copy.cursor.has_backfilled(key) || copy.state.fetched.contains(key)
        };
        (local.data.item(key).is_none() && !copy.is_some_and(is_known_absent)).then_some(from)
    }

    /// Executes a request. Fails with the shard ID if the key cannot be served here.
    pub fn execute(store: &mut GroupStore, request: &ClientRequest) -> Result<Execution, ShardId> {
        let (shard, key) = (Self::shard_for(store, request), &request.operation.key);
        if let OpKind::Scan(count) = request.operation.kind {
            let rows = Self::scan(store, shard, key, count).ok_or(shard)?;
            return Ok(Execution { shard, result: ExecResult::Executed(rows) });
        }
        if !store.serves(shard) || Self::pending_fetch_source(store, shard, key).is_some() {
            return Err(shard);
        }
        let local = store.shards.get_mut(&shard).ok_or(shard)?;
        Ok(Execution { shard, result: Rc::make_mut(&mut local.data).apply(request) })
    }
}
