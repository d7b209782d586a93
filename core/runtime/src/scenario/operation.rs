//! Parses client operations.

use crate::client::Op;
use crate::client::Verb;
use crate::client::scan::SCAN_MAX;
use crate::lab::Registry;
use crate::lab::Way;
use alloc::format;
use alloc::vec::Vec;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_storage::{Key, Value};

const OPS_MAX: usize = 16;

/// `c1: cas x 1 2`, `c1: put x 1 and put y 2`, `c1: get x by lease`: what follows the client.
pub(super) fn ops(labs: Registry, reader: &mut Reader<'_, '_>) -> Read<(Vec<Op>, Option<Way>)> {
    let mut ops = Vec::new();
    loop {
        ops.push(op(reader)?);
        if !reader.accept("and") {
            break;
        }
        if ops.len() == OPS_MAX {
            return reader.refuse(format!("One operation does at most {OPS_MAX} things."));
        }
    }
    if ops.len() > 1 && ops.iter().any(|op| matches!(op.verb, Verb::Scan(_))) {
        return reader.refuse("A scan is an operation of its own.".into());
    }
    let way = if reader.accept("by") { Some(labs.parse_mode(reader)?) } else { None };
    Ok((ops, way))
}

fn op(reader: &mut Reader<'_, '_>) -> Read<Op> {
    let word = reader.word("get, put, delete, cas or append")?;
    let key = Key::new(reader.text("a key")?);
    let value = |reader: &mut Reader<'_, '_>, what: &str| -> Read<Value> {
        let text = reader.text(what)?;
        Ok(if text == "null" { Value::Gone } else { Value::Text(text.into()) })
    };
    let mut op = Op { verb: Verb::Get, key, value: None, expected: None };
    match word {
        "get" => {}
        "scan" => op.verb = Verb::Scan(reader.count("how many keys", 1, SCAN_MAX.into())? as u16),
        "delete" => op.verb = Verb::Delete,
        "put" => {
            op.verb = Verb::Put;
            op.value = Some(value(reader, "a value")?);
        }
        "append" => {
            op.verb = Verb::Append;
            op.value = Some(value(reader, "what to append")?);
        }
        "cas" => {
            op.verb = Verb::Cas;
            op.expected = Some(value(reader, "what must stand there; null for nothing")?);
            op.value = Some(value(reader, "what to write then")?);
        }
        other => {
            return reader.refuse(format!(
                "\"{other}\" is not one of: get, put, delete, cas, append, scan."
            ));
        }
    }
    Ok(op)
}
