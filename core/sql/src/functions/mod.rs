//! The registry of PostgreSQL's built-in functions and operators.
//!
//! Each module lists its overloads in a `BUILTINS` table. An operator is a builtin named by its
//! symbol, with one parameter if it is a prefix operator and two otherwise. The binder selects an
//! overload with `resolve` and casts the arguments, so a body receives the types that it declares.

pub(crate) mod args;
mod array;
mod datetime;
mod json;
mod resolve;
mod series;

pub(crate) use resolve::resolve;

use crate::value::{Type, Value};
use crate::{SqlError, SqlResult, SqlState};
use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;
use core::fmt;

/// The declared type of a parameter or result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Param {
    Of(Type),
    /// An array with the given element type.
    ArrayOf(Type),
    /// Any type, passed without conversion.
    Any,
    /// The common element type of the call's polymorphic arguments.
    AnyElement,
    /// An array of `AnyElement`.
    AnyArray,
}

pub const BOOL: Param = Param::Of(Type::Boolean);
pub const INT: Param = Param::Of(Type::Integer);
pub const BIGINT: Param = Param::Of(Type::BigInt);
pub const NUMERIC: Param = Param::Of(Type::Decimal(None));
pub const FLOAT8: Param = Param::Of(Type::Real);
pub const TEXT: Param = Param::Of(Type::Text);
pub const BYTEA: Param = Param::Of(Type::Bytes);
pub const TEXT_ARRAY: Param = Param::ArrayOf(Type::Text);

pub type ScalarFn = fn(&[Value]) -> SqlResult<Value>;
/// Returns rows with one value per output column.
pub type SetFn = fn(&[Value]) -> SqlResult<Vec<Vec<Value>>>;
/// The values of a set of rows, row by row.
pub type ValueStream = Box<dyn Iterator<Item = SqlResult<Value>>>;

#[derive(Clone, Copy)]
pub enum Body {
    Scalar(ScalarFn),
    /// A set-returning function, with the names and types of its output columns.
    Set {
        columns: &'static [(&'static str, Param)],
        rows: SetFn,
    },
    /// A set-returning function with one column, whose rows are computed on demand.
    Stream(fn(&[Value]) -> SqlResult<ValueStream>),
}

/// One overload of a function or operator.
#[derive(Clone, Copy)]
pub struct Builtin {
    pub name: &'static str,
    pub params: &'static [Param],
    /// For a set-returning function, the type of the first column.
    pub result: Param,
    /// The last parameter takes one or more arguments.
    pub is_variadic: bool,
    /// A NULL argument yields NULL, or no rows, without a call to the body.
    pub is_strict: bool,
    pub body: Body,
}

impl Builtin {
    const fn new(name: &'static str, params: &'static [Param], result: Param, body: Body) -> Self {
        Self { name, params, result, is_variadic: false, is_strict: true, body }
    }

    /// A strict scalar function or operator.
    pub const fn scalar(
        name: &'static str,
        params: &'static [Param],
        result: Param,
        body: ScalarFn,
    ) -> Self {
        Self::new(name, params, result, Body::Scalar(body))
    }

    /// A strict set-returning function.
    pub const fn set(
        name: &'static str,
        params: &'static [Param],
        columns: &'static [(&'static str, Param)],
        rows: SetFn,
    ) -> Self {
        Self::new(name, params, columns[0].1, Body::Set { columns, rows })
    }

    #[must_use]
    pub const fn variadic(self) -> Self {
        Self { is_variadic: true, ..self }
    }

    #[must_use]
    pub const fn non_strict(self) -> Self {
        Self { is_strict: false, ..self }
    }

    fn skips_call(&self, args: &[Value]) -> bool {
        self.is_strict && args.iter().any(Value::is_null)
    }

    pub fn call(&self, args: &[Value]) -> SqlResult<Value> {
        match self.body {
            Body::Set { .. } | Body::Stream(_) => Err(unsupported(format_args!(
                "set-returning function {} in this context",
                self.name
            ))),
            _ if self.skips_call(args) => Ok(Value::Null),
            Body::Scalar(body) => body(args),
        }
    }

    #[must_use]
    pub fn returns_set(&self) -> bool {
        matches!(self.body, Body::Set { .. } | Body::Stream(_))
    }

    pub(crate) fn output_columns(&self) -> Vec<(&'static str, Param)> {
        match self.body {
            Body::Set { columns, .. } => columns.to_vec(),
            _ => alloc::vec![(self.name, self.result)],
        }
    }

    /// Calls a set-returning function.
    pub(crate) fn call_set(&self, args: &[Value]) -> SqlResult<ValueStream> {
        match (self.body, self.skips_call(args)) {
            (Body::Set { rows, .. }, false) => {
                Ok(Box::new(rows(args)?.into_iter().flatten().map(Ok)))
            }
            (Body::Stream(open), false) => open(args),
            _ => Ok(Box::new(core::iter::empty())),
        }
    }
}

impl PartialEq for Builtin {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name && self.params == other.params
    }
}

impl Eq for Builtin {}

impl fmt::Debug for Builtin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{:?}", self.name, self.params)
    }
}

pub(crate) fn builtins() -> impl Iterator<Item = &'static Builtin> {
    [
        array::BUILTINS,
        series::BUILTINS,
        datetime::BUILTINS,
        datetime::construct::BUILTINS,
        json::access::BUILTINS,
        json::build::BUILTINS,
        json::jsonb::BUILTINS,
    ]
    .into_iter()
    .flatten()
}

pub(crate) fn overloads(name: &str) -> impl Iterator<Item = &'static Builtin> {
    builtins().filter(move |it| it.name == name)
}

/// Whether a builtin's name is the symbol of an operator.
pub(crate) fn is_operator(name: &str) -> bool {
    name.starts_with(|it: char| it.is_ascii_punctuation() && it != '_')
}

pub(crate) fn unsupported(feature: impl fmt::Display) -> SqlError {
    SqlError::new(SqlState::FeatureNotSupported, format!("{feature} is not supported"))
}
