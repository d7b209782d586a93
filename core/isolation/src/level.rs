//! Isolation levels and the concurrency control that implements each.
//!
//! The name of a level says little about its behavior, because products implement it differently.
//! For example, let a transaction at REPEATABLE READ update a row that another has changed since
//! its snapshot. PostgreSQL aborts the transaction, whereas MySQL updates the latest version.
//!
//! An `IsolationLevel` therefore names both a product and a level, and `IsolationLevel::rules`
//! translates it into the mechanisms that the engine implements. The two main choices are which
//! versions a plain read sees, and how a write deals with concurrent writers:
//!
//! | product | plain reads | writes and locking reads |
//! | --- | --- | --- |
//! | PostgreSQL | snapshot | recheck or abort after a concurrent update |
//! | pure locking | short, long or next-key locks | lock, then use the latest version |
//! | MySQL | snapshot; locks if serializable | locking; gap locks from repeatable read up |
//! | SQL Server | locks or snapshot | locking; first updater wins at snapshot |
//! | Oracle | snapshot | locking; first updater wins at serializable |
//! | TiDB | snapshot | locking, without gap locks |
//! | FoundationDB | snapshot | optimistic; read set validated at commit |
//! | TiDB, optimistic | snapshot | optimistic; write set validated at commit |
//! | CockroachDB | snapshot | restart or abort; timestamp ordering at serializable |
//! | YugabyteDB | snapshot; locks if serializable | restart; no-wait from repeatable read up |
//! | Memgraph | snapshot or uncommitted | no-wait; first writer wins at every level |
//!
//! With *first updater wins*, a writer waits for the row's lock and aborts if the row has changed
//! since its snapshot. *First writer wins* is the same without waiting. *No-wait*, or
//! *fail-on-conflict*, aborts a transaction instead of blocking it.
//!
//! After a concurrent update, *recheck* evaluates the predicate again on the row's newest version,
//! and *restart* reruns the statement on a new snapshot.
//!
//! `lock_table` defines *gap locks*, and a *next-key lock* covers a row and the gap before it. A
//! *short* lock ends once its row is read, and a *long* one with its transaction. The table omits
//! the READ UNCOMMITTED levels of pure locking, MySQL and SQL Server, whose reads take no locks and
//! see uncommitted versions.

/// An isolation level as one product implements it. The first three are PostgreSQL's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum IsolationLevel {
    /// One snapshot per statement.
    ReadCommitted = 0,
    /// Snapshot isolation; the first statement takes the snapshot.
    RepeatableRead = 1,
    /// Serializable snapshot isolation (SSI).
    Serializable = 2,
    /// Only writes are locked.
    LockingReadUncommitted = 3,
    /// Short read locks.
    LockingReadCommitted = 4,
    /// Read locks held until commit.
    LockingRepeatableRead = 5,
    /// Strict two-phase locking with gap locks.
    LockingSerializable = 6,
    MySqlReadUncommitted = 7,
    /// MySQL: a snapshot for each read.
    MySqlReadCommitted = 8,
    /// MySQL: one snapshot for all reads; writes see the latest versions.
    MySqlRepeatableRead = 9,
    /// MySQL: every read locks.
    MySqlSerializable = 10,
    SqlServerReadUncommitted = 11,
    /// SQL Server: a row is locked while it is read.
    SqlServerReadCommitted = 12,
    /// SQL Server: a snapshot for each read.
    SqlServerReadCommittedSnapshot = 13,
    /// SQL Server: rows that were read stay locked.
    SqlServerRepeatableRead = 14,
    /// Snapshot isolation; first updater wins.
    SqlServerSnapshot = 15,
    /// SQL Server: gaps are locked, too.
    SqlServerSerializable = 16,
    /// Oracle: a snapshot for each statement.
    OracleReadCommitted = 17,
    /// Snapshot isolation, despite the name.
    OracleSerializable = 18,
    /// TiDB: a snapshot for each read.
    TiDbReadCommitted = 19,
    /// TiDB: one snapshot for all reads; writes see the latest versions.
    TiDbRepeatableRead = 20,
    /// FoundationDB: optimistic concurrency control with read validation.
    Optimistic = 21,
    /// Snapshot isolation; first committer wins.
    TiDbOptimistic = 22,
    /// One snapshot per statement; a statement restarts on a write conflict.
    CockroachReadCommitted = 23,
    /// Snapshot isolation; first updater wins.
    CockroachRepeatableRead = 24,
    /// Timestamp ordering. To commit at a later timestamp, a transaction revalidates its reads.
    CockroachSerializable = 25,
    /// One snapshot per statement; a statement restarts on a write conflict.
    YugabyteReadCommitted = 26,
    /// Snapshot isolation with fail-on-conflict.
    YugabyteRepeatableRead = 27,
    /// Read locks with fail-on-conflict.
    YugabyteSerializable = 28,
    MemgraphReadUncommitted = 29,
    MemgraphReadCommitted = 30,
    MemgraphSnapshot = 31,
}

