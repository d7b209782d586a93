//! Creates the replicas that new configurations place on this node, even after a disk loss.
//!
//! A node whose disk was wiped has forgotten its votes and even its groups, so voting again could
//! elect two leaders in one term. It picks a new disk ID, which the controller records in a
//! configuration. For example, if that is epoch 7, the node cannot have voted in a group created in
//! epoch 9, and takes part at once. In a group from epoch 3, it may vote only once the leader
//! readmits it (`raft::readmit`).
//!
//! The [crate documentation](crate) defines configurations and epochs.

use super::{Handler, RETRY_INTERVAL, Server, ServerContext, Task};
use crate::configuration::CONTROLLER;
use crate::controller::ControllerCommand;
use crate::service::Service;
use alloc::rc::Rc;
use shardlab_base::NodeId;
use shardlab_raft::host;

impl<S: Service, H: Handler<Service = S>> Server<S, H> {
    pub(super) fn assign_disk_id(&mut self, ctx: &mut ServerContext<'_, H>) {
        let disk_id = ctx.rng.next_u64();
        self.disk_id = Some(disk_id);
        self.tasks.push_back(Task::Host(host::Request::SetDiskId(disk_id)));
        self.schedule_tasks(ctx);
    }

    /// Tells the controller of a replacement disk, until a configuration records it.
    pub(super) fn announce_disk(&mut self, ctx: &mut ServerContext<'_, H>) {
        let Some(disk_id) =
            self.disk_id.filter(|disk_id| self.disk_epoch(ctx.id, *disk_id).is_none())
        else {
            return;
        };
        if self.disk_announced_at.is_some_and(|sent_at| ctx.now.since(sent_at) < RETRY_INTERVAL) {
            return;
        }
        self.disk_announced_at = Some(ctx.now);
        // The random disk ID already makes the command unique.
        let nonce = 0;
        self.submit(nonce, &Rc::new(ControllerCommand::NewDisk { node: ctx.id, disk_id }), ctx);
    }

    /// The epoch of the configuration that registered this disk, if there is one yet.
    fn disk_epoch(&self, self_id: NodeId, disk_id: u64) -> Option<u32> {
        // A dedicated controller does not poll, so also search the history of its own replica.
        self.history.disk_epoch(self_id, disk_id).or_else(|| {
            self.replica(CONTROLLER)?.state().controller.history().disk_epoch(self_id, disk_id)
        })
    }

    /// Processes each new configuration and creates the replicas that it places on this node.
    pub(super) fn create_replicas(&mut self, self_id: NodeId) {
        // Groups older than this epoch may have had a replica on the lost disk.
        let wipe_epoch = match self.disk_id {
            None => 0,
            Some(disk_id) => match self.disk_epoch(self_id, disk_id) {
                Some(epoch) => epoch,
                // New and old groups are indistinguishable until the disk is registered.
                None => return,
            },
        };
        let new_replicas = self.history.new_replicas_after(self.replicas_created_epoch);
        for replica in new_replicas.iter().filter(|replica| replica.node == self_id) {
            let (id, initial_voters) = (replica.group, replica.initial_voters.to_vec());
            // A restart processes all configurations again; do not recreate removed replicas.
            if self.host.has_destroyed(id) && self.has_group_left_node(id, self_id) {
                continue;
            }
            // `Bootstrap` declares the group new, so that a wiped node needs no readmission.
            let request = if replica.epoch > wipe_epoch {
                host::Request::Bootstrap(id, initial_voters)
            } else {
                host::Request::Create(id, initial_voters)
            };
            self.tasks.push_back(Task::Host(request));
        }
        self.replicas_created_epoch = self.history.latest_epoch();
    }
}
