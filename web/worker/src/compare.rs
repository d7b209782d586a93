//! Messages for comparing placement strategies.
//!
//! A *placement* is a cluster in the scenario that assigns a set of keys to nodes by one strategy.
//! Each placement becomes one row of the comparison table.

use serde::{Deserialize, Serialize};

use crate::{Attachments, Job, Request};

/// Measures every placement of a scenario.
#[derive(Serialize, Deserialize)]
pub struct CompareJob {
    /// The scenario source.
    pub scenario: String,
    /// The data files that the scenario loads.
    pub files: Attachments,
    /// The simulated time at which to measure.
    pub at_micros: u64,
}

impl Job for CompareJob {
    type Response = CompareResponse;

    const UNAVAILABLE_MESSAGE: &str =
        "Comparing strategies requires web workers, which are unavailable.";

    fn into_request(self) -> Request {
        Request::Compare(self)
    }
}

/// A response to a [`CompareJob`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum CompareResponse {
    /// Progress of the first phase, which assigns the keys to nodes.
    Placing {
        /// Progress over all placements.
        percent: u32,
        /// The number of placements (clusters) whose keys have all been assigned.
        clusters_placed: u32,
    },
    /// The number of rows that will follow.
    RowCount(u32),
    /// The next measured placement.
    Row(Row),
    /// All placements are measured.
    Done,
}

/// The measurements of one placement.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Row {
    /// The placement's name in the scenario.
    pub name: String,
    /// The strategy's keyword.
    pub strategy: String,
    /// The formatted value of each column.
    pub cells: Vec<String>,
    /// The sort key of each column.
    pub values: Vec<f64>,
}
