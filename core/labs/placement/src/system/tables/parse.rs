//! Parses the statements `table`, `groups`, `query` and `scan`, which the parent module describes.

use super::TableSpec;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::text::quantity::{Unit, parse_quantity};
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_base::text::token::TokenKind;
use shardlab_placement::column::{AccessPattern, Query, Table};

// Scenarios are untrusted, so every count and size has a limit.
const MAX_TABLES: usize = 8;
const MAX_COLUMNS: usize = 200;
const MAX_QUERIES: usize = 200;
const MAX_ROWS: u64 = 1_000_000_000;
const MAX_COLUMN_BYTES: u64 = 100_000_000;
const MAX_PAGE_BYTES: u64 = 1_000_000;

/// An error about an unknown column lists at most this many of the table's columns.
const MAX_SUGGESTED_COLUMNS: usize = 12;

const DEFAULT_ROWS: u64 = 100_000;
/// As in PostgreSQL.
const DEFAULT_PAGE_BYTES: u64 = 8_192;
/// As in PostgreSQL.
const ROW_HEADER_BYTES: u64 = 24;

/// Parses one statement, which adds a table to `tables` or amends one of them.
pub(super) fn parse_statement(
    reader: &mut Reader<'_, '_>,
    tables: &mut Vec<TableSpec>,
    cluster_names: &[&str],
) -> ParseResult<()> {
    let keyword = reader.word("`table`, `groups`, `query` or `scan`")?;
    let name = String::from(reader.word("a table name")?);
    if !reader.accept(":") {
        return reader.fail(String::from(
            "expected `:` after the name, as in `table users: id 8B, name 40B`",
        ));
    }
    if keyword == "table" {
        if tables.len() == MAX_TABLES {
            return reader.fail(format!("too many tables (at most {MAX_TABLES})"));
        }
        if tables.iter().any(|table| table.name == name) || cluster_names.contains(&name.as_str()) {
            return reader.fail(format!("name `{name}` is already defined"));
        }
        tables.push(parse_table(reader, name)?);
        return Ok(());
    }
    let Some(spec) = tables.iter_mut().find(|table| table.name == name) else {
        return reader.fail(format!("unknown table `{name}`; declare it before this line"));
    };
    match keyword {
        "groups" => parse_groups(reader, spec),
        "query" => parse_query(reader, spec, AccessPattern::PointLookup),
        "scan" => parse_query(reader, spec, AccessPattern::Scan),
        other => reader.fail(format!("unknown statement `{other}`")),
    }
}

/// `table users: id 8B, name 40B, 5000 rows, pages of 16kB`
fn parse_table(reader: &mut Reader<'_, '_>, name: String) -> ParseResult<TableSpec> {
    let table = Table {
        column_bytes: Vec::new(),
        rows: DEFAULT_ROWS,
        page_bytes: DEFAULT_PAGE_BYTES,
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
        // An item is the page size, a row count (which begins with a plain number) or a column.
        let is_row_count =
            parse_quantity(reader.peek_text()).is_some_and(|number| number.unit == Unit::Unitless);
        // Without `of`, `pages 4B` declares a column, as in a table of books.
        let is_page_size = reader.peek_text() == "pages"
            && reader.peek_second().is_some_and(|token| token.raw == "of");
        if is_page_size {
            reader.accept("pages");
            reader.accept("of");
            spec.table.page_bytes = reader.bytes("a page size", MAX_PAGE_BYTES)?;
            if spec.table.page_bytes == 0 {
                return reader.expected("a page size of at least `1B`");
            }
        } else if is_row_count {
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
    Ok(spec)
}

/// Parses one or more column names and returns their indices, without repetitions.
fn parse_columns(reader: &mut Reader<'_, '_>, spec: &TableSpec) -> ParseResult<Vec<usize>> {
    let mut columns = Vec::new();
    while let Some(token) = reader.peek().filter(|token| token.kind == TokenKind::Word) {
        reader.next_token();
        let Some(index) = spec.column_names.iter().position(|name| name == token.raw) else {
            let first_column_names: Vec<&str> =
                spec.column_names.iter().take(MAX_SUGGESTED_COLUMNS).map(String::as_str).collect();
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
    if !spec.groups.is_empty() {
        return reader.fail(format!(
            "table `{}` already has groups; list them all in one statement, separated by `|`",
            spec.name
        ));
    }
    let mut groups: Vec<Vec<usize>> = Vec::new();
    loop {
        let mut group = parse_columns(reader, spec)?;
        // Every group implicitly contains the key.
        group.retain(|column| *column > 0);
        let is_grouped = |column: &usize| groups.iter().any(|earlier| earlier.contains(column));
        if let Some(duplicate) = group.iter().copied().find(is_grouped) {
            let name = &spec.column_names[duplicate];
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
