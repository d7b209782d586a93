//! A correlated subquery finds its rows in a hash table that is built once, instead of reading all for each outer row.

use super::join::{END, Kept};
use super::pairs::Index;
use super::{Code, Go, Lane, Run, See, Seen, Slot, Step};
use crate::operator::Comparison;
use crate::plan::Expr;
use crate::problem::Outcome;
use crate::shard::Access;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

#[derive(Clone, Debug, PartialEq)]
pub struct Probe {
    /// The source, which is the same for all outer rows.
    pub(super) input: Step,
    /// Equality keys as (outer, inner).
    pub(super) keys: Vec<(Code, Code)>,
}

pub(super) type Built = Vec<(Rc<Probe>, Found)>;

#[derive(Clone, Debug)]
pub(super) enum Found {
    Rows(Rc<Kept>),
    /// Rows stay in their chunks; the vector holds each chunk's starting offset.
    Chunks(Index, Vec<usize>),
}

impl Probe {
    /// The probe yields a superset of the matches; the caller must still filter.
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
    pub(super) fn probe(&self, probe: &Rc<Probe>, see: &mut See<'_>) -> Outcome<Go> {
        let (own, built) = (self.built(probe)?, &self.meter.built);
        let key = probe.keys.iter().map(|(outer, _)| self.evaluate(outer, &[]));
        let key = key.collect::<Outcome<Vec<_>>>()?;
        let mut at = match &mut built.borrow_mut()[own].1 {
            Found::Rows(kept) => kept.keys.find(&key).map_or(END, |number| kept.first[number]),
            Found::Chunks(index, _) => {
                let lanes: Vec<_> = key.into_iter().map(|it| Lane::of(vec![it])).collect();
                index.partners(&lanes, 1)[0]
            }
        };
        let chunks = self.chunks(&probe.input).unwrap_or_default();
        while at != END {
            self.works(1)?;
            // Release the borrow before emitting: the sink may build another table.
            let (number, held) = (at as usize, built.borrow());
            let is_stopped = match &held[own].1 {
                Found::Rows(kept) => {
                    let row = Rc::clone(&kept.rows[number]);
                    at = kept.next[number];
                    drop(held);
                    see(Seen::kept(&row))?
                }
                Found::Chunks(index, before) => {
                    let chunk = before.partition_point(|it| *it <= number) - 1;
                    let row = &chunks[chunk].rows[number - before[chunk]];
                    at = index.next[number];
                    drop(held);
                    see(Seen::kept(row))?
                }
            } == Go::Stop;
            if is_stopped {
                return Ok(Go::Stop);
            }
        }
        Ok(Go::On)
    }

    /// Builds the table on first use and returns its index.
    fn built(&self, probe: &Rc<Probe>) -> Outcome<usize> {
        let built = &self.meter.built;
        if let Some(at) = built.borrow().iter().position(|it| Rc::ptr_eq(&it.0, probe)) {
            return Ok(at);
        }
        let mut found = None;
        if let Some(chunks) = self.chunks(&probe.input) {
            self.tried(&mut || {
                let mut before = vec![0];
                chunks.iter().for_each(|it| before.push(before[before.len() - 1] + it.rows.len()));
                found =
                    Some(Found::Chunks(self.indexed(&probe.input, &[], &probe.keys)?.1, before));
                Ok(())
            });
        }
        let found = match found {
            Some(found) => found,
            None => Found::Rows(self.hashed(&probe.input, &probe.keys)?.into()),
        };
        let mut built = built.borrow_mut();
        built.push((Rc::clone(probe), found));
        Ok(built.len() - 1)
    }
}
