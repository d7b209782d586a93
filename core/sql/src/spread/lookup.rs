//! Batched index lookups, sent only to shards that own a key. Keys come from a global index or the
//! small side of a join.

use super::scan::covers;
use super::{Place, Placed, Planner, Schedule, Ship, Work};
use crate::catalog::{Index, Table};
use crate::parse::statement::IndexScope;
use crate::plan::{ColumnId, Expr, Ids, PlanExpr};
use crate::problem::Outcome;
use crate::shard::{Access, Sharding};
use crate::step::{Keeps, Step};
use alloc::format;
use alloc::vec;

/// Whether `step` yields nothing on a shard that receives no rows of stage `keys`.
fn needs(step: &Step, keys: usize) -> bool {
    match step {
        Step::Scan(_, Access::Batch { stage, .. }) => *stage == keys,
        Step::Filter(input, _)
        | Step::Project(input, _)
        | Step::Sort(input, ..)
        | Step::Limit(input, ..)
        | Step::Distinct(input) => needs(input, keys),
        // A scalar aggregate yields a row even for empty input.
        Step::Group(group) => {
            (group.phase.is_part() || !group.keys.is_empty()) && needs(&group.input, keys)
        }
        Step::Join(join) if join.keeps != Keeps::Both => {
            let is_enough = join.keeps == Keeps::None || join.left == Step::Given(keys);
            needs(&join.left, keys) || is_enough && needs(&join.right, keys)
        }
        _ => false,
    }
}

/// Whether an index-only scan suffices. Writes and locking reads need row IDs, and a lagging index
/// never qualifies.
fn is_enough(table: &Table, index: &Index, columns: &[ColumnId], needed: &Ids) -> bool {
    let has = |at: usize| index.names(at) || table.sharding.columns.contains(&at);
    index.scope == IndexScope::Global
        && !index.included.is_empty()
        && columns.iter().enumerate().all(|(at, id)| has(at) || !needed.has(*id))
}

impl Ship {
    /// Whether shards that receive no rows can skip `step`.
    #[must_use]
    pub fn routes(&self, step: &Step) -> bool {
        self.split.is_some() && needs(step, self.stage)
    }
}

impl Schedule {
    /// Whether any stage is an unconditional scatter to all of several shards.
    #[must_use]
    pub fn scatters(&self, all: usize) -> bool {
        self.stages.iter().any(|stage| match &stage.work {
            Work::Ask { step, shards, ships } => {
                all > 1 && shards.len() == all && !ships.iter().any(|it| it.routes(step))
            }
            Work::Compute(_) | Work::Repeat { .. } => false,
        })
    }
}

impl Planner<'_> {
    /// Applies if predicates enumerate values for the first column of a global index.
    pub(super) fn by_global_index(
        &mut self,
        table: &Table,
        conditions: &[PlanExpr],
        needed: &Ids,
        scan: &mut Placed,
    ) -> Outcome<()> {
        let Place::Shards(shards, _) = &scan.place else { return Ok(()) };
        for (at, index) in table.indexes.iter().enumerate().filter(|_| shards.len() > 1) {
            let Some(entries) = &index.entries else { continue };
            let key = scan.columns[index.columns[0]];
            if !self.is_listed(key, conditions) || !covers(index, &scan.columns, conditions) {
                continue;
            }
            let mut found = self.scan(entries, &scan.columns, conditions, needed)?;
            if found.place == Place::Free {
                continue;
            }
            found.rows = conditions.iter().fold(scan.rows, |rows, it| self.after(rows, it));
            found.note = self.note(|| format!("read the global index {}", index.name), vec![]);
            if is_enough(table, index, &scan.columns, needed) {
                found.note.text += " alone: it has all columns that are needed";
                *scan = found;
                break;
            }
            let mut wanted = table.sharding.key(&scan.columns);
            wanted.insert(0, key);
            let found = self.gather(Self::aligned(found, &wanted), &Ids::of(&wanted));
            let stage = self.stages.len() - 1;
            let (columns, rule) = ((1..wanted.len()).collect(), table.sharding.rule.clone());
            let split = Some((Sharding { columns, rule }, self.shards));
            scan.ships.push(Ship { stage, split });
            scan.step =
                Step::Scan(table.name.clone(), Access::Batch { index: at, stage, places: vec![0] });
            let text = || format!("read {} on the shards that {} names", table.name, index.name);
            scan.note = self.note(text, vec![found.note]);
            break;
        }
        Ok(())
    }

    /// Finds an index that can replace a full scan; returns it with the column that supplies the
    /// keys.
    pub(super) fn lookup_index(
        &self,
        side: &Placed,
        own: &PlanExpr,
        key: &PlanExpr,
    ) -> Option<(usize, ColumnId)> {
        let (Expr::Column(own), Expr::Column(key)) = (own, key) else { return None };
        let (table, column, _) = self.known.get(*own as usize)?.source.as_ref()?;
        let step = if let Step::Filter(input, _) = &side.step { input } else { &side.step };
        let is_scan = matches!(step, Step::Scan(name, Access::All) if *name == table.name);
        let index = table
            .indexes
            .iter()
            .position(|it| it.partial.is_none() && it.columns.first() == Some(column))?;
        (is_scan && side.columns.get(*column) == Some(own)).then_some((index, *key))
    }

    pub(super) fn look_up(
        &self,
        side: &mut Placed,
        sent: &Placed,
        (index, key): (usize, ColumnId),
    ) {
        let step = match &mut side.step {
            Step::Filter(input, _) => input,
            step => step,
        };
        let place = sent.columns.iter().position(|it| *it == key);
        if let (Step::Scan(table, access), Step::Given(stage), Some(place)) =
            (step, &sent.step, place)
        {
            *access = Access::Batch { index, stage: *stage, places: vec![place] };
            let mut note = &mut side.note;
            while !note.below.is_empty() {
                note = &mut note.below[0];
            }
            *note = self
                .note(|| format!("look up the keys that were sent in an index of {table}"), vec![]);
        }
    }
}
