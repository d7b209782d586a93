//! Random faults while most features of the database are in use at once.
//!
//! `sweep` runs the built-in workloads, each of which uses few features. Here one workload uses
//! foreign keys, global indexes, savepoints, sequences and reference tables. Beside it run a change
//! feed consumer, other parts, prepared transactions, DDL and resharding.
//!
//! The workload's transactions preserve properties that SQL can audit: for example, the balances
//! add up to 1,000, and each one matches its ledger entries. A transaction that sees such a
//! property broken inserts a row into the table `bad`, which the final audit requires to be empty.

use std::fmt::Write as _;

use crate::LABS;
use crate::cluster::completed_statements;
use crate::job_support::{listed_jobs, unfinished_jobs};
use crate::sweep::pick;
use shardlab_base::Rng;
use shardlab_runtime::session::Session;
use shardlab_testkit::{SeedReport, counters, run_headless, scale, sweep};

/// Faults, resharding and prepared transactions begin within this period of the workload.
const FAULT_PERIOD_MS: u64 = 3_000;

const SCHEMA: &[&str] = &[
    "create table acct (id int primary key, bal int not null, email int, duty int, tag int)",
    "create unique index by_email on acct (email) global",
    "create table entry (id bigserial primary key, acct int not null references acct (id), amt int, req int)",
    "create table par (id int primary key)",
    "create table kid (id int primary key, par int references par (id) on delete cascade)",
    "create table tick (req int primary key, n bigserial)",
    "create table bad (req int primary key, what int)",
    "create table mirror (id int, bal int, email int)",
    "create table pp (id int primary key, v int)",
    "create table posts (id int primary key, likes int)",
    "create table kind (id int primary key, n int) shard by reference",
    "insert into acct select i, 100, i, 1, i from generate_series(1, 10) i",
    "insert into pp select i, 0 from generate_series(1, 6) i",
    "insert into posts select i, 0 from generate_series(1, 4) i",
    "insert into kind values (1, 0), (2, 0)",
];

const TRANSACTIONS: &[&str] = &[
    r#"transfer "update acct set bal = bal - 3 where id = :a; insert into entry (acct, amt, req) values (:a, -3, :id); update acct set bal = bal + 3 where id = :b; insert into entry (acct, amt, req) values (:b, 3, :id)""#,
    r#"undo "update acct set bal = bal + 1 where id = :a; savepoint s; update acct set bal = bal + 1000, email = 1000 + :id where id = :b; insert into bad values (:id, 1); rollback to s; update acct set bal = bal - 1 where id = :a""#,
    r#"mail "update acct set email = :e, tag = :b where id = :a""#,
    r#"addkid "insert into par values (:p) on conflict do nothing; insert into kid values (:id, :p)""#,
    r#"delpar "delete from par where id = :p""#,
    r#"seq "insert into tick (req) values (:id)""#,
    r#"ref "update kind set n = n + case when id = 1 then 1 else -1 end""#,
    r#"like "update posts set likes = likes + 1 where id = 1""#,
    r#"view "select likes from posts where id = 1""#,
    r#"total "insert into bad select :id, 2 from (select sum(bal) s, count(*) c from acct) t where s <> 1000 or c <> 10""#,
    r#"lookup "insert into bad select :id, 3 where (select count(*) from acct where email = :e) <> (select count(*) from acct where email + 0 = :e)""#,
    r#"scan "select 1 / (case when sum(bal) = 1000 and count(*) = 10 then 1 else 0 end) from acct""#,
];

/// Each query returns the rows that violate a property. `+ 0` keeps a query from using an index.
const AUDITS: &[&str] = &[
    "select 1 from acct having sum(bal) <> 1000 or count(*) <> 10",
    "select a.id from acct a left join (select acct, sum(amt) s from entry group by 1) e on e.acct = a.id where a.bal <> 100 + coalesce(s, 0)",
    "select email + 0 from acct group by 1 having count(*) > 1",
    "select id from kid where par + 0 not in (select id + 0 from par)",
    "select n from tick group by 1 having count(*) > 1",
    "select req from entry group by 1 having count(*) <> 2",
    "select * from bad",
    "select 1 from pp having sum(v) <> 0",
    "select 1 from kind having sum(n) <> 0",
];

