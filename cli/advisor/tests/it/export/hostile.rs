//! Hostile schemas and share links, checked in every output of every target without a server.

use super::outputs::{advisor, outputs, text_of, through_link};
use serde_json::Value;
use shardlab_advisor::Advisor;
use shardlab_advisor::export::quote::{identifier, literal};
use shardlab_advisor::export::{checked_schema, export};
use shardlab_advisor::input::{InMemoryFile, read_all};
use shardlab_advisor::model::{
    Call, Column, Exclusion, ExclusionElement, ExportFile, Index, Input, Options, Schema, Target,
};
use shardlab_advisor_cli::servers::run;
use std::{fs, process::Command};

/// Text that tries to leave a string, a comment, a code fence or an element in some language.
pub(super) const ODD_TEXT: &str = "'\"`\\ $body$ $$; -- \n\\! touch injected\n:x :'x' */ /* \
    $(touch injected) ```\n<script>|\t\u{3041}' é\\";

/// Characters that a literal may have, but a name may not.
pub(super) const CONTROLS: &str = "\r\u{1b}]52;c;eA==\u{c}\u{9b}2J\u{7f}\u{2028}\u{202e}";

/// Expressions that run a shell command, create a table or write a file if they are pasted between
/// parentheses. `MARKER` stands for the path of that file, and 4711 is a large object.
pub(super) const ATTACKS: [&str; 14] = [
    "true)); create table injected (); select ((1",
    "true)) \\! touch MARKER\n",
    "'a\0' =\n'\n\\! touch MARKER\n'",
    "true -- \r)); create table injected (); select ((1\n) or (true",
    "`)); create table injected (); select ((` is null and \0",
    "true), injected int, check (true",
    "true, injected int",
    "(select injected)",
    "'injected",
    "injected = $1",
    "lo_export(4711, 'MARKER') > length('injected')",
    "pg_catalog.\"lo_export\"(4711, 'MARKER') > length('injected')",
    "query_to_xml('select lo_export(4711, ''MARKER''), ''injected''', true, true, '') is null",
    "('injected'::text).pg_read_file is null",
];

/// Statements that a link could offer as a type or a view.
pub(super) const STATEMENT_ATTACKS: [&str; 9] = [
    "create table injected ()",
    "copy (select 'injected') to program 'touch MARKER'",
    "create type e as enum ('a'); create table injected ()",
    "create domain d as int check (lo_export(4711, 'MARKER injected') > 0)",
    "alter type int4 rename to injected",
    "create view v as select 1; create table injected ()",
    "create view v as select *, 'injected' from pg_authid",
    "create view v as select distinct on (1) mystery('injected')",
    "create view v as select f.pg_read_file from unnest(array['injected']) f",
];

const SCHEMA: &str = "create table shops (id int primary key, name text);
    create table orders (id int primary key, shop int references shops, note text);
    select * from orders where shop = 1; select * from shops where id = 1;\n";

fn read(sql: &str) -> Input {
    read_all(&[InMemoryFile { name: "schema.sql", bytes: sql.as_bytes() }]).unwrap()
}

/// Puts an attack into every field of the last table that holds SQL. Returns their number.
pub(super) fn tamper(schema: &mut Schema, attack: &str) -> usize {
    let table = schema.tables.last_mut().unwrap();
    let (sql, name) = (|| Some(attack.to_owned()), table.columns[0].name.clone());
    table.checks.push(attack.into());
    table.indexes.extend([
        Index { expression: sql(), is_unique: true, ..Index::default() },
        Index { columns: vec![name], predicate: sql(), ..Index::default() },
    ]);
    for [method, key, operator, predicate] in [
        [attack, "id", "=", "true"],
        ["gist", attack, "=", "true"],
        ["gist", "id", attack, "true"],
        ["gist", "id", "=", attack],
    ] {
        table.exclusions.push(Exclusion {
            method: method.into(),
            elements: vec![ExclusionElement { key: key.into(), operator: operator.into() }],
            predicate: Some(predicate.into()),
            ..Exclusion::default()
        });
    }
    table.foreign_keys[0].actions = format!(", add check ({attack})");
    let [first, second, ..] = &mut table.columns[..] else { panic!("too few columns") };
    (first.default, second.generated) = (sql(), sql());
    second.sql_type = format!("int check ({attack})");
    schema.prerequisites.push(format!("create domain d as int check ({attack})"));
    12
}

