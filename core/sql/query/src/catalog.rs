//! The catalog: the definitions of tables, indexes, views and the other schema objects.
//!
//! The binder resolves names against a [`Catalog`], and DDL edits a copy of it. A shard has no
//! catalog, so a [`Table`] holds everything that is needed to validate and index a row. The crate's
//! documentation defines terms such as *position*, *row ID* and *backing table*.

use crate::Settings;
use crate::clock::StoredExpr;
use crate::constraints::references;
use crate::executor::{
    ColumnSlot, Executor, KeyInterner, PhysicalExpr, ResourceMeter, evaluate_constant,
};
pub use crate::feed::{Feed, RowLayout};
use crate::partial_index::IndexPredicate;
use crate::partitions::PartitionTree;
use crate::sequence::Sequence;
use crate::storage::{Layout, ShardSet, Sharding, ShardingRule};
use crate::table_version::{IndexState, TableId, TableVersion};
use crate::time_partitions::TimePartitions;
use crate::types::{DeclaredType, Refinement, UserType};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_syntax::ast::{Cte, Expr, Ident, Query};
use shardlab_sql_syntax::schema::{Deferral, Identity};
use shardlab_sql_syntax::statement::{IndexScope, ReferentialAction};
use shardlab_sql_value::logical_time::Timestamp;
use shardlab_sql_value::memory::MemoryBudget;
use shardlab_sql_value::{Dialect, Row, SqlError, SqlResult, SqlState, Type, Value};

/// One version of the schema. The last five fields are not part of the schema: the gateway sets
/// them to give the binder the context of the statement that it is planning.
#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// The timestamp of the latest schema change.
    pub version: Timestamp,
    /// The initial number of shards, and the splits that have added shards since.
    pub layout: Layout,
    /// Enum types and domains.
    pub types: BTreeMap<String, Rc<UserType>>,
    /// Change feeds by name. The feed of an asynchronous index has the name of the index.
    pub feeds: BTreeMap<String, Feed>,
    pub tables: BTreeMap<String, Rc<Table>>,
    pub sequences: BTreeMap<String, Rc<Sequence>>,
    pub views: BTreeMap<String, Rc<View>>,
    /// CTEs of the INSERT, UPDATE or DELETE whose names the binder is currently resolving.
    pub statement_ctes: Vec<Cte>,
    /// The results of the substatements that have run, and the request for the next one.
    pub substatements: crate::bind::Substatements,
    /// The variables of the session whose statement is being planned, unless it is DDL.
    pub variables: Option<Rc<crate::variables::Variables>>,
    /// That session's temporary relations. `None` makes those of all sessions visible.
    pub own_temporaries: Option<Vec<Timestamp>>,
    /// The statement's arguments, while a generic plan is being made for it.
    pub arguments: Option<Rc<crate::plan::Arguments>>,
}

/// The definition of a table, or of the backing table of a global index.
#[derive(Clone, Debug, PartialEq)]
pub struct Table {
    pub name: String,
    pub columns: Vec<Column>,
    /// Includes the primary key.
    pub indexes: Vec<Index>,
    pub checks: Vec<Check>,
    pub foreign_keys: Vec<ForeignKeyConstraint>,
    pub sharding: Sharding,
    /// Whether the table was created without SHARD BY.
    pub has_default_sharding: bool,
    /// Set if each shard divides its rows into equal ranges of one column.
    pub time_partitions: Option<TimePartitions>,
    /// PostgreSQL's declarative partitions. The tree is empty if the table is not partitioned.
    pub partitions: Rc<PartitionTree>,
    /// The partition by which a statement refers to the table. Always `None` in the catalog.
    pub target_partition: Option<String>,
    pub is_temporary: bool,
    /// The column that aliases the row ID, like SQLite's INTEGER PRIMARY KEY.
    pub rowid_alias: Option<usize>,
    /// Generated row IDs start here.
    pub min_row_id: i64,
    /// Distinguishes the table from dropped ones of the same name.
    pub created_at: TableId,
    pub version: TableVersion,
}

