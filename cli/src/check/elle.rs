//! Isolation reports for transaction histories in Elle's formats.

use std::fmt::Write as _;

use serde_json::json;
use shardlab::check::isolation::{Isolation, LEVELS, Transactions, implied, judge};
use shardlab::check::reader::transactions;

use super::CheckError;

/// Format names, and whether each uses lists rather than registers.
pub(super) const KINDS: [(&str, bool); 2] = [("elle-append", true), ("elle-register", false)];

#[derive(Debug)]
pub(crate) struct Report {
    name: String,
    transactions: usize,
    found: Isolation,
}

pub(crate) fn judged(name: String, bytes: &[u8], list: bool) -> Result<Report, CheckError> {
    let history: Transactions =
        transactions(bytes, list).map_err(|error| CheckError::InvalidHistory {
            file: name.clone(),
            line: error.line.into(),
            reason: error.message,
        })?;
    Ok(Report { name, transactions: history.all.len(), found: judge(&history) })
}

impl Report {
    /// Whether the history satisfies `level`; `None` if the search budget ran out first.
    pub(crate) fn allows(&self, level: &str) -> Option<bool> {
        let known = LEVELS.iter().find(|known| **known == level);
        let allows = known.is_some_and(|level| self.found.allows(level));
        (!allows || !self.found.exhausted).then_some(allows)
    }

    pub(crate) fn shown(&self, why: bool) -> String {
        let Self { name, transactions, found } = self;
        let (weakest, stronger) = found.missed();
        let strongest = LEVELS.iter().rev().find(|level| found.allows(level));
        let mut text = match (weakest.is_empty(), strongest) {
            _ if found.exhausted => format!("{name}: not searched to the end\n"),
            (true, _) => format!("{name}: nothing speaks against strict-serializable\n"),
            (false, None) => format!("{name}: not even read-uncommitted\n"),
            (false, Some(strongest)) => {
                format!("{name}: not {}; at most {strongest}\n", weakest.join(", not "))
            }
        };
        let committed = found.committed;
        let _ = writeln!(text, "  {transactions} transactions, {committed} committed");
        for anomaly in &found.anomalies {
            let _ = writeln!(text, "  {}", anomaly.name);
            if why {
                if anomaly.cycle.is_empty() {
                    let _ = writeln!(text, "    {}", anomaly.words);
                }
                for hop in &anomaly.cycle {
                    let _ = writeln!(text, "    {}", hop.words);
                    for premise in &hop.because {
                        let _ = writeln!(text, "      {premise}");
                    }
                }
            }
        }
        if !stronger.is_empty() {
            let _ = writeln!(text, "  so neither {}", stronger.join(", "));
        }
        text
    }

    /// As in Elle, `not` lists the weakest violated levels and `also-not` the stronger ones.
    pub(super) fn json(&self) -> serde_json::Value {
        let (not, also_not) = self.found.missed();
        let anomalies = self.found.anomalies.iter().map(|it| {
            let cycle: Vec<u32> = it.cycle.iter().map(|hop| hop.from + 1).collect();
let edges = it.cycle.iter().map(|hop| json!({ "why": hop.words, "because": hop.because }));
            json!({
                "name": it.name, "why": it.words, "cycle": cycle, "edges": edges.collect::<Vec<_>>(),
                "implies": implied(it.name),
            })
        });
        json!({
            "file": self.name, "transactions": self.transactions, "committed": self.found.committed,
            "not": not, "also-not": also_not, "anomalies": anomalies.collect::<Vec<_>>(),
            "exhausted": self.found.exhausted,
        })
    }
}
