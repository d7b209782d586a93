//! Push-based executor, shared by the gateway and the shards.
//!
//! Operators push borrowed rows into a sink, which may stop them early. A row is copied only when
//! it is retained.

mod batch;
mod bulk;
mod draw;
mod evaluate;
mod foresee;
mod frame;
mod function;
mod given;
mod group;
mod join;
mod keys;
mod lane;
mod lateral;
mod numbering;
mod pairs;
mod probe;
mod set;
mod sketch;
mod sort;
mod variance;
mod window;
mod work;

pub use batch::scanned;
pub use evaluate::constant;
pub use given::{Block, Given};
pub use group::{Call, Group, Phase};
pub use join::{Join, Keeps};
pub use keys::Keys;
pub use lane::Lane;
pub use probe::Probe;
pub use sort::Key;
pub use window::Window;

use super::dialect::Dialect;
use super::limit;
use super::parse::ast::SetOperator;
use super::plan::Expr;
use super::problem::{Outcome, Problem};
use super::shard::{Access, Sight};
use super::value::{Row, Value};
use alloc::boxed::Box;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::cell::{Cell, RefCell};
use shardlab_base::Watch;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slot {
    /// Offset in the current row.
    Here(usize),
    /// Nesting depth (0 is the nearest outer row) and offset.
    Up(usize, usize),
}

#[derive(Clone, Debug, PartialEq)]
pub enum Inner {
    /// Runs per outer row, of which it references these columns.
    Run(Box<Step>, Box<[usize]>),
    /// Index of the stage that computed the result.
    Done(usize),
}

pub type Code = Expr<Slot, Inner>;

#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    Values(Vec<Vec<Code>>),
    Scan(String, Access),
    Given(usize),
    /// Gives the rows that match the outer row of a correlated subquery.
    Probe(Rc<Probe>),
    Filter(Box<Self>, Vec<Code>),
    Project(Box<Self>, Vec<Code>),
    Join(Box<Join>),
    Group(Box<Group>),
    Window(Box<Self>, Vec<Window>),
    /// `generate_series`: start, stop, step.
    Series(Vec<Code>),
    /// Input, keys, top-k limit.
    Sort(Box<Self>, Vec<Key>, Option<usize>),
    /// Input, offset, count.
    Limit(Box<Self>, u64, Option<u64>),
    Distinct(Box<Self>),
    First(Box<Self>, Vec<usize>),
    /// Input, subquery, subquery width, whether unmatched rows are preserved.
    Lateral(Box<Self>, Inner, usize, bool),
    Set(SetOperator, Vec<Self>),
}

/// Whether more rows are wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Go {
    On,
    Stop,
}

#[derive(Clone, Copy, Debug)]
pub struct Seen<'r> {
    pub values: &'r [Value],
    whole: Option<&'r Row>,
}

impl<'r> Seen<'r> {
    #[must_use]
    pub fn kept(row: &'r Row) -> Self {
        Self { values: row, whole: Some(row) }
    }

    #[must_use]
    pub fn passing(values: &'r [Value]) -> Self {
        Self { values, whole: None }
    }

    /// Copies the values only if the row is transient.
    #[must_use]
    pub fn keep(&self) -> Row {
        self.whole.map_or_else(|| self.values.into(), Rc::clone)
    }
}

pub type See<'s> = dyn FnMut(Seen<'_>) -> Outcome<Go> + 's;

#[derive(Clone, Copy, Debug)]
pub struct Run<'r> {
    pub dialect: Dialect,
    /// Local tables; `None` at the gateway.
    pub store: Option<Sight<'r>>,
    pub given: &'r [Option<Rc<Given>>],
    pub outer: Option<&'r Outer<'r>>,
    pub meter: &'r Meter,
}

const STRIDE: u32 = 12;

/// Fails if the statement has been cancelled.
pub fn tell(watch: Watch, rows: u64) -> Outcome<()> {
    match watch.is_none_or(|watch| watch.bears(u32::try_from(rows).unwrap_or(u32::MAX))) {
        true => Ok(()),
        false => Err(Problem::new("stopped: nobody waits for this any more")),
    }
}

/// Work and memory accounting for one statement on one node.
#[derive(Clone, Debug)]
pub struct Meter {
    left: Cell<u64>,
    most: u64,
    held: Cell<u64>,
    built: RefCell<probe::Built>,
    /// Set once vectorized execution has failed.
    by_rows: Cell<bool>,
    watch: Watch,
}

