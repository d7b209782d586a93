//! Checks an uploaded history file incrementally, so that the UI can show progress.
//!
//! The UI draws each operation as a bar from its invocation to its return.
//!
//! A violation's *culprit* is the operation whose response first makes the history
//! non-linearizable. `call_ref` and `return_ref` are an operation's line numbers in the file.

use super::view_model::{self, OperationHistoryView};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_check::history::{Input, Operation};
use shardlab_check::isolation::{self, IsolationReport};
use shardlab_check::reader::{self, Format, HistoryParseError};
use shardlab_check::{Budget, LinearizabilityChecker};

#[derive(Clone, Debug)]
pub struct HistoryFileCheck {
    checker: LinearizabilityChecker,
    /// The result for a transactional history, which `open` checks all at once. `checker` then
    /// checks nothing and only holds the operations for display.
    isolation: Option<IsolationReport>,
}

/// Two billion operation visits and 96 MiB of 32-bit words.
const BUDGET: Budget = Budget { work: 2_000_000_000, max_memory_words: 24 << 20 };

pub fn format_names() -> impl Iterator<Item = &'static str> {
    Format::ALL.into_iter().map(|(name, _)| name)
}

/// Uses the list-append model if any transaction appends, and the register model otherwise.
fn check_transactions(bytes: &[u8]) -> Result<IsolationReport, (u32, String)> {
    // Looks for the operation's name in JSON or EDN syntax.
    let has_appends = bytes.windows(7).any(|window| matches!(window, b"\"append" | b":append"));
    let history =
        reader::parse_transactions(bytes, has_appends).map_err(|it| (it.line, it.message))?;
    Ok(isolation::check(&history))
}

/// Returns the verdict, whether the history passes (`None` if undecided) and an explanation.
fn summarize(report: &IsolationReport) -> (String, Option<bool>, String) {
    let (verdict, holds, reason) = match report.anomalies.is_empty() {
        true if report.hit_work_limit => {
            ("unknown", None, "The cycle search exhausted its budget.")
        }
        true if report.committed_count == 0 => ("unknown", None, "No transaction was committed."),
        true if !report.undecided.is_empty() => {
            ("unknown", None, "The order of some writes could not be determined.")
        }
        true => ("strict-serializable", Some(true), "No isolation anomaly was found."),
        false => {
            let descriptions =
                report.anomalies.iter().map(|it| format!("{}: {}. ", it.name, it.description));
            let (weakest_violated, _) = report.violated_levels();
            return (
                format!("not {}", weakest_violated.join(", not ")),
                Some(false),
                descriptions.collect(),
            );
        }
    };
    (String::from(verdict), holds, String::from(reason))
}

impl HistoryFileCheck {
    /// Parses a history, detecting the format if `format_name` is not a known one. Errors are
    /// `(line, message)`.
    pub fn open(format_name: &str, bytes: &[u8]) -> Result<Self, (u32, String)> {
        let head = String::from_utf8_lossy(&bytes[..bytes.len().min(4_000)]);
        let named = Format::ALL.into_iter().find(|(name, _)| *name == format_name);
        let format = named.map(|(_, format)| format).or_else(|| Format::detect(&head));
        let Some(format) = format else {
            let names: alloc::vec::Vec<&str> = format_names().collect();
            let message = match bytes.is_empty() {
                true => String::from("the file is empty"),
                false => format!("unknown history format; expected one of: {}", names.join(", ")),
            };
            return Err((1, message));
        };
        let history =
            format.read(bytes).map_err(|HistoryParseError { line, message }| (line, message))?;
        let history = Rc::new(history);
        let is_transaction =
            |operation: &Operation| matches!(operation.input, Input::Transaction(_));
        let has_transactions = history.operations.iter().any(is_transaction);
        let checker = match has_transactions {
            true => LinearizabilityChecker::unchecked(history),
            false => LinearizabilityChecker::new(history.clone(), format.model(), BUDGET).map_err(
                |unsupported| {
                    // The error holds the operation's index; `call_ref` is its invocation's line.
                    let line = history.operations[unsupported.0 as usize].call_ref;
                    (line, String::from("operation is not supported by this format's data model"))
                },
            )?,
        };
        let isolation = has_transactions.then(|| check_transactions(bytes)).transpose()?;
        Ok(Self { checker, isolation })
    }

    /// Visits about `work` operations. Returns true when done.
    pub fn advance(&mut self, work: u64) -> bool {
        self.checker.advance(work)
    }

    /// Returns `(decided, total)` operations.
    #[must_use]
    pub fn progress(&self) -> (u32, u32) {
        self.checker.progress()
    }

