//! ORDER BY, LIMIT, DISTINCT and set operations, pushed down to shards where possible.

use super::recursive::capped;
use super::{Place, Placed, Planner};
use crate::parse::ast::{SetKind, SetOperator};
use crate::plan::{ColumnId, Ids, Operation, Plan, SortKey};
use crate::problem::{Outcome, Problem};
use crate::step::{Key, Step};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

impl Planner<'_> {
    pub(super) fn in_order(
        &mut self,
        input: &Plan,
        keys: &[SortKey],
        needed: &Ids,
    ) -> Outcome<Placed> {
        let mut wanted = needed.clone();
        keys.iter().for_each(|key| wanted.add(key.column));
        let mut placed = self.place(input, &wanted)?;
        if !placed.is_whole() {
            placed = self.gather(placed, &wanted);
        }
        self.sorted(placed, keys, None)
    }

    pub(super) fn sorted(
        &self,
        placed: Placed,
        keys: &[SortKey],
        limit: Option<u64>,
    ) -> Outcome<Placed> {
        let mut places = Vec::with_capacity(keys.len());
        for key in keys {
            let Some(at) = placed.columns.iter().position(|it| *it == key.column) else {
                return Err(Problem::new("the planner has lost a column of ORDER BY"));
            };
            places.push(Key { at, descending: key.descending, nulls_first: key.nulls_first });
        }
        let text = || {
            let name = |key: &SortKey| {
                let known = self.known.get(key.column as usize);
                let name = known.map_or("?", |it| it.name.as_str());
                if key.descending { format!("{name} DESC") } else { name.into() }
            };
            let keys: Vec<String> = keys.iter().map(name).collect();
            let first = limit.map_or_else(String::new, |limit| format!("the first {limit} "));
            format!("sort {first}by {}", keys.join(", "))
        };
        let note = self.note(text, vec![placed.note]);
        let count = limit.map(|it| usize::try_from(it).unwrap_or(usize::MAX));
        let step = Step::Sort(placed.step.into(), places, count);
        let rows = limit.map_or(placed.rows, |limit| limit.min(placed.rows));
        Ok(Placed { step, note, rows, ..placed })
    }

    pub(super) fn limit(
        &mut self,
        input: &Plan,
        skip: u64,
        count: Option<u64>,
        needed: &Ids,
    ) -> Outcome<Placed> {
        // No shard contributes more than offset plus count rows.
        let most = count.map(|it| it.saturating_add(skip));
        let capped = most.and_then(|most| capped(input, most));
        let input = capped.as_ref().unwrap_or(input);
        let mut placed = if let Operation::Sort(inner, keys) = &input.operation {
            let mut wanted = needed.clone();
            keys.iter().for_each(|key| wanted.add(key.column));
            let mut placed = self.place(inner, &wanted)?;
            if !placed.is_whole() {
                if most.is_some() {
                    placed = self.sorted(placed, keys, most)?;
                }
                placed = self.gather(placed, &wanted);
            }
            self.sorted(placed, keys, most)?
        } else {
            let mut placed = self.place(input, needed)?;
            if !placed.is_whole() {
                if let Some(most) = most {
                    placed.step = Step::Limit(placed.step.into(), 0, Some(most));
                    let shards = self.shards as u64;
                    placed.rows = placed.rows.min(most.saturating_mul(shards));
                    let text = || format!("the first {most} of each shard");
                    placed.note = self.note(text, vec![placed.note]);
                }
                placed = self.gather(placed, needed);
            }
            placed
        };
        placed.step = Step::Limit(placed.step.into(), skip, count);
        placed.rows = placed.rows.saturating_sub(skip).min(count.unwrap_or(u64::MAX));
        let text = || match count {
            Some(count) => format!("skip {skip} rows, give {count}"),
            None => format!("skip {skip} rows"),
        };
        placed.note = self.note(text, vec![placed.note]);
        Ok(placed)
    }

    pub(super) fn distinct(&mut self, input: &Plan) -> Outcome<Placed> {
        let needed = Ids::of(&input.columns);
        let placed = self.place(input, &needed)?;
        let placed = Self::aligned(placed, &input.columns);
        let is_apart = placed.is_apart(&|id| placed.columns.contains(&id));
        let is_done = placed.is_whole() || is_apart;
        let placed = self.once(placed);
        Ok(if is_done {
            placed
        } else {
            let placed = self.gather(placed, &needed);
            self.once(placed)
        })
    }

    pub(super) fn once(&self, placed: Placed) -> Placed {
        let note = self.note(|| "each row once".into(), vec![placed.note]);
        Placed { step: Step::Distinct(placed.step.into()), note, ..placed }
    }

    pub(super) fn set(
        &mut self,
        plan: &Plan,
        operator: SetOperator,
        inputs: &[Plan],
    ) -> Outcome<Placed> {
        let mut parts = Vec::with_capacity(inputs.len());
        for input in inputs {
            let placed = self.place(input, &Ids::of(&input.columns))?;
            parts.push(Self::aligned(placed, &input.columns));
        }
        let place = match together(&parts) {
            Some(place) => place,
            // UNION distributes over shards.
            None if operator.kind == SetKind::Union => match all_on_shards(&parts) {
                Some(shards) => Place::Shards(shards, None),
                None => Place::Gateway,
            },
            None => Place::Gateway,
        };
        if place == Place::Gateway {
            parts = parts
                .into_iter()
                .map(|part| {
                    let needed = Ids::of(&part.columns);
                    self.gather(part, &needed)
                })
                .collect();
        }
        let columns: Vec<ColumnId> = plan.columns.clone();
        let rows = parts.iter().map(|it| it.rows).fold(0, u64::saturating_add);
        let ships = parts.iter_mut().flat_map(|it| core::mem::take(&mut it.ships)).collect();
        let notes = parts.iter_mut().map(|it| core::mem::take(&mut it.note)).collect();
        let text = || {
            let kind = match operator.kind {
                SetKind::Union => "the rows of either",
                SetKind::Except => "the rows of the first without the others'",
                SetKind::Intersect => "the rows that all have",
            };
            if operator.all { kind.into() } else { format!("{kind}, each once") }
        };
        let note = self.note(text, notes);
        let step = Step::Set(operator, parts.into_iter().map(|it| it.step).collect());
        let placed = Placed { step, columns, place, rows, ships, note };
        if placed.is_whole() || operator.all {
            return Ok(placed);
        }
        let needed = Ids::of(&placed.columns);
        let placed = self.gather(placed, &needed);
        Ok(self.once(placed))
    }
}

