//! Client-side coordinator for two-key transactions.
//!
//! The smaller key is the primary and is locked first, which prevents deadlock. The secondary's
//! commit is sent once and not awaited; if it is lost, a leader resolves the lock.
//!
//! A transaction is *unresolved* from sending the primary's commit until the client learns that the
//! secondary is unlocked, which it checks when starting later transactions. Each prewrite lists the
//! unresolved transactions so that the shard can drop the client's other records.

use super::ShardRouter;
use crate::data::{ClientRequest, MvccTimestamp, TxnStatus, TxnStep};
use crate::machine::ProcessContext;
use crate::store::TxnStepResult;
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::client::{InFlightOp, Op, OpKind, Outcome, ResponseAction};
use shardlab_storage::{Item, Value};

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
    check: Rc<ClientRequest>,
    checked_at: Time,
}

/// True for blind writes to two distinct keys.
#[must_use]
pub fn is_supported_txn(one: &Op, other: &Op) -> bool {
    let is_blind = |op: &Op| matches!(op.verb, OpKind::Put | OpKind::Delete);
    is_blind(one) && is_blind(other) && one.key != other.key
}

fn primary_first([one, other]: &[Op; 2]) -> [&Op; 2] {
    if one.key.text() < other.key.text() { [one, other] } else { [other, one] }
}

impl ShardRouter {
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

    fn prewrite(&self, primary: &Op) -> TxnStep {
        TxnStep::Prewrite(primary.key.clone(), self.unresolved.keys().copied().collect())
    }

    fn check_unresolved(&mut self, ctx: &mut ProcessContext<'_>) {
        let mut unresolved = core::mem::take(&mut self.unresolved);
        for it in unresolved.values_mut() {
            let key = &it.check.operation.key;
            if let Some(group) =
                self.group(key).filter(|_| ctx.now.since(it.checked_at) >= self.timeout)
            {
                it.checked_at = ctx.now;
                let check = ClientRequest { region: self.region(key), ..(*it.check).clone() };
                self.call(group, Rc::new(check), ctx);
            }
        }
        self.unresolved = unresolved;
    }

    /// Any response may resolve an earlier transaction.
    pub(super) fn mark_resolved(&mut self, it: &TxnStepResult) {
        let ClientRequest { client, op, operation: what, .. } = &*it.request;
        let is_secondary = |txn: &UnresolvedTxn| {
            (txn.check.client, &txn.check.operation.key) == (*client, &what.key)
        };
        if !matches!(it.status, TxnStatus::Locked(_))
            && self.unresolved.get(op).is_some_and(is_secondary)
        {
            self.unresolved.remove(op);
        }
    }

    pub(super) fn on_txn_response(
        &mut self,
        from: NodeId,
        it: &TxnStepResult,
        operation: &mut InFlightOp<Self>,
        ctx: &mut ProcessContext<'_>,
    ) -> Option<ResponseAction<OneOrTwo<Outcome>>> {
        let (OneOrTwo::Two(ops), pending) = (&operation.ops, &mut operation.route_state) else {
            return None;
        };
        let (last, key) = (pending.request.clone(), &it.request.operation.key);
        if (it.request.client, key, &it.request.step)
            != (last.client, &last.operation.key, &last.step)
        {
            return None;
        }
        self.on_response(key, from);
        let [primary, secondary] = primary_first(ops);
        let next = |what: Op, step| {
            let region = self.region(&what.key);
            Rc::new(ClientRequest {
                operation: what,
                region,
                step: Some(Rc::new(step)),
                ..(*last).clone()
            })
        };
        // The value is in the lock.
        let commit = |op: &Op, at: MvccTimestamp| {
            next(Op { value: None, ..op.clone() }, TxnStep::Commit(at))
        };
        pending.request = match it.status {
            TxnStatus::Locked(at) if *key == primary.key => {
                pending.primary_lock_ts = at;
                next(secondary.clone(), self.prewrite(primary))
            }
            TxnStatus::Locked(at) => {
                let check = next(Op { value: None, ..secondary.clone() }, TxnStep::CheckStatus);
                let request = commit(primary, at.max(pending.primary_lock_ts));
                self.unresolved.insert(last.op, UnresolvedTxn { check, checked_at: ctx.now });
                request
            }
            TxnStatus::RolledBack => {
                self.unresolved.remove(&last.op);
                return Some(ResponseAction::Complete(OneOrTwo::Two(Box::new([
                    Outcome::RolledBack,
                    Outcome::RolledBack,
                ]))));
            }
            // Records of the active transaction are never dropped.
            TxnStatus::Forgotten => return None,
            TxnStatus::Committed(at, version) => {
                let request = commit(secondary, at);
                if let Some(group) = self.group(&secondary.key) {
                    self.call(group, request, ctx);
                }
                let value = primary.new_value(None).unwrap_or(Value::Tombstone);
                let item = Item { key: primary.key.clone(), version, value };
                let mut both = [Outcome::Written(Rc::new(item)), Outcome::Committed];
                both.swap(0, usize::from(ops[0].key != primary.key));
                return Some(ResponseAction::Complete(OneOrTwo::Two(Box::new(both))));
            }
        };
        pending.rejections.clear();
        Some(ResponseAction::Continue)
    }
}
