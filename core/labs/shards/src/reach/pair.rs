//! Client-side coordinator for two-key transactions.
//!
//! The smaller key is the primary and is locked first, which prevents deadlock. The secondary's
//! commit is sent once and not awaited; if it is lost, a leader resolves the lock.
//!
//! A transaction is *unresolved* from sending the primary's commit until the client learns that the
//! secondary is unlocked, which it checks when starting later transactions. Each prewrite lists the
//! unresolved transactions so that the shard can drop the client's other records.

use super::ByConfiguration;
use crate::data::{Call, Fate, Stamp, Step};
use crate::machine::ProcessTurn;
use crate::store::Stepped;
use alloc::boxed::Box;
use alloc::rc::Rc;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::client::{Heard, Op, Operation, Outcome, Verb};
use shardlab_storage::{Item, Value};

#[derive(Clone, Debug)]
pub enum Few<T> {
    One([T; 1]),
    Two(Box<[T; 2]>),
}

impl<T> From<[T; 1]> for Few<T> {
    fn from(one: [T; 1]) -> Self {
        Self::One(one)
    }
}

impl<T> AsRef<[T]> for Few<T> {
    fn as_ref(&self) -> &[T] {
        match self {
            Self::One(one) => one,
            Self::Two(two) => &**two,
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Unsettled {
    /// Status request for the secondary.
    check: Rc<Call>,
    asked: Time,
}

/// True for blind writes to two distinct keys.
#[must_use]
pub fn is_pair(one: &Op, other: &Op) -> bool {
    let is_blind = |op: &Op| matches!(op.verb, Verb::Put | Verb::Delete);
    is_blind(one) && is_blind(other) && one.key != other.key
}

fn sorted([one, other]: &[Op; 2]) -> [&Op; 2] {
    if one.key.text() < other.key.text() { [one, other] } else { [other, one] }
}

impl ByConfiguration {
    pub(super) fn first(
        &mut self,
        ops: &Few<Op>,
        turn: &mut ProcessTurn<'_>,
    ) -> (Op, Option<Rc<Step>>) {
        match ops {
            Few::One([op]) => (op.clone(), None),
            Few::Two(ops) => {
                self.check_unsettled(turn);
                let [primary, _] = sorted(ops);
                (primary.clone(), Some(Rc::new(self.lock(primary))))
            }
        }
    }

    fn lock(&self, primary: &Op) -> Step {
        Step::Lock(primary.key.clone(), self.unsettled.keys().copied().collect())
    }

    fn check_unsettled(&mut self, turn: &mut ProcessTurn<'_>) {
        let mut unsettled = core::mem::take(&mut self.unsettled);
        for it in unsettled.values_mut() {
            let key = &it.check.what.key;
            if let Some(group) =
                self.group(key).filter(|_| turn.now.since(it.asked) >= self.timeout)
            {
                it.asked = turn.now;
                let check = Call { region: self.region(key), ..(*it.check).clone() };
                self.call(group, Rc::new(check), turn);
            }
        }
        self.unsettled = unsettled;
    }

    /// Any response may resolve an earlier transaction.
    pub(super) fn note_settled(&mut self, it: &Stepped) {
        let Call { client, op, what, .. } = &*it.call;
        let is_secondary =
            |own: &Unsettled| (own.check.client, &own.check.what.key) == (*client, &what.key);
        if !matches!(it.fate, Fate::Locked(_)) && self.unsettled.get(op).is_some_and(is_secondary) {
            self.unsettled.remove(op);
        }
    }

    pub(super) fn stepped(
        &mut self,
        from: NodeId,
        it: &Stepped,
        operation: &mut Operation<Self>,
        turn: &mut ProcessTurn<'_>,
    ) -> Option<Heard<Few<Outcome>>> {
        let (Few::Two(ops), sent) = (&operation.ops, &mut operation.call) else { return None };
        let (last, key) = (sent.call.clone(), &it.call.what.key);
        if (it.call.client, key, &it.call.step) != (last.client, &last.what.key, &last.step) {
            return None;
        }
        self.answered(key, from);
        let [primary, secondary] = sorted(ops);
        let next = |what: Op, step| {
            let region = self.region(&what.key);
            Rc::new(Call { what, region, step: Some(Rc::new(step)), ..(*last).clone() })
        };
        // The value is in the lock.
        let commit = |op: &Op, at: Stamp| next(Op { value: None, ..op.clone() }, Step::Commit(at));
        sent.call = match it.fate {
            Fate::Locked(at) if *key == primary.key => {
                sent.locked = at;
                next(secondary.clone(), self.lock(primary))
            }
            Fate::Locked(at) => {
                let check = next(Op { value: None, ..secondary.clone() }, Step::Check);
                let call = commit(primary, at.max(sent.locked));
                self.unsettled.insert(last.op, Unsettled { check, asked: turn.now });
                call
            }
            Fate::RolledBack => {
                self.unsettled.remove(&last.op);
                return Some(Heard::Ended(Few::Two(Box::new([
                    Outcome::RolledBack,
                    Outcome::RolledBack,
                ]))));
            }
            // Records of the active transaction are never dropped.
            Fate::Forgotten => return None,
            Fate::Committed(at, version) => {
                let call = commit(secondary, at);
                if let Some(group) = self.group(&secondary.key) {
                    self.call(group, call, turn);
                }
                let value = primary.written(None).unwrap_or(Value::Gone);
                let item = Item { key: primary.key.clone(), version, value };
                let mut both = [Outcome::Written(Rc::new(item)), Outcome::Committed];
                both.swap(0, usize::from(ops[0].key != primary.key));
                return Some(Heard::Ended(Few::Two(Box::new(both))));
            }
        };
        sent.refusals.clear();
        Some(Heard::Further)
    }
}