/// A CHECK constraint.
#[derive(Clone, Debug, PartialEq)]
pub struct Check {
    pub name: String,
    /// The condition as SQL, for error messages.
    pub text: String,
    /// Only FALSE violates the constraint; NULL passes.
    pub condition: StoredExpr,
}

impl Check {
    /// Whether the condition reads `column`. `text` cannot tell, because it may be abridged.
    #[must_use]
    pub fn references_column(&self, column: usize) -> bool {
        references(&self.condition.expr, column)
    }
}

/// A foreign key, which is stored with the referencing (child) table.
#[derive(Clone, Debug, PartialEq)]
pub struct ForeignKeyConstraint {
    pub name: String,
    /// Positions of the referencing columns.
    pub columns: Vec<usize>,
    pub referenced_table: String,
    /// Positions in the referenced table, in the order of `columns` and then of `constants`.
    pub referenced_columns: Vec<usize>,
    /// The values that complete the key of every row. Only a key that is being validated has any.
    /// They stand for the columns that its ALTER TABLE will add once the validation has succeeded.
    pub constants: Vec<Value>,
    pub on_delete: ReferentialAction,
    pub on_update: ReferentialAction,
    pub deferral: Deferral,
    /// The actions of older constraints run first.
    pub created_at: Timestamp,
}

/// The definition of a table's column.
#[derive(Clone, Debug, PartialEq)]
pub struct Column {
    /// Identifies the column within its table across renames. Zero until a version includes it.
    pub id: u32,
    pub name: String,
    pub data_type: Type,
    /// The enum, domain or precision that narrows `data_type`.
    pub refinement: Refinement,
    pub not_null: bool,
    pub default: StoredExpr,
    /// The default as it was written, so that a statement can bind it again for each row.
    pub default_source: Option<Rc<Expr>>,
    /// Whether the default differs in each row, like `nextval()` or `gen_random_uuid()`.
    pub has_volatile_default: bool,
    /// GENERATED ... AS IDENTITY.
    pub identity: Option<Identity>,
    /// The expression of a stored generated column.
    pub generated: Option<PhysicalExpr>,
}

impl Column {
    /// A nullable column without a default.
    pub fn new(name: &str, DeclaredType { data_type, refinement }: DeclaredType) -> Self {
        Self {
            id: 0,
            name: name.into(),
            data_type,
            refinement,
            not_null: false,
            default: StoredExpr::constant(Value::Null),
            default_source: None,
            has_volatile_default: false,
            identity: None,
            generated: None,
        }
    }

    /// The default in the current transaction, or NULL if it differs in each row.
    pub fn default_value(&self, settings: &Settings, memory: &MemoryBudget) -> SqlResult<Value> {
        match &*self.default.resolve(settings)? {
            PhysicalExpr::Literal(value) => Ok(value.clone()),
            _ if self.has_volatile_default => Ok(Value::Null),
            expr => evaluate_constant(expr, settings.dialect, memory),
        }
    }
}

/// The definition of an index, which may also enforce a PRIMARY KEY or UNIQUE constraint.
#[derive(Clone, Debug, PartialEq)]
pub struct Index {
    /// Identifies the index within its table, whatever its name and position. The ID is zero until
    /// the index is part of a planned version.
    pub id: u32,
    pub state: IndexState,
    pub name: String,
    /// Positions of the key columns.
    pub columns: Vec<usize>,
    /// The whole key of an expression index, which every write evaluates so that errors surface.
    /// If the index also has `columns`, it is not unique, and is stored and searched by those.
    pub key_exprs: Vec<PhysicalExpr>,
    /// Whether the index belongs to a PRIMARY KEY or UNIQUE constraint.
    pub is_constraint: bool,
    /// Positions of the INCLUDE columns, and of those used by keys that the index does not store,
    /// such as `b` in a non-unique index on `(a, lower(b))`.
    pub included: Vec<usize>,
    pub unique: bool,
    pub primary: bool,
    /// Whether the index is local to each shard or global.
    pub scope: IndexScope,
    /// The separate table, sharded by the index key, that holds a global index's entries. `None` if
    /// the entries are on the same shards as their rows.
    pub backing_table: Option<Rc<Table>>,
    /// The WHERE clause of a partial index.
    pub predicate: Option<IndexPredicate>,
}

