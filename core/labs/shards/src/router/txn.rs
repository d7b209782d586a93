//! Client-side coordinator for two-key transactions.
//!
//! As in Percolator, a prewrite locks each key, and committing the primary key decides the outcome.
//! The smaller key is the primary and is locked first, which prevents deadlock. The secondary's
//! commit is sent once and not awaited; if it is lost, the leader of the secondary's replica group
//! looks up the outcome at the primary and resolves the lock.
//!
//! The primary's shard must therefore keep a record of the outcome while the secondary is locked. A
//! transaction is *unresolved* from sending the primary's commit until the client learns that the
//! secondary is unlocked, which it checks when starting later transactions. Each prewrite lists the
//! client's unresolved transactions, and the shard drops its records of the client's earlier ones
//! that are not listed.
//!
//! A transaction is identified by `ClientRequest::op`, a sequence number. A request's `region` is
//! the shard that holds its key under range sharding.

use super::ShardRouter;
use crate::data::{ClientRequest, MvccTimestamp, TxnStatus, TxnStep};
use crate::machine::ProcessContext;
use crate::store::TxnStepResult;
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::client::{InFlightOp, Op, OpKind, Outcome, ResponseAction};
use shardlab_storage::{Item, Value};

/// The operations or outcomes of a request: one for a single key, two for a transaction.
#[derive(Clone, Debug)]
pub enum OneOrTwo<T> {
    One([T; 1]),
    Two(Box<[T; 2]>),
}

impl<T> From<[T; 1]> for OneOrTwo<T> {
    fn from(one: [T; 1]) -> Self {
        Self::One(one)
    }
}

