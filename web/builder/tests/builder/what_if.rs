//! Checks that a what-if is fair in every playground.

use shardlab::LABS;
use shardlab_base::Time;
use shardlab_builder::presets::{PRODUCTS, Preset, SYSTEMS};
use shardlab_builder::{Change, sections, what_if};
use shardlab_runtime::session::comparison::Comparison;
use shardlab_runtime::session::{Session, WhatIf};

const UNTIL: Time = Time(6_000_000);
const FAULTS: &str = "at 3s crash n1\nat 4s restart n1\n";

fn presets() -> impl Iterator<Item = &'static Preset> {
    SYSTEMS.iter().chain(PRODUCTS)
}

fn unchanged(text: String) -> WhatIf {
    WhatIf { before: text.clone(), changed: text, until: UNTIL }
}

fn run_both(what_if: &WhatIf) -> ([Session; 2], Comparison) {
    let runs = what_if.runs(LABS, 0).map(|text| {
        let mut session = Session::open(LABS, &text);
        session.run_to_end();
        session
    });
    let comparison = Comparison::new(LABS, what_if, &[runs.each_ref().map(Session::run_summary)]);
    (runs, comparison.unwrap())
}

#[test]
fn changing_nothing_makes_no_difference() {
    for preset in presets() {
        let what_if = WhatIf::read(LABS, &unchanged(preset.scenario()).to_text()).unwrap();
        let sentence = run_both(&what_if).1.sentence;
        assert_eq!(sentence, "With nothing changed, there is no difference.", "{}", preset.id);
    }
}

/// The what-if with one more step of the control, or `None` if the preset lacks or refuses it.
fn increased(base: &WhatIf, label: &str) -> Option<WhatIf> {
    let section = sections(&base.changed).into_iter().next()?;
    let value = section.controls.iter().find(|control| control.label == label)?.step(1)?;
    let change = Change::Set { label, value: &value };
    WhatIf::read(LABS, &what_if::apply(LABS, base.clone(), section.id, change).ok()?.text)
}

/// The descriptions of the events of these kinds after the warm-up, each with its time and node.
fn described(session: &Session, kinds: &[&str]) -> Vec<String> {
    let mut events = session.events(0, session.event_count());
    events.retain(|event| kinds.contains(&event.kind) && event.at > Time(2_000_000));
    events.iter().map(|event| format!("{} {} {}", event.at, event.node_name, event.text)).collect()
}

#[test]
fn more_replicas_get_the_same_arrivals_and_faults() {
    let mut compared = Vec::new();
    for preset in presets().filter(|preset| preset.scenario().contains("steady")) {
        // Random arrivals depend on the workload's random stream, unlike steady ones.
        let base = unchanged(preset.scenario().replace(", steady", "") + FAULTS);
        let roomy = increased(&base, "Machines").unwrap_or(base);
        let labels = ["Replicas", "Replicas (N)", "Nodes"];
        let larger = labels.into_iter().find_map(|label| increased(&roomy, label)).unwrap();
        let (runs, comparison) = run_both(&larger);
        assert_eq!(comparison.fairness, "Same arrivals and faults.", "{}", larger.to_text());
        let [before, changed] = runs.each_ref().map(|run| described(run, &["crashed"]));
        assert!(before.len() == 1 && before == changed, "{before:?} {changed:?}");
        compared.push(preset.id);
    }
    assert_eq!(compared.len(), 13, "{compared:?}");
}
