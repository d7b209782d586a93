//! Finds out which configurations the groups no longer need, and discards them everywhere.
//!
//! The controller does not follow migrations. When its history has grown long, its leader therefore
//! asks all servers which epochs their replicas have finished, and commits a new base. Servers
//! receive the base with their next configuration. The [`history`](crate::history) module defines
//! these terms.
//!
//! For example, if g1 has finished epoch 200 but g2 is still sending a shard of epoch 40, the base
//! advances only to 39, and the leader asks again a second later.
//!
//! A report describes committed state, and a finished epoch stays finished. Any replica may thus
//! report, and a delayed or lost report can only postpone compaction.

use super::{Handler, Server, ServerContext};
use crate::app::ShardCommand;
use crate::configuration::CONTROLLER;
use crate::history::HistorySummary;
use crate::message::ShardingMessage;
use crate::service::Service;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::rc::Rc;
use shardlab_base::{Duration, NodeId, Time};
use shardlab_raft::host::GroupId;

const PROGRESS_POLL_INTERVAL: Duration = Duration::seconds(1);

/// A controller's volatile knowledge of how far the groups have come.
#[derive(Clone, Debug, Default)]
pub(super) struct GroupProgress {
    finished_epochs: BTreeMap<GroupId, u32>,
    polled_at: Time,
}

impl GroupProgress {
    pub(super) fn record(&mut self, finished_epochs: &BTreeMap<GroupId, u32>) {
        for (group, reported) in finished_epochs {
            let highest = self.finished_epochs.entry(*group).or_default();
            *highest = (*highest).max(*reported);
        }
    }
}

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    /// On the controller's leader, compacts a long history as far as the reports allow, and asks
    /// for new ones.
    pub(super) fn compact_history(&mut self, ctx: &mut ServerContext<'_, H>) {
        let Some(replica) = self.local_leader(CONTROLLER) else { return };
        let controller = &replica.state().controller;
        if !controller.history().is_compaction_due()
            || ctx.now.since(self.group_progress.polled_at) < PROGRESS_POLL_INTERVAL
        {
            return;
        }
        // `next_base` must know of every cancellation, or it would mistake an aborted migration for
        // a completed one. A leader knows them all once it has applied its whole committed log,
        // including an entry of its own term.
        let raft = replica.node();
        let applied = raft.applied_index();
        if applied < raft.commit_index() || raft.log().term(applied) != Some(raft.term()) {
            return;
        }
        let nodes: BTreeSet<NodeId> = controller.machines().collect();
        let next_base = controller.history().next_base(&self.group_progress.finished_epochs);
        self.group_progress.polled_at = ctx.now;
        for node in nodes {
            self.send_or_loopback(node, ShardingMessage::GetProgress, ctx);
        }
        if let Some(epoch) = next_base {
            self.propose_idempotent(CONTROLLER, ShardCommand::Compact(epoch), ctx.now);
        }
    }

    pub(super) fn report_progress(&mut self, to: NodeId, ctx: &mut ServerContext<'_, H>) {
        let finished_epochs: BTreeMap<GroupId, u32> = self
            .replicas()
            .map(|(group, replica)| (group, replica.state().store.finished_epoch()))
            .collect();
        self.send_or_loopback(to, ShardingMessage::Progress(Rc::new(finished_epochs)), ctx);
    }

    /// Takes over the controller's base, and forgets the migrations up to it.
    pub(super) fn install_summary(&mut self, summary: &Rc<HistorySummary>) {
        let base_epoch = summary.base_epoch();
        // Every reply repeats the summary, which must not reset a returning group's retries.
        if base_epoch <= self.history.base_epoch() {
            return;
        }
        if base_epoch > self.history.latest_epoch() {
            self.migration_control = summary.migration_control.clone();
        }
        self.history.install(summary);
        self.migration_control.forget_until(base_epoch);
        self.transfers.retain(|migration, _| migration.epoch > base_epoch);
        self.abort_sent_at.retain(|migration, _| migration.epoch > base_epoch);
    }
}