/// One of three accounts must stay on duty, which only SERIALIZABLE guarantees (write skew).
const WRITE_SKEW_TRANSACTIONS: &[&str] = &[
    r#"off "update acct set duty = 0 where id = :d and (select sum(duty) from acct where id <= 3) > 1""#,
    r#"on "update acct set duty = 1 where id = :d""#,
];
const WRITE_SKEW_AUDIT: &str = "select 1 from acct where id <= 3 having sum(duty) = 0";

/// Schema changes on the tables under traffic, after which the workload's statements remain valid.
/// `#` stands for a number that keeps the names apart.
const SCHEMA_CHANGES: &[&str] = &[
    "create index d# on acct (bal)",
    "create index d# on acct (bal) global",
    "create index d# on kid (par) global",
    "create index d# on entry (acct) global; drop index d#",
    "create unique index d# on acct (email, tag) global",
    "create unique index d# on tick (n) global",
    "alter table acct add constraint d# check (duty >= 0)",
    "alter table acct alter column email set not null",
    "alter table entry add constraint d# foreign key (acct) references acct (id)",
    "alter table acct add column d# int",
    "alter table acct add column d# int; alter table acct drop column d#",
    "alter table entry add column d# int; alter table entry rename column d# to e#",
    "alter table kind add column d# int default 7; alter table kind drop column d#",
    "alter table posts add column d# int",
    "alter table pp add column d# int",
    "alter table entry alter column amt type bigint",
    "alter table acct alter column duty type bigint",
    "alter table acct add column d# int unique check (d# > duty)",
    "alter table entry add column d# int not null default 1 references kind (id)",
    "alter table acct add column d# int; alter table acct drop column d#, add column e# int default 7, add unique (e#, email)",
    // The existing rows violate these, so they are rolled back.
    "alter table acct drop column tag, add column d# int default 10 check (id < d#)",
    "create unique index d# on acct (duty) global",
    "alter table acct add constraint d# check (id < 10)",
];
const SCHEMA_CHANGES_PER_RUN: u64 = 3;

const PARTS: &[&str] = &[
    "cache posts, invalidate, leases",
    "salt posts, key 1, counter likes, ways 3",
    "buffer posts",
    "copy posts, key 1",
    BACKUP,
    "retry driver",
    "pool backend, size 3",
    COLUMN_MIGRATION,
];
const BACKUP: &str = r#"backup acct, including "entry", stagger 50ms"#;
const COLUMN_MIGRATION: &str = r#"migrate-column posts, old likes, new "lc bigint", wave 2"#;

const THREE_MACHINES: &str = "3 shards, 3 machines, 3 replicas";
const FOUR_MACHINES: &str = "4 shards, 2 groups, 4 machines, 3 replicas, snapshot every 4kB";
const ONE_SHARD: &str = "1 shard";
const UNREPLICATED: &[&str] = &["3 shards", "4 shards, 2 groups, snapshot every 4kB", ONE_SHARD];

/// Metrics that must be positive over the whole sweep, or it would pass without testing much.
const COVERED_METRICS: [&str; 7] = [
    "failed",
    "one-phase-commits",
    "two-phase-commits",
    "resolved-transactions",
    "collected-versions",
    "rows-migrated",
    "shard-moves",
];
/// Likewise, each of these scripted statements must succeed in some run.
const COVERED_COMMANDS: [&str; 4] =
    ["PREPARE TRANSACTION", "COMMIT PREPARED", "ALTER TABLE", "ALTER CLUSTER"];

/// Jobs after the set-up that must end in a certain state often enough.
struct CoveredJobs {
    command: &'static str,
    state: &'static str,
    min_per_100_runs: u64,
}

