//! `generate_series(start, stop [, step])` for numbers and timestamps. Its rows are computed on
//! demand, so a long series takes no memory and a LIMIT can end it early.

use super::{BIGINT, Body, Builtin, INT, NUMERIC, Param, ValueStream};
use alloc::boxed::Box;
use core::iter::successors;
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{
    Dialect, Interval, SqlError, SqlResult, SqlState, Type, Value, binary_op,
};

const TIMESTAMP: Param = Param::Of(Type::Timestamp);
const TIMESTAMPTZ: Param = Param::Of(Type::TimestampTz);
const INTERVAL: Param = Param::Of(Type::Interval);

const fn series(params: &'static [Param]) -> Builtin {
    Builtin::new("generate_series", params, params[0], Body::Stream(generate_series))
}

pub(super) static BUILTINS: &[Builtin] = &[
    series(&[INT, INT]),
    series(&[INT, INT, INT]),
    series(&[BIGINT, BIGINT]),
    series(&[BIGINT, BIGINT, BIGINT]),
    series(&[NUMERIC, NUMERIC]),
    series(&[NUMERIC, NUMERIC, NUMERIC]),
    series(&[TIMESTAMPTZ, TIMESTAMPTZ, INTERVAL]),
    series(&[TIMESTAMP, TIMESTAMP, INTERVAL]),
];

fn generate_series(args: &[Value]) -> SqlResult<ValueStream> {
    let (start, stop) = (args[0].clone(), args[1].clone());
    let step = args.get(2).cloned().unwrap_or(Value::Integer(1));
    let zero =
        if step.is_temporal() { Value::Interval(Interval::default()) } else { Value::Integer(0) };
    // A value is past `stop` if it compares with `stop` as the step does with zero.
    let direction = step.cmp(&zero);
    if direction.is_eq() {
        return Err(SqlError::new(SqlState::InvalidParameterValue, "step size cannot equal zero"));
    }
    if let (Value::Integer(start), Value::Integer(stop), Value::Integer(step)) =
        (&start, &stop, &step)
    {
        return Ok(integer_series((*start).into(), (*stop).into(), (*step).into()));
    }
    let values = successors(Some(Ok(start)), move |previous: &SqlResult<Value>| {
        Some(binary_op(BinaryOp::Add, previous.as_ref().ok()?, &step, Dialect::Postgres))
    });
    // An overflow is passed on as the last item, so that it fails the query.
    let is_past_stop = move |value: &Value| value.cmp(&stop) == direction;
    Ok(Box::new(values.take_while(move |next| !next.as_ref().is_ok_and(&is_past_stop))))
}

/// Unlike the general series, this one knows its length, which row estimates use. It computes in
/// 128 bits, so that bounds near the limits of BIGINT do not overflow.
fn integer_series(start: i128, stop: i128, step: i128) -> ValueStream {
    // This is the number of whole steps plus one for `start`. Adding before dividing makes it 0 if
    // `stop` lies just behind `start`, where a quotient that is rounded towards zero would give 1.
    let count = ((stop - start + step) / step).max(0);
    Box::new((0..count).map(move |index| Ok(Value::Integer((start + index * step) as i64))))
}
