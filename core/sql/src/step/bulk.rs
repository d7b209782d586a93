//! Vectorized aggregation, filtering and top-k.

use super::batch::{Batch, grouped, runs, whole};
use super::group::{Groups, State};
use super::lane::{Lane, Unit, is_null, picks};
use super::numbering::Numbering;
use super::sort::First;
use super::work::TRUE;
use super::{Call, Code, Go, Group, Key, Phase, Run, See, Seen, Step};
use crate::plan::{Aggregate, Expr};
use crate::problem::Outcome;
use crate::shard::Chunk;
use crate::value::Decimal;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// An earlier call that sums the same column, so that SUM and AVG share one pass.
fn twin(calls: &[Call], at: usize) -> Option<usize> {
    let summed = |call: &Call| match (call.function, &call.argument, &call.filter) {
        (Aggregate::Sum | Aggregate::LongSum | Aggregate::Avg, Some(Expr::Column(slot)), None)
            if !call.distinct =>
        {
            Some(*slot)
        }
        _ => None,
    };
    let own = summed(&calls[at])?;
    calls[..at].iter().position(|it| summed(it) == Some(own))
}

const FEW: usize = 32;

/// Inclusive range of the top `count` values, by insertion sort; `None` if there are fewer.
fn best(words: &[i64], count: usize, descending: bool) -> Option<(i64, i64)> {
    // Bitwise complement reverses the order.
    let turn = -i64::from(descending);
    let mut least = [i64::MAX; FEW];
    let (least, last) = (&mut least[..count], count - 1);
    for word in words {
        let (word, mut at) = (word ^ turn, last);
        if word < least[last] {
            while at > 0 && word < least[at - 1] {
                least[at] = least[at - 1];
                at -= 1;
            }
            least[at] = word;
        }
    }
    let edge = least[last] ^ turn;
    (words.len() >= count).then_some(if descending { (edge, i64::MAX) } else { (i64::MIN, edge) })
}

