//! Presents accounts in the three columns of the Percolator paper.
//!
//! The lab stores a balance and a prepared change, which carry the same information. A prepared
//! debit of 30 from 100 with start timestamp 1 is the data `$70 @1` under a lock. Its commit at
//! timestamp 2 replaces the lock with the write record `@2 → data @1`. Opening balances
//! have timestamp 0.

use super::Inspector;
use crate::check::ledger::NodeState;
use crate::system::clock::{NO_TIMESTAMP, TimestampSource};
use crate::system::message::{BankEventKind, Leg};
use crate::system::protocol::Protocol;
use crate::system::wal::Account;
use crate::view::sequence::{MAX_SCANNED_AGE, MAX_SCANNED_EVENTS};
use crate::{Message, Process};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_runtime::session::Session;
use shardlab_sim::trace::SimEventKind;

/// The cells of one account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PercolatorColumns {
    /// Newest first.
    pub versions: Vec<PercolatorVersion>,
    /// The lock on the newest version.
    pub lock: Option<PercolatorLock>,
}

/// A balance in the data column, with its write record. The lab forgets the timestamps of earlier
/// transfers, which are then `None`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PercolatorVersion {
    pub balance: i64,
    pub start_ts: Option<u64>,
    /// Also `None` while the version is locked.
    pub commit_ts: Option<u64>,
}

/// The lock that a prewrite leaves on an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum PercolatorLock {
    /// The lock whose replacement by a write record commits the whole transfer.
    Primary,
    /// Names the node that holds the primary lock.
    Secondary(String),
}

/// The cells of every account, by its number. The version before the shown transfer is known to
/// have timestamp 0 only if `is_first_transfer`.
pub(super) fn columns(
    session: &Session,
    bank: &Inspector<'_>,
    is_first_transfer: bool,
) -> BTreeMap<u32, PercolatorColumns> {
    let (settings, mut columns) = (bank.ledger.settings, BTreeMap::new());
    if settings.protocol != Protocol::Percolator || settings.clock != TimestampSource::Oracle {
        return columns;
    }
    let (start_ts, commit_ts) = (start_timestamp(session, bank), bank.commit_timestamp());
    for node in &bank.ledger.nodes {
        for (&index, account) in &node.state.accounts {
            // An account's balance stems from the shown transfer only if it has that transfer's
            // commit timestamp.
            let start_ts = start_ts.filter(|_| commit_ts == Some(account.commit_ts));
            let cells = locked(session, node, index).unwrap_or_else(|| match start_ts {
                Some(start_ts) => {
                    committed(*account, start_ts, change(bank.legs(), index), is_first_transfer)
                }
                None => untouched(*account),
            });
            columns.insert(index + 1, cells);
        }
    }
    columns
}

fn change(legs: &[Leg], account: u32) -> i64 {
    legs.iter().filter(|leg| leg.account == account).map(|leg| leg.delta).sum()
}

/// An account that the shown transfer has not changed.
fn untouched(Account { balance, commit_ts }: Account) -> PercolatorColumns {
    let start_ts = (commit_ts == NO_TIMESTAMP).then_some(NO_TIMESTAMP);
    let version = PercolatorVersion { balance, start_ts, commit_ts: Some(commit_ts) };
    PercolatorColumns { versions: vec![version], lock: None }
}

/// An account that the shown transfer has changed by `delta`, with its balance before and after.
fn committed(
    Account { balance, commit_ts }: Account,
    start_ts: u64,
    delta: i64,
    is_first_transfer: bool,
) -> PercolatorColumns {
    let opening_ts = is_first_transfer.then_some(NO_TIMESTAMP);
    let versions = vec![
        PercolatorVersion { balance, start_ts: Some(start_ts), commit_ts: Some(commit_ts) },
        PercolatorVersion { balance: balance - delta, start_ts: opening_ts, commit_ts: opening_ts },
    ];
    PercolatorColumns { versions, lock: None }
}

/// An account between a prewrite and its commit; `None` if no transfer has locked it.
fn locked(session: &Session, node: &NodeState<'_>, index: u32) -> Option<PercolatorColumns> {
    let branch = &node.state.prepared.get(&node.state.lock_holder(index)?)?.branch;
    let account = *node.state.accounts.get(&index)?;
    let balance = account.balance + change(&branch.legs, index);
    let mut cells = untouched(account);
    cells
        .versions
        .insert(0, PercolatorVersion { balance, start_ts: Some(branch.start_ts), commit_ts: None });
    cells.lock = Some(if branch.decider == node.address {
        PercolatorLock::Primary
    } else {
        PercolatorLock::Secondary(session.node_name(branch.decider))
    });
    Some(cells)
}

/// Shards drop the start timestamp when they commit, so it is read from the prewrite in the trace.
fn start_timestamp(session: &Session, bank: &Inspector<'_>) -> Option<u64> {
    let timeline = bank.timeline?;
    let first = timeline.steps.first()?;
    let prepared = timeline.steps.iter().find(|step| step.kind == BankEventKind::Prepared)?;
    let later_events = session.playback_run().world.next_event_seq().saturating_sub(first.seq);
    if later_events > MAX_SCANNED_EVENTS || bank.cluster.now().since(first.at) > MAX_SCANNED_AGE {
        return None;
    }
    (first.seq..prepared.seq).find_map(|seq| {
        let event = session.trace().get(seq)?;
        let SimEventKind::Sent { message, .. } = &event.kind else { return None };
        let Message::Prepare(branch) = message.get::<Process>()? else { return None };
        let is_own = branch.txn == timeline.transfer.txn && branch.shards.contains(&prepared.node);
        is_own.then_some(branch.start_ts)
    })
}
