//! Aggregates that need all of a group's input in order, such as `array_agg` and percentiles.
//!
//! Such an aggregate has no small running state, so it buffers the arguments and sort keys of every
//! row. At the end, it sorts them, drops duplicates for DISTINCT, and computes its result. For
//! example, `percentile_cont(0.5)` of 30, 10, 20 and 40 lies halfway between the two middle values,
//! and is 25. The planner brings each group to one node first.

use super::window::compare_keys;
use super::{Executor, KeyInterner, PhysicalAggregate, regression};
use crate::plan::Aggregate;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::array::subscript_error;
use shardlab_sql_value::memory::{row_bytes, values_bytes};
use shardlab_sql_value::operator::BinaryOp;
use shardlab_sql_value::{
    Array, Dialect, SqlError, SqlResult, SqlState, Type, Value, binary_op, cast,
};

/// An input is held in the buffer, in the result while that is built, and in the finished result.
const COPIES_PER_INPUT: u64 = 3;

/// What one input row contributes.
#[derive(Clone, Debug)]
pub(super) struct BufferedInput {
    /// The call's arguments. The second is NULL if the call has only one.
    args: [Value; 2],
    sort_keys: Vec<Value>,
}

impl Executor<'_> {
    pub(super) fn buffer_input(
        &self,
        call: &PhysicalAggregate,
        first: Value,
        row: &[Value],
    ) -> SqlResult<BufferedInput> {
        let second = match &call.second_argument {
            Some(argument) => self.evaluate(argument, row)?,
            None => Value::Null,
        };
        let sort_keys = call.order_by.iter().map(|key| self.evaluate(&key.expr, row));
        let sort_keys = sort_keys.collect::<SqlResult<Vec<_>>>()?;
        let args = [first, second];
        self.charge_memory(COPIES_PER_INPUT * values_bytes(&args) + row_bytes(&sort_keys))?;
        Ok(BufferedInput { args, sort_keys })
    }
}

/// The arguments of the inputs in the call's order, without duplicates if it has DISTINCT.
fn sorted<'i>(call: &PhysicalAggregate, inputs: &'i [BufferedInput]) -> Vec<&'i [Value; 2]> {
    let mut inputs: Vec<_> = inputs.iter().collect();
    inputs.sort_by(|left, right| compare_keys(&left.sort_keys, &right.sort_keys, &call.order_by));
    if call.distinct {
        // Where there are sort keys, they hold the arguments from before any conversion to JSON.
        let mut seen = KeyInterner::default();
        inputs.retain(|input| {
            let key = if input.sort_keys.is_empty() { &input.args[..] } else { &input.sort_keys };
            seen.intern(key).is_new
        });
    }
    inputs.into_iter().map(|input| &input.args).collect()
}

/// Computes the aggregate for one group.
pub(super) fn result(
    call: &PhysicalAggregate,
    inputs: &[BufferedInput],
    dialect: Dialect,
) -> SqlResult<Value> {
    let mut inputs = sorted(call, inputs);
    if call.function.is_ordered_set() || call.function == Aggregate::StringAgg {
        inputs.retain(|[value, _]| !value.is_null());
    }
    let values: Vec<Value> = inputs.iter().map(|[value, _]| value.clone()).collect();
    match call.function {
        Aggregate::Regression(statistic) => regression::compute(statistic, &inputs),
        _ if inputs.is_empty() => Ok(Value::Null),
        Aggregate::ArrayAgg(item_type) => array_agg(item_type, values),
        Aggregate::JsonAgg { result, is_multiline } => {
            cast(&json_array(&values, is_multiline), result, dialect)
        }
        Aggregate::JsonObjectAgg(result) => cast(&json_object(&inputs)?, result, dialect),
        Aggregate::Mode => {
            // PostgreSQL returns the first of equally frequent values, but `max_by_key` returns the
            // last, so the runs are reversed.
            let runs = values.chunk_by(|left, right| left == right).rev();
            Ok(runs.max_by_key(|run| run.len()).map_or(Value::Null, |run| run[0].clone()))
        }
        Aggregate::Percentile { continuous, input } => {
            // The second argument is the same in every row: a fraction, or an array of them.
            let [_, requested] = inputs[0];
            let compute = |fraction: &Value| percentile(&values, fraction, continuous);
            match requested {
                Value::Array(fractions) => fractions.try_map(input, compute).map(Value::from),
                fraction => compute(fraction),
            }
        }
        _ => Ok(string_agg(&inputs, call.second_argument.is_some(), dialect)),
    }
}

