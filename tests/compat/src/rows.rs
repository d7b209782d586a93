//! Generates rows that a given statement is likely to match, from PostgreSQL's catalog.

use crate::Result;
use crate::engines::Database;
use crate::script::quote;
use std::collections::BTreeMap;

/// One row is derived from each seed. The first row takes the statement's literals.
const SEEDS: [u32; 4] = [1, 102, 103, 104];

const COLUMNS_QUERY: &str = "
    select c.relname::text, a.attname::text, t.typname::text, a.attnotnull, a.atttypmod,
        (select enumlabel::text from pg_enum where enumtypid = t.oid order by enumsortorder limit 1)
    from pg_class c join pg_attribute a on attrelid = c.oid join pg_type t on t.oid = atttypid
    where relnamespace = 'public'::regnamespace and relkind in ('r', 'p') and not relispartition
        and attnum > 0 and not attisdropped and attgenerated = ''
    order by attnum";

const REFERENCES_QUERY: &str = "
    select c.relname::text, a.attname::text, p.relname::text, b.attname::text
    from pg_constraint, unnest(conkey, confkey) k (child, parent),
        pg_class c, pg_class p, pg_attribute a, pg_attribute b
    where contype = 'f' and (c.oid, p.oid) = (conrelid, confrelid)
        and (a.attrelid, a.attnum, b.attrelid, b.attnum) = (c.oid, child, p.oid, parent)
    order by 1, 2, 3";

struct Column {
    name: String,
    type_name: String,
    not_null: bool,
    type_modifier: i32,
    first_label: Option<String>,
}

struct Reference {
    table: String,
    column: String,
    parent: String,
    parent_column: String,
}

/// Literals by lower-case column name.
type Bindings = BTreeMap<String, String>;

/// The columns and foreign keys of a schema, from which it writes INSERT statements.
pub(crate) struct Generator {
    tables: BTreeMap<String, Vec<Column>>,
    references: Vec<Reference>,
}

impl Generator {
    pub(crate) fn new(database: &mut Database) -> Result<Self> {
        let mut tables = BTreeMap::<_, Vec<_>>::new();
        for row in database.client.query(COLUMNS_QUERY, &[])? {
            tables.entry(row.get(0)).or_default().push(Column {
                name: row.get(1),
                type_name: row.get(2),
                not_null: row.get(3),
                type_modifier: row.get(4),
                first_label: row.get(5),
            });
        }
        let references =
            database.client.query(REFERENCES_QUERY, &[])?.into_iter().map(|row| Reference {
                table: row.get(0),
                column: row.get(1),
                parent: row.get(2),
                parent_column: row.get(3),
            });
        Ok(Self { tables, references: references.collect() })
    }

    /// The tables that `sql` names, each after those that it references.
    pub(crate) fn tables_of(&self, sql: &str) -> Vec<&str> {
        let (mut seen, mut ordered) = (Vec::new(), Vec::new());
        for word in sql.split(|character: char| !character.is_alphanumeric() && character != '_') {
            if let Some((table, _)) = [word, &word.to_lowercase()]
                .iter()
                .find_map(|name| self.tables.get_key_value(*name))
            {
                self.visit(table, &mut seen, &mut ordered);
            }
        }
        ordered
    }

