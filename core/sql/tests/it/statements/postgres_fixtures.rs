//! Compares results under every sharding with those recorded from PostgreSQL.
//!
//! In each fixture file, expected rows follow each statement as comments, and `ERROR 23505`
//! expects an error with that SQLSTATE. Without ORDER BY, rows are sorted as text.
//! `tests/tests/postgres_fixtures.rs` runs the same files against a real server.

use super::try_query_rows;
use shardlab_sql::Cluster;
use shardlab_sql_query::{DefaultSharding, Settings};

/// Further mismatches are left out of the failure message once it has this length.
const MAX_REPORT_BYTES: usize = 20_000;

/// Statements that fail with a different SQLSTATE than in PostgreSQL, each with our code.
const KNOWN_DIFFERENCES: &[(&str, &str)] = &[
    // Untyped literals do not go through PostgreSQL's overload resolution.
    ("SELECT DATE '2001-09-28' + '1 day'", "22007"),
    ("SELECT sum('a') FROM prices", "42883"),
    // Frame offsets are bound with no columns in scope.
    ("SELECT sum(v) OVER (ORDER BY id ROWS v PRECEDING) FROM t", "42703"),
    // We check uniqueness at the end of the statement, so the second row's error (updating the same
    // row twice) is raised before the first row's unique violation.
    (
        "INSERT INTO t VALUES (30, 'B', 7), (30, 'C', 2) ON CONFLICT (id) DO UPDATE SET n = excluded.n",
        "21000",
    ),
];

/// A statement and the rows that PostgreSQL returned for it.
struct RecordedStatement<'a> {
    statement: String,
    expected: Vec<&'a str>,
}

/// Splits a file into statements and their expected rows.
fn parse_fixture(text: &str) -> Vec<RecordedStatement<'_>> {
    let mut statements: Vec<RecordedStatement<'_>> = Vec::new();
    let mut pending = String::new();
    for line in text.lines() {
        if let Some(expected_row) = line.strip_prefix("-- ") {
            if let Some(RecordedStatement { expected, .. }) = statements.last_mut() {
                expected.push(expected_row);
            }
            continue;
        }
        pending += line;
        if let Some(sql) = pending.strip_suffix(';') {
            statements.push(RecordedStatement { statement: sql.to_string(), expected: Vec::new() });
            pending.clear();
        } else if !pending.is_empty() {
            pending.push('\n');
        }
    }
    statements
}

fn check_fixture(name: &str, text: &str) {
    let statements = parse_fixture(text);
    assert!(statements.len() > 5, "{name} has too few statements");
    let mut mismatches = String::new();
    for shards in [1, 3, 8] {
        for (label, default_sharding) in DefaultSharding::ALL {
            let mut cluster =
                Cluster::new(Settings { shards, default_sharding, ..Settings::default() });
            for RecordedStatement { statement, expected } in &statements {
                let mut rows = try_query_rows(&mut cluster, statement)
                    .unwrap_or_else(|error| vec![format!("ERROR {}", error.state.code())]);
                if !statement.to_lowercase().contains("order by") {
                    rows.sort();
                }
                let is_expected = match KNOWN_DIFFERENCES.iter().find(|(sql, _)| sql == statement) {
                    Some((_, code)) => rows == [format!("ERROR {code}")],
                    None => rows == *expected,
                };
                if !is_expected && mismatches.len() < MAX_REPORT_BYTES {
                    mismatches += &format!(
                        "{shards} shards, by {label}: {statement}\n{rows:?}\n{expected:?}\n\n"
                    );
                }
            }
        }
    }
    assert!(mismatches.is_empty(), "{name}:\n{mismatches}");
}

#[test]
fn sqlstates() {
    check_fixture("sqlstates", include_str!("postgres_fixtures/sqlstates.sql"));
}

#[test]
fn using_columns() {
    check_fixture("using_columns", include_str!("postgres_fixtures/using_columns.sql"));
}

#[test]
fn cursors() {
    check_fixture("cursors", include_str!("postgres_fixtures/cursors.sql"));
}

#[test]
fn held_cursors() {
    check_fixture("held_cursors", include_str!("postgres_fixtures/held_cursors.sql"));
}

#[test]
fn constraint_modes() {
    check_fixture("constraint_modes", include_str!("postgres_fixtures/constraint_modes.sql"));
}

#[test]
fn schema_qualifiers() {
    check_fixture("schema_qualifiers", include_str!("postgres_fixtures/schema_qualifiers.sql"));
}

#[test]
fn zone_intervals() {
    check_fixture("zone_intervals", include_str!("postgres_fixtures/zone_intervals.sql"));
}

#[test]
fn named_time_zones() {
    check_fixture("named_time_zones", include_str!("postgres_fixtures/named_time_zones.sql"));
}

#[test]
fn typed_text() {
    check_fixture("typed_text", include_str!("postgres_fixtures/typed_text.sql"));
}

#[test]
fn prepare() {
    check_fixture("prepare", include_str!("postgres_fixtures/prepare.sql"));
}

#[test]
fn variables() {
    check_fixture("variables", include_str!("postgres_fixtures/variables.sql"));
}