fn string_agg(inputs: &[&[Value; 2]], has_delimiter: bool, dialect: Dialect) -> Value {
    let comma = Value::text(",");
    // Each value is preceded by its own row's delimiter, except the first.
    let parts = inputs
        .iter()
        .flat_map(|[value, delimiter]| [if has_delimiter { delimiter } else { &comma }, value])
        .skip(1);
    if matches!(inputs[0], [Value::Bytes(_), _]) && !dialect.is_sqlite() {
        let bytes =
            parts.flat_map(|part| if let Value::Bytes(bytes) = part { &**bytes } else { &[] });
        return Value::Bytes(bytes.copied().collect());
    }
    Value::text(&parts.map(|part| part.to_text(dialect)).collect::<String>())
}

fn array_agg(item_type: Type, items: Vec<Value>) -> SqlResult<Value> {
    if item_type.is_array() && items.iter().any(Value::is_null) {
        return Err(SqlError::new(SqlState::NullValueNotAllowed, "cannot accumulate null arrays"));
    }
    if items[0].as_array().is_some_and(|array| array.elements.is_empty()) {
        return Err(subscript_error("cannot accumulate empty arrays"));
    }
    Array::from_items(item_type, items).map(Value::from)
}

/// The binder has applied `to_json` to the arguments of the JSON aggregates.
fn json_text(value: &Value) -> &str {
    if let Value::Json(text) = value { text } else { "null" }
}

fn json_array(items: &[Value], is_multiline: bool) -> Value {
    let delimiter = |item: &Value| if is_multiline && !item.is_null() { ", \n " } else { ", " };
    let parts = items.iter().flat_map(|item| [delimiter(item), json_text(item)]).skip(1);
    Value::text(&format!("[{}]", parts.collect::<String>()))
}

fn json_object(pairs: &[&[Value; 2]]) -> SqlResult<Value> {
    let members = pairs.iter().map(|[key, value]| {
        let (key, value) = (json_text(key), json_text(value));
        if key == "null" || key.starts_with(['[', '{']) {
            let message = "key value must be a scalar and not null";
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        // A number or a boolean becomes a string when it is a key.
        let quote = if key.starts_with('"') { "" } else { "\"" };
        Ok(format!("{quote}{key}{quote} : {value}"))
    });
    Ok(Value::text(&format!("{{ {} }}", members.collect::<SqlResult<Vec<_>>>()?.join(", "))))
}

/// The value at `fraction` of the way through `sorted`, which must not be empty. A continuous
/// percentile interpolates between two neighbors, and a discrete one picks an input.
fn percentile(sorted: &[Value], fraction: &Value, continuous: bool) -> SqlResult<Value> {
    let Value::Real(fraction) = *fraction else { return Ok(Value::Null) };
    if !(0.0..=1.0).contains(&fraction) {
        let message = format!("percentile value {fraction} is not between 0 and 1");
        return Err(SqlError::new(SqlState::NumericValueOutOfRange, message));
    }
    if !continuous {
        let rank = libm::ceil(fraction * sorted.len() as f64) as usize;
        return Ok(sorted[rank.saturating_sub(1)].clone());
    }
    let position = fraction * (sorted.len() - 1) as f64;
    let (low, weight) = (&sorted[position as usize], position - libm::floor(position));
    if weight == 0.0 {
        return Ok(low.clone());
    }
    let apply = |op, left: &Value, right: &Value| binary_op(op, left, right, Dialect::Postgres);
    let gap = apply(BinaryOp::Subtract, &sorted[position as usize + 1], low)?;
    apply(BinaryOp::Add, low, &apply(BinaryOp::Multiply, &gap, &Value::Real(weight))?)
}
