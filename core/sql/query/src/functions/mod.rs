//! The registry of PostgreSQL's built-in functions and operators.
//!
//! Each module lists its overloads in a `BUILTINS` table. An operator is a builtin named by its
//! symbol, with one parameter if it is a prefix operator and two otherwise. The binder selects an
//! overload with `resolve` and casts the arguments, so a body receives the types that it declares.
//!
//! For example, this entry declares `repeat(text, integer)`, which returns TEXT:
//!
//! ```text
//! Builtin::scalar("repeat", &[TEXT, INT], TEXT, repeat)
//! ```
//!
//! A builtin is *strict* unless it says otherwise: a NULL argument makes the result NULL, and the
//! body is not called. Most bodies can therefore read their arguments without checking for NULL.

pub(crate) mod args;
mod array;
mod binary;
mod datetime;
mod double_double;
mod float;
mod format;
pub(crate) mod json;
mod names;
mod number_format;
mod numeric;
mod random;
mod regex;
mod resolve;
mod series;
mod string;

pub(crate) use names::is_postgres_function;
pub use regex::RegexCache;
pub(crate) use resolve::resolve;
pub(crate) use string::{to_lower, to_upper};

use crate::executor::call_function;
use crate::plan::Function;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::RefCell;
use core::fmt;
use shardlab_base::Rng;
use shardlab_sql_value::error::unsupported;
use shardlab_sql_value::limits::{MAX_TEXT_BYTES, POSTGRES_MAX_TEXT_BYTES};
use shardlab_sql_value::memory::{MemoryBudget, row_bytes};
use shardlab_sql_value::{Dialect, SqlError, SqlResult, SqlState, Type, Value};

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

/// Computes one value from the arguments.
pub type ScalarFn = fn(&[Value]) -> SqlResult<Value>;
/// Returns rows with one value per output column.
pub type SetFn = fn(&[Value]) -> SqlResult<Vec<Vec<Value>>>;
/// The values of a set of rows, row by row.
pub type ValueStream = Box<dyn Iterator<Item = SqlResult<Value>>>;

/// Like [`ScalarFn`], but can reuse the patterns that earlier calls have compiled.
pub type RegexFn = fn(&[Value], &RegexCache) -> SqlResult<Value>;

/// State that the calls within one execution of a plan share.
#[derive(Clone, Debug, Default)]
pub struct CallContext {
    regexes: RegexCache,
    /// Set only at the gateway, so that a volatile function fails anywhere else.
    pub(crate) rng: Option<RefCell<Rng>>,
}

/// A column of the rows that a set-returning function yields.
#[derive(Clone, Copy, Debug)]
pub struct OutputColumn {
    pub name: &'static str,
    pub declared_type: Param,
}

/// Keeps the `BUILTINS` tables short.
const fn column(name: &'static str, declared_type: Param) -> OutputColumn {
    OutputColumn { name, declared_type }
}

/// The implementation of a [`Builtin`].
#[derive(Clone, Copy)]
pub enum Body {
    Scalar(ScalarFn),
    /// An implementation that the SQLite dialect also uses.
    Shared(Function),
    Regex(RegexFn),
    Volatile(fn(&mut Rng) -> SqlResult<Value>),
    /// A set-returning function that computes all its rows at once.
    Set {
        columns: &'static [OutputColumn],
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
    /// The number of trailing parameters that a call may omit.
    pub optional_params: usize,
    /// A NULL argument yields NULL, or no rows, without a call to the body.
    pub is_strict: bool,
    pub body: Body,
}

impl Builtin {
    const fn new(name: &'static str, params: &'static [Param], result: Param, body: Body) -> Self {
        Self { name, params, result, is_variadic: false, optional_params: 0, is_strict: true, body }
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
        columns: &'static [OutputColumn],
        rows: SetFn,
    ) -> Self {
        Self::new(name, params, columns[0].declared_type, Body::Set { columns, rows })
    }

    #[must_use]
    pub const fn variadic(self) -> Self {
        Self { is_variadic: true, ..self }
    }

    #[must_use]
    pub const fn non_strict(self) -> Self {
        Self { is_strict: false, ..self }
    }

    const fn optional(self, optional_params: usize) -> Self {
        Self { optional_params, ..self }
    }

    const fn shared(
        name: &'static str,
        params: &'static [Param],
        result: Param,
        function: Function,
    ) -> Self {
        Self::new(name, params, result, Body::Shared(function))
    }

