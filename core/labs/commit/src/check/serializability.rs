//! An online serializability checker. It uses only the order in which shards read and write
//! accounts, not locks or timestamps. The crate root defines the terms.
//!
//! A transfer reads every account it writes, so all dependencies are on an account's last writer.
//! Three anomalies remain (Adya, 1999):
//!
//! - Lost update: an account changes between a shard's prepare and its commit.
//! - G1a: a saga step is compensated after another transfer has read it. A reader that was refused
//!   for insufficient funds counts too, if the restored balances would have sufficed and its client
//!   learned of the refusal. Otherwise the attempt merely aborted, and its read had no effect.
//! - G1c: a transfer precedes another on one account and follows it on another.
//!
//! A run has too many transfers to keep its dependency graph. But dependencies into a transfer
//! arise only when it writes, so only a *partial* transfer, one with some legs applied and others
//! still to come, can close a cycle. The checker therefore keeps just the transitive *successors*
//! of each partial transfer, which are the accounts and transfers that must come after it.
//!
//! For example, saga A debits x, which makes x a successor of A. Then B writes x and y, so A
//! inherits y as a successor. When A finally credits y, it writes an account that already comes
//! after it, and the checker reports G1c.
//!
//! A crash can lose the event of a durable write. The checker then reads the missing prepares,
//! commits and saga steps from the shard's state (`recover`).

use super::invariants::{FirstViolation, Violation};
use super::ledger::GlobalLedger;
use crate::system::message::{AttemptId, BankEvent, BankEventKind, Leg, TransferOutcome};
use crate::system::wal::{DurableState, SagaStepStatus};
use crate::view::display::txn_name;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Bounds the work per event. With more partial transfers at once, the checker skips them and
/// goes on with later ones. It can then still find an anomaly, but no longer rule one out.
const MAX_PARTIAL_TRANSFERS: usize = 256;

/// Something that must come after a partial transfer in any serial order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Successor {
    /// The current version of an account, and hence whichever transfer writes the account next.
    Account(u32),
    /// Another partly applied transfer.
    Transfer(AttemptId),
}

/// The write that created a dependency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct DependencyOrigin {
    /// Value of the checker's logical clock.
    logical_time: u64,
    txn: AttemptId,
}

/// A refusal for insufficient funds, which the writes of partial transfers may have caused.
#[derive(Clone, Debug)]
struct Refusal {
    /// The debits that lacked funds, and that no compensation has since made affordable.
    uncovered_debits: Vec<Leg>,
    /// The partial transfers that had written the accounts of those debits.
    writers: Vec<AttemptId>,
    /// The writer whose compensation made the last of the debits affordable.
    cause: Option<AttemptId>,
    is_known_to_client: bool,
}

impl Refusal {
    /// Describes the anomaly of the refused `txn`, once both its cause and its effect are certain.
    fn aborted_read(&self, txn: AttemptId) -> Option<String> {
        if !self.is_known_to_client {
            return None;
        }
        let cause = self.cause?;
        Some(format!(
            "{} was refused because of a step of {} that was later compensated (G1a)",
            txn_name(txn),
            txn_name(cause)
        ))
    }
}

/// A transfer that has applied only some of its legs.
#[derive(Clone, Debug, Default)]
struct PartialTxn {
    applied_legs: usize,
    /// Everything that must come after this transfer, each with the write that caused that.
    successors: BTreeMap<Successor, DependencyOrigin>,
    /// The first fully applied transfer that depends on this one.
    committed_successor: Option<AttemptId>,
    /// An anomaly that involves this transfer. It is reported only if all legs get applied.
    pending_anomaly: Option<String>,
}

impl PartialTxn {
    /// Takes on the successors of a transfer that this one, `own_txn`, precedes.
    ///
    /// `undo` removes the successors that originate from a compensated transfer. Each successor
    /// therefore keeps its earliest origin, so that compensating a later write does not remove it.
    /// An origin that is a write by `own_txn` is never replaced, because that write remains
    /// whichever other transfer is compensated.
    fn inherit_successors(&mut self, own_txn: AttemptId, later: &Self) {
        for (successor, origin) in &later.successors {
            let earliest = self.successors.entry(*successor).or_insert(*origin);
            if earliest.txn != own_txn {
                *earliest = (*origin).min(*earliest);
            }
        }
    }
}

/// A balance that a shard read at prepare, kept until the transfer is applied or aborted there.
#[derive(Clone, Debug)]
struct PreparedRead {
    txn: AttemptId,
    account: u32,
    overwritten_by: Option<AttemptId>,
}

