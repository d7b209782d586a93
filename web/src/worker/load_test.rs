//! Load-tests a capacity plan inside the web worker. The plan is turned into a scenario, which is
//! simulated in steps with a progress report after each, and measured at its end.

use shardlab::session::Session;
use shardlab_capacity::{LoadTest, Plan};
use shardlab_worker::load_test::{LoadTestJob, LoadTestResponse};

use super::{respond, yield_now};
use crate::labs::engines;

const EVENTS_PER_STEP: u32 = 5_000;

/// The scenario that the job will run, or `None` if its plan cannot be tested.
pub(super) fn scenario(job: &LoadTestJob) -> Option<String> {
    Some(LoadTest::new(&Plan::new(*job.0)).ok()?.scenario())
}

pub(super) async fn run(job: LoadTestJob) {
    let Ok(test) = LoadTest::new(&Plan::new(*job.0)) else {
        return respond::<LoadTestJob>(LoadTestResponse::Failed);
    };
    let mut session = Session::open(engines(), &test.scenario());
    while !session.compute(EVENTS_PER_STEP) {
        let fraction = session.frontier_time().0 as f64 / session.end().0 as f64;
        respond::<LoadTestJob>(LoadTestResponse::Progress(fraction));
        yield_now().await;
    }
    let result = test.measure(&session).map_or(LoadTestResponse::Failed, LoadTestResponse::Done);
    respond::<LoadTestJob>(result);
}
