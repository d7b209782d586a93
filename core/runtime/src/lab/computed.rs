//! The optional part of the lab interface for a lab that simulates no nodes.
//!
//! The runtime normally knows what a statement does, because it crashes the node or cuts the link
//! itself, and it measures a cluster by observing the nodes. A *computed* lab instead calculates
//! its results from the loaded keys, and its nodes are only names. The lab therefore says which
//! statements it ignores, and its own collector answers for every metric, even for one such as
//! `keys` that it does not define.

use crate::scenario::Command;

/// The properties that all clusters of a computed lab share.
#[derive(Debug)]
pub struct ComputedInfo {
    /// The cluster's placement strategy assigns keys to nodes.
    pub uses_placement: bool,
    /// The warning for a command that has no effect on the lab's clusters; `None` if it has one.
    pub ignored_command_warning: fn(&Command) -> Option<&'static str>,
}
