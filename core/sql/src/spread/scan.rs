//! Scan planning: shard pruning, index selection and selectivity estimates.

use super::prune::pruned;
use super::{By, Place, Placed, Planner};
use crate::catalog::{Index, Table};
use crate::operator::Comparison;
use crate::plan::{ColumnId, Expr, Ids, PlanExpr};
use crate::problem::Outcome;
use crate::rule::plain;
use crate::shard::{Access, Reach, Rule};
use crate::step::{Code, Step};
use alloc::format;
use alloc::rc::Rc;
use alloc::vec;
use alloc::vec::Vec;

/// Tables up to this size are scanned sequentially.
pub const SMALL: u64 = 12;

enum Bounds {
    Equal(Vec<PlanExpr>),
    Between(Vec<PlanExpr>, Vec<PlanExpr>),
}

pub(super) fn covers(index: &Index, columns: &[ColumnId], conditions: &[PlanExpr]) -> bool {
    let known = || conditions.iter().filter_map(|it| plain(it, columns).ok()).collect();
    index.partial.as_ref().is_none_or(|it| it.follows_from(&Expr::All(known())))
}

/// Whether one column is equated with two different constants.
fn contradict(conditions: &[PlanExpr]) -> bool {
    let mut wanted = Vec::new();
    for condition in conditions.iter().take(64) {
        if let Expr::Compare(Comparison::Equal, both) = condition
            && let (Expr::Column(id), Expr::Literal(value)) = &**both
        {
            if wanted.iter().any(|(other, known)| *other == id && *known != value) {
                return true;
            }
            wanted.push((id, value));
        }
    }
    false
}

