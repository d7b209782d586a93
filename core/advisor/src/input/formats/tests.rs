//! Tests of each parser on a few lines of its format.

use super::splitter::{Delimiter, Splitter};
use super::{Contents, detect};
use crate::input::Result;
use crate::input::scanner::Syntax;
use crate::model::CommonValue;
use alloc::string::String;
use alloc::{format, vec::Vec};

/// Parses `text` one line at a time, so that every entry that spans lines also spans batches.
fn parse(text: &str) -> Result<Contents> {
    let mut detected = detect(text)?;
    let mut contents = Contents::default();
    contents.source.format = detected.name.into();
    for line in text.split_inclusive('\n') {
        detected.parser.push(line, &mut contents)?;
    }
    detected.parser.finish(&mut contents)?;
    contents.finish()
}

/// The arguments of each sampled call, separated by commas.
fn sampled_arguments(contents: &Contents) -> Vec<String> {
    let transactions = contents.recorder.recording.sample.items();
    let calls = transactions.flat_map(|transaction| &transaction.calls);
    calls.map(|call| call.arguments.join(", ")).collect()
}

/// The number of rows that the file supplies, for all tables together.
fn row_count(contents: &Contents) -> u64 {
    contents.rows.by_source.values().map(|rows| rows.count).sum()
}

/// Takes the complete statements, each as `line: sql`.
fn take_statements(splitter: &mut Splitter) -> Vec<String> {
    let mut statements = Vec::new();
    while let Some(statement) = splitter.next_statement() {
        statements.push(format!("{}: {}", statement.line, statement.sql));
    }
    statements
}

#[test]
fn a_string_with_a_semicolon_can_span_batches() {
    let mut splitter = Splitter::new(Syntax::Postgres, Delimiter::Semicolon);
    splitter.push("\\connect shop\nselect 1; -- not; a statement\nselect 'a;\n");
    assert_eq!(take_statements(&mut splitter), ["2: select 1"]);
    splitter.push("b';\n");
    assert_eq!(take_statements(&mut splitter), ["3: select 'a;\nb'"]);
}

#[test]
fn a_custom_delimiter_keeps_a_routine_whole() {
    let mut splitter = Splitter::new(Syntax::MySql, Delimiter::Semicolon);
    splitter.push("DELIMITER //\nbegin a; b; end//\nDELIMITER ;\nselect 1;\n");
    assert_eq!(take_statements(&mut splitter), ["2: begin a; b; end", "4: select 1"]);
}

#[test]
fn inserts_are_rows_after_a_schema_but_calls_among_queries() {
    let dump = parse("create table t (a int);\ninsert into t values (1), (2), (3);\n").unwrap();
    assert_eq!(row_count(&dump), 3);
    assert_eq!(dump.recorder.recording.calls(), 0);

    let queries = parse("insert into t values (1);\nselect * from t where a = 2;\n").unwrap();
    assert_eq!(row_count(&queries), 0);
    assert_eq!(sampled_arguments(&queries), ["1", "2"]);
}

#[test]
fn a_comment_does_not_hide_the_semicolon_before_it() {
    let queries = parse("insert into t\nselect * from u; -- copy\n").unwrap();
    assert_eq!(queries.source.summary, "1 call of 1 statement");
}

#[test]
fn autocommit_follows_its_own_value_in_any_spelling() {
    let transactions = |value: &str| {
        let text = format!("set autocommit = {value};\nselect a from t;\nselect b from t;\n");
        parse(&text).unwrap().recorder.recording.sample.items().count()
    };
    for value in ["0", "OFF", "'OFF'", "false"] {
        assert_eq!(transactions(value), 1, "{value}");
    }
    assert_eq!(transactions("1, unique_checks = 0"), 2);
}

#[test]
fn an_empty_copy_line_is_a_row_of_a_table_with_one_column() {
    for options in ["", " csv"] {
        let text = alloc::format!("copy t (a) from stdin{options};\nx\n\ny\n\\.\n");
        assert_eq!(row_count(&parse(&text).unwrap()), 3, "{text}");
    }
}

