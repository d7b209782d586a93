//! Generates well-typed PostgreSQL statements with deterministic results.
//!
//! Compared with `random`, this adds numerics, dates and times, derived tables, LATERAL, window
//! functions, outer joins in any position and DML.

mod expression;
mod query;

use shardlab_base::Rng;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Whole,
    Exact,
    Text,
    Day,
    Moment,
}

/// The columns that an expression may reference.
type Scope = [(String, Kind)];

/// The tables, which all have the same columns.
pub const TABLES: [&str; 3] = ["t1", "t2", "t3"];

const COLUMNS: [(&str, Kind); 7] = [
    ("k", Kind::Whole),
    ("a", Kind::Whole),
    ("b", Kind::Whole),
    ("n", Kind::Exact),
    ("s", Kind::Text),
    ("d", Kind::Day),
    ("z", Kind::Moment),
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
const PARTS: [&str; 4] = ["@a = 1", "@b > 1", "@b IS NOT NULL", "(@s = 'a' OR @a = 2)"];

#[derive(Debug)]
pub struct Statements {
    rng: Rng,
    names: u32,
}

fn columns(alias: &str) -> Vec<(String, Kind)> {
    COLUMNS.iter().map(|(name, kind)| (format!("{alias}.{name}"), *kind)).collect()
}

impl Statements {
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { rng: Rng::derive(seed, 8), names: 0 }
    }

    pub fn one<T: Clone>(&mut self, list: &[T]) -> T {
        list[self.rng.below(list.len() as u64) as usize].clone()
    }

    fn chance(&mut self, percent: u64) -> bool {
        self.rng.below(100) < percent
    }

    fn kind(&mut self) -> Kind {
        self.one(&COLUMNS).1
    }

    fn alias(&mut self) -> String {
        self.names += 1;
        format!("x{}", self.names)
    }

    /// Statements that create, index and populate a table.
    pub fn table(&mut self, name: &str) -> Vec<String> {
        let columns =
            "k int PRIMARY KEY, a int, b bigint, n numeric(12, 1), s text, d date, z timestamptz";
        let (key, part) =
            (self.one(&["a", "b, a", "s", "n", "z"]), self.one(&PARTS).replace('@', ""));
        let mut made = vec![
            format!("CREATE TABLE {name} ({columns})"),
            format!("CREATE UNIQUE INDEX {name}_u ON {name} (a, s) WHERE b > 1"),
            format!("CREATE INDEX {name}_p ON {name} ({key}) WHERE {part}"),
            format!("CREATE INDEX {name}_i ON {name} ({})", self.one(&["a, b", "b", "d"])),
        ];
        made.extend((0..self.one(&[1, 8, 20, 24])).map(|_| self.insert(name)));
        made
    }

    fn insert(&mut self, table: &str) -> String {
        let values: Vec<String> = COLUMNS[1..].iter().map(|it| self.literal(it.1)).collect();
        format!("INSERT INTO {table} VALUES ({}, {})", self.rng.below(40), values.join(", "))
    }

    /// A random INSERT, UPDATE or DELETE, which may violate a unique constraint.
    pub fn change(&mut self) -> String {
        let table = self.one(&TABLES);
        let scope = columns(table);
        let (column, kind) = self.one(&COLUMNS[1..]);
        let (value, filter) = (self.literal(kind), self.condition(&scope, 1));
        let change = match self.rng.below(8) {
            0 => format!("DELETE FROM {table} WHERE k % 4 = 0 AND {filter}"),
            1..4 => format!("UPDATE {table} SET {column} = {value} WHERE k % 3 = 0 AND {filter}"),
            4 => self.insert(table) + " ON CONFLICT DO NOTHING",
            5 => {
                self.insert(table) + " ON CONFLICT (s, a) WHERE b > 1 DO UPDATE SET n = excluded.n"
            }
            6 => self.insert(table) + &format!(" ON CONFLICT (k) DO UPDATE SET {column} = {value}"),
            _ => self.insert(table),
        };
        change + self.one(&["", " RETURNING *"])
    }
}
