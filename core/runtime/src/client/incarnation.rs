//! Decides when a store may forget a client's session.
//!
//! A store keeps the latest result of each session, to answer a retry without executing it again.
//! Every restart of a client opens a session, so old ones must expire, and a late request of an
//! expired one must then be refused (Ongaro's dissertation, section 6.3). As with Kafka's producer
//! epochs, each request therefore says how often its client has restarted. A later incarnation's
//! record replaces the earlier one's, and proves from then on that the earlier one has ended. No
//! clock is involved, so all replicas agree, and a running client never loses its session.
//!
//! For example, c1 appends `a`, restarts and appends `b`. The store now has only the record of `b`.
//! It ignores a delayed duplicate of the first append, for whose answer nobody is waiting.

use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize};
use shardlab_base::NodeId;

/// The life of a client from one boot to its next crash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incarnation {
    node: u32,
    restart_count: u32,
}

impl Incarnation {
    #[must_use]
    pub fn new(node: NodeId, restart_count: u32) -> Self {
        Self { node: node.0, restart_count }
    }

    /// Whether `other` is an earlier incarnation of the same client.
    #[must_use]
    pub fn supersedes(self, other: Self) -> bool {
        self.node == other.node && self.restart_count > other.restart_count
    }
}

/// An incarnation adds nothing to a hash, because the session ID beside it determines it.
impl Hash for Incarnation {
    fn hash<H: Hasher>(&self, _state: &mut H) {}
}