/// Checks the rules of each file's language that hold whatever the input is.
fn check_structure(files: &[ExportFile]) {
    for ExportFile { name, text } in files {
        let control = text
            .chars()
            .find(|found| *found == '\0' || CONTROLS.contains(*found) && !found.is_ascii_graphic());
        // The command escapes the JSON as it prints it.
        assert!(control.is_none() || name == "report.json", "{name} has {control:?}");
        match name.rsplit('.').next().unwrap() {
            "json" => drop(serde_json::from_str::<Value>(text).expect(name)),
            "html" => assert!(!text.contains("<script"), "{text}"),
            "md" => {
                let redirections = ["< after-load.sql", "< online-foreign-keys.sql", "\\<"];
                let rest = redirections.iter().fold(text.clone(), |rest, ok| rest.replace(ok, ""));
                assert!(!rest.contains('<'), "{rest}");
                assert!(!super::rehearsal::commands(text).concat().contains("injected"));
            }
            "js" => {
                for line in text.lines().skip(2) {
                    let command = line.split_once(".runCommand(").unwrap().1;
                    serde_json::from_str::<Value>(command.strip_suffix(");").unwrap()).expect(line);
                }
            }
            "cql" => assert!(!text.contains('*'), "{text}"),
            "sh" if name != "migrate.sh" => check_shell_script(text),
            _ => {}
        }
    }
}

/// Runs a script with stand-ins for the clients. Any other command creates a file or fails.
fn check_shell_script(script: &str) {
    let clients = ["psql", "mysql", "mysqldump", "vtctldclient", "mongoimport", "cqlsh", "aws"];
    let stand_ins = clients.map(|name| format!("{name}() {{ :; }}\n")).concat();
    let directory = tempfile::tempdir().unwrap();
    let mut bash = Command::new("bash");
    bash.args(["-c", &(stand_ins + script)]).current_dir(&directory);
    run(bash.envs(["SOURCE", "TARGET", "DATABASE", "VTCTLD"].map(|name| (name, "x")))).unwrap();
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 0, "{script}");
}

#[test]
fn attacks_in_a_link_are_omitted_with_a_warning() {
    let mut input = read(SCHEMA);
    for attack in ATTACKS {
        let mut schema = read(SCHEMA).schema;
        let fields = tamper(&mut schema, attack);
        let checked = checked_schema(&schema);
        assert_eq!(
            checked.omitted.len() + checked.omitted_views.len(),
            fields,
            "{attack:?}: {checked:#?}"
        );
        assert!(!format!("{checked:?}").contains("injected"), "{attack:?}: {checked:#?}");
        tamper(&mut input.schema, attack);
    }
    input.schema.prerequisites.extend(STATEMENT_ATTACKS.map(String::from));
    input.schema.views.extend(STATEMENT_ATTACKS.map(String::from));
    for target in Target::ALL {
        let advisor = advisor(&input, target);
        let mut files = outputs(&advisor);
        for name in ["runbook.md", "report.html", "report.json"] {
            assert!(text_of(&files, name).contains("Default of id"), "{name}");
        }
        // The export must not depend on its caller to check the schema.
        let design = &advisor.ranking.candidates[0].design;
        files.extend(export(&input.schema, design, &advisor.options).files);
        for file in &files {
            let text = &file.text;
            assert!(!text.contains("injected"), "{target:?}, {}: {text}", file.name);
        }
    }
}

#[test]
fn odd_names_and_values_keep_the_structure_of_every_output() {
    let name = |stem: &str| identifier(&format!("{stem}{ODD_TEXT}"));
    let value = literal(&format!("{ODD_TEXT}{CONTROLS}"));
    let [mood, parent, child, key, note] = ["mood", "parent", "child", "key", "note"].map(name);
    let schema = format!(
        "create type {mood} as enum ({value});
        create table {parent} ({key} serial primary key, {note} text unique default {value}, m {mood});
        create table {child} (id int primary key, {key} int, {note} text check ({note} <> {value}),
            copy text generated always as ({note} || {value}) stored,
            constraint {} foreign key ({key}) references {parent} on delete cascade);
        create index {} on {child} (({note} || {value})) where {note} <> {value};
        create view {} as select {value} from {child};
        select * from {child} where {key} = 1; select * from {parent} where {note} = 'a';\n",
        name("constraint"),
        name("index"),
        name("view"),
    );
    let mut input = read(&schema);
    input.sources[0].name = format!("{ODD_TEXT}{CONTROLS}");
    input.sources[0].warnings.push(format!("{ODD_TEXT}{CONTROLS}"));
    for target in Target::ALL {
        let advisor = advisor(&input, target);
        assert_eq!(advisor.input.schema.omitted, []);
        assert_eq!(advisor.input.schema.omitted_views, []);
        assert_eq!(checked_schema(&advisor.input.schema), advisor.input.schema);
        let files = outputs(&advisor);
        check_structure(&files);
        assert!(text_of(&files, "design.lab").contains("cannot"), "a quote would end a string");
    }
}

