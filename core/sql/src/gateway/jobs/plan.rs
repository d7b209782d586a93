//! Turns an edit of the catalog into new table versions, and works out whom they affect.
//!
//! The planners in `ddl` only produce the catalog that a statement asks for. Comparing it with the
//! current one shows which tables need a new version, which objects the job must lock, and whether
//! anything has to be held back. For example, `ALTER TABLE users RENAME TO people` changes `users`,
//! and also `orders`, whose foreign key names it. Both get new versions, but only `users` is held,
//! because open transactions have their locks and intents under the old name.

use super::difference::{Difference, is_same};
use super::online::{self, OnlineChange};
use super::{feeds, provisional};
use crate::gateway::SessionContext;
use crate::gateway::ddl::{Edit, EditInputs};
use crate::gateway::dml::global_index::global_index_table;
use crate::gateway::state::JobState;
use crate::metadata::{JobLocks, SchemaObject};
use crate::shard::Hold;
use crate::txn::Timestamp;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_query::catalog::{Catalog, Table};
use shardlab_sql_query::storage::Layout;
use shardlab_sql_query::table_version::{TableId, TableVersion};
use shardlab_sql_syntax::statement::Statement;
use shardlab_sql_value::limits::MAX_SCHEMA_OBJECTS;
use shardlab_sql_value::{SqlError, SqlResult, SqlState};

/// A job's description lists at most this many objects.
const MAX_DESCRIBED_OBJECTS: usize = 3;

/// One change of the catalog, and all that a job needs to know to publish it.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    /// The catalog before the change.
    pub(super) base: Rc<Catalog>,
    pub(super) difference: Difference,
    /// The tables that are created, are dropped or get a new version.
    pub(super) changes: Vec<TableChange>,
    pub(crate) edit: Edit,
    /// Set if the change is one of the states of an online job.
    pub(super) online: Option<OnlineChange>,
    pub(super) hold: Option<Hold>,
    /// The objects that the job locks although this change leaves them alone: those that a later
    /// step will change, and the tables that a rewrite reads.
    further_locks: BTreeSet<SchemaObject>,
}

/// The definitions of one table before and after a change. At least one exists.
#[derive(Clone, Debug)]
pub(super) struct TableChange {
    pub(super) id: TableId,
    pub(super) old: Option<Rc<Table>>,
    pub(super) new: Option<Rc<Table>>,
}

impl TableChange {
    /// Whether rows vanish from the place where open transactions have read or written them.
    pub(super) fn displaces_rows(&self) -> bool {
        let Some(old) = &self.old else { return false };
        let Some(new) = &self.new else { return true };
        let mut global_indexes = old.indexes.iter().filter(|index| index.backing_table.is_some());
        // Removing even an empty partition counts, because an older snapshot may see rows in it.
        let loses_partition = new.partitions.partitions.len() < old.partitions.partitions.len();
        old.name != new.name
            || loses_partition
            || old.first_time_partition() != new.first_time_partition()
            || global_indexes.any(|index| {
                new.indexes.iter().any(|next| next.id == index.id && next.name != index.name)
            })
    }
}

/// The tables that gain a referencing foreign key. Their definitions stay the same, but they need
/// a new version, because a DELETE must now look for children.
pub(super) fn new_parents(catalog: &Catalog, step: Timestamp) -> BTreeSet<TableId> {
    let new_keys = catalog
        .tables
        .values()
        .flat_map(|table| &table.foreign_keys)
        .filter(|key| key.created_at == step);
    new_keys.filter_map(|key| Some(catalog.tables.get(&key.referenced_table)?.created_at)).collect()
}

/// Runs the planner of a DDL statement on `catalog`, which an error may leave half edited.
pub(super) fn apply_statement(
    cx: &mut SessionContext<'_>,
    statement: &Statement,
    inputs: &EditInputs,
    catalog: &mut Catalog,
) -> SqlResult<Edit> {
    cx.reset_memory()?;
    for rows in inputs.tables.values().chain(&inputs.query_rows) {
        cx.session.memory.charge_rows(rows)?;
    }
    cx.gateway.plan_with(&Rc::clone(&cx.gateway.committed_catalog));
    core::mem::swap(&mut cx.gateway.catalog, catalog);
    let edit = cx.edit_catalog(statement, inputs);
    core::mem::swap(&mut cx.gateway.catalog, catalog);
    let edit = edit?;
    check_schema_size(catalog)?;
    Ok(edit)
}

