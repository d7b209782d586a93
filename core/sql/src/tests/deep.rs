//! Deeply nested or huge statements succeed or hit a limit, and never crash.

use super::{cluster, said};
use crate::{Cluster, Dialect, Settings};
use alloc::format;
use alloc::string::String;

/// Unoptimized builds need several times the 1 MB stack available in the browser.
fn answer(text: &str) -> String {
    let text: String = text.into();
    let ask = move || said(&mut cluster(2, Dialect::Postgres), &text).concat();
    let thread = std::thread::Builder::new().stack_size(16 << 20).spawn(ask);
    thread.ok().and_then(|it| it.join().ok()).unwrap_or_else(|| "it came down".into())
}

#[test]
fn long_chains_are_wide_not_deep() {
    let chain = |part: &str, between: &str, count: usize| {
        let parts: alloc::vec::Vec<&str> = core::iter::repeat_n(part, count).collect();
        parts.join(between)
    };
    assert_eq!(answer(&format!("SELECT {}", chain("1", " + ", 20_000))), "20000");
    assert_eq!(
        answer(&format!(
            "SELECT count(*) FROM generate_series(1, 3) AS i WHERE {}",
            chain("i > 1", " AND ", 5_000)
        )),
        "2"
    );
    assert_eq!(answer(&format!("SELECT {}", chain("true", " OR ", 20_000))), "t");
    assert_eq!(answer(&format!("SELECT {}", chain("'a'", " || ", 3_000))).len(), 3_000);
    assert_eq!(
        answer(&format!("SELECT count(*) FROM ({}) AS x", chain("SELECT 1", " UNION ALL ", 400))),
        "400"
    );
    assert!(answer(&chain("SELECT 1", " UNION ALL ", 5_000)).contains("more than 500"));
}

#[test]
fn what_is_nested_too_deep_is_refused() {
    let nested = |open: &str, inner: &str, close: &str, count: usize| {
        format!("SELECT {}{inner}{}", open.repeat(count), close.repeat(count))
    };
    assert_eq!(answer(&nested("(", "7", ")", 100)), "7");
    assert_eq!(answer(&nested("(1 + ", "7", ")", 100)), "107");
    assert_eq!(answer(&nested("NOT ", "true", "", 100)), "t");
    assert_eq!(answer(&nested("- ", "7", "", 100)), "7");
    assert_eq!(answer(&nested("abs(", "7", ")", 100)), "7");
    assert_eq!(answer(&nested("CASE WHEN true THEN ", "7", " END", 60)), "7");
    assert_eq!(answer(&nested("(SELECT ", "7", ")", 20)), "7");
    let parts = [
        ("(", ")"),
        ("(1 + ", ")"),
        ("NOT ", ""),
        ("- ", ""),
        ("abs(", ")"),
        ("(SELECT ", ")"),
        ("(SELECT * FROM ", ")"),
    ];
    for (open, close) in parts {
        for count in [300, 5_000, 100_000] {
            let said = answer(&nested(open, "7", close, count));
            assert!(
                said.contains("levels"),
                "{open} x {count}: {}",
                said.chars().take(200).collect::<String>()
            );
        }
    }
    // Alternating operator precedence also nests.
    let turns = format!("SELECT 1 {}", "IS NULL = 1 < 2 ".repeat(2_000));
    assert!(answer(&turns).contains("levels"));
}

#[test]
fn views_on_views_have_an_end() {
    let mut cluster = cluster(2, Dialect::Postgres);
    assert!(cluster.run("CREATE TABLE t (a INTEGER); CREATE VIEW v0 AS SELECT * FROM t").is_ok());
    let mut last = String::new();
    for at in 1..40 {
        let view =
            format!("CREATE VIEW v{at} AS SELECT x.a FROM v{0} x JOIN v{0} y ON x.a = y.a", at - 1);
        match cluster.run(&view) {
            Ok(_) => {}
            Err(problem) => {
                last = problem.message.clone();
                break;
            }
        }
    }
    assert!(last.contains("more than 512 tables"), "{last}");
}

#[test]
fn a_join_of_all_with_all_is_stopped() {
    let mut cluster = Cluster::new(Settings { shards: 2, work: 100_000, ..Settings::default() });
    let text = "SELECT count(*) FROM generate_series(1, 10000) a, generate_series(1, 10000) b";
    assert!(
        said(&mut cluster, text)
            .concat()
            .contains("stopped: this goes through more than 100000 rows")
    );
}

#[test]
fn a_recursion_without_an_end_is_stopped() {
    let endless =
        "WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
    let said_with = |work: u64| {
        let mut cluster = Cluster::new(Settings { shards: 2, work, ..Settings::default() });
        said(&mut cluster, endless).concat()
    };
    assert!(said_with(1 << 30).contains("more than 100000 rounds"));
    assert!(said_with(1_000).contains("goes through more than 1000 rows"));
    // The row count doubles in each iteration.
    let wide = "WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i FROM n, generate_series(1, 2)) SELECT * FROM n";
    let mut cluster = Cluster::new(Settings { work: 100_000, ..Settings::default() });
    assert!(said(&mut cluster, wide).concat().contains("goes through more than 100000 rows"));
}
