//! Tests of the steps that all formats share. `formats::tests` covers the parsers, and
//! `cli/advisor/tests` covers whole inputs.

use super::InMemoryFile;
use super::formats::Contents;
use super::matching::{bindings_of_example, fingerprint};
use super::merge::merge;
use super::pseudonym::Pseudonyms;
use super::recorder::{Event, Recorder};
use super::rows::match_header;
use super::sampler::Sampler;
use super::scanner::Syntax;
use super::statement::is_application_query;
use super::statistics::{column_stats, quantiles};
use super::template::{Slot, inserted_bytes, instantiate, parameterize};
use super::type_inference::infer_type;
use crate::model::{Column, CommonValue, Kind, Table};
use alloc::string::String;
use alloc::{format, vec, vec::Vec};

const READ: &str = "select * from orders where id = 7";
const WRITE: &str = "delete from orders where id = 8";

/// The template of `sql`, followed by the literal or the placeholder of each parameter.
fn template_and_slots(sql: &str, syntax: Syntax) -> Vec<String> {
    let parameterized = parameterize(sql, syntax);
    let mut parts = vec![parameterized.template];
    for slot in parameterized.slots {
        let (Slot::Literal(text) | Slot::Placeholder(text)) = slot;
        parts.push(text);
    }
    parts
}

#[test]
fn literals_are_numbered_and_a_repeated_placeholder_keeps_its_number() {
    assert_eq!(
        template_and_slots(
            "select a from t where b = :x and c = 'it''s' and d = :x",
            Syntax::Postgres
        ),
        ["select a from t where b = $1 and c = $2 and d = $1", ":x", "'it''s'"]
    );
}

#[test]
fn leading_zeros_do_not_make_a_new_placeholder() {
    assert_eq!(
        template_and_slots("select $1, $01, $001, $010 from t", Syntax::Postgres),
        ["select $1, $1, $1, $2 from t", "$1", "$10"]
    );
}

#[test]
fn inserted_bytes_count_every_use_of_an_argument() {
    let (sql, arguments) = ("select $1, $2, $1, $3, '$1'", ["'abc'", "7"].map(String::from));
    assert_eq!(instantiate(sql, &arguments), "select 'abc', 7, 'abc', $3, '$1'");
    assert_eq!(inserted_bytes(sql, &arguments), 5 + 1 + 5);
}

#[test]
fn a_sign_belongs_to_its_number_but_a_subtraction_does_not() {
    assert_eq!(
        template_and_slots("select a - 1 from t where b = -2", Syntax::Postgres),
        ["select a - $1 from t where b = $2", "1", "-2"]
    );
}

#[test]
fn positions_and_sequence_names_stay_in_the_template() {
    assert_eq!(
        template_and_slots("select nextval('ids') from t order by 1 limit 5", Syntax::Postgres),
        ["select nextval('ids') from t order by 1 limit $1", "5"]
    );
}

#[test]
fn mysql_names_and_typed_literals_become_portable() {
    assert_eq!(
        template_and_slots("select `a` from t where d = date '2025-01-31'", Syntax::MySql),
        ["select \"a\" from t where d = $1::date", "'2025-01-31'"]
    );
}

#[test]
fn an_example_binds_the_parameters_of_its_query() {
    let query = "select * from t where a = $1 and b = $2";
    let bindings =
        bindings_of_example(query, "SELECT * FROM t WHERE a = f(1, 2) AND b = 'x'").unwrap();
    assert_eq!(bindings["$1"], "f(1, 2)");
    assert_eq!(bindings["$2"], "'x'");
    assert_eq!(bindings_of_example("select $1", "select 7;").unwrap()["$1"], "7");
    assert_eq!(bindings_of_example(query, "select * from u where a = 1 and b = 2"), None);
}

#[test]
fn fingerprints_ignore_spelling_and_list_lengths_but_not_operators() {
    assert_eq!(
        fingerprint("SELECT \"a\" FROM t WHERE b IN ($1, $2)"),
        fingerprint("select a from t where b in ($1)")
    );
    assert_ne!(
        fingerprint("select a from t where b < $1"),
        fingerprint("select a from t where b > $1")
    );
    assert_ne!(fingerprint("select a / b from t"), fingerprint("select a % b from t"));
}