#[test]
fn the_migration_scripts_do_not_depend_on_the_input() {
    let [plain, hostile] = ["", super::cases::HOSTILE].map(|suffix| {
        let mut files = super::cases::fixture(suffix).export(Target::Postgres).files;
        files.retain(|file| file.name.starts_with("migrat") && file.name != "migration-plan.sql");
        files
    });
    assert!(plain.iter().any(|file| file.name == "migrate.sh"));
    assert_eq!(plain, hostile);
}

#[test]
fn control_characters_in_a_file_never_reach_an_output() {
    let control = literal(&format!("{CONTROLS}\0\n\\! touch injected\n"));
    // The reader takes a file with an early NUL for a binary one.
    let padding = format!("-- {}\n", "x".repeat(600));
    let schema = format!(
        "{padding}create type mood as enum ({control});
        create table t (id int primary key, m mood, a text default {control} check (a <> {control}),
            b text generated always as (a || {control}) stored, c text default {});
        create index on t ((a || {control})); create index i on t (a) where a <> {control};
        create view v as select {control};\n",
        literal(&format!("\"{CONTROLS}"))
    );
    for target in Target::ALL {
        let advisor = advisor(&read(&schema), target);
        let Schema { omitted, omitted_views, .. } = &advisor.input.schema;
        assert!(omitted.len() + omitted_views.len() >= 6, "{:#?}", advisor.input.schema);
        let files = outputs(&advisor);
        check_structure(&files);
        assert!(text_of(&files, "design.lab").starts_with("title"));
        assert!(files.iter().all(|file| !file.text.contains("touch injected")));
    }
}

#[test]
fn binary_defaults_become_hexadecimal() {
    for (mysql, expected) in [
        (r"binary(2) default '\0\0'", r"E'\\x0000'"),
        (r"varbinary(4) default _binary 'a\\\0'", r"E'\\x615c00'"),
        ("binary(2) default 0x00ff", r"E'\\x00ff'"),
        ("blob default (x'00ff')", r"E'\\x00ff'"),
    ] {
        let input = read(&format!("create table `t` (`id` int primary key, `b` {mysql});"));
        let schema = checked_schema(&input.schema);
        assert_eq!(schema.tables[0].columns[1].default.as_deref(), Some(expected), "{mysql}");
    }
}

