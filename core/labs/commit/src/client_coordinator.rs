//! A coordinator embedded in the client node, as in Percolator and XA. It saves a round trip but
//! crashes with the clients.

use super::clients::Clients;
use super::machine::Process;
use super::message::{Message, Timer, TimestampPurpose};
use super::node::{BankNode, Ctx};
use super::wal::DurableState;
use shardlab_base::machine::Input;
use shardlab_raft::primary_backup::capture_effects;

impl Clients {
    pub(super) fn start_local_coordinator(&mut self, state: &DurableState, ctx: Ctx<'_, '_>) {
        if self.config.coordinator == Some(ctx.id) {
            // Clients tell a coordinator's restarts apart by its incarnation: its boot time.
            self.incarnations.insert(ctx.id, ctx.now);
            self.local_coordinator
                .insert(BankNode::new(&self.config.settings, state, ctx.now))
                .recover(ctx);
        }
    }

    /// Forwards an input to the local coordinator. Requests, client timers and read timestamps
    /// (which are for the auditors that sum all accounts) are not forwarded.
    pub(super) fn step_local_coordinator(&mut self, input: &Input<Process>, ctx: Ctx<'_, '_>) {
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
