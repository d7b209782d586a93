//! Finds the work that a write causes on shards other than those of its own rows.
//!
//! An INSERT that gives its shard key looks local, but may not be. If `users` is sharded by `id`
//! and has a unique `email`, the address must be checked on whichever shard it hashes to. A foreign
//! key likewise needs the shard of its parent row, unless the two rows are certain to share one.
//!
//! Most targets do not enforce such constraints, and their export widens or drops them. The only
//! check that remains there is the one that a unique global index performs.

use super::{Router, SideEffect, SideEffectKind};
use crate::shape::{Access, Operation, Shape};
use crate::{ForeignKey, GlobalIndexes, Index, KeyUpdates, Sharding, TableLayout};
use alloc::vec::Vec;
use shardlab_sql_syntax::statement::ReferentialAction;

/// A write that ON DELETE or ON UPDATE performs on a child table.
struct Action<'a> {
    foreign_key: &'a ForeignKey,
    write: Access,
    /// Whether the target does not perform the write.
    is_lost: bool,
}

/// Whether the access deletes or changes a key to which `foreign_key` refers.
fn removes_key(access: &Access, foreign_key: &ForeignKey) -> bool {
    let changes_key =
        foreign_key.parent_columns.iter().any(|column| access.updated.contains(column));
    foreign_key.parent == access.table && (access.operation == Operation::Delete || changes_key)
}

