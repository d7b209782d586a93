//! A node's durable state and its write-ahead log (WAL). The crate root defines the terms.
//!
//! A node must keep its promises across a crash. It therefore expresses each lasting change as a
//! `WalRecord`. `DurableState::apply` applies the record to the copy of the state in memory at
//! once, and to the copy on disk when the write completes. A restarted node begins with the copy on
//! disk.
//!
//! For example, a shard logs `Prepared` before it votes yes, which adds its branch to `prepared`
//! and thereby locks the accounts. `Committed` later changes the balances and removes the branch.
//! If the shard crashes in between, it restarts with the locks still held.
//!
//! One state type serves all roles and all protocols, each of which uses only some of its fields.

use super::clock::NO_TIMESTAMP;
use super::escrow::{PeerCounters, SHARED_ACCOUNT};
use super::expiry::ExpiryHorizon;
use super::leg_history::LegHistory;
use super::message::{AttemptId, Leg, SagaStepId, Transfer, TransferOutcome, TxnBranch};
use super::sequencer::SequencedTransfer;
use super::snapshot::{record_attempt, weighted_change};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};
use shardlab_base::{NodeId, Time};

/// Modeled fixed overhead of a record or message.
pub(crate) const HEADER_BYTES: u64 = 32;
/// Modeled size of an account ID with an amount.
pub(crate) const ACCOUNT_BYTES: u64 = 12;
/// Commits retained per shard, so that a snapshot read can reconstruct an earlier `total_balance`.
const MAX_RECENT_COMMITS: usize = 512;

/// Whether legs take effect, or are reversed by a saga's compensation.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Apply,
    Undo,
}

/// The latest version of a bank account.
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

/// What a shard has done with a saga step. The shard keeps this to recognize duplicate requests.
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

/// How a finished transfer ended on a shard that remembers the outcome for other nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LoggedOutcome {
    Committed { commit_ts: u64 },
    Aborted,
}

impl LoggedOutcome {
    /// `None` if the transfer aborted.
    #[must_use]
    pub fn commit_ts(self) -> Option<u64> {
        match self {
            Self::Committed { commit_ts } => Some(commit_ts),
            Self::Aborted => None,
        }
    }

    #[must_use]
    pub fn is_committed(self) -> bool {
        self != Self::Aborted
    }
}

/// The coordinator's record of a commit that it must keep announcing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnackedCommit {
    /// The participants that have yet to acknowledge the commit.
    pub shards: Rc<[NodeId]>,
    pub commit_ts: u64,
}

/// The coordinator's record of an unfinished saga.
#[derive(Clone, Debug)]
pub struct SagaState {
    pub client: NodeId,
    pub transfer: Rc<Transfer>,
    /// `None` unless the saga has aborted.
    pub compensation: Option<Compensation>,
}

/// The decision to undo a saga.
#[derive(Clone, Copy, Debug)]
pub struct Compensation {
    /// The step to undo first. The earlier steps follow in reverse order.
    pub step_index: usize,
    pub reason: TransferOutcome,
}

/// State recovered after a crash, for every role a node can play.
#[derive(Clone, Debug, Default)]
pub struct DurableState {
    pub accounts: BTreeMap<u32, Account>,
    /// Sum of the balances in `accounts`.
    pub total_balance: i64,
    /// The prepared branches. They also serve as the lock table.
    pub prepared: BTreeMap<AttemptId, PreparedTxn>,
    /// Highest attempt number seen from each client. Prepares up to it are rejected as stale.
    pub last_seen_attempt: BTreeMap<u32, u32>,
    /// The outcomes that other nodes may ask this shard for.
    pub outcomes: BTreeMap<AttemptId, LoggedOutcome>,
    /// Keyed by attempt and account, with an entry for each account that a step touches.
    pub saga_steps: BTreeMap<SagaStepId, SagaStepStatus>,
    /// The transfers that have been removed from `outcomes` and `saga_steps`.
    pub expired: Rc<ExpiryHorizon>,
    /// Coordinator: the commits that some participant has yet to acknowledge.
    pub unacked_commits: BTreeMap<AttemptId, UnackedCommit>,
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
    /// Only the checkers use this history.
    pub applied_legs: LegHistory,
    /// The sum of [`weighted_change`] over all writes. Only the audit checker uses it.
    pub weighted_sum: u64,
    /// Each client's highest attempt among the writes that are not in `recent_commits`, and which
    /// every read therefore sees. Only the audit checker uses it.
    pub settled_attempts: BTreeMap<u32, u32>,
    /// The latest commits that have timestamps, in the order in which they were applied.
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
    /// The log sequence number of the next record.
    pub next_lsn: u64,
}

