//! Converts the rows of a result back to the form in which the shards store them.
//!
//! A client receives a CHAR(n) value padded with spaces, but tables and change feeds hold it
//! without them. A checksum of a result would therefore differ from that of the very same stored
//! rows.

use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql::value::{Row, Type};
use shardlab_sql::{Reply, Value};

/// The rows of a reply without the padding of their CHAR(n) values, including those in arrays.
pub(super) fn stored_rows(reply: &Reply) -> Vec<Row> {
    let mut rows = reply.rows.clone();
    for (position, data_type) in reply.column_types.iter().enumerate() {
        if matches!(data_type.element().unwrap_or(*data_type), Type::Char(Some(_))) {
            rows.iter_mut().filter_map(|row| Rc::make_mut(row).get_mut(position)).for_each(trim);
        }
    }
    rows
}

/// Removes the trailing spaces of a text, or of each text in an array.
fn trim(value: &mut Value) {
    match value {
        Value::Text(text) => *text = Rc::from(text.trim_end_matches(' ')),
        Value::Array(array) => Rc::make_mut(array).elements.iter_mut().for_each(trim),
        _ => {}
    }
}
