//! UNION, EXCEPT and INTERSECT.
//!
//! UNION streams its inputs one after another, and without ALL skips the rows that it has already
//! emitted. EXCEPT and INTERSECT count how often each distinct row occurs in the first input, and
//! adjust that count by its occurrences in each later input. For example, a row that occurs three
//! times on the left and once on the right is returned once by INTERSECT ALL, twice by EXCEPT ALL,
//! and not at all by EXCEPT. Two NULLs count as equal here.

use super::{Executor, Interned, KeyInterner, PhysicalPlan, RowFlow, RowRef, RowSink};
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{SetKind, SetOperator};
use shardlab_sql_value::SqlResult;

impl Executor<'_> {
    pub(super) fn set_operation(
        &self,
        operator: SetOperator,
        inputs: &[PhysicalPlan],
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        match operator.kind {
            SetKind::Union => self.union(operator, inputs, sink),
            SetKind::Except | SetKind::Intersect => {
                self.except_or_intersect(operator, inputs, sink)
            }
        }
    }

    fn union(
        &self,
        operator: SetOperator,
        inputs: &[PhysicalPlan],
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let mut seen = KeyInterner::default();
        for input in inputs {
            let flow = self.execute(input, &mut |row| {
                let is_emitted = operator.all || self.remember_key(&mut seen, row.values)?;
                if is_emitted { sink(row) } else { Ok(RowFlow::Continue) }
            })?;
            if flow == RowFlow::Stop {
                return Ok(RowFlow::Stop);
            }
        }
        Ok(RowFlow::Continue)
    }

    fn except_or_intersect(
        &self,
        operator: SetOperator,
        inputs: &[PhysicalPlan],
        sink: &mut RowSink<'_>,
    ) -> SqlResult<RowFlow> {
        let Some((first, rest)) = inputs.split_first() else { return Ok(RowFlow::Continue) };

        // Count the copies of each distinct row. Without ALL, a row is returned at most once.
        let mut rows = KeyInterner::default();
        let mut copies: Vec<u64> = Vec::new();
        self.execute(first, &mut |row| {
            let Interned { id, is_new } = rows.intern(row.values);
            if is_new {
                self.charge_key(row.values)?;
                copies.push(1);
            } else if operator.all {
                copies[id] += 1;
            }
            Ok(RowFlow::Continue)
        })?;

        // Later inputs can only lower those counts, so their other rows need not be kept.
        for input in rest {
            let mut occurrences = alloc::vec![0_u64; copies.len()];
            self.execute(input, &mut |row| {
                if let Some(id) = rows.find(row.values) {
                    occurrences[id] += 1;
                }
                Ok(RowFlow::Continue)
            })?;
            for (count, occurrences) in copies.iter_mut().zip(occurrences) {
                *count = if operator.kind == SetKind::Intersect {
                    (*count).min(occurrences)
                } else {
                    count.saturating_sub(occurrences)
                };
            }
        }

        for (row, count) in rows.keys().zip(copies) {
            for _ in 0..count {
                if sink(RowRef::transient(row))? == RowFlow::Stop {
                    return Ok(RowFlow::Stop);
                }
            }
        }
        Ok(RowFlow::Continue)
    }
}