#[test]
fn the_header_of_a_csv_copy_is_not_a_row() {
    let dump = parse("copy t (a, b) from stdin csv header;\na,b\n1,x\n2,y\n\\.\n").unwrap();
    assert_eq!(row_count(&dump), 2);
}

#[test]
fn a_stderr_log_joins_a_statement_with_its_parameters_and_its_duration() {
    let log = parse(concat!(
        "2025-01-31 12:00:00 UTC [7] LOG:  execute S_1: select * from t\n",
        "\twhere a = $1 and b = $2\n",
        "2025-01-31 12:00:00 UTC [7] DETAIL:  parameters: $1 = 'x', $2 = NULL\n",
        "2025-01-31 12:00:00 UTC [8] LOG:  duration: 9.0 ms\n",
        "2025-01-31 12:00:00 UTC [7] LOG:  duration: 1.5 ms\n",
    ))
    .unwrap();
    assert_eq!(log.source.format, "PostgreSQL log");
    let template = &log.recorder.recording.templates[0];
    assert_eq!(template.sql, "select * from t where a = $1 and b = $2");
    // The first duration belongs to another session.
    assert_eq!(template.total_ms, Some(1.5));
    assert_eq!(sampled_arguments(&log), ["'x', NULL"]);
}

#[test]
fn stray_output_in_a_stderr_log_joins_no_entry() {
    let log = parse(concat!(
        "[7] LOG:  execute S_1: select * from t where a = $1\n",
        "cp: cannot stat 'pg_wal/0001': No such file or directory\n",
        "[7] DETAIL:  parameters: $1 = 'x'\n",
        "[7] LOG:  duration: 1.5 ms\n",
        "archive failed\n",
        "[7] LOG:  statement: select * from t where a = 'y'\n",
        "Traceback (most recent call last):\n",
        "\tin archive.py\n",
    ))
    .unwrap();
    assert_eq!(log.source.summary, "2 calls of 1 statement");
    let template = &log.recorder.recording.templates[0];
    assert_eq!(template.sql, "select * from t where a = $1");
    assert_eq!(template.total_ms, Some(1.5));
    assert!(log.source.warnings[0].starts_with("Skipped lines"));
}

#[test]
fn a_stderr_log_without_tabs_keeps_its_statements_whole() {
    let log =
        parse("[7] LOG:  duration: 1 ms  statement: select *\nfrom t\nwhere a = 1\n").unwrap();
    assert_eq!(log.recorder.recording.templates[0].sql, "select * from t where a = $1");
    assert!(log.source.warnings.is_empty());
}

#[test]
fn a_bracketed_time_is_not_the_process_id() {
    let log = parse(concat!(
        "[2025-01-31 12:00:00 UTC] [7] LOG:  statement: begin\n",
        "[2025-01-31 12:00:00 UTC] [7] LOG:  statement: select * from t where a = 1\n",
        "[2025-01-31 12:00:00 UTC] [8] LOG:  statement: select * from t where a = 2\n",
    ))
    .unwrap();
    assert_eq!(log.recorder.recording.sample.items().count(), 2);
}

#[test]
fn a_slow_log_sums_times_and_rows() {
    let log = parse(concat!(
        "# Time: 250131  9:05:00\n",
        "# Query_time: 0.5  Lock_time: 0  Rows_sent: 2  Rows_examined: 90\n",
        "SET timestamp=1738314300;\n",
        "select * from t\n",
        "where a = 1;\n",
        "# Query_time: 0.25  Lock_time: 0  Rows_sent: 3  Rows_examined: 90\n",
        "select * from t where a = 2;\n",
    ))
    .unwrap();
    assert_eq!(log.source.summary, "2 calls of 1 statement");
    let recording = &log.recorder.recording;
    assert_eq!(recording.templates[0].total_ms, Some(750.0));
    assert_eq!(recording.templates[0].total_rows, Some(5));
    assert_eq!(recording.times.as_ref().unwrap().first, "2025-01-31 09:05:00");
}

