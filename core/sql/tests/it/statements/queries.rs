//! Query results in the PostgreSQL dialect. `assert_on_all_layouts` runs a setup script and a query
//! on several shard counts and sharding rules (hash, range and so on), expecting the same rows.
//!
//! An expected row lists its values separated by spaces, with `-` for NULL and `t` for true.

use super::assert_on_all_layouts;

const SHOP: &str = "
    CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT NOT NULL, country TEXT);
    CREATE TABLE orders (id INTEGER PRIMARY KEY, user_id INTEGER, amount INTEGER, status TEXT DEFAULT 'new');
    INSERT INTO users VALUES (1, 'Ann', 'de'), (2, 'Bob', 'fr'), (3, 'Cid', NULL), (4, 'Dot', 'de');
    INSERT INTO orders VALUES (10, 1, 50, 'paid'), (11, 1, 70, 'open'), (12, 2, 20, 'paid'), (13, 9, 5, 'paid');
    INSERT INTO orders (id, user_id, amount) VALUES (14, 3, NULL), (15, NULL, 8);
";

#[test]
fn joins_of_every_kind() {
    let assert_rows = |query: &str, rows: &[&str]| assert_on_all_layouts(SHOP, query, rows);
    assert_rows(
        "SELECT u.name, o.id FROM users u JOIN orders o ON o.user_id = u.id ORDER BY o.id",
        &["Ann 10", "Ann 11", "Bob 12", "Cid 14"],
    );
    assert_rows(
        "SELECT u.name, o.id FROM users u LEFT JOIN orders o ON o.user_id = u.id AND o.status = 'paid' ORDER BY 1",
        &["Ann 10", "Bob 12", "Cid -", "Dot -"],
    );
    assert_rows(
        "SELECT u.name, o.id FROM users u RIGHT JOIN orders o ON o.user_id = u.id ORDER BY 2",
        &["Ann 10", "Ann 11", "Bob 12", "- 13", "Cid 14", "- 15"],
    );
    assert_rows(
        "SELECT u.id, o.id FROM users u FULL JOIN orders o ON o.user_id = u.id ORDER BY 1, 2",
        &["1 10", "1 11", "2 12", "3 14", "4 -", "- 13", "- 15"],
    );
    assert_rows("SELECT count(*) FROM users CROSS JOIN orders", &["24"]);
    assert_rows(
        "SELECT * FROM (VALUES (1, 'a'), (2, 'b')) AS x (id, word) JOIN users USING (id) ORDER BY id",
        &["1 a Ann de", "2 b Bob fr"],
    );
    assert_rows(
        "SELECT id, x.w, y.w FROM (VALUES (1, 'a'), (2, 'b')) x (id, w) FULL JOIN (VALUES (2, 'c'), (3, 'd')) y (id, w) \
         USING (id) ORDER BY id",
        &["1 a -", "2 b c", "3 - d"],
    );
}

#[test]
fn three_valued_logic() {
    let assert_rows = |query: &str, rows: &[&str]| assert_on_all_layouts(SHOP, query, rows);
    assert_rows("SELECT name FROM users WHERE country <> 'de' ORDER BY 1", &["Bob"]);
    assert_rows(
        "SELECT name FROM users WHERE NOT (country = 'de') OR country IS NULL ORDER BY 1",
        &["Bob", "Cid"],
    );
    // One order has a NULL `user_id`, so NOT IN is never true.
    assert_rows("SELECT id FROM users WHERE id NOT IN (SELECT user_id FROM orders)", &[]);
    assert_rows(
        "SELECT id FROM users WHERE id NOT IN (SELECT user_id FROM orders WHERE user_id > 0) ORDER BY 1",
        &["4"],
    );
    assert_rows("SELECT country FROM users ORDER BY country DESC, id", &["-", "fr", "de", "de"]);
    assert_rows(
        "SELECT country FROM users ORDER BY country NULLS FIRST, id",
        &["-", "de", "de", "fr"],
    );
    assert_rows(
        "SELECT NULL = NULL, NULL IS NOT DISTINCT FROM NULL, 1 IN (2, NULL), 1 IN (1, NULL)",
        &["- t - t"],
    );
}

