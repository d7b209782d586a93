//! Resource limits. A statement that exceeds one fails with an error that states the limit.

pub const TEXT: usize = 16 << 20;

/// Counts parentheses, calls, subqueries and operators of different precedence.
pub const DEPTH: u16 = 240;

/// Nesting depth of subqueries and views.
pub const QUERIES: u16 = 24;

/// References to tables, views and CTEs per statement, after view expansion.
pub const TABLES: usize = 512;

pub const SOURCES: usize = 100;

/// Operands of UNION, EXCEPT and INTERSECT per query.
pub const UNIONS: usize = 500;

/// Per table or result.
pub const COLUMNS: usize = 2_000;

/// On each side of the decimal point.
pub const DIGITS: usize = 1_000;

/// Rows processed per statement and node.
pub const WORK: u64 = 200_000_000;

pub const ROUNDS: u64 = 100_000;

/// Per statement and node. A long computed string counts in proportion to its size.
pub const HELD: u64 = 50_000_000;

/// Per table. Each global index adds a round trip to every write.
pub const GLOBAL_INDEXES: usize = 20;

/// Per partitioning level.
pub const KEY_COLUMNS: usize = 8;

/// Row-value comparisons per statement; bounds their expansion in the binder.
pub const ROWS: usize = 2_000;
