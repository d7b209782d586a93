//! Rejects cross joins certain to exceed the row limit.

use super::{Run, Step};
use crate::problem::Outcome;
use crate::shard::Access;

impl Run<'_> {
    /// Valid only if all rows of `step` will be consumed.
    pub(super) fn foresee(&self, step: &Step) -> Outcome<()> {
        match step {
            Step::Filter(input, _) | Step::Project(input, _) => self.foresee(input),
            Step::Join(join) if join.keys.is_empty() => {
                let pairs = self.least(&join.left).saturating_mul(self.least(&join.right));
                if pairs > self.meter.most { Err(self.too_many()) } else { Ok(()) }
            }
            _ => Ok(()),
        }
    }

    fn least(&self, step: &Step) -> u64 {
        let rows = match step {
            Step::Project(input, _) => return self.least(input),
            Step::Join(join) if join.keys.is_empty() && join.on.is_empty() => {
                return self.least(&join.left).saturating_mul(self.least(&join.right));
            }
            Step::Series(parts) if !parts.iter().any(super::batch::runs) => {
                match self.numbers(parts) {
                    Ok(Some([from, to, 1])) if from <= to => return to.abs_diff(from),
                    _ => None,
                }
            }
            Step::Given(stage) => self.given(*stage).ok().map(|it| it.rows().len()),
            Step::Scan(table, Access::All) => {
                self.store.and_then(|it| it.part(table)).map(|it| it.least())
            }
            _ => None,
        };
        rows.unwrap_or(0) as u64
    }
}
