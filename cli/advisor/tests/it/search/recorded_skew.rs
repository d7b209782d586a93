//! The number of test fixtures in a recording changes neither the design nor its figures.

use super::{assert_advice, best, outline, read_texts, recording, with_sizes};
use shardlab_advisor::Advisor;
use shardlab_advisor::model::{Input, Options, Question};

const GYMS: &str = "
    create table gyms (id serial primary key, name text);
    create table members (id bigserial primary key, gym_id int not null references gyms);
    create table visits (id bigserial primary key, gym_id int not null references gyms,
        member_id bigint not null references members);";
const SIZES: [(&str, u64); 3] = [("gyms", 500_000), ("members", 1 << 35), ("visits", 40 << 40)];
const STATEMENTS: [&str; 3] = [
    "select * from members where gym_id = $1",
    "select * from visits where gym_id = $1",
    "insert into visits (gym_id) values ($1)",
];
const COUNTERS: (&str, &str) = (
    "pg_stat_statements.csv",
    "query,calls\nselect * from members where gym_id = $1,90000\n\
     select * from visits where gym_id = $1,90000\n",
);

/// Statistics of 5,000 gyms, of which the largest has `share` of the rows.
fn statistics(share: f64) -> String {
    format!(
        "schemaname,tablename,attname,null_frac,avg_width,n_distinct,most_common_vals,\
         most_common_freqs\n\
         public,members,gym_id,0,4,5000,{{1}},{{{share}}}\n\
         public,visits,gym_id,0,4,5000,{{1}},{{{share}}}\n"
    )
}

/// A recording of tests that use a number of gyms in turn, with further files from production.
fn recorded(gyms: u64, production: &[(&str, &str)]) -> Input {
    let statements = (0..600).zip(STATEMENTS.into_iter().cycle());
    let calls = recording(statements.map(|(number, sql)| (number, sql, 1 + number / 3 % gyms)));
    let files = [("schema.sql", GYMS), ("recording.jsonl", &calls)];
    with_sizes(read_texts(&[&files, production].concat()), &SIZES)
}

fn advise(input: Input) -> Advisor {
    Advisor::new(input, Options { shards: 14, ..Options::default() }).unwrap()
}

fn question_about_skew(advisor: &Advisor) -> Option<Question> {
    let mut questions = advisor.report().questions.into_iter();
    questions.find(|asked| asked.question == "Is one value of visits.gym_id hot in production?")
}

#[test]
fn few_fixtures_give_the_same_design_and_figures_as_many() {
    let even = statistics(0.0002);
    for production in [&[][..], &[("pg_stats.csv", &even[..])], &[COUNTERS]] {
        let many = advise(recorded(100, production));
        assert_advice(&many, "gyms=id members=gym_id visits=gym_id");
        assert!(question_about_skew(&many).is_none());
        for gyms in [1, 2, 5] {
            let few = advise(recorded(gyms, production));
            assert_eq!(outline(best(&few)), outline(best(&many)));
            assert_eq!(few.ranking.candidates[0].estimated, many.ranking.candidates[0].estimated);
            assert_eq!(few.report().warnings, many.report().warnings);
            for evaluation in &few.ranking.evaluations {
                assert!(evaluation.large_tenant.is_none() && evaluation.overload.is_none());
            }
            assert!(question_about_skew(&few).is_some(), "{gyms} gyms with {production:?}");
        }
    }
}

#[test]
fn the_question_attributes_the_skew_to_the_recording() {
    let consequence = |production: &[(&str, &str)]| {
        question_about_skew(&advise(recorded(2, production))).unwrap().consequence
    };
    assert!(consequence(&[]).starts_with("In the recording, one value occurs in 50.0 %"));
    assert!(consequence(&[]).contains("A server log or pg_stats"));
    assert!(consequence(&[("pg_stats.csv", &statistics(0.0002))]).contains("only a server log"));
}

#[test]
fn a_tenant_that_statistics_show_is_sized_by_them() {
    let advisor = advise(recorded(1, &[("pg_stats.csv", &statistics(0.1))]));
    let mut evaluations = advisor.ranking.evaluations.iter();
    let tenant = evaluations.find_map(|evaluation| evaluation.large_tenant).unwrap();
    assert!((tenant.load.own.data - 0.1).abs() < 0.01, "{tenant:?}");
    assert!((tenant.load.own.traffic - 0.1).abs() < 0.01, "{tenant:?}");
    assert!(question_about_skew(&advisor).is_none());
}

#[test]
fn the_same_calls_in_a_server_log_rule_out_the_key() {
    let mut input = recorded(2, &[]);
    (input.workload.may_show_tests, input.workload.has_recorded_sample) = (false, false);
    assert_ne!(best(&advise(input)).table("visits").unwrap().key, ["gym_id"]);
}

#[test]
fn tests_that_each_fill_a_new_tenant_do_not_make_its_key_a_moving_hot_spot() {
    let calls = recording((0..600).map(|number| (number, STATEMENTS[2], number / 20)));
    let mut input = read_texts(&[("schema.sql", GYMS), ("recording.jsonl", &calls)]);
    (input.workload.has_keyed_pseudonyms, input.workload.has_unknown_order) = (false, false);
    assert_advice(&advise(with_sizes(input, &SIZES)), "visits=gym_id");
}
