//! Administrative commands that several labs understand, and the goals by which the runtime checks
//! that they finished.

use super::LabCommand;
use crate::client::workload::Workload;
use alloc::rc::Rc;
use shardlab_base::NodeId;

/// A command to one node of a key-value store, which translates it into a request of its own type.
#[derive(Clone, Debug)]
pub enum AdminCommand {
    /// Decommissions the node.
    Leave,
    /// Sets the node's placement weight, in hundredths.
    Weight(u32),
    /// Replaces the workload; `None` stops it.
    SetWorkload(Option<Rc<Workload>>),
}

/// The intended result of a command, checked for completion at the end of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommandGoal {
    Join(NodeId),
    Leave(NodeId),
    /// A node has this weight, in hundredths.
    Weight {
        node: NodeId,
        weight: u32,
    },
    /// A range is split at the key.
    Split(Rc<str>),
    /// The range that starts at the key is merged into its predecessor.
    Merge(Rc<str>),
    /// The key's partition is on the node.
    Move {
        key: Rc<str>,
        to: NodeId,
    },
    /// A lab-specific command has completed.
    Lab(LabCommand),
}