/// A log sequence number (LSN) and its record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WalEntry {
    pub lsn: u64,
    /// The time on the writer's clock, by which `DurableState::applied_legs` ages.
    pub written_at: Time,
    pub record: WalRecord,
}

/// Hashes only the LSN, which identifies the record: a node writes each LSN once or, if it is
/// replicated by Raft, once per term.
impl Hash for WalEntry {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.lsn);
    }
}

/// One atomic change to a `DurableState`.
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
    /// The coordinator's decision to commit, which is the commit point of two-phase commit.
    CommitDecision(AttemptId, Rc<UnackedCommit>),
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
    /// The shard forgets the transfers that no node needs any more.
    Expired(Rc<ExpiryHorizon>),
    /// Several records written atomically.
    Batch(Rc<[Self]>),
}

impl WalRecord {
    /// The simulated size of the record on disk.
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
            Self::CommitDecision(_, commit) => commit.shards.len(),
            Self::Batch(records) => return records.iter().map(Self::bytes).sum(),
            Self::Committed { .. }
            | Self::Aborted { .. }
            | Self::SagaAborted { .. }
            | Self::Ended(_)
            | Self::Expired(_)
            | Self::MaxTimestamp(_)
            | Self::Reconciled { .. } => 0,
        };
        HEADER_BYTES + entries as u64 * ACCOUNT_BYTES
    }
}

impl DurableState {
    /// Applies an entry if it has the next LSN. A crash can leave gaps; entries after a gap are
    /// ignored because they may depend on the lost ones.
    pub fn replay(&mut self, WalEntry { lsn, written_at, record }: &WalEntry) {
        if *lsn == self.next_lsn {
            self.next_lsn += 1;
            self.apply(record);
            self.applied_legs.advance_to(*written_at);
        }
    }

