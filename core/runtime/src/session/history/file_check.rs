//! Checks a history that was recorded elsewhere, such as a Jepsen log that the user uploads.
//!
//! A history of single operations is checked for linearizability, in steps so that the UI can show
//! progress. A history of transactions is checked for isolation anomalies instead, all at once.
//! Either result becomes the same view as that of a simulated history.
//!
//! `violation` defines the *culprit*. `call_ref` and `return_ref` are an operation's line numbers
//! in the file.

use super::view_model::{self, OperationHistoryView, ViewSource};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_base::number::pluralize;
use shardlab_check::history::{Input, Operation};
use shardlab_check::isolation::{self, IsolationReport};
use shardlab_check::linear::CheckProgress;
use shardlab_check::reader::{self, Format, HistoryParseError};
use shardlab_check::{Budget, LinearizabilityChecker, MissingEvidence, Verdict};

/// A parsed history file, with the state of its check.
#[derive(Clone, Debug)]
pub struct HistoryFileCheck {
    checker: LinearizabilityChecker,
    /// The result for a transactional history, which `open` checks all at once. `checker` then
    /// checks nothing and only holds the operations for display.
    isolation: Option<IsolationResult>,
}

/// The anomalies of a transactional history, and whether it could have shown any.
#[derive(Clone, Debug)]
struct IsolationResult {
    report: IsolationReport,
    has_evidence: bool,
}

/// Two billion operation visits and 96 MiB of 32-bit words.
const BUDGET: Budget = Budget { work: 2_000_000_000, max_memory_words: 24 << 20 };

/// The names of the file formats that [`HistoryFileCheck::open`] accepts.
pub fn format_names() -> impl Iterator<Item = &'static str> {
    Format::ALL.into_iter().map(|(name, _)| name)
}

fn check_transactions(bytes: &[u8]) -> Result<IsolationResult, HistoryParseError> {
    let history = reader::parse_transactions(bytes, reader::is_list_append(bytes)?)?;
    Ok(IsolationResult {
        report: isolation::check(&history),
        has_evidence: history.has_read_of_written_key(),
    })
}

/// A result that replaces the linearizability checker's. The fields are those of the view.
struct Summary {
    verdict: String,
    holds: Option<bool>,
    reason: String,
}

impl Summary {
    fn unknown(reason: &str) -> Self {
        Self { verdict: String::from("unknown"), holds: None, reason: String::from(reason) }
    }
}

fn summarize(result: &IsolationResult) -> Summary {
    let report = &result.report;
    if !report.anomalies.is_empty() {
        let weakest_violated = report.violated_levels().weakest;
        let anomalies = report.anomalies.iter();
        let sentences =
            anomalies.map(|anomaly| format!("{}: {}. ", anomaly.name, anomaly.description));
        return Summary {
            verdict: format!("not {}", weakest_violated.join(", not ")),
            holds: Some(false),
            reason: sentences.collect(),
        };
    }
    // Finding no anomaly is a pass only if one could have been found.
    if report.hit_work_limit {
        Summary::unknown("The cycle search exhausted its budget.")
    } else if report.committed_count == 0 {
        Summary::unknown("No transaction was committed.")
    } else if !result.has_evidence {
        Summary::unknown("No committed transaction read a written key.")
    } else if !report.undecided.is_empty() {
        Summary::unknown("The order of some writes could not be determined.")
    } else {
        Summary {
            verdict: String::from("strict-serializable"),
            holds: Some(true),
            reason: String::from("No isolation anomaly was found."),
        }
    }
}

impl HistoryFileCheck {
    /// Parses a history, detecting the format if `format_name` is not a known one.
    pub fn open(format_name: &str, bytes: &[u8]) -> Result<Self, HistoryParseError> {
        if bytes.is_empty() {
            return Err(HistoryParseError { line: 1, message: String::from("the file is empty") });
        }
        let format = match Format::ALL.into_iter().find(|(name, _)| *name == format_name) {
            Some((_, format)) => format,
            None => Format::detect(bytes)?,
        };
        let history = Rc::new(format.read(bytes)?);
        let is_transaction =
            |operation: &Operation| matches!(operation.input, Input::Transaction(_));
        let has_transactions = history.operations.iter().any(is_transaction);
        let checker = if has_transactions {
            LinearizabilityChecker::unchecked(history)
        } else {
            LinearizabilityChecker::new(history.clone(), format.model(), BUDGET).map_err(
                |unsupported| {
                    // The error holds the operation's index; `call_ref` is its invocation's line.
                    let line = history.operations[unsupported.0 as usize].call_ref;
                    let message = "operation is not supported by this format's data model".into();
                    HistoryParseError { line, message }
                },
            )?
        };
        let isolation = has_transactions.then(|| check_transactions(bytes));
        Ok(Self { checker, isolation: isolation.transpose()? })
    }

    /// Visits about `work` operations. Returns true when done.
    pub fn advance(&mut self, work: u64) -> bool {
        self.checker.advance(work)
    }

    /// How many of the operations have been decided.
    #[must_use]
    pub fn progress(&self) -> CheckProgress {
        self.checker.progress()
    }

