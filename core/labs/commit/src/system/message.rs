//! The messages, timers and trace events of the commit protocols. The crate root defines the terms.
//!
//! All protocols share one `Message` type. Under two-phase commit, for example, a transfer consists
//! of the client's `Transfer`, a `Prepare` and a `Vote` for each shard, the `Response` to the
//! client, and a `Decision` and an `Ack` for each shard.
//!
//! `tagged!` implements `Hash` with fixed variant numbers, which keeps trace hashes stable.

use super::auditors::AuditResult;
use super::escrow::{ShareGossip, ShareSummary};
use super::expiry::RoundMessage;
use super::group::ReplicatedWal;
use super::protocol::Protocol;
use super::sequencer::SequencedTransfer;
use super::snapshot::{AuditRead, AuditReply};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::hash::tagged;
use shardlab_base::{Duration, MessageClass, NodeId, Time};
use shardlab_raft::{self as raft, Body};

/// Identifies one attempt at a transaction. Attempt numbers increase monotonically per client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AttemptId {
    pub client: u32,
    pub attempt: u32,
}

impl AttemptId {
    /// Placeholder for events that concern no transaction.
    pub const NONE: Self = Self { client: 0, attempt: 0 };
}

/// A debit or credit of one account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Leg {
    /// Zero-based account index.
    pub account: u32,
    /// The change to the balance, which is negative for a debit.
    pub delta: i64,
}

impl Leg {
    #[must_use]
    pub fn new(account: u32, delta: i64) -> Self {
        Self { account, delta }
    }

    #[must_use]
    pub fn is_debit(self) -> bool {
        self.delta < 0
    }
}

/// A transaction whose legs sum to zero.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Transfer {
    pub txn: AttemptId,
    /// Debits come first.
    pub legs: Rc<[Leg]>,
}

/// One participant's part of a transfer (a transaction branch, in XA terms).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TxnBranch {
    pub txn: AttemptId,
    pub legs: Rc<[Leg]>,
    /// The node to ask for the outcome when in doubt: the coordinator or Percolator's primary
    /// shard.
    pub decider: NodeId,
    /// All participants.
    pub shards: Rc<[NodeId]>,
    /// If nonzero, a write committed after this timestamp is a conflict (first committer wins).
    pub start_ts: u64,
}

/// Identifies a saga step by its transfer and an account that the step touches. Messages use the
/// step's first account. The shard would not do, because it may run two steps of one saga.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SagaStepId {
    pub txn: AttemptId,
    pub account: u32,
}

impl TxnBranch {
    /// The ID of this branch when it runs as a saga step.
    #[must_use]
    pub fn step_id(&self) -> SagaStepId {
        SagaStepId { txn: self.txn, account: self.legs.first().map_or(0, |leg| leg.account) }
    }

    /// The change that this branch makes to its shard's total balance.
    #[must_use]
    pub fn net_delta(&self) -> i64 {
        self.legs.iter().map(|leg| leg.delta).sum()
    }
}

/// The result of a transfer. Also used as a vote, where `Committed` means yes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum TransferOutcome {
    Committed = 0,
    /// An account was locked, or was written after the start timestamp.
    Conflict = 1,
    InsufficientFunds = 2,
    /// A participant or the primary lock timed out, a participant has already seen this or a later
    /// attempt by the client, or Calvin's sequencer is overloaded.
    Expired = 3,
    /// The client timed out; the transfer may have committed.
    Unknown = 4,
    /// Addressed to an earlier coordinator incarnation, which had not committed it.
    CoordinatorRestarted = 5,
    /// A fast clock put the commit timestamp so far ahead that commit wait would exceed the
    /// timeout.
    ClockAhead = 6,
    /// The shard lacks the account, as after a disk wipe.
    AccountMissing = 8,
}

/// Why a timestamp was requested; the timestamp oracle echoes it. Otherwise a delayed duplicate of
/// the start timestamp could be mistaken for the commit timestamp, which must be issued after the
/// locks are taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimestampPurpose {
    Start,
    Commit,
    Read,
}