/// The values that a row has in an index. Most keys are short enough to need no allocation.
pub type Key = smallvec::SmallVec<Value, 4>;

impl Index {
    /// The ending of the name that PostgreSQL would generate for the index, as in `users_pkey`.
    pub fn name_suffix(&self) -> &'static str {
        if self.primary {
            "pkey"
        } else if self.is_constraint {
            "key"
        } else {
            "idx"
        }
    }

    /// Whether entries are ordered by `key_exprs`. The planner does not search such an index.
    #[must_use]
    pub fn is_stored_by_exprs(&self) -> bool {
        self.columns.is_empty() && !self.key_exprs.is_empty()
    }

    /// The place in the stored key that holds a column unchanged, such as `a` in `(lower(b), a)`.
    #[must_use]
    pub fn key_position(&self, column: usize) -> Option<usize> {
        if self.is_stored_by_exprs() {
            let plain = PhysicalExpr::Column(ColumnSlot::Local(column));
            self.key_exprs.iter().position(|key| *key == plain)
        } else {
            self.columns.iter().position(|key| *key == column)
        }
    }

    /// Evaluates `key_exprs`. Returns `None` if there are none, or if the predicate excludes `row`.
    pub(crate) fn computed_key(
        &self,
        row: &[Value],
        meter: &ResourceMeter,
    ) -> SqlResult<Option<Vec<Value>>> {
        let is_included = match &self.predicate {
            Some(predicate) => predicate.matches_row(row, meter)?,
            None => true,
        };
        if !is_included || self.key_exprs.is_empty() {
            return Ok(None);
        }
        let executor = Executor::scalar(Dialect::Postgres, meter);
        let key = self.key_exprs.iter().map(|expr| executor.evaluate(expr, row));
        key.collect::<SqlResult<_>>().map(Some)
    }

    /// Whether `row` satisfies the partial index predicate, if any. Evaluation errors can count as
    /// false because a write or CREATE INDEX that would cause one fails beforehand.
    #[must_use]
    pub fn includes_row(&self, row: &[Value]) -> bool {
        self.predicate.as_ref().is_none_or(|predicate| {
            predicate.matches_row(row, &ResourceMeter::for_accepted_row()).unwrap_or(false)
        })
    }

    /// The index key of `row`. Rows outside a partial index get NULLs, so they never conflict. So
    /// do rows whose key fails to evaluate, which a write has already rejected.
    #[must_use]
    pub fn key(&self, row: &[Value]) -> Key {
        if self.is_stored_by_exprs() {
            let key = self.computed_key(row, &ResourceMeter::for_accepted_row());
            return key.ok().flatten().map_or_else(|| [Value::Null].into(), Key::from);
        }
        let is_indexed = self.includes_row(row);
        self.columns
            .iter()
            .map(|position| if is_indexed { row[*position].clone() } else { Value::Null })
            .collect()
    }

    /// Whether the key, INCLUDE list or predicate references `column`.
    #[must_use]
    pub fn references_column(&self, column: usize) -> bool {
        self.columns.contains(&column)
            || self.included.contains(&column)
            || self.key_exprs.iter().any(|expr| references(expr, column))
            || self.predicate.as_ref().is_some_and(|predicate| predicate.columns.contains(&column))
    }

    /// Whether the index enforces uniqueness over the whole table.
    #[must_use]
    pub fn is_unique_key(&self) -> bool {
        self.unique
            && self.state.is_public()
            && self.predicate.is_none()
            && self.key_exprs.is_empty()
    }

    /// Whether a write must check its keys against the index, which may still be incomplete.
    #[must_use]
    pub fn rejects_duplicates(&self) -> bool {
        self.unique && self.state >= IndexState::WriteOnly
    }

    /// The entry for `row` in a global index: the indexed, included and shard key columns and the
    /// row ID, with all other columns NULL. `None` if no lookup could match the row, because the
    /// first key column is NULL or the index is partial and excludes it.
    pub fn global_entry(&self, table: &Table, row: &Row) -> Option<Row> {
        if row[*self.columns.first()?].is_null() || !self.includes_row(row) {
            return None;
        }
        let stored_value = |(position, value): (usize, &Value)| {
            let is_row_id = position == table.columns.len();
            let is_stored =
                self.references_column(position) || table.sharding.columns.contains(&position);
            if is_stored || is_row_id { value.clone() } else { Value::Null }
        };
        Some(row.iter().enumerate().map(stored_value).collect())
    }
}

