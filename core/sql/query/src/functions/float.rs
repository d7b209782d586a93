//! Mathematical functions on DOUBLE PRECISION.
//!
//! Where IEEE 754 would return NaN, or overflow to infinity, PostgreSQL usually raises an error, so
//! most entries wrap their function in a check. `double_double` supplies the functions for which
//! `libm` would differ from PostgreSQL in the last digit.

use super::args::Args;
use super::numeric::{check_log_domain, check_power_domain, check_sqrt_domain, width_bucket};
use super::{Builtin, FLOAT8, INT, ScalarFn, double_double};
use crate::plan::Function;
use core::f64::consts::PI;
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Value};

const RADIANS_PER_DEGREE: f64 = PI / 180.0;

const fn unary(name: &'static str, body: ScalarFn) -> Builtin {
    Builtin::scalar(name, &[FLOAT8], FLOAT8, body)
}

pub(super) static BUILTINS: &[Builtin] = &[
    Builtin::shared("round", &[FLOAT8], FLOAT8, Function::Round),
    Builtin::shared("trunc", &[FLOAT8], FLOAT8, Function::Trunc),
    Builtin::shared("floor", &[FLOAT8], FLOAT8, Function::Floor),
    Builtin::shared("ceil", &[FLOAT8], FLOAT8, Function::Ceil),
    Builtin::shared("sign", &[FLOAT8], FLOAT8, Function::Sign),
    Builtin::scalar("pi", &[], FLOAT8, |_| Ok(Value::Real(PI))),
    Builtin::scalar("power", &[FLOAT8, FLOAT8], FLOAT8, power),
    Builtin::scalar("^", &[FLOAT8, FLOAT8], FLOAT8, power),
    Builtin::scalar("atan2", &[FLOAT8, FLOAT8], FLOAT8, |args| {
        Ok(Value::Real(double_double::atan2(args.float(0)?, args.float(1)?)))
    }),
    Builtin::scalar("width_bucket", &[FLOAT8, FLOAT8, FLOAT8, INT], INT, width_bucket),
    unary("sqrt", sqrt),
    unary("|/", sqrt),
    unary("cbrt", |args| apply(args, libm::cbrt)),
    unary("exp", |args| range_checked(args, double_double::exp(args.float(0)?))),
    unary("ln", |args| logarithm(args, double_double::ln)),
    unary("log", |args| logarithm(args, double_double::log10)),
    unary("log10", |args| logarithm(args, double_double::log10)),
    unary("degrees", |args| range_checked(args, args.float(0)? / RADIANS_PER_DEGREE)),
    unary("radians", |args| range_checked(args, args.float(0)? * RADIANS_PER_DEGREE)),
    unary("cot", |args| apply(args, |angle| 1.0 / double_double::tan(angle))),
    unary("sin", |args| apply(args, double_double::sin)),
    unary("cos", |args| apply(args, double_double::cos)),
    unary("tan", |args| apply(args, double_double::tan)),
    unary("asin", |args| apply(args, double_double::asin)),
    unary("acos", |args| apply(args, double_double::acos)),
    unary("atan", |args| apply(args, |number| double_double::atan2(number, 1.0))),
    unary("sinh", |args| apply(args, libm::sinh)),
    unary("cosh", |args| apply(args, libm::cosh)),
    unary("tanh", |args| apply(args, libm::tanh)),
    unary("asinh", |args| apply(args, libm::asinh)),
    unary("atanh", |args| apply(args, libm::atanh)),
    unary("acosh", |args| {
        apply(args, |number| if number < 1.0 { f64::NAN } else { libm::acosh(number) })
    }),
];

fn out_of_range(message: &str) -> SqlResult<Value> {
    Err(SqlError::new(SqlState::NumericValueOutOfRange, message))
}

/// Applies `function` to the only argument. Fails outside its domain, where it returns NaN.
fn apply(args: &[Value], function: fn(f64) -> f64) -> SqlResult<Value> {
    let number = args.float(0)?;
    let result = function(number);
    if result.is_nan() && !number.is_nan() {
        out_of_range("input is out of range")
    } else {
        Ok(Value::Real(result))
    }
}

/// Rejects an infinite or zero result of finite, nonzero arguments.
fn range_checked(args: &[Value], result: f64) -> SqlResult<Value> {
    let is_finite_nonzero =
        |arg: &Value| matches!(arg, Value::Real(number) if number.is_finite() && *number != 0.0);
    let is_checked = args.iter().all(is_finite_nonzero);
    if is_checked && result.is_infinite() {
        out_of_range("value out of range: overflow")
    } else if is_checked && result == 0.0 {
        out_of_range("value out of range: underflow")
    } else {
        Ok(Value::Real(result))
    }
}

fn sqrt(args: &[Value]) -> SqlResult<Value> {
    check_sqrt_domain(&args[0])?;
    apply(args, libm::sqrt)
}

fn logarithm(args: &[Value], function: fn(f64) -> f64) -> SqlResult<Value> {
    check_log_domain(&args[0])?;
    apply(args, function)
}

fn power(args: &[Value]) -> SqlResult<Value> {
    let exponent = args.float(1)?;
    let is_fractional_power = libm::floor(exponent) < exponent;
    check_power_domain(args, is_fractional_power)?;
    range_checked(args, double_double::pow(args.float(0)?, exponent))
}