#[test]
fn ordinary_fragments_are_printed_and_kept() {
    for (source, expected) in [
        ("lower(`a`) /* x */ <> $$b\\$$", r#"lower("a") <> E'b\\'"#),
        ("true -- ; create table injected ()\n", "true"),
        ("a[1:n] = a[:\"n\"]", "a[1 : n] = a[ : \"n\"]"),
        ("a #-'{b}' is null", "a #- '{b}' is null"),
        ("a #-/**/-1", "a #- - 1"),
        ("'a'\n'b' < U&'\\0063' collate \"C\"", "'ab' < 'c' collate \"C\""),
        ("a & 0xff", "a & 255"),
        ("to_tsvector('english', a) @@ to_tsquery(b)", ""),
        ("now() + make_interval(days => 3)", ""),
        ("uuid_generate_v4()::varchar(36)", ""),
        ("coalesce(extract(year from a), 0) in (1, 2) and current_time is not null", ""),
    ] {
        let mut schema = read(SCHEMA).schema;
        schema.tables[0].checks.push(source.into());
        let expected = if expected.is_empty() { source } else { expected };
        assert_eq!(checked_schema(&schema).tables[0].checks, [expected]);
    }
    let index = "create index on shops (lower(name) text_pattern_ops desc nulls last, id);";
    assert_eq!(checked_schema(&read(&format!("{SCHEMA}{index}")).schema).omitted, []);
}

#[test]
fn only_the_schemas_own_types_are_altered() {
    let prerequisites = [
        "create type int4 as enum ()",
        "alter type int4 rename to other",
        "alter type other owner to mallory",
        "alter type pg_catalog.int4 rename to other",
        "create type pg_catalog.mood as enum ()",
    ];
    let prerequisites = prerequisites.map(String::from).into();
    let checked = checked_schema(&Schema { prerequisites, ..Schema::default() });
    let expected = ["create type int4 as enum ()", "alter type public.int4 rename to other"];
    assert_eq!(checked.prerequisites, expected);
    assert_eq!(checked_schema(&checked), checked);
}

#[test]
fn an_omitted_type_takes_its_dependents_with_it() {
    let mut schema = read("create table t (a text);").schema;
    schema.prerequisites = vec![
        "create domain a as text check (my_func(value))".into(),
        "create domain b as public.a".into(),
    ];
    let table = &mut schema.tables[0];
    table.columns[0].sql_type = "b[]".into();
    table.columns[0].default = Some("'{}'::b[]".into());
    table.checks = vec!["cast(a as b) is not null".into(), "a is not null".into()];

    let checked = checked_schema(&schema);
    assert!(checked.prerequisites.is_empty());
    let table = &checked.tables[0];
    assert_eq!(table.columns[0].sql_type, "text");
    assert_eq!(table.columns[0].default, None);
    assert_eq!(table.checks, ["a is not null"]);
    assert!(checked.omitted[1..].iter().all(|omission| omission.reason.contains("left out")));
}

#[test]
fn omission_follows_renames_typed_literals_and_domains_without_as() {
    let mut schema = read("create table t (x text, y text);").schema;
    schema.prerequisites = vec![
        "create domain a text check (my_func(value))".into(),
        "alter domain a rename to b".into(),
        "create domain public.c b".into(),
        "create domain a as text".into(),
    ];
    let table = &mut schema.tables[0];
    table.columns[0].sql_type = "c".into();
    table.columns[1].sql_type = "a".into();
    table.checks = vec!["x <> b 'one'".into(), "x <> public.c 'two'".into()];

    let checked = checked_schema(&schema);
    assert_eq!(checked.prerequisites, ["create domain a as text"]);
    let table = &checked.tables[0];
    assert_eq!(table.columns[0].sql_type, "text");
    assert_eq!(table.columns[1].sql_type, "a");
    assert!(table.checks.is_empty());
    assert!(checked.omitted[1..].iter().all(|omission| omission.reason.contains("left out")));
}

#[test]
fn a_table_named_views_keeps_its_warnings() {
    let mut input = read("create table t (id int primary key);");
    input.schema.tables[0].name = "Views".into();
    input.schema.tables[0].columns[0].default = Some("my_func()".into());
    let files = outputs(&advisor(&input, Target::MongoDb));
    assert!(text_of(&files, "runbook.md").contains("Default of id"));
}

#[test]
fn the_corpus_loses_no_part_of_a_table() {
    for case in super::cases::all(Target::Postgres) {
        // Views are exempt, since they may call the schema's own functions or use MySQL's syntax.
        let omitted = checked_schema(&case.schema).omitted;
        assert_eq!(omitted, [], "{}", case.name);
    }
}

#[test]
fn inconsistent_links_and_unexportable_names_are_refused() {
    fn column(name: &str) -> Column {
        Column { name: name.into(), sql_type: "text".into(), ..Column::default() }
    }
    let edits: [fn(&mut Input); 11] = [
        |input| input.schema.tables[1].name = "a\0\n\\! touch injected".into(),
        |input| input.schema.tables[0].name = "pg_authid".into(),
        |input| input.schema.tables[0].columns.push(column(CONTROLS)),
        |input| input.schema.tables[0].columns.push(column("")),
        |input| input.schema.tables[0].columns.push(column("id")),
        |input| input.schema.tables[0].columns.clear(),
        |input| input.schema.tables[0].indexes[0].columns.push("absent".into()),
        |input| input.schema.tables[0].sample.push(Vec::new()),
        |input| input.schema.tables[1].foreign_keys[0].table = "pg_class".into(),
        |input| input.schema.tables[1].foreign_keys[0].parent_columns.clear(),
        |input| input.workload.sample.push(vec![Call { template: 99, arguments: Vec::new() }]),
    ];
    for (number, edit) in edits.into_iter().enumerate() {
        let mut input = read(SCHEMA);
        edit(&mut input);
        let error = Advisor::new(through_link(&input), Options::default()).err();
        assert!(error.is_some_and(|error| !error.contains(char::is_control)), "edit {number}");
    }
}
