//! Tests the translation of other databases' schemas into our own ("native") SQL dialect.
//!
//! In that dialect, `shard by reference` copies a table to every shard, and a `global` index spans
//! all shards. `needs_import` detects text in another dialect. Some tests start with the
//! unsupported `create extension` only so that it returns true.

use crate::{import_schema, needs_import};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_sql::Cluster;
use shardlab_sql_query::Settings;

/// The generated script and the rendered warnings.
struct Imported {
    text: String,
    warnings: Vec<String>,
}

/// Imports `text`, and checks that the result runs on three shards.
fn import_and_run(text: &str) -> Imported {
    assert!(needs_import(text), "{text}");
    let imported = import_schema(text);
    let mut cluster = Cluster::new(Settings { shards: 3, ..Settings::default() });
    if let Err(error) = cluster.run(&imported.sql) {
        panic!("{}", error.render(&imported.sql));
    }
    assert!(!needs_import(&imported.sql), "{}", imported.sql);
    let warnings = imported.warnings.iter().map(crate::ImportWarning::render).collect();
    Imported { text: imported.sql, warnings }
}

fn assert_contains_all(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part} is missing in\n{text}");
    }
}

const DUMP: &str = r#"--
-- PostgreSQL database dump
--

\restrict abc

SET statement_timeout = 0;
SELECT pg_catalog.set_config('search_path', '', false);

CREATE TYPE public.state AS ENUM (
    'new',
    'paid'
);

CREATE FUNCTION public.touch() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ begin new.at = now(); return new; end; $$;

CREATE TABLE public.lines (
    "orderId" bigint NOT NULL,
    line_number integer NOT NULL,
    price numeric(10,2) DEFAULT 0.00 NOT NULL,
    CONSTRAINT lines_price_check CHECK ((price >= (0)::numeric))
);

ALTER TABLE public.lines OWNER TO shop;

CREATE TABLE public.orders (
    id bigint NOT NULL,
    state public.state DEFAULT 'new'::public.state NOT NULL,
    delivery character varying(20) DEFAULT 'post'::character varying,
    at timestamp with time zone DEFAULT now() NOT NULL,
    "order" integer DEFAULT '-1'::integer,
    CONSTRAINT delivery_check CHECK (((delivery)::text = ANY ((ARRAY['post'::character varying, 'shop'::character varying])::text[])))
);

CREATE SEQUENCE public.orders_id_seq START WITH 1;
ALTER TABLE ONLY public.orders ALTER COLUMN id SET DEFAULT nextval('public.orders_id_seq'::regclass);

CREATE VIEW public.expensive_lines AS
 SELECT o.id, l.price
   FROM (public.orders o
     JOIN public.lines l ON ((l."orderId" = o.id)))
  WHERE (l.price > (100)::numeric);

ALTER TABLE ONLY public.lines
    ADD CONSTRAINT lines_pkey PRIMARY KEY ("orderId", line_number);
ALTER TABLE ONLY public.orders
    ADD CONSTRAINT orders_pkey PRIMARY KEY (id);
CREATE INDEX orders_at ON public.orders USING btree (at DESC);
CREATE INDEX orders_delivery ON public.orders USING btree (lower((delivery)::text));
CREATE TRIGGER t BEFORE UPDATE ON public.orders FOR EACH ROW EXECUTE FUNCTION public.touch();
ALTER TABLE ONLY public.lines
    ADD CONSTRAINT lines_order FOREIGN KEY ("orderId") REFERENCES public.orders(id) ON DELETE CASCADE;
"#;

