//! UNION, EXCEPT and INTERSECT.
//!
//! A `KeyInterner` numbers distinct rows consecutively. `charge_memory` counts the values that it
//! retains towards the statement's limit on buffered values.

use super::{Executor, KeyInterner, PhysicalPlan, RowFlow, RowSink};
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
        let Some((first, rest)) = inputs.split_first() else { return Ok(RowFlow::Continue) };
        match operator.kind {
            SetKind::Union => {
                let mut keys = KeyInterner::default();
                for input in inputs {
                    let flow = self.execute(input, &mut |row| {
                        if !operator.all {
                            let (_, is_new) = keys.intern(row.values);
                            if !is_new {
                                return Ok(RowFlow::Continue);
                            }
                            self.charge_key(row.values)?;
                        }
                        sink(row)
                    })?;
                    if flow == RowFlow::Stop {
                        return Ok(RowFlow::Stop);
                    }
                }
                Ok(RowFlow::Continue)
            }
            SetKind::Except | SetKind::Intersect => {
                let mut multiplicity: Vec<u64> = Vec::new();
                let mut keys = KeyInterner::default();
                self.execute(first, &mut |row| {
                    let (id, is_new) = keys.intern(row.values);
                    if is_new {
                        self.charge_key(row.values)?;
                        multiplicity.push(0);
                    }
                    multiplicity[id] = if operator.all { multiplicity[id] + 1 } else { 1 };
                    Ok(RowFlow::Continue)
                })?;
                for input in rest {
                    let mut occurrences = alloc::vec![0_u64; multiplicity.len()];
                    self.execute(input, &mut |row| {
                        if let Some(id) = keys.find(row.values) {
                            occurrences[id] += 1;
                        }
                        Ok(RowFlow::Continue)
                    })?;
                    for (multiplicity, occurrences) in multiplicity.iter_mut().zip(occurrences) {
                        *multiplicity = match (operator.kind, operator.all) {
                            (SetKind::Intersect, _) => (*multiplicity).min(occurrences),
                            (_, true) => multiplicity.saturating_sub(occurrences),
                            (_, false) => {
                                if occurrences > 0 {
                                    0
                                } else {
                                    *multiplicity
                                }
                            }
                        };
                    }
                }
                for (id, multiplicity) in multiplicity.iter().enumerate() {
                    for _ in 0..*multiplicity {
                        if sink(super::RowRef::transient(keys.key(id)))? == RowFlow::Stop {
                            return Ok(RowFlow::Stop);
                        }
                    }
                }
                Ok(RowFlow::Continue)
            }
        }
    }
}
