//! `cargo xtask previews`: records gallery previews from real runs in Chromium.
//!
//! The gallery lists example scenarios, grouped by lab (kind of simulated system), and shows a
//! preview on each one's card. `static/previews` has one JSON Lines file per lab, with one record
//! per scenario. A record is stale if its scenario's text or trace hash (a hash of all events of
//! its run) has changed. The expected hashes come from the `insta` snapshots of the gallery tests,
//! so finding stale records does not run the gallery.
//!
//! The cards of the playground chooser are in one more file. Their presets run forever, so each is
//! recorded from a copy that ends after a few seconds.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use shardlab::session::{Edit, Session, Time};
use shardlab_builder::presets::{PRODUCTS, Preset, SYSTEMS};
use shardlab_cli::scenario::report::run_scenario;

use crate::paths;
use crate::static_server::StaticServer;
use crate::webdriver::{Engine, Window};

/// The end of a preset's recorded run.
const PRESET_END: Time = Time(6_000_000);
/// The presets in which nothing happens until the user acts. Their first challenge is recorded.
const IDLE_PRESETS: [&str; 1] = ["transactions"];
const PRESET_CARDS: &str = "static/previews/presets.jsonl";

struct Scenario {
    name: String,
    text: String,
    /// The trace hash of a run outside the browser, which the browser's run must reproduce.
    trace_hash: String,
}

impl Scenario {
    fn text_checksum(&self) -> String {
        let mut crc = flate2::Crc::new();
        crc.update(self.text.as_bytes());
        format!("{:08x}", crc.sum())
    }

    fn matches(&self, record: &Value) -> bool {
        record["name"] == self.name
            && record["trace"] == self.trace_hash
            && record["checksum"] == self.text_checksum()
    }

    /// Records this scenario's card with `capture.js`.
    fn capture(&self, window: &Window) -> Result<Value, String> {
        let Self { name, text, trace_hash } = self;
        println!("recording {name}");
        let script = format!("{}\nreturn captureCard(arguments[0]);", include_str!("capture.js"));
        let mut record = window
            .run_async(&script, &[json!(text)])
            .map_err(|error| format!("{name}: {error}"))?;
        if record["trace"] != *trace_hash {
            return Err(format!(
                "{name}: the page's trace hash is {}, expected {trace_hash:?}; update the gallery \
                 snapshots first: INSTA_UPDATE=always cargo test verdicts_and_traces",
                record["trace"]
            ));
        }
        record["name"] = json!(name);
        record["checksum"] = json!(self.text_checksum());
        Ok(record)
    }
}

fn preset_run(preset: &Preset) -> Result<Scenario, String> {
    let mut session = Session::open(shardlab::LABS, &preset.scenario());
    if IDLE_PRESETS.contains(&preset.id)
        && let Some(challenge) = preset.challenges.first()
    {
        let demonstration = (challenge.demonstration)(&session);
        session.insert_statements(&demonstration);
    }
    session.rewrite(&Edit::End(PRESET_END));
    let (name, text) = (preset.preview_name(), session.text().to_owned());
    let hash = run_scenario(&name, &text).map_err(|error| error.to_string())?.hash;
    Ok(Scenario { name, text, trace_hash: format!("{hash:016x}") })
}

/// The scenarios of all cards, by preview file. The list is empty for a removed lab's file.
fn cards() -> Result<BTreeMap<PathBuf, Vec<Scenario>>, String> {
    let root = paths::root();
    let stem = |path: &Path| path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let mut files: BTreeMap<_, _> = paths::files(&root.join("static/previews"))
        .into_iter()
        .filter(|file| file.extension().is_some_and(|extension| extension == "jsonl"))
        .map(|file| (file, Vec::new()))
        .collect();
    for source in paths::files(&root.join("static/scenarios")) {
        let (name, lab) = (stem(&source), source.parent().map_or_default(stem));
        let trace_hash = pinned_trace_hash(&lab, &name).unwrap_or_default();
        let scenario = Scenario { name, text: paths::read(&source)?, trace_hash };
        files.entry(root.join(format!("static/previews/{lab}.jsonl"))).or_default().push(scenario);
    }
    let preset_runs = SYSTEMS.iter().chain(PRODUCTS).map(preset_run).collect::<Result<_, _>>()?;
    files.insert(root.join(PRESET_CARDS), preset_runs);
    Ok(files)
}

fn pinned_trace_hash(lab: &str, name: &str) -> Option<String> {
    let file = format!("tests/tests/snapshots/suites__gallery__{lab}_traces.snap");
    let snapshot = paths::read(&paths::root().join(file)).ok()?;
    let row = snapshot.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
    row.split_whitespace().next().map(str::to_owned)
}

/// Reads a preview file. Invalid lines, such as conflict markers, become null and match nothing.
fn records(file: &Path) -> Vec<Value> {
    let text = paths::read(file).unwrap_or_default();
    text.lines().map(|line| serde_json::from_str(line).unwrap_or_default()).collect()
}

/// The names of previews that are missing, stale, or left over from a removed scenario.
pub fn outdated() -> Result<BTreeSet<String>, String> {
    let mut names = BTreeSet::new();
    for (file, scenarios) in cards()? {
        let mut unmatched = records(&file);
        for scenario in scenarios {
            if let Some(index) = unmatched.iter().position(|record| scenario.matches(record)) {
                unmatched.swap_remove(index);
            } else {
                names.insert(scenario.name);
            }
        }
        let name = |record: &Value| record["name"].as_str().unwrap_or("(invalid line)").to_owned();
        names.extend(unmatched.iter().map(name));
    }
    Ok(names)
}

/// Records the outdated previews, or all of them, using the page built in `dist`.
pub fn update(dist: &Path, rerecord_all: bool) -> Result<(), String> {
    let server = StaticServer::open(dist)?;
    let window = Window::open(Engine::Chromium)?;
    window.resize(1440, 900)?;
    // Load the app on a page without a simulation of its own (the advisor).
    window.navigate(&format!("{}#advisor", server.address()))?;
    window.wait_until("window.wasmBindings")?;

    for (file, scenarios) in cards()? {
        let existing = if rerecord_all { Vec::new() } else { records(&file) };
        let line =
            |scenario: &Scenario| match existing.iter().find(|record| scenario.matches(record)) {
                Some(record) => Ok(format!("{record}\n")),
                None => scenario.capture(&window).map(|record| format!("{record}\n")),
            };
        paths::write(&file, scenarios.iter().map(line).collect::<Result<String, _>>()?)?;
    }
    Ok(())
}
