//! Key-value operations and their semantics. The stores share these methods, so that they agree on
//! what a compare-and-swap or an append does.
//!
//! A store executes a write in two steps. It asks `precondition_failure` whether the write may go
//! ahead, and if so stores the `new_value`. For example, `cas x 1 2` stores 2 if x is 1, and
//! otherwise reports the value that it found.
//!
//! Both methods take the key's `current` value, which must be `None` if the key is absent or
//! deleted. A caller that stores tombstones has to filter them out.

use super::{OpKind, Outcome};
use alloc::string::String;
use serde::{Deserialize, Serialize};
use shardlab_storage::{Key, Value};

/// Maximum size of a value after an append.
pub const MAX_APPEND_BYTES: usize = 100_000;

/// One read or write of a key, or a scan that starts at it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Op {
    pub kind: OpKind,
    pub key: Key,
    /// The value to write or append; `None` for a read.
    pub value: Option<Value>,
    /// Expected value of a compare-and-swap; a tombstone if the key must be absent.
    pub expected: Option<Value>,
}

impl Op {
    #[must_use]
    pub fn get(key: Key) -> Self {
        Self { kind: OpKind::Get, key, value: None, expected: None }
    }

    #[must_use]
    pub fn scan(from: Key, count: u16) -> Self {
        Self { kind: OpKind::Scan(count), ..Self::get(from) }
    }

    /// A put, or a delete if `value` is a tombstone.
    #[must_use]
    pub fn put(key: Key, value: Value) -> Self {
        let kind = if value == Value::Tombstone { OpKind::Delete } else { OpKind::Put };
        Self { kind, key, value: Some(value), expected: None }
    }

    /// The outcome to return if the operation cannot be applied to `current`, the key's present
    /// value. An absent key has the value `None`.
    #[must_use]
    pub fn precondition_failure(&self, current: Option<&Value>) -> Option<Outcome> {
        match self.kind {
            OpKind::Cas => {
                let expected = self.expected.as_ref().filter(|value| **value != Value::Tombstone);
                (current != expected)
                    .then(|| Outcome::CasMismatch(current.cloned().unwrap_or(Value::Tombstone)))
            }
            OpKind::Append => {
                let total_bytes =
                    current.into_iter().chain(&self.value).map(Value::bytes).sum::<u64>();
                (total_bytes > MAX_APPEND_BYTES as u64).then_some(Outcome::Refused)
            }
            OpKind::Get | OpKind::Scan(_) | OpKind::Put | OpKind::Delete => None,
        }
    }

    /// The key's value after the operation; `None` for a read.
    #[must_use]
    pub fn new_value(&self, current: Option<&Value>) -> Option<Value> {
        Some(match self.kind {
            OpKind::Get | OpKind::Scan(_) => return None,
            OpKind::Delete => Value::Tombstone,
            OpKind::Put | OpKind::Cas => self.value.clone().unwrap_or(Value::Tombstone),
            OpKind::Append => {
                let mut text = current.map_or_else(String::new, Value::format);
                if let Some(suffix) = &self.value {
                    text.push_str(&suffix.format());
                }
                Value::Text(text.into())
            }
        })
    }

    /// Size on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        const HEADER_BYTES: u64 = 8;
        let values = self.value.iter().chain(&self.expected);
        HEADER_BYTES + self.key.text().len() as u64 + values.map(Value::bytes).sum::<u64>()
    }
}
