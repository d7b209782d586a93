//! A node's durable state and its write-ahead log. The in-memory and on-disk copies apply the same
//! records.
//!
//! The workload is a bank. A transfer consists of legs, each a debit or credit of one account, and
//! a branch is the legs on one shard. An attempt is one try at a transfer, numbered per client.
//!
//! One state type serves all commit protocols, each of which uses only some fields:
//! - A saga applies one branch per step, and compensates (undoes) them if a later step fails.
//! - In Calvin, a sequencer numbers the transfers, and shards execute them in that order.
//! - The escrow and counter protocols divide one shared account among all shards, which pay from
//!   their shares without coordination. Under escrow, a shard can grant funds to a peer.

use super::escrow::{PeerCounters, SHARED_ACCOUNT};
use super::message::{AttemptId, Leg, SagaStepId, Transfer, TransferOutcome, TxnBranch};
use super::sequencer::SequencedTransfer;
use super::snapshot::{record_attempt, weighted_change};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::cow_log::CowLog;
use shardlab_base::{NodeId, Time};

/// Modeled fixed overhead of a record or message.
pub(super) const HEADER_BYTES: u64 = 32;
/// Modeled size of an account ID with an amount.
pub(super) const ACCOUNT_BYTES: u64 = 12;
/// Commits retained per shard, so that a snapshot read can reconstruct an earlier `total_balance`.
const MAX_RECENT_COMMITS: usize = 512;
// Values for the `sign` argument of `apply_legs`.
const APPLY: i64 = 1;
const UNDO: i64 = -1;
/// The commit timestamp in protocols that use none.
const NO_TIMESTAMP: u64 = 0;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Account {
    pub balance: i64,
    /// Timestamp of the last write; 0 if the protocol uses none.
    pub commit_ts: u64,
}

/// A prepared branch, which holds locks on its accounts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PreparedTxn {
    pub branch: Rc<TxnBranch>,
    /// Measured on the shard's clock.
    pub prepared_at: Time,
    /// Lower bound on the commit timestamp; nonzero only for parallel commits with hybrid clocks.
    pub min_commit_ts: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SagaStepStatus {
    Applied,
    /// Also marks a step that never ran, so that a delayed request cannot apply it.
    Compensated,
}

/// A commit that a snapshot read may have to leave out.
#[derive(Clone, Copy, Debug)]
pub struct RecentCommit {
    pub txn: AttemptId,
    pub timestamp: u64,
    /// The change to the shard's total balance.
    pub delta: i64,
    /// The shard's `net_write_count` before this commit.
    pub position: u64,
    /// The timestamp of the newest write on which this commit depends.
    pub predecessor_ts: u64,
}

/// The change that a transfer has made to one account.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppliedLeg {
    pub txn: AttemptId,
    pub account: u32,
}

/// The coordinator's record of an unfinished saga.
#[derive(Clone, Debug)]
pub struct SagaState {
    pub client: NodeId,
    pub transfer: Rc<Transfer>,
    /// Once aborted: the first step to compensate, and the reason.
    pub compensation: Option<(usize, TransferOutcome)>,
}

/// State recovered after a crash, for every role a node can play.
#[derive(Clone, Debug, Default)]
pub struct DurableState {
    pub accounts: BTreeMap<u32, Account>,
    /// Sum of the balances in `accounts`.
    pub total_balance: i64,
    pub prepared: BTreeMap<AttemptId, PreparedTxn>,
    /// Highest attempt number seen from each client. Prepares up to it are rejected as stale.
    pub last_seen_attempt: BTreeMap<u32, u32>,
    /// Outcomes that other nodes may query: the commit timestamp, or `None` if aborted.
    pub outcomes: BTreeMap<AttemptId, Option<u64>>,
    /// Keyed by attempt and account, with an entry for each account that a step touches.
    pub saga_steps: BTreeMap<SagaStepId, SagaStepStatus>,
    /// Coordinator: the participants yet to acknowledge, and the commit timestamp.
    pub unacked_commits: BTreeMap<AttemptId, (Rc<[NodeId]>, u64)>,
    /// Coordinator: unfinished sagas.
    pub sagas: BTreeMap<AttemptId, SagaState>,
    /// Coordinator: highest attempt number begun for each client, to deduplicate requests.
    pub last_begun_attempt: BTreeMap<u32, u32>,
    /// Upper bound on the timestamps that this node has issued, served a read at, or committed.
    /// Calvin has no timestamps and stores the last known sequence number here instead.
    pub max_timestamp: u64,
    /// Number of times that a set of legs was applied or undone on this shard.
    pub write_count: u64,
    /// Like `write_count`, but a compensation cancels the write that it undoes.
    pub net_write_count: u64,
    /// Every leg that was ever applied here, oldest first. Only the checkers use it.
    pub applied_legs: CowLog<AppliedLeg>,
    /// The sum of [`weighted_change`] over all writes. Only the audit checker uses it.
    pub weighted_sum: u64,
    /// Each client's highest attempt among the writes that are not in `recent_commits`, and which
    /// every read therefore sees. Only the audit checker uses it.
    pub settled_attempts: BTreeMap<u32, u32>,
    pub recent_commits: VecDeque<RecentCommit>,
    /// Highest timestamp evicted from `recent_commits`.
    pub gc_horizon: u64,
    /// Sequencer: transfers not yet acknowledged by all participants.
    pub unacked_sequenced: BTreeMap<AttemptId, Rc<SequencedTransfer>>,
    /// Sequencer: the last sequence number assigned to each shard.
    pub last_sequence: BTreeMap<NodeId, u64>,
    /// Calvin shard: unfinished transfers in sequence order.
    pub execution_queue: Vec<Rc<SequencedTransfer>>,
    /// Total withdrawn from the shared account on this shard.
    pub withdrawn: i64,
    /// For each other shard: its withdrawals from the shared account and the funds exchanged.
    pub peer_counters: BTreeMap<NodeId, PeerCounters>,
    pub next_lsn: u64,
}