#[test]
fn imports_pg_dump() {
    let Imported { text, warnings } = import_and_run(DUMP);
    assert_eq!(
        text,
        r#"create type state as enum('new', 'paid');
create sequence orders_id_seq start with 1;
create table orders (
  id bigint default (nextval('orders_id_seq')) primary key,
  state state default 'new' not null,
  delivery varchar(20) default 'post',
  at timestamptz default (now()) not null,
  "order" integer default '-1',
  constraint delivery_check check ((delivery)::text in ('post'::varchar, 'shop'::varchar))
);
create index orders_at on orders (at);
create index orders_delivery on orders (lower((delivery)::text));
create table lines (
  "orderId" bigint not null,
  line_number integer not null,
  price numeric(10, 2) default 0.00 not null,
  primary key ("orderId", line_number),
  constraint lines_price_check check (price >= (0)::numeric),
  constraint lines_order foreign key ("orderId") references orders (id) on delete cascade
);
create view expensive_lines as select o.id, l.price from (orders o join lines l on ((l."orderId" = o.id))) where (l.price > (100)::numeric);
"#
    );
    let warnings = warnings.join("\n");
    assert_contains_all(
        &warnings,
        &[
            "line 7: SET: ownership, privileges, comments and settings are ignored",
            "line 15: touch: CREATE FUNCTION is not supported",
            "line 52: t: CREATE TRIGGER is not supported",
        ],
    );
}

#[test]
fn partitions_determine_sharding() {
    let Imported { text, warnings } = import_and_run(
        "CREATE TABLE public.bills (id integer NOT NULL, placed date NOT NULL) PARTITION BY RANGE (placed);
         CREATE TABLE public.b3 (id integer NOT NULL, placed date NOT NULL);
         CREATE TABLE public.b1 (id integer NOT NULL, placed date NOT NULL);
         CREATE TABLE b2 PARTITION OF bills FOR VALUES FROM ('2024-01-01') TO ('2025-01-01');
         ALTER TABLE ONLY public.bills ATTACH PARTITION public.b3 FOR VALUES FROM ('2025-01-01') TO ('2026-01-01');
         ALTER TABLE ONLY public.bills ATTACH PARTITION public.b1 FOR VALUES FROM (MINVALUE) TO ('2024-01-01');
         CREATE TABLE clicks (id int, kind text) PARTITION BY LIST (kind);
         CREATE TABLE c1 PARTITION OF clicks FOR VALUES IN ('a', 'b');
         CREATE TABLE c2 PARTITION OF clicks FOR VALUES IN ('c');
         CREATE TABLE c3 PARTITION OF clicks DEFAULT;
         CREATE TABLE logs (id bigint) PARTITION BY HASH (id);
         CREATE TABLE l0 PARTITION OF logs FOR VALUES WITH (MODULUS 2, REMAINDER 0);
         CREATE TABLE l1 PARTITION OF logs FOR VALUES WITH (MODULUS 2, REMAINDER 1);",
    );
    assert_contains_all(
        &text,
        &[
            "shard by range (placed) at ('2024-01-01', '2025-01-01')",
            "shard by list (kind) in (('a', 'b'), ('c'))",
            "shard by hash (id)",
        ],
    );
    // Partitions such as `b1` become shards of their parent, not tables of their own.
    assert!(!text.contains("b1") && warnings.len() == 1, "{text}{warnings:?}");
}

#[test]
fn citus_calls_determine_sharding() {
    let Imported { text, warnings } = import_and_run(
        r#"CREATE TABLE companies (id bigint PRIMARY KEY, name text);
        CREATE TABLE public."Ads" (id bigint, company_id bigint, PRIMARY KEY (company_id, id));
        CREATE TABLE states (code text PRIMARY KEY);
        SELECT create_distributed_table('companies', 'id');
        SELECT public.create_distributed_table('public."Ads"', 'company_id', colocate_with => 'companies');
        SELECT create_reference_table('states');
        SELECT create_distributed_table('missing', 'id');"#,
    );
    assert_contains_all(
        &text,
        &[
            "shard by hash (id)",
            "table \"Ads\"",
            "shard by hash (company_id)",
            "shard by reference",
        ],
    );
    assert_eq!(warnings, ["line 7: missing: cannot distribute a table that does not exist"]);
}

