//! Vectorized execution over column chunks with selection vectors.
//!
//! Invariant: the vectorized path returns the same rows as the row-at-a-time path, or fails. After
//! a failure the operator reruns row by row, so errors raised here never reach the user.

use super::lane::{Lane, Words, picks};
use super::work::TRUE;
use super::{Code, Go, Group, Inner, Run, Seen, Slot, Step};
use crate::plan::Expr;
use crate::problem::Outcome;
use crate::shard::{Access, Chunk};
use crate::value::Value;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

const GATHERED: usize = 1024;

#[derive(Clone, Debug)]
pub(super) struct Side<'b> {
    pub(super) chunk: &'b Chunk,
    /// Selection vector; `None` selects all rows.
    pub(super) picked: Option<Vec<u32>>,
    pub(super) width: usize,
}

/// Rows formed by concatenating one selection per joined input.
#[derive(Clone, Debug)]
pub(super) struct Batch<'b> {
    pub(super) sides: Vec<Side<'b>>,
    pub(super) len: usize,
}

impl Side<'_> {
    pub(super) fn place(&self, at: usize) -> usize {
        self.picked.as_ref().map_or(at, |picked| picked[at] as usize)
    }

    fn value(&self, column: usize, at: usize) -> Value {
        match self.chunk.column(column) {
            Some(lane) => lane.value(self.place(at)),
            None => {
                self.chunk.rows.get(self.place(at)).map_or(Value::Null, |row| row[column].clone())
            }
        }
    }
}

/// Branch-free, because matches are unpredictable.
pub(super) fn holding(items: &[u32], without: u32) -> Vec<u32> {
    let (mut picked, mut count) = (vec![0; items.len()], 0);
    let room = &mut picked[..];
    for (at, item) in items.iter().enumerate() {
        room[count] = at as u32;
        count += usize::from(*item != without);
    }
    picked.truncate(count);
    picked
}

impl<'b> Batch<'b> {
    pub(super) fn all(chunk: &'b Chunk) -> Self {
        let width = chunk.rows.first().map_or(0, |row| row.len());
        Self { sides: vec![Side { chunk, picked: None, width }], len: chunk.rows.len() }
    }

    pub(super) fn width(&self) -> usize {
        self.sides.iter().map(|side| side.width).sum()
    }

    /// Borrows a row, or assembles it in `scratch`. Only required columns are guaranteed to be set.
    pub(super) fn seen<'r>(&'r self, at: usize, spare: &'r mut Vec<Value>) -> Seen<'r> {
        if let [side] = &self.sides[..]
            && let Some(row) = side.chunk.rows.get(side.place(at))
        {
            return Seen::kept(row);
        }
        spare.clear();
        for side in &self.sides {
            spare.extend((0..side.width).map(|column| side.value(column, at)));
        }
        Seen::passing(spare)
    }

    fn side(&self, mut at: usize) -> Option<(&Side<'b>, usize)> {
        for side in &self.sides {
            if at < side.width {
                return Some((side, at));
            }
            at -= side.width;
        }
        None
    }

    pub(super) fn column(&self, at: usize) -> Lane<'_> {
        let Some((side, at)) = self.side(at) else { return Lane::of(vec![Value::Null; self.len]) };
        match side.chunk.column(at) {
            Some(lane) => lane.those(side.picked.as_deref()),
            None => Lane::of((0..self.len).map(|row| side.value(at, row)).collect()),
        }
    }

    pub(super) fn words(&self, at: usize) -> Option<Words<'_>> {
        let (side, column) = self.side(at)?;
        if let Some(Lane::Coded(..)) = side.chunk.column(column) {
            return None;
        }
        if let Lane::Words(words) = self.column(at) { Some(words) } else { None }
    }

    /// `selection` may repeat rows.
    pub(super) fn those(&self, picked: &[u32]) -> Self {
        let sides = self.sides.iter().map(|side| {
            let known = side.picked.as_deref();
            let picked = picks(known.unwrap_or(picked), known.and(Some(picked)));
            Side { picked: Some(picked.into_owned()), ..*side }
        });
        Self { sides: sides.collect(), len: picked.len() }
    }
}