/// Which versions a plain read sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReadPolicy {
    /// The latest versions, even if their writers are still active.
    Uncommitted,
    /// A new snapshot for each statement.
    StatementSnapshot,
    /// One snapshot, taken by the first statement that needs it.
    TransactionSnapshot,
    /// The latest versions, under shared locks.
    Locking(LockScope),
}

/// The extent and duration of a statement's locks, from weakest to strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LockScope {
    /// Released as soon as the row is read.
    Short,
    /// Matching rows stay locked until the transaction ends.
    Rows,
    /// All scanned rows and their gaps stay locked until the transaction ends.
    Ranges,
}

/// How writes and locking reads find their rows and deal with concurrent writers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WritePolicy {
    /// Finds rows in the snapshot; uncommitted versions act as locks.
    Mvcc,
    /// Locks rows and updates their latest versions.
    Locking(LockScope),
    /// Finds rows in the snapshot and locks them; aborts after a concurrent update.
    FirstUpdaterWins,
    /// Keeps writes private and validates at commit.
    Optimistic,
    /// A statement finds all its rows in the snapshot before writing any, and aborts or restarts on
    /// conflict, as in CockroachDB. Transactions are ordered by timestamp only if the level also
    /// has `validates_reads`.
    TimestampOrdered,
}

/// The mechanisms that make up an isolation level. The engine consults mostly these, and seldom the
/// level itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct IsolationRules {
    pub(super) read_policy: ReadPolicy,
    pub(super) write_policy: WritePolicy,
    /// Writers take an update lock before the exclusive lock, avoiding upgrade deadlocks.
    pub(super) uses_update_locks: bool,
    /// The deadlock victim is the transaction with fewer writes and locks, not the last requester.
    /// Also, lock upgrades queue behind waiters, and an update may skip a locked row whose last
    /// committed version does not match (a semi-consistent read).
    pub(super) innodb_locking: bool,
    /// The read set must be unchanged at commit.
    pub(super) validates_reads: bool,
    /// A lock conflict aborts the requester.
    pub(super) no_wait: bool,
    /// A request to the lock table also conflicts with a row's implicit lock, because the product's
    /// weaker levels bypass the table. This requires `no_wait`, as such a lock has no queue there.
    pub(super) respects_implicit_locks: bool,
    /// Each statement reads the latest commits, but writing a row that has changed since the
    /// transaction's first statement aborts. Levels with one snapshot per transaction detect that
    /// conflict without this flag.
    pub(super) first_writer_wins: bool,
}

impl IsolationLevel {
    /// Whether a transaction can continue after one of its statements fails.
    #[must_use]
    pub fn survives_statement_error(self) -> bool {
        let rules = self.rules();
        // These policies model products that abort the transaction on any error, as PostgreSQL
        // does. YugabyteDB's serializable level does too, and is recognized by `no_wait`.
        let aborts_on_error = matches!(
            rules.write_policy,
            WritePolicy::Mvcc | WritePolicy::Optimistic | WritePolicy::TimestampOrdered
        );
        !aborts_on_error && !rules.no_wait
    }

