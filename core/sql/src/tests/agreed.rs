//! Compares results under every sharding with those recorded from PostgreSQL.
//!
//! In each fixture file, expected rows follow each statement as comments, and `ERROR 23505`
//! expects an error with that SQLSTATE. Without ORDER BY, rows are sorted as text.
//! `tests/tests/postgres_fixtures.rs` runs the same files against a real server.

use super::try_query_rows;
use crate::{Cluster, DefaultSharding, Settings};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// Splits a file into statements and their expected rows.
fn statements(text: &str) -> Vec<(String, Vec<&str>)> {
    let mut statements: Vec<(String, Vec<&str>)> = Vec::new();
    let mut pending = String::new();
    for line in text.lines() {
        if let Some(answer) = line.strip_prefix("-- ") {
            if let Some((_, expected)) = statements.last_mut() {
                expected.push(answer);
            }
            continue;
        }
        pending += line;
        if let Some(sql) = pending.strip_suffix(';') {
            statements.push((sql.to_string(), Vec::new()));
            pending.clear();
        } else if !pending.is_empty() {
            pending.push('\n');
        }
    }
    statements
}

fn check(name: &str, text: &str) {
    let statements = statements(text);
    assert!(statements.len() > 5, "{name} has too few statements");
    let mut mismatches = String::new();
    for shards in [1, 3, 8] {
        for (label, default_sharding) in DefaultSharding::ALL {
            let mut cluster =
                Cluster::new(Settings { shards, default_sharding, ..Settings::default() });
            for (statement, expected) in &statements {
                let mut rows = try_query_rows(&mut cluster, statement)
.unwrap_or_else(|error| alloc::vec![format!("ERROR {}", error.state.code())]);
                if !statement.to_lowercase().contains("order by") {
                    rows.sort();
                }
                if rows != *expected && mismatches.len() < 20_000 {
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
    check("sqlstates", include_str!("agreed/sqlstates.sql"));
}

#[test]
fn returning() {
    check("returning", include_str!("agreed/returning.sql"));
}

#[test]
fn window_frames() {
    check("frames", include_str!("agreed/frames.sql"));
}

#[test]
fn recursive_ctes() {
    check("recursive", include_str!("agreed/recursive.sql"));
}

#[test]
fn lateral_joins() {
    check("lateral", include_str!("agreed/lateral.sql"));
}

#[test]
fn datetime_arithmetic() {
    check("times", include_str!("agreed/times.sql"));
}

#[test]
fn row_comparisons() {
    check("rows", include_str!("agreed/rows.sql"));
}

#[test]
fn update_from_and_delete_using() {
    check("sources", include_str!("agreed/sources.sql"));
}

#[test]
fn on_conflict() {
    check("conflict", include_str!("agreed/conflict.sql"));
}

#[test]
fn numeric_precision() {
    check("numeric", include_str!("agreed/numeric.sql"));
}

#[test]
fn integer_overflow() {
    check("whole", include_str!("agreed/whole.sql"));
}

#[test]
fn ctes_in_dml() {
    check("with", include_str!("agreed/with.sql"));
}

#[test]
fn add_and_drop_column() {
    check("alter", include_str!("agreed/alter.sql"));
}

#[test]
fn variances_are_merged_exactly() {
    check("variance", include_str!("agreed/variance.sql"));
}

#[test]
fn time_zones() {
    check("zones", include_str!("agreed/zones.sql"));
}

#[test]
fn partial_indexes() {
    check("partial", include_str!("agreed/partial.sql"));
}
