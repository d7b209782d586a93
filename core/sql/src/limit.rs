//! What is too much: each limit is stated here, and a statement beyond it is refused with its number.

/// The longest text that is read at once, in bytes.
pub const TEXT: usize = 16 << 20;

/// How deep an expression may be nested: parentheses, functions, subqueries and operators of different rank.
pub const DEPTH: u16 = 240;

/// How deep queries may stand in queries, with the views that they name.
pub const QUERIES: u16 = 24;

/// How many tables, views and queries of WITH one statement may name, with those in its views.
pub const TABLES: usize = 512;

/// How many sources one FROM may have.
pub const SOURCES: usize = 100;

/// How many queries UNION, EXCEPT and INTERSECT may join.
pub const UNIONS: usize = 500;

/// How many columns a table or a result may have.
pub const COLUMNS: usize = 2_000;

/// How many digits an exact number may have before its point, and how many behind it.
pub const DIGITS: usize = 1_000;

/// How many rows one statement may go through on one node before it is stopped, if nothing else is set.
pub const WORK: u64 = 200_000_000;

/// How many rounds a recursive query may take.
pub const ROUNDS: u64 = 100_000;

/// How many values a node may hold for one statement. A long text that is made counts as those that would fit into it.
pub const HELD: u64 = 50_000_000;

/// How many global indexes a table may have: each is one more round for every change.
pub const GLOBAL_INDEXES: usize = 20;

/// How many columns a shard key may have on each level.
pub const KEY_COLUMNS: usize = 8;

/// How often one statement may compare several values at once.
pub const ROWS: usize = 2_000;