impl Meter {
    #[must_use]
    pub fn new(most: u64) -> Self {
        Self::after(most, 0, 0)
    }

    /// Continues from earlier usage.
    #[must_use]
    pub fn after(most: u64, done: u64, held: u64) -> Self {
        Self {
            left: Cell::new(most.saturating_sub(done)),
            most,
            held: Cell::new(held),
            built: RefCell::default(),
            by_rows: Cell::new(false),
            watch: None,
        }
    }

    #[must_use]
    pub fn watched(self, watch: Watch) -> Self {
        Self { watch, ..self }
    }

    #[must_use]
    pub fn held(&self) -> u64 {
        self.held.get()
    }

    #[must_use]
    pub fn done(&self) -> u64 {
        self.most - self.left.get()
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Outer<'r> {
    row: &'r [Value],
    up: Option<&'r Self>,
}

impl Run<'_> {
    fn works(&self, rows: usize) -> Outcome<()> {
        match self.meter.left.get().checked_sub(rows as u64) {
            Some(left) => {
                let before = self.meter.left.replace(left);
                if (before ^ left) >> STRIDE == 0 { Ok(()) } else { self.strides(before, left) }
            }
            None => {
                self.meter.left.set(0);
                Err(self.too_many())
            }
        }
    }

    #[cold]
    fn strides(&self, before: u64, left: u64) -> Outcome<()> {
        tell(self.meter.watch, ((before >> STRIDE) - (left >> STRIDE)) << STRIDE)
    }

    fn too_many(&self) -> Problem {
        let message =
            format!("stopped: this goes through more than {} rows on one node", self.meter.most);
        Problem::new(message).hint("a join may lack a condition")
    }

    fn holds(&self, values: usize) -> Outcome<()> {
        let held = self.meter.held.get() + values as u64;
        self.meter.held.set(held);
        if held > limit::HELD {
            let message = format!("stopped: this needs room for more than {} values", limit::HELD);
            return Err(Problem::new(message));
        }
        Ok(())
    }

    pub fn all(&self, step: &Step) -> Outcome<Vec<Row>> {
        self.foresee(step)?;
        let mut rows = Vec::new();
        let mut pairs = || {
            let mut spare = Vec::new();
            self.batches(step, &batch::whole(step), &mut |batch| {
                self.holds(batch.len * batch.width())?;
                rows.extend((0..batch.len).map(|at| batch.seen(at, &mut spare).keep()));
                Ok(())
            })
        };
        if batch::joins(step) && self.has_batches(step) && self.tried(&mut pairs) {
            return Ok(rows);
        }
        rows.clear();
        self.each(step, &mut |row| {
            self.holds(row.values.len())?;
            rows.push(row.keep());
            Ok(Go::On)
        })?;
        Ok(rows)
    }

