//! Tests of the way in which answers become scenarios.

use super::*;

const OPTIONS: &str = "options = [{ label = '1' }, { label = '3' }]";
const NUMBERS: &str = "type = 'numbers'\ncount = 2\nmin = 10\nmax = 40\nstep = 10\nsorted = true";
const QUERY: &str = "type = 'sql'\nallow = ['select', 'create index']";
const FRAGMENT: &str = "type = 'sql'";
const ESTIMATE: &str = "type = 'estimate'\nvalue = 1000\nunit = 'GB'\nworking = '10 × 100'";
const SCHEDULE: &str = "type = 'schedule'
    sessions = [
      { name = 'a', label = '', steps = [{ label = '', command = 'a1' }, { label = '', command = 'a2' }] },
      { name = 'b', label = '', steps = [{ label = '', command = 'b1' }] },
    ]";
const ACTIONS: &str = "type = 'actions'
    moves = [
      { label = 'Crash', command = 'crash {node}', nodes = ['n1'], then = 'after 1s restart {node}', limit = 1 },
      { label = 'Drop', command = 'drop {message}' },
    ]";

fn parse_task(control: &str) -> Result<Task, String> {
    let text = format!(
        r#"kind = 'fix'
        scenario = "traffic c: 5/s\n${{x}}\nat 2s crash n3"
        opens_at = '100ms'
        goals = [{{ text = '', expect = 'lost = 0', failure = '' }}]
        hints = ['']
        solution = {{}}
        explanation = ''
        wrong = [{{}}]
        [[controls]]
        name = 'x'
        label = ''
        {control}"#
    );
    toml::from_str::<Task>(&text).map_err(|error| error.to_string())?.validated()
}

fn answer(value: &str) -> Answer {
    Answer::from([("x".to_owned(), value.to_owned())])
}

fn control(text: &str) -> Control {
    parse_task(text).unwrap().controls.remove(0)
}

fn fill(text: &str, value: &str) -> Result<String, String> {
    control(text).fill("${x}", value)
}

#[test]
fn no_answer_removes_traffic_faults_or_goals() {
    let attacks = [
        "1\nend 1ms",
        "10, 20\nend 1ms",
        "select 1\"\nend 1ms\n\"",
        "select '\nend 1ms\n'",
        "select 1 -- \"\nexpect lost > 0",
        "select '${x}'",
        "a b a\nend 1ms",
        "1s Crash n1\nend 1ms",
        "1s Drop n1 -> n2\nstop",
        "1s stop-traffic c",
    ];
    for control in [OPTIONS, NUMBERS, QUERY, FRAGMENT, SCHEDULE, ACTIONS] {
        let task = parse_task(control).unwrap();
        let start = task.scenario(&Answer::new(), 1);
        for attack in attacks {
            let text = task.scenario(&answer(attack), 1);
            assert_eq!(text.lines().count(), start.lines().count(), "{text}");
            assert!(!text.contains(['"', '$']), "{text}");
            for kept in ["traffic c: 5/s", "at 2s crash n3", "expect   lost = 0"] {
                assert!(text.lines().any(|line| line == kept), "{text}");
            }
        }
    }
}

#[test]
fn answer_cannot_memorize_the_nonce() {
    let task = Task { scenario: "${x} = ${nonce}".into(), ..parse_task(FRAGMENT).unwrap() };
    let first_guess = answer("0");
    assert!(task.scenario(&first_guess, Task::SHOWN_SEED).contains("0 = 1\n"));
    for seed in [2, 3] {
        let observed = task.nonce(&first_guess, seed);
        assert!(task.scenario(&first_guess, seed).contains(&format!("0 = {observed}\n")));
        assert_ne!(task.nonce(&answer(&observed.to_string()), seed), observed);
    }
}

#[test]
fn stored_rows_cover_every_table_once() {
    let schema = "create table seen (id int) partition by range (id);
        create table rest partition of seen default;
        create view recent as select id from seen;
        create table Inbox (id int)";
    let filled = control("type = 'sql'\nallow = ['create']").fill("${x.stored-rows}", schema);
    assert_eq!(filled.unwrap(), "(0 + (select count(*) from seen) + (select count(*) from inbox))");
}

#[test]
fn invalid_controls_are_rejected() {
    for control in [
        "options = [{ label = '1' }, { label = '1' }]",
        "options = [{ label = '1' }, { label = '3', value = 'expect\tlinearizable' }]",
        "type = 'numbers'\nmax = 5\nstep = 0",
        "type = 'numbers'\nmax = 1\ncount = 3\ndistinct = true",
        "type = 'sql'\nalow = ['select']",
        "type = 'estimate'\nvalue = 1",
    ] {
        assert!(parse_task(control).is_err(), "{control}");
    }
}

#[test]
fn stale_value_is_dropped_but_never_graded() {
    let (task, stale) = (parse_task(NUMBERS).unwrap(), answer("By customer"));
    assert!(task.without_stale_values(&stale).is_empty());
    assert!(task.trial(&stale, 1).is_err());
}

#[test]
fn invalid_sql_is_blamed_and_does_not_block_another_control() {
    let controls = format!("{QUERY}\n[[controls]]\nname = 'copies'\nlabel = ''\n{OPTIONS}");
    let task = parse_task(&controls).unwrap();
    let with_three_copies = |sql: &str| {
        let mut both = answer(sql);
        both.insert("copies".to_owned(), "3".to_owned());
        both
    };
    let validate = |candidate: &Answer| task.try_scenario(candidate, 1).map(drop);
    let runnable =
        task.adopt_valid_changes(&with_three_copies("select ("), &answer("select 1"), validate);
    assert_eq!(runnable.answer, with_three_copies("select 1"));
    assert_eq!(Vec::from_iter(runnable.errors.into_keys()), ["x"]);
}