    /// The result so far for `key`, which defaults to the violated or else the busiest key. Bars
    /// are drawn in logical time: the position of an event among all invocations and returns.
    /// An isolation check ignores both arguments.
    #[must_use]
    pub fn to_view(&self, key: Option<&str>, counterexample_only: bool) -> OperationHistoryView {
        let history = &**self.checker.history();
        if let Some(report) = &self.isolation {
            let (verdict, holds, reason) = summarize(report);
            let view = view_model::history_view(
                &self.checker,
                /* key */ None,
                /* counterexample_only */ false,
                reason,
                /* display time */ &|_line, logical_time| u64::from(logical_time),
            );
            return OperationHistoryView { verdict, holds, ..view };
        }
        let reason = match (self.checker.verdict(), self.checker.violation()) {
            (_, Some(violation)) => {
                let culprit = &history.operations[violation.culprit as usize];
                let description = match violation.keys.len() {
                    1 => history.format_operation(violation.culprit),
                    _ => history.format_operation_with_keys(violation.culprit),
                };
                format!(
                    "Line {}: {description} of client {} on {} cannot be linearized; the \
                     counterexample has {} operations.",
                    culprit.return_ref,
                    history.client_name(violation.culprit),
                    history.format_keys(&violation.keys),
                    violation.counterexample.len()
                )
            }
            (verdict, None) => match view_model::is_linearizable(verdict) {
                Some(true) => String::from(view_model::LINEARIZABLE_REASON),
                _ => {
                    String::from("The checker exhausted its budget, so linearizability is unknown.")
                }
            },
        };
        view_model::history_view(
            &self.checker,
            key,
            counterexample_only,
            reason,
            /* display time */ &|_line, logical_time| u64::from(logical_time),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    const DETECT_FORMAT: &str = "";

    const STALE_READ_LOG: &str =
        "INFO  jepsen.util - 0 :invoke :write 1\nINFO  jepsen.util - 0 :ok :write 1
INFO  jepsen.util - 1 :invoke :write 2\nINFO  jepsen.util - 1 :ok :write 2
INFO  jepsen.util - 2 :invoke :read nil\nINFO  jepsen.util - 3 :invoke :read nil
INFO  jepsen.util - 3 :ok :read 2\nINFO  jepsen.util - 2 :ok :read 1\n";

    #[test]
    fn reports_minimal_counterexample() {
        let mut check = HistoryFileCheck::open(DETECT_FORMAT, STALE_READ_LOG.as_bytes())
            .expect("valid Jepsen log");
        while !check.advance(/* work */ 5) {}
        let (_, total_operations) = check.progress();
        assert_eq!(total_operations, 4);
        let full_view = check.to_view(/* key */ None, /* counterexample_only */ false);
        assert_eq!(
            (full_view.verdict.as_str(), full_view.bars.len(), full_view.counterexample_len),
            ("not linearizable", 4, 3)
        );
        assert!(full_view.reason.starts_with("Line 8: get 1 of client 2"), "{}", full_view.reason);
        let linearization_indexes: alloc::vec::Vec<_> =
            full_view.bars.iter().map(|bar| bar.linearization_position).collect();
        // Bars are in invocation order: both writes, the stale read, which cannot be linearized,
        // and the correct read. A bar's `state_after` is the register's value after it.
        assert_eq!(linearization_indexes, [Some(1), Some(2), None, Some(3)]);
        assert_eq!(
            (full_view.bars[1].state_after.as_str(), full_view.bars[2].is_culprit),
            ("2", true)
        );
        let counterexample =
            check.to_view(/* key */ None, /* counterexample_only */ true);
        assert!(
            counterexample.bars.iter().all(|bar| bar.in_counterexample)
                && counterexample.bars.len() == 3
        );
    }

    #[test]
    fn parse_errors_report_line() {
        assert_eq!(
            HistoryFileCheck::open(DETECT_FORMAT, b"").map(|_| ()).map_err(|(line, _)| line),
            Err(1)
        );
        assert_eq!(
            HistoryFileCheck::open(DETECT_FORMAT, b"apples").map(|_| ()).map_err(|(line, _)| line),
            Err(1)
        );
        let truncated = STALE_READ_LOG.replace("3 :ok :read 2", "3 :o");
        assert_eq!(
            HistoryFileCheck::open(DETECT_FORMAT, truncated.as_bytes())
                .map(|_| ())
                .map_err(|(line, _)| line),
            Err(7)
        );
    }

    #[test]
    fn checks_transaction_histories() {
        let text = r#"[{"process": 0, "type": "invoke", "value": [["append", 1, 1]]},
{"process": 1, "type": "invoke", "value": [["r", 1, null]]},
{"process": 0, "type": "ok", "value": [["append", 1, 1]]},
{"process": 1, "type": "ok", "value": [["r", 1, [1]]]}]"#;
        let mut check = HistoryFileCheck::open(DETECT_FORMAT, text.as_bytes())
            .expect("valid transaction history");
        assert!(check.advance(/* work */ 1));
        let view = check.to_view(/* key */ None, /* counterexample_only */ true);
        assert_eq!((view.verdict.as_str(), view.bars.len()), ("strict-serializable", 2));
        // Every transaction has returned (`returned_at`), and none is given a linearization order.
        assert!(
            view.bars
                .iter()
                .all(|bar| bar.linearization_position.is_none() && bar.returned_at.is_some())
        );
        assert!(view.bars[1].label.contains("[1]"), "{:?}", view.bars[1]);
        // Aborting the writer turns the same read into an aborted read (Adya's G1a).
        let text = text.replacen("\"ok\"", "\"fail\"", 1);
        let view = HistoryFileCheck::open(DETECT_FORMAT, text.as_bytes())
            .expect("valid transaction history")
            .to_view(/* key */ None, /* counterexample_only */ true);
        assert_eq!((&*view.verdict, view.holds), ("not read-committed", Some(false)));
        assert!(view.reason.starts_with("G1a: "), "{}", view.reason);
    }
}
