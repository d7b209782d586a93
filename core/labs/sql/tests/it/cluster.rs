//! Sharded SQL on the simulated network: results, and transactions under scripted faults.
//!
//! In the scenarios, `ann: run "..."` submits SQL as client `ann`, and `row 1us` is the processing
//! time per row. `correct-results` compares every result with a single-node reference database.
//! The *gateway* is the node that plans SQL and coordinates commits.
//!
//! A `Session` is one simulation run, not a SQL session. The metric `result(dan)` is the first
//! value of Dan's last result, and `shard-reads(bob)` counts Bob's read requests to shards.

use std::fmt::Write as _;

use shardlab_lab_sql::Process;
use shardlab_lab_sql::check::metrics::CompletedStatement;
use shardlab_lab_sql::system::clients::TRANSACTION_LOST;
use shardlab_lab_sql::system::event::{StatementOutcome, StatementResult};
use shardlab_runtime::session::Session;
use shardlab_sql::{Cluster, Settings};
use shardlab_testkit::run_to_end;

use crate::LABS;

pub(crate) fn completed_statements(session: &Session) -> Vec<CompletedStatement> {
    let view = session.final_lab_views::<Process>().next().expect("a SQL cluster");
    view.lab_metrics().expect("SQL metrics").completed.clone()
}

const TABLES: &str = "create table users (id int primary key, name text, country text);\
    create table orders (id int, customer int, amount int) shard by hash (customer);\
    create table items (id int, parent int, price double precision) shard by range (id) at (300, 600);\
    create table countries (code text, label text) shard by reference;\
    insert into users select i, 'u' || i, case when i % 3 = 0 then 'de' else 'fr' end from generate_series(1, 200) as i;\
    insert into orders select i, i % 200 + 1, i * 7 % 100 from generate_series(1, 900) as i;\
    insert into items select i, i * 3 % 900 + 1, i / 4.0 from generate_series(1, 900) as i;\
    insert into countries values ('de', 'Germany'), ('fr', 'France')";

const QUERIES: [&str; 18] = [
    "select * from users where id = 7",
    "select count(*), sum(amount), avg(amount), min(amount) from orders",
    "select customer, sum(amount) from orders group by customer order by 2 desc, 1 limit 7",
    "select c.label, count(*) from users u join countries c on c.code = u.country group by c.label order by 1",
    "select u.name, o.amount from users u join orders o on o.customer = u.id where u.id in (3, 9) order by 1, 2",
    "select o.id, i.price from orders o join items i on i.parent = o.id where i.price > 200 order by 1, 2",
    "select u.id from users u left join orders o on o.customer = u.id and o.amount > 98 where o.id is null order by 1",
    "select count(distinct amount) from orders",
    "select name from users where exists (select 1 from orders where customer = users.id and amount = 99) order by 1",
    "select id from items where price > (select avg(price) from items) order by id desc limit 5 offset 3",
    "select country from users union select label from countries order by 1",
    "select id, row_number() over (partition by country order by id) from users order by id limit 9",
    "select count(*) from orders where amount = null",
    "update orders set amount = amount + 1 where customer < 50",
    "delete from items where id % 10 = 0",
    "update users set id = id + 1000 where id > 190",
    "select sum(amount) from orders",
    "select count(*), max(id) from users u join items i on i.id = u.id + 0",
];

