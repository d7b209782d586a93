//! Generates rows from a CSV header or `CREATE TABLE`, guessing each column's distribution from its
//! name and type.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::MAX_COLUMNS;
use shardlab_base::Rng;
use shardlab_base::text::csv::push_row;

const ROWS: u64 = 20_000;
// Numbers of distinct values, by kind of column.
const TENANTS: u64 = 400;
const HIGH_CARDINALITY: u64 = 6_000;
const LOW_CARDINALITY: u64 = 6;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntheticTable {
    pub csv: Vec<u8>,
    /// The guessed distributions, as a sentence for the user.
    pub assumptions: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ColumnKind {
    Unique,
    Time,
    LowCardinality,
    Tenant,
    HighCardinality,
}

/// A column's name and the lowercased rest of its SQL definition (empty for a CSV header).
struct Column {
    name: String,
    definition: String,
}

/// Generates a table with the columns in `text`.
///
/// # Errors
/// Fails with fewer than two columns.
pub fn table(text: &str) -> Result<SyntheticTable, String> {
    let (columns, primary_key) = parse_columns(text);
    let [first, _, ..] = &columns[..] else {
        return Err(String::from(
            "expected at least two columns; enter a header such as `id, tenant_id, created_at`, \
             or a `CREATE TABLE` statement",
        ));
    };
    let unique_column = match &primary_key[..] {
        [column] => Some(column.clone()),
        // No column of a composite key is unique by itself.
        [_, ..] => None,
        [] if first.name.to_lowercase().ends_with("id") => Some(first.name.clone()),
        [] => columns.iter().map(|it| &it.name).find(|it| it.eq_ignore_ascii_case("id")).cloned(),
    };
    let kinds: Vec<ColumnKind> = columns
        .iter()
        .map(|column| match &unique_column {
            Some(name) if name.eq_ignore_ascii_case(&column.name) => ColumnKind::Unique,
            _ => infer_kind(column),
        })
        .collect();
    // Timestamps are Unix seconds, starting at 2026-01-01.
    let (mut rng, mut csv, mut time) =
        (Rng::derive(/* seed */ 0, /* stream */ 2), Vec::new(), 1_767_225_600);
    push_row(&mut csv, columns.iter().map(|column| column.name.as_str()));
    for row in 1..=ROWS {
        time += 1 + rng.below(120);
        let cells = kinds.iter().map(|kind| match kind {
            ColumnKind::Unique => format!("{row}"),
            ColumnKind::Time => format!("{time}"),
            ColumnKind::LowCardinality => format!("v{}", rng.below(LOW_CARDINALITY)),
            // The minimum of two to five draws favors low tenant numbers, which skews tenant sizes.
            ColumnKind::Tenant => {
                let drawn = (0..2 + row % 4).map(|_| rng.below(TENANTS)).min();
                format!("t{}", drawn.unwrap_or_default())
            }
            ColumnKind::HighCardinality => format!("{}", rng.below(HIGH_CARDINALITY)),
        });
        push_row(&mut csv, cells.collect::<Vec<_>>());
    }
    let assumptions: Vec<String> = columns
        .iter()
        .zip(&kinds)
        .map(|(Column { name, .. }, kind)| match kind {
            ColumnKind::Unique => format!("{name} is unique"),
            ColumnKind::Time => format!("{name} is increasing"),
            ColumnKind::LowCardinality => format!("{name} has {LOW_CARDINALITY} values"),
            ColumnKind::Tenant => {
                format!("{name} has {TENANTS} values, none with more than 2 % of the rows")
            }
            ColumnKind::HighCardinality => format!("{name} has about {HIGH_CARDINALITY} values"),
        })
        .collect();
    Ok(SyntheticTable { csv, assumptions: format!("Assumed: {}.", assumptions.join("; ")) })
}

fn infer_kind(column: &Column) -> ColumnKind {
    let name = column.name.to_lowercase();
    let name_contains = |words: &[&str]| words.iter().any(|word| name.contains(word));
    let type_contains = |words: &[&str]| words.iter().any(|word| column.definition.contains(word));
    let tenant_names =
        ["tenant", "org", "shop", "store", "account", "company", "merchant", "workspace"];
    let low_cardinality_names =
        ["status", "type", "kind", "state", "country", "region", "currency", "lang", "is_"];
    if type_contains(&["date", "time"])
        || name_contains(&["time", "date", "created"])
        || name.ends_with("_at")
    {
        ColumnKind::Time
    } else if type_contains(&["bool", "enum"]) || name_contains(&low_cardinality_names) {
        ColumnKind::LowCardinality
    } else if name_contains(&tenant_names) {
        ColumnKind::Tenant
    } else {
        ColumnKind::HighCardinality
    }
}

/// The columns, and those of the primary key.
fn parse_columns(text: &str) -> (Vec<Column>, Vec<String>) {
    let uncommented: Vec<&str> =
        text.lines().map(|line| line.split_once("--").map_or(line, |(line, _)| line)).collect();
    let text = uncommented.join("\n");
    let is_sql = text.to_lowercase().contains("create ") && text.contains('(');
    let (mut columns, mut primary_key): (Vec<Column>, Vec<String>) = (Vec::new(), Vec::new());
    let body = if is_sql { parenthesized(&text) } else { &text };
    for part in split_top_level(body, if is_sql { &[','] } else { &[',', ';', '\t', '\n'] }) {
        let part = part.trim();
        let (name, rest) = match part.split_once(char::is_whitespace) {
            Some((name, rest)) if is_sql => (name, rest.to_lowercase()),
            _ => (part, String::new()),
        };
        let constraint_keywords =
            ["primary", "constraint", "unique", "foreign", "check", "key", "index", "exclude"];
        if is_sql
            && constraint_keywords.iter().any(|it| name.eq_ignore_ascii_case(it))
            && part.contains('(')
        {
            if part.to_lowercase().contains("primary key") {
                primary_key = parenthesized(part).split(',').map(unquote).collect();
            }
            continue;
        }
        let name = unquote(name);
        let is_duplicate = columns.iter().any(|it| it.name.eq_ignore_ascii_case(&name));
        if name.is_empty() || is_duplicate || columns.len() == MAX_COLUMNS {
            continue;
        }
        if rest.contains("primary key") {
            primary_key.push(name.clone());
        }
        columns.push(Column { name, definition: rest });
    }
    (columns, primary_key)
}

fn unquote(name: &str) -> String {
    String::from(name.trim_matches(|it: char| it.is_whitespace() || "\"`'[]".contains(it)))
}

/// The contents of the first balanced pair of parentheses.
fn parenthesized(text: &str) -> &str {
    let Some((_, text)) = text.split_once('(') else { return text };
    let mut depth = 1;
    let end = text.find(|ch| {
        depth += i32::from(ch == '(') - i32::from(ch == ')');
        depth == 0
    });
    &text[..end.unwrap_or(text.len())]
}

fn split_top_level<'t>(text: &'t str, separators: &'t [char]) -> impl Iterator<Item = &'t str> {
    let mut depth = 0;
    text.split(move |ch| {
        depth += i32::from(ch == '(') - i32::from(ch == ')');
        depth == 0 && separators.contains(&ch)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names_and_primary_key(text: &str) -> (Vec<String>, Vec<String>) {
        let (columns, primary_key) = parse_columns(text);
        (columns.into_iter().map(|it| it.name).collect(), primary_key)
    }

    #[test]
    fn columns_are_read_from_a_header_or_a_statement() {
        assert_eq!(
            names_and_primary_key("id, \"tenant id\"\tcreated_at\n").0,
            ["id", "tenant id", "created_at"]
        );
        let sql = "CREATE TABLE orders ( -- of all shops, or not\n  `order_id` bigint NOT NULL,\n  price numeric(10, 2),\n\
            shop text,\n  PRIMARY KEY (`order_id`),\n  KEY by_shop (shop, price)\n) PARTITION BY HASH (x);";
        let (columns, primary_key) = names_and_primary_key(sql);
        assert_eq!(columns, ["order_id", "price", "shop"]);
        assert_eq!(primary_key, ["order_id"]);
        assert_eq!(
            names_and_primary_key("create table t (a int, key text PRIMARY KEY)").1,
            ["key"]
        );
    }

    #[test]
    fn rows_match_reported_assumptions() {
        let generated =
            table("id, tenant_id, status, created_at, note").expect("the header should parse");
        assert_eq!(
            generated.assumptions,
            "Assumed: id is unique; tenant_id has 400 values, none with more than 2 % of the \
             rows; status has 6 values; created_at is increasing; note has about 6000 values."
        );
        // Check those claims with the shard key advisor, by measuring each column as a candidate
        // key. Only the column statistics matter here, so the requirements are arbitrary.
        let mut sample = super::super::TableSample::new(&generated.csv);
        let is_last_chunk = true;
        sample.read(&generated.csv, is_last_chunk);
        let queries = super::super::parse_queries("tenant_id", &sample.column_names)
            .expect("the column should exist");
        let requirements = super::super::ShardingRequirements {
            nodes: 8,
            target_nodes: 9,
            queries,
            queries_guessed: false,
        };
        let candidates: Vec<_> = (0..5)
            .filter_map(|column| {
                super::super::measure(
                    &sample,
                    &super::super::ShardKey::hashed(&[column]),
                    &requirements,
                )
            })
            .collect();
        let [id, tenant_id, status, created_at, note] = &candidates[..] else {
            panic!("every column should be measured")
        };
        assert!(id.is_unique && created_at.is_monotonic && status.distinct_values == 6);
        let (_, top_tenant_share) = tenant_id.top_value;
        assert!(tenant_id.distinct_values.abs_diff(400) < 20 && top_tenant_share < 0.02);
        assert!(note.distinct_values > 5_000);
    }

    #[test]
    fn fewer_than_two_columns_are_rejected() {
        for text in ["", "id", "create table t (", "((", "a, A", "--x,y"] {
            assert!(table(text).is_err(), "{text}");
        }
    }
}
