//! Compares results under every sharding with those recorded from PostgreSQL.
//!
//! In `agreed/*.sql`, expected rows follow each statement as comments, and `!` expects an error.
//! Without ORDER BY, rows are sorted as text. The `sql_server` suite runs the same files against a
//! real server.

use super::said;
use crate::{Cluster, Settings, Spread};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// Splits a file into statements and their expected rows.
fn statements(text: &str) -> Vec<(String, Vec<&str>)> {
    let mut statements: Vec<(String, Vec<&str>)> = Vec::new();
    let mut open = String::new();
    for line in text.lines() {
        if let Some(answer) = line.strip_prefix("-- ") {
            if let Some((_, answers)) = statements.last_mut() {
                answers.push(answer);
            }
            continue;
        }
        open += line;
        if let Some(whole) = open.strip_suffix(';') {
            statements.push((whole.to_string(), Vec::new()));
            open.clear();
        } else if !open.is_empty() {
            open.push('\n');
        }
    }
    statements
}

fn check(name: &str, text: &str) {
    let statements = statements(text);
    assert!(statements.len() > 5, "{name} has too few statements");
    let mut wrong = String::new();
    for shards in [1, 3, 8] {
        for (word, spread) in Spread::ALL {
            let mut cluster = Cluster::new(Settings { shards, spread, ..Settings::default() });
            for (statement, answers) in &statements {
                let mut rows = said(&mut cluster, statement);
                let is_refused = rows.first().is_some_and(|it| it.starts_with("error: "));
                if is_refused && *answers == ["!"] {
                    continue;
                }
                if !statement.to_lowercase().contains("order by") {
                    rows.sort();
                }
                if rows != *answers && wrong.len() < 20_000 {
                    wrong += &format!(
                        "{shards} shards, by {word}: {statement}\n{rows:?}\n{answers:?}\n\n"
                    );
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{name}:\n{wrong}");
}

#[test]
fn changes_give_rows_back() {
    check("returning", include_str!("agreed/returning.sql"));
}

#[test]
fn windows_have_frames() {
    check("frames", include_str!("agreed/frames.sql"));
}

#[test]
fn rows_follow_from_others() {
    check("recursive", include_str!("agreed/recursive.sql"));
}

#[test]
fn sources_see_those_before_them() {
    check("lateral", include_str!("agreed/lateral.sql"));
}

#[test]
fn times_are_reckoned_with() {
    check("times", include_str!("agreed/times.sql"));
}

#[test]
fn rows_are_compared_value_by_value() {
    check("rows", include_str!("agreed/rows.sql"));
}

#[test]
fn rows_change_by_others() {
    check("sources", include_str!("agreed/sources.sql"));
}

#[test]
fn rows_that_are_there_already_change() {
    check("conflict", include_str!("agreed/conflict.sql"));
}

#[test]
fn exact_numbers_stay_exact() {
    check("numeric", include_str!("agreed/numeric.sql"));
}

#[test]
fn numbers_end_where_their_types_do() {
    check("whole", include_str!("agreed/whole.sql"));
}

#[test]
fn a_change_has_queries_with_names() {
    check("with", include_str!("agreed/with.sql"));
}

#[test]
fn columns_come_and_go() {
    check("alter", include_str!("agreed/alter.sql"));
}

#[test]
fn variances_are_merged_exactly() {
    check("variance", include_str!("agreed/variance.sql"));
}

#[test]
fn moments_have_offsets() {
    check("zones", include_str!("agreed/zones.sql"));
}

#[test]
fn an_index_has_only_some_rows() {
    check("partial", include_str!("agreed/partial.sql"));
}
