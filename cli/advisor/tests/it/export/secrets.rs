//! No value from a log, a data file or a statistics file reaches an output.
//!
//! Every planted text starts with `secret` and every planted number with 7351. The rest of each
//! says where it was planted, so that a failure names the leak.

use super::outputs::{advisor, outputs, text_of};
use super::rehearsal::Rehearsal;
use shardlab_advisor::input::{InMemoryFile, read_all, redact};
use shardlab_advisor::model::{Input, Target};
use shardlab_advisor::simulate;
use shardlab_advisor_cli::verify::Experiment;

const SCHEMA: &str = "create table members (org_id bigint not null, id bigint not null, \
    email text not null, age int, primary key (org_id, id), unique (org_id, email));\n";

/// Statements that run, fail in the simulation, are not understood, or do not parse.
const STATEMENTS: &[&str] = &[
    "update members set email = 'secret.duplicate@example.org' where org_id = 735101 and id = 1",
    "update members set email = 'secret.duplicate@example.org' where org_id = 735101 and id = 2",
    "select * from members where org_id = 735102 and email = 'secret_filter'",
    "select * from members where org_id = 735103 /* secret_comment */ and id in (735104, -735105)",
    "insert into members values (735106, 735107, 'secret_insert', 735108)",
    "select * from members where org_id = 1 and age = 'secret_cast'",
    "select * from members where org_id = 1 and email = \"secret_double_quotes\"",
    "select * from members where org_id = 1 and \"secret_reversed\" = email",
    "select * from members where org_id = 1 and email in (\"secret_list\", lower(\"secret_call\"))",
    "select * from members where org_id = 1 and email = $tag$secret_dollar$tag$",
    "select * from members where org_id = 1 and email = e'secret\\tescape'",
    "select * from members where org_id = 1 and email = 'O\\'secret_misread secret_second_word'",
    "select * from members where org_id = 1 order by 73510 = id, 7351090",
    "select * from members where org_id = 1 and email = char(73511, 73512)",
    "select * from members where org_id = 1 # secret_hash_comment",
    "select * from members where org_id = 1 'secret_syntax' secret_bare secret_words",
    "select * from absent where name = 'secret_unknown_table'",
    "select mystery('secret_function') from members where org_id = 1",
    "call enroll('secret_procedure', 735113)",
    "prepare lookup as select * from members where org_id = $1 and email = $2",
    "execute lookup(735114 /* secret_argument_comment */, 'secret_argument')",
    "create subscription s connection 'password=secret_subscription' publication p",
    "alter user app password 'secret_password'",
];

fn csv_field(text: &str) -> String {
    format!("\"{}\"", text.replace('"', "\"\""))
}

fn lines(line: impl Fn(&str) -> String) -> String {
    // The last statement must be complete in every dialect.
    STATEMENTS.iter().chain(&STATEMENTS[2..3]).map(|sql| line(sql) + "\n").collect()
}

fn csvlog() -> String {
    let entry = |message: &str| {
        format!(
            "2025-01-01 00:00:00.000 UTC,secret_user,secret_database,1,secret_host,s,1,,,1/0,0,LOG,\
             00000,{},\"parameters: $1 = '735115', $2 = 'secret_parameter'\",,,,,,,,secret_client",
            csv_field(message)
        )
    };
    let prepared = entry("execute S_1: select * from members where org_id = $1 and email = $2");
    lines(|sql| entry(&format!("statement: {sql}"))) + &prepared + "\n"
}

/// The statements in each format of a workload.
fn workloads() -> Vec<String> {
    let time = "2025-01-01 00:00:00";
    vec![
        csvlog(),
        lines(|sql| format!("{time} UTC [1] secret_user LOG:  statement: {sql}")),
        lines(|sql| format!("2025-01-01T00:00:00Z\t   1 Query\t{sql}")),
        lines(|sql| format!("# User@Host: secret_user[u] @ h []  Id: 1\n# Query_time: 1\n{sql};")),
        lines(|sql| {
            let quoted = sql.replace('\\', "\\\\").replace('"', "\\\"");
            format!("Execute\t1\tsecret_user\t\t\t{time}\t\t0.1\t\t\t\t\t\"{quoted}\"\t{{}}")
        }),
        "query,calls\n".to_owned() + &lines(|sql| format!("{},3", csv_field(sql))),
        "session,statement\n".to_owned() + &lines(|sql| format!("secret_id,{}", csv_field(sql))),
        lines(str::to_owned),
    ]
}

const DATA_FILES: [&str; 4] = [
    "org_id,id,email,age\n735120,735121,secret_row,735122\n735120,2,secret_row,secret_not_a_number\n",
    "copy members from stdin;\n735123\t735124\tsecret_copy\t735125\n\\.\n",
    "-- MySQL dump\ninsert into members values (735126, 735127, 'secret_dump', 1);\n-- Dump completed\n",
    "tablename,attname,n_distinct,most_common_vals,most_common_freqs,histogram_bounds\n\
     members,email,3,{secret_common},{0.9},\"{secret_low,secret_high}\"\n\
     members,org_id,3,{735128},{0.9},\"{735129,735130}\"\n",
];

fn read(texts: &[&str]) -> Result<Input, String> {
    read_all(
        &texts
            .iter()
            .map(|text| InMemoryFile { name: "upload", bytes: text.as_bytes() })
            .collect::<Vec<_>>(),
    )
}