fn together(parts: &[Placed]) -> Option<Place> {
    let mut place = Place::Free;
    for part in parts {
        place = match (place, &part.place) {
            (place, Place::Free) => place,
            (Place::Free, other) if part.is_whole() => other.clone(),
            (Place::Gateway, Place::Gateway) => Place::Gateway,
            (Place::Copied, Place::Copied) => Place::Copied,
            (Place::Copied, Place::Shards(shards, _)) if shards.len() == 1 => {
                Place::Shards(shards.clone(), None)
            }
            (Place::Shards(shards, _), Place::Copied) if shards.len() == 1 => {
                Place::Shards(shards, None)
            }
            (Place::Shards(one, _), Place::Shards(other, _)) if one == *other && one.len() == 1 => {
                Place::Shards(one, None)
            }
            _ => return None,
        };
    }
    if let Place::Shards(_, by) = &mut place {
        *by = None;
    }
    Some(place)
}

fn all_on_shards(parts: &[Placed]) -> Option<Vec<usize>> {
    let shards = |part: &Placed| match &part.place {
        Place::Shards(shards, _) => Some(shards.clone()),
        _ => None,
    };
    let first = shards(parts.first()?)?;
    parts.iter().all(|it| shards(it).as_ref() == Some(&first)).then_some(first)
}