#[test]
fn simulated_cluster_matches_in_process_cluster() {
    for shards in [1, 2, 3, 8] {
        let mut text = format!("sql {shards} shards\nat 1s ann: run \"{TABLES}\"\n");
        for query in QUERIES {
            let _ = writeln!(text, "ann: run \"{query}\"");
        }
        let session = run_to_end(LABS, &format!("{text}end 30s\nexpect correct-results\n"));
        let mut in_process = Cluster::new(Settings { shards, ..Settings::default() });
        in_process.run(TABLES).expect("setup should succeed");
        let history = completed_statements(&session);
        let history = &history[history.len() - QUERIES.len()..];
        for (query, statement) in QUERIES.into_iter().zip(history) {
            assert_eq!(&*statement.outcome.text, query);
            match (&statement.outcome.result, in_process.run(query)) {
                (StatementResult::Done(reply), Ok(expected)) => {
                    let expected = expected.last().expect("a reply");
                    assert_eq!(reply, expected, "{shards} shards: {query}");
                    let cost = &statement.outcome.cost;
                    let message_count = cost.sum(|entry| u64::from(entry.messages));
                    assert_eq!(
                        message_count, expected.traffic.messages,
                        "{shards} shards: {query}"
                    );
                    assert_eq!(cost.sum(|entry| entry.bytes), expected.traffic.bytes, "{query}");
                }
                (StatementResult::Error(error), Err(expected)) => {
                    assert_eq!(*error, expected, "{query}");
                }
                (result, expected) => {
                    panic!("{shards} shards: {query}: expected {expected:?}, found {result:?}")
                }
            }
        }
        assert!(
            session.verdicts().iter().all(|verdict| verdict.holds == Some(true)),
            "{shards} shards"
        );
    }
}

pub(crate) fn summaries(session: &Session) -> Vec<String> {
    let describe = |outcome: &StatementOutcome| outcome.summary();
    completed_statements(session).iter().map(|statement| describe(&statement.outcome)).collect()
}

#[test]
fn writes_are_atomic_across_crashes() {
    let text = "sql 3 shards, timeout 200ms\nnetwork latency 1ms\ndisk sync 5ms\n\
        at 1s ann: run \"create table t (id int, n int); insert into t select i, 0 from generate_series(1, 300) as i\"\n\
        at 2s ann: run \"update t set n = 1\"\nat CRASH_TIME crash NODE\n\
        at 2100ms bob: run \"select sum(n) from t\"\nat 3s restart NODE\nat 4s bob: run \"select sum(n) from t\"\n\
        end 5s\nexpect correct-results\n";
    let (mut unknown, mut applied, mut not_applied) = (0, 0, 0);
    for node in ["n2", "gateway"] {
        // Crash at short intervals over the 40 ms that follow the start of the update.
        for crash_time_us in (0..30).map(|step| 2_000_000 + step * 1_397) {
            let text =
                text.replace("CRASH_TIME", &format!("{crash_time_us}us")).replace("NODE", node);
            let session = run_to_end(LABS, &text);
            let lines = summaries(&session);
            // An unknown outcome shows that the crash hit while the update was committing.
            unknown += usize::from(lines.iter().any(|line| line.contains("outcome unknown")));
            assert!(
                session.verdicts().iter().all(|verdict| verdict.holds == Some(true)),
                "{node} at {crash_time_us}: {lines:?}"
            );
            let last = completed_statements(&session).pop().expect("a completed statement");
            let StatementResult::Done(reply) = &last.outcome.result else {
                panic!("{node} at {crash_time_us}: {lines:?}")
            };
            match reply.rows[0][0] {
                shardlab_sql::Value::Integer(300) => applied += 1,
                shardlab_sql::Value::Integer(0) => not_applied += 1,
                ref other => {
                    panic!("{node} at {crash_time_us}: update was partially applied: {other:?}")
                }
            }
        }
    }
    assert!(
        unknown > 3 && applied > 10 && not_applied > 3,
        "{unknown} unknown, {applied} applied, {not_applied} not applied"
    );
}

pub(crate) fn client_results(session: &Session, client: &str) -> Vec<String> {
    let history = completed_statements(session);
    let client_statements = history.iter().filter(|statement| &*statement.outcome.client == client);
    client_statements
        .map(|statement| match &statement.outcome.result {
            StatementResult::Done(reply) if reply.columns.is_empty() => reply.command_tag.clone(),
            StatementResult::Done(reply) => {
                let row = |row: &shardlab_sql::value::Row| {
                    let cells =
                        row.iter().map(|value| value.to_text(shardlab_sql::Dialect::Postgres));
                    cells.collect::<Vec<_>>().join(" ")
                };
                reply.rows.iter().map(row).collect::<Vec<_>>().join(", ")
            }
            StatementResult::Error(error) => error.message.clone(),
            other => format!("{other:?}"),
        })
        .collect()
}

