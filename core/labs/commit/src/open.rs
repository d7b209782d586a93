//! What a coordinator has open: a transfer, and how far it is.

use super::message::{End, Transfer, Work};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// A shard, its part in a transfer, and whether it has said yes.
pub type Part = (NodeId, Rc<Work>, bool);

/// A transfer that a node coordinates.
#[derive(Clone, Debug)]
pub struct Open {
    /// What is wanted.
    pub transfer: Rc<Transfer>,
    /// Who wants it.
    pub from: NodeId,
    /// What its shards do.
    pub parts: Vec<Part>,
    /// How far it is.
    pub phase: Phase,
    /// The timestamp of its commit, once it has one; under parallel commits that of the highest vote so far.
    pub stamp: u64,
}

/// How far a transfer is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// It may have begun before a crash: the primary is asked how it ended.
    Asking,
    /// It waits for its first timestamp.
    Starting,
    /// Shards are asked for their votes.
    Voting,
    /// All have said yes; it waits for the timestamp of the commit.
    Stamping,
    /// It waits for this timestamp to pass.
    Waiting(u64),
    /// Its client has the answer, and not all shards have confirmed it.
    Answered,
    /// The primary was told to commit.
    Committing,
    /// The mistake: the others were told first.
    CommittingOthers,
    /// The step of that number is asked for; true if it was asked for before a crash, so that later ones may be done.
    Forward(usize, bool),
    /// The step of that number is undone, as one was refused for this reason.
    Back(usize, End),
}
