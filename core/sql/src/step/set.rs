//! UNION, EXCEPT and INTERSECT.

use super::{Go, Keys, Run, See, Step};
use crate::parse::ast::{SetKind, SetOperator};
use crate::problem::Outcome;
use alloc::vec::Vec;

impl Run<'_> {
    pub(super) fn set(
        &self,
        operator: SetOperator,
        inputs: &[Step],
        see: &mut See<'_>,
    ) -> Outcome<Go> {
        let Some((first, rest)) = inputs.split_first() else { return Ok(Go::On) };
        match operator.kind {
            SetKind::Union => {
                let mut keys = Keys::default();
                for input in inputs {
                    let went = self.each(input, &mut |row| {
                        if !operator.all {
                            if !keys.enter(row.values).1 {
                                return Ok(Go::On);
                            }
                            self.holds(row.values.len())?;
                        }
                        see(row)
                    })?;
                    if went == Go::Stop {
                        return Ok(Go::Stop);
                    }
                }
                Ok(Go::On)
            }
            SetKind::Except | SetKind::Intersect => {
                let mut left: Vec<u64> = Vec::new();
                let mut keys = Keys::default();
                self.each(first, &mut |row| {
                    let (number, is_new) = keys.enter(row.values);
                    if is_new {
                        self.holds(row.values.len())?;
                        left.push(0);
                    }
                    left[number] = if operator.all { left[number] + 1 } else { 1 };
                    Ok(Go::On)
                })?;
                for input in rest {
                    let mut found = alloc::vec![0_u64; left.len()];
                    self.each(input, &mut |row| {
                        if let Some(number) = keys.find(row.values) {
                            found[number] += 1;
                        }
                        Ok(Go::On)
                    })?;
                    for (left, found) in left.iter_mut().zip(found) {
                        *left = match (operator.kind, operator.all) {
                            (SetKind::Intersect, _) => (*left).min(found),
                            (_, true) => left.saturating_sub(found),
                            (_, false) => {
                                if found > 0 {
                                    0
                                } else {
                                    *left
                                }
                            }
                        };
                    }
                }
                for (number, left) in left.iter().enumerate() {
                    for _ in 0..*left {
                        if see(super::Seen::passing(keys.key(number)))? == Go::Stop {
                            return Ok(Go::Stop);
                        }
                    }
                }
                Ok(Go::On)
            }
        }
    }
}