pub(super) fn runs(code: &Code) -> bool {
    let mut found = matches!(code.own_query(), Some(Inner::Run(..)));
    code.parts(&mut |part| found = found || runs(part));
    found
}

/// Collects referenced columns, including those used by correlated subqueries.
pub(super) fn named(code: &Code, columns: &mut Vec<usize>) {
    let own = match (code, code.own_query()) {
        (Expr::Column(Slot::Here(at)), _) => core::slice::from_ref(at),
        (_, Some(Inner::Run(_, named))) => named,
        _ => &[],
    };
    for at in own {
        if !columns.contains(at) {
            columns.push(*at);
        }
    }
    code.parts(&mut |part| named(part, columns));
}

fn besides(looks: &[usize], codes: &[Code]) -> Vec<usize> {
    let mut looks = looks.to_vec();
    codes.iter().for_each(|it| named(it, &mut looks));
    looks
}

pub(super) fn grouped(group: &Group) -> Vec<usize> {
    let mut looks = besides(&[], &group.keys);
    for call in &group.calls {
        for code in [&call.argument, &call.filter, &call.separator].into_iter().flatten() {
            named(code, &mut looks);
        }
    }
    looks
}

/// Columns needed to build whole rows. Table chunks already store their rows.
pub(super) fn whole(step: &Step) -> Vec<usize> {
    match step {
        Step::Filter(input, _) => whole(input),
        Step::Join(join) => (0..join.left_width + join.right_width).collect(),
        _ => Vec::new(),
    }
}

pub(super) fn joins(step: &Step) -> bool {
    match step {
        Step::Filter(input, _) | Step::Project(input, _) => joins(input),
        step => matches!(step, Step::Join(_)),
    }
}

type Tell<'t> = dyn FnMut(&String, &[usize]) + 't;

/// Reports each full scan with the columns to store as vectors; others are read from rows.
/// `required` lists the consumer's columns if it reads all rows.
pub fn scanned(step: &Step, looks: Option<&[usize]>, tell: &mut Tell<'_>) {
    match step {
        Step::Scan(table, Access::All) => looks.iter().for_each(|looks| tell(table, looks)),
        Step::Filter(input, codes) => {
            if !matches!(**input, Step::Scan(_, Access::Index(..))) {
                scanned(input, Some(&besides(looks.unwrap_or_default(), codes)), tell);
            }
            codes.iter().for_each(|it| asked(it, tell));
        }
        Step::Project(input, codes) => {
            let looks = (looks.is_some() || joins(input)).then(|| besides(&[], codes));
            scanned(input, looks.as_deref(), tell);
            codes.iter().for_each(|it| asked(it, tell));
        }
        Step::Group(group) => scanned(&group.input, Some(&grouped(group)), tell),
        Step::Join(join) => {
            let [mut left, mut right] = join.looks(looks.unwrap_or_default());
            for (one, other) in &join.keys {
                named(one, &mut left);
                named(other, &mut right);
            }
            scanned(&join.left, join.has_batches().then_some(&left), tell);
            scanned(&join.right, join.has_batches().then_some(&right), tell);
            join.on.iter().for_each(|it| asked(it, tell));
        }
        Step::Probe(probe) => {
            let mut looks = Vec::new();
            probe.keys.iter().for_each(|(_, key)| named(key, &mut looks));
            scanned(&probe.input, Some(&looks), tell);
        }
        Step::Sort(input, keys, Some(_)) => {
            scanned(input, keys.first().map(|key| core::slice::from_ref(&key.at)), tell);
        }
        Step::Sort(input, ..)
        | Step::Limit(input, ..)
        | Step::Distinct(input)
        | Step::First(input, _)
        | Step::Window(input, _) => scanned(input, None, tell),
        _ => {}
    }
}

