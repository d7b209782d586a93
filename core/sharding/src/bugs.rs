//! Planted bugs in the migration protocol, which invariant checkers must catch.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ProtocolBugs {
    /// The target serves a shard before its data arrives.
    pub serve_early: bool,
    /// The source keeps serving after the handoff.
    pub keep_serving: bool,
    /// A group skips intermediate configurations.
    pub skip_configuration: bool,
    /// The source deletes a shard without waiting for the acknowledgement.
    pub delete_early: bool,
}