    pub fn each(&self, step: &Step, see: &mut See<'_>) -> Outcome<Go> {
        match step {
            Step::Values(rows) => {
                let mut row = Vec::new();
                for codes in rows {
                    row.clear();
                    for code in codes {
                        row.push(self.evaluate(code, &[])?);
                    }
                    if see(Seen::passing(&row))? == Go::Stop {
                        return Ok(Go::Stop);
                    }
                }
                Ok(Go::On)
            }
            Step::Scan(table, access) => self.scan(table, access, see),
            Step::Given(stage) => {
                let given = self.given(*stage)?;
                for row in given.rows() {
                    self.works(1)?;
                    if see(Seen::kept(row))? == Go::Stop {
                        return Ok(Go::Stop);
                    }
                }
                for block in &given.blocks {
                    for row in block.rows() {
                        self.works(1)?;
                        if see(Seen::passing(row))? == Go::Stop {
                            return Ok(Go::Stop);
                        }
                    }
                }
                Ok(Go::On)
            }
            Step::Filter(input, conditions) => {
                if let Some(chunks) = self.sifted(input, conditions) {
                    return self.sift(chunks, conditions, see);
                }
                self.each(input, &mut |row| {
                    if self.hold(conditions, row.values)? { see(row) } else { Ok(Go::On) }
                })
            }
            Step::Project(input, codes) => {
                let mut made = Vec::with_capacity(codes.len());
                self.each(input, &mut |row| {
                    made.clear();
                    for code in codes {
                        made.push(self.evaluate(code, row.values)?);
                    }
                    see(Seen::passing(&made))
                })
            }
            Step::Probe(probe) => self.probe(probe, see),
            Step::Join(join) => self.join(join, see),
            Step::Group(group) => self.group(group, see),
            Step::Window(input, windows) => self.windows(input, windows, see),
            Step::Series(parts) => {
                let Some([from, to, by]) = self.numbers(parts)? else { return Ok(Go::On) };
                let mut next = Some(from);
                while let Some(number) =
                    next.filter(|it| if by > 0 { *it <= to } else { *it >= to })
                {
                    self.works(1)?;
                    if see(Seen::passing(&[Value::Integer(number)]))? == Go::Stop {
                        return Ok(Go::Stop);
                    }
                    next = number.checked_add(by);
                }
                Ok(Go::On)
            }
            Step::Sort(input, keys, limit) => self.in_order(input, keys, *limit, see),
            Step::Limit(input, skip, count) => {
                let (mut skip, mut left) = (*skip, count.unwrap_or(u64::MAX));
                if left == 0 {
                    return Ok(Go::On);
                }
                let mut stopped = false;
                self.each(input, &mut |row| {
                    if skip > 0 {
                        skip -= 1;
                        return Ok(Go::On);
                    }
                    left -= 1;
                    stopped = see(row)? == Go::Stop;
                    Ok(if stopped || left == 0 { Go::Stop } else { Go::On })
                })?;
                Ok(if stopped { Go::Stop } else { Go::On })
            }
            Step::Distinct(input) => {
                let mut keys = Keys::default();
                self.each(input, &mut |row| {
                    let (_, is_new) = keys.enter(row.values);
                    if !is_new {
                        return Ok(Go::On);
                    }
                    self.holds(row.values.len())?;
                    see(row)
                })
            }
            Step::First(input, places) => {
                let mut keys = Keys::default();
                let mut key = Vec::with_capacity(places.len());
                self.each(input, &mut |row| {
                    key.clear();
                    key.extend(places.iter().map(|at| row.values[*at].clone()));
                    if !keys.enter(&key).1 {
                        return Ok(Go::On);
                    }
                    self.holds(key.len())?;
                    see(row)
                })
            }
            Step::Lateral(input, query, width, outer) => {
                self.lateral(input, query, *width, *outer, see)
            }
            Step::Set(operator, inputs) => self.set(*operator, inputs, see),
        }
    }

    fn hold(&self, conditions: &[Code], row: &[Value]) -> Outcome<bool> {
        for condition in conditions {
            if self.truth(condition, row)? != Some(true) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn given(&self, stage: usize) -> Outcome<&Given> {
        let given = self.given.get(stage).and_then(Option::as_deref);
        given.ok_or_else(|| Problem::new(format!("stage {stage} gave this node nothing")))
    }

    fn scan(&self, table: &str, access: &Access, see: &mut See<'_>) -> Outcome<Go> {
        let part = self.store.and_then(|store| store.part(table));
        let Some(part) = part else {
            return Err(Problem::new(format!("this node has no table {table}")));
        };
        let mut show = |row: &Row| {
            self.works(1)?;
            see(Seen::kept(row))
        };
        if let Access::Batch { index, stage, places } = access {
            let mut seen = Keys::default();
            for row in self.given(*stage)?.rows() {
                let key: Vec<Value> = places.iter().map(|at| row[*at].clone()).collect();
                if seen.enter(&key).1
                    && part.reach(*index, &key, None, None, &mut show)? == Go::Stop
                {
                    return Ok(Go::Stop);
                }
            }
            return Ok(Go::On);
        }
        let Access::Index(index, reaches) = access else {
            return part.all(&mut show);
        };
        for reach in reaches {
            let known = |codes: &[Code]| -> Outcome<Vec<Value>> {
                codes.iter().map(|code| self.evaluate(code, &[])).collect()
            };
            let (equal, low, high) =
                (known(&reach.equal)?, known(&reach.low)?, known(&reach.high)?);
            // A NULL bound matches nothing.
            if equal.iter().chain(&low).chain(&high).any(Value::is_null) {
                continue;
            }
            if part.reach(*index, &equal, low.first(), high.first(), &mut show)? == Go::Stop {
                return Ok(Go::Stop);
            }
        }
        Ok(Go::On)
    }
}
