//! Every planted bug is caught when it first does harm after the checkers have pruned their state.
//!
//! Each bug has a scenario in its lab's `tests/late_bugs/<keyword>.lab`, without a `bug` line. The
//! scenario starts with a *healthy period* of harmless activity, and then provokes the bug. All its
//! expectations must hold without the bug. With the bug, none may fail during the healthy period,
//! and each must fail afterwards unless it is marked `# unaffected`.
//!
//! Pruning must not undo a finding either. The bugs' pinned cases, which fail early, are therefore
//! prolonged by the same period, and every expectation that failed must still fail.

use shardlab::LABS;
use shardlab::labs::sql::parts::bugs::PART_BUGS;
use shardlab::session::{Outcome, Session};
use shardlab_testkit::bugs::REJECTED_MARKER;
use shardlab_testkit::{assert_holds, files, run_headless, scale};

/// Each lab's healthy period in seconds, which covers at least three windows or pruning passes.
const HEALTHY_SECONDS: [(&str, u64); 8] = [
    // Records expire every 5 s from 30 s on.
    ("commit", 59),
    // The key-value checkers prune at 150, 180 and 210 s.
    ("quorum", 220),
    ("ring", 220),
    ("shards", 220),
    // The Raft checker prunes every 90 s.
    ("raft", 280),
    // Transaction records are retained for 60 s, and pruned every second.
    ("sql", 75),
    // These checkers have no windows, so any long period will do.
    ("storage", 300),
    // A window holds 2,048 transactions, and the scenarios commit more than that in a second.
    ("transactions", 3),
];
/// The observers of SQL parts prune every 5 s.
const PART_HEALTHY_SECONDS: u64 = 36;

fn failures(session: &Session) -> Vec<String> {
    let verdicts = session.verdicts().into_iter();
    let failed = verdicts.filter(|verdict| verdict.outcome() == Outcome::Failed);
    failed.map(|verdict| verdict.text).collect()
}

fn with_end(scenario: &str, seconds: u64) -> String {
    let other_lines = Vec::from_iter(scenario.lines().filter(|line| !line.starts_with("end ")));
    format!("{}\nend {seconds}s", other_lines.join("\n"))
}

/// A planted bug and the scenario that provokes it late.
struct LateCase {
    bug: &'static str,
    scenario: String,
    healthy_seconds: u64,
}

impl LateCase {
    fn load(bug: &'static str) -> Self {
        let is_in_part = PART_BUGS.iter().any(|doc| doc.keyword == bug);
        for (lab, lab_seconds) in HEALTHY_SECONDS {
            let path = files::root().join(format!("core/labs/{lab}/tests/late_bugs/{bug}.lab"));
            if let Ok(scenario) = std::fs::read_to_string(path) {
                let healthy_seconds = if is_in_part { PART_HEALTHY_SECONDS } else { lab_seconds };
                return Self { bug, scenario, healthy_seconds };
            }
        }
        panic!("no lab in `HEALTHY_SECONDS` has a file tests/late_bugs/{bug}.lab");
    }

    fn failures_with_bug(&self, scenario: &str) -> Vec<String> {
        let session = run_headless(LABS, &format!("{scenario}\nbug {}", self.bug));
        assert!(session.truncation().is_none(), "{} exceeds the event budget", self.bug);
        failures(&session)
    }

    fn assert_holds_without_bug(&self) {
        if self.scenario.contains(REJECTED_MARKER) {
            assert_ne!(Session::open(LABS, &self.scenario).diagnostics(), [], "{}", self.bug);
        } else {
            assert_holds(&run_headless(LABS, &self.scenario));
        }
    }

    /// Ends the run early, because the time of a verdict may be later than that of the violation.
    fn assert_starts_healthy(&self) {
        let failures = self.failures_with_bug(&with_end(&self.scenario, self.healthy_seconds));
        assert!(failures.is_empty(), "{} violates {failures:?} too early", self.bug);
    }

    fn assert_caught(&self) {
        let failures = self.failures_with_bug(&self.scenario);
        assert!(!failures.is_empty(), "{} is not caught", self.bug);
        let expectations = self.scenario.lines().filter_map(|line| line.strip_prefix("expect "));
        for expectation in expectations.filter(|text| !text.ends_with("# unaffected")) {
            let has_failed = failures.iter().any(|failure| failure == expectation);
            assert!(has_failed, "`{expectation}` does not catch {}", self.bug);
        }
    }
}

#[test]
#[ignore = "full tier: simulates several minutes for each planted bug"]
fn every_planted_bug_is_caught_after_several_windows() {
    let cases: Vec<LateCase> = LABS.bugs().map(|doc| LateCase::load(doc.keyword)).collect();
    scale::par_map(&cases, |case| {
        case.assert_holds_without_bug();
        case.assert_starts_healthy();
        case.assert_caught();
    });
}

#[test]
#[ignore = "full tier: simulates several minutes for each planted bug"]
fn a_longer_run_withdraws_no_violation() {
    let mut case_count = 0;
    for (lab, pruning_seconds) in HEALTHY_SECONDS {
        let cases = files::scenarios(&files::root().join(format!("core/labs/{lab}/tests/bugs")));
        case_count += cases.len();
        scale::par_map(&cases, |case| {
            let short = run_headless(LABS, &case.text);
            let (early, end_seconds) = (failures(&short), short.end().0.div_ceil(1_000_000));
            assert!(!early.is_empty(), "{} violates nothing", case.name);
            let long = run_headless(LABS, &with_end(&case.text, end_seconds + pruning_seconds));
            let late = failures(&long);
            // A bound on a metric is judged at the end, which a truncated run does not reach.
            let is_excused =
                |text: &str| long.truncation().is_some() && text.contains(['=', '<', '>']);
            let withdrawn = Vec::from_iter(
                early.iter().filter(|text| !late.contains(text) && !is_excused(text)),
            );
            assert!(withdrawn.is_empty(), "{} no longer violates {withdrawn:?}", case.name);
        });
    }
    assert_eq!(case_count, LABS.bugs().count());
}
