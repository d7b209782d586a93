//! Grades a program by running an exercise's tests, one simulation at a time.
//!
//! A wrong program can pass one schedule of faults by luck, so each random test runs with many
//! seeds. The directed tests come first, because their failures are easier to understand. Grading
//! stops at the first failure, which is reported at once and then shrunk.
//!
//! For example, with two directed tests and one random test, a correct program yields 22 events
//! `RunPassed` and then `Finished`. A wrong one may yield `RunPassed` five times, `FailureFound`,
//! some `Shrinking`, and `Finished` with a smaller scenario.

mod clue;
mod comparison;
mod explain;
mod failure;
mod shrink;

use serde::{Deserialize, Serialize};
use shardlab_runtime::lab::Registry;

use crate::Exercise;
use comparison::measure;
pub use comparison::{ComparisonRow, Measurement, comparison_rows};
pub use explain::format_micros;
use failure::TestRun;
pub use failure::{Failure, FailureKind};
use shrink::Reduction;

/// The number of seeds with which a random test runs in a full grading.
pub const SEEDS: u32 = 20;

/// The result of grading a program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Grade {
    /// Both lists come from [`Exercise::benchmark`], with seed 1. A metric without a value is left out.
    Passed {
        measurements: Vec<Measurement>,
        reference_measurements: Vec<Measurement>,
    },
    Failed(Failure),
}

/// What one step of a [`Grader`] has found. `test` is an index into [`Exercise::tests`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GradeEvent {
    RunPassed {
        test: usize,
        seed: u64,
        runs_done: usize,
        total_runs: usize,
    },
    /// The first failure, as it was found. `Finished` repeats it, perhaps in a smaller scenario.
    FailureFound(Failure),
    /// The search for a smaller scenario may finish before it has used all its attempts.
    Shrinking {
        attempts: u32,
        max_attempts: u32,
    },
    /// Further steps repeat this event.
    Finished(Grade),
}

/// The state of grading one program.
pub struct Grader {
    labs: Registry,
    exercise: Exercise,
    program: String,
    runs: Vec<PlannedRun>,
    is_shrinking_enabled: bool,
    /// The program's metrics in the benchmark.
    measurements: Vec<Measurement>,
    stage: Stage,
}

#[derive(Clone, Copy)]
struct PlannedRun {
    test: usize,
    seed: u64,
}

enum Stage {
    Testing { runs_done: usize },
    Shrinking(Box<Reduction>),
    Finished(Grade),
}

impl Grader {
    /// Each random test will run with the seeds from 1 to `seeds`, but at least with seed 1.
    #[must_use]
    pub fn new(labs: Registry, exercise: &Exercise, program: &str, seeds: u32) -> Self {
        Self {
            labs,
            exercise: exercise.clone(),
            program: program.to_owned(),
            runs: plan_runs(exercise, seeds.max(1)),
            is_shrinking_enabled: true,
            measurements: Vec::new(),
            stage: Stage::Testing { runs_done: 0 },
        }
    }

    /// Reports a failure in the scenario in which it was found.
    #[must_use]
    pub fn without_shrinking(self) -> Self {
        Self { is_shrinking_enabled: false, ..self }
    }

    /// The number of runs that a correct program must pass.
    #[must_use]
    pub fn total_runs(&self) -> usize {
        self.runs.len()
    }

    /// Simulates one run, or the few that one attempt at shrinking needs.
    pub fn step(&mut self) -> GradeEvent {
        let grade = match &mut self.stage {
            &mut Stage::Testing { runs_done } if runs_done < self.runs.len() => {
                return self.run_test(runs_done);
            }
            Stage::Testing { .. } => self.compare_with_reference(),
            Stage::Shrinking(reduction) => {
                match reduction.step(self.labs, &self.exercise, &self.program) {
                    Some(failure) => Grade::Failed(failure),
                    None => return reduction.progress(),
                }
            }
            Stage::Finished(grade) => grade.clone(),
        };
        self.stage = Stage::Finished(grade.clone());
        GradeEvent::Finished(grade)
    }

    /// Takes all remaining steps.
    #[must_use]
    pub fn finish(mut self) -> Grade {
        loop {
            if let GradeEvent::Finished(grade) = self.step() {
                return grade;
            }
        }
    }

    fn test_run<'g>(&'g self, index: usize, program: &'g str) -> TestRun<'g> {
        let PlannedRun { test, seed } = self.runs[index];
        TestRun { labs: self.labs, exercise: &self.exercise, test, seed, program }
    }

    /// The index of the benchmark's first run.
    fn benchmark_run(&self) -> usize {
        self.runs.iter().position(|run| run.test == self.exercise.benchmark).unwrap_or(0)
    }

    fn run_test(&mut self, index: usize) -> GradeEvent {
        match self.test_run(index, &self.program).run() {
            Ok(session) => {
                if index == self.benchmark_run() {
                    self.measurements = measure(&session);
                }
                let (PlannedRun { test, seed }, runs_done) = (self.runs[index], index + 1);
                self.stage = Stage::Testing { runs_done };
                GradeEvent::RunPassed { test, seed, runs_done, total_runs: self.runs.len() }
            }
            Err(failure) => {
                self.stage = if self.is_shrinking_enabled && shrink::is_shrinkable(&failure) {
                    Stage::Shrinking(Box::new(Reduction::new(self.labs, (*failure).clone())))
                } else {
                    Stage::Finished(Grade::Failed((*failure).clone()))
                };
                GradeEvent::FailureFound(*failure)
            }
        }
    }

    fn compare_with_reference(&self) -> Grade {
        let reference = &self.exercise.reference;
        let reference_measurements = if self.program == *reference {
            self.measurements.clone()
        } else {
            let run = self.test_run(self.benchmark_run(), reference).run();
            run.map_or_default(|session| measure(&session))
        };
        Grade::Passed { measurements: self.measurements.clone(), reference_measurements }
    }
}

/// The directed tests, followed by each random test with each seed.
fn plan_runs(exercise: &Exercise, seeds: u32) -> Vec<PlannedRun> {
    let (random, directed): (Vec<usize>, Vec<usize>) =
        (0..exercise.tests.len()).partition(|test| exercise.tests[*test].is_random);
    let mut runs = Vec::from_iter(directed.into_iter().map(|test| PlannedRun { test, seed: 1 }));
    for test in random {
        runs.extend((1..=u64::from(seeds)).map(|seed| PlannedRun { test, seed }));
    }
    runs
}