#[test]
fn grouping_and_aggregates() {
    let assert_rows = |query: &str, rows: &[&str]| assert_on_all_layouts(SHOP, query, rows);
    assert_rows(
        "SELECT status, count(*), count(amount), sum(amount), min(amount), avg(amount) FROM orders GROUP BY status ORDER BY 1",
        &[
            "new 2 1 8 8 8.0000000000000000",
            "open 1 1 70 70 70.0000000000000000",
            "paid 3 3 75 5 25.0000000000000000",
        ],
    );
    assert_rows("SELECT count(*), sum(amount), max(amount) FROM orders WHERE id < 0", &["0 - -"]);
    assert_rows("SELECT count(DISTINCT country), count(DISTINCT id) FROM users", &["2 4"]);
    assert_rows("SELECT country FROM users GROUP BY country HAVING count(*) > 1", &["de"]);
    assert_rows(
        "SELECT count(*) FILTER (WHERE status = 'paid'), string_agg(status, '+') FROM orders WHERE amount > 7 AND id < 14",
        &["2 paid+open+paid"],
    );
    // `u.name` needs no grouping, since the primary key `u.id` determines it.
    assert_rows(
        "SELECT u.name, sum(o.amount) FROM users u JOIN orders o ON u.id = o.user_id GROUP BY u.id ORDER BY 1",
        &["Ann 120", "Bob 20", "Cid -"],
    );
    assert_rows(
        "SELECT amount / 30, count(*) FROM orders GROUP BY amount / 30 ORDER BY 1",
        &["0 3", "1 1", "2 1", "- 1"],
    );
}

#[test]
fn subqueries_and_set_operations() {
    let assert_rows = |query: &str, rows: &[&str]| assert_on_all_layouts(SHOP, query, rows);
    assert_rows(
        "SELECT name, (SELECT sum(amount) FROM orders o WHERE o.user_id = u.id) FROM users u ORDER BY u.id",
        &["Ann 120", "Bob 20", "Cid -", "Dot -"],
    );
    assert_rows(
        "SELECT name FROM users u WHERE EXISTS (SELECT 1 FROM orders o WHERE o.user_id = u.id AND amount > 30)",
        &["Ann"],
    );
    assert_rows("SELECT id FROM orders WHERE amount = (SELECT max(amount) FROM orders)", &["11"]);
    assert_rows(
        "WITH big AS (SELECT * FROM orders WHERE amount >= 20), per_user AS (SELECT user_id, count(*) AS n FROM big GROUP BY 1) \
         SELECT name, n FROM per_user JOIN users ON id = user_id ORDER BY 1",
        &["Ann 2", "Bob 1"],
    );
    assert_rows(
        "SELECT id FROM users UNION SELECT user_id FROM orders EXCEPT SELECT 2 ORDER BY 1",
        &["1", "3", "4", "9", "-"],
    );
    // INTERSECT binds tighter than UNION.
    assert_rows("SELECT 1 UNION ALL SELECT 2 INTERSECT SELECT 3", &["1"]);
}

#[test]
fn window_functions() {
    let assert_rows = |query: &str, rows: &[&str]| assert_on_all_layouts(SHOP, query, rows);
    assert_rows(
        "SELECT id, row_number() OVER (ORDER BY id DESC), sum(amount) OVER (PARTITION BY status ORDER BY id), \
         lag(id) OVER (PARTITION BY status ORDER BY id), count(*) OVER () FROM orders ORDER BY id",
        &[
            "10 6 50 - 6",
            "11 5 70 - 6",
            "12 4 70 10 6",
            "13 3 75 12 6",
            "14 2 - - 6",
            "15 1 8 14 6",
        ],
    );
    assert_rows(
        "SELECT country, count(*), rank() OVER (ORDER BY count(*) DESC) FROM users GROUP BY country ORDER BY 3, 1",
        &["de 2 1", "fr 1 2", "- 1 2"],
    );
    assert_rows(
        "SELECT i, ntile(3) OVER (ORDER BY i) FROM generate_series(1, 7) AS i ORDER BY i",
        &["1 1", "2 1", "3 1", "4 2", "5 2", "6 3", "7 3"],
    );
}

#[test]
fn limit_and_offset() {
    // 37 and 1000 are coprime, so `v` is a permutation of 1 to 999.
    let setup = "CREATE TABLE t (id INTEGER PRIMARY KEY, v INTEGER); \
                INSERT INTO t SELECT i, i * 37 % 1000 FROM generate_series(1, 999) AS i;";
    assert_on_all_layouts(setup, "SELECT v FROM t ORDER BY v DESC LIMIT 3", &["999", "998", "997"]);
    assert_on_all_layouts(setup, "SELECT v FROM t ORDER BY v LIMIT 2 OFFSET 500", &["501", "502"]);
    assert_on_all_layouts(
        setup,
        "SELECT count(*), sum(v) FROM t WHERE id BETWEEN 100 AND 199 OR id IN (1, 2, 2000)",
        &["102 51261"],
    );
}