#[test]
fn numbers_are_sorted_and_stay_on_their_scale() {
    assert_eq!(control(NUMBERS).fill("${x}/${x.0}", "30 10").unwrap(), "10 30/10");
    for value in ["10", "10, 10", "10, 25", "10, 50", "10, "] {
        assert!(fill(NUMBERS, value).is_err(), "{value}");
    }
    let Input::Numbers(numbers) = control(NUMBERS).input else { unreachable!() };
    assert_eq!(numbers.enumerate(6).unwrap().len(), 6);
    assert_eq!(numbers.enumerate(5), None);
}

#[test]
fn sql_cannot_reach_beyond_its_placeholder() {
    assert_eq!(fill(QUERY, "SELECT \"a\", ';' -- b\nfrom t;").unwrap(), "SELECT `a`, ';' from t");
    for value in ["select 1; drop table t", "create table t ()", "select 1 /*", "select '"] {
        assert!(fill(QUERY, value).is_err(), "{value}");
    }
    for value in ["a) or (b", "a; drop table t"] {
        assert!(fill(FRAGMENT, value).is_err(), "{value}");
    }
}

#[test]
fn a_view_cannot_depend_on_the_time() {
    let schema = "type = 'sql'\nallow = ['create']";
    assert!(fill(schema, "create table t (sent timestamptz default now())").is_ok());
    let timed_view = "create view v as select * from t where (select now()) > sent";
    assert!(fill(schema, timed_view).unwrap_err().contains("clock"));
}

#[test]
fn schedule_must_run_each_step_once() {
    assert_eq!(fill(SCHEDULE, "a b a").unwrap(), "at 1s a1\nat 2s b1\nat 3s a2\n");
    assert!(fill(SCHEDULE, "b b").is_err());
    assert!(parse_task(SCHEDULE).unwrap().trial(&answer("a a"), 1).is_err());
    let Input::Schedule(schedule) = control(SCHEDULE).input else { unreachable!() };
    assert_eq!(schedule.enumerate(9).unwrap(), ["a a b", "a b a", "b a a"]);
}

#[test]
fn actions_are_ordered_and_limited() {
    let lines = fill(ACTIONS, "2s Drop n1 -> n2 2; 125ms Crash n1").unwrap();
    assert_eq!(lines.trim(), "at 125ms crash n1\nafter 1s restart n1\nat 2s drop n1 -> n2 2");
    for value in ["1s Crash n2", "1s Crash n1; 2s Crash n1", "50ms Crash n1", "Crash n1"] {
        assert!(fill(ACTIONS, value).is_err(), "{value}");
    }
}

#[test]
fn estimate_accepts_common_notations_within_its_factor() {
    let Input::Estimate(estimate) = control(ESTIMATE).input else { unreachable!() };
    for text in ["1,500", "1.5k", "1.5e3", "1500 GB", "1.5 thousand"] {
        assert_eq!(estimate.parse(text), Ok(1500.0), "{text}");
    }
    for text in ["", "NaN", "inf", "-1", "2 TB", "1,5", "1,5k"] {
        assert!(estimate.parse(text).is_err(), "{text}");
    }
    let is_met = |guess| estimate.grade(guess, None).unwrap().is_met;
    assert_eq!([499.0, 500.0, 2000.0, 2001.0].map(is_met), [false, true, true, false]);
}

#[test]
fn known_mistake_fails_even_within_the_factor() {
    let text = format!("{ESTIMATE}\nmistakes = [{{ value = 1500, why = 'Too many copies.' }}]");
    let with_mistake = control(&text);
    let grade = |guess| with_mistake.estimate().unwrap().grade(guess, None).unwrap();
    assert!(grade(1400.0).is_met && !grade(1490.0).is_met);
    assert_eq!(grade(1490.0).feedback, "Too many copies.");
}

#[test]
fn multiplier_in_the_unit_is_not_applied_twice() {
    let in_millions = control(&ESTIMATE.replace("GB", "million likes"));
    let estimate = in_millions.estimate().unwrap();
    for text in ["2000", "2000 million", "2000m", "2,000 million likes", "2 billion"] {
        assert_eq!(estimate.parse(text), Ok(2000.0), "{text}");
    }
}

#[test]
fn substitution_stops_once_the_text_is_too_long_for_a_scenario() {
    let replacement = "${x}".repeat(100);
    let mut text = "${x}".to_owned();
    for _ in 0..4 {
        text = substitute(&text, "x", &replacement);
    }
    assert!((MAX_SOURCE_BYTES + 1..2 * MAX_SOURCE_BYTES).contains(&text.len()));
}

#[test]
fn a_scenario_that_is_too_long_is_refused_and_not_left_half_filled() {
    let mut task = parse_task(OPTIONS).unwrap();
    assert!(task.try_scenario(&answer("3"), 1).is_ok());
    task.scenario.push_str(&"\n#".repeat(MAX_SOURCE_BYTES / 2));
    let error = task.try_scenario(&answer("3"), 1).unwrap_err();
    assert!(error.contains("too long"), "{error}");
}
