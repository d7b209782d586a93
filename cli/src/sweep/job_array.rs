//! Reads from the environment which part of a sweep this process should run.
//! A sweep runs a range of seeds; part `K/N` takes every Nth seed, starting with the Kth.
//!
//! A job array scheduler runs one command as many tasks and passes each its index in an environment
//! variable. Set `SHARDLAB_PART_COUNT` if the scheduler does not provide the task count, and also
//! `SHARDLAB_PART_INDEX` if it provides no index.

use super::seed::SweepPart;

/// The environment does not identify exactly one part.
#[derive(Debug, thiserror::Error)]
pub enum JobArrayError {
    #[error("{name}: expected a non-negative integer, found `{value}`")]
    NotANumber { name: String, value: String, source: std::num::ParseIntError },
    #[error("{0}: expected at least one part, found 0")]
    ZeroCount(&'static str),
    #[error("{set} is set but {missing} is not set; set {missing} or pass --part K/N")]
    MissingVariable { set: &'static str, missing: &'static str },
    #[error("{variables}: the parts are numbered {first} to {last}")]
    OutOfRange { variables: String, first: u64, last: u64 },
    #[error("{} selects part {}, but {} selects part {}; pass --part K/N", .0.source, .0.part, .1.source, .1.part)]
    ConflictingParts(DetectedPart, DetectedPart),
    #[error("{} implies {} parts, but {PART_COUNT_VAR}={count}; pass --part K/N", found.source, found.part.count)]
    ConflictingCount { found: DetectedPart, count: u64 },
    #[error("SLURM_ARRAY_TASK_MAX={max}, but {PART_COUNT_VAR}={count}; number the tasks 0-{}", count - 1)]
    SlurmTooManyTasks { max: u64, count: u64 },
    #[error("cannot infer the array size of Slurm task {task}; {SLURM_HINT}")]
    SlurmUnknownSize { task: u64 },
    #[error("Slurm task {task} is not in a regular array {low}-{high}:{step}; {SLURM_HINT}")]
    SlurmIrregular { task: u64, low: u64, high: u64, step: u64 },
}

const SLURM_HINT: &str =
    "number the tasks from 0 and set SHARDLAB_PART_COUNT to their total, or pass --part K/N";

/// The index of this part, counted from 0.
const PART_INDEX_VAR: &str = "SHARDLAB_PART_INDEX";
/// How many parts there are.
const PART_COUNT_VAR: &str = "SHARDLAB_PART_COUNT";
/// A Kubernetes indexed Job provides a zero-based index but no count.
const KUBERNETES_INDEX_VAR: &str = "JOB_COMPLETION_INDEX";

/// The variables of a scheduler that gives both the index and the count.
struct SchedulerVars {
    index: &'static str,
    count: &'static str,
    /// The index of the first part.
    first_index: u64,
}

/// CI matrices and job arrays, with the variables that their manuals name.
const SCHEDULERS: [SchedulerVars; 8] = [
    // GitLab
    SchedulerVars { index: "CI_NODE_INDEX", count: "CI_NODE_TOTAL", first_index: 1 },
    SchedulerVars { index: "CIRCLE_NODE_INDEX", count: "CIRCLE_NODE_TOTAL", first_index: 0 },
    SchedulerVars {
        index: "BUILDKITE_PARALLEL_JOB",
        count: "BUILDKITE_PARALLEL_JOB_COUNT",
        first_index: 0,
    },
    SchedulerVars {
        index: "BITBUCKET_PARALLEL_STEP",
        count: "BITBUCKET_PARALLEL_STEP_COUNT",
        first_index: 0,
    },
    SchedulerVars { index: "SEMAPHORE_JOB_INDEX", count: "SEMAPHORE_JOB_COUNT", first_index: 1 },
    // Azure Pipelines
    SchedulerVars {
        index: "SYSTEM_JOBPOSITIONINPHASE",
        count: "SYSTEM_TOTALJOBSINPHASE",
        first_index: 1,
    },
    SchedulerVars {
        index: "AWS_BATCH_JOB_ARRAY_INDEX",
        count: "AWS_BATCH_JOB_ARRAY_SIZE",
        first_index: 0,
    },
    SchedulerVars { index: "CLOUD_RUN_TASK_INDEX", count: "CLOUD_RUN_TASK_COUNT", first_index: 0 },
];

/// A part, and the variables that it was taken from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DetectedPart {
    pub part: SweepPart,
    /// The variables in `NAME=value` form, for messages.
    pub source: String,
}

