//! CSV errors, random distributions and approximate aggregates.
//!
//! `cluster(shard_count, setup_sql)` builds a cluster.

use shardlab_testkit_sql::{cluster, reply, rows};

#[test]
fn bad_csv_record_reports_line_and_loads_nothing() {
    let mut cluster = cluster(3, "create table t (id int not null, note text)");
    for (record, expected) in [
        ("x,a", "id: "),
        ("2", "expected 2 fields"),
        ("2,\"a", "unterminated CSV quoted field"),
        (",a", "null value in column \"id\""),
    ] {
        let copy =
            format!("copy t from csv header $$id,note\r\n1,\"two\nlines\"\r\n{record}\n3,c$$");
        let message = cluster.run(&copy).expect_err(record).message.clone();
        assert!(message.starts_with(&format!("CSV line 4: {expected}")), "{message}");
    }
    assert_eq!(rows(&mut cluster, "select count(*) from t"), ["0"]);
}

#[test]
#[expect(clippy::disallowed_methods, reason = "results are compared with a tolerance")]
fn generators_follow_their_distributions() {
    // The signatures are `uniform(seed, low, high)` and `zipf(seed, rank_count, skew)`.
    for (generator, skew) in [
        ("uniform(i, 1, 20)", 0.0),
        ("zipf(i, 20, 0.5)", 0.5),
        ("zipf(i, 20, 1)", 1.0),
        ("zipf(i, 20, 2)", 2.0),
    ] {
        let query = format!(
            "select count(*) from generate_series(1, 20000) as i group by {generator} order by {generator}"
        );
        let counts = rows(&mut cluster(1, ""), &query);
        assert_eq!(counts.len(), 20, "{generator}");
        let weights = (1..=20).map(|rank| f64::from(rank).powf(-skew));
        let scale = 20_000.0 / weights.clone().sum::<f64>();
        let chi_squared_term = |(count, weight): (&String, f64)| {
            (count.parse::<f64>().expect(count) - weight * scale).powi(2) / (weight * scale)
        };
        // 43.8 is the chi-squared critical value for 19 degrees of freedom at p = 0.001.
        assert!(
            counts.iter().zip(weights).map(chi_squared_term).sum::<f64>() < 43.8,
            "{generator}: {counts:?}"
        );
    }
}

#[test]
fn approx_count_distinct_is_accurate_for_any_shard_count() {
    for count in [0_u32, 1, 40, 3_000, 20_000] {
        let table = format!(
            "create table t as select i, 'v' || i / 2 as v from generate_series(0, 2 * {count} - 1) as i"
        );
        let query = "select approx_count_distinct(v) from t";
        let (single_shard_result, mut sharded_cluster) =
            (rows(&mut cluster(1, &table), query), cluster(7, &table));
        assert_eq!(rows(&mut sharded_cluster, query), single_shard_result);
        // Each shard sends one sketch of at most 4,096 bytes, plus message overhead.
        assert!(reply(&mut sharded_cluster, query).traffic.bytes < 7 * 4_200);
        // The tolerance of 5 % is three standard errors of the sketch.
        assert!(
            single_shard_result[0]
                .parse::<u32>()
                .is_ok_and(|estimate| estimate.abs_diff(count) <= count / 20),
            "{single_shard_result:?} for {count}"
        );
    }
}
