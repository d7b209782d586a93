//! Crashes and starts nodes, and carries a client's progress across its restart.
//!
//! A client that forgot everything in a crash would insert the same keys again. Writing its
//! progress to the simulated disk would add that disk's latency and faults to every measurement of
//! the store. The run therefore keeps a crashed client's last state, and the lab chooses what the
//! next incarnation takes from it. For example, a client that has inserted keys 10 and 11 continues
//! with 12. Servers recover only from their disks.

use super::super::build::EventBuffer;
use super::super::run::Run;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Role};

/// Does nothing if the node is already down.
pub(super) fn crash(run: &mut Run, node: NodeId, out: EventBuffer<'_>) {
    let is_client = run.nodes.get(node).is_some_and(|entry| entry.role == Role::Client);
    if is_client && let Some(client) = run.world.machine(node) {
        run.crashed_clients.insert(node, Rc::new(client.clone()));
    }
    run.world.crash(node, out);
}

/// Boots a node that is down. A client is restored before it handles any input.
pub(super) fn start(run: &mut Run, node: NodeId, out: EventBuffer<'_>) {
    run.world.start(node, out);
    if let Some(crashed) = run.crashed_clients.remove(&node)
        && let Some(restarted) = run.world.machine_mut(node)
    {
        restarted.restore_client(&crashed);
    }
}