#[track_caller]
fn assert_no_secret(name: &str, text: &str) {
    let text = text.to_lowercase();
    // The same digits may occur within a computed figure.
    let mut words = text.split(|letter: char| !letter.is_alphanumeric() && !"_.".contains(letter));
    let leak = words.find(|word| word.contains("secret") || word.starts_with("7351"));
    assert_eq!(leak, None, "{name} has a planted value:\n{text}");
}

/// Returns the JSON report.
fn check_outputs(input: &Input, target: Target) -> String {
    let original = serde_json::to_string(input).unwrap();
    assert!(original.contains("secret") && original.contains("7351"), "nothing was planted");
    assert_no_secret("the share link", &serde_json::to_string(&redact(input)).unwrap());
    let mut advisor = advisor(input, target);
    assert!(advisor.simulate_next());
    let files = outputs(&advisor);
    for file in &files {
        assert_no_secret(&file.name, &file.text);
    }
    text_of(&files, "report.json").into()
}

#[test]
fn no_format_of_a_workload_leaks() {
    for (workload, target) in workloads().iter().zip(Target::ALL.iter().cycle()) {
        let input = read(&[SCHEMA, workload]).expect(workload);
        assert!(input.workload.templates.len() > 10, "{workload}");
        let report = check_outputs(&input, *target);
        assert!(report.contains("syntax error"), "{report}");
    }
}

#[test]
fn no_format_of_rows_or_statistics_leaks() {
    let queries = "select * from members where org_id = $1;\nupdate members set email = $1;\n";
    for data in DATA_FILES {
        check_outputs(&read(&[SCHEMA, queries, data]).expect(data), Target::Postgres);
    }
}

#[test]
fn a_failed_call_is_described_by_its_sqlstate_alone() {
    let log = STATEMENTS[..3].join(";\n") + ";\n";
    let advisor = advisor(&read(&[SCHEMA, &log.repeat(34)]).unwrap(), Target::Postgres);
    let design = &advisor.ranking.candidates[0].design;
    let dataset = simulate::dataset(&advisor, design).unwrap();
    let mut cluster = simulate::load(&advisor, design, &dataset).unwrap();
    let calls = dataset.transactions.iter().flatten();
    let errors = calls.filter_map(|call| cluster.run(&call.sql).err());
    let failures: Vec<String> = errors.map(|error| simulate::describe_failure(&error)).collect();
    assert!(
        failures.iter().any(|text| text == "unique violation (SQLSTATE 23505)"),
        "{failures:?}"
    );
    assert_no_secret("the failures", &failures.join(" "));
}

#[test]
fn a_log_that_serves_as_the_schema_does_not_leak() {
    let entry = |sql: &str| format!("2025-01-01 00:00:00 UTC [1] LOG:  statement: {sql}");
    let log = entry(SCHEMA) + &lines(entry);
    check_outputs(&read(&[&log]).unwrap(), Target::Postgres);
}

#[test]
fn refusals_of_files_quote_no_value() {
    for file in [
        "secret_name,secret_city\nann,rome\n",
        "secret@example.org,rome\nann,rome\n",
        "query,calls\nselect * from members,secret_count\n",
        "tablename,attname,n_distinct\nmembers,email,secret_distinct\n",
        "relname,reltuples\nmembers,secret_size\n",
        "org_id,id,email\n1,2,secret_short\n735101,",
        "insert into members values (735101, 1, 'secret_open",
        "select * from absent where a = 'secret_text' secret_bare secret_words;\n",
    ] {
        assert_no_secret(file, &read(&[SCHEMA, file]).expect_err(file));
    }
}

#[test]
fn hiding_keeps_names_positions_and_type_modifiers() {
    for sql in [
        r#"select "m"."email" as "Address" from "members" "m" order by "Address", 1"#,
        r#"insert into members ("org_id", "added_later") values ($1, $2)"#,
        r#"select cast(email as char(12)), age::numeric(8, 2) from "absent" group by 1, 2"#,
        "call enroll($1)",
    ] {
        let input = read(&[SCHEMA, &format!("{sql};\nselect * from members;\n")]).unwrap();
        assert_eq!(input.workload.templates[0].sql, sql);
    }
}

#[test]
#[ignore = "full tier: needs PostgreSQL"]
fn verification_does_not_leak() {
    let Some(rehearsal) = Rehearsal::start(Target::Postgres, "true") else { return };
    // Only PostgreSQL has the CHECK, so it refuses a call that the simulator accepts.
    let schema = SCHEMA.replace("age int", "age int check (age < 735108)");
    let advisor = advisor(&read(&[&schema, &csvlog(), DATA_FILES[0]]).unwrap(), Target::Postgres);
    let mut experiment = Experiment::new(&advisor).unwrap();
    // Swapping the shards makes calls differ from the prediction.
    experiment.edit_export = |setup| {
        for sql in setup.coordinator.iter_mut().chain(setup.shards.iter_mut().flatten()) {
            let (from, to) = if sql.contains("REMAINDER 0") { (0, 1) } else { (1, 0) };
            *sql = sql.replace(&format!("REMAINDER {from}"), &format!("REMAINDER {to}"));
        }
    };
    let result = experiment.run(&rehearsal.as_servers()).unwrap();
    assert!(result.total(|check| check.different.calls) > 0, "{result}");
    assert!(result.to_string().contains("the server refused a value"), "{result}");
    assert!(result.total(|check| check.not_compared.calls) > 0, "{result}");
    assert_no_secret("the text", &result.to_string());
    assert_no_secret("the JSON", &serde_json::to_string(&result).unwrap());
}
