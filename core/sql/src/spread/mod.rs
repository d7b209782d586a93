//! From a plan to stages: what each shard does, what goes over the wire, and what the gateway does with it.
//!
//! A part of a plan is done where its rows are for as long as that is right, and its rows are gathered when it is not.
//! A stage asks shards for rows, or works out a query that others need; the last step is the gateway's.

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

/// How a query is done.
#[derive(Clone, Debug)]
pub struct Schedule {
    /// What comes first, one after the other.
    pub stages: Vec<Stage>,
    /// What the gateway does in the end.
    pub last: Step,
    /// The plan for those who ask.
    pub note: Note,
}

/// What is done before the last step.
#[derive(Clone, Debug)]
pub struct Stage {
    /// What is done.
    pub work: Work,
    /// Whether IN will ask for its first values.
    pub is_set: bool,
}

/// What a stage does.
#[derive(Clone, Debug)]
pub enum Work {
    /// Shards do a step and send the rows.
    Ask {
        /// What each does.
        step: Rc<Step>,
        /// Who is asked.
        shards: Vec<usize>,
        /// What earlier stages gave and goes with it.
        ships: Vec<Ship>,
    },
    /// The gateway does a step.
    Compute(Step),
    /// The gateway does a step, and all since a stage is done again with what came of it, until nothing does. All
    /// that came is what this stage gives.
    Repeat {
        /// What follows from the rows of the last round.
        step: Step,
        /// The stage with the rows of the last round; at first it has those with which all begins.
        from: usize,
        /// Stages that need not be done again.
        fixed: Vec<usize>,
        /// Whether equal rows stay.
        all: bool,
        /// How many rows are wanted at most.
        most: Option<u64>,
    },
}

/// Rows of an earlier stage that go to shards.
#[derive(Clone, Debug)]
pub struct Ship {
    /// The stage that gave them.
    pub stage: usize,
    /// Each shard gets those whose key belongs to it, of so many shards; without this each gets all.
    pub split: Option<(Sharding, usize)>,
}

/// Where rows are.
#[derive(Clone, Debug, PartialEq)]
enum Place {
    /// Wherever one wants: they come from no table, or from one that is at hand.
    Free,
    /// At the gateway.
    Gateway,
    /// On every shard, all of them.
    Copied,
    /// On some shards, a part on each.
    Shards(Vec<usize>, Option<By>),
}

/// A part of a plan with the place where it is done.
#[derive(Clone, Debug)]
struct Placed {
    step: Step,
    /// The columns that it gives.
    columns: Vec<ColumnId>,
    place: Place,
    /// About how many rows it gives.
    rows: u64,
    /// What must go with it to shards.
    ships: Vec<Ship>,
    note: Note,
}

/// The row for which a query is run.
#[derive(Clone, Debug)]
struct Frame {
    columns: Vec<ColumnId>,
}

/// Rewrites that a session can switch on. They apply wherever they are right, whatever they cost.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rewrites {
    /// EXISTS that shards cannot answer alone becomes a join.
    pub semi: bool,
    /// Aggregates go below joins.
    pub eager: bool,
}

/// Makes schedules.
#[derive(Debug)]
pub struct Planner<'p> {
    /// How many shards there are.
    pub shards: usize,
    /// How many rows of each table lie on each shard.
    pub sizes: &'p BTreeMap<String, Vec<u64>>,
    /// How many different values their columns have.
    pub statistics: &'p BTreeMap<String, Statistics>,
    /// What is known of the columns.
    pub known: &'p [Known],
    /// Whose rules hold.
    pub dialect: Dialect,
    /// Whether anybody wants to read the plan.
    pub explains: bool,
    /// The way that joins take where they can, whatever it costs.
    pub forced: Option<JoinStrategy>,
    /// The rewrites that are switched on.
    pub rewrites: Rewrites,
    stages: Vec<Stage>,
    /// The plans of queries in expressions.
    queries: Vec<Note>,
    frames: Vec<Frame>,
    /// Whether this is within a step of a shard, which has all that is needed.
    inside: bool,
    /// The recursive queries round this place.
    open: Vec<recursive::Open>,
}

impl<'p> Planner<'p> {
    /// A planner for one statement.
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

    /// How a plan is done.
    pub fn schedule(mut self, plan: &Plan) -> Outcome<Schedule> {
        let placed = self.place(plan, &Ids::of(&plan.columns))?;
        let placed = Self::aligned(placed, &plan.columns);
        let placed = self.gather(placed, &Ids::of(&plan.columns));
        self.queries.insert(0, placed.note);
        let note = Note { below: self.queries, ..Note::default() };
        Ok(Schedule { stages: self.stages, last: placed.step, note })
    }

    /// Decides where a plan is done. Of its columns only those are given that are needed.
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
        // What depends on other rows or queries is worked out where those are.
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

    /// Leaves out rows for which conditions do not hold: where they are if that can be known there.
    fn filter(&mut self, input: &Plan, conditions: &[PlanExpr], needed: &Ids) -> Outcome<Placed> {
        let mut wanted = needed.clone();
        conditions.iter().for_each(|it| wanted.add_named(it));
        let placed = match &input.operation {
            Operation::Scan(table) => self.scan(table, &input.columns, conditions, &wanted)?,
            _ => self.place(input, &wanted)?,
        };
        self.filtered(placed, conditions.iter().collect(), &wanted)
    }

    /// The same for rows that have a place already. `wanted` has the columns of the conditions too.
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
        // Where nothing is worked out, nothing needs to be done.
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
        // Columns that stay as they are still decide on the shard.
        if let Place::Shards(_, Some(by)) = &mut placed.place {
            by.keep(&|id| kept.contains(&&Expr::Column(id)));
        }
        placed.columns = columns;
        Ok(placed)
    }

    /// The rows with exactly these columns in this order.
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

    /// Rows at the gateway. Of those on shards only the columns that are needed travel.
    fn gather(&mut self, mut placed: Placed, needed: &Ids) -> Placed {
        let shards = match &placed.place {
            _ if self.inside => return placed,
            Place::Gateway => return placed,
            Place::Free => {
                placed.place = Place::Gateway;
                return placed;
            }
            // Any of them has all rows.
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
    /// Whether rows that are equal in some columns lie on one shard, as the shard key is among these.
    fn is_apart(&self, columns: &dyn Fn(ColumnId) -> bool) -> bool {
        matches!(&self.place, Place::Shards(_, Some(by)) if by.is_among(columns))
    }

    /// Whether all of its rows are in one place, so that anything can be done with them there.
    fn is_whole(&self) -> bool {
        match &self.place {
            Place::Shards(shards, _) => shards.len() <= 1,
            _ => true,
        }
    }
}
