//! Differential checking: every result must match that of a single-node reference database.
//!
//! The gateway is the node that receives statements and runs them on the shards. The checker
//! replays its events on the reference.
//!
//! Non-transactional statements are replayed in completion order, which is their serial order
//! because the gateway runs nothing concurrently with such a write. Timed-out statements are
//! skipped. Partial results, which declare that they lack the rows of unresponsive nodes, and those
//! that exceed a single node's limits are counted but not checked.
//!
//! Transactional statements are replayed when the gateway starts them, and commits when it reports
//! them. The gateway locks rows in statement start order, so the reference grants the same locks in
//! the same order and must produce the same results.

use super::machine::Config;
use super::message::{SqlEvent, StatementOutcome, StatementResult};
use super::metrics::SqlMetrics;
use super::{Process, keywords};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::number::pluralize;
use shardlab_runtime::lab::Invariant;
use shardlab_runtime::lab::Monitor;
use shardlab_runtime::lab::{CheckInput, ClusterView, EventMeta, MonitorResult, Observation};
use shardlab_runtime::metric::CommonMetrics;
use shardlab_sql::value::Row;
use shardlab_sql::{Cluster, Reply, Settings, SqlError, SqlState, Value};

#[derive(Clone, Debug)]
pub struct ResultChecker {
    pub(super) reference: Box<Cluster>,
    checked: u64,
    /// Number of results marked as partial.
    partial: u64,
    /// Number of results left unchecked because the reference hit a resource limit or had diverged.
    unchecked: u64,
    /// The reference hit a resource limit on a write, so no later result can be checked.
    has_diverged: bool,
    mismatches: u64,
    /// The first wrong result: its event's position in the simulation trace, and a description.
    first_mismatch: Option<(u32, String)>,
    /// Client names. A client's session ID in the reference database is its index plus one.
    pub(super) clients: Vec<Rc<str>>,
    /// The next gateway event to apply. Events that wait for the disk can arrive out of order.
    next_gateway_seq: u64,
    reorder_buffer: BTreeMap<u64, SqlEvent>,
    /// The reference's latest result for each session.
    pub(super) expected_results: BTreeMap<u32, ExpectedResult>,
}

pub(super) type ExpectedResult = Result<Reply, SqlError>;

impl Default for ResultChecker {
    fn default() -> Self {
        let reference = Box::new(Cluster::new(Settings::default()));
        Self {
            reference,
            checked: 0,
            partial: 0,
            unchecked: 0,
            has_diverged: false,
            mismatches: 0,
            first_mismatch: None,
            clients: Vec::new(),
            next_gateway_seq: 1,
            reorder_buffer: BTreeMap::new(),
            expected_results: BTreeMap::new(),
        }
    }
}

/// Compares floats with a tolerance, because shards sum in a different order.
fn values_match(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::Real(left), Value::Real(right)) => {
            let magnitude = left.abs().max(right.abs());
            left == right
                || (left - right).abs() <= magnitude * 1e-9
                || left.is_nan() && right.is_nan()
        }
        _ => left == right,
    }
}

fn rows_match(left: &Reply, right: &Reply) -> bool {
    let sorted_rows = |reply: &Reply| {
        let mut rows: Vec<Row> = reply.rows.clone();
        rows.sort();
        rows
    };
    let (left, right) = (sorted_rows(left), sorted_rows(right));
    let row_matches = |(left, right): (&Row, &Row)| {
        left.iter().zip(&**right).all(|(left, right)| values_match(left, right))
    };
    left.len() == right.len() && left.iter().zip(&right).all(row_matches)
}

/// Whether the result may depend on row order that SQL leaves open, as with LIMIT or window
/// functions. Only the row count of such a result is checked.
fn is_nondeterministic(text: &str) -> bool {
    let words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    let mut words = words.filter(|word| !word.is_empty()).peekable();
    while let Some(word) = words.next() {
        let is_keyword = |other: &&str| word.eq_ignore_ascii_case(other);
        let is_on = |next: &&str| next.eq_ignore_ascii_case("on");
        let is_order_sensitive = ["limit", "fetch", "offset", "over"].iter().any(is_keyword);
        if is_order_sensitive || is_keyword(&"distinct") && words.peek().is_some_and(is_on) {
            return true;
        }
    }
    false
}

fn last_reply(replies: Vec<Reply>) -> Reply {
    replies.into_iter().next_back().unwrap_or_default()
}

