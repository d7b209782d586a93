//! Random statements over a few rows, so that concurrent sessions conflict often.

use shardlab_base::Rng;

/// Creates and fills the table `test`.
pub const CREATE_TEST_TABLE: &str =
    "create table test (id int primary key, value int, code int unique);
    insert into test values (1, 10, 1), (2, 20, 2), (3, 30, 3);";

/// Creates `child`, whose column `up` references its parent row in `test`. Replace the placeholder
/// "RULES" with one of [`REFERENTIAL_ACTIONS`].
pub const CREATE_CHILD_TABLE: &str =
    "create table child (id int primary key, up int references test RULES);
    insert into child values (1, 1), (2, 1), (3, 2), (4, null);";

pub const REFERENTIAL_ACTIONS: [&str; 4] = [
    "",
    "on delete cascade on update cascade",
    "on delete set null on update cascade",
    "on delete cascade on update set null",
];

/// Selects each row of `child` as one string.
pub const SELECT_CHILD_ROWS: &str = "select id || '=' || coalesce(up, 0) from child";

/// Selects each row of `test` as one string.
pub const SELECT_TEST_ROWS: &str =
    "select id || '=' || value || '/' || coalesce(code, 0) from test";

fn condition(rng: &mut Rng) -> String {
    match rng.below(8) {
        0 => String::from("true"),
        1 => format!("value = {}", 10 * rng.between(1, 4)),
        2 => format!("value % {} = 0", rng.between(3, 4)),
        3 => format!("code = {}", rng.between(1, 5)),
        4 => format!("id in ({}, {})", rng.between(1, 2), rng.between(3, 4)),
        _ => format!("id = {}", rng.between(1, 4)),
    }
}

/// A random statement on `test`.
pub fn statement(rng: &mut Rng) -> String {
    let returning = "returning id || '=' || value || '/' || coalesce(code, 0)";
    let filter = condition(rng);
    let (id, value) = (rng.between(1, 6), 10 * rng.between(1, 4));
    let code = rng.between(1, 7);
    match rng.below(16) {
        0..=3 => format!("{SELECT_TEST_ROWS} where {filter}"),
        4 | 5 => {
            let strength = ["update", "no key update", "share", "key share"][rng.below(4) as usize];
            let wait_policy = ["", "", " nowait", " skip locked"][rng.below(4) as usize];
            format!("{SELECT_TEST_ROWS} where {filter} for {strength}{wait_policy}")
        }
        6 | 7 => format!("update test set value = value + 5 where {filter} {returning}"),
        8 | 9 => format!("update test set value = {value} where {filter} {returning}"),
        10 => format!("update test set code = {code} where id = {id} {returning}"),
        11 => format!("delete from test where {filter} {returning}"),
        12 | 13 => format!("insert into test values ({id}, {value}, {code}) {returning}"),
        14 => {
            format!(
                "insert into test values ({id}, {value}, {code}) on conflict do nothing {returning}"
            )
        }
        _ => format!(
            "insert into test values ({id}, {value}, {id}) on conflict (id) do update set value = test.value + 1 {returning}"
        ),
    }
}

/// A random statement that exercises the foreign key from `child` to `test`.
pub fn foreign_key_statement(rng: &mut Rng) -> String {
    let (id, parent_id) = (rng.between(1, 6), rng.between(1, 5));
    let returning = "returning id || '=' || coalesce(up, 0)";
    match rng.below(14) {
        0 | 1 => format!("{SELECT_TEST_ROWS} where id = {parent_id}"),
        2 => SELECT_CHILD_ROWS.into(),
        3 => format!("{SELECT_CHILD_ROWS} where up = {parent_id}"),
        4 | 5 => format!("insert into child values ({id}, {parent_id}) {returning}"),
        6 | 7 => format!("update child set up = {parent_id} where id = {id} {returning}"),
        8 => format!("delete from child where up = {parent_id} {returning}"),
        9 => format!("delete from test where id = {parent_id} returning id || '=' || value"),
        10 => {
            format!("update test set id = {id} where id = {parent_id} returning id || '=' || value")
        }
        11 => format!(
            "update test set value = value + 1 where id = {parent_id} returning id || '=' || value"
        ),
        12 => format!("insert into test values ({id}, 10, {id}) returning id || '=' || value"),
        _ => {
            let strength = ["update", "no key update", "share", "key share"][rng.below(4) as usize];
            format!("{SELECT_TEST_ROWS} where id = {parent_id} for {strength}")
        }
    }
}

/// Rewrites the DDL in `tables` to give `test` global indexes (sharded by the indexed column), one
/// of which replaces the `unique` constraint. This must not change any query's result.
pub fn with_global_indexes(tables: &str) -> String {
    let indexes = "code int); create unique index by_code on test (code) global; create index by_value on test (value) global;";
    tables.replace("code int unique);", indexes)
}
