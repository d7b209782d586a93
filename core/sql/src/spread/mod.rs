//! Turns a logical plan into stages that run on shards and the gateway.
//!
//! Operators run where their input is for as long as that is correct; then rows are gathered. The
//! root operator runs at the gateway.

mod by;
mod eager;
mod group;
mod join;
mod lateral;
mod lookup;
mod note;
mod order;
mod price;
mod prune;
mod recursive;
mod resolve;
mod rows;
mod scan;
mod semi;
mod window;

pub use join::JoinStrategy;
pub use note::Note;
pub use scan::SMALL;

use super::dialect::Dialect;
use super::plan::{ColumnId, Expr, Ids, Known, Operation, Plan, PlanExpr};
use super::problem::Outcome;
use super::shard::Sharding;
use super::statistics::Statistics;
use super::step::{Code, Probe, Slot, Step};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use by::By;

#[derive(Clone, Debug)]
pub struct Schedule {
    /// Stages in dependency order.
    pub stages: Vec<Stage>,
    /// Runs at the gateway after all stages.
    pub last: Step,
    pub note: Note,
}

#[derive(Clone, Debug)]
pub struct Stage {
    pub work: Work,
    /// Whether to hash the first output column for IN.
    pub is_set: bool,
}

#[derive(Clone, Debug)]
pub enum Work {
    /// Runs on shards and gathers the results.
    Ask { step: Rc<Step>, shards: Vec<usize>, ships: Vec<Ship> },
    /// Runs at the gateway.
    Compute(Step),
    /// Repeats the stages after `work_table` until `step` yields no rows. Outputs the rows of all
    /// iterations.
    Repeat {
        step: Step,
        /// Stage holding the previous iteration's rows; initially the non-recursive term.
        from: usize,
        /// Stages that run only once.
        fixed: Vec<usize>,
        all: bool,
        most: Option<u64>,
    },
}

/// Sends the output of an earlier stage to shards.
#[derive(Clone, Debug)]
pub struct Ship {
    pub stage: usize,
    /// Sharding and shard count; `None` broadcasts.
    pub split: Option<(Sharding, usize)>,
}

#[derive(Clone, Debug, PartialEq)]
enum Place {
    /// Reads no table, or only tables local to the enclosing operator.
    Free,
    Gateway,
    /// Every shard has all rows.
    Copied,
    Shards(Vec<usize>, Option<By>),
}

/// A physical subplan and the location of its output.
#[derive(Clone, Debug)]
struct Placed {
    step: Step,
    columns: Vec<ColumnId>,
    place: Place,
    /// Estimated cardinality.
    rows: u64,
    ships: Vec<Ship>,
    note: Note,
}

/// Layout of a correlated subquery's outer row.
#[derive(Clone, Debug)]
struct Frame {
    columns: Vec<ColumnId>,
}

/// Optional rewrites, applied wherever valid regardless of cost.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rewrites {
    /// Turns EXISTS into a join if shards cannot evaluate it locally.
    pub semi: bool,
    pub eager: bool,
}

#[derive(Debug)]
pub struct Planner<'p> {
    pub shards: usize,
    /// Row counts by table and shard.
    pub sizes: &'p BTreeMap<String, Vec<u64>>,
    pub statistics: &'p BTreeMap<String, Statistics>,
    pub known: &'p [Known],
    pub dialect: Dialect,
    /// Whether to build EXPLAIN output.
    pub explains: bool,
    /// Overrides the cost model where applicable.
    pub forced: Option<JoinStrategy>,
    pub rewrites: Rewrites,
    stages: Vec<Stage>,
    queries: Vec<Note>,
    frames: Vec<Frame>,
    /// Set while planning a correlated subquery that runs entirely on a shard.
    inside: bool,
    open: Vec<recursive::Open>,
}

impl<'p> Planner<'p> {
    #[must_use]
    pub fn new(
        shards: usize,
        (sizes, statistics): (&'p BTreeMap<String, Vec<u64>>, &'p BTreeMap<String, Statistics>),
        known: &'p [Known],
        dialect: Dialect,
        explains: bool,
    ) -> Self {
        Self {
            shards,
            sizes,
            statistics,
            known,
            dialect,
            explains,
            forced: None,
            rewrites: Rewrites::default(),
            stages: Vec::new(),
            queries: Vec::new(),
            frames: Vec::new(),
            inside: false,
            open: Vec::new(),
        }
    }

