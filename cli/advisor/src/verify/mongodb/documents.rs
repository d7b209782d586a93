//! Translates the simulator's rows and values to BSON, so that MongoDB can be given the same data.

use bson::spec::BinarySubtype;
use bson::{Binary, Bson, DateTime, Document, Uuid};
use shardlab_advisor::export::mongodb::name;
use shardlab_sql::catalog::Table;
use shardlab_sql::value::Type;
use shardlab_sql::{Dialect, Value};

/// A further field of each document, which leads from a query's result back to the simulator's row.
pub(super) const ROW_NUMBER: &str = "shardlab_row_number";
/// The start of 2000, from which PostgreSQL counts, in Unix time.
const EPOCH_MILLIS: i64 = 946_684_800_000;
const MILLIS_PER_DAY: i64 = 86_400_000;

/// A document with the values of `row` at the positions `columns`.
pub(super) fn document(
    table: &Table,
    row: &[Value],
    columns: impl IntoIterator<Item = usize>,
) -> Document {
    let field = |position: usize| {
        let column = &table.columns[position];
        (name(&column.name), to_bson(&row[position], column.data_type))
    };
    columns.into_iter().map(field).collect()
}

/// Converts a value to the BSON type that the simulator's imitation of MongoDB's hash assumes.
#[must_use]
pub fn to_bson(value: &Value, data_type: Type) -> Bson {
    let text = || value.to_text(Dialect::Postgres);
    let date = |millis: i64| Bson::DateTime(DateTime::from_millis(millis + EPOCH_MILLIS));
    match value {
        Value::Null => Bson::Null,
        Value::Boolean(flag) => Bson::Boolean(*flag),
        Value::Integer(number) => Bson::Int64(*number),
        Value::Float4(number) => Bson::Double(f64::from(*number)),
        Value::Real(number) => Bson::Double(*number),
        Value::Numeric(_) if let Ok(number) = text().parse() => Bson::Decimal128(number),
        Value::Text(string)
            if let (Type::Uuid, Ok(uuid)) = (data_type, Uuid::parse_str(string)) =>
        {
            uuid.into()
        }
        Value::Bytes(bytes) => {
            Binary { subtype: BinarySubtype::Generic, bytes: bytes.to_vec() }.into()
        }
        Value::Date(day) => date(i64::from(*day) * MILLIS_PER_DAY),
        Value::Timestamp(micros) | Value::TimestampTz(micros) => date(micros.div_euclid(1_000)),
        _ => Bson::String(text()),
    }
}
