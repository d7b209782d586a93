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
    /// The commit timestamp; zero until assigned. Under parallel commits, each yes vote carries a
    /// timestamp, and this is the highest so far.
    pub commit_ts: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CoordinatorPhase {
    /// An earlier attempt may have run before the coordinator crashed, so the coordinator is asking
    /// the shard of the primary lock for the outcome.
    QueryingPrimary,
    AwaitingStartTs,
    Voting,
    AwaitingCommitTs,
    /// Spanner's commit wait: waiting until this commit timestamp is certainly in the past.
    CommitWait(u64),
    /// Waiting for the participants' acknowledgements. The client already has its response.
    AwaitingAcks,
    CommittingPrimary,
    /// Reached only with the planted bug `Bug::PrimaryLast`, which commits the secondaries first.
    CommittingSecondaries,
    /// Running a saga step. If the saga was recovered after a crash, later steps may have run too.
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
