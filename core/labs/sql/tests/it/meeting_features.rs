//! Runs each kind of schema change and each movement of rows against concurrent writers.
//!
//! Features that are correct alone tend to fail where they meet. `ATTACH PARTITION` once lost the
//! updates that committed while it ran, and bypassed the table's change feed. This test therefore
//! generates every combination of a change, an isolation level and the presence of a feed, on a
//! table with a foreign key, a global index and partitions. The oracle knows nothing about the
//! change:
//!
//! - Every acknowledged write is there, and no write that failed.
//! - Every constraint holds, and the index agrees with the table.
//! - Replaying the feed reproduces the table. The change may be refused to keep it so.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use shardlab_lab_sql::check::metrics::CompletedStatement;
use shardlab_lab_sql::system::event::StatementResult;
use shardlab_runtime::session::Session;
use shardlab_sql::{Dialect, SqlState, Value};
use shardlab_testkit::{counters, run_headless, scale, violations};

use crate::LABS;
use crate::job_support::{last_statement, statements_of};

/// The writers increment `count` and insert rows. The changes alter only `spare` and `note`.
const SCHEMA: &[&str] = &[
    "create table parent (id int primary key)",
    "create table t (id int primary key, parent int references parent on delete cascade, \
     count int, tag int, spare int, note text) partition by range (id)",
    "create table t_main partition of t for values from (0) to (1000)",
    "create table t_old partition of t for values from (1000) to (2000)",
    "create table t_new (id int primary key, parent int, count int, tag int, spare int, note text)",
    "create index by_tag on t (tag) global",
];

/// Parent 0 is never deleted. Each race (see `Case::races`) has three parents and two children.
const ROWS: &[&str] = &[
    "insert into parent select i from generate_series(0, 30) i",
    "insert into t select i, 0, 0, i, 1 from generate_series(1, 40) i",
    "insert into t select 500 + i, i, 0, 500 + i, 1 from generate_series(1, 30) i where i % 3 <> 0",
    "insert into t values (1001, 0, 0, 1001, 1)",
    "insert into t_new values (2001, 0, 0, 2001, 1)",
];
const RACES: u64 = 10;
const FIRST_INSERTED_ID: u64 = 100;

const STATEMENTS: &[&str] = &[
    "create index i on t (count)",
    "create index i on t (count) global",
    "create unique index i on t (tag, id) global",
    "drop index by_tag",
    "alter table t add column extra int",
    "alter table t add column extra int default 7",
    "alter table t add column extra int generated always as (count + 1) stored",
    "alter table t drop column spare",
    "alter table t rename column note to remark",
    "alter table t rename to renamed; alter table renamed rename to t",
    "alter table t alter column spare type bigint",
    "alter table t alter column spare type bigint using spare * 100",
    "alter table t alter column spare set not null",
    "alter table t alter column spare set default 2",
    "alter table t add constraint c check (count >= 0)",
    "alter table t add constraint f foreign key (parent) references parent",
    "alter table parent alter column id type bigint",
    "alter table t attach partition t_new for values from (2000) to (3000)",
    "alter table t detach partition t_old",
    "create table t_more partition of t for values from (3000) to (4000)",
    "drop table t_old",
    "truncate t_old",
    "create view v as select id from t; drop view v",
    "analyze t",
    "alter table t shard by hash (tag)",
    "alter table t shard by range (id) at (20, 510); alter table t split at (10)",
    "alter table parent shard by reference",
    "alter table t isolate tenant 7",
    "alter cluster add shard",
    "alter cluster split shard s1",
    "alter cluster merge shard s2 into s1",
];
/// The commands of a scenario that move whole shards.
const SHARD_MOVES: &[&str] = &["move s0 to g2", "move s2 to g1"];
const ISOLATION_LEVELS: [&str; 3] = ["read committed", "repeatable read", "serializable"];

const WRITES_START_MS: u64 = 1_900;
const CHANGE_START_MS: u64 = 2_000;
const WRITE_INTERVAL_MS: u64 = 25;
const WRITES: u64 = 40;
const AUDIT_START_MS: u64 = 9_000;

/// A row, by column name. NULL is the empty string.
type Record = BTreeMap<String, String>;

