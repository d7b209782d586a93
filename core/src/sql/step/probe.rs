//! A correlated subquery finds its rows in a hash table that is built once, instead of reading all for each outer row.

use super::join::{END, Kept};
use super::{Code, Go, Run, See, Seen, Slot, Step};
use crate::sql::operator::Comparison;
use crate::sql::plan::Expr;
use crate::sql::problem::Outcome;
use crate::sql::shard::Access;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// The rows of a source that are equal to the outer row in some columns.
#[derive(Clone, Debug, PartialEq)]
pub struct Probe {
    /// The source, which is the same for all outer rows.
    input: Step,
    /// What must be equal: of the outer row, and of a row of the source.
    keys: Vec<(Code, Code)>,
}

/// The hash tables that a node has built for a statement.
pub(super) type Built = Vec<(Arc<Probe>, Arc<Kept>)>;

impl Probe {
    /// A probe that gives at least those rows of a source for which conditions hold, if they allow one.
    #[must_use]
    pub fn of(input: &Step, conditions: &[Code]) -> Option<Self> {
        let key = |condition: &Code| {
            let Expr::Compare(Comparison::Equal, both) = condition else { return None };
            match &**both {
                (outer @ Expr::Column(Slot::Up(..)), own @ Expr::Column(Slot::Here(_)))
                | (own @ Expr::Column(Slot::Here(_)), outer @ Expr::Column(Slot::Up(..))) => {
                    Some((outer.clone(), own.clone()))
                }
                _ => None,
            }
        };
        let keys: Vec<_> = conditions.iter().filter_map(key).collect();
        let is_fixed = matches!(input, Step::Scan(_, Access::All) | Step::Given(_));
        (is_fixed && !keys.is_empty()).then(|| Self { input: input.clone(), keys })
    }
}

impl Run<'_> {
    pub(super) fn probe(&self, probe: &Arc<Probe>, see: &mut See<'_>) -> Outcome<Go> {
        let kept = self.built(probe)?;
        let key = probe.keys.iter().map(|(outer, _)| self.evaluate(outer, &[]));
        let key = key.collect::<Outcome<Vec<_>>>()?;
        let mut at = kept.keys.find(&key).map_or(END, |number| kept.first[number]);
        while at != END {
            self.works(1)?;
            if see(Seen::kept(&kept.rows[at as usize]))? == Go::Stop {
                return Ok(Go::Stop);
            }
            at = kept.next[at as usize];
        }
        Ok(Go::On)
    }

    fn built(&self, probe: &Arc<Probe>) -> Outcome<Arc<Kept>> {
        if let Some((_, kept)) =
            self.meter.built.borrow().iter().find(|it| Arc::ptr_eq(&it.0, probe))
        {
            return Ok(Arc::clone(kept));
        }
        let kept = Arc::new(self.hashed(&probe.input, &probe.keys)?);
        self.meter.built.borrow_mut().push((Arc::clone(probe), Arc::clone(&kept)));
        Ok(kept)
    }
}
