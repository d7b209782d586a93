//! Generates valid random queries with joins, NULLs, aggregates, subqueries and set operations.
//!
//! Results are deterministic: LIMIT only follows an ORDER BY on all columns, and sums are exact in
//! any order.
//!
//! `outer` holds the columns of enclosing queries. `depth` is the remaining nesting of subqueries,
//! so 0 allows none; only in `numeric_expr` does it limit the nesting of operators instead.

use shardlab_base::Rng;

/// A random query, and how to compare its results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GeneratedQuery {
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

/// The text of a FROM clause, and the columns that it brings into scope.
struct FromClause {
    sql: String,
    columns: Vec<Column>,
}

/// The text of a SELECT, and the number of columns that it returns.
struct Select {
    sql: String,
    column_count: usize,
}

/// A source of random queries, which depend only on its seed.
#[derive(Debug)]
pub struct QueryGenerator {
    rng: Rng,
    alias_count: u32,
}

/// Tables and their columns. A column's initial gives its type: `s` is text, `r` is real, `k` is
/// the integer primary key, and any other is an integer.
const TABLES: [(&str, &[&str]); 4] = [
    ("t1", &["a", "b", "s1"]),
    ("t2", &["a", "c", "s2"]),
    ("t3", &["b", "c", "r"]),
    ("t4", &["k", "a", "s1"]),
];

const TEXT_VALUES: [&str; 8] = ["", "a", "ab", "abc", "b", "B", "x%y", "zz"];

