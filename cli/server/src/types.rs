//! Maps the engine's types to PostgreSQL's, and reads and writes values in either wire format.
//!
//! The protocol names a type by its object identifier (OID), such as 23 for `integer`. Drivers have
//! the OIDs of the built-in types hard-coded, so the numbers here must match PostgreSQL's.

use crate::binary;
use crate::response::{protocol_error, unsupported};
use bytes::{BufMut, BytesMut};
use pgwire::messages::data::FieldDescription;
use shardlab_sql::value::{PrecisionAndScale, Type};
use shardlab_sql::{Dialect, SqlError, SqlResult, SqlState, Value};

/// PostgreSQL's description of a type, from its catalog `pg_type`.
#[derive(Clone, Copy)]
pub(crate) struct TypeEntry {
    pub(crate) data_type: Type,
    pub(crate) oid: u32,
    /// The OID of the type of arrays of this type.
    pub(crate) array_oid: u32,
    /// The size of a value in bytes, or `VARIABLE_SIZE`.
    size: i16,
}

impl TypeEntry {
    const fn new(data_type: Type, oid: u32, array_oid: u32, size: i16) -> Self {
        Self { data_type, oid, array_oid, size }
    }
}

const VARIABLE_SIZE: i16 = -1;
const TEXT: TypeEntry = TypeEntry::new(Type::Text, 25, 1009, VARIABLE_SIZE);
/// The OID of the pseudo-type `unknown`. Like 0, it leaves a parameter's type to the server.
const UNKNOWN_OID: u32 = 705;

pub(crate) const TYPES: [TypeEntry; 22] = [
    TypeEntry::new(Type::Boolean, 16, 1000, 1),
    TypeEntry::new(Type::Bytes, 17, 1001, VARIABLE_SIZE),
    TypeEntry::new(Type::Name, 19, 1003, 64),
    TypeEntry::new(Type::BigInt, 20, 1016, 8),
    TypeEntry::new(Type::SmallInt, 21, 1005, 2),
    TypeEntry::new(Type::Integer, 23, 1007, 4),
    TEXT,
    TypeEntry::new(Type::Oid, 26, 1028, 4),
    TypeEntry::new(Type::Json, 114, 199, VARIABLE_SIZE),
    TypeEntry::new(Type::Float4, 700, 1021, 4),
    TypeEntry::new(Type::Real, 701, 1022, 8),
    TypeEntry::new(Type::Char(None), 1042, 1014, VARIABLE_SIZE),
    TypeEntry::new(Type::Varchar(None), 1043, 1015, VARIABLE_SIZE),
    TypeEntry::new(Type::Date, 1082, 1182, 4),
    TypeEntry::new(Type::Time, 1083, 1183, 8),
    TypeEntry::new(Type::Timestamp, 1114, 1115, 8),
    TypeEntry::new(Type::TimestampTz, 1184, 1185, 8),
    TypeEntry::new(Type::Interval, 1186, 1187, 16),
    TypeEntry::new(Type::Decimal(None), 1700, 1231, VARIABLE_SIZE),
    TypeEntry::new(Type::Record, 2249, 2287, VARIABLE_SIZE),
    TypeEntry::new(Type::Uuid, 2950, 2951, 16),
    TypeEntry::new(Type::Jsonb, 3802, 3807, VARIABLE_SIZE),
];

/// An enum is presented as TEXT, since a client could not look up its OID in the system catalogs.
fn entry(data_type: Type) -> TypeEntry {
    TYPES.into_iter().find(|entry| entry.data_type == data_type.without_precision()).unwrap_or(TEXT)
}

pub(crate) fn oid_of(data_type: Type) -> u32 {
    data_type.element().map_or_else(|| entry(data_type).oid, |element| entry(element).array_oid)
}

/// The type with the given OID, or `None` if the client leaves the type to the server.
pub(crate) fn type_of(oid: u32) -> SqlResult<Option<Type>> {
    match TYPES.into_iter().find(|entry| entry.oid == oid || entry.array_oid == oid) {
        Some(entry) if entry.oid == oid => Ok(Some(entry.data_type)),
        Some(element) => Ok(element.data_type.array_of()),
        None if matches!(oid, 0 | UNKNOWN_OID) => Ok(None),
        None => Err(unsupported(format_args!("the type with OID {oid}"))),
    }
}