    /// The result so far for `key`, which defaults to the violated or else the busiest key. Bars
    /// are drawn in logical time: the position of an event among all invocations and returns.
    /// An isolation check ignores both arguments.
    #[must_use]
    pub fn to_view(&self, key: Option<&str>, counterexample_only: bool) -> OperationHistoryView {
        let history = &**self.checker.history();
        let summary = match &self.isolation {
            Some(result) => Some(summarize(result)),
            None if self.checker.verdict() == Some(Verdict::Linearizable) => {
                MissingEvidence::in_imported(history)
                    .map(|missing| Summary::unknown(missing.reason()))
            }
            None => None,
        };
        let source = ViewSource::of(&self.checker);
        let display_time = |logical_time: u32| u64::from(logical_time);
        if let Some(Summary { verdict, holds, reason }) = summary {
            let key = if self.isolation.is_some() { None } else { key };
            let view = view_model::history_view(
                source,
                key,
                /* counterexample_only */ false,
                reason,
                &display_time,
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
                     counterexample has {}.",
                    culprit.return_ref,
                    history.client_name(violation.culprit),
                    history.format_keys(&violation.keys),
                    pluralize(violation.counterexample.len(), "operation")
                )
            }
            (None, None) => String::from("The check has not finished."),
            (verdict, None) => match view_model::is_linearizable(verdict) {
                Some(true) => {
                    view_model::linearizable_reason(history.has_read_of_written_key()).into()
                }
                _ => {
                    String::from("The checker exhausted its budget, so linearizability is unknown.")
                }
            },
        };
        view_model::history_view(source, key, counterexample_only, reason, &display_time)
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
        assert_eq!(check.progress().total_operations, 4);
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
    fn a_history_in_which_nothing_succeeded_does_not_pass() {
        let log = "0 :invoke :write 1\n0 :info :write 1\n1 :invoke :read nil\n1 :fail :read nil";
        let mut check = HistoryFileCheck::open(DETECT_FORMAT, log.as_bytes()).expect("valid log");
        while !check.advance(/* work */ 5) {}
        let view = check.to_view(/* key */ None, /* counterexample_only */ false);
        assert_eq!((view.verdict.as_str(), view.holds), ("unknown", None));
    }

    #[test]
    fn a_pass_needs_a_read_of_a_written_key_but_a_violation_does_not() {
        let write = "0 :invoke :write 1\n0 :ok :write 1\n";
        let append = "0 :invoke :txn [[:append 1 1]]\n0 :fail :txn [[:append 1 1]]\n";
        let open_write = "0 :invoke :write 1\n0 :info :write 1\n";
        let open_append = "0 :invoke :txn [[:append 1 1]]\n0 :info :txn [[:append 1 1]]\n";
        for (writes, reads, expected) in [
            ("", "1 :invoke :txn [[:w 1 1] [:r 1 nil]]\n1 :ok :txn [[:w 1 1] [:r 1 1]]", None),
            (write, "1 :invoke :read nil\n1 :fail :read nil", None),
            (write, "1 :invoke :read nil\n1 :ok :read 1", Some(true)),
            ("", "1 :invoke :read nil\n1 :ok :read 1", Some(false)),
            (append, "1 :invoke :txn [[:r 2 nil]]\n1 :ok :txn [[:r 2 nil]]", None),
            (append, "1 :invoke :txn [[:r 1 nil]]\n1 :ok :txn [[:r 1 nil]]", None),
            (append, "1 :invoke :txn [[:r 1 nil]]\n1 :ok :txn [[:r 1 [1]]]", Some(false)),
            (open_append, "1 :invoke :txn [[:r 1 nil]]\n1 :ok :txn [[:r 1 [1]]]", Some(true)),
            (open_write, "1 :invoke :read nil\n1 :ok :read nil", None),
            (open_write, "1 :invoke :read nil\n1 :ok :read 1", Some(true)),
            (append, "1 :invoke :txn [[:r 2 nil]]\n1 :ok :txn [[:r 2 [7]]]", Some(false)),
        ] {
            let log = format!("{writes}{reads}");
            let mut check =
                HistoryFileCheck::open(DETECT_FORMAT, log.as_bytes()).expect("valid log");
            while !check.advance(/* work */ 5) {}
            let view = check.to_view(/* key */ None, /* counterexample_only */ false);
            assert_eq!(view.holds, expected, "{log}");
        }
    }

    #[test]
    fn reason_fits_an_unfinished_check_and_a_single_operation() {
        let log = b"1 :invoke :read nil\n1 :ok :read 1";
        let mut check = HistoryFileCheck::open(DETECT_FORMAT, log).expect("valid log");
        let reason = |check: &HistoryFileCheck| {
            check.to_view(/* key */ None, /* counterexample_only */ false).reason
        };
        assert_eq!(reason(&check), "The check has not finished.");
        while !check.advance(/* work */ 5) {}
        assert!(reason(&check).ends_with("has 1 operation."), "{}", reason(&check));
    }

    #[test]
    fn parse_errors_report_line() {
        assert_eq!(
            HistoryFileCheck::open(DETECT_FORMAT, b"").map(|_| ()).map_err(|error| error.line),
            Err(1)
        );
        assert_eq!(
            HistoryFileCheck::open(DETECT_FORMAT, b"apples")
                .map(|_| ())
                .map_err(|error| error.line),
            Err(1)
        );
        let truncated = STALE_READ_LOG.replace("3 :ok :read 2", "3 :o");
        assert_eq!(
            HistoryFileCheck::open(DETECT_FORMAT, truncated.as_bytes())
                .map(|_| ())
                .map_err(|error| error.line),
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