    pub fn schedule(mut self, plan: &Plan) -> Outcome<Schedule> {
        let placed = self.place(plan, &Ids::of(&plan.columns))?;
        let placed = Self::aligned(placed, &plan.columns);
        let placed = self.gather(placed, &Ids::of(&plan.columns));
        self.queries.insert(0, placed.note);
        let note = Note { below: self.queries, ..Note::default() };
        Ok(Schedule { stages: self.stages, last: placed.step, note })
    }

    /// Plans an operator. Columns outside `needed` may be dropped.
    fn place(&mut self, plan: &Plan, needed: &Ids) -> Outcome<Placed> {
        match &plan.operation {
            Operation::Values(rows) => self.values(plan, rows),
            Operation::Scan(table) => self.scan(table, &plan.columns, &[], needed),
            Operation::Filter(input, conditions) => self.filter(input, conditions, needed),
            Operation::Project(input, exprs) => self.project(plan, input, exprs, needed),
            Operation::Inner(inputs, on) => self.inner(inputs, on, needed, u64::MAX),
            Operation::Outer(outer) => self.outer(outer, needed, u64::MAX),
            Operation::Group(group) => self.group(plan, group),
            Operation::Window(input, calls) => self.window(plan, input, calls, needed),
            Operation::Series(parts) => self.series(plan, parts),
            Operation::First(input, keys) => self.first(input, keys, needed),
            Operation::Lateral(lateral) => self.lateral(lateral, needed),
            Operation::Sort(input, keys) => self.in_order(input, keys, needed),
            Operation::Limit(input, skip, count) => self.limit(input, *skip, *count, needed),
            Operation::Distinct(input) => self.distinct(input),
            Operation::Set(operator, inputs) => self.set(plan, *operator, inputs),
            Operation::Recursive(recursive) => self.recursive(plan, recursive),
            Operation::Round(number) => self.round(plan, *number),
        }
    }

    fn values(&mut self, plan: &Plan, rows: &[Vec<PlanExpr>]) -> Outcome<Placed> {
        // Outer references and subqueries pin the location.
        let mut is_plain = true;
        for expr in rows.iter().flatten() {
            is_plain &= expr.literal().is_some()
                || Ids::named(expr) == Ids::default() && !super::rule::has_query(expr);
        }
        let mut ships = Vec::new();
        let mut codes = Vec::with_capacity(rows.len());
        for row in rows {
            codes.push(self.codes(row, &[], self.inside, &mut ships)?);
        }
        let place = if is_plain || self.inside { Place::Free } else { Place::Gateway };
        let note = self.note(|| format!("{} rows as written", rows.len()), Vec::new());
        let (step, rows) = (Step::Values(codes), rows.len() as u64);
        Ok(Placed { step, columns: plan.columns.clone(), place, rows, ships, note })
    }

    fn filter(&mut self, input: &Plan, conditions: &[PlanExpr], needed: &Ids) -> Outcome<Placed> {
        let mut wanted = needed.clone();
        conditions.iter().for_each(|it| wanted.add_named(it));
        let placed = match &input.operation {
            Operation::Scan(table) => self.scan(table, &input.columns, conditions, &wanted)?,
            _ => self.place(input, &wanted)?,
        };
        self.filtered(placed, conditions.iter().collect(), &wanted)
    }

    /// Evaluates predicates in place where possible, the rest after gathering. `required` must
    /// include their columns.
    fn filtered(
        &mut self,
        mut placed: Placed,
        conditions: Vec<&PlanExpr>,
        wanted: &Ids,
    ) -> Outcome<Placed> {
        let (here, later): (Vec<_>, Vec<_>) =
            conditions.into_iter().partition(|it| self.is_known(it, &placed));
        for (mut conditions, is_late) in [(here, false), (later, true)] {
            if is_late && self.rewrites.semi && self.frames.is_empty() {
                for condition in core::mem::take(&mut conditions) {
                    match semi::Semi::of(condition, &placed) {
                        Some(semi) => placed = self.semi(placed, &semi, wanted)?,
                        None => conditions.push(condition),
                    }
                }
            }
            if conditions.is_empty() {
                continue;
            }
            if is_late {
                placed = self.gather(placed, wanted);
            }
            let mut codes = Vec::with_capacity(conditions.len());
            for condition in &conditions {
                codes.push(self.code_at(condition, &mut placed)?);
            }
            if let Some(probe) = Probe::of(&placed.step, &codes) {
                placed.step = Step::Probe(probe.into());
                placed.note =
                    self.note(|| "look up in a hash table, built once".into(), vec![placed.note]);
            }
            placed.rows = conditions.iter().fold(placed.rows, |rows, it| self.after(rows, it));
            let text = || {
                let said = conditions.iter().map(|it| super::plan::shown(it, self.known));
                format!("filter {}", said.collect::<Vec<_>>().join(" AND "))
            };
            let below = core::mem::take(&mut placed.note);
            placed.note = self.note(text, vec![below]);
            placed.step = Step::Filter(placed.step.into(), codes);
        }
        Ok(placed)
    }

