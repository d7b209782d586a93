//! The isolation levels that a scenario can name, by database product.

use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::Entry;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_isolation::Level;

/// The product whose concurrency control is emulated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Book {
    /// MVCC; readers never block writers.
    #[default]
    Postgres,
    /// Textbook two-phase locking.
    Locking,
    /// Snapshots for reads, locks for writes.
    MySql,
    /// Locking, with optional snapshot levels.
    SqlServer,
    /// MVCC with write locks.
    Oracle,
    /// Distributed MVCC with write locks.
    TiDb,
    /// Optimistic concurrency control, validated at commit.
    FoundationDb,
    /// Multiversion timestamp ordering.
    CockroachDb,
    /// Distributed MVCC; the later of two conflicting transactions aborts.
    YugabyteDb,
    /// MVCC; the second writer of a row aborts at every level.
    Memgraph,
}

/// The keywords accepted after `like`.
pub const BOOKS: &[(Book, Entry)] = &[
    (Book::Postgres, ("postgres", "the rules of PostgreSQL, which hold if nothing is said")),
    (Book::Locking, ("locking", "locks alone, as in the textbook")),
    (Book::MySql, ("mysql", "the rules of MySQL with InnoDB")),
    (Book::SqlServer, ("sqlserver", "the rules of Microsoft's SQL Server")),
    (Book::Oracle, ("oracle", "the rules of Oracle's database")),
    (Book::TiDb, ("tidb", "the rules of TiDB's pessimistic transactions")),
    (Book::FoundationDb, ("foundationdb", "nobody waits; who read what others changed is refused")),
    (Book::CockroachDb, ("cockroachdb", "the rules of CockroachDB: each transaction has its time")),
    (Book::YugabyteDb, ("yugabytedb", "the rules of YugabyteDB, where who comes second gives up")),
    (Book::Memgraph, ("memgraph", "the rules of Memgraph, where nobody waits")),
];

const READ_UNCOMMITTED: Entry = ("read-uncommitted", "reads see what nobody has committed yet");
const READ_COMMITTED: Entry = ("read-committed", "each statement sees what is committed");
const REPEATABLE_READ: Entry = ("repeatable-read", "what was read stays as it was");
const SERIALIZABLE: Entry = ("serializable", "as if transactions ran one after the other");
const SNAPSHOT: Entry = ("snapshot", "one snapshot for all, and the first who changes a row wins");
const OPTIMISTIC: Entry =
    ("optimistic", "nobody waits, and the first who commits a change of a row wins");
const EACH: Entry = ("read-committed-snapshot", "a snapshot for each read, instead of locks");