/// A named query, which the binder inlines wherever a statement refers to it.
#[derive(Clone, Debug, PartialEq)]
pub struct View {
    /// Column aliases; may be empty.
    pub column_aliases: Vec<Ident>,
    pub query: Query,
    /// For a temporary view, the transaction that created it.
    pub temporary_id: Option<Timestamp>,
}

impl Table {
    /// Whether the table is copied to every shard that no merge has emptied.
    #[must_use]
    pub fn is_reference(&self) -> bool {
        self.sharding.rule.is_reference()
    }

    /// The lower bound of the oldest time partition, which rises when partitions are dropped.
    #[must_use]
    pub fn first_time_partition(&self) -> Option<i64> {
        self.time_partitions.map(|partitions| partitions.start)
    }

    /// Whether a statement may have another effect than it had under the `earlier` definition.
    /// Online jobs keep plans valid until they alter a column, so their versions do not count.
    #[must_use]
    pub fn differs_visibly_from(&self, earlier: &Self) -> bool {
        fn unique_keys(table: &Table) -> impl Iterator<Item = u32> {
            let public = table.indexes.iter().filter(|index| index.state.is_public());
            public.filter(|index| index.unique).map(|index| index.id)
        }
        self.version.oldest_plan != earlier.version.oldest_plan
            && (self.version.row_format() != earlier.version.row_format()
                || self.columns != earlier.columns
                || self.checks != earlier.checks
                || self.foreign_keys != earlier.foreign_keys
                || unique_keys(self).ne(unique_keys(earlier)))
    }

