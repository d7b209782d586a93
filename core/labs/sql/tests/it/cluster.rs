//! Sharded SQL on the simulated network: results, diagnostics and random faults.
//!
//! In the scenarios, `ann: run "..."` submits SQL as client `ann`, and `row 1us` is the processing
//! time per row. `correct-results` compares every result with a single-node reference database.
//! The cluster option `partial` allows results that omit unresponsive shards. Upper-case words such
//! as `TOPOLOGY` are placeholders that the tests replace.
//!
//! The *gateway* is the node that plans SQL and coordinates commits. `hedge 4ms` repeats a slow
//! read on another replica. `nemesis` injects random faults: `lose` drops messages, `one-way`
//! partitions in one direction, `slow` delays a node's links, and `tear` crashes a node with torn
//! writes. `scale::seeds(n, range)` yields `n` seeds in a quick run and the range in a full one.
//!
//! A `Session` is one simulation run, not a SQL session. The metric `result(dan)` is the first
//! value of Dan's last result, and `shard-reads(bob)` counts Bob's read requests to shards.

use std::cell::Cell;
use std::fmt::Write as _;

use shardlab_base::{ExecutionBudget, Rng, budget};
use shardlab_lab_sql::Process;
use shardlab_lab_sql::clients::TRANSACTION_LOST;
use shardlab_lab_sql::command;
use shardlab_lab_sql::dry_run::{run_on_copy, summarize};
use shardlab_lab_sql::event::{StatementOutcome, StatementResult};
use shardlab_lab_sql::inspect::SqlClusterView;
use shardlab_lab_sql::metrics::CompletedStatement;
use shardlab_lab_sql::statement_view::{CompletionStatus, StatementView};
use shardlab_lab_sql::view_model;
use shardlab_runtime::session::Session;
use shardlab_sql::{Cluster, Settings};
use shardlab_testkit::{run_to_end, scale};
use shardlab_testkit_sql::concurrent;

use crate::LABS;

pub(crate) fn completed_statements(session: &Session) -> Vec<CompletedStatement> {
    let view = session.final_lab_views::<Process>().next().expect("a SQL cluster");
    view.lab_metrics().expect("SQL metrics").completed.clone()
}

