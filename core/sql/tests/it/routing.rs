//! Statement routing: global indexes, lookups, forced joins, `SET scatter = off` and resharding.
//!
//! A statement *scatters* if it reads from every shard. `cluster(n, sql)` creates `n` shards and
//! runs the setup script. `reply` and `rows` run SQL in session 0, where it must succeed. By
//! default, a table is sharded by its primary key.
//!
//! The *gateway* plans statements and sends requests to the shards, which are named `s0`, `s1` and
//! so on. A *global* index is sharded by the indexed column, so a lookup reads one index shard and
//! then the row's shard. An `async` one is updated only by `refresh index`.

use shardlab_sql::distributed_planner::JoinStrategy;
use shardlab_sql::gateway::SCATTER_DISABLED_MESSAGE;
use shardlab_sql::{Cluster, Progress, Settings};
use shardlab_testkit_sql::{cluster, reply, rows, start};

const SHOP: &str = "create table users (id int primary key, email text, age int);
    create table orders (id int primary key, buyer int);
    insert into users select i, 'u' || i, i % 50 from generate_series(1, 400) as i;
    insert into orders select i, i * 7 % 400 + 1 from generate_series(1, 800) as i";

fn request_count(cluster: &mut Cluster, text: &str) -> u64 {
    // Each request to a shard has one response.
    reply(cluster, text).traffic.messages / 2
}

#[test]
fn global_index_avoids_scatter_and_adds_a_write() {
    let mut shop = cluster(16, SHOP);
    let lookup_query = "select id from users where email = 'u7'";
    assert_eq!(request_count(&mut shop, lookup_query), 16);
    reply(&mut shop, "create unique index by_email on users (email) global");
    assert_eq!(
        (request_count(&mut shop, lookup_query), rows(&mut shop, lookup_query)),
        (2, vec!["7".into()])
    );
    let no_match = "select count(*) from users where email = 'x'";
    assert_eq!(
        (request_count(&mut shop, no_match), rows(&mut shop, no_match)),
        (1, vec!["0".into()])
    );
    // Two shards each lock a key, probe for it, write and prepare. One then records the commit.
    assert_eq!(request_count(&mut shop, "insert into users values (401, 'x', 1)"), 9);
    // These fail on a duplicate email, on duplicate ages, and on a name that the index has taken.
    assert!(shop.run("insert into users values (402, 'x', 1)").is_err());
    assert!(shop.run("create unique index by_age on users (age) global").is_err());
    assert!(shop.run("create table by_email (a int)").is_err());
}