    /// The definition of each level. The module's documentation summarizes this table.
    pub(super) fn rules(self) -> IsolationRules {
        let base = |read_policy, write_policy| IsolationRules {
            read_policy,
            write_policy,
            uses_update_locks: false,
            innodb_locking: false,
            validates_reads: false,
            no_wait: false,
            respects_implicit_locks: false,
            first_writer_wins: false,
        };
        let memgraph = |read_policy| IsolationRules {
            no_wait: true,
            first_writer_wins: true,
            ..base(read_policy, WritePolicy::TimestampOrdered)
        };
        let mysql = |read_policy, scope| IsolationRules {
            innodb_locking: true,
            ..base(read_policy, WritePolicy::Locking(scope))
        };
        let sql_server = |read_policy, write_policy| IsolationRules {
            uses_update_locks: true,
            ..base(read_policy, write_policy)
        };
        let row_locking = WritePolicy::Locking(LockScope::Rows);
        match self {
            Self::ReadCommitted => base(ReadPolicy::StatementSnapshot, WritePolicy::Mvcc),
            Self::RepeatableRead | Self::Serializable => {
                base(ReadPolicy::TransactionSnapshot, WritePolicy::Mvcc)
            }
            Self::LockingReadUncommitted => base(ReadPolicy::Uncommitted, row_locking),
            Self::LockingReadCommitted => base(ReadPolicy::Locking(LockScope::Short), row_locking),
            Self::LockingRepeatableRead => base(ReadPolicy::Locking(LockScope::Rows), row_locking),
            Self::LockingSerializable => base(
                ReadPolicy::Locking(LockScope::Ranges),
                WritePolicy::Locking(LockScope::Ranges),
            ),
            Self::MySqlReadUncommitted => mysql(ReadPolicy::Uncommitted, LockScope::Rows),
            Self::MySqlReadCommitted => mysql(ReadPolicy::StatementSnapshot, LockScope::Rows),
            Self::MySqlRepeatableRead => mysql(ReadPolicy::TransactionSnapshot, LockScope::Ranges),
            Self::MySqlSerializable => {
                mysql(ReadPolicy::Locking(LockScope::Ranges), LockScope::Ranges)
            }
            Self::SqlServerReadUncommitted => sql_server(ReadPolicy::Uncommitted, row_locking),
            Self::SqlServerReadCommitted => {
                sql_server(ReadPolicy::Locking(LockScope::Short), row_locking)
            }
            Self::SqlServerReadCommittedSnapshot => {
                sql_server(ReadPolicy::StatementSnapshot, row_locking)
            }
            Self::SqlServerRepeatableRead => {
                sql_server(ReadPolicy::Locking(LockScope::Rows), row_locking)
            }
            Self::SqlServerSnapshot => {
                sql_server(ReadPolicy::TransactionSnapshot, WritePolicy::FirstUpdaterWins)
            }
            Self::OracleReadCommitted | Self::TiDbReadCommitted => {
                base(ReadPolicy::StatementSnapshot, row_locking)
            }
            Self::OracleSerializable => {
                base(ReadPolicy::TransactionSnapshot, WritePolicy::FirstUpdaterWins)
            }
            Self::TiDbRepeatableRead => base(ReadPolicy::TransactionSnapshot, row_locking),
            Self::TiDbOptimistic => base(ReadPolicy::TransactionSnapshot, WritePolicy::Optimistic),
            Self::Optimistic => IsolationRules {
                validates_reads: true,
                ..base(ReadPolicy::TransactionSnapshot, WritePolicy::Optimistic)
            },
            Self::CockroachReadCommitted | Self::YugabyteReadCommitted => {
                base(ReadPolicy::StatementSnapshot, WritePolicy::TimestampOrdered)
            }
            Self::CockroachRepeatableRead => {
                base(ReadPolicy::TransactionSnapshot, WritePolicy::TimestampOrdered)
            }
            Self::CockroachSerializable => IsolationRules {
                validates_reads: true,
                ..base(ReadPolicy::TransactionSnapshot, WritePolicy::TimestampOrdered)
            },
            Self::MemgraphReadUncommitted => memgraph(ReadPolicy::Uncommitted),
            Self::MemgraphReadCommitted => memgraph(ReadPolicy::StatementSnapshot),
            Self::YugabyteRepeatableRead | Self::MemgraphSnapshot => IsolationRules {
                no_wait: true,
                ..base(ReadPolicy::TransactionSnapshot, WritePolicy::TimestampOrdered)
            },
            Self::YugabyteSerializable => IsolationRules {
                respects_implicit_locks: true,
                no_wait: true,
                ..base(
                    ReadPolicy::Locking(LockScope::Ranges),
                    WritePolicy::Locking(LockScope::Ranges),
                )
            },
            Self::SqlServerSerializable => sql_server(
                ReadPolicy::Locking(LockScope::Ranges),
                WritePolicy::Locking(LockScope::Ranges),
            ),
        }
    }
}