#[test]
fn imports_mysqldump() {
    let Imported { text, warnings } = import_and_run(
        "-- MySQL dump 10.13
/*!40101 SET @saved_cs_client     = @@character_set_client */;
DROP TABLE IF EXISTS `rental`;
CREATE TABLE `rental` (
  `id` int unsigned NOT NULL AUTO_INCREMENT,
  `film` varchar(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin DEFAULT 'it\\'s',
  `kind` enum('dvd','tape') NOT NULL DEFAULT 'dvd' COMMENT 'has a ; inside',
  `active` tinyint(1) NOT NULL DEFAULT '1',
  `updated_at` datetime(6) DEFAULT CURRENT_TIMESTAMP(6) ON UPDATE CURRENT_TIMESTAMP(6),
  `store` int DEFAULT NULL,
  PRIMARY KEY (`id`) USING BTREE,
  UNIQUE KEY `u` (`film`,`kind`),
  KEY `s` (`store`),
  FULLTEXT KEY `f` (`film`),
  CONSTRAINT `fk` FOREIGN KEY (`store`) REFERENCES `store` (`id`) ON DELETE SET NULL ON UPDATE CASCADE
) ENGINE=InnoDB AUTO_INCREMENT=5 DEFAULT CHARSET=utf8mb4;
CREATE TABLE `store` (
  `id` int NOT NULL,
  `key` text,
  PRIMARY KEY (`id`),
  KEY `s` (`id`)
) ENGINE=InnoDB
/*!50100 PARTITION BY RANGE (`id`)
(PARTITION p0 VALUES LESS THAN (10) ENGINE = InnoDB,
 PARTITION p1 VALUES LESS THAN (20) ENGINE = InnoDB,
 PARTITION p2 VALUES LESS THAN MAXVALUE ENGINE = InnoDB) */;
/*!50001 CREATE VIEW `v` AS SELECT
 1 AS `id`*/;
DELIMITER ;;
/*!50003 CREATE*/ /*!50017 DEFINER=`root`@`localhost`*/ /*!50003 TRIGGER `t` BEFORE INSERT ON `store` FOR EACH ROW BEGIN SET @a = 1; END */;;
DELIMITER ;
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */
/*!50001 VIEW `v` AS select `rental`.`id` AS `id` from `rental` where `rental`.`store` = 1 */;
",
    );
    assert_eq!(
        text,
        "create table store (
  id integer primary key,
  key text
) shard by range (id) at (10, 20);
create index s on store (id);
create table rental (
  id bigserial primary key,
  film varchar(255) default 'it''s',
  kind text default 'dvd' not null,
  active smallint default '1' not null,
  updated_at timestamp default (current_timestamp(6)),
  store integer,
  unique (film, kind),
  check (kind in ('dvd', 'tape')),
  constraint fk foreign key (store) references store (id) on delete set null on update cascade
);
create index rental_s on rental (store);
create view v as select rental.id as id from rental where rental.store = 1;
"
    );
    assert_contains_all(
        &warnings.join("\n"),
        &[
            "FULLTEXT indexes are not supported",
            "ON UPDATE is not supported",
            "t: CREATE TRIGGER is not supported",
        ],
    );
}

#[test]
fn cockroachdb_locality_determines_sharding() {
    let Imported { text, warnings } = import_and_run(
        r#"CREATE DATABASE movr PRIMARY REGION "us-east1" REGIONS "us-east1", "europe-west1";
        CREATE TABLE public.users (
            id UUID NOT NULL DEFAULT gen_random_uuid(),
            city STRING NOT NULL,
            CONSTRAINT users_pkey PRIMARY KEY (id ASC),
            INDEX by_city (city ASC) STORING (id),
            FAMILY "primary" (id, city)
        ) LOCALITY REGIONAL BY ROW;
        CREATE TABLE codes (code STRING PRIMARY KEY, description STRING) LOCALITY GLOBAL;
        CREATE TABLE rides (id INT8 PRIMARY KEY, city STRING) PARTITION BY LIST (city) (
            PARTITION us VALUES IN ('seattle', 'boston'), PARTITION rest VALUES IN (DEFAULT));"#,
    );
    assert_contains_all(
        &text,
        &[
            "crdb_region text default 'us-east1' not null",
            "shard by list (crdb_region) in (('us-east1'), ('europe-west1'))",
            "create index by_city on users (city)",
            "shard by reference",
            "shard by list (city) in (('seattle', 'boston'))",
        ],
    );
    assert_eq!(
        warnings,
        ["line 10: rides: partition bounds become shard boundaries and are not enforced"]
    );
}

