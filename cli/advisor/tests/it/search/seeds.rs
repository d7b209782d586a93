//! Writes that only load seed rows or fixtures do not keep a small table from being copied.

use super::{assert_advice, best, input, read_texts, recording, with_sizes};
use shardlab_advisor::Advisor;
use shardlab_advisor::model::{Basis, Input, Options, Pin, Placement, Reason, Target};

const CLINICS: &str = "
    create table clinics (id bigint primary key);
    create table drugs (id serial primary key, name text not null);
    create table visits (id bigint primary key, clinic_id bigint not null references clinics);
    create table vets (id bigint primary key, clinic_id bigint not null references clinics);
    create table owners (id bigint primary key, clinic_id bigint not null references clinics);
    create table pets (id bigint primary key, clinic_id bigint not null references clinics);
    create table bills (id bigint primary key, clinic_id bigint not null references clinics);
    create table rooms (id bigint primary key, clinic_id bigint not null references clinics);
    create table shifts (id bigint primary key, clinic_id bigint not null references clinics);
    create table notes (id bigint primary key, clinic_id bigint not null references clinics);
    create table letters (id bigint primary key, clinic_id bigint not null references clinics);
    create table stock (clinic_id bigint references clinics, drug_id int references drugs,
        primary key (clinic_id, drug_id));";
const SIZES: [(&str, u64); 4] =
    [("clinics", 1 << 23), ("drugs", 1 << 22), ("visits", 1 << 46), ("stock", 1 << 33)];
const TRAFFIC: [(u64, &str); 3] = [
    (600, "select * from visits where clinic_id = $1"),
    (200, "insert into visits (clinic_id) values ($1)"),
    (12, "select name from drugs join stock on id = drug_id where clinic_id = $1"),
];
const INSERT: &str = "insert into drugs (name) values ($1)";
const UPDATE: &str = "update drugs set name = name where id = $1";

/// The traffic and some further calls, as `pg_stat_statements` would count them.
fn counted(calls: u64, sql: &str) -> Input {
    input(CLINICS, &[&TRAFFIC[..], &[(calls, sql)]].concat())
}

/// The same calls in a recording. Call number `n` of each statement is in the `n`th transaction.
fn recorded(calls: u64, sql: &str) -> Input {
    recorded_on(CLINICS, &[&TRAFFIC[..], &[(calls, sql)]].concat())
}

fn recorded_on(schema: &str, statements: &[(u64, &str)]) -> Input {
    let calls = (0..600).flat_map(|transaction| {
        let remaining = statements.iter().filter(move |&&(calls, _)| transaction < calls);
        remaining.map(move |&(_, sql)| (transaction, sql, transaction))
    });
    read_texts(&[("schema.sql", schema), ("recording.jsonl", &recording(calls))])
}

fn advise(input: Input, target: Target, pins: Vec<Pin>) -> Advisor {
    Advisor::new(input, Options { target, shards: 14, pins, ..Options::default() }).unwrap()
}

fn sized(input: Input, target: Target) -> Advisor {
    advise(with_sizes(input, &SIZES), target, Vec::new())
}

fn reason_for_drugs(advisor: &Advisor) -> Reason {
    advisor.report().reasons.into_iter().find(|reason| reason.table == "drugs").unwrap()
}

fn asks_about_drugs(advisor: &Advisor) -> bool {
    advisor.report().questions.iter().any(|asked| asked.question.contains("drugs"))
}

#[test]
fn a_seeded_table_is_copied_as_a_guess_with_a_question() {
    for target in [Target::Postgres, Target::Citus, Target::Vitess] {
        for input in
            [counted(1, INSERT), counted(8, UPDATE), recorded(1, INSERT), recorded(300, INSERT)]
        {
            let advisor = sized(input, target);
            assert_advice(&advisor, "drugs=reference clinics=id stock=clinic_id");
            assert_eq!(reason_for_drugs(&advisor).basis, Basis::Guess);
            assert!(asks_about_drugs(&advisor), "{target:?}");
        }
        assert_advice(&advise(recorded(1, INSERT), target, Vec::new()), "drugs=reference");
    }
}

#[test]
fn many_writes_in_production_and_recorded_updates_prevent_the_copy() {
    let is_copied =
        |advisor: &Advisor| best(advisor).table("drugs").unwrap().placement == Placement::Reference;
    assert!(!is_copied(&sized(counted(300, INSERT), Target::Citus)));
    let updated = sized(recorded(300, UPDATE), Target::Citus);
    assert!(!is_copied(&updated) && asks_about_drugs(&updated));
}

#[test]
fn a_join_across_shards_is_not_denied() {
    let key = Some(vec!["clinic_id".into()]);
    let pins = vec![Pin { table: "stock".into(), key, ..Pin::default() }];
    let input = with_sizes(counted(300, INSERT), &[("drugs", 1 << 40)]);
    let reason = reason_for_drugs(&advise(input, Target::Vitess, pins));
    assert!(reason.explanation.starts_with("Statements join the table by id, but"), "{reason:?}");
}

#[test]
fn fixtures_do_not_keep_a_small_child_of_the_tenant_from_being_copied() {
    let schema = format!(
        "{CLINICS}
        create table wards (id serial primary key, clinic_id bigint not null references clinics);
        create table stays (id bigint primary key, ward_id int references wards);"
    );
    let join = (100, "select * from stays join wards on wards.id = ward_id where stays.id = $1");
    for inserts in [0, 10, 300] {
        let fixtures = (inserts, "insert into wards (clinic_id) values ($1)");
        let input = recorded_on(&schema, &[&TRAFFIC[..], &[join, fixtures]].concat());
        let input = with_sizes(input, &[("wards", 1 << 22), ("stays", 1 << 40)]);
        assert_advice(&sized(input, Target::Postgres), "wards=reference clinics=id");
    }
}
