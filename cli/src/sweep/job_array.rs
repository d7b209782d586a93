//! Works out which part of a sweep a task of a Slurm or Kubernetes job array should run.
//!
//! Part `K/N` of a sweep takes every Nth seed. A *job array* starts the same command many times,
//! and passes each task its index in an environment variable. Task `i` of `N`, counted from 0, runs
//! part `i + 1` of `N`. For example, the pod with `JOB_COMPLETION_INDEX=2` and
//! `SHARDLAB_PART_COUNT=4` runs part 3/4.
//!
//! The difficulty is to learn `N`, since a wrong value would skip some seeds and repeat others.
//! Kubernetes does not pass it, so the user must set `SHARDLAB_PART_COUNT`. Under Slurm that
//! variable is optional. Without it, the submitted array is taken to be the whole sweep, and `N` is
//! inferred from the array's bounds. To resubmit only some tasks, the user must therefore set it.
//! An array that is evidently incomplete, such as `3,7,8`, is refused without it.
//!
//! Variables that contradict each other are an error. As a last check, `shardlab merge` fails if a
//! seed has no result. Under other schedulers, the user passes `--part K/N`.
//!
//! The crate root defines *sweep*.

use super::seed::SweepPart;

/// The total number of parts, which the user sets.
const PART_COUNT: &str = "SHARDLAB_PART_COUNT";
/// The zero-based index of a pod in an indexed Job.
const KUBERNETES_INDEX: &str = "JOB_COMPLETION_INDEX";
const SLURM_ID: &str = "SLURM_ARRAY_TASK_ID";
const SLURM_MIN: &str = "SLURM_ARRAY_TASK_MIN";
const SLURM_MAX: &str = "SLURM_ARRAY_TASK_MAX";
const SLURM_STEP: &str = "SLURM_ARRAY_TASK_STEP";
const SLURM_COUNT: &str = "SLURM_ARRAY_TASK_COUNT";

const SLURM_HINT: &str =
    "number the tasks from 0 and set SHARDLAB_PART_COUNT to their total, or pass --part K/N";

/// The environment does not identify exactly one part.
#[derive(Debug, thiserror::Error)]
pub enum JobArrayError {
    #[error("{name}: expected a non-negative integer, found `{value}`")]
    NotANumber { name: String, value: String, source: std::num::ParseIntError },
    #[error("{PART_COUNT}: expected at least one part, found 0")]
    ZeroCount,
    #[error("{KUBERNETES_INDEX} is set without a count; set {PART_COUNT} or pass --part K/N")]
    MissingCount,
    #[error("{PART_COUNT} is set outside a Slurm or Kubernetes job array; pass --part K/N")]
    MissingIndex,
    #[error("{variables}: the parts are numbered 0 to {last}")]
    OutOfRange { variables: String, last: u64 },
    #[error(
        "{} selects part {}, but {} selects part {}; pass --part K/N",
        .0.source, .0.part, .1.source, .1.part
    )]
    ConflictingParts(DetectedPart, DetectedPart),
    #[error("{SLURM_MAX}={max}, but {PART_COUNT}={count}; number the tasks 0-{}", count - 1)]
    SlurmTooManyTasks { max: u64, count: u64 },
    #[error("cannot infer the array size of Slurm task {task}; {SLURM_HINT}")]
    SlurmUnknownSize { task: u64 },
    #[error("Slurm task {task} is not in a regular array {low}-{high}:{step}; {SLURM_HINT}")]
    SlurmIrregular { task: u64, low: u64, high: u64, step: u64 },
}

/// A part, and the variables that it was taken from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DetectedPart {
    pub part: SweepPart,
    /// The variables in `NAME=value` form, for messages.
    pub source: String,
}

impl DetectedPart {
    fn from_index(index: u64, count: u64, source: String) -> Result<Self, JobArrayError> {
        if index >= count {
            return Err(JobArrayError::OutOfRange { variables: source, last: count - 1 });
        }
        Ok(Self { part: SweepPart { number: index + 1, count }, source })
    }
}

