//! Parses the vertical partitioning statements: `table`, `groups`, `query` and `scan`.
//!
//! `groups` splits a table's columns into groups that are stored separately. `query` (a point
//! lookup) and `scan` each name the columns that a percentage of the workload reads.

use super::ast::Scenario;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::text::quantity::{Unit, parse_quantity};
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::token::TokenKind;
use shardlab_base::text::{Diagnostic, MetricDoc};
use shardlab_placement::column::{AccessPattern, Query, Table};

pub const METRICS: &[MetricDoc] = &[
    MetricDoc::bytes(
        "read-before",
        "bytes read per query before vertical partitioning",
        "a query read {value} before the table was split",
    )
    .with_example("< 10MB"),
    MetricDoc::bytes(
        "read-after",
        "bytes read per query after vertical partitioning",
        "a query read {value} after the table was split",
    )
    .with_example("< 1MB"),
    MetricDoc::fraction(
        "read-share",
        "bytes read after vertical partitioning, as a fraction of those read before",
        "queries read {value} as much data after the table was split",
    )
    .with_example("< 30%"),
    MetricDoc::bytes(
        "stored-before",
        "size of a table's pages before vertical partitioning",
        "the table took {value} before it was split",
    )
    .with_example("< 10GB"),
    MetricDoc::bytes(
        "stored-after",
        "size of a table's pages after vertical partitioning",
        "the table took {value} after it was split",
    )
    .with_example("< 10GB"),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableSpec {
    pub name: String,
    /// The first column is the key.
    pub column_names: Vec<String>,
    pub table: Table,
    /// The column indices of each group; empty if the table is not partitioned.
    pub groups: Vec<Vec<usize>>,
    pub queries: Vec<Query>,
}

const MAX_TABLES: usize = 8;
const MAX_COLUMNS: usize = 200;
const MAX_QUERIES: usize = 200;
const MAX_ROWS: u64 = 1_000_000_000;
const MAX_COLUMN_BYTES: u64 = 100_000_000;
const MAX_PAGE_BYTES: u64 = 1_000_000;

/// As in PostgreSQL.
const ROW_HEADER_BYTES: u64 = 24;

impl TableSpec {
    /// The declared groups, plus one for the remaining columns. The key, column 0, is implicitly in
    /// every group and is not listed.
    #[must_use]
    pub fn groups_with_remainder(&self) -> Vec<Vec<usize>> {
        let mut groups = self.groups.clone();
        let is_grouped = |column: &usize| groups.iter().any(|group| group.contains(column));
        let ungrouped: Vec<usize> =
            (1..self.column_names.len()).filter(|column| !is_grouped(column)).collect();
        if !ungrouped.is_empty() || groups.is_empty() {
            groups.push(ungrouped);
        }
        groups
    }
}

pub(super) fn parse_statement(
    reader: &mut Reader<'_, '_>,
    scenario: &mut Scenario,
) -> ParseResult<()> {
    let keyword = reader.word("`table`, `groups`, `query` or `scan`")?;
    let name = String::from(reader.word("a table name")?);
    if !reader.accept(":") {
        return reader.fail(String::from(
            "expected `:` after the name, as in `table users: id 8B, name 40B`",
        ));
    }
    if keyword == "table" {
        return parse_table(reader, scenario, name);
    }
    let Some(index) = scenario.tables.iter().position(|table| table.name == name) else {
        return reader.fail(format!("unknown table `{name}`; declare it before this line"));
    };
    let spec = &mut scenario.tables[index];
    match keyword {
        "groups" => parse_groups(reader, spec),
        "query" => parse_query(reader, spec, AccessPattern::PointLookup),
        _ => parse_query(reader, spec, AccessPattern::Scan),
    }
}

fn parse_table(
    reader: &mut Reader<'_, '_>,
    scenario: &mut Scenario,
    name: String,
) -> ParseResult<()> {
    if scenario.tables.len() == MAX_TABLES {
        return reader.fail(format!("too many tables (at most {MAX_TABLES})"));
    }
    let table_exists = scenario.tables.iter().any(|table| table.name == name);
    if table_exists || scenario.cluster_names().any(|cluster| cluster == name) {
        return reader.fail(format!("name `{name}` is already defined"));
    }
    let table = Table {
        column_bytes: Vec::new(),
        rows: 100_000,
        page_bytes: 8_192,
        header_bytes: ROW_HEADER_BYTES,
    };
    let mut spec = TableSpec {
        name,
        column_names: Vec::new(),
        table,
        groups: Vec::new(),
        queries: Vec::new(),
    };
    loop {
        if reader.peek_text() == "pages" {
            reader.next_token();
            reader.accept("of");
            spec.table.page_bytes = reader.bytes("a page size", MAX_PAGE_BYTES)?.max(1);
        } else if parse_quantity(reader.peek_text())
            .is_some_and(|number| number.unit == Unit::Unitless)
        {
            spec.table.rows = reader.count("a number of rows", /* min */ 0, MAX_ROWS)?;
            if !reader.accept("rows") && !reader.accept("row") {
                return reader
                    .fail(String::from("expected `rows` after the count, as in `100000 rows`"));
            }
        } else {
            let name = reader.word("a column name and size, such as `name 40B`")?;
            if spec.column_names.iter().any(|known| known == name) {
                return reader.fail(format!("column `{name}` is already defined"));
            }
            if spec.column_names.len() == MAX_COLUMNS {
                return reader.fail(format!("too many columns (at most {MAX_COLUMNS})"));
            }
            spec.table.column_bytes.push(reader.bytes("a column size", MAX_COLUMN_BYTES)?);
            spec.column_names.push(name.to_string());
        }
        if !reader.accept(",") {
            break;
        }
    }
    if spec.column_names.is_empty() {
        return reader.fail(String::from("a table requires at least a key column"));
    }
    scenario.tables.push(spec);
    Ok(())
}

fn parse_columns(reader: &mut Reader<'_, '_>, spec: &TableSpec) -> ParseResult<Vec<usize>> {
    let mut columns = Vec::new();
    while let Some(token) = reader.peek().filter(|token| token.kind == TokenKind::Word) {
        reader.next_token();
        let Some(index) = spec.column_names.iter().position(|name| name == token.raw) else {
            let first_column_names: Vec<&str> =
                spec.column_names.iter().take(12).map(String::as_str).collect();
            return reader.fail(format!(
                "table `{}` has no column `{}`; expected one of: {}",
                spec.name,
                token.raw,
                first_column_names.join(", ")
            ));
        };
        if !columns.contains(&index) {
            columns.push(index);
        }
    }
    if columns.is_empty() {
        return reader.expected_next("column names");
    }
    Ok(columns)
}

/// `groups users: id name | bio avatar`
fn parse_groups(reader: &mut Reader<'_, '_>, spec: &mut TableSpec) -> ParseResult<()> {
    let mut groups: Vec<Vec<usize>> = Vec::new();
    loop {
        let mut group = parse_columns(reader, spec)?;
        // Every group implicitly contains the key.
        group.retain(|column| *column > 0);
        if let Some(duplicate) = group.iter().find(|index| groups.iter().any(|g| g.contains(index)))
        {
            let name = &spec.column_names[*duplicate];
            return reader.fail(format!("column `{name}` is in two groups"));
        }
        groups.push(group);
        if !reader.accept("|") {
            break;
        }
    }
    spec.groups = groups;
    Ok(())
}

/// `query users: 80% id name`
fn parse_query(
    reader: &mut Reader<'_, '_>,
    spec: &mut TableSpec,
    access: AccessPattern,
) -> ParseResult<()> {
    if spec.queries.len() == MAX_QUERIES {
        return reader.fail(format!("too many queries on one table (at most {MAX_QUERIES})"));
    }
    let share_ppm = reader.fraction("a percentage of queries")?;
    let columns = parse_columns(reader, spec)?;
    spec.queries.push(Query { columns, access, share_ppm });
    Ok(())
}

/// Warns, at the start of the scenario, if a table's query shares do not sum to 100 %.
pub(super) fn check_query_shares(scenario: &Scenario, diagnostics: &mut Vec<Diagnostic>) {
    for spec in &scenario.tables {
        let total_ppm: u64 = spec.queries.iter().map(|query| u64::from(query.share_ppm)).sum();
        if total_ppm != 1_000_000 && !spec.queries.is_empty() {
            let message = format!(
                "query percentages of table `{}` sum to {}.{:02}%; they are normalized to 100%",
                spec.name,
                total_ppm / 10_000,
                total_ppm / 100 % 100
            );
            diagnostics.push(Diagnostic {
                line: 1,
                start: 0,
                end: 0,
                message,
                suggestion: None,
                is_warning: true,
            });
        }
    }
}
