//! Compares the linearizability checker with Porcupine. Verdicts must agree.
//!
//! Measures CPU time for partitioning and search, excluding loading, as the best of several rounds.
//! We use thread time. Porcupine runs on one CPU and uses process time, to include its garbage
//! collector, averaged within each round. Without Porcupine, recorded baselines are used.

use std::path::{Path, PathBuf};
use std::rc::Rc;

use rustix::time::{ClockId, clock_gettime};
use shardlab::check::reader::Format;
use shardlab::check::{Budget, History, LinearizabilityChecker, ModelKind, Verdict};

use crate::generated::{CLIENTS, OPERATIONS, WORKLOADS, Workload, generated};
use crate::measure::report_target;
use crate::porcupine::{self, Porcupine};

/// Measurement rounds. The fastest is reported.
const ROUNDS: u32 = 9;
const MAX_TIME_RATIO: f64 = 0.5;
/// Porcupine's timeout, as a multiple of our time on the same history.
const TIMEOUT_FACTOR: f64 = 4.0;
const MIN_TIMEOUT_SECONDS: f64 = 0.5;
/// Recorded Porcupine times in seconds: c10-ok, half of the etcd logs, and a lower bound for 50
/// clients appending to ten keys.
const C10_OK: f64 = 0.80e-3;
const ETCD_LOGS: f64 = 0.475;
const TEN_KEYS: f64 = 0.24;
const MAX_SECONDS_WITHOUT_BASELINE: f64 = 1.0;

/// Histories reported together.
struct Case {
    name: String,
    object: ModelKind,
    /// Each history with its expected verdict, if known.
    histories: Vec<(Rc<History>, Option<Verdict>)>,
    /// Recorded Porcupine time in seconds.
    published: Option<(f64, BaselineScope)>,
}

#[derive(Clone, Copy)]
enum BaselineScope {
    All,
    One,
}

#[derive(Default)]
struct Cost {
    ours: f64,
    slowest: f64,
    theirs: f64,
    stopped: u32,
    wrong: u32,
}

pub(crate) fn check() -> bool {
    println!("check: linearizability checking, single-thread CPU time, excluding loading");
    let mut peer = match Porcupine::open() {
        Ok(peer) => Some(peer),
        Err(why) => {
            println!("  skipped: Porcupine is unavailable: {why}");
            if let Some(source) = porcupine::source() {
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
    let generated = WORKLOADS.iter().map(|(name, shape)| Case::generated(name, *shape));
    external_cases
        .into_iter()
        .chain(generated)
        .fold(true, |passed, case| passed & case.run(peer.as_mut()))
}

impl Case {
    fn generated(name: &str, shape: Workload) -> Self {
        let both = |seed| {
            let (right, wrong) = generated(shape, seed);
            [(right, Some(Verdict::Linearizable)), (wrong, Some(Verdict::NotLinearizable))]
        };
        Self {
            name: name.to_owned(),
            object: ModelKind::Store,
            histories: (0..5).flat_map(both).collect(),
            published: shape.is_published().then_some((TEN_KEYS, BaselineScope::One)),
        }
    }

    /// Measures both checkers. Returns whether the target was met and all verdicts are correct.
    fn run(&self, mut peer: Option<&mut Porcupine>) -> bool {
        let mut cost = Cost::default();
        for (history, expected) in &self.histories {
            let (seconds, verdict) = time(history, self.object);
            cost.ours += seconds;
            cost.slowest = cost.slowest.max(seconds);
            cost.wrong += u32::from(expected.is_some_and(|expected| expected != verdict));
            let Some(peer) = peer.as_deref_mut() else { continue };
            match peer.check(history, MIN_TIMEOUT_SECONDS.max(TIMEOUT_FACTOR * seconds)) {
                Ok((seconds, peer_verdict)) => {
                    cost.theirs += seconds;
                    cost.stopped += u32::from(peer_verdict == Verdict::Unknown);
                    cost.wrong +=
                        u32::from(peer_verdict != Verdict::Unknown && peer_verdict != verdict);
                }
                Err(problem) => {
                    println!("  {problem}");
                    return false;
                }
            }
        }
        self.report(&cost, peer.is_some())
    }

    fn report(&self, cost: &Cost, has_peer: bool) -> bool {
        let name = format!("  {}", self.name);
        if cost.wrong > 0 {
            return report_target(
                &name,
                &format_seconds(cost.ours),
                &format!("{} verdicts wrong", cost.wrong),
                false,
            );
        }
        let (ours, slowest) = (format_seconds(cost.ours), format_seconds(cost.slowest));
        let (share, theirs) = match self.published {
            _ if has_peer => {
                let stopped = match cost.stopped {
                    0 => String::new(),
                    some => format!(" or more ({some} timeouts)"),
                };
                (
                    cost.ours / cost.theirs,
                    format!("{ours} against {}{stopped}", format_seconds(cost.theirs)),
                )
            }
            Some((baseline, BaselineScope::All)) => {
                (cost.ours / baseline, format!("{ours} against {} (recorded)", format_seconds(baseline)))
            }
            Some((baseline, BaselineScope::One)) => (
                cost.slowest / baseline,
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
                    cost.slowest <= MAX_SECONDS_WITHOUT_BASELINE,
                );
            }
        };
        let mut target = format!("{MAX_TIME_RATIO} of Porcupine at most: {theirs}");
        if self.histories.len() > 1 {
            target += &format!("; our slowest {slowest}");
        }
        report_target(&name, &format!("{share:.4}"), &target, share <= MAX_TIME_RATIO)
    }
}

fn external_cases() -> Vec<Case> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../shared/outside/histories");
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
        let published = (name == "c10-ok").then_some((C10_OK, BaselineScope::All));
        let histories = vec![read(Format::PorcupineKv, &file)];
        cases.push(Case { name, object: ModelKind::Store, histories, published });
    }
    let logs = files("etcd");
    if !logs.is_empty() {
        cases.push(Case {
            name: format!("{} etcd logs", logs.len()),
            object: ModelKind::CasRegister,
            histories: logs.iter().map(|log| read(Format::Etcd, log)).collect(),
            published: Some((ETCD_LOGS, BaselineScope::All)),
        });
    }
    cases
}

/// Returns the best CPU time in seconds, and the verdict.
fn time(history: &Rc<History>, object: ModelKind) -> (f64, Verdict) {
    let mut best = f64::INFINITY;
    let mut verdict = Verdict::Unknown;
    for _ in 0..ROUNDS {
        let started = thread_cpu_seconds();
        let mut judgement = LinearizabilityChecker::new(history.clone(), object, Budget::default())
            .expect("the model should support every operation");
        verdict = judgement.decide();
        best = best.min(thread_cpu_seconds() - started);
        if best > 1.0 {
            break;
        }
    }
    (best, verdict)
}

pub(crate) fn thread_cpu_seconds() -> f64 {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}

fn format_seconds(seconds: f64) -> String {
    match seconds {
        0.0..1e-3 => format!("{:.0} µs", seconds * 1e6),
        1e-3..1.0 => format!("{:.2} ms", seconds * 1e3),
        _ => format!("{seconds:.2} s"),
    }
}
