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

use crate::shape::literal;
use crate::{ClientId, PartId, SentMessage, Verdict};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::NodeId;
use shardlab_base::hash::StableHasher;
use shardlab_base::layered_map::LayeredMap;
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

/// Attributes transactions to the increments that caused them, and adds up the effect of each.
#[derive(Clone, Debug, Default)]
pub(super) struct RepeatChecker {
    /// The unanswered increment of each session.
    pub running: BTreeMap<String, Increment>,
    /// The gateway of each session's latest statement. Another may still run an abandoned one.
    gateways: BTreeMap<Rc<str>, NodeId>,
    /// The request behind each transaction, by the hash of its ID.
    causes: LayeredMap<Increment>,
    /// The transactions that wrote while their session had no increment running, by the same hash.
    unrelated: LayeredMap<()>,
    /// The change that each request has committed so far, by `Increment::seq`.
    effects: LayeredMap<i128>,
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
                        self.causes.insert(StableHasher::of(&txn.id), increment.clone());
                    }
                    None if !is_part => self.unrelated.insert(StableHasher::of(&txn.id), ()),
                    _ => {}
                }
            }
            _ => {}
        }
    }

    /// Whether `txn` is known not to carry out a requested increment, as a script's is not.
    pub(super) fn is_unrelated(&self, txn: TxnId) -> bool {
        let hash = StableHasher::of(&txn);
        self.unrelated.get(&hash).is_some() && self.causes.get(&hash).is_none()
    }

    /// Records that `txn` has changed the counter of `key` by `delta`, in the trace event `seq`.
    pub(super) fn on_change(&mut self, txn: TxnId, key: &Value, delta: i128, seq: u32) {
        let Some(cause) =
            self.causes.get(&StableHasher::of(&txn)).filter(|cause| cause.key == *key)
        else {
            return;
        };
        let (request, amount) = (u64::from(cause.seq), cause.amount);
        let effect = self.effects.get(&request).copied().unwrap_or(0) + delta;
        self.effects.insert(request, effect);
        if effect.abs() > i128::from(amount).abs() {
            let text = format!(
                "an increment changed key {} by {effect}, more than the requested {amount}",
                literal(key)
            );
            self.violation.get_or_insert(Verdict::Violated(text, Some(seq)));
        }
    }
}
