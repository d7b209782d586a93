//! Tells whether the statements of a transaction stay on one shard together.
//!
//! Each statement of a transfer between two accounts needs one shard, but the transfer needs two,
//! and so a distributed commit. The analysis therefore collects the *places* that a transaction
//! uses. A place is anything that is assigned to a shard independently of the others: one key value
//! of a co-location group, the first shard, or an entry of a global index.
//!
//! Two places count as two even if they happen to hash to the same shard. In a new test database,
//! the first user and the first order both have the ID 1, which proves nothing about production.
//!
//! Some key values are not among the arguments. A key that the database generates is a new place,
//! unless a later statement names a value that it could have been: inserting an order and then its
//! items uses one place. Any other unknown value is assumed to be one that the transaction uses
//! elsewhere in the same group.

use crate::shape::{Access, Operation, Shape};
use crate::values::key_hashes;
use crate::{ColumnDefault, Keys, Plan, Reach, Router, SideEffectKind};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::{string::String, vec::Vec};

/// Further values of one group are ignored, which bounds the memory of a long transaction.
const MAX_VALUES_PER_GROUP: usize = 64;

/// The places that the statements of one transaction have used so far.
#[derive(Clone, Debug, Default)]
pub struct Transaction {
    used: Places,
    /// The places of the rows that the statements themselves write.
    written: Places,
    /// Whether a side effect, such as the update of a global index, writes a further place.
    has_remote_write: bool,
}

/// The extent of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spread {
    OneShard,
    /// The transaction uses several shards, but writes at most one.
    ReadsSeveral,
    /// The transaction writes several shards, so an atomic commit needs two phases.
    WritesSeveral,
}

/// A set of places.
#[derive(Clone, Debug, Default)]
struct Places {
    has_every_shard: bool,
    has_first_shard: bool,
    /// The key values, by the number that `Router::colocation` gives to their tables.
    groups: BTreeMap<usize, GroupKeys>,
    /// The number of places that no other statement is expected to share.
    others: usize,
}

/// The key values of one co-location group. An entry without any stands for one unknown value.
#[derive(Clone, Debug, Default)]
struct GroupKeys {
    /// The hashes of the values that the arguments show.
    known: BTreeSet<u64>,
    /// The number of keys that the database has generated, less those that a later call has named.
    generated: usize,
    /// The tables that generate their own keys. The IDs of two such tables have nothing to do with
    /// each other, even if the tables are co-located because they are hashed alike.
    generating_tables: BTreeSet<usize>,
}

/// One access of one call.
struct AccessCall<'a> {
    router: &'a Router<'a>,
    shape: &'a Shape,
    access: &'a Access,
    reach: Reach,
    arguments: &'a [String],
}

impl Transaction {
    /// Adds a call of a template. `arguments` are SQL literals, and may be empty if not known.
    pub fn add(&mut self, router: &Router<'_>, shape: &Shape, plan: &Plan, arguments: &[String]) {
        for (access, step) in shape.accesses.iter().zip(&plan.steps) {
            let call = AccessCall { router, shape, access, reach: step.reach, arguments };
            self.used.add_rows(&call);
            // The way to a row is only read, even by a statement that then writes the row. It leads
            // through an index entry, or through a row with another key, perhaps in the same group.
            let has_further_place = match step.reach {
                Reach::Index { .. } => true,
                Reach::Join { source, keys: Keys::One } => {
                    router.colocation(shape.accesses[source].table)
                        == router.colocation(access.table)
                }
                _ => false,
            };
            self.used.others += usize::from(has_further_place);
            if access.operation != Operation::Read {
                // A search for one row may ask every shard, but only one of them changes.
                let finds_one_row = call.reach.is_scatter() && call.fixes_unique_key();
                let reach = if finds_one_row { Reach::Key(Keys::One) } else { call.reach };
                self.written.add_rows(&AccessCall { reach, ..call });
            }
        }
        for effect in &plan.side_effects {
            self.has_remote_write |= effect.kind.is_write();
            if effect.kind == SideEffectKind::WriteCopies {
                self.used.has_every_shard = true;
            } else {
                self.used.others += 1;
            }
        }
    }