/// Looks up an environment variable by name.
type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Returns `None` outside a job array.
pub fn detect_part(environment: Environment<'_>) -> Result<Option<DetectedPart>, JobArrayError> {
    let part_count = number(environment, PART_COUNT)?;
    if part_count == Some(0) {
        return Err(JobArrayError::ZeroCount);
    }
    match (kubernetes_part(environment, part_count)?, slurm_part(environment, part_count)?) {
        (Some(kubernetes), Some(slurm)) if kubernetes.part != slurm.part => {
            Err(JobArrayError::ConflictingParts(kubernetes, slurm))
        }
        (None, None) if part_count.is_some_and(|count| count > 1) => {
            Err(JobArrayError::MissingIndex)
        }
        (kubernetes, slurm) => Ok(kubernetes.or(slurm)),
    }
}

/// Returns `None` if the variable is unset or empty.
fn number(environment: Environment<'_>, name: &str) -> Result<Option<u64>, JobArrayError> {
    let Some(value) = environment(name).filter(|value| !value.trim().is_empty()) else {
        return Ok(None);
    };
    match value.trim().parse() {
        Ok(number) => Ok(Some(number)),
        Err(source) => Err(JobArrayError::NotANumber { name: name.into(), value, source }),
    }
}

fn kubernetes_part(
    environment: Environment<'_>,
    part_count: Option<u64>,
) -> Result<Option<DetectedPart>, JobArrayError> {
    let Some(index) = number(environment, KUBERNETES_INDEX)? else { return Ok(None) };
    let count = part_count.ok_or(JobArrayError::MissingCount)?;
    let source = format!("{KUBERNETES_INDEX}={index} {PART_COUNT}={count}");
    DetectedPart::from_index(index, count, source).map(Some)
}

/// With a `part_count`, the task ID is the index of the part. This stays right when only some tasks
/// are resubmitted.
fn slurm_part(
    environment: Environment<'_>,
    part_count: Option<u64>,
) -> Result<Option<DetectedPart>, JobArrayError> {
    let Some(task) = number(environment, SLURM_ID)? else { return Ok(None) };
    let Some(count) = part_count else { return infer_slurm_part(environment, task).map(Some) };
    if let Some(max) = number(environment, SLURM_MAX)?.filter(|max| *max >= count) {
        return Err(JobArrayError::SlurmTooManyTasks { max, count });
    }
    let source = format!("{SLURM_ID}={task} {PART_COUNT}={count}");
    DetectedPart::from_index(task, count, source).map(Some)
}

