//! Collects the facts on which each table's placement rests.
//!
//! The cost model mixes what the input shows with what it merely assumes, so a low cost does not
//! say how far a choice can be trusted. This module looks at each table of a finished design again.
//! It notes what the statements and sizes show, and whether another placement costs nearly the
//! same. `answer` then marks the choice as supported by evidence or as a guess.
//!
//! For example, if 52 % of the reads of `transfers` give the payer and 48 % the payee, the payer
//! wins, but a slightly different log would reverse that. The payee is recorded as its *rival*.
//!
//! The parent module defines choices, states, groups and links.

use super::choices::Choice;
use super::cost::{CostModel, State};
use super::optional;
use super::profile::is_unique;
use super::ranking::{ColumnFacts, Grounds, KeyUse, Rival, Spread};
use super::space::Key;
use super::writes::has_doubtful_write_share;
use crate::access::{Access, Binding, ColumnId, Operation, Shape};
use crate::model::{Evidence, Placement};
use crate::sizing::Load;
use alloc::{collections::BTreeMap, string::String, vec, vec::Vec};

/// Two placements are nearly tied if their costs differ by less than it would cost to scatter this
/// share of the table's calls.
const TIE_SHARE: f64 = 0.05;
/// A less important table cannot overload a server, so its rival is spared that costly check.
const MIN_OVERLOADING_IMPORTANCE: f64 = 0.01;

