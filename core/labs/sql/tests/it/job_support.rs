//! Reads the jobs and requests of a run, and lists the kinds of job that the fault tests disturb.

use std::collections::BTreeMap;
use std::rc::Rc;

use shardlab_base::{Duration, Time};
use shardlab_lab_sql::check::metrics::CompletedStatement;
use shardlab_lab_sql::{Process, SqlEvent};
use shardlab_runtime::session::Session;
use shardlab_sim::SimEventKind;
use shardlab_sql::Dialect;
use shardlab_sql::gateway::JobSummary;
use shardlab_sql::value::Row;
use shardlab_workload::{Outcome, TrafficEvent};

use crate::cluster::completed_statements;

struct Traced<'s> {
    at: Time,
    seq: u32,
    event: &'s SqlEvent,
}

fn sql_events(session: &Session) -> impl Iterator<Item = Traced<'_>> {
    session.trace().since(0).filter_map(|event| {
        let SimEventKind::Traced(payload) = &event.kind else { return None };
        Some(Traced { at: event.at, seq: event.seq, event: payload.get::<Process>()? })
    })
}

/// A change in the progress of a job, as its gateway traced it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct JobReport {
    pub(crate) at: Time,
    pub(crate) progress: JobSummary,
}

pub(crate) fn job_reports(session: &Session, job: u32) -> Vec<JobReport> {
    let reports = sql_events(session).filter_map(|Traced { at, event, .. }| match event {
        SqlEvent::Job { progress, .. } => Some(JobReport { at, progress: *progress }),
        _ => None,
    });
    reports.filter(|report| report.progress.id == job).collect()
}

/// All statements of a scripted client, including those that the metrics no longer list.
pub(crate) fn statements_of(session: &Session, client: &str) -> Vec<CompletedStatement> {
    let statements = sql_events(session).filter_map(|Traced { at, seq, event }| match event {
        SqlEvent::Completed(outcome) => {
            Some(CompletedStatement { at, seq, outcome: Rc::clone(outcome) })
        }
        _ => None,
    });
    statements.filter(|statement| &*statement.outcome.client == client).collect()
}

#[track_caller]
pub(crate) fn last_statement(session: &Session, client: &str) -> CompletedStatement {
    let last = statements_of(session, client).pop();
    last.unwrap_or_else(|| panic!("{client} got no reply in\n{}", session.text()))
}

/// One attempt at a request of the workload.
#[derive(Debug)]
pub(crate) struct Attempt {
    pub(crate) kind: Rc<str>,
    pub(crate) arrived_at: Time,
    pub(crate) latency: Duration,
    pub(crate) outcome: Outcome,
}

/// Fails if a request was shed or never answered, since its latency would then go unmeasured.
pub(crate) fn attempts(session: &Session) -> Vec<Attempt> {
    let (mut open, mut attempts) = (BTreeMap::new(), Vec::new());
    for Traced { at, event, .. } in sql_events(session) {
        let SqlEvent::Workload(event) = event else { continue };
        match event {
            TrafficEvent::Began { txn, kind, .. } => {
                open.insert(*txn, Rc::clone(kind));
            }
            TrafficEvent::Ended { txn, outcome, latency, .. } => attempts.push(Attempt {
                kind: open.remove(txn).expect("the attempt has begun"),
                arrived_at: Time(at.0 - latency.0),
                latency: *latency,
                outcome: outcome.clone(),
            }),
            TrafficEvent::Shed { .. } | TrafficEvent::Expired => {
                panic!("a request was shed in\n{}", session.text())
            }
            _ => {}
        }
    }
    assert!(open.is_empty(), "{open:?} got no answer in\n{}", session.text());
    attempts
}

/// A row of SHOW JOBS.
#[derive(Debug)]
pub(crate) struct ListedJob {
    pub(crate) id: u32,
    pub(crate) description: String,
    pub(crate) state: String,
}

/// The result of the scenario's last `show jobs`, or nothing if that failed.
pub(crate) fn listed_jobs(session: &Session) -> Vec<ListedJob> {
    let statements = completed_statements(session);
    let listing = statements.iter().rfind(|statement| &*statement.outcome.text == "show jobs");
    let reply = listing.and_then(|statement| statement.outcome.result.reply());
    let parse = |row: &Row| {
        let [id, description, state] =
            [0, 1, 2].map(|column| row[column].to_text(Dialect::Postgres));
        ListedJob { id: id.parse().expect("a job number"), description, state }
    };
    reply.map_or_default(|reply| reply.rows.iter().map(parse).collect())
}

pub(crate) fn job_state(session: &Session, id: u32) -> Option<String> {
    listed_jobs(session).into_iter().find(|job| job.id == id).map(|job| job.state)
}

/// Describes the jobs that had not ended by the scenario's last `show jobs`.
pub(crate) fn unfinished_jobs(session: &Session) -> Vec<String> {
    let mut jobs = listed_jobs(session);
    if jobs.is_empty() {
        return vec!["SHOW JOBS listed nothing".into()];
    }
    jobs.retain(|job| !matches!(job.state.as_str(), "succeeded" | "failed" | "cancelled"));
    jobs.iter().map(|job| format!("{job:?} has not ended")).collect()
}