    /// The shards that store `row`, out of `shards`. Only a reference table has more than one.
    pub fn shards_holding(&self, row: &[Value], shards: usize) -> ShardSet<'_> {
        self.sharding.rule.copies_of(self.sharding.shard(row, shards), shards)
    }

    /// The shards that store the table or one of its global indexes, out of `shards`. A schema
    /// change needs only these.
    #[must_use]
    pub fn stored_on(&self, shards: usize) -> BTreeSet<usize> {
        let stored = self.index_tables().map(Rc::as_ref).chain([self]);
        stored.flat_map(|table| table.sharding.rule.all_shards(shards)).collect()
    }

    /// The shards that together have each row once. One copy of a reference table is enough.
    #[must_use]
    pub fn scanned_on(&self, shards: usize) -> Vec<usize> {
        if self.is_reference() { [0].into() } else { self.sharding.rule.all_shards(shards) }
    }

    /// The shards that together have all of the table's changes after `cursor`.
    #[must_use]
    pub fn shards_changed_after(&self, cursor: Timestamp, shards: usize) -> BTreeSet<usize> {
        let former = self.version.former_shards.iter();
        let unread = former.filter(|(_, last_change)| **last_change > cursor);
        unread.map(|(shard, _)| *shard).chain(self.scanned_on(shards)).collect()
    }

    /// A row that has `key` in the columns of `index` and NULL elsewhere, to find out where rows
    /// with that key belong. `None` if the key does not determine the shard.
    #[must_use]
    pub fn row_for_routing(&self, index: &Index, key: &[Value]) -> Option<Row> {
        let mut row = alloc::vec![Value::Null; self.columns.len() + 1];
        for (column, cell) in row.iter_mut().enumerate() {
            if let Some(value) = index.key_position(column).and_then(|position| key.get(position)) {
                cell.clone_from(value);
            }
        }
        self.is_routed_by(index).then(|| row.into())
    }

    /// Whether all rows with the same key in `index` are on the same shards.
    #[must_use]
    pub fn is_routed_by(&self, index: &Index) -> bool {
        !self.sharding.rule.has_key()
            || self.sharding.columns.iter().all(|column| index.key_position(*column).is_some())
    }

    /// The backing tables of the global indexes.
    pub fn index_tables(&self) -> impl Iterator<Item = &Rc<Self>> {
        self.indexes.iter().filter_map(|index| index.backing_table.as_ref())
    }

    #[must_use]
    pub fn column_position(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.name == name)
    }

    /// The names of the columns at the given positions, separated by commas.
    #[must_use]
    pub fn format_column_names(&self, columns: &[usize]) -> String {
        let names =
            columns.iter().filter_map(|position| Some(self.columns.get(*position)?.name.as_str()));
        names.collect::<Vec<_>>().join(", ")
    }

    /// The sharding for display, such as `LIST (region), then HASH (id)`.
    #[must_use]
    pub fn describe_sharding(&self) -> String {
        let Sharding { columns, rule } = &self.sharding;
        let level = |rule: &ShardingRule, columns| {
            format!("{} ({})", rule.keyword(), self.format_column_names(columns))
        };
        let rule = rule.declared();
        match rule {
            ShardingRule::Reference { .. } | ShardingRule::Unsharded => rule.keyword().into(),
            ShardingRule::Subpartitioned(levels) => {
                let (outer, inner) = columns.split_at(levels.outer_column_count);
                format!("{}, then {}", level(&levels.outer, outer), level(&levels.inner, inner))
            }
            _ => level(rule, columns),
        }
    }

    /// Formats an index key as PostgreSQL does in errors, such as `(a, b)=(1, 2)`.
    fn format_key(&self, index: &Index, key: &[Value]) -> String {
        let values: Vec<String> =
            key.iter().map(|value| value.to_text(Dialect::Postgres)).collect();
        // An expression index has no column names to show.
        if index.columns.is_empty() {
            return format!("({})", values.join(", "));
        }
        format!("({})=({})", self.format_column_names(&index.columns), values.join(", "))
    }

    /// The error for a write that duplicates `key`.
    #[must_use]
    pub fn unique_violation(&self, index: &Index, key: &[Value]) -> SqlError {
        let message = format!(
            "duplicate key value violates unique constraint \"{}\": key {} already exists",
            index.name,
            self.format_key(index, key)
        );
        SqlError::new(SqlState::UniqueViolation, message)
    }

    /// The error for building a unique index over rows that share `key`.
    #[must_use]
    pub fn index_build_violation(&self, index: &Index, key: &[Value]) -> SqlError {
        let message = format!(
            "could not create unique index \"{}\": key {} is duplicated",
            index.name,
            self.format_key(index, key)
        );
        SqlError::new(SqlState::UniqueViolation, message)
    }

    /// Fails if `index` is unique and two rows share a key without NULLs.
    pub fn check_unique(&self, index: &Index, rows: &[Row]) -> SqlResult<()> {
        if !index.unique {
            return Ok(());
        }
        let mut keys = KeyInterner::default();
        for row in rows {
            let key = index.key(row);
            if key.iter().any(Value::is_null) {
                continue;
            }
            if !keys.intern(&key).is_new {
                return Err(self.index_build_violation(index, &key));
            }
        }
        Ok(())
    }

    /// Whether a foreign key of this table references `parent`.
    pub fn references(&self, parent: &str) -> bool {
        self.foreign_keys.iter().any(|key| key.referenced_table == parent)
    }

    /// Whether the expression of a generated column reads the column at `position`.
    #[must_use]
    pub fn feeds_generated_column(&self, position: usize) -> bool {
        let mut expressions = self.columns.iter().filter_map(|column| column.generated.as_ref());
        expressions.any(|expr| references(expr, position))
    }

    /// Whether a partition key, at any level, reads the column at `position`.
    #[must_use]
    pub fn is_partitioned_by(&self, position: usize) -> bool {
        let mut expressions = self.partitions.keys.values().flat_map(|key| &key.exprs);
        self.time_partitions.is_some_and(|partitions| partitions.column == position)
            || expressions.any(|expr| references(expr, position))
    }

    pub fn has_generated_columns(&self) -> bool {
        self.columns.iter().any(|column| column.generated.is_some())
    }

    /// Whether any global index has a backing table.
    #[must_use]
    pub fn has_index_tables(&self) -> bool {
        self.indexes.iter().any(|index| index.backing_table.is_some())
    }

    /// Whether `column` alone is a unique key.
    #[must_use]
    pub fn is_unique_column(&self, column: usize) -> bool {
        self.rowid_alias == Some(column)
            || self.indexes.iter().any(|index| index.is_unique_key() && index.columns == [column])
    }
}