#[test]
fn vitess_vschema_determines_sharding() {
    let Imported { text, warnings } = import_and_run(
        r#"create table customer(customer_id bigint, email varchar(128), primary key(customer_id));
        create table corder(order_id bigint, customer_id bigint, primary key(order_id));
        create table state(code varchar(2), primary key(code));
        {
          "sharded": true,
          "vindexes": { "hash": { "type": "hash" }, "email_map": { "type": "lookup_unique", "params": {"table": "m"} } },
          "tables": {
            "customer": { "column_vindexes": [ { "column": "customer_id", "name": "hash" }, { "columns": ["email"], "name": "email_map" } ] },
            "corder": { "column_vindexes": [ { "column": "customer_id", "name": "hash" } ] },
            "state": { "type": "reference" },
            "listed": { "column_vindexes": [ { "column": "id", "name": "hash" } ], "columns": [ { "name": "id", "type": "INT64" } ] },
            "undeclared": { "column_vindexes": [ { "column": "id", "name": "hash" } ] }
          }
        }"#,
    );
    assert_eq!(text.matches("shard by hash (customer_id)").count(), 2, "{text}");
    assert_contains_all(
        &text,
        &["shard by reference", "create table listed (\n  id bigint\n) shard by hash (id)"],
    );
    assert_contains_all(&text, &["create index email_map_vindex on customer (email) global;"]);
    // The warning is for `undeclared`, which has neither a CREATE TABLE nor a column list.
    assert_eq!(warnings.len(), 1, "{warnings:?}");
}

#[test]
fn native_sql_needs_no_import() {
    // The typos are deliberate: invalid SQL alone must not trigger an import.
    let native = [
        "SELECT 1",
        "CREATE TABLE t (id INT PRIMARY KEY, a TEXT) SHARD BY HASH (a); INSERT INTO t VALUES (1, 'x')",
        "CREATE TABLE t (id INTT)",
        "CREATE TABLE t AS SELECT a, rank() OVER (PARTITION BY a) FROM b",
        "CREATE TABLE IF NOT EXISTS locality (id INT)",
        "CREATE TABLE t (id INT); SELECT * FROM t WHER key = 1",
        "SELCT create",
        "",
    ];
    for text in native {
        assert!(!needs_import(text), "{text}");
    }
    // `inet` is a PostgreSQL type that the native dialect lacks, whereas `uuid` is supported.
    assert!(needs_import("CREATE TABLE t (id int); ALTER TABLE t ADD IF NOT EXISTS a inet"));
    assert!(needs_import("CREATE TABLE t (id inet PRIMARY KEY)"));
    assert!(!needs_import("CREATE TABLE t (id uuid DEFAULT gen_random_uuid())"));
    assert!(!needs_import("CREATE TABLE t (id uuid); ALTER TABLE t ADD a int"));
}

#[test]
fn terminates_on_cycles_and_truncated_input() {
    let Imported { text, warnings } = import_and_run(
        "CREATE TABLE a (id int PRIMARY KEY, b int);
         CREATE TABLE b (id int PRIMARY KEY, a int REFERENCES a);
         ALTER TABLE ONLY a ADD FOREIGN KEY (b) REFERENCES b;",
    );
    assert_contains_all(&text, &["foreign key (a) references a", "foreign key (b) references b"]);
    assert!(warnings.is_empty(), "{warnings:?}");
    // Deeply nested and truncated inputs must neither hang nor panic.
    for part in ["(", "[", "= any (array[", "{\"a\":", "create table a (b int check (", "x."] {
        let _ = import_schema(&format!("create table t (a int default {}", part.repeat(3_000)));
        let _ = import_schema(&part.repeat(3_000));
    }
    // Every seventh prefix of the dump is enough, and keeps the test fast.
    for length in 0..DUMP.len() {
        if let Some(text) = DUMP.get(..length).filter(|_| length % 7 == 0) {
            let _ = import_schema(text);
        }
    }
}

