//! Generates valid random queries with joins, NULLs, aggregates, subqueries and set operations.
//!
//! Results are deterministic: LIMIT only follows an ORDER BY on all columns, and sums are exact in
//! any order.

use shardlab_base::Rng;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Question {
    pub sql: String,
    /// Whether row order is significant.
    pub is_ordered: bool,
}

/// A column in scope.
#[derive(Debug, Clone)]
struct Column {
    name: String,
    is_text: bool,
}

#[derive(Debug)]
pub struct Questions {
    rng: Rng,
    names: u32,
}

/// Tables and their columns. Names of text columns start with `s`.
const TABLES: [(&str, &[&str]); 4] = [
    ("t1", &["a", "b", "s1"]),
    ("t2", &["a", "c", "s2"]),
    ("t3", &["b", "c", "r"]),
    ("t4", &["k", "a", "s1"]),
];

const WORDS: [&str; 8] = ["", "a", "ab", "abc", "b", "B", "x%y", "zz"];

impl Questions {
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { rng: Rng::derive(seed, 7), names: 0 }
    }

    fn below(&mut self, count: u64) -> u64 {
        self.rng.below(count)
    }

    fn one<T: Clone>(&mut self, list: &[T]) -> T {
        list[self.below(list.len() as u64) as usize].clone()
    }

    fn chance(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    fn number(&mut self) -> String {
        if self.chance(10) { "NULL".into() } else { (self.below(12) as i64 - 2).to_string() }
    }

    fn word(&mut self) -> String {
        if self.chance(8) { "NULL".into() } else { format!("'{}'", self.one(&WORDS)) }
    }

    /// Statements that create and populate the tables.
    pub fn tables(&mut self) -> Vec<String> {
        let mut made = Vec::new();
        for (name, columns) in TABLES {
            let kind = |column: &&str| match column.as_bytes()[0] {
                b's' => format!("{column} TEXT"),
                b'r' => format!("{column} REAL"),
                b'k' => format!("{column} INTEGER PRIMARY KEY"),
                _ => format!("{column} INTEGER"),
            };
            let columns_said: Vec<String> = columns.iter().map(kind).collect();
            made.push(format!("CREATE TABLE {name} ({})", columns_said.join(", ")));
            if self.chance(40) {
                made.push(format!(
                    "CREATE INDEX {name}_i ON {name} ({}, {})",
                    columns[1], columns[0]
                ));
            }
            for row in 0..self.below(12) {
                let mut values = Vec::new();
                for column in columns {
                    values.push(match column.as_bytes()[0] {
                        b's' => self.word(),
                        // Halves, so that sums are exact in any order.
                        b'r' => format!("{}.5", self.below(9)),
                        b'k' => row.to_string(),
                        _ => self.number(),
                    });
                }
                made.push(format!("INSERT INTO {name} VALUES ({})", values.join(", ")));
            }
        }
        made
    }

    pub fn question(&mut self) -> Question {
        self.names = 0;
        if self.chance(12) {
            return self.set();
        }
        let (sql, count) = self.select(&[], 2, None);
        self.finished(sql, count)
    }

    fn finished(&mut self, sql: String, count: usize) -> Question {
        if !self.chance(40) {
            return Question { sql, is_ordered: false };
        }
        let mut keys: Vec<String> = (1..=count).map(|at| at.to_string()).collect();
        for key in &mut keys {
            if self.chance(30) {
                *key += " DESC";
            }
            if self.chance(15) {
                *key += self.one(&[" NULLS FIRST", " NULLS LAST"]);
            }
        }
        let mut sql = format!("{sql} ORDER BY {}", keys.join(", "));
        if self.chance(60) {
            sql += &format!(" LIMIT {}", self.below(9));
            if self.chance(40) {
                sql += &format!(" OFFSET {}", self.below(5));
            }
        }
        Question { sql, is_ordered: true }
    }

    fn set(&mut self) -> Question {
        let width = 1 + self.below(2) as usize;
        let mut sql = self.select(&[], 1, Some(width)).0;
        for _ in 0..1 + self.below(3) {
            let operator = self.one(&["UNION", "UNION ALL", "EXCEPT", "INTERSECT"]);
            sql += &format!(" {operator} {}", self.select(&[], 1, Some(width)).0);
        }
        self.finished(sql, width)
    }

    /// A FROM clause and the columns that it brings into scope.
    fn sources(&mut self, outer: &[Column], depth: u32) -> (String, Vec<Column>) {
        let mut said = String::new();
        let mut columns: Vec<Column> = Vec::new();
        let count = 1 + self.below(3);
        for at in 0..count {
            let (table, names) = self.one(&TABLES);
            self.names += 1;
            let alias = format!("x{}", self.names);
            let mut source = format!("{table} AS {alias}");
            let mut own: Vec<Column> = names
                .iter()
                .map(|name| Column {
                    name: format!("{alias}.{name}"),
                    is_text: name.starts_with('s'),
                })
                .collect();
            if depth > 0 && self.chance(12) {
                let inner = self.select(&[], 0, Some(2)).0;
                source = format!("(SELECT * FROM ({inner}) AS y{0}) AS {alias}", self.names);
                // The derived table's column names are unknown, so it only affects cardinality.
                own.clear();
            }
            if at == 0 {
                said = source;
                columns = own;
                continue;
            }
            let mut kinds =
                vec![", ", " CROSS JOIN ", " JOIN ", " JOIN ", " LEFT JOIN ", " LEFT JOIN "];
            // SQLite 3.40 mishandles a RIGHT or FULL JOIN after a join with an always-false
            // condition.
            if at == 1 {
                kinds.extend([" RIGHT JOIN ", " FULL JOIN "]);
            }
            let kind = self.one(&kinds);
            let numbers = |list: &[Column]| -> Vec<String> {
                list.iter().filter(|it| !it.is_text).map(|it| it.name.clone()).collect()
            };
            let (left, right) = (numbers(&columns), numbers(&own));
            columns.append(&mut own);
            // A comma binds more loosely than JOIN and would hide earlier tables from later ON
            // clauses.
            let kind = if kind == ", " && at + 1 < count { " CROSS JOIN " } else { kind };
            said += &format!("{kind}{source}");
            if kind.contains("CROSS") || kind == ", " {
                continue;
            }
            let mut on = if left.is_empty() || right.is_empty() || self.chance(8) {
                self.condition(&columns, outer, 0)
            } else {
                format!("{} = {}", self.one(&left), self.one(&right))
            };
            if self.chance(25) {
                on += &format!(" AND {}", self.condition(&columns, outer, 0));
            }
            said += &format!(" ON {on}");
        }
        (said, columns)
    }

    /// A SELECT and its column count.
    fn select(&mut self, outer: &[Column], depth: u32, width: Option<usize>) -> (String, usize) {
        let (from, columns) = self.sources(outer, depth);
        let filter = if self.chance(70) {
            format!(" WHERE {}", self.condition(&columns, outer, depth))
        } else {
            String::new()
        };
        let width = width.unwrap_or(1 + self.below(4) as usize);
        if !self.chance(35) {
            let items: Vec<String> =
                (0..width).map(|_| self.value(&columns, outer, depth)).collect();
            let distinct = if self.chance(20) { "DISTINCT " } else { "" };
            return (format!("SELECT {distinct}{} FROM {from}{filter}", items.join(", ")), width);
        }
        let mut keys = Vec::new();
        for _ in 0..self.below(3) {
            if !columns.is_empty() {
                keys.push(self.one(&columns));
            }
        }
        let mut items = Vec::new();
        for _ in 0..width {
            items.push(if !keys.is_empty() && self.chance(40) {
                self.one(&keys).name
            } else {
                self.aggregate(&columns, outer)
            });
        }
        // Without GROUP BY keys there must be an aggregate.
        if keys.is_empty() {
            items[0] = self.aggregate(&columns, outer);
        }
        let mut sql = format!("SELECT {} FROM {from}{filter}", items.join(", "));
        if !keys.is_empty() {
            let keys: Vec<String> = keys.into_iter().map(|it| it.name).collect();
            sql += &format!(" GROUP BY {}", keys.join(", "));
            if self.chance(30) {
                sql += &format!(
                    " HAVING {} {} {}",
                    self.aggregate(&columns, outer),
                    self.comparison(),
                    self.below(6)
                );
            }
        }
        (sql, width)
    }

    fn aggregate(&mut self, columns: &[Column], outer: &[Column]) -> String {
        let distinct = if self.chance(20) { "DISTINCT " } else { "" };
        match self.below(6) {
            0 => "count(*)".into(),
            1 => format!("count({distinct}{})", self.value(columns, outer, 0)),
            2 => format!("min({})", self.value(columns, outer, 0)),
            3 => format!("max({})", self.value(columns, outer, 0)),
            4 => format!("sum({distinct}{})", self.integer(columns, 1)),
            _ => format!("avg({distinct}{})", self.integer(columns, 1)),
        }
    }

    fn comparison(&mut self) -> &'static str {
        self.one(&["=", "<>", "<", "<=", ">", ">="])
    }

    fn named(&mut self, columns: &[Column], is_text: bool) -> Option<String> {
        let fit: Vec<&Column> = columns.iter().filter(|it| it.is_text == is_text).collect();
        if fit.is_empty() { None } else { Some(self.one(&fit).name.clone()) }
    }

    fn integer(&mut self, columns: &[Column], depth: u32) -> String {
        if depth == 0 || self.chance(50) {
            let column = if self.chance(80) { self.named(columns, false) } else { None };
            return column.unwrap_or_else(|| self.number());
        }
        let depth = depth - 1;
        let one = self.integer(columns, depth);
        match self.below(8) {
            0 => format!("({one} + {})", self.integer(columns, depth)),
            1 => format!("({one} - {})", self.integer(columns, depth)),
            2 => format!("({one} * {})", self.integer(columns, depth)),
            3 => format!("coalesce({one}, {})", self.integer(columns, depth)),
            4 => format!("abs({one})"),
            5 => format!("nullif({one}, {})", self.integer(columns, depth)),
            6 => format!("- {one}"),
            _ => {
                let condition = self.condition(columns, &[], 0);
                format!(
                    "CASE WHEN {condition} THEN {one} ELSE {} END",
                    self.integer(columns, depth)
                )
            }
        }
    }

    fn text(&mut self, columns: &[Column]) -> String {
        let column = if self.chance(80) { self.named(columns, true) } else { None };
        let text = column.unwrap_or_else(|| self.word());
        match self.below(10) {
            0 => format!("({text} || {})", self.word()),
            1 => format!("upper({text})"),
            2 => format!("substr({text}, {}, 2)", 1 + self.below(3)),
            _ => text,
        }
    }

    fn value(&mut self, columns: &[Column], outer: &[Column], depth: u32) -> String {
        if depth > 0 && self.chance(10) {
            let all: Vec<Column> = columns.iter().chain(outer).cloned().collect();
            let (from, own) = self.sources(&all, 0);
            let filter = self.condition(&own, &all, 0);
            return format!("(SELECT {} FROM {from} WHERE {filter})", self.aggregate(&own, &all));
        }
        if self.chance(30) { self.text(columns) } else { self.integer(columns, 2) }
    }

    fn condition(&mut self, columns: &[Column], outer: &[Column], depth: u32) -> String {
        // Sometimes correlate with the outer query.
        let mixed: Vec<Column>;
        let columns = if !outer.is_empty() && self.chance(60) {
            mixed = columns.iter().chain(outer).cloned().collect();
            &mixed
        } else {
            columns
        };
        if self.chance(25) {
            let (one, other) =
                (self.condition(columns, outer, 0), self.condition(columns, outer, depth));
            return format!("({one} {} {other})", self.one(&["AND", "OR"]));
        }
        let not = if self.chance(20) { "NOT " } else { "" };
        match self.below(if depth > 0 { 12 } else { 9 }) {
            0 => format!("{not}{} IS NULL", self.integer(columns, 1)),
            1 => {
                let (low, high) = (self.integer(columns, 0), self.integer(columns, 0));
                format!("{} {not}BETWEEN {low} AND {high}", self.integer(columns, 1))
            }
            2 => {
                let list: Vec<String> = (0..1 + self.below(4)).map(|_| self.number()).collect();
                format!("{} {not}IN ({})", self.integer(columns, 0), list.join(", "))
            }
            3 => format!(
                "{} {not}LIKE '{}'",
                self.text(columns),
                self.one(&["a%", "%b%", "_", "%", "a_c", ""])
            ),
            4 => format!("{} {} {}", self.text(columns), self.comparison(), self.text(columns)),
            9 => {
                let all: Vec<Column> = columns.iter().chain(outer).cloned().collect();
                let (from, own) = self.sources(&all, 0);
                format!(
                    "{not}EXISTS (SELECT 1 FROM {from} WHERE {})",
                    self.condition(&own, &all, 0)
                )
            }
            10 => {
                let all: Vec<Column> = columns.iter().chain(outer).cloned().collect();
                let (from, own) = self.sources(&all, 0);
                let filter = self.condition(&own, &all, 0);
                format!(
                    "{} {not}IN (SELECT {} FROM {from} WHERE {filter})",
                    self.integer(columns, 0),
                    self.integer(&own, 1)
                )
            }
            _ => format!(
                "{not}{} {} {}",
                self.integer(columns, 1),
                self.comparison(),
                self.integer(columns, 1)
            ),
        }
    }
}