/// The minimums are about half of what the runs submit, since faults lose some statements.
const COVERED_JOBS: [CoveredJobs; 5] = [
    CoveredJobs { command: "CREATE INDEX", state: "succeeded", min_per_100_runs: 60 },
    CoveredJobs { command: "ALTER TABLE", state: "succeeded", min_per_100_runs: 150 },
    CoveredJobs { command: "ALTER CLUSTER", state: "succeeded", min_per_100_runs: 15 },
    CoveredJobs { command: "CREATE INDEX", state: "failed", min_per_100_runs: 7 },
    CoveredJobs { command: "", state: "cancelled", min_per_100_runs: 1 },
];
const COVERAGE_COUNTS: usize = COVERED_METRICS.len() + COVERED_COMMANDS.len() + COVERED_JOBS.len();

/// The workload offers about 150 transactions. Faults may stop most of them, but only in a few
/// runs.
const MIN_AVERAGE_COMMITS: u64 = 60;

/// Writes the scenario of one seed.
struct Generator {
    rng: Rng,
    text: String,
    isolation: &'static str,
    topology: &'static str,
    is_replicated: bool,
    has_regions: bool,
    has_async_index: bool,
}

impl Generator {
    fn new(seed: u64) -> Self {
        let mut rng = Rng::derive(seed, 0);
        let isolation = *pick(&mut rng, &["read committed", "repeatable read", "serializable"]);
        let is_replicated = rng.below(100) < 60;
        let has_regions = is_replicated && rng.below(100) < 25;
        let topology = if has_regions {
            THREE_MACHINES
        } else if is_replicated {
            *pick(&mut rng, &[THREE_MACHINES, FOUR_MACHINES])
        } else {
            *pick(&mut rng, UNREPLICATED)
        };
        let has_async_index = rng.below(100) < 50;
        let text = format!("seed {seed}\n");
        Self { rng, text, isolation, topology, is_replicated, has_regions, has_async_index }
    }

    fn line(&mut self, line: &str) {
        let _ = writeln!(self.text, "{line}");
    }

    fn run(&mut self, at_ms: u64, client: &str, sql: &str) {
        self.line(&format!("at {at_ms}ms {client}: run \"{sql}\""));
    }

    /// The set-up takes longer across regions.
    fn start_ms(&self) -> u64 {
        if self.has_regions { 4_000 } else { 1_500 }
    }

    fn has_local_timestamps(&self) -> bool {
        self.text.contains("timestamps local")
    }

    fn time_during_faults(&mut self) -> u64 {
        self.start_ms() + self.rng.below(FAULT_PERIOD_MS)
    }

    fn cluster(&mut self) {
        let gateways = 2 + self.rng.below(2);
        let mut line = format!(
            "sql {}, {gateways} gateways, 1 worker, 1 cache, index-refresh 300ms",
            self.topology
        );
        for (option, is_possible, percent) in [
            ("follower-reads 500ms", self.is_replicated, 35),
            ("timestamps local", true, 30),
            ("memory 1kB", true, 20),
            ("timeout 400ms", true, 30),
            ("backfill 300/s", true, 30),
            ("follow-the-sun 500ms", self.has_regions, 50),
        ] {
            if is_possible && self.rng.below(100) < percent {
                let _ = write!(line, ", {option}");
            }
        }
        self.line(&line);
        if self.has_regions {
            let third_gateway = if gateways == 3 { " gateway3" } else { "" };
            self.line("region us: n1 gateway controller1 worker1 cache1");
            self.line("region eu: n2 gateway2 controller2");
            self.line(&format!("region ap: n3 controller3{third_gateway}"));
            self.line("link us | eu latency 3ms");
            self.line("link us | ap latency 4ms");
            self.line("link eu | ap latency 5ms");
        }
    }

    fn schema(&mut self) {
        let mut statements = SCHEMA.to_vec();
        if self.has_async_index {
            statements.insert(2, "create index by_tag on acct (tag) global async");
        }
        self.run(100, "boot", &statements.join("; "));
    }