/// A log sequence number (LSN) and its record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WalEntry {
    pub lsn: u64,
    pub record: WalRecord,
}

/// Hashes only the LSN, which identifies the record: a node writes each LSN once or, if it is
/// replicated by Raft, once per term.
impl Hash for WalEntry {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.lsn);
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WalRecord {
    Prepared(PreparedTxn),
    /// A participant committed. `keep_outcome` retains the outcome for queries by other nodes.
    Committed {
        txn: AttemptId,
        commit_ts: u64,
        keep_outcome: bool,
    },
    /// A shard committed a whole transfer without preparing it.
    OnePhaseCommitted {
        transfer: Rc<Transfer>,
        commit_ts: u64,
    },
    /// A participant aborted, or will never prepare.
    Aborted {
        txn: AttemptId,
        keep_outcome: bool,
    },
    StepApplied(Rc<TxnBranch>),
    /// A saga step was compensated, or barred from ever running.
    StepCompensated(Rc<TxnBranch>),
    /// The coordinator's commit point: participants and commit timestamp.
    CommitDecision(AttemptId, Rc<(Rc<[NodeId]>, u64)>),
    SagaStarted {
        client: NodeId,
        transfer: Rc<Transfer>,
    },
    /// A saga failed; compensation runs backward from `step_index`.
    SagaAborted {
        txn: AttemptId,
        step_index: usize,
        reason: TransferOutcome,
    },
    /// The coordinator's end record, after which it forgets the transfer.
    Ended(AttemptId),
    /// Sets `DurableState::max_timestamp`. The timestamp oracle logs how far ahead it may issue
    /// timestamps; a shard logs the timestamp of a snapshot read.
    MaxTimestamp(u64),
    /// The Calvin sequencer assigned a transfer its sequence number.
    Sequenced(Rc<SequencedTransfer>),
    /// A Calvin shard received its next transfer.
    Queued(Rc<SequencedTransfer>),
    /// A withdrawal from this shard's share of the shared account.
    Withdrawn(Rc<Transfer>),
    /// Replaces the counters for a peer and adjusts this shard's share by the funds exchanged.
    Reconciled {
        peer: NodeId,
        counters: Rc<PeerCounters>,
    },
    /// Several records written atomically.
    Batch(Rc<[Self]>),
}

impl WalRecord {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        // A participant ID is charged the same size as a leg.
        let entries = match self {
            Self::Prepared(prepared) => prepared.branch.legs.len(),
            Self::StepApplied(branch) | Self::StepCompensated(branch) => branch.legs.len(),
            Self::SagaStarted { transfer, .. }
            | Self::OnePhaseCommitted { transfer, .. }
            | Self::Withdrawn(transfer) => transfer.legs.len(),
            Self::Sequenced(sequenced) | Self::Queued(sequenced) => sequenced.transfer.legs.len(),
            Self::CommitDecision(_, commit) => {
                let (participants, _) = &**commit;
                participants.len()
            }
            Self::Batch(records) => return records.iter().map(Self::bytes).sum(),
            Self::Committed { .. }
            | Self::Aborted { .. }
            | Self::SagaAborted { .. }
            | Self::Ended(_)
            | Self::MaxTimestamp(_)
            | Self::Reconciled { .. } => 0,
        };
        HEADER_BYTES + entries as u64 * ACCOUNT_BYTES
    }
}

