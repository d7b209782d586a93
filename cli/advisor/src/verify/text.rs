//! Prints a `Verification` for the terminal: a table of rows per shard, a table of shards per call,
//! the statements that need attention, and a summary.

use super::{Difference, KeyUpdate, Skipped, StatementCheck, TableCheck, Verification};
use shardlab_advisor::export::quote;
use std::fmt::{Display, Formatter, Result};

const SQL_WIDTH: usize = 76;
/// A longer cell overflows its column. Padding every row to match it would multiply the output, and
/// `format!` panics on a width above 65,535.
const MAX_COLUMN_WIDTH: usize = 1_000;

impl Display for Verification {
    fn fmt(&self, out: &mut Formatter<'_>) -> Result {
        writeln!(out, "{}\n\nRows per shard", self.engine)?;
        let header = ["", "table", "placement", "predicted", "observed", "key update"];
        write_table(out, header, self.tables.iter().map(table_row))?;
        writeln!(out, "\nShards touched per call")?;
        let header = ["", "calls", "predicted", "observed", "statement"];
        let compared = self.statements.iter().filter(|check| check.compared > 0);
        write_table(out, header, compared.map(statement_row))?;
        self.write_list(out, "First differences", |check| {
            check.first_difference.as_ref().map(difference)
        })?;
        self.write_list(out, "Refused by the target", |check| skipped(&check.refused))?;
        self.write_list(out, "Not compared", |check| match check.calls() {
            0 => Some("the sample has no call of this statement".into()),
            _ => skipped(&check.not_compared),
        })?;
        self.write_list(
            out,
            "Wider than in the simulator, which uses global indexes and lookup joins",
            wider_routing,
        )?;
        writeln!(out)?;
        for note in &self.notes {
            writeln!(out, "{}", single_line(note))?;
        }
        self.write_summary(out)
    }
}

impl Verification {
    /// Lists the statements for which `remark` has something to say. An empty list gets no title.
    fn write_list(
        &self,
        out: &mut Formatter<'_>,
        title: &str,
        remark: fn(&StatementCheck) -> Option<String>,
    ) -> Result {
        if self.statements.iter().any(|check| remark(check).is_some()) {
            writeln!(out, "\n{title}")?;
        }
        for check in &self.statements {
            if let Some(text) = remark(check) {
                writeln!(out, "  {}\n    {}", abbreviate(&check.sql), single_line(&text))?;
            }
        }
        Ok(())
    }

    fn write_summary(&self, out: &mut Formatter<'_>) -> Result {
        let refused = self.total(|check| check.refused.calls);
        writeln!(
            out,
            "Calls: {} equal, {} different, {refused} refused, {} not compared.",
            self.total(|check| check.compared - check.different),
            self.total(|check| check.different),
            self.total(|check| check.not_compared.calls),
        )?;
        if !self.passed {
            return write!(out, "FAILED: {}.", self.failures.join("; "));
        }
        let caveat =
            if refused > 0 { " Review the refused statements before migrating." } else { "" };
        write!(out, "Passed: rows per shard and shards touched are as predicted.{caveat}")
    }
}

fn table_row(check: &TableCheck) -> [String; 6] {
    let counts = |rows: &[u64]| rows.iter().map(u64::to_string).collect::<Vec<_>>().join(" ");
    let design = &check.design;
    let key_update = check.key_update.map_or("", |update| match update {
        KeyUpdate::Refused => "refused",
        KeyUpdate::Moved => "moves rows",
        KeyUpdate::Stranded => "STRANDS ROWS",
        KeyUpdate::NotProbed => "not probed",
    });
    [
        mark(check.predicted_rows == check.observed_rows),
        single_line(&design.table),
        single_line(&format!("{} {}", design.placement.keyword(), design.key.join(", "))),
        counts(&check.predicted_rows),
        counts(&check.observed_rows),
        key_update.into(),
    ]
}

fn statement_row(check: &StatementCheck) -> [String; 5] {
    [
        mark(check.different == 0),
        check.compared.to_string(),
        per_call(check, check.predicted_shards),
        per_call(check, check.observed_shards),
        abbreviate(&check.sql),
    ]
}

fn difference(Difference { predicted, observed }: &Difference) -> String {
    format!("predicted shards {predicted:?}, observed {observed:?}")
}

fn skipped(Skipped { calls, first_reason }: &Skipped) -> Option<String> {
    let subject = if *calls == 1 { "call" } else { "calls, the first" };
    Some(format!("{calls} {subject}: {}", first_reason.as_ref()?))
}

/// A remark if the target touched more shards than the simulator's own planner did.
fn wider_routing(check: &StatementCheck) -> Option<String> {
    let simulated = check.simulator_shards.filter(|shards| *shards < check.observed_shards)?;
    let [real, simulated] = [check.observed_shards, simulated].map(|total| per_call(check, total));
    Some(format!("{real} shards per call instead of {simulated}"))
}

fn per_call(check: &StatementCheck, total: u64) -> String {
    format!("{:.2}", total as f64 / check.compared as f64)
}

fn mark(is_equal: bool) -> String {
    if is_equal { "equal" } else { "DIFFERENT" }.into()
}

/// Also removes control characters, which the input could use to command the terminal.
fn single_line(text: &str) -> String {
    quote::single_line(text).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Cuts out the middle of a long statement. The end stays, since its filters decide the routing.
fn abbreviate(sql: &str) -> String {
    let mut chars: Vec<char> = single_line(sql).chars().collect();
    if chars.len() > SQL_WIDTH {
        let head_end = SQL_WIDTH / 3;
        let tail_start = chars.len() - SQL_WIDTH * 2 / 3;
        chars.splice(head_end..tail_start, ['…']);
    }
    chars.into_iter().collect()
}

fn write_table<const N: usize>(
    out: &mut Formatter<'_>,
    header: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> Result {
    let rows: Vec<_> = std::iter::once(header.map(String::from)).chain(rows).collect();
    let widths: [usize; N] = std::array::from_fn(|column| {
        rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0).min(MAX_COLUMN_WIDTH)
    });
    rows.iter().try_for_each(|row| {
        let cells = row.iter().zip(widths).map(|(cell, width)| format!("  {cell:width$}"));
        writeln!(out, "{}", cells.collect::<String>().trim_end())
    })
}
