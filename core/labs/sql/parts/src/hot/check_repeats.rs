//! Checks that no increment takes effect more than once.
//!
//! A total that is too high proves nothing, because scripts and transaction blocks may raise the
//! counter too. Each transaction is therefore traced to the request that caused it. A session runs
//! one request at a time, so the writes that its gateway sends in the meantime belong to that
//! request.
//!
//! For example, if `likes = likes + 1` times out and the driver repeats it, two transactions belong
//! to one request. If both commit, the request has added 2, although it asked for 1.
//!
//! `check_counters` drives this checker. The crate root defines *gateway* and *script*.

use crate::pruning::{IN_DOUBT_RETENTION, RecentMap};
use crate::shape::literal;
use crate::{ClientId, PartId, SentMessage, Tables, Verdict};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::hooks::Transmission;
use shardlab_sql::Value;
use shardlab_sql::shard::ShardRequest;
use shardlab_sql::txn::TxnId;

/// An increment that the application has requested.
#[derive(Clone, Debug)]
pub(super) struct Increment {
    /// The trace event of the request, which identifies it.
    pub seq: u32,
    pub key: Value,
    pub amount: i64,
}

/// The request behind a transaction.
#[derive(Clone, Debug)]
struct Cause {
    increment: Increment,
    /// When the latest write was sent, or `None` once the transaction has committed.
    in_doubt_since: Option<Time>,
}

/// Attributes transactions to the increments that caused them, and adds up the effect of each.
#[derive(Clone, Debug, Default)]
pub(super) struct RepeatChecker {
    /// The unanswered increment of each session.
    pub running: BTreeMap<String, Increment>,
    /// The gateway of each session's latest statement. Another may still run an abandoned one.
    gateways: BTreeMap<Rc<str>, NodeId>,
    causes: RecentMap<TxnId, Cause>,
    /// The transactions that wrote while their session had no increment running.
    unrelated: RecentMap<TxnId>,
    /// The change that each request has committed so far, by `Increment::seq`.
    effects: RecentMap<u32, i128>,
    /// The latest transaction that has been pruned.
    pruned_through: Option<TxnId>,
    /// The changes that committed so late that their cause may have been pruned.
    pub late_changes: u64,
    pub violation: Option<Verdict>,
}

impl RepeatChecker {
    /// Watches the network for statements on their way to a gateway, and for the writes that a
    /// gateway sends to a shard. Such a write links its transaction to the session's running
    /// increment.
    pub(super) fn on_sent(&mut self, message: &SentMessage<'_>, transmission: Transmission) {
        match message {
            SentMessage::Statement { client, .. } => {
                self.gateways.insert(Rc::clone(client), transmission.to);
            }
            SentMessage::ShardRequest { context, request } => {
                let txn = &context.txn;
                if !matches!(request, ShardRequest::Write { .. } | ShardRequest::Modify(_)) {
                    return;
                }
                // The increments on the sessions of parts are not in `running`, so their absence
                // does not show that a write is unrelated.
                let is_part =
                    ClientId::is_shared(&txn.client) || PartId::of_session(&txn.client).is_some();
                // A write from another gateway belongs to a statement that the session abandoned.
                let is_current = self.gateways.get(&txn.client) == Some(&transmission.sent.node);
                match self.running.get(&*txn.client) {
                    Some(increment) if is_current => {
                        let in_doubt_since = Some(transmission.sent.at);
                        self.causes
                            .insert(txn.id, Cause { increment: increment.clone(), in_doubt_since });
                    }
                    None if !is_part => self.unrelated.insert(txn.id, ()),
                    _ => {}
                }
            }
            _ => {}
        }
    }

    /// Whether `txn` is known not to carry out a requested increment, as a script's is not.
    pub(super) fn is_unrelated(&self, txn: TxnId) -> bool {
        self.unrelated.contains(&txn) && !self.causes.contains(&txn)
    }

    /// Forgets the old transactions, and the requests that no transaction can add to any more.
    pub(super) fn prune(&mut self, tables: Tables<'_>) {
        let cutoff = tables.now() - IN_DOUBT_RETENTION;
        let last_caused = self.causes.prune(|txn, cause| {
            tables.is_in_flight(*txn) || cause.in_doubt_since.is_some_and(|since| since >= cutoff)
        });
        let last_unrelated = self.unrelated.prune(|txn, ()| tables.is_in_flight(*txn));
        self.pruned_through = self.pruned_through.max(last_caused).max(last_unrelated);
        let increments = self.causes.values().map(|cause| &cause.increment);
        let needed: BTreeSet<u32> =
            increments.chain(self.running.values()).map(|increment| increment.seq).collect();
        self.effects.prune(|request, _| needed.contains(request));
    }

    /// Records that `txn` has changed the counter of `key` by `delta`, in the trace event `seq`.
    pub(super) fn on_change(&mut self, txn: TxnId, key: &Value, delta: i128, seq: u32) {
        let Some(Cause { increment, .. }) = self.causes.get(&txn).cloned() else {
            let may_be_pruned = Some(txn) <= self.pruned_through && !self.unrelated.contains(&txn);
            self.late_changes += u64::from(may_be_pruned);
            return;
        };
        if increment.key != *key {
            return;
        }
        let (request, amount) = (increment.seq, increment.amount);
        self.causes.insert(txn, Cause { increment, in_doubt_since: None });
        let effect = self.effects.get(&request).copied().unwrap_or(0) + delta;
        self.effects.insert(request, effect);
        if effect.abs() > i128::from(amount).abs() {
            let text = format!(
                "an increment changed key {} by {effect}, more than the requested {amount}",
                literal(key)
            );
            self.violation.get_or_insert(Verdict::Violated(text, seq));
        }
    }
}
