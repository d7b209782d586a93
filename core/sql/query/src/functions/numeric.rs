//! Mathematical functions on integers and NUMERIC. The exact arithmetic itself is in `Decimal`; the
//! bodies here add PostgreSQL's checks of the arguments, some of which `float` shares.

use super::args::Args;
use super::{BIGINT, Builtin, INT, NUMERIC, Param};
use crate::plan::Function;
use core::cmp::Ordering;
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{
    Decimal, Dialect, RoundingMode, SqlError, SqlResult, SqlState, Type, Value, cast,
};

const SMALLINT: Param = Param::Of(Type::SmallInt);

pub(super) static BUILTINS: &[Builtin] = &[
    Builtin::shared("round", &[NUMERIC], NUMERIC, Function::Round),
    Builtin::shared("round", &[NUMERIC, INT], NUMERIC, Function::Round),
    Builtin::shared("trunc", &[NUMERIC], NUMERIC, Function::Trunc),
    Builtin::shared("trunc", &[NUMERIC, INT], NUMERIC, Function::Trunc),
    Builtin::shared("floor", &[NUMERIC], NUMERIC, Function::Floor),
    Builtin::shared("ceil", &[NUMERIC], NUMERIC, Function::Ceil),
    Builtin::shared("sign", &[NUMERIC], NUMERIC, Function::Sign),
    Builtin::shared("mod", &[SMALLINT, SMALLINT], SMALLINT, Function::Mod),
    Builtin::shared("mod", &[INT, INT], INT, Function::Mod),
    Builtin::shared("mod", &[BIGINT, BIGINT], BIGINT, Function::Mod),
    Builtin::shared("mod", &[NUMERIC, NUMERIC], NUMERIC, Function::Mod),
    Builtin::scalar("#", &[SMALLINT, SMALLINT], SMALLINT, xor),
    Builtin::scalar("#", &[INT, INT], INT, xor),
    Builtin::scalar("#", &[BIGINT, BIGINT], BIGINT, xor),
    Builtin::scalar("<<", &[SMALLINT, INT], SMALLINT, |args| {
        shift(args, |number, distance| ((number << (distance % 32)) as i16).into())
    }),
    Builtin::scalar("<<", &[INT, INT], INT, |args| {
        shift(args, |number, distance| ((number << (distance % 32)) as i32).into())
    }),
    Builtin::scalar("<<", &[BIGINT, INT], BIGINT, |args| shift(args, i64::wrapping_shl)),
    Builtin::scalar(">>", &[SMALLINT, INT], SMALLINT, |args| {
        shift(args, |number, distance| number >> (distance % 32))
    }),
    Builtin::scalar(">>", &[INT, INT], INT, |args| {
        shift(args, |number, distance| number >> (distance % 32))
    }),
    Builtin::scalar(">>", &[BIGINT, INT], BIGINT, |args| shift(args, i64::wrapping_shr)),
    Builtin::scalar("sqrt", &[NUMERIC], NUMERIC, sqrt),
    Builtin::scalar("exp", &[NUMERIC], NUMERIC, |args| args.decimal(0)?.exp().map(Value::Numeric)),
    Builtin::scalar("ln", &[NUMERIC], NUMERIC, |args| positive(args, 0)?.ln().map(Value::Numeric)),
    Builtin::scalar("log10", &[NUMERIC], NUMERIC, log),
    Builtin::scalar("log", &[NUMERIC], NUMERIC, log),
    Builtin::scalar("log", &[NUMERIC, NUMERIC], NUMERIC, log),
    Builtin::scalar("power", &[NUMERIC, NUMERIC], NUMERIC, power),
    Builtin::scalar("^", &[NUMERIC, NUMERIC], NUMERIC, power),
    Builtin::scalar("div", &[NUMERIC, NUMERIC], NUMERIC, div),
    Builtin::scalar("gcd", &[INT, INT], INT, |args| narrow(&gcd(args)?, Type::Integer)),
    Builtin::scalar("gcd", &[BIGINT, BIGINT], BIGINT, |args| narrow(&gcd(args)?, Type::BigInt)),
    Builtin::scalar("gcd", &[NUMERIC, NUMERIC], NUMERIC, gcd),
    Builtin::scalar("lcm", &[INT, INT], INT, |args| narrow(&lcm(args)?, Type::Integer)),
    Builtin::scalar("lcm", &[BIGINT, BIGINT], BIGINT, |args| narrow(&lcm(args)?, Type::BigInt)),
    Builtin::scalar("lcm", &[NUMERIC, NUMERIC], NUMERIC, lcm),
    Builtin::scalar("factorial", &[BIGINT], NUMERIC, factorial),
    Builtin::scalar("scale", &[NUMERIC], INT, |args| super::count(args.decimal(0)?.scale())),
    Builtin::scalar("min_scale", &[NUMERIC], INT, |args| {
        super::count(args.decimal(0)?.min_scale())
    }),
    Builtin::scalar("trim_scale", &[NUMERIC], NUMERIC, trim_scale),
    Builtin::scalar("width_bucket", &[NUMERIC, NUMERIC, NUMERIC, INT], INT, width_bucket),
];

