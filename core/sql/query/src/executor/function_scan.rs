//! Runs set-returning functions in lockstep, padding the shorter results with NULLs.

use super::{Executor, PhysicalExpr, RowFlow, RowRef, RowSink};
use crate::functions::{Body, ValueStream};
use alloc::boxed::Box;
use alloc::vec::Vec;
use shardlab_sql_value::{SqlResult, Value};

impl Executor<'_> {
    pub(super) fn scan_functions(
        &self,
        calls: &[PhysicalExpr],
        with_ordinality: bool,
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let mut streams =
            calls.iter().map(|it| self.open_stream(it)).collect::<SqlResult<Vec<_>>>()?;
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
        call.as_set_call().filter(|(builtin, _)| matches!(builtin.body, Body::Stream(_)))?;
        let (count, upper_bound) = self.open_stream(call).ok()?.0.size_hint();
        // The cap makes the result the same on 32-bit targets.
        (count > 0 || upper_bound == Some(0))
            .then_some(u32::try_from(count).unwrap_or(u32::MAX).into())
    }

    /// Returns the values and the number of them in each row. A scalar expression yields one row.
    fn open_stream(&self, call: &PhysicalExpr) -> SqlResult<(ValueStream, usize)> {
        let Some((builtin, args)) = call.as_set_call() else {
            return Ok((Box::new(core::iter::once(self.evaluate(call, &[]))), 1));
        };
        let args = args.iter().map(|it| self.evaluate(it, &[])).collect::<SqlResult<Vec<_>>>()?;
        self.require_working_memory(&args)?;
        Ok((builtin.call_set(&args, &self.meter.memory)?, builtin.output_columns().len()))
    }
}

/// Returns false if all streams have ended.
fn read_row(streams: &mut [(ValueStream, usize)], row: &mut Vec<Value>) -> SqlResult<bool> {
    row.clear();
    let mut has_value = false;
    for (stream, width) in streams {
        for _ in 0..*width {
            let value = stream.next().transpose()?;
            has_value |= value.is_some();
            row.push(value.unwrap_or(Value::Null));
        }
    }
    Ok(has_value)
}