impl CostModel<'_> {
    /// The grounds for each table's placement.
    pub(super) fn grounds(&self, state: &[usize], load: &Load) -> Vec<Grounds> {
        let profile = &self.space.profile;
        let relations = self.relations_within_groups(state);
        let mut trial: State = state.into();
        let grounds = (0..state.len()).map(|table| {
            let (pin, usage) = (&self.space.pins[table], &profile.usage[table]);
            let is_pinned = pin.key.is_some() || pin.placement.is_some_and(|kind| !kind.has_key());
            let key = self.key(state, table);
            let tie_margin = TIE_SHARE * profile.weight(table) * profile.scatter_cost();
            Grounds {
                is_pinned,
                size: self.space.sizes[table],
                importance: self.importance(table),
                write_share: (usage.calls > 0.0).then(|| usage.writes / usage.calls),
                is_write_share_doubtful: has_doubtful_write_share(profile, table),
                data_share: self.space.data_shares[table],
                key_use: key.and_then(|key| self.key_use(state, table, key)),
                searches: usage.searches,
                columns: self.column_facts(table),
                written_back_column: key.and_then(|key| self.written_back_column(table, key)),
                unconfirmed_hot_share: key.and_then(|key| self.space.unconfirmed_hot_share(key)),
                relation: relations[table],
                unchecked_column: key.and_then(|key| self.unchecked_column(table, key)),
                blocked_reference: self.blocked_reference(table).filter(|_| !is_pinned),
                tie_margin,
                rival: self.rival(&mut trial, table, tie_margin, load),
            }
        });
        grounds.collect()
    }

    /// The columns that determine a row's shard: its key, or the reference that fills the key.
    fn routing_columns(&self, table: usize, key: &Key) -> Vec<ColumnId> {
        let columns = match key.backfill {
            Some(backfill) => {
                let link = &self.space.profile.links[table][backfill.link];
                link.columns.iter().map(|pair| pair.child).collect()
            }
            None => key.columns.clone(),
        };
        columns.into_iter().map(|column| ColumnId { table, column }).collect()
    }

    fn key_use(&self, state: &[usize], table: usize, key: &Key) -> Option<KeyUse> {
        let columns = self.routing_columns(table, key);
        let mut key_use = KeyUse::default();
        for statement in self.statements_on(table) {
            let shape = statement.shape;
            let is_search =
                |access: &&Access| access.table == table && access.operation != Operation::Insert;
            let searches: Vec<&Access> = shape.accesses.iter().filter(is_search).collect();
            for access in &searches {
                // A call that searches the table twice still counts as one.
                let calls = statement.share * self.space.profile.calls / searches.len() as f64;
                let is_given = |id: &ColumnId| *shape.binding(access, id.column) != Binding::Free;
                let is_joined =
                    |id: &ColumnId| self.joins_locally(state, shape, access, key, id.column);
                key_use.searches += calls;
                if columns.iter().all(is_given) {
                    key_use.filters += calls;
                } else if columns.iter().all(is_joined) {
                    key_use.joins += calls;
                } else if columns.iter().all(|id| joins_any_table(shape, access, id.column)) {
                    key_use.other_joins += calls;
                }
            }
        }
        (key_use.searches > 0.0).then_some(key_use)
    }

    /// Whether a statement joins one of the routing columns of `key` to a co-located table. Any
    /// other join is no argument for the key, since the rows to be matched are elsewhere.
    fn joins_locally(
        &self,
        state: &[usize],
        shape: &Shape,
        access: &Access,
        key: &Key,
        column: usize,
    ) -> bool {
        let Some(class) = access.class_of(column) else { return false };
        let mut others = shape.accesses.iter().filter(|&other| !core::ptr::eq(other, access));
        others.any(|other| {
            let Some(other_key) = self.key(state, other.table) else { return false };
            let is_in_class = |&column: &usize| other.class_of(column) == Some(class);
            let meets_key = match key.backfill {
                Some(backfill) => {
                    other.table == backfill.parent && other.column_in(class).is_some()
                }
                None => other_key.columns.iter().any(is_in_class),
            };
            other_key.group == key.group && meets_key
        })
    }

    fn column_facts(&self, table: usize) -> BTreeMap<String, ColumnFacts> {
        let profile = &self.space.profile;
        let facts = profile.column_ids(table).map(|id| {
            let searches = profile.column_usage(id).filters;
            (profile.column(id).name.clone(), ColumnFacts { searches, spread: self.spread(id) })
        });
        facts.collect()
    }

    /// The spread of a column, which is unknown unless the column is a candidate key.
    fn spread(&self, id: ColumnId) -> Spread {
        let space = self.space;
        match space.keys[id.table].iter().find(|key| key.columns == [id.column]) {
            Some(key) if space.hot_value_share(key).is_some() => Spread::HotValue,
            Some(key) if key.distribution.is_coarse(space.profile.shards()) => Spread::FewValues,
            Some(key) if key.distribution.distinct.is_some() => Spread::Even,
            _ => Spread::Unknown,
        }
    }

    fn written_back_column(&self, table: usize, key: &Key) -> Option<String> {
        let profile = &self.space.profile;
        let mut columns = self.routing_columns(table, key).into_iter();
        let id = columns.find(|id| profile.risks[table][id.column].is_written_back)?;
        Some(profile.column(id).name.clone())
    }

    fn unchecked_column(&self, table: usize, key: &Key) -> Option<String> {
        let mut columns =
            self.routing_columns(table, key).into_iter().map(|id| self.space.profile.column(id));
        let column = columns.find(|column| !column.not_null && column.stats.is_none())?;
        Some(column.name.clone())
    }

    /// By table, the strongest evidence among the links that the shard keys keep on one shard.
    fn relations_within_groups(&self, state: &[usize]) -> Vec<Option<Evidence>> {
        let is_sharded = |table: usize| self.key(state, table).is_some();
        let mut strongest: Vec<Option<Evidence>> = vec![None; state.len()];
        for (child, links) in self.space.profile.links.iter().enumerate() {
            let local = links.iter().enumerate().filter(|&(position, link)| {
                is_sharded(link.parent) && self.is_local_join(state, child, position)
            });
            for (_, link) in local {
                let evidence = link.relation.evidence;
                for table in [child, link.parent] {
                    strongest[table] = Some(strongest[table].unwrap_or(evidence).min(evidence));
                }
            }
        }
        strongest
    }

    /// A nullable reference that looks required, and whose parent belongs to an entity that the
    /// table therefore cannot be sharded by.
    fn blocked_reference(&self, table: usize) -> Option<String> {
        let space = self.space;
        let (profile, domains) = (&space.profile, &space.domains);
        let is_out_of_reach = |key: &Key| {
            space.is_entity(key)
                && !key.is_optional
                && space.groups[key.group].reach >= space.widest_reach(table)
                && space.key_in(table, key.group).is_none()
        };
        profile.links[table].iter().find_map(|link| {
            let [pair] = link.columns[..] else { return None };
            let id = ColumnId { table, column: pair.child };
            let target = ColumnId { table: link.parent, column: pair.parent };
            let column = profile.column(id);
            let is_blocked = column.stats.is_none()
                && !optional::is_always_set(profile, domains, id)
                && !optional::names_a_role(profile, id, target)
                && !link.sets_null()
                && space.keys[link.parent].iter().any(is_out_of_reach)
                && !optional::is_inserted_as_null(profile, id);
            is_blocked.then(|| column.name.clone())
        })
    }

    /// The cheapest choice with another key, if it costs less than `margin` more than the present
    /// one and overloads no server. Choices are tried in `state`, which is restored afterwards.
    fn rival(&self, state: &mut State, table: usize, margin: f64, load: &Load) -> Option<Rival> {
        let chosen = state[table];
        let chosen_key = self.choice(state, table).key;
        let mut limit = self.local_cost(state, table, f64::INFINITY) + margin;
        let mut rival: Option<(Placement, Option<usize>)> = None;
        for (position, choice) in self.choices[table].iter().enumerate() {
            if choice.key == chosen_key
                || !choice.is_allowed()
                || self.extends_unique_key(table, choice, chosen_key)
            {
                continue;
            }
            state[table] = position;
            let cost = self.local_cost(state, table, limit);
            if cost < limit && !self.choice_overloads(state, table, load) {
                (rival, limit) = (Some((choice.placement, choice.key)), cost);
            }
        }
        state[table] = chosen;
        let (placement, key) = rival?;
        let key = key.map_or_default(|key| self.space.keys[table][key].names.clone());
        Some(Rival { placement, key })
    }

    /// Whether a design concentrates a table on one shard, and is not viable.
    fn choice_overloads(&self, state: &[usize], table: usize, load: &Load) -> bool {
        let key = self.key(state, table);
        key.is_none_or(|key| self.space.hot_value_share(key).is_some())
            && self.importance(table) >= MIN_OVERLOADING_IMPORTANCE
            && self.overload(state, load).is_some()
    }

    /// Whether a choice only adds a column to a unique key. It then spreads the rows no better, and
    /// no fact about the application could make it win.
    fn extends_unique_key(&self, table: usize, choice: &Choice, key: Option<usize>) -> bool {
        let (Some(key), Some(other)) = (key, choice.key) else { return false };
        let keys = &self.space.keys[table];
        let [column] = keys[key].columns[..] else { return false };
        is_unique(&self.space.profile.tables[table], column)
            && keys[other].columns.contains(&column)
    }
}

/// Whether a statement equates a column of `access` with a column of another access.
fn joins_any_table(shape: &Shape, access: &Access, column: usize) -> bool {
    let Some(class) = access.class_of(column) else { return false };
    let mut others = shape.accesses.iter().filter(|&other| !core::ptr::eq(other, access));
    others.any(|other| other.column_in(class).is_some())
}
