//! The syntax tree of statements, which the parser builds and the gateway runs. Queries and
//! expressions are in `ast`, and most details of DDL are in `schema`.

use crate::Template;
use crate::TypeName;
use crate::ast::{Cte, Expr, Ident, Query, SelectItem, TableWithJoins};
pub use crate::copy::{CopyIn, CopyOptions};
use crate::schema::{
    AlterTable, CheckConstraint, ColumnDefault, Deferral, DefineSequence, DropOptions, LikeClause,
    Maintenance, Overriding, PartitionKeySpec, PartitionOf, Truncate, UniqueConstraint,
};
pub use crate::session::{Execute, Prepare, SessionCommand};
use crate::type_ddl::TypeStatement;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql_value::Value;
use shardlab_sql_value::error::Span;
use shardlab_sql_value::logical_time::Timestamp;

/// One SQL statement. Besides PostgreSQL's, there are this engine's own for sharding and change
/// feeds.
#[derive(Clone, Debug, PartialEq)]
pub enum Statement {
    /// SELECT, VALUES or WITH.
    Query(Query),
    Explain(ExplainOptions, Box<Self>),
    CreateTable(Box<CreateTable>),
    CreateIndex(CreateIndex),
    /// CREATE, ALTER or DROP of an enum type or a domain.
    Type(Box<TypeStatement>),
    CreateView(CreateView),
    Drop(DropStatement),
    /// INSERT, REPLACE or COPY.
    Insert(Insert),
    Update(Update),
    Delete(Delete),
    /// ANALYZE of these tables, or of all if there are none.
    Analyze(Vec<Ident>),
    Truncate(Truncate),
    SetConstraints {
        /// Empty for SET CONSTRAINTS ALL.
        names: Vec<Ident>,
        deferred: bool,
    },
    Maintenance(Maintenance),
    DefineSequence(DefineSequence),
    Transaction(TransactionControl),
    AlterTable(AlterTable),
    /// `ON SHARD s0 statement`, which runs a statement on the shard with that number alone.
    OnShard(usize, Box<Self>),
    Reshard(ReshardAction),
    Job(JobCommand),
    /// CREATE CHANGEFEED, which starts a named stream of the committed changes to a table.
    CreateFeed {
        name: Ident,
        table: Ident,
        omission: Option<FeedOmission>,
    },
    /// FETCH CHANGES. `after` acknowledges the changes up to that timestamp.
    FetchChanges {
        feed: Ident,
        after: Option<Timestamp>,
    },
    /// Brings an index with `IndexScope::GlobalAsync` up to date.
    RefreshIndex(Ident),
    /// `SHOW COLUMNS FROM table`
    ShowColumns(Ident),
    /// SHOW SNAPSHOT returns the statement's read timestamp, which is a change feed cursor.
    ShowSnapshot,
    ShowTables,
    Session(SessionCommand),
    Prepare(Prepare),
    Execute(Execute),
    CopyIn(CopyIn),
}

/// A statement of a script, with its place in the text.
#[derive(Clone, Debug, PartialEq)]
pub struct ParsedStatement {
    pub statement: Statement,
    /// Reaches from the first token to the last, without the semicolon.
    pub span: Span,
    /// The key under which the statement's plan may be cached. Whoever changes `statement` must
    /// drop it.
    pub template: Option<Rc<Template>>,
}

impl From<Statement> for ParsedStatement {
    fn from(statement: Statement) -> Self {
        Self { statement, span: Span::default(), template: None }
    }
}

impl From<&Statement> for ParsedStatement {
    fn from(statement: &Statement) -> Self {
        statement.clone().into()
    }
}

/// The fate of old time partitions in `ALTER TABLE … {DROP | ARCHIVE} PARTITIONS BEFORE`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionAction {
    Drop,
    /// Moves the partitions to cheaper, slower storage.
    Archive,
}

/// This engine's time partitions: `PARTITION BY RANGE (column) [START start] EVERY every`.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionBy {
    pub column: Ident,
    pub start: Option<Expr>,
    /// The width of each partition.
    pub every: Expr,
}