#[test]
fn returning() {
    check_fixture("returning", include_str!("postgres_fixtures/returning.sql"));
}

#[test]
fn window_frames() {
    check_fixture("frames", include_str!("postgres_fixtures/frames.sql"));
}

#[test]
fn recursive_ctes() {
    check_fixture("recursive", include_str!("postgres_fixtures/recursive.sql"));
}

#[test]
fn arrays() {
    check_fixture("arrays", include_str!("postgres_fixtures/arrays.sql"));
}

#[test]
fn set_functions() {
    check_fixture("set_functions", include_str!("postgres_fixtures/set_functions.sql"));
}

#[test]
fn ordered_aggregates() {
    check_fixture("ordered_aggregates", include_str!("postgres_fixtures/ordered_aggregates.sql"));
}

#[test]
fn lateral_joins() {
    check_fixture("lateral", include_str!("postgres_fixtures/lateral.sql"));
}

#[test]
fn datetime_arithmetic() {
    check_fixture("times", include_str!("postgres_fixtures/times.sql"));
}

#[test]
fn row_comparisons() {
    check_fixture("rows", include_str!("postgres_fixtures/rows.sql"));
}

#[test]
fn update_from_and_delete_using() {
    check_fixture("sources", include_str!("postgres_fixtures/sources.sql"));
}

#[test]
fn inferred_filters() {
    check_fixture("inferred_filters", include_str!("postgres_fixtures/inferred_filters.sql"));
}

#[test]
fn on_conflict() {
    check_fixture("conflict", include_str!("postgres_fixtures/conflict.sql"));
}

#[test]
fn numeric_precision() {
    check_fixture("numeric", include_str!("postgres_fixtures/numeric.sql"));
}

#[test]
fn integer_overflow() {
    check_fixture("integer_overflow", include_str!("postgres_fixtures/integer_overflow.sql"));
}

#[test]
fn substatements() {
    check_fixture("substatements", include_str!("postgres_fixtures/substatements.sql"));
}

#[test]
fn query_forms() {
    check_fixture("query_forms", include_str!("postgres_fixtures/query_forms.sql"));
}

#[test]
fn ctes_in_dml() {
    check_fixture("with", include_str!("postgres_fixtures/with.sql"));
}

#[test]
fn mathematical_functions() {
    check_fixture("math", include_str!("postgres_fixtures/math.sql"));
}

#[test]
fn string_functions() {
    check_fixture("strings", include_str!("postgres_fixtures/strings.sql"));
}

#[test]
fn regular_expressions() {
    check_fixture("regex", include_str!("postgres_fixtures/regex.sql"));
}

#[test]
fn volatile_functions() {
    check_fixture("random", include_str!("postgres_fixtures/random.sql"));
}

#[test]
fn sequences() {
    check_fixture("sequences", include_str!("postgres_fixtures/sequences.sql"));
}

#[test]
fn referential_actions() {
    check_fixture("referential_actions", include_str!("postgres_fixtures/referential_actions.sql"));
}

#[test]
fn partitions() {
    check_fixture("partitions", include_str!("postgres_fixtures/partitions.sql"));
}

#[test]
fn migrations() {
    check_fixture("migrations", include_str!("postgres_fixtures/migrations.sql"));
}

#[test]
fn add_and_drop_column() {
    check_fixture("alter", include_str!("postgres_fixtures/alter.sql"));
}

#[test]
fn variances_are_merged_exactly() {
    check_fixture("variance", include_str!("postgres_fixtures/variance.sql"));
}

#[test]
fn user_types() {
    check_fixture("user_types", include_str!("postgres_fixtures/user_types.sql"));
}

#[test]
fn type_modifiers() {
    check_fixture("type_modifiers", include_str!("postgres_fixtures/type_modifiers.sql"));
}

#[test]
fn json() {
    check_fixture("json", include_str!("postgres_fixtures/json.sql"));
}

#[test]
fn datetime() {
    check_fixture("datetime", include_str!("postgres_fixtures/datetime.sql"));
}

#[test]
fn time_zones() {
    check_fixture("zones", include_str!("postgres_fixtures/zones.sql"));
}

#[test]
fn partial_indexes() {
    check_fixture("partial", include_str!("postgres_fixtures/partial.sql"));
}

#[test]
fn expression_identity() {
    check_fixture("expression_identity", include_str!("postgres_fixtures/expression_identity.sql"));
}

#[test]
fn type_resolution() {
    check_fixture("type_resolution", include_str!("postgres_fixtures/type_resolution.sql"));
}

#[test]
fn cascades() {
    check_fixture("cascades", include_str!("postgres_fixtures/cascades.sql"));
}

#[test]
fn padding() {
    check_fixture("padding", include_str!("postgres_fixtures/padding.sql"));
}

#[test]
fn float_sums() {
    check_fixture("float_sums", include_str!("postgres_fixtures/float_sums.sql"));
}

#[test]
fn table_definitions() {
    check_fixture("table_definitions", include_str!("postgres_fixtures/table_definitions.sql"));
}

#[test]
fn binding() {
    check_fixture("binding", include_str!("postgres_fixtures/binding.sql"));
}
