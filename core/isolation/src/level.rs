//! Levels of isolation, each with the rules by which it is kept.
//!
//! | rules | plain reads | changes and locking reads |
//! | --- | --- | --- |
//! | PostgreSQL | a snapshot | find their rows in the snapshot, and look again or give up where somebody was faster |
//! | locks alone | the newest version, locked for a moment, until the end, or with the gaps between rows | lock what they come to, and act on the newest version |
//! | MySQL, InnoDB | a snapshot; at serializable locks | as with locks; gaps are locked from repeatable read on |
//! | SQL Server | locks, or a snapshot | as with locks; at snapshot they give up where somebody was faster |
//! | Oracle | a snapshot | as with locks; at serializable they give up where somebody was faster |
//! | TiDB | a snapshot | as with locks, and no gap is locked |
//! | FoundationDB | a snapshot | wait for nobody; who has read what others changed meanwhile is refused in the end |
//! | TiDB, optimistic | a snapshot | wait for nobody; who has changed what others changed meanwhile is refused in the end |
//! | CockroachDB | a snapshot; at serializable they wait for older writes | begin again or give up where somebody was faster; at serializable a transaction has a place in time, and looks at its reads again if it has to move (`ordering`) |
//! | YugabyteDB | a snapshot | as with CockroachDB; at repeatable read they wait for nobody |
//! | Memgraph | a snapshot, or the newest version | wait for nobody, and give up at every level if the row was changed since the transaction began |

/// What is promised of what a transaction sees, and whose rules keep it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Level {
    /// Each statement sees what was committed when it began.
    ReadCommitted = 0,
    /// All statements see what was committed when the first one began.
    RepeatableRead = 1,
    /// As if transactions ran one after the other.
    Serializable = 2,
    /// Only writes are locked.
    LockedReadUncommitted = 3,
    /// A row is locked while it is read.
    LockedReadCommitted = 4,
    /// Rows that were read stay locked.
    LockedRepeatableRead = 5,
    /// So do the gaps between them: strict two-phase locking.
    LockedSerializable = 6,
    /// MySQL's lowest level.
    MySqlReadUncommitted = 7,
    /// MySQL: a snapshot for each read.
    MySqlReadCommitted = 8,
    /// MySQL: one snapshot for all reads, and none for writes.
    MySqlRepeatableRead = 9,
    /// MySQL: every read locks.
    MySqlSerializable = 10,
    /// SQL Server's lowest level.
    SqlServerReadUncommitted = 11,
    /// SQL Server: a row is locked while it is read.
    SqlServerReadCommitted = 12,
    /// SQL Server: a snapshot for each read.
    SqlServerReadCommittedSnapshot = 13,
    /// SQL Server: rows that were read stay locked.
    SqlServerRepeatableRead = 14,
    /// SQL Server: one snapshot for all, and the first who changes a row wins.
    SqlServerSnapshot = 15,
    /// SQL Server: gaps are locked, too.
    SqlServerSerializable = 16,
    /// Oracle: a snapshot for each statement.
    OracleReadCommitted = 17,
    /// Oracle: one snapshot for all, and the first who changes a row wins.
    OracleSerializable = 18,
    /// TiDB: a snapshot for each read.
    TiDbReadCommitted = 19,
    /// TiDB: one snapshot for all reads, and none for writes.
    TiDbRepeatableRead = 20,
    /// FoundationDB: nobody waits, and what was read is looked at again in the end.
    Optimistic = 21,
    /// TiDB: nobody waits, and the first who commits a change of a row wins.
    TiDbOptimistic = 22,
    /// CockroachDB: a snapshot for each statement, which begins again where somebody was faster.
    CockroachReadCommitted = 23,
    /// CockroachDB: one snapshot for all, and the first who changes a row wins.
    CockroachRepeatableRead = 24,
    /// CockroachDB: timestamp ordering, with another look at what was read where a transaction has to move.
    CockroachSerializable = 25,
    /// YugabyteDB: a snapshot for each statement, which begins again where somebody was faster.
    YugabyteReadCommitted = 26,
    /// YugabyteDB: one snapshot for all, and nobody waits: the second one gives up.
    YugabyteRepeatableRead = 27,
    /// YugabyteDB: reads lock what they come to, and nobody waits: the second one gives up.
    YugabyteSerializable = 28,
    /// Memgraph: reads see what is not committed, and the second writer of a row gives up.
    MemgraphReadUncommitted = 29,
    /// Memgraph: a snapshot for each read, and the second writer of a row gives up.
    MemgraphReadCommitted = 30,
    /// Memgraph: one snapshot for all, and the second writer of a row gives up.
    MemgraphSnapshot = 31,
}

/// What a plain read sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sight {
    /// The newest versions, committed or not.
    Newest,
    /// What was committed when the statement began.
    Statement,
    /// What was committed when the first statement began that needed it.
    Transaction,
    /// What it locks, for so long.
    Locked(Hold),
}

/// How long what a statement comes to stays locked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Hold {
    /// While it is looked at.
    Moment,
    /// Until the end of the transaction, if it fits.
    Rows,
    /// Until the end of the transaction, with the gaps beside it, whether it fits or not.
    Ranges,
}

/// How a transaction changes rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Changes {
    /// It finds them in its snapshot, without any lock but that of who has written them.
    Seen,
    /// It locks them, and so long.
    Locked(Hold),
    /// It finds them in its snapshot and locks them; who was not the first gives up.
    First,
    /// It keeps its own versions to itself, and gives up in the end if somebody was faster.
    Apart,
    /// It finds them in its snapshot, all at once, and gives up or begins again if somebody was faster.
    Ordered,
}

/// The rules of a level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rules {
    pub(super) sight: Sight,
    pub(super) changes: Changes,
    /// A change announces itself before it locks a row for good, so that of two only one can.
    pub(super) announces: bool,
    /// Of two that wait for each other the one with fewer changes and locks fails, not the one that asked last.
    pub(super) spares: bool,
    /// What it has read must still be so when it commits.
    pub(super) tracks: bool,
    /// It waits for nobody: who comes second gives up.
    pub(super) yields: bool,
    /// Its reads see later commits, but it may not change what those have changed.
    pub(super) first_wins: bool,
}

impl Level {
    /// Whether a statement that fails leaves the rest of its transaction alone.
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
