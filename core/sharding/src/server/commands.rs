//! Delivers commands to the controller, the Raft group that assigns shards to groups.
//!
//! The sender of a command does not know the controller's leader, so it sends the command to all
//! controller replicas. Each replica keeps the command in memory until its own state shows the
//! command's ID as processed. Until then the leader proposes the command, and each follower relays
//! it to the leader once per poll interval.
//!
//! For example, if the leader is cut off when an operator sends `move s3`, both followers keep the
//! command, and the one that wins the next election proposes it. A command may thus reach the log
//! several times. That is safe, because the controller executes each ID only once.

use super::{Handler, Server, ServerContext};
use crate::app::ShardCommand;
use crate::configuration::CONTROLLER;
use crate::controller::{Controller, ControllerCommand, IssuedCommand};
use crate::message::ShardingMessage;
use crate::service::Service;
use alloc::rc::Rc;
use shardlab_base::Time;
use shardlab_base::hash::StableHasher;

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    /// The number of commands that this node keeps until the controller has processed them.
    #[must_use]
    pub fn pending_command_count(&self) -> usize {
        self.pending_commands.len()
    }

    /// Handles an operator's command on a controller node.
    pub fn on_command(
        &mut self,
        id: u64,
        command: Rc<ControllerCommand>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        self.accept_command(id, command, ctx);
        self.schedule_tasks(ctx);
    }

    /// Keeps the command until it is processed. Unlike `on_command`, this only queues the proposal.
    /// It is for a `Handler`'s callbacks, after which the server schedules the queue itself.
    pub fn accept_command(
        &mut self,
        id: u64,
        command: Rc<ControllerCommand>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        if !self.pending_commands.iter().any(|pending| pending.id == id) {
            self.pending_commands.push(IssuedCommand { id, command });
        }
        // If this node leads the controller group, this proposes the pending commands.
        self.reconcile(CONTROLLER, ctx);
    }

    pub(super) fn propose_pending_controller_commands(
        &mut self,
        controller: &Controller,
        now: Time,
    ) {
        self.pending_commands.retain(|pending| !controller.has_processed(pending.id));
        for IssuedCommand { id, command } in self.pending_commands.clone() {
            self.propose_idempotent(CONTROLLER, ShardCommand::Controller { id, command }, now);
        }
    }

    /// Passes the unprocessed commands on to the controller's leader, if that is another node.
    pub(super) fn relay_commands(&mut self, ctx: &mut ServerContext<'_, H>) {
        let Some(replica) = self.host.replica(CONTROLLER) else { return };
        let controller = &replica.state().controller;
        self.pending_commands.retain(|pending| !controller.has_processed(pending.id));
        let Some(leader) = self.remote_leader(CONTROLLER, ctx.id) else { return };
        for IssuedCommand { id, command } in &self.pending_commands {
            ctx.send(
                leader,
                ShardingMessage::Controller { id: *id, command: command.clone() }.into(),
            );
        }
    }

    /// Sends a command to all controllers. Its ID is a hash of the command and `nonce`, so sending
    /// it again is harmless. To have an equal command executed a second time, change the `nonce`.
    pub fn submit(
        &self,
        nonce: u32,
        command: &Rc<ControllerCommand>,
        ctx: &mut ServerContext<'_, H>,
    ) {
        let id = StableHasher::of(&(nonce, command));
        for controller in self.config.layout.controllers.iter() {
            ctx.send(
                *controller,
                ShardingMessage::Controller { id, command: command.clone() }.into(),
            );
        }
    }
}