impl Run<'_> {
    pub(super) fn is_bulk(&self, group: &Group) -> bool {
        let calls = group.calls.iter().flat_map(|it| it.argument.iter().chain(&it.filter));
        group.phase != Phase::Final
            && self.has_batches(&group.input)
            && !group.keys.iter().chain(calls).any(runs)
    }

    pub(super) fn bulk(&self, group: &Group, groups: &mut Groups) -> Outcome<()> {
        let (mut numbering, mut firsts) = (Numbering::default(), Vec::new());
        self.batches(&group.input, &grouped(group), &mut |batch| {
            let lanes = self.lanes(&mut group.keys.iter(), batch)?;
            if !numbering.fits(&lanes) {
                // Keys of different types may be equal, so switch to comparing values.
                numbering = Numbering::new(&lanes, !firsts.is_empty());
                numbering.enter(&groups.keys);
            }
            let numbers = numbering.numbers(&lanes, batch.len, true);
            groups.grow(self, group, numbering.len() - firsts.len())?;
            let mut row = 0;
            while firsts.len() < numbering.len() {
                if numbers[row] as usize == firsts.len() {
                    for lane in &lanes {
                        groups.keys.push(lane.value(row));
                    }
                    firsts.push((firsts.len() * group.calls.len()) as u32);
                }
                row += 1;
            }
            let firsts =
                if lanes.is_empty() { numbers.into() } else { picks(&firsts, Some(&numbers)) };
            for (at, call) in group.calls.iter().enumerate() {
                if twin(&group.calls, at).is_none() {
                    self.count_all((at, call), batch, &firsts, groups)?;
                }
            }
            Ok(())
        })?;
        for at in 0..group.calls.len() {
            let Some(twin) = twin(&group.calls, at) else { continue };
            for states in groups.states.chunks_mut(group.calls.len()) {
                states[at] = states[twin].clone();
            }
        }
        Ok(())
    }

    fn count_all(
        &self,
        (at, call): (usize, &Call),
        batch: &Batch<'_>,
        firsts: &[u32],
        groups: &mut Groups,
    ) -> Outcome<()> {
        let states = &mut groups.states[at..];
        if call.distinct || matches!(call.function, Aggregate::First | Aggregate::Join) {
            let mut spare = Vec::new();
            for (row, first) in firsts.iter().enumerate() {
                let (row, first) = (batch.seen(row, &mut spare).values, *first as usize);
                self.count(call, row, first, &mut states[first], &mut groups.seen[at])?;
            }
            return Ok(());
        }
        let mut left_out = match &call.filter {
            Some(filter) => self.truths(filter, batch)?.into_iter().map(|it| it != TRUE).collect(),
            None => Vec::new(),
        };
        let Some(argument) = &call.argument else {
            for (row, first) in firsts.iter().enumerate() {
                if let State::Count(count) = &mut states[*first as usize] {
                    *count += i64::from(!is_null(&left_out, row));
                }
            }
            return Ok(());
        };
        let lane = self.lane(argument, batch)?;
        let none = vec![0; if let Lane::Coded(..) = lane { batch.len } else { 0 }];
        let (unit, words) = match &lane {
            Lane::Words(words) => (Some(words.unit), &words.values[..]),
            Lane::Coded(..) => (None, &none[..]),
        };
        if !matches!(&lane, Lane::Words(words) if words.nulls.is_empty()) {
            left_out =
                (0..batch.len).map(|row| is_null(&left_out, row) || lane.is_null(row)).collect();
        }
        for row in 0..firsts.len() {
            if is_null(&left_out, row) {
                continue;
            }
            let word = words[row];
            match (&mut states[firsts[row] as usize], unit) {
                (State::Sum(count, whole, _), Some(Unit::Integer)) => {
                    *count += 1;
                    *whole += i128::from(word);
                }
                (State::Exact(count, Decimal::Short(parts, own)), Some(Unit::Exact(scale)))
                    if *own == scale && parts.checked_add(word).is_some() =>
                {
                    *count += 1;
                    *parts += word;
                }
                (State::Sum(count, _, real), Some(Unit::Real)) => {
                    *count += 1;
                    *real = Some(real.unwrap_or(0.0) + f64::from_bits(word as u64));
                }
                (state, _) => state.add(call.function, lane.value(row), self.dialect)?,
            }
        }
        Ok(())
    }

    /// Correlated subqueries are excluded: they often stop at the first row.
    pub(super) fn sifted(&self, input: &Step, conditions: &[Code]) -> Option<&[Rc<Chunk>]> {
        self.chunks(input).filter(|_| self.outer.is_none() && !conditions.iter().any(runs))
    }

    pub(super) fn sift(
        &self,
        chunks: &[Rc<Chunk>],
        conditions: &[Code],
        see: &mut See<'_>,
    ) -> Outcome<Go> {
        for chunk in chunks {
            let rows = &chunk.rows;
            let Ok(batch) = self.kept(conditions, Batch::all(chunk)) else {
                for row in rows.iter() {
                    self.works(1)?;
                    if self.hold(conditions, row)? && see(Seen::kept(row))? == Go::Stop {
                        return Ok(Go::Stop);
                    }
                }
                continue;
            };
            // Charge only for rows up to where the consumer stops.
            let mut gone = 0;
            for at in 0..batch.len {
                let at = batch.sides[0].place(at);
                self.works(at + 1 - gone)?;
                gone = at + 1;
                if see(Seen::kept(&rows[at]))? == Go::Stop {
                    return Ok(Go::Stop);
                }
            }
            self.works(rows.len() - gone)?;
        }
        Ok(Go::On)
    }

    /// Skips rows whose first sort key is past the current bound, without materializing them.
    pub(super) fn first(
        &self,
        input: &Step,
        key: Option<&Key>,
        found: &mut First<'_>,
    ) -> Outcome<()> {
        let mut spare = Vec::new();
        self.batches(input, &whole(input), &mut |batch| {
            let words = key.and_then(|key| batch.words(key.at)).unwrap_or_default();
            let (values, nulls) = (&words.values[..], &words.nulls[..]);
            let bound = |found: &First<'_>| {
                let bound = found.bound().and_then(Unit::of).filter(|_| !values.is_empty());
                match bound.filter(|it| it.0 == words.unit && it.0 != Unit::Real) {
                    Some((_, word)) if key.is_some_and(|key| key.descending) => {
                        Some((word, i64::MAX))
                    }
                    bound => bound.map(|(_, word)| (i64::MIN, word)),
                }
            };
            let mut wanted = bound(found);
            // Until there is a bound, derive one from this batch.
            let is_plain = wanted.is_none() && nulls.is_empty() && words.unit != Unit::Real;
            if let (true, Some(key), Some(limit @ 1..=FEW)) = (is_plain, key, found.limit) {
                wanted = best(values, limit, key.descending);
            }
            for at in 0..batch.len {
                if let Some((low, high)) = wanted
                    && values.get(at).is_some_and(|it| *it < low || *it > high)
                    && !is_null(nulls, at)
                {
                    continue;
                }
                found.take(self, batch.seen(at, &mut spare))?;
                wanted = bound(found).or(wanted);
            }
            Ok(())
        })
    }
}
