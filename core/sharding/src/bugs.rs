//! Planted bugs: deliberate errors in the migration protocol, which a scenario can switch on to
//! show that the invariant checkers catch them.

use serde::{Deserialize, Serialize};

/// The planted bugs that are switched on. The default is the correct protocol.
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
