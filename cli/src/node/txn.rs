//! Maelstrom's `txn-list-append` and `txn-rw-register`: all operations of a transaction are one entry of the log.
//!
//! A register holds its value as JSON. A list holds its elements, each followed by a comma, so that the store's append is enough.

use serde_json::Value as Json;
use shardlab::client::{Op, Outcome, Verb};
use shardlab::storage::{Key, Value};

/// Returns `None` if the transaction is malformed.
pub(super) fn operations(txn: &Json) -> Option<Vec<Op>> {
    let one = |part: &Json| {
        let [function, key, value] = part.as_array()?.as_slice() else { return None };
        let (verb, text) = match function.as_str()? {
            "r" => (Verb::Get, None),
            "w" => (Verb::Put, Some(value.to_string())),
            "append" => (Verb::Append, Some(format!("{value},"))),
            _ => return None,
        };
        let value = text.map(|text| Value::Text(text.into()));
        Some(Op { verb, key: Key::new(&key.to_string()), value, expected: None })
    };
    txn.as_array()?.iter().map(one).collect()
}

pub(super) fn completed(mut txn: Json, outcomes: &[Outcome]) -> Json {
    for (part, outcome) in txn.as_array_mut().into_iter().flatten().zip(outcomes) {
        if let Outcome::Found(item) = outcome {
            let text = item.value.shown();
            let list = text.strip_suffix(',').map(|elements| format!("[{elements}]"));
            part[2] = serde_json::from_str(&list.unwrap_or(text)).unwrap_or_default();
        }
    }
    txn
}