    fn workload(&mut self) {
        let (mut transactions, mut audits) = (TRANSACTIONS.to_vec(), AUDITS.to_vec());
        let mut parameters =
            vec!["a uniform of 10", "b uniform of 10", "e uniform of 16", "p uniform of 3"];
        if self.isolation == "serializable" {
            parameters.push("d uniform of 3");
            transactions.extend(WRITE_SKEW_TRANSACTIONS);
            audits.push(WRITE_SKEW_AUDIT);
        }
        self.line(&format!(
            "workload 45/s, 6 clients, from {}ms, isolation {}, {}, id unique,\n  {},\n  audit \"{}\"",
            self.start_ms(),
            self.isolation,
            parameters.join(", "),
            transactions.join(",\n  "),
            audits.join("; ")
        ));
    }

    /// A consumer that mirrors the accounts, and up to two other parts.
    fn parts(&mut self) {
        let start_ms = self.start_ms();
        self.line(&format!(
            "at {start_ms}ms consumer m, from acct, poll 150ms, apply \"delete from mirror using \
            deleted d where mirror.id = d.id; insert into mirror select id, bal, email from inserted\""
        ));
        let mut parts: Vec<&str> =
            (0..self.rng.below(3)).map(|_| *pick(&mut self.rng, PARTS)).collect();
        parts.dedup();
        // With local timestamps, a snapshot can have a later commit without an earlier one (a
        // causal reverse), so that design does not promise `consistent-backups`.
        if self.has_local_timestamps() {
            parts.retain(|part| *part != BACKUP);
        }
        // The other parts would keep using the old column.
        if parts.contains(&COLUMN_MIGRATION) {
            parts = vec![COLUMN_MIGRATION];
        }
        for part in parts {
            let at_ms = start_ms + self.rng.below(800);
            self.line(&format!("at {at_ms}ms {part}"));
        }
    }

    /// One client prepares a transfer, and another decides it twice, perhaps in opposite ways.
    fn prepared_transaction(&mut self, number: u64) {
        let (owner, decider) = (format!("p{number}"), format!("q{number}"));
        let (at_ms, isolation) = (self.time_during_faults(), self.isolation);
        let [to, from] =
            *pick(&mut self.rng, &[[number + 1, number + 4], [number + 4, number + 1]]);
        let sql = format!(
            "begin isolation level {isolation}; update pp set v = v + 5 where id = {to}; \
            savepoint q; update pp set v = v + 77 where id = {from}; rollback to q; \
            update pp set v = v - 5 where id = {from}; prepare transaction 'x{number}'"
        );
        self.run(at_ms, &owner, &sql);
        let decision = *pick(&mut self.rng, &["commit", "commit", "rollback"]);
        let decided_at_ms = at_ms + 30 + self.rng.below(570);
        self.run(decided_at_ms, &decider, &format!("{decision} prepared 'x{number}'"));
        self.run(at_ms + 700, &owner, "rollback");
        self.run(at_ms + 900, &decider, &format!("commit prepared 'x{number}'"));
        // Whatever is still prepared after the faults would hold its locks forever.
        for delay_ms in [1_500, 3_500] {
            let at_ms = self.start_ms() + FAULT_PERIOD_MS + delay_ms;
            self.run(at_ms, &format!("fin{number}"), &format!("rollback prepared 'x{number}'"));
        }
    }