/// Finds the first serializability anomaly among the transfers of one bank.
#[derive(Clone, Debug, Default)]
pub(crate) struct SerializabilityChecker {
    reads: Vec<PreparedRead>,
    partials: BTreeMap<AttemptId, PartialTxn>,
    refusals: BTreeMap<AttemptId, Refusal>,
    /// Logical clock: advances whenever a shard applies legs of a transfer.
    logical_clock: u64,
    /// The number of transfers that have applied all their legs.
    pub(crate) completed_transfers: u64,
    pub(crate) exceeded_partial_limit: bool,
    /// The transfers that were partial when the limit was exceeded.
    skipped: BTreeSet<AttemptId>,
    /// The number of transfers that ended although the checker saw only some of their legs.
    pub(crate) partly_observed_count: u64,
    pub(crate) anomaly: FirstViolation,
}

impl SerializabilityChecker {
    /// Processes the trace event numbered `seq`. `local_legs` are the transfer's legs on the shard
    /// that emitted it, and `leg_count` counts its legs on all shards. `current_balance` reads an
    /// account from the shard's state, which can be a few writes ahead of the event.
    pub(crate) fn observe(
        &mut self,
        seq: u32,
        event: &BankEvent,
        mut local_legs: Vec<Leg>,
        leg_count: usize,
        current_balance: impl Fn(u32) -> i64,
    ) {
        let txn = event.txn;
        if self.skipped.contains(&txn) || self.anomaly.is_some() {
            return;
        }
        // A saga may debit and credit one shard in separate steps.
        if let BankEventKind::Applied { delta, .. } = event.kind {
            retain_step_legs(&mut local_legs, delta);
        } else if let BankEventKind::Compensated { delta, .. } = event.kind {
            retain_step_legs(&mut local_legs, -delta);
        }
        let accounts: Vec<u32> = local_legs.iter().map(|leg| leg.account).collect();
        let anomaly = match event.kind {
            BankEventKind::Prepared => {
                // A shard that has lost a prepare reads the balances again when it repeats it.
                self.reads.retain(|read| read.txn != txn || !accounts.contains(&read.account));
                self.reads.extend(accounts.iter().map(|account| PreparedRead {
                    txn,
                    account: *account,
                    overwritten_by: None,
                }));
                None
            }
            BankEventKind::Aborted => {
                self.reads.retain(|read| read.txn != txn || !accounts.contains(&read.account));
                None
            }
            BankEventKind::Applied { .. } => self
                .check_lost_update(txn, &accounts)
                .or_else(|| self.apply(txn, &accounts, leg_count)),
            BankEventKind::Rejected(TransferOutcome::InsufficientFunds) => {
                self.record_refusal(txn, local_legs, current_balance);
                None
            }
            BankEventKind::Compensated { min_balance, .. } => {
                // For a single account, the event has the exact balance after the compensation.
                let restored_balance = |account| match accounts.len() {
                    1 => min_balance,
                    _ => current_balance(account),
                };
                self.check_refusals(txn, &accounts, restored_balance)
                    .or_else(|| self.undo(txn, &accounts))
            }
            _ => None,
        };
        if self.partials.len() > MAX_PARTIAL_TRANSFERS {
            self.exceeded_partial_limit = true;
            self.skipped.extend(core::mem::take(&mut self.partials).into_keys());
        }
        self.anomaly = anomaly.map(|description| Violation { seq, description });
    }

    /// Processes the trace event numbered `seq`, in which the client of `txn` stops waiting for it.
    pub(crate) fn observe_response(&mut self, seq: u32, txn: AttemptId, outcome: TransferOutcome) {
        if outcome != TransferOutcome::InsufficientFunds {
            self.refusals.remove(&txn);
        } else if let Some(refusal) = self.refusals.get_mut(&txn)
            && self.anomaly.is_none()
        {
            refusal.is_known_to_client = true;
            self.anomaly =
                refusal.aborted_read(txn).map(|description| Violation { seq, description });
        }
    }

    /// Drops what lost events have left behind. A transfer that is no longer tracked has ended on
    /// all nodes, so it cannot close a cycle or be compensated.
    pub(crate) fn prune(&mut self, is_tracked: impl Fn(AttemptId) -> bool) {
        self.reads.retain(|read| is_tracked(read.txn));
        self.skipped.retain(|txn| is_tracked(*txn));
        let ended = self.partials.extract_if(.., |txn, _| !is_tracked(*txn)).count();
        self.partly_observed_count += ended as u64;
        self.refusals.retain(|txn, refusal| {
            is_tracked(*txn)
                || refusal.writers.iter().any(|writer| self.partials.contains_key(writer))
        });
    }

