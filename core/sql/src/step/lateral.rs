//! Lateral joins and `generate_series` arguments.

use super::{Code, Go, Inner, Outer, Run, See, Seen, Step};
use crate::problem::{Outcome, Problem};
use crate::value::Value;
use alloc::vec::Vec;

impl Run<'_> {
    pub(super) fn lateral(
        &self,
        input: &Step,
        query: &Inner,
        width: usize,
        outer: bool,
        see: &mut See<'_>,
    ) -> Outcome<Go> {
        let mut both: Vec<Value> = Vec::new();
        self.each(input, &mut |left| {
            let (mut is_alone, mut went) = (true, Go::On);
            let mut join = |right: &[Value]| {
                self.works(1)?;
                is_alone = false;
                both.clear();
                both.extend_from_slice(left.values);
                both.extend_from_slice(right);
                went = see(Seen::passing(&both))?;
                Ok(went)
            };
            match query {
                Inner::Done(stage) => {
                    for row in self.given(*stage)?.rows() {
                        if join(row)? == Go::Stop {
                            break;
                        }
                    }
                }
                Inner::Run(step, _) => {
                    let outer = Outer { row: left.values, up: self.outer };
                    let run = Run { outer: Some(&outer), ..*self };
                    run.each(step, &mut |row| join(row.values))?;
                }
            }
            if !is_alone || !outer {
                return Ok(went);
            }
            both.clear();
            both.extend_from_slice(left.values);
            both.resize(left.values.len() + width, Value::Null);
            see(Seen::passing(&both))
        })
    }

    /// Start, stop and step; `None` if any is NULL.
    pub(super) fn numbers(&self, parts: &[Code]) -> Outcome<Option<[i64; 3]>> {
        let mut numbers = [1; 3];
        for (number, part) in numbers.iter_mut().zip(parts) {
            *number = match self.evaluate(part, &[])? {
                Value::Null => return Ok(None),
                Value::Integer(number) => number,
                _ => return Err(Problem::new("generate_series takes whole numbers")),
            };
        }
        if numbers[2] == 0 {
            return Err(Problem::new("a step of 0 leads nowhere"));
        }
        Ok(Some(numbers))
    }
}