/// Returns `None` outside a job array, and an error for conflicting or incomplete variables.
pub fn detect_part(
    environment: impl Fn(&str) -> Option<String>,
) -> Result<Option<DetectedPart>, JobArrayError> {
    let variables = Variables(&environment);
    let detected =
        [variables.explicit()?, variables.kubernetes()?, variables.slurm()?].into_iter().flatten();
    let scheduler_parts = SCHEDULERS
        .iter()
        .map(|scheduler| variables.scheduler(scheduler))
        .collect::<Result<Vec<_>, _>>()?;
    let mut detected = detected.chain(scheduler_parts.into_iter().flatten());
    let Some(first) = detected.next() else { return variables.without_index() };
    if let Some(other) = detected.find(|other| other.part != first.part) {
        return Err(JobArrayError::ConflictingParts(first, other));
    }
    variables.validate_count(first).map(Some)
}

/// Parses environment variables obtained from a lookup function.
struct Variables<'e, E>(&'e E);

impl<E: Fn(&str) -> Option<String>> Variables<'_, E> {
    /// An empty variable counts as unset.
    fn number(&self, name: &str) -> Result<Option<u64>, JobArrayError> {
        let Some(text) = (self.0)(name).filter(|text| !text.trim().is_empty()) else {
            return Ok(None);
        };
        let invalid =
            |source| JobArrayError::NotANumber { name: name.into(), value: text.clone(), source };
        text.trim().parse().map(Some).map_err(invalid)
    }

    fn explicit_count(&self) -> Result<Option<u64>, JobArrayError> {
        match self.number(PART_COUNT_VAR)? {
            Some(0) => Err(JobArrayError::ZeroCount(PART_COUNT_VAR)),
            count => Ok(count),
        }
    }

    /// Reads `SHARDLAB_PART_INDEX` and `SHARDLAB_PART_COUNT`.
    fn explicit(&self) -> Result<Option<DetectedPart>, JobArrayError> {
        let Some(index) = self.number(PART_INDEX_VAR)? else { return Ok(None) };
        let Some(count) = self.explicit_count()? else {
            return Err(JobArrayError::MissingVariable {
                set: PART_INDEX_VAR,
                missing: PART_COUNT_VAR,
            });
        };
        part_from_index(
            index,
            /* first_index */ 0,
            count,
            format!("{PART_INDEX_VAR}={index} {PART_COUNT_VAR}={count}"),
        )
        .map(Some)
    }

    fn kubernetes(&self) -> Result<Option<DetectedPart>, JobArrayError> {
        let Some(index) = self.number(KUBERNETES_INDEX_VAR)? else { return Ok(None) };
        let Some(count) = self.explicit_count()? else {
            return Err(JobArrayError::MissingVariable {
                set: KUBERNETES_INDEX_VAR,
                missing: PART_COUNT_VAR,
            });
        };
        part_from_index(
            index,
            /* first_index */ 0,
            count,
            format!("{KUBERNETES_INDEX_VAR}={index} {PART_COUNT_VAR}={count}"),
        )
        .map(Some)
    }

    /// Infers the part from the array's bounds and step. If only some tasks are resubmitted, Slurm
    /// reports the bounds of that subset, which would select the wrong part. `SHARDLAB_PART_COUNT`
    /// avoids this: when it is set, the task ID is used directly as the zero-based part index.
    fn slurm(&self) -> Result<Option<DetectedPart>, JobArrayError> {
        let var_name = |suffix: &str| format!("SLURM_ARRAY_TASK_{suffix}");
        let (id, min, max) = (var_name("ID"), var_name("MIN"), var_name("MAX"));
        let Some(task) = self.number(&id)? else { return Ok(None) };
        let (low, high) = (self.number(&min)?, self.number(&max)?);
        if let Some(count) = self.explicit_count()? {
            let source = format!("{id}={task} {PART_COUNT_VAR}={count}");
            if let Some(high) = high.filter(|high| *high >= count) {
                return Err(JobArrayError::SlurmTooManyTasks { max: high, count });
            }
            return part_from_index(task, /* first_index */ 0, count, source).map(Some);
        }
        let (step, count) = (self.number(&var_name("STEP"))?, self.number(&var_name("COUNT"))?);
        let unknown_size = || JobArrayError::SlurmUnknownSize { task };
        let (Some(low), Some(high)) = (low, high) else { return Err(unknown_size()) };
        let step = step.unwrap_or(1);
        // A regular array has every ID `low`, `low + step`, ... up to `high`, unlike `3,7,8`.
        let is_regular = step > 0
            && (low..=high).contains(&task)
            && (task - low) % step == 0
            && count.is_none_or(|count| count.checked_sub(1) == Some((high - low) / step));
        if !is_regular {
            return Err(JobArrayError::SlurmIrregular { task, low, high, step });
        }
        // Arrays normally start at 0 or 1, so a lone higher ID was probably resubmitted.
        if low == high && low > 1 {
            return Err(unknown_size());
        }
        let source = format!("{id}={task} {min}={low} {max}={high}");
        part_from_index(
            (task - low) / step,
            /* first_index */ 0,
            ((high - low) / step).saturating_add(1),
            source,
        )
        .map(Some)
    }

    fn scheduler(&self, scheduler: &SchedulerVars) -> Result<Option<DetectedPart>, JobArrayError> {
        match (self.number(scheduler.index)?, self.number(scheduler.count)?) {
            (None, None) => Ok(None),
            (_, Some(0)) => Err(JobArrayError::ZeroCount(scheduler.count)),
            // Many schedulers set a count of 1 for jobs that are not parallel.
            (_, Some(1)) => Ok(None),
            (Some(index), None) => match self.explicit_count()? {
                Some(count) => {
                    let source = format!("{}={index} {PART_COUNT_VAR}={count}", scheduler.index);
                    part_from_index(index, scheduler.first_index, count, source).map(Some)
                }
                None => Err(JobArrayError::MissingVariable {
                    set: scheduler.index,
                    missing: scheduler.count,
                }),
            },
            (None, Some(_)) => Err(JobArrayError::MissingVariable {
                set: scheduler.count,
                missing: scheduler.index,
            }),
            (Some(index), Some(count)) => {
                let source = format!("{}={index} {}={count}", scheduler.index, scheduler.count);
                part_from_index(index, scheduler.first_index, count, source).map(Some)
            }
        }
    }

    /// A count above one requires an index.
    fn without_index(&self) -> Result<Option<DetectedPart>, JobArrayError> {
        match self.explicit_count()? {
            None | Some(1) => Ok(None),
            Some(_) => {
                Err(JobArrayError::MissingVariable { set: PART_COUNT_VAR, missing: PART_INDEX_VAR })
            }
        }
    }

    /// Rejects a part that conflicts with `SHARDLAB_PART_COUNT`.
    fn validate_count(&self, found: DetectedPart) -> Result<DetectedPart, JobArrayError> {
        match self.explicit_count()? {
            Some(count) if count != found.part.count => {
                Err(JobArrayError::ConflictingCount { found, count })
            }
            _ => Ok(found),
        }
    }
}