#[derive(Clone, Copy, Debug)]
struct Case {
    change: &'static str,
    isolation: &'static str,
    has_feed: bool,
}

fn run(scenario: &mut String, at_ms: u64, client: &str, sql: &str) {
    let _ = writeln!(scenario, "at {at_ms}ms {client}: run \"{sql}\"");
}

/// The writes of one kind take turns among eight clients, so that a write that waits delays few others.
fn writer(kind: &str, number: u64) -> String {
    format!("{kind}{}", number % 8)
}

impl Case {
    fn scenario(self) -> String {
        let mut text = String::from("sql 3 shards, 2 gateways, backfill 200/s, timeout 3s\n");
        let feed = self.has_feed.then_some("create changefeed feed for t");
        for sql in SCHEMA.iter().copied().chain(feed).chain(ROWS.iter().copied()) {
            run(&mut text, 100, "setup", sql);
        }
        let isolation = format!("set default_transaction_isolation = '{}'", self.isolation);
        for kind in ["adder", "inserter", "mover", "deleter"] {
            for number in 0..8 {
                run(&mut text, 1_000, &writer(kind, number), &isolation);
            }
        }
        if SHARD_MOVES.contains(&self.change) {
            let _ = writeln!(text, "at {CHANGE_START_MS}ms {}", self.change);
        } else {
            run(&mut text, CHANGE_START_MS, "admin", self.change);
        }
        for number in 0..WRITES {
            let at_ms = WRITES_START_MS + number * WRITE_INTERVAL_MS;
            run(&mut text, at_ms, &writer("adder", number), &increment(number));
            run(&mut text, at_ms, &writer("inserter", number), &insertion(number));
        }
        Self::races(&mut text);
        run(&mut text, AUDIT_START_MS, "table", "select * from t");
        let orphans = "select count(*) from t where parent + 0 not in (select id + 0 from parent)";
        run(&mut text, AUDIT_START_MS, "orphans", orphans);
        if self.has_feed {
            run(&mut text, AUDIT_START_MS, "reader", "fetch changes from feed");
        }
        text + "end 10s\nexpect result(orphans) = 0\nexpect atomic-commits\n\
                expect consistent-tables\nexpect consistent-indexes\nexpect cleaned-up\n"
    }

    /// In each race, one transaction moves two children to the next parent, while another deletes
    /// the parent that one child leaves and the other takes.
    fn races(scenario: &mut String) {
        for race in 0..RACES {
            let (at_ms, parent) = (WRITES_START_MS + race * 100, 3 * race + 2);
            let (mover, child) = (writer("mover", race), 500 + parent);
            let children = format!("({}, {child})", child - 1);
            let update = format!("begin; update t set parent = parent + 1 where id in {children}");
            run(scenario, at_ms, &mover, &update);
            let delete = format!("delete from parent where id = {parent}");
            run(scenario, at_ms + 40, &writer("deleter", race), &delete);
            run(scenario, at_ms + 80, &mover, "commit");
        }
    }

    /// Returns whether the change took effect.
    fn check(self) -> bool {
        let session = run_headless(LABS, &self.scenario());
        let setup = statements_of(&session, "setup");
        assert!(setup.iter().all(is_acknowledged), "{self:?}: {setup:?}");
        assert_eq!(violations(&session), [] as [String; 0], "{self:?}");
        let table = final_table(&session);
        self.check_writes(&session, &table);
        if self.has_feed {
            self.check_feed(&replay_feed(&session), &table);
        }
        if SHARD_MOVES.contains(&self.change) {
            return counters(&session, ["shard-moves"]) != [0];
        }
        match &last_statement(&session, "admin").outcome.result {
            StatementResult::Done(_) => true,
            StatementResult::Error(error)
                if self.has_feed && error.state == SqlState::FeatureNotSupported =>
            {
                false
            }
            failure => panic!("{self:?}: {failure:?}"),
        }
    }

    /// A row's last change has the columns of its time, so only those are compared.
    fn check_feed(self, replayed: &BTreeMap<u64, Record>, table: &BTreeMap<u64, Record>) {
        assert!(replayed.keys().eq(table.keys()), "{self:?}: the feed has other rows");
        for (copy, row) in replayed.values().zip(table.values()) {
            let agrees = |(column, value)| row.get(column).is_none_or(|stored| stored == value);
            assert!(copy.iter().all(agrees), "{self:?}: the feed has {copy:?} for {row:?}");
        }
    }

