//! Definitions of tables, views and indexes.

use crate::Settings;
use crate::clock::StoredExpr;
use crate::constraints::references;
use crate::executor::{Executor, KeyInterner, PhysicalExpr, evaluate_constant};
use crate::partial_index::IndexPredicate;
use crate::partitions::PartitionTree;
use crate::sequence::Sequence;
use crate::storage::{Layout, Sharding, ShardingRule};
use crate::time_partitions::TimePartitions;
use crate::types::{DeclaredType, Refinement, UserType};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use shardlab_sql_syntax::ast::{Cte, Expr, Ident, Query};
use shardlab_sql_syntax::schema::{Deferral, Identity};
use shardlab_sql_syntax::statement::{IndexScope, ReferentialAction};
use shardlab_sql_value::logical_time::Timestamp;
use shardlab_sql_value::{Dialect, Row, SqlError, SqlResult, SqlState, Type, Value};

#[derive(Clone, Debug, Default)]
pub struct Catalog {
    /// The timestamp of the latest schema change.
    pub version: Timestamp,
    pub layout: Layout,
    /// Enum types and domains.
    pub types: BTreeMap<String, Rc<UserType>>,
    /// Change feeds by name. That of an asynchronous index has the name of the index.
    pub feeds: BTreeMap<String, Feed>,
    pub tables: BTreeMap<String, Rc<Table>>,
    pub sequences: BTreeMap<String, Rc<Sequence>>,
    pub views: BTreeMap<String, Rc<View>>,
    /// CTEs of the INSERT, UPDATE or DELETE whose names the binder is currently resolving.
    pub statement_ctes: Vec<Cte>,
    /// Set only while the gateway plans a statement.
    pub substatements: crate::bind::Substatements,
    /// The variables of the session whose statement is being planned, unless it is DDL.
    pub variables: Option<Rc<crate::variables::Variables>>,
    /// That session's temporary relations. `None` makes those of all sessions visible.
    pub own_temporaries: Option<Vec<Timestamp>>,
}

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
    pub time_partitions: Option<TimePartitions>,
    pub partitions: Rc<PartitionTree>,
    /// The partition by which a statement refers to the table. Always `None` in the catalog.
    pub target_partition: Option<String>,
    pub is_temporary: bool,
    /// The column that aliases the row ID, like SQLite's INTEGER PRIMARY KEY.
    pub rowid_alias: Option<usize>,
    /// Generated row IDs start here.
    pub min_row_id: i64,
    /// Distinguishes the table from dropped ones of the same name.
    pub created_at: Timestamp,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Check {
    pub name: String,
    pub text: String,
    /// Only FALSE violates the constraint; NULL passes.
    pub condition: StoredExpr,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Feed {
    pub table: String,
    /// The initial cursor.
    pub created_at: Timestamp,
    pub is_for_index: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ForeignKeyConstraint {
    pub name: String,
    pub columns: Vec<usize>,
    /// The referenced table.
    pub referenced_table: String,
    pub referenced_columns: Vec<usize>,
    pub on_delete: ReferentialAction,
    pub on_update: ReferentialAction,
    pub deferral: Deferral,
    /// The actions of older constraints run first.
    pub created_at: Timestamp,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Column {
    pub name: String,
    pub data_type: Type,
    pub refinement: Refinement,
    pub not_null: bool,
    pub default: StoredExpr,
    pub default_source: Option<Rc<Expr>>,
    /// Whether the default differs in each row, like `nextval()` or `gen_random_uuid()`.
    pub is_identity: bool,
    /// GENERATED ... AS IDENTITY.
    pub identity: Option<Identity>,
    /// The expression of a stored generated column.
    pub generated: Option<PhysicalExpr>,
}

impl Column {
    pub fn new(name: &str, DeclaredType { data_type, refinement }: DeclaredType) -> Self {
        Self {
            name: name.into(),
            data_type,
            refinement,
            not_null: false,
            default: StoredExpr::constant(Value::Null),
            default_source: None,
            is_identity: false,
            identity: None,
            generated: None,
        }
    }

    /// The default in the current transaction, or NULL if it differs in each row.
    pub fn default_value(&self, settings: &Settings) -> SqlResult<Value> {
        match &*self.default.resolve(settings)? {
            PhysicalExpr::Literal(value) => Ok(value.clone()),
            _ if self.is_identity => Ok(Value::Null),
            expr => evaluate_constant(expr, settings.dialect),
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Index {
    pub name: String,
    /// Positions of the key columns.
    pub columns: Vec<usize>,
    /// The key of an expression index, which has no `columns`. The planner does not use one.
    pub key_exprs: Vec<PhysicalExpr>,
    /// Whether the index belongs to a PRIMARY KEY or UNIQUE constraint.
    pub is_constraint: bool,
    /// Positions of the INCLUDE columns.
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

impl Index {
    pub fn name_suffix(&self) -> &'static str {
        match (self.primary, self.is_constraint) {
            (true, _) => "pkey",
            (_, true) => "key",
            _ => "idx",
        }
    }

    /// Evaluates `key_exprs`, unless the predicate excludes `row`.
    pub(crate) fn computed_key(&self, row: &[Value]) -> SqlResult<Option<Vec<Value>>> {
        if !self.predicate.as_ref().map_or(Ok(true), |it| it.matches_row(row))?
            || self.key_exprs.is_empty()
        {
            return Ok(None);
        }
        let meter = Settings::default().meter();
        self.key_exprs
            .iter()
            .map(|it| Executor::scalar(Dialect::Postgres, &meter).evaluate(it, row).map(Some))
            .collect()
    }

    /// Whether `row` satisfies the partial index predicate, if any. Evaluation errors can count as
    /// false because a write or CREATE INDEX that would cause one fails beforehand.
    #[must_use]
    pub fn includes_row(&self, row: &[Value]) -> bool {
        self.predicate.as_ref().is_none_or(|it| it.matches_row(row).unwrap_or(false))
    }

    /// The index key of `row`. Rows outside a partial index get NULLs, so they never conflict.
    #[must_use]
    pub fn key(&self, row: &[Value]) -> Vec<Value> {
        if !self.key_exprs.is_empty() {
            return self.computed_key(row).ok().flatten().unwrap_or_else(|| [Value::Null].into());
        }
        let is_indexed = self.includes_row(row);
        self.columns
            .iter()
            .map(|i| if is_indexed { row[*i].clone() } else { Value::Null })
            .collect()
    }

    /// Whether the key, INCLUDE list or predicate references `column`.
    #[must_use]
    pub fn references_column(&self, column: usize) -> bool {
        self.columns.contains(&column)
            || self.included.contains(&column)
            || self.key_exprs.iter().any(|it| references(it, column))
            || self.predicate.as_ref().is_some_and(|it| it.columns.contains(&column))
    }

    /// Whether the index enforces uniqueness over the whole table.
    #[must_use]
    pub fn is_unique_key(&self) -> bool {
        self.unique && self.predicate.is_none() && self.key_exprs.is_empty()
    }

    /// The entry for `row` in a global index: the indexed, included and shard key columns and the
    /// row ID, with all other columns NULL. `None` if no lookup could match the row.
    pub fn global_entry(&self, table: &Table, row: &Row) -> Option<Row> {
        let value = |(position, value): (usize, &Value)| {
            let is_stored =
                self.references_column(position) || table.sharding.columns.contains(&position);
            if is_stored || position == table.columns.len() { value.clone() } else { Value::Null }
        };
        (!row[*self.columns.first()?].is_null() && self.includes_row(row))
            .then(|| row.iter().enumerate().map(value).collect())
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct View {
    /// Column aliases; may be empty.
    pub column_aliases: Vec<Ident>,
    pub query: Query,
    /// For a temporary view, the transaction that created it.
    pub temporary_id: Option<Timestamp>,
}

impl Table {
    /// Whether every shard has a copy of the table.
    #[must_use]
    pub fn is_reference(&self) -> bool {
        matches!(self.sharding.rule, ShardingRule::Reference)
    }

    pub fn shards_holding(&self, row: &[Value], shards: usize) -> Range<usize> {
        let shard = self.sharding.shard(row, shards);
        if self.is_reference() { 0..shards } else { shard..shard + 1 }
    }

    /// The backing tables of the global indexes.
    pub fn index_tables(&self) -> impl Iterator<Item = &Rc<Self>> {
        self.indexes.iter().filter_map(|it| it.backing_table.as_ref())
    }

    #[must_use]
    pub fn column_position(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|it| it.name == name)
    }

    #[must_use]
    pub fn format_column_names(&self, columns: &[usize]) -> String {
        let names = columns.iter().filter_map(|i| Some(self.columns.get(*i)?.name.as_str()));
        names.collect::<Vec<_>>().join(", ")
    }

    /// For example `LIST (region), then HASH (id)`.
    #[must_use]
    pub fn describe_sharding(&self) -> String {
        let Sharding { columns, rule } = &self.sharding;
        let level = |rule: &ShardingRule, columns| {
            format!("{} ({})", rule.keyword(), self.format_column_names(columns))
        };
        let rule = rule.declared();
        match rule {
            ShardingRule::Reference | ShardingRule::Unsharded => rule.keyword().into(),
            ShardingRule::Subpartitioned(levels) => {
                let (outer, inner) = columns.split_at(levels.outer_column_count);
                format!("{}, then {}", level(&levels.outer, outer), level(&levels.inner, inner))
            }
            _ => level(rule, columns),
        }
    }

    /// Formats an index key as PostgreSQL does in errors, such as `(a, b)=(1, 2)`.
    fn format_key(&self, index: &Index, key: &[Value]) -> String {
        let values: Vec<String> = key.iter().map(|it| it.to_text(Dialect::Postgres)).collect();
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
        let mut keys = KeyInterner::default();
        for row in rows.iter().filter(|_| index.unique) {
            let key = index.key(row);
            if key.iter().any(Value::is_null) {
                continue;
            }
            let (_, is_new) = keys.intern(&key);
            if !is_new {
                return Err(self.index_build_violation(index, &key));
            }
        }
        Ok(())
    }

    /// Whether a foreign key of this table references `parent`.
    pub fn references(&self, parent: &str) -> bool {
        self.foreign_keys.iter().any(|it| it.referenced_table == parent)
    }

    /// Whether the expression of a generated column reads the column at `position`.
    #[must_use]
    pub fn feeds_generated_column(&self, position: usize) -> bool {
        let mut expressions = self.columns.iter().filter_map(|column| column.generated.as_ref());
        expressions.any(|expr| references(expr, position))
    }

    pub fn has_generated_columns(&self) -> bool {
        self.columns.iter().any(|it| it.generated.is_some())
    }

    /// Whether any global index has a backing table.
    #[must_use]
    pub fn has_index_tables(&self) -> bool {
        self.indexes.iter().any(|it| it.backing_table.is_some())
    }

    /// Whether `column` alone is a unique key.
    #[must_use]
    pub fn is_unique_column(&self, column: usize) -> bool {
        self.rowid_alias == Some(column)
            || self.indexes.iter().any(|it| it.is_unique_key() && it.columns == [column])
    }
}

impl Catalog {
    #[must_use]
    pub fn new(shards: usize) -> Self {
        Self { layout: Layout { initial_shards: shards, splits: Vec::new() }, ..Self::default() }
    }

    /// The tables and the backing tables of their global indexes.
    pub fn stored_tables(&self) -> impl Iterator<Item = &Rc<Table>> {
        self.tables.values().flat_map(|table| [table].into_iter().chain(table.index_tables()))
    }

    /// Completes a schema change: drops the feeds of dropped objects, and adds those of new indexes.
    pub fn set_version(&mut self, version: Timestamp) {
        self.version = version;
        let old: BTreeMap<String, Feed> = self
            .feeds
            .extract_if(.., |_, feed| feed.is_for_index || !self.tables.contains_key(&feed.table))
            .collect();
        for table in self.tables.values() {
            for index in table
                .indexes
                .iter()
                .filter(|it| it.scope == IndexScope::GlobalAsync && it.backing_table.is_some())
            {
                let created_at = old.get(&index.name).map_or(version, |feed| feed.created_at);
                self.feeds.insert(
                    index.name.clone(),
                    Feed { table: table.name.clone(), created_at, is_for_index: true },
                );
            }
        }
    }

    #[must_use]
    pub fn table_of_index(&self, index: &str) -> Option<&Rc<Table>> {
        self.tables.values().find(|table| table.indexes.iter().any(|it| it.name == index))
    }

    #[must_use]
    pub fn index(&self, name: &str) -> Option<&Index> {
        self.tables.values().flat_map(|it| &it.indexes).find(|it| it.name == name)
    }

    pub fn relation_names(&self) -> impl Iterator<Item = &str> {
        self.tables.keys().chain(self.views.keys()).map(String::as_str)
    }
}

/// A table and the position of one of its columns.
pub type TableColumn = (Rc<Table>, usize);

impl Catalog {
    /// Returns the foreign keys that reference `table`, with their child tables.
    pub fn referencing<'c>(
        &'c self,
        table: &'c str,
    ) -> impl Iterator<Item = (&'c Rc<Table>, &'c ForeignKeyConstraint)> {
        let foreign_keys =
            self.tables.values().flat_map(|it| it.foreign_keys.iter().map(move |key| (it, key)));
        foreign_keys.filter(move |(_, key)| key.referenced_table == table)
    }

    /// Whether the table is the parent or child of any foreign key.
    #[must_use]
    pub fn has_foreign_key_links(&self, table: &str) -> bool {
        self.tables.values().any(|child| {
            let is_referenced = child.foreign_keys.iter().any(|key| key.referenced_table == table);
            is_referenced || child.name == table && !child.foreign_keys.is_empty()
        })
    }
}
