//! What a client wants of a store, key by key.

use super::{Outcome, Verb};
use alloc::string::String;
use serde::{Deserialize, Serialize};
use shardlab_storage::{Key, Value};

/// An appended text grows to at most so many bytes.
pub const TEXT_MAX: usize = 100_000;

/// What a client wants of one key.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Op {
    /// What to do.
    pub verb: Verb,
    /// To which key.
    pub key: Key,
    /// What to write or append.
    pub value: Option<Value>,
    /// What must stand there; gone for "nothing".
    pub expected: Option<Value>,
}

impl Op {
    /// A read.
    #[must_use]
    pub fn get(key: Key) -> Self {
        Self { verb: Verb::Get, key, value: None, expected: None }
    }

    /// A read of so many keys from one on.
    #[must_use]
    pub fn scan(from: Key, count: u16) -> Self {
        Self { verb: Verb::Scan(count), ..Self::get(from) }
    }

    /// A write; of "gone", a delete.
    #[must_use]
    pub fn put(key: Key, value: Value) -> Self {
        let verb = if value == Value::Gone { Verb::Delete } else { Verb::Put };
        Self { verb, key, value: Some(value), expected: None }
    }

    /// Why it cannot be done where the key holds that, if it cannot.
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

    /// What the key holds after it; nothing if it only reads.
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

    /// How many bytes it takes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        let values = self.value.iter().chain(&self.expected);
        8 + self.key.text().len() as u64 + values.map(Value::bytes).sum::<u64>()
    }
}
