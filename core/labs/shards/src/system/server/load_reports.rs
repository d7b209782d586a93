//! Measures the shards of the groups that a server leads, and reports on them to the planner.
//!
//! Only a group's leader receives its clients' requests, so the measurements are volatile and start
//! afresh with each leader. A report gives each shard's size and load, and the keys at which it
//! could be split. For example, a region that has just split is reported without a load for a
//! second, so that the planner does not attribute the load of the whole to one half.
//!
//! The `planner` module polls for the reports, and defines when a group is settled. The [crate
//! documentation](crate) defines the other terms.

use super::planner::REPORT_TTL;
use super::{KvHandler, Server};
use crate::configuration::{CONTROLLER, ConfigChange, Configuration, ShardId};
use crate::system::machine::ProcessContext;
use crate::system::message::Message;
use crate::system::region::load_tracker::LoadTracker;
use crate::system::region::plan::{GroupReport, PlannerPolicy, ShardReport};
use crate::system::region::size_split::split_key_by_size;
use crate::system::store::{GroupStore, LocalShard};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::{NodeId, Time};
use shardlab_raft::host::GroupId;
use shardlab_raft::progress::Peer;
use shardlab_sharding::server::pending_membership;
use shardlab_storage::Key;

impl KvHandler {
    /// Counts a request towards its shard's load, if the cluster has a planner.
    pub(super) fn record_load(
        &mut self,
        group: GroupId,
        shard: ShardId,
        key: &Key,
        ctx: &mut ProcessContext<'_>,
    ) {
        let Some(policy) = self.config.policy else { return };
        let (now, split_load_threshold) = (ctx.now, policy.limits.split_load);
        let tracker =
            self.load_trackers.entry((group, shard)).or_insert_with(|| LoadTracker::new(now));
        tracker.record(&key.text().into(), now, split_load_threshold, ctx.rng);
    }

    /// A split or merge invalidates the measured load.
    pub(super) fn reset_load_after_split_or_merge(&mut self, group: GroupId, next: &Configuration) {
        if let ConfigChange::Split { left, right, .. }
        | ConfigChange::Merge { left, absorbed: right } = next.reason
        {
            self.load_trackers.retain(|(tracked_group, shard), _| {
                *tracked_group != group || (*shard != left && *shard != right)
            });
        }
    }

    /// Answers the controller's poll with a report on each group that this server leads.
    pub(super) fn on_get_load(
        server: &mut Server,
        from: NodeId,
        epoch: u32,
        ctx: &mut ProcessContext<'_>,
    ) {
        server.discover_epoch(epoch, ctx);
        let Some(policy) = server.handler.config.policy else { return };
        let led_groups = server.replicas().map(|(group, _)| group);
        let led_groups: Vec<GroupId> = led_groups
            .filter(|group| *group != CONTROLLER && server.local_leader(*group).is_some())
            .collect();
        // Drop the measurements of groups that this server no longer leads; they would go stale.
        server.handler.load_trackers.retain(|(group, _), _| led_groups.contains(group));
        // The planner moves replicas off silent nodes, so a node without a report must answer too.
        if led_groups.is_empty() && server.moves_replicas() {
            ctx.send(from, Message::NoLoadReport);
        }
        for group in led_groups {
            let Some(replica) = server.local_leader(group) else { continue };
            let (state, node) = (replica.state().clone(), replica.node());
            let wanted_nodes =
                if server.moves_replicas() { pending_membership(group, replica) } else { None };
            let is_changing_membership = wanted_nodes.is_some();
            // A membership change stalls on a wanted member that does not answer the leader.
            let silent_node = node.progress().iter().find_map(|Peer { node: peer, progress }| {
                let is_wanted_peer = *peer != ctx.id && wanted_nodes?.contains(peer);
                let is_silent = progress
                    .last_contact
                    .is_none_or(|contact_at| ctx.now.since(contact_at) >= REPORT_TTL);
                (is_wanted_peer && is_silent).then_some(*peer)
            });
            let (store, term) = (&state.store, node.term());
            let has_migration = !store.is_settled() || store.outgoing_shards().next().is_some();
            let report = GroupReport {
                group,
                epoch: store.epoch(),
                is_settled: !has_migration && !is_changing_membership,
                term,
                silent_node,
                shards: server.handler.shard_reports(group, store, &policy, ctx.now),
            };
            ctx.send(from, Message::LoadReport(Rc::new(report)));
        }
    }

    fn shard_reports(
        &mut self,
        group: GroupId,
        store: &GroupStore,
        policy: &PlannerPolicy,
        now: Time,
    ) -> Vec<ShardReport> {
        let limits = &policy.limits;
        self.load_trackers
            .retain(|(tracked_group, shard), _| *tracked_group != group || store.serves(*shard));
        let shard_report = |(shard, local): (ShardId, &LocalShard)| {
            let tracker =
                self.load_trackers.entry((group, shard)).or_insert_with(|| LoadTracker::new(now));
            tracker.advance_to(now, limits.split_load);
            let bytes = local.data.live_and_history_bytes();
            let size_split_key = if bytes > limits.split_bytes {
                split_key_by_size(&local.data.key_sizes(), limits.split_bytes)
            } else {
                None
            };
            ShardReport {
                shard,
                bytes,
                load: tracker.rate(),
                load_split: tracker.split_decision(now),
                size_split_key,
            }
        };
        store.shards().map(shard_report).collect()
    }
}
