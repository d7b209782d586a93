//! Compares random statements with PostgreSQL, under random shard keys, indexes and forced plans.

use harness::postgres::{Client, Server};
use shardlab::sql::distributed_planner::JoinStrategy;
use shardlab::sql::{Cluster, Dialect, SqlState, Value};
use shardlab_testkit::scale;
use shardlab_testkit_sql::random::GeneratedQuery;
use shardlab_testkit_sql::typed::{SHARDINGS, StatementGenerator, TABLES};
use shardlab_testkit_sql::{cluster, reply as execute};

/// Sorts unordered rows and strips trailing zeros, because DISTINCT may keep either 1.0 or 1.00.
fn normalize(rows: &[String], is_ordered: bool) -> Vec<String> {
    let cell = |text: &str| {
        if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text }
            .to_owned()
    };
    let mut rows: Vec<String> =
        rows.iter().map(|row| row.split('|').map(cell).collect::<Vec<_>>().join("|")).collect();
    if !is_ordered {
        rows.sort();
    }
    rows
}

fn query_cluster(cluster: &mut Cluster, sql: &str) -> Vec<String> {
    let cell = |value: &Value| {
        if value.is_null() { "NULL".into() } else { value.to_text(Dialect::Postgres) }
    };
    match cluster.run(sql) {
        Ok(replies) => replies[0]
            .rows
            .iter()
            .map(|row| row.iter().map(cell).collect::<Vec<_>>().join("|"))
            .collect(),
        Err(error) if error.state == SqlState::UniqueViolation => vec!["unique-violation".into()],
        Err(error) => vec![error.to_string()],
    }
}

fn query_postgres(client: &mut Client, sql: &str) -> Vec<String> {
    let rows = client.query(&format!("{sql};"));
    if rows.iter().any(|row| row.contains("duplicate key")) {
        vec!["unique-violation".into()]
    } else {
        rows
    }
}

/// Randomizes the planner options and shard keys, favouring colocation. Returns the SQL it ran.
fn reshard(cluster: &mut Cluster, generator: &mut StatementGenerator) -> String {
    let join = JoinStrategy::setting_keyword(generator.choose(&JoinStrategy::SETTINGS));
    let rewrites = generator.choose(&["on", "off"]);
    let mut text = format!(
        "set join_strategy = {join}; set semi_join = {rewrites}; set eager_aggregate = {rewrites};"
    );
    let common_key = generator.choose(&SHARDINGS);
    for table in TABLES {
        let other = generator.choose(&SHARDINGS);
        text += &format!(
            "alter table {table} shard by {};",
            generator.choose(&[common_key, common_key, other])
        );
    }
    execute(cluster, &text);
    text
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn random_statements_match_postgres() {
    let Some(server) = Server::start_or_skip() else { return };
    let mut client = Client::open(&server);
    // Use the C locale, which orders text by bytes, and make psql print NULL as `query_cluster`
    // does.
    client.query(
        "create database c template template0 locale 'C';\n\\c c\n\\pset null NULL\nset jit = off;",
    );
    let (mut executed, mut non_empty, mut mismatches) = (0, 0, 0);
    let (quick_seed_count, full_seeds) = (2, 1..=6);
    for seed in scale::seeds(quick_seed_count, full_seeds) {
        let mut generator = StatementGenerator::new(seed);
        let setup_sql = "";
        // Each cluster is paired with the SQL of its latest `reshard`, for failure reports.
        let mut clusters =
            [1, 2, 3, 5, 8].map(|shards| (cluster(shards, setup_sql), String::new()));
        client.query("drop table if exists t1, t2, t3;");
        for sql in TABLES.map(|table| generator.setup_statements(table)).concat() {
            let expected = query_postgres(&mut client, &sql);
            for (cluster, _) in &mut clusters {
                let scope =
                    if sql.contains("INDEX") { generator.choose(&["", " GLOBAL"]) } else { "" };
                assert_eq!(
                    query_cluster(cluster, &format!("{sql}{scope}")),
                    expected,
                    "seed {seed}: {sql}"
                );
            }
        }
        for index in 0..150 {
            let GeneratedQuery { sql, is_ordered } = match index % 6 {
                5 => GeneratedQuery { sql: generator.next_dml(), is_ordered: false },
                _ => generator.next_query(),
            };
            for (cluster, settings) in clusters.iter_mut().filter(|_| index % 30 == 0) {
                *settings = reshard(cluster, &mut generator);
            }
            let expected = normalize(&query_postgres(&mut client, &sql), is_ordered);
            // PostgreSQL rejects some FULL JOIN conditions, which leaves nothing to compare.
            if expected.iter().any(|row| row.contains("FULL JOIN is only supported")) {
                continue;
            }
            executed += 1;
            non_empty += usize::from(!expected.is_empty());
            let mut mismatch = None;
            for (cluster, settings) in &mut clusters {
                // Run a third of the statements in a transaction, which takes another code path.
                execute(cluster, generator.choose(&["", "", "begin"]));
                let rows = normalize(&query_cluster(cluster, &sql), is_ordered);
                execute(cluster, "commit");
                if rows != expected {
                    mismatch.get_or_insert((cluster.gateway().settings.shards, settings, rows));
                }
            }
            if let Some((shards, settings, rows)) = mismatch {
                eprintln!(
                    "seed {seed}, {shards} shards, {settings}\n{sql}\nours: {rows:?}\ntheirs: {expected:?}\n"
                );
                mismatches += 1;
            }
        }
    }
    println!("{executed} statements, {non_empty} with rows, {mismatches} differ");
    // Empty results match trivially, so more than a third must have rows.
    assert!(mismatches == 0 && non_empty * 3 > executed);
}
