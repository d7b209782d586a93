//! Orders of a scenario that machines of several tenants can understand.

use super::Own;
use crate::client::workload::Workload;
use alloc::rc::Rc;
use shardlab_base::NodeId;

/// What a machine is told to do.
#[derive(Clone, Debug)]
pub enum Order {
    /// Hand over and go.
    Leave,
    /// Have this weight, in hundredths.
    Weight(u32),
    /// Work like this from now on; nothing stops it.
    Work(Option<Rc<Workload>>),
}

/// What a text wants to have come about by an order: at the end one can look whether it has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wish {
    /// A node belongs to its cluster.
    Join(NodeId),
    /// A node has gone.
    Leave(NodeId),
    /// A node has this weight, in hundredths.
    Weight(NodeId, u32),
    /// A range is cut at a key.
    Split(Rc<str>),
    /// The range that begins at a key has joined the one before it.
    Merge(Rc<str>),
    /// What a key belongs to lies on a node.
    Move(Rc<str>, NodeId),
    /// What nodes were told that only they understand has been done.
    Own(Own),
}