/// A statement about the jobs that carry out schema changes and resharding. Jobs have numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobCommand {
    /// `SHOW JOBS`
    Show,
    /// `CANCEL JOB 3`
    Cancel(u32),
    /// `ALTER CLUSTER CANCEL RESHARDING`, which needs no number because one runs at a time.
    CancelResharding,
    /// `ALTER JOB 3 THROTTLE 500`, or `THROTTLE OFF`.
    Throttle { job: u32, rows_per_second: Option<u32> },
    /// `RESUME JOB 3`, with which a gateway takes over a job that has lost its own.
    Resume(u32),
}

/// A change to the placement of rows on shards.
#[derive(Clone, Debug, PartialEq)]
pub enum ReshardAction {
    /// `ALTER TABLE a SHARD BY …, TABLE b SHARD BY …`, for one table or more.
    ShardBy(Vec<NewShardKey>),
    /// `ALTER TABLE t SPLIT AT (value)`, which adds a boundary between ranges.
    SplitAt(Ident, Expr),
    /// `ALTER TABLE t ISOLATE TENANT value`, which separates the rows with one shard key.
    IsolateTenant(Ident, Expr),
    /// Adds a shard. The parser leaves `medians` unset. The gateway fills them in before it stores
    /// the statement in a job, so that every step of the job splits at the same keys.
    AddShard { source: ShardSource, medians: Option<Vec<MedianKey>> },
    /// `ALTER CLUSTER MERGE SHARD s3 INTO s1`
    MergeShard { source: usize, target: usize },
}

/// A table, and the sharding that it is to have.
#[derive(Clone, Debug, PartialEq)]
pub struct NewShardKey {
    pub table: Ident,
    pub clause: ShardBy,
}

/// The place from which an added shard takes its rows.
#[derive(Clone, Debug, PartialEq)]
pub enum ShardSource {
    /// `ALTER CLUSTER ADD SHARD`
    Cluster,
    /// `ALTER CLUSTER SPLIT SHARD s0`
    Shard(usize),
    /// `ALTER TABLE t ADD SHARD`
    Table(Ident),
}

/// The shard key that halves the rows that `table` has on `shard`.
#[derive(Clone, Debug, PartialEq)]
pub struct MedianKey {
    pub table: String,
    pub shard: usize,
    pub key: Vec<Value>,
}

/// Changes to a table's rows that its feed cannot report, and that the feed's reader can do without.
/// DDL that makes any other such change is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FeedOmission {
    /// `OMITTING EXPIRY`: the reader keeps the rows of dropped time partitions, as an archive does.
    Expiry,
    /// `OMITTING REWRITES`: the reader copies the table again when DDL has rewritten its rows.
    Rewrites,
}

impl Statement {
    /// The statement's WITH clause.
    #[must_use]
    pub fn ctes(&self) -> &[Cte] {
        match self {
            Self::Query(Query { with, .. })
            | Self::Insert(Insert { with, .. })
            | Self::Update(Update { with, .. })
            | Self::Delete(Delete { with, .. }) => with,
            _ => &[],
        }
    }

    /// Prepends `ctes` to the WITH clause of an INSERT, UPDATE or DELETE.
    pub fn under_ctes(mut self, ctes: &[Cte]) -> Self {
        if let Self::Insert(Insert { with, .. })
        | Self::Update(Update { with, .. })
        | Self::Delete(Delete { with, .. }) = &mut self
        {
            with.splice(..0, ctes.iter().cloned());
        }
        self
    }

    /// Whether the statement produces a new version of the catalog.
    #[must_use]
    pub fn changes_schema(&self) -> bool {
        matches!(
            self,
            Self::CreateTable(_)
                | Self::CreateIndex(_)
                | Self::Type(_)
                | Self::CreateView(_)
                | Self::CreateFeed { .. }
                | Self::Drop(_)
                | Self::DefineSequence(_)
                | Self::AlterTable(..)
                | Self::Reshard(_)
                | Self::Job(JobCommand::Resume(_))
        )
    }
}

