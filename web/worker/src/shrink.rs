//! Messages for shrinking a failing scenario. The worker repeatedly simplifies the scenario, and
//! keeps each simplification after which the same expectation still fails.

use serde::{Deserialize, Serialize};

use crate::{Attachments, Job, Request};

/// Finds a minimal scenario in which an expectation still fails.
#[derive(Serialize, Deserialize)]
pub struct ShrinkJob {
    /// The scenario source.
    pub scenario: String,
    /// Data files that the scenario refers to.
    pub files: Attachments,
    /// The failing expectation as written in the scenario.
    pub expectation: String,
}

impl Job for ShrinkJob {
    type Response = ShrinkResponse;

    const UNAVAILABLE_MESSAGE: &str = "Shrinking requires web workers, which are unavailable.";

    fn into_request(self) -> Request {
        Request::Shrink(self)
    }
}

/// A response to a [`ShrinkJob`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ShrinkResponse {
    /// The number of candidates run so far.
    pub attempts: u32,
    /// The number of removable statements that remain.
    pub statements: u32,
    /// The minimized scenario. Only the last response has it.
    pub minimized: Option<String>,
}
