//! The candidate keys of each table, and the co-location groups that they form.
//!
//! Pricing every combination of columns would be wasteful, so each table gets a short list: the
//! first column of its primary key, the columns that are most filtered on, shared or indexed, and
//! any pinned key. A coarse or hot column is also paired with a second one, if the target allows
//! it. `backfill` then adds the keys of ancestors.
//!
//! Keys over the same domains form a group. For example, `customers.id` and `orders.customer_id`
//! are in one group, so choosing both keeps each customer's orders on the customer's shard.

use super::distribution::Distribution;
use super::domains::Domains;
use super::names;
use super::profile::{ColumnId, Profile, positions};
use super::roles::{self, Role};
use crate::model::{Kind, Pin, Placement, Target};
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::{format, vec, vec::Vec};

const MAX_COLUMN_KEYS: usize = 8;
const MAX_COMPOSITE_KEYS: usize = 3;

/// The search space: every table's candidate keys, and the facts needed to price them.
pub(super) struct Space<'a> {
    pub profile: Profile<'a>,
    pub domains: Domains,
    pub groups: Vec<Group>,
    pub group_by_domains: BTreeMap<Vec<usize>, usize>,
    // The remaining fields are indexed by table.
    pub pins: Vec<Pin>,
    pub roles: Vec<Role>,
    pub data_shares: Vec<f64>,
    pub keys: Vec<Vec<Key>>,
}

/// A candidate shard key of one table.
#[derive(Clone)]
pub(super) struct Key {
    pub names: Vec<String>,
    /// The positions of the key's columns. Empty for a backfill, whose column does not exist yet.
    pub columns: Vec<usize>,
    /// The first column, or the column that a backfill ultimately copies.
    pub origin: ColumnId,
    pub backfill: Option<Backfill>,
    pub group: usize,
    pub distribution: Distribution,
    /// Whether rows may lack a value; see `roles::is_optional`.
    pub is_optional: bool,
}

/// The source from which a table would copy a key.
#[derive(Clone, Copy)]
pub(super) struct Backfill {
    /// The position of the relation among the table's links.
    pub link: usize,
    pub parent: usize,
    /// The position of the copied key among the parent's candidate keys.
    pub parent_key: usize,
}

/// Keys over the same domains. Their tables keep equal values on the same shard.
#[derive(Default)]
pub(super) struct Group {
    pub name: String,
    /// The table whose rows the values identify, if there is one.
    pub owner: Option<usize>,
    /// The tables that have a candidate key in the group.
    pub tables: Vec<usize>,
    /// The number of tables that the group can hold; doubtful ones count as a fraction.
    pub reach: f64,
    /// The largest known number of distinct values among the group's keys.
    pub distinct: Option<f64>,
    /// Its values classify rows, as countries do.
    pub is_lookup: bool,
    /// A row's value may differ from its parent's, as a reply's author does from the thread's.
    pub is_actor: bool,
}

impl Key {
    pub(super) fn placement(&self) -> Placement {
        if self.backfill.is_some() { Placement::Backfill } else { Placement::Sharded }
    }
}

impl<'a> Space<'a> {
    pub(super) fn new(profile: Profile<'a>, pins: Vec<Pin>) -> Self {
        let domains = Domains::new(&profile);
        let roles = roles::classify(&profile, &domains);
        let data_shares = roles::data_shares(&profile, &roles);
        let (groups, group_by_domains) = Default::default();
        let keys = vec![Vec::new(); pins.len()];
        let mut space =
            Self { profile, domains, groups, group_by_domains, pins, roles, data_shares, keys };
        for table in 0..space.keys.len() {
            for columns in space.candidate_keys(table) {
                if space.keys[table].iter().all(|it| it.columns != columns) {
                    let key = space.new_key(table, columns);
                    space.add_key(table, key);
                }
            }
        }
        space.add_backfills();
        space
    }

    /// The columns of each key that table `at` has without a backfill. The first column of the
    /// primary key comes first, because the baseline expects it there.
    fn candidate_keys(&self, at: usize) -> Vec<Vec<usize>> {
        let table = &self.profile.tables[at];
        let promising = (0..table.columns.len()).map(|it| (it, self.promise((at, it))));
        let mut promising: Vec<_> = promising.filter(|it| it.1 > 0.0).collect();
        promising.sort_by(|a, b| b.1.total_cmp(&a.1));
        let columns = promising.iter().map(|it| it.0).take(MAX_COLUMN_KEYS);
        let baseline = table.primary_key().first().and_then(|it| table.position(it));
        let mut keys: Vec<_> =
            baseline.into_iter().chain(columns.clone()).map(|it| vec![it]).collect();
        // These targets place rows by a single column.
        if !matches!(self.profile.options.target, Target::Citus | Target::MongoDb | Target::Vitess)
        {
            for first in columns.clone().take(2).filter(|&it| self.is_uneven((at, it))) {
                // A category adds nothing to a column that spreads well by itself.
                let is_entity =
                    baseline == Some(first) || self.domains.of((at, first)).owner.is_some();
                let helps = |&it: &usize| it != first && (is_entity || self.is_uneven((at, it)));
                let seconds = columns.clone().filter(helps).take(MAX_COMPOSITE_KEYS);
                let pairs = seconds.filter(|&it| !keys.contains(&vec![it, first]));
                keys.extend(pairs.map(|it| vec![first, it]).collect::<Vec<_>>());
            }
        }
        keys.extend(self.pins[at].key.as_ref().and_then(|it| positions(table, it)));
        keys
    }

