//! No form of DDL or resharding raises the p99 of traffic on another table by more than 20 %.
//!
//! A stall of 10 ms would vanish in the p99 of a long run. Only the requests that arrive while a
//! job runs are therefore measured, and short jobs are repeated back to back until there are enough
//! of those. The control is the same period of the same scenario without the jobs.

use std::ops::Range;

use shardlab_base::{Duration, Time};
use shardlab_runtime::session::Session;
use shardlab_testkit::{assert_holds, run_headless, scale};

use crate::LABS;
use crate::job_support::{attempts, last_statement, statements_of};

const START: Time = Time(2_000_000);
const MIN_WINDOW: Duration = Duration::seconds(2);
const MIN_REQUESTS: usize = 500;

/// The traffic goes to `other`. That table shares three shards with the rest, but has no rows on
/// `s3`, so none of them move when that shard is split or merged.
const TABLES: &str = "\
    create table other (id int primary key, v int) shard by range (id) at (1000, 2000); \
    create table a (id int primary key, x int, v int); \
    create table b (id int primary key, y int); \
    create table r (id int primary key) shard by range (id) at (10, 20, 30); \
    insert into other select i, 0 from generate_series(1, 3000) i; \
    insert into a select i, i, i from generate_series(1, 1000) i; \
    insert into b select i, i from generate_series(1, 1000) i; \
    insert into r select i from generate_series(1, 1000) i";

/// Each of these restores the schema, so that it can be repeated.
const REPEATABLE: &[&str] = &[
    "create table n (id int primary key); drop table n",
    "create table n as select * from a where id <= 100; drop table n",
    "create view w as select id from a; drop view w",
    "create sequence s; drop sequence s",
    "create type mood as enum ('good', 'bad'); drop type mood",
    "truncate a",
    "alter table a add column z int; alter table a drop column z",
    "alter table a add column z int not null default 7; alter table a drop column z",
    "alter table a rename column v to w; alter table a rename column w to v",
    "alter table a rename to c; alter table c rename to a",
    "alter table a alter column v set default 1; alter table a alter column v drop default",
    "alter table a alter column v set not null; alter table a alter column v drop not null",
    "alter table a alter column v type bigint; alter table a alter column v type int",
    "alter table a add constraint c check (v > 0); alter table a drop constraint c",
    "alter table a add constraint c unique (v); alter table a drop constraint c",
    "alter table b add constraint c foreign key (y) references a; alter table b drop constraint c",
    "alter table a add column z int unique; alter table a drop column z",
    "alter table a add column z int default 1 check (z <= v); alter table a drop column z",
    "alter table b add column z int default 1 references a; alter table b drop column z",
    "create index i on a (v); drop index i",
    "create index i on a (v) global; drop index i",
    "create index i on a (v) global async; drop index i",
    "create unique index i on a (v) global; drop index i",
    "alter table a shard by hash (x); alter table a shard by hash (id)",
    "alter table a shard by range (id) at (300, 600); alter table a shard by hash (id)",
    "alter table a shard by reference; alter table a shard by hash (id)",
];

/// Statements, and the throttle of their jobs.
struct Form {
    sql: &'static str,
    rows_per_second: u32,
    is_repeatable: bool,
}

/// These run only once, so their throttles are chosen to fill the window.
fn reshardings() -> [Form; 6] {
    let once = |sql, rows_per_second| Form { sql, rows_per_second, is_repeatable: false };
    [
        once("alter cluster add shard", 1_000),
        once("alter cluster split shard s3", 250),
        once("alter cluster merge shard s3 into s1", 700),
        once("alter table a isolate tenant 7", 200),
        once("alter table r add shard", 500),
        once("alter table a shard by hash (x), table b shard by hash (y)", 1_000),
    ]
}

impl Form {
    fn run(&self, rounds: u64, traffic: &str) -> Session {
        let jobs = format!("at {}us admin: run \"{}\"\n", START.0, self.sql);
        let scenario = format!(
            "sql 4 shards, 2 gateways, timeout 20s, backfill {}/s\nat 50ms admin: run \"{TABLES}\"\n\
            {}{traffic}\nend 20s\nexpect atomic-commits",
            self.rows_per_second,
            jobs.repeat(rounds as usize)
        );
        let session = run_headless(LABS, &scenario);
        assert_holds(&session);
        let statements = statements_of(&session, "admin");
        for statement in &statements {
            let result = &statement.outcome.result;
            assert!(result.reply().is_some(), "{result:?} in\n{scenario}");
        }
        let expected = TABLES.split(';').count() + rounds as usize * self.sql.split(';').count();
        assert_eq!(statements.len(), expected, "a job did not end in\n{scenario}");
        session
    }

    /// Prints the latencies, and describes them if they are too high.
    fn excess_latency(&self) -> Option<String> {
        let round = last_statement(&self.run(1, ""), "admin").at.since(START);
        let rounds = if self.is_repeatable { MIN_WINDOW.0.div_ceil(round.0) } else { 1 };
        // Under load, a job may also have to wait for the heartbeats of other gateways.
        let traffic_end = Time(START.0 + 2 * rounds * round.0 + 1_000_000);
        let traffic = format!(
            "workload 500/s, 64 clients, from 1500ms, isolation read committed, k uniform of 3000, \
            get \"select v from other where id = :k\", \
            put \"update other set v = v + 1 where id = :k\"\nat {}us workload off",
            traffic_end.0
        );
        let session = self.run(rounds, &traffic);
        let window = START..last_statement(&session, "admin").at;
        assert!(window.end <= traffic_end, "the jobs outlast the traffic in\n{}", session.text());
        let (during, control) = (p99(&session, &window), p99(&self.run(0, &traffic), &window));
        let summary = format!(
            "p99 {} us, control {} us ({} %), over {} ms of {rounds} x {}",
            during.0,
            control.0,
            during.0 * 100 / control.0,
            window.end.since(START).0 / 1_000,
            self.sql
        );
        println!("{summary}");
        (during.0 * 100 > control.0 * 120).then(|| format!("{summary}\n{}\n", session.text()))
    }
}

/// The exact 99th percentile of the requests that arrived in the window, which must all commit.
fn p99(session: &Session, window: &Range<Time>) -> Duration {
    let mut latencies = Vec::new();
    for attempt in attempts(session) {
        let has_committed = attempt.outcome == shardlab_workload::Outcome::Committed;
        assert!(has_committed, "{attempt:?} in\n{}", session.text());
        if window.contains(&attempt.arrived_at) {
            latencies.push(attempt.latency);
        }
    }
    let count = latencies.len();
    assert!(count >= MIN_REQUESTS, "only {count} requests in {window:?} of\n{}", session.text());
    latencies.sort_unstable();
    latencies[(count * 99).div_ceil(100) - 1]
}

#[test]
#[ignore = "slow: two runs under load for each form of DDL"]
fn no_job_slows_an_unrelated_table() {
    let repeated =
        REPEATABLE.iter().map(|sql| Form { sql, rows_per_second: 2_000, is_repeatable: true });
    let forms: Vec<Form> = repeated.chain(reshardings()).collect();
    let failures: String =
        scale::par_map(&forms, Form::excess_latency).into_iter().flatten().collect();
    assert!(failures.is_empty(), "{failures}");
}