/// A job on the table `j` of [`JobKind::script`].
pub(crate) struct JobKind {
    pub(crate) sql: &'static str,
    pub(crate) final_state: &'static str,
    /// A statement whose result shows whether the change is in effect.
    pub(crate) probe: &'static str,
    /// Further jobs that reuse the names or the shards of this one.
    pub(crate) sequel: &'static str,
}

impl JobKind {
    /// The line with which `ann` starts the job.
    pub(crate) fn start(&self) -> String {
        format!("at 300ms ann: run \"{}\"\n", self.sql)
    }

    /// Creates `j` and runs the job while `bob` writes. The cluster needs three shards, and a table
    /// `t` with the keys 1 and 2. The probes do not depend on which of the writes commit.
    pub(crate) fn script(&self) -> String {
        let check = if self.sql == UNIQUE_INDEX.sql { "expect consistent-indexes\n" } else { "" };
        format!(
            r#"at 100ms ann: run "create table j (id int primary key, spare int, u int, p int, n int)"
at 100ms ann: run "insert into j select i, 0, i + 50, 1, i % 10 from generate_series(1, 24) i"
{}at 302ms bob: run "update j set u = u + 100, p = 2 where id <= 3"
at 315ms bob: run "insert into j (id, u, p, n) values (0, 50, 2, 77)"
at 330ms bob: run "delete from j where id = 2"
at 350ms bob: run "update j set u = u + 100 where id = 1"
{check}"#,
            self.start()
        )
    }
}

const ROWS_OF_S1: &str = "on shard s1 select id from j where id > 3 order by id";

pub(crate) const UNIQUE_INDEX: JobKind = JobKind {
    sql: "create unique index i on j (u) global",
    final_state: "succeeded",
    probe: "update j set u = 60 where id = 11",
    sequel: "drop index i; create unique index i on j (u) global",
};
pub(crate) const FAILING_VALIDATION: JobKind = JobKind {
    sql: "create unique index i on j (n) global",
    final_state: "failed",
    probe: "update j set n = 5 where id = 11",
    sequel: "create index i on j (n) global",
};
pub(crate) const FOREIGN_KEY: JobKind = JobKind {
    sql: "alter table j add constraint f foreign key (p) references t (id)",
    final_state: "succeeded",
    probe: "update j set p = 99 where id = 11",
    sequel: "alter table j drop constraint f; \
        alter table j add constraint f foreign key (p) references t (id)",
};
pub(crate) const ADD_COLUMN: JobKind = JobKind {
    sql: "alter table j add column extra int",
    final_state: "succeeded",
    probe: "select * from j where id = 11",
    sequel: "alter table j drop column extra; alter table j add column extra text",
};
pub(crate) const DROP_COLUMN: JobKind = JobKind {
    sql: "alter table j drop column spare",
    final_state: "succeeded",
    probe: "select * from j where id = 11",
    sequel: "alter table j add column spare int",
};
pub(crate) const CONSTRAINED_COLUMN: JobKind = JobKind {
    sql: "alter table j drop column spare, add column extra int default 1 references t (id), \
        add unique (extra, u)",
    final_state: "succeeded",
    probe: "select * from j where id = 11",
    sequel: "alter table j drop column extra, add column spare int unique",
};
pub(crate) const REWRITE: JobKind = JobKind {
    sql: "alter table j alter column spare type bigint using spare + 1",
    final_state: "succeeded",
    probe: "select sum(spare) from j where id > 3",
    sequel: "alter table j alter column spare type int using spare * 10",
};
pub(crate) const SPLIT: JobKind = JobKind {
    sql: "alter cluster split shard s1",
    final_state: "succeeded",
    probe: ROWS_OF_S1,
    sequel: "alter cluster merge shard s3 into s1",
};
pub(crate) const MERGE: JobKind = JobKind {
    sql: "alter cluster merge shard s2 into s1",
    final_state: "succeeded",
    probe: ROWS_OF_S1,
    sequel: "alter cluster split shard s1",
};
pub(crate) const SHARD_KEY_CHANGE: JobKind = JobKind {
    sql: "alter table j shard by hash (u)",
    final_state: "succeeded",
    probe: ROWS_OF_S1,
    sequel: "alter table j shard by hash (id)",
};

pub(crate) const SHARDING_RULE_CHANGE: JobKind =
    JobKind { sql: "alter table j shard by range (id) at (12)", ..SHARD_KEY_CHANGE };

/// Defines a module `jobs`, with a test for each kind of job that passes it to the given function.
macro_rules! test_each_job_kind {
    ($check:ident) => {
        $crate::job_support::test_each_job_kind!($check:
            unique_index UNIQUE_INDEX, failing_validation FAILING_VALIDATION,
            foreign_key FOREIGN_KEY, add_column ADD_COLUMN, drop_column DROP_COLUMN,
            rewrite REWRITE, split SPLIT, merge MERGE, shard_key_change SHARD_KEY_CHANGE,
            sharding_rule_change SHARDING_RULE_CHANGE, constrained_column CONSTRAINED_COLUMN);
    };
    ($check:ident: $($name:ident $kind:ident),+) => {
        mod jobs {
            $(
                #[test]
                #[ignore = "slow: one run for each message and fault"]
                fn $name() {
                    super::$check(&$crate::job_support::$kind);
                }
            )+
        }
    };
}
pub(crate) use test_each_job_kind;
