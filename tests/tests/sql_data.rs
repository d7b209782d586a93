//! TPC-H and CSV round trips. DuckDB's TPC-H results are recorded, so checking ours needs no
//! DuckDB.
//!
//! `cluster` takes a shard count and setup SQL. Result rows are strings of `|`-separated cells.
//! Tests marked "full tier" run only in `cargo xtask test --full`.

use harness::paths;
use shardlab::sql::Dialect;
use shardlab_cli::sql::{import::import, to_csv};
use shardlab_conformance::tpch::{self, ShardKey};
use shardlab_testkit::report_skipped;
use shardlab_testkit_sql::{cluster, reply, rows};

const RECORDED_RESULTS_PATH: &str = "tests/golden/tpch.json";
const SCALE_FACTOR: f64 = 0.01;

fn recorded_results() -> Vec<Vec<String>> {
    let text = paths::read(&paths::root().join(RECORDED_RESULTS_PATH))
        .expect("failed to read the recorded results");
    serde_json::from_str(&text).expect("the recorded results are invalid JSON")
}

#[test]
#[ignore = "full tier: needs DuckDB"]
fn recorded_tpch_results_match_duckdb() {
    if !tpch::duckdb::is_installed() {
        return report_skipped("python3 has no duckdb");
    }
    let theirs = tpch::duckdb::run_queries(&tpch::generate(SCALE_FACTOR).expect("rows"))
        .expect("DuckDB answers");
    let theirs: Vec<Vec<String>> = theirs.into_iter().map(|result| result.rows).collect();
    if round_doubles(&theirs) != round_doubles(&recorded_results()) {
        let json = serde_json::to_string_pretty(&theirs).expect("strings serialize") + "\n";
        // Fails, and saves DuckDB's output for review.
        crate::assert_recorded(&paths::root().join(RECORDED_RESULTS_PATH), &json);
    }
}

/// Rounds to 13 digits, because the last bit of an average differs between DuckDB builds.
/// Decimals, which have at most six places here, stay exact.
fn round_doubles(answers: &[Vec<String>]) -> Vec<Vec<String>> {
    let cell = |cell: &str| match (cell.split_once('.'), cell.parse::<f64>()) {
        (Some((_, places)), Ok(value)) if places.len() > 6 => format!("{value:.12e}"),
        _ => cell.to_owned(),
    };
    let row = |row: &String| row.split('|').map(cell).collect::<Vec<_>>().join("|");
    answers.iter().map(|rows| rows.iter().map(row).collect()).collect()
}

#[test]
#[ignore = "full tier: generates TPC-H and loads it five times"]
fn tpch_matches_recorded_results() {
    let (answers, tables) = (recorded_results(), tpch::generate(SCALE_FACTOR).expect("rows"));
    assert_eq!((tpch::queries().count(), answers.len()), (22, 22));
    for (shards, key) in [
        (1, ShardKey::Order),
        (2, ShardKey::Part),
        (3, ShardKey::Customer),
        (8, ShardKey::Order),
        (64, ShardKey::Order),
    ] {
        let mut cluster = cluster(shards, "");
        tpch::load(&mut cluster, &tables, key).expect("the tables load");
        for (query, answer) in tpch::queries().zip(&answers) {
            let ours = reply(&mut cluster, query).rows;
            assert_eq!(tpch::first_mismatch(&ours, answer), None, "{shards} shards: {query}");
        }
    }
}

#[test]
fn csv_round_trips() {
    let text =
        "id,zip,price,day,note\n1,01234,1.50,2024-02-29,\"a,\"\"b\"\"\nc\"\n2,99,3,,\"\"\n10,,,,\n";
    let mut cluster = cluster(3, "");
    assert_eq!(
        import(&mut cluster, "t", text).map(|reply| reply.command_tag),
        Ok("INSERT 3".into())
    );
    assert_eq!(
        to_csv(&reply(&mut cluster, "select * from t order by id"), Dialect::Postgres),
        text
    );
    assert_eq!(
        rows(&mut cluster, "select sum(price), max(day) + 1, count(note) from t"),
        ["4.50|2024-03-01|2"]
    );
}
