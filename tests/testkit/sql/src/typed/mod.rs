//! Generates well-typed PostgreSQL statements with deterministic results.
//!
//! Compared with the `random` module, this adds numerics, dates and times, derived tables, LATERAL,
//! window functions, outer joins in any position and DML.

mod expression;
mod query;

use shardlab_base::Rng;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ExprType {
    Integer,
    Numeric,
    Text,
    Date,
    Timestamp,
}

/// A column that an expression may refer to.
#[derive(Clone)]
struct ScopeColumn {
    name: String,
    ty: ExprType,
}

/// The columns that an expression may reference.
type Scope = [ScopeColumn];

/// The tables, which all have the same columns.
pub const TABLES: [&str; 3] = ["t1", "t2", "t3"];

const COLUMNS: [(&str, ExprType); 7] = [
    ("k", ExprType::Integer),
    ("a", ExprType::Integer),
    ("b", ExprType::Integer),
    ("n", ExprType::Numeric),
    ("s", ExprType::Text),
    ("d", ExprType::Date),
    ("z", ExprType::Timestamp),
];

/// Valid SHARD BY clauses for these tables.
pub const SHARDINGS: [&str; 16] = [
    "hash (k)",
    "hash (a)",
    "hash (n)",
    "hash (z) using citus",
    "reference",
    "ring (b, a)",
    "hash (a, b)",
    "hash (b, a)",
    "hash (a, s, b)",
    "range (d) at ('2024-02-28', '2024-03-01')",
    "range (a, b) at ((0, 2), (1), (1, 1), (1, 3), (3, 0))",
    "range (b, a, s) at ((1, 1, 'ab'), (1, 2), (2, null), (2, 2, 'b'))",
    "list (s) in (('a', null), ('ab', 'b'))",
    "list (a) in ((0, 1), (2)) subpartition by hash (b) subpartitions 2",
    "range (a) at (1, 3) subpartition by range (b) at (2) subpartitions 2",
    "hash (a, s) subpartition by list (b) in ((1), (2)) subpartitions 3",
];

/// `@` stands for the table qualifier. Queries use the same predicates, so that the indexes apply.
const PARTIAL_INDEX_PREDICATES: [&str; 4] =
    ["@a = 1", "@b > 1", "@b IS NOT NULL", "(@s = 'a' OR @a = 2)"];

/// A source of random, well-typed statements, which depend only on its seed.
#[derive(Debug)]
pub struct StatementGenerator {
    rng: Rng,
    alias_count: u32,
}

/// The qualified name and the type of each column of a table that is known as `alias`.
fn columns(alias: &str) -> Vec<ScopeColumn> {
    COLUMNS
        .iter()
        .map(|(name, ty)| ScopeColumn { name: format!("{alias}.{name}"), ty: *ty })
        .collect()
}

impl StatementGenerator {
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { rng: Rng::derive(seed, /* stream */ 8), alias_count: 0 }
    }

    pub fn choose<T: Clone>(&mut self, list: &[T]) -> T {
        list[self.rng.below(list.len() as u64) as usize].clone()
    }

    fn percent_chance(&mut self, percent: u64) -> bool {
        self.rng.below(100) < percent
    }

    fn random_type(&mut self) -> ExprType {
        let (_, ty) = self.choose(&COLUMNS);
        ty
    }

    fn fresh_alias(&mut self) -> String {
        self.alias_count += 1;
        format!("x{}", self.alias_count)
    }

    /// Statements that create, index and populate a table.
    pub fn setup_statements(&mut self, name: &str) -> Vec<String> {
        let columns =
            "k int PRIMARY KEY, a int, b bigint, n numeric(12, 1), s text, d date, z timestamptz";
        let (key, predicate) = (
            self.choose(&["a", "b, a", "s", "n", "z"]),
            self.choose(&PARTIAL_INDEX_PREDICATES).replace('@', ""),
        );
        let mut statements = vec![
            format!("CREATE TABLE {name} ({columns})"),
            format!("CREATE UNIQUE INDEX {name}_u ON {name} (a, s) WHERE b > 1"),
            format!("CREATE INDEX {name}_p ON {name} ({key}) WHERE {predicate}"),
            format!("CREATE INDEX {name}_i ON {name} ({})", self.choose(&["a, b", "b", "d"])),
        ];
        let insert_count = self.choose(&[1, 8, 20, 24]);
        statements.extend((0..insert_count).map(|_| self.insert(name)));
        statements
    }

    fn insert(&mut self, table: &str) -> String {
        let values: Vec<String> = COLUMNS[1..].iter().map(|(_, ty)| self.literal(*ty)).collect();
        format!("INSERT INTO {table} VALUES ({}, {})", self.rng.below(40), values.join(", "))
    }

    /// A random INSERT, UPDATE or DELETE, which may violate a unique constraint.
    pub fn next_dml(&mut self) -> String {
        let table = self.choose(&TABLES);
        let scope = columns(table);
        let (column, ty) = self.choose(&COLUMNS[1..]);
        let (value, filter) = (self.literal(ty), self.condition(&scope, /* depth */ 1));
        let sql = match self.rng.below(8) {
            0 => format!("DELETE FROM {table} WHERE k % 4 = 0 AND {filter}"),
            1..4 => format!("UPDATE {table} SET {column} = {value} WHERE k % 3 = 0 AND {filter}"),
            4 => self.insert(table) + " ON CONFLICT DO NOTHING",
            5 => {
                self.insert(table) + " ON CONFLICT (s, a) WHERE b > 1 DO UPDATE SET n = excluded.n"
            }
            6 => self.insert(table) + &format!(" ON CONFLICT (k) DO UPDATE SET {column} = {value}"),
            _ => self.insert(table),
        };
        sql + self.choose(&["", " RETURNING *"])
    }
}