    #[must_use]
    pub fn spread(&self) -> Spread {
        if self.has_remote_write || self.written.span_shards() {
            Spread::WritesSeveral
        } else if self.used.span_shards() {
            Spread::ReadsSeveral
        } else {
            Spread::OneShard
        }
    }

    /// Whether the rows that the statements write would stay on one shard without side effects.
    pub(crate) fn writes_local_rows(&self) -> bool {
        !self.written.span_shards()
    }

    /// The number of places that the transaction uses; `None` if it uses every shard.
    #[must_use]
    pub fn place_count(&self) -> Option<usize> {
        self.used.count()
    }
}

impl Places {
    fn span_shards(&self) -> bool {
        self.count().is_none_or(|count| count > 1)
    }

    fn count(&self) -> Option<usize> {
        let keys = self.groups.values().map(|keys| {
            (keys.known.len() + keys.generated).max(keys.generating_tables.len()).max(1)
        });
        let count = keys.sum::<usize>() + usize::from(self.has_first_shard) + self.others;
        (!self.has_every_shard).then_some(count)
    }

    /// Adds the places of an access's own rows.
    fn add_rows(&mut self, call: &AccessCall<'_>) {
        let Some(group) = call.router.colocation(call.access.table) else {
            self.has_first_shard |= call.reach == Reach::FirstShard;
            return;
        };
        let keys = self.groups.entry(group).or_default();
        if matches!(call.reach, Reach::Key(_)) && call.has_own_ids() {
            keys.generating_tables.insert(call.access.table);
        }
        let hashes = call.key_hashes();
        match call.reach {
            Reach::EveryShard { .. } => self.has_every_shard = true,
            Reach::Key(_) if !hashes.is_empty() => {
                // In `id IN ($1, $2 + 1)`, the arguments show only one of the two keys.
                self.others += usize::from(hashes.len() == 1 && call.has_inexact_key());
                let room = MAX_VALUES_PER_GROUP.saturating_sub(keys.known.len());
                for hash in hashes.into_iter().take(room) {
                    // A value that was named before a key was generated cannot be that key.
                    let is_new = keys.known.insert(hash);
                    keys.generated = keys.generated.saturating_sub(usize::from(is_new));
                }
            }
            Reach::Key(Keys::One) => keys.generated += usize::from(call.generates_key()),
            // The entry in `groups` is one place, and several unknown values are at least two.
            Reach::Key(Keys::Several)
            | Reach::Index { keys: Keys::Several, .. }
            | Reach::Join { keys: Keys::Several, .. }
            | Reach::Range
            | Reach::Computed => self.others += 1,
            _ => {}
        }
    }
}

impl AccessCall<'_> {
    fn key(&self) -> &[usize] {
        self.router.sharding(self.access).map_or(&[], |sharding| &sharding.key)
    }

    /// The hashes of the shard key's values; empty if the arguments do not show them.
    fn key_hashes(&self) -> Vec<u64> {
        let classes = self.key().iter().map(|&column| self.access.class_of(column));
        let classes: Option<Vec<usize>> = classes.collect();
        classes.map_or_else(Vec::new, |classes| key_hashes(self.shape, &classes, self.arguments))
    }

    fn fixes_unique_key(&self) -> bool {
        let is_fixed = |column| self.shape.binding(self.access, column).is_one_value();
        self.router.table(self.access).identifies_row(is_fixed)
    }

    /// Whether the shard key has further values, which are computed.
    fn has_inexact_key(&self) -> bool {
        let mut classes = self.key().iter().filter_map(|&column| self.access.class_of(column));
        classes.any(|class| self.shape.inexact_lists.contains(&class))
    }

    /// Whether the shard key is an ID that the table generates, such as a serial primary key.
    fn has_own_ids(&self) -> bool {
        let columns = &self.router.table(self.access).columns;
        matches!(self.key(), &[column] if columns[column].default == ColumnDefault::NewValue)
    }

    /// Whether the access inserts a row with a key that no other row of its table has.
    fn generates_key(&self) -> bool {
        self.access.operation == Operation::Insert && self.router.is_key_unique(self.access)
    }
}