fn check_schema_size(catalog: &Catalog) -> SqlResult<()> {
    let Catalog { tables, views, sequences, types, .. } = catalog;
    if tables.len() + views.len() + sequences.len() + types.len() > MAX_SCHEMA_OBJECTS {
        let message = format!(
            "a database can have at most {MAX_SCHEMA_OBJECTS} tables, views, sequences and types"
        );
        return Err(SqlError::new(SqlState::ProgramLimitExceeded, message));
    }
    Ok(())
}

/// How a table's new version relates to the previous one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Succession {
    /// Statements that were planned with either version can run side by side.
    KeepsPlans,
    /// Like `KeepsPlans`, but no shard is told.
    CatalogOnly,
    /// A split, a merge or a new rule for the same shard key. The shards that give or receive keys
    /// reject older plans. The others are not told of the new version, and accept plans for either.
    MovesKeys,
    /// Older statements must be planned again, but the stored rows remain.
    KeepsRows,
    /// The table is new or rewritten.
    KeepsNothing,
}

/// Numbers an edited definition and its new indexes, and derives its backing tables from it.
fn assign_version(table: &mut Table, succession: Succession, layout: &Layout) {
    let version = &mut table.version;
    version.number += 1;
    version.published_at = Timestamp::ZERO;
    version.is_catalog_only = succession == Succession::CatalogOnly;
    match succession {
        Succession::KeepsPlans | Succession::CatalogOnly => {}
        Succession::MovesKeys => version.oldest_route = version.number,
        Succession::KeepsRows | Succession::KeepsNothing => version.oldest_plan = version.number,
    }
    if succession == Succession::KeepsNothing {
        version.rewritten_in = version.number;
        version.column_edits.clear();
    }
    for column in &mut table.columns {
        // An ID of zero marks a new column. A new table numbers all of its columns, because it may
        // have copied them, with their IDs, from another table.
        if column.id == 0 || version.number == 1 {
            version.last_column_id += 1;
            column.id = version.last_column_id;
        }
    }
    for index in &mut table.indexes {
        if index.id == 0 || succession == Succession::KeepsNothing {
            version.last_index_id += 1;
            index.id = version.last_index_id;
        }
    }
    for position in 0..table.indexes.len() {
        table.indexes[position].backing_table =
            global_index_table(layout, table, &table.indexes[position]);
    }
}

/// Records which of the shards in `before` no longer have rows of the table. Their timestamps are
/// filled in when the version is published.
fn note_former_shards(table: &mut Table, before: Vec<usize>, layout: &Layout) {
    let current = table.scanned_on(layout.shard_count());
    let former = &mut table.version.former_shards;
    former.extend(before.into_iter().map(|shard| (shard, Timestamp::MAX)));
    former.retain(|shard, _| current.binary_search(shard).is_err());
}

impl Plan {
    /// Plans a statement for the latest catalog. For an online job, this is its first state.
    pub(super) fn of_statement(
        cx: &mut SessionContext<'_>,
        statement: &Statement,
        inputs: &EditInputs,
    ) -> SqlResult<Self> {
        let base = Rc::clone(&cx.gateway.committed_catalog);
        let mut catalog = Catalog::clone(&base);
        let mut edit = apply_statement(cx, statement, inputs, &mut catalog)?;
        let mut is_online = online::only_adds_constraints(statement);
        let mut further_locks = BTreeSet::new();
        if let Some(table) = provisional::first_version(cx, statement, &edit, &catalog) {
            let parents = new_parents(&catalog, cx.txn_id());
            let last = Self::new(Rc::clone(&base), catalog, Edit::default(), None, &parents);
            further_locks = last.locks().objects;
            catalog = Catalog::clone(&base);
            catalog.tables.insert(table.name.clone(), Rc::new(table));
            // The provisional constraints are validated in place of the statement's own.
            edit.validated.clear();
            is_online = true;
        }
        let online = if is_online { online::first_state(cx, &edit, &mut catalog) } else { None };
        let mut affected = new_parents(&catalog, cx.txn_id());
        affected.extend(online.iter().flat_map(|change| change.tables(&catalog)));
        let mut plan = Self::new(base, catalog, edit, online, &affected);
        plan.further_locks = further_locks;
        plan.hold = plan.required_hold(statement, &affected);
        if plan.online.is_none() {
            for table in plan.edit.unread.clone() {
                plan.hold_for_reading(table.created_at);
            }
        }
        feeds::check_readers_miss_nothing(&plan, inputs)?;
        Ok(plan)
    }