#[test]
fn queries_of_drivers_are_not_part_of_the_workload() {
    for sql in [
        "select 1",
        "select version()",
        "select * from pg_class",
        "select 1 from dual",
        "select * from information_schema.tables",
        "with c as (select * from pg_class) select substring(relname from n) from c, pg_am",
    ] {
        assert!(!is_application_query(sql), "{sql}");
    }
    for sql in [READ, "insert into orders (id) values (1)", "select place_order(7)"] {
        assert!(is_application_query(sql), "{sql}");
    }
}

#[test]
fn a_sample_keeps_everything_that_fits_and_skips_an_oversized_item() {
    let mut sampler = Sampler::new(/* max_items */ 3, /* max_bytes */ 10);
    for item in ["abc", "longer than the limit", "defg"] {
        let priority = sampler.draw(item.len() as u64).unwrap();
        sampler.insert(priority, item.len(), item);
    }
    assert_eq!(sampler.into_items(), ["abc", "defg"]);
}

#[test]
fn a_sample_is_the_same_in_any_order_and_has_its_share_of_a_frequent_item() {
    // The sampler remembers 1,000 different items, and there are 5,000. Half of all items are 0.
    let items = || (0..10_000_u64).map(|number| number % 2 * number);
    let sample_of = |items: Vec<u64>| {
        let mut sampler = Sampler::new(/* max_items */ 1000, /* max_bytes */ 64_000);
        for item in items {
            if let Some(priority) = sampler.draw(item) {
                sampler.insert(priority, /* bytes */ 1, item);
            }
        }
        let mut sample = sampler.into_items();
        sample.sort_unstable();
        sample
    };
    let sample = sample_of(items().collect());
    assert_eq!(sample, sample_of(items().rev().collect()));
    let zero_share = sample.partition_point(|&item| item == 0) as f64 / sample.len() as f64;
    assert!(sample.len() > 800 && (0.45..0.55).contains(&zero_share), "{zero_share}");
}

#[test]
fn merged_samples_share_the_lower_threshold() {
    let eighth = u64::MAX / 8;
    let sample_of = |max_items: usize, priorities_in_eighths: &[u64]| {
        let mut sampler = Sampler::new(max_items, usize::MAX);
        for &item in priorities_in_eighths {
            sampler.insert(item * eighth, /* bytes */ 1, item);
        }
        sampler
    };
    // The threshold falls from 8 eighths to 7, 6.125 and 5.36, which evicts the 6.
    let small = sample_of(2, &[1, 6, 5]);
    let mut large = sample_of(10, &[7, 2]);
    large.append(small, |item| item);
    assert_eq!(large.into_items(), [2, 1, 5]);
}

#[test]
fn statistics_of_a_small_sample() {
    let cells = [Some("9"), Some("9"), None, Some("10"), Some("200")];
    let stats = column_stats(&cells, Kind::Integer, /* rows */ 50).unwrap();
    // Half of the four values occur once, in a tenth of the table: 3 / (1 - 0.5 + 0.05) = 5.45.
    assert_eq!(stats.distinct, 5.0);
    assert!((stats.null_share - 0.2).abs() < 1e-9);
    assert_eq!(stats.common_values, [CommonValue { text: "9".into(), share: 0.4 }]);
    // As text, 9 would come last.
    assert_eq!(stats.histogram, ["9", "9", "10", "200"]);
    assert_eq!(stats.correlation, Some(1.0));
}

#[test]
fn a_descending_sample_without_repeats_is_taken_to_be_unique() {
    let cells = ["d", "c", "b", "a"].map(Some);
    let stats = column_stats(&cells, Kind::Text, /* rows */ 1_000).unwrap();
    assert_eq!(stats.distinct, 1_000.0);
    assert_eq!(stats.correlation, Some(-1.0));
    assert!(stats.common_values.is_empty());
}

#[test]
fn quantiles_include_both_ends() {
    assert_eq!(quantiles(&[1, 2, 3, 4, 5, 6, 7], 3), [1, 4, 7]);
    assert_eq!(quantiles(&[1, 2], 3), [1, 2]);
}

#[test]
fn a_column_gets_the_narrowest_type_of_its_values() {
    assert_eq!(infer_type(&["1", "-20"]).sql_type, "bigint");
    assert_eq!(infer_type(&["1", "2.5"]).sql_type, "numeric");
    assert_eq!(infer_type(&["t", "FALSE"]).sql_type, "boolean");
    assert_eq!(infer_type(&["2025-01-31", "2025-01-31 12:00:00"]).sql_type, "timestamp");
    assert_eq!(infer_type(&["12345", "01234"]).sql_type, "text");
    assert_eq!(infer_type(&["-007"]).sql_type, "text");
    for instant in ["2025-01-01 00:00:00+02", "2025-01-01T00:00:00Z"] {
        assert_eq!(infer_type(&[instant]).sql_type, "timestamptz");
    }
    assert_eq!(infer_type(&[]).sql_type, "text");
}

