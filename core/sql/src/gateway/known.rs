//! Plan cache for point lookups.
//!
//! Only single-table queries of the form `indexed_column = integer` are cached. Reusing a plan
//! replaces the literal and recomputes the target shard.

use super::Gateway;
use super::change::Then;
use super::job::State;
use super::read::Read;
use crate::catalog::Table;
use crate::operator::{Comparison, Infix};
use crate::parse::ast::{Expr as Said, ExprKind, Item, Name, Part, Query, Select, SourceKind};
use crate::plan::Expr;
use crate::shard::{Access, Rule};
use crate::spread::{Schedule, Work};
use crate::step::{Code, Slot, Step};
use crate::value::Value;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

const MOST: usize = 16;

#[derive(Clone, Debug)]
pub(super) struct Known {
    form: String,
    /// Compared by pointer to detect schema changes.
    table: Rc<Table>,
    schedule: Schedule,
    names: Vec<String>,
}

/// A query of the form `SELECT columns FROM table WHERE column = parameter`.
pub(super) struct Lookup<'q> {
    pub(super) select: &'q Select,
    pub(super) table: &'q Name,
    pub(super) column: &'q Name,
    number: i32,
}

impl<'q> Lookup<'q> {
    pub(super) fn of(query: &'q Query) -> Option<Self> {
        let Part::Select(select) = &query.first else { return None };
        let is_plain = query.with.is_empty()
            && query.rest.is_empty()
            && query.order.is_empty()
            && query.limit.is_none()
            && query.offset.is_none()
            && query.locks.is_empty()
            && !select.distinct
            && select.first_of.is_empty()
            && select.group.is_empty()
            && select.having.is_none()
            && select.windows.is_empty();
        let is_column = |it: &Item| match it {
            Item::Star(..) => true,
            Item::Expr(expr, _) => matches!(expr.kind, ExprKind::Column(..)),
        };
        let [from] = &select.from[..] else { return None };
        let SourceKind::Named(table) = &from.first.kind else { return None };
        let (column, number) = equality(select.filter.as_ref()?)?;
        let is_lookup = is_plain && from.joins.is_empty() && select.items.iter().all(is_column);
        is_lookup.then_some(Self { select, table, column, number })
    }

    /// Encodes everything but the parameter.
    fn form(&self) -> String {
        let mut form = String::new();
        let mut say = |sign: char, name: Option<&Name>| {
            form.push('\0');
            form.push(sign);
            form += name.map_or("", |it| &it.text);
        };
        let source = &self.select.from[0].first;
        say('t', Some(self.table));
        say('a', source.alias.as_ref());
        source.columns.iter().for_each(|it| say('r', Some(it)));
        say('=', Some(self.column));
        for item in &self.select.items {
            match item {
                Item::Star(table, ..) => say('*', table.as_ref()),
                Item::Expr(expr, alias) => {
                    if let ExprKind::Column(table, name) = &expr.kind {
                        say('.', table.as_ref());
                        say('c', Some(name));
                    }
                    say('n', alias.as_ref());
                }
            }
        }
        form
    }
}

/// Matches `column = integer`.
fn equality(filter: &Said) -> Option<(&Name, i32)> {
    let ExprKind::Chain(first, rest) = &filter.kind else { return None };
    let [(Infix::Compare(Comparison::Equal), value)] = &rest[..] else { return None };
    match (&first.kind, &value.kind) {
        (ExprKind::Column(None, column), ExprKind::Literal(Value::Integer(number))) => {
            Some((column, i32::try_from(*number).ok()?))
        }
        _ => None,
    }
}

fn are_columns(codes: &[Code]) -> bool {
    codes.iter().all(|it| matches!(it, Expr::Column(_)))
}

impl Known {
    /// Substitutes the parameter. `None` if the plan is not a simple index lookup.
    fn with(&mut self, number: i32, shards: usize) -> Option<()> {
        let [stage] = &mut self.schedule.stages[..] else { return None };
        let Work::Ask { step, shards: asked, ships } = &mut stage.work else { return None };
        let is_shown = match &self.schedule.last {
            Step::Given(0) => true,
            Step::Project(input, codes) => matches!(**input, Step::Given(0)) && are_columns(codes),
            _ => false,
        };
        let mut step = Rc::make_mut(step);
        if let Step::Project(input, codes) = step {
            if !are_columns(codes) {
                return None;
            }
            step = input;
        }
        let Step::Filter(input, codes) = step else { return None };
        let Step::Scan(_, Access::Index(at, reaches)) = &mut **input else { return None };
        // A partial index may cover one parameter value but not another.
        if self.table.indexes.get(*at)?.partial.is_some() {
            return None;
        }
        let ([Expr::Compare(Comparison::Equal, both)], [reach]) =
            (&mut codes[..], &mut reaches[..])
        else {
            return None;
        };
        let ((Expr::Column(Slot::Here(column)), Expr::Literal(one)), [Expr::Literal(other)]) =
            (&mut **both, &mut reach.equal[..])
        else {
            return None;
        };
        let is_number = |value: &Value| matches!(value, Value::Integer(_));
        let is_one = reach.low.is_empty() && reach.high.is_empty() && ships.is_empty();
        if !is_shown || !is_one || !is_number(one) || !is_number(other) {
            return None;
        }
        *one = Value::Integer(number.into());
        *other = one.clone();
        let sharding = &self.table.sharding;
        if sharding.rule != Rule::Reference && sharding.columns.contains(column) {
            // Part of a composite shard key does not determine the shard.
            if sharding.columns.len() > 1 {
                return None;
            }
            *asked = vec![sharding.rule.shard(core::slice::from_ref(one), shards)];
        }
        Some(())
    }
}

impl Gateway {
    pub(super) fn known(&mut self, query: &Query) -> Option<State> {
        if self.settings.explains || self.is_watched() || !self.catalog.with.is_empty() {
            return None;
        }
        let lookup = Lookup::of(query)?;
        let table = self.catalog.tables.get(&lookup.table.text)?;
        let form = lookup.form();
        let known = self.known.iter_mut().find(|it| it.form == form)?;
        let is_same = Rc::ptr_eq(table, &known.table);
        // The planner prefers a sequential scan once the table is small.
        let rows: u64 = self.sizes.get(&lookup.table.text)?.iter().sum();
        if !is_same || rows <= crate::spread::SMALL {
            return None;
        }
        known.with(lookup.number, self.settings.shards)?;
        let read = Read::new(known.schedule.clone(), self.settings);
        Some(State::Read(read.into(), Then::Show(known.names.clone())))
    }

    /// Caches the plan of a point lookup, evicting the oldest entry if necessary.
    pub(super) fn remember(&mut self, query: &Query, read: &Read, names: &[String]) {
        if self.settings.explains || self.is_watched() || !self.catalog.with.is_empty() {
            return;
        }
        let Some(lookup) = Lookup::of(query) else { return };
        let Some(table) = self.catalog.tables.get(&lookup.table.text) else { return };
        let mut known = Known {
            form: lookup.form(),
            table: Rc::clone(table),
            schedule: read.schedule().clone(),
            names: names.to_vec(),
        };
        if known.with(lookup.number, self.settings.shards).is_some() {
            self.known.retain(|it| it.form != known.form);
            self.known.truncate(MOST - 1);
            self.known.insert(0, known);
        }
    }
}