    fn check_writes(self, session: &Session, table: &BTreeMap<u64, Record>) {
        let mut acknowledged_count = 0;
        let mut check = |kind: &str, number: u64, sql: String, is_visible: bool| {
            let statements = statements_of(session, &writer(kind, number));
            let write = statements.iter().find(|statement| *statement.outcome.text == sql).unwrap();
            let result = &write.outcome.result;
            if !matches!(result, StatementResult::Unknown(_)) {
                assert_eq!(is_visible, is_acknowledged(write), "{self:?}: {sql} gave {result:?}");
            }
            acknowledged_count += u64::from(is_acknowledged(write));
        };
        for number in 0..WRITES {
            check("adder", number, increment(number), table[&(number + 1)]["count"] == "1");
            let is_inserted = table.contains_key(&(FIRST_INSERTED_ID + number));
            check("inserter", number, insertion(number), is_inserted);
        }
        assert!(acknowledged_count >= WRITES / 2, "{self:?}: only {acknowledged_count} writes");
    }
}

fn increment(number: u64) -> String {
    format!("update t set count = count + 1 where id = {}", number + 1)
}

fn insertion(number: u64) -> String {
    let id = FIRST_INSERTED_ID + number;
    format!("insert into t values ({id}, 0, 0, {id}, 1)")
}

fn is_acknowledged(statement: &CompletedStatement) -> bool {
    matches!(statement.outcome.result, StatementResult::Done(_))
}

/// The rows of a client's last result.
fn records(session: &Session, client: &str) -> Vec<Record> {
    let statement = last_statement(session, client);
    let result = &statement.outcome.result;
    let reply = result.reply().unwrap_or_else(|| panic!("{result:?} in\n{}", session.text()));
    let to_record = |row: &shardlab_sql::value::Row| {
        let text = |value: &Value| (!value.is_null()).then(|| value.to_text(Dialect::Postgres));
        let values = row.iter().map(|value| text(value).unwrap_or_default());
        reply.columns.iter().cloned().zip(values).collect()
    };
    reply.rows.iter().map(to_record).collect()
}

fn id_of(record: &Record) -> u64 {
    record["id"].parse().unwrap()
}

fn final_table(session: &Session) -> BTreeMap<u64, Record> {
    records(session, "table").into_iter().map(|record| (id_of(&record), record)).collect()
}

/// Applies the feed's changes to an empty table.
fn replay_feed(session: &Session) -> BTreeMap<u64, Record> {
    let mut table = BTreeMap::new();
    for change in records(session, "reader") {
        // The layout reads `(id integer, note text)`, and an image reads `(1,)`.
        let definitions = change["columns"].trim_matches(['(', ')']).split(", ");
        let names = Vec::from_iter(definitions.filter_map(|column| column.split(' ').next()));
        let parse = |image: &str| -> Record {
            let cells = names.iter().zip(image.trim_matches(['(', ')']).split(','));
            cells.map(|(name, value)| (name.trim_matches('"').into(), value.into())).collect()
        };
        if change["operation"] == "delete" {
            table.remove(&id_of(&parse(&change["before"])));
        } else {
            let row = parse(&change["after"]);
            table.insert(id_of(&row), row);
        }
    }
    table
}

#[test]
fn no_change_loses_a_write_or_breaks_a_constraint_or_a_feed() {
    let mut cases = Vec::new();
    for change in STATEMENTS.iter().chain(SHARD_MOVES) {
        for isolation in ISOLATION_LEVELS {
            cases.extend([false, true].map(|has_feed| Case { change, isolation, has_feed }));
        }
    }
    // Each change has six cases, so a step of five still covers every change and every setting.
    let cases = Vec::from_iter(cases.into_iter().step_by(scale::step(5, 1)));
    scale::par_map(&cases, |case| {
        let has_taken_effect = case.check();
        assert!(has_taken_effect || case.has_feed, "{case:?} changed nothing");
    });
}