pub(crate) const ACCOUNTS: &str = "at 1s ann: run \"create table accounts (id int primary key, balance int) shard by range (id) at (2, 3, 4); \
    insert into accounts values (1, 100), (2, 100), (3, 100), (4, 100)\"\n";

#[test]
fn concurrent_updates_follow_the_isolation_level() {
    for (level, bob_result, final_balance) in [
        ("read committed", "UPDATE 1", "120"),
        ("repeatable read", "could not serialize access due to concurrent update", "110"),
    ] {
        for config in ["1 shards", "3 shards", "3 shards, 3 replicas"] {
            let session = run_to_end(
                LABS,
                &format!(
                    "sql {config}\n{ACCOUNTS}\
                at 2s ann: run \"begin isolation level {level}\"\nbob: run \"begin isolation level {level}\"\n\
                ann: run \"select balance from accounts where id = 1\"\n\
                bob: run \"select balance from accounts where id = 1\"\n\
                ann: run \"update accounts set balance = balance + 10 where id = 1\"\n\
                bob: run \"update accounts set balance = balance + 10 where id = 1\"\n\
                ann: run \"commit\"\nbob: run \"commit\"\ncarl: run \"select balance from accounts where id = 1\"\n\
                end 20s\nexpect correct-results\n"
                ),
            );
            let end = if bob_result == "UPDATE 1" { "COMMIT" } else { "ROLLBACK" };
            assert_eq!(
                client_results(&session, "bob"),
                ["BEGIN", "100", bob_result, end],
                "{config}, {level}"
            );
            assert_eq!(client_results(&session, "carl"), [final_balance], "{config}, {level}");
            let verdicts = session.verdicts();
            assert!(
                verdicts.iter().all(|verdict| verdict.holds == Some(true)),
                "{config}: {verdicts:?}"
            );
        }
    }
}

#[test]
fn commit_survives_a_shard_restart_but_not_a_missing_vote() {
    let run_update = |faults: &str, read_time: &str| {
        run_to_end(
            LABS,
            &format!(
                "sql 4 shards, timeout 300ms\n{ACCOUNTS}\
            at 2s ann: run \"begin\"\nat 3s ann: run \"update accounts set balance = balance - id\"\n{faults}\n\
            at 4s ann: run \"commit\"\nat {read_time} bob: run \"select sum(balance) from accounts\"\nend 20s\nexpect correct-results\n"
            ),
        )
    };
    let session = run_update("", "5s");
    assert_eq!(client_results(&session, "bob"), ["390"]);
    // The restarted shard recovers its write intents from the log.
    let session = run_update("at 3.5s crash n1\nat 3.6s restart n1", "5s");
    let ann = client_results(&session, "ann");
    // Ann's statements are CREATE TABLE, INSERT, BEGIN, UPDATE and, at index 4, COMMIT.
    assert_eq!(ann[4], "COMMIT");
    assert_eq!(client_results(&session, "bob"), ["390"]);
    // The partitioned shard never votes, so the transaction aborts.
    let session = run_update("at 3.5s partition n1 | gateway\nat 5s heal", "6s");
    let ann = client_results(&session, "ann");
    assert!(ann[4].starts_with("TimedOut"), "{ann:?}");
    assert_eq!(client_results(&session, "bob"), ["400"]);
}

