//! The coordinator's volatile state for a transfer of money between accounts.
//!
//! All commit protocols share these types. "Primary" and "secondaries" are Percolator's terms: the
//! primary lock decides the outcome.

use super::message::{Transfer, TransferOutcome, TxnBranch};
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::NodeId;

/// A shard that takes part in a transfer.
#[derive(Clone, Debug)]
pub struct Participant {
    pub shard: NodeId,
    /// This shard's part of the transfer.
    pub branch: Rc<TxnBranch>,
    /// Whether the shard has voted yes or, under Calvin, acknowledged the transfer.
    pub has_confirmed: bool,
}

#[derive(Clone, Debug)]
pub struct ActiveTransfer {
    pub transfer: Rc<Transfer>,
    pub client: NodeId,
    pub participants: Vec<Participant>,
    pub phase: CoordinatorPhase,
    /// Zero until assigned. Under parallel commits, the highest vote timestamp so far.
    pub commit_ts: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CoordinatorPhase {
    /// The transfer may have started before a crash, so only the primary knows its outcome.
    QueryingPrimary,
    AwaitingStartTs,
    Voting,
    AwaitingCommitTs,
    /// Waiting for this timestamp to pass.
    CommitWait(u64),
    /// The client already has its response.
    AwaitingAcks,
    CommittingPrimary,
    /// Reached only with the planted bug `Bug::PrimaryLast`.
    CommittingSecondaries,
    /// Running a saga step. If the saga was recovered, later steps may already have run.
    Executing {
        step_index: usize,
        is_recovered: bool,
    },
    /// Undoing a saga step.
    Compensating {
        step_index: usize,
        reason: TransferOutcome,
    },
}