    /// Processes the writes that a shard made durable, but whose events were lost in a crash or a
    /// change of leader. `state` must not include writes whose events are still to come.
    /// `leg_count` counts a transfer's legs on all shards, if they are known.
    pub(crate) fn recover(
        &mut self,
        seq: u32,
        state: &DurableState,
        ledger: &GlobalLedger<'_>,
        leg_count: impl Fn(AttemptId) -> Option<usize>,
    ) {
        self.recover_saga_steps(seq, state, ledger);
        self.recover_commits(seq, state, leg_count);
        // The order of the missed prepares and commits is unknown. The prepares come last, because
        // that order cannot invent a lost update.
        for (&txn, prepared) in &state.prepared {
            for &Leg { account, .. } in &*prepared.branch.legs {
                let is_known =
                    self.reads.iter().any(|read| read.txn == txn && read.account == account);
                if !is_known {
                    self.reads.push(PreparedRead { txn, account, overwritten_by: None });
                }
            }
        }
    }

    /// Processes the legs that the shard has applied, although their last event was a prepare.
    fn recover_commits(
        &mut self,
        seq: u32,
        state: &DurableState,
        leg_count: impl Fn(AttemptId) -> Option<usize>,
    ) {
        let mut prepared_legs: BTreeSet<(AttemptId, u32)> =
            self.reads.iter().map(|read| (read.txn, read.account)).collect();
        if prepared_legs.is_empty() {
            return;
        }
        for applied in state.applied_legs.iter() {
            if prepared_legs.remove(&(applied.txn, applied.account))
                && let Some(leg_count) = leg_count(applied.txn)
            {
                // Amounts and balances matter only to sagas, which never prepare.
                let kind = BankEventKind::Applied { delta: 0, min_balance: 0 };
                let event = BankEvent::without_cost(applied.txn, kind);
                let legs = Vec::from([Leg::new(applied.account, 0)]);
                self.observe(seq, &event, legs, leg_count, |_| 0);
            }
        }
    }

    /// Processes the steps and compensations in `state` that no event has reported.
    fn recover_saga_steps(&mut self, seq: u32, state: &DurableState, ledger: &GlobalLedger<'_>) {
        let balance = |id: u32| state.accounts.get(&id).map_or(0, |account| account.balance);
        let mut missed_legs = BTreeMap::new();
        for (&txn, saga) in ledger.nodes.iter().flat_map(|node| &node.state.sagas) {
            let legs = &*saga.transfer.legs;
            let is_complete = !self.partials.contains_key(&txn)
                && ledger.applied_saga_legs(txn, legs) == Some(legs.len());
            if is_complete {
                continue;
            }
            for leg in legs {
                match state.step_status(txn, leg.account) {
                    Some(SagaStepStatus::Applied) if !self.has_written(txn, leg.account) => {
                        missed_legs.insert((txn, leg.account), (*leg, legs.len()));
                    }
                    Some(SagaStepStatus::Compensated) if self.has_written(txn, leg.account) => {
                        let min_balance = balance(leg.account);
                        let kind = BankEventKind::Compensated { delta: -leg.delta, min_balance };
                        let event = BankEvent::without_cost(txn, kind);
                        self.observe(seq, &event, Vec::from([*leg]), legs.len(), balance);
                    }
                    _ => {}
                }
            }
        }
        if missed_legs.is_empty() {
            return;
        }
        // Dependencies follow the order in which the shard applied the legs.
        for applied in state.applied_legs.iter() {
            if let Some((leg, leg_count)) = missed_legs.remove(&(applied.txn, applied.account)) {
                let min_balance = balance(leg.account);
                let kind = BankEventKind::Applied { delta: leg.delta, min_balance };
                let event = BankEvent::without_cost(applied.txn, kind);
                self.observe(seq, &event, Vec::from([leg]), leg_count, balance);
            }
        }
    }

    /// Whether `txn` is partial and has an uncompensated write of `account`.
    fn has_written(&self, txn: AttemptId, account: u32) -> bool {
        let Some(partial) = self.partials.get(&txn) else { return false };
        partial.successors.get(&Successor::Account(account)).is_some_and(|origin| origin.txn == txn)
    }