/// Converts a result to an integer type, and fails if it does not fit.
fn narrow(number: &Value, data_type: Type) -> SqlResult<Value> {
    cast(number, data_type, Dialect::Postgres)
}

fn division_by_zero() -> SqlError {
    SqlError::new(SqlState::DivisionByZero, "division by zero")
}

fn xor(args: &[Value]) -> SqlResult<Value> {
    Ok(Value::Integer(args.int(0)? ^ args.int(1)?))
}

/// PostgreSQL uses the processor's shifts, which reduce the distance modulo the word size. That is
/// 32 even for SMALLINT, because C promotes it first.
fn shift(args: &[Value], apply: fn(i64, u32) -> i64) -> SqlResult<Value> {
    Ok(Value::Integer(apply(args.int(0)?, args.int(1)? as u32)))
}

/// NaN counts as positive.
fn sign(number: &Value) -> Ordering {
    number.cmp(&Value::Integer(0))
}

pub(super) fn check_sqrt_domain(number: &Value) -> SqlResult<()> {
    if sign(number).is_lt() {
        let message = "cannot take square root of a negative number";
        return Err(SqlError::new(SqlState::InvalidArgumentForPowerFunction, message));
    }
    Ok(())
}

pub(super) fn check_log_domain(number: &Value) -> SqlResult<()> {
    let message = match sign(number) {
        Ordering::Less => "cannot take logarithm of a negative number",
        Ordering::Equal => "cannot take logarithm of zero",
        Ordering::Greater => return Ok(()),
    };
    Err(SqlError::new(SqlState::InvalidArgumentForLogarithm, message))
}

/// Checks the base and the exponent, which are the two `args`.
pub(super) fn check_power_domain(args: &[Value], is_fractional_power: bool) -> SqlResult<()> {
    let message = match sign(&args[0]) {
        Ordering::Equal if sign(&args[1]).is_lt() => "zero raised to a negative power is undefined",
        Ordering::Less if is_fractional_power => {
            "a negative number raised to a non-integer power yields a complex result"
        }
        _ => return Ok(()),
    };
    Err(SqlError::new(SqlState::InvalidArgumentForPowerFunction, message))
}

fn sqrt(args: &[Value]) -> SqlResult<Value> {
    check_sqrt_domain(&args[0])?;
    args.decimal(0)?.sqrt().map(Value::Numeric)
}

/// An argument of a logarithm, which must be positive.
fn positive(args: &[Value], pos: usize) -> SqlResult<Decimal> {
    check_log_domain(&args[pos])?;
    args.decimal(pos)
}

/// `log([base,] number)`, where the base defaults to 10.
fn log(args: &[Value]) -> SqlResult<Value> {
    let base = if args.len() == 2 { positive(args, 0)? } else { Decimal::from(10) };
    let number = positive(args, args.len() - 1)?;
    if base == Decimal::from(1) {
        Err(division_by_zero())
    } else {
        number.log(&base).map(Value::Numeric)
    }
}