impl<T> AsRef<[T]> for OneOrTwo<T> {
    fn as_ref(&self) -> &[T] {
        match self {
            Self::One(one) => one,
            Self::Two(two) => &**two,
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct UnresolvedTxn {
    /// Status request for the secondary.
    status_request: Rc<ClientRequest>,
    /// When the status was last requested or, before that, when the primary's commit was sent.
    checked_at: Time,
}

/// True for blind writes to two distinct keys.
#[must_use]
pub fn is_supported_txn(one: &Op, other: &Op) -> bool {
    let is_blind = |op: &Op| matches!(op.kind, OpKind::Put | OpKind::Delete);
    is_blind(one) && is_blind(other) && one.key != other.key
}

fn primary_first([one, other]: &[Op; 2]) -> [&Op; 2] {
    if one.key.text() < other.key.text() { [one, other] } else { [other, one] }
}

impl ShardRouter {
    /// The first operation to send and, for a transaction, its prewrite step.
    pub(super) fn first_step(
        &mut self,
        ops: &OneOrTwo<Op>,
        ctx: &mut ProcessContext<'_>,
    ) -> (Op, Option<Rc<TxnStep>>) {
        match ops {
            OneOrTwo::One([op]) => (op.clone(), None),
            OneOrTwo::Two(ops) => {
                self.check_unresolved(ctx);
                let [primary, _] = primary_first(ops);
                (primary.clone(), Some(Rc::new(self.prewrite(primary))))
            }
        }
    }

    /// The prewrite step for either key; both locks name the primary.
    fn prewrite(&self, primary: &Op) -> TxnStep {
        TxnStep::Prewrite {
            primary: primary.key.clone(),
            unresolved: self.unresolved.keys().copied().collect(),
        }
    }

    /// Asks whether each unresolved secondary is still locked, at most once per request timeout.
    fn check_unresolved(&mut self, ctx: &mut ProcessContext<'_>) {
        let mut unresolved = core::mem::take(&mut self.unresolved);
        for txn in unresolved.values_mut() {
            let key = &txn.status_request.operation.key;
            if let Some(group) = self
                .serving_group_of_key(key)
                .filter(|_| ctx.now.since(txn.checked_at) >= self.timeout)
            {
                txn.checked_at = ctx.now;
                let check =
                    ClientRequest { region: self.region(key), ..(*txn.status_request).clone() };
                self.send_to_leader(group, Rc::new(check), ctx);
            }
        }
        self.unresolved = unresolved;
    }

    /// Removes a transaction from `unresolved` if `result` shows that its secondary is unlocked.
    pub(super) fn mark_resolved(&mut self, result: &TxnStepResult) {
        let ClientRequest { client, op, operation: client_op, .. } = &*result.request;
        let is_secondary = |txn: &UnresolvedTxn| {
            (txn.status_request.client, &txn.status_request.operation.key)
                == (*client, &client_op.key)
        };
        if !matches!(result.status, TxnStatus::Locked(_))
            && self.unresolved.get(op).is_some_and(is_secondary)
        {
            self.unresolved.remove(op);
        }
    }

    /// Advances the transaction: prewrite the primary, prewrite the secondary, commit the primary.
    /// Returns `None` to ignore a response, such as one to an earlier step.
    pub(super) fn on_txn_response(
        &mut self,
        from: NodeId,
        result: &TxnStepResult,
        operation: &mut InFlightOp<Self>,
        ctx: &mut ProcessContext<'_>,
    ) -> Option<ResponseAction<OneOrTwo<Outcome>>> {
        let (OneOrTwo::Two(ops), pending) = (&operation.ops, &mut operation.route_state) else {
            return None;
        };
        let (current_request, key) = (pending.request.clone(), &result.request.operation.key);
        if (result.request.client, key, &result.request.step)
            != (current_request.client, &current_request.operation.key, &current_request.step)
        {
            return None;
        }
        // Tell the routing state that the key's group is reachable.
        self.on_response(key, from);
        let [primary, secondary] = primary_first(ops);
        let step_request = |client_op: Op, step| {
            let region = self.region(&client_op.key);
            Rc::new(ClientRequest {
                operation: client_op,
                region,
                step: Some(Rc::new(step)),
                ..(*current_request).clone()
            })
        };
        // A commit carries no value, because the prewrite stored it in the lock.
        let commit = |op: &Op, timestamp: MvccTimestamp| {
            step_request(Op { value: None, ..op.clone() }, TxnStep::Commit(timestamp))
        };
        pending.request = match result.status {
            TxnStatus::Locked(timestamp) if *key == primary.key => {
                pending.min_commit_ts = timestamp;
                step_request(secondary.clone(), self.prewrite(primary))
            }
            // Both keys are locked. Each lock gives a minimum commit timestamp; use the larger.
            TxnStatus::Locked(timestamp) => {
                let status_request =
                    step_request(Op { value: None, ..secondary.clone() }, TxnStep::CheckStatus);
                let request = commit(primary, timestamp.max(pending.min_commit_ts));
                self.unresolved.insert(
                    current_request.op,
                    UnresolvedTxn { status_request, checked_at: ctx.now },
                );
                request
            }
            TxnStatus::RolledBack => {
                self.unresolved.remove(&current_request.op);
                return Some(ResponseAction::Complete(OneOrTwo::Two(Box::new([
                    Outcome::RolledBack,
                    Outcome::RolledBack,
                ]))));
            }
            // `Forgotten` means that the shard dropped its record. Only a later transaction's
            // prewrite causes that, so it cannot be the current transaction's status.
            TxnStatus::Forgotten => return None,
            TxnStatus::Committed(timestamp, version) => {
                let request = commit(secondary, timestamp);
                if let Some(group) = self.serving_group_of_key(&secondary.key) {
                    self.send_to_leader(group, request, ctx);
                }
                // A blind write ignores the current value, so none is passed.
                let value = primary.new_value(None).unwrap_or(Value::Tombstone);
                let item = Item { key: primary.key.clone(), version, value };
                // The secondary has no version yet, because its commit is not awaited.
                let mut outcomes = [Outcome::Written(Rc::new(item)), Outcome::Committed];
                // Restore the order in which the operations were submitted.
                outcomes.swap(0, usize::from(ops[0].key != primary.key));
                return Some(ResponseAction::Complete(OneOrTwo::Two(Box::new(outcomes))));
            }
        };
        // Forget which groups refused the previous step's request for not serving its shard.
        pending.rejections.clear();
        Some(ResponseAction::Continue)
    }
}