    /// Handles a write of `accounts` by `txn`: marks other transfers' prepared reads of them as
    /// overwritten, removes its own, and reports a lost update if one of its own was overwritten.
    fn check_lost_update(&mut self, txn: AttemptId, accounts: &[u32]) -> Option<String> {
        let mut lost_update = None;
        self.reads.retain_mut(|read| {
            if !accounts.contains(&read.account) {
                return true;
            }
            if read.txn == txn
                && lost_update.is_none()
                && let Some(other) = read.overwritten_by
            {
                lost_update = Some((other, read.account));
            }
            read.overwritten_by.get_or_insert(txn);
            read.txn != txn
        });
        let (other, account) = lost_update?;
        // User-facing text numbers accounts from one.
        let (current, other, account) = (txn_name(txn), txn_name(other), account + 1);
        Some(format!(
            "{current} used a balance of account {account} that {other} had overwritten (lost \
             update)"
        ))
    }

    /// Records a write, making `txn` a successor of everything that precedes these accounts.
    /// Returns the transfer's pending anomaly if this write completes it.
    fn apply(&mut self, txn: AttemptId, accounts: &[u32], leg_count: usize) -> Option<String> {
        let mut current = self.partials.remove(&txn).unwrap_or_default();
        self.logical_clock += 1;
        let this_write = DependencyOrigin { logical_time: self.logical_clock, txn };
        for account in accounts {
            let previous = current.successors.insert(Successor::Account(*account), this_write);
            // If another transfer's write had already made this account a successor of `txn`, then
            // writing the account now closes a cycle.
            if let Some(other) = previous.map(|origin| origin.txn).filter(|other| *other != txn) {
                let (name, other, account) = (txn_name(txn), txn_name(other), account + 1);
                let description =
                    format!("{name} precedes {other}, but follows it on account {account} (G1c)");
                current.pending_anomaly.get_or_insert(description);
            }
        }
        current.applied_legs += accounts.len();
        let is_complete = current.applied_legs >= leg_count;
        for (other_txn, other) in self.partials.iter_mut() {
            // `other` precedes `txn` through an earlier write of `txn` or through this one.
            let precedes_account =
                |account: &u32| other.successors.contains_key(&Successor::Account(*account));
            let precedes_write = accounts.iter().any(precedes_account);
            if other.successors.remove(&Successor::Transfer(txn)).is_none() && !precedes_write {
                continue;
            }
            other.inherit_successors(*other_txn, &current);
            if is_complete {
                other.committed_successor.get_or_insert(txn);
            } else {
                other.successors.insert(Successor::Transfer(txn), this_write);
            }
        }
        if is_complete {
            self.completed_transfers += 1;
            return current.pending_anomaly;
        }
        self.partials.insert(txn, current);
        None
    }

    /// Remembers a refusal if the write of a partial transfer may have caused it.
    fn record_refusal(
        &mut self,
        txn: AttemptId,
        mut debits: Vec<Leg>,
        current_balance: impl Fn(u32) -> i64,
    ) {
        debits.retain(|leg| leg.is_debit());
        // With several debits, the event does not tell which accounts lacked the funds.
        if debits.len() > 1 {
            debits.retain(|debit| current_balance(debit.account) + debit.delta < 0);
        }
        let mut writers = Vec::new();
        for writer in self.partials.keys() {
            let has_written = |debit: &Leg| self.has_written(*writer, debit.account);
            if *writer != txn && debits.iter().any(has_written) {
                writers.push(*writer);
            }
        }
        if !writers.is_empty() {
            let refusal = Refusal {
                uncovered_debits: debits,
                writers,
                cause: None,
                is_known_to_client: false,
            };
            self.refusals.insert(txn, refusal);
        }
    }

    /// Reports a transfer that was refused only because of the step on `accounts` that `txn` has
    /// now compensated.
    fn check_refusals(
        &mut self,
        txn: AttemptId,
        accounts: &[u32],
        restored_balance: impl Fn(u32) -> i64,
    ) -> Option<String> {
        // Only a partial transfer can still be compensated.
        self.refusals.retain(|_, refusal| {
            refusal.cause.is_some()
                || refusal.writers.iter().any(|writer| self.partials.contains_key(writer))
        });
        for refusal in self.refusals.values_mut().filter(|refusal| refusal.writers.contains(&txn)) {
            refusal.uncovered_debits.retain(|debit| {
                !accounts.contains(&debit.account)
                    || restored_balance(debit.account) + debit.delta < 0
            });
            if refusal.uncovered_debits.is_empty() {
                refusal.cause.get_or_insert(txn);
            }
        }
        self.refusals.iter().find_map(|(refused, refusal)| refusal.aborted_read(*refused))
    }