/// Each product's levels, weakest first.
pub const LEVELS: &[(Book, Level, Entry)] = &[
    (Book::Postgres, Level::ReadCommitted, READ_COMMITTED),
    (Book::Postgres, Level::RepeatableRead, REPEATABLE_READ),
    (Book::Postgres, Level::Serializable, SERIALIZABLE),
    (Book::Locking, Level::LockedReadUncommitted, READ_UNCOMMITTED),
    (Book::Locking, Level::LockedReadCommitted, READ_COMMITTED),
    (Book::Locking, Level::LockedRepeatableRead, REPEATABLE_READ),
    (Book::Locking, Level::LockedSerializable, SERIALIZABLE),
    (Book::MySql, Level::MySqlReadUncommitted, READ_UNCOMMITTED),
    (Book::MySql, Level::MySqlReadCommitted, READ_COMMITTED),
    (Book::MySql, Level::MySqlRepeatableRead, REPEATABLE_READ),
    (Book::MySql, Level::MySqlSerializable, SERIALIZABLE),
    (Book::SqlServer, Level::SqlServerReadUncommitted, READ_UNCOMMITTED),
    (Book::SqlServer, Level::SqlServerReadCommitted, READ_COMMITTED),
    (Book::SqlServer, Level::SqlServerReadCommittedSnapshot, EACH),
    (Book::SqlServer, Level::SqlServerRepeatableRead, REPEATABLE_READ),
    (Book::SqlServer, Level::SqlServerSnapshot, SNAPSHOT),
    (Book::SqlServer, Level::SqlServerSerializable, SERIALIZABLE),
    (Book::Oracle, Level::OracleReadCommitted, READ_COMMITTED),
    (Book::Oracle, Level::OracleSerializable, SERIALIZABLE),
    (Book::TiDb, Level::TiDbReadCommitted, READ_COMMITTED),
    (Book::TiDb, Level::TiDbRepeatableRead, REPEATABLE_READ),
    (Book::TiDb, Level::TiDbOptimistic, OPTIMISTIC),
    (Book::FoundationDb, Level::Optimistic, SERIALIZABLE),
    (Book::CockroachDb, Level::CockroachReadCommitted, READ_COMMITTED),
    (Book::CockroachDb, Level::CockroachRepeatableRead, REPEATABLE_READ),
    (Book::CockroachDb, Level::CockroachSerializable, SERIALIZABLE),
    (Book::YugabyteDb, Level::YugabyteReadCommitted, READ_COMMITTED),
    (Book::YugabyteDb, Level::YugabyteRepeatableRead, REPEATABLE_READ),
    (Book::YugabyteDb, Level::YugabyteSerializable, SERIALIZABLE),
    (Book::Memgraph, Level::MemgraphReadUncommitted, READ_UNCOMMITTED),
    (Book::Memgraph, Level::MemgraphReadCommitted, READ_COMMITTED),
    (Book::Memgraph, Level::MemgraphSnapshot, SNAPSHOT),
];

pub const WORDS: &[Entry] =
    &[READ_UNCOMMITTED, READ_COMMITTED, EACH, REPEATABLE_READ, SNAPSHOT, OPTIMISTIC, SERIALIZABLE];

impl Book {
    #[must_use]
    pub fn word(self) -> &'static str {
        BOOKS.iter().find(|(book, _)| *book == self).map_or("", |(_, (word, _))| word)
    }

    #[must_use]
    pub fn usual(self) -> Level {
        match self {
            Self::Postgres => Level::ReadCommitted,
            Self::Locking => Level::LockedSerializable,
            Self::MySql => Level::MySqlRepeatableRead,
            Self::SqlServer => Level::SqlServerReadCommitted,
            Self::Oracle => Level::OracleReadCommitted,
            Self::TiDb => Level::TiDbRepeatableRead,
            Self::FoundationDb => Level::Optimistic,
            Self::CockroachDb => Level::CockroachSerializable,
            Self::YugabyteDb => Level::YugabyteRepeatableRead,
            Self::Memgraph => Level::MemgraphSnapshot,
        }
    }

    #[must_use]
    pub fn level(self, word: &str) -> Option<Level> {
        let own = |(book, _, (known, _)): &&(Self, Level, Entry)| *book == self && *known == word;
        LEVELS.iter().find(own).map(|(_, level, _)| *level)
    }
}

/// The product and keyword of a level.
#[must_use]
pub fn name(level: Level) -> (Book, &'static str) {
    let known = LEVELS.iter().find(|(_, known, _)| *known == level);
    known.map_or((Book::Postgres, ""), |(book, _, (word, _))| (*book, word))
}

/// Parses a level keyword. Spaces may replace hyphens: `repeatable read`.
pub fn read(reader: &mut Reader<'_, '_>) -> Read<&'static str> {
    let next: Vec<&str> =
        reader.line().tokens.iter().skip(reader.place()).take(3).map(|it| it.raw).collect();
    let apart = |word: &str| word.split('-').eq(next.iter().copied().take(word.split('-').count()));
    let fits = |word: &&str| next.first() == Some(word) || apart(word);
    let words = WORDS.iter().map(|(word, _)| *word).filter(fits);
    if let Some(word) = words.max_by_key(|word| word.len()) {
        let count = if next[0] == word { 1 } else { word.split('-').count() };
        for _ in 0..count {
            reader.take();
        }
        return Ok(word);
    }
    match reader.take() {
        Some(token) => reader.unknown("level", token, WORDS),
        None => reader.refuse(String::from("Which level? Such as: serializable")),
    }
}