/// The shards on which the entries of a secondary index are kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IndexScope {
    /// Stored with the rows. A lookup without the shard key queries every shard.
    Local,
    /// Sharded by the index key and updated synchronously.
    Global,
    /// Sharded by the index key and updated asynchronously.
    GlobalAsync,
}

/// The inline CSV of a COPY statement.
#[derive(Clone, Debug, PartialEq)]
pub struct CopyData {
    pub text: String,
    /// Whether to skip the first record.
    pub has_header: bool,
}

/// A statement that begins, configures or ends a transaction or savepoint.
#[derive(Clone, Debug, PartialEq)]
pub enum TransactionControl {
    /// BEGIN or START TRANSACTION.
    Begin(TransactionModes),
    /// SET TRANSACTION.
    Set(TransactionModes),
    /// COMMIT or END.
    Commit,
    /// ROLLBACK or ABORT.
    Rollback,
    Savepoint(Ident),
    Release(Ident),
    RollbackTo(Ident),
    /// PREPARE TRANSACTION with its global transaction identifier.
    Prepare(String),
    /// COMMIT PREPARED or ROLLBACK PREPARED. `gid` is the global transaction identifier.
    FinishPrepared {
        gid: String,
        commit: bool,
    },
}

/// The modes that BEGIN or SET TRANSACTION lists. `None` leaves a mode unchanged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransactionModes {
    pub level: Option<IsolationLevel>,
    pub read_only: Option<bool>,
    pub deferrable: Option<bool>,
}

/// PostgreSQL's isolation levels. READ UNCOMMITTED is parsed as `ReadCommitted`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IsolationLevel {
    /// One snapshot per statement.
    #[default]
    ReadCommitted,
    /// One snapshot per transaction, taken by its first statement.
    RepeatableRead,
    /// Like `RepeatableRead`, but a transaction fails if its result might fit no serial order.
    Serializable,
}

impl IsolationLevel {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::ReadCommitted => "read committed",
            Self::RepeatableRead => "repeatable read",
            Self::Serializable => "serializable",
        }
    }
}

/// The options of EXPLAIN that this engine supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExplainOptions {
    /// FORMAT JSON.
    pub json: bool,
    /// Execute the statement and report actual measurements.
    pub analyze: bool,
}

/// A table definition. ALTER TABLE ADD reuses it for the one column or constraint that it adds.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateTable {
    pub name: Ident,
    pub if_not_exists: bool,
    pub columns: Vec<ColumnDef>,
    pub is_temporary: bool,
    pub like: Option<LikeClause>,
    pub unique_constraints: Vec<UniqueConstraint>,
    pub checks: Vec<CheckConstraint>,
    /// NOT VALID: existing rows are exempt from the constraint.
    pub skips_validation: bool,
    pub foreign_keys: Vec<ForeignKey>,
    pub sharding: Option<ShardBy>,
    /// This engine's time partitions.
    pub partition_by: Option<Box<PartitionBy>>,
    /// The PARTITION BY clause of PostgreSQL's declarative partitions.
    pub partition_key: Option<PartitionKeySpec>,
    pub partition_of: Option<PartitionOf>,
    /// Names for the columns of `query`.
    pub column_aliases: Vec<Ident>,
    /// WITH NO DATA: the table takes the columns of `query`, but not its rows.
    pub with_no_data: bool,
    /// The query of CREATE TABLE ... AS SELECT.
    pub query: Option<Box<Query>>,
}

impl CreateTable {
    /// The only element, if that is a column without a default or constraints.
    pub fn plain_column(&self) -> Option<&ColumnDef> {
        let [column @ ColumnDef { not_null: false, default: None, .. }] = &self.columns[..] else {
            return None;
        };
        (!self.has_constraints()).then_some(column)
    }

    pub fn has_constraints(&self) -> bool {
        self.unique_constraints.len() + self.checks.len() + self.foreign_keys.len() > 0
    }

