//! Key-value operations on the replicated state of a data group.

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
use super::configuration::ShardId;
use super::data::{ClientRequest, ExecResult};
use alloc::rc::Rc;
use serde::{Deserialize, Serialize};
use shardlab_base::{Duration, NodeId};
use shardlab_raft::host::GroupId;
use shardlab_runtime::client::OpKind;
use shardlab_storage::Key;

pub use self::incoming::CopyState;
pub use self::mvcc::SnapshotRead;
pub use shardlab_sharding::store::{ConfigTransition, ShardPhase};

pub type GroupBootstrap = shardlab_sharding::store::GroupBootstrap<KvService>;
pub type GroupStore = shardlab_sharding::store::GroupStore<KvService>;
pub type IncomingShard = shardlab_sharding::store::IncomingShard<KvService>;
pub type InstallResult = shardlab_sharding::store::InstallResult<KvService>;
pub type LocalShard = shardlab_sharding::store::LocalShard<KvService>;
pub type OutgoingShard = shardlab_sharding::store::OutgoingShard<KvService>;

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

impl KvService {
    /// The group to fetch `key` from, if the shard is served but the key has not arrived.
    #[must_use]
    pub fn pending_fetch_source(store: &GroupStore, shard: ShardId, key: &Key) -> Option<GroupId> {
        let local = store.shards.get(&shard)?;
        let ShardPhase::Fetching(from) = local.phase else { return None };
        let copy = store.incoming.get(&(shard, store.epoch()));
        let has_key = |it: &IncomingShard| {
            it.cursor.has_backfilled(key) || it.state.fetched.contains_key(key)
        };
        (local.data.item(key).is_none() && !copy.is_some_and(has_key)).then_some(from)
    }

    /// Executes a request. Fails with the shard ID if the key cannot be served here.
    pub fn execute(
        store: &mut GroupStore,
        request: &ClientRequest,
    ) -> Result<(ShardId, ExecResult), ShardId> {
        let shard = Self::shard_for(store, request);
        if let OpKind::Scan(count) = request.operation.kind {
            return Ok((
                shard,
                ExecResult::Executed(
                    Self::scan(store, shard, &request.operation.key, count).ok_or(shard)?,
                ),
            ));
        }
        if !store.serves(shard)
            || Self::pending_fetch_source(store, shard, &request.operation.key).is_some()
        {
            return Err(shard);
        }
        let local = store.shards.get_mut(&shard).ok_or(shard)?;
        Ok((shard, Rc::make_mut(&mut local.data).apply(request)))
    }
}
