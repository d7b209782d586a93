//! Grades a learner's answer to a task, or their program for an exercise, inside the web worker.
//! Each run is reported as soon as it has ended, so that the page can show progress.

use shardlab_exercises::{GradeEvent, Grader, SEEDS};
use shardlab_learn::GradeProgramJob;
use shardlab_worker::grade::GradeJob;

use super::{respond, yield_now};
use crate::labs::engines;

pub(super) async fn run(job: GradeJob) {
    for trial in job.trials {
        respond::<GradeJob>(trial.grade(engines()));
        yield_now().await;
    }
}

pub(super) async fn run_program(job: GradeProgramJob) {
    let mut grader = Grader::new(engines(), &job.exercise, &job.program, SEEDS);
    loop {
        let event = grader.step();
        let is_finished = matches!(event, GradeEvent::Finished(_));
        respond::<GradeProgramJob>(event);
        if is_finished {
            return;
        }
        yield_now().await;
    }
}