/// Converts a scheduler's index, counted from `first`.
fn part_from_index(
    scheduler_index: u64,
    first_index: u64,
    count: u64,
    source: String,
) -> Result<DetectedPart, JobArrayError> {
    match scheduler_index.checked_sub(first_index) {
        Some(index) if index < count => {
            Ok(DetectedPart { part: SweepPart { number: index + 1, count }, source })
        }
        _ => {
            let last = first_index.saturating_add(count - 1);
            Err(JobArrayError::OutOfRange { variables: source, first: first_index, last })
        }
    }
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
            assignments.find(|(it, _)| *it == name).map(|(_, value)| value.to_owned())
        };
        detect_part(lookup)
            .map(|found| found.map_or_else(|| "none".into(), |it| it.part.to_string()))
    }

    #[test]
    fn detects_part_from_environment() {
        for (variables, part) in [
            ("", "none"),
            ("JOB_COMPLETION_INDEX=0 SHARDLAB_PART_COUNT=20", "1/20"),
            ("JOB_COMPLETION_INDEX=19 SHARDLAB_PART_COUNT=20", "20/20"),
            ("SHARDLAB_PART_INDEX=3 SHARDLAB_PART_COUNT=8", "4/8"),
            ("SHARDLAB_PART_COUNT=1", "none"),
            (slurm!(3, 0, 15, 16, 1), "4/16"),
            (slurm!(1, 1, 5, 5, 1), "1/5"),
            (slurm!(14, 10, 18, 3, 4), "2/3"),
            // The last task of 0-15:4 is 12; Slurm may report the maximum as 15 or 12.
            (slurm!(12, 0, 15, 4, 4), "4/4"),
            (slurm!(0, 0, 0, 1, 1), "1/1"),
            ("SLURM_ARRAY_TASK_ID=2 SLURM_ARRAY_TASK_MIN=1 SLURM_ARRAY_TASK_MAX=4", "2/4"),
            ("CI_NODE_INDEX=1 CI_NODE_TOTAL=4", "1/4"),
            ("CI_NODE_INDEX=4 CI_NODE_TOTAL=4", "4/4"),
            ("CI_NODE_TOTAL=1", "none"),
            ("CIRCLE_NODE_INDEX=0 CIRCLE_NODE_TOTAL=4", "1/4"),
            ("CIRCLE_NODE_INDEX=0 CIRCLE_NODE_TOTAL=1", "none"),
            ("BUILDKITE_PARALLEL_JOB=9 BUILDKITE_PARALLEL_JOB_COUNT=10", "10/10"),
            ("BITBUCKET_PARALLEL_STEP=1 BITBUCKET_PARALLEL_STEP_COUNT=3", "2/3"),
            ("SEMAPHORE_JOB_INDEX=1 SEMAPHORE_JOB_COUNT=3", "1/3"),
            ("SYSTEM_JOBPOSITIONINPHASE=2 SYSTEM_TOTALJOBSINPHASE=3", "2/3"),
            ("AWS_BATCH_JOB_ARRAY_INDEX=2 AWS_BATCH_JOB_ARRAY_SIZE=3", "3/3"),
            ("CLOUD_RUN_TASK_INDEX=2 CLOUD_RUN_TASK_COUNT=3", "3/3"),
            ("CI_NODE_INDEX=2 SHARDLAB_PART_COUNT=4", "2/4"),
            (
                "CI_NODE_INDEX=18446744073709551615 CI_NODE_TOTAL=18446744073709551615",
                "18446744073709551615/18446744073709551615",
            ),
            // Sources that agree do not conflict.
            ("CI_NODE_INDEX=2 CI_NODE_TOTAL=4 SHARDLAB_PART_INDEX=1 SHARDLAB_PART_COUNT=4", "2/4"),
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
            ("SHARDLAB_PART_INDEX=3", "set SHARDLAB_PART_COUNT"),
            ("SHARDLAB_PART_COUNT=5", "set SHARDLAB_PART_INDEX"),
            ("SHARDLAB_PART_INDEX=0 SHARDLAB_PART_COUNT=0", "at least one part"),
            ("SLURM_ARRAY_TASK_ID=3", "set SHARDLAB_PART_COUNT"),
            (concat!(slurm!(3, 1, 20, 20, 1), " SHARDLAB_PART_COUNT=20"), "number the tasks 0-19"),
            (slurm!(3, 0, 8, 3, 4), "not in a regular array"),
            (slurm!(3, 0, 8, 9, 0), "not in a regular array"),
            (slurm!(3, 4, 2, 9, 1), "not in a regular array"),
            ("CI_NODE_INDEX=0 CI_NODE_TOTAL=4", "numbered 1 to 4"),
            ("CI_NODE_INDEX=5 CI_NODE_TOTAL=4", "numbered 1 to 4"),
            ("CI_NODE_INDEX=1 CI_NODE_TOTAL=0", "at least one part"),
            ("CI_NODE_TOTAL=4", "CI_NODE_INDEX is not set"),
            ("CIRCLE_NODE_INDEX=one CIRCLE_NODE_TOTAL=4", "expected a non-negative integer"),
            ("CIRCLE_NODE_INDEX=-1 CIRCLE_NODE_TOTAL=4", "expected a non-negative integer"),
            ("CI_NODE_INDEX=2 CI_NODE_TOTAL=4 SHARDLAB_PART_COUNT=5", "SHARDLAB_PART_COUNT=5"),
            (
                "CI_NODE_INDEX=2 CI_NODE_TOTAL=4 CIRCLE_NODE_INDEX=2 CIRCLE_NODE_TOTAL=4",
                "selects part 2/4, but CIRCLE_NODE_INDEX=2 CIRCLE_NODE_TOTAL=4 selects part 3/4",
            ),
            ("CI_NODE_INDEX=2", "CI_NODE_TOTAL is not set"),
        ] {
            let message = format_chain(&detect(variables).unwrap_err());
            assert!(message.contains(expected), "{variables}: {message}");
        }
    }
}
