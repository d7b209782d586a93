//! Designs for a tenant that is too large for any server, and the verdict if none is viable.

use super::{best, input, outline, with_sizes};
use shardlab_advisor::Advisor;
use shardlab_advisor::export::report;
use shardlab_advisor::model::{Call, Input, Options, Pin, Placement, Target};
use shardlab_base::hash::mix;

const TB: u64 = 1_000_000_000_000;
const SCHEMA: &str = "
    create table countries (code text primary key, name text not null);
    create table agencies (id bigint primary key, slug text not null unique,
        country_id text not null references countries);
    create table payments (id bigint primary key, agency_id bigint not null references agencies);
    create table readings (id bigint primary key, value float);";

/// A database of 60 TB, most of which is either in `payments` or in `readings`. One agency makes
/// half of the calls.
fn agencies(payments_tb: u64) -> Input {
    let statements = [
        (1000, "select * from agencies where id = $1"),
        (1000, "select * from payments where agency_id = $1"),
        (20, "insert into agencies (slug, country_id) values ($1, $2)"),
        (100, "update agencies set slug = $2 where id = $1"),
    ];
    let sizes = [
        ("countries", 25_000),
        ("agencies", 400_000),
        ("payments", payments_tb * TB),
        ("readings", (60 - payments_tb) * TB),
    ];
    let mut input = with_sizes(input(SCHEMA, &statements), &sizes);
    for number in 0..1000 {
        let agency = if number % 2 == 0 { 1 } else { mix(number) % 4000 };
        let call = |template| vec![Call { template, arguments: vec![agency.to_string()] }];
        input.workload.sample.extend([call(0), call(1)]);
    }
    input.workload.is_traced = true;
    input
}

fn advise(input: Input, target: Target, pins: Vec<Pin>) -> Advisor {
    Advisor::new(input, Options { target, pins, ..Options::default() }).unwrap()
}

fn by_agency() -> Vec<Pin> {
    vec![Pin { table: "payments".into(), key: Some(vec!["agency_id".into()]), ..Pin::default() }]
}

/// Asserts that every output opens with the warning, and that the warning has this cause.
#[track_caller]
fn assert_not_viable(advisor: &Advisor, cause: &str) {
    let answer = advisor.report();
    let mut outputs = vec![report::text(&answer), report::html(&answer)];
    let verdict = report::html_sections(&answer).remove(0);
    outputs.push(verdict.heading + &verdict.body);
    let files = advisor.export(&answer).files;
    let runbooks: Vec<_> = files.iter().filter(|file| file.name.contains("runbook")).collect();
    assert!(!runbooks.is_empty());
    outputs.extend(runbooks.iter().map(|file| file.text.lines().next().unwrap().to_owned()));
    for output in outputs {
        let words = output.split_whitespace().collect::<Vec<_>>().join(" ");
        for expected in ["no viable design was found", "Do not migrate", cause] {
            assert!(words.contains(expected), "{expected}: {words}");
        }
        assert!(!words.contains("The design:"));
    }
}

#[test]
fn a_hot_row_is_not_escaped_by_a_key_that_no_statement_gives() {
    for target in Target::ALL {
        let advisor = advise(agencies(1), target, Vec::new());
        let placed = best(&advisor).table("agencies").unwrap();
        assert!(placed.key == ["id"] || placed.placement == Placement::Reference, "{placed:?}");
        let questions = format!("{:?}", advisor.report().questions);
        assert!(!questions.contains("country_id") && !questions.contains("slug"), "{questions}");
    }
}

#[test]
fn a_tenant_is_sized_by_the_tables_that_have_its_key() {
    let answer = advise(agencies(1), Target::Citus, by_agency()).report();
    assert_eq!(answer.verdict.obstacle, None);
    let explanation = answer.isolation.unwrap().explanation;
    assert!(!explanation.contains("do not migrate"), "{explanation}");
}

#[test]
fn a_key_whose_tenant_fits_on_no_server_gives_way_to_a_viable_design() {
    for target in [Target::Postgres, Target::Citus, Target::Cassandra] {
        let advisor = advise(agencies(59), target, Vec::new());
        let design = best(&advisor);
        assert_ne!(design.table("payments").unwrap().key, ["agency_id"], "{:?}", outline(design));
        let answer = advisor.report();
        assert_eq!(answer.verdict.obstacle, None);
        assert!(answer.candidates.iter().any(|other| other.name.ends_with("(not viable)")));
        // The tenant's key is cheaper, so only the check of the servers can have ruled it out.
        let cheapest = advise(agencies(59), target, by_agency());
        assert!(cheapest.ranking.candidates[0].cost < advisor.ranking.candidates[0].cost);
    }
}

#[test]
fn every_output_says_so_if_no_design_is_viable() {
    let tenant = "One value of payments.agency_id";
    assert_not_viable(&advise(agencies(59), Target::Citus, by_agency()), tenant);

    // Any other key scatters the payments' queries, which at this rate no server can bear.
    let mut busy = agencies(59);
    busy.workload.templates.iter_mut().for_each(|template| template.calls *= 2000);
    busy.workload.seconds = Some(1.0);
    assert_not_viable(&advise(busy, Target::Postgres, Vec::new()), tenant);

    let placement = Some(Placement::Unsharded);
    let pins = vec![Pin { table: "readings".into(), placement, ..Pin::default() }];
    assert_not_viable(&advise(agencies(1), Target::Vitess, pins), "copied and unsharded tables");

    let two_shards = Advisor::new(agencies(1), Options { shards: 2, ..Options::default() });
    assert_not_viable(&two_shards.unwrap(), "each of the 2 shards");
}
