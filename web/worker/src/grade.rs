//! The message with which the course asks the web worker to grade a learner's answer to a task. The
//! crate `shardlab_course` defines tasks and answers.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use shardlab_course::{Answer, SeedResult, Task};

use crate::{Job, Request};

/// Grades an answer, with one response per seed.
#[derive(Serialize, Deserialize)]
pub struct GradeJob {
    pub task: Task,
    pub answer: Answer,
    /// The answer is run once with each of these seeds.
    pub seeds: RangeInclusive<u64>,
}

impl Job for GradeJob {
    type Response = SeedResult;

    fn into_request(self) -> Request {
        Request::Grade(self)
    }
}
