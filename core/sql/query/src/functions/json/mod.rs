//! JSON functions and operators. `access` reads parts of a document, `build` constructs one,
//! `jsonb` searches and modifies one, and `record` turns objects into rows. This file holds the
//! helpers that they share.

pub(super) mod access;
pub(super) mod build;
pub(crate) mod jsonb;
pub(crate) mod record;

use super::Param;
use super::args::mismatch;
use shardlab_sql_value::{Array, SqlError, SqlResult, SqlState, Type, Value};

const JSON: Param = Param::Of(Type::Json);
const JSONB: Param = Param::Of(Type::Jsonb);

fn invalid(message: &str) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

fn array_arg(args: &[Value], pos: usize) -> SqlResult<&Array> {
    args[pos].as_array().ok_or_else(|| mismatch(pos, "text[]"))
}

fn dimension_error() -> SqlError {
    shardlab_sql_value::array::subscript_error("wrong number of array subscripts")
}

/// The elements of a one-dimensional array.
fn list_arg(args: &[Value], pos: usize) -> SqlResult<&[Value]> {
    let array = array_arg(args, pos)?;
    if array.dimensions.len() > 1 { Err(dimension_error()) } else { Ok(&array.elements) }
}

/// An optional boolean argument, or `None` if the call omits it. NULL counts as false.
fn flag_arg(args: &[Value], pos: usize) -> Option<bool> {
    args.get(pos).map(|flag| matches!(flag, Value::Boolean(true)))
}