impl ResultChecker {
    /// Replays a non-transactional statement and describes the mismatch, if any.
    fn check_outcome(&mut self, outcome: &StatementOutcome) -> Option<String> {
        let StatementOutcome { text, result, .. } = outcome;
        let expected = match result {
            // `TimedOut` had no effect. `Pending` is a write that is reported again once complete.
            StatementResult::TimedOut(_) | StatementResult::Pending(_) => return None,
            // The statement never ran, because its transaction was lost.
            StatementResult::Error(error) if error.state == SqlState::ConnectionFailure => {
                return None;
            }
            // `SET scatter = off` rejects queries that span all shards, but never on a single node.
            StatementResult::Error(error)
                if error.state == SqlState::ProhibitedSqlStatementAttempted =>
            {
                return None;
            }
            // Resource limits apply per node, so the reference hits them at different points.
            StatementResult::Error(error) if error.is_interrupted() => return None,
            StatementResult::Partial { .. } => {
                self.partial += 1;
                return None;
            }
            StatementResult::Done(_) | StatementResult::Error(_) => {
                self.reference.run(text).map(last_reply)
            }
        };
        self.compare(text, result, expected)
    }

    /// Describes how `result` differs from `expected`, if it does.
    pub(super) fn compare(
        &mut self,
        text: &str,
        result: &StatementResult,
        expected: ExpectedResult,
    ) -> Option<String> {
        // Plans differ between a cluster and a single node.
        if text.get(.."explain".len()).is_some_and(|word| word.eq_ignore_ascii_case("explain")) {
            return None;
        }
        // Work that fits on the shards may exceed one node's limits. If it was a write, the
        // reference diverges.
        let exceeds_limit = expected.as_ref().is_err_and(SqlError::is_interrupted);
        self.has_diverged |=
            exceeds_limit && result.reply().is_some_and(|it| !it.command_tag.starts_with("SELECT"));
        if exceeds_limit || self.has_diverged {
            self.unchecked += 1;
            return None;
        }
        self.checked += 1;
        match (result, expected) {
            (StatementResult::Done(reply), Ok(expected)) => {
                let (actual_count, expected_count) = (reply.rows.len(), expected.rows.len());
                if actual_count != expected_count {
                    return Some(format!(
                        "{} instead of {expected_count}",
                        pluralize(actual_count, "row")
                    ));
                }
                let is_correct = rows_match(reply, &expected) || is_nondeterministic(text);
                (!is_correct).then(|| match (reply.rows.first(), expected.rows.first()) {
                    (Some(actual_row), Some(expected_row))
                        if actual_row.len() == 1 && reply.rows.len() == 1 =>
                    {
                        let format_value =
                            |row: &Row| row[0].to_text(shardlab_sql::Dialect::Postgres);
                        format!(
                            "{} instead of {}",
                            format_value(actual_row),
                            format_value(expected_row)
                        )
                    }
                    _ => String::from("rows differ from the reference"),
                })
            }
            (StatementResult::Error(error), Ok(_)) => Some(format!("unexpected error: {error}")),
            (StatementResult::Done(_), Err(error)) => {
                Some(format!("succeeded, but the reference failed: {error}"))
            }
            _ => None,
        }
    }

    /// Replays a gateway event and describes the mismatch, if any.
    fn apply_event(&mut self, event: &SqlEvent) -> Option<String> {
        match event {
            // `implicit_txn` is `Some` inside any transaction, whether implicit or explicit.
            SqlEvent::Completed(outcome) if outcome.implicit_txn.is_some() => {
                self.on_statement_end(outcome)
            }
            SqlEvent::Completed(outcome) => self.check_outcome(outcome),
            SqlEvent::StartedInTxn { client, text, is_implicit, .. } => {
                self.on_statement_start(client, text, *is_implicit);
                None
            }
            SqlEvent::Aborted { client, ends_block, .. } => {
                // `ends_block` is set if the aborted statement closes a BEGIN block, as COMMIT does.
                self.abort(client, *ends_block);
                None
            }
            SqlEvent::Recovered(_) | SqlEvent::Started { .. } | SqlEvent::Blocked { .. } => None,
        }
    }
}

