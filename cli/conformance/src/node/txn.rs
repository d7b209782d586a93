//! Maelstrom's `txn-list-append` and `txn-rw-register` workloads.
//!
//! A transaction is a list of *micro-operations*, each of the form `[function, key, value]`. The
//! reply repeats the list with the results of the reads filled in, so
//! `[["append", 1, 5], ["r", 1, null]]` may be answered by `[["append", 1, 5], ["r", 1, [4, 5]]]`.
//! The whole transaction is replicated as one log entry, which makes it atomic.
//!
//! The store holds only strings. A register is stored as JSON text. A list is stored as
//! comma-terminated elements, such as `4,5,`, so a list append maps to the store's string append.

use serde_json::Value as Json;
use shardlab::client::{Op, OpKind, Outcome};
use shardlab::storage::{Key, Value};

/// Returns `None` if the transaction is malformed.
pub(super) fn parse_ops(txn: &Json) -> Option<Vec<Op>> {
    let parse_op = |micro_op: &Json| {
        let [function, key, value] = micro_op.as_array()?.as_slice() else { return None };
        let (kind, text) = match function.as_str()? {
            "r" => (OpKind::Get, None),
            "w" => (OpKind::Put, Some(value.to_string())),
            "append" => (OpKind::Append, Some(format!("{value},"))),
            _ => return None,
        };
        let value = text.map(|text| Value::Text(text.into()));
        Some(Op { kind, key: Key::new(&key.to_string()), value, expected: None })
    };
    txn.as_array()?.iter().map(parse_op).collect()
}

/// Writes each read's result into the value slot of its `[function, key, value]` operation.
pub(super) fn fill_reads(mut txn: Json, outcomes: &[Outcome]) -> Json {
    for (micro_op, outcome) in txn.as_array_mut().into_iter().flatten().zip(outcomes) {
        if let Outcome::Found(item) = outcome {
            let text = item.value.format();
            let list = text.strip_suffix(',').map(|elements| format!("[{elements}]"));
            micro_op[2] = serde_json::from_str(&list.unwrap_or(text)).unwrap_or_default();
        }
    }
    txn
}