    fn resharding_or_ddl(&mut self, number: u64) {
        let (shard, group) = match self.topology {
            ONE_SHARD => (0, 1),
            _ => (self.rng.below(3), 1 + self.rng.below(2)),
        };
        let table = *pick(&mut self.rng, &["acct", "acct", "entry", "kid", "par", "pp"]);
        let run = |sql: &str| format!("admin{number}: run \"{sql}\"");
        let (shard_move, join) = (format!("move s{shard} to g{group}"), format!("join n2{number}"));
        let commands = [
            shard_move.clone(),
            if self.topology == FOUR_MACHINES { format!("drain n{group}") } else { shard_move },
            join.clone(),
            join,
            run("alter cluster add shard"),
            run(&format!("alter cluster split shard s{shard}")),
            run(&format!("alter table {table} isolate tenant {group}")),
            run(&format!("alter table {table} shard by range (id) at (3, 6)")),
            run(&format!("alter table {table} shard by reference")),
            run(&format!("alter cluster merge shard s{group} into s0")),
            run(&format!(
                "alter table {table} shard by range (id) at (3); alter table {table} add shard"
            )),
            run("alter table acct shard by hash (tag), table entry shard by hash (acct)"),
            run("alter table acct shard by hash (email)"),
            run("alter table acct shard by hash (bal)"),
            run("alter table entry shard by hash (acct)"),
            run("alter table kid shard by hash (par)"),
            run("alter table kind shard by hash (id)"),
            run(&format!("create index k{number} on entry (req) global")),
            run(&format!("create unique index u{number} on tick (n) global")),
            run(&format!("alter table entry add column z{number} int default 7")),
        ];
        let (at_ms, command) = (self.time_during_faults(), pick(&mut self.rng, &commands));
        self.line(&format!("at {at_ms}ms {command}"));
    }

    /// A cancellation has to guess the job's number, so it may also hit another job or none.
    fn schema_change(&mut self, number: u64) {
        let sql = pick(&mut self.rng, SCHEMA_CHANGES).replace('#', &number.to_string());
        let at_ms = self.time_during_faults();
        self.run(at_ms, &format!("ddl{number}"), &sql);
        // Cancelling the job of a part would keep that part from meeting its expectations.
        if self.rng.below(100) < 25 && !self.text.contains(COLUMN_MIGRATION) {
            let job = setup_jobs(&self.text) + 1 + self.rng.below(6);
            let cancel_at_ms = at_ms + self.rng.below(100);
            self.run(cancel_at_ms, &format!("cancel{number}"), &format!("cancel job {job}"));
        }
    }

    fn faults(&mut self) {
        // Without replicas, a wiped or corrupted disk would lose data by design.
        let disk_and_clock_faults = if self.is_replicated {
            "crash wipe corrupt full tear jump skew slow"
        } else {
            "crash full tear jump skew slow"
        };
        let choices = [
            "mix",
            "crash pause partition one-way, target leader",
            "crash tear lose duplicate reorder replay",
            "blackout pause slow replay duplicate",
            disk_and_clock_faults,
        ];
        let faults = *pick(&mut self.rng, &choices);
        let (from_ms, until_ms) = (self.start_ms() + 100, self.start_ms() + FAULT_PERIOD_MS);
        self.line(&format!(
            "nemesis {faults}, from {from_ms}ms, every 200ms..700ms, lasting 100ms..1400ms, \
            until {until_ms}ms"
        ));
        self.line(&format!("at {}ms workload off", until_ms + 500));
    }

    /// After a quiet period, no lock or transaction may be left, and all copies must have caught
    /// up.
    fn final_checks(&mut self) {
        let at_ms = self.start_ms() + FAULT_PERIOD_MS + 6_500;
        self.run(
            at_ms,
            "last",
            "update acct set bal = bal; update pp set v = v; update kind set n = n; \
            delete from par; create table fin (id int); select count(*) + 1 from fin",
        );
        self.run(
            at_ms + 1_800,
            "mirror",
            "select count(*) from (select id, bal, email from acct except all select * from mirror \
            union all (select * from mirror except all select id, bal, email from acct)) x",
        );
        if self.has_async_index {
            let lookups: Vec<String> = (1..=10)
                .map(|tag| format!("(select count(*) from acct where tag = {tag})"))
                .collect();
            self.run(at_ms + 1_800, "tags", &format!("select {}", lookups.join(" + ")));
            self.line("expect result(tags) = 10");
        }
        self.run(at_ms + 2_000, "ops", "show jobs");
        self.line(&format!("end {}ms", at_ms + 2_200));
        for expectation in [
            "consistent-tables",
            "consistent-indexes",
            "atomic-commits",
            "cleaned-up",
            "exactly-once-effects",
            "statement-timeouts(last) = 0",
            "result(last) = 1",
            "result(mirror) = 0",
            "consumer-backlog = 0",
        ] {
            self.line(&format!("expect {expectation}"));
        }
    }
}