fn asked(code: &Code, tell: &mut Tell<'_>) {
    if let Some(Inner::Run(step, _)) = code.own_query() {
        scanned(step, None, tell);
    }
    code.parts(&mut |part| asked(part, tell));
}

impl Run<'_> {
    /// On failure, restores the meter, disables vectorization from then on and returns false.
    pub(super) fn tried(&self, work: &mut dyn FnMut() -> Outcome<()>) -> bool {
        let meter = self.meter;
        let (left, held, built) = (meter.left.get(), meter.held.get(), meter.built.borrow().len());
        let is_done = !meter.by_rows.get() && work().is_ok();
        if !is_done {
            meter.left.set(left);
            meter.held.set(held);
            meter.built.borrow_mut().truncate(built);
            meter.by_rows.set(true);
        }
        is_done
    }

    /// The chunks of a full table scan.
    pub(super) fn chunks(&self, step: &Step) -> Option<&[Rc<Chunk>]> {
        let Step::Scan(table, Access::All) = step else { return None };
        self.store.and_then(|store| store.part(table))?.chunks()
    }

    pub(super) fn has_batches(&self, step: &Step) -> bool {
        match step {
            Step::Filter(input, _) | Step::Project(input, _) => self.has_batches(input),
            Step::Join(join) => {
                join.has_batches()
                    && (self.has_batches(&join.left) || self.has_batches(&join.right))
            }
            step => self.chunks(step).is_some(),
        }
    }

    /// Emits non-empty batches that have at least the `required` columns.
    pub(super) fn batches(
        &self,
        step: &Step,
        looks: &[usize],
        see: &mut dyn FnMut(&Batch<'_>) -> Outcome<()>,
    ) -> Outcome<()> {
        match step {
            _ if !self.has_batches(step) => {
                let mut rows = Vec::new();
                self.each(step, &mut |row| {
                    if rows.len() == GATHERED {
                        see(&Batch::all(&Chunk::of(core::mem::take(&mut rows))))?;
                    }
                    rows.push(row.keep());
                    Ok(Go::On)
                })?;
                if rows.is_empty() { Ok(()) } else { see(&Batch::all(&Chunk::of(rows))) }
            }
            Step::Filter(input, codes) => {
                self.batches(input, &besides(looks, codes), &mut |batch| {
                    let batch = self.kept(codes, batch.clone())?;
                    if batch.len == 0 { Ok(()) } else { see(&batch) }
                })
            }
            Step::Project(input, codes) => {
                self.batches(input, &besides(&[], codes), &mut |batch| {
                    let mut chunk = Chunk::of(Vec::new());
                    for (at, code) in codes.iter().enumerate() {
                        let mut own = Lane::default();
                        own.append(&self.lane(code, batch)?);
                        chunk.put(at, own);
                    }
                    let side = Side { chunk: &chunk, picked: None, width: codes.len() };
                    see(&Batch { sides: vec![side], len: batch.len })
                })
            }
            Step::Join(join) => self.pairs(join, looks, see),
            _ => {
                for chunk in self.chunks(step).unwrap_or_default() {
                    self.works(chunk.rows.len())?;
                    see(&Batch::all(chunk))?;
                }
                Ok(())
            }
        }
    }

    /// Narrows a batch to the rows that satisfy all `conditions`.
    pub(super) fn kept<'b>(&self, conditions: &[Code], mut kept: Batch<'b>) -> Outcome<Batch<'b>> {
        for condition in conditions {
            if kept.len == 0 {
                break;
            }
            let truths = self.truths(condition, &kept)?;
            let (mut picked, mut count) = (vec![0; kept.len], 0);
            let room = &mut picked[..];
            for (at, truth) in truths.iter().enumerate() {
                room[count] = at as u32;
                count += usize::from(*truth == TRUE);
            }
            if count < kept.len {
                kept = kept.those(&picked[..count]);
            }
        }
        Ok(kept)
    }
}