    /// An empty table definition.
    #[must_use]
    pub fn named(name: Ident) -> Self {
        Self {
            name,
            if_not_exists: false,
            columns: Vec::new(),
            unique_constraints: Vec::new(),
            checks: Vec::new(),
            foreign_keys: Vec::new(),
            sharding: None,
            partition_by: None,
            partition_key: None,
            partition_of: None,
            column_aliases: Vec::new(),
            with_no_data: false,
            is_temporary: false,
            like: None,
            skips_validation: false,
            query: None,
        }
    }
}

/// A FOREIGN KEY constraint, or a REFERENCES clause on a column.
#[derive(Clone, Debug, PartialEq)]
pub struct ForeignKey {
    pub name: Option<Ident>,
    pub columns: Vec<Ident>,
    pub referenced_table: Ident,
    /// An empty list means the primary key of the referenced table.
    pub referenced_columns: Vec<Ident>,
    pub on_delete: ReferentialAction,
    pub on_update: ReferentialAction,
    pub deferral: Deferral,
}

/// The action of ON DELETE or ON UPDATE.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReferentialAction {
    /// Fails unless another row now has the referenced key.
    #[default]
    NoAction,
    Restrict,
    Cascade,
    SetNull,
    SetDefault,
}

/// A column in a table definition. Its keys and checks are recorded in the [`CreateTable`].
#[derive(Clone, Debug, PartialEq)]
pub struct ColumnDef {
    pub name: Ident,
    pub data_type: TypeName,
    /// Whether the column aliases the row ID when it is the primary key: SQLite's INTEGER.
    pub can_alias_rowid: bool,
    pub not_null: bool,
    pub default: Option<ColumnDefault>,
}

/// The SHARD BY clause, which says how the rows of a table are spread over the shards.
#[derive(Clone, Debug, PartialEq)]
pub struct ShardBy {
    pub span: Span,
    /// The shard key.
    pub columns: Vec<Ident>,
    pub method: ShardMethod,
    pub subpartition: Option<Box<SubpartitionBy>>,
}

/// `SUBPARTITION BY … SUBPARTITIONS count`, which spreads each partition over several shards.
#[derive(Clone, Debug, PartialEq)]
pub struct SubpartitionBy {
    /// The key and method that choose a shard within a partition.
    pub level: ShardBy,
    /// The number of shards per partition.
    pub count: Expr,
}

/// The rule that maps a shard key to a shard.
#[derive(Clone, Debug, PartialEq)]
pub enum ShardMethod {
    Hash,
    /// `HASH … USING name`: the hash function of another database.
    VendorHash(Ident),
    /// Consistent hashing.
    Ring,
    /// The boundaries between ranges. Each lists values for a prefix of the shard key's columns.
    Range(Vec<Vec<Expr>>),
    /// One value list per partition.
    List(Vec<Vec<Expr>>),
    /// Sharded like the named table, so that equal shard keys are on the same shard.
    ColocateWith(Ident),
    /// Replicated to every shard.
    Reference,
    /// `NONE`: the whole table stays on the first shard.
    Unsharded,
}

/// A CREATE INDEX statement. Without a `name`, one is generated.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateIndex {
    pub name: Option<Ident>,
    pub if_not_exists: bool,
    pub unique: bool,
    pub scope: IndexScope,
    pub table: Ident,
    pub keys: Vec<Expr>,
    /// False for access methods such as GIN, which the planner does not use.
    pub is_searchable: bool,
    /// INCLUDE columns.
    pub included: Vec<Ident>,
    /// The WHERE clause of a partial index.
    pub filter: Option<Expr>,
}

/// A CREATE VIEW statement.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateView {
    pub name: Ident,
    pub if_not_exists: bool,
    pub or_replace: bool,
    pub is_temporary: bool,
    /// Column aliases; may be empty.
    pub column_aliases: Vec<Ident>,
    pub query: Query,
}

/// DROP of one or more relations or change feeds.
#[derive(Clone, Debug, PartialEq)]
pub struct DropStatement {
    /// The keyword after DROP in lower case, such as `table`, as in `Catalog::relation_kind`.
    pub kind: &'static str,
    pub names: Vec<Ident>,
    pub options: DropOptions,
}