#[test]
fn preserves_native_clauses() {
    let Imported { text, warnings } = import_and_run(
        "create extension citus;
        create table a (id int primary key, p int, e text) shard by range (p) at (10, 20);
        create table b (id int, p int) shard by (p) colocate with a;
        create table c (id int primary key);
        alter table c shard by reference;
        create unique index by_e on a (e) include (id) where id > 0 global;
        create index by_id_async on b (id) global async;",
    );
    let expected = [
        ") shard by range(p) at(10, 20);",
        ") shard by (p) colocate with a;",
        ") shard by reference;",
        "on a (e) include (id) where id > 0 global;",
        "on b (id) global async;",
    ];
    assert_contains_all(&text, &expected);
    assert_eq!(warnings, ["line 1: citus: CREATE EXTENSION is not supported"]);
}

#[test]
fn ddl_after_a_query_keeps_its_order() {
    let Imported { text, warnings } = import_and_run(
        "create table a (id int primary key, p int); select create_distributed_table('a', 'id');
        begin; insert into a values (1, 2); prepare transaction 'x'; commit prepared 'x';
        select * from a;
        alter table a add column z int default 3;
        create index by_p on a (p) global;
        alter table a shard by hash (p);
        create table b as select * from a;",
    );
    let parts =
        ["prepare transaction", "select * from a", "add column z", "by_p", "hash(p)", "table b"];
    let positions: Vec<_> = parts.iter().map(|part| text.find(part)).collect();
    assert!(
        positions[0].is_some() && positions.is_sorted() && warnings.is_empty(),
        "{text}{warnings:?}"
    );
}

#[test]
fn leading_drops_do_not_remove_imported_tables() {
    let Imported { text, warnings } = import_and_run(
        "DROP INDEX public.by_id; DROP TABLE public.a; CREATE TABLE public.a (id int); COMMENT ON TABLE public.a IS 'x';
        CREATE INDEX by_id ON public.a USING btree (id); SELECT count(*) FROM a;",
    );
    assert_contains_all(&text, &["create index by_id", "select count(*) from a"]);
    // Both DROPs are skipped. "(1 more)" means that their warnings were merged into one.
    assert!(
        !text.contains("drop") && warnings[0].contains("object does not exist yet (1 more)"),
        "{text}{warnings:?}"
    );
}

#[test]
fn skips_drop_only_for_undefined_objects() {
    let Imported { text, .. } = import_and_run(
        "create extension x; drop table a; create table a (id int); drop table b; create table b (id int);
        create table c as select 1 i; drop table c; select * from b;",
    );
    assert_contains_all(&text, &["drop table c", "select * from b"]);
    assert!(!text.contains("drop table b"), "{text}");
}

#[test]
fn imports_columns_added_after_dml_and_a_column_named_global() {
    let Imported { text, warnings } = import_and_run(
        "create extension x; create table a (id int primary key, c int, global bool);
        create unique index i on a (c) where global; insert into a values (1, 1, false), (2, 1, false);
        alter table a add column z int; alter table a add constraint k unique (z); select * from a;",
    );
    assert_contains_all(
        &text,
        &["where global;", "insert into a", "add column z", "select * from a"],
    );
    assert_contains_all(&text, &["add constraint k"]);
    assert_eq!(warnings, ["line 1: x: CREATE EXTENSION is not supported"]);
}

#[test]
fn keeps_types_defaults_and_keys_that_need_an_index() {
    let Imported { text, warnings } = import_and_run(
        "create schema x; create domain year as int check (value > 1900);
        create table m (id uuid default gen_random_uuid() primary key, tags bigint[], y year,
            label character(2) default 'a'::text || E'\\x62', r real default 1e-5);
        create unique index u on m (id, y);
        create table n (m uuid, y int, foreign key (m, y) references m (id, y) on update restrict);
        create sequence s; alter sequence public.s owned by public.n.y",
    );
    assert_eq!(
        warnings,
        ["line 1: x: schemas are not imported; their objects are created in public"]
    );
    assert_contains_all(
        &text,
        &[
            "create domain year as integer check (value > 1900)",
            "id uuid default (gen_random_uuid())",
            "tags bigint[]",
            "alter sequence s owned by",
            "label char(2) default ('a'::text || 'b')",
            "r real default 1e-5",
            "foreign key (m, y) references m (id, y) on update restrict",
        ],
    );
}

