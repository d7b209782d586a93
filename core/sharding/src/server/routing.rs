//! A server's knowledge of where things are: the latest configuration, the leaders of other groups,
//! and the group that has a shard's data.
//!
//! The last two are guesses. A wrong guess costs only a redirect or a timeout, after which the
//! sender tries another node or group. The [crate documentation](crate) defines owners, holders and
//! epochs.
//!
//! For example, a server may believe that n1 leads g2 after n2 has taken over. If n1 knows of n2,
//! it redirects the server there. If n1 is down, the server times out and tries g2's next node.

use super::{Handler, Server, ServerContext};
use crate::configuration::{CONFIG_BATCH_SIZE, CONTROLLER, Configuration, ShardId};
use crate::history::ConfigHistory;
use crate::routing_hint::{Holder, Rejection, RoutingHint};
use crate::service::Service;
use crate::store::{GroupStore, ShardPhase};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;
use shardlab_raft::host::GroupId;
use shardlab_storage::Key;

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    #[must_use]
    pub fn history(&self) -> &ConfigHistory {
        &self.history
    }

    /// The polled configurations, without gaps from the base.
    #[must_use]
    pub fn configurations(&self) -> &[Rc<Configuration>] {
        self.history.retained()
    }

    /// The newest configuration that was polled, or applied by a local controller replica.
    #[must_use]
    pub fn latest_config(&self) -> &Rc<Configuration> {
        let applied =
            self.replica(CONTROLLER).and_then(|replica| replica.state().controller.latest_config());
        let known = self.history.latest().into_iter().chain(applied);
        known.max_by_key(|config| config.epoch).unwrap_or(&self.config.layout.initial_config)
    }

    /// Polls the controller at once if `epoch` is not known yet.
    pub fn discover_epoch(&mut self, epoch: u32, ctx: &mut ServerContext<'_, H>) {
        if self.history.latest_epoch() < epoch {
            self.request_configurations(ctx);
        }
    }

    /// The group's leader according to the local replica, unless that is this node.
    pub fn remote_leader(&self, group: GroupId, self_id: NodeId) -> Option<NodeId> {
        let replica = self.host.replica(group)?;
        replica.node().leader().filter(|leader| *leader != self_id)
    }

    /// The best guess at `group`'s leader: the one known to this node's own replica of the group,
    /// else the cached guess in `leaders`, else the group's first node.
    pub fn presumed_leader(&self, group: GroupId, self_id: NodeId) -> Option<NodeId> {
        if self.local_leader(group).is_some() {
            return Some(self_id);
        }
        let hinted = || self.leaders.get(&group).copied();
        let first = || self.machines(group).first().copied();
        self.remote_leader(group, self_id).or_else(hinted).or_else(first)
    }

    /// Advances the guess at the group's leader to its next node, after a timeout. The group's
    /// former nodes are tried too. A group adopts configurations in order, so while it waits for a
    /// shard, its replicas stay where an earlier configuration placed them.
    pub fn guess_next_leader(&mut self, group: GroupId) {
        let mut machines = Vec::new();
        let initial_config = &self.config.layout.initial_config;
        let configs = self.history.retained().iter().rev().chain([initial_config]);
        let placements = configs.filter_map(|config| config.group(group));
        let summarized =
            self.history.summarized_replicas().filter(|replica| replica.group == group);
        let former_nodes = summarized.map(|replica| &replica.node);
        for node in placements.flat_map(|placement| placement.machines.iter()).chain(former_nodes) {
            if !machines.contains(node) {
                machines.push(*node);
            }
        }
        let current = self.leaders.get(&group);
        let index = machines.iter().position(|node| Some(node) == current).unwrap_or(0);
        if let Some(next) = machines.get((index + 1) % machines.len().max(1)) {
            self.leaders.insert(group, *next);
        }
    }

    /// The answer to a client whose shard the group does not serve. `key` is needed only under
    /// range sharding.
    #[must_use]
    pub fn rejection(&self, group: GroupId, shard: ShardId, key: Option<&Key>) -> Rejection {
        let epoch = self.store(group).map_or(0, GroupStore::epoch);
        let holder = self.likely_holder(group, shard, key);
        Rejection { epoch, hint: Rc::new(RoutingHint { group, shard, holder }) }
    }

    /// The other group that probably has the shard's data, as of the epoch that `group` is in:
    ///
    /// - If `group` awaits the shard, the data is still at the migration's source.
    /// - If `group` owned the shard in one of the last `CONFIG_BATCH_SIZE` epochs, the answer is
    ///   the group to which it sent the shard. A later owner may not have received it yet.
    /// - Otherwise, the answer is the shard's owner.
    ///
    /// Returns `None` if that is `group` itself, or if this node has no initialized replica of it.
    pub fn likely_holder(
        &self,
        group: GroupId,
        shard: ShardId,
        key: Option<&Key>,
    ) -> Option<Holder> {
        let store = &self.host.replica(group)?.state().store;
        let config = store.configuration()?;
        // Range shards (regions) split and merge, so look up the key's shard in each epoch.
        let owner = |config: &Configuration| match key {
            Some(key) if config.regions.is_some() => config.owner(config.shard(key)),
            _ => config.owner(shard),
        };
        let phase = store.shard(shard).map(|local| local.phase);
        let (id, handoff_epoch) = if let Some(ShardPhase::Awaited(source)) = phase {
            // The source hands the shard off when it adopts the epoch that this group is in.
            (source, config.epoch)
        } else {
            // The latest owner may not have the data yet, so prefer the one that followed `group`.
            let was_owner = |config: &Configuration| owner(config) == Some(group);
            let holder_config = self.config_after_last(config.epoch, was_owner).unwrap_or(config);
            let holder = owner(holder_config).filter(|owner| *owner != group)?;
            // The holder gains the shard in that configuration, and keeps it until the next.
            (holder, holder_config.epoch + 1)
        };
        // The holder may have left the cluster, so take its nodes from the newest configuration
        // that lists it.
        let holder = self.history.group(id).or_else(|| config.group(id))?;
        Some(Holder { group: holder.clone(), handoff_epoch })
    }

    /// The successor of the last configuration before `epoch` that satisfies `predicate`. To bound
    /// the cost of a rejection, only the last `CONFIG_BATCH_SIZE` epochs are searched.
    fn config_after_last(
        &self,
        epoch: u32,
        predicate: impl Fn(&Configuration) -> bool,
    ) -> Option<&Rc<Configuration>> {
        let index = epoch.checked_sub(self.history.base_epoch())? as usize;
        let history = self.history.retained().get(..=index)?;
        let mut recent_changes = history.windows(2).rev().take(CONFIG_BATCH_SIZE);
        recent_changes.find_map(|change| match change {
            [before, after] if predicate(before) => Some(after),
            _ => None,
        })
    }
}
