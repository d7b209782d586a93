//! Messages for the runs of a what-if.

use serde::{Deserialize, Serialize};
use shardlab_runtime::session::comparison::RunSummary;

use crate::{Attachments, Job, Request};

/// Runs finite scenarios in turn, and reports a summary of each.
#[derive(Serialize, Deserialize)]
pub struct SummarizeJob {
    pub scenarios: Vec<String>,
    /// Data files that the scenarios refer to.
    pub files: Attachments,
}

impl Job for SummarizeJob {
    type Response = SummarizeResponse;

    fn into_request(self) -> Request {
        Request::Summarize(self)
    }
}

/// A response to a [`SummarizeJob`].
#[derive(Serialize, Deserialize)]
pub enum SummarizeResponse {
    /// The simulated fraction of the current scenario.
    Progress(f64),
    Finished(RunSummary),
}
