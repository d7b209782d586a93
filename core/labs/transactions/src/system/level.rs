//! The database products and isolation levels that a scenario can name.
//!
//! The same name means different things in different products. For example, `repeatable-read` is
//! snapshot isolation in PostgreSQL, but holds read locks in SQL Server. The engine therefore has
//! an `IsolationLevel` for each combination, and `LEVELS` maps a product and a keyword to it.
//!
//! Variants without a product prefix are PostgreSQL's, except `Optimistic`, which is FoundationDB's
//! `serializable`. The keyword `optimistic` instead selects TiDB's optimistic mode.

use alloc::vec::Vec;
use shardlab_base::text::KeywordDoc;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_isolation::IsolationLevel;

/// The product whose concurrency control is emulated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DatabaseProduct {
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

/// The product names that a scenario can give in its `like` option, as in `like mysql`.
pub const PRODUCTS: &[(DatabaseProduct, KeywordDoc)] = &[
    (DatabaseProduct::Postgres, KeywordDoc::new("postgres", "PostgreSQL (the default)")),
    (DatabaseProduct::Locking, KeywordDoc::new("locking", "textbook two-phase locking")),
    (DatabaseProduct::MySql, KeywordDoc::new("mysql", "MySQL with InnoDB")),
    (DatabaseProduct::SqlServer, KeywordDoc::new("sqlserver", "Microsoft SQL Server")),
    (DatabaseProduct::Oracle, KeywordDoc::new("oracle", "Oracle Database")),
    (
        DatabaseProduct::TiDb,
        KeywordDoc::new("tidb", "TiDB, with pessimistic transactions by default"),
    ),
    (
        DatabaseProduct::FoundationDb,
        KeywordDoc::new(
            "foundationdb",
            "FoundationDB, which takes no locks and validates reads at commit",
        ),
    ),
    (
        DatabaseProduct::CockroachDb,
        KeywordDoc::new("cockroachdb", "CockroachDB, which uses multi-version timestamp ordering"),
    ),
    (
        DatabaseProduct::YugabyteDb,
        KeywordDoc::new(
            "yugabytedb",
            "YugabyteDB, which aborts the later of two conflicting transactions",
        ),
    ),
    (
        DatabaseProduct::Memgraph,
        KeywordDoc::new(
            "memgraph",
            "Memgraph, which aborts on a write conflict instead of waiting",
        ),
    ),
];

const READ_UNCOMMITTED: KeywordDoc =
    KeywordDoc::new("read-uncommitted", "reads may see uncommitted writes");
const READ_COMMITTED: KeywordDoc =
    KeywordDoc::new("read-committed", "each statement sees only committed writes");
const REPEATABLE_READ: KeywordDoc =
    KeywordDoc::new("repeatable-read", "rereading a row returns the same value");
const SERIALIZABLE: KeywordDoc =
    KeywordDoc::new("serializable", "equivalent to running transactions one at a time");
const SNAPSHOT: KeywordDoc =
    KeywordDoc::new("snapshot", "one snapshot per transaction; the first updater of a row wins");
const OPTIMISTIC: KeywordDoc =
    KeywordDoc::new("optimistic", "snapshot isolation without locks; the first committer wins");
const READ_COMMITTED_SNAPSHOT: KeywordDoc = KeywordDoc::new(
    "read-committed-snapshot",
    "read committed with statement snapshots instead of read locks",
);

/// Each product's levels, weakest first.
pub const LEVELS: &[(DatabaseProduct, IsolationLevel, KeywordDoc)] = &[
    (DatabaseProduct::Postgres, IsolationLevel::ReadCommitted, READ_COMMITTED),
    (DatabaseProduct::Postgres, IsolationLevel::RepeatableRead, REPEATABLE_READ),
    (DatabaseProduct::Postgres, IsolationLevel::Serializable, SERIALIZABLE),
    (DatabaseProduct::Locking, IsolationLevel::LockingReadUncommitted, READ_UNCOMMITTED),
    (DatabaseProduct::Locking, IsolationLevel::LockingReadCommitted, READ_COMMITTED),
    (DatabaseProduct::Locking, IsolationLevel::LockingRepeatableRead, REPEATABLE_READ),
    (DatabaseProduct::Locking, IsolationLevel::LockingSerializable, SERIALIZABLE),
    (DatabaseProduct::MySql, IsolationLevel::MySqlReadUncommitted, READ_UNCOMMITTED),
    (DatabaseProduct::MySql, IsolationLevel::MySqlReadCommitted, READ_COMMITTED),
    (DatabaseProduct::MySql, IsolationLevel::MySqlRepeatableRead, REPEATABLE_READ),
    (DatabaseProduct::MySql, IsolationLevel::MySqlSerializable, SERIALIZABLE),
    (DatabaseProduct::SqlServer, IsolationLevel::SqlServerReadUncommitted, READ_UNCOMMITTED),
    (DatabaseProduct::SqlServer, IsolationLevel::SqlServerReadCommitted, READ_COMMITTED),
    (
        DatabaseProduct::SqlServer,
        IsolationLevel::SqlServerReadCommittedSnapshot,
        READ_COMMITTED_SNAPSHOT,
    ),
    (DatabaseProduct::SqlServer, IsolationLevel::SqlServerRepeatableRead, REPEATABLE_READ),
    (DatabaseProduct::SqlServer, IsolationLevel::SqlServerSnapshot, SNAPSHOT),
    (DatabaseProduct::SqlServer, IsolationLevel::SqlServerSerializable, SERIALIZABLE),
    (DatabaseProduct::Oracle, IsolationLevel::OracleReadCommitted, READ_COMMITTED),
    (DatabaseProduct::Oracle, IsolationLevel::OracleSerializable, SERIALIZABLE),
    (DatabaseProduct::TiDb, IsolationLevel::TiDbReadCommitted, READ_COMMITTED),
    (DatabaseProduct::TiDb, IsolationLevel::TiDbRepeatableRead, REPEATABLE_READ),
    (DatabaseProduct::TiDb, IsolationLevel::TiDbOptimistic, OPTIMISTIC),
    (DatabaseProduct::FoundationDb, IsolationLevel::Optimistic, SERIALIZABLE),
    (DatabaseProduct::CockroachDb, IsolationLevel::CockroachReadCommitted, READ_COMMITTED),
    (DatabaseProduct::CockroachDb, IsolationLevel::CockroachRepeatableRead, REPEATABLE_READ),
    (DatabaseProduct::CockroachDb, IsolationLevel::CockroachSerializable, SERIALIZABLE),
    (DatabaseProduct::YugabyteDb, IsolationLevel::YugabyteReadCommitted, READ_COMMITTED),
    (DatabaseProduct::YugabyteDb, IsolationLevel::YugabyteRepeatableRead, REPEATABLE_READ),
    (DatabaseProduct::YugabyteDb, IsolationLevel::YugabyteSerializable, SERIALIZABLE),
    (DatabaseProduct::Memgraph, IsolationLevel::MemgraphReadUncommitted, READ_UNCOMMITTED),
    (DatabaseProduct::Memgraph, IsolationLevel::MemgraphReadCommitted, READ_COMMITTED),
    (DatabaseProduct::Memgraph, IsolationLevel::MemgraphSnapshot, SNAPSHOT),
];

