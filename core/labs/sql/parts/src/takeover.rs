//! A heartbeat failure detector, which lets a worker take over the parts of one that is lost.
//!
//! Each part has a home worker. The workers hear each other's periodic announcements, and a part
//! runs on the first worker from its home onward that has not fallen silent. For example, with
//! three workers, a consumer at home on `worker2` moves to `worker3` five ticks after `worker2`
//! crashes, and moves back when `worker2` is heard again.
//!
//! Silence does not prove a crash, so two workers can run one part during a partition. Only parts
//! for which that is safe take over: they commit each effect together with a compare-and-set of
//! their progress, or their statements are idempotent.
//!
//! `PartContext::is_on_duty` makes the choice from the `Peers` of this module. The crate root
//! defines *worker* and *tick*.

use crate::PartConfig;
use alloc::collections::BTreeMap;
use shardlab_base::{NodeId, Time};

/// An application node is presumed down after this many ticks without an announcement.
const SILENCE_TICKS: u64 = 5;

/// One node's view of which other application nodes are up.
#[derive(Clone, Debug, Default)]
pub(super) struct Peers {
    /// When this node got its first part. No announcements are due before then.
    listening_since: Time,
    last_heard: BTreeMap<NodeId, Time>,
}

impl Peers {
    pub(super) fn new(now: Time) -> Self {
        Self { listening_since: now, last_heard: BTreeMap::new() }
    }

    pub(super) fn on_heard(&mut self, node: NodeId, now: Time) {
        self.last_heard.insert(node, now);
    }

    pub(super) fn is_silent(&self, node: NodeId, now: Time, config: &PartConfig) -> bool {
        let last_heard = self.last_heard.get(&node).copied().unwrap_or(self.listening_since);
        now.since(last_heard) >= config.ticks(SILENCE_TICKS)
    }
}
