//! Restores the trailing spaces of CHAR(n) values.
//!
//! Trailing spaces do not count when CHAR(n) values are compared. Storing the values without them
//! lets CHAR(n) be compared, hashed and routed like TEXT. The spaces are added only where they
//! would show: in the rows that a client receives, and in the arguments of a few functions. For
//! example, `'ab'::char(4)` is held as `ab`, but its `octet_length` is 4.

use crate::functions::{Builtin, INT, TEXT};
use alloc::format;
use alloc::rc::Rc;
use shardlab_sql_value::memory::MemoryBudget;
use shardlab_sql_value::{Row, SqlResult, Type, Value};

/// Pads a string to a length, and returns it as TEXT. Only the binder calls it.
pub(crate) static BLANK_PAD: Builtin =
    Builtin::scalar("blank_pad", &[TEXT, INT], TEXT, |args| match args {
        // A BPCHAR has no declared length, so its value carries its own spaces.
        [Value::Padded(text), _] => Ok(Value::Text(Rc::clone(text))),
        [text, Value::Integer(length)] => pad(text, *length as usize, &MemoryBudget::default()),
        _ => Ok(Value::Null),
    });

/// Whether the function or operator sees the padding of its arguments.
pub(crate) fn observes_padding(function: &str) -> bool {
    matches!(
        function,
        "concat" | "concat_ws" | "format" | "octet_length" | "~" | "~*" | "!~" | "!~*"
    ) || ["to_json", "json_build", "jsonb_build"].iter().any(|prefix| function.starts_with(prefix))
}

/// Pads a string, or each string of an array, to `length` characters.
fn pad(value: &Value, length: usize, memory: &MemoryBudget) -> SqlResult<Value> {
    if let Value::Array(array) = value {
        return array
            .try_map(array.element_type, |element| pad(element, length, memory))
            .map(Value::from);
    }
    let Value::Text(text) = value else { return Ok(value.clone()) };
    let missing = length.saturating_sub(text.chars().count());
    memory.charge(missing as u64)?;
    Ok(Value::text(&format!("{text}{}", " ".repeat(missing))))
}

/// Pads the rows that a client receives.
pub fn pad_rows(rows: &mut [Row], types: &[Type], memory: &MemoryBudget) -> SqlResult<()> {
    for (position, data_type) in types.iter().enumerate() {
        let Type::Char(Some(length)) = data_type.element().unwrap_or(*data_type) else { continue };
        for value in rows.iter_mut().filter_map(|row| Rc::make_mut(row).get_mut(position)) {
            *value = pad(value, length as usize, memory)?;
        }
    }
    Ok(())
}
