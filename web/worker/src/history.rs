//! Messages for checking imported histories.
//!
//! The page exchanges these messages with a web worker. A history is a log of client operations,
//! such as Jepsen records, that is checked for consistency violations.

use serde::{Deserialize, Serialize};
use shardlab_layout::history::{HistoryReport, OperationBar, SelectableKey};
use shardlab_runtime::session::{HistoryBarView, HistoryKeyView, OperationHistoryView};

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

    const UNAVAILABLE_MESSAGE: &str = "web workers are unavailable";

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
        /// The verdict, with the operations of the counterexample or else of the most-used key.
        report: HistoryReport,
        /// Wall-clock time for parsing and checking.
        elapsed_ms: f64,
    },
    /// The answer to a [`Selection`].
    Selected(HistoryReport),
}

/// The part of a history to draw.
#[derive(Serialize, Deserialize)]
pub struct Selection {
    /// The key. Defaults to the one with the violation, or else the one with most operations.
    pub key: Option<String>,
    /// Whether to omit operations that are not needed to prove the violation.
    pub counterexample_only: bool,
}

/// The reason why a history cannot be checked.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportError {
    /// `None` if the error concerns the whole input.
    pub location: Option<ErrorLocation>,
    /// A description without a final period.
    pub message: String,
}

/// The line of the input that an `ImportError` concerns.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ErrorLocation {
    /// The 1-based line number.
    pub line: u32,
    /// The start of that line.
    pub excerpt: String,
}

/// Converts the runtime's view of a checked history to the type from which the page lays out its
/// diagram, with one bar per operation.
#[must_use]
pub fn to_history_report(history: OperationHistoryView) -> HistoryReport {
    let bar = |bar: HistoryBarView| OperationBar {
        client: bar.client,
        label: bar.label,
        response: bar.response,
        from: bar.invoked_at,
        returned_at: bar.returned_at,
        call_id: bar.call_ref,
        return_id: bar.return_ref,
        linearization_position: bar.linearization_position,
        state: bar.state_after,
        is_unlinearizable: bar.is_culprit,
        in_counterexample: bar.in_counterexample,
        is_read: bar.is_read_only,
    };
    let selectable_key = |key: HistoryKeyView| SelectableKey {
        label: key.label,
        operation_count: key.operation_count,
    };
    HistoryReport {
        verdict: history.verdict,
        holds: history.holds,
        reason: history.reason,
        operations: history.operation_count,
        keys: history.key_count,
        busiest_keys: history.busiest_keys.into_iter().map(selectable_key).collect(),
        key: history.selection_label,
        displayed_key_count: history.selection_key_count,
        key_operations: history.selection_operation_count,
        counterexample_len: history.counterexample_len,
        bars: history.bars.into_iter().map(bar).collect(),
    }
}