    const fn regex(
        name: &'static str,
        params: &'static [Param],
        result: Param,
        body: RegexFn,
    ) -> Self {
        Self::new(name, params, result, Body::Regex(body))
    }

    fn skips_call(&self, args: &[Value]) -> bool {
        self.is_strict && args.iter().any(Value::is_null)
    }

    /// Calls a scalar function outside any plan. A volatile function fails.
    pub fn call(&self, args: &[Value]) -> SqlResult<Value> {
        self.call_in(&CallContext::default(), args)
    }

    pub(crate) fn call_in(&self, context: &CallContext, args: &[Value]) -> SqlResult<Value> {
        match self.body {
            Body::Set { .. } | Body::Stream(_) => Err(unsupported(format_args!(
                "set-returning function {} in this context",
                self.name
            ))),
            _ if self.skips_call(args) => Ok(Value::Null),
            Body::Scalar(body) => body(args),
            Body::Shared(function) => call_function(function, args, Dialect::Postgres),
            Body::Regex(body) => body(args, &context.regexes),
            Body::Volatile(body) => match &context.rng {
                Some(rng) => body(&mut rng.borrow_mut()),
                None => Err(unsupported(format_args!("{}() in this context", self.name))),
            },
        }
    }

    #[must_use]
    pub fn returns_set(&self) -> bool {
        matches!(self.body, Body::Set { .. } | Body::Stream(_))
    }

    pub(crate) fn output_columns(&self) -> Vec<OutputColumn> {
        match self.body {
            Body::Set { columns, .. } => columns.to_vec(),
            _ => alloc::vec![column(self.name, self.result)],
        }
    }

    /// Calls a set-returning function, and charges `memory` for the rows that it holds.
    pub(crate) fn call_set(&self, args: &[Value], memory: &MemoryBudget) -> SqlResult<ValueStream> {
        match self.body {
            Body::Set { rows, .. } if !self.skips_call(args) => {
                let rows = rows(args)?;
                rows.iter().try_for_each(|row| memory.charge(row_bytes(row)))?;
                Ok(Box::new(rows.into_iter().flatten().map(Ok)))
            }
            Body::Stream(open) if !self.skips_call(args) => open(args),
            _ => Ok(Box::new(core::iter::empty())),
        }
    }
}

/// The name and the parameters identify an overload.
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
        string::BUILTINS,
        binary::BUILTINS,
        format::BUILTINS,
        float::BUILTINS,
        numeric::BUILTINS,
        number_format::BUILTINS,
        regex::BUILTINS,
        random::BUILTINS,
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

/// The overloads of `name`, which may be an alias of another function or operator.
pub(crate) fn overloads(name: &str) -> impl Iterator<Item = &'static Builtin> {
    let name = match name {
        "ceiling" => "ceil",
        "character_length" => "char_length",
        "pow" => "power",
        "uuid_generate_v4" => "gen_random_uuid",
        "||/" => "cbrt",
        "^@" => "starts_with",
        _ => name,
    };
    builtins().filter(move |builtin| builtin.name == name)
}

/// Whether `name` is a built-in scalar or set-returning function whose result can be more than a
/// number or a truth value.
#[must_use]
pub fn can_return_text(name: &str) -> bool {
    overloads(name).any(|builtin| ![BOOL, INT, BIGINT, NUMERIC, FLOAT8].contains(&builtin.result))
}

/// Whether a builtin's name is the symbol of an operator.
pub(crate) fn is_operator(name: &str) -> bool {
    name.starts_with(|ch: char| ch.is_ascii_punctuation() && ch != '_')
}

fn invalid_parameter(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

/// Fails if a string of this many bytes would be too long. Bodies call this before they allocate.
pub(crate) fn check_length(bytes: usize) -> SqlResult<()> {
    if bytes > MAX_TEXT_BYTES {
        let message = format!("string length exceeds the maximum of {MAX_TEXT_BYTES} bytes");
        let fits_postgres = bytes <= POSTGRES_MAX_TEXT_BYTES;
        let state =
            if fits_postgres { SqlState::OutOfMemory } else { SqlState::ProgramLimitExceeded };
        return Err(SqlError::new(state, message));
    }
    Ok(())
}

/// A TEXT result.
fn text(result: &str) -> SqlResult<Value> {
    check_length(result.len())?;
    Ok(Value::text(result))
}

/// An integer result.
fn count(result: usize) -> SqlResult<Value> {
    Ok(Value::Integer(result as i64))
}
