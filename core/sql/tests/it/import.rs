//! The schema importer reads dumps as their own databases would, and loses nothing silently.

use shardlab_sql_import::{ImportWarning, import_files, import_schema, needs_import};
use shardlab_testkit_sql::{cluster, rows};

/// The SQL that a dump was translated to, and the warnings, one per line.
struct Translation {
    sql: String,
    warnings: String,
}

/// Asserts that the dump yields `tables` tables, and returns the generated SQL and the warnings.
#[track_caller]
fn import(dump: &str, tables: usize) -> Translation {
    let imported = import_schema(dump);
    let warnings: Vec<String> = imported.warnings.iter().map(ImportWarning::render).collect();
    assert_eq!(imported.table_count, tables, "{dump}\n{}\n{warnings:#?}", imported.sql);
    Translation { sql: imported.sql, warnings: warnings.join("\n") }
}

/// The default of column `d` of table `a`, after the import.
#[track_caller]
fn default_of(sql: &str) -> String {
    rows(&mut cluster(2, sql), "insert into a (id) values (1) returning d").concat()
}

#[test]
fn a_backtick_does_not_switch_the_escapes() {
    let tables = r"create table `a` (id int primary key, d text default 'C:\');
        create table b (id int primary key, d text default 'D:\');";
    for marker in ["create extension citext;", "create schema s;", "use shop;", "-- `\n"] {
        assert_eq!(default_of(&import(&format!("{marker} {tables}"), 2).sql), r"C:\", "{marker}");
    }
    // In PostgreSQL, a backtick is an operator character.
    let operator = "create extension x; create operator ` (function = f);
        create table a (id int); create operator ~` (function = g);";
    import(operator, 1);
}

#[test]
fn mysql_escapes_apply_before_the_first_backtick() {
    for dump in [
        r"create table a (id int primary key, d text default 'it\'s'); create table `b` (id int);",
        r#"# Bob's tables
           create table a (id int primary key, d text default "it's"); create table b (id int);"#,
    ] {
        assert_eq!(default_of(&import(dump, 2).sql), "it's");
    }
}

#[test]
fn each_file_has_its_own_syntax() {
    let mysql = r"-- MySQL dump
        create table b (id int, d text default 'it\'s')";
    let postgres = r"create extension x; create table a (id int primary key, d text default '\');";
    let imported = import_files(&[mysql, postgres]);
    assert_eq!((imported.table_count, imported.warnings[0].line), (2, 3));
    assert_eq!(default_of(&imported.sql), r"\");
}

#[test]
fn comments_nest_only_in_postgres() {
    let tables = "/* retired: /* since v2 */ ; create table ghost (id int); -- */
        create table users (id int);";
    assert!(!import(&format!("create extension citext; {tables}"), 1).sql.contains("ghost"));
    import(&format!("/*!40101 SET NAMES utf8 */; {tables}"), 2);
    // Without other evidence, the reading in which the comments balance is right.
    import(
        "use shop; /* a /* b */ ; create table ghost (id int); */ create table `t` (id int);",
        1,
    );
    import("use shop; /* src/*.sql */ create table t (id int);", 1);
}

#[test]
fn routine_bodies_neither_swallow_nor_leak_statements() {
    for routine in [
        "DELIMITER $$\ncreate trigger t before insert on a for each row begin delete from a; END$$\nDELIMITER ;",
        "DELIMITER //\ncreate procedure p() begin select '//'; delete from a; end//\nDELIMITER ;",
        "DELIMITER ;;\n/*!50003 create*/ /*!50003 trigger t begin set @a = '*/'; delete from a; end */;;\nDELIMITER ;",
        "create function f(begin int) returns int begin atomic select case when true then 1 end; delete from a; end;",
        "create rule r as on insert to a do also (select 1; delete from a);",
        "create function f() returns void as $f$ select $$'$$; delete from a; $f$ language sql;",
        "COPY a (id) FROM stdin WITH (FORMAT csv);\nit's; delete from a;\n\\.x\n\\.",
    ] {
        let dump = format!("create table a (id int);\n{routine}\ncreate table b (id int);");
        let Translation { sql, warnings } = import(&dump, 2);
        assert!(!sql.contains("delete") && warnings.lines().count() == 1, "{dump}{sql}{warnings}");
    }
    import("DELIMITER $$\ncreate table a (id int); create table b (id int)$$", 2);
}

#[test]
fn defaults_are_imported_whole() {
    for (default, value) in [
        ("'x'::text || 'y'::text", "xy"),
        ("('x'::text || 'y') not null", "xy"),
        ("case when 1 is not null then 'x' else null end", "x"),
        ("coalesce('x' || null, 'y') not null", "y"),
        (r"E'\101\u00e9'", "Aé"),
        (r"U&'d\0061t'", "dat"),
        ("'x'\n'y'", "xy"),
        ("\"substring\"('xyz'::text, 2)", "yz"),
    ] {
        let dump = format!("create extension x; create table a (id int, d text default {default})");
        assert_eq!(default_of(&import(&dump, 1).sql), value);
    }
    let Translation { sql, .. } =
        import("create table a (id int, d text default 'x' || null, e int not null)", 1);
    assert!(sql.contains("('x' || null),"), "{sql}");
}

#[test]
fn subpartitions_keep_the_bounds_of_their_partitions() {
    for clause in ["hash (id) subpartitions 2", "linear key algorithm=2 (id)"] {
        let dump = format!(
            "create table a (id int, p int) engine=InnoDB partition by range (p) subpartition by {clause}
            (partition p0 values less than (10) (subpartition s0, subpartition s1),
             partition p1 values less than (20), partition p2 values less than maxvalue)"
        );
        let Translation { sql, .. } = import(&dump, 1);
        assert!(sql.contains("shard by range (p) at (10, 20)"), "{sql}");
    }
}

#[test]
fn regions_follow_alter_database() {
    let changes = "alter database d drop region c; alter database d drop region if exists z;
        alter database d survive region failure; alter database d add region if not exists e;
        alter database d set primary region b;";
    let table = "create table t (id int primary key) locality regional by row;";
    for statements in [[changes, table], [table, changes]] {
        let dump =
            format!("create database d primary region a regions b, c; {}", statements.concat());
        let Translation { sql, .. } = import(&dump, 1);
        assert!(sql.contains("in (('b'), ('a'), ('e'))"), "{sql}");
    }
}

#[test]
fn modify_finds_a_column_in_any_case() {
    let dump = "create table a (`Id` int, `Name` text, primary key (`Id`)) engine=InnoDB;
        alter table a modify Name varchar(3), change id code bigint;";
    let Translation { sql, warnings } = import(dump, 1);
    assert!(
        sql.contains("\"Name\" varchar(3)") && sql.contains("code bigint primary key"),
        "{sql}"
    );
    assert_eq!(warnings, "");
}

#[test]
fn every_lost_statement_has_a_warning() {
    for statement in [
        "alter table a modify missing bigint",
        "alter table a alter column id set statistics 5",
        "alter table a alter column id drop identity",
        "alter table a owner to bob",
        "alter table",
        "alter index i rename to j",
        "alter view v rename to w",
        "alter sequence s owner to bob",
        "alter database d rename to e",
        "create database d",
        "create schema s",
        "create view",
        "create type",
        "create domain d",
        "alter table a add x int\ncreate table b (id int)",
        r"create view v as select E'\xff'",
        "select 'open; create table b (id int)",
        "/* open; create table b (id int)",
        "create function f() begin atomic select 1; create table b (id int)",
        "copy a from stdin;\n1\ncreate table b (id int)",
        "\\i more.sql\n",
        r#"{ "tables": { "a": {}, } }"#,
        r#"{ "sharded": true }"#,
    ] {
        let Translation { warnings, .. } =
            import(&format!("create table a (id int);\n{statement};"), 1);
        assert!(warnings.starts_with("line 2") || warnings.starts_with("line 3"), "{statement}");
    }
}

#[test]
fn a_vschema_is_read_as_json() {
    let dump = r#"create table a (id int, "k\" int);
        { "note": "it's \"quoted\"; -- /*", "tables": {
          "\u0061": { "column_vindexes": [{ "column": "k\\", "name": "hash" }] },
          "missing": {} } }
        create table b (id int);"#;
    assert!(needs_import(dump));
    let Translation { sql, warnings } = import(dump, 2);
    assert!(sql.contains(r#"shard by hash ("k\")"#), "{sql}");
    assert!(warnings.starts_with("line 4: missing"), "{warnings}");
}

#[test]
fn a_script_keeps_its_results() {
    let setup = "create extension x; create table a (id int primary key, v int default 1);";
    for (script, expected) in [
        (
            "begin; delete from a; create table b (i int); insert into b values (4); commit;
             begin; delete from b; rollback; select i from b",
            "4",
        ),
        (
            "insert into a (id) values (1); alter table a alter v set default 7; select v from a",
            "1",
        ),
        (
            "insert into a values (1, 2); alter table a add x int default 5; select v + x from a",
            "7",
        ),
        (
            "drop table a; create table a (ip inet); alter table a add j int default 3;
             insert into a (ip) values (null); select j from a",
            "3",
        ),
        (
            "insert into a values (1, 1); drop table if exists z, a; create table a (i int);
             select count(*) from a",
            "0",
        ),
        (
            "alter table a rename to b; create table a (i int); alter table b add x int;
             select count(i + x) from a, b",
            "0",
        ),
        (
            "insert into a values (1, 1), (2, 1); delete from a where id = 1;
             alter table a add unique (v); select id from a",
            "2",
        ),
        (
            "create view w as select 1 as i; insert into a select i, i from w;
             create or replace view w as select 2 as i; select v + i from a, w",
            "3",
        ),
        (
            "create sequence s; insert into a values (1, nextval('s'));
             alter sequence s restart with 50; select v from a",
            "1",
        ),
        (
            "create type e as enum ('x'); drop type e; create type e as enum ('y');
             create table b (i int, c e default 'y'); insert into b values (1); select c from b",
            "y",
        ),
    ] {
        let imported = import_schema(&format!("{setup} {script}"));
        let (statements, query) = imported.sql.trim_end().rsplit_once('\n').unwrap();
        assert_eq!(rows(&mut cluster(2, statements), query), [expected], "{imported:?}");
    }
}

#[test]
fn keys_overtake_rows_silently_but_a_foreign_column_has_a_warning() {
    let data = "create table a (v int, id int); insert into a (id) values (1);";
    let Translation { sql, warnings } =
        import(&format!("{data} alter table only a add primary key (id)"), 1);
    assert!(sql.contains("id integer primary key") && warnings.is_empty(), "{sql}{warnings}");
    let Translation { warnings, .. } = import(&format!("{data} alter table a add ip inet"), 1);
    assert!(warnings.contains("earlier statements see its effect"), "{warnings}");
}

#[test]
fn the_cleanup_of_a_dump_drops_no_table_of_another_database() {
    let table = "drop table if exists a; create table a (id int);";
    assert!(!import(&format!("use one; {table} use two; {table}"), 1).sql.contains("drop"));
}

#[test]
fn a_dump_may_fill_a_child_before_its_parent() {
    let postgres = "create table public.c (id int, p int); create table public.p (id int);
        insert into public.c values (1, 1), (2, 2); insert into public.p values (1), (2);
        alter table only public.p add primary key (id);
        alter table only public.c add foreign key (p) references public.p (id) on delete cascade;";
    let mysql = "-- MySQL dump
        /*!40014 SET @OLD_FOREIGN_KEY_CHECKS=@@FOREIGN_KEY_CHECKS, FOREIGN_KEY_CHECKS=0 */;
        create table `c` (id int, p int, foreign key (p) references p (id) on delete cascade);
        insert into `c` values (1, 1), (2, 2);
        create table `p` (id int primary key); insert into `p` values (1), (2);
        /*!40014 SET FOREIGN_KEY_CHECKS=@OLD_FOREIGN_KEY_CHECKS */;";
    for dump in [postgres, mysql] {
        // The key must be in force for the statements that follow the dump.
        let Translation { sql, .. } = import(&format!("{dump} delete from p where id = 1;"), 2);
        let mut cluster = cluster(2, &sql);
        assert_eq!(rows(&mut cluster, "select id from c"), ["2"], "{sql}");
        assert!(cluster.run("insert into c values (3, 3)").is_err(), "{sql}");
    }
}

#[test]
fn only_the_session_setting_turns_foreign_key_checks_off() {
    for (prefix, is_session_setting) in [
        ("session ", true),
        ("@@", true),
        ("@@session.", true),
        ("@@global.unique_checks = 0, ", true),
        ("global ", false),
        ("@@global.", false),
        ("global unique_checks = 0, ", false),
        ("@", false),
    ] {
        let dump = format!(
            "-- MySQL dump
            set {prefix}foreign_key_checks = 0;
            create table `p` (id int primary key);
            create table `c` (id int, p int, foreign key (p) references p (id) on delete cascade);
            insert into p values (1); insert into c values (1, 1);"
        );
        let Translation { sql, .. } = import(&dump, 2);
        let adds_key_after_rows = sql.to_lowercase().contains("alter table");
        assert_eq!(adds_key_after_rows, is_session_setting, "{prefix}: {sql}");
    }
}

#[test]
fn like_sees_deferred_changes_of_its_template() {
    for setup in [
        "create table t (i int); insert into t values (1); alter table t add j int;",
        "create table t (i int, old int); alter table t rename column old to j;",
        "create table s (i int, j int); alter table s rename to t;",
    ] {
        let imported = import_schema(&format!("{setup} create table u (like public.t);"));
        let insert = "insert into u values (1, 2) returning j";
        assert_eq!(rows(&mut cluster(2, &imported.sql), insert), ["2"], "{imported:?}");
    }
}

#[test]
fn like_warns_if_it_cannot_wait_for_a_change() {
    let dump = "create table t (i int, j int); alter table t drop j;
        create table u (like t, ip inet);";
    assert!(import(dump, 2).warnings.contains("LIKE may miss"));
}