impl DurableState {
    /// Applies an entry if it has the next LSN. A crash can leave gaps; entries after a gap are
    /// ignored because they may depend on the lost ones.
    pub fn replay(&mut self, WalEntry { lsn, record }: &WalEntry) {
        if *lsn == self.next_lsn {
            self.next_lsn += 1;
            self.apply(record);
        }
    }

    pub fn apply(&mut self, record: &WalRecord) {
        match record {
            WalRecord::Prepared(prepared) => {
                self.mark_seen(prepared.branch.txn);
                self.prepared.insert(prepared.branch.txn, prepared.clone());
            }
            WalRecord::Committed { txn, commit_ts: timestamp, keep_outcome } => {
                self.execution_queue.retain(|it| it.transfer.txn != *txn);
                if let Some(prepared) = self.prepared.remove(txn) {
                    self.apply_legs(*txn, &prepared.branch.legs, APPLY, *timestamp);
                }
                if *keep_outcome {
                    self.outcomes.insert(*txn, Some(*timestamp));
                }
            }
            WalRecord::OnePhaseCommitted { transfer, commit_ts } => {
                self.try_begin(transfer.txn);
                self.apply_legs(transfer.txn, &transfer.legs, APPLY, *commit_ts);
            }
            WalRecord::Aborted { txn, keep_outcome } => {
                self.execution_queue.retain(|it| it.transfer.txn != *txn);
                self.mark_seen(*txn);
                self.prepared.remove(txn);
                if *keep_outcome {
                    self.outcomes.insert(*txn, None);
                }
            }
            WalRecord::StepApplied(branch) => {
                self.apply_legs(branch.txn, &branch.legs, APPLY, NO_TIMESTAMP);
                self.set_step_status(branch, SagaStepStatus::Applied);
            }
            WalRecord::StepCompensated(branch) => {
                // A step without an entry never ran. The participant filters out duplicate
                // compensations before logging, so an existing entry means `Applied`.
                if self.saga_steps.contains_key(&branch.step_id()) {
                    self.apply_legs(branch.txn, &branch.legs, UNDO, NO_TIMESTAMP);
                }
                self.set_step_status(branch, SagaStepStatus::Compensated);
            }
            WalRecord::CommitDecision(txn, commit) => {
                self.try_begin(*txn);
                self.unacked_commits.insert(*txn, (**commit).clone());
            }
            WalRecord::SagaStarted { client, transfer } => {
                self.try_begin(transfer.txn);
                let saga =
                    SagaState { client: *client, transfer: transfer.clone(), compensation: None };
                self.sagas.insert(transfer.txn, saga);
            }
            WalRecord::SagaAborted { txn, step_index: step, reason } => {
                if let Some(saga) = self.sagas.get_mut(txn) {
                    saga.compensation = Some((*step, *reason));
                }
            }
            WalRecord::Ended(txn) => {
                self.unacked_commits.remove(txn);
                self.sagas.remove(txn);
                self.unacked_sequenced.remove(txn);
            }
            WalRecord::MaxTimestamp(limit) => self.max_timestamp = *limit,
            WalRecord::Sequenced(sequenced) => {
                self.try_begin(sequenced.transfer.txn);
                self.max_timestamp = sequenced.sequence;
                // `predecessors` has one entry for each participating shard.
                for (shard, _) in &sequenced.predecessors {
                    self.last_sequence.insert(*shard, sequenced.sequence);
                }
                self.unacked_sequenced.insert(sequenced.transfer.txn, sequenced.clone());
            }
            WalRecord::Queued(sequenced) => {
                self.max_timestamp = sequenced.sequence;
                self.execution_queue.push(sequenced.clone());
            }
            WalRecord::Withdrawn(transfer) => {
                self.try_begin(transfer.txn);
                self.apply_legs(transfer.txn, &transfer.legs, APPLY, NO_TIMESTAMP);
                // The last leg credits the payee with the amount withdrawn.
                self.withdrawn += transfer.legs.last().map_or(0, |leg| leg.delta);
            }
            WalRecord::Reconciled { peer, counters } => {
                let previous = self.peer_counters.insert(*peer, **counters).unwrap_or_default();
                self.adjust_balance(
                    SHARED_ACCOUNT,
                    (counters.received - previous.received) - (counters.granted - previous.granted),
                    NO_TIMESTAMP,
                );
            }
            WalRecord::Batch(records) => records.iter().for_each(|record| self.apply(record)),
        }
    }

