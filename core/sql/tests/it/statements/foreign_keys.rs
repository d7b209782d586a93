//! Foreign key checks and referential actions.
//!
//! A layout is a shard count with a default sharding. In expected rows, `-` is NULL.

use super::{assert_on_all_layouts, query_rows};
use shardlab_sql::Cluster;
use shardlab_sql_query::{DefaultSharding, Settings};
use shardlab_sql_value::{Dialect, SqlState};

const SHOP: &str = "
    CREATE TABLE customers (id INT PRIMARY KEY, name TEXT);
    CREATE TABLE orders (id INT PRIMARY KEY, customer INT REFERENCES customers ON DELETE CASCADE ON UPDATE CASCADE);
    CREATE TABLE lines (id INT PRIMARY KEY, orderid INT, FOREIGN KEY (orderid) REFERENCES orders (id) ON DELETE SET NULL);
    CREATE TABLE bills (id INT PRIMARY KEY, customer INT REFERENCES customers);
    INSERT INTO customers VALUES (1, 'a'), (2, 'b'), (3, 'c');
    INSERT INTO orders VALUES (10, 1), (11, 1), (12, 2), (13, NULL);
    INSERT INTO lines VALUES (100, 10), (101, 11), (102, 12);
    INSERT INTO bills VALUES (1000, 3);
";

#[test]
fn violations_are_rejected() {
    let violations = [
        ("INSERT INTO orders VALUES (14, 3), (15, 4)", "orders_customer_fkey"),
        ("UPDATE orders SET customer = 9 WHERE id = 10", "orders_customer_fkey"),
        ("DELETE FROM customers", "bills_customer_fkey"),
        ("UPDATE customers SET id = 7 WHERE id = 3", "bills_customer_fkey"),
        ("DROP TABLE customers", "table \"bills\" references it"),
        (
            "CREATE TABLE t (a INT REFERENCES customers (name))",
            "no unique constraint matching given keys",
        ),
    ];
    for shards in [1, 3] {
        for (label, default_sharding) in DefaultSharding::ALL {
            let mut cluster =
                Cluster::new(Settings { shards, default_sharding, ..Settings::default() });
            cluster.run(SHOP).unwrap_or_else(|error| panic!("{}", error.render(SHOP)));
            for (statement, expected) in violations {
                let error = cluster.run(statement).expect_err(statement);
                assert!(
                    error.message.contains(expected),
                    "{label}: {statement}: {}",
                    error.message
                );
            }
            assert_eq!(query_rows(&mut cluster, "SELECT count(*) FROM orders"), ["4"]);
            assert_eq!(query_rows(&mut cluster, "SELECT count(*) FROM customers"), ["3"]);
        }
    }
}

#[test]
fn cascade_and_set_null() {
    assert_on_all_layouts(
        SHOP,
        "DELETE FROM customers WHERE id = 1; SELECT id, coalesce(orderid, 0) FROM lines ORDER BY id",
        &["100 0", "101 0", "102 12"],
    );
    assert_on_all_layouts(
        SHOP,
        "UPDATE customers SET id = id + 20 WHERE id < 3; SELECT id, customer FROM orders ORDER BY id",
        &["10 21", "11 21", "12 22", "13 -"],
    );
    assert_on_all_layouts(
        "CREATE TABLE tree (id INT PRIMARY KEY, parent INT REFERENCES tree ON DELETE CASCADE);
         INSERT INTO tree VALUES (1, NULL), (2, 1), (3, 2), (4, 3), (5, 1), (6, NULL)",
        "DELETE FROM tree WHERE id = 2; SELECT id FROM tree ORDER BY id",
        &["1", "5", "6"],
    );
}

#[test]
fn a_child_of_another_type_finds_and_keeps_its_parent() {
    for (dialect, setup, violation) in [
        (
            Dialect::Postgres,
            "CREATE TABLE p (a NUMERIC PRIMARY KEY); INSERT INTO p VALUES (1);
            CREATE TABLE c (a INT REFERENCES p ON UPDATE CASCADE); INSERT INTO c VALUES (1)",
            "UPDATE p SET a = 1.2",
        ),
        (
            Dialect::Postgres,
            "CREATE TABLE p (a CHAR(3) PRIMARY KEY); INSERT INTO p VALUES ('a');
            CREATE TABLE c (a TEXT); INSERT INTO c VALUES ('a ');
            ALTER TABLE c ADD FOREIGN KEY (a) REFERENCES p",
            "DELETE FROM p",
        ),
        (
            Dialect::Sqlite,
            "CREATE TABLE p (a INT PRIMARY KEY); INSERT INTO p VALUES (1);
            CREATE TABLE c (a TEXT REFERENCES p); INSERT INTO c VALUES ('01'), ('001')",
            "DELETE FROM p",
        ),
    ] {
        let mut cluster = super::cluster(3, dialect);
        cluster.run(setup).expect(setup);
        assert_eq!(cluster.run(violation).expect_err(setup).state, SqlState::ForeignKeyViolation);
    }
}