#[test]
fn a_general_log_counts_executions_but_not_preparations() {
    let log = parse(concat!(
        "2025-01-31T12:00:00Z\t    7 Connect\tapp@localhost on shop\n",
        "2025-01-31T12:00:01Z\t    7 Prepare\tselect * from t where a = ?\n",
        "2025-01-31T12:00:02Z\t    7 Execute\tselect * from t\n",
        "where a = 5\n",
        "2025-01-31T12:00:03Z\t    7 Quit\n",
    ))
    .unwrap();
    assert_eq!(log.source.format, "MySQL general log");
    assert_eq!(log.source.summary, "1 call of 1 statement");
    assert_eq!(sampled_arguments(&log), ["5"]);
}

#[test]
fn a_vtgate_log_takes_its_values_from_json() {
    let log = parse(concat!(
        "Execute\t10.0.0.1\t\t\t\t2025-01-31 12:00:00\t\t0.25\t\t\t\t\t",
        "\"select * from t where a = :a and b = :b\"\t",
        r#"{"a": {"type": "INT64", "value": 5}, "b": {"type": "VARCHAR", "value": "x"}}"#,
        "\n",
    ))
    .unwrap();
    assert_eq!(log.source.format, "VTGate query log");
    assert_eq!(log.recorder.recording.templates[0].total_ms, Some(250.0));
    assert_eq!(sampled_arguments(&log), ["5, 'x'"]);
}

#[test]
fn counters_give_a_total_time_from_a_mean() {
    let report = parse("calls,mean_time,query\n4,2.5,select * from t where a = $1\n").unwrap();
    let recording = &report.recorder.recording;
    assert!(!recording.is_traced);
    assert_eq!(recording.templates[0].calls, 4);
    assert_eq!(recording.templates[0].total_ms, Some(10.0));
}

#[test]
fn sizes_include_indexes_and_may_be_unknown() {
    let report = parse("relname,reltuples,table_bytes,index_bytes\norders,-1,800,200\n").unwrap();
    let size = &report.sizes[0];
    assert_eq!(size.table.name, "orders");
    assert_eq!(size.rows, None);
    assert_eq!(size.bytes, Some(1_000));
}

#[test]
fn pg_stats_pairs_common_values_with_their_shares() {
    let report = parse(concat!(
        "tablename,attname,n_distinct,most_common_vals,most_common_freqs\n",
        "orders,shop,-0.5,\"{a,b}\",\"{0.5,0.25}\"\n",
    ))
    .unwrap();
    let reported = &report.stats[0];
    assert_eq!(reported.column, "shop");
    assert_eq!(reported.stats.distinct, -0.5);
    assert_eq!(
        reported.stats.common_values,
        [
            CommonValue { text: "a".into(), share: 0.5 },
            CommonValue { text: "b".into(), share: 0.25 }
        ]
    );
}

#[test]
fn a_column_named_query_does_not_make_rows_a_log() {
    let rows = parse("id,query\n1,red shoes\n2,blue hats\n").unwrap();
    assert_eq!(rows.source.format, "CSV rows");
    assert_eq!(row_count(&rows), 2);
}

#[test]
fn a_routine_does_not_swallow_the_rest_of_the_file() {
    let function = "create function f(begin date) returns int as $$ select 1 $$ language sql;";
    let contents = parse(&format!("{function}\ncreate table t (id int);\n")).unwrap();
    assert!(contents.ddl.contains("create table t"));
    assert!(parse("create table t (id int);\ncreate procedure p() begin select 1;\n").is_err());
}

#[test]
fn copy_with_header_false_keeps_its_first_row() {
    let copy = "copy t (a, b) from stdin (format csv, header false);\n1,2\n3,4\n\\.\n";
    let contents = parse(&format!("create table t (a int, b int);\n{copy}")).unwrap();
    assert_eq!(row_count(&contents), 2);
}