#[test]
fn the_name_of_a_csv_file_decides_between_tables() {
    let table = |name: &str| Table {
        name: name.into(),
        columns: vec![Column { name: "shop_id".into(), ..Column::default() }],
        ..Table::default()
    };
    let tables = [table("lines"), table("order_lines")];
    let header = [String::from("Shop ID")];
    assert_eq!(match_header(&tables, "lines.csv", &header), Ok(0));
    assert_eq!(match_header(&tables, "2025-order_lines.csv", &header), Ok(1));
    let error = match_header(&tables, "airlines.csv", &header).unwrap_err();
    assert!(error.starts_with("the rows fit both lines and order_lines"), "{error}");
}

#[test]
fn pseudonyms_are_ranks_within_each_form() {
    let values = ["4711", "-17", "900", "zoe", "ann", "1999-12-31", "{900,17}", "true"];
    let mut pseudonyms = Pseudonyms::default();
    for value in values {
        pseudonyms.observe(value);
    }
    pseudonyms.assign();
    assert_eq!(
        values.map(|value| pseudonyms.replace(value)),
        ["3", "-1", "2", "aab", "aaa", "2000-01-02", "{\"2\",\"1\"}", "true"]
    );
}

/// The number of calls in each transaction that the recorder has sampled, in the order they ended.
fn transaction_lengths(mut recorder: Recorder) -> Vec<usize> {
    recorder.close_sessions();
    recorder.recording.sample.items().map(|transaction| transaction.calls.len()).collect()
}

#[test]
fn a_rollback_to_a_savepoint_does_not_end_the_transaction() {
    let mut recorder = Recorder::default();
    for sql in ["begin", READ, "savepoint s", WRITE, "rollback to s", READ, "commit", READ] {
        recorder.record(&Event { sql, ..Event::default() });
    }
    assert_eq!(transaction_lengths(recorder), [3, 1]);
}

#[test]
fn a_chained_commit_begins_the_next_transaction() {
    let mut recorder = Recorder::default();
    for sql in ["begin", READ, "commit and chain", READ, WRITE, "commit and no chain", READ, READ] {
        recorder.record(&Event { sql, ..Event::default() });
    }
    assert_eq!(transaction_lengths(recorder), [1, 2, 1, 1]);
}

#[test]
fn without_autocommit_a_transaction_needs_no_begin() {
    let mut recorder = Recorder::default();
    for sql in [READ, "set autocommit = 0", READ, WRITE, "commit", WRITE, WRITE, WRITE] {
        recorder.record(&Event { sql, ..Event::default() });
    }
    assert_eq!(transaction_lengths(recorder), [1, 2, 3]);
}

#[test]
fn execute_counts_as_a_call_of_the_prepared_query() {
    let mut recorder = Recorder::default();
    for sql in ["prepare p as select * from t where a = $2 and b = $1", "execute p (1, 'x')"] {
        recorder.record(&Event { sql, ..Event::default() });
    }
    let recording = recorder.recording;
    assert_eq!(recording.templates[0].sql, "select * from t where a = $1 and b = $2");
    assert_eq!(recording.sample.into_items()[0].calls[0].arguments, ["'x'", "1"]);
}

#[test]
fn two_sessions_may_prepare_different_queries_under_one_name() {
    let mut recorder = Recorder::default();
    for (session, sql) in [
        ("a", "prepare p as select * from orders"),
        ("b", "prepare p as select * from users"),
        ("a", "execute p"),
        ("b", "execute p"),
    ] {
        recorder.record(&Event { sql, session, ..Event::default() });
    }
    let templates = recorder.recording.templates;
    let queries: Vec<_> = templates.iter().map(|template| template.sql.as_str()).collect();
    assert_eq!(queries, ["select * from orders", "select * from users"]);
}

/// A log with one call of `READ` at each of the given times.
fn log(times: &[&str]) -> Contents {
    let mut contents = Contents::default();
    for &time in times {
        contents.recorder.record(&Event { sql: READ, time, ..Event::default() });
    }
    contents.recorder.recording.is_traced = true;
    contents
}

