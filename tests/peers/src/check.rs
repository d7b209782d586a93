//! Compares our linearizability checker with Porcupine, a Go checker called the *peer* below.
//! Verdicts must agree.
//!
//! The CPU time covers splitting a history by key and searching each key's operations, but not
//! reading the file. The fastest of several rounds counts. Porcupine runs on one CPU, and its time
//! includes its garbage collector; its time for a round is a mean over repeated checks.

use std::path::PathBuf;
use std::rc::Rc;

use shardlab::check::reader::Format;
use shardlab::check::{Budget, History, LinearizabilityChecker, ModelKind, Verdict};
use shardlab_bench_report::{Measurement, report_skipped};
use shardlab_test_scale::corpora;

use crate::generated::{HistoryPair, WORKLOADS, Workload, generate_pair};
use crate::measure::cpu_seconds;
use crate::porcupine::{self, Porcupine};

/// Measurement rounds. The fastest is reported.
const ROUNDS: u32 = 9;
/// The performance target: our time divided by Porcupine's.
const MAX_TIME_RATIO: f64 = 0.5;
/// Porcupine's timeout, as a multiple of our time on the same history.
const TIMEOUT_FACTOR: f64 = 4.0;
const MIN_TIMEOUT_SECONDS: f64 = 0.5;

/// Histories reported together.
struct Case {
    name: String,
    model: ModelKind,
    /// Each history with its expected verdict, if known.
    histories: Vec<(Rc<History>, Option<Verdict>)>,
}

/// The times of both checkers on the histories of one case.
#[derive(Default)]
struct CaseTimes {
    total_seconds: f64,
    slowest_seconds: f64,
    peer_seconds: f64,
    peer_timeouts: u32,
}

pub(crate) fn run() {
    let mut peer = Porcupine::open()
        .inspect_err(|error| {
            eprintln!("cannot build Porcupine: {error}");
            report_skipped("Porcupine could not be built, so nothing is compared with it.");
        })
        .ok();
    let generated = WORKLOADS.iter().map(|(name, workload)| Case::generated(name, *workload));
    let mut slowest_seconds = 0.0_f64;
    for case in external_cases().into_iter().chain(generated) {
        let times = case.measure(peer.as_mut());
        case.report(&times, peer.is_some());
        slowest_seconds = slowest_seconds.max(times.slowest_seconds);
    }
    Measurement::new("Slowest single history", slowest_seconds * 1e3, "ms")
        .at_most(1_000.0)
        .report();
}

impl Case {
    fn generated(name: &str, workload: Workload) -> Self {
        let history_pair = |seed| {
            let HistoryPair { valid, invalid } = generate_pair(workload, seed);
            [(valid, Some(Verdict::Linearizable)), (invalid, Some(Verdict::NotLinearizable))]
        };
        Self {
            name: format!("Generated: {name}"),
            model: ModelKind::Store,
            histories: (0..5).flat_map(history_pair).collect(),
        }
    }

    /// Times both checkers, and panics if a verdict is wrong.
    fn measure(&self, mut peer: Option<&mut Porcupine>) -> CaseTimes {
        let mut times = CaseTimes::default();
        for (history, expected) in &self.histories {
            let TimedVerdict { seconds, verdict } = time_checker(history, self.model);
            // A search that gave up would look fast, even where the right verdict is not known.
            assert_ne!(verdict, Verdict::Unknown, "{}", self.name);
            if let Some(expected) = expected {
                assert_eq!(verdict, *expected, "{}", self.name);
            }
            times.total_seconds += seconds;
            times.slowest_seconds = times.slowest_seconds.max(seconds);

            let Some(peer) = peer.as_deref_mut() else { continue };
            let timeout_seconds = MIN_TIMEOUT_SECONDS.max(TIMEOUT_FACTOR * seconds);
            let by_peer = peer.check(history, timeout_seconds).expect("Porcupine failed");
            times.peer_seconds += by_peer.seconds;
            if by_peer.verdict == Verdict::Unknown {
                times.peer_timeouts += 1;
            } else {
                assert_eq!(verdict, by_peer.verdict, "Porcupine disagrees on {}", self.name);
            }
        }
        times
    }

    fn report(&self, times: &CaseTimes, has_peer: bool) {
        let name = match times.peer_timeouts {
            0 => self.name.clone(),
            count => format!("{} ({count} timed out)", self.name),
        };
        let mut measurement = Measurement::new(name, times.total_seconds * 1e3, "ms");
        if has_peer {
            measurement = measurement
                .against(&porcupine::peer(), times.peer_seconds * 1e3)
                .ratio_at_most(MAX_TIME_RATIO);
        }
        measurement.report();
    }
}

fn external_cases() -> Vec<Case> {
    let Some(dir) = corpora::find("histories") else {
        report_skipped("The published histories are missing (`cargo xtask corpora`).");
        return Vec::new();
    };
    let files = |kind: &str| {
        let mut files: Vec<PathBuf> = std::fs::read_dir(dir.join(kind))
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
            .collect();
        files.sort();
        files
    };
    let read = |format: Format, file: &PathBuf| {
        let bytes = std::fs::read(file).expect("failed to read the history");
        Rc::new(format.read(&bytes).expect("failed to parse the history"))
    };
    let mut cases = Vec::new();
    for file in files("kv") {
        let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let expected =
            if name.ends_with("-ok") { Verdict::Linearizable } else { Verdict::NotLinearizable };
        cases.push(Case {
            name: format!("Porcupine's test {name}"),
            model: ModelKind::Store,
            histories: vec![(read(Format::PorcupineKv, &file), Some(expected))],
        });
    }
    let logs = files("etcd");
    if !logs.is_empty() {
        cases.push(Case {
            name: format!("{} etcd logs", logs.len()),
            model: ModelKind::CasRegister,
            histories: logs.iter().map(|log| (read(Format::Etcd, log), None)).collect(),
        });
    }
    cases
}

/// A checker's verdict, and the CPU time that it took.
pub(crate) struct TimedVerdict {
    pub(crate) seconds: f64,
    pub(crate) verdict: Verdict,
}

/// Returns the best CPU time in seconds, and the verdict.
fn time_checker(history: &Rc<History>, model: ModelKind) -> TimedVerdict {
    let mut best = f64::INFINITY;
    let mut verdict = Verdict::Unknown;
    for _ in 0..ROUNDS {
        let started = cpu_seconds();
        let mut checker = LinearizabilityChecker::new(history.clone(), model, Budget::default())
            .expect("the model should support every operation");
        verdict = checker.decide();
        best = best.min(cpu_seconds() - started);
        // A check that takes over a second is not repeated.
        if best > 1.0 {
            break;
        }
    }
    TimedVerdict { seconds: best, verdict }
}
