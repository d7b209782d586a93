//! Key-value operations and their semantics.

use super::{Outcome, Verb};
use alloc::string::String;
use serde::{Deserialize, Serialize};
use shardlab_storage::{Key, Value};

/// Maximum size of a value after an append.
pub const TEXT_MAX: usize = 100_000;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Op {
    pub verb: Verb,
    pub key: Key,
    pub value: Option<Value>,
    /// Expected value of a compare-and-swap; a tombstone if the key must be absent.
    pub expected: Option<Value>,
}

impl Op {
    #[must_use]
    pub fn get(key: Key) -> Self {
        Self { verb: Verb::Get, key, value: None, expected: None }
    }

    #[must_use]
    pub fn scan(from: Key, count: u16) -> Self {
        Self { verb: Verb::Scan(count), ..Self::get(from) }
    }

    /// A put, or a delete if `value` is a tombstone.
    #[must_use]
    pub fn put(key: Key, value: Value) -> Self {
        let verb = if value == Value::Gone { Verb::Delete } else { Verb::Put };
        Self { verb, key, value: Some(value), expected: None }
    }

    /// The outcome to return if the operation cannot be applied to `current`.
    #[must_use]
    pub fn hindered(&self, now: Option<&Value>) -> Option<Outcome> {
        match self.verb {
            Verb::Cas => {
                let wanted = self.expected.as_ref().filter(|value| **value != Value::Gone);
                (now != wanted).then(|| Outcome::Differs(now.cloned().unwrap_or(Value::Gone)))
            }
            Verb::Append => {
                let long = now.into_iter().chain(&self.value).map(Value::bytes).sum::<u64>();
                (long > TEXT_MAX as u64).then_some(Outcome::Refused)
            }
            Verb::Get | Verb::Scan(_) | Verb::Put | Verb::Delete => None,
        }
    }

    /// The key's value after the operation; `None` for a read.
    #[must_use]
    pub fn written(&self, now: Option<&Value>) -> Option<Value> {
        Some(match self.verb {
            Verb::Get | Verb::Scan(_) => return None,
            Verb::Delete => Value::Gone,
            Verb::Put | Verb::Cas => self.value.clone().unwrap_or(Value::Gone),
            Verb::Append => {
                let mut text = now.map_or_else(String::new, Value::shown);
                if let Some(more) = &self.value {
                    text.push_str(&more.shown());
                }
                Value::Text(text.into())
            }
        })
    }

    /// Size on the wire.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let values = self.value.iter().chain(&self.expected);
        8 + self.key.text().len() as u64 + values.map(Value::bytes).sum::<u64>()
    }
}