fn cluster_view(session: &Session) -> SqlClusterView {
    view_model::cluster(session, /* cluster index */ 0).expect("a SQL cluster")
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

#[test]
fn sql_errors_have_scenario_spans() {
    for (line, expected_span, message) in [
        ("ann: run \"select 1 frm t\"", "t", "the end of the statement"),
        ("ann: run \"slect 1\"", "slect", "did you mean \"SELECT\"?"),
        ("ann: run \"select 1\" \"from where\"", "where", ""),
        ("ann: run \"select (1\"", "1", ""),
        ("ann: run \"\"", "\"\"", "expected a SQL statement"),
        ("ann: run 5", "5", ""),
        ("ann: run", "run", "found end of line"),
    ] {
        let text = format!("sql 2 shards\n{line}\nend 1s\n");
        let errors = Session::open(LABS, &text).diagnostics();
        let error = errors.first().unwrap_or_else(|| panic!("expected a diagnostic for `{line}`"));
        let span = &text[error.start as usize..error.end as usize];
        assert_eq!(span, expected_span, "{line}: {}", error.message);
        assert!(error.message.contains(message), "{line}: {}", error.message);
    }
}

#[test]
fn view_reports_results_costs_and_completions() {
    let text = "sql 4 shards\nnode n3 slow 10x\nat 1s ann: run \"create table t (id int primary key, n int);\
        insert into t select i, i from generate_series(1, 4000) as i\"\n\
        at 2s ann: run \"select n, null from t where n > 100 order by n limit 60\"\n\
        at 3s ann: run \"select m from t\"\nat 4s ann: run \"select n from t where id = 5\"\nend 5s\n";
    let session = run_to_end(LABS, text);
    let history = completed_statements(&session);
    // Skip CREATE TABLE and INSERT; `history[2]` is the first SELECT.
    let views: Vec<StatementView> = history.iter().skip(2).map(StatementView::new).collect();
    let [scatter_query, failed_query, point_query] = views.as_slice() else {
        panic!("expected three statements, found {views:?}")
    };

    assert_eq!((scatter_query.status, scatter_query.row_count), (CompletionStatus::Succeeded, 60));
    assert_eq!(history[2].cells(/* row */ 0), ["101", "NULL"]);
    // `seq` identifies the statement. The row range is clipped to the 60 rows that exist.
    let last_rows = view_model::result_rows(&session, history[2].seq, 58..67);
    assert_eq!(last_rows, [["159", "NULL"], ["160", "NULL"]]);
    assert!(history[2].csv().ends_with("159,\n160,\n"));
    let shard_costs = scatter_query.plan.iter().flat_map(|line| &line.shard_costs);
    assert!(shard_costs.map(|cost| (cost.index, cost.rows)).eq([
        (0, 60),
        (1, 60),
        (2, 60),
        (3, 60)
    ]));
    let completions_for = |text_before_cursor| {
        command::completions(text_before_cursor, &cluster_view(&session).tables).candidates
    };
    assert_eq!(completions_for("select 1; SEL"), ["select"]);
    assert_eq!(completions_for("select t.i")[0], "id");
    assert!(completions_for("select 'i").is_empty() && completions_for("select ").is_empty());
    let is_numeric = true;
    assert_eq!(scatter_query.columns[0], ("n".into(), is_numeric));
    let slowest: Vec<&str> = scatter_query
        .shards
        .iter()
        .filter(|shard| shard.is_slowest)
        .map(|shard| shard.name.as_str())
        .collect();
    assert_eq!(slowest, ["s2"]);
    let gather_cost = scatter_query.plan.iter().find_map(|line| line.cost).expect("a gather stage");
    let (transferred_rows, _bytes) = scatter_query.transferred;
    assert_eq!((gather_cost.rows, transferred_rows), (240, 240), "expected 60 rows per shard");
    let rows_scanned: u64 = scatter_query
        .shards
        .iter()
        .filter_map(|shard| shard.cost)
        .map(|cost| cost.rows_scanned)
        .sum();
    assert_eq!(rows_scanned, 4_000);

    assert_eq!(failed_query.status, CompletionStatus::Failed);
    assert!(failed_query.message.contains("line 1: select m from t"), "{}", failed_query.message);
    assert_eq!(point_query.shards.iter().filter(|shard| shard.cost.is_some()).count(), 1);
    assert!(
        point_query.shards.iter().all(|shard| !shard.is_slowest),
        "a single shard is not marked as slowest"
    );
}

#[test]
fn scenario_line_preserves_sql_except_blank_lines_and_double_quotes() {
    let sql = "select id -- the key\nfrom t\n\nwhere id = 'a''b'";
    assert_eq!(command::validate(sql), Ok(1), "expected one statement");
    let text = format!("sql 2 shards\nat 1s {}\nend 2s\n", command::to_scenario_line("you", sql));
    let session = run_to_end(LABS, &text);
    let history = completed_statements(&session);
    assert_eq!(&*history[0].outcome.text, "select id -- the key\nfrom t\nwhere id = 'a''b'");
    // Double quotes would end the scenario literal, so backticks replace them.
    assert_eq!(command::validate("select \"Id\" from t"), Ok(1));
    assert_eq!(command::to_scenario_line("you", "select \"Id\""), "you: run \"select `Id`\"");
    assert!(command::validate(" ").is_err());
}

fn summaries(session: &Session) -> Vec<String> {
    let describe =
        |outcome: &StatementOutcome| shardlab_lab_sql::display::describe_outcome(outcome);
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

/// A continuous workload under random faults.
const FAULT_SCENARIO: &str = "\
network  latency 1ms..3ms
sql      TOPOLOGY, timeout 150ms, row 1us
at 100ms ann: run \"create table a (id int primary key, k int, n int) shard by hash (k); create table b (id int, k int)\"
at 200ms ann: run \"insert into a select i, i % 20, 0 from generate_series(1, 200) as i; insert into b select i, i % 20 from generate_series(1, 100) as i\"
every 70ms  from 500ms until 9s  ann: run \"update a set n = n + 1 where k < 12\"
every 110ms from 500ms until 9s  bob: run \"insert into b select max(id) + 1, 3 from b\"
every 130ms from 500ms until 9s  cyd: run \"update a set k = k + 1 where id % 50 = 0\"
every 230ms from 500ms until 9s  cyd: run \"insert into a (k, n) values (5, 5), (6, 6)\"
every 30ms  from 500ms until 11s dan: run \"select count(*), sum(n), sum(k) from a\"
every 40ms  from 500ms until 11s eve: run \"select sum(n) from a where k = 5\"
every 90ms  from 500ms until 11s eve: run \"select count(*) from a join b on a.k = b.k\"
nemesis  FAULTS, every 200ms..900ms, lasting 50ms..800ms, from 1s, until 9s
at 12s   eve: run \"select count(*) from a\"
end      13s
expect   correct-results
expect   statement-timeouts(eve) >= 0
";

#[test]
fn results_are_correct_under_faults() {
    let seeds = scale::seeds(4, 1..=24);
    let runs = seeds.len() as u64;
    let fault_mixes = [
        "crash pause partition lose duplicate reorder slow tear",
        "crash",
        "partition one-way lose",
        "duplicate reorder slow crash",
    ];
    let topologies =
        ["4 shards", "3 shards, 3 replicas, hedge 4ms", "3 shards, 3 replicas, partial"];
    let (mut answered, mut timed_out) = (0_u64, 0_u64);
    for seed in seeds {
        let topology = topologies[(seed % topologies.len() as u64) as usize];
        let fault_mix = fault_mixes[(seed % fault_mixes.len() as u64) as usize];
        let text = format!(
            "seed {seed}\n{}",
            FAULT_SCENARIO.replace("FAULTS", fault_mix).replace("TOPOLOGY", topology)
        );
        let session = run_to_end(LABS, &text);
        let failures: Vec<_> =
            session.verdicts().into_iter().filter(|verdict| verdict.holds != Some(true)).collect();
        assert!(failures.is_empty(), "{text}\n{failures:?}");
        let lines = summaries(&session);
        // The leading number of an expectation's measured value. Expectation 0 counts the checked
        // results. Expectation 1 always holds and exists only to count Eve's timeouts.
        let measured = |index: usize| {
            let measured = session.verdicts()[index].measured.replace(',', "");
            measured.split(' ').next().and_then(|word| word.parse::<u64>().ok()).unwrap_or(0)
        };
        answered += measured(0);
        timed_out += measured(1);
        // The final query must succeed, with a summary such as "1 row from 4 of 4 shards".
        assert!(lines.last().is_some_and(|line| line.contains("row from")), "{seed}: {lines:?}");
    }
    // Both outcomes must be common, unless a single seed is being replayed.
    assert!(
        scale::is_replay() || answered > 300 * runs && timed_out > 10 * runs,
        "{answered} completed, {timed_out} timed out"
    );
    println!("{runs} runs: {answered} statements completed, {timed_out} of Eve's timed out");
}

/// Additional workload that uses and rebuilds global indexes.
const RESHARDING: &str = "\
at 300ms ann: run \"create index by_id on a (id) global; create index by_k on b (k) global\"
every 60ms  from 500ms until 11s fay: run \"select * from a where id in (50, 100); select count(*) from b where k = 3\"
every 150ms from 500ms until 11s fay: run \"select n from b join a using (id) where b.id = 50\"
every 900ms from 1s    until 9s  gus: run \"alter table a shard by ring (n); alter table b add x int default 1\"
every 900ms from 1.4s  until 9s  gus: run \"alter table a shard by hash (k); alter table b drop x\"
";

#[test]
fn global_indexes_and_resharding_survive_faults() {
    for seed in scale::seeds(2, 1..=2) {
        let topology = ["4 shards", "3 shards, 3 replicas"][seed as usize % 2];
        let scenario = FAULT_SCENARIO
            .replace("FAULTS", "crash pause partition lose duplicate reorder slow")
            .replace("TOPOLOGY", topology);
        // Crash the gateway within 60 ms of the first resharding, which starts at 1 s.
        let crashes =
            format!("at {}ms crash gateway\nat 1200ms restart gateway\n", 1_000 + seed * 7 % 60);
        let text = format!("seed {seed}\n{scenario}{RESHARDING}{crashes}");
        let session = run_to_end(LABS, &text);
        let verdicts = session.verdicts();
        assert!(verdicts.iter().all(|verdict| verdict.holds == Some(true)), "{text}\n{verdicts:?}");
        assert!(summaries(&session).last().is_some_and(|line| line.contains("row from")), "{seed}");
    }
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

const ACCOUNTS: &str = "at 1s ann: run \"create table accounts (id int primary key, balance int) shard by range (id) at (2, 3, 4); \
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

/// Cross-shard bank transfers under faults. Each first rolls back any aborted transaction.
const TRANSFERS: &str = "\
network  latency 1ms..3ms
sql      TOPOLOGY, timeout 150ms, row 1us
at 100ms ann: run \"create table a (id int primary key, n int); insert into a select i, 100 from generate_series(1, 12) as i\"
every 90ms  from 500ms until 9s ann: run \"rollback; begin; update a set n = n - 1 where id = 1; update a set n = n + 1 where id = 2; commit\"
every 110ms from 500ms until 9s bob: run \"rollback; begin isolation level repeatable read; update a set n = n - 2 where id = 2; update a set n = n + 2 where id = 1; commit\"
every 130ms from 500ms until 9s cyd: run \"rollback; begin isolation level serializable; select sum(n) from a; update a set n = n - 3 where id = 3; update a set n = n + 3 where id = 1; commit\"
every 170ms from 500ms until 9s eve: run \"update a set n = n + 1 where id in (4, 9)\"
every 50ms  from 500ms until 9s dan: run \"select sum(n) from a where id < 4\"
nemesis  FAULTS, every 200ms..900ms, lasting 50ms..500ms, from 1s, until 9s
at 12s   ann: run \"rollback\"
at 12s   bob: run \"rollback\"
at 12s   cyd: run \"rollback\"
at 13s   dan: run \"select sum(n) from a where id < 4\"
end      14s
expect   correct-results
expect   result(dan) = 300
";

#[test]
fn transfers_are_atomic_under_faults() {
    let seeds = scale::seeds(8, 1..=12);
    let fault_mixes =
        ["crash", "partition lose duplicate reorder", "crash pause partition slow", "slow"];
    let topologies = ["4 shards", "3 shards, 3 replicas"];
    for seed in seeds {
        let topology = topologies[(seed % 2) as usize];
        let fault_mix = fault_mixes[(seed / 2 % 4) as usize];
        let text = TRANSFERS.replace("FAULTS", fault_mix).replace("TOPOLOGY", topology);
        let text = format!("seed {seed}\n{text}");
        let session = run_to_end(LABS, &text);
        let verdicts = session.verdicts();
        assert!(verdicts.iter().all(|verdict| verdict.holds == Some(true)), "{text}\n{verdicts:?}");
    }
}

/// Generates a scenario of random concurrent transactions under random faults.
fn random_sessions(seed: u64, uses_prepared_txns: bool) -> String {
    let rng_stream = 21;
    let mut rng = Rng::derive(seed, rng_stream);
    let fault_mixes =
        ["slow", "crash", "partition lose duplicate reorder", "crash pause partition slow"];
    let topologies = ["4 shards", "3 shards, 3 replicas", "1 shards, 3 replicas", "2 shards"];
    let (fault_mix, topology) =
        (fault_mixes[rng.below(4) as usize], topologies[rng.below(4) as usize]);
    let has_foreign_keys = rng.bernoulli(500_000); // Parts per million.
    let rules = concurrent::REFERENTIAL_ACTIONS[rng.below(4) as usize];
    let tables = match has_foreign_keys {
        true => format!(
            "{} {}",
            concurrent::CREATE_TEST_TABLE,
            concurrent::CREATE_CHILD_TABLE.replace("RULES", rules)
        ),
        false => concurrent::CREATE_TEST_TABLE.to_owned(),
    };
    let tables =
        if seed.is_multiple_of(3) { concurrent::with_global_indexes(&tables) } else { tables };
    let tables = tables.replace('\n', " ");
    let mut text = format!(
        "seed {seed}\nnetwork latency 1ms..3ms\nsql {topology}, timeout 150ms\nat 100ms ann: run \"{tables}\"\n\
        nemesis {fault_mix}, every 200ms..900ms, lasting 50ms..500ms, from 1s, until 9s\n"
    );
    for client in ["ann", "bob", "cyd"] {
        let (mut time_ms, mut in_transaction) = (500, false);
        while time_ms < 9_500 {
            let levels = ["read committed", "repeatable read", "serializable"];
            let line = match rng.below(12) {
                4..7 if uses_prepared_txns && in_transaction => {
                    format!("prepare transaction 'p{}'", rng.below(2))
                }
                4..8 if uses_prepared_txns && !in_transaction => format!(
                    "{} prepared 'p{}'",
                    ["commit", "rollback"][rng.below(2) as usize],
                    rng.below(2)
                ),
                8 if uses_prepared_txns && !in_transaction => {
                    "begin isolation level serializable read only deferrable".to_owned()
                }
                0..3 if !in_transaction => {
                    format!("begin isolation level {}", levels[rng.below(3) as usize])
                }
                0 => "commit".to_owned(),
                1 => "rollback".to_owned(),
                2 if in_transaction => format!("savepoint s{}", rng.below(2)),
                3 if in_transaction => format!("rollback to s{}", rng.below(2)),
                _ if has_foreign_keys => concurrent::foreign_key_statement(&mut rng),
                _ => concurrent::statement(&mut rng),
            };
            in_transaction = !matches!(&*line, "commit" | "rollback")
                && !line.starts_with("prepare")
                && (in_transaction || line.starts_with("begin"));
            let _ = writeln!(text, "at {time_ms}ms {client}: run \"{line}\"");
            time_ms += rng.between(10, 300);
        }
        let _ = writeln!(text, "at 12s {client}: run \"rollback\"");
    }
    if uses_prepared_txns {
        text += "every 310ms from 1s until 12s eve: run \"commit prepared 'p0'\"\n\
            every 430ms from 1s until 12s fay: run \"rollback prepared 'p1'\"\n";
    }
    text + "at 13s dan: run \"select * from test\"\nend 14s\nexpect correct-results\n"
}

#[test]
fn random_sessions_are_correct_under_faults() {
    let seeds = scale::seeds(8, 1..=40);
    let mut failures = Vec::new();
    // Regression: with seed 441, statements acquired locks that a transaction was still releasing.
    for seed in seeds.into_iter().chain([441]) {
        let uses_prepared_txns = seed % 4 == 1;
        let text = random_sessions(seed, uses_prepared_txns);
        let session = run_to_end(LABS, &text);
        let verdicts = session.verdicts();
        let last = client_results(&session, "dan");
        let is_answered = last.len() == 1 && !last[0].contains("TimedOut");
        if !is_answered || verdicts.iter().any(|verdict| verdict.holds != Some(true)) {
            failures.push(format!("{text}\n{last:?}\n{verdicts:?}"));
        }
    }
    assert!(failures.is_empty(), "{} seeds fail, first: {}", failures.len(), failures[0]);
}

#[test]
fn view_shows_blocked_autocommit_statement() {
    let session = run_to_end(
        LABS,
        &format!(
            "sql 4 shards\n{ACCOUNTS}at 2s ann: run \"begin; update accounts set id = id\"\n\
        at 3s bob: run \"delete from accounts\"\nend 4s"
        ),
    );
    assert_eq!(
        cluster_view(&session).open_transaction_descriptions,
        ["ann is in a transaction", "bob waits for ann"]
    );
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

thread_local! {
    static ROWS_PROCESSED: Cell<u32> = const { Cell::new(0) };
}

/// Interrupts a statement once it exceeds both a time limit and `ROW_THRESHOLD` processed rows. The
/// closure is a fake clock that advances 1 ms per 1,000 rows. At that rate the time limit always
/// passes first, so the row threshold alone decides.
static BUDGET: ExecutionBudget = ExecutionBudget::new(|rows| {
    ROWS_PROCESSED.set(ROWS_PROCESSED.get() + rows);
    ROWS_PROCESSED.get() / 1_000
});

#[test]
fn dry_run_leaves_cluster_unchanged_and_is_cancelled_over_budget() {
    let session = run_to_end(
        LABS,
        "sql 3 shards, 3 replicas\n\
        ann: run \"create table t (id int) shard by hash (id); insert into t select * from generate_series(1, 600)\"\n\
        at 1.5s bob: run \"begin; delete from t where id > 100\"\n\
        at 2s crash n2\n\
        end 3s",
    );
    // A dry run executes SQL on a copy of the cluster.
    let try_statement = |client, text| {
        ROWS_PROCESSED.set(0);
        let view = session.lab_views::<Process>().next().expect("a SQL cluster");
        BUDGET.begin();
        let result = run_on_copy(view, client, text, &BUDGET);
        let was_interrupted = BUDGET.end();
        assert_eq!(was_interrupted, ROWS_PROCESSED.get() > budget::ROW_THRESHOLD, "{text}");
        (result.as_ref().map(summarize), ROWS_PROCESSED.get())
    };
    let summary = |client, text| try_statement(client, text).0;
    // Each row appears once, even if its node is down, and sessions see their own writes.
    assert_eq!(summary("ann", "select count(*) from t").as_deref(), Some("600"));
    assert_eq!(summary("bob", "select count(*) from t").as_deref(), Some("100"));
    assert_eq!(summary("ann", "delete from t where id = 200"), None, "should block on Bob's lock");
    // `new` is a client that has run nothing yet.
    assert_eq!(
        summary("new", "insert into t values (0); select min(id) from t").as_deref(),
        Some("0")
    );
    assert_eq!(
        summary("new", "select min(id) from t").as_deref(),
        Some("1"),
        "a dry run must not modify the cluster"
    );
    let (count, rows) = try_statement("ann", "select count(*) from t a, t b where a.id <> b.id");
    assert_eq!(count.as_deref(), Some("359400"));
    assert!((200_000..600_000).contains(&rows), "{rows} rows reported");
    // Expensive on the shards, at the gateway, and across many iterations of a recursive CTE.
    for expensive_query in [
        "select count(*) from t a, t b, t c where a.id <> b.id + c.id and c.id < 300",
        "select count(*) from generate_series(1, 150000000)",
        "with recursive r (n) as (select 1 union all select n + i from r, generate_series(1, 900) i where (n + i) % 900 = 0) select count(*) from r",
    ] {
        let (message, rows) = try_statement("ann", expensive_query);
        assert_eq!(
            message.as_deref(),
            Some("canceling statement due to user request (SQLSTATE 57014)"),
            "{expensive_query}"
        );
        assert!(
            rows < budget::ROW_THRESHOLD + 500_000,
            "{expensive_query} was cancelled only after {rows} rows"
        );
    }
}

#[test]
fn statement_at_end_of_run_warns() {
    // The statement has no `at`, so it runs at the default time of 1 s.
    let diagnostics = |end| {
        Session::open(LABS, &format!("sql 2 shards\nann: run \"select 1\"\nend {end}\n"))
            .diagnostics()
    };
    assert!(
        matches!(&diagnostics("1s")[..], [warning] if warning.is_warning && warning.message.contains("before this step can complete"))
    );
    assert_eq!(diagnostics("2s"), []);
}