    /// The transfers that this node coordinates and must resume after a restart.
    pub(super) fn unfinished_transfers(&self) -> impl Iterator<Item = AttemptId> {
        let commits = self.unacked_commits.keys();
        commits.chain(self.sagas.keys()).chain(self.unacked_sequenced.keys()).copied()
    }

    pub fn mark_seen(&mut self, txn: AttemptId) {
        record_attempt(&mut self.last_seen_attempt, txn);
    }

    /// Whether this attempt or a later one by the same client has been seen.
    #[must_use]
    pub fn has_seen(&self, AttemptId { client, attempt }: AttemptId) -> bool {
        self.last_seen_attempt.get(&client).is_some_and(|last| *last >= attempt)
    }

    /// Registers an attempt at the coordinator. Returns false if it is a duplicate or stale.
    pub fn try_begin(&mut self, AttemptId { client, attempt }: AttemptId) -> bool {
        let last = self.last_begun_attempt.entry(client).or_insert(0);
        let is_new = attempt > *last;
        *last = (*last).max(attempt);
        is_new
    }

    fn set_step_status(&mut self, branch: &TxnBranch, step_status: SagaStepStatus) {
        for leg in &*branch.legs {
            self.saga_steps.insert((branch.txn, leg.account), step_status);
        }
    }

    /// `sign` is `APPLY` or `UNDO`.
    fn apply_legs(&mut self, txn: AttemptId, legs: &[Leg], sign: i64, timestamp: u64) {
        let before = self.total_balance;
        let accounts = legs.iter().filter_map(|leg| self.accounts.get(&leg.account));
        let predecessor_ts = accounts.map(|account| account.commit_ts).max().unwrap_or(0);
        for leg in legs {
            self.adjust_balance(leg.account, sign * leg.delta, timestamp);
            if sign == APPLY {
                self.applied_legs.push(AppliedLeg { txn, account: leg.account });
            }
        }
        let position = self.net_write_count;
        self.net_write_count = position.saturating_add_signed(sign);
        self.write_count += 1;
        let delta = self.total_balance - before;
        self.weighted_sum = self.weighted_sum.wrapping_add(weighted_change(txn, delta));
        if timestamp == NO_TIMESTAMP {
            return record_attempt(&mut self.settled_attempts, txn);
        }
        self.max_timestamp = self.max_timestamp.max(timestamp);
        self.recent_commits.push_back(RecentCommit {
            txn,
            timestamp,
            delta,
            position,
            predecessor_ts,
        });
        if self.recent_commits.len() > MAX_RECENT_COMMITS
            && let Some(oldest) = self.recent_commits.pop_front()
        {
            self.gc_horizon = self.gc_horizon.max(oldest.timestamp);
            record_attempt(&mut self.settled_attempts, oldest.txn);
        }
    }

    /// Does nothing if the account is not on this shard.
    pub(super) fn adjust_balance(&mut self, account: u32, delta: i64, timestamp: u64) {
        if let Some(account) = self.accounts.get_mut(&account) {
            account.balance += delta;
            account.commit_ts = account.commit_ts.max(timestamp);
            self.total_balance += delta;
        }
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        let active = self.prepared.len() + self.unacked_commits.len() + self.sagas.len();
        let sequenced = self.unacked_sequenced.len() + self.execution_queue.len();
        self.accounts.len() as u64 * ACCOUNT_BYTES + (active + sequenced) as u64 * HEADER_BYTES
    }

    #[must_use]
    pub fn min_balance(&self, legs: &[Leg]) -> i64 {
        let balances = legs.iter().filter_map(|leg| self.accounts.get(&leg.account));
        balances.map(|account| account.balance).min().unwrap_or_default()
    }

    #[must_use]
    pub fn lock_holder(&self, account: u32) -> Option<AttemptId> {
        let mut branches = self.prepared.values().map(|prepared| &prepared.branch);
        branches
            .find(|branch| branch.legs.iter().any(|leg| leg.account == account))
            .map(|branch| branch.txn)
    }

    #[must_use]
    pub fn has_committed(&self, txn: AttemptId) -> bool {
        self.unacked_commits.contains_key(&txn) || matches!(self.outcomes.get(&txn), Some(Some(_)))
    }

    #[must_use]
    pub fn with_accounts(accounts: impl Iterator<Item = (u32, i64)>) -> Self {
        let mut state = Self::default();
        for (account, balance) in accounts {
            state.accounts.insert(account, Account { balance, commit_ts: 0 });
            state.total_balance += balance;
        }
        state
    }
}