/// Infers the part from the bounds and step of the array. In `--array=10-18:4`, for example, task
/// 14 is the second of three.
fn infer_slurm_part(
    environment: Environment<'_>,
    task: u64,
) -> Result<DetectedPart, JobArrayError> {
    let (Some(low), Some(high)) =
        (number(environment, SLURM_MIN)?, number(environment, SLURM_MAX)?)
    else {
        return Err(JobArrayError::SlurmUnknownSize { task });
    };
    let step = number(environment, SLURM_STEP)?.unwrap_or(1);
    let task_count = number(environment, SLURM_COUNT)?;
    // A regular array has every ID `low`, `low + step`, ... up to `high`, unlike `3,7,8`.
    let is_regular = step > 0
        && (low..=high).contains(&task)
        && (task - low).is_multiple_of(step)
        && task_count.is_none_or(|count| count.checked_sub(1) == Some((high - low) / step));
    if !is_regular {
        return Err(JobArrayError::SlurmIrregular { task, low, high, step });
    }
    // Arrays normally start at 0 or 1, so a lone higher ID was probably resubmitted.
    if low == high && low > 1 {
        return Err(JobArrayError::SlurmUnknownSize { task });
    }
    let (index, last_index) = ((task - low) / step, (high - low) / step);
    let source = format!("{SLURM_ID}={task} {SLURM_MIN}={low} {SLURM_MAX}={high}");
    DetectedPart::from_index(index, last_index.saturating_add(1), source)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::format_chain;

    /// The variables of a Slurm task: `slurm!(task ID, lowest ID, highest ID, task count, step)`.
    macro_rules! slurm {
        ($id:literal, $min:literal, $max:literal, $count:literal, $step:literal) => {
            concat!(
                "SLURM_ARRAY_TASK_ID=",
                $id,
                " SLURM_ARRAY_TASK_MIN=",
                $min,
                " SLURM_ARRAY_TASK_MAX=",
                $max,
                " SLURM_ARRAY_TASK_COUNT=",
                $count,
                " SLURM_ARRAY_TASK_STEP=",
                $step,
            )
        };
    }

    /// Detects the part from `NAME=value` assignments and formats it as `K/N`.
    fn detect(variables: &str) -> Result<String, JobArrayError> {
        let lookup = |name: &str| {
            let mut assignments =
                variables.split_whitespace().filter_map(|assignment| assignment.split_once('='));
            assignments.find(|(variable, _)| *variable == name).map(|(_, value)| value.to_owned())
        };
        detect_part(&lookup)
            .map(|found| found.map_or_else(|| "none".into(), |found| found.part.to_string()))
    }

    #[test]
    fn detects_part_from_environment() {
        for (variables, part) in [
            ("", "none"),
            ("JOB_COMPLETION_INDEX=0 SHARDLAB_PART_COUNT=20", "1/20"),
            ("JOB_COMPLETION_INDEX=19 SHARDLAB_PART_COUNT=20", "20/20"),
            ("SHARDLAB_PART_COUNT=1", "none"),
            (slurm!(3, 0, 15, 16, 1), "4/16"),
            (slurm!(1, 1, 5, 5, 1), "1/5"),
            (slurm!(14, 10, 18, 3, 4), "2/3"),
            // The last task of 0-15:4 is 12; Slurm may report the maximum as 15 or 12.
            (slurm!(12, 0, 15, 4, 4), "4/4"),
            (slurm!(0, 0, 0, 1, 1), "1/1"),
            ("SLURM_ARRAY_TASK_ID=2 SLURM_ARRAY_TASK_MIN=1 SLURM_ARRAY_TASK_MAX=4", "2/4"),
            // Sources that agree do not conflict.
            ("JOB_COMPLETION_INDEX=1 SLURM_ARRAY_TASK_ID=1 SHARDLAB_PART_COUNT=4", "2/4"),
        ] {
            assert_eq!(detect(variables).unwrap(), part, "{variables}");
        }
    }

    #[test]
    fn resubmitted_slurm_tasks_keep_their_part() {
        // `sbatch --array=7`, and `--array=3,7`, of an array that was 0-19.
        let resubmitted = concat!(slurm!(7, 7, 7, 1, 1), " SHARDLAB_PART_COUNT=20");
        assert_eq!(detect(resubmitted).unwrap(), "8/20");
        let resubmitted = concat!(slurm!(7, 3, 7, 2, 1), " SHARDLAB_PART_COUNT=20");
        assert_eq!(detect(resubmitted).unwrap(), "8/20");
        // Without the count they are rejected, because they would map to different parts.
        for resubmitted in [slurm!(7, 7, 7, 1, 1), slurm!(7, 3, 7, 2, 1)] {
            let message = format_chain(&detect(resubmitted).unwrap_err());
            assert!(message.contains("set SHARDLAB_PART_COUNT to their total"), "{message}");
        }
    }

    #[test]
    fn rejects_conflicting_or_incomplete_variables() {
        for (variables, expected) in [
            ("JOB_COMPLETION_INDEX=3", "set SHARDLAB_PART_COUNT"),
            ("JOB_COMPLETION_INDEX=20 SHARDLAB_PART_COUNT=20", "numbered 0 to 19"),
            ("SHARDLAB_PART_COUNT=5", "outside a Slurm or Kubernetes job array"),
            ("JOB_COMPLETION_INDEX=0 SHARDLAB_PART_COUNT=0", "at least one part"),
            ("SLURM_ARRAY_TASK_ID=3", "set SHARDLAB_PART_COUNT"),
            (concat!(slurm!(3, 1, 20, 20, 1), " SHARDLAB_PART_COUNT=20"), "number the tasks 0-19"),
            (slurm!(3, 0, 8, 3, 4), "not in a regular array"),
            (slurm!(3, 0, 8, 9, 0), "not in a regular array"),
            (slurm!(3, 4, 2, 9, 1), "not in a regular array"),
            ("JOB_COMPLETION_INDEX=one SHARDLAB_PART_COUNT=4", "expected a non-negative integer"),
            ("JOB_COMPLETION_INDEX=-1 SHARDLAB_PART_COUNT=4", "expected a non-negative integer"),
            (
                "JOB_COMPLETION_INDEX=1 SLURM_ARRAY_TASK_ID=2 SHARDLAB_PART_COUNT=4",
                "selects part 2/4, but SLURM_ARRAY_TASK_ID=2 SHARDLAB_PART_COUNT=4 selects part 3/4",
            ),
        ] {
            let message = format_chain(&detect(variables).unwrap_err());
            assert!(message.contains(expected), "{variables}: {message}");
        }
    }
}
