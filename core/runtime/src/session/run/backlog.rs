//! Limits the statements that wait at a node which cannot keep up with the scenario.
//!
//! A scenario issues statements on schedule, whether or not earlier ones have finished. With
//! `every 1ms t2: write x = 2`, they pile up for as long as t2 waits for a lock or its node is
//! paused. Dropping some would change the meaning of the others: without its BEGIN, the rest of a
//! transaction would commit statement by statement. The run is therefore truncated instead.

use crate::lab::Process;
use alloc::collections::BTreeMap;
use shardlab_base::NodeId;
use shardlab_sim::{Event, Fault, PowerState, SimEventKind, World};

/// A waiting statement takes roughly 100 bytes, so a full backlog takes about 10 MB.
pub(super) const MAX_WAITING_STATEMENTS: usize = 100_000;

/// Watches the number of statements that wait at each node.
#[derive(Clone, Debug, Default)]
pub(super) struct StatementBacklog {
    /// The requests that the simulator holds for each paused node, which has not seen them yet.
    undelivered: BTreeMap<NodeId, usize>,
}

impl StatementBacklog {
    /// Returns whether the event is a request that takes its node beyond the limit.
    #[inline]
    pub(super) fn observe(&mut self, event: &Event<Process>, world: &World<Process>) -> bool {
        match event.kind {
            SimEventKind::Requested { .. } => {
                self.record_request(event.node, world) > MAX_WAITING_STATEMENTS
            }
            SimEventKind::Fault(Fault::Resumed | Fault::Crashed) => {
                self.undelivered.remove(&event.node);
                false
            }
            _ => false,
        }
    }

    /// Returns the number of statements that now wait at the node.
    fn record_request(&mut self, node: NodeId, world: &World<Process>) -> usize {
        let queued = world.machine(node).map_or(0, |process| process.waiting_statements());
        if world.power(node) != PowerState::Paused {
            return queued;
        }
        let undelivered = self.undelivered.entry(node).or_default();
        *undelivered += 1;
        queued + *undelivered
    }
}
