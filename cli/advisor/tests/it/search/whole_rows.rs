//! An ORM that saves whole rows assigns the shard key without changing it.

use super::{assert_advice, best, input};
use shardlab_advisor::Advisor;
use shardlab_advisor::model::{Call, Options, Report, Target};

const SCHEMA: &str = "
    create table agencies (id bigint primary key, name text not null);
    create table leases (id bigint primary key, agency_id bigint not null references agencies,
        status text, rent numeric, notes text, created_at timestamp);";
const SAVE: &str =
    "update leases set agency_id = $1, status = $2, rent = $3, notes = $4 where id = $5";

fn advise_with(update: &str, target: Target) -> Advisor {
    let statements = [
        (300, "select * from leases where agency_id = $1 and id = $2"),
        (100, "select * from leases where agency_id = $1"),
        (5, update),
    ];
    Advisor::new(input(SCHEMA, &statements), Options { target, ..Options::default() }).unwrap()
}

fn asks_about_changes(report: &Report) -> bool {
    report.questions.iter().any(|asked| asked.question.contains("leases.agency_id ever change"))
}

fn is_called_mutable(report: &Report) -> bool {
    report.warnings.iter().any(|warning| warning.column == "agency_id" && warning.kind == "mutable")
}

#[test]
fn saving_a_whole_row_keeps_the_tenant_key_and_raises_a_question() {
    for target in Target::ALL {
        let advisor = advise_with(SAVE, target);
        assert_eq!(best(&advisor).table("leases").unwrap().key, ["agency_id"], "{target:?}");
        let report = advisor.report();
        assert!(asks_about_changes(&report) && !is_called_mutable(&report), "{target:?}");
        let advice = report.queries.iter().find(|query| query.sql == SAVE).unwrap();
        assert!(advice.problem.to_lowercase().contains("assign"), "{advice:?}");
    }
}

#[test]
fn assigning_the_key_on_purpose_is_evidence_that_it_changes() {
    let update = "update leases set agency_id = $1, notes = $2 where id = $3";
    let advisor = advise_with(update, Target::Postgres);
    assert_advice(&advisor, "leases=id");
    let report = advisor.report();
    assert!(is_called_mutable(&report) && !asks_about_changes(&report));
}

#[test]
fn a_log_with_the_old_and_the_new_value_settles_the_question() {
    let report = |old_agency: &str| {
        let update = format!("{SAVE} and agency_id = $6");
        let statements = [(5, update.as_str()), (400, "select * from leases where agency_id = $1")];
        let mut input = input(SCHEMA, &statements);
        let arguments = ["7", "'new'", "1", "''", "1", old_agency].map(String::from).into();
        input.workload.sample = vec![vec![Call { template: 0, arguments }]];
        input.workload.is_traced = true;
        super::advise(input).report()
    };
    let (unchanged, changed) = (report("7"), report("8"));
    assert!(!is_called_mutable(&unchanged) && !asks_about_changes(&unchanged));
    assert!(is_called_mutable(&changed) && !asks_about_changes(&changed));
}
