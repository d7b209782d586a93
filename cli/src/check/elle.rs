//! Isolation reports for transaction histories in the formats of Elle, Jepsen's transaction
//! checker.
//!
//! The checker in `core/check` finds *anomalies*, such as a cycle of transactions that each depend
//! on the next. Each anomaly rules out some isolation levels. This module words the result, for
//! `shardlab check` and `shardlab maelstrom`. A history without a committed read of a written key
//! tests nothing, so its verdict is unknown rather than a pass.

use std::fmt::Write as _;

use serde_json::json;
use shardlab::base::number::pluralize;
use shardlab::check::isolation::{
    IsolationReport, LEVELS, TxnHistory, ViolatedLevels, check, implied_anomalies,
};
use shardlab::check::reader::parse_transactions;

use super::CheckError;

/// The kind of object that the transactions of a history operate on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ElleFormat {
    /// Lists that are only appended to, so that each read reveals the order of the writes.
    ListAppend,
    /// Registers, whose value each write replaces.
    Register,
}

impl ElleFormat {
    pub(super) const ALL: [Self; 2] = [Self::ListAppend, Self::Register];

    /// The name on the command line.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::ListAppend => "elle-append",
            Self::Register => "elle-register",
        }
    }
}

/// The result of checking one history.
#[derive(Debug)]
pub(crate) struct ElleReport {
    name: String,
    transaction_count: usize,
    /// Whether a committed transaction read a written key. A pass needs that; a violation does not.
    has_evidence: bool,
    analysis: IsolationReport,
}

/// Parses and checks a history. `name` identifies it in the report and in errors.
pub(crate) fn check_history(
    name: String,
    bytes: &[u8],
    format: ElleFormat,
) -> Result<ElleReport, CheckError> {
    let is_list_append = format == ElleFormat::ListAppend;
    let history: TxnHistory =
        parse_transactions(bytes, is_list_append).map_err(|error| CheckError::InvalidHistory {
            file: name.clone(),
            line: error.line.into(),
            reason: error.message,
        })?;
    Ok(ElleReport {
        name,
        transaction_count: history.transactions.len(),
        has_evidence: history.has_read_of_written_key(),
        analysis: check(&history),
    })
}

impl ElleReport {
    /// Whether the history satisfies `level`; `None` if that is unknown.
    pub(crate) fn allows(&self, level: &str) -> Option<bool> {
        let level = LEVELS.iter().find(|known| **known == level)?;
        let holds = self.analysis.verdict(level)?;
        let is_vacuous_pass = holds && !self.has_evidence;
        if is_vacuous_pass { None } else { Some(holds) }
    }

    /// The verdict in a few words.
    fn headline(&self) -> String {
        let analysis = &self.analysis;
        let weakest_violated = analysis.violated_levels().weakest;
        if weakest_violated.is_empty() {
            return self.headline_without_violations().into();
        }
        let violated = weakest_violated.join(", ");
        // `LEVELS` lists the isolation levels from weakest to strongest.
        let strongest_satisfied =
            LEVELS.iter().rev().find(|level| self.allows(level) == Some(true));
        match strongest_satisfied {
            Some(strongest) => format!("violates {violated}; satisfies {strongest}"),
            None if analysis.allows("read-uncommitted") => format!("violates {violated}"),
            None => "violates every level, including read-uncommitted".into(),
        }
    }

    /// Finding no anomaly is a pass only if the history could have revealed one.
    fn headline_without_violations(&self) -> &'static str {
        if self.analysis.hit_work_limit {
            "unknown (search budget exhausted)"
        } else if self.analysis.committed_count == 0 {
            "unknown (no transaction committed)"
        } else if !self.has_evidence {
            "unknown (no committed transaction read a written key)"
        } else if !self.analysis.undecided.is_empty() {
            "unknown (the order of some writes could not be determined)"
        } else {
            "no anomalies found; consistent with strict-serializable"
        }
    }

    /// The verdict and the anomalies. With `explain`, also the dependencies that prove each one.
    pub(crate) fn render(&self, explain: bool) -> String {
        let Self { name, transaction_count, analysis, .. } = self;
        let also_violated = analysis.violated_levels().stronger;
        let mut text = format!("{name}: {}\n", self.headline());
        let committed = analysis.committed_count;
        let _ = writeln!(
            text,
            "  {}, {committed} committed",
            pluralize(*transaction_count, "transaction")
        );
        for anomaly in &analysis.anomalies {
            let _ = writeln!(text, "  {}", anomaly.name);
            if explain {
                if anomaly.cycle.is_empty() {
                    let _ = writeln!(text, "    {}", anomaly.description);
                }
                for edge in &anomaly.cycle {
                    let _ = writeln!(text, "    {}", edge.description);
                    for premise in &edge.reasons {
                        let _ = writeln!(text, "      {premise}");
                    }
                }
            }
        }
        if !analysis.undecided.is_empty() {
            let _ = writeln!(text, "  unknown: {}", analysis.undecided.join(", "));
        }
        if !also_violated.is_empty() {
            let _ = writeln!(text, "  also violates {}", also_violated.join(", "));
        }
        text
    }

    /// As in Elle, `not` lists the weakest violated levels and `also-not` the stronger ones.
    pub(super) fn json(&self) -> serde_json::Value {
        let ViolatedLevels { weakest: not, stronger: also_not } = self.analysis.violated_levels();
        let anomalies = self.analysis.anomalies.iter().map(|anomaly| {
            // Report transactions by their 1-based position in the history.
            let cycle: Vec<u32> = anomaly.cycle.iter().map(|edge| edge.from + 1).collect();
            let edges = anomaly
                .cycle
                .iter()
                .map(|edge| json!({ "description": edge.description, "reasons": edge.reasons }));
            json!({
                "name": anomaly.name,
                "description": anomaly.description,
                "cycle": cycle,
                "edges": edges.collect::<Vec<_>>(),
                "implies": implied_anomalies(anomaly.name),
            })
        });
        json!({
            "file": self.name,
            "transactions": self.transaction_count,
            "committed": self.analysis.committed_count,
            "has_reads": self.has_evidence,
            "not": not, "also-not": also_not,
            "unknown": self.analysis.undecided, "anomalies": anomalies.collect::<Vec<_>>(),
            "hit_work_limit": self.analysis.hit_work_limit,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second transaction reads `x` twice and sees two states. The aborted append leaves open
    /// whether read uncommitted holds, so the summary must not claim that it does.
    #[test]
    fn summary_does_not_claim_an_unknown_level() {
        let history = "
            {:process 0 :type :invoke :value [[:append :x 1]]}
            {:process 1 :type :invoke :value [[:r :x nil] [:r :x nil]]}
            {:process 0 :type :fail :value [[:append :x 1]]}
            {:process 0 :type :invoke :value [[:append :x 2]]}
            {:process 0 :type :ok :value [[:append :x 2]]}
            {:process 1 :type :ok :value [[:r :x [1]] [:r :x [2]]]}";
        let report = check_history("h".into(), history.as_bytes(), ElleFormat::ListAppend).unwrap();
        assert_eq!(report.allows("read-uncommitted"), None);
        assert_eq!(
            report.render(/* explain */ false).lines().next(),
            Some("h: violates read-committed")
        );
    }
}
