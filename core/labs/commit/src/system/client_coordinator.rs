//! A coordinator that runs on the clients' own node, as in Percolator and XA. It saves the round
//! trip between the client and the coordinator, but it crashes together with the clients.
//!
//! The coordinator is an ordinary `BankNode` inside `Clients`. `machine.rs` offers it each input of
//! that node before the clients handle it. The crate root defines the terms.

use super::clients::Clients;
use super::machine::Process;
use super::message::{Message, Timer, TimestampPurpose};
use super::node::{BankNode, Ctx};
use super::wal::DurableState;
use shardlab_base::machine::Input;
use shardlab_raft::primary_backup::capture_effects;

impl Clients {
    /// Recovers the coordinator from `state`, if the clients coordinate their own transfers.
    pub(crate) fn start_local_coordinator(&mut self, state: &DurableState, ctx: Ctx<'_, '_>) {
        if self.config.settings.coordinator == Some(ctx.id) {
            // Clients tell a coordinator's restarts apart by its incarnation: its boot time.
            self.incarnations.insert(ctx.id, ctx.now);
            let mut coordinator = BankNode::new(ctx.id, &self.config.settings, state, ctx.now);
            coordinator.recover(ctx);
            self.local_coordinator = Some(coordinator);
        }
    }

    /// Forwards an input to the local coordinator, unless it is meant only for the clients or the
    /// auditors.
    pub(crate) fn step_local_coordinator(&mut self, input: &Input<Process>, ctx: Ctx<'_, '_>) {
        let Some(node) = &mut self.local_coordinator else { return };
        let input = match input.clone() {
            Input::Message {
                message: Message::Timestamp { purpose: TimestampPurpose::Read, .. },
                ..
            } => return,
            Input::Message { from, message } => {
                // The coordinator knows a replicated shard by one fixed node ID. The router maps
                // the sending replica to that ID, and remembers the replica as the shard's leader.
                Input::Message { from: self.router.observe_sender(from), message }
            }
            local_input @ (Input::Timer(Timer::CoordinatorTimeout(_)) | Input::WriteFailed(_)) => {
                local_input
            }
            Input::Timer(_) | Input::Request { .. } => return,
        };
        // Collect the coordinator's effects, so that its messages can be routed to shard leaders.
        for effect in capture_effects(ctx.id, ctx, |ctx| node.step(input, ctx)) {
            self.router.forward_effect(effect, ctx);
        }
    }
}
