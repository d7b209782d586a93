//! Parses the operations that a scenario gives to a key-value client, as in `c1: put x 1`.
//! `parse_command` calls it when an operation keyword follows a subject.

use super::ast::Command;
use crate::client::scan::MAX_SCAN_ROWS;
use crate::client::{Op, OpKind};
use crate::lab::Registry;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_storage::{Key, Value};

const MAX_BATCH_SIZE: usize = 16;

/// Parses the text after the client name: `cas x 1 2`, `put x 1 and put y 2` or `get x by lease`.
/// The optional mode after `by` is lab-specific and selects how the operation is served.
///
/// A lone get, delete or put of a text value has its own command, which every store supports.
/// Anything else becomes a batch.
pub(super) fn parse_operation(
    labs: Registry,
    reader: &mut Reader<'_, '_>,
    client: String,
) -> ParseResult<Command> {
    let ops = parse_batch(reader)?;
    let mode = if reader.accept("by") { Some(labs.parse_mode(reader)?) } else { None };
    if let [op] = &ops[..]
        && mode.is_none()
    {
        let key = String::from(op.key.text());
        match (op.kind, &op.value) {
            (OpKind::Get, _) => return Ok(Command::Get { client, key }),
            (OpKind::Delete, _) => return Ok(Command::Delete { client, key }),
            (OpKind::Put, Some(Value::Text(value))) => {
                return Ok(Command::Put { client, key, value: String::from(&**value) });
            }
            _ => {}
        }
    }
    Ok(Command::Batch { client, ops, mode })
}

/// Parses one or more operations, joined by `and`.
fn parse_batch(reader: &mut Reader<'_, '_>) -> ParseResult<Vec<Op>> {
    let mut ops = Vec::new();
    loop {
        ops.push(parse_op(reader)?);
        if !reader.accept("and") {
            break;
        }
        if ops.len() == MAX_BATCH_SIZE {
            return reader
                .fail(format!("too many operations in a batch (at most {MAX_BATCH_SIZE})"));
        }
    }
    if ops.len() > 1 && ops.iter().any(|op| matches!(op.kind, OpKind::Scan(_))) {
        return reader.fail("`scan` cannot be part of a batch".into());
    }
    Ok(ops)
}

fn parse_op(reader: &mut Reader<'_, '_>) -> ParseResult<Op> {
    let keyword = reader.word("an operation, such as `get` or `put`")?;
    let key = Key::new(reader.text("a key")?);
    // The value `null` stands for an absent key.
    let parse_value = |reader: &mut Reader<'_, '_>, expected: &str| -> ParseResult<Value> {
        let text = reader.text(expected)?;
        Ok(if text == "null" { Value::Tombstone } else { Value::Text(text.into()) })
    };
    let mut op = Op { kind: OpKind::Get, key, value: None, expected: None };
    match keyword {
        "get" => {}
        "scan" => {
            op.kind =
                OpKind::Scan(reader.count("a number of keys", 1, MAX_SCAN_ROWS.into())? as u16);
        }
        "delete" => op.kind = OpKind::Delete,
        "put" => {
            op.kind = OpKind::Put;
            op.value = Some(parse_value(reader, "a value")?);
        }
        "append" => {
            op.kind = OpKind::Append;
            op.value = Some(parse_value(reader, "a value to append")?);
        }
        "cas" => {
            op.kind = OpKind::Cas;
            op.expected = Some(parse_value(reader, "a value to compare with, or `null`")?);
            op.value = Some(parse_value(reader, "a new value")?);
        }
        other => {
            return reader.fail(format!(
                "expected one of `get`, `put`, `delete`, `cas`, `append`, `scan`, \
                 found `{other}`"
            ));
        }
    }
    Ok(op)
}
