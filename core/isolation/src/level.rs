//! Isolation levels and the concurrency control that implements each.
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
//! | YugabyteDB | snapshot | as CockroachDB; no-wait from repeatable read up |
//! | Memgraph | snapshot or uncommitted | no-wait; first writer wins at every level |

/// An isolation level as one product implements it. The first three are PostgreSQL's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Level {
    /// One snapshot per statement.
    ReadCommitted = 0,
    /// Snapshot isolation; the first statement takes the snapshot.
    RepeatableRead = 1,
    /// Serializable snapshot isolation (SSI).
    Serializable = 2,
    /// Only writes are locked.
    LockedReadUncommitted = 3,
    /// Short read locks.
    LockedReadCommitted = 4,
    /// Read locks held until commit.
    LockedRepeatableRead = 5,
    /// Strict two-phase locking with gap locks.
    LockedSerializable = 6,
    MySqlReadUncommitted = 7,
    /// MySQL: a snapshot for each read.
    MySqlReadCommitted = 8,
    /// MySQL: one snapshot for all reads, and none for writes.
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
    /// TiDB: one snapshot for all reads, and none for writes.
    TiDbRepeatableRead = 20,
    /// FoundationDB: optimistic concurrency control with read validation.
    Optimistic = 21,
    /// Snapshot isolation; first committer wins.
    TiDbOptimistic = 22,
    /// One snapshot per statement; a statement restarts on a write conflict.
    CockroachReadCommitted = 23,
    /// Snapshot isolation; first updater wins.
    CockroachRepeatableRead = 24,
    /// Timestamp ordering with read refresh.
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
pub(super) enum Sight {
    Newest,
    Statement,
    /// One snapshot, taken by the first statement that needs it.
    Transaction,
    /// The latest versions, under shared locks.
    Locked(Hold),
}

/// Extent and duration of a statement's locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Hold {
    /// Released as soon as the row is read.
    Moment,
    /// Matching rows stay locked until the transaction ends.
    Rows,
    /// All scanned rows and their gaps stay locked until the transaction ends.
    Ranges,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Changes {
    /// Finds rows in the snapshot; uncommitted versions act as locks.
    Seen,
    /// Locks rows and updates their latest versions.
    Locked(Hold),
    /// Finds rows in the snapshot and locks them; aborts after a concurrent update.
    First,
    /// Keeps writes private and validates at commit.
    Apart,
    /// Finds all rows in the snapshot before writing any; aborts or restarts on conflict.
    Ordered,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rules {
    pub(super) sight: Sight,
    pub(super) changes: Changes,
    /// Writers take an update lock before the exclusive lock, avoiding upgrade deadlocks.
    pub(super) announces: bool,
    /// The deadlock victim is the transaction with fewer writes and locks, not the last requester.
    /// Also enables queued lock upgrades and semi-consistent reads.
    pub(super) spares: bool,
    /// The read set must be unchanged at commit.
    pub(super) tracks: bool,
    /// A lock conflict aborts the requester.
    pub(super) yields: bool,
    /// Reads see later commits, but writing a row that those changed aborts.
    pub(super) first_wins: bool,
}

impl Level {
    #[must_use]
    pub fn survives(self) -> bool {
        let rules = self.rules();
        let leaves = matches!(rules.changes, Changes::Seen | Changes::Apart | Changes::Ordered);
        !leaves && !rules.yields
    }

    pub(super) fn rules(self) -> Rules {
        let (announces, spares, tracks, yields) = (false, false, false, false);
        let by = |sight, changes| Rules {
            sight,
            changes,
            announces,
            spares,
            tracks,
            yields,
            first_wins: false,
        };
        let memgraph =
            |sight| Rules { yields: true, first_wins: true, ..by(sight, Changes::Ordered) };
        let mysql = |sight, hold| Rules { spares: true, ..by(sight, Changes::Locked(hold)) };
        let server = |sight, changes| Rules { announces: true, ..by(sight, changes) };
        let rows = Changes::Locked(Hold::Rows);
        match self {
            Self::ReadCommitted => by(Sight::Statement, Changes::Seen),
            Self::RepeatableRead | Self::Serializable => by(Sight::Transaction, Changes::Seen),
            Self::LockedReadUncommitted => by(Sight::Newest, rows),
            Self::LockedReadCommitted => by(Sight::Locked(Hold::Moment), rows),
            Self::LockedRepeatableRead => by(Sight::Locked(Hold::Rows), rows),
            Self::LockedSerializable => {
                by(Sight::Locked(Hold::Ranges), Changes::Locked(Hold::Ranges))
            }
            Self::MySqlReadUncommitted => mysql(Sight::Newest, Hold::Rows),
            Self::MySqlReadCommitted => mysql(Sight::Statement, Hold::Rows),
            Self::MySqlRepeatableRead => mysql(Sight::Transaction, Hold::Ranges),
            Self::MySqlSerializable => mysql(Sight::Locked(Hold::Ranges), Hold::Ranges),
            Self::SqlServerReadUncommitted => server(Sight::Newest, rows),
            Self::SqlServerReadCommitted => server(Sight::Locked(Hold::Moment), rows),
            Self::SqlServerReadCommittedSnapshot => server(Sight::Statement, rows),
            Self::SqlServerRepeatableRead => server(Sight::Locked(Hold::Rows), rows),
            Self::SqlServerSnapshot => server(Sight::Transaction, Changes::First),
            Self::OracleReadCommitted | Self::TiDbReadCommitted => by(Sight::Statement, rows),
            Self::OracleSerializable => by(Sight::Transaction, Changes::First),
            Self::TiDbRepeatableRead => by(Sight::Transaction, rows),
            Self::TiDbOptimistic => by(Sight::Transaction, Changes::Apart),
            Self::Optimistic => Rules { tracks: true, ..by(Sight::Transaction, Changes::Apart) },
            Self::CockroachReadCommitted | Self::YugabyteReadCommitted => {
                by(Sight::Statement, Changes::Ordered)
            }
            Self::CockroachRepeatableRead => by(Sight::Transaction, Changes::Ordered),
            Self::CockroachSerializable => {
                Rules { tracks: true, ..by(Sight::Transaction, Changes::Ordered) }
            }
            Self::MemgraphReadUncommitted => memgraph(Sight::Newest),
            Self::MemgraphReadCommitted => memgraph(Sight::Statement),
            Self::YugabyteRepeatableRead | Self::MemgraphSnapshot => {
                Rules { yields: true, ..by(Sight::Transaction, Changes::Ordered) }
            }
            Self::YugabyteSerializable => Rules {
                yields: true,
                ..by(Sight::Locked(Hold::Ranges), Changes::Locked(Hold::Ranges))
            },
            Self::SqlServerSerializable => {
                server(Sight::Locked(Hold::Ranges), Changes::Locked(Hold::Ranges))
            }
        }
    }
}
