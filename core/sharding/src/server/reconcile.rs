//! Reconciliation: a leader brings its group up to date with the controller's configurations.
//!
//! Leaders change and messages get lost, so a leader cannot rely on a record of what it has done.
//! After every applied entry, and on a timer, it looks at the group's replicated state and proposes
//! whatever comes next. Each of these commands is idempotent, so a repetition is safe. The leader
//! remembers its pending proposals only to keep needless repetitions out of the log.
//!
//! For example, suppose that g1 is in epoch 3 and polling has found epoch 4, which takes s0 away.
//! The leader first copies s0 as far as the migration strategy demands, and then proposes `Adopt`.
//! When that entry is applied, it reconciles again, finds s0 frozen and sends the rest.
//!
//! `self.config` holds the server's static settings and is unrelated to configurations. The [crate
//! documentation](crate) defines the terms.

use super::{Handler, Proposal, RETRY_INTERVAL, Server, ServerContext, Task};
use crate::app::ShardCommand;
use crate::build::ServerConfig;
use crate::configuration::{CONFIG_BATCH_SIZE, CONTROLLER, Configuration, ReplicaGroup, ShardId};
use crate::controller::ControllerCommand;
use crate::history::HistorySummary;
use crate::message::{ShardingMessage, ShardingTimer};
use crate::migration_control::last_move;
use crate::service::Service;
use crate::store::{GroupBootstrap, GroupStore, InitialShard};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::hash::StableHasher;
use shardlab_base::{NodeId, Time};
use shardlab_raft::EntryId;
use shardlab_raft::host::{GroupId, GroupReplica};

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    /// Queues a command unless an identical one is in flight. Outside of callbacks, follow with
    /// `schedule_tasks`.
    pub fn propose_idempotent(&mut self, group: GroupId, command: ShardCommand<S>, now: Time) {
        let digest = StableHasher::of(&(group, &command));
        if !self.proposed.get(&digest).is_some_and(|proposal| self.is_in_flight(proposal, now)) {
            self.proposed.insert(digest, Proposal { proposed_at: now, group, entry_id: None });
            self.tasks.push_back(Task::Propose { group, digest, command });
        }
    }

    /// Whether the proposal is younger than `RETRY_INTERVAL`, or was appended in this node's
    /// current term as leader and is not applied yet. Proposing it again would only add load.
    fn is_in_flight(&self, proposed: &Proposal, now: Time) -> bool {
        let is_unapplied = |entry_id: EntryId| {
            let node = self.local_leader(proposed.group).map(GroupReplica::node);
            node.is_some_and(|node| {
                node.term() == entry_id.term && node.applied_index() < entry_id.index
            })
        };
        now.since(proposed.proposed_at) < RETRY_INTERVAL
            || proposed.entry_id.is_some_and(is_unapplied)
    }

    /// Proposes the commands that the group needs next. Does nothing unless this node leads it.
    pub fn reconcile(&mut self, group: GroupId, ctx: &mut ServerContext<'_, H>) {
        let Some(replica) = self.local_leader(group) else { return };
        if group != CONTROLLER && self.is_reconciled(group, &replica.state().store) {
            return;
        }
        let state = replica.state().clone();
        // The group has work to do, so the next `poll` must check on it again.
        self.needs_reconcile = true;
        if group != CONTROLLER {
            return self.reconcile_store(group, &state.store, ctx);
        }
        if state.controller.latest_config().is_none() {
            return self.propose_idempotent(
                group,
                ShardCommand::InitController(self.config.layout.initial_config.clone()),
                ctx.now,
            );
        }
        self.propose_pending_controller_commands(&state.controller, ctx.now);
    }

    /// Whether the group has nothing to do.
    fn is_reconciled(&self, group: GroupId, store: &GroupStore<S>) -> bool {
        let has_adopted_latest = store.epoch() >= self.history.latest_epoch();
        let is_sending = store.outgoing_shards().next().is_some();
        // The chunks may be for another group on this node. That only costs a needless pass.
        let may_be_receiving = !self.pending_chunks.is_empty();
        has_adopted_latest && !is_sending && !may_be_receiving && !self.is_joining(group, store)
    }

    /// Whether a new group has adopted the latest configuration but still has capacity 0, which
    /// lasts until the controller learns that it is ready.
    fn is_joining(&self, group: GroupId, store: &GroupStore<S>) -> bool {
        let last = self.history.latest().filter(|last| last.epoch == store.epoch());
        last.and_then(|last| last.group(group)).is_some_and(ReplicaGroup::is_joining)
    }

    /// Does the outstanding work of a data group.
    #[cold]
    fn reconcile_store(
        &mut self,
        group: GroupId,
        store: &GroupStore<S>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        if store.configuration().is_none() {
            let bootstrap = self.group_bootstrap(group);
            return self.propose_idempotent(group, ShardCommand::Bootstrap(bootstrap), ctx.now);
        }
        let base_epoch = self.history.base_epoch();
        if let Some(base) = self.history.get(base_epoch).filter(|base| store.can_skip_to(base)) {
            let skip = ShardCommand::SkipTo(base.clone());
            return self.propose_idempotent(group, skip, ctx.now);
        }
        if store.has_aborts_until(base_epoch) {
            self.propose_idempotent(group, ShardCommand::Compact(base_epoch), ctx.now);
        }
        // The next configuration must wait until all incoming shards have arrived (`is_settled`),
        // and until any pre-copy of the shards that it takes away is done (`prepare_cutover`).
        if store.is_settled()
            && let Some(next) = self.next_config(store.epoch())
            && self.prepare_cutover(group, store, &next, ctx)
        {
            self.propose_idempotent(group, ShardCommand::Adopt(next), ctx.now);
        }
        self.announce_ready(group, store, ctx);
        self.propose_chunks(group, store, ctx.now);
        self.send_outgoing(store, ctx);
    }

    /// Tells the controller that a joining group has a leader and can take shards.
    fn announce_ready(
        &mut self,
        group: GroupId,
        store: &GroupStore<S>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let is_recent = |sent_at: &Time| ctx.now.since(*sent_at) < RETRY_INTERVAL;
        if !self.is_joining(group, store)
            || self.ready_announced_at.get(&group).is_some_and(is_recent)
        {
            return;
        }
        self.ready_announced_at.insert(group, ctx.now);
        // The epoch in the command already tells it from earlier announcements.
        let nonce = 0;
        self.submit(nonce, &Rc::new(ControllerCommand::Ready(group, store.epoch())), ctx);
    }

    /// A group that joins later starts empty, skips to the base and replays the epochs after it.
    fn group_bootstrap(&self, group: GroupId) -> Rc<GroupBootstrap<S>> {
        let ServerConfig { layout, preloaded_shards, initial_state, bugs, .. } = &*self.config;
        let initial_config = layout.initial_config.clone();
        let owned =
            initial_config.shards().filter(|shard| initial_config.owner(*shard) == Some(group));
        let initial_data =
            |shard: ShardId| preloaded_shards.get(&shard).cloned().unwrap_or_default();
        let shards = owned.map(|shard| InitialShard { shard, data: initial_data(shard) }).collect();
        let (bugs, state) = (*bugs, initial_state.clone());
        Rc::new(GroupBootstrap { group, initial_config, shards, bugs, state })
    }

    fn next_config(&self, epoch: u32) -> Option<Rc<Configuration>> {
        // This planted bug jumps to the latest configuration, skipping the migrations in between.
        let next = if self.config.bugs.skip_configuration {
            self.history.latest()
        } else {
            self.history.get(epoch + 1)
        };
        next.filter(|next| next.epoch > epoch).cloned()
    }

    pub(super) fn is_dedicated_controller(&self, node: NodeId) -> bool {
        let layout = &self.config.layout;
        layout.controllers.contains(&node) && !layout.storage_nodes.contains(&node)
    }

    /// Polls for new configurations, switching to the next controller replica after no reply.
    pub fn request_configurations(&mut self, ctx: &mut ServerContext<'_, H>) {
        let controllers = &self.config.layout.controllers;
        if self.is_dedicated_controller(ctx.id) || controllers.is_empty() {
            return;
        }
        if !self.poll_answered {
            self.polled_controller += 1;
        }
        self.poll_answered = false;
        let to = controllers[self.polled_controller % controllers.len()];
        let after = self.history.latest_epoch();
        ctx.send(to, ShardingMessage::GetConfigurations { after, latest_only: false }.into());
    }

    pub(super) fn on_configurations(
        &mut self,
        summary: Option<&Rc<HistorySummary>>,
        configs: &[Rc<Configuration>],
        ctx: &mut ServerContext<'_, H>,
    ) {
        self.poll_answered = true;
        let known_epoch = self.history.latest_epoch();
        if let Some(summary) = summary {
            self.install_summary(summary);
        }
        for next in configs {
            if next.epoch == self.history.latest_epoch() + 1 {
                // A configuration may carry a request to pause or cancel a shard's migration. The
                // closure identifies that migration by the epoch in which the shard last moved.
                let history = self.history.retained();
                self.migration_control.apply(next, |shard| Some(last_move(history, shard)?.epoch));
                self.history.push(next.clone());
            }
        }
        if self.history.latest_epoch() == known_epoch {
            return;
        }
        self.watches.last_active_at = ctx.now;
        if configs.len() == CONFIG_BATCH_SIZE {
            // A full batch suggests that more remain.
            self.request_configurations(ctx);
        }
        self.create_replicas(ctx.id);
        self.reconcile_all(ctx);
    }

    pub(super) fn reconcile_all(&mut self, ctx: &mut ServerContext<'_, H>) {
        let groups: Vec<GroupId> = self.host.replicas().map(|(group, _)| group).collect();
        for group in groups {
            self.reconcile(group, ctx);
        }
    }

    /// Periodic retries, to recover from lost messages and leader changes.
    #[cold]
    pub(super) fn poll(&mut self, ctx: &mut ServerContext<'_, H>) {
        ctx.set_timer(ShardingTimer::Poll.into(), self.config.poll_period(ctx.message_cost));
        let now = ctx.now;
        let mut proposed = core::mem::take(&mut self.proposed);
        proposed.retain(|_, proposal| self.is_in_flight(proposal, now));
        self.proposed = proposed;
        let is_leaderless =
            self.replica(CONTROLLER).is_some_and(|replica| replica.node().leader().is_none());
        self.controller_leaderless_since =
            is_leaderless.then_some(self.controller_leaderless_since.unwrap_or(now));
        self.poll_or_watch(ctx);
        self.wake_watchers(ctx);
        self.relay_commands(ctx);
        self.compact_history(ctx);
        self.prune_pending_chunks();
        H::retry_migrations(self, ctx);
        self.announce_disk(ctx);
        self.reconcile_membership(ctx);
        self.yield_to_preferred_leaders(ctx.id, now);
        let needs_reconcile =
            core::mem::take(&mut self.needs_reconcile) || !self.pending_chunks.is_empty();
        H::on_poll(self, ctx);
        if needs_reconcile {
            self.reconcile_all(ctx);
        }
    }

    /// The nodes of the group's replicas, by the latest configuration that contains the group.
    pub fn machines(&self, group: GroupId) -> Rc<[NodeId]> {
        self.history.group(group).map_or_else(Rc::default, |found| found.machines.clone())
    }
}
