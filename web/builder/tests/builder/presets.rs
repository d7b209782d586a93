//! Checks that every preset runs, both as it is and after a change to any one control.

use shardlab::LABS;
use shardlab_base::Time;
use shardlab_builder::presets::{PRODUCTS, Preset, SYSTEMS};
use shardlab_builder::{Change, Kind, apply, sections};
use shardlab_runtime::scenario::{Edit, apply_edit, parse};
use shardlab_runtime::session::Session;

/// Under half of a sweep's event budget, which leaves room for a duplicate.
const MAX_PRESET_EVENTS: u32 = 450_000;

fn presets() -> impl Iterator<Item = &'static Preset> {
    SYSTEMS.iter().chain(PRODUCTS)
}

/// Runs a scenario and returns its event count if its requests succeed.
fn run(text: &str) -> Result<u32, String> {
    let mut session = Session::open(LABS, text);
    session.run_to_end();
    let metrics = session.final_metrics();
    let is_positive =
        |keyword| metrics.iter().any(|metric| metric.keyword == keyword && metric.value > 0);
    let has_traffic = sections(text)
        .iter()
        .flat_map(|section| &section.controls)
        .any(|control| matches!(control.label, "Clients" | "Workers") && !control.value.is_empty());
    if is_positive("failed") || has_traffic && !is_positive("throughput") {
        return Err(format!("requests fail in:\n{text}"));
    }
    Ok(session.event_count())
}

/// The scenarios that differ from `text` in one control, or the reason for rejecting each.
fn variants(text: &str) -> Vec<Result<String, String>> {
    let mut variants = Vec::new();
    for (index, section) in sections(text).iter().enumerate() {
        for control in &section.controls {
            for choice in control.choices.iter().filter(|choice| choice.value != control.value) {
                let change = Change::Set { label: control.label, value: &choice.value };
                let edited = apply(LABS, text, section.id, change).map(|edited| edited.text);
                variants.push(edited.inspect(|text| {
                    let controls = &sections(text)[index].controls;
                    assert!(
                        controls.iter().any(
                            |shown| shown.label == control.label && shown.value == choice.value
                        ),
                        "{text}"
                    );
                }));
            }
        }
    }
    variants
}

/// The labs that have no preset. A preset is edited through the form, which
/// has no controls for a program's code or for the load that its clients' code makes. The playground
/// links to an example of that lab instead. The hash ring's preset has the placement strategies.
const LABS_WITHOUT_PRESET: [&str; 2] = ["program", "placement"];

#[test]
fn every_lab_has_a_preset() {
    let kinds = SYSTEMS.iter().map(|preset| sections(&preset.scenario())[0].id.kind);
    let labs_with_preset = kinds.collect::<std::collections::HashSet<Kind>>().len();
    assert_eq!(labs_with_preset + LABS_WITHOUT_PRESET.len(), LABS.iter().count());
}

#[test]
fn presets_never_end() {
    for text in presets().map(Preset::scenario) {
        assert_eq!(parse(LABS, &text).scenario.end, Some(Time::NEVER), "{text}");
    }
}

#[test]
fn presets_run_and_can_be_duplicated() {
    for text in presets().map(Preset::scenario) {
        assert_eq!(Session::open(LABS, &text).diagnostics(), [], "{text}");
        let events = run(&text).unwrap();
        assert!(events < MAX_PRESET_EVENTS, "{events} events in:\n{text}");
        let copy = apply(LABS, &text, sections(&text)[0].id, Change::Duplicate).unwrap();
        assert_eq!(copy.warning, None, "{text}");
    }
}

#[test]
fn every_control_value_runs_or_conflicts_with_another() {
    let variants = Vec::from_iter(presets().flat_map(|preset| variants(&preset.scenario())));
    let is_conflict = |reason: &str| {
        ["at least", "exceeds", "does not support"].iter().any(|phrase| reason.contains(phrase))
    };
    let reasons = variants.iter().filter_map(|variant| variant.clone().err());
    let mut failures = Vec::from_iter(reasons.filter(|reason| !is_conflict(reason)));
    for text in variants.iter().flatten().step_by(shardlab_test_scale::step(7, 1)) {
        // A smaller or slower cluster is not expected to serve the preset's whole load.
        let (text, end) = (&text.replace("200/s, steady", "40/s, steady"), Time(3_000_000));
        failures.extend(run(&apply_edit(text, &Edit::End(end), end)).err());
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// A coordinator timeout below the slowed round trip would turn every write into a hint, and
/// resending those would overload the cluster long after the fault.
#[test]
fn quorum_presets_survive_a_slowdown_at_twice_their_load() {
    let slowdown = "at 2s node n1 n2 n3 slow 2x\nat 2s slow n1 n2 n3 20x\n\
        at 10s slow n1 n2 n3 1x\nat 10s node n1 n2 n3 slow 1x\n";
    for preset in presets().filter(|preset| matches!(preset.id, "quorum" | "cassandra")) {
        let text = preset.scenario().replace("100/s", "200/s").replace("never", "16s");
        run(&(text + slowdown)).unwrap();
    }
}
