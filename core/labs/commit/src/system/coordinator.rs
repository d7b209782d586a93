//! The state that a coordinator keeps in memory for each transfer in progress. All commit protocols
//! share these types, and the crate root defines the terms.
//!
//! A transfer passes through only the phases of its protocol. Under Percolator, for example, those
//! are `AwaitingStartTs`, `Voting`, `AwaitingCommitTs` and `CommittingPrimary`. A crash loses this
//! state, so a protocol logs whatever it needs to resume (`wal.rs`).

use super::clock::NO_TIMESTAMP;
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

/// A transfer that this node is coordinating.
#[derive(Clone, Debug)]
pub struct ActiveTransfer {
    pub transfer: Rc<Transfer>,
    pub client: NodeId,
    /// The shards in the order of their legs or, for a saga, the steps in the order of execution.
    pub participants: Vec<Participant>,
    pub phase: CoordinatorPhase,
    /// The commit timestamp; zero until assigned. Under parallel commits, each yes vote carries a
    /// timestamp, and this is the highest so far.
    pub commit_ts: u64,
}

impl ActiveTransfer {
    pub(crate) fn new(
        transfer: Rc<Transfer>,
        client: NodeId,
        participants: Vec<Participant>,
        phase: CoordinatorPhase,
    ) -> Self {
        Self { transfer, client, participants, phase, commit_ts: NO_TIMESTAMP }
    }

    /// The participants whose yes vote or, under Calvin, acknowledgment is still missing.
    pub(crate) fn unconfirmed_shards(&self) -> impl Iterator<Item = NodeId> {
        let unconfirmed = self.participants.iter().filter(|participant| !participant.has_confirmed);
        unconfirmed.map(|participant| participant.shard)
    }

    pub(crate) fn confirm(&mut self, shard: NodeId) {
        for participant in &mut self.participants {
            participant.has_confirmed |= participant.shard == shard;
        }
    }

    pub(crate) fn is_confirmed_by_all(&self) -> bool {
        self.participants.iter().all(|participant| participant.has_confirmed)
    }
}

/// A participant's answer to a prepare request.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Vote {
    /// `Committed` means yes, and any other outcome is the reason for a no.
    pub(crate) outcome: TransferOutcome,
    /// A lower bound on the commit timestamp, or `NO_TIMESTAMP` if the participant sets none.
    pub(crate) min_commit_ts: u64,
}

/// What the coordinator of a transfer is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CoordinatorPhase {
    /// Percolator: the attempt may have run before the coordinator crashed, so the coordinator is
    /// asking the primary shard, whose record decides, for the outcome.
    QueryingPrimary,
    /// Percolator: waiting for the start timestamp.
    AwaitingStartTs,
    /// Waiting for the participants' votes or, under Calvin, for their read results.
    Voting,
    /// All participants have voted yes, and the oracle has been asked for the commit timestamp.
    AwaitingCommitTs,
    /// Spanner's commit wait: waiting until this commit timestamp is certainly in the past.
    CommitWait(u64),
    /// Calvin: waiting for the participants' acknowledgments. The client already has its response.
    AwaitingAcks,
    /// Percolator: waiting for the primary shard to log the commit.
    CommittingPrimary,
    /// Reached only with the planted bug `Bug::PrimaryLast`, which commits the secondaries first.
    CommittingSecondaries,
    /// Running a saga step. If the saga was recovered after a crash, later steps may have run too.
    Executing { step_index: usize, is_recovered: bool },
    /// Undoing a saga step.
    Compensating { step_index: usize, reason: TransferOutcome },
}
