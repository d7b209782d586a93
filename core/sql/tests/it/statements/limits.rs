//! Deeply nested or huge statements succeed or hit a limit, and never crash.

use super::{cluster, query_rows};
use shardlab_sql::Cluster;
use shardlab_sql_query::Settings;
use shardlab_sql_value::limits::{MAX_CONSTRAINTS, MAX_SCHEMA_OBJECTS};
use shardlab_sql_value::{Dialect, SqlState};

/// Returns the rows or the error as text, from a two-shard cluster. Uses a 16 MB stack, because
/// unoptimized builds need several times the 1 MB that is available in the browser.
fn run_on_large_stack(sql: &str) -> String {
    let sql: String = sql.into();
    let run = move || query_rows(&mut cluster(2, Dialect::Postgres), &sql).concat();
    let thread = std::thread::Builder::new().stack_size(16 << 20).spawn(run);
    thread
        .ok()
        .and_then(|handle| handle.join().ok())
        .unwrap_or_else(|| "the query thread panicked".into())
}

#[test]
fn long_operator_chains_do_not_count_as_nesting() {
    let chain = |operand: &str, separator: &str, count: usize| {
        let fragments: std::vec::Vec<&str> = core::iter::repeat_n(operand, count).collect();
        fragments.join(separator)
    };
    assert_eq!(run_on_large_stack(&format!("SELECT {}", chain("1", " + ", 20_000))), "20000");
    assert_eq!(
        run_on_large_stack(&format!(
            "SELECT count(*) FROM generate_series(1, 3) AS i WHERE {}",
            chain("i > 1", " AND ", 5_000)
        )),
        "2"
    );
    assert_eq!(run_on_large_stack(&format!("SELECT {}", chain("true", " OR ", 20_000))), "t");
    assert_eq!(run_on_large_stack(&format!("SELECT {}", chain("'a'", " || ", 3_000))).len(), 3_000);
    assert_eq!(
        run_on_large_stack(&format!(
            "SELECT count(*) FROM ({}) AS x",
            chain("SELECT 1", " UNION ALL ", 400)
        )),
        "400"
    );
    assert!(run_on_large_stack(&chain("SELECT 1", " UNION ALL ", 5_000)).contains("more than 500"));
}

#[test]
fn excessive_nesting_is_rejected() {
    let nested = |open: &str, inner: &str, close: &str, count: usize| {
        format!("SELECT {}{inner}{}", open.repeat(count), close.repeat(count))
    };
    assert_eq!(run_on_large_stack(&nested("(", "7", ")", 100)), "7");
    assert_eq!(run_on_large_stack(&nested("(1 + ", "7", ")", 100)), "107");
    assert_eq!(run_on_large_stack(&nested("NOT ", "true", "", 100)), "t");
    assert_eq!(run_on_large_stack(&nested("- ", "7", "", 100)), "7");
    assert_eq!(run_on_large_stack(&nested("abs(", "7", ")", 100)), "7");
    assert_eq!(run_on_large_stack(&nested("CASE WHEN true THEN ", "7", " END", 60)), "7");
    assert_eq!(run_on_large_stack(&nested("(SELECT ", "7", ")", 20)), "7");
    let nesting_delimiters = [
        ("(", ")"),
        ("(1 + ", ")"),
        ("NOT ", ""),
        ("- ", ""),
        ("abs(", ")"),
        ("(SELECT ", ")"),
        ("(SELECT * FROM ", ")"),
    ];
    for (open, close) in nesting_delimiters {
        for count in [300, 5_000, 100_000] {
            let output = run_on_large_stack(&nested(open, "7", close, count));
            assert!(
                output.contains("levels deep"),
                "{open} x {count}: {}",
                output.chars().take(200).collect::<String>()
            );
        }
    }
    // Unlike a chain of one operator, these alternating operators nest without parentheses.
    let alternating = format!("SELECT 1 {}", "IS NULL = 1 < 2 ".repeat(2_000));
    assert!(run_on_large_stack(&alternating).contains("levels deep"));
}