impl Planner<'_> {
    /// `conditions` only select shards and indexes; the caller must still apply them.
    pub(super) fn scan(
        &mut self,
        table: &Rc<Table>,
        columns: &[ColumnId],
        conditions: &[PlanExpr],
        needed: &Ids,
    ) -> Outcome<Placed> {
        let sizes = self.sizes.get(&table.name);
        let all: u64 = sizes.map_or(0, |sizes| sizes.iter().sum());
        let rule = &table.sharding.rule;
        let key = table.sharding.key(columns);
        let (place, rows) = if *rule == Rule::Reference {
            let rows = all / self.shards as u64;
            (if self.inside { Place::Free } else { Place::Copied }, rows)
        } else if self.inside {
            (Place::Free, all)
        } else {
            let found = pruned(rule, &key, self.shards, conditions);
            let found = if contradict(conditions) { Some(Vec::new()) } else { found };
            let shards = found.unwrap_or_else(|| (0..self.shards).collect());
            let rows = shards.iter().filter_map(|it| sizes?.get(*it)).sum();
            (Place::Shards(shards, Some(By::new(rule, key))), rows)
        };
        if let Place::Shards(shards, _) = &place
            && shards.is_empty()
        {
            let note = self.note(
                || format!("nothing: no shard of {} can have such a row", table.name),
                Vec::new(),
            );
            let (step, columns) = (Step::Values(Vec::new()), columns.to_vec());
            return Ok(Placed {
                step,
                columns,
                place: Place::Free,
                rows: 0,
                ships: Vec::new(),
                note,
            });
        }
        // Global indexes have no row counts.
        let access = if all > SMALL || sizes.is_none() {
            self.access(table, columns, conditions)?
        } else {
            Access::All
        };
        let text = || {
            let how = match &access {
                Access::All => "row by row".into(),
                Access::Index(at, _) | Access::Batch { index: at, .. } => {
                    format!("by index {}", table.indexes[*at].name)
                }
            };
            let spread = table.sharded_by();
            format!("read {} {how}, about {rows} rows, sharded by {spread}", table.name)
        };
        let note = self.note(text, Vec::new());
        let step = Step::Scan(table.name.clone(), access);
        let mut scan =
            Placed { step, columns: columns.to_vec(), place, rows, ships: Vec::new(), note };
        self.by_global_index(table, conditions, needed, &mut scan)?;
        Ok(scan)
    }

    pub(super) fn is_listed(&self, column: ColumnId, conditions: &[PlanExpr]) -> bool {
        conditions.iter().any(|it| matches!(self.bounds(column, &[], it), Some(Bounds::Equal(_))))
    }

    fn access(
        &mut self,
        table: &Table,
        columns: &[ColumnId],
        conditions: &[PlanExpr],
    ) -> Outcome<Access> {
        let mut best = (0, 0, Vec::new());
        for (at, index) in table.indexes.iter().enumerate() {
            let (worth, reaches) = self.reaches(index, columns, conditions);
            // A partial index is selective even without key bounds.
            let worth = worth + u32::from(index.partial.is_some());
            if worth > best.0 && covers(index, columns, conditions) {
                best = (worth, at, reaches);
            }
        }
        let (worth, at, reaches) = best;
        if worth == 0 {
            return Ok(Access::All);
        }
        let mut coded = Vec::with_capacity(reaches.len());
        for (equal, low, high) in reaches {
            let mut code = |exprs: &[PlanExpr]| -> Outcome<Vec<Code>> {
                self.codes(exprs, &[], self.inside, &mut Vec::new())
            };
            coded.push(Reach { equal: code(&equal)?, low: code(&low)?, high: code(&high)? });
        }
        Ok(Access::Index(at, coded))
    }

    /// Returns a score (0 is useless) and ranges as (equality prefix, low, high).
    #[expect(clippy::type_complexity, reason = "the parts go into one place only")]
    fn reaches(
        &self,
        index: &Index,
        columns: &[ColumnId],
        conditions: &[PlanExpr],
    ) -> (u32, Vec<(Vec<PlanExpr>, Vec<PlanExpr>, Vec<PlanExpr>)>) {
        let mut equal = Vec::new();
        for (at, column) in index.columns.iter().enumerate() {
            let known =
                conditions.iter().filter_map(|it| self.bounds(columns[*column], columns, it));
            let mut range = (Vec::new(), Vec::new());
            let mut values = None;
            for bounds in known {
                match bounds {
                    Bounds::Equal(list) => values = Some(list),
                    Bounds::Between(low, high) => {
                        range.0 = if low.is_empty() { range.0 } else { low };
                        range.1 = if high.is_empty() { range.1 } else { high };
                    }
                }
            }
            let said = 4 * at as u32;
            match values {
                Some(mut list) if list.len() == 1 => equal.append(&mut list),
                Some(list) => {
                    let reach = |value: PlanExpr| {
                        let equal = equal.iter().cloned().chain([value]).collect();
                        (equal, Vec::new(), Vec::new())
                    };
                    return (said + 3, list.into_iter().map(reach).collect());
                }
                None if range.0.is_empty() && range.1.is_empty() => {
                    return (said, vec![(equal, Vec::new(), Vec::new())]);
                }
                None => {
                    let worth =
                        said + u32::from(!range.0.is_empty()) + u32::from(!range.1.is_empty());
                    return (worth, vec![(equal, range.0, range.1)]);
                }
            }
        }
        (
            4 * index.columns.len() as u32 + u32::from(index.unique),
            vec![(equal, Vec::new(), Vec::new())],
        )
    }

    /// Bounds on `column` that can be evaluated before the scan starts.
    fn bounds(
        &self,
        column: ColumnId,
        columns: &[ColumnId],
        condition: &PlanExpr,
    ) -> Option<Bounds> {
        let is_column = |expr: &PlanExpr| *expr == Expr::Column(column);
        // Outer references are available only if the subquery runs on the shard.
        let is_known = |expr: &PlanExpr| match expr {
            Expr::Literal(_) => true,
            Expr::Column(id) => self.inside && !columns.contains(id) && self.is_outer(*id),
            _ => false,
        };
        match condition {
            Expr::Compare(how, operands) => {
                let (one, other) = &**operands;
                let (how, value) = if is_column(one) && is_known(other) {
                    (*how, other)
                } else if is_column(other) && is_known(one) {
                    (how.turned(), one)
                } else {
                    return None;
                };
                let value = vec![value.clone()];
                match how {
                    Comparison::Equal => Some(Bounds::Equal(value)),
                    Comparison::NotEqual => None,
                    Comparison::Less | Comparison::LessEqual => {
                        Some(Bounds::Between(Vec::new(), value))
                    }
                    _ => Some(Bounds::Between(value, Vec::new())),
                }
            }
            Expr::Between(all, false)
                if is_column(&all.0) && is_known(&all.1) && is_known(&all.2) =>
            {
                Some(Bounds::Between(vec![all.1.clone()], vec![all.2.clone()]))
            }
            Expr::In(it, list, false) if is_column(it) && list.iter().all(is_known) => {
                // A value that is listed twice is looked up once.
                let mut once: Vec<PlanExpr> = Vec::with_capacity(list.len());
                for value in list {
                    if list.len() > 64 && value.literal().is_none() {
                        return None;
                    }
                    if !once.contains(value) {
                        once.push(value.clone());
                    }
                }
                Some(Bounds::Equal(once))
            }
            _ => None,
        }
    }

    fn is_outer(&self, id: ColumnId) -> bool {
        self.frames.iter().any(|frame| frame.columns.contains(&id))
    }

    pub(super) fn after(&self, rows: u64, condition: &PlanExpr) -> u64 {
        let left = match condition {
            Expr::Literal(_) => rows,
            Expr::Compare(Comparison::Equal, both) => {
                let column =
                    |expr: &PlanExpr| if let Expr::Column(id) = expr { Some(*id) } else { None };
                let id = column(&both.0).or(column(&both.1));
                id.map_or(rows / 10, |id| rows / self.different(id, rows))
            }
            Expr::Compare(Comparison::NotEqual, _) | Expr::IsNull(_, true) => rows,
            Expr::Compare(..) => rows / 3,
            Expr::Between(_, false) | Expr::Like(..) => rows / 4,
            Expr::In(_, list, false) => (rows / 10).saturating_mul(list.len() as u64).min(rows),
            Expr::IsNull(..) => rows / 10,
            Expr::All(parts) => parts.iter().fold(rows, |rows, it| self.after(rows, it)),
            Expr::Any(parts) => parts
                .iter()
                .map(|it| self.after(rows, it))
                .fold(0_u64, u64::saturating_add)
                .min(rows),
            _ => rows / 2,
        };
        left.max(1).min(rows)
    }

    pub(super) fn different(&self, id: ColumnId, rows: u64) -> u64 {
        let source = self.known.get(id as usize).and_then(|it| it.source.as_ref());
        let Some((table, column, _)) = source else { return rows.max(1) };
        let copies = if table.sharding.rule == Rule::Reference { self.shards as u64 } else { 1 };
        let all: u64 = self.sizes.get(&table.name).map_or(0, |it| it.iter().sum()) / copies;
        let seen = self.statistics.get(&table.name).and_then(|it| it.different(*column));
        if table.is_unique(*column) { all } else { seen.unwrap_or(all / 10).min(all) }.max(1)
    }

    pub(super) fn wanted<'e>(needed: &Ids, exprs: impl IntoIterator<Item = &'e PlanExpr>) -> Ids {
        let mut wanted = needed.clone();
        exprs.into_iter().for_each(|it| wanted.add_named(it));
        wanted
    }
}