#[test]
fn an_inner_end_or_commit_does_not_end_a_routine() {
    for inner in
        ["if a then select 1; end if", "select case when a then 1 end", "begin commit; end"]
    {
        let routine = format!("create procedure p() begin {inner}; delete from t; end;");
        let contents = parse(&format!("{routine}\ncreate table t (a int);\n")).unwrap();
        assert_eq!(contents.recorder.recording.calls(), 0, "{inner}");
        assert!(contents.ddl.contains("create table t"), "{inner}");
    }
}

#[test]
fn a_global_temporary_table_is_not_part_of_the_schema() {
    let script = "create global temporary table scratch (a int);\ncreate table temp (a int);\n";
    assert_eq!(parse(script).unwrap().ddl.trim(), "create table temp (a int);");
}

#[test]
fn the_first_transaction_after_rows_keeps_its_begin() {
    let script = "create table t (a int); insert into t values (1), (2);
        begin; select a from t; delete from t; commit;\n";
    assert_eq!(parse(script).unwrap().recorder.recording.sample.items().count(), 1);
}

#[test]
fn a_statement_gets_only_one_duration() {
    let log = "[7] LOG:  duration: 9 ms  statement: select a from t\n[7] LOG:  duration: 1 ms\n";
    assert_eq!(parse(log).unwrap().recorder.recording.templates[0].total_ms, Some(9.0));
}

#[test]
fn an_exported_general_log_does_not_count_preparations() {
    let log = "command_type,argument\nPrepare,select a from t\nExecute,select a from t\n";
    assert_eq!(parse(log).unwrap().recorder.recording.calls(), 1);
}

#[test]
fn a_vtgate_log_may_lack_values_and_session_ids() {
    let line = |client: u32, sql: &str| {
        let start = format!("Execute\t{client}\t\t\t\t2025-01-31 12:00:00\t\t0.25");
        let variables = r#"{"a": {"type": "VARCHAR", "value": "5 bytes"}}"#;
        format!("{start}\t\t\t\t\t\"{sql}\"\t{variables}\t\t\t\t\t\"\"\n")
    };
    let abridged = parse(&line(1, "select * from t where a = :a")).unwrap();
    assert!(sampled_arguments(&abridged).is_empty());
    let lines = [line(1, "begin"), line(1, "select a from t"), line(2, "select a from t")];
    assert_eq!(parse(&lines.concat()).unwrap().recorder.recording.sample.items().count(), 2);
}

#[test]
fn a_copy_whose_rows_would_be_misread_is_refused() {
    let copy = |options: &str| parse(&format!("copy t (a) from stdin {options};\n1\n\\.\n"));
    for options in ["(format csv) where a > 1", "binary", "(format binary)", "encoding 'LATIN1'"] {
        assert!(copy(options).is_err_and(|error| error.contains("not supported")), "{options}");
    }
    assert!(copy("(encoding 'UTF8', null 'where')").is_ok());
    assert!(copy("csv force null a").is_ok());
    assert!(parse("copy t from stdin csv force null a;\n1\n\\.\n").is_err());
}

#[test]
fn a_label_in_a_string_starts_no_entry_of_a_stderr_log() {
    for value in ["'Note:  x'", "'ERROR:  x'"] {
        for indent in ["", "    "] {
            let log = format!("[1] LOG:  statement: select * from t\n{indent}where b = {value}\n");
            assert_eq!(sampled_arguments(&parse(&log).unwrap()), [value], "{log}");
        }
    }
}

