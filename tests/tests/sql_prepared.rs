//! PREPARE TRANSACTION and READ ONLY DEFERRABLE, in scripts that PostgreSQL also runs.

use harness::postgres::{Client, Server};
use shardlab::base::Rng;
use shardlab::sql::parse::parse;
use shardlab::sql::{Cluster, Dialect, Progress, Reply, SqlResult};
use shardlab_testkit::scale;
use shardlab_testkit_sql::{cluster, rows};

const TABLE: &str =
    "create table t (id int primary key, n int); insert into t values (1, 0), (2, 0), (3, 0)";

/// Steps have the form `session statement > result`; without `> result`, the statement must succeed
/// and return no rows. The statement `?` polls a blocked statement. The result `!` means an error,
/// and `waits` that the statement blocks. Upper-case words are macros: `SUM` sums column `n`,
/// `SET 2` sets `n = 1` in row 2, and `BEGIN` starts a serializable transaction.
const SCRIPTS: [&str; 7] = [
    // A prepared transaction keeps its locks, and any session can commit it, but only once.
    "1 begin; 1 update t set n = 1; 1 prepare transaction 'a'; 1 SUM > 0; 2 update t set n = n + 1 > waits; 1 rollback;
    2 ? > waits; 3 commit prepared 'a'; 2 ?; 1 SUM > 6; 1 commit prepared 'a' > !",
    // A duplicate name is rejected, as is COMMIT PREPARED inside a transaction. That error aborts
    // the transaction, so preparing it as 'b' only rolls it back, and 'b' cannot be committed.
    "1 begin; 1 delete from t; 1 prepare transaction 'a'; 2 begin; 2 insert into t values (4, 4); 2 prepare transaction 'a' > !;
    2 begin; 2 commit prepared 'a' > !; 2 prepare transaction 'b'; 2 commit prepared 'b' > !; 2 rollback prepared 'a'; 1 SUM > 0",
    // Write skew: the transaction that is prepared wins.
    "1 BEGIN; 2 BEGIN; 1 SUM > 0; 2 SUM > 0; 1 SET 1; 2 SET 2; 1 prepare transaction 'a'; 2 commit > !; 2 commit prepared 'a';
    1 SUM > 1",
    // A deferrable reader waits for concurrent serializable writers. Session 1 commits without a
    // conflict, so the reader keeps its original snapshot and does not see the write.
    "1 BEGIN; 1 SET 1; 3 BEGIN read only deferrable; 3 SUM > waits; 1 commit; 3 ? > 0; 3 set transaction read write > !; 3 commit",
    // The read-only anomaly of Fekete, O'Neil and O'Neil. Session 1 missed session 2's write, so it
    // must serialize first. The reader's first snapshot has session 2's write without session 1's,
    // which contradicts that order. The reader therefore takes a new snapshot and sees both.
    "1 BEGIN; 1 SUM > 0; 2 BEGIN; 2 SET 2; 2 commit; 3 BEGIN read only deferrable; 3 SUM > waits; 1 SET 1; 1 commit; 3 ? > 2;
    3 commit",
    // A rollback also ends the wait.
    "1 BEGIN; 1 SET 1; 3 BEGIN read only deferrable; 3 SUM > waits; 1 rollback; 3 ? > 0; 3 commit",
    // The reader does not wait for read-only or non-serializable transactions.
    "1 BEGIN read only; 1 SUM > 0; 2 begin; 2 SET 1; 3 BEGIN read only deferrable; 3 SUM > 0; 1 commit; 2 commit; 3 commit",
];

/// A statement of a script, the session that runs it, and its expected output.
struct Step<'a> {
    session: usize,
    sql: String,
    expected: &'a str,
}

/// Splits a script into its steps.
fn steps(script: &str) -> impl Iterator<Item = Step<'_>> {
    script.split(';').map(str::trim).map(|step| {
        let (sql, expected) = step[2..].split_once(" > ").unwrap_or((&step[2..], ""));
        Step { session: step[..1].parse().expect("a session"), sql: expand_macros(sql), expected }
    })
}

fn expand_macros(sql: &str) -> String {
    sql.replace("SUM", "select sum(n) from t")
        .replace("SET", "update t set n = 1 where id =")
        .replace("BEGIN", "begin isolation level serializable")
}

fn execute(cluster: &mut Cluster, session: usize, sql: &str) -> String {
    let format_reply = |reply: SqlResult<Reply>| {
        reply.map_or("!".into(), |reply| {
            reply.rows.iter().map(|row| row[0].to_text(Dialect::Postgres)).collect()
        })
    };
    if sql == "?" {
        return cluster
            .resume_next_blocked()
            .map_or("waits".into(), |resumed| format_reply(resumed.result));
    }
    let statements = parse(sql, Dialect::Postgres).expect(sql);
    let statement = &statements[0].statement;
    match cluster.start(session as u32, statement) {
        Progress::Done(reply) => format_reply(reply),
        Progress::Blocked => "waits".into(),
    }
}

