//! Reading, merging and redacting the advisor's input.

use shardlab_advisor::input::{InMemoryFile, Reader, instantiate, read_all, redact};
use shardlab_advisor::model::{CommonValue, Input, Kind};
use shardlab_sql::{Cluster, Settings};

const SCHEMA: &str =
    "create table orders (id serial primary key, shop int, note text, day date);\n";
const LOOKUP: &str = "select note from orders where id = $1";
/// `select * from orders;` and a line break, with a file name in the header.
const GZIP: &[u8] = b"\
    \x1f\x8b\x08\x08\x00\x00\x00\x00\x02\xff\x71\x00\x2b\x4e\xcd\x49\x4d\x2e\x51\xd0\x52\x48\
    \x2b\xca\xcf\x55\xc8\x2f\x4a\x49\x2d\x2a\xb6\xe6\x02\x00\x13\x65\xe7\xea\x16\x00\x00\x00";

fn read(texts: &[&str]) -> Result<Input, String> {
    read_all(
        &texts
            .iter()
            .map(|text| InMemoryFile { name: "upload", bytes: text.as_bytes() })
            .collect::<Vec<_>>(),
    )
}

fn transactions(input: &Input) -> Vec<String> {
    let workload = &input.workload;
    let statements = workload.sample.iter().map(|calls| {
        calls
            .iter()
            .map(|call| instantiate(&workload.templates[call.template].sql, &call.arguments))
    });
    statements.map(|parts| parts.collect::<Vec<_>>().join("; ")).collect()
}

fn calls(input: &Input) -> u64 {
    input.workload.templates.iter().map(|template| template.calls).sum()
}

fn csvlog_line(second: u32, session: u32, transaction: u32, message: &str, id: u32) -> String {
    format!(
        "2025-01-01 00:00:{second:02}.000 UTC,u,db,1,,s{session},1,,,{session}/{transaction},0,LOG,00000,\
        \"{message}\",\"parameters: $1 = '{id}'\",,,,,,,,app\n"
    )
}

fn csvlog(seconds: std::ops::Range<u32>) -> String {
    seconds
        .map(|second| csvlog_line(second, 1, second + 1, &format!("execute S_1: {LOOKUP}"), second))
        .collect()
}