/// Every level keyword that some product supports, with its help text.
pub const LEVEL_KEYWORDS: &[KeywordDoc] = &[
    READ_UNCOMMITTED,
    READ_COMMITTED,
    READ_COMMITTED_SNAPSHOT,
    REPEATABLE_READ,
    SNAPSHOT,
    OPTIMISTIC,
    SERIALIZABLE,
];

impl DatabaseProduct {
    #[must_use]
    pub fn keyword(self) -> &'static str {
        PRODUCTS.iter().find(|(product, _)| *product == self).map_or("", |(_, doc)| doc.keyword)
    }

    #[must_use]
    pub fn default_level(self) -> IsolationLevel {
        match self {
            Self::Postgres => IsolationLevel::ReadCommitted,
            Self::Locking => IsolationLevel::LockingSerializable,
            Self::MySql => IsolationLevel::MySqlRepeatableRead,
            Self::SqlServer => IsolationLevel::SqlServerReadCommitted,
            Self::Oracle => IsolationLevel::OracleReadCommitted,
            Self::TiDb => IsolationLevel::TiDbRepeatableRead,
            Self::FoundationDb => IsolationLevel::Optimistic,
            Self::CockroachDb => IsolationLevel::CockroachSerializable,
            Self::YugabyteDb => IsolationLevel::YugabyteRepeatableRead,
            Self::Memgraph => IsolationLevel::MemgraphSnapshot,
        }
    }

    /// The level that `keyword` means in this product; `None` if the product has no such level.
    #[must_use]
    pub fn level(self, keyword: &str) -> Option<IsolationLevel> {
        let is_match = |(product, _, doc): &&(Self, IsolationLevel, KeywordDoc)| {
            *product == self && doc.keyword == keyword
        };
        LEVELS.iter().find(is_match).map(|(_, level, _)| *level)
    }
}

/// The way in which a scenario names an isolation level, as in `like mysql repeatable-read`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LevelName {
    pub product: DatabaseProduct,
    pub keyword: &'static str,
}

/// Looks up a level in [`LEVELS`], which lists them all.
#[must_use]
pub fn name_of(level: IsolationLevel) -> LevelName {
    match LEVELS.iter().find(|(_, candidate, _)| *candidate == level) {
        Some(&(product, _, KeywordDoc { keyword, .. })) => LevelName { product, keyword },
        None => LevelName::default(),
    }
}

/// Parses a level keyword. Spaces may replace hyphens: `repeatable read`.
pub fn parse(reader: &mut Reader<'_, '_>) -> ParseResult<&'static str> {
    const MAX_LEVEL_WORDS: usize = 3;
    let remaining_tokens = reader.line().tokens.iter().skip(reader.position());
    let next_words: Vec<&str> =
        remaining_tokens.take(MAX_LEVEL_WORDS).map(|token| token.raw).collect();
    let matches_spaced = |keyword: &str| {
        keyword.split('-').eq(next_words.iter().copied().take(keyword.split('-').count()))
    };
    let is_match = |keyword: &&str| next_words.first() == Some(keyword) || matches_spaced(keyword);
    let candidates = LEVEL_KEYWORDS.iter().map(|doc| doc.keyword).filter(is_match);
    // `read committed snapshot` also begins like `read committed`, so the longest match wins.
    if let Some(keyword) = candidates.max_by_key(|keyword| keyword.len()) {
        let token_count = if next_words[0] == keyword { 1 } else { keyword.split('-').count() };
        for _ in 0..token_count {
            reader.next_token();
        }
        return Ok(keyword);
    }
    match reader.next_token() {
        Some(token) => reader.fail_unknown_keyword("isolation level", token, LEVEL_KEYWORDS),
        None => reader.expected_next("an isolation level such as `serializable`"),
    }
}