    /// Plans the change from `base` to `catalog`. The `affected` tables get new versions even if
    /// their definitions are the same.
    pub(super) fn new(
        base: Rc<Catalog>,
        mut catalog: Catalog,
        edit: Edit,
        online: Option<OnlineChange>,
        affected: &BTreeSet<TableId>,
    ) -> Self {
        let mut old_tables: BTreeMap<TableId, &Rc<Table>> =
            base.tables.values().map(|table| (table.created_at, table)).collect();
        let mut changes = Vec::new();
        for table in catalog.tables.values_mut() {
            let id = table.created_at;
            let (old, is_rewritten) = (old_tables.remove(&id), edit.rewritten.contains_key(&id));
            let is_changed = match &edit.movement {
                // A new shard enters every sharding rule, but matters only to the tables that move.
                Some(movement) => {
                    movement.relocations.iter().any(|relocation| relocation.source.created_at == id)
                }
                None => {
                    is_rewritten
                        || affected.contains(&id)
                        || old.is_none_or(|old| !is_same(old, table))
                }
            };
            if !is_changed {
                continue;
            }
            if old.is_none() {
                Rc::make_mut(table).version = TableVersion::default();
            }
            let succession = if old.is_none() || is_rewritten {
                // Rebuilt asynchronous indexes get new feeds, without the changes to the old rows.
                catalog.feeds.retain(|_, feed| !feed.is_for_index || feed.table != table.name);
                Succession::KeepsNothing
            } else if online.as_ref().is_some_and(OnlineChange::abandons_job) {
                Succession::CatalogOnly
            } else if online.as_ref().is_some_and(OnlineChange::keeps_plans) {
                Succession::KeepsPlans
            } else if edit.movement.as_ref().is_some_and(|movement| !movement.rekeyed.contains(&id))
            {
                Succession::MovesKeys
            } else {
                Succession::KeepsRows
            };
            if let Some(old) = old {
                let before = old.scanned_on(base.layout.shard_count());
                note_former_shards(Rc::make_mut(table), before, &catalog.layout);
            }
            assign_version(Rc::make_mut(table), succession, &catalog.layout);
            changes.push(TableChange { id, old: old.cloned(), new: Some(Rc::clone(table)) });
        }
        changes.extend(old_tables.into_iter().map(|(id, old)| TableChange {
            id,
            old: Some(Rc::clone(old)),
            new: None,
        }));
        Self {
            difference: Difference::between(&base, &catalog),
            base,
            changes,
            edit,
            online,
            hold: None,
            further_locks: BTreeSet::new(),
        }
    }

    /// The hold without which the change would miss the writes of open transactions.
    fn required_hold(
        &self,
        statement: &Statement,
        new_parents: &BTreeSet<TableId>,
    ) -> Option<Hold> {
        if let Some(movement) = &self.edit.movement {
            return Some(Hold {
                rekeyed: movement.rekeyed.clone(),
                moving: movement.relocations.clone(),
                ..Hold::default()
            });
        }
        let is_held = |change: &&TableChange| {
            let is_validated_against = self.edit.lacks_inputs() && new_parents.contains(&change.id);
            // Uncommitted rows may hold the labels of an enum type that is being altered.
            let is_retyped = matches!(statement, Statement::Type(_));
            change.old.is_some() && (is_validated_against || is_retyped || change.displaces_rows())
        };
        let tables: Vec<TableId> =
            self.changes.iter().filter(is_held).map(|change| change.id).collect();
        (self.online.is_none() && !tables.is_empty()).then(|| Hold { tables, ..Hold::default() })
    }