#[test]
fn migrations_are_applied_and_postgres_types_are_kept() {
    let input = read(&["create type mood as enum ('low', 'high');
        create table a (k int primary key, old int unique, ip inet, mood mood);
        create table b (a_id int references a (k) on delete cascade); create table gone (x int);
        alter table a rename k to id; alter table a drop column old, alter id type bigint;
        alter table a rename to hosts; drop table gone;"])
    .unwrap();
    let [hosts, child] = &input.schema.tables[..] else { panic!("{input:?}") };
    assert!(hosts.columns.iter().map(|column| &column.sql_type).eq(["bigint", "inet", "mood"]));
    assert_eq!(hosts.columns[2].enum_labels, ["low", "high"]);
    assert_eq!(hosts.indexes.len(), 1);
    let key = &child.foreign_keys[0];
    assert_eq!(
        [&key.parent, &key.parent_columns[0], &key.actions],
        ["hosts", "id", "ON DELETE CASCADE"]
    );
}

#[test]
fn templates_lose_their_literals_and_stay_executable() {
    let script = format!("{SCHEMA}insert into orders (shop, note) values (-77, e'secret\\';');
        select /* secret */ shop - -77, note::varchar(5) from orders -- secret;
        where day > date '1977-01-01' - interval '77 days' and note <> $x$secret$x$ order by 1 limit 77;");
    let input = read(&[&script]).unwrap();
    let templates = format!("{:?}", input.workload.templates);
    assert!(!templates.contains("secret") && !templates.contains("77"), "{templates}");
    for input in [redact(&input), input] {
        let replies = Cluster::new(Settings::default())
            .run(&format!("{SCHEMA}{}", transactions(&input).join(";")));
        assert_eq!(replies.unwrap().len(), 3);
    }
    assert_eq!(instantiate("1-$1, '$1', $2", &["-1".into()]), "1- -1, '$1', $2");
}

#[test]
fn every_log_format_separates_interleaved_transactions() {
    let lookup = |id: u32| LOOKUP.replace("$1", &id.to_string());
    let entries =
        [(1, "begin".into()), (1, lookup(1)), (2, lookup(2)), (1, lookup(3)), (1, "commit".into())];
    let formats: [fn(u32, &str) -> String; 5] = [
        |id, sql| csvlog_line(0, id, 0, &format!("duration: 1 ms  statement: {sql}"), 0),
        |id, sql| {
            format!(
                "2025-01-01 00:00:00 UTC [{id}] LOG:  statement: {}\n",
                sql.replace(' ', "\n\t")
            )
        },
        |id, sql| format!("2025-01-01T00:00:00Z\t   {id} Query\t{}\n", sql.replace(' ', "\n")),
        |id, sql| {
            format!(
                "# User@Host: u[u] @ h []  Id: {id}\n# Query_time: 0.1\nSET timestamp=1;\n{sql};\n"
            )
        },
        |id, sql| {
            format!("Execute\t{id}\t\t\t\t2025-01-01 00:00:00\t\t0.1\t\t\t\t\t\"{sql}\"\t{{}}\n")
        },
    ];
    for format in formats {
        let log: String = entries.iter().map(|(session, sql)| format(*session, sql)).collect();
        let input = read(&[&log, SCHEMA]).unwrap();
        // The transactions have the same time, so their order is not defined.
        let mut found = transactions(&input);
        found.sort();
        assert_eq!(found, [format!("{}; {}", lookup(1), lookup(3)), lookup(2)], "{log}");
        assert!(input.workload.is_traced);
        assert!(read(&[&log[..log.len() - 3], SCHEMA]).unwrap_err().contains("truncated"), "{log}");
    }
}

#[test]
fn a_prepared_statement_is_counted_once_with_its_parameters() {
    let steps = ["parse", "bind", "execute", "execute fetch from"];
    let log = steps
        .map(|step| csvlog_line(0, 1, 1, &format!("duration: 2.5 ms  {step} S_1: {LOOKUP}"), 7))
        .concat();
    let input = read(&[SCHEMA, &log]).unwrap();
    assert_eq!(transactions(&input), [LOOKUP.replace("$1", "'7'")]);
    assert_eq!(input.workload.templates[0].total_ms, Some(2.5));
}

#[test]
fn views_of_one_run_count_once_and_rotated_logs_add_up() {
    let counters =
        format!("query,calls\n{},10\nselect * from pg_class,99\nBEGIN,5\n", LOOKUP.to_uppercase());
    let input = read(&[SCHEMA, &counters, &csvlog(0..10), &csvlog(0..4)]).unwrap();
    assert_eq!(
        (calls(&input), input.workload.sample.len(), input.workload.seconds),
        (10, 10, Some(9.0))
    );
    let input = read(&[SCHEMA, &csvlog(10..20), &csvlog(0..10)]).unwrap();
    assert_eq!(transactions(&input), transactions(&read(&[SCHEMA, &csvlog(0..20)]).unwrap()));
}

#[test]
fn the_sample_of_a_long_log_is_bounded_and_uniform() {
    let log: String =
        (0..20_000).map(|id| format!("delete from orders where id = {id}\n")).collect();
    let input = read(&[SCHEMA, &log]).unwrap();
    let sample = &input.workload.sample;
    assert_eq!(calls(&input), 20_000);
    assert!((4_000..=5_000).contains(&sample.len()));
    let mut ids: Vec<u32> =
        sample.iter().map(|calls| calls[0].arguments[0].parse().unwrap()).collect();
    ids.sort_unstable();
    assert!((9_500..10_500).contains(&ids[ids.len() / 2]));
}

#[test]
fn rows_come_from_insert_copy_and_csv() {
    for rows in [
        "insert into orders values (1, 5, 'it''s', null), (2, 5, null, null);",
        "insert into `orders` values (1, 5, 'it\\'s', null), (2, 5, null, null);",
        "copy public.orders (note, id, shop) from stdin;\nit's\t1\t5\n\\N\t2\t5\n\\.\n",
    ] {
        let dump = read(&[&format!("{SCHEMA}{rows}")]).unwrap();
        assert_eq!((dump.schema.tables[0].sample.len(), calls(&dump)), (2, 0));
        let csv = read(&["id,shop,note\n1,5,it's\n2,5,\n", SCHEMA]).unwrap();
        assert_eq!(dump.schema.tables[0].sample, csv.schema.tables[0].sample);
    }
}

#[test]
fn correlation_is_not_distorted_by_repeated_values() {
    let rows: String =
        (0..600).map(|row| format!("2025-01-0{},{}\n", 1 + row / 200, row % 2)).collect();
    let input = read(&[&format!("day,parity\n{rows}")]).unwrap();
    let columns = &input.schema.tables[0].columns;
    let [day, parity] = [0, 1].map(|position| columns[position].stats.clone().unwrap());
    assert_eq!((columns[0].kind, day.distinct, day.correlation), (Kind::Date, 3.0, Some(1.0)));
    assert!(parity.correlation.unwrap().abs() < 0.01);
}

#[test]
fn sizes_of_partitions_add_up_and_scale_distinct_counts() {
    let input = read(&[
        "tablename,attname,n_distinct\nt,k,-0.5\n",
        "relname,reltuples,table_bytes,index_bytes\nt,-1,0,0\na,10,100,1\nb,30,300,3\n",
        "create table t (k int) partition by list (k); create table a partition of t for values in (1);
        create table b (k int); alter table only t attach partition b default;",
    ]).unwrap();
    let table = &input.schema.tables[0];
    assert_eq!((table.rows, table.bytes), (Some(40), Some(404)));
    assert_eq!(table.columns[0].stats.as_ref().unwrap().distinct, 20.0);
}

#[test]
fn wrong_and_truncated_files_are_refused() {
    for (text, expected) in [
        (" \n", "empty"),
        ("<html></html>", "unrecognized"),
        ("[7] LOG:  checkpoint starting\n", "statement logging"),
        ("PGDMP\u{1}", "pg_restore"),
        ("create table t (a int, b", "truncated"),
        ("select 1; select * from orders where id = 1", "truncated"),
        ("-- PostgreSQL database dump\ncreate table t (a int);\n", "truncated"),
        ("copy orders (id) from stdin;\n1\n", "truncated"),
        ("calls,query\n1,\"select * from orders\n", "truncated"),
        ("calls,query\n1,select * from orders where", "truncated"),
        ("id,shop,note\n1,2,x\n2,", "truncated"),
        ("calls,query\n", "no records"),
        ("city,mayor\na,b\n", "no table has"),
        ("select * from planets;", "same database"),
        ("relname,reltuples\nplanets,8\n", "same database"),
    ] {
        let error = read(&[SCHEMA, text]).expect_err(text);
        assert!(error.starts_with("upload: ") && error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn gzip_is_streamed_and_checked() {
    let read = |bytes: &[u8]| {
        let mut reader = Reader::default();
        for file in [SCHEMA.as_bytes(), bytes] {
            reader.begin_file("upload");
            file.chunks(1).try_for_each(|byte| reader.push(byte))?;
            reader.end_file()?;
        }
        reader.finish()
    };
    assert_eq!(calls(&read(&GZIP.repeat(2)).unwrap()), 2);
    assert!((2..GZIP.len()).all(|length| read(&GZIP[..length]).unwrap_err().contains("truncated")));
    let mut damaged = GZIP.to_vec();
    damaged[GZIP.len() - 6] ^= 1;
    assert!(read(&damaged).unwrap_err().contains("checksum"));
}

const PRIVATE_SCRIPT: &str = "create type e as enum ('secret'); create sequence s start 7777;
    create domain d as text check (value <> 'secret'); alter table é enable 'secret';
    create table t (k int default 7777 check (k < 7777), v text default 'secret', e e);
    create index on t ((v || 'secret')) where k > 7777; create view w as select 'secret', 7777 from t;
    insert into t values (77779, 'secret é', 'secret'), (77779, '{secret}', null);
    select nextval('s') from t where k in (77779, '77778') and v = $é$secret$é$ /* secret */ or v = \"secret\";";

#[test]
fn redaction_keeps_only_the_equality_and_order_of_values() {
    let input = redact(&read(&[PRIVATE_SCRIPT]).unwrap());
    let json = serde_json::to_string(&input).unwrap().to_lowercase();
    assert!(!json.contains("secret") && !json.contains("7777"), "{json}");
    assert_eq!(input.workload.sample[0][0].arguments[..2], ["3", "'2'"]);
    assert_eq!(
        input.schema.tables[0].columns[0].stats.as_ref().unwrap().common_values,
        [CommonValue { text: "3".into(), share: 1.0 }]
    );
}

#[test]
fn redaction_keeps_signs_in_statistics_and_statements() {
    let script = "create table t (k int, v numeric);
        insert into t values (-70, -9.5), (-70, -9.5), (8, 1.5);
        select * from t where k = -70 and v = -9.5;";
    let input = redact(&read(&[script]).unwrap());
    let histogram =
        |column: usize| &input.schema.tables[0].columns[column].stats.as_ref().unwrap().histogram;
    assert_eq!(*histogram(0), ["-2", "-2", "1"]);
    assert_eq!(*histogram(1), ["-1.1", "-1.1", "0.1"]);
    let mut calls = input.workload.sample.iter().flatten();
    assert!(calls.any(|call| call.arguments == ["-2", "-1.1"]));
}

#[test]
fn damaged_input_does_not_panic() {
    for text in [PRIVATE_SCRIPT, &csvlog(0..2)] {
        for ((position, _), noise) in text
            .char_indices()
            .zip(["'", "é", "$", "`", "\\", ";", "\"", "/*!", "\n"].iter().cycle())
        {
            let (head, tail) = text.split_at(position);
            let _ = read(&[SCHEMA, &[head, noise, tail].concat()]).map(|input| redact(&input));
        }
    }
}
