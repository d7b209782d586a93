//! The coordinator's volatile state for a transfer.

use super::message::{End, Transfer, Work};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// A shard, its branch, and whether it has voted yes (under Calvin, acknowledged).
pub type Part = (NodeId, Rc<Work>, bool);

#[derive(Clone, Debug)]
pub struct Open {
    pub transfer: Rc<Transfer>,
    pub from: NodeId,
    pub parts: Vec<Part>,
    pub phase: Phase,
    /// Zero until assigned. Under parallel commits, the highest vote timestamp so far.
    pub stamp: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// The transfer may have started before a crash, so only the primary knows its outcome.
    Asking,
    Starting,
    Voting,
    Stamping,
    /// Waiting for this timestamp to pass.
    Waiting(u64),
    /// The client already has its response.
    Answered,
    Committing,
    /// Reached only with `Bug::PrimaryLast`.
    CommittingOthers,
    /// Running the saga step at this index. The flag is set after recovery, when later steps may
    /// already have run.
    Forward(usize, bool),
    /// Undoing the saga step at this index, with the abort reason.
    Back(usize, End),
}
