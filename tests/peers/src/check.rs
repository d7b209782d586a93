//! Compares our linearizability checker with Porcupine, a Go checker called the *peer* below.
//! Verdicts must agree.
//!
//! Measures CPU time for partitioning and search, excluding loading, as the best of several rounds.
//! Partitioning is the splitting of a history by key. Our checker is timed by its thread's CPU time.
//! Porcupine runs on one CPU and is timed by process CPU time, to include its garbage collector; its
//! time for a round is a mean over repeated checks. Without Porcupine, recorded baselines are used.

use std::path::PathBuf;
use std::rc::Rc;

use rustix::time::{ClockId, clock_gettime};
use shardlab::check::reader::Format;
use shardlab::check::{Budget, History, LinearizabilityChecker, ModelKind, Verdict};
use shardlab_test_scale::corpora;

use crate::generated::{CLIENTS, HistoryPair, OPERATIONS, WORKLOADS, Workload, generate_pair};
use crate::measure::report_target;
use crate::porcupine::{self, Porcupine};

/// Measurement rounds. The fastest is reported.
const ROUNDS: u32 = 9;
/// The performance target: our time divided by Porcupine's.
const MAX_TIME_RATIO: f64 = 0.5;
/// Porcupine's timeout, as a multiple of our time on the same history.
const TIMEOUT_FACTOR: f64 = 4.0;
const MIN_TIMEOUT_SECONDS: f64 = 0.5;
/// Porcupine's recorded time for `c10-ok`, a linearizable ten-client history from its test data.
const C10_OK_SECONDS: f64 = 0.80e-3;
/// Porcupine's recorded time for only half of Jepsen's etcd logs. Comparing it with our time for
/// all of them errs in Porcupine's favor.
const ETCD_LOGS_SECONDS: f64 = 0.475;
/// A lower bound on Porcupine's time for one history of 50 clients appending to ten keys.
const TEN_KEYS_SECONDS: f64 = 0.24;
const MAX_SECONDS_WITHOUT_BASELINE: f64 = 1.0;

/// Histories reported together.
struct Case {
    name: String,
    model: ModelKind,
    /// Each history with its expected verdict, if known.
    histories: Vec<(Rc<History>, Option<Verdict>)>,
    /// Recorded Porcupine time in seconds.
    baseline: Option<(f64, BaselineScope)>,
}

/// Which of our times is compared with a recorded baseline.
#[derive(Clone, Copy)]
enum BaselineScope {
    AllHistories,
    SlowestHistory,
}

#[derive(Default)]
struct CaseMeasurements {
    total_seconds: f64,
    slowest_seconds: f64,
    peer_seconds: f64,
    peer_timeouts: u32,
    wrong_verdicts: u32,
}

pub(crate) fn check() -> bool {
    println!("check: linearizability checking, single-thread CPU time, excluding loading");
    let mut peer = match Porcupine::open() {
        Ok(peer) => Some(peer),
        Err(error) => {
            println!("  skipped: Porcupine is unavailable: {error}");
            if let Some(source) = porcupine::local_checkout() {
                println!("  configured source: {}", source.display());
            }
            println!("  comparing with recorded baselines instead");
            None
        }
    };
    let external_cases = external_cases();
    if external_cases.is_empty() {
        println!("  skipped: external histories not found (c10-ok, etcd logs)");
    }
    println!(
        "  generated histories: {OPERATIONS} operations, {CLIENTS} clients, 5 valid and 5 invalid"
    );
    let generated = WORKLOADS.iter().map(|(name, workload)| Case::generated(name, *workload));
    external_cases
        .into_iter()
        .chain(generated)
        .fold(true, |passed, case| passed & case.run(peer.as_mut()))
}

impl Case {
    fn generated(name: &str, workload: Workload) -> Self {
        let history_pair = |seed| {
            let HistoryPair { valid, invalid } = generate_pair(workload, seed);
            [(valid, Some(Verdict::Linearizable)), (invalid, Some(Verdict::NotLinearizable))]
        };
        Self {
            name: name.to_owned(),
            model: ModelKind::Store,
            histories: (0..5).flat_map(history_pair).collect(),
            baseline: workload
                .has_porcupine_baseline()
                .then_some((TEN_KEYS_SECONDS, BaselineScope::SlowestHistory)),
        }
    }