#[test]
fn uncommitted_writes_survive_the_crash_of_a_replica() {
    for node in ["n1", "n2"] {
        for (next_statement, total) in
            [("commit", "800"), ("update accounts set balance = 0 where id = 2", "700")]
        {
            let session = run_to_end(
                LABS,
                &format!(
                    "sql 1 shards, 3 replicas\nnetwork latency 1ms\n{ACCOUNTS}\
                at 2s ann: run \"begin\"\nat 2.5s ann: run \"update accounts set balance = 500 where id = 1\"\n\
                at 2.6s crash {node}\nat 2.7s restart {node}\nat 3s ann: run \"{next_statement}\"\nat 4s ann: run \"commit\"\n\
                at 5s bob: run \"select sum(balance) from accounts\"\nat 6s bob: run \"select sum(balance) from accounts\"\n\
                end 8s\nexpect correct-results\n"
                ),
            );
            let ann = client_results(&session, "ann");
            assert_eq!(
                client_results(&session, "bob"),
                [total, total],
                "{node}, {next_statement}: {ann:?}"
            );
        }
    }
}

#[test]
fn unique_key_waiter_does_not_repeat_its_work() {
    let rows_read = |commit_time: &str| {
        let session = run_to_end(
            LABS,
            &format!(
                "sql 2 shards, timeout 300ms\nnetwork latency 1ms\n{ACCOUNTS}\
            at 2s ann: run \"begin\"\nat 2.1s ann: run \"insert into accounts values (5, 0)\"\n\
            at 2.2s bob: run \"insert into accounts values (5, 1)\"\nat {commit_time} ann: run \"commit\"\n\
            end 9s\nexpect correct-results\nexpect shard-reads(bob) < 40\n"
            ),
        );
        let verdicts = session.verdicts();
        assert!(
            verdicts.iter().all(|verdict| verdict.holds == Some(true)),
            "{commit_time}: {verdicts:?}"
        );
        let bob = client_results(&session, "bob");
        assert!(bob[0].contains("duplicate key"), "{commit_time}: {bob:?}");
        let history = completed_statements(&session);
        let insert =
            history.iter().find(|statement| &*statement.outcome.client == "bob").expect("a result");
        insert.outcome.cost.sum(|entry| entry.rows + entry.rows_scanned)
    };
    // A longer wait only adds a few keep-alives per second.
    assert_eq!(rows_read("3s"), rows_read("8s"));
}

#[test]
fn snapshot_survives_shard_but_not_gateway_restart() {
    for node in ["n1", "gateway"] {
        let session = run_to_end(
            LABS,
            &format!(
                "sql 2 shards, timeout 300ms\nnetwork latency 1ms\n{ACCOUNTS}\
            at 2s ann: run \"begin isolation level repeatable read\"\nat 2.2s ann: run \"select sum(balance) from accounts\"\n\
            at 2.5s bob: run \"update accounts set balance = balance + 1\"\n\
            at 2.6s crash {node}\nat 2.7s restart {node}\nat 3s ann: run \"select sum(balance) from accounts\"\n\
            at 4s carl: run \"select sum(balance) from accounts\"\nend 8s\nexpect correct-results\n"
            ),
        );
        let ann = client_results(&session, "ann");
        let last = if node == "n1" { "400" } else { TRANSACTION_LOST };
        assert_eq!(ann.last().map(String::as_str), Some(last), "{node}: {ann:?}");
        assert_eq!(client_results(&session, "carl"), ["404"], "{node}");
        let verdicts = session.verdicts();
        assert!(verdicts.iter().all(|verdict| verdict.holds == Some(true)), "{node}: {verdicts:?}");
    }
}

#[test]
fn gateway_restart_resets_session_options() {
    // `scatter = off` rejects queries that read every shard.
    let session = run_to_end(
        LABS,
        &format!(
            "sql 4 shards\n{ACCOUNTS}at 2s ann: run \"set scatter = off\"\n\
        at 3s crash gateway\nat 4s restart gateway\nat 5s ann: run \"select count(*) from accounts\"\nend 6s"
        ),
    );
    assert_eq!(client_results(&session, "ann").last().map(String::as_str), Some("4"));
}