#[test]
fn a_stderr_log_ignores_notices_and_the_parameters_of_other_sessions() {
    for [own, other] in [["7", "8"], ["679cb7c0.7", "679cb7c0.8"]] {
        let start = "[2025-01-31 12:00:00 UTC] [10.0.0.1]";
        let log = parse(&format!(
            "{start} [{own}] LOG:  execute S_1: select * from t where a = $1\n\
            {start} [{other}] DETAIL:  parameters: $1 = 'x'\n\
            {start} [{own}] NOTICE:  statement: delete from t\n"
        ))
        .unwrap();
        assert_eq!(log.recorder.recording.calls(), 1);
        assert!(sampled_arguments(&log).is_empty());
        assert!(log.recorder.recording.times.unwrap().first.starts_with("2025-01-31 12:00:00"));
    }
}

#[test]
fn strings_do_not_break_the_framing_of_mysql_logs() {
    let value = "'It started with:\n\nTcp port: 1\n# Time: soon\nSET timestamp=5\n\
        5\t12 Main Street\tx\n\t3 Apples\ty'";
    let banner = "mysqld, Version: 8.0.40 (MySQL). started with:\n\
        TCP Port: 3306, Named Pipe: MySQL\nTime\t\t    Id Command\tArgument\n";
    for start in ["2025-01-31T12:00:00Z\t 7 Query\t", "# Query_time: 1\nSET timestamp=1;\n"] {
        let log = parse(&format!("{start}update t set b = {value};\n{banner}")).unwrap();
        assert_eq!(
            sampled_arguments(&log),
            [shardlab_sql::quote_literal(value.trim_matches('\''))]
        );
    }
}

#[test]
fn the_rest_of_the_line_of_a_copy_is_not_a_row() {
    for rest in [" ", " -- 5\" disks"] {
        let dump = parse(&format!("copy t (a) from stdin csv;{rest}\n1\n\\.\n")).unwrap();
        assert_eq!(row_count(&dump), 1, "{rest}");
    }
}

#[test]
fn the_bodies_of_rules_and_routines_are_not_calls() {
    for routine in [
        "create rule r as on insert to t do (delete from u; delete from v;);",
        "create procedure p() begin select ';'; delete from t; end;",
    ] {
        let contents = parse(&format!("{routine}\ncreate table t (a int);\n")).unwrap();
        assert_eq!(contents.recorder.recording.calls(), 0, "{routine}");
    }
}

#[test]
fn a_file_without_semicolons_keeps_its_statements_whole_and_apart() {
    assert_eq!(sampled_arguments(&parse("update t\nset a = 1 where b = 2\n").unwrap()), ["1, 2"]);
    let schema = parse("create table a (x int) -- first\ncreate table b (y int)\n").unwrap();
    assert_eq!(Syntax::Postgres.statements(&schema.ddl).count(), 2);
}

#[test]
fn the_second_of_two_concatenated_dumps_needs_its_trailer() {
    let cut = "-- PostgreSQL database dump\ncreate table t (a int);\n";
    let whole = format!("{cut}-- PostgreSQL database dump complete\n");
    assert!(parse(&whole.repeat(2)).is_ok());
    assert!(parse(&(whole + cut)).is_err_and(|error| error.contains("truncated")));
}

#[test]
fn stray_output_does_not_cost_a_statement_its_unindented_filter() {
    let log = parse(concat!(
        "[7] LOG:  statement: delete from t\nwhere id = 1\ncp: cannot stat x\n",
        "[7] LOG:  statement: delete from t\ncp: cannot stat x\nwhere id = 1\n",
    ))
    .unwrap();
    let templates = &log.recorder.recording.templates;
    assert_eq!(templates.len(), 1);
    assert_eq!(templates[0].sql, "delete from t where id = $1");
}

#[test]
fn a_record_without_a_sample_counts_under_its_digest() {
    let report = parse(concat!(
        "query_sample_text,digest_text,count_star\n",
        "NULL,select * from p where t = ?,100\n",
        "select * from p where id = 1,select * from p where id = ?,1\n",
    ))
    .unwrap();
    let calls = report.recorder.recording.templates.iter().map(|template| template.calls);
    assert_eq!(calls.sum::<u64>(), 101);
}