    /// Holds a table that a rewrite reads, and locks it against other jobs. Without the lock, two
    /// rewrites could each hold a table that the other must read, and start over for ever.
    pub(super) fn hold_for_reading(&mut self, id: TableId) {
        let Some(table) = self.base.table_by_id(id) else { return };
        self.further_locks.insert(SchemaObject::Named(table.name.clone()));
        if !self.holds(id) {
            self.hold.get_or_insert_default().tables.push(id);
        }
    }

    pub(super) fn holds(&self, table: TableId) -> bool {
        self.hold.as_ref().is_some_and(|hold| hold.tables.contains(&table))
    }

    /// The number of shards after the change.
    pub(crate) fn shard_count(&self) -> usize {
        self.difference.layout.shard_count()
    }

    pub(super) fn changes_nothing(&self) -> bool {
        !self.edit.lacks_inputs() && self.locks().objects.is_empty()
    }

    /// Whether the work that a step has done for `earlier`, with these inputs, also serves this
    /// plan.
    pub(super) fn can_replace(&self, earlier: &Self, inputs: &EditInputs) -> bool {
        let is_unchanged =
            |id: &TableId| self.base.table_by_id(*id) == earlier.base.table_by_id(*id);
        // A feed that has been created meanwhile may forbid the rewrite (see `feeds`).
        let has_new_feed = |id: &TableId| {
            let table = self.base.table_by_id(*id);
            self.base.feeds.iter().any(|(name, feed)| {
                table.is_some_and(|table| table.name == feed.table)
                    && earlier
                        .base
                        .feeds
                        .get(name)
                        .is_none_or(|old| old.created_at != feed.created_at)
            })
        };
        self.difference == earlier.difference
            && inputs.tables.keys().all(|id| is_unchanged(id) && !has_new_feed(id))
    }

    fn tables(&self) -> impl Iterator<Item = &Rc<Table>> {
        self.changes.iter().flat_map(|change| change.old.iter().chain(&change.new))
    }

    pub(super) fn locks(&self) -> JobLocks {
        let mut names: Vec<&String> = self.difference.other_names().collect();
        for table in self.tables() {
            names.push(&table.name);
            names.extend(table.indexes.iter().map(|index| &index.name));
        }
        let layout = self.edit.movement.is_some().then_some(SchemaObject::Layout);
        let mut objects = self.further_locks.clone();
        objects.extend(names.into_iter().cloned().map(SchemaObject::Named).chain(layout));
        JobLocks { objects, shard_count: self.shard_count() }
    }

    /// Whether the change attaches an existing table to `root` as a partition. The rows arrive
    /// without their old versions, so earlier snapshots of `root` can no longer be served.
    pub(super) fn attaches_to(&self, root: &Table) -> bool {
        let mut old_tables = self.changes.iter().filter_map(|change| change.old.as_ref());
        old_tables.any(|old| root.partitions.partitions.contains_key(&old.name))
    }

    pub(super) fn command_tag(&self) -> &str {
        if let JobState::Done(reply) = &self.edit.reply { &reply.command_tag } else { "" }
    }

    /// The command with its tables or, if it changes none, with its other objects.
    pub(super) fn describe(&self) -> String {
        let mut names: BTreeSet<&str> = self.tables().map(|table| table.name.as_str()).collect();
        if names.is_empty() {
            names.extend(self.difference.other_names().map(String::as_str));
        }
        let more = (names.len() > MAX_DESCRIBED_OBJECTS).then_some("...");
        let listed: Vec<&str> = names.into_iter().take(MAX_DESCRIBED_OBJECTS).chain(more).collect();
        if listed.is_empty() {
            self.command_tag().into()
        } else {
            format!("{} ({})", self.command_tag(), listed.join(", "))
        }
    }
}