#[test]
fn view_expansion_is_limited() {
    let mut cluster = cluster(2, Dialect::Postgres);
    assert!(cluster.run("CREATE TABLE t (a INTEGER); CREATE VIEW v0 AS SELECT * FROM t").is_ok());
    let mut error_message = String::new();
    // Each view joins the previous one with itself, doubling the table references after expansion.
    for depth in 1..40 {
        let view = format!(
            "CREATE VIEW v{depth} AS SELECT x.a FROM v{0} x JOIN v{0} y ON x.a = y.a",
            depth - 1
        );
        match cluster.run(&view) {
            Ok(_) => {}
            Err(error) => {
                error_message = error.message.clone();
                break;
            }
        }
    }
    assert!(error_message.contains("more than 512 table references"), "{error_message}");
}

#[test]
fn cross_join_hits_work_limit() {
    let mut cluster =
        Cluster::new(Settings { shards: 2, work_limit: 100_000, ..Settings::default() });
    let sql = "SELECT count(*) FROM generate_series(1, 10000) a, generate_series(1, 10000) b";
    assert!(
        query_rows(&mut cluster, sql).concat().contains("exceeded the work limit of 100000 rows")
    );
}

#[test]
fn infinite_recursion_is_stopped() {
    let infinite_query =
        "WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
    let run_with_limit = |work_limit: u64| {
        let mut cluster = Cluster::new(Settings { shards: 2, work_limit, ..Settings::default() });
        query_rows(&mut cluster, infinite_query).concat()
    };
    assert!(run_with_limit(1 << 30).contains("limit of 100000 iterations"));
    assert!(run_with_limit(1_000).contains("exceeded the work limit of 1000 rows"));
    // The row count doubles in each iteration.
    let doubling_query = "WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i FROM n, generate_series(1, 2)) SELECT * FROM n";
    let mut cluster = Cluster::new(Settings { work_limit: 100_000, ..Settings::default() });
    assert!(
        query_rows(&mut cluster, doubling_query)
            .concat()
            .contains("exceeded the work limit of 100000 rows")
    );
}

#[test]
fn a_numeric_literal_overflows_only_if_it_does_in_postgres() {
    let error_state = |literal: &str| {
        let result = cluster(2, Dialect::Postgres).run(&format!("SELECT {literal}"));
        result.err().map(|error| error.state)
    };
    for literal in ["1e999", "0.01e1001", "1e-1000", "0e1500"] {
        assert_eq!(error_state(literal), None, "{literal}");
    }
    for literal in ["1e1000", "1e-1001", "1e1500", "1e2500", "1e131071", "1e-16383"] {
        assert_eq!(error_state(literal), Some(SqlState::FeatureNotSupported), "{literal}");
    }
    for literal in ["1e131072", "1e-16384"] {
        assert_eq!(error_state(literal), Some(SqlState::NumericValueOutOfRange), "{literal}");
    }
}

#[test]
fn create_index_counts_toward_the_limit_on_constraints() {
    let mut cluster = cluster(1, Dialect::Postgres);
    let checks = ", check (a > 0)".repeat(MAX_CONSTRAINTS - 1);
    query_rows(&mut cluster, &format!("create table t (a int{checks})"));
    assert!(cluster.run("create index on t (a)").is_ok());
    let refused = cluster.run("create index on t (a)").err().map(|error| error.state);
    assert_eq!(refused, Some(SqlState::ProgramLimitExceeded));
}

#[test]
fn the_size_of_a_schema_is_limited() {
    let mut cluster = cluster(1, Dialect::Postgres);
    // Each serial column brings a sequence, so a few statements fill the catalog.
    let columns: Vec<String> = (1..500).map(|number| format!("c{number} serial")).collect();
    for number in 0..MAX_SCHEMA_OBJECTS / 500 {
        let create = format!("create table t{number} ({})", columns.join(", "));
        assert_eq!(cluster.run(&create).err(), None);
    }
    let refused = cluster.run("create view v as select 1").err().map(|error| error.state);
    assert_eq!(refused, Some(SqlState::ProgramLimitExceeded));
    assert_eq!(cluster.run("drop table t0; create view v as select 1").err(), None);
}
