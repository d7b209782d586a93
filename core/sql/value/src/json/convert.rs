//! Conversions between JSON and other SQL values: the casts from and to `json` and `jsonb`, and the
//! text that `to_json` and the JSON constructors build.

use super::parse::validate;
use super::{Json, check_size, quote};
use crate::array::Dimension;
use crate::record::member_text;
use crate::{Dialect, Record, SqlError, SqlResult, SqlState, Type, Value, cast};
use alloc::format;
use alloc::string::{String, ToString};

/// Casts to `target`, which must be `json` or `jsonb`. Returns `None` if there is no such cast.
pub fn cast_to_json(value: &Value, target: Type) -> SqlResult<Option<Value>> {
    Ok(Some(match (value, target) {
        (Value::Json(_), Type::Json) | (Value::Jsonb(_), Type::Jsonb) => value.clone(),
        (Value::Text(text), Type::Json) => {
            validate(text)?;
            Value::Json(text.clone())
        }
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
    let mut writer = JsonWriter::default();
    writer.write_value(value, separator)?;
    Ok(writer.text)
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

/// Writes JSON text, and stops as soon as it exceeds the size limit. The text can be far larger
/// than the value, for example because each record of an array repeats the names of its columns.
#[derive(Default)]
struct JsonWriter {
    text: String,
}

impl JsonWriter {
    fn push(&mut self, part: &str) -> SqlResult<()> {
        check_size((self.text.len() + part.len()) as u64)?;
        self.text += part;
        Ok(())
    }

    fn write_value(&mut self, value: &Value, separator: &str) -> SqlResult<()> {
        match value {
            Value::Null => self.push("null"),
            Value::Array(array) => {
                self.write_array(&array.elements, &array.dimensions, array.element_type, separator)
            }
            Value::Record(record) => self.write_record(record, separator),
            Value::Json(_) | Value::Jsonb(_) | Value::Boolean(_) => self.push(&scalar_text(value)),
            _ => {
                let text = scalar_text(value);
                // NaN and the infinities become strings.
                let is_number = value.is_number_or_null() && validate(&text).is_ok();
                self.push(&if is_number { text } else { quote(&text) })
            }
        }
    }

    /// Writes an array element or record field. A CHAR(n) gets its padding back.
    fn write_member(&mut self, member: &Value, data_type: Type) -> SqlResult<()> {
        match member {
            Value::Text(_) => self.push(&quote(&member_text(member, data_type))),
            _ => self.write_value(member, ","),
        }
    }

    /// Writes the flat `elements` of an SQL array as JSON arrays, one level for each dimension.
    fn write_array(
        &mut self,
        elements: &[Value],
        dimensions: &[Dimension],
        element_type: Type,
        separator: &str,
    ) -> SqlResult<()> {
        let inner = dimensions.get(1..).unwrap_or_default();
        let item_len: usize = inner.iter().map(|dimension| dimension.count()).product();
        self.push("[")?;
        for (index, item) in elements.chunks(item_len).enumerate() {
            if index > 0 {
                self.push(separator)?;
            }
            if inner.is_empty() {
                self.write_member(&item[0], element_type)?;
            } else {
                self.write_array(item, inner, element_type, ",")?;
            }
        }
        self.push("]")
    }

    fn write_record(&mut self, record: &Record, separator: &str) -> SqlResult<()> {
        self.push("{")?;
        let fields = record.fields.iter().zip(&*record.columns);
        for (index, (field, column)) in fields.enumerate() {
            if index > 0 {
                self.push(separator)?;
            }
            self.push(&quote(&column.name))?;
            self.push(":")?;
            self.write_member(field, column.data_type)?;
        }
        self.push("}")
    }
}