    /// Records a compensation and checks for aborted reads.
    fn undo(&mut self, txn: AttemptId, accounts: &[u32]) -> Option<String> {
        let mut current = self.partials.remove(&txn)?;
        let describe_aborted_read = |other| {
            format!(
                "{} read a step of {} that was later compensated (G1a)",
                txn_name(other),
                txn_name(txn)
            )
        };
        if let Some(other) = current.committed_successor {
            return Some(describe_aborted_read(other));
        }
        // A partial transfer that read the undone step is an anomaly only if it goes on to commit.
        // The dependencies that the undone writes created no longer exist.
        for (other, partial) in self.partials.iter_mut() {
            if current.successors.contains_key(&Successor::Transfer(*other)) {
                partial.pending_anomaly.get_or_insert_with(|| describe_aborted_read(*other));
            }
            partial.successors.retain(|_, origin| origin.txn != txn);
        }
        let is_undone = |successor: &Successor| {
            accounts.iter().any(|account| *successor == Successor::Account(*account))
        };
        current.successors.retain(|successor, origin| origin.txn == txn && !is_undone(successor));
        current.applied_legs = current.applied_legs.saturating_sub(accounts.len());
        if current.applied_legs > 0 {
            self.partials.insert(txn, current);
        }
        None
    }
}