impl Router<'_> {
    pub(super) fn side_effects(&self, shape: &Shape) -> Vec<SideEffect> {
        let mut effects = Vec::new();
        for (position, access) in shape.accesses.iter().enumerate() {
            if access.operation == Operation::Read {
                continue;
            }
            let mut kinds = self.direct_effects(access);
            if self.abilities.checks_constraints_across_shards {
                kinds.extend(self.cascades(access));
            }
            effects.extend(kinds.into_iter().map(|kind| SideEffect { access: position, kind }));
        }
        effects
    }

    /// The effects of writing the access's own rows.
    fn direct_effects(&self, access: &Access) -> Vec<SideEffectKind> {
        let mut kinds = match self.layout.table(access.table) {
            TableLayout::Unsharded => Vec::new(),
            TableLayout::Reference => [SideEffectKind::WriteCopies].into(),
            TableLayout::Sharded(sharding) => self.index_writes(access, sharding),
        };
        if self.abilities.key_updates == KeyUpdates::Move && self.assigns_key(access) {
            kinds.push(SideEffectKind::MoveRow);
        }
        if self.abilities.checks_constraints_across_shards {
            kinds.extend(self.parent_checks(access));
            kinds.extend(self.child_checks(access));
        }
        kinds
    }

    /// One effect for each table that the write reaches through local referential actions, and
    /// whose own write then has an effect. Each table is followed once for each operation, which
    /// ends any cycle.
    fn cascades(&self, access: &Access) -> Vec<SideEffectKind> {
        let mut effects = Vec::new();
        let mut visited = Vec::new();
        let mut pending = self.local_actions(access);
        while let Some(write) = pending.pop() {
            if visited.contains(&(write.table, write.operation)) {
                continue;
            }
            visited.push((write.table, write.operation));
            if self.direct_effects(&write).is_empty() {
                pending.extend(self.local_actions(&write));
            } else {
                effects.push(SideEffectKind::Cascade(write.table));
            }
        }
        effects
    }

    /// The writes that ON DELETE and ON UPDATE perform on the shard of the access's rows.
    fn local_actions(&self, access: &Access) -> Vec<Access> {
        let actions = self.actions(access).into_iter();
        let local = actions
            .filter(|action| self.is_local_reference(action.write.table, action.foreign_key));
        local.map(|action| action.write).collect()
    }

    /// The first table that a write should change through referential actions, but does not,
    /// because the design has lost one of them.
    pub(crate) fn lost_cascade(&self, access: &Access) -> Option<usize> {
        let mut visited = Vec::new();
        let mut pending = self.actions(access);
        while let Some(Action { write, is_lost, .. }) = pending.pop() {
            if is_lost {
                return Some(write.table);
            }
            if !visited.contains(&(write.table, write.operation)) {
                visited.push((write.table, write.operation));
                pending.extend(self.actions(&write));
            }
        }
        None
    }

    /// The referential actions that an access sets off directly.
    fn actions(&self, access: &Access) -> Vec<Action<'_>> {
        let is_delete = access.operation == Operation::Delete;
        let mut actions = Vec::new();
        for &table in self.schema.children(access.table) {
            let foreign_keys = self.schema.tables()[table].foreign_keys.iter();
            for foreign_key in foreign_keys.filter(|foreign_key| removes_key(access, foreign_key)) {
                let (action, is_lost) = if is_delete {
                    (foreign_key.on_delete, foreign_key.loses_on_delete)
                } else {
                    (foreign_key.on_update, foreign_key.loses_on_update)
                };
                let (operation, updated) = match action {
                    ReferentialAction::NoAction | ReferentialAction::Restrict => continue,
                    ReferentialAction::Cascade if is_delete => (Operation::Delete, Vec::new()),
                    _ => (Operation::Update, foreign_key.columns.clone()),
                };
                let write = Access { table, operation, updated, ..Access::default() };
                actions.push(Action { foreign_key, write, is_lost });
            }
        }
        actions
    }

    /// One effect for each index whose entries are not on the shards of their rows, if the write
    /// changes that index.
    fn index_writes(&self, access: &Access, sharding: &Sharding) -> Vec<SideEffectKind> {
        let indexes = &self.table(access).indexes;
        let others = indexes.iter().filter(|index| {
            self.is_remote(index, sharding) && !sharding.global_indexes.contains(&index.columns)
        });
        let remote = sharding.global_indexes.iter().chain(others.map(|index| &index.columns));
        let changes_entries = self.changes_row_address(access, sharding);
        let written = remote.filter(|columns| {
            let mut definitions = indexes.iter().filter(|index| index.columns == **columns);
            changes_entries
                || access.writes_any(columns)
                || definitions.any(|index| access.writes_any(&index.other_columns))
        });
        let effects = written.map(|columns| {
            let is_unique =
                indexes.iter().any(|index| index.is_unique && index.columns == *columns);
            if is_unique && access.operation != Operation::Delete {
                SideEffectKind::CheckUnique(columns.clone())
            } else {
                SideEffectKind::WriteIndex(columns.clone())
            }
        });
        effects.collect()
    }

    /// Whether a write assigns the columns by which the entries of a lookup table point to their
    /// row. These are the shard key and the primary key, which is taken to be the first unique key.
    fn changes_row_address(&self, access: &Access, sharding: &Sharding) -> bool {
        let primary_key = self.table(access).unique_key(|_| true).unwrap_or_default();
        self.abilities.global_indexes == GlobalIndexes::LookupTables
            && (access.writes_any(&sharding.key) || access.writes_any(primary_key))
    }

    /// Whether an index of the schema spans shards, although the design does not call it global.
    fn is_remote(&self, index: &Index, sharding: &Sharding) -> bool {
        let includes_key = !sharding.key.is_empty()
            && sharding.key.iter().all(|column| index.columns.contains(column));
        let spans_shards = self.abilities.global_indexes == GlobalIndexes::All
            || (index.is_unique && self.abilities.checks_constraints_across_shards);
        spans_shards && !includes_key
    }

    /// The checks that the rows to which a written row refers exist.
    fn parent_checks(&self, access: &Access) -> impl Iterator<Item = SideEffectKind> {
        let is_set = |columns: &[usize]| {
            // A reference with a NULL refers to nothing, and needs no check.
            let is_inserted = access.operation == Operation::Insert
                && !columns.iter().any(|column| access.nulls.contains(column));
            is_inserted || columns.iter().any(|column| access.updated.contains(column))
        };
        let foreign_keys = self.table(access).foreign_keys.iter();
        foreign_keys
            .filter(move |foreign_key| is_set(&foreign_key.columns))
            .filter(|foreign_key| match self.layout.table(foreign_key.parent) {
                TableLayout::Reference => {
                    self.abilities.locks_copies_on_first_shard && self.sharding(access).is_some()
                }
                _ => !self.is_local_reference(access.table, foreign_key),
            })
            .map(|foreign_key| SideEffectKind::CheckParent(foreign_key.parent))
    }

    /// The searches for the rows that refer to a deleted row, or to a key that changes.
    fn child_checks(&self, access: &Access) -> impl Iterator<Item = SideEffectKind> {
        let children = self.schema.children(access.table).iter().copied();
        let checked = children.filter(move |&child| {
            let mut foreign_keys = self.schema.tables()[child].foreign_keys.iter();
            foreign_keys.any(|foreign_key| {
                removes_key(access, foreign_key) && !self.is_local_reference(child, foreign_key)
            })
        });
        checked.map(SideEffectKind::CheckChildren)
    }

    /// Whether each row of `child` is on the same shard as the row to which it refers.
    fn is_local_reference(&self, child: usize, foreign_key: &ForeignKey) -> bool {
        match (self.layout.table(child), self.layout.table(foreign_key.parent)) {
            (TableLayout::Unsharded, TableLayout::Unsharded) => true,
            (TableLayout::Sharded(own), TableLayout::Sharded(parent)) => {
                let pairs = || foreign_key.columns.iter().zip(&foreign_key.parent_columns);
                let mut key_pairs = own.key.iter().zip(&parent.key);
                self.colocation(child) == self.colocation(foreign_key.parent)
                    && !own.key.is_empty()
                    && key_pairs.all(|key_pair| pairs().any(|pair| pair == key_pair))
            }
            _ => false,
        }
    }
}
