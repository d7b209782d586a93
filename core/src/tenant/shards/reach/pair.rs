//! How a client writes two keys: it locks one after the other, commits the primary, and has its answer.
//!
//! The primary is the key that sorts first, so no two clients wait for each other. The commit of the secondary is sent once, and
//! nobody waits for it: if it is lost, a leader resolves the lock.

use super::ByConfiguration;
use crate::base::NodeId;
use crate::client::{Heard, Op, Operation, Outcome, Verb};
use crate::store::{Item, Value};
use crate::tenant::shards::data::{Call, Fate, Stamp, Step};
use crate::tenant::shards::machine::ProcessTurn;
use crate::tenant::shards::store::Stepped;
use alloc::boxed::Box;
use alloc::sync::Arc;

/// What is asked together, or how that ended.
#[derive(Clone, Debug)]
pub enum Few<T> {
    /// One thing.
    One([T; 1]),
    /// A pair.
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

/// True if two operations can be a pair: each writes a key of its own, whatever that holds.
#[must_use]
pub fn is_pair(one: &Op, other: &Op) -> bool {
    let is_blind = |op: &Op| matches!(op.verb, Verb::Put | Verb::Delete);
    is_blind(one) && is_blind(other) && one.key != other.key
}

/// The primary and the secondary.
fn sorted([one, other]: &[Op; 2]) -> [&Op; 2] {
    if one.key.text() < other.key.text() { [one, other] } else { [other, one] }
}

/// What the first call of an operation does.
pub(super) fn first(ops: &Few<Op>) -> (Op, Option<Arc<Step>>) {
    match ops {
        Few::One([op]) => (op.clone(), None),
        Few::Two(ops) => {
            let [primary, _] = sorted(ops);
            (primary.clone(), Some(Arc::new(Step::Lock(primary.key.clone()))))
        }
    }
}

impl ByConfiguration {
    /// A step of a pair is answered.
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
            Arc::new(Call { what, region, step: Some(Arc::new(step)), ..(*last).clone() })
        };
        // The value is in the lock.
        let commit = |op: &Op, at: Stamp| next(Op { value: None, ..op.clone() }, Step::Commit(at));
        sent.call = match it.fate {
            Fate::Locked(at) if *key == primary.key => {
                sent.locked = at;
                next(secondary.clone(), Step::Lock(primary.key.clone()))
            }
            Fate::Locked(at) => commit(primary, at.max(sent.locked)),
            Fate::RolledBack => {
                return Some(Heard::Ended(Few::Two(Box::new([
                    Outcome::Refused,
                    Outcome::Refused,
                ]))));
            }
            Fate::Committed(at, version) => {
                let call = commit(secondary, at);
                if let Some(group) = self.group(&secondary.key) {
                    self.call(group, call, turn);
                }
                let value = primary.written(None).unwrap_or(Value::Gone);
                let item = Item { key: primary.key.clone(), version, value };
                let mut both = [Outcome::Written(Arc::new(item)), Outcome::Committed];
                both.swap(0, usize::from(ops[0].key != primary.key));
                return Some(Heard::Ended(Few::Two(Box::new(both))));
            }
        };
        sent.refusals.clear();
        Some(Heard::Further)
    }
}
