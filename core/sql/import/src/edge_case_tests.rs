//! Tests unusual input that is easily imported with another meaning.

use crate::{Definitions, import_schema};

/// Checks that each of `parts` occurs in the generated script or in a warning.
fn assert_imports(input: &str, parts: &[&str]) {
    let imported = import_schema(input);
    for part in parts {
        let is_warned = imported.warnings.iter().any(|warning| warning.reason.contains(part));
        assert!(is_warned || imported.sql.contains(part), "{part} is missing in {imported:?}");
    }
}

#[test]
fn detached_partition_becomes_a_table() {
    assert_imports(
        "create table t (id int primary key) partition by list (id);
         create table a partition of t for values in (1);
         create table b partition of t for values in (2);
         insert into t values (1); alter table t detach partition a;",
        &["table a (\n  id integer primary key", "in ((2))", "moves no rows"],
    );
}

#[test]
fn unqualified_name_means_the_table_in_public() {
    assert_imports(
        "create table a.t (x int); create table t (y int); alter table t add z int;",
        &["y integer,\n  z integer"],
    );
}

#[test]
fn column_is_not_taken_for_an_index_or_a_family() {
    assert_imports(
        "create table t (id int, family text[], key int[]); create table u (family enum('a'));",
        &["family text[]", "integer[]", "in ('a')"],
    );
}

#[test]
fn unenforced_check_accepts_rows() {
    assert_imports(
        "create table t (a int, check (a > 0) not enforced); insert into t values (0);",
        &["values (0)", "NOT ENFORCED"],
    );
}

#[test]
fn existing_index_is_not_created_again() {
    assert_imports(
        "create table t (a int); create index i on t (a);
         create unique index if not exists i on t (a); insert into t values (1), (1);",
        &["values (1), (1)"],
    );
}

#[test]
fn default_keeps_a_cast_that_changes_its_value() {
    assert_imports("create table t (a timestamp default '2020-01-01 10:00'::date);", &["::date"]);
}

#[test]
fn serial_column_can_lose_its_default() {
    assert_imports(
        "create table t (a serial); alter table t alter a drop default;",
        &["a integer not null"],
    );
}

#[test]
fn mysql_spellings_keep_their_meaning() {
    assert_imports(
        "create table t (a decimal, b enum(\"x\", \"y\")) engine=InnoDB;
         create definer=`user`@`host` view v as select 1;",
        &["whole numbers", "in ('x', 'y')", "create view v"],
    );
}

#[test]
fn approximations_are_reported() {
    assert_imports(
        "create table t (a text) partition by list (a); create unique index i on t (a(3));
         create table p partition of t (check (a > 'a')) default;
         alter table t remove partitioning; create view v as select 5::bit(3);",
        &["column prefix", "constraints of a single partition", "change of partitions", "type bit"],
    );
}

#[test]
fn partition_by_key_is_read_in_full() {
    let imported = import_schema(
        "create table t (a int primary key, b int)
         partition by key algorithm = 1 (b) partitions 2 (partition p, partition q);",
    );
    assert!(imported.sql.contains("shard by hash (b)"), "{imported:?}");
    assert_eq!(imported.max_partitions, 2);
}

#[test]
fn definitions_follow_the_changes_of_a_sequence() {
    let mut definitions = Definitions::default();
    let warnings = definitions.read(
        "create sequence s cache 9; drop sequence s; create sequence s increment 2 cycle;
         alter sequence s increment by 10 no cycle restart 5; alter sequence s owned by t.a;",
    );
    assert!(warnings.is_empty(), "{warnings:?}");
    assert_eq!(
        definitions.sequences()[0].sql,
        "create sequence s increment by 10 no cycle start 5"
    );
    assert_eq!(definitions.read("alter sequence s rename to r").len(), 1);
}

#[test]
fn definitions_follow_dropped_and_renamed_tables() {
    let mut definitions = Definitions::default();
    definitions.read(
        "create table p (a int primary key); create table c (a int references p);
         drop table p cascade; create table p (a int primary key); rename table c to d;",
    );
    assert_eq!(definitions.tables()[0].name, "d");
    assert!(definitions.tables()[0].foreign_keys.is_empty());
}
