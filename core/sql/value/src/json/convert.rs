//! Conversions between JSON and other SQL values: the casts from and to `json` and `jsonb`, and the
//! text that `to_json` and the JSON constructors build.

use super::parse::validate;
use super::{Json, check_size, quote};
use crate::array::Dimension;
use crate::record::member_text;
use crate::{Dialect, Record, SqlError, SqlResult, SqlState, Type, Value, cast};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// Casts to `json` or `jsonb`. Returns `None` if there is no such cast.
pub fn cast_to_json(value: &Value, target: Type) -> SqlResult<Option<Value>> {
    Ok(Some(match (value, target) {
        (Value::Json(_), Type::Json) | (Value::Jsonb(_), Type::Jsonb) => value.clone(),
        (Value::Text(text), Type::Json) => validate(text).map(|_| Value::Json(text.clone()))?,
        (Value::Text(text) | Value::Json(text), _) => Json::parse(text)?.into_value()?,
        (Value::Jsonb(json), _) => Value::Json(json.to_string().into()),
        _ => return Ok(None),
    }))
}

/// Casts to BOOLEAN or a numeric type.
pub fn cast_from_jsonb(json: &Json, target: Type) -> SqlResult<Value> {
    match json {
        Json::Boolean(truth) if target == Type::Boolean => Ok(Value::Boolean(*truth)),
        Json::Number(number) if target.is_number() => {
            cast(&Value::Numeric(number.clone()), target, Dialect::Postgres)
        }
        _ => {
            let message =
                format!("cannot cast jsonb {} to type {}", json.type_name(), target.name());
            Err(SqlError::new(SqlState::InvalidParameterValue, message))
        }
    }
}

/// The text of `to_json`. `separator` goes between the outermost elements or fields.
pub fn to_json_text(value: &Value, separator: &str) -> SqlResult<String> {
    let text = match value {
        Value::Null => "null".into(),
        Value::Array(array) => {
            array_text(&array.elements, &array.dimensions, array.element_type, separator)?
        }
        Value::Record(record) => record_text(record, separator)?,
        Value::Json(_) | Value::Jsonb(_) | Value::Boolean(_) => scalar_text(value),
        _ => {
            let text = scalar_text(value);
            // NaN and the infinities become strings.
            let is_number = value.is_number_or_null() && validate(&text).is_ok();
            if is_number { text } else { quote(&text) }
        }
    };
    check_size(text.len() as u64).map(|()| text)
}

/// The quoted text of an object key.
pub fn json_key(value: &Value) -> SqlResult<String> {
    let message = match value {
        Value::Null => "object key must not be null",
        Value::Json(_) | Value::Jsonb(_) | Value::Array(_) | Value::Record(_) => {
            "key value must be scalar, not array, composite, or json"
        }
        _ => return Ok(quote(&scalar_text(value))),
    };
    Err(SqlError::new(SqlState::InvalidParameterValue, message))
}

/// The unquoted text of a value. Timestamps take the ISO 8601 form `2024-01-31T12:30:00+00:00`.
fn scalar_text(value: &Value) -> String {
    let text = value.to_text(Dialect::Postgres);
    match value {
        Value::Boolean(truth) => truth.to_string(),
        Value::Timestamp(_) | Value::TimestampTz(_) => {
            text.replacen(' ', "T", 1).replace("+00", "+00:00")
        }
        _ => text,
    }
}

/// The JSON text of an array element or record field. A CHAR(n) gets its padding back.
fn member_json(member: &Value, data_type: Type) -> SqlResult<String> {
    match member {
        Value::Text(_) => Ok(quote(&member_text(member, data_type))),
        _ => to_json_text(member, ","),
    }
}

/// Turns the flat `elements` of an SQL array into JSON arrays, with one level for each dimension.
fn array_text(
    elements: &[Value],
    dimensions: &[Dimension],
    element_type: Type,
    separator: &str,
) -> SqlResult<String> {
    let items: SqlResult<Vec<_>> = match dimensions {
        [] | [_] => elements.iter().map(|element| member_json(element, element_type)).collect(),
        [outer, inner @ ..] => {
            let rows = elements.chunks(elements.len() / outer.count());
            rows.map(|row| array_text(row, inner, element_type, ",")).collect()
        }
    };
    Ok(format!("[{}]", items?.join(separator)))
}

fn record_text(record: &Record, separator: &str) -> SqlResult<String> {
    let members = record.fields.iter().zip(&*record.columns).map(|(field, (name, data_type))| {
        Ok(format!("{}:{}", quote(name), member_json(field, *data_type)?))
    });
    Ok(format!("{{{}}}", members.collect::<SqlResult<Vec<_>>>()?.join(separator)))
}