#[test]
fn logs_of_different_days_add_up_and_counters_overlay_them() {
    let monday = || log(&["2025-01-06 12:00:00", "2025-01-06 12:00:10"]);
    let tuesday = || log(&["2025-01-07 12:00:00", "2025-01-07 12:00:05", "2025-01-07 12:00:20"]);
    let workload = merge(&mut [tuesday(), monday()]);
    assert_eq!(workload.templates[0].calls, 5);
    assert_eq!(workload.seconds, Some(30.0));

    let mut counters = Contents::default();
    counters.recorder.record(&Event {
        sql: "SELECT * FROM orders WHERE id = $1",
        calls: Some(50),
        total_ms: Some(100.0),
        ..Event::default()
    });
    let workload = merge(&mut [counters, tuesday(), monday()]);
    assert_eq!(workload.templates.len(), 1);
    assert_eq!(workload.templates[0].calls, 50);
    assert_eq!(workload.templates[0].total_ms, Some(100.0));
    // At the logs' rate of 5 calls in 30 seconds, 50 calls take 300 seconds.
    assert_eq!(workload.seconds, Some(300.0));
    assert_eq!(workload.sample.len(), 5);
}

#[test]
fn a_migration_extends_the_schema_but_a_plain_log_does_not() {
    let keeps_literal = |script: &str| {
        let schema = "create table orders (id int primary key, email text);";
        let files = [
            InMemoryFile { name: "schema.sql", bytes: schema.as_bytes() },
            InMemoryFile { name: "other.sql", bytes: script.as_bytes() },
        ];
        format!("{:?}", super::read_all(&files).unwrap().schema).contains("secret")
    };
    let view = "create view v as select * from orders where email = 'secret';";
    let index = "create index on orders (id) where email = 'secret';";
    let column = "alter table orders add note text default 'secret';";
    for ddl in [view, index, column] {
        assert!(keeps_literal(ddl), "{ddl}");
        assert!(!keeps_literal(&format!("{READ}; {ddl}")), "{ddl}");
        assert!(!keeps_literal(&format!("{ddl} {}", format!("{READ};").repeat(100))), "{ddl}");
    }
    assert!(!keeps_literal(&format!("{view} {index} {READ};")));
    assert!(keeps_literal(&format!("{column} {WRITE};")));
}

#[test]
fn strings_of_different_lengths_never_share_a_pseudonym() {
    let values = ('A'..='Z')
        .chain('a'..='z')
        .flat_map(|character| [format!("{character}"), format!("{character}_")]);
    let mut pseudonyms = Pseudonyms::default();
    values.clone().for_each(|value| pseudonyms.observe(&value));
    pseudonyms.assign();
    let distinct: alloc::collections::BTreeSet<String> =
        values.clone().map(|value| pseudonyms.replace(&value)).collect();
    assert_eq!(distinct.len(), values.count());
}

#[test]
fn the_two_preceding_words_tell_a_value_from_an_operator_or_a_position() {
    for (sql, template) in [
        ("select t.order - 1, null - 2, zone - 3", "select t.order - $1, null - $2, zone - $3"),
        ("select a at time zone ?", "select a at time zone $1"),
        ("select a like ? escape ?", "select a like $1 escape $2"),
        ("select a fetch first ? rows only", "select a fetch first $1 rows only"),
        ("select distinct on (1) a, 2", "select distinct on (1) a, $1"),
    ] {
        assert_eq!(parameterize(sql, Syntax::Postgres).template, template);
    }
}

#[test]
fn names_that_resemble_the_catalog_belong_to_the_application() {
    for sql in [
        "select * from pg_search_documents",
        "select extract(year from sys.created) from systems sys",
        "select current_balance(3)",
        "select * from orders join pg_class on pg_class.oid = orders.tableoid",
        "select * from pg_timezone_names, users where name = zone",
        "insert into audit select usename from pg_catalog.pg_stat_activity",
        "select * from generate_series(1, 3) n, orders",
    ] {
        assert!(is_application_query(sql), "{sql}");
    }
}

#[test]
fn a_table_keeps_its_rows_if_a_partition_in_another_schema_has_its_name() {
    let dump = "create table a.events (id int) partition by range (id);
        create table a.recent partition of a.events default;
        create table b.recent (id int);
        insert into b.recent values (1), (2);";
    let tables = crate::fixtures::input(dump, Vec::new()).schema.tables;
    assert_eq!([tables[0].rows, tables[1].rows], [None, Some(2)]);
}

