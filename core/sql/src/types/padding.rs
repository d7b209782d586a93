//! Restores the trailing spaces of CHAR(n) values, which are held without them.

use crate::functions::{Builtin, INT, TEXT};
use crate::value::{Row, Type, Value};
use crate::{SqlError, SqlResult, SqlState, limits};
use alloc::format;
use alloc::rc::Rc;

/// Pads a string to a length. Only the binder calls it.
pub(crate) static BLANK_PAD: Builtin =
    Builtin::scalar("blank_pad", &[TEXT, INT], TEXT, |args| match args {
        [text, Value::Integer(length)] => pad(text, *length as usize, &mut 0),
        _ => Ok(Value::Null),
    });

/// Whether the function or operator sees the padding of its arguments.
pub(crate) fn observes_padding(function: &str) -> bool {
    matches!(
        function,
        "concat" | "concat_ws" | "format" | "octet_length" | "~" | "~*" | "!~" | "!~*"
    ) || ["to_json", "json_build", "jsonb_build"].iter().any(|it| function.starts_with(it))
}

fn pad(value: &Value, length: usize, added_bytes: &mut usize) -> SqlResult<Value> {
    if let Value::Array(array) = value {
        return array
            .try_map(array.element_type, |it| pad(it, length, added_bytes))
            .map(Value::from);
    }
    let Value::Text(text) = value else { return Ok(value.clone()) };
    let missing = length.saturating_sub(text.chars().count());
    *added_bytes += missing;
    if *added_bytes > limits::MAX_PADDING_BYTES {
        let message =
            format!("result has more than {} bytes of padding", limits::MAX_PADDING_BYTES);
        return Err(SqlError::new(SqlState::OutOfMemory, message));
    }
    Ok(Value::text(&format!("{text}{}", " ".repeat(missing))))
}

/// Pads the rows that a client receives.
pub(crate) fn pad_rows(rows: &mut [Row], types: &[Type]) -> SqlResult<()> {
    let mut added_bytes = 0;
    for (position, data_type) in types.iter().enumerate() {
        let Type::Char(Some(length)) = data_type.element().unwrap_or(*data_type) else { continue };
        for value in rows.iter_mut().filter_map(|row| Rc::make_mut(row).get_mut(position)) {
            *value = pad(value, length as usize, &mut added_bytes)?;
        }
    }
    Ok(())
}