/// Excluded from the trace hash, because earlier events determine it.
impl Hash for TimestampPurpose {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// A message between clients, coordinators, shards and the timestamp oracle.
#[derive(Clone, Debug)]
pub enum Message {
    /// A client request, with the coordinator incarnation that it addresses.
    Transfer {
        transfer: Rc<Transfer>,
        incarnation: Time,
    },
    /// The outcome, with the coordinator's current incarnation.
    Response {
        txn: AttemptId,
        outcome: TransferOutcome,
        incarnation: Time,
    },
    /// Asks a shard to lock its branch and vote on it.
    Prepare(Rc<TxnBranch>),
    /// Answers `Prepare`. `Committed` means yes, and any other outcome is the reason for a no.
    Vote(AttemptId, TransferOutcome),
    /// Tells a participant to commit or abort.
    Decision {
        txn: AttemptId,
        commit: bool,
        commit_ts: u64,
    },
    /// The participant's final outcome.
    Ack {
        txn: AttemptId,
        committed: bool,
    },
    /// Asks the decider whether a transfer has committed.
    QueryOutcome(AttemptId),
    GetTimestamp(AttemptId, TimestampPurpose),
    Timestamp {
        txn: AttemptId,
        timestamp: u64,
        purpose: TimestampPurpose,
    },
    /// Runs one saga step as a local transaction.
    ExecuteStep(Rc<TxnBranch>),
    /// Undoes a saga step if it ran, and bars it from running later.
    Compensate(Rc<TxnBranch>),
    StepResult(SagaStepId, TransferOutcome),
    Compensated(SagaStepId),
    /// Parallel commits: requests a vote again. A participant that has not prepared must abort.
    QueryVote(AttemptId),
    /// A vote with the participant's minimum commit timestamp.
    TimestampedVote {
        txn: AttemptId,
        outcome: TransferOutcome,
        min_commit_ts: u64,
    },
    /// An audit's read of one shard, answered by `Sum` or `SnapshotTooOld`.
    Read(Rc<AuditRead>),
    Sum(Rc<AuditReply>),
    /// The shard has discarded the history that the audit's timestamp needs.
    SnapshotTooOld(AttemptId),
    /// Calvin: the sequence number at which an audit reads each shard.
    ReadPositions(AttemptId, Rc<Vec<u64>>),
    /// Calvin: a transfer to run in sequence order.
    Execute(Rc<SequencedTransfer>),
    /// Calvin: tells the other participants whether the sending shard's accounts cover its debits.
    ReadResult {
        txn: AttemptId,
        has_funds: bool,
    },
    /// Calvin: asks a shard to repeat its `ReadResult`.
    QueryReadResult(AttemptId),
    /// The gossip of the escrow and counter protocols.
    Counters(Rc<ShareGossip>),
    Raft(Rc<raft::Message<ReplicatedWal>>),
    /// Announces the sender as its Raft group's leader, with the new incarnation.
    NewLeader(Time),
    /// Asks which transfers a node has not finished, so that the sender can forget the others.
    QueryUnfinished(Rc<RoundMessage>),
    Unfinished(Rc<RoundMessage>),
}

tagged!(Message {
    0 Transfer { transfer, incarnation },
    1 Response { txn, outcome, incarnation },
    2 Prepare(branch),
    3 Vote(txn, outcome),
    4 Decision { txn, commit, commit_ts },
    5 Ack { txn, committed },
    6 QueryOutcome(txn),
    7 GetTimestamp(txn, purpose),
    8 Timestamp { txn, timestamp, purpose },
    9 ExecuteStep(branch),
    10 Compensate(branch),
    11 StepResult(step, outcome),
    12 Compensated(step),
    13 QueryVote(txn),
    14 TimestampedVote { txn, outcome, min_commit_ts },
    15 Read(read),
    16 Sum(response),
    17 SnapshotTooOld(audit),
    18 ReadPositions(audit, positions),
    19 Execute(transfer),
    20 ReadResult { txn, has_funds },
    21 QueryReadResult(txn),
    22 Counters(counters),
    23 Raft(message),
    24 NewLeader(incarnation),
    25 QueryUnfinished(query),
    26 Unfinished(answer),
});

impl Message {
    /// The message's label in traces.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Transfer { .. } => "transfer",
            Self::Response { .. } => "response",
            Self::Prepare(_) => "prepare",
            Self::Vote(..) | Self::TimestampedVote { .. } => "vote",
            Self::Decision { commit: true, .. } => "commit",
            Self::Decision { commit: false, .. } => "abort",
            Self::Ack { .. } => "ack",
            Self::QueryOutcome(_) => "query-outcome",
            Self::GetTimestamp(..) | Self::Timestamp { .. } | Self::ReadPositions(..) => {
                "timestamp"
            }
            Self::ExecuteStep(_) => "step",
            Self::Compensate(_) => "compensate",
            Self::StepResult(..) => "step-result",
            Self::Compensated(_) => "compensated",
            Self::QueryVote(_) | Self::QueryReadResult(_) => "query-vote",
            Self::Read(_) => "read",
            Self::Sum(_) | Self::SnapshotTooOld(_) => "sum",
            Self::Execute(_) => "execute",
            Self::ReadResult { .. } => "read-result",
            Self::Counters(_) => "counters",
            Self::Raft(message) => message.kind(),
            Self::NewLeader(_) => "leader",
            Self::QueryUnfinished(_) | Self::Unfinished(_) => "expiry",
        }
    }

    /// Determines how the UI draws the message. `Heartbeat` is the style of all auxiliary traffic.
    #[must_use]
    pub fn class(&self) -> MessageClass {
        match self {
            Self::Transfer { .. } | Self::Read(_) => MessageClass::Request,
            Self::Response { .. } | Self::Sum(_) => MessageClass::Response,
            Self::Prepare(_) | Self::ExecuteStep(_) | Self::Execute(_) => MessageClass::Data,
            Self::Vote(_, TransferOutcome::Committed)
            | Self::StepResult(_, TransferOutcome::Committed) => MessageClass::Accept,
            Self::TimestampedVote { outcome: TransferOutcome::Committed, .. }
            | Self::ReadResult { has_funds: true, .. } => MessageClass::Accept,
            Self::TimestampedVote { .. } | Self::ReadResult { .. } | Self::SnapshotTooOld(_) => {
                MessageClass::Reject
            }
            Self::Vote(..)
            | Self::StepResult(..)
            | Self::Compensate(_)
            | Self::Decision { commit: false, .. } => MessageClass::Reject,
            Self::Decision { commit: true, .. } => MessageClass::Control,
            Self::Ack { .. } | Self::Compensated(_) => MessageClass::Ack,
            Self::QueryOutcome(_)
            | Self::QueryVote(_)
            | Self::GetTimestamp(..)
            | Self::Timestamp { .. } => MessageClass::Heartbeat,
            Self::ReadPositions(..)
            | Self::QueryReadResult(_)
            | Self::Counters(_)
            | Self::QueryUnfinished(_)
            | Self::Unfinished(_)
            | Self::NewLeader(_) => MessageClass::Heartbeat,
            Self::Raft(message) => message.message_class(),
        }
    }

    /// Whether silence after this message suggests that its recipient no longer leads its group.
    #[must_use]
    pub fn expects_reply(&self, protocol: Protocol) -> bool {
        match self {
            // Aborts are never acknowledged. Nor is any decision under parallel commits, where
            // participants can derive it from the votes.
            Self::Decision { commit, .. } => *commit && protocol != Protocol::Parallel,
            Self::Transfer { .. }
            | Self::Prepare(_)
            | Self::ExecuteStep(_)
            | Self::Compensate(_)
            | Self::Execute(_) => true,
            Self::QueryOutcome(_) | Self::QueryVote(_) | Self::QueryReadResult(_) => true,
            Self::GetTimestamp(..)
            | Self::Read(_)
            | Self::QueryUnfinished(_)
            | Self::Counters(_) => true,
            _ => false,
        }
    }

    /// Whether this is a Raft append or its reply. Heartbeats and elections depend on elapsed time
    /// and on faults, so they are no cost of a transfer.
    #[must_use]
    pub fn is_log_replication(&self) -> bool {
        let Self::Raft(message) = self else { return false };
        matches!(message.body, Body::Append { .. } | Body::Appended { .. } | Body::Rejected { .. })
    }

    /// Whether the message counts toward protocol cost, which excludes client traffic.
    #[must_use]
    pub fn is_protocol_message(&self) -> bool {
        !matches!(self, Self::Transfer { .. } | Self::Response { .. })
    }
}

