//! Evaluates the operations on *composite* values, which are arrays and records, that have their
//! own syntax: constructors, subscripts, slices, assignments to elements or slices, ANY and ALL.
//!
//! The binder flattens each into a [`CompositeOp`] and a list of arguments:
//!
//! | SQL            | Operation    | Arguments                                     |
//! | -------------- | ------------ | --------------------------------------------- |
//! | `a[2]`         | `Element`    | `a`, 2                                        |
//! | `a[:3]`        | `Slice`      | `a`, TRUE for the omitted bound, 3            |
//! | `SET a[2] = x` | `SetElement` | `a`, 2, `x`                                   |
//! | `x < ALL (a)`  | `Quantified` | `x`, `a`                                      |
//! | `ROW(x, y)`    | `Record`     | a record that describes the fields, `x`, `y`  |
//!
//! Values are immutable, so an assignment returns a whole new array.

use super::Executor;
use crate::functions::args::{Args, mismatch};
use crate::plan::{CompositeOp, ElementTest, Function};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_sql_value::array::SliceBounds;
use shardlab_sql_value::limits::MAX_QUANTIFIED_SEARCH_BYTES;
use shardlab_sql_value::record::require_bounded_size;
use shardlab_sql_value::{Array, Record, SqlError, SqlResult, SqlState, Type, Value, checked_like};

/// Array elements that count as one row of work.
const ELEMENTS_PER_ROW: usize = 64;

impl Executor<'_> {
    /// Counts the arrays among `args` against the limit on the rows that a statement may process.
    /// Except for subscripting, a function of an array is assumed to visit all of its elements.
    pub(super) fn charge_array_arguments(
        &self,
        function: Function,
        args: &[Value],
    ) -> SqlResult<()> {
        if matches!(function, Function::Composite(CompositeOp::Element(_))) {
            return Ok(());
        }
        args.iter()
            .filter_map(Value::as_array)
            .try_for_each(|array| self.charge_rows(array.elements.len() / ELEMENTS_PER_ROW))
    }
}

/// Applies `op` to its evaluated arguments.
pub(super) fn call(op: CompositeOp, args: &[Value]) -> SqlResult<Value> {
    Ok(match (op, args) {
        (CompositeOp::Array(item_type), _) => Array::from_items(item_type, args.to_vec())?.into(),
        (CompositeOp::Element(_) | CompositeOp::Slice(_), _) if args.iter().any(Value::is_null) => {
            Value::Null
        }
        (CompositeOp::Element(_), [Value::Array(array), subscripts @ ..]) => {
            array.element_at(&indexes(subscripts)?).cloned().unwrap_or(Value::Null)
        }
        (CompositeOp::Slice(_), [Value::Array(array), subscripts @ ..]) => {
            array.slice(&bounds(subscripts))?.into()
        }
        (
            CompositeOp::SetElement(element) | CompositeOp::SetSlice(element),
            [target, subscripts @ .., source],
        ) => assign(op, element, target, subscripts, source)?,
        (CompositeOp::Quantified { .. }, [_, Value::Null]) => Value::Null,
        (CompositeOp::Quantified { test, all }, [value, Value::Array(array)]) => {
            quantify(test, all, value, array)?
        }
        (CompositeOp::Record, [Value::Record(template), fields @ ..]) => {
            require_bounded_size(fields, &|position| template.type_at(position))?;
            Value::Record(
                Record { columns: Rc::clone(&template.columns), fields: fields.to_vec() }.into(),
            )
        }
        (CompositeOp::FieldsAreNull { negated }, [Value::Record(record)]) => {
            Value::Boolean(record.fields.iter().all(|field| field.is_null() != negated))
        }
        // The record itself is NULL.
        (CompositeOp::FieldsAreNull { negated }, _) => Value::Boolean(!negated),
        _ => return Err(mismatch(/* position */ 0, "array")),
    })
}

fn indexes(subscripts: &[Value]) -> SqlResult<Vec<i64>> {
    (0..subscripts.len()).map(|pos| subscripts.int(pos)).collect()
}

/// The lower and upper bound of each dimension. An omitted bound is not an integer, and so is
/// `None`.
fn bounds(subscripts: &[Value]) -> Vec<SliceBounds> {
    let pairs = subscripts.chunks(2);
    pairs.map(|pair| SliceBounds { lower: pair.int(0).ok(), upper: pair.int(1).ok() }).collect()
}

/// A copy of the array `target` with an element or slice replaced. A NULL target counts as empty.
fn assign(
    op: CompositeOp,
    element_type: Type,
    target: &Value,
    subscripts: &[Value],
    source: &Value,
) -> SqlResult<Value> {
    if subscripts.iter().any(Value::is_null) {
        let message = "array subscript in assignment must not be null";
        return Err(SqlError::new(SqlState::NullValueNotAllowed, message));
    }
    let empty = Array::new(element_type, Vec::new());
    let array = target.as_array().unwrap_or(&empty);
    match (op, source) {
        (CompositeOp::SetElement(_), _) => array.with_element(&indexes(subscripts)?, source),
        (_, Value::Array(source)) => array.with_slice(&bounds(subscripts), &source.elements),
        _ => Ok(array.clone()),
    }
    .map(Value::from)
}

/// Evaluates ALL if `all` is set, and otherwise ANY. One false test decides ALL, and one true test
/// decides ANY. Without such a test, a NULL one makes the result NULL.
fn quantify(test: ElementTest, all: bool, value: &Value, array: &Array) -> SqlResult<Value> {
    let mut result = Value::Boolean(all);
    // A comparison stops at the end of the element, but any other test may read all of `value`.
    let bytes_per_test =
        if matches!(test, ElementTest::Compare(_)) { 0 } else { value.size_bytes() };
    let mut searched_bytes = 0;
    for element in &array.elements {
        searched_bytes += bytes_per_test;
        if searched_bytes > MAX_QUANTIFIED_SEARCH_BYTES {
            let message =
                format!("ANY or ALL searches more than {MAX_QUANTIFIED_SEARCH_BYTES} bytes");
            return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
        }
        match test_element(test, &[value.clone(), element.clone()])? {
            Value::Boolean(truth) if truth != all => return Ok(Value::Boolean(truth)),
            Value::Null => result = Value::Null,
            _ => {}
        }
    }
    Ok(result)
}

fn test_element(test: ElementTest, operands: &[Value; 2]) -> SqlResult<Value> {
    Ok(match test {
        ElementTest::Builtin(builtin) => builtin.call(operands)?,
        _ if operands.iter().any(Value::is_null) => Value::Null,
        ElementTest::Compare(op) => Value::Boolean(op.holds(operands[0].cmp(&operands[1]))),
        ElementTest::Like(options) => {
            let (text, pattern) = (operands.text(0)?, operands.text(1)?);
            let escape = Some('\\');
            let is_match = checked_like(text, pattern, escape, options.case_insensitive)?;
            Value::Boolean(is_match != options.negated)
        }
    })
}