#[test]
fn an_expression_in_a_dump_is_not_an_empty_string() {
    let dump = "create table t (a text not null); insert into t values (md5('a')), (md5('b'));";
    let table = crate::fixtures::input(dump, Vec::new()).schema.tables.remove(0);
    assert_eq!(table.rows, Some(2));
    assert_eq!(table.columns[0].stats, None);
}

#[test]
fn a_sequence_that_only_a_view_uses_is_kept() {
    let ddl = "create table t (a int); create sequence s; create view v as select nextval('s');";
    assert_eq!(crate::fixtures::input(ddl, Vec::new()).schema.prerequisites.len(), 1);
}

#[test]
fn a_migration_that_drops_a_table_still_warns_of_a_weakened_constraint() {
    let migration = b"drop table t; create table u (a int, unique nulls not distinct (a));";
    let files = [
        InMemoryFile { name: "1.sql", bytes: b"create table t (a int);" },
        InMemoryFile { name: "2.sql", bytes: migration },
    ];
    let sources = super::read_all(&files).unwrap().sources;
    assert_eq!(sources[1].warnings, ["NULLS NOT DISTINCT is not exported: u."]);
}

#[test]
fn files_that_infer_different_tables_of_one_name_are_refused() {
    let files = [
        InMemoryFile { name: "shop.a.csv", bytes: b"id,x\n1,2\n" },
        InMemoryFile { name: "shop.b.csv", bytes: b"id,y\n1,2\n" },
    ];
    let error = super::read_all(&files).unwrap_err();
    assert!(error.contains("gives table shop different columns"), "{error}");
}

#[test]
fn defaults_and_expressions_are_not_sampled_as_null() {
    let table = |rows: &str| {
        let dump = format!("create table t (a int, b int default 5); insert into t {rows};");
        crate::fixtures::input(&dump, Vec::new()).schema.tables.remove(0)
    };
    for rows in ["(a) values (1)", "values (1)", "values (1, default)", "value (1, abs(2))"] {
        let table = table(rows);
        assert!(table.sample.is_empty() && table.columns[1].stats.is_none(), "{rows}");
        assert!(table.columns[0].stats.is_some(), "{rows}");
    }
    for rows in ["(b) values (1)", "overriding system value values (1, null)"] {
        assert_eq!(table(rows).sample.len(), 1, "{rows}");
    }
}

#[test]
fn a_copy_of_a_dump_adds_no_rows() {
    let bytes = b"create table t (a int); insert into t values (1), (2);";
    let input = super::read_all(&[InMemoryFile { name: "dump.sql", bytes }; 2]).unwrap();
    assert_eq!(input.schema.tables[0].rows, Some(2));
}

#[test]
fn rotated_logs_add_up_beside_the_longer_log_of_another_application() {
    // The long log starts either before or after the first rotated one.
    for (start, seconds) in [("2025-01-06 12:00:00", 50.0), ("2025-01-06 12:00:02", 49.0)] {
        let mut long = log(&[]);
        for time in [start, "2025-01-06 12:00:50"] {
            long.recorder.record(&Event { sql: WRITE, time, ..Event::default() });
        }
        let first = log(&["2025-01-06 12:00:01", "2025-01-06 12:00:10"]);
        let second = log(&["2025-01-06 12:00:11", "2025-01-06 12:00:20"]);
        let workload = merge(&mut [long, first, second]);
        assert_eq!((workload.sample.len(), workload.seconds), (6, Some(seconds)));
    }
}

#[test]
fn a_value_that_resembles_a_position_is_not_shared() {
    let ddl = "create table t (a int); create view v as select a from t order by 4711 = a;";
    let input = crate::fixtures::input(ddl, Vec::new());
    assert!(!super::redact(&input).schema.views[0].contains("4711"));
}

#[test]
fn warnings_beyond_the_limit_are_counted() {
    // Each warning quotes its number, so the importer does not merge them.
    let tables: Vec<_> =
        (0..23).map(|number| format!("create table t{number} (a int, {number});")).collect();
    let warnings = crate::fixtures::input(&tables.concat(), Vec::new()).sources.remove(0).warnings;
    assert_eq!(warnings[20], "Omitted 3 more warnings about the schema.");
}