/// How the background clients choose the accounts of a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransferPattern {
    /// Random accounts on this many shards.
    Across(u32),
    /// The shared account pays a random one, which makes it a hot key.
    Stock,
}

tagged!(TransferPattern { 0 Across(shards), 1 Stock });

/// A command of the scenario, addressed to one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Requests per second, in millionths. `None` restores the declared load.
    SetRate(Option<u64>),
    SetPattern(TransferPattern),
    Transfer(Rc<[Leg]>),
    /// Heuristically commits or aborts all prepared transfers on a shard.
    Resolve {
        commit: bool,
    },
    Audit,
}

tagged!(Request {
    0 Transfer(legs),
    1 Resolve { commit },
    2 Audit,
    3 SetRate(rate),
    4 SetPattern(pattern),
});

/// The timers of all kinds of node. Setting a timer again replaces its earlier deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Timer {
    /// A background client begins its next transfer.
    NextTransfer {
        client_id: u32,
    },
    /// A client's backoff after an aborted attempt has ended.
    Retry {
        client_id: u32,
    },
    /// A client gives up waiting for its response.
    ClientTimeout {
        client_id: u32,
    },
    /// The coordinator's single timer per attempt. Depending on the attempt's phase, it triggers a
    /// retransmission, an abort, or the normal end of commit wait.
    CoordinatorTimeout(AttemptId),
    /// A prepared participant has received no decision.
    InDoubt(AttemptId),
    /// Starts an audit or times it out.
    Audit {
        auditor_id: u32,
    },
    /// Retries the transfers that are waiting for a lock.
    WakeWaiters,
    /// A shard sends its counters for the shared account to its peers.
    Gossip,
    Raft(raft::Timer),
}