#[test]
fn reports_each_change_to_handwritten_mysql() {
    for (sql, warning) in [
        ("create table t (id binary(16) primary key)", "type binary imported as bytea"),
        ("create table t (id int unsigned auto_increment)", "type int unsigned imported as bigint"),
        ("create table t (id int auto_increment)", "explicit values do not advance it"),
        ("create table t (f float) engine = InnoDB", "float imported as real"),
        ("create table t (r real) engine=CSV", "real imported as double precision"),
        ("create table t (a timestamp) engine=CSV", "ignores the time zone"),
        ("create table t (k enum('b', 'a'))", "type enum imported as text"),
        ("create table t (d date default '0000-00-00', key (d))", "t.d: DEFAULT skipped"),
        ("create table t (a text, unique key u (a(9)))", "key on a column prefix"),
        ("set @old = @@unique_checks; create table t (id int)", "settings are ignored"),
    ] {
        let Imported { text, warnings } = import_and_run(sql);
        assert_contains_all(&text, &["create table t"]);
        assert_contains_all(&warnings.join("\n"), &[warning]);
    }
}

#[test]
fn add_column_if_not_exists_keeps_an_existing_column() {
    let imported = import_and_run(
        "create extension x; create table t (id int primary key, a int); \
         alter table t add column if not exists a text, add column if not exists b text",
    );
    assert_contains_all(&imported.text, &["a integer,\n  b text"]);
}

#[test]
fn applies_alter_sequence_if_exists() {
    let imported = import_and_run(
        "create extension x; create sequence s; alter sequence if exists s restart with 5",
    );
    assert_contains_all(&imported.text, &["alter sequence s restart with 5"]);
}

#[test]
fn merges_inherited_columns_in_the_order_of_the_parents() {
    let imported = import_and_run(
        "create extension x; create table p (id int, a int); create table q (id int, b int); \
         create table c (own int, id int not null) inherits (p, q)",
    );
    let columns = "id integer not null,\n  a integer,\n  b integer,\n  own integer";
    assert_contains_all(&imported.text, &[columns]);
}

#[test]
fn a_replayed_drop_takes_public_for_the_default_schema() {
    let mut definitions = crate::Definitions::default();
    definitions.read(
        "create table a (id int); create table public.b (id int); create table c (id int); \
         create view v as select 1; drop table public.a, b, other.c; drop view public.v",
    );
    let names = Vec::from_iter(definitions.tables().iter().map(|table| table.name.as_str()));
    assert_eq!(names, ["c"]);
    assert!(definitions.views().is_empty());
}

#[test]
fn skipped_column_option_does_not_swallow_the_next_one() {
    let Imported { text, .. } = import_and_run(
        "create table t (id int invisible primary key, a int invisible not null, \
         b int storage default not null, \
         c int on update current_timestamp default 7) engine=InnoDB",
    );
    assert_contains_all(
        &text,
        &["id integer primary key", "a integer not null", "b integer not null", "default 7"],
    );
}

#[test]
fn citus_calls_are_detected_and_take_named_arguments_in_any_order() {
    for call in [
        "create_distributed_table_concurrently('t', 'a')",
        "create_distributed_table('t', colocate_with => 'id', distribution_column => 'a')",
        "create_distributed_table(distribution_column := 'a', table_name := 't')",
    ] {
        let Imported { text, .. } =
            import_and_run(&format!("create table t (id int, a int); select {call};"));
        assert_contains_all(&text, &["shard by hash (a)"]);
    }
}

#[test]
fn definitions_forget_a_dropped_materialized_view() {
    let mut definitions = crate::Definitions::default();
    definitions.read("create materialized view v as select 1; drop materialized view v");
    assert!(definitions.views().is_empty());
}

/// Checks that the import of a table `t (a, b)` and then of `sql` contains `expected`.
fn assert_imports_after_table(sql: &str, expected: &str) {
    let input = format!("create extension x; create table t (a int, b int); {sql}");
    assert_contains_all(&import_schema(&input).sql, &[expected]);
}