    fn project(
        &mut self,
        plan: &Plan,
        input: &Plan,
        exprs: &[PlanExpr],
        needed: &Ids,
    ) -> Outcome<Placed> {
        let mut wanted = Ids::default();
        let (mut columns, mut kept) = (Vec::new(), Vec::new());
        for (id, expr) in plan.columns.iter().zip(exprs) {
            if needed.has(*id) && !columns.contains(id) {
                wanted.add_named(expr);
                columns.push(*id);
                kept.push(expr);
            }
        }
        let mut placed = self.place(input, &wanted)?;
        // Elide an identity projection.
        if columns.iter().zip(&kept).all(|(id, expr)| **expr == Expr::Column(*id)) {
            return Ok(placed);
        }
        if !kept.iter().all(|it| self.is_known(it, &placed)) {
            placed = self.gather(placed, &wanted);
        }
        let mut codes = Vec::with_capacity(kept.len());
        for expr in &kept {
            codes.push(self.code_at(expr, &mut placed)?);
        }
        placed.step = Step::Project(placed.step.into(), codes);
        // Pass-through columns preserve the partitioning.
        if let Place::Shards(_, Some(by)) = &mut placed.place {
            by.keep(&|id| kept.contains(&&Expr::Column(id)));
        }
        placed.columns = columns;
        Ok(placed)
    }

    fn aligned(mut placed: Placed, columns: &[ColumnId]) -> Placed {
        if placed.columns == columns {
            return placed;
        }
        let at =
            |id: &ColumnId| placed.columns.iter().position(|it| it == id).unwrap_or(usize::MAX);
        let codes: Vec<Code> = columns.iter().map(|id| Expr::Column(Slot::Here(at(id)))).collect();
        placed.step = Step::Project(placed.step.into(), codes);
        placed.columns = columns.to_vec();
        placed
    }

    /// Moves the `needed` columns to the gateway.
    fn gather(&mut self, mut placed: Placed, needed: &Ids) -> Placed {
        let shards = match &placed.place {
            _ if self.inside => return placed,
            Place::Gateway => return placed,
            Place::Free => {
                placed.place = Place::Gateway;
                return placed;
            }
            Place::Copied => vec![0],
            Place::Shards(shards, _) => shards.clone(),
        };
        let kept: Vec<ColumnId> =
            placed.columns.iter().copied().filter(|it| needed.has(*it)).collect();
        let placed = Self::aligned(placed, &kept);
        let text = || {
            if placed.ships.iter().any(|it| it.routes(&placed.step)) {
                return format!("gather about {} rows from the shards that get a key", placed.rows);
            }
            let (some, all) = (shards.len(), self.shards);
            let which = match some {
                0 => "no shard".into(),
                _ if some == all => "all shards".into(),
                _ => {
                    let names: Vec<String> =
                        shards.iter().map(|shard| format!("n{}", shard + 1)).collect();
                    names.join(", ")
                }
            };
            format!("gather about {} rows from {which} ({some} of {all})", placed.rows)
        };
        let mut note = self.note(text, vec![placed.note]);
        note.stage = Some(self.stages.len());
        note.estimate = placed.rows;
        let work = Work::Ask { step: Rc::new(placed.step), shards, ships: placed.ships };
        self.stages.push(Stage { work, is_set: false });
        Placed {
            step: Step::Given(self.stages.len() - 1),
            columns: placed.columns,
            place: Place::Gateway,
            rows: placed.rows,
            ships: Vec::new(),
            note,
        }
    }

    fn note(&self, text: impl FnOnce() -> String, below: Vec<Note>) -> Note {
        if self.explains {
            Note { text: text(), below, ..Note::default() }
        } else {
            Note::default()
        }
    }
}

impl Placed {
    /// Whether rows equal on `columns` share a shard.
    fn is_apart(&self, columns: &dyn Fn(ColumnId) -> bool) -> bool {
        matches!(&self.place, Place::Shards(_, Some(by)) if by.is_among(columns))
    }

    /// Whether one node has all rows.
    fn is_whole(&self) -> bool {
        match &self.place {
            Place::Shards(shards, _) => shards.len() <= 1,
            _ => true,
        }
    }
}
