//! Messages for the load test of a capacity plan.
//!
//! The capacity planner sizes a cluster from formulas. A load test simulates that cluster under the
//! planned traffic, so that the page can show the estimate beside a measurement.

use serde::{Deserialize, Serialize};
use shardlab_capacity::{Inputs, Measurement};

use crate::{Job, Request};

/// Simulates the plan for these inputs.
#[derive(Serialize, Deserialize)]
pub struct LoadTestJob(pub Box<Inputs>);

impl Job for LoadTestJob {
    type Response = LoadTestResponse;

    fn into_request(self) -> Request {
        Request::LoadTest(self)
    }
}

/// A response to a [`LoadTestJob`]. Any number of progress reports precede the result.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum LoadTestResponse {
    /// The fraction of the run that has been simulated.
    Progress(f64),
    Done(Measurement),
    /// The plan could not be turned into a scenario, or its run could not be measured.
    Failed,
}
