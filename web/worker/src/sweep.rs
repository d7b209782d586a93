//! Messages of seed sweeps.
//!
//! A sweep runs one scenario with many random seeds in a web worker.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::{Attachments, Job, Request};

/// Checks a scenario's expectations with each seed of a range.
#[derive(Serialize, Deserialize)]
pub struct SweepJob {
    /// The scenario source.
    pub scenario: String,
    /// Data files that the scenario refers to.
    pub files: Attachments,
    /// The seeds to run.
    pub seeds: Range<u64>,
}

impl Job for SweepJob {
    type Response = SweepResponse;

    const UNAVAILABLE_MESSAGE: &str = "Seed sweeps require web workers, which are unavailable.";

    fn into_request(self) -> Request {
        Request::Sweep(self)
    }
}

/// A response to a [`SweepJob`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum SweepResponse {
    /// The reports of the next seeds, in order.
    Batch(Vec<SeedReport>),
    /// All seeds have run.
    Done,
}

/// The outcome of one run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SeedReport {
    /// The seed of the run.
    pub seed: u64,
    /// Whether every expectation held.
    pub holds: bool,
    /// The failed expectations, each with the measured value.
    pub failure_details: Vec<String>,
    /// The failed expectations as written in the scenario.
    pub failed_expectations: Vec<String>,
    /// The number of expectations that neither passed nor failed, as when a checker gave up.
    pub undecided: u32,
    /// Expectations about invariants that the run never exercised.
    pub untested: Vec<String>,
    /// The reason why the run stopped early.
    pub truncated: Option<String>,
    /// The first error in the scenario source.
    pub error: Option<String>,
}
