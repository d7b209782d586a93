//! Rows come in and go out: TPC-H, CSV, distributions; and sketches of them.
//!
//! `UPDATE=1` writes DuckDB's answers to TPC-H down. Ours are held against that file, so they are checked without DuckDB too.

use harness::place;
use shardlab::sql::Dialect;
use shardlab_cli::sql::tpch::{self, Key};
use shardlab_cli::sql::{exported, import::import};

use crate::sql::{cluster, reply, rows};

const ANSWERS: &str = "tests/golden/tpch.json";

fn answers() -> Vec<Vec<String>> {
    let text = place::read(&place::root().join(ANSWERS)).expect("the answers are there");
    serde_json::from_str(&text).expect("they are JSON")
}

#[test]
fn duckdb_gives_the_answers_that_are_written_down() {
    if !tpch::duckdb::is_there() {
        return eprintln!("skipped: python3 has no duckdb here");
    }
    let theirs =
        tpch::duckdb::answers(&tpch::generate(0.01).expect("rows")).expect("DuckDB answers");
    let theirs: Vec<Vec<String>> = theirs.into_iter().map(|(_, rows)| rows).collect();
    if std::env::var_os("UPDATE").is_some() {
        let text = serde_json::to_string_pretty(&theirs).expect("texts are JSON") + "\n";
        std::fs::write(place::root().join(ANSWERS), text).expect("the file can be written");
    }
    assert_eq!(theirs, answers());
}

#[test]
fn tpch_has_its_answers_at_five_shard_counts() {
    let (answers, tables) = (answers(), tpch::generate(0.01).expect("rows"));
    assert_eq!((tpch::queries().count(), answers.len()), (22, 22));
    for (shards, key) in
        [(1, Key::Order), (2, Key::Part), (3, Key::Customer), (8, Key::Order), (64, Key::Order)]
    {
        let mut cluster = cluster(shards, "");
        tpch::load(&mut cluster, &tables, key).expect("the tables load");
        for (query, answer) in tpch::queries().zip(&answers) {
            let ours = reply(&mut cluster, query).rows;
            assert_eq!(tpch::difference(&ours, answer), None, "{shards} shards: {query}");
        }
    }
}

#[test]
fn a_csv_comes_out_as_it_went_in() {
    let text =
        "id,zip,price,day,note\n1,01234,1.50,2024-02-29,\"a,\"\"b\"\"\nc\"\n2,99,3,,\"\"\n10,,,,\n";
    let mut cluster = cluster(3, "");
    assert_eq!(import(&mut cluster, "t", text).map(|it| it.done), Ok("INSERT 3".into()));
    assert_eq!(
        exported(&reply(&mut cluster, "select * from t order by id"), Dialect::Postgres),
        text
    );
    assert_eq!(
        rows(&mut cluster, "select sum(price), max(day) + 1, count(note) from t"),
        ["4.50|2024-03-01|2"]
    );
}

#[test]
fn a_broken_record_is_named_by_its_line_and_nothing_is_loaded() {
    let mut cluster = cluster(3, "create table t (id int not null, note text)");
    for (record, why) in
        [("x,a", "id: "), ("2", "2 values"), ("2,\"a", "a quote"), (",a", "id must")]
    {
        let copy =
            format!("copy t from csv header $$id,note\r\n1,\"two\nlines\"\r\n{record}\n3,c$$");
        let message = cluster.run(&copy).expect_err(record).message.clone();
        assert!(message.starts_with(&format!("line 4 of the CSV: {why}")), "{message}");
    }
    assert_eq!(rows(&mut cluster, "select count(*) from t"), ["0"]);
}

#[test]
fn draws_follow_their_distributions() {
    for (draw, skew) in [
        ("uniform(i, 1, 20)", 0.0),
        ("zipf(i, 20, 0.5)", 0.5),
        ("zipf(i, 20, 1)", 1.0),
        ("zipf(i, 20, 2)", 2.0),
    ] {
        let query = format!(
            "select count(*) from generate_series(1, 20000) as i group by {draw} order by {draw}"
        );
        let counts = rows(&mut cluster(1, ""), &query);
        assert_eq!(counts.len(), 20, "{draw}");
        let weights = (1..=20).map(|rank| f64::from(rank).powf(-skew));
        let each = 20_000.0 / weights.clone().sum::<f64>();
        let off = |(count, weight): (&String, f64)| {
            (count.parse::<f64>().expect(count) - weight * each).powi(2) / (weight * each)
        };
        // Chi-squared with 19 degrees of freedom is above this once in a thousand times.
        assert!(counts.iter().zip(weights).map(off).sum::<f64>() < 43.8, "{draw}: {counts:?}");
    }
}

#[test]
fn a_sketch_is_near_and_the_same_on_any_shards() {
    for count in [0_u32, 1, 40, 3_000, 20_000] {
        let table = format!(
            "create table t as select i, 'v' || i / 2 as v from generate_series(0, 2 * {count} - 1) as i"
        );
        let query = "select approx_count_distinct(v) from t";
        let (one, mut many) = (rows(&mut cluster(1, &table), query), cluster(7, &table));
        assert_eq!(rows(&mut many, query), one);
        assert!(reply(&mut many, query).traffic.bytes < 7 * 4_200);
        // Three standard errors.
        assert!(
            one[0].parse::<u32>().is_ok_and(|it| it.abs_diff(count) <= count / 20),
            "{one:?} for {count}"
        );
    }
}