#[test]
fn indexes_between_the_types_and_the_tables_are_read_last() {
    let files = [
        InMemoryFile { name: "enums.sql", bytes: b"create type m as enum ('a');" },
        InMemoryFile { name: "indexes.sql", bytes: b"create index i on t (a);" },
        InMemoryFile { name: "tables.sql", bytes: b"create table t (a m);" },
    ];
    assert_eq!(super::read_all(&files).unwrap().schema.tables[0].indexes.len(), 1);
}

#[test]
fn the_size_of_a_namesake_in_another_schema_is_ignored() {
    let sizes = b"schemaname,relname,reltuples,table_bytes\npublic,t,10,100\naudit,t,90,900\n";
    let files = [
        InMemoryFile { name: "schema.sql", bytes: b"create table public.t (a int);" },
        InMemoryFile { name: "sizes.csv", bytes: sizes },
    ];
    assert_eq!(super::read_all(&files).unwrap().schema.tables[0].rows, Some(10));
}

#[test]
fn only_the_sessions_own_commands_open_a_transaction() {
    for (command, transactions) in [
        ("xa start 'x'", 1),
        ("end and chain", 1),
        ("set autocommit = 0; set @old = @@autocommit", 1),
        ("set global autocommit = 0", 2),
        ("start replica", 2),
    ] {
        let mut recorder = Recorder::default();
        for sql in [command, READ, "table orders"] {
            recorder.record(&Event { sql, ..Event::default() });
        }
        assert_eq!(transaction_lengths(recorder).len(), transactions, "{command}");
    }
}

#[test]
fn many_short_connections_do_not_split_a_transaction() {
    let mut recorder = Recorder::default();
    recorder.record(&Event { sql: &format!("begin; {READ}"), ..Event::default() });
    for number in 0..5_000 {
        recorder.record(&Event { session: &format!("{number}"), ..Event::default() });
    }
    recorder.record(&Event { sql: WRITE, ..Event::default() });
    assert_eq!(transaction_lengths(recorder), [2]);
}

#[test]
fn a_squashed_list_has_several_items() {
    let squashed = parameterize("a in ($1 /*, ... */) and b = $2", Syntax::Postgres);
    assert_eq!(squashed.template, "a in ($1, $2) and b = $3");
}

#[test]
fn a_quoted_string_after_select_into_is_hidden() {
    let bytes = b"create table t (a text); select a into x from t where a = \"secret\";";
    let input = super::read_all(&[InMemoryFile { name: "a.sql", bytes }]).unwrap();
    assert!(!input.workload.templates[0].sql.contains("secret"));
}

#[test]
fn inferred_columns_hold_the_rows_of_all_files() {
    let files = [
        InMemoryFile { name: "t.1.csv", bytes: b"a,b\n1,2\n" },
        InMemoryFile { name: "t.2.csv", bytes: b"b,a\n,x\n" },
    ];
    let columns = super::read_all(&files).unwrap().schema.tables.remove(0).columns;
    assert_eq!([columns[0].kind, columns[1].kind], [Kind::Text, Kind::Integer]);
    assert_eq!([columns[0].not_null, columns[1].not_null], [true, false]);
}

#[test]
fn two_fields_may_not_fill_one_column() {
    let file = InMemoryFile { name: "t.csv", bytes: b"id,A b,a-b\n1,2,3\n" };
    assert!(super::read_all(&[file]).unwrap_err().contains("fields 2 and 3"));
}

#[test]
fn losses_and_ambiguities_are_reported() {
    let warns = |bytes: &[u8], expected: &str| {
        let ddl = b"create table t (a int); create table u (a int, b text);";
        let files = [InMemoryFile { name: "ddl", bytes: ddl }, InMemoryFile { name: "t", bytes }];
        let warnings = super::read_all(&files).unwrap().sources[1].warnings.concat();
        assert!(warnings.contains(expected), "{expected}: {warnings}");
    };
    warns(b"create table v (a int); create table v (b int);", "first of several definitions");
    warns(b"create table v (a int references gone (id));", "Foreign keys");
    warns(b"a,b\n1,x\n", "named after table t");
    warns(b"a,b\n1,\xe9\n", "not UTF-8");
    warns(b"table_schema,table_name,table_rows\nshop,t,1\nstaging,t,2\n", "several schemas");
    warns(b"schemaname,tablename,attname,n_distinct\nx,t,a,1\ny,t,a,2\n", "several schemas");
}