/// The encoding of a parameter or result column. The discriminants are the protocol's format codes.
#[derive(Clone, Copy)]
pub(crate) enum Format {
    Text = 0,
    Binary = 1,
}

impl Format {
    /// The formats of `count` values. No code means text, and a single code applies to all.
    pub(crate) fn expand(codes: &[i16], count: usize) -> SqlResult<Vec<Self>> {
        if codes.len() > 1 && codes.len() != count {
            return Err(protocol_error(format!(
                "Bind has {} formats for {count} values",
                codes.len()
            )));
        }
        let formats = (0..count).map(|position| match codes.get(position).or(codes.first()) {
            None | Some(0) => Ok(Self::Text),
            Some(1) => Ok(Self::Binary),
            Some(code) => Err(protocol_error(format!("unsupported format code: {code}"))),
        });
        formats.collect()
    }
}

/// A result column, with the format in which the client receives its values.
#[derive(Clone)]
pub(crate) struct Field {
    name: String,
    pub(crate) data_type: Type,
    pub(crate) format: Format,
}

impl Field {
    pub(crate) fn new(name: &str, data_type: Type, format: Format) -> Self {
        Self { name: name.into(), data_type, format }
    }

    /// The column's entry in a RowDescription message.
    pub(crate) fn description(&self) -> FieldDescription {
        // The type modifier carries a declared length, or a precision and scale, and is -1 if there
        // is none. PostgreSQL adds the four bytes of its length header to it.
        let modifier = match self.data_type {
            Type::Varchar(Some(length)) | Type::Char(Some(length)) => length as i32 + 4,
            // The precision takes the upper half, and the scale the lowest 11 bits.
            Type::Decimal(Some(PrecisionAndScale { precision, scale })) => {
                ((i32::from(precision) << 16) | (i32::from(scale) & 0x7ff)) + 4
            }
            _ => -1,
        };
        let (oid, size) = (oid_of(self.data_type), entry(self.data_type).size);
        // Zero says that the column is not known to come from a table.
        let (table_oid, column_number) = (0, 0);
        FieldDescription::new(
            self.name.clone(),
            table_oid,
            column_number,
            oid,
            size,
            modifier,
            self.format as i16,
        )
    }
}

/// Validates a client's text. Like PostgreSQL, this rejects NUL bytes as well as invalid UTF-8.
pub(crate) fn utf8(bytes: &[u8]) -> SqlResult<&str> {
    str::from_utf8(bytes).ok().filter(|text| !text.contains('\0')).ok_or_else(|| {
        SqlError::new(
            SqlState::CharacterNotInRepertoire,
            "invalid byte sequence for encoding \"UTF8\"",
        )
    })
}

/// Decodes a parameter or an array element; `bytes` is `None` for NULL. The result may be text,
/// which the engine later converts to `data_type`.
pub(crate) fn decode_value(
    bytes: Option<&[u8]>,
    data_type: Type,
    format: Format,
) -> SqlResult<Value> {
    match (bytes, format) {
        (None, _) => Ok(Value::Null),
        (Some(bytes), Format::Text) => utf8(bytes).map(Value::text),
        (Some(bytes), Format::Binary) => binary::decode(bytes, data_type),
    }
}

/// Appends the value after its length, which is -1 for NULL.
pub(crate) fn put_value(
    output: &mut BytesMut,
    value: &Value,
    data_type: Type,
    format: Format,
) -> SqlResult<()> {
    // Reserve the length, and overwrite it below unless the value is NULL.
    output.put_i32(-1);
    let start = output.len();
    match format {
        _ if value.is_null() => return Ok(()),
        Format::Text => output.put_slice(value.to_text(Dialect::Postgres).as_bytes()),
        Format::Binary => binary::encode(output, value, data_type)?,
    }
    let length = (output.len() - start) as i32;
    output[start - 4..start].copy_from_slice(&length.to_be_bytes());
    Ok(())
}
