//! Lateral joins and `generate_series` arguments.

use super::{Executor, OuterRow, PhysicalExpr, PhysicalPlan, RowFlow, RowRef, RowSink, SubPlan};
use crate::SqlState;
use crate::error::{SqlError, SqlResult};
use crate::value::Value;
use alloc::vec::Vec;

impl Executor<'_> {
    pub(super) fn lateral(
        &self,
        input: &PhysicalPlan,
        query: &SubPlan,
        width: usize,
        outer: bool,
        visit: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let mut joined: Vec<Value> = Vec::new();
        self.execute(input, &mut |left| {
            let (mut is_unmatched, mut flow) = (true, RowFlow::Continue);
            let mut join = |right: &[Value]| {
                self.charge_rows(1)?;
                is_unmatched = false;
                joined.clear();
                joined.extend_from_slice(left.values);
                joined.extend_from_slice(right);
                flow = visit(RowRef::transient(&joined))?;
                Ok(flow)
            };
            match query {
                SubPlan::Materialized(stage) => {
                    for row in self.stage_output(*stage)?.rows() {
                        if join(row)? == RowFlow::Stop {
                            break;
                        }
                    }
                }
                SubPlan::Correlated(step, _) => {
                    let outer = OuterRow { row: left.values, parent: self.outer };
                    let executor = Executor { outer: Some(&outer), ..*self };
                    executor.execute(step, &mut |row| join(row.values))?;
                }
            }
            if !is_unmatched || !outer {
                return Ok(flow);
            }
            joined.clear();
            joined.extend_from_slice(left.values);
            joined.resize(left.values.len() + width, Value::Null);
            visit(RowRef::transient(&joined))
        })
    }

    /// Start, stop and step; `None` if any is NULL.
    pub(super) fn series_bounds(&self, args: &[PhysicalExpr]) -> SqlResult<Option<[i64; 3]>> {
        let mut numbers = [1; 3];
        for (number, part) in numbers.iter_mut().zip(args) {
            *number = match self.evaluate(part, &[])? {
                Value::Null => return Ok(None),
                Value::Integer(number) => number,
                _ => return Err(SqlError::new(SqlState::UndefinedFunction, "arguments of generate_series must be integers")),
            };
        }
        if numbers[2] == 0 {
            return Err(SqlError::new(SqlState::InvalidParameterValue, "step size cannot equal zero"));
        }
        Ok(Some(numbers))
    }
}