/// A column, together with the definition of its table.
#[derive(Clone, Debug, PartialEq)]
pub struct TableColumn {
    pub table: Rc<Table>,
    pub position: usize,
}

/// A foreign key, together with the table that declares it.
#[derive(Clone, Copy, Debug)]
pub struct ChildKey<'c> {
    pub child: &'c Rc<Table>,
    pub key: &'c ForeignKeyConstraint,
}

impl Catalog {
    #[must_use]
    pub fn new(shards: usize) -> Self {
        Self { layout: Layout::new(shards), ..Self::default() }
    }

    #[must_use]
    pub fn table_by_id(&self, id: TableId) -> Option<&Rc<Table>> {
        self.tables.values().find(|table| table.created_at == id)
    }

    /// The tables and the backing tables of their global indexes.
    pub fn stored_tables(&self) -> impl Iterator<Item = &Rc<Table>> {
        self.tables.values().flat_map(|table| [table].into_iter().chain(table.index_tables()))
    }

    /// Completes a schema change: dates the new table versions, records new row layouts in the
    /// feeds, drops the feeds of dropped objects, and adds those of new indexes.
    pub fn set_version(&mut self, version: Timestamp, step: Timestamp) {
        self.version = version;
        for table in self.tables.values_mut() {
            if table.version.published_at == Timestamp::ZERO {
                let new = &mut Rc::make_mut(table).version;
                new.published_at = version;
                new.published_by = step;
                for last_change in new.former_shards.values_mut() {
                    *last_change = version.min(*last_change);
                }
            }
        }
        for feed in self.feeds.values_mut().filter(|feed| !feed.is_for_index) {
            if let Some(table) = self.tables.get(&feed.table) {
                feed.record_layout(table);
            }
        }
        // The feeds of indexes are all removed and added again. One that existed keeps its start.
        let removed: BTreeMap<String, Feed> = self
            .feeds
            .extract_if(.., |_, feed| feed.is_for_index || !self.tables.contains_key(&feed.table))
            .collect();
        let needs_feed = |index: &&Index| {
            index.scope == IndexScope::GlobalAsync && index.backing_table.is_some()
        };
        for table in self.tables.values() {
            for index in table.indexes.iter().filter(needs_feed) {
                let created_at = removed.get(&index.name).map_or(version, |feed| feed.created_at);
                self.feeds
                    .insert(index.name.clone(), Feed::for_index(table.name.clone(), created_at));
            }
        }
    }

    #[must_use]
    pub fn table_of_index(&self, index: &str) -> Option<&Rc<Table>> {
        self.tables.values().find(|table| table.indexes.iter().any(|own| own.name == index))
    }

    #[must_use]
    pub fn index(&self, name: &str) -> Option<&Index> {
        self.tables.values().flat_map(|table| &table.indexes).find(|index| index.name == name)
    }

    /// The names of the tables and views.
    pub fn relation_names(&self) -> impl Iterator<Item = &str> {
        self.tables.keys().chain(self.views.keys()).map(String::as_str)
    }

    /// The foreign keys that reference `table`.
    pub fn referencing<'c>(&'c self, table: &'c str) -> impl Iterator<Item = ChildKey<'c>> {
        let foreign_keys = self
            .tables
            .values()
            .flat_map(|child| child.foreign_keys.iter().map(move |key| ChildKey { child, key }));
        foreign_keys.filter(move |child_key| child_key.key.referenced_table == table)
    }

    /// Whether the table is the parent or child of any foreign key.
    #[must_use]
    pub fn has_foreign_key_links(&self, table: &str) -> bool {
        self.tables.values().any(|child| {
            let is_referenced = child.foreign_keys.iter().any(|key| key.referenced_table == table);
            let is_referencing = child.name == table && !child.foreign_keys.is_empty();
            is_referenced || is_referencing
        })
    }
}