    /// Scores how likely a column is to make a good key; zero if it is not worth pricing.
    fn promise(&self, id: ColumnId) -> f64 {
        let (table, column) = (&self.profile.tables[id.0], self.profile.column(id));
        if matches!(
            column.kind,
            Kind::Json | Kind::Array | Kind::Float | Kind::Boolean | Kind::Other
        ) || column.generated.is_some()
        {
            return 0.0;
        }
        let usage = &self.profile.usage[id.0];
        let hints = [
            table.primary_key().contains(&column.name),
            table.indexes.iter().any(|it| it.columns.first() == Some(&column.name)),
            names::is_identifier(&column.name),
        ];
        4.0 * usage.columns[id.1].filters / usage.calls.max(1.0)
            + 0.5 * libm::log(self.domains.of(id).members.len() as f64)
            + 0.5 * hints.into_iter().map(f64::from).sum::<f64>()
    }

    fn is_uneven(&self, id: ColumnId) -> bool {
        let (found, shards) = (Distribution::of(&self.profile, id), self.profile.shards());
        found.is_coarse(shards) || found.excess_rows.max(found.excess_calls) > 0.5 / shards
    }

    fn new_key(&mut self, table: usize, columns: Vec<usize>) -> Key {
        let ids: Vec<ColumnId> = columns.iter().map(|&it| (table, it)).collect();
        let group = self.group_for(&ids);
        let profile = &self.profile;
        let parts = ids.iter().map(|&it| Distribution::of(profile, it));
        let distribution = parts.reduce(|a, b| a.combine(b, profile.tables[table].rows));
        Key {
            names: ids.iter().map(|&it| profile.column(it).name.clone()).collect(),
            origin: ids[0],
            backfill: None,
            group,
            distribution: distribution.unwrap_or_default(),
            is_optional: ids.iter().any(|&it| roles::is_optional(profile, &self.domains, it)),
            columns,
        }
    }

    fn group_for(&mut self, ids: &[ColumnId]) -> usize {
        let domains: Vec<usize> = ids.iter().map(|&it| self.domains.id(it)).collect();
        if let Some(&group) = self.group_by_domains.get(&domains) {
            return group;
        }
        let owner = |id| self.domains.of(id).owner.map(|it| it.0);
        let name = |&id: &ColumnId| match owner(id) {
            Some(table) => self.profile.tables[table].name.as_str(),
            None => self.profile.column(self.busiest_member(id)).name.as_str(),
        };
        let is_lookup = |id: &ColumnId| match owner(*id) {
            Some(table) => self.roles[table] == Role::Lookup,
            None => names::is_lookup(name(id)),
        };
        let group = Group {
            name: match ids {
                [id] => name(id).into(),
                _ => format!("({})", ids.iter().map(name).collect::<Vec<_>>().join(", ")),
            },
            owner: owner(ids[0]).filter(|_| ids.len() == 1),
            is_lookup: ids.iter().all(is_lookup),
            is_actor: ids.iter().map(name).any(names::is_actor),
            ..Group::default()
        };
        self.group_by_domains.insert(domains, self.groups.len());
        self.groups.push(group);
        self.groups.len() - 1
    }

    fn busiest_member(&self, id: ColumnId) -> ColumnId {
        let members = self.domains.of(id).members.iter().copied().rev();
        members.max_by_key(|it| self.profile.usage[it.0].columns[it.1].filters as u64).unwrap_or(id)
    }

    /// Adds a candidate key to a table, and the table to the key's group.
    pub(super) fn add_key(&mut self, table: usize, key: Key) {
        let is_new_member = self.key_in(table, key.group).is_none();
        let is_author = self.is_author(&key);
        let group = &mut self.groups[key.group];
        if is_new_member {
            group.tables.push(table);
            group.reach += match key.backfill {
                _ if group.is_lookup => 0.0,
                _ if key.is_optional => 0.2,
                _ if is_author => 0.4,
                Some(_) => 0.8,
                None => 1.0,
            };
        }
        if key.distribution.distinct > group.distinct {
            group.distinct = key.distribution.distinct;
        }
        self.keys[table].push(key);
    }

    /// Whether the key names a person, in a table that also belongs to something else.
    fn is_author(&self, key: &Key) -> bool {
        let group = &self.groups[key.group];
        let mut parents = self.profile.links[key.origin.0].iter().map(|it| it.parent);
        group.is_actor
            && group.owner != Some(key.origin.0)
            && parents.any(|it| Some(it) != group.owner && self.roles[it] != Role::Lookup)
    }

    /// The table's first candidate key in `group`.
    pub(super) fn key_in(&self, table: usize, group: usize) -> Option<&Key> {
        self.keys[table].iter().find(|it| it.group == group)
    }

    /// The reach of the widest group that a table can join.
    pub(super) fn widest_reach(&self, table: usize) -> f64 {
        let keys = self.keys[table].iter().filter(|it| !it.is_optional);
        keys.map(|it| self.groups[it.group].reach).fold(1.0, f64::max)
    }
}