/// PostgreSQL fails in each case too, although it has another reason for the first.
#[test]
fn failed_end_of_a_block_rolls_back_its_rows_and_variables() {
    let child = "create table child (id int references t deferrable initially deferred)";
    let cases = [
        ("insert into child values (9)", "prepare transaction 'new'"),
        ("insert into child values (9)", "commit"),
        ("update t set n = 1", "prepare transaction 'taken'"),
    ];
    for (write, ending) in cases {
        let mut cluster = cluster(3, &format!("{TABLE}; {child}"));
        let script = format!(
            "1 set application_name = 'before'; 2 begin; 2 prepare transaction 'taken';
            1 begin; 1 set application_name = 'during'; 1 {write}; 1 savepoint s; 1 {ending} > !;
            1 select count(*) from child > 0; 1 SUM > 0; 1 show application_name > before"
        );
        for Step { session, sql, expected } in steps(&script) {
            assert_eq!(execute(&mut cluster, session, &sql), expected, "{sql} in {script}");
        }
    }
}

#[test]
fn scripts_give_expected_results() {
    for (script, shards) in SCRIPTS.into_iter().flat_map(|script| [(script, 1), (script, 3)]) {
        let mut cluster = cluster(shards, TABLE);
        for Step { session, sql, expected } in steps(script) {
            assert_eq!(
                execute(&mut cluster, session, &sql),
                expected,
                "{session} {sql} in {script}"
            );
        }
        assert!(cluster.is_idle(), "{script}");
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn scripts_match_postgres() {
    let Some(server) = Server::start_or_skip() else { return };
    // Client 0 creates the table and watches for waits; the others are the scripts' sessions.
    let mut clients = [(); 4].map(|()| Client::open(&server));
    for script in SCRIPTS {
        clients[0].query(&format!("drop table if exists t; {TABLE};"));
        for Step { session, sql, expected } in steps(script) {
            let (client, mut output) = (&mut clients[session], Vec::new());
            if sql != "?" {
                client.send(&format!("{sql};"));
            }
            if expected == "waits" {
                let wait_event_query = format!(
                    "select wait_event from pg_stat_activity where pid = {};",
                    client.pid()
                );
                let is_blocked = |_| {
                    matches!(
                        &*clients[0].query(&wait_event_query).concat(),
                        "SafeSnapshot" | "transactionid"
                    )
                };
                // Poll until the backend waits for a safe snapshot or for another transaction.
                assert!((0..20_000).any(is_blocked), "{sql} in {script}");
                continue;
            }
            assert!(
                client.read_response(&mut output, std::time::Duration::from_secs(20)),
                "{sql} in {script}"
            );
            output.retain(|line| !line.starts_with("WARNING"));
            let output = output.concat();
            assert_eq!(
                if output.starts_with("ERROR") { "!" } else { &output },
                expected,
                "{sql} in {script}"
            );
        }
    }
}

/// Three transactions each read the row that the next writes. If all read 0 and commit, there is no
/// serial order.
#[test]
fn commit_prepared_never_fails_and_dependency_cycles_never_commit() {
    let (template, mut attempted_cycles) = (cluster(/* shards */ 3, TABLE), 0);
    // The larger count applies in the full test tier.
    let runs = scale::count(300, 1_500);
    for seed in 0..runs {
        let (mut rng, mut cluster) = (Rng::derive(seed, /* stream */ 3), template.clone());
        let scripts = [1, 2, 3].map(|id| {
            let end = if rng.below(4) == 0 {
                "commit".into()
            } else {
                format!("prepare transaction '{id}';commit prepared '{id}'")
            };
            expand_macros(&format!("BEGIN;SUM where id = {};SET {id};{end}", id % 3 + 1))
        });
        // Each session's statements are reversed, so that `pop` yields the next one.
        let mut remaining = scripts.each_ref().map(|script| script.rsplit(';').collect::<Vec<_>>());
        let mut initial_value_reads = 0;
        while remaining.iter().any(|steps| !steps.is_empty()) {
            let index = rng.below(3) as usize;
            let Some(sql) = remaining[index].pop() else { continue };
            let result = execute(&mut cluster, index + 1, sql);
            initial_value_reads += u32::from(result == "0");
            if result == "!" {
                assert!(!sql.starts_with("commit prepared"), "seed {seed}");
                remaining[index] = vec!["rollback"];
            }
        }
        // Each transaction sets one row to 1, so the sum is the number of commits. At least one
        // must commit, but not all three if they form a cycle.
        let commit_count = rows(&mut cluster, "select sum(n) from t");
        assert!(
            commit_count != ["0"] && (initial_value_reads < 3 || commit_count != ["3"]),
            "seed {seed}: {commit_count:?}"
        );
        attempted_cycles += u32::from(initial_value_reads == 3);
    }
    // Coverage: enough runs must attempt a cycle for the check above to mean something.
    assert!(u64::from(attempted_cycles) > runs / 15, "{attempted_cycles}");
}