/// An INSERT statement. REPLACE and COPY are represented as one too.
#[derive(Clone, Debug, PartialEq)]
pub struct Insert {
    pub with: Vec<Cte>,
    pub table: Ident,
    pub alias: Option<Ident>,
    /// Target columns; empty means all.
    pub columns: Vec<Ident>,
    /// `None` for DEFAULT VALUES and COPY.
    pub rows: Option<Query>,
    /// Set for COPY.
    pub csv: Option<CopyData>,
    pub overriding: Option<Overriding>,
    /// Applies to unique violations that `on_conflict` does not handle. Set by `REPLACE INTO`,
    /// MySQL's `INSERT IGNORE`, SQLite's `INSERT OR …`, and a bare `ON CONFLICT DO NOTHING`.
    pub default_resolution: ConflictResolution,
    /// ON CONFLICT with a target, or MySQL's ON DUPLICATE KEY UPDATE.
    pub on_conflict: Option<Box<OnConflictClause>>,
    pub returning: Vec<SelectItem>,
}

impl Insert {
    /// Represents COPY as an INSERT. Empty `columns` means all.
    #[must_use]
    pub fn from_copy(table: Ident, columns: Vec<Ident>, csv: CopyData) -> Self {
        Self { columns, csv: Some(csv), ..Self::default_values(table) }
    }

    /// `INSERT INTO table DEFAULT VALUES`.
    #[must_use]
    pub fn default_values(table: Ident) -> Self {
        Self {
            with: Vec::new(),
            table,
            alias: None,
            columns: Vec::new(),
            rows: None,
            csv: None,
            overriding: None,
            default_resolution: ConflictResolution::Fail,
            on_conflict: None,
            returning: Vec::new(),
        }
    }
}

/// One `column = value` after SET.
#[derive(Clone, Debug, PartialEq)]
pub struct Assignment {
    pub column: Ident,
    pub value: Expr,
}

/// The ON CONFLICT clause, which says what to do with a row whose unique key already exists.
#[derive(Clone, Debug, PartialEq)]
pub struct OnConflictClause {
    pub span: Span,
    pub target: ConflictTarget,
    /// The WHERE before DO, which selects a partial index.
    pub index_predicate: Option<Expr>,
    /// `None` stands for DO NOTHING.
    pub do_update: Option<DoUpdate>,
}

/// `DO UPDATE SET assignments [WHERE filter]`, which changes the row that already exists.
#[derive(Clone, Debug, PartialEq)]
pub struct DoUpdate {
    pub assignments: Vec<Assignment>,
    pub filter: Option<Expr>,
}

/// Identifies the unique index whose violations ON CONFLICT handles.
#[derive(Clone, Debug, PartialEq)]
pub enum ConflictTarget {
    /// The columns and expressions of a unique index, in any order.
    Keys(Vec<Expr>),
    /// ON CONSTRAINT.
    Constraint(Ident),
    /// MySQL's ON DUPLICATE KEY UPDATE, with the name of the new row.
    AnyUniqueKey(Ident),
}

/// The response to a new row whose unique key already exists.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ConflictResolution {
    #[default]
    Fail,
    /// Delete the existing row.
    Replace,
    /// Skip the new row.
    Ignore,
}

/// An UPDATE statement.
#[derive(Clone, Debug, PartialEq)]
pub struct Update {
    pub with: Vec<Cte>,
    pub table: Ident,
    pub alias: Option<Ident>,
    pub assignments: Vec<Assignment>,
    pub from: Vec<TableWithJoins>,
    /// WHERE.
    pub filter: Option<Expr>,
    /// Set by SQLite's `UPDATE OR IGNORE` and `UPDATE OR REPLACE`.
    pub conflict_resolution: ConflictResolution,
    pub returning: Vec<SelectItem>,
}

/// A DELETE statement.
#[derive(Clone, Debug, PartialEq)]
pub struct Delete {
    pub with: Vec<Cte>,
    pub table: Ident,
    pub alias: Option<Ident>,
    /// The USING clause.
    pub using: Vec<TableWithJoins>,
    /// WHERE.
    pub filter: Option<Expr>,
    pub returning: Vec<SelectItem>,
}