/// The number of jobs with which a scenario creates its schema.
fn setup_jobs(scenario: &str) -> u64 {
    let setup = scenario.lines().find(|line| line.contains("boot: run")).expect("a set-up");
    setup.matches("create ").count() as u64
}

fn scenario(seed: u64) -> String {
    let mut generator = Generator::new(seed);
    generator.cluster();
    generator.schema();
    generator.workload();
    generator.parts();
    if generator.rng.below(100) < 60 {
        (0..3).for_each(|number| generator.prepared_transaction(number));
    }
    (0..3).for_each(|number| generator.resharding_or_ddl(number));
    (0..SCHEMA_CHANGES_PER_RUN).for_each(|number| generator.schema_change(number));
    generator.faults();
    generator.final_checks();
    generator.text
}

/// The counts of `COVERED_METRICS`, `COVERED_COMMANDS` and `COVERED_JOBS`, in that order.
fn coverage(session: &Session) -> [u64; COVERAGE_COUNTS] {
    let statements = completed_statements(session);
    let successes = COVERED_COMMANDS.map(|tag| {
        let replies = statements.iter().filter_map(|statement| statement.outcome.result.reply());
        replies.filter(|reply| reply.command_tag == tag).count() as u64
    });
    let mut jobs = listed_jobs(session);
    jobs.retain(|job| u64::from(job.id) > setup_jobs(session.text()));
    let ended = COVERED_JOBS.map(|covered| {
        let in_state = jobs.iter().filter(|job| job.state == covered.state);
        in_state.filter(|job| job.description.starts_with(covered.command)).count() as u64
    });
    let counts = [&counters(session, COVERED_METRICS)[..], &successes, &ended].concat();
    counts.try_into().expect("one count for each name")
}

/// An expectation of the scenario must hold outright. The implicit ones of its parts may be
/// untested, and so may `cleaned-up` if the nemesis made the controllers lose a command.
fn problems(session: &Session) -> Vec<String> {
    let is_explicit = |text: &str| session.text().contains(&format!("expect {text}\n"));
    session
        .verdicts()
        .into_iter()
        .filter(|verdict| verdict.holds != Some(true))
        .filter(|verdict| !verdict.is_untested() || is_explicit(&verdict.text))
        .filter(|verdict| !(verdict.is_untested() && verdict.reason.contains("was never executed")))
        .map(|verdict| format!("{}: {}", verdict.text, verdict.reason))
        .chain(unfinished_jobs(session))
        .collect()
}

#[test]
fn all_features_under_faults() {
    let seeds = scale::seeds(30, 1..=2_000);
    let totals = sweep(&seeds, |seed| {
        let session = run_headless(LABS, &scenario(seed));
        let mut violations = problems(&session);
        if let Some(last) = violations.last_mut() {
            let _ = write!(last, "\n{}", session.text());
        }
        SeedReport { counts: coverage(&session), violations }
    });
    if scale::is_replay() {
        return;
    }
    for (name, total) in COVERED_METRICS.iter().chain(&COVERED_COMMANDS).zip(totals) {
        assert!(total > 0, "no run covered `{name}`");
    }
    let job_totals = &totals[COVERAGE_COUNTS - COVERED_JOBS.len()..];
    for (CoveredJobs { command, state, min_per_100_runs }, total) in
        COVERED_JOBS.iter().zip(job_totals)
    {
        let minimum = min_per_100_runs * seeds.len() as u64 / 100;
        assert!(*total >= minimum, "only {total} {command} jobs {state}, instead of {minimum}");
    }
    let [_failed, one_phase_commits, two_phase_commits, ..] = totals;
    let average_commits = (one_phase_commits + two_phase_commits) / seeds.len() as u64;
    assert!(average_commits >= MIN_AVERAGE_COMMITS, "only {average_commits} commits per run");
}