impl Monitor<Process> for ResultChecker {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, SqlEvent>,
        cluster: &ClusterView<'_, Process>,
        _: &mut CommonMetrics,
    ) -> MonitorResult {
        let Observation::Lab(event) = observation else { return MonitorResult::default() };
        if let Some(Config::Gateway(config)) =
            cluster.nodes().next().and_then(|it| cluster.config(it))
        {
            // The budget is a callback that cancels a statement that takes too much real time.
            self.reference.set_budget(config.budget);
        }
        let seq = match event {
            SqlEvent::Completed(outcome) => outcome.seq,
            SqlEvent::StartedInTxn { seq, .. } | SqlEvent::Aborted { seq, .. } => *seq,
            SqlEvent::Recovered(committing_clients) => {
                // The gateway restarted. The open transactions of all other clients are lost.
                self.reorder_buffer.clear();
                self.next_gateway_seq = 1;
                self.on_gateway_restart(committing_clients);
                return MonitorResult::default();
            }
            SqlEvent::Started { .. } | SqlEvent::Blocked { .. } => return MonitorResult::default(),
        };
        if seq < self.next_gateway_seq {
            // Numbering began again, so the gateway restarted. Gaps in the buffer will never fill.
            self.reorder_buffer.clear();
            self.next_gateway_seq = 1;
        }
        self.reorder_buffer.insert(seq, event.clone());
        let mut violated = false;
        while let Some(event) = self.reorder_buffer.remove(&self.next_gateway_seq) {
            self.next_gateway_seq += 1;
            if let Some(mismatch) = self.apply_event(&event) {
                self.mismatches += 1;
                if self.first_mismatch.is_none() {
                    self.first_mismatch = Some((meta.seq, mismatch));
                    violated = true;
                }
            }
        }
        MonitorResult { violated, metrics_changed: false }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SqlInvariant {
    CorrectResults,
}

type Observed<'p> = CheckInput<'p, ResultChecker, SqlMetrics>;

impl Invariant<Process> for SqlInvariant {
    fn from_keyword(word: &str) -> Option<Self> {
        (word == keywords::CORRECT_RESULTS).then_some(Self::CorrectResults)
    }

    fn is_checked_at_end(self) -> bool {
        false
    }

    fn holds(self, observed: Observed<'_>) -> bool {
        observed.monitor.first_mismatch.is_none()
    }

    fn vacuous_reason(self, observed: Observed<'_>) -> Option<&'static str> {
        (observed.monitor.checked == 0).then_some("no result was checked")
    }

    fn describe(self, clusters: &[Observed<'_>], _: &NodeTable) -> String {
        let mismatches: u64 = clusters.iter().map(|observed| observed.monitor.mismatches).sum();
        match clusters.iter().find_map(|observed| observed.monitor.first_mismatch.as_ref()) {
            None => {
                let checked = pluralize(
                    clusters.iter().map(|observed| observed.monitor.checked).sum::<u64>(),
                    "result",
                );
                let suffix = |count: fn(&ResultChecker) -> u64, label: &str| match clusters
                    .iter()
                    .map(|observed| count(observed.monitor))
                    .sum::<u64>()
                {
                    0 => String::new(),
                    total => format!(", {total} {label}"),
                };
                let partial = suffix(|checker| checker.partial, "marked as partial");
                let over_limit = suffix(
                    |checker| checker.unchecked,
                    "unchecked (reference exceeded a resource limit)",
                );
                format!("{checked} correct{partial}{over_limit}")
            }
            Some((_, first_mismatch)) => {
                format!("{}; first: {first_mismatch}", pluralize(mismatches, "incorrect result"))
            }
        }
    }

    /// The trace sequence number of each cluster's first mismatch.
    fn evidence(self, clusters: &[Observed<'_>]) -> Vec<u32> {
        clusters
            .iter()
            .filter_map(|observed| observed.monitor.first_mismatch.as_ref())
            .map(|(seq, _)| *seq)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::{Reply, ResultChecker, SqlError, SqlState, StatementResult, is_nondeterministic};

    #[test]
    fn reference_limit_errors_are_not_mismatches() {
        let result = |tag: &str| {
            StatementResult::Done(Reply { command_tag: tag.into(), ..Reply::default() })
        };
        let (limit_error, table_error) = (
            SqlError::new(SqlState::OutOfMemory, "out of memory"),
            SqlError::new(SqlState::UndefinedTable, "no such table"),
        );
        let mut checker = ResultChecker::default();
        assert_eq!(checker.compare("select", &result("SELECT 0"), Err(limit_error.clone())), None);
        assert!(checker.compare("select", &result("SELECT 0"), Err(table_error.clone())).is_some());
        // After the reference misses a write, nothing more is checked.
        assert_eq!(checker.compare("insert", &result("INSERT 0"), Err(limit_error)), None);
        assert_eq!(checker.compare("select", &result("SELECT 0"), Err(table_error)), None);
        assert_eq!((checker.checked, checker.unchecked), (1, 3));
    }

    #[test]
    fn nondeterminism_is_detected_by_whole_keywords() {
        assert!(is_nondeterministic("select a from t order by a LIMIT 3"));
        assert!(is_nondeterministic("select sum(a) over(partition by b) from t"));
        assert!(is_nondeterministic("select distinct\non (a) a from t"));
        assert!(!is_nondeterministic("select distinct recovered, over_limit from covers"));
    }
}
