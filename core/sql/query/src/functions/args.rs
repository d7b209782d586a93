//! Typed access to the arguments of a builtin, as in `args.text(0)?`.
//!
//! The binder has already cast each argument to its declared type. An error here therefore usually
//! means that an optional argument is absent or NULL, and a body supplies its default with
//! `unwrap_or`.

use alloc::format;
use shardlab_sql_value::{Decimal, SqlError, SqlResult, SqlState, Value};

/// Each accessor fails if the argument at `pos` is missing, NULL or of another type.
pub(crate) trait Args {
    fn text(&self, pos: usize) -> SqlResult<&str>;
    /// The contents of a BYTEA, or the UTF-8 encoding of a TEXT.
    fn bytes(&self, pos: usize) -> SqlResult<&[u8]>;
    fn int(&self, pos: usize) -> SqlResult<i64>;
    fn float(&self, pos: usize) -> SqlResult<f64>;
    fn decimal(&self, pos: usize) -> SqlResult<Decimal>;
}

impl Args for [Value] {
    fn text(&self, pos: usize) -> SqlResult<&str> {
        match self.get(pos) {
            Some(Value::Text(text)) => Ok(text),
            _ => Err(mismatch(pos, "text")),
        }
    }

    fn bytes(&self, pos: usize) -> SqlResult<&[u8]> {
        match self.get(pos) {
            Some(Value::Bytes(bytes)) => Ok(bytes),
            Some(Value::Text(text)) => Ok(text.as_bytes()),
            _ => Err(mismatch(pos, "bytea")),
        }
    }

    fn int(&self, pos: usize) -> SqlResult<i64> {
        match self.get(pos) {
            Some(Value::Integer(number)) => Ok(*number),
            _ => Err(mismatch(pos, "integer")),
        }
    }

    fn float(&self, pos: usize) -> SqlResult<f64> {
        match self.get(pos) {
            Some(Value::Real(number)) => Ok(*number),
            _ => Err(mismatch(pos, "double precision")),
        }
    }

    fn decimal(&self, pos: usize) -> SqlResult<Decimal> {
        match self.get(pos) {
            Some(Value::Numeric(number)) => Ok(number.clone()),
            Some(Value::Integer(number)) => Ok((*number).into()),
            _ => Err(mismatch(pos, "numeric")),
        }
    }
}

/// The error for an argument of the wrong type. `pos` counts from 0.
pub(crate) fn mismatch(pos: usize, expected: &str) -> SqlError {
    SqlError::new(
        SqlState::DatatypeMismatch,
        format!("argument {} must be type {expected}", pos + 1),
    )
}
