//! Vectorized hash join. Only required columns of the build side are materialized.

use super::batch::{Batch, Side, holding, named, runs};
use super::join::END;
use super::lane::{Lane, picks};
use super::numbering::Numbering;
use super::{Code, Join, Keeps, Run, Step};
use crate::problem::{Outcome, Problem};
use crate::shard::Chunk;
use crate::value::Value;
use alloc::vec;
use alloc::vec::Vec;

const PAIRS: usize = 4096;

#[derive(Clone, Debug)]
pub(super) struct Index {
    keys: Vec<Lane<'static>>,
    numbering: Numbering,
    /// First row per key ID. `next` chains rows with equal keys, up to `END`.
    first: Vec<u32>,
    pub(super) next: Vec<u32>,
    /// Whether key IDs equal row indexes.
    is_unique: bool,
}

impl Index {
    fn new(keys: Vec<Lane<'static>>, len: usize, takes_any: bool) -> Self {
        let mut numbering = Numbering::new(&keys, takes_any);
        let numbers = numbering.numbers(&keys, len, true);
        let (mut first, mut next) = (vec![END; numbering.len()], vec![END; len]);
        let mut is_unique = first.len() == len;
        for at in (0..len).rev() {
            // NULL keys never match.
            if keys.iter().any(|lane| lane.is_null(at)) {
                is_unique = false;
            } else {
                next[at] = core::mem::replace(&mut first[numbers[at] as usize], at as u32);
            }
        }
        Self { keys, numbering, first, next, is_unique }
    }

    pub(super) fn partners(&mut self, lanes: &[Lane<'_>], len: usize) -> Vec<u32> {
        if !self.numbering.fits(lanes) {
            *self = Self::new(core::mem::take(&mut self.keys), self.next.len(), true);
        }
        let mut numbers = self.numbering.numbers(lanes, len, false);
        if !self.is_unique {
            for number in &mut numbers {
                *number = self.first.get(*number as usize).copied().unwrap_or(END);
            }
        }
        numbers
    }
}

impl Join {
    /// Splits the consumer's and the residual predicates' columns by side.
    pub(super) fn looks(&self, looks: &[usize]) -> [Vec<usize>; 2] {
        let mut looks = looks.to_vec();
        self.on.iter().for_each(|it| named(it, &mut looks));
        let right = looks.iter().filter_map(|at| at.checked_sub(self.left_width)).collect();
        looks.retain(|at| *at < self.left_width);
        [looks, right]
    }

    pub(super) fn has_batches(&self) -> bool {
        let is_plain = self.keeps == Keeps::None || self.keeps == Keeps::Left && self.on.is_empty();
        is_plain && !self.keys.is_empty() && !self.keys.iter().any(|it| runs(&it.0) || runs(&it.1))
    }
}

impl Run<'_> {
    /// Materializes `columns` and indexes the rows on the right expression of each key.
    pub(super) fn indexed(
        &self,
        source: &Step,
        columns: &[usize],
        keys: &[(Code, Code)],
    ) -> Outcome<(Vec<Lane<'static>>, Index)> {
        let mut looks = columns.to_vec();
        keys.iter().for_each(|(_, key)| named(key, &mut looks));
        let (mut held, mut len) = (vec![Lane::default(); columns.len() + keys.len()], 0);
        self.batches(source, &looks, &mut |batch| {
            self.holds(batch.len * batch.width())?;
            len += batch.len;
            let mut lanes: Vec<_> = columns.iter().map(|at| batch.column(*at)).collect();
            lanes.append(&mut self.lanes(&mut keys.iter().map(|it| &it.1), batch)?);
            held.iter_mut().zip(&lanes).for_each(|(all, more)| all.append(more));
            Ok(())
        })?;
        let index = Index::new(held.split_off(columns.len()), len, false);
        Ok((held, index))
    }

    pub(super) fn pairs(
        &self,
        join: &Join,
        looks: &[usize],
        see: &mut dyn FnMut(&Batch<'_>) -> Outcome<()>,
    ) -> Outcome<()> {
        let [mut left, right] = join.looks(looks);
        let (mut held, mut index) = self.indexed(&join.right, &right, &join.keys)?;
        // Unmatched rows of an outer join pair with an appended all-NULL row.
        let (nobody, is_outer) = (index.next.len() as u32, join.keeps == Keeps::Left);
        if is_outer {
            held.iter_mut().for_each(|lane| lane.append(&Lane::of(vec![Value::Null])));
        } else if nobody == 0 {
            return Ok(());
        }
        let mut chunk = Chunk::of(Vec::new());
        right.iter().zip(held).for_each(|(at, lane)| chunk.put(*at, lane));
        join.keys.iter().for_each(|(key, _)| named(key, &mut left));
        self.batches(&join.left, &left, &mut |batch| {
            if batch.width() != join.left_width {
                return Err(Problem::new("rows of another width"));
            }
            let mut show = |mut pairs: Batch<'_>, others: Vec<u32>| {
                let side = Side { chunk: &chunk, picked: Some(others), width: join.right_width };
                let (mut sides, len) = (core::mem::take(&mut pairs.sides), pairs.len);
                sides.push(side);
                let pairs = self.kept(&join.on, Batch { sides, len })?;
                if pairs.len == 0 { Ok(()) } else { see(&pairs) }
            };
            let lanes = self.lanes(&mut join.keys.iter().map(|it| &it.0), batch)?;
            let first = index.partners(&lanes, batch.len);
            let met = holding(&first, END);
            self.works(met.len())?;
            if index.is_unique && met.len() == batch.len {
                return show(batch.clone(), first);
            } else if index.is_unique && !is_outer {
                return show(batch.those(&met), picks(&first, Some(&met)).into_owned());
            }
            let (mut ones, mut others) = (Vec::new(), Vec::new());
            for row in if is_outer { (0..batch.len as u32).collect() } else { met } {
                let mut at = first[row as usize].min(nobody);
                loop {
                    ones.push(row);
                    others.push(at);
                    if ones.len() == PAIRS {
                        show(batch.those(&ones), core::mem::take(&mut others))?;
                        ones.clear();
                    }
                    at = index.next.get(at as usize).copied().unwrap_or(END);
                    if at == END {
                        break;
                    }
                    self.works(1)?;
                }
            }
            show(batch.those(&ones), others)
        })
    }
}