impl QueryGenerator {
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { rng: Rng::derive(seed, /* stream */ 7), alias_count: 0 }
    }

    fn random_below(&mut self, count: u64) -> u64 {
        self.rng.below(count)
    }

    fn choose<T: Clone>(&mut self, list: &[T]) -> T {
        list[self.random_below(list.len() as u64) as usize].clone()
    }

    fn percent_chance(&mut self, percent: u64) -> bool {
        self.random_below(100) < percent
    }

    fn integer_literal(&mut self) -> String {
        if self.percent_chance(10) {
            "NULL".into()
        } else {
            (self.random_below(12) as i64 - 2).to_string()
        }
    }

    fn text_literal(&mut self) -> String {
        if self.percent_chance(8) {
            "NULL".into()
        } else {
            format!("'{}'", self.choose(&TEXT_VALUES))
        }
    }

    /// Statements that create and populate the tables.
    pub fn setup_statements(&mut self) -> Vec<String> {
        let mut statements = Vec::new();
        for (name, columns) in TABLES {
            let column_def = |column: &&str| match column.as_bytes()[0] {
                b's' => format!("{column} TEXT"),
                b'r' => format!("{column} REAL"),
                b'k' => format!("{column} INTEGER PRIMARY KEY"),
                _ => format!("{column} INTEGER"),
            };
            let column_defs: Vec<String> = columns.iter().map(column_def).collect();
            statements.push(format!("CREATE TABLE {name} ({})", column_defs.join(", ")));
            if self.percent_chance(40) {
                statements.push(format!(
                    "CREATE INDEX {name}_i ON {name} ({}, {})",
                    columns[1], columns[0]
                ));
            }
            for row in 0..self.random_below(12) {
                let mut values = Vec::new();
                for column in columns {
                    values.push(match column.as_bytes()[0] {
                        b's' => self.text_literal(),
                        // Halves, so that sums are exact in any order.
                        b'r' => format!("{}.5", self.random_below(9)),
                        b'k' => row.to_string(),
                        _ => self.integer_literal(),
                    });
                }
                statements.push(format!("INSERT INTO {name} VALUES ({})", values.join(", ")));
            }
        }
        statements
    }

    pub fn next_query(&mut self) -> GeneratedQuery {
        self.alias_count = 0;
        if self.percent_chance(12) {
            return self.set_operation();
        }
        let Select { sql, column_count } =
            self.select(&[], /* depth */ 2, /* width */ None);
        self.add_order_and_limit(sql, column_count)
    }

    fn add_order_and_limit(&mut self, sql: String, column_count: usize) -> GeneratedQuery {
        if !self.percent_chance(40) {
            return GeneratedQuery { sql, is_ordered: false };
        }
        let mut keys: Vec<String> = (1..=column_count).map(|index| index.to_string()).collect();
        for key in &mut keys {
            if self.percent_chance(30) {
                *key += " DESC";
            }
            if self.percent_chance(15) {
                *key += self.choose(&[" NULLS FIRST", " NULLS LAST"]);
            }
        }
        let mut sql = format!("{sql} ORDER BY {}", keys.join(", "));
        if self.percent_chance(60) {
            sql += &format!(" LIMIT {}", self.random_below(9));
            if self.percent_chance(40) {
                sql += &format!(" OFFSET {}", self.random_below(5));
            }
        }
        GeneratedQuery { sql, is_ordered: true }
    }

    fn set_operation(&mut self) -> GeneratedQuery {
        let width = 1 + self.random_below(2) as usize;
        let Select { mut sql, .. } = self.select(&[], 1, Some(width));
        for _ in 0..1 + self.random_below(3) {
            let operator = self.choose(&["UNION", "UNION ALL", "EXCEPT", "INTERSECT"]);
            let Select { sql: operand, .. } = self.select(&[], 1, Some(width));
            sql += &format!(" {operator} {operand}");
        }
        self.add_order_and_limit(sql, width)
    }

    /// A FROM clause and the columns that it brings into scope.
    fn table_expression(&mut self, outer: &[Column], depth: u32) -> FromClause {
        let mut sql = String::new();
        let mut columns: Vec<Column> = Vec::new();
        let table_count = 1 + self.random_below(3);
        for index in 0..table_count {
            let (table, names) = self.choose(&TABLES);
            self.alias_count += 1;
            let alias = format!("x{}", self.alias_count);
            let mut source = format!("{table} AS {alias}");
            let mut source_columns: Vec<Column> = names
                .iter()
                .map(|name| Column {
                    name: format!("{alias}.{name}"),
                    is_text: name.starts_with('s'),
                })
                .collect();
            if depth > 0 && self.percent_chance(12) {
                let Select { sql: inner, .. } =
                    self.select(&[], /* depth */ 0, /* width */ Some(2));
                source = format!("(SELECT * FROM ({inner}) AS y{0}) AS {alias}", self.alias_count);
                // The derived table's column names are unknown, so it only affects cardinality.
                source_columns.clear();
            }
            if index == 0 {
                sql = source;
                columns = source_columns;
                continue;
            }
            // Repeated entries are chosen more often.
            let mut join_types =
                vec![", ", " CROSS JOIN ", " JOIN ", " JOIN ", " LEFT JOIN ", " LEFT JOIN "];
            // SQLite 3.40 mishandles a RIGHT or FULL JOIN after a join with an always-false
            // condition, so these may only be the first join.
            if index == 1 {
                join_types.extend([" RIGHT JOIN ", " FULL JOIN "]);
            }
            let join_type = self.choose(&join_types);
            let numeric_columns = |list: &[Column]| -> Vec<String> {
                list.iter()
                    .filter(|column| !column.is_text)
                    .map(|column| column.name.clone())
                    .collect()
            };
            let (left, right) = (numeric_columns(&columns), numeric_columns(&source_columns));
            columns.append(&mut source_columns);
            // A comma binds more loosely than JOIN and would hide earlier tables from later ON
            // clauses.
            let join_type = if join_type == ", " && index + 1 < table_count {
                " CROSS JOIN "
            } else {
                join_type
            };
            sql += &format!("{join_type}{source}");
            if join_type.contains("CROSS") || join_type == ", " {
                continue;
            }
            let mut join_condition =
                if left.is_empty() || right.is_empty() || self.percent_chance(8) {
                    self.condition(&columns, outer, 0)
                } else {
                    format!("{} = {}", self.choose(&left), self.choose(&right))
                };
            if self.percent_chance(25) {
                join_condition += &format!(" AND {}", self.condition(&columns, outer, 0));
            }
            sql += &format!(" ON {join_condition}");
        }
        FromClause { sql, columns }
    }

    /// A SELECT and its column count, which is random unless `width` is given.
    fn select(&mut self, outer: &[Column], depth: u32, width: Option<usize>) -> Select {
        let FromClause { sql: from, columns } = self.table_expression(outer, depth);
        let filter = if self.percent_chance(70) {
            format!(" WHERE {}", self.condition(&columns, outer, depth))
        } else {
            String::new()
        };
        let width = width.unwrap_or(1 + self.random_below(4) as usize);
        let is_aggregate_query = self.percent_chance(35);
        if !is_aggregate_query {
            let items: Vec<String> =
                (0..width).map(|_| self.scalar_expr(&columns, outer, depth)).collect();
            let distinct = if self.percent_chance(20) { "DISTINCT " } else { "" };
            return Select {
                sql: format!("SELECT {distinct}{} FROM {from}{filter}", items.join(", ")),
                column_count: width,
            };
        }
        let mut keys = Vec::new();
        for _ in 0..self.random_below(3) {
            if !columns.is_empty() {
                keys.push(self.choose(&columns));
            }
        }
        let mut items = Vec::new();
        for _ in 0..width {
            items.push(if !keys.is_empty() && self.percent_chance(40) {
                self.choose(&keys).name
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
            let keys: Vec<String> = keys.into_iter().map(|column| column.name).collect();
            sql += &format!(" GROUP BY {}", keys.join(", "));
            if self.percent_chance(30) {
                sql += &format!(
                    " HAVING {} {} {}",
                    self.aggregate(&columns, outer),
                    self.comparison(),
                    self.random_below(6)
                );
            }
        }
        Select { sql, column_count: width }
    }

    fn aggregate(&mut self, columns: &[Column], outer: &[Column]) -> String {
        let distinct = if self.percent_chance(20) { "DISTINCT " } else { "" };
        match self.random_below(6) {
            0 => "count(*)".into(),
            1 => format!("count({distinct}{})", self.scalar_expr(columns, outer, 0)),
            2 => format!("min({})", self.scalar_expr(columns, outer, 0)),
            3 => format!("max({})", self.scalar_expr(columns, outer, 0)),
            4 => format!("sum({distinct}{})", self.numeric_expr(columns, 1)),
            _ => format!("avg({distinct}{})", self.numeric_expr(columns, 1)),
        }
    }

    fn comparison(&mut self) -> &'static str {
        self.choose(&["=", "<>", "<", "<=", ">", ">="])
    }

    fn choose_column(&mut self, columns: &[Column], is_text: bool) -> Option<String> {
        let candidates: Vec<&Column> =
            columns.iter().filter(|column| column.is_text == is_text).collect();
        if candidates.is_empty() { None } else { Some(self.choose(&candidates).name.clone()) }
    }

    fn numeric_expr(&mut self, columns: &[Column], depth: u32) -> String {
        if depth == 0 || self.percent_chance(50) {
            let column = if self.percent_chance(80) {
                self.choose_column(columns, /* is_text */ false)
            } else {
                None
            };
            return column.unwrap_or_else(|| self.integer_literal());
        }
        let depth = depth - 1;
        let left = self.numeric_expr(columns, depth);
        match self.random_below(8) {
            0 => format!("({left} + {})", self.numeric_expr(columns, depth)),
            1 => format!("({left} - {})", self.numeric_expr(columns, depth)),
            2 => format!("({left} * {})", self.numeric_expr(columns, depth)),
            3 => format!("coalesce({left}, {})", self.numeric_expr(columns, depth)),
            4 => format!("abs({left})"),
            5 => format!("nullif({left}, {})", self.numeric_expr(columns, depth)),
            6 => format!("- {left}"),
            _ => {
                let condition = self.condition(columns, &[], 0);
                format!(
                    "CASE WHEN {condition} THEN {left} ELSE {} END",
                    self.numeric_expr(columns, depth)
                )
            }
        }
    }

    fn text_expr(&mut self, columns: &[Column]) -> String {
        let column = if self.percent_chance(80) {
            self.choose_column(columns, /* is_text */ true)
        } else {
            None
        };
        let text = column.unwrap_or_else(|| self.text_literal());
        match self.random_below(10) {
            0 => format!("({text} || {})", self.text_literal()),
            1 => format!("upper({text})"),
            2 => format!("substr({text}, {}, 2)", 1 + self.random_below(3)),
            _ => text,
        }
    }

    fn scalar_expr(&mut self, columns: &[Column], outer: &[Column], depth: u32) -> String {
        if depth > 0 && self.percent_chance(10) {
            let scope: Vec<Column> = columns.iter().chain(outer).cloned().collect();
            let FromClause { sql: from, columns: source_columns } =
                self.table_expression(&scope, 0);
            let filter = self.condition(&source_columns, &scope, 0);
            return format!(
                "(SELECT {} FROM {from} WHERE {filter})",
                self.aggregate(&source_columns, &scope)
            );
        }
        if self.percent_chance(30) {
            self.text_expr(columns)
        } else {
            self.numeric_expr(columns, 2)
        }
    }

    fn condition(&mut self, columns: &[Column], outer: &[Column], depth: u32) -> String {
        // Sometimes correlate with the outer query.
        let correlated_scope: Vec<Column>;
        let columns = if !outer.is_empty() && self.percent_chance(60) {
            correlated_scope = columns.iter().chain(outer).cloned().collect();
            &correlated_scope
        } else {
            columns
        };
        if self.percent_chance(25) {
            let (left, right) =
                (self.condition(columns, outer, 0), self.condition(columns, outer, depth));
            return format!("({left} {} {right})", self.choose(&["AND", "OR"]));
        }
        let not = if self.percent_chance(20) { "NOT " } else { "" };
        // Cases 9 and 10 are subqueries, which need remaining depth. Unlisted ones compare numbers.
        match self.random_below(if depth > 0 { 12 } else { 9 }) {
            0 => format!("{not}{} IS NULL", self.numeric_expr(columns, 1)),
            1 => {
                let (low, high) = (self.numeric_expr(columns, 0), self.numeric_expr(columns, 0));
                format!("{} {not}BETWEEN {low} AND {high}", self.numeric_expr(columns, 1))
            }
            2 => {
                let list: Vec<String> =
                    (0..1 + self.random_below(4)).map(|_| self.integer_literal()).collect();
                format!("{} {not}IN ({})", self.numeric_expr(columns, 0), list.join(", "))
            }
            3 => format!(
                "{} {not}LIKE '{}'",
                self.text_expr(columns),
                self.choose(&["a%", "%b%", "_", "%", "a_c", ""])
            ),
            4 => format!(
                "{} {} {}",
                self.text_expr(columns),
                self.comparison(),
                self.text_expr(columns)
            ),
            9 => {
                let scope: Vec<Column> = columns.iter().chain(outer).cloned().collect();
                let FromClause { sql: from, columns: source_columns } =
                    self.table_expression(&scope, 0);
                format!(
                    "{not}EXISTS (SELECT 1 FROM {from} WHERE {})",
                    self.condition(&source_columns, &scope, 0)
                )
            }
            10 => {
                let scope: Vec<Column> = columns.iter().chain(outer).cloned().collect();
                let FromClause { sql: from, columns: source_columns } =
                    self.table_expression(&scope, 0);
                let filter = self.condition(&source_columns, &scope, 0);
                format!(
                    "{} {not}IN (SELECT {} FROM {from} WHERE {filter})",
                    self.numeric_expr(columns, 0),
                    self.numeric_expr(&source_columns, 1)
                )
            }
            _ => format!(
                "{not}{} {} {}",
                self.numeric_expr(columns, 1),
                self.comparison(),
                self.numeric_expr(columns, 1)
            ),
        }
    }
}