    /// Measures both checkers. Returns whether the target was met and all verdicts are correct.
    fn run(&self, mut peer: Option<&mut Porcupine>) -> bool {
        let mut cost = CaseMeasurements::default();
        for (history, expected) in &self.histories {
            let TimedVerdict { seconds, verdict } = time_checker(history, self.model);
            cost.total_seconds += seconds;
            cost.slowest_seconds = cost.slowest_seconds.max(seconds);
            cost.wrong_verdicts += u32::from(expected.is_some_and(|expected| expected != verdict));
            let Some(peer) = peer.as_deref_mut() else { continue };
            match peer.check(history, MIN_TIMEOUT_SECONDS.max(TIMEOUT_FACTOR * seconds)) {
                Ok(TimedVerdict { seconds, verdict: peer_verdict }) => {
                    cost.peer_seconds += seconds;
                    cost.peer_timeouts += u32::from(peer_verdict == Verdict::Unknown);
                    cost.wrong_verdicts +=
                        u32::from(peer_verdict != Verdict::Unknown && peer_verdict != verdict);
                }
                Err(error) => {
                    println!("  {error}");
                    return false;
                }
            }
        }
        self.report(&cost, peer.is_some())
    }

    fn report(&self, cost: &CaseMeasurements, has_peer: bool) -> bool {
        let name = format!("  {}", self.name);
        if cost.wrong_verdicts > 0 {
            return report_target(
                &name,
                &format_seconds(cost.total_seconds),
                &format!("{} verdicts wrong", cost.wrong_verdicts),
                /* passed */ false,
            );
        }
        let (ours, slowest) =
            (format_seconds(cost.total_seconds), format_seconds(cost.slowest_seconds));
        let (ratio, comparison) = match self.baseline {
            _ if has_peer => {
                let peer_timeouts = match cost.peer_timeouts {
                    0 => String::new(),
                    count => format!(" or more ({count} timeouts)"),
                };
                (
                    cost.total_seconds / cost.peer_seconds,
                    format!("{ours} against {}{peer_timeouts}", format_seconds(cost.peer_seconds)),
                )
            }
            Some((baseline, BaselineScope::AllHistories)) => (
                cost.total_seconds / baseline,
                format!("{ours} against {} (recorded)", format_seconds(baseline)),
            ),
            Some((baseline, BaselineScope::SlowestHistory)) => (
                cost.slowest_seconds / baseline,
                format!("{slowest} against {} (recorded)", format_seconds(baseline)),
            ),
            None => {
                let target = format!(
                    "at most {}; no Porcupine baseline",
                    format_seconds(MAX_SECONDS_WITHOUT_BASELINE)
                );
                return report_target(
                    &name,
                    &slowest,
                    &target,
                    cost.slowest_seconds <= MAX_SECONDS_WITHOUT_BASELINE,
                );
            }
        };
        let mut target = format!("{MAX_TIME_RATIO} of Porcupine at most: {comparison}");
        if self.histories.len() > 1 {
            target += &format!("; our slowest {slowest}");
        }
        report_target(&name, &format!("{ratio:.4}"), &target, ratio <= MAX_TIME_RATIO)
    }
}

fn external_cases() -> Vec<Case> {
    let Some(dir) = corpora::find("histories") else { return Vec::new() };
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
        (Rc::new(format.read(&bytes).expect("failed to parse the history")), None)
    };
    let mut cases = Vec::new();
    for file in files("kv") {
        let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let baseline = (name == "c10-ok").then_some((C10_OK_SECONDS, BaselineScope::AllHistories));
        let histories = vec![read(Format::PorcupineKv, &file)];
        cases.push(Case { name, model: ModelKind::Store, histories, baseline });
    }
    let logs = files("etcd");
    if !logs.is_empty() {
        cases.push(Case {
            name: format!("{} etcd logs", logs.len()),
            model: ModelKind::CasRegister,
            histories: logs.iter().map(|log| read(Format::Etcd, log)).collect(),
            baseline: Some((ETCD_LOGS_SECONDS, BaselineScope::AllHistories)),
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
        let started = thread_cpu_seconds();
        let mut checker = LinearizabilityChecker::new(history.clone(), model, Budget::default())
            .expect("the model should support every operation");
        verdict = checker.decide();
        best = best.min(thread_cpu_seconds() - started);
        // A check that takes over a second is not repeated.
        if best > 1.0 {
            break;
        }
    }
    TimedVerdict { seconds: best, verdict }
}

pub(crate) fn thread_cpu_seconds() -> f64 {
    let cpu_time = clock_gettime(ClockId::ThreadCPUTime);
    cpu_time.tv_sec as f64 + cpu_time.tv_nsec as f64 / 1e9
}

fn format_seconds(seconds: f64) -> String {
    match seconds {
        0.0..1e-3 => format!("{:.0} µs", seconds * 1e6),
        1e-3..1.0 => format!("{:.2} ms", seconds * 1e3),
        _ => format!("{seconds:.2} s"),
    }
}
