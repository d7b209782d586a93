//! Checks the settings beside the stage against the real parser and simulator.

use shardlab::LABS;
use shardlab_base::{Duration, Time};
use shardlab_builder::live::Past;
use shardlab_builder::parts;
use shardlab_builder::presets::{PRODUCTS, Preset, SYSTEMS};
use shardlab_builder::quick::{self, Cure, Setting};
use shardlab_runtime::scenario::parse;
use shardlab_runtime::session::Session;

const PLAYHEAD: Time = Time(5_000_000);

fn past(text: &str) -> Past {
    Past::new(&parse(LABS, text).scenario, PLAYHEAD)
}

fn setting(past: &Past, text: &str, title: &str) -> Setting {
    quick::settings(past, text).into_iter().find(|setting| setting.title() == title).unwrap()
}

/// Selects the choice whose label starts with `label`, as the page does.
pub(crate) fn choose(session: &mut Session, title: &str, label: &str) {
    let past = quick::past(session);
    let setting = setting(&past, session.text(), title);
    let choice = setting.control.choices.iter().find(|choice| choice.label.starts_with(label));
    let statement = setting.statement(&past, session.text(), &choice.unwrap().value).unwrap();
    session.insert_statement(&statement);
    assert_eq!(session.diagnostics(), [], "{statement}");
}

pub(crate) fn offered_cure(session: &Session) -> Option<Cure> {
    let past = quick::past(session);
    quick::cure(session, &past, &quick::settings(&past, session.text()))
}

#[test]
fn every_live_choice_is_shown_once_it_is_in_force() {
    for text in SYSTEMS.iter().chain(PRODUCTS).map(Preset::scenario) {
        let before = past(&text);
        let settings = quick::settings(&before, &text);
        // Sessions that are played by hand have their controls on the stage.
        assert!(!settings.is_empty() || text.contains("\ndatabase"), "{text}");
        for old in settings.iter().filter(|setting| !setting.reruns) {
            for choice in &old.control.choices {
                let statement = old.statement(&before, &text, &choice.value).unwrap();
                let changed = format!("{text}at {PLAYHEAD} {statement}\n");
                let new = setting(&past(&changed), &changed, old.title());
                assert_eq!(new.control.value, choice.value, "{changed}");
            }
        }
    }
}

#[test]
fn a_setting_of_the_declaration_says_that_it_reruns() {
    let text = "ring 3 nodes\ntraffic web: 20/s\n";
    assert!(setting(&past(text), text, "Strategy").reruns);
    assert!(!setting(&past(text), text, "Load").reruns);
}

#[test]
fn a_new_workload_keeps_the_pace_in_force() {
    let text = "sql 2 shards\nworkload bank, 10 accounts, 5/s, steady\nat 1s change-workload 9/s\n";
    let statement = setting(&past(text), text, "Workload").statement(&past(text), text, "tpcc");
    assert_eq!(statement.unwrap(), "workload tpcc, 9/s, steady");
}

#[test]
fn a_heavy_workload_lowers_the_load_of_small_machines_and_says_so() {
    let mut session = Session::open(LABS, "sql 2 shards, request 10ms\nworkload ycsb-b, 50/s\n");
    for (workload, load, has_note) in [("Bank", "10/s", true), ("50 % reads", "50/s", false)] {
        session.advance(Duration::millis(500));
        choose(&mut session, "Workload", workload);
        let shown = |title| setting(&quick::past(&session), session.text(), title);
        assert_eq!(shown("Load").control.value, load);
        assert_eq!(shown("Workload").note.is_some(), has_note);
    }
}

#[test]
fn the_load_slider_says_which_real_load_it_stands_for() {
    let text = "sql 2 shards, cpu-scale 120x\nworkload ycsb-b, 200/s\n";
    let expected =
        "CPUs are 120 times slower than real ones, so this stands for 24,000 requests/s.";
    assert_eq!(setting(&past(text), text, "Load").note.unwrap(), expected);
}

#[test]
fn a_rate_between_two_stops_is_marked_between_them() {
    let text = "sql 2 shards, request 26ms\nworkload bank, 50/s\n";
    let load = setting(&past(text), text, "Load");
    assert_eq!(load.place_of_rate(65.0), Some(0.5));
    assert_eq!(load.place_of_rate(500.0), None);
}

#[test]
fn a_cache_is_offered_only_for_a_hot_key_that_is_read() {
    for (workload, expected) in [("ycsb-b", Some("cache usertable")), ("bank", None)] {
        let mut session = Session::open(LABS, &format!("sql 2 shards\nworkload {workload}, 5/s\n"));
        session.advance(Duration::millis(10));
        assert_eq!(offered_cure(&session), None);
        choose(&mut session, "Hot key", "90");
        assert_eq!(offered_cure(&session).map(|cure| cure.statement).as_deref(), expected);
    }
}

#[test]
fn a_closed_loop_and_a_single_client_outlast_a_change_of_workload() {
    let text = "sql 1 shard\nworkload bank, 5/s, 1 client\nat 1s change-workload closed\n";
    let statement = setting(&past(text), text, "Workload").statement(&past(text), text, "tpcc");
    assert_eq!(statement.unwrap(), "workload tpcc, closed, 1 client");
}

#[test]
fn a_part_of_the_load_is_not_shown_as_the_whole() {
    let text = "raft 3 nodes\ntraffic web: 20/s\nat 1s traffic batch: 50/s\n";
    assert!(setting(&past(text), text, "Load").note.is_some());
    let text = "sql a: 2 shards\nsql b: 2 shards\nworkload ycsb-b\nat 1s a: workload ycsb-b, 9/s\n";
    assert_eq!(quick::settings(&past(text), text), []);
}

/// The same scenario with its SQL in upper case, and with spaces added or removed.
fn respelled(text: &str, respace: impl Fn(&str) -> String) -> String {
    let respell = |(index, part): (usize, &str)| {
        let is_sql = index % 2 == 1 && (part.contains(" table ") || part.contains(" where "));
        let keywords = ["select ", " from ", " where ", "create table "].into_iter();
        let upper =
            keywords.fold(part.to_owned(), |sql, word| sql.replace(word, &word.to_uppercase()));
        if is_sql { respace(&upper) } else { part.to_owned() }
    };
    Vec::from_iter(text.split('"').enumerate().map(respell)).join("\"")
}

#[test]
fn the_spelling_of_sql_changes_no_control() {
    let controls = |text: &str| {
        let settings = quick::settings(&past(text), text);
        let values = Vec::from_iter(settings.into_iter().map(|setting| setting.control.value));
        (values, parts::workload_table(&past(text), text), parts::first_created_table(text))
    };
    let mut tables_read_by_key = 0;
    for text in SYSTEMS.iter().chain(PRODUCTS).map(Preset::scenario) {
        let tight = respelled(&text, |sql| sql.replace(" = ", "=").replace(" (", "("));
        let loose = respelled(&text, |sql| sql.replace(' ', "  "));
        for variant in [&tight, &loose] {
            assert_eq!(controls(variant), controls(&text), "{variant}");
        }
        tables_read_by_key += usize::from(tight.contains("=:") && controls(&tight).1.is_some());
    }
    assert!(tables_read_by_key > 0);
}
