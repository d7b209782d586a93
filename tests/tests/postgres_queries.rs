//! Compares random statements with PostgreSQL, under random shard keys, indexes and forced plans.

use harness::postgres::{Client, Server};
use shardlab::sql::spread::JoinStrategy;
use shardlab::sql::{Cluster, Dialect, Value};
use shardlab_testkit::report_skipped;
use shardlab_testkit::scale;
use shardlab_testkit_sql::random::Question;
use shardlab_testkit_sql::typed::{SHARDINGS, Statements, TABLES};
use shardlab_testkit_sql::{cluster, reply};

/// Sorts unordered rows and strips trailing zeros, because DISTINCT may keep either 1.0 or 1.00.
fn plain(rows: &[String], is_ordered: bool) -> Vec<String> {
    let cell = |it: &str| {
        if it.contains('.') { it.trim_end_matches('0').trim_end_matches('.') } else { it }
            .to_owned()
    };
    let mut rows: Vec<String> =
        rows.iter().map(|it| it.split('|').map(cell).collect::<Vec<_>>().join("|")).collect();
    if !is_ordered {
        rows.sort();
    }
    rows
}

fn ours(cluster: &mut Cluster, sql: &str) -> Vec<String> {
    let cell = |it: &Value| if it.is_null() { "NULL".into() } else { it.shown(Dialect::Postgres) };
    match cluster.run(sql) {
        Ok(replies) => replies[0]
            .rows
            .iter()
            .map(|row| row.iter().map(cell).collect::<Vec<_>>().join("|"))
            .collect(),
        Err(problem) if problem.message.ends_with("already") => vec!["taken".into()],
        Err(problem) => vec![problem.message.clone()],
    }
}

fn theirs(client: &mut Client, sql: &str) -> Vec<String> {
    let rows = client.ask(&format!("{sql};"));
    if rows.iter().any(|it| it.contains("duplicate key")) { vec!["taken".into()] } else { rows }
}

/// Randomizes the planner options and shard keys, favouring colocation. Returns the SQL it ran.
fn reshard(cluster: &mut Cluster, made: &mut Statements) -> String {
    let (join, rewrites) = (made.one(&JoinStrategy::ALL).0, made.one(&["on", "off"]));
    let mut text = format!(
        "set join_strategy = {join}; set semi_join = {rewrites}; set eager_aggregate = {rewrites};"
    );
    let usual = made.one(&SHARDINGS);
    for table in TABLES {
        let other = made.one(&SHARDINGS);
        text += &format!("alter table {table} shard by {};", made.one(&[usual, usual, other]));
    }
    reply(cluster, &text);
    text
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn postgresql_says_the_same() {
    let server = match Server::start("typed") {
        Ok(server) => server,
        Err(why) => return report_skipped(format!("PostgreSQL is not available ({why})")),
    };
    let mut client = Client::open(&server);
    client.ask(
        "create database c template template0 locale 'C';\n\\c c\n\\pset null NULL\nset jit = off;",
    );
    let (mut asked, mut filled, mut wrong) = (0, 0, 0);
    for seed in scale::seeds(2, 1..=6) {
        let mut made = Statements::new(seed);
        let mut clusters = [1, 2, 3, 5, 8].map(|shards| (cluster(shards, ""), String::new()));
        client.ask("drop table if exists t1, t2, t3;");
        for sql in TABLES.map(|it| made.table(it)).concat() {
            let expected = theirs(&mut client, &sql);
            for (cluster, _) in &mut clusters {
                let scope = if sql.contains("INDEX") { made.one(&["", " GLOBAL"]) } else { "" };
                assert_eq!(ours(cluster, &format!("{sql}{scope}")), expected, "seed {seed}: {sql}");
            }
        }
        for at in 0..150 {
            let Question { sql, is_ordered } = match at % 6 {
                5 => Question { sql: made.change(), is_ordered: false },
                _ => made.question(),
            };
            for (cluster, how) in clusters.iter_mut().filter(|_| at % 30 == 0) {
                *how = reshard(cluster, &mut made);
            }
            let expected = plain(&theirs(&mut client, &sql), is_ordered);
            if expected.iter().any(|it| it.contains("FULL JOIN is only supported")) {
                continue;
            }
            asked += 1;
            filled += usize::from(!expected.is_empty());
            let mut differs = None;
            for (cluster, how) in &mut clusters {
                // Transactions take another path through gateway and shards.
                reply(cluster, made.one(&["", "", "begin"]));
                let rows = plain(&ours(cluster, &sql), is_ordered);
                reply(cluster, "commit");
                if rows != expected {
                    differs.get_or_insert((cluster.gateway().settings.shards, how, rows));
                }
            }
            if let Some((shards, how, rows)) = differs {
                eprintln!(
                    "seed {seed}, {shards} shards, {how}\n{sql}\nours: {rows:?}\ntheirs: {expected:?}\n"
                );
                wrong += 1;
            }
        }
    }
    println!("{asked} statements, {filled} with rows, {wrong} differ");
    assert!(wrong == 0 && filled * 3 > asked);
}
