//! Mutated statements never cause a panic or an internal error.
//!
//! `cluster(n, sql)` creates a cluster of `n` shards and runs `sql` on it. The numbers passed to
//! `Rng::derive` and the generators are arbitrary seeds. `work_limit` caps the rows that a node may
//! process per statement.

use shardlab_base::Rng;
use shardlab_sql::{Cluster, Dialect, Settings, SqlState};
use shardlab_test_scale as scale;
use shardlab_testkit_sql::{cluster, random, typed};

fn input_count() -> u64 {
    let (quick_run, full_run) = (1_000, 4_000);
    scale::count(quick_run, full_run)
}

/// Tokens to splice into generated statements.
const TOKENS: [&str; 40] = [
    "(",
    ")",
    ",",
    ";",
    "'",
    "\"",
    "--",
    "/*",
    "*/",
    "$$",
    "$1",
    "::",
    "NOT",
    "NULL",
    "SELECT",
    "FROM",
    "WHERE",
    "x'0",
    "1e999",
    "9223372036854775808",
    "-",
    "é",
    "\u{0}",
    "🦀",
    "CASE",
    "END",
    "OVER",
    "GROUP BY",
    "ORDER BY",
    "LIMIT",
    "IN",
    "IS",
    "DISTINCT",
    "UNION",
    "VALUES",
    "*",
    "t1",
    "0",
    "%",
    "||",
];

#[test]
fn mutated_queries_do_not_panic() {
    let mut rng = Rng::derive(4, 4);
    let mut generator = random::QueryGenerator::new(99);
    let mut clusters = [Dialect::Sqlite, Dialect::Postgres].map(|dialect| {
        Cluster::new(Settings { shards: 3, dialect, work_limit: 100_000, ..Settings::default() })
    });
    for statement in generator.setup_statements() {
        for cluster in &mut clusters {
            assert_eq!(cluster.run(&statement).err(), None, "{statement}");
        }
    }
    let (mut accepted, mut rejected) = (0, 0);
    for _ in 0..input_count() {
        let query = generator.next_query().sql;
        let mut tokens: Vec<&str> = query.split_inclusive([' ', '(', ',']).collect();
        // Generated column references start with a table alias such as `x1`.
        let is_operand =
            |token: &&str| token.starts_with(|ch: char| ch == 'x' || ch.is_ascii_digit());
        for _ in 0..=rng.below(2) {
            let (pos, other_pos) =
                (rng.below(tokens.len() as u64) as usize, rng.below(tokens.len() as u64) as usize);
            match rng.below(12) {
                0 => tokens.swap(pos, other_pos),
                1 if tokens.len() > 1 => drop(tokens.remove(pos)),
                2 => tokens.insert(pos, tokens[other_pos]),
                3 => tokens.insert(pos, TOKENS[rng.below(TOKENS.len() as u64) as usize]),
                // Swapping operands keeps the syntax valid, which exercises the later phases.
                _ if is_operand(&tokens[pos]) && is_operand(&tokens[other_pos]) => {
                    tokens.swap(pos, other_pos);
                }
                _ => {}
            }
        }
        let text = tokens.concat();
        for cluster in &mut clusters {
            match cluster.run(&text) {
                Ok(_) => accepted += 1,
                Err(error) => {
                    let rendered = error.render(&text);
                    assert_ne!(error.state, SqlState::InternalError, "{text}\n{rendered}");
                    rejected += 1;
                }
            }
        }
    }
    // Guard against a vacuous run in which the parser rejects everything.
    assert!(
        accepted > input_count() / 8 && rejected > input_count() / 8,
        "{accepted} accepted, {rejected} rejected"
    );
}

/// Statements that the generators do not produce.
const EXTRA_STATEMENTS: [&str; 9] = [
    "create unique index i on t1 ( a , s ) where 6 / b > 1 global",
    "alter table t2 shard by ( a , b ) colocate with t1",
    "alter table t1 drop column b",
    "alter table t1 add column c int default 1 check ( c > a )",
    "begin isolation level serializable read only deferrable",
    "begin ; delete from t1 where a = 1 ; prepare transaction 'x'",
    "commit prepared 'x'",
    "rollback prepared 'x'",
    "select timestamp with time zone '9999-12-31 23:00 -0é' , timestamptz '0001-01-01 00:00 +15'",
];