    fn visit<'a>(&'a self, table: &'a str, seen: &mut Vec<&'a str>, ordered: &mut Vec<&'a str>) {
        if seen.contains(&table) || !self.tables.contains_key(table) {
            return;
        }
        seen.push(table);
        for reference in self.references.iter().filter(|reference| reference.table == table) {
            self.visit(&reference.parent, seen, ordered);
        }
        ordered.push(table);
    }

    /// For each row, INSERT statements to try until one satisfies the constraints.
    pub(crate) fn inserts(&self, sql: &str) -> Vec<[String; 3]> {
        let tables = self.tables_of(sql);
        let (bindings, no_bindings) = (self.bindings(sql, &tables), Bindings::new());
        // A plain INSERT would collide with a row that has its values.
        let target = regex!(r#"(?i)insert\s+into\s+"?(\w+)"#).captures(sql);
        let target = target.filter(|_| !sql.to_lowercase().contains("on conflict"));
        let mut inserts = Vec::new();
        for table in tables {
            let is_target =
                target.as_ref().is_some_and(|captures| captures[1].eq_ignore_ascii_case(table));
            for seed in SEEDS.into_iter().skip(is_target.into()) {
                let bindings = if seed == SEEDS[0] { &bindings } else { &no_bindings };
                inserts.push(
                    [(bindings, seed == SEEDS[1]), (bindings, true), (&no_bindings, true)]
                        .map(|(bindings, has_nulls)| self.insert(table, seed, bindings, has_nulls)),
                );
            }
        }
        inserts
    }

    fn insert(&self, table: &str, seed: u32, bindings: &Bindings, has_nulls: bool) -> String {
        let value = |column: &Column| match bindings.get(&column.name.to_lowercase()) {
            Some(literal) => literal.clone(),
            None if has_nulls && !column.not_null => "NULL".into(),
            None => quote(&column.sample(seed)),
        };
        let (names, values): (Vec<_>, Vec<_>) = self.tables[table]
            .iter()
            .map(|column| (format!("\"{}\"", column.name), value(column)))
            .unzip();
        let (names, values) = (names.join(", "), values.join(", "));
        format!("insert into \"{table}\" ({names}) overriding system value values ({values})")
    }

    /// The literals of `sql`, propagated along its equalities and the foreign keys of `tables`.
    fn bindings(&self, sql: &str, tables: &[&str]) -> Bindings {
        let sql = regex!(r#""(\w+)""#).replace_all(sql, "$1");
        let mut bindings = literals(&sql);
        let joins = regex!(r"(\w+)\s*=\s*(?:\w+\.)?([a-zA-Z]\w*)").captures_iter(&sql);
        let mut equalities: Vec<_> =
            joins.map(|captures| captures.extract().1.map(str::to_lowercase)).collect();
        let references =
            self.references.iter().filter(|reference| tables.contains(&&*reference.table));
        equalities.extend(references.map(|reference| {
            [&reference.column, &reference.parent_column].map(|name| name.to_lowercase())
        }));
        let is_bound = |bindings: &Bindings, name: &str| {
            bindings.get(name).is_some_and(|value| value != "NULL")
        };
        while let Some((from, to)) =
            (equalities.iter().flat_map(|[left, right]| [(left, right), (right, left)]))
                .find(|(from, to)| is_bound(&bindings, from) && !bindings.contains_key(*to))
        {
            bindings.insert(to.clone(), bindings[from].clone());
        }
        bindings
    }
}

/// The values that `sql` inserts into columns or compares them with.
fn literals(sql: &str) -> Bindings {
    let mut bindings = Bindings::new();
    if let Some(insert) = regex!(r"(?is)into\s+\w+\s*\(([^)]*)\)\s*values\s*\((.*)").captures(sql) {
        let values =
            regex!(r"('(?:[^']|'')*'|-?[0-9.]+)[^,]*|[^,\s][^,]*").captures_iter(&insert[2]);
        bindings.extend(insert[1].split(',').zip(values).filter_map(|(name, value)| {
            Some((name.trim().to_lowercase(), value.get(1)?.as_str().into()))
        }));
    }
    let comparison = regex!(
        r"(?i)\b([a-z]\w*)\s*(?:[<>]?=|\bis|\bin\s*\(|=\s*any\s*\(\s*array\[)\s*('(?:[^']|'')*'|-?[0-9.]+|true|false|null)"
    );
    // The SET list is skipped, so that an UPDATE changes its row.
    let filters = regex!(r"(?i)\bwhere\b").find(sql).map_or("", |keyword| &sql[keyword.end()..]);
    for (_, [name, literal]) in comparison.captures_iter(filters).map(|captures| captures.extract())
    {
        bindings.entry(name.to_lowercase()).or_insert_with(|| literal.into());
    }
    bindings
}

impl Column {
    fn sample(&self, seed: u32) -> String {
        let digit = seed % 10;
        match self.type_name.as_str() {
            "uuid" => format!("00000000-0000-4000-8000-{seed:012}"),
            "bool" => (seed % 2 == 1).to_string(),
            "date" | "timestamp" | "timestamptz" => format!("2026-01-0{digit}"),
            "json" | "jsonb" => format!("{{\"k\": {seed}}}"),
            "bytea" if seed == SEEDS[0] => "ab".into(),
            "numeric" => format!("0.{digit}"),
            "varchar" | "bpchar" if self.type_modifier > 0 => digit.to_string(),
            array if array.starts_with('_') => "{}".into(),
            _ => self.first_label.clone().unwrap_or_else(|| seed.to_string()),
        }
    }
}
