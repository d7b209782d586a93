//! Web Worker messages for dry runs of SQL statements that are too slow for the UI thread.

use serde::{Deserialize, Serialize};

use crate::{Attachments, Job, Request};

/// Runs slow SQL off the UI thread, without affecting the page's simulation.
#[derive(Serialize, Deserialize)]
pub struct DryRunJob {
    /// The scenario source.
    pub scenario: String,
    /// Data files that the scenario refers to. SQL never reads them, but other clusters may.
    pub files: Attachments,
    /// The simulated time of the slow statement.
    pub at_micros: u64,
    /// A new statement to run on a copy of each SQL cluster. `None` if the slow statement is
    /// already in the scenario, in which case the whole scenario is run.
    pub statement: Option<Statement>,
}

impl Job for DryRunJob {
    type Response = DryRunResponse;

    fn into_request(self) -> Request {
        Request::DryRun(self)
    }
}

/// A progress report of a [`DryRunJob`], or its result.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DryRunResponse {
    /// The number of rows processed so far.
    pub rows: u64,
    /// Wall-clock time since execution began.
    pub elapsed_ms: f64,
    /// The result. Only the last response has it.
    pub outcome: Option<Outcome>,
}

/// SQL entered at the prompt.
#[derive(Serialize, Deserialize)]
pub struct Statement {
    /// The client in whose SQL session it runs.
    pub client: String,
    /// The SQL source.
    pub sql: String,
}

/// The result of a dry run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Outcome {
    /// The statement succeeded with this one-line summary.
    Succeeded(String),
    /// The statement failed with this message.
    Failed(String),
    /// No gateway (the node that plans and coordinates SQL) could run the statement.
    NotRun,
    /// The whole scenario ran.
    Scenario {
        /// The result of the first statement that ended at or after the requested time.
        summary: Option<String>,
        /// The number of the scenario's `expect` assertions that held.
        passed: usize,
        /// The number of expectations.
        total: usize,
    },
}
