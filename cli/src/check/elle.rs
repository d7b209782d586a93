//! Isolation reports for transaction histories in Elle's formats.

use std::fmt::Write as _;

use serde_json::json;
use shardlab::check::isolation::{IsolationReport, LEVELS, TxnHistory, check, implied_anomalies};
use shardlab::check::reader::parse_transactions;

use super::CheckError;

/// Format names, and whether each uses lists rather than registers.
pub(super) const FORMATS: [(&str, bool); 2] = [("elle-append", true), ("elle-register", false)];

#[derive(Debug)]
pub(crate) struct ElleReport {
    name: String,
    transaction_count: usize,
    has_reads: bool,
    analysis: IsolationReport,
}

pub(crate) fn check_history(
    name: String,
    bytes: &[u8],
    is_list_append: bool,
) -> Result<ElleReport, CheckError> {
    let history: TxnHistory =
        parse_transactions(bytes, is_list_append).map_err(|error| CheckError::InvalidHistory {
            file: name.clone(),
            line: error.line.into(),
            reason: error.message,
        })?;
    Ok(ElleReport {
        name,
        transaction_count: history.transactions.len(),
        has_reads: history.has_reads(),
        analysis: check(&history),
    })
}

impl ElleReport {
    /// Whether the history satisfies `level`; `None` if that is unknown.
    pub(crate) fn allows(&self, level: &str) -> Option<bool> {
        let level = LEVELS.iter().find(|known| **known == level)?;
        self.analysis.verdict(level).filter(|_| self.has_reads)
    }

    pub(crate) fn render(&self, explain: bool) -> String {
        let Self { name, transaction_count, has_reads, analysis } = self;
        let (weakest_violated, also_violated) = analysis.violated_levels();
        // `LEVELS` lists the isolation levels from weakest to strongest.
        let strongest_satisfied =
            LEVELS.iter().rev().find(|level| self.allows(level) == Some(true));
        let mut text = match (weakest_violated.is_empty(), strongest_satisfied) {
            _ if analysis.hit_work_limit => format!("{name}: unknown (search budget exhausted)\n"),
            (true, _) if analysis.committed_count == 0 => {
                format!("{name}: unknown (no transaction committed)\n")
            }
            (true, _) if !*has_reads => {
                format!("{name}: unknown (no committed transaction read anything)\n")
            }
            (true, _) if !analysis.undecided.is_empty() => {
                format!("{name}: unknown (the order of some writes could not be determined)\n")
            }
            (true, _) => {
                format!("{name}: no anomalies found; consistent with strict-serializable\n")
            }
            (false, None) if !analysis.allows("read-uncommitted") => {
                format!("{name}: violates every level, including read-uncommitted\n")
            }
            (false, None) => format!("{name}: violates {}\n", weakest_violated.join(", ")),
            (false, Some(strongest)) => {
                format!("{name}: violates {}; satisfies {strongest}\n", weakest_violated.join(", "))
            }
        };
        let committed = analysis.committed_count;
        let _ = writeln!(text, "  {transaction_count} transactions, {committed} committed");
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
        let (not, also_not) = self.analysis.violated_levels();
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
            "has_reads": self.has_reads,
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
        let report = check_history("h".into(), history.as_bytes(), true).unwrap();
        assert_eq!(report.allows("read-uncommitted"), None);
        assert_eq!(report.render(false).lines().next(), Some("h: violates read-committed"));
    }
}