#[test]
fn mutated_writes_do_not_panic() {
    let (mut accepted, mut rejected) = (0, 0);
    for seed in 0..input_count() / 100 {
        let mut generator = typed::StatementGenerator::new(seed);
        let mut cluster = cluster(5, "set semi_join = on; set eager_aggregate = on");
        typed::TABLES
            .map(|table| generator.setup_statements(table))
            .concat()
            .iter()
            .for_each(|statement| drop(cluster.run(statement)));
        for iteration in 0..40 {
            let text = match iteration % 4 {
                0 => format!(
                    "rollback; alter table t1 shard by {}",
                    generator.choose(&typed::SHARDINGS)
                ),
                1 => generator.choose(&EXTRA_STATEMENTS).to_owned(),
                2 => generator.next_dml(),
                _ => generator.next_query().sql,
            };
            let mut tokens: Vec<&str> = text.split_inclusive([' ', '(', ',']).collect();
            let pos = generator.choose(&(0..tokens.len()).collect::<Vec<_>>());
            // Keep the token, delete it, or replace it with one from the statement or `TOKENS`.
            let replacements =
                [tokens[pos], "", generator.choose(&tokens), generator.choose(&TOKENS)];
            tokens[pos] = generator.choose(&replacements);
            let text = tokens.concat();
            match cluster.run(&text) {
                Ok(_) => accepted += 1,
                Err(error) => {
                    let rendered = error.render(&text);
                    assert_ne!(error.state, SqlState::InternalError, "{text}\n{rendered}");
                    rejected += 1;
                }
            }
        }
    }
    assert!(
        accepted > input_count() / 20 && rejected > input_count() / 20,
        "{accepted} accepted, {rejected} rejected"
    );
}

#[test]
fn mutated_ddl_does_not_panic() {
    let statements = [
        "alter table t add column c int default 1 check ( c > b )",
        "alter table t drop column a",
        "alter table t shard by hash ( b ) using vitess_hash",
        "alter table t shard by reference",
        "create unique index i on t ( b , a ) global async",
        "create index j on t ( a ) global",
        "drop index j",
        "refresh index i",
        "copy t ( a , b ) from csv '1,2'",
        "update t set b = zipf ( a , 9223372036854775807 , 0 ) % 9 where a = 1",
        "explain ( analyze , format json ) select stddev ( a ) , approx_count_distinct ( b ) from t where b = 2",
        "select var_pop ( a ) over ( ) , uniform ( b , -9223372036854775808 , 1 ) from t where a = null",
        "set join_strategy = lookup",
        "alter cluster add shard",
        "alter cluster split shard s1",
        "alter cluster cancel resharding",
        "alter table t shard by range ( a ) at ( 1 )",
        "alter table t split at 2",
        "alter table t isolate tenant null",
        "create changefeed f for table t",
        "fetch changes from f",
        "fetch changes from f after '1.4294967295'",
        "drop changefeed f",
    ];
    let vocabulary: Vec<&str> =
        statements.iter().flat_map(|statement| statement.split(' ')).collect();
    let (mut rng, mut accepted) = (Rng::derive(16, 1), 0);
    let mut random_index = |count: usize| rng.below(count as u64) as usize;
    for _ in 0..input_count() / 20 {
        let mut cluster = cluster(
            3,
            "create table t (id serial primary key, a int, b int); insert into t values (1, 1, 0)",
        );
        for _ in 0..20 {
            let mut text: Vec<&str> =
                statements[random_index(statements.len())].split(' ').collect();
            // Half of the positions are out of range, which leaves the statement intact.
            let pos = random_index(2 * text.len());
            if let Some(token) = text.get_mut(pos) {
                // A one-character token may be a column name, in which case another column often
                // keeps the statement valid.
                *token = if token.len() == 1 {
                    ["a", "b", "c", "id"][random_index(4)]
                } else {
                    vocabulary[random_index(vocabulary.len())]
                };
            }
            match cluster.run(&text.join(" ")) {
                Ok(_) => accepted += 1,
                Err(error) => {
                    // "does not exist on this shard" would mean that DDL left a shard's tables out
                    // of step with the catalog.
                    assert!(!error.message.contains("does not exist on this"), "{text:?}");
                    assert_ne!(error.state, SqlState::InternalError, "{text:?}");
                }
            }
        }
    }
    assert!(accepted > input_count() / 4, "{accepted}");
}
