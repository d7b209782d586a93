//! Messages for checking imported histories.

use serde::{Deserialize, Serialize};
use shardlab_layout::history::{Bar, Story};
use shardlab_runtime::session::{BarFact, HistoryFact};

use crate::{Bytes, Job, Request};

/// Parses and checks a history. The worker then keeps it to answer [`Selection`]s.
#[derive(Serialize, Deserialize)]
pub struct HistoryJob {
    /// The file format; detected from the contents if absent.
    pub format: Option<String>,
    /// The file contents.
    pub bytes: Bytes,
}

impl Job for HistoryJob {
    type Response = HistoryResponse;

    const UNAVAILABLE: &str = "this browser gives no worker, so nothing can be judged in a worker";

    fn into_request(self) -> Request {
        Request::History(self)
    }
}

/// A response to a [`HistoryJob`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum HistoryResponse {
    /// The input is not a history.
    Invalid(ImportError),
    /// The check is running.
    Progress {
        /// The number of operations checked.
        done: u32,
        /// The number of operations.
        total: u32,
    },
    /// The check has finished.
    Checked {
        /// The verdict, with the counterexample or the busiest key.
        story: Story,
        /// Wall-clock time for parsing and checking.
        elapsed_ms: f64,
    },
    /// The answer to a [`Selection`].
    Selected(Story),
}

/// The part of a history to draw.
#[derive(Serialize, Deserialize)]
pub struct Selection {
    /// The key. Defaults to the one with the violation, or else the busiest.
    pub key: Option<String>,
    /// Whether to omit operations that are not needed to prove the violation.
    pub counterexample_only: bool,
}

/// The reason why a history cannot be checked.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportError {
    /// The 1-based line number, or 0 if the error concerns the whole input.
    pub line: u32,
    /// The start of that line.
    pub excerpt: String,
    /// A description without a final period.
    pub message: String,
}

/// Converts a checked history to the input of the layout.
#[must_use]
pub fn story(fact: HistoryFact) -> Story {
    let bar = |bar: BarFact| Bar {
        client: bar.client,
        told: bar.told,
        answer: bar.answer,
        from: bar.from,
        to: bar.to,
        called: bar.called,
        returned: bar.returned,
        number: bar.number,
        state: bar.state,
        culprit: bar.culprit,
        proves: bar.proves,
        reads: bar.reads,
    };
    Story {
        verdict: fact.verdict,
        holds: fact.holds,
        reason: fact.reason,
        operations: fact.operations,
        keys: fact.keys,
        busiest: fact.busiest,
        key: fact.key,
        joined: fact.joined,
        of_key: fact.of_key,
        smallest: fact.smallest,
        bars: fact.bars.into_iter().map(bar).collect(),
    }
}
