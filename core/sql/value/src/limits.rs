//! The resource limits of the whole SQL engine. SQL can come from a stranger's link, so no
//! statement may exhaust the stack, the memory or the time of its host. A statement that exceeds a
//! limit fails with an error that states the limit.
//!
//! Our limits on the size of one value are far lower than PostgreSQL's, and exist only to save
//! memory. Exceeding one is therefore SQLSTATE 53200, like exceeding the memory budget. SQLSTATE
//! 54000 is for a value that is already known to be too large for PostgreSQL as well.

/// The longest string in PostgreSQL: its largest allocation, less a header of four bytes.
pub const POSTGRES_MAX_TEXT_BYTES: usize = (1 << 30) - 1 - 4;

/// The longest array in PostgreSQL, where it is called `MaxArraySize`.
pub const POSTGRES_MAX_ARRAY_ELEMENTS: usize = (1 << 27) - 1;

/// Length of one SQL text, which may hold several statements.
pub const MAX_SQL_BYTES: usize = 16 << 20;

/// Tokens in one SQL text. The syntax tree exists before a statement has a memory budget, and grows
/// with the number of tokens, so this limit bounds it instead. It does not bound the plan, in which
/// one token can expand to thousands of nodes. The binder charges the plan to the memory limit.
pub const MAX_TOKENS: usize = 3_000_000;

/// Nesting depth of an expression. Parentheses, calls, subqueries and operators of different
/// precedence each add a level.
pub const MAX_EXPR_DEPTH: u16 = 240;

/// Nesting depth of subqueries and views.
pub const MAX_QUERY_DEPTH: u16 = 24;

/// References to tables, views and CTEs per statement, after view expansion.
pub const MAX_TABLE_REFS: usize = 512;

pub const MAX_FROM_ITEMS: usize = 100;

/// Operands of UNION, EXCEPT and INTERSECT per query.
pub const MAX_SET_OPERANDS: usize = 500;

/// Nesting depth of a JSON document.
pub const MAX_JSON_DEPTH: usize = 128;

pub const MAX_JSON_BYTES: u64 = 16 << 20;

/// Comparisons in one test of the `@>` operator, which is quadratic in the length of arrays. A
/// comparison of long values counts as several.
pub const MAX_JSON_COMPARISONS: u64 = 50_000_000;

/// Length of a format of `to_char`, `to_date` or `to_timestamp`.
pub const MAX_TEMPLATE_BYTES: usize = 4_096;

/// Columns of a table or result.
pub const MAX_COLUMNS: usize = 2_000;

pub const MAX_ARRAY_ELEMENTS: usize = 2_000_000;

/// Size of one array or record.
pub const MAX_COMPOSITE_BYTES: u64 = 64 << 20;

pub const MAX_ENUM_LABELS: usize = 2_000;

/// Domains that are based on one another.
pub const MAX_DOMAIN_DEPTH: usize = 16;

/// Digits of a NUMERIC on each side of the decimal point.
pub const MAX_NUMERIC_DIGITS: usize = 1_000;

/// Length of a string that a function returns.
pub const MAX_TEXT_BYTES: usize = 16 << 20;

/// Length of a regular expression, and size of the automaton (NFA) that it compiles to.
pub const MAX_REGEX_BYTES: usize = 8 << 10;
pub const MAX_REGEX_NFA_BYTES: usize = 1 << 20;
/// Groups and changes of greediness in a regular expression. A capturing group counts twice.
pub const MAX_REGEX_PARTS: usize = 100;
/// NFA states visited per function call.
pub const MAX_REGEX_STEPS: u64 = 100_000_000;

/// Characters compared in one LIKE match that backtracks.
pub const MAX_LIKE_STEPS: u64 = 100_000_000;

/// Bytes searched by a test such as `text LIKE ANY (patterns)`, which reads its left operand again
/// for each element.
pub const MAX_QUANTIFIED_SEARCH_BYTES: u64 = 256 << 20;

/// Rows processed per statement and node.
pub const DEFAULT_WORK_LIMIT: u64 = 200_000_000;

pub const MAX_RECURSIVE_ITERATIONS: u64 = 100_000;

/// Bytes that a statement may hold on one node. `crate::memory` describes what counts.
pub const DEFAULT_MEMORY_LIMIT: u64 = 500_000_000;

/// Bytes that the optimizer may add to a plan. It skips further rewrites instead of failing.
pub const MAX_OPTIMIZER_GROWTH_BYTES: u64 = 32 << 20;

/// Global indexes per table. Each adds a participant to most writes.
pub const MAX_GLOBAL_INDEXES: usize = 20;

/// Applies separately to a table's shard key and to its subpartitioning key.
pub const MAX_SHARD_KEY_COLUMNS: usize = 8;

/// Row-value comparisons, such as `(a, b) < (1, 2)`, per statement. The binder expands each into
/// comparisons of single columns.
pub const MAX_ROW_COMPARISONS: usize = 2_000;

/// Parameters per statement. The wire protocol counts them in 16 bits.
pub const MAX_PARAMETERS: usize = 65_535;
/// Applies separately to the prepared statements, portals and custom variables of a session. The
/// unnamed statement and the unnamed portal are accepted even at the limit.
pub const MAX_SESSION_OBJECTS: usize = 10_000;
/// Logical shards per cluster.
pub const MAX_SHARDS: usize = 512;

/// Writing CTEs and locking subqueries per statement. Each costs a further planning pass.
pub const MAX_SUBSTATEMENTS: usize = 128;

/// Grouping sets per GROUP BY clause. Each set aggregates the input separately.
pub const MAX_GROUPING_SETS: usize = 256;

/// Sequence function calls per evaluation of an expression.
pub const MAX_SEQUENCE_CALLS: usize = 64;
/// Declarative partitions per table, at all levels.
pub const MAX_PARTITIONS: usize = 1_024;
pub const MAX_PARTITION_KEY_COLUMNS: usize = 32;
/// Constraints and indexes per table.
pub const MAX_CONSTRAINTS: usize = 500;
/// Tables, views, sequences and types together. Every DDL statement copies the catalog's lists of
/// them, so the time to create a schema grows with the square of its size.
pub const MAX_SCHEMA_OBJECTS: usize = 5_000;

/// Open cursors in a session. Each holds the whole result of its query.
pub const MAX_CURSORS: usize = 32;