tagged!(Timer {
    0 NextTransfer { client_id },
    1 Retry { client_id },
    2 ClientTimeout { client_id },
    3 CoordinatorTimeout(txn),
    4 InDoubt(txn),
    5 Audit { auditor_id },
    6 WakeWaiters,
    7 Gossip,
    8 Raft(timer),
});

/// A trace event, with the protocol cost that the node incurred since its previous event.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BankEvent {
    pub txn: AttemptId,
    pub kind: BankEventKind,
    /// Messages sent to other nodes, except for responses to clients.
    pub messages: u32,
    /// Log writes that had to reach the disk before the node could proceed.
    pub forced_writes: u32,
}

impl BankEvent {
    /// An event that reports no messages and no forced writes.
    #[must_use]
    pub fn without_cost(txn: AttemptId, kind: BankEventKind) -> Self {
        Self { txn, kind, messages: 0, forced_writes: 0 }
    }

    /// Whether `txn` identifies a transfer, as opposed to an audit or to nothing.
    #[must_use]
    pub fn is_transfer_event(&self) -> bool {
        let is_audit = matches!(
            self.kind,
            BankEventKind::AuditStarted
                | BankEventKind::AuditRestarted
                | BankEventKind::AuditCompleted(_)
                | BankEventKind::AuditFailed
        );
        !is_audit && self.txn != AttemptId::NONE
    }
}

/// The state that a new Raft leader inherits.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Takeover {
    /// Identifies the Raft group by the node ID of its first replica.
    pub group: NodeId,
    pub term: u32,
    /// The transfers whose locks the new leader holds.
    pub prepared: Vec<AttemptId>,
}

/// What a node reports in the trace. The checkers, the metrics and the UI are built on these.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BankEventKind {
    /// A client started an attempt.
    Requested(Rc<Transfer>),
    /// A participant has locked its branch and voted yes.
    Prepared,
    /// A participant refused its branch for this reason.
    Rejected(TransferOutcome),
    /// A prepared participant timed out waiting for the decision.
    InDoubt,
    /// The coordinator reached its final decision.
    Decided {
        commit: bool,
    },
    /// A participant committed: net balance change and lowest resulting balance.
    Applied {
        delta: i64,
        min_balance: i64,
    },
    /// A participant rolled back its prepared branch.
    Aborted,
    /// A saga step was undone: net balance change and lowest resulting balance.
    Compensated {
        delta: i64,
        min_balance: i64,
    },
    /// An operator forced a commit or abort on one shard.
    HeuristicDecision {
        commit: bool,
    },
    /// The client's outcome, and the time since its first attempt.
    Completed(TransferOutcome, Duration),
    AuditStarted,
    /// The audit found a commit just above its read timestamp. Given the clock error, that commit
    /// may have preceded the audit, so the audit reads again at a later timestamp.
    AuditRestarted,
    AuditCompleted(Rc<AuditResult>),
    /// The audit timed out, or its snapshot was too old.
    AuditFailed,
    /// A participant waits for a lock that the given transfer holds.
    LockWait(AttemptId),
    /// Calvin's sequencer has logged the transfer with this sequence number.
    Sequenced(u64),
    /// Escrow and counter protocols: this shard's share of the shared account changed.
    ShareChanged(Rc<ShareSummary>),
    BecameLeader(Rc<Takeover>),
    /// A `Request::Resolve` found no prepared transfer.
    NothingToResolve,
    /// A background client does not retry an aborted transfer, because the workload has ended.
    Abandoned,
    /// A `Request::Resolve` reached a replica that does not lead its group.
    NotLeader,
}

tagged!(BankEventKind {
    0 Requested(transfer),
    1 Prepared,
    2 Rejected(reason),
    3 InDoubt,
    4 Decided { commit },
    5 Applied { delta, min_balance },
    6 Aborted,
    7 Compensated { delta, min_balance },
    8 HeuristicDecision { commit },
    9 Completed(outcome, latency),
    10 AuditStarted,
    11 AuditRestarted,
    12 AuditCompleted(result),
    13 AuditFailed,
    14 LockWait(holder),
    15 Sequenced(sequence),
    16 ShareChanged(summary),
    17 BecameLeader(takeover),
    18 NothingToResolve,
    19 Abandoned,
    20 NotLeader,
});