#[test]
fn async_index_catches_up_on_refresh() {
    let mut shop = cluster(4, SHOP);
    reply(&mut shop, "create unique index by_email on users (email) global async;
        insert into users values (401, 'x', 1); insert into users values (402, 'x', 1);
        begin; update users set email = 'y' where id = 1; savepoint s; delete from users where id = 2; rollback to s; commit;
        begin; delete from users where id = 3; rollback;
        update users set email = 'z' where id = 1");
    let lookup_query =
        "select id from users where email in ('x', 'y', 'z', 'u1', 'u2', 'u3') order by 1";
    // The stale index let a duplicate 'x' in. It lacks the new emails, and its entry for 'u1' no
    // longer matches user 1. Only users 2 and 3, whose deletes were rolled back, are found.
    assert_eq!(rows(&mut shop, lookup_query), ["2", "3"]);
    reply(&mut shop, "refresh index by_email");
    assert_eq!(rows(&mut shop, lookup_query), ["1", "2", "3", "401", "402"]);
    // User 1 now has 'z', so its former emails are free again.
    reply(&mut shop, "insert into users values (403, 'u1', 1), (404, 'y', 1)");
    assert!(shop.run("insert into users values (405, 'z', 1)").is_err());
    // A reference table is copied to every shard. Converting would rebuild the unique index, which
    // the duplicate 'x' violates.
    assert!(shop.run("alter table users shard by reference").is_err());
}

#[test]
fn blocked_update_follows_row_moved_to_another_shard() {
    let mut shop = cluster(16, SHOP);
    reply(
        &mut shop,
        "create index by_email on users (email) global; begin; update users set id = 1000 where id = 7",
    );
    assert_eq!(
        start(&mut shop, /* session */ 1, "update users set age = 99 where email = 'u7'"),
        Progress::Blocked
    );
    reply(&mut shop, "commit");
    assert!(shop.resume_next_blocked().is_some());
    assert_eq!(rows(&mut shop, "select id from users where age = 99"), ["1000"]);
}

#[test]
fn join_strategies_return_same_rows_at_expected_costs() {
    let (mut shop, mut costs) = (cluster(8, SHOP), Vec::new());
    let join = "select email from orders o join users u on u.id = o.buyer where o.id = 3";
    for strategy in JoinStrategy::SETTINGS.map(JoinStrategy::setting_keyword) {
        assert_eq!(rows(&mut shop, &format!("set join_strategy to '{strategy}'; {join}")), ["u22"]);
        let traffic = reply(&mut shop, join).traffic;
        costs.push((traffic.messages / 2, traffic.rows));
    }
    // (requests, rows transferred). Each strategy first fetches the order with one request.
    let expected_costs = [
        (2, 3),    // Auto: the planner's choice.
        (9, 401),  // Gateway: both sides go to the gateway.
        (9, 10),   // Broadcast: the order goes to all 8 shards.
        (9, 3),    // Repartition: the order goes to its buyer's shard, but all 8 run the join.
        (17, 803), // Dual repartition: both sides are redistributed by the join key.
        (2, 3),    // Lookup: only the buyer's shard is asked.
    ];
    assert_eq!(costs, expected_costs);
}

#[test]
fn disabling_scatter_affects_only_that_session() {
    let mut shop = cluster(8, SHOP);
    // A single-shard join is still allowed, as is EXPLAIN of a statement that would scatter.
    reply(
        &mut shop,
        "set scatter = off; select * from users u join orders o using (id) where o.id = 3; explain table users",
    );
    for text in
        ["table users", "delete from users where age = 1", "select (select max(age) from users)"]
    {
        assert_eq!(shop.run(text).expect_err(text).message, SCATTER_DISABLED_MESSAGE);
        assert!(
            matches!(start(&mut shop, /* session */ 1, text), Progress::Done(Ok(reply)) if reply.traffic.scatters)
        );
    }
    // With a global index, a delete by age no longer counts as a scatter.
    reply(
        &mut shop,
        "create index by_age on users (age) global; delete from users where age = 2; reset scatter; table users",
    );
}

#[test]
fn options_accept_every_spelling_of_a_boolean() {
    let mut shop = cluster(8, SHOP);
    for (off, on) in [("false", "true"), ("0", "1"), ("no", "yes")] {
        reply(&mut shop, &format!("set scatter = {off}"));
        assert_eq!(shop.run("table users").expect_err(off).message, SCATTER_DISABLED_MESSAGE);
        reply(&mut shop, &format!("set scatter = {on}; table users"));
    }
}

#[test]
fn predicates_prune_shards_and_avoid_nested_loops() {
    let mut shop = cluster(8, SHOP);
    // The planner infers `u.id = 22`, so each table is read on one shard.
    assert_eq!(
        request_count(
            &mut shop,
            "select * from orders o, users u where u.id = o.buyer and o.buyer = 22 and o.id = 3"
        ),
        2
    );
    for text in [
        "select count(*) from orders o, users u where u.id = buyer and age = 1 or u.id = buyer and o.id = 2",
        "select count(*) from users u where age > (select count(*) from orders where buyer = u.id)",
    ] {
        // A nested loop over all 320,000 row pairs would exceed this limit.
        let mut limited = Cluster::new(Settings { work_limit: 10_000, ..Settings::default() });
        reply(&mut limited, &format!("{SHOP}; {text}"));
    }
    // Two split points make three ranges, so five shards stay empty.
    reply(&mut shop, "alter table users shard by range (age) at (10, 20)");
    assert_eq!(shop.gateway().row_counts("users"), Some(&[80, 80, 240, 0, 0, 0, 0, 0][..]));
    assert_eq!(request_count(&mut shop, "select * from users where age >= 10 and age < 20"), 1);
}

#[test]
fn explain_analyze_reports_actual_rows_per_shard() {
    let mut shop =
        cluster(4, &format!("{SHOP}; alter table users shard by range (age) at (10, 20, 30)"));
    // The literal's quote, backslash and newline test the JSON escaping.
    let query = "select id from users where age between 15 and 21 and email <> '\"\\\n'";
    let text = rows(&mut shop, &format!("explain analyze {query}"));
    assert!(
        text[0].ends_with("from s1, s2 (2 of 4); actual: 56 rows, 40 from s1, 16 from s2"),
        "{text:?}"
    );
    let json = rows(&mut shop, &format!("explain (analyze, format json) {query}")).concat();
    let json: serde_json::Value = serde_json::from_str(&json).expect(&json);
    assert_eq!(json["rows"], 56);
    assert_eq!(
        json["plan"][0]["actual"][1],
        serde_json::json!({"shard": "s2", "rows": 16, "bytes": 224})
    );
}

#[test]
fn explain_analyze_uses_the_singular_for_one() {
    let text = rows(&mut cluster(4, SHOP), "explain analyze select * from users where id = 1");
    for phrase in ["actual: 1 row,", "1 row returned; 1 round,"] {
        assert!(text.iter().any(|line| line.contains(phrase)), "{text:?}");
    }
}

#[test]
fn row_ids_stay_unique_after_dropping_serial_key() {
    // Once the primary key is dropped, rows are identified by hidden IDs, and the first row has the
    // ID 2. The sequence has only reached 1, yet the second insert must not be given the ID 2.
    let text = "create table t (id serial primary key, a int) shard by hash (a); insert into t (a) values (7);
        update t set id = 2; alter table t drop id; insert into t values (7)";
    assert_eq!(rows(&mut cluster(3, text), "table t"), ["7", "7"]);
}
