//! `shardlab sweep`: one scenario with many seeds, on all cores.
//!
//! A bug in a protocol may need a rare order of events, which only one seed in thousands produces.
//! A sweep runs each seed of a range, writes its report as a JSON *record*, and summarizes the
//! records (see [`summary`]). Runs are deterministic, so the scenario with a failing seed
//! reproduces the failure, and `--shrink` can then remove the statements that do not matter.
//!
//! The seeds can be divided into *parts* that run on separate machines, such as the tasks of a
//! Slurm job array. Part 2/3 of the seeds `1..10`, for example, runs 2, 5 and 8. `shardlab merge`
//! combines the records of the parts.

pub mod job_array;
pub mod merge;
pub mod seed;
pub mod summary;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;

use serde_json::{Value, json};
use shardlab::LABS;
use shardlab::base::hash::xxh3;
use shardlab::session::shrink::Shrinker;
use shardlab::session::{BATCH_EVENT_BUDGET, Limits, Session, Verdict, with_seed};

use self::seed::{SeedRange, SweepPart};
use self::summary::SweepSummary;
use crate::scenario::report::{FAILS, open_validated, outcome, run_with_limits};
use crate::{fs, terminal};

/// A sweep could not be run.
#[derive(Debug, thiserror::Error)]
pub enum SweepError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error(transparent)]
    Scenario(#[from] crate::scenario::ScenarioError),
    #[error("cannot determine which part of the sweep to run")]
    JobArray(#[from] job_array::JobArrayError),
    #[error(transparent)]
    Summary(#[from] summary::SummaryError),
    #[error("more than {MAX_SEEDS_PER_PART} seeds to run; divide the sweep with --part K/N")]
    TooManySeeds,
}

/// Arguments of `shardlab sweep`.
#[derive(Debug, Clone, clap::Args)]
pub struct SweepArgs {
    /// The scenario file.
    file: PathBuf,
    /// Half-open range of seeds, such as `1..1000`.
    #[arg(long)]
    seeds: SeedRange,
    /// Run only part `K/N` of the seeds. In a Slurm or Kubernetes job array, the part follows from
    /// the task's index and `SHARDLAB_PART_COUNT`.
    #[arg(long)]
    part: Option<SweepPart>,
    /// Print one line of JSON per seed, in order, for `shardlab merge`.
    #[arg(long)]
    json: bool,
    /// Reduce the first failing run to a minimal scenario that fails in the same way. A fault that
    /// is kept also keeps its recovery statement, and expectations that held still hold.
    #[arg(long)]
    shrink: bool,
    /// Truncate each run after this many events, which leaves its open expectations undecided.
    #[arg(long, value_name = "COUNT", default_value_t = BATCH_EVENT_BUDGET)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(Limits::LONG_BATCH.max_events)))]
    max_events: u32,
}

impl SweepArgs {
    fn limits(&self) -> Limits {
        Limits { max_events: self.max_events, ..Limits::LONG_BATCH }
    }
}

/// Limit on the failing seeds whose scenario is printed.
const MAX_REPRODUCERS: usize = 3;
/// A process keeps its seeds and their records in memory.
const MAX_SEEDS_PER_PART: usize = 100_000_000;

/// Returns whether all expectations hold for every seed in this process's part of the sweep.
pub fn sweep(args: &SweepArgs) -> Result<bool, SweepError> {
    let name = args.file.display().to_string();
    let text = fs::read(&args.file)?;
    let session = open_validated(&name, &text)?.with_limits(args.limits());
    if session.scenario().is_endless() {
        eprintln!("{name}: `end never` runs for {} in a sweep", session.end());
    }
    let part = resolve_part(args.part)?;
    if part.seeds(args.seeds).nth(MAX_SEEDS_PER_PART).is_some() {
        return Err(SweepError::TooManySeeds);
    }
    let seeds: Vec<u64> = part.seeds(args.seeds).collect();
    if seeds.is_empty() {
        // Standard output is reserved for the records that `merge` reads.
        eprintln!("{}", empty_part_message(part, args.seeds));
        return Ok(true);
    }
    let bar = terminal::progress_bar(&name, seeds.len() as u64);
    let digest = scenario_digest(&session);
    let mut lines = Vec::new();
    parallel_for_each(
        &seeds,
        |seed| run_seed(&name, &text, &with_seed(&text, seed), &digest, args.seeds, args.limits()),
        |line| -> Result<(), SweepError> {
            bar.inc(1);
            let line = line?.to_string();
            if args.json {
                println!("{}", terminal::printable_json(&line));
            }
            lines.push(line);
            Ok(())
        },
    )?;
    bar.finish_and_clear();
    let summary = SweepSummary::from_lines(lines.iter().map(String::as_str))?;
    if !args.json {
        print!("{}", terminal::printable(&summary.render_counts()));
        print_reproducers(&session, &summary, args);
    }
    Ok(summary.all_recorded_passed())
}

/// Hashes the scenario without its seed, and its key files, so that `merge` can verify that all
/// parts ran the same input.
fn scenario_digest(session: &Session) -> String {
    let text_hash = xxh3(session.text_with_seed(0).as_bytes(), /* seed */ 0);
    let hash = session.files().values().fold(text_hash, |hash, bytes| xxh3(bytes, hash));
    format!("{hash:016x}")
}

/// Prints scenarios that reproduce the worst outcome of the sweep, unless every seed passed.
fn print_reproducers(session: &Session, summary: &SweepSummary, args: &SweepArgs) {
    let print_scenario =
        |heading: &str, seed: u64| println!("\n# {heading}:\n{}", session.text_with_seed(seed));
    let failing = summary.failing();
    if args.shrink
        && let Some(seed) = failing.first()
    {
        // `open_sibling` opens the new text with the data files that `session` has loaded.
        let failing_run = session.open_sibling(&session.text_with_seed(*seed));
        print!("{}", shrink_failure(failing_run, args.limits()));
    } else if !failing.is_empty() {
        for seed in failing.iter().take(MAX_REPRODUCERS) {
            print_scenario("Scenario that reproduces the failure", *seed);
        }
    } else if let Some(seed) = summary.undecided().first() {
        print_scenario("Scenario with an undecided expectation", *seed);
    } else if let Some(seed) = summary.untested().first() {
        print_scenario("Scenario in which an invariant was not exercised", *seed);
    }
}

fn empty_part_message(part: SweepPart, seeds: SeedRange) -> String {
    let SeedRange { start, end } = seeds;
    format!("nothing to run: part {part} of {start}..{end} contains no seeds")
}

/// `--part` takes precedence over the job array's environment.
fn resolve_part(explicit: Option<SweepPart>) -> Result<SweepPart, SweepError> {
    if let Some(part) = explicit {
        return Ok(part);
    }
    let Some(detected) = job_array::detect_part(&|name| std::env::var(name).ok())? else {
        return Ok(SweepPart::WHOLE);
    };
    eprintln!("part {} of the seeds, selected by {}", detected.part, detected.source);
    Ok(detected.part)
}

/// Minimizes the scenario while preserving its first failing expectation.
fn shrink_failure(mut session: Session, limits: Limits) -> String {
    session.run_to_end();
    let verdicts = session.verdicts();
    let fails = |verdict: &&Verdict| outcome(verdict) == FAILS;
    let Some(failure) = verdicts.iter().find(fails) else {
        return String::new();
    };
    let mut shrinker = Shrinker::new(LABS, session.text(), &failure.text)
        .with_files(session.files())
        .with_limits(limits);
    let bar = terminal::spinner("shrinking");
    // `step` tries one reduction and returns true once shrinking is finished.
    while !shrinker.step() {
        bar.set_message(format!(
            "shrinking: {} attempts, {} statements left",
            shrinker.attempts(),
            shrinker.remaining_statements()
        ));
    }
    bar.finish_and_clear();
    let attempts = shrinker.attempts();
    format!(
        "\n# Smallest scenario in which `{}` fails, after {attempts} attempts:\n{}",
        failure.text,
        shrinker.text()
    )
}

/// Runs `seeded_text` and returns its JSON record. Line numbers refer to `original_text`, which may
/// lack the `seed` line. `digest` identifies the scenario.
fn run_seed(
    name: &str,
    original_text: &str,
    seeded_text: &str,
    digest: &str,
    range: SeedRange,
    limits: Limits,
) -> Result<Value, SweepError> {
    let mut report = run_with_limits(name, seeded_text, limits)?;
    report.restore_line_numbers(original_text, seeded_text);
    let mut value = report.json();
    // Despite its name, the field `text` holds only the digest of the scenario.
    value["text"] = json!(digest);
    value["range"] = json!([range.start, range.end]);
    Ok(value)
}

/// Runs `work` on all cores and consumes the results in seed order, stopping at the first error.
pub(crate) fn parallel_for_each<T: Send, E>(
    seeds: &[u64],
    work: impl Fn(u64) -> T + Sync,
    mut consume: impl FnMut(T) -> Result<(), E>,
) -> Result<(), E> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    // Seeds differ in cost, so each thread takes the next unclaimed one.
    let next_unclaimed = AtomicUsize::new(0);
    let (sender, results) = mpsc::channel();
    std::thread::scope(|scope| {
        for _ in 0..cores {
            let sender = sender.clone();
            let (next_unclaimed, work) = (&next_unclaimed, &work);
            scope.spawn(move || {
                loop {
                    let index = next_unclaimed.fetch_add(1, Ordering::Relaxed);
                    let Some(seed) = seeds.get(index) else { break };
                    if sender.send((index, work(*seed))).is_err() {
                        break;
                    }
                }
            });
        }
        // The loop below ends when the last sender is gone.
        drop(sender);
        // A result waits in the buffer until those of all earlier seeds have been consumed.
        let (mut reorder_buffer, mut next_to_consume) = (BTreeMap::new(), 0);
        for (index, result) in results {
            reorder_buffer.insert(index, result);
            while let Some(result) = reorder_buffer.remove(&next_to_consume) {
                next_to_consume += 1;
                if let Err(error) = consume(result) {
                    // Stop handing out seeds; running ones finish.
                    next_unclaimed.store(seeds.len(), Ordering::Relaxed);
                    return Err(error);
                }
            }
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::format_chain;

    #[test]
    fn errors_report_original_line() {
        // `rng` is a deliberate misspelling of `ring`.
        let message =
            format_chain(&open_validated("a.lab", "rng 4 nodes\n").map(drop).unwrap_err());
        assert!(message.starts_with("a.lab:1:1: error:"), "{message}");
        let message =
            format_chain(&open_validated("a.lab", "# nothing yet\n").map(drop).unwrap_err());
        assert!(message.starts_with("a.lab: nothing to run"), "{message}");
        let dir = tempfile::tempdir().unwrap();
        let args = SweepArgs {
            file: dir.path().join("invalid.lab"),
            seeds: SeedRange { start: 0, end: 2 },
            part: None,
            json: false,
            shrink: false,
            max_events: BATCH_EVENT_BUDGET,
        };
        fs::write(&args.file, "rng 4 nodes\n").unwrap();
        let message = format_chain(&sweep(&args).unwrap_err());
        assert!(message.contains("invalid.lab:1:1: error:"), "{message}");
    }

    #[test]
    fn reports_empty_part() {
        let (part, seeds) =
            (SweepPart { number: 200, count: 300 }, SeedRange { start: 0, end: 100 });
        assert_eq!(part.seeds(seeds).count(), 0);
        let message = empty_part_message(part, seeds);
        assert_eq!(message, "nothing to run: part 200/300 of 0..100 contains no seeds");
    }

    #[test]
    fn results_are_ordered_and_stop_on_error() {
        let seeds: Vec<u64> = (0..500).collect();
        let mut seen = Vec::new();
        let result: Result<(), ()> = parallel_for_each(
            &seeds,
            |seed| seed,
            |seed| {
                seen.push(seed);
                Ok(())
            },
        );
        assert_eq!((result, seen), (Ok(()), seeds.clone()));
        let stop = parallel_for_each(
            &seeds,
            |seed| seed,
            |seed| if seed == 7 { Err("stop".to_owned()) } else { Ok(()) },
        );
        assert_eq!(stop, Err("stop".to_owned()));
    }

    #[test]
    fn warnings_are_grouped_with_seed_counts() {
        // Two lines have no effect: `drop` runs before client `c9` has sent anything, and the fault
        // `jump` shifts wall clocks, which Raft does not read.
        let text =
            "raft 3 nodes\nend 3s\nat 1s drop n1 -> c9\nat 2s c9: get x\nnemesis jump, until 3s\n";
        let session = Session::open(LABS, text);
        let range = SeedRange { start: 0, end: 5 };
        let lines = (0..5).map(|seed| {
            run_seed("a.lab", text, &session.text_with_seed(seed), "a", range, Limits::BATCH)
                .unwrap()
                .to_string()
        });
        let lines: Vec<String> = lines.collect();
        let summary = SweepSummary::from_lines(lines.iter().map(String::as_str)).unwrap();
        let counts = summary.render_counts();
        for expected in [
            "warning on line 3 (5 of 5): statement had no effect: no message was in flight",
            "warning on line 5 (5 of 5): fault `jump` has no effect",
        ] {
            assert!(counts.contains(expected), "{expected}: {counts}");
        }
        let json = summary.json();
        assert_eq!(
            (&json["warnings"][0]["line"], &json["warnings"][0]["seeds"]),
            (&json!(3), &json!(5))
        );
        assert_eq!(json["warnings"].as_array().map(Vec::len), Some(2), "{json}");
    }

    #[test]
    fn digest_covers_key_files() {
        let digest = |keys: &str| {
            let text = "place jump, 4 nodes\nload file \"k.csv\" column \"1\"\n";
            let mut files = shardlab::session::key_source::Files::new();
            files.insert("k.csv".into(), keys.as_bytes().into());
            scenario_digest(&Session::open_with_files(LABS, text, std::rc::Rc::new(files)))
        };
        assert_ne!(digest("a"), digest("b"));
    }
}
