//! Generated rows and trace waterfalls.

use shardlab_base::Time;
use shardlab_lab_sql::language::own_tables;
use shardlab_lab_sql::view::profile::{self, Profile, StatementId};
use shardlab_lab_sql::view::view_model;
use shardlab_lab_sql::view::waterfall::{self, SpanKind, Waterfall};
use shardlab_runtime::session::{Limits, Session};
use shardlab_testkit::{open, run_to_end};

use crate::LABS;

fn session(sql: &str, more_lines: &str) -> Session {
    let text =
        format!("sql 2 shards, 3 replicas\nat 100ms ann: run \"{sql}\"\n{more_lines}\nend 8s");
    let mut session = open(LABS, &text);
    session.seek(Time(3_000_000));
    session
}

fn row_counts(session: &Session) -> Vec<u64> {
    let tables = view_model::cluster(session, 0).unwrap().tables;
    tables.iter().filter(|table| !table.columns.is_empty()).map(|table| table.total_rows).collect()
}

/// Also checks that the generated workload runs.
#[track_caller]
fn assert_fills(schema: &str) {
    let own = own_tables::scenario(schema).unwrap();
    assert!(!own.warnings.concat().contains("Skipped"), "{own:?}");
    let session = run_to_end(LABS, &own.scenario.replace("100/s", "20/s"));
    let status = view_model::workload(&session, 0);
    assert!(row_counts(&session).iter().all(|rows| *rows > 50), "{}{status:?}", own.scenario);
    let workload = Profile::of_run(&session).workload;
    let has_no_failures = workload.iter().all(|statement| statement.cost.failure_percent == 0);
    let is_lookup =
        |id: &StatementId| matches!(id, StatementId::Workload(name) if name.ends_with("-by-key"));
    for lookup in workload.iter().filter(|statement| is_lookup(&statement.id)) {
        assert_eq!((lookup.cost.shards, &lookup.findings[..]), (1, &[][..]), "{lookup:#?}");
    }
    assert!(!workload.is_empty() && has_no_failures, "{}{workload:#?}", own.scenario);
}

#[test]
fn fills_every_type_and_simple_checks() {
    assert_fills(
        "create table users (id uuid primary key, email text not null unique, name text, \
         `order` bool, born date, seen timestamptz, pause interval, photo bytea, rate numeric(3, 2), \
         salary smallint, weight real, status text check (status in ('on', 'off')), \
         grade int check (grade between 1 and 6), n int check (n > 500))",
    );
}

#[test]
fn fills_one_to_one_and_junction_tables() {
    assert_fills(
        "create table z (id serial primary key, n int); create table y (id int primary key); \
         insert into y values (7), (900); create table one (z int primary key references z); \
         create table pair (z int references z, y int references y, primary key (z, y))",
    );
}

#[test]
fn fills_overlapping_composite_keys() {
    assert_fills(
        "create table t (id int primary key); \
         create table a (t int references t, id int, primary key (t, id)); \
         create table b (t int references t, code text, primary key (t, code)); \
         create table c (t int not null references t, a int not null, b text not null, \
         foreign key (t, a) references a, foreign key (t, b) references b)",
    );
}

#[test]
fn fills_self_references_and_cycles() {
    assert_fills(
        "create table node (id serial primary key, parent int not null references node); \
         create table team (id int primary key, head int); \
         create table staff (id int primary key, team int not null references team, \
         boss int references staff); alter table team add foreign key (head) references staff",
    );
}

#[test]
fn refuses_tables_that_cannot_be_filled() {
    let schema = "create table a (id int primary key, b int not null); \
        create table b (id int primary key, a int not null references a); \
        alter table a add foreign key (b) references b";
    assert!(own_tables::scenario(schema).unwrap_err().contains("Skipped a"));
    assert!(own_tables::scenario("select 1").unwrap_err().contains("No table"));
}

const TABLE: &str = "create table t (id int primary key, n int); \
    insert into t select i, i from generate_series(1, 9) i";

/// Also checks that the top-level spans account for the whole latency.
fn last_waterfall(more_lines: &str) -> Waterfall {
    let mut session = session(TABLE, more_lines);
    let seq = view_model::statements(&session, 0)
        .iter()
        .rfind(|statement| statement.client == "bob")
        .unwrap()
        .seq;
    session.seek(Time::ZERO);
    let waterfall = waterfall::of_statement(&session, seq).unwrap();
    let mut covered = waterfall.start;
    for span in waterfall.spans.iter().filter(|span| span.depth == 0) {
        assert!(span.start <= covered && span.start <= span.end, "{waterfall:#?}");
        covered = covered.max(span.end);
    }
    assert_eq!(covered, waterfall.end);
    waterfall
}

#[test]
fn follows_a_blocked_write_down_to_the_disks() {
    let Waterfall { spans, .. } = last_waterfall(
        "at 1s ann: run \"begin; update t set n = 0 where id = 1\"\n\
         at 1100ms bob: run \"update t set n = n + 1\"\nat 1200ms ann: run \"commit\"",
    );
    let mut rest = spans.iter();
    for label in ["Get a start", "Plan", "Lock wait for ann", "Prepare", "Raft", "fsync", "Commit"]
    {
        assert!(rest.any(|span| span.label.starts_with(label)), "{label}: {spans:#?}");
    }
}

#[test]
fn excludes_concurrent_traffic_and_marks_silent_shards() {
    let Waterfall { spans, .. } = last_waterfall(
        "workload bank, 100 accounts, 50/s\nat 1s crash n2\nat 1s crash n4\n\
         at 1100ms bob: run \"select count(*) from t\"",
    );
    let count = |kind| spans.iter().filter(|span| span.kind == kind).count();
    assert_eq!([SpanKind::Shard, SpanKind::Unanswered, SpanKind::Fsync].map(count), [1, 1, 0]);
}

#[test]
fn old_statement_needs_a_replay_only_for_its_waterfall() {
    let text = format!("sql 1 shard, 3 replicas\nat 25s ann: run \"{TABLE}\"\nend never");
    let limits = Limits { trace_chunks: 2, ..Limits::INTERACTIVE };
    let mut session = Session::open_incremental(LABS, &text).with_limits(limits);
    session.seek(Time(90_000_000));
    while !session.compute(1_000) {}
    let seq = view_model::statements(&session, 0).last().unwrap().seq;
    assert!(
        view_model::statement(&session, seq).is_some()
            && profile::of_scripted(&session, seq).is_some()
    );
    assert!(!session.is_loading_trace());
    assert_eq!(waterfall::of_statement(&session, seq), None);
    let replayed = (0..2).find_map(|_| {
        while !session.compute(1_000) {}
        waterfall::of_statement(&session, seq)
    });
    assert!(!replayed.unwrap().spans.is_empty());
}
