//! Runs set-returning functions, such as `generate_series` and `unnest`, as a source of rows.
//!
//! Several functions run in lockstep, and the shorter results are padded with NULLs. For example,
//! `generate_series(1, 2)` beside `unnest(ARRAY['a'])` gives the rows `(1, 'a')` and `(2, NULL)`.

use super::{Executor, PhysicalExpr, RowFlow, RowRef, RowSink};
use crate::functions::{Body, ValueStream};
use crate::plan::SetReturningCall;
use alloc::boxed::Box;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlResult, Value};

/// The remaining output of one call.
struct CallStream {
    /// The values of all rows, one row after another.
    values: ValueStream,
    /// The number of values in each row.
    width: usize,
}

impl Executor<'_> {
    /// `with_ordinality` appends a column that numbers the rows from 1.
    pub(super) fn scan_functions(
        &self,
        calls: &[PhysicalExpr],
        with_ordinality: bool,
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let mut streams =
            calls.iter().map(|call| self.open_stream(call)).collect::<SqlResult<Vec<_>>>()?;
        let (mut row, mut ordinal) = (Vec::new(), 0);
        while read_row(&mut streams, &mut row)? {
            ordinal += 1;
            if with_ordinality {
                row.push(Value::Integer(ordinal));
            }
            self.charge_rows(1)?;
            if sink(RowRef::transient(&row))? == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        Ok(RowFlow::Continue)
    }

    /// The number of rows of a call, if that is known without generating them.
    pub(crate) fn known_row_count(&self, call: &PhysicalExpr) -> Option<u64> {
        // Only a lazy stream can be opened without computing its rows.
        if !matches!(call.as_set_call()?.builtin.body, Body::Stream(_)) {
            return None;
        }
        let (lower_bound, upper_bound) = self.open_stream(call).ok()?.values.size_hint();
        // A lower bound of 0 is also what an iterator of unknown length reports.
        let is_known = lower_bound > 0 || upper_bound == Some(0);
        // The cap makes the result the same on 32-bit targets.
        is_known.then_some(u32::try_from(lower_bound).unwrap_or(u32::MAX).into())
    }

    /// Starts a call. A scalar expression yields one row.
    fn open_stream(&self, call: &PhysicalExpr) -> SqlResult<CallStream> {
        let Some(SetReturningCall { builtin, args }) = call.as_set_call() else {
            let values = Box::new(core::iter::once(self.evaluate(call, &[])));
            return Ok(CallStream { values, width: 1 });
        };
        let args = args.iter().map(|arg| self.evaluate(arg, &[])).collect::<SqlResult<Vec<_>>>()?;
        self.require_working_memory(&args)?;
        let values = builtin.call_set(&args, &self.meter.memory)?;
        Ok(CallStream { values, width: builtin.output_columns().len() })
    }
}

/// Fills `row` with the next values of all streams. Returns false if they have all ended.
fn read_row(streams: &mut [CallStream], row: &mut Vec<Value>) -> SqlResult<bool> {
    row.clear();
    let mut has_value = false;
    for stream in streams {
        for _ in 0..stream.width {
            let value = stream.values.next().transpose()?;
            has_value |= value.is_some();
            row.push(value.unwrap_or(Value::Null));
        }
    }
    Ok(has_value)
}