fn power(args: &[Value]) -> SqlResult<Value> {
    let exponent = args.decimal(1)?;
    let is_fractional_power = exponent.min_scale() > 0;
    check_power_domain(args, is_fractional_power)?;
    args.decimal(0)?.power(&exponent).map(Value::Numeric)
}

fn div(args: &[Value]) -> SqlResult<Value> {
    let divisor = args.decimal(1)?;
    if divisor.is_zero() {
        return Err(division_by_zero());
    }
    args.decimal(0)?.div_trunc(&divisor).map(Value::Numeric)
}

fn gcd(args: &[Value]) -> SqlResult<Value> {
    args.decimal(0)?.gcd(&args.decimal(1)?).map(Value::Numeric)
}

fn lcm(args: &[Value]) -> SqlResult<Value> {
    let (left, right) = (args.decimal(0)?, args.decimal(1)?);
    let divisor = left.gcd(&right)?;
    if divisor.is_zero() {
        return Ok(Value::Numeric(divisor));
    }
    // lcm(a, b) = |a / gcd(a, b) * b|. Dividing first keeps the intermediate result small.
    let multiple = Decimal::binary_op(BinaryOp::Multiply, &left.div_trunc(&divisor)?, &right)?;
    multiple.abs().rounded(divisor.scale() as i64, RoundingMode::Nearest).map(Value::Numeric)
}

fn factorial(args: &[Value]) -> SqlResult<Value> {
    if args.int(0)? < 0 {
        let message = "factorial of a negative number is undefined";
        return Err(SqlError::new(SqlState::NumericValueOutOfRange, message));
    }
    let multiply =
        |product, factor: i64| Decimal::binary_op(BinaryOp::Multiply, &product, &factor.into());
    (2..=args.int(0)?).try_fold(Decimal::from(1), multiply).map(Value::Numeric)
}

fn trim_scale(args: &[Value]) -> SqlResult<Value> {
    let number = args.decimal(0)?;
    number.rounded(number.min_scale() as i64, RoundingMode::Nearest).map(Value::Numeric)
}

/// `width_bucket(operand, first, last, count)` divides the range from `first` to `last` into
/// `count` equal buckets, and returns the number of the one that holds `operand`. The buckets 0 and
/// `count + 1` lie before and after the range. Takes either NUMERIC or DOUBLE PRECISION arguments.
pub(super) fn width_bucket(args: &[Value]) -> SqlResult<Value> {
    let (operand, first, last, count) = (&args[0], &args[1], &args[2], args.int(3)?);
    let error =
        |message| Err(SqlError::new(SqlState::InvalidArgumentForWidthBucketFunction, message));
    let is_infinite = |bound: &Value| matches!(bound, Value::Real(number) if number.is_infinite());
    // The range may descend, so "before" means this ordering instead of `Less`.
    let direction = first.cmp(last);
    if count <= 0 {
        return error("count must be greater than zero");
    }
    if args.contains(&Value::Real(f64::NAN)) {
        return error("operand, lower bound, and upper bound cannot be NaN");
    }
    if is_infinite(first) || is_infinite(last) {
        return error("lower and upper bounds must be finite");
    }
    if direction.is_eq() {
        return error("lower bound cannot equal upper bound");
    }
    let is_before = |bound: &Value| operand.cmp(bound) == direction;
    let bucket = if is_before(first) {
        Value::Integer(0)
    } else if !is_before(last) {
        Value::Integer(count + 1)
    } else {
        // floor((operand - first) * count / (last - first) + 1)
        let apply = |op, left: &Value, right: &Value| {
            shardlab_sql_value::binary_op(op, left, right, Dialect::Postgres)
        };
        let offset = apply(BinaryOp::Subtract, operand, first)?;
        let scaled_offset = apply(BinaryOp::Multiply, &offset, &Value::Integer(count))?;
        let width = apply(BinaryOp::Subtract, last, first)?;
        let buckets_before = apply(BinaryOp::Divide, &scaled_offset, &width)?;
        let position = apply(BinaryOp::Add, &buckets_before, &Value::Integer(1))?;
        shardlab_sql_value::rounded(&position, None, RoundingMode::Floor, Dialect::Postgres)?
    };
    narrow(&bucket, Type::Integer)
}