#[test]
fn only_a_plain_array_becomes_an_in_list() {
    assert_imports_after_table("alter table t add check (a = any (array[1] || b))", "|| b");
    assert_imports_after_table("alter table t add check (a <> all (array[]::int[]))", "<> all");
}

#[test]
fn changed_column_is_renamed_wherever_it_is_a_column() {
    assert_imports_after_table(
        "alter table t add g int as (a + 1), change a c int",
        "as (c + 1) stored",
    );
    assert_imports_after_table(
        "alter table t partition by hash (b); alter table t change b c int",
        "hash (c)",
    );
    assert_imports_after_table(
        "alter table t add abs int check (abs(a) > abs), change abs c int",
        "abs(a) > c",
    );
}

#[test]
fn views_displace_neither_tables_nor_each_other() {
    assert_imports_after_table("create view t as select 1", "create table t");
    assert_imports_after_table(
        "create view if not exists v as select 1; create view if not exists w as select 2",
        "v as select 1",
    );
    assert_imports_after_table(
        "create view z as select 1 a; create view v as select a from z; \
         drop view z; create view z as select a from t",
        "view v as",
    );
}

#[test]
fn indexes_survive_using_clauses_and_name_collisions() {
    assert_imports_after_table("alter table t add key i using btree (b)", "index i on t (b)");
    assert_imports_after_table("create index i using btree on t (b)", "index i on t (b)");
    assert_imports_after_table(
        "create index on t (a); create index on t (a); create unique index on t (a)",
        "unique",
    );
}

#[test]
fn names_and_strings_are_not_mistaken_for_schemas_or_keywords() {
    assert_imports_after_table(
        "create table s.s (c int); select s.c, s.s.c from s.s",
        "select s.c, s.c from s",
    );
    assert_imports_after_table("select 'pg_catalog'", "select 'pg_catalog'");
    assert_imports_after_table(
        "create table u (c text) partition by list (c) (partition p values in ('default'))",
        "'default'",
    );
}

#[test]
fn alter_is_applied_whatever_its_options() {
    assert_imports_after_table(
        "alter table t alter b type bigint using coalesce(b, null)",
        "type bigint",
    );
    assert_imports_after_table(
        "create sequence s; alter sequence s increment 2 owned by t.a",
        "s owned by t.a",
    );
    assert_imports_after_table(
        "create sequence s owned by t.a; alter sequence s owned by none",
        "owned by none",
    );
}

#[test]
fn later_partition_clauses_leave_no_stray_bounds_or_columns() {
    assert_imports_after_table(
        "alter table t add partition (partition p values less than (4))",
        "b integer\n)",
    );
    assert_imports_after_table(
        "alter table t partition by list (a) (partition p values in (1)); \
         alter table t partition by list (b) (partition p values in (2))",
        "in ((2))",
    );
}

#[test]
fn vschema_integers_stay_integers() {
    assert_imports_after_table(
        r#"{"tables": {"u": {"columns": [{"name": "c", "type": "INT32"}]}}}"#,
        "c integer",
    );
}

#[test]
fn definitions_tell_tables_of_the_same_name_apart() {
    let mut definitions = crate::Definitions::default();
    definitions.read(
        "create table a.t (id int); create table b.t (id int references a.t); \
         create table if not exists a.t (id int); alter table b.t rename to u",
    );
    assert_eq!(definitions.tables().len(), 2);
    assert_eq!(definitions.tables()[1].foreign_keys[0].referenced_table.name, "t");
}

#[test]
fn every_citus_call_of_a_statement_is_applied() {
    let imported = import_and_run(
        "create table a (id int); create table b (id int);
        select create_distributed_table('a', 'id'), create_reference_table('b');",
    );
    assert_contains_all(&imported.text, &["using citus", "shard by reference"]);
}

#[test]
fn timing_of_a_constraint_is_read_in_full() {
    let imported = import_schema(
        "create table t (id int primary key, a int unique with (fillfactor = 70) deferrable,
        b int references t initially deferred deferrable);",
    );
    assert_contains_all(&imported.sql, &["unique (a) deferrable", "deferrable initially deferred"]);
    assert!(imported.warnings.is_empty(), "{:?}", imported.warnings);
}