/// Keeps the legs that a step with net change `delta` executed. That is all of them if they sum to
/// `delta`; otherwise the step ran only the debits or only the credits, as its sign tells.
fn retain_step_legs(legs: &mut Vec<Leg>, delta: i64) {
    if legs.iter().map(|leg| leg.delta).sum::<i64>() != delta {
        legs.retain(|leg| leg.is_debit() == (delta < 0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_base::Rng;
    use shardlab_check::isolation::{self, MicroOp, Transaction, TxnHistory, TxnOutcome};
    use shardlab_check::{ABSENT, OPEN};

    const ACCOUNTS: u64 = 5;

    /// The history checker, used as a test oracle, builds the full dependency graph. A return
    /// time of `OPEN` (never returned) keeps it from ordering transactions by real time.
    #[test]
    fn agrees_with_history_checker() {
        // Counts of non-serializable and serializable runs; both must be common.
        let mut verdict_counts = [0; 2];
        for seed in 0..3_000 {
            let mut rng = Rng::derive(seed, 0x7365);
            // Per transfer: the accounts yet to write, and whether each has been read.
            let mut remaining: Vec<Vec<(u32, bool)>> = Vec::new();
            for _ in 0..rng.between(2, 5) {
                let first = rng.below(ACCOUNTS);
                let accounts =
                    (first..first + rng.between(1, 3)).map(|number| (number % ACCOUNTS) as u32);
                remaining.push(accounts.map(|account| (account, false)).collect());
            }
            let leg_counts: Vec<usize> = remaining.iter().map(Vec::len).collect();
            let (mut checker, mut history) =
                (SerializabilityChecker::default(), TxnHistory::default());
            for index in 0..remaining.len() as u32 {
                let client = history.symbols.intern(&format!("c{index}"));
                let (outcome, accesses) = (TxnOutcome::Committed, Vec::new());
                history.transactions.push(Transaction {
                    client,
                    call_time: index,
                    return_time: OPEN,
                    outcome,
                    accesses,
                    display_id: index,
                });
            }
            let mut values = [ABSENT; ACCOUNTS as usize];
            while remaining.iter().any(|accounts| !accounts.is_empty()) {
                let txn_index = rng.below(remaining.len() as u64) as usize;
                let position = rng.below(remaining[txn_index].len().max(1) as u64) as usize;
                // Usually write right after reading, so that lost updates do not mask cycles.
                for _ in 0..1 + u32::from(rng.below(8) > 0) {
                    let Some((account, was_read)) = remaining[txn_index].get(position).copied()
                    else {
                        break;
                    };
                    let key = history.symbols.intern(&format!("a{account}"));
                    let value = &mut values[account as usize];
                    let (kind, access) = if was_read {
                        *value = history.symbols.intern(&format!("v{txn_index}"));
                        remaining[txn_index].remove(position);
                        (
                            BankEventKind::Applied { delta: 1, min_balance: 0 },
                            MicroOp::Write { key, value: *value },
                        )
                    } else {
                        remaining[txn_index][position].1 = true;
                        (BankEventKind::Prepared, MicroOp::ReadRegister { key, value: *value })
                    };
                    history.transactions[txn_index].accesses.push(access);
                    let event = BankEvent::without_cost(
                        AttemptId { client: txn_index as u32, attempt: 1 },
                        kind,
                    );
                    checker.observe(
                        /* seq */ 0,
                        &event,
                        Vec::from([Leg::new(account, 1)]),
                        leg_counts[txn_index],
                        /* current_balance */ |_| 0,
                    );
                    if was_read {
                        break;
                    }
                }
            }
            let is_serializable = isolation::check(&history).allows("serializable");
            assert_eq!(checker.anomaly.is_none(), is_serializable, "{seed}: {:?}", checker.anomaly);
            verdict_counts[usize::from(is_serializable)] += 1;
        }
        assert!(verdict_counts.iter().all(|count| *count > 500), "{verdict_counts:?}");
    }

    #[test]
    fn agrees_with_history_checker_on_compensated_sagas() {
        let mut verdict_counts = [0; 2];
        for seed in 0..3_000 {
            let mut rng = Rng::derive(seed, 0x7361);
            let (mut checker, mut history) =
                (SerializabilityChecker::default(), TxnHistory::default());
            // Per saga: its leg count and a stack of (account, is compensation) steps. An aborted
            // saga stops before its last leg and compensates the others.
            let mut sagas: Vec<(usize, Vec<(u32, bool)>)> = Vec::new();
            for index in 0..rng.between(2, 5) as u32 {
                let (first, size) = (rng.below(ACCOUNTS), rng.between(2, 3));
                let (stride, is_aborted) = (rng.between(1, ACCOUNTS - 1), rng.below(3) == 0);
                let accounts = (0..size - u64::from(is_aborted))
                    .map(|position| ((first + position * stride) % ACCOUNTS) as u32);
                let compensations =
                    accounts.clone().filter(|_| is_aborted).map(|account| (account, true));
                sagas.push((
                    size as usize,
                    compensations.chain(accounts.rev().map(|account| (account, false))).collect(),
                ));
                let outcome = if is_aborted { TxnOutcome::Aborted } else { TxnOutcome::Committed };
                let (client, accesses) = (history.symbols.intern(&format!("c{index}")), Vec::new());
                history.transactions.push(Transaction {
                    client,
                    call_time: index,
                    return_time: OPEN,
                    outcome,
                    accesses,
                    display_id: index,
                });
            }
            let mut versions: [Vec<_>; ACCOUNTS as usize] = Default::default();
            while sagas.iter().any(|(_, steps)| !steps.is_empty()) {
                let txn_index = rng.below(sagas.len() as u64) as usize;
                let Some((account, is_compensation)) = sagas[txn_index].1.pop() else { continue };
                let [key, value] = [format!("a{account}"), format!("v{txn_index}")]
                    .map(|name| history.symbols.intern(&name));
                let versions = &mut versions[account as usize];
                if is_compensation {
                    versions.retain(|version| *version != value);
                } else {
                    let read = MicroOp::ReadRegister {
                        key,
                        value: versions.last().copied().unwrap_or(ABSENT),
                    };
                    history.transactions[txn_index]
                        .accesses
                        .extend([read, MicroOp::Write { key, value }]);
                    versions.push(value);
                }
                let kind = if is_compensation {
                    BankEventKind::Compensated { delta: -1, min_balance: 0 }
                } else {
                    BankEventKind::Applied { delta: 1, min_balance: 0 }
                };
                let event = BankEvent::without_cost(
                    AttemptId { client: txn_index as u32, attempt: 1 },
                    kind,
                );
                checker.observe(
                    /* seq */ 0,
                    &event,
                    Vec::from([Leg::new(account, 1)]),
                    sagas[txn_index].0,
                    /* current_balance */ |_| 0,
                );
            }
            let is_serializable = isolation::check(&history).allows("serializable");
            assert_eq!(checker.anomaly.is_none(), is_serializable, "{seed}: {:?}", checker.anomaly);
            verdict_counts[usize::from(is_serializable)] += 1;
        }
        assert!(verdict_counts.iter().all(|count| *count > 500), "{verdict_counts:?}");
    }
}