    /// Applies a record without consuming an LSN. `try_begin` is called for its side effect: a
    /// coordinator that recovers a record must still recognize its request as a duplicate.
    pub fn apply(&mut self, record: &WalRecord) {
        match record {
            WalRecord::Prepared(prepared) => {
                self.mark_seen(prepared.branch.txn);
                self.prepared.insert(prepared.branch.txn, prepared.clone());
            }
            WalRecord::Committed { txn, commit_ts, keep_outcome } => {
                self.execution_queue.retain(|queued| queued.transfer.txn != *txn);
                if let Some(prepared) = self.prepared.remove(txn) {
                    self.apply_legs(*txn, &prepared.branch.legs, Direction::Apply, *commit_ts);
                }
                if *keep_outcome {
                    self.outcomes.insert(*txn, LoggedOutcome::Committed { commit_ts: *commit_ts });
                }
            }
            WalRecord::OnePhaseCommitted { transfer, commit_ts } => {
                self.try_begin(transfer.txn);
                self.apply_legs(transfer.txn, &transfer.legs, Direction::Apply, *commit_ts);
            }
            WalRecord::Aborted { txn, keep_outcome } => {
                self.execution_queue.retain(|queued| queued.transfer.txn != *txn);
                self.mark_seen(*txn);
                self.prepared.remove(txn);
                if *keep_outcome {
                    self.outcomes.insert(*txn, LoggedOutcome::Aborted);
                }
            }
            WalRecord::StepApplied(branch) => {
                self.apply_legs(branch.txn, &branch.legs, Direction::Apply, NO_TIMESTAMP);
                self.set_step_status(branch, SagaStepStatus::Applied);
            }
            WalRecord::StepCompensated(branch) => {
                // A step without an entry never ran. The participant filters out duplicate
                // compensations before logging, so an existing entry means `Applied`.
                if self.saga_steps.contains_key(&branch.step_id()) {
                    self.apply_legs(branch.txn, &branch.legs, Direction::Undo, NO_TIMESTAMP);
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
            WalRecord::SagaAborted { txn, step_index, reason } => {
                if let Some(saga) = self.sagas.get_mut(txn) {
                    saga.compensation =
                        Some(Compensation { step_index: *step_index, reason: *reason });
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
                for predecessor in &sequenced.predecessors {
                    self.last_sequence.insert(predecessor.shard, sequenced.sequence);
                }
                self.unacked_sequenced.insert(sequenced.transfer.txn, sequenced.clone());
            }
            WalRecord::Queued(sequenced) => {
                self.max_timestamp = sequenced.sequence;
                self.execution_queue.push(sequenced.clone());
            }
            WalRecord::Withdrawn(transfer) => {
                self.try_begin(transfer.txn);
                self.apply_legs(transfer.txn, &transfer.legs, Direction::Apply, NO_TIMESTAMP);
                // The last leg credits the payee with the amount withdrawn.
                self.withdrawn += transfer.legs.last().map_or(0, |leg| leg.delta);
            }
            WalRecord::Reconciled { peer, counters } => {
                let previous = self.peer_counters.insert(*peer, **counters).unwrap_or_default();
                let newly_received = counters.received - previous.received;
                let newly_granted = counters.granted - previous.granted;
                self.adjust_balance(SHARED_ACCOUNT, newly_received - newly_granted, NO_TIMESTAMP);
            }
            WalRecord::Expired(horizon) => {
                self.outcomes.retain(|txn, _| !horizon.covers(*txn));
                self.saga_steps.retain(|step, _| !horizon.covers(step.txn));
                self.expired = horizon.clone();
            }
            WalRecord::Batch(records) => records.iter().for_each(|record| self.apply(record)),
        }
    }

    /// The transfers that this node coordinates and must resume after a restart.
    pub(crate) fn unfinished_transfers(&self) -> impl Iterator<Item = AttemptId> {
        let commits = self.unacked_commits.keys();
        commits.chain(self.sagas.keys()).chain(self.unacked_sequenced.keys()).copied()
    }

    /// Makes this shard reject any later prepare for this attempt, or for an earlier one of its
    /// client.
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

    /// The status of the saga step that touches `account`; `None` if this shard has not seen it.
    pub(crate) fn step_status(&self, txn: AttemptId, account: u32) -> Option<SagaStepStatus> {
        self.saga_steps.get(&SagaStepId { txn, account }).copied()
    }

    fn set_step_status(&mut self, branch: &TxnBranch, step_status: SagaStepStatus) {
        for leg in &*branch.legs {
            self.saga_steps
                .insert(SagaStepId { txn: branch.txn, account: leg.account }, step_status);
        }
    }

    /// Changes the balances as one write, and records that write for snapshot reads and checkers.
    fn apply_legs(&mut self, txn: AttemptId, legs: &[Leg], direction: Direction, timestamp: u64) {
        let sign: i64 = match direction {
            Direction::Apply => 1,
            Direction::Undo => -1,
        };
        let before = self.total_balance;
        let accounts = legs.iter().filter_map(|leg| self.accounts.get(&leg.account));
        let predecessor_ts = accounts.map(|account| account.commit_ts).max().unwrap_or(0);
        for leg in legs {
            self.adjust_balance(leg.account, sign * leg.delta, timestamp);
            if direction == Direction::Apply {
                self.applied_legs.push(AppliedLeg { txn, account: leg.account });
            }
        }
        // The rest is bookkeeping for snapshot reads and for the audit checker.
        let position = self.net_write_count;
        self.net_write_count = position.saturating_add_signed(sign);
        self.write_count += 1;
        let delta = self.total_balance - before;
        self.weighted_sum = self.weighted_sum.wrapping_add(weighted_change(txn, delta));
        // A write without a timestamp is visible to every read, so it never has to be left out.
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
    pub(crate) fn adjust_balance(&mut self, account: u32, delta: i64, timestamp: u64) {
        if let Some(account) = self.accounts.get_mut(&account) {
            account.balance += delta;
            account.commit_ts = account.commit_ts.max(timestamp);
            self.total_balance += delta;
        }
    }

    /// The simulated size of the state on disk.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let active = self.prepared.len() + self.unacked_commits.len() + self.sagas.len();
        let sequenced = self.unacked_sequenced.len() + self.execution_queue.len();
        self.accounts.len() as u64 * ACCOUNT_BYTES + (active + sequenced) as u64 * HEADER_BYTES
    }

    /// The lowest balance among the accounts of `legs`, by which the monitor detects overdrafts.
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

    /// Whether this node still has a record that `txn` committed. Most nodes forget finished
    /// transfers.
    #[must_use]
    pub fn has_committed(&self, txn: AttemptId) -> bool {
        self.unacked_commits.contains_key(&txn)
            || self.outcomes.get(&txn).is_some_and(|outcome| outcome.is_committed())
    }

    /// The initial state of a shard, given the balance of each of its accounts.
    #[must_use]
    pub fn with_balances(balances: BTreeMap<u32, i64>) -> Self {
        let mut state = Self::default();
        for (account, balance) in balances {
            state.accounts.insert(account, Account { balance, commit_ts: NO_TIMESTAMP });
            state.total_balance += balance;
        }
        state
    }
}
