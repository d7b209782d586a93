//! Uses the sqllogictest corpus to compare speed with SQLite and parsing with sqlparser.
//!
//! sqlparser's AST is printed fully parenthesized and parsed again by us. If the parsers agree on
//! precedence, the result equals our AST of the original.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use rusqlite::Connection;
use shardlab::sql::parse::parse;
use shardlab::sql::{Cluster, Dialect, Settings};
use shardlab_conformance::slt;
use shardlab_test_scale::corpora;
use sqlparser::ast::{BinaryOperator, Expr, visit_expressions_mut};
use sqlparser::dialect::SQLiteDialect;
use sqlparser::parser::Parser;

use crate::measure::report_target;
use crate::sql::{Timed, time_ms};

fn collect_test_files(dir: &Path, found: &mut Vec<PathBuf>) {
    for path in dir.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()) {
        // Skip SQLite-specific tests.
        if path.is_dir() && !path.ends_with("evidence") {
            collect_test_files(&path, found);
        } else if path.extension().is_some_and(|end| end == "test") {
            found.push(path);
        }
    }
}

/// Precedence of the operators that our parser flattens into left-associative chains.
fn precedence(expr: &Expr) -> Option<u8> {
    let Expr::BinaryOp { op, .. } = expr else { return None };
    match op {
        BinaryOperator::Or => Some(1),
        BinaryOperator::And => Some(2),
        BinaryOperator::Plus | BinaryOperator::Minus => Some(3),
        BinaryOperator::Multiply | BinaryOperator::Divide | BinaryOperator::Modulo => Some(4),
        _ => None,
    }
}

/// Prints `text` with parentheses that make sqlparser's grouping explicit.
fn parenthesize(text: &str) -> Option<String> {
    let parser = Parser::new(&SQLiteDialect {}).with_recursion_limit(400);
    let mut statements = parser.try_with_sql(text).ok()?.parse_statements().ok()?;
    let _ = visit_expressions_mut(&mut statements, |expr| {
        let outer_precedence = precedence(expr);
        let operands_to_wrap = match expr {
            // Our parser reads `a + b - c` as one flat chain, which parentheses around `a + b`
            // would turn into a different AST.
            Expr::BinaryOp { left, right, .. }
                if outer_precedence.is_some() && precedence(left) == outer_precedence =>
            {
                vec![right]
            }
            Expr::BinaryOp { left, right, .. } => vec![left, right],
            Expr::Between { expr, low, high, .. } => vec![expr, low, high],
            // Keep signed literals such as `-1` intact.
            Expr::UnaryOp { expr, .. } if matches!(**expr, Expr::Value(_)) => Vec::new(),
            Expr::UnaryOp { expr, .. }
            | Expr::IsNull(expr)
            | Expr::IsNotNull(expr)
            | Expr::InList { expr, .. }
            | Expr::InSubquery { expr, .. } => vec![expr],
            _ => Vec::new(),
        };
        for part in operands_to_wrap {
            let inner = std::mem::replace(&mut **part, Expr::value(sqlparser::ast::Value::Null));
            **part = Expr::Nested(inner.into());
        }
        ControlFlow::<()>::Continue(())
    });
    Some(statements.iter().map(|statement| format!("{statement};")).collect())
}

/// Our AST's debug output, without span offsets and expression heights.
fn normalized_ast(text: &str) -> Option<String> {
    let statements = parse(text, Dialect::Sqlite).ok()?;
    let debug_text = format!("{statements:?}");
    let is_ignored_field = |word: &&str| ["start:", "end:", "height:"].contains(word);
    let mut previous = "";
    let words = debug_text.split(' ').filter(|word| {
        let is_number = word.starts_with(|first: char| first.is_ascii_digit());
        !(is_ignored_field(&std::mem::replace(&mut previous, word)) && is_number)
    });
    Some(words.collect())
}

/// Returns whether both comparisons met their targets.
pub(crate) fn sqllogictest() -> bool {
    let mut paths = Vec::new();
    if let Some(dir) = corpora::find("slt") {
        collect_test_files(&dir, &mut paths);
    }
    if paths.is_empty() {
        println!("skipped: sqllogictest corpus not found");
        return true;
    }
    let (mut our_ms, mut sqlite_ms, mut count, mut rejected_by_sqlparser, mut mismatches) =
        (0.0, 0.0, 0, 0, 0);
    for path in paths {
        let text = std::fs::read(&path).expect("failed to read the file");
        let records = slt::parse(&path, &String::from_utf8_lossy(&text), "sqlite")
            .expect("failed to parse the file");
        let mut cluster =
            Cluster::new(Settings { shards: 1, dialect: Dialect::Sqlite, ..Settings::default() });
        let sqlite = Connection::open_in_memory().expect("failed to open SQLite");
        for batch in records.chunks(500) {
            let Timed { elapsed_ms, .. } =
                time_ms(|| batch.iter().for_each(|record| drop(cluster.run(&record.sql))));
            our_ms += elapsed_ms;
            let run_sqlite = |text: &str| {
                sqlite.prepare(text)?.query_map([], |_| Ok(()))?.collect::<Result<(), _>>()
            };
            let Timed { elapsed_ms, .. } =
                time_ms(|| batch.iter().for_each(|record| drop(run_sqlite(&record.sql))));
            sqlite_ms += elapsed_ms;
        }
        for record in &records {
            count += 1;
            let Some(parenthesized) = parenthesize(&record.sql) else {
                rejected_by_sqlparser += 1;
                continue;
            };
            if normalized_ast(&record.sql)
                .is_none_or(|ast| Some(ast) != normalized_ast(&parenthesized))
            {
                mismatches += 1;
                if mismatches <= 5 {
                    println!("{}\n  sqlparser reads: {parenthesized}", record.sql.trim());
                }
            }
        }
    }
    let (ratio, target) = (our_ms / sqlite_ms, format!("5x at most; {:.1} s", sqlite_ms / 1e3));
    let parse_target = format!("0 of {count}; sqlparser rejects {rejected_by_sqlparser}");
    report_target(
        "sqllogictest on one shard vs SQLite",
        &format!("{ratio:.2}x"),
        &target,
        ratio <= 5.0,
    ) & report_target(
        "statements that sqlparser parses differently",
        &mismatches.to_string(),
        &parse_target,
        mismatches == 0,
    )
}
