//! Each scenario in `tests/golden` produces the transcript in the `.snap` file beside it.

use std::fmt::Write as _;

use shardlab::LABS;
use shardlab::session::{EventView, Session, TimelineLane};
use shardlab_testkit::{events, files};

/// A scenario with this comment also records messages and timers.
const ALL_EVENTS: &str = "# snapshot: all events";

#[test]
fn scenarios_match_their_snapshots() {
    let entries = files::root().join("tests/golden").read_dir().expect("the directory exists");
    let mut count = 0;
    for directory in entries.flatten().map(|entry| entry.path()).filter(|path| path.is_dir()) {
        let mut settings = insta::Settings::clone_current();
        settings.set_snapshot_path(&directory);
        settings.set_prepend_module_to_snapshot(false);
        settings.set_omit_expression(true);
        let _guard = settings.bind_to_scope();
        for file in files::scenarios(&directory) {
            insta::assert_snapshot!(file.name.as_str(), transcript(&file.text));
            count += 1;
        }
    }
    assert!(count > 50, "only {count} scenarios");
}

/// The diagnostics, events and verdicts of a run, one per line.
fn transcript(scenario: &str) -> String {
    let mut session = Session::open(LABS, scenario);
    let mut lines = String::new();
    for diagnostic in session.diagnostics() {
        let _ = writeln!(lines, "! line {}: {}", diagnostic.line, diagnostic.message);
    }
    session.run_to_end();
    let all_events = scenario.contains(ALL_EVENTS);
    for event in
        events(&session).iter().filter(|event| all_events || event.lane != TimelineLane::Network)
    {
        let _ = writeln!(lines, "{}", format_event(event));
    }
    for verdict in session.verdicts() {
        let sign = match verdict.holds {
            Some(true) => '✓',
            Some(false) => '✗',
            None => '?',
        };
        let _ = writeln!(lines, "{sign} {}  ({})", verdict.text, verdict.measured);
    }
    lines
}

/// The time in seconds, the node and the description.
pub(crate) fn format_event(event: &EventView) -> String {
    let (seconds, micros) = (event.at.0 / 1_000_000, event.at.0 % 1_000_000);
    let line = format!("{seconds:>3}.{micros:06} {:<8} {}", event.node_name, event.text);
    line.trim_end().to_owned()
}
